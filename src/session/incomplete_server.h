/*-------------------------------------------------------------------------
 *
 * incomplete_server.h
 *	  Refuses backups of a server that does not have the group's data, and warns those who log in.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SESSION_INCOMPLETE_SERVER_H
#define RAFT_SESSION_INCOMPLETE_SERVER_H

#include "access/xact.h"

/*
 * Returns true if this database is meant to be a member of a group, but does not have its data: it is a
 * witness, is waiting to join, or has not installed its first Raft snapshot.  Can be called during
 * authentication.
 */
extern bool raft_database_is_missing_data(Oid database);

/*
 * At the commit that ends a client's login, sends a WARNING if this server is still missing data, and prepares the
 * checks below.  A physical WAL sender will then answer BASE_BACKUP with ERROR 55000.
 */
extern void raft_incomplete_xact_event(XactEvent event);

/* Called before each query. Raises ERROR 55000 if it is part of a dump from which data would be missing. */
extern void raft_incomplete_before_query(void);

/* Called before a query is planned.  Raises ERROR 55000 if pg_dumpall would miss data or a whole database. */
extern void raft_incomplete_before_plan(const char *query_text);

/*
 * Called before a function is executed.  Raises ERROR 55000 for pg_dumpall and pg_backup_start() if this server is
 * missing data.
 */
extern void raft_incomplete_before_call(Oid function);

#endif							/* RAFT_SESSION_INCOMPLETE_SERVER_H */
