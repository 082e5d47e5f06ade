/*-------------------------------------------------------------------------
 *
 * liveness.c
 *	  What must happen when the faults end: a quorum is healthy from now on, and
 *	  the other servers remain faulty, each in its own way.
 *
 * Then, each within a limited time: there is one leader; every command is committed, and applied by
 * all healthy servers; clients get answers; logs become equal; and the leader remains leader,
 * however slow the disks are.  The faulty servers must not prevent any of this.
 *
 * A faulty server that is linked with all healthy ones may lead them.  For example, with a stuck
 * disk it commits through the disks of the others.  Only if such a leader fails may leadership move
 * once more.
 *
 *-------------------------------------------------------------------------
 */
#include "plan.h"
#include "../../src/raft/wire/confchange.h"

#define LEADER_TIME		(5 * T) /* an election timeout is 0.3 to 0.9 s */
#define COMMAND_TIME	(2 * T)
#define CONVERGE_TIME	(20 * T)
#define STABLE_TIME		(3 * T)
#define FAULTY_LEADERS	10
#define FLAP			T
#define LATEST_MESSAGE	(3500 * MS) /* messages sent earlier arrive within this time */
#define LATEST_REPORT	(7 * T) /* reports of failed calls arrive within this time */
#define SLOW_FLUSH		T
#define SLOW_COMMANDS	5
#define STANDSTILL		(1200 * MS)
#define IDLE_TIME		(2 * T)
#define SMALL_MESSAGE	(HEARTBEAT_BYTES + 2 * RAFT_RECORD_HEADER)

/* Ends the faults of the whole network, and sets sizes that work off a backlog. */
static void
calm(Sim *sim)
{
	Network    *net = &sim->network;
	SimSettings *s = &sim->settings;

	net->unreliable = false;	/* "unordered" does not change */
	net->long_reordering = false;
	net->duplicate_percent = 0;
	net->replay_percent = 0;
	net->corrupt_percent = 0;
	if (s->core.disk_timeout != 0)
		/* time to wait for the previous flush and its own */
		s->core.disk_timeout = 3 * SLOW_FLUSH;
	s->keep_for_all = true;		/* the entries after a snapshot must still exist when it arrives */
	s->snapshot_break_percent = 0;
	s->core.max_batch_bytes = 64 * 1024;
	s->core.max_inflight_bytes = 1024 * 1024;
	if (s->core.max_inflight < 8)
		s->core.max_inflight = 8;
}

/*
 * Settles a disk.  A flush that takes seconds could end at any time, and reveal a term
 * that no other node has heard of.  It would depose a leader once, and rightly so.
 */
static void
settle_disk(Sim *sim, Node *node)
{
	Disk	   *disk = &node->disk;

	if (node->stopped || disk->syncing)
		node_crash(sim, node);
	if (disk->latency > 20 * MS)
		disk->latency = 20 * MS;
	disk->stuck_until = 0;
	disk->full_until = 0;
}

/* Heals a server for good, including its links to other healed servers. */
static void
heal(Sim *sim, RaftNodeId id)
{
	Node	   *node = &sim->nodes[id];

	settle_disk(sim, node);

	/*
	 * a change of members that waits for room could leave no possible leader, and so could a
	 * witness
	 */
	if (sim->settings.spares > 0 || sim->settings.witnesses != 0 ||
		(sim->settings.outgoing != 0 && !sim->settings.change_rests))
		node->log_capacity = 0;
	node->crash_in = 0;
	node->ambush = 0;
	node->starved_until = 0;
	node->apply_slow = 0;
	node_unstick_applier(sim, node);
	if (node->applier_down_until > sim->now)
		node_kill_applier(sim, node, sim->now);
	if (node->up)
	{
		if (node->paused_until > sim->now)
			node->paused_until = sim->now;
		node_set_clock(sim, node, 0, 1000);
		node_settings(sim, node);
	}
	else
	{
		node->clock_rate = 1000;
		node_start(sim, node);
	}
	sim_check(sim, node->up || node->spare, "node %u must be healthy, but does not start", id);
	cluster_connect(sim, id);
}

/*
 * Posts the next switch of a faulty server between good and bad.  Its ticks wait until
 * then, if they are starved.
 */
