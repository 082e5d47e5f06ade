/*-------------------------------------------------------------------------
 *
 * spool.c
 *	  The committed entries that follow a snapshot, kept on this node's disk until it has caught up.
 *
 * The leader may drop these entries long before the snapshot is installed.  So the spooler fetches
 * them from the source into a temporary file.  If the log cannot be continued afterwards, the
 * applier applies the file, and the log restarts after that, as often as necessary.
 *
 * To Raft the result is just a newer snapshot.  No entry of the spool is acknowledged, and each
 * transaction that applies some also advances raft.installed.  So the file need not be durable:
 * without it the node has a consistent state, and takes another snapshot.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/spool.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_tablespace.h"
#include "common/file_utils.h"
#include "miscadmin.h"
#include "raft/wire/record.h"
#include "replication/snapshot/install.h"
#include "server/catalog/applied.h"
#include "server/group/workers.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "util/assert.h"
#include "utils/snapmgr.h"

typedef enum SpoolStage
{
	SPOOL_CLOSED,
	SPOOL_OPEN,					/* its snapshot is not installed yet */
	SPOOL_READY
} SpoolStage;

typedef struct SpoolState
{
	SpoolStage	stage;
	uint64		number;			/* counts the spools */
	RaftIndex	last;			/* spooler: the last entry that can be applied .. */
	off_t		size;			/* .. where the file ends .. */
	RaftTerm	known_in;		/* .. and the source's term when it sent that */
	RaftIndex	wanted;			/* node worker: apply up to here; 0 = nothing */
	RaftIndex	next;			/* applier: it needs no entry before this one .. */
	off_t		offset;			/* .. which begins here */
} SpoolState;

struct RaftSpool
{
	slock_t		mutex;
	SpoolState	state;
	RaftSpoolSource source;
};

/* --- shared memory --- */

static void
shmem_init(void *memory)
{
	memset(memory, 0, sizeof(RaftSpool));
	SpinLockInit(&((RaftSpool *) memory)->mutex);
}

const RaftGroupPart raft_spool_part = {
	.pointer = offsetof(RaftGroup, spool),.size = sizeof(RaftSpool),.init = shmem_init,
	.reset = raft_spool_close
};

static SpoolState *
lock(RaftGroup *group)
{
	SpinLockAcquire(&group->spool->mutex);
	return &group->spool->state;
}

static void
unlock(RaftGroup *group)
{
	SpinLockRelease(&group->spool->mutex);
}

static SpoolState
get_state(RaftGroup *group)
{
	SpoolState	state = *lock(group);

	unlock(group);
	return state;
}

/* PostgreSQL removes files with such a name after a crash, and leaves them out of backups. */
static char *
file_path(uint64 number)
{
	char		directory[MAXPGPATH];

	TempTablespacePath(directory, DEFAULTTABLESPACE_OID);
	(void) MakePGDirectory(directory);
	return psprintf("%s/%s_raft_spool.%u.%llu", directory, PG_TEMP_FILE_PREFIX, MyDatabaseId,
					(unsigned long long) number);
}

/* --- snapshot worker --- */

static void
close_unless_ready(int code, Datum arg)
{
	RaftGroup  *group = (RaftGroup *) DatumGetPointer(arg);

	if (get_state(group).stage == SPOOL_OPEN)
		raft_spool_close(group);
}

static void
await_spooler_gone(RaftGroup *group)
{
	ConditionVariablePrepareToSleep(&group->state_cv);
	while (raft_group_worker_pid(group, RAFT_WORKER_SPOOLER) != 0)
		ConditionVariableSleep(&group->state_cv, raft_wait_event("RaftSnapshotSpooler"));
	ConditionVariableCancelSleep();
}

