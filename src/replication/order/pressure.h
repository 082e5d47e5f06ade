/*-------------------------------------------------------------------------
 *
 * pressure.h
 *	  Back pressure on a server: estimates what a transaction will cost a follower, and delays its
 *	  commit as the throttle (throttle.h) says.
 *
 * Where these functions take a "table", that is its OID, or else the RaftSegmentType of a segment
 * that is treated as one row.  "bytes" is the size of the encoded rows.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_PRESSURE_H
#define RAFT_ORDER_PRESSURE_H

#include "server/group/group.h"

extern const RaftGroupPart raft_pressure_part;

/* --- the applier and the parallel applier --- */

/*
 * Tells us that the time since the last measurement was not spent on rows, for example because the process
 * has slept.
 */
extern void raft_pressure_restart_clock(void);

/*
 * Records that the time since the last call of this function or of raft_pressure_restart_clock() was spent
 * on the given number of rows of a table.  Does nothing in a process that has never called the latter.
 */
extern void raft_pressure_measure(Oid table, int rows, Size bytes);

/*
 * Tells us that the next measurement does not include work that index workers have yet to do, and so must
 * not lower the table's cost.  Otherwise rows would seem cheap until the applier waits for the workers, and
 * no writer would be throttled.
 */
extern void raft_pressure_expect_more(void);

/*
 * Records that a search has read the given number of pages of a table in vain, in "time" microseconds.  If
 * the leader expects such scans (raft_pressure_count_scan()), that time is not added to the cost of the
 * rows.
 */
extern void raft_pressure_measure_scan(Oid table, int pages, RaftTime time, bool is_expected);

/* --- the node worker --- */

/* Returns a measured cost for an acknowledgement to the leader, or 0 if there is no new one. */
extern uint64 raft_pressure_report(RaftGroup *group);

/*
 * Accepts any nonzero result of raft_pressure_report() from a follower that could take over and has
 * this applied index.  Ignores it if another such follower is ahead.
 */
extern void raft_pressure_receive(RaftGroup *group, RaftTime now, RaftIndex applied, uint64 report);

/*
 * Wakes the sessions that may commit now, given the leader's commit index and the applied index of
 * the most advanced follower that could take over (0 = none).  A leader must call this at least once
 * per raft_pg.heartbeat_interval.
 */
extern void raft_pressure_observe(RaftGroup *group, RaftTime now, RaftIndex commit,
								  RaftIndex applied);

/* --- sessions --- */

/* Adds the given number of rows of a table to the estimated cost of the current transaction. */
extern void raft_pressure_count(Oid table, int rows, Size bytes);

/*
 * Adds to the current transaction's estimated cost the pages of a table that a follower will read in order
 * to find the rows.
 */
extern void raft_pressure_count_scan(Oid table, double pages);

/* Waits until the current transaction may commit.  The wait can be canceled. */
extern void raft_pressure_await(RaftGroup *group);

/* Forgets the counted rows, because the transaction has ended or will encode them again. */
extern void raft_pressure_forget(void);

#endif							/* RAFT_ORDER_PRESSURE_H */
