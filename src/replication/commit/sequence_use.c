/*-------------------------------------------------------------------------
 *
 * sequence_use.c
 *	  Tracks whether the current transaction has used replicated sequences, and in which term.
 *
 * The transaction's locks show which sequences it has used (writeset/sequences.h).  But currval()
 * and the view pg_sequences take the same locks as nextval(), and they must work on a follower.  So
 * the locks are ignored if the transaction has called only such read-only functions.
 *
 * The write fence recognizes a transaction from an earlier term by its xid, but nextval() seldom
 * assigns an xid.  So we record the term ourselves, and check it at COMMIT.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/commit/sequence_use.h"

#include "access/xact.h"
#include "catalog/pg_class.h"
#include "commands/sequence.h"
#include "miscadmin.h"
#include "replication/commit/fence.h"
#include "replication/commit/recent_locks.h"
#include "replication/order/order_shmem.h"
#include "replication/writeset/sequences.h"
#include "storage/spin.h"
#include "util/threshold.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

/* What the current transaction may have done with sequences. */
static struct
{
	bool		has_begun;		/* have "predates_group" and "term" been set? */

	/*
	 * True if the transaction began before raft_start(). The sequence values that it took until
	 * then need no log entry, since other nodes get them with their first Raft snapshot.
	 */
	bool		predates_group;

	RaftTerm	term;			/* ready_term() at the transaction's first query, and again at its
								 * first possible use of a sequence; 0 = this node could not hand
								 * out sequence values */

	/*
	 * Whether the transaction may have advanced a replicated sequence, and may have called
	 * setval().
	 */
	bool		may_have_advanced;
	bool		may_have_set;

	/*
	 * True if the transaction's locks on sequences do not prove that it has advanced a replicated
	 * one: it has called a read-only sequence function, or has run with local writes.
	 */
	bool		has_harmless_locks;

	/* The sequences among the locks that are no longer recent (recent_locks.h). */
	List	   *older;

	/*
	 * How many sequences of "older" we have passed to raft_fetched_add(), and what
	 * RaftFetched.listed was before that.
	 */
	int			n_added;
	uint64		listed;

	/*
	 * True if one of those locks is on a relation that a subtransaction had dropped.  It may turn
	 * out to be a sequence if that rolls back.
	 */
	bool		has_dropped;
}			transaction;

/*
 * The last term in which this session has seen this node as the leader with its write fence lifted;
 * 0 = none.
 */
static RaftTerm ready_in = 0;

/*
 * Has this session called ready_term() before? If not, it has run no query yet, and cannot have
 * cached sequence values.
 */
static bool was_called = false;

static uint64 count_listed(void);

/*
 * Returns the current term if this node is ready to hand out sequence values, or else 0.  It is
 * ready if it leads and this session has seen its write fence lifted in this term, which shows that
 * it has applied everything that earlier leaders committed.
 *
 * The first time that it finds the node ready in a term, this discards the values that the session has
 * cached for sequences with CACHE, since another leader may have handed those out in the meantime.
 */
static RaftTerm
ready_term(RaftGroup *group)
{
	bool		may_have_cached = was_called;
	RaftTerm	term;

	was_called = true;
	if (group == NULL)
		return 0;
	term = raft_group_term(group);
	pg_read_barrier();
	if (raft_group_role(group) != RAFT_LEADER)
		return 0;
	if (term == ready_in)
		return term;
	if (raft_order_fence(group) == RAFT_FENCE_RAISED)
		return 0;
	if (may_have_cached && raft_sequences_any_cached())
		ResetSequenceCaches();	/* this also resets currval() and lastval() */
	ready_in = term;
	return term;
}

/*
 * Records the leader's term at the transaction's first query, so that COMMIT can refuse sequence
 * values from an earlier term. We do so for every transaction outside raft_pg's workers, because a
 * C function can call nextval_internal() without any hook noticing.
 */
void
raft_sequence_use_at_query(void)
{
	RaftGroup  *group;

	transaction.has_harmless_locks |= raft_writes_are_local();
	if (transaction.has_begun || raft_is_worker())
		return;
	group = raft_group_find_unlocked(MyDatabaseId);
	transaction.term = ready_term(group);
	transaction.predates_group = group == NULL;
	transaction.has_begun = true;
}

/*
 * Records that the transaction may take sequence values, and that it first does so in "term" (0 if
 * this node is not ready for that). Does nothing if such a use was recorded before.
 */
