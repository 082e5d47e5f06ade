/*-------------------------------------------------------------------------
 *
 * force.c
 *	  Leaves the group: the node continues as the only member of a new one.
 *
 * This breaks the rule on which everything else relies, because the other members are not asked.
 * So the node must be in another group: it then accepts nothing from the former members, nor do
 * they accept anything from it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "server/log/writer.h"

/*
 * Writes the new group, a higher term, the truncation and the configuration, atomically: a
 * configuration of one member fits into one WAL record.  If a start is interrupted, the next one
 * finds either all or none of this, and in the latter case retries.
 */
void
raft_log_leave_group(RaftLogWriter *writer, const RaftLogIdentity *identity,
					 const uint8 *config, uint32 config_size, uint64 clock)
{
	RaftLogMeta *meta = &writer->meta;
	RaftEntry	entry = {
		.term = meta->term + 1, .clock = clock, .wall_clock = raft_wall_clock(),
		.kind = RAFT_ENTRY_CONFIG
	};
	RaftWrite	write = {.term = meta->term + 1,.first = meta->last_index + 1,.n_entries = 1};
	uint8		header[RAFT_RECORD_HEADER];

	if (identity->kept_index != 0)
	{
		/* the former group may have committed these entries; the new one has not */
		write.first = write.truncate_from = identity->kept_index + 1;
		meta->commit = Min(meta->commit, identity->kept_index);
	}
	entry.data = config;
	entry.size = config_size;
	raft_record_header(header, write.first, &entry);
	resetStringInfo(&writer->scratch);
	appendBinaryStringInfo(&writer->scratch, (char *) header, sizeof(header));
	appendBinaryStringInfo(&writer->scratch, (const char *) config, (int) entry.size);
	memcpy(meta->group, identity->group, RAFT_GROUP_ID_BYTES);
	raft_log_write(writer, &write, writer->scratch.data, writer->scratch.len, meta->commit);
	writer->n_configs = 0;		/* the caller reads the log again */
	ereport(LOG,
			(errmsg("Raft node is the only member of a new group from entry %llu on",
					(unsigned long long) write.first)));
}
