/*-------------------------------------------------------------------------
 *
 * login.c
 *	  Runs when a session starts, and makes sure that other members can connect even if clients try
 *	  to use all connections.
 *
 * A member's session is an ordinary backend.  We give the server more backends than max_connections
 * says, keep all clients, superusers too, to the configured number, and exempt members from the
 * limits that PostgreSQL checks, including ALLOW_CONNECTIONS.  WAL senders have slots of their own, but
 * max_wal_senders may be 0 or used up by others.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

/* Avoid needing GSSAPI's headers: struct Port has the same layout without ENABLE_GSS. */
#undef ENABLE_GSS

#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "catalog/pg_namespace.h"
#include "commands/extension.h"
#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "replication/walsender.h"
#include "server/group/shared.h"
#include "server/instance/database_label.h"
#include "server/instance/priority.h"
#include "server/net/callers.h"
#include "server/net/link.h"
#include "server/net/peer.h"
#include "server/net/proof.h"
#include "storage/ipc.h"
#include "util/catalog_rows.h"
#include "util/catch_errors.h"
#include "util/forced_settings.h"
#include "util/pg_private.h"
#include "utils/acl.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"

/*
 * Number of connections that each group gets in addition to one for each peer's stream.  Sending a
 * Raft snapshot to another member takes this many.
 */
#define SPARE_CONNECTIONS	3

/* The value of max_connections as it is configured; MaxConnections includes those of members. */
static int	max_clients;

/*
 * Settings that are forced in the sessions that other members open on this server.
 *
 * Event triggers are off because a login trigger (PostgreSQL 17) may write a replicated table.
 * Only the leader can do that, so no stream to a follower could ever be opened.
 * raft_pg.wait_timeout is forced here but not in the node worker, where it says how long clients
 * wait for room in the logs.  Parameters are not logged, because they are secrets (RaftAnswer.secret).
 */
static const RaftSetting member_settings[] = {
	{"event_triggers", "off"}, {"raft_pg.wait_timeout", "30s"},
	{"log_parameter_max_length", "0"}, {"log_parameter_max_length_on_error", "0"}, {NULL}
};

bool
raft_login_claims_member(const Port *port)
{
	return port->application_name != NULL &&
		strncmp(port->application_name, RAFT_APPLICATION_NAME, strlen(RAFT_APPLICATION_NAME)) == 0;
}

/*
 * Returns true if a session's application_name says that it comes from another member, and its role
 * can be that of the members.  No other role may escape the connection limits by posing as one.
 */
bool
raft_login_is_member(const Port *port)
{
	Oid			role = get_role_oid(port->user_name, true);

	return raft_login_claims_member(port) && OidIsValid(role) &&
		raft_may_be_member_role(role, raft_find_database(port->database_name));
}

void
raft_login_add_connections(void)
{
	raft_detach_setting("max_connections", &max_clients);
	MaxConnections += raft_max_groups * (raft_max_members - 1 + SPARE_CONNECTIONS);
}

/* on_shmem_exit() callback that undoes count_client(). */
static void
forget_client(int code, Datum arg)
{
	pg_atomic_fetch_sub_u32(&raft_shared->n_clients, 1);
}

/*
 * Counts a client's new session, and ends it with FATAL where InitProcess() or InitPostgres() would
 * on a server that had only the configured number of connections, and no members.
 */
static void
count_client(Oid role)
{
	int			n_free;

	on_shmem_exit(forget_client, (Datum) 0);
	n_free = max_clients - (int) pg_atomic_add_fetch_u32(&raft_shared->n_clients, 1);
	if (n_free < (superuser_arg(role) ? 0 : raft_connections_denied_to(role)))
		ereport(FATAL,
				(errcode(ERRCODE_TOO_MANY_CONNECTIONS),
				 n_free < 0 ? errmsg("sorry, too many clients already") :
				 errmsg("remaining connection slots are reserved"),
				 errhint("You might need to increase \"max_connections\".")));
}

/*
 * Raises FATAL if pg_hba.conf would reject this member in a database that none of its lines names.
 *
 * raft_check() logs in to template1 to learn whether members could join a new database, so a line for
 * template1 alone must not satisfy it.  We cannot ask later, since PostgresMain() frees the rules.
 */
static void
check_admitted_everywhere(const Port *port)
{
	Port		other = *port;

	other.database_name = "";
	hba_getauthmethod(&other);
	if (other.hba->auth_method == uaReject || other.hba->auth_method == uaImplicitReject)
		ereport(FATAL,
				(errcode(ERRCODE_INVALID_AUTHORIZATION_SPECIFICATION),
				 errmsg("pg_hba.conf does not admit host \"%s\", user \"%s\" to all databases",
						port->remote_host, port->user_name)));
}

/* True once raft_login_check_schema() has raised its error, which the operator must see. */
static bool has_refused_schema = false;

bool
raft_database_may_be_missing(const char *name)
{
	return raft_replicates_server() && name != NULL && strcmp(name, RAFT_MAIN_DATABASE) != 0;
}

/*
 * For emit_log_hook: keeps an error out of the server log if it only means that another member has called too
 * early.  An error can be raised while an LWLock is held, so we must not take one here.
 */
void
raft_login_filter_log(ErrorData *edata)
{
	RaftGroup  *group;

	if (edata->elevel < ERROR || MyProcPort == NULL || !raft_login_claims_member(MyProcPort))
		return;
	group = OidIsValid(MyDatabaseId) ? raft_group_find_unlocked(MyDatabaseId) : NULL;
	if (edata->sqlerrcode == ERRCODE_CANNOT_CONNECT_NOW ||
		(edata->sqlerrcode == ERRCODE_UNDEFINED_DATABASE &&
		 raft_database_may_be_missing(MyProcPort->database_name)) ||
		(edata->sqlerrcode == ERRCODE_UNDEFINED_SCHEMA && group == NULL && !has_refused_schema) ||
		(edata->sqlerrcode == ERRCODE_ADMIN_SHUTDOWN &&
		 (group == NULL || group->state == RAFT_GROUP_STARTING || group->state == RAFT_GROUP_STOPPING)))
		edata->output_to_server = false;
}

