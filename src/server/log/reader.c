/*-------------------------------------------------------------------------
 *
 * reader.c
 *	  Reads the log from any process: from the ring in shared memory if it contains the entries,
 *	  otherwise from the pages.
 *
 * The writer never waits for a reader.  So a reader gets the positions, copies the data, and checks
 * the positions again.  If the tail was truncated in between, it starts over.  If the entries were dropped, they
 * are gone.  We report damage only if neither explains what was read.
 *
 * Without the group's shared memory (the library is not preloaded, the group is not running, or
 * this is a physical standby), the positions come from block 0.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "miscadmin.h"

#include "server/log/reader.h"

/*
 * Remembers the byte position of one record that a reader has found in the pages.  A later read
 * that starts at this index, such as the next batch for a slow peer, need not search the pages.
 */
typedef struct ReadHint
{
	/*
	 * True if "generation" was taken from shared memory, false if from block 0.  The two sources
	 * count differently, so a hint is used only with a view from the same source.
	 */
	bool		shared;
	uint64		generation;
	RaftIndex	index;			/* index of the record at "pos"; 0 = hint is unused */
	uint64		pos;
} ReadHint;

#define N_HINTS		RAFT_MAX_MEMBERS

/* Maximum read-ahead from the pages, so that a large max_bytes causes no needless copying. */
#define READ_AHEAD_BYTES	RAFT_MAX_BATCH_BYTES

/*
 * Limit in bytes for a batch of raft_log_batch_end() whose entries are no longer in shared memory.
 * The function must read such entries to learn their size, and this limits the memory for that.  A
 * single entry may be larger.
 */
#define MAX_MEASURED_BYTES	(1024 * 1024)

/*
 * Bytes of records that one call of raft_log_visit() reads at most, unless one record is larger.
 */
#define VISIT_BYTES			(1024 * 1024)

struct RaftLogReader
{
	RaftLogShared *shared;		/* the log's shared memory; NULL = read only the pages */
	RaftRelFile file;

	/* buffer into which raft_log_batch_end() reads records to learn their size */
	StringInfoData scratch;
	ReadHint	hints[N_HINTS];
	int			next_hint;
};

RaftLogReader *
raft_log_reader_create(RaftLogShared *shared, RaftRelFile file)
{
	RaftLogReader *reader = palloc0(sizeof(RaftLogReader));

	reader->shared = shared;
	reader->file = file;
	initStringInfo(&reader->scratch);
	return reader;
}

void
raft_log_reader_free(RaftLogReader *reader)
{
	pfree(reader->scratch.data);
	pfree(reader);
}

/* --- the positions --- */

const char *
raft_log_describe(RaftDecodeResult result)
{
	switch (result)
	{
		case RAFT_DECODE_OK:
			return "Another entry is in its place.";
		case RAFT_DECODE_CHECKSUM:
			return "Its checksum is wrong.";
		case RAFT_DECODE_LENGTH:
		case RAFT_DECODE_SHORT:
			return "Its length is invalid.";
		default:
			return "One of its fields is invalid.";
	}
}

void
raft_log_report_damage(RaftIndex index, const char *detail)
{
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("the Raft log is damaged at entry %llu", (unsigned long long) index),
			 detail ? errdetail_internal("%s", detail) : 0,
			 errhint("Without its log this server must not be started as the same node again; raft_leave() frees it for another group.")));
}

void
raft_log_check_meta(RaftMetaResult result, const RaftLogMeta *meta)
{
	switch (result)
	{
		case RAFT_META_OK:
		case RAFT_META_EMPTY:
			return;
		case RAFT_META_FORMAT:
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("the Raft log was written by an incompatible version of raft_pg"),
					 errdetail("The log has format %u with %u bytes per page, the library reads format %u with %u.",
							   meta->format, meta->page_payload,
							   RAFT_LOG_FORMAT, (unsigned int) RAFT_PAGE_PAYLOAD)));
			break;
		case RAFT_META_DAMAGED:
			ereport(ERROR,
					(errcode(ERRCODE_DATA_CORRUPTED),
					 errmsg("the Raft log is damaged in block 0"),
					 errhint("Without its log this server must not be started as the same node again; raft_leave() frees it for another group.")));
			break;
	}
}

