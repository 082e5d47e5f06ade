/*-------------------------------------------------------------------------
 *
 * lsns.c
 *	  Shows the LSNs of a server's own slots and WAL senders to sessions that see positions.
 *
 * Tools subtract such an LSN from pg_current_wal_lsn() to get the lag, so we shift it by the
 * difference between the two.  But they also wait until it has reached an earlier result of that
 * function, and a position grows faster than the WAL.  So we remember where the WAL was when
 * positions were shown, and keep the shifted LSN below those that it has not reached.
 *
 *-------------------------------------------------------------------------
 */
#include "standby/standby.h"

#include "access/xlog.h"
#include "storage/spin.h"

/* The number of positions that a group remembers. */
#define N_SHOWN		32

typedef struct Shown
{
	XLogRecPtr	position;
	XLogRecPtr	lsn;			/* the start of the last WAL record at that time */
} Shown;

struct RaftShownPositions
{
	slock_t		mutex;
	int			n;
	Shown		shown[N_SHOWN]; /* in ascending order */
};

/* Initializes a group's RaftShownPositions in shared memory. */
static void
shmem_init(void *memory)
{
	RaftShownPositions *list = memory;

	SpinLockInit(&list->mutex);
	list->n = 0;
}

/* Forgets the positions, since another group may get this memory. */
static void
reset_positions(RaftGroup *group)
{
	SpinLockAcquire(&group->shown_positions->mutex);
	group->shown_positions->n = 0;
	SpinLockRelease(&group->shown_positions->mutex);
}

const RaftGroupPart raft_shown_positions_part = {
	.pointer = offsetof(RaftGroup, shown_positions),
	.size = sizeof(RaftShownPositions),
	.init = shmem_init,
	.reset = reset_positions
};

void
raft_position_note_shown(XLogRecPtr position)
{
	RaftGroup  *group = raft_my_group();
	RaftShownPositions *list;
	XLogRecPtr	lsn;

	if (group == NULL)
		return;
	list = group->shown_positions;
	lsn = GetLastImportantRecPtr();
	SpinLockAcquire(&list->mutex);
	if (list->n == 0 || list->shown[list->n - 1].position < position)
	{
		/* Merge the two oldest.  The lower position with the higher LSN is safe for both. */
		if (list->n == N_SHOWN)
		{
			list->shown[1].position = list->shown[0].position;
			memmove(list->shown, list->shown + 1, --list->n * sizeof(Shown));
		}
		list->shown[list->n++] = (Shown) {position, lsn};
	}
	else
		list->shown[list->n - 1].lsn = Max(list->shown[list->n - 1].lsn, lsn);
	SpinLockRelease(&list->mutex);
}

XLogRecPtr
raft_shift_lsn(XLogRecPtr lsn)
{
	RaftGroup  *group = raft_my_group();
	XLogRecPtr	end = GetXLogWriteRecPtr();
	XLogRecPtr	shifted = raft_current_position() - (end - Min(lsn, end));
	RaftShownPositions *list;

	if (group == NULL)
		return shifted;
	list = group->shown_positions;
	SpinLockAcquire(&list->mutex);
	for (int i = 0; i < list->n; i++)
	{
		if (lsn <= list->shown[i].lsn)
			shifted = Min(shifted, list->shown[i].position - 1);
	}
	SpinLockRelease(&list->mutex);
	return shifted;
}
