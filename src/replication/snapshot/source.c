/*-------------------------------------------------------------------------
 *
 * source.c
 *	  The queries with which the snapshot worker begins and ends a read-only transaction on the
 *	  source of a Raft snapshot, and fetches the source's log index and roles.
 *
 * The SQL functions that we call on the source are in serving.c.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/source.h"

#include "libpq/crypt.h"
#include "replication/order/applied_index.h"
#include "replication/roles/describe.h"
#include "replication/roles/member_roles.h"
#include "replication/roles/roles.h"
#include "replication/snapshot/items.h"
#include "replication/snapshot/source_connection.h"
#include "replication/snapshot/snapshot.h"
#include "server/tables/skips.h"
#include "util/architecture.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"

/*
 * Asks the source for a snapshot by calling raft.offer_snapshot(), which returns when the source
 * has applied the log up to index "applied".  Raises the source's error if it refuses, or has not
 * got that far within half of raft_pg.snapshot_timeout.
 */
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

/*
 * The columns that describe an entry of the source's log.  parse_base() expects them at the
 * beginning of a result row, in this order.
 */
#define BASE_COLUMNS	"index, term, clock, configuration_index, configuration, source_term"

/*
 * Fills *installed from a row that begins with BASE_COLUMNS.  installed->source_term is only
 * ever raised, because this function may be called twice for one Raft snapshot.
 */
static void
parse_base(PGresult *row, RaftInstalled *installed)
{
	size_t		size;

	installed->index = raft_remote_number(row, 0, 0);
	installed->term = raft_remote_number(row, 0, 1);
	installed->clock = raft_remote_number(row, 0, 2);
	installed->configuration.index = raft_remote_number(row, 0, 3);
	installed->configuration.data = PQunescapeBytea((unsigned char *) raft_remote_value(row, 0, 4),
													&size);
	installed->configuration.size = (uint32) size;
	installed->source_term = Max(installed->source_term, raft_remote_number(row, 0, 5));
}

/*
 * Calls raft.begin_snapshot(), which fixes the MVCC snapshot on the source, and stores the
 * result in *installed and *applied.  Also advances our OID counter to the source's.
 */
static void
begin_snapshot(RaftInstalled *installed, RaftApplied *applied)
{
	PGresult   *row = raft_remote_query("SELECT " BASE_COLUMNS ", failures, apply_function,"
										" ahead, next_xid, next_oid, oldest_chunk"
										" FROM " RAFT_SCHEMA ".begin_snapshot()");

	parse_base(row, installed);
	*applied = (RaftApplied) {
		.index = installed->index,.term = installed->term,.clock = installed->clock,
		.failures = raft_remote_number(row, 0, 6),.function = raft_remote_value(row, 0, 7),
		.ahead = raft_remote_number(row, 0, 8),.next_xid = raft_remote_number(row, 0, 9),
		.oldest_chunk = raft_remote_number(row, 0, 11)
	};
	raft_advance_next_oid((Oid) raft_remote_number(row, 0, 10));
	PQclear(row);
}

void
raft_source_log_base(RaftGroup *group, RaftIndex index, RaftInstalled *installed)
{
	Datum		group_id = DirectFunctionCall1(uuid_out, PointerGetDatum(group->group_id));
	char	   *query = psprintf("SELECT " BASE_COLUMNS " FROM %s.log_base(%s, %llu)",
								 RAFT_SCHEMA, quote_literal_cstr(DatumGetCString(group_id)),
								 (unsigned long long) index);
	PGresult   *row = raft_remote_query(query);

	parse_base(row, installed);
	PQclear(row);
}

/*
 * Returns true if the source has skipped an entry, by raft_skip(), that this node may have
 * executed: the entry is not after index "applied", the last that may have taken effect here, and
 * is not in this node's raft.skips.  If that entry contained DDL, the two nodes' catalogs differ.
 */
static bool
has_executed_skipped(RaftIndex applied)
{
	PGresult   *rows;
	bool		found = false;

	rows = raft_remote_query(psprintf("SELECT index FROM %s.skips WHERE index <= %llu",
									  RAFT_SCHEMA, (unsigned long long) applied));
	for (int i = 0; i < PQntuples(rows) && !found; i++)
		found = !raft_skips_contain(raft_remote_number(rows, i, 0));
	PQclear(rows);
	return found;
}

/*
 * Raises an error unless this node has applied exactly the same DDL as the source.  That is
 * required if the source has another major version, because its catalog rows cannot be copied.  The
 * check fails if this node has applied nothing yet, if its last entry with DDL is not the source's,
 * or if it has executed an entry that the source has skipped with raft_skip(), since that entry may
 * have contained DDL.
 */
