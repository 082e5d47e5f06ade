/*-------------------------------------------------------------------------
 *
 * disk_space.h
 *	  Prevents a Raft snapshot from filling this server's disks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_DISK_SPACE_H
#define RAFT_SNAPSHOT_DISK_SPACE_H

#include "raft_pg.h"

/*
 * Raises ERROR 53100 unless this server's disks have room for a copy of the source's relations.
 * Then watches the free space until raft_disk_space_end(), and cancels whatever this process is
 * doing if a disk is about to fill up nevertheless.
 */
extern void raft_disk_space_begin(void);

/*
 * Stops watching the disks, and raises ERROR 53100 if one was about to fill up.  Call this in a
 * PG_FINALLY block, where that error supersedes the cancel.
 */
extern void raft_disk_space_end(void);

#endif							/* RAFT_SNAPSHOT_DISK_SPACE_H */
