/*-------------------------------------------------------------------------
 *
 * own_objects.h
 *	  Drops, renames and redefines PostgreSQL's own objects as on the source.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_OWN_OBJECTS_H
#define RAFT_SNAPSHOT_OWN_OBJECTS_H

#include "replication/snapshot/definitions.h"

/*
 * Compares them with the source's, and adds statements around all other definitions.  Returns the
 * source's OIDs of the functions and rules that these define, as a list for IN.
 */
extern const char *raft_own_objects_read(RaftDefinitions *definitions);

#endif							/* RAFT_SNAPSHOT_OWN_OBJECTS_H */
