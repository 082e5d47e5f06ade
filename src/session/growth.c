/*-------------------------------------------------------------------------
 *
 * growth.c
 *	  Keeps statements from using up the disk's reserve for WAL.
 *
 * util/disk_reserve.c says why we keep that reserve.  Every outermost statement runs under a watch,
 * so the disk watcher can cancel it, however it writes.  We also refuse the usual writes before they
 * begin, since a short statement ends before the disk watcher sees it.
 *
 * The cancel can hit any code, such as a function that only computes a value.  If its EXCEPTION
 * block took the error for its own, the statement would go on with a wrong value.  So the error
 * remains a cancel, which WHEN OTHERS does not catch, until it leaves the outermost statement; only
 * there do we give it the SQLSTATE of a full disk.  If it is caught all the same, the statement
 * fails at its end.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "replication/logicalworker.h"
#include "replication/writeset/writeset.h"
#include "server/group/shared.h"
#include "session/growth.h"
#include "tcop/pquery.h"
#include "tcop/utility.h"
#include "util/execution.h"

static bool watches_statement = false;

/* True if the disk watcher has canceled the last statement, and the error does not say so yet. */
static bool was_canceled = false;

/*
 * Returns true if the client's statement is DROP or TRUNCATE. These free disk space, so we allow them on a nearly
 * full disk, even if their triggers write rows, say to an audit table.
 */
static bool
is_making_room(void)
{
	return ActivePortal != NULL &&
		(ActivePortal->commandTag == CMDTAG_TRUNCATE_TABLE ||
		 strncmp(GetCommandTagName(ActivePortal->commandTag), "DROP ", strlen("DROP ")) == 0);
}

/*
 * Returns true if the current statement of this process must leave the disk's reserve for WAL alone.  That applies
 * to all databases of a member's server, since one that is not replicated can fill the disk, too.
 */
static bool
is_restricted(void)
{
	return !raft_is_worker() && raft_shared->main_group != NULL && !is_making_room();
}

/* Returns true for the statements that can write any amount without an xid. */
static bool
writes_without_xid(const Node *statement)
{
	return statement != NULL &&
		(IsA(statement, IndexStmt) || IsA(statement, ReindexStmt) || IsA(statement, VacuumStmt));
}

void
raft_growth_require(RaftDiskReserve reserve)
{
	if (raft_is_applier())
		raft_disk_require(RAFT_RESERVE_LAST);
	if (is_restricted())
		raft_disk_require(reserve);
}

/*
 * DDL writes little, but a replication slot may retain the WAL of any number of statements.  We
 * require only the smaller reserve for DDL and VACUUM, because the administrator may need them to
 * free space.  ALTER SYSTEM is exempt, since it writes no WAL.
 */
void
raft_growth_before_statement(Node *statement)
{
	if (IsA(statement, ReindexStmt))
		raft_growth_require(RAFT_RESERVE_GROWTH);
	else if (IsTransactionState() && !IsA(statement, AlterSystemStmt) && is_restricted() &&
			 (IsA(statement, VacuumStmt) || GetCommandLogLevel(statement) == LOGSTMT_DDL))
		raft_disk_require(RAFT_RESERVE_LAST);
}

void
raft_growth_begin(const Node *utility)
{
	was_canceled = false;

	/* COMMIT and ROLLBACK must always be possible. */
	watches_statement = (utility == NULL || !IsA(utility, TransactionStmt)) && is_restricted();

	/* A statement that is accepted on a low disk, such as DELETE, may use the last reserve. */
	if (watches_statement)
		raft_disk_watch_begin(raft_disk_is_low(RAFT_RESERVE_GROWTH) ? RAFT_RESERVE_LAST :
							  RAFT_RESERVE_GROWTH, writes_without_xid(utility));
}

void
raft_growth_end(bool has_failed)
{
	if (watches_statement)
		was_canceled |= raft_disk_watch_stop();
	watches_statement = false;

	/* Nothing has noticed the cancel, or a function has caught it. */
	if (was_canceled && !has_failed)
		ereport(ERROR, (errcode(ERRCODE_QUERY_CANCELED), errmsg("canceling statement")));
}

void
raft_growth_explain_cancel(void)
{
	if (geterrcode() == ERRCODE_QUERY_CANCELED && (was_canceled || raft_disk_watch_is_canceled()))
		(void) raft_errdisk_is_low();
	was_canceled = false;
}

void
raft_growth_xact_event(XactEvent event)
{
	if (event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE)
		return;
	if (raft_disk_watch_suspend())
		ereport(ERROR, (raft_errdisk_is_low()));

	/*
	 * A subscription's worker executes no statement that we could refuse.  So we refuse its
	 * commits, and its start, or each retry would write a little before it is canceled.
	 */
	if (IsLogicalWorker() && (IsInitProcessingMode() || raft_writeset_exist()))
		raft_growth_require(RAFT_RESERVE_GROWTH);
}

void
raft_growth_after_transaction(bool is_commit)
{
	static bool watches_process = false;
	bool		is_autovacuum = MyBackendType == B_AUTOVAC_WORKER;

	/*
	 * The workers of subscriptions and of autovacuum write outside of any statement, so we watch
	 * them from each commit on.  Not after an abort: disable_on_error must be able to take effect.
	 */
	if (watches_process)
		was_canceled = raft_disk_watch_stop();
	raft_disk_watch_resume();
	watches_process = is_commit && (is_autovacuum || IsLogicalWorker()) && is_restricted();
	if (watches_process)
		raft_disk_watch_begin(is_autovacuum ? RAFT_RESERVE_LAST : RAFT_RESERVE_GROWTH,
							  is_autovacuum);
}
