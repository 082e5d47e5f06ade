/*-------------------------------------------------------------------------
 *
 * codec.h
 *	  The bytes of a value, and what the files behind values.h share.
 *
 * A number has 7 bits in each byte, the lowest first; the top bit says that more follow.  A value
 * begins with a number: a RaftMark, or RAFT_MARK_VALUE plus its "head".
 *
 *	  kind			head						then
 *	  -------------------------------------------------------------------------------------
 *	  plain			2 * size + is compressed	the stored bytes, without a varlena's header
 *	  enum			size						the label; only in a portable codec
 *	  array			2 * dimensions + has nulls	their lengths and lower bounds; the elements
 *	  composite		1 + number of fields		for each a null, or its size, shape and value
 *					0							nothing: the value is outdated
 *	  range			its flags					the bounds that it has
 *	  multirange	number of ranges			these
 *	  reference		see references.c			its OID on the sender; the role's name
 *	  aclitem		0							two references; privileges; grant options
 *
 * A domain has the kind of its base type.  Only the outermost value can be compressed.  If that
 * has parts, RAFT_HEAD_COMPRESSED plus the method precedes it as a head of its own.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_CODEC_H
#define RAFT_WRITESET_CODEC_H

#include "replication/writeset/decode.h"
#include "replication/writeset/values.h"
#include "utils/typcache.h"

typedef enum RaftKind
{
	RAFT_KIND_PLAIN,			/* has the same bytes on all nodes */
	RAFT_KIND_ENUM,
	RAFT_KIND_ARRAY,
	RAFT_KIND_COMPOSITE,
	RAFT_KIND_RANGE,
	RAFT_KIND_MULTIRANGE,
	RAFT_KIND_REFERENCE,		/* regrole or regdatabase */
	RAFT_KIND_ACLITEM,
	RAFT_KIND_PSEUDO			/* only system catalogs have such columns */
} RaftKind;

struct RaftCodec
{
	RaftKind	kind;
	Oid			type;			/* never a domain */
	int16		length;
	bool		is_by_value;
	bool		is_packable;	/* a varlena that may be compressed, or have a short header */
	char		alignment;
	bool		has_references;
	bool		is_portable;	/* see raft_codec_make_portable() */
	uint32		shape;

	const RaftCodec *part;		/* of an array's elements, of bounds, of a multirange's ranges */
	Oid			element;		/* an array's type of elements, which may be a domain */
	TypeCacheEntry *range;		/* of a range; of a multirange's ranges */
	TupleDesc	descriptor;		/* of a composite type */
	const RaftCodec **fields;	/* for each of its attributes; NULL if that is dropped */
};

/* What the bytes are for.  It makes a difference only to references. */
typedef enum RaftPurpose
{
	RAFT_FOR_SENDING,
	RAFT_FOR_DESCRIBING,		/* see raft_value_describe() */
	RAFT_FOR_COMPARING			/* see raft_value_is_same() */
} RaftPurpose;

typedef struct RaftWriter
{
	StringInfo	out;
	RaftPurpose purpose;
	bool		is_constant;	/* see raft_constant_put() */
} RaftWriter;

typedef struct RaftReader
{
	const char *next;
	const char *end;
} RaftReader;

/* --- numbers and bytes --- */

#define RAFT_MAX_NUMBER_BYTES	5

/* The caller has made room. */
static inline void
raft_write_number(StringInfo out, uint32 number)
{
	for (; number >= 0x80; number >>= 7)
		out->data[out->len++] = (char) (number | 0x80);
	out->data[out->len++] = (char) number;
}

static inline void
raft_put_counted(StringInfo out, uint32 number, const void *bytes, Size size)
{
	if (size + RAFT_MAX_NUMBER_BYTES >= (Size) (out->maxlen - out->len))
		enlargeStringInfo(out, (int) size + RAFT_MAX_NUMBER_BYTES);
	raft_write_number(out, number);
	memcpy(out->data + out->len, bytes, size);
	out->len += (int) size;
	out->data[out->len] = '\0';
}

static inline void
raft_put_number(StringInfo out, uint32 number)
{
	raft_put_counted(out, number, "", 0);
}

static inline void
raft_put_head(StringInfo out, uint32 head)
{
	raft_put_number(out, RAFT_MARK_VALUE + head);
}

/* Also for a count of things that each take a byte, before memory is allocated for them. */
static inline void
raft_need_bytes(const RaftReader *in, Size size)
{
	if (size > (Size) (in->end - in->next))
		raft_report_corrupted("an unexpected end of data");
}

static inline const char *
raft_get_bytes(RaftReader *in, Size size)
{
	raft_need_bytes(in, size);
	in->next += size;
	return in->next - size;
}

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

/* Of a value that cannot be null. */
static inline uint32
raft_get_head(RaftReader *in)
{
	uint32		number = raft_get_number(in);

	if (number < RAFT_MARK_VALUE)
		raft_report_corrupted("no value where one must be");
	return number - RAFT_MARK_VALUE;
}

/* --- values.c: values within others --- */

extern void raft_put_part(const RaftWriter *writer, const RaftCodec *codec, Datum value);

/* is_null may be NULL if the part must be there. */
extern Datum raft_get_part(RaftReader *in, const RaftCodec *codec, bool *is_null);

/* The name of an object, or a label, with this many bytes. */
extern void raft_get_name(RaftReader *in, uint32 size, Name name);

/* --- containers.c, references.c: the caller of a function that reads has read the head --- */

extern void raft_put_array(const RaftWriter *writer, const RaftCodec *codec, Datum value);
extern Datum raft_get_array(RaftReader *in, const RaftCodec *codec, uint32 head);
extern void raft_put_composite(const RaftWriter *writer, const RaftCodec *codec, Datum value);
extern Datum raft_get_composite(RaftReader *in, const RaftCodec *codec, uint32 head);
extern void raft_put_range(const RaftWriter *writer, const RaftCodec *codec, Datum value);
extern Datum raft_get_range(RaftReader *in, const RaftCodec *codec, uint32 head);
extern void raft_put_multirange(const RaftWriter *writer, const RaftCodec *codec, Datum value);
extern Datum raft_get_multirange(RaftReader *in, const RaftCodec *codec, uint32 head);

extern void raft_put_reference(const RaftWriter *writer, Oid type, Oid object);
extern Oid	raft_get_reference(RaftReader *in, Oid type, uint32 head);
extern void raft_put_aclitem(const RaftWriter *writer, Datum value);
extern Datum raft_get_aclitem(RaftReader *in);

/* --- values.c: values that arrive compressed --- */

/* No value with parts has such a head. */
#define RAFT_HEAD_COMPRESSED	(1U << 30)

#endif							/* RAFT_WRITESET_CODEC_H */
