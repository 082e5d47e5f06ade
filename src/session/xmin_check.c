/*-------------------------------------------------------------------------
 *
 * xmin_check.c
 *	  Refuses to read xmin on a node where a loader that goes by it would miss rows.
 *
 * An incremental loader remembers a transaction id, and next time takes the rows whose xmin is not
 * older.  That needs a node which has always been able to follow the leaders' xid counters
 * (replication/builtins/README.md).  On any other node we refuse each use of xmin, since the client
 * may do the comparison.  Nor can we see how old its id is, so it must say that in
 * raft_pg.xmin_from.
 *
 *-------------------------------------------------------------------------
 */
#include "session/xmin_check.h"

#include "access/sysattr.h"
#include "miscadmin.h"
#include "replication/builtins/xids.h"
#include "replication/writeset/replicated_tables.h"
#include "session/transaction_ids.h"
#include "util/settings.h"
#include "utils/builtins.h"

void
raft_check_xmin_read(const RaftPermissions *wanted)
{
	RaftApplied applied;

	if (!bms_is_member(MinTransactionIdAttributeNumber - FirstLowInvalidHeapAttributeNumber,
					   wanted->selectedCols))
		return;
	raft_xids_show_bound(0);
	if (raft_xids_leads_with_valid_xmin(raft_group_find_unlocked(MyDatabaseId)) ||
		!raft_sees_group_xids() || !raft_is_replicated(wanted->relid))
		return;
	raft_applied_read(&applied);
	if (strtou64(raft_xmin_from, NULL, 10) < applied.xmin_valid_from)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot read xmin on this node"),
				 errdetail("It has been unable to follow a leader's transaction ids, so rows could look older than they are."),
				 errhint("If a loader goes by xmin, make it forget its transaction id and read all rows again.  Then execute ALTER ROLE %s SET raft_pg.xmin_from = '%llu'.",
						 quote_identifier(GetUserNameFromId(GetSessionUserId(), false)),
						 (unsigned long long) applied.xmin_valid_from)));
}
