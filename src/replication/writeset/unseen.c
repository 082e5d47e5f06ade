/*-------------------------------------------------------------------------
 *
 * unseen.c
 *	  Writes that neither a capture trigger nor a statement accounts for.
 *
 * Code in C can write a relation without the executor, and so without any trigger or hook.  But
 * PostgreSQL counts the rows that a transaction writes in each relation, for its statistics.  We
 * count those that we know of, and compare at each cut, around DDL, and at commit.  If a relation
 * has more:
 *
 *	  a replicated table, or pg_largeobject		versions.c finds the rows, and they are sent
 *	  a materialized view						likewise, as for REFRESH .. CONCURRENTLY
 *	  a table without its capture triggers		an error
 *	  a catalog									see unseen_catalogs.c
 *	  something that only this node has			nothing
 *
 * A count that differs for no such reason, as after a failed speculative insertion, only costs a
 * search.  Both counts leave out aborted subtransactions.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/relation.h"
#include "catalog/pg_class.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "port/pg_bitutils.h"
#include "replication/writeset/large_objects.h"
#include "replication/writeset/replicated.h"
#include "replication/writeset/touched.h"
#include "replication/writeset/unseen.h"
#include "replication/writeset/unseen_catalogs.h"
#include "replication/writeset/versions.h"
#include "server/catalog/node.h"
#include "server/group/group.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "tcop/utility.h"
#include "utils/fmgroids.h"
#include "utils/hsearch.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/pgstat_internal.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* How many rows were accounted for when a (sub)transaction last changed that. */
typedef struct Tally
{
	TransactionId xid;
	int64		rows;
	struct Tally *earlier;
} Tally;

/*
 * The counts of a relation in one open (sub)transaction.  Each DDL statement compares all relations
 * that the transaction has written, so it must pass quickly over those that have not changed.
 */
typedef struct Watch
{
	const PgStat_TableXactStatus *counts;
	int64		rows;			/* they were equal to the account at this number; -1 = look again */
	struct Account *account;
	int			level;			/* of the subtransaction */
	int			outer;			/* what the account's "watch" was before */
} Watch;

typedef struct Account
{
	Oid			relation;		/* key */
	Tally	   *tally;
	int			watch;			/* the position of its innermost one, from 1; 0 = none */
	bool		is_postponed;	/* it may have unseen writes from before the last comparison, */
	RaftMoment	since;			/* but not from before this */
} Account;

/* Of the current transaction; the accounts are in its memory context. */
static struct
{
	HTAB	   *accounts;
	Account    *recent;			/* most statements write one table */
	Watch	   *watches;		/* the outermost and oldest first */
	int			n_watches;
	int			changed_level;	/* those of the levels outside this one need no look */
	TransactionId watched_by;	/* the newest tally that a watch of an outer level relies on */
	RaftMoment	compared;		/* when the counts were last compared */
	bool		is_local;		/* raft_pg.local_writes, when we last looked */
	bool		has_local;
	List	   *overtaken;		/* Account: written while a row there was not noted yet */
}			own;

/* How many statements that write catalogs are running.  Some consist of several transactions. */
static int	depth = 0;

/* --- counts --- */

