/*-------------------------------------------------------------------------
 *
 * postponed_rows.c
 *	  A temporary set of received updates and deletions, for which the applier has yet to find the
 *	  target rows.  search.c finds them all in one sequential scan of their table.
 *
 * Each change carries the column values that identify its target row.  If we kept the changes in
 * memory and only some fitted, we would have to scan the table again for the others, which would
 * take quadratic time.  So they are kept in a spill file (util/spill.h), and memory holds only a
 * hash table of their offsets in that file, with about 24 bytes for each change.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/postponed_rows.h"

#include "access/htup_details.h"
#include "port/pg_bitutils.h"
#include "storage/shmem.h"
#include "util/assert.h"
#include "util/spill.h"

/* The number of bits in RaftPostponed.filter for each bucket of the hash table. */
#define FILTER_BITS		16

/*
 * The hash table's entry for one update or deletion.  In the spill file, the change consists of a
 * heap tuple, a flag "unchanged" for each column, any successor, any digest, and a Trailer.
 */
typedef struct RowEntry
{
	uint64		end;			/* offset in the spill file at which the change ends */
	uint32		hash;			/* hash of the key by which the change's row is found */
	union
	{
		uint32		rough_hash; /* cheaper hash of the key, until fill_buckets() has run */
		uint32		next;		/* after fill_buckets(): next entry in the bucket, or 0 */
	}			u;
} RowEntry;

/* The end of a change in the spill file; the fields are as in RaftWanted. */
typedef struct Trailer
{
	RaftRowOperation operation;
	uint32		checksum;
	uint32		successor_size;
	uint32		digest_size;	/* 0 if it has none */
} Trailer;

/*
 * A set of updates and deletions whose rows are to be found in one scan of their table.  The
 * changes are in a spill file; a hash table of their offsets in that file is built at the first
 * lookup.
 */
struct RaftPostponed
{
	MemoryContext context;
	TupleDesc	descriptor;
	RaftSpill  *spill;			/* the changes, in the order in which they were added */

	/*
	 * An entry for each change, numbered from 1 to n.  Entry 0 only supplies the offset in the
	 * spill file at which the first change begins.
	 */
	RowEntry   *entries;

	Size		allocated;		/* capacity of "entries" */
	int			n;				/* number of changes that were added */
	int			n_taken;		/* number of changes removed by raft_postponed_take() */
	uint32		n_buckets;		/* size of "buckets", a power of two; 0 until the first lookup */
	uint32	   *buckets;		/* for each bucket: index of its first entry in "entries", or 0 */

	/*
	 * A bitmap for raft_postponed_may_have().  Each change sets the one bit that its rough_hash
	 * (see raft_postponed_add()) selects.
	 */
	uint16	   *filter;

	RaftWanted	wanted;			/* the change that read_row() has read last */
	HeapTupleData tuple;		/* the tuple into which the values of "wanted" point */
	RaftKeyDigest digest;		/* the digest of "wanted", aligned */
};

RaftPostponed *
raft_postponed_create(TupleDesc descriptor)
{
	RaftPostponed *postponed = palloc0(sizeof(RaftPostponed));

	postponed->context = CurrentMemoryContext;
	postponed->descriptor = descriptor;
	postponed->spill = raft_spill_create();
	postponed->allocated = 16;
	postponed->entries = palloc0(postponed->allocated * sizeof(RowEntry));
	postponed->wanted.values = palloc(descriptor->natts * sizeof(Datum));
	postponed->wanted.nulls = palloc(descriptor->natts * sizeof(bool));
	return postponed;
}

void
raft_postponed_add(RaftPostponed *postponed, const RaftWanted *wanted, uint32 hash,
				   uint32 rough_hash)
{
	HeapTuple	tuple = heap_form_tuple(postponed->descriptor, wanted->values, wanted->nulls);
	Trailer		trailer = {wanted->operation, wanted->checksum, wanted->successor_size,
	wanted->digest == NULL ? 0 : sizeof(RaftKeyDigest)};

	raft_assert(postponed->n_buckets == 0);
	if ((Size) postponed->n + 1 == postponed->allocated)
	{
		postponed->allocated += postponed->allocated / 4;
		postponed->entries = repalloc_huge(postponed->entries,
										   mul_size(postponed->allocated, sizeof(RowEntry)));
	}
	raft_spill_append(postponed->spill, (const char *) tuple->t_data, tuple->t_len);
	raft_spill_append(postponed->spill, (const char *) wanted->unchanged,
					  postponed->descriptor->natts);
	if (wanted->successor_size > 0)
		raft_spill_append(postponed->spill, wanted->successor, wanted->successor_size);
	if (wanted->digest != NULL)
		raft_spill_append(postponed->spill, (const char *) wanted->digest, trailer.digest_size);
	raft_spill_append(postponed->spill, (const char *) &trailer, sizeof(Trailer));
	postponed->entries[++postponed->n] =
		(RowEntry) {raft_spill_size(postponed->spill), hash, {rough_hash}};
	heap_freetuple(tuple);
}

