/*-------------------------------------------------------------------------
 *
 * encode_rows.c
 *	  Encodes what has become of the rows in one file of a table.
 *
 * capture.c has recorded the TIDs of the row versions that the transaction has created, updated or
 * deleted.  The xmin and xmax of each tuple say what has become of it:
 *
 *	  created by            deleted by          meaning
 *	  ------------------------------------------------------------------------
 *	  another transaction   this transaction    a preexisting version is gone
 *	  this transaction      nobody              a new version remains
 *	  any other combination                     no effect
 *
 * "This transaction" excludes its aborted subtransactions.  An old and a new version of the same
 * row are sent as an update if no column has changed that belongs to a unique or exclusion index,
 * or to the key by which other nodes find the row, or else if they share large values.
 *
 * Rows that were streamed (sent before the commit) are treated as written by another transaction.  The
 * tuple headers cannot show that, nor which rows a table rewrite has copied.  So after streaming, and in a
 * table that the transaction has given a new file, a version counts only if its TID was captured.
 *
 * With wal_level = logical we send each single change (events.c) instead of the net effect, unless
 * raft_events_are_sent() decides otherwise for a table.
 *
 * The versions that this transaction has created cannot be pruned before it ends.  The TID of an
 * aborted subtransaction's tuple can be reused, but the new tuple's header is just as reliable.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/detoast.h"
#include "access/heapam.h"
#include "access/htup_details.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/partition.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/order/pressure.h"
#include "replication/roles/role_oids.h"
#include "replication/writeset/bytes.h"
#include "replication/writeset/divergence.h"
#include "replication/writeset/encode.h"
#include "replication/writeset/events.h"
#include "replication/writeset/key_digest.h"
#include "replication/writeset/layout.h"
#include "replication/writeset/capture.h"
#include "replication/writeset/padding.h"
#include "replication/writeset/search_index.h"
#include "replication/writeset/uncaptured_writes.h"
#include "replication/writeset/values.h"
#include "server/tables/table.h"
#include "storage/bufmgr.h"
#include "util/assert.h"
#include "util/table_storage.h"
#include "util/threshold.h"
#include "utils/datum.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* An update of a unique column does not send the row's unchanged values again if they are this large. */
#define KEPT_BYTES	1000

/* What a row version contributes to the transaction's net effect. */
typedef enum VersionState
{
	VERSION_OTHER,				/* no effect; the version is not sent */

	/* Other nodes already have this row version, and this transaction has updated or deleted it. */
	VERSION_DELETED,
	VERSION_CREATED				/* created by this transaction, and still live */
} VersionState;

/* Which columns differ between the old and the new version of a row. */
typedef enum UpdateKind
{
	UPDATES_NOTHING,			/* the two versions are equal */

	/*
	 * Columns differ, but none of a unique or exclusion index, or of the key by which other nodes
	 * find the row.
	 */
	UPDATES_OTHER,

	/*
	 * A column differs that belongs to a unique or exclusion index, or to the key by which other
	 * nodes find the row.  A net effect normally has such a change as a deletion and an insertion:
	 * in an update, the new value might collide with a row that has not been changed yet.
	 */
	UPDATES_UNIQUE
} UpdateKind;

/* A row version that is being encoded.  Its tuple points into a buffer that we keep pinned. */
typedef struct Version
{
	Buffer		buffer;			/* the pinned buffer, or InvalidBuffer */
	VersionState state;
	HeapTupleData tuple;

	/*
	 * The tuple's t_ctid: the row's next version, or this one if there is none; has an invalid
	 * block number if the row has moved to another partition.
	 */
	ItemPointerData next;

	Datum	   *values;			/* the tuple's columns, after deform_version() */
	bool	   *nulls;
} Version;

