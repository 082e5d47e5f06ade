/*-------------------------------------------------------------------------
 *
 * simulate.c
 *	  Anything that can happen to a group, drawn from the seed.
 *
 * First it draws the world: the number of servers, the size of batches and windows, the speed of
 * disks, network and appliers, and what clients do.  Then it draws the classes of faults, so that
 * some seeds have only one class and some have all.  Then it draws the steps, each a fault of one
 * of these classes.  Everything is added to a plan (plan.h), which then runs in two phases: in the
 * first, only safety counts; in the second, a quorum is healthy and must work, whatever the others
 * do (liveness.c).
 *
 *-------------------------------------------------------------------------
 */
#include "plan.h"

typedef struct Draw
{
	Sim		   *sim;
	Rng		   *rng;
	Plan	   *plan;
	RaftTime	at;
	uint32_t	doomed;			/* number of disks that may be lost for good: a minority */
	RaftNodeId	first_doomed;
	bool		storm;			/* only elections, one after another */
	bool		returns;		/* only disks that return in an older state */
	bool		churn;			/* members change */
	bool		down[SIM_MAX_NODES + 1];	/* stopped by an earlier step */
} Draw;

static uint64_t
pick(Rng *rng, const uint64_t *choices, size_t n)
{
	return choices[rng_below(rng, n)];
}

#define pick_of(rng, ...) \
	pick((rng), (const uint64_t[]) {__VA_ARGS__}, sizeof((const uint64_t[]) {__VA_ARGS__}) / 8)

static RaftNodeId
draw_node(const Draw *draw)
{
	return (RaftNodeId) rng_between(draw->rng, 1, draw->plan->n);
}

static void
add(Draw *draw, const char *verb, uint64_t a, uint64_t b)
{
	plan_add(draw->plan, draw->at, verb, a, b, 0);
}

static void
add_later(Draw *draw, RaftTime later, const char *verb, uint64_t a, uint64_t b)
{
	plan_add(draw->plan, draw->at + later, verb, a, b, 0);
}

/* ------------------------------------------------- classes of faults */

static void
draw_partition(Draw *draw)
{
	RaftNodeId	i = draw_node(draw);
	RaftNodeId	j = draw_node(draw);
	uint64_t	sides = rng_below(draw->rng, UINT64_C(2) << draw->plan->n);

	switch (rng_below(draw->rng, 14))
	{
		case 0:
			add(draw, "alone", i, 0);
			break;
		case 1:
		case 2:
			add(draw, "split", sides, 0);
			break;
		case 3:
			add(draw, "leader-in-minority", rng_below(draw->rng, 2), 0);
			break;
		case 4:
			add(draw, "bridge", i, sides);
			break;
		case 5:
			add(draw, "ring", 0, 0);
			break;
		case 6:
			add(draw, "deafen", i, 0);
			break;
		case 7:
			add(draw, "mute", i, 0);
			break;
		case 8:
			add(draw, "cut", i, j);
			break;
		case 9:
			add(draw, "cut-link", i, j);
			break;
		default:
			add(draw, "heal-links", 0, 0);
			break;
	}
}

/* Cuts links one by one, and heals them in another order. */
static void
draw_crumbling(Draw *draw)
{
	uint64_t	n = rng_between(draw->rng, 1, 6);

	for (uint64_t k = 0; k < n; k++)
	{
		RaftNodeId	i = draw_node(draw);
		RaftNodeId	j = draw_node(draw);

		add_later(draw, k * 50 * MS, "cut-link", i, j);
		add_later(draw, n * 50 * MS + rng_below(draw->rng, T), "heal-link", i, j);
	}
}

/* Cuts off the leaders, and connects another server. */
static void
draw_hunted(Draw *draw, RaftTime at)
{
	RaftNodeId	other = draw_node(draw);

	plan_add(draw->plan, at, "depose", 0, 0, 0);
	plan_add(draw->plan, at, "connect", other, 0, 0);
	plan_add(draw->plan, at, "offer", other, 1, 8);
}

