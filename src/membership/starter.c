/*-------------------------------------------------------------------------
 *
 * starter.c
 *	  The starter: a background worker that gives a database its node, as raft_pg.node and
 *	  raft_pg.members describe it.
 *
 * The starter creates the database, the extension and the members' role if they are missing, and
 * then calls raft_start() or raft_join().  An empty database may be new, or it may
 * belong to a member whose disk was emptied, and which has thus forgotten its votes.  So the
 * starter first calls raft.standing() on all listed members:
 *
 *	if one of them has a leader				it joins as a new member, in place of its former self
 *	if all are empty or forming this group	it founds the group with them
 *	otherwise								it says why it waits, and asks again
 *
 * A database that has data is left alone.  There an administrator's raft_start() begins a group of
 * one, which the other starters then find and join.
 *
 * The answers may be outdated, so safety does not rest on them.  A founder's vote and log do not
 * count until all founders have agreed on each other's log ids (worker/formation.c), and no member
 * of a formed group agrees a second time.  If the group turns out to have been formed without our
 * log, we discard our node and join.  The founders ask only the listed members, so a group must
 * have no others: see check_is_known() in join.c.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_database.h"
#include "commands/dbcommands.h"
#include "commands/extension.h"
#include "mb/pg_wchar.h"
#include "membership/databases.h"
#include "membership/membership.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "server/group/shared.h"
#include "server/group/workers.h"
#include "server/log/log.h"
#include "server/net/ask.h"
#include "server/net/peer.h"
#include "server/tables/preexisting_data.h"
#include "server/tables/table.h"
#include "util/injection_point.h"
#include "util/log_throttle.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/guc.h"
#include "utils/json.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/varlena.h"
#include "worker/founders.h"

/*
 * The starter's delay between its tries to found or join a group, in milliseconds.  It doubles from
 * FIRST_DELAY_MS up to LONGEST_DELAY_MS.  We have to poll, because a server that comes up does not
 * tell us.
 */
#define FIRST_DELAY_MS		25
#define LONGEST_DELAY_MS	2000

/*
 * The result columns of raft.standing(): the node's state, such as "empty" or "working", the
 * node's name and group id, the start time of its server, and the id that its group has recorded
 * for the log of the asking member.
 */
enum
{
	STANDING_STATE, STANDING_NODE, STANDING_GROUP, STANDING_STARTED, STANDING_LOG
};

/*
 * Converts raft_pg.members, whose items have the form [name=]host[:port], to the json object of
 * names and connection strings that raft_start() takes.  The name defaults to the host, and the
 * port to 5432.  Each connection string also gets the current database's name, and the options of
 * raft_pg.member_options.  Raises an error for a malformed item.
 */
Datum
raft_listed_members(void)
{
	StringInfoData json;
	List	   *items;

	(void) SplitGUCList(pstrdup(raft_members_list), ',', &items);
	raft_check_conninfo(raft_node_name, raft_member_options);
	initStringInfo(&json);
	foreach_ptr(char, item, items)
	{
		char	   *name = pnstrdup(item, strcspn(item, "=:"));
		char	   *address = item[strlen(name)] == '=' ? item + strlen(name) + 1 : item;
		char	   *uri = psprintf("postgresql://%s", address);

		if (address[0] == '\0' || address[0] == ':' || strpbrk(address, "/?@=") != NULL)
			ereport(ERROR,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("item \"%s\" of \"raft_pg.members\" is not [name=]host[:port]", item)));
		raft_check_conninfo(name, uri);
		address = psprintf("%s port=5432 %s", raft_conninfo_own_location(),
						   raft_conninfo_normalize(uri, true));
		appendStringInfoString(&json, json.len > 0 ? ", " : "");
		escape_json(&json, name);
		appendStringInfoString(&json, ": ");
		escape_json(&json, raft_conninfo_combine(address, raft_member_options));
	}
	return CStringGetTextDatum(psprintf("{%s}", json.data));
}

/* --- what this database answers --- */

/*
 * Returns true if this node knows that the first members have formed its group.  That is so if the
 * node has joined the group and was given an id for its log, if the configuration records the ids
 * of the members' logs, or if raft_founder_describe() returns "formed".
 */
