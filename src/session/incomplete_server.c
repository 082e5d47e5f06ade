/*-------------------------------------------------------------------------
 *
 * incomplete_server.c
 *	  Refuses backups of a server that does not have the group's data, and warns those who log in.
 *
 * A standby that pg_basebackup is still making accepts no connections.  A new member does, and login.c
 * admits operators, so that they can watch the copy.  But backups are taken by such roles, too.  Such a backup
 * would succeed without the data, and the nightly job would then expire a good backup.  The same goes for a
 * witness, which never has data.
 *
 * pg_dump needs only its own database to be complete.  pg_dumpall and physical backups need all databases to be
 * complete.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

/* Avoid needing GSSAPI's headers: struct Port has the same layout without ENABLE_GSS. */
#undef ENABLE_GSS

#include "access/xlog.h"
#include "catalog/namespace.h"
#include "catalog/pg_database.h"
#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "replication/walsender.h"
#include "server/group/control.h"
#include "server/group/shared.h"
#include "server/instance/database_label.h"
#include "server/instance/launcher.h"
#include "server/instance/node_label.h"
#include "server/net/peer.h"
#include "server/tables/preexisting_data.h"
#include "session/incomplete_server.h"
#include "session/login.h"
#include "session/termination.h"
#include "tcop/tcopprot.h"
#include "util/catalog_rows.h"
#include "util/execution.h"
#include "util/pg_private.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/varlena.h"

/* How long a backup waits for a database that is about to be copied to this server. */
#define BACKUP_PATIENCE_MS	2000

/* True if the session's database did not have its group's data when we last checked. */
static bool was_missing_data = false;

/* In a physical WAL sender, a sentence that says what data was missing at the login; NULL if none was. */
static const char *missing_at_login = NULL;

/* --- what this server is missing --- */

/* Returns true if the node of this database is a witness. */
static bool
is_witness(Oid database)
{
	RaftGroup  *group = raft_group_find_unlocked(database);

	return group != NULL && group->is_witness;
}

/*
 * Returns true if the database should have a group's data, but does not.
 *
 * The starter worker, which makes databases join their groups, handles one database at a time.  If
 * raft_pg.databases is a list, our own database may still be waiting for its turn, and has no label yet.  So we
 * check ourselves whether it is empty.
 */
bool
raft_database_is_missing_data(Oid database)
{
	RaftGroup  *group = raft_group_find_unlocked(database);

	if (group != NULL && (group->is_witness || (raft_group_snapshot_wanted(group) && raft_group_visible(group) == 0)))
		return true;
	if (raft_database_has_label(database))
		return raft_database_is_empty(database);
	return database == raft_shared->empty_database ||
		(database == MyDatabaseId && !raft_replicates_server() && raft_starts_from_settings(database) &&
		 raft_find_user_object() == NULL);
}

/* Returns a sentence that says why this database does not have its group's data. */
static char *
describe_missing_data(Oid database, const char *name)
{
	return psprintf(is_witness(database) ? _("Database \"%s\" is a witness, and has no data.") :
					_("Database \"%s\" has not been copied to this server yet."), name);
}

/* Returns true if the starter worker has yet to create one of the databases that raft_pg.databases lists. */
static bool
is_missing_listed_database(void)
{
	List	   *names = NIL;

	if (raft_node_name[0] != '\0')
		(void) SplitGUCList(pstrdup(raft_databases), ',', &names);
	foreach_ptr(const char, name, names)
	{
		if (!OidIsValid(raft_find_database(name)))
			return true;
	}
	return false;
}

/*
 * Returns a sentence that says which of its groups' data this server is missing, or NULL if it has everything.
 *
 * We ignore a database that is being created or dropped, since a backup of a single server need not have it
 * either.  The reconciler worker tells us if the other servers have finished creating it.  We read that flag
 * first, because the database may become ready while we scan pg_database.  We also ignore a witness unless the
 * whole server is replicated, because the witness of a single database may run on a server that has other duties.
 */
