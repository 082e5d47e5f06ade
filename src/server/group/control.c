/*-------------------------------------------------------------------------
 *
 * control.c
 *	  Requests to the node worker that are not entries of the log.
 *
 *-------------------------------------------------------------------------
 */
#include "server/group/control.h"

#include "server/tables/leaders.h"

/* The pending requests of one group. */
struct RaftControl
{
	pg_atomic_uint32 compactions_wanted;	/* number of requests for compaction made */
	pg_atomic_uint32 compactions_done;	/* number of requests for compaction served so far */

	/* the node to which a transfer of leadership is requested; 0 = none */
	pg_atomic_uint32 successor;
	char		reason[RAFT_REASON_SIZE];	/* why that transfer was requested */
	slock_t		mutex;			/* held to make a request, and to read its reason */

	/* raft_now() time at which peers' streams end during a server shutdown; 0 = no shutdown */
	pg_atomic_uint64 shutdown_deadline;
};

static void
shmem_init(void *memory)
{
	RaftControl *control = memory;

	pg_atomic_init_u32(&control->compactions_wanted, 0);
	pg_atomic_init_u32(&control->compactions_done, 0);
	pg_atomic_init_u32(&control->successor, 0);
	control->reason[0] = '\0';
	SpinLockInit(&control->mutex);
	pg_atomic_init_u64(&control->shutdown_deadline, 0);
}

const RaftGroupPart raft_control_part = {
	.pointer = offsetof(RaftGroup, control),.size = sizeof(RaftControl),.init = shmem_init
};

uint32
raft_compaction_request(RaftGroup *group)
{
	uint32		request = pg_atomic_add_fetch_u32(&group->control->compactions_wanted, 1);

	raft_group_wake_node(group);
	return request;
}

bool
raft_compaction_is_done(RaftGroup *group, uint32 request)
{
	return (int32) (pg_atomic_read_u32(&group->control->compactions_done) - request) >= 0;
}

uint32
raft_compaction_wanted(RaftGroup *group)
{
	return pg_atomic_read_u32(&group->control->compactions_wanted);
}

void
raft_compaction_done(RaftGroup *group, uint32 request)
{
	pg_atomic_write_u32(&group->control->compactions_done, request);
}

bool
raft_transfer_request(RaftGroup *group, uint32 successor, const char *reason)
{
	RaftControl *control = group->control;
	uint32		none = 0;
	bool		is_accepted;

	SpinLockAcquire(&control->mutex);
	is_accepted = pg_atomic_compare_exchange_u32(&control->successor, &none, successor);
	if (is_accepted)
		strlcpy(control->reason, reason, sizeof(control->reason));
	SpinLockRelease(&control->mutex);
	if (is_accepted)
		raft_group_wake_node(group);
	return is_accepted;
}

char *
raft_transfer_reason(RaftGroup *group)
{
	char	   *reason = palloc(RAFT_REASON_SIZE);

	SpinLockAcquire(&group->control->mutex);
	memcpy(reason, group->control->reason, RAFT_REASON_SIZE);
	SpinLockRelease(&group->control->mutex);
	return reason;
}

uint32
raft_transfer_wanted(RaftGroup *group)
{
	return pg_atomic_read_u32(&group->control->successor);
}

void
raft_transfer_end(RaftGroup *group, uint32 successor)
{
	(void) pg_atomic_compare_exchange_u32(&group->control->successor, &successor, 0);
	raft_group_wake_node(group);	/* it may be draining sessions for this transfer, and must stop
									 * that */
}

TimestampTz
raft_transfer_awaits_builds_since(RaftGroup *group)
{
	return (TimestampTz) pg_atomic_read_u64(&group->awaits_builds_since);
}

RaftTime
raft_shutdown_deadline(RaftGroup *group)
{
	return pg_atomic_read_u64(&group->control->shutdown_deadline);
}

void
raft_shutdown_set_deadline(RaftGroup *group, RaftTime deadline)
{
	pg_atomic_write_u64(&group->control->shutdown_deadline, deadline);
}
