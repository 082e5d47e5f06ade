/*-------------------------------------------------------------------------
 *
 * computed.c
 *	  What a statement has computed on the leader, for the nodes that replay it.
 *
 * We do not ask what kind of statement it is, but watch what PostgreSQL does: which columns it
 * adds, which tables get a parent, and for which ones it makes a new heap.  So it makes no
 * difference whether a table is reached by inheritance or by its type, or where a default is from.
 *
 * A segment is a list of results.  Each has its kind, the names of the schema, the table or
 * function, and the column, the number of values (4 bytes), and for each the name of its type,
 * whether it is null, and the value.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/computed.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/objectaddress.h"
#include "catalog/partition.h"
#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_statistic_ext.h"
#include "catalog/pg_type.h"
#include "libpq/pqformat.h"
#include "nodes/makefuncs.h"
#include "parser/parse_type.h"
#include "replication/ddl/index_order.h"
#include "replication/ddl/replay.h"
#include "replication/writeset/replicated.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/values.h"
#include "replication/writeset/writeset.h"
#include "server/catalog/named.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/syscache.h"

typedef struct TableName
{
	Oid			table;			/* key */
	char	   *schema;
	char	   *name;
} TableName;

/* --- watching --- */

/* The first name counts: a trigger can rename the table before it is rewritten. */
static const TableName *
name_of(RaftComputing *computing, Oid table)
{
	TableName  *entry;
	bool		found;

	if (computing->names == NULL)
	{
		HASHCTL		control = {.keysize = sizeof(Oid),.entrysize = sizeof(TableName)};

		control.hcxt = computing->context;
		computing->names = hash_create("raft_pg altered tables", 8, &control,
									   HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	}
	entry = hash_search(computing->names, &table, HASH_ENTER, &found);
	if (!found)
	{
		entry->schema = get_namespace_name(get_rel_namespace(table));
		entry->name = get_rel_name(table);
	}
	return entry;
}

/* Other nodes have its definition, if not its rows. */
static bool
is_shared_table(Oid relation)
{
	return get_rel_relkind(relation) == RELKIND_RELATION &&
		get_rel_persistence(relation) != RELPERSISTENCE_TEMP;
}

static void
note_column(RaftComputing *computing, ObjectAccessType access, Oid table, int number)
{
	ObjectAddress *column;

	if (!is_shared_table(table))
		return;
	(void) name_of(computing, table);
	if (access != OAT_POST_CREATE)
		return;
	column = palloc(sizeof(ObjectAddress));
	ObjectAddressSubSet(*column, RelationRelationId, table, number);
	computing->columns = lappend(computing->columns, column);
}

/* The catalog does not show the new relation yet, but the cache does. */
Oid
raft_rewritten_table(Oid created)
{
	Relation	relation = RelationIdGetRelation(created);
	Oid			table;

	if (!RelationIsValid(relation))
		return InvalidOid;
	table = relation->rd_rel->relrewrite;
	RelationClose(relation);
	return table;
}

void
raft_computed_note(RaftComputing *computing, ObjectAccessType access, Oid class_id, Oid object_id,
				   int sub_id)
{
	MemoryContext context;

	if (access != OAT_POST_CREATE && access != OAT_POST_ALTER)
		return;
	context = MemoryContextSwitchTo(computing->context);
	if (sub_id == 0 && (access == OAT_POST_CREATE || class_id == InheritsRelationId))
	{
		computing->choosers = lappend(computing->choosers, palloc(sizeof(ObjectAddress)));
		ObjectAddressSet(*(ObjectAddress *) llast(computing->choosers), class_id, object_id);
	}
	if (class_id == InheritsRelationId)
		computing->children = lappend_oid(computing->children, object_id);
	else if (class_id == RelationRelationId && IsA(computing->statement, AlterTableStmt))
	{
		if (sub_id > 0)
			note_column(computing, access, object_id, sub_id);
		else if (access == OAT_POST_CREATE && is_shared_table(raft_rewritten_table(object_id)))
			computing->rewritten = lappend_oid(computing->rewritten,
											   raft_rewritten_table(object_id));
	}
	MemoryContextSwitchTo(context);
}

/* --- encoding --- */

static void
encode_result(StringInfo out, const RaftResult *result)
{
	ListCell   *cell;

	if (out->data == NULL)
		initStringInfo(out);
	pq_sendbyte(out, result->kind);
	raft_ddl_put_string(out, result->schema);
	raft_ddl_put_string(out, result->name);
	raft_ddl_put_string(out, result->column);
	pq_sendint32(out, list_length(result->values));
	foreach(cell, result->values)
	{
		const Const *value = lfirst_node(Const, cell);

		raft_ddl_put_string(out, format_type_be_qualified(value->consttype));
		pq_sendbyte(out, value->constisnull);
		if (!value->constisnull)
			raft_value_put(out, value->consttype, value->constvalue);
	}
}

static void
put_result(RaftComputing *computing, RaftResultKind kind, Oid table, const char *column,
		   List *values)
{
	const TableName *name = name_of(computing, table);
	RaftResult	result = {kind, name->schema, name->name, column, values};

	encode_result(&computing->segment, &result);
}

/* PostgreSQL stores the default once, unless it is null or the table is rewritten. */
static void
put_default(RaftComputing *computing, const ObjectAddress *address)
{
	Relation	table = table_open(address->objectId, NoLock);
	TupleDesc	descriptor = RelationGetDescr(table);
	Form_pg_attribute column = TupleDescAttr(descriptor, address->objectSubId - 1);
	bool		is_null;
	Datum		value = getmissingattr(descriptor, column->attnum, &is_null);

	if (!is_null)
		put_result(computing, RAFT_RESULT_DEFAULT, address->objectId, NameStr(column->attname),
				   list_make1(makeConst(column->atttypid, -1, InvalidOid, column->attlen, value,
										false, column->attbyval)));
	table_close(table, NoLock);
}

/* NULL if the relation is no partition. */
static PartitionBoundSpec *
bounds_of(Oid relation)
{
	HeapTuple	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(relation));
	PartitionBoundSpec *bounds = NULL;
	Datum		stored;
	bool		is_null;

	if (!HeapTupleIsValid(tuple))
		return NULL;
	stored = SysCacheGetAttr(RELOID, tuple, Anum_pg_class_relpartbound, &is_null);
	if (!is_null)
		bounds = stringToNode(TextDatumGetCString(stored));
	ReleaseSysCache(tuple);
	return bounds;
}

