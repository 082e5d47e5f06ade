/*-------------------------------------------------------------------------
 *
 * partitions.h
 *	  Attaches a partition in a time that does not depend on the number of its siblings.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_PARTITIONS_H
#define RAFT_SNAPSHOT_PARTITIONS_H

#include "raft_pg.h"

#include "util/utility.h"

/*
 * Executes ALTER TABLE .. ATTACH PARTITION, without comparing its bound with the others.
 * Changes the statement.
 */
extern void raft_partition_attach(const RaftUtility *call);

/* Does what ALTER INDEX .. ATTACH PARTITION does, for indexes that this process has created. */
extern void raft_partition_attach_index(const RangeVar *parent_name, const RangeVar *name);

#endif							/* RAFT_SNAPSHOT_PARTITIONS_H */
