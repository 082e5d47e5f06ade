/*-------------------------------------------------------------------------
 *
 * contents.c
 *	  One node's part in raft_verify(): checksums of the node's data at one log index.
 *
 * While the applier pauses at that index, we take an MVCC snapshot and read the positions of
 * sequences.  Everything else is read after the pause, but as it was at that index, even if DDL
 * has changed it since (replication/snapshot/historic_read.h).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "catalog/pg_sequence.h"
#include "common/hashfn.h"
#include "executor/spi.h"
#include "replication/apply/pause.h"
#include "replication/catalog/upgrade.h"
#include "replication/ddl/libraries.h"
#include "replication/order/applied_index.h"
#include "replication/snapshot/historic_read.h"
#include "server/tables/applied.h"
#include "util/catalog_rows.h"
#include "util/catch_errors.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "util/secrets.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"
#include "utils/tuplestore.h"
#include "verify/verify.h"

/*
 * Queries for find_relations(), each of which returns qualified names and OIDs: all replicated
 * relations, and the replicated tables and materialized views.
 */
#define RELATIONS \
	"SELECT format('%s.%I', relnamespace::regnamespace, relname), oid FROM pg_class" \
	" WHERE relpersistence = 'p' AND " RAFT_SCHEMA ".is_shared(oid, relnamespace)"
#define TABLES		RELATIONS " AND relkind IN ('r', 'm')"

/*
 * The query for the sequences that raft_verify() checks.  It leaves out those with CYCLE, for which
 * we cannot say that one position is behind another.
 */
#define SEQUENCES	RELATIONS " AND oid IN (SELECT seqrelid FROM pg_sequence WHERE NOT seqcycle)"

/* The query for the valid indexes: name, OID, access method, and whether it is a user's. */
#define INDEXES \
	"SELECT format('entries of index %s.%I', relnamespace::regnamespace, relname), c.oid, amname, " \
	RAFT_SCHEMA ".is_shared(c.oid, relnamespace) FROM pg_class c JOIN pg_am a ON a.oid = relam" \
	" JOIN pg_index ON indexrelid = c.oid WHERE relkind = 'i' AND relpersistence = 'p' AND indisvalid"

/*
 * Queries for put_described(), each of which returns the name of an object and a value that must
 * be equal on all nodes.
 */
#define ROLES \
	"SELECT concat_ws(' ', kind, quote_ident(nullif(name, ''))), digest" \
	" FROM " RAFT_SCHEMA ".role_digests()"
#define LARGE_OBJECTS	"SELECT object, definition FROM " RAFT_SCHEMA ".large_object_checksums()"
#define OWN_TABLE(name) \
	"SELECT '" name "', string_agg(t::text, '' ORDER BY t::text COLLATE \"C\") FROM " name " t" \
	" HAVING count(*) > 0"

/* A result row of raft.own_checksums() under construction. */
typedef struct Row
{
	Datum		values[SUM_COLUMNS];
	bool		nulls[SUM_COLUMNS];
} Row;

/* A table or sequence that raft_verify() is to check. */
typedef struct Named
{
	char	   *name;
	Oid			oid;
} Named;

/*
 * A sequence, with the position that it had at the log index at which raft_verify() compares the
 * members.
 */
typedef struct Sequence
{
	char	   *name;			/* its SQL name, schema-qualified and quoted */
	Oid			oid;
	bool		ascends;		/* true if its increment is positive */
	FormData_pg_sequence_data value;	/* its last_value and is_called */
} Sequence;

/* What we know about this node at the log index at which the members are compared. */
typedef struct State
{
	RaftIndex	index;			/* log index of the entry that raft_verify() has proposed */
	bool		has_group_oids; /* true if the catalogs can be compared: pg_upgrade has not left
								 * this node with OIDs of its own */
	List	   *sequences;		/* list of Sequence */
} State;

/*
 * Executes a read-only query through SPI, with the active snapshot.  The rows are in SPI_tuptable.
 */