/*
 * Fills *view with the log's current bounds, from shared memory if possible, else from block 0.
 * Returns false if there is no log yet.
 */
static bool
get_view(RaftLogReader *reader, RaftLogView *view)
{
	RaftLogMeta meta;
	RaftMetaResult result;

	if (reader->shared != NULL && raft_ring_view(reader->shared, reader->file, view))
		return true;

	result = raft_pages_read_meta(reader->file, &meta);
	raft_log_check_meta(result, &meta);
	if (result == RAFT_META_EMPTY)
		return false;
	view->shared = false;
	view->generation = meta.truncations;
	view->map = meta.map;
	view->first_index = meta.first_index;
	view->first_pos = meta.first_pos;
	view->last_index = meta.last_index;
	view->tail = meta.tail;
	return true;
}

/*
 * Returns true if records from "index" on that were read using *view can be trusted.  Returns
 * false if, since the view was taken, the end of the log was truncated, the map of its pages has
 * changed in shared memory, or the entry at "index" was dropped.
 */
static bool
view_holds(RaftLogReader *reader, const RaftLogView *view, RaftIndex index)
{
	RaftLogView now;

	return get_view(reader, &now) &&
		now.shared == view->shared &&
		now.generation == view->generation &&
		now.first_index <= index;
}

/* --- reading pages --- */

static bool
find_hint(RaftLogReader *reader, const RaftLogView *view, RaftIndex index, uint64 *pos)
{
	for (int i = 0; i < N_HINTS; i++)
	{
		ReadHint   *hint = &reader->hints[i];

		if (hint->index == index && hint->shared == view->shared &&
			hint->generation == view->generation)
		{
			*pos = hint->pos;
			return true;
		}
	}
	return false;
}

static void
keep_hint(RaftLogReader *reader, const RaftLogView *view, RaftIndex index, uint64 pos)
{
	ReadHint   *hint;
	uint64		known;

	if (find_hint(reader, view, index, &known))
		return;
	hint = &reader->hints[reader->next_hint];
	reader->next_hint = (reader->next_hint + 1) % N_HINTS;
	hint->shared = view->shared;
	hint->generation = view->generation;
	hint->index = index;
	hint->pos = pos;
}

/*
 * Sets *pos to the byte position of the record with this index.  Tries shared memory, then the
 * positions that the reader has cached, and then searches the pages.  Returns false if not found.
 */
static bool
locate_record(RaftLogReader *reader, const RaftLogView *view, RaftIndex index, uint64 *pos)
{
	RaftIndex	config_index;

	if (view->shared && raft_ring_position(reader->shared, index, pos))
		return true;
	return find_hint(reader, view, index, pos) ||
		raft_pages_locate(reader->file, &view->map, view->first_pos, view->tail, index, pos,
						  &config_index);
}

/*
 * Makes sure that "want" bytes of the log, from position "pos" on, have been copied to the space
 * after out->len. *have is the number of bytes that are there already, and is updated.  When it
 * reads pages, it reads ahead, up to a total of "limit" bytes.  Returns false if the log or its
 * pages do not contain the bytes.
 */
static bool
copy_more(RaftLogReader *reader, const RaftLogView *view, uint64 pos,
		  StringInfo out, Size *have, Size want, Size limit)
{
	if (want <= *have)
		return true;
	if (want > view->tail - pos)
		return false;
	want = Max(want, Min(*have + READ_AHEAD_BYTES, limit));
	enlargeStringInfo(out, want);
	if (!raft_pages_copy(reader->file, &view->map, pos + *have, want - *have,
						 out->data + out->len + *have, NULL))
		return false;
	*have = want;
	return true;
}

