/*-------------------------------------------------------------------------
 *
 * definitions.h
 *	  Replaces this node's catalog rows with those of the source.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_DEFINITIONS_H
#define RAFT_SNAPSHOT_DEFINITIONS_H

#include "raft_pg.h"

typedef struct RaftDefinitions RaftDefinitions;

/*
 * Removes all temporary objects, and locks out writers.  DDL must already be excluded.
 *
 * is_first: this node has had no state of the group yet.  requester: the process that waits for the
 * snapshot, which is never ended because OIDs change.
 */
extern RaftDefinitions *raft_definitions_begin(bool is_first, int requester);

/* Copies the catalog rows.  Afterwards all tables but raft_pg's own are empty. */
extern void raft_definitions_copy(RaftDefinitions *definitions);

/* Call this when the tables, among them raft.indexes, have their rows. */
extern void raft_definitions_build_indexes(RaftDefinitions *definitions);

/* Call this just before the commit: locks out the readers of the old relations. */
extern void raft_definitions_lock(const RaftDefinitions *definitions);

/*
 * Terminates the sessions of this database, except the requester's, because OIDs are about to
 * change their meaning.  is_upgrade: the node is running, so we also end the workers that may have
 * used the users' objects, but spare the connections of other members.
 */
extern void raft_definitions_end_sessions(int requester, bool is_upgrade);

#endif							/* RAFT_SNAPSHOT_DEFINITIONS_H */
