/*-------------------------------------------------------------------------
 *
 * database.c
 *	  What a commit by quorum relies on in PostgreSQL: row locks, snapshots, numbers of
 *	  transactions, and one WAL for the tables and for the log.
 *
 * A crash keeps a prefix of the WAL, at least what was flushed.  The numbers of transactions that
 * left no trace in it are given out again.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "../../../src/raft/core/internal.h"
#include "world.h"

void
database_write(Database *database, WalRecord record)
{
	database->wal = run_grow(database->wal, &database->wal_capacity, database->written,
							 sizeof(WalRecord));
	database->wal[database->written++] = record;
}

void
database_flush(Database *database, size_t upto)
{
	for (; database->flushed < upto; database->flushed++)
	{
		const WalRecord *record = &database->wal[database->flushed];

		if (record->applied.index != 0)
			database->durable_applied = record->applied.index;
		if (record->stored.index != 0)
			database->durable_stored = record->stored.index;
	}
}

/* --- transactions --- */

static void
set_state(Database *database, uint64_t transaction, TransactionState state)
{
	database->states = run_grow(database->states, &database->capacity, transaction, 1);
	database->states[transaction] = (uint8_t) state;
}

TransactionState
database_state(const Database *database, uint64_t transaction)
{
	return transaction < database->capacity ? (TransactionState) database->states[transaction] :
		UNUSED;
}

uint64_t
database_begin(Database *database)
{
	set_state(database, database->next, RUNNING);
	return database->next++;
}

void
database_change(Database *database, uint64_t transaction, Key key, uint64_t value)
{
	database->rows[key].next = value;
	database->rows[key].written = true;
	database_write(database, (WalRecord) {.type = WAL_CHANGE, .transaction = transaction,
										  .key = key, .value = value});
}

void
database_record(Database *database, uint64_t transaction, Applied applied)
{
	set_state(database, transaction, RECORDED);
	database_write(database, (WalRecord) {.type = WAL_COMMIT, .transaction = transaction,
										  .applied = applied});
}

/* Like database_record(), for a session.  "applied" may not have the local prepared transactions that others commit. */
void
database_record_entry(Database *database, uint64_t transaction, RaftIndex index, Applied applied)
{
	database_record(database, transaction, applied);
	database->wal[database->written - 1].index = index;
}

static void
unlock(Row *row)
{
	row->locked_by = 0;
	row->written = row->checked = false;
}

/* Commits a transaction of the applier, which has updated raft.applied. */
void
database_store(Database *database, uint64_t transaction, Applied applied, Applied stored)
{
	database_record(database, transaction, applied);
	database->wal[database->written - 1].stored = stored;
	database_show(database, transaction, false);
	database->stored = stored;
	if (applied.index != 0)
		database->applied = applied;
}

/* From now on, snapshots contain the transaction, and its rows can be locked. */
void
database_show(Database *database, uint64_t transaction, bool serializable)
{
	set_state(database, transaction, COMMITTED);
	database->clock++;
	for (Key key = 0; key < KEYS; key++)
	{
		Row		   *row = &database->rows[key];

		if (row->locked_by != transaction)
			continue;
		if (row->written)
		{
			row->value = row->next;
			row->changed = database->clock;
			if (serializable)
				row->serializable = database->clock;
		}
		unlock(row);
	}
}

void
database_abort(Database *database, uint64_t transaction)
{
	set_state(database, transaction, ABORTED);
	for (Key key = 0; key < KEYS; key++)
		if (database->rows[key].locked_by == transaction)
			unlock(&database->rows[key]);
}

/* Gives the transaction the locks of these rows, one bit each.  The caller has waited for them. */
void
database_lock(Database *database, uint64_t transaction, uint32_t locks)
{
	for (Key key = 0; key < KEYS; key++)
		if ((locks >> key & 1) != 0 && database->rows[key].locked_by != transaction)
		{
			unlock(&database->rows[key]);
			database->rows[key].locked_by = transaction;
		}
}

/* Makes the transaction and its locks survive crashes. */
void
database_prepare(Database *database, uint64_t transaction)
{
	WalRecord	record = {.type = WAL_PREPARE,.transaction = transaction};

	for (Key key = 0; key < KEYS; key++)
		if (database->rows[key].locked_by == transaction)
			record.locks |= 1u << key;
	set_state(database, transaction, PREPARED);
	database_write(database, record);
	database_flush(database, database->written);
}

void
database_roll_back_prepared(Database *database, uint64_t transaction)
{
	database_write(database, (WalRecord) {.type = WAL_ABORT, .transaction = transaction});
	database_flush(database, database->written);
	database_abort(database, transaction);
}

uint64_t
database_next_id(Database *database)
{
	database_raise_sequence(database, database->sequence + 1);
	return database->sequence;
}

void
database_raise_sequence(Database *database, uint64_t id)
{
	if (id <= database->sequence)
		return;
	database->sequence = id;
	database_write(database, (WalRecord) {.type = WAL_SEQUENCE, .value = id});
}

/* --- recovery --- */

static void
replay(Server *server, const WalRecord *record)
{
	Database   *database = &server->database;
	RaftIndex	applied = record->applied.index;

	if (record->transaction >= database->next)
		database->next = record->transaction + 1;
	switch (record->type)
	{
		case WAL_CHANGE:
			database->rows[record->key].locked_by = record->transaction;
			database->rows[record->key].next = record->value;
			database->rows[record->key].written = true;
			break;
		case WAL_SEQUENCE:
			database->sequence = record->value;
			break;
		case WAL_NOOP:
			break;
		case WAL_COMMIT:
			database_show(database, record->transaction, false);
			break;
		case WAL_PREPARE:
			set_state(database, record->transaction, PREPARED);
			database_lock(database, record->transaction, record->locks);
			break;
		case WAL_ABORT:
			database_abort(database, record->transaction);
			break;
		case WAL_ENTRY:
			server->log[record->index] = record->entry;
			server->last = record->index;
			break;
		case WAL_TRUNCATE:
			server->last = record->index - 1;
			break;
		case WAL_SNAPSHOT:
			for (Key key = 0; key < KEYS; key++)
				database->rows[key] = (Row) {.value = record->rows->value[key]};
			database->sequence = record->value;
			server->first = raft_max(server->first, applied + 1);
			server->last = applied;
			server->log[applied] = record->entry;
			break;
	}
	if (record->type == WAL_COMMIT && record->index != 0)
		applied_add(&database->applied, record->index);
	else if (applied != 0)
		database->applied = record->applied;
	if (record->stored.index != 0)
		database->stored = record->stored;
}

/* The server has crashed, and finds this many records. */
void
database_replay(Server *server, size_t records)
{
	Database   *database = &server->database;

	memset(database->rows, 0, sizeof(database->rows));
	if (database->capacity > 0)
		memset(database->states, 0, database->capacity);
	database->next = 1;
	database->sequence = 0;
	database->written = records;
	server->last = 0;
	for (size_t i = 0; i < records; i++)
		replay(server, &database->wal[i]);

	/* transactions without a record of their commit have had no effect */
	for (Key key = 0; key < KEYS; key++)
		if (database_state(database, database->rows[key].locked_by) != PREPARED)
			unlock(&database->rows[key]);
	database_flush(database, records);
}
