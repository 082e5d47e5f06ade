/*-------------------------------------------------------------------------
 *
 * node.c
 *	  The host of one core, as src/worker and src/replication/apply are in the server.
 *
 * It executes the actions of a step in order, keeps the log, applies entries when it may,
 * and reports the results.  It makes no decision about Raft.
 *
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>
#include <string.h>

#include "batch.h"
#include "host_mutants.h"
#include "sim.h"

/* The clock in entries: virtual time, starting on some day. */
#define EPOCH	UINT64_C(1700000000000000)

/* Proposals leave this much of a limited log to the no-ops of later leaders. */
#define LOG_RESERVE	1000

static uint32_t
entry_size(const void *log, RaftIndex index)
{
	return simlog_at(log, index)->length;
}

/* RaftBatchEnd over the log of a node. */
static RaftIndex
batch_end(void *arg, RaftIndex first, RaftIndex last, uint32_t max_bytes, uint32_t *bytes)
{
	const Node *node = arg;

	return raft_batch_by_size(entry_size, &node->log, first, last, max_bytes, bytes);
}

/* Returns the size of the records in the node's log. */
uint64_t
node_log_bytes(const Node *node)
{
	uint64_t	bytes = 0;

	for (RaftIndex i = node->log.first; i <= node->log.last; i++)
		bytes += simlog_at(&node->log, i)->length;
	return bytes;
}

static uint64_t
room_above(const Node *node, uint64_t keep)
{
	uint64_t	used;

	if (node->log_capacity == 0)
		return RAFT_ROOM_ENOUGH;
	used = node_log_bytes(node) + keep;
	return used < node->log_capacity ? node->log_capacity - used : 0;
}

/*
 * Returns the room for received records.  Some room is reserved for the node's own no-op, and more
 * if they are proposals.
 */
uint64_t
node_room(const Node *node, const RaftMessage *message)
{
	return room_above(node, message->type == RAFT_MSG_FORWARD ? LOG_RESERVE : LOG_RESERVE / 2);
}

/* ---------------------------------------------------------------- clock */

/* Returns the time on the node's own clock. */
RaftTime
node_clock(const Sim *sim, const Node *node)
{
	return node->clock_local + (sim->now - node->clock_true) * node->clock_rate / 1000;
}

/* Converts a time on the node's own clock to the simulation's time. */
static RaftTime
true_time(const Sim *sim, const Node *node, RaftTime local)
{
	if (local <= node_clock(sim, node))
		return sim->now;
	return node->clock_true +
		((local - node->clock_local) * 1000 + node->clock_rate - 1) / node->clock_rate;
}

/* Early ticks are harmless, so some runs have them. */
static bool
comes_early(Sim *sim)
{
	return sim->settings.early_tick_percent > 0 &&
		rng_percent(&sim->rng_host, sim->settings.early_tick_percent);
}

/* Posts a tick for the core's deadline, unless there is one. */
static void
arm_tick(Sim *sim, Node *node)
{
	RaftTime	at,
				late;

	if (node->deadline == UINT64_MAX)
		return;
	at = true_time(sim, node, node->deadline);
	if (comes_early(sim))
		at = sim->now + rng_below(&sim->rng_host, at - sim->now + 1);
	if (node->tick_at != 0 && node->tick_at <= at)
		return;
	node->tick_at = at;
	late = at + rng_below(&sim->rng_host, sim->settings.tick_lateness + 1);
	sched_post(&sim->sched, (SimEvent) {
		.at = late < node->starved_until ? node->starved_until : late,
		.type = SIM_TICK,
		.node = node->id,
		.boot = node->boot,
		.value = at
	});
}

/* Moves the clock forward, and changes its rate. */
void
node_set_clock(Sim *sim, Node *node, RaftTime step, uint32_t rate)
{
	node->clock_local = node_clock(sim, node) + step;
	node->clock_true = sim->now;
	node->clock_rate = rate;
	if (node->up && !node->stopped)
		arm_tick(sim, node);
}

