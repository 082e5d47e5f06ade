/*-------------------------------------------------------------------------
 *
 * slots.h
 *	  The entry points of failover slots for hooks.c and init.c.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_LOGICAL_SLOTS_H
#define RAFT_LOGICAL_SLOTS_H

#include "raft_pg.h"

#include "access/xact.h"
#include "replication/apply/kinds.h"

/* The callbacks by which the applier executes RAFT_ENTRY_FAILOVER_SLOT (entries.c) and RAFT_ENTRY_MESSAGE. */
extern const RaftKind raft_failover_slot_kind;
extern const RaftKind raft_message_kind;

/* The part of a group's shared memory that lists the failover slots which this node could not serve. */
extern const RaftGroupPart raft_unserved_part;

/*
 * Writes a marker, which says that the transaction "xid" commits the entries from "first" to "last".  Does
 * nothing if the database has no local slot for a failover slot.  The caller must be next in the commit
 * order.  "padding" is the number of entries before "first" whose positions the transaction's events may
 * use.
 */
extern void raft_failover_slot_mark(RaftIndex first, RaftIndex last, RaftEventsKind events,
									TransactionId xid, uint32 padding);

/*
 * Writes a WAL record that adds "amount" to the reasons for which this node may decode the (sub)transaction
 * "xid" differently from other nodes.  Does nothing if the database has no local slot for a failover slot.
 * A reader also counts one reason for each logical message and TRUNCATE record; an amount of -1 cancels
 * that.  See replication/writeset/divergence.c.
 */
extern void raft_failover_slot_count_divergence(TransactionId xid, int32 amount);

/*
 * Starts or wakes the slot sync worker if the database has failover slots or local slots for them, and
 * gives it time to create the missing local slots.  Called by the applier, outside a transaction.
 */
extern void raft_check_slot_sync(RaftGroup *group);

/* Drops this node's local slots for failover slots.  The current transaction must stop the node for good. */
extern void raft_failover_slot_drop_local_slots(void);

/*
 * Called for OAT_DROP and from the XactCallback.  Together they invalidate the local slots when the
 * extension is dropped.
 */
extern void raft_failover_slot_object_dropped(Oid class_id, Oid object_id);
extern void raft_failover_slot_xact_event(XactEvent event);

/*
 * Returns true if a process other than the slot sync worker is using any logical slot of the database, and
 * does not release it within a short wait.
 */
extern bool raft_failover_slot_database_has_consumer(Oid database);

/* Makes a logical WAL sender execute the commands for failover slots.  Called for each login. */
extern void raft_failover_slot_login(void);

/*
 * Moves the complete protocol messages of a consumer from "in" to "out", and turns the commands for
 * failover slots into a form that raft_failover_slot_login() can intercept.  Raises FATAL 08P01 for a bad length.
 */
extern void raft_failover_slot_filter_commands(StringInfo in, StringInfo out);

/*
 * Called from emit_log_hook.  Adds a hint to the error that a user gets for reading a failover slot's local
 * slot directly, and suppresses the slot sync worker's LOG messages.
 */
extern void raft_failover_slot_filter_log(ErrorData *edata);

/*
 * Doubles max_wal_senders, because a consumer of a failover slot occupies two WAL senders: the one to which it
 * has connected, and the one to which that process relays it.  Called from _PG_init().
 */
extern void raft_failover_slot_add_senders(void);

#endif							/* RAFT_LOGICAL_SLOTS_H */
