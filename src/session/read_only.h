/*-------------------------------------------------------------------------
 *
 * read_only.h
 *	  Sessions of a node that does not lead are read-only, so that clients find
 *	  the leader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_READ_ONLY_H
#define RAFT_READ_ONLY_H

#include "raft_pg.h"

/* Installs the hooks; called in the postmaster. */
extern void raft_read_only_init(void);

/*
 * Like PreventCommandIfReadOnly(), but allows the call if the transaction is read-only just
 * because this node does not lead.
 */
extern void raft_prevent_if_read_only(const char *function);

/*
 * Called before a session writes a table.  ERROR 25006 if the group replicates the table, and
 * another node leads.
 */
extern void raft_read_only_check_write(Oid relation);

#endif							/* RAFT_READ_ONLY_H */
