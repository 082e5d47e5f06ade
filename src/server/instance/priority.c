/*-------------------------------------------------------------------------
 *
 * priority.c
 *	  Computes a node's priority as a leader, so that one server leads all its groups.
 *
 * Each group elects its own leader, but clients expect one server to have all their databases.  One
 * group is the main group.  The rule is that the main group belongs on a server that could lead all
 * others, and that these belong where the main group is led.  The class of a node's priority says
 * whether its group belongs on its server.  A leader transfers the leadership to a member of a higher class after
 * half an election timeout (RaftSettings.urgent_priority).  Members report their priorities in their own group's
 * messages, so this works even if the leader's server has lost sight of the main group.
 *
 * The main group never leaves a server that could lead the others, so two groups cannot chase each
 * other.  We read the other groups without their lock: a value that is wrong for a moment does no harm.
 *
 * Priorities reunite leaders that have ended up on different servers.  worker/transfer.c keeps the groups together
 * in the first place, in a failover and in a switchover.
 *
 *-------------------------------------------------------------------------
 */
#include "server/instance/priority.h"

#include "catalog/pg_database.h"
#include "server/group/shared.h"
#include "server/group/status.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "util/catalog_rows.h"
#include "utils/snapmgr.h"

/*
 * The most significant part of a node's priority as a leader; a higher class wins.  Within a class,
 * raft_pg.priority decides.
 */
typedef enum PriorityClass
{
	CLASS_AVOIDED,				/* in the main group: this server could not lead all others */
	CLASS_ORDINARY,
	CLASS_PREFERRED				/* in another group: this server leads the main group */
} PriorityClass;

/* A server's priority falls with each failover slot that it could not serve, but only up to this many slots. */
#define MAX_UNSERVED		63

/*
 * The weights of a priority's parts: the bit that says that the server has no work left, each failover slot that
 * it could not serve, and its PriorityClass.
 */
#define CAUGHT_UP_WEIGHT	((RAFT_MAX_PRIORITY + 1) * 2)
#define SLOT_WEIGHT			(CAUGHT_UP_WEIGHT * 2)
#define CLASS_WEIGHT		(SLOT_WEIGHT * (MAX_UNSERVED + 1))

/*
 * The idle groups of a server together send as many heartbeats as this many busy ones.  But each sends at
 * least IDLE_HEARTBEATS_PER_TIMEOUT in an election timeout.
 */
#define IDLE_GROUPS_PER_HEARTBEAT	16
#define IDLE_HEARTBEATS_PER_TIMEOUT 4

void
raft_labels_publish(void)
{
	bool		has_stopped_node = false;
	bool		has_empty_node = false;

	/* clear the flag first: a commit whose label we do not see will set it again */
	raft_shared->labels_changed = false;
	pg_memory_barrier();
	InvalidateCatalogSnapshot();

	foreach_oid(database, raft_replicated_databases())
		has_stopped_node |= raft_group_find(database) == NULL &&
		!raft_database_is_alone(database) && !raft_database_awaits_drop(database);
	foreach_tuple(tuple, raft_catalog_all(DatabaseRelationId, NULL))
		has_empty_node |= raft_database_is_empty(RAFT_FORM(pg_database, tuple)->oid);
	raft_shared->has_stopped_node = has_stopped_node;
	raft_shared->has_no_empty_node = !has_empty_node;
	raft_shared->roles_database = raft_roles_database();

	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	raft_choose_main_group();
	LWLockRelease(raft_shared->lock);
}

/* Returns true if this server's node of the group is in touch with a majority, or with a leader. */
static bool
has_quorum(const RaftLeadership *leadership)
{
	/* An interim leader (see worker/transfer.c) publishes no quorum, although it has one. */
	return leadership->has_quorum || (leadership->role == RAFT_LEADER && !leadership->stale);
}

/*
 * Returns true if this server's node of the group could not take over from the group's leader now, or if
 * it leads and is of no use.  Returns false for a group of one, and for one that is being formed or
 * dropped; none of that is a reason to move the leaders of the server's other groups.  Neither is joining,
 * unless all databases belong on all servers.
 *
 * Nor is it a reason that a statement has locked the members out of the database, as a long copy does.
 * Otherwise the owner of any database could end all sessions of the server.
 */
