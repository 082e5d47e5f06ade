/*-------------------------------------------------------------------------
 *
 * provisioning.h
 *	  Gives this server the nodes and databases that its settings and the main group call for.
 *
 * "main_group" is always the result of raft_server_group().
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PROVISIONING_H
#define RAFT_PROVISIONING_H

#include "membership/membership.h"
#include "server/group/database_label.h"
#include "server/proposal/confchange.h"
#include "util/utility_handler.h"

/* --- starter.c --- */

/*
 * Returns a palloc'd copy of the message that says why the starter worker has not yet been able to
 * found or join a group for this database.  Returns NULL if the starter has left no such message.
 */
extern char *raft_starter_reason(Oid database);

/* --- database_statements.c --- */

/* The utility handler for statements that create, drop, rename or label a database. */
extern void raft_databases_utility(const RaftUtility *call);

/* --- dropper.c --- */

/* The database that a dropper is to drop. */
typedef struct RaftDropRequest
{
	Oid			database;
	int64		id;				/* the id in its label, since an OID can be used again */
} RaftDropRequest;

/* Returns true if we hold the lock that keeps new sessions, a rename and a drop from a database. */
extern bool raft_database_is_locked(Oid database);

/* Raises ERROR 55006 if the dropper could not drop a database.  The caller has locked it. */
extern void raft_check_droppable(Oid database);

/* --- database_members.c --- */

/* How the members of a database's group compare with those of the main group. */
typedef struct RaftMembersComparison
{
	int			quorum;			/* votes that the database's group needs, at least */
	bool		is_safe;		/* a majority of the servers votes, and two have the data if the
								 * main group has two that could */
	char	   *lacking;		/* names of the main group's voters that do not vote; NULL = none */
	bool		is_growing;		/* one of these is connected, and so should vote soon */
	const char *removed;		/* a member that the main group no longer has; NULL = none */
	RaftMemberRequest change;	/* a removal or alteration that the database's group has yet to
								 * repeat; its name is NULL if there is none */
} RaftMembersComparison;

/* Compares the members, as this server knows them.  The database need not have a node. */
extern RaftMembersComparison raft_compare_members(RaftGroup *main_group, Oid database);

/*
 * Asks the servers why they have not joined the group of a new database.  Returns a line for each
 * one that gives a reason or cannot be asked, or NULL.  Takes up to raft_pg.connect_timeout.
 */
extern char *raft_ask_why_not_joined(RaftGroup *main_group, Oid database);

/*
 * Takes the starter's next step in the current database, which has a row in raft.databases.
 * Returns true if the starter should exit, and raises an ERROR if it must wait.
 */
extern bool raft_follow_main_group(void);

#endif							/* RAFT_PROVISIONING_H */
