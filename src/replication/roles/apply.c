/*-------------------------------------------------------------------------
 *
 * apply.c
 *	  Gives this server the roles that another node describes, whichever it has had so far.
 *
 * All followers would stop at the same entry, so nothing about this server's own roles is an error.
 * We do what comes closest, and warn.  The bootstrap superuser, as which the workers run, stays a
 * superuser, and the role as which the members connect here stays able to.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/roles.h"

#include "catalog/catalog.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "commands/dbcommands.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "replication/roles/describe.h"
#include "replication/roles/members.h"
#include "replication/roles/store.h"
#include "server/catalog/roles.h"
#include "server/group/group.h"

typedef struct Applying
{
	bool		governs;		/* otherwise we only create the roles that are missing */
	bool		takes_password; /* the members' role does, even if no statement has set it */
	const char *member_role;	/* as which the members connect here; NULL = not known */
} Applying;

static List *
of_kind(const List *records, RaftRecordKind kind)
{
	RaftRecord	whole = {.parts = unconstify(List *, records)};

	return raft_record_parts(&whole, kind);
}

/* Does it come from a group that governs the roles on the sender's server? */
static bool
is_from_governor(const List *records)
{
	return of_kind(records, RAFT_RECORD_ROLE) != NIL || of_kind(records, RAFT_RECORD_DROP) != NIL ||
		of_kind(records, RAFT_RECORD_RENAME) != NIL;
}

static Applying
begin(const List *records, bool takes_password)
{
	Applying	applying = {false, takes_password, NULL};

	if (!is_from_governor(records) && of_kind(records, RAFT_RECORD_DATABASE) == NIL)
		return applying;
	applying.member_role = raft_own_member_role();
	applying.governs = is_from_governor(records) && raft_roles_database_is_open();
	return applying;
}

static bool
is_member_role(const Applying *applying, const char *name)
{
	return applying->member_role != NULL && strcmp(applying->member_role, name) == 0;
}

static void
warn_kept(const char *name, const char *detail)
{
	ereport(WARNING,
			(errmsg("role \"%s\" stays as it is on this server", name),
			 errdetail_internal("%s", detail)));
}

/* --- names --- */

/* Frees a name for a role of the group. */
static void
move_aside(Oid role, const char *name)
{
	char	   *other;
	int			n = 0;

	do
	{
		char	   *suffix = psprintf("_local%d", ++n);
		int			length = pg_mbcliplen(name, strlen(name), NAMEDATALEN - 1 - strlen(suffix));

		other = psprintf("%.*s%s", length, name, suffix);
	} while (OidIsValid(get_role_oid(other, true)));

	raft_store_role_name(role, other);
	ereport(WARNING,
			(errmsg("renamed role \"%s\" of this server to \"%s\"", name, other),
			 errdetail("The Raft group has another role of that name.")));
}

/* A role that is missing here is created by a later record. */
static void
rename_role(const Applying *applying, const RaftRecord *record)
{
	Oid			role = get_role_oid(record->name, true);
	Oid			other = get_role_oid(record->value, true);

	raft_role_unlist(record->name);
	if (!OidIsValid(role))
		return;
	if (is_member_role(applying, record->name) || is_member_role(applying, record->value))
	{
		warn_kept(applying->member_role, "The members of the Raft group connect as this role.");
		return;
	}
	if (OidIsValid(other))
		move_aside(other, record->value);
	raft_store_role_name(role, record->value);
}

/* All are disabled first, since one may be the grantor of another's membership. */
static void
drop_roles(const Applying *applying, const List *records)
{
	List	   *disabled = NIL;

	foreach_ptr(const RaftRecord, record, records)
	{
		const char *name = record->name;
		Oid			role = get_role_oid(name, true);

		raft_role_unlist(name);
		if (role == BOOTSTRAP_SUPERUSERID)
			warn_kept(name, "It is the bootstrap superuser.");
		else if (is_member_role(applying, name))
			warn_kept(name, "The members of the Raft group connect as this role.");
		else if (OidIsValid(role))
		{
			raft_store_disable_role(role);
			disabled = lappend_oid(disabled, role);
		}
	}
	foreach_oid(role, disabled)
	{
		if (!raft_store_drop_role(role))
			ereport(WARNING,
					(errmsg("disabled role \"%s\" on this server instead of dropping it",
							GetUserNameFromId(role, false)),
					 errdetail("The Raft group has dropped the role, but objects of this server depend on it."),
					 errhint("Reassign or drop these, then drop the role with \"raft_pg.local_writes\" on.")));
	}
}

/* --- roles --- */

/* The other members may know another password for this server. */
static void
keep_password(const Applying *applying, Oid role, RaftRecord *record)
{
	const char *own = raft_record_value(raft_describe_role(role, NULL), RAFT_RECORD_PASSWORD, "");

	foreach_ptr(RaftRecord, part, raft_record_parts(record, RAFT_RECORD_PASSWORD))
	{
		if (own[0] != '\0' && !applying->takes_password &&
			!raft_record_has(part, RAFT_OPTION_CHANGED))
			part->value = own;
	}
}

static bool
lets_members_in(const RaftRecord *record)
{
	return raft_record_has(record, RAFT_OPTION_LOGIN) &&
		(raft_record_has(record, RAFT_OPTION_SUPERUSER) ||
		 raft_record_has(record, RAFT_OPTION_REPLICATION));
}

