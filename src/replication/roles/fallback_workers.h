/*-------------------------------------------------------------------------
 *
 * fallback_workers.h
 *	  Keeps a member that was started without the library from running subscriptions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_FALLBACK_WORKERS_H
#define RAFT_ROLES_FALLBACK_WORKERS_H

#include "raft_pg.h"

#include "access/xact.h"

/* Makes this server ignore our line in postgresql.auto.conf.  Call it while being preloaded. */
extern void raft_fallback_workers_ignore(void);

/*
 * Has the commit of the current transaction add or remove the line.  Call this if the transaction
 * may have changed the subscriptions, the fallback settings or the file.
 */
extern void raft_fallback_workers_changed(void);

/* The transaction callback that does so. */
extern void raft_fallback_workers_xact_event(XactEvent event);

#endif							/* RAFT_ROLES_FALLBACK_WORKERS_H */
