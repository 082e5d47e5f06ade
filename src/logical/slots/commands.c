/*-------------------------------------------------------------------------
 *
 * commands.c
 *	  Executes the commands of the replication protocol for failover slots.
 *
 * PostgreSQL has no hook for these commands.  So a consumer's connection is always relayed, even by the
 * leader to itself, and the relay turns these commands into SQL comments.  The WAL sender thus sees an
 * empty query.  When it is about to send EmptyQueryResponse, we execute the command instead.  The WAL
 * sender is then in the same state as for a command of its own: no transaction is open, unless the client
 * has begun one, and no MVCC snapshot was taken.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

/* Avoid needing GSSAPI's headers: struct Port has the same layout without ENABLE_GSS. */
#undef ENABLE_GSS

#include "access/xact.h"
#include "access/xlog_internal.h"
#include "catalog/pg_type.h"
#include "commands/dbcommands.h"
#include "commands/defrem.h"
#include "logical/slots/internal.h"
#include "libpq/libpq.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/snapbuild.h"
#include "replication/walsender.h"
#include "replication/writeset/events.h"
#include "session/relay.h"
#include "session/termination.h"
#include "tcop/tcopprot.h"
#include "util/pg_private.h"
#include "utils/lsyscache.h"
#include "utils/ps_status.h"
#include "utils/snapmgr.h"

/* The relay puts this prefix before a command to make it an SQL comment.  Each further line begins with "--". */
#define COMMENT		"-- raft_pg: "

/* The size of a protocol message's type and length. */
#define HEADER		5

/* Executes a command and returns true, or returns false if it concerns physical replication. */
typedef bool (*Executor) (Node *command);

/* --- the commands --- */

/* A column of a command's result.  A value of NULL is an SQL null. */
typedef struct Column
{
	const char *name;
	Oid			type;
	const char *value;
} Column;

/* Sends the RowDescription and the DataRow of a result in text format. */
static void
send_row(const Column *columns, int n)
{
	StringInfoData description;
	StringInfoData row;

	pq_beginmessage(&description, 'T');
	pq_beginmessage(&row, 'D');
	pq_sendint16(&description, n);
	pq_sendint16(&row, n);
	for (const Column *column = columns; column < columns + n; column++)
	{
		pq_sendstring(&description, column->name);
		pq_sendint32(&description, InvalidOid); /* table and column */
		pq_sendint16(&description, 0);
		pq_sendint32(&description, column->type);
		pq_sendint16(&description, column->type == TEXTOID ? -1 : column->type == INT4OID ? 4 : 8);
		pq_sendint32(&description, -1); /* typmod and format */
		pq_sendint16(&description, 0);
		pq_sendint32(&row, column->value != NULL ? (int) strlen(column->value) : -1);
		appendStringInfoString(&row, column->value != NULL ? column->value : "");
	}
	pq_endmessage(&description);
	pq_endmessage(&row);
}

/*
 * Executes IDENTIFY_SYSTEM.  As after the promotion of a standby, a failover leaves the system identifier
 * unchanged and increases the timeline, for which we report the Raft term.  The new timeline warns a
 * consumer that compares transaction ids: they now come from another node.
 */
static bool
identify_system(Node *command)
{
	RaftGroup  *group = raft_group_require();
	XLogRecPtr	position;
	uint64		system;

	memcpy(&system, group->group_id, sizeof(system));
	StartTransactionCommand();
	position = raft_current_position();
	send_row((Column[]) {
		{"systemid", TEXTOID, psprintf(UINT64_FORMAT, pg_ntoh64(system) >> 1)},
		{"timeline", RAFT_TIMELINE_TYPE, psprintf(UINT64_FORMAT, raft_group_term(group))},
		{"xlogpos", TEXTOID, psprintf("%X/%X", LSN_FORMAT_ARGS(position))},
		{"dbname", TEXTOID, get_database_name(MyDatabaseId)}
	}, 4);
	CommitTransactionCommand();
	return true;
}

/*
 * Executes TIMELINE_HISTORY, for the timeline of identify_system().  The Raft log does not record where all
 * earlier terms began, so the history names only the previous term.
 */
static bool
timeline_history(Node *command)
{
	RaftGroup  *group = raft_group_require();
	TimeLineID	timeline = castNode(TimeLineHistoryCmd, command)->timeline;
	RaftIndex	last = Min(raft_group_first_of_term(group) - 1, raft_group_ready(group));
	char		name[MAXFNAMELEN];

	if (timeline != raft_group_term(group) || timeline == 1)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_FILE),
				 errmsg("the Raft group has no history of timeline %u", timeline)));
	TLHistoryFileName(name, timeline);
	send_row((Column[]) {
		{"filename", TEXTOID, name},
		{"content", TEXTOID, psprintf("%u\t%X/%X\tnew leader of the Raft group\n", timeline - 1,
									  LSN_FORMAT_ARGS(raft_position_of(last)))}
	}, 2);
	return true;
}

