/*-------------------------------------------------------------------------
 *
 * proposals_test.c
 *	  Tests server/proposal/proposals.c and server/proposal/slots.c: whatever happens to a command, its
 *	  client gets the correct outcome, and no client waits forever.
 *
 * One process plays several clients, a node worker with its log, and an applier, in an
 * order that depends on a seed.  They also act while another one is at one of its stop
 * points, in the middle of an operation.
 *
 * The test checks two things.  Each client gets the outcome that its slot should have
 * after everything that has happened.  And at the end, when the whole log has been
 * applied, all these outcomes were correct.
 *
 *-------------------------------------------------------------------------
 */
#include "host_test.h"

#include "common/pg_prng.h"
#include "fmgr.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "server/proposal/proposals.h"
#include "util/queue.h"
#include "util/injection_point.h"

#define CLIENTS			6
#define MAX_PROPOSALS	20000
#define MAX_LOG			40000
#define SELF			1		/* id of this node; 2 is another node */
#define MAX_TAKEN		16
#define MAX_DEPTH		2		/* nested actions at injection points */
#define LAST_BYTE		0x5a	/* of each command, which starts with its number */

/* A command, and everything that has happened to it. */
typedef struct Proposal
{
	uint32		number;
	uint32		size;
	uint8		kind;
	RaftWaitMode mode;
	bool		taken;
	RaftIndex	index;			/* in the log; 0 = not there */
	RaftTerm	term;
	int			applied;		/* how often */
	int			sqlstate;		/* of its result */
	bool		told;
	RaftOutcome outcome;		/* that its client got */
} Proposal;

typedef struct Entry
{
	RaftTerm	term;
	RaftOrigin	origin;			/* node 0: a no-op */
	Proposal   *proposal;		/* NULL = another node's */
} Entry;

typedef struct Client
{
	int			number;			/* of its slot */
	Latch		latch;
	Proposal   *proposal;		/* for which it waits; NULL = none */
	RaftOutcome expected;		/* PENDING = not settled yet */
	bool		busy;			/* in the middle of an operation */
} Client;

typedef struct World
{
	pg_prng_state random;
	RaftGroup  *group;
	void	   *slots;			/* takes the place of the server's array of slots */
	RaftSlots  *other_group;	/* has no commands of ours, and must not touch them */
	Client		clients[CLIENTS];
	Proposal   *proposals;
	uint32		n_proposals;

	bool		open;			/* there is a node worker */
	bool		leads;
	RaftTerm	term;
	Entry	   *log;			/* entry i in log[i] */
	RaftIndex	last;
	RaftIndex	noop;			/* of this term, which must be committed before anything else */
	RaftIndex	commit;
	RaftIndex	applied;

	bool		node_busy;		/* the node worker is in the middle of an operation */
	bool		applier_busy;	/* same for the applier */
	int			depth;
	char	   *wrong;			/* what has failed first; NULL = nothing */
} World;

static World *world = NULL;		/* for the injection points */

static uint32
draw(uint32 n)
{
	return (uint32) pg_prng_uint64_range(&world->random, 0, n - 1);
}

static void
expect(bool holds, const char *what)
{
	if (!holds && world->wrong == NULL)
		world->wrong = pstrdup(what);
}

/* --- clients --- */

typedef struct Identity
{
	int			slot;
	Latch	   *latch;
} Identity;

/* Makes this process play that backend, and returns its previous identity. */
static Identity
become(Identity other)
{
	Identity	before = {raft_my_backend_slot(), MyLatch};

	raft_play_backend(other.slot);
	MyLatch = other.latch;
	return before;
}

static Identity
become_client(Client *client)
{
	return become((Identity) {client->number, &client->latch});
}

/* Returns the error message of a command, which is long and has multibyte characters. */
static const char *
message_of(const Proposal *proposal)
{
	static char text[800];
	int			length = snprintf(text, sizeof(text), "command %u failed: ", proposal->number);

	for (uint32 i = 0; i < proposal->number % 350; i++)
		length += snprintf(text +length, sizeof(text) - length, "\303\274");
	return text;
}