/* ------------------------------------------------------------- applying */

static bool
is_stuck(const Node *node)
{
	return !node->witness && node->stuck_at == node->visible + 1 && node->ready >= node->stuck_at;
}

/* Returns true if the core does not know whether the applier is stuck, or the host can serve. */
static bool
health_has_changed(const Sim *sim, const Node *node)
{
	return is_stuck(node) != node->told_stuck ||
		(sim->now < node->unavailable_until) != node->told_unavailable;
}

/* Starts to apply entries, unless that is already going on. */
static void
start_apply(Sim *sim, Node *node)
{
	RaftTime	at = sim->now;

	if (node->witness || node->applying != 0 || node->ready <= node->visible || is_stuck(node))
		return;
	if (at < node->applier_down_until)
		at = node->applier_down_until;
	node->apply_first = node->visible + 1;
	node->applying = node->ready;
	if (node->stuck_at > node->visible && node->stuck_at <= node->ready)
		node->applying = node->stuck_at - 1;
	sched_post(&sim->sched, (SimEvent) {
		.at = at + rng_below(&sim->rng_host, sim->settings.apply_delay + node->apply_slow + 1),
		.type = SIM_APPLY,
		.node = node->id,
		.boot = node->life,
		.value = ++node->apply_number
	});
}

/* Rolls back the current apply. */
void
node_stop_apply(Node *node)
{
	node->applying = 0;
	node->apply_number++;
}

/* Kills the applier in the middle of its work.  It starts again later. */
void
node_kill_applier(Sim *sim, Node *node, RaftTime until)
{
	node->applier_down_until = until;
	node_stop_apply(node);
	if (node->up)
		start_apply(sim, node);
}

/* The applier fails at the next entry that it begins, until a snapshot takes it past that. */
void
node_stick_applier(Node *node)
{
	if (node->stuck_at <= node->visible)
		node->stuck_at = (node->applying > node->visible ? node->applying : node->visible) + 1;
}

/* The cause is gone. */
void
node_unstick_applier(Sim *sim, Node *node)
{
	node->stuck_at = 0;
	if (node->up)
		start_apply(sim, node);
}

/* Drops entries that are durably applied here, even if other members do not have them. */
void
node_compact(Sim *sim, Node *node, RaftIndex upto)
{
	RaftEvent	event = {.type = RAFT_EVENT_COMPACTED,.now = sim->now,.u.compacted = upto};

	invariants_drop(sim, node, upto);
	simlog_compact(&node->log, upto);
	disk_compact(sim, node, upto);
	node_step(sim, node, &event);
}

static void
compact_now_and_then(Sim *sim, Node *node)
{
	RaftIndex	limit = HOST_MUTANT(COMPACTED_UNSYNCED) ? node->told_visible : node->told_durable;

	if (sim->settings.keep_for_all && node->status.floor < limit)
		limit = node->status.floor;
	if (sim->settings.compact_interval > 0)
		limit = (limit + 1) / sim->settings.compact_interval * sim->settings.compact_interval;
	if (sim->settings.compact_interval > 0 && limit > 0)
		limit--;
	if (!sim->settings.compact || limit < node->log.first)
		return;
	if (!sim->settings.compact_to_tip)
		limit = rng_between(&sim->rng_host, node->log.first, limit);
	node_compact(sim, node, limit);
}

/*
 * Tells the core how far the applier is.  If the core was restarted, the applier may be
 * ahead of what it knows.  So report no more than the core has said may be applied, and
 * never less than before.
 */
