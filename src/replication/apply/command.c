/*-------------------------------------------------------------------------
 *
 * command.c
 *	  How the applier handles the log entries that are commands of raft_propose().
 *
 * A command is passed to the apply function (command/execute/function.c), unless raft_skip() has
 * skipped it, no apply function is set, or it repeats an earlier proposal: that is, it carries a
 * request id for which raft.requests already has a result.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "raft/wire/request.h"
#include "replication/apply/kinds.h"
#include "server/proposal/outcome.h"
#include "server/tables/requests.h"
#include "util/catch_errors.h"
#include "utils/inval.h"
#include "utils/resowner.h"

/*
 * Records that the entry at "index" has failed: stores item->sqlstate and item->message in
 * raft.failures, and increments run->batch->n_failed and run->applied.failures.
 */
void
raft_record_failure(RaftBatchRun *run, RaftIndex index, const RaftBatchEntry *item)
{
	run->applied.failures++;
	raft_failure_store(index, run->applied.failures, item->entry.term,
					   item->sqlstate, item->message);
	run->batch->n_failed++;
}

/*
 * Makes this process's caches show all DDL that precedes the current entry.
 *
 * A session of the leader lets the applier continue from its XACT_EVENT_COMMIT callback, which
 * CommitTransaction() calls before AtEOXact_Inval().  No lock makes us wait for those messages
 * after DDL on a function, a schema or privileges, so the leader alone could use old definitions.
 */
static void
notice_ddl(void)
{
	static RaftIndex noticed = 0;
	RaftIndex	defined = raft_defined_read();

	if (defined != noticed)
		InvalidateSystemCaches();
	noticed = defined;
}

void
raft_execute_with_result(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item,
						 void (*execute) (RaftBatchRun *, RaftIndex, RaftBatchEntry *))
{
	MemoryContext context = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	ErrorData  *volatile error = NULL;

	if (run->call == NULL)		/* otherwise we have done so for an earlier command of this
								 * transaction */
		notice_ddl();
	if (!run->careful)
	{
		execute(run, index, item);
		return;
	}

	raft_begin_subtransaction();
	MemoryContextSwitchTo(context);
	PG_TRY();
	{
		execute(run, index, item);
		ReleaseCurrentSubTransaction();
	}
	PG_CATCH();
	{
		if (!raft_error_is_deterministic(geterrcode()))
			PG_RE_THROW();

		MemoryContextSwitchTo(context);
		error = CopyErrorData();
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(context);
	CurrentResourceOwner = owner;
	if (error == NULL)
		return;

	run->call = NULL;			/* an interrupted function must not keep its FmgrInfo */
	item->sqlstate = error->sqlerrcode;
	item->message = error->message ? error->message : pstrdup("missing error text");
	raft_record_failure(run, index, item);
}

/*
 * Looks up the apply function by its name, if necessary, and passes a command to it.
 *
 * All nodes have the same catalogs at one index, so if the function is missing, it is missing on all nodes,
 * and we treat that like an error that the function has raised.  Waiting for the function would stop the
 * group: the DDL that creates it could only commit after this command.
 */
static void
call_apply_function(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	if (run->call == NULL)
		run->call = raft_call_prepare(run->applied.function);
	raft_call_execute(run->call, index, &item->entry);
}

void
raft_command_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	if (item->skipped_by != 0)
		raft_skip_record(run, index, item);
	else if (run->applied.function != NULL)
		raft_execute_with_result(run, index, item, call_apply_function);
}

/* --- RAFT_ENTRY_REQUEST: commands that are executed once, however often they are proposed --- */

/*
 * A client can give a command a request id, a UUID, so that proposing it again is safe.  The result
 * of the first entry with a given id is stored in raft.requests, in the same transaction as its
 * effects.  Until that row expires, any later entry with this id has no effects, and its proposer
 * gets the stored result. raft_resolve_request() relies on this: it proposes a RAFT_ENTRY_ABORT
 * with the id, and whichever of the two entries comes first in the log decides the outcome.
 */

StaticAssertDecl(RAFT_REQUEST_ID == UUID_LEN, "the id of a request is a UUID");

/*
 * Splits off the header with the request id (the UUID that identifies repeated proposals of one
 * command) from an entry that has just been read; raises an ERROR if the entry is too short.
 * Afterwards item->request points to that header, and item->entry holds only the command. Also sets
 * item->skipped_by if a raft_skip() entry in the cache skips the entry.
 */
void
raft_request_prepare(RaftIndex index, RaftBatchEntry *item, const RaftSkipCache *skips)
{
	if (item->entry.size < RAFT_REQUEST_HEAD)
		raft_report_damaged_entry(index, "It has no request id.");
	item->request = item->entry.data;
	item->entry.data += RAFT_REQUEST_HEAD;
	item->entry.size -= RAFT_REQUEST_HEAD;
	raft_skip_prepare(index, item, skips);
}

/*
 * Applies a RAFT_ENTRY_REQUEST or RAFT_ENTRY_ABORT.  If raft.requests has an unexpired result for
 * the entry's request id (a UUID), only copies that result to *item.  Otherwise passes a REQUEST to
 * raft_command_execute(), or gives an ABORT the result "aborted", and stores the result in
 * raft.requests.
 */
void
raft_request_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	uint64		now = item->entry.clock;
	RaftRequest request;
	pg_uuid_t	id;

	item->first_index = 0;		/* an earlier, rolled-back try at this entry may have set it */
	item->sqlstate = 0;
	memcpy(id.data, item->request, UUID_LEN);
	if (raft_request_find(&id, now, &request))
	{
		item->first_index = request.index;
		item->sqlstate = request.sqlstate;
		item->message = unconstify(char *, request.message);
		return;
	}
	if (item->entry.kind == RAFT_ENTRY_ABORT)
	{
		item->sqlstate = RAFT_ERRCODE_ABORTED;
		item->message = "raft_resolve_request() has reported the request as aborted";
	}
	else
		raft_command_execute(run, index, item);
	request = (RaftRequest) {
		.id = id,.index = index,.sqlstate = item->sqlstate,.message = item->message,
		.kept_until = now + raft_request_retention(item->request)
	};
	raft_request_store(&request);
	raft_requests_delete_expired(now, 1);
}
