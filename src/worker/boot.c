/*-------------------------------------------------------------------------
 *
 * boot.c
 *	  Starts the node worker: reads the row of raft.node and the log on disk, and boots the Raft core.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/relation.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/namespace.h"
#include "commands/dbcommands.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "replication/builtins/builtin_functions.h"
#include "replication/catalog/upgrade.h"
#include "replication/order/applied_index.h"
#include "replication/order/apply_state.h"
#include "replication/order/order_shmem.h"
#include "replication/roles/fallback_settings.h"
#include "server/group/server_log.h"
#include "server/group/shared.h"
#include "server/instance/node_label.h"
#include "server/net/environment.h"
#include "server/tables/applied.h"
#include "server/tables/format_0.h"
#include "server/tables/node.h"
#include "server/tables/table.h"
#include "storage/ipc.h"
#include "util/architecture.h"
#include "util/injection_point.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "worker/initial_members.h"
#include "worker/node.h"

/* Maximum number of unanswered appends to a peer. */
#define MAX_INFLIGHT			32

/*
 * The leader tells a follower about a new commit index within this time, even if it has no entries
 * to send.
 */
#define COMMIT_NOTICE_US		5000

/* After its start, a node waits at most this many election timeouts for the members' answers. */
#define ANSWER_TIMEOUTS			5

bool		raft_node_opening_log = false;

/* --- settings --- */

RaftSettings
raft_node_settings(RaftNode *node)
{
	static int	reported = 0;
	RaftSettings settings;
	int			timeout_ms = (int) (raft_election_timeout() / 1000);

	if (timeout_ms > raft_election_timeout_ms && reported != raft_election_timeout_ms)
	{
		ereport(LOG,
				(errmsg("\"raft_pg.election_timeout\" (%d ms) is raised to %d ms, three times \"raft_pg.heartbeat_interval\"",
						raft_election_timeout_ms, timeout_ms)));
		reported = raft_election_timeout_ms;
	}

	settings.heartbeat_interval = node->heartbeat_interval = raft_node_heartbeat_interval(node);
	settings.election_timeout = raft_election_timeout();
	settings.commit_notice = COMMIT_NOTICE_US;
	settings.max_batch_bytes = RAFT_MAX_BATCH_BYTES;
	settings.max_inflight = MAX_INFLIGHT;
	settings.disk_timeout = (RaftTime) raft_disk_timeout_ms * 1000;
	settings.priority = node->priority;
	settings.urgent_priority = raft_urgent_priority(node->lasting_priority);
	settings.drains = raft_drain_timeout_ms > 0;
	settings.lease = raft_lease_reads ? settings.election_timeout : 0;
	settings.batch_delay = raft_batch_delay();
	settings.max_replay_lag = (RaftTime) raft_max_replay_lag_ms * 1000;
	/* Fill at most half of the peer's inbox, assuming that it has the same size as ours. */
	settings.max_inflight_bytes = (uint32) raft_inbox_bytes() / 2;
	return settings;
}

/* --- start --- */

/*
 * Copies what the node worker needs from the row of raft.node into *row, using TopMemoryContext for
 * the first configuration.
 */
static void
keep_row(const RaftNodeRow *stored, RaftNodeOrigin *row)
{
	strlcpy(row->name, stored->node, sizeof(row->name));
	row->is_witness = stored->is_witness;
	row->is_adopting = stored->adoption != RAFT_ADOPTION_NONE;
	row->is_initial_member = stored->log_id == 0;
	row->identity.node = stored->node_id;
	row->identity.new_log_id = stored->log_id;
	row->identity.kept_index = stored->kept_index;
	memcpy(row->identity.former_group, stored->former_group, RAFT_GROUP_ID_BYTES);
	memcpy(row->identity.group, stored->group_id, RAFT_GROUP_ID_BYTES);
	row->bootstrap_size = VARSIZE(stored->bootstrap) - VARHDRSZ;
	row->bootstrap = MemoryContextAlloc(TopMemoryContext, row->bootstrap_size);
	memcpy(row->bootstrap, VARDATA(stored->bootstrap), row->bootstrap_size);
}

/*
 * Returns the random number that identifies the node's last start (its incarnation), as stored in
 * the log, if raft_confirm_identity() has allowed the files of that start to continue as the node.
 * Otherwise returns 0.
 */
static uint64
find_voucher(RaftRelFile log_file)
{
	uint64		incarnation = raft_log_last_incarnation(log_file);

	return incarnation != 0 && raft_confirmations_contain(incarnation) ? incarnation : 0;
}

