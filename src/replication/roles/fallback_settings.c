/*-------------------------------------------------------------------------
 *
 * fallback_settings.c
 *	  The settings that protect a member whose server was started without the library.
 *
 * No code of ours runs in such a server unless a setting says so, and the configuration files are
 * what has gone wrong.  So each member stores settings as ALTER ROLE ALL would.  They make every
 * login load the library, which then refuses writes (session/not_preloaded.c).  They also make
 * transactions read-only by default, for the processes that load no libraries at their start, such
 * as the background workers of other extensions.  A server that has preloaded the library ignores
 * them.
 *
 * They share their row of pg_db_role_setting with the users' own settings for all roles, which
 * follow them and so take precedence.  Their names are in upper case.  ProcessGUCArray() accepts
 * that, but GUCArrayAdd() and GUCArrayDelete() do not find them, so only RESET ALL removes them.
 * raft_row_settings() leaves them out, and thereby keeps them out of entries, Raft snapshots and
 * raft_verify().  pg_dumpall does not dump this row.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/fallback_settings.h"

#include "access/xact.h"
#include "catalog/pg_database.h"
#include "catalog/pg_db_role_setting.h"
#include "miscadmin.h"
#include "replication/roles/describe.h"
#include "replication/roles/fallback_workers.h"
#include "replication/roles/store.h"
#include "server/instance/node_label.h"
#include "server/tables/table.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "util/setting_files.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#define BY_SESSION_PRELOAD	"SESSION_PRELOAD_LIBRARIES=" RAFT_EXTENSION

/* The fallback settings as they are stored.  The first and the last are for assign_fallback(). */
static const char *const stored[] = {
	"RAFT_PG.FALLBACK=on",
	"DEFAULT_TRANSACTION_READ_ONLY=on",
	"LOCAL_PRELOAD_LIBRARIES=" RAFT_EXTENSION,
	BY_SESSION_PRELOAD,
	"RAFT_PG.FALLBACK=off"
};

/* The settings of PostgreSQL that they override. */
static const struct
{
	const char *name;
	const char *ours;
	const char *built_in;
}			overridden[] = {
	{"default_transaction_read_only", "on", "off"},
	{"local_preload_libraries", RAFT_EXTENSION, ""},
	{"session_preload_libraries", RAFT_EXTENSION, ""}
};

/* --- in the catalog --- */

bool
raft_is_fallback_setting(const char *setting)
{
	for (size_t i = 0; i < lengthof(stored); i++)
	{
		if (strcmp(setting, stored[i]) == 0)
			return true;
	}
	return false;
}

/* Returns the current row of the settings for all roles and databases, or NULL. */
static HeapTuple
shared_row(void)
{
	InvalidateCatalogSnapshot();
	return raft_settings_row(InvalidOid, InvalidOid, NULL);
}

/* Returns the value that users have given a setting in a row, or NULL. */
static const char *
value_in_row(HeapTuple row, const char *name)
{
	const char *prefix = psprintf("%s=", name);

	foreach_ptr(const char, setting, raft_row_settings(row))
	{
		if (strncmp(setting, prefix, strlen(prefix)) == 0)
			return setting + strlen(prefix);
	}
	return NULL;
}

/* Returns how many of the fallback settings are stored. */
static int
count_stored(void)
{
	HeapTuple	row = shared_row();

	return list_length(raft_row_all_settings(row)) - list_length(raft_row_settings(row));
}

bool
raft_fallback_settings_exist(void)
{
	return count_stored() > 0;
}

/* Serializes changes of the fallback settings, which the processes of any database can make. */
static void
lock_settings(void)
{
	/* lock_rows() in store.c has the sub-id 0 */
	LockSharedObject(DbRoleSettingRelationId, InvalidOid, 1, ExclusiveLock);
}

/* Replaces the stored fallback settings by these, and keeps the users' settings in that row. */
static void
replace_settings(List *settings)
{
	HeapTuple	row = shared_row();

	raft_store_settings_row(InvalidOid, InvalidOid, row,
							list_concat(settings, raft_row_settings(row)));
}

