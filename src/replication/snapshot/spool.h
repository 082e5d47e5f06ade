/*-------------------------------------------------------------------------
 *
 * spool.h
 *	  The committed entries that follow a snapshot, kept on this node's disk until it has caught up.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_SPOOL_H
#define RAFT_SNAPSHOT_SPOOL_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "server/catalog/applied.h"
#include "server/group/group.h"

extern const RaftGroupPart raft_spool_part;

/* --- snapshot worker --- */

/* Starts the spooler for the entries after this index.  Our exit closes the spool again .. */
extern void raft_spool_open(RaftGroup *group, const RaftGroupMember *source, RaftIndex index);

/* .. unless the snapshot has been committed. */
extern void raft_spool_commit(RaftGroup *group);

/* --- spooler --- */

/* Where the entries come from. */
typedef struct RaftSpoolSource
{
	char		name[RAFT_MAX_NODE_NAME + 1];
	char		conninfo[RAFT_MAX_CONNINFO + 1];
} RaftSpoolSource;

/*
 * Creates the file, which lasts until this process exits.  Returns the first entry to fetch, or 0
 * if the spool for which this process was started is closed already.
 */
extern RaftIndex raft_spool_create(RaftGroup *group, RaftSpoolSource *source);

/*
 * Appends whole records, which their source knew as committed in this term.  The spool can then be
 * applied up to entry "last".
 */
extern void raft_spool_append(RaftGroup *group, const StringInfoData *records, RaftIndex last,
							  RaftTerm known_in);

/* --- node worker; these never wait --- */

/*
 * The leader's log begins after "least".  Returns true if the spool reaches that far: the applier
 * then applies it, and reports the result like a snapshot.
 */
extern bool raft_spool_request(RaftGroup *group, RaftIndex least);

/* Gets the spool's entries.  False if there is no spool, or its snapshot is not installed yet. */
extern bool raft_spool_range(RaftGroup *group, RaftIndex *first, RaftIndex *last);

/* Ends the spooler, if there is one. */
extern void raft_spool_close(RaftGroup *group);

/* --- applier --- */

/* Returns the entry up to which the spool is to be applied; 0 = none. */
extern RaftIndex raft_spool_wanted(RaftGroup *group);

/* Like raft_log_read().  "first" must not decrease.  Sets *known_in.  Needs a transaction. */
extern RaftIndex raft_spool_read(RaftGroup *group, RaftIndex first, RaftIndex last, Size max_bytes,
								 StringInfo out, RaftTerm *known_in);

/* Call this in each transaction that applies such entries: the log must continue after them. */
extern void raft_spool_store_position(const RaftApplied *applied, RaftTerm known_in);

/* The entries up to "wanted" are applied: tells the node worker.  Needs no transaction. */
extern void raft_spool_report(RaftGroup *group, RaftIndex wanted);

#endif							/* RAFT_SNAPSHOT_SPOOL_H */
