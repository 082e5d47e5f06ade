/*-------------------------------------------------------------------------
 *
 * ring.c
 *	  The newest part of the log in shared memory: a ring of bytes, and a ring with the positions of
 *	  its records.
 *
 * Only the node worker writes.  Any process reads, without locks.  A reader copies first, and then
 * checks whether the data was still valid.  Three fields tell:
 *
 *	bytes_low		bytes at lower positions may have been overwritten
 *	slots_low		the positions of lower indexes may have been overwritten
 *	generation		incremented after each truncation, because other records will overwrite
 *					the positions after the new tail; also when the map of the pages changes
 *
 * The writer changes these fields, then overwrites data, then increases last_index, with a write
 * barrier after each step.  A reader proceeds in the opposite order.  So if a reader has copied a
 * single overwritten byte, it finds that one of the fields has changed.
 *
 * A truncation first moves the tail back and then increments the generation.  In the other order, a
 * reader could get the new generation together with the old last index, and would trust what the
 * next append overwrites.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "port/atomics.h"
#include "server/log/ring.h"
#include "storage/shmem.h"

/*
 * The array of record positions in shared memory has one element per this many bytes of the ring.
 * If records are smaller on average, positions are overwritten before the records are, and readers
 * use the pages sooner.  An application's records are hardly ever that small.
 */
#define BYTES_PER_SLOT		64

StaticAssertDecl(UINT64CONST(1024) * RAFT_MAX_RING_SIZE_KB * 2 < PG_UINT32_MAX &&
				 sizeof(pg_atomic_uint64) <= BYTES_PER_SLOT,
				 "a length within the ring is a Size, also where that has 32 bits");

struct RaftLogShared
{
	RaftLogFile on_disk;

	/*
	 * Readers use this struct only while "ready" is not 0.  The writer clears "ready" before it
	 * changes "map" or "file".
	 */
	pg_atomic_uint32 ready;
	RaftPageMap map;
	RaftRelFile file;
	uint64		ring_bytes;
	uint64		n_slots;

	pg_atomic_uint64 generation;
	pg_atomic_uint64 first_index;
	pg_atomic_uint64 first_pos;
	pg_atomic_uint64 last_index;
	pg_atomic_uint64 tail;
	pg_atomic_uint64 bytes_low;
	pg_atomic_uint64 slots_low;

	/*
	 * Byte positions of the records: record i starts at slots[i % n_slots], for i from slots_low
	 * to last_index + 1.
	 */
	pg_atomic_uint64 slots[FLEXIBLE_ARRAY_MEMBER];
	/* The ring's bytes follow "slots": the byte at log position p is at offset p % ring_bytes. */
};

static uint64
configured_ring_bytes(void)
{
	return (uint64) raft_ring_size_kb * 1024;
}

static uint64
configured_slots(void)
{
	return configured_ring_bytes() / BYTES_PER_SLOT;
}

Size
raft_log_shmem_size(void)
{
	Size		size = offsetof(RaftLogShared, slots);

	size = add_size(size, mul_size(configured_slots(), sizeof(pg_atomic_uint64)));
	return add_size(size, configured_ring_bytes());
}

void
raft_log_shmem_init(void *memory)
{
	RaftLogShared *shared = memory;

	memset(shared, 0, offsetof(RaftLogShared, slots));
	LWLockInitialize(&shared->on_disk.lock, GetNamedLWLockTranche(RAFT_LOG_TRANCHE)->lock.tranche);
	SpinLockInit(&shared->on_disk.mutex);
	shared->ring_bytes = configured_ring_bytes();
	shared->n_slots = configured_slots();
	pg_atomic_init_u32(&shared->ready, 0);
	pg_atomic_init_u64(&shared->generation, 0);
	pg_atomic_init_u64(&shared->first_index, 1);
	pg_atomic_init_u64(&shared->first_pos, 0);
	pg_atomic_init_u64(&shared->last_index, 0);
	pg_atomic_init_u64(&shared->tail, 0);
	pg_atomic_init_u64(&shared->bytes_low, 0);
	pg_atomic_init_u64(&shared->slots_low, 1);

	/*
	 * No element of "slots" is read before it is written.  As long as nobody touches them, those
	 * of unused groups take no physical memory.
	 */
#ifdef PG_HAVE_ATOMIC_U64_SIMULATION
	for (uint64 i = 0; i < shared->n_slots; i++)
		pg_atomic_init_u64(&shared->slots[i], 0);
#endif
}

