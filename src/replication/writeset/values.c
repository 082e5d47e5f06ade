/*-------------------------------------------------------------------------
 *
 * values.c
 *	  Encodes, decodes and compares the values of columns.  They are sent in their on-disk form,
 *	  except for OIDs that differ between nodes, such as those of roles and databases.
 *
 * codec.h describes the format.  We check the sizes of what we read, and rebuild every value that
 * has parts, such as an array.  The contents of a plain value are not checked, just as PostgreSQL
 * does not check them when it reads them from disk.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/codec.h"

#include "access/detoast.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/toast_compression.h"
#include "access/toast_internals.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "port/pg_crc32c.h"
#include "replication/writeset/writeset.h"
#include "util/threshold.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/syscache.h"

/* An aligned buffer for the stored bytes of a pass-by-value datum. */
typedef union Word
{
	int64		alignment;
	char		bytes[sizeof(int64)];
} Word;

/* --- compressed values --- */

/*
 * A client of the leader can choose LZ4 for any column, by default_toast_compression.  Every
 * member can read such a value, because servers with and without LZ4 refuse each other
 * (server/net/environment.c).
 *
 * A value with parts, such as an array, is sent decompressed.  If it was compressed, the receiver
 * compresses it again by the sender's method.  With another method it might exceed the maximum
 * size of an index tuple.
 */

/*
 * Raises an error if the header of a received compressed varlena names an impossible size or
 * method.  The data behind it are checked when they are expanded, by toast_decompress_datum().
 */
static void
check_compressed(struct varlena *value)
{
	if (VARSIZE(value) < VARHDRSZ_COMPRESSED ||
		!AllocSizeIsValid(VARDATA_COMPRESSED_GET_EXTSIZE(value) + VARHDRSZ) ||
		VARDATA_COMPRESSED_GET_COMPRESS_METHOD(value) >= TOAST_INVALID_COMPRESSION_ID)
		raft_report_corrupted("invalid compressed data");
}

/*
 * If a varlena is compressed, appends a number (RAFT_HEAD_COMPRESSED plus the method) that tells
 * the receiver to compress the following value again; see compress_again().
 */
static void
put_compression(StringInfo out, Datum value)
{
	ToastCompressionId method = toast_get_compression_id((struct varlena *) DatumGetPointer(value));

	if (method != TOAST_INVALID_COMPRESSION_ID)
		raft_put_head(out, RAFT_HEAD_COMPRESSED + method);
}

/*
 * Compresses a decoded value by the method that the sender's copy had.  "head" is
 * RAFT_HEAD_COMPRESSED plus that method, as put_compression() has sent it.  Returns the value
 * unchanged if it does not compress.
 */
static Datum
compress_again(Datum value, uint32 head)
{
	bool		is_lz4 = head == RAFT_HEAD_COMPRESSED + TOAST_LZ4_COMPRESSION_ID;
	Datum		compressed =
		toast_compress_datum(value, is_lz4 ? TOAST_LZ4_COMPRESSION : TOAST_PGLZ_COMPRESSION);

	return DatumGetPointer(compressed) != NULL ? compressed : value;
}

/* --- plain values --- */

/*
 * Appends a value that is sent as it is stored (RAFT_KIND_PLAIN): the number RAFT_MARK_VALUE + 2 *
 * size + is_compressed, and then its bytes, which exclude the length word of a varlena.
 */
static inline void
put_stored(StringInfo out, const void *bytes, Size size, bool is_compressed)
{
	raft_put_counted(out, RAFT_MARK_VALUE + 2 * (uint32) size + is_compressed, bytes, size);
}

/*
 * Appends a value in a TOAST table as it is stored there.  detoast_external_attr() would take memory for
 * a second copy, so we have heap_fetch_toast_slice() write into "out".  That touches only VARDATA().
 */
static void
put_toasted(StringInfo out, struct varatt_external pointer)
{
	int32		size = VARATT_EXTERNAL_GET_EXTSIZE(pointer);
	Relation	toast = table_open(pointer.va_toastrelid, AccessShareLock);

	raft_put_head(out, 2 * (uint32) size + VARATT_EXTERNAL_IS_COMPRESSED(pointer));
	enlargeStringInfo(out, size);
	table_relation_fetch_toast_slice(toast, pointer.va_valueid, size, 0, size,
									 (struct varlena *) (out->data + out->len - VARHDRSZ));
	out->len += size;
	out->data[out->len] = '\0';
	table_close(toast, AccessShareLock);
}

