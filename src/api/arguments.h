/*-------------------------------------------------------------------------
 *
 * arguments.h
 *	  Reads the kinds of arguments that many SQL-callable functions have.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_API_ARGUMENTS_H
#define RAFT_API_ARGUMENTS_H

#include "raft_pg.h"

#include <limits.h>

#include "utils/builtins.h"
#include "utils/timestamp.h"

/* Returns a text argument as a palloc'd C string, or NULL if the argument is null. */
static inline char *
text_arg(FunctionCallInfo fcinfo, int argument)
{
	return PG_ARGISNULL(argument) ? NULL : text_to_cstring(PG_GETARG_TEXT_PP(argument));
}

/* Returns the value of a boolean argument; null is treated as false. */
static inline bool
bool_arg(FunctionCallInfo fcinfo, int argument)
{
	return !PG_ARGISNULL(argument) && PG_GETARG_BOOL(argument);
}

/* Raises ERROR 22004 if the first argument is null.  "what" names the argument in the message. */
static inline void
check_first_arg(FunctionCallInfo fcinfo, const char *what)
{
	if (PG_ARGISNULL(0))
		ereport(ERROR,
				(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
				 errmsg("%s must not be null", what)));
}

/*
 * Returns an interval argument as a timeout in milliseconds, where 0 means to wait forever.  A null
 * argument stands for raft_pg.wait_timeout.  A positive interval is never rounded down to 0, and
 * a negative one raises an ERROR.
 */
static inline long
timeout_arg(FunctionCallInfo fcinfo, int argument)
{
	Interval   *interval;
	double		ms;

	if (PG_ARGISNULL(argument))
		return raft_wait_timeout_ms;

	interval = PG_GETARG_INTERVAL_P(argument);
	ms = interval->time / 1000.0 +
		(interval->day + (double) interval->month * DAYS_PER_MONTH) * SECS_PER_DAY * 1000.0;
	if (ms < 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("timeout must not be negative")));
	if (ms == 0)
		return 0;
	return (long) Max(1.0, Min(ms, (double) INT_MAX));
}

#endif							/* RAFT_API_ARGUMENTS_H */
