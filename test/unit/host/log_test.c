/*-------------------------------------------------------------------------
 *
 * log_test.c
 *	  Tests src/server/log against a model: random writes, truncations, compactions, new
 *	  bases, changes of size and restarts, with a ring of pages that wraps around all
 *	  the time.
 *
 * Writer and readers take turns in one process.  To simulate a reader that is overtaken while it
 * copies, we use one that has read the positions earlier.
 *
 *-------------------------------------------------------------------------
 */
#include "log_model.h"

#include <fcntl.h>
#include <unistd.h>

#include "fmgr.h"
#include "miscadmin.h"
#include "utils/builtins.h"

/* --- random steps --- */

static void
reopen(LogTest *test)
{
	if (draw(test, 4) == 0)
		log_test_install_unfinished(test);
	test->searches = draw(test, 2) == 0;
	log_test_open(test);
	log_test_check_recovery(test);
	test->has_view = false;
}

static void
take_step(LogTest *test)
{
	log_test_change(test);
	log_test_check_positions(test);
	log_test_check_view(test);
	log_test_check_read(test, test->warm);
	if (draw(test, 3) == 0)
		log_test_check_read(test, test->cold);
	if (draw(test, 8) == 0)
		log_test_check_freeing(test);
	if (draw(test, 100) == 0)
		raft_log_note_met(test->writer, 1 + draw(test, 20));
	if (draw(test, 80) == 0)
	{
		log_test_check_all(test, test->warm);
		log_test_check_all(test, test->cold);
	}
	if (draw(test, 100) == 0)
		log_test_resize(test);
	if (draw(test, 60) == 0)
		reopen(test);
	CHECK_FOR_INTERRUPTS();
}

/* raft_test_log(table, seed, steps): returns what has failed, NULL if nothing. */
PG_FUNCTION_INFO_V1(raft_test_log);
extern PGDLLEXPORT Datum raft_test_log(PG_FUNCTION_ARGS);

Datum
raft_test_log(PG_FUNCTION_ARGS)
{
	LogTest    *test = log_test_create(PG_GETARG_OID(0), (uint64) PG_GETARG_INT64(1));
	int			steps = PG_GETARG_INT32(2);

	log_test_begin(test);
	for (int step = 0; step < steps && test->wrong == NULL; step++)
	{
		take_step(test);
		if (test->wrong != NULL)
			test->wrong = psprintf("step %d: %s", step, test->wrong);
	}
	expect(test, raft_page_of(test->model.tail) / MAX_PAGES >= (uint64) steps / 1000,
		   "the ring of pages has hardly come round: this run shows little");
	LOG_TEST_RETURN(test);
}

/*
 * raft_test_log_starts(table, seed, steps): opens the log until its history has dropped "steps"
 * starts.  A peer has seen only the first start.  Returns what has failed, NULL if nothing.
 */
PG_FUNCTION_INFO_V1(raft_test_log_starts);
extern PGDLLEXPORT Datum raft_test_log_starts(PG_FUNCTION_ARGS);

Datum
raft_test_log_starts(PG_FUNCTION_ARGS)
{
	LogTest    *test = log_test_create(PG_GETARG_OID(0), (uint64) PG_GETARG_INT64(1));
	int			dropped = PG_GETARG_INT32(2);
	int			n = RAFT_LOG_MAX_STARTS + dropped;
	uint64	   *starts = palloc(n * sizeof(uint64));

	log_test_begin(test);
	raft_log_note_met(test->writer, 2);
	for (int i = 0; i < n; i++)
	{
		starts[i] = test->recovery.incarnation;
		log_test_open(test);
		log_test_check_recovery(test);
	}
	expect(test, test->recovery.former_starts[0] == starts[0],
		   "the last start that a peer has seen was forgotten");
	for (uint32 i = 1; i < test->recovery.n_former_starts; i++)
		expect(test, test->recovery.former_starts[i] == starts[i + dropped],
			   "the other starts are not the newest ones");
	LOG_TEST_RETURN(test);
}
