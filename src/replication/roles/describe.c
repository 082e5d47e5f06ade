/*-------------------------------------------------------------------------
 *
 * describe.c
 *	  Reads roles and the properties of this database from the catalogs, and returns them as
 *	  records (records.h).
 *
 * We scan the catalogs with the caller's MVCC snapshot instead of using the syscaches, because a
 * Raft snapshot must show the roles as they were at its index in the log.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/describe.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_auth_members.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "catalog/pg_db_role_setting.h"
#include "catalog/pg_parameter_acl.h"
#include "catalog/pg_shdescription.h"
#include "catalog/pg_shseclabel.h"
#include "catalog/pg_tablespace.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "replication/roles/fallback_settings.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/tables/role_keys.h"
#include "server/tables/table.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

/*
 * How many memberships and privileges the placeholder roles in one list of records can have, except in a
 * Raft snapshot.  Only the governing group knows which roles the other nodes have.  So most placeholder
 * roles are sent in vain, and without a limit each membership would add another placeholder role.
 */
#define MAX_PLACEHOLDER_ROLE_PARTS	64

/* --- catalogs --- */

Acl *
raft_owned_acl(Oid catalog, HeapTuple row)
{
	Datum		acl = raft_catalog_value(catalog, row, get_object_attnum_acl(catalog));
	Datum		owner = raft_catalog_value(catalog, row, get_object_attnum_owner(catalog));

	return acl != (Datum) 0 ? DatumGetAclPCopy(acl) :
		acldefault(get_object_type(catalog, InvalidOid), DatumGetObjectId(owner));
}

Acl *
raft_parameter_acl(HeapTuple row)
{
	Datum		value = row == NULL ? (Datum) 0 :
		raft_catalog_value(ParameterAclRelationId, row, Anum_pg_parameter_acl_paracl);

	return value == (Datum) 0 ? acldefault(OBJECT_PARAMETER_ACL, BOOTSTRAP_SUPERUSERID) :
		DatumGetAclPCopy(value);
}

/*
 * Returns the rows of a catalog that have two given OIDs in two columns, with which the index must
 * begin.
 */
static List *
rows_with(Oid catalog, Oid index, AttrNumber first, Oid first_value, AttrNumber second,
		  Oid second_value, Snapshot snapshot)
{
	ScanKeyData keys[2];

	ScanKeyInit(&keys[0], first, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(first_value));
	ScanKeyInit(&keys[1], second, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(second_value));
	return raft_catalog_scan(catalog, index, keys, lengthof(keys), snapshot);
}

List *
raft_membership_rows(Oid member, Oid role, Snapshot snapshot)
{
	if (!OidIsValid(role))
		return raft_catalog_rows(AuthMemRelationId, AuthMemMemRoleIndexId, Anum_pg_auth_members_member,
								 member, snapshot);
	return rows_with(AuthMemRelationId, AuthMemMemRoleIndexId, Anum_pg_auth_members_member, member,
					 Anum_pg_auth_members_roleid, role, snapshot);
}

HeapTuple
raft_settings_row(Oid database, Oid role, Snapshot snapshot)
{
	List	   *rows = rows_with(DbRoleSettingRelationId, DbRoleSettingDatidRolidIndexId,
								 Anum_pg_db_role_setting_setdatabase, database,
								 Anum_pg_db_role_setting_setrole, role, snapshot);

	return rows == NIL ? NULL : linitial(rows);
}

bool
raft_role_has_settings(Oid role)
{
	ScanKeyData key;

	ScanKeyInit(&key, Anum_pg_db_role_setting_setrole, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(role));
	return raft_catalog_scan(DbRoleSettingRelationId, InvalidOid, &key, 1, NULL) != NIL;
}

