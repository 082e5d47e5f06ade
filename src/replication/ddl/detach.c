/*-------------------------------------------------------------------------
 *
 * detach.c
 *	  The two steps of DETACH PARTITION CONCURRENTLY, and their replay.
 *
 * The first transaction marks the partition as pending, and may give it a CHECK constraint for its
 * bounds.  No statement does only that, so other nodes do both themselves.  The second one is the
 * same as FINALIZE, which any later leader can execute if this one does not get that far.
 *
 * A segment contains the state, the schema and name of the parent and of the partition, the name of
 * the constraint or an empty one, and what raft_ddl_encode() appends.  The second step does not use
 * the role in that, and so needs no lock that could deadlock with those of the tables.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/detach.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_inherits.h"
#include "commands/tablecmds.h"
#include "nodes/makefuncs.h"
#include "optimizer/optimizer.h"
#include "replication/ddl/computed.h"
#include "replication/ddl/ddl.h"
#include "replication/ddl/replay.h"
#include "replication/snapshot/unfinished.h"
#include "replication/writeset/steps.h"
#include "tcop/utility.h"
#include "util/catalog_rows.h"
#include "util/privileges.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/partcache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

static bool
is_our_row(HeapTuple tuple)
{
	return HeapTupleIsValid(tuple) &&
		TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetXmin(tuple->t_data));
}

/* --- the constraint --- */

/* Returns the conditions without those of hash partitions; NULL if there is none of these. */
static Expr *
without_hashes(Expr *check)
{
	List	   *all = make_ands_implicit(check);
	List	   *kept = NIL;
	ListCell   *cell;

	foreach(cell, all)
	{
		if (!IsA(lfirst(cell), FuncExpr) ||
			lfirst_node(FuncExpr, cell)->funcid != F_SATISFIES_HASH_PARTITION)
			kept = lappend(kept, lfirst(cell));
	}
	return list_length(kept) < list_length(all) ? make_ands_explicit(kept) : NULL;
}

static void
remove_hashes_of(Relation catalog, Oid table, const char *name)
{
	Oid			oid = get_relation_constraint_oid(table, name, false);
	HeapTuple	tuple = SearchSysCacheCopy1(CONSTROID, ObjectIdGetDatum(oid));
	int			column = Anum_pg_constraint_conbin;
	bool		isnull;
	Datum		value = heap_getattr(tuple, column, RelationGetDescr(catalog), &isnull);
	Expr	   *check = without_hashes(stringToNode(TextDatumGetCString(value)));

	if (check == NULL)
		return;
	raft_catalog_set(catalog, tuple, column, CStringGetTextDatum(nodeToString(check)));
	CacheInvalidateRelcacheByRelid(table);
}

/*
 * The bounds of a hash partition name its parent by this node's OID, which a snapshot would carry
 * to another node.  So the constraint loses them, in place: dropping it would lock readers out.
 */
static void
remove_hashes(Oid partition, const char *name)
{
	Relation	catalog = table_open(ConstraintRelationId, RowExclusiveLock);
	ListCell   *cell;

	foreach(cell, find_all_inheritors(partition, NoLock, NULL))
		remove_hashes_of(catalog, lfirst_oid(cell), name);
	table_close(catalog, RowExclusiveLock);
	CommandCounterIncrement();
}

/* --- the leader --- */

/* What the current transaction has made of the partition. */
static RaftDetachState
state_of(Oid partition)
{
	HeapTuple	tuple = raft_partition_row(partition);

	if (!HeapTupleIsValid(tuple))
		return is_our_row(SearchSysCacheCopy1(RELOID, ObjectIdGetDatum(partition))) ?
			RAFT_DETACH_FINAL : RAFT_DETACH_UNCHANGED;
	return is_our_row(tuple) && ((Form_pg_inherits) GETSTRUCT(tuple))->inhdetachpending ?
		RAFT_DETACH_PENDING : RAFT_DETACH_UNCHANGED;
}

/* Between the two transactions PostgreSQL holds no lock, and the names can change. */
bool
raft_detach_has_advanced(RaftDetach *detach, RangeVar *parent, RangeVar *partition)
{
	RaftDetachState state;

	if (detach->state == RAFT_DETACH_UNCHANGED)
	{
		detach->parent = RangeVarGetRelid(parent, NoLock, true);
		detach->partition = RangeVarGetRelid(partition, NoLock, true);
	}
	state = OidIsValid(detach->parent) ? state_of(detach->partition) : RAFT_DETACH_UNCHANGED;
	if (state == RAFT_DETACH_UNCHANGED || state == detach->state)
		return false;
	detach->state = state;
	return true;
}

/* PostgreSQL adds none if another constraint implies it. */
static char *
new_constraint(Oid partition)
{
	char	   *name = "";
	ListCell   *cell;

	foreach(cell, raft_catalog_rows(ConstraintRelationId, ConstraintRelidTypidNameIndexId,
									Anum_pg_constraint_conrelid, partition, NULL))
	{
		HeapTuple	tuple = lfirst(cell);
		Form_pg_constraint constraint = (Form_pg_constraint) GETSTRUCT(tuple);

		if (constraint->contype == CONSTRAINT_CHECK && is_our_row(tuple))
			name = NameStr(constraint->conname);
	}
	return name;
}

