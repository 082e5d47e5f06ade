/*-------------------------------------------------------------------------
 *
 * sequences.c
 *	  The sequences from which replicated tables get values.
 *
 * nextval() does not wait for a quorum.  Instead, a transaction that writes a replicated table
 * sends the positions of the table's sequences.  These cover every value in its rows, even a cached
 * one (CACHE).  So a new leader's sequences are past all committed rows.
 *
 * Transactions can read positions in one order and enter the log in another, so a position only
 * advances a sequence.  ALTER SEQUENCE .. RESTART and TRUNCATE .. RESTART IDENTITY lock the
 * sequence until commit, and so do we: their position is in log order, and is taken as it is.
 *
 * A value that the applier sets survives its abort.  That is harmless: the retry sets it again.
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
#include "replication/writeset/defaults.h"
#include "replication/writeset/replicated.h"
#include "replication/writeset/segments.h"
#include "replication/writeset/sequences.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/writeset.h"
#include "server/group/group.h"
#include "storage/lmgr.h"
#include "util/storage.h"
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
	int64		first_value;	/* with CYCLE: where the transaction found it */
} Position;

/* --- sessions --- */

/* The leadership of this node in which this session has last begun to take values. */
static RaftTerm cached_in = 0;

static bool were_set = false;

typedef struct Found
{
	Oid			sequence;
	int64		value;
} Found;

static List *found_list = NIL;		/* in TopTransactionContext */

/* Sequences lag until the node has applied all earlier entries, so the term counts only then. */
void
raft_sequences_renew_cache(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	RaftTerm	term;

	if (group == NULL)
		return;
	term = raft_group_term(group);
	pg_read_barrier();
	if (term == cached_in || raft_group_role(group) != RAFT_LEADER ||
		!raft_group_has_caught_up(group))
		return;
	ResetSequenceCaches();
	cached_in = term;
}

static const Found *
find_found(Oid sequence)
{
	ListCell   *cell;

	foreach(cell, found_list)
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
	found_list = lappend(found_list, found);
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

/* On a follower, a superuser could move any sequence back behind committed rows, irrevocably. */
void
raft_sequences_note_setval(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	if (group != NULL && raft_group_role(group) != RAFT_LEADER && raft_replicated_tables() != NIL)
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot execute setval() on a node that is not the leader of its Raft group"),
				 errdetail("This database has replicated tables, and their sequences follow those of the leader."),
				 errhint("Connect to the leader, or use ALTER SEQUENCE ... RESTART for a sequence that is not replicated.")));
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
	found_list = NIL;
}

static void
send_name(StringInfo out, const char *name)
{
	const char *converted = pg_server_to_any(name, (int) strlen(name), PG_UTF8);

	appendBinaryStringInfo(out, converted, (int) strlen(converted) + 1);
}

/* Keeps the lock, so that no other transaction restarts the sequence before our commit. */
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
	pq_sendint8(&position,
				sequence->rd_createSubid != InvalidSubTransactionId || raft_has_new_file(sequence));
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
			sequences = list_concat_unique_oid(sequences,
											   raft_defaults_sequences(lfirst_oid(cell)));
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

/* The distance between two values of a sequence with CYCLE.  "values" wraps to 0 for 2^64. */
static uint64
distance(const FormData_pg_sequence *definition, int64 from, int64 to)
{
	uint64		values = (uint64) definition->seqmax - (uint64) definition->seqmin + 1;
	uint64		forwards = (uint64) to - (uint64) from;

	if (to < from)
		forwards += values;
	return definition->seqincrement > 0 || forwards == 0 ? forwards : values - forwards;
}

/*
 * Does the sequence reach this position after the other?  With CYCLE that is certain only if the
 * transaction has passed the other; else other sessions moved it, and we assume the shorter way.
 */
static bool
is_later(const FormData_pg_sequence *definition, const Position *position,
		 const FormData_pg_sequence_data *other)
{
	int64		first = position->first_value;
	int64		last = position->last_value;

	if (last == other->last_value)
		return position->is_called && !other->is_called;
	if (!definition->seqcycle)
		return (last > other->last_value) == (definition->seqincrement > 0);
	return distance(definition, first, other->last_value) <= distance(definition, first, last) ||
		distance(definition, other->last_value, first) <=
		distance(definition, last, other->last_value);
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
				 errmsg("replicated sequence \"%s.%s\" does not exist on this node", schema, name),
				 errhint("Create it as on the other nodes.  This node then continues by itself.")));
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
						   (long long) definition->seqmax),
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
								   Int64GetDatum(position.last_value),
								   BoolGetDatum(position.is_called));
	relation_close(sequence, NoLock);
}

/* How many values are left before the sequence ends or wraps around? */
static uint64
count_rest(const FormData_pg_sequence *definition, int64 last_value)
{
	if (definition->seqincrement > 0)
		return ((uint64) definition->seqmax - (uint64) last_value) /
			(uint64) definition->seqincrement;
	return ((uint64) last_value - (uint64) definition->seqmin) / -(uint64) definition->seqincrement;
}

/*
 * Near its end, a sequence stays where it is: better to hand out a value twice than to run out.
 * Sessions may already be taking values, so setval() could move it back behind theirs.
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
