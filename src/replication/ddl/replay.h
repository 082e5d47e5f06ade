/*-------------------------------------------------------------------------
 *
 * replay.h
 *	  For statements that have a segment type of their own: see replay.c.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_REPLAY_H
#define RAFT_DDL_REPLAY_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "storage/lockdefs.h"

/* Append and read a zero-terminated string.  The latter raises ERROR XX001 if it has no end. */
extern void raft_ddl_put_string(StringInfo out, const char *string);
extern const char *raft_ddl_take_string(const char **next, const char *end);

/* What raft_ddl_encode() appends before the text. */
extern void raft_ddl_encode_session(StringInfo out);

/* Gets the role that has executed the text.  It must leave the worker's role itself. */
typedef void (*RaftReplayer) (const char *role, const char *text, const void *arg);

/* Calls the function with the settings and the time that raft_ddl_encode() has appended. */
extern void raft_ddl_replay_with(const char *data, Size size, RaftReplayer replay, const void *arg);

/* Is that function running? */
extern bool raft_ddl_is_replaying(void);

/* Finds a relation that a segment names, without checking privileges. */
extern Oid	raft_ddl_lock_relation(const char *schema, const char *name, LOCKMODE mode);

#endif							/* RAFT_DDL_REPLAY_H */
