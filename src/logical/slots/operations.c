/*-------------------------------------------------------------------------
 *
 * operations.c
 *	  Creates, opens and drops failover slots, for the replication protocol and for SQL.
 *
 * A process that changes a failover slot first acquires its local slot on the leader, so these operations
 * exclude each other as they do on a plain server.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/slots/internal.h"

#include "access/xact.h"
#include "access/xlog_internal.h"
#include "commands/dbcommands.h"
#include "miscadmin.h"
#include "replication/apply/blockers.h"
#include "replication/writeset/events.h"
#include "server/group/status.h"
#include "server/proposal/read.h"
#include "session/stale_login.h"
#include "util/assert.h"
#include "util/pg_private.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"

/*
 * Raises an ERROR unless this node leads, and waits until it has applied all that the group has
 * committed.
 *
 * After that, raft.failover_slots shows what earlier leaders did, and the WAL has every entry up to an
 * earlier result of pg_current_wal_lsn().  A consumer that peeks up to that position, and then advances to
 * it, relies on this.
 */
static void
begin_operation(void)
{
	RaftGroup  *group = raft_group_require_data("logical decoding");
	RaftTime	deadline = raft_deadline_in(raft_wait_timeout_ms);

	/* PostgreSQL does not release a slot after an error that a subtransaction has caught. */
	if (MyReplicationSlot != NULL)
		ReplicationSlotRelease();
	raft_require_leader(group, deadline);
	raft_login_confirm_name(raft_wait_timeout_ms);
	(void) raft_read_barrier_with_locks(group, deadline, raft_check_not_blocking_applier);
}

/*
 * Returns true if the failover slot, which may be NULL, exists and is not a temporary one whose session has
 * ended.
 */
static bool
is_alive(const RaftFailoverSlot *failover_slot)
{
	const RaftLocalSlot *slot;

	return failover_slot != NULL && (!failover_slot->is_temporary ||
									 ((slot = raft_local_slot_find(NameStr(failover_slot->name))) != NULL &&
									  !slot->is_persistent));
}

/* --- creating --- */

static void
report_duplicate(const char *name)
{
	ereport(ERROR,
			(errcode(ERRCODE_DUPLICATE_OBJECT),
			 errmsg("replication slot \"%s\" already exists", name)));
}

/*
 * Raises an ERROR if a failover slot has this name.  Otherwise drops the local slot of a former failover
 * slot of that name, if the slot sync worker has not done so yet.  A subscriber's table synchronization
 * worker needs this: it reuses its slot name right after a failover.
 */
static void
claim_name(const char *name)
{
	bool		is_acquired = !is_alive(raft_failover_slot_find(name)) &&
		raft_local_slot_acquire(name, false);

	if (is_alive(raft_failover_slot_find(name)))
		report_duplicate(name);
	if (is_acquired)
		raft_replication_slot_drop();
}

/*
 * Returns the position that corresponds to the new slot's consistent point.  This is the position just
 * before the first entry that commits after that point, so we propose an entry to be sure that there is
 * one.  We read from restart_lsn, because that entry's marker may precede the consistent point.
 */
static XLogRecPtr
find_first_position(const RaftFailoverSlot *failover_slot, XLogReaderState *wal)
{
	RaftMarker	marker = {0};
	XLogRecPtr	end;

	(void) raft_failover_slot_change(failover_slot, RAFT_FAILOVER_SLOT_ADVANCE, InvalidXLogRecPtr);
	XLogFlush(end = raft_wal_end());
	raft_begin_wal_read(wal, MyReplicationSlot->data.restart_lsn);
	while (raft_marker_read(wal, &marker) != RAFT_WAL_ENTRY_COMMIT ||
		   wal->ReadRecPtr < MyReplicationSlot->data.confirmed_flush)
		raft_assert(wal->EndRecPtr < end);
	raft_assert(marker.first > failover_slot->created);
	return raft_position_of(marker.first - 1);
}

/*
 * Makes the last change of a new failover slot, which has been temporary so far.  Its local slot
 * must be acquired.  "term" is the one in which its creation has begun.
 */
