/*-------------------------------------------------------------------------
 *
 * missing.h
 *	  Creates what a snapshot needs and this node lacks, as on the source.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_MISSING_H
#define RAFT_SNAPSHOT_MISSING_H

#include "raft_pg.h"
#include "server/group/group.h"
#include "nodes/pg_list.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/grants.h"

/* Gets the definitions of the items that are missing here; all of them if the database is empty. */
extern void raft_missing_read(const RaftGroupMember *source, List *items,
							  RaftDefinitions *definitions);

/* Creates these items; indexes and constraints of tables follow in definitions->after. */
extern void raft_create_missing(List *items, const RaftDefinitions *definitions,
								const RaftGrants *grants);

/* A query that returns GRANT statements: the privileges of a schema, except those of its owner. */
extern char *raft_schema_grants(const char *schema);

/* Creates the apply function if this node has none with this name. */
extern void raft_create_apply_function(const char *function, char *definition);

#endif							/* RAFT_SNAPSHOT_MISSING_H */
