/*-------------------------------------------------------------------------
 *
 * path.h
 *	  The settings with which a worker runs the functions of an index.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_PATH_H
#define RAFT_INDEXES_PATH_H

#include "raft_pg.h"

#include "server/catalog/indexes.h"
#include "utils/relcache.h"

/* The schemas of the current search path that exist here: another node might have more of them. */
extern char *raft_search_path(void);

/* Does it have a column of a range type with a function that is not built in? */
extern bool raft_index_has_users_range(Oid index);

/* Does the index use a function, operator or type that is not built in? */
extern bool raft_index_runs_users_code(Oid index);

/*
 * May it even call a user's function, which could read settings and tables, or hang?  An enum, or
 * the operator class of an extension, does not.  If "functions" is not NULL, it gets the OIDs of
 * those that its expressions and predicate call.
 */
extern bool raft_index_calls_functions(Oid index, List **functions);

/*
 * These change settings until the caller's level of them ends.  The first takes what the table's
 * owner can trust of a writer's path.  The second takes those of the index's creator, and adds
 * schemas that writers may have had.
 */
extern void raft_path_use_writers(Relation table, const char *path);
extern void raft_path_use_creators(Relation table, const RaftIndexRow *row);

/* The latter for the first index of the table that needs it, for ANALYZE. */
extern void raft_path_use_first(Relation table);

#endif							/* RAFT_INDEXES_PATH_H */