static void
check_message(const Proposal *proposal, const char *told)
{
	const char *wanted = message_of(proposal);
	size_t		room = sizeof(((RaftProposalResult *) NULL)->message) - 1;

	expect(strncmp(told, wanted, strlen(told)) == 0, "another command's error");
	expect(strlen(told) >= Min(strlen(wanted), room - 1), "an error was cut off too early");
	expect(pg_verifymbstr(told, (int) strlen(told), true),
		   "an error ends in the middle of a character");
}

static void
put(Client *client)
{
	Proposal   *proposal = &world->proposals[world->n_proposals];
	uint32		size = sizeof(uint32) + 1 + (draw(10) == 0 ? draw(300000) : draw(200));
	char	   *data;
	Identity	me;
	RaftPut		result;

	if (world->n_proposals == MAX_PROPOSALS)
		return;
	*proposal = (Proposal) {.number = world->n_proposals, .size = size,
		.kind = draw(20) == 0 ? RAFT_ENTRY_CONFIG : RAFT_ENTRY_COMMAND,
							.mode = draw(4) == 0 ? RAFT_WAIT_PLACED : RAFT_WAIT_APPLIED};
	data = palloc0(size);
	memcpy(data, &proposal->number, sizeof(uint32));
	data[size - 1] = LAST_BYTE;

	me = become_client(client);
	result = raft_proposals_put(world->group, proposal->kind, data, size, proposal->mode, 0);
	become(me);
	pfree(data);
	expect((result == RAFT_PUT_CLOSED) == !world->open,
		   "a command is taken without a node worker, or refused with one");
	if (result != RAFT_PUT_QUEUED)
		return;
	world->n_proposals++;
	client->proposal = proposal;
	client->expected = RAFT_OUTCOME_PENDING;
	ResetLatch(&client->latch);
}

/* The client gets its outcome, or stops waiting. */
static void
leave(Client *client)
{
	Proposal   *proposal = client->proposal;
	RaftOutcome expected = client->expected;
	RaftProposalResult result;
	Identity	me;

	if (expected == RAFT_OUTCOME_PENDING)
		expected = proposal->taken ? RAFT_OUTCOME_UNKNOWN : RAFT_OUTCOME_NO_LEADER;
	client->proposal = NULL;	/* what happens to it at an injection point is too late */
	client->busy = true;
	me = become_client(client);
	raft_slot_leave(world->group->slots, &result);
	become(me);
	client->busy = false;

	expect(result.outcome == expected, "a client is told another outcome");
	if (raft_outcome_handed_over(result.outcome) || result.outcome == RAFT_OUTCOME_SUPERSEDED)
		expect(result.index == proposal->index && result.term == proposal->term,
			   "a client is told another place");
	else
		expect(result.index == 0, "a command that is nowhere has a place");
	if (result.outcome == RAFT_OUTCOME_FAILED)
	{
		expect(result.sqlstate == proposal->sqlstate,
			   "a client is told another command's SQLSTATE");
		check_message(proposal, result.message);
	}
	proposal->told = true;
	proposal->outcome = result.outcome;
}

static bool
is_settled(Client *client)
{
	Identity	me = become_client(client);
	bool		settled = raft_slot_is_settled(world->group->slots);

	become(me);
	return settled;
}

static void
act_client(void)
{
	Client	   *client = &world->clients[draw(CLIENTS)];

	if (client->busy)
		return;
	if (client->proposal == NULL)
		put(client);
	else if (is_settled(client) || draw(12) == 0)	/* timeout, cancel, or end of the session */
		leave(client);
}

/* Returns the client that still waits for a command, NULL if there is none. */
static Client *
client_of(const Proposal *proposal)
{
	for (int i = 0; i < CLIENTS; i++)
	{
		if (proposal != NULL && world->clients[i].proposal == proposal)
			return &world->clients[i];
	}
	return NULL;
}

static void
settle(const Proposal *proposal, RaftOutcome outcome)
{
	Client	   *client = client_of(proposal);

	if (client != NULL && client->expected == RAFT_OUTCOME_PENDING)
		client->expected = outcome;
}

/* --- the node worker --- */

static void act_others(void);

static void
append(Proposal *proposal, const RaftOrigin *origin)
{
	world->log[++world->last] = (Entry) {.term = world->term, .origin = *origin,
										 .proposal = proposal};
}

static void
append_noop(void)
{
	append(NULL, &(RaftOrigin) {0});
	world->noop = world->last;
}