static void
complete_slot(const RaftFailoverSlot *failover_slot, RaftTerm term, bool is_temporary,
			  XLogRecPtr position)
{
	RaftFailoverSlotAction action =
		is_temporary ? RAFT_FAILOVER_SLOT_ADVANCE : RAFT_FAILOVER_SLOT_PERSIST;

	/*
	 * Another leader would have dropped the failover slot, and might have sent us a Raft snapshot.
	 */
	if (raft_group_term(raft_group_require()) != term)
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("the leader has changed while replication slot \"%s\" was being created",
						NameStr(failover_slot->name))));
	raft_failover_slot_commit_change(failover_slot, action, position);
	if (!is_temporary)
		ReplicationSlotPersist();
}

/*
 * Creates a failover slot and its local slot on the leader.  We put the failover slot into the log first,
 * so that every node retains its WAL from there on.  The failover slot stays temporary until we know its
 * position, so that after an error or a crash, the leader's slot sync worker drops it.
 */
LogicalDecodingContext *
raft_failover_slot_create(const char *name, const char *plugin, bool is_temporary, bool has_snapshot,
						  XLogRecPtr *position)
{
	RaftFailoverSlot failover_slot = {0};
	const RaftFailoverSlot *stored;
	LogicalDecodingContext *context;
	RaftTerm	term;

	raft_check_decoding_requirements();
	raft_plugin_check(plugin);
	begin_operation();
	raft_failover_slot_check_table_copy(name);
	term = raft_group_term(raft_group_require());
	claim_name(name);
	raft_replication_slot_create(name, is_temporary ? RS_TEMPORARY : RS_EPHEMERAL);
	namestrcpy(&failover_slot.name, name);
	namestrcpy(&failover_slot.plugin, plugin);
	failover_slot.created = raft_failover_slot_change(&failover_slot, RAFT_FAILOVER_SLOT_CREATE, InvalidXLogRecPtr);
	if ((stored = raft_failover_slot_find(name)) != NULL && stored->created != failover_slot.created)
		report_duplicate(name);

	context = raft_local_slot_initialize(has_snapshot);
	*position = find_first_position(&failover_slot, context->reader);
	complete_slot(&failover_slot, term, is_temporary, *position);
	return context;
}

void
raft_failover_slot_check_local(const char *name)
{
	if (!raft_preloaded || RecoveryInProgress() || !raft_replicates_database())
		return;

	/*
	 * This node has no local slot for the failover slot just now, and its consumer must not get
	 * this one.
	 */
	if (raft_failover_slot_find(name) != NULL || !raft_keeps_events())
	{
		if (MyReplicationSlot == NULL)
			raft_replication_slot_acquire(name, false);
		raft_replication_slot_drop();
		raft_check_decoding_requirements(); /* PostgreSQL 19 is content with a lower wal_level */
		report_duplicate(name);
	}
	ereport(WARNING,
			(errmsg("replication slot \"%s\" exists only on this node of the Raft group", name),
			 errhint("A permanent slot that is created on the leader survives a failover.")));
}

/* --- using --- */

/* Raises the ERROR for a name that no failover slot of this database has. */
static void
report_no_failover_slot(const char *name)
{
	const RaftLocalSlot *slot = raft_local_slot_find(name);

	if (slot == NULL || raft_local_slot_is_ours(slot))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("replication slot \"%s\" does not exist", name)));
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("replication slot \"%s\" does not belong to the Raft group of this database",
					name),
			 slot->is_for_failover_slot ? 0 :
			 errhint("It has this server's LSNs.  Use it as a role that \"raft_pg.replication_roles\" does not list.")));
}

/*
 * Returns the failover slot with this name.  Raises an ERROR unless it exists, and we have its
 * local slot.
 */
