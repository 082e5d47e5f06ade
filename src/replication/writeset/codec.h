/*-------------------------------------------------------------------------
 *
 * codec.h
 *	  The encoding of a value, and declarations shared by the files that implement values.h.
 *
 * A "number" is a variable-length integer with 7 bits in each byte, the lowest first; the top bit
 * says that more bytes follow.  Each value begins with a number.  That is either a RaftMark, or
 * RAFT_MARK_VALUE plus the value's "head", whose meaning depends on the kind of the type:
 *
 *	  kind			head						followed by
 *	  -------------------------------------------------------------------------------------
 *	  plain			2 * size + is compressed	the stored bytes, without a varlena's header
 *	  array			2 * dimensions + has nulls	their lengths and lower bounds; the elements
 *	  composite		1 + number of fields		for each a null, or size, type and value
 *					0							nothing: a field's type has changed since
 *	  range			its flags					its finite bounds
 *	  multirange	number of ranges			the ranges
 *	  OID alias		see oid_aliases.c			the sender's OID; perhaps the object's name
 *	  aclitem		0							grantee, grantor, privileges, grant options
 *
 * A domain has the kind of its base type.  The elements, fields and bounds within a value are
 * called its "parts".  Only the outermost value can be compressed.  A compressed value that has
 * parts is sent decompressed, after an additional head of RAFT_HEAD_COMPRESSED plus the
 * compression method.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_CODEC_H
#define RAFT_WRITESET_CODEC_H

#include "replication/writeset/decode.h"
#include "replication/writeset/values.h"
#include "utils/typcache.h"

/*
 * The ways in which the values of a type are encoded for other nodes.  The top of this file has
 * the format of each.
 */
typedef enum RaftCodecKind
{
	RAFT_KIND_PLAIN,			/* sent as stored: all nodes have the same bytes */
	RAFT_KIND_ARRAY,
	RAFT_KIND_COMPOSITE,
	RAFT_KIND_RANGE,
	RAFT_KIND_MULTIRANGE,
	RAFT_KIND_OID_ALIAS,		/* regrole or regdatabase, sent by name */
	RAFT_KIND_ACLITEM,

	/* A pseudo-type, which only columns of system catalogs have; cannot be sent. */
	RAFT_KIND_PSEUDO
} RaftCodecKind;

/* Describes how the values of one type are stored and encoded. */
struct RaftCodec
{
	RaftCodecKind kind;
	Oid			type;			/* the type's OID; for a domain, that of its base type */
	int16		length;			/* pg_type.typlen */
	bool		is_by_value;	/* pg_type.typbyval */
	bool		is_packable;	/* a varlena that may be compressed, or have a short header */
	char		alignment;		/* pg_type.typalign */
	bool		has_oid_aliases;	/* values can contain OIDs of roles or databases */
	bool		has_oids;		/* values are of type oid, or can contain that */

	/* Codec of an array's elements, a range's bounds or a multirange's ranges; otherwise NULL. */
	const RaftCodec *part;

	Oid			element;		/* an array's element type, which may be a domain */

	/* Type cache entry of a range type, or of a multirange's range type. */
	TypeCacheEntry *range;

	TupleDesc	descriptor;		/* tuple descriptor of a composite type */

	/* Codec of each attribute of a composite type; NULL for a dropped attribute. */
	const RaftCodec **fields;
};

/* Why a value is being encoded.  This affects only how OIDs of roles and databases are written. */
typedef enum RaftPurpose
{
	RAFT_FOR_SENDING,			/* for another node to decode */
	RAFT_FOR_DESCRIBING,		/* for comparison between nodes: raft_value_describe() */
	RAFT_FOR_COMPARING			/* for comparison on this node: raft_value_is_same() */
} RaftPurpose;

/* Where and how a value is encoded. */
typedef struct RaftWriter
{
	StringInfo	out;
	RaftPurpose purpose;

	/*
	 * True for a constant of a stored expression.  A composite value is then checked against its
	 * type's current fields before it is read, and sent as unreadable if it does not fit them; see
	 * raft_constant_put().
	 */
	bool		is_constant;

	List	  **oids;			/* unless NULL, gets each value of type oid */
} RaftWriter;

/* The bytes from which a value is decoded: "next" is the first unread one. */
typedef struct RaftReader
{
	const char *next;
	const char *end;
} RaftReader;

/* --- numbers and bytes --- */

/* The most bytes that a uint32 takes as a variable-length number. */
#define RAFT_MAX_NUMBER_BYTES	5

/* Appends a variable-length number and then "size" bytes, enlarging the buffer if necessary. */
static inline void
raft_put_counted(StringInfo out, uint32 number, const void *bytes, Size size)
{
	if (size + RAFT_MAX_NUMBER_BYTES >= (Size) (out->maxlen - out->len))
		enlargeStringInfo(out, (int) size + RAFT_MAX_NUMBER_BYTES);
	for (; number >= 0x80; number >>= 7)
		out->data[out->len++] = (char) (number | 0x80);
	out->data[out->len++] = (char) number;
	memcpy(out->data + out->len, bytes, size);
	out->len += (int) size;
	out->data[out->len] = '\0';
}

