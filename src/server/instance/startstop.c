/*-------------------------------------------------------------------------
 *
 * startstop.c
 *	  Transactional start and stop of groups.
 *
 * raft_start() and raft_stop() change tables and the database's label (node_label.c).  Workers must
 * be started and stopped only if that change commits, so the request is remembered here until the
 * transaction ends.  A drop is different: the workers must have exited before the transaction can
 * continue, and are restarted if it aborts.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "catalog/namespace.h"
#include "catalog/pg_database.h"
#include "catalog/pg_extension.h"
#include "commands/dbcommands.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "server/group/shared.h"
#include "server/group/workers.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/instance/startstop.h"
#include "util/catalog_rows.h"
#include "utils/lsyscache.h"

/*
 * While waiting for a group's workers to exit, we resend SIGTERM at this interval, because a worker
 * may have attached just after the first signal.
 */
#define STOP_RESIGNAL_MS	500

/*
 * A start, stop or drop of a group, or a change of its security label, that is completed or undone
 * when the current transaction ends.
 */
typedef struct Change
{
	RaftGroupChange kind;
	Oid			database;
	SubTransactionId subid;		/* subtransaction that it belongs to */
	RaftGroupState before;		/* for RAFT_GROUP_CHANGE_DROP: the group's state, to restore at
								 * abort */
} Change;

static List *changes = NIL;		/* of Change, in TopTransactionContext */

/*
 * Adds a start, stop, drop or label change to the list that is processed when the current
 * transaction ends.  "before" is the group's state to restore if a drop is rolled back.
 */
static void
remember_change(RaftGroupChange kind, Oid database, RaftGroupState before)
{
	MemoryContext oldcontext = MemoryContextSwitchTo(TopTransactionContext);
	Change	   *change = palloc(sizeof(Change));

	change->kind = kind;
	change->database = database;
	change->subid = GetCurrentSubTransactionId();
	change->before = before;
	changes = lappend(changes, change);
	MemoryContextSwitchTo(oldcontext);
}

void
raft_startstop_at_commit(RaftGroupChange kind, Oid database)
{
	Assert(kind != RAFT_GROUP_CHANGE_DROP);
	if (!raft_preloaded)
		return;					/* there is no launcher to tell, and no transaction callback */
	remember_change(kind, database, RAFT_GROUP_FREE);
}

void
raft_startstop_note_label(void)
{
	raft_startstop_at_commit(RAFT_GROUP_CHANGE_LABEL, MyDatabaseId);
}

/* --- at the end of a transaction --- */

/*
 * Starts or stops a group as a committed transaction has asked.  This runs after the commit, so it
 * must not raise an ERROR.
 */
static void
change_committed(const Change *change)
{
	RaftGroup  *group;

	if (change->kind == RAFT_GROUP_CHANGE_LABEL)
		return;
	if (change->kind == RAFT_GROUP_CHANGE_START)
	{
		if (!raft_group_take(change->database))
			ereport(WARNING,
					(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
					 errmsg("Raft group will not start until another one is stopped"),
					 errdetail("\"raft_pg.max_groups\" (%d) groups are running on this server.",
							   raft_max_groups)));
		return;
	}

	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	group = raft_group_slot(change->database);
	if (group != NULL)
	{
		group->drop_pending = false;
		raft_group_stop(group);
	}
	LWLockRelease(raft_shared->lock);
}

/*
 * Undoes a change of an aborted transaction.  Only a drop has had an effect: it stopped the group.
 */
static void
change_aborted(const Change *change)
{
	RaftGroup  *group;

	if (change->kind != RAFT_GROUP_CHANGE_DROP)
		return;

	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	group = raft_group_slot(change->database);
	if (group != NULL)
	{
		group->drop_pending = false;
		if (change->before == RAFT_GROUP_FAILED)
			(void) raft_group_event(group, RAFT_GROUP_EVENT_DROP_OF_FAILED_UNDONE);
		else if (change->before != RAFT_GROUP_STOPPING)
			(void) raft_group_event(group, RAFT_GROUP_EVENT_DROP_UNDONE);
	}
	LWLockRelease(raft_shared->lock);
}

void
raft_startstop_xact_event(XactEvent event)
{
	if (changes == NIL)
		return;

	switch (event)
	{
		case XACT_EVENT_COMMIT:
			foreach_ptr(Change, change, changes)
				change_committed(change);
			if (raft_shared != NULL)
				raft_shared->labels_changed = true;
			break;

		case XACT_EVENT_ABORT:
			foreach_ptr(Change, change, changes)
				change_aborted(change);
			break;

		case XACT_EVENT_PRE_PREPARE:
			foreach_ptr(Change, change, changes)
			{
				if (change->kind != RAFT_GROUP_CHANGE_LABEL)
					ereport(ERROR,
							(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
							 errmsg("cannot PREPARE a transaction that started, stopped or dropped a Raft group")));
			}
			return;

		case XACT_EVENT_PREPARE:	/* COMMIT PREPARED calls raft_startstop_note_label() */
			break;

		default:
			return;
	}

	changes = NIL;				/* freed with TopTransactionContext */
	raft_launcher_wake();
	if (event == XACT_EVENT_COMMIT)
		raft_reconciler_wake();
}

