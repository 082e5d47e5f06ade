/*-------------------------------------------------------------------------
 *
 * check.c
 *	  What raft_check() cannot do in SQL: ask the other members, and look at tables and libraries.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/api.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "replication/ddl/libraries.h"
#include "server/catalog/own_rows.h"
#include "storage/lmgr.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/tuplestore.h"

RAFT_SQL_FUNCTION(raft_sql_ask_facts);
RAFT_SQL_FUNCTION(raft_sql_is_node);
RAFT_SQL_FUNCTION(raft_sql_may_have_rows);

#define FACTS			"SELECT kind, name, value FROM " RAFT_SCHEMA ".facts()"
#define FACT_COLUMNS	3

/* A member that gives no answer has one fact, of kind "error". */
static void
put_facts(ReturnSetInfo *result, const RaftAnswer *answer)
{
	AttInMetadata *in = TupleDescGetAttInMetadata(result->setDesc);
	const char *row[1 + FACT_COLUMNS] = {answer->name, "error", NULL, answer->error};

	if (answer->error != NULL)
		tuplestore_puttuple(result->setResult, BuildTupleFromCStrings(in, (char **) row));
	for (int i = 0; answer->error == NULL && i < answer->n_rows; i++)
	{
		for (int column = 0; column < FACT_COLUMNS; column++)
			row[1 + column] = raft_answer_value(answer, i, column);
		tuplestore_puttuple(result->setResult, BuildTupleFromCStrings(in, (char **) row));
	}
}

/* raft.ask_facts(nodes text[]): raft.facts() of these members, all asked at the same time. */
Datum
raft_sql_ask_facts(PG_FUNCTION_ARGS)
{
	RaftAnswer	answers[RAFT_MAX_MEMBERS] = {{0}};
	RaftNodeRow node;
	RaftGroupMember *members;
	Datum	   *names;
	int			n_names;
	int			n_members;
	int			n = 0;

	raft_require_preload();
	InitMaterializedSRF(fcinfo, 0);
	if (!raft_node_row_read(&node))
		return (Datum) 0;
	deconstruct_array(PG_GETARG_ARRAYTYPE_P(0), TEXTOID, -1, false, TYPALIGN_INT, &names, NULL,
					  &n_names);
	n_members = raft_members_now(&node, &members);
	for (int i = 0; i < n_members; i++)
	{
		int			k = 0;

		while (k < n_names && strcmp(TextDatumGetCString(names[k]), members[i].name) != 0)
			k++;
		if (k < n_names)
			answers[n++] = (RaftAnswer) {
			.name = members[i].name,.conninfo = members[i].conninfo,.query = FACTS};
	}
	raft_ask_members(answers, n, node.node, raft_connect_timeout_ms);
	for (int i = 0; i < n; i++)
		put_facts((ReturnSetInfo *) fcinfo->resultinfo, &answers[i]);
	return (Datum) 0;
}

/* raft.is_node(database oid): reads the label, since we cannot look into another database. */
Datum
raft_sql_is_node(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(raft_database_is_member(PG_GETARG_OID(0)));
}

/* raft.may_have_rows(regclass): monitoring must not wait for a lock, nor keep one. */
Datum
raft_sql_may_have_rows(PG_FUNCTION_ARGS)
{
	Oid			table = PG_GETARG_OID(0);
	bool		found;

	if (!ConditionalLockRelationOid(table, AccessShareLock))
		PG_RETURN_BOOL(true);
	found = raft_has_rows(table, NoLock);
	UnlockRelationOid(table, AccessShareLock);
	PG_RETURN_BOOL(found);
}

/* --- other members ask whether this server has what an extension needs --- */

RAFT_SQL_FUNCTION(raft_sql_has_library);

/* raft.has_library(name text, preloaded boolean) */
Datum
raft_sql_has_library(PG_FUNCTION_ARGS)
{
	char	   *name = text_to_cstring(PG_GETARG_TEXT_PP(0));

	if (!superuser())			/* as within raft_check(), whoever calls that */
		raft_check_may_ask();
	PG_RETURN_BOOL(PG_GETARG_BOOL(1) ? raft_preloads_library(name) : raft_has_library(name));
}
