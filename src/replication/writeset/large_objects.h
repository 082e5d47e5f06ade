/*-------------------------------------------------------------------------
 *
 * large_objects.h
 *	  What a transaction has done to large objects.
 *
 * Their comments and security labels are catalog rows like any others.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_LARGE_OBJECTS_H
#define RAFT_WRITESET_LARGE_OBJECTS_H

#include "raft_pg.h"

#include "catalog/pg_largeobject.h"
#include "catalog/pg_largeobject_metadata.h"
#include "replication/writeset/segments.h"

/* Their rows are noted like those of a table (touched.h), but travel in a segment of their own. */
static inline bool
raft_holds_large_objects(Oid table)
{
	return table == LargeObjectRelationId || table == LargeObjectMetadataRelationId;
}

/* Is this one of PostgreSQL's functions that create, change or remove a large object? */
extern bool raft_writes_large_objects(Oid function);

/*
 * These append segments with the net effect, if there is any: first the objects that are removed,
 * whose owners the transaction may drop, and after the roles all the rest.
 */
extern void raft_large_objects_encode_removed(RaftStream *stream);
extern void raft_large_objects_encode(RaftStream *stream);

/* Raises ERROR 55R02 if a new object exists already, and XX001 if the data are corrupted. */
extern void raft_large_objects_apply(const char *data, Size size);

#endif							/* RAFT_WRITESET_LARGE_OBJECTS_H */
