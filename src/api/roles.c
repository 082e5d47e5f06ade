/*-------------------------------------------------------------------------
 *
 * roles.c
 *	  raft_roles_database(), and raft.role_digests() for comparing nodes.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/api.h"
#include "commands/dbcommands.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "replication/roles/roles.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/snapmgr.h"
#include "utils/tuplestore.h"

RAFT_SQL_FUNCTION(raft_sql_roles_database);
RAFT_SQL_FUNCTION(raft_sql_role_digests);

Datum
raft_sql_roles_database(PG_FUNCTION_ARGS)
{
	char	   *name = get_database_name(raft_roles_database());

	if (name == NULL)
		PG_RETURN_NULL();
	return DirectFunctionCall1(namein, CStringGetDatum(name));
}

static Datum
digest_of(RaftRecord *record)
{
	StringInfo	data = raft_records_encode(list_make1(record));

	return DirectFunctionCall1(sha256_bytea,
							   PointerGetDatum(cstring_to_text_with_len(data->data, data->len)));
}

/* raft.role_digests(OUT kind text, OUT name text, OUT digest bytea), by the query's snapshot */
Datum
raft_sql_role_digests(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;

	InitMaterializedSRF(fcinfo, 0);
	if (!raft_database_is_replicated(MyDatabaseId))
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
