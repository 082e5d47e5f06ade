/*-------------------------------------------------------------------------
 *
 * large_objects.c
 *	  Encodes and applies a transaction's changes to large objects.
 *
 * uncaptured_writes.c finds the changed rows of pg_largeobject and pg_largeobject_metadata, and we
 * send their net effect.  An object that gets a new owner or new privileges is sent as replaced and
 * created again, which affects neither its pages nor its other grantees.  The changes are sent in
 * segments of type RAFT_SEGMENT_LARGE_OBJECTS, which, unlike the rows of other catalogs, can be applied
 * by every major version of PostgreSQL.
 *
 *	  segment	LOBLKSIZE (4), the leader's next OID (4), changes
 *	  change	Change (1), OID of the object (4), and
 *				for a created object: its owner and ACL (raft_large_object_send_roles())
 *				for a page: its number (4), and if it was written, its size (4) and bytes
 *
 * Numbers in parentheses are sizes in bytes.  Integers are in network byte order.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/heapam.h"
#include "access/table.h"
#include "catalog/pg_authid.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/roles/roles.h"
#include "replication/writeset/decode.h"
#include "replication/writeset/large_objects.h"
#include "replication/writeset/capture.h"
#include "replication/writeset/writeset.h"
#include "server/tables/large_object_rows.h"
#include "server/tables/role_keys.h"
#include "server/tables/table.h"
#include "storage/bufmgr.h"
#include "storage/large_object.h"
#include "util/disk_reserve.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/acl.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/*
 * The kinds of changes to large objects, in the order in which a transaction sends them.  An
 * "object" is a row of pg_largeobject_metadata, and a "page" is a row of pg_largeobject.
 */
typedef enum Change
{
	OBJECT_REMOVED = 'R',
	OBJECT_REPLACED = 'P',		/* like OBJECT_REMOVED, but the object's rows of pg_shdepend stay
								 * until it is created again */
	OBJECT_CREATED = 'C',
	PAGE_DELETED = 'D',
	PAGE_WRITTEN = 'W'
} Change;

/* The stream to which changes of large objects are appended, and its current segment. */
typedef struct Output
{
	RaftStream *stream;
	int			segment;		/* offset of the segment's data in stream->data */
	int			changes;		/* offset at which the segment's first change begins */
} Output;

bool
raft_writes_large_objects(Oid function)
{
	switch (function)
	{
		case F_LO_CREAT:
		case F_LO_CREATE:
		case F_LO_FROM_BYTEA:
		case F_LO_IMPORT_TEXT:
		case F_LO_IMPORT_TEXT_OID:
		case F_LO_PUT:
		case F_LO_TRUNCATE:
		case F_LO_TRUNCATE64:
		case F_LO_UNLINK:
		case F_LOWRITE:
			return true;
		default:
			return false;
	}
}

/* --- encoding --- */

/* Begins a segment for large objects, and appends LOBLKSIZE and this server's next OID. */
static void
begin_segment(Output *output)
{
	StringInfo	out = &output->stream->data;

	output->segment = raft_segment_begin(out, RAFT_SEGMENT_LARGE_OBJECTS);
	pq_sendint32(out, LOBLKSIZE);
	pq_sendint32(out, raft_next_oid());
	output->changes = out->len;
}

/*
 * Ends the current segment, discarding it if it has no change, and calls the stream's drain(),
 * which may pass the buffered segments on to the log.
 */
static void
end_segment(Output *output)
{
	StringInfo	out = &output->stream->data;

	if (out->len == output->changes)
		out->len = output->segment;
	raft_segment_end(out, output->segment);
	output->stream->drain(output->stream);
}

/* Appends the fields with which every change of a large object begins: its kind and the OID. */
static void
send_change(StringInfo out, Change change, Oid object)
{
	pq_sendint8(out, change);
	pq_sendint32(out, object);
}

