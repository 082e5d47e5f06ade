/*-------------------------------------------------------------------------
 *
 * pg_private.h
 *	  Uses of state that PostgreSQL does not offer to extensions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PG_PRIVATE_H
#define RAFT_PG_PRIVATE_H

#include "raft_pg.h"

#include "access/htup.h"
#include "access/transam.h"
#include "access/xact.h"
#include "commands/sequence.h"
#include "datatype/timestamp.h"
#include "nodes/execnodes.h"
#include "postmaster/bgworker.h"
#include "storage/lock.h"
#include "utils/guc.h"
#include "utils/relcache.h"
#include "utils/snapshot.h"

/* The method "alloc" of a memory context has a third argument since PostgreSQL 17. */
#if PG_VERSION_NUM >= 170000
#define RAFT_ALLOC_FLAGS(flags)	, flags
#else
#define RAFT_ALLOC_FLAGS(flags)
#endif

/*
 * Raises this process's stack limit to several times max_stack_depth, as far as the operating
 * system allows; if is_extended is false, resets it to max_stack_depth.  This is for code that
 * prints or parses a stored expression, which takes more stack than defining the expression did.
 */
extern void raft_stack_extend(bool is_extended);

/*
 * Makes SHOW and the like report the result of show() for a built-in Boolean setting.  The
 * setting's real value does not change.
 */
extern void raft_show_setting_as(const char *name, const char *(*show) (void));

/* Where a setting's current value and its value for RESET have come from. */
typedef struct RaftSettingSources
{
	GucSource	current;
	GucSource	reset;
} RaftSettingSources;

/*
 * Exchanges the sources of a built-in setting with *sources.  The caller must exchange them back
 * before the setting is shown or gets another value.
 */
extern void raft_swap_setting_sources(const char *name, RaftSettingSources *sources);

/*
 * Keeps exit_on_error and transaction_timeout from ending this process, even if a function that it
 * calls sets them, as any role may.  Both must be off when this is called.
 */
extern void raft_ignore_fatal_settings(void);

/*
 * Calls the callback once, when the next ReadyForQuery message for the client has been buffered,
 * but not yet flushed.
 */
extern void raft_at_ready_for_query(void (*callback) (void));

/*
 * Calls "callback" with the type of each further message to the client.  If it returns true, the
 * message is not sent.  For EmptyQueryResponse, it may do all that a replication command does.
 * Call this only once, during the login.
 */
extern void raft_intercept_messages(bool (*callback) (char type));

/*
 * Registers a transaction callback that runs after all others, even after those that are registered
 * already.  Call this while the library is being preloaded.
 */
extern void raft_register_last_xact_callback(XactCallback callback);

/*
 * Exempts this session from the reserved connections and from the CONNECTION LIMIT of its role and
 * its database.  If "closed_database" is valid, the session may also enter that database, although it
 * has ALLOW_CONNECTIONS false; its row in pg_database must have no value in the TOAST table.
 *
 * Call the first function from ClientAuthentication_hook.  Call the second at the end of each
 * transaction, so that it undoes the first when InitPostgres() commits.
 */
extern void raft_skip_connection_limits(Oid closed_database);
extern void raft_skip_connection_limits_end(void);

/*
 * Makes pg_stat_activity show this process without a database, like PostgreSQL's own background
 * processes, so that scripts that end all sessions of a database leave it alone.  Call the first
 * function before InitPostgres() commits, and the second at the end of each transaction.
 */
extern void raft_hide_database(void);
extern void raft_hide_database_at_commit(void);

/* Returns the database to which a process is really connected, or InvalidOid. */
extern Oid	raft_database_of_process(int pid);

/*
 * Makes those of n processes that seem to be in database "from" seem to be in "to", which hides them from
 * CountOtherDBBackends() if that is InvalidOid.  No other process may work in their database meanwhile.
 */
extern void raft_set_database_of_processes(const int *pids, int n, Oid from, Oid to);

