/*-------------------------------------------------------------------------
 *
 * conflicts.h
 *	  Makes DDL wait for those transactions that could change its meaning.
 *
 * All locks last until the end of the transaction.  Each function can wait, and fail by a deadlock.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_CONFLICTS_H
#define RAFT_DDL_CONFLICTS_H

#include "raft_pg.h"

#include "catalog/objectaddress.h"

/* Those of one statement.  Initialize with its memory context. */
typedef struct RaftDdlLocks
{
	MemoryContext context;
	bool		is_exclusive;	/* it excludes all other DDL, and needs no names */
	bool		is_before;		/* PostgreSQL has not begun with it, so it relies on no lock yet */
	List	   *held;
	List	   *dropped;		/* ObjectAddress */
	List	   *functions;		/* OIDs of those whose bodies it has locked */
} RaftDdlLocks;

/* Before a statement with this text is executed.  NULL = the scanner would misread it now. */
extern void raft_ddl_lock_statement(RaftDdlLocks *locks, Node *statement, const char *text);

/* If other nodes replay another text instead. */
extern void raft_ddl_lock_text(RaftDdlLocks *locks, const char *text);

/* The statement is about to call this function, or to put its body in the place of a call. */
extern void raft_ddl_lock_function(RaftDdlLocks *locks, Oid function);

/* The statement is about to drop this object, or has created or altered it. */
extern void raft_ddl_lock_object(RaftDdlLocks *locks, const ObjectAddress *object, bool is_dropped);

/*
 * After the statement; objects (ObjectAddress) are those that it has created or altered.  Raises
 * ERROR 40001 if another transaction has meanwhile made something depend on what it has dropped.
 */
extern void raft_ddl_lock_results(RaftDdlLocks *locks, Node *statement, const List *objects);

/* The statement has had no effect: others need not wait for it. */
extern void raft_ddl_unlock(RaftDdlLocks *locks);

#endif							/* RAFT_DDL_CONFLICTS_H */
