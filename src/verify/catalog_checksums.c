/*-------------------------------------------------------------------------
 *
 * catalog_checksums.c
 *	  Checksums of the replicated catalogs, which are equal on nodes that have the same rows.
 *
 * Each row belongs to an object, and the checksum of an object is the sum of its rows' hashes.  An
 * empty database has some eight thousand objects, and each table adds about ten.  That is too much
 * to send in each call of raft_verify().  So objects are divided into buckets by their OIDs.  The
 * members first send a sum for each bucket; only if one of these differs are they asked again, for
 * the names and checksums of the objects in that bucket.
 *
 * All functions read the catalogs by the active snapshot, which must also be that of the catalog
 * caches (replication/snapshot/historic_read.h).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/table.h"
#include "catalog/pg_index.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "replication/catalog/constants.h"
#include "replication/catalog/rows.h"
#include "replication/catalog/temporary_objects.h"
#include "server/tables/index_rows.h"
#include "util/catch_errors.h"
#include "utils/snapmgr.h"
#include "verify/verify.h"

/* An entry of the hash table CatalogPass.objects: the checksum of one database object. */
typedef struct ObjectSum
{
	ObjectAddress object;		/* hash key; has no padding bytes */
	uint64		sum;			/* sum of the hashes of its catalog rows */
	char	   *name;			/* such as "table public.item"; set only by identify_object() */
} ObjectSum;

/*
 * The state of one scan of all replicated catalogs.  The scan computes either a checksum for each
 * bucket (the objects with the same OID modulo RAFT_CATALOG_BUCKETS), in "sums", or a checksum for
 * each object in some buckets, in "objects".
 */
typedef struct CatalogPass
{
	RaftTemporary *temporary;	/* recognizes the rows of temporary objects */
	List	   *unbuilt;		/* OIDs of this node's unbuilt indexes, which are hashed as if
								 * valid */
	MemoryContext row_context;	/* scratch memory, reset after each catalog row */
	uint64	   *sums;			/* checksums by OID modulo RAFT_CATALOG_BUCKETS; NULL if the scan
								 * fills "objects" instead */
	uint64		buckets;		/* bit i selects, for "objects", the OIDs that are i modulo
								 * RAFT_CATALOG_BUCKETS */
	HTAB	   *objects;		/* hash table with an ObjectSum for each selected object; used only
								 * if "sums" is NULL */
} CatalogPass;

/*
 * Returns a hash of everything that must be equal in all nodes' copies of a catalog row.
 * raft_row_checksum() covers most of it.  We add two things that it leaves out because their
 * stored bytes differ between nodes: whether an index is valid for the group, and the constants in
 * stored expressions.
 */
static uint64
hash_row(const CatalogPass *pass, const RaftCatalog *catalog, HeapTuple row)
{
	StringInfoData rest;

	initStringInfo(&rest);
	if (catalog->oid == IndexRelationId)
		appendStringInfoChar(&rest, raft_row_index_is_valid(row, pass->unbuilt));
	raft_constants_describe(&rest, catalog, row);
	return hash_bytes_extended((const unsigned char *) rest.data, rest.len,
							   raft_row_checksum(catalog, row, true));
}

/*
 * Adds the hash of a catalog row to the checksum of its bucket, which is its object's OID modulo
 * RAFT_CATALOG_BUCKETS.  If pass->sums is NULL, adds the hash to the checksum of the object
 * instead, provided that the bucket is in the mask pass->buckets.
 */
static void
add_row(CatalogPass *pass, const RaftCatalog *catalog, HeapTuple row)
{
	ObjectAddress owner = raft_catalog_row_object(catalog, row);
	int			bucket = owner.objectId % RAFT_CATALOG_BUCKETS;

	if (pass->sums != NULL)
		pass->sums[bucket] += hash_row(pass, catalog, row);
	else if ((pass->buckets >> bucket & 1) != 0)
	{
		bool		found;
		ObjectSum  *entry = hash_search(pass->objects, &owner, HASH_ENTER, &found);

		entry->sum = (found ? entry->sum : 0) + hash_row(pass, catalog, row);
	}
}

/*
 * Scans all replicated catalogs with the active snapshot, and passes each row to add_row(), except
 * rows that exist only on this node.
 */
static void
scan_catalogs(CatalogPass *pass)
{
	Snapshot	snapshot = GetActiveSnapshot();

	pass->temporary = raft_temporary_begin(snapshot);
	pass->unbuilt = raft_index_rows_unbuilt(snapshot);
	pass->row_context = raft_context_create("raft_pg row");
	foreach_ptr(const RaftCatalog, catalog, raft_catalogs_all())
	{
		Relation	relation = table_open(catalog->oid, AccessShareLock);
		SysScanDesc rows = systable_beginscan(relation, InvalidOid, false, snapshot, 0, NULL);
		HeapTuple	row;

		while ((row = systable_getnext(rows)) != NULL)
		{
			MemoryContext old_context = MemoryContextSwitchTo(pass->row_context);

			CHECK_FOR_INTERRUPTS();
			if (!raft_row_is_local(pass->temporary, catalog, row))
				add_row(pass, catalog, row);
			MemoryContextSwitchTo(old_context);
			MemoryContextReset(pass->row_context);
		}
		systable_endscan(rows);
		table_close(relation, AccessShareLock);
	}
	MemoryContextDelete(pass->row_context);
}

uint64 *
raft_checksums_of_buckets(void)
{
	CatalogPass pass = {.sums = palloc0(RAFT_CATALOG_BUCKETS * sizeof(uint64))};

	scan_catalogs(&pass);
	return pass.sums;
}

/* Sets the name of an ObjectSum to its type and identity, as pg_identify_object() prints them. */
static void
identify_object(void *arg)
{
	ObjectSum  *entry = arg;

	entry->name = psprintf("%s %s", getObjectTypeDescription(&entry->object, false),
						   getObjectIdentity(&entry->object, false));
}

/*
 * Returns the name of an object, for the result of raft_verify().  If the catalogs are damaged,
 * the object may be missing, or its schema or something else that is part of its name.
 * getObjectIdentity() then raises an internal error, and we describe the object by its OIDs
 * instead.
 */
static char *
name_object(ObjectSum *entry)
{
	ErrorData  *error = raft_call_in_subtransaction(identify_object, entry);

	if (error == NULL)
		return entry->name;
	if (error->sqlerrcode != ERRCODE_INTERNAL_ERROR)
		ReThrowError(error);
	return psprintf("object %u of catalog %u", entry->object.objectId, entry->object.classId);
}

List *
raft_checksums_of_objects(uint64 buckets)
{
	CatalogPass pass = {.buckets = buckets};
	List	   *result = NIL;
	HASH_SEQ_STATUS status;
	ObjectSum  *entry;

	pass.objects = raft_hash_create("raft_pg objects", 256, sizeof(ObjectAddress),
									sizeof(ObjectSum), CurrentMemoryContext);
	scan_catalogs(&pass);
	hash_seq_init(&status, pass.objects);
	while ((entry = hash_seq_search(&status)) != NULL)
	{
		RaftObjectChecksum *checksum = palloc(sizeof(RaftObjectChecksum));

		checksum->name = name_object(entry);
		checksum->value = entry->sum;
		result = lappend(result, checksum);
	}
	return result;
}
