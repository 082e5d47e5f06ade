/*-------------------------------------------------------------------------
 *
 * layout.h
 *	  Caches what encode_rows.c needs to know about each table.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_LAYOUT_H
#define RAFT_WRITESET_LAYOUT_H

#include "replication/indexes/function_settings.h"
#include "replication/writeset/values.h"
#include "nodes/bitmapset.h"
#include "utils/relcache.h"

/* How the rows of one table are encoded.  Sets of columns hold attribute numbers. */
typedef struct RaftLayout
{
	Oid			table;			/* the table's OID; the hash key */
	bool		is_complete;	/* false if an error interrupted filling in this entry */

	/*
	 * The table's OID and the description of its columns, encoded as they precede the table's rows
	 * in a write set (bytes.h).
	 */
	StringInfoData header;

	Bitmapset  *key;			/* the columns by which other nodes find a row */

	/*
	 * The columns in "key", and those on which any unique or exclusion index depends; 0 stands for
	 * the whole row.  In a net effect, an update of any of them is normally sent as a deletion and
	 * an insertion.
	 */
	Bitmapset  *unique;
	Bitmapset  *constrained;	/* likewise, but without "key" */

	/*
	 * True if "key", by which other nodes find a row, comes from a unique index; false if it
	 * consists of all columns that are sent.
	 */
	bool		has_unique_key;

	Oid			search_index;	/* without a unique key, the index that other nodes search, or
								 * InvalidOid */

	/* Without a unique key, the columns that this search can do without; see key_digest.h. */
	Bitmapset  *digestible;

	bool		has_oids;		/* a column can contain values of type oid */
	bool		has_oid_aliases;	/* a column can contain OIDs of roles or databases */

	/*
	 * True if the same value of some column can be stored as different bytes on different nodes;
	 * see raft_codec_image_varies().
	 */
	bool		image_varies;

	/*
	 * True if the table has no unique or exclusion index, so that rows cannot collide.  When an
	 * update is sent as a deletion and an insertion, the new row version can then directly follow
	 * the deleted one, as a RAFT_ROW_SUCCESSOR, rather than wait until all deletions are sent.
	 */
	bool		has_successors;

	/*
	 * True if an index of the table may compute entries that depend on the settings (GUCs) of the
	 * session that writes a row.
	 */
	bool		needs_settings;

	RaftIndexNeeds needs;		/* which settings (GUCs) the table's indexes may depend on */
	const RaftCodec **codecs;	/* the codec of each column; NULL for a column that is not sent */
} RaftLayout;

/*
 * Returns the cached description of how to encode the rows of a table, building it if necessary.
 * The caller must have locked the table.  The result is valid only until the next call.
 */
extern const RaftLayout *raft_layout_of(Relation table);

/*
 * Appends the description of a table's columns to "out" (see bytes.h), marking the columns in
 * "key" as those by which the receiver finds rows.
 *
 * Returns an array with the codec of each column; the element is NULL for a column that is not
 * sent.
 */
extern const RaftCodec **raft_layout_columns(Relation table, const Bitmapset *key, StringInfo out);

#endif							/* RAFT_WRITESET_LAYOUT_H */
