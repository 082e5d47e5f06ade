/*-------------------------------------------------------------------------
 *
 * confchange.c
 *	  A backend requests a configuration change, and waits until it is complete.
 *
 *	backend												node worker of the leader
 *	reads the active configuration, version v
 *	composes the requested configuration
 *	queues that, and v ---------------------------->	is v still the active one?
 *		retries <----------------------------- no -----'	|
 *														 yes: into the log
 *	committed <--------------------------------------------'
 *	waits												any leader continues (worker/confchange.c)
 *
 * The configuration is composed here, where an ERROR costs nothing but the call.  The log has the
 * request as flags of the members (raft/wire/confchange.h): a session that only adds to earlier
 * requests undoes none of them, and nothing depends on this session any more.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "raft/wire/confchange.h"
#include "server/group/status.h"
#include "server/net/peer.h"
#include "server/proposal/confchange.h"
#include "server/proposal/propose.h"
#include "server/proposal/waiting.h"
#include "server/tables/node.h"

#define WAITING_FLAGS	(RAFT_MEMBER_JOINING | RAFT_MEMBER_LEAVING | RAFT_MEMBER_OUTGOING)

/* A backend's copy of the group's active configuration, taken from shared memory. */
typedef struct Active
{
	/* raft_group_config_version(), read before "config" and so never newer than that */
	uint64		version;
	RaftGroupConfig config;

	/* "config" decoded; the names and connection strings point into "config" */
	RaftMembers members;
} Active;

static void
read_active(RaftGroup *group, Active *active)
{
	active->version = raft_group_config_version(group);
	raft_group_get_config(group, &active->config);
	if (!raft_members_decode(active->config.data, active->config.size, &active->members))
		active->members.n = 0;	/* no valid configuration: the group is starting or gone */
}

/* Returns true if the configuration in *active is committed, and is still the active one. */
static bool
is_committed(RaftGroup *group, const Active *active)
{
	return raft_group_ready(group) >= active->config.index &&
		raft_group_config_version(group) == active->version;
}

static bool
has_flag(const RaftMembers *members, uint8 flag)
{
	for (uint32 i = 0; i < members->n; i++)
	{
		if ((members->item[i].flags & flag) != 0)
			return true;
	}
	return false;
}

static RaftMemberInfo *
find_id(RaftMembers *members, RaftNodeId id)
{
	for (uint32 i = 0; i < members->n; i++)
	{
		if (members->item[i].id == id)
			return &members->item[i];
	}
	return NULL;
}

static bool
has_name(const RaftMemberInfo *member, const char *name)
{
	return member->name_size == strlen(name) && memcmp(member->name, name, member->name_size) == 0;
}

/*
 * Returns the member with this name, or NULL.  A node that rejoins under its old name is listed
 * twice until the old member has left; we return the newer one.
 */
static const RaftMemberInfo *
find_name(const RaftMembers *members, const char *name)
{
	for (uint32 i = members->n; i > 0; i--)
	{
		if (has_name(&members->item[i - 1], name))
			return &members->item[i - 1];
	}
	return NULL;
}

/* --- the requested configuration --- */

static RaftMemberInfo *
add_wanted(RaftMembers *wanted)
{
	if (wanted->n == RAFT_MAX_MEMBERS)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("too many members"),
				 errdetail("A group has at most %d.", RAFT_MAX_MEMBERS)));
	return &wanted->item[wanted->n++];
}

static void
drop_wanted(RaftMembers *wanted, RaftNodeId id)
{
	RaftMemberInfo *member = find_id(wanted, id);

	if (member != NULL)
		*member = wanted->item[--wanted->n];
}

static void
set_conninfo(RaftMemberInfo *member, const char *conninfo)
{
	member->conninfo = conninfo;
	member->conninfo_size = (uint16) strlen(conninfo);
}

/*
 * Returns true if the member's connection string and "conninfo" have equal host, hostaddr, port,
 * dbname and service options.
 */
static bool
is_same_location(const RaftMemberInfo *member, const char *conninfo)
{
	char	   *its = pnstrdup(member->conninfo, member->conninfo_size);

	return strcmp(raft_conninfo_normalize(its, true), raft_conninfo_normalize(conninfo, true)) == 0;
}

/*
 * Adds the new member that "request" describes to "wanted", the list of members that the group
 * should have.  An existing member with the same host, port and database is removed from that
 * list: the joining database has no node yet, so that member must have lost its log.  Raises an
 * error if another remaining member has the same name.
 */
