/*-------------------------------------------------------------------------
 *
 * values.h
 *	  How values travel between nodes: as they are stored, except for the OIDs of roles.
 *
 * No function of a type is called, so nothing depends on settings or privileges.  Reading raises
 * ERROR XX001 if the bytes are corrupted.  All functions may allocate memory and not free it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_VALUES_H
#define RAFT_WRITESET_VALUES_H

#include "raft_pg.h"

#include "lib/stringinfo.h"

/* Knows how the values of a type are stored.  It is out of date once a composite type changes. */
typedef struct RaftCodec RaftCodec;

/* What stands in the place of a value. */
typedef enum RaftMark
{
	RAFT_MARK_NULL,
	RAFT_MARK_UNCHANGED,
	RAFT_MARK_VALUE				/* no mark: a value is there */
} RaftMark;

/* --- codecs --- */

/*
 * Makes the codec of a type, in the current memory context.  The second function is for a group for
 * commands only, whose nodes have different OIDs: enums go by their labels, and the fields of a
 * composite value by their order.  It raises ERROR 0A000 for a type with a regclass or the like.
 */
extern const RaftCodec *raft_codec_make(Oid type);
extern const RaftCodec *raft_codec_make_portable(Oid type);

/* Returns a number that is the same on two nodes if each can read the other's values. */
extern uint32 raft_codec_shape(const RaftCodec *codec);

/*
 * Can the values contain references: OIDs of roles or databases, of which each server has its own?
 */
extern bool raft_codec_has_references(const RaftCodec *codec);
extern bool raft_type_has_references(Oid type);

/* Can they contain references or composite values, whose stored bytes differ between nodes? */
extern bool raft_codec_image_varies(const RaftCodec *codec);

/*
 * Raises ERROR 0A000 if the OIDs of references decide which partition of this table gets a row, so
 * that nodes would disagree.  Does nothing for other relations.  Takes no lock.
 */
extern void raft_check_partition_key(Oid table);

/* --- sending and receiving --- */

/* These append bytes that tell where they end. */
extern void raft_value_send(const RaftCodec *codec, Datum value, StringInfo out);
extern void raft_mark_send(RaftMark mark, StringInfo out);

/* Reads what one of them has appended, and advances *next.  The value is a copy. */
extern RaftMark raft_value_receive(const RaftCodec *codec, const char **next, const char *end,
								   Datum *value);

/* --- comparing --- */

/*
 * Appends bytes that are equal on all nodes that have this value, however it is compressed.  Roles
 * that are dropped or do not belong to the group are all alike.  Needs an active snapshot.
 */
extern void raft_value_describe(const RaftCodec *codec, Datum value, StringInfo out);

/*
 * Like raft_value_send() or else raft_value_describe(), for a constant of a stored expression.  Not
 * every server keeps ALTER TYPE from changing the fields of such a value, so this also checks that
 * composite values still fit their types.
 */
extern void raft_constant_put(const RaftCodec *codec, Datum value, bool is_sent, StringInfo out);

/*
 * Compare two values of this node; references to nothing are all alike.  Equal values have equal
 * hashes.  A rough hash reads no TOAST.
 */
extern bool raft_value_is_same(const RaftCodec *codec, Datum one, Datum other);
extern uint32 raft_value_hash(const RaftCodec *codec, Datum value, bool is_rough);

#endif							/* RAFT_WRITESET_VALUES_H */
