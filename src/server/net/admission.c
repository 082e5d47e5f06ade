/*-------------------------------------------------------------------------
 *
 * admission.c
 *	  Decides which nodes may send messages to this node.
 *
 * A follower trusts its leader, so we accept streams from members only.  The members are listed in
 * the configurations in the log, but this node may have missed the latest ones, and then its leader
 * may not be in the configuration that it has.  So we need a proof of membership that does not
 * depend on our configuration: the caller must know the random number that identifies this node's
 * log.  It is stored only in the configuration and in the extension's tables, and anyone who can
 * read it there can read the commands as well.  If such a caller is not in our configuration, the core decides
 * which of its messages to heed.
 *
 * While a group is being formed, no caller knows that number yet, and the names in the
 * configuration must suffice.  At that time there is nothing to lose.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "commands/dbcommands.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "server/group/status.h"
#include "server/net/admission.h"
#include "server/net/environment.h"
#include "server/net/peer.h"
#include "server/net/stream_error.h"
#include "server/tables/node.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"

/*
 * Milliseconds to sleep before refusing a node that has sent a wrong ID for our log, to make
 * guessing that ID slow.  At most half of raft_pg.connect_timeout is used.
 */
#define GUESS_COST_MS	1000

void
raft_check_recipient(RaftGroup *group, const uint8 group_id[RAFT_GROUP_ID_BYTES],
					 const char *recipient)
{
	if (memcmp(group->group_id, group_id, RAFT_GROUP_ID_BYTES) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("stream belongs to another Raft group"),
				 errdetail("The group id of the stream is not that of the group in database \"%s\".",
						   get_database_name(MyDatabaseId)),
				 errhint("Check the connection strings of the members.")));

	if (strcmp(group->node_name, recipient) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("stream is for another Raft node"),
				 errdetail("It is for node \"%s\"; this is node \"%s\".",
						   recipient, group->node_name),
				 errhint("The connection string of node \"%s\" leads to the wrong server.",
						 recipient)));
}

/* --- the proof of membership: knowing the ID of this node's log --- */

/*
 * Returns true if "intro" is the ID of this node's log.  The comparison takes the same time
 * whichever bits are wrong.  0 never matches, because group->log_id is 0 until the node worker has
 * opened the log.
 */
static bool
is_our_log(const RaftGroup *group, uint64 intro)
{
	uint64		difference = group->log_id ^ intro;

	return intro != 0 && ((uint32) (difference >> 32) | (uint32) difference) == 0;
}

/*
 * Sleeps before a connecting node is refused for sending a wrong ID for our log, to make guessing
 * slow.  The sleep is at most half of raft_pg.connect_timeout, so that an honest node, which knows
 * the ID of a log that this node has lost, still receives the error before it gives up.
 */
static void
wait_for_guess(void)
{
	RaftTime	deadline = raft_deadline_in(Min(GUESS_COST_MS, raft_connect_timeout_ms / 2));
	long		left;

	while ((left = raft_remaining_ms(deadline)) > 0)
	{
		raft_wait_latch(left, raft_wait_event("RaftStreamRefusal"));
		CHECK_FOR_INTERRUPTS();
	}
}

/*
 * Returns true if this is the log of the member whose place this node has taken.  The others dial
 * that member at our address until they have a configuration without it.
 */
static bool
is_former_log(uint64 log_id)
{
	RaftGroupMember *members;
	RaftNodeRow row;
	int			n = !IsTransactionState() || !raft_node_row_read(&row) ? 0 :
		raft_group_decode_members((const uint8 *) VARDATA(row.bootstrap),
								  VARSIZE(row.bootstrap) - VARHDRSZ, &members);

	for (int i = 0; i < n; i++)
	{
		if (members[i].log_id == log_id)
			return members[i].id < row.node_id && strcmp(members[i].name, row.node) == 0;
	}
	return false;
}

/*
 * Raises the error for node "name", which has not proved that it is a member.  log_id is what it
 * has sent as the ID of our log; unless that is 0 (none), first sleeps to make guessing slow.
 */
static void
refuse_unproven(const char *name, uint64 log_id)
{
	if (log_id != 0 && is_former_log(log_id))
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("stream of node \"%s\" is for the member that this one has replaced", name)));
	if (log_id != 0)
		wait_for_guess();
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
			 errmsg("node \"%s\" has not proved that it is a member of this Raft group", name),
			 errdetail("A member knows the identifier of this node's log from the configuration of the group.")));
}

/* --- the node that has opened the stream --- */

static char *
text_of(const RaftBytes *bytes)
{
	return pnstrdup((const char *) bytes->data, bytes->size);
}

/*
 * Raises an error unless the node that has opened the stream can be accepted as a member and has the log that the
 * configuration lists for it, and updates *admission.  Uses the newest configuration in our log, committed or not,
 * as the core does to count votes and acknowledgements.
 */
