/*-------------------------------------------------------------------------
 *
 * hash_keys.c
 *	  Hash partitions by regclass and the like.
 *
 * PostgreSQL would hash the OID, which differs between nodes, so these would look for a row in the
 * wrong partition.  If each node routed the rows itself, TRUNCATE or DETACH of a partition would
 * remove different ones.  And an object's name can change.  So all objects whose OIDs can differ
 * get the same hash, from operator classes of our own.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/hash_keys.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/indexing.h"
#include "catalog/namespace.h"
#include "catalog/pg_am.h"
#include "catalog/pg_opclass.h"
#include "catalog/pg_partitioned_table.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "replication/ddl/cached.h"
#include "replication/writeset/values.h"
#include "server/catalog/node.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

RAFT_SQL_FUNCTION(raft_sql_hash_reference);
RAFT_SQL_FUNCTION(raft_sql_hash_references);

/* raft.hash_reference(object oid, seed bigint): PostgreSQL's own objects keep their hashes. */
Datum
raft_sql_hash_reference(PG_FUNCTION_ARGS)
{
	Oid			object = PG_GETARG_OID(0);
	bool		is_fixed = raft_has_fixed_oid(REGNAMESPACEOID, object); /* it may be of any type */

	return hash_uint32_extended(is_fixed ? object : InvalidOid, PG_GETARG_INT64(1));
}

/* raft.hash_references(value "any", seed bigint) */
Datum
raft_sql_hash_references(PG_FUNCTION_ARGS)
{
	return hash_uint32_extended(InvalidOid, PG_GETARG_INT64(1));
}

/* Ours has the name of the one that it replaces; InvalidOid if that is a user's. */
static Oid
substitute_for(Oid class)
{
	HeapTuple	row = SearchSysCacheCopy1(CLAOID, ObjectIdGetDatum(class));

	if (class >= FirstNormalObjectId)
		return InvalidOid;
	return GetSysCacheOid3(CLAAMNAMENSP, Anum_pg_opclass_oid, ObjectIdGetDatum(HASH_AM_OID),
						   NameGetDatum(&((Form_pg_opclass) GETSTRUCT(row))->opcname),
						   ObjectIdGetDatum(get_namespace_oid(RAFT_SCHEMA, false)));
}

/* From the catalog: loading the key would call its functions. */
static List *
types_of_key(Oid table, HeapTuple row)
{
	const int2vector *columns = &((Form_pg_partitioned_table) GETSTRUCT(row))->partattrs;
	bool		is_null;
	Datum		stored = SysCacheGetAttr(PARTRELID, row, Anum_pg_partitioned_table_partexprs,
										 &is_null);
	List	   *expressions = is_null ? NIL : stringToNode(TextDatumGetCString(stored));
	List	   *types = NIL;
	int			n = 0;

	for (int i = 0; i < columns->dim1; i++)
		types = lappend_oid(types, columns->values[i] != InvalidAttrNumber ?
							get_atttype(table, columns->values[i]) :
							exprType(list_nth(expressions, n++)));
	return types;
}

/* Changes the table's row of pg_partitioned_table in memory.  Returns whether it has done so. */
static bool
substitute_classes(Oid table, HeapTuple row)
{
	ObjectAddress depender = {RelationRelationId, table, 0};
	bool		is_null;
	Datum		stored = SysCacheGetAttr(PARTRELID, row, Anum_pg_partitioned_table_partclass,
										 &is_null);
	Oid		   *classes = ((oidvector *) DatumGetPointer(stored))->values;
	bool		has_changed = false;
	ListCell   *cell;

	foreach(cell, types_of_key(table, row))
	{
		Oid		   *own = &classes[foreach_current_index(cell)];
		ObjectAddress class = {OperatorClassRelationId, substitute_for(*own), 0};

		if (!OidIsValid(class.objectId) || !raft_type_has_references(lfirst_oid(cell)))
			continue;
		*own = class.objectId;
		recordDependencyOn(&depender, &class, DEPENDENCY_NORMAL);
		has_changed = true;
	}
	return has_changed;
}

/* With IF NOT EXISTS the table may be an old one, whose rows are placed already. */
static void
adapt_key(Oid table)
{
	HeapTuple	row = SearchSysCacheCopy1(PARTRELID, ObjectIdGetDatum(table));
	Relation	catalog;

	if (!HeapTupleIsValid(row) || get_rel_persistence(table) == RELPERSISTENCE_TEMP ||
		((Form_pg_partitioned_table) GETSTRUCT(row))->partstrat != PARTITION_STRATEGY_HASH ||
		!TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetXmin(row->t_data)) ||
		!substitute_classes(table, row))
		return;
	catalog = table_open(PartitionedRelationId, RowExclusiveLock);
	CatalogTupleUpdate(catalog, &row->t_self, row);
	table_close(catalog, RowExclusiveLock);
	CommandCounterIncrement();
	raft_cached_forget_relation(table);
}

/* A snapshot must keep the source's keys. */
void
raft_hash_keys_utility(const RaftUtility *call)
{
	const CreateStmt *statement = (const CreateStmt *) call->planned->utilityStmt;

	raft_utility_next(call);
	if (!IsA(statement, CreateStmt) || statement->partspec == NULL || IsBinaryUpgrade ||
		(raft_is_worker && !raft_is_applier) || !raft_replicates_database())
		return;
	CommandCounterIncrement();
	adapt_key(get_relname_relid(statement->relation->relname,
								RangeVarGetCreationNamespace(statement->relation)));
}
