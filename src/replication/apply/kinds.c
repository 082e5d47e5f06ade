/*-------------------------------------------------------------------------
 *
 * kinds.c
 *	  The table of callbacks by which the applier handles each kind of log entry.
 *
 * A kind that is not in the table comes from a newer version of raft_pg.  Such an entry may change
 * anything, so neither it nor any later entry is applied until the library on this server has been updated.
 * Until then, the node still votes, replicates and serves its log.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/apply/kinds.h"

#include "command/execute/scope.h"
#include "miscadmin.h"
#include "replication/apply/alignment.h"
#include "replication/apply/pause.h"
#include "replication/index_workers/index_workers.h"
#include "replication/roles/cross_group.h"
#include "replication/roles/other_logs.h"
#include "replication/roles/records.h"
#include "server/group/workers.h"
#include "server/instance/database_label.h"
#include "server/log/reader.h"
#include "server/tables/applied.h"
#include "server/tables/leaders.h"
#include "util/injection_point.h"

/*
 * Applies the first entry of a term, and adds its leader to raft.leaders.  The entry's data is empty,
 * or consists of the leader's name, a zero byte, and the reason for its election.
 */
static void
execute_noop(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	const RaftEntry *entry = &item->entry;
	const char *data = (const char *) entry->data;
	RaftLeaderRow row = {.term = entry->term,.elected_at = raft_log_timestamp(entry->wall_clock)};
	Size		name_size = entry->size > 0 ? strnlen(data, entry->size) + 1 : 0;

	if (name_size < entry->size)
	{
		row.node = pstrdup(data);
		row.reason = pnstrdup(data + name_size, entry->size - name_size);
	}
	raft_index_workers_forbid();	/* as before a command, which may also use a subtransaction */
	raft_leaders_add(&row);
	raft_chunks_track(run, index, item);
	raft_reconciler_wake();
}

/*
 * Applies an entry of raft_set_apply(). Its data is the name of the new apply function; empty data
 * means that there is no apply function any more.
 */
static void
execute_set_apply(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	run->applied.function = item->entry.size == 0 ? NULL :
		pnstrdup((const char *) item->entry.data, item->entry.size);
	run->call = NULL;
}

static void
add_table(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	raft_scope_add(index, &item->entry);
}

static void
execute_add_table(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	raft_execute_with_result(run, index, item, add_table);
}

static void
execute_remove_table(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	raft_scope_remove(index, &item->entry);
}

/*
 * Stores a new configuration of the group in raft.configuration.  Raft has used it ever since the
 * entry was appended; the table is needed for the Raft snapshots that this node serves.
 */
static void
execute_config(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	RaftConfiguration configuration = {index, item->entry.data, item->entry.size};

	raft_configuration_store(&configuration);
	raft_reconciler_wake();

	/*
	 * Check whether the leader should now give all members its OIDs after pg_upgrade. The leader
	 * does so only when all members have the same major version of PostgreSQL, and this entry may
	 * have removed the last member with a different version.
	 */
	raft_alignment_request(raft_group_require());
}

/*
 * Pauses the applier after an entry of raft_verify(), so that the sessions that compute checksums
 * can take their MVCC snapshots at exactly this index. The entry's data is the number, as text,
 * under which those sessions have asked for the pause.
 */
static void
pause_for_checksums(RaftGroup *group, RaftIndex index, const RaftBatchEntry *item)
{
	char	   *number = pnstrdup((const char *) item->entry.data, item->entry.size);

	raft_pause(group, strtou64(number, NULL, 10), index);
	pfree(number);
}

/*
 * Applies a step of the two-phase commit between groups (roles/cross_group.c).  As after DDL, the applier's
 * transaction then ends.
 */
static void
execute_prepared(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	raft_cross_group_apply(&item->entry, index);
	run->has_defined = true;
}

/*
 * Applies a RAFT_ENTRY_PADDING.  It changes nothing, and only tells the readers of failover slots that a
 * later transaction may use this entry's positions.
 */
static void
execute_padding(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	run->events = RAFT_EVENTS_PADDING;
}

/* Applies a RAFT_ENTRY_AWAIT_ROLES, whose data is a RAFT_RECORD_LOG_INDEX. */
static void
execute_await_roles(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	raft_other_logs_await(raft_records_decode((const char *) item->entry.data, item->entry.size));
}

static void
refuse_unknown(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("entry %llu is of kind %u, which this version of raft_pg does not support",
					(unsigned long long) index, item->entry.kind),
			 errdetail("A member with a newer version has proposed it.  This node applies no entries from there on."),
			 errhint("Update the raft_pg library on this server and restart it.")));
}

static const RaftKind kinds[] = {
	/* the columns are the fields of RaftKind: kind, prepare, execute, committed */
	{RAFT_ENTRY_NOOP, NULL, execute_noop, NULL},
	{RAFT_ENTRY_CONFIG, NULL, execute_config, NULL},
	{RAFT_ENTRY_COMMAND, raft_skip_prepare, raft_command_execute, NULL},
	{RAFT_ENTRY_REQUEST, raft_request_prepare, raft_request_execute, NULL},
	{RAFT_ENTRY_ABORT, raft_request_prepare, raft_request_execute, NULL},
	{RAFT_ENTRY_SET_APPLY, NULL, execute_set_apply, NULL},
	{RAFT_ENTRY_TRANSACTION, raft_skip_prepare, raft_transaction_execute, NULL},
	{RAFT_ENTRY_GROUPED, raft_skip_prepare, raft_transaction_execute, NULL},
	{RAFT_ENTRY_CHUNK, NULL, raft_chunks_track, NULL},
	{RAFT_ENTRY_RELEASE, NULL, raft_chunks_track, NULL},
	{RAFT_ENTRY_PADDING, NULL, execute_padding, NULL},
	{RAFT_ENTRY_XID, NULL, raft_xid_entry_execute, NULL},
	{RAFT_ENTRY_AWAIT_ROLES, NULL, execute_await_roles, NULL},
	{RAFT_ENTRY_SKIP, NULL, raft_skip_execute, NULL},
	{RAFT_ENTRY_ADD_TABLE, NULL, execute_add_table, NULL},
	{RAFT_ENTRY_REMOVE_TABLE, NULL, execute_remove_table, NULL},
	{RAFT_ENTRY_PREPARE, NULL, execute_prepared, NULL},
	{RAFT_ENTRY_FINISH, NULL, execute_prepared, NULL},
	{RAFT_ENTRY_VERIFY, NULL, NULL, pause_for_checksums}
};

static const RaftKind unknown = {0, NULL, refuse_unknown, NULL};

RaftFailoverSlotHooks raft_failover_slot_hooks;

const RaftKind *
raft_kind_find(uint8 kind)
{
	for (size_t i = 0; i < lengthof(kinds); i++)
		if (kinds[i].kind == kind &&
			!(kind == RAFT_ENTRY_SET_APPLY && raft_injected("set_apply_unknown")))
			return &kinds[i];
	if (kind == RAFT_ENTRY_MESSAGE)
		return raft_failover_slot_hooks.message_kind;
	return kind == RAFT_ENTRY_FAILOVER_SLOT ? raft_failover_slot_hooks.kind : &unknown;
}
