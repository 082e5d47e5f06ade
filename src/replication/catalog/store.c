/*-------------------------------------------------------------------------
 *
 * store.c
 *	  Stores the catalog rows of another node, with all that follows from them.
 *
 * Entries and snapshots both come here.  We delete and insert rows, which also queues most of the
 * invalidations of caches.  What remains is what DDL does besides writing replicated rows: it keeps
 * files (relations.c), statistics and some flags in line with them.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/relation.h"
#include "access/table.h"
#include "access/xact.h"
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
#include "catalog/pg_statistic_ext.h"
#include "catalog/pg_statistic_ext_data.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/catalog/constants.h"
#include "replication/catalog/relations.h"
#include "replication/catalog/store.h"
#include "replication/writeset/writeset.h"
#include "replication/writeset/xids.h"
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
 * The flags of pg_class without which the relcache does not look into another catalog.  The leader
 * need not write a flag that only this node's VACUUM has cleared, so we set it for each such row.
 */
static const struct
{
	Oid			catalog;
	AttrNumber	relation;		/* its column that names the relation */
	Size		flag;			/* offset in FormData_pg_class */
}			hints[] = {
	{IndexRelationId, Anum_pg_index_indrelid, offsetof(FormData_pg_class, relhasindex)},
	{RewriteRelationId, Anum_pg_rewrite_ev_class, offsetof(FormData_pg_class, relhasrules)},
	{TriggerRelationId, Anum_pg_trigger_tgrelid, offsetof(FormData_pg_class, relhastriggers)},
	{InheritsRelationId, Anum_pg_inherits_inhparent, offsetof(FormData_pg_class, relhassubclass)},
};

struct RaftStore
{
	MemoryContext context;
	MemoryContext row_context;	/* reset after each row */
	bool		is_unrelated;
	CommandId	command;		/* in which all rows are written */
	RaftRelations *relations;
	RaftAttributeVersions versions;
	Relation	catalog;		/* the one that was written last, or NULL; with its indexes: */
	CatalogIndexState indexes;

	/* what is left for the end: */
	List	   *with_constants; /* RaftRow, as it was stored */
	List	   *hinted[lengthof(hints)];	/* OIDs of relations */
	List	   *domains;		/* OIDs of those whose constraints have changed */
	List	   *retyped;		/* OIDs of the relations in which a column has got another type */
	List	   *functions;		/* OIDs of those whose rows were deleted */
	List	   *statistics;		/* likewise for extended statistics */
	bool		has_login_trigger;
};

RaftStore *
raft_store_begin(bool is_unrelated, void (*after_relation) (void))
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

/* Closes the catalog that is open, unless it is this one, and opens this one unless it is NULL. */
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

/* Adds an OID to one of the store's lists, unless it is invalid or was added last. */
static void
remember(RaftStore *store, List **list, Oid oid)
{
	MemoryContext context = MemoryContextSwitchTo(store->context);

	if (OidIsValid(oid) && (*list == NIL || llast_oid(*list) != oid))
		*list = lappend_oid(*list, oid);
	MemoryContextSwitchTo(context);
}

/* --- deleting --- */

void
raft_store_delete(RaftStore *store, const RaftCatalog *catalog, HeapTuple row)
{
	MemoryContext context = MemoryContextSwitchTo(store->row_context);

	switch_catalog(store, catalog);
	CatalogTupleDelete(store->catalog, &row->t_self);

	/* a local VACUUM FULL may just have written this version, whose local columns we shall need */
	InvalidateCatalogSnapshot();
	if (catalog->oid == RelationRelationId)
		raft_relations_note_deleted(store->relations, row);
	else if (catalog->oid == ConstraintRelationId)
		remember(store, &store->domains, RAFT_FORM(pg_constraint, row)->contypid);
	else if (catalog->oid == ProcedureRelationId)
		remember(store, &store->functions, RAFT_FORM(pg_proc, row)->oid);
	else if (catalog->oid == StatisticExtRelationId)
		remember(store, &store->statistics, RAFT_FORM(pg_statistic_ext, row)->oid);
	else if (catalog->oid == AttributeRelationId && store->is_unrelated &&
			 RAFT_FORM(pg_attribute, row)->attnum > 0)
		RemoveStatistics(RAFT_FORM(pg_attribute, row)->attrelid,
						 RAFT_FORM(pg_attribute, row)->attnum);
	MemoryContextSwitchTo(context);
	MemoryContextReset(store->row_context);
}

