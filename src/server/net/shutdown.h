/*-------------------------------------------------------------------------
 *
 * shutdown.h
 *	  Ends streams during a smart shutdown.  Private to src/server/net.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SHUTDOWN_H
#define RAFT_SHUTDOWN_H

#include "server/group/group.h"

/* Call this in the loop of a stream.  Raises an ERROR once the group no longer needs this node. */
extern void raft_end_if_server_stops(RaftGroup *group);

#endif							/* RAFT_SHUTDOWN_H */
