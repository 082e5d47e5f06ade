/*-------------------------------------------------------------------------
 *
 * subscription_workers.c
 *	  What the workers of a subscription do differently in a replicated database.
 *
 * session/primary_only.c holds a worker back until this node leads and has lifted the write fence.
 * The worker then takes its position from raft.origins, and ends when the fence is raised again.
 * It confirms a transaction to the publisher only after its commit, and so after a majority has it.
 *
 * PostgreSQL has no hooks in these workers, but they reach the publisher through the functions of
 * libpqwalreceiver.  We wrap some of those.
 *
 * Without a hook, a worker also cannot wait for an unbuilt index when it is about to apply a row.  So it
 * waits before it begins, and ends if another index becomes unbuilt.  Its successor then waits for that
 * one.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/subscriptions/subscriptions.h"

#include "access/amapi.h"
#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xlog.h"
#include "catalog/partition.h"
#include "catalog/pg_subscription_rel.h"
#include "logical/subscriptions/origins.h"
#include "miscadmin.h"
#include "replication/commit/chunks.h"
#include "replication/indexes/writers.h"
#include "replication/logicalproto.h"
#include "replication/logicalworker.h"
#include "replication/order/order_shmem.h"
#include "replication/origin.h"
#include "replication/slot.h"
#include "replication/walreceiver.h"
#include "replication/writeset/events.h"
#include "server/instance/node_label.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "util/relcache_callbacks.h"
#include "util/settings.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

/* The functions of libpqwalreceiver. */
static WalReceiverFunctionsType standard;

/* The system identifier that ends the names of the current subscription's table synchronization slots. */
static uint64 slot_system_id;

/* In a worker of a replicated database: raft_order_fence() when it began.  Otherwise 0. */
static uint64 first_fence = 0;

/* In such a worker, raft_group_index_state() before it last looked for unbuilt indexes. */
static uint64 seen_indexes;

/*
 * True once this worker receives changes.  Until then, a table synchronization worker receives its initial
 * copy.
 */
static bool is_streaming = false;

/* True if a batch of this worker was undone. */
static bool has_lost_batch = false;

/*
 * In a parallel apply worker, records that our exit is not the subscription's fault.  The leader apply
 * worker raises an ERROR of its own when we exit, whatever the reason (ProcessParallelApplyMessage()).
 * raft_subscriptions_xact_event() then finds our record before disable_on_error can disable the
 * subscription.
 */
void
raft_subscription_excuse_exit(void)
{
	if (!raft_subscription_worker().has_own_origin)
		raft_worker_failure_set(RAFT_FAILED_PARALLEL);
}

/* Ends this worker with FATAL.  After an ERROR, disable_on_error would disable the subscription. */
static void
end_worker(const char *detail)
{
	raft_subscription_excuse_exit();
	ereport(FATAL,
			(errcode(ERRCODE_ADMIN_SHUTDOWN),
			 errmsg("terminating logical replication worker, which the Raft leader will start again"),
			 errdetail_internal("%s", detail)));
}

/*
 * Ends this worker if the write fence was raised since it began.  What the worker knows may then be
 * outdated.  For example, it would skip the changes of a table that an orphan marks as synchronized.
 */
static void
check_fence(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	if (group == NULL || first_fence == RAFT_FENCE_RAISED || raft_order_fence(group) != first_fence)
		end_worker("The leader has changed, or the outcome of a transaction was unknown.");
}

/* --- unbuilt indexes --- */

/* Returns true if this worker writes the table, or a partitioned table that contains it. */
static bool
is_subscribed(Oid table)
{
	RaftSubscriptionWorker me = raft_subscription_worker();

	foreach_oid(oid, lcons_oid(table, get_partition_ancestors(table)))
	{
		if (OidIsValid(me.table) ? oid == me.table :
			raft_subscription_state(me.subscription, oid) != SUBREL_STATE_UNKNOWN)
			return true;
	}
	return false;
}

/*
 * Returns true if a worker may search this index for the rows of a table without a key.  From
 * PostgreSQL 16 on, FindUsableIndexForReplicaIdentityFull() chooses one, even if it is invalid.
 */
static bool
may_be_searched(const RaftUnbuilt *unbuilt)
{
	Relation	table = PG_VERSION_NUM < 160000 ? NULL : try_table_open(unbuilt->table, AccessShareLock);
	bool		is_searched = false;

	if (table == NULL)
		return false;
	if (!OidIsValid(RelationGetReplicaIndex(table)) &&
		list_member_oid(RelationGetIndexList(table), unbuilt->index))
	{
		Relation	index = index_open(unbuilt->index, AccessShareLock);

		is_searched = index->rd_indam->amgettuple != NULL && index->rd_index->indkey.values[0] != 0 &&
			heap_attisnull(index->rd_indextuple, Anum_pg_index_indpred, NULL);
		index_close(index, AccessShareLock);
	}
	table_close(table, AccessShareLock);
	return is_searched;
}

