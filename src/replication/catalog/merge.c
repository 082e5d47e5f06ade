/*-------------------------------------------------------------------------
 *
 * merge.c
 *	  Makes this node's catalogs equal to those of another node.
 *
 * The other node sends all its rows, one catalog after the other.  We look up each row in our own
 * catalog.  If we have an equal one, that stays; otherwise the new row waits in a temporary file.
 * At the end of the catalog we delete the rows that do not stay, and insert those that wait.  So
 * neither side sorts anything, and memory holds one bit for each row of one catalog.
 *
 * Some relations are this node's own, although their catalog rows are not: raft_pg's tables with
 * the log, and the tables of information_schema.  Before a node's first snapshot they can have any
 * OIDs, so they are matched by name, and each takes the file of its namesake.
 *
 * The bytes are a series of items, each beginning with an ItemKind.  A batch ends between items.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/catalog/merge.h"

#include "access/genam.h"
#include "access/heapam.h"
#include "access/heaptoast.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/indexing.h"
#include "catalog/namespace.h"
#include "catalog/pg_index.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/catalog/temporary.h"
#include "replication/writeset/xids.h"
#include "server/catalog/indexes.h"
#include "server/catalog/table.h"
#include "storage/lmgr.h"
#include "util/spill.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* A batch ends with the row that makes it this long. */
#define BATCH_BYTES		(64 * 1024)

typedef enum ItemKind
{
	ITEM_HEADER = 'H',			/* raft_rows_send_header(), and the OID of schema raft */
	ITEM_NAMED = 'N',			/* the OID and the name of a NamedRelation */
	ITEM_ROW = 'R',				/* raft_row_send() */
	ITEM_END = 'E'
} ItemKind;

/* A relation that is matched by name. */
typedef struct NamedRelation
{
	const char *name;			/* for a TOAST table and its index, derived from the table's */
	Oid			oid;			/* on this node */
	Oid			new_oid;		/* on the other one; InvalidOid = it has none of this name */
	const struct NamedRelation *parent; /* of a TOAST table; otherwise NULL */
} NamedRelation;

/* --- both sides --- */

/* Appends a table, its indexes, its TOAST table and the index of that. */
static List *
add_named(List *named, Oid oid, const char *name, const NamedRelation *parent)
{
	Relation	table = table_open(oid, AccessShareLock);
	NamedRelation *entry = palloc(sizeof(NamedRelation));

	*entry = (NamedRelation) {name, oid, InvalidOid, parent};
	named = lappend(named, entry);
	foreach_oid(index_oid, RelationGetIndexList(table))
	{
		NamedRelation *index = palloc0(sizeof(NamedRelation));

		index->oid = index_oid;
		index->name = psprintf("%s index %s", name, parent != NULL ? "" : get_rel_name(index->oid));
		named = lappend(named, index);
	}
	if (OidIsValid(table->rd_rel->reltoastrelid))
		named = add_named(named, table->rd_rel->reltoastrelid, psprintf("%s toast", name), entry);
	table_close(table, AccessShareLock);
	return named;
}

