/*-------------------------------------------------------------------------
 *
 * plugin.c
 *	  The output plugin "raft_pg", which calls the consumer's plugin with positions in place of LSNs.
 *
 * Plugins put the LSNs of a transaction and of its changes into their own formats.  So we give them copies
 * of ReorderBufferTXN and ReorderBufferChange that contain positions, and need not know any format.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/slots/internal.h"

#include "miscadmin.h"
#include "raft/wire/confchange.h"
#include "replication/logicalproto.h"
#include "replication/origin.h"
#include "replication/snapbuild.h"
#include "replication/writeset/padding.h"
#include "util/assert.h"
#include "utils/guc.h"
#include "utils/varlena.h"

/* Older minor releases of PostgreSQL do not have this setting, and allow any plugin. */
#define ALLOWED_PLUGINS		"output_plugin_libraries"

StaticAssertDecl(RAFT_EVENTS_PER_ENTRY * RAFT_ID_MODULUS == RAFT_ENTRY_BYTES,
				 "an entry has a position for each event and member");

extern PGDLLEXPORT void _PG_output_plugin_init(OutputPluginCallbacks *callbacks);

/* A process decodes one slot at a time. */
static RaftSlotReader *reader;
static RaftNodeId node_id;
static OutputPluginCallbacks plugin;	/* callbacks of the consumer's plugin */
static ReorderBufferTXN shown;	/* the copy of the current transaction that we pass to that plugin */
static uint64 n_events;			/* number of events of that transaction so far */
static uint32 node_bits;		/* the lowest bits of its events' positions; 0 unless it is
								 * divergent */

/* --- callbacks --- */

/*
 * Returns the position of the transaction's next event, and stores it in reader->position for the plugin's
 * next output.
 *
 * The position follows from the event's number, so an event that comes again after a failover has the
 * position that it had before, and the consumer can recognize the duplicate.
 *
 * But Debezium resumes inside a transaction, after the event with the position that it has stored.  It
 * would miss an event if that position named a later one here.  So if we may decode the transaction
 * differently from other nodes, we put our node's id into the lowest bits.  Debezium then does not find
 * its position, and repeats the transaction.
 *
 * Nobody can reserve positions for the rows that a command will write.  If there are too many, the last
 * position is used again.
 */
static XLogRecPtr
next_position(void)
{
	uint64		last = RAFT_EVENTS_PER_ENTRY * ((uint64) reader->marker.padding + 1) - 2;

	if (reader->on_event != NULL)
		reader->on_event();
	if (++n_events == last + 1)
		ereport(WARNING,
				(errmsg("the remaining changes of the transaction that ends at %X/%X have the same position",
						LSN_FORMAT_ARGS(shown.end_lsn))));
	reader->position = raft_position_of(reader->done - reader->marker.padding) +
		RAFT_ID_MODULUS * Min(n_events, last) + node_bits;
	return reader->position;
}

static void
prepare_write(LogicalDecodingContext *context, XLogRecPtr lsn, TransactionId xid, bool is_last)
{
	resetStringInfo(context->out);
}

/*
 * Passes a message of the plugin to reader->write.  pgoutput delays BEGIN until the first change, so we
 * restore the position that show_begin() has chosen for that message.
 */
static void
write_message(LogicalDecodingContext *context, XLogRecPtr lsn, TransactionId xid, bool is_last)
{
	XLogRecPtr	position = reader->position;

	if (context->out->data[0] == LOGICAL_REP_MSG_BEGIN &&
		strcmp(NameStr(reader->failover_slot.plugin), "pgoutput") == 0)
		reader->position = shown.first_lsn;
	reader->write(reader, context->out, xid, is_last);
	reader->position = position;
}

/*
 * Tells the reader that a replay goes on.  From PostgreSQL 16 on, ReorderBufferProcessTXN() also
 * calls this for changes that reach no plugin, such as the rows of a table's rewrite.
 */
