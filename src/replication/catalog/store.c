/*-------------------------------------------------------------------------
 *
 * store.c
 *	  Stores the catalog rows of another node, and performs the side effects of the DDL that wrote
 *	  them.
 *
 * Both log entries (apply.c) and Raft snapshots (merge.c) write catalog rows through this file.  We
 * delete and insert the rows with CatalogTupleDelete() and CatalogTupleInsertWithInfo(), which
 * also queue most cache invalidations.  What remains is what DDL does besides writing replicated
 * rows: it keeps the files of relations (relations.c), the statistics and some hint flags in line
 * with these rows.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/relation.h"
#include "access/table.h"
#include "access/toast_internals.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/heap.h"
#include "catalog/indexing.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_database.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_event_trigger.h"
#include "catalog/pg_index.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_rewrite.h"
#include "catalog/pg_shdepend.h"
#include "catalog/pg_statistic_ext.h"
#include "catalog/pg_statistic_ext_data.h"
#include "catalog/pg_subscription.h"
#include "catalog/pg_subscription_rel.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "catalog/storage.h"
#include "commands/dbcommands.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/builtins/builtin_functions.h"
#include "replication/catalog/constants.h"
#include "replication/catalog/relations.h"
#include "replication/catalog/store.h"
#include "replication/catalog/subscription_hooks.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/dependents.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/pg_locale.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/*
 * The hint flags of pg_class, such as relhasindex, without which PostgreSQL does not look for a
 * relation's rows in another catalog.  Whenever we insert a row into one of these catalogs, we
 * make sure that its relation has the flag.  We cannot rely on the leader to send it: this node's
 * VACUUM may have cleared a flag that is still set on the leader.
 */
static const struct
{
	Oid			catalog;		/* the catalog whose rows PostgreSQL ignores unless their relation
								 * has the pg_class flag */
	AttrNumber	relation;		/* number of the column in "catalog" that has the OID of the
								 * relation to flag */
	Size		flag;			/* offset of the flag in FormData_pg_class */
}			hints[] = {
	{IndexRelationId, Anum_pg_index_indrelid, offsetof(FormData_pg_class, relhasindex)},
	{RewriteRelationId, Anum_pg_rewrite_ev_class, offsetof(FormData_pg_class, relhasrules)},
	{TriggerRelationId, Anum_pg_trigger_tgrelid, offsetof(FormData_pg_class, relhastriggers)},
	{InheritsRelationId, Anum_pg_inherits_inhparent, offsetof(FormData_pg_class, relhassubclass)},
};

const RaftSubscriptionHooks *raft_subscription_hooks = NULL;

/* The state of storing one set of catalog rows, from raft_store_begin() on. */
struct RaftStore
{
	MemoryContext context;		/* memory context that contains this struct and its lists */
	MemoryContext row_context;	/* reset after each row is deleted or inserted */
	bool		is_unrelated;	/* true if a new row may describe a different object than the old
								 * row with the same key, as when a Raft snapshot is installed */
	CommandId	command;		/* the command ID at raft_store_begin(), which must not advance
								 * before raft_store_end() */
	RaftRelations *relations;	/* tracks which relations get other files, and which indexes must
								 * be built */
	RaftAttributeVersions versions; /* state for giving columns this node's WAL positions in
									 * attoptions, by which PostgreSQL detects outdated composite
									 * values */
	Relation	catalog;		/* the catalog that is open for writing, or NULL */
	CatalogIndexState indexes;	/* the open indexes of the catalog that is open for writing */

