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

#include "nodes/execnodes.h"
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

/*
 * These raise ERROR 40001 if a query that has just been started, or a COPY TO that is about to start, uses
 * a table whose rows this node has discarded.
 */
extern void raft_discard_check_query(const EState *estate);
extern void raft_discard_check_statement(const Node *statement);

#endif							/* RAFT_APPLY_DISCARD_H */
