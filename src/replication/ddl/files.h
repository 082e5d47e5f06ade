/*-------------------------------------------------------------------------
 *
 * files.h
 *	  Do the other members' servers have the files and libraries that extensions need?
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_FILES_H
#define RAFT_DDL_FILES_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

typedef struct RaftExtension
{
	Oid			oid;
	Oid			schema;
	char	   *name;
	char	   *version;
	char	   *old_version;	/* from which it is being updated; NULL = it is not */
} RaftExtension;

/* The extensions of this database (RaftExtension), in the order of their OIDs. */
extern List *raft_list_extensions(void);

/*
 * Asks the other members whether they can create or update these, and blocks meanwhile.  Raises
 * ERROR 55000 if one cannot.  Leaves out witnesses, and members that do not answer.
 */
extern void raft_files_require(const List *extensions);

/* Does this server have the library in its own directory?  Does it load it at its start? */
extern bool raft_has_library(const char *name);
extern bool raft_preloads_library(const char *name);

#endif							/* RAFT_DDL_FILES_H */
