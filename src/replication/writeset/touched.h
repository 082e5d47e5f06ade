/*-------------------------------------------------------------------------
 *
 * touched.h
 *	  Which row versions the current transaction may have written or deleted.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_TOUCHED_H
#define RAFT_WRITESET_TOUCHED_H

#include "raft_pg.h"

#include "access/transam.h"
#include "access/xact.h"
#include "lib/ilist.h"
#include "storage/itemptr.h"
#include "utils/hsearch.h"

/* TIDs, packed into integers that sort in physical order. */
typedef struct RaftTids
{
	uint64	   *items;
	int64		n;
	int64		allocated;
} RaftTids;

static inline uint64
raft_tid_pack(const ItemPointerData *tid)
{
	return (uint64) ItemPointerGetBlockNumberNoCheck(tid) << 16 |
		ItemPointerGetOffsetNumberNoCheck(tid);
}

static inline void
raft_tid_unpack(uint64 packed, ItemPointer tid)
{
	ItemPointerSet(tid, (BlockNumber) (packed >> 16), (OffsetNumber) packed);
}

/* TRUNCATE gives a table another file, and undoing it returns the old one. */
typedef struct RaftFile
{
	Oid			table;
	Oid			file;			/* pg_class.relfilenode */
} RaftFile;

typedef struct RaftTouched
{
	RaftFile	file;			/* key */
	TransactionId by;			/* first surviving (sub)transaction that touched it */
	TransactionId truncated;	/* the one that emptied it, when it got this file or later */
	TransactionId replaced;		/* the one because of which all rows are sent */
	RaftTids	old;			/* versions that were updated or deleted */
	RaftTids	new;			/* versions that were written */
	slist_node	link;
} RaftTouched;

/* What was touched since the last step. */
typedef struct RaftTouchedFiles
{
	HTAB	   *table;			/* NULL = nothing */
	slist_head	list;			/* the newest first */
} RaftTouchedFiles;

extern RaftTouchedFiles *raft_touched_files(void);

/* NULL if nothing was touched there. */
extern const RaftTouched *raft_touched_find(RaftFile file);

/*
 * Hands over what was touched so far, and starts afresh; this cannot fail.  If ROLLBACK TO undoes
 * the step, it is given back.  That can fail halfway, and may be retried.
 */
extern void raft_touched_take(RaftTouchedFiles *taken);
extern void raft_touched_give_back(RaftTouchedFiles *files);

/* Has this (sub)transaction done something, and was not rolled back? */
static inline bool
raft_touched_by(TransactionId xid)
{
	return TransactionIdIsValid(xid) && TransactionIdIsCurrentTransactionId(xid);
}

#endif							/* RAFT_WRITESET_TOUCHED_H */
