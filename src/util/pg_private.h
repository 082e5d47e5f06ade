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

/* Makes this function say what clients see of a Boolean setting; its value stays as it is. */
extern void raft_show_setting_as(const char *name, const char *(*show) (void));

/* Calls the function once, when the response to the client's current request is complete. */
extern void raft_at_ready_for_query(void (*callback) (void));

#endif							/* RAFT_PG_PRIVATE_H */
