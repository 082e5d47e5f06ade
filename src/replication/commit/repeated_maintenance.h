/*-------------------------------------------------------------------------
 *
 * repeated_maintenance.h
 *	  Tracks the maintenance that the current transaction has done, so that the other nodes can
 *	  repeat it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_REPEATED_MAINTENANCE_H
#define RAFT_COMMIT_REPEATED_MAINTENANCE_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "nodes/nodes.h"

/*
 * Remembers the tables that a VACUUM or ANALYZE has processed, or the collation whose version a
 * statement has refreshed.  Called after each utility statement.  Does nothing for other statements,
 * in raft_pg's workers, for local writes, or if the database is not replicated.
 */
extern void raft_repeated_after_statement(Node *statement);

/*
 * Returns true if the transaction has run statements that raft_repeated_after_statement() has remembered,
 * and the write fence would let it commit an entry.  If the fence would not, as on a follower, they still
 * succeed, but affect only this node.
 */
extern bool raft_repeated_exists(void);

/*
 * Appends a RAFT_SEGMENT_MAINTENANCE to "out", unless it would be empty.  It names the indexes that
 * the transaction has rebuilt and, if raft_repeated_exists(), what these statements have done.
 */
extern void raft_repeated_encode(StringInfo out);

/* Forgets the statements, at the end of the transaction. */
extern void raft_repeated_forget(void);

#endif							/* RAFT_COMMIT_REPEATED_MAINTENANCE_H */
