/*-------------------------------------------------------------------------
 *
 * disk_reserve.h
 *	  Keeps room for WAL on a disk that the tables are filling.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DISK_RESERVE_H
#define RAFT_DISK_RESERVE_H

#include "access/xlogdefs.h"

/*
 * The reserves of disk space, as numbers of WAL segments that must still fit.  As the disk fills up, these limits
 * are reached in this order.
 */
typedef enum RaftDiskReserve
{
	RAFT_RESERVE_CHECKPOINT = 6,	/* below this, we ask for checkpoints */
	RAFT_RESERVE_GROWTH = 4,	/* below this, sessions add no data, and the server should not lead */
	RAFT_RESERVE_LAST = 2		/* below this, no rows are written, not even by the applier or by
								 * DELETE */
} RaftDiskReserve;

/* For how long the result of a look at the disk is trusted. */
#define RAFT_RESERVE_INTERVAL_MS	20

/*
 * Returns true if the disk has less room than this reserve.  "position" is a recent insert position of
 * the WAL.  This takes no lock and allocates no memory, so a signal handler or a thread may call it.
 */
extern bool raft_disk_is_low(RaftDiskReserve reserve, XLogRecPtr position);

/*
 * Returns the result of is_low(), which examines a disk, or false if the process must first get on with its work.
 * The handler of a periodic timeout must examine disks only through this function.
 */
extern bool raft_disk_check_in_timer(bool (*is_low) (void));

/* Raises ERROR 53100 if the disk has less room than this reserve.  Cheap enough to call for each row. */
extern void raft_disk_require(RaftDiskReserve reserve);

/* For use in ereport(): supplies the SQLSTATE and the texts of the error that raft_disk_require() raises. */
extern int	raft_errdisk_is_low(void);

/*
 * Executes "call" in one of our workers.  Raises ERROR 53100 if the disk has less room than the reserve, before the
 * call or during it.  This is for index_build() and the like, which write any amount and offer no hook.  Calls must
 * not be nested.
 */
#define RAFT_CALL_WATCHING_DISK(reserve, call) \
	do { \
		raft_disk_watch_begin(reserve, NULL); \
		PG_TRY(); \
		{ \
			call; \
		} \
		PG_CATCH(); \
		{ \
			raft_disk_watch_end(); \
			PG_RE_THROW(); \
		} \
		PG_END_TRY(); \
		raft_disk_watch_end(); \
	} while (0)

/*
 * Like raft_disk_require(), but also starts a timer that requests a query cancel if the disk gets low later, and
 * if "may_cancel" is NULL or returns true in the signal handler.  If the timer is already active, it goes on with
 * the larger of the two reserves.
 */
extern void raft_disk_watch_begin(RaftDiskReserve reserve, bool (*may_cancel) (void));

/* Returns true while that timer is active.  After an error, PostgresMain() disables it. */
extern bool raft_disk_watch_is_active(void);

/* Returns true if that timer has requested a cancel since it was last started. */
extern bool raft_disk_watch_has_canceled(void);

/* Stops that timer, and withdraws its request for a cancel. */
extern void raft_disk_watch_stop(void);

/* Like raft_disk_watch_stop(), but raises ERROR 53100 if the timer has requested a cancel. */
extern void raft_disk_watch_end(void);

/* Asks for a checkpoint if the WAL has entered a new segment since the last call, and the disk is low. */
extern void raft_disk_recycle_wal(XLogRecPtr position);

#endif							/* RAFT_DISK_RESERVE_H */