static void
report_applied(Sim *sim, Node *node)
{
	RaftEvent	event = {.type = RAFT_EVENT_APPLIED,.now = sim->now};
	RaftIndex	visible = node->visible;
	RaftIndex	durable = node->disk.applied;

	if (!HOST_MUTANT(APPLIER_UNCLAMPED))
	{
		visible = visible < node->ready ? visible : node->ready;
		visible = visible > node->told_visible ? visible : node->told_visible;
		durable = durable < visible ? durable : visible;
		durable = durable > node->told_durable ? durable : node->told_durable;
	}
	if ((visible == node->told_visible && durable == node->told_durable &&
		 !health_has_changed(sim, node)) ||
		node->witness)
		return;
	event.u.applied.stuck = node->told_stuck = is_stuck(node);
	event.u.applied.indexes = node->indexes;
	event.u.applied.unavailable = node->told_unavailable = sim->now < node->unavailable_until;
	event.u.applied.visible = node->told_visible = visible;
	event.u.applied.awaited = visible % 61 == 0 ? visible : 0;	/* as with remote_apply */
	event.u.applied.durable = node->told_durable = durable;
	node_step(sim, node, &event);
}

/*
 * A witness applies nothing; its core says what can be dropped.  Returns true if that is more than
 * before.
 */
static bool
observe_released(Node *node)
{
	RaftIndex	before = node->told_durable;

	if (node->witness)
		node->told_visible = node->told_durable = node->status.applied;
	if (node->witness && node->visible < node->told_visible)
		/* it is greater if the core does not know yet where its log restarts */
		node->visible = node->told_visible;
	return node->told_durable > before;
}

/* The applier's transaction has become durable, with the state and its index. */
static void
apply_durable(Sim *sim, Node *node, RaftIndex index, const Machine *machine)
{
	if (index <= node->disk.applied)
		return;					/* a later flush has ended before this one */
	node->disk.applied = index;
	node->disk.machine = HOST_MUTANT(APPLIED_APART) ? node->machine : *machine;
	report_applied(sim, node);
	if (node->up)
		compact_now_and_then(sim, node);
}

static void
apply_entry(Sim *sim, Node *node, RaftIndex index)
{
	const LogEntry *entry = simlog_at(&node->log, index);
	MachineAnswer answer;

	invariants_apply(sim, node, index);
	if (HOST_MUTANT(UNSTEADY_APPLY) && entry->kind == RAFT_ENTRY_COMMAND)
		node->machine.registers[0] += node->id & 1;
	answer = machine_apply(&node->machine, entry);
	node->visible = index;
	history_applied(sim, node, index, node->machine.digest);
	if (sim->clients != NULL)
		clients_applied(sim, index, &answer);
	requests_applied(sim, node, index, entry, &answer);
}

static void
apply(Sim *sim, Node *node)
{
	for (RaftIndex i = node->apply_first; i <= node->applying; i++)
		apply_entry(sim, node, i);
	node->applying = 0;
	sim_trace(sim, "n%u  applied up to %llu (command %llu)", node->id,
			  (unsigned long long) node->visible, (unsigned long long) node->machine.commands);
	if (sim->settings.apply_durable_delay == 0)
		apply_durable(sim, node, node->visible, &node->machine);
	else
	{
		sched_post(&sim->sched, (SimEvent) {
			.at = sim->now + rng_below(&sim->rng_host, sim->settings.apply_durable_delay + 1),
			.type = SIM_APPLY_DURABLE,
			.node = node->id,
			.boot = node->life,
			.value = node->visible,
			.machine = run_copy(&node->machine, sizeof(Machine))
		});
		report_applied(sim, node);
	}
	if (node->up)
		start_apply(sim, node);
}

/* -------------------------------------------------------------- actions */

