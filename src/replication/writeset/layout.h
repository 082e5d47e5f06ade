/*-------------------------------------------------------------------------
 *
 * layout.h
 *	  What encode.c caches about each table.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_LAYOUT_H
#define RAFT_WRITESET_LAYOUT_H

#include "replication/indexes/settings.h"
#include "replication/writeset/values.h"
#include "nodes/bitmapset.h"
#include "utils/relcache.h"

typedef struct RaftLayout
{
	Oid			table;
	bool		is_complete;	/* its lookup has not failed halfway */
	StringInfoData heading;		/* OID and columns, as in bytes.h */
	Bitmapset  *key;			/* column numbers */
	Bitmapset  *unique;			/* those that unique indexes depend on */
	bool		has_unique_key;
	bool		has_references; /* see raft_codec_has_references() */
	bool		image_varies;	/* see raft_codec_image_varies() */
	bool		has_successors; /* an update can travel as one: see bytes.h */
	bool		needs_settings; /* an index may depend on the writer's settings: */
	RaftIndexNeeds needs;
	const RaftCodec **codecs;	/* for each column; NULL if it does not travel */
} RaftLayout;

/* Returns the layout of a table that the caller has locked.  It is valid until the next call. */
extern const RaftLayout *raft_layout_of(Relation table);

/*
 * Appends a table's columns as in bytes.h, with this key.  Returns what "codecs" contains; in a
 * group for commands only, these are portable.
 */
extern const RaftCodec **raft_layout_columns(Relation table, const Bitmapset *key, StringInfo out);

#endif							/* RAFT_WRITESET_LAYOUT_H */
