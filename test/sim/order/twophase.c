/*-------------------------------------------------------------------------
 *
 * twophase.c
 *	  The steps in which PREPARE TRANSACTION, COMMIT PREPARED and ROLLBACK PREPARED differ from COMMIT.
 *
 * Their entries are ordinary changes of rows here.  That of PREPARE TRANSACTION fills the row of its
 * gid.  That of a decision empties the row, and if it commits, also has the stored changes.
 *
 *-------------------------------------------------------------------------
 */
#include "../../../src/raft/core/internal.h"
#include "world.h"

/* Sometimes makes a new transaction one that is to be prepared, or replaces it by a decision. */
void
twophase_plan(World *world, const Server *server, Session *session)
{
	if (world->twophase_percent == 0 || !rng_percent(world->rng, world->twophase_percent))
		return;
	session->gid = (Key) rng_between(world->rng, GID_A, GID_C);
	if (rng_percent(world->rng, stored_transaction(world, server, session->gid) != NULL ? 90 : 10))
		twophase_begin_decision(session, session->gid);
	else if (!session->serializable)
		session->kind = RAFT_PENDING_PREPARE;
}

/* Begins COMMIT PREPARED or ROLLBACK PREPARED. */
void
twophase_begin_decision(Session *session, Key gid)
{
	*session = (Session) {.number = session->number, .slow = session->slow, .gid = gid};
	session->kind = RAFT_PENDING_DECISION;
	session->step = SESSION_LOOKS_UP;
}

/* Takes the lock on the gid, or returns false.  An abort releases it after the withdrawal. */
static bool
lock_gid(const World *world, const Server *server, Session *session)
{
	for (uint32_t i = 0; i < world->n_sessions; i++)
		if (server->sessions[i].has_gid_lock && server->sessions[i].gid == session->gid)
			return false;
	session->has_gid_lock = true;
	return true;
}

/* Turns the session's entry into one that only stores its changes. */
static void
encode_prepare(Session *session)
{
	Transaction *transaction = session->transaction;

	transaction->kind = RAFT_PENDING_PREPARE;
	for (uint32_t i = 0; i < session->n_locks; i++)
		transaction->locks |= 1u << session->locks[i];
	for (uint32_t i = 0; i < transaction->n; i++)
		transaction->stored[transaction->n_stored++] = transaction->changes[i];
	transaction->changes[0] = (Change) {session->gid, 0, transaction->number};
	transaction->n = 1;
	session->step = SESSION_SCANS;
}

/* Draws whether to commit or to roll back, and makes the entry. */
static void
encode_decision(World *world, const Server *server, Session *session, Transaction *prepared)
{
	Transaction *decision = session_new_transaction(world, server, session);

	decision->decides = prepared;
	decision->commits = rng_percent(world->rng, 80);
	decision->changes[decision->n++] = (Change) {session->gid, prepared->number, 0};
	for (uint32_t i = 0; decision->commits && i < prepared->n_stored; i++)
		decision->changes[decision->n++] = prepared->stored[i];
	if (decision->commits && (session->local_prepared = local_prepared_of(server, session->gid)) != 0)
		session->kind = RAFT_PENDING_LOCAL_PREPARED;
	decision->kind = session->kind;
	session->since = server->order->raises;
	session->step = SESSION_SCANS;
}

/* Locks the gid, or waits, and then looks for it in raft.in_doubt. */
void
twophase_look_up(World *world, Server *server, Session *session)
{
	Transaction *prepared = stored_transaction(world, server, session->gid);

	if (!lock_gid(world, server, session))
		return;
	if (session->kind == RAFT_PENDING_PREPARE && prepared == NULL)
		encode_prepare(session);
	else if (session->kind == RAFT_PENDING_PREPARE || !server->order->lifted)
		session_abort(world, session, TOLD_FAILED);
	else if (prepared != NULL)
		encode_decision(world, server, session, prepared);
	else
	{
		oracle_check_absent(world, server, session->gid);
		session_abort(world, session, TOLD_FAILED);
	}
}

/* Goes on after the applier has executed the session's entry.  A future local prepared transaction deletes its row. */
void
twophase_applied(World *world, Server *server, Session *session)
{
	Database   *database = &server->database;
	RaftIndex	index = session->transaction->committed;

	sim_check(world->sim, index != 0 && applied_contains(database->applied, index),
			  "s%u lets transaction %llu go on before the applier has executed it", server->id,
			  ULL(session->transaction->number));
	if (session_fails(world, session))
		return;
	session->step = SESSION_FINISHES;
	if (session->kind != RAFT_PENDING_PREPARE)
		return;
	database_lock(database, session->xid, 1u << session->gid);
	database_change(database, session->xid, session->gid, 0);
	session->step = SESSION_PREPARES;
}

/* Turns the session's transaction into a local prepared transaction. */
void
twophase_prepare(World *world, Server *server, Session *session)
{
	const Entry *entries = world->oracle.entries;
	RaftIndex	passed = server->executing != 0 ? server->executed : server->database.applied.index;

	if (session_fails(world, session))
		return;
	sim_check(world->sim, entries[passed].term == entries[session->transaction->committed].term,
			  "s%u gets a local prepared transaction after its applier has passed the first entry of a later term",
			  server->id);
	database_prepare(&server->database, session->xid);
	session->has_gid_lock = false;
	session->step = SESSION_FINISHES;
}

/* Writes the commit record of the local prepared transaction, which PostgreSQL finds by its gid. */
void
twophase_record(World *world, Server *server, Session *session)
{
	uint64_t	local_prepared = local_prepared_of(server, session->gid);
	RaftIndex	index = session->transaction->committed;

	if (local_prepared == 0)
		session_abort(world, session, TOLD_UNKNOWN);
	else if (!session_fails(world, session))
	{
		sim_check(world->sim, local_prepared == server_entry(world, server, index)->xid,
				  "s%u commits another local prepared transaction than that of entry %llu", server->id, ULL(index));
		database_record_entry(&server->database, local_prepared, index, session->result);
		session->recorded = server->database.written;
		session->step = HOST_MUTANT(ORDER_LOCAL_PREPARED_UNFLUSHED) ? SESSION_SHOWS : SESSION_FLUSHES;
	}
}
