/*-------------------------------------------------------------------------
 *
 * statements.c
 *	  Receives the statements of two-phase commit, and executes the two that decide a transaction.
 *
 * The utility handler only notes a statement.  We execute the statement when its transaction ends, which
 * follows at once, so that it passes through commit/commit.c like a COMMIT.
 *
 * COMMIT PREPARED is a pending commit with the xid of the local prepared transaction.  So one commit record
 * makes the changes visible, removes the rows of raft.in_doubt, and marks the entry as applied.  ROLLBACK
 * PREPARED, and the commit of a transaction without a local prepared transaction, are left to the applier.
 *
 *-------------------------------------------------------------------------
 */
#include "twophase/internal.h"

#include "replication/catalog/upgrade.h"
#include "replication/commit/commit.h"
#include "replication/commit/fence.h"
#include "replication/commit/sequence_use.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/order/commit_locks.h"
#include "replication/roles/other_logs.h"
#include "replication/snapshot/deferred_unlink.h"
#include "replication/writeset/sequences.h"
#include "server/group/control.h"
#include "server/group/status.h"
#include "server/instance/startstop.h"
#include "server/proposal/read.h"
#include "server/tables/role_keys.h"
#include "server/tables/table.h"
#include "session/stale_login.h"
#include "session/termination.h"
#include "util/assert.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "utils/snapmgr.h"

/*
 * The statement that ends the current transaction, in TopTransactionContext; NULL = none of ours.
 */
static TransactionStmt *noted = NULL;

/* True while we know that an error would leave the transaction prepared, so that the client can retry. */
static bool is_retryable;

static const char *
name_of(const TransactionStmt *statement)
{
	return statement->kind == TRANS_STMT_COMMIT_PREPARED ? "COMMIT PREPARED" : "ROLLBACK PREPARED";
}

/*
 * An error context callback that gives errors a SQLSTATE of class 08.  Only then does a transaction manager
 * try again: pgjdbc, for example, reports any other as XAER_RMERR, which means "rolled back".
 */
static void
mark_retryable(void *arg)
{
	int			category = ERRCODE_TO_CATEGORY(geterrcode());

	if (!is_retryable || category == ERRCODE_SUCCESSFUL_COMPLETION || category == ERRCODE_WARNING ||
		category == ERRCODE_CONNECTION_EXCEPTION)
		return;
	errcode(ERRCODE_CONNECTION_FAILURE);
	errcontext("%s, which had no effect and can be repeated on the leader", name_of(noted));
}

/* --- deciding --- */

/*
 * Returns the stored transaction with this gid, as read while the write fence stayed lifted, and sets
 * *since for RaftCommitter.  Returns NULL if there is none, but only after a majority has confirmed that
 * this node still leads.
 */
static const RaftInDoubt *
find_on_leader(RaftGroup *group, const char *gid, uint64 *since)
{
	const RaftInDoubt *row;

	do
	{
		*since = raft_order_fence_raises(group);
		pg_read_barrier();
		raft_fence_await(group);
		row = raft_in_doubt_find(gid);
		if (row == NULL)
			(void) raft_read_barrier(group, raft_deadline_in(raft_wait_timeout_ms));
	} while (*since != raft_order_fence_raises(group));
	return row;
}

/*
 * Like find_on_leader(), but returns NULL instead of waiting.  We raise no error on a follower, where the
 * caller may still find a prepared transaction with this gid that is not replicated.
 */
static const RaftInDoubt *
find_at_once(RaftGroup *group, const char *gid, uint64 *since)
{
	*since = raft_order_fence_raises(group);
	pg_read_barrier();
	return raft_order_fence(group) == RAFT_FENCE_RAISED ? NULL : raft_in_doubt_find(gid);
}

/* Makes the checks of LockGXact().  Their errors are final, so we do not mark them as retryable. */
static void
check_may_decide(const char *gid, const RaftInDoubt *row)
{
	is_retryable = false;
	if (row == NULL && raft_prepared_xact_find(gid) != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("prepared transaction belongs to another database"),
				 errhint("Connect to the database where the transaction was prepared to finish it.")));
	if (row == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("prepared transaction with identifier \"%s\" does not exist", gid)));
	if (!superuser() && strcmp(raft_role_key(GetUserId(), NULL), row->owner) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("permission denied to finish prepared transaction"),
				 errhint("Must be superuser or the user that prepared the transaction.")));
	is_retryable = true;
}

