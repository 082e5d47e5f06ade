/*-------------------------------------------------------------------------
 *
 * sequences.c
 *	  Replicates sequences, so that no node hands out a value of a committed transaction again.
 *
 * The "position" of a sequence is its last_value and is_called.  nextval() does not wait for a
 * quorum.  Instead, a transaction that has used a sequence sends the position at commit.  That
 * covers every value which the transaction took, even a cached one.
 *
 * Transactions can read positions in one order and enter the log in another, so a position usually
 * only advances a sequence.  A position that may move the sequence back must be in log order with
 * all others.  So a transaction holds a commit lock (order/commit_locks.h) for each sequence that
 * it has used but not created or rewritten, from reading the position until its commit: exclusive
 * if the sequence may have moved back, and otherwise shared.
 *
 * A commit also sends the positions of sequences from which other transactions have fetched values
 * (commit/sequence_use.c).  It must not wait for the relation locks of those sequences, which a
 * long migration may hold.  See lock_for_others().
 *
 * A position that the applier has set survives an abort of its transaction.  That is harmless: the
 * retry sets it again.  Only a prepared transaction can be rolled back for good.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/sequences.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_sequence.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/order/commit_locks.h"
#include "replication/writeset/segments.h"
#include "replication/writeset/writeset.h"
#include "server/tables/registered_tables.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/*
 * We assume that between two log entries with its position (last_value), sessions do not get
 * halfway around a CYCLE sequence that has at least this many values.  The shorter way around then
 * tells which position is the later one.
 */
#define LONG_CYCLE		(UINT64CONST(1) << 30)

/*
 * How the receiver treats a sequence's position (its last_value and is_called).  A
 * RAFT_SEGMENT_SEQUENCE consists of this kind (1 byte), is_called (1), last_value (8) and the
 * sequence's OID (4).
 */
typedef enum PositionKind
{
	POSITION_REACHED = 0,		/* move the sequence to this position only if that advances it */

	/* Move the sequence to this position in any case: the transaction created or rewrote it. */
	POSITION_NEW = 1,

	/*
	 * Move the sequence to this position even if that moves it back: the transaction may have
	 * called setval(), or the sequence has a short cycle (has_short_cycle()).
	 */
	POSITION_EXACT = 2,

	/*
	 * The position is sent on behalf of another transaction, which has fetched values from the
	 * sequence.  It is ignored if the sequence is missing or the position is out of its bounds,
	 * and usually only advances the sequence; see apply_fetched().
	 */
	POSITION_FETCHED = 3
} PositionKind;

/* --- definitions --- */

/* Copies the pg_sequence row of a sequence, which must exist, into *definition. */
static void
get_definition(Oid sequence, FormData_pg_sequence *definition)
{
	HeapTuple	tuple = SearchSysCache1(SEQRELID, ObjectIdGetDatum(sequence));

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for sequence %u", sequence);
	*definition = *(Form_pg_sequence) GETSTRUCT(tuple);
	ReleaseSysCache(tuple);
}

/* Returns how many increments of the sequence fit between two values, whatever its direction. */
static uint64
count_steps(const FormData_pg_sequence *definition, int64 low, int64 high)
{
	uint64		step = (uint64) definition->seqincrement;

	return ((uint64) high - (uint64) low) / (definition->seqincrement > 0 ? step : -step);
}

/*
 * Returns true for a CYCLE sequence with fewer than LONG_CYCLE values.  For such a sequence, we
 * cannot tell which of two values of last_value is the later one, since it may have wrapped around
 * between them.
 */
static bool
has_short_cycle(Oid sequence)
{
	HeapTuple	tuple = SearchSysCache1(SEQRELID, ObjectIdGetDatum(sequence));
	FormData_pg_sequence definition;

	if (tuple == NULL)
		return false;			/* dropped concurrently; the caller may hold no lock */
	definition = *(Form_pg_sequence) GETSTRUCT(tuple);
	ReleaseSysCache(tuple);
	return definition.seqcycle &&
		!raft_reaches(count_steps(&definition, definition.seqmin, definition.seqmax), LONG_CYCLE);
}

/* Returns the OIDs of all sequences for whose pg_sequence row the callback returns true. */
static List *
find_sequences(bool (*matches) (const FormData_pg_sequence *definition))
{
	List	   *rows = raft_catalog_all(SequenceRelationId, NULL);
	List	   *sequences = NIL;

	foreach_tuple(tuple, rows)
	{
		if (matches(RAFT_FORM(pg_sequence, tuple)))
			sequences = lappend_oid(sequences, RAFT_FORM(pg_sequence, tuple)->seqrelid);
	}
	list_free_deep(rows);
	return sequences;
}

