/*-------------------------------------------------------------------------
 *
 * applier.c
 *	  Executes what no session of this server makes visible: entries of other
 *	  servers, and orphans.
 *
 *-------------------------------------------------------------------------
 */
#include "../../../src/raft/core/internal.h"
#include "world.h"

/* The session that keeps this row locked must give way.  If it cannot, nobody ever continues. */
static void
interrupt_holder(World *world, Server *server, uint64_t transaction, RaftIndex index)
{
	for (uint32_t i = 0; i < world->n_sessions; i++)
	{
		Session    *session = &server->sessions[i];
		RaftPendingState state = server->order->pending[i].state;

		if (session->xid != transaction)
			continue;
		sim_check(world->sim, !session->pending_group || session->step >= SESSION_ABORTS ||
				  (state != RAFT_PENDING_PLACED && state != RAFT_PENDING_AGREED),
				  "s%u: entry %llu needs a row of a transaction that comes later", server->id,
				  ULL(index));
		session->interrupted = true;
	}
}

/* Does nothing if a row is locked. */
static void
execute(World *world, Server *server, RaftIndex index, const Transaction *transaction)
{
	Database   *database = &server->database;

	for (uint32_t i = 0; i < transaction->n; i++)
	{
		uint64_t	locked_by = database->rows[transaction->changes[i].key].locked_by;

		if (locked_by != 0)
		{
			interrupt_holder(world, server, locked_by, index);
			return;
		}
	}
	server->executing = database_begin(database);
	for (uint32_t i = 0; i < transaction->n; i++)
	{
		database->rows[transaction->changes[i].key].locked_by = server->executing;
		database_change(database, server->executing, transaction->changes[i].key,
						transaction->changes[i].to);
	}
	if (!HOST_MUTANT(ORDER_SEQUENCE_UNSENT))
		database_raise_sequence(database, transaction->id);
}

static void
commit(World *world, Server *server, RaftIndex index)
{
	database_record(&server->database, server->executing, index);
	database_show(&server->database, server->executing, false);
	oracle_check_rows(world, server, index);
	server->executing = 0;
	server->applying = index;
}

/*
 * Snapshots that were taken during the last transaction of the applier can have the same next
 * number as later ones.
 */
static void
open_fence(Server *server)
{
	Database   *database = &server->database;
	uint64_t	own;

	if (!HOST_MUTANT(ORDER_FENCE_UNMARKED))
	{
		own = database_begin(database);
		database_record(database, own, 0);
		database_show(database, own, false);
	}
	raft_fence_lift(server->order, database->next);
}

void
applier_step(World *world, Server *server)
{
	RaftCommitOrder  *order = server->order;
	const Entry *entry;

	if (server->installed != 0)
	{
		if (server->installed > order->ready)
			raft_commit_order_installed(order, server->installed);
		else if (server->installed <= raft_commit_order_applier_end(order))
			raft_commit_order_applied(order, server->installed);
		else
			return;
		server->installed = 0;
	}
	else if (server->applying != 0)
	{
		raft_commit_order_applied(order, server->applying);
		server->applying = 0;
	}
	else if (server->executing != 0)
		commit(world, server, order->visible + 1);
	else if (raft_fence_can_lift(order))
		open_fence(server);
	else if (raft_commit_order_applier_end(order) > order->visible)
	{
		entry = server_entry(world, server, order->visible + 1);
		if (entry->transaction == NULL)
			server->applying = order->visible + 1;
		else
			execute(world, server, order->visible + 1, entry->transaction);
	}
}

/* Stores how far the tables are after entries without effects. */
void
applier_store(Server *server)
{
	Database   *database = &server->database;
	uint64_t	xid;

	if (server->applying != 0 || server->executing != 0 ||
		server->order->visible <= database->applied)
		return;
	xid = database_begin(database);
	database_record(database, xid, server->order->visible);
	database_show(database, xid, false);
}