static void
put_bounds(RaftComputing *computing, Oid table)
{
	PartitionBoundSpec *bounds = bounds_of(table);
	List	   *values;
	ListCell   *cell;

	if (bounds == NULL)
		return;
	values = bounds->listdatums;
	foreach(cell, list_concat(bounds->lowerdatums, bounds->upperdatums))
	{
		const PartitionRangeDatum *limit = lfirst_node(PartitionRangeDatum, cell);

		if (limit->kind == PARTITION_RANGE_DATUM_VALUE)
			values = lappend(values, limit->value);
	}
	put_result(computing, RAFT_RESULT_BOUNDS, table, "", values);
}

/* The statement may have locked only the table's parent, and needs no more. */
static void
put_indexes(RaftComputing *computing, Oid oid)
{
	Relation	table = RelationIdGetRelation(oid);
	List	   *names = NIL;
	ListCell   *cell;

	if (!RelationIsValid(table))
		return;
	foreach(cell, RelationUsesLocalBuffers(table) ? NIL : RelationGetIndexList(table))
	{
		const char *name = get_rel_name(lfirst_oid(cell));

		if (name != NULL)
			names = lappend(names, makeConst(NAMEOID, -1, InvalidOid, NAMEDATALEN,
											 DirectFunctionCall1(namein, CStringGetDatum(name)),
											 false, false));
	}
	foreach(cell, RelationUsesLocalBuffers(table) ? NIL : RelationGetStatExtList(table))
	{
		ObjectAddress object = {StatisticExtRelationId, lfirst_oid(cell), 0};
		const char *name = getObjectIdentity(&object, true);

		if (name != NULL)
			names = lappend(names, makeConst(TEXTOID, -1, InvalidOid, -1, CStringGetTextDatum(name),
											 false, false));
	}
	RelationClose(table);
	if (list_length(names) > 1)
		put_result(computing, RAFT_RESULT_INDEXES, oid, "", names);
}

static bool
belongs_to_commands(Oid table)
{
	List	   *parents = get_rel_relispartition(table) ? get_partition_ancestors(table) : NIL;
	ListCell   *cell;

	foreach(cell, lcons_oid(table, parents))
	{
		if (raft_named_contains(get_namespace_name(get_rel_namespace(lfirst_oid(cell))),
								get_rel_name(lfirst_oid(cell))))
			return true;
	}
	return false;
}

static bool
has_using(const AlterTableCmd *command)
{
	return command->subtype == AT_AlterColumnType &&
		((ColumnDef *) command->def)->raw_default != NULL;
}

static bool
sets_logged(const AlterTableCmd *command)
{
	return command->subtype == AT_SetLogged;
}

