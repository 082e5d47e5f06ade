/*-------------------------------------------------------------------------
 *
 * custom_settings.h
 *	  The settings with a dot in their names that an extension's scripts may read.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_CUSTOM_SETTINGS_H
#define RAFT_DDL_CUSTOM_SETTINGS_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "nodes/pg_list.h"

typedef struct RaftCustomSettings
{
	List	   *unmentioned;
	StringInfoData mentioned;	/* names and values, as zero-terminated strings */
} RaftCustomSettings;

/* Those of this session, as they are now.  None is mentioned yet. */
extern RaftCustomSettings raft_custom_settings_read(void);

/* Those whose names occur in the text are mentioned from now on. */
extern void raft_custom_settings_note(RaftCustomSettings *settings, const char *text, int length);

/* Reads mentioned ones up to an empty name.  Raises ERROR XX001 if there is none. */
extern List *raft_custom_settings_take(const char **next, const char *end);

/* Sets them for the current level of settings, as far as the current role may. */
extern void raft_custom_settings_set(const List *settings);

#endif							/* RAFT_DDL_CUSTOM_SETTINGS_H */
