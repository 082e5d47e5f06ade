/*-------------------------------------------------------------------------
 *
 * leave.c
 *	  raft_leave(): turns a node back into a plain database.
 *
 * A node that can reach a majority first has the group remove it; otherwise the remaining member
 * of a group of two could not continue.  Any other node leaves without telling the group, as if it
 * had lost its disk.  In particular a restored backup, whose node does not run, never removes its
 * original from the group.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/dependency.h"
#include "catalog/pg_database.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_extension.h"
#include "commands/dbcommands.h"
#include "commands/extension.h"
#include "membership/all_databases.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "replication/apply/kinds.h"
#include "replication/catalog/subscription_hooks.h"
#include "replication/order/twophase_hooks.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/instance/startstop.h"
#include "server/net/proof.h"
#include "server/proposal/read.h"
#include "server/tables/applied.h"
#include "server/tables/role_keys.h"
#include "server/tables/table.h"
#include "session/preconditions.h"
#include "session/termination.h"
#include "util/architecture.h"
#include "util/catalog_rows.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

/*
 * How long raft_leave() waits for a leader, in microseconds, before we conclude that this node
 * cannot reach a majority.  An election begins within three election timeouts, so four leave time
 * for one election.
 */
#define QUORUM_PATIENCE		(4 * raft_election_timeout())

/*
 * Has the group remove this node, and returns true once it is no longer a member.  Returns false
 * if the node is not running or cannot reach a majority.
 */
static bool
remove_self(RaftGroup *group)
{
	const RaftGroupMember *leader;
	RaftLeadership leadership;
	RaftAnswer	answer = {0};

	/*
	 * Wait for a limited time until a leader answers, which may take an election, and until this
	 * node has applied what the group has committed.  A timeout is not an error.
	 */
	raft_read_try_barrier(group, raft_now() + QUORUM_PATIENCE);
	raft_group_get_leadership(group, &leadership);
	leader = raft_member_by_id(group, leadership.leader);
	if (!leadership.has_quorum || leader == NULL || !raft_group_is_running(group))
		return false;
	if (raft_member_by_id(group, group->node_id) == NULL)
		return true;

	raft_check_may_propose("raft_leave()");
	if (leadership.is_leader)
	{
		raft_remove_node(group, group->node_name, raft_deadline_in(raft_wait_timeout_ms));
		return true;
	}
	answer.name = leader->name;
	answer.conninfo = leader->conninfo;
	answer.query = "SELECT " RAFT_SCHEMA ".dismiss($1)";
	answer.secret = raft_membership_proof("dismiss", group->log_id);
	raft_ask_members(&answer, 1, pstrdup(group->node_name),
					 raft_wait_timeout_ms > 0 ? raft_wait_timeout_ms : INT_MAX);

	/* The leader may have removed us just now, as it does after we have left the main group. */
	if (answer.sqlstate != NULL && raft_sqlstate(answer.sqlstate) == ERRCODE_UNDEFINED_OBJECT)
		return true;
	if (answer.sqlstate != NULL && raft_sqlstate(answer.sqlstate) == ERRCODE_INSUFFICIENT_PRIVILEGE)
		return false;
	raft_check_answer(&answer, psprintf("node \"%s\", which leads the group", leader->name));
	return true;
}

/*
 * Adds an object to the set "dropped", together with everything that dropping it would drop
 * automatically, according to pg_depend.  Returns a list of the ObjectAddresses that have a normal
 * dependency on any of these.  Unless they end up in the set too, the drop would need CASCADE.
 */
static List *
collect_dropped(const ObjectAddress *object, ObjectAddresses *dropped)
{
	List	   *dependents = NIL;

	if (object_address_present(object, dropped))
		return NIL;
	add_exact_object_address(object, dropped);
	foreach_ptr(FormData_pg_depend, row, raft_catalog_dependents(object->classId, object->objectId))
	{
		ObjectAddress *other = palloc(sizeof(ObjectAddress));

		ObjectAddressSubSet(*other, row->classid, row->objid, row->objsubid);
		if (row->deptype != DEPENDENCY_NORMAL)
			dependents = list_concat(dependents, collect_dropped(other, dropped));
		else
			dependents = lappend(dependents, other);
	}
	return dependents;
}

