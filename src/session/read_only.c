/*-------------------------------------------------------------------------
 *
 * read_only.c
 *	  Sessions of a node that does not lead are read-only, so that clients find the leader.
 *
 * A client that was given several hosts asks each server whether its sessions are read-only.  libpq
 * gets the answer with the first messages of a connection, in which the server reports
 * default_transaction_read_only; other drivers use SHOW transaction_read_only.  So a node that does
 * not lead sets this default to "on", already while the client is being authenticated.
 *
 * We set it with the lowest priority that a setting can have, just above the built-in default.  A
 * value from postgresql.conf, a role, a connection string or SET takes precedence, but must not
 * make the node look like the leader.  So the settings that drivers ask for also get show hooks
 * that display "on", whatever their real value is.
 *
 * A new server at a member's address has no node until it joins, and at first not even the
 * extension.  Only raft_pg.databases tells us that it must not look like the leader.
 *
 * A new leader may still have to apply what earlier leaders committed.  Until it has, its sessions
 * are read-only too: a client that follows the leader must not find older rows than it has seen.
 *
 * A session can outlive a leadership.  PostgreSQL has no hook at the start of a transaction, so the
 * first statement of each transaction compares the default with the node's role.  That costs a look
 * at shared memory, and next to nothing in databases without a node.  Transactions that begin
 * during recovery are left to PostgreSQL.
 *
 * Superusers are shown the same values, so they find the leader too.  They find it even while it
 * has to catch up, because only they can help if its applier is stuck.  But their transactions are
 * not really made read-only, because they also manage what belongs to one server, such as its
 * databases and tablespaces.
 *
 * The default alone does not protect replicated tables, because every user can change it, and
 * because a transaction keeps its mode when the node loses the leadership.  So each write to such a
 * table is checked at its statement, and again at the commit.  That applies to superusers as well,
 * except with raft_pg.local_writes.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

/* Do not require GSSAPI's headers: the layout of Port is the same without ENABLE_GSS. */
#undef ENABLE_GSS

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_class.h"
#include "catalog/pg_largeobject.h"
#include "commands/dbcommands.h"
#include "commands/extension.h"
#include "executor/executor.h"
#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "replication/commit/commit.h"
#include "replication/commit/fence.h"
#include "replication/writeset/replicated_tables.h"
#include "server/group/group.h"
#include "server/group/status.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/proposal/read.h"
#include "server/tables/node.h"
#include "session/read_only.h"
#include "session/stale_login.h"
#include "session/termination.h"
#include "tcop/pquery.h"
#include "util/execution.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

/* True in a client's session that executes SQL; false in workers and physical WAL senders. */
static bool is_client = false;

/*
 * True while this session displays "on" for default_transaction_read_only, transaction_read_only
 * and in_hot_standby, whatever their real values, so that the client does not take this node for
 * the leader.
 */
static bool shows_read_only = false;

/* True if the database had a Raft node when this session last checked. */
static bool is_member = false;

/* True if, at the login, the database was labeled as belonging to this server alone. */
static bool is_local = false;

/* True if the session is in this server's own template1, and raft_pg.databases is '*'. */
static bool is_in_template = false;

/* The last transaction whose read-only mode compare_with_role() has adjusted to the node's role. */
static LocalTransactionId compared = InvalidLocalTransactionId;

/*
 * True if the transaction whose id is in the variable "compared" is read-only because we made it
 * so, on account of the node's role, rather than because the user asked for that.
 */
static bool is_forced = false;

/*
 * True after COMMIT AND CHAIN or ROLLBACK AND CHAIN.  The next transaction then inherits the
 * read-only mode of the last, instead of being adjusted to the node's role.
 */
static bool is_chained = false;

/*
 * OIDs of the tables that the current transaction has written while this node was the leader.  The
 * list is in TopTransactionContext.
 */
static List *written = NIL;

/*
 * The node's term when the current transaction first wrote a table.  If the term differs at the
 * commit, another node may have led in between, and writes to replicated tables are refused.
 */
static RaftTerm written_term;

/* --- the node's role --- */

/* Returns true if raft_pg.databases covers the database of this session. */
static bool
is_listed(void)
{
	return raft_database_is_listed(raft_has_client() ? MyProcPort->database_name :
								   get_database_name(MyDatabaseId)) &&
		!(is_local && raft_replicates_server());
}

