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
#include "commands/sequence.h"
#include "datatype/timestamp.h"
#include "nodes/execnodes.h"
#include "postmaster/bgworker.h"
#include "utils/relcache.h"
#include "utils/snapshot.h"

/*
 * Lets this process use as much stack as it safely can, or again only what max_stack_depth says.
 * To print an expression, and to parse that text, takes more stack than it took to define it.
 */
extern void raft_stack_extend(bool is_extended);

/* Makes this function say what clients see of a Boolean setting; its value stays as it is. */
extern void raft_show_setting_as(const char *name, const char *(*show) (void));

/*
 * Keeps exit_on_error and transaction_timeout from ending this process, even if a function that it
 * calls sets them, as any role may.  Both must be off when this is called.
 */
extern void raft_ignore_fatal_settings(void);

/* Calls the function once, when the response to the client's current request is complete. */
extern void raft_at_ready_for_query(void (*callback) (void));

/*
 * Exempts this session from the reserved connections and from the CONNECTION LIMIT of its role and
 * its database.  Call the first function from ClientAuthentication_hook, and the second at the end
 * of each transaction: it undoes the first after InitPostgres().
 */
extern void raft_skip_connection_limits(void);
extern void raft_skip_connection_limits_end(void);

/* Returns true if n connections are free beyond those that PostgreSQL keeps from this role. */
extern bool raft_have_free_connections(Oid role, int n);

/*
 * Makes PostgreSQL forget the memberships that it has cached during the authentication.  The session
 * has no database yet, so they lack pg_database_owner, and the owner could not use schema public.
 */
extern void raft_forget_role_memberships(void);

/*
 * Takes a slot of max_worker_processes, without starting a process, until the handle is passed to
 * TerminateBackgroundWorker().  That sets our latch.  Returns NULL if no slot is free; the handle
 * is allocated in the current memory context.
 */
extern BackgroundWorkerHandle *raft_occupy_worker_slot(void);

/* These do what secure_read() and secure_write() do, but fail with EAGAIN instead of waiting. */
extern ssize_t raft_client_read_nowait(void *buffer, Size size);
extern ssize_t raft_client_write_nowait(void *buffer, Size size);

/*
 * Lets a cancel through although this process holds LWLocks.  Pass the result to the second
 * function afterwards, unless there was an error.
 */
extern uint32 raft_interrupts_allow(void);
extern void raft_interrupts_hold(uint32 holdoffs);

/* Returns the names (char *) of this session's custom settings that any role may set. */
extern List *raft_custom_setting_names(void);

/*
 * Makes the custom settings for which the callback returns true undefined, so that
 * current_setting() fails or returns NULL for them.  That lasts until the second function is
 * called, or the current memory context is reset.
 */
extern void raft_placeholders_hide(bool (*is_hidden) (const char *name, const void *arg),
								   const void *arg);
extern void raft_placeholders_show(void);

/* Changes the storage of a column, numbered from 0, in this process's relcache entry alone. */
extern void raft_set_cached_storage(Relation relation, int column, char storage);

/*
 * Returns a copy of the committed descriptor of a composite type, and never waits.
 * lookup_rowtype_tupdesc_copy() would wait for a transaction that is altering the type, whereas one
 * server lets a write of other columns pass.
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

/* Pushes and returns a copy of an MVCC snapshot that sees our changes before this command. */
extern Snapshot raft_push_snapshot_at(Snapshot snapshot, CommandId command);

/* Makes the commit record of another process, which ends here, count as our last one. */
extern void raft_set_last_commit_end(XLogRecPtr end);

/* Does the server refuse to assign xids, to avoid wraparound?  Never waits. */
extern bool raft_xids_are_exhausted(void);

/*
 * Uses up xids, in the current transaction, until the next one is at least "target".  Returns
 * false, and does nothing, if that would take the server close to wraparound.
 */
extern bool raft_consume_xids(FullTransactionId target);

/* Returns the xid with its epoch.  It must be less than 2^31 away from the next one. */
extern uint64 raft_full_xid(TransactionId xid);

/*
 * Adds "offset" to all ids of a pg_snapshot, in place, and then makes those below "floor" count as
 * completed, as far as its xmax allows.  Returns the snapshot.
 */
extern Datum raft_shift_snapshot(Datum snapshot, uint64 offset, uint64 floor);

/*
 * This server's counter of OIDs.  It follows that of the leader, because a row may still refer to a
 * removed object: a new leader must not give that OID to another one.
 */
extern Oid	raft_next_oid(void);
extern void raft_advance_next_oid(Oid next);

