/*-------------------------------------------------------------------------
 *
 * hash_keys.h
 *	  Hash partitions by regclass and the like.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_HASH_KEYS_H
#define RAFT_DDL_HASH_KEYS_H

#include "raft_pg.h"

#include "util/utility.h"

/* For hooks.c: gives such a key of a new table a hash function on which all nodes agree. */
extern void raft_hash_keys_utility(const RaftUtility *call);

#endif							/* RAFT_DDL_HASH_KEYS_H */
