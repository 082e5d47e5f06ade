/*-------------------------------------------------------------------------
 *
 * replaced.c
 *	  Drops what a snapshot replaces, while other sessions can still read it.
 *
 * Until the commit, a DROP only marks rows of the catalogs as deleted: other sessions still see the
 * object, and its file is still there.  Nothing but DROP's lock keeps them from reading it.  So we
 * drop first, which frees every name and leaves an empty database for the source's definitions, and
 * weaken the locks until the end.  storage.c does the same with the rows of a table that stays.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/transam.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/pg_class.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/snapshot/contents.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/many_locks.h"
#include "replication/snapshot/replaced.h"
#include "replication/snapshot/system_objects.h"
#include "server/catalog/node.h"
#include "storage/lmgr.h"
#include "util/privileges.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/resowner.h"

/* The relations whose locks we have weakened. */
static List *weakened = NIL;

/* --- what it is --- */

#define ALL_OIDS(catalog)	" UNION ALL SELECT oid FROM " catalog
#define ALL_OF(catalog)	" UNION ALL SELECT tableoid, oid FROM " catalog

/*
 * What pg_dump writes, except raft_pg itself and large objects.  Parts go with their whole, and
 * members with their extension.  Schema public stays, since it has a well-known OID.
 */
#define ALL_OBJECTS \
	"WITH schemas AS (SELECT tableoid, oid, nspname FROM pg_namespace" \
	"  WHERE NOT" RAFT_IS_TRANSIENT_SCHEMA " AND NOT" RAFT_IS_FIXED_SCHEMA("oid") ")," \
	" objects(class, id) AS (SELECT classid, objid FROM pg_depend" \
	"  WHERE (refclassid, refobjid) IN (SELECT tableoid, oid FROM schemas)" \
	ALL_OF("pg_extension WHERE extname <> '" RAFT_EXTENSION "'") \
	ALL_OF("pg_am") ALL_OF("pg_cast") ALL_OF("pg_default_acl") ALL_OF("pg_event_trigger") \
	ALL_OF("pg_foreign_data_wrapper") ALL_OF("pg_foreign_server") ALL_OF("pg_language") \
	ALL_OF("pg_publication") ALL_OF("pg_transform") \
	"  UNION ALL " RAFT_ADDED_TO_SYSTEM_SCHEMAS " UNION ALL " RAFT_ADDED_TO_SYSTEM_FAMILIES ")" \
	" SELECT * FROM (SELECT * FROM objects WHERE id >= " CppAsString2(FirstNormalObjectId) \
	"  UNION SELECT tableoid, oid FROM schemas WHERE nspname <> 'public') o" \
	" WHERE NOT EXISTS (SELECT FROM pg_depend WHERE classid = class AND objid = id" \
	"  AND objsubid = 0 AND deptype IN ('e', 'i') AND (refclassid, refobjid) <> (class, id)" \
	"  AND refobjid >= " RAFT_FIRST_USER_OID ")" \
	" ORDER BY id"

/* What is from initdb stays: plpgsql without what was added to it, and members without extension. */
#define RELEASE_ADDED_MEMBERS \
	"DELETE FROM pg_depend WHERE deptype = 'e' AND (classid = 'pg_namespace'::regclass" \
	"  AND refobjid < " RAFT_FIRST_USER_OID \
	" OR (objid < " RAFT_FIRST_USER_OID ") <> (refobjid < " RAFT_FIRST_USER_OID "))"

/* PostgreSQL's text search configurations stay, too.  corrections.c completes them again. */
#define RELEASE_DICTIONARIES \
	"WITH uses AS (DELETE FROM pg_depend WHERE classid = 'pg_ts_config'::regclass" \
	"  AND refclassid = 'pg_ts_dict'::regclass AND objid < " RAFT_FIRST_USER_OID \
	"  AND refobjid >= " RAFT_FIRST_USER_OID " RETURNING objid, refobjid)" \
	" DELETE FROM pg_ts_config_map WHERE (mapcfg, mapdict) IN (TABLE uses)"

static Oid
oid_in(uint64 row, int column)
{
	bool		null;

	return DatumGetObjectId(SPI_getbinval(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, column,
										  &null));
}

