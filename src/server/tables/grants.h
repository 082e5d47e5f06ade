/*-------------------------------------------------------------------------
 *
 * grants.h
 *	  Privileges on the extension's objects that GRANT and REVOKE alone would get wrong.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TABLES_GRANTS_H
#define RAFT_TABLES_GRANTS_H

#include "raft_pg.h"

/*
 * Call this after a utility statement.  If that was a REVOKE which took from PUBLIC privileges on
 * schema raft or its routines that the extension's script had granted, grants them again with a
 * NOTICE.  Only objects that the current user owns are restored.
 */
extern void raft_public_privileges_after_statement(const Node *statement);

/*
 * For ExecutorCheckPerms_hook: returns false if a query wants to read one of our tables that hold
 * secrets, such as raft.log, and has that privilege only through pg_read_all_data.  With
 * "complain" it raises ERROR 42501 instead.  Returns true in all other cases, and always for
 * superusers and roles for which is_member() returns true.
 */
extern bool raft_permits_reading(const RaftPermissions *wanted, bool (*is_member) (Oid role),
								 bool complain);

/*
 * Deletes the statistics of those tables that have had secrets in pg_stats under SQL version 1.0.
 * Each node calls this when it updates the extension, since each has statistics of its own.
 */
extern void raft_remove_secret_statistics(void);

#endif							/* RAFT_TABLES_GRANTS_H */
