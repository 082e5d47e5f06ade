/*-------------------------------------------------------------------------
 *
 * refusals_test.c
 *	  Functions that provoke errors which no SQL statement and no correct leader can cause.
 *
 *-------------------------------------------------------------------------
 */
#include "host_test.h"

#include "access/table.h"
#include "access/tableam.h"
#include "replication/apply/kinds.h"
#include "replication/roles/records.h"
#include "server/log/log.h"
#include "utils/snapmgr.h"

RAFT_SQL_FUNCTION(raft_test_log_callback);
RAFT_SQL_FUNCTION(raft_test_decode_roles);
RAFT_SQL_FUNCTION(raft_test_short_chunk);
RAFT_SQL_FUNCTION(raft_test_read_chunks);

/* From PostgreSQL 19 on, some callbacks have other arguments. */
#if PG_VERSION_NUM >= 190000
#define SINCE_19(...)	__VA_ARGS__
#define BEFORE_19(...)
#else
#define SINCE_19(...)
#define BEFORE_19(...)	__VA_ARGS__
#endif

/*
 * raft_test_log_callback(name text): calls this callback of raft.log's table access method, as
 * another extension might.  Returns its result if that is boolean.
 */
Datum
raft_test_log_callback(PG_FUNCTION_ARGS)
{
	const char *name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	Relation	table = table_open(raft_log_find_relation(), AccessShareLock);
	TableScanDesc scan = raft_beginscan(table, GetActiveSnapshot());
	IndexFetchTableData fetch = {.rel = table};
	bool		result = false;

#define IF_NAMED(callback, use, ...) \
	if (strcmp(name, #callback) == 0) \
		use table->rd_tableam->callback(__VA_ARGS__)

	IF_NAMED(index_fetch_begin, (void), table SINCE_19(, 0));
	IF_NAMED(index_fetch_end, (void), &fetch);
	IF_NAMED(index_fetch_tuple, (void), &fetch, NULL, NULL, NULL, NULL, NULL);
	IF_NAMED(index_delete_tuples, (void), table, NULL);
	IF_NAMED(index_validate_scan, (void), table, NULL, NULL, NULL, NULL);
	IF_NAMED(tuple_insert_speculative, (void), table, NULL, 0, 0, NULL, 0);
	IF_NAMED(tuple_complete_speculative, (void), table, NULL, 0, true);
	IF_NAMED(relation_copy_data, (void), table, NULL);
	IF_NAMED(relation_copy_for_cluster, (void), table, NULL, NULL, false, 0 SINCE_19(, NULL),
			 NULL, NULL, NULL, NULL, NULL);
	IF_NAMED(tuple_satisfies_snapshot, result =, table, NULL, GetActiveSnapshot());
	IF_NAMED(scan_analyze_next_tuple, result =, scan BEFORE_19(, 0), NULL, NULL, NULL);
	IF_NAMED(scan_sample_next_tuple, result =, scan, NULL, NULL);
	table_endscan(scan);
	table_close(table, AccessShareLock);
	PG_RETURN_BOOL(result);
}

/* raft_test_decode_roles(bytea): returns true if these bytes describe any role. */
Datum
raft_test_decode_roles(PG_FUNCTION_ARGS)
{
	bytea	   *bytes = PG_GETARG_BYTEA_PP(0);

	PG_RETURN_BOOL(raft_records_decode(VARDATA_ANY(bytes), VARSIZE_ANY_EXHDR(bytes)) != NIL);
}

/* raft_test_short_chunk(index bigint): applies a chunk that is too short for its header. */
Datum
raft_test_short_chunk(PG_FUNCTION_ARGS)
{
	RaftBatchEntry item = {.entry = {.kind = RAFT_ENTRY_CHUNK}};

	raft_chunks_track(palloc0(sizeof(RaftBatchRun)), PG_GETARG_INT64(0), &item);
	PG_RETURN_BOOL(true);
}

/* raft_test_read_chunks(index bigint): reads a transaction whose only chunk should be that entry. */
Datum
raft_test_read_chunks(PG_FUNCTION_ARGS)
{
	RaftChunkReader *reader = raft_chunks_begin_reading(PG_GETARG_INT64(0));
	RaftSegment segment;

	reader->n_chunks = 1;
	PG_RETURN_BOOL(raft_chunks_next_segment(reader, &segment));
}