/*
 * Appends a varlena that is sent as it is stored, fetching it from the TOAST table if necessary.
 * A compressed value is decompressed, unless stays_compressed is true, which saves the receivers
 * from compressing it again.
 */
static void
put_varlena(StringInfo out, struct varlena *value, bool stays_compressed)
{
	if (VARATT_IS_EXTERNAL_ONDISK(value) && stays_compressed)
	{
		struct varatt_external pointer;

		VARATT_EXTERNAL_GET_POINTER(pointer, value);
		put_toasted(out, pointer);
		return;
	}
	if (VARATT_IS_EXTERNAL(value))
		value = detoast_external_attr(value);
	if (VARATT_IS_COMPRESSED(value) && !stays_compressed)
		value = detoast_attr(value);
	put_stored(out, VARDATA_ANY(value), VARSIZE_ANY_EXHDR(value), VARATT_IS_COMPRESSED(value));
}

/*
 * Appends a value that is sent as it is stored (RAFT_KIND_PLAIN).  A compressed varlena is
 * decompressed first, unless stays_compressed is true.
 */
static inline void
put_plain(StringInfo out, const RaftCodec *codec, Datum value, bool stays_compressed)
{
	Word		word;

	if (codec->is_by_value)
	{
		store_att_byval(word.bytes, value, codec->length);
		put_stored(out, word.bytes, codec->length, false);
	}
	else if (codec->length == -1)
		put_varlena(out, (struct varlena *) DatumGetPointer(value), stays_compressed);
	else
		put_stored(out, DatumGetPointer(value), datumGetSize(value, false, codec->length), false);
}

/*
 * Returns a palloc'd varlena with a four-byte header and a copy of these bytes.  is_compressed
 * says that they are compressed data, including the word with their raw size and method.  Raises
 * ERROR XX001 if a size or the method is impossible.
 */
static Datum
get_varlena(const char *bytes, Size size, bool is_compressed)
{
	struct varlena *value;

	if (!AllocSizeIsValid(size + VARHDRSZ))
		raft_report_corrupted("a value of impossible size");
	value = palloc(size + VARHDRSZ);
	memcpy((char *) value + VARHDRSZ, bytes, size);
	if (!is_compressed)
	{
		SET_VARSIZE(value, size + VARHDRSZ);
		return PointerGetDatum(value);
	}
	SET_VARSIZE_COMPRESSED(value, size + VARHDRSZ);
	check_compressed(value);
	return PointerGetDatum(value);
}

/*
 * Reads a value that is sent as it is stored (RAFT_KIND_PLAIN).  "head", which the caller has
 * read, is twice its size, plus 1 if it is compressed.  Raises ERROR XX001 if the size does not
 * suit the type, or if the value is compressed although its type cannot be, or although it is part
 * of another value (is_outermost is false).
 */
static inline Datum
get_plain(RaftReader *in, const RaftCodec *codec, uint32 head, bool is_outermost)
{
	Size		size = head / 2;
	bool		is_compressed = head % 2 != 0;
	const char *bytes = raft_get_bytes(in, size);
	Word		word;

	if (is_compressed && !(is_outermost && codec->is_packable))
		raft_report_corrupted("a value that cannot be compressed");
	if (codec->length == -1)
		return get_varlena(bytes, size, is_compressed);
	if (size != (codec->length > 0 ? (Size) codec->length : strnlen(bytes, size) + 1))
		raft_report_corrupted("a value of impossible size");
	if (codec->is_by_value)
	{
		memcpy(word.bytes, bytes, size);
		return fetch_att(word.bytes, true, codec->length);
	}
	if (codec->type == NAMEOID && bytes[size - 1] != '\0')
		raft_report_corrupted("an unterminated name");
	return PointerGetDatum(memcpy(palloc(size), bytes, size));
}

/* --- any kind --- */

