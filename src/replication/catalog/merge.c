/*-------------------------------------------------------------------------
 *
 * merge.c
 *	  Makes this node's catalogs equal to those of another node.
 *
 * This is used to install a Raft snapshot, and to give all members the same OIDs after pg_upgrade.
 * The other node exports all its replicated catalog rows, one catalog after the other.  We look up
 * each row in our own catalog.  If we have an equal row that can be kept (can_stay()), we mark it;
 * otherwise we put the new row into a temporary file.  At the end of each catalog we delete our
 * replicated rows that are not marked, and insert those in the file.  So neither side sorts
 * anything, and memory holds only one bit for each row of one catalog.
 *
 * Some relations must keep this node's contents, although their catalog rows are replicated:
 * raft_pg's own tables, including the log, and the tables of information_schema.  Before a node's
 * first snapshot they can have any OIDs.  So they are matched by name, and each relation of the
 * other node takes over the file of our relation with the same name.
 *
 * The exported data are a series of items, each of which begins with an ItemKind byte.  They are
 * sent in batches, and no item spans two batches.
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
#include "replication/builtins/builtin_functions.h"
#include "replication/catalog/temporary_objects.h"
#include "server/tables/index_rows.h"
#include "server/tables/table.h"
#include "server/tables/write_permission.h"
#include "storage/lmgr.h"
#include "util/spill.h"
#include "util/threshold.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/*
 * Catalog rows are exported to another node in batches.  A batch ends with its catalog, or as soon
 * as a row has made it at least this many bytes long.
 */
#define EXPORT_BYTES		(64 * 1024)

/*
 * If more of our rows than this have the same key, we replace them all, since to compare each with each
 * received row would be quadratic.  That happens only in pg_depend and pg_shdepend, which has a row for each
 * grantee of a table.
 */
#define MAX_SAME_KEY	16

/*
 * The exported catalogs are a series of records ("items").  This is the first byte of each item,
 * which says what follows.
 */
typedef enum ItemKind
{
	ITEM_HEADER = 'H',			/* first item of an export; contains the data of
								 * raft_rows_send_header(), and the sender's OID of schema "raft" */
	ITEM_NAMED = 'N',			/* the sender's OID and the name of a relation, such as one of
								 * raft_pg's own tables, whose contents the receiver keeps even if
								 * its OID differs */
	ITEM_ROW = 'R',				/* a catalog row, as raft_row_send() encodes it */
	ITEM_END = 'E'				/* marks the end of the exported catalogs; has no data */
} ItemKind;

/*
 * A relation that keeps this node's contents when the catalogs are replaced by another node's,
 * such as one of raft_pg's own tables.  Its OID may differ between the two nodes, so it is matched
 * with the other node's relation by name.
 */
typedef struct NamedRelation
{
	const char *name;			/* "schema.table"; for an index or a TOAST table, a name that is
								 * derived from that of its table */
	Oid			oid;			/* its OID on this node */
	Oid			new_oid;		/* its OID on the other node; InvalidOid if that node has no
								 * relation of this name */
	const struct NamedRelation *parent; /* for a TOAST table, the table to which it belongs;
										 * otherwise NULL */
} NamedRelation;

/* --- used by both the export and the merge --- */

/*
 * Appends to the list "named" a NamedRelation for the table with this OID and qualified name, and
 * one for each of its indexes, and returns the list.  Recurses to add the TOAST table and its
 * index; "parent" is the owning table in that recursive call, and otherwise NULL.
 */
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

/*
 * Returns a NamedRelation for each relation that keeps this node's contents when the catalogs are
 * replaced by another node's: the tables that initdb has created besides the system catalogs,
 * raft_pg's own tables, and their indexes and TOAST tables.
 */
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

/*
 * Appends "size" bytes to a spill (a buffer that overflows to a temporary file), preceded by their
 * length, for get_piece() to read.
 */
static void
put_piece(RaftSpill *spill, const char *data, int size)
{
	raft_spill_append(spill, (const char *) &size, sizeof(size));
	raft_spill_append(spill, data, size);
}