static void
run_query(const char *text)
{
	if (SPI_execute(text, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not execute \"%s\"", text);
}

/* Returns a value of the last query's result as a string.  Rows count from 0, columns from 1. */
static char *
text_value(uint64 row, int column)
{
	return SPI_getvalue(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, column);
}

/* --- while the applier pauses --- */

/*
 * Executes a query that returns names and OIDs of relations, and returns them as a list of Named.
 */
static List *
find_relations(const char *text)
{
	List	   *relations = NIL;

	run_query(text);
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		Named	   *relation = palloc(sizeof(Named));
		bool		isnull;
		Datum		oid = SPI_getbinval(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 2, &isnull);

		relation->name = text_value(i, 1);
		relation->oid = DatumGetObjectId(oid);
		relations = lappend(relations, relation);
	}
	return relations;
}

/*
 * Reads the current position of each replicated sequence into state->sequences.  This must happen while the
 * applier pauses for raft_verify(), because sequences are not subject to MVCC.  The applier is waiting for
 * us, so raft.own_checksums() is declared with a short lock_timeout.
 */
static void
read_sequences(State *state)
{
	foreach_ptr(const Named, named, find_relations(SEQUENCES))
	{
		Relation	relation = relation_open(named->oid, AccessShareLock);
		HeapTuple	definition = raft_catalog_cached(SEQRELID, named->oid, "sequence");
		Sequence   *sequence = palloc(sizeof(Sequence));

		sequence->name = named->name;
		sequence->oid = named->oid;
		sequence->ascends = ((Form_pg_sequence) GETSTRUCT(definition))->seqincrement > 0;
		raft_sequence_read(relation, &sequence->value);
		relation_close(relation, AccessShareLock);
		state->sequences = lappend(state->sequences, sequence);
	}
}

/*
 * Raises an ERROR unless the active MVCC snapshot shows exactly the entries up to "index" as
 * applied.  The applier's pause has a time limit, so it may have ended before we took the
 * snapshot.
 */
static void
check_snapshot(RaftIndex index)
{
	RaftApplied applied;
	RaftIndex	seen;

	(void) raft_applied_index_read(&applied, NULL);
	seen = raft_applied_last(&applied);
	if (seen != index)
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("could not see the state of this node at index %llu",
						(unsigned long long) index),
				 errdetail("The applier has advanced to index %llu.", (unsigned long long) seen),
				 errhint("Retry the call.")));
}

/*
 * Waits until the applier pauses at the log entry of raft_verify(), takes an MVCC snapshot, and
 * reads the sequences.  Sets state->index to the entry's index.  The snapshot stays pushed as the
 * active snapshot.
 */
static void
take_snapshot(RaftGroup *group, RaftTerm term, RaftTime deadline, State *state)
{
	state->index = raft_pause_await(group, term, deadline);
	raft_injection_point("paused");
	raft_historic_begin();
	PushActiveSnapshot(GetTransactionSnapshot());
	check_snapshot(state->index);
	read_sequences(state);
}

/* --- after the pause --- */

/* Sets a column of the row to a value that is not null. */
static void
set_column(Row *row, int column, Datum datum)
{
	row->values[column] = datum;
	row->nulls[column] = false;
}

/* Returns a result row with the log index and the object's name, and all other columns null. */
static Row
begin_row(const State *state, const char *object)
{
	Row			row = {0};

	memset(row.nulls, true, sizeof(row.nulls));
	set_column(&row, SUM_INDEX, Int64GetDatum((int64) state->index));
	set_column(&row, SUM_OBJECT, CStringGetTextDatum(object));
	return row;
}

/* Sets the row's checksum column, without the highest bit, so that the bigint is not negative. */
static void
set_checksum(Row *row, uint64 checksum)
{
	set_column(row, SUM_CHECKSUM, Int64GetDatum((int64) (checksum & PG_INT64_MAX)));
}

