/*-------------------------------------------------------------------------
 *
 * strays.h
 *	  Rows that another leader has put into a partition in which this node would not.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_STRAYS_H
#define RAFT_WRITESET_STRAYS_H

#include "raft_pg.h"

#include "access/xact.h"
#include "storage/itemptr.h"
#include "util/utility.h"
#include "utils/relcache.h"

/* Does the expression read a column with a regclass or the like? */
extern bool raft_uses_references(Node *expression);

/* Do the OIDs of a node decide which of this table's partitions gets a row?  Locks the table. */
extern bool raft_may_have_strays(Oid table);

/* The OIDs of such tables above this one. */
extern List *raft_ancestors_with_strays(Oid table);

/* A row was written.  If a stray is its duplicate, raises ERROR 23505 or 23P01, or COMMIT does. */
extern void raft_strays_check_row(Relation partition, ItemPointer tid);

/* For hooks.c: the checks of deferrable indexes, and those that DDL makes of existing rows. */
extern void raft_strays_xact_event(XactEvent event);
extern void raft_strays_utility(const RaftUtility *call);

#endif							/* RAFT_WRITESET_STRAYS_H */
