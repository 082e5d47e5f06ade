/*-------------------------------------------------------------------------
 *
 * findings.h
 *	  Private declarations of this folder: the parts of raft_check().
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_STATUS_FINDINGS_H
#define RAFT_STATUS_FINDINGS_H

#include "server/tables/table.h"
#include "status/cluster.h"

/* --- problems.c --- */

/* A kind of problem that raft_check() can find. */
typedef struct RaftProblem
{
	const char *name;
	const char *severity;		/* "error" = no further server should be stopped; or "warning" */
	const char *page;			/* the page of the manual that says more, relative to doc/ */
	const char *remedy;
} RaftProblem;

/* One row of raft_check(). */
typedef struct RaftFinding
{
	const RaftProblem *problem; /* an element of an array, whose order is that of the result */
	const char *database;		/* NULL = it concerns the server, or all of its databases */
	const char *node;			/* NULL = it concerns the whole group */
	const char *object;			/* may be NULL */
	const char *detail;
} RaftFinding;

/* Appends a RaftFinding to a list.  "problem" must be the name of a RaftProblem. */
extern List *raft_add_finding(List *findings, const char *problem, const char *database, const char *node,
							  const char *object, const char *detail);

/* --- node_findings.c --- */

/* Returns the findings that follow from the members' reports about these RaftClusterDatabases. */
extern List *raft_check_nodes(const RaftCluster *cluster, const List *databases);

/*
 * Appends the finding that corresponds to the state of a database on a server.  The state must be one that
 * indicates a problem.
 */
extern List *raft_add_state_finding(List *findings, const RaftCluster *cluster,
									const RaftClusterDatabase *database, int server);

/* --- member_findings.c --- */

/*
 * Returns findings that make all others unreliable, because this server's node may no longer belong to
 * the group that takes the writes.  For example, the advice to start the other members would give a group
 * that has been replaced by raft_recover() a leader again.
 */
extern List *raft_check_own_membership(const RaftCluster *cluster);

/* Returns the findings from comparing the members with raft_pg.members and raft_pg.member_options. */
extern List *raft_check_members(const RaftCluster *cluster);

/* --- facts.c --- */

/* The columns of raft.facts().  The database is null in a fact about the whole server. */
enum
{
	FACT_DATABASE, FACT_KIND, FACT_NAME, FACT_VALUE, FACT_COLUMNS
};

/* Appends the rows (kind, name, value) of a query to *facts, as facts about this database, which may be NULL. */
extern void raft_add_facts(RaftAnswer *facts, const char *database, const char *query);

/*
 * Asks the members for their facts about their servers and these RaftClusterDatabases, and returns the
 * findings from comparing them.
 */
extern List *raft_check_facts(const RaftCluster *cluster, const List *databases);

/* --- database_facts.c --- */

/* A RaftDatabaseTask that appends the facts about the current database to *facts. */
extern void raft_add_database_facts(RaftAnswer *facts, void *unused);

/*
 * Appends the facts about another database, whose node must be running, and returns true.  Returns false, and
 * appends nothing, if that needs a call worker.
 */
extern bool raft_add_remembered_facts(RaftAnswer *facts, Oid database);

/* Returns true if the rows of this table of ours, which may be NULL, can give facts. */
extern bool raft_table_has_facts(const RaftTable *table);

/* --- inspections.c --- */

/*
 * A call worker calls raft_inspection_begin() before it reads anything.  If it has found nothing
 * but these names, a List of strings, it passes them to raft_inspection_store(), along with the
 * result of that call.
 */
extern uint64 raft_inspection_begin(RaftGroup *group);
extern void raft_inspection_store(RaftGroup *group, uint64 begun, const List *names);

/* Returns the names that were last stored, or NIL if the database may have changed since. */
extern List *raft_inspection_fetch(RaftGroup *group);

#endif							/* RAFT_STATUS_FINDINGS_H */
