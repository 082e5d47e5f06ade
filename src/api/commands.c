/*-------------------------------------------------------------------------
 *
 * commands.c
 *	  The SQL-callable functions that propose, skip and wait for commands.
 *
 * The work is done in src/command/propose.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/detoast.h"
#include "api/arguments.h"
#include "api/row.h"
#include "command/propose/commands.h"
#include "miscadmin.h"
#include "replication/catalog/portability.h"
#include "replication/roles/cross_group.h"
#include "session/preconditions.h"
#include "session/read_only.h"

RAFT_SQL_FUNCTION(raft_sql_finish_cross_group_change);
RAFT_SQL_FUNCTION(raft_sql_propose);
RAFT_SQL_FUNCTION(raft_sql_propose_async);
RAFT_SQL_FUNCTION(raft_sql_resolve_request);
RAFT_SQL_FUNCTION(raft_sql_set_apply);
RAFT_SQL_FUNCTION(raft_sql_set_apply_by_name);
RAFT_SQL_FUNCTION(raft_sql_add_command_table);
RAFT_SQL_FUNCTION(raft_sql_remove_command_table);
RAFT_SQL_FUNCTION(raft_sql_skip);
RAFT_SQL_FUNCTION(raft_sql_skip_undone);
RAFT_SQL_FUNCTION(raft_sql_wait);
RAFT_SQL_FUNCTION(raft_sql_barrier);

/* --- commands --- */

/* Returns the first argument, a command of type bytea or text, detoasted. */
static struct varlena *
command_arg(FunctionCallInfo fcinfo)
{
	check_first_arg(fcinfo, "command");

	/* Check the size first, to avoid detoasting a huge value. */
	raft_check_command_size(toast_raw_datum_size(PG_GETARG_DATUM(0)) - VARHDRSZ);
	return PG_DETOAST_DATUM_PACKED(PG_GETARG_DATUM(0));
}

/* raft_propose(command, timeout, request_id) returns the command's index once it is applied. */
Datum
raft_sql_propose(PG_FUNCTION_ARGS)
{
	struct varlena *command = command_arg(fcinfo);
	RaftNewEntry entry = raft_command_entry(command, PG_ARGISNULL(2) ? NULL : PG_GETARG_UUID_P(2));

	PG_RETURN_INT64((int64) raft_propose_applied("raft_propose()", entry, timeout_arg(fcinfo, 1)));
}

/*
 * raft_propose_async(command, request_id) returns the new entry's index and term, and is_leader.
 * If this node does not lead, the first two are null.
 */
Datum
raft_sql_propose_async(PG_FUNCTION_ARGS)
{
	struct varlena *command = command_arg(fcinfo);
	RaftNewEntry entry = raft_command_entry(command, PG_ARGISNULL(1) ? NULL : PG_GETARG_UUID_P(1));
	RaftProposalResult result = raft_propose_async(entry);
	bool		is_placed = result.outcome == RAFT_OUTCOME_PLACED;
	Row			row = {0};

	add(&row, Int64GetDatum((int64) result.index), !is_placed);
	add(&row, Int64GetDatum((int64) result.term), !is_placed);
	add(&row, BoolGetDatum(is_placed), false);
	RETURN_ROW(row);
}

/*
 * raft_resolve_request(request_id, timeout) returns "committed" or "aborted" for the command or
 * transaction with this request id, and null for a null id.
 */
Datum
raft_sql_resolve_request(PG_FUNCTION_ARGS)
{
	long		timeout_ms = timeout_arg(fcinfo, 1);

	if (PG_ARGISNULL(0))
		PG_RETURN_NULL();
	return CStringGetTextDatum(raft_resolve_request(PG_GETARG_UUID_P(0), timeout_ms) ?
							   "committed" : "aborted");
}

/* --- the apply function and its tables --- */

/*
 * Proposes an entry whose payload is the name of a function or table, with the timeout in the
 * second SQL argument.  "function" names the calling SQL function, for error messages.  Returns the
 * entry's index once this node has applied it.
 */
static Datum
propose_name(FunctionCallInfo fcinfo, const char *function, uint8 kind, const char *name)
{
	RaftNewEntry entry = {kind, name, strlen(name)};

	if (kind == RAFT_ENTRY_SET_APPLY && raft_my_group() != NULL)
		raft_portability_check_function(name);
	PG_RETURN_INT64((int64) raft_propose_applied(function, entry, timeout_arg(fcinfo, 1)));
}

