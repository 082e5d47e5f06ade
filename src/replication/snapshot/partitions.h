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

#endif							/* RAFT_SNAPSHOT_PARTITIONS_H */
