/*-------------------------------------------------------------------------
 *
 * libraries.c
 *	  raft.has_library(): other members ask whether this server has what an extension needs.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/api.h"
#include "miscadmin.h"
#include "replication/ddl/files.h"
#include "utils/builtins.h"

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