/* The state of encoding the rows in one file of one table. */
typedef struct Source
{
	Relation	table;
	const RaftTableWrites *writes;	/* the TIDs that were captured in the file */
	const RaftLayout *layout;

	/*
	 * The values of the settings on which the table's indexes depend, for the next table header;
	 * NULL if no index depends on any.
	 */
	const char *settings;

	bool		is_emptied;		/* other nodes must first empty the table */
	bool		is_new;			/* the file was created in this transaction */

	/*
	 * If true, we treat a tuple as created or deleted by this transaction only if its TID was also
	 * captured.  That excludes rows that were sent ahead of the commit, or copied into a new file.
	 */
	bool		is_partial;

	Version		old;			/* the current row before the change */
	Version		new;			/* the current row after the change */
	bool	   *same;			/* for each column: "old" and "new" have the same stored bytes, or
								 * the column is not sent */

	/*
	 * TIDs of the new row versions, except those that send_old() has already handled together with
	 * the row's old version.  send_new() sends those that are still live as insertions.
	 */
	RaftTids	unsent;

	/* For note_role_oids(); set only if the table has values of type oid. */
	Oid			root;			/* the table, or a partition's topmost parent */
	Bitmapset  *copied_columns; /* of a rewritten table: those that have no new values */

	RaftOutput *output;
	bool		has_rows;		/* at least one row has been sent */
	RaftRowOperation previous;	/* the operation of the last one */

	/* For count_search(). */
	BlockNumber pages;			/* the table's size; 0 = not known yet */
	int64		searched;		/* pages that were added to the transaction's cost */
	int64		n_searches;

	MemoryContext row_context;	/* reset after each row */
} Source;

/* --- what has become of a tuple --- */

/*
 * Returns VERSION_CREATED if this transaction has created the tuple and not deleted it,
 * VERSION_DELETED if it has updated or deleted a tuple that it did not create, and otherwise
 * VERSION_OTHER.  If source->is_partial, only captured creations and deletions count.  The caller
 * has locked the tuple's buffer.
 */
static VersionState
version_state(HeapTupleHeader row, ItemPointer tid, const Source *source)
{
	/*
	 * A frozen tuple can be ours only in a new file, where COPY FREEZE may have written it.  In
	 * any other file its raw xmin is old, and could equal our xid only by wraparound.
	 */
	bool		is_ours = (source->is_new || !HeapTupleHeaderXminFrozen(row)) &&
		TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetRawXmin(row));
	bool		is_deleted = raft_is_deleted_by_us(row);

	if (source->is_partial)
	{
		is_ours = is_ours && raft_tids_contain(&source->writes->new, tid);
		is_deleted = is_deleted && raft_tids_contain(&source->writes->old, tid);
	}
	if (is_ours == is_deleted)
		return VERSION_OTHER;
	return is_ours ? VERSION_CREATED : VERSION_DELETED;
}

/*
 * Reads the tuple with this TID into *version, and classifies it.  If there is no such tuple, the
 * state is VERSION_OTHER.
 *
 * The buffer stays pinned.  We lock it while reading the tuple's header, which another transaction
 * can change by locking the row.
 */
static void
read_version(Source *source, ItemPointer tid, Version *version)
{
	static Buffer recent = InvalidBuffer;
	BlockNumber block = ItemPointerGetBlockNumber(tid);
	OffsetNumber offset = ItemPointerGetOffsetNumber(tid);
	Page		page;

	version->state = VERSION_OTHER;
	version->next = *tid;
	if (!raft_has_block(source->table, block))
		return;					/* the file has been truncated since */
	version->buffer = BufferIsValid(version->buffer) ?
		ReleaseAndReadBuffer(version->buffer, source->table, block) :
		raft_read_buffer(source->table, block, &recent);
	LockBuffer(version->buffer, BUFFER_LOCK_SHARE);
	page = BufferGetPage(version->buffer);
	if (offset >= FirstOffsetNumber && offset <= PageGetMaxOffsetNumber(page) &&
		ItemIdIsNormal(PageGetItemId(page, offset)))
	{
		ItemId		item = PageGetItemId(page, offset);

		version->tuple.t_data = (HeapTupleHeader) PageGetItem(page, item);
		version->tuple.t_len = ItemIdGetLength(item);
		version->tuple.t_self = *tid;
		version->tuple.t_tableOid = RelationGetRelid(source->table);
		version->state = version_state(version->tuple.t_data, tid, source);
		version->next = version->tuple.t_data->t_ctid;
	}
	LockBuffer(version->buffer, BUFFER_LOCK_UNLOCK);
}