/* Adds the result row with a table's row count and checksum. */
static void
put_rows(ReturnSetInfo *result, const State *state, const Named *table)
{
	Row			row = begin_row(state, psprintf("rows of %s", table->name));
	RaftChecksum sum = raft_checksum(table->oid);

	set_column(&row, SUM_TABLE, CStringGetTextDatum(table->name));
	set_column(&row, SUM_ROWS, Int64GetDatum((int64) sum.rows));
	set_checksum(&row, sum.value);
	tuplestore_putvalues(result->setResult, result->setDesc, row.values, row.nulls);
}

/*
 * Converts a position of a sequence to a bigint that grows as the sequence hands out values, even
 * if the sequence descends.  So raft_verify() can compare any two positions with "<".
 */
static Datum
sequence_progress(const Sequence *sequence, const FormData_pg_sequence_data *value)
{
	int64		last = sequence->ascends ? value->last_value : ~value->last_value;

	return Int64GetDatum(value->is_called || last == PG_INT64_MIN ? last : last - 1);
}

/*
 * Adds a result row for each sequence, with the position that it has reached on this node, and
 * with its last committed position if the Raft log still has that.  raft_verify() reports a
 * sequence that is behind.
 */
static void
put_sequences(ReturnSetInfo *result, RaftGroup *group, const State *state)
{
	RaftSequencePositions *positions = raft_sequence_positions_read(group, state->index);

	foreach_ptr(const Sequence, sequence, state->sequences)
	{
		const FormData_pg_sequence_data *committed = raft_sequence_positions_find(positions, sequence->oid);
		Row			row = begin_row(state, psprintf("position of %s", sequence->name));

		set_checksum(&row, 0);
		set_column(&row, SUM_REACHED, sequence_progress(sequence, &sequence->value));
		if (committed != NULL)
			set_column(&row, SUM_COMMITTED, sequence_progress(sequence, committed));
		tuplestore_putvalues(result->setResult, result->setDesc, row.values, row.nulls);
	}
}

/*
 * Completes a row with a checksum of catalog rows, and adds it to the result.  The row also gets
 * the server's major version, because catalogs can be compared only among members of the same
 * version.
 */
static void
put_catalog_checksum(ReturnSetInfo *result, Row row, uint64 checksum)
{
	set_checksum(&row, checksum);
	set_column(&row, SUM_VERSION, Int32GetDatum(PG_VERSION_NUM / 10000));
	tuplestore_putvalues(result->setResult, result->setDesc, row.values, row.nulls);
}

/*
 * Adds a result row with the checksum of each bucket of catalog objects (those with the same OID
 * modulo RAFT_CATALOG_BUCKETS), and one row with the checksum of all catalogs.
 */
static void
put_catalogs(ReturnSetInfo *result, const State *state)
{
	uint64	   *sums;
	uint64		total = 0;

	raft_injection_point("catalogs");
	sums = raft_checksums_of_buckets();
	for (int bucket = 0; bucket < RAFT_CATALOG_BUCKETS; bucket++)
	{
		Row			row = begin_row(state, "bucket");

		set_column(&row, SUM_BUCKET, Int32GetDatum(bucket));
		put_catalog_checksum(result, row, sums[bucket]);
		total += sums[bucket];
	}
	put_catalog_checksum(result, begin_row(state, "catalogs"), total);
}

/*
 * Adds a result row with the checksum of each catalog object whose OID modulo RAFT_CATALOG_BUCKETS
 * is in the bit mask "buckets".
 */
static void
put_objects(ReturnSetInfo *result, const State *state, uint64 buckets)
{
	foreach_ptr(const RaftObjectChecksum, object, raft_checksums_of_objects(buckets))
		put_catalog_checksum(result, begin_row(state, object->name), object->value);
}

/*
 * Executes a query that returns names of objects and their descriptions, and adds a result row
 * with a hash of each description.
 */
static void
put_described(ReturnSetInfo *result, const State *state, const char *text)
{
	run_query(text);
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		Row			row = begin_row(state, text_value(i, 1));
		char	   *description = text_value(i, 2);

		set_checksum(&row, hash_bytes_extended((unsigned char *) description,
											   (int) strlen(description), 0));
		tuplestore_putvalues(result->setResult, result->setDesc, row.values, row.nulls);
	}
}

