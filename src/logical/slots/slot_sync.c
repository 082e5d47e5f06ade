/*-------------------------------------------------------------------------
 *
 * slot_sync.c
 *	  The slot sync worker, which makes a node's local slots agree with raft.failover_slots.
 *
 * The worker creates and drops local slots, and advances each one to the consumer's position as the group
 * knows it.  In doing so it learns which failover slots this node could not serve as leader.  Such slots
 * lower the server's priority, so that the leadership goes to another node.  On the leader, the worker also
 * decides that a failover slot is lost or was abandoned.
 *
 * The worker starts when the database gets its first failover slot.  Its private state only saves work, so
 * a restart loses nothing.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/slots/internal.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/apply/parallel.h"
#include "replication/writeset/events.h"
#include "server/group/status.h"
#include "server/group/workers.h"
#include "storage/ipc.h"
#include "storage/standby.h"
#include "util/pg_private.h"
#include "util/table_storage.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

/*
 * Each advance reads the WAL from the slot's restart_lsn again, which a long transaction holds
 * back.  So the slot sync worker pauses for PAUSE_FACTOR times as long as it has worked, within these limits.
 */
#define MIN_PAUSE_MS		2000
#define MAX_PAUSE_MS		30000
#define PAUSE_FACTOR		10

/* If a consumer has all entries, we advance its slot again after this many bytes of other WAL. */
#define IDLE_BYTES			(1024 * 1024)

/* We create a slot by copying another one only if that one is at most this many bytes behind. */
#define MAX_COPY_LAG		(256 * 1024 * 1024)

/*
 * How long the applier waits for a new local slot: in total, and once the slot sync worker is blocked by a
 * transaction.
 */
#define CREATE_WAIT_MS		10000
#define BLOCKED_WAIT_MS		1000

/* What the slot sync worker remembers of a slot. */
typedef struct Kept
{
	NameData	name;			/* the key in "kept_slots" */
	RaftIndex	reached;		/* the log index for which we last advanced the slot; 0 = never */
	XLogRecPtr	due;			/* advance it again when the WAL has reached this LSN */
	bool		has_gap;		/* the slot cannot decode the entry after "reached" */
	bool		is_missing_plugin;	/* the consumer's plugin could not be loaded */
	RaftTerm	valid_in;		/* the last term in which we led and saw the slot valid */
} Kept;

extern PGDLLEXPORT void raft_slot_sync_main(Datum arg);

static HTAB *kept_slots = NULL; /* NULL in other processes */
static RaftGroup *group;

/* --- for other processes --- */

/*
 * If the slot sync worker is blocked, we stop the parallel applier, whose transaction would hold up the new
 * slot until we have applied its commit.  Giving up the wait is harmless: this node merely cannot serve the
 * failover slot until its consumer has advanced.
 */
void
raft_slot_sync_request(RaftGroup *own, bool waits)
{
	uint32		request = raft_group_want_slot_sync(own);
	RaftTime	deadline = raft_deadline_in(CREATE_WAIT_MS);

	while (waits && raft_group_slot_sync_served(own) != request && raft_now() < deadline)
	{
		if (ConditionVariableTimedSleep(&own->applied_cv, BLOCKED_WAIT_MS / 10,
										raft_wait_event("RaftSlot")) &&
			raft_blocking_pids(raft_group_worker_pid(own, RAFT_WORKER_SLOT_SYNC)) != NIL)
		{
			raft_parallel_stop(NULL);
			deadline = Min(deadline, raft_deadline_in(BLOCKED_WAIT_MS));
		}
	}
	ConditionVariableCancelSleep();
}

/*
 * Wakes the slot sync worker if there are slots, and waits for it if local slots are missing.  A node has
 * no local slots after its first Raft snapshot, a base backup or pg_upgrade.  If it creates them before it
 * applies its next entry, it can serve the consumers that already have all earlier entries.
 */
