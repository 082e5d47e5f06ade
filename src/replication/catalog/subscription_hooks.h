/*-------------------------------------------------------------------------
 *
 * subscription_hooks.h
 *	  The callbacks by which lower layers reach logical/subscriptions/subscriptions.c.  hooks.c sets them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_SUBSCRIPTION_HOOKS_H
#define RAFT_CATALOG_SUBSCRIPTION_HOOKS_H

#include "raft_pg.h"

#include "replication/writeset/segments.h"

/* Each callback runs in the caller's transaction. */
typedef struct RaftSubscriptionHooks
{
	/*
	 * Called after another node's catalog rows for this subscription have been stored.
	 * "only_tables" says that they were rows of pg_subscription_rel.
	 */
	void		(*stored) (Oid subscription, bool only_tables);

	/* Called when the applier is about to lift the write fence. */
	void		(*lead) (void);

	/*
	 * Called when raft_start() is about to adopt this database.  Raises an ERROR if a subscription
	 * forbids it.
	 */
	void		(*check_adoption) (void);

	/* Called when the adopter worker is about to switch commits to the log. */
	void		(*adopt) (void);

	/*
	 * Called when raft_leave() is about to drop the extension.  "is_last" is true if the group had
	 * no other member.
	 */
	void		(*leave) (bool is_last);

	/*
	 * Called when this server's copy of a database, which is not the current one, is about to be
	 * dropped.
	 */
	void		(*drop_database) (Oid database);

	/*
	 * Called when a session commits with a replication origin.  Appends the RAFT_SEGMENT_ORIGIN to
	 * its entry.
	 */
	void		(*encode_origin) (StringInfo out);

	/*
	 * Called when the applier is about to commit the entry that has this RAFT_SEGMENT_ORIGIN, in a
	 * transaction that has no other entry.
	 */
	void		(*apply_origin) (const RaftSegment *segment);
} RaftSubscriptionHooks;

extern const RaftSubscriptionHooks *raft_subscription_hooks;

#endif							/* RAFT_CATALOG_SUBSCRIPTION_HOOKS_H */
