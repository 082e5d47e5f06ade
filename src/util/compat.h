/*-------------------------------------------------------------------------
 *
 * compat.h
 *	  Every difference between the PostgreSQL versions that raft_pg supports.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMPAT_H
#define RAFT_COMPAT_H

#include "postgres.h"

#include "catalog/pg_class_d.h"
#include "nodes/parsenodes.h"
#include "storage/buf.h"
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

/*
 * The library exports only what PostgreSQL looks up in it, because a library loaded earlier could
 * define any other name as well.  The Makefile hides all symbols by default.  Since 16, PGDLLEXPORT
 * makes a symbol visible, and PG_FUNCTION_INFO_V1 applies it to the function; in 15 it is empty.
 */
#if PG_VERSION_NUM < 160000
#undef PGDLLEXPORT
#define PGDLLEXPORT __attribute__((visibility("default")))
#endif
#define RAFT_SQL_FUNCTION(name) \
extern PGDLLEXPORT Datum name(PG_FUNCTION_ARGS); \
PG_FUNCTION_INFO_V1(name)

/*
 * Loops over a list that declare a variable for the element, as 17 has them.  The outer loops run
 * once, and only give the variable its scope.  foreach_delete_current() still needs foreach().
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

/* 16 renamed the physical identity of a relation. */
#if PG_VERSION_NUM >= 160000
#include "storage/relfilelocator.h"
#include "utils/relfilenumbermap.h"
typedef RelFileLocator RaftRelFile;
#define raft_rel_file(relation)		((relation)->rd_locator)
#define raft_rel_file_database(file)	((file).dbOid)
#define raft_rel_file_tablespace(file)	((file).spcOid)
#define raft_rel_file_number(file)	((file).relNumber)
#define raft_rel_file_relation(file)	RelidByRelfilenumber((file).spcOid, (file).relNumber)
#else
#include "storage/relfilenode.h"
#include "utils/relfilenodemap.h"
typedef RelFileNode RaftRelFile;
#define raft_rel_file(relation)		((relation)->rd_node)
#define raft_rel_file_database(file)	((file).dbNode)
#define raft_rel_file_tablespace(file)	((file).spcNode)
#define raft_rel_file_number(file)	((file).relNode)
#define raft_rel_file_relation(file)	RelidByRelfilenode((file).spcNode, (file).relNode)
#endif

/* All settings, and their number; for files that include utils/guc_tables.h. */
#if PG_VERSION_NUM >= 160000
#define raft_guc_variables(n)	get_guc_variables(n)
#else
#define raft_guc_variables(n)	(*(n) = GetNumConfigOptions(), get_guc_variables())
#endif

/* The owner of a file that is not temporary. */
#if PG_VERSION_NUM >= 170000
#define RAFT_NO_BACKEND		INVALID_PROC_NUMBER
#else
#define RAFT_NO_BACKEND		InvalidBackendId
#endif

/* Up to 16 backends are numbered by MyBackendId, from 1; since 17 by MyProcNumber, from 0. */
#if PG_VERSION_NUM >= 170000
#define raft_my_backend_slot()		((int) MyProcNumber)
#define raft_play_backend(slot)		(MyProcNumber = (slot)) /* tests play another backend */
#else
#define raft_my_backend_slot()		((int) MyBackendId - 1)
#define raft_play_backend(slot)		(MyBackendId = (slot) + 1)
#endif

/* The local id of the current transaction, unique within its session. */
#if PG_VERSION_NUM >= 170000
#define raft_my_lxid()				(MyProc->vxid.lxid)
#else
#define raft_my_lxid()				(MyProc->lxid)
#endif

/* Makes a backend fail as one does that blocks the startup process of a standby with a lock. */
#if PG_VERSION_NUM >= 190000
#define raft_signal_lock_conflict(proc, pid) \
	((void) SignalRecoveryConflict(proc, pid, RECOVERY_CONFLICT_LOCK))
#else
#define raft_signal_lock_conflict(proc, pid) \
	((void) SendProcSignal(pid, PROCSIG_RECOVERY_CONFLICT_LOCK, -1))
#endif

/* Since 17 extensions can name their own wait events. */
#if PG_VERSION_NUM >= 170000
#define raft_wait_event_new(name)	WaitEventExtensionNew(name)
#define RAFT_WAIT_EVENT_LOOK_MS		20	/* first check for a changed wait event .. */
#else
#define raft_wait_event_new(name)	((void) (name), PG_WAIT_EXTENSION)
#define RAFT_WAIT_EVENT_LOOK_MS		0	/* there is only one */
#endif
#define RAFT_WAIT_EVENT_LOOK_MAX_MS	1000	/* .. and the longest interval */

