/*-------------------------------------------------------------------------
 *
 * segments.c
 *	  Writes and reads the segments of a log entry of kind RAFT_ENTRY_TRANSACTION.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "libpq/pqformat.h"
#include "port/pg_bswap.h"
#include "replication/order/pressure.h"
#include "replication/writeset/segments.h"

int
raft_segment_begin(StringInfo out, RaftSegmentType type)
{
	pq_sendint8(out, (uint8) type);
	pq_sendint32(out, 0);
	return out->len;
}

void
raft_segment_end(StringInfo out, int begin)
{
	uint32		size = pg_hton32((uint32) (out->len - begin));
	uint8		type = out->data[begin - RAFT_SEGMENT_HEADER];

	memcpy(out->data + begin - sizeof(size), &size, sizeof(size));
	if (size == 0)
		out->len = begin - RAFT_SEGMENT_HEADER;
	else if (raft_segment_is_costed(type))
		raft_pressure_count(type, 1, out->len - begin);
}

void
raft_segment_append(StringInfo out, RaftSegmentType type, const char *data, Size size)
{
	int			begin = raft_segment_begin(out, type);

	appendBinaryStringInfo(out, data, (int) size);
	raft_segment_end(out, begin);
}

/* Raises ERROR XX001 for a transaction's log entry that cannot be split into valid segments. */
static void
report_corrupted(const char *detail)
{
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("transaction entry in the Raft log is corrupted"),
			 errdetail_internal("%s", detail)));
}

void
raft_segment_read_header(const char *header, RaftSegment *segment)
{
	memcpy(&segment->size, header + 1, sizeof(uint32));
	segment->size = pg_ntoh32(segment->size);
	segment->type = (uint8) *header;
	segment->data = header + RAFT_SEGMENT_HEADER;
}

bool
raft_segment_next(const char *data, Size size, Size *offset, RaftSegment *segment)
{
	const char *next = data + *offset;
	Size		rest = size - *offset;

	if (rest == 0)
		return false;
	if (rest >= RAFT_SEGMENT_HEADER)
		raft_segment_read_header(next, segment);
	if (rest < RAFT_SEGMENT_HEADER || segment->size > rest - RAFT_SEGMENT_HEADER)
		report_corrupted("It ends within a segment.");
	*offset += RAFT_SEGMENT_HEADER + segment->size;
	return true;
}

bool
raft_segment_find(const uint8 *data, Size size, RaftSegmentType type, RaftSegment *segment)
{
	for (Size offset = 0; raft_segment_next((const char *) data, size, &offset, segment);)
	{
		if (segment->type == type)
			return true;
	}
	return false;
}

RaftChunkHead
raft_segment_chunks(const RaftSegment *segment)
{
	if (segment->size != RAFT_CHUNK_HEAD)
		report_corrupted("The description of its chunks has the wrong size.");
	return raft_chunk_decode((const uint8 *) segment->data);
}