static bool
is_formed(const RaftNodeRow *row)
{
	RaftGroupMember *members;

	return row->log_id != 0 || (raft_members_now(row, &members) > 0 && members[0].log_id != 0) ||
		strcmp(raft_founder_describe(row), "formed") == 0;
}

/*
 * Returns a word, such as "empty" or "working", that says whether this database belongs to a
 * group, for raft.standing().  Fills in *row with the node's identity, and *log_id with the id that
 * the group has recorded for the log of "member"; of two members with that name, the newer one
 * counts.
 */
const char *
raft_standing(const char *member, RaftNodeRow *row, uint64 *log_id)
{
	RaftLeadership leadership = raft_my_leadership();
	RaftGivenMembers listed;
	RaftGroupMember *members;

	if (raft_node_row_read(row))
	{
		const char *state = !is_formed(row) ? "forming" : leadership.has_quorum ? "working" : "formed";

		for (int i = raft_members_now(row, &members) - 1; i >= 0 && *log_id == 0; i--)
			*log_id = strcmp(members[i].name, member) == 0 ? members[i].log_id : 0;
		return state;
	}
	if (raft_find_data() != NULL)
		return "data";
	if (raft_starts_from_settings(MyDatabaseId))
		raft_describe_listed(NULL, row, &listed);
	return "empty";
}

char *
raft_starter_reason(Oid database)
{
	RaftStarterReason *reason = &raft_shared->starter_reasons[database % RAFT_STARTER_REASONS];
	char	   *text = NULL;

	/* A starter that finds data exits, and leaves no reason. */
	if (database == MyDatabaseId && raft_starts_from_settings(database) &&
		!raft_database_awaits_adoption(database) && (text = raft_find_data()) !=NULL)
		return psprintf("this database joins no group, because it has %s", text);

	/* The text may be in another encoding, or be cut off within a character. */
	LWLockAcquire(raft_shared->lock, LW_SHARED);
	if (reason->database == database && reason->message[0] != '\0')
		text = pnstrdup(reason->message, pg_encoding_verifymbstr(GetDatabaseEncoding(), reason->message,
																 strlen(reason->message)));

	LWLockRelease(raft_shared->lock);
	return text;
}

/* Stores why this starter waits, or "" if it no longer does.  "detail" may be NULL. */
static void
publish_reason(const char *message, const char *detail)
{
	RaftStarterReason *reason = &raft_shared->starter_reasons[MyDatabaseId % RAFT_STARTER_REASONS];

	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	reason->database = MyDatabaseId;
	snprintf(reason->message, sizeof(reason->message), detail != NULL ? "%s: %s" : "%s", message, detail);
	LWLockRelease(raft_shared->lock);
}

/* --- statements --- */

/*
 * Creates an empty database from template0, since template1 may have user objects.  We call
 * createdb() directly, because CREATE DATABASE cannot be executed through SPI.
 */
void
raft_create_database(const char *name)
{
	CreatedbStmt *statement = makeNode(CreatedbStmt);

	statement->dbname = pstrdup(name);
	statement->options = list_make1(makeDefElem("template", (Node *) makeString("template0"), -1));
	(void) createdb(make_parsestate(NULL), statement);
}

/*
 * Creates the extension.  With raft_pg.databases = '*', a further database gets the version of the
 * main one, which all members support even during an update.  We never take the default of the
 * control file, since that may have been replaced after this server has loaded its library.
 */
void
raft_create_extension(void)
{
	int			version =
		raft_server_group() ? raft_shared->main_sql_version : raft_newest_sql_version;

	raft_execute(psprintf("CREATE EXTENSION " RAFT_EXTENSION " VERSION '%s'",
						  raft_sql_versions[version]));
}

/* --- the decision --- */

/*
 * Returns true if the member has answered raft.standing() with the given value in the given
 * column.
 */
static bool
has_answered(const RaftAnswer *answer, int column, const char *value)
{
	return answer->error == NULL && strcmp(raft_answer_text(answer, column), value) == 0;
}

/*
 * Returns why a member's answer to raft.standing() keeps us from founding the group, as a phrase
 * to follow the member's name, or NULL if it does not.  "wanted" is the identity that this node
 * would get.
 */
