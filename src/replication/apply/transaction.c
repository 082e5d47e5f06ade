/*-------------------------------------------------------------------------
 *
 * transaction.c
 *	  Entries of kind RAFT_ENTRY_TRANSACTION: replicated transactions of other nodes, and orphans of
 *	  this one.
 *
 * An error never belongs to the entry, which has succeeded elsewhere.  So this node stops there
 * until the cause is gone, a snapshot takes it past the entry, or the group decides to skip it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_namespace.h"
#include "raft/wire/request.h"
#include "replication/apply/kinds.h"
#include "replication/apply/scope.h"
#include "replication/ddl/ddl.h"
#include "replication/writeset/replicated.h"
#include "replication/writeset/segments.h"
#include "replication/writeset/sequences.h"
#include "replication/writeset/writeset.h"
#include "server/catalog/own_rows.h"
#include "server/catalog/requests.h"
#include "utils/acl.h"
#include "utils/lsyscache.h"

/* A table is replicated from here on, or no longer. */
static void
define_table(const RaftSegment *segment)
{
	RangeVar   *named = raft_segment_table(segment);
	Oid			table = get_relname_relid(named->relname,
										  get_namespace_oid(named->schemaname, true));

	if (segment->type == RAFT_SEGMENT_END)
	{
		if (OidIsValid(table))
			raft_replicated_end(table);
		return;
	}
	if (!OidIsValid(table))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("table \"%s.%s\", which is replicated from here on, does not exist on this node",
						named->schemaname, named->relname),
				 errhint("Create it as on the other nodes.  This node then continues by itself.")));
	if (!raft_is_replicated(table))
		raft_replicated_begin(table);
}

/* The leader has found the table empty here, but rows may have been written since. */
static void
check_empty(const RaftSegment *segment, const RaftEntry *entry)
{
	RangeVar   *named = raft_segment_table(segment);
	RaftNodeRow self;

	/* the entry contains the rows of the node that has made it */
	if (raft_node_row_read(&self) && self.node_id != entry->origin.node &&
		raft_has_rows(RangeVarGetRelid(named, NoLock, true), ShareRowExclusiveLock))
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_OWN_ROWS),
				 errmsg("table \"%s.%s\", which is replicated from here on, has rows on this node",
						named->schemaname, named->relname),
				 errhint("Save the rows and delete them.  This node then continues by itself.")));
}

/* Later DDL in this schema needs it. */
static void
define_schema(const RaftSegment *segment)
{
	const char *name = segment->data;

	if (OidIsValid(get_namespace_oid(name, true)))
		return;
	(void) NamespaceCreate(name, get_role_oid(name + strlen(name) + 1, false), false);
	CommandCounterIncrement();
}

/* Returns false if the entry must have no effect, because its request has a result already. */
static bool
begin_request(const RaftSegment *segment, RaftIndex index, const RaftEntry *entry)
{
	RaftRequest request;

	if (segment->size != RAFT_REQUEST_HEAD)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("entry %llu of the log is damaged", (unsigned long long) index),
				 errdetail("It has no valid request id.")));
	return raft_request_begin((const uint8 *) segment->data, index, entry->clock, &request);
}

static void execute_chunks(RaftTargets *targets, const RaftSegment *segment, RaftIndex index,
						   const RaftEntry *entry);

static void
execute_segments(RaftTargets *targets, const char *data, Size size, RaftIndex index,
				 const RaftEntry *entry)
{
	RaftSegment segment;
	Size		offset = 0;

	while (raft_segment_next(data, size, &offset, &segment))
	{
		if (segment.type != RAFT_SEGMENT_WRITESET && segment.type != RAFT_SEGMENT_SEQUENCE &&
			segment.type != RAFT_SEGMENT_REQUEST)
			raft_targets_close(targets);	/* it may alter them */
		switch ((RaftSegmentType) segment.type)
		{
			case RAFT_SEGMENT_REQUEST:
				if (!begin_request(&segment, index, entry))
					return;
				break;
			case RAFT_SEGMENT_BEGIN:
			case RAFT_SEGMENT_END:
				define_table(&segment);
				break;
			case RAFT_SEGMENT_EMPTY:
				check_empty(&segment, entry);
				break;
			case RAFT_SEGMENT_BEGIN_SCHEMA:
				define_schema(&segment);
				break;
			case RAFT_SEGMENT_END_SCHEMA:
				break;
			case RAFT_SEGMENT_STATEMENT:
				raft_ddl_replay(segment.data, segment.size);
				break;
			case RAFT_SEGMENT_SEQUENCE:
				raft_sequence_apply(segment.data, segment.size);
				break;
			case RAFT_SEGMENT_WRITESET:
				raft_writeset_apply(targets, segment.data, segment.size);
				break;
			case RAFT_SEGMENT_CHUNKS:
				execute_chunks(targets, &segment, index, entry);
				break;
			default:
				ereport(ERROR,
						(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
						 errmsg("entry %llu contains a segment that this version of raft_pg does not support",
								(unsigned long long) index),
						 errhint("Update the raft_pg library on this server and restart it.")));
		}
		raft_segment_store(&segment, index);
	}
	raft_scope_forget();
}

/* The chunks contain the segments.  They are removed first, so they cannot contain themselves. */
static void
execute_chunks(RaftTargets *targets, const RaftSegment *segment, RaftIndex index,
			   const RaftEntry *entry)
{
	RaftChunks	chunks = raft_segment_chunks(segment);
	char	   *bytes = raft_chunks_take(&entry->origin, &chunks);

	execute_segments(targets, bytes, chunks.size, index, entry);
	pfree(bytes);
}

void
raft_transaction_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	if (item->skipped_by != 0)
		raft_skip_record(run, index, item);
	else
		execute_segments(&run->targets, (const char *) item->entry.data, item->entry.size, index,
						 &item->entry);
}