static Account *
account_of(Oid relation)
{
	bool		found;

	if (own.recent != NULL && own.recent->relation == relation)
		return own.recent;
	if (own.accounts == NULL)
	{
		HASHCTL		control = {.keysize = sizeof(Oid),.entrysize = sizeof(Account)};

		control.hcxt = TopTransactionContext;
		own.accounts = hash_create("raft_pg accounts", 8, &control,
								   HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	}
	own.recent = hash_search(own.accounts, &relation, HASH_ENTER, &found);
	if (!found)
		*own.recent = (Account) {.relation = relation};
	return own.recent;
}

/* The tallies of aborted subtransactions are always the last ones. */
static int64
accounted_rows(Account *account)
{
	while (account->tally != NULL && !raft_touched_by(account->tally->xid))
		account->tally = account->tally->earlier;
	return account->tally == NULL ? 0 : account->tally->rows;
}

static void
look_again(const Account *account)
{
	if (account->watch == 0)
		return;
	own.watches[account->watch - 1].rows = -1;
	own.changed_level = Min(own.changed_level, own.watches[account->watch - 1].level);
}

static void
account_for(Account *account, int64 rows)
{
	TransactionId xid = GetCurrentTransactionId();

	look_again(account);
	(void) accounted_rows(account);
	if (account->tally == NULL || account->tally->xid != xid)
	{
		Tally	   *tally = MemoryContextAlloc(TopTransactionContext, sizeof(Tally));

		*tally = (Tally) {xid, 0, account->tally};
		account->tally = tally;
	}
	account->tally->rows = rows;
}

static int64
rows_at_level(const PgStat_TableXactStatus *counts)
{
	return counts->tuples_inserted + counts->tuples_updated + counts->tuples_deleted;
}

/* PostgreSQL has a count for each open subtransaction, and begins again at TRUNCATE. */
static int64
written_rows(const PgStat_TableXactStatus *counts)
{
	int64		rows = 0;

	for (; counts != NULL; counts = counts->truncdropped ? NULL : counts->upper)
		rows += rows_at_level(counts);
	return rows;
}

void
raft_unseen_count(Oid table)
{
	Account    *account = account_of(table);

	look_again(account);
	if (account->tally != NULL && account->tally->xid == GetCurrentTransactionId())
		account->tally->rows++;
	else
		account_for(account, accounted_rows(account) + 1);
}

bool
raft_unseen_exist(Relation table)
{
	return table->pgstat_info == NULL ||
		written_rows(table->pgstat_info->trans) != accounted_rows(account_of(table->rd_id));
}

/* Index expressions and the conditions of other triggers run between a write and our note. */
static bool
runs_code_before_note(Relation table)
{
	bool		found = false;
	ListCell   *cell;

	for (int i = 0; i < table->trigdesc->numtriggers; i++)
		found |= !table->trigdesc->triggers[i].tgisinternal &&
			table->trigdesc->triggers[i].tgqual != NULL;
	foreach(cell, RelationGetIndexList(table))
	{
		HeapTuple	index = SearchSysCacheCopy1(INDEXRELID, ObjectIdGetDatum(lfirst_oid(cell)));

		found |= HeapTupleIsValid(index) && !(heap_attisnull(index, Anum_pg_index_indexprs, NULL) &&
											  heap_attisnull(index, Anum_pg_index_indpred, NULL));
	}
	return found;
}

void
raft_unseen_begin_writer(Relation table)
{
	Account    *account = account_of(RelationGetRelid(table));

	if (table->rd_refcnt > 1 && table->pgstat_info != NULL && raft_unseen_exist(table) &&
		runs_code_before_note(table) && !list_member_ptr(own.overtaken, account))
	{
		MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

		own.overtaken = lappend(own.overtaken, account);
		MemoryContextSwitchTo(context);
	}
}

/* A subscription's worker empties tables without a statement. */
void
raft_unseen_note_emptied(Oid table)
{
	account_for(account_of(table), 0);
	raft_unseen_accept_catalogs();
}

void
raft_unseen_accept_table(Oid table)
{
	Account    *account = account_of(table);
	PgStat_EntryRef *entry = pgstat_fetch_pending_entry(PGSTAT_KIND_RELATION, MyDatabaseId, table);
	const PgStat_TableStatus *status = entry == NULL ? NULL : entry->pending;

	if (status != NULL && status->trans != NULL)
		account_for(account, written_rows(status->trans));
	raft_unseen_accept_catalogs();
	account->is_postponed = false;
}

/* --- tables --- */

static void
refuse_table(Oid table)
{
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("cannot replicate writes to table \"%s\"", get_rel_name(table)),
			 errdetail("On this node, the table has lost its capture triggers."),
			 errhint("After pg_upgrade, call raft_reset_identity().  Otherwise use another node as the leader, and repair this one with raft_repair().")));
}