static const char *
find_missing_data(void)
{
	bool		is_missing_database;

	LWLockAcquire(raft_shared->lock, LW_SHARED);
	is_missing_database = raft_shared->differences.is_missing_database;
	LWLockRelease(raft_shared->lock);
	InvalidateCatalogSnapshot();
	foreach_tuple(tuple, raft_catalog_all(DatabaseRelationId, NULL))
	{
		Form_pg_database database = RAFT_FORM(pg_database, tuple);
		RaftDatabaseState state = raft_database_label(database->oid).state;

		if (!raft_database_is_pending(state) && raft_database_is_missing_data(database->oid) &&
			(raft_replicates_server() || !is_witness(database->oid)))
			return describe_missing_data(database->oid, NameStr(database->datname));
	}

	/* Disregard the reconciler's last report if this server has left the group since. */
	if (raft_replicates_server() ? is_missing_database && raft_database_is_member(raft_find_database(RAFT_MAIN_DATABASE)) :
		is_missing_listed_database())
		return _("A database of the group has not been created on this server yet.");
	return NULL;
}

/*
 * Returns false if shared memory shows that find_missing_data() would find nothing, so that a login need not read
 * the labels of all databases.  The answer can be outdated for a moment, so backups do not rely on it.
 */
static bool
may_be_missing_data(void)
{
	bool		may_be_incomplete = !raft_replicates_server() || raft_shared->differences.is_missing_database ||
		raft_shared->labels_changed || !raft_shared->has_no_empty_node || OidIsValid(raft_shared->empty_database);

	foreach_group(group)
		may_be_incomplete |= group->is_witness || raft_group_snapshot_wanted(group);
	return may_be_incomplete;
}

/*
 * Like find_missing_data(), but for a backup: if this server already has the data of the main database, we first
 * wait a little for the rest.  A new database usually arrives in a moment, and a new server knows of the other
 * databases only when its reconciler worker has read raft.databases.
 */
static const char *
find_missing_data_for_backup(void)
{
	RaftGroup  *main_group = raft_server_group();
	RaftTime	deadline = raft_deadline_in(BACKUP_PATIENCE_MS);

	if (main_group != NULL && main_group->state == RAFT_GROUP_RUNNING &&
		!raft_database_is_missing_data(main_group->database))
		raft_await_reconciler(raft_shared->differences.has_read_rows && find_missing_data() == NULL, deadline);
	return find_missing_data();
}

/*
 * Waits until the starter worker has told us whether this server is empty and must join a group.  Otherwise a
 * backup that begins just after the server's start would succeed without any data.
 */
static void
await_starter(void)
{
	if (!raft_shared->knows_empty_database && raft_starter_is_configured() && raft_replicates_server() &&
		!RecoveryInProgress() && raft_is_operator(GetSessionUserId()) &&
		!raft_database_has_label(raft_find_database(RAFT_MAIN_DATABASE)))
	{
		RaftTime	deadline = raft_deadline_in(raft_connect_timeout_ms);

		raft_await_reconciler(raft_shared->knows_empty_database, deadline);
	}
	pg_read_barrier();
}

/* --- backups --- */

/* Refuses a backup with ERROR 55000, unless "missing", which says what data is missing, is NULL. */
static void
refuse_backup(const char *missing)
{
	if (missing != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot take a backup of a server that does not have all data of its Raft group"),
				 errdetail_internal("%s", missing),
				 errhint("Try again later, or back up another member.")));
}

/*
 * Makes BASE_BACKUP fail on a server that was missing data at the login.
 *
 * PostgreSQL has no hook for replication commands, so we have this function called with the type of each message
 * that a physical WAL sender is about to send.  The first message of BASE_BACKUP is the RowDescription of the
 * start position.  Other commands are allowed, so that pg_receivewal still works.
 */
static bool
intercept_message(char type)
{
	if (type == 'T' && debug_query_string != NULL && strstr(debug_query_string, "BASE_BACKUP") != NULL)
		refuse_backup(missing_at_login);
	return false;
}

