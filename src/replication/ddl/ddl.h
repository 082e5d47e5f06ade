/*-------------------------------------------------------------------------
 *
 * ddl.h
 *	  Replicated DDL: statements such as CREATE and ALTER, which every other node replays.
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

/* For hooks.c.  The fmgr hook is needed for event triggers, and as folded.h says. */
extern void raft_ddl_utility(const RaftUtility *call);
extern void raft_ddl_note_function(Oid function);
extern bool raft_ddl_is_event_trigger(Oid function);
extern void raft_ddl_fmgr_event(FmgrHookEventType event, FmgrInfo *function);

/* Will the other nodes replay this statement? */
extern bool raft_ddl_needs_replay(Node *statement, ProcessUtilityContext context);

/* A statement changes this object, drops it, or has created it.  May raise an ERROR. */
extern void raft_ddl_note_object(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id,
								 bool is_internal);

/* Is a statement running that sends the results of calls, or has got some (folded.h)? */
extern bool raft_ddl_shares_calls(void);

/* A statement with steps of its own has added one, which needs the calls so far (folded.h). */
extern void raft_ddl_send_calls(void);

/* Replays the statement in a segment's data.  Raises ERROR XX001 if that is corrupted. */
extern void raft_ddl_replay(const char *data, Size size);

/* Is this the text of that statement, rather than of one that a function executes meanwhile? */
extern bool raft_ddl_is_replayed(const char *text);

/* Raises ERROR 0A000: the other nodes cannot replay this statement. */
extern void raft_ddl_refuse(Node *statement, const char *detail, const char *hint);

/* Appends what other nodes need besides the text of a statement. */
extern void raft_ddl_encode(StringInfo out, const char *text, int length);

#endif							/* RAFT_DDL_H */
