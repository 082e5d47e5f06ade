/*-------------------------------------------------------------------------
 *
 * raft_pg.h
 *	  Included by every server-side file of the extension.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PG_H
#define RAFT_PG_H

#include "postgres.h"
#include "fmgr.h"
#include "lib/stringinfo.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "util/compat.h"
#include "raft/core/raft.h"
#include "util/execution.h"
#include "util/settings.h"
#include "raft/wire/config.h"
#include "raft/wire/frame.h"
#include "raft/wire/names.h"
#include "raft/wire/record.h"

/* True if the library was loaded by shared_preload_libraries. */
extern bool raft_preloaded;

/* Raises ERROR 55000, with a hint to preload the library, unless raft_preloaded. */
extern void raft_require_preload(void);

/*
 * Returns the time in microseconds on this machine's monotonic clock, which the Raft algorithm
 * uses too.
 */
extern RaftTime raft_now(void);

/*
 * Returns the time in microseconds since 1970.  This clock can jump, so do not use it to measure
 * durations.
 */
extern uint64 raft_wall_clock(void);

/*
 * Returns the raft_now() time that is timeout_ms ahead, or 0, which means no deadline, for a
 * timeout of zero or less.  Unlike with a TimestampTz, setting back the system time does not
 * prolong a wait.
 */
extern RaftTime raft_deadline_in(long timeout_ms);

/*
 * Converts a deadline to a timeout for WaitLatch(): the milliseconds that are left, 0 if the
 * deadline has passed, or -1 if there is no deadline.
 */
extern long raft_remaining_ms(RaftTime deadline);

/*
 * Returns the wait event that pg_stat_activity shows under this name, which must be a string
 * constant.  Before PostgreSQL 17 all names give the event "Extension".
 */
extern uint32 raft_wait_event(const char *name);

/*
 * Waits until this process's latch is set, or for timeout_ms (-1 = forever), and resets the latch.
 * Exits if the postmaster has died.  The caller must handle interrupts.
 */
extern void raft_wait_latch(long timeout_ms, uint32 wait_event);

/*
 * Returns the pids (an integer list) that keep process "pid" from getting a lock, by
 * pg_blocking_pids().
 */
extern List *raft_blocking_pids(int pid);

/* Creates a hash table whose keys are compared as bytes.  It can grow beyond n_entries. */
extern HTAB *raft_hash_create(const char *name, int n_entries, Size key_size, Size entry_size,
							  MemoryContext context);

/* Adds a key to a hash table that serves as a set.  Returns false if it was there already. */
extern bool raft_hash_add(HTAB *set, const void *key);

/*
 * raft_context_create() returns a new child of the current memory context.  raft_context_enter()
 * also makes that child the current context.
 */
#define raft_context_create(name) \
	AllocSetContextCreate(CurrentMemoryContext, name, ALLOCSET_DEFAULT_SIZES)
#define raft_context_enter(name) \
	(MemoryContextSwitchTo(raft_context_create(name)), CurrentMemoryContext)

/* Undoes raft_context_enter(): switches to the context's parent, and deletes the context. */
extern void raft_context_leave(MemoryContext context);

/*
 * Arranges for one call of forget() when the current transaction has ended and TopTransactionContext is
 * reset, so that it can clear pointers into that context.  Repeating this in a transaction does nothing.
 */
extern void raft_forget_at_xact_end(void (*forget) (void));

/*
 * Copies a string like strlcpy(), but never truncates it within a multibyte character.  NULL is
 * copied as an empty string.
 */
extern void raft_copy_text(char *to, Size size, const char *from);

/* Appends keyword=value to a connection string, quoted for libpq if necessary. */
extern void raft_append_conninfo_option(StringInfo text, const char *keyword, const char *value);

/* Loops over a list of HeapTuple. */
#define foreach_tuple(tuple, list)	foreach_ptr(HeapTupleData, tuple, list)

/* Converts an SQLSTATE from its five characters to the integer that errcode() takes. */
static inline int
raft_sqlstate(const char *state)
{
	return MAKE_SQLSTATE(state[0], state[1], state[2], state[3], state[4]);
}

#define RAFT_EXTENSION			"raft_pg"
#define RAFT_SCHEMA				"raft"

#endif							/* RAFT_PG_H */