static RaftFailoverSlot *
find_usable(const char *name, bool has_slot)
{
	RaftFailoverSlot *failover_slot;

	if (!is_alive(failover_slot = raft_failover_slot_find(name)))
		report_no_failover_slot(name);
	if (failover_slot->is_lost)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("can no longer get changes from replication slot \"%s\"", name),
				 errdetail("It has exceeded a limit such as \"max_slot_wal_keep_size\", or its Raft group was recovered or bootstrapped again."),
				 errhint("Drop the slot, create it again, and copy all rows.")));
	if (!has_slot || raft_local_slot_find(name)->is_invalid)
		raft_reader_report_gap(&(RaftSlotReader) {.failover_slot = *failover_slot,.done = failover_slot->reached});
	return failover_slot;
}

RaftFailoverSlot *
raft_failover_slot_acquire(const char *name)
{
	raft_check_decoding_requirements();
	begin_operation();
	return find_usable(name, raft_local_slot_acquire(name, false));
}

/*
 * The source may be in use.  So the copy gets the position that the source has when the entry is
 * applied, which no node's local slot can have passed then.
 */
XLogRecPtr
raft_failover_slot_copy(const NameData *source, const NameData *name, NullableDatum is_temporary,
						const NameData *plugin)
{
	RaftFailoverSlot copy;
	const RaftFailoverSlot *stored;
	RaftIndex	original;
	RaftTerm	term;
	int			level;

	raft_check_decoding_requirements();
	begin_operation();
	term = raft_group_term(raft_group_require());
	copy = *find_usable(NameStr(*source),
						raft_local_slot_is_ours(raft_local_slot_find(NameStr(*source))));
	original = copy.created;
	copy.name = *name;
	copy.plugin = plugin != NULL ? *plugin : copy.plugin;
	raft_plugin_check(NameStr(copy.plugin));
	claim_name(NameStr(*name));

	/*
	 * The local slot is temporary at first, so that an error drops it, and the slot sync worker
	 * does not.
	 */
	level = raft_plugin_allow();
	(void) OidFunctionCall3(F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME_BOOL,
							NameGetDatum(source), NameGetDatum(name), BoolGetDatum(true));
	AtEOXact_GUC(true, level);
	raft_replication_slot_acquire(NameStr(*name), false);
	copy.created = raft_failover_slot_change(&copy, RAFT_FAILOVER_SLOT_CREATE, original);
	stored = raft_failover_slot_find(NameStr(*name));
	if (stored == NULL || stored->created != copy.created)
		report_duplicate(NameStr(*name));
	if (find_usable(NameStr(*source), true)->created != original)
		report_no_failover_slot(NameStr(*source));
	if (!is_temporary.isnull)
		copy.is_temporary = DatumGetBool(is_temporary.value);
	complete_slot(&copy, term, copy.is_temporary, stored->confirmed);
	return stored->confirmed;
}

/* --- dropping --- */

/*
 * If the node is stopped, we drop only its local slot.  That is the way to free WAL without a majority.  On
 * a running node it would be useless, since the slot sync worker would create the local slot again.
 */
void
raft_failover_slot_drop(const char *name, bool waits)
{
	const RaftLocalSlot *slot = raft_local_slot_find(name);
	const RaftFailoverSlot *failover_slot;
	bool		has_slot;

	if (slot != NULL && slot->is_for_failover_slot && slot->database != MyDatabaseId &&
		raft_group_find(slot->database) != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("replication slot \"%s\" belongs to the Raft group of database \"%s\"",
						name, get_database_name(slot->database)),
				 errhint("Drop it in that database, on the leader.")));
	if (raft_my_group() == NULL ||
		(slot != NULL ? !raft_local_slot_is_ours(slot) : raft_failover_slot_find(name) == NULL))
	{
		ReplicationSlotDrop(name, !waits);
		return;
	}
	begin_operation();
	has_slot = raft_local_slot_acquire(name, waits);
	if ((failover_slot = raft_failover_slot_find(name)) != NULL)
		raft_failover_slot_commit_change(failover_slot, RAFT_FAILOVER_SLOT_DROP, InvalidXLogRecPtr);
	if (has_slot)
		raft_replication_slot_drop();
}
