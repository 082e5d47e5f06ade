/*-------------------------------------------------------------------------
 *
 * log_throttle.h
 *	  Limits how often a persisting condition is logged: once when it begins,
 *	  once for each new reason, and then as a reminder at growing intervals.
 *
 * Initialize a reminder with zeroes.  It contains no pointers, so it can be kept in
 * shared memory, protected by the lock of the structure that contains it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_REMINDER_H
#define RAFT_REMINDER_H

#include "raft_pg.h"

#define RAFT_REMINDER_REASONS	8

typedef struct RaftReminder
{
	RaftTime	since;			/* start of the condition; 0 = it does not hold */
	RaftTime	said;			/* last time it was logged */
	RaftTime	interval;		/* time from then to the next reminder */
	uint32		n_reasons;		/* number of reasons logged so far */
	uint32		reasons[RAFT_REMINDER_REASONS]; /* hashes of the latest ones */
} RaftReminder;

/* Call this whenever the condition holds; returns true if the reason should be logged now. */
extern bool raft_reminder_due(RaftReminder *reminder, const char *reason);

/* Ends the condition.  Returns false if it did not hold. */
extern bool raft_reminder_end(RaftReminder *reminder);

#endif							/* RAFT_REMINDER_H */
