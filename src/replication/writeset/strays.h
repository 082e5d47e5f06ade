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

#include "util/utility.h"

/* Does the expression read a column with a regclass or the like? */
extern bool raft_uses_references(Node *expression);

/* Do the OIDs of a node decide which of this table's partitions gets a row?  Locks the table. */
extern bool raft_may_have_strays(Oid table);

/*
 * Raises ERROR 0A000 if this is a partition of such a table, and has a unique index or an exclusion
 * constraint.  Call it before rows are written, since the table may be older than the group.
 */
extern void raft_strays_check_partition(Oid partition);

/* Executes a utility statement, and makes that check if it has added an index or a partition. */
extern void raft_strays_utility(const RaftUtility *call);

#endif							/* RAFT_WRITESET_STRAYS_H */
