/*-------------------------------------------------------------------------
 *
 * export.c
 *	  Chooses which records about roles are sent in a log entry or a Raft snapshot, or compared
 *	  between nodes.
 *
 * The roles of the group are those that are listed in table raft.roles.  Any other role, such as the
 * server's administrator, belongs to this server alone.  While raft.roles is empty, all roles of this
 * server are treated as roles of the group, provided that this group is the one that replicates them
 * (raft_roles_database()).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/roles.h"

#include "access/htup_details.h"
#include "access/twophase.h"
#include "catalog/catalog.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "catalog/pg_shdepend.h"
#include "catalog/pg_subscription.h"
#include "catalog/pg_tablespace.h"
#include "miscadmin.h"
#include "replication/roles/describe.h"
#include "replication/roles/differences.h"
#include "replication/roles/member_roles.h"
#include "replication/roles/other_logs.h"
#include "server/group/group.h"
#include "server/instance/node_label.h"
#include "server/tables/group_roles.h"
#include "server/tables/role_keys.h"
#include "storage/lmgr.h"
#include "storage/proc.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/catch_errors.h"
#include "util/settings.h"
#include "utils/inval.h"

/* How long lock_for_renaming() stays in the lock's queue after the check for deadlocks. */
#define QUEUE_MS	100

/* The lock on the role with InvalidOid; see raft_role_names_lock(). */
static const LOCKTAG roles_lock = {
	.locktag_field2 = AuthIdRelationId,.locktag_type = LOCKTAG_OBJECT,
	.locktag_lockmethodid = DEFAULT_LOCKMETHOD
};

/* Takes roles_lock for the transaction.  Like LockSharedObject(), brings the caches up to date. */
static void
acquire_roles_lock(LOCKMODE mode)
{
	(void) LockAcquire(&roles_lock, mode, false, false);
	AcceptInvalidationMessages();
}

/* Returns true if the group of this database is the one that replicates this server's roles. */
static bool
governs_roles(void)
{
	return raft_roles_database() == MyDatabaseId;
}

/*
 * Returns a RAFT_RECORD_ROLE, sorted by name, for each role listed in raft.roles (for every role
 * if that table is empty), for each predefined role, and for RAFT_NO_ROLE, which stands for PUBLIC
 * and ALTER ROLE ALL.  Returns NIL if this database's group does not replicate the roles of this
 * server.
 */
static List *
describe_roles(Snapshot snapshot)
{
	bool		has_list = raft_listed_roles_exist(snapshot);
	List	   *records;

	if (!governs_roles())
		return NIL;
	records = list_make1(raft_describe_role(InvalidOid, snapshot));
	foreach_tuple(tuple, raft_catalog_all(AuthIdRelationId, snapshot))
	{
		Form_pg_authid form = RAFT_FORM(pg_authid, tuple);
		const char *name = NameStr(form->rolname);
		bool		is_sent = !has_list || IsReservedName(name) || raft_role_is_listed(name, snapshot);
		RaftRecord *record = is_sent ? raft_describe_role(form->oid, snapshot) : NULL;

		if (record != NULL)
			records = lappend(records, record);
	}
	raft_records_sort(records);
	return records;
}

void
raft_roles_list_all(void)
{
	if (!governs_roles())
		return;
	foreach_tuple(tuple, raft_catalog_all(AuthIdRelationId, NULL))
		raft_role_list(NameStr(RAFT_FORM(pg_authid, tuple)->rolname));
}

/* --- for the log --- */

/*
 * Prevents other transactions of this server from committing the rename or drop of a role until this
 * transaction ends.  The lock is on the nonexistent role with InvalidOid, so it conflicts with none of
 * PostgreSQL's locks.
 */
void
raft_role_names_lock(void)
{
	acquire_roles_lock(RowExclusiveLock);
}

bool
raft_role_names_try_lock(void)
{
	return raft_lock_within(&roles_lock, RowExclusiveLock, 0);
}

void
raft_role_names_unlock(void)
{
	(void) LockRelease(&roles_lock, RowExclusiveLock, false);
}

/*
 * Takes the lock of raft_roles_lock(true), but goes to the end of its queue from time to time.  A
 * prepared transaction may hold it, whose decision awaits a PREPARE TRANSACTION behind us: a deadlock
 * that PostgreSQL cannot see.  Outside the queue, as in WaitForLockers(), we could starve.
 */
static void
lock_for_renaming(void)
{
	int			turn_ms = Min(DeadlockTimeout, INT_MAX - QUEUE_MS) + QUEUE_MS;

	for (int64 left_ms = LockTimeout > 0 ? LockTimeout : PG_INT64_MAX; left_ms > 0; left_ms -= turn_ms)
	{
		if (raft_lock_within(&roles_lock, ShareRowExclusiveLock, Min(left_ms, turn_ms)))
			return;
	}
	ereport(ERROR,
			(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
			 errmsg("canceling statement due to lock timeout")));
}