static void
post_flap(Sim *sim, RaftNodeId id)
{
	RaftTime	at = sim->now + FLAP / 10 + rng_below(&sim->rng_test, FLAP);

	if (sim->plan->fate[id] == PLAN_STARVED)
		sim->nodes[id].starved_until = at;
	sched_post(&sim->sched, (SimEvent) {
		.at = at,
		.type = SIM_FLAP,
		.node = id
	});
}

/* Links a faulty server with the healthy ones, in one direction, both or none. */
static void
set_faulty_links(Sim *sim, RaftNodeId id, bool sends, bool hears)
{
	for (RaftNodeId i = 1; i <= sim->n; i++)
	{
		bool		well = sim->plan->fate[i] == PLAN_WELL;

		sim->network.enabled[id][i] = sends && well;
		sim->network.enabled[i][id] = hears && well;
	}
}

/* A server that crashes, or whose links fail, again and again. */
void
plan_flap(Sim *sim, const SimEvent *event)
{
	Node	   *node = &sim->nodes[event->node];
	bool		linked = sim->network.enabled[node->id][event->node];

	if (sim->settled)
		return;
	switch (sim->plan->fate[node->id])
	{
		case PLAN_CRASHING:
			if (node->up)
				node_crash(sim, node);
			else
				node_start(sim, node);
			break;
		case PLAN_COMES_AND_GOES:
			for (RaftNodeId i = 1; i <= sim->n; i++)
				linked = linked || sim->network.enabled[node->id][i];
			set_faulty_links(sim, node->id, !linked, !linked);
			break;
		case PLAN_STARVED:
			break;
		default:
			return;
	}
	post_flap(sim, node->id);
}

/* Leaves a server faulty for good.  It must not disturb the healthy ones. */
static void
leave_faulty(Sim *sim, const Plan *plan, RaftNodeId id)
{
	Node	   *node = &sim->nodes[id];

	sim_trace(sim, "test: n%u stays faulty", id);
	settle_disk(sim, node);
	node->crash_in = 0;
	node->ambush = 0;
	if (!node->up && plan->fate[id] != PLAN_DOWN)
		node_start(sim, node);
	if (node->up)
		node_settings(sim, node);
	set_faulty_links(sim, id, true, true);
	switch (plan->fate[id])
	{
		case PLAN_DOWN:
			node_crash(sim, node);
			break;
		case PLAN_CUT_OFF:
			set_faulty_links(sim, id, false, false);
			break;
		case PLAN_DEAF:
			set_faulty_links(sim, id, true, false);
			break;
		case PLAN_MUTE:
			set_faulty_links(sim, id, false, true);
			break;
		case PLAN_ONE_FRIEND:
			set_faulty_links(sim, id, false, false);
			sim->network.enabled[id][plan->friend[id]] = true;
			sim->network.enabled[plan->friend[id]][id] = true;
			break;
		case PLAN_PAUSED:
			node->paused_until = sim->limit * 2;
			break;
		case PLAN_CRASHING:
		case PLAN_COMES_AND_GOES:
		case PLAN_STARVED:
			post_flap(sim, id);
			break;
		case PLAN_STUCK_DISK:
			node->disk.stuck_until = sim->limit * 2;
			break;
		case PLAN_NO_APPLIER:
			node_kill_applier(sim, node, sim->limit * 2);
			break;
		case PLAN_WELL:
			break;
	}
}

/* ---------------------------------------------------- healthy servers */

/* Called for each configuration that is active on some server, or may become so again. */
typedef void (*ConfigLook) (const RaftConfig *config, uint32_t *well);

/* Visits the newest committed configuration, and all later ones in any log. */
static void
look_at_configs(Sim *sim, ConfigLook look, uint32_t *well)
{
	look(&sim->history.config, well);
	for (RaftNodeId id = 1; id <= sim->n; id++)
	{
		const SimLog *const logs[] = {&sim->nodes[id].log, &sim->nodes[id].disk.log};

		for (size_t k = 0; k < lengthof(logs); k++)
			for (RaftIndex i = logs[k]->last; i >= logs[k]->first && i > sim->history.config.index;
				 i--)
			{
				const LogEntry *entry = simlog_at(logs[k], i);
				RaftConfig	config;

				if (entry->kind == RAFT_ENTRY_CONFIG &&
					raft_host_decode_config(entry->record + RAFT_RECORD_HEADER,
											entry->length - RAFT_RECORD_HEADER, &config))
					look(&config, well);
			}
	}
}

