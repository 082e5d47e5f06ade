/*-------------------------------------------------------------------------
 *
 * values.h
 *	  How values travel between nodes: as they are stored, with the OIDs in them mapped.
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

/* What counts of a reference: a value of regclass and the like, or a role in an aclitem. */
typedef enum RaftLikeness
{
	RAFT_SAME_NUMBER,			/* its OID on this node */
	RAFT_SAME_OBJECT,			/* its name; those that other nodes cannot know are all alike */
	RAFT_ANY_OBJECT				/* nothing */
} RaftLikeness;

/* --- single values --- */

/* Appends a value that is not null, and reads one of the same type at the cursor. */
extern void raft_value_put(StringInfo out, Oid type, Datum value);
extern Datum raft_value_get(StringInfo in, Oid type);

/* Does this value of regclass or the like stand for the same object on every server? */
extern bool raft_has_fixed_oid(Oid type, Oid oid);

/* --- many of one type --- */

/* The codec lives in the current memory context. */
extern const RaftCodec *raft_codec_make(Oid type);

/* A number that is the same on all nodes whose types take the same bytes. */
extern uint32 raft_codec_shape(const RaftCodec *codec);

/* Can the values contain references? */
extern bool raft_codec_has_references(const RaftCodec *codec);
extern bool raft_type_has_references(Oid type);

/* Can they contain references or composite values, whose stored bytes differ between nodes? */
extern bool raft_codec_image_varies(const RaftCodec *codec);

/* Can nodes print one value differently?  A reference can be dropped, and 19 pads an LSN. */
extern bool raft_codec_text_varies(const RaftCodec *codec);

/* These append bytes that tell where they end. */
extern void raft_value_send(const RaftCodec *codec, Datum value, StringInfo out);
extern void raft_mark_send(RaftMark mark, StringInfo out);

/* Reads what one of them has appended, and advances *next.  The value is a copy. */
extern RaftMark raft_value_receive(const RaftCodec *codec, const char **next, const char *end,
								   Datum *value);

/* --- comparing --- */

/* Appends bytes that are equal if the values are alike, however they are compressed. */
extern void raft_value_describe(const RaftCodec *codec, Datum value, RaftLikeness likeness,
								StringInfo out);

/* Values that are alike have equal hashes.  A rough hash reads no TOAST. */
extern bool raft_value_is_same(const RaftCodec *codec, Datum one, Datum other,
							   RaftLikeness likeness);
extern uint32 raft_value_hash(const RaftCodec *codec, Datum value, RaftLikeness likeness,
							  bool is_rough);

/* A copy whose references to nothing, or else all, have random numbers that stand for nothing. */
extern Datum raft_value_renumber(const RaftCodec *codec, Datum value, bool all);

#endif							/* RAFT_WRITESET_VALUES_H */