static void
record_use(RaftTerm term)
{
	if (transaction.may_have_advanced)
		return;
	transaction.has_begun = transaction.may_have_advanced = true;
	transaction.predates_group = false;
	transaction.term = term;
}

void
raft_sequence_use_at_write(Oid table)
{
	RaftGroup  *group;

	raft_sequence_use_at_query();	/* in case of COPY, which bypasses the executor's hooks */
	if (transaction.may_have_advanced || !raft_is_replicating_session())
		return;
	group = raft_group_find_unlocked(MyDatabaseId);
	if (group != NULL && get_rel_persistence(table) == RELPERSISTENCE_PERMANENT)
		record_use(ready_term(group));
}

/*
 * Handles a call of nextval() or setval() in a read-write transaction while this node is not ready
 * to hand out sequence values: normally waits at the write fence, or raises an ERROR.
 *
 * The hook does not tell us the function's argument.  If this node is not the leader but the
 * session has temporary sequences, the call may be legitimate.  We then let nextval() run, and
 * refuse at COMMIT if its sequence was replicated.  For setval() that would be too late, so we make
 * the transaction read-only, in which case PostgreSQL itself permits only temporary sequences.
 */
static void
await_ready(RaftGroup *group, bool is_setval)
{
	const char *function = is_setval ? "setval()" : "nextval()";
	bool		leads = group != NULL && raft_group_role(group) == RAFT_LEADER;

	if (!leads && raft_sequences_any_temporary())
		XactReadOnly = is_setval;
	else if (!leads && group != NULL && raft_group_leader(group) != 0 &&
			 raft_group_leader(group) != group->node_id)
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot execute %s on a node that is not the leader of its Raft group",
						function),
				 errhint("Connect to the leader, for example with target_session_attrs=read-write connect_timeout=3.")));
	else
		raft_fence_await(raft_group_require_data(function));
}

/*
 * Prepares for a call of nextval() or setval(): records that the transaction may advance a
 * replicated sequence. If this node cannot hand out sequence values now, first calls await_ready(),
 * which may wait or raise an ERROR. Records no such use in a read-only transaction, or for local
 * writes.
 */
static void
before_advancing(bool is_setval)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	raft_sequence_use_at_query();
	if (XactReadOnly || raft_writes_are_local())
		return;
	if (ready_term(group) == 0)
	{
		if (!raft_replicates_database())
			return;
		await_ready(group, is_setval);
		if (XactReadOnly)
			return;
	}
	record_use(ready_term(group));
	transaction.may_have_set |= is_setval;
}

void
raft_sequence_use_at_call(Oid function)
{
	if (raft_is_worker())
		return;
	switch (function)
	{
		case F_NEXTVAL:
			before_advancing(false);
			break;
		case F_SETVAL_REGCLASS_INT8:
		case F_SETVAL_REGCLASS_INT8_BOOL:
			before_advancing(true);
			break;
		case F_CURRVAL:
		case F_LASTVAL:
		case F_PG_SEQUENCE_LAST_VALUE:
#ifdef F_PG_GET_SEQUENCE_DATA
		case F_PG_GET_SEQUENCE_DATA:
#endif
			transaction.has_harmless_locks = true;
			break;
		default:
			break;
	}
}

/*
 * Returns true if the transaction may have advanced a replicated sequence; never in raft_pg's
 * workers or while writes are local. Any transaction that has run a query and has an xid counts,
 * because a C function can advance a sequence without our hooks noticing, and PostgreSQL assigns an
 * xid whenever a sequence writes WAL.
 */
static bool
may_have_moved_sequences(void)
{
	return transaction.has_begun && raft_is_replicating_session() &&
		(transaction.may_have_advanced || TransactionIdIsValid(GetTopTransactionIdIfAny()));
}

/* Returns the permanent sequences among these relations. */
static List *
sequences_among(const List *relations)
{
	List	   *sequences = NIL;

	foreach_oid(relation, relations)
	{
		if (raft_sequence_persistence(relation) == RELPERSISTENCE_PERMANENT)
			sequences = lappend_oid(sequences, relation);
	}
	return sequences;
}

/*
 * Adds the sequences among the recent locks to transaction.older, so that later statements need not look at
 * these locks again.  We take locks of any mode, since we would not notice if a relation were locked in a
 * further mode later.
 */
static void
age_locks(void)
{
	foreach_oid(relation, raft_recent_locks_all())
	{
		char		kind = get_rel_relkind(relation);
		MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

		transaction.has_dropped |= kind == '\0' && IsSubTransaction();
		if (kind == RELKIND_SEQUENCE && get_rel_persistence(relation) != RELPERSISTENCE_TEMP)
			transaction.older = lappend_oid(transaction.older, relation);
		MemoryContextSwitchTo(context);
	}
	raft_recent_locks_age();
}

