/*-------------------------------------------------------------------------
 *
 * local_statements.h
 *	  Checks statements that change only this server, but matter to its groups.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_LOCAL_STATEMENTS_H
#define RAFT_DDL_LOCAL_STATEMENTS_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/*
 * Checks the parse tree of a utility statement before it is executed.  Raises ERROR 22023 for an
 * ALTER SYSTEM after which a server that has a node would start without raft_pg, and applies
 * raft_check_archive_setting().  With raft_pg.databases = '*', refuses DDL in template1.
 */
extern void raft_check_local_statement(Node *statement);

/*
 * Raises ERROR 55000 if this new value of a setting (NULL = reset) would make this server archive
 * its WAL by the command of another member.
 */
extern void raft_check_archive_setting(const char *name, const char *value);

/* Returns true if the configuration files, as they are now, have raft_pg preloaded. */
extern bool raft_files_preload_library(void);

#endif							/* RAFT_DDL_LOCAL_STATEMENTS_H */
