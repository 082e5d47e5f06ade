/*-------------------------------------------------------------------------
 *
 * applied.h
 *	  The table raft.applied, and three more tables that say how far this node has executed the log.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLIED_H
#define RAFT_APPLIED_H

#include "raft_pg.h"

#include "storage/lockdefs.h"
#include "utils/snapshot.h"

/* The one row of raft.applied. */
typedef struct RaftApplied
{
	RaftIndex	index;
	uint64		failures;		/* commands up to there whose result is an error */
	const char *function;		/* function that gets the commands; NULL = none */
	RaftTerm	term;			/* of the entry at index */
	uint64		clock;			/* of that, or of a later one of its commit group */
	uint64		ahead;			/* bit n: entry index + 1 + n is applied, too, if it has that term */
	uint64		next_xid;		/* beyond the ids that other nodes have committed: writeset/xids.h */
	uint64		xid_epochs;		/* added to this server's ids, to get beyond that */
	RaftIndex	oldest_chunk;	/* later entries may need the log from here on; 0 = they do not */
} RaftApplied;

/*
 * These read the row, as the transaction or the given MVCC snapshot sees it.  It may lack entries
 * that this node's sessions have committed; raft_position_read() includes them.
 */
extern void raft_applied_read(RaftApplied *applied);
extern void raft_applied_read_as_of(RaftApplied *applied, Snapshot snapshot);

/*
 * Updates the row.  Raises an ERROR unless its index is "before": something else has changed it.
 * Never decreases next_xid and xid_epochs, so 0 keeps them.
 */
extern void raft_applied_store(RaftIndex before, const RaftApplied *applied);

/* Returns the last entry that is applied, be it ahead of others. */
extern RaftIndex raft_applied_last(const RaftApplied *applied);

/*
 * Call this in a SERIALIZABLE transaction with a request id while it may still fail.  Raises the
 * serialization failure that storing the id might meet because of raft_request_status(), which
 * reads this table, too.
 */
extern void raft_applied_check_conflicts(void);

/* --- raft.configuration: the newest configuration that this node has applied --- */

/* The payload of a configuration entry (raft/wire/config.h), and where that entry is. */
typedef struct RaftConfiguration
{
	RaftIndex	index;
	const uint8 *data;
	uint32		size;
} RaftConfiguration;

/* Call both in a transaction.  Reading allocates the data; false if there is no row yet. */
extern bool raft_configuration_read(RaftConfiguration *configuration);
extern void raft_configuration_store(const RaftConfiguration *configuration);

/* --- raft.defined: the last entry that contained DDL --- */

/* Call both in a transaction.  Reading returns 0 if there was no such entry. */
extern RaftIndex raft_defined_read(void);
extern void raft_defined_store(RaftIndex index);

/* --- raft.installed: the last snapshot that was installed here --- */

typedef struct RaftInstalled
{
	RaftIndex	index;			/* its last entry, or the one before its oldest open chunk */
	RaftTerm	term;			/* of that entry */
	uint64		clock;			/* likewise */
	RaftConfiguration configuration;	/* active at that index */
	RaftTerm	source_term;	/* source's term, read after the snapshot began */
	const char *source;			/* its name */
} RaftInstalled;

/* Call both in a transaction.  Reading allocates; false if nothing was installed. */
extern bool raft_installed_read(RaftInstalled *installed);
extern void raft_installed_store(const RaftInstalled *installed);

#endif							/* RAFT_APPLIED_H */
