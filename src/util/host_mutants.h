/*-------------------------------------------------------------------------
 *
 * host_mutants.h
 *	  Old bugs of the host that a test can put back, to prove that the tests find
 *	  them.
 *
 * They exist only in a build with RAFT_INJECTION_POINTS (util/injection_point.h).  A mutant is active
 * while the injection point directory contains a file with its name and the word "mutant".
 * test/mutants/server/list names the test that must fail with each one ("make mutants").
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_HOST_MUTANTS_H
#define RAFT_HOST_MUTANTS_H

#include "util/injection_point.h"

typedef enum RaftHostMutant
{
	RAFT_MUTANT_APPLY_EARLY,	/* entries are applied before they are committed */
	RAFT_MUTANT_DURABLE_BEFORE_FLUSH,	/* a write is reported durable before WAL is flushed */
	RAFT_MUTANT_INBOX_OVERFILLED,	/* a ring accepts 8 bytes more than it can hold */
	RAFT_MUTANT_INBOX_PUT_WHEN_LOST,	/* a stream keeps writing after its epoch has ended */
	RAFT_MUTANT_INBOX_RING_REUSED,	/* a ring is reassigned with frames still in it */
	RAFT_MUTANT_INBOX_SKIP_UNCHECKED,	/* the rest of a ring is skipped even if it is not free */
	RAFT_MUTANT_LOG_BASE_IGNORED,	/* an installed snapshot is not compared with the log at startup */
	RAFT_MUTANT_LOG_BEGINS_IN_PAGE, /* a log that begins anew continues on a page with old records */
	RAFT_MUTANT_LOG_BEGINS_UNANNOUNCED, /* a new beginning is not announced to readers of block 0 */
	RAFT_MUTANT_LOG_BOUNDARY_PASSED,	/* a record that starts a page is not counted as its first */
	RAFT_MUTANT_LOG_CONFIG_KEPT,	/* a truncated configuration still counts as part of the log */
	RAFT_MUTANT_LOG_CONFIG_UNCHECKED,	/* the base configuration's checksum is not verified */
	RAFT_MUTANT_LOG_EMPTY_TRUSTED,	/* a log that has lost its block 0 is created anew */
	RAFT_MUTANT_LOG_FORMER_RING_FREE, /* after a change of size, blocks in use count as free */
	RAFT_MUTANT_LOG_FREE_PART_PAGE, /* the dropped part of the first page counts as free */
	RAFT_MUTANT_LOG_GENERATION_KEPT,	/* a truncation is not announced to readers */
	RAFT_MUTANT_LOG_HINT_KEPT,	/* the position where a read ended survives a truncation */
	RAFT_MUTANT_LOG_READ_UNCHECKED, /* a reader does not verify checksums */
	RAFT_MUTANT_LOG_RING_LOW_KEPT,	/* bytes in shared memory are overwritten unannounced */
	RAFT_MUTANT_LOG_SLOTS_LOW_KEPT, /* positions likewise */
	RAFT_MUTANT_LOG_SOURCE_TERM_LOST,	/* the term in which a snapshot was committed is lost in a crash */
	RAFT_MUTANT_LOG_VOTE_KEPT,	/* a vote is carried over into a term without one */
	RAFT_MUTANT_PAUSE_SKIPPED,	/* the applier does not wait for the snapshots of raft_verify() */
	RAFT_MUTANT_QUEUE_FREED_EARLY,	/* an item is free before its reader is done with it */
	RAFT_MUTANT_QUEUE_GAP_UNCOUNTED,	/* room is counted without the gap at the ring's end */
	RAFT_MUTANT_QUEUE_KEPT,		/* a new reader gets what was meant for the one before */
	RAFT_MUTANT_QUEUE_ROOM_PROMISED,	/* who waits for room is waked when there may be none */
	RAFT_MUTANT_SEND_CACHE_KEPT,	/* cached entries are sent again after a truncation */
	RAFT_MUTANT_SETTLE_ALL_REPORTED,	/* a flush is taken for one of all writes */
	RAFT_MUTANT_SETTLE_END_KEPT,	/* a write that joins another one is durable with it */
	RAFT_MUTANT_SETTLE_FLUSH_UNASKED,	/* the flusher does not hear of the write that joins another */
	RAFT_MUTANT_SLOT_SERIALS_REPEATED,	/* serials begin anew with each start of the server */
	RAFT_MUTANT_SLOT_SERIAL_IGNORED,	/* an outcome goes to whoever waits in the slot now */
	RAFT_MUTANT_SLOT_TAKEN_STOPPED, /* a command that the worker had is called "not appended" */
	RAFT_MUTANT_SLOT_TERM_SUPERSEDED,	/* a no-op supersedes commands of its own term, too */
	RAFT_MUTANT_SLOT_UNSEEN_KEPT,	/* the proposer of a command whose result is lost hears nothing */
	RAFT_MUTANT_SNAPSHOT_GOES_BACK, /* a copy may be older than what is applied here */
	RAFT_MUTANT_SNAPSHOT_UNLOCKED,	/* tables are not locked on the node that is copied */
	RAFT_MUTANT_TICK_FIRST		/* an expired deadline is handled before waiting messages */
} RaftHostMutant;

#ifdef RAFT_INJECTION_POINTS
#define RAFT_HOST_MUTANT(name)	((void) RAFT_MUTANT_##name, raft_injected(#name))
#else
#define RAFT_HOST_MUTANT(name)	false
#endif

#endif							/* RAFT_HOST_MUTANTS_H */
