/*-------------------------------------------------------------------------
 *
 * objects.h
 *	  What follows from the objects that a statement has created or altered.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_OBJECTS_H
#define RAFT_DDL_OBJECTS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/* The table of which ALTER TABLE changes whether it is logged; InvalidOid = none. */
extern Oid	raft_ddl_relogged_table(Node *statement);

/*
 * Each node keeps the capture triggers of its own tables: of that one, and of the new relations
 * (OIDs).  The leader also sends the rows that they have by now.
 */
extern void raft_ddl_follow_tables(const List *created, Oid relogged, bool sends_rows);

/*
 * Raises ERROR 0A000 if other nodes cannot have one of the objects (ObjectAddress), and locks out
 * the writers whose rows depend on them.
 */
extern void raft_ddl_check_objects(Node *statement, const List *objects, const List *created);

#endif							/* RAFT_DDL_OBJECTS_H */
