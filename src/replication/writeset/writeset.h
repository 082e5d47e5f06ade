/*-------------------------------------------------------------------------
 *
 * writeset.h
 *	  What a transaction has changed in replicated tables, as bytes, and back.
 *
 * A replicated table has the trigger function raft.capture(): AFTER INSERT OR UPDATE OR DELETE
 * FOR EACH ROW, and AFTER TRUNCATE FOR EACH STATEMENT, both ENABLE ALWAYS.  PostgreSQL gives a row
 * trigger to each partition, but not a trigger for TRUNCATE: partitions that may be truncated on their
 * own need one, too.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_H
#define RAFT_WRITESET_H

#include "raft_pg.h"

#include "lib/stringinfo.h"

/* The rows of this node differ from those of the others. */
#define RAFT_ERRCODE_DIFFERS	MAKE_SQLSTATE('5', '5', 'R', '0', '2')

/*
 * Raises ERROR 55000 unless the other nodes can find the rows of this table, and of each of its partitions, by
 * a key.
 */
extern void raft_writeset_check_table(Oid table);

/*
 * The other nodes get the whole content of this table instead of its changes, also of its partitions.  The caller has
 * locked it against changes by others.
 */
extern void raft_writeset_replace(Oid table);

/*
 * A session is about to truncate this table, perhaps because of CASCADE.  Call the other functions before and after the statement,
 * the last one with the result of the first, and also after an error.
 */
extern List *raft_writeset_begin_truncate(void);
extern void raft_writeset_note_truncate(Oid table);
extern void raft_writeset_end_truncate(List *outer, bool has_failed);

/*
 * Has the current transaction changed a replicated table?  Cheap.  It may also return true if the changes have
 * been undone: only raft_writeset_encode() knows.
 */
extern bool raft_writeset_exist(void);

/*
 * Do changed tables have constraints that can be checked at COMMIT?  Such a check can wait for another transaction.  Not cheap:
 * opens each of them.
 */
extern bool raft_writeset_can_be_deferred(void);

/*
 * Appends the net effect of the current transaction.  Appends nothing if there is none.  Call it
 * after the last trigger has been fired, as at XACT_EVENT_PRE_COMMIT.  It can be called repeatedly.  May raise an ERROR.
 *
 * only_noted: a statement may still be running whose triggers have not been fired for all of its rows.  These do not count yet.
 */
extern void raft_writeset_encode(StringInfo out, bool only_noted);

/* The tables that raft_writeset_apply() has left open for its next call.  Initialize this with zeroes. */
typedef struct RaftTargets
{
	MemoryContext context;		/* below that of the transaction; NULL = none is open */
	List	   *open;
} RaftTargets;

/*
 * Executes such bytes on another node, in the caller's transaction.  Fires no trigger, and calls functions of
 * types and indexes with the privileges of the table's owner.  Raises ERROR 55R02 if a row is missing, or
 * there already; XX001 if the bytes are damaged.
 */
extern void raft_writeset_apply(RaftTargets *targets, const char *data, Size size);

/*
 * Call this before anything else uses or alters these tables, before the active snapshot or the subtransaction changes, and
 * before the commit; but not after an error.
 */
extern void raft_targets_close(RaftTargets *targets);

#endif							/* RAFT_WRITESET_H */
