/*-------------------------------------------------------------------------
 *
 * raft_pg.c
 *	  Module initialization: settings, hooks and the launcher.
 *
 * All of this happens in the postmaster, while shared_preload_libraries is being
 * processed.  A backend that loads the library later gets only the SQL functions,
 * which then fail with a hint to preload it (raft_require_preload).
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "hooks.h"
#include "miscadmin.h"
#include "replication/order/shared.h"
#include "replication/snapshot/snapshot.h"
#include "server/group/group.h"
#include "server/group/shared.h"
#include "server/group/workers.h"
#include "server/log/log.h"
#include "server/net/inbox.h"
#include "server/net/refusals.h"
#include "server/proposal/proposals.h"
#include "server/proposal/queue.h"
#include "server/proposal/slots.h"
#include "server/proposal/waiting.h"
#include "session/callbacks.h"

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);

bool		raft_preloaded = false;

static void
close_inboxes(RaftGroup *group)
{
	raft_inboxes_close(group->inboxes);
}

/* The parts of each group's shared memory, besides RaftGroup itself. */
static const RaftGroupPart group_parts[] = {
	{offsetof(RaftGroup, log), raft_log_shmem_size, raft_log_shmem_init, NULL},
	{offsetof(RaftGroup, inboxes), raft_inboxes_shmem_size, raft_inboxes_shmem_init, close_inboxes},
	{offsetof(RaftGroup, slots), raft_slots_shmem_size, raft_slots_shmem_init, NULL},
	{offsetof(RaftGroup, order), raft_order_shmem_size, raft_order_shmem_init, raft_order_depose},
	{offsetof(RaftGroup, snapshots), raft_snapshots_shmem_size, raft_snapshots_shmem_init, NULL},
	{offsetof(RaftGroup, queue), raft_queue_shmem_size, raft_queue_shmem_init, raft_proposals_abandon},
};

static void
shmem_request(void)
{
	raft_settings_fix_sizes();
	raft_refusals_shmem_request();
	raft_waiting_shmem_request();
	raft_group_shmem_request(group_parts, lengthof(group_parts));
}

static void
shmem_startup(void)
{
	LWLockAcquire(AddinShmemInitLock, LW_EXCLUSIVE);
	raft_refusals_shmem_startup();
	raft_waiting_shmem_startup();
	raft_group_shmem_startup(group_parts, lengthof(group_parts));
	LWLockRelease(AddinShmemInitLock);
}

void
_PG_init(void)
{
	if (!process_shared_preload_libraries_in_progress)
		return;

	raft_settings_define();
	raft_hooks_install(shmem_request, shmem_startup);
	raft_api_init();
	raft_startstop_init();

	/* do not run groups in the servers that pg_upgrade starts */
	if (!IsBinaryUpgrade)
		raft_launcher_register();

	raft_preloaded = true;
}

void
raft_require_preload(void)
{
	if (!raft_preloaded)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("raft_pg must be loaded via \"shared_preload_libraries\""),
				 errhint("Add raft_pg to \"shared_preload_libraries\" in postgresql.conf and restart the server.")));
}
