/*-------------------------------------------------------------------------
 *
 * clone.c
 *	  Lets a clone, a promoted base backup of a member, join the group as a new member with the
 *	  data that it has.
 *
 * The clone's tables are the group's state at the clone's applied index, exactly as if it had
 * installed a Raft snapshot with that index.  So we record such a snapshot.  The node gets a new id, and a new log
 * that starts at that index: nothing of the original's identity, votes or entries remains.
 *
 * This is correct only if nothing was written to the clone after its promotion.  We read the WAL
 * to find that out, because the WAL shows every write, even one made while raft_pg was not loaded.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/heapam_xlog.h"
#include "access/timeline.h"
#include "access/transam.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogutils.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_shseclabel.h"
#include "catalog/pg_statistic.h"
#include "catalog/pg_statistic_ext_data.h"
#include "membership/membership.h"
#include "miscadmin.h"
#include "replication/order/applied_index.h"
#include "replication/roles/describe.h"
#include "server/instance/startstop.h"
#include "server/log/log.h"
#include "server/tables/applied.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "utils/lsyscache.h"

/*
 * Raises the ERROR that this copy of a member cannot join with its data; "detail" gives the
 * reason.
 */
pg_noreturn static void
refuse_clone(const char *detail)
{
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("this clone of a Raft node cannot join with the data that it has"),
			 errdetail_internal("%s", detail),
			 errhint("Promote a new base backup.  Or give up these data: call raft_leave(), create the extension again, and join with overwrite => true.")));
}

/* --- writes since the promotion --- */

/*
 * Returns true if the current WAL record inserts, updates or deletes heap tuples.  Records for row
 * locks, pruning and freezing do not count, nor do the in-place updates that VACUUM makes.
 */
static bool
changes_rows(XLogReaderState *reader)
{
	uint8		operation = XLogRecGetInfo(reader) & XLOG_HEAP_OPMASK;

	if (XLogRecGetRmid(reader) == RM_HEAP2_ID)
		return operation == XLOG_HEAP2_MULTI_INSERT;
	return XLogRecGetRmid(reader) == RM_HEAP_ID &&
		(operation == XLOG_HEAP_INSERT || operation == XLOG_HEAP_DELETE ||
		 operation == XLOG_HEAP_UPDATE || operation == XLOG_HEAP_HOT_UPDATE);
}

/*
 * Returns true if a promoted base backup may still join with its data after a write to this table.
 * We ignore the tables that a server writes by itself: planner statistics and raft_pg's own tables.
 * TOAST tables are ignored because they change only together with their main tables.
 */
static bool
is_harmless(Oid table)
{
	return table == StatisticRelationId || table == StatisticExtDataRelationId ||
		get_rel_relkind(table) == RELKIND_TOASTVALUE ||
		get_rel_namespace(table) == get_namespace_oid(RAFT_SCHEMA, false);
}

/*
 * Returns true if the current WAL record, which changes pg_shseclabel, may concern another label
 * than those that raft_pg sets by itself.  These are never removed on a clone.  A record need not
 * have the provider, so we look at what its transaction has left in the catalog; if a later one
 * has replaced that, it has a record of its own.
 */
static bool
changes_users_label(XLogReaderState *reader)
{
	if (XLogRecGetRmid(reader) == RM_HEAP_ID &&
		(XLogRecGetInfo(reader) & XLOG_HEAP_OPMASK) == XLOG_HEAP_DELETE)
		return true;
	foreach_tuple(row, raft_catalog_all(SharedSecLabelRelationId, NULL))
	{
		if (HeapTupleHeaderGetRawXmin(row->t_data) == XLogRecGetXid(reader) &&
			!raft_is_own_label(row))
			return true;
	}
	return false;
}

/*
 * Refuses the join, by an ERROR, if the current WAL record changes rows of a table in this
 * database or of a shared catalog (those hold the roles).  Records of aborted transactions are
 * ignored, and so are the tables that is_harmless() exempts.
 */
static void
check_record(XLogReaderState *reader)
{
	RaftRelFile file;
	Oid			database;
	Oid			table;

	if (!changes_rows(reader))
		return;
	XLogRecGetBlockTag(reader, 0, &file, NULL, NULL);
	database = raft_rel_file_database(file);
	if ((database != MyDatabaseId && OidIsValid(database)) ||
		TransactionIdDidAbort(XLogRecGetXid(reader)))
		return;
	table = raft_rel_file_relation(file);
	if (!OidIsValid(table))
		refuse_clone("A table was written, and then dropped or rewritten, after the promotion.");
	if (table == SharedSecLabelRelationId ? changes_users_label(reader) : !is_harmless(table))
		refuse_clone(psprintf("Table \"%s.%s\" was written after the promotion.",
							  get_namespace_name(get_rel_namespace(table)), get_rel_name(table)));
}

/*
 * Returns the LSN at which this server was promoted, that is, left the timeline on which the
 * original node ran.  Raises an ERROR if it was never promoted, or if the WAL from there on has
 * been removed.
 */
