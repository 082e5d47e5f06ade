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
#include "miscadmin.h"
#include "replication/writeset/codec.h"
#include "storage/lmgr.h"
#include "util/pg_private.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

uint32
raft_key_hash(const RaftCodec *codec, Datum value, int position, bool is_rough)
{
	return murmurhash32(raft_value_hash(codec, value, is_rough) + position);
}

bool
raft_codec_allows_digest(const RaftCodec *codec)
{
	return codec->length == -1 && !codec->has_oid_aliases;
}

bool
raft_key_digest_lock_types(const RaftCodec *codec)
{
	while (codec->part != NULL)
		codec = codec->part;
	if (codec->kind != RAFT_KIND_COMPOSITE)
		return true;

	/* Waiting could end in a deadlock that a plain server does not have. */
	if (!ConditionalLockRelationOid(get_typ_typrelid(codec->type), AccessShareLock) ||
		!equalTupleDescs(codec->descriptor, raft_composite_copy_descriptor(codec->type)))
		return false;
	check_stack_depth();
	for (int i = 0; i < codec->descriptor->natts; i++)
	{
		if (codec->fields[i] != NULL && !raft_key_digest_lock_types(codec->fields[i]))
			return false;
	}
	return true;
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