static void
execute_write(Sim *sim, Node *node, const RaftEvent *event, const RaftWrite *write)
{
	DiskOp		op = {0};

	if (sim->tracing)
		trace_write(sim, node, write);
	invariants_write(sim, node, write);
	node->written = write->op;
	if ((write->base != 0 ||
		 (write->truncate_from != 0 && write->truncate_from <= node->range_last)) &&
		!HOST_MUTANT(SEND_CACHE_KEPT))
		node->range_first = node->range_last = 0;
	if (write->base != 0)
	{
		sim_check(sim, write->base <= node->disk.applied,
				  "node %u restarts its log after %llu, durably "
				  "applied is %llu", node->id, (unsigned long long) write->base,
				  (unsigned long long) node->disk.applied);
		op.base = node->installed;
		invariants_drop(sim, node, write->base);
		simlog_begin(&node->log, node->installed);
		node->told_visible = node->told_durable = write->base;	/* the core knows this already */
	}
	if (write->truncate_from != 0)
		simlog_truncate(&node->log, write->truncate_from);
	op.op = write->op;
	op.term = write->term;
	op.vote = write->vote;
	op.lease_length = write->lease_length;
	op.truncate_from = write->truncate_from;
	op.first = write->first;
	op.n_entries = write->n_entries;
	op.commit = node->before.commit;
	op.entries = run_alloc(write->n_entries * sizeof(LogEntry));
	for (uint32_t i = 0; i < write->n_entries; i++)
	{
		RaftEntry	entry = raft_written_entry(node->core, event, write, i);

		if (write->source == RAFT_WRITE_NOOP ||
			(event->type == RAFT_EVENT_RECEIVE &&
			 event->u.receive.message->type == RAFT_MSG_FORWARD))
			entry.clock = EPOCH + sim->now;
		if (entry.kind == RAFT_ENTRY_CONFIG && event->type == RAFT_EVENT_PROPOSE)
			invariants_proposal_config(sim, node, write->first + i, &entry);
		op.entries[i] = simlog_make_entry(&node->log, write->first + i, &entry);
		op.entries[i].op = write->op;
		op.entries[i].boot = node->boot;
		simlog_append(&node->log, &op.entries[i]);
		history_append(sim, node, write->first + i, &op.entries[i]);
	}
	disk_start_write(sim, node, &op);
}

/* Checks that a peer that is reported to have lost entries has really lost them. */
static void
check_lost(Sim *sim, const Node *node, const Node *peer, RaftIndex confirmed)
{
	sim_check(sim, confirmed >= peer->disk.log.first &&
			  simlog_term(&peer->disk.log, confirmed) != simlog_term(&node->log, confirmed),
			  "node %u reports that node %u has lost entry %llu, but it has not", node->id,
			  peer->id, (unsigned long long) confirmed);
}

