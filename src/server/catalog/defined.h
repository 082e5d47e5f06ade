/*-------------------------------------------------------------------------
 *
 * defined.h
 *	  The table raft.defined: the last entry that contained DDL.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DEFINED_H
#define RAFT_DEFINED_H

#include "raft_pg.h"

/* Call both in a transaction.  Reading returns 0 if there was no such entry. */
extern RaftIndex raft_defined_read(void);
extern void raft_defined_store(RaftIndex index);

#endif							/* RAFT_DEFINED_H */