/*
 * Reads from a spill the bytes that one call of put_piece() has stored at *offset, appends them to
 * "out", and advances *offset past them.  Returns "out".
 */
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

/*
 * Calls visit() with a copy of each row of a catalog that the snapshot shows, in a memory context
 * that is reset after each call.
 */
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

/* --- the export, on the node that sends its catalogs --- */

/* The state of an export of all replicated catalog rows. */
struct RaftExport
{
	Snapshot	snapshot;		/* the MVCC snapshot with which the catalogs are read */
	RaftTemporary *temporary;	/* caches which objects are temporary, and so left out */
	List	   *unbuilt;		/* OIDs of the indexes that are valid for the group, but not yet
								 * built on this node */
	List	   *catalogs;		/* the catalogs (RaftCatalog) that are yet to be read */
	StringInfoData batch;		/* the encoded rows and other records that will form the next batch
								 * for raft_export_next() */
	RaftSpill  *spill;			/* buffer, overflowing to a temporary file, with the batches of
								 * encoded rows of the catalog that was read last */
	uint64		offset;			/* byte position in "spill" of the batch that raft_export_next()
								 * returns next */
};

/*
 * Appends the contents of export->batch, if any, to export->spill as one batch for
 * raft_export_next() to return, and empties export->batch.
 */
static void
end_batch(RaftExport *export)
{
	if (export->batch.len > 0)
		put_piece(export->spill, export->batch.data, export->batch.len);
	resetStringInfo(&export->batch);
}

/*
 * Appends a catalog row to export->batch, unless the row is not replicated (raft_row_is_local()),
 * and moves the batch to export->spill once it has EXPORT_BYTES.  First overwrites relfilenode with
 * the relation's OID, and indisvalid with the index's validity for the group.  This is a callback
 * for visit_rows(); "argument" is the RaftExport.
 */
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
	if (raft_reaches(export->batch.len, EXPORT_BYTES))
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
 * Appends the next batch of the export to "out", or returns false if none is left.
 *
 * We read a whole catalog at once into a buffer that overflows to a temporary file, so that we
 * hold no lock on the catalog while the caller waits for the network.  VACUUM FULL would wait for
 * such a lock, and all other sessions would queue behind it.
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

/* --- the merge, on the node that receives the catalogs --- */

/* The state of a merge of another node's catalog rows into this node's catalogs. */
struct RaftMerge
{
	bool		keeps_files;	/* true if a user's relation keeps the file of this node's user
								 * relation with the same OID, if any; false if users' relations
								 * get empty files */
	MemoryContext context;		/* memory context that contains this struct and its lists */
	MemoryContext row_context;	/* short-lived memory, reset after each received row or other
								 * record */
	Snapshot	snapshot;		/* MVCC snapshot that shows our catalogs as they were before the
								 * merge */
	RaftStore  *store;			/* state of store.c, which deletes this node's catalog rows and
								 * inserts the received ones */
	RaftTemporary *temporary;	/* caches which of our objects are temporary */
	List	   *unbuilt;		/* OIDs of the indexes that are valid for the group, but not yet
								 * built on this node */
	List	   *named;			/* this node's relations that keep their contents, such as
								 * raft_pg's own tables, and are matched with the sender's by name
								 * (NamedRelation) */
	bool		has_header;		/* true once the first record of the export (ITEM_HEADER) has been
								 * received */
	bool		has_end;		/* true once the last record of the export (ITEM_END) has been
								 * received */
	bool		renumbers;		/* true if schema "raft", or a relation that keeps its contents
								 * (list "named"), has another OID on the sender */
	List	   *other_kind;		/* OIDs that name relations of different relkind here and on the
								 * sender; their pg_attribute rows are replaced even if equal */
	List	   *catalogs;		/* the catalog whose rows are arriving, and those still to come
								 * (RaftCatalog) */
	Bitmapset  *staying;		/* this node's rows of the catalog being received that equal a
								 * received row, and so are not deleted; a set of row_number()
								 * values */
	RaftSpill  *waiting;		/* encoded rows of the catalog being received that end_catalog()
								 * must insert, because this node has no equal row that it can keep */
};

/*
 * Raises ERROR XX001, which says that the received catalog rows are incomplete or out of order, if
 * "holds" is false.
 */
