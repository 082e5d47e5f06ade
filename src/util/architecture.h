/*-------------------------------------------------------------------------
 *
 * architecture.h
 *	  Tells processor architectures apart, since one group can have several.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_UTIL_ARCHITECTURE_H
#define RAFT_UTIL_ARCHITECTURE_H

#include "raft_pg.h"

/* A query whose result raft_architecture_id() accepts. */
#define RAFT_ARCHITECTURE_QUERY		"SELECT pg_catalog.version()"

/*
 * Returns a number other than 0 for the architecture in a result of version(), or for NULL that of
 * this server.
 */
extern uint32 raft_architecture_id(const char *version);

/*
 * Raises ERROR 55000 if the data directory comes from another architecture.  Otherwise marks it as
 * this one's, until raft_architecture_forget().
 */
extern void raft_architecture_check_files(void);
extern void raft_architecture_forget(void);

#endif							/* RAFT_UTIL_ARCHITECTURE_H */