static void
want_new(const RaftMembers *active, RaftMembers *wanted, const RaftMemberRequest *request)
{
	RaftMemberInfo *member;

	for (uint32 i = 0; i < active->n; i++)
	{
		const RaftMemberInfo *other = &active->item[i];

		if (is_same_location(other, request->conninfo))
			drop_wanted(wanted, other->id);
		else if (has_name(other, request->name) && find_id(wanted, other->id) != NULL)
			ereport(ERROR,
					(errcode(ERRCODE_DUPLICATE_OBJECT),
					 errmsg("the group already has a node \"%s\"", request->name),
					 errdetail("It is at \"%.*s\".", other->conninfo_size, other->conninfo),
					 errhint("Choose another name, or remove that node first.")));
	}
	member = add_wanted(wanted);
	*member = (RaftMemberInfo) {
		.log_id = request->log_id,.flags = request->flags,
		.name = request->name,.name_size = (uint8) strlen(request->name)
	};
	set_conninfo(member, request->conninfo);
}

/*
 * Gives the existing member "is" the kind and connection string that "request" asks for, in
 * "wanted", the list of members that the group should have.  Sets request->goal to the resulting
 * flags.
 */
static void
want_other(const RaftMemberInfo *is, RaftMembers *wanted, RaftMemberRequest *request)
{
	RaftMemberInfo *member = find_id(wanted, is->id);

	/* If an earlier request is removing this member, keep it after all, by default as a voter. */
	if (member == NULL)
	{
		member = add_wanted(wanted);
		*member = *is;
		member->flags = RAFT_MEMBER_VOTER | (is->flags & RAFT_MEMBER_WITNESS);
	}
	if (request->flags != 0)
		member->flags = request->flags;
	if (request->conninfo != NULL)
		set_conninfo(member, request->conninfo);
	request->goal = member->flags;
}

/*
 * Applies one request to "wanted", the list of members that the group should have.  Sets
 * request->id to the member's node ID (0 for a new member), and request->goal to the flags that it
 * will have.  Raises an error if a member to alter or remove does not exist.
 */
static void
apply_request(const RaftMembers *active, RaftMembers *wanted, RaftMemberRequest *request)
{
	const RaftMemberInfo *member = find_name(active, request->name);

	request->id = 0;
	request->goal = request->flags;
	if (request->kind == RAFT_MEMBER_ADD)
	{
		want_new(active, wanted, request);
		return;
	}
	if (member == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("the group has no node \"%s\"", request->name),
				 errhint("See raft.members.")));
	request->id = member->id;
	if (request->kind == RAFT_MEMBER_ALTER)
		want_other(member, wanted, request);
	else
	{
		request->goal = 0;
		drop_wanted(wanted, member->id);
	}
}

/*
 * Computes the configuration that begins the requested change, and raises an error if the change is
 * not allowed.  Returns RAFT_CONFCHANGE_NEEDED if *next has been filled, RAFT_CONFCHANGE_NONE if
 * there is nothing to change, or RAFT_CONFCHANGE_LATER if the caller must retry with the group's
 * next configuration.
 */
static RaftConfChange
compose_config(const Active *active, RaftMemberRequest *requests, int n, RaftMembers *next)
{
	RaftMembers wanted;
	RaftConfChange change;

	/* The requests add to the change that is already under way. */
	wanted.n = raft_confchange_wanted(&active->members, wanted.item);
	for (int i = 0; i < n; i++)
		apply_request(&active->members, &wanted, &requests[i]);
	change = raft_confchange_begin(&active->members, wanted.item, wanted.n, next);
	if (change == RAFT_CONFCHANGE_NO_LEADER)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("no node would be left that can lead the group"),
				 errdetail("At least one member has to vote, and to have the data."),
				 errhint("raft_stop() stops a node; raft_leave() discards it.")));
	if (change == RAFT_CONFCHANGE_WITNESS)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot change whether a member is a witness"),
				 errdetail("A witness has none of the data."),
				 errhint("Remove the node, and let it join again.")));
	if (change == RAFT_CONFCHANGE_TOO_MANY ||
		(change == RAFT_CONFCHANGE_NEEDED && next->n > (uint32) raft_max_members))
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("too many members for this server"),
				 errdetail("Until a configuration change is complete, both leaving and joining nodes are members."),
				 errhint("Increase \"raft_pg.max_members\" (currently %d, at most %d) on every server, or change the members in several steps.",
						 raft_max_members, RAFT_MAX_MEMBERS)));
	if (change != RAFT_CONFCHANGE_NEEDED && change != RAFT_CONFCHANGE_NONE &&
		change != RAFT_CONFCHANGE_LATER)
		elog(ERROR, "unexpected answer %d to a configuration change", (int) change);

	for (int i = 0; i < n && change == RAFT_CONFCHANGE_NEEDED; i++)
	{
		if (requests[i].kind == RAFT_MEMBER_ADD)
			requests[i].id = next->highest_id;
	}
	return change;
}

/* --- proposing it --- */