/*
 * Follows the update chain from source->old to the version that the transaction leaves behind, and
 * reads that into source->new.  Returns false if there is none, because the row was deleted or
 * moved to another partition.
 */
static bool
find_successor(Source *source)
{
	ItemPointerData tid = source->old.tuple.t_self;
	ItemPointerData next = source->old.next;

	source->new.state = VERSION_OTHER;
	while (!ItemPointerEquals(&tid, &next))
	{
		tid = next;
		read_version(source, &tid, &source->new);
		if (source->new.state == VERSION_CREATED)
			return true;
		next = source->new.next;
		CHECK_FOR_INTERRUPTS();
	}
	return false;
}

/* --- rows --- */

/*
 * Appends a table header (see bytes.h), which must precede the table's rows in each segment.  If
 * the table is to be emptied, only the first of its headers says so.
 */
static void
send_table_header(Source *source)
{
	StringInfo	out = &source->output->stream->data;

	if (source->settings != NULL)
	{
		pq_sendint8(out, RAFT_TABLE_SETTINGS);
		raft_send_string(out, source->settings);
	}
	pq_sendint8(out, !source->is_emptied || source->has_rows ? RAFT_TABLE :
				source->writes->is_frozen ? RAFT_TABLE_REWRITTEN : RAFT_TABLE_EMPTIED);
	appendBinaryStringInfo(out, source->layout->header.data, source->layout->header.len);
}

/*
 * Prepares for appending a row of the write set, and returns the buffer to append it to.  Begins a
 * new segment if the current one is full, and sends a table header if one is needed.  Each segment
 * gets at least one row, however large the header is.
 *
 * "written" is the TID of the row's new version, or NULL if it has none.  If the table's indexes
 * depend on settings, and that version was written with other values of them than the previous
 * row, a table header with the new values is sent.
 */
static StringInfo
begin_row(Source *source, ItemPointer written)
{
	RaftOutput *output = source->output;
	const char *settings = source->settings == NULL || written == NULL ? NULL :
		raft_capture_settings(source->table, written);
	bool		differs = settings != NULL && strcmp(settings, source->settings) != 0;
	bool		ends_segment = source->has_rows && raft_output_is_full(output);

	if (differs)
		source->settings = settings;
	if (ends_segment)
	{
		if (!differs)
			pq_sendint8(&output->stream->data, RAFT_TABLE_CONTINUED);
		raft_output_end_segment(output);
		raft_output_begin_segment(output);
	}
	if (differs || ends_segment || !source->has_rows)
		send_table_header(source);
	source->has_rows = true;
	return &output->stream->data;
}

/* Extracts the columns of a version's tuple into its arrays "values" and "nulls". */
static void
deform_version(Source *source, Version *version)
{
	heap_deform_tuple(&version->tuple, RelationGetDescr(source->table), version->values,
					  version->nulls);
}

/* Returns true if a column is null in both versions, or has the same stored bytes in both. */
static bool
is_same(Form_pg_attribute column, const Version *old, const Version *new)
{
	int			i = column->attnum - 1;

	if (old->nulls[i] || new->nulls[i])
		return old->nulls[i] && new->nulls[i];
	return datumIsEqual(old->values[i], new->values[i], column->attbyval, column->attlen);
}

/*
 * Compares source->old with source->new, fills in source->same, and returns which kind of columns have
 * changed.  Stored bytes are compared, so equal values that are stored differently are considered changed.
 */
static UpdateKind
compare_versions(Source *source)
{
	TupleDesc	descriptor = RelationGetDescr(source->table);
	UpdateKind	kind = UPDATES_NOTHING;

	for (int i = 0; i < descriptor->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(descriptor, i);

		/* Ignore columns that are not sent: an update sets a dropped column to null. */
		source->same[i] = !raft_column_is_sent(column) ||
			is_same(column, &source->old, &source->new);
		if (source->same[i] || kind == UPDATES_UNIQUE)
			continue;
		/* Column number 0 in layout->unique means that a unique index depends on the whole row. */
		kind = bms_is_member(i + 1, source->layout->unique) ||
			bms_is_member(0, source->layout->unique) ? UPDATES_UNIQUE : UPDATES_OTHER;
	}
	return kind;
}

