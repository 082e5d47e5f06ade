/*-------------------------------------------------------------------------
 *
 * rows.c
 *	  Encodes, decodes and compares the rows of replicated catalogs.
 *
 * A row is encoded in one of two forms (sizes in bytes):
 *
 *	full	the catalog's OID (4); the columns that are sent; the size (4) and the bytes of those
 *			constants that each node must build itself (constants.h)
 *	key		the catalog's OID (4); the columns of its key; the row's checksum (8)
 *
 * Each column is encoded like a value in a write set (writeset/codec.h).  That decoder checks all sizes and
 * builds arrays again.  A role is sent as a regrole, and a tablespace as its name.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "catalog/catversion.h"
#include "catalog/pg_attribute.h"
#include "catalog/pg_index.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_shdepend.h"
#include "catalog/pg_subscription.h"
#include "catalog/pg_tablespace.h"
#include "catalog/pg_type.h"
#include "commands/tablespace.h"
#include "common/hashfn.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/builtins/builtin_functions.h"
#include "replication/catalog/constants.h"
#include "replication/catalog/rows.h"
#include "replication/writeset/decode.h"
#include "util/assert.h"
#include "util/table_storage.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/datum.h"

/* The deformed columns of one catalog row. */
typedef struct Values
{
	Datum		values[MaxHeapAttributeNumber / 16];	/* 100 elements are ample: the widest
														 * catalog, pg_class, has about 35 columns */
	bool		nulls[MaxHeapAttributeNumber / 16];
} Values;

/*
 * The types as which we send those columns whose declared type would not do: an oid that is a role
 * is sent as regrole, an oid[] of roles as regrole[], a tablespace as text, and attmissingval (an
 * anyarray) as bytea.  WIRE_TYPES is their number.
 */
typedef enum WireType
{
	WIRE_ROLE, WIRE_ROLES, WIRE_TABLESPACE, WIRE_BYTES, WIRE_TYPES
} WireType;

/* Returns the codec for a WireType.  It is made on first use, and lives as long as the process. */
static const RaftCodec *
wire_codec(WireType which)
{
	static const Oid types[WIRE_TYPES] = {REGROLEOID, REGROLEARRAYOID, TEXTOID, BYTEAOID};
	static const RaftCodec *codecs[WIRE_TYPES];

	if (codecs[which] == NULL)
	{
		MemoryContext context = MemoryContextSwitchTo(CacheMemoryContext);

		codecs[which] = raft_codec_make(types[which]);
		MemoryContextSwitchTo(context);
	}
	return codecs[which];
}

/*
 * Returns the codec with which column i (from 0) of a row is sent.  In pg_shdepend that depends on
 * the value of refclassid.  Only columns before i are looked at, so this also works while a row is
 * being decoded.
 */
static const RaftCodec *
column_codec(const RaftCatalog *catalog, const Values *row, int i)
{
	Oid			type = TupleDescAttr(catalog->descriptor, i)->atttypid;

	if (catalog->codecs[i] == NULL)
		return wire_codec(WIRE_BYTES);
	if (catalog->classes[i] != RAFT_COLUMN_MAPPED || type == ACLITEMARRAYOID)
		return catalog->codecs[i];
	if (catalog->oid == RelationRelationId ? i + 1 == Anum_pg_class_reltablespace :
		catalog->oid == SharedDependRelationId &&
		DatumGetObjectId(row->values[Anum_pg_shdepend_refclassid - 1]) == TableSpaceRelationId)
		return wire_codec(WIRE_TABLESPACE);
	return wire_codec(type == OIDARRAYOID ? WIRE_ROLES : WIRE_ROLE);
}

/*
 * Returns a copy of an array that is labeled with another, binary compatible element type.  This
 * converts between oid[] and regrole[].
 */
static Datum
relabel_array(Datum value, Oid element)
{
	ArrayType  *array = DatumGetArrayTypePCopy(value);

	ARR_ELEMTYPE(array) = element;
	return PointerGetDatum(array);
}

/*
 * Deforms a catalog row, and removes the two node-specific values that otherwise replicated
 * columns can contain: the WAL position that recent minor releases keep in pg_attribute.attoptions
 * (constants.h), and pg_proc.prosupport of the built-in functions, such as pg_current_xact_id(),
 * that each node may replace (builtin_functions.h).
 */
