/*-------------------------------------------------------------------------
 *
 * new_keys.c
 *	  Lets a session that has created a unique index wait until the followers have built theirs.
 *
 * Online maintenance builds a new key beside the old one, and then switches over in a short
 * transaction: by ADD PRIMARY KEY USING INDEX, by DROP INDEX, by renaming a copy of the table, or by
 * pg_repack's exchange of files.  From then on, followers need the new index to find rows.  But they
 * begin to build it only when the leader has finished.  The switch cannot wait for them, since it
 * has locked the table.  So the step before it waits, after its commit, and holds up nobody else.
 *
 * Nothing but speed depends on this, so the wait is limited.  An applier that is still missing the index
 * builds it when it needs it, and lags during the build (writeset/search_index.c).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/commit/new_keys.h"

#include "access/htup_details.h"
#include "miscadmin.h"
#include "replication/catalog/entry.h"
#include "replication/catalog/files.h"
#include "replication/indexes/build.h"
#include "server/group/control.h"
#include "server/group/group.h"
#include "server/group/status.h"
#include "server/proposal/waiting.h"
#include "storage/proc.h"
#include "util/after_commit.h"
#include "util/catalog_rows.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

/*
 * The wait is limited to this many times the sum of raft_pg.max_replay_lag and the duration of the
 * transaction.  A follower reads the table twice, and has no parallel workers.
 */
#define WAIT_FACTOR		5

/* True if the committing transaction has created an index for which is_large_key() holds. */
static bool has_new_key = false;

/*
 * Returns true if a new row of pg_index is that of a unique index that followers may leave to their
 * maintenance workers, on a table whose rows they already have.
 */
static bool
is_large_key(const FormData_pg_index *index)
{
	Relation	table;
	bool		is_large;

	if (!index->indisunique || !index->indisvalid)
		return false;
	table = RelationIdGetRelation(index->indrelid);
	is_large = RELKIND_HAS_STORAGE(table->rd_rel->relkind) && RelationIsPermanent(table) &&
		table->rd_createSubid == InvalidSubTransactionId && !raft_has_new_file(table) &&
		raft_index_table_is_large(table);
	RelationClose(table);
	return is_large;
}

void
raft_new_keys_xact_event(XactEvent event)
{
	if (event == XACT_EVENT_COMMIT)
		return;
	has_new_key = false;
	if (event != XACT_EVENT_PRE_COMMIT || raft_catalog_changes() == NULL ||
		raft_max_replay_lag_ms == 0 || raft_is_worker())
		return;
	foreach_ptr(const RaftChange, change, raft_catalog_changes()->rows)
		has_new_key |= change->catalog->oid == IndexRelationId && change->is_new &&
		is_large_key(RAFT_FORM(pg_index, change->row));
}

/*
 * Returns true if this node leads, and a working follower that may lead has yet to apply the entry
 * at "index", or may be building indexes.  A follower reports both together (publish_batch()).
 */
static bool
is_anybody_building(RaftGroup *group, RaftIndex index)
{
	RaftGroupStatus status;

	raft_group_get_status(group, &status);
	for (int i = 0; i < status.n_peers && status.role == RAFT_LEADER; i++)
	{
		const RaftPeerStatus *peer = &status.peers[i];

		if (raft_member_may_lead(peer->flags) && peer->keeps_up && peer->health < RAFT_UNAVAILABLE &&
			raft_now() < peer->contact + raft_election_timeout() &&
			(peer->applied < index || peer->health >= RAFT_INDEXING))
			return true;
	}
	return false;
}

/*
 * Waits for the followers if the transaction has committed a large unique index.  A switchover ends
 * the wait, since it would wait for this session, and its successor is ready anyway.
 */
void
raft_new_keys_await_followers(void)
{
	RaftGroup  *group = has_new_key ? raft_group_find(MyDatabaseId) : NULL;
	RaftTime	deadline;
	RaftIndex	index;
	long		duration;

	has_new_key = false;
	if (group == NULL)
		return;
	Assert(!TransactionIdIsValid(MyProc->xid) && !TransactionIdIsValid(MyProc->xmin));
	duration = TimestampDifferenceMilliseconds(GetCurrentTransactionStartTimestamp(),
											   GetCurrentTimestamp());
	deadline = raft_deadline_in(WAIT_FACTOR * (duration + raft_max_replay_lag_ms));
	index = raft_group_visible(group);
	raft_waiting_begin(RAFT_WAITING_INDEX, index);
	while (raft_now() < deadline && raft_group_is_running(group) && !raft_drain_is_running(group) &&
		   is_anybody_building(group, index) &&
		   raft_sleep_after_commit(&group->status_cv, raft_heartbeat_interval_ms,
								   RAFT_COMMIT_WAIT_INDEX_BUILD))
		;
	ConditionVariableCancelSleep();
	raft_waiting_end();
}
