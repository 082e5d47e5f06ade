/*-------------------------------------------------------------------------
 *
 * hooks.h
 *	  Installs PostgreSQL's hooks and transaction callbacks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_HOOKS_H
#define RAFT_HOOKS_H

#include "access/xact.h"

/*
 * Installs the hooks.  Call this once, while the library is being preloaded.  "request" and
 * "startup" will be called from shmem_request_hook and shmem_startup_hook.
 */
extern void raft_hooks_install(void (*request) (void), void (*startup) (void));

/*
 * Installs only the hooks that are needed even if the library is not preloaded: for
 * session/not_preloaded.c, and so that DROP EXTENSION does not leave built-in functions with a
 * support function that no longer exists.  The drop loads the library in time, for the access
 * method of raft.log.
 */
extern void raft_hooks_install_basic(void);

/* Passes an event of an XactCallback to all modules, in the order of commit_steps.c.  Only hooks.c calls this. */
extern void raft_run_commit_steps(XactEvent event);

#endif							/* RAFT_HOOKS_H */