/*
 * Returns true if the database's sessions may write although it has no leader yet, because it is in
 * the first stage of its adoption, during which the application continues.
 *
 * Returns false even in that stage if the group is to have several members and raft_pg.databases
 * names the database, because then none of these servers may look like the leader yet.
 */
static bool
is_being_adopted(Oid database)
{
	bool		is_alone;

	if (OidIsValid(MyDatabaseId))
	{
		/*
		 * Process invalidation messages first.  raft_start() makes the group appear in shared
		 * memory before it sends its invalidations, so our caches may still say that the database
		 * has no node.
		 */
		AcceptInvalidationMessages();
		if (raft_replicates_database() && raft_adoption_stage() != RAFT_ADOPTION_PREPARING)
			return false;		/* usual case: no need to read the security label */
	}

	/*
	 * Read the adoption's stage from the database's security label.  Use a new catalog snapshot,
	 * because ours may be from before the group was started.
	 */
	InvalidateCatalogSnapshot();
	return raft_database_is_preparing(database, &is_alone) && (is_alone || !is_listed());
}

/*
 * Returns true if the sessions of "user" in this database must be read-only now, because its node
 * is not a leader that has caught up.  For a superuser, any leader will do.  Returns false if the
 * database neither has a node nor is listed in raft_pg.databases, or if is_being_adopted() lets
 * its sessions write.
 *
 * template1 is usually not replicated, but tools connect to it in order to create databases and roles.  So
 * it follows the main group.
 */
static bool
must_be_read_only(Oid database, Oid user)
{
	RaftGroup  *group = raft_group_find_unlocked(database);
	RaftLeadership leadership;

	if (group == NULL && is_in_template && !is_member)
		return !raft_leads_main_group();
	if (group == NULL)
	{
		/*
		 * No node is running.  Sessions are still read-only if the database has a node that is
		 * stopped or was removed, or is listed in raft_pg.databases, because it may be behind the
		 * other members.
		 */
		if (is_member)
			is_member = raft_database_is_member(database);
		return (is_member || is_listed()) && !is_being_adopted(database);
	}
	is_member = true;
	raft_group_get_leadership(group, &leadership);
	return !leadership.is_current && (!leadership.is_leader || !superuser_arg(user)) &&
		!is_being_adopted(database);
}

/* Reads from the database's security labels whether it is local, and whether it has a node. */
static void
read_labels(Oid database)
{
	is_local = raft_database_label(database).state == RAFT_DATABASE_LOCAL;
	is_member = raft_database_is_member(database);
	is_in_template = is_client && raft_replicates_server() && strcmp(MyProcPort->database_name, "template1") == 0;
}

bool
raft_node_is_standby(void)
{
	if (!is_client)
		read_labels(MyDatabaseId);	/* a background worker has not read them at a login */
	return must_be_read_only(MyDatabaseId, InvalidOid);
}

/*
 * Sets default_transaction_read_only with the lowest priority, PGC_S_DYNAMIC_DEFAULT, and returns
 * true.  Returns false, and changes nothing, if a user or the configuration has given the setting
 * any value, since that takes precedence.
 */
static bool
set_default(bool read_only)
{
	return set_config_option("default_transaction_read_only", read_only ? "on" : "off",
							 PGC_USERSET, PGC_S_DYNAMIC_DEFAULT, GUC_ACTION_SET, true, 0,
							 false) > 0;
}

/* --- sessions and transactions --- */

/*
 * Returns the text that a Boolean setting is to display: "on" if "value" is true or if the session
 * is to look read-only (shows_read_only), and otherwise "off".  The show hooks below use this.
 */
static const char *
show_boolean(bool value)
{
	return value || shows_read_only ? "on" : "off";
}

static const char *
show_default(void)
{
	return show_boolean(DefaultXactReadOnly);
}

static const char *
show_transaction(void)
{
	return show_boolean(XactReadOnly);
}

static const char *
show_standby(void)
{
	return show_boolean(RecoveryInProgress());
}

/*
 * If read_only is true, makes default_transaction_read_only, transaction_read_only and
 * in_hot_standby display "on" in this session, because drivers look for the leader by these
 * settings.  Otherwise makes them display their real values again.
 */
static void
show_read_only(bool read_only)
{
	if (read_only == shows_read_only)
		return;
	shows_read_only = read_only;
	raft_show_setting_as("default_transaction_read_only", show_default);
	raft_show_setting_as("transaction_read_only", show_transaction);
	raft_show_setting_as("in_hot_standby", show_standby);

	/*
	 * Assign in_hot_standby just to trigger a report to the client.  ReportChangedGUCOptions()
	 * sends the value of our show hook, not the one assigned here.
	 */
	SetConfigOption("in_hot_standby", "off", PGC_INTERNAL, PGC_S_OVERRIDE);
}

