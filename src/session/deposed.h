/*-------------------------------------------------------------------------
 *
 * deposed.h
 *	  Ends the sessions of a node that has lost its leadership.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DEPOSED_H
#define RAFT_DEPOSED_H

#include "server/group/group.h"

/*
 * Called by the launcher for the group in slot n, whenever the role of its node may have changed.
 * Returns the time at which to call it again at the latest; 0 = none.
 */
extern RaftTime raft_end_deposed_sessions(RaftGroup *group, int n);

#endif							/* RAFT_DEPOSED_H */