/* --- inserting --- */

/*
 * Returns a row of pg_attribute with the fast default of this node's old row, or with none if that
 * is NULL.  A fast default belongs to the file: each node may have rewritten its own, and so have
 * stored the value in all rows.  ALTER TABLE can give it a binary compatible type.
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
 * Gives a row of pg_attribute this node's local columns.  Also removes this node's statistics if
 * their values would have the wrong type, which the planner would crash on.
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
		remember(store, &store->retyped, column->attrelid);

	/* the rows for an empty file arrive with all their values */
	if (old != NULL || is_emptied)
	{
		/* in a snapshot, the old row may be of another table that had this OID */
		is_emptied |= store->is_unrelated && old != NULL &&
			column->atttypid != RAFT_FORM(pg_attribute, old)->atttypid;
		row->tuple = keep_fast_default(row->catalog, row->tuple,
									   is_emptied || column->attisdropped ? NULL : old);
		row->constants.len = 0;
	}
	row->tuple = raft_attribute_set_version(&store->versions, row->tuple, old);
}

/* Returns a row of pg_collation with the version by which this node has built its indexes. */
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

/* Returns the row with the same key that this node had before, or NULL. */
static HeapTuple
find_old(const RaftRow *row)
{
	List	   *rows = raft_catalog_find(row->catalog, row->tuple, NULL);

	return rows == NIL ? NULL : linitial(rows);
}

/* Gives a row, which we may change, this node's values of its local columns. */
static void
complete(RaftStore *store, RaftRow *row)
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
		case ProcedureRelationId:
			if (raft_xid_function_is_replaceable(first))
				RAFT_FORM(pg_proc, row->tuple)->prosupport = get_func_support(first);
			break;
		default:
			break;
	}
}

/* Notes what must be done for a stored row once the new state is visible. */
static void
note_inserted(RaftStore *store, const RaftRow *row)
{
	Oid			catalog = row->catalog->oid;
	bool		isnull;

	for (int i = 0; i < (int) lengthof(hints); i++)
	{
		if (hints[i].catalog == catalog)
			remember(store, &store->hinted[i],
					 DatumGetObjectId(raft_row_value(row->catalog, row->tuple, hints[i].relation,
													 &isnull)));
	}
	if (catalog == ConstraintRelationId)
		remember(store, &store->domains, RAFT_FORM(pg_constraint, row->tuple)->contypid);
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

void
raft_store_insert(RaftStore *store, const RaftRow *sent)
{
	MemoryContext context = MemoryContextSwitchTo(store->row_context);
	RaftRow		row = {sent->catalog, heap_copytuple(sent->tuple), sent->constants};

	switch_catalog(store, row.catalog);
	complete(store, &row);
	CatalogTupleInsertWithInfo(store->catalog, row.tuple, store->indexes);
	note_inserted(store, &row);
	MemoryContextSwitchTo(context);
	MemoryContextReset(store->row_context);
}

/* --- the end --- */

/*
 * Replaces the stored row that has the same TID.  In pg_class and pg_database, heap_update() wants
 * the lock that keeps updates in place away, and SearchSysCacheLockedCopy1() has taken it.
 */
static void
update_locked(Oid catalog, HeapTuple row)
{
	Relation	relation = table_open(catalog, RowExclusiveLock);
	ItemPointerData tid = row->t_self;

	CatalogTupleUpdate(relation, &tid, row);
	UnlockTuple(relation, &tid, InplaceUpdateTupleLock);
	table_close(relation, NoLock);
	CommandCounterIncrement();
}

/* Builds the constants of a stored row anew, which needs the definitions of their types. */
static void
rebuild_constants(RaftRow *row)
{
	Relation	relation = table_open(row->catalog->oid, RowExclusiveLock);
	HeapTuple	rebuilt = raft_constants_receive(&row->constants, row->catalog, row->tuple);

	rebuilt->t_self = row->tuple->t_self;
	LockTuple(relation, &rebuilt->t_self, InplaceUpdateTupleLock);
	table_close(relation, NoLock);
	update_locked(row->catalog->oid, rebuilt);
}

/* Sets the flag at this offset in a row of pg_class or pg_database, unless it is set. */
static void
set_flag(Oid catalog, int cache, Oid oid, Size flag)
{
	HeapTuple	row = SearchSysCacheCopy1(cache, ObjectIdGetDatum(oid));

	if (row == NULL)
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_DIFFERS),
				 errmsg("system catalog \"%s\" differs from that of the other nodes",
						get_rel_name(catalog)),
				 errdetail("The row with OID %u is missing.", oid),
				 errhint("Repair this node with raft_repair().")));
	if (!((bool *) GETSTRUCT(row))[flag])
	{
		row = SearchSysCacheLockedCopy1(cache, ObjectIdGetDatum(oid));
		((bool *) GETSTRUCT(row))[flag] = true;
		update_locked(catalog, row);
	}
	heap_freetuple(row);
}