/*
 * Makes SHOW, pg_settings and reloads use *configured for this setting of context PGC_POSTMASTER, so
 * that the caller can change the variable by which PostgreSQL sizes its shared memory.
 */
extern void raft_detach_setting(const char *name, int *configured);

/* Gives a check hook to a built-in integer setting that has none, and returns its default. */
extern int	raft_add_check_hook(const char *name, GucIntCheckHook hook);

/*
 * Makes PostgreSQL forget the role memberships that it has cached during authentication.  The
 * session had no database then, so the cached list does not have pg_database_owner; if it were kept, the
 * database's owner would not have its privileges on schema public.
 */
extern void raft_forget_role_memberships(void);

/*
 * Takes a slot of max_worker_processes, without starting a process, until the handle is passed to
 * TerminateBackgroundWorker(); the postmaster then sets our latch.  Returns NULL if no slot is
 * free. The handle is allocated in the current memory context.
 */
extern BackgroundWorkerHandle *raft_occupy_worker_slot(void);

/* These do what secure_read() and secure_write() do, but fail with EAGAIN instead of waiting. */
extern ssize_t raft_client_read_nowait(void *buffer, Size size);
extern ssize_t raft_client_write_nowait(void *buffer, Size size);

/*
 * raft_interrupts_allow() lets this process be canceled although it holds LWLocks, which normally
 * hold off interrupts.  Pass its result to raft_interrupts_hold() afterwards, unless there was an
 * error.
 */
extern uint32 raft_interrupts_allow(void);
extern void raft_interrupts_hold(uint32 holdoffs);

/*
 * Returns the names (char *) of this session's custom settings that any role may set, and of those
 * that a superuser may set, and that do not have their default.
 */
extern List *raft_custom_setting_names(void);

/* Returns a setting's context, and stores its value's source.  An undefined one is PGC_USERSET. */
extern GucContext raft_setting_context(const char *name, GucSource *source);

/* Changes attstorage of a column, numbered from 0, in this process's relcache entry alone. */
extern void raft_set_cached_storage(Relation relation, int column, char storage);

/*
 * Replaces the expressions and the predicate of an open index in this process's relcache entry,
 * without copying them.  NIL makes the relcache load its own again.
 */
extern void raft_set_cached_expressions(Relation index, List *expressions, List *predicate);

/*
 * Returns a copy of the committed descriptor of a composite type, and never waits.
 * lookup_rowtype_tupdesc_copy() would wait for a transaction that is altering the type, although
 * without raft_pg that transaction would not block a write to the table's other columns.
 */
extern TupleDesc raft_composite_copy_descriptor(Oid type);

/*
 * Evaluates a trigger's WHEN condition for a row of the table.  It gets the TIDs of the old and the
 * new version, or NULL if the event has no such version, and returns whether the trigger fires.
 */
typedef bool (*RaftTriggerCondition) (Relation table, ItemPointer old, ItemPointer new);

/*
 * Makes the executor call this function in place of the stored condition of each trigger in
 * ri_TrigDesc that matches.  That lasts as long as the ResultRelInfo.
 */
extern void raft_set_trigger_condition(EState *estate, ResultRelInfo *target,
									   bool (*matches) (const Trigger *),
									   RaftTriggerCondition function);

/*
 * Pushes a copy of an MVCC snapshot as the active one, and returns it.  Of the current
 * transaction's changes, the copy sees those of the commands before "command".
 */
extern Snapshot raft_push_snapshot_at(Snapshot snapshot, CommandId command);

/*
 * Makes the commit record that ends at this LSN count as the last one of this process, although
 * another process has written it.
 */
extern void raft_set_last_commit_end(XLogRecPtr end);

/* Returns the server's next xid, or one that it had a moment ago.  Never waits. */
extern TransactionId raft_next_xid_unlocked(void);