static void
draw_hunt(Draw *draw)
{
	uint64_t	n = rng_between(draw->rng, 1, 8);
	RaftTime	later = 0;

	for (uint64_t k = 0; k < n; k++)
	{
		draw_hunted(draw, draw->at + later);
		later += rng_below(draw->rng, 500 * MS);
	}
}

static void
draw_ambush(Draw *draw, RaftNodeId victim)
{
	plan_add(draw->plan, draw->at, "ambush", victim, rng_between(draw->rng, 1, 6),
			 pick_of(draw->rng, RAFT_PRECANDIDATE, RAFT_CANDIDATE, RAFT_CANDIDATE, RAFT_LEADER));
}

/*
 * Stops the leader for about as long as its followers wait.  Servers that campaign
 * meanwhile die, perhaps with a term of which no other server has heard.
 */
static void
draw_stumble(Draw *draw)
{
	add(draw, "pause-leaders", rng_between(draw->rng, 200, 1200) * MS, 0);
	for (RaftNodeId i = 1; i <= draw->plan->n; i++)
	{
		draw_ambush(draw, i);
		add_later(draw, T + rng_below(draw->rng, 500 * MS), "start", i, 0);
	}
}

static void
draw_crash(Draw *draw)
{
	RaftNodeId	victim = draw_node(draw);

	if (draw->down[victim])
	{
		add(draw, "start", victim, 0);
		draw->down[victim] = false;
		return;
	}
	switch (rng_below(draw->rng, 4))
	{
		case 0:
			add(draw, "kill-in", victim, rng_between(draw->rng, 1, 30));
			break;
		case 1:
			draw_ambush(draw, victim);
			add_later(draw, rng_below(draw->rng, 2 * T), "start", victim, 0);
			return;
		default:
			add(draw, "kill", victim, 0);
			break;
	}
	if (rng_percent(draw->rng, 50)) /* soon, while its messages are still in transit */
		add_later(draw, rng_below(draw->rng, 300) * MS, "start", victim, 0);
	else
		draw->down[victim] = true;
}

static void
draw_power_cut(Draw *draw)
{
	add(draw, "power-cut", 0, 0);
	for (RaftNodeId i = 1; i <= draw->plan->n; i++)
		draw->down[i] = false;
}

static void
draw_disk(Draw *draw)
{
	Rng		   *rng = draw->rng;
	RaftNodeId	victim = draw_node(draw);

	if (rng_percent(rng, 30))
		add(draw, "stick-disk", victim, rng_below(rng, 3 * T));
	else
		add(draw, "slow-disk", victim, pick_of(rng, 0, 1 * MS, 20 * MS, 200 * MS, 2 * T, 10 * T));
}

/* One write fails, or all of them do.  The server ends, and starts again later. */
static void
draw_disk_error(Draw *draw)
{
	RaftNodeId	victim = draw_node(draw);
	RaftTime	full = 0;

	if (rng_percent(draw->rng, 60))
		add(draw, "fail-write", victim, 0);
	else
	{
		full = rng_below(draw->rng, 2 * T);
		add(draw, "fill-disk", victim, full);
	}
	add_later(draw, full + rng_below(draw->rng, T), "start", victim, 0);
}

/* Limits the size of a log, or removes the limit. */
static void
draw_room(Draw *draw)
{
	add(draw, "bound-log", draw_node(draw), pick_of(draw->rng, 0, 1500, 3000, 6000));
}

/* Damages or empties a disk, always in the same minority. */
static void
draw_doom(Draw *draw)
{
	RaftNodeId	victim = cluster_nth(draw->sim, draw->first_doomed,
									 (uint32_t) rng_below(draw->rng, draw->doomed));

	if (draw->doomed == 0)
		return;
	if (rng_percent(draw->rng, 40))
		add(draw, "wipe", victim, 0);
	else
	{
		add(draw, "flip-bit", victim, 0);
		add_later(draw, rng_below(draw->rng, T), "kill", victim, 0);
		add_later(draw, T, "start", victim, 0);
	}
}