static void
spare_quorum(const RaftConfig *config, uint32_t *well)
{
	for (uint32_t i = 0; i < config->n_members && !members_can_go_on(config, *well); i++)
		*well |= UINT32_C(1) << config->members[i].id;
}

/*
 * Heals a quorum of the present voters, and one of the desired voters, for which the group waits.
 */
static void
spare_needed_by(const RaftConfig *config, uint32_t *well)
{
	RaftConfig	wanted = *config;

	for (uint32_t i = 0; i < config->n_members; i++)
	{
		uint8_t		flags = config->members[i].flags;

		if ((flags & RAFT_MEMBER_JOINING) != 0)
			*well |= UINT32_C(1) << config->members[i].id;
		wanted.members[i].flags = (flags & RAFT_MEMBER_JOINING) != 0 ||
			((flags & RAFT_MEMBER_VOTER) != 0 && (flags & RAFT_MEMBER_LEAVING) == 0) ?
			RAFT_MEMBER_VOTER : RAFT_MEMBER_LEARNER;
		wanted.members[i].flags |= flags & RAFT_MEMBER_WITNESS;
	}
	spare_quorum(config, well);
	spare_quorum(&wanted, well);
}

/*
 * If entries are dropped although a member does not have them, a single member with data may be the only
 * one that has them, in its state.  No witness can replace it.
 */
static void
spare_data(Sim *sim, uint32_t *well)
{
	RaftNodeId	furthest = 0;
	bool		has_witnesses = false;

	for (RaftNodeId i = 1; i <= sim->n; i++)
	{
		const Node *node = &sim->nodes[i];

		has_witnesses = has_witnesses || node->witness;
		if (!node->witness && !node->spare && !node->out &&
			(furthest == 0 || node->disk.applied > sim->nodes[furthest].disk.applied))
			furthest = i;
	}
	if (has_witnesses)
		*well |= UINT32_C(1) << furthest;
}

/*
 * If members change, it was unknown which servers would be needed at the end when the
 * plan was drawn.  Those are healthy after all.
 */
static void
spare_needed(Sim *sim)
{
	uint32_t	well = 0;

	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (sim->plan->fate[i] == PLAN_WELL)
			well |= UINT32_C(1) << i;
	look_at_configs(sim, spare_needed_by, &well);
	if (sim->settings.compact && !sim->settings.keep_for_all)
		spare_data(sim, &well);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (((well >> i) & 1) != 0)
			sim->plan->fate[i] = PLAN_WELL;
}

/* Returns true for a healthy member.  All other servers only must not disturb the group. */
static bool
is_well(Sim *sim, RaftNodeId id)
{
	return sim->plan->fate[id] == PLAN_WELL && members_flags(sim, id) != 0;
}

static uint32_t
count_well(Sim *sim)
{
	uint32_t	n = 0;

	for (RaftNodeId i = 1; i <= sim->n; i++)
		n += is_well(sim, i);
	return n;
}

/* ---------------------------------------------------- what must happen */

/* Returns the leader that all healthy members follow; 0 = they do not agree. */
static RaftNodeId
leader_of_well(Sim *sim)
{
	RaftNodeId	leader = 0;
	RaftTerm	term = 0;

	for (RaftNodeId i = 1; i <= sim->n; i++)
	{
		const RaftStatus *status = &sim->nodes[i].status;

		if (!is_well(sim, i))
			continue;
		if (status->leader == 0 ||
			(term != 0 && (status->leader != leader || status->term != term)))
			return 0;
		leader = status->leader;
		term = status->term;
	}
	if (!sim->nodes[leader].up || sim->nodes[leader].status.role != RAFT_LEADER ||
		sim->nodes[leader].status.term != term || sim->nodes[leader].witness ||
		(members_flags(sim, leader) & RAFT_MEMBER_VOTES) == 0)
		return 0;
	return leader;
}

