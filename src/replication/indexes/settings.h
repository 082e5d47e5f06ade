/*-------------------------------------------------------------------------
 *
 * settings.h
 *	  Gives the functions of an index the settings that they had on the leader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_SETTINGS_H
#define RAFT_INDEXES_SETTINGS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "utils/relcache.h"

/* The settings on which the entries of some indexes may depend.  Initialize with zeroes. */
typedef struct RaftIndexNeeds
{
	bool		path;			/* search_path */
	bool		formats;		/* the time zone, the formats of values, and the like */
	bool		all_custom;		/* each setting with a dot in its name */
	List	   *names;			/* those that current_setting() is asked for */
	bool		calls_functions;	/* see raft_index_calls_functions() */
} RaftIndexNeeds;

/* Adds the needs of an index.  Returns false if it has none. */
extern bool raft_index_needs_add(RaftIndexNeeds *needs, Oid index);

/* Returns the current values of these settings, as one palloc'd string. */
extern char *raft_index_settings_get(const RaftIndexNeeds *needs);

/*
 * Puts such a string into effect until the caller rolls back its GUC nesting level.  Its search
 * path is filtered for the owner of the table, or ignored if that is NULL.  A value that this
 * server refuses causes a WARNING.
 */
extern void raft_index_settings_use(const char *settings, Relation table);

/*
 * Returns such a string with the defaults of this database, as a client's REINDEX would see them.
 * It includes those of the server if this worker has noted them before it overrode them.
 */
extern char *raft_index_settings_default(void);
extern void raft_index_settings_note_defaults(void);

#endif							/* RAFT_INDEXES_SETTINGS_H */
