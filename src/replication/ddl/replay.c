/*-------------------------------------------------------------------------
 *
 * replay.c
 *	  Replays DDL that the leader has executed.
 *
 * A segment contains the transaction timestamp, then zero-terminated strings: the role, name and
 * value of each setting that affects the statement's meaning, an empty name, and the statement.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/replay.h"

#include "access/parallel.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "executor/spi.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "port/pg_bswap.h"
#include "replication/ddl/computed.h"
#include "replication/ddl/ddl.h"
#include "replication/ddl/index_order.h"
#include "replication/ddl/session_bound.h"
#include "replication/ddl/unchecked.h"
#include "replication/indexes/path.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/privileges.h"
#include "utils/acl.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"

static const char *const settings[] = {
	"datestyle", "intervalstyle", "timezone", "timezone_abbreviations", "array_nulls",
	"standard_conforming_strings", "transform_null_equals", "xmloption", "xmlbinary",
	"default_table_access_method", "default_text_search_config", "bytea_output",
	"extra_float_digits", "lc_monetary", "lo_compat_privileges", "allow_system_table_mods",
	"maintenance_work_mem"
};

/* pq_sendstring() would convert it to the client's encoding. */
void
raft_ddl_put_string(StringInfo out, const char *string)
{
	appendBinaryStringInfo(out, string, (int) strlen(string) + 1);
}

void
raft_ddl_encode_session(StringInfo out)
{
	pq_sendint64(out, GetCurrentTransactionStartTimestamp());
	raft_ddl_put_string(out, GetUserNameFromId(GetUserId(), false));
	raft_ddl_put_string(out, "search_path");
	raft_ddl_put_string(out, raft_search_path());
	for (int i = 0; i < (int) lengthof(settings); i++)
	{
		raft_ddl_put_string(out, settings[i]);
		raft_ddl_put_string(out, GetConfigOption(settings[i], false, false));
	}
	pq_sendbyte(out, 0);
}

void
raft_ddl_encode(StringInfo out, const char *text, int length)
{
	raft_ddl_encode_session(out);
	appendBinaryStringInfo(out, text, length);
	pq_sendbyte(out, 0);
}

static const char *replayed = NULL; /* the text that is being replayed */

static bool is_replaying = false;

bool
raft_ddl_is_replaying(void)
{
	return is_replaying;
}

/* Compares addresses: a function can execute the same text, even while ours is being analyzed. */
bool
raft_ddl_is_replayed(const char *text)
{
	return replayed != NULL && text == replayed;
}

const char *
raft_ddl_take_string(const char **next, const char *end)
{
	const char *string = *next;
	const char *last = memchr(string, '\0', end - string);

	if (last == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("DDL statement in the Raft log is corrupted")));
	*next = last + 1;
	return string;
}

static TimestampTz
take_time(const char **next, const char *end)
{
	uint64		time;

	if (end - *next < (ptrdiff_t) sizeof(time))
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("DDL statement in the Raft log is corrupted")));
	memcpy(&time, *next, sizeof(time));
	*next += sizeof(time);
	return (TimestampTz) pg_ntoh64(time);
}

/*
 * Sets what now() and 'now' mean, or a default such as 'today' would differ between nodes.
 * PostgreSQL allows this only in parallel workers, so pretend to be one.
 */
static void
set_time(TimestampTz transaction, TimestampTz statement)
{
	int			number = ParallelWorkerNumber;

	ParallelWorkerNumber = 0;
	SetParallelStartTimestamps(transaction, statement);
	ParallelWorkerNumber = number;
}

/* Any user can choose a text search configuration that exists only in that session. */
static void
set(const char *name, const char *value)
{
	int			level = strcmp(name, "default_text_search_config") == 0 ? WARNING : ERROR;
	const char *own = GetConfigOption(name, true, false);

	if (own == NULL || strcmp(own, value) != 0) /* some read a file each time */
		(void) set_config_option(name, value, PGC_SUSET, PGC_S_SESSION, GUC_ACTION_SAVE, true,
								 level, false);
}

/* The leader has fired the event triggers, and checked function bodies and quotes. */
static void
take_settings(const char **next, const char *end)
{
	const char *name;

	while (*(name = raft_ddl_take_string(next, end)) != '\0')
		set(name, raft_ddl_take_string(next, end));
	set("session_replication_role", "replica");
	set("check_function_bodies", "off");
	set("backslash_quote", "on");
}

static void
explain(void *arg)
{
	errcontext("replaying DDL statement: %s", (const char *) arg);
}

static void
execute(const char *statement)
{
	raft_assert(raft_is_inert() && replayed == NULL);
	SPI_connect();
	PG_TRY();
	{
		replayed = statement;
		raft_unchecked_begin();
		if (SPI_execute(statement, false, 0) != SPI_OK_UTILITY)
			elog(ERROR, "could not replay the statement: %s", SPI_result_code_string(SPI_result));
		raft_unchecked_end();
	}
	PG_FINALLY();
	{
		raft_unchecked_stop();
		replayed = NULL;
	}
	PG_END_TRY();
	SPI_finish();
}

void
raft_ddl_replay_with(const char *data, Size size, RaftReplayer replay, const void *arg)
{
	const char *end = data + size;
	TimestampTz time = take_time(&data, end);
	TimestampTz own_time = GetCurrentTransactionStartTimestamp();
	TimestampTz own_statement_time = GetCurrentStatementStartTimestamp();
	const char *role = raft_ddl_take_string(&data, end);
	int			level = NewGUCNestLevel();
	ErrorContextCallback callback = {error_context_stack, explain, NULL};

	raft_drop_session_bound();
	take_settings(&data, end);
	callback.arg = unconstify(char *, raft_ddl_take_string(&data, end));
	error_context_stack = &callback;

	set_time(time, time);
	PG_TRY();
	{
		is_replaying = true;
		replay(role, callback.arg, arg);
	}
	PG_FINALLY();
	{
		is_replaying = false;
	}
	PG_END_TRY();
	set_time(own_time, own_statement_time);

	error_context_stack = callback.previous;
	AtEOXact_GUC(false, level);
}

/*
 * User-defined functions must not regain the applier's role.  Any statement can call some, even
 * CREATE FUNCTION: the parser checks a constant of a domain.
 */
static void
replay_text(const char *role, const char *text, const void *arg)
{
	RaftSelf	self;

	raft_become_user(get_role_oid(role, false), RAFT_INERT, &self);
	execute(text);
	raft_become_self(&self);
}

void
raft_ddl_replay(const char *data, Size size)
{
	raft_index_order_follow();
	raft_ddl_replay_with(data, size, replay_text, NULL);
	raft_computed_forget();
}

Oid
raft_ddl_lock_relation(const char *schema, const char *name, LOCKMODE mode)
{
	Oid			relation = get_relname_relid(name, get_namespace_oid(schema, true));

	if (!OidIsValid(relation))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("replicated table \"%s.%s\" does not exist on this node", schema, name),
				 errhint("Create it as on the other nodes.")));
	LockRelationOid(relation, mode);
	return relation;
}
