/*-------------------------------------------------------------------------
 *
 * creators.h
 *	  Records in raft.indexes, on all nodes, the settings under which an index was created.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_CREATORS_H
#define RAFT_INDEXES_CREATORS_H

#include "raft_pg.h"

#include "access/xact.h"
#include "catalog/objectaccess.h"
#include "lib/stringinfo.h"
#include "utils/relcache.h"

/*
 * Records this session's settings in raft.indexes as those with which every node is to build this
 * index.  If the index has a row there already, as in a rebuild, that row's search path is kept,
 * and only the other settings are replaced.  Does nothing if the index's contents cannot depend on
 * any setting.  The caller must have locked the table against DDL.
 */
extern void raft_creator_record(Oid index);

/*
 * If only this transaction has rows in the table, records the settings with which it has written
 * them for the table's indexes.  Returns true if that has changed raft.indexes.
 */
extern bool raft_creator_record_writer(Relation table, const char *settings);

/* Updates the search paths that are recorded in raft.indexes after a schema has been renamed. */
extern void raft_creators_rename_schema(const char *old_name, const char *new_name);

/*
 * Appends the rows of raft.indexes in which this transaction has recorded settings for building
 * indexes, if any, to "out", for the transaction's log entry.
 */
extern void raft_creators_encode(StringInfo out);

/*
 * Stores in raft.indexes the settings for building indexes that raft_creators_encode() has encoded
 * on the leader, skipping indexes that do not exist here.  Call this after the log entry's catalog
 * rows have become visible, and before any of its indexes is built.
 */
extern void raft_creators_apply(const char *data, Size size);

/*
 * Hooks that maintain raft.indexes when indexes are created, rebuilt or dropped.  hooks.c calls
 * them for object_access_hook on relations, and for transaction events.
 * raft_creators_object_access() may advance the command counter, so it must be called after the
 * other modules' functions for that hook.
 */
extern void raft_creators_object_access(ObjectAccessType access, Oid relation, const void *arg);
extern void raft_creators_xact_event(XactEvent event);

#endif							/* RAFT_INDEXES_CREATORS_H */
