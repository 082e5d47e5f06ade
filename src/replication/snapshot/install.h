/*-------------------------------------------------------------------------
 *
 * install.h
 *	  Replaces this node's replicated state with a Raft snapshot, in one transaction.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_INSTALL_H
#define RAFT_SNAPSHOT_INSTALL_H

#include "raft_pg.h"

#include "replication/snapshot/snapshot.h"

/*
 * Replaces this node's replicated state with a Raft snapshot of the source, and commits.  The caller must
 * have connected to the source with raft_remote_open(), and must prevent the applier from running.  Returns
 * the index of the last log entry that the snapshot includes, which is not less than request->least, nor
 * less than this node's previous applied index.
 */
extern RaftIndex raft_install(RaftGroup *group, const RaftGroupMember *source,
							  const RaftSnapshotRequest *request);

/*
 * Installs the equivalent of a Raft snapshot on a witness, a member that has a log but no data:
 * stores and commits only the entry after which the source's log begins, so that the witness's
 * log continues there.  Returns the index of that entry.  Raises ERROR 55000 instead if the
 * index is less than "least".
 */
extern RaftIndex raft_install_base(RaftGroup *group, const RaftGroupMember *source,
								   RaftIndex least);

#endif							/* RAFT_SNAPSHOT_INSTALL_H */
