/*-------------------------------------------------------------------------
 *
 * node.h
 *	  The row of raft.node: the identity that raft_start() gave this database.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_NODE_H
#define RAFT_CATALOG_NODE_H

#include "raft_pg.h"
#include "datatype/timestamp.h"

/* How far a database that had objects at raft_start() is adopted: see replication/adoption. */
typedef enum RaftAdoptionStage
{
	RAFT_ADOPTION_NONE,			/* it is, or there was nothing to adopt */
	RAFT_ADOPTION_PREPARING,	/* transactions commit without the log */
	RAFT_ADOPTION_FINISHING		/* only those do that have begun to write before */
} RaftAdoptionStage;

typedef struct RaftNodeRow
{
	char	   *node;
	RaftNodeId	node_id;
	uint8		group_id[RAFT_GROUP_ID_BYTES];
	bytea	   *bootstrap;
	uint64		log_id;			/* that the log must get when it is created; 0 = any */
	uint8		former_group[RAFT_GROUP_ID_BYTES];	/* left by raft_recover(); zeros = none */
	RaftIndex	kept_index;		/* last entry that it keeps of that group; 0 = all */
	bool		overwrite;		/* joining may replace the contents of this database */
	bool		is_witness;		/* stores the log and has no data */
	bool		commands_only;	/* the group does not replicate the database */
	RaftAdoptionStage adoption;
	TimestampTz removed_at;		/* from its group; 0 = it was not removed */
} RaftNodeRow;

/* Keeps other sessions from starting or stopping the node until the transaction ends. */
extern void raft_node_row_lock(void);

/* Returns false if raft_start() was never called.  Needs no privilege on the table. */
extern bool raft_node_row_read(RaftNodeRow *row);

/*
 * Is everything permanent in this database replicated?  Not without a node, on a witness, or in a
 * group for commands only.  It remains so while the node is stopped.  Cheap; needs a transaction.
 */
extern bool raft_replicates_database(void);

/* As cheap.  RAFT_ADOPTION_NONE without a node. */
extern RaftAdoptionStage raft_adoption_stage(void);
extern void raft_node_row_set_adoption(RaftAdoptionStage stage);

/* Records that the node was removed from its group, which is permanent. */
extern void raft_node_row_set_removed(void);

/* Moves the node to a new group with a random id; stores former_group, bootstrap, kept_index. */
extern void raft_node_row_leave_group(const RaftNodeRow *row, Datum members);

/* Removes log_id once the log has been created, because no other log may ever have it. */
extern void raft_node_row_clear_log_id(void);

/* For a clone that joins as a new member.  Caller must hold the lock. */
extern void raft_node_row_delete(void);

/* Caller must hold the lock, and there must be no row yet. */
extern void raft_node_row_insert(const RaftNodeRow *row, Datum members);

/* --- raft.resets: what raft_reset_identity() has allowed --- */

/* Allows the state that this start has left to continue as the node.  Needs a transaction. */
extern void raft_resets_add(uint64 incarnation);
extern bool raft_resets_contain(uint64 incarnation);

#endif							/* RAFT_CATALOG_NODE_H */
