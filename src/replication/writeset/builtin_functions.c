/*-------------------------------------------------------------------------
 *
 * builtin_functions.c
 *	  Replaces built-in functions, for transaction ids and for logical decoding.
 *
 * The replacements of pg_current_xact_id() and its relatives add an offset to xids, so that the
 * ids that users see do not go back after a failover (xids.h).  That of pg_logical_emit_message()
 * adds a transactional message to the write set (events.c), and that of
 * pg_get_publication_tables() hides the extension's tables.
 *
 * The last two are replaced only with wal_level = logical, and the functions for ids only if
 * raft_builtins_replace() is asked to.  No hook sees the call of a built-in function, but
 * simplify_function() lets a function's planner support function replace the call, in queries and
 * in stand-alone expressions such as the defaults of COPY.  So we set pg_proc.prosupport of the
 * built-in functions, in this database and on this node only.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/xids.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_language.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_proc.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "nodes/supportnodes.h"
#include "replication/writeset/events.h"
#include "server/tables/node.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "utils/acl.h"
#include "utils/catcache.h"
#include "utils/fmgroids.h"
#include "utils/fmgrprotos.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"
#include "utils/xid8.h"

RAFT_SQL_FUNCTION(raft_sql_xid_support);
RAFT_SQL_FUNCTION(raft_sql_current_xact_id);
RAFT_SQL_FUNCTION(raft_sql_current_xact_id_if_assigned);
RAFT_SQL_FUNCTION(raft_sql_current_snapshot);
RAFT_SQL_FUNCTION(raft_sql_xact_status);
RAFT_SQL_FUNCTION(raft_sql_emit_message);
RAFT_SQL_FUNCTION(raft_sql_published_tables);

/*
 * The built-in functions and their replacements.  Each txid function shares the replacement of its
 * pg_ equivalent: they are the same C function, and their types are stored alike.
 */
static const struct
{
	Oid			builtin;
	const char *name;			/* name of the replacement, in schema "raft" */
}			replacements[] = {
	{F_PG_CURRENT_XACT_ID, "current_xact_id"},
	{F_TXID_CURRENT, "current_xact_id"},
	{F_PG_CURRENT_XACT_ID_IF_ASSIGNED, "current_xact_id_if_assigned"},
	{F_TXID_CURRENT_IF_ASSIGNED, "current_xact_id_if_assigned"},
	{F_PG_CURRENT_SNAPSHOT, "current_snapshot"},
	{F_TXID_CURRENT_SNAPSHOT, "current_snapshot"},
	{F_PG_XACT_STATUS, "xact_status"},
	{F_TXID_STATUS, "xact_status"},
	{RAFT_F_EMIT_TEXT, "emit_text"},
	{RAFT_F_EMIT_BYTEA, "emit_bytea"},
	{RAFT_F_PUBLICATION_TABLES,
	PG_VERSION_NUM >= 160000 ? "published_tables" : "published_tables_15"}
};

/*
 * Returns true for pg_logical_emit_message() and pg_get_publication_tables().  We replace these
 * built-in functions for the sake of logical decoding, whereas the other functions that we replace
 * deal with transaction ids.
 */
static bool
is_for_decoding(Oid function)
{
	return function == RAFT_F_EMIT_TEXT || function == RAFT_F_EMIT_BYTEA ||
		function == RAFT_F_PUBLICATION_TABLES;
}

bool
raft_returns_xid(Oid function)
{
	return function == F_PG_CURRENT_XACT_ID || function == F_TXID_CURRENT ||
		function == F_PG_CURRENT_XACT_ID_IF_ASSIGNED || function == F_TXID_CURRENT_IF_ASSIGNED;
}

bool
raft_returns_snapshot(Oid function)
{
	return function == F_PG_CURRENT_SNAPSHOT || function == F_TXID_CURRENT_SNAPSHOT;
}

bool
raft_builtin_is_replaceable(Oid function)
{
	return raft_returns_xid(function) || raft_returns_snapshot(function) ||
		function == F_PG_XACT_STATUS || function == F_TXID_STATUS || is_for_decoding(function);
}

/*
 * Returns the OID of the C function with this name in schema "raft", whatever the user's
 * privileges.  Raises an error if there is none.  The name must not be overloaded.
 */
