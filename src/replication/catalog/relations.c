/*-------------------------------------------------------------------------
 *
 * relations.c
 *	  Creates, reassigns and drops the files of the relations whose catalog rows store.c replaces, and
 *	  builds their indexes.
 *
 * Each node has its own files, so relfilenode in a received row of pg_class is not a file number.
 * It is the OID of the relation (itself or another) whose old file the relation gets, or 0 for a
 * new, empty file.  An index keeps its entries only if its file and the file of its table belonged
 * together before; otherwise this node builds the index, if it is valid on the leader.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/genam.h"
#include "access/multixact.h"
#include "access/relation.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/heap.h"
#include "catalog/index.h"
#include "catalog/storage.h"
#include "catalog/storage_xlog.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "replication/catalog/relations.h"
#include "replication/catalog/rows.h"
#include "replication/indexes/build.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/writeset/decode.h"
#include "server/tables/index_rows.h"
#include "server/tables/task_rows.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "util/catch_errors.h"
#include "util/disk_reserve.h"
#include "util/pg_private.h"
#include "util/privileges.h"
#include "util/table_storage.h"
#include "util/threshold.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/*
 * If more relations than this have changed, their indexes are filled in one subtransaction.  From this
 * number on, AtEOSubXact_RelationCache() scans the whole relcache (MAX_EOXACT_LIST in relcache.c).
 */
#define FEW_RELATIONS	32

/* What storing the received catalog rows does to the relation with one OID. */
typedef struct Change
{
	Oid			oid;			/* hash key */

	bool		is_deleted;		/* true if the relation's old pg_class row was deleted, for a DROP
								 * or an update */
	char		old_kind;		/* relkind in the relation's deleted pg_class row; set only if
								 * is_deleted */
	RaftRelFile old_file;		/* the relation's file according to its deleted pg_class row; set
								 * only if is_deleted */
	bool		frees_file;		/* true if the relation's old file is to be dropped, because no new
								 * pg_class row has taken it over so far */

	bool		is_inserted;	/* true if a new pg_class row was inserted for the relation, for a
								 * CREATE or an update */
	char		kind;			/* the relation's relkind after the change; 0 if it is dropped */
	bool		has_new_file;	/* true if we have created a file for the relation: an empty one,
								 * or a copy in another tablespace */
	Oid			file_source;	/* OID of the relation whose old file this relation gets, often its
								 * own; InvalidOid if it starts empty or has no storage */
	Oid			old_toast;		/* the TOAST table to which the rows in that file point, if any */

	/* The remaining fields are used only for indexes. */
	bool		is_of_toast;	/* true if the index is in schema pg_toast */
	Oid			indexed;		/* old OID of the table for whose rows the index's file has all
								 * entries; InvalidOid if the file is new and empty, or is that of
								 * an invalid index */
	bool		checks_xmin;	/* indcheckxmin of the index whose old file this index gets */
	bool		has_flags;		/* true once this node's indisvalid, indisready and indcheckxmin
								 * have been decided for the index */
	bool		needs_build;	/* true if the index is valid for the group, but its file on this
								 * node is empty or incomplete */
	bool		is_filled;		/* true if fill_ahead() has filled the index's file */
	bool		ends_unbuilt;	/* true if the index was waiting for the maintenance worker to
								 * build it, and that request must be withdrawn */
} Change;

/* The relations that are affected by one set of received catalog rows. */
struct RaftRelations
{
	MemoryContext context;
	HTAB	   *by_oid;			/* the Change of each relation, by its OID */
	List	   *changes;		/* all entries (Change) of by_oid, in the order in which they were
								 * created */
	int			next;			/* position in "changes" at which fill_ahead() continues */
	bool		is_early;		/* true during raft_relations_build_early() */
	List	   *unbuilt;		/* OIDs of the indexes that were valid for the group, but not yet
								 * built here, at raft_relations_begin() */
	void		(*after_relation) (Oid);	/* if not NULL, for_each_change() calls this after each
											 * relation; may release locks */
};

RaftRelations *
raft_relations_begin(void (*after_relation) (Oid))
{
	RaftRelations *relations = palloc0(sizeof(RaftRelations));

	relations->context = CurrentMemoryContext;
	relations->by_oid = raft_hash_create("raft_pg relations", 32, sizeof(Oid), sizeof(Change),
										 CurrentMemoryContext);
	relations->unbuilt = raft_index_rows_unbuilt(NULL);
	relations->after_relation = after_relation;
	return relations;
}