static void
execute(Sim *sim, Node *node, const RaftEvent *event, const RaftAction *action)
{
	switch (action->type)
	{
		case RAFT_ACTION_WRITE:
			execute_write(sim, node, event, &action->u.write);
			break;
		case RAFT_ACTION_SEND:
			invariants_send(sim, node, &action->u.send.message, action->u.send.after);
			network_send(sim, node, &action->u.send.message);
			if (action->u.send.message.type == RAFT_MSG_FORWARD)
				requests_sent(node, &action->u.send.message);
			break;
		case RAFT_ACTION_COMMIT:
			sim_trace(sim, "n%u  commit %llu, ready %llu", node->id,
					  (unsigned long long) action->u.commit.commit,
					  (unsigned long long) action->u.commit.ready);
			invariants_commit(sim, node, action->u.commit.commit, action->u.commit.ready);
			node->ready = HOST_MUTANT(APPLY_EARLY) ? action->u.commit.commit :
				action->u.commit.ready;
			start_apply(sim, node);
			break;
		case RAFT_ACTION_PLACED:
			sim_check(sim, !node->witness, "node %u, a witness, takes proposals", node->id);
			node->result = (ProposeResult) {
				.placed = true, .first = action->u.placed.first, .term = action->u.placed.term
			};
			break;
		case RAFT_ACTION_REFUSED:
			node->result = (ProposeResult) {.leader = action->u.refused.leader};
			break;
		case RAFT_ACTION_ROLE:
			sim_trace(sim, "n%u  %s -> %s, term %llu, leader %u", node->id,
					  raft_role_name(action->u.role.from), raft_role_name(action->u.role.to),
					  (unsigned long long) action->u.role.term, action->u.role.leader);
			break;
		case RAFT_ACTION_PEER_LOST:
			sim_trace(sim, "n%u  no longer counts n%u: it confirmed %llu and agrees up to %llu",
					  node->id, action->u.lost.peer, (unsigned long long) action->u.lost.confirmed,
					  (unsigned long long) action->u.lost.agrees);
			check_lost(sim, node, &sim->nodes[action->u.lost.peer], action->u.lost.confirmed);
			break;
		case RAFT_ACTION_CONTRADICTED:
			sim_check(sim, false, "node %u stops: its leader has replaced the committed entry %llu",
					  node->id, (unsigned long long) action->u.contradicted.index);
			break;
		case RAFT_ACTION_SNAPSHOT_NEEDED:
			sim_trace(sim, "n%u  needs a snapshot of %llu", node->id,
					  (unsigned long long) action->u.needed.at_least);
			snapshots_need(sim, node, action->u.needed.from, action->u.needed.at_least);
			break;
		case RAFT_ACTION_TRANSFER:
			if (action->u.transfer.to != 0)
			{
				sim_trace(sim, "n%u  transfers the leadership to n%u", node->id,
						  action->u.transfer.to);
				sim_check(sim, !sim->nodes[action->u.transfer.to].witness, "a witness is to lead");
			}
			else
				sim_trace(sim, "n%u  remains leader, the transfer failed", node->id);
			break;
		case RAFT_ACTION_READ:
			requests_read_index(sim, node, action->u.read.context, action->u.read.index);
			break;
		case RAFT_ACTION_FORWARD_REFUSED:
			requests_refused(sim, node, action->u.forward_refused.round,
							 action->u.forward_refused.reason);
			break;
		case RAFT_ACTION_CONFIG:
			sim_trace(sim, "n%u  configuration of index %llu is active", node->id,
					  (unsigned long long) action->u.config.index);
			break;
	}
}

/* Returns true if the process dies here: before, between or after the actions of a step. */
static bool
dies_here(Sim *sim, Node *node)
{
	if (node->crash_in == 0 || --node->crash_in > 0)
		return false;
	node_crash(sim, node);
	return true;
}

void
node_step(Sim *sim, Node *node, const RaftEvent *event)
{
	const RaftActions *actions;
	RaftEvent	timed = *event;
	bool		released;

	timed.now = HOST_MUTANT(CLOCK_FIRST) && node->paused_until == sim->now &&
		event->type == RAFT_EVENT_READ ?
		node->stepped : node_clock(sim, node);
	node->stepped = timed.now;
	node->before = node->status;
	if (event->type == RAFT_EVENT_PROPOSE && event->u.propose.entries[0].kind == RAFT_ENTRY_CONFIG)
		node->configured = *node->status.config;
	actions = raft_step(node->core, &timed);
	raft_core_status(node->core, &node->status);
	invariants_leader(sim, node);
	if (node->ambush != 0 && node->status.role != node->before.role &&
		node->status.role == node->ambush_as)
	{
		node->crash_in = node->ambush;
		node->ambush = 0;
	}
	for (uint32_t i = 0; i < actions->n; i++)
	{
		if (dies_here(sim, node))
			return;
		execute(sim, node, event, &actions->item[i]);
	}
	node->deadline = actions->deadline;
	released = observe_released(node);
	invariants_after_step(sim, node);
	arm_tick(sim, node);
	if (released)
		compact_now_and_then(sim, node);
	if (node->up && (health_has_changed(sim, node) ||
					 (node->visible > node->told_visible && node->ready > node->told_visible)))
		report_applied(sim, node);
	if (node->up)
		members_carry_on(sim, node);
}

/* ----------------------------------------------------- start, crash, use */

/*
 * Reads the disk.  Returns false if it cannot be trusted.  The node then stays out of the
 * group, because it may have forgotten a promise.
 */
