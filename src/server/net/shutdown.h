/*-------------------------------------------------------------------------
 *
 * shutdown.h
 *	  What streams do while the server waits for its clients to leave.  Private to src/server/net.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SHUTDOWN_H
#define RAFT_SHUTDOWN_H

#include "server/group/group.h"

/* Call this in the loop of a stream.  Raises an ERROR once this node has no part in the group any more. */
extern void raft_end_if_server_stops(RaftGroup *group);

#endif							/* RAFT_SHUTDOWN_H */
