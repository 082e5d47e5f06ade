/*-------------------------------------------------------------------------
 *
 * sequences.c
 *	  The sequences from which replicated tables get values.
 *
 * nextval() does not wait for a quorum.  Instead, each transaction that has written rows to a replicated table tells the
 * others how far the sequences of that table are.  Whatever values its rows contain, also those that a session has kept
 * from an earlier call (CACHE), the sequences are at least there.  So when another node becomes the leader, its sequences are
 * behind all committed rows.
 *
 * Transactions can read a position in one order, and come into the log in another.  So a position only moves a
 * sequence on.  ALTER SEQUENCE .. RESTART and TRUNCATE .. RESTART IDENTITY are different: they lock the sequence until they are
 * committed, and so do we until our commit.  So the order of the log is theirs, and the new position counts as it is.
 *
 * A sequence is not transactional, so a value that this node's applier sets remains if it has to begin again.  That does no
 * harm, because it then sets the same values again.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_sequence.h"
#include "libpq/pqformat.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "replication/snapshot/snapshot.h"
#include "replication/writeset/defaults.h"
#include "replication/writeset/replicated.h"
#include "replication/writeset/segments.h"
#include "replication/writeset/sequences.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/writeset.h"
#include "server/group/group.h"
#include "storage/lmgr.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* What a segment contains, besides the schema and the name of the sequence, in UTF-8. */
typedef struct Position
{
	bool		is_new;			/* the sequence was restarted, or created */
	bool		is_called;
	int64		last_value;
	int64		first_value;	/* where the transaction has found it, if it begins again at its end */
} Position;

/* --- sessions --- */

/* The leadership of this node in which this session has last begun to take values. */
static RaftTerm cached_in = 0;

static bool were_set = false;

/* Where the transaction has found a sequence. */
typedef struct Found
{
	Oid			sequence;
	int64		value;
} Found;

static List *founds = NIL;		/* in TopTransactionContext */

/*
 * While a node still has to apply what was committed before, sequences are not where they will be.  So the term counts only
 * after that.
 */
void
raft_sequences_renew_cache(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	RaftTerm	term;

	if (group == NULL)
		return;
	term = pg_atomic_read_u64(&group->term);
	pg_read_barrier();
	if (term == cached_in || pg_atomic_read_u32(&group->role) != RAFT_LEADER || !raft_group_has_caught_up(group))
		return;
	ResetSequenceCaches();
	cached_in = term;
}

static const Found *
find_found(Oid sequence)
{
	ListCell   *cell;

	foreach(cell, founds)
	{
		if (((const Found *) lfirst(cell))->sequence == sequence)
			return lfirst(cell);
	}
	return NULL;
}

static void
note_found(Oid oid)
{
	Relation	sequence = relation_open(oid, AccessShareLock);
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);
	Found	   *found = palloc(sizeof(Found));
	FormData_pg_sequence_data value;

	raft_sequence_read(sequence, &value);
	relation_close(sequence, AccessShareLock);
	*found = (Found) {oid, value.last_value};
	founds = lappend(founds, found);
	MemoryContextSwitchTo(context);
}

void
raft_sequences_note_write(Oid table)
{
	const ListCell *cell;

	if (raft_group_find_unlocked(MyDatabaseId) == NULL)
		return;
	raft_sequences_renew_cache();
	foreach(cell, raft_defaults_cyclic(table))
	{
		if (find_found(lfirst_oid(cell)) == NULL)
			note_found(lfirst_oid(cell));
	}
}

/*
 * On a follower, a superuser could set a sequence back behind committed rows, and rolling back would not undo that.
 * We do not know yet which sequence it is.
 */
void
raft_sequences_note_setval(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	if (group != NULL && pg_atomic_read_u32(&group->role) != RAFT_LEADER && raft_replicated_tables() != NIL)
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot execute setval() on a node that is not the leader of its Raft group"),
				 errdetail("This database has replicated tables, and their sequences follow those of the leader."),
				 errhint("Connect to the leader.  For a sequence that only this node uses, there is ALTER SEQUENCE .. RESTART.")));
	were_set = true;
}

