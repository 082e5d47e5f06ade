/*-------------------------------------------------------------------------
 *
 * unseen_catalogs.h
 *	  Which writes to catalogs a transaction may commit.
 *
 * This is for unseen.c.  What others call is in unseen.h.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_UNSEEN_CATALOGS_H
#define RAFT_WRITESET_UNSEEN_CATALOGS_H

#include "raft_pg.h"

#include "access/xact.h"

/* A large object was created or removed, which writes the catalogs that describe it. */
extern void raft_unseen_catalogs_accept_large_object(void);

/*
 * The catalog has more writes than at the last comparison.  Raises an ERROR if there is no reason
 * for them.  Returns true if they may be something that only this node will have.
 */
extern bool raft_unseen_catalogs_check(Oid catalog, bool is_in_statement);

/* Call these around the checks of one comparison.  The second one uses the reasons up. */
extern void raft_unseen_catalogs_before_comparison(void);
extern void raft_unseen_catalogs_after_comparison(void);

/* Refuses a commit if SQL has written a catalog, and forgets all at the transaction's end. */
extern void raft_unseen_catalogs_xact_event(XactEvent event);

#endif							/* RAFT_WRITESET_UNSEEN_CATALOGS_H */
