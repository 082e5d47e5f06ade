/*-------------------------------------------------------------------------
 *
 * slots.h
 *	  What hooks.c and init.c need of the slots that belong to the group.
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
 * Writes a marker, which says that the transaction "xid" commits the entries from "first" to
 * "last", unless the database has no slot of a failover slot.  The caller must be next in the commit order.
 * "padding" is the number of entries before "first" whose positions its events may use.
 */
extern void raft_failover_slot_mark(RaftIndex first, RaftIndex last, RaftEventsKind events,
									TransactionId xid, uint32 padding);

/*
 * Writes a WAL record that adds "amount" to the reasons for which this node may decode the (sub)transaction
 * "xid" differently from others, unless the database has no slot of a failover slot.  Each message and TRUNCATE record
 * counts as one reason by itself, and -1 cancels that.  See replication/writeset/divergence.c.
 */
extern void raft_failover_slot_count_divergence(TransactionId xid, int32 amount);

/*
 * Starts or wakes the slot sync worker if the database has failover slots or their slots, and gives it time to create
 * those that are missing.  For the applier, outside a transaction.
 */
extern void raft_check_slot_sync(RaftGroup *group);

/* Drops this node's slots for failover slots.  The current transaction must stop the node for good. */
extern void raft_failover_slot_drop_local_slots(void);

/* For OAT_DROP and the XactCallback: these invalidate the slots when the extension is dropped. */
extern void raft_failover_slot_object_dropped(Oid class_id, Oid object_id);
extern void raft_failover_slot_xact_event(XactEvent event);

/*
 * Returns true if a process other than the slot sync worker goes on using any logical slot of the database.
 */
extern bool raft_failover_slot_database_has_consumer(Oid database);

/* Makes a logical WAL sender execute the commands for failover slots.  Called for each login. */
extern void raft_failover_slot_login(void);

/*
 * Moves the complete protocol messages of a consumer from "in" to "out", and turns the commands for
 * failover slots into a form that raft_failover_slot_login() can intercept.  Raises FATAL 08P01 for a bad length.
 */
extern void raft_failover_slot_filter_commands(StringInfo in, StringInfo out);

/* For emit_log_hook: explains why a failover slot's slot cannot be read directly, and quiets the slot sync worker. */
extern void raft_failover_slot_filter_log(ErrorData *edata);

/* Adds a WAL sender's slot for the relay of each consumer.  Called from _PG_init(). */
extern void raft_failover_slot_add_senders(void);

#endif							/* RAFT_LOGICAL_SLOTS_H */
