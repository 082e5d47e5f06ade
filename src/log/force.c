/*-------------------------------------------------------------------------
 *
 * force.c
 *	  Leaves the group: the node continues as the only member of a new one.
 *
 * This breaks the rule on which everything else relies, because the other members are not asked.  So
 * the node must be in another group: it then accepts nothing from the former members, nor do they
 * accept anything from it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "log/writer.h"

/* Encodes the newest configuration with this node as the only member, a voter.  Returns its size. */
static uint32
encode_alone(const RaftLogMeta *meta, const RaftLogRecovery *recovery, uint8 out[RAFT_MAX_CONFIG_BYTES])
{
	uint32		newest = recovery->boot.n_configs - 1;
	RaftConfig	config;
	RaftMemberInfo members[RAFT_MAX_MEMBERS];

	if (raft_config_decode(recovery->config_data[newest], recovery->config_size[newest],
						   &config, members) != RAFT_DECODE_OK)
		raft_log_report_damage(recovery->boot.configs[newest].index, NULL);
	for (uint32 i = 0; i < config.n_members; i++)
	{
		if (members[i].id != meta->node)
			continue;
		members[i].flags = RAFT_MEMBER_VOTER;
		members[i].log_id = meta->log_id;
		return (uint32) raft_config_encode(out, RAFT_MAX_CONFIG_BYTES, &members[i], 1, config.highest_id);
	}
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("this node is not a member of its Raft group")));
	return 0;
}

/*
 * Writes the new group, a higher term and the configuration, atomically.  If a start is
 * interrupted, the next one finds either all or none of this, and in the latter case
 * repeats it.
 */
void
raft_log_leave_group(RaftLogWriter *writer, const RaftLogIdentity *identity, RaftLogRecovery *recovery)
{
	RaftLogMeta *meta = &writer->meta;
	RaftEntry	entry = {.term = meta->term + 1,.clock = recovery->clock,.wall_clock = raft_wall_clock(),.kind = RAFT_ENTRY_CONFIG};
	RaftWrite	write = {.term = meta->term + 1,.first = meta->last_index + 1,.n_entries = 1};
	uint8	   *config = palloc(RAFT_MAX_CONFIG_BYTES);
	uint8		header[RAFT_RECORD_HEADER];

	entry.data = config;
	entry.size = encode_alone(meta, recovery, config);
	raft_record_header(header, write.first, &entry);
	resetStringInfo(&writer->scratch);
	appendBinaryStringInfo(&writer->scratch, (char *) header, sizeof(header));
	appendBinaryStringInfo(&writer->scratch, (char *) config, (int) entry.size);
	memcpy(meta->group, identity->group, RAFT_GROUP_ID_BYTES);
	raft_log_write(writer, &write, writer->scratch.data, writer->scratch.len, meta->commit);
	pfree(config);
	writer->n_configs = 0;		/* the caller reads the log again */
	ereport(LOG,
			(errmsg("Raft node is the only member of a new group from entry %llu on",
					(unsigned long long) write.first)));
}
