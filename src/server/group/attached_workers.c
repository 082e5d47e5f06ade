/*-------------------------------------------------------------------------
 *
 * attached_workers.c
 *	  The workers that are attached to a group: how they come and go, and how others wake them.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <signal.h>

#include "miscadmin.h"
#include "server/group/server_log.h"
#include "server/group/shared.h"
#include "server/group/status.h"
#include "server/group/workers.h"
#include "storage/ipc.h"

void
raft_group_set_role(RaftGroup *group, RaftRole role, RaftNodeId leader)
{
	bool		led = raft_group_role(group) == RAFT_LEADER && raft_group_leader(group) != 0;
	bool		changed = led != (role == RAFT_LEADER && leader != 0);

	/*
	 * Count a change only when a new leader is known, not when the leader becomes unknown: the
	 * notifier should not run during an election.
	 */
	if (leader != 0 && leader != group->known_leader)
	{
		group->known_leader = leader;
		changed = true;
	}
	pg_atomic_write_u32(&group->role, role);
	pg_atomic_write_u32(&group->leader, leader);
	if (changed)
		pg_atomic_fetch_add_u32(&group->role_changes, 1);	/* incremented last, since the notifier
															 * reads it before role and leader */
}

/*
 * Publishes a status that shows this node as a follower without leader, peers or connections.
 * Called when the node worker exits.
 */
static void
publish_absence(RaftGroup *group)
{
	RaftGroupStatus status;

	raft_group_get_status(group, &status);
	status.role = RAFT_FOLLOWER;
	status.leader = 0;
	status.n_peers = 0;
	raft_group_set_status(group, &status);
	raft_publish(&group->links, NULL);
}

/*
 * Exit callback that removes a worker from its group, however it exits.  "arg" encodes the slot and
 * the kind of worker.  After the node worker has exited, no process may take this node for the
 * leader, or wait for its answers.
 */
static void
detach_worker(int code, Datum arg)
{
	RaftGroup  *group = &raft_shared->groups[DatumGetInt32(arg) / RAFT_WORKER_KINDS];
	int			kind = DatumGetInt32(arg) % RAFT_WORKER_KINDS;
	bool		is_node = (kind == RAFT_WORKER_NODE);

	/* after an ERROR outside a transaction, LWLocks may still be held */
	LWLockReleaseAll();

	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	SpinLockAcquire(&group->mutex);
	group->worker_pid[kind] = 0;
	group->worker_latch[kind] = NULL;
	SpinLockRelease(&group->mutex);

	if (kind == RAFT_WORKER_APPLIER)
		raft_group_parts_applier_ended(group);
	if (is_node)
	{
		publish_absence(group);
		raft_group_set_role(group, RAFT_FOLLOWER, 0);
		pg_atomic_write_u64(&group->contact, 0);
		pg_atomic_write_u64(&group->due, PG_UINT64_MAX);
		(void) raft_group_event(group, RAFT_GROUP_EVENT_NODE_ENDED);
	}
	LWLockRelease(raft_shared->lock);

	if (is_node)
		raft_group_parts_node_ended(group);
	ConditionVariableBroadcast(&group->state_cv);
	ConditionVariableBroadcast(&group->applied_cv);
	raft_launcher_wake();
}

RaftGroup *
raft_group_attach(Oid database, RaftWorkerKind kind)
{
	RaftGroup  *group;
	bool		wanted = false;
	int			slot;

	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	group = raft_group_slot(database);
	if (group != NULL &&
		(group->state == RAFT_GROUP_STARTING || group->state == RAFT_GROUP_RUNNING))
	{
		SpinLockAcquire(&group->mutex);
		if (group->worker_pid[kind] == 0)
		{
			group->worker_pid[kind] = MyProcPid;
			group->worker_latch[kind] = MyLatch;
			wanted = true;
		}
		SpinLockRelease(&group->mutex);
	}
	LWLockRelease(raft_shared->lock);

	if (!wanted)
		return NULL;

	slot = (int) (group - raft_shared->groups);
	before_shmem_exit(detach_worker, Int32GetDatum(slot * RAFT_WORKER_KINDS + (int) kind));
	raft_crashloop_enter(database);
	if (kind != RAFT_WORKER_RECONCILER) /* the reconciler's messages are about other databases, so
										 * we do not add this one's name */
		raft_server_log_attach(group);
	ConditionVariableBroadcast(&group->state_cv);
	return group;
}

bool
raft_group_terminate_workers(RaftGroup *group)
{
	pid_t		pids[RAFT_WORKER_KINDS];
	bool		any = false;

	SpinLockAcquire(&group->mutex);
	memcpy(pids, group->worker_pid, sizeof(pids));
	SpinLockRelease(&group->mutex);

	for (int kind = 0; kind < RAFT_WORKER_KINDS; kind++)
	{
		if (pids[kind] == 0)
			continue;
		kill(pids[kind], SIGTERM);
		any = true;
	}
	return any;
}

