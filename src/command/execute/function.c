/*-------------------------------------------------------------------------
 *
 * function.c
 *	  Calls the apply function, and distinguishes errors of commands from transient errors.
 *
 * The applier runs as a superuser, whereas commands come from any role that may propose.  So the
 * apply function runs as its owner, in a security-restricted operation, like index expressions do
 * in maintenance commands.  It must leave nothing behind that would later run as the superuser, or
 * that would change the effects of the next command.  So its settings are rolled back, deferred
 * constraints are checked at once, and temporary tables, held cursors and prepared statements are
 * refused.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "command/execute/function.h"
#include "commands/trigger.h"
#include "parser/parse_func.h"
#include "pgstat.h"
#include "replication/order/twophase_hooks.h"
#include "storage/lock.h"
#include "util/catalog_rows.h"
#include "util/privileges.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"
#include "utils/varlena.h"

struct RaftApplyCall
{
	FmgrInfo	function;		/* the apply function, looked up for fmgr */
	Oid			owner;			/* the function's owner, as whom it runs */
	MemoryContext command_context;	/* the function's memory; reset after each command */
};

/*
 * Returns true unless the SQLSTATE is that of a transient error.  The errors listed here depend on
 * the state of the server, so the same command could succeed, or fail differently, on another node
 * or at a later time.
 */
bool
raft_error_is_deterministic(int sqlstate)
{
	switch (sqlstate)
	{
		case ERRCODE_LOCK_NOT_AVAILABLE:
		case ERRCODE_OBJECT_IN_USE:
		case ERRCODE_STATEMENT_TOO_COMPLEX: /* max_stack_depth may differ between servers */
			return false;
	}

	switch (ERRCODE_TO_CATEGORY(sqlstate))
	{
		case ERRCODE_CONNECTION_EXCEPTION:
		case ERRCODE_TRANSACTION_ROLLBACK:	/* deadlock or serialization failure */
		case ERRCODE_INSUFFICIENT_RESOURCES:
		case ERRCODE_OPERATOR_INTERVENTION:
		case ERRCODE_SYSTEM_ERROR:
		case ERRCODE_SNAPSHOT_TOO_OLD:
		case ERRCODE_CONFIG_FILE_ERROR:
		case ERRCODE_FDW_ERROR:
		case ERRCODE_INTERNAL_ERROR:
			return false;
	}
	return true;
}

/*
 * Returns the OID of the apply function, given its qualified name followed by
 * RAFT_APPLY_SIGNATURE.  Raises an ERROR if the string has another form, or if the function does
 * not exist.
 */
static Oid
lookup_function(const char *signature)
{
	Oid			types[] = {INT8OID, BYTEAOID};
	int			length = strlen(signature) - strlen(RAFT_APPLY_SIGNATURE);
	List	   *name;

	if (length <= 0 || strcmp(signature + length, RAFT_APPLY_SIGNATURE) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("invalid apply function name \"%s\"", signature)));
	name = textToQualifiedNameList(cstring_to_text_with_len(signature, length));
	return LookupFuncName(name, lengthof(types), types, false);
}

void
raft_check_apply_function(Form_pg_proc function)
{
	if (function->prokind != PROKIND_FUNCTION || function->proretset)
		ereport(ERROR,
				(errcode(ERRCODE_WRONG_OBJECT_TYPE),
				 errmsg("\"%s\" is not a plain function", NameStr(function->proname)),
				 errdetail("Procedures, aggregates, window functions and set-returning functions cannot be used as apply functions.")));
	if (function->pronargs != 2 ||
		function->proargtypes.values[0] != INT8OID ||
		function->proargtypes.values[1] != BYTEAOID)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_FUNCTION_DEFINITION),
				 errmsg("function \"%s\" cannot be used as an apply function",
						NameStr(function->proname)),
				 errdetail("Its argument types must be bigint and bytea.")));
	if (isAnyTempNamespace(function->pronamespace))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_FUNCTION_DEFINITION),
				 errmsg("function \"%s\" is temporary", NameStr(function->proname))));
}

/* Looks up the apply function and its owner, for calls in the current transaction. */
RaftApplyCall *
raft_call_prepare(const char *function)
{
	MemoryContext old_context;
	RaftApplyCall *call;
	Oid			oid = lookup_function(function);
	HeapTuple	tuple = raft_catalog_cached(PROCOID, oid, "function");

	/* Check again, since another function may have got the name after raft_set_apply() checked it. */
	raft_check_apply_function((Form_pg_proc) GETSTRUCT(tuple));

	/*
	 * Allocate for the whole transaction: the function may cache data in its FmgrInfo between
	 * calls, and that data is valid only in this transaction.
	 */
	old_context = MemoryContextSwitchTo(TopTransactionContext);
	call = palloc0(sizeof(RaftApplyCall));
	call->owner = ((Form_pg_proc) GETSTRUCT(tuple))->proowner;
	fmgr_info_cxt(oid, &call->function, TopTransactionContext);
	call->command_context = AllocSetContextCreate(TopTransactionContext, "raft_pg command",
												  ALLOCSET_DEFAULT_SIZES);
	MemoryContextSwitchTo(old_context);
	return call;
}

/*
 * Calls the apply function with the entry's index and payload, and ignores its result.  The call
 * is counted in pg_stat_user_functions, like a call from the executor.
 */
static void
call_function(RaftApplyCall *call, RaftIndex index, const RaftEntry *entry)
{
	LOCAL_FCINFO(fcinfo, 2);
	PgStat_FunctionCallUsage usage;
	bytea	   *command = palloc(VARHDRSZ + entry->size);

	SET_VARSIZE(command, VARHDRSZ + entry->size);
	memcpy(VARDATA(command), entry->data, entry->size);

	InitFunctionCallInfoData(*fcinfo, &call->function, 2, InvalidOid, NULL, NULL);
	fcinfo->args[0].value = Int64GetDatum((int64) index);
	fcinfo->args[0].isnull = false;
	fcinfo->args[1].value = PointerGetDatum(command);
	fcinfo->args[1].isnull = false;

	pgstat_init_function_usage(fcinfo, &usage);
	(void) FunctionCallInvoke(fcinfo);
	pgstat_end_function_usage(&usage, true);
}

void
raft_release_advisory_locks(void)
{
	if (!raft_twophase_hooks->applier_keeps_locks())
		LockReleaseSession(USER_LOCKMETHOD);
}

/*
 * Executes one command: calls the apply function as its owner, in a security-restricted operation
 * and with a new MVCC snapshot, and cleans up afterwards.
 */
void
raft_call_execute(RaftApplyCall *call, RaftIndex index, const RaftEntry *entry)
{
	MemoryContext old_context = MemoryContextSwitchTo(call->command_context);
	RaftSelf	self;

	raft_become_user(call->owner, RAFT_RESTRICTED, &self);

	/*
	 * Execute SET CONSTRAINTS ALL IMMEDIATE.  A check that was deferred to the commit would not
	 * run as the apply function's owner, and its error could not be attributed to the command that
	 * caused it.
	 */
	AfterTriggerSetState(makeNode(ConstraintsSetStmt));

	PushActiveSnapshot(GetTransactionSnapshot());
	call_function(call, index, entry);
	PopActiveSnapshot();
	CommandCounterIncrement();	/* makes the effects visible to the next command */

	raft_release_advisory_locks();
	raft_become_self(&self);

	MemoryContextSwitchTo(old_context);
	MemoryContextReset(call->command_context);
}
