/*-------------------------------------------------------------------------
 *
 * replicate.c
 *	  raft_replicate_table(), raft_replicate_schema() and their opposites: which tables transactions
 *	  change on all nodes.
 *
 * They are part of the caller's transaction, and take effect on every node at its log position.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <limits.h>

#include "access/htup_details.h"
#include "api/api.h"
#include "catalog/catalog.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_namespace.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/apply/scope.h"
#include "replication/commit/fence.h"
#include "replication/ddl/ddl.h"
#include "replication/snapshot/missing.h"
#include "replication/writeset/replicated.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/writeset.h"
#include "server/catalog/own_rows.h"
#include "server/proposal/read.h"
#include "storage/lmgr.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"
#include "utils/tuplestore.h"

RAFT_SQL_FUNCTION(raft_sql_replicate_table);
RAFT_SQL_FUNCTION(raft_sql_unreplicate_table);
RAFT_SQL_FUNCTION(raft_sql_replicate_schema);
RAFT_SQL_FUNCTION(raft_sql_unreplicate_schema);
RAFT_SQL_FUNCTION(raft_sql_tables_with_rows);

/* --- rows of the other nodes --- */

/* raft.tables_with_rows(schema_name text, table_name text): '' stands for all tables. */
Datum
raft_sql_tables_with_rows(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	char	   *name = text_to_cstring(PG_GETARG_TEXT_PP(1));
	RaftGroup  *group = raft_group_find(MyDatabaseId);
	Oid			schema;
	ListCell   *cell;

	raft_check_may_ask();
	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	if (group != NULL)
		raft_read_try_barrier(group, raft_deadline_in(raft_connect_timeout_ms));
	schema = get_namespace_oid(text_to_cstring(PG_GETARG_TEXT_PP(0)), true);
	if (!OidIsValid(schema))
		return (Datum) 0;
	foreach(cell, name[0] == '\0' ? raft_user_tables(schema) :
			list_make1_oid(get_relname_relid(name, schema)))
	{
		bool		isnull = false;
		Datum		value;

		if (!raft_has_rows(lfirst_oid(cell), AccessShareLock))
			continue;
		value = CStringGetTextDatum(get_rel_name(lfirst_oid(cell)));
		tuplestore_putvalues(result->setResult, result->setDesc, &value, &isnull);
	}
	return (Datum) 0;
}

static void
check_answer(const RaftAnswer *answer, Oid schema)
{
	if (answer->error != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_SQLCLIENT_UNABLE_TO_ESTABLISH_SQLCONNECTION),
				 errmsg("could not ask node \"%s\" whether it has rows that would be overwritten",
						answer->name),
				 errdetail_internal("%s", answer->error),
				 errhint("Retry when it is back, or give up such rows with overwrite => true.")));
	for (int row = 0; row < answer->n_rows; row++)
	{
		const char *table = raft_answer_text(answer, row, 0);
		Oid			ours = get_relname_relid(table, schema);

		if (!OidIsValid(ours) || !raft_is_replicated(ours))
			ereport(ERROR,
					(errcode(RAFT_ERRCODE_OWN_ROWS),
					 errmsg("table \"%s.%s\" has rows on node \"%s\"", get_namespace_name(schema),
							table, answer->name),
					 errdetail("They would be replaced by what this node has."),
					 errhint("Keep them by making that node the leader first, or give them up with overwrite => true.")));
	}
}

/* In a schema, tables that only another node has count, too: its next snapshot would drop them. */
static void
check_others_are_empty(Oid schema, const char *table)
{
	RaftGroup  *group = raft_group_require();
	RaftGroupMember *members;
	int			n_members = raft_group_get_members(group, &members);
	RaftAnswer	answers[RAFT_MAX_MEMBERS];
	int			n = 0;
	char	   *query = psprintf("SELECT * FROM %s.tables_with_rows(%s, %s)", RAFT_SCHEMA,
								 quote_literal_cstr(get_namespace_name(schema)),
								 quote_literal_cstr(table));

	for (int i = 0; i < n_members; i++)
	{
		if (members[i].id != group->node_id && (members[i].flags & RAFT_MEMBER_WITNESS) == 0)
			answers[n++] = (RaftAnswer) {
				.name = members[i].name,.conninfo = members[i].conninfo,.query = query};
	}
	if (n > 0)
		raft_ask_members(answers, n, group->node_name,
						 raft_propose_timeout_ms > 0 ? raft_propose_timeout_ms : INT_MAX);
	for (int i = 0; i < n; i++)
		check_answer(&answers[i], schema);
}

/* --- tables --- */

/* Locks the table against writes, and returns its name.  Only its owner may block others so. */
static char *
lock_owned(Oid table)
{
	(void) raft_check_table_owner(table);
	LockRelationOid(table, ShareRowExclusiveLock);
	return raft_check_table_owner(table);
}

static void
begin_table(Oid table, bool is_single, bool overwrite)
{
	char	   *name = lock_owned(table);

	raft_scope_check_table(table);
	if (is_single)
		raft_writeset_check_table(table);
	if (raft_is_replicated(table))
		return;
	if (raft_scope_contains(table))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("commands can write table \"%s\"", name),
				 errdetail("A table is changed either by commands or by replicated transactions."),
				 errhint("Take it from them with raft_remove_table().")));
	if (is_single && !overwrite)
		check_others_are_empty(get_rel_namespace(table), get_rel_name(table));
	if (!overwrite)
		raft_step_add_table(RAFT_SEGMENT_EMPTY, get_namespace_name(get_rel_namespace(table)),
							get_rel_name(table));
	raft_replicated_begin(table);
	raft_writeset_replace(table);
	raft_step_add_table(RAFT_SEGMENT_BEGIN, get_namespace_name(get_rel_namespace(table)),
						get_rel_name(table));
}