static void
deform_row(const RaftCatalog *catalog, HeapTuple tuple, Values *row)
{
	const int	options = Anum_pg_attribute_attoptions - 1;

	raft_assert(catalog->descriptor->natts <= (int) lengthof(row->values));
	heap_deform_tuple(tuple, catalog->descriptor, row->values, row->nulls);
	if (catalog->oid == AttributeRelationId && !row->nulls[options])
		row->values[options] = raft_attoptions_strip(row->values[options], &row->nulls[options]);
	if (catalog->oid == ProcedureRelationId &&
		raft_builtin_is_replaceable(RAFT_FORM(pg_proc, tuple)->oid))
		row->values[Anum_pg_proc_prosupport - 1] = ObjectIdGetDatum(InvalidOid);
}

/* --- sending --- */

/* How RAFT_SAME_TABLESPACE is sent.  PostgreSQL reserves this prefix. */
#define SAME_TABLESPACE_NAME	"pg_same"

void
raft_rows_send_header(StringInfo out)
{
	pq_sendint32(out, PG_MAJORVERSION_NUM);
	pq_sendint32(out, CATALOG_VERSION_NO);
}

/*
 * Returns the name of a tablespace, or "" if there is none with this OID; in particular for
 * InvalidOid, which means the database's default.
 */
static const char *
tablespace_name(Datum oid)
{
	const char *name = DatumGetObjectId(oid) == RAFT_SAME_TABLESPACE ? SAME_TABLESPACE_NAME :
		get_tablespace_name(DatumGetObjectId(oid));

	return name != NULL ? name : "";
}

/* Appends column i (from 0) of a row to "out".  Roles and tablespaces are sent by name. */
static void
send_column(StringInfo out, const RaftCatalog *catalog, const Values *row, int i)
{
	const RaftCodec *codec = column_codec(catalog, row, i);

	if (row->nulls[i])
		raft_mark_send(RAFT_MARK_NULL, out);
	else if (codec == wire_codec(WIRE_TABLESPACE))
		raft_value_send(codec, CStringGetTextDatum(tablespace_name(row->values[i])), out);
	else if (codec == wire_codec(WIRE_ROLES))
		raft_value_send(codec, relabel_array(row->values[i], REGROLEOID), out);
	else
		raft_value_send(codec, row->values[i], out);
}

void
raft_row_send(StringInfo out, const RaftCatalog *catalog, HeapTuple tuple)
{
	Values		row;
	int			begin;
	uint32		size;

	deform_row(catalog, tuple, &row);
	pq_sendint32(out, catalog->oid);
	for (int i = 0; i < catalog->descriptor->natts; i++)
	{
		if (catalog->is_sent[i])
			send_column(out, catalog, &row, i);
	}
	pq_sendint32(out, 0);
	begin = out->len;
	raft_constants_send(out, catalog, tuple);
	size = pg_hton32((uint32) (out->len - begin));
	memcpy(out->data + begin - sizeof(size), &size, sizeof(size));
}

void
raft_row_send_key(StringInfo out, const RaftCatalog *catalog, HeapTuple tuple)
{
	Values		row;

	deform_row(catalog, tuple, &row);
	pq_sendint32(out, catalog->oid);
	for (int i = 0; i < catalog->n_keys; i++)
		send_column(out, catalog, &row, catalog->keys[i].sk_attno - 1);
	pq_sendint64(out, raft_row_checksum(catalog, tuple, false));
}

/* --- receiving --- */

/*
 * Returns a pointer to the next "size" bytes of the buffer, and advances its cursor.  Raises ERROR
 * XX001 if fewer are left.
 */
static const char *
receive_bytes(StringInfo in, uint32 size)
{
	if (size > (uint32) (in->len - in->cursor))
		raft_report_corrupted("an incomplete catalog row");
	return pq_getmsgbytes(in, (int) size);
}

uint32
raft_receive_uint32(StringInfo in)
{
	uint32		number;

	memcpy(&number, receive_bytes(in, sizeof(number)), sizeof(number));
	return pg_ntoh32(number);
}

void
raft_rows_receive_header(StringInfo in)
{
	uint32		major = raft_receive_uint32(in);
	uint32		version = raft_receive_uint32(in);

	if (version != CATALOG_VERSION_NO)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot store the catalog rows of another version of PostgreSQL"),
				 errdetail("They are from version %u (catalog version %u), and this server has %d (%d).",
						   major, version, PG_MAJORVERSION_NUM, CATALOG_VERSION_NO)));
}

/*
 * Returns this server's OID of the tablespace with the received name, in the form that the catalog
 * stores: pg_class has InvalidOid for the database's default tablespace.  That one also stands in
 * for a tablespace that this server does not have.
 */
