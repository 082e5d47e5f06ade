/*-------------------------------------------------------------------------
 *
 * disk_reserve.h
 *	  Keeps room for WAL on a disk that is filling up.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DISK_RESERVE_H
#define RAFT_DISK_RESERVE_H

#include "access/xlogdefs.h"

/*
 * The reserves of disk space, as numbers of WAL segments that must still fit.  As the disk fills
 * up, these limits are reached in this order.
 */
typedef enum RaftDiskReserve
{
	RAFT_RESERVE_CHECKPOINT = 6,	/* below this, we ask for checkpoints */
	RAFT_RESERVE_GROWTH = 4,	/* sessions add no data, and the server should not lead */
	RAFT_RESERVE_SNAPSHOT = 3,	/* a Raft snapshot gives up */
	RAFT_RESERVE_LAST = 2,		/* no rows are written, not even by the applier or by DELETE */
	RAFT_RESERVE_SEGMENT = 1,	/* no table is read if its hint bits are WAL-logged */
	RAFT_RESERVE_NONE = 0
} RaftDiskReserve;

extern void raft_disk_shmem_request(void);
extern void raft_disk_shmem_startup(void);

/* --- the room that is left --- */

/* Returns the free bytes of a path's file system, or PG_INT64_MAX if that does not tell. */
extern int64 raft_disk_free_bytes(const char *path);

/* Returns true if at least n recycled WAL segments follow the current one. */
extern bool raft_disk_has_recycled_segments(int n);

/* Looks at the disks, and returns how many more WAL segments fit.  All processes learn that. */
extern uint32 raft_disk_measure(void);

/* Returns the last result of raft_disk_measure() in any process.  A thread may call this. */
extern uint32 raft_disk_room(void);

#define raft_disk_is_low(reserve)	(raft_disk_room() < (uint32) (reserve))

/* For the disk watcher: cancels the writers that must leave more room than the disks have. */
extern void raft_disk_cancel_writers(uint32 room);

/* --- writers --- */

/*
 * Call this before writing.  Raises ERROR 53100 if there is less room than the reserve.  Otherwise
 * the current watch, if any, enforces at least this reserve.  It is cheap enough for each row.
 */
extern void raft_disk_require(RaftDiskReserve reserve);

/* For use in ereport(): supplies the SQLSTATE and the texts of that error. */
extern int	raft_errdisk_is_low(void);

/*
 * Lets the disk watcher cancel this process while there is less room than the reserve, until
 * raft_disk_watch_stop().  Unless "is_writer", it does so only if the transaction has an xid or
 * temporary files on that disk, or if raft_disk_require() would now refuse what it has allowed.
 * Watches can be nested, and then have the largest of their reserves.
 */
extern void raft_disk_watch_begin(RaftDiskReserve reserve, bool is_writer);

/*
 * Ends the innermost watch.  Returns true if the disk watcher has canceled this process.  The
 * caller must then fail, even if nothing has noticed the cancel: its signal may have cut short a
 * system call of a user's function.
 */
pg_nodiscard extern bool raft_disk_watch_stop(void);

/* Returns true if raft_disk_watch_stop() would. */
extern bool raft_disk_watch_is_canceled(void);

/* Like raft_disk_watch_stop(), but raises ERROR 53100 after a cancel. */
extern void raft_disk_watch_end(void);

/*
 * Suspends all watches until the transaction has ended, since a commit must not be canceled.
 * Returns true like raft_disk_watch_stop().
 */
pg_nodiscard extern bool raft_disk_watch_suspend(void);

/* Resumes the watches after the end of a transaction. */
extern void raft_disk_watch_resume(void);

/* Executes "call" under a watch, in one of our workers.  A cancel becomes ERROR 53100. */
#define RAFT_CALL_WATCHING_DISK(reserve, call) \
	do { \
		raft_disk_watch_begin(reserve, true); \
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

/* The same for a call that is sure to write much, and so is not even begun on a low disk. */
#define RAFT_WRITE_WATCHING_DISK(reserve, call) \
	RAFT_CALL_WATCHING_DISK(reserve, (raft_disk_require(reserve), call))

#endif							/* RAFT_DISK_RESERVE_H */
