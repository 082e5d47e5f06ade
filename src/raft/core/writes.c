/*-------------------------------------------------------------------------
 *
 * writes.c
 *	  Writes that the host has started, and messages that wait for them.
 *
 * Writes are numbered ops and become durable in order, so one number says which of them
 * are durable.  A message that confirms a term, a vote or entries is sent only after the op
 * that wrote them has become durable.  It is dropped if the term has changed by then.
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

/* Starts a write, which always contains term and vote. */
static RaftOp
start_write(RaftCore *core, const RaftWrite *what)
{
	RaftWrite  *write = &raft_add_action(core, RAFT_ACTION_WRITE)->u.write;

	*write = *what;
	write->op = ++core->written;
	write->term = core->term;
	write->vote = core->vote;
	write->lease_length = core->lease_length;
	write->first = core->trail.last + 1 - write->n_entries;

	if (core->hard_dirty)
	{
		core->term_op = write->op;
		core->hard_dirty = false;
	}

	/*
	 * If the array of pending writes is full, two writes share its last element.  We then learn
	 * that the earlier one is durable only together with the later one, which is late but never
	 * wrong.
	 */
	if (core->n_pending == RAFT_LIMIT_PENDING)
		core->n_pending--;
	else
	{
		core->pending[core->n_pending].started = core->now;
		core->pending[core->n_pending].first = RAFT_NEVER;
	}
	if (write->n_entries > 0)
		core->pending[core->n_pending].first =
			raft_min(core->pending[core->n_pending].first, write->first);
	core->pending[core->n_pending].op = write->op;
	core->pending[core->n_pending].last = core->trail.last;
	core->n_pending++;
	return write->op;
}

/* Starts a truncation, an append, or both.  The trail must already show the result. */
RaftOp
writes_start(RaftCore *core, RaftIndex truncate_from, RaftWriteSource source,
			 uint32_t skip, uint32_t n_entries)
{
	return start_write(core, &(RaftWrite) {
		.truncate_from = truncate_from, .source = source, .skip = skip, .n_entries = n_entries
	});
}

/*
 * Starts the write that empties the log, so that it continues after a Raft snapshot.  The snapshot is durable, so
 * nothing has to wait for this write: if it is lost, the next start does the same again.
 */
void
writes_begin_again(RaftCore *core)
{
	core->durable = core->trail.last;
	for (uint32_t i = 0; i < core->n_pending; i++)
	{
		core->pending[i].first = RAFT_NEVER;
		core->pending[i].last = core->trail.last;
	}
	(void) start_write(core, &(RaftWrite) {.base = core->trail.last});
}

/* Writes term and vote if they have changed and no write contains the change yet. */
void
writes_persist_hard_state(RaftCore *core)
{
	if (core->hard_dirty)
		writes_start(core, 0, RAFT_WRITE_NOTHING, 0, 0);
}

/*
 * Called when the entries from this log index on have been truncated.  The pending writes that appended them will
 * still be reported as durable, but must no longer make these indexes durable, since other entries may be there by
 * then (the "append ABA" problem).
 */
void
writes_truncated(RaftCore *core, RaftIndex from)
{
	core->durable = raft_min(core->durable, from - 1);
	for (uint32_t i = 0; i < core->n_pending; i++)
		core->pending[i].last = raft_min(core->pending[i].last, from - 1);
}

/*
 * Returns the op on which the entries up to this one depend: the newest pending one that
 * appended any of them, or else the one that made the durable entries durable.
 */
RaftOp
writes_op_of(const RaftCore *core, RaftIndex upto)
{
	for (uint32_t i = core->n_pending; i > 0; i--)
	{
		const RaftPending *pending = &core->pending[i - 1];

		if (pending->first <= raft_min(upto, pending->last))
			return pending->op;
	}
	return core->durable_op;
}

static void
emit_send(RaftCore *core, const RaftMessage *message, RaftOp after)
{
	RaftAction *action = raft_add_action(core, RAFT_ACTION_SEND);

	raft_assert(core, after <= core->synced);
	raft_assert(core, message->to != core->self && message->to != 0);
	action->u.send.message = *message;
	action->u.send.after = after;
}

/*
 * Sends a message of the current term as soon as term and vote are durable.  Sets its
 * sender, boot count and term.  Anything else that it depends on must already be durable.
 */
void
writes_send(RaftCore *core, RaftMessage *message, RaftOp depends)
{
	writes_persist_hard_state(core);
	message->from = core->self;
	message->boot = core->boot;
	message->term = core->term;
	depends = raft_max(core->term_op, depends);
	if (core->term_op <= core->synced)
		emit_send(core, message, depends);
	else if (core->n_held < RAFT_LIMIT_HELD)
	{
		core->held[core->n_held].op = depends;
		core->held[core->n_held].message = *message;
		core->n_held++;
	}
	/* otherwise drop it, as the network might: it will be sent again */
}

/*
 * Handles the host's report that the writes up to number "op" are durable: advances the durable index, and sends
 * the messages that were waiting for them.
 */
void
writes_durable(RaftCore *core, RaftOp op)
{
	uint32_t	done = 0;
	uint32_t	kept = 0;

	raft_assert(core, op <= core->written);
	if (op <= core->synced)
		return;
	core->synced = op;

	while (done < core->n_pending && core->pending[done].op <= op)
	{
		if (core->pending[done].first <= core->pending[done].last)
			core->durable_op = core->pending[done].op;
		core->durable = core->pending[done++].last;
	}
	for (uint32_t i = done; i < core->n_pending; i++)
		core->pending[i - done] = core->pending[i];
	core->n_pending -= done;
	raft_assert(core, core->durable <= core->trail.last);

	for (uint32_t i = 0; i < core->n_held; i++)
	{
		const RaftHeld *held = &core->held[i];

		if (held->op > core->synced)
			core->held[kept++] = *held;
		else if (held->message.term == core->term)
			emit_send(core, &held->message, held->op);
	}
	core->n_held = kept;
}

/*
 * Returns the time at which we consider the disk stuck, unless the oldest pending write is durable by then.
 * Returns RAFT_NEVER if there is no such write.
 */
RaftTime
writes_stuck_at(const RaftCore *core)
{
	if (core->n_pending == 0 || core->settings.disk_timeout == 0)
		return RAFT_NEVER;
	return core->pending[0].started + core->settings.disk_timeout;
}