static void end_node(void);

/*
 * Refuses a command that was taken, or appends it to the log.  Returns false if the worker has
 * exited before it could report that.
 */
static bool
place(const RaftTaken *taken, Proposal *proposal)
{
	RaftOutcome refusal = draw(10) == 0 ? RAFT_OUTCOME_LOG_FULL : RAFT_OUTCOME_PENDING;
	bool		ends = draw(200) == 0;

	if (refusal != RAFT_OUTCOME_PENDING && proposal->kind == RAFT_ENTRY_CONFIG)
		refusal = RAFT_OUTCOME_OUTDATED;
	if (!world->leads)
		refusal = RAFT_OUTCOME_NOT_LEADER;
	if (refusal != RAFT_OUTCOME_PENDING)
	{
		raft_slot_refused(world->group->slots, &taken->origin, refusal, 2);
		settle(proposal, refusal);
		return true;
	}
	append(proposal, &taken->origin);
	if (ends)
	{
		end_node();
		return false;
	}
	proposal->index = world->last;
	proposal->term = world->term;
	raft_slot_placed(world->group->slots, &taken->origin, world->last, world->term);
	if (proposal->mode == RAFT_WAIT_PLACED)
		settle(proposal, RAFT_OUTCOME_PLACED);
	return true;
}

static Proposal *
find_taken(const RaftTaken *taken)
{
	uint32		number;

	memcpy(&number, taken->data, sizeof(number));
	expect(number < world->n_proposals, "a command that nobody has proposed");
	return &world->proposals[world->wrong ? 0 : number];
}

static bool
is_whole(const RaftTaken *taken, const Proposal *proposal)
{
	return taken->size == proposal->size && taken->data[taken->size - 1] == LAST_BYTE;
}

static void
take(void)
{
	RaftTaken	taken[MAX_TAKEN];
	int			n = raft_proposals_take(world->group, taken, 1 + (int) draw(MAX_TAKEN), 100000);

	for (int i = 0; i < n && world->wrong == NULL; i++)
	{
		Proposal   *proposal = find_taken(&taken[i]);

		expect(taken[i].kind == proposal->kind && (n == 1 || proposal->kind == RAFT_ENTRY_COMMAND),
			   "a configuration is taken with commands");
		expect(!proposal->taken && !proposal->told,
			   "a command is taken twice, or though it was withdrawn");
		proposal->taken = true;
	}
	for (int i = 0; i < n && world->wrong == NULL; i++)
	{
		Proposal   *proposal = find_taken(&taken[i]);

		act_others();
		expect(is_whole(&taken[i], proposal), "a command that was taken is overwritten");
		if (!place(&taken[i], proposal))
			return;
	}
	raft_proposals_done(world->group);
}

/* Starts a new term, with this node or another one as leader, whose log may be shorter. */
static void
change_term(void)
{
	world->term++;
	world->leads = draw(2) == 0;
	if (!world->leads && draw(2) == 0)
		world->last = world->commit + draw((uint32) (world->last - world->commit + 1));
	append_noop();
	for (uint32 n = world->leads ? 0 : draw(4); n > 0; n--)
		append(NULL, &(RaftOrigin) {.node = 2,.slot = (uint32) world->clients[0].number,.serial =
									draw(10)});
}

static void
advance_commit(void)
{
	RaftIndex	upto = world->noop + draw((uint32) (world->last - world->noop + 1));

	world->commit = Max(world->commit, upto);
}

static void
start_node(void)
{
	world->group->boot_count++;
	raft_proposals_open(world->group);
	world->open = true;
	change_term();
}

static void
end_node(void)
{
	world->open = false;
	raft_proposals_abandon(world->group);
	for (int i = 0; i < CLIENTS; i++)
	{
		Client	   *client = &world->clients[i];

		if (client->proposal != NULL)
			settle(client->proposal,
				   client->proposal->taken ? RAFT_OUTCOME_UNKNOWN : RAFT_OUTCOME_STOPPED);
	}
}

/* Simulates a crash of the server: shared memory is new, the clients are gone, the log remains. */
static void
crash(void)
{
	raft_proposals_shmem_init(world->group->queue);
	raft_slots_part.init(world->group->slots);
	raft_slots_part.init_backends(memset(world->slots, 0, MaxBackends * raft_slots_part.backend_size));
	for (int i = 0; i < CLIENTS; i++)
		world->clients[i].proposal = NULL;
	world->open = false;
}

