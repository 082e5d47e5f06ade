/*-------------------------------------------------------------------------
 *
 * plan_faults.c
 *	  Verbs of a plan, one for each fault: links, processes, disks, clocks,
 *	  appliers.
 *
 * Unlike "crash" and "disconnect" in the ladder, each verb changes only one thing: a process that
 * is killed keeps its links, and a link that was cut remains so when a process starts.
 *
 *-------------------------------------------------------------------------
 */
#include "plan.h"

/* ---------------------------------------------------------------- links */

static void
set_link(Sim *sim, RaftNodeId a, RaftNodeId b, bool enabled)
{
	sim->network.enabled[a][b] = enabled;
	sim->network.enabled[b][a] = enabled;
}

static void
verb_heal_links(Sim *sim, const uint64_t *args)
{
	(void) args;
	sim_trace(sim, "test: all links are healed");
	for (RaftNodeId i = 1; i <= sim->n; i++)
		for (RaftNodeId j = 1; j <= sim->n; j++)
			sim->network.enabled[i][j] = true;
}

/* Heals a single link in both directions. */
static void
verb_heal_link(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: link n%u - n%u is healed", (RaftNodeId) args[0], (RaftNodeId) args[1]);
	set_link(sim, (RaftNodeId) args[0], (RaftNodeId) args[1], true);
}

static void
verb_cut_link(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: link n%u - n%u is cut", (RaftNodeId) args[0], (RaftNodeId) args[1]);
	set_link(sim, (RaftNodeId) args[0], (RaftNodeId) args[1], false);
}

static void
verb_alone(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: n%u is alone", (RaftNodeId) args[0]);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		set_link(sim, (RaftNodeId) args[0], i, false);
}

/* The server sends, but receives nothing. */
static void
verb_deafen(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: n%u hears nothing", (RaftNodeId) args[0]);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		sim->network.enabled[i][args[0]] = false;
}

/* The server receives, but its messages are lost. */
static void
verb_mute(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: n%u is not heard", (RaftNodeId) args[0]);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		sim->network.enabled[args[0]][i] = false;
}

/* Two sides, and one server that is linked with both. */
static void
verb_bridge(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: n%u is the bridge between two sides", (RaftNodeId) args[0]);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		for (RaftNodeId j = 1; j <= sim->n; j++)
			sim->network.enabled[i][j] = i == args[0] || j == args[0] ||
				((args[1] >> i) & 1) == ((args[1] >> j) & 1);
}

/* Links each server only with its two neighbours. */
static void
verb_ring(Sim *sim, const uint64_t *args)
{
	(void) args;
	sim_trace(sim, "test: the links are a ring");
	for (RaftNodeId i = 1; i <= sim->n; i++)
		for (RaftNodeId j = 1; j <= sim->n; j++)
			sim->network.enabled[i][j] = cluster_nth(sim, i, 1) == j || cluster_nth(sim, j, 1) == i;
}

/* Leaves the leader with fewer others than it needs. */
static void
verb_leader_in_minority(Sim *sim, const uint64_t *args)
{
	uint32_t	friends = (sim->n - 1) / 2;

	for (RaftNodeId leader = 1; leader <= sim->n; leader++)
	{
		if (!sim->nodes[leader].up || sim->nodes[leader].status.role != RAFT_LEADER)
			continue;
		sim_trace(sim, "test: n%u leads a minority", leader);
		for (uint32_t i = 0; i < sim->n; i++)
			for (uint32_t j = 0; j < sim->n; j++)
				sim->network.enabled[cluster_nth(sim, leader, i)][cluster_nth(sim, leader, j)] =
					(i < friends + args[0] % 2) == (j < friends + args[0] % 2);
		return;
	}
}

static void
verb_reset(Sim *sim, const uint64_t *args)
{
	network_reset(sim, (RaftNodeId) args[0], (RaftNodeId) args[1]);
}

static void
verb_replay(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: old messages of n%u are delivered again", (RaftNodeId) args[0]);
	network_replay(sim, (RaftNodeId) args[0], (uint32_t) args[1]);
}

/* ------------------------------------------------------------ processes */

static void
verb_kill(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: n%u dies", (RaftNodeId) args[0]);
	node_crash(sim, &sim->nodes[args[0]]);
}

static void
verb_start(Sim *sim, const uint64_t *args)
{
	Node	   *node = &sim->nodes[args[0]];

	if (node->up && !node->stopped)
		return;
	node_crash(sim, node);
	node_start(sim, node);
}

