/*-------------------------------------------------------------------------
 *
 * starter.c
 *	  The starter: a background worker that gives a database its node, as raft_pg.node and
 *	  raft_pg.members describe it.
 *
 * The starter creates the database, the extension and the members' role if they are missing, and
 * then calls raft_start() or raft_join().  An empty database may be new, or it may
 * belong to a member whose disk was emptied, and which has thus forgotten its votes.  So the
 * starter first calls raft.node_status() on all listed members:
 *
 *	if one of them has a leader				it joins as a new member, in place of its former self
 *	if all are empty or forming this group	it bootstraps the group with them
 *	otherwise								it says why it waits, and asks again
 *
 * A database that has data is left alone.  There an administrator's raft_start() begins a group of
 * one, which the other starters then find and join.  On a leader, the starter stores the addresses of
 * members that have moved.
 *
 * The answers may be outdated, so safety does not rest on them.  An initial member's vote and log do not
 * count until all initial members have agreed on each other's log ids (worker/formation.c), and no member
 * of a formed group agrees a second time.  If the group turns out to have been formed without our
 * log, we discard our node and join.  The initial members ask only the listed members, so a group must
 * have no others: see check_is_known() in membership/join.c.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_database.h"
#include "commands/dbcommands.h"
#include "commands/extension.h"
#include "mb/pg_wchar.h"
#include "membership/membership.h"
#include "membership/node_status.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "provisioning/provisioning.h"
#include "server/group/shared.h"
#include "server/group/workers.h"
#include "server/instance/node_label.h"
#include "server/log/log.h"
#include "server/net/ask.h"
#include "server/tables/preexisting_data.h"
#include "server/tables/table.h"
#include "util/assert.h"
#include "util/injection_point.h"
#include "util/log_throttle.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

/*
 * The starter's delay between its attempts to bootstrap or join a group, in milliseconds.  It doubles from
 * FIRST_DELAY_MS up to LONGEST_DELAY_MS.  We have to poll, because a server that comes up does not tell us.
 */
#define FIRST_DELAY_MS		25
#define LONGEST_DELAY_MS	2000

/* --- why the starter waits --- */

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

/* Stores why this starter waits, or "" if it no longer does. */
static void
publish_reason(const char *message)
{
	RaftStarterReason *reason = &raft_shared->starter_reasons[MyDatabaseId % RAFT_STARTER_REASONS];

	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	reason->database = MyDatabaseId;
	strlcpy(reason->message, message, sizeof(reason->message));
	LWLockRelease(raft_shared->lock);
}

/* --- the decision --- */

/*
 * Raises an ERROR unless all n answers to raft.node_status() allow bootstrapping the group.  The message
 * names the members that stand in the way, and becomes the reason why the starter waits.
 */
static void
check_may_bootstrap(const RaftAnswer *answers, int n, const RaftNodeRow *wanted)
{
	StringInfoData text;
	StringInfo	causes = makeStringInfo();
	bool		exists = false;

	initStringInfo(&text);
	for (int i = 0; i < n; i++)
	{
		const char *obstacle = raft_bootstrap_obstacle(&answers[i], wanted);

		exists |= raft_has_answered(&answers[i], NODE_STATUS_STATE, "formed");
		if (obstacle != NULL)
			appendStringInfo(&text, "%snode \"%s\", which %s", text.len > 0 ? "; " : "waiting for ",
							 answers[i].name, obstacle);
		if (answers[i].error != NULL && !answers[i].is_not_ready)
			appendStringInfo(causes, "%sNode \"%s\": %s", causes->len > 0 ? "; " : "", answers[i].name,
							 answers[i].error);
	}
	if (exists)
		ereport(ERROR,
				(errmsg("the group exists, but has no leader: %s", text.data),
				 causes->len > 0 ? errdetail_internal("%s", causes->data) : 0,
				 errhint("Start the members that still have their data.  If they are no majority, see \"When a majority is lost\" in the manual, and raft_recover().")));
	if (text.len > 0)
		ereport(ERROR,
				(errmsg_internal("%s", text.data),
				 causes->len > 0 ? errdetail_internal("%s", causes->data) : 0,
				 errhint("A new group is bootstrapped only when all of \"raft_pg.members\" answer that they belong to none.  If one has data, call raft_start() there.")));
}

/*
 * Drops the extension if this node has tried to bootstrap the group, but the group was formed with another
 * log for this node's name.  The starter's next attempt then joins the group instead.  "answer" is the
 * result of raft.node_status() on a member that has a leader; it has the log id that the group has recorded
 * for our name, or 0.  We read our own log id after that answer, so the group cannot have recorded a log of
 * ours that we do not know yet.
 */
