/*-------------------------------------------------------------------------
 *
 * database_label.h
 *	  With raft_pg.databases = '*', ties each database of this server to its row in raft.databases.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INSTANCE_DATABASE_LABEL_H
#define RAFT_INSTANCE_DATABASE_LABEL_H

#include "server/group/group.h"

/* The provider of the security label that RaftDatabaseLabel describes. */
#define RAFT_DATABASE_PROVIDER	"raft_pg_database"

/* The state of a database on this server, or of a row in raft.databases. */
typedef enum RaftDatabaseState
{
	RAFT_DATABASE_NONE,			/* there is no label, or no row */
	RAFT_DATABASE_LOCAL,		/* only in a label: created with raft_pg.local_databases */
	RAFT_DATABASE_CONFLICTING,	/* like LOCAL, but read-only, because a row of raft.databases has
								 * the same name */
	RAFT_DATABASE_CREATING,		/* clients are not admitted yet */
	RAFT_DATABASE_READY,
	RAFT_DATABASE_DROPPING,		/* clients are no longer admitted */
	RAFT_DATABASE_DROPPED		/* only in a row: the name is free again */
} RaftDatabaseState;

/* Returns true for the states in which a database admits no clients. */
#define raft_database_is_pending(state) \
	((state) == RAFT_DATABASE_CREATING || (state) == RAFT_DATABASE_DROPPING)

typedef struct RaftDatabaseLabel
{
	RaftDatabaseState state;
	int64		id;				/* the key of the database's row; 0 = none */
} RaftDatabaseLabel;

/* The word for each state.  raft_database_state() returns the state whose word begins the text. */
extern const char *const raft_database_states[];
extern RaftDatabaseState raft_database_state(const char *text);

/* Returns a database's label as it is now.  Can be called during authentication. */
extern RaftDatabaseLabel raft_database_label(Oid database);

/* Replaces a database's label, in the current transaction.  RAFT_DATABASE_NONE removes it. */
extern void raft_database_set_label(Oid database, RaftDatabaseState state, int64 id);

/*
 * Returns true if a session of this server is executing CREATE DATABASE (if "state" is
 * RAFT_DATABASE_CREATING) or DROP DATABASE (RAFT_DATABASE_DROPPING) for this database.
 */
extern bool raft_database_is_requested(Oid database, RaftDatabaseState state);

/*
 * Waits until the reconciler worker has moved a database's label out of this state, or dropped the database, and
 * returns the new state.  Returns the old one if the deadline (0 = none) passes.
 */
extern RaftDatabaseState raft_database_await(Oid database, RaftDatabaseState state,
											 RaftTime deadline);

/*
 * Waits until "condition" is true, or until the deadline.  It is checked after each step of the reconciler worker.
 */
#define raft_await_reconciler(condition, deadline) \
	do { \
		while (!(condition) && raft_sleep_for_reconciler(deadline)) \
			; \
		ConditionVariableCancelSleep(); \
	} while (0)

/* Sleeps once for raft_await_reconciler().  Returns false if the deadline has passed. */
extern bool raft_sleep_for_reconciler(RaftTime deadline);

/* Returns true if we know that the reconciler worker has yet to create, drop or rename a database of this name. */
extern bool raft_database_differs(const char *name);

/*
 * Records that raft.databases may change without pg_database.  The applier must call this before it makes
 * such a change visible.
 */
extern void raft_database_note_row_change(void);

/*
 * Returns true if the reconciler worker has read raft.databases since the last raft_database_note_row_change(),
 * and pg_database agrees with it about this name.
 */
extern bool raft_database_name_is_current(const char *name);

/*
 * Waits until pg_database reflects every rename that this server has applied to raft.databases, so that no
 * database still has its old name.  Returns false at the deadline.
 */
extern bool raft_await_renames(RaftTime deadline);

/* Returns this server's database whose label has this id, or InvalidOid. */
extern Oid	raft_database_with_id(int64 id);

/*
 * Returns true if the reconciler worker has read raft.databases while this server led the main group in its
 * current term, and pg_database agrees with that table about this name.  For the main database, the reconciler
 * must also have tried to create or drop all other databases, successfully or not.
 */
extern bool raft_database_is_reconciled(RaftGroup *main_group, const char *name);

/* Returns the group of the main database if raft_pg.databases is '*' and it has one, else NULL. */
extern RaftGroup *raft_server_group(void);

#endif							/* RAFT_INSTANCE_DATABASE_LABEL_H */
