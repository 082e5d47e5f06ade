/*-------------------------------------------------------------------------
 *
 * pg_private.h
 *	  Uses of state that PostgreSQL does not offer to extensions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PG_PRIVATE_H
#define RAFT_PG_PRIVATE_H

#include "raft_pg.h"

/*
 * Lets this process use as much stack as it safely can, or again only what max_stack_depth says.
 * To print an expression, and to parse that text, takes more stack than it took to define it.
 */
extern void raft_stack_extend(bool is_extended);

#endif							/* RAFT_PG_PRIVATE_H */