/*
 * Appends the creation (is_new) or the removal of the object in a pg_largeobject_metadata row.  If the
 * transaction has dropped a role, other nodes must be rid of the old rows of pg_shdepend before they do so.
 */
static void
send_object(StringInfo out, HeapTuple tuple, bool is_new)
{
	Form_pg_largeobject_metadata object = (Form_pg_largeobject_metadata) GETSTRUCT(tuple);

	send_change(out, is_new ? OBJECT_CREATED :
				raft_write_counts(AuthIdRelationId).deleted == 0 && LargeObjectExists(object->oid) ?
				OBJECT_REPLACED : OBJECT_REMOVED, object->oid);
	if (!is_new)
		return;
	raft_acl_check_size(LargeObjectMetadataRelationId, tuple, Anum_pg_largeobject_metadata_lomacl);
	raft_large_object_send_roles(out, tuple);
}

/* Appends the contents (is_new) or the deletion of the page in a pg_largeobject row. */
static void
send_page(StringInfo out, HeapTuple tuple, bool is_new)
{
	Form_pg_largeobject page = (Form_pg_largeobject) GETSTRUCT(tuple);
	bytea	   *bytes;

	send_change(out, is_new ? PAGE_WRITTEN : PAGE_DELETED, page->loid);
	pq_sendint32(out, page->pageno);
	if (!is_new)
		return;
	bytes = DatumGetByteaPP(PointerGetDatum(&page->data));
	pq_sendint32(out, VARSIZE_ANY_EXHDR(bytes));
	pq_sendbytes(out, VARDATA_ANY(bytes), VARSIZE_ANY_EXHDR(bytes));
}

/*
 * Returns a copy of the tuple with this TID in a large object catalog if it is part of the
 * transaction's net effect, and otherwise NULL.  With is_new, the transaction must have created
 * the tuple and not deleted it.  Without, the tuple must be preexisting, and the transaction must
 * have updated or deleted it.  Only changes whose TIDs are recorded in "writes" count.
 */
static HeapTuple
fetch_version(Relation catalog, const RaftTableWrites *writes, ItemPointer tid, bool is_new)
{
	HeapTupleData tuple;
	Buffer		buffer;
	HeapTuple	copy = NULL;
	bool		is_ours;
	bool		is_deleted;

	tuple.t_self = *tid;
	if (!raft_has_block(catalog, ItemPointerGetBlockNumber(&tuple.t_self)) ||
		!heap_fetch(catalog, SnapshotAny, &tuple, &buffer, false))
		return NULL;
	LockBuffer(buffer, BUFFER_LOCK_SHARE);
	is_ours = raft_is_current_xid(HeapTupleHeaderGetXmin(tuple.t_data)) &&
		raft_tids_contain(&writes->new, &tuple.t_self);
	is_deleted = raft_is_deleted_by_us(tuple.t_data) &&
		raft_tids_contain(&writes->old, &tuple.t_self);
	if (is_ours == is_new && is_deleted != is_new)
		copy = heap_copytuple(&tuple);
	UnlockReleaseBuffer(buffer);
	return copy;
}

/*
 * Encodes the transaction's net effect on one of the large object catalogs: with is_new the rows
 * that it has created, and otherwise the preexisting rows that it has updated or deleted.  Begins
 * a new segment whenever the current one is full.
 */
static void
send_versions(Output *output, Relation catalog, const RaftTableWrites *writes, bool is_new)
{
	StringInfo	out = &output->stream->data;
	RaftTidCursor cursor = {0};
	ItemPointerData tid;
	const RaftTids *tids = is_new ? &writes->new : &writes->old;
	MemoryContext context = raft_context_enter("raft_pg large objects");

	while (raft_tids_next(tids, &cursor, &tid))
	{
		HeapTuple	tuple = fetch_version(catalog, writes, &tid, is_new);

		if (tuple != NULL && RelationGetRelid(catalog) == LargeObjectRelationId)
			send_page(out, tuple, is_new);
		else if (tuple != NULL)
			send_object(out, tuple, is_new);
		if (raft_reaches(out->len - output->segment, RAFT_SEGMENT_BYTES))
		{
			end_segment(output);
			begin_segment(output);
		}
		MemoryContextReset(context);
		CHECK_FOR_INTERRUPTS();
	}
	raft_context_leave(context);
}

