/*-------------------------------------------------------------------------
 *
 * defaults.h
 *	  The sequences that feed a table's columns.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_DEFAULTS_H
#define RAFT_WRITESET_DEFAULTS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/* What this object depends on, according to pg_depend: a list of ObjectAddress. */
extern List *raft_needed_objects(Oid class_id, Oid object_id);

/*
 * OIDs of the sequences that the table owns or that its column defaults use; for a partition, also
 * those of its ancestors.  The result is cached; the caller may modify the list.
 */
extern List *raft_defaults_sequences(Oid table);

/* Those with CYCLE; a new list, too. */
extern List *raft_defaults_cyclic(Oid table);

#endif							/* RAFT_WRITESET_DEFAULTS_H */
