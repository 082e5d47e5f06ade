/*-------------------------------------------------------------------------
 *
 * relcache_callbacks.c
 *	  Lets all our modules share one relcache callback.
 *
 * A process has room for ten (MAX_RELCACHE_CALLBACKS in inval.c), and one more is a FATAL error.
 * PostgreSQL itself needs up to five, and so do some other libraries.
 *
 *-------------------------------------------------------------------------
 */
#include "util/relcache_callbacks.h"

#include "util/assert.h"

static RelcacheCallbackFunction callbacks[8];
static size_t n_callbacks = 0;

/* Passes the invalidation of a relation to each of our callbacks. */
static void
call_all(Datum arg, Oid relation)
{
	for (size_t i = 0; i < n_callbacks; i++)
		callbacks[i] (arg, relation);
}

void
raft_register_relcache_callback(RelcacheCallbackFunction callback)
{
	raft_assert(n_callbacks < lengthof(callbacks));
	if (n_callbacks == 0)
		CacheRegisterRelcacheCallback(call_all, (Datum) 0);
	callbacks[n_callbacks++] = callback;
}
