/*-------------------------------------------------------------------------
 *
 * initial_members.c
 *	  The initial members of a group agree on whose state the group begins with.
 *
 * The log has no entries for the data that a database had before the log began.  So only one member, the source,
 * starts with its own state: the one that has data, or else the first one.  The others create their logs after
 * installing a Raft snapshot of that state, at log index 1.  The first election needs all members (formation.c),
 * so no node leads or votes before all have the same state.
 *
 * This happens before the node runs, so the node worker may still wait for answers.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "replication/snapshot/snapshot.h"
#include "server/group/shared.h"
#include "server/log/log.h"
#include "server/net/ask.h"
#include "server/tables/applied.h"
#include "server/tables/preexisting_data.h"
#include "util/log_throttle.h"
#include "utils/fmgrprotos.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"
#include "worker/initial_members.h"

/*
 * Bounds of the delay after which an initial member asks the other members for their state again.  A member wakes
 * us when it has started, so this polling matters only if we miss that wake-up.
 */
#define FIRST_DELAY_MS		200
#define LONGEST_DELAY_MS	5000

#define QUESTION \
	"SELECT node, group_id, state, " RAFT_MAJOR_VERSION_SQL \
	" FROM " RAFT_SCHEMA ".initial_member"

#define SEVERAL_HINT \
	"Keep one of these databases.  In each other one, call raft_leave(); then use an empty database in its place, or let it join a running group with overwrite => true."

typedef enum State
{
	INITIAL_MEMBER_UNKNOWN,		/* the member has not answered, or not as a member of this group */
	INITIAL_MEMBER_EMPTY,		/* the member waits for the other initial members; its database is
								 * empty */
	INITIAL_MEMBER_DATA,		/* the member waits for the other initial members; its database has
								 * objects */

	/*
	 * the member has a log or a Raft snapshot, or is fetching a snapshot, but its node is not
	 * running yet
	 */
	INITIAL_MEMBER_BUSY,
	INITIAL_MEMBER_SOURCE,		/* the member is running with its own data, which the other members
								 * copy */
	INITIAL_MEMBER_COPY,		/* the member is running with a Raft snapshot of another initial
								 * member's data */
	INITIAL_MEMBER_FORMED		/* the member has applied a configuration after the first, so the
								 * group is formed */
} State;

static const char *const state_names[] = {
	"unknown", "empty", "data", "busy", "source", "copy", "formed"
};

/*
 * The members of the first configuration, including this node (index "self"), and the state that
 * each has reported.
 */
typedef struct InitialMembers
{
	int			n;
	int			self;
	RaftGroupMember *members;
	State		states[RAFT_MAX_MEMBERS];
	const char *troubles[RAFT_MAX_MEMBERS]; /* for each member in INITIAL_MEMBER_UNKNOWN, a text
											 * that says why */
} InitialMembers;

/* --- this node --- */

/*
 * Returns the state of this node while it waits for the other members.  An adoption begins only
 * when the node runs, so a pending adoption shows that the database has data.
 */
static State
waiting_state(const RaftNodeRow *row)
{
	return row->adoption != RAFT_ADOPTION_NONE ? INITIAL_MEMBER_DATA : INITIAL_MEMBER_EMPTY;
}

/*
 * Returns the state of this node, as it is reported to the other members.
 *
 * We read the snapshot worker's status before the table in which it records an installed snapshot.
 * In the other order, a worker that finishes in between would be seen in neither.
 */
static State
own_state(const RaftNodeRow *row)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);
	RaftSnapshotStatus snapshot = {0};
	RaftInstalled installed;
	RaftConfiguration configuration = {0};
	bool		is_copy;

	if (group != NULL)
		raft_snapshot_get_status(group, &snapshot);
	PushActiveSnapshot(GetLatestSnapshot());
	is_copy = raft_installed_read(&installed);
	(void) raft_configuration_read(&configuration);
	PopActiveSnapshot();

	if (configuration.index > 1)
		return INITIAL_MEMBER_FORMED;
	if (group != NULL && raft_group_get_state(group, NULL, NULL) == RAFT_GROUP_RUNNING)
		return is_copy ? INITIAL_MEMBER_COPY : INITIAL_MEMBER_SOURCE;
	if (is_copy || (snapshot.database == MyDatabaseId && snapshot.is_running) || raft_log_exists())
		return INITIAL_MEMBER_BUSY;
	return waiting_state(row);
}

const char *
raft_initial_member_describe(const RaftNodeRow *row)
{
	return state_names[own_state(row)];
}

/* --- the others --- */

/*
 * Parses a member's answer to QUESTION.  Sets *state and returns NULL if the answer is usable;
 * otherwise returns the reason, as a phrase to follow the member's name.
 */