/* Returns true if this worker needs the unbuilt index.  This is a RaftIndexFilter callback. */
static bool
needs_index(const RaftUnbuilt *unbuilt)
{
	return is_subscribed(unbuilt->table) && (unbuilt->is_constraint || may_be_searched(unbuilt));
}

/*
 * Ends this worker if an index that it needs has become unbuilt.  Its transaction may have failed
 * because of that, or missed a row.
 */
static void
check_indexes(void)
{
	foreach_ptr(const RaftUnbuilt, unbuilt, raft_unbuilt_list())
	{
		if (needs_index(unbuilt))
			end_worker(psprintf("Index \"%s\" is not built on this node yet.", get_rel_name(unbuilt->index)));
	}
}

/*
 * Ends this worker before it can use an index that has become unbuilt.  This is a relcache callback, so we
 * cannot find out which index that is.  Checking at the commit would be too late: btbuild() bypasses the
 * shared buffers, so a page that we had read during the build would stay there, outdated.  Each build
 * begins by invalidating its table, and we receive that invalidation at the latest when we lock the table.
 */
static void
end_if_indexing(Datum arg, Oid relation)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	if (group == NULL || raft_group_index_state(group) == seen_indexes ||
		raft_group_index_health(group) != RAFT_INDEXING)
		return;
	raft_subscription_excuse_exit();
	ProcDiePending = InterruptPending = true;
	if (IsTransactionState())
		CHECK_FOR_INTERRUPTS();
}

/* Waits for the unbuilt indexes that this new worker needs, and watches for further ones. */
static void
await_indexes(RaftGroup *group)
{
	raft_indexes_await_matching(needs_index);
	seen_indexes = raft_group_index_state(group);
	pg_read_barrier();
	AcceptInvalidationMessages();	/* for check_indexes(), at the end of this transaction */
	raft_register_relcache_callback(end_if_indexing);
}

/* --- the connection to the publisher --- */

/*
 * Returns a copy of a slot name or a command, in which a table synchronization slot has the name that the
 * whole group uses.  Returns the argument if it has no such name.  ReplicationSlotNameForTablesync() ends
 * the name with this server's system identifier, so the next leader would neither find nor drop the slot.
 */
static char *
rename_slot(const char *string)
{
	char		own[32];
	const char *at = strstr(string, "_sync_");

	snprintf(own, sizeof(own), "_" UINT64_FORMAT, GetSystemIdentifier());
	if (at == NULL || (at = strstr(at, own)) == NULL)
		return unconstify(char *, string);
	return psprintf("%.*s_" UINT64_FORMAT "%s", (int) (at - string), string, slot_system_id,
					at + strlen(own));
}

/*
 * Wraps walrcv_create_slot().  If the previous copy of the table was too large for the log, we exit
 * instead.  LogicalRepSyncTableStart() has just dropped the slot of that copy, for which the publisher
 * would have retained all its WAL.
 */
static char *
create_slot(WalReceiverConn *conn, const char *name, RAFT_CREATE_SLOT_PARAMS)
{
	if (raft_worker_failure() == RAFT_FAILED_LARGE_COPY)
	{
		raft_worker_failure_set(RAFT_FAILED_TOO_LARGE);
		proc_exit(0);
	}
	return (standard.walrcv_create_slot) (conn, rename_slot(name), RAFT_CREATE_SLOT_ARGS);
}

/* Wraps walrcv_exec(), to rename the slot in a command such as DROP_REPLICATION_SLOT. */
static WalRcvExecResult *
execute_command(WalReceiverConn *conn, const char *query, const int n_types, const Oid *types)
{
	return (standard.walrcv_exec) (conn, rename_slot(query), n_types, types);
}

/*
 * Raises an ERROR if a message of this type begins to prepare a transaction, which a worker cannot do for
 * the group.  check_options() refuses the option two_phase, but a slot that was created with two-phase
 * decoding uses it whatever its subscriber asks for (CreateDecodingContext()).
 */
static void
check_not_two_phase(int type)
{
	if (type == LOGICAL_REP_MSG_BEGIN_PREPARE || type == LOGICAL_REP_MSG_STREAM_PREPARE)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("a subscription of a replicated database cannot use a replication slot with \"two_phase\""),
				 errdetail("The publisher has sent a transaction that is only prepared."),
				 errhint("Disable the subscription.  Copy its slot on the publisher with pg_copy_logical_replication_slot(), which turns two-phase decoding off, and drop the original.  Then set \"slot_name\" to the copy, and enable the subscription.")));
}

