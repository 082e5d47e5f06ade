/*-------------------------------------------------------------------------
 *
 * analyzed.h
 *	  The tables that the current transaction has analyzed, which other nodes then analyze, too.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_ANALYZED_H
#define RAFT_COMMIT_ANALYZED_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "nodes/nodes.h"

/* Notes the tables that a utility statement has analyzed, if any. */
extern void raft_analyzed_after_statement(Node *statement);

/* Are there any, and can this transaction tell the others?  If not, ANALYZE concerns this node. */
extern bool raft_analyzed_exists(void);

/* Appends a segment with their names. */
extern void raft_analyzed_encode(StringInfo out);

/* The transaction has ended. */
extern void raft_analyzed_forget(void);

#endif							/* RAFT_COMMIT_ANALYZED_H */