void
raft_put_part(const RaftWriter *writer, const RaftCodec *codec, Datum value)
{
	switch (codec->kind)
	{
		case RAFT_KIND_PLAIN:
			if (writer->oids != NULL && codec->has_oids)
				*writer->oids = lappend_oid(*writer->oids, DatumGetObjectId(value));
			put_plain(writer->out, codec, value, false);
			break;
		case RAFT_KIND_ARRAY:
			raft_put_array(writer, codec, value);
			break;
		case RAFT_KIND_COMPOSITE:
			raft_put_composite(writer, codec, value);
			break;
		case RAFT_KIND_RANGE:
			raft_put_range(writer, codec, value);
			break;
		case RAFT_KIND_MULTIRANGE:
			raft_put_multirange(writer, codec, value);
			break;
		case RAFT_KIND_OID_ALIAS:
			raft_put_oid_alias(writer, codec->type, DatumGetObjectId(value));
			break;
		case RAFT_KIND_ACLITEM:
			raft_put_aclitem(writer, value);
			break;
		case RAFT_KIND_PSEUDO:
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("cannot replicate a value of type %s", format_type_be(codec->type)),
					 errdetail("Only system catalogs can have columns of a pseudo-type."),
					 errhint("Convert it to text.")));
	}
}

/*
 * Reads an uncompressed value of any type.  "head" is its leading number, which the caller has
 * read with raft_get_head().
 */
static Datum
get_value(RaftReader *in, const RaftCodec *codec, uint32 head)
{
	switch (codec->kind)
	{
		case RAFT_KIND_PLAIN:
			return get_plain(in, codec, head, false);
		case RAFT_KIND_ARRAY:
			return raft_get_array(in, codec, head);
		case RAFT_KIND_COMPOSITE:
			return raft_get_composite(in, codec, head);
		case RAFT_KIND_RANGE:
			return raft_get_range(in, codec, head);
		case RAFT_KIND_MULTIRANGE:
			return raft_get_multirange(in, codec, head);
		case RAFT_KIND_OID_ALIAS:
			return ObjectIdGetDatum(raft_get_oid_alias(in, codec->type, head));
		case RAFT_KIND_ACLITEM:
			return raft_get_aclitem(in);
		case RAFT_KIND_PSEUDO:
			break;
	}
	raft_report_corrupted("a value of a pseudo-type");
}

Datum
raft_get_part(RaftReader *in, const RaftCodec *codec, bool *is_null)
{
	if (is_null != NULL)
	{
		*is_null = in->next < in->end && *in->next == RAFT_MARK_NULL;
		if (*is_null)
		{
			in->next++;
			return (Datum) 0;
		}
	}
	return get_value(in, codec, raft_get_head(in));
}

void
raft_value_send(const RaftCodec *codec, Datum value, StringInfo out)
{
	if (codec->kind == RAFT_KIND_PLAIN)
	{
		put_plain(out, codec, value, true);
		return;
	}
	if (codec->is_packable)
		put_compression(out, value);
	raft_put_part(&(RaftWriter) {.out = out,.purpose = RAFT_FOR_SENDING}, codec, value);
}

/*
 * Reads the value of a column, after the caller has read its leading number, "head".  Unlike an
 * element or a field within a value, the result may be compressed.
 */
static Datum
get_outermost(RaftReader *in, const RaftCodec *codec, uint32 head)
{
	if (codec->kind == RAFT_KIND_PLAIN)
		return get_plain(in, codec, head, true);
	if (head >= RAFT_HEAD_COMPRESSED && codec->is_packable)
		return compress_again(get_value(in, codec, raft_get_head(in)), head);
	return get_value(in, codec, head);
}

void
raft_mark_send(RaftMark mark, StringInfo out)
{
	raft_put_number(out, mark);
}

RaftMark
raft_value_receive(const RaftCodec *codec, const char **next, const char *end, Datum *value)
{
	RaftReader	in = {.next = *next,.end = end};
	uint32		number = raft_get_number(&in);

	if (number >= RAFT_MARK_VALUE)
		*value = get_outermost(&in, codec, number - RAFT_MARK_VALUE);
	*next = in.next;
	return (RaftMark) Min(number, RAFT_MARK_VALUE);
}

List *
raft_value_oids(const RaftCodec *codec, Datum value)
{
	List	   *oids = NIL;

	if (codec->has_oids)
		raft_put_part(&(RaftWriter) {makeStringInfo(), RAFT_FOR_COMPARING, false, &oids},
					  codec, value);
	return oids;
}

/* --- comparing --- */

/* The longest value whose contents count in raft_value_checksum(); part of the log's format. */
#define CHECKSUM_BYTES	256

