/*-------------------------------------------------------------------------
 *
 * build.c
 *	  Builds an index within the current transaction, or leaves it to the maintenance worker.
 *
 * Most indexes are built in a moment, and then become visible together with the log entry that
 * created them.  But a long build must not hold up the applier, and its duration depends on the
 * index's expressions as much as on the table's size.  So the applier tries, and gives up when its
 * transaction has spent too much time on indexes.  The index is then "unbuilt" (see
 * unbuilt_indexes.c), and the maintenance worker (maintenance/builder.c) builds it later.  An index that
 * cannot be left unbuilt (raft_index_can_wait()) is always built at once.
 *
 * The snapshot worker has no such limit per transaction.  But if a table has rows, it leaves those
 * of its indexes that may call users' functions to the maintenance worker, because these functions
 * may hang, or read tables whose rows have not been copied yet.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/build.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/nbtree.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/pg_am.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "catalog/storage.h"
#include "commands/progress.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "pgstat.h"
#include "postmaster/interrupt.h"
#include "replication/indexes/function_settings.h"
#include "replication/indexes/search_path.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/indexes/watchdog.h"
#include "server/tables/task_rows.h"
#include "storage/bufmgr.h"
#include "storage/proc.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/catch_errors.h"
#include "util/disk_reserve.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "util/table_storage.h"
#include "util/threshold.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

RAFT_SQL_FUNCTION(raft_sql_call_for_index);

/*
 * The milliseconds that one transaction of the applier may spend on building indexes, and on
 * inserting into those of tables that it has given a new file.  After that, indexes are left
 * unbuilt where possible, for the maintenance worker to build, so that replication is not held up.
 * Builds on empty tables are not counted.
 */
#define BUDGET_MS			500

/* --- the applier's time limit --- */

/*
 * The time, in microseconds, that this process has reported to raft_index_spend() as spent on
 * indexes, in the transaction with the local id "transaction".  The count restarts in each new
 * transaction.
 */
static struct
{
	LocalTransactionId transaction;
	RaftTime	time;
}			spent;

bool
raft_index_spend(RaftTime time)
{
	if (spent.transaction != raft_my_lxid())
		spent.time = 0;
	spent.transaction = raft_my_lxid();
	spent.time += time;
	return !raft_reaches(spent.time / 1000, BUDGET_MS);
}

/* --- reporting --- */

void
raft_index_report_start(Oid table, Oid index, int command)
{
	HeapTuple	row = SearchSysCache1(RELOID, ObjectIdGetDatum(index));

	pgstat_progress_start_command(PROGRESS_COMMAND_CREATE_INDEX, table);
	pgstat_progress_update_param(PROGRESS_CREATEIDX_COMMAND, command);
	pgstat_progress_update_param(PROGRESS_CREATEIDX_INDEX_OID, index);
	if (row == NULL)
		return;

	/* pg_stat_progress_create_index needs this to name the phases, which raft.build_time() reads */
	pgstat_progress_update_param(PROGRESS_CREATEIDX_ACCESS_METHOD_OID,
								 ((Form_pg_class) GETSTRUCT(row))->relam);
	ReleaseSysCache(row);
}

char *
raft_index_error_text(const ErrorData *error)
{
	return psprintf("%s%s%s", error->message ? error->message : "", error->detail ? ": " : "",
					error->detail ? error->detail : "");
}

bool
raft_index_check_duplicates(Oid index, void (*check) (void *arg), void *arg)
{
	ErrorData  *error = raft_call_catching_if_allowed(check, arg);

	if (error == NULL)
		return true;
	if (error->sqlerrcode != ERRCODE_UNIQUE_VIOLATION && error->sqlerrcode != ERRCODE_EXCLUSION_VIOLATION)
		ReThrowError(error);
	if (!raft_task_exists(RAFT_TASK_REINDEX, index, true))
	{
		raft_task_add(RAFT_TASK_REINDEX, index, raft_index_error_text(error));
		ereport(WARNING,
				(errcode(error->sqlerrcode),
				 errmsg("index \"%s\" contains a duplicate on this node", get_rel_name(index)),
				 error->detail != NULL ? errdetail_internal("%s", error->detail) : 0,
				 errhint("raft_check() shows the remedy.")));
	}
	return false;
}

/* --- building --- */

void
raft_index_become_owner(Relation table, Oid index, RaftSelf *self)
{
	RaftIndexRow row = {.index = index,.search_path = ""};

	(void) raft_index_row_read(index, &row);
	raft_become_user(table->rd_rel->relowner, RAFT_RESTRICTED_READ_ONLY, self);
	raft_path_use_creators(table, &row);
}

