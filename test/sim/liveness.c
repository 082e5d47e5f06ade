/*-------------------------------------------------------------------------
 *
 * liveness.c
 *	  What must happen when the faults end: a quorum is healthy from now on, and
 *	  the other servers remain faulty, each in its own way.
 *
 * Then, each within a limited time: there is one leader; every command is committed, and applied by all
 * healthy servers; clients get answers; logs become equal; and the leader remains leader, however slow the
 * disks are.  The faulty servers must not prevent any of this.
 *
 * A faulty server that is linked with all healthy ones may lead them.  For example, with a stuck disk it
 * commits through the disks of the others.  Only if such a leader fails may leadership move once more.
 *
 *-------------------------------------------------------------------------
 */
#include "plan.h"
#include "../../src/raft/wire/confchange.h"

#define LEADER_TIME		(5 * T)		/* an election timeout is 0.3 to 0.9 s */
#define COMMAND_TIME	(2 * T)
#define CONVERGE_TIME	(20 * T)
#define STABLE_TIME		(3 * T)
#define FAULTY_LEADERS	10
#define FLAP			T
#define LATEST_MESSAGE	(3500 * MS) /* messages sent earlier arrive within this time */
#define LATEST_REPORT	(7 * T)		/* reports of failed calls arrive within this time */
#define SLOW_FLUSH		T
#define SLOW_COMMANDS	5
#define STANDSTILL		(1200 * MS)
#define IDLE_TIME		(2 * T)
#define SMALL_MESSAGE	(HEARTBEAT_BYTES + 2 * RAFT_RECORD_HEADER)

