/*-------------------------------------------------------------------------
 *
 * other_logs.c
 *	  Keeps the roles consistent although a server applies the logs of its groups independently.
 *
 * The entries of all groups refer to roles by their keys, which a rename does not change
 * (role_keys.c).  Only the governing group changes roles.
 *
 * No other group may be ahead of the governing one.  So whatever it sends with the key of a role
 * has the governing group's log index, and the receiver waits until it has applied that much.  So
 * has the first transaction or command after a change of roles, whose rows a REVOKE may have been
 * meant to hide.
 *
 * The governing group may be ahead of the others, since it can install a Raft snapshot, and since a
 * dropped database never catches up.  A role that it drops may then still own objects here, or an
 * older entry of another group may create it again as a placeholder role.  Such a role cannot log in, and
 * is marked by a comment.  It is dropped when the other groups have removed what refers to it.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/other_logs.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/pg_auth_members.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_parameter_acl.h"
#include "catalog/pg_shdepend.h"
#include "catalog/pg_shdescription.h"
#include "commands/comment.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "replication/order/apply_state.h"
#include "replication/roles/cross_group.h"
#include "replication/roles/describe.h"
#include "replication/roles/store.h"
#include "server/group/shared.h"
#include "server/instance/node_label.h"
#include "server/tables/group_roles.h"
#include "server/tables/role_keys.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/inval.h"

/* The comment of a marked role.  The group's record of a role with that name replaces it. */
#define MARK	"raft_pg drops this role when nothing refers to it any more"

/*
 * Workers store rows of pg_shdepend without the lock that shdepLockAndCheckObject() takes on each
 * role, which could overflow the lock table.  They lock this sub-ID of the role InvalidOid instead.
 */
#define ALL_ROLES	1

/* This many further sub-IDs stand for the keys of missing roles, chosen by the keys' hash values. */
#define KEY_LOCKS	64

/* The governing group's database, if the current transaction may leave a role unused. */
static Oid	to_notify = InvalidOid;

/* The RaftShared.roles_index that the current transaction's entry names, or 0. */
static RaftIndex named_index = 0;

/* --- log indexes --- */

/* Returns the group that governs the roles, or NULL if it is stopped or is that of this database. */
static RaftGroup *
awaited_by(Oid database)
{
	Oid			governing = raft_roles_database();

	return governing == database || !OidIsValid(governing) ? NULL : raft_group_find(governing);
}

/* Returns a record that says that this index of the group's log must be applied first. */
static RaftRecord *
describe_index(const RaftGroup *group, RaftIndex index)
{
	return raft_record_make(RAFT_RECORD_LOG_INDEX, raft_group_id_text(group->group_id),
							psprintf(UINT64_FORMAT, (uint64) index));
}

/*
 * Returns the group's committed index, or 0 without a group.  Its visible index is not enough,
 * since a transaction becomes visible a moment before that says so.
 */
static RaftIndex
committed_index(RaftGroup *group)
{
	return group == NULL ? 0 : Max(raft_group_ready(group), raft_group_visible(group));
}

List *
raft_other_logs_describe(List *records, Oid database)
{
	RaftGroup  *group = awaited_by(database);
	RaftIndex	index = committed_index(group);

	return index == 0 ? records : lappend(records, describe_index(group, index));
}

RaftIndex
raft_other_logs_last_change(void)
{
	return raft_shared->roles_database != MyDatabaseId ? 0 :
		pg_atomic_read_u64(&raft_shared->roles_index);
}

void
raft_other_logs_note_change(RaftIndex index)
{
	if (raft_roles_database() == MyDatabaseId)
		pg_atomic_write_u64(&raft_shared->roles_index, index);
}

void
raft_other_logs_load(const RaftApplied *applied, RaftIndex stored)
{
	RaftIndex	noted = raft_other_logs_last_change();

	/*
	 * Sessions note their changes only in shared memory, which a crash may have cleared.  That may
	 * also have an index of the log from before raft_recover() or raft_leave().
	 */
	if (applied->roles_index == 0 || (noted == 0 && applied->index != stored))
		raft_other_logs_note_change(applied->index);
	else if (noted < applied->roles_index || noted > committed_index(raft_group_find(MyDatabaseId)))
		raft_other_logs_note_change(noted == 0 ? applied->roles_index : applied->index);
}

StringInfo
raft_other_logs_describe_change(RaftIndex known, RaftIndex *change)
{
	Oid			governing = raft_shared->roles_database;
	RaftIndex	index = pg_atomic_read_u64(&raft_shared->roles_index);
	RaftGroup  *group;

	if (index == 0 || index == known || governing == MyDatabaseId ||
		committed_index(group = raft_group_find(governing)) == 0)
		return NULL;
	*change = index;
	index = Min(index, committed_index(group));
	return raft_records_encode(list_make1(describe_index(group, index)));
}

StringInfo
raft_other_logs_name_change(RaftGroup *group)
{
	return raft_other_logs_describe_change(raft_group_roles_index(group), &named_index);
}

void
raft_other_logs_end(RaftGroup *committed_in)
{
	if (named_index != 0 && committed_in != NULL)
		raft_group_set_roles_index(committed_in, named_index);
	named_index = 0;
}

