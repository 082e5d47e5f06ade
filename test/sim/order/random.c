/*-------------------------------------------------------------------------
 *
 * random.c
 *	  Servers whose sessions commit by quorum, while anything may happen between any
 *	  two steps.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "../../../src/raft/core/internal.h"
#include "world.h"

#define MAX_ENTRIES		2048
#define MAX_ROUNDS		2000	/* after the last fault, in which everything must come to rest */

/* What can happen, and how often in relation to the others. */
typedef enum Happening
{
	SESSION_GOES_ON,
	APPLIER_GOES_ON,
	WORKER_TAKES,
	LEADER_SENDS,
	LEADER_COUNTS,
	WAL_IS_FLUSHED,
	APPLIED_IS_STORED,
	ENTRIES_ARE_DROPPED,
	SNAPSHOT_IS_MADE,
	SERVER_STARTS,
	SERVER_CRASHES,
	WORKER_RESTARTS,
	SERVER_CAMPAIGNS,
	LINKS_CHANGE,
	HAPPENINGS
} Happening;

static const uint32_t usual[HAPPENINGS] = {400, 150, 80, 120, 80, 150, 8, 6, 4, 20, 2, 1, 20, 2};

void
world_init(World *world, Sim *sim, uint32_t servers, uint32_t sessions)
{
	static const Rows start = {.value = {[DUTY_A] = 1,[DUTY_B] = 1,[PARENT] = 1}};
	Oracle	   *oracle = &world->oracle;

	memset(world, 0, sizeof(*world));
	world->sim = sim;
	world->rng = &sim->rng_test;
	world->n = servers;
	world->n_sessions = sessions;
	oracle->capacity = MAX_ENTRIES;
	oracle->entries = run_alloc(MAX_ENTRIES * sizeof(Entry));
	oracle->rows = run_alloc(MAX_ENTRIES * sizeof(Rows));
	oracle->ids = run_alloc(MAX_ENTRIES);
	oracle->last = 1;
	oracle->rows[1] = start;
	for (uint32_t i = 1; i <= servers; i++)
	{
		Server	   *server = &world->servers[i];

		server->id = (RaftNodeId) i;
		server->term = 1;
		server->database.next = 1;
		server->order = run_alloc(raft_commit_order_size(sessions));
		for (uint32_t s = 0; s < sessions; s++)
			server->sessions[s].number = s;
		server_install(server, &start, 0, (Applied) {1, 0}, (Entry) {.term = 1});
		server_start(world, server);
	}
}

/*
 * Returns true if the session's next step takes long.  Some clients think before they continue, and
 * two-phase commit waits for the disk.
 */
static bool
is_delayed(const Session *session)
{
	if (session->kind != RAFT_PENDING_COMMIT && session->step > SESSION_WAITS)
		return session->transaction != NULL && session->transaction->number % 8 == 0;
	return session->slow && session->step < SESSION_GIVES;
}

static void
session_goes_on(World *world, Server *server)
{
	Session    *session = &server->sessions[rng_below(world->rng, world->n_sessions)];

	if (session->step != SESSION_IDLE)
	{
		if (!is_delayed(session) || rng_percent(world->rng, 2))
			session_step(world, server, session);
	}
	else if (server->order->lifted || rng_percent(world->rng, 5))
		session_begin(world, server, session);
}

static Server *
leader_of(World *world)
{
	Server	   *leader = NULL;

	for (uint32_t i = 1; i <= world->n; i++)
		if (world->servers[i].leads && (leader == NULL || world->servers[i].term > leader->term))
			leader = &world->servers[i];
	return leader;
}

static bool
hears_leader(const World *world, uint32_t links)
{
	for (uint32_t i = 1; i <= world->n; i++)
		if (world->servers[i].leads && (links & (1u << i)) != 0)
			return true;
	return false;
}

