/*-------------------------------------------------------------------------
 *
 * outcome.h
 *	  The outcome of a command that a backend has proposed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_OUTCOME_H
#define RAFT_OUTCOME_H

#include "server/group/group.h"

typedef enum RaftOutcome
{
	RAFT_OUTCOME_PENDING,
	RAFT_OUTCOME_PLACED,
	RAFT_OUTCOME_APPLIED,
	RAFT_OUTCOME_FAILED,		/* applied; the command's recorded result is an error */
	RAFT_OUTCOME_NOT_LEADER,	/* not appended; another node leads */

	/*
	 * Not appended to the log: the timeout expired, or the wait ended, before a leader took the
	 * command.
	 */
	RAFT_OUTCOME_NO_LEADER,
	RAFT_OUTCOME_SUPERSEDED,	/* replaced by another entry; will never be applied */
	RAFT_OUTCOME_LOG_FULL,		/* not appended; the log has no room */

	/*
	 * A proposed configuration was not appended, because the configuration on which it was based
	 * is no longer active.
	 */
	RAFT_OUTCOME_OUTDATED,

	/*
	 * The node worker took the command, but the wait ended without its result.  The command may
	 * have been applied, or may still be.
	 */
	RAFT_OUTCOME_UNKNOWN,
	RAFT_OUTCOME_STOPPED		/* not appended; the group stopped or failed */
} RaftOutcome;

typedef struct RaftProposalResult
{
	RaftOutcome outcome;
	RaftIndex	index;			/* the command's log index; 0 if it has none */
	RaftTerm	term;
	RaftNodeId	leader;			/* for RAFT_OUTCOME_NOT_LEADER: the leader, or 0 */
	int			sqlstate;		/* for RAFT_OUTCOME_FAILED: the error's code */

	/*
	 * For RAFT_OUTCOME_UNKNOWN: true if the command was known to be committed when the node worker
	 * exited.
	 */
	bool		is_committed;
	char	   *interrupted;	/* message of the error that ended the wait, palloc'd; or NULL */

	/*
	 * For RAFT_OUTCOME_FAILED: the primary message of the command's error.  This must be the last
	 * field, because slots.c copies the fields before it separately.
	 */
	char		message[256];
} RaftProposalResult;

/*
 * SQLSTATE and hint for a command that writes to a table not added with raft_add_command_table().
 */
#define RAFT_ERRCODE_NOT_REGISTERED	MAKE_SQLSTATE('5', '5', 'R', '0', '1')
#define RAFT_HINT_NOT_REGISTERED \
	"Name the table with raft_add_command_table(), once for all nodes."

/*
 * SQLSTATEs for a transaction that is not executed because its client-supplied request ID was used
 * before, and is recorded as committed or as aborted, respectively.
 */
#define RAFT_ERRCODE_COMMITTED	MAKE_SQLSTATE('5', '5', 'R', '0', '3')
#define RAFT_ERRCODE_ABORTED	MAKE_SQLSTATE('5', '5', 'R', '0', '4')

/* Returns true if a command with this outcome may be in the log, or may still be appended. */
extern bool raft_outcome_handed_over(RaftOutcome outcome);

/* Raises the outcome's ERROR, unless it is PLACED or APPLIED and the wait was not interrupted. */
extern void raft_proposal_check(RaftGroup *group, const RaftProposalResult *result);

/*
 * Raises ERROR 53400 if this node is the leader, and accepts no new entries because the logs of
 * too many other members are full.
 */
extern void raft_check_quorum_room(RaftGroup *group);

/*
 * While the group is being formed, returns a palloc'd text that lists the members with which this node is missing
 * a stream in either direction, and why.  Returns NULL if there are none, or if the group has been formed.
 */
extern char *raft_describe_awaited(RaftGroup *group);

/*
 * Returns a message that says why the log has no room for a new leader's first entry; NULL for
 * RAFT_LOG_HAS_ROOM.
 */
extern const char *raft_log_trouble_text(RaftLogTrouble trouble);

/*
 * Returns a palloc'd sentence that says for which member the log must keep old entries, or that there is none, or
 * that only the leader knows which.
 */
extern char *raft_describe_retention(RaftGroup *group, const RaftRetention *retention);

/*
 * Returns true if this node knows that the entry with this index and term is committed.  A term has
 * only one leader, so we need to look into the log only after a later one has begun.
 */
extern bool raft_entry_is_committed(RaftGroup *group, RaftIndex index, RaftTerm term);

#endif							/* RAFT_OUTCOME_H */