static void
act_node(void)
{
	uint32		drawn = draw(100);

	world->node_busy = true;
	if (!world->open)
		start_node();
	else if (drawn < 55)
		take();
	else if (drawn < 90)
		advance_commit();
	else if (drawn < 98)
		change_term();
	else if (drawn < 99 || world->depth > 0)
		end_node();
	else
		crash();
	world->node_busy = false;
}

/* --- the applier --- */

/* Applies an entry in the database; its client does not know that yet. */
static void
apply(Entry *entry)
{
	Proposal   *proposal = entry->proposal;

	if (proposal == NULL)
		return;
	proposal->applied++;
	proposal->sqlstate = proposal->number % 3 == 0 ? ERRCODE_CHECK_VIOLATION : 0;
}

static void
tell(RaftIndex index)
{
	const Entry *entry = &world->log[index];
	const Proposal *proposal = entry->proposal;

	if (entry->origin.node == 0)
	{
		raft_slots_supersede(world->group->slots, entry->term);
		for (int i = 0; i < CLIENTS; i++)
		{
			const Proposal *waiting = world->clients[i].proposal;

			if (waiting != NULL && waiting->index != 0 && waiting->term < entry->term)
				settle(waiting, RAFT_OUTCOME_SUPERSEDED);
		}
	}
	else if (entry->origin.node == SELF)
	{
		raft_slot_applied(world->group->slots, &entry->origin, index, entry->term,
						  proposal->sqlstate,
						  proposal->sqlstate != 0 ? message_of(proposal) : NULL);
		settle(proposal, proposal->sqlstate != 0 ? RAFT_OUTCOME_FAILED : RAFT_OUTCOME_APPLIED);
	}
}

/* An error after the commit: the outcomes of the commands are lost. */
static void
forget(void)
{
	raft_slots_results_lost(world->group->slots, world->applied);
	for (int i = 0; i < CLIENTS; i++)
	{
		const Proposal *waiting = world->clients[i].proposal;

		if (waiting != NULL && waiting->index != 0 && waiting->index <= world->applied)
			settle(waiting, RAFT_OUTCOME_UNKNOWN);
	}
}

static void
act_applier(void)
{
	RaftIndex	first = world->applied + 1;
	RaftIndex	last = first + draw(8);

	last = Min(last, world->commit);
	if (first > last)
		return;
	world->applier_busy = true;
	for (RaftIndex i = first; i <= last; i++)
		apply(&world->log[i]);
	world->applied = last;
	if (draw(40) == 0)
		forget();
	else
	{
		for (RaftIndex i = first; i <= last; i++)
			tell(i);
	}
	world->applier_busy = false;
}

/* --- the run --- */

static void
act(void)
{
	uint32		drawn = draw(100);

	if (drawn < 60)
		act_client();
	else if (drawn < 80 && !world->node_busy)
		act_node();
	else if (drawn >= 80 && !world->applier_busy)
		act_applier();
}

/* Called at injection points, while a process is in the middle of an operation. */
static void
act_others(void)
{
	if (world->depth == MAX_DEPTH)
		return;
	world->depth++;
	for (uint32 n = draw(4); n > 0; n--)
		act();
	world->depth--;
}

static void
at_injection_point(const char *name)
{
	(void) name;
	act_others();
}

/* Checks that clients were woken if and only if their commands are settled. */
static void
check_clients(void)
{
	for (int i = 0; i < CLIENTS; i++)
	{
		Client	   *client = &world->clients[i];
		bool		settled = client->expected != RAFT_OUTCOME_PENDING;
		RaftIndex	index;
		RaftTerm	term;

		if (client->proposal == NULL)
			continue;
		expect(is_settled(client) == settled,
			   settled ? "a client waits though its answer is known" :
			   "a client has an answer that nobody knows");
		expect(client->latch.is_set == settled,
			   settled ? "a client is not waked" : "a client is waked for nothing");
		expect(raft_slot_place(world->group->slots, client->number, &index,
							   &term) == (client->proposal->index != 0),
			   "a command's place is not known, or too early");
	}
}

