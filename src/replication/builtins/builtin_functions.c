/*-------------------------------------------------------------------------
 *
 * builtin_functions.c
 *	  Replaces built-in functions, for transaction ids, for logical decoding and for a standby's state.
 *
 * The replacement of pg_get_publication_tables() hides the extension's tables.  Those of
 * pg_current_xact_id() and its relatives are in src/session, those of pg_is_in_recovery() and the like
 * in src/standby, and those for replication slots and messages in src/logical.
 *
 * No hook sees the call of a built-in function, but
 * simplify_function() lets a function's planner support function replace the call, in queries and
 * in stand-alone expressions such as the defaults of COPY.  So we set pg_proc.prosupport of the
 * built-in functions, in this database and on this node only.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/builtins/builtin_functions.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_language.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "nodes/pathnodes.h"
#include "nodes/supportnodes.h"
#include "parser/parsetree.h"
#include "replication/builtins/xids.h"
#include "replication/writeset/events.h"
#include "server/tables/node.h"
#include "server/tables/table.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/catcache.h"
#include "utils/fmgroids.h"
#include "utils/fmgrprotos.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

RAFT_SQL_FUNCTION(raft_sql_builtin_support);
RAFT_SQL_FUNCTION(raft_sql_replace_builtins);
RAFT_SQL_FUNCTION(raft_sql_published_tables);

/* Why a function is replaced, and when.  The values can be combined. */
typedef enum Purpose
{
	FOR_XIDS = 1,				/* from SQL version 1.1 on, or if raft_builtins_replace() is asked
								 * to */
	FOR_DECODING = 2,			/* with wal_level = logical */
	FOR_STANDBY = 4,			/* always */
	FOR_ROOM = 8,				/* from SQL version 1.1 on; see raft_sql_require_room() */
	FOR_LEADER = 16,			/* from SQL version 1.1 on; see raft_sql_require_leader() */
	FOR_WAL_FILES = 32,			/* from SQL version 1.1 on; see raft_sql_server_lsn() */
	FOR_NEW_SLOTS = 64,			/* from SQL version 1.1 on, at any wal_level */
	FOR_PUBLICATIONS = PG_VERSION_NUM >= 190000 ? FOR_STANDBY : FOR_DECODING,	/* 19 publishes at any
																				 * wal_level */
	FOR_MESSAGES = FOR_STANDBY, /* always, since they can fill the disk at any wal_level */
	FOR_STATUS = FOR_STANDBY,	/* always, since pg_xact is wrong after any failover */
	FOR_ORIGINS = FOR_STANDBY,	/* always; see logical/subscriptions/origins.c */
	FOR_TWO_PHASE = FOR_STANDBY /* always; see twophase/listing.c */
} Purpose;

/*
 * The built-in functions and their replacements.  Each txid function shares the replacement of its
 * pg_ equivalent: they are the same C function, and their types are stored alike.
 */