/* One thing happens to a server, which is up unless it starts. */
static void
happen(World *world, Happening what, Server *server, uint32_t links)
{
	Rng		   *rng = world->rng;
	Server	   *other = &world->servers[rng_between(rng, 1, world->n)];
	bool		linked = (links & (1u << server->id)) != 0 && (links & (1u << other->id)) != 0 &&
		other != server && other->up;
	Database   *database = &server->database;

	switch (what)
	{
		case SESSION_GOES_ON:
			session_goes_on(world, server);
			break;
		case APPLIER_GOES_ON:
			applier_step(world, server);
			break;
		case WORKER_TAKES:
			server_take(world, server);
			break;
		case LEADER_SENDS:
			if (server->leads && linked)
				server_send(world, server, other, (uint32_t) rng_below(rng, 5));
			break;
		case LEADER_COUNTS:
			if (server->leads)
				server_count(world, server);
			break;
		case WAL_IS_FLUSHED:
			database_flush(database, rng_percent(rng, 80) ? database->written :
						   rng_between(rng, database->flushed, database->written));
			server_publish(world, server);
			break;
		case APPLIED_IS_STORED:
			applier_store(server);
			break;
		case ENTRIES_ARE_DROPPED:
			server_drop_entries(server);
			break;
		case SNAPSHOT_IS_MADE:
			(void) server_find_applied(world, server);
			if (linked && !server->leads && server_needs_copy(server, other))
				server_copy(world, server, other);
			break;
		case SERVER_CRASHES:
			server_crash(world, server, rng_between(rng, database->flushed, database->written));
			break;
		case WORKER_RESTARTS:
			server_restart_worker(world, server);
			break;
		case SERVER_CAMPAIGNS:
			/* seldom against a leader that the others hear */
			if ((links & (1u << server->id)) != 0 &&
				(!hears_leader(world, links) || rng_percent(rng, 10)))
				server_campaign(world, server, links);
			break;
		case SERVER_STARTS:
		case LINKS_CHANGE:
		case HAPPENINGS:
			break;
	}
}

/* Most of the work is done where the leader is. */
static Server *
draw_server(World *world, Happening what)
{
	Server	   *leader = leader_of(world);

	if (what <= LEADER_COUNTS && leader != NULL && rng_percent(world->rng, 70))
		return leader;
	return &world->servers[rng_between(world->rng, 1, world->n)];
}

static Happening
draw(Rng *rng, const uint32_t *weights, uint32_t total)
{
	uint64_t	drawn = rng_below(rng, total);
	Happening	what = 0;

	while (drawn >= weights[what])
		drawn -= weights[what++];
	return what;
}

static void
run_with_faults(World *world)
{
	Rng		   *rng = world->rng;
	uint32_t	weights[HAPPENINGS];
	uint32_t	total = 0;
	uint32_t	links = UINT32_MAX;

	/* each run has its own character: some things happen seldom, often, or never */
	for (Happening what = 0; what < HAPPENINGS; what++)
	{
		static const uint32_t factors[] = {0, 1, 3, 3, 3, 6};
		bool		is_fault = what >= SERVER_CRASHES;

		weights[what] = usual[what] * factors[rng_between(rng, is_fault ? 0 : 1,
														  lengthof(factors) - 1)];
		total += weights[what];
	}
	world->fail_percent = (uint32_t) rng_below(rng, world->twophase_percent > 0 ? 20 : 5);
	world->interrupt_permille = (uint32_t) rng_below(rng, 8);

	for (uint64_t steps = rng_between(rng, 200, 3000); steps > 0; steps--)
	{
		Happening	what = draw(rng, weights, total);
		Server	   *server = draw_server(world, what);

		world->sim->now += MS;
		world->sim->sched.handled++;
		if (what == LINKS_CHANGE)
			links = rng_percent(rng, 50) ? UINT32_MAX : (uint32_t) rng_next(rng);
		else if (server->up)
			happen(world, what, server, links);
		else if (what == SERVER_STARTS)
			server_start(world, server);
		oracle_check_locks(world, server);
	}
}

/* --- after the last fault --- */

static bool
is_at_rest(const World *world, const Server *leader)
{
	for (uint32_t i = 1; i <= world->n; i++)
	{
		const Server *server = &world->servers[i];

		if (server->order->visible != leader->last || server->applying != 0 ||
			server->n_queued > 0 || server->n_taken > 0)
			return false;
		for (uint32_t s = 0; s < world->n_sessions; s++)
			if (server->sessions[s].step != SESSION_IDLE)
				return false;
	}
	return leader->order->lifted;
}

