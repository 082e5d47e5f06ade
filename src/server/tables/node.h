/*-------------------------------------------------------------------------
 *
 * node.h
 *	  The row of raft.node: the identity that raft_start() or raft_join() gave this database.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TABLES_NODE_H
#define RAFT_TABLES_NODE_H

#include "raft_pg.h"
#include "datatype/timestamp.h"

/*
 * The progress of adopting a database that had objects at raft_start(): see replication/adoption.
 */
typedef enum RaftAdoptionStage
{
	RAFT_ADOPTION_NONE,			/* adoption is complete, or there was nothing to adopt */
	RAFT_ADOPTION_PREPARING,	/* first stage: all transactions still commit locally, without the
								 * Raft log */
	RAFT_ADOPTION_FINISHING		/* last stage: only transactions that wrote before it began commit
								 * without the Raft log */
} RaftAdoptionStage;

/* The row of raft.node. */
typedef struct RaftNodeRow
{
	/* this node's name and id, and the id of its group */
	char	   *node;
	RaftNodeId	node_id;
	uint8		group_id[RAFT_GROUP_ID_BYTES];

	/* the payload of the configuration entry with which the node starts */
	bytea	   *bootstrap;
	uint64		log_id;			/* id that the log must get when it is created; 0 = any */
	uint8		former_group[RAFT_GROUP_ID_BYTES];	/* group left by raft_recover(); zeros = none */
	RaftIndex	kept_index;		/* last entry that is kept of the log of the group left by
								 * raft_recover(); 0 = all */
	bool		overwrite;		/* joining may replace the contents of this database */
	bool		is_witness;		/* the node stores the log, but has no data */
	RaftAdoptionStage adoption;
	TimestampTz removed_at;		/* when the node was removed from its group; 0 = it was not */
} RaftNodeRow;

/* Locks raft.node until the transaction ends, so that no other session starts or stops the node. */
extern void raft_node_row_lock(void);

/* Reads the row of raft.node; false if the database has no node.  Needs no privilege. */
extern bool raft_node_row_read(RaftNodeRow *row);

/*
 * Returns true if this database has a node that replicates its contents, even while that node is
 * stopped.  Returns false without a node, on a witness, and during pg_upgrade or the extension's
 * own scripts.  The answer is cached.  Call this in a transaction.
 */
extern bool raft_replicates_database(void);

/*
 * raft_adoption_stage() returns the cached stage of this database's adoption, or RAFT_ADOPTION_NONE
 * if the database is not replicated.  raft_node_row_set_adoption() stores a new stage in raft.node.
 */
extern RaftAdoptionStage raft_adoption_stage(void);
extern void raft_node_row_set_adoption(RaftAdoptionStage stage);

/* Records that the node was removed from its group, which is permanent. */
extern void raft_node_row_set_removed(void);

/*
 * For raft_recover(): moves the node to a new group with this id and these members (jsonb).
 * Stores former_group, bootstrap and kept_index from "row".
 */
extern void raft_node_row_leave_group(const RaftNodeRow *row, const uint8 *group_id, Datum members);

/* Clears log_id in raft.node once the log has been created: no other log may ever get that id. */
extern void raft_node_row_clear_log_id(void);

/*
 * Deletes the row of raft.node, so that a copy of a node's files, such as a restored backup, can
 * join as a new member.  Call raft_node_row_lock() first.
 */
extern void raft_node_row_delete(void);

/*
 * Inserts the row, which must not exist yet; "members" is jsonb.  Call raft_node_row_lock() first.
 */
extern void raft_node_row_insert(const RaftNodeRow *row, Datum members);

/* --- raft.confirmations: what raft_confirm_identity() has allowed --- */

/*
 * Each start of a node draws a random number that identifies the start, its incarnation.
 * raft_confirmations_add() records that the files left by the start with this incarnation may
 * continue as the node, even if they are a copy, such as a restored backup.
 * raft_confirmations_contain() returns true if that was recorded.  Both need a transaction.
 */
extern void raft_confirmations_add(uint64 incarnation);
extern bool raft_confirmations_contain(uint64 incarnation);

#endif							/* RAFT_TABLES_NODE_H */