/*
 * Checks each valid index, and adds a result row for it; for those of catalogs and TOAST tables only
 * if there is a problem.  This ends the historic read, since amcheck needs an index as it is now.
 * The functions of an index may use SPI, which restores our SPI_tuptable afterwards.
 */
static void
put_indexes(ReturnSetInfo *result, const State *state)
{
	if (!raft_has_library(RAFT_AMCHECK))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_FILE),
				 errmsg("cannot check indexes, because the module amcheck is not installed"),
				 errhint("Install PostgreSQL's contrib modules on each server.")));
	run_query(INDEXES);
	raft_historic_end();
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		Row			row = begin_row(state, text_value(i, 1));
		ErrorData  *error = &(ErrorData) {
			.message = psprintf("amcheck cannot find missing rows in an index of access method %s",
								text_value(i, 3))
		};
		bool		is_corrupt;

		if (strcmp(text_value(i, 3), "btree") == 0 &&
			(!raft_index_check(atooid(text_value(i, 2)), &error) ||
			 (error == NULL && text_value(i, 4)[0] == 'f')))
			continue;
		is_corrupt = error != NULL && (error->sqlerrcode == ERRCODE_DATA_CORRUPTED ||
									   error->sqlerrcode == ERRCODE_INDEX_CORRUPTED);
		if (error == NULL || is_corrupt)
			set_column(&row, SUM_INTACT, BoolGetDatum(!is_corrupt));
		if (error != NULL)
			set_column(&row, SUM_PROBLEM, CStringGetTextDatum(error->message));

		/* amcheck names a damaged row only by its TID, but an index's function can say anything. */
		if (error != NULL && !is_corrupt && raft_error_may_quote_rows(error->sqlerrcode))
			set_column(&row, SUM_ROWS, Int64GetDatum(1));
		tuplestore_putvalues(result->setResult, result->setDesc, row.values, row.nulls);
	}
}

/* Adds the checksums of everything that the group replicates. */
static void
put_everything(ReturnSetInfo *result, RaftGroup *group, const State *state)
{
	if (state->has_group_oids)
		put_catalogs(result, state);
	put_sequences(result, group, state);
	put_described(result, state, ROLES);
	put_described(result, state, LARGE_OBJECTS);
	put_described(result, state, OWN_TABLE(RAFT_SCHEMA ".settings"));
	put_described(result, state, OWN_TABLE(RAFT_SCHEMA ".databases"));
	put_described(result, state, OWN_TABLE(RAFT_SCHEMA ".origins"));
	put_described(result, state, OWN_TABLE(RAFT_SCHEMA ".failover_slots"));
	put_described(result, state, OWN_TABLE(RAFT_SCHEMA ".in_doubt"));
	foreach_ptr(Named, table, find_relations(TABLES))
		put_rows(result, state, table);
}

/*
 * Takes an MVCC snapshot while the applier pauses at the log entry of raft_verify(), lets the
 * applier continue, and then adds this node's checksums to the result.
 */
void
raft_own_checksums(ReturnSetInfo *result, RaftTerm term, int timeout_ms, uint64 buckets)
{
	RaftGroup  *group = raft_group_require();
	State		state = {0};

	raft_allow_subtransactions();
	SPI_connect();
	PG_TRY();
	{
		take_snapshot(group, term, raft_deadline_in(timeout_ms), &state);
	}
	PG_FINALLY();
	{
		raft_pause_end();
	}
	PG_END_TRY();

	/*
	 * The applier no longer waits for us, so from now on we can wait for locks as long as the
	 * caller's timeout allows.  The setting is restored when the SQL function returns.
	 */
	raft_set_temporarily("lock_timeout", psprintf("%d", Max(timeout_ms, 0)));
	state.has_group_oids = raft_upgraded_at() == 0;
	if (buckets == 0)
		put_everything(result, group, &state);
	else if ((int64) buckets == RAFT_CHECK_INDEXES)
		put_indexes(result, &state);
	else if (state.has_group_oids)
		put_objects(result, &state, buckets);
	PopActiveSnapshot();
	raft_historic_end();
	SPI_finish();
}