/* Makes all sessions read the constraints of a domain again, as AlterDomainAddConstraint() does. */
static void
invalidate_domain(Oid domain)
{
	HeapTuple	row = SearchSysCacheCopy1(TYPEOID, ObjectIdGetDatum(domain));
	Relation	catalog = table_open(TypeRelationId, RowExclusiveLock);

	if (row != NULL)
		CacheInvalidateHeapTuple(catalog, row, NULL);
	table_close(catalog, NoLock);
}

/* Deletes what this node's ANALYZE has computed for an object of extended statistics. */
static void
remove_extended_statistics(Oid object)
{
	Relation	catalog = table_open(StatisticExtDataRelationId, RowExclusiveLock);

	foreach_tuple(tuple,
				  raft_catalog_rows(StatisticExtDataRelationId, StatisticExtDataStxoidInhIndexId,
									Anum_pg_statistic_ext_data_stxoid, object, NULL))
		CatalogTupleDelete(catalog, &tuple->t_self);
	table_close(catalog, NoLock);
}

/*
 * Removes this node's statistics and fast defaults that contain values of a type whose layout has
 * changed.  PostgreSQL allows that change only while no column has the type.  But one transaction
 * can convert a column to text, alter the type and convert the column back, which leaves its row of
 * pg_attribute as it was.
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

/* Forgets the statistics of the functions and of the statistics objects that are gone. */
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
		if (store->is_unrelated ||
			!SearchSysCacheExists1(STATEXTOID, ObjectIdGetDatum(object)))
			remove_extended_statistics(object);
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
		/* keeps EventTriggerOnLogin() from clearing the flag before it can see the trigger */
		LockSharedObject(DatabaseRelationId, MyDatabaseId, 0, AccessExclusiveLock);
		set_flag(DatabaseRelationId, DATABASEOID, MyDatabaseId,
				 offsetof(FormData_pg_database, dathasloginevt));
	}
#endif
	foreach_oid(domain, store->domains)
		invalidate_domain(domain);
	foreach_oid(relation, store->retyped)
		remove_values_of_type(store, get_rel_type_id(relation));
	remove_statistics(store);
	raft_relations_prepare(store->relations);
	CommandCounterIncrement();
}

void
raft_store_build_indexes(RaftStore *store)
{
	raft_relations_build_indexes(store->relations);
}
