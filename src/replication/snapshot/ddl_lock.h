/*-------------------------------------------------------------------------
 *
 * ddl_lock.h
 *	  On the source: makes DDL wait while it would spoil a snapshot.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_DDL_LOCK_H
#define RAFT_SNAPSHOT_DDL_LOCK_H

#include "raft_pg.h"

#include "access/xact.h"
#include "util/utility.h"

/* For hooks.c. */
extern void raft_ddl_lock_utility(const RaftUtility *call);
extern void raft_ddl_lock_xact_event(XactEvent event);

/* The current transaction is about to change catalogs without a statement. */
extern void raft_ddl_lock_begin(void);

/*
 * From here on no DDL commits in this database, until raft_ddl_resume() or the next abort of this
 * session.  Transactions that have executed some get this much time to end.
 */
extern void raft_ddl_suspend(int patience_ms);
extern void raft_ddl_resume(void);

/* This transaction will read the table's rows; DDL that conflicts with that waits for its end. */
extern void raft_ddl_protect_rows(Oid table);

/* On the node that installs a snapshot: waits for transactions with DDL, and keeps new ones out. */
extern void raft_ddl_exclude(void);

/* Is this VACUUM with the option FULL? */
extern bool raft_is_vacuum_full(Node *statement);

#endif							/* RAFT_SNAPSHOT_DDL_LOCK_H */
