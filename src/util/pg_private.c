/*-------------------------------------------------------------------------
 *
 * pg_private.c
 *	  Uses of state that PostgreSQL does not offer to extensions.
 *
 * Each function names the code of PostgreSQL that it relies on.  Read that code again for every new
 * major version.  README.md names the test of each, and test/lint/private keeps such uses here.
 *
 *-------------------------------------------------------------------------
 */
#include "util/pg_private.h"

/*
 * Keep libpq-be.h from including GSSAPI's headers, which may not be installed.  The layout of
 * struct Port is the same without ENABLE_GSS.
 */
#undef ENABLE_GSS

#include "access/htup_details.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "access/xloginsert.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "catalog/pg_type.h"
#include "libpq/libpq.h"
#include "miscadmin.h"
#include "postmaster/autovacuum.h"
#include "storage/lmgr.h"
#include "storage/lock.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "tcop/tcopprot.h"
#include "util/assert.h"
#include "util/table_storage.h"
#include "utils/acl.h"
#include "utils/backend_status.h"
#include "utils/guc_tables.h"
#include "utils/lsyscache.h"
#include "utils/pgstat_internal.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"
#if PG_VERSION_NUM >= 160000
#include "utils/guc_hooks.h"
#endif

/*
 * The operating system may not limit the stack at all.  So raft_stack_extend() allows at most
 * MOST_TIMES times max_stack_depth, or MOST_TIMES times DEFAULT_STACK_KB if that is larger.
 */
#define MOST_TIMES			8
#define DEFAULT_STACK_KB	2048

/*
 * Raises this process's limit of the stack depth, or resets it to max_stack_depth.
 *
 * Relies on assign_max_stack_depth(), which sets the limit that check_stack_depth() uses.  The
 * setting itself stays as it is, so this works without a transaction, and while one aborts.
 */
void
raft_stack_extend(bool is_extended)
{
	int64		safe_kb = ((int64) get_stack_depth_rlimit() - STACK_DEPTH_SLOP) / 1024;
	int64		most_kb = Min((int64) Max(max_stack_depth, DEFAULT_STACK_KB) * MOST_TIMES,
							  PG_INT32_MAX / 1024);

	assign_max_stack_depth((int) Max(max_stack_depth, is_extended ? Min(safe_kb, most_kb) : 0),
						   NULL);
}

#if PG_VERSION_NUM < 160000
/* Comparator for bsearch() in get_guc_variables(), which guc_name_compare() has sorted. */
static int
compare_setting(const void *name, const void *record)
{
	const char *a = name;
	const char *b = (*(struct config_generic *const *) record)->name;

	for (; *a != '\0' && *b != '\0'; a++, b++)
	{
		int			difference = (char) pg_ascii_tolower(*a) - (char) pg_ascii_tolower(*b);

		if (difference != 0)
			return difference;
	}
	return (*a != '\0') - (*b != '\0');
}
#endif

/* Returns PostgreSQL's record of a setting, or NULL. */
static struct config_generic *
find_setting(const char *name)
{
#if PG_VERSION_NUM >= 160000
	return find_option(name, false, true, ERROR);
#else
	struct config_generic **record = bsearch(name, get_guc_variables(), GetNumConfigOptions(),
											 sizeof(*record), compare_setting);

	return record != NULL ? *record : NULL;
#endif
}

/* Returns the part of a setting's record that depends on its type, such as struct config_bool. */
#if PG_VERSION_NUM >= 190000
#define SETTING(type, name)		(&find_setting(name)->_##type)
#else
#define SETTING(type, name)		((struct config_##type *) find_setting(name))
#endif

/*
 * Installs a show hook for a built-in Boolean setting.
 *
 * Relies on ShowGUCOption(), through which SHOW, current_setting(), pg_settings and ParameterStatus
 * messages get a value, and which prefers the show_hook of the setting's record.
 */
void
raft_show_setting_as(const char *name, const char *(*show) (void))
{
	SETTING(bool, name)->show_hook = show;
}

/*
 * Exchanges the sources of a built-in setting.
 *
 * Relies on set_config_option(), which ignores a value whose source has a lower priority than the
 * one in the setting's record.  No function lowers that priority again.
 */
