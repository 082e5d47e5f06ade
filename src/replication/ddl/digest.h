/*-------------------------------------------------------------------------
 *
 * digest.h
 *	  A digest of the definitions that a statement has made travels with it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_DIGEST_H
#define RAFT_DDL_DIGEST_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/*
 * Adds the step for a statement that has ended.  It has created or altered these objects
 * (ObjectAddress), among which are these new relations (OIDs).
 */
extern void raft_digest_send(Node *statement, const List *objects, const List *created);

/* Raises ERROR 55R02 unless this node has the definitions in a segment's data. */
extern void raft_digest_check(const char *data, Size size);

#endif							/* RAFT_DDL_DIGEST_H */
