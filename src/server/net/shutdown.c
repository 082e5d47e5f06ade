/*-------------------------------------------------------------------------
 *
 * shutdown.c
 *	  Smart shutdown: the server waits until all clients have left, and the other nodes' streams are
 *	  clients.
 *
 * A leader that refuses new connections is of no use, so another node takes over.  The streams end
 * when the last client has left, since its session must see new commits, as on a standby.
 *
 * The postmaster sends no signal for a smart shutdown.  It only writes its status to
 * postmaster.pid.  The backend of an incoming stream reads that file when it wakes up, at most
 * once a second, and tells the other streams' backends through shared memory.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/group/control.h"
#include "server/group/shared.h"
#include "server/instance/priority.h"
#include "server/net/inbox.h"
#include "server/net/shutdown.h"
#include "storage/fd.h"
#include "utils/pidfile.h"

#define STATUS_FILE		"postmaster.pid"
#define LOOK_INTERVAL	(1000 * 1000)

/*
 * During a smart shutdown, incoming streams stay open for this many microseconds after this node
 * has ceased to lead, so that clients still get the results of their last commands.
 */
#define GRACE			(1000 * 1000)

bool
raft_server_is_stopping(void)
{
	FILE	   *file = AllocateFile(STATUS_FILE, "r");
	char		line[MAXPGPATH];
	int			n = 0;

	if (file == NULL)
		return false;
	while (n < LOCK_FILE_LINE_PM_STATUS && fgets(line, sizeof(line), file) != NULL)
		n++;
	FreeFile(file);
	return n == LOCK_FILE_LINE_PM_STATUS &&
		strncmp(line, PM_STATUS_STOPPING, strlen(PM_STATUS_STOPPING)) == 0;
}

bool
raft_shutdown_awaits_clients(RaftGroup *group)
{
	return raft_shutdown_deadline(group) != 0 && pg_atomic_read_u32(&raft_shared->n_clients) > 0;
}

static bool
server_stops(RaftGroup *group)
{
	static RaftTime looked = 0;

	if (raft_shutdown_deadline(group) != 0)
		return true;
	if (raft_now() < looked + LOOK_INTERVAL)
		return false;
	looked = raft_now();
	return raft_server_is_stopping();
}

void
raft_end_if_server_stops(RaftGroup *group)
{
	RaftNodeId	any = RAFT_ANY_SUCCESSOR;
	RaftTime	end;

	if (!server_stops(group))
		return;
	end = raft_shutdown_deadline(group);
	if (end == 0 || raft_group_role(group) == RAFT_LEADER)
	{
		RaftGroup  *first = raft_group_to_transfer(group, &any);

		(void) raft_transfer_request(first, any, "the leader's server is shutting down");
		raft_shutdown_set_deadline(group, raft_now() + GRACE);
		return;
	}
	if (raft_now() < end || raft_shutdown_awaits_clients(group))
		return;
	raft_inboxes_wake(group->inboxes);	/* wake the idle streams, so that they end too */
	ereport(ERROR,
			(errcode(ERRCODE_ADMIN_SHUTDOWN),
			 errmsg("the database system is shutting down")));
}
