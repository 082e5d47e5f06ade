/*-------------------------------------------------------------------------
 *
 * prepared.c
 *	  Two-phase commit for a transaction that changes shared objects of another Raft group.
 *
 * One log alone orders the changes of each shared object: the roles belong to the group that
 * governs them, and the properties of a database to that database's group.  But a transaction in
 * any database can change them.  Its own group is then the coordinator, and each other group whose
 * objects it has changed is a participant.  The server must lead all of them.
 *
 *	1	The session proposes RAFT_ENTRY_PREPARE to each participant, with the records of the
 *		changed objects and a new request id.  All nodes store that in raft.prepared.
 *	2	The transaction commits in its own group, under that request id.  This is the decision.
 *	3	The session proposes RAFT_ENTRY_FINISH to each participant, whose nodes now apply the
 *		records.  On the session's server that changes nothing, since the transaction has done it.
 *
 * If the session does not get to step 3, the participant's leader asks the coordinator for the
 * outcome as raft_resolve_request() does, which also keeps the transaction from committing later.
 * The participant accepts no other change of its shared objects until then.  So it has at most one
 * prepared transaction, and that one can never overwrite a newer password.
 *
 * A session in an unreplicated database has no coordinator.  It names the participant as that, which
 * knows no such request, and so step 3 is the decision.
 *
 * PostgreSQL's PREPARE TRANSACTION is not involved.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/prepared.h"

#include "access/table.h"
#include "catalog/indexing.h"
#include "commands/dbcommands.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "raft/wire/request.h"
#include "replication/order/order_shmem.h"
#include "replication/roles/roles.h"
#include "server/proposal/proposals.h"
#include "server/proposal/propose.h"
#include "server/tables/table.h"
#include "util/injection_point.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

/* Columns of raft.prepared (raft_prepared_table). */
enum
{
	PREPARED_ID,
	PREPARED_COORDINATOR,
	PREPARED_RECORDS,
	PREPARED_COLUMNS
};

/*
 * The data of RAFT_ENTRY_FINISH.  Those of RAFT_ENTRY_PREPARE are the request id, the coordinator's
 * group id, the term in which the records were made (uint64), and the records.
 */
typedef struct Finish
{
	uint8		id[UUID_LEN];
	uint8		commits;
} Finish;

/* The databases of the current transaction's participants (OIDs), in TopTransactionContext. */
static List *participants = NIL;

/* The current transaction's request id, if it has participants. */
static pg_uuid_t request_id;

/* Returns what the applier of the database's group has last read from raft.prepared. */
static RaftPrepared
published(Oid database)
{
	RaftGroup  *group = raft_group_find(database);
	RaftApplierStatus status = {0};

	if (group != NULL)
		raft_group_get_applier(group, &status);
	return status.prepared;
}

/* Returns true if the database's group holds prepared changes of this session's transaction. */
static bool
is_prepared_in(Oid database)
{
	RaftPrepared prepared = published(database);

	return prepared.exists && memcmp(prepared.id, request_id.data, UUID_LEN) == 0;
}

/* Raises the error for a transaction that needs this database's group, and cannot use it now. */
pg_noreturn static void
report_unavailable(Oid database, const char *detail)
{
	ereport(ERROR,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("could not use the Raft group of database \"%s\"", get_database_name(database)),
			 errdetail_internal("%s", detail),
			 errhint("The transaction had no effect.  Retry it when one server leads all groups.")));
}

/*
 * Proposes an entry to the database's group, and waits until this node has applied it.  Returns
 * false if the entry's result is a failure.  An error leaves open whether the entry is committed.
 */
static bool
propose(Oid database, uint8 kind, const void *data, Size size)
{
	RaftProposalResult result = raft_propose_to(database, kind, data, size);

	if (result.interrupted != NULL)
		report_unavailable(database, psprintf("The wait ended with \"%s\".", result.interrupted));
	if (result.outcome != RAFT_OUTCOME_APPLIED && result.outcome != RAFT_OUTCOME_FAILED)
		report_unavailable(database, "It does not commit entries at present.");
	return result.outcome == RAFT_OUTCOME_APPLIED;
}

/* --- after a failure --- */

void
raft_prepared_finish(Oid database, const uint8 *id, bool commits)
{
	Finish		finish = {.commits = commits};

	memcpy(finish.id, id, UUID_LEN);
	(void) propose(database, RAFT_ENTRY_FINISH, &finish, sizeof(finish));
}

