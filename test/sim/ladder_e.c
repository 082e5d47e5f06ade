/*-------------------------------------------------------------------------
 *
 * ladder_e.c
 *	  Ladder E: clients.  Any server takes their commands and reads, and passes them to
 *	  the leader; each command is executed once, and each read sees all that came before.
 *
 *-------------------------------------------------------------------------
 */
#include "clients.h"

#define KEY			0
#define LEASE		(300 * MS)
#define PATIENCE	(500 * MS)

/* Starts n servers and so many clients that work all the time. */
static void
begin(Sim *sim, uint32_t n, uint32_t clients, RaftTime lease)
{
	cluster_prepare(sim, n);
	sim->settings.clients = clients;
	sim->settings.client_pause = 20 * MS;
	sim->settings.client_timeout = PATIENCE;
	sim->settings.client_keys = MACHINE_KEYS;
	sim->settings.client_gives_up_percent = 10;
	sim->settings.client_index_percent = 100;
	sim->settings.core.lease = lease;
	cluster_boot(sim);
	clients_start(sim);
}

static void
must_write(Sim *sim, RaftNodeId home, uint64_t value)
{
	sim_check(sim, clients_call(sim, home, OP_WRITE, KEY, value).status == OP_OK,
			  "node %u does not write %llu", home, ULL(value));
}

static void
must_read(Sim *sim, RaftNodeId home, uint64_t value)
{
	Operation	read = clients_call(sim, home, OP_READ, KEY, 0);

	sim_check(sim, read.status == OP_OK, "node %u does not read", home);
	sim_check(sim, read.result == value, "node %u reads %llu, not %llu", home, ULL(read.result),
			  ULL(value));
}

/* Servers fail, messages are lost and arrive twice, and clients try again. */
static void
exactly_once(Sim *sim)
{
	begin(sim, 5, 4, 0);
	sim->network.unreliable = true;
	sim->network.duplicate_percent = 20;
	for (int i = 0; i < 10; i++)
	{
		RaftNodeId	victim = (RaftNodeId) rng_between(&sim->rng_test, 1, sim->n);

		if (rng_percent(&sim->rng_test, 50))
			cluster_crash(sim, victim);
		else
			cluster_disconnect(sim, victim);
		cluster_sleep(sim, rng_below(&sim->rng_test, T));
		if (!sim->nodes[victim].up)
			cluster_restart(sim, victim);
		cluster_connect(sim, victim);
	}
	sim->network.unreliable = false;
	sim->network.duplicate_percent = 0;
	cluster_one_leader(sim);
	clients_finish(sim, true);
}

/*
 * Every server takes commands.  If the leader's log is full, it says so, and the command is not
 * executed later.
 */
static void
forwarded(Sim *sim)
{
	uint64_t	value = 100;
	RaftNodeId	leader;

	begin(sim, 3, 0, 0);
	leader = cluster_one_leader(sim);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		must_write(sim, i, ++value);
	sim_check(sim, sim->history.commands == sim->n, "%llu commands are committed instead of %u",
			  ULL(sim->history.commands), sim->n);

	sim->nodes[leader].log_capacity = 1;
	sim_check(sim, clients_call(sim, cluster_nth(sim, leader, 1), OP_WRITE, KEY,
								++value).status == OP_FAILED,
			  "a full log takes a command, or nobody is told");
	sim->nodes[leader].log_capacity = 0;

	/* the leader dies with what it was sent, or before it arrives */
	sim->nodes[leader].crash_in = rng_between(&sim->rng_test, 1, 8);
	clients_call(sim, cluster_nth(sim, leader, 1), OP_WRITE, KEY, ++value);
	cluster_crash(sim, leader);
	cluster_one_leader(sim);
	must_write(sim, cluster_nth(sim, leader, 1), ++value);
	must_write(sim, cluster_nth(sim, leader, 2), ++value);
	cluster_restart(sim, leader);
	clients_finish(sim, true);
}

