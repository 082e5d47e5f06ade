/*-------------------------------------------------------------------------
 *
 * postpone.c
 *	  DDL beside unbuilt indexes, and DDL whose indexes are built later.
 *
 * PostgreSQL executes the statement as usual, so that each node gets the same definitions, for
 * constraints and partitions, too.  In a worker we only keep it from filling indexes:
 *
 * a new index      we replace the function of its access method that would build it
 * a rewrite        we hide the table's indexes from it
 *
 * A statement may also need an unbuilt index to be valid, as a foreign key does, or take another
 * way if it is not, as ATTACH PARTITION does.  So on any node, until the statement ends, all these
 * indexes pretend to be valid.  No other transaction sees that.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/postpone.h"

#include "access/amapi.h"
#include "access/genam.h"
#include "access/htup_details.h"
#include "access/relation.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/dependency.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/partition.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_inherits.h"
#include "commands/extension.h"
#include "parser/parse_utilcmd.h"
#include "replication/indexes/build.h"
#include "replication/indexes/path.h"
#include "replication/indexes/unbuilt.h"
#include "replication/indexes/writers.h"
#include "server/catalog/node.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "util/storage.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

typedef struct Statement
{
	MemoryContext context;
	List	   *indexes;		/* OIDs of those that pretend to be valid, or are hidden */
	List	   *unbuilt;		/* those among them that were unbuilt before */
	List	   *files;			/* and their file numbers */
	Oid			created;		/* the index that PostgreSQL is about to build */
} Statement;

/* The innermost one; NULL = none. */
static Statement *current = NULL;

static void
take(Oid index, RaftIndexFlags flags)
{
	MemoryContext context = MemoryContextSwitchTo(current->context);

	current->indexes = lappend_oid(current->indexes, index);
	MemoryContextSwitchTo(context);
	raft_index_set_flags(index, flags);
}

/* --- new indexes --- */

typedef struct Method
{
	IndexAmRoutine routine;
	const IndexAmRoutine *original;
} Method;

/* PostgreSQL does not build each new index at once, so this can be called for other reasons. */
static IndexBuildResult *
skip_build(Relation table, Relation index, IndexInfo *info)
{
	Oid			oid = RelationGetRelid(index);
	IndexBuildResult *result;

	index->rd_indam = unconstify(IndexAmRoutine *, ((const Method *) index->rd_indam)->original);
	if (current == NULL || current->created != oid || ReindexIsProcessingIndex(oid))
		return index->rd_indam->ambuild(table, index, info);
	take(oid, RAFT_FLAGS_PRETENDED);
	info->ii_ExclusionOps = NULL;
	result = palloc(sizeof(IndexBuildResult));
	result->heap_tuples = result->index_tuples = -1;	/* unknown */
	return result;
}

/* The relation cache keeps the method of an open index. */
static void
replace_method(Relation index)
{
	Method	   *method = MemoryContextAlloc(index->rd_indexcxt, sizeof(Method));

	*method = (Method) {*index->rd_indam, index->rd_indam};
	method->routine.ambuild = skip_build;
	index->rd_indam = &method->routine;
	current->created = RelationGetRelid(index);
}

/*
 * Any node may become the source of a snapshot, so each one remembers what the index needs.
 * Even if it is unlogged or partitioned: PostgreSQL evaluates its calls with constant arguments.
 */
static void
note_settings(Relation index)
{
	CommandCounterIncrement();	/* as PostgreSQL does next */
	raft_storage_loosen_keys(index);
	if (raft_index_may_fail(index))
		raft_path_note_creator(RelationGetRelid(index));
}

static void
note_index(Relation index)
{
	Oid			oid = RelationGetRelid(index);

	/* ALTER COLUMN TYPE can pass the file of an index on to its successor */
	if (list_member_oid(current->files, index->rd_rel->relfilenode))
		take(oid, RAFT_FLAGS_PRETENDED);
	else if (raft_is_worker && raft_index_can_wait(index) &&
			 (raft_is_applier ? raft_storage_has_pages(index->rd_index->indrelid) :
			  raft_index_may_fail(index) || !index->rd_index->indimmediate))
		replace_method(index);
}

/*
 * ALTER TABLE rewrites a table, and so builds its indexes with the current settings.  Without its
 * key the applier would scan the table for each change, so that is built at once.
 */
static void
note_rewrite(Oid oid)
{
	Relation	table = relation_open(oid, NoLock);
	ListCell   *cell;

	foreach(cell, RelationGetIndexList(table))
	{
		Relation	index = index_open(lfirst_oid(cell), AccessExclusiveLock);

		raft_path_note_creator(lfirst_oid(cell));
		if (raft_is_applier && index->rd_index->indisvalid && !index->rd_index->indisprimary &&
			!index->rd_index->indisreplident && raft_index_can_wait(index))
			take(lfirst_oid(cell), RAFT_FLAGS_HIDDEN);
		index_close(index, NoLock);
	}
	relation_close(table, NoLock);
}