/* Runs a query with the active MVCC snapshot, which still shows what we have dropped. */
static void
query(const char *text)
{
	MemoryContext context = CurrentMemoryContext;

	SPI_connect();
	if (SPI_execute(text, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not execute \"%s\"", text);
	MemoryContextSwitchTo(context);
}

static void
add(ObjectAddresses *objects, Oid class_id, Oid object_id)
{
	ObjectAddress object = {class_id, object_id, 0};

	add_exact_object_address(&object, objects);
}

static void
drop_all(void)
{
	ObjectAddresses *objects = new_object_addresses();

	query(ALL_OBJECTS);
	for (uint64 row = 0; row < SPI_processed; row++)
		add(objects, oid_in(row, 1), oid_in(row, 2));
	SPI_finish();
	performMultipleDeletions(objects, DROP_CASCADE, PERFORM_DELETION_QUIETLY);
}

/* Each may take two locks: one for itself, and one for its type. */
#define COUNT_OBJECTS \
	"SELECT (2 * count(*))::oid FROM (SELECT oid FROM pg_class" \
	ALL_OIDS("pg_proc") ALL_OIDS("pg_type WHERE typrelid = 0") ALL_OIDS("pg_constraint") \
	ALL_OIDS("pg_trigger") ") o WHERE oid >= " CppAsString2(FirstNormalObjectId)

static bool
are_too_many(void)
{
	uint32		locks;

	query(COUNT_OBJECTS);
	locks = oid_in(0, 1);
	SPI_finish();
	return !raft_locks_fit(locks);
}

static bool
is_plain_table(const ObjectAddress *object)
{
	return object->classId == RelationRelationId &&
		get_rel_relkind(object->objectId) == RELKIND_RELATION;
}

static void
drop_if_there(const ObjectAddress *object)
{
	if (getObjectDescription(object, true) == NULL)	/* the only test for objects of any class */
		return;
	raft_restrict_functions(true);
	performDeletion(object, DROP_CASCADE, PERFORM_DELETION_QUIETLY);
	raft_restrict_functions(false);
	raft_locks_shed();
	CHECK_FOR_INTERRUPTS();
}

/* Tables go first, and the newest object first, so that no drop takes many others along. */
static void
drop_one_by_one(void)
{
	MemoryContext context =
		AllocSetContextCreate(CurrentMemoryContext, "raft_pg drop", ALLOCSET_DEFAULT_SIZES);

	raft_locks_give_up();
	query(ALL_OBJECTS);
	MemoryContextSwitchTo(context);
	for (int pass = 0; pass < 2; pass++)
	{
		for (uint64 row = SPI_processed; row-- > 0;)
		{
			ObjectAddress object = {oid_in(row, 1), oid_in(row, 2), 0};

			if (pass > 0 || is_plain_table(&object))
				drop_if_there(&object);
			MemoryContextReset(context);
		}
	}
	SPI_finish();
	MemoryContextDelete(context);
}

static void
explain_dependents(void *arg)
{
	errcontext("replacing objects that the source defines differently");
	errhint("Drop what depends on it, and create it again afterwards.");
}

static void
drop_tables(List *items)
{
	ErrorContextCallback callback = {error_context_stack, explain_dependents, NULL};
	ObjectAddresses *objects = new_object_addresses();
	ListCell   *cell;

	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);

		if (OidIsValid(item->replaced))
			add(objects, RelationRelationId, item->replaced);
	}
	error_context_stack = &callback;
	performMultipleDeletions(objects, DROP_RESTRICT, 0);
	error_context_stack = callback.previous;
}

/* --- its locks --- */

/* In the order in which a reader locks them.  The view pg_locks may use what we have dropped. */
#define LOCKED_RELATIONS \
	"SELECT c.oid FROM pg_lock_status() l JOIN pg_class c ON c.oid = l.relation" \
	" WHERE l.pid = pg_backend_pid() AND l.locktype = 'relation'" \
	"  AND l.mode = 'AccessExclusiveLock' ORDER BY c.relkind IN ('i', 'I', 't'), c.oid"

static void
lock_weakened(LOCKMODE mode)
{
	ListCell   *cell;

	foreach(cell, weakened)
		LockRelationOid(lfirst_oid(cell), mode);
}

/* A resource owner of its own collects the locks of the drop, so that we can release them. */
static void
drop_and_weaken(List *items)
{
	ResourceOwner transaction = CurrentResourceOwner;
	ResourceOwner drop = ResourceOwnerCreate(transaction, "raft_pg replaced objects");

	CurrentResourceOwner = drop;
	raft_restrict_functions(true);
	if (raft_replicates_database())
		drop_all();
	else
		drop_tables(items);
	raft_restrict_functions(false);
	CurrentResourceOwner = transaction;
	CommandCounterIncrement();

	query(LOCKED_RELATIONS);
	for (uint64 row = 0; row < SPI_processed; row++)
		weakened = lappend_oid(weakened, oid_in(row, 1));
	SPI_finish();
	lock_weakened(ExclusiveLock);	/* against writers and VACUUM */
	ResourceOwnerRelease(drop, RESOURCE_RELEASE_BEFORE_LOCKS, false, false);
	ResourceOwnerRelease(drop, RESOURCE_RELEASE_LOCKS, false, false);
	ResourceOwnerRelease(drop, RESOURCE_RELEASE_AFTER_LOCKS, false, false);
	ResourceOwnerDelete(drop);
}

void
raft_replaced_drop(List *items)
{
	if (raft_replicates_database())
		raft_definitions_execute(list_make2(RELEASE_ADDED_MEMBERS, RELEASE_DICTIONARIES));
	if (raft_replicates_database() && are_too_many())
		drop_one_by_one();
	else
		drop_and_weaken(items);
}

void
raft_replaced_lock(void)
{
	lock_weakened(AccessExclusiveLock);
}