/*
 * A server returns as a clone of its disk, as an earlier state of the same disk whose
 * later start others have seen, or with a new disk.  It has acknowledged commands since
 * then, while another server was alone.  These two servers meet while the others are
 * down: in a group of three they would be a majority.
 */
static void
draw_return(Draw *draw, RaftNodeId victim)
{
	RaftNodeId	lagging = cluster_nth(draw->sim, victim, 1 + (uint32_t) rng_below(draw->rng, 2));
	uint64_t	how = rng_below(draw->rng, 3);

	add_later(draw, 0, "heal-links", 0, 0);
	add_later(draw, 0, "keep-image", victim, 0);
	if (how == 1)
	{
		add_later(draw, 10 * MS, "kill", victim, 0);
		add_later(draw, 20 * MS, "start", victim, 0);
	}
	add_later(draw, T, "alone", lagging, 0);
	for (RaftTime later = T; later < 2 * T; later += 100 * MS)
		add_later(draw, later, "offer-leaders", 1, 20);
	if (how == 2)
		add_later(draw, 2 * T, "wipe", victim, 0);
	else
		add_later(draw, 2 * T, "restore-image", victim, how);
	add_later(draw, 2 * T, "heal-links", 0, 0);
	for (RaftNodeId i = 1; i <= draw->plan->n; i++)
		if (i != victim && i != lagging)
		{
			add_later(draw, 2 * T, "kill", i, 0);
			add_later(draw, 4 * T, "start", i, 0);
		}
}

/* Restores an older disk, or lets clones of a disk run, always in the same minority. */
static void
draw_images(Draw *draw)
{
	RaftNodeId	victim = cluster_nth(draw->sim, draw->first_doomed,
									 (uint32_t) rng_below(draw->rng, draw->doomed));

	if (draw->doomed == 0)
		return;
	switch (rng_below(draw->rng, 7))
	{
		case 0:
			add(draw, "restore-image", victim, 0);
			break;
		case 1:
			add(draw, "restore-image", victim, 1);
			break;
		case 2:
			add(draw, "swap-image", victim, 0);
			break;
		case 3:
		case 4:
		case 5:
			draw_return(draw, victim);
			break;
		default:
			add(draw, "keep-image", victim, 0);
			break;
	}
}

/* Restarts only the process of the node.  The applier may be ahead of it. */
static void
draw_worker(Draw *draw)
{
	add(draw, "restart-worker", draw_node(draw), 0);
}

static void
draw_transfer(Draw *draw)
{
	add(draw, "transfer", draw_node(draw), rng_below(draw->rng, 4));
}

static void
draw_pause(Draw *draw)
{
	add(draw, "pause", draw_node(draw), rng_below(draw->rng, 2 * T));
}

static void
draw_time(Draw *draw)
{
	Rng		   *rng = draw->rng;
	RaftNodeId	victim = draw_node(draw);

	/* they need clocks that run nearly equally */
	bool		leases = draw->sim->settings.core.lease != 0;
	uint64_t	step,
				rate;

	switch (rng_below(rng, 3))
	{
		case 0:
			step = rng_below(rng, pick_of(rng, 100 * MS, T, 100 * T));
			add(draw, "step-clock", victim, leases ? 0 : step);
			break;
		case 1:
			rate = pick_of(rng, 250, 800, 950, 1000, 1050, 1250, 4000);
			add(draw, "clock-rate", victim,
				!leases ? rate : rate < 1000 ? 950 : rate > 1000 ? 1050 : 1000);
			break;
		default:
			add(draw, "starve", victim, rng_below(rng, 3 * T));
			break;
	}
}

static void
draw_applier(Draw *draw)
{
	Rng		   *rng = draw->rng;

	if (rng_percent(rng, 50))
		add(draw, "kill-applier", draw_node(draw), rng_below(rng, 2 * T));
	else
		add(draw, "slow-applier", draw_node(draw), pick_of(rng, 0, 50 * MS, T, 5 * T));
}

