/*-------------------------------------------------------------------------
 *
 * growth.c
 *	  Keeps statements from using up the disk's reserve for WAL.
 *
 * util/disk_reserve.c says why we keep that reserve.  Every outermost statement runs under a watch,
 * so the disk watcher can cancel it, however it writes.  We also refuse the usual writes before
 * they begin, since each retry would write a little before the disk watcher sees it.
 *
 * The cancel can hit any code, such as a function that only computes a value.  If its EXCEPTION
 * block took the error for its own, the statement would go on with a wrong value.  So the error
 * remains a cancel, which WHEN OTHERS does not catch, until it leaves the outermost statement; only
 * there do we give it the SQLSTATE of a full disk.
 *
 * It can be caught all the same: by WHEN query_canceled, in other languages, or in a function that
 * the planner or a deferred trigger calls, whose statements are outermost ones to us.  So after a
 * cancel, every statement and the commit fail, until the client rolls back.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/detoast.h"
#include "access/xlog.h"
#include "catalog/pg_class.h"
#include "replication/logicalworker.h"
#include "replication/slot.h"
#include "replication/writeset/writeset.h"
#include "server/group/shared.h"
#include "server/tables/protection.h"
#include "session/growth.h"
#include "tcop/pquery.h"
#include "tcop/utility.h"
#include "util/execution.h"

RAFT_SQL_FUNCTION(raft_sql_require_room);

static bool watches_statement = false;

/* True from a cancel by the disk watcher until the client rolls back. */
static bool was_canceled = false;

/* True if it has canceled the last transaction of a worker, which may report that only now. */
static bool process_was_canceled = false;

/*
 * Returns true if the client's statement is DROP or TRUNCATE.  These free disk space, so we allow
 * them on a full disk.  Their triggers may write rows, as for an audit, while a segment fits.
 */
static bool
is_making_room(void)
{
	return ActivePortal != NULL &&
		(ActivePortal->commandTag == CMDTAG_TRUNCATE_TABLE ||
		 strncmp(GetCommandTagName(ActivePortal->commandTag), "DROP ", strlen("DROP ")) == 0);
}

/*
 * Returns true if this process must leave the disk's reserve for WAL alone.  That applies to all
 * databases of a member's server, since one that is not replicated can fill the disk, too.
 */
static bool
is_restricted(void)
{
	return !raft_is_worker() && raft_shared != NULL && raft_shared->main_group != NULL;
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
		raft_disk_require(is_making_room() ? RAFT_RESERVE_SEGMENT : reserve);
}

/*
 * Raises ERROR 53100 unless so many bytes fit into a large object, and once more into the WAL.  We
 * must know that beforehand, because inv_write() does not check for interrupts.
 */
static void
require_large_object(Size bytes)
{
	raft_growth_require((RaftDiskReserve) (RAFT_RESERVE_GROWTH + 2 * bytes / wal_segment_size));
}

/* raft.require_room(bytea): the planner puts this around the data of lo_put() and the like. */
Datum
raft_sql_require_room(PG_FUNCTION_ARGS)
{
	require_large_object(toast_raw_datum_size(PG_GETARG_DATUM(0)));
	PG_RETURN_DATUM(PG_GETARG_DATUM(0));
}

void
raft_growth_before_large_object(void)
{
	/* A fast-path call, as by libpq's lo_write(), is not planned.  Its data is in the message. */
	require_large_object(ActivePortal == NULL && MessageContext != NULL ?
						 MemoryContextMemAllocated(MessageContext, false) : 0);
}

void
raft_growth_before_read(Oid table)
{
	/* With checksums, a reader that sets a hint bit may write the whole page to the WAL. */
	if (!XLogHintBitIsNeeded() || table < FirstNormalObjectId || !is_restricted())
		return;

	/* The administrator must be able to ask us what is wrong. */
	if (!raft_disk_is_low(RAFT_RESERVE_SEGMENT) ||
		!raft_is_extension_member(RelationRelationId, table))
		raft_disk_require(RAFT_RESERVE_SEGMENT);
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
			 !is_making_room() &&
			 (IsA(statement, VacuumStmt) || GetCommandLogLevel(statement) == LOGSTMT_DDL))
		raft_disk_require(RAFT_RESERVE_LAST);
}

void
raft_growth_begin(const Node *utility)
{
	/* ROLLBACK must always be possible, and COMMIT of a DROP TABLE. */
	if (utility != NULL && IsA(utility, TransactionStmt))
	{
		was_canceled &= ((const TransactionStmt *) utility)->kind != TRANS_STMT_ROLLBACK_TO &&
			((const TransactionStmt *) utility)->kind != TRANS_STMT_ROLLBACK;
		return;
	}
	if (was_canceled)
		ereport(ERROR, (raft_errdisk_is_low()));
	watches_statement = is_restricted();

	/*
	 * A statement that begins on a low disk is canceled when it has used up another segment, so
	 * that those can finish which write little or nothing.
	 */
	if (watches_statement)
		raft_disk_watch_begin(Max(Min(raft_disk_room(), RAFT_RESERVE_GROWTH),
								  is_making_room() ? RAFT_RESERVE_NONE : RAFT_RESERVE_SEGMENT),
							  writes_without_xid(utility));
}

void
raft_growth_end(bool has_failed)
{
	if (watches_statement)
		was_canceled |= raft_disk_watch_stop();
	watches_statement = false;

	/* Nothing has noticed the cancel, or a function has caught it. */
	if (was_canceled && !has_failed)
		ereport(ERROR, (raft_errdisk_is_low()));
}

void
raft_growth_explain_cancel(void)
{
	/* The disk watcher cancels logical decoding without a watch, and so leaves no mark. */
	if (geterrcode() == ERRCODE_QUERY_CANCELED &&
		(was_canceled || process_was_canceled || raft_disk_watch_is_canceled() ||
		 (MyReplicationSlot != NULL && raft_disk_is_low(RAFT_RESERVE_GROWTH))))
		(void) raft_errdisk_is_low();
}

void
raft_growth_xact_event(XactEvent event)
{
	if (event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE)
		return;
	if (raft_disk_watch_suspend() || was_canceled)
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
		process_was_canceled = raft_disk_watch_stop();
	was_canceled = false;
	raft_disk_watch_resume();
	watches_process = is_commit && (is_autovacuum || IsLogicalWorker()) && is_restricted();
	if (watches_process)
		raft_disk_watch_begin(is_autovacuum ? RAFT_RESERVE_LAST : RAFT_RESERVE_GROWTH,
							  is_autovacuum);
}