void
raft_check_slot_sync(RaftGroup *own)
{
	MemoryContext context = CurrentMemoryContext;
	int			n_slots;
	int			n_failover_slots;

	StartTransactionCommand();
	n_slots = list_length(raft_local_slots());
	n_failover_slots = list_length(raft_failover_slots_read());
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
	if (n_slots + n_failover_slots > 0)
		raft_slot_sync_request(own, n_slots < n_failover_slots && raft_keeps_events());
}

/*
 * Adjusts the messages about local slots before they reach the server log.  We suppress the slot sync
 * worker's LOG messages, because CreateDecodingContext() and the snapshot builder would log two for each
 * advance.
 */
void
raft_failover_slot_filter_log(ErrorData *edata)
{
	if (MyReplicationSlot == NULL)
		return;
	if (kept_slots != NULL && edata->elevel == LOG)
		edata->output_to_server = false;
	if (edata->sqlerrcode == ERRCODE_INSUFFICIENT_PRIVILEGE && edata->message != NULL &&
		strstr(edata->message, "\"" RAFT_EXTENSION "\"") != NULL)
		errhint("Read a failover slot on the leader of the Raft group: connect with \"target_session_attrs=read-write connect_timeout=10\", or name the role in \"raft_pg.replication_roles\".");
}

/* --- the failover slots that this node could not serve --- */

/* Returns what we remember of the slot with this name. */
static Kept *
find_kept(const NameData *name)
{
	bool		found;
	Kept	   *kept = hash_search(kept_slots, name, HASH_ENTER, &found);

	if (!found)
		*kept = (Kept) {.name = *name};
	return kept;
}

/*
 * Notes whether a failover slot's plugin can be loaded.  If not, raises the ERROR that its consumer would
 * get.
 */
static void
check_plugin(const NameData *name)
{
	const RaftFailoverSlot *failover_slot = raft_failover_slot_find(NameStr(*name));

	if (failover_slot == NULL || failover_slot->is_lost || failover_slot->is_temporary)
		return;
	find_kept(name)->is_missing_plugin = true;
	raft_plugin_check(NameStr(failover_slot->plugin));
	find_kept(name)->is_missing_plugin = false;
}

/*
 * Returns why this node could not serve a failover slot.  We decode no further than the consumer's next
 * entry, but a later gap can only come from a Raft snapshot, so we check for that separately.  A temporary
 * failover slot may become permanent while we wait in create_slot(), so a follower reports a missing local
 * slot even for a temporary one.
 */
static RaftFailoverSlotProblem
find_problem(const RaftFailoverSlot *failover_slot)
{
	const RaftLocalSlot *slot = raft_local_slot_find(NameStr(failover_slot->name));
	RaftInstalled installed = {0};

	if (failover_slot->is_lost ||
		(failover_slot->is_temporary && (slot != NULL || raft_group_role(group) == RAFT_LEADER)))
		return RAFT_FAILOVER_SLOT_SERVED;
	if (!raft_keeps_events())
		return RAFT_FAILOVER_SLOT_LOW_WAL_LEVEL;
	if (!raft_local_slot_is_ours(slot))
		return slot == NULL ? RAFT_FAILOVER_SLOT_NO_SLOT : RAFT_FAILOVER_SLOT_NAME_TAKEN;
	if (find_kept(&failover_slot->name)->is_missing_plugin)
		return RAFT_FAILOVER_SLOT_NO_PLUGIN;
	(void) raft_installed_read(&installed);
	return find_kept(&failover_slot->name)->has_gap || installed.index > failover_slot->reached ?
		RAFT_FAILOVER_SLOT_GAP : RAFT_FAILOVER_SLOT_SERVED;
}

/* Publishes the failover slots that this node could not serve, and forgets the slots that are gone. */
static void
publish_unserved(const NameData *unused)
{
	HASH_SEQ_STATUS scan;
	Kept	   *kept;

	raft_unserved_publish(group, raft_failover_slots_read(), find_problem);
	hash_seq_init(&scan, kept_slots);
	while ((kept = hash_seq_search(&scan)) != NULL)
	{
		if (raft_local_slot_find(NameStr(kept->name)) == NULL)
			(void) hash_search(kept_slots, &kept->name, HASH_REMOVE, NULL);
	}
}