	/* The remaining fields collect work for raft_store_end(). */
	List	   *with_constants; /* inserted rows (RaftRow) with constants, such as role OIDs in
								 * expressions, whose bytes must be rebuilt for this node */
	List	   *hinted[lengthof(hints)];	/* for each element of hints[], OIDs of the relations
											 * in whose pg_class rows that flag, such as
											 * relhasindex, must be set */
	List	   *domains;		/* OIDs of the domains whose constraints have changed, and whose
								 * cache entries must be invalidated */
	List	   *retyped;		/* OIDs of the relations in which a column has changed its type;
								 * statistics with values of their row types must be removed */
	List	   *placed;			/* OIDs of the relations whose dependency on a tablespace may have
								 * changed */
	List	   *functions;		/* OIDs of the functions whose pg_proc rows were deleted; those
								 * that are not inserted again lose their cumulative statistics */
	List	   *statistics;		/* OIDs of the statistics objects whose pg_statistic_ext rows were
								 * deleted */
	List	   *subscriptions;	/* OIDs in the changed rows of pg_subscription */
	List	   *synchronizing;	/* OIDs of the subscriptions in the changed rows of
								 * pg_subscription_rel */
	bool		has_login_trigger;	/* true if a login event trigger was inserted, so that
									 * pg_database.dathasloginevt must be set */
};

RaftStore *
raft_store_begin(bool is_unrelated, void (*after_relation) (Oid))
{
	RaftStore  *store = palloc0(sizeof(RaftStore));

	CommandCounterIncrement();
	store->context = CurrentMemoryContext;
	store->row_context = raft_context_create("raft_pg catalog row");
	store->is_unrelated = is_unrelated;
	store->relations = raft_relations_begin(after_relation);
	store->command = GetCurrentCommandId(false);
	return store;
}

/*
 * Prepares for storing thousands of catalog rows.  We invalidate all relations at once, because
 * AddRelcacheInvalidationMessage() compares each message with all earlier ones of the command, until it
 * finds one for the same relation or for all.  RelationCacheInvalidate() skips relations that have got a
 * file in this transaction, so those still need messages of their own.
 */
void
raft_store_expect_many_rows(void)
{
	RaftRelFile *files;

	if (smgrGetPendingDeletes(false, &files) == 0)
		CacheInvalidateRelcacheAll();
}

/*
 * Makes "catalog" the catalog that is open for writing, and closes the previous one if it differs.
 * NULL only closes.  raft_store_delete() and raft_store_insert() always call this, so we also
 * assert here that the command counter has not advanced, which would let the caches see an
 * incomplete state.
 */
static void
switch_catalog(RaftStore *store, const RaftCatalog *catalog)
{
	MemoryContext context;

	raft_assert(GetCurrentCommandId(false) == store->command);
	if (store->catalog != NULL && catalog != NULL &&
		RelationGetRelid(store->catalog) == catalog->oid)
		return;
	if (store->catalog != NULL)
	{
		CatalogCloseIndexes(store->indexes);
		table_close(store->catalog, NoLock);
	}
	context = MemoryContextSwitchTo(store->context);
	store->catalog = catalog == NULL ? NULL : table_open(catalog->oid, RowExclusiveLock);
	store->indexes = catalog == NULL ? NULL : CatalogOpenIndexes(store->catalog);
	MemoryContextSwitchTo(context);
}

/*
 * Appends an OID to one of the store's lists, in the store's memory context.  Does nothing if the
 * OID is invalid, or is already the last element.
 */
static void
remember_oid(RaftStore *store, List **list, Oid oid)
{
	MemoryContext context = MemoryContextSwitchTo(store->context);

	if (OidIsValid(oid) && (*list == NIL || llast_oid(*list) != oid))
		*list = lappend_oid(*list, oid);
	MemoryContextSwitchTo(context);
}

/* Remembers a deleted or inserted row for record_tablespace(), if it is of a relation in one. */
static void
note_tablespace(RaftStore *store, const RaftCatalog *catalog, HeapTuple row)
{
	if (catalog->oid == RelationRelationId && OidIsValid(RAFT_FORM(pg_class, row)->reltablespace))
		remember_oid(store, &store->placed, RAFT_FORM(pg_class, row)->oid);
}

/* --- deleting --- */