/*
 * Returns false if the table must wait: a running statement will give it triggers, or has written
 * a row that they have yet to note.  No DDL can alter it meanwhile.
 */
static bool
search_table(Oid oid, RaftMoment since, bool is_commit)
{
	bool		is_catalog = oid == LargeObjectRelationId;
	Relation	table = RelationIdGetRelation(oid);
	bool		was_locked = CheckRelationLockedByMe(table, RowExclusiveLock, true);
	bool		is_in_use = table->rd_refcnt > 1;

	RelationClose(table);
	if (!is_catalog && get_rel_relkind(oid) == RELKIND_RELATION && !raft_is_captured(oid))
	{
		if (depth == 0)
			refuse_table(oid);
		return false;
	}
	if (!is_catalog && is_in_use && !is_commit)
		return false;
	table = relation_open(oid, RowExclusiveLock);
	raft_check_access_method(oid, table->rd_rel->relam);
	raft_versions_find(table, since, was_locked);
	relation_close(table, NoLock);
	return true;
}

/* --- the comparison --- */

/* Returns false if the relation must wait. */
static bool
settle(Oid relation, RaftMoment since, bool is_commit)
{
	char		kind = get_rel_relkind(relation);

	/* not for TOAST, or for what was dropped */
	if ((kind != RELKIND_RELATION && kind != RELKIND_MATVIEW) ||
		get_rel_persistence(relation) != RELPERSISTENCE_PERMANENT)
		return true;
	if (own.is_local || raft_local_writes_forced || !raft_replicates_database())
		own.has_local = true;
	else if (relation == LargeObjectRelationId || raft_is_replicated(relation))
		return search_table(relation, since, is_commit);
	else if (relation < FirstNormalObjectId)
		own.has_local |= raft_unseen_catalogs_check(relation, depth > 0);
	else
		own.has_local = true;	/* in schema raft */
	return true;
}

static void
compare_relation(const PgStat_TableXactStatus *counts, bool is_commit)
{
	Oid			relation = raft_counted_relation(counts->parent);
	Account    *account = account_of(relation);
	int64		rows = written_rows(counts);

	if (rows != accounted_rows(account))
	{
		if (!account->is_postponed)
			account->since = own.compared;
		account->is_postponed = true;
		if (!settle(relation, account->since, is_commit))
			return;
		account_for(account, rows);
	}
	account->is_postponed = false;
}

/* PostgreSQL puts new counts at the head of the innermost level's list. */
static void
add_watches(const PgStat_SubXactStatus *level)
{
	Watch		last = own.n_watches == 0 ? (Watch) {0} : own.watches[own.n_watches - 1];
	List	   *added = NIL;
	Size		size;

	for (; level != NULL && level->nest_level >= last.level; level = level->prev)
	{
		for (PgStat_TableXactStatus *counts = level->first;
			 counts != NULL && counts != last.counts; counts = counts->next)
			added = lappend(added, counts);
	}
	if (added == NIL)
		return;
	size = pg_nextpower2_32(own.n_watches + list_length(added)) * sizeof(Watch);
	own.watches = own.watches == NULL ? MemoryContextAlloc(TopTransactionContext, size) :
		repalloc(own.watches, size);
	for (; added != NIL; added = list_delete_last(added))
	{
		const PgStat_TableXactStatus *counts = llast(added);
		Account    *account = account_of(raft_counted_relation(counts->parent));

		own.watches[own.n_watches] =
			(Watch) {counts, -1, account, counts->nest_level, account->watch};
		account->watch = ++own.n_watches;
	}
}

