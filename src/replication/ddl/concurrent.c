/*-------------------------------------------------------------------------
 *
 * concurrent.c
 *	  Statements that consist of several transactions, and others that make an index valid.
 *
 * PostgreSQL executes them as usual.  Before each of their transactions commits, we look at what it
 * has done to the index or partition, and add a step that says so.  That transaction then commits
 * by quorum like any other.  So wherever the statement ends, the log says what it has left behind.
 *
 * CREATE INDEX CONCURRENTLY       the index is invalid; it is valid
 * DROP INDEX CONCURRENTLY         it is invalid; it is dead; it is gone
 * DETACH PARTITION CONCURRENTLY   the partition is pending; it is detached, as by FINALIZE
 *
 * The transactions in between only fill the index, which concerns this node alone.  So do REINDEX,
 * CLUSTER and VACUUM FULL, unless they make an invalid index valid, as TRUNCATE can, too.  CLUSTER
 * of a partitioned table marks an index of each partition, in a transaction of its own.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/concurrent.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/catalog.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_index.h"
#include "catalog/pg_inherits.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "replication/ddl/conflicts.h"
#include "replication/ddl/ddl.h"
#include "replication/ddl/dependencies.h"
#include "replication/ddl/detach.h"
#include "replication/ddl/fate.h"
#include "replication/ddl/indexes.h"
#include "replication/ddl/roles.h"
#include "replication/ddl/text.h"
#include "replication/indexes/invalid.h"
#include "replication/indexes/unbuilt.h"
#include "replication/indexes/writers.h"
#include "replication/snapshot/ddl_lock.h"
#include "replication/writeset/steps.h"
#include "server/catalog/indexes.h"
#include "server/catalog/named.h"
#include "server/catalog/node.h"
#include "storage/lmgr.h"
#include "util/injection_point.h"
#include "util/privileges.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

/* An index whose state the statement may change. */
typedef struct Watched
{
	Oid			index;
	Oid			table;
	Oid			schema;
	char	   *name;
	RaftIndexState state;		/* as the other nodes know it */
} Watched;

typedef struct Execution
{
	Node	   *statement;
	char	   *text;
	Oid			role;			/* an event trigger may be running as another one */
	MemoryContext context;		/* lives longer than its transactions */
	List	   *indexes;		/* Watched */
	List	   *unmarked;		/* OIDs of indexes of partitions that CLUSTER is going to mark */
	RaftDetach	detach;
} Execution;

static Execution *current = NULL;

/* --- statements --- */

/* Returns NULL unless it detaches a partition in two transactions, or is the second one alone. */
static const PartitionCmd *
detach_of(Node *statement)
{
	const AlterTableCmd *command;

	if (!IsA(statement, AlterTableStmt) || ((AlterTableStmt *) statement)->cmds == NIL)
		return NULL;
	command = linitial_node(AlterTableCmd, ((AlterTableStmt *) statement)->cmds);
	if (command->subtype == AT_DetachPartitionFinalize ||
		(command->subtype == AT_DetachPartition && ((PartitionCmd *) command->def)->concurrent))
		return (const PartitionCmd *) command->def;
	return NULL;
}

bool
raft_is_concurrent(Node *statement)
{
	if (IsA(statement, IndexStmt))
		return ((IndexStmt *) statement)->concurrent;
	if (IsA(statement, DropStmt))
		return ((DropStmt *) statement)->concurrent;
	return detach_of(statement) != NULL;
}

static bool
rebuilds_indexes(Node *statement)
{
	return IsA(statement, ReindexStmt) || IsA(statement, RaftClusterStmt) ||
		raft_is_vacuum_full(statement);
}

/* --- indexes --- */

/* The index of a TOAST table has another name on each node. */
static bool
is_of_group(Oid relation)
{
	Oid			schema = get_rel_namespace(relation);

	return OidIsValid(schema) && !IsCatalogNamespace(schema) && !IsToastNamespace(schema) &&
		!isAnyTempNamespace(schema) && schema != get_namespace_oid(RAFT_SCHEMA, true);
}

static void
watch(Oid index, RaftIndexState state)
{
	MemoryContext context;
	Watched    *watched;

	if (get_rel_relkind(index) != RELKIND_INDEX || !is_of_group(index))
		return;
	context = MemoryContextSwitchTo(current->context);
	watched = palloc(sizeof(Watched));
	*watched = (Watched) {index, IndexGetRelation(index, true), get_rel_namespace(index),
	get_rel_name(index), state};
	if (watched->name != NULL)
		current->indexes = lappend(current->indexes, watched);
	MemoryContextSwitchTo(context);
}