void
raft_store_delete(RaftStore *store, const RaftCatalog *catalog, HeapTuple row)
{
	MemoryContext context = MemoryContextSwitchTo(store->row_context);

	switch_catalog(store, catalog);
	CatalogTupleDelete(store->catalog, &row->t_self);

	/*
	 * Refresh the catalog snapshot.  A VACUUM FULL on this node may have only just written the row
	 * version that we have deleted, and we must be able to see that version later, to copy its
	 * local columns.
	 */
	InvalidateCatalogSnapshot();
	note_tablespace(store, catalog, row);
	if (catalog->oid == RelationRelationId)
		raft_relations_note_deleted(store->relations, row);
	else if (catalog->oid == ConstraintRelationId)
		remember_oid(store, &store->domains, RAFT_FORM(pg_constraint, row)->contypid);
	else if (catalog->oid == ProcedureRelationId)
		remember_oid(store, &store->functions, RAFT_FORM(pg_proc, row)->oid);
	else if (catalog->oid == StatisticExtRelationId)
		remember_oid(store, &store->statistics, RAFT_FORM(pg_statistic_ext, row)->oid);
	else if (catalog->oid == SubscriptionRelationId)
		remember_oid(store, &store->subscriptions, RAFT_FORM(pg_subscription, row)->oid);
	else if (catalog->oid == SubscriptionRelRelationId)
		remember_oid(store, &store->synchronizing, RAFT_FORM(pg_subscription_rel, row)->srsubid);
	else if (catalog->oid == AttributeRelationId && store->is_unrelated &&
			 RAFT_FORM(pg_attribute, row)->attnum > 0)
		RemoveStatistics(RAFT_FORM(pg_attribute, row)->attrelid,
						 RAFT_FORM(pg_attribute, row)->attnum);
	MemoryContextSwitchTo(context);
	MemoryContextReset(store->row_context);
}

/* --- inserting --- */

/*
 * Returns a copy of a pg_attribute row with the fast default (attmissingval) of this node's old
 * row "old", or without a fast default if "old" is NULL.
 *
 * We do not take the sender's value, because a fast default goes with the table's file: each node
 * may have rewritten its own file, and so have stored the value in all rows.  The array is labeled
 * with the column's new type, since ALTER TABLE can change that to a binary compatible type.
 */
static HeapTuple
keep_fast_default(const RaftCatalog *catalog, HeapTuple row, HeapTuple old)
{
	bool		isnull = true;
	Datum		value = old == NULL ? (Datum) 0 :
		raft_row_value(catalog, old, Anum_pg_attribute_attmissingval, &isnull);
	ArrayType  *array = isnull ? NULL : DatumGetArrayTypePCopy(value);

	if (array != NULL)
		ARR_ELEMTYPE(array) = RAFT_FORM(pg_attribute, row)->atttypid;
	row = raft_row_replace(catalog, row, Anum_pg_attribute_attmissingval, PointerGetDatum(array));
	RAFT_FORM(pg_attribute, row)->atthasmissing = !isnull;
	return row;
}

/*
 * Sets the node-specific parts of a received pg_attribute row: attmissingval, and the WAL position
 * that recent minor releases keep in attoptions.  Only a column that is added to an existing file
 * keeps the sender's attmissingval.  "old" is this node's previous row of the column, or NULL.
 *
 * Also removes the column's rows from pg_statistic if its type or collation changes.  The planner
 * would crash on values of the wrong type.  (If store->is_unrelated, raft_store_delete() has
 * removed them already.)
 */
