/*-------------------------------------------------------------------------
 *
 * session.c
 *	  The session in which commands are applied: its settings, its transactions, and
 *	  cleaning up after commands.
 *
 * Commands are applied exactly once only if everything published as applied is committed.  So each
 * transaction begins when none is open, is verified to have committed before its results are
 * published, and an error ends all of its levels.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "commands/async.h"
#include "commands/prepare.h"
#include "commands/sequence.h"
#include "replication/apply/apply.h"
#include "replication/apply/scope.h"
#include "storage/condition_variable.h"
#include "storage/lock.h"
#include "storage/lwlock.h"
#include "storage/proc.h"
#include "util/injection_point.h"
#include "utils/guc.h"
#include "utils/portal.h"

/* --- settings --- */

typedef struct ForcedSetting
{
	const char *name;
	const char *value;
} ForcedSetting;

/*
 * Every command has these settings, on every node, whatever the configuration file, the database or
 * the role say.  Above all, nothing may end a command early or change the meaning of a statement.
 * Some versions of PostgreSQL do not have all of them.
 */
static const ForcedSetting forced_settings[] = {
	/* the transaction */
	{"synchronous_commit", "off"},
	{"default_transaction_isolation", "read committed"},
	{"default_transaction_read_only", "off"},
	{"default_transaction_deferrable", "off"},
	{"session_replication_role", "origin"},
	{"row_security", "on"},
	{"zero_damaged_pages", "off"},
	{"ignore_checksum_failure", "off"},
	{"allow_system_table_mods", "off"},
	{"event_triggers", "on"},

	/* timeouts */
	{"statement_timeout", "0"},
	{"lock_timeout", "0"},
	{"idle_in_transaction_session_timeout", "0"},
	{"transaction_timeout", "0"},
	{"exit_on_error", "off"},

	/* the meaning of SQL */
	{"search_path", "\"$user\", public"},
	{"standard_conforming_strings", "on"},
	{"backslash_quote", "safe_encoding"},
	{"transform_null_equals", "off"},
	{"array_nulls", "on"},
	{"quote_all_identifiers", "off"},
	{"xmloption", "content"},
	{"xmlbinary", "base64"},
	{"default_text_search_config", "pg_catalog.simple"},
	{"default_table_access_method", "heap"},
	{"default_tablespace", ""},
	{"check_function_bodies", "on"},
	{"lo_compat_privileges", "off"},
	{"createrole_self_grant", ""},
	{"plpgsql.variable_conflict", "error"},
	{"plpgsql.check_asserts", "on"},
	{"plpgsql.extra_errors", "none"},

	/* input and output of values; raft.failures must be the same everywhere */
	{"lc_messages", "C"},
	{"lc_monetary", "C"},
	{"lc_numeric", "C"},
	{"lc_time", "C"},
	{"datestyle", "ISO, MDY"},
	{"intervalstyle", "postgres"},
	{"timezone", "UTC"},
	{"timezone_abbreviations", "Default"},
	{"bytea_output", "hex"},
	{"extra_float_digits", "1"},

	/* order and number of rows */
	{"synchronize_seqscans", "off"},
	{"max_parallel_workers_per_gather", "0"},
	{"gin_fuzzy_search_limit", "0"},
};

/*
 * PGC_S_OVERRIDE takes precedence over the configuration file, also when it is reloaded,
 * and over ALTER DATABASE and ALTER ROLE. A SET clause of a function takes precedence
 * over this, and is part of the function.
 */
void
raft_session_force_settings(void)
{
	for (int i = 0; i < (int) lengthof(forced_settings); i++)
	{
		const ForcedSetting *setting = &forced_settings[i];

		/* the settings of a library may not exist before it is loaded */
		if (strchr(setting->name, '.') != NULL ||
			GetConfigOption(setting->name, true, false) != NULL)
			SetConfigOption(setting->name, setting->value, PGC_SUSET, PGC_S_OVERRIDE);
	}
}

/* --- transactions --- */

/*
 * We cannot recover from the two errors below.  So the process ends, which rolls back
 * whatever is open, and the next applier continues from what the table contains.
 */
void
raft_session_begin(void)
{
	if (IsTransactionOrTransactionBlock())
		ereport(FATAL,
				(errcode(ERRCODE_INTERNAL_ERROR),
				 errmsg("a transaction is open where the applier begins one")));
	StartTransactionCommand();
}

void
raft_session_commit(void)
{
	TransactionId xid = GetTopTransactionIdIfAny();

	CommitTransactionCommand();
	if (TransactionIdIsValid(xid))
		raft_injection_point("committed");
	if (IsTransactionOrTransactionBlock() ||
		(TransactionIdIsValid(xid) && !TransactionIdDidCommit(xid)))
		ereport(FATAL,
				(errcode(ERRCODE_INTERNAL_ERROR),
				 errmsg("a transaction of the applier did not commit")));
}

void
raft_session_abort(void)
{
	AbortOutOfAnyTransaction();
	raft_scope_forget();		/* the transaction may have named a table */
	LWLockReleaseAll();
	ConditionVariableCancelSleep();
	raft_session_release_locks();
}

/* It does that for autovacuum. */
void
raft_session_yield_locks(bool on)
{
	LWLockAcquire(ProcArrayLock, LW_EXCLUSIVE);
	MyProc->statusFlags &= ~PROC_IS_AUTOVACUUM;
	MyProc->statusFlags |= on ? PROC_IS_AUTOVACUUM : 0;
	ProcGlobal->statusFlags[MyProc->pgxactoff] = MyProc->statusFlags;
	LWLockRelease(ProcArrayLock);
}

/* --- leftovers --- */

/* Session-level advisory locks survive the end of the transaction, even its rollback. */
void
raft_session_release_locks(void)
{
	LockReleaseSession(USER_LOCKMETHOD);
}

/*
 * Commands in SQL cannot do most of this (function.c), but functions in C can do anything.
 * Called at the end of a transaction.
 */
void
raft_session_discard(void)
{
	PortalHashTableDeleteAll();
	DropAllPreparedStatements();
	Async_UnlistenAll();
	ResetTempTableNamespace();
	ResetSequenceCaches();
	raft_session_release_locks();
}
