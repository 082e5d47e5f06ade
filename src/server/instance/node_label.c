/*-------------------------------------------------------------------------
 *
 * node_label.c
 *	  The security label that marks a database as having a node, for the launcher and for logins.
 *
 * The label is a security label of the database, in the shared catalog pg_shseclabel.  The launcher
 * can read it without being connected to a database, DROP DATABASE removes it, and CREATE DATABASE
 * ... TEMPLATE does not copy it.  An example is "autostart 16384/7301234567890123456 alone rank=1".
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xlog.h"
#include "catalog/pg_database.h"
#include "catalog/pg_shseclabel.h"
#include "commands/dbcommands.h"
#include "commands/seclabel.h"
#include "miscadmin.h"
#include "server/group/shared.h"
#include "server/group/status.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/instance/startstop.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

#define LABEL_PROVIDER	"raft_pg"

/*
 * The security label of a database that has a node begins with one of these words, which says
 * whether the launcher starts the node.  The database's identity follows (see format_label()).
 */
#define LABEL_AUTOSTART "autostart"
#define LABEL_STOPPED	"stopped"

/*
 * The label begins with this word instead if the database has no node yet, and the starter worker is to begin a
 * group with it.
 */
#define LABEL_ADOPT		"adopt"

/*
 * A database's security label contains this if the group has no other member.  DROP DATABASE needs
 * to know that, and cannot look into the database.
 */
#define LABEL_ALONE		" alone"

/*
 * The security label of a replicated database contains this and a number, its rank.  The group with
 * the lowest rank is the one that replicates the server's roles.  Ranks are given out from 1 in the
 * order of the first starts; a database gets CONFIRMED_RANK when its group first sends or receives
 * roles.
 */
#define LABEL_RANK		" rank="
#define CONFIRMED_RANK	0
#define NO_RANK			(-1)

/*
 * A database's security label contains this while a database is being adopted and its transactions
 * commit without the log.  A login needs to know that, and cannot read raft.node.
 */
#define LABEL_PREPARING	" preparing"

/*
 * A database's security label contains this from raft_join() until the first Raft snapshot is installed, to keep
 * clients out.
 */
#define LABEL_EMPTY		" empty"

/* --- the label --- */

/* Returns the database's security label of provider raft_pg, or NULL. */
static char *
get_label(Oid database)
{
	ObjectAddress address;

	ObjectAddressSet(address, DatabaseRelationId, database);
	return GetSecurityLabel(&address, LABEL_PROVIDER);
}

/*
 * Returns the number after LABEL_RANK in a database's security label, or NO_RANK if there is none
 * or the label is NULL.  The database with the lowest rank replicates the server's roles.
 */
static int
rank_in(const char *label)
{
	const char *rank = label == NULL ? NULL : strstr(label, LABEL_RANK);

	return rank == NULL ? NO_RANK : atoi(rank + strlen(LABEL_RANK));
}

/*
 * Stores a database's security label of provider raft_pg, or removes it if "label" is NULL.  The
 * rank, which decides which group replicates the server's roles, is appended unless it is NO_RANK.
 */
static void
set_ranked_label(Oid database, const char *label, int rank)
{
	ObjectAddress address;

	if (label != NULL && rank != NO_RANK)
		label = psprintf("%s" LABEL_RANK "%d", label, rank);
	ObjectAddressSet(address, DatabaseRelationId, database);
	SetSecurityLabel(&address, LABEL_PROVIDER, label);
	CommandCounterIncrement();
	raft_startstop_at_commit(RAFT_GROUP_CHANGE_LABEL, database);
}

/* Replaces a database's security label, but keeps the old label's LABEL_RANK part. */
static void
set_label(Oid database, const char *label)
{
	set_ranked_label(database, label, rank_in(get_label(database)));
}

/*
 * Returns the text of a database's security label: "word", the database's identity, and LABEL_ALONE
 * if is_alone is set.  The identity consists of the database's OID and the system identifier.  It
 * distinguishes this database from the one whose label pg_upgrade has copied.
 */
static char *
format_label(const char *word, Oid database, bool is_alone)
{
	return psprintf("%s %u/%llu%s", word, database, (unsigned long long) GetSystemIdentifier(),
					is_alone ? LABEL_ALONE : "");
}

/* Returns true if the label begins with "word", followed by a space or by nothing. */
static bool
label_has_word(const char *label, const char *word)
{
	size_t		length = strlen(word);

	return strncmp(label, word, length) == 0 && (label[length] == '\0' || label[length] == ' ');
}