static void
check_same_definitions(const RaftGroupMember *source)
{
	PGresult   *row =
		raft_remote_query("SELECT coalesce(max(index), 0) FROM " RAFT_SCHEMA ".defined");
	RaftApplied applied;
	RaftIndex	last;

	(void) raft_applied_index_read(&applied, &last);
	if (applied.index == 0 || raft_remote_number(row, 0, 0) != raft_defined_read() ||
		has_executed_skipped(last))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot copy the definitions of node \"%s\", which has another major version of PostgreSQL",
						source->name),
				 applied.index == 0 ? errdetail("This node has no state of the group yet.") :
				 errdetail("This node has not applied the same DDL."),
				 errhint("Take the snapshot from a member with this major version.  A member gets a newer one by pg_upgrade.")));
	PQclear(row);
}

uint32
raft_source_architecture(void)
{
	PGresult   *row = raft_remote_query(RAFT_ARCHITECTURE_QUERY);
	uint32		architecture = raft_architecture_id(raft_remote_value(row, 0, 0));

	PQclear(row);
	return architecture;
}

uint64
raft_source_next_xid(uint64 *horizon)
{
	/* SQL version 1.0 has no such column. */
	PGresult   *row = raft_remote_query("SELECT next_xid, coalesce(pg_catalog.to_jsonb(a) OPERATOR"
										"(pg_catalog.->>) 'xid_horizon', '0')"
										" FROM " RAFT_SCHEMA ".applied a");
	uint64		next = raft_remote_number(row, 0, 0);

	*horizon = raft_remote_number(row, 0, 1);
	PQclear(row);
	return next;
}

RaftSourceState *
raft_source_take(RaftGroup *group, const RaftGroupMember *source, RaftIndex least)
{
	RaftSourceState *state = palloc0(sizeof(RaftSourceState));

	await_offer(group, least);
	state->installed.source = source->name;

	/*
	 * Begin the transaction on the source, with a lock_timeout below raft_pg.snapshot_timeout.  If
	 * DDL on the source keeps a table locked, we then get an error that says so, rather than one
	 * about a silent source.
	 */
	PQclear(raft_remote_query(psprintf("BEGIN READ ONLY; SET LOCAL lock_timeout = %d",
									   raft_snapshot_timeout_ms / 4 * 3)));
	begin_snapshot(&state->installed, &state->applied);
	state->configuration = state->installed.configuration;
	if (state->applied.oldest_chunk != 0)
		raft_source_log_base(group, state->applied.oldest_chunk - 1, &state->installed);
	state->has_catalogs = raft_remote_has_same_version();
	if (!state->has_catalogs)
		check_same_definitions(source);
	state->items = raft_contents_read(state->has_catalogs);
	raft_injection_point("snapshot_begun");
	if (!state->has_catalogs)
		raft_contents_match(state->items);
	return state;
}

void
raft_source_release(void)
{
	PQclear(raft_remote_query("ROLLBACK"));
}

/* --- roles --- */

/*
 * Returns true if the members' login role can safely be given the password that it has on the
 * source, without locking the other members out of this node.  We judge that by our own connection
 * to the source: it must have logged in as that role, and either have needed no password, or have
 * used a password that is valid for the role on this server, too.
 */
static bool
has_same_password(void)
{
	const char *name = raft_own_member_role();
	Oid			role = name == NULL ? InvalidOid : get_role_oid(name, true);
	const char *user;
	const char *password = raft_remote_password(&user);
	const char *detail;

	if (!OidIsValid(role) || strcmp(user, name) != 0)
		return false;
	return password == NULL ||
		plain_crypt_verify(name, raft_record_value(raft_describe_role_briefly(role, NULL),
												   RAFT_RECORD_PASSWORD, ""),
						   password, &detail) == STATUS_OK;
}

List *
raft_source_copy_roles(bool is_first)
{
	PGresult   *row = raft_remote_query("SELECT " RAFT_SCHEMA ".snapshot_roles()");
	size_t		size;
	unsigned char *bytes = PQunescapeBytea((unsigned char *) PQgetvalue(row, 0, 0), &size);
	List	   *records;

	if (bytes == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OUT_OF_MEMORY),
				 errmsg("out of memory")));
	records = raft_records_decode(memcpy(palloc(size), bytes, size), size);
	PQfreemem(bytes);
	PQclear(row);
	raft_roles_install(records, has_same_password(), is_first);
	return records;
}