/* Returns true if the server refuses to assign xids, to avoid wraparound.  Never waits. */
extern bool raft_xids_are_exhausted(void);

/*
 * Uses up xids, in the current transaction, until the next one is at least "target".  Returns
 * false, and does nothing, if that would take the server close to wraparound.
 */
extern bool raft_consume_xids(FullTransactionId target);

/* Returns the xid with its epoch.  It must be less than 2^31 away from the server's next xid. */
extern uint64 raft_full_xid(TransactionId xid);

/*
 * These read this server's OID counter, and advance it; it never goes back.  A follower keeps its
 * counter up with the leader's, because a row may still contain the OID of a dropped object, and a
 * new leader must not give that OID to another object.
 */
extern Oid	raft_next_oid(void);
extern void raft_advance_next_oid(Oid next);

/*
 * Makes the current transaction read the catalogs as this MVCC snapshot sees them.  With NULL, it
 * reads the current catalogs again.
 */
extern void raft_set_historic_snapshot(Snapshot snapshot);

/* Makes PostgreSQL count the rows that this process writes, even if track_counts is off. */
extern void raft_force_write_counts(void);

/* How much the current transaction has written in a relation, by PostgreSQL's statistics. */
typedef struct RaftWriteCounts
{
	int64		rows;			/* rows inserted, updated or deleted since the last TRUNCATE */
	int64		versions;		/* row versions created or ended: an update counts twice */
	int64		deleted;		/* how many of "rows" were deleted */
} RaftWriteCounts;

/* Returns how many of the written rows were updated. */
static inline int64
raft_count_updates(RaftWriteCounts counts)
{
	return counts.versions - counts.rows;
}

/* Returns how many rows of a relation the current transaction has written, by its statistics. */
extern RaftWriteCounts raft_write_counts(Oid relation);

/*
 * Returns the OIDs of the relations in which the current transaction has written rows, according
 * to its pending statistics.  An OID may appear more than once.
 */
extern List *raft_written_relations(void);

/*
 * These delete the file and the cumulative statistics of a relation of this database when the
 * current transaction commits.  Unlike PostgreSQL's functions, they need no relcache entry.
 */
extern void raft_drop_file_at_commit(RaftRelFile file);
extern void raft_drop_relation_counters(Oid relation);

/* Writes the page of a sequence, at its start value, into its new and empty file. */
extern void raft_sequence_initialize(Relation sequence);

/* Reads the current state of a sequence (last_value, log_cnt, is_called) from its page. */
extern void raft_sequence_read(Relation sequence, FormData_pg_sequence_data *value);

/*
 * Writes the current state of a sequence to the WAL, unless the sequence is unlogged, and makes
 * the next nextval() write a WAL record, too.
 */
extern void raft_sequence_log(Relation sequence);

/* Turns the empty file of a permanent B-tree into a valid, empty index, and WAL-logs that. */
extern void raft_btree_initialize(Relation index);

/* --- the login of a relayed session (pg_private_login.c) --- */

struct Port;

/*
 * On a follower: serializes the name, address and startup options of a client that has just been
 * authenticated, together with the string "verifier", which the leader checks before it accepts
 * that login.
 */
extern StringInfo raft_describe_login(const struct Port *port, const char *verifier);

/*
 * On a follower: ends the login without connecting to a database, so that this process can relay
 * the session.  From now on errors go only to the server log, and query cancels are held off.
 */
extern void raft_become_relay(Oid user, const char *activity);

/* Replaces the cancel key in a BackendKeyData message by that of this process. */
extern void raft_own_key_data(StringInfo message);

/*
 * On the leader: turns the login of a member that relays a session into the login of its client, or
 * raises FATAL.  Fills the Port from the result of raft_describe_login(), and returns the verifier.
 */
extern const char *raft_replace_login(struct Port *port, StringInfo login);

