/*-------------------------------------------------------------------------
 *
 * growth.c
 *	  Refuses statements that would use up the disk's reserve for WAL.
 *
 * We keep some disk space free so that the server can always write WAL; util/disk_reserve.c says why.  One
 * statement can fill any disk, and PostgreSQL has no hook for the extension of a file.  So while a statement that
 * writes is running, the timer of raft_disk_watch_begin() looks at the disk, and cancels the statement as
 * statement_timeout would.
 *
 * That cancel can hit any code, such as a function that only computes a value.  If its EXCEPTION block took the
 * error for its own, the statement would go on with a wrong value.  So the error remains a cancel, which WHEN OTHERS
 * does not catch, until it leaves the outermost statement; only there do we give it the SQLSTATE of a full disk.  And
 * after a cancel we never stop the timer before the abort, so that the statement fails even if the error is caught.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "replication/logicalworker.h"
#include "replication/writeset/writeset.h"
#include "server/group/shared.h"
#include "session/growth.h"
#include "session/statement_errors.h"
#include "tcop/pquery.h"
#include "tcop/utility.h"
#include "util/execution.h"

/*
 * True during a commit, which we must not cancel.  The timer can still be active then, since a procedure or CREATE
 * INDEX CONCURRENTLY commits in the middle of its statement.
 */
static volatile sig_atomic_t is_committing = false;

/*
 * Returns true if the timer is watching the current statement.  In our workers it may watch the build of an index,
 * which must not end with a statement of the index's functions.
 */
static bool
is_watching(void)
{
	return !raft_is_worker() && raft_disk_watch_is_active();
}

/* Returns true if a statement is running that may be canceled.  This is called in a signal handler. */
static bool
may_cancel(void)
{
	return !is_committing && IsTransactionState() && raft_statement_depth() > 0;
}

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

/*
 * Refuses REINDEX and DDL if the disk is nearly full.
 *
 * DDL writes little, but a replication slot may retain the WAL of any number of statements.  We require only the
 * smaller reserve for DDL, because the administrator may need DDL to free space.  ALTER SYSTEM is exempt, since it
 * writes no WAL.
 */
void
raft_growth_before_statement(Node *statement)
{
	if (IsA(statement, ReindexStmt))
		raft_growth_begin(RAFT_RESERVE_GROWTH);
	else if (IsTransactionState() && !IsA(statement, AlterSystemStmt) && is_restricted() &&
			 GetCommandLogLevel(statement) == LOGSTMT_DDL)
		raft_disk_require(RAFT_RESERVE_LAST);
}

void
raft_growth_begin(RaftDiskReserve reserve)
{
	if (raft_is_applier())
		raft_disk_require(RAFT_RESERVE_LAST);
	if (is_restricted())
		raft_disk_watch_begin(reserve, may_cancel);
}

void
raft_growth_end(void)
{
	if (!is_watching())
		return;
	if (raft_disk_watch_has_canceled())
		ereport(ERROR, (raft_errdisk_is_low()));
	raft_disk_watch_end();		/* the timer can still fire before this stops it */
}

void
raft_growth_explain_cancel(void)
{
	if (geterrcode() == ERRCODE_QUERY_CANCELED && is_watching() && raft_disk_watch_has_canceled())
		(void) raft_errdisk_is_low();
}

void
raft_growth_xact_event(XactEvent event)
{
	is_committing = event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE;
	if (is_committing && (raft_disk_watch_has_canceled() || raft_statement_depth() == 0))
		raft_growth_end();
	else if (event == XACT_EVENT_ABORT && is_watching())
		raft_disk_watch_stop();

	/*
	 * A subscription's worker writes its rows without any statement.  capture_write() checks the
	 * disk for new rows, and we check it at the commit for all other changes.
	 */
	if (is_committing && IsLogicalWorker() && raft_writeset_exist())
		raft_disk_require(RAFT_RESERVE_GROWTH);
}
