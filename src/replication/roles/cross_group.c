/*-------------------------------------------------------------------------
 *
 * cross_group.c
 *	  Two-phase commit for a transaction that changes shared objects of another Raft group.
 *
 * One log alone orders the changes of each shared object: the roles belong to the group that
 * governs them, and the properties of a database to that database's group.  But a transaction in
 * any database can change them.  Its own group is then the coordinator, and each other group whose
 * objects it has changed is a participant.  The server must lead all of them.
 *
 *	1	The session proposes RAFT_ENTRY_PREPARE to each participant, with the records of the
 *		changed objects and a new request id.  All nodes store that in raft.cross_group_changes.
 *		Records that do not fit into one entry are sent in several.
 *	2	The transaction commits in its own group, under that request id.  This is the decision.
 *	3	The session proposes RAFT_ENTRY_FINISH to each participant, whose nodes now apply the
 *		records.  On the session's server that changes nothing, since the transaction has done it.
 *
 * If the session does not get to step 3, the participant's leader asks the coordinator for the outcome as
 * raft_resolve_request() does, which also prevents the transaction from committing later.  While the
 * coordinator has no leader, the transaction is "in doubt".  The participant then accepts no other change
 * of the same objects, so the records can never overwrite a newer password.
 *
 * A session whose COMMIT fails tells the participants that it has "abandoned" the transaction.  Its entry
 * may still commit, but no client was told so, and no server has its changes of the participants' objects.
 * So these changes can be discarded if the coordinator's database is dropped without an answer.
 *
 * A session in an unreplicated database has no coordinator.  It names the participant as the coordinator.
 * The participant knows no such request id, and so step 3 is the decision.
 *
 * PostgreSQL's PREPARE TRANSACTION is not involved.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/cross_group.h"

#include "catalog/pg_auth_members.h"
#include "catalog/pg_database.h"
#include "commands/dbcommands.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "raft/wire/request.h"
#include "replication/order/order_shmem.h"
#include "replication/roles/describe.h"
#include "replication/roles/roles.h"
#include "server/group/shared.h"
#include "server/group/status.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/proposal/proposals.h"
#include "server/proposal/propose.h"
#include "storage/lmgr.h"
#include "util/after_commit.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/injection_point.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

/* The data of RAFT_ENTRY_FINISH. */
typedef struct Finish
{
	uint8		id[UUID_LEN];
	uint8		kind;			/* a RaftFinishKind */
} Finish;

/* The databases of the current transaction's participants (OIDs), in TopTransactionContext. */
static List *participants = NIL;

/* The current transaction's request id, if other groups take part in its commit. */
static pg_uuid_t request_id;

