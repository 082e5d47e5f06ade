/*-------------------------------------------------------------------------
 *
 * defaults.h
 *	  From which sequences the columns of a table get their values.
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
 * The sequences that the table owns, and those that defaults of its columns use; of a partition, also those of the
 * tables that it belongs to.  Returns a list of OIDs, which the caller may change.  This is fast from the second call on.
 */
extern List *raft_defaults_sequences(Oid table);

/* Those of them that begin again at their end; a new list, too. */
extern List *raft_defaults_cyclic(Oid table);

#endif							/* RAFT_WRITESET_DEFAULTS_H */
