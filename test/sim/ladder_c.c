/*-------------------------------------------------------------------------
 *
 * ladder_c.c
 *	  Ladder C: crashes, bad networks, and long combinations of both.
 *
 * Where the original ladder has clients that run concurrently with the test, we have small state
 * machines.  Each says when it must run next.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "sim.h"

#define RETRY		true
#define ROUNDS		1000		/* rounds of figure 8 */
#define LONG_FROM	200			/* replies are seconds late from this round on */

static uint64_t
one(Sim *sim, uint64_t number, uint32_t n)
{
	return cluster_one(sim, cluster_number(number), n, RETRY);
}

static RaftNodeId
random_server(Sim *sim)
{
	return (RaftNodeId) rng_between(&sim->rng_test, 1, sim->n);
}

static void
crash_nth(Sim *sim, RaftNodeId node, uint32_t distance)
{
	cluster_crash(sim, cluster_nth(sim, node, distance));
}

static void
restart_nth(Sim *sim, RaftNodeId node, uint32_t distance)
{
	cluster_restart(sim, cluster_nth(sim, node, distance));
}

/* Starts all servers that are down, and connects all. */
static void
heal_all(Sim *sim)
{
	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (!sim->nodes[i].up)
			node_start(sim, &sim->nodes[i]);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		cluster_connect(sim, i);
}

/* ---------------------------------------------------------- persistence */

/* All servers crash, or the leader, or a follower.  Each returns with its log. */
static void
persist1(Sim *sim)
{
	RaftNodeId	server;

	one(sim, 11, 3);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		cluster_crash(sim, i);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		cluster_restart(sim, i);
	one(sim, 12, 3);

	server = cluster_one_leader(sim);
	cluster_crash(sim, server);
	cluster_restart(sim, server);
	one(sim, 13, 3);

	server = cluster_one_leader(sim);
	cluster_crash(sim, server);
	one(sim, 14, 2);
	cluster_restart(sim, server);
	cluster_wait(sim, 4, 3, 0, NULL);

	server = cluster_nth(sim, cluster_one_leader(sim), 1);
	cluster_crash(sim, server);
	one(sim, 15, 2);
	cluster_restart(sim, server);
	one(sim, 16, 3);
}

/* Different majorities, which have one server in common, take turns. */
static void
persist2(Sim *sim)
{
	uint64_t	number = 10;

	for (int i = 0; i < 5; i++)
	{
		RaftNodeId	leader;

		one(sim, ++number, 5);
		leader = cluster_one_leader(sim);
		crash_nth(sim, leader, 1);
		crash_nth(sim, leader, 2);
		one(sim, ++number, 3);

		cluster_crash(sim, leader);
		crash_nth(sim, leader, 3);
		crash_nth(sim, leader, 4);
		restart_nth(sim, leader, 1);
		restart_nth(sim, leader, 2);
		cluster_sleep(sim, T);
		restart_nth(sim, leader, 3);
		one(sim, ++number, 3);

		restart_nth(sim, leader, 4);
		cluster_restart(sim, leader);
	}
	one(sim, 1000, 5);
}

/*
 * A leader and a follower crash, and the leader returns together with a server that was
 * disconnected.
 */
static void
persist3(Sim *sim)
{
	RaftNodeId	leader;

	one(sim, 101, 3);
	leader = cluster_one_leader(sim);
	cluster_disconnect(sim, cluster_nth(sim, leader, 2));
	one(sim, 102, 2);

	cluster_crash(sim, leader);
	crash_nth(sim, leader, 1);
	cluster_connect(sim, cluster_nth(sim, leader, 2));
	cluster_restart(sim, leader);
	one(sim, 103, 2);
	restart_nth(sim, leader, 1);
	one(sim, 104, 3);
}

/* ------------------------------------------------------------- figure 8 */

/* Usually shorter than the way of a message, sometimes long enough for an election. */
static void
figure8_pause(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;

	cluster_sleep(sim, rng_percent(rng, 10) ? rng_below(rng, 500) * MS : rng_below(rng, 13) * MS);
}

/*
 * Repeats figure 8 of the paper: leaders crash soon after they have taken a command, so
 * that logs end in entries of many terms that only few servers have.
 */