bool
raft_cross_group_is_prepared_in(Oid database)
{
	RaftGroup  *group = raft_group_find(database);
	bool		found = false;

	LWLockAcquire(raft_shared->lock, LW_SHARED);
	for (int i = 0; group != NULL && i < group->n_cross_group; i++)
		found |= memcmp(group->cross_group[i].id, request_id.data, UUID_LEN) == 0;
	LWLockRelease(raft_shared->lock);
	return found;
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
 * Proposes an entry to the database's group, waits until this node has applied it, and returns the
 * outcome.  Raises an ERROR only for an interrupt, which leaves open whether the entry is committed.
 */
static RaftOutcome
propose_entry(Oid database, uint8 kind, const void *data, Size size)
{
	RaftProposalResult result = raft_propose_to(database, kind, data, size);

	if (result.interrupted != NULL)
		report_unavailable(database, psprintf("The wait ended with \"%s\".", result.interrupted));
	return result.outcome;
}

/* --- after a failure --- */

/* Commits or discards prepared changes.  Returns false if the database's group does not answer. */
static bool
try_finish(Oid database, const uint8 *id, bool commits)
{
	Finish		finish = {.kind = commits ? RAFT_FINISH_COMMITTED : RAFT_FINISH_ABORTED};

	memcpy(finish.id, id, UUID_LEN);
	return propose_entry(database, RAFT_ENTRY_FINISH, &finish, sizeof(finish)) == RAFT_OUTCOME_APPLIED;
}

void
raft_cross_group_finish(Oid database, const uint8 *id, bool commits)
{
	if (!try_finish(database, id, commits))
		report_unavailable(database, "It does not commit entries at present.");
}

/*
 * Commits or discards the changes of another session's transaction, as try_finish() does.  "outcome" is
 * the coordinator's answer.  Only if the coordinator's database "is_dropped" can we do without one.
 */
static bool
decide_change(const RaftCrossGroupChange *change, RaftOutcome outcome, bool is_dropped)
{
	if (is_dropped)
		raft_assert(change->is_abandoned && outcome != RAFT_OUTCOME_APPLIED);
	else
		raft_assert(outcome == RAFT_OUTCOME_APPLIED || outcome == RAFT_OUTCOME_FAILED);
	return try_finish(change->participant, change->id, outcome == RAFT_OUTCOME_APPLIED);
}

/* Finishes a transaction as its coordinator says.  Returns false if it stays in doubt. */
static bool
settle_change(const RaftCrossGroupChange *change)
{
	RaftOutcome outcome = RAFT_OUTCOME_STOPPED;
	uint8		head[RAFT_REQUEST_HEAD];

	/* Never ask about our own transaction: the question would abort it. */
	raft_assert(participants == NIL || memcmp(change->id, request_id.data, UUID_LEN) != 0);
	raft_request_head(head, change->id, RAFT_CROSS_GROUP_RETENTION);
	foreach_oid(database, raft_replicated_databases())
	{
		RaftGroup  *group = raft_group_find(database);
		RaftApplierStatus applier;

		if (group == NULL || memcmp(group->group_id, change->coordinator, UUID_LEN) != 0)
			continue;

		/* An applier that keeps failing would not get to our question. */
		raft_group_get_applier(group, &applier);
		if (applier.last_error_time == 0)
			outcome = propose_entry(database, RAFT_ENTRY_ABORT, head, sizeof(head));
	}
	return (outcome == RAFT_OUTCOME_APPLIED || outcome == RAFT_OUTCOME_FAILED) &&
		decide_change(change, outcome, false);
}

List *
raft_cross_group_settle(Oid database)
{
	List	   *in_doubt = NIL;
	List	   *ended;

	if (raft_cross_group_list(database) == NIL)
		return NIL;

	/* Asking for the outcome would abort a transaction that is still committing, so wait for it. */
	raft_roles_lock(false);
	ended = raft_cross_group_list(database);
	raft_roles_unlock();
	foreach_ptr(RaftCrossGroupChange, change, ended)
	{
		RaftGroup  *group = raft_group_find(change->participant);

		if (group != NULL && raft_group_role(group) == RAFT_LEADER && !settle_change(change))
			in_doubt = lappend(in_doubt, change);
	}
	AcceptInvalidationMessages();

	/* Shared memory may have had no room for further rows. */
	if (list_length(ended) >= RAFT_MAX_CROSS_GROUP)
		return raft_cross_group_list(database);
	return in_doubt;
}

void
raft_cross_group_report(const RaftCrossGroupChange *change, int elevel)
{
	ereport(elevel,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("a change of roles or of database \"%s\" is in doubt",
					get_database_name(change->participant)),
			 errdetail("Only the Raft group of database \"%s\" knows whether it has committed, and does not answer.",
					   NameStr(change->database)),
			 errhint("Retry when that group has a leader, or see raft_check().")));
}

/*
 * Returns true if a change of this role could form a cycle of memberships together with a
 * transaction in doubt that does not mention the role.  For that the role must have members, and be
 * a direct or indirect member of a role that the transaction changes.  With an MVCC snapshot,
 * raft_describe_placeholder_roles() returns all roles of which it is a member.
 */
static bool
may_form_cycle(const RaftCrossGroupChange *prepared, Oid role)
{
	bool		found = false;

	if (raft_catalog_rows(AuthMemRelationId, AuthMemRoleMemIndexId, Anum_pg_auth_members_roleid,
						  role, NULL) == NIL)
		return false;
	PushActiveSnapshot(GetLatestSnapshot());
	foreach_ptr(const RaftRecord, record,
				raft_describe_placeholder_roles(NIL, list_make1_oid(role), GetActiveSnapshot()))
		found |= raft_cross_group_has_role(prepared, record->name);
	PopActiveSnapshot();
	return found;
}

