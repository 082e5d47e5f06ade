/*-------------------------------------------------------------------------
 *
 * shutdown.h
 *	  Ends streams during a smart shutdown.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SHUTDOWN_H
#define RAFT_SHUTDOWN_H

#include "server/group/group.h"

/* Is the status in postmaster.pid "stopping"?  It is, before any process gets a signal to stop. */
extern bool raft_server_is_stopping(void);

/* Call this in the loop of a stream.  Raises an ERROR once the group no longer needs this node. */
extern void raft_end_if_server_stops(RaftGroup *group);

#endif							/* RAFT_SHUTDOWN_H */
