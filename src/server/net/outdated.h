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

/* Makes the ID of a group that replaces the group "former" now. */
extern void raft_make_successor_id(const uint8 *former, uint8 id[RAFT_GROUP_ID_BYTES]);

/*
 * Returns true if raft_recover() has begun the group "id" after "former", and both stem from one
 * group.  The IDs are given as text, which is empty if one is unknown.
 */
extern bool raft_group_replaces(const char *id, const char *former);

/*
 * Raises RAFT_ERRCODE_SET_BACK if the group of this database's node has replaced the one with this
 * ID, to which the sender of a stream belongs.  Our node need not be running.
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