/*
 * Adds the pages that other nodes read to find source->old, in a table without a unique key, to the
 * transaction's cost for back pressure.  They need at most one scan for a net effect (search.c), and
 * a few for events.  We look only at the 1st, 2nd, 4th, 8th row and so on, each of which stands for
 * the rows since the previous one.
 */
static void
count_search(Source *source)
{
	int64		n = ++source->n_searches;
	int64		scans = source->writes->as_net_effect ? 1 : Max(source->writes->n_searches, 1);
	int64		rest;
	int64		cost;

	if (source->pages == 0)
		source->pages = RelationGetNumberOfBlocks(source->table);
	rest = scans * source->pages - source->searched;
	if ((n & (n - 1)) != 0 || source->pages < raft_threshold(RAFT_SCAN_PAGES) || rest <= 0)
		return;
	cost = raft_search_cost(source->table, source->layout->search_index, source->layout->key,
							&source->old.tuple, source->pages);
	if (!raft_reaches(cost, RAFT_SCAN_PAGES))
		return;
	cost = Min(cost * (n - n / 2), rest);
	source->searched += cost;
	raft_pressure_count_scan(source->table->rd_id, cost);
}

/* Returns true if a replaced row is to leave the value of column i to its digest. */
static bool
is_left_to_digest(const Source *source, int i)
{
	return bms_is_member(i + 1, source->layout->digestible) && source->same[i] &&
		!source->old.nulls[i] &&
		raft_reaches(toast_datum_size(source->old.values[i]), KEPT_BYTES) &&
		raft_has_version_1_1() &&	/* until then, a member may run 1.0 */
		raft_key_digest_lock_types(source->layout->codecs[i]);
}

/* Passes the values of type oid that a row brings or removes to raft_role_oids_note(). */
static void
note_role_oids(const Source *source, RaftRowOperation operation, const Version *version)
{
	TupleDesc	descriptor = RelationGetDescr(source->table);
	bool		is_removed = version == &source->old;
	bool		has_old = operation == RAFT_ROW_UPDATED || operation == RAFT_ROW_SUCCESSOR;

	if (is_removed && (operation == RAFT_ROW_REPLACED ||
					   raft_is_current_xid(HeapTupleHeaderGetRawXmin(version->tuple.t_data))))
		return;
	for (int i = 0; i < descriptor->natts; i++)
	{
		if (raft_column_is_sent(TupleDescAttr(descriptor, i)) && !version->nulls[i] &&
			!(has_old && source->same[i]) && !bms_is_member(i + 1, source->copied_columns))
			raft_role_oids_note(raft_value_oids(source->layout->codecs[i], version->values[i]),
								source->root, is_removed);
	}
}

/*
 * Appends one row with the given operation, taking its values from "version".  RAFT_ROW_UPDATED,
 * RAFT_ROW_REPLACED and RAFT_ROW_SUCCESSOR omit unchanged values, so for these the caller must have
 * called compare_versions().  A RAFT_ROW_SUCCESSOR must directly follow the row with its old key,
 * so it never begins a new segment or table header.
 */
