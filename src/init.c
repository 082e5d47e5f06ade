/*-------------------------------------------------------------------------
 *
 * init.c
 *	  Module initialization: settings, hooks and the launcher.
 *
 * All of this happens in the postmaster, while shared_preload_libraries is being
 * processed.  A backend that loads the library later gets only the SQL functions,
 * which then fail with a hint to preload it (raft_require_preload).  If it does so
 * at its login, it also refuses writes (session/not_preloaded.c).
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <sys/resource.h>

#include "hooks.h"
#include "http/http.h"
#include "logical/slots/slots.h"
#include "logical/subscriptions/subscriptions.h"
#include "miscadmin.h"
#include "replication/apply/blockers.h"
#include "replication/apply/parallel.h"
#include "replication/apply/pause.h"
#include "replication/builtins/xids.h"
#include "replication/commit/sequence_use.h"
#include "replication/index_workers/index_workers.h"
#include "replication/order/apply_state.h"
#include "replication/order/order_shmem.h"
#include "replication/order/pressure.h"
#include "replication/roles/fallback_settings.h"
#include "replication/roles/fallback_workers.h"
#include "replication/roles/role_oids.h"
#include "replication/snapshot/snapshot.h"
#include "server/group/control.h"
#include "server/group/group.h"
#include "server/group/history.h"
#include "server/group/shared.h"
#include "server/group/workers.h"
#include "server/instance/launcher.h"
#include "server/log/log.h"
#include "server/net/inbox.h"
#include "server/net/peer.h"
#include "server/net/refusals.h"
#include "server/proposal/proposals.h"
#include "server/proposal/read.h"
#include "server/proposal/slots.h"
#include "server/proposal/waiting.h"
#include "session/not_preloaded.h"
#include "session/primary_only.h"
#include "session/relay.h"
#include "session/termination.h"
#include "standby/standby.h"
#include "status/status.h"
#include "twophase/twophase.h"
#include "util/after_commit.h"
#include "util/disk_reserve.h"
#include "util/forced_settings.h"
#include "util/pg_private.h"
#include "utils/guc.h"

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);

static void
close_inboxes(RaftGroup *group)
{
	raft_inboxes_close(group->inboxes);
}

/*
 * These RaftGroupParts give the size and the callbacks for three areas of a group's shared memory:
 * the log, the inboxes of incoming frames, and the queue of proposals.  They are defined
 * here because the modules that own those areas do not export one.
 */
static const RaftGroupPart log_part = {
	.pointer = offsetof(RaftGroup, log),.compute_size = raft_log_shmem_size,
	.init = raft_log_shmem_init
};
static const RaftGroupPart inboxes_part = {
	.pointer = offsetof(RaftGroup, inboxes),.compute_size = raft_inboxes_shmem_size,
	.init = raft_inboxes_shmem_init,.node_ended = close_inboxes
};
static const RaftGroupPart queue_part = {
	.pointer = offsetof(RaftGroup, queue),.compute_size = raft_proposals_shmem_size,
	.init = raft_proposals_shmem_init,.node_ended = raft_proposals_abandon
};

/*
 * The parts of each group's shared memory that belong to other modules: see "Parts" in
 * server/group/README.md.  Their callbacks run in this order.
 */
static const RaftGroupPart *const group_parts[] = {
	&raft_xids_part, &raft_fetched_part, &raft_drain_part,
	&raft_control_part, &log_part, &inboxes_part, &raft_slots_part, &raft_applying_part,
	&raft_order_part, &raft_reads_part, &raft_snapshots_part, &raft_pauses_part, &queue_part,
	&raft_history_part, &raft_parallel_part, &raft_pressure_part, &raft_unserved_part,
	&raft_worker_failures_part, &raft_twophase_part, &raft_inspection_part,
	&raft_shown_positions_part, &raft_role_oids_part
};

/*
 * Ends the processes that are in a group's way, such as sessions that block the applier or remain
 * on a former leader.  The launcher calls this whenever it wakes up, because the
 * group's own workers must not wait for PostgreSQL's locks.  Returns the raft_now() time by which
 * to call it again, or 0 if there is no such limit.
 */