static bool
recover(Sim *sim, Node *node, RaftBoot *boot)
{
	const char *wrong;

	if (node->disk.wiped && identity_may_be_new(sim, node))
	{
		identity_lose(node);
		disk_format(sim, &node->disk);
	}
	wrong = identity_check_disk(&node->disk);
	if (wrong == NULL)
		wrong = disk_recover(sim, node, boot);
	if (wrong == NULL)
	{
		identity_begin(sim, node);
		return true;
	}
	sim_trace(sim, "n%u  does not start: its disk has %s", node->id, wrong);
	node->out = true;
	node->up = false;
	return false;
}

/* Starts a core from the state on the disk.  "server": the server starts, not only the worker. */
static void
start_worker(Sim *sim, Node *node, bool server)
{
	RaftInit	init = {0};
	RaftBoot	boot;
	RaftIndex	applied = node->applying > node->visible ? node->applying : node->visible;
	RaftEvent	event = {.type = RAFT_EVENT_BOOT,.now = sim->now};

	node->boot++;
	node->up = true;
	node->stopped = false;
	node->paused_until = 0;
	node->written = 0;
	node->synced = 0;
	node->tick_at = 0;
	node->range_first = node->range_last = 0;
	node->crash_in = 0;
	node->ambush = 0;
	node->context = node->boot << 32;
	memset(node->requests, 0, sizeof(node->requests));
	if (!recover(sim, node, &boot))
		return;

	/*
	 * the applier has continued, perhaps in the middle of a batch, and applies only what is
	 * committed
	 */
	if (!server && boot.commit < applied && applied <= boot.last)
		boot.commit = applied;
	node->ready = boot.applied;
	node->told_visible = node->told_durable = boot.applied;
	node->told_stuck = node->told_unavailable = false;
	if (server)
	{
		node->life++;
		node->applying = 0;
		node->visible = boot.applied;
		node->machine = node->disk.machine;
		node->copying = false;
	}

	init.self = node->id;
	init.boot = node->boot;
	init.seed = rng_next(&sim->rng_host);
	init.settings = sim->settings.core;
	init.batch_end = batch_end;
	init.batch_end_arg = node;
	init.host = node;
	if (node->memory == NULL)
		node->memory = malloc(raft_core_size());
	if (node->memory == NULL)
		abort();
	node->core = raft_core_init(node->memory, &init);
	memset(&node->status, 0, sizeof(node->status));
	sim_trace(sim, "n%u  starts: boot %llu, term %llu, vote %u, log %llu..%llu, applied %llu",
			  node->id, (unsigned long long) node->boot, (unsigned long long) boot.term, boot.vote,
			  (unsigned long long) boot.first, (unsigned long long) boot.last,
			  (unsigned long long) boot.applied);
	event.u.boot = &boot;
	node_step(sim, node, &event);
	if (!node->up)
		return;
	invariants_recovered(sim, node, &boot);
	identity_greet(sim, node);
}

void
node_start(Sim *sim, Node *node)
{
	if (!node->spare)
		start_worker(sim, node, true);
}

/*
 * Restarts the node's worker while the server continues: nothing that was written is
 * lost, and the applier keeps running.
 */
void
node_restart_worker(Sim *sim, Node *node)
{
	if (!node->up || node->stopped)
		return;
	sim_trace(sim, "test: the worker of n%u restarts", node->id);
	disk_settle(sim, node);
	start_worker(sim, node, false);
}

/* Loses everything in memory.  The disk keeps what is on it. */
void
node_crash(Sim *sim, Node *node)
{
	if (!node->up)
		return;
	node->up = false;
	node->crash_in = 0;
	node->ambush = 0;
	disk_crash(sim, node);
	node->core = NULL;
	node->visible = node->disk.applied;
	node->machine = node->disk.machine;
}

/* Tells a running core that intervals or sizes have changed. */
void
node_settings(Sim *sim, Node *node)
{
	RaftEvent	event = {.type = RAFT_EVENT_SETTINGS,.now = sim->now};

	event.u.settings = &sim->settings.core;
	node_step(sim, node, &event);
}

