/*-------------------------------------------------------------------------
 *
 * large_object_rows.c
 *	  Writes large objects exactly as another node has them.
 *
 * PostgreSQL's own functions would check privileges, apply default privileges, and fill holes.  So
 * we write the rows of pg_largeobject_metadata and pg_largeobject ourselves.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/indexing.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_largeobject.h"
#include "catalog/pg_largeobject_metadata.h"
#include "catalog/pg_shdepend.h"
#include "libpq/pqformat.h"
#include "server/tables/large_object_rows.h"
#include "server/tables/role_keys.h"
#include "storage/large_object.h"
#include "util/catalog_rows.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* Deletes the row with this unique key from a catalog, if there is one. */
static void
delete_row(Oid table, Oid index, ScanKey keys, int n_keys)
{
	Relation	catalog = table_open(table, RowExclusiveLock);
	SysScanDesc scan = systable_beginscan(catalog, index, true, SnapshotSelf, n_keys, keys);
	HeapTuple	tuple = systable_getnext(scan);

	if (tuple != NULL)
		CatalogTupleDelete(catalog, &tuple->t_self);
	systable_endscan(scan);
	table_close(catalog, NoLock);
}

static void
insert_row(Oid table, Datum *values, bool *nulls)
{
	Relation	catalog = table_open(table, RowExclusiveLock);

	CatalogTupleInsert(catalog, heap_form_tuple(RelationGetDescr(catalog), values, nulls));
	table_close(catalog, NoLock);
}

/* --- objects --- */

/* Appends the key of a role, with its zero byte. */
static void
send_role(StringInfo out, Oid role)
{
	appendStringInfo(out, "%s%c", raft_role_key(role, NULL), 0);
}

void
raft_large_object_send_roles(StringInfo out, HeapTuple row)
{
	Datum		value = raft_catalog_value(LargeObjectMetadataRelationId, row,
										   Anum_pg_largeobject_metadata_lomacl);
	Acl		   *acl = value == (Datum) 0 ? NULL : DatumGetAclP(value);
	int			n = acl == NULL ? -1 : ArrayGetNItems(ARR_NDIM(acl), ARR_DIMS(acl));

	send_role(out, RAFT_FORM(pg_largeobject_metadata, row)->lomowner);
	pq_sendint32(out, n);
	for (int i = 0; i < n; i++)
	{
		send_role(out, ACL_DAT(acl)[i].ai_grantee);
		send_role(out, ACL_DAT(acl)[i].ai_grantor);
		pq_sendint8(out, ACLITEM_GET_PRIVS(ACL_DAT(acl)[i]));
		pq_sendint8(out, ACLITEM_GET_GOPTIONS(ACL_DAT(acl)[i]));
	}
}

/* Reads an ACL that raft_large_object_send_roles() has written.  Returns NULL for the default. */
static Acl *
receive_acl(StringInfo in)
{
	int			n = (int32) pq_getmsgint(in, 4);
	Acl		   *acl = n < 0 ? NULL : make_empty_acl();

	for (int i = 0; i < n; i++)
	{
		AclItem		item = {.ai_grantee = raft_role_require(pq_getmsgrawstring(in))};

		item.ai_grantor = raft_role_require(pq_getmsgrawstring(in));
		ACLITEM_SET_PRIVS(item, pq_getmsgbyte(in));
		ACLITEM_SET_GOPTIONS(item, pq_getmsgbyte(in));

		/* Pass the grantor as the owner, or aclupdate() would check its grant options. */
		acl = aclupdate(acl, &item, ACL_MODECHG_ADD, item.ai_grantor, DROP_RESTRICT);
	}
	return acl;
}

/*
 * Makes a large object's rows of pg_shdepend agree with its owner and ACL.  If the owner stays, only the
 * difference is written, by updateAclDependencies().  That wants sorted arrays, and frees them.
 */
static void
store_dependencies(Oid object, Oid owner, Acl *acl)
{
	List	   *rows = raft_catalog_shared_dependencies(&(ObjectAddress) {LargeObjectRelationId, object, 0});
	Oid			old_owner = BOOTSTRAP_SUPERUSERID;	/* the bootstrap superuser needs no row in
													 * pg_shdepend */
	Oid		   *old = palloc(list_length(rows) * sizeof(Oid));
	int			n_old = 0;
	Oid		   *new;
	int			n_new = aclmembers(acl, &new);

	foreach_tuple(row, rows)
	{
		if (RAFT_FORM(pg_shdepend, row)->deptype == SHARED_DEPENDENCY_OWNER)
			old_owner = RAFT_FORM(pg_shdepend, row)->refobjid;
		else
			old[n_old++] = RAFT_FORM(pg_shdepend, row)->refobjid;
	}
	if (old_owner != owner)
	{
		deleteSharedDependencyRecordsFor(LargeObjectRelationId, object, 0);
		recordDependencyOnOwner(LargeObjectRelationId, object, owner);
		n_old = 0;
	}
	qsort(old, n_old, sizeof(Oid), oid_cmp);
	updateAclDependencies(LargeObjectRelationId, object, 0, owner, n_old, old, n_new, new);
}

void
raft_large_object_create(Oid object, StringInfo roles)
{
	Oid			role = raft_role_require(pq_getmsgrawstring(roles));
	Acl		   *acl = receive_acl(roles);
	Datum		values[] = {ObjectIdGetDatum(object), ObjectIdGetDatum(role), PointerGetDatum(acl)};
	bool		nulls[] = {false, false, acl == NULL};

	StaticAssertStmt(lengthof(values) == Natts_pg_largeobject_metadata, "unknown column");
	insert_row(LargeObjectMetadataRelationId, values, nulls);
	store_dependencies(object, role, acl);
	CommandCounterIncrement();
}

void
raft_large_object_remove(Oid object, bool is_replaced)
{
	ScanKeyData key;

	ScanKeyInit(&key, Anum_pg_largeobject_metadata_oid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(object));
	delete_row(LargeObjectMetadataRelationId, LargeObjectMetadataOidIndexId, &key, 1);
	if (!is_replaced)
		deleteSharedDependencyRecordsFor(LargeObjectRelationId, object, 0);
	CommandCounterIncrement();
}

/* --- pages --- */

void
raft_large_objects_check_page_size(uint32 size)
{
	if (size != LOBLKSIZE)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot store large objects of a server with another block size"),
				 errdetail("Their pages have %u bytes there, and %d here.", size, LOBLKSIZE)));
}

void
raft_large_object_insert_page(Oid object, int32 page, const char *bytes, uint32 size)
{
	Datum		values[] = {ObjectIdGetDatum(object), Int32GetDatum(page), (Datum) 0};
	bool		nulls[Natts_pg_largeobject] = {false};

	StaticAssertStmt(lengthof(values) == Natts_pg_largeobject, "unknown column");
	if (size > LOBLKSIZE)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("page %d of large object %u has invalid size %u", page, object, size)));
	values[Anum_pg_largeobject_data - 1] = PointerGetDatum(cstring_to_text_with_len(bytes, size));
	insert_row(LargeObjectRelationId, values, nulls);
}

void
raft_large_object_delete_page(Oid object, int32 page)
{
	ScanKeyData keys[2];

	ScanKeyInit(&keys[0], Anum_pg_largeobject_loid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(object));
	ScanKeyInit(&keys[1], Anum_pg_largeobject_pageno, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum(page));
	delete_row(LargeObjectRelationId, LargeObjectLOidPNIndexId, keys, lengthof(keys));
}