/* Up to 16 a WaitEventSet belongs to a memory context; since 17 to a resource owner, or none. */
#if PG_VERSION_NUM >= 170000
#define raft_create_wait_event_set(n_events)	CreateWaitEventSet(NULL, n_events)
#else
#define raft_create_wait_event_set(n_events)	CreateWaitEventSet(TopMemoryContext, n_events)
#endif

/* Has the backend received bytes from the client that it has not yet read? */
#if PG_VERSION_NUM >= 170000
#define raft_client_bytes_buffered()	(pq_buffer_remaining_data() > 0)
#else
#define raft_client_bytes_buffered()	pq_buffer_has_data()
#endif

/* The bytes of the server's lock table, if that can grow: in 19 it cannot. */
#if PG_VERSION_NUM >= 190000
#define raft_lock_table_size()	0
#elif PG_VERSION_NUM >= 180000
#define raft_lock_table_size()	LockManagerShmemSize()
#else
#define raft_lock_table_size()	LockShmemSize()
#endif

/* 18 removed "execute_once" from ExecutorRun(). */
#if PG_VERSION_NUM >= 180000
#define RAFT_EXECUTOR_RUN_PARAMS	QueryDesc *query, ScanDirection direction, uint64 count
#define RAFT_EXECUTOR_RUN_ARGS		query, direction, count
#else
#define RAFT_EXECUTOR_RUN_PARAMS \
	QueryDesc *query, ScanDirection direction, uint64 count, bool execute_once
#define RAFT_EXECUTOR_RUN_ARGS		query, direction, count, execute_once
#endif

/* 19 tells the planner about EXPLAIN. */
#if PG_VERSION_NUM >= 190000
#define RAFT_PLANNER_PARAMS \
	Query *query, const char *text, int options, ParamListInfo params, ExplainState *explain
#define RAFT_PLANNER_ARGS			query, text, options, params, explain
#else
#define RAFT_PLANNER_PARAMS \
	Query *query, const char *text, int options, ParamListInfo params
#define RAFT_PLANNER_ARGS			query, text, options, params
#endif

/* Since 16 the permissions to check are separate from the range table. */
#if PG_VERSION_NUM >= 160000
#define RAFT_CHECK_PERMS_PARAMS		List *range_table, List *permissions, bool complain
#define RAFT_CHECK_PERMS_ARGS		range_table, permissions, complain
#define RaftPermissions				RTEPermissionInfo
#else
#define RAFT_CHECK_PERMS_PARAMS		List *permissions, bool complain
#define RAFT_CHECK_PERMS_ARGS		permissions, complain
#define RaftPermissions				RangeTblEntry
#endif

/* transaction_timeout, new in 17, ends the session as pg_terminate_backend() does. */
#if PG_VERSION_NUM >= 170000
#define RAFT_ERRCODE_TRANSACTION_TIMEOUT	ERRCODE_TRANSACTION_TIMEOUT
#else
#define RAFT_ERRCODE_TRANSACTION_TIMEOUT	ERRCODE_ADMIN_SHUTDOWN
#endif

/* 18 introduced pg_noreturn, which precedes the declaration. */
#ifndef pg_noreturn
#define pg_noreturn _Noreturn
#endif

/* Access to a relation's files, below the buffer manager. */
#if PG_VERSION_NUM >= 170000
#define raft_smgropen(file)			smgropen(file, INVALID_PROC_NUMBER)
#else
#define raft_smgropen(file)			smgropen(file, InvalidBackendId)
#endif

/* The locale of a database whose provider is not libc; up to 16 that can only be ICU. */
#if PG_VERSION_NUM >= 170000
#define RAFT_DATABASE_LOCALE_COLUMN Anum_pg_database_datlocale
#else
#define RAFT_DATABASE_LOCALE_COLUMN Anum_pg_database_daticulocale
#endif

/* Path of the main fork's first file, palloc'd. */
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

/* Parts of the table access method interface that changed in 16 and 17. */
#if PG_VERSION_NUM < 160000
#define relation_set_new_filelocator	relation_set_new_filenode
typedef bool TU_UpdateIndexes;
#endif
#if PG_VERSION_NUM >= 170000
#define RAFT_ANALYZE_BLOCK_ARGS		struct ReadStream *stream
#else
#define RAFT_ANALYZE_BLOCK_ARGS		BlockNumber block, BufferAccessStrategy strategy
#endif

/* Since 18 the caller says whether a deferrable primary key counts. */
#if PG_VERSION_NUM >= 180000
#define raft_primary_key(relation)	RelationGetPrimaryKeyIndex(relation, false)
#else
#define raft_primary_key(relation)	RelationGetPrimaryKeyIndex(relation)
#endif

/* 19 added an options argument to several callbacks, and removed other arguments. */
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

