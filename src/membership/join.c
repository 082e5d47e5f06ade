/*-------------------------------------------------------------------------
 *
 * join.c
 *	  A server joins an existing group: raft_join().
 *
 *	this server										any member, then the leader
 *	takes a lock with a random number
 *	SELECT .. FROM raft.admit(..) ---------------->	if it does not lead, names the leader
 *													connects back: is that lock held there?
 *													draws an id for the log to be created,
 *													and adds a member with that log id
 *	writes the row of raft.node <-----------------	node id, group id, log id, the members
 *	starts its workers at commit
 *	installs a member's snapshot (src/worker/snapshots.c)
 *
 * A clone of a member needs no Raft snapshot, because it has the data already (clone.c).
 *
 * The leader gives out each log id only once, because a log that was lost must not be taken for the
 * log that the group knows.  So a server that fails before its commit has to join again, and then
 * replaces the member that its first attempt has left in the configuration.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "membership/membership.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/log/log.h"
#include "server/net/archives.h"
#include "server/net/environment.h"
#include "server/net/inbox.h"
#include "server/net/peer.h"
#include "server/proposal/confchange.h"
#include "server/proposal/propose.h"
#include "util/assert.h"
#include "utils/builtins.h"

/*
 * The result columns of raft.admit().  A follower fills in the first two, which say who leads.
 * The leader fills in the others, which describe the new member and its group.
 */
enum
{
	ADMIT_LEADER, ADMIT_LEADER_PLACE,
	ADMIT_NODE_ID, ADMIT_GROUP, ADMIT_LOG, ADMIT_CONFIGURATION, ADMIT_IS_WITNESS
};

/*
 * The maximum number of times that a joining server follows a member's referral to the leader,
 * before it gives up with an ERROR.  One is not always enough, because the leader can change while we ask.
 */
#define MAX_REFERRALS	5

/* Raises the ERROR for a joining node that is a physical copy of a member of another group. */
static void
refuse_foreign_clone(const char *node)
{
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("node \"%s\" is a clone of a member of another Raft group", node),
			 errhint("To give up its data, call raft_leave() there, create the extension again, and join with overwrite => true.")));
}

/* --- the server that joins --- */

/* Converts a column of an answer's first row to a datum, using the type's input function. */
static Datum
parse_answer(const RaftAnswer *answer, int column, PGFunction input)
{
	return DirectFunctionCall1(input, CStringGetDatum(raft_answer_text(answer, column)));
}

/*
 * Sends the query that calls raft.admit() to the member at join_to, and stores the result in
 * *answer.  Raises that member's error if the query fails.
 *
 * A clone keeps its data, so it can only join the group of its original.  A worker joins one of the
 * groups of its server, if that has any.  Otherwise the administrator chooses the group.
 */
static void
ask_to_join(RaftAnswer *answer, const char *node, const char *join_to, const char *query,
			bool is_clone)
{
	memset(answer, 0, sizeof(*answer));
	answer->check = is_clone || raft_is_worker() ? RAFT_REFUSE_OTHER_GROUP : RAFT_ACCEPT_ANY_SERVER;
	answer->name = "join_to";
	answer->conninfo = join_to;
	answer->query = query;
	raft_ask_members(answer, 1, node,
					 raft_wait_timeout_ms > 0 ? raft_wait_timeout_ms : INT_MAX);
	if (is_clone && answer->is_of_other_group)
		refuse_foreign_clone(node);
	if (answer->sqlstate != NULL && strcmp(answer->sqlstate, "42501") == 0 && answer->hint == NULL)
		answer->hint =
			pstrdup("Connect as a superuser, or let one run there: GRANT EXECUTE ON FUNCTION raft.admit TO that role.");
	raft_check_answer(answer, psprintf("the database at \"%s\"", join_to));
}

