/*-------------------------------------------------------------------------
 *
 * fallback_settings.h
 *	  The settings that protect a member whose server was started without the library.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_FALLBACK_SETTINGS_H
#define RAFT_ROLES_FALLBACK_SETTINGS_H

#include "raft_pg.h"

#include "util/utility_handler.h"

/* Makes this server's processes ignore the fallback settings.  Call it while being preloaded. */
extern void raft_fallback_settings_ignore(void);

/* Returns true if this "name=value" from pg_db_role_setting is a fallback setting. */
extern bool raft_is_fallback_setting(const char *setting);

/* Returns true if this server has stored the fallback settings. */
extern bool raft_fallback_settings_exist(void);

/*
 * Stores the fallback settings in the current transaction, unless they are up to date.  Call this
 * after any change of pg_db_role_setting, if they existed before it.
 */
extern void raft_fallback_settings_store(void);

/*
 * Stores the fallback settings if the current database is a node that cannot go back to library
 * 1.0, which would not ignore them.  Call this when a node starts, or its SQL version changes.
 */
extern void raft_fallback_settings_after_update(void);

/* Removes the fallback settings, unless a database other than this one is a node. */
extern void raft_fallback_settings_release(Oid database);

/* A utility handler that keeps the fallback settings, and fallback_workers.c, up to date. */
extern void raft_fallback_settings_utility(const RaftUtility *call);

/*
 * Gives this session the values that the fallback settings have overridden, in a server that has
 * not preloaded the library.
 */
extern void raft_fallback_settings_undo(void);

#endif							/* RAFT_ROLES_FALLBACK_SETTINGS_H */
