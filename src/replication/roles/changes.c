/*-------------------------------------------------------------------------
 *
 * changes.c
 *	  Finds what a statement has changed in roles and databases, whose catalogs are shared by all
 *	  databases of a server.
 *
 * PostgreSQL does not report changes of memberships or privileges to hooks, and a statement can
 * change more than it names (CASCADE, DROP OWNED).  So we read each catalog twice, with two MVCC
 * snapshots that differ only in their command ID.  The rows that only one of the two snapshots
 * sees are those that the statement has deleted or inserted.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/changes.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_auth_members.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "catalog/pg_db_role_setting.h"
#include "catalog/pg_parameter_acl.h"
#include "catalog/pg_shdescription.h"
#include "catalog/pg_shseclabel.h"
#include "miscadmin.h"
#include "replication/roles/describe.h"
#include "server/group/group.h"
#include "server/group/node_label.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "utils/datum.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/* The rows of one catalog that the statement has deleted or inserted; an update does both. */
typedef struct Difference
{
	Snapshot	before;			/* MVCC snapshot without the statement's changes */
	Snapshot	after;			/* MVCC snapshot that differs from "before" only in showing the
								 * statement's changes */
	List	   *old;			/* copies of the deleted row versions (HeapTuple) */
	List	   *new;			/* copies of the inserted row versions (HeapTuple) */
} Difference;

/*
 * Sets difference->old and difference->new to the rows of a catalog that only difference->before
 * or only difference->after sees, respectively.  Both sequential scans return their rows in TID
 * order, so we can merge them.
 */
static void
compare_catalog(Difference *difference, Oid catalog)
{
	Relation	relation = table_open(catalog, AccessShareLock);
	SysScanDesc before = systable_beginscan(relation, InvalidOid, false, difference->before, 0,
											NULL);
	SysScanDesc after = systable_beginscan(relation, InvalidOid, false, difference->after, 0, NULL);
	HeapTuple	old = systable_getnext(before);
	HeapTuple	new = systable_getnext(after);

	difference->old = difference->new = NIL;
	while (old != NULL || new != NULL)
	{
		int			order = old == NULL ? 1 : new == NULL ? -1 :
			ItemPointerCompare(&old->t_self, &new->t_self);

		if (order < 0)
			difference->old = lappend(difference->old, heap_copytuple(old));
		if (order > 0)
			difference->new = lappend(difference->new, heap_copytuple(new));
		if (order <= 0)
			old = systable_getnext(before);
		if (order >= 0)
			new = systable_getnext(after);
	}
	systable_endscan(after);
	systable_endscan(before);
	table_close(relation, AccessShareLock);
}

/*
 * Returns, in one list, the row versions that the statement has deleted from or inserted into a
 * catalog.  Also leaves them in difference->old and difference->new.
 */
static List *
changed_rows(Difference *difference, Oid catalog)
{
	compare_catalog(difference, catalog);
	return list_concat_copy(difference->old, difference->new);
}

/*
 * Given a catalog row from difference->old, returns its updated version from difference->new, and
 * vice versa.  Returns NULL if the row was only deleted or only inserted.  Row versions are matched
 * by the catalog's first column, which must be the OID.
 */
static HeapTuple
counterpart(const Difference *difference, HeapTuple row)
{
	foreach_tuple(other, list_member_ptr(difference->old, row) ? difference->new : difference->old)
	{
		if (*(Oid *) GETSTRUCT(other) == *(Oid *) GETSTRUCT(row))
			return other;
	}
	return NULL;
}

/*
 * Returns true if a variable-length column differs between two rows of a catalog.  If "b" is NULL,
 * its column counts as null.
 */
static bool
column_differs(Oid catalog, HeapTuple a, HeapTuple b, AttrNumber column)
{
	Datum		of_a = raft_catalog_value(catalog, a, column);
	Datum		of_b = b == NULL ? (Datum) 0 : raft_catalog_value(catalog, b, column);

	if (of_a == (Datum) 0 || of_b == (Datum) 0)
		return of_a != of_b;
	return !datum_image_eq(of_a, of_b, false, -1);
}