static const char *
read_answer(const RaftAnswer *answer, const char *group_id, State *state)
{
	const char *values[4];

	/*
	 * When a member installs its first Raft snapshot, it terminates its sessions, which may
	 * include ours.
	 */
	if (answer->is_not_ready)
		return "is not ready yet";
	if (answer->error != NULL)
		return psprintf("cannot be asked: %s", answer->error);
	for (int i = 0; i < (int) lengthof(values); i++)
	{
		if ((values[i] = raft_answer_value(answer, 0, i)) == NULL)
			return "has not been started";
	}
	if (strcmp(values[0], answer->name) != 0 || strcmp(values[1], group_id) != 0)
		return "was started as another node, or with other members";
	if (atoi(values[3]) != PG_MAJORVERSION_NUM)
		return psprintf("has PostgreSQL %s, and this node %s", values[3], PG_MAJORVERSION);
	for (int i = INITIAL_MEMBER_EMPTY; i < (int) lengthof(state_names); i++)
	{
		if (strcmp(values[2], state_names[i]) == 0)
			*state = (State) i;
	}
	return *state == INITIAL_MEMBER_UNKNOWN ? "runs another version of raft_pg" : NULL;
}

/*
 * Asks all other members of the first configuration for their state, and fills *initial_members.
 *
 * If is_new is true, the query also wakes their node workers, so that they ask this node again.
 * Only our first query does that; otherwise the members would wake each other forever.
 */
static void
ask_initial_members(const RaftNodeRow *row, bool is_new, InitialMembers *initial_members)
{
	RaftAnswer	answers[RAFT_MAX_MEMBERS] = {{0}};
	char	   *group_id = DatumGetCString(DirectFunctionCall1(uuid_out,
															   PointerGetDatum(row->group_id)));
	int			n = 0;

	memset(initial_members, 0, sizeof(*initial_members));
	initial_members->n = raft_group_decode_members((const uint8 *) VARDATA(row->bootstrap),
												   VARSIZE(row->bootstrap) - VARHDRSZ, &initial_members->members);
	for (int i = 0; i < initial_members->n; i++)
	{
		if (initial_members->members[i].id == row->node_id)
		{
			initial_members->self = i;
			continue;
		}
		answers[n].name = initial_members->members[i].name;
		answers[n].conninfo = initial_members->members[i].conninfo;
		answers[n].check = RAFT_ACCEPT_ANY_SERVER;
		answers[n++].query = is_new ? QUESTION "(true)" : QUESTION "(false)";
	}
	raft_ask_members(answers, n, row->node, raft_connect_timeout_ms);
	for (int i = 0, k = 0; i < initial_members->n; i++)
	{
		if (i == initial_members->self)
			initial_members->states[i] = waiting_state(row);
		else
			initial_members->troubles[i] = read_answer(&answers[k++], group_id, &initial_members->states[i]);
	}
}

/* Returns the position in initial_members->members of the first member in this state; -1 = none. */
static int
find_in_state(const InitialMembers *initial_members, State state)
{
	for (int i = 0; i < initial_members->n; i++)
	{
		if (initial_members->states[i] == state)
			return i;
	}
	return -1;
}

/*
 * Returns a description of the conflict if forming the group would overwrite a member's data: two
 * members have data, or this node has data and another has begun without it.  Otherwise returns
 * NULL.
 */
static char *
find_conflict(const InitialMembers *initial_members)
{
	int			data = initial_members->states[initial_members->self] == INITIAL_MEMBER_DATA ? initial_members->self :
		find_in_state(initial_members, INITIAL_MEMBER_DATA);

	for (int i = 0; data >= 0 && i < initial_members->n; i++)
	{
		if (i != data && initial_members->states[i] == INITIAL_MEMBER_DATA)
			return psprintf("nodes \"%s\" and \"%s\" both have data",
							initial_members->members[Min(i, data)].name,
							initial_members->members[Max(i, data)].name);
		if (data == initial_members->self && initial_members->states[i] > INITIAL_MEMBER_DATA)
			return psprintf("node \"%s\" has data, but node \"%s\" has begun without it",
							initial_members->members[data].name, initial_members->members[i].name);
	}
	return NULL;
}

void
raft_initial_members_check(const RaftNodeRow *row)
{
	InitialMembers initial_members;
	char	   *conflict;

	ask_initial_members(row, false, &initial_members);
	if ((conflict = find_conflict(&initial_members)) != NULL)
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_PREEXISTING_DATA),
				 errmsg("cannot form a Raft group: %s", conflict),
				 errdetail("All members begin with the contents of one database."),
				 errhint("Use an empty database here, or start a group of one and let the others join with overwrite => true.")));
}

/* --- the wait --- */

