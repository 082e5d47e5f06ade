/*-------------------------------------------------------------------------
 *
 * transaction.c
 *	  Applies the entries of replicated transactions: those of other nodes, and those of local
 *	  sessions that aborted after proposing them (orphans).
 *
 * An entry is a sequence of segments (writeset/segments.h), and this file passes each segment to
 * the module that understands it.
 *
 * An error is never recorded as the entry's result, since the transaction has succeeded on its own
 * node.  This node stops at the entry until the cause of the error is gone, a Raft snapshot takes
 * the node past the entry, or the group decides to skip it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/commit_ts.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "raft/wire/request.h"
#include "replication/apply/alignment.h"
#include "replication/apply/discard.h"
#include "replication/apply/kinds.h"
#include "replication/builtins/xid_segment.h"
#include "replication/builtins/xids.h"
#include "replication/catalog/entry.h"
#include "replication/catalog/refresh.h"
#include "replication/index_workers/index_workers.h"
#include "replication/indexes/creators.h"
#include "replication/order/applied_index.h"
#include "replication/order/pressure.h"
#include "replication/order/twophase_hooks.h"
#include "replication/roles/roles.h"
#include "replication/writeset/events.h"
#include "replication/writeset/large_objects.h"
#include "replication/writeset/padding.h"
#include "replication/writeset/prefetch.h"
#include "replication/writeset/sequences.h"
#include "server/tables/applied.h"
#include "server/tables/requests.h"
#include "server/tables/task_rows.h"
#include "util/assert.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/catcache.h"

/* After this many entries with DDL, forget_dropped_objects() empties the catalog caches. */
#define DDL_PER_CACHE_RESET		256

/*
 * Stores the tasks of a RAFT_SEGMENT_MAINTENANCE in raft.maintenance.  Each consists of its kind
 * (1 byte) and its object's OID (4 bytes).  Raises ERROR XX001 for an unknown kind.
 */
static void
store_tasks(const char *data, Size size)
{
	StringInfoData in = {.data = unconstify(char *, data),.len = (int) size,.maxlen = (int) size};

	while (in.cursor < in.len)
	{
		RaftTaskKind kind = pq_getmsgbyte(&in);

		if (kind >= RAFT_TASK_KINDS)
			raft_report_corrupted("an unknown kind of maintenance");
		raft_task_add(kind, pq_getmsgint(&in, sizeof(Oid)), NULL);
	}
}

/*
 * Counts an entry with DDL, and now and then empties the catalog caches.  SearchCatCacheMiss() keeps a
 * negative entry for each object that was looked for in vain, and nothing else removes those of dropped ones.
 */
static void
forget_dropped_objects(void)
{
	static uint64 n_entries = 0;

	if (raft_crosses(DDL_PER_CACHE_RESET, ++n_entries % raft_threshold(DDL_PER_CACHE_RESET) == 0))
		ResetCatalogCaches();
}

/*
 * Stores the transaction's raft_pg.request_id, which this segment carries, in raft.requests.
 * Returns false if that table already has an unexpired row for the id; the caller must then not
 * apply the entry.
 */
static bool
begin_request(const RaftSegment *segment, RaftIndex index, const RaftEntry *entry)
{
	RaftRequest request;

	if (segment->size != RAFT_REQUEST_HEAD)
		raft_report_damaged_entry(index, "It has no valid request id.");
	raft_requests_delete_expired(entry->clock, 1);
	return raft_request_begin((const uint8 *) segment->data, index, entry->clock, &request);
}

/* Returns true if this node proposed the entry, and is still the leader in the entry's term. */
static bool
is_of_current_leadership(const RaftEntry *entry)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	return raft_group_role(group) == RAFT_LEADER && raft_group_term(group) == entry->term &&
		entry->origin.node == group->node_id;
}

/* Returns true if the segment contains rows of a user table. */
static bool
is_rows(const RaftSegment *segment)
{
	return segment->type == RAFT_SEGMENT_WRITESET || segment->type == RAFT_SEGMENT_STREAMED;
}

bool
raft_segments_next(RaftBatchRun *run, RaftSegments *segments, RaftSegment *segment)
{
	RaftChunkHead end;

	if (segments->rows != NULL)
		pfree(segments->rows);
	segments->rows = NULL;
	while (segments->chunks == NULL || !raft_chunks_next_segment(segments->chunks, segment))
	{
		while (!raft_segment_next((const char *) segments->entry->data, segments->entry->size,
								  &segments->offset, segment))
		{
			if (segments->refill == NULL || !segments->refill(segments))
				return false;
		}
		if (segment->type != RAFT_SEGMENT_CHUNKS)
			return true;
		end = raft_segment_chunks(segment);
		raft_assert(run->begun != NULL ||
					(run->applied.oldest_chunk != 0 && run->applied.oldest_chunk <= end.first));
		if (run->begun != NULL && run->begun->loaded.first == end.first)
		{
			segments->chunks = run->begun;
			run->begun = NULL;
		}
		else
			segments->chunks = raft_chunks_begin_reading(end.first);
		segments->chunks->n_chunks = end.number;
		segments->chunks->await = NULL;
	}
	if (is_rows(segment) || segment->type == RAFT_SEGMENT_LARGE_OBJECTS ||
		segment->type == RAFT_SEGMENT_CATALOG || segment->type == RAFT_SEGMENT_ALIGNMENT ||
		segment->type == RAFT_SEGMENT_LOGICAL || segment->type == RAFT_SEGMENT_STEP)
		segments->rows = unconstify(char *, segment->data);
	return true;
}