/*
 * Returns the entry of relations->by_oid for the relation with this OID.  If there is none yet,
 * creates an entry that says that the relation keeps its file.
 */
static Change *
enter_relation(RaftRelations *relations, Oid oid)
{
	bool		found;
	Change	   *change = hash_search(relations->by_oid, &oid, HASH_ENTER, &found);

	if (!found)
	{
		MemoryContext context = MemoryContextSwitchTo(relations->context);

		*change = (Change) {.oid = oid,.file_source = oid};
		relations->changes = lappend(relations->changes, change);
		MemoryContextSwitchTo(context);
	}
	return change;
}

/*
 * Returns the relation whose old contents the given relation gets, which is the relation itself if
 * it is unchanged.  Returns InvalidOid if it starts empty.
 */
static Oid
file_source_of(RaftRelations *relations, Oid oid)
{
	const Change *change = hash_search(relations->by_oid, &oid, HASH_FIND, NULL);

	return change != NULL ? change->file_source : oid;
}

bool
raft_relations_is_emptied(RaftRelations *relations, Oid relation)
{
	return !OidIsValid(file_source_of(relations, relation));
}

/*
 * Calls "function" for each relation (Change) in relations->changes, including those that the
 * function itself adds.  After each call, frees the memory that the function has allocated, and
 * invokes the after_relation callback; with InvalidOid if fill_ahead() has reported the index already.
 */
static void
for_each_change(RaftRelations *relations, void (*function) (RaftRelations *, Change *))
{
	MemoryContext context = raft_context_enter("raft_pg relation");

	for (int i = 0; i < list_length(relations->changes); i++)
	{
		Change	   *change = list_nth(relations->changes, i);

		CHECK_FOR_INTERRUPTS();
		function(relations, change);
		MemoryContextReset(context);
		if (relations->after_relation != NULL)
			relations->after_relation(change->is_filled ? InvalidOid : change->oid);
	}
	raft_context_leave(context);
}

/* --- files --- */

/*
 * Returns the locator of the file with this number, in the tablespace that a row of pg_class
 * names.
 */
static RaftRelFile
locate_file(Form_pg_class form, Oid number)
{
	return (RaftRelFile) {
		OidIsValid(form->reltablespace) ? form->reltablespace : MyDatabaseTableSpace,
		MyDatabaseId, number
	};
}

void
raft_relations_note_deleted(RaftRelations *relations, HeapTuple row)
{
	Form_pg_class form = RAFT_FORM(pg_class, row);
	Change	   *change = enter_relation(relations, form->oid);

	change->is_deleted = true;
	change->old_kind = form->relkind;
	change->old_file = locate_file(form, form->relfilenode);
	change->frees_file = RELKIND_HAS_STORAGE(form->relkind) && !IsCatalogRelationOid(form->oid);
}

/*
 * Allocates an unused file number for a new row of pg_class, stores it in relfilenode, and returns
 * the file's locator.  The file is not created yet.
 */
static RaftRelFile
choose_file(Form_pg_class form)
{
	form->relfilenode = raft_new_file_number(form->reltablespace, form->relpersistence);
	return locate_file(form, form->relfilenode);
}

/*
 * Creates an empty file for a new row of pg_class, as heap_create() does, and sets relfilenode,
 * and for a table also relfrozenxid and relminmxid.  An unlogged table gets its init fork here; an
 * unlogged index or sequence gets that later, when it is built or initialized.
 */
static void
create_file(Form_pg_class form)
{
	RaftRelFile file = choose_file(form);
	SMgrRelation storage = RelationCreateStorage(file, form->relpersistence, true);

	if (RELKIND_HAS_TABLE_AM(form->relkind))
	{
		form->relfrozenxid = RecentXmin;
		form->relminmxid = GetOldestMultiXactId();
	}
	if (RELKIND_HAS_TABLE_AM(form->relkind) && form->relpersistence == RELPERSISTENCE_UNLOGGED)
	{
		smgrcreate(storage, INIT_FORKNUM, false);
		log_smgrcreate(&file, INIT_FORKNUM);
		smgrimmedsync(storage, INIT_FORKNUM);
	}
	smgrclose(storage);
	if (raft_new_file_hook != NULL)
		raft_new_file_hook(file, false);
}