/*
 * For emit_log_hook: if the message says that a cancel request matches no backend, returns the
 * request's process id and key, as in BackendKeyData, and stores their size.  Else returns NULL.
 */
extern const char *raft_unmatched_cancel_request(const ErrorData *edata, int *size);

/* Prepares future backends for the two functions above.  Only the postmaster's first call acts. */
extern void raft_watch_startup_packets(void);

/* --- locks and processes --- */

/* Which of this process's heavyweight locks raft_visit_own_locks() leaves out. */
typedef struct RaftSeenLocks
{
	/* For each partition of the lock table, a lock: if we hold it, it and all that are older. */
	LOCKTAG		markers[NUM_LOCK_PARTITIONS];
	Oid		   *fast_path;		/* for each fast-path slot, a relation; at first NULL */
} RaftSeenLocks;

/*
 * Calls "visit" at least once for each object on which this process has heavyweight locks, with the
 * result of its previous call, and returns the last one.  It runs under an LWLock; "modes" can be
 * 0.  "seen" can be NULL.  "remember" adds the visited fast-path locks to it, in TopTransactionContext.
 */
typedef List *(*RaftLockVisitor) (List *result, const LOCKTAG *tag, LOCKMASK modes);
extern List *raft_visit_own_locks(RaftLockVisitor visit, RaftSeenLocks *seen, bool remember);

/* Finds out whether our session, and whether our transaction, holds this lock in any mode. */
extern void raft_lock_owners(const LOCKTAG *tag, bool *of_session, bool *of_transaction);

/* Returns the sorted OIDs of this database's relations on which we hold a RowExclusiveLock. */
extern List *raft_row_exclusive_locks(void);

/* Returns the number of entries that this process has in the server's shared lock table. */
extern int	raft_count_own_locks(void);

/*
 * Requests shared memory for the additional locks that raft_pg takes, so that a transaction fits
 * into the lock table if it would without raft_pg.  Call this from shmem_request_hook.
 */
extern void raft_locks_shmem_request(void);

/*
 * Returns true if the process with this pid seems to be waiting for a lock.  Then *since is the
 * start of the wait, or 0 if the wait has only just begun.
 */
extern bool raft_process_waits(int pid, TimestampTz *since);

/*
 * Returns true if a process of this database seems to be waiting for AccessExclusiveLock on the
 * relation.  Unlike LockHasWaiters(), this works for fast-path locks, and in a signal handler.
 */
extern bool raft_relation_is_awaited(Oid relation);

/*
 * While this is on, PostgreSQL cancels this process like an autovacuum worker, when another process
 * has waited for one of its locks for deadlock_timeout.
 */
extern void raft_yield_like_autovacuum(bool on);

/*
 * Returns true if the process is an autovacuum worker, or has turned on
 * raft_yield_like_autovacuum().
 */
extern bool raft_process_is_autovacuum(int pid);

/* Keeps CREATE INDEX CONCURRENTLY from waiting for the current transaction's MVCC snapshots. */
extern void raft_let_index_builds_pass(void);

/* Returns the pid of the process that uses this temporary schema, or 0 if there is none. */
extern int	raft_temp_schema_user(Oid schema);

/* --- the versions of columns and of composite values, which only recent minor releases have --- */

/*
 * The name of the element of attoptions that has a column's version (ATTRIBUTE_VERSION_ATTOPTION).
 */
#define RAFT_VERSION_OPTION		"pg_attver"

/*
 * Returns true if this server stamps columns with versions, by which recent minor releases detect
 * composite values of an altered type.  Only then may the functions that read or set a column's
 * version be called.
 */
extern bool raft_server_has_column_versions(void);

/*
 * Returns a version stamp for a new column: a WAL position beyond all earlier stamps.  Requires
 * raft_server_has_column_versions().
 */
extern XLogRecPtr raft_next_column_version(void);

