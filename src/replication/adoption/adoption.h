/*-------------------------------------------------------------------------
 *
 * adoption.h
 *	  A database that is in use becomes a replicated one; see README.md.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ADOPTION_H
#define RAFT_ADOPTION_H

#include "raft_pg.h"

#include "access/xact.h"
#include "util/utility.h"

/* Transactions whose changes are in no entry of the log. */
typedef enum RaftUnlogged
{
	RAFT_EARLIER_DDL = 1,		/* has executed DDL while the database had no node */
	RAFT_LOCAL_WRITER			/* has begun to write before the switch to the log */
} RaftUnlogged;

/* Waits for those that are running now, and blocks no other.  Call it in a transaction. */
extern void raft_adoption_await(RaftUnlogged which);

/*
 * For the first raft_start(): makes DDL of other sessions wait until this transaction ends.
 * Returns false if one of them has begun some.
 */
extern bool raft_adoption_exclude_ddl(void);

/* The current transaction commits without the log, and no snapshot is served until it has ended. */
extern void raft_adoption_stay_local(void);

/* For hooks.c, before all other modules: the transaction is about to write, or may be. */
extern void raft_adoption_before_write(void);
extern void raft_adoption_before_change(void);
extern void raft_adoption_before_call(Oid function);
extern void raft_adoption_utility(const RaftUtility *call);
extern void raft_adoption_xact_event(XactEvent event);

#endif							/* RAFT_ADOPTION_H */