static XLogRecPtr
find_promotion(const RaftLogSummary *log)
{
	List	   *history = readTimeLineHistory(GetWALInsertionTimeLine());
	XLogRecPtr	promotion;
	XLogSegNo	segment;

	if (!log->is_promoted || !tliInHistory(log->timeline, history))
		refuse_clone("It is not a promoted standby, so it is not known what was written here.");
	promotion = tliSwitchPoint(log->timeline, history, NULL);
	XLByteToSeg(promotion, segment, wal_segment_size);
	if (segment <= XLogGetLastRemovedSegno())
		refuse_clone("The WAL since the promotion has been removed, so it is not known what was written here.");
	return promotion;
}

/*
 * Reads all WAL since this server's promotion, and passes each record to check_record(), which
 * raises an ERROR if a write has made the data differ from the group's.
 */
static void
check_not_written(const RaftLogSummary *log)
{
	XLogRecPtr	promotion = find_promotion(log);
	XLogRecPtr	end;
	XLogReaderState *reader;
	char	   *error = NULL;

	reader = XLogReaderAllocate(wal_segment_size, NULL,
								XL_ROUTINE(.page_read = read_local_xlog_page,
										   .segment_open = wal_segment_open,
										   .segment_close = wal_segment_close), NULL);
	if (reader == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));

	/*
	 * Write and flush a WAL record, which marks the end of our scan.  The flush also makes the
	 * records of asynchronous commits readable.
	 */
	end = XLogRestorePoint("raft_pg clone");
	XLogFlush(end);
	PG_TRY();
	{
		raft_begin_wal_read(reader, promotion);
		while (reader->EndRecPtr < end)
		{
			if (XLogReadRecord(reader, &error) == NULL)
				refuse_clone(psprintf("The WAL since the promotion cannot be read: %s.",
									  error != NULL ? error : "it ends too early"));
			check_record(reader);
			CHECK_FOR_INTERRUPTS();
		}
	}
	PG_FINALLY();
	{
		XLogReaderFree(reader);
	}
	PG_END_TRY();
}

/* --- joining --- */

bool
raft_clone_is_here(const RaftNodeRow *stored)
{
	RaftLogSummary log;

	if (stored->log_id != 0 || !raft_log_exists())
		return false;			/* no log yet, or the node has just joined and will create a new
								 * log */
	raft_log_summarize(&log);
	return log.is_clone;
}

void
raft_clone_check(const RaftNodeRow *stored, bool is_witness)
{
	RaftLogSummary log;
	RaftApplied applied;

	raft_log_summarize(&log);
	raft_applied_read(&applied);
	if (stored->is_witness || is_witness)
		refuse_clone("A witness has no data.");
	if (stored->adoption != RAFT_ADOPTION_NONE || applied.index == 0 ||
		memcmp(log.group, stored->group_id, RAFT_GROUP_ID_BYTES) != 0)
		refuse_clone("The backup was taken before the original had finished starting its group.");
	check_not_written(&log);
}

/*
 * Lets a clone (a promoted base backup of a member) keep its data: stops its workers, records its
 * tables in raft.installed as a Raft snapshot at its applied index, and deletes the original's row
 * of raft.node.
 *
 * We record the original as the source of that snapshot.  The original's term is a safe value for source_term,
 * because the entries that it had applied were committed in that term or earlier.
 */
void
raft_clone_keep_state(const RaftNodeRow *stored)
{
	RaftLogSummary log;
	RaftApplied applied;
	RaftInstalled installed = {0};

	raft_group_stop_for_drop(MyDatabaseId);
	raft_log_summarize(&log);

	/*
	 * Store the complete applied index in raft.applied.  Until now that table could lag, because a
	 * transaction that ran on the original is known to be applied by its committed xid, which the
	 * old log records. The new log will not have those xids.
	 */
	raft_applied_store(raft_applied_index_read(&applied, NULL), &applied);
	raft_assert(!stored->is_witness && stored->adoption == RAFT_ADOPTION_NONE && applied.index != 0);
	(void) raft_installed_read(&installed);
	if (!raft_configuration_read(&installed.configuration))
		elog(ERROR, "table \"%s.configuration\" is empty", RAFT_SCHEMA);
	installed.index = applied.index;
	installed.term = applied.term;
	installed.clock = applied.clock;
	if (applied.oldest_chunk != 0)	/* a transaction has only sent some of its chunks */
	{
		/* Let the new log start before the transaction's first chunk, to get all chunks again. */
		RaftLogBase base;

		if (!raft_log_read_base(NULL, log.file, applied.oldest_chunk - 1, &base) ||
			base.term != applied.term)
			refuse_clone("Its log does not have the beginning of a large transaction.");
		installed.index = base.index;
		installed.clock = base.clock;
		installed.configuration =
			(RaftConfiguration) {base.config_index, base.config, base.config_size};
	}
	installed.source_term = Max(installed.source_term, Max(log.term, applied.term));
	installed.source = stored->node;
	raft_installed_store(&installed);
	raft_node_row_delete();
	ereport(NOTICE,
			(errmsg("keeping the data of node \"%s\" up to index %llu", stored->node,
					(unsigned long long) applied.index),
			 errdetail("This node takes a snapshot only if the leader's log has dropped later entries.")));
}