/* A new, empty file for a relation of this transaction; the old one is deleted at commit. */
#if PG_VERSION_NUM >= 160000
#define raft_set_new_file(relation) \
	RelationSetNewRelfilenumber(relation, (relation)->rd_rel->relpersistence)
#else
#define raft_set_new_file(relation) \
	RelationSetNewRelfilenode(relation, (relation)->rd_rel->relpersistence)
#endif

/* The parts of that: an unused number, and telling the relcache that the file is new. */
#if PG_VERSION_NUM >= 160000
#define raft_new_file_number(space, persistence)	GetNewRelFileNumber(space, NULL, persistence)
#define raft_assume_new_file(relation)	RelationAssumeNewRelfilelocator(relation)
#else
#define raft_new_file_number(space, persistence)	GetNewRelFileNode(space, NULL, persistence)
#define raft_assume_new_file(relation)	RelationAssumeNewRelfilenode(relation)
#endif

/* The number in the name of a temporary schema; do we hold a lock in exactly this mode? */
#if PG_VERSION_NUM >= 170000
#define raft_temp_schema_number(schema)	GetTempNamespaceProcNumber(schema)
#define raft_lock_is_held(tag, mode)	LockHeldByMe(tag, mode, false)
#define RAFT_COLLATION_LOCALE_COLUMN	Anum_pg_collation_colllocale
#else
#define raft_temp_schema_number(schema)	GetTempNamespaceBackendId(schema)
#define raft_lock_is_held(tag, mode)	LockHeldByMe(tag, mode)
#define RAFT_COLLATION_LOCALE_COLUMN	Anum_pg_collation_colliculocale
#endif

/* Since 18 a relation can be invalidated for logical decoding alone; 0 stands for all. */
#if PG_VERSION_NUM >= 180000
#define raft_invalidate_decoding(oid)	CacheInvalidateRelSync(oid)
#else
#define raft_invalidate_decoding(oid)	((void) (oid))
#endif

/*
 * Since 17 the functions for logical messages have another argument.  So the names that fmgroids.h
 * has for them depend on the version, and their OIDs do not.
 */
#define RAFT_F_EMIT_TEXT			3577
#define RAFT_F_EMIT_BYTEA			3578
#define RAFT_F_PUBLICATION_TABLES	6119
#if PG_VERSION_NUM >= 170000
#define raft_log_message(prefix, data, size)	LogLogicalMessage(prefix, data, size, true, false)
#else
#define raft_log_message(prefix, data, size)	LogLogicalMessage(prefix, data, size, true)
#endif

/* Has the current transaction given an existing relation a new file? */
#if PG_VERSION_NUM >= 160000
#define raft_has_new_file(relation) \
	((relation)->rd_firstRelfilelocatorSubid != InvalidSubTransactionId)
#else
#define raft_has_new_file(relation) \
	((relation)->rd_firstRelfilenodeSubid != InvalidSubTransactionId)
#endif

/* Fills an existing index, whose file is new, in this process alone. */
#if PG_VERSION_NUM >= 190000
#define raft_index_build(table, index, info)	index_build(table, index, info, true, false, false)
#else
#define raft_index_build(table, index, info)	index_build(table, index, info, true, false)
#endif

/* A scan of an index for rows.  18 added instrumentation, and 19 options. */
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
 * Inserts the entries of a new row, or of the new version of one, into its indexes.  Returns the
 * deferrable indexes where it collides with another row.  Since 16 an update can concern only
 * summarizing indexes, such as BRIN.
 */
#if PG_VERSION_NUM >= 190000
#define raft_insert_index_tuples(result, slot, estate, is_update, which) \
	ExecInsertIndexTuples(result, estate, \
						  ((is_update) ? EIIT_IS_UPDATE : 0) | \
						  ((which) == TU_Summarizing ? EIIT_ONLY_SUMMARIZING : 0), \
						  slot, NIL, NULL)
#elif PG_VERSION_NUM >= 160000
#define raft_insert_index_tuples(result, slot, estate, is_update, which) \
	ExecInsertIndexTuples(result, slot, estate, is_update, false, NULL, NIL, \
						  (which) == TU_Summarizing)
#else
#define raft_insert_index_tuples(result, slot, estate, is_update, which) \
	ExecInsertIndexTuples(result, slot, estate, is_update, false, NULL, NIL)
#define TU_None		false
#define TU_All		true
#endif

/*
 * Since 18 generated columns can be computed when they are read, and NOT NULL can be NOT VALID:
 * then older rows may contain nulls.
 */
#if PG_VERSION_NUM >= 180000
#define raft_is_virtual(column)		((column)->attgenerated == ATTRIBUTE_GENERATED_VIRTUAL)
#define raft_has_no_nulls(descriptor, i) \
	(TupleDescCompactAttr(descriptor, i)->attnullability == ATTNULLABLE_VALID)
