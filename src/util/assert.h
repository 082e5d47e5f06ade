/*-------------------------------------------------------------------------
 *
 * assert.h
 *	  Assertions that stay on in production.
 *
 * Servers in use are built without Assert().  But a node that continues against one of its
 * invariants may store other data than its peers, so cheap checks of these always run.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ASSERT_H
#define RAFT_ASSERT_H

/* Raises an internal ERROR that names the condition, unless it holds. */
#define raft_assert(condition) \
	do { \
		if (unlikely(!(condition))) \
			elog(ERROR, "raft_pg assertion \"%s\" failed at %s:%d", #condition, __FILE__, __LINE__); \
	} while (0)

#endif							/* RAFT_ASSERT_H */