static void
check_bytes(bool holds)
{
	if (!holds)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("catalog rows of another node are incomplete or out of order")));
}

/* Returns a small number that identifies a stored row within its catalog, computed from its TID. */
static int
row_number(HeapTuple row)
{
	return (int) (ItemPointerGetBlockNumber(&row->t_self) * MaxHeapTuplesPerPage +
				  ItemPointerGetOffsetNumber(&row->t_self) - 1);
}

/*
 * Chooses the file for a received relation, given its OID on the sender.  Returns the OID of this
 * node's relation whose file it takes over, or InvalidOid if it gets a new, empty file.
 */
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
 * Returns true if our row "old" can be kept in place of the received row with the same key.
 *
 * The rows must be equal in their replicated columns, and in pg_index agree on the validity for the
 * group.  Even an equal row is replaced in three cases.  First, it contains constants whose bytes
 * differ between nodes (RaftRow.constants).  Second, it is a pg_attribute row, and its relation's
 * OID may denote another relation on the sender.  Third, it is the pg_class or pg_index row of a
 * relation that gets another file: store.c handles only the files of the relations whose rows it
 * stores.
 */
static bool
can_stay(const RaftMerge *merge, HeapTuple old, const RaftRow *row)
{
	Oid			catalog = row->catalog->oid;

	/* In pg_class, pg_index and pg_attribute, the first column is the relation's OID. */
	Oid			relation = *(Oid *) GETSTRUCT(old);

	if (IsSharedRelation(catalog) && raft_row_is_local(merge->temporary, row->catalog, old))
		return false;			/* it belongs to another database */
	if (catalog == RelationRelationId && RELKIND_HAS_STORAGE(RAFT_FORM(pg_class, old)->relkind) &&
		choose_file(merge, relation) != relation)
		return false;
	if (catalog == IndexRelationId &&
		(choose_file(merge, relation) != relation || raft_row_index_is_valid(old, merge->unbuilt) !=
		 RAFT_FORM(pg_index, row->tuple)->indisvalid))
		return false;

	/*
	 * If the relation with this OID may be a different one on the other node, replace its rows of
	 * pg_attribute even if they are equal.  An unrelated column would otherwise inherit our
	 * column's attmissingval and statistics, and the WAL position in its attoptions.
	 */
	if (catalog == AttributeRelationId &&
		(list_member_oid(merge->other_kind, relation) ||
		 (merge->renumbers && !OidIsValid(choose_file(merge, relation)))))
		return false;
	return row->constants.len == 0 && raft_rows_are_equal(row->catalog, old, row->tuple);
}

/*
 * Deletes one of this node's catalog rows, unless it is kept in place of an equal received row
 * (merge->staying) or the row is not replicated (raft_row_is_local()).  This is a callback for
 * visit_rows(); "argument" is the RaftMerge.
 */
static void
delete_row(void *argument, const RaftCatalog *catalog, HeapTuple row)
{
	RaftMerge  *merge = argument;

	if (!bms_is_member(row_number(row), merge->staying) &&
		!raft_row_is_local(merge->temporary, catalog, row))
		raft_store_delete(merge->store, catalog, row);
}

/*
 * Replaces the rows of the first catalog in merge->catalogs, once all its rows have been received,
 * and removes that catalog from the list.  Deletes this node's replicated rows that are not marked
 * in merge->staying, and then inserts the received rows that were saved in merge->waiting.
 */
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

/*
 * Reads a received catalog row from "in".  If this node has an equal row that can be kept
 * (can_stay()), marks that row in merge->staying; otherwise saves the received row for
 * end_catalog() to insert.  Rows arrive catalog by catalog, so before that, end_catalog() is
 * called for any earlier catalogs that are still unfinished.
 */