void
raft_show_read_only(bool read_only)
{
	show_read_only(read_only);
}

bool
raft_shows_read_only(void)
{
	return shows_read_only;
}

bool
raft_read_only_begin(Oid database, Oid user, bool executes_sql)
{
	bool		read_only;

	/*
	 * The database does not exist here.  If raft_pg.databases covers its name, another server may
	 * have it, unless we lead the main group and so know all databases.
	 */
	if (!OidIsValid(database))
		return is_listed() && !raft_leads_main_group();
	is_client = executes_sql;
	read_labels(database);
	read_only = must_be_read_only(database, user);
	show_read_only(read_only);
	if (read_only || DefaultXactReadOnly)
		(void) set_default(read_only);
	return read_only;
}

/*
 * Makes the current transaction read-only or, if that is safe, writable, as "read_only" asks.
 * Returns true if the caller must give the current statement a newer MVCC snapshot.
 *
 * A snapshot that was taken while the transaction was read-only may not show what earlier leaders committed, so it
 * must not be used for writing.  If it cannot be replaced, the transaction stays read-only.  That is the case at
 * REPEATABLE READ, and for a function that is called without a statement, unless the function only writes a large
 * object (writes_object) and so does not use the snapshot.  Superusers may write with the old snapshot.  A
 * serializable transaction stays read-only even for them, because PostgreSQL may have stopped tracking what it
 * reads.
 */
static bool
set_transaction(bool read_only, bool is_superuser, bool writes_object)
{
	bool		has_old_snapshot = !read_only && XactReadOnly && FirstSnapshotSet;
	bool		keeps_snapshot = IsolationUsesXactSnapshot() ||
		(ActivePortal == NULL && !writes_object);

	if (has_old_snapshot && (IsolationIsSerializable() || (!is_superuser && keeps_snapshot)))
		read_only = true;
	XactReadOnly = is_forced = read_only;
	return has_old_snapshot && !read_only && !is_superuser;
}

/*
 * Makes a client's current transaction read-only or writable according to the node's role, if that
 * has not been done yet.  A superuser's transaction is only displayed as read-only, and a chained
 * one keeps its mode.  Call this before each statement.  Returns true if the statement needs a
 * newer MVCC snapshot.
 *
 * StartTransaction() has taken the mode from the default, which may be out of date.  BEGIN READ
 * ONLY passes through here before it takes effect, so it is not overridden.  "writes_object" is
 * true if a function is about to write a large object.
 */
static bool
compare_with_role(bool writes_object)
{
	bool		is_superuser;
	bool		read_only;

	if (!is_client || raft_my_lxid() == compared || !IsTransactionState() ||
		TransactionStartedDuringRecovery())
		return false;
	if (is_chained)
	{
		is_chained = false;
		compared = raft_my_lxid();
		return false;
	}
	raft_injection_point("comparing");
	is_forced = false;
	read_only = must_be_read_only(MyDatabaseId, GetSessionUserId());
	compared = raft_my_lxid();
	show_read_only(read_only);
	if ((!read_only && !DefaultXactReadOnly) || !set_default(read_only))
		return false;
	is_superuser = superuser_arg(GetSessionUserId());
	return set_transaction(read_only && !is_superuser, is_superuser, writes_object);
}

/*
 * Call this before a write.  On a leader, checks that the session's login is still valid by the current roles and
 * databases, if that was not known at the login (see stale_login.c).
 */
static void
confirm_login(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	if (group != NULL && raft_group_role(group) == RAFT_LEADER && raft_group_has_caught_up(group) &&
		!raft_writes_are_local())
		raft_login_confirm_for_write();
}

/*
 * Makes compare_with_role() check the current transaction again, if we have made it read-only.
 * Called when the transaction is about to write, since the node may have become a ready leader in
 * the meantime.  If the user has asked for a read-only transaction, set_config_option() reports
 * that the user's setting takes precedence, and we change nothing.
 *
 * Before its first write on a leader, a session may also need its login confirmed.
 */
static void
recheck_read_only(void)
{
	confirm_login();
	if (is_forced && raft_my_lxid() == compared &&
		set_config_option("transaction_read_only", "on", PGC_USERSET, PGC_S_OVERRIDE,
						  GUC_ACTION_SET, true, 0, false) > 0)
		compared = InvalidLocalTransactionId;
}

