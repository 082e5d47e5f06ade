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
#include "util/utility.h"
#include "utils/relcache.h"

/* The schemas of the current search path that exist here: another node might have more of them. */
extern char *raft_search_path(void);

/* Does it have a column of a range type with a function that is not built in? */
extern bool raft_index_has_users_range(Oid index);

/* Does the index use a function, operator or type that is not built in? */
extern bool raft_index_runs_users_code(Oid index);

/* Is that so for any index of the table? */
extern bool raft_path_is_needed(Relation table);

/*
 * These change settings until the caller's level of them ends.  The first takes what the table's
 * owner can trust of a writer's path.  The second takes those of the index's creator, and adds
 * schemas that writers may have had.
 */
extern void raft_path_use_writers(Relation table, const char *path);
extern void raft_path_use_creators(Relation table, const RaftIndexRow *row);

/* The latter for the first index of the table that needs it, for ANALYZE. */
extern void raft_path_use_first(Oid table);

/* For hooks.c: a schema that is renamed keeps its place in the paths of the indexes' creators. */
extern void raft_path_utility(const RaftUtility *call);

/* Tells the snapshot worker what the source knows about an index. */
extern void raft_path_expect(const char *schema, const char *name, const RaftIndexRow *row);

/* The snapshot worker is about to define this index: raft_path_use_creators() with the above. */
extern void raft_path_use_expected(Oid table, const char *name);

#endif							/* RAFT_INDEXES_PATH_H */