ProposeResult
node_propose(Sim *sim, Node *node, const RaftEntry *entries, uint32_t n)
{
	RaftEvent	event = {.type = RAFT_EVENT_PROPOSE,.now = sim->now};
	uint64_t	needed = 0;

	for (uint32_t i = 0; i < n; i++)
		needed += RAFT_RECORD_HEADER + entries[i].size;
	node->result = (ProposeResult) {0};
	if (node->log_capacity != 0 && needed > room_above(node, LOG_RESERVE))
	{
		node->result.full = true;
		return node->result;
	}
	event.u.propose.entries = entries;
	event.u.propose.n_entries = n;
	node_step(sim, node, &event);
	node->result.died = !node->up;
	return node->result;
}

static void
node_tick(Sim *sim, Node *node, const SimEvent *event)
{
	RaftEvent	step = {.type = RAFT_EVENT_TICK,.now = sim->now};

	if (event->value != node->tick_at)
		return;					/* it was replaced by an earlier one */
	if (event->late && !HOST_MUTANT(TICK_FIRST))
	{
		/* handle waiting messages first, because one of them may be the leader's */
		SimEvent	last = *event;

		last.at = sim->now;
		last.late = false;
		sched_post(&sim->sched, last);
		return;
	}
	node->tick_at = 0;
	if (node->deadline > node_clock(sim, node) &&
		!comes_early(sim))
		arm_tick(sim, node);
	else
		node_step(sim, node, &step);
}

/* Returns true if the node waits for its disk and handles nothing else, as only a mutant does. */
static bool
is_stalled(const Node *node, const SimEvent *event)
{
	return HOST_MUTANT(STALLED_BY_DISK) && node->disk.syncing && event->type != SIM_DISK_SYNC;
}

/* Returns true for events of the server.  The node's worker can restart without it. */
static bool
belongs_to_server(SimEventType type)
{
	return type == SIM_APPLY || type == SIM_APPLY_DURABLE || type == SIM_SNAPSHOT;
}

/* Handles an event of the queue. */
void
node_handle(Sim *sim, const SimEvent *event)
{
	Node	   *node = &sim->nodes[event->node];

	if (node->paused_until > sim->now || is_stalled(node, event))
	{
		SimEvent	later = *event;

		later.late = true;
		later.at = node->paused_until > sim->now ? node->paused_until : sim->now + MS;
		sched_post(&sim->sched, later);
		return;
	}
	if (event->type == SIM_MESSAGE)
	{
		network_deliver(sim, event);
		return;
	}
	if (event->type == SIM_UNREACHABLE)
	{
		network_unreachable(sim, event);
		return;
	}
	if (!node->up || node->stopped || event->boot !=
		(belongs_to_server(event->type) ? node->life : node->boot))
		return;
	switch (event->type)
	{
		case SIM_TICK:
			node_tick(sim, node, event);
			break;
		case SIM_DISK_SYNC:
			disk_sync_done(sim, node);
			break;
		case SIM_DISK_DURABLE:
			{
				RaftEvent	step = {.type = RAFT_EVENT_WRITE_DURABLE,.now = sim->now};

				step.u.op = event->value;
				if (node->synced < event->value)
					node->synced = event->value;
				node_step(sim, node, &step);
				break;
			}
		case SIM_APPLY:
			if (event->value == node->apply_number)
				apply(sim, node);
			break;
		case SIM_APPLY_DURABLE:
			apply_durable(sim, node, event->value, event->machine);
			break;
		case SIM_SNAPSHOT:
			snapshots_arrive(sim, node, event);
			break;
		case SIM_INSTALLED:
			snapshots_report(sim, node, event->snapshot);
			break;
		case SIM_REQUEST:
			requests_wake(sim, node, event);
			break;
		case SIM_MESSAGE:
		case SIM_UNREACHABLE:
		case SIM_CLIENT:
		case SIM_JOIN:
		case SIM_FLAP:
			break;
	}
}
