/*-------------------------------------------------------------------------
 *
 * session.c
 *	  What a statement takes from the session that executes it.
 *
 * The role and some settings travel with it (replay.c).  But replay runs in the applier's session,
 * whose user, a superuser, must not become an owner: text.c replaces each SESSION_USER found here.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/session.h"

static List *
new_owners(const AlterTableStmt *statement)
{
	List	   *roles = NIL;
	ListCell   *cell;

	foreach(cell, statement->cmds)
		roles = lappend(roles, lfirst_node(AlterTableCmd, cell)->newowner);
	return roles;
}

static List *
roles_of_grant(const GrantStmt *statement)
{
	return lappend(list_copy(statement->grantees), statement->grantor);
}

static List *
roles_of_defaults(const AlterDefaultPrivilegesStmt *statement)
{
	List	   *roles = roles_of_grant(statement->action);
	ListCell   *cell;

	foreach(cell, statement->options)
	{
		const DefElem *option = lfirst_node(DefElem, cell);

		if (strcmp(option->defname, "roles") == 0)
			roles = list_concat(roles, (List *) option->arg);
	}
	return roles;
}

static List *
roles_of_schema(const CreateSchemaStmt *statement)
{
	List	   *roles = list_make1(statement->authrole);
	ListCell   *cell;

	foreach(cell, statement->schemaElts)
		roles = list_concat(roles, raft_ddl_named_roles(lfirst(cell)));
	return roles;
}

List *
raft_ddl_named_roles(Node *statement)
{
	switch (nodeTag(statement))
	{
		case T_AlterTableStmt:
			return new_owners((AlterTableStmt *) statement);
		case T_AlterTableMoveAllStmt:
			return ((AlterTableMoveAllStmt *) statement)->roles;
		case T_AlterOwnerStmt:
			return list_make1(((AlterOwnerStmt *) statement)->newowner);
		case T_CreateSchemaStmt:
			return roles_of_schema((CreateSchemaStmt *) statement);
		case T_GrantStmt:
			return roles_of_grant((GrantStmt *) statement);
		case T_AlterDefaultPrivilegesStmt:
			return roles_of_defaults((AlterDefaultPrivilegesStmt *) statement);
		case T_CreatePolicyStmt:
			return ((CreatePolicyStmt *) statement)->roles;
		case T_AlterPolicyStmt:
			return ((AlterPolicyStmt *) statement)->roles;
		case T_CreateUserMappingStmt:
			return list_make1(((CreateUserMappingStmt *) statement)->user);
		case T_AlterUserMappingStmt:
			return list_make1(((AlterUserMappingStmt *) statement)->user);
		case T_DropUserMappingStmt:
			return list_make1(((DropUserMappingStmt *) statement)->user);
		case T_DropOwnedStmt:
			return ((DropOwnedStmt *) statement)->roles;
		case T_ReassignOwnedStmt:
			return lappend(list_copy(((ReassignOwnedStmt *) statement)->roles),
						   ((ReassignOwnedStmt *) statement)->newrole);
		default:
			return NIL;
	}
}
