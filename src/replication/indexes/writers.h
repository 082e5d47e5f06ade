/*-------------------------------------------------------------------------
 *
 * writers.h
 *	  No statement writes a table while one of its constraints is unbuilt.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_WRITERS_H
#define RAFT_INDEXES_WRITERS_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/*
 * A statement is about to write this table, or its descendants.  A session waits for the builder,
 * and the applier builds the indexes itself.
 */
extern void raft_indexes_await(Oid table);

/* Likewise before a query is planned: ON CONFLICT needs its index by then. */
extern void raft_indexes_await_query(const Query *query);

/* A session has written this table in some way.  Raises ERROR 40001 if it should have waited. */
extern void raft_indexes_check_written(Oid table);

#endif							/* RAFT_INDEXES_WRITERS_H */
