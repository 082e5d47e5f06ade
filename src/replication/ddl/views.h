/*-------------------------------------------------------------------------
 *
 * views.h
 *	  Materialized views get their rows from the leader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_VIEWS_H
#define RAFT_DDL_VIEWS_H

#include "raft_pg.h"

#include "util/utility.h"

/* Is this CREATE or REFRESH of a materialized view? */
extern bool raft_fills_view(Node *statement);

/* Other nodes get all rows of those of these relations (OIDs) that are populated views. */
extern void raft_views_send(const List *relations);

/* For hooks.c. */
extern void raft_views_utility(const RaftUtility *call);

#endif							/* RAFT_DDL_VIEWS_H */
