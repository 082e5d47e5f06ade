/*-------------------------------------------------------------------------
 *
 * forced_settings.h
 *	  Settings that raft_pg's own processes do not take from the server, a database or a role.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_FORCED_SETTINGS_H
#define RAFT_FORCED_SETTINGS_H

#include "raft_pg.h"

#include "utils/guc.h"

/* A list of these ends with a NULL name. */
typedef struct RaftSetting
{
	const char *name;
	const char *value;
} RaftSetting;

/* Lifts timeouts and limits, and turns off whatever could keep a process from doing its work. */
extern const RaftSetting raft_unrestricted_settings[];

/* Gives SQL and the text form of values the meaning that raft_pg's own queries assume. */
extern const RaftSetting raft_standard_sql_settings[];

/*
 * Sets each setting of the list that this version of PostgreSQL has, for the life of the process.
 * A later call wins.  It needs no transaction, and can precede InitPostgres().
 *
 * source: PGC_S_OVERRIDE or PGC_S_SESSION.  Both take precedence over the configuration file, also
 * after a reload, and over ALTER DATABASE and ALTER ROLE.  With PGC_S_SESSION, their value remains
 * visible as pg_settings.reset_val, and RESET returns to it.
 */
extern void raft_force_settings(const RaftSetting *settings, GucSource source);

/* Changes a setting that any user may change, for the rest of the transaction. */
extern void raft_set_local(const char *name, const char *value);

#endif							/* RAFT_FORCED_SETTINGS_H */
