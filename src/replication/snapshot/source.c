/*-------------------------------------------------------------------------
 *
 * source.c
 *	  Takes a snapshot of the state on the source.
 *
 * See serving.c and ddl_lock.c for the other side.  We never wait for a lock there while DDL waits
 * for us: we give everything up and start over.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/transam.h"
#include "access/xact.h"
#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "replication/snapshot/contents.h"
#include "replication/snapshot/missing.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/snapshot.h"
#include "replication/snapshot/source.h"
#include "replication/snapshot/spool.h"
#include "server/catalog/defined.h"
#include "server/catalog/node.h"
#include "server/catalog/skips.h"
#include "storage/latch.h"
#include "util/injection_point.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/resowner.h"

/* How long an attempt lets running DDL finish, and the pause after it; doubled each time. */
#define FIRST_PATIENCE_MS	100
#define MAX_PATIENCE_MS		3200

/* Returns when the source's state is not older than ours. */
static void
await_offer(RaftGroup *group, RaftIndex applied)
{
	Datum		group_id = DirectFunctionCall1(uuid_out, PointerGetDatum(group->group_id));
	char	   *query;

	query = psprintf("SELECT %s.offer_snapshot(%d, %d, %s, %s, %llu, %d)", RAFT_SCHEMA,
					 RAFT_SNAPSHOT_FORMAT, RAFT_SNAPSHOT_FORMAT,
					 quote_literal_cstr(DatumGetCString(group_id)),
					 quote_literal_cstr(group->node_name), (unsigned long long) applied,
					 raft_snapshot_timeout_ms / 2);
	PQclear(raft_remote_query(query));
}

/* Returns the tables, for LOCK TABLE. */
static char *
table_list(List *items)
{
	StringInfoData list;
	ListCell   *cell;

	initStringInfo(&list);
	appendStringInfoString(&list, RAFT_SCHEMA ".applied, " RAFT_SCHEMA ".configuration");
	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);

		if (raft_item_is_table(item))
			appendStringInfo(&list, ", ONLY %s", item->qualified);
	}
	return list.data;
}

/* Returns an expression for the array of the tables and materialized views. */
static char *
relation_array(List *items)
{
	StringInfoData list;
	ListCell   *cell;

	initStringInfo(&list);
	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);

		if (item->kind != RAFT_ITEM_SEQUENCE)
			appendStringInfo(&list, "%s%s", list.len > 0 ? ", " : "",
							 quote_literal_cstr(item->qualified));
	}
	return psprintf("ARRAY[%s]::regclass[]", list.data);
}

static void
lock_tables(List *items)
{
	PQclear(raft_remote_query(psprintf(
		"LOCK TABLE %s IN ACCESS SHARE MODE NOWAIT; SELECT %s.protect_rows(t) FROM unnest(%s) t",
		table_list(items), RAFT_SCHEMA, relation_array(items))));
}

static void
read_position(RaftInstalled *installed, RaftApplied *applied)
{
	PGresult   *row = raft_remote_query(
		"SELECT index, term, clock, failures, apply_function, configuration_index,"
		" configuration, source_term FROM " RAFT_SCHEMA ".snapshot_position()");
	size_t		size;

	applied->index = installed->index = raft_remote_number(row, 0, 0);
	applied->term = installed->term = raft_remote_number(row, 0, 1);
	applied->clock = installed->clock = raft_remote_number(row, 0, 2);
	applied->failures = raft_remote_number(row, 0, 3);
	applied->function = raft_remote_value(row, 0, 4);
	installed->configuration.index = raft_remote_number(row, 0, 5);
	installed->configuration.data = PQunescapeBytea((unsigned char *) raft_remote_value(row, 0, 6),
													&size);
	installed->configuration.size = (uint32) size;
	installed->source_term = raft_remote_number(row, 0, 7);
	PQclear(row);
}

/*
 * Takes the MVCC snapshot, and gets its position.  Lock the tables first: an older MVCC snapshot
 * sees no rows in a table that is truncated or rewritten later.
 */