/*
 * Raises an ERROR if these changes conflict with those of a transaction in doubt.
 *
 * A role to which prepared records merely refer must keep its name.
 */
void
raft_cross_group_check(const List *in_doubt, const RaftRoleChanges *changes, const List *records)
{
	foreach_ptr(const RaftCrossGroupChange, prepared, in_doubt)
	{
		bool		conflicts = prepared->has_database &&
			list_member_oid(changes->databases, prepared->participant);

		foreach_ptr(const RaftRecord, record, records)
			conflicts |= raft_cross_group_has_role(prepared, record->name) ||
			(record->kind == RAFT_RECORD_RENAME && raft_cross_group_has_role(prepared, record->value));
		foreach_oid(role, prepared->has_roles ? changes->roles : NIL)
		{
			const char *name = OidIsValid(role) ? GetUserNameFromId(role, true) : RAFT_NO_ROLE;

			conflicts |= name != NULL &&
				(raft_cross_group_has_role(prepared, name) || may_form_cycle(prepared, role));
		}
		if (conflicts)
			raft_cross_group_report(prepared, ERROR);
	}
}

/* Returns those of these transactions (RaftCrossGroupChange) that have run in the named database. */
static List *
coordinated_by(List *transactions, const char *name)
{
	List	   *result = NIL;

	foreach_ptr(RaftCrossGroupChange, change, transactions)
	{
		if (namestrcmp(&change->database, name) == 0)
			result = lappend(result, change);
	}
	return result;
}

void
raft_cross_group_before_drop(const DropdbStmt *statement)
{
	if (coordinated_by(raft_cross_group_list(InvalidOid), statement->dbname) == NIL)
		return;
	foreach_ptr(const RaftCrossGroupChange, change,
				coordinated_by(raft_cross_group_settle(InvalidOid), statement->dbname))
	{
		/* The grammar has no other option than FORCE. */
		if (!change->is_abandoned || change->database_id == 0)
			raft_cross_group_report(change, statement->options != NIL ? WARNING : ERROR);
	}
}

void
raft_cross_group_before_rename(const char *name)
{
	if (coordinated_by(raft_cross_group_list(InvalidOid), name) != NIL)
		(void) raft_cross_group_settle(InvalidOid);
	foreach_ptr(const RaftCrossGroupChange, change, coordinated_by(raft_cross_group_list(InvalidOid), name))
		raft_cross_group_report(change, ERROR);
}

bool
raft_cross_group_discard(int64 database_id)
{
	bool		is_done = true;

	raft_assert(database_id != 0);
	foreach_ptr(const RaftCrossGroupChange, change, raft_cross_group_list(InvalidOid))
	{
		if (change->database_id == database_id && change->is_abandoned)
			is_done &= decide_change(change, RAFT_OUTCOME_STOPPED, true);
	}
	return is_done;
}

/* --- in the session --- */

/*
 * Waits until this server leads a participant's group and has applied all entries of earlier leaders.
 * Unlike a transaction of the participant itself, ours may have begun before the participant's write fence
 * was lifted, because it reads the objects only after this wait.  Nor can the old rows of its differences
 * be outdated, since no applier can change a row that the transaction has updated.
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
			return term;
		}
		ConditionVariableTimedSleep(&group->state_cv, raft_remaining_ms(deadline),
									raft_wait_event("RaftCommitFence"));
	}
	report_unavailable(database, "It replicates what the transaction changes, and this server is not ready to lead it.");
}

/* Returns the database's group if that should have an applier and has none, or else NULL. */
static RaftGroup *
group_without_applier(Oid database)
{
	RaftGroup  *group = raft_group_find(database);

	return group != NULL && !group->is_witness && raft_group_worker_pid(group, RAFT_WORKER_APPLIER) == 0 ?
		group : NULL;
}