void
raft_swap_setting_sources(const char *name, RaftSettingSources *sources)
{
	struct config_generic *record = find_setting(name);
	RaftSettingSources old = {record->source, record->reset_source};

	record->source = sources->current;
	record->reset_source = sources->reset;
	*sources = old;
}

/*
 * Moves a built-in integer setting to another variable.
 *
 * Relies on set_config_option() and ShowGUCOption(), which know a setting's variable only from its
 * record.  SetConfigOption() would not do: each reload would find that the file has another value,
 * complain, and set pending_restart.
 */
void
raft_detach_setting(const char *name, int *configured)
{
	*configured = *SETTING(int, name)->variable;
	SETTING(int, name)->variable = configured;
}

/* Relies on set_config_option(), which calls the hook that it finds in the setting's record. */
int
raft_add_check_hook(const char *name, GucIntCheckHook hook)
{
	Assert(SETTING(int, name)->check_hook == NULL);
	SETTING(int, name)->check_hook = hook;
	return SETTING(int, name)->boot_val;
}

/*
 * Makes exit_on_error and transaction_timeout have no effect in this process.
 *
 * Relies on set_config_option(), which knows a setting's variable and assign hook only from its
 * record.  We point exit_on_error to a dummy variable, and remove assign_transaction_timeout(),
 * which is the only function that starts that timer within a transaction.
 */
void
raft_ignore_fatal_settings(void)
{
	static bool ignored = false;

	SETTING(bool, "exit_on_error")->variable = &ignored;
#if PG_VERSION_NUM >= 170000
	SETTING(int, "transaction_timeout")->assign_hook = NULL;
#endif
}

/* The PqCommMethods that wrap_put_message() has replaced, or NULL before its first call. */
static const PQcommMethods *original_methods = NULL;

/* The callbacks of raft_intercept_messages() and of raft_at_ready_for_query(), or NULL. */
static bool (*interceptor) (char type) = NULL;
static void (*ready_callback) (void) = NULL;

/* Sends a message to the client, in place of the original putmessage method, and calls the two callbacks. */
static int
put_message(char type, const char *data, size_t length)
{
	int			result = 0;

	if (interceptor == NULL || !interceptor(type))
		result = original_methods->putmessage(type, data, length);
	if (type == 'Z' && ready_callback != NULL)
	{
		void		(*callback) (void) = ready_callback;

		ready_callback = NULL;
		callback();
	}
	return result;
}

/* Makes all further messages to the client pass through put_message(). */
static void
wrap_put_message(void)
{
	static PQcommMethods methods;

	if (original_methods != NULL)
		return;
	original_methods = PqCommMethods;
	methods = *original_methods;
	methods.putmessage = put_message;
	PqCommMethods = &methods;
}

/*
 * Arranges for the callback to run when the next ReadyForQuery message has been buffered.
 *
 * Relies on ReadyForQuery(), which sends its message through PqCommMethods, and then flushes it.
 * That flush checks for interrupts only if it has to wait for the client.
 */
void
raft_at_ready_for_query(void (*callback) (void))
{
	ready_callback = callback;
	wrap_put_message();
}

/*
 * Has "callback" called for each further message to the client.  To let the callback execute a replication
 * command, we rely on exec_simple_query(), which calls NullCommand() after finish_xact_command(), and while
 * debug_query_string is still set.
 */
void
raft_intercept_messages(bool (*callback) (char type))
{
	raft_assert(interceptor == NULL);
	interceptor = callback;
	wrap_put_message();
}

/* True between raft_skip_connection_limits() and raft_skip_connection_limits_end(). */
static bool skips_connection_limits = false;

/*
 * Whether raft_skip_connection_limits() has changed a database's row in the syscache, and the hash value of that row.
 * We compute it early, because GetSysCacheHashValue() must not be called in the abort of a failed login.
 */
static bool has_opened_database = false;
static uint32 opened_database_hash;

