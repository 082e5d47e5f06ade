/*-------------------------------------------------------------------------
 *
 * writeset_test.c
 *	  Functions for a test of src/replication/writeset: what the current transaction has
 *	  changed, and the execution of such changes.
 *
 *-------------------------------------------------------------------------
 */
#include "host_test.h"

#include "fmgr.h"
#include "replication/writeset/writeset.h"

/* raft_test_write_set(): the bytes; NULL if the transaction has changed nothing. */
PG_FUNCTION_INFO_V1(raft_test_write_set);
extern PGDLLEXPORT Datum raft_test_write_set(PG_FUNCTION_ARGS);

Datum
raft_test_write_set(PG_FUNCTION_ARGS)
{
	StringInfoData out;

	initStringInfo(&out);
	raft_writeset_encode(&out, false);
	if (out.len == 0)
		PG_RETURN_NULL();
	PG_RETURN_BYTEA_P(cstring_to_text_with_len(out.data, out.len));
}

/* raft_test_apply(bytea) */
PG_FUNCTION_INFO_V1(raft_test_apply);
extern PGDLLEXPORT Datum raft_test_apply(PG_FUNCTION_ARGS);

Datum
raft_test_apply(PG_FUNCTION_ARGS)
{
	bytea	   *changes = PG_GETARG_BYTEA_PP(0);
	RaftTargets targets = {0};

	raft_writeset_apply(&targets, VARDATA_ANY(changes), VARSIZE_ANY_EXHDR(changes));
	raft_targets_close(&targets);
	PG_RETURN_VOID();
}
