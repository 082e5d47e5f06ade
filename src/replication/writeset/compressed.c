/*-------------------------------------------------------------------------
 *
 * compressed.c
 *	  Values that arrive compressed.
 *
 * A client of the leader can choose LZ4 for any column, by a setting.  Every member can read such a
 * value, because servers with and without LZ4 refuse each other (server/net/environment.c).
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

/*
 * Raises an error if the header of a compressed value names an impossible size or method.  The data
 * behind it are checked when they are expanded, by toast_decompress_datum().
 */
void
raft_check_compressed(struct varlena *value)
{
	if (VARSIZE(value) < VARHDRSZ_COMPRESSED ||
		!AllocSizeIsValid(VARDATA_COMPRESSED_GET_EXTSIZE(value) + VARHDRSZ) ||
		VARDATA_COMPRESSED_GET_COMPRESS_METHOD(value) >= TOAST_INVALID_COMPRESSION_ID)
		raft_report_corrupted("invalid compressed data");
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
	bool		is_lz4 = head == RAFT_HEAD_COMPRESSED + TOAST_LZ4_COMPRESSION_ID;
	Datum		compressed =
		toast_compress_datum(value, is_lz4 ? TOAST_LZ4_COMPRESSION : TOAST_PGLZ_COMPRESSION);

	return DatumGetPointer(compressed) != NULL ? compressed : value;
}
