/*-------------------------------------------------------------------------
 *
 * digests.c
 *	  Writes to the server log what each table contains when it is dropped.
 *
 * Most tests drop their tables at the end.  So each server loads this library, and the lines of all
 * servers are compared.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "storage/lmgr.h"
#include "tcop/utility.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

PG_MODULE_MAGIC;

#define DIGEST "SELECT md5(string_agg(row, ' ' ORDER BY row)), count(*) FROM (SELECT md5(t::text) AS row FROM ONLY %s t) t"

static ProcessUtility_hook_type previous = NULL;

static void
set(const char *name, const char *value)
{
	(void) set_config_option(name, value, PGC_SUSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, 0,
							 false);
}

static void
report(const char *table)
{
	if (SPI_execute(psprintf(DIGEST, table), false, 0) == SPI_OK_SELECT)
	{
		char	   *digest = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1);

		ereport(LOG, (errmsg_internal("dropped %s %s %s", table,
									  SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 2),
									  digest ? digest : "empty"), errhidestmt(true),
					  errhidecontext(true)));
	}
}

/* Some tests have functions that must not be called by others. */
static Oid
owner_of(Oid table)
{
	HeapTuple	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(table));
	Oid			owner = ((Form_pg_class) GETSTRUCT(tuple))->relowner;

	ReleaseSysCache(tuple);
	return owner;
}

/* Settings of the session must have no influence. */
static void
read_table(Oid table)
{
	int			level = NewGUCNestLevel();
	Oid			user;
	int			security;

	GetUserIdAndSecContext(&user, &security);
	SetUserIdAndSecContext(owner_of(table), security | SECURITY_LOCAL_USERID_CHANGE);
	set("datestyle", "ISO");
	set("intervalstyle", "postgres");
	set("timezone", "UTC");
	set("extra_float_digits", "1");
	set("bytea_output", "hex");
	set("search_path", "public");
	set("client_min_messages", "error");
	set("row_security", "on");
	SPI_connect();
	report(quote_qualified_identifier(get_namespace_name(get_rel_namespace(table)),
									  get_rel_name(table)));
	SPI_finish();
	SetUserIdAndSecContext(user, security);
	AtEOXact_GUC(false, level);
}

static void
read_dropped(const DropStmt *statement)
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
		if (get_rel_name(table) != NULL)
			read_table(table);
	}
}

static void
process_utility(PlannedStmt *planned, const char *text, bool read_only_tree,
				ProcessUtilityContext context, ParamListInfo params,
				QueryEnvironment *environment, DestReceiver *receiver, QueryCompletion *completion)
{
	if (IsA(planned->utilityStmt, DropStmt) &&
		((DropStmt *) planned->utilityStmt)->removeType == OBJECT_TABLE)
		read_dropped((const DropStmt *) planned->utilityStmt);
	previous(planned, text, read_only_tree, context, params, environment, receiver, completion);
}

void _PG_init(void);

void
_PG_init(void)
{
	previous = ProcessUtility_hook != NULL ? ProcessUtility_hook : standard_ProcessUtility;
	ProcessUtility_hook = process_utility;
}
