/*-------------------------------------------------------------------------
 *
 * postponed.c
 *	  The rows that a write set updates or deletes, and that one scan of the table is to find.
 *
 * A second scan for those that do not fit into memory would make the time quadratic.  So the rows
 * are in a spill file, and only a hash table of their places is in memory: 24 bytes for each.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/postponed.h"

#include "access/htup_details.h"
#include "port/pg_bitutils.h"
#include "util/assert.h"
#include "util/spill.h"

/* The filter of rough hashes has this many bits for each bucket. */
#define FILTER_BITS		16

typedef struct Place
{
	uint64		end;			/* of the row in the spill file: tuple, unchanged, operation */
	uint32		hash;
	union
	{
		uint32		rough_hash; /* until there are buckets */
		uint32		next;		/* in its bucket; 0 = none */
	}			u;
} Place;

struct RaftPostponed
{
	MemoryContext context;
	TupleDesc	descriptor;
	RaftSpill  *spill;
	Place	   *places;			/* from 1 to n; the one before has only an end */
	Size		allocated;
	int			n;
	int			n_taken;
	uint32		n_buckets;		/* a power of two; 0 = rows are still being added */
	uint32	   *buckets;
	uint16	   *filter;
	RaftWanted	wanted;			/* the row that was read last */
	HeapTupleData tuple;		/* its values */
};

RaftPostponed *
raft_postponed_create(TupleDesc descriptor)
{
	RaftPostponed *postponed = palloc0(sizeof(RaftPostponed));

	postponed->context = CurrentMemoryContext;
	postponed->descriptor = descriptor;
	postponed->spill = raft_spill_create();
	postponed->allocated = 16;
	postponed->places = palloc0(postponed->allocated * sizeof(Place));
	postponed->wanted.values = palloc(descriptor->natts * sizeof(Datum));
	postponed->wanted.nulls = palloc(descriptor->natts * sizeof(bool));
	return postponed;
}

void
raft_postponed_add(RaftPostponed *postponed, const RaftWanted *wanted, uint32 hash,
				   uint32 rough_hash)
{
	HeapTuple	tuple = heap_form_tuple(postponed->descriptor, wanted->values, wanted->nulls);
	char		operation = (char) wanted->operation;

	raft_assert(postponed->n_buckets == 0);
	if ((Size) postponed->n + 1 == postponed->allocated)
	{
		postponed->allocated += postponed->allocated / 4;
		postponed->places = repalloc_huge(postponed->places,
										  mul_size(postponed->allocated, sizeof(Place)));
	}
	raft_spill_append(postponed->spill, (const char *) tuple->t_data, tuple->t_len);
	raft_spill_append(postponed->spill, (const char *) wanted->unchanged,
					  postponed->descriptor->natts);
	raft_spill_append(postponed->spill, &operation, 1);
	postponed->places[++postponed->n] =
		(Place) {raft_spill_size(postponed->spill), hash, {rough_hash}};
	heap_freetuple(tuple);
}

int
raft_postponed_count(const RaftPostponed *postponed)
{
	return postponed->n - postponed->n_taken;
}

static uint32 *
bucket_of(const RaftPostponed *postponed, uint32 hash)
{
	return &postponed->buckets[hash & (postponed->n_buckets - 1)];
}

static uint16 *
filter_of(const RaftPostponed *postponed, uint32 rough_hash, uint16 *bit)
{
	*bit = 1 << rough_hash % FILTER_BITS;
	return &postponed->filter[rough_hash / FILTER_BITS & (postponed->n_buckets - 1)];
}

static void *
allocate_for_buckets(const RaftPostponed *postponed, Size size)
{
	return MemoryContextAllocExtended(postponed->context, mul_size(postponed->n_buckets, size),
									  MCXT_ALLOC_HUGE | MCXT_ALLOC_ZERO);
}

/* A scan meets the rows in about their order, so the earlier ones come first in a bucket. */
static void
fill_buckets(RaftPostponed *postponed)
{
	postponed->n_buckets = pg_prevpower2_32(Max(postponed->n, 64));
	postponed->buckets = allocate_for_buckets(postponed, sizeof(uint32));
	postponed->filter = allocate_for_buckets(postponed, sizeof(uint16));
	for (int i = postponed->n; i > 0; i--)
	{
		Place	   *place = &postponed->places[i];
		uint16		bit;
		uint16	   *bits = filter_of(postponed, place->u.rough_hash, &bit);

		*bits |= bit;
		place->u.next = *bucket_of(postponed, place->hash);
		*bucket_of(postponed, place->hash) = i;
	}
}

bool
raft_postponed_may_have(RaftPostponed *postponed, uint32 rough_hash)
{
	uint16		bit;
	const uint16 *bits;

	if (postponed->n_buckets == 0)
		fill_buckets(postponed);
	bits = filter_of(postponed, rough_hash, &bit);
	return (*bits & bit) != 0;
}

static const RaftWanted *
read_row(RaftPostponed *postponed, const Place *place)
{
	RaftWanted *wanted = &postponed->wanted;
	Size		size = place->end - place[-1].end;
	char	   *bytes = MemoryContextAllocHuge(postponed->context, size);

	if (postponed->tuple.t_data != NULL)
		pfree(postponed->tuple.t_data);
	postponed->tuple.t_data = (HeapTupleHeader) bytes;
	postponed->tuple.t_len = size - postponed->descriptor->natts - 1;
	raft_spill_read(postponed->spill, place[-1].end, bytes, size);
	heap_deform_tuple(&postponed->tuple, postponed->descriptor, wanted->values, wanted->nulls);
	wanted->unchanged = (bool *) bytes + postponed->tuple.t_len;
	wanted->operation = (RaftRowOperation) bytes[size - 1];
	return wanted;
}

const RaftWanted *
raft_postponed_take(RaftPostponed *postponed, uint32 hash,
					bool (*matches) (const RaftWanted *wanted, void *arg), void *arg)
{
	uint32	   *link;

	if (postponed->n_buckets == 0)
		fill_buckets(postponed);
	for (link = bucket_of(postponed, hash); *link != 0; link = &postponed->places[*link].u.next)
	{
		const Place *place = &postponed->places[*link];

		if (place->hash == hash && matches(read_row(postponed, place), arg))
		{
			*link = place->u.next;
			postponed->n_taken++;
			return &postponed->wanted;
		}
	}
	return NULL;
}