static const struct
{
	Purpose		purpose;
	Oid			builtin;
	const char *name;			/* name of the replacement, in schema "raft" */
}			replacements[] = {
	{FOR_XIDS | FOR_LEADER, F_PG_CURRENT_XACT_ID, "current_xact_id"},
	{FOR_XIDS | FOR_LEADER, F_TXID_CURRENT, "current_xact_id"},
	{FOR_XIDS, F_PG_CURRENT_XACT_ID_IF_ASSIGNED, "current_xact_id_if_assigned"},
	{FOR_XIDS, F_TXID_CURRENT_IF_ASSIGNED, "current_xact_id_if_assigned"},
	{FOR_XIDS, F_PG_CURRENT_SNAPSHOT, "current_snapshot"},
	{FOR_XIDS, F_TXID_CURRENT_SNAPSHOT, "current_snapshot"},
	{FOR_XIDS | FOR_STATUS, F_PG_XACT_STATUS, "xact_status"},
	{FOR_XIDS | FOR_STATUS, F_TXID_STATUS, "xact_status"},
	{FOR_LEADER, F_PG_NOTIFY, "require_leader"},
	{FOR_MESSAGES, RAFT_F_EMIT_TEXT, "emit_text"},
	{FOR_MESSAGES, RAFT_F_EMIT_BYTEA, "emit_bytea"},
	{FOR_ROOM, F_LO_FROM_BYTEA, "require_room"},
	{FOR_ROOM, F_LO_PUT, "require_room"},
	{FOR_ROOM, F_LOWRITE, "require_room"},
	{FOR_WAL_FILES, F_PG_WALFILE_NAME, "server_lsn"},
	{FOR_WAL_FILES, F_PG_WALFILE_NAME_OFFSET, "server_lsn"},
	{FOR_PUBLICATIONS, RAFT_F_PUBLICATION_TABLES,
	PG_VERSION_NUM >= 160000 ? "published_tables" : "published_tables_15"},
	{FOR_ORIGINS, F_PG_REPLICATION_ORIGIN_CREATE, "origin_create"},
	{FOR_ORIGINS, F_PG_REPLICATION_ORIGIN_ADVANCE, "origin_advance"},
	{FOR_ORIGINS, F_PG_REPLICATION_ORIGIN_DROP, "origin_drop"},
	{FOR_TWO_PHASE, F_PG_PREPARED_XACT, "prepared_xact"},
	{FOR_DECODING | FOR_NEW_SLOTS, F_PG_CREATE_LOGICAL_REPLICATION_SLOT, "create_slot"},
	{FOR_DECODING, F_PG_LOGICAL_SLOT_GET_CHANGES, "get_changes"},
	{FOR_DECODING, F_PG_LOGICAL_SLOT_GET_BINARY_CHANGES, "get_binary_changes"},
	{FOR_DECODING, F_PG_LOGICAL_SLOT_PEEK_CHANGES, "peek_changes"},
	{FOR_DECODING, F_PG_LOGICAL_SLOT_PEEK_BINARY_CHANGES, "peek_binary_changes"},
	{FOR_NEW_SLOTS, F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME, "copy_slot"},
	{FOR_NEW_SLOTS, F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME_BOOL, "copy_slot"},
	{FOR_NEW_SLOTS, F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME_BOOL_NAME, "copy_slot"},
	{FOR_STANDBY, F_PG_REPLICATION_SLOT_ADVANCE, "advance_slot"},
	{FOR_STANDBY, F_PG_DROP_REPLICATION_SLOT, "drop_slot"},
	{FOR_STANDBY, F_PG_GET_REPLICATION_SLOTS, "slot_column"},	/* see translate_slots() */
	{FOR_STANDBY, F_PG_IS_IN_RECOVERY, "is_in_recovery"},
	{FOR_STANDBY, F_PG_IS_WAL_REPLAY_PAUSED, "is_wal_replay_paused"},
	{FOR_STANDBY, F_PG_GET_WAL_REPLAY_PAUSE_STATE, "get_wal_replay_pause_state"},
	{FOR_STANDBY, F_PG_LAST_XACT_REPLAY_TIMESTAMP, "last_xact_replay_timestamp"},
	{FOR_STANDBY, F_PG_CURRENT_WAL_LSN, "current_wal_lsn"},
	{FOR_STANDBY, F_PG_CURRENT_WAL_INSERT_LSN, "current_wal_insert_lsn"},
	{FOR_STANDBY, F_PG_CURRENT_WAL_FLUSH_LSN, "current_wal_flush_lsn"},
	{FOR_STANDBY, F_PG_LAST_WAL_RECEIVE_LSN, "last_wal_receive_lsn"},
	{FOR_STANDBY, F_PG_LAST_WAL_REPLAY_LSN, "last_wal_replay_lsn"},
	{FOR_STANDBY, F_PG_STAT_GET_WAL_SENDERS, "stat_get_wal_senders"}
};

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
	for (int i = 0; i < (int) lengthof(replacements); i++)
	{
		if (replacements[i].builtin == function)
			return true;
	}
	return false;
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
 * our replacements.  Only the functions with one of these purposes are to be redirected.
 *
 * We update pg_proc.prosupport directly, because ALTER FUNCTION ...  SUPPORT cannot remove a
 * support function, and would be replicated.
 */
