/*-------------------------------------------------------------------------
 *
 * removal.c
 *	  Removed members: the leader notifies them of their removal, and steps down
 *	  itself if it was removed.
 *
 * A removed member receives appends until it has the configuration that removed it, and
 * knows that this is committed.  Otherwise it would keep asking for votes.  The leader
 * stops after a while, because the member may be dead, and removed for that reason.  A
 * member that is never notified does no harm (pre-vote, §4.2.3 of the dissertation).
 *
 * A removed leader leads until its removal is committed, and does not count itself (§6).
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

#define PATIENCE		2		/* election timeouts */

/* Begins to tell a peer of its removal, now that it is no longer in the active configuration. */
void
removal_begin(const RaftCore *core, RaftProgress *progress)
{
	if (progress->flags == 0)
		return;					/* an earlier configuration removed it */
	progress->flags = 0;
	progress->removal = (RaftRemoval) {
		.config = membership_active(core)->index,
		.until = core->now + PATIENCE * core->settings.election_timeout
	};
}

/*
 * Called when we have sent an append to a peer.  Notes if that tells a removed peer that its removal is committed.
 */
void
removal_sent(const RaftCore *core, RaftProgress *progress)
{
	if (progress->flags == 0 && progress->removal.round == 0 &&
		core->commit >= progress->removal.config)
		progress->removal.round = core->round;
}

static void
forget_peer(RaftCore *core, RaftProgress *progress)
{
	core->n_progress--;
	for (; progress < &core->progress[core->n_progress]; progress++)
		*progress = progress[1];
}

/*
 * Called when a peer has accepted the append with this round number.  Forgets a removed peer that now knows of its
 * removal.
 */
void
removal_answered(RaftCore *core, RaftProgress *progress, uint64_t round)
{
	if (progress->flags == 0 && progress->removal.round != 0 && round >= progress->removal.round &&
		progress->match >= progress->removal.config)
		forget_peer(core, progress);
}

void
removal_end_late_ones(RaftCore *core)
{
	for (uint32_t i = core->n_progress; i > 0; i--)
		if (core->progress[i - 1].flags == 0 && core->now >= core->progress[i - 1].removal.until)
			forget_peer(core, &core->progress[i - 1]);
}

/* Returns true if every removed member knows of its removal, or did not answer in time. */
bool
removal_is_over(const RaftCore *core)
{
	for (uint32_t i = 0; i < core->n_progress; i++)
		if (core->progress[i].flags == 0)
			return false;
	return true;
}