/*
 * Copies the file of relation "file_source" to a new file in the tablespace that a new row of pg_class
 * names, and sets relfilenode in that row.  The old file is dropped at the commit.
 *
 * We use the heap's relation_copy_data callback also for indexes, since it copies the blocks of
 * all forks without interpreting them.
 */
static void
move_file(Form_pg_class form, Oid file_source)
{
	Relation	relation = relation_open(file_source, AccessExclusiveLock);
	RaftRelFile file = choose_file(form);

	raft_disk_require(RAFT_RESERVE_LAST);
	GetHeapamTableAmRoutine()->relation_copy_data(relation, &file);
	relation_close(relation, NoLock);
}

/*
 * Returns a copy of a pg_class row whose local columns, such as relfilenode, relpages and
 * relfrozenxid, have the values of the row "from".
 */
static HeapTuple
copy_local_columns(HeapTuple row, HeapTuple from)
{
	const RaftCatalog *catalog = raft_catalog_get(RelationRelationId);
	Datum		values[Natts_pg_class];
	bool		nulls[Natts_pg_class];
	bool		replaces[Natts_pg_class];

	heap_deform_tuple(from, catalog->descriptor, values, nulls);
	for (int i = 0; i < Natts_pg_class; i++)
		replaces[i] = catalog->classes[i] == RAFT_COLUMN_LOCAL;
	return heap_modify_tuple(row, catalog->descriptor, values, nulls, replaces);
}

/*
 * Sets change->indexed for an index to the OID of the table that the index's file covers
 * completely, or to InvalidOid if the file is that of an invalid index.  Also sets
 * change->is_of_toast (the index is in pg_toast) and change->checks_xmin (its indcheckxmin).  All
 * three come from the old catalog rows of the index that had the file before (change->file_source).
 */
static void
find_indexed_table(Change *change)
{
	HeapTuple	row = SearchSysCacheCopy1(INDEXRELID, ObjectIdGetDatum(change->file_source));
	Form_pg_index index = row == NULL ? NULL : RAFT_FORM(pg_index, row);

	change->is_of_toast = IsToastNamespace(get_rel_namespace(change->file_source));
	change->indexed = index != NULL && index->indisvalid ? index->indrelid : InvalidOid;
	change->checks_xmin = index != NULL && index->indcheckxmin;
}

/*
 * Lets a relation take over the old file of the relation with OID change->file_source, often itself.
 * Returns a copy of the received pg_class row "row" whose relfilenode is that file, or a new copy
 * of the file if the tablespace has changed.  Raises ERROR XX001 unless that relation's old pg_class
 * row has been deleted and has the same relkind and relpersistence as "row", and no other relation
 * has taken its file.
 *
 * The result also gets the other local columns of that relation's old row, such as relpages and
 * relfrozenxid.  We read these here rather than when we delete that row, because VACUUM can update
 * them in place up to the deletion.
 */
static HeapTuple
take_file(RaftRelations *relations, Change *change, HeapTuple row)
{
	Change	   *file_source = enter_relation(relations, change->file_source);
	HeapTuple	old_row = raft_catalog_object(RelationRelationId, change->file_source, NULL);
	Form_pg_class form = RAFT_FORM(pg_class, row);
	Form_pg_class old = old_row == NULL ? NULL : RAFT_FORM(pg_class, old_row);

	if (!file_source->frees_file || old == NULL || old->relkind != form->relkind ||
		old->relpersistence != form->relpersistence)
		raft_report_corrupted("a relation that cannot have the file that it names");
	file_source->frees_file = false;
	change->old_toast = old->reltoastrelid;
	row = copy_local_columns(row, old_row);
	if (raft_storage_is_discarded(old) && file_source != change)	/* see
																	 * raft_discard_dropped_tables() */
		raft_catalog_report_difference("pg_class",
									   psprintf("Table \"%s\" gets the file of table \"%s\", whose rows this node has discarded.",
												NameStr(form->relname), NameStr(old->relname)));
	if (raft_storage_is_discarded(old))
		RAFT_FORM(pg_class, row)->relrewrite = RAFT_DISCARDED;
	change->has_new_file = old->reltablespace != form->reltablespace;
	if (change->has_new_file)
		move_file(RAFT_FORM(pg_class, row), file_source->oid);
	if (form->relkind == RELKIND_INDEX)
		find_indexed_table(change);
	return row;
}

