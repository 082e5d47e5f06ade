/*-------------------------------------------------------------------------
 *
 * actions.c
 *	  Steps the core and executes its actions.  Only here do decisions of the
 *	  algorithm reach the log, the network and waiting backends.
 *
 * Actions are executed in order.  The core returns messages that depend on a write only after
 * raft_node_settle() has reported the write as durable, so nothing has to wait here.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xlog.h"
#include "replication/order/apply_state.h"
#include "replication/order/order_shmem.h"
#include "replication/order/pressure.h"
#include "server/net/outdated.h"
#include "util/injection_point.h"
#include "utils/timestamp.h"
#include "worker/node.h"

/* --- configurations --- */

void
raft_node_keep_config(RaftNode *node, RaftIndex index, const uint8 *data, uint32 size)
{
	RaftGroupConfig *slot = &node->configs[0];

	/*
	 * Reuse the array element that has the same log index, if there is one, or else the element
	 * with the lowest index.
	 */
	for (int i = 0; i < RAFT_MAX_CONFIGS; i++)
	{
		if (node->configs[i].index == index)
		{
			slot = &node->configs[i];
			break;
		}
		if (node->configs[i].index < slot->index)
			slot = &node->configs[i];
	}

	Assert(size <= RAFT_MAX_CONFIG_BYTES);
	slot->index = index;
	slot->size = size;
	memcpy(slot->data, data, size);
}

const RaftGroupConfig *
raft_node_config(RaftNode *node, RaftIndex index)
{
	for (int i = 0; i < RAFT_MAX_CONFIGS; i++)
	{
		if (node->configs[i].index == index)
			return &node->configs[i];
	}
	elog(ERROR, "could not find configuration at index %llu of the Raft log",
		 (unsigned long long) index);
}

/*
 * Removes from node->configs the configurations at index "from" or later, because the log is
 * truncated there.
 */
static void
forget_configs(RaftNode *node, RaftIndex from)
{
	for (int i = 0; i < RAFT_MAX_CONFIGS; i++)
	{
		if (node->configs[i].index >= from)
			node->configs[i].index = 0;
	}
}

/* --- writes --- */

uint64
raft_node_next_clock(RaftNode *node)
{
	return node->clock + (raft_now() - node->clock_set_at);
}

void
raft_node_set_clock(RaftNode *node, uint64 clock)
{
	node->clock = clock;
	node->clock_set_at = raft_now();
}

static void
append_record(StringInfo out, RaftIndex index, const RaftEntry *entry)
{
	uint8		header[RAFT_RECORD_HEADER];

	raft_record_header(header, index, entry);
	appendBinaryStringInfo(out, (const char *) header, sizeof(header));
	if (entry->size > 0)
		appendBinaryStringInfo(out, (const char *) entry->data, entry->size);
}

/*
 * Call this for each entry that is written to the log.  Keeps the payload of a configuration, tells
 * the applier the index of a RAFT_ENTRY_SKIP, and remembers the index of the last
 * RAFT_ENTRY_GROUPED.
 */
static void
note_entry(RaftNode *node, RaftIndex index, const RaftEntry *entry)
{
	if (entry->kind == RAFT_ENTRY_CONFIG)
		raft_node_keep_config(node, index, entry->data, entry->size);
	else if (entry->kind == RAFT_ENTRY_SKIP)
		raft_applying_note_skip(node->group, index);
	else if (entry->kind == RAFT_ENTRY_GROUPED)
		node->last_grouped = Max(node->last_grouped, index);
}

/*
 * Does note_entry() for an entry from the leader, and sets node->clock to the time that the entry
 * carries.  If a session of this node has proposed the entry, tells that session its index and
 * term.
 */
static void
note_received(RaftNode *node, RaftIndex index, const RaftEntry *entry)
{
	note_entry(node, index, entry);
	raft_node_set_clock(node, entry->clock);
	if (entry->origin.node == node->id)
	{
		raft_slot_placed(node->group->slots, &entry->origin, index, entry->term);
		node->pace.last_own = index;
	}
}

