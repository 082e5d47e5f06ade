/*-------------------------------------------------------------------------
 *
 * sequences.c
 *	  Positions of sequences: no node hands out a value of a committed transaction again.
 *
 * nextval() does not wait for a quorum.  Instead, a transaction that has used a sequence sends its
 * position at commit.  That covers every value which the transaction took, even a cached one.
 *
 * Transactions can read positions in one order and enter the log in another, so a position usually
 * only advances a sequence.  To move it back, a position must be in log order with all others.  So
 * each transaction holds a lock from reading it until its commit: shared, or else exclusive.
 *
 * A commit also sends positions for other transactions (commit/taken.c).  It must not wait for the
 * locks of those sequences, which a long migration may hold.  See lock_for_others().
 *
 * A value that the applier sets survives its abort.  That is harmless: the retry sets it again.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/sequences.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_sequence.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/order/commit_locks.h"
#include "replication/writeset/segments.h"
#include "replication/writeset/writeset.h"
#include "server/catalog/named.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* Between two entries, sessions do not get halfway around a CYCLE of this many values. */
#define LONG_CYCLE		(UINT64CONST(1) << 30)

/* A segment contains this byte, is_called, last_value and the OID of the sequence. */
typedef enum PositionKind
{
	POSITION_REACHED = 0,		/* the sequence is at least there */
	POSITION_NEW = 1,			/* the transaction has created or rewritten it */
	POSITION_EXACT = 2,			/* it may have moved back */
	POSITION_FETCHED = 3		/* another transaction has taken it there */
} PositionKind;

/* --- definitions --- */

static void
get_definition(Oid sequence, FormData_pg_sequence *definition)
{
	HeapTuple	tuple = SearchSysCache1(SEQRELID, ObjectIdGetDatum(sequence));

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for sequence %u", sequence);
	*definition = *(Form_pg_sequence) GETSTRUCT(tuple);
	ReleaseSysCache(tuple);
}

/* How many steps does the sequence take from the lower value to the higher one, or back? */
static uint64
count_steps(const FormData_pg_sequence *definition, int64 low, int64 high)
{
	uint64		step = (uint64) definition->seqincrement;

	return ((uint64) high - (uint64) low) / (definition->seqincrement > 0 ? step : -step);
}

/* In a short cycle, two positions do not tell which one is the later. */
static bool
has_short_cycle(Oid sequence)
{
	HeapTuple	tuple = SearchSysCache1(SEQRELID, ObjectIdGetDatum(sequence));
	FormData_pg_sequence definition;

	if (tuple == NULL)
		return false;			/* we have no lock, and it was dropped */
	definition = *(Form_pg_sequence) GETSTRUCT(tuple);
	ReleaseSysCache(tuple);
	return definition.seqcycle &&
		count_steps(&definition, definition.seqmin, definition.seqmax) < LONG_CYCLE;
}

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

/* Returns 0 if the relation is gone, or is no sequence. */
static char
persistence_of(Oid sequence)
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

/* Each node executes commands itself, and they should get the same values on all. */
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
	return name != NULL && raft_named_contains(get_namespace_name(get_rel_namespace(table)), name);
}

static bool
is_replicated(const FormData_pg_sequence *definition)
{
	return persistence_of(definition->seqrelid) == RELPERSISTENCE_PERMANENT &&
		!belongs_to_commands(definition->seqrelid);
}

static bool
is_own_temporary(const FormData_pg_sequence *definition)
{
	return isTempNamespace(get_rel_namespace(definition->seqrelid));
}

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
	return find_sequences(is_own_temporary) != NIL;
}

bool
raft_sequences_any_cached(void)
{
	return find_sequences(is_cached) != NIL;
}

/* However a sequence is used, PostgreSQL keeps its lock until the end, even after ROLLBACK TO. */
List *
raft_sequences_locked(void)
{
	List	   *relations = raft_row_exclusive_locks();
	List	   *sequences = NIL;

	foreach_oid(relation, relations)
	{
		if (persistence_of(relation) == RELPERSISTENCE_PERMANENT)
			sequences = lappend_oid(sequences, relation);
	}
	list_free(relations);
	return sequences;
}

