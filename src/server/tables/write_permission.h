/*-------------------------------------------------------------------------
 *
 * write_permission.h
 *	  Enforces that only raft_pg writes the rows of its own tables.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITE_PERMISSION_H
#define RAFT_WRITE_PERMISSION_H

#include "raft_pg.h"

#include "access/xact.h"

/*
 * Records that raft_pg itself has inserted, updated or deleted one row of the table with this OID, in
 * the current subtransaction.  raft_table_insert() and its relatives call this.
 */
extern void raft_permit_row_write(Oid table);

/*
 * Permits any number of writes to this table in the current transaction.  This is for the workers that
 * store rows or catalogs which another node has sent.
 */
extern void raft_permit_all_writes(Oid table);

/*
 * For ExecutorCheckPerms_hook: returns false, or with "complain" raises ERROR 42501, if a query wants to
 * change or lock rows of one of our tables.  A DELETE that RaftTable.deleter allows is permitted.
 */
extern bool raft_permits_writing(const RaftPermissions *wanted, bool complain);

/*
 * Before a commit or PREPARE, raises ERROR 42501 if the transaction has written more rows of one of our
 * tables than were permitted.  Does nothing for other events.
 */
extern void raft_write_permission_xact_event(XactEvent event);

#endif							/* RAFT_WRITE_PERMISSION_H */