/*
 * Term runs disappear only when entries are dropped, and entries can be dropped only
 * after appends from a leader.  So if the newest logs have no room for another term,
 * there need not be a leader.  Such a run ends here, and has passed.
 */
void
liveness_end_if_full_of_terms(Sim *sim)
{
	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (is_well(sim, i) && sim->nodes[i].status.n_runs >= raft_limits.runs)
			sim_end(sim, "a log has no room for another term");
}

static bool
is_led(Sim *sim, void *arg)
{
	(void) arg;
	return leader_of_well(sim) != 0;
}

static RaftNodeId
expect_leader(Sim *sim)
{
	if (!cluster_until(sim, LEADER_TIME, 50 * MS, is_led, NULL))
	{
		liveness_end_if_full_of_terms(sim);
		sim_fail(sim, 0, "there is no leader");
	}
	return leader_of_well(sim);
}

/* Returns true if the change of the members is complete, and all members know that. */
static bool
is_settled(Sim *sim, void *arg)
{
	(void) arg;
	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (is_well(sim, i) && (sim->nodes[i].spare ||
								sim->nodes[i].status.config->index != sim->history.config.index))
			return false;
	return !raft_confchange_is_under_way(&sim->history.config);
}

/* A change of the members must be completed, whichever leader started it. */
static void
expect_settled_members(Sim *sim)
{
	if (sim->settings.change_rests || !sim->history.config.identified)
		return;
	if (!cluster_until(sim, CONVERGE_TIME, 50 * MS, is_settled, NULL))
	{
		liveness_end_if_full_of_terms(sim);
		for (RaftNodeId i = 1; i <= sim->n; i++)
			sim_trace(sim, "test: n%u is %#x of %llu, well %d", i, members_flags(sim, i),
					  (unsigned long long) (sim->nodes[i].status.config ?
											sim->nodes[i].status.config->index : 0),
					  is_well(sim, i));
		sim_fail(sim, 0, "a change of the members is not completed");
	}
}

/* Returns true if all healthy members have applied this number of commands. */
static bool
have_applied(Sim *sim, void *arg)
{
	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (is_well(sim, i) && !sim->nodes[i].witness &&
			sim->nodes[i].machine.commands < *(uint64_t *) arg)
			return false;
	return true;
}

/* A command proposed on the leader must be committed, and applied by all healthy members. */
static void
expect_command(Sim *sim, bool retry)
{
	RaftTime	end = sim->now + 5 * COMMAND_TIME;

	for (;;)
	{
		RaftNodeId	leader = expect_leader(sim);
		Started		started = cluster_start(sim, leader, cluster_number(sim->seed));

		if (!started.leader)
			cluster_sleep(sim, 50 * MS);
		else if (cluster_until(sim, COMMAND_TIME, 20 * MS, have_applied, &started.command) &&
				 history_offer(sim, started.serial)->committed_at != 0)
			return;
		liveness_end_if_full_of_terms(sim);
		if (started.leader)
			sim_check(sim, retry || sim->plan->fate[leader] != PLAN_WELL,
					  "command %llu is not applied by all healthy members",
					  (unsigned long long) started.command);
		sim_check(sim, sim->now < end, "no agreement within %llu s",
				  (unsigned long long) (5 * COMMAND_TIME / T));
	}
}

/*
 * Returns true if all healthy members have applied everything, and their logs end at the same
 * index.
 */
static bool
has_converged(Sim *sim, void *arg)
{
	RaftIndex	last = 0;

	(void) arg;
	for (RaftNodeId i = 1; i <= sim->n; i++)
	{
		const Node *node = &sim->nodes[i];

		if (!is_well(sim, i))
			continue;
		if (last == 0)
			last = node->log.last;
		if (node->log.last != last || node->status.commit != last ||
			(!node->witness &&
			 (node->machine.commands != sim->history.commands || node->visible != last)))
			return false;
	}
	return true;
}

static void
expect_convergence(Sim *sim, const char *when)
{
	if (cluster_until(sim, CONVERGE_TIME, 50 * MS, has_converged, NULL))
		return;
	liveness_end_if_full_of_terms(sim);
	sim_fail(sim, 0, "the logs do not become equal %s", when);
}

