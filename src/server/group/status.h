/*-------------------------------------------------------------------------
 *
 * status.h
 *	  What a group's workers publish, and how other processes read it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_GROUP_STATUS_H
#define RAFT_GROUP_STATUS_H

#include "server/group/group.h"

/* Records that the entries up to this index are durably applied.  A lower index is ignored. */
extern void raft_group_advance_durable(RaftGroup *group, RaftIndex index);

/*
 * Records that a session of the leader waits until a majority has applied this committed entry
 * (raft/core/remote_apply.c).  That session calls it, and so does the node worker of each follower.
 * Wakes the node worker if this index is higher than before, since the applier may have got there already.
 */
extern void raft_group_await_remote_apply(RaftGroup *group, RaftIndex index);

/*
 * For the node worker: raft_group_set_identity() stores the node's identity and the location of its
 * log in shared memory.  Once the log is open, raft_group_set_log() stores the log's id and the
 * node's count of starts.
 */
extern void raft_group_set_identity(RaftGroup *group, const uint8 *group_id, RaftNodeId id,
									const char *name, bool is_witness, Oid log, RaftRelFile file);
extern void raft_group_set_log(RaftGroup *group, uint64 log_id, uint64 boot_count);

/*
 * These publish a new version of a struct for other processes to read.  Only the applier may call
 * raft_group_set_applier(), and only the node worker the other three.
 */
extern void raft_group_set_status(RaftGroup *group, const RaftGroupStatus *status);
extern void raft_group_set_links(RaftGroup *group, const RaftGroupLinks *links);
extern void raft_group_set_config(RaftGroup *group, const RaftGroupConfig *config);
extern void raft_group_set_applier(RaftGroup *group, const RaftApplierStatus *status);

/* Stores the reason why the group does not run, and a hint; NULL clears either. */
extern void raft_group_set_error(RaftGroup *group, const char *error, const char *hint);

/*
 * raft_group_get_config() copies the active configuration.  raft_group_config_version() returns a
 * number that changes whenever a configuration is published.
 */
extern void raft_group_get_config(RaftGroup *group, RaftGroupConfig *config);
extern uint64 raft_group_config_version(RaftGroup *group);

/* Waits until the adoption is complete.  Raises an ERROR at the deadline, or if Raft stops. */
extern void raft_group_await_adopted(RaftGroup *group, RaftTime deadline);

/*
 * The node's role and leader, judged by the caller's own clock.  What the node worker has published
 * becomes outdated while that process or its server is paused, and the other members may have
 * elected another leader in that time.  raft_group_get_leadership() fills this in.
 */
typedef struct RaftLeadership
{
	RaftRole	role;			/* the role that the node worker has last published */
	RaftNodeId	leader;			/* the leader's node id; 0 = unknown, or not heard from within the
								 * election timeout */
	bool		has_quorum;		/* within the election timeout, a leader has heard from a majority,
								 * or a follower from its leader; a leader whose streams have
								 * broken loses it sooner */
	bool		is_leader;		/* this node's role is leader, and has_quorum is true */
	bool		is_current;		/* is_leader is true, and this node has applied all entries of
								 * earlier leaders */
	bool		stale;			/* the node worker should have woken up over an election timeout
								 * ago */
} RaftLeadership;
extern void raft_group_get_leadership(RaftGroup *group, RaftLeadership *leadership);

/* Returns true if this node, a leader, has applied everything that earlier leaders committed. */
extern bool raft_group_has_caught_up(RaftGroup *group);

/* These copy the newest version that the node worker or the applier has published. */
extern void raft_group_get_status(RaftGroup *group, RaftGroupStatus *status);
extern void raft_group_get_links(RaftGroup *group, RaftGroupLinks *links);
extern void raft_group_get_applier(RaftGroup *group, RaftApplierStatus *status);

/*
 * For views: copies the status of the node worker and of the applier.  The two are published
 * separately, so the copies are adjusted such that applier->visible <= status->commit <=
 * status->last.
 */
extern void raft_group_get_progress(RaftGroup *group, RaftGroupStatus *status,
									RaftApplierStatus *applier);

/* Returns the element of status->peers for this node id, or NULL if there is none. */
extern const RaftPeerStatus *raft_group_find_peer(const RaftGroupStatus *status, RaftNodeId id);

/* These read and replace the statistics as of the last raft_stat_reset(). */
extern void raft_group_get_baseline(RaftGroup *group, RaftStatsBaseline *baseline);
extern void raft_group_set_baseline(RaftGroup *group, const RaftStatsBaseline *baseline);

/*
 * Returns the group's state, with RESTARTING reported as STARTING.  Also copies the stored error
 * and its hint, unless those arguments are NULL.
 */
extern RaftGroupState raft_group_get_state(RaftGroup *group, char error[512], char hint[512]);

/* Returns true if this is the current database's group, and it is STARTING or RUNNING. */
extern bool raft_group_is_running(RaftGroup *group);

/* Returns the state, or raises ERROR 55000 with the stored reason and hint if it is FAILED. */
extern RaftGroupState raft_group_check_failed(RaftGroup *group);

/* A member of a group, as decoded from a configuration entry.  The strings are palloc'd. */
typedef struct RaftGroupMember
{
	RaftNodeId	id;
	uint8		flags;
	uint64		log_id;			/* identifier of the member's log; 0 = not recorded yet, so any log
								 * is accepted */
	char	   *name;
	char	   *conninfo;
} RaftGroupMember;

/*
 * Stores a palloc'd array of the active configuration's members, and returns their number.  Returns
 * 0 and stores NULL while the group is starting and does not know its members yet.
 */
extern int	raft_group_get_members(RaftGroup *group, RaftGroupMember **members);

/*
 * Stores a palloc'd array of the members in the payload of a configuration entry, and returns their
 * number.  Raises ERROR XX001 if the payload is damaged.
 */
extern int	raft_group_decode_members(const uint8 *data, uint32 size, RaftGroupMember **members);

/* Returns the member with this id; NULL if there is none. */
extern const RaftGroupMember *raft_group_find_member(const RaftGroupMember *members, int n,
													 RaftNodeId id);

/*
 * Returns the group's member with this name; NULL if there is none.  If the name occurs twice, that is the
 * later member, which is replacing the earlier one.
 */
extern RaftGroupMember *raft_member_by_name(RaftGroup *group, const char *name);

/* Returns true if the node with this id was a member, and its removal is committed. */
extern bool raft_group_has_removed(RaftGroup *group, RaftNodeId id);

/* Returns the name of the member with this id, palloc'd, or NULL if it is unknown. */
extern char *raft_group_member_name(RaftGroup *group, RaftNodeId id);

/*
 * raft_group_set_dialing() records that the node worker is connecting to the peer with this name, and will
 * give up at "until"; 0 says that the attempt is over.  Only its last attempt is kept.
 * raft_count_dialing() returns how many of this server's groups are connecting to that peer.
 */
extern void raft_group_set_dialing(RaftGroup *group, const char *peer, RaftTime until);
extern int	raft_count_dialing(const char *peer, RaftTime now);

#endif							/* RAFT_GROUP_STATUS_H */
