/*-------------------------------------------------------------------------
 *
 * settings.c
 *	  raft_alter_system(): who may call it, where, and for which settings.
 *
 * replication/apply/server_settings.c checks the value, and brings it to the servers.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/arguments.h"
#include "commands/dbcommands.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "replication/apply/server_settings.h"
#include "replication/commit/fence.h"
#include "server/instance/node_label.h"
#include "session/preconditions.h"
#include "utils/formatting.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"

RAFT_SQL_FUNCTION(raft_sql_alter_system);

/*
 * Returns the name under which raft.settings has a setting: in lower case, and with an obsolete name such as
 * sort_mem replaced by the current one.  Raises an ERROR if the setting must not be given to all servers.
 */
static char *
shared_name(const char *given)
{
	const char *present = NULL;
	RaftAnswer	reason = {0};
	char	   *name;

	(void) GetConfigOptionByName(given, &present, true);
	given = present != NULL ? present : given;
	name = asc_tolower(given, strlen(given));
	reason.query = psprintf("SELECT " RAFT_SCHEMA ".why_not_shared(%s)", quote_literal_cstr(name));
	raft_ask_self(&reason);
	if (reason.values[0] != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CANT_CHANGE_RUNTIME_PARAM),
				 errmsg("parameter \"%s\" cannot be changed on all servers", name),
				 errdetail_internal("%s", reason.values[0])));
	return name;
}

/* raft_alter_system(name, value) changes a setting on all servers if the transaction commits. */
Datum
raft_sql_alter_system(PG_FUNCTION_ARGS)
{
	RaftGroup  *group;
	char	   *main_database = get_database_name(raft_roles_database());

	raft_check_superuser("raft_alter_system()");
	raft_check_may_change_node("raft_alter_system()");
	check_first_arg(fcinfo, "name");
	group = raft_group_require();
	if (raft_roles_database() != MyDatabaseId || !raft_is_replicating_session())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("raft_alter_system() needs a replicated transaction in the main database"),
				 main_database == NULL ? errhint("Connect to the leader.") :
				 errhint("Connect to database \"%s\", and leave \"raft_pg.local_writes\" off.",
						 main_database)));
	raft_fence_await(group);
	raft_server_setting_store(shared_name(text_arg(fcinfo, 0)), text_arg(fcinfo, 1));
	PG_RETURN_VOID();
}
