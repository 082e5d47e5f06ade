/*-------------------------------------------------------------------------
 *
 * values.h
 *	  Encodes, decodes and compares the values of columns.  They are sent in their on-disk form,
 *	  except for OIDs that differ between nodes, such as those of roles and databases.
 *
 * No function of a type is called, so nothing depends on settings or privileges.  Reading raises
 * ERROR XX001 if the bytes are corrupted.  All functions may leak memory in the current context.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_VALUES_H
#define RAFT_WRITESET_VALUES_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "nodes/pg_list.h"

/*
 * A codec describes how the values of one type are stored and encoded.  It becomes out of date
 * when a composite type within that type is altered.
 */
typedef struct RaftCodec RaftCodec;

/* A mark that is sent in place of a column's value. */
typedef enum RaftMark
{
	RAFT_MARK_NULL,				/* the value is null */
	RAFT_MARK_UNCHANGED,		/* an update has left the value as it was */
	RAFT_MARK_VALUE				/* not a mark: an actual value was sent */
} RaftMark;

/* --- codecs --- */

/* Makes the codec of a type, in the current memory context. */
extern const RaftCodec *raft_codec_make(Oid type);

/* Returns the OID of the codec's type; for a domain, that of its base type. */
extern Oid	raft_codec_type(const RaftCodec *codec);

/*
 * These return true if values of the type can contain a regrole, a regdatabase or an aclitem.
 * Those hold the OIDs of roles or databases, which differ between servers.
 */
extern bool raft_codec_has_oid_aliases(const RaftCodec *codec);
extern bool raft_type_has_oid_aliases(Oid type);

/* Returns true if the type is oid, or has such a part. */
extern bool raft_codec_has_oids(const RaftCodec *codec);

/* Returns the values of type oid within a value, which must not be null. */
extern List *raft_value_oids(const RaftCodec *codec, Datum value);

/*
 * Returns true if the on-disk bytes of the same value of this type can differ between nodes.  That
 * is so if the type contains OIDs of roles or databases, or composite values, in which PostgreSQL
 * may store a version number of their type that each node assigns for itself
 * (catalog/constants.c).
 */
extern bool raft_codec_image_varies(const RaftCodec *codec);

/*
 * Returns true if the partition for a row of this table would depend on the numeric OID of a
 * role or database, so that nodes would disagree.  Returns false if the table is not partitioned.
 * Takes no lock.
 */
extern bool raft_partition_key_has_oid_aliases(Oid table);

/* Raises ERROR 0A000 if raft_partition_key_has_oid_aliases() returns true. */
extern void raft_check_partition_key(Oid table);

/* --- sending and receiving --- */

/*
 * raft_value_send() appends a column's value, which must not be null.  raft_mark_send() appends a
 * mark in place of a value.  Both encodings are self-delimiting.
 */
extern void raft_value_send(const RaftCodec *codec, Datum value, StringInfo out);
extern void raft_mark_send(RaftMark mark, StringInfo out);

/*
 * Reads what raft_value_send() or raft_mark_send() has appended, and advances *next.  Returns the
 * mark; if that is RAFT_MARK_VALUE, *value is set, and does not point into the input.
 */
extern RaftMark raft_value_receive(const RaftCodec *codec, const char **next, const char *end,
								   Datum *value);

/* --- comparing --- */

/*
 * Appends a canonical form of a value, for use in checksums.  The form is the same on all nodes, and does not
 * depend on how the value is compressed.  All roles that were dropped or do not belong to the group give the
 * same bytes, and so do all databases but the current one.  Needs an active MVCC snapshot.
 */
extern void raft_value_describe(const RaftCodec *codec, Datum value, StringInfo out);

/*
 * Appends a constant of a stored expression, like raft_value_send() if is_sent is true, and
 * otherwise like raft_value_describe().
 *
 * Not every release of PostgreSQL prevents ALTER TYPE from changing the fields of such a constant, so this
 * also checks that composite values still fit their types.
 */
extern void raft_constant_put(const RaftCodec *codec, Datum value, bool is_sent, StringInfo out);

/*
 * Returns true if two values on this node have bytewise the same contents, however they are toasted; the
 * type's equality operator is not used.  All OIDs of roles or databases that do not exist are considered
 * equal.
 */
extern bool raft_value_is_same(const RaftCodec *codec, Datum one, Datum other);

/*
 * Returns a hash that is equal for values that raft_value_is_same() considers equal.  With is_rough, it is
 * cheaper and weaker: it never reads TOAST data, and for a varlena uses at most the length.
 */
extern uint32 raft_value_hash(const RaftCodec *codec, Datum value, bool is_rough);

/*
 * Returns "checksum", which starts at 0, with one more column of a row added.  The result is the
 * same on all nodes, and nearly always tells apart two rows that have the same key.
 */
extern uint32 raft_value_checksum(uint32 checksum, const RaftCodec *codec, Datum value, bool is_null);

/* Returns true if raft_value_checksum() ignores the contents of this value. */
extern bool raft_value_is_abridged(const RaftCodec *codec, Datum value);

#endif							/* RAFT_WRITESET_VALUES_H */
