/*-------------------------------------------------------------------------
 *
 * entries.c
 *	  What every host needs to know: which entries a write appends.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

RaftEntry
raft_written_entry(const RaftCore *core, const RaftEvent *event, const RaftWrite *write, uint32_t i)
{
	RaftEntry	entry = {.kind = RAFT_ENTRY_NOOP};
	uint32_t	position = write->skip + i;

	raft_assert(core, i < write->n_entries);
	if (write->source == RAFT_WRITE_EVENT && event->type == RAFT_EVENT_RECEIVE)
	{
		raft_assert(core, position < event->u.receive.message->n_entries);
		entry = event->u.receive.message->entries[position];
		if (event->u.receive.message->type == RAFT_MSG_APPEND)
			return entry;
	}
	else if (write->source == RAFT_WRITE_EVENT)
	{
		raft_assert(core, event->type == RAFT_EVENT_PROPOSE);
		raft_assert(core, position < event->u.propose.n_entries);
		entry = event->u.propose.entries[position];
	}
	entry.term = write->term;
	return entry;
}