/* Waits until raft_group_config_version() differs from "version".  Returns false on timeout. */
static bool
await_other_config(RaftGroup *group, uint64 version, RaftTime deadline)
{
	uint32		wait_event = raft_wait_event("RaftMembers");
	bool		changed;

	ConditionVariablePrepareToSleep(&group->state_cv);
	while (!(changed = raft_group_config_version(group) != version) &&
		   raft_remaining_ms(deadline) != 0)
		ConditionVariableTimedSleep(&group->state_cv, raft_remaining_ms(deadline), wait_event);
	ConditionVariableCancelSleep();
	return changed;
}

static void
report_other_change(RaftGroup *group)
{
	char	   *change = raft_describe_change(group);
	RaftProposalResult result = {.outcome = RAFT_OUTCOME_NO_LEADER};

	if (change == NULL)
		/* No change is under way, so the group is being formed: report that it has no leader. */
		raft_proposal_check(group, &result);
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_IN_USE),
			 errmsg("another configuration change is in progress"),
			 errdetail("The group waits: %s.", change)));
}

static void
report_incomplete(RaftGroup *group, const char *interrupted)
{
	char	   *change = raft_describe_change(group);

	ereport(ERROR,
			(errcode(ERRCODE_QUERY_CANCELED),
			 errmsg("configuration change is not complete yet"),
			 interrupted != NULL ? errdetail("The wait for it ended with \"%s\".", interrupted) :
			 change != NULL ? errdetail("The group waits: %s.", change) : 0,
			 errhint("It continues without this session: see raft_state().change.")));
}

/*
 * Proposes the configuration "next", which is based on the active configuration with this version.
 * Returns true once it is committed, or false if the caller must retry because the members or the
 * leader have changed since.  Raises an error for any other outcome, such as a timeout.
 */
static bool
propose_config(RaftGroup *group, uint64 version, const RaftMembers *next, RaftTime deadline)
{
	uint8	   *data = palloc(RAFT_COMPOSED_HEADER + RAFT_MAX_CONFIG_BYTES);
	size_t		size =
		raft_members_encode(data + RAFT_COMPOSED_HEADER, RAFT_MAX_CONFIG_BYTES, next);
	long		left = raft_remaining_ms(deadline);
	RaftProposalResult result;

	if (size == 0)
		elog(ERROR, "could not encode the members");
	memcpy(data, &version, RAFT_COMPOSED_HEADER);

	/*
	 * Propose without RAFT_WAIT_FORWARDED: a configuration must be based on the leader's own
	 * state.
	 */
	raft_propose(group, RAFT_ENTRY_CONFIG, (const char *) data, RAFT_COMPOSED_HEADER + size,
				 RAFT_WAIT_APPLIED, left < 0 ? 0 : Max(left, 1), &result);
	pfree(data);

	if (result.interrupted != NULL || result.outcome == RAFT_OUTCOME_UNKNOWN)
		report_incomplete(group, result.interrupted);
	if (result.outcome == RAFT_OUTCOME_OUTDATED || result.outcome == RAFT_OUTCOME_SUPERSEDED)
		return false;
	raft_proposal_check(group, &result);
	return true;
}

void
raft_change_members(RaftGroup *group, RaftMemberRequest *requests, int n, RaftTime deadline)
{
	Active	   *active = palloc(sizeof(Active));
	RaftMembers next;

	for (;;)
	{
		/*
		 * Only the leader is sure to have the newest configuration, with other sessions' requests.
		 */
		raft_require_leader(group, deadline);
		read_active(group, active);
		switch (compose_config(active, requests, n, &next))
		{
			case RAFT_CONFCHANGE_NONE:
				return;
			case RAFT_CONFCHANGE_LATER:
				if (!await_other_config(group, active->version, deadline))
					report_other_change(group);
				break;
			default:
				if (propose_config(group, active->version, &next, deadline))
					return;
		}
	}
}

/* --- the wait --- */

typedef enum Verdict
{
	CHANGE_WAITS,
	CHANGE_COMPLETE,
	CHANGE_REPLACED				/* another session's request has replaced ours */
} Verdict;

/*
 * Returns whether the requested membership change is complete, is still under way, or has been
 * replaced by another session's change, judging by the active configuration.
 */
static Verdict
judge_change(RaftGroup *group, const RaftMemberRequest *request)
{
	Active	   *active = palloc(sizeof(Active));
	Verdict		verdict = CHANGE_WAITS;
	const RaftMemberInfo *member;

	read_active(group, active);
	member = find_id(&active->members, request->id);
	if (active->members.n == 0 || !is_committed(group, active) ||
		has_flag(&active->members, RAFT_MEMBER_OUTGOING))
		verdict = CHANGE_WAITS;
	else if ((member == NULL ? 0 : member->flags) == request->goal)
		verdict = CHANGE_COMPLETE;
	else if (!has_flag(&active->members, WAITING_FLAGS))
		verdict = CHANGE_REPLACED;
	pfree(active);
	return verdict;
}