static Oid
find_tablespace(const RaftCatalog *catalog, const char *name)
{
	static bool has_warned;		/* there can be thousands of such rows */
	Oid			oid = name[0] == '\0' ? InvalidOid : get_tablespace_oid(name, true);

	if (strcmp(name, SAME_TABLESPACE_NAME) == 0)
		return RAFT_SAME_TABLESPACE;
	if (name[0] != '\0' && !OidIsValid(oid) && !has_warned)
	{
		has_warned = true;
		ereport(WARNING,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("tablespace \"%s\" does not exist on this server", name),
				 errdetail("This node uses the database's default tablespace instead."),
				 errhint("Create the tablespace here, and then call raft_repair().")));
	}
	return catalog->oid == RelationRelationId && oid == MyDatabaseTableSpace ? InvalidOid : oid;
}

/*
 * Checks that the bytes received for attmissingval have the header of an array with exactly one
 * element, and returns that array.  Raises ERROR XX001 otherwise.
 */
static Datum
check_missing_value(Datum value)
{
	ArrayType  *array = DatumGetArrayTypeP(value);

	if (VARSIZE(array) <= ARR_OVERHEAD_NONULLS(1) || ARR_NDIM(array) != 1 ||
		ARR_HASNULL(array) || ARR_DIMS(array)[0] != 1)
		raft_report_corrupted("a fast default that is no array");
	return PointerGetDatum(array);
}

/* Decodes column i (from 0) into "row", translating roles and tablespaces to this server's OIDs. */
static void
receive_column(StringInfo in, const RaftCatalog *catalog, Values *row, int i)
{
	const RaftCodec *codec = column_codec(catalog, row, i);
	const char *next = in->data + in->cursor;
	Datum		value = (Datum) 0;
	RaftMark	mark = raft_value_receive(codec, &next, in->data + in->len, &value);

	in->cursor = (int) (next - in->data);
	row->nulls[i] = mark != RAFT_MARK_VALUE;
	if (row->nulls[i] &&
		(mark != RAFT_MARK_NULL || TupleDescAttr(catalog->descriptor, i)->attnotnull))
		raft_report_corrupted("a catalog row that does not have a value");
	if (row->nulls[i])
		return;
	if (codec == wire_codec(WIRE_TABLESPACE))
		value = ObjectIdGetDatum(find_tablespace(catalog, TextDatumGetCString(value)));
	else if (codec == wire_codec(WIRE_ROLES))
		value = relabel_array(value, OIDOID);
	else if (codec == wire_codec(WIRE_BYTES))
		value = check_missing_value(value);
	row->values[i] = value;
}

/*
 * Decodes the catalog's OID, and then either the columns of its key (only_key) or all columns that
 * are sent.  Returns a row whose remaining columns are zero or null, except that pg_shdepend.dbid
 * and pg_subscription.subdbid are set for this database.
 */
static RaftRow *
receive_columns(StringInfo in, bool only_key)
{
	const RaftCatalog *catalog = raft_catalog_get(raft_receive_uint32(in));
	RaftRow    *result = palloc0(sizeof(RaftRow));
	Values		row;

	if (catalog == NULL)
		raft_report_corrupted("a row of a catalog that is not replicated");
	for (int i = 0; i < catalog->descriptor->natts; i++)
	{
		row.values[i] = (Datum) 0;
		row.nulls[i] = !TupleDescAttr(catalog->descriptor, i)->attbyval;
	}
	for (int i = 0; i < (only_key ? catalog->n_keys : catalog->descriptor->natts); i++)
	{
		if (only_key || catalog->is_sent[i])
			receive_column(in, catalog, &row, only_key ? catalog->keys[i].sk_attno - 1 : i);
	}
	if (catalog->oid == SharedDependRelationId)
	{
		Oid			class_id = DatumGetObjectId(row.values[Anum_pg_shdepend_classid - 1]);

		row.values[Anum_pg_shdepend_dbid - 1] = ObjectIdGetDatum(raft_shdepend_database(class_id));
	}
	if (catalog->oid == SubscriptionRelationId)
		row.values[Anum_pg_subscription_subdbid - 1] = ObjectIdGetDatum(MyDatabaseId);
	result->catalog = catalog;
	result->tuple = heap_form_tuple(catalog->descriptor, row.values, row.nulls);
	return result;
}

RaftRow *
raft_row_receive(StringInfo in)
{
	RaftRow    *row = receive_columns(in, false);
	uint32		size = raft_receive_uint32(in);
	const char *constants = receive_bytes(in, size);

	if (size > 0)
	{
		initStringInfo(&row->constants);
		appendBinaryStringInfo(&row->constants, constants, (int) size);
	}
	return row;
}