static void
send_row(Source *source, RaftRowOperation operation, Version *version)
{
	/*
	 * True if the change has a new version, even if we are now sending the old one.  Other nodes
	 * must compute the new version's index entries under the settings that were in effect when it
	 * was written.  Settings cannot be sent between the two halves of an update, so we send them
	 * before the old version already.
	 */
	bool		has_new = source->new.state == VERSION_CREATED;
	StringInfo	out = operation == RAFT_ROW_SUCCESSOR ? &source->output->stream->data :
		begin_row(source, has_new ? &source->new.tuple.t_self : NULL);
	TupleDesc	descriptor = RelationGetDescr(source->table);
	MemoryContext old_context = MemoryContextSwitchTo(source->row_context);
	int			begin = out->len;
	uint32		checksum = 0;
	RaftKeyDigest digest = {0};
	bool		has_digest = false;
	int			n_keys = 0;

	/*
	 * In a net effect, a table's insertions follow all its other rows.  The successor of a deleted
	 * row is inserted among the deletions, so it is allowed only if the table has no unique index.
	 */
	if (!raft_keeps_events())
	{
		raft_assert(operation == RAFT_ROW_INSERTED || source->previous != RAFT_ROW_INSERTED);
		raft_assert(operation != RAFT_ROW_SUCCESSOR || source->previous == RAFT_ROW_REPLACED ||
					source->layout->has_successors);
	}
	else if (operation != RAFT_ROW_COPIED && operation != RAFT_ROW_REPLACED)
		raft_padding_count_sent();
	source->previous = operation;
	if (!source->layout->has_unique_key && raft_has_checksum(operation))
		count_search(source);
	if (source->layout->has_oids)
		note_role_oids(source, operation, version);
	pq_sendint8(out, operation);
	for (int i = 0; i < descriptor->natts; i++)
	{
		bool		is_key = bms_is_member(i + 1, source->layout->key);

		if (!raft_column_is_sent(TupleDescAttr(descriptor, i)))
			continue;
		if (!is_key && raft_has_checksum(operation))
			checksum = raft_value_checksum(checksum, source->layout->codecs[i],
										   source->old.values[i], source->old.nulls[i]);
		if (!raft_has_value(operation, is_key))
			continue;
		if (operation == RAFT_ROW_REPLACED && is_left_to_digest(source, i))
		{
			raft_key_digest_add(&digest, source->layout->codecs[i], version->values[i], n_keys);
			has_digest = true;
			raft_mark_send(RAFT_MARK_UNCHANGED, out);
		}
		else if (raft_may_omit(operation, is_key) && source->same[i])
			raft_mark_send(RAFT_MARK_UNCHANGED, out);
		else if (version->nulls[i])
			raft_mark_send(RAFT_MARK_NULL, out);
		else
			raft_value_send(source->layout->codecs[i], version->values[i], out);
		n_keys += is_key;
	}
	if (raft_has_checksum(operation))
		pq_sendint32(out, checksum);
	if (has_digest)
	{
		pq_sendint32(out, digest.hash);
		pq_sendint32(out, digest.rough_hash);
		pq_sendbytes(out, (const char *) digest.sha256, sizeof(digest.sha256));
	}
	raft_pressure_count(RelationGetRelid(source->table), operation != RAFT_ROW_SUCCESSOR,
						out->len - begin);
	MemoryContextSwitchTo(old_context);
	MemoryContextReset(source->row_context);
}

/*
 * Returns true if a change of a unique column is to be sent as a RAFT_ROW_REPLACED row, so that other
 * nodes keep the row's large values where they are.  Call this after compare_versions().
 *
 * The new version may then collide with a row that is changed later, even in its key.  The applier
 * tolerates that until the table's rows end (raft_inserter_recheck(), raft_search_skip_new_rows()), so no
 * table header with other settings may come between.
 */
static bool
keeps_large_values(Source *source)
{
	TupleDesc	descriptor = RelationGetDescr(source->table);
	const RaftLayout *layout = source->layout;
	bool		may_collide = bms_is_member(0, layout->constrained);
	Size		size = 0;

	if (source->writes->settings_vary)
		return false;
	for (int i = 0; i < descriptor->natts; i++)
	{
		if (source->same[i] && !source->new.nulls[i] && TupleDescAttr(descriptor, i)->attlen == -1)
			size += toast_datum_size(source->new.values[i]);
		may_collide |= !source->same[i] && bms_is_member(i + 1, layout->constrained);
	}
	if (!raft_reaches(size, KEPT_BYTES))
		return false;
	if (!raft_keeps_events())
		return true;

	/*
	 * The consumer of a follower's logical slot would tolerate no collision.  And among events,
	 * followers search for each replaced row by itself, which must not cost more than the values.
	 */
	return !may_collide && raft_has_version_1_1() &&
		raft_search_cost(source->table, layout->search_index, layout->key,
						 &source->old.tuple,
						 RelationGetNumberOfBlocks(source->table)) <= size / KEPT_BYTES;
}