/*
 * Sets in "form" each of relhasindex, relhasrules, relhastriggers and relhassubclass that is set
 * in "row".  We never clear these hints; that is left to each node's VACUUM.
 */
static void
add_hints(Form_pg_class form, HeapTuple row)
{
	form->relhasindex |= RAFT_FORM(pg_class, row)->relhasindex;
	form->relhasrules |= RAFT_FORM(pg_class, row)->relhasrules;
	form->relhastriggers |= RAFT_FORM(pg_class, row)->relhastriggers;
	form->relhassubclass |= RAFT_FORM(pg_class, row)->relhassubclass;
}

HeapTuple
raft_relations_complete_class(RaftRelations *relations, HeapTuple sent, HeapTuple old)
{
	HeapTuple	row = heap_copytuple(sent);
	Form_pg_class form = RAFT_FORM(pg_class, row);
	Change	   *change = enter_relation(relations, form->oid);
	bool		has_storage = RELKIND_HAS_STORAGE(form->relkind);

	if (form->relpersistence == RELPERSISTENCE_TEMP ||
		(IsCatalogRelationOid(form->oid) && old == NULL))
		raft_report_corrupted("a relation that cannot be replicated");
	change->is_inserted = true;
	change->kind = form->relkind;
	change->is_of_toast = IsToastNamespace(form->relnamespace);
	change->file_source = IsCatalogRelationOid(form->oid) ? form->oid :
		has_storage ? form->relfilenode : InvalidOid;
	form->relfilenode = InvalidOid;
	form->reltuples = -1;

	/* A catalog stays where it is even if pg_global has another name here. */
	if (IsCatalogRelationOid(form->oid) || form->reltablespace == RAFT_SAME_TABLESPACE)
		form->reltablespace = old != NULL ? RAFT_FORM(pg_class, old)->reltablespace : InvalidOid;
	if (IsCatalogRelationOid(form->oid) ||
		(!has_storage && old != NULL && change->old_kind == form->relkind))
		row = copy_local_columns(row, old);
	else if (OidIsValid(change->file_source))
		row = take_file(relations, change, row);
	else if (has_storage)
	{
		create_file(form);
		change->has_new_file = true;
	}
	add_hints(RAFT_FORM(pg_class, row), sent);
	return row;
}

/*
 * Does the part of heap_drop_with_catalog() that deleting the replicated catalog rows does not
 * cover.  Schedules the relation's old file for removal at commit, unless a relation has taken it
 * over.  If the relation is dropped, also removes its cumulative statistics and relcache entry.
 */
static void
drop_relation(RaftRelations *relations, Change *change)
{
	if (change->frees_file)
		raft_drop_file_at_commit(change->old_file);
	if (!change->is_deleted || change->is_inserted)
		return;
	raft_drop_relation_counters(change->oid);
	RelationForgetRelation(change->oid);
}

void
raft_relations_drop(RaftRelations *relations)
{
	for_each_change(relations, drop_relation);
}

/* --- indexes --- */

/*
 * Sets indisvalid, indisready and indcheckxmin in a row of pg_index, and decides whether the index
 * must be built.  "is_valid" says whether the index is valid for the group.  On entry, the row has
 * the indisvalid and indisready that this node had before.
 *
 * An ordinary index becomes valid here only if it is valid for the group and its file has all
 * entries for its table.  It is ready for inserts only while it is valid, so an index that the
 * leader is building or dropping concurrently cannot reject any row here.  If an unbuilt index and
 * its table both keep their files, the flags stay as they are, since the maintenance worker will
 * still build it.
 *
 * The index of a TOAST table is marked valid in advance, and is built before any row is written,
 * because RelationReloadIndexInfo() would not notice that the flags of a system index have
 * changed.
 */