static void
figure8(Sim *sim)
{
	uint32_t	up = sim->n;

	one(sim, rng_next(&sim->rng_test), 1);
	for (int i = 0; i < ROUNDS; i++)
	{
		RaftNodeId	leader = 0;

		for (RaftNodeId k = 1; k <= sim->n; k++)
			if (sim->nodes[k].up &&
				cluster_start(sim, k, cluster_number(rng_next(&sim->rng_test))).leader)
				leader = k;
		figure8_pause(sim);
		if (leader != 0)
		{
			cluster_crash(sim, leader);
			up--;
		}
		if (up < 3)
		{
			RaftNodeId	server = random_server(sim);

			if (!sim->nodes[server].up)
			{
				cluster_restart(sim, server);
				up++;
			}
		}
	}
	heal_all(sim);
	one(sim, rng_next(&sim->rng_test), 5);
}

/* The same with servers that are cut off, and a network that loses and delays messages. */
static void
figure8_unreliable(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;
	uint32_t	connected = sim->n;

	sim->network.unreliable = true;
	one(sim, rng_next(rng), 1);
	for (int i = 0; i < ROUNDS; i++)
	{
		RaftNodeId	leader = 0;

		if (i == LONG_FROM)
			sim->network.long_reordering = true;
		for (RaftNodeId k = 1; k <= sim->n; k++)
			if (cluster_start(sim, k, cluster_number(rng_next(rng))).leader &&
				sim->nodes[k].connected)
				leader = k;
		figure8_pause(sim);
		if (leader != 0 && rng_percent(rng, 50))
		{
			cluster_disconnect(sim, leader);
			connected--;
		}
		if (connected < 3)
		{
			RaftNodeId	server = random_server(sim);

			if (!sim->nodes[server].connected)
			{
				cluster_connect(sim, server);
				connected++;
			}
		}
	}
	for (RaftNodeId i = 1; i <= sim->n; i++)
		cluster_connect(sim, i);
	one(sim, rng_next(rng), 5);
}

/* ------------------------------------------------------ unreliable agree */

/* A command that is being committed at the same time as others. */
typedef struct Agreement
{
	Command		command;
	/* its number among the commands; 0 = no server has accepted it yet */
	uint64_t	number;
	RaftTime	offered;
	RaftTime	begun;
	bool		reached;
} Agreement;

/* Checks a command, and proposes it again if it was lost. */
static void
pursue(Sim *sim, Agreement *agreement)
{
	Command		there;

	if (agreement->reached)
		return;
	if (agreement->number != 0 && cluster_committed(sim, agreement->number, &there) >= 1 &&
		there.size == agreement->command.size &&
		memcmp(there.data, agreement->command.data, there.size) == 0)
	{
		agreement->reached = true;
		return;
	}
	sim_check(sim, sim->now < agreement->begun + 10 * T, "no agreement within 10 s");
	if (agreement->number != 0 && sim->now < agreement->offered + 2 * T)
		return;
	agreement->number = cluster_start_anywhere(sim, agreement->command);
	agreement->offered = sim->now;
}

/* Commits many commands at the same time, while messages are lost. */
static void
unreliable_agree(Sim *sim)
{
	Agreement	agreements[49 * 5] = {0};
	size_t		n = 0,
				reached = 0;

	sim->network.unreliable = true;
	for (uint64_t i = 1; reached < lengthof(agreements); i++)
	{
		Agreement  *own = NULL;

		for (uint64_t k = 0; k < 5 && n < lengthof(agreements); k++)
		{
			own = &agreements[n++];
			own->command = cluster_number(k < 4 ? 100 * i + k : i);
			own->begun = sim->now;
		}

		/* propose the next five when the last of these is committed */
		do
		{
			reached = 0;
			for (size_t k = 0; k < n; k++)
			{
				pursue(sim, &agreements[k]);
				reached += agreements[k].reached;
			}
			cluster_sleep(sim, 20 * MS);
		} while (own != NULL ? !own->reached : reached < n);
	}
	sim->network.unreliable = false;
	one(sim, 100, 5);
}

/* ---------------------------------------------------------------- churn */

#define CHURN_CLIENTS	3
#define CHURN_LOOKS		5

/*
 * A client of the churn tests: proposes a command, checks it five times, and remembers the result.
 */
typedef struct ChurnClient
{
	RaftTime	wake;
	uint64_t	x;
	uint64_t	number;			/* number of its command; 0 = propose the next one */
	int			looks;
} ChurnClient;

typedef struct Churn
{
	ChurnClient clients[CHURN_CLIENTS];
	uint64_t   *remembered;
	size_t		n;
	size_t		capacity;
} Churn;

static void
remember(Churn *churn, uint64_t x)
{
	if (churn->n == churn->capacity)
	{
		size_t		capacity = churn->capacity * 2 + 64;
		uint64_t   *remembered = run_alloc(capacity * sizeof(uint64_t));

		if (churn->n > 0)
			memcpy(remembered, churn->remembered, churn->n * sizeof(uint64_t));
		churn->remembered = remembered;
		churn->capacity = capacity;
	}
	churn->remembered[churn->n++] = x;
}