static void
update_progress(LogicalDecodingContext *context, XLogRecPtr lsn, TransactionId xid, bool is_skipped)
{
	if (reader->on_event != NULL)
		reader->on_event();
}

/*
 * Starts the consumer's plugin, and raises an ERROR if the slot is read by PostgreSQL's own code, which
 * would mistake positions for LSNs.
 *
 * A plugin may reject the options for streaming and two-phase decoding unless the context has these
 * features.  We never use them, so the consumer gets each transaction at its commit.
 */
static void
start_up(LogicalDecodingContext *context, OutputPluginOptions *options, bool is_init)
{
	if (is_init ? context->write != NULL : context->write != write_message)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("output plugin \"%s\" is only for the slots of a Raft group",
						RAFT_EXTENSION)));
	if (is_init || plugin.startup_cb == NULL)
		return;
	context->streaming = context->twophase = true;
	plugin.startup_cb(context, options, false);
	context->streaming = context->twophase = false;
}

static void
shut_down(LogicalDecodingContext *context)
{
	if (context->write == write_message && plugin.shutdown_cb != NULL)
		plugin.shutdown_cb(context);
}

/*
 * The filter_by_origin_cb.  By returning true, we make DecodeCommit() forget a transaction that is not for
 * the consumer, without replaying it.
 *
 * If the transaction had a replication origin on the leader, but our applier has committed it without one,
 * we give the plugin DoNotReplicateId as its origin.  A subscriber with origin = none would otherwise get
 * its own changes back after a failover.
 */
static bool
is_filtered(LogicalDecodingContext *context, uint16 origin)
{
	if (context->write != write_message || reader->skips)
		return true;
	if (origin == 0 && reader->marker.events == RAFT_EVENTS_WITH_ORIGIN &&
		XLogRecGetXid(context->reader) == reader->marker.xid)
		origin = DoNotReplicateId;
	return plugin.filter_by_origin_cb != NULL && plugin.filter_by_origin_cb(context, origin);
}

/*
 * Passes the BEGIN of a transaction to the plugin.  Like the commit, the BEGIN has the same position on all
 * nodes, even in a divergent transaction.  pgcopydb replaces the messages that it gets again by their
 * positions, and would otherwise keep a BEGIN whose commit is gone.
 *
 * A plugin that asks for the rows of rewrites also gets those of our own tables, which differ on each node.
 * So for such a plugin, we treat every transaction as divergent.
 */
static void
show_begin(LogicalDecodingContext *context, ReorderBufferTXN *transaction)
{
	raft_assert(transaction->xid == reader->marker.xid && reader->marker.first == reader->done + 1);
	raft_assert(node_id % RAFT_ID_MODULUS != 0);
	n_events = 0;
	node_bits = reader->is_divergent || context->options.receive_rewrites ? node_id % RAFT_ID_MODULUS : 0;
	shown = *transaction;
	shown.first_lsn = reader->position = next_position() - node_bits;
	shown.end_lsn = raft_position_of(reader->marker.last);
	shown.final_lsn = shown.end_lsn - RAFT_COMMIT_BYTES;
	plugin.begin_cb(context, &shown);
}

static void
show_change(LogicalDecodingContext *context, ReorderBufferTXN *transaction, Relation table,
			ReorderBufferChange *change)
{
	ReorderBufferChange copy = *change;

	copy.lsn = next_position();
	plugin.change_cb(context, &shown, table, &copy);
}

static void
show_truncate(LogicalDecodingContext *context, ReorderBufferTXN *transaction, int n_tables,
			  Relation tables[], ReorderBufferChange *change)
{
	ReorderBufferChange copy = *change;

	copy.lsn = next_position();
	if (plugin.truncate_cb != NULL)
		plugin.truncate_cb(context, &shown, n_tables, tables, &copy);
}

/*
 * Passes a logical message to the plugin.  For a non-transactional message, we skip the original WAL
 * record, which only one node has, and show the copy from its log entry.  The position of that message is
 * the end of its entry, just as PostgreSQL uses the end of its record.
 */