/* --- creating and dropping slots --- */

/* Returns the term in which this node leads, if raft.failover_slots is current.  Otherwise returns 0. */
static RaftTerm
leading_term(void)
{
	return raft_group_role(group) == RAFT_LEADER && raft_group_has_caught_up(group) ?
		raft_group_term(group) : 0;
}

/*
 * Returns a local slot that we can copy for this failover slot, or NULL.  We choose the most advanced one
 * that cannot have passed the failover slot's position.
 */
static const RaftLocalSlot *
find_source(const RaftFailoverSlot *failover_slot)
{
	const RaftLocalSlot *best = NULL;

	foreach_ptr(const RaftLocalSlot, slot, raft_local_slots())
	{
		const RaftFailoverSlot *other = raft_failover_slot_find(NameStr(slot->name));

		if (other != NULL && other->reached <= failover_slot->reached && slot->is_persistent &&
			!slot->is_invalid && slot->confirmed + MAX_COPY_LAG > raft_wal_end() &&
			(best == NULL || slot->confirmed > best->confirmed))
			best = slot;
	}
	return best;
}

/*
 * Creates the local slot for a failover slot.  If possible we copy another slot, since a copy need not wait
 * for running transactions.  A lost failover slot gets an invalidated local slot.  Otherwise its consumer
 * would not find it in pg_replication_slots, and would silently start over.
 *
 * Does nothing while the applier skips the rows of a table (apply/discard.c), since a slot would make the
 * applier stop at the next such row.
 */
static void
create_slot(const RaftFailoverSlot *failover_slot)
{
	const RaftLocalSlot *source = find_source(failover_slot);

	raft_check_decoding_requirements();
	raft_local_slots_lock();
	if (raft_my_group() == NULL)
		return;					/* the node may just have dropped its slots for good */
	publish_unserved(NULL);		/* a new slot can take as long as any transaction of the server */
	if (raft_storage_any_discarded())
		return;
	if (source != NULL && !failover_slot->is_lost)
	{
		int			level = raft_plugin_allow();

		(void) OidFunctionCall2(F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME,
								NameGetDatum(&source->name), NameGetDatum(&failover_slot->name));
		AtEOXact_GUC(true, level);
		return;
	}
	raft_replication_slot_create(NameStr(failover_slot->name), RS_EPHEMERAL);
	FreeDecodingContext(raft_local_slot_initialize(false));
	if (failover_slot->is_lost)
		raft_replication_slot_invalidate();
	ReplicationSlotPersist();
}

/*
 * Drops or invalidates an existing local slot if its failover slot calls for that.  On the leader, a
 * session may be creating a failover slot of this name, so we check again after acquiring the slot.
 *
 * If PostgreSQL invalidates the leader's local slot, the failover slot is lost, as on a plain server.  A
 * follower may merely have written more WAL.  So a follower gets a new local slot, and can serve the
 * consumer again once the consumer has passed the new slot's start.
 */
static void
check_slot(const NameData *name)
{
	const RaftLocalSlot *slot = raft_local_slot_find(NameStr(*name));
	const RaftFailoverSlot *failover_slot = raft_failover_slot_find(NameStr(*name));
	RaftTerm	term = leading_term();

	if (!raft_local_slot_is_ours(slot))
		return;
	if (!slot->is_invalid)
		find_kept(name)->valid_in = term;
	if (!slot->is_persistent || (failover_slot != NULL && failover_slot->is_lost == slot->is_invalid))
		return;

	raft_replication_slot_acquire(NameStr(*name), true);
	slot = raft_local_slot_find(NameStr(*name));
	failover_slot = raft_failover_slot_find(NameStr(*name));
	if (!raft_local_slot_is_ours(slot))
		return;
	if (failover_slot != NULL && failover_slot->is_lost)
		raft_replication_slot_invalidate();
	else if (failover_slot != NULL && slot->is_invalid && term != 0 && find_kept(name)->valid_in == term)
		(void) raft_failover_slot_propose(failover_slot, RAFT_FAILOVER_SLOT_LOSE, InvalidXLogRecPtr, RAFT_WAIT_APPLIED);
	else if (failover_slot == NULL || slot->is_invalid)
		raft_replication_slot_drop();
}

