/*-------------------------------------------------------------------------
 *
 * compressed.c
 *	  Values that arrive compressed.
 *
 * A client of the leader can choose LZ4 for any column, by a setting.  That must not stop a server
 * that was built without the library, so there we expand the value ourselves.
 *
 * A value with parts travels expanded, and we compress it again by the sender's method.  With
 * another one it might be too large for an index.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/codec.h"

#include "access/toast_compression.h"
#include "access/toast_internals.h"
#include "utils/memutils.h"

#ifdef USE_LZ4
#define HAS_LZ4			true
#else
#define HAS_LZ4			false
#endif

/* In LZ4's block format a token has two lengths of four bits; the greatest one is continued. */
#define LZ4_CONTINUED	15
#define LZ4_LEAST_MATCH 4

static uint8
get_byte(RaftReader *in)
{
	return (uint8) *raft_get_bytes(in, 1);
}

static uint64
get_length(RaftReader *in, uint64 length)
{
	for (bool continues = length == LZ4_CONTINUED; continues;)
	{
		uint8		more = get_byte(in);

		length += more;
		continues = more == PG_UINT8_MAX;
	}
	return length;
}

static void
check(bool holds)
{
	if (!holds)
		raft_report_corrupted("invalid compressed data");
}

/* A block alternates between literal bytes and copies of earlier output, and ends with literals. */
static struct varlena *
expand_lz4(RaftReader *in, uint64 size)
{
	struct varlena *value = palloc(size + VARHDRSZ);
	char	   *out = (char *) value + VARHDRSZ;
	uint64		done = 0;

	SET_VARSIZE(value, size + VARHDRSZ);
	for (;;)
	{
		uint8		token = get_byte(in);
		uint64		length = get_length(in, token >> 4);
		uint64		distance;

		check(length <= size - done);
		memcpy(out + done, raft_get_bytes(in, length), length);
		done += length;
		if (in->next == in->end)
			break;
		distance = get_byte(in);
		distance |= (uint64) get_byte(in) << 8;
		length = get_length(in, token & 0x0F) + LZ4_LEAST_MATCH;
		check(distance > 0 && distance <= done && length <= size - done);
		for (; length > 0; length--, done++)
			out[done] = out[done - distance];
	}
	check(done == size);
	return value;
}

/* Whoever expands the data checks them. */
struct varlena *
raft_accept_compressed(struct varlena *value)
{
	RaftReader	in = {.next = (char *) value,.end = (char *) value + VARSIZE(value)};
	uint32		size;
	uint32		method;

	(void) raft_get_bytes(&in, VARHDRSZ_COMPRESSED);
	size = VARDATA_COMPRESSED_GET_EXTSIZE(value);
	method = VARDATA_COMPRESSED_GET_COMPRESS_METHOD(value);
	check(AllocSizeIsValid(size + VARHDRSZ) &&
		  (method == TOAST_PGLZ_COMPRESSION_ID || method == TOAST_LZ4_COMPRESSION_ID));
	return method == TOAST_LZ4_COMPRESSION_ID && !HAS_LZ4 ? expand_lz4(&in, size) : value;
}

void
raft_put_compression(StringInfo out, Datum value)
{
	ToastCompressionId method = toast_get_compression_id((struct varlena *) DatumGetPointer(value));

	if (method != TOAST_INVALID_COMPRESSION_ID)
		raft_put_head(out, RAFT_HEAD_COMPRESSED + method);
}

Datum
raft_compress_again(Datum value, uint32 head)
{
	bool		is_lz4 = HAS_LZ4 && head == RAFT_HEAD_COMPRESSED + TOAST_LZ4_COMPRESSION_ID;
	Datum		compressed =
		toast_compress_datum(value, is_lz4 ? TOAST_LZ4_COMPRESSION : TOAST_PGLZ_COMPRESSION);

	return DatumGetPointer(compressed) != NULL ? compressed : value;
}
