/*-------------------------------------------------------------------------
 *
 * prepare.c
 *	  Makes PREPARE TRANSACTION wait until a majority has the transaction.
 *
 * At XACT_EVENT_PRE_PREPARE, the session makes the checks that PrepareTransaction() would make afterwards,
 * and proposes an entry as COMMIT does.  Each applier, ours included, stores the transaction in
 * raft.in_doubt.  The transaction deletes those rows, and PostgreSQL prepares it: it is now a local
 * prepared transaction.
 *
 * If the transaction aborts after it has proposed the entry, the write fence is raised, and the applier
 * makes a local prepared transaction in its place.
 *
 *-------------------------------------------------------------------------
 */
#include "twophase/internal.h"

#include "access/xlog.h"
#include "catalog/pg_class.h"
#include "catalog/pg_subscription.h"
#include "catalog/storage.h"
#include "commands/async.h"
#include "commands/tablecmds.h"
#include "common/hashfn.h"
#include "replication/commit/chunks.h"
#include "replication/commit/commit.h"
#include "replication/commit/fence.h"
#include "replication/commit/request.h"
#include "replication/commit/sequence_use.h"
#include "replication/commit/streaming.h"
#include "replication/ddl/ddl_statements.h"
#include "replication/ddl/update.h"
#include "replication/origin.h"
#include "replication/roles/cross_group.h"
#include "replication/writeset/capture.h"
#include "replication/writeset/uncaptured_writes.h"
#include "server/group/control.h"
#include "server/group/shared.h"
#include "server/tables/table.h"
#include "session/termination.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "utils/relmapper.h"
#include "utils/snapmgr.h"

/* The group in which the current transaction is being prepared; NULL = none. */
static RaftGroup *preparing_in = NULL;

/*
 * The locks that we need until other processes may finish the local prepared transaction.  The prepared
 * transaction must not inherit them, so they are session locks, which an abort releases by itself.
 */
static List *session_locks;

/*
 * Returns the tag of the lock that serializes the operations on a gid.  A gid is unique in the whole
 * server, so this is a shared object lock.  PostgreSQL takes no such lock on class pg_class.
 */
LOCKTAG
raft_gid_lock_tag(const char *gid)
{
	LOCKTAG		tag;

	SET_LOCKTAG_OBJECT(tag, InvalidOid, RelationRelationId, string_hash(gid, GIDSIZE), 0);
	return tag;
}

LOCKTAG
raft_preparing_lock_tag(void)
{
	LOCKTAG		tag;

	SET_LOCKTAG_OBJECT(tag, InvalidOid, RelationRelationId, MyDatabaseId, 1);
	return tag;
}

static void
lock_for_session(LOCKTAG tag, LOCKMODE mode)
{
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

	(void) LockAcquire(&tag, mode, true, false);
	session_locks = raft_held_locks_add(session_locks, &tag, mode);
	MemoryContextSwitchTo(context);
}

/*
 * Releases the session locks after PREPARE TRANSACTION.  This is a reset callback of TopTransactionContext,
 * because no other callback follows PostPrepare_Twophase(), before which LockGXact() says that the local
 * prepared transaction "is busy".  With synchronous_commit = remote_apply, that can be long after
 * XACT_EVENT_PREPARE.
 */
static void
release_session_locks(void *arg)
{
	foreach_ptr(const RaftHeldLock, lock, session_locks)
		(void) LockRelease(&lock->tag, lock->mode, true);
}

/* --- checks --- */

/*
 * If "is_refused" is true, raises ERROR 0A000, which says that a transaction that has done "what" cannot be
 * prepared.
 */
static void
refuse_if(bool is_refused, const char *what)
{
	if (is_refused)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot PREPARE a transaction that has %s", what)));
}

/* Makes the checks of PrepareTransaction(), except those about locks and other transactions. */
static void
check_as_postgres(const char *gid)
{
	PreCommit_on_commit_actions();
	refuse_if((MyXactFlags & XACT_FLAGS_ACCESSEDTEMPNAMESPACE) != 0,
			  "operated on temporary objects");
	refuse_if(XactHasExportedSnapshots(), "exported snapshots");
	if (strlen(gid) >= GIDSIZE)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("transaction identifier \"%s\" is too long", gid)));
	if (max_prepared_xacts == 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("prepared transactions are disabled"),
				 errhint("Set \"max_prepared_transactions\" to a nonzero value on all nodes.")));
	AtPrepare_Notify();
	AtPrepare_RelationMap();
}

/*
 * Raises an ERROR if the transaction has done something that a later leader's local prepared transaction
 * could not repeat, or that no rollback undoes.
 */
static void
check_restorable(void)
{
	refuse_if(raft_local_writes_toggled(), "changed \"raft_pg.local_writes\"");
	refuse_if(raft_origin_is_set(), "a replication origin");
	refuse_if(raft_update_weaken_locks() != NIL, "updated raft_pg");
	foreach_oid(table, raft_written_relations())
	{
		refuse_if(table == SubscriptionRelationId, "changed a subscription");
		refuse_if(raft_table_is_replicated(table),
				  "changed settings, databases or origins of the group");
	}
}

/*
 * Returns true if the server has room for all transactions that are prepared or have reserved room.  Raises
 * ERROR 42710 if the gid is in use.  A session ends its reservation after PostgreSQL has listed its
 * transaction, so we read the reservations first, and PostgreSQL's list second; in the other order we could
 * miss a transaction in both.
 */
