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

/*
 * Gets the log's first and last index and, unless n_pages is NULL, the number of pages that its
 * entries span.  If there is no log yet, these are 1, 0 and 0.
 */
extern void raft_log_reader_range(RaftLogReader *reader, RaftIndex *first, RaftIndex *last,
								  BlockNumber *n_pages);

/*
 * Returns the byte position of the record with this index, or the end of the log for the last
 * index plus 1.  Raises an error for any other index that is not in the log.
 */
extern uint64 raft_log_position(RaftLogReader *reader, RaftIndex index);

/*
 * Returns the index of the newest configuration entry before "index".  Returns 0 if there is none,
 * if "index" is not in the log, or if the pages cannot be read, as when the log changes during the read.
 */
extern RaftIndex raft_log_config_index(RaftLogReader *reader, RaftIndex index);

/* Converts an entry's wall clock (Unix time in microseconds) to a timestamp. */
static inline TimestampTz
raft_log_timestamp(uint64 clock)
{
	return (TimestampTz) clock -
		(TimestampTz) (POSTGRES_EPOCH_JDATE - UNIX_EPOCH_JDATE) * USECS_PER_DAY;
}

/*
 * Returns an error detail that says why a record could not be read.  RAFT_DECODE_OK stands for a
 * valid record that has the wrong index.
 */
extern const char *raft_log_describe(RaftDecodeResult result);

/* Raises ERROR XX001, saying that the log is damaged at entry "index".  detail may be NULL. */
pg_noreturn extern void raft_log_report_damage(RaftIndex index, const char *detail);

/* Raises the error for a result of raft_pages_read_meta(), unless it is OK or EMPTY. */
extern void raft_log_check_meta(RaftMetaResult result, const RaftLogMeta *meta);

#endif							/* RAFT_LOG_READER_H */
