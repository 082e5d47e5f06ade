/*-------------------------------------------------------------------------
 *
 * entry.h
 *	  Captures the catalog rows of a transaction into its log entry, and applies them on other
 *	  nodes.
 *
 * A log entry consists of segments (writeset/segments.h).  A segment of type RAFT_SEGMENT_CATALOG
 * is a series of records, followed by a CRC-32C of these records (4 bytes).  Each record begins
 * with one byte, its RaftCatalogRecord.  The CRC is needed because PostgreSQL trusts its catalogs:
 * it would crash on a wrong length or offset within a row, which none of our other checks could
 * detect.
 *
 * The entry of a transaction with DDL has its parts in this order:
 *
 *	1. the header, the locks to take, and the deleted rows of pg_shdepend
 *	2. removed large objects, and changed roles (segments of other types)
 *	3. the old rows, the new rows, the end record, and cache invalidations
 *	4. the settings with which indexes are built, and the write set (segments of other types)
 *
 * Streamed rows and steps of DDL (steps.c) precede all that.  Each step has parts 1 and 3.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_ENTRY_H
#define RAFT_CATALOG_ENTRY_H

#include "access/xact.h"
#include "replication/catalog/changes.h"
#include "replication/writeset/segments.h"

/* The types of records in a catalog segment.  Numbers in parentheses are sizes in bytes. */
typedef enum RaftCatalogRecord
{
	RAFT_CATALOG_LOCK = 'L',	/* lock a relation: its OID (4), and the LOCKMODE that the leader
								 * holds on it (4) */
	RAFT_CATALOG_WEAK_LOCK = 'W',	/* take ShareUpdateExclusiveLock on the relation with this OID
									 * (4), for a step of streamed DDL */
	RAFT_CATALOG_DEPENDENT = 'S',	/* delete rows of pg_shdepend for one object: see privileges.c */
	RAFT_CATALOG_HEADER = 'H',	/* precedes all catalog rows, and contains the sender's major
								 * version and catalog version: see raft_rows_send_header() */
	RAFT_CATALOG_OLD = 'D',		/* a catalog row to delete: see raft_row_send_key() */
	RAFT_CATALOG_NEW = 'I',		/* a catalog row to insert: see raft_row_send() */
	RAFT_CATALOG_KEPT_ITEMS = 'K',	/* the preceding new row keeps items of its old ACL: see
									 * privileges.c */
	RAFT_CATALOG_END = 'E',		/* the entry has no further catalog rows, so store those received;
								 * contains the leader's OID counter (4) */
	RAFT_CATALOG_INVALIDATE = 'V',	/* invalidate the relcache entry of the relation with this OID
									 * (4); 0 means all relations */
	RAFT_CATALOG_RESYNC = 'Y'	/* invalidate what logical decoding has cached about the relation
								 * with this OID (4); since PostgreSQL 18 */
} RaftCatalogRecord;

/*
 * Returns the CRC-32C of "size" bytes of records, as it is stored at the end of a catalog segment.
 */
extern uint32 raft_catalog_checksum(const char *records, int size);

/* --- the session that commits (capture.c) --- */

/*
 * Transaction callback that captures DDL.  Every event first discards the result of the previous
 * call.  At XACT_EVENT_PRE_COMMIT and XACT_EVENT_PRE_PREPARE, the function then finds the catalog
 * rows that the transaction has written, and keeps them for raft_catalog_changes(), unless they
 * are local writes, or a REFRESH that is sent without catalog rows during an upgrade.  Except for
 * local writes, it also arranges for the write set to contain all rows of the tables that get a
 * new, empty file on other nodes.
 *
 * Raises an ERROR if the changes cannot be replicated.  Costs little if no catalog was written.
 */
extern void raft_catalog_xact_event(XactEvent event);

/*
 * Returns the catalog changes of the committing transaction, as raft_catalog_xact_event() has
 * found them.  Returns NULL if there are no catalog rows to send.
 */
extern const RaftChanges *raft_catalog_changes(void);

/*
 * Makes us treat the committing transaction as DDL, even if it has no net effect on the catalogs.  In that
 * case, raft_catalog_changes() returns an empty set of changes from now on.
 */
extern void raft_catalog_assume_changed(void);

/*
 * Returns true if the committing transaction will change the catalogs of other nodes: its entry
 * contains either catalog rows, or a description of REFRESH MATERIALIZED VIEW, which is sent
 * instead of catalog rows during a rolling upgrade (refresh.c).
 */
extern bool raft_catalog_is_changed(void);

/*
 * Returns true if the committing transaction needs a log entry because it has changed replicated
 * catalog rows, or because it has given a relation a new file (relfilenode), whose contents other
 * nodes need.  Local writes do not count, nor does a plain TRUNCATE, which the write set has
 * recorded.  Valid once raft_catalog_xact_event() has handled the pre-commit event.
 */