/* Returns the coordinator's database for what is prepared in "participant", or raises an ERROR. */
static Oid
find_coordinator(Oid participant, const RaftPrepared *prepared)
{
	foreach_oid(database, raft_replicated_databases())
	{
		RaftGroup  *group = raft_group_find(database);

		if (group != NULL && memcmp(group->group_id, prepared->coordinator, UUID_LEN) == 0)
			return database;
	}
	ereport(ERROR,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("a change of roles or of database \"%s\" is in doubt",
					get_database_name(participant)),
			 errdetail("The Raft group that knows its outcome does not run on this server."),
			 errhint("Start that group.  If it is gone, call raft.finish_prepared() in the named database.")));
}

void
raft_prepared_settle(Oid database)
{
	RaftGroup  *group = raft_group_find(database);
	RaftPrepared prepared;
	uint8		head[RAFT_REQUEST_HEAD];

	if (group == NULL || raft_group_role(group) != RAFT_LEADER || !published(database).exists)
		return;

	/* Asking for the outcome would abort a transaction that is still committing, so wait for it. */
	raft_roles_lock(false);
	prepared = published(database);
	raft_roles_unlock();
	if (!prepared.exists)
		return;
	raft_request_head(head, prepared.id, RAFT_PREPARED_RETENTION);
	raft_prepared_finish(database, prepared.id,
						 propose(find_coordinator(database, &prepared), RAFT_ENTRY_ABORT, head,
								 sizeof(head)));
	AcceptInvalidationMessages();
}

void
raft_prepared_settle_all(void)
{
	foreach_oid(database, raft_replicated_databases())
		raft_prepared_settle(database);
}

/* --- in the session --- */

/*
 * Unlike a transaction of the group itself, ours may be older than the lifting of the write fence,
 * because it reads the objects only afterwards, and then sends them as a whole.
 */
RaftTerm
raft_participant_await(Oid database, long timeout_ms)
{
	RaftTime	deadline = raft_deadline_in(timeout_ms);
	RaftGroup  *group;

	while ((group = raft_group_find(database)) != NULL && raft_remaining_ms(deadline) != 0)
	{
		RaftTerm	term = raft_group_term(group);

		if (!raft_order_has_orphan(group) && raft_order_fence(group) != RAFT_FENCE_RAISED)
		{
			ConditionVariableCancelSleep();
			AcceptInvalidationMessages();
			raft_prepared_settle(database);
			return term;
		}
		ConditionVariableTimedSleep(&group->state_cv, raft_remaining_ms(deadline),
									raft_wait_event("RaftCommitFence"));
	}
	report_unavailable(database, "It replicates what the transaction changes, and this server is not ready to lead it.");
}

void
raft_prepare(Oid database, RaftTerm term, const List *records)
{
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);
	StringInfo	encoded = raft_records_encode(records);
	StringInfo	entry = makeStringInfo();
	RaftGroup  *coordinator = raft_database_is_replicated(MyDatabaseId) ? raft_group_require() :
		raft_group_find(database);

	if (coordinator == NULL)
		report_unavailable(database, "Its node has stopped.");
	if (raft_request_id[0] != '\0')
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot use a request id in a transaction that spans Raft groups"),
				 errhint("Make the change in database \"%s\".", get_database_name(database))));
	if (participants == NIL)
		request_id = *DatumGetUUIDP(OidFunctionCall0(F_GEN_RANDOM_UUID));
	participants = lappend_oid(participants, database);
	MemoryContextSwitchTo(context);

	pq_sendbytes(entry, (const char *) request_id.data, UUID_LEN);
	pq_sendbytes(entry, (const char *) coordinator->group_id, UUID_LEN);
	pq_sendint64(entry, term);
	pq_sendbytes(entry, encoded->data, encoded->len);
	if ((Size) entry->len > raft_max_command_bytes())
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("changes for another Raft group exceed \"raft_pg.max_command_size\""),
				 errhint("Make the change in database \"%s\".", get_database_name(database))));
	(void) propose(database, RAFT_ENTRY_PREPARE, entry->data, entry->len);
	if (!is_prepared_in(database))
		report_unavailable(database, "Its leader has changed.");
	raft_injection_point("prepared");
}

/* In a later term, another leader may have discarded the changes before our entry. */
void
raft_prepared_commit(Oid database, RaftTerm term)
{
	Finish		finish = {.commits = true};
	RaftProposalResult result;
	RaftGroup  *group;

	memcpy(finish.id, request_id.data, UUID_LEN);
	result = raft_propose_to(database, RAFT_ENTRY_FINISH, (char *) &finish, sizeof(finish));
	group = raft_group_find(database);
	if (result.interrupted != NULL || result.outcome != RAFT_OUTCOME_APPLIED || group == NULL ||
		raft_group_term(group) != term)
		ereport(ERROR,
				(errcode(ERRCODE_TRANSACTION_RESOLUTION_UNKNOWN),
				 errmsg("could not confirm the change of database \"%s\"", get_database_name(database)),
				 errhint("It takes effect on all servers or on none.  Repeat the statement on the leader.")));
	participants = NIL;			/* nothing is left to do at the commit */
}

