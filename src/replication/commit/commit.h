/*-------------------------------------------------------------------------
 *
 * commit.h
 *	  Ordinary transactions commit once a quorum has what they have changed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_H
#define RAFT_COMMIT_H

#include "access/xact.h"

/* For hooks.c.  Nothing should fail after this has seen XACT_EVENT_PRE_COMMIT. */
extern void raft_commit_xact_event(XactEvent event);

#endif							/* RAFT_COMMIT_H */
