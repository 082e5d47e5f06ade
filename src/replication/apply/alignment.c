/*-------------------------------------------------------------------------
 *
 * alignment.c
 *	  The "alignment": the log entry that gives all members the leader's OIDs again after
 *	  pg_upgrade.
 *
 * pg_upgrade gives many objects new OIDs, which differ from node to node.  catalog/upgrade.c
 * decides when an alignment is due.  The leader's maintenance worker then commits a transaction, as
 * a session would, whose entry contains all catalog rows.  The other nodes merge these rows into
 * their catalogs, as they do when installing a Raft snapshot.  But pg_upgrade preserves the OIDs of
 * relations, so each relation keeps its file, and no table data is copied.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/apply/alignment.h"

#include "access/xact.h"
#include "catalog/pg_class.h"
#include "common/hashfn.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "postmaster/autovacuum.h"
#include "replication/apply/parallel.h"
#include "replication/catalog/merge.h"
#include "replication/catalog/temporary_objects.h"
#include "replication/catalog/upgrade.h"
#include "replication/roles/roles.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/locks.h"
#include "replication/writeset/decode.h"
#include "replication/writeset/writeset.h"
#include "server/tables/task_rows.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "utils/snapmgr.h"

/*
 * The first byte of each segment of an alignment (the entry that gives all members the leader's
 * OIDs after pg_upgrade), which says what follows. After PART_BEGIN come one byte, which is 1 if
 * the leader still has the OIDs from before the upgrade, and four bytes with the result of
 * hash_tables(). After PART_END come eight bytes with the leader's last visible log index, which
 * each node records as the index of the alignment, and four bytes with the leader's next OID.
 */
typedef enum Part
{
	PART_BEGIN = 'B',			/* the entry's first segment */
	PART_ROWS = 'R',			/* catalog rows, as returned by raft_export_next() */
	PART_END = 'E'				/* the entry's last segment */
} Part;

struct RaftAlignment
{
	RaftMerge  *merge;			/* merges the leader's catalog rows into this node's; NULL if
								 * pg_upgrade has changed neither node's OIDs */
};

/* Has this process replaced this node's OIDs by the leader's, after pg_upgrade? */
static bool has_renumbered = false;

/*
 * Returns a hash of the OIDs of all user tables, materialized views and sequences that have storage
 * and are not temporary, each paired with the OID of its TOAST table.  The leader and this node
 * must agree on these OIDs; otherwise merging the leader's catalog rows would give some relation an
 * empty file.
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

/*
 * Appends a segment of type RAFT_SEGMENT_ALIGNMENT to the stream, consisting of the byte "part" and
 * the contents of "data". Then calls stream->drain(), which may send the stream's contents ahead as
 * chunks, and empties "data".
 */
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

/*
 * Applies the first segment (PART_BEGIN) of the entry that gives all members the leader's OIDs, and
 * returns the state for the following segments. Prepares to merge the leader's catalog rows into
 * this node's, unless neither node's OIDs were changed by pg_upgrade. Before a merge, raises an
 * ERROR if the two nodes have different tables; otherwise stops the parallel applier, locks out
 * DDL, and drops other sessions' temporary schemas, terminating those sessions.
 */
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
	if (autovacuum_start_daemon)	/* the merge removes the statistics of changed columns */
		raft_task_add(RAFT_TASK_ANALYZE_MISSING, InvalidOid, NULL);
	alignment->merge = raft_merge_begin(true, NULL);
	return alignment;
}

/*
 * Applies the last segment (PART_END) of the entry that gives all members the leader's OIDs. If the
 * leader's catalog rows are being merged into this node's, finishes that and terminates the
 * database's sessions, whose caches contain the old OIDs. In any case, records that this node has
 * the group's OIDs, and advances the OID counter to the leader's.
 */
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