/* Returns false if the relation must wait. */
static bool
compare_watched(Watch *watch)
{
	const Account *account = watch->account;

	/* otherwise an inner level has counts of its own, and we look again when that ends */
	if (watch->counts == watch->counts->parent->trans)
	{
		compare_relation(watch->counts, false);
		if (account->is_postponed)
			return false;
		if (watch->level < GetCurrentTransactionNestLevel() && account->tally != NULL &&
			TransactionIdFollows(account->tally->xid, own.watched_by))
			own.watched_by = account->tally->xid;
	}
	watch->rows = rows_at_level(watch->counts);
	return true;
}

/* Only the counts of the innermost level can change. */
static void
compare_watches(void)
{
	int			open_level = GetCurrentTransactionNestLevel();
	int			first = own.n_watches;

	if (TransactionIdIsValid(own.watched_by) && !raft_touched_by(own.watched_by))
	{
		for (int i = 0; i < own.n_watches; i++)
			look_again(own.watches[i].account);
		own.watched_by = InvalidTransactionId;
	}
	if (first > 0 && own.watches[0].level >= own.changed_level)
		first = 0;
	while (first > 0 && own.watches[first - 1].level >= own.changed_level)
		first--;
	for (int i = first; i < own.n_watches; i++)
	{
		Watch	   *watch = &own.watches[i];

		if (watch->rows != rows_at_level(watch->counts) && !compare_watched(watch))
			open_level = Min(open_level, watch->level);
	}
	own.changed_level = open_level;
}

/* These write what every node writes itself, or drop temporary objects. */
static bool
is_exempt(void)
{
	return raft_is_worker || !OidIsValid(MyDatabaseId) || IsBinaryUpgrade ||
		MyBackendType == B_AUTOVAC_WORKER || proc_exit_inprogress;
}

static void
compare(bool is_commit)
{
	PgStat_SubXactStatus *level;

	if (!TransactionIdIsValid(GetTopTransactionIdIfAny()) || !IsTransactionState() ||
		IsInParallelMode() || is_exempt())
		return;
	if (!creating_extension)
		raft_touched_release();
	raft_unseen_catalogs_before_comparison();
	level = pgstat_get_xact_stack_level(GetCurrentTransactionNestLevel());
	if (is_commit)
	{
		for (PgStat_TableXactStatus *counts = level->first; counts != NULL; counts = counts->next)
			compare_relation(counts, true);
		return;
	}
	add_watches(level);
	compare_watches();
	raft_unseen_catalogs_after_comparison();
	own.compared = raft_versions_now();
}

/*
 * An index expression or a trigger's condition may have changed a row that is not noted yet.  Then
 * all writes of that table go into a later cut.  No DDL can alter it meanwhile.
 */
void
raft_unseen_collect(void)
{
	ListCell   *cell;

	compare(false);
	foreach(cell, own.overtaken)
	{
		const Account *account = lfirst(cell);

		if (account->is_postponed)
			raft_touched_hold(account->relation);
		else
			own.overtaken = foreach_delete_current(own.overtaken, cell);
	}
}

bool
raft_unseen_has_local(void)
{
	return own.has_local;
}

/* --- hooks --- */

static bool
lacks_counts(void)
{
	return !pgstat_track_counts && OidIsValid(MyDatabaseId) &&
		raft_group_find_unlocked(MyDatabaseId) != NULL;
}

/* What was written before a change of raft_pg.local_writes falls under the old value. */
void
raft_unseen_note(bool may_write)
{
	if (lacks_counts())
		pgstat_track_counts = true;
	if (own.is_local != raft_local_writes)
	{
		compare(false);
		own.is_local = raft_local_writes;
		own.has_local = true;
	}
	if (may_write || TransactionIdIsValid(GetTopTransactionIdIfAny()))
		raft_versions_skip_others();
}

static bool
is_temporary(Oid relation)
{
	Relation	opened = RelationIdGetRelation(relation);
	bool		found = RelationIsValid(opened) && opened->rd_islocaltemp;

	if (RelationIsValid(opened))
		RelationClose(opened);
	return found;
}

