/*-------------------------------------------------------------------------
 *
 * privileges.c
 *	  Runs code as another role.  No other file changes the current user.
 *
 * Our workers are superusers, and a committing session may be one.  But the owner of a table
 * chooses functions that run when its rows are stored, or merely when PostgreSQL loads an index
 * expression or a partition key and folds its constants.  So all of that happens within
 * raft_become_user(). src/README.md lists the places, and test/lint/users checks that there is no
 * other way.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "miscadmin.h"
#include "util/privileges.h"
#include "utils/acl.h"
#include "utils/guc.h"
#include "utils/portal.h"
#include "utils/varlena.h"

/*
 * The bit in PostgreSQL's SecurityRestrictionContext that marks RAFT_RESTRICTED_READ_ONLY, far
 * above PostgreSQL's own bits.  Because it is kept there, nested changes of the user and parallel
 * workers inherit it, and an aborted subtransaction restores it.
 */
#define SECURITY_RAFT_READ_ONLY		(1 << 29)

/* --- changing the user --- */

void
raft_become_user(Oid user, RaftConfinement confinement, RaftSelf *self)
{
	int			security = SECURITY_LOCAL_USERID_CHANGE | SECURITY_RESTRICTED_OPERATION;

	GetUserIdAndSecContext(&self->user, &self->security);
	self->guc_level = NewGUCNestLevel();
	self->discards = confinement == RAFT_RESTRICTED || (raft_is_worker() && self->security == 0);
	if (confinement == RAFT_RESTRICTED_READ_ONLY)
		security |= SECURITY_RAFT_READ_ONLY;
	SetUserIdAndSecContext(user, self->security | security);
}

void
raft_become_self(const RaftSelf *self)
{
	AtEOXact_GUC(false, self->guc_level);

	/*
	 * Drop cursors and temporary objects.  Even a security-restricted operation can create a
	 * temporary domain, which would hide a type from the functions of the next role.
	 */
	if (self->discards)
	{
		PortalHashTableDeleteAll();
		ResetTempTableNamespace();
	}
	SetUserIdAndSecContext(self->user, self->security);
}

void
raft_show_as_user(Oid user)
{
	Assert(!OidIsValid(MyDatabaseId));
	SetSessionAuthorization(user, false);
}

/*
 * Returns true if the running code is confined by RAFT_RESTRICTED_READ_ONLY.  That also holds where
 * PostgreSQL changes the user once more within raft_become_user(), as it does to build an index.
 */
bool
raft_is_restricted_read_only(void)
{
	Oid			user;
	int			security;

	GetUserIdAndSecContext(&user, &security);
	return (security & SECURITY_RAFT_READ_ONLY) != 0;
}

/* --- granting --- */

void
raft_grant(ObjectType type, List *objects, const char *privilege, const char *role)
{
	GrantStmt  *statement = makeNode(GrantStmt);
	AccessPriv *access = makeNode(AccessPriv);
	RoleSpec   *grantee = makeNode(RoleSpec);

	access->priv_name = pstrdup(privilege);
	grantee->roletype = role != NULL ? ROLESPEC_CSTRING : ROLESPEC_PUBLIC;
	grantee->rolename = role != NULL ? pstrdup(role) : NULL;
	statement->is_grant = true;
	statement->targtype = ACL_TARGET_OBJECT;
	statement->objtype = type;
	statement->objects = objects;
	statement->privileges = list_make1(access);
	statement->grantees = list_make1(grantee);
	if (statement->objects != NIL)
		ExecuteGrantStmt(statement);
	CommandCounterIncrement();
}

bool
raft_setting_lists_role(const char *list, Oid role, bool matches_star)
{
	List	   *names;

	(void) SplitGUCList(pstrdup(list), ',', &names);
	foreach_ptr(char, name, names)
	{
		if (strcmp(name, "*") == 0 ? matches_star : is_member_of_role_nosuper(role, get_role_oid(name, true)))
			return true;
	}
	return false;
}

/*
 * Prepares the current transaction with this role as its owner.  PrepareTransaction() takes the owner from
 * GetUserId(), and needs a transaction block.
 */
void
raft_prepare_as_user(Oid user, const char *gid)
{
	RaftSelf	self;

	BeginTransactionBlock();
	CommitTransactionCommand();
	(void) PrepareTransactionBlock(gid);
	GetUserIdAndSecContext(&self.user, &self.security);
	SetUserIdAndSecContext(user, SECURITY_LOCAL_USERID_CHANGE | SECURITY_RESTRICTED_OPERATION);
	CommitTransactionCommand();
	SetUserIdAndSecContext(self.user, self.security);
}