/*
 * Encodes the transaction's net effect on "table", which is pg_largeobject or
 * pg_largeobject_metadata: with is_new the rows that it has created, and otherwise the preexisting
 * rows that it has updated or deleted.  Writes to a file that the catalog no longer has are
 * skipped.
 */
static void
send_catalogs(Output *output, Oid table, bool is_new)
{
	slist_iter	iter;

	slist_foreach(iter, raft_capture_files())
	{
		RaftTableWrites *writes = slist_container(RaftTableWrites, link, iter.cur);
		Relation	catalog;

		if (writes->file.table != table)
			continue;
		raft_tids_sort(&writes->old);
		raft_tids_sort(&writes->new);
		catalog = table_open(table, AccessShareLock);
		if (catalog->rd_rel->relfilenode == writes->file.file)
			send_versions(output, catalog, writes, is_new);
		table_close(catalog, AccessShareLock);
	}
}

/*
 * Adds to the list "owners" the OIDs of the roles that own, or appear in the ACL of, a row that
 * the transaction has created in pg_largeobject_metadata.  "writes" has the TIDs of these rows.
 * Returns the list.
 */
static List *
add_new_owners(List *owners, RaftTableWrites *writes)
{
	Relation	catalog = table_open(LargeObjectMetadataRelationId, AccessShareLock);
	RaftTidCursor cursor = {0};
	ItemPointerData tid;

	raft_tids_sort(&writes->old);
	raft_tids_sort(&writes->new);
	while (catalog->rd_rel->relfilenode == writes->file.file &&
		   raft_tids_next(&writes->new, &cursor, &tid))
	{
		HeapTuple	tuple = fetch_version(catalog, writes, &tid, true);
		Form_pg_largeobject_metadata object;
		Datum		privileges;
		bool		is_null;
		Oid		   *members = NULL;

		if (tuple == NULL)
			continue;
		object = (Form_pg_largeobject_metadata) GETSTRUCT(tuple);
		owners = lappend_oid(owners, object->lomowner);
		privileges = heap_getattr(tuple, Anum_pg_largeobject_metadata_lomacl,
								  RelationGetDescr(catalog), &is_null);
		for (int i = is_null ? 0 : aclmembers(DatumGetAclP(privileges), &members); i > 0; i--)
			owners = lappend_oid(owners, members[i - 1]);
		heap_freetuple(tuple);
	}
	table_close(catalog, AccessShareLock);
	return owners;
}

/*
 * Appends a segment that describes the roles which the group does not replicate, but which are owners or
 * appear in ACLs in the transaction's new rows of pg_largeobject_metadata.  Other nodes might otherwise not
 * have these roles.  Appends nothing if there are none.
 */
static void
send_placeholder_roles(StringInfo out)
{
	List	   *owners = NIL;
	StringInfo	data;
	slist_iter	iter;

	slist_foreach(iter, raft_capture_files())
	{
		RaftTableWrites *writes = slist_container(RaftTableWrites, link, iter.cur);

		if (writes->file.table == LargeObjectMetadataRelationId)
			owners = add_new_owners(owners, writes);
	}
	if (owners == NIL)
		return;
	list_sort(owners, list_oid_cmp);
	list_deduplicate_oid(owners);
	raft_role_names_lock();
	data = raft_records_encode(raft_roles_placeholders(owners));
	raft_segment_append(out, RAFT_SEGMENT_PLACEHOLDER_ROLES, data->data, data->len);
}

