/*-------------------------------------------------------------------------
 *
 * padding.c
 *	  Counts a transaction's events, so that logical decoding has a position for each.
 *
 * Failover slots give each event a position that follows from the index of its entry.  If an entry has too
 * few positions, the leader puts empty entries before it, its "padding".  Nodes can decode different
 * numbers of events for one transaction, so we need a bound for all of them.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/padding.h"

#include "access/transam.h"
#include "catalog/catalog.h"
#include "libpq/pqformat.h"
#include "replication/writeset/events.h"
#include "replication/writeset/replicated_tables.h"
#include "replication/writeset/uncaptured_writes.h"
#include "replication/writeset/writeset.h"
#include "server/tables/node.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/memutils.h"

/* What the current transaction has done so far.  A rollback to a savepoint lowers none of these. */
static struct
{
	int64		n_events;		/* events in the list of events.c */
	int64		n_records;		/* those of them that are a RaftLogicalRecord */
	int64		n_dropped;		/* rows written in tables that were then truncated or dropped */
	int64		n_sent;			/* rows and records that were encoded for other nodes */
	uint32		padding;		/* the result of raft_padding_length() */
}			counts;

/* Clears "counts".  Code that changes them must first pass this function to raft_forget_at_xact_end(). */
static void
forget_counts(void)
{
	memset(&counts, 0, sizeof(counts));
}

void
raft_padding_count_event(bool is_record)
{
	raft_forget_at_xact_end(forget_counts);
	counts.n_events++;
	counts.n_records += is_record;
}

int64
raft_count_decoded_rows(Oid oid)
{
	int64		rows = oid < FirstNormalObjectId ? 0 : raft_write_counts(oid).rows;
	Relation	table = rows == 0 ? NULL : RelationIdGetRelation(oid);

	if (table == NULL)
		return 0;
	if (!RelationIsLogicallyLogged(table) || OidIsValid(table->rd_rel->relrewrite) ||
		table->rd_rel->relkind == RELKIND_TOASTVALUE)
		rows = 0;
	RelationClose(table);
	return rows;
}

void
raft_padding_before_emptying(Oid relation)
{
	int64		rows = raft_keeps_events() && raft_is_replicating_session() ? raft_count_decoded_rows(relation) : 0;

	if (rows == 0 || !raft_replicates_database() || !raft_is_replicated(relation))
		return;
	raft_forget_at_xact_end(forget_counts);
	counts.n_dropped += rows;
}

bool
raft_padding_has_dropped_rows(void)
{
	return counts.n_dropped > 0;
}

void
raft_padding_count_sent(void)
{
	raft_forget_at_xact_end(forget_counts);
	counts.n_sent++;
}

/*
 * Decides how many padding entries the transaction needs, from an upper bound of its events on any node.
 * Other nodes decode at most one event for each row and record that was sent.  This node also decodes the
 * rows that were not sent.  Some are in no event, so we also ask PostgreSQL's statistics.  The statistics
 * are not enough by themselves, because they forget rows at a subscription's TRUNCATE, which calls no hook.
 */
void
raft_padding_encode(StringInfo out, bool is_empty)
{
	int64		n_rows = 0;
	int64		most;
	int			begin;

	foreach_oid(table, raft_written_relations())
		n_rows += raft_count_decoded_rows(table);
	if (is_empty && !raft_writeset_exist())
		n_rows = 0;				/* they are local writes */
	n_rows += counts.n_dropped;
	raft_forget_at_xact_end(forget_counts);
	most = Max(counts.n_sent, Max(counts.n_events, n_rows + counts.n_records));
	counts.padding = (most + 2) / raft_threshold(RAFT_EVENTS_PER_ENTRY);
	if (!raft_crosses(RAFT_EVENTS_PER_ENTRY, counts.padding > 0) && (!is_empty || n_rows == 0))
		return;
	begin = raft_segment_begin(out, RAFT_SEGMENT_PADDING);
	pq_sendint32(out, counts.padding);
	raft_segment_end(out, begin);
}

uint32
raft_padding_length(void)
{
	return counts.padding;
}

uint32
raft_padding_decode(const RaftSegment *segment)
{
	StringInfoData in = {.data = unconstify(char *, segment->data),.len = (int) segment->size};

	return pq_getmsgint(&in, sizeof(uint32));
}
