/*-------------------------------------------------------------------------
 *
 * partitions.c
 *	  Attaches a partition in a time that does not depend on the number of its siblings.
 *
 * For each new partition, PostgreSQL reads and sorts the bounds of all others twice: to check the
 * new one, and to tell the default partition.  The source has checked the bounds, and no other
 * session knows these tables yet.  So we let the relation cache say that there are no others.
 *
 * Not every bound can be read from its text: an overloaded regproc, or a timestamp that was rounded
 * beyond its range.  So we attach with a bound that has no value, and then store the source's.
 *
 * To attach an index, PostgreSQL counts all that are attached.  And it compares the definitions,
 * for which it would call their functions as we, and without their search path.  We only link them.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/partitions.h"

#include "access/genam.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/partition.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_inherits.h"
#include "partitioning/partdesc.h"
#include "replication/indexes/unbuilt.h"
#include "replication/snapshot/trees.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/hsearch.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* The cache keeps the entry of a new relation until the transaction ends.  NULL = none. */
static Relation parent = NULL;

static void
hide_partitions(Datum arg, Oid relation)
{
	static PartitionDescData none;

	if (parent != NULL)
		parent->rd_partdesc = &none;
}

static void
attach_alone(const RaftUtility *call)
{
	static bool is_registered = false;
	Relation	table =
		table_openrv(castNode(AlterTableStmt, call->planned->utilityStmt)->relation,
					 ShareUpdateExclusiveLock);

	if (!is_registered)
		CacheRegisterRelcacheCallback(hide_partitions, (Datum) 0);
	is_registered = true;
	if (table->rd_createSubid != InvalidSubTransactionId)
		parent = table;
	table_close(table, NoLock);	/* ALTER TABLE refuses a table that is open */
	hide_partitions((Datum) 0, InvalidOid);
	PG_TRY();
	{
		raft_utility_next(call);
	}
	PG_FINALLY();
	{
		if (parent != NULL)
			parent->rd_partdesc = NULL;
		parent = NULL;
	}
	PG_END_TRY();
}

static void
remove_values(PartitionBoundSpec *bound)
{
	ListCell   *lower;
	ListCell   *upper;

	bound->listdatums = NIL;
	forboth(lower, bound->lowerdatums, upper, bound->upperdatums)
	{
		ColumnRef  *least = makeNode(ColumnRef);
		ColumnRef  *most = makeNode(ColumnRef);

		least->fields = list_make1(makeString("minvalue"));
		most->fields = list_make1(makeString("maxvalue"));
		lfirst(lower) = least;
		lfirst(upper) = most;
	}
}

static void
store_bound(const RangeVar *partition, const char *bound)
{
	Relation	catalog = table_open(RelationRelationId, RowExclusiveLock);
	Oid			oid = RangeVarGetRelid(partition, NoLock, false);

	CommandCounterIncrement();
	raft_catalog_set(catalog, SearchSysCacheCopy1(RELOID, ObjectIdGetDatum(oid)),
					 Anum_pg_class_relpartbound, CStringGetTextDatum(bound));
	table_close(catalog, RowExclusiveLock);
}

void
raft_partition_attach(const RaftUtility *call)
{
	AlterTableStmt *statement = castNode(AlterTableStmt, call->planned->utilityStmt);
	PartitionCmd *command = castNode(PartitionCmd,
									 linitial_node(AlterTableCmd, statement->cmds)->def);
	const char *bound = raft_trees_bound(command->name);

	if (bound != NULL)
		remove_values(command->bound);
	attach_alone(call);
	if (bound != NULL)
		store_bound(command->name, bound);
}

/* --- indexes --- */

typedef struct ParentIndex
{
	Oid			oid;
	int			n_missing;		/* partitions whose index is not attached, or not valid yet */
} ParentIndex;

/* It is valid once each partition has a valid index.  A foreign key may need that. */
static void
note_valid_child(Oid oid)
{
	static HTAB *parents = NULL;
	HASHCTL		control = {.keysize = sizeof(Oid),.entrysize = sizeof(ParentIndex)};
	ParentIndex *index;
	Relation	catalog;
	bool		found;

	if (parents == NULL)
		parents = hash_create("raft_pg partitioned indexes", 16, &control, HASH_ELEM | HASH_BLOBS);
	index = hash_search(parents, &oid, HASH_ENTER, &found);
	if (!found)
		index->n_missing =
			list_length(find_inheritance_children(IndexGetRelation(oid, false), NoLock));
	if (--index->n_missing > 0)
		return;
	catalog = table_open(IndexRelationId, RowExclusiveLock);
	raft_catalog_set(catalog, SearchSysCacheCopy1(INDEXRELID, ObjectIdGetDatum(oid)),
					 Anum_pg_index_indisvalid, BoolGetDatum(true));
	table_close(catalog, RowExclusiveLock);
	if (get_rel_relispartition(oid))
		note_valid_child(get_partition_parent(oid, false));
}

static Oid
constraint_of(Oid index)
{
	return get_relation_idx_constraint_oid(IndexGetRelation(index, false), index);
}

void
raft_partition_attach_index(const RangeVar *parent_name, const RangeVar *name)
{
	Oid			parent_index = RangeVarGetRelid(parent_name, AccessExclusiveLock, false);
	Oid			constraint = constraint_of(parent_index);
	Relation	index = index_open(RangeVarGetRelid(name, AccessExclusiveLock, false), NoLock);
	Oid			oid = RelationGetRelid(index);

	IndexSetParentIndex(index, parent_index);
	if (OidIsValid(constraint))
		ConstraintSetParentConstraint(constraint_of(oid), constraint, index->rd_index->indrelid);
	CommandCounterIncrement();
	if (index->rd_index->indisvalid || raft_is_unbuilt(oid))
		note_valid_child(parent_index);
	index_close(index, NoLock);
}