/*
 * Appends to "out" the records from "first" up to at most "last", read from the pages: at least
 * one, and otherwise at most max_bytes.  Returns the last index appended.  Returns 0 if the pages
 * do not contain what *view says; *detail may then be set to the reason.
 */
static RaftIndex
read_pages(RaftLogReader *reader, const RaftLogView *view, RaftIndex first,
		   RaftIndex last, Size max_bytes, StringInfo out, const char **detail)
{
	uint64		pos;
	Size		limit;
	Size		have = 0;		/* bytes copied to out, not yet included in its len */

	/* Of the bytes copied to "out", how many are complete records that have been checked. */
	Size		used = 0;
	RaftIndex	next;

	if (!locate_record(reader, view, first, &pos) || pos >= view->tail)
		return 0;
	limit = first == last ? 0 : Min(max_bytes, view->tail - pos);

	for (next = first; next <= last; next++)
	{
		RaftDecodeResult result;
		RaftIndex	index;
		RaftEntry	entry;
		uint32		length;

		if (next > first && used + RAFT_RECORD_HEADER > limit)
			break;
		if (!copy_more(reader, view, pos, out, &have, used + RAFT_RECORD_HEADER, limit))
			return 0;
		length = raft_record_length((uint8 *) out->data + out->len + used);
		if (next > first && used + (Size) length > limit)
			break;
		if (!copy_more(reader, view, pos, out, &have, used + (Size) length, limit))
			return 0;

		result = raft_record_decode((uint8 *) out->data + out->len + used, have - used,
									Min(view->tail - pos, MaxAllocSize), &index, &entry, &length);
		if (result != RAFT_DECODE_OK || index != next)
		{
			*detail = raft_log_describe(result);
			if (next > first)
				/* Return the good records; the next read reports the damaged one. */
				break;
			return 0;
		}
		used += length;
	}

	out->len += used;
	keep_hint(reader, view, first, pos);
	keep_hint(reader, view, next, pos + used);
	return next - 1;
}

/*
 * Returns the lock that a reader holds to prevent a truncation of the log's file.  Returns NULL if the reader has
 * no shared memory, or runs in the node worker, which needs no lock.
 */
static LWLock *
truncation_lock(RaftLogReader *reader)
{
	RaftLogFile *file = reader->shared == NULL ? NULL : raft_ring_file(reader->shared);

	return file == NULL || file->writer_pid == MyProcPid ? NULL : &file->lock;
}

/* --- the interface --- */

RaftIndex
raft_log_read(RaftLogReader *reader, RaftIndex first, RaftIndex last,
			  Size max_bytes, StringInfo out)
{
	ResourceOwner saved = raft_pages_begin();
	LWLock	   *lock = truncation_lock(reader);
	int			len_before = out->len;
	RaftIndex	end = 0;

	for (;;)
	{
		RaftLogView view;
		Size		bytes;
		const char *detail = NULL;

		out->len = len_before;
		if (!get_view(reader, &view) ||
			first < view.first_index || first > Min(last, view.last_index))
			break;

		if (view.shared)
		{
			end = raft_ring_read(reader->shared, first, Min(last, view.last_index),
								 max_bytes, &bytes, out);
			if (end != 0 && raft_ring_unchanged(reader->shared, &view))
				break;
			out->len = len_before;
			end = 0;
		}

		/*
		 * Take the lock that prevents a truncation of the file, and read the pages only if the
		 * view is still valid: while the view's first entry is in the log, the file has all blocks
		 * that the view refers to.
		 */
		if (lock != NULL)
			LWLockAcquire(lock, LW_SHARED);
		if (view_holds(reader, &view, view.first_index))
			end = read_pages(reader, &view, first, Min(last, view.last_index), max_bytes, out,
							 &detail);
		if (lock != NULL)
			LWLockRelease(lock);
		if (view_holds(reader, &view, end == 0 ? view.first_index : first))
		{
			if (end == 0)
				raft_log_report_damage(first, detail);
			break;
		}
		end = 0;
		CHECK_FOR_INTERRUPTS();
	}

	raft_pages_end(saved);
	return end;
}