pid_t
raft_group_worker_pid(RaftGroup *group, RaftWorkerKind kind)
{
	pid_t		pid;

	SpinLockAcquire(&group->mutex);
	pid = group->worker_pid[kind];
	SpinLockRelease(&group->mutex);
	return pid;
}

void
raft_group_request_flush(RaftGroup *group, uint64 lsn)
{
	pg_atomic_write_u64(&group->flush_wanted, lsn);
	raft_group_wake(group, RAFT_WORKER_FLUSHER);
}

void
raft_group_wake(RaftGroup *group, RaftWorkerKind kind)
{
	Latch	   *latch;

	/* the latch is in PGPROC, so it stays valid even if its owner exits before we set it */
	SpinLockAcquire(&group->mutex);
	latch = group->worker_latch[kind];
	group->worker_woken[kind] = true;
	SpinLockRelease(&group->mutex);

	if (latch != NULL)
		SetLatch(latch);
}

bool
raft_group_take_wakeup(RaftGroup *group, RaftWorkerKind kind)
{
	bool		was_woken;

	SpinLockAcquire(&group->mutex);
	was_woken = group->worker_woken[kind];
	group->worker_woken[kind] = false;
	SpinLockRelease(&group->mutex);
	return was_woken;
}

/*
 * Interrupts the notifier after another change of leader.  If it is just telling the application
 * that this node leads, and that is no longer true, its call is canceled.  Otherwise it is only
 * woken, which ends any delay after an error.
 */
void
raft_group_update_notifier(RaftGroup *group)
{
	pid_t		pid;

	if (pg_atomic_read_u32(&group->notified) != RAFT_NOTIFYING_LEADER ||
		pg_atomic_read_u32(&group->role) == RAFT_LEADER)
	{
		raft_group_wake(group, RAFT_WORKER_NOTIFIER);
		return;
	}
	pid = raft_group_worker_pid(group, RAFT_WORKER_NOTIFIER);
	if (pid != 0)
		kill(pid, SIGINT);
}

void
raft_group_want_snapshot_worker(RaftGroup *group)
{
	pid_t		parallel = raft_group_worker_pid(group, RAFT_WORKER_PARALLEL);

	if (parallel != 0)
		kill(parallel, SIGTERM);	/* a Raft snapshot supersedes its work, and may need its worker
									 * slot */
	pg_atomic_write_u32(&group->snapshot_wanted, 1);
	raft_launcher_wake();
}

void
raft_group_tables_changed(RaftGroup *group)
{
	pg_atomic_fetch_add_u32(&group->table_changes, 1);
	raft_reconciler_wake();
	raft_group_wake(group, RAFT_WORKER_APPLIER);
}

void
raft_group_want_maintenance(RaftGroup *group)
{
	pg_atomic_fetch_add_u32(&group->maintenance_wanted, 1);
	raft_group_wake(group, RAFT_WORKER_MAINTENANCE);
	raft_launcher_wake();
}

uint32
raft_group_want_slot_sync(RaftGroup *group)
{
	uint32		request = pg_atomic_add_fetch_u32(&group->slot_sync_wanted, 1);

	raft_group_wake(group, RAFT_WORKER_SLOT_SYNC);
	raft_launcher_wake();
	return request;
}

void
raft_group_set_adopting(RaftGroup *group, bool adopting)
{
	pg_atomic_write_u32(&group->adopting, adopting);
	ConditionVariableBroadcast(&group->applied_cv);
}

bool
raft_group_is_adopting(RaftGroup *group)
{
	return pg_atomic_read_u32(&group->adopting) != 0;
}

void
raft_group_bring_news(RaftGroup *group)
{
	(void) pg_atomic_fetch_add_u32(&group->news, 1);
	raft_group_wake(group, RAFT_WORKER_NODE);
}

uint32
raft_group_news(RaftGroup *group)
{
	return pg_atomic_read_u32(&group->news);
}

void
raft_group_restart_now(RaftGroup *group)
{
	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	group->restart_now = true;
	LWLockRelease(raft_shared->lock);
	raft_launcher_wake();
}

void
raft_launcher_wake(void)
{
	Latch	   *latch;

	SpinLockAcquire(&raft_shared->launcher_mutex);
	latch = raft_shared->launcher_latch;
	raft_shared->launcher_woken = true;
	SpinLockRelease(&raft_shared->launcher_mutex);

	if (latch != NULL)
		SetLatch(latch);
}

void
raft_reconciler_wake(void)
{
	for (int i = 0; raft_shared != NULL && i < raft_shared->n_groups; i++)
	{
		raft_shared->must_reconcile = true;
		raft_group_wake(&raft_shared->groups[i], RAFT_WORKER_RECONCILER);
	}
}
