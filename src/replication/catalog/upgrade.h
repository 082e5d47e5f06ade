/*-------------------------------------------------------------------------
 *
 * upgrade.h
 *	  Tracks the members whose OIDs pg_upgrade has changed, and refuses DDL until all members have
 *	  the same OIDs and major version again.
 *
 * An "alignment" is the log entry with which the leader gives all members its own OIDs after an
 * upgrade.  All functions here must be called in a transaction.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_UPGRADE_H
#define RAFT_CATALOG_UPGRADE_H

#include "server/group/group.h"

/* --- the upgraded node --- */

/*
 * Prepares a copy of a node's data directory, such as pg_upgrade makes, after a superuser has
 * confirmed that it replaces the node.
 *
 * Creates any missing capture triggers, which pg_upgrade loses.  If there were any, or if
 * is_upgraded is true, hides raft_pg's tables from logical decoding again.  If in addition the
 * node is no witness, records that this node's OIDs are no longer those of the group, and makes the
 * current transaction commit on this node alone.
 */
extern void raft_upgrade_confirm(bool is_upgraded);

/*
 * If this node has the OIDs that pg_upgrade has assigned, returns the index of the last entry that
 * it had applied before the upgrade (at least 1).  Returns 0 if it has the group's OIDs.
 */
extern RaftIndex raft_upgraded_at(void);

/*
 * Returns the log index that was recorded with the last "alignment", the entry with which the
 * leader gives all members its OIDs after pg_upgrade.  That entry follows the returned index.
 * Returns 0 if there was no alignment, or none since this node's last pg_upgrade.
 */
extern RaftIndex raft_aligned_at(void);

/*
 * Raises ERROR 55000 if pg_upgrade has changed this node's OIDs and it has not got the group's
 * OIDs back yet, so that it cannot use the group's catalog rows.  Call this before the catalog
 * rows of an entry are applied.
 */
extern void raft_upgrade_check_apply(void);

/* --- the leader --- */

/*
 * Returns true if all members can apply this node's catalog rows, as far as this node knows: all
 * but witnesses have its major version and its OIDs.  Also returns true, without a check, if this
 * node is not the leader, since the commit then fails anyway.
 *
 * Call this at the commit of a transaction that has changed catalog rows.  On the leader it takes
 * a lock until the end of the transaction, which excludes an "alignment": the transaction that
 * gives all members the leader's OIDs after pg_upgrade.
 */
extern bool raft_upgrade_allows_ddl(void);

/* Raises ERROR 55000 with the reason for which raft_upgrade_allows_ddl() has returned false. */
pg_noreturn extern void raft_upgrade_refuse_ddl(void);

/*
 * Returns true if this node is the leader and should give all members its OIDs now: pg_upgrade has
 * changed the OIDs of some member since they were last made equal, and all members have the same
 * major version.  Prepared DDL must be decided first, since its catalog rows have the old OIDs.
 */
extern bool raft_alignment_is_due(RaftGroup *group);

/*
 * If raft_alignment_is_due(), marks the current transaction as the one that gives all members this
 * node's OIDs, and returns true; otherwise returns false.  In the first case, waits for DDL that
 * is committing, and makes other DDL wait at its commit until this transaction ends.
 */
extern bool raft_alignment_begin(RaftGroup *group);

/*
 * Returns true if raft_alignment_begin() has marked the current transaction as the one that gives
 * all members the leader's OIDs after pg_upgrade.  The transaction's commit then calls
 * raft_alignment_encode(), to send all catalog rows.
 */
extern bool raft_alignment_is_running(void);

/*
 * Records, in the security label of schema "raft", that this node has the group's OIDs again after
 * pg_upgrade.  "index" is a log index that precedes the entry with which the leader sends its OIDs
 * to all members.
 */
extern void raft_alignment_record(RaftIndex index);

#endif							/* RAFT_CATALOG_UPGRADE_H */