#else
#define raft_is_virtual(column)		false
#define raft_has_no_nulls(descriptor, i)	(TupleDescAttr(descriptor, i)->attnotnull)
#endif

/* A sequential scan without keys. */
#if PG_VERSION_NUM >= 190000
#define raft_beginscan(rel, snapshot)	table_beginscan(rel, snapshot, 0, NULL, SO_NONE)
#else
#define raft_beginscan(rel, snapshot)	table_beginscan(rel, snapshot, 0, NULL)
#endif

/* Prunes a heap page if that is worthwhile; 19 also needs a buffer for the visibility map. */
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

/* Since 16 one function checks the ownership of all kinds of objects. */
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

/* Since 16 a membership has an OID and the options INHERIT and SET, and depends on its grantor. */
#if PG_VERSION_NUM >= 160000
#define RAFT_HAS_GRANT_OPTIONS					1
#define raft_membership_inherits(form, member)	((form)->inherit_option)
#define raft_membership_sets(form)				((form)->set_option)
#else
#define RAFT_HAS_GRANT_OPTIONS					0
#define raft_membership_inherits(form, member)	((member)->rolinherit)
#define raft_membership_sets(form)				true
#endif

/* May the current user vacuum this table?  Warns if not.  Since 17 MAINTAIN is enough. */
#if PG_VERSION_NUM >= 170000
#define raft_may_vacuum(oid, form) \
	vacuum_is_permitted_for_relation(oid, form, VACOPT_VACUUM)
#else
#define raft_may_vacuum(oid, form)	vacuum_is_relation_owner(oid, form, VACOPT_VACUUM)
#endif

/* May this role analyze the table, without owning the database? */
#if PG_VERSION_NUM >= 170000
#define raft_may_maintain(oid, role)	(pg_class_aclcheck(oid, role, ACL_MAINTAIN) == ACLCHECK_OK)
#else
#define raft_may_maintain(oid, role)	raft_table_ownercheck(oid, role)
#endif

/* CLUSTER, which is a form of REPACK since 19. */
#if PG_VERSION_NUM >= 190000
#define T_RaftClusterStmt	T_RepackStmt
typedef RepackStmt RaftClusterStmt;
#else
#define T_RaftClusterStmt	T_ClusterStmt
typedef ClusterStmt RaftClusterStmt;
#endif

/* Is this a REPACK (new in 19) of all tables, without USING INDEX? */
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
	(void) statement;
	(void) options;
	return false;
}

/* The table that CLUSTER names; NULL if there is none, and for REPACK. */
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

/* The relation to which a backend's pending statistics belong. */
#if PG_VERSION_NUM >= 160000
#define raft_counted_relation(status)	((status)->id)
#else
#define raft_counted_relation(status)	((status)->t_id)
#endif

/* The type regdatabase is new in 19. */
#if PG_VERSION_NUM >= 190000
#define RAFT_REGDATABASEOID		REGDATABASEOID
#else
#define RAFT_REGDATABASEOID		InvalidOid
#endif

/* The server's counters of OIDs and transaction ids. */
#if PG_VERSION_NUM >= 170000
#define raft_counters	TransamVariables
#else
#define raft_counters	ShmemVariableCache
#endif

/*
 * Begins to read WAL where a record has ended; for files that include access/xlog_internal.h.  If
 * that is the end of a page, 15 asserts that we skip the next one's header.
 */
#define raft_begin_wal_read(reader, lsn) \
	XLogBeginRead(reader, (lsn) + ((lsn) % XLOG_BLCKSZ != 0 ? 0 : \
								   (lsn) % wal_segment_size != 0 ? SizeOfXLogShortPHD : \
								   SizeOfXLogLongPHD))

/* 17 removed old_snapshot_threshold, and its error code with it. */
#ifndef ERRCODE_SNAPSHOT_TOO_OLD
#define ERRCODE_SNAPSHOT_TOO_OLD	MAKE_SQLSTATE('7', '2', '0', '0', '0')
#endif

/* The replication origin of this session, and the position that its transaction will record. */
#if PG_VERSION_NUM >= 190000
#define raft_session_origin			(replorigin_xact_state.origin)
#define raft_session_origin_lsn		(replorigin_xact_state.origin_lsn)
#else
#define raft_session_origin			replorigin_session_origin
#define raft_session_origin_lsn		replorigin_session_origin_lsn
#endif

#if PG_VERSION_NUM >= 180000
#define raft_set_subscription_state(...)	UpdateSubscriptionRelState(__VA_ARGS__, false)
#else
#define raft_set_subscription_state(...)	UpdateSubscriptionRelState(__VA_ARGS__)
#endif

#endif							/* RAFT_COMPAT_H */
