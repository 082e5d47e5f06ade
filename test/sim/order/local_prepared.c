/*-------------------------------------------------------------------------
 *
 * local_prepared.c
 *	  How the applier rolls local prepared transactions back and makes new ones, as in src/twophase/local_prepared.c.
 *
 * In place of fallback table locks, a new local prepared transaction locks exactly the rows that its transaction had locked.  Kept
 * locks belong to a transaction that writes nothing.
 *
 *-------------------------------------------------------------------------
 */
#include "../../../src/raft/core/internal.h"
#include "world.h"

/* Returns the transaction that this server's raft.in_doubt has under this gid, or NULL. */
Transaction *
stored_transaction(const World *world, const Server *server, Key gid)
{
	uint64_t	number = server->database.rows[gid].value;

	return number == 0 ? NULL : world->all[number - 1];
}

/* Returns the xid of the gid's local prepared transaction, or 0. */
uint64_t
local_prepared_of(const Server *server, Key gid)
{
	uint64_t	xid = server->database.rows[gid].locked_by;
	TransactionState state = database_state(&server->database, xid);

	return state == PREPARED || state == RECORDED ? xid : 0;
}

/* Returns true if the applier keeps the locks of a stored transaction under this xid. */
bool
is_kept(const Server *server, uint64_t xid)
{
	for (Key gid = GID_A; gid <= GID_C; gid++)
		if (server->local_prepared_xacts.kept[gid] == xid)
			return true;
	return false;
}

/* --- releasing locks --- */

static void
unlock_kept(Server *server, Key gid)
{
	database_abort(&server->database, server->local_prepared_xacts.kept[gid]);
	server->local_prepared_xacts.kept[gid] = 0;
}

/* Releases all kept locks, behind the write fence. */
void
local_prepared_release_kept(Server *server)
{
	for (Key gid = GID_A; gid <= GID_C; gid++)
		if (server->local_prepared_xacts.kept[gid] != 0)
		{
			raft_fence_raise(server->order);
			unlock_kept(server, gid);
		}
}

/* Rolls back the gid's local prepared transaction, or returns false if there is none. */
static bool
release(World *world, Server *server, Key gid)
{
	uint64_t	local_prepared = local_prepared_of(server, gid);

	if (local_prepared == 0)
		return false;
	sim_check(world->sim, database_state(&server->database, local_prepared) == PREPARED,
			  "s%u rolls back a local prepared transaction that a session is committing", server->id);
	sim_trace(world->sim, "s%u rolls back the local prepared transaction of transaction %llu", server->id,
			  ULL(server->database.rows[gid].value));
	database_roll_back_prepared(&server->database, local_prepared);
	return true;
}

/* Takes one step towards releasing all local prepared transactions and kept locks.  Returns true when none is left. */
bool
local_prepared_release_all(World *world, Server *server)
{
	for (Key gid = GID_A; gid <= GID_C; gid++)
	{
		if (stored_transaction(world, server, gid) != NULL)
			raft_fence_raise(server->order);
		if (release(world, server, gid))
			return false;
	}
	local_prepared_release_kept(server);
	server->local_prepared_xacts.must_release = false;
	return true;
}

/* Rolls back one local prepared transaction that this entry outdates.  Returns true when none is left. */
bool
local_prepared_before_entry(World *world, Server *server, RaftIndex index)
{
	const Transaction *transaction = server_entry(world, server, index)->transaction;

	if (transaction == NULL || server->local_prepared_xacts.must_release)
		return local_prepared_release_all(world, server);
	return transaction->decides == NULL || !release(world, server, transaction->changes[0].key);
}

/* Releases the kept locks of the transactions that the applier has just decided. */
void
local_prepared_after_commit(const World *world, Server *server)
{
	for (Key gid = GID_A; gid <= GID_C; gid++)
		if (server->local_prepared_xacts.kept[gid] != 0 && stored_transaction(world, server, gid) == NULL)
			unlock_kept(server, gid);
}

/* --- restoring locks --- */

/* Makes a local prepared transaction, or keeps the locks if there is no room.  Returns false if it has to wait. */
static bool
restore(World *world, Server *server, Key gid)
{
	const Transaction *transaction = stored_transaction(world, server, gid);
	Database   *database = &server->database;
	uint64_t	xid;

	sim_check(world->sim, transaction != NULL, "s%u restores a decided transaction", server->id);
	for (Key key = 0; key < KEYS; key++)
		if ((transaction->locks >> key & 1) != 0 &&
			applier_must_wait(world, server, key, transaction->committed))
			return false;
	xid = database_begin(database);
	database_lock(database, xid, transaction->locks);
	if (rng_percent(world->rng, world->no_room_percent))
	{
		server->local_prepared_xacts.kept[gid] = xid;
		return true;
	}
	for (uint32_t i = 0; i < transaction->n_stored; i++)
		applier_change(world, server, xid, transaction->stored[i], transaction->committed);
	applier_change(world, server, xid, (Change) {gid, transaction->number, 0}, transaction->committed);
	database_prepare(database, xid);
	return true;
}

/*
 * Takes one step towards giving each stored transaction its locks, and returns true when all have
 * them.  Like the real applier, it reads raft.in_doubt only once, and goes on if it is deposed.
 */
bool
local_prepared_restore(World *world, Server *server)
{
	LocalPreparedXacts *local_prepared_xacts = &server->local_prepared_xacts;

	if (!local_prepared_xacts->is_restoring)
	{
		local_prepared_release_kept(server);
		if (local_prepared_xacts->must_release && !local_prepared_release_all(world, server))
			return false;
		for (Key gid = GID_A; gid <= GID_C; gid++)
			local_prepared_xacts->is_missing[gid] = stored_transaction(world, server, gid) != NULL &&
				server->database.rows[gid].locked_by == 0;
		local_prepared_xacts->is_restoring = true;
	}
	for (Key gid = GID_A; gid <= GID_C; gid++)
		if (local_prepared_xacts->is_missing[gid])
		{
			local_prepared_xacts->is_missing[gid] = !restore(world, server, gid);
			return false;
		}
	local_prepared_xacts->is_restoring = false;
	return true;
}