/*
 * Wraps walrcv_receive().  We check the write fence for each message, so that a long copy that can no
 * longer commit ends early, and can begin again.
 *
 * apply_handle_truncate() calls no hook, so we take note of a TRUNCATE when the next message is due.
 */
static int
receive_message(WalReceiverConn *conn, char **buffer, pgsocket *wait_fd)
{
	static XLogRecPtr before_truncate = InvalidXLogRecPtr;
	int			length;
	int			type;

	check_fence();
	if (!is_streaming)
		return (standard.walrcv_receive) (conn, buffer, wait_fd);
	if (before_truncate != InvalidXLogRecPtr)
		raft_events_after_truncate(InvalidOid, before_truncate);
	length = raft_batch_receive(standard.walrcv_receive, conn, buffer, wait_fd);
	type = raft_received_type(*buffer, length);
	check_not_two_phase(type);
	before_truncate = type == LOGICAL_REP_MSG_TRUNCATE ? GetXLogInsertRecPtr() : InvalidXLogRecPtr;
	return length;
}

/*
 * Wraps walrcv_endstreaming().  If a table has just caught up, we also commit its new state.
 *
 * process_syncing_tables_for_sync() would first drop the table's slot.  If the leader changed before the
 * commit, the table could never catch up again.  The table's row in raft.origins is deleted by the
 * transaction that drops the slot, so a remaining row tells drop_finished_slots() that the slot may still
 * exist.  DROP SUBSCRIPTION would assume that the slot is already dropped, so we keep the subscription
 * locked through both transactions.
 */
static void
end_streaming(WalReceiverConn *conn, TimeLineID *timeline)
{
	RaftSubscriptionWorker me = raft_subscription_worker();

	(standard.walrcv_endstreaming) (conn, timeline);
	if (!me.has_caught_up)
		return;
	raft_assert(IsTransactionState());
	LockSharedObjectForSession(SubscriptionRelationId, me.subscription, 0, AccessShareLock);
	raft_injection_point("table_caught_up");
	CommitTransactionCommand();
	raft_injection_point("table_synchronized");
	StartTransactionCommand();
	LockSharedObject(SubscriptionRelationId, me.subscription, 0, AccessShareLock);
	UnlockSharedObjectForSession(SubscriptionRelationId, me.subscription, 0, AccessShareLock);
	raft_origin_delete(raft_origin_read(get_subscription_name(me.subscription, false),
										true, me.table));
}

/*
 * Drops the publisher's slots, and the rows in raft.origins, of tables whose workers have ended after
 * end_streaming() without doing so.
 */
static void
drop_finished_slots(WalReceiverConn *conn, Oid subscription)
{
	MemoryContext context = CurrentMemoryContext;

	StartTransactionCommand();
	foreach_ptr(RaftOriginRow, origin,
				raft_origins_read(get_subscription_name(subscription, false)))
	{
		char		slot[NAMEDATALEN];

		if (!OidIsValid(origin->table) || raft_subscription_copies(subscription, origin->table))
			continue;
		raft_origin_delete(origin);
		ReplicationSlotNameForTablesync(subscription, origin->table, slot, sizeof(slot));
		ReplicationSlotDropAtPubNode(conn, slot, true);
	}
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
}

/* Wraps walrcv_startstreaming().  For the apply worker, this is the last chance to send other commands. */
static bool
start_streaming(WalReceiverConn *conn, const WalRcvStreamOptions *options)
{
	RaftSubscriptionWorker me = raft_subscription_worker();
	WalRcvStreamOptions renamed = *options;

	if (OidIsValid(me.table))
		renamed.slotname = rename_slot(options->slotname);
	else
		drop_finished_slots(conn, me.subscription);
	is_streaming = true;
	return (standard.walrcv_startstreaming) (conn, &renamed);
}

void
raft_subscription_use_slots(const char *subscription)
{
	WalReceiverFunctionsType *ours;

	slot_system_id = raft_origin_read(subscription, true, InvalidOid)->system_id;
	ours = raft_own_walreceiver_functions(&standard);
	ours->walrcv_exec = execute_command;
	if (IsLogicalWorker())
	{
		ours->walrcv_create_slot = create_slot;
		ours->walrcv_startstreaming = start_streaming;
		ours->walrcv_receive = receive_message;
		ours->walrcv_endstreaming = end_streaming;
	}
}

/* --- transactions --- */

