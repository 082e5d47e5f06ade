/*-------------------------------------------------------------------------
 *
 * divergence.c
 *	  Marks the transactions that this node may decode differently from the other nodes.
 *
 * A failover slot numbers the events of a transaction, and derives their positions from these
 * numbers.  A consumer such as Debezium resumes after the position that it has stored.  So a position
 * must name the same event on all nodes, or else the consumer would skip an event that it never got.
 *
 * Normally every node's WAL has exactly the events of the write set, in that order.  If a node's WAL may
 * differ, the node says so in a WAL record, and its failover slots then use positions that no other node
 * has (logical/slots/plugin.c).  We call such a transaction "divergent".  For example, the leader has
 * decoded each change of a table for which it sends only the net effect.  Or a follower without an index
 * deletes rows in the order of its own heap.  The mark concerns only this node, and is not in the log.
 *
 * Any C function can write a logical message without our knowledge.  So for messages, and likewise for
 * TRUNCATE records, we turn the rule around: each one makes its transaction divergent, unless we note
 * that the write set has it.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/divergence.h"

#include "catalog/pg_proc.h"
#include "catalog/pg_trigger.h"
#include "commands/trigger.h"
#include "nodes/nodeFuncs.h"
#include "replication/writeset/events.h"
#include "replication/writeset/padding.h"
#include "replication/writeset/replicated_tables.h"
#include "replication/writeset/uncaptured_writes.h"
#include "replication/writeset/writeset.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

void		(*raft_divergence_hook) (TransactionId xid, int32 amount) = NULL;

/* True once the current transaction is marked. */
static bool is_marked = false;

/* True once the current transaction has executed DDL after an event.  Other nodes apply the DDL first. */
static bool has_later_ddl = false;

/* Clears the flags.  Code that sets a flag must first pass this function to raft_forget_at_xact_end(). */
static void
forget_flags(void)
{
	is_marked = has_later_ddl = false;
}

void
raft_divergence_mark(void)
{
	if (is_marked || !raft_keeps_events())
		return;
	raft_forget_at_xact_end(forget_flags);
	raft_divergence_hook(GetTopTransactionId(), 1);
	is_marked = true;
}

/*
 * Records in the WAL that the write set has the last message or TRUNCATE record.  The WAL record that we
 * write here also keeps a message in the right order.  logicalmsg_decode() gives a message the LSN at which
 * its record ends.  If the next record were a change of another subtransaction, the two would have the same
 * LSN, and ReorderBufferIterTXNNext() could return either first.
 */
void
raft_divergence_note_record(void)
{
	if (raft_keeps_events())
		raft_divergence_hook(GetCurrentTransactionId(), -1);
}

/* Returns true if a function may write, directly or by calling others; a check_function_callback. */
static bool
function_may_write(Oid function, void *context)
{
	return function >= FirstNormalObjectId || func_volatile(function) == PROVOLATILE_VOLATILE;
}

/*
 * Tree walker: returns true if an expression may write.  A domain's constraints are not in the tree, so we
 * assume that any cast to a domain does.
 */
static bool
expression_may_write(Node *node, void *context)
{
	return node != NULL &&
		(IsA(node, CoerceToDomain) || check_functions_in_node(node, function_may_write, NULL) ||
		 expression_tree_walker(node, expression_may_write, NULL));
}

/*
 * Marks the transaction as divergent if a nested command may have put our events out of order.
 * ExecInsert() and its relatives store a row, insert its index entries, and then evaluate the conditions of
 * its AFTER triggers, ours among them.  If a function in one of these steps writes a row or a message, that
 * write follows the row in the WAL, but precedes it among our events.  Far more often, the nested command
 * is that of a BEFORE trigger, and all is in order.
 */
void
raft_divergence_check_nested(Relation table, bool index_calls_functions)
{
	bool		calls_functions = index_calls_functions;

	for (int i = 0; !is_marked && table->trigdesc != NULL && i < table->trigdesc->numtriggers; i++)
	{
		const Trigger *trigger = &table->trigdesc->triggers[i];

		calls_functions |= !trigger->tgisinternal && TRIGGER_FOR_AFTER(trigger->tgtype) &&
			trigger->tgqual != NULL && expression_may_write(stringToNode(trigger->tgqual), NULL);
	}
	if (calls_functions)
		raft_divergence_mark();
}

void
raft_divergence_note_later_ddl(void)
{
	raft_forget_at_xact_end(forget_flags);
	has_later_ddl = true;
}

/* Returns false if this table was unlogged already when the current transaction began. */
static bool
may_have_been_logged(Oid table)
{
	Snapshot	before = raft_push_snapshot_at(GetCatalogSnapshot(RelationRelationId),
											   FirstCommandId);
	HeapTuple	row = raft_catalog_object(RelationRelationId, table, before);

	PopActiveSnapshot();
	return row == NULL || RAFT_FORM(pg_class, row)->relpersistence != RELPERSISTENCE_UNLOGGED;
}

/*
 * Returns true if our WAL may have rows of this relation that are not in the write set, or not in that
 * form.  The result is meaningful only if the transaction has written the relation.
 */
static bool
has_unsent_rows(Oid oid)
{
	Relation	table = oid >= FirstNormalObjectId ? RelationIdGetRelation(oid) : NULL;
	bool		result;

	if (table == NULL)
		return false;
	if (table->rd_rel->relkind == RELKIND_MATVIEW)
		result = true;			/* REFRESH resets the count of its rows */
	else if (raft_count_decoded_rows(oid) > 0)
		result = table->rd_createSubid != InvalidSubTransactionId || !raft_is_replicated(oid);
	else
		result = table->rd_rel->relpersistence == RELPERSISTENCE_UNLOGGED &&
			raft_has_new_file(table) && may_have_been_logged(oid);
	RelationClose(table);
	return result;
}

void
raft_divergence_before_drop(Oid relation)
{
	if (!is_marked && raft_keeps_events() && raft_is_replicating_session() && has_unsent_rows(relation) &&
		list_member_oid(raft_written_relations(), relation))
		raft_divergence_mark();
}

void
raft_divergence_check_written(bool has_catalog_rows)
{
	if (raft_padding_has_dropped_rows() || raft_local_writes_toggled() || (has_later_ddl && has_catalog_rows))
		raft_divergence_mark();
	foreach_oid(table, raft_written_relations())
	{
		if (has_unsent_rows(table))
			raft_divergence_mark();
	}
}
