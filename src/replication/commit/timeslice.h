/*-------------------------------------------------------------------------
 *
 * timeslice.h
 *	  Lets a session that many others wait for get a processor sooner.
 *
 * This is only a hint to the operating system.  Neither function raises an error, and no result depends on them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TIMESLICE_H
#define RAFT_TIMESLICE_H

/* From now on, this process has little to do when it is woken, but that is urgent. */
extern void raft_timeslice_shorten(void);

/* It is scheduled as before.  Does nothing if it is in no hurry. */
extern void raft_timeslice_restore(void);

#endif							/* RAFT_TIMESLICE_H */
