/*-------------------------------------------------------------------------
 *
 * kept_files.h
 *	  Keeps the files that DDL would delete, while a session reads the database as it was.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_KEPT_FILES_H
#define RAFT_SNAPSHOT_KEPT_FILES_H

#include "raft_pg.h"

#include "access/xact.h"
#include "server/group/group.h"

/*
 * Once this returns, no transaction of this database deletes a file at its commit, until the
 * release.  Waits for those that are committing, unless the files have been requested already.
 */
extern void raft_kept_files_request(void);
extern void raft_kept_files_release(void);

/* For the applier: might there be files to delete?  And deletes them, if nobody needs them. */
extern bool raft_kept_files_are_due(RaftGroup *group);
extern void raft_kept_files_delete(RaftGroup *group);

/* For hooks.c. */
extern void raft_kept_files_xact_event(XactEvent event);

#endif							/* RAFT_SNAPSHOT_KEPT_FILES_H */
