/*-------------------------------------------------------------------------
 *
 * computed.h
 *	  What a statement has computed on the leader, for the nodes that replay it.
 *
 * They evaluate no default, conversion or partition bound (substitute.h), so the results travel in
 * a segment before the statement.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_COMPUTED_H
#define RAFT_DDL_COMPUTED_H

#include "raft_pg.h"

#include "catalog/objectaccess.h"
#include "lib/stringinfo.h"
#include "nodes/parsenodes.h"
#include "utils/hsearch.h"

/* The table whose rows are going to be copied to this new relation; InvalidOid = none. */
extern Oid	raft_rewritten_table(Oid created);

/* --- the leader --- */

/* What a running statement has done.  Initialize the first two fields, and the rest with zeroes. */
typedef struct RaftComputing
{
	Node	   *statement;
	MemoryContext context;		/* lives longer than the statement */
	HTAB	   *names;			/* that the tables had when it altered their columns */
	StringInfoData segment;
	List	   *calls;			/* RaftResult */
	int			n_inner_calls;	/* those among them that queries and functions have made */
	bool		has_added;		/* a column */

	/* since raft_computed_collect() */
	List	   *columns;		/* ObjectAddress: added */
	List	   *children;		/* OIDs of tables whose parent has changed */
	List	   *choosers;		/* ObjectAddress: may have chosen or copied indexes */
	List	   *rewritten;		/* OIDs of tables */
} RaftComputing;

/* For the hook for access to objects, also if the access is internal. */
extern void raft_computed_note(RaftComputing *computing, ObjectAccessType access, Oid class_id,
							   Oid object_id, int sub_id);

/*
 * Reads the results, and adds the rows of rewritten tables to the write set.  Call this before an
 * event trigger can change them, and after the statement, before the cut.
 */
extern void raft_computed_collect(RaftComputing *computing);

/* Puts the results, if there are any, before the statement's step. */
extern void raft_computed_send(RaftComputing *computing, int step);

/* --- replay --- */

typedef enum RaftResultKind
{
	RAFT_RESULT_ROWS = 'R',		/* the table was rewritten; its rows follow the statement */
	RAFT_RESULT_DEFAULT = 'D',	/* the value that existing rows have in a new column */
	RAFT_RESULT_BOUNDS = 'B',	/* of a partition; of a range the finite ones, lower first */
	RAFT_RESULT_INDEXES = 'I',	/* a table's indexes (name), statistics (text): index_order.c */
	RAFT_RESULT_CALL = 'C'		/* of a function, and its result: see folded.c */
} RaftResultKind;

typedef struct RaftResult
{
	RaftResultKind kind;
	const char *schema;
	const char *name;			/* of the table or function */
	const char *column;			/* of a default; otherwise empty */
	List	   *values;			/* Const */
} RaftResult;

/* Keeps a segment's results for the next statement.  Raises an ERROR if it is corrupted. */
extern void raft_computed_receive(const char *data, Size size);

/* Those results (RaftResult), until the second function or the end of the transaction. */
extern List *raft_computed_results(void);
extern void raft_computed_forget(void);

#endif							/* RAFT_DDL_COMPUTED_H */