/*
 * Makes later commits send the positions of the sequences in transaction.older.  We cannot tell which of
 * them have advanced, so we add all of them again once a commit has begun to send them.
 */
static void
add_older(void)
{
	uint64		listed = transaction.older == NIL ? 0 : count_listed();
	List	   *sequences = list_copy_tail(transaction.older, listed == transaction.listed ? transaction.n_added : 0);

	raft_fetched_add(sequences);
	list_free(sequences);
	transaction.listed = listed;
	transaction.n_added = list_length(transaction.older);
}

void
raft_sequence_use_at_output(void)
{
	List	   *recent;
	List	   *sequences;

	if (!may_have_moved_sequences())
		return;
	if (raft_recent_locks(&recent))
		age_locks();
	sequences = sequences_among(recent);
	raft_fetched_add(sequences);
	add_older();
	list_free(sequences);
	list_free(recent);
}

void
raft_sequence_use_at_savepoint(void)
{
	List	   *recent = NIL;

	if (may_have_moved_sequences() && raft_recent_locks(&recent))
		age_locks();
	list_free(recent);
}

/*
 * Makes later commits send the positions of the sequences that an aborting (sub)transaction has
 * used, by passing them to raft_fetched_add(). The transaction's locks are still held, but we
 * cannot read the catalogs to tell sequences from tables. So we add every relation that it has
 * recently locked in RowExclusiveLock mode.
 */
void
raft_sequence_use_at_abort(void)
{
	List	   *recent = NIL;

	if (transaction.has_dropped)
	{
		raft_recent_locks_forget();
		transaction.older = NIL;
		transaction.n_added = 0;
		transaction.has_dropped = false;
	}
	if (!may_have_moved_sequences())
		return;
	(void) raft_recent_locks(&recent);
	raft_fetched_add(recent);
	add_older();
	list_free(recent);
}

/* --- COMMIT --- */

/*
 * Returns true if the transaction's locks on sequences must be taken to mean that it has advanced
 * those sequences, so that their positions must be replicated.
 */
static bool
locks_imply_use(void)
{
	RaftGroup  *group;

	if (transaction.may_have_advanced)
		return true;
	if (raft_is_worker() || transaction.has_harmless_locks || XactReadOnly || raft_writes_are_local())
		return false;
	group = raft_group_find_unlocked(MyDatabaseId);
	return group != NULL && (!transaction.predates_group || ready_term(group) != 0);
}

bool
raft_sequence_use_exists(void)
{
	return locks_imply_use() && raft_sequences_locked() != NIL && raft_replicates_database();
}

/*
 * Raises an ERROR unless this node has been the leader, and ready to hand out sequence values, ever
 * since the transaction began to use sequences. A transaction that began before raft_start() is
 * exempt. Assigns an xid first, so that the write fence catches any later change of leader.
 */
static void
check_term(RaftGroup *group)
{
	(void) GetTopTransactionId();
	raft_sequence_use_at_query();
	if (transaction.predates_group ||
		(transaction.term != 0 && transaction.term == ready_term(group)))
		return;
	raft_refuse_on_follower(group);
	raft_refuse_transaction("The leader has changed since the transaction began to use sequences.");
}

bool
raft_sequence_use_encode(RaftGroup *group, StringInfo out, bool defines)
{
	List	   *sequences = raft_sequences_locked();

	if (sequences != NIL)
		check_term(group);
	return raft_sequences_encode(out, sequences, raft_fetched_list(group), transaction.may_have_set,
								 defines);
}

void
raft_sequence_use_forget(void)
{
	memset(&transaction, 0, sizeof(transaction));
	raft_recent_locks_forget();
}

/* --- fetched sequences: those whose values a client got from an uncommitted transaction --- */

/*
 * A client can fetch sequence values in a transaction that stays open or rolls back, and store them
 * through another transaction.  On a single server that is safe, because flushing the second
 * transaction's commit also flushes the sequence's WAL.  To get the same guarantee, we append such
 * a sequence to a ring in shared memory.  Every commit then sends the positions of all sequences in
 * the ring, until one of those commits has succeeded.
 */

/*
 * The capacity of the ring of sequences whose positions the next commit must send, because clients
 * have got their values from uncommitted transactions. If more are added between two commits, the
 * next commit sends all sequences, which can take long. The ring is this large because an aborting
 * transaction also adds its tables and indexes, of which a partitioned table can have hundreds.
 */
