/*-------------------------------------------------------------------------
 *
 * host_mutants.h
 *	  Old bugs of a host, its disk, its state machine and its clients' sessions,
 *	  which the simulator puts back like those of the core (raft/core/mutants.h).
 *
 * Here the simulator is the host.  HOST_MUTANT() marks the places where a host could have
 * the bug.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_HOST_MUTANTS_H
#define RAFT_TEST_SIM_HOST_MUTANTS_H

#include "sim.h"

typedef enum HostMutant
{
	HOST_MUTANT_FIRST = MUTANT_COUNT,	/* continues after the core's mutants */
	HOST_MUTANT_VOTE_APART = HOST_MUTANT_FIRST, /* 2: writes the vote later than its term */
	HOST_MUTANT_LAZY_FSYNC,		/* 46: reports a write as durable when it has only started */
	HOST_MUTANT_FLUSH_COVERS_LATER, /* 46: a flush also covers what was written while it ran */
	HOST_MUTANT_TORN_UNBOOTABLE,	/* 47: a torn last record prevents the start */
	HOST_MUTANT_RESURRECT_TAIL, /* 48: recovery continues after the tail */
	HOST_MUTANT_APPLY_EARLY,	/* 49: applies entries before they are durable */
	HOST_MUTANT_APPLIED_APART,	/* 50: the applied index is not atomic with the data */
	HOST_MUTANT_APPLIER_UNCLAMPED,	/* 50: passes on the applier's position even if the core does not know
									 * it yet */
	HOST_MUTANT_FSYNC_RETRIED,	/* 51: retries a failed flush and trusts the result */
	HOST_MUTANT_WIPED_REJOINS,	/* 52: a node returns with its identity after its disk was emptied */
	HOST_MUTANT_COPY_UNMARKED,	/* 52: a copied disk is not recognized as a copy */
	HOST_MUTANT_STARTS_UNCHECKED,	/* 52: does not check which starts a node remembers */
	HOST_MUTANT_CORRUPT_CUT,	/* 53: drops a damaged record and all after it */
	HOST_MUTANT_STALLED_BY_DISK,	/* 54: the node waits for its flush */
	HOST_MUTANT_SEND_CACHE_KEPT,	/* 55: sends cached entries again after a truncation */
	HOST_MUTANT_TICK_FIRST,		/* 56: handles an expired deadline before waiting messages */
	HOST_MUTANT_READ_AT_LEADER, /* 71: a node that believes that it leads answers reads without the log */
	HOST_MUTANT_READ_AT_FOLLOWER,	/* 75: any node answers reads from what it has applied */
	HOST_MUTANT_CLOCK_FIRST,	/* 74: looks at the clock before it takes a request, and then pauses */
	HOST_MUTANT_CONTEXT_REUSED,	/* 81: a new read waits for the answer to an earlier one */
	HOST_MUTANT_FORWARDED_ANEW, /* 77: passes a command to the next leader before its outcome is known */
	HOST_MUTANT_FAILED_EARLY,	/* 76: reports a timeout as a failure */
	HOST_MUTANT_RETRY_TWICE,	/* 77: applies a retried command again */
	HOST_MUTANT_ANSWERS_CROSSED,	/* 78: takes any entry at the expected index for its own */
	HOST_MUTANT_UNSTEADY_APPLY, /* 79: the effect of a command depends on the node */
	HOST_MUTANT_OLDER_INSTALLED,	/* 55: installs a snapshot that is older than what is applied */
	HOST_MUTANT_INSTALL_RACES_APPLY,	/* 58: the applier continues after a snapshot was installed */
	HOST_MUTANT_GAP_AT_START,	/* 59, 93: a start ignores an installed snapshot */
	HOST_MUTANT_COPYING_FOR_EVER,	/* 61: makes no other copy after one that broke off */
	HOST_MUTANT_INSTALLED_EARLY,	/* 62: reports a snapshot that is not durable to the core */
	HOST_MUTANT_COMPACTED_UNSYNCED, /* 63: drops entries whose effects a crash takes back */
	HOST_MUTANT_INSTALLED_APART,	/* 91: the index of a snapshot is durable without its tables */
	/* sessions that commit by quorum (turn) */
	HOST_MUTANT_TURN_CHECKS_LATE,	/* 95: SERIALIZABLE is checked when a quorum has agreed already */
	HOST_MUTANT_TURN_ORPHAN_UNSEEN, /* 95: builds on rows of a transaction that others will execute */
	HOST_MUTANT_TURN_PASSED_EARLY,	/* 95: passes the turn on before its own changes are visible */
	HOST_MUTANT_TURN_UNKNOWN_FAILED,	/* 95: reports a cancelled commit as a failure */
	HOST_MUTANT_TURN_UNMARKED,	/* 95: a session does not store how far the tables are now */
	HOST_MUTANT_TURN_DROPS_VISIBLE, /* 95: drops entries whose commits a crash takes back */
	HOST_MUTANT_TURN_SEQUENCE_UNSENT,	/* 95: a new leader gives out ids for a second time */
	HOST_MUTANT_TURN_WITHDRAWS_LATE,	/* 95: says that it still has its locks when others can have them */
	HOST_MUTANT_TURN_FENCE_UNMARKED, /* 95: opens the gate without a transaction of its own */
	HOST_MUTANT_COUNT
} HostMutant;

#ifdef RAFT_MUTANTS
#define HOST_MUTANT(name)	((int) raft_mutant == (int) HOST_MUTANT_##name)
#else
#define HOST_MUTANT(name)	0
#endif

#endif							/* RAFT_TEST_SIM_HOST_MUTANTS_H */
