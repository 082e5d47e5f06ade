/*-------------------------------------------------------------------------
 *
 * subscription_batches.c
 *	  Lets a subscription's worker that is behind commit several transactions as one.
 *
 * Each commit waits for a majority, and a worker applies one transaction after the other.  So if the next
 * transaction has already arrived completely, we withhold the COMMIT message before it, and PostgreSQL
 * continues in the same local transaction: a "batch".  The batch's last COMMIT message advances the origin
 * past all its transactions.  PostgreSQL still gets each BEGIN message, from which
 * should_apply_changes_for_rel() knows which changes a table's initial copy already has.
 *
 * Within a batch, the worker gets no keepalive, and never has to wait for a message.  In either case
 * send_feedback() would confirm to the publisher what the worker has not committed.
 *
 * An error undoes the whole batch.  But a user who advances the origin past a failed transaction relies on
 * the earlier ones being committed.  So such an error names no LSN, and does not disable the subscription.
 * The next worker commits the transactions one by one, and if the error is that of one transaction, it
 * occurs again, as on a plain server.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/subscriptions/subscriptions.h"

#include "access/xlog.h"
#include "commands/trigger.h"
#include "miscadmin.h"
#include "port/pg_bswap.h"
#include "replication/logicalproto.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "util/assert.h"
#include "util/pg_private.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

/* A batch takes no further transaction when it has reached one of these limits. */
#define MAX_TRANSACTIONS	500
#define MAX_DURATION_MS		100
#define MAX_READ_AHEAD		(1024 * 1024)	/* bytes, not counting its first transaction */

/* The sizes of a keepalive, which ends with its request for a reply, and of XLogData's header. */
#define KEEPALIVE_SIZE		18
#define HEADER_SIZE			25

/* A worker that never runs out of messages reports its progress to the publisher this often. */
#define FEEDBACK_MS			1000

/* A copy of what walrcv_receive() has returned. */
typedef struct Message
{
	int			length;			/* -1 at the end of the stream */
	char		data[FLEXIBLE_ARRAY_MEMBER];	/* followed by a zero byte, as in libpq */
} Message;

/* The messages that we have read ahead, beginning with a COMMIT message.  All are allocated in ahead_context. */
static MemoryContext ahead_context = NULL;
static struct
{
	List	   *messages;
	int			n_taken;		/* number of messages already passed on or withheld */
	Size		bytes;
	ErrorData  *error;			/* the connection's error that follows them, or NULL */
}			ahead;

/* The number of COMMIT messages that were withheld from the open transaction. */
static int	n_withheld = 0;

/* True if the last message that PostgreSQL got was a COMMIT. */
static bool has_passed_commit = false;

/* True once a batch has given up waiting for a lock.  This worker then commits nothing more. */
static bool has_timed_out = false;

/* PostgreSQL's apply_error_callback(), once describe_context() has taken its place. */
static void (*standard_context) (void *arg) = NULL;

/* --- reading ahead --- */

int
raft_received_type(const char *data, int length)
{
	return length > HEADER_SIZE && data[0] == 'w' ? data[HEADER_SIZE] : 0;
}

/* Returns true for a keepalive that asks for no reply. */
static bool
is_silent_keepalive(const char *data, int length)
{
	return length == KEEPALIVE_SIZE && data[0] == 'k' && data[length - 1] == 0;
}

/* Adds a copy of a message to "ahead". */
static void
append_message(const char *data, int length)
{
	MemoryContext context = MemoryContextSwitchTo(ahead_context);
	Size		size = Max(length, 0);
	Message    *message = palloc_extended(sizeof(Message) + size + 1, MCXT_ALLOC_HUGE);

	message->length = length;
	memcpy(message->data, data, size);
	message->data[size] = '\0';
	ahead.messages = lappend(ahead.messages, message);
	ahead.bytes += size;
	MemoryContextSwitchTo(context);
}

/*
 * Reads ahead without waiting, and returns true if we now have a complete ordinary transaction.  Then
 * "ahead" ends with its COMMIT message.  We return false for a transaction with TRUNCATE: in a batch,
 * followers would not show a consumer the batch's earlier rows of that table.
 */
