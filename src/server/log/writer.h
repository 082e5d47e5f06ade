/*-------------------------------------------------------------------------
 *
 * writer.h
 *	  The state of the log's writer, and the functions that are shared among the files of this
 *	  folder that open and change the log.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_LOG_WRITER_H
#define RAFT_LOG_WRITER_H

#include "server/log/reader.h"

struct RaftLogWriter
{
	RaftLogShared *shared;
	RaftLogPages *pages;
	RaftLogReader *reader;
	RaftLogMeta meta;			/* copy of the contents of block 0 */
	RaftLogHistory history;		/* copy of the contents of RAFT_HISTORY_BLOCK */
	XLogRecPtr	lsn;			/* end of the last WAL record written */
	StringInfoData scratch;

	/* index of the newest configuration entry, even if it was dropped from the log */
	RaftIndex	config_index;
	BlockNumber limit;			/* new pages get only block numbers below this limit */

	/*
	 * True if the last attempt to extend the file has failed; raft_log_adjust_size() copies this
	 * from RaftLogFile.
	 */
	bool		cannot_grow;

	BlockNumber usable;			/* RaftLogFile.usable at the last raft_log_adjust_size() */
};

/* --- size.c --- */

/* Returns the number of blocks that the log's table is created with. */
extern BlockNumber raft_log_first_blocks(void);

/*
 * Measures the log's file when the log is opened, publishes its length in shared memory, and
 * assigns the future pages in writer->meta.map to blocks within that length.
 */
extern void raft_log_open_file(RaftLogWriter *writer);

/*
 * Recomputes meta->map: pages in use keep their blocks, and future pages get free blocks below
 * "limit".  Writes nothing to the table.
 */
extern void raft_log_plan(RaftLogMeta *meta, BlockNumber limit);

/*
 * Makes the log's future pages use only blocks below "limit", which the file must have, and writes
 * the new page map.  Returns false, and changes nothing, if there is nothing to change or a lower
 * limit would leave too little room for appends.
 */
extern bool raft_log_set_limit(RaftLogWriter *writer, BlockNumber limit);

/* --- identity.c --- */

/*
 * For raft_recover(): makes the log belong to the new group identity->group.  Removes the entries
 * after identity->kept_index, unless that is 0, and appends "config", the new group's first
 * configuration, in a new term and with this clock.
 */
extern void raft_log_leave_group(RaftLogWriter *writer, const RaftLogIdentity *identity,
								 const uint8 *config, uint32 config_size, uint64 clock);

/* Stores in *meta the server, database, file and backup label that the log belongs to. */
extern void raft_log_set_identity(RaftLogMeta *meta, RaftRelFile file,
								  const RaftLogIdentity *identity);

/*
 * Raises ERROR 55000 if the log belongs to another node, or is a copy that no superuser has
 * accepted with raft_confirm_identity().  For an accepted copy, stores the present server and file
 * in *meta.
 */
extern void raft_log_check_identity(RaftLogMeta *meta, RaftRelFile file,
									const RaftLogIdentity *identity);

/*
 * Records a new start of the node: increments the boot count, and appends a new random ID for this
 * start to the log's history block.  Reports both in *recovery.  Does not flush the WAL.
 */
extern void raft_log_begin_incarnation(RaftLogWriter *writer, RaftLogRecovery *recovery);

/* --- base.c --- */

/*
 * Reads the entry at "index" into *entry, whose data then points into writer->scratch.  Raises
 * ERROR XX001 if the entry is damaged or is not in the log.
 */
extern void raft_log_fetch(RaftLogWriter *writer, RaftIndex index, RaftEntry *entry);

/*
 * Returns the index of the newest configuration entry before "index", which must be in the log or
 * be the next index to be written.  The configuration entry itself may have been dropped.
 */
extern RaftIndex raft_log_config_before(RaftLogWriter *writer, RaftIndex index);

/*
 * Returns true if the log that *recovery describes fits the Raft snapshot "base": it has the
 * snapshot's last entry with the same term, or has already dropped later entries.
 */
extern bool raft_log_knows_base(const RaftLogRecovery *recovery, const RaftLogBase *base);

/*
 * Checks the log's newest records, copies them to the ring in shared memory, and fills *recovery
 * with the state that the node starts with.  Raises an error if it finds damage.  In recover.c.
 */
extern void raft_log_recover(RaftLogWriter *writer, RaftLogRecovery *recovery);

#endif							/* RAFT_LOG_WRITER_H */