/*
 * Stores the xid of the session that is going to commit this entry, if there is one, in the record
 * at the end of node->records.  "index" is the log index of an entry received from the leader, or 0
 * for an entry that this node appends as the leader.
 */
static void
set_session_xid(RaftNode *node, RaftIndex index, const RaftEntry *entry)
{
	char	   *record = node->records.data + node->records.len - entry->size - RAFT_RECORD_HEADER;

	if (entry->origin.node == node->id && raft_is_transaction(entry->kind))
		raft_record_set_xid((uint8 *) record,
							raft_order_xid(node->group, entry->origin.slot, index, entry->term));
}

/*
 * Encodes the entries that this leader appends, proposals or its no-op, into node->records.  This
 * cannot be done earlier, because a record contains its index and term.
 */
static void
encode_own_records(RaftNode *node, const RaftEvent *event, const RaftWrite *write)
{
	uint64		wall_clock = raft_wall_clock();

	for (uint32 i = 0; i < write->n_entries; i++)
	{
		RaftEntry	entry = raft_written_entry(node->core, event, write, i);

		if (event->type != RAFT_EVENT_PROPOSE)
			entry.clock = raft_node_next_clock(node);	/* a no-op or a forwarded command has no
														 * time from this node yet */
		entry.wall_clock = wall_clock;
		if (write->source == RAFT_WRITE_NOOP)
			raft_node_describe_election(node, &entry);
		note_entry(node, write->first + i, &entry);
		raft_node_note_appended(node, write->first + i, &entry);
		node->n_padding = entry.kind == RAFT_ENTRY_PADDING ? node->n_padding + 1 : 0;
		append_record(&node->records, write->first + i, &entry);
		set_session_xid(node, 0, &entry);
	}
}

/* Copies the records of received entries from their frame, where they are encoded already. */
static void
copy_received_records(RaftNode *node, const RaftWrite *write)
{
	for (uint32 i = 0; i < write->n_entries; i++)
	{
		const RaftEntry *entry = &node->received[write->skip + i];

		note_received(node, write->first + i, entry);
		appendBinaryStringInfo(&node->records, (const char *) entry->data - RAFT_RECORD_HEADER,
							   RAFT_RECORD_HEADER + entry->size);
		set_session_xid(node, write->first + i, entry);
	}
}

/*
 * Executes RAFT_ACTION_WRITE: writes term, vote, truncation and entries, without flushing.  If
 * write->base is set, restarts the log after the installed Raft snapshot instead.
 */
static void
execute_write(RaftNode *node, const RaftEvent *event, const RaftWrite *write)
{
	if (write->base != 0)
	{
		raft_node_begin_log(node, write);
		node->written = write->op;
		return;
	}
	if (write->truncate_from != 0)
	{
		forget_configs(node, write->truncate_from);
		if (write->truncate_from <= node->range_last)
			node->range_first = node->range_last = 0;
	}

	resetStringInfo(&node->records);
	if (write->source == RAFT_WRITE_EVENT && event->type == RAFT_EVENT_RECEIVE &&
		event->u.receive.message->type == RAFT_MSG_APPEND)
		copy_received_records(node, write);
	else if (write->source != RAFT_WRITE_NOTHING)
		encode_own_records(node, event, write);

	raft_injection_point("writing");
	raft_log_write(node->writer, write, node->records.data, node->records.len, node->commit);
	raft_injection_point("written");
	node->written = write->op;
	if (write->term != node->written_term)
	{
		node->written_term = write->term;
		node->term_op = write->op;
	}
	if (write->source == RAFT_WRITE_NOOP)
	{
		raft_group_set_first_of_term(node->group, write->first);
		raft_order_lead(node->group, write->term, write->first);
	}
	node->status.entries_appended += write->n_entries;
}

/* --- messages --- */

/*
 * Reads the entries first to last into node->range, for sending.  Returns false if the log does not
 * have them all.  Peers often get the same entries, so the last range is cached.
 */
