/*-------------------------------------------------------------------------
 *
 * readers.h
 *	  Refuses to read a table if this node does not have the rows that the reader must see.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_READERS_H
#define RAFT_APPLY_READERS_H

#include "raft_pg.h"

#include "nodes/execnodes.h"

/*
 * These raise ERROR 40001 if a query that has just been started, or a COPY TO that is about to
 * start, uses such a table.
 */
extern void raft_readers_check_query(const EState *estate);
extern void raft_readers_check_statement(const Node *statement);

#endif							/* RAFT_APPLY_READERS_H */
