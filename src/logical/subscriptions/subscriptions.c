/*-------------------------------------------------------------------------
 *
 * subscriptions.c
 *	  The statements on subscriptions, and their side effects on other nodes.
 *
 * pg_subscription and pg_subscription_rel are replicated like other catalogs.  This file takes care of the
 * state outside those catalogs: origins, workers and statistics.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/subscriptions/subscriptions.h"

#include "access/table.h"
#include "catalog/dependency.h"
#include "catalog/pg_subscription_rel.h"
#include "commands/dbcommands.h"
#include "commands/defrem.h"
#include "logical/subscriptions/origins.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/catalog/catalogs.h"
#include "replication/catalog/entry.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/logicallauncher.h"
#include "replication/origin.h"
#include "replication/roles/fallback_workers.h"
#include "server/instance/node_label.h"
#include "server/log/log.h"
#include "server/tables/node.h"
#include "server/tables/table.h"
#include "storage/lmgr.h"
#include "util/pg_private.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

/*
 * CREATE SUBSCRIPTION skips a random number of OIDs, fewer than this, to make collisions unlikely.  All
 * databases share pg_subscription, and their leaders may be different servers, whose OID counters tend to
 * be equal.
 */
#define OID_SPREAD	8192

Form_pg_subscription
raft_subscription_find(Oid subscription)
{
	HeapTuple	row = SearchSysCacheCopy1(SUBSCRIPTIONOID, ObjectIdGetDatum(subscription));

	return row != NULL ? RAFT_FORM(pg_subscription, row) : NULL;
}

char
raft_subscription_state(Oid subscription, Oid table)
{
	return GetSubscriptionRelState(subscription, table, &(XLogRecPtr) {0});
}

bool
raft_subscription_copies(Oid subscription, Oid table)
{
	char		state = raft_subscription_state(subscription, table);

	return state == SUBREL_STATE_INIT || state == SUBREL_STATE_DATASYNC ||
		state == SUBREL_STATE_FINISHEDCOPY;
}

/* --- statements --- */

void
raft_subscription_check_database(Oid subscription)
{
	Form_pg_subscription form = raft_subscription_find(subscription);

	if (form != NULL && form->subdbid != MyDatabaseId && raft_database_is_replicated(form->subdbid))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot change replicated subscription \"%s\" from another database",
						NameStr(form->subname)),
				 errhint("Change it in database \"%s\".", get_database_name(form->subdbid))));
}

bool
raft_subscription_has_conninfo(Node *statement)
{
	return (IsA(statement, CreateSubscriptionStmt) ||
			(IsA(statement, AlterSubscriptionStmt) &&
			 ((AlterSubscriptionStmt *) statement)->conninfo)) &&
		raft_replicates_database();
}

/*
 * Raises an ERROR for an option that a group cannot provide.  We reject two_phase because only a client's
 * session can prepare a transaction for the group.
 */
static void
check_options(List *options)
{
	foreach_node(DefElem, option, options)
	{
		if (strcmp(option->defname, "two_phase") == 0 && defGetBoolean(option))
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("a subscription of a replicated database cannot have option \"%s\"",
							option->defname)));
	}
}

/* Executes CREATE SUBSCRIPTION, and stores the row of its origin. */
static void
create_subscription(const RaftUtility *call, const CreateSubscriptionStmt *statement)
{
	check_options(statement->options);
	raft_advance_next_oid(raft_next_oid() + (Oid) (raft_log_random() % OID_SPREAD));
	raft_utility_next(call);
	raft_origin_write(raft_origin_read(statement->subname, true, InvalidOid));
}

/*
 * Executes ALTER SUBSCRIPTION.  ENABLE also lets the subscription go on after raft_recover().  The other
 * forms may add a table with an unbuilt index, for which only a new worker would wait, so we end the
 * workers if any index is unbuilt.  After any form, the workers retry a copy or transaction that was too
 * large for the log.
 */
static void
alter_subscription(const RaftUtility *call, const AlterSubscriptionStmt *statement)
{
	RaftOriginRow *origin;
	Oid			subscription;

	check_options(statement->options);
	raft_subscription_use_slots(statement->subname);
	raft_utility_next(call);
	subscription = get_subscription_oid(statement->subname, false);
	if (raft_my_group() != NULL)
		raft_worker_failures_forget(raft_my_group(), subscription);
	if (raft_unbuilt_list() != NIL)
		raft_terminate_subscription_workers(subscription);
	origin = raft_origin_read(statement->subname, true, InvalidOid);
	if (statement->kind == ALTER_SUBSCRIPTION_ENABLED &&
		defGetBoolean(linitial(statement->options)) && raft_origin_is_inherited(origin))
	{
		origin->group_id = (Datum) 0;
		raft_origin_write(origin);
	}
}

/*
 * Executes ALTER SUBSCRIPTION RENAME, and renames the subscription's rows in raft.origins.  Our lock on
 * that table prevents any worker from committing at the same time.
 */
static void
rename_subscription(const RaftUtility *call, const RenameStmt *statement)
{
	raft_utility_next(call);
	table_close(raft_table_open(&raft_origins_table, ExclusiveLock), NoLock);
	foreach_ptr(RaftOriginRow, origin, raft_origins_read(strVal(statement->object)))
	{
		origin->name = statement->newname;
		raft_origin_write(origin);
	}
}

/*
 * Executes DROP SUBSCRIPTION, which stops the workers, and then deletes the subscription's rows in
 * raft.origins.
 */
static void
drop_subscription(const RaftUtility *call, const DropSubscriptionStmt *statement)
{
	raft_subscription_use_slots(statement->subname);
	raft_utility_next(call);
	foreach_ptr(RaftOriginRow, origin, raft_origins_read(statement->subname))
		raft_origin_delete(origin);
}