static void
complete_attribute(RaftStore *store, RaftRow *row, HeapTuple old)
{
	Form_pg_attribute column = RAFT_FORM(pg_attribute, row->tuple);
	bool		is_emptied = raft_relations_is_emptied(store->relations, column->attrelid);

	if (old != NULL && !store->is_unrelated && column->attnum > 0 &&
		(column->atttypid != RAFT_FORM(pg_attribute, old)->atttypid ||
		 column->attcollation != RAFT_FORM(pg_attribute, old)->attcollation))
		RemoveStatistics(column->attrelid, column->attnum);
	if (old != NULL && !column->attisdropped &&
		column->atttypid != RAFT_FORM(pg_attribute, old)->atttypid)
		remember_oid(store, &store->retyped, column->attrelid);

	/*
	 * An existing column keeps this node's fast default (attmissingval), unless it is dropped.  A
	 * table with a new, empty file needs none, since its rows arrive with all their values.  So
	 * only a column that is added to an existing file takes the sender's value.
	 */
	if (old != NULL || is_emptied)
	{
		/*
		 * When a Raft snapshot is installed, the old row may belong to a different table that had
		 * this OID here.  So discard its attmissingval if the column's type differs.
		 */
		is_emptied |= store->is_unrelated && old != NULL &&
			column->atttypid != RAFT_FORM(pg_attribute, old)->atttypid;
		row->tuple = keep_fast_default(row->catalog, row->tuple,
									   is_emptied || column->attisdropped ? NULL : old);
		row->constants.len = 0;
	}
	row->tuple = raft_attribute_set_version(&store->versions, row->tuple, old);
}

/*
 * Returns a copy of a received pg_collation row with this node's value of collversion: the library
 * version with which this node builds its indexes.  An existing collation keeps the version in
 * "old", this node's previous row.  If "old" is NULL, the collation gets the result of
 * get_collation_actual_version(), unless it has no version on the sender.
 */
static HeapTuple
complete_collation(const RaftCatalog *catalog, HeapTuple row, HeapTuple old)
{
	char		provider = RAFT_FORM(pg_collation, row)->collprovider;
	int			column = provider == COLLPROVIDER_LIBC ? Anum_pg_collation_collcollate :
		RAFT_COLLATION_LOCALE_COLUMN;
	bool		isnull;
	Datum		value;
	char	   *version;

	if (old != NULL)
	{
		value = raft_row_value(catalog, old, Anum_pg_collation_collversion, &isnull);
		return raft_row_replace(catalog, row, Anum_pg_collation_collversion, value);
	}
	value = raft_row_value(catalog, row, column, &isnull);
	version = isnull || heap_attisnull(row, Anum_pg_collation_collversion, NULL) ? NULL :
		get_collation_actual_version(provider, TextDatumGetCString(value));
	return raft_row_replace(catalog, row, Anum_pg_collation_collversion,
							version != NULL ? CStringGetTextDatum(version) : (Datum) 0);
}

/*
 * Returns the row with the same key that this node had before raft_store_begin(), or NULL.  The
 * catalog snapshot still shows that row, even if we have deleted it.
 */
static HeapTuple
find_old(const RaftRow *row)
{
	List	   *rows = raft_catalog_find(row->catalog, row->tuple, NULL);

	return rows == NIL ? NULL : linitial(rows);
}

/*
 * Raises an ERROR if "old", this server's row with the OID of a received subscription, belongs to
 * another database.  The leader could avoid only the OIDs on its own server.
 */
static void
check_subscription(HeapTuple old)
{
	Form_pg_subscription form = old != NULL ? RAFT_FORM(pg_subscription, old) : NULL;

	if (form != NULL && form->subdbid != MyDatabaseId)
		ereport(ERROR,
				(errcode(ERRCODE_DUPLICATE_OBJECT),
				 errmsg("subscription \"%s\" of database \"%s\" has the OID of a replicated subscription",
						NameStr(form->subname), get_database_name(form->subdbid)),
				 errhint("Drop it, and create it again.  This node then continues by itself.")));
}

/*
 * Gives a received row this node's values in its local columns.  row->tuple must be a copy, since
 * it is modified in place or replaced.
 */