static const char *
find_obstacle(const RaftAnswer *answer, const RaftNodeRow *wanted)
{
	if (answer->error != NULL)
		return psprintf("cannot be asked: %s", answer->error);
	if (has_answered(answer, STANDING_STATE, "formed"))
		return "is a member";
	if (has_answered(answer, STANDING_STATE, "data"))
		return "has objects or has left, and was not started by raft_start()";
	if (!has_answered(answer, STANDING_NODE, answer->name) ||
		!has_answered(answer, STANDING_GROUP, raft_group_id_text(wanted->group_id)))
		return "has another \"raft_pg.node\" or other \"raft_pg.members\"";
	if (strcmp(answer->name, wanted->node) == 0 &&
		!has_answered(answer, STANDING_STARTED, psprintf(INT64_FORMAT, PgStartTime)))
		return "is another server than this one";
	return NULL;
}

/*
 * Raises an ERROR unless all n answers to raft.standing() allow founding the group.  The message
 * names the members that stand in the way, and becomes the reason why the starter waits.
 */
static void
check_may_found(const RaftAnswer *answers, int n, const RaftNodeRow *wanted)
{
	StringInfoData text;
	bool		exists = false;

	initStringInfo(&text);
	for (int i = 0; i < n; i++)
	{
		const char *obstacle = find_obstacle(&answers[i], wanted);

		exists |= has_answered(&answers[i], STANDING_STATE, "formed");
		if (obstacle != NULL)
			appendStringInfo(&text, "%snode \"%s\" %s", text.len > 0 ? "; " : "", answers[i].name,
							 obstacle);
	}
	if (exists)
		ereport(ERROR,
				(errmsg("the group exists, but has no leader: %s", text.data),
				 errhint("Start the members that still have their data.  If they are no majority, see \"When a majority is lost\" in the manual, and raft_recover().")));
	if (text.len > 0)
		ereport(ERROR,
				(errmsg("a group may exist already: %s", text.data),
				 errhint("A new group is founded only when all of \"raft_pg.members\" answer that they belong to none.  If one has data, call raft_start() there.")));
}

/*
 * Calls raft.standing() on all listed members, on behalf of "node".  This server is asked too, which
 * shows whether its listed address is right.
 */
static void
ask_standing(const char *node, const RaftGivenMembers *members, RaftAnswer *answers)
{
	for (int i = 0; i < members->n; i++)
	{
		answers[i].name = members->item[i].name;
		answers[i].conninfo = members->item[i].conninfo;
		answers[i].query = psprintf("SELECT * FROM " RAFT_SCHEMA ".standing(%s)", raft_literal(node));
	}
	raft_ask_members(answers, members->n, node, raft_connect_timeout_ms);
}

/*
 * Returns true if a member's answer shows that it belongs to a group.  One that is forming the listed
 * group does not count: it cannot finish that without us, and will join instead.
 */
static bool
is_in_group(const RaftAnswer *answer, const RaftNodeRow *wanted)
{
	if (has_answered(answer, STANDING_STATE, "forming"))
		return find_obstacle(answer, wanted) != NULL;
	return has_answered(answer, STANDING_STATE, "formed") ||
		has_answered(answer, STANDING_STATE, "working");
}

/*
 * Checks that this database may begin a group alone.  This server need not answer, since the
 * members' role may not exist yet.
 */
void
raft_check_may_adopt(const RaftNodeRow *wanted, const RaftGivenMembers *members)
{
	RaftAnswer	answers[RAFT_MAX_MEMBERS] = {{0}};

	ask_standing(wanted->node, members, answers);
	for (const RaftAnswer *answer = answers; answer < answers + members->n; answer++)
	{
		bool		is_self = strcmp(answer->name, wanted->node) == 0;

		if (answer->error != NULL && !is_self)
			ereport(WARNING,
					(errmsg("could not ask node \"%s\" whether it belongs to a Raft group", answer->name),
					 errdetail_internal("%s", answer->error),
					 errhint("If it is empty, it joins as soon as it can.")));
		if (answer->error != NULL)
			continue;
		if (is_self != has_answered(answer, STANDING_STARTED, psprintf(INT64_FORMAT, PgStartTime)))
			ereport(ERROR,
					(errcode(ERRCODE_CONFIG_FILE_ERROR),
					 errmsg("this server is not node \"%s\" of \"raft_pg.members\"", wanted->node),
					 errhint("Correct \"raft_pg.node\" or the list, and reload.")));
		if (is_in_group(answer, wanted))
			ereport(ERROR,
					(errcode(RAFT_ERRCODE_PREEXISTING_DATA),
					 errmsg("cannot begin a Raft group, because node \"%s\" belongs to one", answer->name),
					 errhint("To join that group, empty this server.  To keep the data of this server instead, empty the others.")));
	}
}