void
raft_spool_open(RaftGroup *group, const RaftGroupMember *source, RaftIndex index)
{
	SpoolState *state;
	uint64		number;

	raft_spool_close(group);
	if (raft_group_role(group) == RAFT_LEADER)
		return;
	await_spooler_gone(group);
	before_shmem_exit(close_unless_ready, PointerGetDatum(group));
	state = lock(group);
	number = state->number + 1;
	*state = (SpoolState) {.stage = SPOOL_OPEN,.number = number,.last = index,.next = index + 1};
	strlcpy(group->spool->source.name, source->name, sizeof(group->spool->source.name));
	strlcpy(group->spool->source.conninfo, source->conninfo, sizeof(group->spool->source.conninfo));
	unlock(group);

	/* not by the launcher, which would delay it, and restart it when it is of no use any more */
	if (raft_worker_start(group, RAFT_WORKER_SPOOLER, number) != NULL)
		return;
	raft_spool_close(group);
	ereport(WARNING,
			(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
			 errmsg("out of background worker slots for the entries that follow a snapshot"),
			 errdetail("If the leader drops them meanwhile, this node needs another snapshot."),
			 errhint("You might need to increase \"max_worker_processes\".")));
}

void
raft_spool_commit(RaftGroup *group)
{
	SpoolState *state = lock(group);

	if (state->stage == SPOOL_OPEN)
		state->stage = SPOOL_READY;
	unlock(group);
}

/* --- spooler --- */

static uint64 own_number;
static char *own_path;
static int	own_file;

static void
remove_file(int code, Datum arg)
{
	RaftGroup  *group = (RaftGroup *) DatumGetPointer(arg);
	SpoolState *state = lock(group);

	if (state->number == own_number)
		state->stage = SPOOL_CLOSED;
	unlock(group);
	(void) unlink(own_path);
}

RaftIndex
raft_spool_create(RaftGroup *group, RaftSpoolSource *source)
{
	SpoolState	state = *lock(group);

	*source = group->spool->source;
	unlock(group);
	memcpy(&own_number, MyBgworkerEntry->bgw_extra, sizeof(own_number));
	if (state.stage == SPOOL_CLOSED || state.number != own_number)
		return 0;
	own_path = file_path(own_number);
	before_shmem_exit(remove_file, PointerGetDatum(group));
	own_file = BasicOpenFile(own_path, O_WRONLY | O_CREAT | O_TRUNC | PG_BINARY);
	if (own_file < 0)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not create file \"%s\": %m", own_path)));
	return state.last + 1;
}

/* A disk without room for WAL would stop the server. */
static void
check_room(Size bytes)
{
	struct statvfs disk;

	if (fstatvfs(own_file, &disk) == 0 &&
		(uint64) disk.f_bavail * disk.f_frsize < bytes + (uint64) min_wal_size_mb * 1024 * 1024)
		ereport(ERROR,
				(errcode(ERRCODE_DISK_FULL),
				 errmsg("no room for the entries that follow a snapshot"),
				 errdetail("Less than \"min_wal_size\" would remain on the disk of \"%s\".",
						   own_path)));
}

void
raft_spool_append(RaftGroup *group, const StringInfoData *records, RaftIndex last,
				  RaftTerm known_in)
{
	SpoolState *state;

	check_room(records->len);
	errno = ENOSPC;				/* a short write does not set it */
	if (write(own_file, records->data, records->len) != records->len)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not write to file \"%s\": %m", own_path)));
	state = lock(group);
	if (state->number == own_number)
	{
		state->last = last;
		state->size += records->len;
		state->known_in = Max(state->known_in, known_in);
	}
	unlock(group);
}

/* --- node worker --- */

bool
raft_spool_request(RaftGroup *group, RaftIndex least)
{
	SpoolState *state = lock(group);
	bool		suffices = state->stage == SPOOL_READY && state->last >= least;

	if (suffices)
		state->wanted = state->last;
	unlock(group);
	if (suffices)
		raft_group_wake(group, RAFT_WORKER_APPLIER);
	return suffices;
}

bool
raft_spool_range(RaftGroup *group, RaftIndex *first, RaftIndex *last)
{
	SpoolState	state = get_state(group);

	*first = state.next;
	*last = state.last;
	return state.stage == SPOOL_READY;
}

void
raft_spool_close(RaftGroup *group)
{
	SpoolState *state = lock(group);
	bool		was_open = state->stage != SPOOL_CLOSED;
	pid_t		spooler;

	state->stage = SPOOL_CLOSED;
	unlock(group);
	if (was_open && (spooler = raft_group_worker_pid(group, RAFT_WORKER_SPOOLER)) != 0)
		kill(spooler, SIGTERM);
}

