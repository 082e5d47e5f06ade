/*-------------------------------------------------------------------------
 *
 * wal_senders.c
 *	  Shows the followers in pg_stat_replication.
 *
 * That view joins pg_stat_get_wal_senders() with pg_stat_get_activity() by the PID.  For a follower
 * we give it the backend that receives the follower's stream.  Like a WAL sender, that has the
 * follower's address, and exists only while the follower is connected.
 *
 *-------------------------------------------------------------------------
 */
#include "standby/standby.h"

#include "api/row.h"
#include "catalog/pg_authid.h"
#include "executor/tuptable.h"
#include "miscadmin.h"
#include "replication/builtins/builtin_functions.h"
#include "server/net/inbox.h"
#include "server/net/peer.h"
#include "storage/procarray.h"
#include "utils/acl.h"
#include "utils/pg_lsn.h"

RAFT_SQL_FUNCTION(raft_sql_stat_get_wal_senders);
RAFT_SQL_FUNCTION(raft_sql_standby_name);

/* The number of a column of pg_stat_get_wal_senders(), from 0. */
#define SENT_LSN	2

/*
 * Makes the LSNs in the result of pg_stat_get_wal_senders() comparable with the caller's
 * pg_current_wal_lsn(), or else NULL.  The WAL sender of a failover slot reports positions in its
 * group's log, and any other reports this server's LSNs.
 */
static void
adapt_lsns(FunctionCallInfo fcinfo, bool sees_positions)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	Tuplestorestate *senders = result->setResult;
	TupleTableSlot *slot = MakeSingleTupleTableSlot(result->setDesc, &TTSOpsMinimalTuple);

	InitMaterializedSRF(fcinfo, 0);
	while (tuplestore_gettupleslot(senders, true, false, slot))
	{
		Row			row = {0};
		PGPROC	   *sender;
		Oid			database;
		bool		has_positions;
		bool		is_hidden;

		slot_getallattrs(slot);
		has_positions = !slot->tts_isnull[SENT_LSN] &&
			!raft_is_server_lsn(DatumGetLSN(slot->tts_values[SENT_LSN]));
		sender = BackendPidGetProc(DatumGetInt32(slot->tts_values[0]));
		database = sender != NULL ? sender->databaseId : InvalidOid;
		is_hidden = has_positions && (!sees_positions || database != MyDatabaseId);
		for (int i = 0; i < result->setDesc->natts; i++)
		{
			Datum		value = slot->tts_values[i];
			bool		is_lsn = !slot->tts_isnull[i] &&
				TupleDescAttr(result->setDesc, i)->atttypid == PG_LSNOID;

			if (is_lsn && sees_positions && raft_is_server_lsn(DatumGetLSN(value)))
				value = LSNGetDatum(raft_shift_lsn(DatumGetLSN(value), OidIsValid(database)));
			add(&row, value, slot->tts_isnull[i] || (is_lsn && is_hidden));
		}
		put_row(fcinfo, &row);
	}
	ExecDropSingleTupleTableSlot(slot);
	tuplestore_end(senders);
}

/*
 * Appends a follower's columns from "state" on.  The leader records only what a follower has
 * flushed, so that also stands for what it has written.  No position is beyond the commit index,
 * which is pg_current_wal_lsn().
 */
static void
add_follower(Row *row, RaftGroup *group, const RaftGroupStatus *status, const RaftPeerStatus *peer)
{
	bool		votes = (peer->flags & RAFT_MEMBER_VOTES) != 0;

	/* the entries sent, written, flushed and replayed; 0 = unknown */
	RaftIndex	reached[] = {
		peer->next - 1, peer->match, peer->match,
		(peer->flags & RAFT_MEMBER_WITNESS) != 0 ? 0 : peer->applied
	};

	add_text(row, peer->state == RAFT_REPLICATE && !peer->lost ? "streaming" : "catchup");
	for (int i = 0; i < (int) lengthof(reached); i++)
		add(row, LSNGetDatum(raft_position_of(Min(reached[i], status->commit))), reached[i] == 0);
	for (int i = 1; i < (int) lengthof(reached); i++)
	{
		/* If the entry has been dropped, the lag is at least the age of the oldest one. */
		if (reached[i] != 0)
			(void) add_age(row, group, status, Max(reached[i], Min(status->first, status->commit) - 1), status->commit);
		else
			add_nulls(row, 1);
	}
	add(row, Int32GetDatum(votes ? 1 : 0), false);
	add_text(row, votes ? "quorum" : "async");
	add_time(row, core_time(peer->contact));
}

/*
 * Replaces pg_stat_get_wal_senders().  For a role that sees positions, a leader adds a row for each
 * connected member.  As in the original, all but the PID needs the privileges of pg_read_all_stats.
 */
Datum
raft_sql_stat_get_wal_senders(PG_FUNCTION_ARGS)
{
	RaftGroup  *group;
	RaftGroupStatus status;

	(void) raft_builtin_original(fcinfo) (fcinfo);
	adapt_lsns(fcinfo, raft_sees_positions());
	if (!raft_sees_positions() || (group = raft_my_group()) == NULL)
		return (Datum) 0;
	raft_group_get_status(group, &status);
	for (int i = 0; i < status.n_peers && status.role == RAFT_LEADER; i++)
	{
		int			pid = raft_inbox_pid(group->inboxes, status.peers[i].id);
		Row			row = {0};

		if (pid == 0)
			continue;
		add(&row, Int32GetDatum(pid), false);
		if (has_privs_of_role(GetUserId(), ROLE_PG_READ_ALL_STATS))
			add_follower(&row, group, &status, &status.peers[i]);
		else
			add_nulls(&row, 11);
		put_row(fcinfo, &row);
	}
	return (Datum) 0;
}

/*
 * Returns the sender's node name if the argument is the application_name of a member's stream, and
 * otherwise the argument.  Tools such as Pgpool-II know a standby by a name that does not depend on
 * its primary.
 */
Datum
raft_sql_standby_name(PG_FUNCTION_ARGS)
{
	char	   *name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	char	   *arrow;

	if (strncmp(name, RAFT_APPLICATION_NAME, strlen(RAFT_APPLICATION_NAME)) != 0)
		PG_RETURN_DATUM(PG_GETARG_DATUM(0));
	name += strlen(RAFT_APPLICATION_NAME);
	if ((arrow = strstr(name, " -> ")) != NULL)
		*arrow = '\0';
	PG_RETURN_TEXT_P(cstring_to_text(name));
}
