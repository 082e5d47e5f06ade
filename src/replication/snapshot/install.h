/*-------------------------------------------------------------------------
 *
 * install.h
 *	  Replaces this node's state by a copy, in one transaction.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_INSTALL_H
#define RAFT_SNAPSHOT_INSTALL_H

#include "raft_pg.h"
#include "server/group/group.h"
#include "server/catalog/installed.h"

/*
 * Copies the state of the source, to which a session must be open, and commits it.  No
 * other process may apply entries meanwhile.  The copy contains at least the entries up
 * to "least", and those applied here.  Returns its index.
 */
extern RaftIndex raft_install(RaftGroup *group, const RaftGroupMember *source, RaftIndex least);

/* Tells the node worker what the last transaction has installed: its log continues after that. */
extern void raft_installed_publish(RaftGroup *group, const RaftInstalled *installed);

#endif							/* RAFT_SNAPSHOT_INSTALL_H */