static void
receive_row(RaftMerge *merge, StringInfo in)
{
	int			begin = in->cursor;
	RaftRow    *row = raft_row_receive(in);
	List	   *candidates;

	check_bytes(list_member_ptr(merge->catalogs, row->catalog));
	while (linitial(merge->catalogs) != row->catalog)
		end_catalog(merge);

	/*
	 * Look for an equal row of this node that has not been matched with an earlier received row.
	 * There can be several, since pg_depend can contain duplicates.
	 */
	candidates = raft_catalog_find_first(row->catalog, row->tuple, merge->snapshot, raft_threshold(MAX_SAME_KEY) + 1);
	foreach_tuple(old, raft_exceeds(list_length(candidates), MAX_SAME_KEY) ? NIL : candidates)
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

/*
 * Reads the name and the sender's OID of a relation that is matched by name, such as one of
 * raft_pg's own tables, and stores that OID in our NamedRelation of the same name.  Sets
 * merge->renumbers if the OID differs from ours.
 */
static void
receive_named(RaftMerge *merge, StringInfo in)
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

/*
 * Reads one record (see ItemKind) of the exported catalogs from "in": checks the header, passes a
 * relation name to receive_named() or a row to receive_row(), or records that the export has
 * ended.  Raises an ERROR if the record is out of order.
 */
static void
receive_item(RaftMerge *merge, StringInfo in)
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
		receive_named(merge, in);
	else if (kind == ITEM_ROW)
		receive_row(merge, in);
	else
		check_bytes(kind == ITEM_END);
	merge->has_end = kind == ITEM_END;
}

RaftMerge *
raft_merge_begin(bool keeps_files, void (*after_relation) (Oid))
{
	RaftMerge  *merge = palloc0(sizeof(RaftMerge));

	/*
	 * raft_store_begin() calls CommandCounterIncrement(), so it must precede taking our snapshot.
	 */
	merge->store = raft_store_begin(!keeps_files, after_relation);
	raft_store_expect_many_rows();
	merge->keeps_files = keeps_files;
	merge->context = CurrentMemoryContext;
	merge->row_context = raft_context_create("raft_pg merged row");
	merge->snapshot = RegisterSnapshot(GetLatestSnapshot());
	merge->temporary = raft_temporary_begin(merge->snapshot);
	merge->unbuilt = raft_index_rows_unbuilt(merge->snapshot);
	merge->named = find_named(merge->snapshot);
	merge->catalogs = list_copy(raft_catalogs_all());

	/*
	 * Lock all replicated catalogs, so that VACUUM FULL cannot change the TIDs by which we
	 * remember the rows to keep.
	 */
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
		receive_item(merge, &in);
	MemoryContextSwitchTo(old_context);
}

bool
raft_merge_renumbers(const RaftMerge *merge)
{
	return merge->renumbers;
}

/*
 * Deletes those rows of a table that contain TOAST pointers, and appends detoasted copies of them
 * to the list, for raft_merge_end() to insert again.  Each copy has the table's new OID in
 * t_tableOid.
 *
 * This is needed if the table's TOAST table gets another OID, because each TOAST pointer contains
 * that OID.
 */
static List *
remove_toasted_rows(const RaftMerge *merge, const NamedRelation *named, List *rows)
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
			toasted = remove_toasted_rows(merge, named->parent, toasted);
	}
	UnregisterSnapshot(merge->snapshot);

	/*
	 * Invalidate the whole relcache: storing the row of a trigger, a policy or a rule does not by
	 * itself invalidate the entry of its table.
	 */
	CacheInvalidateRelcacheAll();
	raft_store_end(merge->store);
	raft_tables_check();

	/*
	 * PostgreSQL counts written rows by OID, and an OID that meant another relation may now be
	 * that of one of our tables.  So the counts of this transaction say nothing about who has
	 * written those.
	 */
	foreach_oid(table, raft_table_oids())
		raft_permit_all_writes(table);
	foreach_tuple(tuple, toasted)
	{
		Relation	table = table_open(tuple->t_tableOid, RowExclusiveLock);

		CatalogTupleInsert(table, tuple);
		table_close(table, NoLock);
	}
	CommandCounterIncrement();

	/*
	 * Each node decides for itself whether it replaces built-in functions such as
	 * pg_current_xact_id() by raft_pg's (builtin_functions.h), so undo any change that the other
	 * node's catalog rows have made to that choice.
	 */
	raft_builtins_replace(replaces_xids);
	return merge->store;
}