static void
set_support(int purposes)
{
	for (int i = 0; i < (int) lengthof(replacements); i++)
	{
		Oid			function = replacements[i].builtin;
		Oid			support = (replacements[i].purpose & purposes) != 0 ?
			find_function("builtin_support") : InvalidOid;
		HeapTuple	row;

		if (get_func_support(function) == support)
			continue;
		row = raft_catalog_cached(PROCOID, function, "function");
		RAFT_FORM(pg_proc, row)->prosupport = support;

		/*
		 * simplify_function() evaluates an immutable function of constants without asking us. This
		 * column is replicated, but follows from the SQL version, on which all nodes agree.
		 */
		if (replacements[i].purpose == FOR_WAL_FILES)
			RAFT_FORM(pg_proc, row)->provolatile =
				OidIsValid(support) ? PROVOLATILE_STABLE : PROVOLATILE_IMMUTABLE;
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
	set_support(FOR_STANDBY | (replace ? FOR_XIDS : 0) | (raft_keeps_events() ? FOR_DECODING : 0) |
				(raft_sql_version() > 0 ?
				 FOR_XIDS | FOR_ROOM | FOR_LEADER | FOR_WAL_FILES | FOR_NEW_SLOTS : 0));
}

/*
 * Replaces the functions for a standby's state.  The extension's script calls this, because a
 * witness and a node that is still joining have no applier that would do it.
 */
Datum
raft_sql_replace_builtins(PG_FUNCTION_ARGS)
{
	set_support(FOR_STANDBY);
	PG_RETURN_VOID();
}

void
raft_builtins_after_upgrade(void)
{
	if (!OidIsValid(get_func_support(F_PG_IS_IN_RECOVERY)))
		raft_builtins_replace(false);
}

void
raft_builtins_restore(void)
{
	set_support(0);
}

bool
raft_xid_functions_are_replaced(void)
{
	return OidIsValid(get_func_support(F_PG_CURRENT_SNAPSHOT));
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
	raft_builtins_restore();
}

/*
 * Passes the column application_name of a query on pg_stat_get_wal_senders() through
 * raft.standby_name().  That query is the view pg_stat_replication, which takes the column from
 * pg_stat_get_activity().  We cannot replace that function, since its columns differ between
 * versions.  The planner calls preprocess_function_rtes() on its own copy of a view's query, before
 * it uses the target list.
 */
static void
rename_standbys(Query *query)
{
	foreach_ptr(TargetEntry, entry, query->targetList)
	{
		Var		   *column = (Var *) entry->expr;

		if (IsA(column, Var) && column->vartype == TEXTOID && entry->resname != NULL &&
			strcmp(entry->resname, "application_name") == 0)
			entry->expr = (Expr *) makeFuncExpr(find_function("standby_name"), TEXTOID, list_make1(column),
												column->varcollid, column->varcollid, COERCE_EXPLICIT_CALL);
	}
}

/*
 * Passes some columns of the view pg_replication_slots through raft.slot_column(), in the same way as
 * rename_standbys() does, and for the same reason.  The slot's name is the first column.
 */
static void
translate_slots(Query *query)
{
	static const char *const names[] = {
		"plugin", "temporary", "active", "active_pid", "restart_lsn", "confirmed_flush_lsn"
	};
	TargetEntry *first = query->targetList != NIL ? linitial(query->targetList) : NULL;
	Var		   *slot = first != NULL && IsA(first->expr, Var) ? (Var *) first->expr : NULL;

	if (slot == NULL || slot->vartype != NAMEOID || slot->varlevelsup != 0 ||
		query->groupClause != NIL || rt_fetch(slot->varno, query->rtable)->rtekind != RTE_FUNCTION)
		return;
	foreach_ptr(TargetEntry, entry, query->targetList)
	{
		Var		   *column = (Var *) entry->expr;
		const char *name;

		if (!IsA(column, Var) || column->varno != slot->varno || column->varlevelsup != 0)
			continue;
		name = get_rte_attribute_name(rt_fetch(slot->varno, query->rtable), column->varattno);
		for (int i = 0; i < (int) lengthof(names); i++)
		{
			Const	   *label;

			if (strcmp(name, names[i]) != 0)
				continue;
			label = makeConst(TEXTOID, -1, InvalidOid, -1, CStringGetTextDatum(name), false, false);
			entry->expr = (Expr *) makeFuncExpr(find_function("slot_column"), column->vartype,
												list_make3(copyObjectImpl(slot), label, column),
												column->varcollid, InvalidOid,
												COERCE_EXPLICIT_CALL);
		}
	}
}

/* Returns "result", which stands for this call, within a call of raft.require_leader(). */
static Expr *
require_leader(const FuncExpr *call, Expr *result)
{
	Const	   *name = makeConst(TEXTOID, -1, InvalidOid, -1,
								 CStringGetTextDatum(get_func_name(call->funcid)), false, false);

	return (Expr *) makeFuncExpr(find_function("require_leader"), call->funcresulttype,
								 list_make2(result, name), InvalidOid, InvalidOid,
								 COERCE_EXPLICIT_CALL);
}

/*
 * Gives the call of a replacement the arguments that the original does not have.  The short forms
 * of pg_copy_logical_replication_slot() get nulls, which the strict replacements cannot take.
 * These get false for "flush" and "failover", which are new in PostgreSQL 17.
 */
static void
add_missing_arguments(FuncExpr *call)
{
	Oid		   *types;
	int			n;

	(void) get_func_signature(call->funcid, &types, &n);
	for (int i = list_length(call->args); i < n; i++)
		call->args = lappend(call->args, func_strict(call->funcid) ? makeBoolConst(false, false) :
							 (Node *) makeNullConst(types[i], -1, InvalidOid));
}

/*
 * The planner support function of the built-in functions in replacements[].  It answers
 * SupportRequestSimplify with a call of our replacement for the built-in function, and any other
 * request with NULL.  The result of a function for transaction ids is relabeled as the original's
 * result type, which differs for the txid functions.
 */
Datum
raft_sql_builtin_support(PG_FUNCTION_ARGS)
{
	SupportRequestSimplify *request = (SupportRequestSimplify *) PG_GETARG_POINTER(0);

	for (int i = 0; IsA(request, SupportRequestSimplify) && i < (int) lengthof(replacements); i++)
	{
		Purpose		purpose = replacements[i].purpose;
		FuncExpr   *call;
		Expr	   *result;

		if (request->fcall->funcid != replacements[i].builtin)
			continue;
		if (replacements[i].builtin == F_PG_GET_REPLICATION_SLOTS)
		{
			if (request->root != NULL && request->root->parse != NULL)
				translate_slots(request->root->parse);
			break;
		}
		call = copyObjectImpl(request->fcall);
		if (purpose == FOR_LEADER)
			PG_RETURN_POINTER(require_leader(call, (Expr *) call));
		if (purpose == FOR_ROOM || purpose == FOR_WAL_FILES)
		{
			/* The call remains, but its last argument passes through our function. */
			llast(call->args) = makeFuncExpr(find_function(replacements[i].name),
											 purpose == FOR_ROOM ? BYTEAOID : PG_LSNOID,
											 list_make1(llast(call->args)), InvalidOid, InvalidOid,
											 COERCE_EXPLICIT_CALL);
			PG_RETURN_POINTER(call);
		}
		call->funcid = find_function(replacements[i].name);
		add_missing_arguments(call);
		if (replacements[i].builtin == F_PG_STAT_GET_WAL_SENDERS && request->root != NULL)
			rename_standbys(request->root->parse);
		if ((purpose & FOR_XIDS) == 0)
			PG_RETURN_POINTER(call);
		call->funcresulttype = get_func_rettype(call->funcid);
		result = (Expr *) makeRelabelType((Expr *) call, request->fcall->funcresulttype, -1,
										  call->funccollid, COERCE_IMPLICIT_CAST);
		if ((purpose & FOR_LEADER) != 0 && raft_sql_version() > 0)
			result = require_leader(request->fcall, result);
		PG_RETURN_POINTER(result);
	}
	PG_RETURN_POINTER(NULL);
}

PGFunction
raft_builtin_original(FunctionCallInfo fcinfo)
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
 * Replaces pg_get_publication_tables().  Returns the original's rows, except those for the tables
 * in schema "raft".
 */
Datum
raft_sql_published_tables(PG_FUNCTION_ARGS)
{
	PGFunction	original = raft_builtin_original(fcinfo);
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