void
raft_check_archive_to_enter(const char *node, const bytea *configuration)
{
	RaftGroupMember *members;
	int			n = raft_group_decode_members((const uint8 *) VARDATA(configuration),
											  VARSIZE(configuration) - VARHDRSZ, &members);

	raft_check_own_archive(XLogArchiveCommand, node, members, n, NULL);
}

/* Raises an ERROR if this server would share its archive with one of the group that it joins. */
static void
check_archive(const RaftJoinOptions *wanted)
{
	RaftGroupMember asked = {.name = "join_to",.conninfo = pstrdup(wanted->join_to)};
	RaftAnswer	answer = {asked.name, asked.conninfo,.check = RAFT_ACCEPT_ANY_SERVER};
	RaftGivenMembers listed;

	/* A server that is a member must get all databases, whatever its archive is. */
	if (raft_archive_key(XLogArchiveCommand) == 0 || raft_follows_main_database())
		return;

	/* The list also has the servers that are joining at the same time. */
	if (raft_starts_from_settings(MyDatabaseId) && raft_members_list[0] != '\0')
	{
		raft_members_parse(raft_listed_members(), &listed);
		raft_check_archive_to_enter(wanted->node, raft_members_bootstrap(&listed));
		return;
	}

	/* Only the members' role may read the configuration, and a node that is alone has no address. */
	answer.query = "SELECT payload FROM " RAFT_SCHEMA ".configuration";
	raft_ask_members(&answer, 1, wanted->node, raft_connect_timeout_ms);
	if (answer.n_rows > 0)
		raft_check_archive_to_enter(wanted->node, DatumGetByteaP(parse_answer(&answer, 0, byteain)));
	raft_check_own_archive(XLogArchiveCommand, wanted->node, &asked, 1, NULL);
}

/*
 * Asks a group to admit this database, following referrals until the leader answers, and fills in
 * *row from that answer.  The request is a call of raft.admit(), or of raft.admit_known() if this
 * process is the starter worker.
 */
void
raft_request_admission(const RaftJoinOptions *wanted, const RaftNodeRow *original, RaftNodeRow *row)
{
	const char *join_to = wanted->join_to;
	char	   *place = raft_conninfo_own_location();
	int64		number = raft_take_random_lock();
	char	   *clone_of = original != NULL ? raft_group_id_text(original->group_id) : NULL;
	RaftAnswer	answer;

	raft_check_conninfo("join_to", join_to);
	check_archive(wanted);
	for (int i = 0;; i++)
	{
		ask_to_join(&answer, wanted->node, join_to,
					psprintf("SELECT * FROM %s.%s(%s, %s, %s, %s, %s, " INT64_FORMAT ", %s, %s)",
							 RAFT_SCHEMA, raft_is_worker() ? "admit_known" : "admit",
							 raft_literal(wanted->node), raft_literal(wanted->kind),
							 raft_literal(wanted->conninfo), raft_literal(place),
							 raft_literal(raft_environment()), number,
							 raft_literal(join_to), raft_literal(clone_of)),
					original != NULL);
		if (raft_answer_value(&answer, 0, ADMIT_NODE_ID) != NULL)
			break;
		if (i == MAX_REFERRALS)
			ereport(ERROR,
					(errcode(ERRCODE_CANNOT_CONNECT_NOW),
					 errmsg("could not find the leader of the Raft group"),
					 errdetail("Each of %d members has named another one.", i + 1)));
		join_to = raft_conninfo_combine(raft_answer_text(&answer, ADMIT_LEADER_PLACE), join_to);
	}

	row->node = pstrdup(wanted->node);
	row->node_id = (RaftNodeId) strtoul(raft_answer_text(&answer, ADMIT_NODE_ID), NULL, 10);
	memcpy(row->group_id, DatumGetUUIDP(parse_answer(&answer, ADMIT_GROUP, uuid_in))->data,
		   RAFT_GROUP_ID_BYTES);
	row->log_id = (uint64) strtoll(raft_answer_text(&answer, ADMIT_LOG), NULL, 10);
	row->bootstrap = DatumGetByteaP(parse_answer(&answer, ADMIT_CONFIGURATION, byteain));
	row->is_witness = raft_answer_text(&answer, ADMIT_IS_WITNESS)[0] == 't';
	row->removed_at = 0;
}