/*
 * Waits until InitPostgres() could lock a member's database, or raises FATAL 57P03 after
 * raft_pg.connect_timeout.
 *
 * A copy of the database keeps logins out, and so does a transaction that has renamed it, for as long as
 * the database's owner likes.  By then the member has given up and connected again, so without a timeout
 * its abandoned backends would use up all connections.
 */
static void
await_unlocked(const Port *port)
{
	Oid			database = raft_find_database(port->database_name);
	RaftGroup  *group = OidIsValid(database) ? raft_group_find(database) : NULL;
	LOCKTAG		tag;

	if (group == NULL)
		return;
	SET_LOCKTAG_OBJECT(tag, InvalidOid, DatabaseRelationId, database, 0);
	if (!raft_lock_within(&tag, RowExclusiveLock, 0))
	{
		/*
		 * This lock is no reason to move the leaders of the server's other groups (see
		 * cannot_lead() in instance/priority.c), so say for how long it explains missing streams.
		 * Allow for this attempt, the member's pause before the next one, and an election.
		 */
		if (raft_group_role(raft_main_group(group)) == RAFT_LEADER)
			raft_group_set_locked_until(group, raft_deadline_in(raft_connect_timeout_ms + RAFT_LINK_MAX_BACKOFF_MS) +
										3 * raft_election_timeout());
		if (!raft_lock_within(&tag, RowExclusiveLock, raft_connect_timeout_ms))
			ereport(FATAL,
					(errcode(ERRCODE_CANNOT_CONNECT_NOW),
					 errmsg("database \"%s\" is being copied, dropped or renamed on this server",
							port->database_name)));
	}

	/* The name may belong to another database by now, so leave the locking to InitPostgres(). */
	(void) LockRelease(&tag, RowExclusiveLock, false);
}

/*
 * Returns the OID of the database for a login if that has ALLOW_CONNECTIONS false, or else InvalidOid.
 *
 * We cannot read a TOAST table before the session has a database.  So we pass over a row that needs one,
 * which raft_check_member_roles() does not allow for a replicated database.
 */
static Oid
find_closed_database(const Port *port)
{
	foreach_tuple(row, raft_database_rows(raft_find_database(port->database_name)))
	{
		Form_pg_database form = RAFT_FORM(pg_database, row);

		if (!form->datallowconn && form->oid != Template0DbOid && !HeapTupleHasExternal(row))
			return form->oid;
	}
	return InvalidOid;
}

void
raft_login_authenticated(const Port *port)
{
	Oid			role = get_role_oid(port->user_name, true);

	if (am_walsender || !OidIsValid(role))
		return;
	if (!raft_login_is_member(port))
	{
		count_client(role);
		return;
	}
	if (strcmp(port->database_name, "template1") == 0)
		check_admitted_everywhere(port);
	await_unlocked(port);
	raft_skip_connection_limits(find_closed_database(port));
	raft_hide_database();

	/*
	 * Force the settings that a member's session needs.  Use PGC_S_SESSION and not PGC_S_OVERRIDE,
	 * so that raft_check() can still see and compare the configured values.
	 */
	raft_force_settings(raft_unrestricted_settings, PGC_S_SESSION);
	raft_force_settings(raft_standard_sql_settings, PGC_S_SESSION);
	raft_force_settings(member_settings, PGC_S_SESSION);
}

/*
 * Checks that another member has logged in to the database that it meant.
 *
 * A member asks for a database by the name that it has on the member's own server, which is wrong while only one
 * of the two servers has carried out a rename.  The member could then remove a node of another group, or join
 * that.  A stream needs no such check, since it names its group.  We also check here that the member belongs to
 * our group at all.
 *
 * InitPostgres() commits after it has locked the database and applied the client's options.
 */
void
raft_login_check_database(XactEvent event)
{
	const char *option;
	int64		meant;
	int64		found;

	if (event != XACT_EVENT_PRE_COMMIT || !IsInitProcessingMode() || !OidIsValid(MyDatabaseId) ||
		(option = GetConfigOption(RAFT_DATABASE_ID_OPTION, true, false)) == NULL)
		return;
	if (raft_accept_proof(MyDatabaseId))
		raft_note_proof();
	meant = strtoi64(option, NULL, 10);
	found = meant != 0 ? raft_database_label(MyDatabaseId).id : 0;
	if (found != 0 && found != meant)
		ereport(FATAL,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("another database has this name on this server"),
				 errhint("A server has yet to repeat a rename or a drop.  Try again.")));
}

/*
 * Refuses another member's query that uses a schema other than pg_catalog in a database without our extension.
 *
 * Members also query databases that have no node yet, whose owner could have created a schema "raft" with
 * functions of its own.  These would run as the members' role, which can read all passwords.  We recognize a
 * member by the setting application_name, not by the Port, because in a relayed session the setting is the
 * client's.
 */
void
raft_login_check_schema(Oid schema)
{
	if (schema != PG_CATALOG_NAMESPACE &&
		strncmp(application_name, RAFT_APPLICATION_NAME, strlen(RAFT_APPLICATION_NAME)) == 0 &&
		!OidIsValid(get_extension_oid(RAFT_EXTENSION, true)))
	{
		has_refused_schema = true;
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_SCHEMA),
				 errmsg("schema \"%s\" does not belong to extension %s", get_namespace_name(schema),
						RAFT_EXTENSION)));
	}
}
