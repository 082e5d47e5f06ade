/*-------------------------------------------------------------------------
 *
 * forced_settings.c
 *	  Settings that raft_pg's own processes override, whatever the server, a database or a role
 *	  sets.
 *
 * Defaults are chosen for clients, who can override them.  The owner of the database, who need not
 * be a superuser, can change most of them on all nodes with one ALTER DATABASE.  If that stopped
 * the workers, or the sessions that other members open, the group could not even commit the
 * statement that undoes the change.
 *
 * Settings that only affect speed or logging, such as maintenance_work_mem, are left alone.  The
 * test 094_lifecycle_any_setting.pl lists those, and fails if PostgreSQL has a setting that is
 * neither listed there nor overridden here.
 *
 *-------------------------------------------------------------------------
 */
#include "util/forced_settings.h"

#include "catalog/pg_authid.h"

/*
 * Settings that remove limits and other obstacles.  They override the configuration in every worker
 * of raft_pg, and in the sessions that other members open.
 */
const RaftSetting raft_unrestricted_settings[] = {
	/* no timeout or limit may end a statement or the process */
	{"statement_timeout", "0"},
	{"transaction_timeout", "0"},
	{"idle_in_transaction_session_timeout", "0"},
	{"idle_session_timeout", "0"},
	{"tcp_user_timeout", "0"},
	{"temp_file_limit", "-1"},
	{"restrict_nonsystem_relation_kind", ""},
	{"exit_on_error", "off"},

	/* never sleep, and never wait for a synchronous standby of this server, which may be absent */
	{"post_auth_delay", "0"},
	{"vacuum_cost_delay", "0"},
	{"synchronous_commit", "local"},

	/* transactions must be able to write, and must neither wait nor carry a request id */
	{"default_transaction_isolation", "read committed"},
	{"default_transaction_read_only", "off"},
	{"default_transaction_deferrable", "off"},
	{"raft_pg.linearizable_reads", "off"},
	{"raft_pg.request_id", ""},

	/* do not depend on libraries or parallel workers, which may not be available */
	{"session_preload_libraries", ""},
	{"local_preload_libraries", ""},
	{"jit", "off"},
	{"max_parallel_workers_per_gather", "0"},
	{"force_parallel_mode", "off"},
	{"debug_parallel_query", "off"},

	/*
	 * Fail at a damaged page rather than replicate its contents.  Keep track_activities on,
	 * because the transfer of a Raft snapshot watches pg_stat_activity for progress.
	 */
	{"zero_damaged_pages", "off"},
	{"ignore_checksum_failure", "off"},
	{"track_activities", "on"},
	{NULL}
};

/*
 * Settings that give SQL its standard meaning.  They override the configuration in the sessions
 * that other members open, and in raft_pg's workers except for the notifier.  That worker calls a
 * function of the application, which should see the settings of a session.
 */
const RaftSetting raft_standard_sql_settings[] = {
	/* settings that change what a statement means */
	{"standard_conforming_strings", "on"},
	{"backslash_quote", "safe_encoding"},
	{"transform_null_equals", "off"},
	{"quote_all_identifiers", "off"},
	{"gin_fuzzy_search_limit", "0"},
	{"row_security", "on"},
	{"lo_compat_privileges", "off"},
	{"session_replication_role", "origin"},
	{"raft_pg.local_writes", "off"},

	/* settings that affect how objects are created */
	{"default_table_access_method", "heap"},
	{"default_tablespace", ""},
	{"allow_system_table_mods", "off"},
	{"createrole_self_grant", ""},
	{"icu_validation_level", "warning"},

	/* input and output of values */
	{"array_nulls", "on"},
	{"bytea_output", "hex"},
	{"datestyle", "ISO, MDY"},
	{"extra_float_digits", "1"},
	{"intervalstyle", "postgres"},
	{"lc_monetary", "C"},
	{"xmlbinary", "base64"},
	{"xmloption", "content"},
	{NULL}
};

/*
 * Sets each setting of the list for the life of the process.  We cannot use SetConfigOption(),
 * which records the current user: during authentication there is none yet.
 */
void
raft_force_settings(const RaftSetting *settings, GucSource source)
{
	for (const RaftSetting *setting = settings; setting->name != NULL; setting++)
	{
		/*
		 * Skip built-in settings that this version of PostgreSQL does not have.  A name with a dot
		 * is always set: if its library has not defined it yet, PostgreSQL creates a placeholder.
		 */
		bool		is_custom = strchr(setting->name, '.') != NULL;

		if (is_custom || GetConfigOption(setting->name, true, false) != NULL)
			(void) set_config_option_ext(setting->name, setting->value,
										 is_custom ? PGC_SUSET : PGC_SU_BACKEND, source,
										 BOOTSTRAP_SUPERUSERID, GUC_ACTION_SET, true, 0, false);
	}
}

void
raft_set_local(const char *name, const char *value)
{
	(void) set_config_option(name, value, PGC_USERSET, PGC_S_SESSION, GUC_ACTION_LOCAL, true, ERROR,
							 false);
}

/*
 * Settings that are forced in the applier and its helper workers on every node, in addition to
 * those above, so that a command has the same effect everywhere.  They override
 * the configuration file and the settings of the database and the role.  A function's own SET
 * clause still takes precedence, but that is part of the function's definition.
 */
static const RaftSetting applier_settings[] = {
	{"synchronous_commit", "off"},
	{"event_triggers", "on"},
	{"synchronize_seqscans", "off"},

	/* settings that affect what an SQL statement means */
	{"search_path", "\"$user\", public"},
	{"default_text_search_config", "pg_catalog.simple"},
	{"check_function_bodies", "on"},
	{"plpgsql.variable_conflict", "error"},
	{"plpgsql.check_asserts", "on"},
	{"plpgsql.extra_errors", "none"},

	/* settings for the input and output of values, and for the messages in raft.failures */
	{"lc_messages", "C"},
	{"lc_numeric", "C"},
	{"lc_time", "C"},
	{"timezone", "UTC"},
	{"timezone_abbreviations", "Default"},
	{NULL}
};

void
raft_force_applier_settings(void)
{
	raft_force_settings(applier_settings, PGC_S_OVERRIDE);
}

/*
 * Citus takes a missing row of pg_dist_transaction as proof of an abort, but in a group that row
 * may be yet to come.  doc/examples/citus.sql does these two duties of its daemon instead.
 */
void
raft_force_citus_settings(void)
{
	static const char *const names[] = {
		"citus.recover_2pc_interval", "citus.defer_shard_delete_interval"
	};

	for (int i = 0; i < (int) lengthof(names); i++)
	{
		if (GetConfigOption(names[i], true, false) != NULL)
			SetConfigOption(names[i], "-1", PGC_POSTMASTER, PGC_S_OVERRIDE);
	}
}
