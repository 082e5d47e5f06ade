/*-------------------------------------------------------------------------
 *
 * identity.c
 *	  Chooses a table's key: the columns by which every node finds the same row.
 *
 * The leader chooses the key, and names its columns in the write set.  The table's REPLICA
 * IDENTITY plays no part in that; it concerns only PostgreSQL's logical replication.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/identity.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/sysattr.h"
#include "access/xact.h"
#include "catalog/pg_constraint.h"
#include "optimizer/optimizer.h"
#include "replication/indexes/build.h"
#include "replication/writeset/bytes.h"
#include "replication/writeset/values.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* Returns true if this transaction has created this tuple, in or after the command "since". */
static bool
has_written_tuple(HeapTuple tuple, CommandId since)
{
	return TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetXmin(tuple->t_data)) &&
		HeapTupleHeaderGetCmin(tuple->t_data) >= since;
}

/*
 * Returns true if this transaction has written a catalog row, in or after the command "since".
 * The row is looked up in a syscache by "oid" and, if the cache has a second key, by the attribute
 * number.  The row must exist.
 */
static bool
has_written_row(int cache, Oid oid, AttrNumber number, CommandId since)
{
	HeapTuple	row = SearchSysCache(cache, ObjectIdGetDatum(oid), Int16GetDatum(number), 0, 0);
	bool		is_ours = has_written_tuple(row, since);

	ReleaseSysCache(row);
	return is_ours;
}

/*
 * Returns true if this transaction may have made a column NOT NULL, in command "since" or later.
 * From PostgreSQL 18 on, VALIDATE CONSTRAINT does that by changing only
 * pg_constraint.convalidated.
 */
static bool
may_have_set_not_null(Oid table, AttrNumber column, CommandId since)
{
#if PG_VERSION_NUM >= 180000
	HeapTuple	constraint = findNotNullConstraintAttnum(table, column);

	if (constraint != NULL && has_written_tuple(constraint, since))
		return true;
#endif
	return has_written_row(ATTNUM, table, column, since);
}

/*
 * Returns true if the current transaction has written an index's pg_index row, as by creating the
 * index, or may have made one of its key columns NOT NULL.  Such an index cannot serve as the key
 * by which other nodes find rows: the rows from before the transaction, which other nodes must
 * find, can have equal values in its columns.
 */
static bool
is_new_key(Relation index)
{
	Form_pg_index form = index->rd_index;
	bool		is_new = has_written_row(INDEXRELID, form->indexrelid, 0, FirstCommandId);

	for (int i = 0; i < form->indnkeyatts; i++)
		is_new |= may_have_set_not_null(form->indrelid, form->indkey.values[i], FirstCommandId);
	return is_new;
}

bool
raft_identity_is_stricter(Relation table, CommandId since)
{
	TupleDesc	descriptor = RelationGetDescr(table);
	bool		found = false;

	for (int i = 0; i < descriptor->natts; i++)
		found |= raft_has_no_nulls(descriptor, i) &&
			may_have_set_not_null(RelationGetRelid(table), i + 1, since);
	foreach_oid(index, RelationGetIndexList(table))
		found |= has_written_row(INDEXRELID, index, 0, since);
	return found;
}

/*
 * Returns true if other nodes can find the table's rows by the columns of this index.  That takes
 * a valid, non-partial unique index on plain NOT NULL columns.  This transaction must not have
 * created or altered the index, or the definitions of these columns (is_new_key()).
 *
 * The columns must tell all rows apart at any moment.  A deferrable constraint does not promise
 * that, nor does one WITHOUT OVERLAPS (since PostgreSQL 18), which is also an exclusion
 * constraint.  Columns that can contain OIDs of roles or databases do not either: the OIDs of
 * dropped objects differ between nodes, so we treat them all as equal.
 */
