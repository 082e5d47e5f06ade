/*-------------------------------------------------------------------------
 *
 * refresh.c
 *	  Replicates REFRESH MATERIALIZED VIEW during a rolling upgrade, when no catalog rows can be
 *	  sent.
 *
 * DDL is refused during an upgrade (upgrade.c).  But REFRESH must keep working, although it does
 * write catalog rows: it sets relispopulated, and finish_heap_swap() leaves the view with another
 * TOAST table.  So we send only that flag and the new OIDs, and each node changes its own catalog
 * rows, in the format of its own version.  A node cannot just keep its old TOAST table.  Each
 * TOAST pointer contains the OID of that table, so the node could not switch to the leader's OID
 * when all OIDs are aligned at the end of the upgrade.
 *
 * For each view we send its OID, relispopulated, the OID of its TOAST table, and the OID of the
 * TOAST table's index.  The last two are 0 if the view has no TOAST table.  The write set follows,
 * and replaces the contents of all three relations.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/catalog/refresh.h"

#include "access/relation.h"
#include "access/toast_internals.h"
#include "catalog/pg_attribute.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_index.h"
#include "catalog/pg_shdepend.h"
#include "libpq/pqformat.h"
#include "replication/catalog/files.h"
#include "replication/catalog/store.h"
#include "replication/catalog/temporary_objects.h"
#include "replication/writeset/writeset.h"
#include "util/catalog_rows.h"
#include "util/dependents.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

/* --- the leader --- */

/* Returns the OID of the index of a TOAST table, or InvalidOid if "toast" is InvalidOid. */
static Oid
index_of(Oid toast)
{
	return OidIsValid(toast) ? toast_get_valid_index(toast, AccessShareLock) : InvalidOid;
}

/*
 * Returns true if a relation has not taken over another relation's file, and the replicated
 * columns of its pg_class row are unchanged, except for relispopulated and reltoastrelid of a
 * refreshed materialized view.  The relation must exist before and after the transaction.
 *
 * If the relation is a refreshed view, also appends to "out" its OID, relispopulated, and the OIDs
 * of its TOAST table and TOAST index.  If that view has another TOAST table now, appends the OIDs
 * of the old and the new TOAST table to *replaced.
 */
static bool
is_only_refreshed(const RaftFileChange *change, StringInfo out, List **replaced)
{
	HeapTuple	expected = heap_copytuple(change->old->row);
	Form_pg_class old = RAFT_FORM(pg_class, expected);
	Form_pg_class new = RAFT_FORM(pg_class, change->new->row);

	if (new->relkind == RELKIND_MATVIEW && !OidIsValid(change->file_source) &&
		OidIsValid(old->reltoastrelid) == OidIsValid(new->reltoastrelid))
	{
		if (old->reltoastrelid != new->reltoastrelid)
			*replaced = lappend_oid(lappend_oid(*replaced, old->reltoastrelid), new->reltoastrelid);
		old->reltoastrelid = new->reltoastrelid;
		old->relispopulated = new->relispopulated;
		pq_sendint32(out, new->oid);
		pq_sendint8(out, new->relispopulated);
		pq_sendint32(out, new->reltoastrelid);
		pq_sendint32(out, index_of(new->reltoastrelid));
	}
	return (!OidIsValid(change->file_source) || change->file_source == change->oid) &&
		raft_rows_are_equal(change->new->catalog, expected, change->new->row);
}

StringInfo
raft_refresh_encode(const RaftChanges *changes)
{
	StringInfo	out = makeStringInfo();
	List	   *replaced = NIL;
	List	   *kept = NIL;

	foreach_ptr(const RaftFileChange, change, changes->relations)
	{
		if (change->old != NULL && change->new != NULL && is_only_refreshed(change, out, &replaced))
			kept = lappend_oid(kept, change->oid);
	}
	foreach_ptr(const RaftChange, change, changes->rows)
	{
		if (change->catalog->oid == IndexRelationId &&
			list_member_oid(replaced, RAFT_FORM(pg_index, change->row)->indrelid))
			replaced = lappend_oid(replaced, RAFT_FORM(pg_index, change->row)->indexrelid);
	}
	foreach_ptr(const RaftChange, change, changes->rows)
	{
		ObjectAddress owner = raft_catalog_row_object(change->catalog, change->row);

		if (owner.classId != RelationRelationId || change->catalog->oid == SharedDependRelationId ||
			!(list_member_oid(replaced, owner.objectId) ||
			  (change->catalog->oid == RelationRelationId && list_member_oid(kept, owner.objectId))))
			return NULL;
	}
	return out;
}

/* --- other nodes --- */

/* What REFRESH has changed in the catalogs for one materialized view. */
typedef struct Refresh
{
	bool		is_populated;	/* the new value of relispopulated */
	Oid			old[2];			/* OIDs of the view's TOAST table and of its index on this node;
								 * InvalidOid if it has none */
	Oid			new[2];			/* OIDs that the view's TOAST table and its index have on the
								 * leader, and must get on this node */
} Refresh;

/*
 * If *oid is this node's OID of the refreshed materialized view's TOAST table or TOAST index,
 * replaces it by the leader's OID of that relation.
 */
