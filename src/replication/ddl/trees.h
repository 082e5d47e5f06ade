/*-------------------------------------------------------------------------
 *
 * trees.h
 *	  The stored expressions of a table that was replayed from text that we have printed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_TREES_H
#define RAFT_DDL_TREES_H

#include "raft_pg.h"

#include "utils/relcache.h"

/* Adds a step with the trees of the table's defaults, checks, indexes and statistics. */
extern void raft_table_trees_send(Relation table);

/* Stores these.  If they are from another major version, only removes covers from our own. */
extern void raft_table_trees_replay(const char *data, Size size);

#endif							/* RAFT_DDL_TREES_H */
