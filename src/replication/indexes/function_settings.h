/*-------------------------------------------------------------------------
 *
 * function_settings.h
 *	  Gives the functions of an index the settings that they had on the leader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_FUNCTION_SETTINGS_H
#define RAFT_INDEXES_FUNCTION_SETTINGS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "utils/relcache.h"

/*
 * Says on which settings the contents of one or more indexes may depend.  Initialize the struct
 * with zeroes, and call raft_index_needs_add() for each index.
 */
typedef struct RaftIndexNeeds
{
	bool		path;			/* true if an index may depend on search_path */
	bool		formats;		/* true if an index may depend on TimeZone, DateStyle or another
								 * setting that affects built-in functions */
	bool		all_custom;		/* true if an index may read any custom setting (one with a dot in
								 * its name), so that all must be sent */
	List	   *names;			/* names (String) of the settings that the functions read */
	List	   *libraries;		/* file names (String) of the C libraries that they may call */
	List	   *relations;		/* OIDs of the relations that they may read */
	List	   *restricted;		/* OIDs of the functions that an index calls itself, and that not
								 * every role may execute */
	bool		calls_functions;	/* true if an index may call a user's function */
} RaftIndexNeeds;

/*
 * Adds the settings on which the contents of this index may depend to *needs.  Returns true if this
 * index may depend on any setting, whatever *needs contained before.
 */
extern bool raft_index_needs_add(RaftIndexNeeds *needs, Oid index);

/*
 * Returns this session's values of the settings in *needs, encoded as one palloc'd string for
 * raft_index_settings_use().  Omits raft_pg's own settings, and those that only superusers may see.
 * TimeZone, DateStyle and the like may also be omitted if they have the fixed values that
 * raft_index_settings_use() assumes for them.
 */
extern char *raft_index_settings_get(const RaftIndexNeeds *needs);

/*
 * Raises ERROR 0A000 if a function names a setting that this session or its role has changed, and
 * that other nodes cannot be given.
 */
extern void raft_index_settings_check(const RaftIndexNeeds *needs);

/*
 * Checks and returns the settings for a row whose index entries the current user has just made.
 * They also say which of needs->restricted that user may execute.
 */
extern char *raft_index_settings_of_writer(const RaftIndexNeeds *needs);

/* Returns what a build would use of these settings of a row. */
extern char *raft_index_settings_for_build(const char *settings);

/* Returns true if the settings in use are those of a row whose writer may execute this function. */
extern bool raft_index_writer_may_execute(Oid function);

/*
 * Gives this process the settings that raft_index_settings_get() has encoded in "settings", until the
 * caller ends its GUC nesting level.  A search path among them is first reduced by
 * raft_path_filter_writers() to what is safe for the owner of "table", or is ignored if "table" is NULL.
 * TimeZone, DateStyle and the like get fixed values if "settings" does not have them.  A value that this
 * server rejects causes only a WARNING.  Call this after raft_become_user() with RAFT_RESTRICTED_READ_ONLY.
 *
 * Returns the search path that it has set, or NULL.  Working that out is slow, so while the table stays
 * open, pass it as "path" with the same settings; otherwise pass NULL.
 */
extern const char *raft_index_settings_use(const char *settings, Relation table, const char *path);

/*
 * Returns a string for raft_index_settings_use() with this database's defaults for the settings
 * that affect built-in functions (TimeZone, DateStyle and the like).  This is for indexes for which
 * the settings of the creating session are unknown.  Values from ALTER DATABASE ... SET are always
 * included; those of the server's configuration in a worker only if
 * raft_index_settings_save_defaults() has been called.
 */
extern char *raft_index_settings_default(void);

/*
 * Saves the current values of the settings that affect built-in functions (TimeZone, DateStyle and
 * the like) as the server's defaults, for raft_index_settings_default().  A worker calls this
 * before it overrides these settings.
 */
extern void raft_index_settings_save_defaults(void);

#endif							/* RAFT_INDEXES_FUNCTION_SETTINGS_H */
