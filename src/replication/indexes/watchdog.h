/*-------------------------------------------------------------------------
 *
 * watchdog.h
 *	  A time limit for the functions of users that a worker calls.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_WATCHDOG_H
#define RAFT_INDEXES_WATCHDOG_H

#include "raft_pg.h"

#define RAFT_WATCHDOG_MESSAGE	"a function did not return within \"raft_pg.index_function_timeout\""

/*
 * What runs between these calls is canceled after limit_ms (0 = never).  They cannot be nested.
 * The second raises ERROR 54000 if the time is up, since a function may have caught the cancel and
 * returned a wrong value.  The third is for PG_CATCH blocks: it only tells whether that is so.
 */
extern void raft_watchdog_start(int limit_ms);
extern void raft_watchdog_stop(void);
extern bool raft_watchdog_disarm(void);

/* If set, this process limits each call of a function that is not written in C. */
extern bool raft_watchdog_watches_calls;

/* For hooks.c. */
extern void raft_watchdog_subxact_abort(void);
extern bool raft_watchdog_needs_fmgr_hook(Oid function);
extern void raft_watchdog_fmgr_event(FmgrHookEventType event);

#endif							/* RAFT_INDEXES_WATCHDOG_H */
