/*-------------------------------------------------------------------------
 *
 * stack.h
 *	  More stack than max_stack_depth allows.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_STACK_H
#define RAFT_STACK_H

#include "raft_pg.h"

/*
 * Lets this process use as much as it safely can, or again only what the setting says.  To print an
 * expression, and to parse that text, takes more stack than it took to define it.
 */
extern void raft_stack_extend(bool is_extended);

#endif							/* RAFT_STACK_H */