static void
end_table(Oid table)
{
	(void) lock_owned(table);
	raft_steps_cut();			/* what follows may alter it here alone */
	raft_replicated_end(table);
	raft_step_add_table(RAFT_SEGMENT_END, get_namespace_name(get_rel_namespace(table)),
						get_rel_name(table));
}

Datum
raft_sql_replicate_table(PG_FUNCTION_ARGS)
{
	(void) raft_check_table_owner(PG_GETARG_OID(0));
	raft_fence_await(raft_group_require_data("raft_replicate_table()"));
	begin_table(PG_GETARG_OID(0), true, PG_GETARG_BOOL(1));
	PG_RETURN_VOID();
}

Datum
raft_sql_unreplicate_table(PG_FUNCTION_ARGS)
{
	Oid			table = PG_GETARG_OID(0);
	char	   *name = raft_check_table_owner(table);

	raft_fence_await(raft_group_require_data("raft_unreplicate_table()"));
	if (!raft_is_replicated(table))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"%s\" is not replicated", name)));
	if (raft_is_replicated_schema(get_rel_namespace(table)))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"%s\" is in a replicated schema", name),
				 errhint("Use raft_unreplicate_schema(), or move the table to another schema first.")));
	end_table(table);
	PG_RETURN_VOID();
}

/* --- schemas --- */

/* Its tables, without partitions. */
static List *
tables_in(Oid schema, bool is_replicated)
{
	List	   *tables = NIL;
	ListCell   *cell;

	foreach(cell, raft_user_tables(schema))
	{
		Oid			table = lfirst_oid(cell);

		if (get_rel_persistence(table) == RELPERSISTENCE_PERMANENT &&
			raft_is_replicated(table) == is_replicated)
			tables = lappend_oid(tables, table);
	}
	return tables;
}

static char *
owner_of_schema(Oid schema)
{
	HeapTuple	tuple = SearchSysCache1(NAMESPACEOID, ObjectIdGetDatum(schema));
	Oid			owner;

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for schema %u", schema);
	owner = ((Form_pg_namespace) GETSTRUCT(tuple))->nspowner;
	ReleaseSysCache(tuple);
	return GetUserNameFromId(owner, false);
}

/* The lock keeps other sessions from creating objects in it. */
static Oid
lock_schema(const char *name)
{
	Oid			schema = get_namespace_oid(name, false);

	if (!raft_schema_ownercheck(schema, GetUserId()))
		aclcheck_error(ACLCHECK_NOT_OWNER, OBJECT_SCHEMA, name);
	if (IsCatalogNamespace(schema) || isAnyTempNamespace(schema) || strcmp(name, RAFT_SCHEMA) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("\"%s\" is a system schema", name)));
	LockDatabaseObject(NamespaceRelationId, schema, 0, AccessExclusiveLock);
	return schema;
}

/* Other roles' DDL in the schema must be permitted on all nodes. */
static void
add_privileges(const char *schema)
{
	SPI_connect();
	if (SPI_execute(raft_schema_grants(schema), true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read the privileges of a schema");
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		char	   *grant = SPI_getvalue(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1);
		StringInfoData data;

		initStringInfo(&data);
		raft_ddl_encode(&data, grant, strlen(grant));
		raft_step_add(RAFT_SEGMENT_STATEMENT, data.data, data.len);
	}
	SPI_finish();
}

/* The other nodes create a schema that they do not have, for this owner. */
Datum
raft_sql_replicate_schema(PG_FUNCTION_ARGS)
{
	char	   *name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	Oid			schema;
	StringInfoData data;
	ListCell   *cell;

	raft_fence_await(raft_group_require_data("raft_replicate_schema()"));
	schema = lock_schema(name);
	if (raft_is_replicated_schema(schema))
		PG_RETURN_VOID();
	if (!PG_GETARG_BOOL(1))
		check_others_are_empty(schema, "");
	initStringInfo(&data);
	pq_sendstring(&data, name);
	pq_sendstring(&data, owner_of_schema(schema));
	raft_step_add(RAFT_SEGMENT_BEGIN_SCHEMA, data.data, data.len);
	add_privileges(name);
	foreach(cell, tables_in(schema, false))
		begin_table(lfirst_oid(cell), false, PG_GETARG_BOOL(1));
	PG_RETURN_VOID();
}

Datum
raft_sql_unreplicate_schema(PG_FUNCTION_ARGS)
{
	char	   *name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	Oid			schema;
	ListCell   *cell;

	raft_fence_await(raft_group_require_data("raft_unreplicate_schema()"));
	schema = lock_schema(name);
	if (!raft_is_replicated_schema(schema))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("schema \"%s\" is not replicated", name)));
	foreach(cell, tables_in(schema, true))
		end_table(lfirst_oid(cell));
	raft_step_add(RAFT_SEGMENT_END_SCHEMA, name, strlen(name) + 1);
	PG_RETURN_VOID();
}
