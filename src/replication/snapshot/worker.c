/*-------------------------------------------------------------------------
 *
 * worker.c
 *	  The snapshot worker worker: raft_snapshot_main().
 *
 * The launcher starts it when a copy is requested.  It makes one attempt and exits in any
 * case, so that nothing left in the process by a failed attempt can affect the next one.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "replication/order/applying.h"
#include "replication/snapshot/install.h"
#include "replication/snapshot/position.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/remote.h"
#include "server/group/workers.h"
#include "server/net/peer.h"
#include "storage/ipc.h"
#include "util/privileges.h"
#include "utils/guc.h"
#include "utils/memutils.h"

typedef struct Setting
{
	const char *name;
	const char *value;
} Setting;

static const Setting settings[] = {
	{"search_path", ""},
	{"session_replication_role", "replica"},	/* disables triggers of tables, and event triggers */
	{"synchronous_commit", "local"},
	{"check_function_bodies", "off"},
	{"default_tablespace", ""},
	{"jit", "off"},
	{"row_security", "off"},
	{"statement_timeout", "0"},
	{"lock_timeout", "0"},
	{"max_parallel_maintenance_workers", "0"},
	{"standard_conforming_strings", "on"},	/* pg_dump and the queries rely on it */

	/* the format of values between different versions of PostgreSQL: see remote.c */
	{"datestyle", "ISO, YMD"},
	{"intervalstyle", "postgres"},
	{"array_nulls", "on"},
	{"xmloption", "content"}
};

/* --- the source --- */

/* Is it this node, or a former member whose name or address this node has taken? */
static bool
is_self(const RaftGroupMember *member, const RaftGroupMember *self)
{
	return self != NULL && (strcmp(member->name, self->name) == 0 ||
							strcmp(raft_conninfo_normalize(member->conninfo, true),
								   raft_conninfo_normalize(self->conninfo, true)) == 0);
}

/* A node that joins does not know the leader yet, so each attempt tries another member. */
static const RaftGroupMember *
choose_in_turn(RaftGroup *group, const RaftGroupMember *members, int n)
{
	const RaftGroupMember *self = raft_group_find_member(members, n, group->node_id);
	RaftSnapshotStatus status;

	raft_snapshot_get_status(group, &status);
	for (int i = 0; i < n; i++)
	{
		const RaftGroupMember *member = &members[(status.failed + i) % n];

		if (!is_self(member, self) && raft_member_may_lead(member->flags))
			return member;
	}
	return NULL;
}

/*
 * Returns the requested member, or by default the leader.  If this node leads, returns
 * the member with the highest match index.
 */
static const RaftGroupMember *
choose_source(RaftGroup *group, const RaftSnapshotRequest *wish)
{
	const char *wanted = wish->source;
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);
	const RaftGroupMember *best = NULL;
	RaftLeadership leadership;
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));
	RaftIndex	furthest = 0;

	if (wish->conninfo[0] != '\0')
	{
		RaftGroupMember *leader = palloc0(sizeof(RaftGroupMember));

		leader->name = pstrdup(wish->source);
		leader->conninfo = pstrdup(wish->conninfo);
		return leader;
	}
	for (int i = 0; i < n; i++)
	{
		if (strcmp(members[i].name, wanted) == 0 && members[i].id != group->node_id)
			return &members[i];
	}
	if (wanted[0] != '\0')
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("no other member of the group is called \"%s\"", wanted)));

	raft_group_get_leadership(group, &leadership);
	if (leadership.leader != 0 && leadership.leader != group->node_id)
		best = raft_group_find_member(members, n, leadership.leader);
	raft_group_get_status(group, status);
	for (int i = 0; best == NULL && i < status->n_peers; i++)
	{
		const RaftPeerStatus *peer = &status->peers[i];

		if (peer->match > furthest && (peer->flags & RAFT_MEMBER_WITNESS) == 0)
		{
			furthest = peer->match;
			best = raft_group_find_member(members, n, peer->id);
		}
	}
	if (best == NULL)
		best = choose_in_turn(group, members, n);
	if (best == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("no member is known whose state could be copied"),
				 errhint("Name one of those in %s.members.", RAFT_SCHEMA)));
	return best;
}

/* --- the process --- */

static void
copy_state(RaftGroup *group, const RaftSnapshotRequest *wish)
{
	const RaftGroupMember *source = choose_source(group, wish);
	RaftIndex	index;

	raft_progress_set_source(source->name);
	raft_remote_open(source->name, source->conninfo, group->node_name);
	if (group->is_witness)
	{
		index = raft_position_take(group, source, wish->least);
		raft_remote_close();
		ereport(LOG,
				(errmsg("the log of this witness continues after index %llu, like that of Raft node \"%s\"",
						(unsigned long long) index, source->name)));
		return;
	}
	raft_progress_set_phase(RAFT_SNAPSHOT_WAITING);
	raft_applying_take(group);
	index = raft_install(group, source, wish->least);
	raft_applying_give_back(group);
	raft_remote_close();
	ereport(LOG,
			(errmsg("installed a copy of the state of Raft node \"%s\" at index %llu",
					source->name, (unsigned long long) index)));
}

/* Reports an error.  Call this in a PG_CATCH block. */
static void
report_failure(MemoryContext context)
{
	ErrorData  *error;

	raft_worker_end_if_asked();
	HOLD_INTERRUPTS();
	MemoryContextSwitchTo(context);
	error = CopyErrorData();
	EmitErrorReport();
	FlushErrorState();
	AbortOutOfAnyTransaction();
	raft_progress_end(error);
	RESUME_INTERRUPTS();
}

static void
snapshot_body(void *arg)
{
	MemoryContext context = AllocSetContextCreate(TopMemoryContext, "raft_pg snapshot", ALLOCSET_DEFAULT_SIZES);
	RaftGroup  *group = raft_group_attach(MyDatabaseId, RAFT_WORKER_SNAPSHOT);
	ErrorContextCallback callback = {error_context_stack, raft_group_error_context, group};
	RaftSnapshotRequest wish;

	if (group == NULL || !raft_progress_begin(group, &wish))
		proc_exit(0);
	for (int i = 0; i < (int) lengthof(settings); i++)
		SetConfigOption(settings[i].name, settings[i].value, PGC_SUSET, PGC_S_OVERRIDE);
	pgstat_report_activity(STATE_RUNNING, "copying the state of another Raft node");

	MemoryContextSwitchTo(context);
	error_context_stack = &callback;
	PG_TRY();
	{
		copy_state(group, &wish);
		raft_progress_end(NULL);
	}
	PG_CATCH();
	{
		report_failure(context);
	}
	PG_END_TRY();
	proc_exit(0);
}

void
raft_snapshot_main(Datum arg)
{
	raft_worker_run(DatumGetObjectId(arg), 0, snapshot_body, NULL);
}