/*
 * Locks another database, at a moment when its applier is connected.  A copy of the database as a template
 * ends its applier, and the next applier needs a lock on the database in InitPostgres().  Our lock could
 * block that, directly or through a session that waits for ours, while we wait for the applier to apply an
 * entry.  The deadlock detector would not see that cycle.  So we let the applier connect first.
 */
void
raft_participant_lock(Oid database, LOCKMODE mode)
{
	for (;;)
	{
		RaftTime	deadline;
		RaftGroup  *group;

		LockSharedObject(DatabaseRelationId, database, 0, mode);
		if (group_without_applier(database) == NULL)
			return;
		UnlockSharedObject(DatabaseRelationId, database, 0, mode);
		deadline = raft_deadline_in(raft_wait_timeout_ms);
		while ((group = group_without_applier(database)) != NULL && !raft_group_is_copied(group))
		{
			if (ConditionVariableTimedSleep(&group->state_cv, raft_remaining_ms(deadline),
											raft_wait_event("RaftDatabase")))
				report_unavailable(database, "Its applier is not running.");
		}
		ConditionVariableCancelSleep();
	}
}

/*
 * Adds a database to the participants of the current transaction, which the group of the database
 * "deciding" coordinates.  Raises an ERROR if the transaction cannot have one.
 */
static void
add_participant(Oid database, Oid deciding, RaftGroup *coordinator)
{
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

	/*
	 * Check that we still lead.  Otherwise each of the sessions that have waited for the lock
	 * would leave a transaction in doubt.
	 */
	if (raft_group_role(coordinator) != RAFT_LEADER)
		report_unavailable(deciding, "This server does not lead it.");
	foreach_ptr(const RaftCrossGroupChange, change, raft_cross_group_list(database))
	{
		if (memcmp(change->coordinator, coordinator->group_id, UUID_LEN) == 0)
			raft_cross_group_report(change, ERROR);
	}
	if (raft_request_id[0] != '\0')
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot use a request id in a transaction that spans Raft groups"),
				 errhint("Make the change in database \"%s\".", get_database_name(database))));
	if (participants == NIL)
		request_id = *DatumGetUUIDP(OidFunctionCall0(F_GEN_RANDOM_UUID));
	participants = lappend_oid(participants, database);
	MemoryContextSwitchTo(context);
}

/*
 * Proposes the encoded records in as many entries of kind RAFT_ENTRY_PREPARE as they need.  Each
 * begins with what "entry" has now, followed by the size of all records and the offset of its
 * piece.
 */
static void
propose_pieces(Oid database, StringInfo entry, const StringInfoData *records)
{
	int			head_size = entry->len;
	int			offset = 0;

	do
	{
		int			size;

		entry->len = head_size;
		pq_sendint32(entry, records->len);
		pq_sendint32(entry, offset);
		size = Min(records->len - offset, (int) raft_max_command_bytes() - entry->len);
		pq_sendbytes(entry, records->data + offset, size);
		if (propose_entry(database, RAFT_ENTRY_PREPARE, entry->data, entry->len) != RAFT_OUTCOME_APPLIED)
			report_unavailable(database, "It does not commit entries at present.");
		if (!raft_cross_group_is_prepared_in(database))
			report_unavailable(database, "Its leader has changed.");
		offset += size;
	} while (offset < records->len);
}

bool
raft_cross_group_prepare(Oid database, RaftTerm term, const List *records)
{
	StringInfo	entry = makeStringInfo();
	Oid			deciding = raft_database_is_replicated(MyDatabaseId) ? MyDatabaseId : database;
	RaftGroup  *coordinator = raft_group_find(deciding);
	char	   *name = get_database_name(deciding);

	raft_assert(raft_roles_are_locked());
	if (coordinator == NULL)
		report_unavailable(deciding, "This server does not lead it.");
	if (!list_member_oid(participants, database))
		add_participant(database, deciding, coordinator);
	pq_sendbytes(entry, (const char *) request_id.data, UUID_LEN);
	pq_sendbytes(entry, (const char *) coordinator->group_id, UUID_LEN);
	pq_sendint64(entry, term);
	pq_sendbytes(entry, name, strlen(name) + 1);
	pq_sendint64(entry, raft_database_label(deciding).id);
	pq_sendint64(entry, GetCurrentTimestamp());
	propose_pieces(database, entry, raft_records_encode(records));
	raft_injection_point("prepared");
	foreach_ptr(const RaftCrossGroupChange, change, raft_cross_group_list(database))
	{
		if (memcmp(change->id, request_id.data, UUID_LEN) == 0)
			return !change->needs_full;
	}
	report_unavailable(database, "Its leader has changed.");
}

