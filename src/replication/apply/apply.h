/*-------------------------------------------------------------------------
 *
 * apply.h
 *	  Declarations shared by the files of the applier, the background worker that executes committed
 *	  log entries exactly once.
 *
 * The applier reads consecutive entries as a "batch", and applies the batch, or its first part, in
 * one transaction. README.md says what each file of this folder does.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_H
#define RAFT_APPLY_H

#include "command/execute/function.h"
#include "server/group/group.h"
#include "server/log/log.h"
#include "server/tables/applied.h"
#include "server/tables/failures.h"

/* --- session.c --- */

/* Starts a transaction.  Exits with FATAL if one is already open. */
extern void raft_session_begin(void);

/* Commits the current transaction, and exits with FATAL if it turns out not to have committed. */
extern void raft_session_commit(void);

/*
 * Aborts the transaction and all its subtransactions after an error, and releases LWLocks and
 * session-level advisory locks.  Call this with interrupts held.
 */
extern void raft_session_abort(void);

/*
 * Discards session state that user-defined functions may have left behind: cursors, prepared
 * statements, LISTEN, temporary tables, cached sequence values and advisory locks.  Call this in
 * the transaction that ran such functions, before its commit.
 */
extern void raft_session_discard(void);

/*
 * A callback that does some maintenance in transactions of its own.  If "failure" is not NULL, an earlier
 * attempt has raised that error, and the callback records it instead.
 */
typedef void (*RaftMaintenanceStep) (const void *arg, const ErrorData *failure);

/*
 * Calls step(arg, failure) in a background worker.  If that raises an error, aborts the
 * transaction and returns a copy of the error; otherwise returns NULL.
 */
extern ErrorData *raft_maintenance_attempt(RaftMaintenanceStep step, const void *arg,
										   const ErrorData *failure);

/* Returns true if the error only means that the maintenance worker gave way to another process. */
#define raft_error_is_yield(error) \
	((error)->sqlerrcode == ERRCODE_QUERY_CANCELED || \
	 (error)->sqlerrcode == ERRCODE_T_R_DEADLOCK_DETECTED)

/* --- skip.c --- */

/* The SQLSTATE that we record as the result of an entry that raft_skip() has skipped. */
#define RAFT_ERRCODE_SKIPPED	ERRCODE_OPERATOR_INTERVENTION

/*
 * A cache of the skip entries found in the log so far.  Such an entry is of kind
 * RAFT_ENTRY_SKIP, made by raft_skip(); it tells all nodes not to execute an earlier entry.
 */
typedef struct RaftSkipCache RaftSkipCache;

/* Creates an empty cache of raft_skip() entries, allocated in "context". */
extern RaftSkipCache *raft_skip_cache_create(MemoryContext context);

/*
 * Updates the cache of raft_skip() entries: drops those up to index "applied", and
 * adds those that the log has up to index "last", which the caller must know to be committed. Reads
 * only the part of the log that it has not searched yet, and raises an ERROR if an entry is
 * missing. Must be called in a transaction.
 */
extern void raft_skip_cache_look(RaftSkipCache *skips, RaftLogReader *reader,
								 RaftIndex applied, RaftIndex last);

/*
 * Searches the log after index "ready" (the last entry known to be committed) and up to "last" for
 * raft_skip() entries. Returns the lowest index after "applied" and up to "ready" that one of them
 * would skip, or 0 if there is none. The applier cannot yet tell whether to execute the entry at
 * the returned index.
 */
extern RaftIndex raft_skip_first_undecided(RaftLogReader *reader, RaftIndex applied,
										   RaftIndex ready, RaftIndex last);

/* Returns true if the log has already been searched for raft_skip() entries up to index "last". */
extern bool raft_skip_cache_complete(const RaftSkipCache *skips, RaftIndex last);

/*
 * Returns the index of the first cached raft_skip() entry that skips the entry at "index", or 0 if
 * there is none.
 */
extern RaftIndex raft_skip_cache_find(const RaftSkipCache *skips, RaftIndex index);

/*
 * Returns the index of the entry that this RAFT_ENTRY_SKIP entry skips. Raises an ERROR if the
 * entry's data is not a valid index.
 */
extern RaftIndex raft_skip_target(const RaftEntry *entry);

/* --- batch.c --- */