static void
note_large_object(Oid object, bool is_new)
{
	raft_unseen_catalogs_accept_large_object();
	if (!own.is_local && raft_replicates_database())
		raft_large_objects_note(object, is_new);
}

void
raft_unseen_object_access(ObjectAccessType access, Oid class_id, Oid object_id)
{
	bool		comes_or_goes = access == OAT_POST_CREATE || access == OAT_DROP;

	if (is_exempt())
		return;
	if (access == OAT_FUNCTION_EXECUTE && raft_sets_statistics(object_id))
		raft_unseen_accept_catalogs();
	else if (access == OAT_FUNCTION_EXECUTE &&
			 (object_id >= FirstNormalObjectId || raft_writes_large_objects(object_id)))
		raft_unseen_note(true);
	else if (comes_or_goes && class_id == LargeObjectRelationId)
		note_large_object(object_id, access == OAT_POST_CREATE);
	else if (comes_or_goes && class_id == RelationRelationId && depth == 0 &&
			 is_temporary(object_id))
		raft_unseen_accept_catalogs();
	else if (access == OAT_TRUNCATE && depth <= 1 && !raft_local_writes &&
			 get_rel_relkind(object_id) == RELKIND_RELATION && raft_is_replicated(object_id) &&
			 !raft_is_captured(object_id))
		refuse_table(object_id);	/* it leaves no count */
}

/* Not DO, CALL and the like, which only run other code.  ddl/fate.h says who else runs these. */
static bool
writes_catalogs(Node *statement)
{
	return IsA(statement, TruncateStmt) || IsA(statement, VacuumStmt) ||
		IsA(statement, ReindexStmt) || IsA(statement, DiscardStmt) ||
		GetCommandLogLevel(statement) == LOGSTMT_DDL;
}

static void
execute_with_catalogs(const RaftUtility *call)
{
	compare(false);
	depth++;
	PG_TRY();
	{
		raft_utility_next(call);
		compare(false);
	}
	PG_FINALLY();
	{
		depth--;
	}
	PG_END_TRY();
}

void
raft_unseen_utility(const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;

	raft_unseen_note(IsA(statement, CopyStmt));
	if (writes_catalogs(statement))
		execute_with_catalogs(call);
	else
		raft_utility_next(call);
	raft_unseen_note(false);
}

/* The setting was switched off since the last hook. */
static void
check_counts(void)
{
	if (lacks_counts() && TransactionIdIsValid(GetTopTransactionIdIfAny()) && !is_exempt() &&
		raft_replicates_database())
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("cannot replicate a transaction during which \"track_counts\" was switched off"),
				 errhint("Retry the transaction.")));
}

/* PostgreSQL is about to free the counts of a subtransaction, or to pass them on to its parent. */
void
raft_unseen_subxact_event(SubXactEvent event)
{
	int			level = GetCurrentTransactionNestLevel();

	if (event != SUBXACT_EVENT_COMMIT_SUB && event != SUBXACT_EVENT_ABORT_SUB)
		return;
	own.changed_level = Min(own.changed_level, level - 1);
	while (own.n_watches > 0 && own.watches[own.n_watches - 1].level >= level)
	{
		const Watch *watch = &own.watches[--own.n_watches];

		watch->account->watch = watch->outer;
		look_again(watch->account);
	}
}

/* A background worker may reach no other hook before it writes. */
void
raft_unseen_xact_event(XactEvent event)
{
	raft_unseen_catalogs_xact_event(event);
	if (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE)
	{
		check_counts();
		compare(true);
	}
	else if (event != XACT_EVENT_PARALLEL_PRE_COMMIT)
	{
		memset(&own, 0, sizeof(own));
		raft_versions_forget();
		if (lacks_counts())
			pgstat_track_counts = true;
	}
}