#define RING_SIZE		8192

/* The size of the hash table by which we avoid adding an OID to the ring twice. */
#define RING_HINTS		1021

/*
 * A ring buffer in shared memory, one per group, with the OIDs of sequences whose values clients
 * have got from uncommitted transactions. The next commit sends the positions of those sequences.
 */
struct RaftFetched
{
	slock_t		mutex;
	uint64		added;			/* total number of OIDs ever added to the ring */
	uint64		sent;			/* number of OIDs, from the first ever added, whose sequences a
								 * committed transaction has sent */
	uint64		listed;			/* number of OIDs, from the first ever added, that
								 * raft_fetched_list() has returned */
	Oid			ring[RING_SIZE];
	uint16		hints[RING_HINTS];	/* where an OID with this hash was last stored in "ring" */
};

/*
 * The shared ring from which raft_fetched_list() has returned sequence OIDs to the current transaction
 * (NULL = none), and how many OIDs had been added to it by then.  Once the transaction has committed, that
 * many OIDs are considered sent.
 */
static RaftFetched *listed = NULL;
static uint64 listed_up_to;

/*
 * Initializes a group's ring of sequence OIDs (RaftFetched) at server start. The ring need not be
 * reset when its memory is reused for another group, because OIDs that are not replicated sequences
 * there are ignored.
 */
static void
shmem_init(void *memory)
{
	memset(memory, 0, sizeof(RaftFetched));
	SpinLockInit(&((RaftFetched *) memory)->mutex);
}

const RaftGroupPart raft_fetched_part = {
	.pointer = offsetof(RaftGroup, fetched),.size = sizeof(RaftFetched),.init = shmem_init
};

/* Returns RaftFetched.listed for this database, or 0 if it has no group. */
static uint64
count_listed(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	uint64		listed;

	if (group == NULL)
		return 0;
	SpinLockAcquire(&group->fetched->mutex);
	listed = group->fetched->listed;
	SpinLockRelease(&group->fetched->mutex);
	return listed;
}

/*
 * Adds OIDs to the shared ring of sequences whose positions the next commit must send.  An OID is not added
 * again if no commit has listed it yet, since that commit will read the position later than now.  Otherwise
 * a transaction with many statements would make the ring overflow.
 */
void
raft_fetched_add(const List *relations)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	uint64		size = raft_threshold(RING_SIZE);

	foreach_oid(relation, group == NULL ? NIL : relations)
	{
		RaftFetched *fetched = group->fetched;
		uint16	   *hint = &fetched->hints[relation % RING_HINTS];

		SpinLockAcquire(&fetched->mutex);
		if (fetched->ring[*hint % size] != relation ||
			(fetched->added - 1 - *hint) % size >= fetched->added - fetched->listed)
		{
			*hint = fetched->added++ % size;
			fetched->ring[*hint] = relation;
		}
		SpinLockRelease(&fetched->mutex);
	}
}

List *
raft_fetched_list(RaftGroup *group)
{
	static Oid	copy[RING_SIZE];
	RaftFetched *fetched = group->fetched;
	List	   *list = NIL;
	uint64		n;

	SpinLockAcquire(&fetched->mutex);
	listed_up_to = fetched->listed = fetched->added;
	n = fetched->added - fetched->sent;
	for (uint64 i = 0; n <= raft_threshold(RING_SIZE) && i < n; i++)
		copy[i] = fetched->ring[(fetched->sent + i) % raft_threshold(RING_SIZE)];
	SpinLockRelease(&fetched->mutex);

	listed = n > 0 ? fetched : NULL;
	if (raft_exceeds(n, RING_SIZE))
		return raft_sequences_all();
	for (uint64 i = 0; i < n; i++)
		list = lappend_oid(list, copy[i]);
	list_sort(list, list_oid_cmp);
	list_deduplicate_oid(list);
	return list;
}

/*
 * If "has_committed" says that the transaction has committed a log entry, removes the sequences
 * whose positions it has sent from the shared ring of sequences that still must be sent. OIDs that
 * were added after raft_fetched_list() stay, because those sequences may have advanced after we
 * read their positions.
 */
void
raft_fetched_end(bool has_committed)
{
	if (listed != NULL && has_committed)
	{
		SpinLockAcquire(&listed->mutex);
		listed->sent = Max(listed->sent, listed_up_to);
		SpinLockRelease(&listed->mutex);
	}
	listed = NULL;
}