/* Returns this node's relations that are matched by name (NamedRelation). */
static List *
find_named(Snapshot snapshot)
{
	Relation	catalog = table_open(RelationRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(catalog, InvalidOid, false, snapshot, 0, NULL);
	Oid			schema = get_namespace_oid(RAFT_SCHEMA, false);
	Oid			log = get_relname_relid("log", schema);
	List	   *named = NIL;
	HeapTuple	row;

	while (HeapTupleIsValid(row = systable_getnext(scan)))
	{
		Form_pg_class form = RAFT_FORM(pg_class, row);

		if (form->relkind == RELKIND_RELATION && !IsCatalogRelationOid(form->oid) &&
			(form->oid < FirstNormalObjectId || form->oid == log ||
			 (form->relnamespace == schema && raft_table_find(form->oid) != NULL)))
			named = add_named(named, form->oid,
							  psprintf("%s.%s", get_namespace_name(form->relnamespace),
									   NameStr(form->relname)), NULL);
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return named;
}

/* Appends some bytes to a spill, after their length. */
static void
put_piece(RaftSpill *spill, const char *data, int size)
{
	raft_spill_append(spill, (const char *) &size, sizeof(size));
	raft_spill_append(spill, data, size);
}

/* Appends the piece at *offset to "out", which it returns, and advances the offset. */
static StringInfo
get_piece(const RaftSpill *spill, uint64 *offset, StringInfo out)
{
	int			size;

	raft_spill_read(spill, *offset, (char *) &size, sizeof(size));
	enlargeStringInfo(out, size);
	raft_spill_read(spill, *offset + sizeof(size), out->data + out->len, size);
	out->len += size;
	out->data[out->len] = '\0';
	*offset += sizeof(size) + size;
	return out;
}

/* Calls the function for each row of a catalog, in a memory context that is reset after each. */
static void
visit_rows(const RaftCatalog *catalog, Snapshot snapshot,
		   void (*visit) (void *argument, const RaftCatalog *catalog, HeapTuple row),
		   void *argument)
{
	Relation	relation = table_open(catalog->oid, AccessShareLock);
	SysScanDesc scan = systable_beginscan(relation, InvalidOid, false, snapshot, 0, NULL);
	MemoryContext context = raft_context_create("raft_pg catalog row");
	HeapTuple	row;

	while (HeapTupleIsValid(row = systable_getnext(scan)))
	{
		MemoryContext old_context = MemoryContextSwitchTo(context);

		visit(argument, catalog, heap_copytuple(row));
		MemoryContextSwitchTo(old_context);
		MemoryContextReset(context);
		CHECK_FOR_INTERRUPTS();
	}
	MemoryContextDelete(context);
	systable_endscan(scan);
	table_close(relation, AccessShareLock);
}

/* --- the node that has the rows --- */

struct RaftExport
{
	Snapshot	snapshot;
	RaftTemporary *temporary;
	List	   *unbuilt;		/* OIDs of indexes */
	List	   *catalogs;		/* those that are yet to be read */
	StringInfoData batch;		/* items that are not in the spill yet */
	RaftSpill  *spill;			/* the batches of one catalog */
	uint64		offset;			/* of the next one to return */
};

/* Moves the items that have been collected to the spill, as one batch. */
static void
end_batch(RaftExport *export)
{
	if (export->batch.len > 0)
		put_piece(export->spill, export->batch.data, export->batch.len);
	resetStringInfo(&export->batch);
}

/* Adds a row to the batch, unless it is local.  A callback of visit_rows(). */
static void
export_row(void *argument, const RaftCatalog *catalog, HeapTuple row)
{
	RaftExport *export = argument;

	if (raft_row_is_local(export->temporary, catalog, row))
		return;
	if (catalog->oid == RelationRelationId)
		RAFT_FORM(pg_class, row)->relfilenode = RAFT_FORM(pg_class, row)->oid;
	else if (catalog->oid == IndexRelationId)
		RAFT_FORM(pg_index, row)->indisvalid = raft_row_index_is_valid(row, export->unbuilt);
	pq_sendbyte(&export->batch, ITEM_ROW);
	raft_row_send(&export->batch, catalog, row);
	if (export->batch.len >= BATCH_BYTES)
		end_batch(export);
}

RaftExport *
raft_export_begin(Snapshot snapshot)
{
	RaftExport *export = palloc0(sizeof(RaftExport));

	export->snapshot = snapshot;
	export->temporary = raft_temporary_begin(snapshot);
	export->unbuilt = raft_index_rows_unbuilt(snapshot);
	export->catalogs = list_copy(raft_catalogs_all());
	export->spill = raft_spill_create();
	initStringInfo(&export->batch);
	pq_sendbyte(&export->batch, ITEM_HEADER);
	raft_rows_send_header(&export->batch);
	pq_sendint32(&export->batch, get_namespace_oid(RAFT_SCHEMA, false));
	foreach_ptr(const NamedRelation, relation, find_named(snapshot))
	{
		pq_sendbyte(&export->batch, ITEM_NAMED);
		pq_sendint32(&export->batch, relation->oid);
		appendBinaryStringInfo(&export->batch, relation->name, (int) strlen(relation->name) + 1);
	}
	return export;
}

/*
 * A whole catalog is read at once, so that we have no lock on it while the caller waits for the
 * network.  VACUUM FULL would wait for that lock, and all sessions behind it.
 */
bool
raft_export_next(RaftExport *export, StringInfo out)
{
	while (export->offset == raft_spill_size(export->spill))
	{
		if (export->catalogs == NIL)
			return false;
		raft_spill_truncate(export->spill, export->offset = 0);
		visit_rows(linitial(export->catalogs), export->snapshot, export_row, export);
		export->catalogs = list_delete_first(export->catalogs);
		if (export->catalogs == NIL)
			pq_sendbyte(&export->batch, ITEM_END);
		end_batch(export);
	}
	(void) get_piece(export->spill, &export->offset, out);
	return true;
}

/* --- the node that gets them --- */

struct RaftMerge
{
	bool		keeps_files;
	MemoryContext context;
	MemoryContext row_context;
	Snapshot	snapshot;		/* shows the old state throughout */
	RaftStore  *store;
	RaftTemporary *temporary;
	List	   *unbuilt;		/* OIDs of this node's unbuilt indexes */
	List	   *named;			/* NamedRelation */
	bool		has_header;
	bool		has_end;
	bool		renumbers;		/* see raft_merge_renumbers() */
	List	   *other_kind;		/* OIDs of relations whose relkind changes */
	List	   *catalogs;		/* the current one, and those that follow */
	Bitmapset  *staying;		/* its rows that stay, by row_number() */
	RaftSpill  *waiting;		/* its new rows, as they have arrived */
};

/* Raises the error for bytes that no export has made. */
static void
check_bytes(bool holds)
{
	if (!holds)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("catalog rows of another node are incomplete or out of order")));
}

