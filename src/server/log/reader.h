/*-------------------------------------------------------------------------
 *
 * reader.h
 *	  Functions of the reader for the other files in this folder, in addition to log.h.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_LOG_READER_H
#define RAFT_LOG_READER_H

#include "server/log/pages.h"
#include "server/log/ring.h"

/* Gets the first and last index, also without shared memory.  n_pages may be NULL. */
extern void raft_log_reader_range(RaftLogReader *reader, RaftIndex *first, RaftIndex *last,
								  BlockNumber *n_pages);

/* Returns the position of a record; raises an error if the index is not in the log. */
extern uint64 raft_log_position(RaftLogReader *reader, RaftIndex index);

/* Returns the index of the newest configuration before this entry; 0 if that cannot be read now. */
extern RaftIndex raft_log_config_index(RaftLogReader *reader, RaftIndex index);

/* Converts an entry's wall clock (Unix time in microseconds) to a timestamp. */
static inline TimestampTz
raft_log_timestamp(uint64 clock)
{
	return (TimestampTz) clock -
		(TimestampTz) (POSTGRES_EPOCH_JDATE - UNIX_EPOCH_JDATE) * USECS_PER_DAY;
}

/* Returns a sentence that says why a record could not be read. */
extern const char *raft_log_describe(RaftDecodeResult result);

/* Raises ERROR XX001 for a record.  detail may be NULL. */
pg_noreturn extern void raft_log_report_damage(RaftIndex index, const char *detail);

/* Raises the error for a result of raft_pages_read_meta(), unless it is OK or EMPTY. */
extern void raft_log_check_meta(RaftMetaResult result, const RaftLogMeta *meta);

#endif							/* RAFT_LOG_READER_H */
