/*-------------------------------------------------------------------------
 *
 * pressure.h
 *	  The throttle (throttle.h) in shared memory.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_PRESSURE_H
#define RAFT_ORDER_PRESSURE_H

#include "server/group/group.h"

extern const RaftGroupPart raft_pressure_part;

/* Node worker: as raft_throttle_observe(), with raft_pg.max_replay_lag. */
extern void raft_pressure_observe(RaftGroup *group, RaftTime now, RaftIndex commit,
								  RaftIndex applied);

/* Waits until it is this transaction's turn to commit, at most for raft_pg.max_replay_lag. */
extern void raft_pressure_await(RaftGroup *group);

#endif							/* RAFT_ORDER_PRESSURE_H */