static void
discard_if_left_out(const RaftAnswer *answer)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);

	if (group == NULL || (raft_log_exists() && group->log_id == 0) ||
		(group->log_id != 0 &&
		 raft_has_answered(answer, NODE_STATUS_LOG, psprintf(INT64_FORMAT, (int64) group->log_id))))
		return;
	ereport(LOG,
			(errmsg("Raft group was formed without this log of node \"%s\", which joins it instead",
					raft_node_name)));
	raft_drop_extension(false);
}

/*
 * Returns true if this node is waiting to bootstrap a group with settings that have been changed since.  It
 * has no log yet, so nothing is lost if it starts again.
 */
static bool
is_outdated(const RaftGivenMembers *members)
{
	RaftNodeRow row;

	return raft_node_row_read(&row) && !raft_log_exists() &&
		!datumIsEqual(PointerGetDatum(row.bootstrap),
					  PointerGetDatum(raft_members_bootstrap(members)), false, -1);
}

/* Returns true if this database has a node, and then fills in *row.  The extension need not exist. */
static bool
read_node(RaftNodeRow *row)
{
	return raft_database_is_member(MyDatabaseId) && raft_node_row_read(row);
}

/*
 * Returns true if the starter need not bootstrap or join a group for this database, and sets *has_node to
 * whether the database has a Raft node.  With a node, that is so once its group is formed, or if the node
 * is alone, is stopped or has user objects.  Without a node, it is so if raft_find_data() finds something,
 * which is logged.
 */
static bool
is_settled(bool *has_node)
{
	RaftNodeRow row;
	char	   *data;

	*has_node = read_node(&row);
	if (*has_node)
		return raft_node_is_formed(&row) || raft_database_is_alone(MyDatabaseId) ||
			raft_group_find(MyDatabaseId) == NULL || raft_find_user_object() != NULL;
	if (raft_database_awaits_adoption(MyDatabaseId) || (data = raft_find_data()) == NULL)
		return false;

	/* A session may have started a node while we were searching. */
	if (read_node(&row))
		return is_settled(has_node);
	ereport(LOG,
			(errmsg("Raft node \"%s\" does not start from settings, because database \"%s\" has %s",
					raft_node_name, get_database_name(MyDatabaseId), data),
			 errhint("To join a group, drop these data and reload.  To begin a group with them, if none exists yet, run CREATE EXTENSION raft_pg and call raft_start() in that database.")));
	return true;
}

/*
 * Asks all members in raft_pg.members, and joins or bootstraps the group as their answers allow.  If this
 * database has a node already, only drops the extension if that node can never become a member.  Returns
 * true if this process must exit, because the database is getting another locale.
 */
static bool
bootstrap_or_join(const RaftNodeRow *wanted, const RaftGivenMembers *members, bool has_node)
{
	RaftAnswer	answers[RAFT_MAX_MEMBERS] = {{0}};
	const RaftAnswer *working = NULL;

	raft_ask_node_status(wanted->node, members, answers);
	for (int i = 0; i < members->n; i++)
		working = raft_has_answered(&answers[i], NODE_STATUS_STATE, "working") ? &answers[i] : working;

	if (working != NULL && has_node)
		discard_if_left_out(working);
	else if (working != NULL && raft_take_locale(working->name, working->conninfo))
		return true;
	else if (working != NULL)
		raft_execute(psprintf("SELECT pg_catalog.raft_join(%s, %s)",
							  raft_literal(wanted->node), raft_literal(working->conninfo)));
	else if (!has_node)
	{
		check_may_bootstrap(answers, members->n, wanted);
		for (int i = 0; i < members->n; i++)
			raft_assert(raft_has_answered(&answers[i], NODE_STATUS_STATE, "empty") ||
						raft_has_answered(&answers[i], NODE_STATUS_STATE, "forming"));
		raft_execute("SELECT pg_catalog.raft_start()");
	}
	else if (is_outdated(members))
		raft_drop_extension(false);
	raft_injection_point("starter_acted");
	return false;
}

/*
 * Does the next thing that the database needs: creates the database, the extension or the role, or
 * bootstraps or joins the group.  Must be called in a transaction.  Returns true if this process should
 * exit, and false if the function should be called again.  Raises an ERROR, which gives the reason, if the
 * step is not possible yet.  Sets *has_advanced if the next step can follow at once.
 *
 * While the database does not exist, the starter is connected to template1.  It never waits there, since
 * CREATE DATABASE could not copy template1 while we are connected.  It exits, and the launcher starts
 * another starter in the new database.
 */