/* The leader must remain leader.  Only a faulty one may fail. */
static void
expect_stability(Sim *sim)
{
	uint32_t	faulty = 0;
	RaftNodeId	leader = expect_leader(sim);
	RaftTerm	term = cluster_term(sim, leader);
	RaftTime	end = sim->now + STABLE_TIME;

	while (sim->now < end)
	{
		cluster_sleep(sim, 50 * MS);
		if (sim->nodes[leader].up && sim->nodes[leader].status.role == RAFT_LEADER &&
			cluster_term(sim, leader) == term)
			continue;
		sim_check(sim, sim->plan->fate[leader] != PLAN_WELL && ++faulty <= FAULTY_LEADERS,
				  "leadership of node %u is not stable", leader);
		leader = expect_leader(sim);
		term = cluster_term(sim, leader);
		end = sim->now + STABLE_TIME;
	}
	sim_check(sim, cluster_until(sim, T, 50 * MS, is_led, NULL),
			  "some members do not follow the leader");
}

/* Sets the latency of the disks.  Slow disks delay commands, but must not depose a leader. */
static void
set_disks(Sim *sim, RaftTime latency)
{
	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (is_well(sim, i))
			sim->nodes[i].disk.latency = latency;
}

/*
 * Without proposals, messages and bytes must be limited: to twice the number of
 * heartbeats and answers that are due, what failing servers request in their elections,
 * and the log once for each time that a server returns.  If logs were full, the backlog
 * may still be on its way, a little at a time.
 */
static void
expect_calm(Sim *sim, const char *when, uint64_t backlog)
{
	const SimSettings *s = &sim->settings;
	uint32_t	faulty = sim->n - count_well(sim);
	RaftNodeId	leader = expect_leader(sim);
	uint64_t	messages = sim->network.messages;
	uint64_t	bytes = sim->network.bytes;
	uint64_t	most = (sim->n - 1) * 4 * (IDLE_TIME / s->core.heartbeat_interval + 2);
	uint64_t	most_bytes;
	uint32_t	fastest = 1000; /* rate of the fastest clock; faulty servers keep theirs */

	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (sim->nodes[i].clock_rate > fastest)
			fastest = sim->nodes[i].clock_rate;
	most = most * fastest / 1000;
	if (backlog > 0)
		most *= 2;				/* entries for which there is room now, and the messages that tell
								 * of their commit */
	most += faulty * (sim->n - 1) * 8 * (IDLE_TIME / s->core.election_timeout + 2);
	cluster_sleep(sim, IDLE_TIME);
	most_bytes = most * SMALL_MESSAGE + backlog +
		faulty * (IDLE_TIME / (FLAP / 10) + 2) * node_log_bytes(&sim->nodes[leader]);
	messages = sim->network.messages - messages;
	bytes = sim->network.bytes - bytes;
	if (messages > most || bytes > most_bytes)
		sim_fail(sim, 19,
				 "%s, nothing is proposed: %llu messages and %llu bytes within %llu ms, at most %llu "
				 "and %llu were expected", when, (unsigned long long) messages,
				 (unsigned long long) bytes,
				 (unsigned long long) (IDLE_TIME / MS), (unsigned long long) most,
				 (unsigned long long) most_bytes);
}

/*
 * Full logs remain full while clients do nothing, and that must be quiet.  Afterwards
 * there is room again, because a member that has failed for good prevents the others from
 * dropping entries.
 */
static void
expect_calm_of_full_logs(Sim *sim, RaftTime quiet)
{
	bool		bounded = false;

	for (RaftNodeId i = 1; i <= sim->n; i++)
		bounded = bounded || sim->nodes[i].log_capacity != 0;
	if (!bounded)
		return;
	clients_pause(sim, true);
	if (sim->now < quiet)
		cluster_sleep(sim, quiet - sim->now);
	expect_calm(sim, "with bounded logs",
				2 * (sim->n - 1) * node_log_bytes(&sim->nodes[expect_leader(sim)]));
	clients_pause(sim, false);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		sim->nodes[i].log_capacity = 0;
}