int
raft_postponed_count(const RaftPostponed *postponed)
{
	return postponed->n - postponed->n_taken;
}

/*
 * Returns the address of the hash table's bucket for a "hash" as passed to raft_postponed_add().
 */
static uint32 *
bucket_of(const RaftPostponed *postponed, uint32 hash)
{
	return &postponed->buckets[hash & (postponed->n_buckets - 1)];
}

/*
 * Locates the bit for rough_hash, a cheap hash of a row's key, in postponed->filter, the bitmap by
 * which a scan rejects most rows cheaply.  Returns the address of its word, and stores its mask in
 * *bit.
 */
static uint16 *
filter_of(const RaftPostponed *postponed, uint32 rough_hash, uint16 *bit)
{
	*bit = 1 << rough_hash % FILTER_BITS;
	return &postponed->filter[rough_hash / FILTER_BITS & (postponed->n_buckets - 1)];
}

/* Allocates a zeroed array that has an element of "size" bytes for each bucket. */
static void *
allocate_for_buckets(const RaftPostponed *postponed, Size size)
{
	return MemoryContextAllocExtended(postponed->context, mul_size(postponed->n_buckets, size),
									  MCXT_ALLOC_HUGE | MCXT_ALLOC_ZERO);
}

/*
 * Builds the hash table, and the bitmap for raft_postponed_may_have(), once all changes have been
 * added.  Earlier changes come first in each bucket, since the scan of the table tends to meet
 * their rows in that order.
 */
static void
fill_buckets(RaftPostponed *postponed)
{
	postponed->n_buckets = pg_prevpower2_32(Max(postponed->n, 64));
	postponed->buckets = allocate_for_buckets(postponed, sizeof(uint32));
	postponed->filter = allocate_for_buckets(postponed, sizeof(uint16));
	for (int i = postponed->n; i > 0; i--)
	{
		RowEntry   *entry = &postponed->entries[i];
		uint16		bit;
		uint16	   *bits = filter_of(postponed, entry->u.rough_hash, &bit);

		*bits |= bit;
		entry->u.next = *bucket_of(postponed, entry->hash);
		*bucket_of(postponed, entry->hash) = i;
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

/*
 * Reads an entry's update or deletion from the spill file.  The result is valid until the next
 * call.
 */
static const RaftWanted *
read_row(RaftPostponed *postponed, const RowEntry *entry)
{
	RaftWanted *wanted = &postponed->wanted;
	Size		size = entry->end - entry[-1].end;
	char	   *bytes = MemoryContextAllocHuge(postponed->context, size);
	Trailer		trailer;

	if (postponed->tuple.t_data != NULL)
		pfree(postponed->tuple.t_data);
	postponed->tuple.t_data = (HeapTupleHeader) bytes;
	raft_spill_read(postponed->spill, entry[-1].end, bytes, size);
	size -= sizeof(Trailer);
	memcpy(&trailer, bytes + size, sizeof(Trailer));
	size -= trailer.digest_size;
	wanted->digest = trailer.digest_size == 0 ? NULL :
		memcpy(&postponed->digest, bytes + size, sizeof(RaftKeyDigest));
	postponed->tuple.t_len = size - trailer.successor_size - postponed->descriptor->natts;
	heap_deform_tuple(&postponed->tuple, postponed->descriptor, wanted->values, wanted->nulls);
	wanted->unchanged = (bool *) bytes + postponed->tuple.t_len;
	wanted->successor = bytes + size - trailer.successor_size;
	wanted->successor_size = trailer.successor_size;
	wanted->checksum = trailer.checksum;
	wanted->operation = trailer.operation;
	return wanted;
}

const RaftWanted *
raft_postponed_take(RaftPostponed *postponed, uint32 hash,
					bool (*matches) (const RaftWanted *wanted, void *arg), void *arg)
{
	uint32	   *link;

	if (postponed->n_buckets == 0)
		fill_buckets(postponed);
	for (link = bucket_of(postponed, hash); *link != 0; link = &postponed->entries[*link].u.next)
	{
		const RowEntry *entry = &postponed->entries[*link];

		if (entry->hash == hash && matches(read_row(postponed, entry), arg))
		{
			*link = entry->u.next;
			postponed->n_taken++;
			return &postponed->wanted;
		}
	}
	return NULL;
}