/*
 * Exempts this session from the connection limits, by posing as a WAL sender during the login.
 *
 * Relies on InitPostgres(), InitializeSessionUserId() and CheckMyDatabase(), which since the minor
 * releases of February 2025 check their limits only if AmRegularBackendProcess().  A WAL sender is
 * the kind of process that they exempt and otherwise treat like a session.  CountDBConnections()
 * goes by a field of PGPROC instead, which stays changed, so that we use up no limit of the clients.
 *
 * CheckMyDatabase() lets only background workers override datallowconn.  But it reads that column from
 * the syscache, which is private to this process, so we change it there.  If the row is invalidated
 * before that check, the login fails as it would without us, and the member tries again.
 */
void
raft_skip_connection_limits(Oid closed_database)
{
	HeapTuple	row = OidIsValid(closed_database) ?
		SearchSysCache1(DATABASEOID, ObjectIdGetDatum(closed_database)) : NULL;

	if (row != NULL)
	{
		((Form_pg_database) GETSTRUCT(row))->datallowconn = true;
		ReleaseSysCache(row);
		opened_database_hash = GetSysCacheHashValue1(DATABASEOID, ObjectIdGetDatum(closed_database));
		has_opened_database = true;
	}
	skips_connection_limits = true;
	MyBackendType = B_WAL_SENDER;
#if PG_VERSION_NUM >= 190000
	MyProc->backendType = B_WAL_SENDER;
#elif PG_VERSION_NUM >= 180000
	MyProc->isRegularBackend = false;
#else
	MyProc->isBackgroundWorker = true;
#endif
}

/*
 * Makes this process a regular backend again, if raft_skip_connection_limits() has changed its
 * type. Before PostgreSQL 18, pgstat_bestart() has meanwhile copied the type for pg_stat_activity.
 */
void
raft_skip_connection_limits_end(void)
{
	if (!skips_connection_limits)
		return;
	skips_connection_limits = false;
	MyBackendType = B_BACKEND;
	MyBEEntry->st_backendType = B_BACKEND;
	if (has_opened_database)
		SysCacheInvalidate(DATABASEOID, opened_database_hash);
}

/* True after raft_hide_database(). */
static bool hides_database = false;

void
raft_hide_database(void)
{
	hides_database = true;
}

/*
 * Clears the database that pgstat_bestart() has stored, just before InitPostgres() commits.
 *
 * Relies on only the functions of pgstatfuncs.c reading st_databaseid.  Locks, xmin horizons and
 * CountOtherDBBackends() go by the PGPROC, which keeps the database.
 */
void
raft_hide_database_at_commit(void)
{
	if (hides_database)
		MyBEEntry->st_databaseid = InvalidOid;
}

Oid
raft_database_of_process(int pid)
{
	PGPROC	   *process = BackendPidGetProc(pid);

	return process != NULL ? process->databaseId : InvalidOid;
}

/*
 * Changes PGPROC.databaseId of other processes.
 *
 * Relies on a process itself going by MyDatabaseId.  Only other processes read this field, in order to count
 * sessions, to compute xmin horizons, and in FastPathTransferRelationLocks().
 */
void
raft_set_database_of_processes(const int *pids, int n, Oid from, Oid to)
{
	LWLockAcquire(ProcArrayLock, LW_EXCLUSIVE);
	for (int i = 0; i < n; i++)
	{
		PGPROC	   *process = BackendPidGetProcWithLock(pids[i]);

		if (process != NULL && process->databaseId == from)
			process->databaseId = to;
	}
	LWLockRelease(ProcArrayLock);
}

/*
 * Evicts the session user's memberships from PostgreSQL's cache.
 *
 * Relies on roles_is_member_of(), which caches its result for one role only, so that a question
 * about another role replaces it.  An invalidation message would have no effect during
 * authentication, because initialize_acl() has not registered its callbacks yet.
 */
void
raft_forget_role_memberships(void)
{
	(void) has_privs_of_role(ROLE_PG_DATABASE_OWNER, ROLE_PG_MONITOR);
	(void) is_member_of_role(ROLE_PG_DATABASE_OWNER, ROLE_PG_MONITOR);
}

/*
 * Takes a background worker slot, by registering a worker that never starts.
 *
 * Relies on bgworker_should_start_now(), which returns false for a start time that it does not
 * know.  The postmaster then keeps the registration like that of a worker whose time has not come.
 */
