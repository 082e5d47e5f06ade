/*-------------------------------------------------------------------------
 *
 * nap.c
 *	  A function that waits in select(), as those do that talk to another program.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/select.h>

#include "fmgr.h"
#include "utils/wait_event.h"

PG_MODULE_MAGIC;

PG_FUNCTION_INFO_V1(nap);

/* nap(ms int) waits that long, and returns false if a signal has cut the wait short. */
Datum
nap(PG_FUNCTION_ARGS)
{
	long		ms = PG_GETARG_INT32(0);
	struct timeval time = {.tv_sec = ms / 1000,.tv_usec = ms % 1000 * 1000};
	int			result;

	pgstat_report_wait_start(WAIT_EVENT_PG_SLEEP);
	result = select(0, NULL, NULL, NULL, &time);
	pgstat_report_wait_end();
	PG_RETURN_BOOL(result == 0);
}
