/*-------------------------------------------------------------------------
 *
 * slots.h
 *	  Progress and outcome of the command that a backend has proposed.
 *
 * Each backend has one proposal slot, because it waits for one command at a time.
 *
 *	  backend								node worker
 *	  FREE -> QUEUED --------- take ------> TAKEN
 *	    ^       |								|-- refused ---------> SETTLED
 *	    |   withdraw							'-- placed -> PLACED
 *	    |       v								                |-- applied (applier) --> SETTLED
 *	    '----- FREE								                '-- superseded ---------> SETTLED
 *
 * On a node that does not lead, TAKEN is followed by FORWARDED: the command was passed to the
 * leader.  It is PLACED when it arrives in this node's log.
 *
 * A slot is settled by
 *	- the node worker: placed (index, term), refused, log full, stopped;
 *	- the applier: applied (or failed) when it has applied the entry with the slot's
 *	  origin; superseded when it has applied a no-op of a higher term first, because
 *	  then no further entry of a lower term, in which the command was placed or
 *	  forwarded, can follow; unknown when an error occurred
 *	  after the applier's commit, but before the slot was settled.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SLOTS_H
#define RAFT_SLOTS_H

#include "server/group/group.h"
#include "server/proposal/outcome.h"

typedef enum RaftWaitMode
{
	RAFT_WAIT_PLACED = 0,		/* wait until the command is in this node's log */
	RAFT_WAIT_APPLIED = 1,		/* wait until the command has been applied on this node */

	/*
	 * Flag to add to either mode: if this node does not lead, the command may be forwarded to the
	 * leader.
	 */
	RAFT_WAIT_FORWARDED = 2
} RaftWaitMode;

extern const RaftGroupPart raft_slots_part;

/* --- backends: each uses the slot with its own number --- */

/*
 * Prepares this backend's slot for the outcome of a new command, and returns the serial number
 * that identifies the command.  Call this before queuing it.  The backend's latch is set when the
 * outcome is known.  If the process exits, a command that is still queued is withdrawn.
 */
extern uint64 raft_slot_enter(RaftSlots *slots, RaftWaitMode mode);

extern bool raft_slot_is_settled(RaftSlots *slots);

/*
 * Returns the serial number of this backend's command if that was forwarded to the leader and is
 * not in this node's log yet; otherwise 0.
 */
extern uint64 raft_slot_is_forwarded(RaftSlots *slots);

/*
 * Ends the wait for this backend's command: copies its outcome to *result, and frees the slot.  If
 * there is no outcome yet, a command that is still queued is withdrawn, and reported as
 * RAFT_OUTCOME_NO_LEADER; one that the node worker has taken is reported as RAFT_OUTCOME_UNKNOWN.
 */
extern void raft_slot_leave(RaftSlots *slots, RaftProposalResult *result);

/*
 * Gets the log index and term of the command that the backend with slot "number" waits for.
 * Returns false if there is no such command, or it has not been appended to this node's log.
 */
extern bool raft_slot_place(RaftSlots *slots, int number, RaftIndex *index, RaftTerm *term);

/* --- node worker --- */

/*
 * Makes the serial numbers of new commands carry boot_count in their high bits, so that none from
 * before a restart is used again.  Call this when the node worker starts.
 */
extern void raft_slots_start(RaftSlots *slots, uint64 boot_count);

/*
 * Marks the command with this serial, in slot "number", as taken from the queue by the node
 * worker, so that it can no longer be withdrawn.  Sets *forwarded to the term in which it was
 * already forwarded to a leader, or 0.  Returns false if the command is to be skipped, because its
 * backend no longer waits for it, or it has arrived in the log or got an outcome already.
 */
extern bool raft_slot_take(RaftSlots *slots, uint32 number, uint64 serial, RaftTerm *forwarded);

/* Records that a command was forwarded to the leader of "term", in message number "round". */
extern void raft_slot_forwarded(RaftSlots *slots, const RaftOrigin *origin, RaftTerm term,
								uint64 round);

/*
 * Call this when the leader has refused the forwarding message with number "round".  Gives this
 * outcome to the commands that were last forwarded in that message, and wakes their backends.
 */
extern void raft_slots_forward_refused(RaftSlots *slots, uint64 round, RaftOutcome outcome,
									   RaftNodeId leader);

/*
 * Ends the wait for all commands that are in this node's log or were forwarded to the leader, with
 * RAFT_OUTCOME_UNKNOWN.  Call this when the log restarts after a Raft snapshot, which may or may
 * not contain their effects.
 */
extern void raft_slots_log_restarted(RaftSlots *slots);

/*
 * Records that a command has been appended to this node's log at this index and term, and wakes
 * its backend if that waits only for this (RAFT_WAIT_PLACED).  Does nothing if the backend no
 * longer waits.
 */
extern void raft_slot_placed(RaftSlots *slots, const RaftOrigin *origin, RaftIndex index,
							 RaftTerm term);

/*
 * Gives this outcome to a command that the node worker has taken from the queue, but neither
 * appended nor forwarded, and wakes its backend.  "leader" is the known leader, or 0.
 */
extern void raft_slot_refused(RaftSlots *slots, const RaftOrigin *origin,
							  RaftOutcome outcome, RaftNodeId leader);

/*
 * Ends the wait for all commands when the node worker exits: those still queued get
 * RAFT_OUTCOME_STOPPED, and those already taken RAFT_OUTCOME_UNKNOWN.  "term" is the node's last
 * term, and "ready" its last committed index.  They are used to set each result's is_committed,
 * which a backend could not find out later, once the group's shared memory is reset.
 */
extern void raft_slots_abandon(RaftSlots *slots, RaftTerm term, RaftIndex ready);

/* --- applier --- */

/*
 * Reports to the proposing backend, if it still waits, that its command has been applied at this
 * index and term, and wakes it.  sqlstate and message describe the command's error; sqlstate is 0
 * if it raised none.
 */
extern void raft_slot_applied(RaftSlots *slots, const RaftOrigin *origin, RaftIndex index,
							  RaftTerm term, int sqlstate, const char *message);

/*
 * Ends the wait for all commands at log indexes up to "applied", with RAFT_OUTCOME_UNKNOWN.  Call
 * this when those entries have been applied, but their results were lost before the proposing
 * backends could be told.
 */
extern void raft_slots_results_lost(RaftSlots *slots, RaftIndex applied);

/*
 * Ends the wait for all commands that were appended or forwarded in a term lower than "term", with
 * RAFT_OUTCOME_SUPERSEDED.  Call this when a leader's no-op entry of this term has been applied:
 * no entry of a lower term can follow it.
 */
extern void raft_slots_supersede(RaftSlots *slots, RaftTerm term);

#endif							/* RAFT_SLOTS_H */
