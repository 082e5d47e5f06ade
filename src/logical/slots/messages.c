/*-------------------------------------------------------------------------
 *
 * messages.c
 *	  Brings the messages of pg_logical_emit_message() to all nodes.
 *
 * A transactional message is a part of its transaction's write set (replication/writeset/events.c).  A
 * non-transactional message must survive a rollback, and so is a log entry of its own.  The entry's data
 * are the prefix, a zero byte, and the content.  Each node's applier copies them to the WAL, where only
 * failover slots look for them.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/slots/internal.h"

#include "access/detoast.h"
#include "access/xlog.h"
#include "replication/builtins/builtin_functions.h"
#include "replication/writeset/events.h"
#include "server/group/status.h"
#include "server/tables/node.h"
#include "session/growth.h"
#include "session/stale_login.h"
#include "utils/builtins.h"
#include "utils/pg_lsn.h"

RAFT_SQL_FUNCTION(raft_sql_emit_message);

/*
 * Reports that the consumers of failover slots would not get a message, for this reason.  That is
 * only a warning if the message may be meant for a slot of this server, and in an apply function,
 * which must not fail.
 */
static void
report_undelivered(int sqlstate, const char *detail)
{
	ereport(!raft_is_worker() && raft_sees_positions() ? ERROR : WARNING,
			(errcode(sqlstate),
			 errmsg("the replication slots of the Raft group will not deliver this message"),
			 errdetail_internal("%s", detail)));
}

/*
 * Proposes a non-transactional message and waits until it is applied, or reports that this is
 * impossible.  If the wait is canceled, we report an ordinary query cancel: on a plain server, too,
 * a canceled statement may have sent its message.
 */
static void
propose_message(RaftGroup *group, const text *prefix, const bytea *content)
{
	StringInfoData data;
	RaftProposalResult result;

	if (group == NULL || raft_is_worker() || raft_group_role(group) != RAFT_LEADER)
		report_undelivered(ERRCODE_READ_ONLY_SQL_TRANSACTION,
						   "Only a session on the leader can send one.");
	else if (VARSIZE_ANY_EXHDR(prefix) + VARSIZE_ANY_EXHDR(content) >= (Size) raft_max_command_bytes())
		report_undelivered(ERRCODE_PROGRAM_LIMIT_EXCEEDED,
						   "It exceeds \"raft_pg.max_command_size\", and is not transactional.");
	else
	{
		raft_login_confirm_name(raft_wait_timeout_ms);
		initStringInfo(&data);
		appendBinaryStringInfo(&data, text_to_cstring(prefix), VARSIZE_ANY_EXHDR(prefix) + 1);
		appendBinaryStringInfo(&data, VARDATA_ANY(content), VARSIZE_ANY_EXHDR(content));
		raft_propose(group, RAFT_ENTRY_MESSAGE, data.data, data.len, RAFT_WAIT_APPLIED,
					 raft_wait_timeout_ms, &result);
		if (result.interrupted != NULL)
			ereport(ERROR, (errcode(ERRCODE_QUERY_CANCELED), errmsg_internal("%s", result.interrupted)));
		raft_proposal_check(group, &result);
	}
}

/*
 * Replaces pg_logical_emit_message(): calls the original, and then replicates the message, unless the
 * session's writes are local.
 */
Datum
raft_sql_emit_message(PG_FUNCTION_ARGS)
{
	Size		size = toast_raw_datum_size(PG_GETARG_DATUM(1)) + toast_raw_datum_size(PG_GETARG_DATUM(2));
	Datum		lsn;

	if (raft_replicates_database())
		raft_require_preload();

	/*
	 * A message is a single WAL record, whose insertion cannot be canceled.  So it must fit in
	 * addition to the reserve.
	 */
	raft_growth_require((RaftDiskReserve) (RAFT_RESERVE_GROWTH + size / wal_segment_size));
	lsn = raft_builtin_original(fcinfo) (fcinfo);
	if (!raft_keeps_events() || raft_writes_are_local() || !raft_replicates_database())
		return lsn;
	if (PG_GETARG_BOOL(0) && !raft_is_worker())
		raft_events_add_message(PG_GETARG_TEXT_PP(1), PG_GETARG_BYTEA_PP(2));
	else if (!PG_GETARG_BOOL(0) && raft_failover_slots_read() != NIL)
		propose_message(raft_my_group(), PG_GETARG_TEXT_PP(1), PG_GETARG_BYTEA_PP(2));

	/* A caller that waits for a consumer to pass the server's LSN would not wait at all. */
	return raft_sees_positions() ? LSNGetDatum(raft_show_position()) : lsn;
}

/* Applies a RAFT_ENTRY_MESSAGE.  raft_plugin_show_message() delivers it at the commit. */
static void
execute_message(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	if (item->entry.size == 0 || memchr(item->entry.data, '\0', item->entry.size) == NULL)
		raft_report_damaged_entry(index, "Its message has no prefix.");
	raft_marker_write_message(item->entry.data, item->entry.size);
	run->events = RAFT_EVENTS_MESSAGE;
}

const RaftKind raft_message_kind = {RAFT_ENTRY_MESSAGE, NULL, execute_message, NULL};
