/*-------------------------------------------------------------------------
 *
 * definer.c
 *	  Changes definitions as some extensions do, without any statement that raft_pg could see.
 *
 * It stands in for pg_ivm and TimescaleDB, which create tables in C and in a utility hook and keep
 * caches of their own, and for pg_repack and pg_squeeze, which swap the files of two tables.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/indexing.h"
#include "catalog/pg_type.h"
#include "commands/tablecmds.h"
#include "executor/tuptable.h"
#include "fmgr.h"
#include "nodes/makefuncs.h"
#include "storage/lmgr.h"
#include "tcop/utility.h"
#include "utils/inval.h"
#include "utils/rel.h"
#include "utils/syscache.h"

PG_MODULE_MAGIC;

PG_FUNCTION_INFO_V1(define_table);
PG_FUNCTION_INFO_V1(swap_files);
PG_FUNCTION_INFO_V1(invalidate);
PG_FUNCTION_INFO_V1(was_invalidated);
PGDLLEXPORT void _PG_init(void);

static ProcessUtility_hook_type next_utility;
static Oid	watched = InvalidOid;
static bool is_invalidated = false;

/* Creates a table with the column "n integer", and a row with 1, without the executor. */
static void
create_table(char *name)
{
	CreateStmt *statement = makeNode(CreateStmt);
	ObjectAddress address;
	Relation	table;
	TupleTableSlot *row;

	statement->relation = makeRangeVar("public", name, -1);
	statement->tableElts = list_make1(makeColumnDef("n", INT4OID, -1, InvalidOid));
	address = DefineRelation(statement, RELKIND_RELATION, InvalidOid, NULL, NULL);
	CommandCounterIncrement();

	table = table_open(address.objectId, RowExclusiveLock);
	row = table_slot_create(table, NULL);
	row->tts_values[0] = Int32GetDatum(1);
	row->tts_isnull[0] = false;
	simple_table_tuple_insert(table, ExecStoreVirtualTuple(row));
	ExecDropSingleTupleTableSlot(row);
	table_close(table, NoLock);
}

/* Creates such a table.  The argument is its name. */
Datum
define_table(PG_FUNCTION_ARGS)
{
	create_table(NameStr(*PG_GETARG_NAME(0)));
	PG_RETURN_VOID();
}

/* Takes "LOAD '+name'" for an order to create such a table, and hides it from earlier hooks. */
static void
utility(PlannedStmt *planned, const char *text, bool is_read_only, ProcessUtilityContext context,
		ParamListInfo parameters, QueryEnvironment *environment, DestReceiver *receiver,
		QueryCompletion *completion)
{
	LoadStmt   *load = (LoadStmt *) planned->utilityStmt;

	if (IsA(load, LoadStmt) && load->filename[0] == '+')
		create_table(load->filename + 1);
	else
		next_utility(planned, text, is_read_only, context, parameters, environment, receiver,
					 completion);
}

/* Gives a relation the file and the TOAST table that are in the other row of pg_class. */
static void
take_file(Relation catalog, HeapTuple row, HeapTuple other)
{
	HeapTuple	copy = heap_copytuple(row);
	Form_pg_class to = (Form_pg_class) GETSTRUCT(copy);
	Form_pg_class from = (Form_pg_class) GETSTRUCT(other);

	to->relfilenode = from->relfilenode;
	to->reltoastrelid = from->reltoastrelid;
	to->relfrozenxid = from->relfrozenxid;
	to->relminmxid = from->relminmxid;
	CatalogTupleUpdate(catalog, &copy->t_self, copy);
	if (OidIsValid(from->reltoastrelid))
		changeDependencyFor(RelationRelationId, from->reltoastrelid, RelationRelationId, from->oid,
							to->oid);
}

/* Swaps the files of two tables, or of two indexes. */
Datum
swap_files(PG_FUNCTION_ARGS)
{
	Relation	catalog = table_open(RelationRelationId, RowExclusiveLock);
	HeapTuple	rows[2];

	for (int i = 0; i < 2; i++)
	{
		LockRelationOid(PG_GETARG_OID(i), AccessExclusiveLock);
		rows[i] = SearchSysCacheCopy1(RELOID, PG_GETARG_DATUM(i));
	}
	take_file(catalog, rows[0], rows[1]);
	take_file(catalog, rows[1], rows[0]);
	table_close(catalog, RowExclusiveLock);
	CommandCounterIncrement();
	PG_RETURN_VOID();
}

/* Tells all sessions, at the commit, that what they have cached about a table is out of date. */
Datum
invalidate(PG_FUNCTION_ARGS)
{
	CacheInvalidateRelcacheByRelid(PG_GETARG_OID(0));
	PG_RETURN_VOID();
}

/* The relcache callback. */
static void
note_invalidation(Datum argument, Oid relation)
{
	is_invalidated |= relation == watched;
}

/* Returns whether this session has been told so since its last call for that table. */
Datum
was_invalidated(PG_FUNCTION_ARGS)
{
	bool		result = is_invalidated && watched == PG_GETARG_OID(0);

	watched = PG_GETARG_OID(0);
	is_invalidated = false;
	PG_RETURN_BOOL(result);
}

/* A session loads this library after raft_pg, so our hook runs first. */
void
_PG_init(void)
{
	next_utility = ProcessUtility_hook != NULL ? ProcessUtility_hook : standard_ProcessUtility;
	ProcessUtility_hook = utility;
	CacheRegisterRelcacheCallback(note_invalidation, (Datum) 0);
}