RaftRow *
raft_row_receive_key(StringInfo in, uint64 *checksum)
{
	RaftRow    *row = receive_columns(in, true);

	*checksum = (uint64) raft_receive_uint32(in) << 32;
	*checksum |= raft_receive_uint32(in);
	return row;
}

/* --- comparing --- */

/*
 * Appends a text that identifies a role on every node, for a checksum: the OID of a role that
 * initdb has created, and the name of any other role.
 */
static void
describe_role(StringInfo out, Oid role)
{
	const char *name = role < FirstNormalObjectId ? NULL : GetUserNameFromId(role, true);

	appendStringInfo(out, "%u %s%c", role < FirstNormalObjectId ? role : 0, name ? name : "", 0);
}

/*
 * Appends, for a checksum, the value of a column that contains roles or a tablespace, with names
 * in place of this server's OIDs.  Column i (from 0) must not be null; it can be a single OID, an
 * array of roles, or an ACL.
 */
static void
describe_mapped(StringInfo out, const RaftCatalog *catalog, const Values *row, int i)
{
	const RaftCodec *codec = column_codec(catalog, row, i);
	ArrayType  *array;

	if (codec == wire_codec(WIRE_TABLESPACE))
		appendStringInfo(out, "%s%c", tablespace_name(row->values[i]), 0);
	else if (codec == wire_codec(WIRE_ROLE))
		describe_role(out, DatumGetObjectId(row->values[i]));
	else
	{
		array = DatumGetArrayTypeP(row->values[i]);
		for (int k = 0; !ARR_HASNULL(array) && k < ArrayGetNItems(ARR_NDIM(array), ARR_DIMS(array)); k++)
		{
			if (codec == wire_codec(WIRE_ROLES))
			{
				describe_role(out, ((Oid *) ARR_DATA_PTR(array))[k]);
				continue;
			}
			describe_role(out, ACL_DAT(array)[k].ai_grantee);
			describe_role(out, ACL_DAT(array)[k].ai_grantor);
			pq_sendint64(out, ACL_DAT(array)[k].ai_privs);
		}
	}
}

uint64
raft_row_checksum(const RaftCatalog *catalog, HeapTuple tuple, bool with_names)
{
	StringInfoData bytes;
	Values		row;
	uint64		checksum;

	initStringInfo(&bytes);
	deform_row(catalog, tuple, &row);
	if (catalog->oid == RelationRelationId && raft_storage_is_discarded(RAFT_FORM(pg_class, tuple)))
		row.values[Anum_pg_class_relrewrite - 1] = ObjectIdGetDatum(InvalidOid);
	for (int i = 0; i < catalog->descriptor->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(catalog->descriptor, i);

		if (catalog->classes[i] == RAFT_COLUMN_MAPPED && with_names)
		{
			pq_sendint8(&bytes, row.nulls[i]);
			if (!row.nulls[i])
				describe_mapped(&bytes, catalog, &row, i);
		}
		if (catalog->classes[i] != RAFT_COLUMN_SHARED)
			continue;

		/* Detoast the value, since different nodes may have compressed it differently. */
		if (!row.nulls[i] && column->attlen == -1)
			row.values[i] = PointerGetDatum(PG_DETOAST_DATUM(row.values[i]));
		if (!row.nulls[i] && column->atttypid == PG_NODE_TREEOID)
			row.values[i] = raft_tree_mask(row.values[i]);
		send_column(&bytes, catalog, &row, i);
	}
	checksum = hash_bytes_extended((unsigned char *) bytes.data, bytes.len, catalog->oid);
	pfree(bytes.data);
	return checksum;
}

bool
raft_rows_are_equal(const RaftCatalog *catalog, HeapTuple one, HeapTuple other)
{
	Values		first;
	Values		second;

	deform_row(catalog, one, &first);
	deform_row(catalog, other, &second);
	for (int i = 0; i < catalog->descriptor->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(catalog->descriptor, i);

		if (catalog->classes[i] == RAFT_COLUMN_LOCAL || (first.nulls[i] && second.nulls[i]))
			continue;
		if (first.nulls[i] || second.nulls[i] ||
			!datum_image_eq(first.values[i], second.values[i], column->attbyval, column->attlen))
			return false;
	}
	return true;
}

bool
raft_row_index_is_valid(HeapTuple row, const List *unbuilt)
{
	Form_pg_index index = RAFT_FORM(pg_index, row);

	return index->indisvalid || (index->indislive && list_member_oid(unbuilt, index->indexrelid));
}
