/*-------------------------------------------------------------------------
 *
 * compat.h
 *	  Macros and inline functions that hide differences between PostgreSQL's major versions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMPAT_H
#define RAFT_COMPAT_H

#include "postgres.h"

#include "catalog/pg_class_d.h"
#include "nodes/parsenodes.h"
#include "storage/buf.h"
#include "storage/lockdefs.h"
#include "storage/smgr.h"
#include "utils/wait_event.h"

#if PG_VERSION_NUM >= 160000
#include "nodes/queryjumble.h"	/* CleanQuerytext() */
#include "varatt.h"
#else
#include "utils/queryjumble.h"
#endif

#if PG_VERSION_NUM < 150000
#error "raft_pg needs PostgreSQL 15 or later"
#endif

/* Without this lock, our updates of pg_class and pg_database could undo an in-place update. */
#ifndef InplaceUpdateTupleLock
#error "raft_pg needs a minor release of PostgreSQL from November 2024 or later (15.9, 16.5, 17.1)"
#endif

/*
 * The library exports only what PostgreSQL looks up in it, because a library
 * loaded earlier could define any other name as well.  The Makefile hides all symbols by default.
 * Since PostgreSQL 16, PGDLLEXPORT makes a symbol visible, and PG_FUNCTION_INFO_V1 applies it to
 * the function; in 15 it is empty.  Declare each SQL-callable function with RAFT_SQL_FUNCTION.
 */
#if PG_VERSION_NUM < 160000
#undef PGDLLEXPORT
#define PGDLLEXPORT __attribute__((visibility("default")))
#endif
#define RAFT_SQL_FUNCTION(name) \
extern PGDLLEXPORT Datum name(PG_FUNCTION_ARGS); \
PG_FUNCTION_INFO_V1(name)

/*
 * foreach_ptr() and its siblings loop over a list and declare a variable for the element.
 * PostgreSQL has them since 17; we define them for earlier versions.  The two outer loops run once,
 * and only give the variable its scope.  foreach_delete_current() still needs foreach().
 */
