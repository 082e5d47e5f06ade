/*-------------------------------------------------------------------------
 *
 * apply.h
 *	  What apply.c and apply_rows.c share.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_APPLY_H
#define RAFT_WRITESET_APPLY_H

#include "access/tableam.h"
#include "nodes/execnodes.h"
#include "replication/index_workers/index_workers.h"
#include "replication/indexes/insert.h"
#include "replication/writeset/decode.h"
#include "replication/writeset/search.h"

/* The most rows passed to one table_multi_insert(), which writes one WAL record for each page. */
#define BATCH_ROWS			128

/* An open table to which rows are applied, with its executor state. */
typedef struct RaftTarget
{
	Relation	table;
	bool		is_ours;		/* it is one of the tables of raft_pg */

	/*
	 * The settings on which the table's indexes depend, as the leader's session had them and as
	 * they were in effect when the indexes were opened; "" if the table header had none.
	 */
	char	   *settings;
	char	   *search_path;	/* the search path that raft_index_settings_use() has derived from
								 * "settings", or NULL */

	/*
	 * True if an index of the table calls a user-defined function.  Rows are then inserted singly,
	 * so that the function sees all earlier rows.
	 */
	bool		calls_functions;

	RaftDecodedColumns *columns;	/* the columns as the sender has described them */
	RaftSearch *search;			/* finds rows; NULL until the first update or deletion */
	EState	   *estate;
	ResultRelInfo *result;
	RaftInserter *inserter;		/* makes the index entries for new row versions */
	RaftDelegation *delegation; /* makes the index entries that index workers may insert; NULL =
								 * none */
	TupleTableSlot *found;		/* the stored row that is to be updated or deleted */
	TupleTableSlot *row;		/* the decoded row of an update or deletion */
	bool	   *unchanged;		/* for each column: the last decoded row keeps the old value */
	int			options;		/* TABLE_INSERT_* flags for all insertions */
	bool		will_prepare;	/* as in RaftTargets */

	/* Decoded rows that await insertion; each slot is NULL until it is first needed. */
	TupleTableSlot *batch[BATCH_ROWS];

	int			n_batched;		/* number of rows in "batch" */
	RaftDecoder *decoder;		/* reads the segment that is being applied */

	/*
	 * In a write set of events, the number of updates and deletions whose rows no index has helped
	 * to find.  When it exceeds RAFT_EVENT_SCANS, end_unindexed() calls build_keys() to build the
	 * table's unbuilt unique indexes.  In a net effect, raft_target_end_search() counts stages.
	 */
	int64		n_unindexed;

	/*
	 * The replica identity's index, if provide_replica_identity() has marked it valid although it
	 * is still empty; otherwise InvalidOid.  end_target() marks the index invalid again.
	 */
	Oid			empty_identity;

	/*
	 * State for bulk insertion; NULL unless the caller has said that the transaction is large
	 * (RaftTargets.are_many), or the table's rows span several segments.
	 */
	BulkInsertState bulk;
	MemoryContext context;		/* lives as long as the table is open */
} RaftTarget;

/*
 * Applies the rows that follow a table header, except for the updates and deletions that are
 * postponed until a scan of the table; end_rows() handles these.  No batched insertion is left on
 * return.  Returns the number of rows.
 *
 * An immutable function reads with the active MVCC snapshot.  If an index calls a user's function,
 * we advance that snapshot after each row.  So the function sees all earlier rows, as it did on
 * the leader if they came from earlier statements.
 */
extern int	raft_target_write_rows(RaftTarget *target, RaftDecoder *decoder);

/*
 * Applies the updates and deletions that raft_search_find() has postponed because finding their
 * rows one by one would be slow.  One scan of the table finds all these rows.  Raises ERROR 55R02
 * if a row is missing.
 */
extern void raft_target_change_postponed(RaftTarget *target);

/* Ends the search for the rows that follow a table header.  May build the index of its key. */
extern void raft_target_end_search(RaftTarget *target);

#endif							/* RAFT_WRITESET_APPLY_H */