Node *
raft_index_stored_tree(HeapTuple row, AttrNumber column)
{
	bool		isnull;
	Datum		tree = SysCacheGetAttr(INDEXRELID, row, column, &isnull);

	return isnull ? NULL : stringToNode(TextDatumGetCString(tree));
}

/*
 * Returns true if the current user may not execute this function, but would gain nothing by it.
 * Such a function runs with the caller's privileges and is written in a trusted language, so a copy
 * of its source, which any role can read, would do the same.  Or the writer of the current row may
 * execute it: on the leader, the owner's index could then call it with any arguments.
 */
static bool
only_lacks_execute(Oid oid)
{
	Form_pg_proc function;
	HeapTuple	language;

	if (oid < FirstNormalObjectId ||
		raft_function_aclcheck(oid, GetUserId(), ACL_EXECUTE) == ACLCHECK_OK)
		return false;
	function = RAFT_FORM(pg_proc, raft_catalog_cached(PROCOID, oid, "function"));
	language = raft_catalog_cached(LANGOID, function->prolang, "language");
	return (!function->prosecdef && RAFT_FORM(pg_language, language)->lanpltrusted) ||
		raft_index_writer_may_execute(oid);
}

/*
 * Tree mutator that turns each call for which only_lacks_execute() holds into one of
 * raft.call_for_index(), and then sets the bool at "is_changed".  The leader has checked the
 * privilege of the role that wrote the row, and ExecInitFunc() would check the owner's.
 */
static Node *
waive_execute(Node *node, void *is_changed)
{
	FuncExpr   *call = (FuncExpr *) node;
	Oid			wrapper;
	List	   *arguments;

	if (node != NULL && IsA(node, OpExpr))
	{
		const OpExpr *op = (OpExpr *) node;

		call = makeFuncExpr(get_opcode(op->opno), op->opresulttype, op->args, op->opcollid,
							op->inputcollid, COERCE_EXPLICIT_CALL);
	}
	if (call == NULL || !IsA(call, FuncExpr) || !only_lacks_execute(call->funcid))
		return expression_tree_mutator(node, waive_execute, is_changed);
	wrapper = GetSysCacheOid3(PROCNAMEARGSNSP, Anum_pg_proc_oid, CStringGetDatum("call_for_index"),
							  PointerGetDatum(buildoidvector(&(Oid) {OIDOID}, 1)),
							  ObjectIdGetDatum(get_namespace_oid(RAFT_SCHEMA, true)));
	if (!OidIsValid(wrapper))
		return node;			/* before SQL version 1.1 */
	arguments = expand_function_arguments(call->args, false, call->funcresulttype,
										  raft_catalog_cached(PROCOID, call->funcid, "function"));
	call->args = lappend((List *) waive_execute((Node *) arguments, is_changed),
						 makeConst(OIDOID, -1, InvalidOid, sizeof(Oid),
								   ObjectIdGetDatum(call->funcid), false, true));
	call->funcid = wrapper;
	call->funcformat = COERCE_SQL_SYNTAX;
	*(bool *) is_changed = true;
	return (Node *) call;
}

/*
 * Implements raft.call_for_index(): calls the function whose OID is the last argument with the
 * other arguments.  Only waive_execute() may make such a call.
 */
Datum
raft_sql_call_for_index(PG_FUNCTION_ARGS)
{
	LOCAL_FCINFO(call, FUNC_MAX_ARGS);
	FmgrInfo   *function = fcinfo->flinfo->fn_extra;
	int			n = PG_NARGS() - 1;
	Datum		result;

	if (function == NULL)
	{
		const FuncExpr *own = (const FuncExpr *) fcinfo->flinfo->fn_expr;

		/* The parser gives this format only to built-in functions such as EXTRACT. */
		if (own == NULL || !IsA(own, FuncExpr) || own->funcid != fcinfo->flinfo->fn_oid ||
			own->funcformat != COERCE_SQL_SYNTAX)
			ereport(ERROR,
					(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
					 errmsg("function \"raft.call_for_index\" can only be called by raft_pg"),
					 errdetail("It evaluates the expressions of indexes on followers."),
					 errhint("Call the other function directly.")));
		function = MemoryContextAlloc(fcinfo->flinfo->fn_mcxt, sizeof(FmgrInfo));
		fmgr_info_cxt(PG_GETARG_OID(n), function, fcinfo->flinfo->fn_mcxt);
		fmgr_info_set_expr(fcinfo->flinfo->fn_expr, function);

		/* The function may have been altered since waive_execute() has looked at it. */
		if (!only_lacks_execute(function->fn_oid) &&
			raft_function_aclcheck(function->fn_oid, GetUserId(), ACL_EXECUTE) != ACLCHECK_OK)
			aclcheck_error(ACLCHECK_NO_PRIV, OBJECT_FUNCTION, get_func_name(function->fn_oid));
		fcinfo->flinfo->fn_extra = function;
	}
	InitFunctionCallInfoData(*call, function, n, PG_GET_COLLATION(), NULL, NULL);
	for (int i = 0; i < n; i++)
	{
		if (function->fn_strict && PG_ARGISNULL(i))
			PG_RETURN_NULL();
		call->args[i] = fcinfo->args[i];
	}
	result = FunctionCallInvoke(call);
	fcinfo->isnull = call->isnull;
	return result;
}