/* Continues until the whole log is applied, in a later term than that of any entry in it. */
static void
finish(void)
{
	world->depth = MAX_DEPTH;	/* no more proposals */
	if (!world->open)
		start_node();
	while (raft_proposals_queued(world->group) && world->wrong == NULL)
	{
		take();
		if (!world->open)
			start_node();
	}
	change_term();
	world->commit = world->last;
	while (world->applied < world->last && world->wrong == NULL)
		act_applier();
	check_clients();
	for (int i = 0; i < CLIENTS; i++)
	{
		Client	   *client = &world->clients[i];

		expect(client->proposal == NULL || client->expected != RAFT_OUTCOME_PENDING,
			   "a client waits for ever");
		if (client->proposal != NULL)
			leave(client);
	}
}

static bool
is_true(const Proposal *proposal)
{
	switch (proposal->outcome)
	{
		case RAFT_OUTCOME_APPLIED:
		case RAFT_OUTCOME_FAILED:
			return proposal->applied == 1;
		case RAFT_OUTCOME_PLACED:
			return proposal->index != 0;
		case RAFT_OUTCOME_SUPERSEDED:
			return proposal->applied == 0;
		case RAFT_OUTCOME_UNKNOWN:
			return proposal->taken;
		default:
			return proposal->index == 0 && proposal->applied == 0;
	}
}

static void
check_answers(void)
{
	uint32		n[RAFT_OUTCOME_STOPPED + 1] = {0};

	for (uint32 i = 0; i < world->n_proposals && world->wrong == NULL; i++)
	{
		const Proposal *proposal = &world->proposals[i];

		expect(proposal->applied <= 1, "a command is applied twice");
		if (!proposal->told)
			continue;
		n[proposal->outcome]++;
		if (!is_true(proposal))
			world->wrong = psprintf("command %u: outcome %d is not true", i, proposal->outcome);
	}
	for (int i = RAFT_OUTCOME_PLACED; i <= RAFT_OUTCOME_STOPPED && world->n_proposals > 1000; i++)
		expect(n[i] > 0, psprintf("nobody was told outcome %d: this run shows little", i));
}

static void
run(int steps)
{
	for (int step = 0; step < steps && world->wrong == NULL && world->last < MAX_LOG - 100; step++)
	{
		act();
		if (world->last > 0)
			raft_slot_applied(world->other_group, &world->log[world->last].origin, 1, 1, 0, NULL);
		raft_slots_abandon(world->other_group, 1, 1);
		check_clients();
		if (world->wrong != NULL)
			world->wrong = psprintf("step %d: %s", step, world->wrong);
	}
	if (world->wrong == NULL)
		finish();
	if (world->wrong == NULL)
		check_answers();
}

static void
create_world(uint64 seed)
{
	world = palloc0(sizeof(World));
	world->proposals = palloc0(MAX_PROPOSALS * sizeof(Proposal));
	world->log = palloc0(MAX_LOG * sizeof(Entry));
	pg_prng_seed(&world->random, seed);
	world->group = host_test_take_group();
	world->group->node_id = SELF;
	world->slots = MemoryContextAlloc(TopMemoryContext, MaxBackends * raft_slots_part.backend_size);
	world->other_group = palloc0(raft_slots_part.size);
	for (int i = 0; i < CLIENTS; i++)
	{
		world->clients[i].number = i;
		InitLatch(&world->clients[i].latch);
	}
}

/* raft_test_proposals(seed, steps): returns what has failed, NULL if nothing. */
PG_FUNCTION_INFO_V1(raft_test_proposals);
extern PGDLLEXPORT Datum raft_test_proposals(PG_FUNCTION_ARGS);

Datum
raft_test_proposals(PG_FUNCTION_ARGS)
{
	volatile Identity me = {raft_my_backend_slot(), MyLatch};

	create_world((uint64) PG_GETARG_INT64(0));
	raft_injection_hook = at_injection_point;
	PG_TRY();
	{
		crash();				/* removes everything from a previous run */
		start_node();
		run(PG_GETARG_INT32(1));
	}
	PG_FINALLY();
	{
		raft_injection_hook = NULL;
		become(me);
		host_test_return_group(world->group);
	}
	PG_END_TRY();
	HOST_TEST_RETURN(world->wrong);
}
