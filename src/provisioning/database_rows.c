/*-------------------------------------------------------------------------
 *
 * database_rows.c
 *	  Decides and writes the states of the rows of raft.databases.
 *
 * The leader's reconciler worker is the only writer of that table, except for new names (renames.c).  A row
 * moves through these states:
 *
 *	creating	the other servers join the database's group, and nobody admits clients
 *	ready		a majority of the servers votes in that group
 *	dropping	the servers drop the database, and its name is still taken
 *	dropped		too few servers still run a node of the database to elect a leader
 *
 * A row that is "creating" becomes "dropped" unless its statement is still running on the leader.  Rows are
 * never deleted, since a server may return at any time: a database that has had a node is dropped only if a
 * row with its id says so.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/table.h"
#include "membership/remote.h"
#include "provisioning/database_rows.h"
#include "replication/commit/fence.h"
#include "replication/writeset/uncaptured_writes.h"
#include "server/group/shared.h"
#include "server/group/workers.h"
#include "server/instance/node_label.h"
#include "server/net/inbox.h"
#include "server/tables/table.h"
#include "session/termination.h"
#include "util/assert.h"
#include "util/injection_point.h"
#include "utils/builtins.h"
#include "utils/rel.h"

RaftDatabaseState
raft_row_state_of_name(const RaftReconcilerPass *pass, const char *name)
{
	foreach_ptr(RaftDatabase, other, pass->databases)
	{
		if (other->row != RAFT_DATABASE_NONE && other->row != RAFT_DATABASE_DROPPED &&
			strcmp(other->row_name, name) == 0)
			return other->row;
	}
	return RAFT_DATABASE_NONE;
}

bool
raft_statement_is_waiting(const RaftDatabase *database, RaftDatabaseState state)
{
	return database->is_requested && database->label == state;
}

/* Asserts that a database's row may pass from its present state to "state". */
static void
assert_transition(const RaftReconcilerPass *pass, const RaftDatabase *database, RaftDatabaseState state)
{
	raft_assert(pass->leading_term != 0 && database->id != 0 && database->row != RAFT_DATABASE_DROPPED);
	if (database->row == RAFT_DATABASE_NONE)
	{
		raft_assert(OidIsValid(database->oid) && raft_row_state_of_name(pass, database->name) == RAFT_DATABASE_NONE);

		/*
		 * A database whose row is "creating" can be dropped without DROP DATABASE, so no client
		 * may have written to it yet.
		 */
		raft_assert(state == RAFT_DATABASE_READY ||
					(state == RAFT_DATABASE_CREATING && raft_statement_is_waiting(database, state)));
	}
	else if (database->row == RAFT_DATABASE_READY)
		raft_assert(state == RAFT_DATABASE_DROPPING && raft_statement_is_waiting(database, state));
	else if (database->is_inherited)
		raft_assert(state == (database->has_node ? RAFT_DATABASE_READY : RAFT_DATABASE_DROPPED));
	else if (database->row == RAFT_DATABASE_DROPPING)
		raft_assert(state == RAFT_DATABASE_DROPPED && !OidIsValid(database->oid));
	else
		raft_assert(state == RAFT_DATABASE_DROPPED ||
					(state == RAFT_DATABASE_READY && database->members.is_safe));
}

/* Returns the state in a tuple of raft.databases, or RAFT_DATABASE_NONE for NULL. */
static RaftDatabaseState
stored_state(Relation table, HeapTuple row)
{
	Datum		values[RAFT_TABLE_MAX_COLUMNS];
	bool		nulls[RAFT_TABLE_MAX_COLUMNS];

	if (row == NULL)
		return RAFT_DATABASE_NONE;
	raft_table_deform(&raft_databases_table, table, row, values, nulls);
	return raft_database_state(TextDatumGetCString(values[RAFT_DATABASES_STATE]));
}