static Oid
find_function(const char *name)
{
	CatCList   *rows = SearchSysCacheList1(PROCNAMEARGSNSP, CStringGetDatum(name));
	Oid			schema = get_namespace_oid(RAFT_SCHEMA, false);
	Oid			function = InvalidOid;

	for (int i = 0; i < rows->n_members; i++)
	{
		Form_pg_proc form = (Form_pg_proc) GETSTRUCT(&rows->members[i]->tuple);

		if (form->pronamespace == schema && form->prolang == ClanguageId)
			function = form->oid;
	}
	ReleaseSysCacheList(rows);
	if (!OidIsValid(function))
		elog(ERROR, "function \"%s.%s\" does not exist", RAFT_SCHEMA, name);
	return function;
}

/*
 * Installs or removes the planner support function that redirects calls of built-in functions to
 * our replacements.  for_ids says whether the functions for transaction ids are to be redirected,
 * and for_decoding says that for the functions for logical decoding.
 *
 * We update pg_proc.prosupport directly, because ALTER FUNCTION ...  SUPPORT cannot remove a
 * support function, and would be replicated.
 */
static void
set_support(bool for_ids, bool for_decoding)
{
	for (int i = 0; i < (int) lengthof(replacements); i++)
	{
		Oid			function = replacements[i].builtin;
		Oid			support = (is_for_decoding(function) ? for_decoding : for_ids) ?
			find_function("xid_support") : InvalidOid;
		HeapTuple	row;

		if (get_func_support(function) == support)
			continue;
		row = raft_catalog_cached(PROCOID, function, "function");
		RAFT_FORM(pg_proc, row)->prosupport = support;
		raft_catalog_update(ProcedureRelationId, row);

		/*
		 * Cached plans record no dependency on built-in functions.  An invalidation of
		 * pg_namespace makes PlanCacheSysCallback() discard all plans.
		 */
		CacheInvalidateCatalog(NamespaceRelationId);
		CommandCounterIncrement();
	}
}

void
raft_builtins_replace(bool replace)
{
	set_support(replace, raft_keeps_events());
}

bool
raft_xid_functions_are_replaced(void)
{
	return OidIsValid(get_func_support(F_PG_CURRENT_XACT_ID));
}

void
raft_builtins_before_drop(void)
{
	RaftApplied applied = {0};

	if (raft_xid_functions_are_replaced())
		raft_applied_read(&applied);
	if (applied.xid_epochs > 0)
		ereport(WARNING,
				(errmsg("transaction ids in this database go back without raft_pg"),
				 errhint("If rows contain such ids, stop the server and run pg_resetwal --epoch=%u before they are used again.",
						 (uint32) (raft_xids_bound(&applied) >> 32) + 1)));
	set_support(false, false);
}

/*
 * The planner support function of the built-in functions in replacements[].  It answers
 * SupportRequestSimplify with a call of our replacement for the built-in function, and any other
 * request with NULL.  The result of a function for transaction ids is relabeled as the original's
 * result type, which differs for the txid functions.
 */
Datum
raft_sql_xid_support(PG_FUNCTION_ARGS)
{
	SupportRequestSimplify *request = (SupportRequestSimplify *) PG_GETARG_POINTER(0);

	for (int i = 0; IsA(request, SupportRequestSimplify) && i < (int) lengthof(replacements); i++)
	{
		FuncExpr   *call;

		if (request->fcall->funcid != replacements[i].builtin)
			continue;
		call = copyObjectImpl(request->fcall);
		call->funcid = find_function(replacements[i].name);
		if (list_length(call->args) < get_func_nargs(call->funcid))

			/* Before PostgreSQL 17, pg_logical_emit_message() lacks the argument "flush". */
			call->args = lappend(call->args, makeBoolConst(false, false));
		if (is_for_decoding(replacements[i].builtin))
			PG_RETURN_POINTER(call);
		call->funcresulttype = get_func_rettype(call->funcid);
		PG_RETURN_POINTER(makeRelabelType((Expr *) call, request->fcall->funcresulttype, -1,
										  call->funccollid, COERCE_IMPLICIT_CAST));
	}
	PG_RETURN_POINTER(NULL);
}

/*
 * Replaces pg_current_xact_id().  Returns the transaction's xid plus the offset that keeps ids
 * from going back after a failover (raft_xids_offset()), and records that the transaction has
 * asked for its id.
 */
Datum
raft_sql_current_xact_id(PG_FUNCTION_ARGS)
{
	FullTransactionId xid = DatumGetFullTransactionId(pg_current_xact_id(fcinfo));

	raft_xids_set_requested();
	PG_RETURN_UINT64(U64FromFullTransactionId(xid) + raft_xids_offset(NULL));
}

