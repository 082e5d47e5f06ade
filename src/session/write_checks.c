/*-------------------------------------------------------------------------
 *
 * write_checks.c
 *	  Decides whether this process may write a table or a large object, or build an index, now.
 *
 * hooks.c calls us for each table that a query, COPY or TRUNCATE is about to write.
 *
 *-------------------------------------------------------------------------
 */
#include "session/write_checks.h"

#include "access/htup_details.h"
#include "catalog/pg_index.h"
#include "catalog/pg_largeobject.h"
#include "command/execute/scope.h"
#include "miscadmin.h"
#include "replication/catalog/entry.h"
#include "replication/catalog/files.h"
#include "replication/commit/fence.h"
#include "replication/commit/request.h"
#include "replication/commit/sequence_use.h"
#include "replication/ddl/ddl_statements.h"
#include "replication/indexes/build.h"
#include "replication/writeset/capture.h"
#include "replication/writeset/replicated_tables.h"
#include "replication/writeset/uncaptured_writes.h"
#include "replication/writeset/writeset.h"
#include "server/group/control.h"
#include "server/tables/node.h"
#include "session/growth.h"
#include "session/read_only.h"
#include "util/catalog_rows.h"
#include "util/privileges.h"
#include "utils/lsyscache.h"

bool		raft_write_set_is_closed = false;

/*
 * Raises an ERROR about a write to this table if the running function was called by raft_pg in
 * restricted, read-only mode, as the expression of an index is.
 */
static void
check_not_read_only(Oid relation)
{
	if (raft_is_restricted_read_only())
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot write table \"%s\" from a function that raft_pg evaluates",
						get_rel_name(relation)),
				 errdetail("Only this node would have the change.")));
}

/*
 * Raises an ERROR about a write to a replicated table that comes too late for the transaction's
 * entry.  PostgreSQL does not expect a write after XACT_EVENT_PRE_COMMIT, but does not prevent it.
 */
static void
check_not_too_late(Oid relation)
{
	if (raft_write_set_is_closed && raft_is_replicating_session() && raft_replicates_database() &&
		raft_is_replicated(relation))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_TRANSACTION_STATE),
				 errmsg("cannot write table \"%s\" after the pre-commit callbacks of the transaction",
						get_rel_name(relation)),
				 errdetail("Only this node would have the change.")));
}

void
raft_check_write(Oid relation, bool only_inserts)
{
	check_not_read_only(relation);
	check_not_too_late(relation);
	if (raft_is_applier())
		raft_scope_check_write(relation);
	else
	{
		raft_read_only_check_write(relation);
		raft_scope_check_session(relation, only_inserts);
		raft_uncaptured_check_write(relation);
		raft_sequence_use_at_write(relation);
		raft_xact_request_at_write();
	}
}

/*
 * Raises ERROR 40001 if the transaction builds an index that may take the followers long to build, and began after
 * a transfer of the leadership had started to wait for the followers' index builds.  Otherwise that wait might
 * never end.  We do not delay the transaction instead, because it would keep its locks.
 */
static void
check_transfer(const RaftChanges *changes)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	TimestampTz since = group != NULL ? raft_transfer_awaits_builds_since(group) : 0;
	bool		found = false;

	if (since == 0 || GetCurrentTransactionStartTimestamp() < since)
		return;
	foreach_ptr(const RaftFileChange, file, changes->relations)
		found |= file->new != NULL && (file->is_rebuilt || file->file_source != file->oid) && raft_index_may_be_slow(file->oid);
	foreach_ptr(const RaftChange, change, changes->rows)
		found |= change->catalog->oid == IndexRelationId && change->is_new && !change->is_canceled &&
		RAFT_FORM(pg_index, change->row)->indisvalid && raft_index_may_be_slow(RAFT_FORM(pg_index, change->row)->indexrelid);
	if (found)
		raft_refuse_transaction("It builds an index, while the leader waits for its successor to finish the earlier ones.");
}

/*
 * Before a commit, checks that the transaction may write all tables that have rows in its write set.  We skip that
 * for a transaction with DDL, which may have given a table its indexes or its parent only after writing the rows.
 * Its statements have passed raft_check_write() anyway.
 */
void
raft_check_writes_xact_event(XactEvent event)
{
	slist_iter	item;

	if (event == XACT_EVENT_PRE_COMMIT && raft_catalog_changes() != NULL &&
		raft_max_replay_lag_ms != 0 && !raft_is_worker())
		check_transfer(raft_catalog_changes());
	if ((event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE) ||
		!raft_writeset_exist() || raft_changes_definitions())
		return;
	slist_foreach(item, raft_capture_files())
	{
		const RaftTableWrites *writes = slist_container(RaftTableWrites, link, item.cur);

		if (raft_is_current_xid(writes->first_xid))
			raft_scope_check_session(writes->file.table, writes->old.n == 0);
	}
}

void
raft_check_large_object_write(void)
{
	if (raft_is_applier() && !raft_is_restricted_read_only())
		raft_scope_check_large_object();
	raft_read_only_before_large_object(true);
	check_not_read_only(LargeObjectRelationId);
	raft_growth_require(RAFT_RESERVE_LAST); /* lo_unlink() comes here, too */
}
