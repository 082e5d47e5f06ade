/*-------------------------------------------------------------------------
 *
 * state.c
 *	  Chooses the records that other nodes get.
 *
 * The roles of the group are those in raft.roles.  Any other belongs to this server alone, such as
 * its administrator.  Until the group has listed one, all roles of this server count as the
 * group's.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/roles.h"

#include "access/htup_details.h"
#include "catalog/catalog.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_shdepend.h"
#include "miscadmin.h"
#include "replication/roles/describe.h"
#include "replication/roles/members.h"
#include "server/catalog/roles.h"
#include "server/group/group.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"

static bool
governs(void)
{
	return raft_roles_database() == MyDatabaseId;
}

/* The roles of the group, the predefined ones and RAFT_NO_ROLE; none if we do not govern them. */
static List *
describe_roles(Snapshot snapshot)
{
	bool		has_list = raft_listed_roles_exist(snapshot);
	List	   *records;

	if (!governs())
		return NIL;
	records = list_make1(raft_describe_role(InvalidOid, snapshot));
	foreach_tuple(tuple, raft_catalog_all(AuthIdRelationId, snapshot))
	{
		Form_pg_authid form = (Form_pg_authid) GETSTRUCT(tuple);
		const char *name = NameStr(form->rolname);
		RaftRecord *record = NULL;

		if (!has_list || IsReservedName(name) || raft_role_is_listed(name, snapshot))
			record = raft_describe_role(form->oid, snapshot);
		if (record != NULL)
			records = lappend(records, record);
	}
	raft_records_sort(records);
	return records;
}

void
raft_roles_list_all(void)
{
	if (!governs())
		return;
	foreach_tuple(tuple, raft_catalog_all(AuthIdRelationId, NULL))
		raft_role_list(NameStr(RAFT_FORM(pg_authid, tuple)->rolname));
}

/* --- for the log --- */

/* No role has this OID, so the lock is ours alone. */
void
raft_role_names_lock(void)
{
	LockDatabaseObject(AuthIdRelationId, InvalidOid, 0, RowExclusiveLock);
}

/* A role is sent as a whole, so two transactions must not describe it at the same time. */
void
raft_roles_lock(bool renames)
{
	LockDatabaseObject(AuthIdRelationId, InvalidOid, 0,
					   renames ? ShareRowExclusiveLock : ShareUpdateExclusiveLock);
}

static List *
describe_changed_roles(const RaftRoleChanges *changes)
{
	List	   *records = list_copy(changes->records);

	foreach_oid(role, changes->roles)
	{
		RaftRecord *record = raft_describe_role(role, NULL);

		if (list_member_oid(changes->passwords, role))
			raft_record_set(linitial(raft_record_parts(record, RAFT_RECORD_PASSWORD)),
							RAFT_OPTION_CHANGED, true);
		records = lappend(records, record);
	}
	return records;
}

List *
raft_roles_share(const RaftRoleChanges *changes)
{
	List	   *records = describe_changed_roles(changes);

	if (records != NIL)
		raft_roles_database_confirm();

	/* the group that has governed the roles so far has left this server */
	if (records != NIL && !raft_listed_roles_exist(NULL))
		records = list_concat(records, describe_roles(NULL));
	foreach_ptr(const RaftRecord, record, records)
	{
		if (record->kind == RAFT_RECORD_ROLE)
			raft_role_list(record->name);
		else
			raft_role_unlist(record->name);
	}
	if (list_member_oid(changes->databases, MyDatabaseId))
		records = lappend(records, raft_describe_database(NULL));
	return raft_describe_stand_ins(records, NIL, NULL);
}

List *
raft_roles_unlisted(const List *roles)
{
	List	   *unlisted = NIL;

	foreach_oid(role, roles)
	{
		if (!raft_role_is_listed(GetUserNameFromId(role, false), NULL))
			unlisted = lappend_oid(unlisted, role);
	}
	return unlisted == NIL ? NIL : raft_describe_stand_ins(NIL, unlisted, NULL);
}

/* --- for a snapshot --- */

/* Those that own something in this database, or have privileges in it. */
static List *
roles_in_use(Snapshot snapshot)
{
	List	   *roles = list_make1_oid(BOOTSTRAP_SUPERUSERID);	/* has no dependencies */

	foreach_tuple(tuple, raft_catalog_rows(SharedDependRelationId, SharedDependDependerIndexId,
										   Anum_pg_shdepend_dbid, MyDatabaseId, snapshot))
	{
		Form_pg_shdepend form = (Form_pg_shdepend) GETSTRUCT(tuple);

		if (form->refclassid == AuthIdRelationId && form->refobjid != llast_oid(roles))
			roles = lappend_oid(roles, form->refobjid);
		heap_freetuple(tuple);
	}
	return roles;
}

List *
raft_roles_for_snapshot(Snapshot snapshot)
{
	List	   *records = lappend(describe_roles(snapshot), raft_describe_database(snapshot));

	return raft_describe_stand_ins(records, roles_in_use(snapshot), snapshot);
}

/* --- for comparing nodes --- */

static bool
is_among(const List *names, const char *name)
{
	return list_member(names, makeString(pstrdup(name)));
}

/* A node keeps what lets the members connect (apply.c), and versions differ in memberships. */
static void
remove_local_parts(RaftRecord *record, const List *member_roles)
{
	bool		is_database = record->kind == RAFT_RECORD_DATABASE;
	ListCell   *cell;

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
			 is_among(member_roles, part->name)))
			record->parts = foreach_delete_current(record->parts, cell);
	}
}

/* Versions differ in their predefined roles, so these count only if they have got something. */
static bool
is_as_predefined(const RaftRecord *record)
{
	foreach_ptr(const RaftRecord, part, record->parts)
	{
		RaftRecordKind kind = part->kind;

		if (kind != RAFT_RECORD_PASSWORD && kind != RAFT_RECORD_LIMIT)
			return false;
	}
	return IsReservedName(record->name);
}

List *
raft_roles_comparable(Snapshot snapshot)
{
	List	   *records = lappend(describe_roles(snapshot), raft_describe_database(snapshot));
	List	   *member_roles = raft_member_roles();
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