/*
 * Drops the extension if this node has tried to found the group, but the group was formed with
 * another log for this node's name.  The starter's next try then joins the group instead.  "answer"
 * is the result of raft.standing() on a member that has a leader; it has the log id that the group
 * has recorded for our name, or 0.  We read our own log id after that answer, so the group cannot
 * have recorded a log of ours that we do not know yet.
 */
static void
discard_if_left_out(const RaftAnswer *answer)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);

	if (group == NULL || (raft_log_exists() && group->log_id == 0) ||
		(group->log_id != 0 &&
		 has_answered(answer, STANDING_LOG, psprintf(INT64_FORMAT, (int64) group->log_id))))
		return;
	ereport(LOG,
			(errmsg("Raft group was formed without this log of node \"%s\", which joins it instead",
					raft_node_name)));
	raft_drop_extension(false);
}

/*
 * Returns true if this node waits to found a group by settings that have been changed since.  It has
 * no log yet, so nothing is lost if it starts anew.
 */
static bool
is_outdated(const RaftGivenMembers *members)
{
	RaftNodeRow row;

	return raft_node_row_read(&row) && !raft_log_exists() &&
		!datumIsEqual(PointerGetDatum(row.bootstrap),
					  PointerGetDatum(raft_members_bootstrap(members)), false, -1);
}

/*
 * Returns true if the starter need not found or join a group for this database, and sets *has_node
 * to whether the database has a Raft node.  With a node, that is so once its group is formed, or if
 * the node is alone, is stopped or has user objects.  Without a node, it is so if raft_find_data()
 * finds something, which is logged.
 */
static bool
is_settled(bool *has_node)
{
	RaftNodeRow row;
	char	   *data;

	*has_node = raft_database_is_member(MyDatabaseId) && raft_node_row_read(&row);
	if (*has_node)
		return is_formed(&row) || raft_database_is_alone(MyDatabaseId) ||
			raft_group_find(MyDatabaseId) == NULL || raft_find_user_object() != NULL;
	if (raft_database_awaits_adoption(MyDatabaseId) || (data = raft_find_data()) == NULL)
		return false;
	ereport(LOG,
			(errmsg("Raft node \"%s\" does not start from settings, because database \"%s\" has %s",
					raft_node_name, get_database_name(MyDatabaseId), data),
			 errhint("To join a group, drop these data and reload.  To begin a group with them, if none exists yet, run CREATE EXTENSION raft_pg and call raft_start() in that database.")));
	return true;
}

/*
 * Asks all members in raft_pg.members, and joins or founds the group as their answers allow.  If this
 * database has a node already, only drops the extension if that node can never become a member.
 * Returns true if this process must exit, because the database is getting another locale.
 */
static bool
found_or_join(const RaftNodeRow *wanted, const RaftGivenMembers *members, bool has_node)
{
	RaftAnswer	answers[RAFT_MAX_MEMBERS] = {{0}};
	const RaftAnswer *working = NULL;

	ask_standing(wanted->node, members, answers);
	for (int i = 0; i < members->n; i++)
		working = has_answered(&answers[i], STANDING_STATE, "working") ? &answers[i] : working;

	if (working != NULL && has_node)
		discard_if_left_out(working);
	else if (working != NULL && raft_take_locale(working->name, working->conninfo))
		return true;
	else if (working != NULL)
		raft_execute(psprintf("SELECT pg_catalog.raft_join(%s, %s)",
							  raft_literal(wanted->node), raft_literal(working->conninfo)));
	else if (!has_node)
	{
		check_may_found(answers, members->n, wanted);
		raft_execute("SELECT pg_catalog.raft_start()");
	}
	else if (is_outdated(members))
		raft_drop_extension(false);
	raft_injection_point("starter_acted");
	return false;
}