/*
 * Returns what the options of CREATE_REPLICATION_SLOT ask us to do with the new slot's MVCC snapshot.
 * Raises an ERROR if the current transaction does not allow that.
 */
static CRSSnapshotAction
snapshot_action(const List *options)
{
	const char *action = "export";

	foreach_node(DefElem, option, options)
	{
		if (strcmp(option->defname, "snapshot") == 0)
			action = defGetString(option);
		else if (strcmp(option->defname, "two_phase") != 0 &&
				 strcmp(option->defname, "failover") != 0)
			ereport(ERROR,
					(errcode(ERRCODE_SYNTAX_ERROR),
					 errmsg("unrecognized option \"%s\"", option->defname)));
	}
	if (strcmp(action, "nothing") == 0)
		return CRS_NOEXPORT_SNAPSHOT;
	if (strcmp(action, "export") == 0)
	{
		PreventInTransactionBlock(true, "CREATE_REPLICATION_SLOT with an exported snapshot");
		return CRS_EXPORT_SNAPSHOT;
	}
	if (strcmp(action, "use") != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("unrecognized value for option \"snapshot\": \"%s\"", action)));
	if (!IsTransactionBlock() || IsSubTransaction() || XactIsoLevel != XACT_REPEATABLE_READ ||
		FirstSnapshotSet)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_TRANSACTION_STATE),
				 errmsg("only a REPEATABLE READ transaction that has just begun can use the snapshot of a slot")));
	return CRS_USE_SNAPSHOT;
}

/*
 * Executes CREATE_REPLICATION_SLOT.  If we export an MVCC snapshot, the WAL sender releases it at the
 * client's next command, as usual.
 */
static bool
create_slot(Node *node)
{
	CreateReplicationSlotCmd *command = castNode(CreateReplicationSlotCmd, node);
	CRSSnapshotAction action;
	LogicalDecodingContext *context;
	const char *snapshot = NULL;
	XLogRecPtr	position;

	if (command->kind != REPLICATION_KIND_LOGICAL)
		return false;
	action = snapshot_action(command->options);
	StartTransactionCommand();
	MemoryContextSwitchTo(MessageContext);
	context = raft_failover_slot_create(command->slotname, command->plugin, command->temporary,
										action != CRS_NOEXPORT_SNAPSHOT, &position);
	InvalidateCatalogSnapshot();
	CommitTransactionCommand();
	MemoryContextSwitchTo(MessageContext);
	if (action == CRS_EXPORT_SNAPSHOT)
		snapshot = SnapBuildExportSnapshot(context->snapshot_builder);
	else if (action == CRS_USE_SNAPSHOT)
		RestoreTransactionSnapshot(SnapBuildInitialSnapshot(context->snapshot_builder), MyProc);
	FreeDecodingContext(context);
	ReplicationSlotRelease();
	send_row((Column[]) {
		{"slot_name", TEXTOID, command->slotname},
		{"consistent_point", TEXTOID, psprintf("%X/%X", LSN_FORMAT_ARGS(position))},
		{"snapshot_name", TEXTOID, snapshot},
		{"output_plugin", TEXTOID, command->plugin}
	}, 4);
	return true;
}

/*
 * Executes ALTER_REPLICATION_SLOT, which exists from PostgreSQL 17 on.  For a failover slot we do nothing,
 * since it ignores all the options that this command can change.
 */
static bool
alter_slot(Node *command)
{
	return raft_local_slot_is_ours(raft_local_slot_find(raft_altered_slot_name(command)));
}

static bool
drop_slot(Node *node)
{
	DropReplicationSlotCmd *command = castNode(DropReplicationSlotCmd, node);

	StartTransactionCommand();
	raft_failover_slot_drop(command->slotname, command->wait);
	CommitTransactionCommand();
	return true;
}

static bool
start_replication(Node *node)
{
	StartReplicationCmd *command = castNode(StartReplicationCmd, node);

	if (command->kind != REPLICATION_KIND_LOGICAL)
		return false;
	PreventInTransactionBlock(true, "START_REPLICATION");
	raft_failover_slot_stream(command);
	EndReplicationCommand("COPY 0");
	return true;
}

typedef struct Command
{
	const char *keyword;
	Executor	execute;
	bool		joins_drain;	/* does a drain let the command finish or block it, as it does for
								 * a statement? */
} Command;

static const Command commands[] = {
	{"IDENTIFY_SYSTEM", identify_system, false},
	{"TIMELINE_HISTORY", timeline_history, false},
	{"CREATE_REPLICATION_SLOT", create_slot, true},
	{"ALTER_REPLICATION_SLOT", alter_slot, false},
	{"DROP_REPLICATION_SLOT", drop_slot, true},
	{"START_REPLICATION", start_replication, false}
};

/* Returns the command with which a query begins, or NULL.  Like repl_scanner.l, we accept only upper case. */
static const Command *
find_command(const char *query)
{
	query += strspn(query, " \t\n\r\f\v");
	for (const Command *command = commands; command < commands + lengthof(commands); command++)
	{
		if (strncmp(query, command->keyword, strlen(command->keyword)) == 0)
			return command;
	}
	return NULL;
}