/* --- the leader --- */

/*
 * Returns a connection string by which the members can reach a joining server that has not given
 * one.  Host, port and database are those that the joining server has reported
 * (own_place_of_caller), except that its client address replaces the host if it has connected by
 * TCP.  The other options are copied from this node's connection string (own_conninfo), since
 * members usually connect to each other in the same way.
 *
 * An address in raft_pg.members takes precedence, because the server's certificate is for that one.
 */
static char *
place_of_caller(const char *node, const char *own_place_of_caller, const char *own_conninfo)
{
	LOCAL_FCINFO(call, 0);
	const char *place = own_place_of_caller;
	Datum		address;

	InitFunctionCallInfoData(*call, NULL, 0, InvalidOid, NULL, NULL);
	address = inet_client_addr(call);
	if (!call->isnull)			/* a TCP client; libpq uses the last "host" */
		place = psprintf("%s host=%s", place,
						 TextDatumGetCString(DirectFunctionCall1(network_host, address)));
	return pstrdup(raft_conninfo_as_listed(node, raft_conninfo_combine(place, own_conninfo)));
}

/*
 * Connects to the joining server at "conninfo", and raises an ERROR unless that leads to the very
 * database that wants to join.  The session that is joining holds the advisory lock with the key
 * "number" there, so our attempt to take that lock must fail.  Returns the major version of that
 * server.  is_known is true for a starter worker, whose database must also belong to the same row of
 * raft.databases as ours: either may be left from an earlier database of the same name.
 */
static int
check_way_back(const char *node, const char *conninfo, int64 number, bool is_known)
{
	RaftGroup  *group = raft_group_require();
	RaftAnswer	answer = {.name = node,.conninfo = conninfo,.check = RAFT_ACCEPT_ANY_SERVER};
	const char *hint = is_known ?
		"Check \"raft_pg.members\" on every server.  If a member has moved, first remove it by raft_remove_node()." :
		"Give raft_join() a connection string, as \"conninfo\", by which the members can reach that server.";

	answer.query = psprintf("SELECT pg_catalog.pg_try_advisory_lock_shared(" INT64_FORMAT "), "
							RAFT_MAJOR_VERSION_SQL ", raft.database_id(pg_catalog.current_database())", number);
	raft_ask_members(&answer, 1, group->node_name, raft_connect_timeout_ms);
	if (answer.error != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_SQLCLIENT_UNABLE_TO_ESTABLISH_SQLCONNECTION),
				 errmsg("could not connect from the leader to node \"%s\"", node),
				 errdetail("Connecting to \"%s\" has failed: %s", conninfo, answer.error),
				 errhint("%s", hint)));
	if (raft_answer_text(&answer, 0)[0] != 'f' ||
		(is_known && raft_replicates_server() &&
		 pg_strtoint64(raft_answer_text(&answer, 2)) != raft_database_label(MyDatabaseId).id))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("connection string of node \"%s\" leads to another database", node),
				 errdetail("It is \"%s\".", conninfo),
				 errhint("%s", hint)));
	return atoi(raft_answer_text(&answer, 1));
}

/* Raises an ERROR if the joining database is a physical copy of a member of another group. */
static void
check_clone(RaftGroup *group, const RaftJoinRequest *joining)
{
	if (joining->clone_of != NULL &&
		memcmp(joining->clone_of->data, group->group_id, RAFT_GROUP_ID_BYTES) != 0)
		refuse_foreign_clone(joining->node);
}

/*
 * Raises an ERROR if the joining server has another major version of PostgreSQL than the leader.
 * It could not install its first Raft snapshot, since the catalog rows of one major version mean nothing to
 * another.  Witnesses get no catalog rows, so they may differ.
 */