/*
 * Returns true if the role with this OID no longer exists; false for InvalidOid.  Changes that
 * concern a dropped role need not be sent, since each node removes the role's memberships and
 * settings when it drops the role.
 */
static bool
is_dropped(Oid role)
{
	return OidIsValid(role) && !SearchSysCacheExists1(AUTHOID, ObjectIdGetDatum(role));
}

/*
 * Adds a changed database or role, given by the OID of its catalog and its own OID, to
 * changes->databases or changes->roles.  Dropped roles and objects of other catalogs are ignored.
 */
static void
note_object(RaftRoleChanges *changes, Oid catalog, Oid object)
{
	if (catalog == DatabaseRelationId)
		changes->databases = list_append_unique_oid(changes->databases, object);
	else if (catalog == AuthIdRelationId && !is_dropped(object))
		changes->roles = list_append_unique_oid(changes->roles, object);
}

/*
 * Adds the statement's changes in pg_authid to *changes: a record for each dropped or renamed
 * role, the OID of each new or altered role, and in "passwords" the OID of each role whose
 * password has changed.
 */
static void
find_roles(Difference *difference, RaftRoleChanges *changes)
{
	compare_catalog(difference, AuthIdRelationId);
	foreach_tuple(old, difference->old)
	{
		char	   *name = NameStr(RAFT_FORM(pg_authid, old)->rolname);
		HeapTuple	new = counterpart(difference, old);
		char	   *new_name = new == NULL ? NULL : NameStr(RAFT_FORM(pg_authid, new)->rolname);

		if (new == NULL)
			changes->records = lappend(changes->records,
									   raft_record_make(RAFT_RECORD_DROP, name, ""));
		else if (strcmp(name, new_name) != 0)
			changes->records = lappend(changes->records,
									   raft_record_make(RAFT_RECORD_RENAME, name, new_name));
	}
	foreach_tuple(new, difference->new)
	{
		Oid			role = RAFT_FORM(pg_authid, new)->oid;

		note_object(changes, AuthIdRelationId, role);
		if (column_differs(AuthIdRelationId, new, counterpart(difference, new),
						   Anum_pg_authid_rolpassword))
			changes->passwords = lappend_oid(changes->passwords, role);
	}
}

/*
 * Adds to changes->roles the member (not the granted role) of each membership that the statement
 * has changed in pg_auth_members.  The members of a dropped role count only outside the governing
 * group, from where a role that is dropped and created again is sent as one that was altered.
 */
static void
find_memberships(Difference *difference, RaftRoleChanges *changes)
{
	foreach_tuple(tuple, changed_rows(difference, AuthMemRelationId))
	{
		Form_pg_auth_members form = RAFT_FORM(pg_auth_members, tuple);

		if (!is_dropped(form->roleid) || raft_roles_database() != MyDatabaseId)
			note_object(changes, AuthIdRelationId, form->member);
	}
}

/*
 * Adds the statement's changes in pg_db_role_setting to *changes.  For a setting in one database,
 * adds the database, even if the setting is for one role.  For a setting in all databases, adds
 * its role.  A dropped role's setting in one database counts, too, because a follower may apply
 * the drop before the entry that has made the setting.
 */
static void
find_settings(Difference *difference, RaftRoleChanges *changes)
{
	foreach_tuple(tuple, changed_rows(difference, DbRoleSettingRelationId))
	{
		Form_pg_db_role_setting form = RAFT_FORM(pg_db_role_setting, tuple);

		if (!OidIsValid(form->setdatabase))
			note_object(changes, AuthIdRelationId, form->setrole);
		else
			note_object(changes, DatabaseRelationId, form->setdatabase);
	}
}

/* Returns true if an ACL, which may be NULL, contains exactly this item. */
static bool
contains_item(const Acl *acl, const AclItem *item)
{
	for (int i = 0; acl != NULL && i < ACL_NUM(acl); i++)
	{
		if (memcmp(&ACL_DAT(acl)[i], item, sizeof(AclItem)) == 0)
			return true;
	}
	return false;
}

/*
 * Returns the ACL in a row of pg_parameter_acl, or the default ACL of a parameter if "row" is
 * NULL.
 */