static bool
cannot_lead(RaftGroup *group)
{
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);
	const RaftGroupMember *self = raft_group_find_member(members, n, group->node_id);
	RaftLeadership leadership;

	/* For a node that is stopping, raft_labels_publish() knows whether that is for a drop. */
	if (n == 1 || group->drop_pending || group->state == RAFT_GROUP_STOPPING ||
		raft_now() < raft_group_locked_until(group))
		return false;
	if (group->state == RAFT_GROUP_FAILED || self == NULL || (self->flags & RAFT_MEMBER_JOINING))
		return group->state == RAFT_GROUP_FAILED || (self != NULL && raft_replicates_server());
	raft_group_get_status(group, status);
	raft_group_get_leadership(group, &leadership);
	return status->term != 0 && self->log_id != 0 &&
		(!raft_member_may_lead(self->flags) || !has_quorum(&leadership) ||
		 status->health > (leadership.role == RAFT_LEADER ? RAFT_LAGGING : RAFT_HEALTHY));
}

/*
 * Returns true if this server could not tell whether its roles are current.  This follows the logic of
 * await_governing() in session/stale_login.c, but reads no catalog, and does not wait.
 */
bool
raft_server_is_missing_roles(void)
{
	Oid			database = raft_shared->roles_database;
	RaftGroup  *group = OidIsValid(database) ? raft_group_find_unlocked(database) : NULL;
	RaftLeadership leadership;
	RaftGroupStatus status;

	if (group == NULL)
		return OidIsValid(database) && raft_shared->has_stopped_node;
	raft_group_get_leadership(group, &leadership);
	if (leadership.is_current || raft_group_is_adopting(group))
		return false;
	raft_group_get_status(group, &status);
	return !has_quorum(&leadership) || status.health == RAFT_STUCK;
}

/*
 * Returns a summary of the server's groups.  If each node worker read all groups, the cost would grow
 * with the square of their number.  So only the node worker of the main group does, which chooses the server in a
 * failover.  The others use its result, unless that is more than two heartbeat intervals old.
 */
static RaftGroupsSummary
summarize_groups(bool is_main)
{
	RaftGroupsSummary summary = {.whole = 0};

	if (!is_main && raft_now() < pg_atomic_read_u64(&raft_shared->summary_expires))
	{
		pg_read_barrier();
		return raft_groups_summary();
	}
	foreach_group(group)
	{
		summary.n_running += group->state == RAFT_GROUP_RUNNING;
		summary.n_unserved += raft_group_n_unserved(group);
		summary.leads |= raft_group_role(group) == RAFT_LEADER;
	}
	pg_atomic_write_u64(&raft_shared->summary, summary.whole);
	pg_write_barrier();
	pg_atomic_write_u64(&raft_shared->summary_expires,
						raft_deadline_in(2 * raft_heartbeat_interval_ms));
	return summary;
}

RaftTime
raft_idle_heartbeat_interval(void)
{
	RaftTime	interval = (RaftTime) raft_heartbeat_interval_ms * 1000;

	return Max(interval, Min(interval * raft_groups_summary().n_running / IDLE_GROUPS_PER_HEARTBEAT,
							 raft_election_timeout() / IDLE_HEARTBEATS_PER_TIMEOUT));
}

/* Returns the class of this server's node in the group. */
static PriorityClass
class_of(RaftGroup *group, RaftGroup *main_group)
{
	bool		follows = raft_group_role(group) != RAFT_LEADER && raft_group_leader(group) != 0;
	RaftLeadership leadership;

	if (group != main_group)
	{
		raft_group_get_leadership(main_group, &leadership);
		return leadership.is_leader ? CLASS_PREFERRED : CLASS_ORDINARY;
	}
	foreach_group(other)
	{
		if (other != group && other->state != RAFT_GROUP_FREE && cannot_lead(other))
			return CLASS_AVOIDED;

		/*
		 * A node that starts does not know yet whether its group has a leader.  If it has none,
		 * our server must not look better than the one that leads the main group.
		 */
		if (other != group && follows && raft_replicates_server() &&
			(other->state == RAFT_GROUP_STARTING ||
			 (other->state == RAFT_GROUP_RUNNING && raft_group_term(other) == 0)))
			return CLASS_AVOIDED;
	}
	return raft_shared->has_stopped_node || (raft_replicates_server() && raft_shared->differences.is_missing_node) ?
		CLASS_AVOIDED : CLASS_ORDINARY;
}