/*
 * All servers stop for longer than any timeout, like on a machine that was suspended, and
 * the leader a little longer.  The messages that waited meanwhile tell the leader that it
 * still has followers.
 */
static void
expect_leader_to_survive_standstill(Sim *sim)
{
	RaftNodeId	leader = expect_leader(sim);
	RaftTerm	term = cluster_term(sim, leader);

	sim_trace(sim, "test: all are stopped");
	cluster_start(sim, leader, cluster_number(1));
	for (RaftNodeId i = 1; i <= sim->n; i++)
		sim->nodes[i].paused_until = sim->now + STANDSTILL + (i == leader ? 30 * MS : 0);
	cluster_sleep(sim, STANDSTILL + T);
	sim_check(sim, sim->nodes[leader].status.role == RAFT_LEADER &&
			  cluster_term(sim, leader) == term,
			  "node %u is no longer leader after a standstill", leader);
}

/*
 * A leader whose disk is stuck for longer than the timeout must step down.  Another
 * server then leads, and commits commands.  When the disk works again, its server must
 * follow.
 */
static void
expect_stuck_disk_to_cost_leadership(Sim *sim)
{
	RaftNodeId	stuck = expect_leader(sim);
	Disk	   *disk = &sim->nodes[stuck].disk;
	RaftTime	until = sim->now + sim->settings.core.disk_timeout + LEADER_TIME + 2 * COMMAND_TIME;

	if (!cluster_can_go_on(sim, ~(UINT32_C(1) << stuck)))
		return;
	sim_trace(sim, "test: the disk of n%u, which leads, is stuck", stuck);
	disk->stuck_until = until;
	cluster_start(sim, stuck, cluster_number(1));
	cluster_sleep(sim, sim->settings.core.disk_timeout + 2 * sim->settings.core.heartbeat_interval);
	sim_check(sim, sim->nodes[stuck].status.role != RAFT_LEADER,
			  "node %u leads although its disk is stuck", stuck);
	sim_check(sim, expect_leader(sim) != stuck, "node %u leads again although its disk is stuck",
			  stuck);
	if (sim->now < until)
		cluster_sleep(sim, until - sim->now);
	disk->stuck_until = 0;
	expect_command(sim, false);
	expect_convergence(sim, "after a disk was stuck");
}

static bool
is_led_by_other(Sim *sim, void *arg)
{
	return leader_of_well(sim) != 0 && leader_of_well(sim) != *(RaftNodeId *) arg;
}

/* Returns true if a healthy server other than this one may lead. */
static bool
has_successor(Sim *sim, RaftNodeId leader)
{
	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (i != leader && is_well(sim, i) && !sim->nodes[i].witness &&
			(members_flags(sim, i) & RAFT_MEMBER_VOTER) != 0)
			return true;
	return false;
}

/*
 * A leader whose applier is stuck, or does nothing, must transfer the leadership to a healthy server, without
 * the help of a snapshot.  Afterwards a snapshot must take a stuck one past its entry.
 */
static void
expect_applier_to_cost_leadership(Sim *sim)
{
	RaftNodeId	sick = expect_leader(sim);
	Node	   *node = &sim->nodes[sick];
	bool		lags = sim->settings.core.max_replay_lag != 0 && rng_percent(&sim->rng_test, 30);

	if (sim->plan->fate[sick] != PLAN_WELL || !has_successor(sim, sick))
		return;
	sim_trace(sim, "test: the applier of n%u, which leads, %s", sick, lags ? "dies" : "gets stuck");
	sim->settings.snapshot_break_percent = 100;
	if (lags)
		node_kill_applier(sim, node, sim->limit * 2);
	else
		node_stick_applier(node);
	cluster_start(sim, sick, cluster_number(1));
	if (!cluster_until(sim, 2 * LEADER_TIME, 50 * MS, is_led_by_other, &sick))
	{
		liveness_end_if_full_of_terms(sim);
		sim_fail(sim, 0, "node %u leads although it cannot apply", sick);
	}
	sim->settings.snapshot_break_percent = 0;
	if (lags)
		node_kill_applier(sim, node, sim->now);
	expect_convergence(sim, "after an applier was stuck");
	expect_command(sim, true);
}