/*
 * Call this when Raft has stopped on this node during the wait for a membership change.  Returns
 * if the requested change has removed this node, and otherwise raises an error.
 */
static void
check_stopped(RaftGroup *group, const RaftMemberRequest *request)
{
	RaftNodeRow row;

	if (raft_node_row_read(&row) && row.removed_at != 0 && row.node_id == request->id)
		return;
	(void) raft_group_check_failed(group);
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("Raft was stopped in this database"),
			 errdetail("The configuration change continues without this node.")));
}

static bool
is_running(RaftGroup *group)
{
	RaftGroupState state = raft_group_get_state(group, NULL, NULL);

	return group->database == MyDatabaseId &&
		(state == RAFT_GROUP_STARTING || state == RAFT_GROUP_RUNNING);
}

static Verdict
await_verdict(RaftGroup *group, const RaftMemberRequest *request, RaftTime deadline)
{
	uint32		wait_event = raft_wait_event("RaftMembers");
	Verdict		verdict;

	ConditionVariablePrepareToSleep(&group->state_cv);
	while ((verdict = judge_change(group, request)) == CHANGE_WAITS && is_running(group) &&
		   raft_remaining_ms(deadline) != 0)
		ConditionVariableTimedSleep(&group->state_cv, raft_remaining_ms(deadline), wait_event);
	ConditionVariableCancelSleep();
	return verdict;
}

void
raft_await_change(RaftGroup *group, const RaftMemberRequest *request, RaftTime deadline)
{
	volatile Verdict verdict = CHANGE_WAITS;

	raft_waiting_begin(RAFT_WAITING_MEMBERS, 0);
	PG_TRY();
	{
		verdict = await_verdict(group, request, deadline);
	}
	PG_CATCH();
	{
		raft_waiting_end();
		PG_RE_THROW();
	}
	PG_END_TRY();
	raft_waiting_end();

	if (verdict == CHANGE_COMPLETE)
		return;
	if (!is_running(group))
		check_stopped(group, request);
	else if (verdict == CHANGE_REPLACED)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("configuration change was replaced by another one"),
				 errhint("See raft.members.")));
	else
		report_incomplete(group, NULL);
}

/* --- what the group waits for --- */

/*
 * Appends to "text" how many entries the joining member "id" is missing, or that it has confirmed none.  Appends
 * nothing unless this node is the leader, since only the leader knows.
 */
static void
append_progress(StringInfo text, RaftGroup *group, const RaftGroupStatus *status, RaftNodeId id)
{
	const RaftPeerStatus *peer = raft_group_find_peer(status, id);
	RaftGroupLinks *links;

	if (status->role != RAFT_LEADER || peer == NULL)
		return;
	if (peer->match > 0)
	{
		appendStringInfo(text, " and is missing %llu entries",
						 (unsigned long long) (status->last - Min(peer->match, status->last)));
		return;
	}

	links = palloc(sizeof(RaftGroupLinks));
	raft_group_get_links(group, links);
	appendStringInfoString(text, " and has not confirmed any entry");
	for (int i = 0; i < links->n; i++)
	{
		if (links->of[i].id == id && links->of[i].last_error[0] != '\0')
			appendStringInfo(text, " (%s)", links->of[i].last_error);
	}
	pfree(links);
}

const char *
raft_member_change(uint8 flags, bool is_joint)
{
	if ((flags & RAFT_MEMBER_JOINING) != 0 ||
		(is_joint && (flags & RAFT_MEMBER_VOTES) == RAFT_MEMBER_VOTER))
		return "joins";
	if ((flags & RAFT_MEMBER_LEAVING) == 0 &&
		(!is_joint || (flags & RAFT_MEMBER_VOTES) != RAFT_MEMBER_OUTGOING))
		return NULL;
	return (flags & RAFT_MEMBER_LEARNER) != 0 ? "becomes a learner" : "leaves";
}

char *
raft_describe_change(RaftGroup *group)
{
	Active	   *active = palloc(sizeof(Active));
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));
	StringInfoData text;
	bool		joint;

	read_active(group, active);
	raft_group_get_status(group, status);
	joint = has_flag(&active->members, RAFT_MEMBER_OUTGOING);
	initStringInfo(&text);
	for (uint32 i = 0; i < active->members.n; i++)
	{
		const RaftMemberInfo *member = &active->members.item[i];
		const char *what = raft_member_change(member->flags, joint);

		if (what == NULL)
			continue;
		appendStringInfo(&text, "%snode \"%.*s\" %s", text.len > 0 ? "; " : "",
						 member->name_size, member->name, what);
		if ((member->flags & RAFT_MEMBER_JOINING) != 0)
			append_progress(&text, group, status, member->id);
	}
	pfree(active);
	pfree(status);
	return text.len > 0 ? text.data : NULL;
}
