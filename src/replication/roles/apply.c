/*-------------------------------------------------------------------------
 *
 * apply.c
 *	  Applies the descriptions of roles and of the database (records.h) that another node has sent.
 *
 * This server can have roles of its own, so a role in the records may be missing here, or its name
 * may be taken.  No such conflict is an error, because all followers might stop at the same entry.
 * Instead we create a missing role, rename one whose name is needed, or leave a role unchanged; the
 * last two with a warning.  The bootstrap superuser, as which our workers run, stays a superuser.
 * The role as which the other members connect to this server is not dropped or renamed, and keeps
 * the attributes that they need.  A superuser that is not replicated so far does not lose LOGIN to
 * a superuser of the same name.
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
#include "replication/roles/member_roles.h"
#include "replication/roles/other_logs.h"
#include "replication/roles/role_oids.h"
#include "replication/roles/store.h"
#include "server/group/group.h"
#include "server/instance/node_label.h"
#include "server/tables/group_roles.h"
#include "server/tables/role_keys.h"
#include "util/assert.h"
#include "utils/lsyscache.h"

/* Says how far the role descriptions received from another node may change this server's roles. */
typedef struct Applying
{
	bool		governs;		/* true if the records may alter and drop this server's roles;
								 * otherwise we only create missing roles */
	bool		takes_password; /* true if the role as which the members connect gets the sender's
								 * password even if no statement has changed it */
	bool		by_name;		/* true if roles are matched by name, because this server's keys
								 * mean nothing to the group yet */
	const char *member_role;	/* name of the role as which the other members connect to this
								 * node; NULL if unknown, or if all records are
								 * RAFT_RECORD_PLACEHOLDER_ROLE */
} Applying;

/* Returns the records in the list that have the given kind. */
static List *
of_kind(const List *records, RaftRecordKind kind)
{
	RaftRecord	whole = {.parts = unconstify(List *, records)};

	return raft_record_parts(&whole, kind);
}

/*
 * Returns true if the list contains a RAFT_RECORD_ROLE, a drop or a rename of a role.  Such
 * records come only from the one group on the sender's server that replicates its roles.  Any
 * other group sends only the properties of its database, and RAFT_RECORD_PLACEHOLDER_ROLE records for
 * creating missing roles.
 */
static bool
is_from_governor(const List *records)
{
	return of_kind(records, RAFT_RECORD_ROLE) != NIL || of_kind(records, RAFT_RECORD_DROP) != NIL ||
		of_kind(records, RAFT_RECORD_RENAME) != NIL;
}

/*
 * Decides how far a list of received records may change this server's roles.  The records may alter
 * this server's roles only if they come from the group that replicates the roles of the sender's
 * server, and no other database's group has been chosen to replicate this server's roles
 * (raft_roles_database_confirm()).  takes_password is copied to the result.
 */
static Applying
begin_applying(const List *records, bool takes_password)
{
	Applying	applying = {.takes_password = takes_password};

	if (!is_from_governor(records) && of_kind(records, RAFT_RECORD_DATABASE) == NIL)
		return applying;
	applying.member_role = raft_own_member_role();
	applying.governs = is_from_governor(records) && raft_roles_database_is_open();
	return applying;
}

/* Returns true if the other members connect to this node as the role with this name. */
static bool
is_member_role(const Applying *applying, const char *name)
{
	return applying->member_role != NULL && strcmp(applying->member_role, name) == 0;
}

/* Warns that the named role was not changed as the records say.  "detail" gives the reason. */
static void
warn_kept(const char *name, const char *detail)
{
	ereport(WARNING,
			(errmsg("role \"%s\" stays as it is on this server", name),
			 errdetail_internal("%s", detail)));
}

/* --- names --- */

/* Returns the first of name, name_local1, name_local2 and so on that no role of this server has. */
static const char *
free_name(const char *name)
{
	const char *other = name;

	for (int n = 1; OidIsValid(get_role_oid(other, true)); n++)
	{
		char	   *suffix = psprintf("_local%d", n);
		int			length = pg_mbcliplen(name, strlen(name), NAMEDATALEN - 1 - strlen(suffix));

		other = psprintf("%.*s%s", length, name, suffix);
	}
	return other;
}

/* Renames a role of this server, with a warning, to free its name for a role of the group. */
static void
move_aside(Oid role, const char *name)
{
	const char *other = free_name(name);

	raft_store_role_name(role, other);
	ereport(WARNING,
			(errmsg("renamed role \"%s\" of this server to \"%s\"", name, other),
			 errdetail("The Raft group has another role of that name.")));
}

/*
 * Removes the old name in a record of kind RAFT_RECORD_RENAME from raft.roles, and renames the
 * role.  If another role of this server has the new name, that role is first renamed by appending
 * "_local" and a number.
 *
 * Nothing is renamed if the old or new name is that of the role as which the members connect, or
 * if the role is missing here.  A missing role is created under its new name by a later record.
 */
