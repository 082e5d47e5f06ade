/*-------------------------------------------------------------------------
 *
 * source.c
 *	  Takes a snapshot of the state on the source.
 *
 * See serving.c for the other side.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "replication/snapshot/contents.h"
#include "replication/snapshot/missing.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/snapshot.h"
#include "replication/snapshot/source.h"
#include "replication/snapshot/spool.h"
#include "server/catalog/applied.h"
#include "server/catalog/node.h"
#include "server/catalog/skips.h"
#include "util/injection_point.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"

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

static void
read_position(RaftInstalled *installed, RaftApplied *applied)
{
	PGresult   *row = raft_remote_query(
		"SELECT index, term, clock, failures, apply_function, configuration_index,"
		" configuration, source_term, ahead, next_xid FROM " RAFT_SCHEMA ".snapshot_position()");
	size_t		size;

	applied->index = installed->index = raft_remote_number(row, 0, 0);
	applied->term = installed->term = raft_remote_number(row, 0, 1);
	applied->clock = installed->clock = raft_remote_number(row, 0, 2);
	applied->ahead = raft_remote_number(row, 0, 8);
	applied->next_xid = raft_remote_number(row, 0, 9);
	applied->xid_epochs = 0;	/* this node keeps its own */
	applied->failures = raft_remote_number(row, 0, 3);
	applied->function = raft_remote_value(row, 0, 4);
	installed->configuration.index = raft_remote_number(row, 0, 5);
	installed->configuration.data = PQunescapeBytea((unsigned char *) raft_remote_value(row, 0, 6),
													&size);
	installed->configuration.size = (uint32) size;
	installed->source_term = raft_remote_number(row, 0, 7);
	PQclear(row);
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

RaftSourceState *
raft_source_take(RaftGroup *group, const RaftGroupMember *source, RaftIndex least, bool redefine)
{
	RaftSourceState *state = palloc0(sizeof(RaftSourceState));

	await_offer(group, least);
	state->installed.source = source->name;

	/* if DDL keeps a table locked, say so before we give up on a silent source */
	PQclear(raft_remote_query(psprintf("BEGIN READ ONLY; SET LOCAL lock_timeout = %d",
									   raft_snapshot_timeout_ms / 10 * 9)));
	read_position(&state->installed, &state->applied);
	raft_spool_open(group, source, state->applied.index);
	state->items = raft_contents_read();
	raft_injection_point("snapshot_begun");
	read_catalog(source, state, redefine);
	return state;
}

void
raft_source_release(void)
{
	if (raft_remote_in_transaction())
		PQclear(raft_remote_query("ROLLBACK"));
}
