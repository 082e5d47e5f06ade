/*-------------------------------------------------------------------------
 *
 * parts.h
 *	  The parts of a definition, and their hashes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_PARTS_H
#define RAFT_DDL_PARTS_H

#include "raft_pg.h"

#include "access/htup.h"
#include "nodes/pg_list.h"

/* A part is a row of a catalog.  It belongs to an owner: a relation, a type or a function. */
typedef enum RaftPartKind
{
	RAFT_PART_RELATION = 'r',
	RAFT_PART_SEQUENCE = 's',
	RAFT_PART_COLUMN = 'a',
	RAFT_PART_DEFAULT = 'd',
	RAFT_PART_CONSTRAINT = 'c',
	RAFT_PART_INDEX = 'i',
	RAFT_PART_RULE = 'w',
	RAFT_PART_TRIGGER = 'g',
	RAFT_PART_POLICY = 'p',
	RAFT_PART_TYPE = 't',
	RAFT_PART_DOMAIN_CONSTRAINT = 'o',
	RAFT_PART_FUNCTION = 'f'
} RaftPartKind;

/* For messages, such as "a column"; NULL if there is no such kind. */
extern const char *raft_part_noun(RaftPartKind kind);

/*
 * The rows (HeapTuple) with this OID.  Columns and defaults have that of their relation, and a
 * number; 0 = all.  Leaves out what PostgreSQL has made for its own purposes.
 */
extern List *raft_parts_by_oid(RaftPartKind kind, Oid oid, AttrNumber number);

/* The rows of the owner with this name. */
extern List *raft_parts_by_owner(RaftPartKind kind, const char *schema, const char *name);

/* Gets the name of a row's owner.  Returns false if other nodes do not have that. */
extern bool raft_part_owner(RaftPartKind kind, HeapTuple row, char **schema, char **name);

/* Nodes with the same major version and byte order get the same for the same definition. */
extern uint32 raft_part_hash(RaftPartKind kind, HeapTuple row, bool with_expressions);

#endif							/* RAFT_DDL_PARTS_H */