/*
 * Creates the local slot of a failover slot if it is missing.  On the leader, instead drops a temporary
 * failover slot whose session has ended.
 */
static void
check_failover_slot(const NameData *name)
{
	const RaftFailoverSlot *failover_slot = raft_failover_slot_find(NameStr(*name));
	const RaftLocalSlot *slot = raft_local_slot_find(NameStr(*name));

	if (failover_slot == NULL || (slot != NULL && !slot->is_persistent))
		return;
	if (failover_slot->is_temporary && leading_term() != 0)
		(void) raft_failover_slot_propose(failover_slot, RAFT_FAILOVER_SLOT_ABANDON, InvalidXLogRecPtr,
										  RAFT_WAIT_APPLIED);
	else if (!raft_local_slot_is_ours(slot) && (raft_keeps_events() || !failover_slot->is_lost))
		create_slot(failover_slot);
}

/* --- advancing slots --- */

/* Returns true if the applier has made a new request, for which it may be waiting. */
static bool
has_request(void)
{
	return raft_group_slot_sync_wanted(group) != raft_group_slot_sync_served(group);
}

/* Decodes up to the first entry that the consumer still needs.  Stops early if the applier makes a request. */
static void
read_confirmed(RaftSlotReader *reader)
{
	ResourceOwner owner = CurrentResourceOwner;
	Kept	   *kept = find_kept(&reader->failover_slot.name);
	RaftReadResult result;

	do
		result = raft_reader_next(reader);
	while (result == RAFT_READ_RECORD && !has_request());
	CurrentResourceOwner = owner;	/* decoding uses subtransactions */
	if (result == RAFT_READ_RECORD)
		return;
	kept->reached = reader->failover_slot.reached;
	kept->has_gap = result == RAFT_READ_GAP;
	kept->due = reader->passed > kept->reached ? PG_UINT64_MAX : reader->end + IDLE_BYTES;
}

/*
 * Advances the local slot of a failover slot, unless a consumer is reading it, whose process then advances
 * it.  We call LogStandbySnapshot() first, because decoding can restart only at the record that it writes,
 * and PostgreSQL writes one only every 15 seconds.
 */
static void
advance_slot(const NameData *name)
{
	const RaftLocalSlot *slot = raft_local_slot_find(NameStr(*name));
	const RaftFailoverSlot *failover_slot = raft_failover_slot_find(NameStr(*name));
	Kept	   *kept = find_kept(name);

	if (!raft_local_slot_is_ours(slot) || slot->is_invalid || failover_slot == NULL ||
		(failover_slot->reached == kept->reached && raft_wal_end() < kept->due))
		return;
	if (slot->pid != 0)
	{
		kept->has_gap &= failover_slot->reached == kept->reached;
		return;
	}
	raft_replication_slot_acquire(NameStr(*name), true);
	InvalidateCatalogSnapshot();
	(void) LogStandbySnapshot();
	raft_reader_run(&(RaftSlotReader) {.failover_slot = *failover_slot,.done = failover_slot->reached,
	.until = failover_slot->reached}, read_confirmed);
}

/* --- the process --- */

/* One piece of the slot sync worker's work, for the slot or failover slot with this name. */
typedef struct Step
{
	void		(*function) (const NameData *name);
	const NameData *name;
} Step;

/* Runs a Step in a transaction of its own.  This is a RaftMaintenanceStep callback. */
static void
run_step(const void *arg, const ErrorData *failure)
{
	const Step *step = arg;

	StartTransactionCommand();
	step->function(step->name);
	CommitTransactionCommand();
}

