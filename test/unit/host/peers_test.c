/*-------------------------------------------------------------------------
 *
 * peers_test.c
 *	  Tests server/net/peer.c against a model.  After any sequence of configurations, the peers
 *	  are exactly the members, whose ids only grow.  Guests never displace a member, even
 *	  if there are more of them than there is room for.
 *
 * No server listens at any of the addresses, so every attempt to connect fails at once.
 *
 *-------------------------------------------------------------------------
 */
#include "draw.h"
#include "host_test.h"

#include "fmgr.h"
#include "server/net/peer.h"
#include "utils/memutils.h"

#define SELF		1
#define N_PLACES	3

typedef struct Member
{
	RaftNodeId	id;
	int			place;
	uint64		sent;			/* messages to it since it became a member; all are dropped */
} Member;

typedef struct Model
{
	RaftPeers  *peers;
	pg_prng_state random;
	RaftNodeId	highest;		/* highest id assigned so far */
	Member		members[RAFT_MAX_MEMBERS];	/* by ascending id; the first one is this node */
	int			n_members;
	char	   *wrong;
} Model;

/* Lets some members leave, some move and some join. */
static void
change_members(Model *model)
{
	int			kept = 1;

	for (int i = 1; i < model->n_members; i++)
	{
		if (draw(model, 3) == 0)
			continue;
		model->members[kept] = model->members[i];
		if (draw(model, 4) == 0)
			model->members[kept].place = (int) draw(model, N_PLACES);
		kept++;
	}
	while (kept < RAFT_MAX_MEMBERS && draw(model, 3) != 0)
	{
		model->highest += 1 + draw(model, 1000000);
		model->members[kept++] = (Member) {.id = model->highest,.place = (int) draw(model, N_PLACES)};
	}
	model->n_members = kept;
}

static void
configure(Model *model)
{
	static const char *const places[N_PLACES] = {"host=/nowhere", "host=/nowhere port=1",
	"host=/nowhere port=2"};
	RaftMemberInfo info[RAFT_MAX_MEMBERS];

	for (int i = 0; i < model->n_members; i++)
	{
		const Member *member = &model->members[i];

		/* A member with our own address is one that we have replaced, and so no peer. */
		const char *conninfo = member->id == SELF ? "host=/nowhere port=4" : places[member->place];

		info[i] = (RaftMemberInfo) {
			.id = member->id,.log_id = member->id,.flags = RAFT_MEMBER_VOTER,.name =
				"node",.name_size = 4,
			.conninfo = conninfo,.conninfo_size = (uint16) strlen(conninfo)
		};
	}
	raft_peers_configure(model->peers, info, (uint32) model->n_members);
}

static void
send_to(Model *model, RaftNodeId id)
{
	RaftMessage message = {.type = RAFT_MSG_VOTE,.from = SELF,.to = id,.boot = 1,.term = 1};

	expect(model, !raft_peer_send(model->peers, &message, NULL, 0),
		   "a message without a stream is not dropped");
}

/* A node connects: a guest, which may be a former member, or a member. */
static void
greet(Model *model)
{
	RaftArrival arrival = {.id = 2 + draw(model, model->highest + 1000),.log_id = 1,.name = "node"};

	if (draw(model, 2) == 0)
		arrival.id = model->members[draw(model, (uint32) model->n_members)].id;
	if (arrival.id == SELF)
		return;
	if (draw(model, 4) != 0)
		strlcpy(arrival.conninfo, "host=/nowhere port=3", sizeof(arrival.conninfo));
	raft_peers_greet(model->peers, &arrival);
}

/* Checks that the peers are the members. */
static void
check(Model *model)
{
	RaftLinkStats stats[RAFT_MAX_MEMBERS + 1];
	int			n = raft_peers_stats(model->peers, stats, lengthof(stats));

	expect(model, n == model->n_members - 1, "there are not as many peers as members");
	for (int i = 1; i < model->n_members; i++)
	{
		int			found = 0;

		for (int k = 0; k < n; k++)
		{
			if (stats[k].id != model->members[i].id)
				continue;
			found++;
			expect(model, stats[k].dropped_messages >= model->members[i].sent,
				   "a member's counters went back");
			expect(model, stats[k].link != RAFT_LINK_STREAMING, "a stream to nowhere");
		}
		expect(model, found == 1, "a member is no peer, or twice");
	}
}

static void
take_step(Model *model)
{
	uint32		drawn = draw(model, 100);
	Member	   *member = &model->members[draw(model, (uint32) model->n_members)];

	if (drawn < 10)
	{
		change_members(model);
		configure(model);
	}
	else if (drawn < 50)
		greet(model);
	else if (drawn < 60)
		send_to(model, 2 + draw(model, model->highest + 1000));
	else if (drawn < 90 && member->id != SELF)
	{
		send_to(model, member->id);
		member->sent++;
	}
	else
		(void) raft_peers_wait(model->peers, 0, PG_WAIT_EXTENSION);
	check(model);
}

static void
ignore(void *arg, RaftNodeId peer)
{
}

/*
 * raft_test_peers(seed, steps): returns what has failed, NULL if nothing.  Each call uses an exit
 * callback of the process, of which there are only a few.
 */
PG_FUNCTION_INFO_V1(raft_test_peers);
extern PGDLLEXPORT Datum raft_test_peers(PG_FUNCTION_ARGS);

Datum
raft_test_peers(PG_FUNCTION_ARGS)
{
	Model	   *model = palloc0(sizeof(Model));
	RaftPeersInit init = {
		.self = SELF,.self_name = "self",.boot = 1,.log_id = 1,.incarnation = 1,.environment = "",
		.opened = ignore,.failed = ignore
	};
	MemoryContext old = MemoryContextSwitchTo(TopMemoryContext);

	model->peers = raft_peers_create(&init);
	MemoryContextSwitchTo(old);
	pg_prng_seed(&model->random, (uint64) PG_GETARG_INT64(0));
	model->highest = SELF;
	model->members[0].id = SELF;
	model->n_members = 1;
	for (int step = 0; step < PG_GETARG_INT32(1) && model->wrong == NULL; step++)
	{
		take_step(model);
		if (model->wrong != NULL)
			model->wrong = psprintf("step %d: %s", step, model->wrong);
	}
	HOST_TEST_RETURN(model->wrong);
}