bool
raft_log_read_entry(RaftLogReader *reader, RaftIndex index, StringInfo record, RaftEntry *entry)
{
	RaftDecodeResult result;
	RaftIndex	found;
	uint32		length;

	resetStringInfo(record);
	if (raft_log_read(reader, index, index, 0, record) != index)
		return false;
	result = raft_record_decode((uint8 *) record->data, record->len, record->len, &found, entry,
								&length);
	if (result != RAFT_DECODE_OK || found != index)
		raft_log_report_damage(index, raft_log_describe(result));
	return true;
}

bool
raft_log_may_have_xids(RaftRelFile file, RaftTerm term)
{
	ResourceOwner saved = raft_pages_begin();
	RaftLogMeta meta;
	RaftMetaResult result = raft_pages_read_meta(file, &meta);

	raft_pages_end(saved);
	raft_log_check_meta(result, &meta);
	return result == RAFT_META_OK && meta.xid_term >= Max(term, 1);
}

RaftIndex
raft_log_visit(RaftLogReader *reader, RaftIndex first, RaftIndex last, uint8 kind,
			   void (*visit) (void *arg, RaftIndex index, const RaftEntry *entry), void *arg)
{
	StringInfoData records;
	RaftIndex	end;
	const uint8 *record;

	initStringInfo(&records);
	end = raft_log_read(reader, first, last, VISIT_BYTES, &records);
	record = (const uint8 *) records.data;
	for (RaftIndex index = first; index <= end; index++)
	{
		uint32		length = raft_record_length(record);

		if (raft_record_kind(record) == kind ||
			(kind == RAFT_ENTRY_TRANSACTION && raft_is_transaction(raft_record_kind(record))))
		{
			RaftIndex	found;
			RaftEntry	entry;
			RaftDecodeResult result =
				raft_record_decode(record, length, length, &found, &entry, &length);

			if (result != RAFT_DECODE_OK)
				raft_log_report_damage(index, raft_log_describe(result));
			visit(arg, index, &entry);
		}
		record += length;
	}
	pfree(records.data);
	return end;
}

RaftIndex
raft_log_batch_end(void *arg, RaftIndex first, RaftIndex last, uint32_t max_bytes, uint32_t *bytes)
{
	RaftLogReader *reader = (RaftLogReader *) arg;
	RaftLogView view;
	RaftIndex	end;
	Size		size;

	if (reader->shared != NULL && raft_ring_view(reader->shared, reader->file, &view) &&
		view.first_index <= first && first <= Min(last, view.last_index))
	{
		end = raft_ring_read(reader->shared, first, Min(last, view.last_index),
							 max_bytes, &size, NULL);
		if (end != 0 && raft_ring_unchanged(reader->shared, &view))
		{
			*bytes = (uint32_t) size;
			return end;
		}
	}

	resetStringInfo(&reader->scratch);
	end = raft_log_read(reader, first, last, Min(max_bytes, MAX_MEASURED_BYTES), &reader->scratch);
	*bytes = (uint32_t) reader->scratch.len;
	return end;
}

void
raft_log_reader_range(RaftLogReader *reader, RaftIndex *first, RaftIndex *last,
					  BlockNumber *n_pages)
{
	ResourceOwner saved = raft_pages_begin();
	RaftLogView view;
	bool		exists = get_view(reader, &view);

	raft_pages_end(saved);
	*first = exists ? view.first_index : 1;
	*last = exists ? view.last_index : 0;
	if (n_pages != NULL)
		*n_pages = exists ? raft_page_of(view.tail) - raft_page_of(view.first_pos) + 1 : 0;
}