RaftLogFile *
raft_ring_file(RaftLogShared *shared)
{
	return &shared->on_disk;
}

static inline pg_atomic_uint64 *
slot_of(RaftLogShared *shared, RaftIndex index)
{
	return &shared->slots[index % shared->n_slots];
}

static inline char *
ring_of(RaftLogShared *shared)
{
	return (char *) &shared->slots[shared->n_slots];
}

/* Raises *field to "value".  Returns false, and changes nothing, if it is already that high. */
static bool
advance_field(pg_atomic_uint64 *field, uint64 value)
{
	if (pg_atomic_read_u64(field) >= value)
		return false;
	pg_atomic_write_u64(field, value);
	return true;
}

/* --- the writer --- */

static void
next_generation(RaftLogShared *shared)
{
	pg_write_barrier();
	pg_atomic_write_u64(&shared->generation, pg_atomic_read_u64(&shared->generation) + 1);
	pg_write_barrier();
}

void
raft_ring_reset(RaftLogShared *shared, RaftRelFile file, const RaftPageMap *map,
				RaftIndex first_index, uint64 first_pos)
{
	pg_atomic_write_u32(&shared->ready, 0);
	next_generation(shared);

	shared->file = file;
	shared->map = *map;
	pg_atomic_write_u64(&shared->first_index, first_index);
	pg_atomic_write_u64(&shared->first_pos, first_pos);
	pg_atomic_write_u64(&shared->last_index, first_index - 1);
	pg_atomic_write_u64(&shared->tail, first_pos);
	pg_atomic_write_u64(&shared->bytes_low, first_pos);
	pg_atomic_write_u64(&shared->slots_low, first_index);
	pg_atomic_write_u64(slot_of(shared, first_index), first_pos);
}

void
raft_ring_set_map(RaftLogShared *shared, const RaftPageMap *map)
{
	pg_atomic_write_u32(&shared->ready, 0);
	next_generation(shared);
	shared->map = *map;
	raft_ring_set_ready(shared);
}

void
raft_ring_set_ready(RaftLogShared *shared)
{
	pg_write_barrier();
	pg_atomic_write_u32(&shared->ready, 1);
}

/*
 * Copies data into the ring at log position "pos".  Of data larger than the ring, only the end is
 * copied.
 */
static void
copy_in(RaftLogShared *shared, uint64 pos, const char *data, Size size)
{
	uint64		offset;
	Size		part;

	if (size > shared->ring_bytes)
	{
		Size		skip = size - shared->ring_bytes;

		pos += skip;
		data += skip;
		size -= skip;
	}
	offset = pos % shared->ring_bytes;
	part = Min(size, shared->ring_bytes - offset);
	memcpy(ring_of(shared) + offset, data, part);
	memcpy(ring_of(shared), data + part, size - part);
}

void
raft_ring_append(RaftLogShared *shared, RaftIndex first, uint32 n, const char *records, Size size)
{
	uint64		pos = pg_atomic_read_u64(&shared->tail);
	uint64		end = pos + size;
	RaftIndex	next = first + n;
	const char *record = records;

	Assert(first == pg_atomic_read_u64(&shared->last_index) + 1);

	if (end > shared->ring_bytes)
		advance_field(&shared->bytes_low, end - shared->ring_bytes);
	if (next >= shared->n_slots)
		advance_field(&shared->slots_low, next - shared->n_slots + 1);
	pg_write_barrier();

	copy_in(shared, pos, records, size);
	for (RaftIndex i = first; i < next; i++)
	{
		pg_atomic_write_u64(slot_of(shared, i), pos + (record - records));
		record += raft_record_length((const uint8 *) record);
	}
	Assert(record == records + size);
	pg_atomic_write_u64(slot_of(shared, next), end);
	pg_atomic_write_u64(&shared->tail, end);
	pg_write_barrier();

	pg_atomic_write_u64(&shared->last_index, next - 1);
}