BackgroundWorkerHandle *
raft_occupy_worker_slot(void)
{
	BackgroundWorkerHandle *handle;
	BackgroundWorker worker = {
		.bgw_name = "raft_pg reserved slot",
		.bgw_flags = BGWORKER_SHMEM_ACCESS,
		.bgw_start_time = (BgWorkerStartTime) -1,
		.bgw_restart_time = BGW_NEVER_RESTART,
		.bgw_notify_pid = MyProcPid
	};

	return RegisterDynamicBackgroundWorker(&worker, &handle) ? handle : NULL;
}

/*
 * Reads from the client's connection without waiting.  Relies on secure_read(), which does not wait
 * if Port.noblock is set; pq_getbyte_if_available() sets that flag in the same way.
 */
ssize_t
raft_client_read_nowait(void *buffer, Size size)
{
	MyProcPort->noblock = true;
	errno = 0;
	return secure_read(MyProcPort, buffer, size);
}

/* Writes to the client's connection without waiting: secure_write() obeys Port.noblock, too. */
ssize_t
raft_client_write_nowait(void *buffer, Size size)
{
	MyProcPort->noblock = true;
	errno = 0;
	return secure_write(MyProcPort, buffer, size);
}

/*
 * Suspends all HOLD_INTERRUPTS() calls that are in effect, and returns their number.  Relies on
 * ProcessInterrupts(), which returns at once unless InterruptHoldoffCount is zero.
 */
uint32
raft_interrupts_allow(void)
{
	uint32		holdoffs = InterruptHoldoffCount;

	InterruptHoldoffCount = 0;
	return holdoffs;
}

void
raft_interrupts_hold(uint32 holdoffs)
{
	InterruptHoldoffCount += holdoffs;
}

/*
 * Returns the names of custom settings.  Relies on get_guc_variables(), which unlike pg_settings
 * also has the placeholders for settings that no library has defined.
 */
List *
raft_custom_setting_names(void)
{
	int			n;
	struct config_generic **all = raft_guc_variables(&n);
	List	   *names = NIL;

	for (int i = 0; i < n; i++)
	{
		if (strchr(all[i]->name, '.') != NULL &&
			(all[i]->context == PGC_USERSET ||
			 (all[i]->context == PGC_SUSET && all[i]->source != PGC_S_DEFAULT)))
			names = lappend(names, pstrdup(all[i]->name));
	}
	return names;
}

/*
 * Returns who may change a setting, and where its value comes from.  Relies on the setting's
 * record: pg_settings is too slow for each row, and leaves out what the user may not see.
 */
GucContext
raft_setting_context(const char *name, GucSource *source)
{
	const struct config_generic *record = find_setting(name);

	*source = record != NULL ? record->source : PGC_S_DEFAULT;
	return record != NULL ? record->context : PGC_USERSET;
}

/*
 * Replaces the expressions and the predicate in the relcache entry of an index.
 *
 * Relies on RelationGetIndexExpressions() and RelationGetIndexPredicate(), which copy these fields
 * if they are set, and on RelationReloadIndexInfo(), which keeps them while the index is open.
 */
void
raft_set_cached_expressions(Relation index, List *expressions, List *predicate)
{
	index->rd_indexprs = expressions;
	index->rd_indpred = predicate;
}

/*
 * Changes attstorage of a column in this process's relcache entry.
 *
 * Relies on toast_tuple_init() and index_form_tuple(), which take the storage from the relation's
 * descriptor.  Since PostgreSQL 18 the descriptor has a second, compact form of each column.
 */
void
raft_set_cached_storage(Relation relation, int column, char storage)
{
	TupleDescAttr(RelationGetDescr(relation), column)->attstorage = storage;
#if PG_VERSION_NUM >= 180000
	RelationGetDescr(relation)->compact_attrs[column].attispackable = storage != TYPSTORAGE_PLAIN;
#endif
}

/*
 * Returns a copy of a composite type's descriptor, even if another transaction has locked the type.
 *
 * Relies on RelationIdGetRelation(), which needs no lock to build a relcache entry from the
 * committed catalog rows, and on the invalidation of that entry when the altering transaction
 * commits.
 */
