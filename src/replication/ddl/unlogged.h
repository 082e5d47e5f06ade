/*-------------------------------------------------------------------------
 *
 * unlogged.h
 *	  Rows of unlogged tables exist only on the leader that has written them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_UNLOGGED_H
#define RAFT_DDL_UNLOGGED_H

#include "raft_pg.h"

/* The same for all that have rows. */
extern void raft_unlogged_reset_all(void);

#endif							/* RAFT_DDL_UNLOGGED_H */
