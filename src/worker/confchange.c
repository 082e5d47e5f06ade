/*-------------------------------------------------------------------------
 *
 * confchange.c
 *	  The leader's part in configuration changes, and the end of a removed node.
 *
 * Sessions request changes (server/proposal/confchange.c), and the log stores the desired members.
 * Any leader continues a change, one configuration after another, until no member has to join or to
 * leave (raft/wire/confchange.h).
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "raft/wire/confchange.h"
#include "replication/apply/kinds.h"
#include "server/instance/node_label.h"
#include "server/instance/startstop.h"
#include "server/proposal/confchange.h"
#include "server/tables/node.h"
#include "storage/ipc.h"
#include "util/injection_point.h"
#include "utils/snapmgr.h"
#include "worker/node.h"

/* --- configurations of the leader --- */

/*
 * Returns true if the log has room for a configuration of this size.  Configurations may use part
 * of the space that ordinary proposals must leave free, because removing the member that holds back
 * a full log frees the log.
 */
static bool
has_room(RaftNode *node, uint32 size)
{
	return RAFT_RECORD_HEADER + size <= raft_node_receive_room(node);
}

bool
raft_node_propose_config(RaftNode *node, const uint8 *data, uint32 size)
{
	RaftEntry	entry = {.kind = RAFT_ENTRY_CONFIG,.size = size,.data = data};
	RaftEvent	event = {.type = RAFT_EVENT_PROPOSE};

	if (!has_room(node, size))
		return false;
	entry.clock = raft_node_next_clock(node);
	event.u.propose.entries = &entry;
	event.u.propose.n_entries = 1;
	raft_node_step(node, &event);
	return true;
}

/*
 * On the leader, if a membership change is under way and its next step is possible, proposes the
 * configuration for that step.  Returns true if it has proposed one.
 */
bool
raft_node_advance_change(RaftNode *node)
{
	const RaftGroupConfig *active;
	RaftMembers members;
	RaftMembers next;
	uint8	   *data;

	if (!node->is_changing || node->role != RAFT_LEADER)
		return false;
	raft_core_status(node->core, &node->published);
	active = raft_node_config(node, node->config_index);
	if (!raft_members_decode(active->data, active->size, &members) ||
		!raft_confchange_advance(&node->published, &members, &next))
		return false;

	raft_injection_point(node->is_joint ? "leave_joint" : "enter_joint");
	data = palloc(RAFT_MAX_CONFIG_BYTES);
	return raft_node_propose_config(node, data,
									(uint32) raft_members_encode(data, RAFT_MAX_CONFIG_BYTES,
																 &next));
}

/* --- configurations of sessions --- */

/*
 * Strips the header from a configuration that a session has proposed.  On the leader, tells the
 * session and returns false if the configuration is refused, because it is based on another
 * configuration than the active one, or does not fit into the log.
 */
bool
raft_node_take_change(RaftNode *node, RaftTaken *taken)
{
	uint64		version;

	memcpy(&version, taken->data, RAFT_COMPOSED_HEADER);
	taken->data += RAFT_COMPOSED_HEADER;
	taken->size -= RAFT_COMPOSED_HEADER;
	if (node->role != RAFT_LEADER)
		return true;			/* not the leader: the core will refuse the proposal, and name the
								 * leader */
	if (version == raft_group_config_version(node->group) && has_room(node, taken->size))
		return true;
	raft_slot_refused(node->group->slots, &taken->origin,
					  has_room(node, taken->size) ? RAFT_OUTCOME_OUTDATED : RAFT_OUTCOME_LOG_FULL,
					  0);
	return false;
}

/* --- a node that was removed --- */

/*
 * Returns true if this node was removed from its group and may stop: either another member has
 * reported the removal, or this node no longer leads and has applied the log up to its removal (a
 * witness applies nothing).
 */
static bool
is_done(RaftNode *node)
{
	return node->was_removed || (node->published.removed && node->role != RAFT_LEADER &&
								 (node->visible >= node->config_index || node->group->is_witness));
}

/*
 * If this node was removed from its group and has nothing left to do, marks that in raft.node,
 * stops the group permanently and exits.  The node no longer serves a group, so it may wait for
 * locks here.
 */
void
raft_node_end_if_removed(RaftNode *node)
{
	if (!is_done(node))
		return;
	ereport(LOG,
			(errmsg("Raft node \"%s\" was removed from its group and stops", node->name)));
	raft_injection_point("removed");
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	raft_failover_slot_hooks.drop_local_slots();	/* before we have an xid, for which the slot
													 * sync worker might wait */
	raft_node_row_set_removed();
	raft_autostart_stop();
	raft_group_stop_at_commit();
	PopActiveSnapshot();
	CommitTransactionCommand();
	proc_exit(0);
}