/*
 * Serializes the commits of this server's transactions that have changed roles.  A role's record
 * has its current state, so if two transactions described it at the same time, the later entry
 * could undo the change of the earlier one.  The lock always conflicts with other calls of this
 * function.  If "renames" is true, because the transaction renames or drops a role, it also
 * conflicts with raft_role_names_lock().
 */
void
raft_roles_lock(bool renames)
{
	if (renames && max_prepared_xacts > 0)
		lock_for_renaming();
	else
		acquire_roles_lock(renames ? ShareRowExclusiveLock : ShareUpdateExclusiveLock);
}

void
raft_roles_unlock(void)
{
	(void) LockRelease(&roles_lock, ShareUpdateExclusiveLock, false);
}

bool
raft_roles_are_locked(void)
{
	return raft_lock_is_held(&roles_lock, ShareUpdateExclusiveLock) ||
		raft_lock_is_held(&roles_lock, ShareRowExclusiveLock);
}

bool
raft_roles_lock_has_waiters(void)
{
	for (LOCKMODE mode = RowExclusiveLock; mode <= ShareRowExclusiveLock; mode++)
	{
		if (raft_lock_is_held(&roles_lock, mode) && LockHasWaiters(&roles_lock, mode, false))
			return true;
	}
	return false;
}

bool
raft_record_needs_full(const RaftRecord *record)
{
	return record->kind == RAFT_RECORD_ROLE && raft_record_is_difference(record) && record->name[0] != '\0' &&
		!IsReservedName(record->name) && !raft_role_is_listed(record->name, NULL);
}

/*
 * Returns the RAFT_RECORD_DROP and RAFT_RECORD_RENAME records in *changes, followed by a
 * RAFT_RECORD_ROLE for each new or changed role.  The password of a role in
 * changes->passwords is marked with RAFT_OPTION_CHANGED.
 *
 * A role that has been this server's own is sent in full.  We can tell that only in the governing
 * group's database; in any other, raft_cross_group_prepare() finds it out.
 */
static List *
describe_changed_roles(const RaftRoleChanges *changes)
{
	List	   *records = list_copy(changes->records);
	bool		has_list = governs_roles();

	foreach_oid(role, changes->roles)
	{
		RaftRecord *record = raft_difference_describe(changes->differences, AuthIdRelationId, role);

		if (has_list && raft_record_needs_full(record))
			record = raft_describe_role(role, NULL);
		if (list_member_oid(changes->passwords, role))
			raft_record_set(linitial(raft_record_parts(record, RAFT_RECORD_PASSWORD)),
							RAFT_OPTION_CHANGED, true);
		records = lappend(records, record);
	}
	return records;
}

/* Updates raft.roles for these records of changed roles, and returns the records to send. */
static List *
update_list(List *records)
{
	if (records != NIL)
		raft_roles_database_confirm();

	/*
	 * If raft.roles is empty, this group has just taken over the roles from a group that has left
	 * this server.  Then send all roles, not only the changed ones.
	 */
	if (records != NIL && !raft_listed_roles_exist(NULL))
		records = list_concat(records, describe_roles(NULL));
	foreach_ptr(const RaftRecord, record, records)
	{
		if (record->kind == RAFT_RECORD_ROLE)
			raft_role_list(record->name);
		else
			raft_role_unlist(record->name);
	}
	return records;
}

List *
raft_roles_export_changes(const RaftRoleChanges *changes, Oid database)
{
	List	   *records = database == raft_roles_database() ? describe_changed_roles(changes) : NIL;

	raft_assert(raft_roles_are_locked());
	if (database == MyDatabaseId)
		records = update_list(records);
	foreach_oid(tablespace, database == raft_roles_database() ? changes->tablespaces : NIL)
	{
		HeapTuple	row = raft_catalog_object(TableSpaceRelationId, tablespace, NULL);

		records = lappend(records, raft_describe_tablespace(row, NULL));
	}
	if (list_member_oid(changes->databases, database))
		records = lappend(records,
						  raft_difference_describe(changes->differences, DatabaseRelationId, database));
	return raft_other_logs_describe(raft_describe_placeholder_roles(records, changes->roles, NULL), database);
}

