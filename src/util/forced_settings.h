/*-------------------------------------------------------------------------
 *
 * forced_settings.h
 *	  Settings that raft_pg's own processes override, whatever the server, a database or a role
 *	  sets.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_FORCED_SETTINGS_H
#define RAFT_FORCED_SETTINGS_H

#include "raft_pg.h"

#include "utils/guc.h"

/* A setting and the value to give it.  An array of these ends with a NULL name. */
typedef struct RaftSetting
{
	const char *name;
	const char *value;
} RaftSetting;

/*
 * Settings that lift timeouts and limits, and turn off whatever could stop a process from working.
 */
extern const RaftSetting raft_unrestricted_settings[];

/*
 * Settings that give SQL, and the text form of values, the meaning that raft_pg's queries assume.
 */
extern const RaftSetting raft_standard_sql_settings[];

/*
 * Sets each setting of the list that this version of PostgreSQL has, for the life of the process.
 * A later call wins.  It needs no transaction, and can precede InitPostgres().
 *
 * source: PGC_S_OVERRIDE or PGC_S_SESSION.  Both take precedence over the configuration file, also
 * after a reload, and over ALTER DATABASE and ALTER ROLE.  With PGC_S_SESSION, the overridden value
 * remains visible as pg_settings.reset_val, and RESET returns to it.
 */
extern void raft_force_settings(const RaftSetting *settings, GucSource source);

/* Does what SET LOCAL does, for a setting that any user may change. */
extern void raft_set_local(const char *name, const char *value);

/*
 * Overrides the settings that affect the result of applying an entry, such as search_path and
 * timezone, with values that are the same on all nodes, and turns synchronous_commit off. Call it
 * once, at process start.
 */
extern void raft_force_applier_settings(void);

/* Turns off Citus's own recovery.  Call it in the postmaster, once all libraries are loaded. */
extern void raft_force_citus_settings(void);

#endif							/* RAFT_FORCED_SETTINGS_H */
