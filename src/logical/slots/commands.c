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
 * A follower relays only replication roles.  For the others, and for ordinary slots, PostgreSQL
 * executes the command, and we check it when its result is about to be sent.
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

/* Executes a command and returns true, or returns false if PostgreSQL is to execute it. */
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
 * Returns test(command), called in a transaction.  A client's transaction, or the one that exports
 * a slot's MVCC snapshot, may be open already.
 */
static bool
in_transaction(Executor test, Node *command)
{
	MemoryContext context = CurrentMemoryContext;
	bool		is_open = IsTransactionState();
	bool		result;

	if (!is_open)
		StartTransactionCommand();
	result = test(command);
	InvalidateCatalogSnapshot();
	if (!is_open)
		CommitTransactionCommand();
	MemoryContextSwitchTo(context);
	return result;
}

/*
 * Returns true if the session is to see the group's system identifier and timeline.  A consumer may
 * ask before it creates the database's first failover slot, and must get the same answer
 * afterwards.  But if there are only ordinary slots, it may be one of their consumers, which know
 * the server's.
 */
static bool
sees_group(Node *command)
{
	return raft_sees_positions() || (raft_may_see_positions() && raft_logical_slots() == NIL);
}

/* Returns true if CREATE_REPLICATION_SLOT is to create a failover slot. */
static bool
wants_failover_slot(Node *node)
{
	CreateReplicationSlotCmd *command = castNode(CreateReplicationSlotCmd, node);

	return command->kind == REPLICATION_KIND_LOGICAL &&
		raft_failover_slot_is_wanted(command->slotname, command->temporary);
}

/* Returns true if START_REPLICATION is to read a failover slot. */
static bool
means_failover_slot(Node *node)
{
	StartReplicationCmd *command = castNode(StartReplicationCmd, node);

	return command->kind == REPLICATION_KIND_LOGICAL &&
		raft_failover_slot_is_meant(command->slotname);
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

	if (!in_transaction(sees_group, command))
		return false;
	memcpy(&system, group->group_id, sizeof(system));
	StartTransactionCommand();
	position = raft_sees_positions() ? raft_show_position() : GetFlushRecPtr(NULL);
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

	if (!in_transaction(sees_group, command))
		return false;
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

	if (!in_transaction(wants_failover_slot, node))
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

	if (!in_transaction(means_failover_slot, node))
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
 * one, and InitProcess() counts that.  Also prepares the server for relayed sessions.
 */
void
raft_failover_slot_add_senders(void)
{
	static int	configured;

	if (!raft_keeps_events())
		return;
	raft_detach_setting("max_wal_senders", &configured);
	max_wal_senders *= 2;
	raft_watch_startup_packets();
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
 * Checks a logical slot that PostgreSQL has just created.  If it should have been a failover slot,
 * which takes a relayed connection, drops it and raises an ERROR.
 */
static bool
check_created(Node *node)
{
	const char *name = castNode(CreateReplicationSlotCmd, node)->slotname;

	if (!raft_relay_is_from_follower() && wants_failover_slot(node))
	{
		raft_replication_slot_drop();
		raft_check_decoding_requirements(); /* PostgreSQL 19 is content with a lower wal_level */
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot create replication slot \"%s\" on this connection", name),
				 errdetail("This node did not lead its Raft group when the connection began, or could not connect to itself."),
				 errhint("Connect to the leader.  Its pg_hba.conf must admit the members' role from its own address.")));
	}
	raft_failover_slot_check_local(name);
	return true;
}

/*
 * Raises an ERROR if the consumer of an ordinary logical slot wants to start beyond this server's
 * WAL.  That is a position, or another server's LSN, and PostgreSQL would skip all changes until
 * its WAL gets there.
 */
static void
check_start(const StartReplicationCmd *command)
{
	if (RecoveryInProgress() || command->startpoint <= GetXLogInsertRecPtr() ||
		(raft_my_group() == NULL && raft_index_at(command->startpoint) == 0))
		return;
	ereport(ERROR,
			(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
			 errmsg("requested starting point %X/%X is ahead of this server's WAL",
					LSN_FORMAT_ARGS(command->startpoint)),
			 errdetail("Replication slot \"%s\" exists only on this server, and has its LSNs.",
					   command->slotname),
			 errhint("The consumer has read another slot before.  Delete the position that it has stored, and copy all rows again.")));
}

/*
 * Raises an ERROR if the slot that PostgreSQL has just dropped had the name of a failover slot.
 * The slot sync worker will create the local slot again, and all nodes would keep WAL for a
 * consumer that is gone.  We cannot drop the failover slot here, since the dropped slot may have
 * been an unrelated one of the same name.
 */
static bool
check_dropped(Node *node)
{
	const char *name = castNode(DropReplicationSlotCmd, node)->slotname;

	if (raft_my_group() != NULL && raft_failover_slot_find(name) != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the Raft group still has replication slot \"%s\"", name),
				 errdetail("Only this node's slot of that name was dropped."),
				 errhint("Drop it on the leader.")));
	return true;
}

/*
 * Checks a command that PostgreSQL is executing, when it is about to send a message of this type.
 */
static void
check_command(const char *query, char type)
{
	const Command *command = find_command(query);
	bool		has_slot = MyReplicationSlot != NULL && SlotIsLogical(MyReplicationSlot);

	if (command == NULL)
		return;
	if (command->execute == create_slot && type == 'T' && has_slot) /* RowDescription */
		(void) in_transaction(check_created, raft_parse_replication_command(query));
	if (command->execute == start_replication && type == 'W' && has_slot)	/* CopyBothResponse */
		check_start(castNode(StartReplicationCmd, raft_parse_replication_command(query)));
	if (command->execute == drop_slot && type == 'C')	/* CommandComplete */
		(void) in_transaction(check_dropped, raft_parse_replication_command(query));
}

/*
 * Called with the type of each protocol message that is about to go to the client.  Returns true to
 * suppress the message.
 */
static bool
intercept_message(char type)
{
	if (debug_query_string != NULL)
		check_command(debug_query_string, type);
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
