/*-------------------------------------------------------------------------
 *
 * outdated.c
 *	  Stops a node whose state does not fit its group's any more.
 *
 * Such a node could help to elect a second leader, or one that lacks commits.  There are three
 * cases:
 *
 *	- The node was set back to an earlier state, and a member has noticed (peer_log.c).
 *	- Another node was set back, nobody has noticed, and a majority has continued with it.
 *	  This node may have commits that the majority has lost, so it keeps its data as they are.
 *	- A member has begun a new group with raft_recover().
 *
 * After a backup has been restored twice, the newest group has never heard of the one before it.
 * So the IDs show which group replaces which: raft_recover() puts the current time into the first
 * half of the new group's ID, and keeps the second half of the old one.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "catalog/pg_shseclabel.h"
#include "miscadmin.h"
#include "raft/wire/bytes.h"
#include "server/group/group.h"
#include "server/instance/node_label.h"
#include "server/net/outdated.h"
#include "server/net/peer.h"
#include "server/tables/node.h"
#include "storage/lmgr.h"
#include "util/forced_settings.h"
#include "utils/fmgrprotos.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/uuid.h"

/*
 * From this offset on, a group's ID is that of the first group in a series of raft_recover().  The
 * bytes before it must change, since consumers of failover slots get them as the system identifier.
 */
#define ORIGIN			sizeof(TimestampTz)

/* No ID has an earlier time than the start of 2026. */
#define FIRST_RECOVERY	(9497 * USECS_PER_DAY)

#define SET_BACK_ADVICE \
	"Replace this node by an empty server.  " \
	"If the group has no leader, first call raft_recover() on a node that still runs."
#define REPLACED_ADVICE \
	"Replace this node by an empty server.  " \
	"Its data may have commits that the new group does not have."
#define CONTRADICTED_ADVICE \
	"Save what you need from this node's data, and then replace it by an empty server.  " \
	"Its last commits may be only in its log; raft_recover() on an isolated copy applies them."

/*
 * Records in the database's label that this node is stopped, so that it stays so after a restart,
 * when the member that knows better may be down.  The node no longer serves its group, so it may
 * wait for locks here.
 *
 * With raft_pg.databases = '*', the main group also stops the other groups, with this "reason" for
 * raft_state().  That member may not have one of their databases, and then cannot refuse anybody in
 * it.
 */
static void
stop_for_good(const char *reason)
{
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	raft_set_local("synchronous_commit", "local");

	/* Several node workers can be here at once, so let them change the labels in turn. */
	LockSharedObject(SharedSecLabelRelationId, InvalidOid, 0, ExclusiveLock);
	raft_node_row_lock();
	raft_autostart_stop();
	if (raft_replicates_server() && raft_roles_database() == MyDatabaseId)
		raft_fail_other_groups(reason);
	PopActiveSnapshot();
	CommitTransactionCommand();
}

/* Returns the time at which raft_recover() has made this ID, or 0 if it is not such an ID. */
static TimestampTz
recovered_at(const uint8 *id)
{
	TimestampTz time = (TimestampTz) get_u64(id);

	/* Any other ID is a hash, which falls into this range only a few times in a million. */
	return time >= FIRST_RECOVERY && time < GetCurrentTimestamp() + USECS_PER_DAY ? time : 0;
}

void
raft_make_successor_id(const uint8 *former, uint8 id[RAFT_GROUP_ID_BYTES])
{
	memcpy(id, former, RAFT_GROUP_ID_BYTES);
	put_u64(id, Max(GetCurrentTimestamp(), recovered_at(former) + 1));
}

/* Returns true if raft_recover() has begun the group "id" after "former", from the same origin. */
static bool
replaces(const uint8 *id, const uint8 *former)
{
	return memcmp(id + ORIGIN, former + ORIGIN, RAFT_GROUP_ID_BYTES - ORIGIN) == 0 &&
		recovered_at(id) > recovered_at(former);
}

bool
raft_group_replaces(const char *id, const char *former)
{
	return id[0] != '\0' && former[0] != '\0' &&
		replaces(DatumGetUUIDP(DirectFunctionCall1(uuid_in, CStringGetDatum(id)))->data,
				 DatumGetUUIDP(DirectFunctionCall1(uuid_in, CStringGetDatum(former)))->data);
}

/*
 * The error has the SQLSTATE for a node that was set back, because that also stops a sender that
 * runs version 1.0.  Later ones tell the two apart by this function's name, so keep that.
 */
void
raft_refuse_former_group(const uint8 group_id[RAFT_GROUP_ID_BYTES])
{
	static const uint8 none[RAFT_GROUP_ID_BYTES];
	RaftGroup  *group = raft_my_group();
	RaftNodeRow row;

	/* A member's stream must not depend on a table that somebody may have locked. */
	if (group != NULL && memcmp(group->group_id, group_id, RAFT_GROUP_ID_BYTES) == 0)
		return;
	if (memcmp(group_id, none, sizeof(none)) != 0 && raft_node_row_read(&row) &&
		(memcmp(row.former_group, group_id, RAFT_GROUP_ID_BYTES) == 0 ||
		 replaces(row.group_id, group_id)))
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_SET_BACK),
				 errmsg("stream belongs to a Raft group that was replaced"),
				 errdetail("Node \"%s\" has continued without it, by raft_recover().", row.node),
				 errhint("Replace the sender by an empty server.")));
}

/* Here and below, the advice is in the error's detail, because raft_state() shows no hint. */
void
raft_stop_refused_node(const char *peer, const char *reason, const char *routine)
{
	if (strcmp(routine, "raft_refuse_former_group") == 0)
	{
		stop_for_good("this server's Raft group was replaced by raft_recover(): " REPLACED_ADVICE);
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_SET_BACK),
				 errmsg("this Raft group was replaced by raft_recover() on node \"%s\"", peer),
				 errdetail(REPLACED_ADVICE)));
	}
	if (strcmp(routine, "check_commits") == 0)
		raft_stop_contradicted_node(psprintf("Node \"%s\" has other entries.", peer));
	stop_for_good("this server is in an older state than before: " SET_BACK_ADVICE);
	ereport(ERROR,
			(errcode(RAFT_ERRCODE_SET_BACK),
			 errmsg("node \"%s\" has seen a newer state of this node", peer),
			 errdetail(SET_BACK_ADVICE "  The refusal was: %s", reason)));
}

void
raft_stop_contradicted_node(const char *evidence)
{
	stop_for_good("the Raft group has continued from an older state than this server's: "
				  CONTRADICTED_ADVICE);
	ereport(ERROR,
			(errcode(RAFT_ERRCODE_SET_BACK),
			 errmsg("the Raft group has continued from an older state than this node's"),
			 errdetail("%s  Commits may have been lost because a member's files were put back.  "
					   CONTRADICTED_ADVICE, evidence)));
}