/*
 * Does the next thing that the database needs: creates the database, the extension or the role, or
 * founds or joins the group.  Must be called in a transaction.  Returns true if this process should
 * exit, and false if the function should be called again.  Raises an ERROR, which gives the reason,
 * if the step is not possible yet.
 *
 * While the database does not exist, the starter is connected to template1.  It never waits there,
 * since CREATE DATABASE could not copy template1 meanwhile.  It exits, and the launcher starts
 * another starter in the new database.
 */
static bool
attempt(const char *database)
{
	RaftNodeRow wanted = {0};
	RaftGivenMembers members = {0};
	Oid			oid = get_database_oid(database, true);
	bool		has_node = false;

	if (raft_database_label(MyDatabaseId).id != 0 && raft_replicates_server() &&
		!raft_database_awaits_adoption(MyDatabaseId))
		return raft_follow_main_group();
	raft_shared->starter_is_done = raft_node_name[0] == '\0' || !raft_database_is_listed(database) ||
		(oid == MyDatabaseId && is_settled(&has_node));
	if (!raft_shared->starter_is_done && !OidIsValid(oid))
		raft_create_database(database);

	/* A node may still be alone because the others cannot log in. */
	if (has_node && raft_database_is_alone(oid))
		(void) raft_prepare_role(raft_listed_conninfo());
	if (raft_shared->starter_is_done || oid != MyDatabaseId)
		return true;
	raft_describe_listed(NULL, &wanted, &members);
	if (!OidIsValid(get_extension_oid(RAFT_EXTENSION, true)))
		raft_create_extension();
	else if (raft_database_awaits_adoption(oid))
		(void) raft_start_node(&(RaftStartOptions) {.begins_alone = true});
	else if (!raft_prepare_role(raft_listed_conninfo()))
		return found_or_join(&wanted, &members, has_node);
	return false;
}

/*
 * Handles an ERROR of the starter's try to found or join a group, in PG_CATCH(): aborts the
 * transaction, publishes the message for raft_state() as the reason why the starter waits, and
 * logs it unless it was logged recently.
 */
static void
report_wait(const char *database)
{
	static RaftLogThrottle throttle;
	ErrorData  *error = CopyErrorData();

	raft_worker_end_if_asked();
	FlushErrorState();
	AbortCurrentTransaction();
	publish_reason(error->message, error->detail);
	if (raft_log_throttle_due(&throttle, error->message))
		ereport(LOG,
				(errmsg("Raft node \"%s\" of database \"%s\" cannot start yet: %s", raft_node_name,
						database, error->message),
				 error->detail != NULL ? errdetail_internal("%s", error->detail) : 0,
				 error->hint != NULL ? errhint("%s", error->hint) : 0));
	FreeErrorData(error);
}

/*
 * The starter's main loop: calls attempt(), which takes the next step toward giving the database a
 * node, each time in a new transaction and after a longer delay, until it returns true.  The
 * argument is the name of the database.
 */
static void
starter_body(void *database)
{
	volatile bool is_finished = false;

	SetConfigOption("search_path", "pg_catalog, pg_temp", PGC_SUSET, PGC_S_OVERRIDE);
	for (volatile int delay_ms = FIRST_DELAY_MS;; delay_ms = Min(delay_ms * 2, LONGEST_DELAY_MS))
	{
		PG_TRY();
		{
			StartTransactionCommand();
			PushActiveSnapshot(GetTransactionSnapshot());
			is_finished = attempt(database);
			PopActiveSnapshot();
			CommitTransactionCommand();
		}
		PG_CATCH();
		{
			MemoryContextSwitchTo(TopMemoryContext);
			report_wait(database);
		}
		PG_END_TRY();
		if (is_finished)
			break;
		raft_wait_latch(delay_ms, raft_wait_event("RaftAskMembers"));
		raft_worker_end_if_asked();
		raft_handle_interrupts();
	}
	publish_reason("", NULL);
}

/*
 * Entry point of the starter.  "arg" is the OID of the database to connect to, and bgw_extra holds
 * the name of the database that is to get a node.
 */
void
raft_starter_main(Datum arg)
{
	raft_worker_run(DatumGetObjectId(arg), 0, starter_body, MyBgworkerEntry->bgw_extra);
}
