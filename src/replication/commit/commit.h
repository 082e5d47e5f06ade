/*-------------------------------------------------------------------------
 *
 * commit.h
 *	  A replicated transaction commits once a quorum has its write set.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_H
#define RAFT_COMMIT_H

#include "raft_pg.h"

#include "access/xact.h"
#include "nodes/nodes.h"

/* For hooks.c.  Nothing should fail after this has seen XACT_EVENT_PRE_COMMIT. */
extern void raft_commit_xact_event(XactEvent event);

/* For hooks.c.  Flushes the last commit of this session before VACUUM. */
extern void raft_commit_before_statement(const Node *statement);

#endif							/* RAFT_COMMIT_H */