char
raft_sequence_persistence(Oid sequence)
{
	HeapTuple	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(sequence));
	Form_pg_class form;
	char		persistence;

	if (!HeapTupleIsValid(tuple))
		return 0;
	form = (Form_pg_class) GETSTRUCT(tuple);
	persistence = form->relkind == RELKIND_SEQUENCE ? form->relpersistence : 0;
	ReleaseSysCache(tuple);
	return persistence;
}

/*
 * Returns true if the sequence is owned by a table that is listed in raft.tables, and so is
 * written by commands (see raft_propose()).  Each node executes commands itself, and they should
 * get the same values from the sequence on all nodes.
 */
static bool
belongs_to_commands(Oid sequence)
{
	Oid			table;
	int32		column;
	const char *name;

	if (!sequenceIsOwned(sequence, DEPENDENCY_AUTO, &table, &column) &&
		!sequenceIsOwned(sequence, DEPENDENCY_INTERNAL, &table, &column))
		return false;
	name = get_rel_name(table);
	return name != NULL && raft_table_is_registered(get_namespace_name(get_rel_namespace(table)), name);
}

/*
 * Callback for find_sequences(): matches permanent sequences, except those owned by a table in
 * raft.tables, which each node advances itself when it executes commands.
 */
static bool
is_replicated(const FormData_pg_sequence *definition)
{
	return raft_sequence_persistence(definition->seqrelid) == RELPERSISTENCE_PERMANENT &&
		!belongs_to_commands(definition->seqrelid);
}

/* Callback for find_sequences(): matches sequences whose values sessions cache (CACHE above 1). */
static bool
is_cached(const FormData_pg_sequence *definition)
{
	return definition->seqcache > 1;
}

/* --- sessions --- */

List *
raft_sequences_all(void)
{
	return find_sequences(is_replicated);
}

bool
raft_sequences_any_temporary(void)
{
	Oid			schema;
	Oid			toast_schema;

	GetTempNamespaceState(&schema, &toast_schema);
	foreach_ptr(FormData_pg_depend, user, raft_catalog_dependents(NamespaceRelationId, schema))
	{
		if (user->classid == RelationRelationId && raft_sequence_persistence(user->objid) != 0)
			return true;
	}
	return false;
}

bool
raft_sequences_any_cached(void)
{
	return find_sequences(is_cached) != NIL;
}

/*
 * Finds the sequences that the transaction has used by looking at its locks.  However a sequence
 * is used, lock_and_open_sequence() holds RowExclusiveLock on it until the top-level transaction
 * ends, even after ROLLBACK TO.
 */
List *
raft_sequences_locked(void)
{
	List	   *relations = raft_row_exclusive_locks();
	List	   *sequences = NIL;

	foreach_oid(relation, relations)
	{
		if (raft_sequence_persistence(relation) == RELPERSISTENCE_PERMANENT)
			sequences = lappend_oid(sequences, relation);
	}
	list_free(relations);
	return sequences;
}

/*
 * Returns how other nodes are to treat the position of a sequence that this transaction has used:
 * whether they must set their sequence to it, or may only advance to it.  was_set says that the
 * transaction may have called setval().
 */
static PositionKind
position_kind(Relation sequence, bool was_set)
{
	if (sequence->rd_createSubid != InvalidSubTransactionId || raft_has_new_file(sequence))
		return POSITION_NEW;
	if (was_set || has_short_cycle(RelationGetRelid(sequence)))
		return POSITION_EXACT;
	return POSITION_REACHED;
}

/* Opens a sequence without locking it.  The caller knows that nobody can drop it while it is open. */
static Relation
open_unlocked(Oid oid)
{
	Relation	sequence = RelationIdGetRelation(oid);

	if (sequence == NULL)
		elog(ERROR, "could not open sequence with OID %u", oid);
	return sequence;
}

/*
 * Appends a segment with the current last_value and is_called of an open sequence, and closes the
 * sequence.  "kind" tells the receiver whether these may move its sequence back.
 */