/* Maps the TID of a stored row to a small number. */
static int
row_number(HeapTuple row)
{
	return (int) (ItemPointerGetBlockNumber(&row->t_self) * MaxHeapTuplesPerPage +
				  ItemPointerGetOffsetNumber(&row->t_self) - 1);
}

/* Returns our relation whose file the other node's relation gets; InvalidOid = an empty file. */
static Oid
choose_file(const RaftMerge *merge, Oid relation)
{
	bool		is_taken = false;

	if (IsCatalogRelationOid(relation))
		return relation;
	foreach_ptr(const NamedRelation, named, merge->named)
	{
		if (named->new_oid == relation)
			return named->oid;
		is_taken |= named->oid == relation;
	}
	return merge->keeps_files && !is_taken && RELKIND_HAS_STORAGE(get_rel_relkind(relation)) ?
		relation : InvalidOid;
}

/*
 * Can our row stay in place of the one that has arrived?  That of a relation which gets another
 * file never can, because store.c deals with the files of those rows that it stores.
 */
static bool
can_stay(const RaftMerge *merge, HeapTuple old, const RaftRow *row)
{
	Oid			catalog = row->catalog->oid;
	Oid			relation = *(Oid *) GETSTRUCT(old); /* first in these three catalogs */

	if (catalog == RelationRelationId && RELKIND_HAS_STORAGE(RAFT_FORM(pg_class, old)->relkind) &&
		choose_file(merge, relation) != relation)
		return false;
	if (catalog == IndexRelationId &&
		(choose_file(merge, relation) != relation || raft_row_index_is_valid(old, merge->unbuilt) !=
		 RAFT_FORM(pg_index, row->tuple)->indisvalid))
		return false;

	/* the version, fast default and statistics of a column would pass to an unrelated one */
	if (catalog == AttributeRelationId &&
		(list_member_oid(merge->other_kind, relation) ||
		 (merge->renumbers && !OidIsValid(choose_file(merge, relation)))))
		return false;
	return row->constants.len == 0 && raft_rows_are_equal(row->catalog, old, row->tuple);
}