/*
 * Returns true if this process must wait at the write fence (commit/fence.h) before it writes.
 * That includes other extensions' background workers: we do not manage their read-only mode, but
 * their writes are replicated like those of clients.
 */
static bool
waits_at_fence(void)
{
	return is_client || (MyBackendType == B_BG_WORKER && !raft_is_worker());
}

/*
 * If this node no longer leads, tells the client so by showing the session as read-only.  Does
 * nothing if compare_with_role() has already checked the current transaction.
 *
 * The write fence (commit/fence.c) rejects a write before compare_with_role() is reached.  Without
 * this function, a session that only ever writes would go on reporting that it is read-write.
 */
static void
show_lost_leadership(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	if (!is_client || shows_read_only || group == NULL ||
		raft_group_leader(group) == group->node_id || raft_my_lxid() == compared ||
		!IsTransactionState() || TransactionStartedDuringRecovery() ||
		!must_be_read_only(MyDatabaseId, GetSessionUserId()))
		return;
	show_read_only(true);
	(void) set_default(true);
}

void
raft_read_only_before_query(QueryDesc *query, int flags)
{
	bool		is_outdated = false;

	if (waits_at_fence() && (flags & EXEC_FLAG_EXPLAIN_ONLY) == 0 &&
		raft_is_write(query->plannedstmt))
	{
		show_lost_leadership();
		is_outdated = raft_fence_await_query(query->plannedstmt, query->snapshot);
		recheck_read_only();
	}
	if (is_client)
		raft_fence_note();
	if (compare_with_role(false) || is_outdated)
		raft_renew_snapshot(query);
}

void
raft_read_only_after_query(void)
{
	if (is_client)
		raft_fence_note();
}

void
raft_read_only_before_call(Oid function)
{
	if (is_client && !XactReadOnly &&
		raft_changes_sequence(function))
		confirm_login();
}

/*
 * Raises an error for LISTEN if this node does not lead and its sessions are read-only, just as a
 * standby refuses LISTEN.  Notifications are not replicated, so the session would wait in vain.
 * Channel "raft_leader" is exempt, because every node announces changes of the leader there.
 */
static void
check_listen(const char *channel)
{
	if (strcmp(channel, RAFT_LEADER_CHANNEL) == 0)
		return;

	/*
	 * Mark the session as one to be terminated when the leadership ends.  Do that before checking
	 * that this node leads, since the leadership may end right after the check.
	 */
	raft_client_use_leader(true);
	if (raft_leading_term(MyDatabaseId) == 0 && must_be_read_only(MyDatabaseId, GetSessionUserId()))
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot execute LISTEN on a node that is not the leader of its Raft group"),
				 errdetail("Notifications are delivered only on the leader, except those on channel \"%s\".",
						   RAFT_LEADER_CHANNEL),
				 errhint("Connect to the leader, for example with target_session_attrs=read-write connect_timeout=3.")));
}

void
raft_read_only_utility(const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;
	bool		tracks_fence = is_client && !IsA(statement, TransactionStmt);
	bool		pushed;

	if (tracks_fence)
		show_lost_leadership();
	if (waits_at_fence() && raft_fence_await_statement(statement))
	{
		raft_client_use_leader(false);
		recheck_read_only();
	}
	if (is_client && IsA(statement, ListenStmt))
		check_listen(((ListenStmt *) statement)->conditionname);
	if (tracks_fence)
		raft_fence_note();
	pushed = compare_with_role(false) && raft_uses_active_snapshot(statement);

	if (pushed)
		PushCopiedSnapshot(GetTransactionSnapshot());
	raft_utility_next(call);
	if (pushed)
		PopActiveSnapshot();
	if (tracks_fence)
		raft_fence_note();
	is_chained = is_client && IsA(statement, TransactionStmt) &&
		((TransactionStmt *) statement)->chain;
}

void
raft_prevent_if_read_only(const char *function)
{
	if (!is_forced || raft_my_lxid() != compared)
		PreventCommandIfReadOnly(function);
}

/* --- replicated tables --- */

/* Returns the current term of this database's node, or 0 if the node is not running. */
static RaftTerm
current_term(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	return group == NULL ? 0 : raft_group_term(group);
}

/*
 * Returns true if the term has not changed since the current transaction wrote its first table, so
 * that no other node can have led in between.
 */
