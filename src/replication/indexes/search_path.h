/*-------------------------------------------------------------------------
 *
 * search_path.h
 *	  Which users' code an index runs, and the search path with which a worker runs it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_SEARCH_PATH_H
#define RAFT_INDEXES_SEARCH_PATH_H

#include "raft_pg.h"

#include "server/tables/index_rows.h"
#include "utils/relcache.h"

/*
 * Returns this session's effective search path as a palloc'd string that can be assigned to
 * search_path.  It names only the permanent schemas that exist here.  A schema that is missing here
 * is left out because it might exist on the node that uses the string, and change what names mean
 * there.
 */
extern char *raft_search_path(void);

/* Returns true if the index has a key of a range type with a user-defined subtype_diff. */
extern bool raft_index_has_users_range(Oid index);

/*
 * Returns true if the index uses a function, operator, operator class or type that isn't built in,
 * according to its rows in pg_depend, or if raft_index_has_users_range() is true.
 */
extern bool raft_index_runs_users_code(Oid index);

/*
 * Returns true if the index may call a function that is not built in, which could read settings and
 * tables, or hang: directly, or through an operator, a domain, an operator class or a range type's
 * subtype_diff.  This is narrower than raft_index_runs_users_code(): any other type, such as an
 * enum, or an operator class that belongs to an extension, does not count.  Unless "functions" is
 * NULL, *functions receives the OIDs of the non-built-in functions that the index's expressions and
 * predicate call directly.
 */
extern bool raft_index_calls_functions(Oid index, List **functions);

/*
 * Returns the search_path for inserting rows into the table's indexes, which a worker does as the table's
 * owner.  "path" is that of the session that wrote the rows on the leader.  Its schemas in which
 * only roles with the owner's privileges can create objects come first.  Its other schemas follow
 * only if they are in the path with which an index of the table was created, contain a function
 * that such an index calls, or are "public"; the rest are left out.
 */
extern char *raft_path_filter_writers(Relation table, const char *path);

/*
 * Applies the settings for building an index, as "row", its row of raft.indexes, records them.
 * maintenance_work_mem is only ever raised.  If the index runs users' code, search_path becomes
 * that of the session that created the index, extended by further schemas in which its functions
 * may look for objects.  If the row has no values for TimeZone, DateStyle and the like
 * (row->settings is NULL), the database's defaults apply.  The settings last until the caller ends
 * its GUC nesting level.
 */
extern void raft_path_use_creators(Relation table, const RaftIndexRow *row);

/*
 * Applies the search path and other settings that are recorded for building the first index of the
 * table that runs users' code, if there is one; see raft_path_use_creators().  This is for ANALYZE,
 * which evaluates the expressions of indexes.
 */
extern void raft_path_use_first(Relation table);

#endif							/* RAFT_INDEXES_SEARCH_PATH_H */