static bool
is_lasting_index(char kind, char persistence)
{
	return (kind == RELKIND_INDEX || kind == RELKIND_PARTITIONED_INDEX) &&
		persistence != RELPERSISTENCE_TEMP;
}

static void
note_relation(Oid oid)
{
	Relation	relation = RelationIdGetRelation(oid);
	Form_pg_class form = relation->rd_rel;

	if (is_lasting_index(form->relkind, form->relpersistence) && !IsToastRelation(relation))
		note_settings(relation);
	if (current != NULL && form->relpersistence == RELPERSISTENCE_PERMANENT &&
		!IsToastRelation(relation))
	{
		if (form->relkind == RELKIND_INDEX)
			note_index(relation);
		else if (OidIsValid(form->relrewrite) && raft_storage_has_pages(form->relrewrite))
			note_rewrite(form->relrewrite);
	}
	RelationClose(relation);
}

/* DROP INDEX CONCURRENTLY refuses a transaction that has written: see ddl/concurrent.c. */
void
raft_postpone_object_access(ObjectAccessType access, Oid relation, const void *arg)
{
	if ((access != OAT_POST_CREATE && access != OAT_DROP) || !raft_replicates_database())
		return;
	if (access == OAT_POST_CREATE)
		note_relation(relation);
	else if ((((const ObjectAccessDrop *) arg)->dropflags & PERFORM_DELETION_CONCURRENTLY) == 0 &&
			 is_lasting_index(get_rel_relkind(relation), get_rel_persistence(relation)) &&
			 get_rel_namespace(relation) != get_namespace_oid(RAFT_SCHEMA, true))
		raft_index_row_delete(relation);
}

/* --- the unbuilt indexes that a statement may look at --- */

static Oid
root_of(Oid table)
{
	return get_rel_relispartition(table) ? root_of(get_partition_parent(table, true)) : table;
}

static List *
add_root(List *roots, const RangeVar *name)
{
	Oid			relation = name == NULL ? InvalidOid : RangeVarGetRelid(name, NoLock, true);
	Oid			indexed = IndexGetRelation(relation, true);

	return lappend_oid(roots, root_of(OidIsValid(indexed) ? indexed : relation));
}

/* Adds the tables that a part of ALTER TABLE names. */
static List *
add_named(List *roots, const Node *definition)
{
	ListCell   *cell;

	if (definition == NULL)
		return roots;
	if (IsA(definition, Constraint))
		return add_root(roots, ((const Constraint *) definition)->pktable);
	if (IsA(definition, PartitionCmd))
		return add_root(roots, ((const PartitionCmd *) definition)->name);
	foreach(cell, IsA(definition, ColumnDef) ? ((const ColumnDef *) definition)->constraints : NIL)
		roots = add_named(roots, lfirst(cell));
	return roots;
}

/* A column's new type reaches the table's children, and their foreign keys are made anew. */
static List *
add_referenced(List *roots, const RangeVar *name)
{
	Oid			relation = RangeVarGetRelid(name, NoLock, true);
	ListCell   *table;
	ListCell   *cell;

	foreach(table, OidIsValid(relation) ? find_all_inheritors(relation, NoLock, NULL) : NIL)
	{
		roots = list_append_unique_oid(roots, root_of(lfirst_oid(table)));
		foreach(cell, raft_catalog_rows(ConstraintRelationId, ConstraintRelidTypidNameIndexId,
										Anum_pg_constraint_conrelid, lfirst_oid(table), NULL))
		{
			Form_pg_constraint form = (Form_pg_constraint) GETSTRUCT((HeapTuple) lfirst(cell));

			roots = list_append_unique_oid(roots, root_of(form->confrelid));
		}
	}
	return roots;
}

/* Returns the roots of the tables; NIL for all, since a composite type may reach any. */
static List *
concerned_roots(const Node *statement)
{
	const AlterTableStmt *alter = (const AlterTableStmt *) statement;
	List	   *roots;
	ListCell   *cell;

	if (IsA(statement, IndexStmt))
		return add_root(NIL, ((const IndexStmt *) statement)->relation);
	if (alter->objtype == OBJECT_TYPE)
		return NIL;
	roots = add_root(NIL, alter->relation);
	foreach(cell, alter->cmds)
	{
		if (lfirst_node(AlterTableCmd, cell)->subtype == AT_AlterColumnType)
			roots = add_referenced(roots, alter->relation);
		roots = add_named(roots, lfirst_node(AlterTableCmd, cell)->def);
	}
	return roots;
}

static void
pretend(const RaftUnbuilt *unbuilt)
{
	Relation	index;

	LockRelationOid(unbuilt->table, ShareUpdateExclusiveLock);	/* the builder's lock */
	if (!raft_is_unbuilt(unbuilt->index))
		return;
	index = index_open(unbuilt->index, AccessShareLock);
	current->unbuilt = lappend_oid(current->unbuilt, unbuilt->index);
	current->files = lappend_oid(current->files, index->rd_rel->relfilenode);
	index_close(index, NoLock);
	take(unbuilt->index, RAFT_FLAGS_PRETENDED);
}