/*
 * Replaces pg_current_xact_id_if_assigned().  Returns NULL if the transaction has no xid, and
 * otherwise does what raft_sql_current_xact_id() does: it returns the xid plus the offset that
 * keeps ids from going back after a failover.
 */
Datum
raft_sql_current_xact_id_if_assigned(PG_FUNCTION_ARGS)
{
	if (!TransactionIdIsValid(GetTopTransactionIdIfAny()))
		PG_RETURN_NULL();
	return raft_sql_current_xact_id(fcinfo);
}

/*
 * Replaces pg_current_snapshot().  Adds to the snapshot's xids the offset that keeps ids from
 * going back after a failover.
 *
 * Running transactions whose resulting ids are below "floor", the bound on the ids of earlier
 * leaders, are shown as completed.  The write fence keeps these transactions from committing
 * replicated rows, and in such rows the same ids stand for committed transactions of earlier
 * leaders.
 */
Datum
raft_sql_current_snapshot(PG_FUNCTION_ARGS)
{
	uint64		floor;
	uint64		offset = raft_xids_offset(&floor);

	return raft_shift_snapshot(pg_current_snapshot(fcinfo), offset, floor);
}

/*
 * Replaces pg_xact_status().  The argument includes the offset that keeps ids from going back
 * after a failover, so we subtract that offset first.  Returns NULL for a normal id below the
 * offset, which no transaction of this server can have.
 */
Datum
raft_sql_xact_status(PG_FUNCTION_ARGS)
{
	uint64		id = DatumGetUInt64(PG_GETARG_DATUM(0));
	uint64		offset = raft_xids_offset(NULL);

	/* The special xids, such as FrozenTransactionId, are the same on every node. */
	if (id < FirstNormalTransactionId)
		offset = 0;
	if (id < offset)
		PG_RETURN_NULL();
	fcinfo->args[0].value = UInt64GetDatum(id - offset);
	return pg_xact_status(fcinfo);
}

/*
 * Returns the C function of the built-in function whose replacement is being called.  Raises an
 * error unless the user may execute the built-in function, since the executor has checked only the
 * privilege for the replacement.
 */
static PGFunction
original_of(FunctionCallInfo fcinfo)
{
	const char *name = get_func_name(fcinfo->flinfo->fn_oid);
	FmgrInfo	original;

	for (int i = 0; i < (int) lengthof(replacements); i++)
	{
		Oid			function = replacements[i].builtin;

		if (strcmp(replacements[i].name, name) != 0)
			continue;
		if (raft_function_aclcheck(function, GetUserId(), ACL_EXECUTE) != ACLCHECK_OK)
			aclcheck_error(ACLCHECK_NO_PRIV, OBJECT_FUNCTION, get_func_name(function));
		fmgr_info(function, &original);
		return original.fn_addr;
	}
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("function \"%s.%s\" is for another version of PostgreSQL", RAFT_SCHEMA, name)));
	return NULL;
}

/*
 * Replaces pg_logical_emit_message(), and calls the original.  If the message is transactional,
 * wal_level is "logical" and the session's writes are replicated, also adds the message to the
 * write set, so that other nodes write it to their WAL.
 */
Datum
raft_sql_emit_message(PG_FUNCTION_ARGS)
{
	Datum		position = original_of(fcinfo) (fcinfo);

	if (PG_GETARG_BOOL(0) && raft_keeps_events() && raft_is_replicating_session() &&
		raft_replicates_database())
		raft_events_add_message(PG_GETARG_TEXT_PP(1), PG_GETARG_BYTEA_PP(2));
	return position;
}

/*
 * Replaces pg_get_publication_tables().  Returns the original's rows, except those for the tables
 * in schema "raft".
 */
Datum
raft_sql_published_tables(PG_FUNCTION_ARGS)
{
	PGFunction	original = original_of(fcinfo);
	Datum		row;
	Datum		table;
	bool		isnull;

	do
	{
		row = original(fcinfo);
		if (fcinfo->isnull)
			break;
		table = GetAttributeByName(DatumGetHeapTupleHeader(row), "relid", &isnull);
	} while (get_rel_namespace(DatumGetObjectId(table)) == get_namespace_oid(RAFT_SCHEMA, false));
	return row;
}
