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

/* Places in a table, packed into integers, which sort in the order of the file. */
typedef struct RaftPlaces
{
	uint64	   *places;
	int64		n;
	int64		allocated;
} RaftPlaces;

static inline uint64
raft_place_pack(const ItemPointerData *tid)
{
	return (uint64) ItemPointerGetBlockNumberNoCheck(tid) << 16 | ItemPointerGetOffsetNumberNoCheck(tid);
}

static inline void
raft_place_unpack(uint64 place, ItemPointer tid)
{
	ItemPointerSet(tid, (BlockNumber) (place >> 16), (OffsetNumber) place);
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
	TransactionId by;			/* (sub)transaction that has touched it first, of those that were not rolled back */
	TransactionId truncated;	/* the one that has emptied the table, when it got this file or later */
	TransactionId replaced;		/* the one because of which all rows are sent */
	RaftPlaces	old;			/* versions that were updated or deleted */
	RaftPlaces	new;			/* versions that were written */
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
 * Hands over what was touched until now, and begins anew; this cannot fail.  If ROLLBACK TO undoes
 * the step, it is given back.  That can fail half way, and may be repeated.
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
