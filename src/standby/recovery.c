/*-------------------------------------------------------------------------
 *
 * recovery.c
 *	  Replacements of pg_is_in_recovery(), pg_current_wal_lsn() and the like.
 *
 * The planner calls these for every role and on every node (builtins/builtin_functions.c).  They
 * decide at each call whether to describe the node or the server, so no cached plan depends on that.
 *
 * The role that we check is the one of SET ROLE, GetOuterUserId().  Monitoring tools call these functions through
 * SECURITY DEFINER functions of a superuser, and must get the same answers there.
 *
 *-------------------------------------------------------------------------
 */
#include "standby/standby.h"

#include "access/table.h"
#include "access/xlog.h"
#include "catalog/pg_proc.h"
#include "commands/prepare.h"
#include "miscadmin.h"
#include "replication/builtins/builtin_functions.h"
#include "replication/order/applied_index.h"
#include "replication/slot.h"
#include "server/group/status.h"
#include "server/log/reader.h"
#include "server/tables/table.h"
#include "session/not_preloaded.h"
#include "session/read_only.h"
#include "util/assert.h"
#include "util/privileges.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/pg_lsn.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

RAFT_SQL_FUNCTION(raft_sql_is_in_recovery);
RAFT_SQL_FUNCTION(raft_sql_is_wal_replay_paused);
RAFT_SQL_FUNCTION(raft_sql_get_wal_replay_pause_state);
RAFT_SQL_FUNCTION(raft_sql_last_xact_replay_timestamp);
RAFT_SQL_FUNCTION(raft_sql_current_wal_lsn);
RAFT_SQL_FUNCTION(raft_sql_server_lsn);
RAFT_SQL_FUNCTION(raft_sql_last_wal_receive_lsn);
RAFT_SQL_FUNCTION(raft_sql_last_wal_replay_lsn);

/* --- who sees what --- */

/* Returns true if the role can take a physical backup. */
static bool
may_back_up(void)
{
	return has_rolreplication(GetOuterUserId()) ||
		raft_function_aclcheck(F_PG_BACKUP_START, GetOuterUserId(), ACL_EXECUTE) == ACLCHECK_OK;
}

/* Returns true if the role is a replication role, that is, if raft_pg.replication_roles covers it. */
static bool
is_listed(void)
{
	return raft_setting_lists_role(raft_replication_roles, GetOuterUserId(), !may_back_up());
}

/* Returns true if the server can run nodes.  A physical standby of a member cannot. */
static bool
runs_nodes(void)
{
	return raft_preloaded && !IsBinaryUpgrade && !RecoveryInProgress();
}

/* Returns true if application_name begins with this prefix. */
static bool
application_is(const char *prefix)
{
	return strncmp(application_name, prefix, strlen(prefix)) == 0;
}

bool
raft_is_backup_tool(void)
{
	/* These need no backup to be running.  pg_rewind has no name, but prepares a statement. */
	bool		is_known = application_is("pgBackRest") || application_is("barman") ||
		application_is("pg_createsubscriber") ||
		FetchPreparedStatement("fetch_chunks_stmt", false) != NULL;

	return (is_known || raft_backup_tool || get_backup_status() == SESSION_BACKUP_RUNNING) &&
		may_back_up() && !(raft_preloaded && is_listed());
}

bool
raft_sees_standby(void)
{
	if (raft_is_backup_tool())
		return false;
	if (!raft_preloaded)
		return !RecoveryInProgress() && raft_misses_preload();
	return runs_nodes() && raft_node_is_standby();
}

/*
 * Returns true if this server keeps WAL for a failover slot of this database, or of any for
 * InvalidOid.
 */
static bool
keeps_failover_slot(Oid database)
{
	bool		found = false;

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots && !found; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		found = slot->in_use && namestrcmp(&slot->data.plugin, RAFT_EXTENSION) == 0 &&
			(!OidIsValid(database) || slot->data.database == database);
	}
	LWLockRelease(ReplicationSlotControlLock);
	return found;
}

/* Returns true if this database has a failover slot. */
static bool
has_failover_slot(void)
{
	RaftGroup  *group = raft_my_group();

	if (keeps_failover_slot(MyDatabaseId))
		return true;

	/*
	 * A leader must also know the slots that it cannot serve, or their consumers would seem to
	 * have caught up.  On a follower, the table can be locked for as long as a Raft snapshot
	 * takes.
	 */
	return group != NULL && raft_group_role(group) == RAFT_LEADER &&
		raft_table_has_rows(&raft_failover_slots_table);
}