/* Restarts only the node's process, not its server. */
static void
verb_restart_worker(Sim *sim, const uint64_t *args)
{
	node_restart_worker(sim, &sim->nodes[args[0]]);
}

/* The process dies after so many actions. */
static void
verb_kill_in(Sim *sim, const uint64_t *args)
{
	if (sim->nodes[args[0]].up)
		sim->nodes[args[0]].crash_in = args[1];
}

/* The same, counted from when it gets a role, for example in the middle of an election. */
static void
verb_ambush(Sim *sim, const uint64_t *args)
{
	Node	   *node = &sim->nodes[args[0]];

	if (!node->up)
		return;
	node->ambush = args[1];
	node->ambush_as = (RaftRole) (args[2] % (RAFT_LEADER + 1));
}

/* Stops the leaders for a while, so that others may or may not start an election. */
static void
verb_pause_leaders(Sim *sim, const uint64_t *args)
{
	for (RaftNodeId i = 1; i <= sim->n; i++)
	{
		Node	   *node = &sim->nodes[i];

		if (!node->up || node->status.role != RAFT_LEADER)
			continue;
		sim_trace(sim, "test: the leader n%u is stopped", i);
		node->paused_until = sim->now + args[0];
	}
}

/* All servers die, and start again. */
static void
verb_power_cut(Sim *sim, const uint64_t *args)
{
	(void) args;
	sim_trace(sim, "test: all die");
	for (RaftNodeId i = 1; i <= sim->n; i++)
		node_crash(sim, &sim->nodes[i]);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		node_start(sim, &sim->nodes[i]);
}

/* Asks the leaders to transfer the leadership to a server, healthy or not, or to the best one; or to resign. */
static void
verb_transfer(Sim *sim, const uint64_t *args)
{
	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (sim->nodes[i].up && sim->nodes[i].status.role == RAFT_LEADER &&
			sim->nodes[i].paused_until <= sim->now)
			node_step(sim, &sim->nodes[i], &(RaftEvent) {
				.type = args[1] == 3 ? RAFT_EVENT_RESIGN : RAFT_EVENT_TRANSFER,
				.u.peer = args[1] % 2 == 0 ? (RaftNodeId) args[0] : 0
			});
}

/* ---------------------------------------------------------------- disks */

static void
verb_slow_disk(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: a flush of n%u takes up to %llu ms", (RaftNodeId) args[0],
			  (unsigned long long) (args[1] / MS));
	sim->nodes[args[0]].disk.latency = args[1];
}

static void
verb_stick_disk(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: the disk of n%u is stuck", (RaftNodeId) args[0]);
	sim->nodes[args[0]].disk.stuck_until = sim->now + args[1];
}

static void
verb_fill_disk(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: the disk of n%u is full", (RaftNodeId) args[0]);
	sim->nodes[args[0]].disk.full_until = sim->now + args[1];
}

/* Limits the log to so many bytes, without removing anything. */
static void
verb_bound_log(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: the log of n%u takes %llu bytes", (RaftNodeId) args[0],
			  (unsigned long long) args[1]);
	sim->nodes[args[0]].log_capacity = args[1];
}

/* Flips a bit on the disk, which the next start must detect. */
static void
verb_flip_bit(Sim *sim, const uint64_t *args)
{
	Disk	   *disk = &sim->nodes[args[0]].disk;

	if (disk->wiped)
		return;
	sim_trace(sim, "test: a bit on the disk of n%u flips", (RaftNodeId) args[0]);
	image_flip(&sim->rng_disk, &disk->image);
	disk->flipped = true;
}

/* The machine is lost, and returns with an empty disk. */
static void
verb_wipe(Sim *sim, const uint64_t *args)
{
	Node	   *node = &sim->nodes[args[0]];

	sim_trace(sim, "test: the disk of n%u is wiped", node->id);
	node_crash(sim, node);
	node->disk.wiped = true;
	node_start(sim, node);
}

/* Takes a backup of a running server, or a snapshot of its machine. */
static void
verb_keep_image(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: the disk of n%u is copied", (RaftNodeId) args[0]);
	identity_keep_image(sim, &sim->nodes[args[0]]);
}

/* Restores the image, as a clone (0) or as an earlier state of the same disk (1). */
static void
verb_restore_image(Sim *sim, const uint64_t *args)
{
	identity_restore_image(sim, &sim->nodes[args[0]], args[1] == 0);
}

static void
verb_swap_image(Sim *sim, const uint64_t *args)
{
	identity_swap_image(sim, &sim->nodes[args[0]]);
}

/* ----------------------------------------------------------------- time */

