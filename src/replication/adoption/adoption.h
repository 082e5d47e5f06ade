/*-------------------------------------------------------------------------
 *
 * adoption.h
 *	  Adoption: turns a database that is in use into the first node of a group.  See README.md.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ADOPTION_H
#define RAFT_ADOPTION_H

#include "raft_pg.h"

#include "access/xact.h"
#include "util/utility_handler.h"

/*
 * The kinds of transactions whose changes are in no log entry, and for which the adopter must
 * therefore wait.  Each kind holds a heavyweight lock of its own.
 */
typedef enum RaftAdoptionLock
{
	RAFT_EARLIER_DDL = 1,		/* the transaction began DDL while the database was not replicated
								 * yet, before raft_start() committed */
	RAFT_LOCAL_WRITER			/* the transaction commits without a log entry, because it began to
								 * write before the adoption switched commits to the log */
} RaftAdoptionLock;

/*
 * Waits until all transactions that now hold the lock "which" have ended, without blocking others
 * from taking that lock. Must be called in a transaction.
 */
extern void raft_adoption_await(RaftAdoptionLock which);

/*
 * Takes a lock, until the current transaction ends, that blocks DDL of other sessions in a database that is
 * not replicated yet.  The first raft_start() uses it to make sure that an empty database stays empty.
 * Returns false, without waiting or taking the lock, if another transaction has begun DDL.
 */
extern bool raft_adoption_exclude_ddl(void);

/*
 * Makes the current transaction commit without a log entry.  The adoption does not finish, and so
 * this node serves no Raft snapshot, until the transaction has ended.
 */
extern void raft_adoption_stay_local(void);

/*
 * Makes the current transaction commit without a log entry if the adoption is in its first stage
 * (RAFT_ADOPTION_PREPARING). Does nothing in raft_pg's workers, in parallel mode, or during
 * recovery. hooks.c calls this before a query that writes or locks rows, ahead of the other
 * modules, which must know whether the transaction will have an entry.
 */
extern void raft_adoption_before_write(void);

/*
 * Calls raft_adoption_before_write(), so that a session's transaction commits without a log entry
 * if the adoption is in its first stage (RAFT_ADOPTION_PREPARING). Called when a catalog object is
 * created, altered or dropped. Does nothing while an extension is being created or raft_pg is being
 * dropped.
 */
extern void raft_adoption_before_change(void);

/*
 * Makes a session's current transaction commit without a log entry if the adoption is in its first
 * stage (RAFT_ADOPTION_PREPARING) and "function" is a volatile built-in function, which may write.
 * Called before the function is executed.
 */
extern void raft_adoption_before_call(Oid function);

/*
 * ProcessUtility hook of the adoption. If the adoption is in its first stage
 * (RAFT_ADOPTION_PREPARING), and the statement may write or the transaction has an xid, makes the
 * transaction commit without a log entry. For DDL in a database that is not replicated yet, takes a
 * lock for which a later adoption waits. Then executes the statement, by calling the next hook.
 */
extern void raft_adoption_utility(const RaftUtility *call);

/*
 * Transaction callback of the adoption. Before a commit or PREPARE, makes a transaction with an xid
 * commit without a log entry if the adoption is in its first stage (RAFT_ADOPTION_PREPARING).
 * Resets that decision when the transaction ends, except at a commit within a DDL statement that
 * continues in another transaction, such as CREATE INDEX CONCURRENTLY.
 */
extern void raft_adoption_xact_event(XactEvent event);

#endif							/* RAFT_ADOPTION_H */