/* Reads an index's expressions and predicate.  Returns true if waive_execute() has changed them. */
static bool
read_expressions(Relation index, List **expressions, List **predicate)
{
	Node	   *keys = raft_index_stored_tree(index->rd_indextuple, Anum_pg_index_indexprs);
	Node	   *condition = raft_index_stored_tree(index->rd_indextuple, Anum_pg_index_indpred);
	bool		is_changed = false;

	*expressions = (List *) waive_execute(keys, &is_changed);
	*predicate = make_ands_implicit((Expr *) waive_execute(condition, &is_changed));
	return is_changed;
}

IndexInfo *
raft_index_info(Relation index)
{
	List	   *expressions;
	List	   *predicate;
	bool		is_waived = read_expressions(index, &expressions, &predicate);

	/* BuildIndexInfo() evaluates calls with constant arguments, and that checks the privilege. */
	IndexInfo  *info = is_waived ? BuildDummyIndexInfo(index) : BuildIndexInfo(index);

	if (is_waived && index->rd_index->indisexclusion)
		RelationGetExclusionInfo(index, &info->ii_ExclusionOps, &info->ii_ExclusionProcs,
								 &info->ii_ExclusionStrats);
	info->ii_Expressions = expressions;
	info->ii_Predicate = predicate;
	return info;
}

void
raft_index_validate(Relation index)
{
	List	   *expressions;
	List	   *predicate;

	/* validate_index() takes no IndexInfo, but makes one from the relcache entry. */
	if (read_expressions(index, &expressions, &predicate))
		raft_set_cached_expressions(index, expressions, predicate);
	PG_TRY();
	{
		validate_index(index->rd_index->indrelid, RelationGetRelid(index), GetActiveSnapshot());
	}
	PG_FINALLY();
	{
		raft_set_cached_expressions(index, NIL, NIL);
	}
	PG_END_TRY();
}

/*
 * Returns true if the index is a permanent B-tree on an empty heap, as after CREATE TABLE, and can
 * be initialized without index_build().  We avoid index_build() because before PostgreSQL 17 it
 * waits for an fsync() of each index.
 *
 * Returns false if the table's relhasindex is not set, since only index_build() would set it again.
 * VACUUM clears that flag when it finds no index that is ready for inserts.
 */
static bool
is_empty_btree(Relation table, Relation index)
{
	return index->rd_rel->relam == BTREE_AM_OID && RelationIsPermanent(index) &&
		table->rd_rel->relam == HEAP_TABLE_AM_OID && table->rd_rel->relhasindex &&
		RelationGetNumberOfBlocks(table) == 0;
}

/* The arguments of fill_index(). */
typedef struct Fill
{
	Relation	table;
	Relation	index;
	bool		checks_unique;
	bool		checks_exclusion;
} Fill;

/* Calls index_build() as a Fill says, with an MVCC snapshot. */
static void
fill_index(void *arg)
{
	const Fill *task = arg;
	IndexInfo  *info = raft_storage_is_empty_unlogged(task->table) ?
		BuildDummyIndexInfo(task->index) : raft_index_info(task->index);

	info->ii_Concurrent = true;
	info->ii_Unique = task->checks_unique;
	if (!task->checks_exclusion)
		info->ii_ExclusionOps = NULL;

	/*
	 * The maintenance worker and the snapshot worker watch the disk themselves.  An empty table
	 * needs no room, and the applier must get past its DDL to a later DROP TABLE.
	 */
	if (raft_is_applier() && RelationGetNumberOfBlocks(task->table) > 0)
		RAFT_WRITE_WATCHING_DISK(RAFT_RESERVE_LAST,
								 raft_index_build(task->table, task->index, info));
	else
		raft_index_build(task->table, task->index, info);
}

