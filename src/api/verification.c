/*-------------------------------------------------------------------------
 *
 * verification.c
 *	  raft_verify(), raft_check() and raft_cluster, and the SQL-callable functions on which they are built.
 *
 * Most of the work is done in src/verify and src/status.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/arguments.h"
#include "catalog/pg_type.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "provisioning/provisioning.h"
#include "replication/ddl/libraries.h"
#include "replication/ddl/local_statements.h"
#include "replication/roles/cross_group.h"
#include "replication/roles/roles.h"
#include "server/instance/node_label.h"
#include "server/tables/table.h"
#include "session/preconditions.h"
#include "status/status.h"
#include "util/catalog_rows.h"
#include "util/injection_point.h"
#include "utils/array.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/tuplestore.h"
#include "utils/uuid.h"
#include "verify/verify.h"

RAFT_SQL_FUNCTION(raft_sql_ask_checksums);
RAFT_SQL_FUNCTION(raft_sql_expect_checksums);
RAFT_SQL_FUNCTION(raft_sql_own_checksums);
RAFT_SQL_FUNCTION(raft_sql_verify);
RAFT_SQL_FUNCTION(raft_sql_check);
RAFT_SQL_FUNCTION(raft_sql_facts);
RAFT_SQL_FUNCTION(raft_sql_locales);
RAFT_SQL_FUNCTION(raft_sql_files_preload_library);
RAFT_SQL_FUNCTION(raft_sql_why_waiting);
RAFT_SQL_FUNCTION(raft_sql_is_node);
RAFT_SQL_FUNCTION(raft_sql_has_library);
RAFT_SQL_FUNCTION(raft_sql_library_version);
RAFT_SQL_FUNCTION(raft_sql_may_ask);
RAFT_SQL_FUNCTION(raft_sql_report);
RAFT_SQL_FUNCTION(raft_sql_cluster);
RAFT_SQL_FUNCTION(raft_sql_cluster_nodes);
RAFT_SQL_FUNCTION(raft_sql_is_main);
RAFT_SQL_FUNCTION(raft_sql_role_digests);

/*
 * Prepares the tuplestore for the result of a set-returning function, and returns the
 * ReturnSetInfo that has it.
 */
static ReturnSetInfo *
begin_result(FunctionCallInfo fcinfo)
{
	InitMaterializedSRF(fcinfo, 0);
	return (ReturnSetInfo *) fcinfo->resultinfo;
}

/*
 * Returns these rows of text as the result of a set-returning function.  The library of a later version may
 * have more columns than the function's declaration, until the extension is updated.
 */
static Datum
return_rows(FunctionCallInfo fcinfo, const RaftAnswer *rows)
{
	ReturnSetInfo *result = begin_result(fcinfo);
	AttInMetadata *input = TupleDescGetAttInMetadata(result->setDesc);

	if (rows->n_rows > 0 && rows->n_columns < result->setDesc->natts)
		elog(ERROR, "a row of %d columns does not fit a result of %d", rows->n_columns, result->setDesc->natts);
	for (int i = 0; i < rows->n_rows; i++)
		tuplestore_puttuple(result->setResult, BuildTupleFromCStrings(input, (char **) raft_answer_row(rows, i)));
	return (Datum) 0;
}

/* --- raft_verify() --- */

/* raft.ask_checksums(timeout, buckets) returns the checksums of all members at one log index. */
Datum
raft_sql_ask_checksums(PG_FUNCTION_ARGS)
{
	raft_ask_checksums(begin_result(fcinfo), timeout_arg(fcinfo, 0), PG_GETARG_INT64(1));
	return (Datum) 0;
}

/*
 * raft.expect_checksums(group_id, node, number) is called by the member that runs raft_verify(),
 * to have this node's applier pause at the log entry of kind "verify" that contains that number.
 */
Datum
raft_sql_expect_checksums(PG_FUNCTION_ARGS)
{
	raft_check_member_asks();
	raft_expect_checksums(PG_GETARG_UUID_P(0)->data, text_arg(fcinfo, 1), (uint64) PG_GETARG_INT64(2));
	PG_RETURN_VOID();
}

/*
 * raft.own_checksums(term, milliseconds, buckets) waits until the applier pauses at the log entry
 * of raft_verify(), and returns checksums of this node's data at that index.
 */
Datum
raft_sql_own_checksums(PG_FUNCTION_ARGS)
{
	raft_own_checksums(begin_result(fcinfo), (RaftTerm) PG_GETARG_INT64(0), PG_GETARG_INT32(1),
					   (uint64) PG_GETARG_INT64(2));
	return (Datum) 0;
}

/* raft_verify(timeout, indexes) compares the members.  In the main database, it covers all databases. */
Datum
raft_sql_verify(PG_FUNCTION_ARGS)
{
	return return_rows(fcinfo, raft_verify(timeout_arg(fcinfo, 0), bool_arg(fcinfo, 1)));
}

/* --- raft_check() and raft_cluster --- */

Datum
raft_sql_check(PG_FUNCTION_ARGS)
{
	return return_rows(fcinfo, raft_check());
}

/* raft.facts(whole_server) returns what raft_check() on another server needs to know about this one. */
Datum
raft_sql_facts(PG_FUNCTION_ARGS)
{
	raft_require_preload();
	raft_check_member_asks();
	return return_rows(fcinfo, raft_own_facts(PG_GETARG_BOOL(0)));
}