static void
rename_role(const Applying *applying, const RaftRecord *record)
{
	Oid			role = get_role_oid(record->name, true);
	Oid			other = get_role_oid(record->value, true);

	raft_assert(applying->governs);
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

/*
 * Drops the roles named in these records of kind RAFT_RECORD_DROP, and removes them from
 * raft.roles.  The bootstrap superuser and the role as which the members connect are kept.  A role
 * on which objects of this server still depend is only disabled: it loses its attributes, password,
 * memberships and settings.  It is dropped later, when it is unused (other_logs.c).
 *
 * If a record has a key, a role with another key is left alone.  It is a new role of the same name,
 * which the leader has already when it applies a transaction that spans groups.
 *
 * All roles are disabled before the first is dropped, since one of them may be the grantor of
 * another's membership, and could not be dropped while that membership exists.
 */
static void
drop_roles(const Applying *applying, const List *records)
{
	List	   *disabled = NIL;

	raft_assert(applying->governs || records == NIL);
	foreach_ptr(const RaftRecord, record, records)
	{
		const char *name = record->name;
		Oid			role = get_role_oid(name, true);

		raft_role_unlist(name);
		if (record->value[0] != '\0' && strcmp(raft_role_key(role, NULL), record->value) != 0)
			continue;
		if (role == BOOTSTRAP_SUPERUSERID)
			warn_kept(name, "It is the bootstrap superuser.");
		else if (is_member_role(applying, name))
			warn_kept(name, "The members of the Raft group connect as this role.");
		else if (OidIsValid(role))
		{
			raft_role_key_note_drop(raft_role_key(role, NULL));
			raft_store_disable_role(role);
			disabled = list_append_unique_oid(disabled, role);
		}
	}
	foreach_oid(role, disabled)
	{
		if (raft_unused_role_drop(role))
			continue;
		raft_unused_role_mark(role);
		ereport(LOG,
				(errmsg("disabled role \"%s\" on this server instead of dropping it",
						GetUserNameFromId(role, false)),
				 errdetail("The Raft group has dropped the role, but this server keeps it until its other databases no longer refer to it.")));
	}
}

/* Returns true if the records have a RAFT_RECORD_PLACEHOLDER_ROLE with the key of this role. */
static bool
has_placeholder_role(const List *records, Oid role)
{
	const char *key = raft_role_key(role, NULL);

	foreach_ptr(const RaftRecord, record, records)
	{
		if (record->kind == RAFT_RECORD_PLACEHOLDER_ROLE && strcmp(record->value, key) == 0)
			return true;
	}
	return false;
}

/*
 * Gives each role the name that the record with its key has, so that it keeps its objects in all
 * databases.  The names differ if a Raft snapshot has skipped a rename, or if the role was created
 * as a placeholder role.
 *
 * If a role of the group has that name but another key, the group has renamed or dropped it.  Unless
 * a later record has its key, we drop it.  A local role of that name is left to apply_role(), unless
 * the sender knows its key as that of another role, whose privileges it therefore has.
 */
static void
match_names(const Applying *applying, const List *records)
{
	List	   *displaced = NIL;

	foreach_ptr(const RaftRecord, record, of_kind(records, RAFT_RECORD_ROLE))
	{
		const char *name = record->name;
		Oid			role;
		Oid			other;
		MemoryContext context;

		if (name[0] == '\0' || IsReservedName(name) || is_member_role(applying, name))
			continue;
		context = raft_context_enter("raft_pg role");
		role = raft_role_find_or_reserve(record->value);
		other = get_role_oid(name, true);
		raft_context_leave(context);
		if (OidIsValid(other) && other != role &&
			(raft_role_is_listed(name, NULL) || raft_role_is_marked(other)))
		{
			raft_store_role_name(other, free_name(name));
			displaced = lappend_oid(displaced, other);
		}
		else if (OidIsValid(other) && other != role && has_placeholder_role(records, other))
			move_aside(other, name);
		if (OidIsValid(role) && other != role)
			rename_role(applying,
						raft_record_make(RAFT_RECORD_RENAME, GetUserNameFromId(role, false), name));
		displaced = list_delete_oid(displaced, role);
	}
	foreach_oid(role, displaced)
		drop_roles(applying,
				   list_make1(raft_record_make(RAFT_RECORD_DROP, GetUserNameFromId(role, false), "")));
}

/* --- roles --- */

/*
 * Modifies the received record of the role as which the members connect, so that raft_store_role()
 * keeps the role's current password on this server.  We do this because the other members may be
 * connecting here with a password that differs from the sender's.  The record is left alone if the
 * sending transaction has changed the password, if applying->takes_password is true, or if the role
 * has no password here.
 */
static void
keep_password(const Applying *applying, Oid role, RaftRecord *record)
{
	const char *own = raft_record_value(raft_describe_role_briefly(role, NULL), RAFT_RECORD_PASSWORD, "");

	foreach_ptr(RaftRecord, part, raft_record_parts(record, RAFT_RECORD_PASSWORD))
	{
		if (own[0] != '\0' && !applying->takes_password &&
			!raft_record_has(part, RAFT_OPTION_CHANGED))
			part->value = MemoryContextStrdup(GetMemoryChunkContext(part), own);
	}
}

/*
 * Returns true if the members could connect as a role with the attributes in this record.  That requires
 * LOGIN, and either SUPERUSER or REPLICATION.
 */
static bool
lets_members_in(const RaftRecord *record)
{
	return raft_record_has(record, RAFT_OPTION_LOGIN) &&
		(raft_record_has(record, RAFT_OPTION_SUPERUSER) ||
		 raft_record_has(record, RAFT_OPTION_REPLICATION));
}

/*
 * Returns true if the received record describes a superuser without LOGIN, while "role" is a
 * superuser of this server that can log in and is not replicated so far.  Storing the record would
 * lock out this server's administrator.
 *
 * That can happen if the leader has created a copy of this role without LOGIN, because replicated
 * objects refer to it.  A statement that alters the copy makes it a replicated role, which is then
 * sent to us.
 */
static bool
locks_out_administrator(Oid role, const RaftRecord *record)
{
	return raft_record_has(record, RAFT_OPTION_SUPERUSER) &&
		!raft_record_has(record, RAFT_OPTION_LOGIN) && superuser_arg(role) &&
		raft_record_has(raft_describe_role_briefly(role, NULL), RAFT_OPTION_LOGIN) &&
		!raft_role_is_listed(record->name, NULL);
}

/*
 * Creates or updates a role of the group with the attributes in the record, and lists it in
 * raft.roles.  Returns true if the caller should also store the role's remaining properties, such
 * as memberships and settings.
 *
 * For a predefined role, and for RAFT_NO_ROLE (PUBLIC and ALTER ROLE ALL), stores nothing, and returns true
 * unless the predefined role is missing here.  Leaves the role unchanged, warns and returns false if the
 * record would lock out the members or this server's administrator.  If the record has the bootstrap
 * superuser's name but does not have SUPERUSER, renames the bootstrap superuser and creates a new role.
 */
static bool
apply_role(const Applying *applying, RaftRecord *record)
{
	Oid			role = get_role_oid(record->name, true);

	raft_assert(applying->governs);
	if (record->name[0] == '\0' || IsReservedName(record->name))
		return record->name[0] == '\0' || OidIsValid(role);
	if (OidIsValid(role))
		raft_role_set_key(role, record->value);
	if (OidIsValid(role) && locks_out_administrator(role, record))
	{
		warn_kept(record->name, "It is a superuser of this server, and could no longer log in.");
		return false;
	}
	if (raft_record_needs_full(record) || (!OidIsValid(role) && raft_record_is_difference(record)))
		ereport(WARNING,
				(errmsg("role \"%s\" may have other memberships, privileges or settings on this server",
						record->name),
				 errhint("Execute ALTER ROLE without any options on the leader.")));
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

	/*
	 * The bootstrap superuser must stay a superuser.  If the group's role of the same name is not
	 * one, rename ours and create a separate role, or whoever can log in as the group's role would
	 * be a superuser here.
	 */
	if (role == BOOTSTRAP_SUPERUSERID && !raft_record_has(record, RAFT_OPTION_SUPERUSER))
	{
		move_aside(role, record->name);
		role = InvalidOid;
	}
	raft_assert(!OidIsValid(role) || !is_member_role(applying, record->name) ||
				lets_members_in(record));
	raft_store_role(role, record);
	return true;
}

/*
 * If this server does not have the role in the record, creates it with the record's attributes, but without
 * LOGIN or a password, so that replicated objects can refer to it.  Predefined roles and RAFT_NO_ROLE are
 * never created.  Returns true if a role was created.
 */
static bool
create_placeholder_role(const RaftRecord *record)
{
	RaftRecord *placeholder_role = raft_record_make(RAFT_RECORD_PLACEHOLDER_ROLE, record->name, record->value);

	if (record->name[0] == '\0' || IsReservedName(record->name) ||
		OidIsValid(raft_role_find_or_reserve(record->value)))
		return false;
	placeholder_role->name = free_name(record->name);
	placeholder_role->grantor = record->grantor;
	for (const char *option = record->options; *option != '\0'; option++)
		raft_record_set(placeholder_role, (RaftRecordOption) *option, *option != RAFT_OPTION_LOGIN);
	raft_store_role(InvalidOid, placeholder_role);
	return true;
}

/*
 * Creates or updates the roles in the records of kinds RAFT_RECORD_ROLE and RAFT_RECORD_PLACEHOLDER_ROLE.
 * For the latter kind, and for both unless applying->governs, only missing roles are created.
 * Memberships, settings and the like are stored in a second pass, since they can refer to other
 * new roles.
 */
static void
apply_roles(const Applying *applying, const List *records)
{
	List	   *taken = NIL;

	foreach_ptr(RaftRecord, record, records)
	{
		MemoryContext context;
		bool		is_taken;

		if (record->kind != RAFT_RECORD_ROLE && record->kind != RAFT_RECORD_PLACEHOLDER_ROLE)
			continue;
		context = raft_context_enter("raft_pg role");
		is_taken = record->kind == RAFT_RECORD_ROLE && applying->governs ?
			apply_role(applying, record) : create_placeholder_role(record);
		raft_context_leave(context);
		if (is_taken)
			taken = lappend(taken, record);
	}
	raft_store_role_parts(taken);

	/* The governing group may have dropped these roles already, and will not do so again. */
	foreach_ptr(const RaftRecord, record, taken)
	{
		if (!applying->governs && raft_roles_database() != MyDatabaseId)
			raft_unused_role_mark(raft_role_require(record->value));
	}
}

/* --- the database --- */

/*
 * Grants CONNECT on this database to the role as which the members connect, if that role does not have the
 * privilege.  The received ACL may not grant it, because the sender knows nothing of a role that only this
 * server has.
 */
static void
let_members_connect(const Applying *applying)
{
	Oid			role = applying->member_role == NULL ? InvalidOid :
		get_role_oid(applying->member_role, true);
	RaftRecord *database;
	RaftRecord *privilege;

	if (!OidIsValid(role) || raft_database_aclcheck(MyDatabaseId, role, ACL_CONNECT) == ACLCHECK_OK)
		return;
	database = raft_describe_database_briefly(MyDatabaseId, NULL);
	raft_record_add(database, RAFT_RECORD_DIFFERENCE, "", "");
	privilege = raft_record_add(database, RAFT_RECORD_PRIVILEGE, raft_role_key(role, NULL),
								psprintf("%u 0", (unsigned) ACL_CONNECT));
	privilege->grantor = database->name;
	raft_store_database(database);
}

/* --- entries and snapshots --- */

/*
 * Applies a list of received records about roles and the database.  First drops and renames roles
 * (only if applying->governs), then creates and updates roles, and then stores the properties of
 * the database and of tablespaces, which refer to roles.  Finally makes sure that the members' role
 * still has CONNECT on the database.
 */
static void
apply_records(const Applying *applying, const List *records)
{
	raft_other_logs_await(of_kind(records, RAFT_RECORD_LOG_INDEX));
	if (applying->governs)
	{
		drop_roles(applying, of_kind(records, RAFT_RECORD_DROP));
		foreach_ptr(RaftRecord, record, of_kind(records, RAFT_RECORD_RENAME))
			rename_role(applying, record);
		if (!applying->by_name)
			match_names(applying, records);
	}
	else if (is_from_governor(records))
		ereport(WARNING,
				(errmsg("the roles of this server do not follow the Raft group of this database"),
				 errdetail("The group of database \"%s\" governs them.",
						   get_database_name(raft_roles_database()))));
	apply_roles(applying, records);
	raft_role_oids_check(of_kind(records, RAFT_RECORD_ROLE_OID));
	foreach_ptr(RaftRecord, record, of_kind(records, RAFT_RECORD_DATABASE))
		raft_store_database(record);
	foreach_ptr(RaftRecord, record, of_kind(records, RAFT_RECORD_TABLESPACE))
	{
		if (applying->governs)
			raft_store_tablespace(record);
	}
	let_members_connect(applying);
}

void
raft_roles_apply(const List *records, RaftIndex index)
{
	Applying	applying = begin_applying(records, false);

	apply_records(&applying, records);
	if (!applying.governs)
		return;
	raft_roles_database_confirm();
	raft_other_logs_note_change(index != 0 ? index : raft_group_ready(raft_group_require()));
}

void
raft_roles_install(const List *records, bool takes_password, bool is_first)
{
	Applying	applying = begin_applying(records, takes_password);

	applying.by_name = is_first && list_length(raft_replicated_databases()) == 1;
	apply_records(&applying, records);
}

/* Comparator for bsearch(): compares a name with that of the RaftRecord in a ListCell. */
static int
compare_name(const void *name, const void *cell)
{
	return strcmp(name, ((const RaftRecord *) lfirst((const ListCell *) cell))->name);
}

void
raft_roles_install_drops(const List *records, bool is_first)
{
	Applying	applying = begin_applying(records, false);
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