static void
check_caller(RaftGroup *group, const RaftCaller *caller, RaftAdmission *admission)
{
	const RaftGroupMember *found = NULL;
	RaftGroupMember *members;
	int			n_members;
	bool		is_member = false;
	bool		is_named;

	memset(&admission->naming, 0, sizeof(admission->naming));
	admission->proven = is_our_log(group, caller->intro.recipient_log);
	admission->config_version = raft_group_config_version(group);
	n_members = raft_group_get_members(group, &members);
	for (int i = 0; i < n_members; i++)
	{
		admission->naming.forming |= (members[i].flags & RAFT_MEMBER_VOTES) != 0 &&
			members[i].log_id == 0;
		is_member |= members[i].id == group->node_id;
		if (members[i].id == caller->intro.id)
			found = &members[i];
	}

	/*
	 * We consider the group to be forming only if the configuration lists this node.  A node that
	 * joins later may start with the group's first configuration, which has neither the log IDs
	 * nor that node.
	 */
	admission->naming.forming &= is_member;

	/*
	 * Refuse a sender that does not know our log's ID, with two exceptions.  While the group is
	 * being formed, a name and node ID that match the configuration are enough.  And a stream that
	 * was admitted in that way may stay afterwards, provided that raft_check_named_log() below
	 * accepts the sender's log.  But a sender that expects another log here is never one of those
	 * who form our group: it may belong to an older group that had our addresses.
	 */
	is_named = found != NULL && strcmp(found->name, caller->name) == 0 &&
		caller->intro.recipient_log == 0;
	if (!admission->proven && !admission->was_named &&
		!(is_named && (admission->naming.forming || admission->known)))
	{
		admission->is_early = is_named && found->log_id == caller->intro.log_id;
		refuse_unproven(caller->name, caller->intro.recipient_log);
	}
	admission->known = true;
	if (found != NULL)
		admission->naming.log_id = found->log_id;
	admission->is_at_home = found != NULL && strcmp(found->conninfo, admission->conninfo) == 0;
	raft_check_named_log(caller, &admission->naming);
	admission->was_named |= admission->known && admission->naming.log_id != 0;
}

/*
 * Raises RAFT_ERRCODE_REMOVED if the node that has opened the stream was removed from the group.
 * That is how a node learns of a removal that happened while it was down; a connected node is told
 * by a message of the core.
 */
static void
check_not_removed(RaftGroup *group, const RaftCaller *caller)
{
	if (raft_group_has_removed(group, caller->intro.id))
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_REMOVED),
				 errmsg("node \"%s\" was removed from this Raft group", caller->name)));
}

/*
 * Validates the connection string that a stream's sender has reported for itself, because this
 * node may connect to it; raises an error if it is not allowed.  Discards the string if the sender
 * has not proved its membership.  A string that equals the one in the configuration was validated
 * before.
 */
static void
check_conninfo(const RaftCaller *caller, RaftAdmission *admission)
{
	if (!admission->proven)
		admission->conninfo = "";
	if (admission->conninfo[0] != '\0' && !admission->is_at_home)
		raft_check_conninfo(caller->name, admission->conninfo);
}

static void
check_texts(const RaftCaller *caller)
{
	const RaftIntroduction *intro = &caller->intro;

	if (pg_verifymbstr((const char *) intro->environment.data, (int) intro->environment.size,
					   true) &&
		pg_verifymbstr((const char *) intro->place.data, (int) intro->place.size, true))
		return;
	ereport(ERROR,
			(errcode(ERRCODE_CHARACTER_NOT_IN_REPERTOIRE),
			 errmsg("introduction of Raft node \"%s\" is not in the encoding of this database",
					caller->name)));
}

void
raft_admit(RaftGroup *group, const RaftCaller *caller, RaftAdmission *admission)
{
	if (caller->intro.id == group->node_id)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("stream comes from a node with this node's own identity"),
				 errdetail("Two servers may be using the identity of node \"%s\".",
						   group->node_name)));
	check_texts(caller);
	admission->conninfo = text_of(&caller->intro.place);
	check_caller(group, caller, admission);
	check_not_removed(group, caller);
	check_conninfo(caller, admission);
	raft_environment_check(caller->name, text_of(&caller->intro.environment));
}

void
raft_admit_again(RaftGroup *group, const RaftCaller *caller, RaftAdmission *admission)
{
	MemoryContext context;
	MemoryContext old;

	if (admission->config_version == raft_group_config_version(group))
		return;

	/* use a temporary context, because a stream may last for months and must not leak */
	context =
		AllocSetContextCreate(CurrentMemoryContext, "raft_pg admission", ALLOCSET_SMALL_SIZES);
	old = MemoryContextSwitchTo(context);
	check_caller(group, caller, admission);
	MemoryContextSwitchTo(old);
	MemoryContextDelete(context);
}
