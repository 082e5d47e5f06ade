/*-------------------------------------------------------------------------
 *
 * large_objects.c
 *	  Replaces this node's large objects with those of the source.
 *
 * We read the source's catalogs.  That is open to pg_read_all_data, which lo_get() is not, and it
 * keeps the holes of an object.  Each query is a binary COPY, so memory does not limit their size.
 * Here we delete and insert rows, so readers are not blocked, and see the old ones until we commit.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/large_objects.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/indexing.h"
#include "catalog/pg_largeobject.h"
#include "catalog/pg_largeobject_metadata.h"
#include "commands/comment.h"
#include "commands/seclabel.h"
#include "miscadmin.h"
#include "port/pg_bswap.h"
#include "replication/snapshot/remote.h"
#include "server/catalog/large_objects.h"
#include "server/catalog/node.h"
#include "utils/memutils.h"

/* The first column of each is the object's OID. */
#define OBJECTS \
	"SELECT oid, pg_catalog.pg_get_userbyid(lomowner), lomacl::pg_catalog.text" \
	" FROM pg_catalog.pg_largeobject_metadata"
#define PAGES \
	"SELECT loid, pageno, data FROM pg_catalog.pg_largeobject"
#define OF_LARGE_OBJECTS \
	" WHERE classoid OPERATOR(pg_catalog.=) " CppAsString2(LargeObjectRelationId)
#define COMMENTS \
	"SELECT objoid, description, NULL::pg_catalog.text FROM pg_catalog.pg_description" \
	OF_LARGE_OBJECTS
#define LABELS \
	"SELECT objoid, provider, label FROM pg_catalog.pg_seclabel" OF_LARGE_OBJECTS

/* SQL shows the counter of OIDs only as of a checkpoint.  Later entries advance ours further. */
#define SERVER \
	"SELECT next_oid, large_object_chunk_size" \
	" FROM pg_catalog.pg_control_checkpoint(), pg_catalog.pg_control_init()"

#define N_COLUMNS	3

/* Signature, flags and size of the extension. */
#define COPY_HEADER_BYTES	19

typedef struct Value
{
	char	   *bytes;			/* with a zero byte after them; NULL = null */
	uint32		size;
} Value;

typedef void (*StoreRow) (Oid object, Value second, Value third);

/* --- rows of the source --- */

static void
report_invalid(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_BAD_COPY_FILE_FORMAT),
			 errmsg("the source has sent invalid data for a large object")));
}

static void
read_bytes(void *out, int size)
{
	if (raft_remote_read(out, size, size) != size)
		report_invalid();
}

static Value
read_value(void)
{
	Value		value = {NULL};

	read_bytes(&value.size, sizeof(value.size));
	value.size = pg_ntoh32(value.size);
	if (value.size == PG_UINT32_MAX)
		return value;
	value.bytes = palloc0((Size) value.size + 1);
	read_bytes(value.bytes, (int) value.size);
	return value;
}

static uint32
number_of(Value value)
{
	if (value.size != sizeof(uint32))
		report_invalid();
	return pg_ntoh32(*(const uint32 *) value.bytes);
}

/* Returns false after the last row. */
static bool
copy_row(StoreRow store)
{
	uint16		n_columns;
	Value		row[N_COLUMNS];

	read_bytes(&n_columns, sizeof(n_columns));
	if (n_columns == PG_UINT16_MAX)
		return false;
	for (int i = 0; i < N_COLUMNS; i++)
		row[i] = read_value();
	if (pg_ntoh16(n_columns) != N_COLUMNS || row[1].bytes == NULL)
		report_invalid();
	store(number_of(row[0]), row[1], row[2]);
	return true;
}

static void
copy_rows(const char *query, StoreRow store)
{
	char		header[COPY_HEADER_BYTES];

	raft_remote_copy(psprintf("COPY (%s) TO STDOUT (FORMAT binary)", query));
	read_bytes(header, sizeof(header));
	while (copy_row(store))
	{
		MemoryContextReset(CurrentMemoryContext);
		CHECK_FOR_INTERRUPTS();
	}
	if (raft_remote_read(header, 1, 1) != 0)	/* ends the COPY */
		report_invalid();
	CommandCounterIncrement();
}

/* --- this node's catalogs --- */

static void
store_object(Oid object, Value owner, Value privileges)
{
	raft_large_object_create(object, owner.bytes, privileges.bytes);
}

static void
store_page(Oid object, Value page, Value data)
{
	raft_large_object_insert_page(object, (int32) number_of(page), data.bytes, data.size);
}

static void
store_comment(Oid object, Value comment, Value nothing)
{
	CreateComments(object, LargeObjectRelationId, 0, comment.bytes);
}

static void
store_label(Oid object, Value provider, Value label)
{
	ObjectAddress address = {LargeObjectRelationId, object, 0};

	SetSecurityLabel(&address, provider.bytes, label.bytes);
}

/* Pages can remain without their object. */
static void
remove_rows(Oid table, MemoryContext row_context)
{
	Relation	catalog = table_open(table, RowExclusiveLock);
	SysScanDesc scan = systable_beginscan(catalog, InvalidOid, false, NULL, 0, NULL);
	HeapTuple	tuple;

	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		MemoryContext context = MemoryContextSwitchTo(row_context);

		if (table == LargeObjectMetadataRelationId)
			raft_large_object_remove(((Form_pg_largeobject_metadata) GETSTRUCT(tuple))->oid);
		else
			CatalogTupleDelete(catalog, &tuple->t_self);
		MemoryContextSwitchTo(context);
		MemoryContextReset(row_context);
		CHECK_FOR_INTERRUPTS();
	}
	systable_endscan(scan);
	table_close(catalog, NoLock);
	CommandCounterIncrement();
}

void
raft_copy_large_objects(void)
{
	MemoryContext context;
	MemoryContext old_context;
	PGresult   *server;

	if (!raft_replicates_database())
		return;
	server = raft_remote_query(SERVER);
	raft_advance_next_oid((Oid) raft_remote_number(server, 0, 0));
	raft_large_objects_check_page_size((uint32) raft_remote_number(server, 0, 1));
	PQclear(server);

	context = AllocSetContextCreate(CurrentMemoryContext, "raft_pg large objects",
									ALLOCSET_DEFAULT_SIZES);
	remove_rows(LargeObjectMetadataRelationId, context);
	remove_rows(LargeObjectRelationId, context);
	old_context = MemoryContextSwitchTo(context);
	copy_rows(OBJECTS, store_object);
	copy_rows(PAGES, store_page);
	copy_rows(COMMENTS, store_comment);
	copy_rows(LABELS, store_label);
	MemoryContextSwitchTo(old_context);
	MemoryContextDelete(context);
}
