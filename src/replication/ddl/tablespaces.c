/*-------------------------------------------------------------------------
 *
 * tablespaces.c
 *	  Keeps the tablespaces of the members alike, although each server creates its own.
 *
 * A node that does not have a tablespace uses its default one (catalog/rows.c), whose disk may be
 * too small.  So we refuse the statements that would bring that about.  A member that does not
 * answer never causes a refusal.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/tablespaces.h"

#include "access/genam.h"
#include "access/table.h"
#include "catalog/catalog.h"
#include "catalog/pg_tablespace.h"
#include "commands/alter.h"
#include "commands/dbcommands.h"
#include "commands/tablespace.h"
#include "miscadmin.h"
#include "replication/roles/describe.h"
#include "replication/roles/store.h"
#include "server/instance/node_label.h"
#include "server/net/ask.h"
#include "server/tables/role_keys.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "util/privileges.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

/* Returns a row if the database or one of its replicated relations is in the named tablespace. */
#define IS_USED \
	"SELECT FROM pg_tablespace WHERE spcname = %s AND oid IN (" \
	"SELECT reltablespace FROM pg_class WHERE relpersistence <> 't' UNION ALL " \
	"SELECT dattablespace FROM pg_database WHERE datname = current_database())"

/*
 * Returns the owner of the named tablespace, whether its ACL is null, and the grantee, grantor and
 * grant option of each item.  CREATE is the only privilege that a tablespace has.
 */
#define PRIVILEGES \
	"SELECT pg_get_userbyid(spcowner), spcacl IS NULL," \
	" CASE grantee WHEN 0 THEN '' ELSE pg_get_userbyid(grantee) END," \
	" pg_get_userbyid(grantor), is_grantable" \
	" FROM pg_tablespace LEFT JOIN aclexplode(spcacl) ON true WHERE spcname = %s"

/* --- using a tablespace --- */

/* Returns the name of another member that says that it has no such tablespace, or NULL. */
static const char *
member_without(RaftGroup *group, const char *name)
{
	char	   *query = psprintf("SELECT WHERE %s NOT IN (SELECT spcname FROM pg_tablespace)",
								 quote_literal_cstr(name));
	const RaftAnswer *answer = raft_ask_others(group, query);

	return answer != NULL ? answer->name : NULL;
}

void
raft_tablespace_require(RaftGroup *group, const char *name)
{
	const char *member = member_without(group, name);

	if (member != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("tablespace \"%s\" does not exist on node \"%s\"", name, member),
				 errdetail("CREATE TABLESPACE affects only the server that executes it."),
				 errhint("Create it on each server, in a session that is not relayed.")));
}

/* Returns true if a replicated relation was in this tablespace before the current transaction. */
static bool
was_used(Oid tablespace)
{
	Relation	catalog = table_open(RelationRelationId, AccessShareLock);
	Snapshot	before = raft_push_snapshot_at(GetLatestSnapshot(), FirstCommandId);
	SysScanDesc scan = systable_beginscan(catalog, InvalidOid, false, before, 0, NULL);
	bool		found = false;

	for (HeapTuple row; !found && (row = systable_getnext(scan)) != NULL;)
		found = RAFT_FORM(pg_class, row)->reltablespace == tablespace &&
			RAFT_FORM(pg_class, row)->relpersistence != RELPERSISTENCE_TEMP;
	systable_endscan(scan);
	PopActiveSnapshot();
	table_close(catalog, AccessShareLock);
	return found;
}

void
raft_tablespaces_require(const RaftChanges *changes)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);
	List	   *tablespaces = NIL;

	foreach_ptr(const RaftChange, change, changes->rows)
	{
		if (change->is_new && change->catalog->oid == RelationRelationId)
			tablespaces = list_append_unique_oid(tablespaces,
												 RAFT_FORM(pg_class, change->row)->reltablespace);
	}

	/* A member that returns without a tablespace must not hold up the DDL that relies on it. */
	foreach_oid(tablespace, tablespaces)
	{
		if (group != NULL && tablespace >= FirstNormalObjectId && !was_used(tablespace))
			raft_tablespace_require(group, get_tablespace_name(tablespace));
	}
}

/* --- statements about tablespaces --- */

/*
 * Raises an ERROR if a replicated database uses a tablespace that this server is about to drop, or
 * to give a new name that another member does not have.  "new_name" is NULL for a drop.
 */