/* Deletes one of our rows, unless it stays or is local.  A callback of visit_rows(). */
static void
delete_row(void *argument, const RaftCatalog *catalog, HeapTuple row)
{
	RaftMerge  *merge = argument;

	if (!bms_is_member(row_number(row), merge->staying) &&
		!raft_row_is_local(merge->temporary, catalog, row))
		raft_store_delete(merge->store, catalog, row);
}

/* Stores the differences in the current catalog, and goes on to the next one. */
static void
end_catalog(RaftMerge *merge)
{
	MemoryContext context = raft_context_create("raft_pg new row");

	visit_rows(linitial(merge->catalogs), merge->snapshot, delete_row, merge);
	MemoryContextSwitchTo(context);
	for (uint64 offset = 0; offset < raft_spill_size(merge->waiting); MemoryContextReset(context))
	{
		RaftRow    *row = raft_row_receive(get_piece(merge->waiting, &offset, makeStringInfo()));

		if (row->catalog->oid == RelationRelationId)
			RAFT_FORM(pg_class, row->tuple)->relfilenode =
				choose_file(merge, RAFT_FORM(pg_class, row->tuple)->oid);
		raft_store_insert(merge->store, row);
		CHECK_FOR_INTERRUPTS();
	}
	raft_context_leave(context);
	raft_spill_truncate(merge->waiting, 0);
	bms_free(merge->staying);
	merge->staying = NULL;
	merge->catalogs = list_delete_first(merge->catalogs);
}

/* Reads a row, and either marks an equal one of ours or lets it wait for the catalog's end. */
static void
take_row(RaftMerge *merge, StringInfo in)
{
	int			begin = in->cursor;
	RaftRow    *row = raft_row_receive(in);

	check_bytes(list_member_ptr(merge->catalogs, row->catalog));
	while (linitial(merge->catalogs) != row->catalog)
		end_catalog(merge);

	/* pg_depend can have the same row several times */
	foreach_tuple(old, raft_catalog_find(row->catalog, row->tuple, merge->snapshot))
	{
		int			number = row_number(old);
		bool		stays = !bms_is_member(number, merge->staying) && can_stay(merge, old, row);

		MemoryContextSwitchTo(merge->context);
		if (stays)
			merge->staying = bms_add_member(merge->staying, number);
		else if (row->catalog->oid == RelationRelationId &&
				 RAFT_FORM(pg_class, old)->relkind != RAFT_FORM(pg_class, row->tuple)->relkind)
			merge->other_kind = lappend_oid(merge->other_kind, RAFT_FORM(pg_class, old)->oid);
		MemoryContextSwitchTo(merge->row_context);
		if (stays)
			return;
	}
	put_piece(merge->waiting, in->data + begin, in->cursor - begin);
}

/* Reads the OID that the other node has for one of the relations that are matched by name. */
static void
take_named(RaftMerge *merge, StringInfo in)
{
	Oid			oid = pq_getmsgint(in, sizeof(Oid));
	const char *name = pq_getmsgrawstring(in);

	foreach_ptr(NamedRelation, named, merge->named)
	{
		if (strcmp(named->name, name) == 0)
			named->new_oid = oid;
		merge->renumbers |= OidIsValid(named->new_oid) && named->new_oid != named->oid;
	}
}

/* Reads one item. */
static void
take_item(RaftMerge *merge, StringInfo in)
{
	int			kind = pq_getmsgbyte(in);

	check_bytes(!merge->has_end && merge->has_header == (kind != ITEM_HEADER));
	if (kind == ITEM_HEADER)
	{
		raft_rows_receive_header(in);
		merge->has_header = true;
		merge->renumbers = pq_getmsgint(in, sizeof(Oid)) != get_namespace_oid(RAFT_SCHEMA, false);
	}
	else if (kind == ITEM_NAMED)
		take_named(merge, in);
	else if (kind == ITEM_ROW)
		take_row(merge, in);
	else
		check_bytes(kind == ITEM_END);
	merge->has_end = kind == ITEM_END;
}

