/*-------------------------------------------------------------------------
 *
 * spooler.c
 *	  The spooler, which fetches the entries that follow a snapshot: raft_spooler_main().
 *
 * It is a process of its own, because the snapshot worker may spend an hour on one index, and the
 * applier on one entry.  It runs until the spool is closed.  After an error it fetches no more, but
 * what it has may be enough.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "libpq/pqformat.h"
#include "pgstat.h"
#include "raft/wire/record.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/spool.h"
#include "server/group/workers.h"
#include "storage/ipc.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/memutils.h"

/* The source waits with an MVCC snapshot, which holds up VACUUM and CREATE INDEX CONCURRENTLY. */
#define MAX_WAIT_MS			500

/* Raises the error for an answer that raft.committed_entries() would not give. */
static void
report_invalid(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("the source has sent invalid entries")));
}

/* Gets the records from entry "first" on, if the source has any soon.  Returns its term. */
static RaftTerm
fetch(RaftGroup *group, RaftIndex first, StringInfo records)
{
	Datum		group_id = DirectFunctionCall1(uuid_out, PointerGetDatum(group->group_id));
	StringInfoData fields[2];
	RaftTerm	term;

	raft_remote_copy(psprintf(
		"SELECT * FROM %s.committed_entries(%s, %s, %llu, %d)",
		RAFT_SCHEMA, quote_literal_cstr(DatumGetCString(group_id)),
		quote_literal_cstr(group->node_name), (unsigned long long) first,
		raft_snapshot_timeout_ms > 0 ? Min(Max(raft_snapshot_timeout_ms / 2, 1), MAX_WAIT_MS) :
		MAX_WAIT_MS));
	if (!raft_remote_copy_row(fields, lengthof(fields)))
		report_invalid();
	term = (RaftTerm) pq_getmsgint64(&fields[0]);
	initStringInfo(records);
	appendBinaryStringInfo(records, fields[1].data, fields[1].len);
	if (raft_remote_copy_row(fields, lengthof(fields)))
		report_invalid();
	return term;
}

/*
 * Returns the entry after the records, and advances *whole to the last that ends a commit group.  A
 * decision to skip an entry ends this process, and so the spool: the applier looks for decisions
 * only in the log, and must not execute that entry.
 */
static RaftIndex
check_records(const StringInfoData *records, RaftIndex next, RaftIndex *whole)
{
	uint32		length;

	for (int offset = 0; offset < records->len; offset += length, next++)
	{
		RaftIndex	index;
		RaftEntry	entry;

		if (raft_record_decode((uint8 *) records->data + offset, records->len - offset,
							   records->len - offset, &index, &entry, &length) != RAFT_DECODE_OK ||
			index != next)
			report_invalid();
		if (entry.kind == RAFT_ENTRY_SKIP)
			proc_exit(0);
		if (entry.kind != RAFT_ENTRY_GROUPED)
			*whole = index;
	}
	return next;
}

static void
fetch_forever(RaftGroup *group, const RaftSpoolSource *source, RaftIndex next)
{
	MemoryContext context = AllocSetContextCreate(TopMemoryContext, "raft_pg spooler",
												  ALLOCSET_DEFAULT_SIZES);
	RaftIndex	whole = next - 1;

	raft_remote_open(source->name, source->conninfo, group->node_name);
	MemoryContextSwitchTo(context);
	for (;;)
	{
		StringInfoData records;
		RaftTerm	term = fetch(group, next, &records);

		next = check_records(&records, next, &whole);
		raft_spool_append(group, &records, whole, term);
		raft_handle_interrupts();
		MemoryContextReset(context);
	}
}

static void
explain_failure(void *arg)
{
	errcontext("fetching the entries that follow a snapshot");
	raft_group_error_context(arg);
}

static void
spooler_body(void *arg)
{
	RaftGroup  *group = arg;
	ErrorContextCallback callback = {error_context_stack, explain_failure, group};
	RaftSpoolSource source;
	RaftIndex	first;

	MemoryContextSwitchTo(TopMemoryContext);
	if ((first = raft_spool_create(group, &source)) == 0)
		proc_exit(0);
	pgstat_report_activity(STATE_RUNNING, "keeping the entries that follow a snapshot");
	error_context_stack = &callback;
	PG_TRY();
	{
		fetch_forever(group, &source, first);
	}
	PG_CATCH();
	{
		raft_worker_end_if_asked();
		MemoryContextSwitchTo(TopMemoryContext);
		EmitErrorReport();
		FlushErrorState();
	}
	PG_END_TRY();
	raft_remote_close();
	for (;;)
	{
		raft_worker_end_if_asked();
		raft_handle_interrupts();
		raft_wait_latch(-1, raft_wait_event("RaftSpoolerEnd"));
	}
}

void
raft_spooler_main(Datum arg)
{
	raft_group_worker_run(DatumGetObjectId(arg), RAFT_WORKER_SPOOLER, spooler_body);
}