static bool
read_range(RaftNode *node, RaftIndex first, RaftIndex last)
{
	uint8	   *records;

	if (node->range_first == first && node->range_last == last)
		return true;

	node->range_first = node->range_last = 0;
	resetStringInfo(&node->range);
	if (raft_log_read(node->reader, first, last, MaxAllocSize, &node->range) != last)
		return false;

	/* Clear the xids in the copy: they have a meaning only on this server. */
	records = (uint8 *) node->range.data;
	for (int at = 0; at < node->range.len; at += raft_record_length(records + at))
		raft_record_set_xid(records + at, 0);
	node->range_first = first;
	node->range_last = last;
	return true;
}

/*
 * Encodes the entries of a message other than an append into node->records.  They have no log index,
 * so they are numbered from 1.
 */
static void
encode_unplaced(RaftNode *node, const RaftMessage *message)
{
	resetStringInfo(&node->records);
	for (uint32 i = 0; i < message->n_entries; i++)
	{
		RaftEntry	entry = message->entries[i];

		entry.term = message->term;
		append_record(&node->records, 1 + i, &entry);
	}
}

static void
execute_send(RaftNode *node, const RaftMessage *message)
{
	const char *records = NULL;
	Size		size = 0;
	RaftMessage extended = *message;
	RaftEntry	reason = {.kind = RAFT_ENTRY_NOOP,.data = (const uint8 *) node->transfer_reason};

	if (message->type == RAFT_MSG_ACCEPTED)
		extended.accepted.cost = raft_pressure_report(node->group);
	else if (message->type == RAFT_MSG_TRANSFER && !message->transfer.resigned)
	{
		reason.size = strlen(node->transfer_reason);
		extended.entries = &reason;
		extended.n_entries = 1;
		encode_unplaced(node, &extended);
		records = node->records.data;
		size = node->records.len;
	}
	else if (message->type == RAFT_MSG_FORWARD)
	{
		encode_unplaced(node, message);
		raft_node_note_forwarded(node, message);
		records = node->records.data;
		size = node->records.len;
	}
	else if (message->n_entries > 0)
	{
		/* If the entries cannot be read now, drop the message; the core will send it again. */
		if (!read_range(node, message->append.previous + 1,
						message->append.previous + message->n_entries))
			return;
		records = node->range.data;
		size = node->range.len;
	}
	(void) raft_peer_send(node->peers, &extended, records, size);
}

/* --- proposals --- */

/*
 * Returns true if a session waits for the entries of this proposal event.  Returns false for
 * entries that the node worker has proposed itself: configurations, releases, padding and
 * RAFT_ENTRY_AWAIT_ROLES.  That may also stand among the sessions' entries, but never last.
 */
static bool
has_proposer(const RaftEvent *event)
{
	return event->u.propose.entries[event->u.propose.n_entries - 1].origin.serial != 0;
}

/* Executes RAFT_ACTION_PLACED: tells the proposing sessions the indexes of their entries. */
static void
execute_placed(RaftNode *node, const RaftEvent *event, const RaftAction *action)
{
	if (!has_proposer(event))
		return;
	raft_order_placed(node->group, event->u.propose.entries, action->u.placed.n_entries,
					  action->u.placed.first);
	for (uint32 i = 0; i < action->u.placed.n_entries; i++)
	{
		const RaftEntry *entry = &event->u.propose.entries[i];
		RaftIndex	index = action->u.placed.first + i;

		if (raft_is_transaction(entry->kind))
			raft_pace_placed(node, index);
		raft_slot_placed(node->group->slots, &entry->origin, index, action->u.placed.term);
		node->pace.last_own = index;
	}
}

/*
 * Tells a session that its entry was not appended.  The outcome is stored in the session's proposal
 * slot before the pending commit is marked as refused, because the session reads them in the
 * opposite order.
 */
void
raft_node_refuse(RaftNode *node, uint8 kind, const RaftOrigin *origin, RaftOutcome outcome,
				 RaftNodeId leader)
{
	raft_slot_refused(node->group->slots, origin, outcome, leader);
	if (raft_is_transaction(kind))
		raft_order_refused(node->group, origin->slot);
}

/*
 * Refuses the commands that the core could not forward, because no leader is known or the leader
 * has changed.
 */
static void
execute_forward_refused(RaftNode *node, const RaftEvent *event)
{
	for (uint32 i = 0; i < event->u.forward.n_entries; i++)
		raft_slot_refused(node->group->slots, &event->u.forward.entries[i].origin,
						  RAFT_OUTCOME_NO_LEADER, 0);
}

