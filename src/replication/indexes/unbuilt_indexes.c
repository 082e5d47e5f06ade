/*-------------------------------------------------------------------------
 *
 * unbuilt_indexes.c
 *	  Unbuilt indexes: valid for the group, but still invalid on this node.
 *
 * An index is "unbuilt" if the leader has it, but this node has not finished building it.  To
 * PostgreSQL it is simply an invalid index, so no query uses it, even if our library is not loaded.
 * The flag is_unbuilt in its row of raft.indexes distinguishes it, also after a crash, from an
 * index that is invalid on all nodes.  REINDEX can make the index valid without telling us, so the
 * flag counts only as long as pg_index shows the index as invalid.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/unbuilt_indexes.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/pg_am.h"
#include "catalog/pg_index.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "replication/indexes/search_path.h"
#include "server/tables/index_rows.h"
#include "server/tables/node.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"
#include "utils/typcache.h"

static bool has_new_unbuilt = false;	/* true if this process has marked an index as unbuilt
										 * since raft_unbuilt_take_added() was last called */
static bool has_new_constraint = false; /* like has_new_unbuilt, but only for a unique or exclusion
										 * index */

HeapTuple
raft_index_tuple_copy(Oid index)
{
	return raft_catalog_cached(INDEXRELID, index, "index");
}

void
raft_index_tuple_update(HeapTuple tuple)
{
	raft_catalog_update(IndexRelationId, tuple);
	CacheInvalidateRelcacheByRelid(RAFT_FORM(pg_index, tuple)->indrelid);
	CommandCounterIncrement();
}

/*
 * Sets an index's flags in pg_index.
 *
 * An index that is made valid also gets indcheckxmin.  Our builds index only the rows that are visible at
 * the time, because an expression may fail for a dead row version of the table.  indcheckxmin prevents the
 * planner from using the index in older transactions, which may still see such rows, and in the current
 * one.
 */
void
raft_index_set_flags(Oid index, RaftIndexFlags flags)
{
	HeapTuple	tuple = raft_index_tuple_copy(index);
	Form_pg_index form = (Form_pg_index) GETSTRUCT(tuple);

	form->indisready = flags == RAFT_FLAGS_READY || flags == RAFT_FLAGS_VALID;
	form->indisvalid = form->indcheckxmin = flags == RAFT_FLAGS_IDENTITY || flags == RAFT_FLAGS_VALID;
	raft_index_tuple_update(tuple);
}

bool
raft_index_cannot_compare(Relation index, int key)
{
	Oid			type = TupleDescAttr(RelationGetDescr(index), key)->atttypid;

	return index->rd_rel->relam != HASH_AM_OID &&
		(index->rd_opcintype[key] == ANYARRAYOID || index->rd_opcintype[key] == RECORDOID) &&
		!OidIsValid(lookup_type_cache(type, TYPECACHE_CMP_PROC)->cmp_proc);
}

bool
raft_index_may_fail(Relation index)
{
	for (int i = 0; i < IndexRelationGetNumberOfKeyAttributes(index); i++)
	{
		if (index->rd_opfamily[i] >= FirstNormalObjectId || raft_index_cannot_compare(index, i))
			return true;
	}
	return !heap_attisnull(index->rd_indextuple, Anum_pg_index_indexprs, NULL) ||
		!heap_attisnull(index->rd_indextuple, Anum_pg_index_indpred, NULL) ||
		raft_index_has_users_range(RelationGetRelid(index));
}

/*
 * Returns a new RaftUnbuilt for an index, from its row of pg_index; the caller must check that
 * raft.indexes marks the index as unbuilt.  Returns NULL if pg_index shows that the index is valid,
 * is being dropped, or no longer exists.
 */
static RaftUnbuilt *
describe_unbuilt(Oid index)
{
	HeapTuple	tuple = SearchSysCacheCopy1(INDEXRELID, ObjectIdGetDatum(index));
	Form_pg_index form;
	RaftUnbuilt *unbuilt;

	if (!HeapTupleIsValid(tuple))
		return NULL;
	form = (Form_pg_index) GETSTRUCT(tuple);
	if (form->indisvalid || !form->indislive)
		return NULL;
	unbuilt = palloc(sizeof(RaftUnbuilt));
	*unbuilt = (RaftUnbuilt) {index, form->indrelid, form->indisunique || form->indisexclusion};
	return unbuilt;
}

