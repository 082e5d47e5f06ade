/*-------------------------------------------------------------------------
 *
 * extensions.h
 *	  CREATE EXTENSION and ALTER EXTENSION .. UPDATE: statements that execute scripts.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_EXTENSIONS_H
#define RAFT_DDL_EXTENSIONS_H

#include "raft_pg.h"

#include "catalog/objectaccess.h"
#include "util/utility.h"

/* Is this such a statement?  It makes its own steps. */
extern bool raft_extension_has_scripts(Node *statement);

/* For hooks.c.  Raises ERROR 55000 if a member that answers could not replay the statement. */
extern void raft_extension_utility(const RaftUtility *call);

/* An event trigger begins or ends. */
extern void raft_extension_event_trigger(FmgrHookEventType event);

/* A script has created or altered this object. */
extern void raft_extension_note_object(ObjectAccessType access, Oid class_id, Oid object_id);

/* A script, or a function that it calls, has this statement in that text. */
extern void raft_extension_note_query(const Query *query, const char *text);

/* Replays a segment of type RAFT_SEGMENT_EXTENSION. */
extern void raft_extension_replay(const char *data, Size size);

#endif							/* RAFT_DDL_EXTENSIONS_H */
