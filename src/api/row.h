/*-------------------------------------------------------------------------
 *
 * row.h
 *	  Builds a result row of an SQL-callable function, column by column.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_API_ROW_H
#define RAFT_API_ROW_H

#include "server/group/health.h"
#include "server/group/status.h"
#include "server/log/log.h"
#include "status/status.h"
#include "util/result.h"
#include "utils/builtins.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#define MAX_COLUMNS		64

/* A result row under construction.  Zero it, then append the columns in their SQL order. */
typedef struct Row
{
	int			n;				/* number of columns appended so far */
	Datum		values[MAX_COLUMNS];
	bool		nulls[MAX_COLUMNS];
} Row;

/* Appends a column of any type to the row.  The value is ignored if isnull is true. */
static inline void
add(Row *row, Datum value, bool isnull)
{
	if (row->n >= MAX_COLUMNS)
		elog(ERROR, "a row has more than %d columns", MAX_COLUMNS);
	row->values[row->n] = value;
	row->nulls[row->n++] = isnull;
}

/* Appends a text column, which is null if the string is NULL or empty. */
static inline void
add_text(Row *row, const char *text)
{
	bool		isnull = text == NULL || text[0] == '\0';

	add(row, isnull ? (Datum) 0 : CStringGetTextDatum(text), isnull);
}

/* Appends a bigint column. */
static inline void
add_number(Row *row, uint64 number)
{
	add(row, Int64GetDatum((int64) number), false);
}

/* Appends a timestamptz column, which is null if the time is 0, our value for "never". */
static inline void
add_time(Row *row, TimestampTz when)
{
	add(row, TimestampTzGetDatum(when), when == 0);
}

/* Appends n columns that are null. */
static inline void
add_nulls(Row *row, int n)
{
	for (int i = 0; i < n; i++)
		add(row, (Datum) 0, true);
}

/* Adds the row to the result of a set-returning function, which has called InitMaterializedSRF(). */
static inline void
put_row(FunctionCallInfo fcinfo, Row *row)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;

	if (row->n != result->setDesc->natts)
		elog(ERROR, "a row of %d columns does not fit a view of %d", row->n,
			 result->setDesc->natts);
	tuplestore_putvalues(result->setResult, result->setDesc, row->values, row->nulls);
}

/* Returns the row as the result of a function with OUT parameters that returns a single row. */
#define RETURN_ROW(row)		return raft_result_row(fcinfo, (row).values, (row).nulls)

/* Appends an interval column with this many microseconds; a negative number is treated as 0. */
static inline void
add_interval(Row *row, int64 microseconds, bool isnull)
{
	Interval   *interval = palloc0(sizeof(Interval));

	interval->time = Max(microseconds, 0);
	add(row, IntervalPGetDatum(interval), isnull);
}

/* Appends raft_entry_age(), or null if that is unknown.  Returns the age, or 0 if it is unknown. */
static inline int64
add_age(Row *row, RaftGroup *group, const RaftGroupStatus *status, RaftIndex reached, RaftIndex goal)
{
	int64		age = raft_entry_age(group, status, reached, goal);

	add_interval(row, age, age < 0);
	return Max(age, 0);
}

/*
 * Converts a past time of the monotonic clock raft_now() to a timestamp. 0, for "never", stays 0.
 */
static inline TimestampTz
core_time(RaftTime when)
{
	RaftTime	now = raft_now();

	if (when == 0)
		return 0;
	return GetCurrentTimestamp() - (TimestampTz) (now > when ? now - when : 0);
}

#endif							/* RAFT_API_ROW_H */