/*
 * Raises an ERROR if a user's object depends on the extension.  DROP EXTENSION would fail in that
 * case, too, but only after the group has removed this node for good.
 */
static void
check_dependents(void)
{
	ObjectAddresses *dropped = new_object_addresses();
	ObjectAddress extension;

	ObjectAddressSet(extension, ExtensionRelationId, get_extension_oid(RAFT_EXTENSION, false));
	foreach_ptr(ObjectAddress, object, collect_dropped(&extension, dropped))
	{
		if (!object_address_present(object, dropped))
			ereport(ERROR,
					(errcode(ERRCODE_DEPENDENT_OBJECTS_STILL_EXIST),
					 errmsg("cannot leave the Raft group because %s depends on extension %s",
							getObjectDescription(object, false), RAFT_EXTENSION),
					 errhint("Call raft_leave(cascade => true) to drop the dependent objects too, on this node only.")));
	}
}

/*
 * Raises an ERROR if this node has prepared transactions that perhaps no other member could commit or roll back.
 */
static void
check_prepared(void)
{
	RaftNodeRow row;

	if (!raft_node_row_read(&row) || row.removed_at != 0 ||
		(raft_my_leadership().has_quorum && !raft_database_is_alone(MyDatabaseId)))
		return;
	raft_in_doubt_hooks->require_none("leave the Raft group",
									  "Commit them or roll them back, if necessary after raft_start() or raft_recover().  Or discard them on this node by raft_leave(cascade => true).");
}

/*
 * Raises an ERROR if this node is the last member, and the transaction ids that SQL sees would go back
 * without raft_pg.  The reader of an outbox would then skip all new rows.
 */
static void
check_epochs(void)
{
	RaftApplied applied = {0};

	if (raft_database_is_alone(MyDatabaseId))
		raft_applied_read(&applied);
	if (applied.xid_epochs > 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot leave the Raft group because transaction ids would go back"),
				 errdetail("raft_pg adds epochs to the ids that this database shows."),
				 errhint("Stop the applications that store such ids, call raft_leave(cascade => true), and follow its hint.")));
}

/*
 * Raises an ERROR if this is the last member, and has failover slots.  Their consumers have stored
 * positions, which a plain server takes for LSNs in its future, so that it skips all changes.
 */
static void
check_failover_slots(void)
{
	if (raft_database_is_alone(MyDatabaseId) && raft_table_has_rows(&raft_failover_slots_table))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot leave the Raft group while database \"%s\" has failover slots",
						get_database_name(MyDatabaseId)),
				 errdetail("A plain server would skip all changes for a consumer that has stored a position."),
				 errhint("Drop the slots, and delete the positions that their consumers have stored.  Or invalidate the slots by raft_leave(cascade => true).")));
}

/*
 * If this node is the last member, waits until it has applied its log, and raises an ERROR after
 * raft_pg.wait_timeout.  The log goes away with the extension, and may hold the only copy of
 * acknowledged transactions, for example right after raft_recover() on a follower that was behind.
 * We don't wait for a stopped node, so raft_stop() is the way out if an entry can never be applied.
 */
static void
apply_remaining_entries(void)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);

	if (group != NULL && raft_group_is_running(group) && raft_database_is_alone(MyDatabaseId))
		(void) raft_read_barrier(group, raft_deadline_in(raft_wait_timeout_ms));
}

/*
 * Stops the node, removes the database's security label, and drops the extension.  With "cascade",
 * that includes the user's objects that depend on it.
 */
void
raft_drop_extension(bool cascade)
{
	raft_group_stop_for_drop(MyDatabaseId);
	raft_autostart_clear(MyDatabaseId);
	raft_execute(psprintf("DROP EXTENSION " RAFT_EXTENSION "%s", cascade ? " CASCADE" : ""));
}

