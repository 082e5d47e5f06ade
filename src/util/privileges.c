/*-------------------------------------------------------------------------
 *
 * privileges.c
 *	  Whose functions run with whose privileges: the only way to change the user.
 *
 * Workers are superusers, and so may be a committing session.  But the owner of a table chooses
 * functions that run when its rows are stored, or merely when PostgreSQL loads an index expression
 * or a partition key and folds its constants.  So all of that happens within raft_become_user().
 * src/README.md lists the places, and test/lint/users checks that there is no other way.
 *
 * The snapshot worker cannot create the objects of other roles that way, since these may lack the
 * privileges to do it themselves.  There, each function of such a role runs as its owner.  Those
 * of superusers must not be volatile, as are all that change something or read files.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "util/privileges.h"
#include "utils/acl.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/portal.h"
#include "utils/regproc.h"
#include "utils/syscache.h"

/*
 * Our bit in PostgreSQL's security context, far above its own.  There, nested changes of the user
 * and parallel workers inherit it, and an aborted subtransaction restores it.
 */
#define SECURITY_RAFT_INERT		(1 << 29)

/* PostgreSQL has no role without privileges.  This one can only request a checkpoint. */
#define HARMLESS_ROLE			ROLE_PG_CHECKPOINT

/* The statement that the snapshot worker executes with its own privileges. */
static struct
{
	bool		is_running;
	Oid			reader;			/* a stable function of a superuser that it calls */
	bool		has_untrusted;	/* it calls a function of another role */
	Oid			announced;		/* such a function, about to be looked up */
	bool		has_query;		/* it checks a foreign key */
}			statement;

/* Functions that the snapshot worker has declared immutable, although they are not. */
static List *distrusted = NIL;

/* --- changing the user --- */

void
raft_become_user(Oid user, RaftConfinement confinement, RaftSelf *self)
{
	int			security = SECURITY_LOCAL_USERID_CHANGE;

	GetUserIdAndSecContext(&self->user, &self->security);
	self->guc_level = 0;
	self->discards = confinement == RAFT_RESTRICTED ||
		(raft_is_worker && self->security == 0 && !statement.is_running);
	if (confinement != RAFT_ROLE_FIXED)
	{
		self->guc_level = NewGUCNestLevel();
		security |= SECURITY_RESTRICTED_OPERATION;
	}
	if (confinement == RAFT_INERT)
		security |= SECURITY_RAFT_INERT;
	SetUserIdAndSecContext(user, self->security | security);
}

static void
set_user(const char *setting, Oid user)
{
	(void) set_config_option(setting, GetUserNameFromId(user, false), PGC_SUSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, ERROR, false);
}

/* A worker's session_authorization may have no value to return to, so it gets one first. */
void
raft_become_session(Oid superuser, Oid role, RaftSelf *self)
{
	GetUserIdAndSecContext(&self->user, &self->security);
	self->discards = true;
	self->guc_level = NewGUCNestLevel();
	set_user("session_authorization", GetSessionUserId());
	(void) NewGUCNestLevel();
	set_user("session_authorization", superuser);
	if (role != superuser)
		set_user("role", role);
}

void
raft_become_self(const RaftSelf *self)
{
	if (self->guc_level != 0)
		AtEOXact_GUC(false, self->guc_level);

	/* a restricted operation can create a temporary domain that hides a type from the next role */
	if (self->discards)
	{
		PortalHashTableDeleteAll();
		ResetTempTableNamespace();
	}
	SetUserIdAndSecContext(self->user, self->security);
}

/* In a statement of the snapshot worker, PostgreSQL changes the user too, to build an index. */
bool
raft_is_inert(void)
{
	Oid			user;
	int			security;

	GetUserIdAndSecContext(&user, &security);
	return (security & SECURITY_RAFT_INERT) != 0 ||
		(statement.is_running && InSecurityRestrictedOperation());
}

/* --- single calls --- */

typedef struct ConfinedCall
{
	FmgrInfo	function;
	Oid			user;
} ConfinedCall;