static bool
read_transaction(walrcv_receive_fn receive, WalReceiverConn *conn)
{
	bool		has_begun = false;

	while (ahead.bytes < MAX_READ_AHEAD)
	{
		char	   *data = "";
		int			length = receive(conn, &data, &(pgsocket) {0});
		int			type = raft_received_type(data, length);

		if (length != 0)
			append_message(data, length);
		if (is_silent_keepalive(data, length))
			continue;
		if (has_begun ? type == 0 || type == LOGICAL_REP_MSG_TRUNCATE : type != LOGICAL_REP_MSG_BEGIN)
			return false;
		if (type == LOGICAL_REP_MSG_COMMIT)
			return true;
		has_begun = true;
	}
	return false;
}

/*
 * Like read_transaction(), but saves an error of the connection, to be raised once all that precedes it is
 * committed.  We do so because the publisher's errors name an LSN, too.  Catching the error is safe, since
 * libpqrcv_receive() holds nothing that needs a rollback.
 */
static bool
try_read_transaction(walrcv_receive_fn receive, WalReceiverConn *conn)
{
	MemoryContext context = CurrentMemoryContext;
	volatile bool is_complete = false;

	PG_TRY();
	{
		is_complete = read_transaction(receive, conn);
	}
	PG_CATCH();
	{
		if (geterrcode() != ERRCODE_PROTOCOL_VIOLATION && geterrcode() != ERRCODE_CONNECTION_FAILURE)
			PG_RE_THROW();
		MemoryContextSwitchTo(ahead_context);
		ahead.error = CopyErrorData();
		ahead.error->context = NULL;
		FlushErrorState();
		MemoryContextSwitchTo(context);
	}
	PG_END_TRY();
	return is_complete;
}

/* --- batches --- */

/*
 * Takes the place of apply_error_callback(), so that no message names an LSN within a batch.  Also notes
 * the error of begin_batch()'s lock_timeout, which a user's function might catch.
 */
static void
describe_context(void *arg)
{
	has_timed_out |= n_withheld > 0 && geterrcode() == ERRCODE_LOCK_NOT_AVAILABLE;
	if (n_withheld > 0)
		errcontext("applying several transactions of the publisher as one");
	else
		standard_context(arg);
}

/*
 * Returns true if the open transaction has locked a table for writing whose triggers fire in this worker.
 * Such triggers may depend on where the transaction ends: they may be deferred, use SET LOCAL, or read the
 * transaction id.
 */
static bool
has_fired_triggers(void)
{
	List	   *tables = raft_row_exclusive_locks();
	bool		found = false;

	foreach_oid(oid, tables)
	{
		Relation	table = RelationIdGetRelation(oid);

		if (table == NULL)
			continue;
		for (int i = 0; table->trigdesc != NULL && i < table->trigdesc->numtriggers; i++)
		{
			const Trigger *trigger = &table->trigdesc->triggers[i];

			found |= !trigger->tgisinternal &&
				(trigger->tgenabled == TRIGGER_FIRES_ALWAYS || trigger->tgenabled == TRIGGER_FIRES_ON_REPLICA);
		}
		RelationClose(table);
	}
	list_free(tables);
	return found;
}

/*
 * Called at a COMMIT message.  Returns true if the open transaction may go on with the publisher's next
 * transaction.
 *
 * We commit a worker's first transaction alone, since it may be one that fails.  After a failed batch, we
 * commit as many transactions singly as a batch can contain.  We continue singly for as long as the
 * launcher would delay another restart, so that a subscription whose batches all fail is no slower than
 * without batches.
 */
static bool
may_continue(void)
{
	static int	n_committed = 0;	/* number of transactions committed singly for these reasons */
	static bool follows_failure = false;

	if (!TransactionIdIsValid(GetTopTransactionIdIfAny()) || has_timed_out || has_fired_triggers())
		return false;
	if (n_committed == 0 && raft_worker_failure() == RAFT_FAILED_BATCH)
	{
		follows_failure = true;
		raft_worker_failure_set(RAFT_NO_FAILURE);
	}
	if (n_committed < (follows_failure ? MAX_TRANSACTIONS : 1))
	{
		n_committed++;
		return false;
	}
	if (follows_failure &&
		!TimestampDifferenceExceeds(MyStartTimestamp, GetCurrentTimestamp(), wal_retrieve_retry_interval))
		return false;
	return n_withheld + 1 < MAX_TRANSACTIONS &&
		!TimestampDifferenceExceeds(GetCurrentTransactionStartTimestamp(), GetCurrentTimestamp(),
									MAX_DURATION_MS);
}

/*
 * Turns the open transaction into a batch.
 *
 * While a batch waits for a lock, it holds the locks of earlier transactions, which a plain server would
 * have committed.  So we set lock_timeout, to give up before a client that waits for those locks can become
 * the victim of a deadlock.
 */
