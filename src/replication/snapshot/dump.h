/*-------------------------------------------------------------------------
 *
 * dump.h
 *	  Runs pg_dump on the source.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_DUMP_H
#define RAFT_SNAPSHOT_DUMP_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/*
 * Returns the definitions that our transaction on the source sees, as plain SQL: with owners, but
 * without privileges, subscriptions and large objects.  options: further arguments (C strings).
 */
extern char *raft_dump(const char *conninfo, List *options);

#endif							/* RAFT_SNAPSHOT_DUMP_H */
