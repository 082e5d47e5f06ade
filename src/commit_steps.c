/*-------------------------------------------------------------------------
 *
 * commit_steps.c
 *	  The six steps in which the modules of raft_pg take part in the end of a transaction.
 *
 * The names of the steps say what happens at XACT_EVENT_PRE_COMMIT and XACT_EVENT_PRE_PREPARE.  The other events
 * pass through the same steps, so that each module can reset its state.  A step calls a module at most once.
 *
 * For an ordinary COMMIT, the main path is raft_catalog_xact_event() in step 4 and raft_commit_xact_event() in
 * step 6.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "commands/tablecmds.h"
#include "hooks.h"
#include "logical/slots/slots.h"
#include "logical/subscriptions/subscriptions.h"
#include "provisioning/provisioning.h"
#include "replication/adoption/adoption.h"
#include "replication/catalog/entry.h"
#include "replication/commit/commit.h"
#include "replication/commit/new_keys.h"
#include "replication/ddl/role_statements.h"
#include "replication/indexes/creators.h"
#include "replication/roles/fallback_workers.h"
#include "replication/snapshot/deferred_unlink.h"
#include "replication/snapshot/historic_read.h"
#include "replication/writeset/uncaptured_writes.h"
#include "server/instance/startstop.h"
#include "server/net/peer.h"
#include "server/tables/node.h"
#include "server/tables/old_rows.h"
#include "server/tables/write_permission.h"
#include "session/growth.h"
#include "session/incomplete_server.h"
#include "session/primary_only.h"
#include "session/read_only.h"
#include "session/relay.h"
#include "session/statement_errors.h"
#include "session/termination.h"
#include "session/write_checks.h"
#include "status/status.h"
#include "twophase/twophase.h"
#include "util/pg_private.h"

/*
 * Runs the ON COMMIT actions of temporary tables, which CommitTransaction() would do only after our
 * callback.  They can fail, and another library's object access hook may write when a table is
 * dropped.  PostgreSQL's own call then finds the tables dropped or empty.
 */
static void
run_on_commit_actions(XactEvent event)
{
	if (event == XACT_EVENT_PRE_COMMIT && (MyXactFlags & XACT_FLAGS_ACCESSEDTEMPNAMESPACE) != 0 &&
		!raft_is_worker() && raft_replicates_database())
		PreCommit_on_commit_actions();
}

/*
 * Step 1: finishes a login.  PostgreSQL has no hook for the end of InitPostgres(), but that function commits a
 * transaction.  In later transactions, these modules have nothing new to do.
 */
static void
finish_login(XactEvent event)
{
	raft_skip_connection_limits_end();
	raft_hide_database_at_commit();
	raft_login_check_database(event);
	raft_incomplete_xact_event(event);
	raft_relay_xact_event(event);
	raft_subscriptions_before_wait(event);
	raft_primary_only_xact_event(event);	/* may wait until this node leads */
}

/*
 * Step 2: ends the client's own work.  Afterwards the session reads current catalogs, we know whether the
 * transaction uses the Raft log at all, and only raft_pg writes any more.
 */
static void
finish_statements(XactEvent event)
{
	raft_historic_xact_event(event);
	raft_adoption_xact_event(event);
	raft_old_rows_xact_event(event);
	raft_startstop_xact_event(event);
	raft_statement_xact_event(event);	/* amends the errors of all later modules */
	raft_growth_xact_event(event);
	run_on_commit_actions(event);	/* may assign an xid, which the next module tests */
	raft_client_xact_event(event);
	raft_relay_roles_xact_event(event);
	raft_fallback_workers_xact_event(event);
}

/* Step 3: writes the rows that the transaction needs in raft_pg's tables, and checks that nobody else has. */
static void
write_own_tables(XactEvent event)
{
	raft_subscriptions_xact_event(event);
	raft_roles_xact_event(event);	/* may wait for a copy, so it precedes the lock of renames */
	raft_renames_before_capture(event);
	raft_write_permission_xact_event(event);
	raft_creators_xact_event(event);
}

/* Step 4: completes the write set with the catalog rows, and with rows that have bypassed our triggers. */
static void
capture_changes(XactEvent event)
{
	raft_catalog_xact_event(event);
	raft_new_keys_xact_event(event);	/* reads the captured catalog rows */
	raft_uncaptured_xact_event(event);
}

/* Step 5: checks that this node may commit these changes, and postpones the deletion of files still in use. */
static void
check_changes(XactEvent event)
{
	raft_check_writes_xact_event(event);
	raft_read_only_xact_event(event);
	raft_deferred_unlink_xact_event(event);
}

/*
 * Step 6: proposes the transaction, and waits until a majority has it.  From then on the other nodes commit it
 * whatever happens here.  So any new code that can fail belongs in an earlier step.
 */
static void
replicate_changes(XactEvent event)
{
	raft_renames_xact_event(event); /* has a rename committed in the main database instead */
	raft_inspection_xact_event(event);	/* must note a commit before other sessions learn of it */
	raft_twophase_xact_event(event);	/* proposes a PREPARE TRANSACTION or a decision instead */
	raft_commit_xact_event(event);
	raft_failover_slot_xact_event(event);	/* cannot be undone */
}

void
raft_run_commit_steps(XactEvent event)
{
	finish_login(event);
	finish_statements(event);
	write_own_tables(event);
	capture_changes(event);
	check_changes(event);
	replicate_changes(event);
}