/*
 * Sends the change from source->old to source->new.  Nothing is sent if they are equal.  If a column has
 * changed that belongs to a unique or exclusion index, or to the key by which other nodes find the row, we
 * send a deletion or a replaced row, and otherwise an update.  The new version follows a replaced row at
 * once, as a RAFT_ROW_SUCCESSOR.  It also follows a deletion at once, if the table has no unique index and
 * the segment has room.
 *
 * Returns false if the new version remains to be sent as an insertion.
 */
static bool
send_update(Source *source)
{
	UpdateKind	kind = compare_versions(source);

	if (kind == UPDATES_OTHER)
		send_row(source, RAFT_ROW_UPDATED, &source->new);
	if (kind != UPDATES_UNIQUE)
		return true;
	send_row(source, keeps_large_values(source) ? RAFT_ROW_REPLACED : RAFT_ROW_DELETED, &source->old);
	if (source->previous == RAFT_ROW_DELETED &&
		(!source->layout->has_successors || raft_output_is_full(source->output)))
		return false;			/* send_new() will insert the new version */
	send_row(source, RAFT_ROW_SUCCESSOR, &source->new);
	return true;
}

/*
 * Sends a deletion or an update for each preexisting row that the transaction has changed; a row
 * that ends up with its old values is skipped.  New versions that need no separate insertion are
 * removed from source->unsent.
 */
static void
send_old(Source *source)
{
	RaftTidCursor cursor = {0};
	ItemPointerData tid;

	while (raft_tids_next(&source->writes->old, &cursor, &tid))
	{
		CHECK_FOR_INTERRUPTS();
		read_version(source, &tid, &source->old);
		if (source->old.state != VERSION_DELETED)
			continue;
		if (source->is_partial &&
			raft_is_current_xid(HeapTupleHeaderGetRawXmin(source->old.tuple.t_data)))
			source->output->has_own_old = true;
		deform_version(source, &source->old);
		if (!find_successor(source))
		{
			send_row(source, RAFT_ROW_DELETED, &source->old);
			continue;
		}
		deform_version(source, &source->new);
		if (send_update(source))
			raft_tids_remove(&source->unsent, &source->new.tuple.t_self);
	}
}

/* Sends an insertion for each live new version that send_old() has not sent already. */
static void
send_new(Source *source)
{
	RaftTidCursor cursor = {0};
	ItemPointerData tid;

	while (raft_tids_next(&source->unsent, &cursor, &tid))
	{
		CHECK_FOR_INTERRUPTS();
		read_version(source, &tid, &source->new);
		if (source->new.state != VERSION_CREATED)
			continue;
		deform_version(source, &source->new);
		send_row(source, RAFT_ROW_INSERTED, &source->new);
	}
}

/*
 * Returns the operation with which to send the rows of a table that is sent as a whole, so that
 * logical decoding on other nodes shows what it shows on the leader: RAFT_ROW_INSERTED for a new
 * table, and RAFT_ROW_COPIED, which logical decoding does not show, for a rewritten table or
 * materialized view.  Unless wal_level is "logical", the result is always RAFT_ROW_INSERTED.
 *
 * If the transaction has also changed rows of a rewritten table, we cannot tell which.  In that
 * case this sends a TRUNCATE record and returns RAFT_ROW_INSERTED, so that consumers replace all
 * rows.
 */
static RaftRowOperation
choose_full_copy_operation(Source *source)
{
	Relation	table = source->table;

	if (!raft_keeps_events() || table->rd_createSubid != InvalidSubTransactionId)
		return RAFT_ROW_INSERTED;
	if (table->rd_rel->relkind == RELKIND_MATVIEW || !raft_relation_is_written(table->rd_id))
		return RAFT_ROW_COPIED;
	raft_output_logical_record(source->output,
							   &(RaftLogicalRecord) {.tables = list_make1_oid(table->rd_id)});
	return RAFT_ROW_INSERTED;
}

