/*-------------------------------------------------------------------------
 *
 * unlogged_tables.h
 *	  Empties the unlogged tables of a follower.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_UNLOGGED_TABLES_H
#define RAFT_DDL_UNLOGGED_TABLES_H

#include "server/group/group.h"

/*
 * Truncates this database's unlogged tables if a committed entry shows that another node has led.  The
 * applier calls this outside a transaction, before it applies the entry.
 *
 * The first entry of a term shows that, even if the leader then changes only its unlogged tables.  So does
 * the first transaction that we see, since a physical copy of the leader joins in the middle of a term.
 */
extern void raft_unlogged_before_entry(const RaftEntry *entry);

#endif							/* RAFT_DDL_UNLOGGED_TABLES_H */
