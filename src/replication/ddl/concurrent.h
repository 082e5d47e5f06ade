/*-------------------------------------------------------------------------
 *
 * concurrent.h
 *	  Statements that consist of several transactions, and others that make an index valid.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_CONCURRENT_H
#define RAFT_DDL_CONCURRENT_H

#include "raft_pg.h"

#include "access/xact.h"
#include "util/utility.h"

/* CREATE INDEX, DROP INDEX or DETACH PARTITION with CONCURRENTLY, or FINALIZE? */
extern bool raft_is_concurrent(Node *statement);

/* For hooks.c: these statements make their own steps. */
extern void raft_concurrent_utility(const RaftUtility *call);
extern void raft_concurrent_xact_event(XactEvent event);
extern void raft_concurrent_note_truncate(Oid table);

/* Adds steps for what such a statement has done so far, before an event trigger adds its own. */
extern void raft_concurrent_send(void);

#endif							/* RAFT_DDL_CONCURRENT_H */
