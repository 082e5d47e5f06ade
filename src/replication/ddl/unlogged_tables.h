/*-------------------------------------------------------------------------
 *
 * unlogged_tables.h
 *	  Empties the unlogged tables of a follower.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_UNLOGGED_TABLES_H
#define RAFT_DDL_UNLOGGED_TABLES_H

#include "raft_pg.h"

/*
 * Truncates all unlogged tables of this database that are not empty.  The applier calls this
 * before it applies the first transaction of a term in which another node leads.
 *
 * It also calls this at the first entry of such a term.  That alone would not do for a physical
 * copy of the leader, which joins in the middle of a term.
 */
extern void raft_unlogged_reset_all(void);

#endif							/* RAFT_DDL_UNLOGGED_TABLES_H */