/*
 * Builds an index from the rows that are visible now.
 *
 * The leader has already checked the index's constraint, so we never check a deferrable one, and an
 * exclusion constraint only if "is_strict".  We do check immediate uniqueness: that costs little,
 * and reveals that the leader's index is corrupt, or that this node's rows differ.
 */
void
raft_index_fill(Relation table, Oid oid, bool is_strict)
{
	Relation	index = index_open(oid, RowExclusiveLock);
	bool		is_immediate = index->rd_index->indimmediate;
	Fill		task = {table, index, is_immediate && index->rd_index->indisunique, is_immediate && is_strict};

	raft_assert(raft_is_restricted_read_only());
	raft_storage_loosen_keys(index);
	if (is_empty_btree(table, index))
		raft_btree_initialize(index);
	else if (is_strict || !task.checks_unique || IsToastRelation(table))
		fill_index(&task);
	else if (!raft_index_check_duplicates(oid, fill_index, &task))
	{
		RelationTruncate(index, 0);
		task.checks_unique = false;
		fill_index(&task);
	}
	index_close(index, RowExclusiveLock);
}

/* The arguments of build_index(), which builds one index in a subtransaction. */
typedef struct Build
{
	Relation	table;
	Oid			index;
	int			limit_ms;		/* time limit for the build; 0 = none */
	bool		raises_duplicates;	/* true = a duplicate in a unique index is an error */
} Build;

/*
 * Builds an index as the table's owner, and raises an error if that takes longer than the Build's
 * limit_ms (0 = no limit).  An index whose file is not empty gets a new file first.  "arg" is a Build.
 *
 * We release our lock on the index, since the caller has locked the table.  The commit of a
 * subtransaction would hand it to the top transaction, out of reach of raft_locks_release_early().
 */
static void
build_index(void *arg)
{
	const Build *task = arg;
	Relation	index = index_open(task->index, RowExclusiveLock);
	bool		is_strict = task->raises_duplicates && !index->rd_index->indisexclusion;
	RaftSelf	self;

	if (RelationGetNumberOfBlocks(index) > 0)
		raft_storage_new_file(index);
	index_close(index, RowExclusiveLock);
	CommandCounterIncrement();
	raft_watchdog_start(task->limit_ms);
	PG_TRY();
	{
		raft_index_become_owner(task->table, task->index, &self);
		PushActiveSnapshot(GetTransactionSnapshot());	/* the index's functions may run queries */
		raft_injection_point("index_filling");
		raft_index_fill(task->table, task->index, is_strict);
		PopActiveSnapshot();
		raft_become_self(&self);
	}
	PG_CATCH();
	{
		(void) raft_watchdog_disarm();
		PG_RE_THROW();
	}
	PG_END_TRY();
	raft_watchdog_stop();
}

/*
 * Returns true if the index may be left unbuilt, for the maintenance worker to build later.
 * Returns false for an index that is not permanent; one on an unlogged table is quick to build,
 * because such a table is empty on followers.
 */
bool
raft_index_can_wait(Relation index)
{
	return index->rd_rel->relpersistence == RELPERSISTENCE_PERMANENT;
}

void
raft_index_mark_built(Oid index)
{
	raft_index_set_flags(index, RAFT_FLAGS_VALID);
	raft_unbuilt_end(index);
}

/*
 * Builds the index within limit_ms (0 = no limit), makes it valid, and returns true.  If the build
 * fails, marks the index as unbuilt and returns false.  The error is raised instead if "can_wait"
 * is false, and at a shutdown.
 */
static bool
try_build(Relation table, Oid index, int limit_ms, bool can_wait)
{
	ErrorData  *error = raft_call_in_subtransaction(build_index, &(Build) {table, index, limit_ms, false});

	if (error != NULL && (!can_wait || ShutdownRequestPending))
		ReThrowError(error);
	if (error != NULL)
	{
		raft_unbuilt_begin(index);
		return false;
	}
	raft_index_mark_built(index);
	return true;
}

bool
raft_index_provide_now(Relation table, Oid index)
{
	return try_build(table, index, 0, true);
}

bool
raft_index_table_is_large(Relation table)
{
	return raft_exceeds(RelationGetNumberOfBlocks(table), RAFT_QUICK_PAGES);
}

