/*-------------------------------------------------------------------------
 *
 * outdated.h
 *	  Stops a node whose state does not fit its group's any more.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_OUTDATED_H
#define RAFT_OUTDATED_H

#include "raft_pg.h"

/*
 * Raises RAFT_ERRCODE_SET_BACK if raft_recover() has taken this database's node out of the group
 * with this ID, to which the sender of a stream belongs.  Our node need not be running.
 */
extern void raft_refuse_former_group(const uint8 group_id[RAFT_GROUP_ID_BYTES]);

/*
 * These stop this node until raft_start() is called, and raise RAFT_ERRCODE_SET_BACK.  The node
 * worker calls them, outside a transaction.
 *
 * The first is for a stream that "peer" has refused with that code and "reason", in the C function
 * "routine".  The second is for a group that has lost commits of this node; "evidence" is a
 * sentence.
 */
pg_noreturn extern void raft_stop_refused_node(const char *peer, const char *reason,
											   const char *routine);
pg_noreturn extern void raft_stop_contradicted_node(const char *evidence);

#endif							/* RAFT_OUTDATED_H */
