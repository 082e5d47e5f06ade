/*-------------------------------------------------------------------------
 *
 * xid_segment.c
 *	  The segment in which an entry names the ids of its transaction.
 *
 * A RAFT_SEGMENT_XID has flags (1 byte), the transaction's id (8), the horizon (8), and for each
 * committed subtransaction the distance of its id from the transaction's (4).  All transactions
 * below the horizon have ended, and their entries precede this one.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/builtins/xid_segment.h"

#include "access/xact.h"
#include "libpq/pqformat.h"
#include "replication/builtins/xids.h"
#include "server/tables/table.h"
#include "utils/snapmgr.h"

/* The most subtransactions that a segment names.  It must fit into the smallest entry. */
#define MAX_CHILDREN	64

/* Begins a segment, and appends all but the subtransactions.  Returns its offset. */
static int
begin_segment(StringInfo out, int flags, uint64 id, uint64 horizon)
{
	int			begin = raft_segment_begin(out, RAFT_SEGMENT_XID);

	pq_sendint8(out, flags);
	pq_sendint64(out, id);
	pq_sendint64(out, horizon);
	return begin;
}

void
raft_xid_segment_append(StringInfo out, int flags, uint64 id, uint64 horizon)
{
	raft_segment_end(out, begin_segment(out, flags, id, horizon));
}

void
raft_xid_segment_encode(RaftGroup *group, StringInfo out, bool is_committing)
{
	TransactionId xid = GetTopTransactionId();
	TransactionId *children;
	int			n = is_committing ? xactGetCommittedChildren(&children) : 0;
	int			first = n > MAX_CHILDREN ? n - 1 : 0;
	int			flags = (is_committing ? 0 : RAFT_XID_UNDECIDED) |
		(raft_xids_are_requested() ? RAFT_XID_SHOWN : 0) | (first > 0 ? RAFT_XID_ABRIDGED : 0);
	uint64		id;
	int			begin;

	if (!raft_has_version_1_1())
		return;
	id = raft_xids_own_id(group);

	/*
	 * The xmin of our last MVCC snapshot is a little old, but a new one would cost each commit
	 * another lock.  If we were the oldest transaction then, the horizon passes us, too.
	 */
	begin = begin_segment(out, flags, id, RecentXmin == xid && is_committing ? id + 1 :
						  id - Max((int32) (xid - RecentXmin), 0));
	for (int i = first; i < n; i++)
		pq_sendint32(out, children[i] - xid);
	raft_segment_end(out, begin);
}

/* Returns the data of a segment as a message. */
static StringInfoData
read_segment(const RaftSegment *segment)
{
	return (StringInfoData) {.data = unconstify(char *, segment->data),.len = (int) segment->size};
}

uint64
raft_xid_segment_id(const RaftSegment *segment)
{
	StringInfoData in = read_segment(segment);

	(void) pq_getmsgbyte(&in);
	return pq_getmsgint64(&in);
}

void
raft_xid_segment_apply(RaftSeenXids *seen, const RaftSegment *segment)
{
	StringInfoData in = read_segment(segment);
	int			flags = pq_getmsgbyte(&in);
	uint64		id = pq_getmsgint64(&in);
	uint64		horizon = pq_getmsgint64(&in);
	uint64		last = id;

	seen->horizon = Max(seen->horizon, horizon);
	if ((flags & RAFT_XID_SHOWN) != 0 && seen->first_shown == 0)
	{
		seen->first_shown = id;
		raft_xids_note_use();
	}
	if ((flags & RAFT_XID_UNDECIDED) != 0)
		return;
	if (seen->committed.data == NULL)
		initStringInfo(&seen->committed);
	appendBinaryStringInfo(&seen->committed, (char *) &id, sizeof(id));
	while (in.cursor < in.len)
	{
		last = id + pq_getmsgint(&in, sizeof(uint32));
		appendBinaryStringInfo(&seen->committed, (char *) &last, sizeof(last));
	}
	if ((flags & RAFT_XID_ABRIDGED) != 0)
		seen->unnamed_below = Max(seen->unnamed_below, last);
}