List *
raft_roles_placeholders(const List *roles)
{
	List	   *unlisted = NIL;
	bool		has_list = roles != NIL && governs_roles();

	foreach_oid(role, roles)
	{
		if (!has_list || !raft_role_is_listed(GetUserNameFromId(role, false), NULL))
			unlisted = lappend_oid(unlisted, role);
	}
	return raft_other_logs_describe(unlisted == NIL ? NIL : raft_describe_placeholder_roles(NIL, unlisted, NULL),
									MyDatabaseId);
}

/* --- for a Raft snapshot --- */

/*
 * Returns the OIDs of the roles on which objects of this database depend according to pg_shdepend,
 * for example as owners or grantees, and always that of the bootstrap superuser.  The list can have
 * duplicates.
 */
static List *
roles_in_use(Snapshot snapshot)
{
	/* pg_shdepend does not record dependencies on the bootstrap superuser, so always include it. */
	List	   *roles = list_make1_oid(BOOTSTRAP_SUPERUSERID);

	foreach_tuple(tuple, raft_catalog_rows(SharedDependRelationId, SharedDependDependerIndexId,
										   Anum_pg_shdepend_dbid, MyDatabaseId, snapshot))
	{
		Form_pg_shdepend form = RAFT_FORM(pg_shdepend, tuple);

		if (form->refclassid == AuthIdRelationId && form->refobjid != llast_oid(roles))
			roles = lappend_oid(roles, form->refobjid);
		heap_freetuple(tuple);
	}
	foreach_tuple(tuple, raft_catalog_subscriptions(MyDatabaseId, snapshot))
		roles = lappend_oid(roles, RAFT_FORM(pg_subscription, tuple)->subowner);
	return roles;
}

List *
raft_roles_for_snapshot(Snapshot snapshot)
{
	List	   *records = lappend(describe_roles(snapshot), raft_describe_database(MyDatabaseId, snapshot));

	if (governs_roles() && raft_tablespaces_are_replicated())
	{
		foreach_tuple(row, raft_catalog_all(TableSpaceRelationId, snapshot))
			records = lappend(records, raft_describe_tablespace(row, snapshot));
	}
	records = raft_describe_placeholder_roles(records, roles_in_use(snapshot), snapshot);
	return raft_other_logs_describe(records, MyDatabaseId);
}

/* --- for comparing nodes --- */

/* Returns true if a list of String contains this name, which may be NULL. */
static bool
is_among(const List *names, const char *name)
{
	return name != NULL && list_member(names, makeString(pstrdup(name)));
}

/*
 * Removes from the record of a role or of the database what may legitimately differ between nodes.
 *
 * We remove the password and the database privileges of the roles named in member_roles, as which
 * the members connect, since these may differ on each node (apply.c).  We also remove whether the
 * database's ACL is null, a role's OID, and the grantor of each membership, which PostgreSQL
 * versions record differently.
 */
static void
remove_local_parts(RaftRecord *record, const List *member_roles)
{
	bool		is_database = record->kind == RAFT_RECORD_DATABASE;
	ListCell   *cell;

	record->grantor = "";
	if (is_database)
		record->options = "";
	foreach(cell, record->parts)
	{
		RaftRecord *part = lfirst(cell);

		if (part->kind == RAFT_RECORD_MEMBERSHIP)
		{
			part->grantor = "";
			if (raft_record_has(part, RAFT_OPTION_ANY_GRANTOR))
				part->options = pnstrdup(part->options, strlen(part->options) - 1);
		}
		if ((part->kind == RAFT_RECORD_PASSWORD && is_among(member_roles, record->name)) ||
			(part->kind == RAFT_RECORD_PRIVILEGE && is_database &&
			 is_among(member_roles, GetUserNameFromId(raft_role_by_key(part->name, NULL), true))))
			record->parts = foreach_delete_current(record->parts, cell);
	}
}

/*
 * Returns true if the record is of a predefined role (pg_*) that has no memberships, settings or
 * other parts beyond the password and connection limit that every role's record has.  Such roles
 * are not compared, because each PostgreSQL version has a different set of them.
 */
static bool
is_as_predefined(const RaftRecord *record)
{
	foreach_ptr(const RaftRecord, part, record->parts)
	{
		if (part->kind != RAFT_RECORD_PASSWORD && part->kind != RAFT_RECORD_LIMIT)
			return false;
	}
	return IsReservedName(record->name);
}

List *
raft_roles_comparable(Snapshot snapshot)
{
	List	   *records = lappend(describe_roles(snapshot), raft_describe_database(MyDatabaseId, snapshot));
	List	   *member_roles = raft_member_roles(MyDatabaseId);
	ListCell   *cell;

	foreach(cell, records)
	{
		if (is_as_predefined(lfirst(cell)))
			records = foreach_delete_current(records, cell);
		else
			remove_local_parts(lfirst(cell), member_roles);
	}
	return records;
}
