/*-------------------------------------------------------------------------
 *
 * upgrade_script.h
 *	  Turns a script of "pg_dump --binary-upgrade" into one for a running server.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_UPGRADE_SCRIPT_H
#define RAFT_SNAPSHOT_UPGRADE_SCRIPT_H

#include "raft_pg.h"

/*
 * Returns the statements that create the objects of a replicated database, except schemas,
 * extensions and foreign keys: see missing.c.  Asks the source for what pg_dump leaves out.
 */
extern char *raft_upgrade_script_convert(const char *script);

#endif							/* RAFT_SNAPSHOT_UPGRADE_SCRIPT_H */
