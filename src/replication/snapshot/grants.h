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

/* Reads them from the source, while DDL is suspended there, and before anything is created here. */
extern RaftGrants *raft_grants_read(void);

/* Sets owners and privileges of what is replicated, and of what was created here since. */
extern void raft_grants_apply(const RaftGrants *grants);

/* Replaces the default privileges that apply in replicated schemas. */
extern void raft_grants_apply_defaults(const RaftGrants *grants);

#endif							/* RAFT_SNAPSHOT_GRANTS_H */