List *
raft_row_all_settings(HeapTuple row)
{
	Datum		array = row == NULL ? (Datum) 0 :
		raft_catalog_value(DbRoleSettingRelationId, row, Anum_pg_db_role_setting_setconfig);
	List	   *settings = NIL;
	Datum	   *items;
	int			n = 0;

	if (array != (Datum) 0)
		deconstruct_array(DatumGetArrayTypeP(array), TEXTOID, -1, false, TYPALIGN_INT, &items, NULL,
						  &n);
	for (int i = 0; i < n; i++)
		settings = lappend(settings, TextDatumGetCString(items[i]));
	return settings;
}

List *
raft_row_settings(HeapTuple row)
{
	List	   *settings = NIL;

	foreach_ptr(char, setting, raft_row_all_settings(row))
	{
		if (!raft_is_fallback_setting(setting))
			settings = lappend(settings, setting);
	}
	return settings;
}

/* Returns a text column of a catalog row as a C string, or "" if the column is null. */
static char *
text_of(Oid catalog, HeapTuple row, AttrNumber column)
{
	Datum		value = raft_catalog_value(catalog, row, column);

	return value == (Datum) 0 ? "" : TextDatumGetCString(value);
}

/*
 * Returns the key under which the grantor of a membership, or of a privilege on a parameter, is
 * sent to other nodes.  For the bootstrap superuser that is RAFT_NO_ROLE: PostgreSQL records it as
 * the grantor of what any superuser grants, and it can have a different name on each server.
 */
static const char *
grantor_of(Oid role, Snapshot snapshot)
{
	return role == BOOTSTRAP_SUPERUSERID ? RAFT_NO_ROLE : raft_role_key(role, snapshot);
}

Oid
raft_grantor_of(const RaftRecord *part)
{
	Oid			grantor = part->grantor[0] == '\0' ? BOOTSTRAP_SUPERUSERID :
		raft_role_by_key(part->grantor, NULL);

	return OidIsValid(grantor) || raft_record_has(part, RAFT_OPTION_REMOVED) ? grantor : BOOTSTRAP_SUPERUSERID;
}

const char *
raft_role_key_before(Oid role, CommandId command)
{
	const char *key = raft_role_key(role, raft_push_snapshot_at(GetLatestSnapshot(), command));

	PopActiveSnapshot();
	return key;
}

/* --- parts that roles and the database have --- */

/*
 * Sorts a list of records, so that all nodes have the same order, and appends it to whole->parts,
 * the properties of a role or of the database.
 */
static void
add_sorted(RaftRecord *whole, List *parts)
{
	raft_records_sort(parts);
	whole->parts = list_concat(whole->parts, parts);
}

RaftRecord *
raft_describe_privilege(const char *name, const char *grantor, const AclItem *item)
{
	RaftRecord *part = raft_record_make(RAFT_RECORD_PRIVILEGE, name,
										psprintf("%u %u", (unsigned) ACLITEM_GET_PRIVS(*item),
												 (unsigned) ACLITEM_GET_GOPTIONS(*item)));

	part->grantor = grantor;
	return part;
}

/*
 * Appends to whole->parts a RAFT_RECORD_SETTING for each setting in a row of pg_db_role_setting,
 * which may be NULL.  "whole" is the record of a role or of the database, and "role" is stored in
 * the "name" field of each new record.  The settings are not sorted, since the order in which they
 * are applied can matter.
 */
static void
add_settings(RaftRecord *whole, HeapTuple row, const char *role)
{
	foreach_ptr(char, setting, raft_row_settings(row))
		raft_record_add(whole, RAFT_RECORD_SETTING, role, setting);
}

/*
 * If a role or database has a comment in pg_shdescription, adds it to "whole", the record that
 * describes this object.  "catalog" is the OID of pg_authid or pg_database.
 */
