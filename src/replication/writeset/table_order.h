/*-------------------------------------------------------------------------
 *
 * table_order.h
 *	  Decides in which order the tables of a write set are sent.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_TABLE_ORDER_H
#define RAFT_WRITESET_TABLE_ORDER_H

#include "replication/writeset/capture.h"
#include "replication/writeset/events.h"

/*
 * Returns true if the written file still belongs to a table, and this transaction has written that
 * table's row of pg_class: it has created, emptied, rewritten, refreshed or renamed the table, for
 * example.
 */
extern bool raft_table_is_redefined(const RaftTableWrites *writes);

/* Returns true if the stage has been sent ahead of the commit. */
static inline bool
raft_stage_is_streamed(const RaftStage *stage)
{
	return stage->first_old < stage->writes->old.n_passed ||
		stage->first_new < stage->writes->new.n_passed;
}

/*
 * Returns the RaftStages of a table's file that remain to be sent, in their order.  Returns NIL if
 * the net effect is to be sent instead.
 */
extern List *raft_unsent_stages(Relation table, RaftTableWrites *writes);

/* Returns true if the sources of functions show that reader's indexes may read other's table. */
extern bool raft_table_looks_up(const RaftTableWrites *reader, const RaftTableWrites *other);

/*
 * Returns the RaftTableWrites of all written files, in the order in which they are to be sent.
 * Sets goes_first in those that must precede the tables whose indexes call a user's function.
 * Sets is_sent in those that are sent in stages, and *stages to all of these stages, in order.
 * Call it after raft_events_collect().  Raises ERROR 0A000 if no order is right.
 */
extern List *raft_tables_in_order(List **stages);

/*
 * Returns how many of these n events must be reached before a row is sent for which an index calls
 * a user's function; normally 0.  "files" is the result of raft_tables_in_order().
 */
extern int64 raft_count_first_events(const List *files, const RaftRowEvent *events, int64 n);

#endif							/* RAFT_WRITESET_TABLE_ORDER_H */