/*
 * Returns true if this node of the group has yet to reach its log index in the list, or is starting
 * and does not know its id.  A node that is stopped or has failed is not waited for.
 */
static bool
is_behind(RaftGroup *group, const List *log_indexes)
{
	if (group == NULL || group->is_witness || group->state == RAFT_GROUP_FAILED)
		return false;
	foreach_ptr(const RaftRecord, record, log_indexes)
	{
		if (group->node_id == 0 ||
			(strcmp(record->name, raft_group_id_text(group->group_id)) == 0 &&
			 raft_group_visible(group) < strtou64(record->value, NULL, 10)))
			return true;
	}
	return false;
}

/* If the other applier needs one of our locks, the launcher cancels us (apply/blockers.c). */
void
raft_other_logs_await(const List *log_indexes)
{
	RaftGroup  *group = awaited_by(MyDatabaseId);
	Oid			database = group == NULL ? InvalidOid : group->database;

	for (; is_behind(group, log_indexes); group = raft_group_find(database))
		ConditionVariableSleep(&group->applied_cv, raft_wait_event("RaftOtherGroup"));
	ConditionVariableCancelSleep();
	LockSharedObject(AuthIdRelationId, InvalidOid, ALL_ROLES, AccessShareLock);
	raft_unused_roles_note();
}

/*
 * Returns the role with this key, or prevents other workers from creating it.  CommitTransaction() makes a
 * new role visible to scans before it sends the invalidations.  So the syscache, which our callers use
 * next, may still say that there is no such role.  Then we wait for the lock as well, which the creator
 * releases only afterwards.
 */
Oid
raft_role_find_or_reserve(const char *key)
{
	Oid			role = raft_role_by_key(key, NULL);
	const char *name = GetUserNameFromId(role, true);

	if (name != NULL && get_role_oid(name, true) == role)
		return role;
	LockSharedObject(AuthIdRelationId, InvalidOid,
					 ALL_ROLES + 1 + string_hash(key, NAMEDATALEN) % KEY_LOCKS, ExclusiveLock);
	return raft_role_by_key(key, NULL);
}

/* --- unused roles --- */

bool
raft_role_is_marked(Oid role)
{
	return strcmp(raft_record_value(raft_describe_role_briefly(role, NULL), RAFT_RECORD_COMMENT, ""),
				  MARK) == 0;
}

void
raft_unused_role_mark(Oid role)
{
	CreateSharedComments(role, AuthIdRelationId, MARK);
	CommandCounterIncrement();
}

/* Locks a role exclusively and returns true, unless that would mean waiting. */
static bool
try_lock(Oid role, uint16 sub_id)
{
	return raft_try_lock_shared_object(AuthIdRelationId, role, sub_id, AccessExclusiveLock);
}

/* Returns true if a role has members, settings, or any dependent object other than a parameter. */
static bool
is_used(Oid role)
{
	foreach_tuple(row, raft_catalog_role_dependents(role))
	{
		if (RAFT_FORM(pg_shdepend, row)->classid != ParameterAclRelationId)
			return true;
	}
	return raft_catalog_rows(AuthMemRelationId, AuthMemRoleMemIndexId, Anum_pg_auth_members_roleid,
							 role, NULL) != NIL || raft_role_has_settings(role);
}

bool
raft_unused_role_drop(Oid role)
{
	if (!try_lock(InvalidOid, ALL_ROLES) || !try_lock(role, 0))
		return false;
	AcceptInvalidationMessages();
	if (is_used(role))
		return false;
	raft_store_disable_role(role);
	if (raft_store_drop_role(role))
		return true;

	/*
	 * The role is still the grantor of a privilege on a parameter.  Mark it again, since it has
	 * just lost its comment.
	 */
	raft_unused_role_mark(role);
	return false;
}

void
raft_unused_roles_drop(void)
{
	foreach_tuple(row, raft_catalog_all(SharedDescriptionRelationId, NULL))
	{
		Form_pg_shdescription form = RAFT_FORM(pg_shdescription, row);
		Datum		comment = raft_catalog_value(SharedDescriptionRelationId, row,
												 Anum_pg_shdescription_description);
		RaftRecord *role;

		if (form->classoid != AuthIdRelationId || form->objoid < FirstNormalObjectId ||
			strcmp(TextDatumGetCString(comment), MARK) != 0)
			continue;

		/* Keep a role that a statement has put into use again, or that a prepared change needs. */
		role = raft_describe_role_briefly(form->objoid, NULL);
		if (role == NULL || raft_record_has(role, RAFT_OPTION_LOGIN) ||
			raft_role_is_listed(role->name, NULL) || raft_cross_group_need_role(role->value))
			continue;
		if (raft_unused_role_drop(form->objoid))
			raft_unused_roles_note();	/* it may have been the last member of another role */
	}
}

void
raft_unused_roles_note(void)
{
	if (!OidIsValid(to_notify))
		to_notify = raft_roles_database();
}

void
raft_unused_roles_after_transaction(void)
{
	RaftGroup  *group = OidIsValid(to_notify) ? raft_group_find(to_notify) : NULL;

	to_notify = InvalidOid;
	if (group == NULL)
		return;
	(void) raft_applying_check_roles(group, true);
	raft_group_wake(group, RAFT_WORKER_APPLIER);
}
