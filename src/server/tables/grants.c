/*-------------------------------------------------------------------------
 *
 * grants.c
 *	  Privileges on the extension's objects that GRANT and REVOKE alone would get wrong.
 *
 * COPY and TRUNCATE call raft.note_write(), and the members call raft.stream() and other functions
 * as an ordinary role.  These functions check their callers themselves, and PUBLIC may execute
 * them.  But scripts that harden a database revoke everything from PUBLIC in every schema.  That
 * would stop COPY and TRUNCATE, or prevent the members from electing the leader on which the privileges could be
 * granted again.  So such a REVOKE succeeds, but leaves these privileges in place.
 *
 * pg_read_all_data may read every table.  But some of ours hold what one server would keep from it,
 * even with BYPASSRLS: rows that were deleted, configuration files, and the members' secret.
 *
 *-------------------------------------------------------------------------
 */
#include "server/tables/grants.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/heap.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_init_privs.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_proc.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "server/tables/table.h"
#include "util/catalog_rows.h"
#include "util/privileges.h"
#include "utils/acl.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* --- the privileges that PUBLIC keeps --- */

/*
 * Returns the routines of our schema that PUBLIC may not execute, although the extension's script
 * allowed it.  PostgreSQL records the privileges that a script has left in pg_init_privs.
 */
static List *
revoked_routines(Oid schema)
{
	List	   *routines = NIL;

	foreach_tuple(tuple, raft_catalog_all(InitPrivsRelationId, NULL))
	{
		Form_pg_init_privs row = (Form_pg_init_privs) GETSTRUCT(tuple);
		Datum		initial = raft_catalog_value(InitPrivsRelationId, tuple,
												 Anum_pg_init_privs_initprivs);

		if (row->classoid == ProcedureRelationId && get_func_namespace(row->objoid) == schema &&
			aclmask(DatumGetAclP(initial), ACL_ID_PUBLIC, InvalidOid, ACL_EXECUTE, ACLMASK_ANY) &&
			raft_function_aclcheck(row->objoid, ACL_ID_PUBLIC, ACL_EXECUTE) != ACLCHECK_OK)
			routines = lappend_oid(routines, row->objoid);
	}
	return routines;
}

/*
 * Grants to PUBLIC again the revoked privileges on schema raft and its routines, skipping objects
 * that the current user does not own.  Returns true if it has granted anything.
 */
static bool
restore_public_privileges(Oid schema)
{
	bool		restored = false;

	if (raft_schema_aclcheck(schema, ACL_ID_PUBLIC, ACL_USAGE) != ACLCHECK_OK &&
		raft_schema_ownercheck(schema, GetUserId()))
	{
		raft_grant(OBJECT_SCHEMA, list_make1(makeString(RAFT_SCHEMA)), "usage", NULL);
		restored = true;
	}
	foreach_oid(routine, revoked_routines(schema))
	{
		ObjectWithArgs *name = makeNode(ObjectWithArgs);

		if (!raft_function_ownercheck(routine, GetUserId()))
			continue;
		name->objname = list_make2(makeString(RAFT_SCHEMA),
								   makeString(get_func_name(routine)));
		name->args_unspecified = true;	/* none of our routines is overloaded */
		raft_grant(OBJECT_ROUTINE, list_make1(name), "execute", NULL);
		restored = true;
	}
	return restored;
}

/* Returns true if the statement revokes privileges on schemas or routines. */
static bool
may_revoke_ours(const Node *node)
{
	const GrantStmt *statement = (const GrantStmt *) node;

	return IsA(node, GrantStmt) && !statement->is_grant &&
		(statement->objtype == OBJECT_SCHEMA || statement->objtype == OBJECT_FUNCTION ||
		 statement->objtype == OBJECT_PROCEDURE || statement->objtype == OBJECT_ROUTINE);
}

void
raft_public_privileges_after_statement(const Node *statement)
{
	Oid			extension;

	if (!may_revoke_ours(statement) ||
		!OidIsValid(extension = get_extension_oid(RAFT_EXTENSION, true)) ||
		(creating_extension && CurrentExtensionObject == extension) || IsBinaryUpgrade)
		return;
	CommandCounterIncrement();
	if (restore_public_privileges(get_namespace_oid(RAFT_SCHEMA, false)))
		ereport(NOTICE,
				(errmsg("PUBLIC keeps the privileges in schema \"%s\" that writers and members need",
						RAFT_SCHEMA),
				 errdetail("These functions check their callers themselves.")));
}

/* --- who may read secrets --- */

/*
 * Returns true for one of our tables that pg_read_all_data must not read, or its TOAST table.
 */
static bool
holds_secrets(Oid relation)
{
	static const char *const names[] = {
		/* rows of users' tables, or messages that may quote them */
		"log", "in_doubt", "failures", "requests", "indexes", "maintenance",
		/* the ids of the members' logs */
		"peers", "node", "configuration", "installed",
		/* lines of configuration files, and passwords that are not in effect */
		"settings", "cross_group_changes"
	};
	Oid			schema = get_namespace_oid(RAFT_SCHEMA, true);

	for (size_t i = 0; i < lengthof(names) && OidIsValid(schema); i++)
	{
		Oid			table = get_relname_relid(names[i], schema);
		HeapTuple	row = SearchSysCacheCopy1(RELOID, ObjectIdGetDatum(table));

		if (row != NULL && (relation == table || relation == RAFT_FORM(pg_class, row)->reltoastrelid))
			return true;
	}
	return false;
}

/* Returns true if the role owns the table or was granted SELECT, apart from pg_read_all_data. */
static bool
is_granted(Oid relation, Oid role)
{
	HeapTuple	row = SearchSysCacheCopy1(RELOID, ObjectIdGetDatum(relation));
	Oid			owner = RAFT_FORM(pg_class, row)->relowner;
	bool		isnull;
	Datum		acl = SysCacheGetAttr(RELOID, row, Anum_pg_class_relacl, &isnull);

	return aclmask(isnull ? acldefault(OBJECT_TABLE, owner) : DatumGetAclP(acl), role, owner,
				   ACL_SELECT, ACLMASK_ANY) != 0;
}

bool
raft_permits_reading(const RaftPermissions *wanted, bool (*is_member) (Oid role), bool complain)
{
	Oid			role = OidIsValid(wanted->checkAsUser) ? wanted->checkAsUser : GetUserId();

	if ((wanted->requiredPerms & ACL_SELECT) == 0 || superuser_arg(role) ||
		!has_privs_of_role(role, ROLE_PG_READ_ALL_DATA) || !holds_secrets(wanted->relid) ||
		is_granted(wanted->relid, role) || is_member(role))
		return true;
	if (complain)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("permission denied for table %s", get_rel_name(wanted->relid)),
				 errdetail("It can hold deleted rows, or secrets of the Raft group."),
				 errhint("A member of pg_read_all_data also needs GRANT SELECT on this table.")));
	return false;
}

void
raft_remove_secret_statistics(void)
{
	const RaftTable *tables[] = {&raft_peers_table, &raft_settings_table, &raft_cross_group_table};

	for (size_t i = 0; i < lengthof(tables); i++)
		RemoveStatistics(raft_table_lock(tables[i], ShareUpdateExclusiveLock), 0);
}