void
raft_write_database_row(const RaftReconcilerPass *pass, const RaftDatabase *database, RaftDatabaseState state)
{
	Relation	table = raft_table_open(&raft_databases_table, RowExclusiveLock);
	HeapTuple	old = raft_table_search(&raft_databases_table, table, RAFT_DATABASES_ID, database->id);
	bool		nulls[RAFT_DATABASES_COLUMNS] = {false};
	Datum		values[RAFT_DATABASES_COLUMNS] = {
		Int64GetDatum(database->id), CStringGetTextDatum(database->name),
		CStringGetTextDatum(raft_database_states[state]),
		Int32GetDatum(database->members.quorum),
		raft_group_id_datum(pass->main_group->group_id)
	};

	assert_transition(pass, database, state);

	/* A session may have renamed the database since we have read its row. */
	if (old != NULL)
		values[RAFT_DATABASES_NAME] =
			heap_getattr(old, RAFT_DATABASES_NAME + 1, RelationGetDescr(table), &nulls[RAFT_DATABASES_NAME]);

	/* Commit through the log, as a session does.  take_step() undoes this. */
	raft_execution.process = RAFT_PROCESS_SESSION;
	raft_uncaptured_at_statement(true);
	if (old == NULL)
		raft_table_insert(table, values, nulls);
	else
		(void) raft_table_update(table, old->t_self, values, nulls);
	if (raft_group_term(pass->main_group) != pass->leading_term)
		raft_refuse_transaction("Another node may have led meanwhile.");
	raft_assert(stored_state(table, old) == database->row); /* nobody else writes in our term */
	table_close(table, NoLock);
	raft_injection_point(psprintf("database_row_%s", raft_database_states[state]));
	raft_reconciler_wake();
}

int
raft_count_copies(const RaftReconcilerPass *pass, const RaftDatabase *database, uint8 flags)
{
	RaftAnswer	answers[RAFT_MAX_MEMBERS];
	RaftGroupMember *members;
	int			n_asked = 0;
	int			n = 0;
	char	   *query = psprintf("SELECT WHERE NOT raft.keeps_database(" INT64_FORMAT ")", database->id);

	for (int i = raft_group_get_members(pass->main_group, &members) - 1; i >= 0; i--)
	{
		if (members[i].id == pass->main_group->node_id || (members[i].flags & flags) == 0)
			continue;
		n++;
		if (raft_inbox_connected(pass->main_group->inboxes, members[i].id))
			answers[n_asked++] = (RaftAnswer) {members[i].name, members[i].conninfo,.query = query};
	}
	raft_ask_members(answers, n_asked, pass->main_group->node_name, raft_election_timeout() / 1000);
	for (int i = 0; i < n_asked; i++)
		n -= answers[i].error == NULL && answers[i].n_rows == 1;
	return n;
}

bool
raft_others_have_dropped(const RaftReconcilerPass *pass, const RaftDatabase *database)
{
	return raft_count_copies(pass, database, RAFT_MEMBER_VOTES) < database->quorum;
}

RaftDatabaseState
raft_next_row_state(const RaftReconcilerPass *pass, const RaftDatabase *database)
{
	/*
	 * raft_recover() may have lost the entry that made the database ready, or have gone back to
	 * undo its drop.  So we keep any database that has a node.
	 */
	if (database->is_inherited && raft_database_is_pending(database->row))
		return database->has_node ? RAFT_DATABASE_READY : RAFT_DATABASE_DROPPED;

	switch (database->row)
	{
		case RAFT_DATABASE_NONE:
			if (database->id == 0 || raft_row_state_of_name(pass, database->name) != RAFT_DATABASE_NONE)
				break;
			if (raft_statement_is_waiting(database, RAFT_DATABASE_CREATING))
				return RAFT_DATABASE_CREATING;

			/*
			 * An adopted or recovered database has data, so its name is taken at once.  After a
			 * failover, clients must wait for it rather than create it again.
			 */
			if (raft_database_awaits_adoption(database->oid) || raft_leading_term(database->oid) != 0)
				return RAFT_DATABASE_READY;
			break;
		case RAFT_DATABASE_CREATING:
			if (!raft_statement_is_waiting(database, RAFT_DATABASE_CREATING))
				return RAFT_DATABASE_DROPPED;
			if (database->members.is_safe)
				return RAFT_DATABASE_READY;
			if (!database->has_node)
				(void) raft_count_copies(pass, database, RAFT_MEMBER_WITNESS);	/* just to wake them */
			break;
		case RAFT_DATABASE_READY:
			if (raft_statement_is_waiting(database, RAFT_DATABASE_DROPPING))
				return RAFT_DATABASE_DROPPING;
			break;
		case RAFT_DATABASE_DROPPING:
			if (!OidIsValid(database->oid) && raft_others_have_dropped(pass, database))
				return RAFT_DATABASE_DROPPED;
			break;
		default:
			break;
	}
	return database->row;
}