static bool
is_number(Command command, uint64_t number)
{
	return command.size == sizeof(number) && memcmp(command.data, &number, sizeof(number)) == 0;
}

static void
churn_offer(Sim *sim, ChurnClient *client, uint64_t me)
{
	client->x = rng_next(&sim->rng_test);
	client->looks = 0;
	for (RaftNodeId i = 1; i <= sim->n; i++)
	{
		Started		started = cluster_start(sim, i, cluster_number(client->x));

		if (started.leader)
			client->number = started.command;
	}
	if (client->number == 0)
		client->wake = sim->now + (79 + 17 * me) * MS;
}

static void
churn_client(Sim *sim, Churn *churn, uint64_t me)
{
	static const RaftTime pauses[CHURN_LOOKS] = {10 * MS, 20 * MS, 50 * MS, 100 * MS, 200 * MS};
	ChurnClient *client = &churn->clients[me];
	Command		there;

	if (client->number == 0)
		churn_offer(sim, client, me);
	if (client->number == 0)
		return;
	if (cluster_committed(sim, client->number, &there) > 0)
	{
		if (is_number(there, client->x))
			remember(churn, client->x);
		client->number = 0;
		client->wake = sim->now + 1;
	}
	else if (client->looks == CHURN_LOOKS)
		client->number = 0;
	else
		client->wake = sim->now + pauses[client->looks++];
}

/* Lets time pass while the clients work. */
static void
churn_sleep(Sim *sim, Churn *churn, RaftTime duration)
{
	RaftTime	until = sim->now + duration;

	for (;;)
	{
		uint64_t	next = 0;

		for (uint64_t i = 1; i < CHURN_CLIENTS; i++)
			if (churn->clients[i].wake < churn->clients[next].wake)
				next = i;
		if (churn->clients[next].wake >= until)
			break;
		if (churn->clients[next].wake > sim->now)
			cluster_sleep(sim, churn->clients[next].wake - sim->now);
		churn_client(sim, churn, next);
	}
	cluster_sleep(sim, until - sim->now);
}

/* Every remembered command must be in every log. */
static void
check_remembered(Sim *sim, const Churn *churn, uint64_t last)
{
	bool	   *found = run_alloc(churn->n + 1);

	for (uint64_t i = 1; i <= last; i++)
	{
		Command		there;

		cluster_wait(sim, i, sim->n, 0, &there);
		for (size_t k = 0; k < churn->n; k++)
			found[k] = found[k] || is_number(there, churn->remembered[k]);
	}
	for (size_t k = 0; k < churn->n; k++)
		if (!found[k])
			sim_fail(sim, 17, "a command that a client saw applied is lost");
}

static void
churn(Sim *sim, bool unreliable)
{
	Rng		   *rng = &sim->rng_test;
	Churn		churn = {0};

	sim->network.unreliable = unreliable;
	for (int i = 0; i < 20; i++)
	{
		RaftNodeId	server;

		if (rng_percent(rng, 20))
			cluster_disconnect(sim, random_server(sim));
		if (rng_percent(rng, 50))
		{
			server = random_server(sim);
			if (!sim->nodes[server].up)
				node_start(sim, &sim->nodes[server]);
			cluster_connect(sim, server);
		}
		if (rng_percent(rng, 20))
			cluster_crash(sim, random_server(sim));
		churn_sleep(sim, &churn, 700 * MS);
	}
	churn_sleep(sim, &churn, T);
	sim->network.unreliable = false;
	heal_all(sim);
	cluster_sleep(sim, T);
	check_remembered(sim, &churn, one(sim, rng_next(rng), 5));
}

static void
reliable_churn(Sim *sim)
{
	churn(sim, false);
}

static void
unreliable_churn(Sim *sim)
{
	churn(sim, true);
}

const SimTest ladder_c_tests[] = {
	{"persist1", "C", 3, 0, persist1},
	{"persist2", "C", 5, 0, persist2},
	{"persist3", "C", 3, 0, persist3},
	{"figure8", "C", 5, 0, figure8},
	{"unreliable_agree", "C", 5, 0, unreliable_agree},
	{"figure8_unreliable", "C", 5, 0, figure8_unreliable},
	{"reliable_churn", "C", 5, 0, reliable_churn},
	{"unreliable_churn", "C", 5, 0, unreliable_churn},
	{0}
};