/* A statement about the stand-in of our administrator makes that a role of the group. */
static bool
locks_out_administrator(Oid role, const RaftRecord *record)
{
	return raft_record_has(record, RAFT_OPTION_SUPERUSER) &&
		!raft_record_has(record, RAFT_OPTION_LOGIN) && superuser_arg(role) &&
		raft_record_has(raft_describe_role(role, NULL), RAFT_OPTION_LOGIN) &&
		!raft_role_is_listed(record->name, NULL);
}

/* Gives a role of the group its attributes.  Returns whether it gets its other parts, too. */
static bool
take_role(const Applying *applying, RaftRecord *record)
{
	Oid			role = get_role_oid(record->name, true);

	if (record->name[0] == '\0' || IsReservedName(record->name))
		return record->name[0] == '\0' || OidIsValid(role);
	if (OidIsValid(role) && locks_out_administrator(role, record))
	{
		warn_kept(record->name, "It is a superuser of this server, and could no longer log in.");
		return false;
	}
	raft_role_list(record->name);
	if (OidIsValid(role) && is_member_role(applying, record->name))
	{
		if (!lets_members_in(record) ||
			(role == BOOTSTRAP_SUPERUSERID && !raft_record_has(record, RAFT_OPTION_SUPERUSER)))
		{
			warn_kept(record->name, "The members of the Raft group connect as this role.");
			return false;
		}
		keep_password(applying, role, record);
	}

	/* whoever can log in as the group's role must not become a superuser here */
	if (role == BOOTSTRAP_SUPERUSERID && !raft_record_has(record, RAFT_OPTION_SUPERUSER))
	{
		move_aside(role, record->name);
		role = InvalidOid;
	}
	raft_store_role(role, record);
	return true;
}

/* Creates a missing role, as one that cannot log in.  Returns whether it has. */
static bool
take_stand_in(const RaftRecord *record)
{
	RaftRecord *stand_in = raft_record_make(RAFT_RECORD_STAND_IN, record->name, "");

	if (record->name[0] == '\0' || IsReservedName(record->name) ||
		OidIsValid(get_role_oid(record->name, true)))
		return false;
	for (const char *option = record->options; *option != '\0'; option++)
		raft_record_set(stand_in, (RaftRecordOption) *option, *option != RAFT_OPTION_LOGIN);
	raft_store_role(InvalidOid, stand_in);
	return true;
}

/* Parts refer to other roles, so all roles come first. */
static void
take_roles(const Applying *applying, const List *records)
{
	List	   *taken = NIL;

	foreach_ptr(RaftRecord, record, records)
	{
		if (record->kind != RAFT_RECORD_ROLE && record->kind != RAFT_RECORD_STAND_IN)
			continue;
		if (record->kind == RAFT_RECORD_ROLE && applying->governs ?
			take_role(applying, record) : take_stand_in(record))
			taken = lappend(taken, record);
	}
	foreach_ptr(const RaftRecord, record, taken)
		raft_store_role_parts(get_role_oid(record->name, true), record);
}

/* --- the database --- */

/* The sender knows nothing of a role that only this server has. */
static void
let_members_connect(const Applying *applying)
{
	Oid			role = applying->member_role == NULL ? InvalidOid :
		get_role_oid(applying->member_role, true);
	RaftRecord *database;
	RaftRecord *privilege;

	if (!OidIsValid(role) || raft_database_aclcheck(MyDatabaseId, role, ACL_CONNECT) == ACLCHECK_OK)
		return;
	database = raft_describe_database(NULL);
	privilege = raft_record_add(database, RAFT_RECORD_PRIVILEGE, applying->member_role,
								psprintf("%u 0", (unsigned) ACL_CONNECT));
	privilege->grantor = database->name;
	raft_store_database(database);
}

/* --- entries and snapshots --- */

static void
apply(const Applying *applying, const List *records)
{
	if (applying->governs)
	{
		drop_roles(applying, of_kind(records, RAFT_RECORD_DROP));
		foreach_ptr(RaftRecord, record, of_kind(records, RAFT_RECORD_RENAME))
			rename_role(applying, record);
	}
	else if (is_from_governor(records))
		ereport(WARNING,
				(errmsg("the roles of this server do not follow the Raft group of this database"),
				 errdetail("The group of database \"%s\" governs them.",
						   get_database_name(raft_roles_database()))));
	take_roles(applying, records);
	foreach_ptr(RaftRecord, record, of_kind(records, RAFT_RECORD_DATABASE))
		raft_store_database(record);
	let_members_connect(applying);
}

void
raft_roles_apply(const List *records)
{
	Applying	applying = begin(records, false);

	apply(&applying, records);
	if (applying.governs)
		raft_roles_database_confirm();
}

void
raft_roles_install(const List *records, bool takes_password)
{
	Applying	applying = begin(records, takes_password);

	apply(&applying, records);
}

static int
compare_name(const void *name, const void *cell)
{
	return strcmp(name, ((const RaftRecord *) lfirst((const ListCell *) cell))->name);
}

void
raft_roles_install_drops(const List *records, bool is_first)
{
	Applying	applying = begin(records, false);
	List	   *roles = of_kind(records, RAFT_RECORD_ROLE);
	List	   *dropped = NIL;

	if (!applying.governs && !is_first)
		return;
	raft_records_sort(roles);
	foreach_ptr(char, name, raft_listed_roles())
	{
		if (applying.governs && bsearch(name, list_head(roles), list_length(roles),
										sizeof(ListCell), compare_name) != NULL)
			continue;
		if (is_first)
			raft_role_unlist(name);
		else
			dropped = lappend(dropped, raft_record_make(RAFT_RECORD_DROP, name, ""));
	}
	drop_roles(&applying, dropped);
	if (applying.governs)
		raft_roles_database_confirm();
}