/* Returns true if two healthy servers other than the bridge reach each other in both directions. */
static bool
are_friends(Sim *sim, RaftNodeId a, RaftNodeId b)
{
	uint32_t	clique = sim->n / 2 - 1;	/* together with the bridge, one less than a quorum */

	return cluster_nth(sim, a, sim->n - 1) / clique == cluster_nth(sim, b, sim->n - 1) / clique;
}

/*
 * Returns true if this direction of a link between two other servers remains.  The old
 * leader then receives messages from all, but no server receives its messages.
 */
static bool
is_left(Sim *sim, RaftNodeId from, RaftNodeId to, RaftNodeId leader)
{
	if (!sim->settings.one_way)
		return false;
	if (from == leader || to == leader)
		return to == leader;
	return rng_percent(&sim->rng_test, 50) && (to > from || !sim->network.enabled[to][from]);
}

/*
 * Only one server is linked with all others, and the links between these are too few for
 * a quorum.  So this server alone can lead, and must do so, whichever server was leader
 * before.
 */
static void
expect_bridge_to_lead(Sim *sim)
{
	RaftNodeId	bridge = sim->settings.bridge;
	RaftNodeId	leader = expect_leader(sim);

	sim_trace(sim, "test: n%u alone is linked with all others", bridge);
	sim->settled = true;
	for (RaftNodeId i = 1; i <= sim->n; i++)
		for (RaftNodeId j = 1; j <= sim->n; j++)
			sim->network.enabled[i][j] = is_well(sim, i) && sim->plan->fate[j] == PLAN_WELL &&
				(i == bridge || j == bridge || are_friends(sim, i, j) ||
				 is_left(sim, i, j, leader));
	cluster_sleep(sim, 2 * T);	/* the previous leader has stepped down */
	sim_check(sim, expect_leader(sim) == bridge, "node %u leads instead of the bridge %u",
			  leader_of_well(sim), bridge);
	expect_command(sim, false);
	expect_stability(sim);
	sim_check(sim, leader_of_well(sim) == bridge, "the bridge %u no longer leads", bridge);
}

void
liveness_phase(Sim *sim, const Plan *plan)
{
	RaftTime	quiet = sim->now + (sim->network.long_delays ? LATEST_REPORT : LATEST_MESSAGE);
	RaftNodeId	leader;

	spare_needed(sim);
	sim_trace(sim, "test: %u of %u are healthy from now on", plan_well(plan), plan->n);
	calm(sim);
	for (RaftNodeId i = 1; i <= plan->n; i++)
		cluster_disconnect(sim, i);
	for (RaftNodeId i = 1; i <= plan->n; i++)
		if (plan->fate[i] == PLAN_WELL)
			heal(sim, i);
	for (RaftNodeId i = 1; i <= plan->n; i++)
		if (plan->fate[i] != PLAN_WELL)
			leave_faulty(sim, plan, i);

	expect_leader(sim);
	expect_calm_of_full_logs(sim, quiet);
	expect_settled_members(sim);
	expect_command(sim, true);
	clients_finish(sim, true);
	expect_convergence(sim, "when all commands are committed");

	/* by now, the last message with an unknown term and the last report have arrived */
	if (sim->now < quiet)
		cluster_sleep(sim, quiet - sim->now);
	leader = expect_leader(sim);
	if (plan->fate[leader] == PLAN_WELL)	/* otherwise an election may be due */
		set_disks(sim, SLOW_FLUSH);
	for (int i = 0; i < SLOW_COMMANDS; i++)
		cluster_start(sim, leader, cluster_number((uint64_t) i));
	expect_stability(sim);
	set_disks(sim, 0);
	expect_command(sim, false);
	cluster_sleep(sim, T / 2);
	expect_calm(sim, "in the end", 0);
	if (sim->n > 1 && plan_well(plan) == sim->n)
		expect_leader_to_survive_standstill(sim);
	if (sim->settings.core.disk_timeout != 0 && plan_well(plan) == sim->n)
		expect_stuck_disk_to_cost_leadership(sim);
	if (sim->settings.bridge != 0)
		expect_bridge_to_lead(sim);
	else if (rng_percent(&sim->rng_test, 50))
		expect_applier_to_cost_leadership(sim);
}