#if PG_VERSION_NUM < 170000
#define raft_foreach(type, var, list, element) \
	for (bool var##__once = true; var##__once;) \
		for (type var = 0; var##__once; var##__once = false) \
			for (ForEachState var##__state = {(list), 0}; \
				 var##__state.i < list_length(var##__state.l) && \
				 (var = element(var##__state.l, var##__state.i), true); var##__state.i++)
#define foreach_ptr(type, var, list)	raft_foreach(type *, var, list, list_nth)
#define foreach_node(type, var, list)	raft_foreach(type *, var, list, list_nth)
#define foreach_oid(var, list)			raft_foreach(Oid, var, list, list_nth_oid)
#define foreach_int(var, list)			raft_foreach(int, var, list, list_nth_int)
#endif

/*
 * PostgreSQL 15 declares a walker as "bool (*walker) ()", which in C23 takes no arguments.  So we
 * cast ours, as the macros of these names do since 16.
 */
#if PG_VERSION_NUM < 160000
#include "nodes/nodeFuncs.h"
#define expression_tree_walker(node, walker, context) \
	expression_tree_walker(node, (bool (*) ()) (pg_funcptr_t) (walker), context)
#define expression_tree_mutator(node, mutator, context) \
	expression_tree_mutator(node, (Node *(*) ()) (pg_funcptr_t) (mutator), context)
#define query_tree_walker(query, walker, context, flags) \
	query_tree_walker(query, (bool (*) ()) (pg_funcptr_t) (walker), context, flags)
#define planstate_tree_walker(node, walker, context) \
	planstate_tree_walker(node, (bool (*) ()) (pg_funcptr_t) (walker), context)
#endif

/*
 * RaftRelFile identifies a relation's file.  PostgreSQL 16 renamed RelFileNode to RelFileLocator.
 */
#if PG_VERSION_NUM >= 160000
#include "storage/relfilelocator.h"
#include "utils/relfilenumbermap.h"
typedef RelFileLocator RaftRelFile;
#define raft_rel_file(relation)		((relation)->rd_locator)
#define raft_rel_file_database(file)	((file).dbOid)
#define raft_rel_file_tablespace(file)	((file).spcOid)
#define raft_rel_file_number(file)	((file).relNumber)
#define raft_rel_file_relation(file)	RelidByRelfilenumber((file).spcOid, (file).relNumber)
#define raft_mapped_file_number		RelationMapOidToFilenumberForDatabase
#else
#include "storage/relfilenode.h"
#include "utils/relfilenodemap.h"
typedef RelFileNode RaftRelFile;
#define raft_rel_file(relation)		((relation)->rd_node)
#define raft_rel_file_database(file)	((file).dbNode)
#define raft_rel_file_tablespace(file)	((file).spcNode)
#define raft_rel_file_number(file)	((file).relNode)
#define raft_rel_file_relation(file)	RelidByRelfilenode((file).spcNode, (file).relNode)
#define raft_mapped_file_number		RelationMapOidToFilenodeForDatabase
#endif

/* Returns the array of all GUC records, and stores its length.  Needs utils/guc_tables.h. */
#if PG_VERSION_NUM >= 160000
#define raft_guc_variables(n)	get_guc_variables(n)
#else
#define raft_guc_variables(n)	(*(n) = GetNumConfigOptions(), get_guc_variables())
#endif

/* Returns the LocalPgBackendStatus with a number from 1 to pgstat_fetch_stat_numbackends(). */
#if PG_VERSION_NUM >= 160000
#define raft_backend_status(number)	pgstat_get_local_beentry_by_index(number)
#else
#define raft_backend_status(number)	pgstat_fetch_stat_local_beentry(number)
#endif

/* The value of rd_backend for a relation that is not temporary. */
#if PG_VERSION_NUM >= 170000
#define RAFT_NO_BACKEND		INVALID_PROC_NUMBER
#else
#define RAFT_NO_BACKEND		InvalidBackendId
#endif

/*
 * raft_my_backend_slot() numbers this backend from 0, for arrays with MaxBackends elements.  Up to
 * PostgreSQL 16 backends are numbered by MyBackendId, from 1; since 17 by MyProcNumber, from 0.
 */
#if PG_VERSION_NUM >= 170000
#define raft_my_backend_slot()		((int) MyProcNumber)
#define raft_play_backend(slot)		(MyProcNumber = (slot)) /* for unit tests only */
#else
#define raft_my_backend_slot()		((int) MyBackendId - 1)
#define raft_play_backend(slot)		(MyBackendId = (slot) + 1)
#endif

/* Returns the LocalTransactionId of the current transaction, which is unique in its session. */
#if PG_VERSION_NUM >= 170000
#define raft_my_lxid()				(MyProc->vxid.lxid)
#else
#define raft_my_lxid()				(MyProc->lxid)
#endif

/*
 * Sends a backend the recovery conflict that it would get on a hot standby for holding a lock that
 * the startup process needs.  Its transaction or session then fails.
 */
#if PG_VERSION_NUM >= 190000
#define raft_signal_lock_conflict(proc, pid) \
	((void) SignalRecoveryConflict(proc, pid, RECOVERY_CONFLICT_LOCK))
#else
#define raft_signal_lock_conflict(proc, pid) \
	((void) SendProcSignal(pid, PROCSIG_RECOVERY_CONFLICT_LOCK, -1))
#endif

/*
 * Since PostgreSQL 17 extensions can name their own wait events.  A session that waits for a
 * proposal then wakes up now and then, to report the current phase of its wait: first after
 * RAFT_WAIT_EVENT_LOOK_MS, and then at intervals of up to RAFT_WAIT_EVENT_LOOK_MAX_MS.
 */
#if PG_VERSION_NUM >= 170000
#define raft_wait_event_new(name)	WaitEventExtensionNew(name)
#define RAFT_WAIT_EVENT_LOOK_MS		20
#else
#define raft_wait_event_new(name)	((void) (name), PG_WAIT_EXTENSION)
#define RAFT_WAIT_EVENT_LOOK_MS		0	/* never wake up: all waits show as "Extension" */
#endif
#define RAFT_WAIT_EVENT_LOOK_MAX_MS	1000

/*
 * Creates a WaitEventSet that outlives transactions.  Up to PostgreSQL 16 a set belongs to a memory
 * context; since 17 to a resource owner, or to none.
 */
#if PG_VERSION_NUM >= 170000
#define raft_create_wait_event_set(n_events)	CreateWaitEventSet(NULL, n_events)
#else
#define raft_create_wait_event_set(n_events)	CreateWaitEventSet(TopMemoryContext, n_events)
#endif

/* Returns true if this backend's receive buffer (pqcomm.c) has unread bytes from the client. */
#if PG_VERSION_NUM >= 170000
#define raft_client_bytes_buffered()	(pq_buffer_remaining_data() > 0)
#else
#define raft_client_bytes_buffered()	pq_buffer_has_data()
#endif

/*
 * Returns the size of the server's lock table in bytes, or 0 in PostgreSQL 19, where that table
 * cannot grow into spare shared memory.
 */
#if PG_VERSION_NUM >= 190000
#define raft_lock_table_size()	0
#elif PG_VERSION_NUM >= 180000
#define raft_lock_table_size()	LockManagerShmemSize()
#else
#define raft_lock_table_size()	LockShmemSize()
#endif

/* The arguments with which one signal handler calls another.  PostgreSQL 19 added the second. */
#if PG_VERSION_NUM >= 190000
#define RAFT_SIGNAL_ARGS		postgres_signal_arg, pg_siginfo
#else
#define RAFT_SIGNAL_ARGS		postgres_signal_arg
#endif

/* The parameters of ExecutorRun_hook.  PostgreSQL 18 removed "execute_once". */
#if PG_VERSION_NUM >= 180000
#define RAFT_EXECUTOR_RUN_PARAMS	QueryDesc *query, ScanDirection direction, uint64 count
#define RAFT_EXECUTOR_RUN_ARGS		query, direction, count
#else
#define RAFT_EXECUTOR_RUN_PARAMS \
	QueryDesc *query, ScanDirection direction, uint64 count, bool execute_once
#define RAFT_EXECUTOR_RUN_ARGS		query, direction, count, execute_once
#endif

/* The parameters of planner_hook.  PostgreSQL 19 added the ExplainState. */
#if PG_VERSION_NUM >= 190000
#define RAFT_PLANNER_PARAMS \
	Query *query, const char *text, int options, ParamListInfo params, ExplainState *explain
#define RAFT_PLANNER_ARGS			query, text, options, params, explain
#else
#define RAFT_PLANNER_PARAMS \
	Query *query, const char *text, int options, ParamListInfo params
#define RAFT_PLANNER_ARGS			query, text, options, params
#endif

/*
 * The parameters of ExecutorCheckPerms_hook.  "permissions" is a list of RaftPermissions, which
 * PostgreSQL 16 has moved out of the range table.
 */
#if PG_VERSION_NUM >= 160000
#define RAFT_CHECK_PERMS_PARAMS		List *range_table, List *permissions, bool complain
#define RAFT_CHECK_PERMS_ARGS		range_table, permissions, complain
#define RAFT_CHECK_PERMS_TABLES		range_table
typedef RTEPermissionInfo RaftPermissions;
#else
#define RAFT_CHECK_PERMS_PARAMS		List *permissions, bool complain
#define RAFT_CHECK_PERMS_ARGS		permissions, complain
#define RAFT_CHECK_PERMS_TABLES		permissions
typedef RangeTblEntry RaftPermissions;
#endif

/*
 * The SQLSTATE with which transaction_timeout ends a session.  That setting is new in PostgreSQL
 * 17; before, we substitute the code of pg_terminate_backend(), which ends a session likewise.
 */
#if PG_VERSION_NUM >= 170000
#define RAFT_ERRCODE_TRANSACTION_TIMEOUT	ERRCODE_TRANSACTION_TIMEOUT
#else
#define RAFT_ERRCODE_TRANSACTION_TIMEOUT	ERRCODE_ADMIN_SHUTDOWN
#endif

/* PostgreSQL 18 introduced pg_noreturn, which precedes a function's declaration. */
#ifndef pg_noreturn
#define pg_noreturn _Noreturn
#endif

/* Opens the file of a permanent relation in the storage manager, below the buffer manager. */
#define raft_smgropen(file)			smgropen(file, RAFT_NO_BACKEND)

/*
 * The column of pg_database that has the locale if the provider is not libc.  Up to PostgreSQL 16
 * the only such provider is ICU.
 */
#if PG_VERSION_NUM >= 170000
#define RAFT_DATABASE_LOCALE_COLUMN Anum_pg_database_datlocale
#else
#define RAFT_DATABASE_LOCALE_COLUMN Anum_pg_database_daticulocale
#endif

/* Returns the ICU rules in a row of pg_database.  They exist since PostgreSQL 16. */
#if PG_VERSION_NUM >= 160000
#define raft_database_icu_rules(tuple, isnull) \
	SysCacheGetAttr(DATABASEOID, tuple, Anum_pg_database_daticurules, isnull)
#else
#define raft_database_icu_rules(tuple, isnull)	(*(isnull) = true, (Datum) 0)
#endif

/* The names of the locale's column and, where it exists, of the one for ICU rules. */
#if PG_VERSION_NUM >= 170000
#define RAFT_DATABASE_LOCALE_NAMES	"datlocale, daticurules"
#elif PG_VERSION_NUM >= 160000
#define RAFT_DATABASE_LOCALE_NAMES	"daticulocale, daticurules"
#else
#define RAFT_DATABASE_LOCALE_NAMES	"daticulocale"
#endif

/* Returns the path of the first segment of a relation's main fork, palloc'd. */
#if PG_VERSION_NUM >= 180000
#define raft_rel_path(file)			pstrdup(relpathperm(file, MAIN_FORKNUM).str)
#else
#define raft_rel_path(file)			relpathperm(file, MAIN_FORKNUM)
#endif

/* Extends the main fork with zeroed blocks, from "from" up to but not including "to". */
static inline void
raft_smgr_zeroextend(SMgrRelation smgr, BlockNumber from, BlockNumber to)
{
#if PG_VERSION_NUM >= 160000
	smgrzeroextend(smgr, MAIN_FORKNUM, from, (int) (to - from), false);
#else
	PGAlignedBlock zeroes;

	memset(zeroes.data, 0, BLCKSZ);
	for (BlockNumber block = from; block < to; block++)
		smgrextend(smgr, MAIN_FORKNUM, block, zeroes.data, false);
#endif
}

/* Truncates the main fork to zero blocks. */
static inline void
raft_smgr_empty(SMgrRelation smgr)
{
	ForkNumber	fork = MAIN_FORKNUM;
	BlockNumber length = 0;
#if PG_VERSION_NUM >= 180000
	BlockNumber before = smgrnblocks(smgr, fork);

	smgrtruncate(smgr, &fork, 1, &before, &length);
#else
	smgrtruncate(smgr, &fork, 1, &length);
#endif
}

/* Parts of the table access method interface that changed in PostgreSQL 16 and 17. */
#if PG_VERSION_NUM < 160000
#define relation_set_new_filelocator	relation_set_new_filenode
typedef bool TU_UpdateIndexes;
#endif
#if PG_VERSION_NUM >= 170000
#define RAFT_ANALYZE_BLOCK_ARGS		struct ReadStream *stream
#else
#define RAFT_ANALYZE_BLOCK_ARGS		BlockNumber block, BufferAccessStrategy strategy
#endif

/* Returns the OID of a table's primary key index; InvalidOid if it is missing or deferrable. */
#if PG_VERSION_NUM >= 180000
#define raft_primary_key(relation)	RelationGetPrimaryKeyIndex(relation, false)
#else
#define raft_primary_key(relation)	RelationGetPrimaryKeyIndex(relation)
#endif

/* Parameters of table access method callbacks that PostgreSQL 19 has added, changed or removed. */
#if PG_VERSION_NUM >= 190000
typedef uint32 RaftInsertOptions;
#define RAFT_INDEX_FETCH_ARGS		Relation rel, uint32 flags
#define RAFT_CHANGE_ARGS			CommandId cid, uint32 options
#define RAFT_DELETE_LAST_ARGS		TM_FailureData *tmfd
#define RAFT_CLUSTER_XMIN_ARGS		TransactionId oldest_xmin, Snapshot snapshot
#define RAFT_VACUUM_PARAMS			const VacuumParams *params
#define RAFT_ANALYZE_TUPLE_ARGS		TableScanDesc scan
#else
typedef int RaftInsertOptions;
#define RAFT_INDEX_FETCH_ARGS		Relation rel
#define RAFT_CHANGE_ARGS			CommandId cid
#define RAFT_DELETE_LAST_ARGS		TM_FailureData *tmfd, bool changingPart
#define RAFT_CLUSTER_XMIN_ARGS		TransactionId oldest_xmin
#define RAFT_VACUUM_PARAMS			struct VacuumParams *params
#define RAFT_ANALYZE_TUPLE_ARGS		TableScanDesc scan, TransactionId oldest_xmin
#endif

/* Gives a relation a new, empty file, as TRUNCATE does.  The old one is deleted at commit. */
#if PG_VERSION_NUM >= 160000
#define raft_set_new_file(relation) \
	RelationSetNewRelfilenumber(relation, (relation)->rd_rel->relpersistence)
#else
#define raft_set_new_file(relation) \
	RelationSetNewRelfilenode(relation, (relation)->rd_rel->relpersistence)
#endif

/*
 * Two steps of giving a relation a new file, for callers that do the rest themselves: choosing an
 * unused file number, and telling the relcache that the file is new in this transaction.
 */
#if PG_VERSION_NUM >= 160000
#define raft_new_file_number(space, persistence)	GetNewRelFileNumber(space, NULL, persistence)
#define raft_assume_new_file(relation)	RelationAssumeNewRelfilelocator(relation)
#else
#define raft_new_file_number(space, persistence)	GetNewRelFileNode(space, NULL, persistence)
#define raft_assume_new_file(relation)	RelationAssumeNewRelfilenode(relation)
#endif

/*
 * raft_temp_schema_number() returns the backend number in the name of a temporary schema.
 * raft_lock_is_held() returns true if this process holds the lock in exactly this mode.
 * RAFT_COLLATION_LOCALE_COLUMN is the column of pg_collation for providers other than libc.
 */
#if PG_VERSION_NUM >= 170000
#define raft_temp_schema_number(schema)	GetTempNamespaceProcNumber(schema)
#define raft_lock_is_held(tag, mode)	LockHeldByMe(tag, mode, false)
#define RAFT_COLLATION_LOCALE_COLUMN	Anum_pg_collation_colllocale
#else
#define raft_temp_schema_number(schema)	GetTempNamespaceBackendId(schema)
#define raft_lock_is_held(tag, mode)	LockHeldByMe(tag, mode)
#define RAFT_COLLATION_LOCALE_COLUMN	Anum_pg_collation_colliculocale
#endif

/* Acquires a lock for the transaction, and sets *local to its LOCALLOCK. */
#if PG_VERSION_NUM >= 180000
#define raft_lock_acquire_local(tag, mode, local) \
	LockAcquireExtended(tag, mode, false, false, true, local, false)
#else
#define raft_lock_acquire_local(tag, mode, local) \
	LockAcquireExtended(tag, mode, false, false, true, local)
#endif

/*
 * Invalidates what logical decoding has cached about a relation, or about all for InvalidOid.
 * Before PostgreSQL 18, which added an invalidation message for that purpose, this does nothing.
 */
#if PG_VERSION_NUM >= 180000
#define raft_invalidate_decoding(oid)	CacheInvalidateRelSync(oid)
#else
#define raft_invalidate_decoding(oid)	((void) (oid))
#endif

/*
 * The OIDs of pg_logical_emit_message() and pg_get_publication_tables(), which stay the same in all
 * versions, whereas their names in fmgroids.h change with their arguments. raft_log_message()
 * writes a transactional logical message; PostgreSQL 17 added an argument.
 */
#define RAFT_F_EMIT_TEXT			3577
#define RAFT_F_EMIT_BYTEA			3578
#define RAFT_F_PUBLICATION_TABLES	6119
#if PG_VERSION_NUM >= 170000
#define raft_log_message(prefix, data, size)	LogLogicalMessage(prefix, data, size, true, false)
#else
#define raft_log_message(prefix, data, size)	LogLogicalMessage(prefix, data, size, true)
#endif

/* Returns the historic snapshot of a snapshot builder.  PostgreSQL 15 has an unused argument. */
#if PG_VERSION_NUM >= 160000
#define raft_decoding_snapshot(builder)	SnapBuildGetOrBuildSnapshot(builder)
#else
#define raft_decoding_snapshot(builder)	SnapBuildGetOrBuildSnapshot(builder, InvalidTransactionId)
#endif

/* Returns true if the current transaction has given an existing relation a new file. */
#if PG_VERSION_NUM >= 160000
#define raft_has_new_file(relation) \
	((relation)->rd_firstRelfilelocatorSubid != InvalidSubTransactionId)
#else
#define raft_has_new_file(relation) \
	((relation)->rd_firstRelfilenodeSubid != InvalidSubTransactionId)
#endif

/* True if a HOT update may change the columns of this index. */
#if PG_VERSION_NUM >= 160000
#define raft_index_summarizes(index)	((index)->rd_indam->amsummarizing)
#else
#define raft_index_summarizes(index)	false
#endif

/* Builds an existing index into its new file, as REINDEX does, without parallel workers. */
#if PG_VERSION_NUM >= 190000
#define raft_index_build(table, index, info)	index_build(table, index, info, true, false, true)
#else
#define raft_index_build(table, index, info)	index_build(table, index, info, true, false)
#endif

/*
 * Begins an index scan without ordering operators.  PostgreSQL 18 and 19 each added an argument to
 * index_beginscan().
 */
#if PG_VERSION_NUM >= 190000
#define raft_index_beginscan(table, index, snapshot, n_keys) \
	index_beginscan(table, index, snapshot, NULL, n_keys, 0, SO_NONE)
#elif PG_VERSION_NUM >= 180000
#define raft_index_beginscan(table, index, snapshot, n_keys) \
	index_beginscan(table, index, snapshot, NULL, n_keys, 0)
#else
#define raft_index_beginscan(table, index, snapshot, n_keys) \
	index_beginscan(table, index, snapshot, n_keys, 0)
#endif

/*
 * Inserts the index entries for a new row, or for the new version of a row.  Returns the OIDs of
 * the indexes whose constraint the row may violate, instead of raising an error.  "which" is the
 * TU_UpdateIndexes of an update: since PostgreSQL 16 it can select only summarizing indexes, such
 * as BRIN.
 */
#if PG_VERSION_NUM >= 190000
#define raft_insert_index_tuples(result, slot, estate, is_update, which) \
	ExecInsertIndexTuples(result, estate, \
						  EIIT_NO_DUPE_ERROR | ((is_update) ? EIIT_IS_UPDATE : 0) | \
						  ((which) == TU_Summarizing ? EIIT_ONLY_SUMMARIZING : 0), \
						  slot, NIL, NULL)
#elif PG_VERSION_NUM >= 160000
#define raft_insert_index_tuples(result, slot, estate, is_update, which) \
	ExecInsertIndexTuples(result, slot, estate, is_update, true, NULL, NIL, \
						  (which) == TU_Summarizing)
#else
#define raft_insert_index_tuples(result, slot, estate, is_update, which) \
	ExecInsertIndexTuples(result, slot, estate, is_update, true, NULL, NIL)
#define TU_None		false
#define TU_All		true
#endif

/*
 * raft_is_virtual() returns true for a virtual generated column, which is not stored.
 * raft_has_no_nulls() returns true if column i, from 0, has a valid NOT NULL constraint.  Both
 * matter since PostgreSQL 18, where NOT NULL can be NOT VALID, so that older rows may have nulls.
 */
#if PG_VERSION_NUM >= 180000
#define raft_is_virtual(column)		((column)->attgenerated == ATTRIBUTE_GENERATED_VIRTUAL)
#define raft_has_no_nulls(descriptor, i) \
	(TupleDescCompactAttr(descriptor, i)->attnullability == ATTNULLABLE_VALID)
#else
#define raft_is_virtual(column)		false
#define raft_has_no_nulls(descriptor, i)	(TupleDescAttr(descriptor, i)->attnotnull)
#endif

/*
 * Returns the root of a B-tree, locked for reading, or InvalidBuffer if it is empty.  PostgreSQL 16
 * added an argument for writers.  It also let some indexes allow HOT updates of their columns.
 */
#if PG_VERSION_NUM >= 160000
#define raft_btree_root(index)	_bt_getroot(index, NULL, BT_READ)
#else
#define raft_btree_root(index)	_bt_getroot(index, BT_READ)
#define INDEX_ATTR_BITMAP_HOT_BLOCKING	INDEX_ATTR_BITMAP_ALL
#endif

/* Begins a sequential scan without scan keys. */
#if PG_VERSION_NUM >= 190000
#define raft_beginscan(rel, snapshot)	table_beginscan(rel, snapshot, 0, NULL, SO_NONE)
#else
#define raft_beginscan(rel, snapshot)	table_beginscan(rel, snapshot, 0, NULL)
#endif

/*
 * Prunes a heap page if that is worthwhile.  PostgreSQL 19 also needs a buffer for the visibility
 * map.
 */
#if PG_VERSION_NUM >= 190000
#define raft_prune_page(rel, buffer) \
	do { \
		Buffer		raft_map = InvalidBuffer; \
		heap_page_prune_opt(rel, buffer, &raft_map, false); \
		if (BufferIsValid(raft_map)) \
			ReleaseBuffer(raft_map); \
	} while (0)
#else
#define raft_prune_page(rel, buffer)	heap_page_prune_opt(rel, buffer)
#endif

/* Checks of ownership and privileges.  Since PostgreSQL 16 one function serves all catalogs. */
#if PG_VERSION_NUM >= 160000
#define raft_function_ownercheck(oid, role) \
	object_ownercheck(ProcedureRelationId, oid, role)
#define raft_table_ownercheck(oid, role)	object_ownercheck(RelationRelationId, oid, role)
#define raft_schema_ownercheck(oid, role)	object_ownercheck(NamespaceRelationId, oid, role)
#define raft_function_aclcheck(oid, role, mode) \
	object_aclcheck(ProcedureRelationId, oid, role, mode)
#define raft_schema_aclcheck(oid, role, mode) object_aclcheck(NamespaceRelationId, oid, role, mode)
#define raft_database_aclcheck(oid, role, mode) object_aclcheck(DatabaseRelationId, oid, role, mode)
#else
#define raft_function_ownercheck(oid, role)	pg_proc_ownercheck(oid, role)
#define raft_table_ownercheck(oid, role)	pg_class_ownercheck(oid, role)
#define raft_schema_ownercheck(oid, role)	pg_namespace_ownercheck(oid, role)
#define raft_function_aclcheck(oid, role, mode)	pg_proc_aclcheck(oid, role, mode)
#define raft_schema_aclcheck(oid, role, mode)	pg_namespace_aclcheck(oid, role, mode)
#define raft_database_aclcheck(oid, role, mode)	pg_database_aclcheck(oid, role, mode)
#endif

/*
 * The options INHERIT and SET of a row of pg_auth_members.  Since PostgreSQL 16 a membership has
 * these options and an OID, and depends on its grantor.  In PostgreSQL 15 the member's rolinherit
 * decides about INHERIT, and SET is always allowed.
 */
#if PG_VERSION_NUM >= 160000
#define RAFT_HAS_GRANT_OPTIONS					1
#define raft_membership_inherits(form, member)	((form)->inherit_option)
#define raft_membership_sets(form)				((form)->set_option)
#else
#define RAFT_HAS_GRANT_OPTIONS					0
#define raft_membership_inherits(form, member)	((member)->rolinherit)
#define raft_membership_sets(form)				true
#endif

/*
 * Returns true if the current user may vacuum the table, and warns if not.  Since PostgreSQL 17 the
 * MAINTAIN privilege is enough.
 */
#if PG_VERSION_NUM >= 170000
#define raft_may_vacuum(oid, form) \
	vacuum_is_permitted_for_relation(oid, form, VACOPT_VACUUM)
#else
#define raft_may_vacuum(oid, form)	vacuum_is_relation_owner(oid, form, VACOPT_VACUUM)
#endif

/*
 * Returns true if the role may analyze the table as its owner or, since PostgreSQL 17, by the
 * MAINTAIN privilege.  The database's owner may do so too, which is not checked here.
 */
#if PG_VERSION_NUM >= 170000
#define raft_may_maintain(oid, role)	(pg_class_aclcheck(oid, role, ACL_MAINTAIN) == ACLCHECK_OK)
#else
#define raft_may_maintain(oid, role)	raft_table_ownercheck(oid, role)
#endif

/* The parse node of CLUSTER, which is a form of REPACK since PostgreSQL 19. */
#if PG_VERSION_NUM >= 190000
#define T_RaftClusterStmt	T_RepackStmt
typedef RepackStmt RaftClusterStmt;
#else
#define T_RaftClusterStmt	T_ClusterStmt
typedef ClusterStmt RaftClusterStmt;
#endif

/*
 * Returns true if the statement is a REPACK (new in PostgreSQL 19) of all tables, without USING
 * INDEX.  For any REPACK, stores its list of options.
 */
static inline bool
raft_is_repack_of_all(Node *statement, List **options)
{
#if PG_VERSION_NUM >= 190000
	if (IsA(statement, RepackStmt))
	{
		RepackStmt *repack = (RepackStmt *) statement;

		*options = repack->params;
		return repack->relation == NULL && !repack->usingindex;
	}
#endif
	return false;
}

/* Returns the table that a REPACK names, and stores its options.  Otherwise returns NULL. */
static inline RangeVar *
raft_repacked_table(Node *statement, List **options)
{
#if PG_VERSION_NUM >= 190000
	if (IsA(statement, RepackStmt) && ((RepackStmt *) statement)->relation != NULL)
	{
		*options = ((RepackStmt *) statement)->params;
		return ((RepackStmt *) statement)->relation->relation;
	}
#endif
	return NULL;
}

/* Returns the table that a RaftClusterStmt names; NULL if it names none, or is a REPACK. */
static inline RangeVar *
raft_clustered_table(Node *statement)
{
#if PG_VERSION_NUM >= 190000
	RepackStmt *repack = (RepackStmt *) statement;

	return repack->command == REPACK_COMMAND_CLUSTER && repack->relation != NULL ?
		repack->relation->relation : NULL;
#else
	return ((ClusterStmt *) statement)->relation;
#endif
}

/* Returns the OID of the relation to which a PgStat_TableStatus belongs. */
#if PG_VERSION_NUM >= 160000
#define raft_counted_relation(status)	((status)->id)
#else
#define raft_counted_relation(status)	((status)->t_id)
#endif

/* The OID of type regdatabase, which is new in PostgreSQL 19; InvalidOid before. */
#if PG_VERSION_NUM >= 190000
#define RAFT_REGDATABASEOID		REGDATABASEOID
#else
#define RAFT_REGDATABASEOID		InvalidOid
#endif

/* The struct in shared memory that has the server's counters of OIDs and transaction ids. */
#if PG_VERSION_NUM >= 170000
#define raft_counters	TransamVariables
#else
#define raft_counters	ShmemVariableCache
#endif

/*
 * Positions a WAL reader at an LSN where a record has ended.  If that is a page boundary, we skip
 * the next page's header, as an assertion in PostgreSQL 15 demands.  Needs access/xlog_internal.h.
 */
#define raft_begin_wal_read(reader, lsn) \
	XLogBeginRead(reader, (lsn) + ((lsn) % XLOG_BLCKSZ != 0 ? 0 : \
								   (lsn) % wal_segment_size != 0 ? SizeOfXLogShortPHD : \
								   SizeOfXLogLongPHD))

/* PostgreSQL 17 removed old_snapshot_threshold, and this error code with it. */
#ifndef ERRCODE_SNAPSHOT_TOO_OLD
#define ERRCODE_SNAPSHOT_TOO_OLD	MAKE_SQLSTATE('7', '2', '0', '0', '0')
#endif

/* The replication origin of this session, and the remote LSN and time that its commit will record. */
#if PG_VERSION_NUM >= 190000
#define raft_session_origin			(replorigin_xact_state.origin)
#define raft_session_origin_lsn		(replorigin_xact_state.origin_lsn)
#define raft_session_origin_time	(replorigin_xact_state.origin_timestamp)
#else
#define raft_session_origin			replorigin_session_origin
#define raft_session_origin_lsn		replorigin_session_origin_lsn
#define raft_session_origin_time	replorigin_session_origin_timestamp
#endif
#define raft_origin_is_set() (raft_session_origin != 0 && raft_session_origin != DoNotReplicateId)

/* Lists the running workers of a subscription.  The caller holds LogicalRepWorkerLock. */
#if PG_VERSION_NUM >= 180000
#define raft_running_logicalrep_workers(oid) logicalrep_workers_find(oid, true, false)
#else
#define raft_running_logicalrep_workers(oid) logicalrep_workers_find(oid, true)
#endif

/* The arguments of walrcv_create_slot() that follow the slot's name. */
#if PG_VERSION_NUM >= 170000
#define RAFT_CREATE_SLOT_PARAMS \
	bool temporary, bool two_phase, bool failover, CRSSnapshotAction action, XLogRecPtr *lsn
#define RAFT_CREATE_SLOT_ARGS	temporary, two_phase, failover, action, lsn
#else
#define RAFT_CREATE_SLOT_PARAMS bool temporary, bool two_phase, CRSSnapshotAction action, XLogRecPtr *lsn
#define RAFT_CREATE_SLOT_ARGS	temporary, two_phase, action, lsn
#endif

/* The number of reserved connections that this role, which is no superuser, must leave free. */
#if PG_VERSION_NUM >= 160000
#define raft_connections_denied_to(role) (SuperuserReservedConnections + \
	(has_privs_of_role(role, ROLE_PG_USE_RESERVED_CONNECTIONS) ? 0 : ReservedConnections))
#else
#define raft_connections_denied_to(role) ReservedBackends
#endif

/* These create a logical slot, acquire one even if it is invalid, and read a ReplicationSlot. */
#if PG_VERSION_NUM >= 190000
#define raft_replication_slot_create(name, kind) \
	ReplicationSlotCreate(name, true, kind, false, false, false, false)
#elif PG_VERSION_NUM >= 170000
#define raft_replication_slot_create(name, kind) \
	ReplicationSlotCreate(name, true, kind, false, false, false)
#else
#define raft_replication_slot_create(name, kind)	ReplicationSlotCreate(name, true, kind, false)
#endif
#if PG_VERSION_NUM >= 180000
#define raft_replication_slot_acquire(name, nowait) ReplicationSlotAcquire(name, nowait, false)
#else
#define raft_replication_slot_acquire(name, nowait) ReplicationSlotAcquire(name, nowait)
#endif
#if PG_VERSION_NUM >= 160000
#define raft_replication_slot_is_invalid(slot)	((slot)->data.invalidated != RS_INVAL_NONE)
#else
#define raft_replication_slot_is_invalid(slot)	((slot)->data.invalidated_at != InvalidXLogRecPtr)
#endif

/*
 * PostgreSQL 19 knows a slot's process by its number, and also decodes for REPACK.  It allows
 * logical slots with wal_level = replica too, but write sets have events only with logical.
 */
#if PG_VERSION_NUM >= 190000
#define raft_replication_slot_pid(slot) \
	((slot)->active_proc == INVALID_PROC_NUMBER ? 0 : GetPGProcByNumber((slot)->active_proc)->pid)
#define raft_check_decoding_requirements() \
	do { \
		if (wal_level < WAL_LEVEL_LOGICAL) \
			ereport(ERROR, (errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE), \
							errmsg("the slots of a Raft group require \"wal_level\" = \"logical\""), \
							errdetail("Otherwise followers get only the net effect of a transaction."), \
							errhint("Set it with raft_alter_system(), and restart the servers."))); \
		CheckLogicalDecodingRequirements(false); \
	} while (0)
#define raft_create_init_decoding_context(plugin, has_snapshot, wal) \
	CreateInitDecodingContext(plugin, NIL, has_snapshot, false, InvalidXLogRecPtr, wal, NULL, NULL, NULL)
#else
#define raft_replication_slot_pid(slot)		((slot)->active_pid)
#define raft_check_decoding_requirements()	CheckLogicalDecodingRequirements()
#define raft_create_init_decoding_context(plugin, has_snapshot, wal) \
	CreateInitDecodingContext(plugin, NIL, has_snapshot, InvalidXLogRecPtr, wal, NULL, NULL, NULL)
#endif

/* The type of the timeline in IDENTIFY_SYSTEM, and the slot of ALTER_REPLICATION_SLOT. */
#define RAFT_TIMELINE_TYPE	(PG_VERSION_NUM >= 160000 ? INT8OID : INT4OID)
#if PG_VERSION_NUM >= 170000
#define raft_altered_slot_name(command)	(castNode(AlterReplicationSlotCmd, command)->slotname)
#else
#define raft_altered_slot_name(command)	""
#endif

/* The type by which a SyscacheCallbackFunction is told its cache. */
#if PG_VERSION_NUM >= 190000
#define RaftSysCacheId SysCacheIdentifier
#else
#define RaftSysCacheId int
#endif

/* PostgreSQL 19 has renamed this flag of RequestCheckpoint(). */
#if PG_VERSION_NUM < 190000
#define CHECKPOINT_FAST	CHECKPOINT_IMMEDIATE
#endif

#endif							/* RAFT_COMPAT_H */