/*
 * Refuses a query of pg_dump or pg_dumpall if data is missing.
 *
 * Like check_dump() in replication/indexes/writers.c, we assume that any read-only transaction with a single MVCC
 * snapshot is a dump.  That snapshot may have been taken before the data arrived, so we use the state that we saw
 * before the previous query.
 */
void
raft_incomplete_before_query(void)
{
	bool		was_incomplete = was_missing_data;

	if (was_incomplete)
		was_missing_data = raft_database_is_missing_data(MyDatabaseId);
	if (was_incomplete && XactReadOnly && IsolationUsesXactSnapshot())
		refuse_backup(describe_missing_data(MyDatabaseId, MyProcPort->database_name));
}

/*
 * Refuses the query by which pg_dumpall lists the databases, if data is missing.
 *
 * pg_dumpall has no transaction by which we could recognize it, and PGAPPNAME may hide its name.  So we go by the
 * text of this query, which is the same in all versions.  We check while the query is planned, so that its
 * execution sees the databases that arrive while we wait.
 */
void
raft_incomplete_before_plan(const char *query_text)
{
	if (!IsBinaryUpgrade && namespace_search_path[0] == '\0' && query_text != NULL &&
		strstr(query_text, "ORDER BY (datname <> 'template1'), datname") != NULL)
		refuse_backup(find_missing_data_for_backup());
}

/*
 * Refuses pg_backup_start() and pg_dumpall if data is missing.
 *
 * With an option such as --roles-only, pg_dumpall lists no databases.  So we also look for its queries of the roles
 * and tablespaces, which call shobj_description() under an empty search_path.  pg_dump makes the same call for its
 * database's comment, but within a transaction block.
 */
void
raft_incomplete_before_call(Oid function)
{
	if (!IsBinaryUpgrade &&
		(function == F_PG_BACKUP_START ||
		 (function == F_SHOBJ_DESCRIPTION && namespace_search_path[0] == '\0' && !IsTransactionBlock())))
		refuse_backup(find_missing_data_for_backup());
}

/* --- the login --- */

/*
 * Warns an operator who logs in to a server that is missing data, and prepares the checks for backups.
 *
 * We do this when InitPostgres() commits, because a client gets no warnings during its authentication.  To keep
 * most logins cheap, we do not search a leader for incomplete databases: a leader that has one transfers the
 * leadership.
 */
void
raft_incomplete_xact_event(XactEvent event)
{
	const char *missing = NULL;

	if (event != XACT_EVENT_PRE_COMMIT || !IsInitProcessingMode() || !raft_has_client() || IsBinaryUpgrade ||
		raft_login_is_member(MyProcPort))
		return;

	/*
	 * Only a physical WAL sender has no database, apart from a relay (raft_become_relay()).  The
	 * client of a relay reads the leader's data, not ours.
	 */
	if (!OidIsValid(MyDatabaseId) && (!am_walsender || am_db_walsender))
		return;
	await_starter();
	if (!OidIsValid(MyDatabaseId))
	{
		if ((missing = find_missing_data_for_backup()) != NULL)
		{
			missing_at_login = MemoryContextStrdup(TopMemoryContext, missing);
			raft_intercept_messages(intercept_message);
		}
	}
	else if (raft_leading_term(MyDatabaseId) == 0 || is_witness(MyDatabaseId))
	{
		was_missing_data = raft_database_is_missing_data(MyDatabaseId);
		if (raft_is_operator(GetSessionUserId()) && may_be_missing_data())
			missing = find_missing_data();
	}

	/* Do not warn if the whole server is a witness, which is expected to have no data. */
	if (missing != NULL && !(raft_replicates_server() && is_witness(raft_find_database(RAFT_MAIN_DATABASE))))
		ereport(WARNING_CLIENT_ONLY,
				(errcode(ERRCODE_WARNING),
				 errmsg("this server does not have all data of its Raft group"),
				 errdetail_internal("%s", missing),
				 errhint("Read data and take backups on another member.")));
}