static void
set_flags(RaftRelations *relations, Change *change, Form_pg_index index, bool is_valid)
{
	Oid			table_file_source = file_source_of(relations, index->indrelid);
	bool		is_complete = OidIsValid(change->indexed) && change->indexed == table_file_source;
	bool		was_unbuilt = list_member_oid(relations->unbuilt, change->oid);

	change->has_flags = true;
	if (was_unbuilt && is_valid && !is_complete && change->file_source == change->oid &&
		table_file_source == index->indrelid)
		return;					/* the maintenance worker is still to build the index */
	change->ends_unbuilt = was_unbuilt;
	change->needs_build = is_valid && !is_complete;
	index->indisvalid = index->indisready = is_valid && (is_complete || change->is_of_toast);
	index->indcheckxmin = index->indisvalid && change->checks_xmin;
}

void
raft_relations_complete_index(RaftRelations *relations, HeapTuple row, HeapTuple old)
{
	Form_pg_index index = RAFT_FORM(pg_index, row);
	Change	   *change = enter_relation(relations, index->indexrelid);
	bool		is_valid = index->indisvalid;

	if (!change->is_inserted)
	{
		change->kind = get_rel_relkind(change->oid);
		find_indexed_table(change);
	}

	/*
	 * A partitioned index or the index of a system catalog needs no build.  Mark it ready, because
	 * pg_dump leaves out a partitioned index that is not.
	 */
	if (change->kind != RELKIND_INDEX || IsCatalogRelationOid(change->oid))
	{
		index->indisready = change->has_flags = true;
		return;
	}
	index->indisvalid = old != NULL && RAFT_FORM(pg_index, old)->indisvalid;
	index->indisready = old != NULL && RAFT_FORM(pg_index, old)->indisready;
	set_flags(relations, change, index, is_valid);
}

/*
 * Recomputes indisvalid, indisready and indcheckxmin for an index whose pg_index row was not among
 * the received rows, and updates that row if they change.  This is needed because the index or its
 * table may have got another file.
 */
static void
update_flags(RaftRelations *relations, Change *change)
{
	HeapTuple	row = raft_index_tuple_copy(change->oid);
	Form_pg_index index = RAFT_FORM(pg_index, row);
	Form_pg_index old = RAFT_FORM(pg_index, heap_copytuple(row));

	if (!change->is_inserted)
		find_indexed_table(change);
	set_flags(relations, change, index,
			  index->indisvalid || list_member_oid(relations->unbuilt, change->oid));
	if (index->indisvalid != old->indisvalid || index->indisready != old->indisready ||
		index->indcheckxmin != old->indcheckxmin)
		raft_index_tuple_update(row);
}

/*
 * Marks an index valid, and builds it at once into its empty file, as the table's owner.  The
 * caller must ensure that the table has no old row versions that another transaction could still
 * see.
 */
static void
build_directly(Relation table, const Change *change)
{
	HeapTuple	row = raft_index_tuple_copy(change->oid);
	RaftSelf	self;

	RAFT_FORM(pg_index, row)->indisvalid = RAFT_FORM(pg_index, row)->indisready = true;
	raft_index_tuple_update(row);
	raft_become_user(table->rd_rel->relowner, RAFT_RESTRICTED_READ_ONLY, &self);
	if (!change->is_filled)
		raft_index_fill(table, change->oid, false);
	raft_become_self(&self);
	raft_unbuilt_end(change->oid);
}

/*
 * Returns true if an index is to be built now: it is valid for the group but incomplete on this node.  That
 * is not so if an index outside pg_toast has become valid in the meantime, or if a later step of streamed
 * DDL has dropped the index.  raft_relations_build_early() takes only indexes without expressions or the
 * like, whose table has got an empty file.
 */
static bool
is_due(RaftRelations *relations, const Change *change)
{
	Relation	index;
	bool		is_early;

	if (!change->needs_build || get_rel_relkind(change->oid) != RELKIND_INDEX ||
		(!change->is_of_toast && get_index_isvalid(change->oid)))
		return false;
	if (!relations->is_early)
		return true;
	index = index_open(change->oid, AccessShareLock);
	is_early = raft_relations_is_emptied(relations, index->rd_index->indrelid) &&
		!raft_index_may_fail(index);
	index_close(index, AccessShareLock);
	return is_early;
}

/*
 * Returns true if an index must be built at once, however long that takes.  The applier needs two kinds
 * of indexes to write rows: the primary key or replica identity of a table that has got a new, empty
 * file, and the index of a TOAST table.
 */