/* Executes RAFT_ACTION_REFUSED: tells the proposing sessions why the core has refused. */
static void
execute_refused(RaftNode *node, const RaftEvent *event, const RaftAction *action)
{
	RaftOutcome outcome = RAFT_OUTCOME_NOT_LEADER;
	RaftNodeId	leader = action->u.refused.leader;

	if (event->type == RAFT_EVENT_FORWARD)
		execute_forward_refused(node, event);
	if (event->type != RAFT_EVENT_PROPOSE)
		return;					/* nobody to tell; a refused leadership transfer will be requested
								 * again */
	if (event->u.propose.entries[0].kind == RAFT_ENTRY_RELEASE ||
		event->u.propose.entries[0].kind == RAFT_ENTRY_PADDING)
		return;					/* no session waits, and we will propose it again */
	if (!has_proposer(event))
	{
		/* This is not expected: we check the conditions before we propose a configuration. */
		elog(LOG, "configuration of the Raft group was refused for reason %d",
			 (int) action->u.refused.reason);
		return;
	}
	if (action->u.refused.reason == RAFT_REFUSED_STOPPED)
		outcome = RAFT_OUTCOME_STOPPED;
	else if (action->u.refused.reason == RAFT_REFUSED_TRANSFER)
		leader = 0;				/* the next leader is not known yet */
	else if (action->u.refused.reason != RAFT_REFUSED_NOT_LEADER)
		outcome = RAFT_OUTCOME_OUTDATED;

	for (uint32 i = 0; i < event->u.propose.n_entries; i++)
		raft_node_refuse(node, event->u.propose.entries[i].kind,
						 &event->u.propose.entries[i].origin, outcome, leader);
	node->status.proposals_refused += event->u.propose.n_entries;
}

/* --- commit, role, configuration --- */

/* Returns true if the entry at this index is a RAFT_ENTRY_GROUPED.  Overwrites node->records. */
static bool
is_grouped(RaftNode *node, RaftIndex index)
{
	resetStringInfo(&node->records);
	return index <= node->last_grouped &&
		raft_log_read(node->reader, index, index, MaxAllocSize, &node->records) == index &&
		raft_record_kind((const uint8 *) node->records.data) == RAFT_ENTRY_GROUPED;
}

/*
 * Executes RAFT_ACTION_COMMIT: advances the commit index, and publishes the "ready" index, up to
 * which entries may be applied.
 */
static void
execute_commit(RaftNode *node, const RaftAction *action)
{
	RaftIndex	ready = action->u.commit.ready;

	/*
	 * Do not let "ready" end within a commit group, which must become visible as a whole.  If the
	 * rest of a group was lost, the next leader's first entry ends the group.
	 */
	while (ready > Max(node->ready, node->visible) && is_grouped(node, ready))
		ready--;

	/*
	 * Wake the sessions that wait for a configuration change.  They wait until its entry is ready,
	 * which can be later than its commit.
	 */
	if (node->ready < node->config_index && action->u.commit.commit >= node->config_index)
		node->state_changed = true;
	node->commit = action->u.commit.commit;
	if (ready > node->ready)
	{
		node->ready = ready;
		pg_write_barrier();		/* readers must see raft_applying_note_skip()'s write before the
								 * new index */
		raft_group_set_ready(node->group, node->ready);
		raft_injection_point("ready");
	}
}

const char *
raft_node_member_name(RaftNode *node, RaftNodeId id)
{
	const char *name = raft_group_member_name(node->group, id);

	if (name == NULL)
		name = raft_peers_name(node->peers, id);	/* the member may be missing from our
													 * configuration */
	return name != NULL ? name : psprintf("%u", id);
}

