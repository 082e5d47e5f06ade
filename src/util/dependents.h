/*-------------------------------------------------------------------------
 *
 * dependents.h
 *	  Follows chains of dependencies between objects.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DEPENDENTS_H
#define RAFT_DEPENDENTS_H

#include "raft_pg.h"

#include "catalog/objectaddress.h"

/* Appends a new ObjectAddress. */
extern List *raft_append_object(List *objects, Oid class_id, Oid object_id);

/* These objects (ObjectAddress), and all whole ones that CASCADE would drop with them. */
extern List *raft_with_dependents(const List *objects);

/*
 * Returns the rows of pg_depend (Form_pg_depend) for all that depends on a type, or on a domain,
 * array, range or row type whose values can contain it.  InvalidOid has none.
 */
extern List *raft_type_dependents(Oid type);

/* Tells by its name, as isAnyTempNamespace() does, whether a row of pg_namespace is temporary. */
extern bool raft_schema_row_is_temporary(HeapTuple row);

/* Returns the OIDs of the temporary schemas of this database, with those for TOAST tables. */
extern List *raft_temporary_schemas(void);

/* The objects (ObjectAddress) outside temporary schemas that will be dropped with one of these. */
extern List *raft_session_bound_objects(void);

#endif							/* RAFT_DEPENDENTS_H */
