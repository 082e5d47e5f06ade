/*-------------------------------------------------------------------------
 *
 * installed.h
 *	  The table raft.installed: the copy of another node's state that was
 *	  installed here last.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INSTALLED_H
#define RAFT_INSTALLED_H

#include "raft_pg.h"
#include "server/catalog/configuration.h"

typedef struct RaftInstalled
{
	RaftIndex	index;			/* the state is that after this entry */
	RaftTerm	term;			/* of that entry */
	uint64		clock;			/* likewise */
	RaftConfiguration configuration;	/* acts at that index */
	RaftTerm	source_term;	/* current term of the source, read after the copy was begun */
	const char *source;			/* its name */
} RaftInstalled;

/* Both are called inside a transaction.  Reading allocates; false if nothing was installed. */
extern bool raft_installed_read(RaftInstalled *installed);
extern void raft_installed_store(const RaftInstalled *installed);

#endif							/* RAFT_INSTALLED_H */