/*
 * Returns the priority of this server's node in the group.  From the most significant part to the
 * least, it consists of the PriorityClass, a number that falls with each failover slot that the server could not
 * serve, a bit that only raft_successor_priority() clears, raft_pg.priority, and a last bit.
 *
 * That bit says that the server leads some group, so it is always set in the leader's own priority
 * and causes no transfer.  But among otherwise equal successors, it favors a server to which no
 * other group has to move.
 */
uint32
raft_group_priority(RaftGroup *group)
{
	RaftGroup  *main_group = raft_main_group(group);
	RaftGroupsSummary summary = summarize_groups(main_group == group);
	bool		leads = summary.leads || raft_group_role(group) == RAFT_LEADER;

	Assert(raft_priority <= RAFT_MAX_PRIORITY);
	return class_of(group, main_group) * CLASS_WEIGHT +
		(MAX_UNSERVED - Min(summary.n_unserved, MAX_UNSERVED)) * SLOT_WEIGHT +
		CAUGHT_UP_WEIGHT + raft_priority * 2 + leads;
}

/* Returns true if this server has a node in the group, but that is still starting or joining. */
static bool
is_missing_vote(RaftGroup *group)
{
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);
	const RaftGroupMember *self = raft_group_find_member(members, n, group->node_id);

	return self == NULL || (self->flags & RAFT_MEMBER_VOTER) == 0;
}

/*
 * Returns true if this server's node of the group has entries to get or apply, or an index to build.  A node that
 * is still asking for pre-votes may be missing entries.  The first entry of its own term does not count, or the
 * server that wins all elections would seem to be the one that is behind.
 */
static bool
has_work_left(RaftGroup *group)
{
	RaftRole	role = raft_group_role(group);
	RaftIndex	first = raft_group_first_of_term(group);
	RaftApplierStatus applier;

	if (role == RAFT_PRECANDIDATE || raft_group_index_health(group) != RAFT_HEALTHY)
		return true;
	raft_group_get_applier(group, &applier);
	if (role == RAFT_LEADER && first != PG_UINT64_MAX)
		return applier.visible + 1 < first;
	return applier.visible < raft_group_ready(group) ||
		(role == RAFT_FOLLOWER && applier.term < raft_group_term(group));
}

/*
 * Returns the priority to use while the main group chooses a new leader.  We lower it if this server is missing a
 * node or a vote in another group, has a database with an outdated name, or has work left in another group.
 *
 * None of this is a reason to depose a leader, and it changes too often to be used at other times.  For example, a
 * database can keep its old name for as long as its owner holds a lock on it.  If the reconciler worker has not
 * compared the databases yet, we assume the worst, except on an interim leader: its reconciler does not run, but
 * that server had the newest log.
 */
uint32
raft_successor_priority(RaftGroup *main_group, uint32 priority)
{
	bool		is_incomplete = raft_replicates_server() &&
		(raft_shared->differences.is_known ?
		 raft_shared->differences.is_missing_node || raft_shared->differences.has_old_name :
		 raft_group_role(main_group) != RAFT_LEADER);
	bool		is_behind = false;

	Assert(priority % SLOT_WEIGHT >= CAUGHT_UP_WEIGHT);
	foreach_group(other)
	{
		if (other == main_group || other->state == RAFT_GROUP_FREE ||
			other->state == RAFT_GROUP_STOPPING || other->drop_pending)
			continue;
		is_incomplete |= is_missing_vote(other);
		is_behind |= has_work_left(other);
	}
	if (is_incomplete)
		return CLASS_AVOIDED * CLASS_WEIGHT + priority % CLASS_WEIGHT - CAUGHT_UP_WEIGHT;
	return is_behind ? priority - CAUGHT_UP_WEIGHT : priority;
}

uint32
raft_urgent_priority(uint32 priority)
{
	return (priority / CLASS_WEIGHT + 1) * CLASS_WEIGHT;
}

bool
raft_priority_is_preferred(uint32 priority)
{
	return priority / CLASS_WEIGHT == CLASS_PREFERRED;
}

int
raft_configured_priority(uint64 priority)
{
	return priority / 2 % (RAFT_MAX_PRIORITY + 1);
}

bool
raft_priority_is_avoided(uint64 priority)
{
	return priority / CLASS_WEIGHT == CLASS_AVOIDED ||
		priority % CLASS_WEIGHT < CLASS_WEIGHT - CAUGHT_UP_WEIGHT;
}