/* Every server reads what was written before.  A leader that is cut off reads nothing. */
static void
read_index(Sim *sim)
{
	RaftNodeId	leader;

	begin(sim, 3, 0, 0);
	for (uint64_t value = 101; value <= 105; value++)
	{
		leader = cluster_one_leader(sim);
		must_write(sim, leader, 2 * value);
		for (RaftNodeId i = 1; i <= sim->n; i++)
			must_read(sim, i, 2 * value);

		cluster_disconnect(sim, leader);
		sim_check(sim, clients_call(sim, leader, OP_READ, KEY, 0).status != OP_OK,
				  "node %u reads although it is alone", leader);
		cluster_one_leader(sim);
		must_write(sim, cluster_nth(sim, leader, 1), 2 * value + 1);
		cluster_connect(sim, leader);
		cluster_one_leader(sim);
		must_read(sim, leader, 2 * value + 1);
	}
	clients_finish(sim, true);
}

/* While the leader has a lease, reading there costs nothing.  A lease that is over is not used. */
static void
lease(Sim *sim)
{
	begin(sim, 3, 0, LEASE);
	for (uint64_t value = 101; value <= 105; value++)
	{
		RaftNodeId	leader = cluster_one_leader(sim);
		RaftTime	before;
		Operation	read;

		must_write(sim, leader, 2 * value);
		cluster_sleep(sim, T / 2);
		before = sim->now;
		must_read(sim, leader, 2 * value);
		sim_check(sim, sim->now <= before + MS, "with a lease, a read takes %llu us",
				  ULL(sim->now - before));

		/*
		 * the process stops, perhaps while it has the lease, and its clients continue; perhaps it
		 * is also cut off
		 */
		sim->nodes[leader].paused_until = sim->now + 3 * T;
		if (value % 2 == 0)
			cluster_disconnect(sim, leader);
		cluster_sleep(sim, rng_below(&sim->rng_test, LEASE));
		clients_call(sim, leader, OP_READ, KEY, 0);
		cluster_sleep(sim, 2 * T);
		must_write(sim, cluster_nth(sim, leader, 1), 2 * value + 1);
		read = clients_call(sim, leader, OP_READ, KEY, 0);
		sim_check(sim, read.status != OP_OK || read.result == 2 * value + 1,
				  "node %u uses a lease that is over", leader);
		cluster_connect(sim, leader);
		cluster_sleep(sim, 2 * T);
		must_read(sim, leader, 2 * value + 1);
	}
	clients_finish(sim, true);
}

/*
 * A follower has promised not to vote, and the leader relies on that.  It restarts, and another
 * node, which does not hear the leader, asks for its vote.  Invariant 18 must hold.
 */
static void
lease_restart(Sim *sim)
{
	begin(sim, 3, 0, LEASE);
	for (int i = 0; i < 10; i++)
	{
		RaftNodeId	leader = cluster_one_leader(sim);
		RaftNodeId	other = cluster_nth(sim, leader, 1);
		Node	   *follower = &sim->nodes[cluster_nth(sim, leader, 2)];

		sim->network.enabled[leader][other] = sim->network.enabled[other][leader] = false;
		cluster_sleep(sim, LEASE + rng_below(&sim->rng_test, T));
		sim->network.enabled[leader][follower->id] = sim->network.enabled[follower->id][leader] =
			false;
		node_crash(sim, follower);
		node_start(sim, follower);
		cluster_sleep(sim, LEASE);
		cluster_connect(sim, leader);
	}
	clients_finish(sim, true);
}

const SimTest ladder_e_tests[] = {
	{"exactly_once", "E", 0, 0, exactly_once},
	{"forwarded", "E", 0, 0, forwarded},
	{"read_index", "E", 0, 0, read_index},
	{"lease", "E", 0, 0, lease},
	{"lease_restart", "E", 0, 0, lease_restart},
	{0}
};
