/*-------------------------------------------------------------------------
 *
 * control.h
 *	  Requests to the node worker that are not entries of the log.
 *
 * Each request wakes the node worker, which signals state_cv when it has answered.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_GROUP_CONTROL_H
#define RAFT_GROUP_CONTROL_H

#include "server/group/group.h"

extern const RaftGroupPart raft_control_part;

/* --- compaction --- */

/* Asks to drop all entries that no member needs.  Returns the number of the request. */
extern uint32 raft_compaction_request(RaftGroup *group);
extern bool raft_compaction_is_done(RaftGroup *group, uint32 request);

/* Node worker: returns the number of the last request, and answers all up to a number. */
extern uint32 raft_compaction_wanted(RaftGroup *group);
extern void raft_compaction_done(RaftGroup *group, uint32 request);

/* --- transfer of leadership, to a member or RAFT_ANY_SUCCESSOR --- */

/* Returns false if another transfer is requested. */
extern bool raft_transfer_request(RaftGroup *group, uint32 successor);

/* Returns the requested successor; 0 = none. */
extern uint32 raft_transfer_wanted(RaftGroup *group);

/* Answers or withdraws the request, if it is still for this successor. */
extern void raft_transfer_end(RaftGroup *group, uint32 successor);

/* --- the drain that precedes it (drain.c) --- */

extern const RaftGroupPart raft_drain_part;
extern bool raft_drain_is_running(RaftGroup *group);
extern void raft_drain_enter(void);
extern void raft_drain_leave(void);
extern void raft_drain_await_login(Oid database, bool is_superuser);
extern RaftTime raft_drain_advance(RaftGroup *group, RaftTime began, RaftTime now);
extern void raft_drain_end(RaftGroup *group);

/* --- shutdown of the server --- */

/* The time at which incoming streams end, after the transfer; 0 = the server keeps running. */
extern RaftTime raft_shutdown_deadline(RaftGroup *group);
extern void raft_shutdown_set_deadline(RaftGroup *group, RaftTime deadline);

#endif							/* RAFT_GROUP_CONTROL_H */
