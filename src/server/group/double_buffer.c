/*-------------------------------------------------------------------------
 *
 * double_buffer.c
 *	  A few kilobytes of shared memory that one process writes and any process can
 *	  read, without either waiting for the other.
 *
 * A node worker's status is too long to be copied under a spinlock, and a reader
 * stopped while holding an LWLock would block consensus.  So there are two copies.
 * The writer overwrites the older one and then marks it as done.  A reader copies
 * the newer one, and then checks whether the writer has begun to overwrite it:
 *
 *	writer						reader
 *	begun = v					v = done
 *		write barrier				read barrier
 *	copies[v % 2] = data		data = copies[v % 2]
 *		write barrier				read barrier
 *	done = v					begun > v + 1: copy again
 *
 * A reader that has copied even one byte of version v + 2 sees that it was begun.  It must retry
 * only if the writer has completed a version and begun another during a single copy, so at least
 * one of them always makes progress.  If the writer dies at any point, the last completed version
 * stays readable, and the next writer begins the incomplete one again.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "server/group/double_buffer.h"

#include "miscadmin.h"
#include "storage/shmem.h"
#include "util/injection_point.h"

Size
raft_published_shmem_size(Size size)
{
	return mul_size(2, CACHELINEALIGN(size));
}

void
raft_published_init(RaftPublished *block, void *memory, Size size)
{
	pg_atomic_init_u64(&block->begun, 0);
	pg_atomic_init_u64(&block->done, 0);
	block->size = size;
	block->copies[0] = (char *) memory;
	block->copies[1] = (char *) memory + CACHELINEALIGN(size);
	memset(block->copies[0], 0, size);
}

void
raft_publish(RaftPublished *block, const void *data)
{
	uint64		version = pg_atomic_read_u64(&block->done) + 1;
	char	   *copy = block->copies[version % 2];

	pg_atomic_write_u64(&block->begun, version);
	pg_write_barrier();
	if (data != NULL)
		memcpy(copy, data, block->size);
	else
		memset(copy, 0, block->size);
	raft_injection_point("publishing");
	pg_write_barrier();
	pg_atomic_write_u64(&block->done, version);
}

uint64
raft_published_version(RaftPublished *block)
{
	uint64		version = pg_atomic_read_u64(&block->done);

	pg_read_barrier();			/* so that a later copy of the data is of this version or a newer
								 * one */
	return version;
}

/*
 * Copies the newest completed version.  Returns false if the writer may have overwritten it during the copy.
 */
static bool
copy_newest(RaftPublished *block, void *data)
{
	uint64		version = pg_atomic_read_u64(&block->done);

	pg_read_barrier();
	memcpy(data, block->copies[version % 2], block->size);
	raft_injection_point("reading");
	pg_read_barrier();
	return pg_atomic_read_u64(&block->begun) <= version + 1;
}

void
raft_published_read(RaftPublished *block, void *data)
{
	while (!copy_newest(block, data))
		CHECK_FOR_INTERRUPTS();
}