/* Returns the fallback settings that this server needs. */
static List *
needed_settings(void)
{
	List	   *settings = NIL;
	bool		is_hidden = false;

	/*
	 * A role's or database's own local_preload_libraries hides ours.  Only then do we also use
	 * session_preload_libraries, which far more users have set for themselves.
	 */
	foreach_tuple(row, raft_catalog_all(DbRoleSettingRelationId, NULL))
		is_hidden |= value_in_row(row, "local_preload_libraries") != NULL;
	for (size_t i = 0; i < lengthof(stored); i++)
	{
		if (is_hidden || strcmp(stored[i], BY_SESSION_PRELOAD) != 0)
			settings = lappend(settings, pstrdup(stored[i]));
	}
	return settings;
}

void
raft_fallback_settings_store(void)
{
	CommandCounterIncrement();
	if (count_stored() == list_length(needed_settings()))
		return;
	lock_settings();

	/* Look again: another process may have stored them while we waited. */
	if (count_stored() != list_length(needed_settings()))
		replace_settings(needed_settings());
}

void
raft_fallback_settings_after_update(void)
{
	if (raft_sql_version() > 0 && raft_database_is_member(MyDatabaseId))
	{
		raft_fallback_settings_store();
		raft_fallback_workers_changed();
	}
}

void
raft_fallback_settings_release(Oid database)
{
	if (!raft_fallback_settings_exist())
		return;

	/* Of two nodes that are dropped at once, the second must see that the first is gone. */
	lock_settings();
	InvalidateCatalogSnapshot();
	foreach_tuple(tuple, raft_catalog_all(DatabaseRelationId, NULL))
	{
		Oid			other = RAFT_FORM(pg_database, tuple)->oid;

		if (other != database && raft_database_is_member(other))
			return;
	}
	if (raft_fallback_settings_exist())
		replace_settings(NIL);
	raft_fallback_workers_changed();
}

void
raft_fallback_settings_utility(const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;
	bool		sets = IsA(statement, AlterRoleSetStmt) || IsA(statement, AlterDatabaseSetStmt);
	bool		keeps = sets && raft_fallback_settings_exist();

	/* pg_upgrade has not copied them.  It has restored the label when it comes to our objects. */
	if (IsBinaryUpgrade && IsA(statement, AlterExtensionContentsStmt))
		keeps = strcmp(((AlterExtensionContentsStmt *) statement)->extname, RAFT_EXTENSION) == 0 &&
			raft_sql_version() > 0 && raft_database_has_label(MyDatabaseId);
	raft_utility_next(call);
	if (keeps)
		raft_fallback_settings_store();
	if (IsA(statement, AlterSystemStmt) || IsA(statement, CreateSubscriptionStmt))
		raft_fallback_workers_changed();
}

/* --- in a process --- */

/* The value of raft_pg.fallback: true while a login is applying the fallback settings. */
static bool is_among_fallbacks = false;

static bool
check_fallback(bool *value, void **extra, GucSource source)
{
	GUC_check_errdetail("Only raft_pg itself sets this parameter.");
	return source == PGC_S_DEFAULT || source == PGC_S_GLOBAL;
}

/*
 * Makes the assignments between raft_pg.fallback = on and = off have no effect.  Meanwhile, the
 * settings seem to have come from a source of a higher priority.
 */
static void
assign_fallback(bool value, void *extra)
{
	static RaftSettingSources saved[lengthof(overridden)];

	if (value == is_among_fallbacks)
		return;
	for (size_t i = 0; i < lengthof(overridden); i++)
	{
		if (value)
			saved[i] = (RaftSettingSources) {PGC_S_OVERRIDE, PGC_S_OVERRIDE};
		raft_swap_setting_sources(overridden[i].name, &saved[i]);
	}
}

void
raft_fallback_settings_ignore(void)
{
	DefineCustomBoolVariable("raft_pg.fallback",
							 "Encloses the settings for a server that is started without raft_pg.",
							 NULL, &is_among_fallbacks, false, PGC_SUSET,
							 GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE | GUC_DISALLOW_IN_FILE,
							 check_fallback, assign_fallback, NULL);
}

void
raft_fallback_settings_undo(void)
{
	if (!raft_fallback_settings_exist())
		return;
	for (size_t i = 0; i < lengthof(overridden); i++)
	{
		const char *name = overridden[i].name;
		const char *value;

		if (value_in_row(shared_row(), name) != NULL ||
			strcmp(GetConfigOption(name, false, false), overridden[i].ours) != 0)
			continue;
		value = raft_setting_in_files(name);

		/* This leaves a value alone that comes from the role, the database or the client. */
		SetConfigOption(name, value != NULL ? value : overridden[i].built_in, PGC_SUSET,
						PGC_S_GLOBAL);
	}
}
