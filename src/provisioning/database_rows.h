/*-------------------------------------------------------------------------
 *
 * database_rows.h
 *	  What the reconciler knows about the databases, and how it writes raft.databases on the leader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DATABASE_ROWS_H
#define RAFT_DATABASE_ROWS_H

#include "provisioning/provisioning.h"

/* A database of this server, a row of raft.databases, or both. */
typedef struct RaftDatabase
{
	const char *name;			/* its name on this server; from the row if the server has no copy */
	int64		id;				/* from the row or the label; 0 = neither has one */
	Oid			oid;			/* InvalidOid if no database of this server has the id */
	bool		has_node;		/* it has a node on this server, running or not */
	bool		is_requested;	/* the statement that has set its label is still waiting */
	RaftDatabaseState label;	/* the state in its label */
	RaftDatabaseState row;		/* the state in its row */
	const char *row_name;		/* the name in its row; NULL if it has none */
	int			quorum;			/* from the row: the votes that the database's group needs */
	bool		is_inherited;	/* the row was written before raft_recover() */
	RaftMembersComparison members;	/* how its group compares with the main group */
} RaftDatabase;

/* What the reconciler worker has found at the start of a pass over all databases. */
typedef struct RaftReconcilerPass
{
	RaftGroup  *main_group;
	List	   *databases;		/* of RaftDatabase */
	RaftTerm	leading_term;	/* the term in which this node has read the rows as leader, or 0 */
} RaftReconcilerPass;

/* Returns the state of the row that has taken this name, or RAFT_DATABASE_NONE if it is free. */
extern RaftDatabaseState raft_row_state_of_name(const RaftReconcilerPass *pass, const char *name);

/* Returns true if CREATE DATABASE or DROP DATABASE, as "state" says, is waiting on this server. */
extern bool raft_statement_is_waiting(const RaftDatabase *database, RaftDatabaseState state);

/*
 * Inserts or updates a database's row in raft.databases.  Raises an ERROR if the term has changed since the
 * pass has read the rows.  We check that once the transaction has an xid, because from then on the write
 * fence prevents it from committing in a later term.
 */
extern void raft_write_database_row(const RaftReconcilerPass *pass, const RaftDatabase *database,
									RaftDatabaseState state);

/*
 * Returns how many other members with one of these flags may still run a node of the database: those that
 * say so, and those that we cannot ask.  The question also wakes their reconcilers.
 */
extern int	raft_count_copies(const RaftReconcilerPass *pass, const RaftDatabase *database, uint8 flags);

/* Returns true if the other servers' copies of a database are too few to elect a leader. */
extern bool raft_others_have_dropped(const RaftReconcilerPass *pass, const RaftDatabase *database);

/* Returns the state that the leader should give a database's row, which may be the present one. */
extern RaftDatabaseState raft_next_row_state(const RaftReconcilerPass *pass, const RaftDatabase *database);

#endif							/* RAFT_DATABASE_ROWS_H */
