/*-------------------------------------------------------------------------
 *
 * named.h
 *	  The table raft.tables: tables of the application that belong to the state of the group.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_NAMED_H
#define RAFT_NAMED_H

#include "raft_pg.h"

/* Tables are identified by name, which is the same on every node.  Call these in a transaction. */
extern bool raft_named_contains(const char *schema, const char *table);

/* Adds a table, or only sets its index: that of the requesting entry. */
extern void raft_named_add(const char *schema, const char *table, RaftIndex index);

/* Removes a table.  Does nothing if it is not there. */
extern void raft_named_remove(const char *schema, const char *table);

#endif							/* RAFT_NAMED_H */