const pg_uuid_t *
raft_prepared_request_id(void)
{
	return participants == NIL ? NULL : &request_id;
}

/*
 * Tells a participant that the transaction has committed, and waits until its node here has applied
 * that, so that a later raft_barrier() on any server covers the changes.  They are durable anyway.
 * CommitTransaction() holds interrupts, so a cancel merely ends the wait.
 */
static void
announce_commit(RaftGroup *group, Oid database)
{
	RaftTime	deadline = raft_deadline_in(raft_wait_timeout_ms);
	Finish		finish = {.commits = true};

	raft_injection_point("decided");
	memcpy(finish.id, request_id.data, UUID_LEN);
	if (raft_proposals_put_to(group, database, RAFT_ENTRY_FINISH, (char *) &finish, sizeof(finish),
							  RAFT_WAIT_PLACED, RAFT_SERIAL_OF_NOBODY) != RAFT_PUT_QUEUED)
		raft_group_want_maintenance(group);
	raft_group_wake_node(group);
	while (is_prepared_in(database) && !QueryCancelPending && !ProcDiePending &&
		   raft_remaining_ms(deadline) != 0)
		ConditionVariableTimedSleep(&group->applied_cv, raft_remaining_ms(deadline),
									raft_wait_event("RaftRoles"));
	ConditionVariableCancelSleep();
}

/*
 * An aborted transaction may be an orphan that its group still commits.  So we leave that case to
 * the maintenance worker, which can wait for the outcome.
 */
List *
raft_prepared_after_transaction(bool is_commit)
{
	List	   *databases = participants;

	participants = NIL;
	foreach_oid(database, databases)
	{
		RaftGroup  *group = raft_group_find(database);

		if (group != NULL && is_commit)
			announce_commit(group, database);
		if (group != NULL && is_prepared_in(database))
			raft_group_want_maintenance(group);
	}
	return databases;
}

/* --- in the participant's database --- */

RaftPrepared
raft_prepared_read(void)
{
	Datum		values[PREPARED_COLUMNS];
	RaftPrepared prepared = {.exists = raft_table_read_row(&raft_prepared_table, values)};

	if (prepared.exists)
	{
		memcpy(prepared.id, DatumGetPointer(values[PREPARED_ID]), UUID_LEN);
		memcpy(prepared.coordinator, DatumGetPointer(values[PREPARED_COORDINATOR]), UUID_LEN);
	}
	return prepared;
}

/*
 * Stores the rest of a RAFT_ENTRY_PREPARE in raft.prepared, unless its records were made in an
 * earlier term than the entry's, and so may be outdated.
 *
 * A row that exists may be replaced.  The proposer has seen none under raft_roles_lock(), so that
 * row's session had given up before it was stored, and has never proposed its transaction.
 */
static void
apply_prepare(const char *id, StringInfo in, RaftTerm term)
{
	Datum		values[PREPARED_COLUMNS] = {[PREPARED_ID] = PointerGetDatum(id)};

	values[PREPARED_COORDINATOR] = PointerGetDatum(pq_getmsgbytes(in, UUID_LEN));
	if ((RaftTerm) pq_getmsgint64(in) != term)
		return;
	values[PREPARED_RECORDS] =
		PointerGetDatum(cstring_to_text_with_len(in->data + in->cursor, in->len - in->cursor));
	raft_table_replace_row(&raft_prepared_table, values);
}

/*
 * Deletes the row of raft.prepared, and applies its records if "commits" is true.  Does nothing if
 * no row has this id, since several processes may have proposed the outcome.
 */
static void
apply_finish(const char *id, bool commits)
{
	Datum		values[PREPARED_COLUMNS];
	Relation	relation;
	bytea	   *records;

	if (!raft_table_read_row(&raft_prepared_table, values) ||
		memcmp(DatumGetPointer(values[PREPARED_ID]), id, UUID_LEN) != 0)
		return;
	records = DatumGetByteaP(values[PREPARED_RECORDS]);
	raft_roles_apply(commits ? raft_records_decode(VARDATA(records), VARSIZE(records) - VARHDRSZ) : NIL);
	relation = raft_table_open(&raft_prepared_table, RowExclusiveLock);
	CatalogTupleDelete(relation, &raft_first_row(relation, SnapshotSelf)->t_self);
	table_close(relation, NoLock);
}

void
raft_prepared_apply(const RaftEntry *entry)
{
	StringInfoData in = {.data = (char *) unconstify(uint8 *, entry->data),.len = entry->size};
	const char *id = pq_getmsgbytes(&in, UUID_LEN);

	if (entry->kind == RAFT_ENTRY_PREPARE)
		apply_prepare(id, &in, entry->term);
	else
		apply_finish(id, pq_getmsgbyte(&in));
}