/* Ends the faults of the whole network, and sets sizes that work off a backlog. */
static void
calm(Lab *lab)
{
	Network    *net = &lab->network;
	LabSettings *s = &lab->settings;

	net->unreliable = false;	/* "unordered" does not change */
	net->long_reordering = false;
	net->duplicate_percent = 0;
	net->replay_percent = 0;
	net->corrupt_percent = 0;
	if (s->core.disk_timeout != 0)
		s->core.disk_timeout = 3 * SLOW_FLUSH;	/* time to wait for the previous flush and its own */
	s->keep_for_all = true;		/* the entries after a copy must still exist when it arrives */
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
settle_disk(Lab *lab, Node *node)
{
	Disk	   *disk = &node->disk;

	if (node->stopped || disk->syncing)
		node_crash(lab, node);
	if (disk->latency > 20 * MS)
		disk->latency = 20 * MS;
	disk->stuck_until = 0;
	disk->full_until = 0;
}

/* Heals a server for good, including its links to other healed servers. */
static void
heal(Lab *lab, RaftNodeId id)
{
	Node	   *node = &lab->nodes[id];

	settle_disk(lab, node);
	/* a change of members that waits for room could leave no possible leader, and so could a witness */
	if (lab->settings.spares > 0 || lab->settings.witnesses != 0 ||
		(lab->settings.outgoing != 0 && !lab->settings.change_rests))
		node->log_capacity = 0;
	node->crash_in = 0;
	node->ambush = 0;
	node->starved_until = 0;
	node->apply_slow = 0;
	node_unstick_applier(lab, node);
	if (node->applier_down_until > lab->now)
		node_kill_applier(lab, node, lab->now);
	if (node->up)
	{
		if (node->paused_until > lab->now)
			node->paused_until = lab->now;
		node_set_clock(lab, node, 0, 1000);
		node_settings(lab, node);
	}
	else
	{
		node->clock_rate = 1000;
		node_start(lab, node);
	}
	lab_check(lab, node->up || node->spare, "node %u must be healthy, but does not start", id);
	cluster_connect(lab, id);
}

/*
 * Posts the next switch of a faulty server between good and bad.  Its ticks wait until
 * then, if they are starved.
 */
static void
post_flap(Lab *lab, RaftNodeId id)
{
	RaftTime	at = lab->now + FLAP / 10 + rng_below(&lab->rng_test, FLAP);

	if (lab->plan->fate[id] == PLAN_STARVED)
		lab->nodes[id].starved_until = at;
	sched_post(&lab->sched, (SimEvent) {
		.at = at,
		.type = SIM_FLAP,
		.node = id
	});
}

/* Links a faulty server with the healthy ones, in one direction, both or none. */
static void
set_faulty_links(Lab *lab, RaftNodeId id, bool sends, bool hears)
{
	for (RaftNodeId i = 1; i <= lab->n; i++)
	{
		bool		well = lab->plan->fate[i] == PLAN_WELL;

		lab->network.enabled[id][i] = sends && well;
		lab->network.enabled[i][id] = hears && well;
	}
}

/* A server that crashes, or whose links fail, again and again. */
void
plan_flap(Lab *lab, const SimEvent *event)
{
	Node	   *node = &lab->nodes[event->node];
	bool		linked = lab->network.enabled[node->id][event->node];

	if (lab->settled)
		return;
	switch (lab->plan->fate[node->id])
	{
		case PLAN_CRASHING:
			if (node->up)
				node_crash(lab, node);
			else
				node_start(lab, node);
			break;
		case PLAN_COMES_AND_GOES:
			for (RaftNodeId i = 1; i <= lab->n; i++)
				linked = linked || lab->network.enabled[node->id][i];
			set_faulty_links(lab, node->id, !linked, !linked);
			break;
		case PLAN_STARVED:
			break;
		default:
			return;
	}
	post_flap(lab, node->id);
}

/* Leaves a server faulty for good.  It must not disturb the healthy ones. */
static void
leave_faulty(Lab *lab, const Plan *plan, RaftNodeId id)
{
	Node	   *node = &lab->nodes[id];

	lab_trace(lab, "test: n%u stays faulty", id);
	settle_disk(lab, node);
	node->crash_in = 0;
	node->ambush = 0;
	if (!node->up && plan->fate[id] != PLAN_DOWN)
		node_start(lab, node);
	if (node->up)
		node_settings(lab, node);
	set_faulty_links(lab, id, true, true);
	switch (plan->fate[id])
	{
		case PLAN_DOWN:
			node_crash(lab, node);
			break;
		case PLAN_CUT_OFF:
			set_faulty_links(lab, id, false, false);
			break;
		case PLAN_DEAF:
			set_faulty_links(lab, id, true, false);
			break;
		case PLAN_MUTE:
			set_faulty_links(lab, id, false, true);
			break;
		case PLAN_ONE_FRIEND:
			set_faulty_links(lab, id, false, false);
			lab->network.enabled[id][plan->friend[id]] = true;
			lab->network.enabled[plan->friend[id]][id] = true;
			break;
		case PLAN_PAUSED:
			node->paused_until = lab->limit * 2;
			break;
		case PLAN_CRASHING:
		case PLAN_COMES_AND_GOES:
		case PLAN_STARVED:
			post_flap(lab, id);
			break;
		case PLAN_STUCK_DISK:
			node->disk.stuck_until = lab->limit * 2;
			break;
		case PLAN_NO_APPLIER:
			node_kill_applier(lab, node, lab->limit * 2);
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
look_at_configs(Lab *lab, ConfigLook look, uint32_t *well)
{
	look(&lab->history.config, well);
	for (RaftNodeId id = 1; id <= lab->n; id++)
	{
		const SimLog *const logs[] = {&lab->nodes[id].log, &lab->nodes[id].disk.log};

		for (size_t k = 0; k < lengthof(logs); k++)
			for (RaftIndex i = logs[k]->last; i >= logs[k]->first && i > lab->history.config.index; i--)
			{
				const LogEntry *entry = simlog_at(logs[k], i);
				RaftConfig	config;

				if (entry->kind == RAFT_ENTRY_CONFIG &&
					raft_host_decode_config(entry->record + RAFT_RECORD_HEADER, entry->length - RAFT_RECORD_HEADER, &config))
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

/* Heals a quorum of the present voters, and one of the desired voters, for which the group waits. */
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
			((flags & RAFT_MEMBER_VOTER) != 0 && (flags & RAFT_MEMBER_LEAVING) == 0) ? RAFT_MEMBER_VOTER : RAFT_MEMBER_LEARNER;
		wanted.members[i].flags |= flags & RAFT_MEMBER_WITNESS;
	}
	spare_quorum(config, well);
	spare_quorum(&wanted, well);
}

/*
 * If entries are dropped although a member lacks them, a single member with data may be the only one that
 * has them, in its state.  No witness can replace it.
 */
static void
spare_data(Lab *lab, uint32_t *well)
{
	RaftNodeId	furthest = 0;
	bool		has_witnesses = false;

	for (RaftNodeId i = 1; i <= lab->n; i++)
	{
		const Node *node = &lab->nodes[i];

		has_witnesses = has_witnesses || node->witness;
		if (!node->witness && !node->spare && !node->out &&
			(furthest == 0 || node->disk.applied > lab->nodes[furthest].disk.applied))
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
spare_needed(Lab *lab)
{
	uint32_t	well = 0;

	for (RaftNodeId i = 1; i <= lab->n; i++)
		if (lab->plan->fate[i] == PLAN_WELL)
			well |= UINT32_C(1) << i;
	look_at_configs(lab, spare_needed_by, &well);
	if (lab->settings.compact && !lab->settings.keep_for_all)
		spare_data(lab, &well);
	for (RaftNodeId i = 1; i <= lab->n; i++)
		if (((well >> i) & 1) != 0)
			lab->plan->fate[i] = PLAN_WELL;
}

/* Returns true for a healthy member.  All other servers only must not disturb the group. */
static bool
is_well(Lab *lab, RaftNodeId id)
{
	return lab->plan->fate[id] == PLAN_WELL && members_flags(lab, id) != 0;
}

static uint32_t
count_well(Lab *lab)
{
	uint32_t	n = 0;

	for (RaftNodeId i = 1; i <= lab->n; i++)
		n += is_well(lab, i);
	return n;
}

/* ---------------------------------------------------- what must happen */

/* Returns the leader that all healthy members follow; 0 = they do not agree. */
static RaftNodeId
leader_of_well(Lab *lab)
{
	RaftNodeId	leader = 0;
	RaftTerm	term = 0;

	for (RaftNodeId i = 1; i <= lab->n; i++)
	{
		const RaftStatus *status = &lab->nodes[i].status;

		if (!is_well(lab, i))
			continue;
		if (status->leader == 0 || (term != 0 && (status->leader != leader || status->term != term)))
			return 0;
		leader = status->leader;
		term = status->term;
	}
	if (!lab->nodes[leader].up || lab->nodes[leader].status.role != RAFT_LEADER ||
		lab->nodes[leader].status.term != term || lab->nodes[leader].witness ||
		(members_flags(lab, leader) & RAFT_MEMBER_VOTES) == 0)
		return 0;
	return leader;
}

/*
 * Term runs disappear only when entries are dropped, and entries can be dropped only
 * after appends from a leader.  So if the newest logs have no room for another term,
 * there need not be a leader.  Such a run ends here, and has passed.
 */
void
liveness_end_if_full_of_terms(Lab *lab)
{
	for (RaftNodeId i = 1; i <= lab->n; i++)
		if (is_well(lab, i) && lab->nodes[i].status.n_runs >= raft_limits.runs)
			lab_end(lab, "a log has no room for another term");
}

static bool
is_led(Lab *lab, void *arg)
{
	(void) arg;
	return leader_of_well(lab) != 0;
}

static RaftNodeId
expect_leader(Lab *lab)
{
	if (!cluster_until(lab, LEADER_TIME, 50 * MS, is_led, NULL))
	{
		liveness_end_if_full_of_terms(lab);
		lab_fail(lab, 0, "there is no leader");
	}
	return leader_of_well(lab);
}

/* Returns true if the change of the members is complete, and all members know that. */
static bool
is_settled(Lab *lab, void *arg)
{
	(void) arg;
	for (RaftNodeId i = 1; i <= lab->n; i++)
		if (is_well(lab, i) && (lab->nodes[i].spare || lab->nodes[i].status.config->index != lab->history.config.index))
			return false;
	return !raft_confchange_is_under_way(&lab->history.config);
}

/* A change of the members must be completed, whichever leader started it. */
static void
expect_settled_members(Lab *lab)
{
	if (lab->settings.change_rests || !lab->history.config.identified)
		return;
	if (!cluster_until(lab, CONVERGE_TIME, 50 * MS, is_settled, NULL))
	{
		liveness_end_if_full_of_terms(lab);
		for (RaftNodeId i = 1; i <= lab->n; i++)
			lab_trace(lab, "test: n%u is %#x of %llu, well %d", i, members_flags(lab, i),
					  (unsigned long long) (lab->nodes[i].status.config ? lab->nodes[i].status.config->index : 0), is_well(lab, i));
		lab_fail(lab, 0, "a change of the members is not completed");
	}
}

/* Returns true if all healthy members have applied this number of commands. */
static bool
have_applied(Lab *lab, void *arg)
{
	for (RaftNodeId i = 1; i <= lab->n; i++)
		if (is_well(lab, i) && !lab->nodes[i].witness && lab->nodes[i].machine.commands < *(uint64_t *) arg)
			return false;
	return true;
}

/* A command proposed on the leader must be committed, and applied by all healthy members. */
static void
expect_command(Lab *lab, bool retry)
{
	RaftTime	end = lab->now + 5 * COMMAND_TIME;

	for (;;)
	{
		RaftNodeId	leader = expect_leader(lab);
		Started		started = cluster_start(lab, leader, cluster_number(lab->seed));

		if (!started.leader)
			cluster_sleep(lab, 50 * MS);
		else if (cluster_until(lab, COMMAND_TIME, 20 * MS, have_applied, &started.command) &&
				 history_offer(lab, started.serial)->committed_at != 0)
			return;
		liveness_end_if_full_of_terms(lab);
		if (started.leader)
			lab_check(lab, retry || lab->plan->fate[leader] != PLAN_WELL,
					  "command %llu is not applied by all healthy members",
					  (unsigned long long) started.command);
		lab_check(lab, lab->now < end, "no agreement within %llu s",
				  (unsigned long long) (5 * COMMAND_TIME / T));
	}
}

/* Returns true if all healthy members have applied everything, and their logs end at the same index. */
static bool
has_converged(Lab *lab, void *arg)
{
	RaftIndex	last = 0;

	(void) arg;
	for (RaftNodeId i = 1; i <= lab->n; i++)
	{
		const Node *node = &lab->nodes[i];

		if (!is_well(lab, i))
			continue;
		if (last == 0)
			last = node->log.last;
		if (node->log.last != last || node->status.commit != last ||
			(!node->witness && (node->machine.commands != lab->history.commands || node->visible != last)))
			return false;
	}
	return true;
}

static void
expect_convergence(Lab *lab, const char *when)
{
	if (cluster_until(lab, CONVERGE_TIME, 50 * MS, has_converged, NULL))
		return;
	liveness_end_if_full_of_terms(lab);
	lab_fail(lab, 0, "the logs do not become equal %s", when);
}

/* The leader must remain leader.  Only a faulty one may fail. */
static void
expect_stability(Lab *lab)
{
	uint32_t	faulty = 0;
	RaftNodeId	leader = expect_leader(lab);
	RaftTerm	term = cluster_term(lab, leader);
	RaftTime	end = lab->now + STABLE_TIME;

	while (lab->now < end)
	{
		cluster_sleep(lab, 50 * MS);
		if (lab->nodes[leader].up && lab->nodes[leader].status.role == RAFT_LEADER &&
			cluster_term(lab, leader) == term)
			continue;
		lab_check(lab, lab->plan->fate[leader] != PLAN_WELL && ++faulty <= FAULTY_LEADERS,
				  "leadership of node %u is not stable", leader);
		leader = expect_leader(lab);
		term = cluster_term(lab, leader);
		end = lab->now + STABLE_TIME;
	}
	lab_check(lab, cluster_until(lab, T, 50 * MS, is_led, NULL), "some members do not follow the leader");
}

/* Sets the latency of the disks.  Slow disks delay commands, but must not depose a leader. */
static void
set_disks(Lab *lab, RaftTime latency)
{
	for (RaftNodeId i = 1; i <= lab->n; i++)
		if (is_well(lab, i))
			lab->nodes[i].disk.latency = latency;
}

/*
 * Without proposals, messages and bytes must be limited: to twice the number of
 * heartbeats and answers that are due, what failing servers request in their elections,
 * and the log once for each time that a server returns.  If logs were full, the backlog
 * may still be on its way, a little at a time.
 */
static void
expect_calm(Lab *lab, const char *when, uint64_t backlog)
{
	const LabSettings *s = &lab->settings;
	uint32_t	faulty = lab->n - count_well(lab);
	RaftNodeId	leader = expect_leader(lab);
	uint64_t	messages = lab->network.messages;
	uint64_t	bytes = lab->network.bytes;
	uint64_t	most = (lab->n - 1) * 4 * (IDLE_TIME / s->core.heartbeat_interval + 2);
	uint64_t	most_bytes;
	uint32_t	fastest = 1000;	/* rate of the fastest clock; faulty servers keep theirs */

	for (RaftNodeId i = 1; i <= lab->n; i++)
		if (lab->nodes[i].clock_rate > fastest)
			fastest = lab->nodes[i].clock_rate;
	most = most * fastest / 1000;
	if (backlog > 0)
		most *= 2;				/* entries for which there is room now, and the messages that tell of their
								 * commit */
	most += faulty * (lab->n - 1) * 8 * (IDLE_TIME / s->core.election_timeout + 2);
	cluster_sleep(lab, IDLE_TIME);
	most_bytes = most * SMALL_MESSAGE + backlog +
		faulty * (IDLE_TIME / (FLAP / 10) + 2) * node_log_bytes(&lab->nodes[leader]);
	messages = lab->network.messages - messages;
	bytes = lab->network.bytes - bytes;
	if (messages > most || bytes > most_bytes)
		lab_fail(lab, 19, "%s, nothing is proposed: %llu messages and %llu bytes within %llu ms, at most %llu "
				 "and %llu were expected", when, (unsigned long long) messages, (unsigned long long) bytes,
				 (unsigned long long) (IDLE_TIME / MS), (unsigned long long) most,
				 (unsigned long long) most_bytes);
}

/*
 * Full logs remain full while clients do nothing, and that must be quiet.  Afterwards
 * there is room again, because a member that has failed for good prevents the others from
 * dropping entries.
 */
static void
expect_calm_of_full_logs(Lab *lab, RaftTime quiet)
{
	bool		bounded = false;

	for (RaftNodeId i = 1; i <= lab->n; i++)
		bounded = bounded || lab->nodes[i].log_capacity != 0;
	if (!bounded)
		return;
	clients_pause(lab, true);
	if (lab->now < quiet)
		cluster_sleep(lab, quiet - lab->now);
	expect_calm(lab, "with bounded logs", 2 * (lab->n - 1) * node_log_bytes(&lab->nodes[expect_leader(lab)]));
	clients_pause(lab, false);
	for (RaftNodeId i = 1; i <= lab->n; i++)
		lab->nodes[i].log_capacity = 0;
}

/*
 * All servers stop for longer than any timeout, like on a machine that was suspended, and
 * the leader a little longer.  The messages that waited meanwhile tell the leader that it
 * still has followers.
 */
static void
expect_leader_to_survive_standstill(Lab *lab)
{
	RaftNodeId	leader = expect_leader(lab);
	RaftTerm	term = cluster_term(lab, leader);

	lab_trace(lab, "test: all are stopped");
	cluster_start(lab, leader, cluster_number(1));
	for (RaftNodeId i = 1; i <= lab->n; i++)
		lab->nodes[i].paused_until = lab->now + STANDSTILL + (i == leader ? 30 * MS : 0);
	cluster_sleep(lab, STANDSTILL + T);
	lab_check(lab, lab->nodes[leader].status.role == RAFT_LEADER && cluster_term(lab, leader) == term,
			  "node %u is no longer leader after a standstill", leader);
}

/*
 * A leader whose disk is stuck for longer than the timeout must step down.  Another
 * server then leads, and commits commands.  When the disk works again, its server must
 * follow.
 */
static void
expect_stuck_disk_to_cost_leadership(Lab *lab)
{
	RaftNodeId	stuck = expect_leader(lab);
	Disk	   *disk = &lab->nodes[stuck].disk;
	RaftTime	until = lab->now + lab->settings.core.disk_timeout + LEADER_TIME + 2 * COMMAND_TIME;

	if (!cluster_can_go_on(lab, ~(UINT32_C(1) << stuck)))
		return;
	lab_trace(lab, "test: the disk of n%u, which leads, is stuck", stuck);
	disk->stuck_until = until;
	cluster_start(lab, stuck, cluster_number(1));
	cluster_sleep(lab, lab->settings.core.disk_timeout + 2 * lab->settings.core.heartbeat_interval);
	lab_check(lab, lab->nodes[stuck].status.role != RAFT_LEADER,
			  "node %u leads although its disk is stuck", stuck);
	lab_check(lab, expect_leader(lab) != stuck, "node %u leads again although its disk is stuck", stuck);
	if (lab->now < until)
		cluster_sleep(lab, until - lab->now);
	disk->stuck_until = 0;
	expect_command(lab, false);
	expect_convergence(lab, "after a disk was stuck");
}

static bool
is_led_by_other(Lab *lab, void *arg)
{
	return leader_of_well(lab) != 0 && leader_of_well(lab) != *(RaftNodeId *) arg;
}

/* Returns true if a healthy server other than this one may lead. */
static bool
has_successor(Lab *lab, RaftNodeId leader)
{
	for (RaftNodeId i = 1; i <= lab->n; i++)
		if (i != leader && is_well(lab, i) && !lab->nodes[i].witness &&
			(members_flags(lab, i) & RAFT_MEMBER_VOTER) != 0)
			return true;
	return false;
}

/*
 * A leader whose applier is stuck, or does nothing, must hand over to a healthy server, without
 * the help of a snapshot.  Afterwards a snapshot must take a stuck one past its entry.
 */
static void
expect_applier_to_cost_leadership(Lab *lab)
{
	RaftNodeId	sick = expect_leader(lab);
	Node	   *node = &lab->nodes[sick];
	bool		lags = lab->settings.core.max_replay_lag != 0 && rng_percent(&lab->rng_test, 30);

	if (lab->plan->fate[sick] != PLAN_WELL || !has_successor(lab, sick))
		return;
	lab_trace(lab, "test: the applier of n%u, which leads, %s", sick, lags ? "dies" : "gets stuck");
	lab->settings.snapshot_break_percent = 100;
	if (lags)
		node_kill_applier(lab, node, lab->limit * 2);
	else
		node_stick_applier(node);
	cluster_start(lab, sick, cluster_number(1));
	if (!cluster_until(lab, 2 * LEADER_TIME, 50 * MS, is_led_by_other, &sick))
	{
		liveness_end_if_full_of_terms(lab);
		lab_fail(lab, 0, "node %u leads although it cannot apply", sick);
	}
	lab->settings.snapshot_break_percent = 0;
	if (lags)
		node_kill_applier(lab, node, lab->now);
	expect_convergence(lab, "after an applier was stuck");
	expect_command(lab, true);
}

/* Returns true if two healthy servers other than the bridge reach each other in both directions. */
static bool
are_friends(Lab *lab, RaftNodeId a, RaftNodeId b)
{
	uint32_t	clique = lab->n / 2 - 1;	/* together with the bridge, one less than a quorum */

	return cluster_nth(lab, a, lab->n - 1) / clique == cluster_nth(lab, b, lab->n - 1) / clique;
}

/*
 * Returns true if this direction of a link between two other servers remains.  The old
 * leader then receives messages from all, but no server receives its messages.
 */
static bool
is_left(Lab *lab, RaftNodeId from, RaftNodeId to, RaftNodeId leader)
{
	if (!lab->settings.one_way)
		return false;
	if (from == leader || to == leader)
		return to == leader;
	return rng_percent(&lab->rng_test, 50) && (to > from || !lab->network.enabled[to][from]);
}

/*
 * Only one server is linked with all others, and the links between these are too few for
 * a quorum.  So this server alone can lead, and must do so, whichever server was leader
 * before.
 */
static void
expect_bridge_to_lead(Lab *lab)
{
	RaftNodeId	bridge = lab->settings.bridge;
	RaftNodeId	leader = expect_leader(lab);

	lab_trace(lab, "test: n%u alone is linked with all others", bridge);
	lab->settled = true;
	for (RaftNodeId i = 1; i <= lab->n; i++)
		for (RaftNodeId j = 1; j <= lab->n; j++)
			lab->network.enabled[i][j] = is_well(lab, i) && lab->plan->fate[j] == PLAN_WELL &&
				(i == bridge || j == bridge || are_friends(lab, i, j) || is_left(lab, i, j, leader));
	cluster_sleep(lab, 2 * T);	/* the previous leader has stepped down */
	lab_check(lab, expect_leader(lab) == bridge, "node %u leads instead of the bridge %u",
			  leader_of_well(lab), bridge);
	expect_command(lab, false);
	expect_stability(lab);
	lab_check(lab, leader_of_well(lab) == bridge, "the bridge %u no longer leads", bridge);
}

void
liveness_phase(Lab *lab, const Plan *plan)
{
	RaftTime	quiet = lab->now + (lab->network.long_delays ? LATEST_REPORT : LATEST_MESSAGE);
	RaftNodeId	leader;

	spare_needed(lab);
	lab_trace(lab, "test: %u of %u are healthy from now on", plan_well(plan), plan->n);
	calm(lab);
	for (RaftNodeId i = 1; i <= plan->n; i++)
		cluster_disconnect(lab, i);
	for (RaftNodeId i = 1; i <= plan->n; i++)
		if (plan->fate[i] == PLAN_WELL)
			heal(lab, i);
	for (RaftNodeId i = 1; i <= plan->n; i++)
		if (plan->fate[i] != PLAN_WELL)
			leave_faulty(lab, plan, i);

	expect_leader(lab);
	expect_calm_of_full_logs(lab, quiet);
	expect_settled_members(lab);
	expect_command(lab, true);
	clients_finish(lab, true);
	expect_convergence(lab, "when all commands are committed");

	/* by now, the last message with an unknown term and the last report have arrived */
	if (lab->now < quiet)
		cluster_sleep(lab, quiet - lab->now);
	leader = expect_leader(lab);
	if (plan->fate[leader] == PLAN_WELL)	/* otherwise an election may be due */
		set_disks(lab, SLOW_FLUSH);
	for (int i = 0; i < SLOW_COMMANDS; i++)
		cluster_start(lab, leader, cluster_number((uint64_t) i));
	expect_stability(lab);
	set_disks(lab, 0);
	expect_command(lab, false);
	cluster_sleep(lab, T / 2);
	expect_calm(lab, "in the end", 0);
	if (lab->n > 1 && plan_well(plan) == lab->n)
		expect_leader_to_survive_standstill(lab);
	if (lab->settings.core.disk_timeout != 0 && plan_well(plan) == lab->n)
		expect_stuck_disk_to_cost_leadership(lab);
	if (lab->settings.bridge != 0)
		expect_bridge_to_lead(lab);
	else if (rng_percent(&lab->rng_test, 50))
		expect_applier_to_cost_leadership(lab);
}
