/*-------------------------------------------------------------------------
 *
 * creators.h
 *	  Keeps the settings of each index's creator in raft.indexes, on all nodes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_CREATORS_H
#define RAFT_INDEXES_CREATORS_H

#include "raft_pg.h"

#include "access/xact.h"
#include "catalog/objectaccess.h"
#include "lib/stringinfo.h"

/*
 * Stores the current settings as those with which the index is built, if it may depend on any.
 * The caller has locked its table against DDL.
 */
extern void raft_creator_note(Oid index);

/* Replaces a schema's name in the search paths of all creators. */
extern void raft_creators_rename_schema(const char *old_name, const char *new_name);

/* Appends the rows of raft.indexes that this transaction has stored; perhaps nothing. */
extern void raft_creators_encode(StringInfo out);

/* Stores such rows.  Call this when the entry's catalog rows are visible, and before any build. */
extern void raft_creators_apply(const char *data, Size size);

/* For hooks.c.  The first may advance the command counter, so call it after all other modules. */
extern void raft_creators_object_access(ObjectAccessType access, Oid relation, const void *arg);
extern void raft_creators_xact_event(XactEvent event);

#endif							/* RAFT_INDEXES_CREATORS_H */