static bool
has_room(const char *gid)
{
	List	   *xids = NIL;
	bool		is_used = raft_in_doubt_find(gid) != NULL;

	for (int i = 0; i < MaxBackends; i++)
	{
		TransactionId xid = pg_atomic_read_u32(&raft_reserved_xids[i]);

		if (TransactionIdIsValid(xid))
			xids = lappend_oid(xids, xid);
	}
	foreach_ptr(const RaftPreparedXact, prepared, raft_prepared_xacts())
	{
		is_used |= strcmp(prepared->gid, gid) == 0;
		xids = lappend_oid(xids, prepared->xid);
	}
	if (is_used)
		ereport(ERROR,
				(errcode(ERRCODE_DUPLICATE_OBJECT),
				 errmsg("transaction identifier \"%s\" is already in use", gid)));
	list_sort(xids, list_oid_cmp);
	list_deduplicate_oid(xids);
	return list_length(xids) <= max_prepared_xacts;
}

/*
 * Makes sure that MarkAsPreparing() will find the gid unused, and will have room for the transaction.
 * Sessions that find no room look again one at a time.  Otherwise they could all fail because of each
 * other's reservations.
 */
static void
reserve_gid(const char *gid)
{
	lock_for_session(raft_gid_lock_tag(gid), ExclusiveLock);
	(void) pg_atomic_exchange_u32(&raft_reserved_xids[raft_my_backend_slot()], GetTopTransactionId());
	if (has_room(gid))
		return;
	LockSharedObject(RelationRelationId, InvalidOid, 1, ExclusiveLock);
	if (!has_room(gid))
		ereport(ERROR,
				(errcode(ERRCODE_OUT_OF_MEMORY),
				 errmsg("maximum number of prepared transactions reached"),
				 errhint("Increase \"max_prepared_transactions\" (currently %d) on all nodes.",
						 max_prepared_xacts)));
	UnlockSharedObject(RelationRelationId, InvalidOid, 1, ExclusiveLock);
}

/* --- preparing --- */

/* Returns true if the transaction has created a file, as even a plain TRUNCATE does. */
static bool
has_new_files(void)
{
	RaftRelFile *files;

	return raft_catalog_needs_entry() || smgrGetPendingDeletes(false, &files) > 0;
}

/*
 * Encodes the entry of PREPARE TRANSACTION, sends any chunks, and returns the locks that we then have.
 * Streamed rows are discarded and sent again, since a parallel applier can only commit them.
 */
static List *
encode_entry(const char *gid)
{
	RaftStream *entry;
	List	   *locks;

	raft_capture_end_streaming();
	raft_streaming_check();
	entry = raft_chunks_commit_stream();
	raft_assert(raft_chunks_size() == 0);
	raft_twophase_encode_prepare(&entry->data, gid, raft_fallback_locks_flags() |
								 (raft_changes_definitions() ? RAFT_IN_DOUBT_DDL : 0) |
								 (has_new_files() ? RAFT_IN_DOUBT_FILES : 0));
	(void) raft_commit_encode(entry, raft_catalog_changes());
	refuse_if(raft_cross_group_request_id() != NULL,
			  "changed roles or databases of another Raft group");
	locks = raft_held_locks();
	raft_held_locks_encode(&entry->data, list_concat(raft_fallback_locks_for_keys(), locks));
	raft_chunks_finish();
	return locks;
}

/*
 * Readies the current transaction, which the applier has now stored, to become a local prepared
 * transaction: deletes its rows of raft.in_doubt, and releases the commit locks.  In their place, a session
 * lock holds off a Raft snapshot until the transaction is prepared.  The commit locks cannot become session
 * locks themselves, because PostPrepare_Locks() expects no session lock on the fast path.
 */
static void
become_local_prepared(const char *gid, const List *locks)
{
	PushActiveSnapshot(GetTransactionSnapshot());
	if (!raft_in_doubt_delete(gid))
		ereport(ERROR, (errmsg("the group has skipped the entry of PREPARE TRANSACTION")));
	PopActiveSnapshot();
	lock_for_session(raft_preparing_lock_tag(), RowExclusiveLock);
	lock_for_session(raft_gid_lock_tag(gid), AccessExclusiveLock);
	raft_held_locks_release_ordering(locks);
	raft_injection_point("local_prepared_preparing");
}

void
raft_twophase_prepare(const char *gid)
{
	RaftGroup  *group;
	RaftCommitter committer;
	List	   *locks;

	refuse_if(raft_xact_request_exists(), "a request id");
	if (gid == NULL || raft_writes_are_local() || !raft_twophase_is_replicated())
	{
		refuse_if(!raft_writes_are_forced_local() &&
				  (raft_commit_has_changes() || raft_sequence_use_exists()),
				  "replicated changes, but is local to this node");
		return;
	}
	check_as_postgres(gid);
	check_restorable();
	group = raft_group_require_data("PREPARE TRANSACTION");
	raft_fence_await(group);
	raft_client_protect_result();
	preparing_in = group;
	session_locks = NIL;
	reserve_gid(gid);
	locks = encode_entry(gid);
	committer = raft_fence_committer(group);
	committer.kind = RAFT_PENDING_PREPARE;
	(void) raft_commit_propose(group, &committer, &raft_chunks_stream()->data, 0, false);
	become_local_prepared(gid, locks);
}

void
raft_twophase_prepare_end(const char *gid, bool is_prepared)
{
	static MemoryContextCallback callback = {.func = release_session_locks};
	RaftGroup  *group = preparing_in;

	if (group == NULL)
		return;
	preparing_in = NULL;
	pg_atomic_write_u32(&raft_reserved_xids[raft_my_backend_slot()], InvalidTransactionId);
	if (!is_prepared)
		return;
	pg_atomic_write_u32(&group->twophase->has_local_prepared, true);
	raft_drain_note_prepared(group, gid, true);
	raft_set_last_commit_end(GetFlushRecPtr(NULL)); /* for synchronous standbys */
	MemoryContextRegisterResetCallback(TopTransactionContext, &callback);
}