static void
draw_copy(Draw *draw)
{
	add(draw, "copy-state", draw_node(draw), draw_node(draw));
}

static void
draw_reset(Draw *draw)
{
	RaftNodeId	i = draw_node(draw);
	RaftNodeId	j = draw_node(draw);

	add(draw, "reset", i, j);
	if (rng_percent(draw->rng, 50))
		add(draw, "reset", j, i);
}

/* Delivers earlier messages of a node again, perhaps from before its restart. */
static void
draw_replay(Draw *draw)
{
	RaftNodeId	victim = draw_node(draw);

	if (rng_percent(draw->rng, 30))
	{
		add(draw, "kill", victim, 0);
		add(draw, "start", victim, 0);
	}
	add(draw, "replay", victim, rng_between(draw->rng, 1, 20));
}

/*
 * Changes members, a few at a time or all at once.  Often the leader that starts the
 * change is soon cut off.
 */
static void
draw_change(Draw *draw)
{
	uint32_t	some = (uint32_t) (rng_next(draw->rng) & rng_next(draw->rng));

	switch (rng_below(draw->rng, 6))
	{
		case 0:
			add(draw, "add-learner", 0, 0);
			break;
		case 1:
			add(draw, "change-kind", draw_node(draw), 0);
			break;
		default:
			add(draw, "replace", rng_percent(draw->rng, 15) ? UINT32_MAX : some,
				rng_below(draw->rng, 4));
			break;
	}
	if (rng_percent(draw->rng, 30))
	{
		add_later(draw, rng_below(draw->rng, 30 * MS), "depose", 0, 0);
		add_later(draw, T, "connect-all", 0, 0);
	}
}

static const struct
{
	void		(*draw) (Draw *draw);
	uint32_t	percent;		/* percentage of seeds that have this class */
}			classes[] = {
	{draw_partition, 50},
	{draw_crumbling, 20},
	{draw_hunt, 20},
	{draw_crash, 50},
	{draw_stumble, 20},
	{draw_power_cut, 15},
	{draw_disk, 30},
	{draw_disk_error, 20},
	{draw_room, 20},
	{draw_doom, 20},
	{draw_images, 25},
	{draw_worker, 15},
	{draw_pause, 20},
	{draw_time, 25},
	{draw_applier, 25},
	{draw_copy, 15},
	{draw_reset, 20},
	{draw_replay, 20},
	{draw_transfer, 25},
};

/* ------------------------------------------------------------ the world */

/* Draws sizes and latencies far from the ladder's: small batches, small windows. */
static void
draw_host(Draw *draw)
{
	Rng		   *rng = draw->rng;
	SimSettings *s = &draw->sim->settings;

	s->core.max_batch_bytes = (uint32_t) pick_of(rng, 1, 200, 1000, 65536);
	s->core.max_inflight = (uint32_t) pick_of(rng, 1, 2, 8, 64);
	s->core.max_inflight_bytes = rng_percent(rng, 30) ? 2000 : 1024 * 1024;
	s->core.disk_timeout = pick_of(rng, 0, 500 * MS, 2 * T, 5 * T);
	s->disk_latency = pick_of(rng, 0, 1, 3, 20, 100) * MS;
	s->crash_keeps_some = rng_percent(rng, 70);
	s->tick_lateness = rng_percent(rng, 30) ? 20 * MS : 0;
	s->early_tick_percent = rng_percent(rng, 20) ? 20 : 0;
	s->apply_delay = rng_percent(rng, 50) ? rng_below(rng, 20 * MS) : 0;
	s->apply_durable_delay = rng_percent(rng, 80) ? rng_below(rng, 200 * MS) : 0;
	s->compact = rng_percent(rng, 50);
	s->compact_to_tip = rng_percent(rng, 50);
	s->keep_for_all = rng_percent(rng, 30) ||
	/* the lost disk may have the only state with dropped entries */
		(s->witnesses != 0 && draw->doomed > 0);
	s->snapshot_time = pick_of(rng, 0, 5, 100, 2000) * MS;
	s->snapshot_break_percent = rng_percent(rng, 30) ? (uint32_t) rng_between(rng, 1, 70) : 0;
	s->snapshot_twice_percent = rng_percent(rng, 30) ? 50 : 0;
	if (draw->storm && s->disk_latency > 3 * MS)
		s->disk_latency = 3 * MS;
	if (rng_percent(rng, 40))
		s->max_pending = (uint32_t) rng_between(rng, 1, RAFT_MAX_PENDING < 4 ? RAFT_MAX_PENDING : 4);
	if (rng_percent(rng, 40))
		s->max_held = (uint32_t) rng_between(rng, 1, RAFT_MAX_HELD < 3 ? RAFT_MAX_HELD : 3);
	if (!draw->storm && rng_percent(rng, 10))
	{
		/* term runs disappear only when entries are dropped */
		s->max_runs = (uint32_t) rng_between(rng, 4, RAFT_MAX_RUNS < 20 ? RAFT_MAX_RUNS : 20);
		s->compact = true;
	}
}