uint64
raft_log_bytes_from(RaftLogShared *shared, RaftRelFile file, RaftIndex index)
{
	RaftLogReader *reader = raft_log_reader_create(shared, file);
	RaftLogView view;
	uint64		pos;
	bool		found = get_view(reader, &view) && index >= view.first_index &&
		index <= view.last_index && locate_record(reader, &view, index, &pos);

	raft_log_reader_free(reader);
	return found ? view.tail - pos : 0;
}

double
raft_log_estimate_bytes(RaftLogShared *shared, RaftRelFile file, RaftIndex first, RaftIndex last)
{
	RaftLogView view;
	double		average = RAFT_RECORD_HEADER;
	uint64		start;
	uint64		end;

	if (first > last)
		return 0;
	if (!raft_ring_view(shared, file, &view) || view.first_index > view.last_index)
		return average * (last + 1 - first);
	average = (double) (view.tail - view.first_pos) / (view.last_index + 1 - view.first_index);
	if (first < view.first_index || first > view.last_index || !raft_ring_position(shared, first, &start) ||
		!raft_ring_position(shared, Min(last, view.last_index) + 1, &end) || !raft_ring_unchanged(shared, &view))
		return average * (last + 1 - first);
	return (end - start) + average * (last - Min(last, view.last_index));
}

uint64
raft_log_position(RaftLogReader *reader, RaftIndex index)
{
	RaftLogView view;
	uint64		pos;

	if (!get_view(reader, &view) || index < view.first_index || index > view.last_index + 1)
		elog(ERROR, "entry %llu is not in the Raft log", (unsigned long long) index);
	if (index == view.last_index + 1)
		return view.tail;
	if (!locate_record(reader, &view, index, &pos))
		raft_log_report_damage(index, NULL);
	return pos;
}

RaftIndex
raft_log_config_index(RaftLogReader *reader, RaftIndex index)
{
	LWLock	   *lock = truncation_lock(reader);
	RaftLogView view;
	RaftIndex	config_index;
	uint64		pos;
	bool		found;

	if (lock != NULL)
		LWLockAcquire(lock, LW_SHARED);
	found = get_view(reader, &view) && view.first_index <= index && index <= view.last_index &&
		raft_pages_locate(reader->file, &view.map, view.first_pos, view.tail, index, &pos,
						  &config_index);
	if (lock != NULL)
		LWLockRelease(lock);
	return found && view_holds(reader, &view, view.first_index) ? config_index : 0;
}

RaftIndex
raft_log_index_to_free(RaftLogReader *reader, uint64 bytes)
{
	ResourceOwner saved = raft_pages_begin();
	RaftLogView view;
	RaftIndex	next = 0;

	while (get_view(reader, &view))
	{
		/*
		 * Find the first page that can stay.  Space is freed in whole pages, so round "bytes" up.
		 */
		uint64		page_no = raft_page_of(view.first_pos) +
			(bytes + RAFT_PAGE_PAYLOAD - 1) / RAFT_PAGE_PAYLOAD;
		bool		found = true;

		next = view.last_index + 1;
		if (view.tail > view.first_pos && page_no <= raft_page_of(view.tail - 1))
			found = raft_pages_first_from(reader->file, &view.map, page_no, &next);
		if (view_holds(reader, &view, view.first_index))
		{
			if (!found)
				raft_log_report_damage(view.first_index, NULL);
			next = Max(Min(next, view.last_index + 1), view.first_index);
			break;
		}
		CHECK_FOR_INTERRUPTS();
	}
	raft_pages_end(saved);
	return next == 0 ? 0 : next - 1;
}

bool
raft_log_get_entry(RaftLogShared *shared, RaftRelFile file, RaftIndex index, RaftEntry *entry)
{
	RaftLogReader *reader = raft_log_reader_create(shared, file);
	bool		found = raft_log_read_entry(reader, index, makeStringInfo(), entry);

	raft_log_reader_free(reader);
	return found;
}
