/*-------------------------------------------------------------------------
 *
 * oracle.c
 *	  What the committed log says, and whether servers and clients agree with it.
 *
 * The committed entries are executed one after another.  Each transaction must have built on the
 * rows that it finds there, and every server must show the rows of some entries at any time.  Of
 * any two such sets of entries, one must contain the other.
 *
 *-------------------------------------------------------------------------
 */
#include "../../../src/raft/core/internal.h"
#include "world.h"

static void
execute(World *world, Rows *rows, RaftIndex index, const Transaction *transaction)
{
	Oracle	   *oracle = &world->oracle;
	const char *who = "transaction";
	unsigned long long number = ULL(transaction->number);

	for (uint32_t i = 0; i < transaction->n; i++)
	{
		const Change *change = &transaction->changes[i];

		sim_check(world->sim, rows->value[change->key] == change->from,
				  "%s %llu, entry %llu, has changed row %u from %llu, but it was %llu", who, number,
				  ULL(index), change->key, ULL(change->from), ULL(rows->value[change->key]));
		rows->value[change->key] = change->to;
	}
	sim_check(world->sim, rows->value[DUTY_A] + rows->value[DUTY_B] > 0,
			  "%s %llu, entry %llu, leaves nobody on duty", who, number, ULL(index));
	sim_check(world->sim, rows->value[CHILD] == 0 || rows->value[PARENT] != 0,
			  "%s %llu, entry %llu, leaves a child without its parent", who, number, ULL(index));
	if (transaction->id != 0)
	{
		size_t		capacity = oracle->capacity;

		sim_check(world->sim, transaction->id < capacity && oracle->ids[transaction->id] == 0,
				  "%s %llu, entry %llu, stores the id %llu for a second time", who, number,
				  ULL(index), ULL(transaction->id));
		oracle->ids[transaction->id] = 1;
	}
}

/* A server knows that this entry of its log is committed, as the first one. */
void
oracle_committed(World *world, const Server *server, RaftIndex index)
{
	Oracle	   *oracle = &world->oracle;
	Entry	   *entry = &oracle->entries[index];
	Transaction *transaction;

	sim_check(world->sim, index < oracle->capacity, "the run is too long");
	*entry = *server_entry(world, server, index);
	oracle->rows[index] = oracle->rows[index - 1];
	oracle->last = index;
	if ((transaction = entry->transaction) == NULL)
		return;
	sim_check(world->sim, transaction->committed == 0, "transaction %llu is in the log twice",
			  ULL(transaction->number));
	sim_check(world->sim, transaction->told != TOLD_FAILED,
			  "transaction %llu, entry %llu, is committed, but its client was told that it failed",
			  ULL(transaction->number), ULL(index));
	transaction->committed = index;
	if (transaction->decides != NULL)
	{
		sim_check(world->sim, transaction->decides->decision == NULL,
				  "the log has two decisions for transaction %llu", ULL(transaction->decides->number));
		transaction->decides->decision = transaction;
	}
	execute(world, &oracle->rows[index], index, transaction);
}

static bool
is_subset(Applied a, Applied b)
{
	for (RaftIndex index = b.index + 1; index <= a.index + RAFT_COMMIT_GROUP_MAX; index++)
		if (applied_contains(a, index) && !applied_contains(b, index))
			return false;
	return true;
}

/* Whatever ends with a whole commit group fits into the chain, if nothing is ahead across that. */
static void
check_chain(World *world, const Server *server, Applied applied)
{
	Oracle	   *oracle = &world->oracle;
	RaftIndex	last = applied.index + 1;

	for (uint64_t bits = applied.ahead >> 1; bits != 0; bits >>= 1)
		sim_check(world->sim, oracle->entries[last++].is_grouped,
				  "s%u shows an entry of a later commit group after entry %llu", server->id,
				  ULL(applied.index));
	if (applied.ahead == 0 && !oracle->entries[applied.index].is_grouped)
		return;
	for (size_t i = 0; i < oracle->n_shown; i++)
		sim_check(world->sim,
				  is_subset(applied, oracle->shown[i]) || is_subset(oracle->shown[i], applied),
				  "s%u shows one side of a long fork after entry %llu", server->id,
				  ULL(applied.index));
	oracle->shown = run_grow(oracle->shown, &oracle->shown_capacity, oracle->n_shown,
							 sizeof(Applied));
	oracle->shown[oracle->n_shown++] = applied;
}

