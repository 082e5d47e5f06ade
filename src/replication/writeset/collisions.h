/*-------------------------------------------------------------------------
 *
 * collisions.h
 *	  Keeps references to dropped objects from colliding in a unique index.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_COLLISIONS_H
#define RAFT_WRITESET_COLLISIONS_H

#include "raft_pg.h"

#include "nodes/execnodes.h"
#include "replication/writeset/decode.h"

/* Returns the OIDs of the table's open indexes in which that can happen; nearly always NIL. */
extern List *raft_collisions_indexes(ResultRelInfo *table, const RaftDecodedColumns *columns);

/* Gives the references in a new, virtual row other numbers if it would collide in one of these. */
extern void raft_collisions_avoid(ResultRelInfo *table, List *indexes,
								  const RaftDecodedColumns *columns, TupleTableSlot *row,
								  EState *estate);

#endif							/* RAFT_WRITESET_COLLISIONS_H */