/* Lets a new worker exit if its subscription has changed since the launcher has read it. */
void
raft_subscriptions_before_wait(XactEvent event)
{
	RaftSubscriptionWorker me;
	Form_pg_subscription form;

	if (!IsInitProcessingMode() || event != XACT_EVENT_PRE_COMMIT || !IsLogicalWorker() ||
		!raft_database_is_replicated(MyDatabaseId))
		return;
	me = raft_subscription_worker();
	LockSharedObject(SubscriptionRelationId, me.subscription, 0, AccessShareLock);
	form = raft_subscription_find(me.subscription);
	if (form == NULL || !form->subenabled || form->subowner != me.user)
		proc_exit(0);
	UnlockSharedObject(SubscriptionRelationId, me.subscription, 0, AccessShareLock);
}

/*
 * Prepares a new worker on the leader, before it sets up its origin.  Raises an ERROR after
 * raft_recover(): the publisher would silently begin after what was confirmed to it.  Exits if the
 * worker would only repeat what was too large for the log.
 */
static void
begin_work(void)
{
	RaftSubscriptionWorker me = raft_subscription_worker();
	RaftOriginRow *origin;
	char	   *name;

	AcceptInvalidationMessages();
	if (!raft_origins_are_replicated())
		return;
	await_indexes(raft_group_require());
	first_fence = raft_order_fence(raft_group_require());
	check_fence();
	if (raft_worker_failure() == RAFT_FAILED_TOO_LARGE)
		proc_exit(0);
	if (me.has_own_origin && raft_worker_failure() == RAFT_FAILED_PARALLEL)
		raft_worker_failure_set(RAFT_NO_FAILURE);
	name = get_subscription_name(me.subscription, false);
	raft_subscription_use_slots(name);
	origin = raft_origin_read(name, true, me.table);
	if (!OidIsValid(me.table) && raft_origin_is_inherited(origin))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("subscription \"%s\" does not continue by itself after raft_recover()",
						name),
				 errdetail("The group may have lost transactions that the publisher will not send again."),
				 errhint("Compare its tables with the publisher, and execute ALTER SUBSCRIPTION ... ENABLE.")));
	if (me.has_own_origin && ItemPointerIsValid(&origin->tid))
		raft_origin_restore(origin);
}

/*
 * Tells the next worker what it must know about the transaction that is being aborted.
 *
 * A transaction may use half of the log.  If one has failed with less than a quarter, other sessions'
 * transactions or a full disk were in its way, so we let it be tried again.  We do not retry an initial
 * copy, which is too costly.
 */
static void
note_failure(void)
{
	bool		is_copy = OidIsValid(raft_subscription_worker().table) && !is_streaming;

	if (raft_batch_end(false))
	{
		has_lost_batch = true;
		raft_worker_failure_set(RAFT_FAILED_BATCH);
	}
	else if (raft_chunks_are_too_large() &&
			 (is_copy || raft_chunks_size() > (uint64) raft_max_log_size_mb * 1024 * 1024 / 4))
	{
		raft_worker_failure_set(is_copy ? RAFT_FAILED_LARGE_COPY : RAFT_FAILED_TOO_LARGE);
		ereport(LOG,
				(errmsg("logical replication worker will not repeat what is too large for the Raft log"),
				 errhint("raft_check() names the subscription and the table, and says how to continue.")));
	}
}

void
raft_subscriptions_xact_event(XactEvent event)
{
	if (event == XACT_EVENT_ABORT && first_fence != 0)
	{
		/* PostgreSQL 15 would record a failed commit's position when it disables the subscription. */
		raft_session_origin_lsn = InvalidXLogRecPtr;
		note_failure();
	}
	if (event == XACT_EVENT_COMMIT && first_fence != 0)
		(void) raft_batch_end(true);
	if (event == XACT_EVENT_COMMIT || event == XACT_EVENT_ABORT)
		raft_origin_end_apply(event == XACT_EVENT_COMMIT);
	if (event != XACT_EVENT_PRE_COMMIT || proc_exit_inprogress)
		return;

	/* After an error, only DisableSubscriptionAndExit() commits. */
	if (has_lost_batch)
		end_worker("The subscription is disabled only if a single transaction fails.");
	if (IsInitProcessingMode() && IsLogicalWorker())
		begin_work();
	if (first_fence != 0)
	{
		check_fence();
		check_indexes();
		if (raft_worker_failure() == RAFT_FAILED_PARALLEL)
			end_worker("A parallel apply worker had to end, through no fault of the subscription.");
		raft_batch_before_commit();
	}
	if (raft_origin_is_set() && TransactionIdIsValid(GetTopTransactionIdIfAny()))
		raft_origins_before_commit();
}