extern bool raft_catalog_needs_entry(void);

/*
 * Raises, already now, the ERROR that the commit would raise for a change of permanent objects because of
 * raft_pg.local_writes or an upgrade.  This is for statements whose effects cannot be rolled back.
 */
extern void raft_catalog_check_ddl(void);

/*
 * Returns the OIDs of the indexes that the committing transaction has rebuilt, and that other nodes
 * are to rebuild in the background.  If there are any, raft_catalog_needs_entry() is true.
 */
extern List *raft_catalog_reindexed(void);

/*
 * raft_catalog_encode_locks() and raft_catalog_encode_rows() append the catalog changes of the
 * committing transaction to its log entry, and append nothing if "changes" is NULL.  The caller
 * appends the transaction's changes of roles between the two calls.
 *
 * raft_catalog_encode_locks() appends the relation locks that other nodes must take, and the
 * rows of pg_shdepend that they must delete before a role is dropped.
 * raft_catalog_encode_rows() appends the catalog rows, which can name a new role, the cache
 * invalidations, and the settings for index builds; during an upgrade, it appends only a
 * description of REFRESH MATERIALIZED VIEW instead (refresh.c).
 */
extern void raft_catalog_encode_locks(RaftStream *stream, const RaftChanges *changes);
extern void raft_catalog_encode_rows(RaftStream *stream, const RaftChanges *changes);

/*
 * Appends the segments for one step of streamed DDL.  Other nodes lock the relations in "locked"
 * against other DDL and VACUUM, and rebuild their relcache entries.  Needs an active snapshot.
 */
extern void raft_catalog_encode_step(RaftStream *stream, const RaftChanges *changes,
									 const List *locked);

/*
 * Refuses changes (raft_changes_refuse()) that define a partition key, or change a column's type, in
 * a way whose effect depends on the OIDs of roles or databases, which differ between servers.
 */
extern void raft_catalog_check_oid_aliases(RaftChanges *changes);

/*
 * Appends the relcache invalidations of a committing transaction that has no catalog rows to send.
 * Extensions use such invalidations to notify their own caches, so other nodes need them.  Does
 * nothing if there are catalog rows, because raft_catalog_encode_rows() then appends the
 * invalidations.
 */
extern void raft_catalog_encode_invalidations(RaftStream *stream);

/*
 * Appends a RAFT_SEGMENT_OLD_TABLES to the committing transaction's final entry, if it has dropped
 * or truncated a table, and the entry does not thereby get longer than "limit".
 */
extern void raft_catalog_encode_old_tables(StringInfo entry, Size limit);

/* --- the applier (apply.c) --- */

/*
 * The state that is carried from one catalog segment of an entry to the next; private to apply.c.
 */
typedef struct RaftCatalogApply RaftCatalogApply;

/*
 * Processes one segment of type RAFT_SEGMENT_CATALOG of a log entry, in the current transaction.
 * Catalog rows are collected in *state, and are stored only when the segment with the
 * RAFT_CATALOG_END record arrives.  *state must be NULL for the first catalog segment of an entry,
 * and is then allocated here.
 *
 * Raises ERROR 55R02 if this node's catalogs have diverged (it does not have a row to delete, for example),
 * 55000 if pg_upgrade has changed its OIDs or the sender has another version, and XX001 if the segment is
 * corrupted.
 */
extern void raft_catalog_apply(RaftCatalogApply **state, const char *data, Size size);

/*
 * Applies a segment of type RAFT_SEGMENT_STEP, like raft_catalog_apply().  "is_early" says that
 * the transaction may not have committed yet.
 */
extern void raft_catalog_apply_step(RaftCatalogApply **state, const RaftSegment *step,
									bool is_early);

/*
 * Builds, ahead of raft_catalog_apply_end(), the plain indexes of the tables to which the entry has
 * given an empty file.  "arg" is the RaftCatalogApply.  Does nothing between the steps of streamed
 * DDL.  No table may be open.
 */
extern void raft_catalog_build_early(void *arg);

/*
 * Finishes the catalog changes of a log entry, and frees "state".  Indexes that the DDL has left
 * without contents on this node are built now, or left to the maintenance worker.  Call this after
 * the entry's write set has been applied.
 *
 * Returns true if the entry had catalog rows; the caller must then commit before it applies the
 * next entry.
 */
extern bool raft_catalog_apply_end(RaftCatalogApply *state);

/*
 * Advances this server's OID counter by a large step.  A new leader calls this, so that its DDL is
 * unlikely to assign OIDs that temporary objects on other nodes are using.
 */
extern void raft_catalog_skip_oids(void);

#endif							/* RAFT_CATALOG_ENTRY_H */