List *
raft_unbuilt_list(void)
{
	List	   *all = NIL;

	foreach_oid(index, raft_replicates_database() ? raft_index_rows_unbuilt(NULL) : NIL)
	{
		RaftUnbuilt *unbuilt = describe_unbuilt(index);

		if (unbuilt != NULL)
			all = lappend(all, unbuilt);
	}
	return all;
}

bool
raft_is_unbuilt(Oid index)
{
	RaftIndexRow row;

	return describe_unbuilt(index) != NULL && raft_replicates_database() &&
		raft_index_row_read(index, &row) && row.is_unbuilt;
}

List *
raft_unbuilt_of(Relation table)
{
	List	   *all = NIL;

	foreach_oid(index, RelationGetIndexList(table))
	{
		if (!get_index_isvalid(index) && raft_is_unbuilt(index))
			all = lappend(all, describe_unbuilt(index));
	}
	return all;
}

Oid
raft_unbuilt_constraint(Oid table)
{
	foreach_ptr(const RaftUnbuilt, unbuilt, raft_unbuilt_list())
	{
		if (unbuilt->table == table && unbuilt->is_constraint)
			return unbuilt->index;
	}
	return InvalidOid;
}

void
raft_unbuilt_begin(Oid index)
{
	RaftIndexRow row = {.index = index,.search_path = "",.memory = maintenance_work_mem};
	const RaftUnbuilt *unbuilt;

	raft_index_set_flags(index, RAFT_FLAGS_OFF);
	(void) raft_index_row_read(index, &row);
	row.is_unbuilt = true;
	row.error = NULL;
	raft_index_row_store(&row);
	raft_assert(!get_index_isvalid(index));
	unbuilt = describe_unbuilt(index);
	has_new_unbuilt = true;
	has_new_constraint |= unbuilt != NULL && unbuilt->is_constraint;
}

void
raft_unbuilt_end(Oid index)
{
	RaftIndexRow row;

	if (!raft_index_row_read(index, &row) || !row.is_unbuilt)
		return;
	row.is_unbuilt = false;
	row.error = NULL;
	if (row.settings != NULL || raft_index_runs_users_code(index))
		raft_index_row_store(&row);
	else
		raft_index_row_delete(index);
}

bool
raft_unbuilt_take_added(bool *has_constraint)
{
	bool		were_added = has_new_unbuilt;

	*has_constraint = has_new_constraint;
	has_new_unbuilt = has_new_constraint = false;
	return were_added;
}

/*
 * Returns an index of the table that is ready for inserts although it is invalid for the whole
 * group, not just unbuilt here.  Returns InvalidOid if there is none.  Like ExecCloseIndices(), keeps
 * no lock on an index.
 */
static Oid
find_ready_invalid(Relation table)
{
	List	   *indexes = RelationGetIndexList(table);
	Oid			found = InvalidOid;

	foreach_oid(oid, indexes)
	{
		Relation	index = index_open(oid, RowExclusiveLock);

		if (!index->rd_index->indisvalid && index->rd_index->indisready && !raft_is_unbuilt(oid))
			found = oid;
		index_close(index, RowExclusiveLock);
	}
	list_free(indexes);
	return found;
}

/*
 * Clears indisready for those indexes of the table that are invalid for the whole group, not just
 * unbuilt on this node, so that they receive no rows.
 *
 * PostgreSQL inserts into an index, evaluating its expressions and checking uniqueness, as soon as the
 * index is ready.  A former leader that had begun to create or drop an index concurrently may have it in
 * that state, while the current leader does not.  If there is such an index, we lock the table exclusively.
 * That waits until the concurrent statement has ended, so it cannot go on to validate an index that is
 * missing our rows.  We look again after the wait, because the index may have become valid or been dropped
 * in the meantime.
 */
void
raft_invalid_switch_off(Relation table)
{
	Oid			index;

	if (!OidIsValid(find_ready_invalid(table)))
		return;
	LockRelation(table, AccessExclusiveLock);
	while (OidIsValid(index = find_ready_invalid(table)))
		raft_index_set_flags(index, RAFT_FLAGS_OFF);
}
