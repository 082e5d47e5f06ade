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

/*
 * Returns true if the status in postmaster.pid is "stopping".  The postmaster writes that before it
 * signals any process to stop.
 */
extern bool raft_server_is_stopping(void);

/* Returns true if this node has noticed a shutdown, for which clients have yet to leave. */
extern bool raft_shutdown_awaits_clients(RaftGroup *group);

/*
 * Does nothing unless the server is shutting down.  Otherwise asks the node worker to transfer the
 * leadership, and raises an ERROR to end the calling backend's stream once this node has not been
 * the leader for about a second, and no client is left.  Each incoming stream calls this in its
 * loop, since a smart shutdown waits for those backends.
 */
extern void raft_end_if_server_stops(RaftGroup *group);

#endif							/* RAFT_SHUTDOWN_H */