static bool
is_urgent(RaftRelations *relations, Relation table, Relation index)
{
	if (!raft_is_applier() && raft_index_may_fail(index))
		return false;
	return IsToastRelation(table) ||
		(raft_relations_is_emptied(relations, RelationGetRelid(table)) &&
		 (index->rd_index->indisprimary || index->rd_index->indisreplident));
}

/* Builds an index if is_due(), or leaves the build to the maintenance worker. */
static void
build_index(RaftRelations *relations, Change *change)
{
	Relation	table;
	Relation	index;
	bool		is_emptied;
	bool		must_build;
	bool		is_plain;

	if (!is_due(relations, change))
		return;
	change->needs_build = false;
	table = table_open(IndexGetRelation(change->oid, false), ShareLock);
	index = index_open(change->oid, RowExclusiveLock);
	is_emptied = raft_relations_is_emptied(relations, RelationGetRelid(table));
	must_build = is_urgent(relations, table, index);
	is_plain = !raft_index_may_fail(index);

	/*
	 * If the index's file is not empty, give the index a new, empty one.  The planner opens even
	 * an invalid index, so the applier must first lock out all queries.
	 */
	if (!change->is_filled && RelationGetNumberOfBlocks(index) > 0)
	{
		if (raft_is_applier())
			LockRelation(index, AccessExclusiveLock);
		raft_storage_new_file(index);
	}
	index_close(index, NoLock);
	if (is_plain && (must_build || (is_emptied && RelationGetNumberOfBlocks(table) == 0)))
		build_directly(table, change);
	else if (change->is_filled)
		raft_index_mark_built(change->oid);
	else if (must_build)
		(void) raft_index_provide_now(table, change->oid);
	else
		raft_index_provide(table, change->oid);
	table_close(table, NoLock);
}

/*
 * Fills the new files of the indexes that are due, from relations->next on.  Runs in a subtransaction;
 * "arg" is the RaftRelations.
 *
 * The snapshot worker must not keep the locks that it takes here, because raft_locks_release_early() could
 * not release them later.  That is safe, since nothing but that worker changes the table before build_index()
 * locks it again.
 */
static void
fill_ahead(void *arg)
{
	RaftRelations *relations = arg;
	MemoryContext context = raft_context_enter("raft_pg index");

	while (relations->next < list_length(relations->changes))
	{
		Change	   *change = list_nth(relations->changes, relations->next++);
		Relation	table;
		Relation	index;

		CHECK_FOR_INTERRUPTS();
		MemoryContextReset(context);
		if (!change->has_new_file || !is_due(relations, change))
			continue;
		table = table_open(IndexGetRelation(change->oid, false), ShareLock);
		index = index_open(change->oid, RowExclusiveLock);
		change->is_filled = raft_index_fill_ahead(table, index, is_urgent(relations, table, index));
		index_close(index, RowExclusiveLock);
		table_close(table, raft_is_applier() ? NoLock : ShareLock);
		if (change->is_filled && relations->after_relation != NULL)
			relations->after_relation(change->oid);
	}
	raft_context_leave(context);
}

/*
 * Calls build_index() for each index.
 *
 * A build needs a subtransaction, since it may fail.  But at the end of each, AtSubCommit_smgr() and
 * AtEOSubXact_RelationCache() visit all files and relations that the transaction has made.  So if these
 * are many, we first fill all indexes in one subtransaction.  An error does not undo that for the earlier
 * indexes, and we go on with the next.  build_index() then repeats the one that has failed, and handles the error.
 */
static void
build_all(RaftRelations *relations, bool is_early)
{
	CommandCounterIncrement();
	relations->is_early = is_early;
	relations->next = 0;
	while (raft_exceeds(list_length(relations->changes), FEW_RELATIONS) &&
		   relations->next < list_length(relations->changes))
	{
		ErrorData  *error = raft_call_in_subtransaction(fill_ahead, relations);

		if (error != NULL && ShutdownRequestPending)
			ReThrowError(error);
		CHECK_FOR_INTERRUPTS();
	}
	for_each_change(relations, build_index);
}

void
raft_relations_build_indexes(RaftRelations *relations)
{
	build_all(relations, false);
}

void
raft_relations_build_early(RaftRelations *relations)
{
	build_all(relations, true);
}