/* Locks the tables that after_ddl() will open.  We do that early, before other commits wait for this one. */
static void
lock_for_after_ddl(const RaftInDoubt *row)
{
	if ((row->flags & RAFT_IN_DOUBT_DDL) != 0)
		(void) raft_table_lock(&raft_defined_table, RowExclusiveLock);
	if (!row->is_original)
		(void) raft_table_lock(&raft_indexes_table, RowExclusiveLock);
}

/*
 * Does the work that follows a commit with DDL or new files.  The local prepared transaction could not do
 * this in advance, because it would have kept the only row of raft.defined locked.
 */
static void
after_ddl(RaftGroup *group, const RaftInDoubt *row, RaftIndex index)
{
	PushActiveSnapshot(GetTransactionSnapshot());
	if ((row->flags & RAFT_IN_DOUBT_DDL) != 0)
		raft_defined_store(index);
	foreach_ptr(const RaftUnbuilt, unbuilt, row->is_original ? NIL : raft_unbuilt_list())
	{
		raft_group_set_index_health(group, RAFT_INDEXING);
		if (unbuilt->is_constraint)
			raft_group_set_new_builds(group, RAFT_MAINTAINING_CONSTRAINT);
	}
	PopActiveSnapshot();
	if (!row->is_original)
		raft_group_want_maintenance(group);
	raft_deferred_unlink_wake();
	raft_unused_roles_note();
	raft_startstop_note_label();
}

/* Proposes the decision, and carries it out or waits for the applier to do so. */
static void
propose_decision(RaftGroup *group, const RaftInDoubt *row, bool commits, uint64 since)
{
	RaftCommitter committer = {0, RAFT_ANY_SNAPSHOT, since, RAFT_PENDING_DECISION};
	bool		has_ddl = commits && (row->flags & (RAFT_IN_DOUBT_DDL | RAFT_IN_DOUBT_FILES)) != 0;
	RaftResolution resolution = !commits ? RAFT_ROLLS_BACK :
		(row->flags & RAFT_IN_DOUBT_DDL) != 0 ? RAFT_COMMITS_DDL : RAFT_COMMITS;
	StringInfo	entry = makeStringInfo();
	RaftIndex	index;

	if (commits && TransactionIdIsValid(row->local_prepared))
	{
		committer.kind = RAFT_PENDING_LOCAL_PREPARED;
		committer.transaction = raft_full_xid(row->local_prepared);
		if (has_ddl)
			lock_for_after_ddl(row);
	}
	else if (resolution == RAFT_COMMITS_DDL && raft_upgraded_at() != 0)
		ereport(ERROR,
				(errmsg("cannot commit DDL that was prepared during pg_upgrade of this node"),
				 errhint("Hand the leadership to a member that is not upgraded yet, or roll it back.")));
	raft_twophase_encode_decision(entry, row->gid, resolution);
	if (commits)
	{
		raft_in_doubt_encode_xid(entry, row);
		raft_commit_encode_roles_index(group, entry);
	}
	(void) raft_sequences_encode(entry, NIL, NIL, false, has_ddl);	/* only for its lock */
	raft_commit_locks_acquire(RAFT_COMMIT_LOCK_PLAIN, 0);
	index = raft_commit_propose(group, &committer, entry, commits ? row->padding : 0, has_ddl);
	if (committer.kind == RAFT_PENDING_DECISION)
	{
		if (raft_in_doubt_find(row->gid) != NULL)
			ereport(ERROR, (errmsg("the group has skipped the entry of %s", name_of(noted))));
		return;
	}
	if (resolution == RAFT_COMMITS_DDL)
		raft_other_logs_note_change(index);
	raft_failover_slot_hooks.mark(index, index, RAFT_EVENTS_AS_LOGGED, row->local_prepared, row->padding);
	FinishPreparedTransaction(row->gid, true);
	raft_assert(TransactionIdDidCommit(row->local_prepared));	/* the xid that the log has */
	raft_injection_point("local_prepared_committed");
	if (has_ddl)
		after_ddl(group, row, index);
}

/*
 * Returns true if this gid belongs to a prepared transaction that is not replicated, and exists only on
 * this node.
 */
static bool
is_local(const char *gid)
{
	const RaftPreparedXact *prepared =
		raft_in_doubt_find(gid) == NULL ? raft_prepared_xact_find(gid) : NULL;

	return prepared != NULL && prepared->database == MyDatabaseId;
}