static void
encode_sequence(StringInfo out, Relation sequence, PositionKind kind)
{
	Oid			oid = RelationGetRelid(sequence);
	FormData_pg_sequence_data value;
	int			begin;

	raft_sequence_read(sequence, &value);

	/*
	 * SequenceChangePersistence() copies log_cnt, so after SET LOGGED, nextval() would hand out
	 * values that no WAL record covers.  A crash would then set the sequence back, on this node
	 * alone.  To prevent that, log the position now.
	 */
	if (kind == POSITION_NEW && value.log_cnt > 0)
		raft_sequence_log(sequence);
	begin = raft_segment_begin(out, RAFT_SEGMENT_SEQUENCE);
	pq_sendint8(out, kind);
	pq_sendint8(out, value.is_called);
	pq_sendint64(out, (uint64) value.last_value);
	pq_sendint32(out, oid);
	raft_segment_end(out, begin);
	RelationClose(sequence);
}

/*
 * Takes the lock that keeps two kinds of commits apart: those that send the positions (last_value)
 * of sequences that only other transactions have used ("sends"), and those that can drop, restart
 * or set back a sequence ("changes").
 *
 * There is one such lock for all sequences.  Commits that are only of the same one kind do not
 * wait for each other, and a commit that is of neither kind takes no lock.
 */
static void
lock_for_others(bool sends, bool changes)
{
	/* This also accepts invalidations, so that the caller notices a sequence that was dropped. */
	if (sends || changes)
		LockRelationOid(RAFT_SEQUENCES_LOCK,
						!changes ? RowExclusiveLock : !sends ? ShareLock : ShareRowExclusiveLock);
}

/*
 * Appends a segment with the position (last_value and is_called) of each sequence in "locked", and
 * of each permanent sequence in "others".
 *
 * We first take commit locks (order/commit_locks.h) for the sequences in "locked", so that a
 * position that may move a sequence back is in log order with its other positions.  Stronger locks
 * on the sequences themselves would make setval() wait for open transactions.  A sequence that
 * this transaction has created or restarted (POSITION_NEW) needs no commit lock, because it is
 * already locked against other transactions.
 */
bool
raft_sequences_encode(StringInfo out, const List *locked, const List *others, bool were_set,
					  bool defines)
{
	bool		changes = defines;
	RaftCommitLocks shared = 0;
	RaftCommitLocks exclusive = 0;
	List	   *fetched = NIL;
	struct
	{
		Relation	sequence;
		PositionKind kind;		/* cannot change, since we hold a lock on the sequence */
	}		   *used = palloc(list_length(locked) * sizeof(*used));

	for (int i = 0; i < list_length(locked); i++)
	{
		used[i].sequence = open_unlocked(list_nth_oid(locked, i));
		used[i].kind = position_kind(used[i].sequence, were_set);
		changes |= used[i].kind != POSITION_REACHED;
		if (used[i].kind == POSITION_REACHED)
			shared |= RAFT_COMMIT_LOCK_OF(list_nth_oid(locked, i));
		if (used[i].kind == POSITION_EXACT)
			exclusive |= RAFT_COMMIT_LOCK_OF(list_nth_oid(locked, i));
	}
	foreach_oid(relation, others)
	{
		LOCKTAG		tag;

		/* Leave out those that are in "locked", without searching that list. */
		SET_LOCKTAG_RELATION(tag, MyDatabaseId, relation);
		if (!raft_lock_is_held(&tag, RowExclusiveLock) &&
			raft_sequence_persistence(relation) == RELPERSISTENCE_PERMANENT)
			fetched = lappend_oid(fetched, relation);
	}
	foreach_oid(sequence, fetched)
		changes |= has_short_cycle(sequence);
	lock_for_others(fetched != NIL, changes);
	raft_commit_locks_acquire(shared, exclusive);

	for (int i = 0; i < list_length(locked); i++)
		encode_sequence(out, used[i].sequence, used[i].kind);
	foreach_oid(sequence, fetched)
	{
		/* The sequence may have been dropped while we waited for the locks. */
		if (raft_sequence_persistence(sequence) == RELPERSISTENCE_PERMANENT)
			encode_sequence(out, open_unlocked(sequence), POSITION_FETCHED);
	}
	return (shared | exclusive) != 0;
}

/* --- the applier --- */

/*
 * Returns true if the sequence reaches position "one" after position "other" (each a last_value
 * and is_called).  For a CYCLE sequence, we assume that it has taken the shorter way around
 * between the two.
 */
static bool
is_later(const FormData_pg_sequence *definition, const FormData_pg_sequence_data *one,
		 const FormData_pg_sequence_data *other)
{
	int64		low = Min(one->last_value, other->last_value);
	int64		high = Max(one->last_value, other->last_value);
	bool		has_wrapped = definition->seqcycle && count_steps(definition, low, high) >
		count_steps(definition, definition->seqmin, definition->seqmax) / 2;

	if (low == high)
		return one->is_called && !other->is_called;
	return ((one->last_value == high) == (definition->seqincrement > 0)) != has_wrapped;
}