/* Returns true if the transaction has recorded a write to either of the large object catalogs. */
static bool
is_any_written(void)
{
	slist_iter	iter;

	slist_foreach(iter, raft_capture_files())
	{
		if (raft_holds_large_objects(slist_container(RaftTableWrites, link, iter.cur)->file.table))
			return true;
	}
	return false;
}

void
raft_large_objects_encode_removed(RaftStream *stream)
{
	Output		output = {.stream = stream};

	if (!is_any_written())
		return;
	CommandCounterIncrement();
	begin_segment(&output);
	send_catalogs(&output, LargeObjectMetadataRelationId, false);
	end_segment(&output);
}

void
raft_large_objects_encode(RaftStream *stream)
{
	Output		output = {.stream = stream};

	if (!is_any_written())
		return;
	PushActiveSnapshot(GetTransactionSnapshot());	/* detoasting needs an active snapshot */
	send_placeholder_roles(&stream->data);
	begin_segment(&output);
	send_catalogs(&output, LargeObjectMetadataRelationId, true);
	send_catalogs(&output, LargeObjectRelationId, false);
	send_catalogs(&output, LargeObjectRelationId, true);
	end_segment(&output);
	PopActiveSnapshot();
}

/* --- applying --- */

/* Consumes "size" bytes and returns a pointer to them.  Raises ERROR XX001 if fewer are left. */
static const char *
take_bytes(StringInfo in, uint32 size)
{
	if (size > (uint32) (in->len - in->cursor))
		raft_report_corrupted("an incomplete change of a large object");
	return pq_getmsgbytes(in, (int) size);
}

static uint32
take_number(StringInfo in)
{
	uint32		number;

	memcpy(&number, take_bytes(in, sizeof(number)), sizeof(number));
	return pg_ntoh32(number);
}

/*
 * Reads the owner and the ACL of an OBJECT_CREATED change, and creates the large object.  Raises
 * ERROR 55R02 if it exists already.
 */
static void
create_object(StringInfo in, Oid object)
{
	if (LargeObjectExists(object))
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_DIFFERS),
				 errmsg("large objects differ from those of the other nodes"),
				 errdetail("Large object %u exists already.", object)));
	raft_large_object_create(object, in);
}

/*
 * Reads and applies one change of a large object: its creation or removal, or the writing or
 * deletion of a page.  We do not require that a page's object exists, because PostgreSQL lets one
 * transaction write a large object while another one unlinks it.
 */
static void
apply_change(StringInfo in)
{
	Change		change = (Change) *take_bytes(in, 1);
	Oid			object = take_number(in);
	int32		page;
	uint32		size;

	switch (change)
	{
		case OBJECT_REMOVED:
		case OBJECT_REPLACED:
			raft_large_object_remove(object, change == OBJECT_REPLACED);
			return;
		case OBJECT_CREATED:
			create_object(in, object);
			return;
		case PAGE_DELETED:
			raft_large_object_delete_page(object, (int32) take_number(in));
			return;
		case PAGE_WRITTEN:
			raft_disk_require(RAFT_RESERVE_LAST);
			page = (int32) take_number(in);
			size = take_number(in);
			raft_large_object_delete_page(object, page);
			raft_large_object_insert_page(object, page, take_bytes(in, size), size);
			return;
	}
	raft_report_corrupted("an unknown change of a large object");
}

void
raft_large_objects_apply(const char *data, Size size)
{
	StringInfoData in = {.data = unconstify(char *, data),.len = (int) size};
	MemoryContext context = raft_context_enter("raft_pg large objects");

	raft_large_objects_check_page_size(take_number(&in));
	raft_advance_next_oid(take_number(&in));
	while (in.cursor < in.len)
	{
		apply_change(&in);
		MemoryContextReset(context);
		CHECK_FOR_INTERRUPTS();
	}
	CommandCounterIncrement();
	raft_context_leave(context);
}