static void
show_message(LogicalDecodingContext *context, ReorderBufferTXN *transaction, XLogRecPtr lsn,
			 bool is_transactional, const char *prefix, Size size, const char *data)
{
	if (is_transactional)
		lsn = next_position();
	else if (lsn == raft_position_of(reader->marker.last))
		reader->position = lsn;
	else
		return;
	if (plugin.message_cb != NULL)
		plugin.message_cb(context, is_transactional ? &shown : NULL, lsn, is_transactional, prefix, size, data);
}

/*
 * Passes a non-transactional message, whose entry has just been decoded, to the consumer's plugin.
 * ReorderBufferQueueMessage() calls show_message() at once, as it does for logicalmsg_decode().
 */
void
raft_plugin_show_message(void)
{
	const StringInfoData *message = raft_marker_message();
	Size		start = strlen(message->data) + 1;

	ReorderBufferQueueMessage(reader->context->reorder, InvalidTransactionId,
							  raft_decoding_snapshot(reader->context->snapshot_builder),
							  raft_position_of(reader->marker.last), false, message->data,
							  message->len - start, message->data + start);
}

static void
show_commit(LogicalDecodingContext *context, ReorderBufferTXN *transaction, XLogRecPtr lsn)
{
	reader->position = shown.end_lsn;
	plugin.commit_cb(context, &shown, shown.final_lsn);
}

void
_PG_output_plugin_init(OutputPluginCallbacks *callbacks)
{
	callbacks->startup_cb = start_up;
	callbacks->shutdown_cb = shut_down;
	callbacks->filter_by_origin_cb = is_filtered;
	callbacks->begin_cb = show_begin;
	callbacks->change_cb = show_change;
	callbacks->truncate_cb = show_truncate;
	callbacks->message_cb = show_message;
	callbacks->commit_cb = show_commit;
}

/* --- loading --- */

/*
 * Loads the consumer's plugin into "plugin".  Since we load that library instead of PostgreSQL, we must
 * also make PostgreSQL's checks.
 */
void
raft_plugin_check(const char *name)
{
	const char *allowed = GetConfigOption(ALLOWED_PLUGINS, true, false);
	bool		is_allowed = allowed == NULL;
	List	   *names = NIL;

	if (allowed != NULL && SplitGUCList(pstrdup(allowed), ',', &names))
	{
		foreach_ptr(char, listed, names)
			is_allowed |= strcmp(listed, name) == 0;
	}
	if (!is_allowed)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("library \"%s\" may not be used as an output plugin", name),
				 errhint("If you trust it, add it to \"%s\" on all nodes.", ALLOWED_PLUGINS)));
	memset(&plugin, 0, sizeof(plugin));
	((LogicalOutputPluginInit) load_external_function(name, "_PG_output_plugin_init", true,
													  NULL)) (&plugin);
	if (plugin.begin_cb == NULL || plugin.change_cb == NULL || plugin.commit_cb == NULL ||
		plugin.begin_cb == show_begin)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("library \"%s\" is no output plugin for a consumer", name)));
}

int
raft_plugin_allow(void)
{
	int			level = NewGUCNestLevel();

	if (GetConfigOption(ALLOWED_PLUGINS, true, false) != NULL)
		(void) set_config_option(ALLOWED_PLUGINS, RAFT_EXTENSION, PGC_SUSET, PGC_S_SESSION,
								 GUC_ACTION_SAVE, true, 0, false);
	return level;
}

LogicalDecodingContext *
raft_plugin_start(RaftSlotReader *new_reader)
{
	LogicalDecodingContext *context;
	int			level;

	reader = new_reader;
	node_id = raft_group_require()->node_id;
	raft_plugin_check(NameStr(reader->failover_slot.plugin));
	level = raft_plugin_allow();
	context = CreateDecodingContext(InvalidXLogRecPtr, reader->options, false, &raft_local_wal,
									prepare_write, write_message, update_progress);
	AtEOXact_GUC(true, level);
	return context;
}