/* --- applier --- */

RaftIndex
raft_spool_wanted(RaftGroup *group)
{
	SpoolState	state = get_state(group);

	return state.stage == SPOOL_READY ? state.wanted : 0;
}

static void
read_bytes(int file, off_t offset, Size size, StringInfo out)
{
	resetStringInfo(out);
	enlargeStringInfo(out, size);
	errno = EIO;				/* a short read does not set it */
	if (pread(file, out->data, size, offset) != (ssize_t) size)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not read the entries that follow a snapshot: %m")));
	out->len = size;
}

/* Reads from the record at state->offset on, at least all of that one. */
static void
read_piece(int file, const SpoolState *state, Size max_bytes, StringInfo piece)
{
	uint32		length;

	read_bytes(file, state->offset, Min((off_t) max_bytes, state->size - state->offset), piece);
	length = piece->len < RAFT_RECORD_HEADER ? 0 : raft_record_length((uint8 *) piece->data);
	raft_assert(length >= RAFT_RECORD_HEADER && length <= state->size - state->offset);
	if (length > (uint32) piece->len)
		read_bytes(file, state->offset, length, piece);
}

/* Passes the whole records of a piece, up to entry "last".  Returns their size. */
static int
pass_records(const StringInfoData *piece, RaftIndex *next, RaftIndex last)
{
	int			size = 0;

	while (*next <= last && piece->len - size >= RAFT_RECORD_HEADER)
	{
		uint32		length = raft_record_length((uint8 *) piece->data + size);

		if (length > (uint32) (piece->len - size))
			break;
		size += length;
		(*next)++;
	}
	return size;
}

/* Advances to entry "first", and frees the disk before it. */
static void
seek(RaftGroup *group, int file, SpoolState *state, RaftIndex first, Size max_bytes)
{
	StringInfoData piece;
	SpoolState *shared;

	initStringInfo(&piece);
	while (state->next < first)
	{
		read_piece(file, state, max_bytes, &piece);
		state->offset += pass_records(&piece, &state->next, first - 1);
		CHECK_FOR_INTERRUPTS();
	}
	pfree(piece.data);
	shared = lock(group);		/* no other spool is opened while the applier works */
	shared->next = state->next;
	shared->offset = state->offset;
	unlock(group);
#ifdef FALLOC_FL_PUNCH_HOLE
	(void) fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, state->offset);
#endif
}

RaftIndex
raft_spool_read(RaftGroup *group, RaftIndex first, RaftIndex last, Size max_bytes, StringInfo out,
				RaftTerm *known_in)
{
	SpoolState	state = get_state(group);
	int			file;

	if (state.stage != SPOOL_READY || first < state.next || last > state.last || first > last)
		return 0;
	file = OpenTransientFile(file_path(state.number), O_RDWR | PG_BINARY);
	if (file < 0 && errno == ENOENT)	/* it has just been closed */
		return 0;
	if (file < 0)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not read the entries that follow a snapshot: %m")));
	seek(group, file, &state, first, max_bytes);
	read_piece(file, &state, max_bytes, out);
	CloseTransientFile(file);
	out->len = pass_records(out, &state.next, last);
	*known_in = state.known_in;
	return state.next - 1;
}

void
raft_spool_store_position(const RaftApplied *applied, RaftTerm known_in)
{
	RaftInstalled installed;

	if (!raft_installed_read(&installed) || !raft_configuration_read(&installed.configuration))
		elog(ERROR, "could not find the snapshot that the spooled entries follow");
	installed.index = applied->index;
	installed.term = applied->term;
	installed.clock = applied->clock;
	installed.source_term = Max(installed.source_term, Max(known_in, applied->term));
	raft_installed_store(&installed);
}

void
raft_spool_report(RaftGroup *group, RaftIndex wanted)
{
	MemoryContext context = CurrentMemoryContext;
	RaftInstalled installed;
	SpoolState *state;
	bool		found;

	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	MemoryContextSwitchTo(context);
	found = raft_installed_read(&installed);
	PopActiveSnapshot();
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
	if (found)
		raft_installed_publish(group, &installed);
	state = lock(group);
	if (state->wanted == wanted)
		state->wanted = 0;
	unlock(group);
}
