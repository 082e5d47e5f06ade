/*-------------------------------------------------------------------------
 *
 * log_throttle.c
 *	  When to log a condition that persists.
 *
 * A reason that has already been logged is not logged again before the next
 * reminder is due, even if several reasons alternate, as they do for a host with
 * several addresses.  The reminder gives whichever reason comes up next.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "common/hashfn.h"
#include "util/log_throttle.h"
#include "utils/timestamp.h"

#define FIRST_INTERVAL		(60 * USECS_PER_SEC)
#define LONGEST_INTERVAL	(3600 * USECS_PER_SEC)

static bool
was_said(const RaftReminder *reminder, uint32 hash)
{
	uint32		kept = Min(reminder->n_reasons, RAFT_REMINDER_REASONS);

	for (uint32 i = 0; i < kept; i++)
	{
		if (reminder->reasons[i] == hash)
			return true;
	}
	return false;
}

bool
raft_reminder_due(RaftReminder *reminder, const char *reason)
{
	RaftTime	now = raft_now();
	uint32		hash = string_hash(reason, strlen(reason) + 1);

	if (reminder->since == 0)
	{
		reminder->since = now;
		reminder->interval = FIRST_INTERVAL;
	}

	if (!was_said(reminder, hash))
		reminder->reasons[reminder->n_reasons++ % RAFT_REMINDER_REASONS] = hash;
	else if (now - reminder->said < reminder->interval)
		return false;
	else
		reminder->interval = Min(reminder->interval * 2, LONGEST_INTERVAL);

	reminder->said = now;
	return true;
}

bool
raft_reminder_end(RaftReminder *reminder)
{
	bool		held = reminder->since != 0;

	memset(reminder, 0, sizeof(*reminder));
	return held;
}