static void
check_not_needed(const char *name, const char *new_name)
{
	Oid			tablespace = get_tablespace_oid(name, true);
	HeapTuple	row = raft_catalog_object(TableSpaceRelationId, tablespace, NULL);

	/* PostgreSQL refuses the statement if the user is not the owner. */
	if (row == NULL || !has_privs_of_role(GetUserId(), RAFT_FORM(pg_tablespace, row)->spcowner) ||
		raft_writes_are_local())
		return;
	foreach_oid(database, raft_replicated_databases())
	{
		RaftGroup  *group = raft_group_find(database);
		const RaftAnswer *leader;
		const char *member;

		/* On the leader, DropTableSpace() finds the objects itself. */
		if (group == NULL || group->is_witness ||
			(new_name == NULL && raft_group_role(group) == RAFT_LEADER))
			continue;

		/* We may be behind, or may have used our default tablespace instead. */
		leader = raft_ask_leader(group, psprintf(IS_USED, quote_literal_cstr(name)));
		if (leader == NULL || leader->error != NULL || leader->n_rows == 0)
			continue;
		if (new_name == NULL)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("tablespace \"%s\" is in use on node \"%s\"", name, leader->name),
					 errdetail("Database \"%s\" uses it.", get_database_name(database)),
					 errhint("First drop or move its objects on the leader.")));
		if ((member = member_without(group, new_name)) != NULL)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("tablespace \"%s\" does not exist on node \"%s\"", new_name, member),
					 errdetail("Database \"%s\" uses tablespace \"%s\", which must have the same "
							   "name on all servers.", get_database_name(database), name),
					 errhint("While no DDL runs, rename it on each server, as a superuser with "
							 "\"raft_pg.local_writes\" on.")));
	}
}

/* Returns the key of the role that a value of an answer names, or NULL if we have no such role. */
static const char *
key_in(const RaftAnswer *answer, int row, int column)
{
	const char *name = raft_answer_value(answer, row, column);
	Oid			role = name != NULL ? get_role_oid(name, true) : InvalidOid;

	return OidIsValid(role) || (name != NULL && name[0] == '\0') ? raft_role_key(role, NULL) : NULL;
}

/*
 * Returns a record with the owner and privileges that a tablespace has on another member, or NULL.
 * Roles that this server does not have yet are left out: the log will bring their privileges, too.
 */
static RaftRecord *
ask_for_privileges(const char *name)
{
	RaftGroup  *group = raft_tablespaces_are_replicated() ?
		raft_group_find(raft_roles_database()) : NULL;
	const RaftAnswer *answer = group == NULL || group->is_witness || !superuser() ? NULL :
		raft_ask_others(group, psprintf(PRIVILEGES, quote_literal_cstr(name)));
	RaftRecord *record;

	if (answer == NULL || key_in(answer, 0, 0) == NULL)
		return NULL;
	record = raft_record_make(RAFT_RECORD_TABLESPACE, key_in(answer, 0, 0), name);
	raft_record_set(record, RAFT_OPTION_NO_ACL, raft_answer_text(answer, 1)[0] == 't');
	for (int i = 0; i < answer->n_rows; i++)
	{
		const char *grantee = key_in(answer, i, 2);
		const char *grantor = key_in(answer, i, 3);
		const char *is_grantable = raft_answer_value(answer, i, 4);
		AclItem		item = {0};

		if (grantee == NULL || grantor == NULL || is_grantable == NULL)
			continue;
		ACLITEM_SET_PRIVS_GOPTIONS(item, ACL_CREATE, is_grantable[0] == 't' ? ACL_CREATE : 0);
		record->parts = lappend(record->parts, raft_describe_privilege(grantee, grantor, &item));
	}
	return record;
}

void
raft_tablespaces_execute(const RaftUtility *call, bool sets_owner)
{
	Node	   *node = call->planned->utilityStmt;
	CreateTableSpaceStmt *create = (CreateTableSpaceStmt *) node;
	RaftRecord *record = NULL;

	if (IsA(node, DropTableSpaceStmt))
		check_not_needed(((DropTableSpaceStmt *) node)->tablespacename, NULL);
	else if (IsA(node, RenameStmt) && ((RenameStmt *) node)->renameType == OBJECT_TABLESPACE)
		check_not_needed(((RenameStmt *) node)->subname, ((RenameStmt *) node)->newname);
	else if (IsA(node, CreateTableSpaceStmt))	/* ask first: an abort leaves the directory */
		record = ask_for_privileges(create->tablespacename);
	raft_utility_next(call);
	if (record == NULL)
		return;
	CommandCounterIncrement();
	raft_store_tablespace(record);
	if (sets_owner && create->owner != NULL)
	{
		AlterOwnerStmt *alter = makeNode(AlterOwnerStmt);

		alter->objectType = OBJECT_TABLESPACE;
		alter->object = (Node *) makeString(create->tablespacename);
		alter->newowner = create->owner;
		(void) ExecAlterOwnerStmt(alter);
	}
}
