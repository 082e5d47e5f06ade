/*-------------------------------------------------------------------------
 *
 * versions.h
 *	  Finds the row versions that the current transaction has written without a capture trigger.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_VERSIONS_H
#define RAFT_WRITESET_VERSIONS_H

#include "raft_pg.h"

#include "access/xlogdefs.h"
#include "utils/relcache.h"

/* A moment in the current transaction.  Zeroes are its beginning. */
typedef struct RaftMoment
{
	XLogRecPtr	lsn;			/* end of its last WAL record */
	CommandId	command;		/* first one after the moment */
} RaftMoment;

/* Ends the current command, so that what is written later can be told from what was before. */
extern RaftMoment raft_versions_now(void);

/*
 * The process may be about to write.  A search need not read what others have put into the WAL
 * since its last record.  Only the cost of a search depends on these calls.
 */
extern void raft_versions_skip_others(void);

/* Adds to the touched versions (touched.h) those of this heap since then that no step has. */
extern void raft_versions_find(Relation table, RaftMoment since, bool was_locked);

/* The transaction has ended. */
extern void raft_versions_forget(void);

#endif							/* RAFT_WRITESET_VERSIONS_H */