static void
add_comment(RaftRecord *whole, Oid catalog, Oid object, Snapshot snapshot)
{
	foreach_tuple(row, raft_catalog_rows(SharedDescriptionRelationId, SharedDescriptionObjIndexId,
										 Anum_pg_shdescription_objoid, object, snapshot))
	{
		if (RAFT_FORM(pg_shdescription, row)->classoid == catalog)
			raft_record_add(whole, RAFT_RECORD_COMMENT, "",
							text_of(SharedDescriptionRelationId, row,
									Anum_pg_shdescription_description));
	}
}

bool
raft_is_own_label(HeapTuple row)
{
	char	   *provider = text_of(SharedSecLabelRelationId, row, Anum_pg_shseclabel_provider);

	return strcmp(provider, RAFT_EXTENSION) == 0 || strcmp(provider, RAFT_DATABASE_PROVIDER) == 0 ||
		strcmp(provider, RAFT_ROLE_PROVIDER) == 0;
}

/*
 * Adds the security labels of a role or database from pg_shseclabel to "whole", the record that
 * describes this object.  raft_pg's own labels are left out.
 */
static void
add_labels(RaftRecord *whole, Oid catalog, Oid object, Snapshot snapshot)
{
	List	   *parts = NIL;

	foreach_tuple(row, raft_catalog_rows(SharedSecLabelRelationId, SharedSecLabelObjectIndexId,
										 Anum_pg_shseclabel_objoid, object, snapshot))
	{
		char	   *provider = text_of(SharedSecLabelRelationId, row, Anum_pg_shseclabel_provider);
		char	   *label = text_of(SharedSecLabelRelationId, row, Anum_pg_shseclabel_label);

		if (RAFT_FORM(pg_shseclabel, row)->classoid == catalog && !raft_is_own_label(row))
			parts = lappend(parts, raft_record_make(RAFT_RECORD_LABEL, provider, label));
	}
	add_sorted(whole, parts);
}

/* --- roles --- */

/*
 * Returns a record for each of these rows of pg_auth_members.  In PostgreSQL 15, DropRole() misses a
 * membership that a concurrent transaction grants, and the row stays behind.  We leave such a row out: it
 * grants nothing, and other nodes cannot store it.
 */
List *
raft_describe_memberships(Oid member, Oid role, Snapshot snapshot)
{
	HeapTuple	row = raft_catalog_object(AuthIdRelationId, member, snapshot);
	List	   *parts = NIL;

	if (row == NULL)
		return NIL;
	foreach_tuple(tuple, raft_membership_rows(member, role, snapshot))
	{
		Form_pg_auth_members form = RAFT_FORM(pg_auth_members, tuple);
		const char *key = raft_role_key(form->roleid, snapshot);
		RaftRecord *part;

		if (strcmp(key, RAFT_NO_ROLE) == 0)
			continue;
		part = raft_record_make(RAFT_RECORD_MEMBERSHIP, key, "");
		part->grantor = grantor_of(form->grantor, snapshot);
		raft_record_set(part, RAFT_OPTION_ADMIN, form->admin_option);
		raft_record_set(part, RAFT_OPTION_INHERITED, raft_membership_inherits(form, RAFT_FORM(pg_authid, row)));
		raft_record_set(part, RAFT_OPTION_SET, raft_membership_sets(form));
		raft_record_set(part, RAFT_OPTION_ANY_GRANTOR, !RAFT_HAS_GRANT_OPTIONS);
		parts = lappend(parts, part);
	}
	raft_records_sort(parts);
	return parts;
}

/* Returns true if a role has more than "limit" memberships, without reading all of them. */
static bool
has_more_memberships(Oid member, int limit)
{
	Relation	catalog = table_open(AuthMemRelationId, AccessShareLock);
	ScanKeyData key;
	SysScanDesc scan;

	ScanKeyInit(&key, Anum_pg_auth_members_member, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(member));
	scan = systable_beginscan(catalog, AuthMemMemRoleIndexId, true, NULL, 1, &key);
	while (limit >= 0 && systable_getnext(scan) != NULL)
		limit--;
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return limit < 0;
}