/* Returns the kind of position to send for a sequence that this transaction has used. */
static PositionKind
position_kind(Relation sequence, bool was_set)
{
	if (sequence->rd_createSubid != InvalidSubTransactionId || raft_has_new_file(sequence))
		return POSITION_NEW;
	if (was_set || has_short_cycle(RelationGetRelid(sequence)))
		return POSITION_EXACT;
	return POSITION_REACHED;
}

/* Opens a sequence without locking it.  The caller knows that nobody can drop it meanwhile. */
static Relation
open_unlocked(Oid oid)
{
	Relation	sequence = RelationIdGetRelation(oid);

	if (sequence == NULL)
		elog(ERROR, "could not open sequence with OID %u", oid);
	return sequence;
}

/* Appends the segment for a sequence, and closes it. */
static void
encode_sequence(StringInfo out, Relation sequence, PositionKind kind)
{
	Oid			oid = RelationGetRelid(sequence);
	FormData_pg_sequence_data value;
	int			begin;

	raft_sequence_read(sequence, &value);

	/*
	 * SequenceChangePersistence() copies log_cnt, so after SET LOGGED the next values are not in
	 * the WAL.  A crash would set the sequence back, on this node alone.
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
 * Takes the one lock, for all sequences, that orders positions which are sent for other
 * transactions with the commits that can drop, restart or set back a sequence.  Two commits
 * of the same kind do not wait for each other, and an ordinary one takes no lock here.
 */
static void
lock_for_others(bool sends, bool changes)
{
	if (sends || changes)
		LockDatabaseObject(SequenceRelationId, InvalidOid, 0,
						   !changes ? RowExclusiveLock : !sends ? ShareLock : ShareRowExclusiveLock);
}

/*
 * We take commit locks, and not those of the relations, which would make setval() wait for open
 * transactions.  A new position needs none, because RESTART does lock the relation against them.
 */
bool
raft_sequences_encode(StringInfo out, const List *own, const List *others, bool were_set,
					  bool defines)
{
	bool		changes = defines;
	RaftCommitLocks shared = 0;
	RaftCommitLocks exclusive = 0;
	List	   *fetched = NIL;
	struct
	{
		Relation	sequence;
		PositionKind kind;		/* cannot change, since we have locked the sequence */
	}		   *used = palloc(list_length(own) * sizeof(*used));

	for (int i = 0; i < list_length(own); i++)
	{
		used[i].sequence = open_unlocked(list_nth_oid(own, i));
		used[i].kind = position_kind(used[i].sequence, were_set);
		changes |= used[i].kind != POSITION_REACHED;
		if (used[i].kind == POSITION_REACHED)
			shared |= RAFT_COMMIT_LOCK_OF(list_nth_oid(own, i));
		if (used[i].kind == POSITION_EXACT)
			exclusive |= RAFT_COMMIT_LOCK_OF(list_nth_oid(own, i));
	}
	foreach_oid(relation, others)
	{
		if (persistence_of(relation) == RELPERSISTENCE_PERMANENT &&
			!list_member_oid(own, relation))
			fetched = lappend_oid(fetched, relation);
	}
	foreach_oid(sequence, fetched)
		changes |= has_short_cycle(sequence);
	lock_for_others(fetched != NIL, changes);
	raft_commit_locks_acquire(shared, exclusive);

	for (int i = 0; i < list_length(own); i++)
		encode_sequence(out, used[i].sequence, used[i].kind);
	foreach_oid(sequence, fetched)
	{
		/* it may have been dropped while we waited */
		if (persistence_of(sequence) == RELPERSISTENCE_PERMANENT)
			encode_sequence(out, open_unlocked(sequence), POSITION_FETCHED);
	}
	return (shared | exclusive) != 0;
}

/* --- the applier --- */

/* Does the sequence reach one position after the other?  In a cycle, the shorter way counts. */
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

/* Opens and locks the sequence that a segment names. */
static Relation
open_sequence(Oid oid)
{
	if (persistence_of(oid) == 0)
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_DIFFERS),
				 errmsg("replicated sequence with OID %u does not exist on this node", oid)));
	return relation_open(oid, RowExclusiveLock);
}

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

	(void) pq_getmsgbyte(&in);	/* the kind */
	value->is_called = pq_getmsgbyte(&in) != 0;
	value->last_value = pq_getmsgint64(&in);
	return pq_getmsgint(&in, sizeof(Oid));
}