/* Executes RAFT_ACTION_ROLE: publishes a change of role, term or leader. */
static void
execute_role(RaftNode *node, const RaftAction *action)
{
	RaftGroup  *group = node->group;
	RaftRole	to = action->u.role.to;
	RaftNodeId	leader = action->u.role.leader;

	if (to != RAFT_LEADER)
		raft_order_depose(group);
	if (leader != 0)
		node->timed_out_at = 0;
	node->role = to;
	node->state_changed = true;
	node->read_again = node->now;	/* at once ask the new leader for the read index */
	raft_group_set_term(group, action->u.role.term);

	if (to == RAFT_LEADER && action->u.role.from != to)
	{
		raft_group_set_first_of_term(group, PG_UINT64_MAX); /* the real index is set when the next
															 * action appends the no-op */
		pg_write_barrier();
		raft_node_begin_interim(node);
		raft_peers_report_down(node->peers);
	}
	else
		node->interim_until = 0;

	/*
	 * Publish an interim leader, or a witness that leads, as "no leader": it leads only until it
	 * can transfer the leadership, so clients should wait for the next leader.
	 */
	raft_group_set_role(group, to,
						node->interim_until != 0 || raft_node_is_witness(node, leader) ? 0 : leader);

	if (to == RAFT_LEADER)
	{
		node->successor = 0;
		raft_node_lead_formation(node);
		raft_node_check_addresses(node);
	}
	if (action->u.role.from != to)
	{
		node->status.role_since = GetCurrentTimestamp();
		if (to == RAFT_CANDIDATE)
			node->status.elections++;
		else if (to == RAFT_LEADER)
			node->status.leaderships++;
	}
}

static void
execute_peer_lost(RaftNode *node, const RaftAction *action)
{
	ereport(WARNING,
			(errmsg("Raft node \"%s\" has lost durable log entries",
					raft_node_member_name(node, action->u.lost.peer)),
			 errdetail("It had acknowledged entries up to %llu, but its log matches only up to %llu. It no longer counts for any decision.",
					   (unsigned long long) action->u.lost.confirmed,
					   (unsigned long long) action->u.lost.agrees)));
}

/* Executes RAFT_ACTION_CONTRADICTED: stops this node for good. */
static void
execute_contradicted(RaftNode *node, const RaftAction *action)
{
	const char *leader = raft_node_member_name(node, action->u.contradicted.leader);

	raft_stop_contradicted_node(psprintf("Its leader \"%s\" has replaced entry %llu.", leader,
										 (unsigned long long) action->u.contradicted.index));
}

/*
 * Executes RAFT_ACTION_CONFIG: makes the configuration at this log index the active one.  Passes
 * its members to the network layer, copies them into *node, and publishes the configuration for
 * other processes.
 */
static void
execute_config(RaftNode *node, RaftIndex index)
{
	const RaftGroupConfig *config = raft_node_config(node, index);
	RaftConfig	decoded;
	RaftMemberInfo members[RAFT_MAX_MEMBERS];

	if (raft_config_decode(config->data, config->size, &decoded, members) != RAFT_DECODE_OK)
		elog(ERROR, "could not decode configuration at index %llu of the Raft log",
			 (unsigned long long) index);

	/*
	 * A configuration from before this node joined may not have the current log IDs of the other
	 * members.  In that case, pass an empty list of members, so that the network layer treats all
	 * peers as guests: we reach each with the log ID and connection string that it reports when it
	 * connects.
	 */
	raft_peers_configure(node->peers, members,
						 node->id > decoded.highest_id ? 0 : decoded.n_members);
	raft_node_take_members(node, index, &decoded, members);
	raft_node_publish_config(node, config);
	node->state_changed = true;
}

/* --- stepping --- */