/*
 * Draws the voters: all servers, or as if a change of the members were under way.  The
 * servers that are lost for good are always from the same minority, and both halves have
 * a quorum without them.
 */
static void
draw_members(Draw *draw)
{
	SimSettings *s = &draw->sim->settings;
	uint32_t	all = ((UINT32_C(1) << draw->plan->n) - 1) << 1;

	if (draw->storm || draw->returns || draw->churn)
		return;
	s->change_rests = rng_percent(draw->rng, 50);
	s->forming = rng_percent(draw->rng, 5);
	if (!rng_percent(draw->rng, 15))
		return;
	do
	{
		s->voters = (uint32_t) rng_next(draw->rng) & all;
		s->outgoing = rng_percent(draw->rng, 80) ? (uint32_t) rng_next(draw->rng) & all : 0;
	}
	while (s->voters == 0);
}

/*
 * In a fifth of the runs, some members have no data, but at least one voter has.  This uses a
 * random stream of its own, so that the other runs do not depend on it.
 */
static void
draw_witnesses(Draw *draw)
{
	SimSettings *s = &draw->sim->settings;
	uint32_t	members = ((UINT32_C(1) << (draw->plan->n - s->spares)) - 1) << 1;
	uint32_t	voters = s->voters != 0 ? s->voters : members;
	Rng			rng;

	rng_seed(&rng, draw->sim->seed, "witnesses");
	if (draw->storm || draw->returns || !rng_percent(&rng, 20))
		return;
	do
		s->witnesses = (uint32_t) (rng_next(&rng) & rng_next(&rng)) & members;
	while ((voters & ~s->witnesses) == 0 ||
		   (s->outgoing != 0 && (s->outgoing & ~s->witnesses) == 0));
}

/* Returns all servers except the first "doomed" ones that may be lost. */
static uint32_t
mask_without(const Draw *draw, uint32_t doomed)
{
	uint32_t	mask = ((UINT32_C(1) << draw->plan->n) - 1) << 1;

	for (uint32_t k = 0; k < doomed; k++)
		mask &= ~(UINT32_C(1) << cluster_nth(draw->sim, draw->first_doomed, k));
	return mask;
}

static void
draw_network(Draw *draw)
{
	Rng		   *rng = draw->rng;
	Network    *net = &draw->sim->network;

	net->unreliable = rng_percent(rng, 60);
	net->loss_percent = rng_percent(rng, 60) ? (uint32_t) rng_between(rng, 0, 30) : 0;
	net->request_delay = pick_of(rng, 1, 5, 26, 150) * MS;
	net->reply_delay = pick_of(rng, 1, 5, 26, 150) * MS;
	net->long_reordering = rng_percent(rng, 20);
	net->long_delays = rng_percent(rng, 30);
	net->duplicate_percent = rng_percent(rng, 40) ? (uint32_t) rng_between(rng, 1, 20) : 0;
	net->replay_percent = rng_percent(rng, 30) ? (uint32_t) pick_of(rng, 1, 5, 50) : 0;
	net->corrupt_percent = rng_percent(rng, 20) ? (uint32_t) rng_between(rng, 1, 5) : 0;
	net->unordered = rng_percent(rng, 25);
	if (!draw->storm)
		return;

	/* votes from campaigns long ago still arrive */
	net->unreliable = true;
	net->long_reordering = true;
	net->replay_percent = 90;
}