/* --- in the relay --- */

/* Appends a Query message in which the given query is commented out. */
static void
append_comment(StringInfo out, const char *query)
{
	StringInfoData comment;

	initStringInfo(&comment);
	appendStringInfoString(&comment, COMMENT);
	for (; *query != '\0'; query++)
		appendStringInfo(&comment, "%c%s", *query, *query == '\n' || *query == '\r' ? "--" : "");
	pq_sendbyte(out, 'Q');
	pq_sendint32(out, sizeof(int32) + comment.len + 1);
	pq_sendbytes(out, comment.data, comment.len + 1);
	pfree(comment.data);
}

void
raft_failover_slot_filter_commands(StringInfo in, StringInfo out)
{
	const char *message = in->data;
	uint32		length;

	for (; in->len >= HEADER; message += length + 1, in->len -= length + 1)
	{
		memcpy(&length, message + 1, sizeof(length));
		length = pg_ntoh32(length);
		if (length < sizeof(length) || length > PQ_LARGE_MESSAGE_LIMIT)
			ereport(FATAL, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("invalid message length")));
		if (length >= (uint32) in->len)
			break;
		if (message[0] == 'Q' && length >= HEADER && message[length] == '\0' &&
			find_command(message + HEADER))
			append_comment(out, message + HEADER);
		else
			pq_sendbytes(out, message, length + 1);
	}
	memmove(in->data, message, in->len);
}

/*
 * Doubles max_wal_senders.  Each consumer needs two WAL senders, because its relay has also logged in as
 * one, and InitProcess() counts that.
 */
void
raft_failover_slot_add_senders(void)
{
	static int	configured;

	if (!raft_keeps_events())
		return;
	raft_detach_setting("max_wal_senders", &configured);
	max_wal_senders *= 2;
}

/* --- in the WAL sender --- */

/*
 * Executes the replication command that the relay has commented out.  Returns false if the text is not such
 * a command.
 */
static bool
execute_comment(const char *comment)
{
	StringInfo	query = makeStringInfo();
	const Command *command;

	for (; *comment != '\0'; comment++)
	{
		appendStringInfoChar(query, *comment);
		if ((*comment == '\n' || *comment == '\r') && strncmp(comment + 1, "--", 2) == 0)
			comment += 2;
	}
	if ((command = find_command(query->data)) == NULL)
		return false;
	pgstat_report_activity(STATE_RUNNING, query->data);
	set_ps_display(command->keyword);
	ereport(log_replication_commands ? LOG : DEBUG1,
			(errmsg("received replication command: %s", query->data)));
	if (command->joins_drain)
		raft_client_before_command();

	/* In an aborted transaction, we let exec_replication_command() raise the error. */
	if (IsAbortedTransactionBlockState() ||
		!command->execute(raft_parse_replication_command(query->data)))
		return exec_replication_command(query->data);
	EndReplicationCommand(command->keyword);
	return true;
}

/*
 * Emits a WARNING if this query, which PostgreSQL has already executed, has dropped a local slot that has
 * the name of a failover slot.  The slot sync worker will create the local slot again.  We cannot drop the
 * failover slot here, since the dropped slot may have been an unrelated one of the same name.
 */
static void
warn_if_failover_slot_remains(const char *query)
{
	const Command *command = find_command(query);
	MemoryContext context = CurrentMemoryContext;
	const char *name;

	if (command == NULL || command->execute != drop_slot || raft_my_group() == NULL)
		return;
	name = castNode(DropReplicationSlotCmd, raft_parse_replication_command(query))->slotname;
	StartTransactionCommand();
	if (raft_failover_slot_find(name) != NULL)
		ereport(WARNING,
				(errmsg("the Raft group still has replication slot \"%s\"", name),
				 errdetail("Only this node's slot of that name was dropped."),
				 errhint("Call pg_drop_replication_slot() on the leader.")));
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
}

/*
 * Called with the type of each protocol message that is about to go to the client.  Returns true to
 * suppress the message.  A WAL sender sends RowDescription ('T') while it holds a logical slot only at the
 * end of CreateReplicationSlot(), so that tells us that PostgreSQL has created an ordinary slot.
 */
static bool
intercept_message(char type)
{
	if (type == 'T' && MyReplicationSlot != NULL && SlotIsLogical(MyReplicationSlot))
		raft_failover_slot_warn_local(NameStr(MyReplicationSlot->data.name));
	if (type == 'C' && debug_query_string != NULL)
		warn_if_failover_slot_remains(debug_query_string);
	if (type != 'I' || !raft_relay_is_from_follower() || debug_query_string == NULL ||
		strncmp(debug_query_string, COMMENT, strlen(COMMENT)) != 0)
		return false;
	MemoryContextSwitchTo(MessageContext);
	return execute_comment(debug_query_string + strlen(COMMENT));
}

void
raft_failover_slot_login(void)
{
	if (am_db_walsender)
		raft_intercept_messages(intercept_message);
}
