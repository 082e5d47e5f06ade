/*-------------------------------------------------------------------------
 *
 * server_settings.c
 *	  The settings that raft_alter_system() gives to all servers.
 *
 * raft_alter_system() only writes a row of the replicated table raft.settings, with a new random id.  On
 * each server, the leader's included, the applier then executes ALTER SYSTEM once for that id.  So a later
 * ALTER SYSTEM on one server stays in force, as does a file that an administrator has edited to get the
 * server started.  A reset keeps its row, so that members that are down still learn of it.
 *
 * The ids that a server has executed are listed in postgresql.auto.conf itself, as the value of
 * raft_pg.applied_settings.  A table could not describe that file: a base backup has an older file
 * than its tables will be after recovery, and pg_upgrade keeps only the tables.  The list is
 * written last, so after a crash we at worst write a value again.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/apply/server_settings.h"

#include <signal.h>
#include <unistd.h>

#include "access/table.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_authid.h"
#include "common/string.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "replication/apply/apply.h"
#include "replication/ddl/local_statements.h"
#include "replication/roles/fallback_workers.h"
#include "replication/walsender.h"
#include "server/group/status.h"
#include "server/instance/node_label.h"
#include "server/log/log.h"
#include "server/tables/table.h"
#include "util/catalog_rows.h"
#include "util/injection_point.h"
#include "util/setting_files.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/varlena.h"

#define APPLIED_SETTINGS	"raft_pg.applied_settings"

/* The columns of raft.settings.  In this file, a "row" is an array of their values as strings. */
enum
{
	SETTING_NAME, SETTING_VALUE, SETTING_ID, SETTING_COLUMNS
};

/* The version of the rows, and the time of the last reload, when this process last wrote them. */
static uint64 seen_changes = 0;
static TimestampTz seen_reload = 0;

/* --- checking a value --- */

static void
refuse_value(const char *name, const char *detail)
{
	ereport(ERROR,
			(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
			 errmsg("invalid value for parameter \"%s\"", name),
			 errdetail_internal("%s", detail)));
}

/*
 * Raises an ERROR if a list of libraries to preload names a file that this server does not have, or would
 * unload raft_pg.  PostgreSQL does not check these lists until it fails to start the server or a session.
 * We find the files as load_libraries() does with the default dynamic_library_path.
 */
static void
check_libraries(const char *name, const char *value)
{
	const char *directory = strcmp(name, "local_preload_libraries") == 0 ? "/plugins/" : "/";
	bool		unloads = strcmp(name, "shared_preload_libraries") == 0;
	List	   *libraries;

	if (!SplitDirectoriesString(pstrdup(value), ',', &libraries))
		refuse_value(name, "List syntax is invalid.");
	foreach_ptr(char, library, libraries)
	{
		char	   *path = library;

		if (strchr(library, '/') == NULL)
			path = psprintf("%s%s%s", pkglib_path, directory, library);
		else if (strncmp(library, "$libdir/", strlen("$libdir/")) == 0)
			path = psprintf("%s%s", pkglib_path, strchr(library, '/'));
		path = psprintf("%s%s", path, pg_str_endswith(path, DLSUFFIX) ? "" : DLSUFFIX);
		if (access(path, R_OK) != 0)
			refuse_value(name, psprintf("Could not access file \"%s\": %m.", path));
		unloads &= !pg_str_endswith(path, "/" RAFT_EXTENSION DLSUFFIX);
	}
	if (unloads)
		refuse_value(name, "The list must contain raft_pg, or the servers would take writes without Raft.");
}

/*
 * Returns the least value of an integer setting with which this server and its groups start, in the
 * setting's unit.  PostmasterMain() and ReadControlFile() make these checks only at the start.
 */
static int
least_value(const char *name)
{
	RaftGroupMember *members;

	if (strcmp(name, "raft_pg.max_groups") == 0)
		return list_length(raft_replicated_databases());
	if (strcmp(name, "raft_pg.max_members") == 0)
		return raft_group_get_members(raft_group_require(), &members);
	if (strcmp(name, "max_connections") == 0)
		return raft_connections_denied_to(InvalidOid) + 1;
	if (strcmp(name, "min_wal_size") == 0 || strcmp(name, "max_wal_size") == 0)
		return 2 * (wal_segment_size / (1024 * 1024));
	return INT_MIN;
}

/*
 * Raises an ERROR if we can tell that a value, although it is valid for its setting, would prevent this server
 * from starting.  An empty value stands for a reset.
 */