bool
raft_sequences_were_set(void)
{
	return were_set;
}

void
raft_sequences_forget(void)
{
	were_set = false;
	founds = NIL;
}

static void
send_name(StringInfo out, const char *name)
{
	const char *converted = pg_server_to_any(name, (int) strlen(name), PG_UTF8);

	appendBinaryStringInfo(out, converted, (int) strlen(converted) + 1);
}

/* Keeps the lock, so that nobody restarts the sequence before our commit. */
static void
encode_sequence(StringInfo out, Oid oid)
{
	Relation	sequence = try_relation_open(oid, RowExclusiveLock);
	const Found *found = find_found(oid);
	FormData_pg_sequence_data value;
	StringInfoData position;

	if (sequence == NULL)
		return;					/* dropped */
	raft_sequence_read(sequence, &value);
	initStringInfo(&position);
	pq_sendint8(&position, sequence->rd_createSubid != InvalidSubTransactionId || raft_has_new_file(sequence));
	pq_sendint8(&position, value.is_called);
	pq_sendint64(&position, (uint64) value.last_value);
	pq_sendint64(&position, (uint64) (found != NULL ? found->value : value.last_value));
	send_name(&position, get_namespace_name(RelationGetNamespace(sequence)));
	send_name(&position, RelationGetRelationName(sequence));
	raft_segment_append(out, RAFT_SEGMENT_SEQUENCE, position.data, position.len);
	pfree(position.data);
	relation_close(sequence, NoLock);
}

static List *
sequences_of_all(void)
{
	List	   *sequences = NIL;
	ListCell   *cell;

	foreach(cell, raft_replicated_tables())
		sequences = list_concat_unique_oid(sequences, raft_defaults_sequences(lfirst_oid(cell)));
	return sequences;
}

/* Those on which the transaction has called nextval() or setval(): PostgreSQL keeps their locks. */
static List *
add_used(List *sequences)
{
	ListCell   *cell;

	foreach(cell, sequences_of_all())
	{
		Relation	sequence = relation_open(lfirst_oid(cell), AccessShareLock);

		if (CheckRelationLockedByMe(sequence, RowExclusiveLock, true))
			sequences = list_append_unique_oid(sequences, lfirst_oid(cell));
		relation_close(sequence, AccessShareLock);
	}
	return sequences;
}

void
raft_sequences_encode(StringInfo out)
{
	List	   *sequences = NIL;
	ListCell   *cell;

	foreach(cell, raft_steps_written_tables())
	{
		if (raft_is_replicated(lfirst_oid(cell)))
			sequences = list_concat_unique_oid(sequences, raft_defaults_sequences(lfirst_oid(cell)));
	}
	if (were_set)
		sequences = add_used(sequences);
	foreach(cell, sequences)
		encode_sequence(out, lfirst_oid(cell));
	list_free(sequences);
}

/* --- positions --- */

static void
get_definition(Oid sequence, FormData_pg_sequence *definition)
{
	HeapTuple	tuple = SearchSysCache1(SEQRELID, ObjectIdGetDatum(sequence));

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for sequence %u", sequence);
	*definition = *(Form_pg_sequence) GETSTRUCT(tuple);
	ReleaseSysCache(tuple);
}

/* How far is it from one value to another, if a sequence begins again at its end? */
static uint64
way(const FormData_pg_sequence *definition, int64 from, int64 to)
{
	uint64		values = (uint64) definition->seqmax - (uint64) definition->seqmin + 1;	/* 0 = all of 64 bits */
	uint64		forwards = (uint64) to - (uint64) from;

	if (to < from)
		forwards += values;
	return definition->seqincrement > 0 || forwards == 0 ? forwards : values - forwards;
}

/*
 * Does a sequence come to this position after the other one?  Of a sequence that begins again at its end, that is certain only
 * if the transaction has come past the other one.  Otherwise, others have moved it meanwhile: then the shorter way is the likely one.
 */