/* Opens and locks the sequence that a segment names.  Raises ERROR 55R02 if it does not exist. */
static Relation
open_sequence(Oid oid)
{
	if (raft_sequence_persistence(oid) == 0)
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_DIFFERS),
				 errmsg("replicated sequence with OID %u does not exist on this node", oid)));
	return relation_open(oid, RowExclusiveLock);
}

/* Raises ERROR 55R02 if a value from the leader is outside the sequence's bounds on this node. */
static void
check_bounds(Relation sequence, const FormData_pg_sequence *definition, int64 value)
{
	if (value < definition->seqmin || value > definition->seqmax)
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_DIFFERS),
				 errmsg("sequence \"%s\" is not defined as on the other nodes",
						RelationGetRelationName(sequence)),
				 errdetail("Value %lld is out of bounds on this node (%lld..%lld).",
						   (long long) value, (long long) definition->seqmin,
						   (long long) definition->seqmax)));
}

/*
 * Calls setval(), which also takes a RowExclusiveLock on the sequence for the whole transaction.
 */
static void
set_position(Oid sequence, int64 last_value, bool is_called)
{
	(void) DirectFunctionCall3(setval3_oid, ObjectIdGetDatum(sequence), Int64GetDatum(last_value),
							   BoolGetDatum(is_called));
}

Oid
raft_sequence_decode(const char *data, Size size, FormData_pg_sequence_data *value)
{
	StringInfoData in = {.data = unconstify(char *, data),.len = (int) size,.maxlen = (int) size};

	(void) pq_getmsgbyte(&in);	/* skip the PositionKind */
	value->is_called = pq_getmsgbyte(&in) != 0;
	value->last_value = pq_getmsgint64(&in);
	return pq_getmsgint(&in, sizeof(Oid));
}

/*
 * Applies a sequence's position that a commit has sent on behalf of another transaction, which had
 * fetched values.  The sequence is only advanced, unless it cycles too quickly to tell which
 * position is later.  The entry does not depend on the position, so we do nothing if the sequence
 * is missing or the position is out of its bounds.
 *
 * One entry can have positions for all sequences, which could exhaust the lock table.  So we
 * release the lock that setval() takes, and call ResetSequenceCaches() to make setval() forget
 * that it had one.
 */
static void
apply_fetched(Oid oid, const FormData_pg_sequence_data *remote)
{
	FormData_pg_sequence_data local;
	FormData_pg_sequence definition;
	Relation	sequence;

	if (raft_sequence_persistence(oid) != RELPERSISTENCE_PERMANENT)
		return;
	sequence = relation_open(oid, RowExclusiveLock);
	get_definition(oid, &definition);
	raft_sequence_read(sequence, &local);
	if (remote->last_value >= definition.seqmin && remote->last_value <= definition.seqmax &&
		(has_short_cycle(oid) || is_later(&definition, remote, &local)))
	{
		set_position(oid, remote->last_value, remote->is_called);
		UnlockRelationOid(oid, RowExclusiveLock);
		ResetSequenceCaches();
	}
	relation_close(sequence, RowExclusiveLock);
}

bool
raft_sequence_is_transactional(const char *data, Size size)
{
	return size > 0 && data[0] == POSITION_NEW;
}

/* A sequence that the transaction has advanced, and the position that it has yet to store. */
typedef struct DeferredPosition
{
	Oid			oid;
	FormData_pg_sequence definition;
	FormData_pg_sequence_data position;
} DeferredPosition;

/* The most sequences whose positions are deferred at once; we search them one by one. */
#define MAX_DEFERRED	16

/* Advances a sequence, which is locked already, to its deferred position. */
static void
store_deferred(DeferredPosition *deferred)
{
	Relation	sequence = relation_open(deferred->oid, NoLock);
	FormData_pg_sequence_data local;

	raft_sequence_read(sequence, &local);
	if (is_later(&deferred->definition, &deferred->position, &local))
		set_position(deferred->oid, deferred->position.last_value, deferred->position.is_called);
	relation_close(sequence, NoLock);
}

void
raft_sequences_store_deferred(List **positions)
{
	foreach_ptr(DeferredPosition, deferred, *positions)
		store_deferred(deferred);
	list_free_deep(*positions);
	*positions = NIL;
}

