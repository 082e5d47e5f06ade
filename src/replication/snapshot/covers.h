/*-------------------------------------------------------------------------
 *
 * covers.h
 *	  Keeps PostgreSQL from evaluating the expressions of the tables that a snapshot creates.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_COVERS_H
#define RAFT_SNAPSHOT_COVERS_H

#include "raft_pg.h"

#include "nodes/nodes.h"

/* A partition key must not be constant, and PostgreSQL never simplifies a comparison of rows. */
#define RAFT_COVER(text)	"CASE WHEN false THEN " text " WHEN (0, 0) < (0, 0) THEN NULL END"

/* Returns a raw expression with a cover around this one. */
extern Node *raft_cover(Node *expression);

/* Covers the checks, generated columns and partition keys in a statement of pg_dump. */
extern void raft_cover_statement(Node *statement);

/* Returns a stored tree without its covers; NULL if it has none. */
extern char *raft_uncover(const char *tree);

#endif							/* RAFT_SNAPSHOT_COVERS_H */