bool
raft_is_replication_role(void)
{
	return runs_nodes() && is_listed() && (raft_my_group() != NULL || raft_replicates_database());
}

bool
raft_may_see_positions(void)
{
	/*
	 * Citus moves a shard with slots of its own, which it copies, and whose plugin reads this
	 * server's shared memory.  It compares their progress with pg_current_wal_lsn().
	 */
	bool		is_citus = application_is("citus_internal") || application_is("citus_rebalancer");

	return raft_is_replication_role() ||
		(runs_nodes() && raft_replicates_database() && !raft_is_backup_tool() && !is_citus &&
		 raft_has_version_1_1());
}

bool
raft_sees_positions(void)
{
	return raft_is_replication_role() ||
		(runs_nodes() && has_failover_slot() && raft_may_see_positions());
}

/* --- the state of recovery --- */

/* Replaces pg_is_in_recovery(). */
Datum
raft_sql_is_in_recovery(PG_FUNCTION_ARGS)
{
	PGFunction	original = raft_builtin_original(fcinfo);

	return raft_sees_standby() ? BoolGetDatum(true) : original(fcinfo);
}

/*
 * Replaces pg_is_wal_replay_paused(), which tools call on a standby, and which raises an error
 * outside recovery.  pg_wal_replay_pause() cannot pause a follower.
 */
Datum
raft_sql_is_wal_replay_paused(PG_FUNCTION_ARGS)
{
	PGFunction	original = raft_builtin_original(fcinfo);

	return raft_sees_standby() ? BoolGetDatum(false) : original(fcinfo);
}

/* Replaces pg_get_wal_replay_pause_state(), like raft_sql_is_wal_replay_paused(). */
Datum
raft_sql_get_wal_replay_pause_state(PG_FUNCTION_ARGS)
{
	PGFunction	original = raft_builtin_original(fcinfo);

	return raft_sees_standby() ? CStringGetTextDatum("not paused") : original(fcinfo);
}

/*
 * Replaces pg_last_xact_replay_timestamp().
 *
 * The applier knows no commit after a start or a Raft snapshot.  Alerts would take NULL for no lag,
 * just when a node is stuck.  So we use the time of the nearest entry that the log has.
 */
Datum
raft_sql_last_xact_replay_timestamp(PG_FUNCTION_ARGS)
{
	PGFunction	original = raft_builtin_original(fcinfo);
	RaftGroup  *group;
	RaftGroupStatus status;
	RaftApplierStatus applier;
	RaftEntry	entry;

	if (!raft_sees_standby())
		return original(fcinfo);
	if (!raft_preloaded || (group = raft_my_group()) == NULL || group->is_witness)
		PG_RETURN_NULL();
	raft_group_get_progress(group, &status, &applier);
	if (applier.last_commit != 0)
		PG_RETURN_TIMESTAMPTZ(applier.last_commit);
	if (status.first == 0 || applier.visible == 0 ||
		!raft_log_get_entry(group->log, group->log_file, Max(applier.visible, status.first), &entry) ||
		entry.wall_clock == 0)
		PG_RETURN_NULL();
	PG_RETURN_TIMESTAMPTZ(raft_log_timestamp(entry.wall_clock));
}

/* --- positions --- */

/* How far this node has come.  All of these entries are committed, so no leader replaces them. */
typedef struct Progress
{
	RaftIndex	applied;		/* visible here; 0 on a witness */
	RaftIndex	received;		/* flushed here */
	RaftIndex	committed;
} Progress;

/*
 * Returns how far this node has received, committed and applied the log.  If the node is stopped or still
 * starting, we read that from its tables.
 */
static Progress
get_progress(void)
{
	RaftGroup  *group = raft_my_group();
	RaftGroupStatus status = {0};
	RaftApplierStatus applier = {0};

	if (group != NULL)
		raft_group_get_progress(group, &status, &applier);
	if (group != NULL && group->is_witness)
		applier.visible = 0;
	else if (applier.visible == 0)
	{
		RaftApplied applied;
		RaftIndex	upper_bound;

		(void) raft_applied_index_read(&applied, &upper_bound);
		applier.visible = applied.index;
		status.commit = Max(status.commit, raft_applied_last(&applied));
		status.durable = Max(status.durable, applied.index);
	}
	raft_assert(applier.visible <= Min(status.commit, status.durable));
	return (Progress) {applier.visible, Min(status.commit, status.durable), status.commit};
}