/*
 * Executes COMMIT PREPARED or ROLLBACK PREPARED.  The lock on the gid, and after an abort the write fence,
 * ensure that the log never gets a second decision for the transaction.
 */
static void
decide_transaction(const char *gid, bool commits)
{
	ErrorContextCallback retryable = {error_context_stack, mark_retryable, NULL};
	LOCKTAG		tag = raft_gid_lock_tag(gid);
	RaftGroup  *group;
	const RaftInDoubt *row;
	uint64		since = 0;
	bool		is_serializable;

	/* In a pipeline, other statements can precede this one.  But we send only one entry. */
	if (TransactionIdIsValid(GetTopTransactionIdIfAny()) || raft_sequence_use_exists())
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("%s cannot run in a transaction that has written", name_of(noted))));
	is_retryable = true;
	error_context_stack = &retryable;
	(void) LockAcquire(&tag, ExclusiveLock, false, false);
	group = raft_group_find(MyDatabaseId);
	row = group == NULL ? NULL : find_at_once(group, gid, &since);
	if (row == NULL && is_local(gid))
	{
		error_context_stack = retryable.previous;
		FinishPreparedTransaction(gid, commits);
		return;
	}
	raft_client_protect_result();
	if (row == NULL)
	{
		group = raft_group_require_data(name_of(noted));
		row = find_on_leader(group, gid, &since);
	}
	raft_login_confirm_name(raft_wait_timeout_ms);
	check_may_decide(gid, row);
	is_serializable = commits && !row->is_original &&
		(row->flags & RAFT_IN_DOUBT_SERIALIZABLE) != 0;
	if (is_serializable)
		raft_fallback_locks_before_serializable();
	propose_decision(group, row, commits, since);
	if (is_serializable)
		raft_fallback_locks_after_serializable(group);
	if ((row->flags & RAFT_IN_DOUBT_DDL) != 0)
		raft_group_want_maintenance(group); /* an alignment may have been put off for it */
	raft_drain_note_decided(group, gid);
	error_context_stack->previous = retryable.previous; /* commit.c's callback stays on top */
}

/* --- hooks --- */

bool
raft_is_decision(const Node *statement)
{
	const TransactionStmt *control = (const TransactionStmt *) statement;

	return IsA(statement, TransactionStmt) &&
		(control->kind == TRANS_STMT_COMMIT_PREPARED ||
		 control->kind == TRANS_STMT_ROLLBACK_PREPARED);
}

/*
 * Remembers the statement until the end of its transaction.
 *
 * PostgreSQL executes such a statement without an MVCC snapshot, but we take some while other commits wait
 * for ours.  So we switch to READ COMMITTED if there is no snapshot yet.  In a SERIALIZABLE transaction,
 * the first snapshot could fail, or wait in GetSafeSnapshot() for a prepared transaction.
 */
static void
note_statement(const TransactionStmt *statement)
{
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

	noted = copyObjectImpl(statement);
	MemoryContextSwitchTo(context);
	if (!FirstSnapshotSet)
		XactIsoLevel = XACT_READ_COMMITTED;
}

void
raft_twophase_utility(const RaftUtility *call)
{
	const TransactionStmt *statement = (TransactionStmt *) call->planned->utilityStmt;

	raft_twophase_check_upgrade((Node *) statement);
	if (!IsA(statement, TransactionStmt))
		raft_fallback_locks_before_statement(call->planned->utilityStmt);
	else if (statement->kind == TRANS_STMT_PREPARE && IsTransactionState())
		note_statement(statement);
	else if (raft_is_decision((Node *) statement) && raft_twophase_is_replicated())
	{
		PreventInTransactionBlock(call->context == PROCESS_UTILITY_TOPLEVEL, name_of(statement));
		note_statement(statement);
		return;
	}
	raft_utility_next(call);
}

void
raft_twophase_xact_event(XactEvent event)
{
	if (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE)
	{
		raft_fallback_locks_before_commit();
		if (event == XACT_EVENT_PRE_PREPARE && !raft_is_applier())
			raft_twophase_prepare(noted == NULL ? NULL : noted->gid);
		else if (noted != NULL && noted->kind != TRANS_STMT_PREPARE)
			decide_transaction(noted->gid, noted->kind == TRANS_STMT_COMMIT_PREPARED);
		return;
	}
	if (noted != NULL)
		raft_twophase_prepare_end(noted->gid, event == XACT_EVENT_PREPARE);
	noted = NULL;
	if (event == XACT_EVENT_ABORT)
		raft_kept_locks_release();
}
