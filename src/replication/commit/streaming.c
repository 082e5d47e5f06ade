/*-------------------------------------------------------------------------
 *
 * streaming.c
 *	  Sends the rows of a large transaction while it is still running.
 *
 * Streaming lets followers apply the rows in parallel with the session (apply/parallel.c), so that
 * little is left to do at COMMIT.  Followers check no foreign keys, so each table is normally
 * streamed independently, whenever another raft_streamed_rows() or more of its rows have been
 * written.  The session's locks keep other transactions away from these rows.  It therefore makes
 * no difference at which point of the log, up to the transaction's final entry, a follower applies
 * them.
 *
 * With wal_level = logical, the order between tables matters, too.  Each portion then has all
 * unsent events (writeset/events.c), and a table that cannot be streamed holds up the others.
 *
 * Streaming is only an optimization.  The capture trigger's record of the written rows stays
 * complete.  If ROLLBACK TO undoes streamed rows, or concurrent DDL outdates our own
 * (catalog/steps.c), all that was sent is discarded, and streaming begins again.  It ends, so that
 * COMMIT sends everything, after DDL that cannot be streamed, if a streamed table is truncated or
 * gets writes that the trigger did not capture, and if the log cannot keep the chunks any longer.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/commit/streaming.h"

#include "catalog/pg_attribute.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_index.h"
#include "replication/builtins/xid_segment.h"
#include "replication/catalog/steps.h"
#include "replication/commit/chunks.h"
#include "replication/ddl/ddl_statements.h"
#include "replication/ddl/role_statements.h"
#include "replication/writeset/events.h"
#include "replication/writeset/layout.h"
#include "replication/writeset/replicated_tables.h"
#include "replication/writeset/table_order.h"
#include "replication/writeset/uncaptured_writes.h"
#include "replication/writeset/writeset.h"
#include "tcop/utility.h"
#include "util/pg_private.h"
#include "util/threshold.h"

/*
 * When a running transaction that updates or deletes rows sends them ahead in portions, each
 * portion has at least 1/GROWTH of the rows captured for the table so far. The portions must grow,
 * because a follower that has not yet built the index of the table's key scans the whole table for
 * each one.  For events it builds that index instead, so their portions do not grow.
 */
#define GROWTH		16

/* Streaming begins again at most this often in a transaction, since each time repeats all work. */
#define MAX_RESTARTS	3

/*
 * The xid of the innermost (sub)transaction whose rows were sent ahead of COMMIT, or
 * InvalidTransactionId if none were. Any rollback that undoes such rows also aborts this xid, so
 * only this xid needs to be checked.
 */
static TransactionId innermost = InvalidTransactionId;

/*
 * True while rows are being encoded to be sent ahead of COMMIT. If an error leaves it set, the
 * encoded data is incomplete, and raft_streaming_check() discards it.
 */
static bool is_encoding = false;

static int	n_restarts = 0;

/*
 * The bytes that were streamed since the transaction last did anything that can shrink its write
 * set: DDL, TRUNCATE, or changing a streamed row again.  A COMMIT would need at least that many.
 */
static uint64 needed_bytes = 0;

/* Discards all that was streamed.  Unless streaming has ended, it begins again with later rows. */
static void
discard_streamed(void)
{
	int			n = n_restarts + 1;

	if (raft_exceeds(n, MAX_RESTARTS))
		raft_capture_end_streaming();
	raft_capture_restart_streaming();
	raft_chunks_discard();
	raft_streaming_forget();
	n_restarts = n;
}

void
raft_streaming_check(void)
{
	if (TransactionIdIsValid(innermost) &&
		(!raft_is_current_xid(innermost) || !raft_capture_can_stream() || is_encoding))
		discard_streamed();
}

const RaftChanges *
raft_streaming_finish(void)
{
	const RaftChanges *rest;

	if (!TransactionIdIsValid(innermost))
		return raft_catalog_changes();
	raft_chunks_announce_commit();
	if (raft_chunks_are_released() || raft_events_any_table(raft_events_would_lose_keys))
		raft_capture_end_streaming();
	rest = raft_capture_can_stream() ? raft_steps_rest(raft_roles_are_changed()) : NULL;
	raft_streaming_check();
	return TransactionIdIsValid(innermost) ? rest : raft_catalog_changes();
}

void
raft_streaming_forget(void)
{
	innermost = InvalidTransactionId;
	is_encoding = false;
	needed_bytes = n_restarts = 0;
	raft_steps_forget();
}

/*
 * Returns true if a follower may apply this table's rows before the transaction commits.
 *
 * Updates and deletions need a unique key: among equal rows, a follower might otherwise pick a different
 * one than the session has locked.  Values whose encoding can vary are excluded, too, because no lock
 * prevents a role from being dropped, or a composite type from being altered, before the commit.  The
 * result is also false if all of the table's rows must be sent (raft_writeset_replace()), if adoption keeps
 * the transaction's writes local, and in parallel mode.
 */
static bool
is_streamable(Relation table, const RaftTableWrites *writes)
{
	const RaftLayout *layout = raft_layout_of(table);

	return (layout->has_unique_key || writes->old.n == 0) && !layout->image_varies &&
		!raft_is_current_xid(writes->replaced) && !raft_writes_are_forced_local() && !IsInParallelMode();
}