/* --- once the new catalog rows are visible --- */

/*
 * Deletes what this node stores locally about a dropped relation: its rows in pg_statistic, and
 * for an index its row in raft.indexes.
 */
static void
forget_dropped(const Change *change)
{
	RemoveStatistics(change->oid, 0);
	if (change->old_kind == RELKIND_INDEX || change->old_kind == RELKIND_PARTITIONED_INDEX)
		raft_index_row_delete(change->oid);
}

/*
 * If a table has kept its rows while the file of its TOAST table has passed to another relation,
 * gives it a copy of its file in which the TOAST pointers name that relation.  The rows keep their
 * places, so the indexes stay valid.  We must not change the old file, since we may yet abort.
 */
static void
follow_toast_file(RaftRelations *relations, Change *change, Relation table)
{
	Oid			toast = table->rd_rel->reltoastrelid;
	HeapTuple	row;

	if (change->kind != RELKIND_RELATION || change->file_source != change->oid ||
		!OidIsValid(change->old_toast) || toast == change->old_toast ||
		file_source_of(relations, toast) != change->old_toast)
		return;
	LockRelationOid(toast, AccessShareLock);
	if (!raft_storage_has_pages(toast))
		return;
	row = raft_catalog_cached(RELOID, change->oid, "relation");
	move_file(RAFT_FORM(pg_class, row), change->oid);
	raft_catalog_update(RelationRelationId, row);
	raft_assume_new_file(table);
	CommandCounterIncrement();
	raft_storage_repoint(table);
}

/*
 * Prepares a relation whose new pg_class row has become visible: tells the relcache if the file is
 * new, initializes a sequence that has a new, empty file, and, if a table has not kept its
 * contents, adds its indexes to relations->changes, so that prepare_index() checks them.  For a
 * dropped relation, deletes its rows in pg_statistic and raft.indexes instead.
 *
 * Opening the relation also makes the relcache check its catalog rows, so that the applier, rather
 * than a later reader, gets the error if one is damaged.
 */
static void
prepare_file(RaftRelations *relations, Change *change)
{
	Relation	relation;

	if (change->is_deleted && !change->is_inserted)
		forget_dropped(change);
	if (!change->is_inserted)
		return;
	relation = relation_open(change->oid, AccessShareLock);

	/* With wal_level = minimal, the commit syncs a file only if the relcache knows it as new. */
	if (change->has_new_file)
		raft_assume_new_file(relation);
	follow_toast_file(relations, change, relation);
	if (change->kind == RELKIND_SEQUENCE && !OidIsValid(change->file_source))
		raft_sequence_initialize(relation);
	if (RELKIND_HAS_TABLE_AM(change->kind) && change->file_source != change->oid)
	{
		foreach_oid(index, RelationGetIndexList(relation))
			enter_relation(relations, index)->kind = RELKIND_INDEX;
	}
	relation_close(relation, AccessShareLock);
}

/*
 * Prepares an index for the rows of the write set.  Marks it invalid in pg_index if its file does
 * not cover its table, and withdraws an obsolete request to the maintenance worker to build it.
 * Builds the index of a TOAST table right away if necessary, since that is needed as soon as rows
 * are written.  Does nothing for other kinds of relations, nor for the indexes of system catalogs.
 */
static void
prepare_index(RaftRelations *relations, Change *change)
{
	if (change->kind != RELKIND_INDEX || IsCatalogRelationOid(change->oid))
		return;
	if (!change->has_flags)
		update_flags(relations, change);
	if (change->ends_unbuilt)
		raft_unbuilt_end(change->oid);

	/* A file that is waiting to be rebuilt can pass to a new index, as in ALTER COLUMN TYPE. */
	if (OidIsValid(change->file_source) && change->file_source != change->oid &&
		(raft_task_exists(RAFT_TASK_REINDEX, change->file_source, false) ||
		 raft_task_exists(RAFT_TASK_REINDEX, change->file_source, true)))
		raft_task_add(RAFT_TASK_REINDEX, change->oid, NULL);
	if (change->needs_build && IsToastNamespace(get_rel_namespace(change->oid)))
		build_index(relations, change);
}

void
raft_relations_prepare(RaftRelations *relations)
{
	for_each_change(relations, prepare_file);
	for_each_change(relations, prepare_index);
}