/*
 * raft_set_apply(function, timeout) chooses the apply function, given by its OID.  Null removes the
 * apply function, which the entry expresses by an empty name.
 */
Datum
raft_sql_set_apply(PG_FUNCTION_ARGS)
{
	return propose_name(fcinfo, "raft_set_apply()", RAFT_ENTRY_SET_APPLY,
						PG_ARGISNULL(0) ? "" : raft_apply_function_name(PG_GETARG_OID(0)));
}

/* This variant of raft_set_apply() takes the apply function's name as text. */
Datum
raft_sql_set_apply_by_name(PG_FUNCTION_ARGS)
{
	char	   *name = text_arg(fcinfo, 0);

	return propose_name(fcinfo, "raft_set_apply()", RAFT_ENTRY_SET_APPLY,
						name == NULL ? "" : raft_apply_function_name(raft_lookup_apply_function(name)));
}

/* raft_add_command_table(table, timeout) allows commands to write a table. */
Datum
raft_sql_add_command_table(PG_FUNCTION_ARGS)
{
	check_first_arg(fcinfo, "table");
	return propose_name(fcinfo, "raft_add_command_table()", RAFT_ENTRY_ADD_TABLE,
						raft_added_table_name(PG_GETARG_OID(0)));
}

/* raft_remove_command_table(table, timeout) undoes raft_add_command_table(). */
Datum
raft_sql_remove_command_table(PG_FUNCTION_ARGS)
{
	check_first_arg(fcinfo, "table");
	return propose_name(fcinfo, "raft_remove_command_table()", RAFT_ENTRY_REMOVE_TABLE,
						raft_removed_table_name(PG_GETARG_TEXT_PP(0)));
}

/* --- skipping and waiting --- */

/* Returns the first argument as a log index.  Raises an ERROR if it is null or not positive. */
static RaftIndex
index_arg(FunctionCallInfo fcinfo)
{
	check_first_arg(fcinfo, "index");
	if (PG_GETARG_INT64(0) <= 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("index must be positive")));
	return (RaftIndex) PG_GETARG_INT64(0);
}

/* raft_skip(index, force, timeout) has the group skip an entry that cannot be applied. */
Datum
raft_sql_skip(PG_FUNCTION_ARGS)
{
	RaftIndex	index;

	raft_check_superuser("raft_skip()");
	index = index_arg(fcinfo);
	PG_RETURN_INT64((int64) raft_skip(index, bool_arg(fcinfo, 1), timeout_arg(fcinfo, 2)));
}

/*
 * raft_skip_undone(index) records that an administrator has undone, by hand, a command that this
 * node had executed before the group skipped it.  The applier can then continue.
 */
Datum
raft_sql_skip_undone(PG_FUNCTION_ARGS)
{
	RaftIndex	index;

	raft_check_superuser("raft_skip_undone()");
	index = index_arg(fcinfo);
	raft_prevent_if_read_only("raft_skip_undone()");
	raft_skip_undone(index);
	PG_RETURN_VOID();
}

/*
 * raft_wait(index, term, timeout) waits until this node has applied the entry at this index.  It
 * returns false after the timeout, and raises an ERROR if a term is given and the entry has
 * another one.
 */
Datum
raft_sql_wait(PG_FUNCTION_ARGS)
{
	RaftTerm	term = PG_ARGISNULL(1) ? 0 : (RaftTerm) PG_GETARG_INT64(1);
	RaftIndex	index;

	if (PG_ARGISNULL(0))
		PG_RETURN_NULL();
	index = index_arg(fcinfo);
	PG_RETURN_BOOL(raft_wait_applied(index, PG_ARGISNULL(1) ? NULL : &term, timeout_arg(fcinfo, 2)));
}

/* raft_barrier(timeout) waits until this node has applied all that the group has committed. */
Datum
raft_sql_barrier(PG_FUNCTION_ARGS)
{
	PG_RETURN_INT64((int64) raft_barrier(timeout_arg(fcinfo, 0)));
}

/*
 * raft.finish_cross_group_change() commits or discards the changes in table raft.cross_group_changes.  Those are
 * changes of roles or of a database that one group commits and another one replicates.
 */
Datum
raft_sql_finish_cross_group_change(PG_FUNCTION_ARGS)
{
	(void) raft_require_proposer("raft.finish_cross_group_change()");
	raft_cross_group_finish(MyDatabaseId, PG_GETARG_UUID_P(0)->data, PG_GETARG_BOOL(1));
	PG_RETURN_VOID();
}