/*
 * Returns true if a follower's applier might leave this index unbuilt.  We also consider small tables,
 * because the applier's time for indexes runs out much earlier with GIN or HNSW, and can run out at any
 * size with a user's function.
 */
bool
raft_index_may_be_slow(Oid oid)
{
	Relation	table;
	BlockNumber pages;

	if (get_rel_relkind(oid) != RELKIND_INDEX || get_rel_persistence(oid) != RELPERSISTENCE_PERMANENT)
		return false;
	table = RelationIdGetRelation(IndexGetRelation(oid, false));
	pages = IsToastRelation(table) ? 0 : RelationGetNumberOfBlocks(table);
	RelationClose(table);
	return pages > RAFT_QUICK_PAGES / 128 || (pages > 0 && raft_index_calls_functions(oid, NULL));
}

/*
 * Returns the milliseconds that the build of an index may take now, 0 for no limit, or -1 if it is to
 * be left to the maintenance worker.  Sets *counts if the time must be reported to raft_index_spend().
 */
static int
time_limit(Relation table, Relation index, bool *counts)
{
	*counts = false;
	if (!raft_index_can_wait(index) ||
		(!raft_is_applier() && !raft_index_calls_functions(RelationGetRelid(index), NULL)))
		return 0;
	if (RelationGetNumberOfBlocks(table) == 0)
		return raft_index_function_timeout_ms;
	if (!raft_is_applier() || raft_index_table_is_large(table) || !raft_index_spend(0))
		return -1;
	*counts = true;
	return raft_threshold(BUDGET_MS) - (int) (spent.time / 1000);
}

/*
 * Returns true if the build of an index runs nobody's code but PostgreSQL's, and reads no row, so that it
 * needs no subtransaction.  raft_btree_initialize() calls only the "equalimage" support functions.  These
 * may load the locale of a collation, which this server might not have.
 */
static bool
is_trivial(Relation table, Relation index)
{
	bool		result = is_empty_btree(table, index);

	for (int key = 1; result && key <= IndexRelationGetNumberOfKeyAttributes(index); key++)
	{
		Oid			collation = index->rd_indcollation[key - 1];

		result = index_getprocid(index, key, BTEQUALIMAGE_PROC) < FirstNormalObjectId &&
			(!OidIsValid(collation) || collation == DEFAULT_COLLATION_OID || collation == C_COLLATION_OID);
	}
	return result;
}

void
raft_index_provide(Relation table, Oid oid)
{
	Relation	index = index_open(oid, RowExclusiveLock);
	bool		can_wait = raft_index_can_wait(index);
	bool		cannot_fail = is_trivial(table, index);
	bool		counts;
	int			limit_ms = time_limit(table, index, &counts);
	RaftTime	start = raft_now();

	index_close(index, NoLock);
	if (cannot_fail)
	{
		build_index(&(Build) {table, oid, 0, false});
		raft_index_mark_built(oid);
	}
	else if (limit_ms < 0)
		raft_unbuilt_begin(oid);
	else
		(void) try_build(table, oid, limit_ms, can_wait);
	if (counts)
		(void) raft_index_spend(raft_now() - start);
}

bool
raft_index_fill_ahead(Relation table, Relation index, bool is_urgent)
{
	bool		counts = false;
	int			limit_ms = is_urgent ? 0 : time_limit(table, index, &counts);
	RaftTime	start = raft_now();

	if (limit_ms < 0 || RelationGetNumberOfBlocks(index) > 0)
		return false;
	PG_TRY();
	{
		build_index(&(Build) {table, RelationGetRelid(index), limit_ms, true});
	}
	PG_FINALLY();
	{
		if (counts)
			(void) raft_index_spend(raft_now() - start);
	}
	PG_END_TRY();
	return true;
}

void
raft_indexes_provide(Relation table)
{
	List	   *fallible = NIL;

	foreach_oid(oid, RelationGetIndexList(table))
	{
		Relation	index = index_open(oid, RowExclusiveLock);

		if (index->rd_index->indisvalid ? raft_index_may_fail(index) && raft_index_can_wait(index) :
			raft_is_unbuilt(oid))
		{
			fallible = lappend_oid(fallible, oid);
			raft_index_set_flags(oid, RAFT_FLAGS_OFF);
		}
		index_close(index, NoLock);
	}
	raft_storage_index(table);	/* builds the indexes that still have indisready set */
	foreach_oid(index, fallible)
		raft_index_provide(table, index);
}
