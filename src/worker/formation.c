/*-------------------------------------------------------------------------
 *
 * formation.c
 *	  Forming a group: its members learn each other's logs, and the leader adds them to
 *	  the configuration.
 *
 * raft_start() knows the members' names and addresses, but not their logs.  Until an entry of the
 * log contains them, the core needs all voters for every decision, and a member may return with
 * another log, because there is nothing yet that it could lose.  From that entry on, majorities
 * decide.  Every node that has the entry then accepts a member only with the log named there, even
 * if it has never met it before.
 *
 * Each frame is labelled with the log ID of its sender (server/net/inbox.c).  So the configuration
 * contains the logs that have voted and acknowledged in the leader's own term.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "common/hashfn.h"
#include "libpq-fe.h"
#include "raft/wire/confchange.h"
#include "server/group/status.h"
#include "server/group/workers.h"
#include "server/instance/launcher.h"
#include "util/injection_point.h"
#include "worker/node.h"

/* Returns a hash, never 0, of the part of a member's connection string that names its server. */
static uint64
identify_server(const char *text)
{
	PQconninfoOption *options = PQconninfoParse(text, NULL);

	/* The string may be invalid here, if a server with a newer libpq has checked it. */
	if (options != NULL)
		text = raft_conninfo_normalize(psprintf("%s dbname=", raft_conninfo_normalize(text, true)),
									   true);

	PQconninfoFree(options);
	return hash_bytes_extended((const unsigned char *) text, strlen(text), 0) | 1;
}

/*
 * Tells the network layer the address that raft_pg.members lists for each member, and notes whether any differs
 * from the address in the configuration.
 *
 * We also identify a member's server by that address, because the groups of a server store a new address one after
 * the other, and must still agree on the server.  We use the setting only for a member whose log ID is known: a
 * stream to any other member would be accepted without a proof of its identity.
 */
void
raft_node_locate_members(RaftNode *node)
{
	const RaftGroupConfig *active = raft_node_config(node, node->config_index);
	RaftGroupMember *members;
	int			n = node->n_members == 0 ? 0 :
		raft_group_decode_members(active->data, active->size, &members);

	node->differs_from_list = false;
	for (int i = 0; i < n; i++)
	{
		const char *listed = members[i].log_id == 0 ? members[i].conninfo :
			raft_conninfo_as_listed(members[i].name, members[i].conninfo);

		node->members[i].server = identify_server(listed);
		node->differs_from_list |= listed != members[i].conninfo;
		raft_peers_set_listed(node->peers, members[i].id, listed);
	}
}

void
raft_node_check_addresses(RaftNode *node)
{
	if (node->role == RAFT_LEADER && node->differs_from_list)
		raft_starter_request();
}

/* --- whose messages are accepted --- */

static RaftNodeMember *
find_member(RaftNode *node, RaftNodeId id)
{
	for (int i = 0; i < node->n_members; i++)
	{
		if (node->members[i].id == id)
			return &node->members[i];
	}
	return NULL;
}

/*
 * Returns true if this node is the leader, and the member has acknowledged entries beyond index 1
 * to it.  Entry 1 does not matter, because it is in every log of the group.
 */
static bool
has_confirmed(RaftNode *node, RaftNodeId id)
{
	if (node->role != RAFT_LEADER)
		return false;
	raft_core_status(node->core, &node->published);
	for (uint32 i = 0; i < node->published.n_peers; i++)
	{
		if (node->published.peers[i].id == id)
			return node->published.peers[i].match > 1;
	}
	return false;
}

/*
 * Returns true if a frame from this node, with this log ID, is accepted, and remembers the ID while
 * the configuration has none.  The newest configuration in the log decides, as it does for
 * majorities.  Frames of nodes that are not in the configuration are left to the core to judge.
 */
bool
raft_node_accepts_sender(RaftNode *node, RaftNodeId from, uint64 log_id)
{
	RaftNodeMember *member = find_member(node, from);

	if (member == NULL)
		return true;
	if (member->log_id != 0)
		return member->log_id == log_id;
	if (member->heard != log_id)
	{
		if (member->counted == 0 && member->heard != 0 && has_confirmed(node, from))
			member->counted = member->heard;
		member->heard = log_id;
	}
	return true;
}

