/*-------------------------------------------------------------------------
 *
 * snapshot.c
 *	  Logs that cannot be continued (§7): the follower reports that it needs a snapshot,
 *	  a copy of another node's state machine, and its log restarts after the snapshot.
 *
 *		leader		 .. | 51 52 53 54 55		the log starts at 51
 *		follower	 .. 47 48						no entry 50: "snapshot needed, at least of 50"
 *		installed	 .. | 52						the log continues after 51
 *
 * Entries are dropped as soon as they are durably applied, even if a member does not have them.  The host owns the
 * state machine, and copies it.  During the copy, the leader sends heartbeats to such a peer, which accepts them
 * as soon as its log can be joined with the leader's.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

/*
 * Tells the host that we need a Raft snapshot, if we have rejected an append and the leader's log goes no further
 * back, so that no other append will help.  We repeat that with every heartbeat, so the host need not remember it.
 */
void
snapshot_look_for_need(RaftCore *core, const RaftMessage *append)
{
	RaftAction *action;

	if (append->append.previous + 1 != append->append.first)
		return;
	action = raft_add_action(core, RAFT_ACTION_SNAPSHOT_NEEDED);
	action->u.needed.from = core->leader;
	action->u.needed.at_least = append->append.previous;
	action->u.needed.stuck = false;
}

/* Checks whether the peer is missing entries that we have dropped. Then it needs a Raft snapshot. */
void
snapshot_look_for_lagging(RaftCore *core, RaftProgress *progress)
{
	if (progress->next >= core->trail.first || progress->state == RAFT_SNAPSHOT)
		return;
	progress_probe(core, progress, progress->next);
	progress->state = RAFT_SNAPSHOT;
}

/*
 * Handles RAFT_EVENT_COMPACTED: the host has dropped entries that are durably applied, even if other members do
 * not have them.
 */
void
snapshot_compacted(RaftCore *core, RaftIndex upto)
{
	raft_assert(core, upto <= core->applied);
	if (upto < core->trail.first)
		return;
	trail_compact(&core->trail, upto);
	core->blocked = false;		/* the trail may now have room for entries of another term */
	for (uint32_t i = 0; i < core->n_progress; i++)
		snapshot_look_for_lagging(core, &core->progress[i]);
}

/* Drops all entries, and a configuration that was not committed. */
static void
restart_log(RaftCore *core, const RaftSnapshot *snapshot)
{
	raft_assert(core, core->role != RAFT_LEADER);	/* a leader's log has all committed entries */
	if (core->role != RAFT_FOLLOWER)
		convert_to(core, RAFT_FOLLOWER, core->term, 0);
	trail_init(&core->trail, core->host, snapshot->index + 1, snapshot->term);
	core->n_configs = 0;
	membership_add(core, snapshot->config);
	core->verified = raft_min(core->verified, core->trail.last);
	core->commit = core->visible = core->applied = core->trail.last;
	core->stuck = false;
	core->blocked = false;
	writes_begin_again(core);
}

/*
 * Handles RAFT_EVENT_INSTALLED: a Raft snapshot was installed durably.  If the log contains the last entry of the
 * snapshot, it remains, and is committed up to there.  It also remains if it is committed further.
 *
 * That entry may have been committed by a leader of a newer term than ours.  The leader
 * of our term may have another entry at its index, and we must not tell it that the logs
 * agree.  So we enter the newer term.
 */
void
snapshot_installed(RaftCore *core, const RaftSnapshot *snapshot)
{
	raft_assert(core, snapshot->term > 0 && snapshot->term <= snapshot->known_in);
	raft_assert(core, snapshot->config->index <= snapshot->index);
	if (snapshot->known_in > core->term)
		convert_to(core, RAFT_FOLLOWER, snapshot->known_in, 0);
	/* a committed entry is the same everywhere */
	raft_assert(core, snapshot->index > core->commit || snapshot->index + 1 < core->trail.first ||
				trail_term_at(&core->trail, snapshot->index) == snapshot->term);
	if (snapshot->index <= core->commit)
		return;
	if (trail_term_at(&core->trail, snapshot->index) == snapshot->term)
		core->commit = snapshot->index;
	else
		restart_log(core, snapshot);
}
