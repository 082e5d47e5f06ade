/*-------------------------------------------------------------------------
 *
 * upgrade.h
 *	  Members that pg_upgrade has given other OIDs, and perhaps another major version.
 *
 * All functions need a transaction.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_UPGRADE_H
#define RAFT_CATALOG_UPGRADE_H

#include "server/group/group.h"

/* --- the upgraded node --- */

/*
 * Prepares a clone that a superuser has confirmed as the node.  If pg_upgrade has made it, creates
 * the capture triggers that it lacks, and records that its OIDs are no longer the group's.  The
 * current transaction then commits on this node alone.
 */
extern void raft_upgrade_confirm(bool is_upgraded);

/*
 * If this node has the OIDs that pg_upgrade has assigned, returns the last entry that it had
 * applied before.  Returns 0 if it has the group's OIDs.
 */
extern RaftIndex raft_upgraded_at(void);

/* Returns the index that raft_alignment_record() has stored last; 0 = none since pg_upgrade. */
extern RaftIndex raft_aligned_at(void);

/* Call this before catalog rows of an entry are used.  Raises ERROR 55000 on an upgraded node. */
extern void raft_upgrade_check_apply(void);

/* --- the leader --- */

/*
 * Returns whether catalog rows can be sent to all members, as far as this node knows.  Call it
 * when a transaction that has changed some commits.  Waits for an alignment that is in progress,
 * and delays the next one until the transaction has ended.
 */
extern bool raft_upgrade_allows_ddl(void);

/* Raises ERROR 55000, which says why it does not. */
pg_noreturn extern void raft_upgrade_refuse_ddl(void);

/* Does this node lead, and can and must it align the OIDs of the members now? */
extern bool raft_alignment_is_due(RaftGroup *group);

/*
 * If so, makes the current transaction that alignment, and returns true.  Waits for DDL that is
 * committing, and makes other DDL wait at its commit.
 */
extern bool raft_alignment_begin(RaftGroup *group);

/* Is the current transaction an alignment?  Then its commit calls raft_alignment_encode(). */
extern bool raft_alignment_is_running(void);

/* Records that this node has the group's OIDs, by an alignment that follows the given entry. */
extern void raft_alignment_record(RaftIndex index);

#endif							/* RAFT_CATALOG_UPGRADE_H */