/* raft.locales(names) says which of these locales, and of those that the system lists, can be loaded. */
Datum
raft_sql_locales(PG_FUNCTION_ARGS)
{
	List	   *names = NIL;
	Datum	   *elements;
	int			n;

	deconstruct_array(PG_GETARG_ARRAYTYPE_P(0), TEXTOID, -1, false, TYPALIGN_INT, &elements, NULL, &n);
	for (int i = 0; i < n; i++)
		names = lappend(names, TextDatumGetCString(elements[i]));
	return return_rows(fcinfo, raft_list_locales(names));
}

/* raft.files_preload_library() returns true if the configuration files have raft_pg preloaded. */
Datum
raft_sql_files_preload_library(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(raft_files_preload_library());
}

/*
 * raft.why_waiting(database) returns why a database that raft_pg.databases covers has no node yet.
 * The result is empty if no starter worker has given a reason, and null for any other database.
 */
Datum
raft_sql_why_waiting(PG_FUNCTION_ARGS)
{
	const char *name = NameStr(*PG_GETARG_NAME(0));
	Oid			database = raft_find_database(name);
	char	   *reason;

	raft_require_preload();
	if (!raft_database_is_listed(name) || raft_database_is_member(database))
		PG_RETURN_NULL();
	reason = raft_starter_reason(database);
	PG_RETURN_TEXT_P(cstring_to_text(reason != NULL ? reason : ""));
}

/*
 * raft.is_node(database) returns true if a database of this server has a Raft node.  We cannot read
 * another database's tables, so the answer comes from its security label.
 */
Datum
raft_sql_is_node(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(raft_database_is_member(PG_GETARG_OID(0)));
}

/*
 * raft.has_library(name, preloaded) returns true if this server has a shared library installed, or,
 * with "preloaded", if it preloads the library.  Members ask this to see that all of them have what
 * an extension needs.
 */
Datum
raft_sql_has_library(PG_FUNCTION_ARGS)
{
	char	   *name = text_arg(fcinfo, 0);

	/*
	 * Check the caller's right to ask for this node's state, unless the current user is a
	 * superuser, as it is within the security-definer function raft_check().
	 */
	if (!superuser())
		raft_check_member_asks();
	PG_RETURN_BOOL(PG_GETARG_BOOL(1) ? raft_preloads_library(name) : raft_has_library(name));
}

/* raft.library_version() returns the version of the library that this server has loaded. */
Datum
raft_sql_library_version(PG_FUNCTION_ARGS)
{
	PG_RETURN_TEXT_P(cstring_to_text(raft_library_version));
}

/*
 * raft.may_ask() returns true if the caller may ask what members ask, and otherwise raises an
 * ERROR.  Security-definer functions that are written in SQL use it to check their callers.
 */
Datum
raft_sql_may_ask(PG_FUNCTION_ARGS)
{
	raft_check_member_asks();
	PG_RETURN_BOOL(true);
}

/* raft.report(whole_server) describes this database's node, or all nodes of this server, to another member. */
Datum
raft_sql_report(PG_FUNCTION_ARGS)
{
	raft_check_may_ask();
	raft_injection_point("report");
	return return_rows(fcinfo, raft_own_report(PG_GETARG_BOOL(0)));
}

/* raft.cluster() returns the rows of raft_cluster, one for each server. */
Datum
raft_sql_cluster(PG_FUNCTION_ARGS)
{
	return return_rows(fcinfo, raft_cluster_servers());
}

/* raft.cluster_nodes() returns the rows of pg_stat_raft_cluster, one for each server and database. */
Datum
raft_sql_cluster_nodes(PG_FUNCTION_ARGS)
{
	return return_rows(fcinfo, raft_cluster_nodes());
}

/* --- roles --- */

/* raft.is_main() tells raft_check() whether this database's group replicates the server's roles. */
Datum
raft_sql_is_main(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(raft_roles_database() == MyDatabaseId);
}

/* Returns the SHA-256 hash of the encoded form of a record about a role or the database, as bytea. */
static Datum
digest_of(RaftRecord *record)
{
	StringInfo	data = raft_records_encode(list_make1(record));

	return DirectFunctionCall1(sha256_bytea,
							   PointerGetDatum(cstring_to_text_with_len(data->data, data->len)));
}

/*
 * raft.role_digests() returns a kind, a name and a hash for each replicated role, and for the
 * database's own properties, as the query's MVCC snapshot sees them.  raft_verify() compares the
 * hashes.
 */
Datum
raft_sql_role_digests(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = begin_result(fcinfo);

	/*
	 * Return nothing while a change of roles that spans groups is unfinished: the server that has
	 * made the change may show it before the others do.
	 */
	if (!raft_database_is_replicated(MyDatabaseId) || raft_cross_group_exist())
		return (Datum) 0;
	foreach_ptr(RaftRecord, record, raft_roles_comparable(GetActiveSnapshot()))
	{
		bool		is_role = record->kind == RAFT_RECORD_ROLE;
		const char *name = record->name[0] == '\0' ? "public" : record->name;
		Datum		values[] = {CStringGetTextDatum(is_role ? "role" : "database"),
		CStringGetTextDatum(is_role ? name : ""), digest_of(record)};
		bool		nulls[lengthof(values)] = {false};

		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
	}
	return (Datum) 0;
}