static RaftTime
watch_groups(void)
{
	for (int n = 0; n < raft_shared->n_groups; n++)
	{
		raft_watch_applier(&raft_shared->groups[n], n, raft_client_may_fail);
		raft_watch_primary_only_workers(&raft_shared->groups[n], n);
	}
	return raft_terminate_stale_sessions();
}

/* What a group of three runs on each server all the time: three workers, two streams, and a probe's thread. */
#define PROCESSES_PER_GROUP 6

/*
 * Warns if the operating system would not let raft_pg.max_groups groups run.  PostgreSQL says by itself
 * if it does not have shared memory or semaphores, and no process needs more file descriptors with more groups.
 */
static void
check_process_limit(void)
{
	struct rlimit limit;
	int			needed = raft_max_groups * PROCESSES_PER_GROUP;

	if (getrlimit(RLIMIT_NPROC, &limit) == 0 && limit.rlim_cur < (rlim_t) needed)
		ereport(WARNING,
				(errcode(ERRCODE_INSUFFICIENT_RESOURCES),
				 errmsg("the operating system allows too few processes for \"raft_pg.max_groups\""),
				 errdetail("%d groups need about %d processes besides those of clients, but the limit is %d.",
						   raft_max_groups, needed, (int) limit.rlim_cur),
				 errhint("Raise the limit with \"ulimit -u\" or the local equivalent.")));
}

static void
shmem_request(void)
{
	raft_settings_fix_sizes();
	raft_force_citus_settings();
	raft_locks_shmem_request();
	raft_disk_shmem_request();
	raft_refusals_shmem_request();
	raft_waiting_shmem_request();
	raft_primary_only_shmem_request();
	raft_clients_shmem_request();
	raft_relay_shmem_request();
	raft_index_workers_shmem_request();
	raft_group_shmem_request(group_parts, lengthof(group_parts));
	RequestNamedLWLockTranche(RAFT_LOG_TRANCHE, 1);
}

static void
shmem_startup(void)
{
	LWLockAcquire(AddinShmemInitLock, LW_EXCLUSIVE);
	raft_after_commit_shmem_startup();
	raft_disk_shmem_startup();
	raft_refusals_shmem_startup();
	raft_waiting_shmem_startup();
	raft_primary_only_shmem_startup();
	raft_clients_shmem_startup();
	raft_relay_shmem_startup();
	raft_index_workers_shmem_startup();
	raft_group_shmem_startup(group_parts, lengthof(group_parts));
	LWLockRelease(AddinShmemInitLock);
}

void
_PG_init(void)
{
	static bool has_begun = false;

	/* raft_not_preloaded_login() loads the users' libraries, which may include this one. */
	if (has_begun)
		return;
	has_begun = true;

	/*
	 * pg_upgrade creates the extension's objects one by one, including our views in pg_catalog.
	 * Allow that here: it has created the functions, and thereby loaded this library, before the
	 * views.
	 */
	if (IsBinaryUpgrade)
		SetConfigOption("allow_system_table_mods", "on", PGC_SUSET, PGC_S_OVERRIDE);

	if (!process_shared_preload_libraries_in_progress)
	{
		raft_hooks_install_basic();
		if (IsInitProcessingMode() && IsTransactionState())
			raft_not_preloaded_login();
		return;
	}

	raft_http_define_setting();
	raft_fallback_settings_ignore();
	raft_fallback_workers_ignore();
	raft_settings_define();		/* reserves our prefix, so it must come last */
	raft_hooks_install(shmem_request, shmem_startup);

	/* do not run groups in the servers that pg_upgrade starts */
	if (!IsBinaryUpgrade)
	{
		raft_launcher_register(watch_groups);
		raft_http_register();
	}
	raft_login_add_connections();
	check_process_limit();
	raft_failover_slot_add_senders();

	raft_preloaded = true;
}