/* Fills *base from the last Raft snapshot that was installed here, if any, in TopMemoryContext. */
static void
keep_base(RaftLogBase *base)
{
	RaftInstalled installed;

	if (!raft_installed_read(&installed))
		return;
	base->index = installed.index;
	base->term = installed.term;
	base->clock = installed.clock;
	base->known_in = installed.source_term;
	base->config_index = installed.configuration.index;
	base->config_size = installed.configuration.size;
	base->config = MemoryContextAlloc(TopMemoryContext, base->config_size);
	memcpy((uint8 *) base->config, installed.configuration.data, base->config_size);
}

/*
 * Fills *row from raft.node and the extension's other tables, in a transaction of its own.  Returns false if the
 * extension or the row does not exist.
 *
 * The snapshot worker may be installing a Raft snapshot.  So we read the applier's progress from shared memory
 * before we read the tables: the log will then contain the last applied entry, or continue after the snapshot.
 */
static bool
read_row(RaftGroup *group, RaftNodeOrigin *row)
{
	RaftIndex	visible = raft_group_visible(group);
	RaftNodeRow stored;
	Oid			schema;
	bool		found = false;

	memset(row, 0, sizeof(*row));
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());

	schema = get_namespace_oid(RAFT_SCHEMA, true);
	if (OidIsValid(get_extension_oid("raft_pg", true)) &&
		OidIsValid(get_relname_relid("node", schema)))
	{
		raft_tables_check();
		found = raft_node_row_read(&stored);
		if (found)
		{
			raft_report_format_0(raft_database_is_alone(MyDatabaseId) ? WARNING : ERROR);
			raft_architecture_check_files();
			keep_row(&stored, row);
		}
	}
	if (found)
	{
		Relation	log;
		RaftApplied applied;
		RaftIndex	upper_bound;

		row->log_relation = raft_log_find_relation();
		log = relation_open(row->log_relation, AccessShareLock);
		row->log_file = raft_rel_file(log);
		relation_close(log, AccessShareLock);
		(void) raft_applied_index_read(&applied, &upper_bound);
		row->applied = Max(applied.index, visible);
		keep_base(&row->base);

		/*
		 * If chunks were still needed when the installed Raft snapshot was taken, the log
		 * restarted just before the oldest of them, and may not have reached the snapshot's
		 * applied index yet.  Then count only the entries up to the log's starting point as
		 * applied.
		 */
		if (applied.oldest_chunk == row->base.index + 1)
			row->applied = row->base.index;
		row->is_initial_member &= row->applied == 0 && row->base.index == 0 && !raft_log_exists();
		row->identity.vouched_for = find_voucher(row->log_file);
		row->upgraded_at = raft_upgraded_at();
		raft_builtins_after_upgrade();	/* no applier runs before raft_confirm_identity() */

		/* Elsewhere the applier does this, but a witness has no applier. */
		if (stored.is_witness)
			raft_fallback_settings_after_update();
		row->environment = MemoryContextStrdup(TopMemoryContext, raft_environment());
	}

	PopActiveSnapshot();
	CommitTransactionCommand();

	row->identity.system_identifier = GetSystemIdentifier();
	row->identity.timeline = GetWALInsertionTimeLine();
	row->identity.database = MyDatabaseId;
	return found;
}

/*
 * Removes the security label that marks a database for a Raft group, stops the group and exits.
 * This is for a database that has the label, restored from a dump, but no row in raft.node.
 */
static void
end_without_row(RaftGroup *group, Oid database)
{
	StartTransactionCommand();
	ereport(LOG,
			(errmsg("database \"%s\" is marked for a Raft group but has no node",
					get_database_name(database)),
			 errdetail("The mark has been removed.")));
	raft_autostart_clear(database);
	CommitTransactionCommand();

	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	if (group->state == RAFT_GROUP_STARTING)
		raft_group_stop(group);
	LWLockRelease(raft_shared->lock);
	proc_exit(0);
}

/* Callback of raft_peers_wait(): remembers that the connection to a peer has broken. */
static void
note_unreachable(void *arg, RaftNodeId peer)
{
	RaftNode   *node = arg;

	/* The core cannot be stepped within raft_peers_wait(); the next iteration tells it. */
	for (int i = 0; i < node->n_unreachable; i++)
	{
		if (node->unreachable[i] == peer)
			return;
	}
	if (node->n_unreachable < RAFT_MAX_MEMBERS)
		node->unreachable[node->n_unreachable++] = peer;
}

/*
 * Callback for a stream that a peer has accepted.  The peer now knows the random ID of the node's current start,
 * so the log's history of starts need not keep the ID of an earlier start for that peer (raft_log_note_met()).
 */
static void
note_opened(void *arg, RaftNodeId peer)
{
	RaftNode   *node = arg;

	node->active_at = node->now;
	raft_log_note_met(node->writer, peer);
	raft_node_check_addresses(node);
}

/*
 * Callback for a member's report that this node was removed from the group.  The report can be
 * trusted, because node IDs are never reused, and a member reports only committed removals.
 */