/*
 * Returns true if this table's rows must not be sent before COMMIT, because they would overtake the rows of
 * another table that were written earlier.  That order matters if an index of either table calls a
 * user-defined function, which might read the other table.  A new table has no capture triggers yet, so
 * only pgstat knows that it was written, as it does for the writes of C code.  A redefined table is treated as written earlier
 * (writeset/table_order.c).  Otherwise events never overtake each other.
 */
static bool
must_keep_order(const RaftTableWrites *writes)
{
	bool		has_ddl = raft_relation_is_written(AttributeRelationId) ||
		raft_relation_is_written(IndexRelationId) || raft_relation_is_written(ConstraintRelationId);
	slist_iter	iter;

	slist_foreach(iter, raft_capture_files())
	{
		const RaftTableWrites *other = slist_container(RaftTableWrites, link, iter.cur);

		if (!raft_keeps_events() && other != writes &&
			(writes->calls_functions || (other->calls_functions && other->order < writes->order)))
			return true;
		if (other != writes && writes->calls_functions && raft_table_is_redefined(other))
			return true;

		/* Only the commit can find the right place for a net effect that is looked up. */
		if (other->calls_functions && (has_ddl || other->is_out_of_order) &&
			raft_table_looks_up(writes, other))
			return true;
	}
	foreach_oid(other, writes->calls_functions ? raft_written_relations() : NIL)
	{
		if (raft_is_replicated(other) && (!raft_is_captured(other) || raft_uncaptured_exist(other)))
			return true;
	}
	return false;
}

/* Returns true if a table's unsent events, and therefore all later ones, cannot be sent now. */
static bool
holds_up_events(Relation table, const RaftTableWrites *writes)
{
	return raft_uncaptured_exist(RelationGetRelid(table)) || !is_streamable(table, writes) ||
		(writes->calls_functions && must_keep_order(writes)) ||
		raft_events_would_lose_keys(table, writes);
}

/*
 * Sends the DDL that followers need before further rows, if there is any.  Returns false if that is
 * not possible now.  Changes of roles are sent only at the commit, and the DDL may depend on them.
 */
static bool
send_definitions(void)
{
	if (!raft_steps_are_due())
		return true;
	needed_bytes = 0;
	return !raft_ddl_is_running() && !raft_roles_are_changed() &&
		raft_steps_send(&raft_chunks_stream()->data);
}

/*
 * Sends the table's unsent rows, or all unsent events.  Raises an ERROR if the transaction has
 * become too large to commit.  To find that out, we go on encoding after the log has given up our
 * chunks.
 */
static void
send_rows(Relation table, RaftTableWrites *writes)
{
	uint64		before = raft_chunks_size();
	bool		has_superseded = raft_keeps_events() ?
		raft_writeset_stream_events(raft_chunks_stream()) :
		raft_writeset_stream(raft_chunks_stream(), table, writes);

	needed_bytes = has_superseded ? 0 : needed_bytes + raft_chunks_size() - before;
	raft_chunks_check_size(needed_bytes);
}

/*
 * Sends a table's unsent rows after the DDL that they need, if that is possible now.  With
 * wal_level = logical, sends all unsent events instead, and ignores the arguments.
 */
static void
send_portion(Relation table, RaftTableWrites *writes)
{
	if (!raft_capture_can_stream() ||
		(raft_keeps_events() ? raft_events_any_table(holds_up_events) :
		 !is_streamable(table, writes) || must_keep_order(writes)))
		return;
	innermost = raft_capture_innermost_xid();
	is_encoding = true;
	if (raft_chunks_size() == 0)	/* for parallel appliers */
		raft_xid_segment_encode(raft_group_require_data("COMMIT"), &raft_chunks_stream()->data, false);
	if (send_definitions())
		send_rows(table, writes);
	is_encoding = false;
	raft_streaming_check();
}

void
raft_streaming_consider(Relation table, RaftTableWrites *writes)
{
	int64		rows = raft_streamed_rows();

	/*
	 * Send nothing yet if the capture trigger has not seen every row written so far. COPY, for
	 * example, writes many rows before the trigger sees the first, and a subset of them might
	 * violate a constraint.
	 */
	if (raft_uncaptured_exist(RelationGetRelid(table)))
		return;
	if (writes->old.n > 0 && !raft_keeps_events() &&
		raft_crosses(GROWTH, writes->n_captured / GROWTH > rows))
		rows = writes->n_captured / GROWTH;
	writes->stream_at = writes->n_captured + rows;
	if (raft_steps_are_outdated())
		discard_streamed();
	send_portion(table, writes);
}

/*
 * Sends the unsent events before a statement that may redefine their tables, so that other nodes
 * decode them under the same definitions as the leader.  We send no DDL here: it may belong to a
 * subtransaction that has written no rows, whose rollback "innermost" would not reveal.
 */
void
raft_streaming_before_statement(Node *statement)
{
	if (TransactionIdIsValid(innermost) && raft_keeps_events() && !IsInParallelMode() &&
		(IsA(statement, TruncateStmt) || GetCommandLogLevel(statement) == LOGSTMT_DDL) &&
		!raft_steps_are_due())
		send_portion(NULL, NULL);
}