static void
execute_action(RaftNode *node, const RaftEvent *event, const RaftAction *action)
{
	switch (action->type)
	{
		case RAFT_ACTION_WRITE:
			execute_write(node, event, &action->u.write);
			break;
		case RAFT_ACTION_SEND:
			Assert(action->u.send.after <= node->durable);
			execute_send(node, &action->u.send.message);
			break;
		case RAFT_ACTION_COMMIT:
			execute_commit(node, action);
			break;
		case RAFT_ACTION_PLACED:
			execute_placed(node, event, action);
			break;
		case RAFT_ACTION_REFUSED:
			execute_refused(node, event, action);
			break;
		case RAFT_ACTION_ROLE:
			execute_role(node, action);
			raft_node_explain_role(node, event, action);
			node->availability.has_slow_log |= raft_node_steps_down_for_its_log(node, event, action);
			break;
		case RAFT_ACTION_PEER_LOST:
			execute_peer_lost(node, action);
			break;
		case RAFT_ACTION_CONTRADICTED:
			execute_contradicted(node, action);
			break;
		case RAFT_ACTION_SNAPSHOT_NEEDED:
			if (action->u.needed.stuck)
				raft_node_need_repair(node, action->u.needed.from, action->u.needed.at_least);
			else
				raft_node_need_snapshot(node, action->u.needed.from, action->u.needed.at_least);
			break;
		case RAFT_ACTION_TRANSFER:
			raft_node_explain_transfer(node, event, action->u.transfer.to);
			raft_node_note_successor(node, action->u.transfer.to);
			break;
		case RAFT_ACTION_READ:
			raft_node_answer_reads(node, action->u.read.context, action->u.read.index);
			break;
		case RAFT_ACTION_FORWARD_REFUSED:
			raft_node_forward_refused(node, action->u.forward_refused.round,
									  action->u.forward_refused.reason);
			break;
		case RAFT_ACTION_CONFIG:
			execute_config(node, action->u.config.index);
			break;
	}
}

void
raft_node_step(RaftNode *node, RaftEvent *event)
{
	const RaftActions *actions;

	event->now = node->now;
	actions = raft_step(node->core, event);
	for (uint32 i = 0; i < actions->n; i++)
		execute_action(node, event, &actions->item[i]);
	node->deadline = actions->deadline;
}

/* --- the disk --- */

bool
raft_node_is_flushing(RaftNode *node)
{
	return node->durable < node->written;
}

/*
 * Requests one flush for everything that the iteration has written.  Appends are sent first,
 * so that the followers' disks work at the same time as ours (§10.2.1 of the
 * dissertation).  The core holds back messages that must not be sent yet.
 */
static void
request_flush(RaftNode *node)
{
	RaftGroup  *group = node->group;
	RaftUnflushed *last = &node->unflushed[Max(node->n_unflushed - 1, 0)];
	bool		full = node->n_unflushed == RAFT_MAX_UNFLUSHED;

	if (node->n_unflushed > 0 ? last->op == node->written : node->durable == node->written)
		return;
	raft_injection_point("placed");
	raft_peers_flush(node->peers);

	/*
	 * If node->unflushed is full, extend its last element.  The writes of that element are then
	 * reported as durable a little later.
	 */
	if (node->n_unflushed > 0 && !full)
		last++;
	if (!full)
		node->n_unflushed++;
	last->op = node->written;
	last->end = raft_log_end(node->writer);

	if (last->end > GetFlushRecPtr(NULL))
	{
		raft_group_request_flush(group, last->end);
		node->status.flushes++;
	}
}

/*
 * Reports to the core the last log write whose WAL has been flushed.  Returns false if no further
 * write has become durable.
 */
static bool
report_durable(RaftNode *node)
{
	RaftEvent	event = {.type = RAFT_EVENT_WRITE_DURABLE};
	XLogRecPtr	flushed;
	int			n = 0;

	if (node->n_unflushed == 0)
		return false;
	flushed = GetFlushRecPtr(NULL);
	while (n < node->n_unflushed && node->unflushed[n].end <= flushed)
		n++;
	if (n == 0)
		return false;

	/* the core will acknowledge these entries, so they must survive a power failure */
	if (node->unflushed[n - 1].end > GetFlushRecPtr(NULL))
		elog(FATAL, "Raft log would be reported as durable up to unflushed WAL position %X/%X",
			 LSN_FORMAT_ARGS(node->unflushed[n - 1].end));
	node->durable = event.u.op = node->unflushed[n - 1].op;
	node->n_unflushed -= n;
	memmove(node->unflushed, node->unflushed + n, node->n_unflushed * sizeof(RaftUnflushed));

	node->now = raft_now();
	raft_injection_point("durable");
	raft_node_step(node, &event);
	raft_injection_point("reported");
	return true;
}

void
raft_node_settle(RaftNode *node)
{
	do
		request_flush(node);
	while (report_durable(node));
}