static void
take_snapshot(RaftSourceState *state)
{
	List	   *locked = raft_contents_read();

	PQclear(raft_remote_query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"));
	lock_tables(locked);
	read_position(&state->installed, &state->applied);
	state->items = raft_contents_read();
	if (!raft_contents_equal(state->items, locked))
		ereport(ERROR,
				(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
				 errmsg("set of replicated tables changed while they were being locked")));
}

/* Has this node executed an entry that the source has skipped?  It may contain any DDL. */
static bool
has_executed_skipped(void)
{
	RaftApplied applied;
	PGresult   *rows;
	bool		found = false;

	raft_applied_read(&applied);
	rows = raft_remote_query(psprintf("SELECT index FROM %s.skips WHERE index <= %llu",
									  RAFT_SCHEMA, (unsigned long long) applied.index));
	for (int i = 0; i < PQntuples(rows) && !found; i++)
		found = !raft_skips_contain(raft_remote_number(rows, i, 0));
	PQclear(rows);
	return found;
}

/* Has the source executed other DDL than this node?  Ours may be newer, if the group skipped it. */
static bool
definitions_differ(void)
{
	return raft_remote_is_true(psprintf("SELECT coalesce(max(index), 0) <> %llu FROM %s.defined",
										(unsigned long long) raft_defined_read(), RAFT_SCHEMA));
}

static char *
read_apply_function(const char *name)
{
	PGresult   *row = raft_remote_query(psprintf("SELECT %s.define_function(to_regprocedure(%s))",
												 RAFT_SCHEMA, quote_literal_cstr(name)));
	char	   *definition = raft_remote_value(row, 0, 0);

	PQclear(row);
	return definition;
}

/* Reads all that the source finds by its current catalog, and not by the MVCC snapshot. */
static void
read_catalog(const RaftGroupMember *source, RaftSourceState *state, bool redefine)
{
	bool		is_database = raft_replicates_database();

	redefine = is_database && (redefine || definitions_differ() || has_executed_skipped());
	state->is_alike = raft_contents_compare(state->items, redefine);
	if (!state->is_alike)
		raft_missing_read(source, state->items, &state->definitions);
	if (state->applied.function != NULL && !is_database)
		state->function = read_apply_function(state->applied.function);
	state->grants = raft_grants_read(is_database || state->definitions.is_whole);
}

/* Values of regclass and the like are sent as names, which any DDL might change. */
static bool
rows_contain_names(List *items)
{
	return raft_remote_is_true(psprintf(
		"WITH RECURSIVE used(type) AS ("
		" SELECT reltype FROM pg_class WHERE oid = ANY (%s)"
		" UNION SELECT i.type FROM used u JOIN pg_type t ON t.oid = u.type, LATERAL ("
		"  VALUES (t.typelem), (t.typbasetype)"
		"  UNION ALL SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid"
		"  UNION ALL SELECT rngsubtype FROM pg_range WHERE t.oid IN (rngtypid, rngmultitypid))"
		" i(type)) SELECT EXISTS (SELECT FROM used u JOIN pg_type t ON t.oid = u.type"
		"  WHERE t.oid < %d AND t.typname ~ '^reg')", relation_array(items),
		FirstNormalObjectId));
}

static RaftSourceState *
read_state(const RaftGroupMember *source, bool redefine, int patience_ms)
{
	RaftSourceState *state = palloc0(sizeof(RaftSourceState));

	state->installed.source = source->name;
	PQclear(raft_remote_query(psprintf("SELECT %s.suspend_ddl(%d); SET lock_timeout = 1",
									   RAFT_SCHEMA, patience_ms)));
	take_snapshot(state);
	raft_injection_point("snapshot_locked");
	read_catalog(source, state, redefine);
	if (!rows_contain_names(state->items))
		PQclear(raft_remote_query("SELECT " RAFT_SCHEMA ".resume_ddl()"));
	PQclear(raft_remote_query("SET lock_timeout = 0"));
	return state;
}

/* Returns NULL if a lock was in the way, and there is time for another attempt. */
static RaftSourceState *
try_read_state(const RaftGroupMember *source, bool redefine, int patience_ms, RaftTime deadline)
{
	ResourceOwner owner = CurrentResourceOwner;
	MemoryContext context = CurrentMemoryContext;
	RaftSourceState *volatile state = NULL;

	BeginInternalSubTransaction(NULL);
	PG_TRY();
	{
		state = read_state(source, redefine, patience_ms);
		ReleaseCurrentSubTransaction();
	}
	PG_CATCH();
	{
		if (geterrcode() != ERRCODE_LOCK_NOT_AVAILABLE || raft_remaining_ms(deadline) == 0)
			PG_RE_THROW();
		MemoryContextSwitchTo(context);
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(context);
	CurrentResourceOwner = owner;
	return state;
}

/* The node worker sets our latch whenever entries are committed. */
static void
pause_for(int ms)
{
	RaftTime	end = raft_deadline_in(ms);

	while (raft_now() < end)
	{
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
						 raft_remaining_ms(end), raft_wait_event_new("RaftSnapshotSource"));
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
}

RaftSourceState *
raft_source_take(RaftGroup *group, const RaftGroupMember *source, RaftIndex least, bool redefine)
{
	int			patience_ms = FIRST_PATIENCE_MS;
	RaftTime	deadline;
	RaftSourceState *state;

	await_offer(group, least);
	deadline = raft_deadline_in(raft_snapshot_timeout_ms / 2);
	while ((state = try_read_state(source, redefine, patience_ms, deadline)) == NULL)
	{
		raft_source_release();
		raft_injection_point("snapshot_yielded");
		pause_for(patience_ms);
		patience_ms = Min(patience_ms * 2, MAX_PATIENCE_MS);
	}
	raft_spool_open(group, source, state->applied.index);
	return state;
}

/* An abort also releases the locks of raft.suspend_ddl(). */
void
raft_source_release(void)
{
	if (raft_remote_in_transaction())
		PQclear(raft_remote_query("ROLLBACK"));
}
