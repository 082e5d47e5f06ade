/*-------------------------------------------------------------------------
 *
 * roles.c
 *	  Statements about roles and databases, and the roles that other statements need.
 *
 * Other nodes do not replay these statements: their text may contain a password, names this
 * server's database, and could fail on another server's roles.  They get what has become of each
 * role instead (replication/roles).  Any database can change roles, so we look at these statements
 * in all of them.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/roles.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/pg_auth_members.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "commands/dbcommands.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "replication/roles/describe.h"
#include "replication/roles/members.h"
#include "replication/roles/roles.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/writeset.h"
#include "server/group/group.h"
#include "util/catalog_rows.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/* --- what a statement is about --- */

typedef enum Subject
{
	ABOUT_NOTHING,
	ABOUT_ROLES,
	ABOUT_THIS_DATABASE,
	ABOUT_OTHER_DATABASES,
	ABOUT_OWNED					/* can reach any of these */
} Subject;

static Subject
about_database(const char *name)
{
	return get_database_oid(name, true) == MyDatabaseId ? ABOUT_THIS_DATABASE :
		ABOUT_OTHER_DATABASES;
}

static Subject
about_object(ObjectType type, Node *name)
{
	if (type == OBJECT_DATABASE)
		return about_database(strVal(name));
	return type == OBJECT_ROLE || type == OBJECT_PARAMETER_ACL ? ABOUT_ROLES : ABOUT_NOTHING;
}

static Subject
about_grant(const GrantStmt *grant)
{
	Subject		subject = ABOUT_NOTHING;
	ListCell   *cell;

	foreach(cell, grant->objects)
	{
		if (subject != ABOUT_THIS_DATABASE)
			subject = about_object(grant->objtype, lfirst(cell));
	}
	return subject;
}

/* The other options, such as its tablespace, concern one server. */
static Subject
about_options(const AlterDatabaseStmt *alter)
{
	ListCell   *cell;

	foreach(cell, alter->options)
	{
		if (strcmp(lfirst_node(DefElem, cell)->defname, "connection_limit") == 0)
			return about_database(alter->dbname);
	}
	return ABOUT_NOTHING;
}

static Subject
subject_of(Node *node)
{
	switch (nodeTag(node))
	{
		case T_CreateRoleStmt:
		case T_AlterRoleStmt:
		case T_DropRoleStmt:
		case T_GrantRoleStmt:
			return ABOUT_ROLES;
		case T_AlterRoleSetStmt:
			return ((AlterRoleSetStmt *) node)->database == NULL ? ABOUT_ROLES :
				about_database(((AlterRoleSetStmt *) node)->database);
		case T_RenameStmt:
			return ((RenameStmt *) node)->renameType == OBJECT_ROLE ? ABOUT_ROLES : ABOUT_NOTHING;
		case T_AlterDatabaseStmt:
			return about_options((AlterDatabaseStmt *) node);
		case T_AlterDatabaseSetStmt:
			return about_database(((AlterDatabaseSetStmt *) node)->dbname);
		case T_AlterOwnerStmt:
			return about_object(((AlterOwnerStmt *) node)->objectType,
								((AlterOwnerStmt *) node)->object);
		case T_CommentStmt:
			return about_object(((CommentStmt *) node)->objtype, ((CommentStmt *) node)->object);
		case T_SecLabelStmt:
			return about_object(((SecLabelStmt *) node)->objtype, ((SecLabelStmt *) node)->object);
		case T_GrantStmt:
			return about_grant((GrantStmt *) node);
		case T_DropOwnedStmt:
		case T_ReassignOwnedStmt:
			return ABOUT_OWNED;
		default:
			return ABOUT_NOTHING;
	}
}

static bool
is_exempt(void)
{
	return raft_is_worker || raft_local_writes || IsBinaryUpgrade;
}

/* Does the group of this database replicate that? */
static bool
is_ours(Subject subject)
{
	if (subject == ABOUT_ROLES)
		return raft_roles_database() == MyDatabaseId;
	return (subject == ABOUT_THIS_DATABASE || subject == ABOUT_OWNED) &&
		raft_database_is_replicated(MyDatabaseId);
}

bool
raft_roles_needs_leader(Node *statement)
{
	return !is_exempt() && is_ours(subject_of(statement));
}

/* --- what belongs to the group of another database --- */

/* DROP OWNED and REASSIGN OWNED do more than what we object to. */
static int
hint_at(Oid database, Subject subject)
{
	if (subject == ABOUT_OWNED)
		return errhint("First change that by a statement of its own, in database \"%s\" on the leader of its Raft group.",
					   get_database_name(database));
	return errhint("Execute the statement in database \"%s\", on the leader of its Raft group.  To change this server alone, set \"raft_pg.local_writes\" to on.",
				   get_database_name(database));
}

