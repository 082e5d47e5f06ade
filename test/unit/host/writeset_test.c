/*-------------------------------------------------------------------------
 *
 * writeset_test.c
 *	  Functions for a test of src/replication/writeset: what the current transaction has
 *	  changed, and the execution of such changes.
 *
 *-------------------------------------------------------------------------
 */
#include "host_test.h"

#include "access/transam.h"
#include "fmgr.h"
#include "replication/catalog/entry.h"
#include "replication/writeset/events.h"
#include "replication/writeset/writeset.h"
#include "storage/lwlock.h"
#include "util/catch_errors.h"

static void
keep_all(RaftStream *stream)
{
}

/*
 * raft_test_write_set(): the bytes; NULL if the transaction has changed nothing.  If they are
 * several segments, then with their headers.
 */
PG_FUNCTION_INFO_V1(raft_test_write_set);
extern PGDLLEXPORT Datum raft_test_write_set(PG_FUNCTION_ARGS);

Datum
raft_test_write_set(PG_FUNCTION_ARGS)
{
	RaftStream	stream = {.drain = keep_all};
	RaftSegment segment;
	Size		offset = 0;

	initStringInfo(&stream.data);
	raft_capture_end_streaming();
	raft_writeset_encode(&stream);
	if (!raft_segment_next(stream.data.data, stream.data.len, &offset, &segment))
		PG_RETURN_NULL();
	if (offset < (Size) stream.data.len)
		PG_RETURN_BYTEA_P(cstring_to_text_with_len(stream.data.data, stream.data.len));
	PG_RETURN_BYTEA_P(cstring_to_text_with_len(segment.data, segment.size));
}

/* raft_test_apply(bytea) */
PG_FUNCTION_INFO_V1(raft_test_apply);
extern PGDLLEXPORT Datum raft_test_apply(PG_FUNCTION_ARGS);

Datum
raft_test_apply(PG_FUNCTION_ARGS)
{
	bytea	   *changes = PG_GETARG_BYTEA_PP(0);
	const char *data = VARDATA_ANY(changes);
	Size		size = VARSIZE_ANY_EXHDR(changes);
	RaftTargets targets = {0};
	RaftSegment segment;
	Size		offset = 0;

	raft_allow_subtransactions();	/* the session stands in for an applier */

	/* among events, a TRUNCATE has a segment of its own, so even a small write set has several */
	if (raft_keeps_events() ? data[0] != RAFT_SEGMENT_WRITESET && data[0] != RAFT_SEGMENT_LOGICAL :
		size < RAFT_SEGMENT_BYTES || data[0] != RAFT_SEGMENT_WRITESET)
		raft_writeset_apply(&targets, data, size);
	else
	{
		while (raft_segment_next(data, size, &offset, &segment))
		{
			if (segment.type != RAFT_SEGMENT_LOGICAL)
				raft_writeset_apply(&targets, segment.data, segment.size);
		}
	}
	raft_targets_close(&targets);
	PG_RETURN_VOID();
}

/* raft_test_apply_catalogs(bytea): applies those segments of an entry that have catalog rows. */
PG_FUNCTION_INFO_V1(raft_test_apply_catalogs);
extern PGDLLEXPORT Datum raft_test_apply_catalogs(PG_FUNCTION_ARGS);

Datum
raft_test_apply_catalogs(PG_FUNCTION_ARGS)
{
	bytea	   *entry = PG_GETARG_BYTEA_PP(0);
	RaftCatalogApply *state = NULL;
	RaftSegment segment;
	Size		offset = 0;

	while (raft_segment_next(VARDATA_ANY(entry), VARSIZE_ANY_EXHDR(entry), &offset, &segment))
	{
		if (segment.type == RAFT_SEGMENT_CATALOG)
			raft_catalog_apply(&state, segment.data, segment.size);
	}
	PG_RETURN_BOOL(state != NULL && raft_catalog_apply_end(state));
}

/*
 * raft_test_next_oid(oid): sets the server's counter of OIDs unless the argument is 0, and returns
 * its former value.  So two databases can give the same OIDs to their objects.
 */
PG_FUNCTION_INFO_V1(raft_test_next_oid);
extern PGDLLEXPORT Datum raft_test_next_oid(PG_FUNCTION_ARGS);

Datum
raft_test_next_oid(PG_FUNCTION_ARGS)
{
	Oid			former;

	LWLockAcquire(OidGenLock, LW_EXCLUSIVE);
	former = raft_counters->nextOid;
	if (OidIsValid(PG_GETARG_OID(0)))
		raft_counters->nextOid = PG_GETARG_OID(0);
	LWLockRelease(OidGenLock);
	PG_RETURN_OID(former);
}