/*
 * Sends all rows of the table, as the latest MVCC snapshot sees them, including this transaction's
 * writes.
 */
static void
send_all(Source *source)
{
	RaftRowOperation operation = choose_full_copy_operation(source);
	Snapshot	snapshot;
	TableScanDesc scan;
	HeapTuple	tuple;

	CommandCounterIncrement();
	if (source->layout->has_oids && source->writes->is_rewritten &&
		!raft_relation_is_written(RelationGetRelid(source->table)))
	{
		for (int i = 1; i <= RelationGetNumberOfAttributes(source->table); i++)
		{
			if (!raft_column_is_changed(RelationGetRelid(source->table), (AttrNumber) i, false))
				source->copied_columns = bms_add_member(source->copied_columns, i);
		}
	}
	snapshot = RegisterSnapshot(GetLatestSnapshot());
	scan = raft_beginscan(source->table, snapshot);
	while ((tuple = heap_getnext(scan, ForwardScanDirection)) != NULL)
	{
		CHECK_FOR_INTERRUPTS();
		source->new.tuple = *tuple;
		source->new.state = VERSION_CREATED;
		deform_version(source, &source->new);
		send_row(source, operation, &source->new);
	}
	table_endscan(scan);
	UnregisterSnapshot(snapshot);
}

/* --- events --- */

/*
 * Reads and deforms the old or new row version of an event, whether or not it is still live.
 * Returns false if the TID is invalid, which means that the event has no such version.
 */
static bool
read_event_version(Source *source, ItemPointerData tid, Version *version)
{
	version->state = VERSION_OTHER;
	if (!ItemPointerIsValid(&tid))
		return false;
	version->tuple.t_data = NULL;
	read_version(source, &tid, version);
	raft_assert(version->tuple.t_data != NULL);
	version->state = VERSION_CREATED;	/* it was live at the time of the event */
	deform_version(source, version);
	return true;
}

/*
 * Sends one insertion, update or deletion.  The event of a TRUNCATE has neither an old nor a new
 * version, and sends nothing here.
 */
static void
send_event(Source *source, const RaftRowEvent *event)
{
	bool		has_old = read_event_version(source, event->old, &source->old);
	bool		has_new = read_event_version(source, event->new, &source->new);

	raft_assert(raft_is_current_xid(event->xid));
	if (has_old && has_new)
		(void) compare_versions(source);
	if (has_old)
		send_row(source, has_new ? RAFT_ROW_REPLACED : RAFT_ROW_DELETED, &source->old);
	if (has_new)
		send_row(source, has_old ? RAFT_ROW_SUCCESSOR : RAFT_ROW_INSERTED, &source->new);
}

/* --- tables --- */

/*
 * Initializes *source for encoding one file of a table.  If only_captured is true, or the
 * transaction has given the table a new file, row versions whose TIDs are not in "writes" are
 * treated as another transaction's work.
 *
 * If the rows can contain role OIDs, which are sent as names, this prevents roles from being renamed or
 * dropped until the transaction ends.
 */
static void
begin_source(Source *source, Relation table, const RaftTableWrites *writes, RaftOutput *output,
			 bool only_captured)
{
	int			n = RelationGetNumberOfAttributes(table);

	memset(source, 0, sizeof(Source));
	source->table = table;
	source->writes = writes;
	source->output = output;
	source->layout = raft_layout_of(table);
	if (source->layout->has_oid_aliases)
		raft_output_roles_position(output);
	if (source->layout->has_oids)
		source->root = llast_oid(lcons_oid(table->rd_id, table->rd_rel->relispartition ?
										   get_partition_ancestors(table->rd_id) : NIL));
	if (source->layout->needs_settings)
		source->settings = raft_index_settings_get(&source->layout->needs);
	source->is_emptied = raft_is_current_xid(writes->truncated);
	source->is_new = table->rd_createSubid != InvalidSubTransactionId || raft_has_new_file(table);
	source->is_partial = only_captured || raft_has_new_file(table);
	if (writes->old.n > 0)
	{
		source->same = palloc(n * sizeof(bool));
		source->old.values = palloc(n * sizeof(Datum));
		source->old.nulls = palloc(n * sizeof(bool));
	}
	source->new.values = palloc(n * sizeof(Datum));
	source->new.nulls = palloc(n * sizeof(bool));
	source->row_context = raft_context_create("raft_pg row");
}

