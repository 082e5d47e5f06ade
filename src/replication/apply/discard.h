/*-------------------------------------------------------------------------
 *
 * discard.h
 *	  Frees a full disk by discarding the rows of tables that later entries drop or truncate.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_DISCARD_H
#define RAFT_APPLY_DISCARD_H

#include "raft_pg.h"

#include "replication/apply/applier.h"

/*
 * Looks for tables that committed entries are going to drop or truncate, and empties them now.  The
 * applier calls this outside a transaction, before it retries an entry for which it had no room.
 */
extern void raft_discard_tables_ahead(const Applier *applier);

/*
 * Returns the OIDs of the tables that the last such search has found to be dropped or truncated after
 * the entry at "index".
 */
extern List *raft_discard_emptied_after(RaftIndex index);

#endif							/* RAFT_APPLY_DISCARD_H */