/*
 * Sets the current database's security label to "word" and the database's identity.  Adds
 * LABEL_ALONE if is_alone is set, and LABEL_PREPARING during the first stage of an adoption.  Keeps
 * LABEL_EMPTY.
 */
static void
set_own_label(const char *word, bool is_alone)
{
	set_label(MyDatabaseId,
			  psprintf("%s%s%s", format_label(word, MyDatabaseId, is_alone),
					   raft_database_is_empty(MyDatabaseId) ? LABEL_EMPTY : "",
					   raft_adoption_stage() == RAFT_ADOPTION_PREPARING ? LABEL_PREPARING : ""));
}

void
raft_autostart_set(bool is_alone)
{
	set_own_label(LABEL_AUTOSTART, is_alone);
}

void
raft_group_restart_at_commit(Oid database)
{
	char	   *label;
	const char *identity;

	raft_group_stop_for_drop(database);
	InvalidateCatalogSnapshot();
	if ((label = get_label(database)) == NULL)
		return;

	/* Keep what follows the identity, including the rank. */
	identity = label + strcspn(label, "/");
	set_ranked_label(database, psprintf("%s%s", format_label(LABEL_AUTOSTART, database, false),
										identity + strcspn(identity, " ")), NO_RANK);
	raft_startstop_at_commit(RAFT_GROUP_CHANGE_START, database);
}

void
raft_autostart_stop(void)
{
	set_own_label(LABEL_STOPPED, raft_database_is_alone(MyDatabaseId));
}

void
raft_fail_other_groups(const char *error)
{
	List	   *databases = list_delete_oid(raft_replicated_databases(), MyDatabaseId);

	foreach_oid(database, databases)
	{
		RaftGroup  *group = raft_group_find(database);

		set_label(database, format_label(LABEL_STOPPED, database, raft_database_is_alone(database)));
		if (group == NULL)
			continue;
		LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
		(void) raft_group_event(group, RAFT_GROUP_EVENT_GAVE_UP);
		LWLockRelease(raft_shared->lock);
		raft_group_set_error(group, error, NULL);
	}
}

void
raft_autostart_clear(Oid database)
{
	set_label(database, NULL);
	raft_database_set_label(database, RAFT_DATABASE_NONE, 0);
}

void
raft_database_begin_drop(Oid database)
{
	int64		id = raft_database_label(database).id;

	if (id == 0)
		return;					/* raft_leave() has removed the label already */
	raft_database_set_label(database, RAFT_DATABASE_DROPPING, id);
	if (raft_database_has_label(database))
		set_label(database, format_label(LABEL_STOPPED, database, false));
	raft_startstop_at_commit(RAFT_GROUP_CHANGE_STOP, database);
}

bool
raft_database_awaits_drop(Oid database)
{
	bool		is_dropping = raft_database_label(database).state == RAFT_DATABASE_DROPPING;
	char	   *label = get_label(database);

	return is_dropping && (label == NULL || label_has_word(label, LABEL_STOPPED)) &&
		raft_group_find(database) == NULL;
}

void
raft_autostart_adopt(Oid database)
{
	set_ranked_label(database, psprintf("%s" LABEL_PREPARING, format_label(LABEL_ADOPT, database, true)),
					 NO_RANK);
}

bool
raft_database_awaits_adoption(Oid database)
{
	char	   *label = get_label(database);

	return label != NULL && label_has_word(label, format_label(LABEL_ADOPT, database, false));
}

bool
raft_starts_from_settings(Oid database)
{
	return raft_node_name[0] != '\0' && (raft_database_is_listed(get_database_name(database)) ||
										 (raft_replicates_server() && raft_database_label(database).id != 0));
}

bool
raft_database_has_label(Oid database)
{
	return get_label(database) != NULL;
}

bool
raft_database_label_is_current(Oid database)
{
	char	   *label = get_label(database);

	return label != NULL && (label_has_word(label, format_label(LABEL_AUTOSTART, database, false)) ||
							 label_has_word(label, format_label(LABEL_STOPPED, database, false)));
}

/*
 * Returns true if the database's security label says that it has a node.  After pg_upgrade the label still has the
 * old server's system identifier.  We accept it all the same, since the roles and data are the group's, but not
 * while pg_upgrade is still restoring them.
 */
bool
raft_database_is_member(Oid database)
{
	char	   *label;

	if (IsBinaryUpgrade)
		return raft_database_label_is_current(database);
	label = get_label(database);
	return label != NULL && (label_has_word(label, LABEL_AUTOSTART) || label_has_word(label, LABEL_STOPPED));
}

