/*-------------------------------------------------------------------------
 *
 * ddl.h
 *	  Replicated DDL: statements such as CREATE and ALTER, which every other node replays.
 *
 * An object is replicated if it is in a schema that raft_replicate_schema() has named, or if it is
 * a replicated table or belongs to one.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_H
#define RAFT_DDL_H

#include "raft_pg.h"

#include "catalog/objectaccess.h"
#include "catalog/objectaddress.h"
#include "lib/stringinfo.h"
#include "nodes/parsenodes.h"
#include "util/utility.h"

/* For hooks.c.  The fmgr hook is needed only for the event triggers of replicated DDL. */
extern void raft_ddl_utility(const RaftUtility *call);
extern bool raft_ddl_is_event_trigger(Oid function);
extern void raft_ddl_fmgr_event(FmgrHookEventType event, FmgrInfo *function);

/* Will the other nodes replay this statement? */
extern bool raft_ddl_needs_replay(Node *statement, ProcessUtilityContext context);

/* A statement changes this object, drops it, or has created it.  May raise an ERROR. */
extern void raft_ddl_note_object(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id,
								 bool is_internal);

/* Is replicated DDL dropping or detaching tables?  Then the capture triggers go with them. */
extern bool raft_ddl_may_drop_triggers(void);

/* Does one switch all triggers of a table on or off? */
extern bool raft_ddl_may_alter_triggers(void);

/* Replays the statement in a segment's data.  Raises ERROR XX001 if that is corrupted. */
extern void raft_ddl_replay(const char *data, Size size);

/* Is this the text of that statement, rather than of one that a function executes meanwhile? */
extern bool raft_ddl_is_replayed(const char *text);

/* --- which objects are replicated --- */

typedef enum RaftConcern
{
	RAFT_CONCERNS_OTHERS,		/* nothing that is replicated */
	RAFT_CONCERNS_REPLICATED,
	RAFT_CONCERNS_BOTH
} RaftConcern;

/* What does this statement define, alter or drop? */
extern RaftConcern raft_ddl_concern(Node *statement);

extern bool raft_is_replicated_schema(Oid schema);
extern bool raft_is_replicated_object(const ObjectAddress *object);

/* Raises ERROR 0A000: the other nodes cannot replay this statement. */
extern void raft_ddl_refuse(Node *statement, const char *detail, const char *hint);

/* Appends what other nodes need besides the text of a statement. */
extern void raft_ddl_encode(StringInfo out, const char *text, int length);

/* Do other nodes get the value that a setting has here, exactly? */
extern bool raft_ddl_is_sent(const char *setting);

#endif							/* RAFT_DDL_H */