static bool
any_subcommand(const RaftComputing *computing, bool (*test) (const AlterTableCmd *command))
{
	ListCell   *cell;

	foreach(cell, castNode(AlterTableStmt, computing->statement)->cmds)
	{
		if (test(lfirst_node(AlterTableCmd, cell)))
			return true;
	}
	return false;
}

/*
 * A command can precede us in the log although it has yet to write the table here, so our rows must
 * not replace those of a table of commands.  Each node can cast its own, but no more than that.
 */
static void
check_table_of_commands(const RaftComputing *computing, Oid table)
{
	if (computing->has_added || any_subcommand(computing, has_using))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("only commands can write table \"%s\"", get_rel_name(table)),
				 errdetail("This statement computes new values for its rows."),
				 errhint("Execute it in a command, or take the table from the commands with raft_remove_table() meanwhile.")));
}

/* A table that has just become logged gets its triggers later, and is sent then. */
static void
put_rows(RaftComputing *computing, Oid table)
{
	if (belongs_to_commands(table))
	{
		check_table_of_commands(computing, table);
		return;
	}
	put_result(computing, RAFT_RESULT_ROWS, table, "", NIL);
	if (raft_is_replicated(table) &&
		(raft_is_captured(table) || !any_subcommand(computing, sets_logged)))
		raft_writeset_replace(table);
}

void
raft_computed_collect(RaftComputing *computing)
{
	MemoryContext context;
	ListCell   *cell;

	if (computing->columns == NIL && computing->choosers == NIL)
		return;
	context = MemoryContextSwitchTo(computing->context);
	CommandCounterIncrement();
	computing->has_added |= computing->columns != NIL;
	foreach(cell, computing->columns)
		put_default(computing, lfirst(cell));
	foreach(cell, computing->children)
		put_bounds(computing, lfirst_oid(cell));
	foreach(cell, computing->rewritten)
		put_rows(computing, lfirst_oid(cell));
	foreach(cell, raft_index_order_tables(computing->statement, computing->choosers))
		put_indexes(computing, lfirst_oid(cell));
	computing->columns = computing->children = computing->choosers = computing->rewritten = NIL;
	MemoryContextSwitchTo(context);
}

void
raft_computed_send(RaftComputing *computing, int step)
{
	ListCell   *cell;

	foreach(cell, computing->calls)
		encode_result(&computing->segment, lfirst(cell));
	if (computing->segment.len > 0)
		raft_step_prepend(step, RAFT_SEGMENT_COMPUTED, computing->segment.data,
						  computing->segment.len);
	computing->segment.len = 0;
}

/* --- decoding --- */

static struct
{
	MemoryContext context;		/* below that of the transaction; NULL = there are none */
	List	   *results;
}			received;

static void
reset_received(void *arg)
{
	received.context = NULL;
	received.results = NIL;
}

static Const *
get_value(StringInfo in)
{
	Oid			type;
	int32		modifier;
	Const	   *value;

	parseTypeString(pq_getmsgrawstring(in), &type, &modifier, 0);
	value = makeNullConst(type, -1, get_typcollation(type));
	value->constisnull = pq_getmsgbyte(in) != 0;
	if (!value->constisnull)
		value->constvalue = raft_value_get(in, type);
	return value;
}

static RaftResult *
get_result(StringInfo in)
{
	RaftResult *result = palloc0(sizeof(RaftResult));

	result->kind = (RaftResultKind) pq_getmsgbyte(in);
	result->schema = pq_getmsgrawstring(in);
	result->name = pq_getmsgrawstring(in);
	result->column = pq_getmsgrawstring(in);
	for (uint32 n = pq_getmsgint(in, 4); n > 0; n--)
		result->values = lappend(result->values, get_value(in));
	return result;
}

void
raft_computed_receive(const char *data, Size size)
{
	MemoryContextCallback *callback;
	MemoryContext context;
	StringInfoData in;

	raft_computed_forget();
	received.context = AllocSetContextCreate(CurTransactionContext, "raft_pg computed",
											 ALLOCSET_SMALL_SIZES);
	context = MemoryContextSwitchTo(received.context);
	callback = palloc0(sizeof(MemoryContextCallback));
	callback->func = reset_received;
	MemoryContextRegisterResetCallback(received.context, callback);
	initStringInfo(&in);
	appendBinaryStringInfo(&in, data, (int) size);
	while (in.cursor < in.len)
		received.results = lappend(received.results, get_result(&in));
	MemoryContextSwitchTo(context);
}

List *
raft_computed_results(void)
{
	return received.results;
}

void
raft_computed_forget(void)
{
	if (received.context != NULL)
		MemoryContextDelete(received.context);
}
