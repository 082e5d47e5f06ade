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

#include "lib/stringinfo.h"
#include "storage/lockdefs.h"
#include "utils/snapshot.h"

/* What the entries since the stored index say of transaction ids (builtins/README.md). */
typedef struct RaftSeenXids
{
	StringInfoData committed;	/* array of uint64; not allocated while it is empty */
	uint64		horizon;
	uint64		first_shown;	/* the first id that SQL has asked for; 0 = none */
	uint64		unnamed_below;	/* ids below this one may have committed without being named */
	uint64		own_next;		/* beyond the ids that this node's sessions have committed */
	bool		has_gap;		/* were some of those entries not looked at? */
	bool		has_all_rows;	/* does this transaction store all rows anew? */
} RaftSeenXids;

/* The one row of raft.applied. */
typedef struct RaftApplied
{
	RaftIndex	index;			/* every entry up to this one is applied */
	uint64		failures;		/* number of commands up to index whose result is an error */
	const char *function;		/* name of the apply function for commands; NULL = none */
	RaftTerm	term;			/* term of the entry at index */
	uint64		clock;			/* time that the entry at index, or a later entry of its commit
								 * group, carries from its leader; microseconds */
	uint64		ahead;			/* bitmap: bit n is set if entry index + 1 + n is applied too; the
								 * bit is valid only if that entry's term equals "term" */
	uint64		next_xid;		/* a 64-bit xid higher than all xids that leaders have committed
								 * (builtins/xids.h) */
	uint64		xid_epochs;		/* epochs added to this server's 64-bit xids when SQL shows them,
								 * so that they exceed next_xid */
	RaftIndex	oldest_chunk;	/* index of the oldest chunk that entries not yet applied may still
								 * need; 0 = none */
	RaftIndex	roles_index;	/* no entry between this one and "index" has changed the roles; 0 =
								 * unknown */

	/* These are only read.  To change them, raft_applied_store() goes by "seen". */
	uint64		xid_horizon;	/* all transactions below this id have ended, or are prepared */
	uint64		xids_complete;	/* all commits from this id on are recorded; 0 = unknown */
	const bytea *recent_xids;	/* see committed_xids.h */
	uint64		xmin_valid_from;	/* comparing xmin with a lower id can miss rows on this node */

	const RaftSeenXids *seen;	/* NULL stands for a gap */
} RaftApplied;

/*
 * These read the row of raft.applied, as the transaction or the given MVCC snapshot sees it.  The
 * row may not cover entries that this node's sessions have committed; raft_applied_index_read() includes
 * those.
 */
extern void raft_applied_read(RaftApplied *applied);
extern void raft_applied_read_as_of(RaftApplied *applied, Snapshot snapshot);

/*
 * Stores *applied in the row of raft.applied.  "before" is the index that the caller expects the
 * row to contain; any other value raises an ERROR, because something else must have changed the
 * table.  The stored next_xid, xid_epochs and xmin_valid_from are kept if we pass lower
 * values.
 */
extern void raft_applied_store(RaftIndex before, const RaftApplied *applied);

/*
 * With entries that do not name their ids, as before ALTER EXTENSION, a follower uses up xids only
 * once it is this many behind the leader.
 */
#define RAFT_XID_FOLLOW_DISTANCE	4096

/* Returns true if a 64-bit id is before a recent one, or if its lower bits are, which xmin has. */
static inline bool
raft_xid_precedes(uint64 id, uint64 recent)
{
	return id < recent || (int32) (id - recent) < 0;
}

/*
 * Returns true if a node that gives out this id has not been able to follow the leader to a
 * horizon.
 */
static inline bool
raft_xid_is_behind(uint64 id, uint64 horizon)
{
	return id + RAFT_XID_FOLLOW_DISTANCE < horizon;
}

/*
 * Returns the highest applied index: applied->index, or the last entry that the bitmap
 * applied->ahead marks.
 */
extern RaftIndex raft_applied_last(const RaftApplied *applied);

/* --- raft.configuration: the newest configuration that this node has applied --- */

/* The payload of a configuration entry (raft/wire/config.h), and that entry's index in the log. */
typedef struct RaftConfiguration
{
	RaftIndex	index;
	const uint8 *data;
	uint32		size;
} RaftConfiguration;

/*
 * These read and replace the row of raft.configuration, in a transaction.  Reading allocates the
 * payload, and returns false if there is no row yet.
 */
extern bool raft_configuration_read(RaftConfiguration *configuration);
extern void raft_configuration_store(const RaftConfiguration *configuration);

/* --- raft.defined: the last entry that contained DDL --- */

/* These read and replace the index in raft.defined, in a transaction; 0 = no entry had DDL. */
extern RaftIndex raft_defined_read(void);
extern void raft_defined_store(RaftIndex index);

/*
 * Like raft_defined_read(), but whatever the transaction's isolation level is, sees all committed
 * DDL and causes no serialization failure.  May return 0 if DDL is committing at this moment.
 */
extern RaftIndex raft_defined_latest(void);

/* --- raft.installed: the last Raft snapshot that was installed here --- */

/* The row of raft.installed. */
typedef struct RaftInstalled
{
	RaftIndex	index;			/* the Raft snapshot's last entry; if chunks were still needed
								 * then, the entry before the oldest such chunk */
	RaftTerm	term;			/* term of the entry at index */
	uint64		clock;			/* time that the entry at index carries from its leader;
								 * microseconds */
	RaftConfiguration configuration;	/* the configuration that is active at index */
	RaftTerm	source_term;	/* the source's current term, read after the snapshot began */
	const char *source;			/* name of the node that sent the snapshot */
} RaftInstalled;

/*
 * These read and replace the row of raft.installed, in a transaction.  Reading allocates the
 * strings, and returns false if no Raft snapshot was ever installed.
 */
extern bool raft_installed_read(RaftInstalled *installed);
extern void raft_installed_store(const RaftInstalled *installed);

#endif							/* RAFT_APPLIED_H */
