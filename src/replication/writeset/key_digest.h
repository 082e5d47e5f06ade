/*-------------------------------------------------------------------------
 *
 * key_digest.h
 *	  Stands in for the large values of a key.
 *
 * In a table without a unique key, all columns identify a row.  An update sends a digest in place
 * of the large values that it leaves unchanged, and the receiver compares that with the digest of
 * each candidate's values.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_KEY_DIGEST_H
#define RAFT_WRITESET_KEY_DIGEST_H

#include "common/sha2.h"
#include "replication/writeset/values.h"

/* The digest of some of a key's values.  That of no values consists of zeros. */
typedef struct RaftKeyDigest
{
	/* The sums of raft_key_hash() for these values, by which a scan finds its candidates. */
	uint32		hash;
	uint32		rough_hash;

	uint8		sha256[PG_SHA256_DIGEST_LENGTH];
} RaftKeyDigest;

/*
 * Returns what a non-null value adds to the hash of a key, in which it has this position.  That
 * hash is a sum, so that the sender can compute one part of it, and the receiver the rest.
 */
extern uint32 raft_key_hash(const RaftCodec *codec, Datum value, int position, bool is_rough);

/* Returns true if values of this type can be large, and have the same digest on all nodes. */
extern bool raft_codec_allows_digest(const RaftCodec *codec);

/*
 * Locks the composite types within such a type until the transaction ends, since a digest depends
 * on their fields.  Returns false if one is being altered, or has been since the codec was made.
 */
extern bool raft_key_digest_lock_types(const RaftCodec *codec);

/* Adds a non-null value of such a type, which has this position in the key. */
extern void raft_key_digest_add(RaftKeyDigest *digest, const RaftCodec *codec, Datum value,
								int position);

#endif							/* RAFT_WRITESET_KEY_DIGEST_H */
