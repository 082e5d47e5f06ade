/*-------------------------------------------------------------------------
 *
 * index_order.c
 *	  A replayed statement finds the indexes of a table in the leader's order.
 *
 * PostgreSQL goes through them by OID.  The first one that fits becomes that of a foreign key, or a
 * partition of its parent's, and the first copy gets the name without a number.  But REINDEX
 * CONCURRENTLY changes that order on one node.  So the leader sends its own, and where ours
 * differs, we change the list in the relation cache whenever PostgreSQL has rebuilt it.
 *
 * The same goes for statistics objects, whose copies LIKE names in that way.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/index_order.h"

#include "access/xact.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/objectaddress.h"
#include "catalog/partition.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_type.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/syscache.h"
#include "utils/varlena.h"

typedef struct Order
{
	Oid			table;			/* key */
	Oid			schema;
	List	   *names;			/* of its indexes: the statement may create them anew */
	List	   *statistics;		/* OIDs */
} Order;

/* Lives as long as the statement's results; NULL = every order is the leader's. */
static HTAB *orders = NULL;

/* --- the leader --- */

/* The tables that LIKE copies. */
static List *
add_sources(List *tables, const Node *node)
{
	const List *parts = NIL;
	ListCell   *cell;

	if (IsA(node, TableLikeClause))
		return lappend_oid(tables,
						   RangeVarGetRelid(((const TableLikeClause *) node)->relation, NoLock,
											true));
	if (IsA(node, CreateStmt) || IsA(node, CreateForeignTableStmt))
		parts = ((const CreateStmt *) node)->tableElts;
	else if (IsA(node, CreateSchemaStmt))
		parts = ((const CreateSchemaStmt *) node)->schemaElts;
	foreach(cell, parts)
		tables = add_sources(tables, lfirst(cell));
	return tables;
}

static List *
add_concerned(List *tables, const ObjectAddress *object)
{
	Oid			oid = object->objectId;

	if (object->classId == ConstraintRelationId)
		return lappend_oid(tables, GetSysCacheOid1(CONSTROID, Anum_pg_constraint_confrelid,
												   ObjectIdGetDatum(oid)));
	if (object->classId == InheritsRelationId && get_rel_relispartition(oid))
		return list_concat(lappend_oid(tables, get_partition_parent(oid, true)),
						   find_all_inheritors(oid, NoLock, NULL));
	if (object->classId == RelationRelationId && get_rel_relkind(oid) == RELKIND_PARTITIONED_INDEX)
		return list_concat(tables, find_inheritance_children(IndexGetRelation(oid, false), NoLock));
	return tables;
}

List *
raft_index_order_tables(const Node *statement, const List *objects)
{
	List	   *tables = add_sources(NIL, statement);
	ListCell   *cell;

	foreach(cell, objects)
		tables = add_concerned(tables, lfirst(cell));
	list_sort(tables, list_oid_cmp);
	list_deduplicate_oid(tables);
	return list_delete_oid(tables, InvalidOid);
}

/* --- replay --- */

/* What only this node has comes last.  Returns false if nothing had to change. */
static bool
arrange(List *cached, const List *own, const List *wanted)
{
	ListCell   *cell;

	wanted = list_difference_oid(wanted, list_difference_oid(wanted, own));
	wanted = list_concat_unique_oid(list_concat_unique_oid(NIL, wanted), own);
	foreach(cell, cached)
		lfirst_oid(cell) = list_nth_oid(wanted, foreach_current_index(cell));
	return !equal(wanted, own);
}

static bool
reorder(const Order *order)
{
	Relation	table = RelationIdGetRelation(order->table);
	List	   *indexes = NIL;
	List	   *own;
	ListCell   *cell;
	bool		differs;

	if (!RelationIsValid(table))
		return false;
	foreach(cell, order->names)
		indexes = lappend_oid(indexes, get_relname_relid(lfirst(cell), order->schema));
	own = RelationGetIndexList(table);
	differs = arrange(table->rd_indexvalid ? table->rd_indexlist : NIL, own, indexes);
	own = RelationGetStatExtList(table);
	differs |= arrange(table->rd_statvalid ? table->rd_statlist : NIL, own, order->statistics);
	RelationClose(table);
	return differs;
}

static void
table_changed(Datum arg, Oid table)
{
	HASH_SEQ_STATUS all;
	const Order *order;

	if (orders == NULL || !IsTransactionState())
		return;
	if (OidIsValid(table))
	{
		if ((order = hash_search(orders, &table, HASH_FIND, NULL)) != NULL)
			(void) reorder(order);
		return;
	}
	hash_seq_init(&all, orders);
	while ((order = hash_seq_search(&all)) != NULL)
		(void) reorder(order);
}

static void
forget(void *arg)
{
	orders = NULL;
}

static void
remember(const Order *order, MemoryContext context)
{
	static MemoryContextCallback callback = {.func = forget};
	static bool is_registered = false;

	if (!is_registered)
		CacheRegisterRelcacheCallback(table_changed, (Datum) 0);
	is_registered = true;
	if (orders == NULL)
	{
		HASHCTL		control = {.keysize = sizeof(Oid),.entrysize = sizeof(Order),.hcxt = context};

		orders = hash_create("raft_pg orders of indexes", 8, &control,
							 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
		MemoryContextRegisterResetCallback(context, &callback);
	}
	*(Order *) hash_search(orders, &order->table, HASH_ENTER, NULL) = *order;
}

static void
add_object(Order *order, const Const *name)
{
	if (name->consttype == NAMEOID && !name->constisnull)
		order->names = lappend(order->names, DatumGetName(name->constvalue));
	else if (name->consttype == TEXTOID && !name->constisnull)
	{
		List	   *parts = textToQualifiedNameList(DatumGetTextPP(name->constvalue));

		order->statistics = lappend_oid(order->statistics, get_statistics_object_oid(parts, true));
	}
}

/* A list may keep the leader's order afterwards: no statement depends on ours. */
void
raft_index_order_follow(void)
{
	ListCell   *cell;
	ListCell   *name;

	foreach(cell, raft_computed_results())
	{
		RaftResult *result = lfirst(cell);
		MemoryContext context;
		Order		order = {0};

		if (result->kind != RAFT_RESULT_INDEXES)
			continue;
		context = MemoryContextSwitchTo(GetMemoryChunkContext(result));
		order.schema = get_namespace_oid(result->schema, true);
		order.table = get_relname_relid(result->name, order.schema);
		foreach(name, result->values)
			add_object(&order, lfirst(name));
		if (OidIsValid(order.table) && reorder(&order))
			remember(&order, CurrentMemoryContext);
		MemoryContextSwitchTo(context);
	}
}
