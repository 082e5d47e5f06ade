/*-------------------------------------------------------------------------
 *
 * spill.c
 *	  An append-only buffer that spills to a temporary file when it grows large.
 *
 * A BufFile would not do: after a failed write, which a savepoint may catch, its state is unknown.
 *
 *-------------------------------------------------------------------------
 */
#include "util/spill.h"

#include "lib/stringinfo.h"
#include "storage/fd.h"
#include "util/assert.h"
#include "util/threshold.h"
#include "utils/wait_event.h"

/*
 * How many bytes are kept in memory before they are written to the file.  With its terminating
 * null, the StringInfo then has 4 MB.
 */
#define BUFFER_BYTES	(4 * 1024 * 1024 - 1)

struct RaftSpill
{
	File		file;			/* the temporary file; -1 = none yet */
	uint64		written;		/* number of bytes in the file */
	StringInfoData buffer;		/* the bytes that follow those in the file */
	MemoryContextCallback callback;
};

/* Closes the temporary file, which deletes it, when the spill's memory context is reset. */
static void
remove_file(void *arg)
{
	RaftSpill  *spill = arg;

	if (spill->file >= 0)
		FileClose(spill->file);
}

RaftSpill *
raft_spill_create(void)
{
	RaftSpill  *spill = palloc0(sizeof(RaftSpill));

	spill->file = -1;
	initStringInfo(&spill->buffer);
	spill->callback = (MemoryContextCallback) {.func = remove_file,.arg = spill};
	MemoryContextRegisterResetCallback(CurrentMemoryContext, &spill->callback);
	return spill;
}

uint64
raft_spill_size(const RaftSpill *spill)
{
	return spill->written + spill->buffer.len;
}

/* Appends the buffer to the file, which is created on first use, and empties the buffer. */
static void
write_buffer(RaftSpill *spill)
{
	if (spill->file < 0)
		spill->file = OpenTemporaryFile(true);
	errno = 0;
	if (FileWrite(spill->file, spill->buffer.data, spill->buffer.len, (off_t) spill->written,
				  WAIT_EVENT_BUFFILE_WRITE) != spill->buffer.len)
	{
		if (errno == 0)
			errno = ENOSPC;
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not write rows of a large transaction to file \"%s\": %m",
						FilePathName(spill->file))));
	}
	spill->written += spill->buffer.len;
	resetStringInfo(&spill->buffer);
}

void
raft_spill_append(RaftSpill *spill, const char *data, Size size)
{
	while (size > 0)
	{
		Size		part;

		if (raft_reaches(spill->buffer.len, BUFFER_BYTES))
			write_buffer(spill);
		part = Min(size, (Size) (raft_threshold(BUFFER_BYTES) - spill->buffer.len));
		appendBinaryStringInfo(&spill->buffer, data, (int) part);
		data += part;
		size -= part;
	}
}

void
raft_spill_read(const RaftSpill *spill, uint64 offset, char *buffer, Size size)
{
	Size		in_file = offset < spill->written ? Min(size, spill->written - offset) : 0;

	raft_assert(offset + size <= raft_spill_size(spill));
	errno = EIO;				/* a short read does not set errno */
	if (in_file > 0 &&
		(Size) FileRead(spill->file, buffer, in_file, (off_t) offset,
						WAIT_EVENT_BUFFILE_READ) != in_file)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not read rows of a large transaction from file \"%s\": %m",
						FilePathName(spill->file))));
	if (size > in_file)
		memcpy(buffer + in_file, spill->buffer.data + (offset + in_file - spill->written),
			   size - in_file);
}

void
raft_spill_truncate(RaftSpill *spill, uint64 size)
{
	spill->written = Min(spill->written, size);
	spill->buffer.len = (int) Min((uint64) spill->buffer.len, size - spill->written);
}
