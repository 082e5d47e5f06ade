/*-------------------------------------------------------------------------
 *
 * skip.c
 *	  Finds and executes the entries by which the group skips a command or transaction (raft_skip()).
 *
 * A skip entry, of kind RAFT_ENTRY_SKIP, comes later in the log than the entry that it skips.
 * So before the applier executes an entry, it looks ahead for skip entries in the committed part
 * of the log.  The node worker publishes the index of the last one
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

typedef struct SkipEntry
{
	RaftIndex	index;			/* log index of the entry to skip */
	RaftIndex	decided_at;
} SkipEntry;

struct RaftSkipCache
{
	MemoryContext context;
	RaftIndex	seen;			/* the log has been searched for raft_skip() entries up to this
								 * index */
	List	   *list;			/* a SkipEntry for each raft_skip() entry found, in log order */
};

RaftSkipCache *
raft_skip_cache_create(MemoryContext context)
{
	RaftSkipCache *skips = MemoryContextAllocZero(context, sizeof(RaftSkipCache));

	skips->context = context;
	return skips;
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
				 errmsg("invalid index in a skip entry")));
	return (RaftIndex) index;
}

/*
 * raft_log_visit() callback that adds the RAFT_ENTRY_SKIP entry at index "decided_at" to the
 * RaftSkipCache in "arg".
 */
static void
add_skip_entry(void *arg, RaftIndex decided_at, const RaftEntry *entry)
{
	RaftSkipCache *skips = arg;
	RaftIndex	index = raft_skip_target(entry);
	MemoryContext old_context = MemoryContextSwitchTo(skips->context);
	SkipEntry  *skip = palloc(sizeof(SkipEntry));

	skip->index = index;
	skip->decided_at = decided_at;
	skips->list = lappend(skips->list, skip);
	skips->seen = decided_at;
	MemoryContextSwitchTo(old_context);
}

/*
 * Searches one more portion of the log for raft_skip() entries, from skips->seen + 1 up to
 * "last" at most, and adds them to "skips". Returns false if no entry could be read.
 */
static bool
read_more(RaftSkipCache *skips, RaftLogReader *reader, RaftIndex last)
{
	RaftIndex	end = raft_log_visit(reader, skips->seen + 1, last, RAFT_ENTRY_SKIP, add_skip_entry,
									 skips);

	skips->seen = Max(skips->seen, end);
	return end != 0;
}

void
raft_skip_cache_look(RaftSkipCache *skips, RaftLogReader *reader, RaftIndex applied,
					 RaftIndex last)
{
	skips->seen = Max(skips->seen, applied);
	while (skips->list != NIL &&
		   ((SkipEntry *) linitial(skips->list))->decided_at <= applied)
	{
		pfree(linitial(skips->list));
		skips->list = list_delete_first(skips->list);
	}
	while (skips->seen < last)
	{
		if (!read_more(skips, reader, last))
			ereport(ERROR,
					(errcode(ERRCODE_DATA_CORRUPTED),
					 errmsg("entry %llu is not in the log of this node",
							(unsigned long long) (skips->seen + 1))));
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
raft_skip_first_undecided(RaftLogReader *reader, RaftIndex applied, RaftIndex ready,
						  RaftIndex last)
{
	RaftSkipCache pending = {.context = CurrentMemoryContext,.seen = ready};
	RaftIndex	first = 0;

	while (pending.seen < last && read_more(&pending, reader, last))
		CHECK_FOR_INTERRUPTS();
	foreach_ptr(const SkipEntry, skip, pending.list)
	{
		RaftIndex	index = skip->index;

		if (index > applied && index <= ready && (first == 0 || index < first))
			first = index;
	}
	return first;
}

bool
raft_skip_cache_complete(const RaftSkipCache *skips, RaftIndex last)
{
	return skips->seen >= last;
}

/*
 * Returns the index of the first cached raft_skip() entry that skips the entry at "index", or 0 if
 * there is none. If there are several, all nodes agree on the first, because a node that has a
 * later one in its log also has the first.
 */
RaftIndex
raft_skip_cache_find(const RaftSkipCache *skips, RaftIndex index)
{
	foreach_ptr(const SkipEntry, skip, skips->list)
	{
		if (skip->index == index)
			return skip->decided_at;
	}
	return 0;
}

void
raft_skip_prepare(RaftIndex index, RaftBatchEntry *item, const RaftSkipCache *skips)
{
	item->skipped_by = raft_skip_cache_find(skips, index);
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
