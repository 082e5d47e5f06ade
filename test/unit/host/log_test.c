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