/*
 * Adds to "whole", the record of a role, a RAFT_RECORD_PRIVILEGE for each of the role's privileges
 * on configuration parameters.  The bootstrap superuser gets none: it owns all parameters, and so
 * appears in every ACL of pg_parameter_acl.
 */
static void
add_parameters(RaftRecord *whole, Oid role, Snapshot snapshot)
{
	List	   *parts = NIL;

	if (role == BOOTSTRAP_SUPERUSERID)
		return;
	foreach_tuple(row, raft_catalog_all(ParameterAclRelationId, snapshot))
	{
		char	   *name = text_of(ParameterAclRelationId, row, Anum_pg_parameter_acl_parname);
		Acl		   *acl = raft_parameter_acl(row);

		for (int i = 0; i < ACL_NUM(acl); i++)
		{
			const AclItem *item = &ACL_DAT(acl)[i];

			if (item->ai_grantee == role)
				parts = lappend(parts,
								raft_describe_privilege(name, grantor_of(item->ai_grantor, snapshot), item));
		}
		pfree(acl);				/* a Raft snapshot gets here for each role */
	}
	add_sorted(whole, parts);
}

/* Adds a role's memberships and its privileges on parameters to its record. */
static void
add_grants(RaftRecord *whole, Oid role, Snapshot snapshot)
{
	whole->parts = list_concat(whole->parts, raft_describe_memberships(role, InvalidOid, snapshot));
	add_parameters(whole, role, snapshot);
}

/*
 * Returns a record of kind RAFT_RECORD_PLACEHOLDER_ROLE for the role with this row of pg_authid.  It has
 * all the role's attributes other than LOGIN, and no parts.
 */
static RaftRecord *
describe_placeholder_role(HeapTuple row, Snapshot snapshot)
{
	Form_pg_authid form = RAFT_FORM(pg_authid, row);
	RaftRecord *record = raft_record_make(RAFT_RECORD_PLACEHOLDER_ROLE, NameStr(form->rolname),
										  raft_role_key(form->oid, snapshot));

	record->grantor = psprintf("%u", form->oid);
	raft_record_set(record, RAFT_OPTION_SUPERUSER, form->rolsuper);
	raft_record_set(record, RAFT_OPTION_INHERIT, form->rolinherit);
	raft_record_set(record, RAFT_OPTION_CREATEROLE, form->rolcreaterole);
	raft_record_set(record, RAFT_OPTION_CREATEDB, form->rolcreatedb);
	raft_record_set(record, RAFT_OPTION_REPLICATION, form->rolreplication);
	raft_record_set(record, RAFT_OPTION_BYPASSRLS, form->rolbypassrls);
	return record;
}

/*
 * Adds to the record of a role what concerns logging in, from its row of pg_authid: the LOGIN
 * attribute, the password's verifier and expiry, and the connection limit.
 */
static void
add_login(RaftRecord *whole, HeapTuple row)
{
	Form_pg_authid form = RAFT_FORM(pg_authid, row);

	raft_record_set(whole, RAFT_OPTION_LOGIN, form->rolcanlogin);
	raft_record_add(whole, RAFT_RECORD_PASSWORD, "",
					text_of(AuthIdRelationId, row, Anum_pg_authid_rolpassword));
	if (!heap_attisnull(row, Anum_pg_authid_rolvaliduntil, NULL))
	{
		Datum		time = raft_catalog_value(AuthIdRelationId, row, Anum_pg_authid_rolvaliduntil);

		raft_record_add(whole, RAFT_RECORD_VALID_UNTIL, "",
						psprintf(INT64_FORMAT, DatumGetTimestampTz(time)));
	}
	raft_record_add(whole, RAFT_RECORD_LIMIT, "", psprintf("%d", form->rolconnlimit));
}

