/*-------------------------------------------------------------------------
 *
 * origins.h
 *	  Keeps the progress of replication origins in the replicated table raft.origins.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_LOGICAL_ORIGINS_H
#define RAFT_LOGICAL_ORIGINS_H

#include "raft_pg.h"

#include "access/xlogdefs.h"
#include "nodes/pg_list.h"
#include "replication/writeset/segments.h"
#include "storage/itemptr.h"

/* A row of raft.origins, whose comments describe the columns. */
typedef struct RaftOriginRow
{
	const char *name;
	bool		is_subscription;
	Oid			table;
	XLogRecPtr	position;
	bool		is_dropped;
	uint64		system_id;
	Datum		group_id;		/* a uuid; with 0, raft_origin_write() stores the present id */
	ItemPointerData tid;		/* invalid if the row is not stored */
} RaftOriginRow;

/* Returns true if this session's changes of origins and subscriptions are replicated to a group. */
extern bool raft_origins_are_replicated(void);

/* Returns the row with this key.  If there is none, returns a new one that is not stored yet. */
extern RaftOriginRow *raft_origin_read(const char *name, bool is_subscription, Oid table);

/* Returns the rows (RaftOriginRow) of the subscription with this name, or with NULL all rows. */
extern List *raft_origins_read(const char *subscription);

/* Returns true if the row was written before raft_recover(), which gives the group a new id. */
extern bool raft_origin_is_inherited(const RaftOriginRow *origin);

/*
 * These store and delete a row.  After either call, the caller must read the row again before it makes
 * another change.
 */
extern void raft_origin_write(const RaftOriginRow *origin);
extern void raft_origin_delete(const RaftOriginRow *origin);

/*
 * Returns the OID of the subscription after which PostgreSQL has named an origin, or InvalidOid.
 * Sets *table to the table that is being copied under this origin, or to InvalidOid.
 */
extern Oid	raft_origin_subscription(const char *name, Oid *table);

/* Returns the names (char *) of this server's origins. */
extern List *raft_origin_names(void);

/*
 * Creates, moves or drops this server's origin, so that it agrees with a row (RaftOriginRow).
 * Raises ERROR 55006 if the origin differs and is in use, and 53400 if the server can track no
 * more.
 */
extern void raft_origin_restore(void *row);

/*
 * Calls raft_origin_restore() for all origins except those of table synchronization workers, and skips
 * those that fail.
 */
extern void raft_origins_restore(void);

/* Stores the progress of the subscriptions that a database had before its adoption. */
extern void raft_origins_adopt(void);

/*
 * Brings this server's origins up to date if it is the leader, and "function" is about to read or set up an
 * origin.
 */
extern void raft_origins_before_call(Oid function);

/*
 * Stores the progress of the session's origin; called before the commit of a transaction that has an origin
 * and an xid.  Raises FATAL 40001 if the group has progress that the session does not have.
 */
extern void raft_origins_before_commit(void);

/* --- commit_origins.c --- */

/* Appends the RAFT_SEGMENT_ORIGIN for the session's origin, which must be set. */
extern void raft_origin_encode(StringInfo out);

/*
 * Makes the applier's transaction commit with the origin in this segment, if this server has that origin or
 * can create it.  Raises an ERROR if the segment is damaged.  raft_origin_end_apply() must be called at
 * the end of each transaction.
 */
extern void raft_origin_begin_apply(const RaftSegment *segment);
extern void raft_origin_end_apply(bool is_commit);

#endif							/* RAFT_LOGICAL_ORIGINS_H */
