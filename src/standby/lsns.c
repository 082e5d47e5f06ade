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
 * A logical slot can outlast its server's leadership, or be on a follower.  So its LSN must also
 * stay below the positions that another server, or this one before its start, may have shown.
 *
 *-------------------------------------------------------------------------
 */
#include "standby/standby.h"

#include "access/xlog.h"
#include "session/termination.h"
#include "storage/spin.h"

/* The number of positions that a group remembers. */
#define N_SHOWN		32

typedef struct Shown
{
	XLogRecPtr	position;
	XLogRecPtr	lowest;			/* the lowest position since the last that any server may have
								 * shown */
	XLogRecPtr	lsn;			/* the start of the last WAL record at that time */
} Shown;

struct RaftShownPositions
{
	slock_t		mutex;
	RaftTerm	term;			/* in which this node led at the last position, or 0 */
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

/*
 * Merges two neighbors in a full list: the lower position with the higher LSN is safe for both.  We
 * choose those that are closest for their age, so that an LSN's error stays in proportion to its
 * lag.
 */
static void
merge_closest(RaftShownPositions *list, XLogRecPtr now)
{
	Shown	   *shown = list->shown;
	int			best = 0;
	double		least = 1;

	for (int i = 0; i + 2 < list->n; i++)
	{
		double		error = (double) (shown[i + 2].position - shown[i].position) /
			(now - shown[i].position);

		best = error < least ? i : best;
		least = Min(least, error);
	}
	shown[best].lsn = shown[best + 1].lsn;
	list->n--;
	memmove(shown + best + 1, shown + best + 2, (list->n - best - 1) * sizeof(Shown));
}

/*
 * Adds the current position to the list, as far as a follower has applied it, and returns it.  If
 * it is there already, "is_shown" makes us note the current LSN for it.
 */
static XLogRecPtr
note_position(RaftGroup *group, bool is_shown)
{
	RaftShownPositions *list = group->shown_positions;
	RaftTerm	term = raft_leading_term(MyDatabaseId);
	XLogRecPtr	position = term != 0 ? raft_current_position() :
		raft_position_of(raft_group_visible(group));
	XLogRecPtr	lsn = GetLastImportantRecPtr();
	XLogRecPtr	last;

	SpinLockAcquire(&list->mutex);
	last = list->n == 0 ? raft_position_of(0) : list->shown[list->n - 1].position;
	if (last < position)
	{
		bool		has_led = list->n > 0 && term != 0 && term == list->term;

		if (list->n == N_SHOWN)
			merge_closest(list, position);
		list->shown[list->n++] = (Shown) {position, has_led ? position : last + 1, lsn};
		list->term = term;
	}
	else if (is_shown && list->n > 0)
		list->shown[list->n - 1].lsn = Max(list->shown[list->n - 1].lsn, lsn);
	SpinLockRelease(&list->mutex);
	return position;
}

XLogRecPtr
raft_show_position(void)
{
	XLogRecPtr	position = raft_current_position();

	return raft_my_group() == NULL ? position : Max(position, note_position(raft_my_group(), true));
}

XLogRecPtr
raft_shift_lsn(XLogRecPtr lsn, bool is_logical)
{
	RaftGroup  *group = raft_my_group();
	XLogRecPtr	position = group != NULL && is_logical ? note_position(group, false) :
		raft_current_position();
	XLogRecPtr	end = GetXLogWriteRecPtr();
	XLogRecPtr	shifted = position - (end - Min(lsn, end));
	RaftShownPositions *list;

	if (group == NULL)
		return shifted;
	list = group->shown_positions;
	SpinLockAcquire(&list->mutex);
	for (const Shown *shown = list->shown; shown < list->shown + list->n; shown++)
	{
		if (lsn <= shown->lsn)
			shifted = Min(shifted, (is_logical ? shown->lowest : shown->position) - 1);
	}
	SpinLockRelease(&list->mutex);
	return shifted;
}