static void
complete_row(RaftStore *store, RaftRow *row)
{
	Oid			first = *(Oid *) GETSTRUCT(row->tuple);

	switch (row->catalog->oid)
	{
		case RelationRelationId:
			row->tuple = raft_relations_complete_class(store->relations, row->tuple, find_old(row));
			break;
		case IndexRelationId:
			raft_relations_complete_index(store->relations, row->tuple, find_old(row));
			break;
		case AttributeRelationId:
			complete_attribute(store, row, find_old(row));
			break;
		case CollationRelationId:
			row->tuple = complete_collation(row->catalog, row->tuple,
											store->is_unrelated ? NULL : find_old(row));
			break;
		case SubscriptionRelationId:
			check_subscription(find_old(row));
			break;
		case ProcedureRelationId:
			if (raft_builtin_is_replaceable(first))
				RAFT_FORM(pg_proc, row->tuple)->prosupport = get_func_support(first);
			break;
		default:
			break;
	}
}

/*
 * Records what raft_store_end() must do for an inserted row, once the new rows are visible: set a
 * flag such as relhasindex or dathasloginevt, invalidate a domain's cache entry, or rebuild
 * constants whose bytes differ between nodes.
 */
static void
note_inserted(RaftStore *store, const RaftRow *row)
{
	Oid			catalog = row->catalog->oid;
	bool		isnull;

	for (int i = 0; i < (int) lengthof(hints); i++)
	{
		if (hints[i].catalog == catalog)
			remember_oid(store, &store->hinted[i],
						 DatumGetObjectId(raft_row_value(row->catalog, row->tuple, hints[i].relation,
														 &isnull)));
	}
	if (catalog == ConstraintRelationId)
		remember_oid(store, &store->domains, RAFT_FORM(pg_constraint, row->tuple)->contypid);
	if (catalog == SubscriptionRelationId)
		remember_oid(store, &store->subscriptions, RAFT_FORM(pg_subscription, row->tuple)->oid);
	if (catalog == EventTriggerRelationId)
		store->has_login_trigger |=
			strcmp(NameStr(RAFT_FORM(pg_event_trigger, row->tuple)->evtevent), "login") == 0;
	if (row->constants.len > 0)
	{
		MemoryContext context = MemoryContextSwitchTo(store->context);
		RaftRow    *copy = palloc(sizeof(RaftRow));

		*copy = (RaftRow) {.catalog = row->catalog,.tuple = heap_copytuple(row->tuple)};
		initStringInfo(&copy->constants);
		appendBinaryStringInfo(&copy->constants, row->constants.data, row->constants.len);
		store->with_constants = lappend(store->with_constants, copy);
		MemoryContextSwitchTo(context);
	}
}

/*
 * Compresses the values of a row that is too large for a catalog without a TOAST table, each by
 * the method that suits it best, and returns the row.  heap_insert() would try only this server's
 * default_toast_compression, but the row may have fit only under that of the leader's session.
 */
static HeapTuple
compress_to_fit(Relation relation, const RaftCatalog *catalog, HeapTuple row)
{
#ifdef USE_LZ4
	for (int i = 0; i < catalog->descriptor->natts && row->t_len > MaxHeapTupleSize; i++)
	{
		bool		isnull;
		Datum		value = raft_row_value(catalog, row, i + 1, &isnull);
		Datum		pglz;
		Datum		lz4;

		if (isnull || OidIsValid(relation->rd_rel->reltoastrelid) ||
			TupleDescAttr(catalog->descriptor, i)->attstorage != TYPSTORAGE_EXTENDED ||
			VARATT_IS_EXTENDED(DatumGetPointer(value)))
			continue;
		pglz = toast_compress_datum(value, TOAST_PGLZ_COMPRESSION);
		lz4 = toast_compress_datum(value, TOAST_LZ4_COMPRESSION);
		value = pglz != 0 ? pglz : value;
		if (lz4 != 0 && VARSIZE(DatumGetPointer(lz4)) < VARSIZE(DatumGetPointer(value)))
			value = lz4;
		row = raft_row_replace(catalog, row, i + 1, value);
	}
#endif
	return row;
}

