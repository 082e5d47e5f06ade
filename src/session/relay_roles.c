/*-------------------------------------------------------------------------
 *
 * relay_roles.c
 *	  Decides which roles are relayed, and makes changes of roles take effect at once for their logins.
 *
 * A follower authenticates a client against its own catalogs, which may be behind the leader's.
 * That must neither lock out a client that has just been given access, nor admit one that has just
 * lost it.
 *
 * PostgreSQL reads the role before it calls any hook, and a client does not authenticate twice, so
 * a login cannot wait for the applier.  Instead, the COMMIT that changes a role waits for the
 * followers.  That wait is bounded, so security does not rest on it: the leader also compares the
 * password and the memberships that the follower has used with its own (relay.c).
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "catalog/pg_auth_members.h"
#include "catalog/pg_authid.h"
#include "miscadmin.h"
#include "replication/ddl/role_statements.h"
#include "replication/roles/records.h"
#include "replication/walsender.h"
#include "replication/writeset/events.h"
#include "server/group/group.h"
#include "server/group/status.h"
#include "session/relay.h"
#include "util/after_commit.h"
#include "util/catalog_rows.h"
#include "util/privileges.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/catcache.h"
#include "utils/syscache.h"

/* Has the transaction that is committing changed roles, on a server that relays sessions? */
static bool must_await_followers = false;

/*
 * Returns a digest of the roles of which "user" is a member.  We hash their names, not their OIDs, since names are
 * what pg_hba.conf and pg_ident.conf refer to.
 */
char *
raft_memberships_digest(Oid user)
{
	List	   *roles = list_make1_oid(user);
	List	   *names = NIL;
	StringInfo	all;
	Datum		hash;

	foreach_oid(role, roles)	/* also visits the roles that the loop appends */
	{
		CatCList   *grants = SearchSysCacheList1(AUTHMEMMEMROLE, ObjectIdGetDatum(role));
		const char *name = GetUserNameFromId(role, true);

		for (int i = 0; i < grants->n_members; i++)
		{
			HeapTuple	grant = &grants->members[i]->tuple;

			roles = list_append_unique_oid(roles, RAFT_FORM(pg_auth_members, grant)->roleid);
		}
		ReleaseSysCacheList(grants);
		if (name != NULL)
			names = lappend(names, raft_record_make(RAFT_RECORD_ROLE, name, ""));
	}
	raft_records_sort(names);
	all = raft_records_encode(names);
	hash = DirectFunctionCall1(sha256_bytea,
							   PointerGetDatum(cstring_to_text_with_len(all->data, all->len)));
	return TextDatumGetCString(DirectFunctionCall2(binary_encode, hash, CStringGetTextDatum("hex")));
}

/*
 * Returns true if this node leads, and a follower that can be expected to apply the entry at
 * "index" soon has not reported that yet.  If an earlier wait has timed out, we ignore the followers that have not
 * yet reached the log index of that wait.  Otherwise each statement of a script would wait for it again.
 */
static bool
expects_follower(RaftGroup *group, RaftIndex index)
{
	RaftGroupStatus status;

	raft_group_get_status(group, &status);
	for (int i = 0; i < status.n_peers && status.role == RAFT_LEADER; i++)
	{
		const RaftPeerStatus *peer = &status.peers[i];

		if (peer->applied < index && peer->applied >= raft_group_roles_overdue(group) &&
			(peer->flags & RAFT_MEMBER_WITNESS) == 0 && peer->state != RAFT_SNAPSHOT &&
			peer->health < RAFT_UNAVAILABLE && raft_now() < peer->contact + raft_election_timeout())
			return true;
	}
	return false;
}

void
raft_relay_roles_xact_event(XactEvent event)
{
	if (event != XACT_EVENT_COMMIT)
		must_await_followers = event == XACT_EVENT_PRE_COMMIT && raft_relays_some_role() &&
			raft_roles_are_changed();
}

/* Waits until the followers of the database's group have applied what is visible here. */
static void
await_followers(Oid database)
{
	RaftGroup  *group = raft_group_find(database);
	RaftTime	deadline;
	RaftIndex	index;

	if (group == NULL)
		return;
	deadline = raft_deadline_in(raft_relay_timeout_ms);
	index = raft_group_visible(group);
	while (raft_now() < deadline && expects_follower(group, index) &&
		   raft_sleep_after_commit(&group->status_cv, raft_heartbeat_interval_ms,
								   RAFT_COMMIT_WAIT_ROLES))
		;
	ConditionVariableCancelSleep();
	if (raft_now() >= deadline)
		raft_group_set_roles_overdue(group, index);
}

/*
 * After a commit that has changed roles, waits until the followers have applied it.  CommitTransaction() holds
 * interrupts, so a cancel merely ends the wait.
 */
void
raft_relay_await_followers(const List *other_databases)
{
	if (!must_await_followers)
		return;
	must_await_followers = false;
	await_followers(MyDatabaseId);
	foreach_oid(database, other_databases)
		await_followers(database);
}

/* Returns true if the settings allow some role to have failover slots. */
static bool
may_have_consumers(void)
{
	return raft_replication_roles[0] != '\0' && raft_keeps_events();
}

bool
raft_relays_some_role(void)
{
	return raft_relay_roles[0] != '\0' || may_have_consumers();
}

/*
 * Returns true if the current connection, as this role, is to be relayed to the leader.  In raft_pg.relay_roles,
 * "*" stands for all roles but those that administer, back up or monitor a particular server.
 *
 * We also relay the roles in raft_pg.replication_roles.  The consumer of a failover slot needs the leader for its
 * queries too, since it combines their results with its stream.  But the ordinary sessions of a superuser or a
 * member of pg_monitor stay here, because such a role may want to watch each node.
 */
bool
raft_role_is_relayed(Oid role)
{
	bool		monitors;

	if (!raft_relays_some_role() || !OidIsValid(role))
		return false;
	monitors = is_member_of_role(role, ROLE_PG_MONITOR);
	if (may_have_consumers() && (superuser_arg(role) || has_rolreplication(role)) &&
		(am_walsender ? am_db_walsender : !monitors) &&
		raft_setting_lists_role(raft_replication_roles, role, false))
		return true;
	return !am_walsender &&
		raft_setting_lists_role(raft_relay_roles, role, !has_rolreplication(role) && !monitors);
}
