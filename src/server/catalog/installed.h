/*-------------------------------------------------------------------------
 *
 * installed.h
 *	  The table raft.installed: the last snapshot that was installed here.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INSTALLED_H
#define RAFT_INSTALLED_H

#include "raft_pg.h"
#include "server/catalog/configuration.h"

typedef struct RaftInstalled
{
	RaftIndex	index;			/* the last entry that the snapshot contains */
	RaftTerm	term;			/* of that entry */
	uint64		clock;			/* likewise */
	RaftConfiguration configuration;	/* active at that index */
	RaftTerm	source_term;	/* source's term, read after the snapshot began */
	const char *source;			/* its name */
} RaftInstalled;

/* Call both in a transaction.  Reading allocates; false if nothing was installed. */
extern bool raft_installed_read(RaftInstalled *installed);
extern void raft_installed_store(const RaftInstalled *installed);

#endif							/* RAFT_INSTALLED_H */
