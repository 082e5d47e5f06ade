/*-------------------------------------------------------------------------
 *
 * key_digest.c
 *	  Stands in for the large values of a key.
 *
 * What these functions compute is part of the log's format, and so is raft_value_hash().
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/key_digest.h"

#include "common/hashfn.h"
#include "replication/writeset/codec.h"
#include "utils/builtins.h"

uint32
raft_key_hash(const RaftCodec *codec, Datum value, int position, bool is_rough)
{
	return murmurhash32(raft_value_hash(codec, value, is_rough) + position);
}

bool
raft_codec_allows_digest(const RaftCodec *codec)
{
	return codec->length == -1 && !raft_codec_image_varies(codec);
}

void
raft_key_digest_add(RaftKeyDigest *digest, const RaftCodec *codec, Datum value, int position)
{
	StringInfoData bytes;
	Datum		sha256;

	/* Otherwise the hash and the SHA-256 would each fetch and decompress the value. */
	value = PointerGetDatum(PG_DETOAST_DATUM(value));
	digest->hash += raft_key_hash(codec, value, position, false);
	digest->rough_hash += raft_key_hash(codec, value, position, true);
	initStringInfo(&bytes);
	appendStringInfoSpaces(&bytes, VARHDRSZ);
	appendBinaryStringInfo(&bytes, (const char *) digest->sha256, sizeof(digest->sha256));
	raft_value_describe(codec, value, &bytes);
	SET_VARSIZE(bytes.data, bytes.len);
	sha256 = DirectFunctionCall1(sha256_bytea, PointerGetDatum(bytes.data));
	memcpy(digest->sha256, VARDATA(DatumGetPointer(sha256)), sizeof(digest->sha256));
}