static void
watch_all_invalid(void)
{
	Relation	catalog = table_open(IndexRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(catalog, InvalidOid, false, NULL, 0, NULL);
	HeapTuple	tuple;

	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		Form_pg_index index = (Form_pg_index) GETSTRUCT(tuple);

		if (!index->indisvalid && !raft_is_unbuilt(index->indexrelid))
			watch(index->indexrelid, index->indislive ? RAFT_INDEX_INVALID : RAFT_INDEX_DEAD);
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
}

static List *
invalid_indexes_of(Oid oid)
{
	Relation	table = table_open(oid, AccessShareLock);
	List	   *invalid = NIL;
	ListCell   *cell;

	foreach(cell, RelationGetIndexList(table))
	{
		if (raft_index_state(lfirst_oid(cell)) != RAFT_INDEX_VALID)
			invalid = lappend_oid(invalid, lfirst_oid(cell));
	}
	table_close(table, AccessShareLock);
	return invalid;
}

void
raft_concurrent_note_truncate(Oid table)
{
	ListCell   *cell;

	foreach(cell, current != NULL ? invalid_indexes_of(table) : NIL)
		watch(lfirst_oid(cell), RAFT_INDEX_INVALID);
}

static Oid
dropped_index(const DropStmt *statement)
{
	return RangeVarGetRelid(makeRangeVarFromNameList(linitial(statement->objects)), NoLock, true);
}

/*
 * Finds the index that the current transaction has created or begun to drop.  Only then has
 * PostgreSQL checked the privileges, and locked what the names refer to.
 */
static void
find_index(void)
{
	Node	   *statement = current->statement;
	Oid			named = IsA(statement, DropStmt) ? dropped_index((DropStmt *) statement) :
		RangeVarGetRelid(((IndexStmt *) statement)->relation, NoLock, true);
	ListCell   *cell;

	if (!OidIsValid(named))
		return;
	foreach(cell, IsA(statement, DropStmt) ? list_make1_oid(named) : invalid_indexes_of(named))
	{
		if (!raft_index_has_changed(lfirst_oid(cell)))
			continue;
		if (IsA(statement, DropStmt))
			raft_index_row_delete(lfirst_oid(cell));	/* nobody shall build it any more */
		watch(lfirst_oid(cell), RAFT_INDEX_ABSENT);
	}
}

/* For a step that is replayed as the current role. */
static void
begin_step(void)
{
	raft_steps_cut();
	raft_roles_require(raft_steps_count() - 1, NIL);
}

static void
refuse_name(Node *statement)
{
	raft_ddl_refuse(statement,
					"An invalid index whose name ends in \"_ccnew\" or \"_ccold\" belongs to one node, and any other to all.",
					"Use another name, or drop the index without CONCURRENTLY.");
}

/* REINDEX CONCURRENTLY gives the name to another index. */
static void
send_index(Watched *watched)
{
	Node	   *statement = current->statement;
	Oid			index = raft_is_concurrent(statement) ? watched->index :
		get_relname_relid(watched->name, watched->schema);
	RaftIndexState state = raft_index_state(index);
	bool		is_new = IsA(statement, IndexStmt) && watched->state == RAFT_INDEX_ABSENT;
	ObjectAddress object = {RelationRelationId, index, 0};

	if (state == watched->state ||
		(state == RAFT_INDEX_ABSENT ? !IsA(statement, DropStmt) : !raft_index_has_changed(index)) ||
		(state != RAFT_INDEX_VALID && !raft_is_concurrent(statement)))
		return;
	if (state == RAFT_INDEX_INVALID && raft_is_name_of_copy(watched->name))
		refuse_name(statement);
	if (is_new)
		raft_ddl_check_dependencies(&object);
	raft_ddl_lock_begin();
	if (state != RAFT_INDEX_ABSENT)
		LockRelationOid(index, ShareUpdateExclusiveLock);	/* it must keep its name */
	if (raft_is_concurrent(statement) && watched->state != RAFT_INDEX_ABSENT)
		raft_index_add_state(watched->table, watched->name, state);
	else
	{
		begin_step();
		raft_index_add_step(index, is_new ? current->text : NULL);
	}
	raft_ddl_send_calls();
	watched->state = state;
}

/* --- CLUSTER of a partitioned table, or by a role that does not own the table --- */

static List *
unmarked_indexes(Node *statement)
{
	RangeVar   *name = raft_clustered_table(statement);
	const char *index_name = ((RaftClusterStmt *) statement)->indexname;
	Oid			table = name == NULL ? InvalidOid : RangeVarGetRelid(name, NoLock, true);
	Oid			index = index_name == NULL ? InvalidOid :
		get_relname_relid(index_name, get_rel_namespace(table));
	List	   *unmarked = NIL;
	ListCell   *cell;

	if (!is_of_group(index) || raft_statement_fate(statement) == RAFT_STATEMENT_REPLAYED)
		return NIL;
	foreach(cell, find_all_inheritors(index, NoLock, NULL))
	{
		if (get_rel_relkind(lfirst_oid(cell)) == RELKIND_INDEX &&
			!get_index_isclustered(lfirst_oid(cell)))
			unmarked = lappend_oid(unmarked, lfirst_oid(cell));
	}
	return unmarked;
}

/* No statement could be replayed for that: the role or the owner may lack a privilege. */
static void
send_mark(Oid index)
{
	if (get_rel_relkind(index) != RELKIND_INDEX || !raft_index_has_changed(index) ||
		!get_index_isclustered(index))
		return;
	raft_ddl_lock_begin();
	raft_index_add_state(IndexGetRelation(index, false), get_rel_name(index), RAFT_INDEX_CLUSTERED);
}

/* --- the hooks --- */

void
raft_concurrent_send(void)
{
	const PartitionCmd *detach;
	RaftSelf	self;
	ListCell   *cell;

	if (current == NULL || !TransactionIdIsValid(GetTopTransactionIdIfAny()) ||
		(current->indexes == NIL && current->unmarked == NIL &&
		 !raft_is_concurrent(current->statement)))
		return;
	CommandCounterIncrement();
	PushActiveSnapshot(GetTransactionSnapshot());
	raft_become_user(current->role, RAFT_ROLE_FIXED, &self);
	detach = detach_of(current->statement);
	if (detach == NULL && current->indexes == NIL && current->unmarked == NIL)
		find_index();
	foreach(cell, current->unmarked)
		send_mark(lfirst_oid(cell));
	foreach(cell, current->indexes)
		send_index(lfirst(cell));
	if (detach != NULL &&
		raft_detach_has_advanced(&current->detach,
								 ((AlterTableStmt *) current->statement)->relation, detach->name))
	{
		raft_ddl_lock_begin();
		if (current->detach.state == RAFT_DETACH_PENDING)
			begin_step();
		raft_detach_add_step(&current->detach, current->text);
		raft_ddl_send_calls();
	}
	raft_become_self(&self);
	PopActiveSnapshot();
}

void
raft_concurrent_xact_event(XactEvent event)
{
	if (current == NULL || event != XACT_EVENT_PRE_COMMIT)
		return;
	raft_concurrent_send();
	if (raft_is_concurrent(current->statement) && !raft_steps_exist())
		raft_injection_point("concurrently_local");
}

/* The leader executes commands, too, and a half-built index could fail one there alone. */
static void
check_table(Node *statement)
{
	Oid			table;

	if (IsA(statement, DropStmt))
		table = IndexGetRelation(dropped_index((DropStmt *) statement), true);
	else
		table = RangeVarGetRelid(IsA(statement, IndexStmt) ? ((IndexStmt *) statement)->relation :
								 ((AlterTableStmt *) statement)->relation, NoLock, true);
	if (is_of_group(table) &&
		raft_named_contains(get_namespace_name(get_rel_namespace(table)), get_rel_name(table)))
		raft_ddl_refuse(statement, "Commands write the table, and must find the same on each node.",
						"Leave CONCURRENTLY out.");
}

/* The builder would not know an unbuilt index by such a name, so the applier builds it first. */
static void
check_rename(RenameStmt *statement)
{
	Oid			index;

	if ((statement->renameType != OBJECT_INDEX && statement->renameType != OBJECT_TABLE) ||
		raft_is_name_of_copy(statement->relation->relname) ==
		raft_is_name_of_copy(statement->newname) || raft_local_writes ||
		!raft_replicates_database())
		return;
	index = RangeVarGetRelid(statement->relation, NoLock, true);
	if (raft_is_unbuilt(index))
		raft_indexes_await(IndexGetRelation(index, true));
	if (raft_index_is_invalid(index))
		refuse_name((Node *) statement);
}

static bool
is_watched(const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;

	if (raft_is_concurrent(statement))
		return raft_ddl_needs_replay(statement, call->context);
	return (rebuilds_indexes(statement) || IsA(statement, TruncateStmt)) && !raft_is_worker &&
		!creating_extension && !raft_local_writes && raft_replicates_database();
}

static void
begin_execution(const RaftUtility *call)
{
	int			location = call->planned->stmt_location;
	int			length = call->planned->stmt_len;
	RaftDdlLocks locks = {.context = CurrentMemoryContext};
	const char *text;

	if (rebuilds_indexes(current->statement))
		watch_all_invalid();
	/* the key of an index that becomes valid does not tell the rows apart that we have deleted */
	if (current->indexes != NIL && TransactionIdIsValid(GetTopTransactionIdIfAny()))
		raft_steps_cut();
	if (IsA(current->statement, RaftClusterStmt))
		current->unmarked = unmarked_indexes(current->statement);
	if (!raft_is_concurrent(current->statement))
		return;
	text = CleanQuerytext(call->text, &location, &length);
	if (!IsA(current->statement, IndexStmt) || !raft_ddl_has_other_strings(call))
		current->text = pnstrdup(text, length);
	current->statement = copyObject(current->statement);
	check_table(current->statement);
	raft_ddl_lock_statement(&locks, current->statement, current->text);
}

void
raft_concurrent_utility(const RaftUtility *call)
{
	Execution	execution = {.statement = call->planned->utilityStmt,
	.role = GetUserId(),.context = CurrentMemoryContext};
	Execution  *outer = current;

	if (IsA(execution.statement, RenameStmt))
		check_rename((RenameStmt *) execution.statement);
	if (!is_watched(call))
	{
		raft_utility_next(call);
		return;
	}
	PG_TRY();
	{
		current = &execution;
		begin_execution(call);
		raft_utility_next(call);
		raft_concurrent_send();
	}
	PG_FINALLY();
	{
		current = outer;
	}
	PG_END_TRY();
}