RaftRecord *
raft_describe_role_briefly(Oid role, Snapshot snapshot)
{
	HeapTuple	row = raft_catalog_object(AuthIdRelationId, role, snapshot);
	RaftRecord *record;

	if (row == NULL)
		return OidIsValid(role) ? NULL : raft_record_make(RAFT_RECORD_ROLE, RAFT_NO_ROLE, "");
	record = describe_placeholder_role(row, snapshot);
	record->kind = RAFT_RECORD_ROLE;
	add_login(record, row);
	add_comment(record, AuthIdRelationId, role, snapshot);
	add_labels(record, AuthIdRelationId, role, snapshot);
	return record;
}

RaftRecord *
raft_describe_role(Oid role, Snapshot snapshot)
{
	RaftRecord *record = raft_describe_role_briefly(role, snapshot);

	if (record == NULL)
		return NULL;
	add_grants(record, role, snapshot);
	add_settings(record, raft_settings_row(InvalidOid, role, snapshot), RAFT_NO_ROLE);
	return record;
}

/* --- the database --- */

/*
 * Adds to the record of a database its settings, and the settings of each role in that database
 * (ALTER ROLE ...  IN DATABASE), ordered by the keys of the roles.
 */
static void
add_database_settings(RaftRecord *whole, Oid database, Snapshot snapshot)
{
	List	   *roles = NIL;

	foreach_tuple(row,
				  raft_catalog_rows(DbRoleSettingRelationId, DbRoleSettingDatidRolidIndexId,
									Anum_pg_db_role_setting_setdatabase, database, snapshot))
	{
		const char *name = raft_role_key(RAFT_FORM(pg_db_role_setting, row)->setrole, snapshot);

		roles = lappend(roles, raft_record_make(RAFT_RECORD_ROLE, name, ""));
		add_settings(llast(roles), row, name);
	}
	raft_records_sort(roles);
	foreach_ptr(RaftRecord, role, roles)
		whole->parts = list_concat(whole->parts, role->parts);
}

RaftRecord *
raft_describe_database_briefly(Oid database, Snapshot snapshot)
{
	HeapTuple	row = raft_catalog_object(DatabaseRelationId, database, snapshot);
	Form_pg_database form = RAFT_FORM(pg_database, row);
	RaftRecord *record = raft_record_make(RAFT_RECORD_DATABASE, raft_role_key(form->datdba, snapshot),
										  "");

	raft_record_add(record, RAFT_RECORD_LIMIT, "", psprintf("%d", form->datconnlimit));
	raft_record_set(record, RAFT_OPTION_NO_ACL, heap_attisnull(row, Anum_pg_database_datacl, NULL));
	raft_record_set(record, RAFT_OPTION_TEMPLATE, form->datistemplate);
	raft_record_set(record, RAFT_OPTION_CLOSED, !form->datallowconn);
	add_comment(record, DatabaseRelationId, database, snapshot);
	add_labels(record, DatabaseRelationId, database, snapshot);
	return record;
}

/* Adds the items of an ACL to the record of the database or of a tablespace. */
static void
add_acl(RaftRecord *record, const Acl *acl, Snapshot snapshot)
{
	for (int i = 0; i < ACL_NUM(acl); i++)
	{
		const AclItem *item = &ACL_DAT(acl)[i];

		record->parts = lappend(record->parts,
								raft_describe_privilege(raft_role_key(item->ai_grantee, snapshot),
														raft_role_key(item->ai_grantor, snapshot), item));
	}
}

RaftRecord *
raft_describe_database(Oid database, Snapshot snapshot)
{
	RaftRecord *record = raft_describe_database_briefly(database, snapshot);
	HeapTuple	row = raft_catalog_object(DatabaseRelationId, database, snapshot);

	add_acl(record, raft_owned_acl(DatabaseRelationId, row), snapshot);
	add_database_settings(record, database, snapshot);
	return record;
}

/* --- tablespaces --- */

