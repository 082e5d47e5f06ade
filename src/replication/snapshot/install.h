/*-------------------------------------------------------------------------
 *
 * install.h
 *	  Replaces this node's state with a snapshot, in one transaction.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_INSTALL_H
#define RAFT_SNAPSHOT_INSTALL_H

#include "raft_pg.h"

#include "replication/snapshot/snapshot.h"

/*
 * Installs and commits a snapshot of the source, to which a session must be open.  No other process
 * may apply entries meanwhile.  Returns its index: at least the requested and our applied index.
 */
extern RaftIndex raft_install(RaftGroup *group, const RaftGroupMember *source,
							  const RaftSnapshotRequest *request);

/*
 * What a witness gets instead: the position at which the source's log begins.  Returns that index,
 * and raises ERROR 55000 if it is less than "least".
 */
extern RaftIndex raft_install_position(RaftGroup *group, const RaftGroupMember *source,
									   RaftIndex least);

#endif							/* RAFT_SNAPSHOT_INSTALL_H */