/* These read a column's version from its attoptions, and return a copy with another version. */
extern XLogRecPtr raft_attoptions_get_version(Datum options, bool isnull);
extern Datum raft_attoptions_set_version(Datum options, bool isnull, XLogRecPtr version);

/*
 * Gives a new version stamp to this column of a relation and to all later ones, so that existing
 * composite values with those fields count as outdated.
 */
extern void raft_renew_column_versions(Relation relation, AttrNumber first);

/* Returns true if PostgreSQL would refuse this composite value, because its type has changed. */
extern bool raft_composite_is_outdated(HeapTupleHeader value, TupleDesc type);

/*
 * Marks a composite value from heap_form_tuple() as formed for an earlier definition of its type,
 * so that PostgreSQL refuses it.  Does nothing in minor releases that do not check for that.
 */
extern void raft_composite_set_outdated(HeapTupleHeader value);

/* --- the workers of subscriptions --- */

typedef struct RaftSubscriptionWorker
{
	Oid			subscription;
	Oid			table;			/* the table that it synchronizes, or InvalidOid */
	Oid			user;
	bool		has_own_origin; /* false for a parallel apply worker, and one for sequences */
	bool		has_caught_up;	/* its table has reached SUBREL_STATE_SYNCDONE */
} RaftSubscriptionWorker;

/* Describes this process, for which IsLogicalWorker() must be true. */
extern RaftSubscriptionWorker raft_subscription_worker(void);

/*
 * Lets this worker accept the next BEGIN message without a COMMIT message before it.  Returns false,
 * and does nothing, while its subscription has a transaction to skip: only a commit ends skipping.
 */
extern bool raft_subscription_omit_commit(void);

/*
 * If this process is the worker of a subscription with retain_dead_tuples, lets VACUUM remove the
 * rows that are dead by now, and returns true.
 */
extern bool raft_subscription_release_dead_tuples(void);

/* Sends SIGTERM to the workers of a subscription, and does not wait for their end. */
extern void raft_terminate_subscription_workers(Oid subscription);

/*
 * Returns the functions by which this process talks to a publisher, as a copy in which the caller may
 * replace some.  The first call stores the original ones in *standard.
 */
struct WalReceiverFunctionsType;
extern struct WalReceiverFunctionsType *raft_own_walreceiver_functions(struct WalReceiverFunctionsType *standard);

/* --- replication slots and WAL senders: pg_private_slots.c --- */

/* Drops the slot that this process has acquired. */
extern void raft_replication_slot_drop(void);

/*
 * Invalidates the acquired slot, as if its WAL were gone.  It then holds back neither WAL nor
 * VACUUM.
 */
extern void raft_replication_slot_invalidate(void);

/*
 * Lets idle_replication_slot_timeout, of PostgreSQL 18, count for a slot, or resets and stops that count.
 * The caller holds ReplicationSlotControlLock.
 */
struct ReplicationSlot;
extern void raft_replication_slot_count_idle(struct ReplicationSlot *slot, bool counts);

/* Returns the parse tree of a replication command.  Raises ERROR 42601 for a syntax error. */
extern Node *raft_parse_replication_command(const char *text);

/* The stages of a standby status update, in its order. */
enum
{
	RAFT_SENDER_WRITTEN,
	RAFT_SENDER_FLUSHED,
	RAFT_SENDER_APPLIED,
	RAFT_SENDER_STAGES
};

/* What pg_stat_replication shows of a WAL sender. */
typedef struct RaftSenderProgress
{
	bool		has_caught_up;
	XLogRecPtr	sent;
	XLogRecPtr	reached[RAFT_SENDER_STAGES];
	int64		lag[RAFT_SENDER_STAGES];	/* in microseconds; 0 = unknown */
	TimestampTz reply_time;
} RaftSenderProgress;

/* Publishes the progress of this WAL sender.  NULL says that its stream has ended. */
extern void raft_report_sender_progress(const RaftSenderProgress *progress);

#endif							/* RAFT_PG_PRIVATE_H */
