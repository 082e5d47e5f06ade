/*-------------------------------------------------------------------------
 *
 * functions.c
 *	  Lets definitions use the functions that PostgreSQL has once accepted in them.
 *
 * The functions of an index, a generated column or a partition key must be immutable, but only when
 * that is created.  One may have been replaced since.  And to find out, PostgreSQL reads the bodies
 * of SQL functions, whose names may need a search path that no catalog records.  The source has
 * made this decision, so we do not let it be made again.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/functions.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/indexing.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/system_objects.h"
#include "util/privileges.h"
#include "utils/catcache.h"
#include "utils/regproc.h"
#include "utils/syscache.h"

/*
 * PostgreSQL may call such a function with constants, and checks the privileges of the worker for
 * that.  So it must be one that anybody may call, if it is a superuser's.
 */
#define NO_LONGER_IMMUTABLE \
	"SELECT DISTINCT p.oid::regprocedure FROM pg_depend" \
	"  LEFT JOIN pg_operator o ON (o.tableoid, o.oid) = (refclassid, refobjid)" \
	"  JOIN pg_proc p ON p.oid = CASE refclassid WHEN 'pg_proc'::regclass THEN refobjid" \
	"   ELSE oprcode END JOIN pg_roles r ON r.oid = proowner" \
	" WHERE provolatile <> 'i' AND p.oid >= " RAFT_FIRST_USER_OID \
	"  AND pronamespace NOT IN " RAFT_LOCAL_SCHEMAS \
	"  AND (NOT rolsuper OR has_function_privilege('public', p.oid, 'EXECUTE'))" \
	"  AND (classid = 'pg_class'::regclass OR (classid, objid) IN (SELECT d.tableoid, d.oid" \
	"   FROM pg_attrdef d JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)" \
	"   WHERE attgenerated <> ''))"

/* Their signatures; NULL = this process creates no database. */
static PGresult *changed = NULL;

void
raft_functions_read(void)
{
	changed = raft_remote_query(NO_LONGER_IMMUTABLE);
}

/* corrections.c undoes this. */
static void
make_immutable(HeapTuple tuple)
{
	Relation	catalog = table_open(ProcedureRelationId, RowExclusiveLock);

	raft_distrust_function(((Form_pg_proc) GETSTRUCT(tuple))->oid);
	((Form_pg_proc) GETSTRUCT(tuple))->provolatile = PROVOLATILE_IMMUTABLE;
	CatalogTupleUpdate(catalog, &tuple->t_self, tuple);
	table_close(catalog, RowExclusiveLock);
}

void
raft_functions_created(const CreateFunctionStmt *statement)
{
	CatCList   *namesakes;

	if (changed == NULL || PQntuples(changed) == 0)
		return;
	CommandCounterIncrement();
	namesakes = SearchSysCacheList1(PROCNAMEARGSNSP,
									CStringGetDatum(strVal(llast(statement->funcname))));
	for (int i = 0; i < namesakes->n_members; i++)
	{
		HeapTuple	tuple = &namesakes->members[i]->tuple;
		const FormData_pg_proc *function = (Form_pg_proc) GETSTRUCT(tuple);

		if (function->provolatile != PROVOLATILE_IMMUTABLE &&
			raft_remote_contains(changed, format_procedure(function->oid)))
			make_immutable(heap_copytuple(tuple));
	}
	ReleaseSysCacheList(namesakes);
}

/*
 * A function that needs the hook is not inlined.  That holds for the whole process, because
 * PostgreSQL caches the inlined expressions of indexes, and compares those of partitions.
 */
bool
raft_functions_needs_fmgr_hook(Oid function)
{
	HeapTuple	tuple;
	const FormData_pg_proc *form;
	bool		has_names;

	if (changed == NULL || function < FirstNormalObjectId)
		return false;
	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	if (!HeapTupleIsValid(tuple))
		return false;
	form = (Form_pg_proc) GETSTRUCT(tuple);
	has_names = form->prolang == SQLlanguageId && form->provolatile == PROVOLATILE_IMMUTABLE &&
		heap_attisnull(tuple, Anum_pg_proc_prosqlbody, NULL);
	ReleaseSysCache(tuple);
	return has_names;
}
