/*-------------------------------------------------------------------------
 *
 * hooks.h
 *	  Installs PostgreSQL's hooks and transaction callbacks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_HOOKS_H
#define RAFT_HOOKS_H

/* Call this once, while the library is preloaded, with the functions that set up shared memory. */
extern void raft_hooks_install(void (*request) (void), void (*startup) (void));

#endif							/* RAFT_HOOKS_H */