static void
renumber_oid(const Refresh *refresh, Oid *oid)
{
	if (*oid == refresh->old[0] || *oid == refresh->old[1])
		*oid = refresh->new[*oid == refresh->old[1]];
}

/*
 * Modifies in place a catalog row about a refreshed materialized view, its TOAST table or the
 * TOAST table's index: sets relispopulated, and the leader's OIDs for the last two.  In pg_class,
 * also sets relfilenode to the relation's old OID, which tells store.c that the relation keeps its
 * file.
 */
static void
change_row(const Refresh *refresh, Oid catalog, HeapTuple row)
{
	if (catalog == RelationRelationId)
	{
		Form_pg_class form = RAFT_FORM(pg_class, row);

		form->relfilenode = form->oid;
		form->relispopulated = form->relkind != RELKIND_MATVIEW || refresh->is_populated;
		renumber_oid(refresh, &form->oid);
		renumber_oid(refresh, &form->reltoastrelid);
	}
	else if (catalog == AttributeRelationId)
		renumber_oid(refresh, &RAFT_FORM(pg_attribute, row)->attrelid);
	else if (catalog == IndexRelationId)
	{
		renumber_oid(refresh, &RAFT_FORM(pg_index, row)->indexrelid);
		renumber_oid(refresh, &RAFT_FORM(pg_index, row)->indrelid);
	}
	else
	{
		renumber_oid(refresh, &RAFT_FORM(pg_depend, row)->objid);
		renumber_oid(refresh, &RAFT_FORM(pg_depend, row)->refobjid);
	}
}

/*
 * Replaces the rows about a relation in one catalog by copies with the leader's relispopulated and
 * TOAST OIDs (change_row()).  The copies are encoded and decoded again, so that store.c gets them
 * as if the leader had sent them.
 *
 * The catalog's index must begin with the relation's OID, except in pg_depend, where classid comes
 * first.
 */
static void
replace_rows(RaftStore *store, const Refresh *refresh, Oid catalog_oid, Oid relation)
{
	const RaftCatalog *catalog = raft_catalog_get(catalog_oid);
	int			n_keys = catalog_oid == DependRelationId ? 2 : 1;
	ScanKeyData keys[2];

	memcpy(keys, catalog->keys, n_keys * sizeof(ScanKeyData));
	keys[0].sk_argument = ObjectIdGetDatum(RelationRelationId);
	keys[n_keys - 1].sk_argument = ObjectIdGetDatum(relation);
	foreach_tuple(old, raft_catalog_scan(catalog_oid, catalog->index, keys, n_keys, NULL))
	{
		HeapTuple	row = heap_copytuple(old);
		StringInfo	bytes = makeStringInfo();

		change_row(refresh, catalog_oid, row);
		raft_row_send(bytes, catalog, row);
		raft_store_delete(store, catalog, old);
		raft_store_insert(store, raft_row_receive(bytes));
	}
}

/*
 * Reads the description of one refreshed materialized view from "in", and updates this node's
 * catalog rows: sets relispopulated, and gives the view's TOAST table and its index the leader's
 * OIDs.  Raises ERROR 55R02 if the view is missing here, or has a TOAST table on only one of the
 * two nodes.
 */
static void
apply_one(StringInfo in)
{
	static const Oid catalogs[] =
	{RelationRelationId, AttributeRelationId, IndexRelationId, DependRelationId};
	Relation	view = try_relation_open(raft_receive_uint32(in), AccessExclusiveLock);
	Refresh		refresh = {.is_populated = pq_getmsgbyte(in) != 0};
	List	   *occupied = NIL;
	RaftStore  *store;

	refresh.old[0] = view != NULL ? view->rd_rel->reltoastrelid : InvalidOid;
	refresh.old[1] = index_of(refresh.old[0]);
	for (int i = 0; i < 2; i++)
	{
		refresh.new[i] = raft_receive_uint32(in);
		if (get_rel_relkind(refresh.new[i]) != '\0')
			occupied = raft_append_object(occupied, RelationRelationId, refresh.new[i]);
	}
	if (view == NULL || view->rd_rel->relkind != RELKIND_MATVIEW ||
		OidIsValid(refresh.old[0]) != OidIsValid(refresh.new[0]))
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_DIFFERS),
				 errmsg("a materialized view differs from that of the other nodes"),
				 errhint("Repair this node with raft_repair().")));
	raft_temporary_evict(occupied, NIL);

	store = raft_store_begin(false, NULL);
	replace_rows(store, &refresh, RelationRelationId, RelationGetRelid(view));
	for (int i = 0; i < 2 * (int) lengthof(catalogs) && refresh.old[0] != refresh.new[0]; i++)
		replace_rows(store, &refresh, catalogs[i / 2], refresh.old[i % 2]);
	relation_close(view, NoLock);
	raft_store_end(store);
}

void
raft_refresh_apply(const char *data, Size size)
{
	StringInfoData in = {.data = unconstify(char *, data),.len = (int) size};

	while (in.cursor < in.len)
		apply_one(&in);
}