static void
note_removed(void *arg)
{
	RaftNode   *node = arg;

	node->was_removed = true;
}

static void
create_core(RaftNode *node, uint64 boot_count)
{
	RaftInit	init = {0};

	init.self = node->id;
	init.boot = boot_count;
	if (!pg_strong_random(&init.seed, sizeof(init.seed)))
		init.seed = (uint64) GetCurrentTimestamp() ^ ((uint64) MyProcPid << 48);
	node->priority = node->lasting_priority = raft_group_priority(node->group);
	init.settings = raft_node_settings(node);
	init.batch_end = raft_log_batch_end;
	init.batch_end_arg = node->reader;
	node->core = raft_core_init(palloc(raft_core_size()), &init);
}

static void
create_peers(RaftNode *node, const RaftNodeOrigin *row, const RaftLogRecovery *recovery)
{
	RaftPeersInit init;

	memcpy(init.group, node->group->group_id, sizeof(init.group));
	init.self = node->id;
	init.self_name = node->name;
	init.boot = recovery->boot_count;
	init.log_id = recovery->log_id;
	init.incarnation = recovery->incarnation;
	init.former_starts = recovery->former_starts;
	init.n_former_starts = recovery->n_former_starts;
	init.upgraded_at = row->upgraded_at;
	init.environment = row->environment;
	init.opened = note_opened;
	init.failed = note_unreachable;
	init.removed = note_removed;
	init.arg = node;
	node->peers = raft_peers_create(&init);
	raft_peers_set_last_entry(node->peers, recovery->boot.last, recovery->boot.term);
}

static RaftNode *
create_node(RaftGroup *group, const RaftNodeOrigin *row)
{
	RaftNode   *node = palloc0(sizeof(RaftNode));

	node->group = group;
	node->id = row->identity.node;
	strlcpy(node->name, row->name, sizeof(node->name));
	node->iteration_context = AllocSetContextCreate(TopMemoryContext, "raft_pg iteration",
													ALLOCSET_DEFAULT_SIZES);
	initStringInfo(&node->records);
	initStringInfo(&node->range);
	node->taken = palloc(RAFT_ITERATION_PROPOSALS * sizeof(RaftTaken));
	node->proposed = palloc(RAFT_ITERATION_PROPOSALS * sizeof(RaftEntry));
	node->received = palloc(RAFT_MAX_MESSAGE_ENTRIES * sizeof(RaftEntry));
	node->status.role_since = node->status.started = GetCurrentTimestamp();
	return node;
}

/*
 * Raises the commit index that was read from the log to the applied index: the stored value is only
 * a hint and may be old, and whatever was applied was committed.  Raises an error if the log ends
 * before the applied index.
 */
static void
correct_boot(RaftBoot *boot, RaftIndex applied)
{
	if (applied > boot->last)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("Raft log ends at index %llu, but index %llu has been applied",
						(unsigned long long) boot->last, (unsigned long long) applied),
				 errdetail("Durable entries have been lost.")));
	boot->commit = Max(boot->commit, Max(applied, 1));	/* entry 1, the first configuration, is
														 * always committed */
	boot->applied = boot->first - 1;	/* the applier will report its progress */
}

/*
 * Raises an error if a configuration in the log has more members than raft_pg.max_members, the
 * number of inboxes.  The server may have been restarted with a lower setting.
 */
static void
check_member_count(const RaftLogRecovery *recovery)
{
	RaftGroupMember *members;
	int			n = 0;

	for (uint32 i = 0; i < recovery->boot.n_configs; i++)
		n = Max(n, raft_group_decode_members(recovery->config_data[i], recovery->config_size[i],
											 &members));
	if (n > raft_max_members)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("Raft group has %d members, but this server allows only %d",
						n, raft_max_members),
				 errhint("Increase \"raft_pg.max_members\" and restart the server.")));
}

/*
 * Clears the log ID in raft.node once the log has been created with it.  If the log is lost later,
 * its replacement must get another ID, because that is how the group detects the loss.
 */
static void
note_log_created(const RaftLogIdentity *identity)
{
	if (identity->new_log_id == 0)
		return;
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	raft_node_row_clear_log_id();
	PopActiveSnapshot();
	CommitTransactionCommand();
}

static void
warn_of_fsync(const char *name)
{
	if (!enableFsync)
		ereport(WARNING,
				(errmsg("Raft node \"%s\" is running with fsync off", name),
				 raft_errevent("fsync"),
				 errdetail("An operating system crash can lose entries that this node has acknowledged, and with them committed commands.")));
}

/*
 * Installs the Raft snapshot after which the log of a new node begins, if the node needs one, and reads *row
 * again.  An initial member first waits until the members agree whose data the group begins with.  Returns true
 * only if a snapshot was installed and came directly from the initial member that keeps its own data.
 */