/*
 * Returns true if the sequence is in the list, and only has to be advanced there.  Otherwise stores
 * its deferred position, which precedes the new one.
 */
static bool
defer_position(List **positions, Oid oid, PositionKind kind,
			   const FormData_pg_sequence_data *remote)
{
	foreach_ptr(DeferredPosition, deferred, *positions)
	{
		if (deferred->oid != oid)
			continue;
		if (kind == POSITION_REACHED && remote->last_value >= deferred->definition.seqmin &&
			remote->last_value <= deferred->definition.seqmax)
		{
			if (is_later(&deferred->definition, remote, &deferred->position))
				deferred->position = *remote;
			return true;
		}
		store_deferred(deferred);
		*positions = list_delete_ptr(*positions, deferred);
		pfree(deferred);
		break;
	}
	return false;
}

void
raft_sequence_apply(const char *data, Size size, bool is_proposer, bool will_prepare,
					List **positions)
{
	FormData_pg_sequence_data remote;
	Oid			oid = raft_sequence_decode(data, size, &remote);
	PositionKind kind = data[0];
	FormData_pg_sequence_data local;
	FormData_pg_sequence definition;
	Relation	sequence;

	/*
	 * If this node is still the leader that proposed the entry, the session's transaction has
	 * aborted (it is an orphan).  The abort has undone the creation or rewrite of a sequence, but
	 * no other move, and sessions may have advanced the sequence since.
	 */
	if ((is_proposer && kind != POSITION_NEW) || defer_position(positions, oid, kind, &remote))
		return;
	if (kind == POSITION_FETCHED)
	{
		apply_fetched(oid, &remote);
		return;
	}
	sequence = open_sequence(oid);
	get_definition(oid, &definition);
	check_bounds(sequence, &definition, remote.last_value);

	/* A rollback undoes setval() only in a new file.  The client's locks keep other users away. */
	if (will_prepare && kind == POSITION_NEW && position_kind(sequence, false) != POSITION_NEW)
		ResetSequence(oid);
	raft_sequence_read(sequence, &local);
	if (kind == POSITION_REACHED && !definition.seqcycle &&
		!raft_reaches(list_length(*positions), MAX_DEFERRED))
	{
		MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);
		DeferredPosition *deferred = palloc(sizeof(DeferredPosition));

		/* Each setval() writes a WAL record, and most entries of a batch advance one sequence. */
		*deferred = (DeferredPosition) {oid, definition, remote};
		*positions = lappend(*positions, deferred);
		MemoryContextSwitchTo(context);
	}
	else if (kind != POSITION_REACHED || is_later(&definition, &remote, &local))
		set_position(oid, remote.last_value, remote.is_called);
	relation_close(sequence, NoLock);
}

/* --- a new leader --- */

/* Number of values that a new leader skips; a crash skips as many (SEQ_LOG_VALS in sequence.c). */
#define SEQUENCE_GAP	32

/*
 * Advances a sequence by the given number of values.  A sequence that has no more than that left
 * stays where it is, so that it does not run out because of a failover.
 */
static void
skip_values(Relation sequence, int values)
{
	Oid			oid = RelationGetRelid(sequence);
	FormData_pg_sequence definition;
	FormData_pg_sequence_data local;
	uint64		rest;
	uint64		distance;

	get_definition(oid, &definition);
	raft_sequence_read(sequence, &local);
	rest = definition.seqincrement > 0 ?
		count_steps(&definition, local.last_value, definition.seqmax) :
		count_steps(&definition, definition.seqmin, local.last_value);
	if (rest <= (uint64) values)
		return;
	distance = (uint64) definition.seqincrement * (uint64) (local.is_called ? values : values - 1);
	set_position(oid, (int64) ((uint64) local.last_value + distance), true);
	UnlockRelationOid(oid, RowExclusiveLock);	/* release the lock that setval() took */
}

/*
 * Advances each replicated sequence by SEQUENCE_GAP values, if it has more than that left.  We
 * hold the lock of only one sequence at a time, since a database can have more sequences than the
 * server's lock table has room for.
 */
void
raft_sequences_skip(void)
{
	if (raft_injected("no_sequence_gap"))
		return;
	foreach_oid(oid, raft_sequences_all())
	{
		Relation	sequence = try_relation_open(oid, RowExclusiveLock);

		CHECK_FOR_INTERRUPTS();
		if (sequence == NULL)
			continue;
		skip_values(sequence, SEQUENCE_GAP);
		relation_close(sequence, RowExclusiveLock);
	}
	ResetSequenceCaches();
}
