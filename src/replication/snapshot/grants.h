/*-------------------------------------------------------------------------
 *
 * grants.h
 *	  Gives objects the source's owners, privileges and default privileges.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_GRANTS_H
#define RAFT_SNAPSHOT_GRANTS_H

#include "raft_pg.h"

typedef struct RaftGrants RaftGrants;

/*
 * Reads them from the source, while DDL is suspended there, and before anything is created here.
 * Unless "of_all", only what is created later gets them.
 */
extern RaftGrants *raft_grants_read(bool of_all);

/* Sets owners and privileges of the objects that exist so far. */
extern void raft_grants_apply(const RaftGrants *grants);

/* Replaces the default privileges, if those of all objects were read. */
extern void raft_grants_apply_defaults(const RaftGrants *grants);

/* Warns if those of all objects were read, and one of these objects does not exist here. */
extern void raft_grants_report_missing(const RaftGrants *grants);

#endif							/* RAFT_SNAPSHOT_GRANTS_H */
