/*-------------------------------------------------------------------------
 *
 * changes.c
 *	  Tells from the catalog rows that a statement has written which roles and databases it has changed.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/changes.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "miscadmin.h"
#include "replication/roles/describe.h"
#include "replication/roles/differences.h"
#include "replication/roles/role_oids.h"
#include "server/instance/node_label.h"
#include "util/catalog_rows.h"
#include "utils/datum.h"
#include "utils/syscache.h"

/*
 * Returns true if a variable-length column differs between two rows of a catalog.  If "b" is NULL, its
 * column is taken to be null.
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
		changes->roles = lappend_oid(changes->roles, object);
}

/*
 * Adds the statement's changes in pg_authid to *changes: a record for each dropped or renamed
 * role, the OID of each new or altered role, and in "passwords" the OID of each role whose
 * password has changed.
 */
static void
find_roles(const RaftSharedRows *rows, RaftRoleChanges *changes)
{
	foreach_ptr(const RaftSharedRow, row, rows->of[RAFT_SHARED_ROLES])
	{
		Oid			role = row->key[0];
		char	   *name = row->old == NULL ? NULL : NameStr(RAFT_FORM(pg_authid, row->old)->rolname);
		char	   *new_name = row->new == NULL ? NULL : NameStr(RAFT_FORM(pg_authid, row->new)->rolname);

		if (new_name == NULL)
		{
			const char *key = raft_role_key_before(role, rows->since);

			raft_role_key_note_drop(key);
			changes->records = lappend(changes->records,
									   raft_record_make(RAFT_RECORD_DROP, name, key));
		}
		else if (name != NULL && strcmp(name, new_name) != 0)
			changes->records = lappend(changes->records,
									   raft_record_make(RAFT_RECORD_RENAME, name, new_name));
		note_object(changes, AuthIdRelationId, role);
		if (row->new != NULL &&
			column_differs(AuthIdRelationId, row->new, row->old, Anum_pg_authid_rolpassword))
			changes->passwords = lappend_oid(changes->passwords, role);
	}
}

/*
 * Adds to *changes the owners of the changed memberships, settings and privileges on parameters.  A
 * membership belongs to its member, and a setting in one database to that database, even if it is
 * for one role.  A dropped role's setting in one database counts, too, because a follower may apply
 * the drop before the entry that has made the setting.
 */
static void
find_parts(const RaftSharedRows *rows, RaftRoleChanges *changes)
{
	foreach_ptr(const RaftSharedRow, row, rows->of[RAFT_SHARED_MEMBERSHIPS])
	{
		if (!is_dropped(row->key[0]))
			note_object(changes, AuthIdRelationId, row->key[1]);
	}
	foreach_ptr(const RaftSharedRow, row, rows->of[RAFT_SHARED_SETTINGS])
	{
		if (OidIsValid(row->key[0]))
			note_object(changes, DatabaseRelationId, row->key[0]);
		else
			note_object(changes, AuthIdRelationId, row->key[1]);
	}
	foreach_ptr(const RaftSharedRow, row, rows->of[RAFT_SHARED_PARAMETERS])
	{
		foreach_ptr(const AclItem, item, raft_changed_parameter_items(row))
		{
			if (item->ai_grantee == BOOTSTRAP_SUPERUSERID && OidIsValid(raft_roles_database()))
				ereport(ERROR,
						(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
						 errmsg("cannot change the privileges of role \"%s\" on a parameter",
								GetUserNameFromId(BOOTSTRAP_SUPERUSERID, false)),
						 errdetail("Each server's bootstrap superuser owns all its parameters."),
						 errhint("Leave that role out.  A superuser has these privileges anyway.")));
			note_object(changes, AuthIdRelationId, item->ai_grantee);
		}
	}
}

/*
 * Adds to changes->databases the databases whose owner, options or privileges the statement has
 * changed in pg_database.  We must compare the ACLs, because PostgreSQL updates the row even for a
 * GRANT that changes nothing.
 */
static void
find_databases(const RaftSharedRows *rows, RaftRoleChanges *changes)
{
	foreach_ptr(const RaftSharedRow, row, rows->of[RAFT_SHARED_DATABASES])
	{
		Form_pg_database was = row->old == NULL ? NULL : RAFT_FORM(pg_database, row->old);
		Form_pg_database is = row->new == NULL ? NULL : RAFT_FORM(pg_database, row->new);

		if (was != NULL && is != NULL &&
			(is->datdba != was->datdba || is->datconnlimit != was->datconnlimit ||
			 is->datistemplate != was->datistemplate || is->datallowconn != was->datallowconn ||
			 !aclequal(raft_owned_acl(DatabaseRelationId, row->old),
					   raft_owned_acl(DatabaseRelationId, row->new))))
			note_object(changes, DatabaseRelationId, is->oid);
	}
}

RaftRoleChanges
raft_role_changes_find(const RaftSharedRows *rows)
{
	RaftRoleChanges changes = {NIL};

	find_roles(rows, &changes);
	find_parts(rows, &changes);
	foreach_ptr(const RaftSharedRow, row,
				list_concat_copy(rows->of[RAFT_SHARED_COMMENTS], rows->of[RAFT_SHARED_LABELS]))
		note_object(&changes, row->key[1], row->key[0]);
	find_databases(rows, &changes);
	foreach_ptr(const RaftSharedRow, row, rows->of[RAFT_SHARED_TABLESPACES])
	{
		if (!raft_tablespaces_are_replicated())
			break;
		changes.tablespaces = lappend_oid(changes.tablespaces, row->key[0]);

		/* This sends the change to the group of the roles, and orders it against one in doubt. */
		note_object(&changes, AuthIdRelationId, InvalidOid);
	}
	return changes;
}