static void
begin_batch(void)
{
	int			timeout_ms = Max(DeadlockTimeout / 2, 1);

	/*
	 * LogicalRepApplyLoop() has pushed this error context entry, and keeps it as long as it
	 * applies anything.
	 */
	if (standard_context == NULL)
	{
		standard_context = error_context_stack->callback;
		error_context_stack->callback = describe_context;
	}
	raft_assert(error_context_stack->callback == describe_context);
	if (LockTimeout == 0 || LockTimeout > timeout_ms)
		(void) set_config_option("lock_timeout", psprintf("%d", timeout_ms), PGC_SUSET, PGC_S_SESSION,
								 GUC_ACTION_LOCAL, true, 0, false);
}

/*
 * Returns true if PostgreSQL must not get this message.  If we withhold a COMMIT, we do the part of its
 * work that a batch still needs.
 */
static bool
withhold_message(const Message *message, walrcv_receive_fn receive, WalReceiverConn *conn)
{
	int			type = raft_received_type(message->data, message->length);

	/* apply_handle_origin() ignores its message, but refuses it after a change. */
	if (type != LOGICAL_REP_MSG_COMMIT)
		return n_withheld > 0 &&
			(type == LOGICAL_REP_MSG_ORIGIN || is_silent_keepalive(message->data, message->length));
	if (!may_continue() || !try_read_transaction(receive, conn) || !raft_subscription_omit_commit())
		return false;
	if (n_withheld++ == 0)
		begin_batch();
	CommandCounterIncrement();
	return true;
}

/*
 * Returns true, and stores a keepalive without a position in *buffer, if the worker should report its progress.
 *
 * LogicalRepApplyLoop() does so only at a keepalive, or when no message has arrived.  But the publisher's
 * keepalives queue behind a full socket buffer, and applying that backlog one transaction at a time can
 * take longer than wal_sender_timeout.
 */
static bool
make_keepalive(char **buffer)
{
	static char keepalive[KEEPALIVE_SIZE + 1] = {'k'};
	static RaftTime due = 0;
	uint64		time;

	if (!has_passed_commit || n_withheld > 0 || raft_now() < due)
		return false;
	due = raft_deadline_in(FEEDBACK_MS);
	time = pg_hton64(GetCurrentTimestamp());
	memcpy(keepalive + 1 + sizeof(XLogRecPtr), &time, sizeof(time));
	*buffer = keepalive;
	return true;
}

int
raft_batch_receive(walrcv_receive_fn receive, WalReceiverConn *conn, char **buffer, pgsocket *wait_fd)
{
	Message    *message;
	bool		is_keepalive = make_keepalive(buffer);

	has_passed_commit = false;
	if (is_keepalive)
		return KEEPALIVE_SIZE;
	if (ahead.n_taken == list_length(ahead.messages))
	{
		int			length;

		if (ahead.error != NULL)
			ReThrowError(ahead.error);
		length = receive(conn, buffer, wait_fd);
		if (raft_received_type(*buffer, length) != LOGICAL_REP_MSG_COMMIT)
			return length;
		if (ahead_context == NULL)
			ahead_context = AllocSetContextCreate(TopMemoryContext, "raft_pg read-ahead",
												  ALLOCSET_DEFAULT_SIZES);
		MemoryContextReset(ahead_context);
		memset(&ahead, 0, sizeof(ahead));
		append_message(*buffer, length);
	}
	do
		message = list_nth(ahead.messages, ahead.n_taken++);
	while (withhold_message(message, receive, conn));
	raft_assert(n_withheld == 0 || raft_received_type(message->data, message->length) != 0);
	has_passed_commit = raft_received_type(message->data, message->length) == LOGICAL_REP_MSG_COMMIT;
	*buffer = message->data;
	return message->length;
}

void
raft_batch_before_commit(void)
{
	if (has_timed_out && n_withheld > 0)
		ereport(ERROR,
				(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
				 errmsg("a function has caught the lock timeout of a batch")));
}

bool
raft_batch_end(bool is_commit)
{
	int			n_undone = is_commit || n_withheld == 0 ? 0 : n_withheld + 1;

	n_withheld = 0;
	if (n_undone > 0 && !proc_exit_inprogress)
		ereport(LOG,
				(errmsg("%d transactions of the publisher have failed together, and will be applied one by one",
						n_undone),
				 errhint("Skip a transaction only if an error names its LSN.")));
	return n_undone > 0;
}