/* Lets every process of these servers, one bit each, take a step.  "leader" can be NULL. */
static void
run_round(World *world, Server *leader, uint32_t servers)
{
	for (uint32_t i = 1; i <= world->n; i++)
	{
		Server	   *server = &world->servers[i];

		if ((servers & (1u << i)) == 0)
			continue;
		for (uint32_t s = 0; s < world->n_sessions; s++)
			session_step(world, server, &server->sessions[s]);
		server_take(world, server);
		applier_step(world, server);
		oracle_check_locks(world, server);
		database_flush(&server->database, server->database.written);
		server_publish(world, server);
		if (leader == NULL || server == leader)
			continue;
		server_send(world, leader, server, UINT32_MAX);
		if (server_needs_copy(server, leader))
			server_copy(world, server, leader);
	}
	if (leader != NULL)
		server_count(world, leader);
}

/* Lets every process continue until nothing is left to do. */
static Server *
come_to_rest(World *world)
{
	for (int round = 0; round < MAX_ROUNDS; round++)
	{
		Server	   *leader = leader_of(world);

		if (leader != NULL && is_at_rest(world, leader))
			return leader;
		if (leader == NULL)
			server_campaign(world, &world->servers[1 + (uint32_t) round % world->n], UINT32_MAX);
		run_round(world, leader, UINT32_MAX);
	}
	sim_fail(world->sim, 0, "the group does not come to rest");
}

static bool
has_committed(const World *world, uint64_t since)
{
	for (uint64_t i = since; i < world->transactions; i++)
		if (world->all[i]->told == TOLD_COMMITTED)
			return true;
	return false;
}

/* Prepares a transaction under this gid, without faults. */
static void
prepare_one(World *world, Server *leader, Key gid)
{
	Session    *session = &leader->sessions[0];

	for (int attempt = 0; stored_transaction(world, leader, gid) == NULL; attempt++)
	{
		sim_check(world->sim, attempt < MAX_ROUNDS, "no transaction is prepared");
		do
			session_begin(world, leader, session);
		while (session->kind != RAFT_PENDING_PREPARE);
		session->gid = gid;
		come_to_rest(world);
	}
}

/* Decides the prepared transactions that are left.  Each must need only one attempt. */
static void
decide_all(World *world, Server *leader)
{
	for (Key gid = GID_A; gid <= GID_C; gid++)
	{
		if (stored_transaction(world, leader, gid) == NULL)
			continue;
		twophase_begin_decision(&leader->sessions[0], gid);
		come_to_rest(world);
		sim_check(world->sim, stored_transaction(world, leader, gid) == NULL,
				  "a prepared transaction cannot be decided");
	}
}

/* Whatever has happened, nothing is lost, and the group takes transactions again. */
static void
run_and_check(Sim *sim, bool has_twophase)
{
	static World world;
	uint64_t	before;

	world_init(&world, sim, rng_percent(&sim->rng_test, 80) ? 3 : 5,
			   (uint32_t) rng_between(&sim->rng_test, has_twophase ? 3 : 1, MAX_SESSIONS));
	if (has_twophase)
	{
		come_to_rest(&world);
		world.twophase_percent = (uint32_t) rng_between(world.rng, 30, 100);
		world.no_room_percent = 25 * (uint32_t) rng_below(world.rng, 3);
		world.cancel_permille = 15 * (uint32_t) rng_below(world.rng, 3);
		prepare_one(&world, leader_of(&world), GID_A);
	}
	run_with_faults(&world);

	sim_trace(sim, "no more faults");
	world.calm = true;
	for (uint32_t i = 1; i <= world.n; i++)
		if (!world.servers[i].up)
			server_start(&world, &world.servers[i]);
	decide_all(&world, come_to_rest(&world));
	world.twophase_percent = 0;
	before = world.transactions;
	for (int attempt = 0; !has_committed(&world, before); attempt++)
	{
		Server	   *leader = leader_of(&world);

		sim_check(sim, attempt < 100, "no transaction commits any more");
		session_begin(&world, leader, &leader->sessions[0]);
		come_to_rest(&world);
	}
	oracle_finish(&world);
}

static void
commits_by_quorum(Sim *sim)
{
	run_and_check(sim, false);
}

static void
prepared_transactions_end_once(Sim *sim)
{
	run_and_check(sim, true);
}

