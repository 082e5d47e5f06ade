/*-------------------------------------------------------------------------
 *
 * unseen.h
 *	  Writes that neither a capture trigger nor a statement accounts for.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_UNSEEN_H
#define RAFT_WRITESET_UNSEEN_H

#include "raft_pg.h"

#include "access/xact.h"
#include "catalog/objectaccess.h"
#include "util/utility.h"
#include "utils/relcache.h"

/*
 * Adds unseen writes of tables and large objects to the write set.  Raises an ERROR for those that
 * cannot be replicated.  The writes of a table that a statement is still using are left for later.
 */
extern void raft_unseen_collect(void);

/* A capture trigger has seen one row. */
extern void raft_unseen_count(Oid table);

/* Has the trigger yet to see a row that was written in this table? */
extern bool raft_unseen_exist(Relation table);

/* That was the first row of a statement. */
extern void raft_unseen_begin_writer(Relation table);

/* The table has been emptied. */
extern void raft_unseen_note_emptied(Oid table);

/* A table gets its capture triggers, or a view is filled.  The rows so far are the caller's matter. */
extern void raft_unseen_accept_table(Oid table);

/* raft_pg itself writes catalogs, perhaps outside any statement. */
extern void raft_unseen_accept_catalogs(void);

/* Has the transaction written something permanent that its entry will not contain? */
extern bool raft_unseen_has_local(void);

/* Does a query write only the planner's estimates in pg_class, which each node has for itself? */
extern bool raft_unseen_is_estimate(const RaftPermissions *wanted);

/* Raises an ERROR at once if a statement is about to write or empty what COMMIT would refuse. */
extern void raft_unseen_check_write(Oid relation);

/* For hooks.c.  The first one is for the start of each query. */
extern void raft_unseen_note(bool may_write);
extern void raft_unseen_object_access(ObjectAccessType access, Oid class_id, Oid object_id);
extern void raft_unseen_utility(const RaftUtility *call);
extern void raft_unseen_subxact_event(SubXactEvent event);
extern void raft_unseen_xact_event(XactEvent event);

#endif							/* RAFT_WRITESET_UNSEEN_H */