XLogRecPtr
raft_current_position(void)
{
	return raft_position_of(get_progress().committed);
}

/*
 * Warns that this server's LSN cannot be compared with the position of a failover slot's consumer,
 * which is a log index in the form of an LSN.  The server's LSN is below all positions, so an
 * administrator who waits for a subscriber to reach it would not wait at all.  That can still
 * happen in another database than the slot's.
 *
 * Backup and monitoring tools ask for the same LSN all the time, and rightly so.  Therefore a
 * session is warned only once, and the server's log gets nothing.
 */
static void
warn_of_positions(void)
{
	static bool has_warned = false;

	if (has_warned || !runs_nodes() || !keeps_failover_slot(InvalidOid))
		return;
	has_warned = true;
	ereport(WARNING_CLIENT_ONLY,
			(errmsg("this server's LSNs cannot be compared with those of a subscriber or another consumer"),
			 errdetail("The consumers of a Raft group's slots have positions in its log, which are higher than any LSN of this server."),
			 errhint("To see how far a consumer has come, connect to its database.")));
}

/*
 * The position that pg_current_wal_lsn() has last returned in this process, and the LSN that it has
 * hidden.
 */
static XLogRecPtr shown_position = InvalidXLogRecPtr;
static XLogRecPtr hidden_lsn = InvalidXLogRecPtr;

/*
 * Replaces pg_current_wal_lsn(), and its variants for the insert and flush locations.
 *
 * This is the commit index, which raft_node_publish() publishes before any session may commit.  The
 * applied index would not do: it does not include a session's entry until its whole commit group is visible.
 */
Datum
raft_sql_current_wal_lsn(PG_FUNCTION_ARGS)
{
	PGFunction	original = raft_builtin_original(fcinfo);

	if (!raft_sees_positions())
	{
		warn_of_positions();
		return original(fcinfo);
	}
	shown_position = raft_show_position();
	hidden_lsn = DatumGetLSN(original(fcinfo));
	PG_RETURN_LSN(shown_position);
}

/*
 * Implements raft.server_lsn(), through which pg_walfile_name() and pg_walfile_name_offset() get
 * their argument.  For the current position, it returns this server's current LSN.  We do not know
 * exactly where the WAL was at other positions, and with a guess somebody might delete files that
 * are still needed.
 */
Datum
raft_sql_server_lsn(PG_FUNCTION_ARGS)
{
	XLogRecPtr	lsn = PG_GETARG_LSN(0);

	if (raft_is_server_lsn(lsn) || !runs_nodes())
		PG_RETURN_LSN(lsn);
	if (lsn == shown_position)
		PG_RETURN_LSN(hidden_lsn);
	if (raft_replicates_database() && lsn == raft_current_position())
		PG_RETURN_LSN(GetXLogWriteRecPtr());
	ereport(ERROR,
			(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
			 errmsg("%X/%X is not a location in this server's WAL", LSN_FORMAT_ARGS(lsn)),
			 errdetail("It is a position in the log of the Raft group, and not the current one."),
			 errhint("A session with \"raft_pg.backup_tool\" sees the server's LSNs.")));
}

/* Replaces pg_last_wal_receive_lsn(). */
Datum
raft_sql_last_wal_receive_lsn(PG_FUNCTION_ARGS)
{
	PGFunction	original = raft_builtin_original(fcinfo);

	if (raft_sees_positions())
		PG_RETURN_LSN(raft_position_of(get_progress().received));
	if (raft_sees_standby())
		PG_RETURN_NULL();
	return original(fcinfo);
}

/*
 * Replaces pg_last_wal_replay_lsn().  A role that sees a standby but no positions gets NULL.  The
 * original would give it the end of the last crash recovery, which it would compare with the
 * leader's LSN.
 */
Datum
raft_sql_last_wal_replay_lsn(PG_FUNCTION_ARGS)
{
	PGFunction	original = raft_builtin_original(fcinfo);
	RaftIndex	applied;

	if (raft_sees_positions() && (applied = get_progress().applied) != 0)
		PG_RETURN_LSN(raft_position_of(applied));
	if (raft_sees_standby())
		PG_RETURN_NULL();
	return original(fcinfo);
}