/* Two decisions and two other transactions share a commit group, during which the leader crashes. */
static void
local_prepared_commit_side_by_side(Sim *sim)
{
	static World world;
	Server	   *leader = &world.servers[1];
	Database   *database = &leader->database;

	world_init(&world, sim, 3, MAX_SESSIONS);
	world.calm = true;
	world.twophase_percent = 20;
	come_to_rest(&world);
	prepare_one(&world, leader, GID_A);
	prepare_one(&world, leader, GID_B);
	twophase_begin_decision(&leader->sessions[0], GID_A);
	twophase_begin_decision(&leader->sessions[1], GID_B);
	for (int steps = 0; steps < 100; steps++)
		session_goes_on(&world, leader);
	for (int round = 0; round < 3; round++)
		run_round(&world, leader, UINT32_MAX);

	world.calm = false;
	world.fail_percent = 10;
	for (uint64_t steps = rng_below(world.rng, 30); steps > 0; steps--)
		happen(&world, rng_percent(world.rng, 80) ? SESSION_GOES_ON : APPLIER_GOES_ON, leader, 0);
	server_crash(&world, leader, rng_between(world.rng, database->flushed, database->written));
	server_start(&world, leader);
	world.calm = true;
	decide_all(&world, come_to_rest(&world));
	oracle_finish(&world);
}

/* Too rare to be drawn: one leader truncates a waiting session's entry, and the next restores it. */
static void
entry_returns_to_its_session(Sim *sim)
{
	static World world;
	Server	   *s = world.servers;
	Session    *session = &s[1].sessions[0];

	world_init(&world, sim, 5, 1);
	world.calm = true;
	come_to_rest(&world);
	while (session->step != SESSION_WAITS)
	{
		if (session->step == SESSION_IDLE)
			session_begin(&world, &s[1], session);
		session_step(&world, &s[1], session);
	}
	server_take(&world, &s[1]);
	server_take(&world, &s[1]);
	server_send(&world, &s[1], &s[2], UINT32_MAX);
	server_campaign(&world, &s[3], 1u << 3 | 1u << 4 | 1u << 5);
	server_send(&world, &s[3], &s[1], UINT32_MAX);
	sim_check(sim, s[1].log[s[1].last].transaction == NULL, "the entry is not truncated");
	server_campaign(&world, &s[2], 1u << 2 | 1u << 4 | 1u << 5);
	come_to_rest(&world);
	sim_check(sim, has_committed(&world, 0), "the session has not committed");
	oracle_finish(&world);
}

/* Too rare to be drawn: a session has made its local prepared transaction, and stalls until a snapshot is installed. */
static void
snapshot_overtakes_new_local_prepared(Sim *sim)
{
	static World world;
	Server	   *s = world.servers;
	Session    *session = &s[1].sessions[0];

	world_init(&world, sim, 3, 1);
	world.calm = true;
	world.twophase_percent = 100;
	come_to_rest(&world);
	for (int round = 0; session->kind != RAFT_PENDING_PREPARE || session->step != SESSION_FINISHES; round++)
	{
		sim_check(sim, round < MAX_ROUNDS, "no transaction is prepared");
		if (session->step == SESSION_IDLE)
			session_begin(&world, &s[1], session);
		run_round(&world, &s[1], UINT32_MAX);
	}
	server_campaign(&world, &s[2], UINT32_MAX);
	for (int round = 0; s[1].installed == 0; round++)
	{
		sim_check(sim, round < MAX_ROUNDS, "no snapshot is installed");
		run_round(&world, &s[2], 1u << 2 | 1u << 3);
		server_copy(&world, &s[1], &s[2]);
	}
	applier_step(&world, &s[1]);
	decide_all(&world, come_to_rest(&world));
	oracle_finish(&world);
}

const SimTest order_tests[] = {
	{"entry_returns_to_its_session", "order", 0, 0, entry_returns_to_its_session},
	{"snapshot_overtakes_new_local_prepared", "order", 0, 5, snapshot_overtakes_new_local_prepared},
	{"commits_by_quorum", "order", 0, 0, commits_by_quorum},
	{"prepared_transactions_end_once", "order", 0, 0, prepared_transactions_end_once},
	{"local_prepared_commit_side_by_side", "order", 0, 0, local_prepared_commit_side_by_side},
	{NULL, NULL, 0, 0, NULL}
};
