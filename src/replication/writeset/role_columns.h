/*-------------------------------------------------------------------------
 *
 * role_columns.h
 *	  Tells whether any database of this server has a column that can name roles.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_ROLE_COLUMNS_H
#define RAFT_WRITESET_ROLE_COLUMNS_H

#include "replication/writeset/values.h"
#include "server/group/group.h"

/* Looks through the catalogs of the group's database, once after the node's start. */
extern void raft_role_columns_load(RaftGroup *group);

/* Takes note of a column of this table, whose values are about to be sent or stored. */
extern void raft_role_columns_note(Oid table, const RaftCodec *codec);

/* Returns false if no replicated database of this server has such a column. */
extern bool raft_role_columns_may_exist(void);

#endif							/* RAFT_WRITESET_ROLE_COLUMNS_H */