static bool
is_same_leadership(void)
{
	return written == NIL || current_term() == written_term;
}

/*
 * Raises ERROR 25006 for a write to this table.  The message says whether this node is a leader
 * that has yet to apply earlier commits, a leader in a later term than the write, or not the
 * leader.
 */
static void
refuse_write(Oid relation)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	RaftLeadership leadership = {0};
	char	   *leader = NULL;

	if (group != NULL)
		raft_group_get_leadership(group, &leadership);
	if (leadership.is_leader && !leadership.is_current)
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot write table \"%s\" on a leader that has not caught up",
						get_rel_name(relation)),
				 errdetail("This node leads its Raft group, but still has to apply what was committed before."),
				 errhint("Retry the transaction.  If that does not help, raft_state() shows why the applier cannot continue.")));
	if (leadership.is_leader && !is_same_leadership())
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot commit changes of table \"%s\" from an earlier leadership",
						get_rel_name(relation)),
				 errdetail("This node leads its Raft group again, but another one may have done so meanwhile."),
				 errhint("Retry the transaction.")));
	if (leadership.leader != 0)
		leader = raft_group_member_name(group, leadership.leader);
	ereport(ERROR,
			(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
			 errmsg("cannot write table \"%s\" on a node that is not the leader of its Raft group",
					get_rel_name(relation)),
			 leader != NULL ? errdetail("The leader is node \"%s\".", leader) :
			 errdetail("No leader is known here."),
			 errhint("Connect to the leader, for example with target_session_attrs=read-write connect_timeout=3.")));
}

/*
 * Returns true if only the leader may write this table.  That covers replicated tables, large
 * objects and unlogged tables.  If the database has no node yet but is named in raft_pg.databases,
 * we cannot know the group's tables, and assume that all but temporary ones belong to it.
 */
static bool
is_of_group(Oid relation)
{
	if (!OidIsValid(get_extension_oid(RAFT_EXTENSION, true)) || !is_member)
		return is_listed() && get_rel_persistence(relation) != RELPERSISTENCE_TEMP;
	return raft_replicates_database() &&
		(raft_is_replicated(relation) || relation == LargeObjectRelationId ||
		 get_rel_persistence(relation) == RELPERSISTENCE_UNLOGGED);
}

void
raft_read_only_check_write(Oid relation)
{
	MemoryContext oldcontext;

	if (!is_client || (!is_member && !is_listed()) || raft_writes_are_local() ||
		(superuser_arg(GetSessionUserId()) && !raft_replicates_database()))
		return;
	if (!must_be_read_only(MyDatabaseId, GetSessionUserId()))
	{
		if (written == NIL)
		{
			raft_client_use_leader(false);
			written_term = current_term();
		}
		oldcontext = MemoryContextSwitchTo(TopTransactionContext);
		written = list_append_unique_oid(written, relation);
		MemoryContextSwitchTo(oldcontext);
	}
	else if (is_of_group(relation))
		refuse_write(relation);
}

void
raft_read_only_before_large_object(bool is_write)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	if (is_write && waits_at_fence() && group != NULL && !raft_writes_are_local() &&
		raft_replicates_database())
	{
		raft_fence_await(group);
		recheck_read_only();
	}
	if (is_client)
		raft_fence_note();
	(void) compare_with_role(is_write);
	if (is_write)
		raft_read_only_check_write(LargeObjectRelationId);
}

/*
 * Transaction callback that fails the commit of a transaction which has written tables that only
 * the leader may write, if this node has lost the leadership since, even if it leads again.  If the transaction
 * has written no table but still needs a log entry, for example for pg_logical_emit_message(), we call
 * confirm_login() here.
 */
void
raft_read_only_xact_event(XactEvent event)
{
	if (event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE)
	{
		written = NIL;			/* freed with TopTransactionContext */
		return;
	}
	if (is_client && written == NIL && raft_commit_needs_entry())
		confirm_login();

	/*
	 * We need no check if the transaction wrote before its database got a node: such writes become
	 * part of the data that the group adopts, whatever the term.
	 */
	if (written == NIL || raft_writes_are_forced_local() ||
		(!must_be_read_only(MyDatabaseId, GetSessionUserId()) && is_same_leadership()))
		return;
	foreach_oid(table, written)
	{
		if (get_rel_name(table) == NULL || !is_of_group(table))
			continue;
		refuse_write(table);
	}
}
