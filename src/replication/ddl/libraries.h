/*-------------------------------------------------------------------------
 *
 * libraries.h
 *	  Do the other members' servers have the files and libraries that extensions need?
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_LIBRARIES_H
#define RAFT_DDL_LIBRARIES_H

#include "raft_pg.h"

#include "replication/catalog/changes.h"

/*
 * Asks the other members whether they have what the extensions need that the transaction has
 * created or updated, and blocks meanwhile.  Raises ERROR 55000 if one lacks something.  Leaves out
 * witnesses, and members that do not answer.
 */
extern void raft_libraries_require(const RaftChanges *changes);

/* Does this server have the library in its own directory?  Does it load it at its start? */
extern bool raft_has_library(const char *name);
extern bool raft_preloads_library(const char *name);

#endif							/* RAFT_DDL_LIBRARIES_H */
