/*-------------------------------------------------------------------------
 *
 * commit.h
 *	  A replicated transaction commits once a quorum has its write set.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_H
#define RAFT_COMMIT_H

#include "access/xact.h"

/* For hooks.c.  Nothing should fail after this has seen XACT_EVENT_PRE_COMMIT. */
extern void raft_commit_xact_event(XactEvent event);

#endif							/* RAFT_COMMIT_H */