/* Releases the buffer pins and the memory context of a Source. */
static void
end_source(Source *source)
{
	if (BufferIsValid(source->old.buffer))
		ReleaseBuffer(source->old.buffer);
	if (BufferIsValid(source->new.buffer))
		ReleaseBuffer(source->new.buffer);
	MemoryContextDelete(source->row_context);
}

/*
 * Encodes the transaction's net effect on one file of a table, or all rows if
 * raft_writeset_replace() has asked for that.  In a net effect, row versions whose TIDs are not in
 * "writes" are treated as another transaction's work if only_captured is true, or if the
 * transaction has given the table a new file.
 */
static void
encode_table(Relation table, RaftTableWrites *writes, RaftOutput *output, bool only_captured)
{
	Source		source;

	begin_source(&source, table, writes, output, only_captured);
	if (raft_is_current_xid(writes->replaced))
		send_all(&source);
	else
	{
		raft_tids_sort(&writes->old);
		raft_tids_sort(&writes->new);
		source.unsent = writes->old.n > 0 ? raft_tids_copy(&writes->new) : writes->new;
		send_old(&source);
		send_new(&source);
	}

	/*
	 * The transaction is divergent, because our own WAL has each single change, even of rows that
	 * are gone again.
	 */
	if (raft_keeps_events() && (source.has_rows || writes->as_net_effect || raft_is_current_xid(writes->replaced)) &&
		raft_count_decoded_rows(RelationGetRelid(table)) > 0)
		raft_divergence_mark();
	if (!source.has_rows && source.is_emptied)
		send_table_header(&source);
	end_source(&source);
}

void
raft_encode_rest(Relation table, RaftTableWrites *writes, RaftOutput *output)
{
	RaftTableWrites rest = *writes;

	rest.old = raft_tids_since(&writes->old);
	rest.new = raft_tids_since(&writes->new);
	if (writes->is_streamed)
		rest.truncated = InvalidTransactionId;
	writes->is_streamed = true;
	encode_table(table, &rest, output, true);
}

void
raft_encode_net_effect(Relation table, RaftTableWrites *writes, RaftOutput *output)
{
	if (output->type == RAFT_SEGMENT_STREAMED || (writes->is_streamed && raft_capture_can_stream()))
		raft_encode_rest(table, writes, output);
	else
		encode_table(table, writes, output, false);
}

void
raft_encode_stage(Relation table, const RaftStage *stage, RaftOutput *output)
{
	RaftTableWrites part = *stage->writes;
	const RaftStage *next = stage->next;

	part.old = raft_tids_between(&part.old, stage->first_old, next ? next->first_old : part.old.n);
	part.new = raft_tids_between(&part.new, stage->first_new, next ? next->first_new : part.new.n);
	if (!stage->is_first)
		part.truncated = InvalidTransactionId;
	encode_table(table, &part, output, true);
}

void
raft_encode_events(Relation table, const RaftRowEvent *events, int64 n, RaftOutput *output)
{
	RaftTableWrites *writes = events->writes;
	Source		source;

	if (writes->is_sent ? writes->as_net_effect : !raft_events_are_sent(table, writes))
	{
		/* An index's function may need any rows that precede the table's last event. */
		if (writes->calls_functions && !raft_is_current_xid(writes->replaced) ?
			&events[n - 1] == writes->last_event : !writes->is_sent)
			raft_encode_net_effect(table, writes, output);
		return;
	}
	begin_source(&source, table, writes, output, false);
	source.is_emptied &= !writes->is_sent && !writes->is_streamed;
	for (int64 i = 0; i < n; i++)
	{
		CHECK_FOR_INTERRUPTS();
		send_event(&source, &events[i]);
	}
	if (!source.has_rows)
		send_table_header(&source);
	end_source(&source);
}
