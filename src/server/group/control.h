/*-------------------------------------------------------------------------
 *
 * control.h
 *	  Requests to the node worker that are not entries of the log.
 *
 * These are requests for compaction and for a transfer of leadership. Each wakes the node
 * worker, which signals the group's state_cv when it has answered.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_GROUP_CONTROL_H
#define RAFT_GROUP_CONTROL_H

#include "server/group/group.h"

extern const RaftGroupPart raft_control_part;

/* --- compaction --- */

/*
 * raft_compaction_request() asks the node worker to drop all log entries that no member needs, and
 * returns the number of the request.  raft_compaction_is_done() returns true once it has been
 * served.
 */
extern uint32 raft_compaction_request(RaftGroup *group);
extern bool raft_compaction_is_done(RaftGroup *group, uint32 request);

/*
 * For the node worker: these return the number of the latest request for compaction, and mark all
 * requests up to a number as served.
 */
extern uint32 raft_compaction_wanted(RaftGroup *group);
extern void raft_compaction_done(RaftGroup *group, uint32 request);

/* --- transfer of leadership, to a member or RAFT_ANY_SUCCESSOR --- */

/*
 * Asks the node worker to transfer the leadership to "successor", a node id or RAFT_ANY_SUCCESSOR, and does not
 * wait.  "reason" is for raft_history.  Returns false if a request is pending already.
 */
extern bool raft_transfer_request(RaftGroup *group, uint32 successor, const char *reason);

/* Returns a palloc'd copy of the reason that was given with the last request for a transfer. */
extern char *raft_transfer_reason(RaftGroup *group);

/* Returns the successor that the pending request for a transfer names; 0 = there is no request. */
extern uint32 raft_transfer_wanted(RaftGroup *group);

/*
 * Clears the pending request for a leadership transfer if it still names this successor, and wakes
 * the node worker.  Used both to answer a request and to withdraw it.
 */
extern void raft_transfer_end(RaftGroup *group, uint32 successor);

/*
 * Returns since when a transfer of this group's leadership has been waiting for the successor to build its
 * indexes, or 0 if no transfer is.
 */
extern TimestampTz raft_transfer_awaits_builds_since(RaftGroup *group);

/* --- the drain that precedes a transfer; drain.c describes these functions --- */

extern const RaftGroupPart raft_drain_part;
extern bool raft_drain_is_running(RaftGroup *group);
extern void raft_drain_enter(bool decides);
extern void raft_drain_leave(void);
extern void raft_drain_note_prepared(RaftGroup *group, const char *gid, bool is_new);
extern void raft_drain_note_decided(RaftGroup *group, const char *gid);
extern void raft_drain_forget_prepared(RaftGroup *group);
extern void raft_drain_await_login(Oid database, bool is_superuser);
extern RaftTime raft_drain_advance(RaftGroup *group, RaftTime began, RaftTime now, RaftTime timeout);
extern void raft_drain_end(RaftGroup *group);

/* --- shutdown of the server --- */

/*
 * These read and set the raft_now() time at which the streams from peers end during a server
 * shutdown, which leaves time to transfer the leadership first.  It is 0 while the server keeps
 * running.
 */
extern RaftTime raft_shutdown_deadline(RaftGroup *group);
extern void raft_shutdown_set_deadline(RaftGroup *group, RaftTime deadline);

#endif							/* RAFT_GROUP_CONTROL_H */