void
raft_counter_apply(RaftBatchRun *run, const RaftEntry *entry, const RaftSegment *segment)
{
	if (segment->type == RAFT_SEGMENT_SEQUENCE)
		raft_sequence_apply(segment->data, segment->size, is_of_current_leadership(entry),
							run->targets.will_prepare, &run->targets.positions);
	else if (!is_of_current_leadership(entry))
		run->next_xid = Max(run->next_xid, raft_xids_decode(segment));
}

void
raft_segments_apply(RaftBatchRun *run, RaftSegments *segments, RaftIndex index)
{
	RaftTargets *targets = &run->targets;
	const RaftEntry *entry = segments->entry;
	RaftCatalogApply *catalogs = run->begun_catalogs;
	RaftAlignment *alignment = NULL;
	RaftSegment segment;

	while (raft_segments_next(run, segments, &segment))
	{
		if (raft_segment_is_two_phase(segment.type))
		{
			raft_twophase_hooks->apply(run, segments, &segment);
			return;
		}
		if (!is_rows(&segment) && !raft_segment_leaves_tables(segment.type))
		{
			raft_targets_close(targets);	/* this segment may alter the open tables */
			raft_index_workers_forbid();
		}
		switch ((RaftSegmentType) segment.type)
		{
			case RAFT_SEGMENT_REQUEST:
				if (!begin_request(&segment, index, entry))
					return;
				break;
			case RAFT_SEGMENT_CATALOG:
				raft_catalog_apply(&catalogs, segment.data, segment.size);
				break;
			case RAFT_SEGMENT_STEP:
				raft_catalog_apply_step(&catalogs, &segment, false);
				break;
			case RAFT_SEGMENT_REFRESH:
				raft_refresh_apply(segment.data, segment.size);
				break;
			case RAFT_SEGMENT_ALIGNMENT:
				raft_alignment_apply(&alignment, segment.data, segment.size);
				break;
			case RAFT_SEGMENT_ROLES:
			case RAFT_SEGMENT_PLACEHOLDER_ROLES:
				raft_roles_apply(raft_records_decode(segment.data, segment.size), index);
				break;
			case RAFT_SEGMENT_INDEX_SETTINGS:
				raft_creators_apply(segment.data, segment.size);
				break;
			case RAFT_SEGMENT_SEQUENCE:
			case RAFT_SEGMENT_NEXT_XID:
				raft_counter_apply(run, entry, &segment);
				break;
			case RAFT_SEGMENT_XID:
				raft_xid_segment_apply(&run->xids, &segment);
				break;
			case RAFT_SEGMENT_ORIGIN:
				run->events = RAFT_EVENTS_WITH_ORIGIN;
				if (track_commit_timestamp)
					run->origin = segment;
				break;
			case RAFT_SEGMENT_PADDING:
				run->padding = raft_padding_decode(&segment);
				break;
			case RAFT_SEGMENT_OLD_TABLES:
				break;
			case RAFT_SEGMENT_MAINTENANCE:
				store_tasks(segment.data, segment.size);
				break;
			case RAFT_SEGMENT_WRITESET:
			case RAFT_SEGMENT_STREAMED:
				targets->are_many = segments->chunks != NULL || segments->refill != NULL;
				targets->build_indexes = catalogs != NULL ? raft_catalog_build_early : NULL;
				targets->build_arg = catalogs;
				raft_prefetch_continue_at(targets->are_many || catalogs != NULL ? 0 : index,
										  segments->offset);
				raft_writeset_apply(targets, segment.data, segment.size);
				break;
			case RAFT_SEGMENT_LOGICAL:
				raft_logical_record_apply(&segment);
				break;
			case RAFT_SEGMENT_LARGE_OBJECTS:
				raft_large_objects_apply(segment.data, segment.size);
				break;
			default:
				ereport(ERROR,
						(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
						 errmsg("entry %llu contains a segment that this version of raft_pg does not support",
								(unsigned long long) index),
						 errhint("Update the raft_pg library on this server and restart it.")));
		}
		if (raft_segment_is_costed(segment.type))
			raft_pressure_measure(segment.type, 1, segment.size);
		run->has_defined |= segment.type == RAFT_SEGMENT_ROLES ||
			segment.type == RAFT_SEGMENT_REFRESH || segment.type == RAFT_SEGMENT_ALIGNMENT;
	}
	if (catalogs != NULL)
	{
		raft_targets_close(targets);
		run->has_defined |= raft_catalog_apply_end(catalogs);
		raft_pressure_measure(RAFT_SEGMENT_CATALOG, 0, 0);
	}
}

void
raft_transaction_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	RaftSegments segments = {.entry = &item->entry};

	if (item->xid != 0)
		raft_applied_index_check_aborted(index, item->xid);
	run->events = RAFT_EVENTS_AS_LOGGED;
	run->targets.emptied_later = raft_discard_emptied_after(index);

	/* Raise the stack limit: the leader's session may have had a higher max_stack_depth. */
	raft_stack_extend(true);
	if (item->skipped_by != 0)
		raft_skip_record(run, index, item);
	else
		raft_segments_apply(run, &segments, index);
	if (run->has_defined)
	{
		raft_defined_store(index);
		forget_dropped_objects();
	}
	if (segments.chunks != NULL)
		pfree(segments.chunks->records.data);
	raft_stack_extend(false);
}
