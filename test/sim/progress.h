/*-------------------------------------------------------------------------
 *
 * progress.h
 *	  Shows the progress of a long run.
 *
 * This is the simulator's only clock that is not virtual.  It measures progress and speed, and
 * does not affect any run.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_PROGRESS_H
#define RAFT_TEST_SIM_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

extern void progress_every(uint64_t seconds);	/* 0 = after each run */
extern double progress_clock(void);
extern bool progress_is_due(void);
extern void progress_tell(const char *format,...) __attribute__((format(printf, 1, 2)));

#endif							/* RAFT_TEST_SIM_PROGRESS_H */