static bool
is_labeled_alone(Oid database)
{
	char	   *label = get_label(database);

	return label != NULL && strstr(label, LABEL_ALONE) != NULL;
}

bool
raft_database_is_stopped(Oid database)
{
	char	   *label = get_label(database);

	return label != NULL && label_has_word(label, LABEL_STOPPED);
}

/*
 * Returns true if the database's node is known to be the only member of its group.  If the node is
 * running, its configuration must list only this node, and must either be committed or agree with
 * LABEL_ALONE in the database's security label.  If the node is not running, the label alone
 * decides.  The label is updated at once when the group grows, but after the group has shrunk only
 * when the node is stopped.
 */
bool
raft_database_is_alone(Oid database)
{
	RaftGroup  *group = raft_group_find(database);
	RaftGroupConfig *config = palloc0(sizeof(RaftGroupConfig));
	RaftGroupMember *members;

	if (group != NULL)
		raft_published_read(&group->config, config);
	if (config->size == 0)
		return is_labeled_alone(database);
	return raft_group_decode_members(config->data, config->size, &members) == 1 &&
		members[0].id == group->node_id &&
		(config->index <= pg_atomic_read_u64(&group->ready) || is_labeled_alone(database));
}

bool
raft_database_is_preparing(Oid database, bool *is_alone)
{
	char	   *label = get_label(database);

	*is_alone = label != NULL && strstr(label, LABEL_ALONE) != NULL;
	return label != NULL && strstr(label, LABEL_PREPARING) != NULL;
}

void
raft_autostart_note_adoption(void)
{
	char	   *label = get_label(MyDatabaseId);

	if (label != NULL)
		set_own_label(label_has_word(label, LABEL_STOPPED) ? LABEL_STOPPED : LABEL_AUTOSTART,
					  is_labeled_alone(MyDatabaseId));
}

bool
raft_database_is_empty(Oid database)
{
	char	   *label = get_label(database);

	return label != NULL && strstr(label, LABEL_EMPTY) != NULL && raft_database_is_member(database);
}

/*
 * Adds LABEL_EMPTY to the current database's label, or removes it.  A node that joins is neither alone
 * nor being adopted, so the label has no other parts to keep.
 */
void
raft_autostart_note_empty(bool is_empty)
{
	const char *word;

	if (is_empty == raft_database_is_empty(MyDatabaseId))
		return;
	raft_node_row_lock();
	InvalidateCatalogSnapshot();
	if (!raft_database_is_member(MyDatabaseId))
		return;
	word = label_has_word(get_label(MyDatabaseId), LABEL_STOPPED) ? LABEL_STOPPED : LABEL_AUTOSTART;
	set_label(MyDatabaseId,
			  psprintf("%s%s", format_label(word, MyDatabaseId, false), is_empty ? LABEL_EMPTY : ""));
}

void
raft_autostart_note_joiner(void)
{
	if (!is_labeled_alone(MyDatabaseId))
		return;
	raft_node_row_lock();
	if (is_labeled_alone(MyDatabaseId))
		raft_autostart_set(false);
}

/*
 * Refuses SECURITY LABEL FOR raft_pg, except in pg_upgrade.  A database's owner may label it, and the
 * label decides which group replicates the roles.  raft_restore_utility() skips the statement of a dump.
 */
static void
check_relabel(const ObjectAddress *object, const char *label)
{
	if (IsBinaryUpgrade)
		return;

	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("security labels of provider \"%s\" cannot be set directly", LABEL_PROVIDER),
			 errhint("Use raft_start() and raft_stop().")));
}

/*
 * Starts a database's group if its label says so, unless it is in shared memory already.  A stopped
 * node also starts after pg_upgrade, though only to fail as a clone: on the way it replaces
 * pg_is_in_recovery() again, which pg_upgrade has not copied (raft_builtins_after_upgrade()).
 */
static void
autostart_group(Oid database)
{
	bool		starts = raft_database_is_member(database) &&
		(!raft_database_is_stopped(database) ||
		 (!raft_database_label_is_current(database) && !raft_database_awaits_drop(database)));

	if (starts && !raft_group_has_slot(database) && !raft_group_take(database))
		ereport(LOG,
				(errmsg("could not start the Raft group of database \"%s\": \"raft_pg.max_groups\" (%d) groups are running",
						get_database_name(database), raft_max_groups)));
}

/*
 * Starts the groups of all databases whose labels say "autostart".  We begin with the group that replicates the
 * roles, which must not be left out if there is no room for all groups.
 */