void
raft_store_insert(RaftStore *store, const RaftRow *sent)
{
	MemoryContext context = MemoryContextSwitchTo(store->row_context);
	RaftRow		row = {sent->catalog, heap_copytuple(sent->tuple), sent->constants};

	switch_catalog(store, row.catalog);
	complete_row(store, &row);
	row.tuple = compress_to_fit(store->catalog, row.catalog, row.tuple);
	note_tablespace(store, row.catalog, row.tuple);

	/* Leave out a dependency on a tablespace that this server does not have. */
	if (row.catalog->oid != SharedDependRelationId ||
		OidIsValid(RAFT_FORM(pg_shdepend, row.tuple)->refobjid))
		CatalogTupleInsertWithInfo(store->catalog, row.tuple, store->indexes);
	note_inserted(store, &row);
	MemoryContextSwitchTo(context);
	MemoryContextReset(store->row_context);
}

/* --- finishing, once all rows are written --- */

/*
 * Updates an inserted row so that its constants have the bytes that are valid on this node (see
 * constants.c).  This must wait until all new rows are visible, because it needs the definitions
 * of the constants' types.  We look the row up again, since raft_attribute_versions_finish() may
 * have updated it.
 */
static void
rebuild_constants(RaftRow *row)
{
	Relation	relation = table_open(row->catalog->oid, RowExclusiveLock);
	HeapTuple	current = linitial(raft_catalog_find(row->catalog, row->tuple, NULL));
	HeapTuple	rebuilt = raft_constants_receive(&row->constants, row->catalog, current);

	rebuilt = compress_to_fit(relation, row->catalog, rebuilt);
	rebuilt->t_self = current->t_self;
	LockTuple(relation, &rebuilt->t_self, InplaceUpdateTupleLock);
	table_close(relation, NoLock);
	raft_catalog_update_locked(row->catalog->oid, rebuilt);
}

/*
 * Sets a boolean column in a row of pg_class or pg_database, unless it is set already.  "cache" is
 * the syscache that finds the row by "oid", and "flag" is the column's offset in the row's struct.
 * Raises ERROR 55R02 if the row is missing.
 */
static void
set_flag(Oid catalog, int cache, Oid oid, Size flag)
{
	HeapTuple	row = SearchSysCacheCopy1(cache, ObjectIdGetDatum(oid));

	if (row == NULL)
		raft_catalog_report_difference(get_rel_name(catalog),
									   psprintf("The row with OID %u is missing.", oid));
	if (!((bool *) GETSTRUCT(row))[flag])
	{
		row = SearchSysCacheLockedCopy1(cache, ObjectIdGetDatum(oid));
		((bool *) GETSTRUCT(row))[flag] = true;
		raft_catalog_update_locked(catalog, row);
	}
	heap_freetuple(row);
}

/*
 * Makes pg_shdepend agree with the tablespace of a relation that has no file, or was dropped.  The
 * sender's rows are not enough, since either node may have used its default tablespace instead.
 */
static void
record_tablespace(Oid relation)
{
	Oid			tablespace = get_rel_tablespace(relation);
	char		kind = get_rel_relkind(relation);
	ObjectAddress object = {RelationRelationId, relation, 0};
	Relation	catalog;

	if (RELKIND_HAS_STORAGE(kind))
		return;
	catalog = table_open(SharedDependRelationId, RowExclusiveLock);
	foreach_tuple(row, raft_catalog_shared_dependencies(&object))
	{
		if (RAFT_FORM(pg_shdepend, row)->deptype == SHARED_DEPENDENCY_TABLESPACE)
			CatalogTupleDelete(catalog, &row->t_self);
	}
	table_close(catalog, NoLock);
	if (OidIsValid(tablespace))
		recordDependencyOnTablespace(RelationRelationId, relation, tablespace);
}

/*
 * Makes all sessions reload the constraints of a domain, by invalidating its row of pg_type as
 * AlterDomainAddConstraint() does.
 */
static void
invalidate_domain(Oid domain)
{
	HeapTuple	row = SearchSysCacheCopy1(TYPEOID, ObjectIdGetDatum(domain));
	Relation	catalog = table_open(TypeRelationId, RowExclusiveLock);

	if (row != NULL)
		CacheInvalidateHeapTuple(catalog, row, NULL);
	table_close(catalog, NoLock);
}