void
raft_value_describe(const RaftCodec *codec, Datum value, StringInfo out)
{
	raft_put_part(&(RaftWriter) {.out = out,.purpose = RAFT_FOR_DESCRIBING}, codec, value);
}

void
raft_constant_put(const RaftCodec *codec, Datum value, bool is_sent, StringInfo out)
{
	RaftWriter	writer = {out, is_sent ? RAFT_FOR_SENDING : RAFT_FOR_DESCRIBING, true, NULL};

	raft_put_part(&writer, codec, value);
}

/*
 * Returns an encoding of a value whose kind is not RAFT_KIND_PLAIN, such as an array, by which it can be
 * compared bytewise.  The stored bytes will not do: a composite value may be missing the most recently
 * added fields, for example.
 */
static StringInfoData
normalize_value(const RaftCodec *codec, Datum value)
{
	StringInfoData bytes;

	initStringInfo(&bytes);
	raft_put_part(&(RaftWriter) {.out = &bytes,.purpose = RAFT_FOR_COMPARING}, codec, value);
	return bytes;
}

/*
 * Returns the significant bits of a pass-by-value datum.  The higher bits are masked off, because
 * they depend on how the Datum was made, for example on sign extension.
 */
static inline uint64
bits_of(const RaftCodec *codec, Datum value)
{
	return (uint64) value & (PG_UINT64_MAX >> (64 - 8 * codec->length));
}

/*
 * Compares two values by their bytes, after detoasting them; values with parts, such as arrays,
 * and OIDs of roles or databases are first encoded by normalize_value().  That needs no operator, so it
 * works for json or point, and it distinguishes 1.0 from 1.00.
 */
bool
raft_value_is_same(const RaftCodec *codec, Datum one, Datum other)
{
	StringInfoData first;
	StringInfoData second;

	if (codec->kind == RAFT_KIND_PLAIN)
		return codec->is_by_value ? bits_of(codec, one) == bits_of(codec, other) :
			datum_image_eq(one, other, false, codec->length);
	first = normalize_value(codec, one);
	second = normalize_value(codec, other);
	return first.len == second.len && memcmp(first.data, second.data, first.len) == 0;
}

uint32
raft_value_hash(const RaftCodec *codec, Datum value, bool is_rough)
{
	StringInfoData bytes;

	if (codec->kind == RAFT_KIND_PLAIN)
	{
		if (codec->is_by_value)
		{
			uint64		bits = bits_of(codec, value);

			return murmurhash32((uint32) bits ^ murmurhash32((uint32) (bits >> 32)));
		}
		if (is_rough && codec->length == -1)
			return murmurhash32((uint32) toast_raw_datum_size(value));
		return datum_image_hash(value, false, codec->length);
	}
	if (is_rough)
		return 1;
	bytes = normalize_value(codec, value);
	return hash_bytes((const unsigned char *) bytes.data, bytes.len);
}

/*
 * Adds a value to the checksum of a row.  All nodes must get the same result, however each has
 * toasted the value, and an UPDATE must not have to read large values that it leaves alone.  So of a
 * long value only the length counts, and of one with parts only that it is not null.
 */
uint32
raft_value_checksum(uint32 checksum, const RaftCodec *codec, Datum value, bool is_null)
{
	uint64		bits = codec->length;

	if (is_null || codec->kind != RAFT_KIND_PLAIN)
		return murmurhash32(checksum + 1 + is_null);
	if (codec->is_by_value)
		bits = bits_of(codec, value);
	else if (codec->length > 0)
		COMP_CRC32C(checksum, DatumGetPointer(value), codec->length);
	else if (codec->length == -1 &&
			 !raft_exceeds(bits = toast_raw_datum_size(value) - VARHDRSZ, CHECKSUM_BYTES))
	{
		const struct varlena *plain = PG_DETOAST_DATUM_PACKED(value);

		COMP_CRC32C(checksum, VARDATA_ANY(plain), bits);
	}
	return murmurhash32(murmurhash32(checksum ^ (uint32) bits) + 1 + (uint32) (bits >> 32));
}

bool
raft_value_is_abridged(const RaftCodec *codec, Datum value)
{
	return codec->kind != RAFT_KIND_PLAIN ||
		(codec->length == -1 && toast_raw_datum_size(value) - VARHDRSZ > raft_threshold(CHECKSUM_BYTES));
}