/* Makes the current transaction read catalogs by this MVCC snapshot; with NULL, as usual again. */
extern void raft_set_historic_snapshot(Snapshot snapshot);

/* Makes PostgreSQL count this process's writes, although track_counts is off. */
extern void raft_force_write_counts(void);

/* What the open transaction has written in a relation, by PostgreSQL's statistics. */
typedef struct RaftWriteCounts
{
	int64		rows;			/* inserted, updated or deleted since the last TRUNCATE */
	int64		versions;		/* the same, where an update counts twice */
} RaftWriteCounts;

extern RaftWriteCounts raft_write_counts(Oid relation);

/* Returns the OIDs of the relations that have such counts, perhaps some twice. */
extern List *raft_written_relations(void);

/*
 * These do at the commit, without a relcache entry, what dropping a relation of this database does.
 */
extern void raft_drop_file_at_commit(RaftRelFile file);
extern void raft_drop_relation_counters(Oid relation);

/* Writes the page of a sequence, at its start value, into its new and empty file. */
extern void raft_sequence_initialize(Relation sequence);

/* Reads the position of a sequence from its page. */
extern void raft_sequence_read(Relation sequence, FormData_pg_sequence_data *value);

/* Writes the position of a sequence to the WAL, and makes the next nextval() do so again. */
extern void raft_sequence_log(Relation sequence);

/* Makes the empty file of a permanent B-tree a valid index without entries, by way of the WAL. */
extern void raft_btree_initialize(Relation index);

/* --- the login of a relayed session (pg_private_login.c) --- */

struct Port;

/* Describes the client that has just been authenticated, with a verifier for the leader to check. */
extern StringInfo raft_describe_login(const struct Port *port, const char *verifier);

/* Ends the login without a database.  Errors then go only to the server log, and cancels wait. */
extern void raft_become_relay(Oid user, const char *activity);

/* Replaces the contents of a BackendKeyData message by those for this process. */
extern void raft_own_key_data(StringInfo message);

/*
 * In this order, these make a member's login that of a client, or raise FATAL 0A000.  The first puts
 * a description into the Port, and returns its verifier.  The second logs the client in.  The last
 * is for the assign hook of raft_pg.local_session.
 */
extern const char *raft_replace_login(struct Port *port, StringInfo login);
extern void raft_replace_login_user(const struct Port *port);
extern void raft_replace_login_end(void);

/* --- locks and processes --- */

/* The relations of this database that we hold in ROW EXCLUSIVE mode: their OIDs, sorted. */
extern List *raft_row_exclusive_locks(void);

/* The number of entries that we have in the server's lock table. */
extern int	raft_count_own_locks(void);

/* Makes room for our locks, so that a transaction fits if it would without raft_pg. */
extern void raft_locks_shmem_request(void);

/* Returns true if that process seems to wait for a lock, and stores since when; 0 = just now. */
extern bool raft_process_waits(int pid, TimestampTz *since);

/* While this is on, PostgreSQL cancels us if another process has waited deadlock_timeout for us. */
extern void raft_yield_like_autovacuum(bool on);

/* Is that process an autovacuum worker, or does it yield like one? */
extern bool raft_process_is_autovacuum(int pid);

/* Until this transaction ends, CREATE INDEX CONCURRENTLY does not wait for its MVCC snapshot. */
extern void raft_let_index_builds_pass(void);

/* Returns the process that uses this temporary schema, or 0. */
extern int	raft_temp_schema_user(Oid schema);

/* --- the versions of columns and of composite values, which only recent minor releases have --- */

/* ATTRIBUTE_VERSION_ATTOPTION: the element of attoptions that has a column's version. */
#define RAFT_VERSION_OPTION		"pg_attver"

/* Returns true if this server has versions.  Only then may the next four functions be called. */
extern bool raft_server_has_column_versions(void);

/* Returns a version for a new column: a WAL position beyond all earlier versions. */
extern XLogRecPtr raft_next_column_version(void);

/* These read the version in a value of attoptions, and return a copy that has another one. */
extern XLogRecPtr raft_attoptions_get_version(Datum options, bool isnull);
extern Datum raft_attoptions_set_version(Datum options, bool isnull, XLogRecPtr version);

/* Gives a new version to this column of a relation, and to all later ones. */
extern void raft_renew_column_versions(Relation relation, AttrNumber first);

/* Returns true if PostgreSQL would refuse this composite value, because its type has changed. */
extern bool raft_composite_is_outdated(HeapTupleHeader value, TupleDesc type);

/* Makes a value from heap_form_tuple() outdated, if the server has versions. */
extern void raft_composite_set_outdated(HeapTupleHeader value);

#endif							/* RAFT_PG_PRIVATE_H */