TupleDesc
raft_composite_copy_descriptor(Oid type)
{
	Oid			oid = get_typ_typrelid(type);
	bool		is_locked = ConditionalLockRelationOid(oid, AccessShareLock);
	Relation	relation = RelationIdGetRelation(oid);
	TupleDesc	descriptor;

	if (!RelationIsValid(relation))
		elog(ERROR, "could not open relation with OID %u", oid);
	descriptor = CreateTupleDescCopyConstr(RelationGetDescr(relation));
	RelationClose(relation);
	if (is_locked)
		UnlockRelationOid(oid, AccessShareLock);
	return descriptor;
}

/*
 * Pushes a copy of the snapshot that has another command ID.  Relies on HeapTupleSatisfiesMVCC(),
 * which compares the command IDs of this transaction's tuples with the snapshot's curcid.
 */
Snapshot
raft_push_snapshot_at(Snapshot snapshot, CommandId command)
{
	PushCopiedSnapshot(snapshot);
	GetActiveSnapshot()->curcid = command;
	return GetActiveSnapshot();
}

/*
 * Sets XactLastCommitEnd.  Relies on RecordTransactionCommit() being its only other writer, and on
 * PostgreSQL using it only as a position up to which WAL must be flushed.
 */
void
raft_set_last_commit_end(XLogRecPtr end)
{
	XactLastCommitEnd = end;
}

/* Reads the next xid without XidGenLock, which can be held during I/O.  Its 32 bits cannot tear. */
TransactionId
raft_next_xid_unlocked(void)
{
	return XidFromFullTransactionId(raft_counters->nextXid);
}

/* Returns true if the next xid has reached xidStopLimit, by GetNewTransactionId()'s comparison. */
bool
raft_xids_are_exhausted(void)
{
	return TransactionIdFollowsOrEquals(raft_next_xid_unlocked(), raft_counters->xidStopLimit);
}

/*
 * raft_consume_xids() does not let the oldest xid of the server get older than this.  With default
 * settings, that is below vacuum_failsafe_age.  But the xid must get old enough for autovacuum to
 * freeze it, and autovacuum_freeze_max_age can be 2 billion.  PostgreSQL warns at 2.107 billion.
 */
#define MAX_XID_AGE		((uint32) Max(1500000000, autovacuum_freeze_max_age + 100000000))

/*
 * Uses up xids until the server's next xid is at least "target".  Returns false, and does nothing,
 * if the oldest xid would then be older than MAX_XID_AGE.
 *
 * Relies on GetNewTransactionId(), which extends pg_xact and starts autovacuum as for any xid.  We
 * take the xids as if for subtransactions; they are in no commit record, and so count as aborted.
 *
 * A hot standby assumes that all xids in a gap are running, and fails if KnownAssignedXids has no
 * room for them.  So we log them as AssignTransactionId() does, for ProcArrayApplyXidAssignment().
 */
bool
raft_consume_xids(FullTransactionId target)
{
	xl_xact_assignment record = {.xtop = GetTopTransactionId()};
	TransactionId xids[PGPROC_MAX_CACHED_SUBXIDS];
	FullTransactionId next = ReadNextFullTransactionId();

	if (XidFromFullTransactionId(target) - raft_counters->oldestXid > MAX_XID_AGE)
		return false;
	while (FullTransactionIdPrecedes(next, target))
	{
		record.nsubxacts = 0;
		while (record.nsubxacts < (int) lengthof(xids) && FullTransactionIdPrecedes(next, target))
		{
			next = GetNewTransactionId(true);
			xids[record.nsubxacts++] = XidFromFullTransactionId(next);
			FullTransactionIdAdvance(&next);
		}
		if (XLogStandbyInfoActive())
		{
			XLogBeginInsert();
			XLogRegisterData((char *) &record, MinSizeOfXactAssignment);
			XLogRegisterData((char *) xids, record.nsubxacts * sizeof(TransactionId));
			(void) XLogInsert(RM_XACT_ID, XLOG_XACT_ASSIGNMENT);
		}
		CHECK_FOR_INTERRUPTS();
	}
	return true;
}

