/*-------------------------------------------------------------------------
 *
 * incomplete_server.c
 *	  Refuses backups of a server that does not have the group's data, and warns those who log in.
 *
 * A standby that pg_basebackup is still making accepts no connections.  A new member does, and login.c
 * admits operators, so that they can watch the copy.  But backups are taken by such roles, too.  They
 * would succeed without the data, and the nightly job would then expire a good backup.  The same goes for
 * a witness, which never has data.
 *
 * pg_dump needs only its own database to be complete.  pg_dumpall and physical backups need all.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

/* Avoid needing GSSAPI's headers: struct Port has the same layout without ENABLE_GSS. */
#undef ENABLE_GSS

#include "catalog/namespace.h"
#include "catalog/pg_database.h"
#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "replication/walsender.h"
#include "server/group/control.h"
#include "server/group/database_label.h"
#include "server/group/node_label.h"
#include "server/group/shared.h"
#include "server/net/peer.h"
#include "server/tables/preexisting_data.h"
#include "session/incomplete_server.h"
#include "session/login.h"
#include "session/termination.h"
#include "tcop/tcopprot.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/varlena.h"

/* How long a backup waits for a database that is just arriving. */
#define BACKUP_PATIENCE_MS	2000

/* True if the session's database lacked its data when we last looked. */
static bool was_missing_data = false;

/* True if the client has called itself pg_dumpall, and has not been checked yet. */
static bool is_dumpall = false;

/* In a physical WAL sender, what the server lacked at the login; NULL if nothing. */
static const char *missing_at_login = NULL;

/* --- what this server lacks --- */

/* Returns true if the node of this database is a witness. */
static bool
is_witness(Oid database)
{
	RaftGroup  *group = raft_group_find_unlocked(database);

	return group != NULL && group->is_witness;
}

/*
 * The starter works on one database at a time.  With a list in raft_pg.databases, the others may still
 * be waiting for it, so we look into the current one ourselves.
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

/* Returns a sentence that says why a database with this name lacks its data. */
static char *
describe_missing_data(Oid database, const char *name)
{
	return psprintf(is_witness(database) ? _("Database \"%s\" is a witness, and has no data.") :
					_("Database \"%s\" has not been copied to this server yet."), name);
}

/* Returns true if the starter has yet to create one of the databases that raft_pg.databases lists. */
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
 * Returns a sentence that says what this server lacks of its groups' data, or NULL if it has all.
 *
 * A database that is being created or dropped does not count, since a backup of one server need not have
 * it either.  The reconciler tells us if the others have finished creating it.  We ask that first, because
 * the database may become ready while we look.  Nor does the witness of a single database count, which may
 * be a guest on a server with other duties.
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

	/* The reconciler's last word is void if this server has left the group since. */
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
 * Like find_missing_data(), for a backup.  If this server has its main database, we first wait a little.  A new
 * database usually arrives in a moment, and a new server knows of the others only when its reconciler has
 * read raft.databases.
 */
static const char *
find_missing_data_for_backup(void)
{
	RaftGroup  *main_group = raft_server_group();
	RaftTime	deadline = raft_deadline_in(BACKUP_PATIENCE_MS);

	if (main_group != NULL && main_group->state == RAFT_GROUP_RUNNING && !raft_database_is_missing_data(main_group->database))
		raft_await_reconciler(raft_shared->differences.has_read_rows && find_missing_data() == NULL, deadline);
	return find_missing_data();
}

/* --- backups --- */

/* Raises ERROR 55000 with this detail, unless it is NULL. */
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
 * Sees the type of each message that a physical WAL sender is about to send, and fails BASE_BACKUP at
 * its first one, the RowDescription of the start position.  There is no hook for replication commands.
 * We let the others pass, so that pg_receivewal can go on.
 */
static bool
intercept_message(char type)
{
	if (type == 'T' && debug_query_string != NULL && strstr(debug_query_string, "BASE_BACKUP") != NULL)
		refuse_backup(missing_at_login);
	return false;
}

/*
 * As check_dump() in replication/indexes/writers.c does, we take any read-only transaction with a single
 * MVCC snapshot for a dump.  That snapshot may be older than the end of the copy, so we go by what we saw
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
	if (is_dumpall)
		refuse_backup(find_missing_data_for_backup());
	is_dumpall = false;
}

/*
 * pg_dumpall has no transaction by which we could know it, and PGAPPNAME may hide its name.  So we also
 * look for its query of the roles, which reads their comments under an empty search_path.  pg_dump does
 * the same for its database's comment, but within its transaction.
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
 * We do this when InitPostgres() commits, because a client gets no warnings during its authentication.
 * Most logins go to the leader, which we do not search for an incomplete database: it hands over if it
 * has one.
 */
void
raft_incomplete_xact_event(XactEvent event)
{
	const char *missing = NULL;

	if (event != XACT_EVENT_PRE_COMMIT || !IsInitProcessingMode() || MyProcPort == NULL ||
		IsBinaryUpgrade || raft_login_is_member(MyProcPort))
		return;
	is_dumpall = strcmp(application_name, "pg_dumpall") == 0;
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

	/* On a witness that is no news. */
	if (missing != NULL && !(raft_replicates_server() && is_witness(raft_find_database(RAFT_MAIN_DATABASE))))
		ereport(WARNING_CLIENT_ONLY,
				(errcode(ERRCODE_WARNING),
				 errmsg("this server does not have all data of its Raft group"),
				 errdetail_internal("%s", missing),
				 errhint("Read data and take backups on another member.")));
}
