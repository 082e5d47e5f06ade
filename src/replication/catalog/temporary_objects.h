/*-------------------------------------------------------------------------
 *
 * temporary_objects.h
 *	  Recognizes the catalog rows of temporary objects, which are not replicated, and drops
 *	  temporary objects that conflict with replicated ones.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_TEMPORARY_OBJECTS_H
#define RAFT_CATALOG_TEMPORARY_OBJECTS_H

#include "replication/catalog/catalogs.h"

/*
 * A cache of which objects are temporary according to one MVCC snapshot; private to
 * temporary_objects.c.
 */
typedef struct RaftTemporary RaftTemporary;

/*
 * Returns an empty cache of which objects are temporary, in the current memory context.  It reads
 * the catalogs with the given snapshot, which must live as long as the cache.
 */
extern RaftTemporary *raft_temporary_begin(Snapshot snapshot);

/*
 * Returns true if the object will be dropped at the end of some session, because a chain of
 * dependencies in pg_depend leads from it to a temporary schema.  "class_id" is the OID of the
 * object's catalog.  "known" is a cache from raft_temporary_begin(), whose MVCC snapshot is used
 * to read the catalogs.
 */
extern bool raft_object_is_temporary(RaftTemporary *known, Oid class_id, Oid object_id);

/*
 * Returns true if this row of a replicated catalog belongs to this node alone, and so is left out
 * of log entries, snapshots and comparisons between nodes.  That holds for the rows about
 * temporary objects and other databases, and for the pg_shdepend rows of large
 * objects, which each node derives itself.  "known" is a cache from raft_temporary_begin(), whose
 * MVCC snapshot must show the row.
 */
extern bool raft_row_is_local(RaftTemporary *known, const RaftCatalog *catalog, HeapTuple row);

/*
 * Drops the temporary objects of other sessions that conflict with another node's catalog rows.
 * Drops their whole temporary schemas, and terminates these sessions.  May wait for locks, and may
 * call CommandCounterIncrement().
 *
 * "created" lists the objects (ObjectAddress) whose OIDs the other node has given to new objects;
 * the temporary ones among them conflict.  "changed" lists the objects on which no temporary
 * object may depend any longer.  Regardless of these lists, a temporary schema is also dropped if
 * an object in a permanent schema depends on it.
 */
extern void raft_temporary_evict(const List *created, const List *changed);

/*
 * Drops the temporary schemas of all other sessions in this database, and terminates the sessions
 * that use these schemas.
 */
extern void raft_temporary_evict_all(void);

#endif							/* RAFT_CATALOG_TEMPORARY_OBJECTS_H */
