/*-------------------------------------------------------------------------
 *
 * setting_files.h
 *	  Reads settings from the configuration files, which may differ from those in force.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SETTING_FILES_H
#define RAFT_SETTING_FILES_H

#include "raft_pg.h"

/* The name in our own line of postgresql.auto.conf (replication/roles/fallback_workers.c). */
#define RAFT_NO_WORKERS_NAME	"MAX_LOGICAL_REPLICATION_WORKERS"

/*
 * Returns the last value that a configuration file, with those that it includes, has for a setting,
 * or NULL.  A relative path begins in the data directory.  Errors in the file are ignored, and so
 * is our own line.
 */
extern const char *raft_setting_in_file(const char *file, const char *name);

/* Is like raft_setting_in_file(), for all of the server's configuration files. */
extern const char *raft_setting_in_files(const char *name);

#endif							/* RAFT_SETTING_FILES_H */