/*
 * Removes this node's statistics for all columns that contain values of the composite type "type",
 * whose layout has changed.  Also clears attmissingval in all columns of those columns' tables, if
 * the tables have got new, empty files.
 *
 * PostgreSQL allows that change only while no column has the type.  But one transaction can
 * convert a column to text, alter the type, and convert the column back.  That leaves the column's
 * row of pg_attribute as it was, so complete_attribute() does not notice.
 */
static void
remove_values_of_type(RaftStore *store, Oid type)
{
	foreach_ptr(FormData_pg_depend, user, raft_type_dependents(type))
	{
		if (user->classid != RelationRelationId || user->objsubid == 0)
			continue;
		RemoveStatistics(user->objid, (AttrNumber) user->objsubid);
		if (raft_relations_is_emptied(store->relations, user->objid))
		{
			Relation	relation = relation_open(user->objid, AccessShareLock);

			RelationClearMissing(relation);
			relation_close(relation, AccessShareLock);
		}
		CommandCounterIncrement();
	}
}

/*
 * Removes the cumulative statistics of dropped functions, and the computed data of dropped
 * extended statistics objects.  When a Raft snapshot is installed, the data of each replaced
 * statistics object are removed, too.
 */
static void
remove_statistics(RaftStore *store)
{
	foreach_oid(function, store->functions)
	{
		if (!SearchSysCacheExists1(PROCOID, ObjectIdGetDatum(function)))
			pgstat_drop_function(function);
	}
	foreach_oid(object, store->statistics)
	{
		if (store->is_unrelated || !SearchSysCacheExists1(STATEXTOID, ObjectIdGetDatum(object)))
			raft_catalog_delete_local_rows(StatisticExtDataRelationId, StatisticExtDataStxoidInhIndexId,
										   Anum_pg_statistic_ext_data_stxoid, object);
	}
}

void
raft_store_end(RaftStore *store)
{
	switch_catalog(store, NULL);
	raft_relations_drop(store->relations);
	CommandCounterIncrement();

	raft_attribute_versions_finish(&store->versions);
	foreach_ptr(RaftRow, row, store->with_constants)
		rebuild_constants(row);
	for (int i = 0; i < (int) lengthof(hints); i++)
	{
		foreach_oid(relation, store->hinted[i])
			set_flag(RelationRelationId, RELOID, relation, hints[i].flag);
	}
#if PG_VERSION_NUM >= 170000
	if (store->has_login_trigger)
	{
		/*
		 * This lock prevents EventTriggerOnLogin() from clearing dathasloginevt again before our
		 * new trigger is visible to it.
		 */
		LockSharedObject(DatabaseRelationId, MyDatabaseId, 0, AccessExclusiveLock);
		set_flag(DatabaseRelationId, DATABASEOID, MyDatabaseId,
				 offsetof(FormData_pg_database, dathasloginevt));
	}
#endif
	list_sort(store->placed, list_oid_cmp);
	list_deduplicate_oid(store->placed);
	foreach_oid(relation, store->placed)
		record_tablespace(relation);
	foreach_oid(domain, store->domains)
		invalidate_domain(domain);
	foreach_oid(relation, store->retyped)
		remove_values_of_type(store, get_rel_type_id(relation));
	remove_statistics(store);
	store->synchronizing = list_concat(store->synchronizing, store->subscriptions);
	foreach_oid(oid, list_concat_unique_oid(NIL, store->synchronizing))
		raft_subscription_hooks->stored(oid, !list_member_oid(store->subscriptions, oid));
	raft_relations_prepare(store->relations);
	CommandCounterIncrement();
}

void
raft_store_build_early(RaftStore *store)
{
	raft_relations_build_early(store->relations);
}

void
raft_store_build_indexes(RaftStore *store)
{
	raft_relations_build_indexes(store->relations);
}