void
raft_subscriptions_utility(const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;
	bool		is_ours = IsA(statement, CreateSubscriptionStmt) ||
		IsA(statement, AlterSubscriptionStmt) || IsA(statement, DropSubscriptionStmt) ||
		(IsA(statement, RenameStmt) &&
		 ((RenameStmt *) statement)->renameType == OBJECT_SUBSCRIPTION);

	/*
	 * Check now: an error at the commit would come after the publisher has created or dropped a
	 * slot.
	 */
	if (is_ours && raft_replicates_database())
		raft_catalog_check_ddl();
	if (!is_ours || !raft_origins_are_replicated())
		raft_utility_next(call);
	else if (IsA(statement, CreateSubscriptionStmt))
		create_subscription(call, (CreateSubscriptionStmt *) statement);
	else if (IsA(statement, AlterSubscriptionStmt))
		alter_subscription(call, (AlterSubscriptionStmt *) statement);
	else if (IsA(statement, RenameStmt))
		rename_subscription(call, (RenameStmt *) statement);
	else
		drop_subscription(call, (DropSubscriptionStmt *) statement);
}

/* --- the callbacks --- */

/*
 * Makes this server's workers, origins and statistics agree with a subscription's catalog rows.
 *
 * A worker that waits for this node to lead notices no change, so we end it.  Its successor waits
 * for our lock, in raft_subscriptions_before_wait().  A follower has no use for the subscription's
 * origin, but pg_upgrade insists on it.
 */
static void
follow_catalogs(Oid subscription, bool only_tables)
{
	bool		exists = raft_subscription_find(subscription) != NULL;
	char	   *own_origin = psprintf("pg_%u", subscription);

	if (!only_tables)
	{
		LockSharedObject(SubscriptionRelationId, subscription, 0, AccessExclusiveLock);
		raft_terminate_subscription_workers(subscription);
		ApplyLauncherWakeupAtCommit();
		raft_fallback_workers_changed();
	}
	if (!exists)
		pgstat_drop_subscription(subscription);
	else if (replorigin_by_name(own_origin, true) == 0)
		(void) replorigin_create(own_origin);
	foreach_ptr(char, name, raft_origin_names())
	{
		Oid			table;

		if (raft_origin_subscription(name, &table) == subscription &&
			(!exists || (OidIsValid(table) && !raft_subscription_copies(subscription, table))))
			replorigin_drop_by_name(name, true, false);
	}
}

/*
 * Raises an ERROR if the database that is to be adopted has a subscription with an option that
 * check_options() would reject.
 */
static void
check_adoption(void)
{
	foreach_tuple(tuple, raft_catalog_subscriptions(MyDatabaseId, NULL))
	{
		Form_pg_subscription form = RAFT_FORM(pg_subscription, tuple);

		if (form->subtwophasestate != LOGICALREP_TWOPHASE_STATE_DISABLED)
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("cannot adopt a database whose subscription \"%s\" has option \"%s\"",
							NameStr(form->subname), "two_phase"),
					 PG_VERSION_NUM >= 180000 ?
					 errhint("Disable the subscription, turn the option off with ALTER SUBSCRIPTION, and enable it again.") :
					 errhint("Stop the writes on the publisher, and let the subscription catch up.  Then drop it, and create it again without the option and with copy_data = false.")));
	}
}

/*
 * Stores the subscriptions' progress during an adoption.  We repeat check_adoption(), since DDL may have
 * run concurrently with raft_start().
 */
static void
adopt_subscriptions(void)
{
	check_adoption();
	raft_origins_adopt();
}

/*
 * Prepares the subscriptions of a node that leaves its group.  Unless this is the last member, we disable
 * them and clear their slot names.  Otherwise they would consume or drop the slots on the publisher, which
 * the group still needs.
 */
static void
prepare_to_leave(bool is_last)
{
	if (!raft_replicates_database())
		return;
	raft_origins_restore();
	foreach_tuple(tuple, is_last ? NIL : raft_catalog_subscriptions(MyDatabaseId, NULL))
	{
		HeapTuple	row = raft_row_replace(raft_catalog_get(SubscriptionRelationId), tuple,
										   Anum_pg_subscription_subslotname, (Datum) 0);
		Form_pg_subscription form = RAFT_FORM(pg_subscription, row);

		form->subenabled = false;
		raft_catalog_update(SubscriptionRelationId, row);
		CommandCounterIncrement();
		follow_catalogs(form->oid, false);
		ereport(WARNING,
				(errmsg("subscription \"%s\" is disabled on this server, and has no slot any more",
						NameStr(form->subname)),
				 errdetail("The slot on the publisher stays with the Raft group.")));
	}
}

/*
 * Drops the subscriptions of a database, since dropdb() refuses a database that has any.  The DROP DATABASE
 * statement has found none, so this server just had not yet applied their DROP SUBSCRIPTION.
 */
static void
drop_database(Oid database)
{
	foreach_tuple(tuple, raft_catalog_subscriptions(database, NULL))
	{
		Oid			oid = RAFT_FORM(pg_subscription, tuple)->oid;

		raft_catalog_delete_local_rows(SubscriptionRelationId, SubscriptionObjectIndexId,
									   Anum_pg_subscription_oid, oid);
		deleteSharedDependencyRecordsFor(SubscriptionRelationId, oid, 0);
		CommandCounterIncrement();
		follow_catalogs(oid, false);
	}
}

const RaftSubscriptionHooks raft_subscription_callbacks = {
	follow_catalogs, raft_origins_restore, check_adoption, adopt_subscriptions, prepare_to_leave,
	drop_database, raft_origin_encode, raft_origin_begin_apply
};
