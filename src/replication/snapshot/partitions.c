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
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/partitions.h"

#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "partitioning/partdesc.h"
#include "replication/snapshot/trees.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/inval.h"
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
