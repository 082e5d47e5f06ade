/*-------------------------------------------------------------------------
 *
 * relcache_callbacks.h
 *	  Lets all our modules share one relcache callback.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_RELCACHE_CALLBACKS_H
#define RAFT_RELCACHE_CALLBACKS_H

#include "raft_pg.h"

#include "utils/inval.h"

/*
 * Registers a function as CacheRegisterRelcacheCallback() would, with 0 as its argument.  Call this
 * at most once for each function.
 */
extern void raft_register_relcache_callback(RelcacheCallbackFunction callback);

#endif							/* RAFT_RELCACHE_CALLBACKS_H */