static bool
attempt_next_step(const char *database, bool *has_advanced)
{
	RaftNodeRow wanted = {0};
	RaftGivenMembers members = {0};
	Oid			oid = get_database_oid(database, true);
	bool		has_node = false;

	*has_advanced = raft_database_label(MyDatabaseId).id != 0 && raft_replicates_server() &&
		!raft_database_awaits_adoption(MyDatabaseId);
	if (*has_advanced)
		return raft_follow_main_group();
	raft_shared->starter_is_done = raft_node_name[0] == '\0' || !raft_database_is_listed(database) ||
		(oid == MyDatabaseId && is_settled(&has_node));
	if (!raft_shared->starter_is_done && !OidIsValid(oid))
		raft_create_database(database, NULL);
	raft_shared->empty_database = raft_shared->starter_is_done || raft_database_awaits_adoption(oid) ?
		InvalidOid : get_database_oid(database, true);
	pg_write_barrier();
	raft_shared->knows_empty_database = true;
	ConditionVariableBroadcast(&raft_shared->reconciled_cv);

	/* A node may still be alone because the others cannot log in. */
	if (has_node && raft_database_is_alone(oid) && raft_prepare_role(raft_listed_conninfo()))
		return false;
	if (has_node && raft_shared->starter_is_done)
		raft_store_listed_addresses();
	if (raft_shared->starter_is_done || oid != MyDatabaseId)
		return true;
	raft_describe_listed(NULL, &wanted, &members);
	if (!OidIsValid(get_extension_oid(RAFT_EXTENSION, true)))
		raft_create_extension();
	else if (raft_database_awaits_adoption(oid))
		(void) raft_start_node(&(RaftStartOptions) {.begins_alone = true});
	else if (!raft_prepare_role(raft_listed_conninfo()))
		return bootstrap_or_join(&wanted, &members, has_node);
	return false;
}

/*
 * Handles an ERROR of the starter's attempt to bootstrap or join a group, in PG_CATCH(): aborts the
 * transaction, publishes the message for raft_state() as the reason why the starter waits, and logs it
 * unless it was logged recently.
 */
static void
report_wait(const char *database)
{
	static RaftLogThrottle throttle;
	ErrorData  *error = CopyErrorData();
	char	   *reason = psprintf(error->detail != NULL ? "%s: %s" : "%s", error->message, error->detail);

	raft_worker_end_if_asked();
	FlushErrorState();
	AbortCurrentTransaction();
	publish_reason(reason);
	if (raft_log_throttle_due(&throttle, reason))
		ereport(LOG,
				(errmsg("Raft node \"%s\" of database \"%s\" cannot start yet: %s", raft_node_name,
						database, error->message),
				 error->detail != NULL ? errdetail_internal("%s", error->detail) : 0,
				 error->hint != NULL ? errhint("%s", error->hint) : 0));
	pfree(reason);
	FreeErrorData(error);
}

/*
 * The starter's main loop: calls attempt_next_step(), which takes the next step toward giving the database a
 * node, each time in a new transaction and after a longer delay, until it returns true.  The
 * argument is the name of the database.
 */
static void
starter_body(void *database)
{
	volatile bool is_finished = false;

	SetConfigOption("search_path", "pg_catalog, pg_temp", PGC_SUSET, PGC_S_OVERRIDE);
	for (volatile int delay_ms = FIRST_DELAY_MS;;)
	{
		volatile bool must_wait = true;

		PG_TRY();
		{
			bool		has_advanced;

			StartTransactionCommand();
			PushActiveSnapshot(GetTransactionSnapshot());
			is_finished = attempt_next_step(database, &has_advanced);
			PopActiveSnapshot();
			CommitTransactionCommand();
			must_wait = !has_advanced;
		}
		PG_CATCH();
		{
			MemoryContextSwitchTo(TopMemoryContext);
			report_wait(database);
		}
		PG_END_TRY();
		if (is_finished)
			break;
		if (must_wait)
		{
			raft_wait_latch(delay_ms, raft_wait_event("RaftAskMembers"));
			delay_ms = Min(delay_ms * 2, LONGEST_DELAY_MS);
		}
		raft_worker_end_if_asked();
		raft_handle_interrupts();
	}
	publish_reason("");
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