bool
raft_tablespaces_are_replicated(void)
{
	Oid			governing = raft_roles_database();

	return governing == MyDatabaseId ? raft_sql_version() > 0 :
		OidIsValid(governing) && raft_fallback_settings_exist();
}

RaftRecord *
raft_describe_tablespace(HeapTuple row, Snapshot snapshot)
{
	Form_pg_tablespace form = RAFT_FORM(pg_tablespace, row);
	RaftRecord *record = raft_record_make(RAFT_RECORD_TABLESPACE,
										  raft_role_key(form->spcowner, snapshot),
										  NameStr(form->spcname));

	raft_record_set(record, RAFT_OPTION_NO_ACL,
					heap_attisnull(row, Anum_pg_tablespace_spcacl, NULL));
	add_acl(record, raft_owned_acl(TableSpaceRelationId, row), snapshot);
	return record;
}

/* --- roles that other records refer to --- */

/*
 * Appends to the list the OIDs of the roles to which the record of a role, of the database or of a
 * tablespace refers: as the owner, as a grantor, as a granted role, or as a role with
 * privileges or settings in the object.  Removed parts do not count.  The list can get duplicates
 * and InvalidOid.
 *
 * We add the role whose key is the name in a role's record, too.  If it was renamed only here, other nodes
 * must not mistake it for the record's role (match_names()).
 */
static List *
add_references(List *roles, const RaftRecord *record, Snapshot snapshot)
{
	bool		has_owner =
		record->kind == RAFT_RECORD_DATABASE || record->kind == RAFT_RECORD_TABLESPACE;

	if (has_owner || (record->kind == RAFT_RECORD_ROLE && strcmp(record->name, record->value) != 0))
		roles = lappend_oid(roles, raft_role_by_key(record->name, snapshot));
	foreach_ptr(const RaftRecord, part, record->parts)
	{
		if (raft_record_has(part, RAFT_OPTION_REMOVED))
			continue;
		if (part->grantor[0] != '\0')
			roles = lappend_oid(roles, raft_role_by_key(part->grantor, snapshot));
		if (part->kind == RAFT_RECORD_MEMBERSHIP ||
			(has_owner && (part->kind == RAFT_RECORD_PRIVILEGE ||
						   part->kind == RAFT_RECORD_SETTING)))
			roles = lappend_oid(roles, raft_role_by_key(part->name, snapshot));
	}
	return roles;
}

List *
raft_describe_placeholder_roles(List *records, const List *roles, Snapshot snapshot)
{
	HTAB	   *described = raft_hash_create("raft_pg roles", 16, sizeof(Oid), sizeof(Oid),
											 CurrentMemoryContext);
	List	   *wanted = list_copy(roles);
	int			room = snapshot != NULL ? INT_MAX : MAX_PLACEHOLDER_ROLE_PARTS;

	raft_assert(HaveRegisteredOrActiveSnapshot());	/* for the TOAST table of pg_parameter_acl */
	foreach_ptr(const RaftRecord, record, records)
	{
		if (record->kind == RAFT_RECORD_ROLE)
			(void) raft_hash_add(described, &(Oid) {raft_role_by_key(record->value, snapshot)});
		wanted = add_references(wanted, record, snapshot);
	}
	for (int i = 0; i < list_length(wanted); i++)
	{
		Oid			role = list_nth_oid(wanted, i);
		HeapTuple	row = !raft_hash_add(described, &role) ? NULL :
			raft_catalog_object(AuthIdRelationId, role, snapshot);
		RaftRecord *record;

		if (row == NULL)
			continue;
		record = describe_placeholder_role(row, snapshot);
		if (snapshot != NULL || (room > 0 && !has_more_memberships(role, room)))
			add_grants(record, role, snapshot);
		if (list_length(record->parts) > room)
			record->parts = NIL;
		room -= list_length(record->parts);
		records = lappend(records, record);
		wanted = add_references(wanted, record, snapshot);
	}
	hash_destroy(described);
	return records;
}