static void
put_relation(StringInfo out, Oid relation)
{
	raft_ddl_put_string(out, get_namespace_name(get_rel_namespace(relation)));
	raft_ddl_put_string(out, get_rel_name(relation));
}

void
raft_detach_add_step(const RaftDetach *detach, const char *text)
{
	char		state[] = {(char) detach->state, '\0'};
	const char *constraint =
		detach->state == RAFT_DETACH_PENDING ? new_constraint(detach->partition) : "";
	StringInfoData data;

	if (constraint[0] != '\0')
		remove_hashes(detach->partition, constraint);
	initStringInfo(&data);
	raft_ddl_put_string(&data, state);
	put_relation(&data, detach->parent);
	put_relation(&data, detach->partition);
	raft_ddl_put_string(&data, constraint);
	raft_ddl_encode(&data, text, strlen(text));
	if (detach->state == RAFT_DETACH_FINAL)
		raft_step_add_independent(RAFT_SEGMENT_DETACH, data.data, data.len);
	else
		raft_step_add(RAFT_SEGMENT_DETACH, data.data, data.len);
}

/* --- replay --- */

typedef struct Step
{
	RaftDetachState state;
	Oid			parent;
	Oid			partition;
	const char *constraint;
} Step;

static RangeVar *
name_of(Oid relation)
{
	return makeRangeVar(get_namespace_name(get_rel_namespace(relation)), get_rel_name(relation),
						-1);
}

/* By its OID, because the role may lack privileges on the schema.  The caller has locked it. */
static void
alter_table(Oid table, AlterTableType type, Node *definition, const char *text)
{
	AlterTableStmt *statement = makeNode(AlterTableStmt);
	AlterTableCmd *command = makeNode(AlterTableCmd);
	AlterTableUtilityContext context = {.pstmt = makeNode(PlannedStmt),.queryString = text,
	.relid = table};

	command->subtype = type;
	command->def = definition;
	statement->relation = name_of(table);
	statement->cmds = list_make1(command);
	statement->objtype = OBJECT_TABLE;
	AlterTable(statement, AccessExclusiveLock, &context);
	CommandCounterIncrement();
}

/* The rows are within the bounds. */
static void
add_constraint(const Step *step, const char *text)
{
	Relation	partition = table_open(step->partition, AccessExclusiveLock);
	Constraint *constraint = makeNode(Constraint);
	RaftSelf	self;
	List	   *bounds;

	raft_become_user(partition->rd_rel->relowner, RAFT_INERT, &self);
	bounds = (List *) eval_const_expressions(NULL, (Node *) RelationGetPartitionQual(partition));
	table_close(partition, NoLock);
	constraint->contype = CONSTR_CHECK;
	constraint->conname = pstrdup(step->constraint);
	constraint->cooked_expr = nodeToString(make_ands_explicit(bounds));
	constraint->initially_valid = constraint->skip_validation = true;
	constraint->location = -1;
	raft_set_enforced(constraint);
	alter_table(step->partition, AT_AddConstraint, (Node *) constraint, text);
	remove_hashes(step->partition, step->constraint);
	raft_become_self(&self);
}

/*
 * FINALIZE waits for all MVCC snapshots that are older than its own, also for that of a session
 * which waits for the applier.  We have locked the parent's readers out instead, and so claim a
 * snapshot that is older than any other.  Even the owner may lack privileges on the schemas.
 */
static void
finalize(const Step *step, const char *text)
{
	PartitionCmd *command = makeNode(PartitionCmd);

	command->name = name_of(step->partition);
	PushCopiedSnapshot(GetTransactionSnapshot());
	GetActiveSnapshot()->xmin = FrozenTransactionId;
	PG_TRY();
	{
		raft_restrict_functions(true);
		alter_table(step->parent, AT_DetachPartitionFinalize, (Node *) command, text);
	}
	PG_FINALLY();
	{
		raft_restrict_functions(false);
	}
	PG_END_TRY();
	PopActiveSnapshot();
}

static void
replay_step(const char *role, const char *text, const void *arg)
{
	const Step *step = arg;

	if (step->constraint[0] != '\0' &&
		!OidIsValid(get_relation_constraint_oid(step->partition, step->constraint, true)))
		add_constraint(step, text);
	if (step->state == RAFT_DETACH_PENDING)
		raft_mark_detach_pending(step->partition);
	else
		finalize(step, text);
}

static Oid
take_relation(const char **next, const char *end)
{
	const char *schema = raft_ddl_take_string(next, end);

	return raft_ddl_lock_relation(schema, raft_ddl_take_string(next, end), AccessExclusiveLock);
}

void
raft_detach_replay(const char *data, Size size)
{
	const char *end = data + size;
	Step		step;

	step.state = (RaftDetachState) raft_ddl_take_string(&data, end)[0];
	step.parent = take_relation(&data, end);
	step.partition = take_relation(&data, end);
	step.constraint = raft_ddl_take_string(&data, end);
	raft_ddl_replay_with(data, end - data, replay_step, &step);
	raft_computed_forget();
}