static Datum
call_confined(PG_FUNCTION_ARGS)
{
	FmgrInfo   *wrapper = fcinfo->flinfo;
	ConfinedCall *call = wrapper->fn_extra;
	RaftSelf	self;
	Datum		value;

	raft_become_user(call->user, RAFT_INERT, &self);
	fcinfo->flinfo = &call->function;
	value = FunctionCallInvoke(fcinfo);
	fcinfo->flinfo = wrapper;
	raft_become_self(&self);
	return value;
}

/* Each call through this FmgrInfo runs as that user from now on. */
static void
confine_calls(FmgrInfo *function, Oid user)
{
	ConfinedCall *call = MemoryContextAlloc(function->fn_mcxt, sizeof(ConfinedCall));

	*call = (ConfinedCall) {*function, user};
	function->fn_addr = call_confined;
	function->fn_extra = call;
}

/* --- statements of the snapshot worker --- */

void
raft_restrict_functions(bool on)
{
	memset(&statement, 0, sizeof(statement));
	statement.is_running = on;
}

/* Scripts of extensions are trusted: an administrator has installed them on this server. */
static bool
runs_as_snapshot_worker(void)
{
	return statement.is_running && !creating_extension && !InSecurityRestrictedOperation();
}

static Oid
oid_of_function(Oid function, AttrNumber column)
{
	return GetSysCacheOid1(PROCOID, column, ObjectIdGetDatum(function));
}

void
raft_distrust_function(Oid function)
{
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

	distrusted = lappend_oid(distrusted, function);
	MemoryContextSwitchTo(context);
}

static Oid
user_for(Oid function)
{
	Oid			owner = oid_of_function(function, Anum_pg_proc_proowner);

	return list_member_oid(distrusted, function) && superuser_arg(owner) ? HARMLESS_ROLE : owner;
}

static bool
is_trusted(Oid function)
{
	return superuser_arg(user_for(function));
}

static void
refuse(Oid function, const char *detail)
{
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
			 errmsg("cannot call function %s while installing a snapshot",
					format_procedure(function)),
			 errdetail_internal("%s", detail),
			 errhint("Drop the object that calls it until the snapshot is installed.")));
}

void
raft_check_function(Oid function)
{
	if (!runs_as_snapshot_worker())
		return;
	if (!is_trusted(function))
	{
		statement.has_untrusted = true;
		statement.announced = function;
	}
	else if (func_volatile(function) == PROVOLATILE_VOLATILE)
		refuse(function, "It is volatile, and would run as a superuser.");
	else if (func_volatile(function) == PROVOLATILE_STABLE)
		statement.reader = function;
	if (OidIsValid(statement.reader) && statement.has_untrusted)
		refuse(statement.reader,
			   "It would read as a superuser, and a function of another role could get its result.");
}

void
raft_note_query(void)
{
	if (runs_as_snapshot_worker())
		statement.has_query = true;
}

/*
 * PostgreSQL also asks before it inlines an SQL function, on which it depends whether index
 * expressions are immutable, and equal.  So we claim these only for a call that the executor has
 * announced, or if a query may be planned: the planner calls operators without notice.
 */
bool
raft_privileges_needs_fmgr_hook(Oid function)
{
	bool		is_announced = function == statement.announced;

	if (is_announced)
		statement.announced = InvalidOid;
	return statement.is_running && !is_trusted(function) &&
		(is_announced || statement.has_query || OidIsValid(statement.reader) ||
		 oid_of_function(function, Anum_pg_proc_prolang) != SQLlanguageId);
}

/* FHET_END comes too late to change the user back: SET and SECURITY DEFINER are undone by then. */
void
raft_privileges_fmgr_event(FmgrHookEventType event, FmgrInfo *function)
{
	if (event == FHET_START && runs_as_snapshot_worker() && function->fn_addr != call_confined &&
		!is_trusted(function->fn_oid))
		confine_calls(function, user_for(function->fn_oid));
}

/* --- errors --- */

ErrorData *
raft_call_in_subtransaction(void (*function) (void *arg), void *arg)
{
	MemoryContext context = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	ErrorData  *volatile error = NULL;

	BeginInternalSubTransaction(NULL);
	PG_TRY();
	{
		function(arg);
		ReleaseCurrentSubTransaction();
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(context);
		error = CopyErrorData();
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(context);
	CurrentResourceOwner = owner;
	return error;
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