static void
check_start(const char *name, const char *value)
{
	int			number;
	bool		is_number = parse_int(value, &number, GetConfigOptionFlags(name, true), NULL);
	bool		is_on;

	if (pg_str_endswith(name, "_preload_libraries"))
		check_libraries(name, value);
	if (is_number && number < least_value(name))
		refuse_value(name, psprintf("This server needs at least %d.", least_value(name)));
	if (is_number && pg_str_endswith(name, "reserved_connections") &&
		raft_connections_denied_to(InvalidOid) - atoi(GetConfigOption(name, false, false)) + number >=
		atoi(GetConfigOption("max_connections", false, false)))
		refuse_value(name, "It must leave some of \"max_connections\" to other roles.");
	if (is_number && strcmp(name, "shared_buffers") == 0 &&
		(uint64) number * BLCKSZ > (uint64) sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE))
		refuse_value(name, "This server does not have that much memory.");
	if (strcmp(name, "wal_level") == 0 && pg_strcasecmp(value, "minimal") == 0 &&
		(max_wal_senders > 0 || XLogArchivingActive()))
		refuse_value(name, "This server runs with WAL senders or an archive.");
	if (strcmp(name, "ssl") == 0 && parse_bool(value, &is_on) && is_on &&
		access(GetConfigOption("ssl_cert_file", false, false), R_OK) != 0)
		refuse_value(name, "This server cannot read its \"ssl_cert_file\".");
}

/*
 * Raises an ERROR if AlterSystemSetConfigFile() would refuse this value (NULL = reset), or if we
 * can tell that this server would not start with it.  For a custom setting that no library of this
 * process defines, set_config_option() creates the placeholder that ALTER SYSTEM needs before
 * PostgreSQL 17.
 */
static void
check_value(const char *name, const char *value)
{
	if (GetConfigOptionFlags(name, true) & (GUC_DISALLOW_IN_FILE | GUC_DISALLOW_IN_AUTO_FILE))
		ereport(ERROR,
				(errcode(ERRCODE_CANT_CHANGE_RUNTIME_PARAM),
				 errmsg("parameter \"%s\" cannot be changed", name)));
	(void) set_config_option(name, value, PGC_POSTMASTER, PGC_S_FILE, GUC_ACTION_SET, false, ERROR,
							 false);
	value = value != NULL ? value : "";
	if (strchr(value, '\n') != NULL)
		refuse_value(name, "It must not contain a newline.");
	check_start(name, value);
}

/*
 * Returns true for the reset of a built-in setting that this version of PostgreSQL does not have.  There is
 * nothing to remove from the file then, but it must be possible to reset a setting that was made under an
 * earlier version.
 */
static bool
resets_unknown(const char *name, const char *value)
{
	return value == NULL && strchr(name, '.') == NULL && GetConfigOption(name, true, false) == NULL;
}

/* --- in the caller's session --- */

/*
 * Checks a setting's new value, and stores it in raft.settings.  We lock the table to serialize concurrent
 * callers, since CatalogTupleUpdate() cannot retry after a concurrent update.
 */
void
raft_server_setting_store(const char *name, const char *value)
{
	Relation	table = raft_table_open(&raft_settings_table, ShareRowExclusiveLock);
	Datum		values[] = {CStringGetTextDatum(name), value ? CStringGetTextDatum(value) : 0,
	CStringGetTextDatum(psprintf("%016llx", (unsigned long long) raft_log_random()))};
	bool		nulls[SETTING_COLUMNS] = {[SETTING_VALUE] = value == NULL};
	ScanKeyData key;
	HeapTuple	old;

	ScanKeyInit(&key, SETTING_NAME + 1, BTEqualStrategyNumber, F_TEXTEQ, values[SETTING_NAME]);
	old = raft_table_lookup(table, &key, 1);
	if (old == NULL || !resets_unknown(name, value))
		check_value(name, value);
	raft_check_archive_setting(name, value);
	if (old != NULL)
		(void) raft_table_update(table, old->t_self, values, nulls);
	else
		raft_table_insert(table, values, nulls);
	CommandCounterIncrement();
	table_close(table, NoLock);
}

/* --- in the applier --- */

/*
 * Returns the rows of raft.settings, in the current memory context.  A server takes its settings only from
 * the group that governs its roles, so there are none if that is another group.  If no group governs them
 * yet, the first setting makes this group the governing one, as the first role would.
 */
static List *
read_rows(void)
{
	MemoryContext context = CurrentMemoryContext;
	List	   *rows = NIL;
	Relation	table;

	raft_session_begin();
	MemoryContextSwitchTo(context);
	PushActiveSnapshot(GetTransactionSnapshot());
	table = raft_table_open(&raft_settings_table, AccessShareLock);
	foreach_tuple(tuple, raft_catalog_all(RelationGetRelid(table), GetActiveSnapshot()))
	{
		char	  **row = palloc(SETTING_COLUMNS * sizeof(char *));

		for (int i = 0; i < SETTING_COLUMNS; i++)
			row[i] = SPI_getvalue(tuple, RelationGetDescr(table), i + 1);
		rows = lappend(rows, row);
	}
	table_close(table, AccessShareLock);
	if (rows != NIL && raft_roles_database_is_open())
		raft_roles_database_confirm();
	else
		rows = NIL;
	PopActiveSnapshot();
	raft_session_commit();
	MemoryContextSwitchTo(context);
	return rows;
}