static inline void
raft_put_number(StringInfo out, uint32 number)
{
	raft_put_counted(out, number, "", 0);
}

/*
 * Appends the number with which the encoding of a non-null value begins: RAFT_MARK_VALUE plus
 * "head".  The meaning of "head" depends on the kind of type; for a multirange, say, it is the
 * number of ranges.
 */
static inline void
raft_put_head(StringInfo out, uint32 head)
{
	raft_put_number(out, RAFT_MARK_VALUE + head);
}

/*
 * Raises ERROR XX001 unless at least "size" bytes are left.  This also serves to check a count of
 * items, each of which takes at least one byte, before memory is allocated for them.
 */
static inline void
raft_need_bytes(const RaftReader *in, Size size)
{
	if (size > (Size) (in->end - in->next))
		raft_report_corrupted("an unexpected end of data");
}

/* Consumes "size" bytes and returns a pointer to them.  Raises ERROR XX001 if fewer are left. */
static inline const char *
raft_get_bytes(RaftReader *in, Size size)
{
	raft_need_bytes(in, size);
	in->next += size;
	return in->next - size;
}

/*
 * Reads a number that is stored with 7 bits in each byte, the lowest first.  Raises ERROR XX001 if
 * it is incomplete or has more than five bytes.
 */
static inline uint32
raft_get_number(RaftReader *in)
{
	uint32		number = 0;

	for (int shift = 0; shift < 32; shift += 7)
	{
		uint8		byte = (uint8) *raft_get_bytes(in, 1);

		number |= (uint32) (byte & 0x7F) << shift;
		if (byte < 0x80)
			return number;
	}
	raft_report_corrupted("a number that is too long");
}

/*
 * Reads the number with which an encoded value begins, and returns the "head" that was passed to
 * raft_put_head().  Raises ERROR XX001 if the number marks a null or an unchanged value instead.
 */
static inline uint32
raft_get_head(RaftReader *in)
{
	uint32		number = raft_get_number(in);

	if (number < RAFT_MARK_VALUE)
		raft_report_corrupted("no value where one must be");
	return number - RAFT_MARK_VALUE;
}

/* --- values.c: values within others --- */

/*
 * Appends the encoding of a non-null value of any type, such as an array's element.  A compressed
 * value is decompressed first.  Raises ERROR 0A000 for a pseudo-type.
 */
extern void raft_put_part(const RaftWriter *writer, const RaftCodec *codec, Datum value);

/*
 * Reads a value that is part of another one, such as an array's element, and sets *is_null.  If
 * is_null is NULL, the part must not be null, and a null raises ERROR XX001.
 */
extern Datum raft_get_part(RaftReader *in, const RaftCodec *codec, bool *is_null);

/* --- containers.c and oid_aliases.c --- */

/*
 * Each raft_put function below appends one value of its kind, beginning with the value's "head", a
 * number whose meaning depends on the kind (see the top of this file).  Each raft_get function
 * reads the rest of such a value, after the caller has read the head.
 */
extern void raft_put_array(const RaftWriter *writer, const RaftCodec *codec, Datum value);
extern Datum raft_get_array(RaftReader *in, const RaftCodec *codec, uint32 head);
extern void raft_put_composite(const RaftWriter *writer, const RaftCodec *codec, Datum value);
extern Datum raft_get_composite(RaftReader *in, const RaftCodec *codec, uint32 head);
extern void raft_put_range(const RaftWriter *writer, const RaftCodec *codec, Datum value);
extern Datum raft_get_range(RaftReader *in, const RaftCodec *codec, uint32 head);
extern void raft_put_multirange(const RaftWriter *writer, const RaftCodec *codec, Datum value);
extern Datum raft_get_multirange(RaftReader *in, const RaftCodec *codec, uint32 head);

extern void raft_put_oid_alias(const RaftWriter *writer, Oid type, Oid object);
extern Oid	raft_get_oid_alias(RaftReader *in, Oid type, uint32 head);
extern void raft_put_aclitem(const RaftWriter *writer, Datum value);
extern Datum raft_get_aclitem(RaftReader *in);

/* --- compressed values that have parts --- */

/*
 * A compressed array, composite value, range or multirange is sent decompressed.  Unless it is
 * nested in another value, it is preceded by this number plus its ToastCompressionId (see
 * raft_put_head()), which tells the receiver to compress it again.  The leading number of such a
 * value itself is never this large.
 */
#define RAFT_HEAD_COMPRESSED	(1U << 30)

#endif							/* RAFT_WRITESET_CODEC_H */
