/*-------------------------------------------------------------------------
 *
 * position.c
 *	  What a witness gets instead of a snapshot: a position in the log.
 *
 * A witness that joins, or was away while entries were dropped, has no log to continue, but no
 * state that needs those entries either.  It needs only the last of them, and the configuration at
 * that point.  Its log starts no later than the source's, because it may have to send the following
 * entries to a node with data.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "replication/snapshot/install.h"
#include "replication/snapshot/position.h"
#include "replication/snapshot/remote.h"
#include "server/catalog/applied.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/snapmgr.h"

static PGresult *
ask(RaftGroup *group)
{
	Datum		group_id = DirectFunctionCall1(uuid_out, PointerGetDatum(group->group_id));

	return raft_remote_query(psprintf(
		"SELECT index, term, clock, configuration_index, configuration, source_term"
		" FROM " RAFT_SCHEMA ".log_position(%s)", quote_literal_cstr(DatumGetCString(group_id))));
}

RaftIndex
raft_position_take(RaftGroup *group, const RaftGroupMember *source, RaftIndex least)
{
	PGresult   *row = ask(group);
	size_t		size;
	RaftInstalled installed = {
		.index = raft_remote_number(row, 0, 0),.term = raft_remote_number(row, 0, 1),
		.clock = raft_remote_number(row, 0, 2),.source_term = raft_remote_number(row, 0, 5),
		.source = source->name,
		.configuration = {
			.index = raft_remote_number(row, 0, 3),
			.data = PQunescapeBytea((unsigned char *) raft_remote_value(row, 0, 4), &size)
		}
	};

	installed.configuration.size = (uint32) size;
	if (installed.index < least)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the log of node \"%s\" does not begin where that of the leader begins",
						source->name),
				 errdetail("It continues after index %llu, that of the leader after index %llu.",
						   (unsigned long long) installed.index, (unsigned long long) least)));
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	raft_installed_store(&installed);
	PopActiveSnapshot();
	CommitTransactionCommand();
	raft_installed_publish(group, &installed);
	return installed.index;
}