static Acl *
parameter_acl(HeapTuple row)
{
	return row == NULL ? acldefault(OBJECT_PARAMETER_ACL, BOOTSTRAP_SUPERUSERID) :
		raft_catalog_acl(ParameterAclRelationId, row, Anum_pg_parameter_acl_paracl);
}

/*
 * Adds to changes->roles each grantee whose privileges on a configuration parameter the statement
 * has changed in pg_parameter_acl.
 */
static void
find_parameters(Difference *difference, RaftRoleChanges *changes)
{
	foreach_tuple(tuple, changed_rows(difference, ParameterAclRelationId))
	{
		Acl		   *acl = parameter_acl(tuple);
		Acl		   *other = parameter_acl(counterpart(difference, tuple));

		for (int i = 0; acl != NULL && i < ACL_NUM(acl); i++)
		{
			if (!contains_item(other, &ACL_DAT(acl)[i]))
				note_object(changes, AuthIdRelationId, ACL_DAT(acl)[i].ai_grantee);
		}
	}
}

/*
 * Adds to *changes the roles and databases whose comments or security labels the statement has
 * changed.
 */
static void
find_comments_and_labels(Difference *difference, RaftRoleChanges *changes)
{
	foreach_tuple(tuple, changed_rows(difference, SharedDescriptionRelationId))
		note_object(changes, RAFT_FORM(pg_shdescription, tuple)->classoid,
					RAFT_FORM(pg_shdescription, tuple)->objoid);
	foreach_tuple(tuple, changed_rows(difference, SharedSecLabelRelationId))
		note_object(changes, RAFT_FORM(pg_shseclabel, tuple)->classoid,
					RAFT_FORM(pg_shseclabel, tuple)->objoid);
}

/*
 * Returns true if two versions of a pg_database row have different ACLs; a null ACL counts as the
 * default ACL.  We must compare them, because PostgreSQL updates the row even for a GRANT that
 * changes nothing.
 */
static bool
privileges_differ(HeapTuple old, HeapTuple new)
{
	Acl		   *of_old = raft_catalog_acl(DatabaseRelationId, old, Anum_pg_database_datacl);
	Acl		   *of_new = raft_catalog_acl(DatabaseRelationId, new, Anum_pg_database_datacl);
	Oid			owner = RAFT_FORM(pg_database, old)->datdba;
	Acl		   *initial = acldefault(OBJECT_DATABASE, owner);

	return !aclequal(of_old != NULL ? of_old : initial, of_new != NULL ? of_new : initial);
}

/*
 * Adds to changes->databases the databases whose owner, options or privileges the
 * statement has changed in pg_database.
 */
static void
find_databases(Difference *difference, RaftRoleChanges *changes)
{
	compare_catalog(difference, DatabaseRelationId);
	foreach_tuple(old, difference->old)
	{
		HeapTuple	new = counterpart(difference, old);
		Form_pg_database was = RAFT_FORM(pg_database, old);
		Form_pg_database is = new == NULL ? NULL : RAFT_FORM(pg_database, new);

		if (is != NULL && (is->datdba != was->datdba || is->datconnlimit != was->datconnlimit ||
						   is->datistemplate != was->datistemplate || is->datallowconn != was->datallowconn ||
						   privileges_differ(old, new)))
			note_object(changes, DatabaseRelationId, is->oid);
	}
}

void
raft_role_changes_find(CommandId since, RaftRoleChanges *changes)
{
	Difference	difference;

	memset(changes, 0, sizeof(RaftRoleChanges));
	CommandCounterIncrement();
	if (GetCurrentCommandId(false) == since)
		return;
	difference.after = RegisterSnapshot(GetLatestSnapshot());
	difference.before = raft_push_snapshot_at(difference.after, since);

	find_roles(&difference, changes);
	find_memberships(&difference, changes);
	find_settings(&difference, changes);
	find_parameters(&difference, changes);
	find_comments_and_labels(&difference, changes);
	find_databases(&difference, changes);

	PopActiveSnapshot();
	UnregisterSnapshot(difference.after);
}