RaftMerge *
raft_merge_begin(bool keeps_files, void (*after_relation) (void))
{
	RaftMerge  *merge = palloc0(sizeof(RaftMerge));

	merge->store = raft_store_begin(!keeps_files, after_relation);	/* ends the command */
	merge->keeps_files = keeps_files;
	merge->context = CurrentMemoryContext;
	merge->row_context = raft_context_create("raft_pg merged row");
	merge->snapshot = RegisterSnapshot(GetLatestSnapshot());
	merge->temporary = raft_temporary_begin(merge->snapshot);
	merge->unbuilt = raft_index_rows_unbuilt(merge->snapshot);
	merge->named = find_named(merge->snapshot);
	merge->catalogs = list_copy(raft_catalogs_all());
	/* VACUUM FULL would move the rows that we have marked */
	foreach_ptr(const RaftCatalog, catalog, merge->catalogs)
		LockRelationOid(catalog->oid, RowExclusiveLock);
	merge->waiting = raft_spill_create();
	return merge;
}

void
raft_merge_add(RaftMerge *merge, const char *data, Size size)
{
	StringInfoData in = {.data = unconstify(char *, data),.len = (int) size};
	MemoryContext old_context = MemoryContextSwitchTo(merge->row_context);

	for (; in.cursor < in.len; MemoryContextReset(merge->row_context))
		take_item(merge, &in);
	MemoryContextSwitchTo(old_context);
}

bool
raft_merge_renumbers(const RaftMerge *merge)
{
	return merge->renumbers;
}

/*
 * Deletes the rows of a table that have TOAST pointers, and appends flat copies to the list.  Such
 * a pointer contains the OID of the TOAST table, so it is wrong once that table has another one.
 * The copies have the table's new OID in t_tableOid.
 */
static List *
take_toasted(const RaftMerge *merge, const NamedRelation *named, List *rows)
{
	Relation	table = table_open(named->oid, ExclusiveLock);
	SysScanDesc scan = systable_beginscan(table, InvalidOid, false, merge->snapshot, 0, NULL);
	HeapTuple	row;

	while (HeapTupleIsValid(row = systable_getnext(scan)))
	{
		if (!HeapTupleHasExternal(row))
			continue;
		rows = lappend(rows, toast_flatten_tuple(row, RelationGetDescr(table)));
		((HeapTuple) llast(rows))->t_tableOid = named->new_oid;
		simple_heap_delete(table, &row->t_self);
	}
	systable_endscan(scan);
	table_close(table, NoLock);
	return rows;
}

RaftStore *
raft_merge_end(RaftMerge *merge)
{
	bool		replaces_xids = raft_xid_functions_are_replaced();
	List	   *toasted = NIL;

	check_bytes(merge->has_end);
	while (merge->catalogs != NIL)
		end_catalog(merge);
	foreach_ptr(const NamedRelation, named, merge->named)
	{
		if (named->parent != NULL && named->new_oid != named->oid &&
			OidIsValid(named->parent->new_oid))
			toasted = take_toasted(merge, named->parent, toasted);
	}
	UnregisterSnapshot(merge->snapshot);

	/* a changed trigger, policy or rule does not invalidate its table by itself */
	CacheInvalidateRelcacheAll();
	raft_store_end(merge->store);
	raft_tables_check();
	foreach_tuple(tuple, toasted)
	{
		Relation	table = table_open(tuple->t_tableOid, RowExclusiveLock);

		CatalogTupleInsert(table, tuple);
		table_close(table, NoLock);
	}
	CommandCounterIncrement();
	raft_xid_functions_replace(replaces_xids);	/* each node decides that for itself */
	return merge->store;
}
