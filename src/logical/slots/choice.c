/*-------------------------------------------------------------------------
 *
 * choice.c
 *	  Decides whether an operation concerns a failover slot, or an ordinary slot of this server.
 *
 * A replication role knows only failover slots.  Other roles can use both kinds, since a server
 * may have slots from before it was adopted or updated, or from when it was a follower.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/slots/internal.h"

#include "common/ip.h"
#include "miscadmin.h"
#include "replication/walsender.h"
#include "utils/backend_status.h"

/* The kinds of slots that a subscriber may be reading. */
#define ORDINARY	1
#define FAILOVER	2

/* Returns true for a name from ReplicationSlotNameForTablesync(). */
static bool
is_table_copy(const char *name)
{
	int			length = 0;

	(void) sscanf(name, "pg_%*[0-9]_sync_%*[0-9]_%*[0-9]%n", &length);
	return length > 0 && name[length] == '\0';
}

/* Returns true if a subscription could stream this slot from this node. */
static bool
is_for_subscription(const RaftLocalSlot *slot)
{
	const RaftFailoverSlot *failover_slot;

	if (is_table_copy(NameStr(slot->name)))
		return false;
	if (!slot->is_for_failover_slot)
		return slot->is_for_subscriber;
	return raft_group_role(raft_group_require()) == RAFT_LEADER &&
		(failover_slot = raft_failover_slot_find(NameStr(slot->name))) != NULL &&
		strcmp(NameStr(failover_slot->plugin), "pgoutput") == 0;
}

/* Returns the role and the client's host of a WAL sender, or "" for any other process. */
static const char *
describe_client(pid_t pid)
{
	for (int i = pgstat_fetch_stat_numbackends(); i > 0; i--)
	{
		const PgBackendStatus *status = &raft_backend_status(i)->backendStatus;
		char		host[NI_MAXHOST] = "";

		if (status->st_procpid != pid || status->st_backendType != B_WAL_SENDER)
			continue;
		(void) pg_getnameinfo_all(&status->st_clientaddr.addr, status->st_clientaddr.salen, host,
								  sizeof(host), NULL, 0, NI_NUMERICHOST);
		return psprintf("%u %s", status->st_userid, host);
	}
	return "";
}

/*
 * Returns the kinds of slots that the subscription may have for which this session copies a table.
 *
 * A subscriber compares the LSNs of the two slots.  If only the copy had positions, it would skip
 * all later changes of the table; in the opposite case, the copy would never end.  It does not say
 * which slot is its subscription's, but is streaming that with the same connection string, unless
 * that stream has just ended.
 */
static int
find_subscription(void)
{
	int			of_role = 0;
	int			of_host = 0;
	int			idle = 0;
	const char *own;

	pgstat_clear_backend_activity_snapshot();
	own = describe_client(MyProcPid);
	foreach_ptr(const RaftLocalSlot, slot, raft_logical_slots())
	{
		const char *other = slot->pid != MyProcPid ? describe_client(slot->pid) : "";
		int			kind = slot->is_for_failover_slot ? FAILOVER : ORDINARY;

		if (strncmp(other, own, strcspn(own, " ") + 1) == 0)
			of_role |= kind;
		if (strcmp(other, own) == 0)
			of_host |= kind;
		if (other[0] == '\0' && is_for_subscription(slot))
			idle |= kind;
	}
	if (of_role == 0)
		return 0;
	return idle | (of_host != 0 ? of_host : of_role);	/* proxies can have several addresses */
}

bool
raft_failover_slot_is_wanted(const char *name, bool is_temporary)
{
	RaftGroup  *group;

	if (raft_is_replication_role())
		return true;
	if (!raft_may_see_positions() || (group = raft_my_group()) == NULL)
		return false;
	if (am_walsender && is_table_copy(name))
		return find_subscription() != ORDINARY;

	/* A consumer may compare the LSNs of a temporary slot with those that it sees elsewhere. */
	return raft_group_role(group) == RAFT_LEADER && (!is_temporary || raft_sees_positions());
}

void
raft_failover_slot_check_table_copy(const char *name)
{
	int			kinds;

	if (!am_walsender || !is_table_copy(name) || raft_is_replication_role() ||
		(kinds = find_subscription()) == FAILOVER)
		return;
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("could not determine the subscription that replication slot \"%s\" is for", name),
			 kinds == 0 ? errdetail("This role is not streaming from this server.") :
			 errdetail("There are both failover slots and slots of this server for pgoutput that this role is streaming, or that are inactive."),
			 kinds == 0 ? errhint("Let the subscription connect to one server, or to the leader.") :
			 errhint("Give each subscription its own role, and resume or drop the inactive slots.")));
}

bool
raft_failover_slot_is_meant(const char *name)
{
	const RaftLocalSlot *slot = raft_local_slot_find(name);

	if (raft_is_replication_role())
		return true;
	if (!raft_preloaded || (slot != NULL && !raft_local_slot_is_ours(slot)))
		return false;
	return slot != NULL || (raft_replicates_database() && raft_failover_slot_find(name) != NULL);
}
