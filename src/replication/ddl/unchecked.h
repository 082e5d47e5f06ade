/*-------------------------------------------------------------------------
 *
 * unchecked.h
 *	  While a statement is replayed, PostgreSQL finds nothing to validate.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_UNCHECKED_H
#define RAFT_DDL_UNCHECKED_H

#include "raft_pg.h"

#include "catalog/objectaccess.h"
#include "executor/execdesc.h"

/*
 * Between these calls domains have no constraints.  After an error call the third function, which
 * does no harm otherwise, and abort the transaction.
 */
extern void raft_unchecked_begin(void);
extern void raft_unchecked_end(void);
extern void raft_unchecked_stop(void);

/*
 * From the next command to the end, this table seems to be empty, except to build an index or to
 * move its rows.  New columns seem to have the default that the second function sets, or else null.
 * Does nothing for a relation without rows, and locks nothing.
 */
extern void raft_unchecked_hide(Oid relation);
extern void raft_unchecked_set_default(Oid table, const char *column, const Const *value);

/* This process is about to create a domain, in a replayed statement or not. */
extern void raft_unchecked_note_domain(void);

/* For hooks.c. */
extern void raft_unchecked_object_access(ObjectAccessType access, Oid class_id, Oid object_id,
										 int sub_id);

/* Are rows hidden?  Then a foreign key must not be checked by a query. */
extern bool raft_unchecked_hides_rows(void);

/* Does this query read hidden rows?  Then it must return none. */
extern bool raft_unchecked_hides_from(const QueryDesc *query);

#endif							/* RAFT_DDL_UNCHECKED_H */