/*
 * Applies a position that was sent for another transaction.  The entry does not depend on it, so a
 * sequence that is missing or different here is no error.  One entry can have all sequences, so we
 * keep no lock, and make setval() forget that it has one.
 */
static void
apply_fetched(Oid oid, const FormData_pg_sequence_data *there)
{
	FormData_pg_sequence_data here;
	FormData_pg_sequence definition;
	Relation	sequence;

	if (persistence_of(oid) != RELPERSISTENCE_PERMANENT)
		return;
	sequence = relation_open(oid, RowExclusiveLock);
	get_definition(oid, &definition);
	raft_sequence_read(sequence, &here);
	if (there->last_value >= definition.seqmin && there->last_value <= definition.seqmax &&
		(has_short_cycle(oid) || is_later(&definition, there, &here)))
	{
		set_position(oid, there->last_value, there->is_called);
		UnlockRelationOid(oid, RowExclusiveLock);
		ResetSequenceCaches();
	}
	relation_close(sequence, RowExclusiveLock);
}

void
raft_sequence_apply(const char *data, Size size, bool is_own)
{
	FormData_pg_sequence_data there;
	Oid			oid = raft_sequence_decode(data, size, &there);
	PositionKind kind = data[0];
	FormData_pg_sequence_data here;
	FormData_pg_sequence definition;
	Relation	sequence;

	/* the abort of an orphan has not undone its moves, and sessions may have continued since */
	if (is_own && kind != POSITION_NEW)
		return;
	if (kind == POSITION_FETCHED)
	{
		apply_fetched(oid, &there);
		return;
	}
	sequence = open_sequence(oid);
	get_definition(oid, &definition);
	check_bounds(sequence, &definition, there.last_value);
	raft_sequence_read(sequence, &here);
	if (kind != POSITION_REACHED || is_later(&definition, &there, &here))
		set_position(oid, there.last_value, there.is_called);
	relation_close(sequence, NoLock);
}

/* --- a new leader --- */

/* Near its end, a sequence stays where it is: it must not run out because of us. */
static void
skip_values(Relation sequence, int values)
{
	Oid			oid = RelationGetRelid(sequence);
	FormData_pg_sequence definition;
	FormData_pg_sequence_data here;
	uint64		rest;
	uint64		distance;

	get_definition(oid, &definition);
	raft_sequence_read(sequence, &here);
	rest = definition.seqincrement > 0 ?
		count_steps(&definition, here.last_value, definition.seqmax) :
		count_steps(&definition, definition.seqmin, here.last_value);
	if (rest <= (uint64) values)
		return;
	distance = (uint64) definition.seqincrement * (uint64) (here.is_called ? values : values - 1);
	set_position(oid, (int64) ((uint64) here.last_value + distance), true);
	UnlockRelationOid(oid, RowExclusiveLock);	/* that of setval() */
}

/* Holds one lock at a time, since a database can have more sequences than the server has locks. */
void
raft_sequences_skip(int values)
{
	if (values == 0)
		return;
	foreach_oid(oid, raft_sequences_all())
	{
		Relation	sequence = try_relation_open(oid, RowExclusiveLock);

		CHECK_FOR_INTERRUPTS();
		if (sequence == NULL)
			continue;
		skip_values(sequence, values);
		relation_close(sequence, RowExclusiveLock);
	}
	ResetSequenceCaches();
}