void
raft_startstop_subxact_event(SubXactEvent event, SubTransactionId subid,
							 SubTransactionId parent_subid, void *arg)
{
	ListCell   *cell;

	if (changes == NIL)
		return;

	if (event == SUBXACT_EVENT_COMMIT_SUB)
	{
		foreach_ptr(Change, change, changes)
		{
			if (change->subid == subid)
				change->subid = parent_subid;
		}
	}
	else if (event == SUBXACT_EVENT_ABORT_SUB)
	{
		foreach(cell, changes)
		{
			Change	   *change = lfirst(cell);

			if (change->subid == subid)
			{
				change_aborted(change);
				changes = foreach_delete_current(changes, cell);
			}
		}
		raft_launcher_wake();
	}
}

/* --- raft_start(), raft_stop() --- */

bool
raft_group_has_slot(Oid database)
{
	bool		exists;

	LWLockAcquire(raft_shared->lock, LW_SHARED);
	exists = (raft_group_slot(database) != NULL);
	LWLockRelease(raft_shared->lock);
	return exists;
}

/*
 * Returns true if the database has an element of raft_shared->groups, or if a free element exists.
 */
static bool
slot_available(Oid database)
{
	bool		available;

	LWLockAcquire(raft_shared->lock, LW_SHARED);
	available = (raft_group_slot(database) != NULL);
	for (int i = 0; i < raft_shared->n_groups && !available; i++)
		available = (raft_shared->groups[i].state == RAFT_GROUP_FREE);
	LWLockRelease(raft_shared->lock);
	return available;
}

void
raft_group_start_at_commit(void)
{
	raft_require_preload();

	if (!slot_available(MyDatabaseId))
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("too many Raft groups on this server"),
				 errdetail("\"raft_pg.max_groups\" is %d.", raft_max_groups),
				 errhint("Increase \"raft_pg.max_groups\" and restart the server.")));
	raft_startstop_at_commit(RAFT_GROUP_CHANGE_START, MyDatabaseId);
}

void
raft_group_stop_at_commit(void)
{
	raft_require_preload();
	raft_startstop_at_commit(RAFT_GROUP_CHANGE_STOP, MyDatabaseId);
}

/* --- drops --- */

static bool
workers_gone(RaftGroup *group)
{
	bool		gone = true;

	SpinLockAcquire(&group->mutex);
	for (int kind = 0; kind < RAFT_WORKER_KINDS; kind++)
		gone &= group->worker_pid[kind] == 0;
	SpinLockRelease(&group->mutex);
	return gone;
}

void
raft_group_stop_for_drop(Oid database)
{
	RaftGroup  *group;

	if (raft_shared == NULL)
		return;

	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	group = raft_group_slot(database);
	if (group == NULL || group->drop_pending)
	{
		LWLockRelease(raft_shared->lock);
		return;
	}
	/* remember the change first, so that an abort can undo whatever follows */
	remember_change(RAFT_GROUP_CHANGE_DROP, database, group->state);
	group->drop_pending = true;
	raft_group_stop(group);
	LWLockRelease(raft_shared->lock);

	/*
	 * Wait for the workers.  Streams from peers are also connections to this database, but they
	 * end with the node worker.
	 */
	ConditionVariablePrepareToSleep(&group->state_cv);
	while (!workers_gone(group))
	{
		if (ConditionVariableTimedSleep(&group->state_cv, STOP_RESIGNAL_MS,
										raft_wait_event("RaftStopWorkers")))
			(void) raft_group_terminate_workers(group);
	}
	ConditionVariableCancelSleep();
}

/* Returns true if this transaction has stopped the database's group, in raft_group_stop_for_drop(). */
static bool
is_stopped_for_drop(Oid database)
{
	foreach_ptr(const Change, change, changes)
	{
		if (change->kind == RAFT_GROUP_CHANGE_DROP && change->database == database)
			return true;
	}
	return false;
}

/*
 * Raises an ERROR if the database, whose node is about to be dropped, belongs to a group that may
 * have other members. Those would elect a leader, and clients would find a second writable database
 * here.
 *
 * We do not check again once the drop has stopped the group.  Only a running node knows that the others
 * have left.
 */
static void
check_drop(Oid database)
{
	if (!raft_database_is_member(database) || is_stopped_for_drop(database) || raft_database_is_alone(database))
		return;
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 database == MyDatabaseId ?
			 errmsg("cannot drop extension %s in a node of a Raft group", RAFT_EXTENSION) :
			 errmsg("cannot drop database \"%s\", which is a node of a Raft group",
					get_database_name(database)),
			 errdetail("The group has other members, which would continue without this one."),
			 database != MyDatabaseId && database == raft_find_database(RAFT_MAIN_DATABASE) ?
			 errhint("Call raft_leave() in that database.  If \"raft_pg.databases\" is \"*\", the whole server then leaves.  A script of pg_dumpall --clean will now add its rows to the tables that exist there, so drop those and restore again.") :
			 errhint("Call raft_leave() in that database.")));
}

void
raft_startstop_check_drop(void)
{
	if (OidIsValid(get_relname_relid("log", get_namespace_oid(RAFT_SCHEMA, true))))
		check_drop(MyDatabaseId);
}

void
raft_startstop_log_dropped(void)
{
	if (raft_shared == NULL)
		return;

	raft_startstop_check_drop();
	raft_group_stop_for_drop(MyDatabaseId);
	raft_autostart_clear(MyDatabaseId);
}

void
raft_startstop_object_dropped(Oid class_id, Oid object_id)
{
	if (raft_shared == NULL)
		return;

	/* an attempt to drop the current database will fail anyway */
	if (class_id == DatabaseRelationId && object_id != MyDatabaseId)
	{
		check_drop(object_id);
		raft_group_stop_for_drop(object_id);
	}
	else if (class_id == ExtensionRelationId &&
			 object_id == get_extension_oid(RAFT_EXTENSION, true))
		raft_startstop_log_dropped();
}