/*
 * Calls function(name) in a transaction.  We only log an error, so that a problem with one slot does not
 * stop our work on the others.
 */
static void
attempt_step(void (*function) (const NameData *name), const NameData *name)
{
	static RaftLogThrottle throttle;
	ErrorData  *error = raft_maintenance_attempt(run_step, &(Step) {function, name}, NULL);

	if (MyReplicationSlot != NULL)
		ReplicationSlotRelease();

	/*
	 * Only the leader can tell that a consumer is gone, so the idle time runs only there.
	 * ReplicationSlotRelease() starts it again, so we do this after each release.
	 */
	if (name != NULL)
		raft_local_slot_count_idle(NameStr(*name), leading_term() != 0);

	/* These two errors say that a session has just acquired or dropped the slot. */
	if (error != NULL && error->sqlerrcode != ERRCODE_OBJECT_IN_USE &&
		error->sqlerrcode != ERRCODE_UNDEFINED_OBJECT && raft_log_throttle_due(&throttle, "slot sync"))
		ereport(WARNING,
				(errcode(error->sqlerrcode),
				 errmsg("could not keep the replication slots of the Raft group: %s",
						error->message),
				 error->hint != NULL ? errhint("%s", error->hint) : 0));
}

/*
 * Does one round of the slot sync worker's work.  Returns the number of milliseconds until the next round,
 * or -1 if there are no slots.
 */
static long
keep_slots(void)
{
	MemoryContext context = CurrentMemoryContext;
	uint32		request = raft_group_slot_sync_wanted(group);
	RaftTime	start;
	List	   *failover_slots;

	StartTransactionCommand();
	MemoryContextSwitchTo(context);
	failover_slots = raft_failover_slots_read();
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);

	foreach_ptr(const RaftLocalSlot, slot, raft_local_slots())
		attempt_step(check_slot, &slot->name);
	foreach_ptr(const RaftFailoverSlot, failover_slot, failover_slots)
		attempt_step(check_failover_slot, &failover_slot->name);
	raft_group_set_slot_sync_served(group, request);
	ConditionVariableBroadcast(&group->applied_cv);

	start = raft_now();
	foreach_ptr(const RaftFailoverSlot, failover_slot, failover_slots)
	{
		attempt_step(advance_slot, &failover_slot->name);
		attempt_step(check_plugin, &failover_slot->name);
	}
	attempt_step(publish_unserved, NULL);
	pgstat_report_stat(true);
	if (failover_slots == NIL && raft_local_slots() == NIL)
		return -1;
	return Max(MIN_PAUSE_MS, Min(MAX_PAUSE_MS, (raft_now() - start) / 1000 * PAUSE_FACTOR));
}

static void
slot_sync_body(void *arg)
{
	group = arg;
	kept_slots = raft_hash_create("raft_pg kept slots", 16, sizeof(NameData), sizeof(Kept),
								  TopMemoryContext);
	MemoryContextSwitchTo(TopMemoryContext);
	for (;;)
	{
		MemoryContext context = raft_context_enter("raft_pg slot sync");
		long		pause_ms = keep_slots();
		RaftTime	next = pause_ms < 0 ? 0 : raft_deadline_in(pause_ms);
		RaftTerm	term = leading_term();

		raft_context_leave(context);
		while (!has_request() && raft_remaining_ms(next) != 0 && leading_term() == term)
		{
			ConditionVariablePrepareToSleep(&group->state_cv);
			if (!raft_worker_has_pending_signal())
				raft_wait_latch(raft_remaining_ms(next), raft_wait_event("RaftSlotSyncMain"));
			ConditionVariableCancelSleep();
			raft_worker_end_if_asked();
			raft_handle_interrupts();
		}
	}
}

/* Entry point of the slot sync worker.  "arg" is the OID of the database. */
void
raft_slot_sync_main(Datum arg)
{
	raft_group_worker_run(DatumGetObjectId(arg), RAFT_WORKER_SLOT_SYNC, slot_sync_body);
}