static bool
is_later(const FormData_pg_sequence *definition, const Position *position, const FormData_pg_sequence_data *other)
{
	int64		first = position->first_value;
	int64		last = position->last_value;

	if (last == other->last_value)
		return position->is_called && !other->is_called;
	if (!definition->seqcycle)
		return (last > other->last_value) == (definition->seqincrement > 0);
	return way(definition, first, other->last_value) <= way(definition, first, last) ||
		way(definition, other->last_value, first) <= way(definition, last, other->last_value);
}

/* --- the applier --- */

static const char *
get_name(StringInfo in)
{
	const char *name = pq_getmsgrawstring(in);

	return pg_any_to_server(name, (int) strlen(name), PG_UTF8);
}

static Relation
open_sequence(const char *schema, const char *name)
{
	Oid			oid = get_relname_relid(name, get_namespace_oid(schema, true));

	if (!OidIsValid(oid) || get_rel_relkind(oid) != RELKIND_SEQUENCE)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("sequence \"%s.%s\", which a replicated table uses, does not exist on this node", schema, name),
				 errhint("Create it as on the other nodes.  This node then continues by itself.")));
	return relation_open(oid, RowExclusiveLock);
}

static void
check_bounds(Relation sequence, const FormData_pg_sequence *definition, int64 value)
{
	if (value < definition->seqmin || value > definition->seqmax)
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_DIFFERS),
				 errmsg("sequence \"%s\" is not defined as on the other nodes", RelationGetRelationName(sequence)),
				 errdetail("It is at %lld there, but can only have values from %lld to %lld here.",
						   (long long) value, (long long) definition->seqmin, (long long) definition->seqmax),
				 errhint("Alter it as on the other nodes.")));
}

void
raft_sequence_apply(const char *data, Size size)
{
	StringInfoData in = {.data = unconstify(char *, data),.len = (int) size,.maxlen = (int) size};
	Position	position;
	const char *schema;
	Relation	sequence;
	FormData_pg_sequence definition;
	FormData_pg_sequence_data here;

	position.is_new = pq_getmsgbyte(&in) != 0;
	position.is_called = pq_getmsgbyte(&in) != 0;
	position.last_value = pq_getmsgint64(&in);
	position.first_value = pq_getmsgint64(&in);
	schema = get_name(&in);
	sequence = open_sequence(schema, get_name(&in));
	get_definition(RelationGetRelid(sequence), &definition);
	check_bounds(sequence, &definition, position.last_value);
	raft_sequence_read(sequence, &here);
	if (position.is_new || is_later(&definition, &position, &here))
		(void) DirectFunctionCall3(setval3_oid, ObjectIdGetDatum(RelationGetRelid(sequence)),
								   Int64GetDatum(position.last_value), BoolGetDatum(position.is_called));
	relation_close(sequence, NoLock);
}

/* How many values are left before the end of a sequence?  At its end, some of them begin again. */
static uint64
count_rest(const FormData_pg_sequence *definition, int64 last_value)
{
	if (definition->seqincrement > 0)
		return ((uint64) definition->seqmax - (uint64) last_value) / (uint64) definition->seqincrement;
	return ((uint64) last_value - (uint64) definition->seqmin) / -(uint64) definition->seqincrement;
}

/*
 * Near its end, a sequence stays where it is: better that a value is given out twice than that there are none left.  Sessions may
 * already take values, so the position must not be set: it would go back behind theirs.
 */
static void
skip_values(Oid oid, int values)
{
	Relation	sequence = relation_open(oid, AccessShareLock);
	FormData_pg_sequence definition;
	FormData_pg_sequence_data here;

	get_definition(oid, &definition);
	raft_sequence_read(sequence, &here);
	relation_close(sequence, AccessShareLock);
	if (count_rest(&definition, here.last_value) < (uint64) values + (uint64) definition.seqcache)
		return;
	while (values-- > 0)
		(void) nextval_internal(oid, false);
}

void
raft_sequences_skip(int values)
{
	ListCell   *cell;

	if (values == 0)
		return;
	ResetSequenceCaches();
	foreach(cell, sequences_of_all())
		skip_values(lfirst_oid(cell), values);
}
