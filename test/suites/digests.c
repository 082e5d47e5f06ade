/*-------------------------------------------------------------------------
 *
 * digests.c
 *	  Compares a table with its copies on the followers, just before it is dropped.
 *
 * Most tests drop their tables at the end, and then raft_verify() has nothing left to compare.  So
 * each server loads this library, which writes the results to the server log.  The setting
 * digests.ports has the ports of the other servers.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "commands/dbcommands.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "libpq-fe.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "storage/lmgr.h"
#include "tcop/utility.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

PG_MODULE_MAGIC;

#define N_FOLLOWERS	2
#define DIGEST \
	"SELECT count(*) || ' rows, ' || coalesce(md5(string_agg(row, ' ' ORDER BY row)), 'none')" \
	" FROM (SELECT md5(t::text) AS row FROM ONLY %s t) t"

/*
 * The test attribute_version stores forged, unreadable composite values here, and then changes
 * pg_attribute directly.  Followers differ: see test/excuses.
 */
#define FORGED_TABLE	"rowold_tbl"

/* A test has a login event trigger that writes, which it cannot do on a follower. */
#if PG_VERSION_NUM >= 170000
#define LOGIN	"user=postgres options=--event_triggers=off"
#else
#define LOGIN	"user=postgres"
#endif

/* The settings of the test's session must have no influence. */
static const char *const settings[][2] = {
	{"datestyle", "ISO"}, {"intervalstyle", "postgres"}, {"timezone", "UTC"},
	{"extra_float_digits", "1"}, {"bytea_output", "hex"}, {"search_path", "public"},
	{"client_min_messages", "error"}, {"row_security", "on"}, {"quote_all_identifiers", "off"}
};

static ProcessUtility_hook_type previous = NULL;
static PGconn *followers[N_FOLLOWERS];	/* they stay open as long as this session */

/* Returns the digest of a table on this server.  Some tests have functions for one role only. */
static char *
read_here(const char *table, Oid owner)
{
	MemoryContext context = CurrentMemoryContext;
	int			level = NewGUCNestLevel();
	Oid			user;
	int			security;
	char	   *digest;

	GetUserIdAndSecContext(&user, &security);
	SetUserIdAndSecContext(owner, security | SECURITY_LOCAL_USERID_CHANGE);
	for (int i = 0; i < lengthof(settings); i++)
		(void) set_config_option(settings[i][0], settings[i][1], PGC_SUSET, PGC_S_SESSION,
								 GUC_ACTION_SAVE, true, 0, false);
	SPI_connect();
	if (SPI_execute(psprintf(DIGEST, table), false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read %s", table);
	digest = MemoryContextStrdup(context,
								 SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1));
	SPI_finish();
	SetUserIdAndSecContext(user, security);
	AtEOXact_GUC(false, level);
	return digest;
}

/* Opens the connections to the followers, unless they are open. */
static void
connect_to_followers(void)
{
	char	   *ports = pstrdup(GetConfigOption("digests.ports", false, false));
	const char *host = GetConfigOption("unix_socket_directories", false, false);
	const char *database = get_database_name(MyDatabaseId);

	for (int i = 0; i < N_FOLLOWERS && followers[i] == NULL; i++)
	{
		followers[i] = PQconnectdb(psprintf("host=%s port=%ld dbname=%s " LOGIN, host,
											strtol(ports, &ports, 10), database));
		for (int j = 0; j < lengthof(settings); j++)
			PQclear(PQexec(followers[i],
						   psprintf("SET %s = '%s'", settings[j][0], settings[j][1])));
	}
}

/* Returns the digest of a table on a follower that has applied everything, or the error. */
static char *
read_there(PGconn *follower, const char *table, Oid owner)
{
	PGresult   *result;
	char	   *digest;

	PQclear(PQexec(follower, "SELECT raft_barrier('20s')"));
	result = PQexec(follower, psprintf("SET LOCAL ROLE %s; " DIGEST,
									   quote_identifier(GetUserNameFromId(owner, false)), table));
	digest = pstrdup(PQntuples(result) == 1 ? PQgetvalue(result, 0, 0) : PQerrorMessage(follower));
	PQclear(result);
	return digest;
}

/* Compares a table that we have locked on all servers, and logs the results. */
static void
compare(Oid table)
{
	HeapTuple	row = SearchSysCacheCopy1(RELOID, ObjectIdGetDatum(table));
	Form_pg_class form = (Form_pg_class) GETSTRUCT(row);
	char	   *name = quote_qualified_identifier(get_namespace_name(form->relnamespace),
												  NameStr(form->relname));
	char	   *here = read_here(name, form->relowner);

	connect_to_followers();
	for (int i = 0; i < N_FOLLOWERS; i++)
	{
		char	   *there = read_there(followers[i], name, form->relowner);

		ereport(LOG,
				(strcmp(here, there) == 0 ? errmsg_internal("dropped table %s is the same", name) :
				 errmsg_internal("dropped table %s differs: %s here, but %s", name, here, there),
				 errhidestmt(true), errhidecontext(true)));
	}
}

/* Compares the permanent tables that a DROP TABLE names. */
static void
compare_dropped(const DropStmt *statement)
{
	ListCell   *cell;

	foreach(cell, statement->objects)
	{
		Oid			table = RangeVarGetRelid(makeRangeVarFromNameList((List *) lfirst(cell)),
											 NoLock, true);

		if (!OidIsValid(table) || get_rel_relkind(table) != RELKIND_RELATION ||
			get_rel_persistence(table) != RELPERSISTENCE_PERMANENT)
			continue;
		LockRelationOid(table, AccessExclusiveLock);
		if (get_rel_name(table) != NULL && strcmp(get_rel_name(table), FORGED_TABLE) != 0)
			compare(table);
	}
}

/* A transaction that has written, or has an old snapshot, does not see what the followers have. */
static void
process_utility(PlannedStmt *planned, const char *text, bool read_only_tree,
				ProcessUtilityContext context, ParamListInfo params,
				QueryEnvironment *environment, DestReceiver *receiver, QueryCompletion *completion)
{
	if (IsA(planned->utilityStmt, DropStmt) &&
		((DropStmt *) planned->utilityStmt)->removeType == OBJECT_TABLE &&
		MyBackendType == B_BACKEND &&
		!TransactionIdIsValid(GetTopTransactionIdIfAny()) && !IsolationUsesXactSnapshot())
		compare_dropped((const DropStmt *) planned->utilityStmt);
	previous(planned, text, read_only_tree, context, params, environment, receiver, completion);
}

void		_PG_init(void);

void
_PG_init(void)
{
	previous = ProcessUtility_hook != NULL ? ProcessUtility_hook : standard_ProcessUtility;
	ProcessUtility_hook = process_utility;
}