static void
verb_step_clock(Sim *sim, const uint64_t *args)
{
	Node	   *node = &sim->nodes[args[0]];

	sim_trace(sim, "test: the clock of n%u steps by %llu ms", node->id,
			  (unsigned long long) (args[1] / MS));
	node_set_clock(sim, node, args[1], node->clock_rate);
}

static void
verb_clock_rate(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: the clock of n%u goes at %llu %%", (RaftNodeId) args[0],
			  (unsigned long long) (args[1] / 10));
	node_set_clock(sim, &sim->nodes[args[0]], 0, (uint32_t) args[1]);
}

/*
 * The settings of one server change: its election timeout, and the lease for which it asks as a
 * leader.
 */
static void
verb_lease(Sim *sim, const uint64_t *args)
{
	Node	   *node = &sim->nodes[args[0]];
	RaftSettings settings = sim->settings.core;
	RaftEvent	event = {.type = RAFT_EVENT_SETTINGS,.now = sim->now,.u.settings = &settings};

	if (!node->up || node->stopped || node->paused_until > sim->now)
		return;
	sim_trace(sim, "test: leases of n%u last %llu ms", node->id,
			  (unsigned long long) (args[1] / MS));
	settings.lease = args[1];
	if (settings.election_timeout < settings.lease)
		settings.election_timeout = settings.lease;
	node_step(sim, node, &event);
}

static void
verb_starve(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: n%u gets no ticks", (RaftNodeId) args[0]);
	sim->nodes[args[0]].starved_until = sim->now + args[1];
}

/* -------------------------------------------------------------- applier */

static void
verb_slow_applier(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: the applier of n%u is slow", (RaftNodeId) args[0]);
	sim->nodes[args[0]].apply_slow = args[1];
}

static void
verb_kill_applier(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: the applier of n%u dies", (RaftNodeId) args[0]);
	node_kill_applier(sim, &sim->nodes[args[0]], sim->now + args[1]);
}

static void
verb_stick_applier(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: the applier of n%u gets stuck", (RaftNodeId) args[0]);
	node_stick_applier(&sim->nodes[args[0]]);
}

static void
verb_unavailable(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: n%u cannot serve clients", (RaftNodeId) args[0]);
	sim->nodes[args[0]].unavailable_until = sim->now + args[1];
}

/*
 * Replaces the state machine by a snapshot of another node's, although the log could be continued.
 */
static void
verb_copy_state(Sim *sim, const uint64_t *args)
{
	Node	   *node = &sim->nodes[args[0]];

	if (node->up && !node->stopped)
		snapshots_need(sim, node, (RaftNodeId) args[1], node->visible + 1);
}

const PlanVerb fault_verbs[] = {
	{"heal-links", "", verb_heal_links},
	{"heal-link", "nn", verb_heal_link},
	{"cut-link", "nn", verb_cut_link},
	{"alone", "n", verb_alone},
	{"deafen", "n", verb_deafen},
	{"mute", "n", verb_mute},
	{"bridge", "ns", verb_bridge},
	{"ring", "", verb_ring},
	{"leader-in-minority", "z", verb_leader_in_minority},
	{"reset", "nn", verb_reset},
	{"replay", "nc", verb_replay},
	{"kill", "n", verb_kill},
	{"start", "n", verb_start},
	{"restart-worker", "n", verb_restart_worker},
	{"kill-in", "nc", verb_kill_in},
	{"ambush", "ncz", verb_ambush},
	{"pause-leaders", "t", verb_pause_leaders},
	{"transfer", "nz", verb_transfer},
	{"power-cut", "", verb_power_cut},
	{"slow-disk", "nt", verb_slow_disk},
	{"stick-disk", "nt", verb_stick_disk},
	{"fill-disk", "nt", verb_fill_disk},
	{"bound-log", "nz", verb_bound_log},
	{"flip-bit", "n", verb_flip_bit},
	{"wipe", "n", verb_wipe},
	{"keep-image", "n", verb_keep_image},
	{"restore-image", "nz", verb_restore_image},
	{"swap-image", "n", verb_swap_image},
	{"step-clock", "nt", verb_step_clock},
	{"clock-rate", "nc", verb_clock_rate},
	{"lease", "nt", verb_lease},
	{"starve", "nt", verb_starve},
	{"slow-applier", "nt", verb_slow_applier},
	{"kill-applier", "nt", verb_kill_applier},
	{"stick-applier", "n", verb_stick_applier},
	{"unavailable", "nt", verb_unavailable},
	{"copy-state", "nn", verb_copy_state},
	{0}
};