static void
check_major_version(const RaftJoinRequest *joining, int version)
{
	if (version != PG_MAJORVERSION_NUM && (joining->kind & RAFT_MEMBER_WITNESS) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("node \"%s\" cannot join with another major version of PostgreSQL",
						joining->node),
				 errdetail("It has version %d, and the leader %d.", version, PG_MAJORVERSION_NUM),
				 errhint("Let a server with the leader's version join.  Members get a newer one by pg_upgrade.")));
}

/*
 * Raises an ERROR if the joining node's name is neither a member's nor in raft_pg.members,
 * provided that the joining server or this leader is configured by raft_pg.node and
 * raft_pg.members.  If unlisted servers could join, the listed servers could all lose their disks,
 * and bootstrap a second group beside the unlisted members.
 *
 * For raft.admit_known(), also sets the address and kind in *joining, which that caller may not
 * choose.  A node that has a member's name gets that member's address and kind; it is an ERROR if
 * that member is still connected.  A node with a new name becomes a voter at the address in
 * raft_pg.members.  So a second server that uses a member's name fails check_way_back().
 * With raft_pg.databases = '*', it gets the address and kind that it has in the main group.
 */
static void
check_is_known(RaftGroup *group, RaftJoinRequest *joining)
{
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);
	const RaftGroupMember *former = NULL;
	RaftGroup  *main_group = raft_server_group();
	RaftGivenMembers listed = {0};
	RaftNodeId	position;

	for (int i = 0; i < n; i++)
	{
		if (strcmp(members[i].name, joining->node) != 0)
			continue;
		former = &members[i];	/* if a name occurs twice, keep the newer member */
		if (joining->is_known &&
			(former->id == group->node_id || raft_inbox_connected(group->inboxes, former->id)))
			ereport(ERROR,
					(errcode(ERRCODE_DUPLICATE_OBJECT),
					 errmsg("node \"%s\" is running on another server", joining->node),
					 errhint("Give each server its own \"raft_pg.node\".")));
	}
	if (main_group != NULL && main_group != group && joining->is_known &&
		(former = raft_main_member(main_group, joining->node, MyDatabaseId)) == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("node \"%s\" is not a member of the main group", joining->node)));
	if (former == NULL && raft_starts_from_settings(MyDatabaseId))
		raft_members_parse(raft_listed_members(), &listed);
	position = raft_members_find(&listed, joining->node);
	if (former == NULL && position == 0 && (joining->is_known || listed.n > 0))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("node \"%s\" is not in \"raft_pg.members\" of the leader", joining->node),
				 errhint("Add it to that setting on every server, and reload.")));
	if (!joining->is_known)
		return;
	joining->conninfo = former != NULL ? former->conninfo : listed.item[position - 1].conninfo;
	joining->kind = former == NULL ? RAFT_MEMBER_VOTER : raft_member_goal(former->flags);
}

/*
 * If the group is full, removes the member whose place the joining server takes, which would
 * otherwise stay until that server has caught up.  It has lost its log, so no majority could
 * include it.
 */
static void
make_room(RaftGroup *group, const RaftJoinRequest *joining, RaftTime deadline)
{
	const char *place = raft_conninfo_normalize(joining->conninfo, true);
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);

	for (int i = 0; i < n && n >= raft_max_members; i++)
	{
		RaftMemberRequest removal = {.kind = RAFT_MEMBER_REMOVE,.name = members[i].name};

		if (strcmp(raft_conninfo_normalize(members[i].conninfo, true), place) != 0)
			continue;
		raft_change_members(group, &removal, 1, deadline);
		raft_await_change(group, &removal, deadline);
		return;
	}
}

/*
 * Checks the joining server, adds it to the group's configuration, and waits until that entry is
 * committed.  "self" is this node, the leader.  Returns the request, which has the new member's
 * node id and the random id for the log that it will create.
 */
