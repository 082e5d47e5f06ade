/*-------------------------------------------------------------------------
 *
 * timeslice.h
 *	  Lets a session that many others wait for get a processor sooner.
 *
 * This is only a hint to the kernel: neither function fails, and no result depends on them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_TIMESLICE_H
#define RAFT_COMMIT_TIMESLICE_H

/* Asks for a short time slice: when this process is woken, its work is brief but urgent. */
extern void raft_timeslice_shorten(void);

/* Restores the usual time slice, if it was shortened. */
extern void raft_timeslice_restore(void);

#endif							/* RAFT_COMMIT_TIMESLICE_H */
