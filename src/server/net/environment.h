/*-------------------------------------------------------------------------
 *
 * environment.h
 *	  Properties of the database that must be the same on all members.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ENVIRONMENT_H
#define RAFT_ENVIRONMENT_H

#include "raft_pg.h"

/*
 * Returns a palloc'd line of text with the properties of this database that must be equal on all
 * members: encoding, locale, and the server's byte order, alignment and LZ4 support.  Needs a
 * transaction.
 */
extern char *raft_environment(void);

/*
 * Raises ERROR 55000 if "environment", the result of raft_environment() on node "name", differs
 * from the result here.
 */
extern void raft_environment_check(const char *name, const char *environment);

#endif							/* RAFT_ENVIRONMENT_H */