static void
draw_clients(Draw *draw)
{
	Rng		   *rng = draw->rng;
	SimSettings *s = &draw->sim->settings;

	s->clients = (uint32_t) rng_between(rng, 1, MACHINE_CLIENTS - 2);
	s->client_pause = pick_of(rng, 5, 50, 300) * MS;
	s->client_timeout = pick_of(rng, 50, 300, 1500) * MS;
	s->client_keys = (uint32_t) rng_between(rng, 1, MACHINE_KEYS);
	s->client_bytes = rng_percent(rng, 30) ? 300 : 0;
	s->client_gives_up_percent = (uint32_t) pick_of(rng, 5, 30, 70);
}

/* In most runs, peers that commits do not need are batched. */
static void
draw_sparing(Draw *draw)
{
	Rng			rng;

	rng_seed(&rng, draw->sim->seed, "sparing");
	draw->sim->settings.core.batch_delay =
		draw->sim->settings.core.heartbeat_interval * pick_of(&rng, 0, 20, 20, 100) / 100;
}

/* In most runs, nodes notice that they lag.  In a fifth, appliers get stuck; in a tenth, hosts fail. */
static void
draw_health(Draw *draw)
{
	Rng			rng;

	rng_seed(&rng, draw->sim->seed, "health");
	draw->sim->settings.core.max_replay_lag = pick_of(&rng, 0, 500 * MS, T, T);
	for (uint64_t n = rng_percent(&rng, 20) ? rng_between(&rng, 1, 8) : 0; n > 0; n--)
		plan_add(draw->plan, rng_below(&rng, draw->plan->end), "stick-applier",
				 rng_between(&rng, 1, draw->plan->n), 0, 0);
	for (uint64_t n = rng_percent(&rng, 10) ? rng_between(&rng, 1, 8) : 0; n > 0; n--)
	{
		RaftTime	at = rng_below(&rng, draw->plan->end);
		RaftTime	length = rng_below(&rng, draw->plan->end - at);

		plan_add(draw->plan, at, "unavailable", rng_between(&rng, 1, draw->plan->n), length, 0);
	}
}

/*
 * Half of the runs have leases, and most have reads without entries.  This, too, uses a random
 * stream of its own.
 */
static void
draw_reads(Draw *draw)
{
	SimSettings *s = &draw->sim->settings;
	Rng			rng;

	rng_seed(&rng, draw->sim->seed, "reads");
	s->client_index_percent = (uint32_t) pick_of(&rng, 0, 50, 100, 100);
	if (draw->storm || rng_percent(&rng, 50))
		return;
	s->core.lease = pick_of(&rng, 100, 200, 300, 300) * MS;
	if (rng_percent(&rng, 30))
		draw->sim->network.unreliable = draw->sim->network.long_reordering = true;
}

/*
 * At the end, a single server may be linked with all others, whose own links are too few
 * for a quorum.  The healthy servers must then follow this one.
 */
static void
draw_bridge(Draw *draw)
{
	SimSettings *s = &draw->sim->settings;
	uint32_t	well = draw->plan->n / 2 + 1;

	if (well < 3 || s->voters != 0 || s->forming || draw->churn || !rng_percent(draw->rng, 40))
		return;
	/* a server that is healthy in any case */
	s->bridge = cluster_nth(draw->sim, draw->first_doomed,
							draw->plan->n - 1 - (uint32_t) rng_below(draw->rng, well));
	s->one_way = rng_percent(draw->rng, 50);
	if (((s->witnesses >> s->bridge) & 1) != 0)
		s->bridge = 0;			/* nobody could lead */
}