void
raft_autostart_scan(void)
{
	autostart_group(raft_roles_database());
	foreach_tuple(tuple, raft_catalog_all(DatabaseRelationId, NULL))
		autostart_group(RAFT_FORM(pg_database, tuple)->oid);
}

/* --- which group replicates the roles --- */

/*
 * Returns the rank in a database's security label, or NO_RANK if the database has no node or is not
 * replicated.  The database with the lowest rank replicates the server's roles.
 */
static int
rank_of(Oid database)
{
	return raft_database_is_member(database) ? rank_in(get_label(database)) : NO_RANK;
}

bool
raft_database_is_replicated(Oid database)
{
	return rank_of(database) != NO_RANK;
}

List *
raft_replicated_databases(void)
{
	List	   *databases = NIL;

	foreach_tuple(tuple, raft_catalog_all(SharedSecLabelRelationId, NULL))
	{
		Form_pg_shseclabel form = RAFT_FORM(pg_shseclabel, tuple);

		if (form->classoid == DatabaseRelationId && raft_database_is_replicated(form->objoid))
			databases = list_append_unique_oid(databases, form->objoid);
	}
	return databases;
}

/*
 * Returns the database whose security label has the lowest rank, and whose group therefore
 * replicates the server's roles; InvalidOid if no database has a rank.  Stores the highest rank in
 * use in *highest.
 */
static Oid
find_ranks(int *highest)
{
	Oid			first = InvalidOid;
	int			lowest = INT_MAX;

	*highest = CONFIRMED_RANK;
	foreach_tuple(tuple, raft_catalog_all(SharedSecLabelRelationId, NULL))
	{
		Form_pg_shseclabel form = (Form_pg_shseclabel) GETSTRUCT(tuple);
		int			rank = form->classoid == DatabaseRelationId ? rank_of(form->objoid) : NO_RANK;

		*highest = Max(*highest, rank);
		if (rank != NO_RANK && (rank < lowest || (rank == lowest && form->objoid < first)))
		{
			lowest = rank;
			first = form->objoid;
		}
	}
	return first;
}

/*
 * Replaces the number after LABEL_RANK in the current database's security label, which must exist.
 * NO_RANK removes that part of the label.
 */
static void
set_own_rank(int rank)
{
	char	   *label = get_label(MyDatabaseId);
	char	   *old = strstr(label, LABEL_RANK);

	if (old != NULL)
		*old = '\0';
	set_ranked_label(MyDatabaseId, label, rank);
}

void
raft_autostart_note_replicated(bool is_replicated)
{
	int			highest;

	set_own_rank(NO_RANK);		/* drop the rank of an earlier node, if its label has remained */
	(void) find_ranks(&highest);
	if (is_replicated)
		set_own_rank(highest + 1);
}

Oid
raft_roles_database(void)
{
	Oid			likely = raft_shared == NULL ? InvalidOid : raft_shared->roles_database;
	int			highest;

	/*
	 * Each login calls this, so avoid reading all labels.  Only one database can have
	 * CONFIRMED_RANK.
	 */
	if (OidIsValid(likely) && rank_of(likely) == CONFIRMED_RANK)
		return likely;
	return find_ranks(&highest);
}

bool
raft_roles_database_is_open(void)
{
	Oid			database = raft_roles_database();

	return database == MyDatabaseId || rank_of(database) != CONFIRMED_RANK;
}

void
raft_roles_database_confirm(void)
{
	if (rank_of(MyDatabaseId) == CONFIRMED_RANK)
		return;
	LockSharedObject(SharedSecLabelRelationId, InvalidOid, 0, ExclusiveLock);
	raft_node_row_lock();
	if (!raft_roles_database_is_open())
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("another Raft group has just begun to govern the roles of this server")));
	set_own_rank(CONFIRMED_RANK);
}

/* --- the provider of security labels --- */

/*
 * Registers raft_pg as a provider of security labels if the statement names it.  We must not do
 * that earlier: SECURITY LABEL may leave out its provider only while just one is loaded, so
 * registering would break such statements for another provider.
 */
void
raft_node_label_note_statement(const Node *statement)
{
	static bool is_registered = false;
	const char *provider =
		IsA(statement, SecLabelStmt) ? ((const SecLabelStmt *) statement)->provider : NULL;

	if (is_registered || provider == NULL || strcmp(provider, LABEL_PROVIDER) != 0)
		return;
	register_label_provider(LABEL_PROVIDER, check_relabel);
	is_registered = true;
}