bool
raft_node_is_witness(RaftNode *node, RaftNodeId id)
{
	const RaftNodeMember *member = find_member(node, id);

	return member != NULL && member->is_witness;
}

/* --- adding the logs to the configuration --- */

/*
 * Copies the members and properties of a newly active configuration into *node.  For members that
 * were in the previous configuration too, the log IDs that we have seen in their messages are kept.
 */
void
raft_node_take_members(RaftNode *node, RaftIndex index, const RaftConfig *config,
					   const RaftMemberInfo *members)
{
	RaftNodeMember before[RAFT_MAX_MEMBERS];
	int			n_before = node->n_members;

	if (config->identified && !node->identified && find_member(node, node->id) != NULL &&
		n_before > 1)
		ereport(LOG,
				(errmsg("Raft group is formed: the logs of its %d members are known, and a majority decides from now on",
						(int) config->n_members)));

	memcpy(before, node->members, sizeof(before));
	for (uint32 i = 0; i < config->n_members; i++)
	{
		RaftNodeMember *member = &node->members[i];

		memset(member, 0, sizeof(*member));
		for (int k = 0; k < n_before; k++)
		{
			if (before[k].id == members[i].id)
				*member = before[k];
		}
		member->id = members[i].id;
		member->log_id = members[i].log_id;
		member->is_witness = (members[i].flags & RAFT_MEMBER_WITNESS) != 0;
		if (member->id == node->id)
			member->heard = node->log_id;
	}
	node->n_members = (int) config->n_members;
	node->identified = config->identified;
	node->is_changing = raft_confchange_is_under_way(config);
	node->is_joint = false;
	for (uint32 i = 0; i < config->n_members; i++)
		node->is_joint |= (config->members[i].flags & RAFT_MEMBER_OUTGOING) != 0;
	node->config_index = index;
	raft_node_locate_members(node);
}

/*
 * Resets the state of the formation when this node has become leader: no member has acknowledged
 * anything in the new term yet.
 */
void
raft_node_lead_formation(RaftNode *node)
{
	for (int i = 0; i < node->n_members; i++)
		node->members[i].counted = 0;
}

/*
 * Encodes into "out" the active configuration with the log ID that each member has sent, and
 * returns its size.  Returns 0 if a member has not been heard from, or has replaced a log whose
 * acknowledgements this leader has counted.  In the latter case, the leader will find that the new
 * log does not have those entries, and step down.
 */
static uint32
encode_named(RaftNode *node, uint8 *out)
{
	const RaftGroupConfig *active = raft_node_config(node, node->config_index);
	RaftConfig	config;
	RaftMemberInfo members[RAFT_MAX_MEMBERS];

	if (raft_config_decode(active->data, active->size, &config, members) != RAFT_DECODE_OK)
		elog(ERROR, "could not decode configuration at index %llu of the Raft log",
			 (unsigned long long) active->index);
	for (int i = 0; i < node->n_members; i++)
	{
		const RaftNodeMember *member = &node->members[i];

		if (member->heard == 0 || (member->counted != 0 && member->counted != member->heard))
			return 0;
		members[i].log_id = member->heard;
	}
	return (uint32) raft_config_encode(out, RAFT_MAX_CONFIG_BYTES, members, config.n_members,
									   config.highest_id);
}

/*
 * Proposes the configuration with the IDs of the members' logs, which the first leader must do
 * before it takes commands.  Does nothing until an entry of the leader's term is committed, and
 * thus acknowledged by all members; the core would refuse the configuration before that.  The core also refuses it
 * during a leadership transfer.  If the transfer fails, no further commit would prompt us to retry, so we check in
 * each iteration.
 */
void
raft_node_name_logs(RaftNode *node)
{
	uint8	   *data;
	uint32		size;

	if (node->identified || node->role != RAFT_LEADER)
		return;
	raft_core_status(node->core, &node->published);
	if (!node->published.may_configure)
		return;

	data = palloc(RAFT_MAX_CONFIG_BYTES);
	size = encode_named(node, data);
	if (size == 0)
		return;
	raft_injection_point("name_logs");
	(void) raft_node_propose_config(node, data, size);
}
