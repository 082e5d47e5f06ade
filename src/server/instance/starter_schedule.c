/*-------------------------------------------------------------------------
 *
 * starter_schedule.c
 *	  Makes the launcher run a starter for each database in raft_pg.databases.
 *
 * A starter (provisioning/starter.c) is the worker that bootstraps or joins a group as the settings say.  The
 * launcher goes through the list when the server starts and after each reload, one database at a time.  So the
 * starters need only a single background worker slot.  And the same group comes first on all servers, which makes
 * it the group that replicates the server's roles.
 *
 * With '*', only the main database is started here.  Its reconciler launches the other starters.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "server/group/shared.h"
#include "server/group/workers.h"
#include "server/instance/launcher.h"
#include "util/catalog_rows.h"
#include "util/log_throttle.h"
#include "utils/timestamp.h"
#include "utils/varlena.h"

/* The least time between the starts of two starters, since a starter may keep failing. */
#define RETRY_MS	500

bool
raft_starter_is_configured(void)
{
	return raft_node_name[0] != '\0' && raft_members_list[0] != '\0' && raft_databases[0] != '\0';
}

/*
 * Launches a starter worker for a database.  If the database does not exist, the starter connects to template1 to
 * create it, because createdb() reads catalogs that a process without a database cannot open.
 */
BackgroundWorkerHandle *
raft_starter_launch(const char *name, Oid database)
{
	static RaftLogThrottle no_slot;
	BackgroundWorkerHandle *handle;

	handle = raft_worker_launch("raft_pg starter", "raft_starter_main", name,
								OidIsValid(database) ? database : raft_find_database("template1"),
								true, name, strnlen(name, NAMEDATALEN - 1));
	if (handle == NULL && raft_log_throttle_due(&no_slot, name))
		ereport(WARNING,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("out of background worker slots for the Raft group of database \"%s\"", name),
				 errhint("You might need to increase \"max_worker_processes\".")));
	return handle;
}

void
raft_starter_request(void)
{
	raft_shared->must_run_starters = true;
	raft_launcher_wake();
}

RaftTime
raft_starter_manage(void)
{
	static BackgroundWorkerHandle *handle = NULL;
	static TimestampTz loaded = -1; /* PgReloadTime when we last began to go through
									 * raft_pg.databases */
	static int	next = -1;		/* position in raft_pg.databases of the next database to start; -1
								 * = none is left */
	static RaftTime not_before = 0;
	MemoryContext context = CurrentMemoryContext;
	List	   *names;
	pid_t		pid;

	if (handle != NULL)
	{
		if (GetBackgroundWorkerPid(handle, &pid) != BGWH_STOPPED)
			return 0;
		pfree(handle);
		handle = NULL;
		next += raft_shared->starter_is_done;
	}
	if (loaded != PgReloadTime || raft_shared->must_run_starters)
	{
		raft_shared->must_run_starters = false;
		loaded = PgReloadTime;
		next = raft_starter_is_configured() ? 0 : -1;
		if (next < 0 && (raft_node_name[0] || raft_members_list[0]))
			ereport(WARNING,
					(errcode(ERRCODE_CONFIG_FILE_ERROR),
					 errmsg("no Raft node starts unless \"raft_pg.node\", \"raft_pg.members\" and \"raft_pg.databases\" are all set")));
	}
	if (next < 0 || raft_now() < not_before)
		return next < 0 ? 0 : not_before;

	StartTransactionCommand();
	(void) SplitGUCList(pstrdup(raft_replicates_server() ? RAFT_MAIN_DATABASE : raft_databases), ',', &names);
	raft_shared->starter_is_done = false;
	if (next < list_length(names))
		handle = raft_starter_launch(list_nth(names, next), raft_find_database(list_nth(names, next)));
	else
		next = -1;
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
	not_before = next < 0 ? 0 : raft_deadline_in(RETRY_MS);
	return not_before;
}
