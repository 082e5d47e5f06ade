/*-------------------------------------------------------------------------
 *
 * status.h
 *	  The status of nodes and servers: raft_state(), raft_cluster and raft_check().
 *
 * The functions that return a RaftAnswer return rows of text, in the order of the columns of the SQL function
 * that they name.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_STATUS_H
#define RAFT_STATUS_H

#include "access/xact.h"
#include "server/group/status.h"
#include "server/net/ask.h"

/* --- node_state.c --- */

/*
 * The parts of a node's reason on which other code depends, as bits.  Servers of different versions
 * send each other these numbers, so never change one, and ignore those that you do not know.
 */
typedef enum RaftCause
{
	RAFT_CAUSE_AWAITS_WORKER = 0x01,	/* it is starting, and has not met any obstacle */
	RAFT_CAUSE_WITHOUT_ROLES = 0x02,	/* its server is cut off from the group of the roles */
	RAFT_CAUSE_FAILED_SNAPSHOT = 0x04,	/* it needs a Raft snapshot, and the last one has failed */
	RAFT_CAUSE_NOT_PRELOADED = 0x08,	/* its server runs without our library */
	RAFT_CAUSE_QUOTES_ROWS = 0x10	/* it has an error that may quote users' rows */
} RaftCause;

/* What raft_state() says about one database of this server. */
typedef struct RaftNodeState
{
	RaftNodeRow row;			/* zeroed, unless this is the current database and it has a node */
	RaftGroup  *group;			/* NULL if the node is not started */
	bool		is_running;		/* the node worker has opened the log */
	const char *state;			/* a word such as "running" or "stopped" */
	const char *reason;			/* what is wrong; NULL if nothing, or if that is unknown */
	int			causes;			/* the RaftCause bits of that reason */
	char		hint[512];		/* what to do about a failed node; "" = nothing is known */

	/* The remaining fields are zeroed if "group" is NULL. */
	RaftLeadership leadership;
	RaftGroupStatus status;
	RaftApplierStatus applier;
} RaftNodeState;

/*
 * Returns the state of any database's node, palloc'd.  This never waits for the node or its peers.  For
 * another database than the current one, the reason names locked objects only by their OIDs.
 */
extern RaftNodeState *raft_node_state(Oid database);

/* Returns a reason with these RaftCause bits, or what our client may see in its place. */
extern const char *raft_shown_reason(const char *reason, int causes);

/*
 * Returns the column "state" of raft_state() and pg_stat_raft.  For a running group that is the node's
 * health, or "stale" if the node worker has not woken up when it was due to.
 */
extern const char *raft_node_state_name(RaftGroupState state, const RaftLeadership *leadership,
										RaftHealth health);

/*
 * Returns the age in microseconds of the first log entry after "reached", by the clock that stamps the
 * entries.  Returns 0 if "goal" is reached, and -1 if that entry is no longer in the log.
 */
extern int64 raft_entry_age(RaftGroup *group, const RaftGroupStatus *status, RaftIndex reached,
							RaftIndex goal);

/*
 * Estimates the microseconds that a node needs to apply its log, if it has applied the entries up to this
 * index, and raft_entry_age() of the next is "age".
 */
extern int64 raft_replay_remaining(RaftGroup *group, RaftIndex applied, int64 age);

/* --- report.c --- */

/*
 * Returns the OIDs of the databases whose groups follow that of the main database, with the current one
 * first.  Returns only the current database unless raft_pg.databases is '*', and it is one of these.
 */
extern List *raft_server_databases(void);

/* Returns true if the current database is the main one of a server with raft_pg.databases = '*'. */
extern bool raft_is_main_database(void);

/*
 * Returns a message that a process of this database has left in shared memory, in a form that can be sent to
 * our client.  Returns NULL if the message is NULL, or if raft_may_see_database() forbids it.
 */
extern const char *raft_text_of_database(const char *message, Oid database);

/*
 * Returns the rows of raft.report(), by which this server describes the node of the current database, or
 * with "whole_server" those of raft_server_databases().  The first row is about the current database.
 */
extern RaftAnswer *raft_own_report(bool whole_server);

/* --- cluster_views.c --- */

/*
 * These ask all members for their reports, and return the rows of raft.cluster() and of raft.cluster_nodes():
 * one for each server, or one for each server and database.
 */
extern RaftAnswer *raft_cluster_servers(void);
extern RaftAnswer *raft_cluster_nodes(void);

/* --- facts.c --- */

/*
 * Returns the rows of raft.facts(), which are what raft_check() needs to know about this server and the
 * current database, or with "whole_server" all of raft_server_databases().
 */
extern RaftAnswer *raft_own_facts(bool whole_server);

/* Returns a row (name, can it be loaded?) for each locale that this server lists, and for each of "names". */
extern RaftAnswer *raft_list_locales(const List *names);

/* --- inspections.c --- */

extern const RaftGroupPart raft_inspection_part;

/* The transaction callback that notes which commits may change the facts about their database. */
extern void raft_inspection_xact_event(XactEvent event);

/* --- check.c --- */

/* The columns of raft_check(). */
enum
{
	CHECK_DATABASE, CHECK_NODE, CHECK_SEVERITY, CHECK_PROBLEM, CHECK_OBJECT, CHECK_DETAIL, CHECK_REMEDY, CHECK_PAGE
};

/* Asks all members for their reports and facts, and returns the rows of raft_check(). */
extern RaftAnswer *raft_check(void);

#endif							/* RAFT_STATUS_H */
