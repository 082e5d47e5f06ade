/*-------------------------------------------------------------------------
 *
 * libraries.h
 *	  Checks that the servers of the other members have the files and libraries that a new or
 *	  updated extension needs.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_LIBRARIES_H
#define RAFT_DDL_LIBRARIES_H

#include "raft_pg.h"

#include "replication/catalog/changes.h"

/*
 * Asks the other members whether their servers have the files and libraries of the extensions that the
 * transaction has created or updated, and waits for the answers.  Raises ERROR 55000 if a member is missing
 * any of them.  Witnesses are not asked, and members that do not answer are ignored.
 */
extern void raft_libraries_require(const RaftChanges *changes);

/*
 * Returns the readable file of a library, which is named as in pg_proc.probin, or NULL.  Looks in
 * dynamic_library_path if PostgreSQL would, and otherwise in the directory that the name has.
 */
extern char *raft_library_file(const char *name);
#define raft_has_library(name) (raft_library_file(name) != NULL)

/* Returns true if a value of shared_preload_libraries has a library of this name, in any directory. */
extern bool raft_lists_library(const char *list, const char *name);

/* Returns true if a library of this name is in this server's shared_preload_libraries. */
extern bool raft_preloads_library(const char *name);

#endif							/* RAFT_DDL_LIBRARIES_H */
