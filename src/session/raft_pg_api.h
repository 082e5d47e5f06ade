/*-------------------------------------------------------------------------
 *
 * raft_pg_api.h
 *	  What raft_pg offers to other extensions.
 *
 * "make install" puts this file where PGXS finds it as "extension/raft_pg/raft_pg_api.h".  An
 * extension needs nothing else of raft_pg to be compiled, and does not link with it:
 *
 *		const RaftPgApi *raft = raft_pg_api();
 *
 *		if (raft != NULL && raft->is_leader(MyDatabaseId))
 *			...
 *
 * Functions and fields are only ever added, at the end of their struct.  An extension that needs
 * one of a later version checks RaftPgApi.version.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PG_API_H
#define RAFT_PG_API_H

#include "postgres.h"
#include "fmgr.h"

#define RAFT_PG_API_VERSION		1
#define RAFT_PG_API_VARIABLE	"raft_pg_api"

/* A node of a Raft group, as this server knows it. */
typedef struct RaftPgState
{
	uint32		changes;		/* counts changes of the leader and of is_leader */
	bool		is_running;		/* if false, the other fields mean nothing */
	bool		is_leader;		/* leads; heard a majority within the election timeout */
	bool		has_quorum;		/* a majority is connected: directly, or through the leader */
	uint64		term;
	uint64		commit_index;
	uint64		applied_index;
	char		node[NAMEDATALEN];
	char		leader[NAMEDATALEN];	/* "" = unknown */
	bool		is_current;		/* leads, and has applied what earlier leaders committed */
} RaftPgState;

/*
 * Called when RaftPgState.changes has increased, in a background worker that is connected to the
 * database, outside of any transaction.  Changes that follow each other quickly are reported by one
 * call, and the last one always is.  After an error, the call is retried.  That this node leads is
 * reported when is_current is true, too: a new leader may still have entries to apply.
 */
typedef void (*RaftPgCallback) (Oid database, const RaftPgState *state, void *arg);

typedef struct RaftPgApi
{
	uint32		version;		/* RAFT_PG_API_VERSION of the library that is running */

	/* Fills in the state of the database's node.  Returns false if it has no running one. */
	bool		(*get_state) (Oid database, RaftPgState *state, Size size);

	/* The same as raft_is_leader() in SQL: reads shared memory without a lock. */
	bool		(*is_leader) (Oid database);

	/*
	 * Waits until RaftPgState.changes is no longer this number, or until the timeout, in
	 * milliseconds; -1 = forever.  Returns false after the timeout.  That is_current becomes true
	 * is no change: to wait for that, use add_callback() or a short timeout.
	 */
	bool		(*wait_change) (Oid database, uint32 changes, long timeout);

	/*
	 * Call this only in _PG_init(), while shared_preload_libraries is being processed.  The library
	 * must be listed after raft_pg.
	 */
	void		(*add_callback) (RaftPgCallback callback, void *arg);
} RaftPgApi;

/* NULL if raft_pg is not preloaded, or is listed after the caller in shared_preload_libraries. */
static inline const RaftPgApi *
raft_pg_api(void)
{
	return *(const RaftPgApi *const *) find_rendezvous_variable(RAFT_PG_API_VARIABLE);
}

#endif							/* RAFT_PG_API_H */