static bool
get_first_state(RaftGroup *group, RaftNodeOrigin *row)
{
	char	   *source = NULL;
	bool		is_source = false;

	if (row->is_initial_member ? (source = raft_initial_members_await(group, &is_source)) == NULL :
		row->identity.new_log_id == 0 || row->base.index != 0)
		return false;
	raft_node_opening_log = false;
	raft_group_set_identity(group, row->identity.group, row->identity.node, row->name,
							row->is_witness, row->log_relation, row->log_file);
	raft_node_first_snapshot(group, row, source);
	raft_node_opening_log = true;
	(void) read_row(group, row);
	return is_source;
}

RaftNode *
raft_node_start(RaftGroup *group, Oid database)
{
	RaftNodeOrigin row;
	RaftNode   *node;
	bool		defers;

	raft_node_opening_log = true;
	if (!read_row(group, &row))
		end_without_row(group, database);
	raft_group_set_adopting(group, row.is_adopting);
	defers = get_first_state(group, &row);
	raft_injection_point("opening");
	node = raft_node_boot(group, &row);
	node->defers = defers;
	note_log_created(&row.identity);
	raft_node_publish(node);
	return node;
}

/*
 * Callback of raft_log_visit(): if a session of this node has proposed this entry and still waits
 * to learn its log index, tells the session that index.
 */
static void
find_proposer(void *arg, RaftIndex index, const RaftEntry *entry)
{
	const RaftNode *node = arg;

	if (entry->origin.node == node->id && raft_order_is_queued(node->group, entry->origin.slot))
		raft_order_placed(node->group, entry, 1, index);
}

/*
 * Resolves the transactions that the previous node worker had taken from the queue, and whose
 * sessions still wait.  Those in the log get their index; the others will never be written, and are refused.
 *
 * The search starts after the last entry that may be applied (RaftGroup.ready), which none of these
 * transactions had reached.  An entry up to there may be an earlier transaction of the same session, even if it is
 * not visible yet.
 */
static void
find_transactions(RaftNode *node, RaftIndex last)
{
	RaftIndex	seen = Max(raft_group_visible(node->group), raft_group_ready(node->group));

	if (raft_order_count_queued(node->group) == 0)
		return;
	while (seen < last)
	{
		RaftIndex	end = raft_log_visit(node->reader, seen + 1, last, RAFT_ENTRY_TRANSACTION,
										 find_proposer, node);

		if (end == 0)
			break;
		seen = end;
	}
	raft_order_refuse_queued(node->group);
}

RaftNode *
raft_node_boot(RaftGroup *group, const RaftNodeOrigin *row)
{
	RaftLogRecovery recovery;
	RaftEvent	event = {.type = RAFT_EVENT_BOOT};
	RaftNode   *node = create_node(group, row);

	node->writer = raft_log_open(group->log, row->log_file, &row->identity,
								 row->bootstrap, row->bootstrap_size,
								 row->base.index == 0 ? NULL : &row->base, &recovery);
	correct_boot(&recovery.boot, row->applied);
	check_member_count(&recovery);
	raft_node_opening_log = false;
	warn_of_fsync(row->name);

	raft_group_set_identity(group, row->identity.group, row->identity.node, row->name,
							row->is_witness, row->log_relation, row->log_file);
	raft_group_set_log(group, recovery.log_id, recovery.boot_count);
	node->log_id = recovery.log_id;
	snprintf(node->election_reason, sizeof(node->election_reason),
			 recovery.has_left_group ? "raft_recover() was called on node \"%s\"" :
			 "node \"%s\" has started and found no leader", node->name);
	node->reader = raft_log_reader_create(group->log, row->log_file);
	raft_node_set_clock(node, recovery.clock);
	node->visible = node->durable_applied = recovery.boot.applied;
	node->last_grouped = recovery.boot.last;
	node->installed.index = row->base.index;	/* the log already continues after this snapshot */
	raft_applying_note_skip(group, recovery.skip_index);
	for (uint32 i = 0; i < recovery.boot.n_configs; i++)
		raft_node_keep_config(node, recovery.boot.configs[i].index,
							  recovery.config_data[i], recovery.config_size[i]);
	create_core(node, recovery.boot_count);
	create_peers(node, row, &recovery);
	raft_inboxes_reset(group->inboxes);
	raft_node_start_reads(node, recovery.boot_count);
	find_transactions(node, recovery.boot.last);
	raft_proposals_open(group);
	raft_group_set_restored_peer(group, 0);

	node->now = node->booted_at = raft_now();
	event.u.boot = &recovery.boot;
	raft_node_step(node, &event);
	return node;
}

bool
raft_node_awaits_answers(RaftNode *node)
{
	return node->now < node->booted_at + ANSWER_TIMEOUTS * raft_election_timeout() &&
		!raft_peers_were_tried(node->peers);
}