static bool
is_suitable(Relation table, Relation index)
{
	Form_pg_index form = index->rd_index;
	TupleDesc	descriptor = RelationGetDescr(table);

	if (!form->indisunique || !form->indimmediate || form->indisexclusion || !form->indisvalid ||
		!heap_attisnull(index->rd_indextuple, Anum_pg_index_indpred, NULL))
		return false;
	for (int i = 0; i < form->indnkeyatts; i++)
	{
		int			column = form->indkey.values[i] - 1;

		if (column < 0 || !raft_has_no_nulls(descriptor, column) ||
			raft_type_has_oid_aliases(TupleDescAttr(descriptor, column)->atttypid))
			return false;
	}
	return !is_new_key(index);
}

/* Returns the table's attribute numbers of an index's key columns, leaving out expressions. */
static Bitmapset *
key_columns(Relation index)
{
	Bitmapset  *columns = NULL;

	for (int i = 0; i < index->rd_index->indnkeyatts; i++)
	{
		if (index->rd_index->indkey.values[i] > 0)
			columns = bms_add_member(columns, index->rd_index->indkey.values[i]);
	}
	return columns;
}

Bitmapset *
raft_identity_index_columns(Oid oid)
{
	Relation	index = index_open(oid, AccessShareLock);
	Bitmapset  *columns = key_columns(index);

	index_close(index, AccessShareLock);
	return columns;
}

/* Returns the attribute numbers of all columns of a table that are sent to other nodes. */
static Bitmapset *
all_columns(Relation table)
{
	TupleDesc	descriptor = RelationGetDescr(table);
	Bitmapset  *columns = NULL;

	for (int i = 0; i < descriptor->natts; i++)
	{
		if (raft_column_is_sent(TupleDescAttr(descriptor, i)))
			columns = bms_add_member(columns, i + 1);
	}
	return columns;
}

/*
 * Returns the columns by which other nodes find a row: those of the primary key if is_suitable()
 * accepts it, or else those of the first unique index that it accepts.  If there is no such index,
 * returns all columns that are sent, and sets *is_unique to false.
 */
Bitmapset *
raft_identity_columns(Relation table, bool *is_unique)
{
	List	   *indexes = RelationGetIndexList(table);
	Bitmapset  *columns = NULL;

	foreach_oid(oid, indexes)
	{
		Relation	index = index_open(oid, AccessShareLock);

		if ((columns == NULL || index->rd_index->indisprimary) && is_suitable(table, index))
			columns = key_columns(index);
		index_close(index, AccessShareLock);
	}
	list_free(indexes);
	*is_unique = columns != NULL;
	return *is_unique ? columns : all_columns(table);
}

/*
 * Adds to a set the attribute numbers of the table's columns that an index uses as key columns, in
 * expressions or in its predicate; 0 stands for the whole row.  Returns the set.
 */
static Bitmapset *
add_columns(Bitmapset *columns, Relation index)
{
	Bitmapset  *used = NULL;
	int			member = -1;

	columns = bms_join(columns, key_columns(index));

	/*
	 * Use the expressions as pg_index stores them.  RelationGetIndexExpressions() would fold
	 * constants, and so call functions of the table's owner.
	 */
	pull_varattnos(raft_index_stored_tree(index->rd_indextuple, Anum_pg_index_indexprs), 1, &used);
	pull_varattnos(raft_index_stored_tree(index->rd_indextuple, Anum_pg_index_indpred), 1, &used);
	while ((member = bms_next_member(used, member)) >= 0)
	{
		/* Skip system columns, but keep number 0, which is a reference to the whole row. */
		if (member + FirstLowInvalidHeapAttributeNumber >= 0)
			columns = bms_add_member(columns, member + FirstLowInvalidHeapAttributeNumber);
	}
	bms_free(used);
	return columns;
}

Bitmapset *
raft_identity_unique_columns(Relation table, bool *allows_duplicates)
{
	List	   *indexes = RelationGetIndexList(table);
	Bitmapset  *columns = NULL;

	*allows_duplicates = true;
	foreach_oid(oid, indexes)
	{
		Relation	index = index_open(oid, AccessShareLock);

		if (index->rd_index->indisunique || index->rd_index->indisexclusion)
		{
			columns = add_columns(columns, index);
			*allows_duplicates = false;
		}
		index_close(index, AccessShareLock);
	}
	list_free(indexes);
	return columns;
}