/* When the main database leaves, removes our security label from those other databases that have no node. */
static void
unlabel_other_databases(void)
{
	if (raft_find_database(RAFT_MAIN_DATABASE) != MyDatabaseId)
		return;
	foreach_tuple(tuple, raft_catalog_all(DatabaseRelationId, NULL))
	{
		Oid			database = RAFT_FORM(pg_database, tuple)->oid;

		if (!raft_database_has_label(database) || raft_database_awaits_adoption(database))
			raft_autostart_clear(database);
	}
}

/*
 * Asks the group to remove this node if that is possible, and drops the extension.  Raises a WARNING
 * if the group could not be told, and so still lists the node.  "others" is the call for the other
 * databases, or NULL.
 */
static void
leave_group(bool cascade, const RaftCall *others)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);
	RaftNodeRow row;
	bool		is_last = raft_database_is_alone(MyDatabaseId);
	bool		is_counted;

	is_counted = !is_last && (group == NULL || !remove_self(group)) &&
		raft_node_row_read(&row) && row.removed_at == 0;

	/*
	 * Stop the main group first: as long as it runs, its reconciler worker may give this server
	 * further databases.
	 */
	raft_group_stop_for_drop(MyDatabaseId);
	if (is_last && !cascade)
		check_prepared();
	raft_in_doubt_hooks->discard();
	if (others != NULL)
		(void) raft_call_in_other_databases(others);
	if (raft_preloaded)
		raft_subscription_hooks->leave(is_last);
	if (raft_preloaded && !is_last)
		raft_failover_slot_hooks.drop_local_slots();
	raft_drop_extension(cascade);
	raft_note_left();
	unlabel_other_databases();
	if (raft_replicated_databases() == NIL)
	{
		raft_role_keys_remove();
		raft_architecture_forget();
	}
	if (is_counted)
		ereport(WARNING,
				(errmsg("node \"%s\" has left without notifying its Raft group", row.node),
				 errdetail("It was not running, or did not reach a majority."),
				 errhint("Unless this is a clone of the node, or will join again, call raft_remove_node() on another member.")));
}

void
raft_leave_database(RaftCall *call)
{
	if (!OidIsValid(get_extension_oid(RAFT_EXTENSION, true)))
		return;
	if (!call->cascade)
		check_dependents();
	if (call->acts)
		leave_group(call->cascade, NULL);
	else
	{
		apply_remaining_entries();
		if (!call->cascade)
		{
			check_prepared();
			check_epochs();
			check_failover_slots();
		}
	}
}

void
raft_drop_database_prepared(RaftCall *call)
{
	if (!raft_database_awaits_drop(MyDatabaseId))
		raft_in_doubt_hooks->require_none("execute DROP DATABASE", NULL);
	else if (call->acts)
		raft_in_doubt_hooks->roll_back_all();
}

/*
 * Does the work of raft_leave().  If the call covers the whole server, the main database leaves last, so that the
 * function still exists there and can be called again after an interruption.
 */
void
raft_leave_group(bool cascade)
{
	RaftCall	call = {.kind = RAFT_CALL_LEAVE,.cascade = cascade};
	bool		covers_server;

	raft_check_may_change_node("raft_leave()");
	raft_check_superuser("raft_leave()");
	covers_server = raft_call_covers_server("raft_leave()");
	raft_leave_database(&call);
	if (covers_server)
		(void) raft_call_in_other_databases(&call);
	raft_client_resign();
	call.acts = true;
	if (covers_server)
	{
		/*
		 * Transfer the leadership of all groups to one server first, or each group would choose a
		 * successor of its own.
		 */
		if (raft_my_leadership().is_leader && raft_my_leadership().has_quorum)
			raft_give_up_leadership(raft_group_require(), "raft_leave()");
		(void) raft_call_in_other_databases(&call);
	}
	leave_group(cascade, covers_server ? &call : NULL);
}