/* Proposes commands without a meaning, in bursts, mostly on the leader. */
static void
draw_load(Draw *draw)
{
	Rng		   *rng = draw->rng;
	RaftTime	pause = pick_of(rng, 10, 100, 500) * MS;
	uint64_t	burst = rng_between(rng, 1, pause == 10 * MS ? 2 : 20);
	uint64_t	size = rng_between(rng, 0, 300);

	if (rng_percent(rng, 30))
		return;
	for (draw->at = 0; draw->at < draw->plan->end; draw->at += 1 + rng_below(rng, pause))
	{
		uint64_t	n = rng_between(rng, 1, burst);

		if (rng_percent(rng, 80))
			add(draw, "offer-leaders", n, size);
		else
			plan_add(draw->plan, draw->at, "offer", draw_node(draw), n, size);
	}
}

/* One server, perhaps the leader, is not heard any more, and still receives late answers. */
static void
draw_late_answers(Draw *draw, Rng *rng)
{
	add(draw, "mute", rng_between(rng, 1, draw->plan->n), 0);
	add_later(draw, rng_between(rng, 500, 1500) * MS, "heal-links", 0, 0);
}

/* The leader is cut off and stopped, and returns when another one has led for a while. */
static void
draw_sleeper(Draw *draw, Rng *rng)
{
	RaftTime	pause = rng_between(rng, 500, 2500) * MS;

	add(draw, "depose", 0, 0);
	add(draw, "pause-leaders", pause, 0);
	add_later(draw, pause + rng_below(rng, T), "connect-all", 0, 0);
}

/*
 * In half of the runs with leases, also what could break one: settings that change and differ, late
 * answers, pauses.
 */
static void
draw_leases(Draw *draw)
{
	Rng			rng;

	rng_seed(&rng, draw->sim->seed, "leases");
	if (draw->sim->settings.core.lease == 0 || rng_percent(&rng, 50))
		return;
	for (draw->at = rng_below(&rng, T); draw->at < draw->plan->end;
		 draw->at += 1 + rng_below(&rng, T))
		switch (rng_below(&rng, 5))
		{
			case 0:
				draw_sleeper(draw, &rng);
				break;
			case 1:
				draw_late_answers(draw, &rng);
				break;
			default:
				add(draw, "lease", rng_between(&rng, 1, draw->plan->n),
					pick_of(&rng, 0, 50, 300, 600) * MS);
				break;
		}
}

static void
draw_churn(Draw *draw)
{
	RaftTime	pause = pick_of(draw->rng, 50, 300, 1000) * MS;

	if (draw->churn)
		for (draw->at = rng_below(draw->rng, T); draw->at < draw->plan->end;
			 draw->at += 1 + rng_below(draw->rng, pause))
			draw_change(draw);
	if (draw->churn && draw->sim->settings.witnesses != 0)
		for (draw->at = T; draw->at < draw->plan->end; draw->at += T)
			add(draw, "add-witness", draw->sim->settings.witnesses, 0);
}

static void
draw_faults(Draw *draw)
{
	Rng		   *rng = draw->rng;
	size_t		on[lengthof(classes)];
	size_t		n = 0;
	RaftTime	pause = rng_between(rng, 50, 1000) * MS;

	if (draw->storm)
	{
		for (draw->at = 0; draw->at < draw->plan->end; draw->at += rng_below(rng, 500 * MS))
			draw_hunted(draw, draw->at);
		return;
	}
	if (draw->returns)
	{
		for (draw->at = T; draw->at + 4 * T < draw->plan->end; draw->at += 5 * T)
			draw_return(draw, draw->first_doomed);
		return;
	}
	for (size_t i = 0; i < lengthof(classes); i++)
		if (rng_percent(rng, classes[i].percent))
			on[n++] = i;
	if (n == 0)
		on[n++] = rng_below(rng, lengthof(classes));
	for (draw->at = rng_below(rng, pause); draw->at < draw->plan->end;
		 draw->at += 1 + rng_below(rng, pause))
		classes[on[rng_below(rng, n)]].draw(draw);
}

