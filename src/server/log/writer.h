/*-------------------------------------------------------------------------
 *
 * writer.h
 *	  Declarations that the writing files share.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_LOG_WRITER_H
#define RAFT_LOG_WRITER_H

#include "server/log/reader.h"

struct RaftLogWriter
{
	MemoryContext context;		/* contains everything here */
	RaftLogShared *shared;
	RaftLogPages *pages;
	RaftLogReader *reader;
	RaftLogMeta meta;			/* same as in block 0 */
	RaftLogHistory history;		/* same as in the history block */
	XLogRecPtr	lsn;			/* end of the last WAL record written */
	StringInfoData scratch;

	/* indexes of the configurations in the log, ascending */
	RaftIndex  *configs;
	uint32		n_configs;
	uint32		max_configs;
};

extern void raft_log_note_config(RaftLogWriter *writer, RaftIndex index);

/* --- identity.c --- */
extern uint64 raft_log_random(void);

/* Moves the log to the group in identity, whose first configuration is given. */
extern void raft_log_leave_group(RaftLogWriter *writer, const RaftLogIdentity *identity,
								 const uint8 *config, uint32 config_size, uint64 clock);

/* Sets the identity of a new log, checks it, and adds this start to the history. */
extern void raft_log_set_identity(RaftLogMeta *meta, RaftRelFile file,
								  const RaftLogIdentity *identity);
extern void raft_log_check_identity(RaftLogMeta *meta, RaftRelFile file,
									const RaftLogIdentity *identity);
extern void raft_log_begin_incarnation(RaftLogWriter *writer, RaftLogRecovery *recovery);

/* base.c: returns true if the recovered log can continue after this snapshot. */
extern bool raft_log_knows_base(const RaftLogRecovery *recovery, const RaftLogBase *base);

/* recover.c: checks every record, fills the ring, and sets the result. */
extern void raft_log_recover(RaftLogWriter *writer, RaftLogRecovery *recovery);

#endif							/* RAFT_LOG_WRITER_H */
