/*-------------------------------------------------------------------------
 *
 * position.h
 *	  What a witness gets instead of a snapshot: a position in the log.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_POSITION_H
#define RAFT_SNAPSHOT_POSITION_H

#include "raft_pg.h"
#include "server/group/group.h"

/*
 * Makes our log continue where the source's begins, which must not be before "least".  A session on
 * the source must be open.  Returns the position.
 */
extern RaftIndex raft_position_take(RaftGroup *group, const RaftGroupMember *source,
									RaftIndex least);

#endif							/* RAFT_SNAPSHOT_POSITION_H */