/* Returns an xid with its epoch, like FullXidRelativeTo(), which PostgreSQL does not export. */
uint64
raft_full_xid(TransactionId xid)
{
	FullTransactionId next = ReadNextFullTransactionId();

	return U64FromFullTransactionId(next) + (int32) (xid - XidFromFullTransactionId(next));
}

/* Returns the server's next OID.  Relies on GetNewObjectId(), which assigns it under OidGenLock. */
Oid
raft_next_oid(void)
{
	Oid			next;

	LWLockAcquire(OidGenLock, LW_SHARED);
	next = raft_counters->nextOid;
	LWLockRelease(OidGenLock);
	return next;
}

/*
 * Advances the server's next OID to "next", unless it is higher already.
 *
 * As in GetNewObjectId(), oidCount says how many more OIDs the last XLOG_NEXTOID record covers.  If
 * we skip beyond those, we write a new record, which precedes the caller's commit in the WAL.
 */
void
raft_advance_next_oid(Oid next)
{
	LWLockAcquire(OidGenLock, LW_EXCLUSIVE);
	if (next > raft_counters->nextOid)
	{
		uint32		skipped = next - raft_counters->nextOid;

		if (skipped > raft_counters->oidCount)
			XLogPutNextOid(next);
		raft_counters->oidCount -= Min(skipped, raft_counters->oidCount);
		raft_counters->nextOid = next;
	}
	LWLockRelease(OidGenLock);
}

/*
 * Installs a historic snapshot for catalog access, as logical decoding does, or removes it for
 * NULL.  We clear FirstSnapshotSet meanwhile, because GetTransactionSnapshot() asserts that it is
 * false while a historic snapshot is installed.
 */
void
raft_set_historic_snapshot(Snapshot snapshot)
{
	FirstSnapshotSet = snapshot == NULL;
	if (snapshot != NULL)
		SetupHistoricSnapshot(snapshot, NULL);
	else
		TeardownHistoricSnapshot(false);
}

/* --- transaction callbacks --- */

/* An item of PostgreSQL's list of transaction callbacks: XactCallbackItem in xact.c. */
typedef struct CallbackItem
{
	struct CallbackItem *next;
	XactCallback callback;
	void	   *arg;
} CallbackItem;

/* The real methods of TopMemoryContext, and what allocate_item() has allocated with them. */
static const MemoryContextMethods *top_methods;
static const CallbackItem *allocated_item;

/* Allocates memory in TopMemoryContext, and remembers it if it has the size of a CallbackItem. */
static void *
allocate_item(MemoryContext context, Size size RAFT_ALLOC_FLAGS(int flags))
{
	void	   *chunk;

	context->methods = top_methods;
	chunk = top_methods->alloc(context, size RAFT_ALLOC_FLAGS(flags));
	if (size == sizeof(CallbackItem))
		allocated_item = chunk;
	return chunk;
}

/* Moves this callback and all that follow it to the front of the list, and keeps their order. */
static void
register_again(CallbackItem item)
{
	UnregisterXactCallback(item.callback, item.arg);
	if (item.next != NULL)
		register_again(*item.next);
	RegisterXactCallback(item.callback, item.arg);
}

/*
 * Registers the callback, and then registers all older ones again, in their order, because
 * CallXactCallbacks() begins with the newest.
 *
 * PostgreSQL does not export the list, so we watch where RegisterXactCallback() allocates its new
 * head.  We only read the list, and do not start if that item looks different from what we expect.
 */
void
raft_register_last_xact_callback(XactCallback callback)
{
	static MemoryContextMethods methods;

	top_methods = TopMemoryContext->methods;
	methods = *top_methods;
	methods.alloc = allocate_item;
	TopMemoryContext->methods = &methods;
	RegisterXactCallback(callback, NULL);
	if (allocated_item == NULL || allocated_item->callback != callback || allocated_item->arg != NULL)
		elog(FATAL, "could not find the list of transaction callbacks");

	if (allocated_item->next != NULL)
		register_again(*allocated_item->next);
	raft_assert(allocated_item->next == NULL);
}