/*
 * Returns the value of raft_pg.applied_settings in postgresql.auto.conf.  The setting itself may be
 * older, because ProcessConfigFile() changes nothing while another file has a syntax error.
 */
static const char *
read_applied_ids(void)
{
	const char *ids = raft_setting_in_file(PG_AUTOCONF_FILENAME, APPLIED_SETTINGS);

	return ids != NULL ? ids : "";
}

/*
 * Executes ALTER SYSTEM for the row "arg".  This is a RaftMaintenanceStep callback.
 *
 * The value is already written as in a configuration file.  flatten_set_variable_args() would quote
 * a string as one element of a list, but it copies the text of a Float unchanged.
 */
static void
alter_system(const void *arg, const ErrorData *unused)
{
	char	   *const *row = arg;
	A_Const		value = {.type = T_A_Const,.val.fval = {T_Float, row[SETTING_VALUE]}};
	VariableSetStmt set = {.type = T_VariableSetStmt,.name = row[SETTING_NAME],
	.kind = row[SETTING_VALUE] != NULL ? VAR_SET_VALUE : VAR_RESET,.args = list_make1(&value)};

	raft_session_begin();
	check_value(row[SETTING_NAME], row[SETTING_VALUE]);
	raft_injection_point("alter_system");
	AlterSystemSetConfigFile(&(AlterSystemStmt) {T_AlterSystemStmt, &set});
	raft_fallback_workers_changed();
	raft_session_commit();
}

/* Writes a row to postgresql.auto.conf and returns true, or warns and returns false. */
static bool
write_row(char **row)
{
	ErrorData  *error = resets_unknown(row[SETTING_NAME], row[SETTING_VALUE]) ? NULL :
		raft_maintenance_attempt(alter_system, row, NULL);

	if (error != NULL)
		ereport(WARNING,
				(errcode(error->sqlerrcode),
				 errmsg("could not apply the group's setting \"%s\": %s", row[SETTING_NAME],
						error->message),
				 error->detail != NULL ? errdetail_internal("%s", error->detail) : 0,
				 errhint("Remove the cause, and reload the configuration.")));
	return error == NULL;
}

/* Writes the rows that this server has not written yet, and then makes it reload the file. */
static void
write_new_rows(List *rows)
{
	char	   *list[SETTING_COLUMNS] = {APPLIED_SETTINGS, ""};
	const char *applied = read_applied_ids();
	bool		has_written = false;

	foreach_ptr(void, item, rows)
	{
		char	  **row = item;
		bool		is_new = strstr(applied, row[SETTING_ID]) == NULL;

		if (is_new && !write_row(row))
			continue;
		has_written |= is_new;
		list[SETTING_VALUE] = psprintf("%s %s", list[SETTING_VALUE], row[SETTING_ID]);
	}
	if (has_written && write_row(list))
		(void) kill(PostmasterPid, SIGHUP);
}

/*
 * Writes new rows of raft.settings to postgresql.auto.conf.  We look at the table if it may have changed,
 * and after each reload, which thus retries what has failed.  Our own reload finds no further id to list,
 * so it does not cause another.
 */
void
raft_server_settings_apply(RaftGroup *group)
{
	uint32		changes = raft_group_table_changes(group);
	MemoryContext context;

	if (changes == seen_changes && PgReloadTime == seen_reload)
		return;
	context = raft_context_enter("raft_pg settings");
	write_new_rows(read_rows());
	raft_context_leave(context);
	seen_changes = changes;
	seen_reload = PgReloadTime;
}

/* --- on a witness --- */

/*
 * On a witness, writes the leader's rows of raft.settings to postgresql.auto.conf.  The sum of the random
 * ids tells us whether the rows have changed.
 */
void
raft_server_settings_take(const RaftAnswer *answer)
{
	List	   *rows = NIL;
	uint64		changes = 0;

	for (int i = 0; i < answer->n_rows && answer->n_columns >= SETTING_COLUMNS; i++)
	{
		char	  **row = &answer->values[i * answer->n_columns];

		rows = lappend(rows, row);
		changes += strtou64(row[SETTING_ID], NULL, 16);
	}
	if (changes != seen_changes || PgReloadTime != seen_reload)
		write_new_rows(rows);
	seen_changes = changes;
	seen_reload = PgReloadTime;
}