/*
 * Commits the prepared changes of a session whose own database has no group.  The commit must happen in the
 * term of the prepare: in a later term, another leader may have discarded the changes before our entry.
 */
void
raft_cross_group_commit(Oid database, RaftTerm term)
{
	Finish		finish = {.kind = RAFT_FINISH_COMMITTED};
	RaftProposalResult result;
	RaftGroup  *group;

	/* One participant's log cannot decide for another. */
	raft_assert(list_length(participants) == 1 && linitial_oid(participants) == database);
	raft_assert(raft_roles_are_locked());
	memcpy(finish.id, request_id.data, UUID_LEN);
	result = raft_propose_to(database, RAFT_ENTRY_FINISH, (char *) &finish, sizeof(finish));
	group = raft_group_find(database);
	if (result.interrupted != NULL || result.outcome != RAFT_OUTCOME_APPLIED || group == NULL ||
		raft_group_term(group) != term)
		ereport(FATAL,
				(errcode(ERRCODE_TRANSACTION_RESOLUTION_UNKNOWN),
				 errmsg("could not confirm the change of database \"%s\"", get_database_name(database)),
				 errhint("It takes effect on all servers or on none.  Repeat the statement on the leader.")));
	participants = NIL;			/* nothing is left to do at the commit */
}

const pg_uuid_t *
raft_cross_group_request_id(void)
{
	return participants == NIL ? NULL : &request_id;
}

/*
 * Tells a participant that the transaction has committed, or that we have abandoned it.  The entry
 * follows our RAFT_ENTRY_PREPARE, even if that is still on its way.
 *
 * After a commit, waits until the participant's node here has applied it, so that a later
 * raft_barrier() on any server covers the changes.  They are durable anyway.  CommitTransaction() holds
 * interrupts, so a cancel merely ends the wait.
 */
static void
announce_outcome(RaftGroup *group, Oid database, bool is_commit)
{
	RaftTime	deadline = raft_deadline_in(raft_wait_timeout_ms);
	Finish		finish = {.kind = is_commit ? RAFT_FINISH_COMMITTED : RAFT_FINISH_ABANDONED};

	raft_injection_point("decided");
	memcpy(finish.id, request_id.data, UUID_LEN);
	if (raft_proposals_put_to(group, database, RAFT_ENTRY_FINISH, (char *) &finish, sizeof(finish),
							  RAFT_WAIT_PLACED, RAFT_SERIAL_OF_NOBODY) != RAFT_PUT_QUEUED)
		raft_group_want_maintenance(group);
	raft_group_wake_node(group);
	while (is_commit && raft_cross_group_is_prepared_in(database) && raft_remaining_ms(deadline) != 0 &&
		   raft_sleep_after_commit(&group->applied_cv, raft_remaining_ms(deadline),
								   RAFT_COMMIT_WAIT_ROLES))
		;
	ConditionVariableCancelSleep();
}

/*
 * Tells the participants how the transaction has ended.  An aborted transaction may be an orphan that its
 * group still commits.  So we leave that case to the maintenance worker, which can wait for the outcome.
 */
List *
raft_cross_group_after_transaction(bool is_commit)
{
	List	   *databases = participants;

	participants = NIL;
	foreach_oid(database, databases)
	{
		RaftGroup  *group = raft_group_find(database);

		if (group != NULL)
			announce_outcome(group, database, is_commit);
		if (group != NULL && raft_cross_group_is_prepared_in(database))
			raft_group_want_maintenance(group);
	}
	return databases;
}
