/*-------------------------------------------------------------------------
 *
 * temporary.h
 *	  Catalog rows that belong to temporary objects, and so to one node.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_TEMPORARY_H
#define RAFT_CATALOG_TEMPORARY_H

#include "replication/catalog/catalogs.h"

/* Remembers which objects are temporary in one MVCC snapshot. */
typedef struct RaftTemporary RaftTemporary;

/* The result lives in the current memory context, and the snapshot must live as long. */
extern RaftTemporary *raft_temporary_begin(Snapshot snapshot);

/* Does the object end with some session, because pg_depend leads from it to a temporary schema? */
extern bool raft_object_is_temporary(RaftTemporary *known, Oid class_id, Oid object_id);

/*
 * Is this row of a replicated catalog left out of entries, snapshots and comparisons?  That holds
 * for the rows of temporary objects, subscriptions and other databases, and for the rows of
 * pg_shdepend about large objects, which each node derives itself.
 */
extern bool raft_row_is_local(RaftTemporary *known, const RaftCatalog *catalog, HeapTuple row);

/*
 * Drops the temporary objects of other sessions that are in the way of another node's rows, with
 * their schemas, and terminates these sessions.  Ends the command.  May wait for locks.
 *
 * created: objects (ObjectAddress) whose OIDs must be free.  changed: those on which nothing
 * temporary may depend.
 */
extern void raft_temporary_evict(const List *created, const List *changed);

/* The same for all temporary schemas of the database. */
extern void raft_temporary_evict_all(void);

#endif							/* RAFT_CATALOG_TEMPORARY_H */