void
raft_ring_truncate(RaftLogShared *shared, RaftIndex index, uint64 pos)
{
	Assert(index >= pg_atomic_read_u64(&shared->first_index) && index <= pg_atomic_read_u64(&shared->last_index));
	Assert(pos <= pg_atomic_read_u64(&shared->tail));

	pg_atomic_write_u64(&shared->last_index, index - 1);
	pg_atomic_write_u64(&shared->tail, pos);
	next_generation(shared);

	/*
	 * If the log now ends before the oldest data in the ring, mark the ring as empty at that end.
	 */
	if (pg_atomic_read_u64(&shared->bytes_low) > pos)
		pg_atomic_write_u64(&shared->bytes_low, pos);
	if (pg_atomic_read_u64(&shared->slots_low) > index)
		pg_atomic_write_u64(&shared->slots_low, index);
	pg_atomic_write_u64(slot_of(shared, index), pos);
	pg_write_barrier();
}

void
raft_ring_compact(RaftLogShared *shared, RaftIndex first_index, uint64 first_pos)
{
	pg_atomic_write_u64(&shared->first_pos, first_pos);
	pg_write_barrier();
	pg_atomic_write_u64(&shared->first_index, first_index);
	pg_write_barrier();
}

/* --- readers --- */

bool
raft_ring_view(RaftLogShared *shared, RaftRelFile file, RaftLogView *view)
{
	view->shared = true;
	do
	{
		view->generation = pg_atomic_read_u64(&shared->generation);
		pg_read_barrier();
		if (pg_atomic_read_u32(&shared->ready) == 0)
			return false;
		pg_read_barrier();
		if (memcmp(&shared->file, &file, sizeof(RaftRelFile)) != 0)
			return false;
		view->map = shared->map;
	} while (!raft_ring_unchanged(shared, view));	/* retry if the map has changed while we copied
													 * it */

	/*
	 * Read the indexes before the byte positions, so that each position is at least as recent as
	 * its index: the writer stores them in the opposite order.
	 */
	view->first_index = pg_atomic_read_u64(&shared->first_index);
	view->last_index = pg_atomic_read_u64(&shared->last_index);
	pg_read_barrier();
	view->first_pos = pg_atomic_read_u64(&shared->first_pos);
	view->tail = pg_atomic_read_u64(&shared->tail);
	return true;
}

bool
raft_ring_unchanged(RaftLogShared *shared, const RaftLogView *view)
{
	pg_read_barrier();
	return pg_atomic_read_u64(&shared->generation) == view->generation;
}

bool
raft_ring_position(RaftLogShared *shared, RaftIndex index, uint64 *pos)
{
	*pos = pg_atomic_read_u64(slot_of(shared, index));
	pg_read_barrier();
	return index >= pg_atomic_read_u64(&shared->slots_low);
}

/*
 * Copies "size" bytes at log position "pos" out of the ring.  The writer may overwrite them during the copy, so
 * the caller must check bytes_low afterwards.
 */
static void
copy_out(RaftLogShared *shared, uint64 pos, char *out, Size size)
{
	uint64		offset = pos % shared->ring_bytes;
	Size		part = Min(size, shared->ring_bytes - offset);

	memcpy(out, ring_of(shared) + offset, part);
	memcpy(out + part, ring_of(shared), size - part);
}

RaftIndex
raft_ring_read(RaftLogShared *shared, RaftIndex first, RaftIndex last,
			   Size max_bytes, Size *bytes, StringInfo out)
{
	uint64		start = pg_atomic_read_u64(slot_of(shared, first));
	RaftIndex	low = first;
	RaftIndex	high = last;
	uint64		size;

	if (first < pg_atomic_read_u64(&shared->slots_low))
		return 0;

	/* find the last record that ends within max_bytes */
	while (low < high)
	{
		RaftIndex	middle = low + (high - low + 1) / 2;

		if (pg_atomic_read_u64(slot_of(shared, middle + 1)) - start <= max_bytes)
			low = middle;
		else
			high = middle - 1;
	}
	size = pg_atomic_read_u64(slot_of(shared, low + 1)) - start;

	/*
	 * Give up on an impossible size, which results if the writer has overwritten a position that
	 * we read.
	 */
	if (size > Min(shared->ring_bytes, MaxAllocSize / 2))
		return 0;
	if (out != NULL)
	{
		enlargeStringInfo(out, size);
		copy_out(shared, start, out->data + out->len, size);
	}

	pg_read_barrier();
	if (first < pg_atomic_read_u64(&shared->slots_low) ||
		start < pg_atomic_read_u64(&shared->bytes_low))
		return 0;
	if (out != NULL)
		out->len += size;
	*bytes = size;
	return low;
}