void
oracle_check_rows(World *world, const Server *server, Applied applied)
{
	const Oracle *oracle = &world->oracle;
	Rows		rows = oracle->rows[applied.index];
	RaftIndex	index = applied.index;

	for (uint64_t bits = applied.ahead; bits != 0; bits >>= 1)
	{
		const Transaction *transaction = oracle->entries[++index].transaction;

		for (uint32_t i = 0; (bits & 1) != 0 && transaction != NULL && i < transaction->n; i++)
			rows.value[transaction->changes[i].key] = transaction->changes[i].to;
	}
	sim_check(world->sim, index <= oracle->last, "s%u shows entry %llu, which is not committed",
			  server->id, ULL(index));
	for (Key key = 0; key < KEYS; key++)
		sim_check(world->sim, server->database.rows[key].value == rows.value[key],
				  "s%u shows %llu in row %u after entry %llu, instead of %llu", server->id,
				  ULL(server->database.rows[key].value), key, ULL(index), ULL(rows.value[key]));
	check_chain(world, server, applied);
}

/*
 * Checks that each stored transaction has a local prepared transaction or kept locks, if the write fence is lifted.  It
 * needs neither while its own session is pending, or once the group has decided to roll it back.
 */
void
oracle_check_locks(World *world, const Server *server)
{
	for (Key gid = GID_A; gid <= GID_C && server->up && server->order->lifted; gid++)
	{
		const Transaction *stored = stored_transaction(world, server, gid);
		const Session *session;

		if (stored == NULL || local_prepared_of(server, gid) != 0 || server->local_prepared_xacts.kept[gid] != 0)
			continue;
		session = &server->sessions[stored->session];
		sim_check(world->sim, (session->transaction == stored && session->pending_group) ||
				  (stored->decision != NULL && !stored->decision->commits),
				  "s%u takes writes while transaction %llu has no locks", server->id,
				  ULL(stored->number));
	}
}

/* Checks a leader's answer that a gid is unused.  A read barrier would reveal a later term. */
void
oracle_check_absent(World *world, const Server *server, Key gid)
{
	const Oracle *oracle = &world->oracle;
	uint64_t	number = oracle->rows[oracle->last].value[gid];

	sim_check(world->sim, number == 0 || oracle->entries[oracle->last].term > server->term,
			  "s%u says that transaction %llu does not exist", server->id, ULL(number));
}

void
oracle_told(World *world, Transaction *transaction, Told told)
{
	static const char *const outcomes[] = {"nothing", "committed", "failed", "unknown"};

	transaction->told = told;
	sim_trace(world->sim, "transaction %llu: %s", ULL(transaction->number), outcomes[told]);
	sim_check(world->sim, told != TOLD_COMMITTED || transaction->committed != 0,
			  "transaction %llu was reported before a quorum had it", ULL(transaction->number));
	sim_check(world->sim, told != TOLD_FAILED || transaction->committed == 0,
			  "transaction %llu is committed, but its client is told that it failed",
			  ULL(transaction->number));
}

/* All servers have everything, and no transaction is open. */
void
oracle_finish(World *world)
{
	for (uint32_t i = 1; i <= world->n; i++)
	{
		const Server *server = &world->servers[i];

		sim_check(world->sim, server->order->visible == world->oracle.last,
				  "s%u stops at entry %llu of %llu", server->id,
				  ULL(server->order->visible), ULL(world->oracle.last));
		oracle_check_rows(world, server, (Applied) {world->oracle.last, 0});
		for (Key key = 0; key < KEYS; key++)
			sim_check(world->sim, server->database.rows[key].locked_by == 0,
					  "s%u keeps row %u locked", server->id, key);
	}
}