/*
 * Half of the runs heal all servers whose disks are not lost.  The others heal only a
 * quorum, and the rest remains faulty.
 */
static void
draw_fates(Draw *draw)
{
	Plan	   *plan = draw->plan;
	uint32_t	quorum = plan->n / 2 + 1;
	uint32_t	faulty = rng_percent(draw->rng, 50) ? plan->n - quorum : draw->doomed;
	RaftNodeId	first_well = cluster_nth(draw->sim, draw->first_doomed, plan->n - quorum);
	bool		all_vote = draw->sim->settings.voters == 0;

	plan->heals = true;
	if (draw->churn)
	{
		/* liveness.c finds out at the end which servers are needed */
		for (RaftNodeId id = 1; id <= plan->n; id++)
			if (faulty > 0 && rng_percent(draw->rng, 40))
				plan->fate[id] = (PlanFate) pick_of(draw->rng, PLAN_DOWN, PLAN_CUT_OFF, PLAN_DEAF,
													PLAN_MUTE, PLAN_CRASHING,
													PLAN_COMES_AND_GOES, PLAN_STUCK_DISK,
													PLAN_NO_APPLIER);
		return;
	}
	while (!cluster_can_go_on(draw->sim, mask_without(draw, faulty)))
		faulty--;

	for (uint32_t k = 0; k < faulty; k++)
	{
		RaftNodeId	id = cluster_nth(draw->sim, draw->first_doomed, k);

		plan->fate[id] = (PlanFate) rng_between(draw->rng, PLAN_DOWN, PLAN_NO_APPLIER);
		/* with few voters, a single friend would make another quorum */
		if (plan->fate[id] == PLAN_ONE_FRIEND && (plan->n <= 3 || !all_vote))
			plan->fate[id] = PLAN_DEAF;
		plan->friend[id] = cluster_nth(draw->sim, first_well,
									   (uint32_t) rng_below(draw->rng, quorum));
	}
}

static void
simulate(Sim *sim)
{
	Plan	   *plan = sim->plan;
	Draw		draw = {.sim = sim,.rng = &sim->rng_test,.plan = plan};

	draw.storm = rng_percent(draw.rng, 8);
	draw.returns = !draw.storm && rng_percent(draw.rng, 4);
	draw.churn = !draw.storm && !draw.returns && rng_percent(draw.rng, 25);
	plan_world(sim, plan, (uint32_t) (draw.storm ? pick_of(draw.rng, 3, 3, 5) : draw.returns ? 3 :
									  draw.churn ? rng_between(draw.rng, 3, SIM_MAX_NODES) :
									  pick_of(draw.rng, 1, 2, 3, 3, 3, 4, 5, 5, 6, 7)));
	if (draw.churn)
		sim->settings.spares = (uint32_t) rng_between(draw.rng, plan->n > 7 ? plan->n - 7 : 1,
													  plan->n - 1);
	draw.first_doomed = draw_node(&draw);
	draw.doomed = draw.returns ? 1 : draw.churn ? 0 :
		(uint32_t) rng_below(draw.rng, plan->n - plan->n / 2);
	draw_members(&draw);
	draw_witnesses(&draw);
	while (!cluster_can_go_on(sim, mask_without(&draw, draw.doomed)))
		draw.doomed--;
	plan->end = rng_between(draw.rng, 2, 8) * T * (draw.storm || draw.returns ? 4 : 1);
	draw_host(&draw);
	draw_network(&draw);
	draw_clients(&draw);
	draw_reads(&draw);
	draw_sparing(&draw);
	draw_health(&draw);
	draw_bridge(&draw);
	plan_take_knobs(plan, sim);
	draw_faults(&draw);
	draw_churn(&draw);
	draw_leases(&draw);
	draw_load(&draw);
	plan_sort(plan);
	draw_fates(&draw);
	plan_run(sim, plan);
}

const SimTest simulate_tests[] = {
	{"simulate", "simulate", 0, 0, simulate},
	{0}
};
