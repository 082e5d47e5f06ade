/*-------------------------------------------------------------------------
 *
 * collisions.c
 *	  Keeps references to dropped objects from colliding in a unique index.
 *
 * A value of regclass keeps this node's OID when its table is dropped.  If the leader later writes
 * a row with its own OID of another dropped table, the two can be equal here, and not there.  Both
 * stand for nothing, so the new one can just as well have another number.
 *
 * The old one may be a number that a client has made up, and that an object has got since.  Then
 * the new row loses its reference to that object, which raft_verify() reports: we must not stop.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/collisions.h"

#include "catalog/index.h"
#include "executor/executor.h"
#include "utils/rel.h"

/* With so many attempts of each sort, a row that still collides does so for another reason. */
#define ATTEMPTS	4

static Bitmapset *
columns_with_references(const RaftDecodedColumns *columns)
{
	Bitmapset  *numbers = NULL;

	for (int i = 0; i < columns->n; i++)
	{
		if (raft_codec_has_references(columns->of[i].codec))
			numbers = bms_add_member(numbers, columns->of[i].index + 1);
	}
	return numbers;
}

/* We cannot tell what an expression makes of a reference. */
static bool
is_at_risk(Form_pg_index index, const Bitmapset *references)
{
	if (!(index->indisunique || index->indisexclusion) || !index->indimmediate ||
		!index->indisvalid || !index->indisready)
		return false;
	for (int i = 0; i < index->indnkeyatts; i++)
	{
		if (index->indkey.values[i] == 0 || bms_is_member(index->indkey.values[i], references))
			return true;
	}
	return false;
}

List *
raft_collisions_indexes(ResultRelInfo *table, const RaftDecodedColumns *columns)
{
	Bitmapset  *references = columns_with_references(columns);
	List	   *indexes = NIL;

	for (int i = 0; references != NULL && i < table->ri_NumIndices; i++)
	{
		Relation	index = table->ri_IndexRelationDescs[i];

		if (!is_at_risk(index->rd_index, references))
			continue;
		if (!index->rd_index->indisexclusion)
			BuildSpeculativeIndexInfo(index, table->ri_IndexRelationInfo[i]);
		indexes = lappend_oid(indexes, RelationGetRelid(index));
	}
	return indexes;
}

static void
renumber(const RaftDecodedColumns *columns, TupleTableSlot *row, bool all)
{
	for (int i = 0; i < columns->n; i++)
	{
		const RaftDecodedColumn *column = &columns->of[i];

		if (raft_codec_has_references(column->codec) && !row->tts_isnull[column->index])
			row->tts_values[column->index] =
				raft_value_renumber(column->codec, row->tts_values[column->index], all);
	}
}

void
raft_collisions_avoid(ResultRelInfo *table, List *indexes, const RaftDecodedColumns *columns,
					  TupleTableSlot *row, EState *estate)
{
	ItemPointerData other;

	for (int attempt = 1; attempt <= 2 * ATTEMPTS; attempt++)
	{
		if (raft_fits_indexes(table, row, estate, &other, indexes))
			return;
		renumber(columns, row, attempt > ATTEMPTS);
	}
}