/* One of the log entries that the applier applies in one transaction, with its result. */
typedef struct RaftBatchEntry
{
	RaftEntry	entry;			/* its data points into the buffer of raft_batch_read() */
	uint64		xid;			/* xid of the local session that proposed it; 0 = none */
	RaftIndex	skipped_by;		/* index of the raft_skip() entry that skips this entry; 0 = none */
	const uint8 *request;		/* header with the id by which a repeated proposal of a command is
								 * recognized (raft/wire/request.h); NULL = none */
	RaftIndex	first_index;	/* if this entry repeats an earlier proposal (same id in
								 * raft.requests), the index of the earlier entry, whose result it
								 * gets; else 0 */
	int			sqlstate;		/* SQLSTATE if the entry failed, was skipped or was aborted; 0 =
								 * success */
	char	   *message;
} RaftBatchEntry;

/* Returns true if the entry is a command of raft_propose(), which goes to the apply function. */
static inline bool
raft_is_command(const RaftEntry *entry)
{
	return raft_is_command_kind(entry->kind);
}

/*
 * A "batch": consecutive log entries that the applier applies in one transaction, and its progress.
 */
typedef struct RaftBatch
{
	RaftIndex	first;			/* log index of entries[0] */
	int			n;				/* number of elements of "entries" to apply; may be reduced after
								 * reading */
	int			n_applied;		/* number of entries applied, counting from entries[0] */
	int			n_failed;		/* how many applied entries failed or were skipped */
	int			n_commands;		/* how many applied entries are commands of raft_propose() */
	RaftIndex	current;		/* index of the entry being applied now; 0 = none */
	RaftBatchEntry *entries;
} RaftBatch;

/*
 * Returns true if the applier's transaction may end after the first n entries of the batch, that
 * is, if the n-th entry is not in the middle of a commit group.
 */
static inline bool
raft_batch_can_end(const RaftBatch *batch, int n)
{
	return n == 0 || batch->entries[n - 1].entry.kind != RAFT_ENTRY_GROUPED;
}

/*
 * What the applier carries from one of its transactions to the next: mostly fields of raft.applied
 * (see RaftApplied), which may be newer here than in the table.
 */
typedef struct RaftApplyState
{
	uint64		failures;
	char	   *function;		/* name of the current apply function; NULL = none */
	RaftTerm	term;			/* term of the last entry applied */
	uint64		clock;			/* RaftEntry.clock of the last entry applied: microseconds that the
								 * group had run by then */
	uint64		ahead;			/* bit n set: a session has already committed the entry at the
								 * applied index + 1 + n, provided that the entry's term equals
								 * "term" */
	RaftIndex	oldest_chunk;	/* log index of the oldest chunk that the log must keep; 0 = none */
} RaftApplyState;

/*
 * Sets state->function, the name of the apply function, and frees the previous name. "function" is
 * not copied, and must be NULL or allocated in TopMemoryContext.
 */
extern void raft_batch_set_function(RaftApplyState *state, char *function);

/*
 * Reads the entries for one transaction of the applier (a "batch") from the log, starting at index
 * "first" and ending at "last" or earlier. Entries that a raft_skip() entry in the cache skips
 * are marked as skipped. A batch never ends in the middle of a commit group, so this returns NULL
 * if "last" is before the end of the first commit group.
 *
 * Raises an ERROR if an entry is missing or damaged. Must be called in a transaction. The entries'
 * data stay valid until the next call.
 */
extern RaftBatch *raft_batch_read(RaftLogReader *reader, const RaftSkipCache *skips,
								  RaftIndex first, RaftIndex last);

/* Returns the number of entries in the batch's first commit group; 1 for an ungrouped entry. */
extern int	raft_batch_first_group(const RaftBatch *batch);

/*
 * Applies one or more entries from the start of the batch, sets batch->n_applied to their number,
 * and updates *state. They are committed in one transaction, which also updates raft.applied.
 * "stored" is the index that raft.applied holds now.
 *
 * A command's deterministic error (raft_error_is_deterministic()) is recorded as the command's
 * result. If an index of a table raises an error, the entries may be applied again without that
 * index. Any other error is thrown to the caller, which must abort the transaction; *state is then
 * unchanged.
 */
extern void raft_batch_apply(RaftBatch *batch, RaftIndex stored, RaftApplyState *state);

/*
 * Calls the "committed" callback (see RaftKind) for the batch's last applied entry, if that kind of
 * entry has one. raft_verify() uses it to pause the applier. Call this after the batch has
 * committed, and before any further entry is applied.
 */
extern void raft_batch_committed(const RaftBatch *batch, RaftGroup *group);

/* --- progress.c --- */

/*
 * Asks for the maintenance worker if the entries that this process has just committed have left
 * indexes to be built, or tasks in raft.maintenance.
 */
extern void raft_maintenance_request(RaftGroup *group);

#endif							/* RAFT_APPLY_H */
