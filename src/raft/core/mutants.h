/*-------------------------------------------------------------------------
 *
 * mutants.h
 *	  Old bugs that the simulator can put back, to prove that it finds them.
 *
 * In a normal build MUTANT() is always false, and the compiler removes the branch.  With
 * -DRAFT_MUTANTS the simulator sets raft_mutant to one of the names below ("make
 * mutants"), and must find the bug within a stated number of seeds.  The number in each
 * comment is the bug's class in the list of bugs.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CORE_MUTANTS_H
#define RAFT_CORE_MUTANTS_H

typedef enum RaftMutant
{
	MUTANT_NONE,
	/* elections */
	MUTANT_VOTE_BEFORE_DURABLE, /* 1: vote sent before it is durable */
	MUTANT_VOTE_CLEARED,		/* 3: stepping down within a term clears the vote */
	MUTANT_VOTE_TWICE,			/* 3: a second vote in the same term */
	MUTANT_VOTE_FORGOTTEN,		/* 4: the vote is forgotten at a restart */
	MUTANT_GRANT_TWICE,			/* 5: two grants of the same voter count */
	MUTANT_LATE_VOTE,			/* 6: a late vote reply counts in a newer campaign */
	MUTANT_VOTE_ANY_LOG,		/* 7: votes without comparing the logs (§5.4.1) */
	MUTANT_VOTE_LONGER_LOG,		/* 7: the longer log wins, whatever its last term */
	MUTANT_REQUEST_BEFORE_DURABLE,	/* 9, 10: sends vote requests before its own vote is durable */
	MUTANT_TIMER_ON_REFUSAL,	/* 13: a refused request restarts the timer */
	MUTANT_NO_PREVOTE,			/* 16: campaigns without a pre-vote */
	MUTANT_NO_CHECK_QUORUM,		/* 17: a leader without a quorum remains leader */
	MUTANT_SILENT_TO_OLD_TERM,	/* 19: does not answer messages of an old term */
	MUTANT_CONTACT_BY_ANYTHING, /* 17: check quorum counts messages that are not answers */
	MUTANT_NOT_STICKY,			/* 21: votes for others although it hears from the leader */
	/* replication */
	MUTANT_TRUNCATE_ALWAYS,		/* 24: an append truncates even where the logs agree */
	MUTANT_TRUNCATE_NEVER,		/* 24: conflicting entries are not truncated */
	MUTANT_COMMIT_UNVERIFIED,	/* 25: a follower commits more than the leader has confirmed */
	MUTANT_HEARTBEAT_UNCHECKED, /* 26: a heartbeat does not check the previous entry */
	MUTANT_ACK_LAST_INDEX,		/* 27: acknowledges its own last index */
	MUTANT_ACK_BEFORE_DURABLE,	/* 28: acknowledges before the write is durable */
	MUTANT_ACK_NAMES_TERM,		/* 28: an acknowledgement does not name the write on which it depends */
	MUTANT_COMMIT_OLD_TERM,		/* 29: commits an entry of an older term by counting (figure 8) */
	MUTANT_SELF_COUNT_EARLY,	/* 30: the leader counts its own entries before they are durable */
	MUTANT_QUORUM_SHORT,		/* 31: a quorum lacks one vote if the number of voters is even */
	MUTANT_MATCH_FROM_NEXT,		/* 33: entries that were sent count as received */
	MUTANT_REJECTION_ACCEPTED,	/* 35: treats a rejection as success */
	MUTANT_BACKUP_BY_ONE,		/* 36: backs up by one entry per message */
	MUTANT_WINDOW_STAYS_FULL,	/* 37: answers do not free the window */
	MUTANT_PROBE_STUCK,			/* 38: the answer to a heartbeat does not end probing */
	MUTANT_VERIFIED_KEPT,		/* 41: keeps the verified index when the term changes */
	MUTANT_DURABLE_KEPT,		/* 42: truncation does not take back the durable index (append ABA) */
	MUTANT_ACK_IN_OTHER_ROLE,	/* 44: acknowledges a write that it started in another role */
	MUTANT_COMPACTED_ONE_MORE,	/* 45: treats one entry too many as dropped */
	MUTANT_OLDER_OP_VOUCHES,	/* 46: an earlier write makes a later one count as durable */
	MUTANT_FORMED_BY_MAJORITY,	/* 83: a majority decides before all logs are known */
	MUTANT_STUCK_DISK_LEADS,	/* 54: a leader with a stuck disk remains leader */
	MUTANT_OUTGOING_IGNORED,	/* 84: ignores the outgoing half of a joint quorum */
	MUTANT_ROOM_IGNORED,		/* 80: sends entries to a peer that has no room for them */
	MUTANT_TRANSFER_EARLY,		/* 22: a leader hands over to a peer that lacks entries */
	MUTANT_TRANSFER_FOR_EVER,	/* 22: a leader waits forever for its successor */
	/* reads and forwarded proposals */
	MUTANT_READ_UNCONFIRMED,	/* 71: a leader answers a read without asking whether it was deposed */
	MUTANT_READ_BEFORE_COMMIT,	/* 72: a read index before a commit in the leader's own term */
	MUTANT_READ_OLD_ANSWER,		/* 73: an answer to an append that was sent before the read confirms it */
	MUTANT_LEASE_FROM_ANSWER,	/* 74: a lease starts when the answer arrives, and leaves nothing for the clocks */
	MUTANT_LEASE_KEPT,			/* 74: a leader keeps its lease when it asks another node to campaign */
	MUTANT_LEASE_FORGOTTEN,	/* 74: a follower forgets its promise at a restart */
	MUTANT_REFUSAL_FORGOTTEN,	/* 76: places a copy of a forwarded proposal that it has refused */
	MUTANT_FORWARD_TWICE,		/* 77: places a forwarded proposal again when it is repeated */
	MUTANT_FORWARD_ANY_TERM,	/* 77: takes proposals that were forwarded in an older term */
	/* changes of members */
	MUTANT_ANYBODY_CAMPAIGNS,	/* 11: a learner or a removed node campaigns */
	MUTANT_NEW_VOTER_MUTE,		/* 12: a new voter refuses to vote until it knows that it is one */
	MUTANT_CONFIG_BEFORE_COMMIT,	/* 64: takes a configuration before a commit in its own term */
	MUTANT_CONFIG_KEPT,			/* 65: keeps a configuration whose entry was truncated */
	MUTANT_CONFIG_WHEN_COMMITTED,	/* 65: a configuration becomes active only when it is committed */
	MUTANT_JOINT_UNION,			/* 66: a joint quorum is a majority of both halves together */
	MUTANT_JOINT_FORGOTTEN,		/* 66: forgets at a restart that a configuration is joint */
	MUTANT_REMOVED_LEADS,		/* 67: a removed leader remains leader */
	MUTANT_REMOVED_GIVES_UP,	/* 68: a removed node stops campaigning too early */
	MUTANT_CONFIG_ON_CONFIG,	/* 69: takes a configuration before the previous one is committed */
	MUTANT_ID_REUSED,			/* 70: assigns a removed member's id to another log */
	MUTANT_SESSION_KEPT,		/* 82: the same, and the leader keeps what it knew of the old log */
	/* snapshots */
	MUTANT_SNAPSHOT_TRUNCATES,	/* 56: a snapshot removes valid entries after it */
	MUTANT_SNAPSHOT_SUFFIX_KEPT,	/* 57: keeps entries after a snapshot with which they conflict */
	MUTANT_SNAPSHOT_CONFIG_KEPT,	/* 60: a snapshot keeps an uncommitted configuration */
	MUTANT_SNAPSHOT_TERM_IGNORED,	/* 57: follows an older leader after a snapshot of a newer term */
	MUTANT_PREVIOUS_BELOW_FIRST,	/* 39: a previous entry that was dropped counts as a conflict */
	/* witnesses */
	MUTANT_WITNESS_SILENT,		/* 94: a witness never campaigns, whatever the others lack */
	MUTANT_WITNESS_LEADS,		/* 94: it leads on */
	MUTANT_WITNESS_PROPOSES,	/* 94: it takes proposals */
	MUTANT_WITNESS_FORGETS,		/* 94: it drops whatever is committed */
	/* members that cannot apply */
	MUTANT_UNHEALTHY_LEADS,		/* 96: a leader that cannot apply leads on */
	MUTANT_UNHEALTHY_CAMPAIGNS, /* 96: such a node campaigns before a healthy one */
	MUTANT_STUCK_FOR_EVER,		/* 96: a stuck node never asks for a snapshot */
	MUTANT_QUORUM_ROOM_IGNORED, /* 96: a leader takes entries that no quorum has room for */
	/* the order of transactions (src/replication/order) */
	MUTANT_TURN_ANY_TERM,		/* 95: places a transaction in a later term than it was checked in */
	MUTANT_TURN_COVERED_AGREED, /* 95: takes an entry that a snapshot covers for its own */
	MUTANT_TURN_TERM_IGNORED,	/* 95: takes any entry at the expected index for its own */
	MUTANT_TURN_TAKEN_BY_BOTH,	/* 95: the applier executes what a session is about to commit */
	MUTANT_TURN_ORPHAN_PASSES,	/* 95: the gate stays open although a promise was broken */
	MUTANT_TURN_FENCE_EARLY,		/* 95: the gate opens before a new leader's tables are complete */
	MUTANT_TURN_OLD_WRITES,		/* 95: lets transactions through that began to write before the gate was closed */
	MUTANT_TURN_OLD_SNAPSHOT,	/* 95: the same for the snapshots of SERIALIZABLE ones */
	MUTANT_TURN_ALL_EXCUSED,	/* 95: the same if they have done nothing since, although others had led, or orphans had no locks */
	MUTANT_COUNT
} RaftMutant;

#ifdef RAFT_MUTANTS
extern RaftMutant raft_mutant;
#define MUTANT(name)	(raft_mutant == MUTANT_##name)
#else
#define MUTANT(name)	0
#endif

#endif							/* RAFT_CORE_MUTANTS_H */
