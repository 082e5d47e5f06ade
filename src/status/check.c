/*-------------------------------------------------------------------------
 *
 * check.c
 *	  raft_check(): collects the findings of the other files here, and gives each its remedy.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "catalog/pg_authid.h"
#include "commands/dbcommands.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/net/ask_databases.h"
#include "status/findings.h"
#include "utils/lsyscache.h"

#define NEEDS_PRIVILEGES	"The caller needs pg_monitor, and CONNECT there."

/* Compares two strings, either of which may be NULL, which sorts first. */
static int
compare_texts(const char *a, const char *b)
{
	return a == NULL || b == NULL ? (a != NULL) - (b != NULL) : strcmp(a, b);
}

/* Returns true if two findings are about the same problem of the same node and object. */
static bool
is_same_subject(const RaftFinding *a, const RaftFinding *b)
{
	return a->problem == b->problem && compare_texts(a->node, b->node) == 0 && compare_texts(a->object, b->object) == 0;
}

/* list_sort() comparator for the order of the result, in which equal findings of all databases are adjacent. */
static int
compare_findings(const ListCell *first, const ListCell *second)
{
	const RaftFinding *a = lfirst(first);
	const RaftFinding *b = lfirst(second);
	int			order = a->problem < b->problem ? -1 : a->problem > b->problem;

	order = order != 0 ? order : compare_texts(a->node, b->node);
	order = order != 0 ? order : compare_texts(a->object, b->object);
	order = order != 0 ? order : compare_texts(a->detail, b->detail);
	return order != 0 ? order : compare_texts(a->database, b->database);
}

/*
 * Sorts the findings.  If each of several databases has the same finding, replaces these by a single one without a
 * database.  A finding about a server, whose database is NULL already, also remains only once.
 */
static List *
merge_databases(List *findings, int n_databases)
{
	List	   *merged = NIL;
	int			n_same;

	list_sort(findings, compare_findings);
	for (int first = 0; first < list_length(findings); first += n_same)
	{
		RaftFinding *finding = list_nth(findings, first);

		for (n_same = 1; first + n_same < list_length(findings); n_same++)
		{
			const RaftFinding *next = list_nth(findings, first + n_same);

			if (!is_same_subject(finding, next) || compare_texts(finding->detail, next->detail) != 0)
				break;
		}
		if (n_databases > 1 && n_same == n_databases)
			finding->database = NULL;
		for (int i = 0; i < (finding->database == NULL ? 1 : n_same); i++)
			merged = lappend(merged, list_nth(findings, first + i));
	}
	return merged;
}

/* Returns the finding for a database that has no node. */
static List *
check_missing_node(void)
{
	const char *database = get_database_name(MyDatabaseId);
	const char *reason = raft_node_state(MyDatabaseId)->reason;

	/* This database waits for no group, although raft_pg.databases = '*' covers its name. */
	if (raft_replicates_server() && raft_database_label(MyDatabaseId).state == RAFT_DATABASE_LOCAL)
		return raft_add_finding(NIL, "local database", NULL, raft_node_name, database,
								"This database of its server is not replicated.");
	return raft_add_finding(NIL, reason == NULL ? "not started" : "waiting", database, NULL, NULL,
							reason == NULL ? "This database is no node of a group." : reason);
}

/* Returns the findings about the current database's group and, in the main database, about those that follow it. */
static List *
check_group(void)
{
	RaftCluster *cluster = raft_cluster_collect();
	List	   *databases = NIL;
	List	   *findings;

	if (!cluster->has_node || cluster->self < 0)
		return check_missing_node();
	if ((findings = raft_check_own_membership(cluster)) != NIL)
		return findings;
	foreach_ptr(RaftClusterDatabase, database, raft_is_main_database() ? cluster->databases : list_make1(cluster->current))
	{
		/*
		 * If this server has yet to get one of the databases, we show that database's states, but
		 * neither reasons nor facts.
		 */
		if (!OidIsValid(database->oid) || raft_may_see_database(database->oid, ROLE_PG_MONITOR))
			databases = lappend(databases, database);
		else
			findings = raft_add_finding(findings, "not checked", database->name, NULL, NULL, NEEDS_PRIVILEGES);
	}
	findings = list_concat(findings, raft_check_nodes(cluster, databases));
	findings = list_concat(findings, raft_check_members(cluster));
	findings = list_concat(findings, raft_check_facts(cluster, databases));
	return merge_databases(findings, list_length(databases));
}

/* Appends the rows of raft_check() for these findings. */
static void
add_rows(RaftAnswer *rows, const List *findings)
{
	foreach_ptr(const RaftFinding, finding, findings)
		RAFT_ANSWER_ADD(rows, finding->database, finding->node, finding->problem->severity, finding->problem->name,
						finding->object, finding->detail, finding->problem->remedy, finding->problem->page);
}

/* A RaftDatabaseTask that returns the rows of raft_check() for the current database. */
static void
check_database(RaftAnswer *rows, void *unused)
{
	add_rows(rows, check_group());
}

/*
 * Adds a row that the call worker of another database has returned to our findings.  Each group
 * finds the problems of its servers again, perhaps in other words, so only the first report of such
 * a problem counts.
 */
static List *
add_inspected(List *findings, const char *database, const char **row)
{
	List	   *one = raft_add_finding(NIL, row[CHECK_PROBLEM], database, row[CHECK_NODE], row[CHECK_OBJECT],
									   row[CHECK_DETAIL]);

	foreach_ptr(const RaftFinding, known, row[CHECK_DATABASE] == NULL ? findings : NIL)
	{
		if (is_same_subject(known, linitial(one)))
			return findings;
	}
	return list_concat(findings, one);
}

/*
 * Adds the findings of this server's groups that have members of their own, because they were formed in SQL or
 * from a list in raft_pg.databases.  The timeout covers all that check_group() waits for.
 */
static List *
check_other_groups(List *findings)
{
	List	   *databases = NIL;
	RaftAnswer *answers;

	foreach_oid(database, list_difference_oid(raft_other_node_databases(), raft_server_databases()))
	{
		if (raft_may_see_database(database, ROLE_PG_MONITOR))
			databases = lappend_oid(databases, database);
		else
			findings = raft_add_finding(findings, "not checked", get_database_name(database), NULL, NULL,
										NEEDS_PRIVILEGES);
	}
	answers = raft_ask_databases(databases, check_database, "", RAFT_STATUS_WORKERS,
								 raft_deadline_in(7L * raft_connect_timeout_ms *
												  (1 + list_length(databases) / RAFT_STATUS_WORKERS)));
	for (const RaftAnswer *answer = answers; answer < answers + list_length(databases); answer++)
	{
		if (answer->error != NULL)
			findings = raft_add_finding(findings, "not checked", answer->name, NULL, NULL, answer->error);
		for (int i = 0; i < answer->n_rows; i++)
			findings = add_inspected(findings, answer->name, raft_answer_row(answer, i));
	}
	return findings;
}

RaftAnswer *
raft_check(void)
{
	RaftAnswer *rows = palloc0(sizeof(RaftAnswer));
	List	   *findings = check_other_groups(check_group());

	list_sort(findings, compare_findings);
	add_rows(rows, findings);
	return rows;
}