static void
check_database(const RaftRoleChanges *changes, Subject subject)
{
	Oid			governing = raft_roles_database();
	ListCell   *cell;

	if ((changes->records != NIL || changes->roles != NIL) && governing != MyDatabaseId)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot change roles in this database"),
				 errdetail("The Raft group of database \"%s\" governs the roles of this server.",
						   get_database_name(governing)),
				 hint_at(governing, subject)));
	foreach(cell, changes->databases)
	{
		Oid			database = lfirst_oid(cell);

		if (database != MyDatabaseId && raft_database_is_replicated(database))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("cannot change database \"%s\" from another database",
							get_database_name(database)),
					 errdetail("Its owner, privileges and settings are replicated."),
					 hint_at(database, subject)));
	}
}

/* --- the roles as which the members connect --- */

/* Those that work on this server, and those that it lacks: another member may have them. */
static List *
protected_roles(List **missing)
{
	List	   *working = NIL;
	ListCell   *cell;

	foreach(cell, raft_member_roles())
	{
		Oid			role = get_role_oid(strVal(lfirst(cell)), true);

		if (!OidIsValid(role))
			*missing = lappend(*missing, lfirst(cell));
		else if (raft_member_role_problem(role, false) == NULL)
			working = lappend(working, lfirst(cell));
	}
	return working;
}

static void
check_member_role(const char *name, const RaftRoleChanges *changes)
{
	Oid			role = get_role_oid(name, true);
	const char *problem = raft_member_role_problem(role, list_member_oid(changes->roles, role));

	if (problem != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_IN_USE),
				 errmsg("the members of the Raft group could no longer connect as role \"%s\"", name),
				 errdetail_internal("%s", problem),
				 errhint("Let the role keep what it needs, or first give the members connection strings with another role.")));
	if (list_member_oid(changes->passwords, role))
		ereport(WARNING,
				(errmsg("the members of the Raft group connect as role \"%s\"", name),
				 errdetail("Their next connections need the new password."),
				 errhint("Update the password file on each server.")));
}

static void
check_member_roles(List *working, const List *missing, const RaftRoleChanges *changes)
{
	ListCell   *cell;

	foreach(cell, missing)
	{
		if (OidIsValid(get_role_oid(strVal(lfirst(cell)), true)))
			working = lappend(working, lfirst(cell));
	}
	foreach(cell, working)
		check_member_role(strVal(lfirst(cell)), changes);
}

/* --- the hooks --- */

static void
execute(const RaftUtility *call, Subject subject, RaftRoleChanges *changes)
{
	CommandId	command;

	CommandCounterIncrement();
	command = GetCurrentCommandId(false);
	raft_utility_next(call);
	raft_role_changes_find(command, changes);
	check_database(changes, subject);
}

static bool
has_only_options(const List *options, const char *const *names)
{
	ListCell   *cell;

	foreach(cell, options)
	{
		const char *const *name = names;

		while (*name != NULL && strcmp(*name, lfirst_node(DefElem, cell)->defname) != 0)
			name++;
		if (*name == NULL)
			return false;
	}
	return true;
}

/* Can no other transaction use this role or its privileges: have we created it, without members? */
static bool
is_private(const RoleSpec *name)
{
	HeapTuple	row = name->roletype != ROLESPEC_CSTRING ? NULL :
		SearchSysCacheCopy1(AUTHNAME, CStringGetDatum(name->rolename));
	Oid			role;
	bool		is_new;

	if (row == NULL || !TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetXmin(row->t_data)))
		return false;
	role = ((Form_pg_authid) GETSTRUCT(row))->oid;

	/* we may only have altered it */
	PushCopiedSnapshot(GetLatestSnapshot());
	GetActiveSnapshot()->curcid = FirstCommandId;
	is_new = raft_catalog_rows(AuthIdRelationId, AuthIdOidIndexId, Anum_pg_authid_oid, role,
							   GetActiveSnapshot()) == NIL;
	PopActiveSnapshot();
	return is_new && raft_catalog_rows(AuthMemRelationId, AuthMemRoleMemIndexId,
									   Anum_pg_auth_members_roleid, role, NULL) == NIL;
}

static bool
are_private(const List *roles)
{
	ListCell   *cell;

	foreach(cell, roles)
	{
		if (!is_private(lfirst(cell)))
			return false;
	}
	return true;
}

static List *
roles_in(const List *options, const char *name)
{
	ListCell   *cell;

	foreach(cell, options)
	{
		if (strcmp(lfirst_node(DefElem, cell)->defname, name) == 0)
			return (List *) lfirst_node(DefElem, cell)->arg;
	}
	return NIL;
}

