/*-------------------------------------------------------------------------
 *
 * index_order.h
 *	  A replayed statement finds the indexes of a table in the leader's order.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_INDEX_ORDER_H
#define RAFT_DDL_INDEX_ORDER_H

#include "raft_pg.h"

#include "replication/ddl/computed.h"

/*
 * The leader, after a statement: the tables (OIDs) among whose indexes it may have chosen, or whose
 * indexes it may have copied.  The objects (ObjectAddress) are those that it has created.
 */
extern List *raft_index_order_tables(const Node *statement, const List *objects);

/* Replay, before the statement: follows its results of kind RAFT_RESULT_INDEXES. */
extern void raft_index_order_follow(void);

#endif							/* RAFT_DDL_INDEX_ORDER_H */