static RaftMemberRequest
add_member(RaftGroup *group, RaftJoinRequest *joining, const RaftGroupMember *self, RaftTime deadline)
{
	RaftMemberRequest list[2] = {{0}};
	int			n = 1;
	const char *own_conninfo = self->conninfo;
	int			version;

	check_is_known(group, joining);
	raft_environment_check(joining->node, joining->environment);

	/*
	 * If this node has been alone, nobody has used its own connection string yet, so we settle
	 * that now, in the same configuration change.  If the string comes from the settings, we read
	 * them again, since they may have been corrected.  If the node has no string, it gets the one
	 * by which the new member has reached it.
	 */
	if (joining->is_known && raft_database_is_alone(MyDatabaseId) &&
		(strcmp(self->name, raft_node_name) == 0 || raft_follows_main_database()))
	{
		/*
		 * Test that connection string now: a member that waits for its first Raft snapshot would
		 * not learn of a later correction.
		 */
		own_conninfo = raft_listed_conninfo();
		(void) check_way_back(self->name, own_conninfo, raft_take_random_lock(), true);
	}
	else if (own_conninfo[0] == '\0')
		own_conninfo = raft_conninfo_normalize(joining->join_to, false);
	if (strcmp(own_conninfo, self->conninfo) != 0)
	{
		list[1] = (RaftMemberRequest) {
			.kind = RAFT_MEMBER_ALTER,.name = self->name,.conninfo = own_conninfo};
		n = 2;
	}
	if (joining->conninfo == NULL)
		joining->conninfo = place_of_caller(joining->node, joining->place, own_conninfo);
	joining->conninfo = raft_checked_conninfo(joining->node, joining->conninfo);
	version = check_way_back(joining->node, joining->conninfo, joining->number, joining->is_known);
	check_major_version(joining, version);
	make_room(group, joining, deadline);

	list[0] = (RaftMemberRequest) {
		.kind = RAFT_MEMBER_ADD,.name = joining->node,.conninfo = joining->conninfo,
		.flags = joining->kind,.log_id = raft_log_random()};
	raft_change_members(group, list, n, deadline);
	raft_autostart_note_joiner();
	return list[0];
}

/*
 * Does the work of raft.admit(): adds the caller to the group if this node leads, and otherwise
 * returns the leader.
 */
const RaftGroupMember *
raft_admit_member(RaftJoinRequest *joining, RaftNodeRow *row)
{
	RaftTime	deadline = raft_deadline_in(raft_wait_timeout_ms);
	RaftGroupConfig *config = palloc(sizeof(RaftGroupConfig));
	RaftGroup  *group;
	const RaftGroupMember *leader;
	RaftMemberRequest member;

	raft_check_node_name(joining->node);
	raft_check_conninfo(joining->node, joining->place);
	raft_check_conninfo(joining->node, joining->join_to);

	/*
	 * In a new database, another server's starter worker may ask before ours has started the node.
	 * That is harmless, so we keep the error out of the server log.
	 */
	if (raft_my_group() == NULL && raft_database_label(MyDatabaseId).state == RAFT_DATABASE_CREATING)
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW), errmsg("Raft is not running in this database yet")));
	group = raft_group_require();
	leader = raft_member_by_id(group, raft_require_known_leader(group, deadline));
	if (leader == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("the leader of the group is not known here"),
				 errhint("Retry, or ask another member.")));
	if (leader->id != group->node_id)
		return leader;

	check_clone(group, joining);
	member = add_member(group, joining, leader, deadline);

	/* Without a log id, any log would pass for that of the new member. */
	raft_assert(member.log_id != 0 && member.id != 0 && member.id != group->node_id);
	row->node_id = member.id;
	memcpy(row->group_id, group->group_id, RAFT_GROUP_ID_BYTES);
	row->log_id = member.log_id;
	row->is_witness = (member.flags & RAFT_MEMBER_WITNESS) != 0;

	/* The new member needs the active configuration to find a source for its first Raft snapshot. */
	raft_group_get_config(group, config);
	row->bootstrap = (bytea *) cstring_to_text_with_len((char *) config->data, (int) config->size);
	return NULL;
}
