/*-------------------------------------------------------------------------
 *
 * alignment.c
 *	  The entry that gives all members the leader's OIDs again after pg_upgrade.
 *
 * catalog/upgrade.c decides when it is due.  The leader's maintenance worker then commits a
 * transaction like any session, whose entry has all catalog rows.  Other nodes merge them into
 * their catalogs as for a snapshot.  But pg_upgrade has kept the OIDs of relations, so each
 * relation keeps its file, and no row of a table is copied.
 *
 * Each segment begins with a Part.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/apply/alignment.h"

#include "access/xact.h"
#include "catalog/pg_class.h"
#include "common/hashfn.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/apply/parallel.h"
#include "replication/catalog/merge.h"
#include "replication/catalog/temporary.h"
#include "replication/catalog/upgrade.h"
#include "replication/order/shared.h"
#include "replication/roles/roles.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/locks.h"
#include "replication/writeset/decode.h"
#include "replication/writeset/writeset.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "utils/snapmgr.h"

typedef enum Part
{
	PART_BEGIN = 'B',			/* is the leader itself aligned (1); hash_tables() (4) */
	PART_ROWS = 'R',			/* a batch of raft_export_next() */
	PART_END = 'E'				/* the index for raft_alignment_record() (8); the next OID (4) */
} Part;

struct RaftAlignment
{
	RaftMerge  *merge;			/* NULL = this node has the leader's OIDs already */
};

static bool has_renumbered = false;

/*
 * Returns a hash of the OIDs of the users' tables and sequences, each with that of its TOAST table.
 * If these differed between two nodes, the merge would give a relation an empty file.
 */
static uint32
hash_tables(void)
{
	uint32		hash = 0;

	foreach_tuple(tuple, raft_catalog_all(RelationRelationId, NULL))
	{
		Form_pg_class form = RAFT_FORM(pg_class, tuple);

		if (form->oid >= FirstNormalObjectId && form->relpersistence != RELPERSISTENCE_TEMP &&
			RELKIND_HAS_STORAGE(form->relkind) && form->relkind != RELKIND_INDEX)
			hash += hash_combine(murmurhash32(form->oid), murmurhash32(form->reltoastrelid));
	}
	return hash;
}

/* --- the leader --- */

void
raft_alignment_request(RaftGroup *group)
{
	if (raft_alignment_is_due(group))
		raft_group_want_maintenance(group);
}

/* Waits until a new leader has applied the entries of earlier ones, or no longer leads. */
static void
await_fence(RaftGroup *group)
{
	ConditionVariablePrepareToSleep(&group->state_cv);
	while (raft_group_role(group) == RAFT_LEADER && raft_order_fence(group) == RAFT_FENCE_RAISED)
		ConditionVariableSleep(&group->state_cv, raft_wait_event("RaftCommitFence"));
	ConditionVariableCancelSleep();
}

/*
 * The commit fails if the fence was raised after we took our xid, and so if the applier may have
 * changed the catalogs since.  An error ends the worker, and the launcher starts it again.
 */
void
raft_alignment_run(RaftGroup *group)
{
	MemoryContext context = CurrentMemoryContext;

	StartTransactionCommand();
	if (raft_alignment_is_due(group))
		await_fence(group);
	if (raft_alignment_begin(group))
		ereport(LOG, (errmsg("giving all members the OIDs of this node, after pg_upgrade")));
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
}

/* Appends a segment, and empties the data. */
static void
send_part(RaftStream *stream, Part part, StringInfo data)
{
	int			begin = raft_segment_begin(&stream->data, RAFT_SEGMENT_ALIGNMENT);

	pq_sendint8(&stream->data, part);
	appendBinaryStringInfo(&stream->data, data->data, data->len);
	raft_segment_end(&stream->data, begin);
	stream->drain(stream);
	resetStringInfo(data);
}

void
raft_alignment_encode(RaftStream *stream)
{
	RaftIndex	index = raft_group_visible(raft_group_require());
	RaftExport *export;
	StringInfoData data;

	raft_role_names_lock();
	PushActiveSnapshot(GetLatestSnapshot());
	initStringInfo(&data);
	pq_sendint8(&data, raft_upgraded_at() == 0);
	pq_sendint32(&data, hash_tables());
	send_part(stream, PART_BEGIN, &data);
	export = raft_export_begin(GetActiveSnapshot());
	while (raft_export_next(export, &data))
		send_part(stream, PART_ROWS, &data);
	pq_sendint64(&data, index);
	pq_sendint32(&data, raft_next_oid());
	send_part(stream, PART_END, &data);
	raft_alignment_record(index);
	PopActiveSnapshot();
}

/* --- the applier --- */

/* Begins the merge, unless neither the leader nor this node was upgraded since the last one. */
static RaftAlignment *
begin_alignment(StringInfo in)
{
	RaftAlignment *alignment = palloc0(sizeof(RaftAlignment));

	if (pq_getmsgbyte(in) != 0 && raft_upgraded_at() == 0)
		return alignment;
	if (pq_getmsgint(in, sizeof(uint32)) != hash_tables())
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_DIFFERS),
				 errmsg("cannot take the OIDs of the leader, because it has other tables than this node"),
				 errhint("Repair this node with raft_repair().")));
	raft_parallel_stop(NULL);
	raft_ddl_exclude();
	raft_temporary_evict_all();
	alignment->merge = raft_merge_begin(true, NULL);
	return alignment;
}

/* Stores the rest, and ends the processes whose caches have the old OIDs. */
static void
end_alignment(RaftAlignment *alignment, StringInfo in)
{
	if (alignment->merge != NULL)
	{
		raft_store_build_indexes(raft_merge_end(alignment->merge));
		raft_definitions_end_sessions(MyProcPid, true);
		has_renumbered = true;
	}
	raft_alignment_record(pq_getmsgint64(in));
	raft_advance_next_oid(pq_getmsgint(in, sizeof(Oid)));
}

void
raft_alignment_apply(RaftAlignment **state, const char *data, Size size)
{
	StringInfoData in = {.data = unconstify(char *, data),.len = (int) size};
	Part		part = (Part) pq_getmsgbyte(&in);

	if ((part == PART_BEGIN) != (*state == NULL))
		raft_report_corrupted("a part of an alignment out of place");
	if (part == PART_BEGIN)
		*state = begin_alignment(&in);
	else if (part == PART_END)
		end_alignment(*state, &in);
	else if ((*state)->merge != NULL)
		raft_merge_add((*state)->merge, data + in.cursor, size - in.cursor);
}

bool
raft_alignment_has_renumbered(void)
{
	return has_renumbered;
}
