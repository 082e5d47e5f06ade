/*-------------------------------------------------------------------------
 *
 * partitions.c
 *	  Attaches a partition in a time that does not depend on the number of its siblings.
 *
 * For each new partition, PostgreSQL reads and sorts the bounds of all others twice: to check the
 * new one, and to tell the default partition.  The source has checked the bounds, and no other
 * session knows these tables yet.  So we let the relation cache say that there are no others.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/partitions.h"

#include "access/table.h"
#include "partitioning/partdesc.h"
#include "utils/inval.h"
#include "utils/rel.h"

/* The cache keeps the entry of a new relation until the transaction ends.  NULL = none. */
static Relation parent = NULL;

static void
hide_partitions(Datum arg, Oid relation)
{
	static PartitionDescData none;

	if (parent != NULL)
		parent->rd_partdesc = &none;
}

void
raft_partition_attach(const RaftUtility *call)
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