static bool
has_private_members(const List *options)
{
	return are_private(roles_in(options, "rolemembers")) &&
		are_private(roles_in(options, "adminmembers"));
}

/* Other DDL is replayed by the roles' names, and with the privileges that they have then. */
static bool
can_affect_ddl(Node *node)
{
	static const char *const of_login[] = {
		"password", "validUntil", "canlogin", "connectionlimit", NULL
	};
	const AlterRoleStmt *alter = (const AlterRoleStmt *) node;

	switch (nodeTag(node))
	{
		case T_CreateRoleStmt:
			return roles_in(((CreateRoleStmt *) node)->options, "addroleto") != NIL &&
				!has_private_members(((CreateRoleStmt *) node)->options);
		case T_AlterRoleStmt:
			return !has_only_options(alter->options, of_login) &&
				!(is_private(alter->role) && has_private_members(alter->options));
		case T_DropRoleStmt:
			return !are_private(((DropRoleStmt *) node)->roles);
		case T_GrantRoleStmt:
			return !are_private(((GrantRoleStmt *) node)->grantee_roles);
		case T_GrantStmt:
			return !are_private(((GrantStmt *) node)->grantees);
		default:
			return !IsA(node, AlterRoleSetStmt) && !IsA(node, AlterDatabaseSetStmt) &&
				!IsA(node, CommentStmt);
	}
}

/*
 * A role travels as a whole, so no other transaction may change a part of it meanwhile.  The write
 * set has the roles' names as of the time when it is encoded.  So it needs a cut only before DROP
 * ROLE, which must follow the removal of the role's large objects.
 */
static void
execute_replicated(const RaftUtility *call, Subject subject)
{
	LOCKMODE	mode = can_affect_ddl(call->planned->utilityStmt) ? RAFT_LOCK_ALL_DDL :
		RAFT_LOCK_ROLES;
	List	   *missing = NIL;
	List	   *working;
	RaftRoleChanges changes;
	StringInfo	data;

	raft_steps_lock(mode);
	if (IsA(call->planned->utilityStmt, DropRoleStmt) && !creating_extension &&
		raft_writeset_exist())
		raft_steps_cut();
	working = protected_roles(&missing);
	execute(call, subject, &changes);
	check_member_roles(working, missing, &changes);
	data = raft_records_encode(raft_roles_share(&changes));
	if (data->len > 0)
		raft_step_add(RAFT_SEGMENT_ROLES, data->data, data->len);
	else
		raft_steps_unlock(mode);
}

void
raft_roles_utility(const RaftUtility *call)
{
	Subject		subject = is_exempt() ? ABOUT_NOTHING : subject_of(call->planned->utilityStmt);
	RaftRoleChanges changes;

	/* in a read-only transaction, PostgreSQL refuses all of them */
	if (subject == ABOUT_NOTHING || XactReadOnly || !OidIsValid(raft_roles_database()))
		raft_utility_next(call);
	else if (is_ours(subject))
		execute_replicated(call, subject);
	else
		execute(call, subject, &changes);
}

static bool
has_password(Node *statement)
{
	List	   *options = IsA(statement, CreateRoleStmt) ? ((CreateRoleStmt *) statement)->options :
		IsA(statement, AlterRoleStmt) ? ((AlterRoleStmt *) statement)->options : NIL;
	ListCell   *cell;

	foreach(cell, options)
	{
		if (strcmp(lfirst_node(DefElem, cell)->defname, "password") == 0)
			return true;
	}
	return false;
}

static void
hide_statement(void *arg)
{
	errhidestmt(true);
}

/* A statement that we refuse, as on a follower, must not leave its password in the server log. */
void
raft_passwords_utility(const RaftUtility *call)
{
	ErrorContextCallback callback = {error_context_stack, hide_statement, NULL};

	if (has_password(call->planned->utilityStmt) && OidIsValid(raft_roles_database()))
		error_context_stack = &callback;
	raft_utility_next(call);
	if (error_context_stack == &callback)
		error_context_stack = callback.previous;
}

/* --- other statements --- */

void
raft_roles_require(int step, const List *roles)
{
	List	   *oids = list_make1_oid(GetUserId());
	StringInfo	data;
	ListCell   *cell;

	foreach(cell, roles)
	{
		const RoleSpec *role = lfirst(cell);

		if (role != NULL && role->roletype != ROLESPEC_PUBLIC)
			oids = lappend_oid(oids, get_rolespec_oid(role, true));
	}
	data = raft_records_encode(raft_describe_stand_ins(NIL, oids, NULL));
	raft_step_prepend(step, RAFT_SEGMENT_STAND_INS, data->data, data->len);
}