/*
 * Returns a text that says which members this node must still wait for.  Returns NULL if all
 * members have answered and this node is the one whose data the group begins with, so that it can
 * start.
 */
static char *
find_awaited(const InitialMembers *initial_members)
{
	int			source = Max(find_in_state(initial_members, INITIAL_MEMBER_DATA), 0);
	StringInfoData text;

	initStringInfo(&text);
	for (int i = 0; i < initial_members->n; i++)
	{
		const char *trouble = initial_members->states[i] == INITIAL_MEMBER_BUSY ? "is not running yet" :
			initial_members->troubles[i];

		if (trouble != NULL)
			appendStringInfo(&text, "%snode \"%s\" %s", text.len > 0 ? "; " : "",
							 initial_members->members[i].name, trouble);
	}
	if (text.len == 0 && source != initial_members->self)
		appendStringInfo(&text, "node \"%s\", the source of the first snapshot, is not running yet",
						 initial_members->members[source].name);
	return text.len > 0 ? text.data : NULL;
}

/*
 * Raises an error if a member says that the group is formed.  This node has no log, so the group
 * must have been formed with an earlier log of this node.
 */
static void
check_not_formed(const InitialMembers *initial_members)
{
	if (find_in_state(initial_members, INITIAL_MEMBER_FORMED) >= 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the Raft group was formed with another log of node \"%s\"",
						initial_members->members[initial_members->self].name),
				 errhint("Call raft_leave(), and join as a new member by raft_join().")));
}

/*
 * Stores "text", the reason why this node still waits for the other initial members, and the hint as the group's
 * error in shared memory.  Also logs them, at a limited rate.
 */
static void
report_wait(RaftGroup *group, const char *text, const char *hint)
{
	static RaftLogThrottle throttle;

	raft_group_set_error(group, text, hint);
	if (raft_log_throttle_due(&throttle, text))
		ereport(LOG, (errmsg_internal("%s", text), errhint("%s", hint)));
}

/*
 * Returns the position in initial_members->members of the member whose data this node begins with, which may be
 * this node itself.  If that is not known yet, reports why and returns -1.
 */
static int
choose_source(RaftGroup *group, const InitialMembers *initial_members)
{
	int			ready = find_in_state(initial_members, INITIAL_MEMBER_SOURCE);
	char	   *reason;

	check_not_formed(initial_members);
	if ((reason = find_conflict(initial_members)) != NULL)
	{
		report_wait(group, psprintf("the group cannot be formed: %s", reason), SEVERAL_HINT);
		return -1;
	}
	if (ready >= 0 || (ready = find_in_state(initial_members, INITIAL_MEMBER_COPY)) >= 0)
		return ready;
	if ((reason = find_awaited(initial_members)) == NULL)
		return initial_members->self;
	report_wait(group, psprintf("the group is being formed: %s", reason),
				"All members have to be running and reachable once, with the same members and major version of PostgreSQL.");
	return -1;
}

/*
 * Waits until another member has contacted this node, which makes raft_group_news() differ from
 * "seen", but at most for delay_ms.
 */
static void
await_news(RaftGroup *group, uint32 seen, long delay_ms)
{
	RaftTime	deadline = raft_deadline_in(delay_ms);

	while (raft_group_news(group) == seen && raft_now() < deadline)
	{
		raft_wait_latch(raft_remaining_ms(deadline), raft_wait_event("RaftAskMembers"));
		CHECK_FOR_INTERRUPTS();
	}
}

char *
raft_initial_members_await(RaftGroup *group, bool *is_source)
{
	MemoryContext outer = CurrentMemoryContext;
	MemoryContext round = AllocSetContextCreate(outer, "raft_pg initial members", ALLOCSET_SMALL_SIZES);
	long		delay_ms = 0;
	RaftNodeRow row;
	InitialMembers initial_members;
	int			chosen;

	StartTransactionCommand();
	MemoryContextSwitchTo(outer);
	(void) raft_node_row_read(&row);
	CommitTransactionCommand();
	for (;;)
	{
		uint32		seen = raft_group_news(group);

		MemoryContextSwitchTo(round);
		MemoryContextReset(round);
		ask_initial_members(&row, delay_ms == 0, &initial_members);
		if ((chosen = choose_source(group, &initial_members)) >= 0)
			break;
		delay_ms = Min(Max(delay_ms * 2, FIRST_DELAY_MS), LONGEST_DELAY_MS);
		await_news(group, seen, delay_ms);
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
		}
	}
	MemoryContextSwitchTo(outer);
	raft_group_set_error(group, NULL, NULL);
	*is_source = initial_members.states[chosen] == INITIAL_MEMBER_SOURCE;
	return chosen == initial_members.self ? NULL : initial_members.members[chosen].name;
}