static void
pretend_concerned(const Node *statement)
{
	List	   *all = raft_unbuilt_list();
	List	   *roots = all == NIL ? NIL : concerned_roots(statement);
	ListCell   *cell;

	foreach(cell, all)
	{
		const RaftUnbuilt *unbuilt = lfirst(cell);

		if (roots == NIL || list_member_oid(roots, root_of(unbuilt->table)))
			pretend(unbuilt);
	}
}

/* --- the statement --- */

/* The statement may have dropped the index, or really built it. */
static void
settle(const Statement *statement, Oid oid)
{
	HeapTuple	tuple = SearchSysCacheCopy1(INDEXRELID, ObjectIdGetDatum(oid));
	Form_pg_index index = HeapTupleIsValid(tuple) ? (Form_pg_index) GETSTRUCT(tuple) : NULL;
	Relation	table;

	if (index == NULL || (index->indislive && !index->indisvalid))
		return;
	if (index->indisready)
		raft_unbuilt_end(oid);
	else if (list_member_oid(statement->unbuilt, oid))
		raft_index_set_flags(oid, RAFT_FLAGS_OFF);
	else if (!raft_is_worker)
		raft_unbuilt_begin(oid);
	else
	{
		table = table_open(index->indrelid, NoLock);
		raft_index_provide(table, oid);
		table_close(table, NoLock);
	}
}

static bool
has_expression(const IndexStmt *statement)
{
	ListCell   *cell;

	foreach(cell, statement->indexParams)
	{
		const IndexElem *column = lfirst_node(IndexElem, cell);

		if (column->expr != NULL || column->opclass != NIL)
			return true;
	}
	return statement->whereClause != NULL || strcmp(statement->accessMethod, "btree") != 0;
}

/*
 * A snapshot's definitions are written for an empty search path.  But PostgreSQL parses the bodies
 * of SQL functions to check an index's expressions.  So we resolve the statement's own names first.
 */
static PlannedStmt *
use_sources_settings(const RaftUtility *call)
{
	PlannedStmt *planned = (PlannedStmt *) copyObjectImpl(call->planned);
	IndexStmt  *index = (IndexStmt *) planned->utilityStmt;
	AlterTableStmt *alter = (AlterTableStmt *) planned->utilityStmt;
	Constraint *constraint;

	if (IsA(index, IndexStmt))
	{
		Oid			table = RangeVarGetRelid(index->relation, ShareLock, false);

		if (!has_expression(index))
			return planned;
		planned->utilityStmt = (Node *) transformIndexStmt(table, index, call->text);
		raft_path_use_expected(table, index->idxname);
		return planned;
	}
	constraint = (Constraint *) linitial_node(AlterTableCmd, alter->cmds)->def;
	if (constraint != NULL && IsA(constraint, Constraint) &&
		constraint->contype == CONSTR_EXCLUSION)
		raft_path_use_expected(RangeVarGetRelid(alter->relation, NoLock, false),
							   constraint->conname);
	return planned;
}

static void
execute(Statement *statement, const RaftUtility *call)
{
	RaftUtility changed = *call;
	bool		is_snapshot = raft_is_worker && !raft_is_applier && !creating_extension;
	int			level = is_snapshot ? NewGUCNestLevel() : 0;

	pretend_concerned(call->planned->utilityStmt);
	if (is_snapshot)
		changed.planned = use_sources_settings(call);
	raft_utility_next(&changed);
	if (is_snapshot)
		AtEOXact_GUC(false, level);
	statement->created = InvalidOid;
}

/* With CONCURRENTLY others would see the pretense; these statements need none. */
static bool
may_concern_indexes(const Node *statement)
{
	const AlterTableCmd *command;

	if (IsA(statement, IndexStmt))
		return !((const IndexStmt *) statement)->concurrent;
	if (!IsA(statement, AlterTableStmt) || ((const AlterTableStmt *) statement)->cmds == NIL)
		return false;
	command = linitial(((const AlterTableStmt *) statement)->cmds);
	return command->subtype != AT_DetachPartition && command->subtype != AT_DetachPartitionFinalize;
}

void
raft_postpone_utility(const RaftUtility *call)
{
	Node	   *node = call->planned->utilityStmt;
	Statement	statement = {.context = CurrentMemoryContext};
	Statement  *outer = current;
	ListCell   *cell;

	if (IsA(node, RefreshMatViewStmt) && ((RefreshMatViewStmt *) node)->concurrent)
		raft_indexes_await(RangeVarGetRelid(((RefreshMatViewStmt *) node)->relation, NoLock, true));
	if (!may_concern_indexes(node) || !raft_replicates_database())
	{
		raft_utility_next(call);
		return;
	}
	PG_TRY();
	{
		current = &statement;
		execute(&statement, call);
	}
	PG_FINALLY();
	{
		current = outer;
	}
	PG_END_TRY();
	if (statement.indexes != NIL)
		CommandCounterIncrement();
	list_sort(statement.indexes, list_oid_cmp);
	list_deduplicate_oid(statement.indexes);
	foreach(cell, statement.indexes)
		settle(&statement, lfirst_oid(cell));
}
