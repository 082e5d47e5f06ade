/*-------------------------------------------------------------------------
 *
 * skip.c
 *	  Finds and executes the group's decisions to skip a command or transaction (raft_skip()).
 *
 * A "decision" is an entry of kind RAFT_ENTRY_SKIP, which comes later in the log than the entry
 * that it skips.  So before the applier executes an entry, it looks ahead for decisions in the
 * committed part of the log.  The node worker publishes the index of the last decision
 * (raft_applying_skips_end()), so the applier looks ahead only up to that index, and not at all if
 * there is none.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "miscadmin.h"
#include "replication/apply/kinds.h"
#include "server/tables/skips.h"
#include "util/assert.h"

typedef struct Decision
{
	RaftIndex	index;			/* log index of the entry to skip */
	RaftIndex	decided_at;
} Decision;

struct RaftDecisions
{
	MemoryContext context;
	RaftIndex	seen;			/* the log has been searched for raft_skip() entries up to this
								 * index */
	List	   *list;			/* a Decision for each raft_skip() entry found, in log order */
};

RaftDecisions *
raft_decisions_create(MemoryContext context)
{
	RaftDecisions *decisions = MemoryContextAllocZero(context, sizeof(RaftDecisions));

	decisions->context = context;
	return decisions;
}

RaftIndex
raft_skip_target(const RaftEntry *entry)
{
	char		digits[24];
	char	   *end = digits;
	uint64		index = 0;

	if (entry->size > 0 && entry->size < sizeof(digits))
	{
		memcpy(digits, entry->data, entry->size);
		digits[entry->size] = '\0';
		index = strtou64(digits, &end, 10);
	}
	if (index == 0 || *end != '\0')
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("invalid index in a decision to skip a command")));
	return (RaftIndex) index;
}

/*
 * raft_log_visit() callback that adds the RAFT_ENTRY_SKIP entry at index "decided_at" to the
 * RaftDecisions in "arg".
 */
static void
add_decision(void *arg, RaftIndex decided_at, const RaftEntry *entry)
{
	RaftDecisions *decisions = arg;
	RaftIndex	index = raft_skip_target(entry);
	MemoryContext old_context = MemoryContextSwitchTo(decisions->context);
	Decision   *decision = palloc(sizeof(Decision));

	decision->index = index;
	decision->decided_at = decided_at;
	decisions->list = lappend(decisions->list, decision);
	decisions->seen = decided_at;
	MemoryContextSwitchTo(old_context);
}

/*
 * Searches one more portion of the log for raft_skip() entries, from decisions->seen + 1 up to
 * "last" at most, and adds them to "decisions". Returns false if no entry could be read.
 */
static bool
read_more(RaftDecisions *decisions, RaftLogReader *reader, RaftIndex last)
{
	RaftIndex	end = raft_log_visit(reader, decisions->seen + 1, last, RAFT_ENTRY_SKIP, add_decision,
									 decisions);

	decisions->seen = Max(decisions->seen, end);
	return end != 0;
}

void
raft_decisions_look(RaftDecisions *decisions, RaftLogReader *reader, RaftIndex applied,
					RaftIndex last)
{
	decisions->seen = Max(decisions->seen, applied);
	while (decisions->list != NIL &&
		   ((Decision *) linitial(decisions->list))->decided_at <= applied)
	{
		pfree(linitial(decisions->list));
		decisions->list = list_delete_first(decisions->list);
	}
	while (decisions->seen < last)
	{
		if (!read_more(decisions, reader, last))
			ereport(ERROR,
					(errcode(ERRCODE_DATA_CORRUPTED),
					 errmsg("entry %llu is not in the log of this node",
							(unsigned long long) (decisions->seen + 1))));
		CHECK_FOR_INTERRUPTS();
	}
}

/*
 * Returns the index of the first committed, unapplied entry that would be skipped by a raft_skip()
 * entry which is not yet known to be committed, or 0 if there is none.
 *
 * Such a raft_skip() entry may in fact be committed, since a restarted node learns of commits only
 * gradually. This node may even have skipped the target before it crashed, and so must not execute
 * the target now.
 */
RaftIndex
raft_decisions_first_undecided(RaftLogReader *reader, RaftIndex applied, RaftIndex ready,
							   RaftIndex last)
{
	RaftDecisions pending = {.context = CurrentMemoryContext,.seen = ready};
	RaftIndex	first = 0;

	while (pending.seen < last && read_more(&pending, reader, last))
		CHECK_FOR_INTERRUPTS();
	foreach_ptr(const Decision, decision, pending.list)
	{
		RaftIndex	index = decision->index;

		if (index > applied && index <= ready && (first == 0 || index < first))
			first = index;
	}
	return first;
}

bool
raft_decisions_complete(const RaftDecisions *decisions, RaftIndex last)
{
	return decisions->seen >= last;
}

/*
 * Returns the index of the first cached raft_skip() entry that skips the entry at "index", or 0 if
 * there is none. If there are several, all nodes agree on the first, because a node that has a
 * later one in its log also has the first.
 */
RaftIndex
raft_decisions_find(const RaftDecisions *decisions, RaftIndex index)
{
	foreach_ptr(const Decision, decision, decisions->list)
	{
		if (decision->index == index)
			return decision->decided_at;
	}
	return 0;
}

void
raft_skip_prepare(RaftIndex index, RaftBatchEntry *item, const RaftDecisions *decisions)
{
	item->skipped_by = raft_decisions_find(decisions, index);
}

/*
 * Records in raft.failures and raft.skips that raft_skip() has skipped the entry at "index".  The
 * error message is the same on every node, unlike the errors that the entry may have caused before
 * it was skipped.
 */
void
raft_skip_record(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	raft_assert(item->skipped_by > index);
	item->sqlstate = RAFT_ERRCODE_SKIPPED;
	item->message = psprintf("the %s was skipped by the decision of the group at index %llu",
							 raft_is_command(&item->entry) ? "command" : "transaction",
							 (unsigned long long) item->skipped_by);
	raft_record_failure(run, index, item);
	raft_skips_add(index, item->skipped_by, false);
}

/*
 * Applies a raft_skip() entry. The entry that it names comes earlier in the log, and should have
 * been skipped already; raises an ERROR if raft.skips does not list that entry, which means that
 * this node has executed it.
 */
void
raft_skip_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	RaftIndex	target = raft_skip_target(&item->entry);

	if (!raft_skips_contain(target))
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("entry %llu skips entry %llu, which this node has executed",
						(unsigned long long) index, (unsigned long long) target),
				 errdetail("Other members have not executed it, so their tables differ from those of this node."),
				 errhint("Undo its effects manually, then confirm that with raft_skip_undone(%llu).",
						 (unsigned long long) target)));
}
