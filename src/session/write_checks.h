/*-------------------------------------------------------------------------
 *
 * write_checks.h
 *	  Decides whether this process may write a table or a large object, or build an index, now.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SESSION_WRITE_CHECKS_H
#define RAFT_SESSION_WRITE_CHECKS_H

#include "raft_pg.h"

#include "access/xact.h"

/* True from the end of our work before a commit or PREPARE until the transaction has ended. */
extern bool raft_write_set_is_closed;

/*
 * Raises an ERROR unless this process may write the table, and records that it is about to.  The checks come
 * first, so that a refused write is not recorded.
 */
extern void raft_check_write(Oid relation, bool only_inserts);

/*
 * Transaction callback that raises ERROR 55000 if the write set has rows of a table that only commands
 * may write.  Subscriptions and functions in C write without a call of raft_check_write().  Raises ERROR
 * 40001 if the transaction would keep a switchover waiting for yet another index build.  Must follow
 * raft_catalog_xact_event().
 */
extern void raft_check_writes_xact_event(XactEvent event);

/*
 * Raises an ERROR unless this process may write large objects.  The object access hook has to do that, because
 * a call of lo_write() or the like by the fast-path protocol reaches no other hook.
 */
extern void raft_check_large_object_write(void);

#endif							/* RAFT_SESSION_WRITE_CHECKS_H */
