/*-------------------------------------------------------------------------
 *
 * database_facts.c
 *	  Collects the facts that raft_check() needs about one database; see facts.c.
 *
 * For each database but the session's, this runs in a new process, in which even planning a query takes
 * milliseconds.  So we read the catalogs directly, and execute a query only if there is something for it to
 * look at.  If there is nothing, inspections.c spares later checks that process.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/relation.h"
#include "access/tableam.h"
#include "access/transam.h"
#include "catalog/dependency.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_database.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_proc.h"
#include "commands/extension.h"
#include "common/string.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "replication/ddl/libraries.h"
#include "replication/slot.h"
#include "server/tables/table.h"
#include "status/findings.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "util/result.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/*
 * The names that raft_inspection_store() keeps for the next check begin with a character that says whether they
 * name an extension or a library.
 */
#define EXTENSION_PREFIX	'e'
#define LIBRARY_PREFIX		'l'

#define COLLATION_FACTS \
	"SELECT kind, c.oid::regcollation::text, value" \
	" FROM pg_collation c, pg_collation_actual_version(c.oid) actual, LATERAL (VALUES" \
	"     ('collation', actual)," \
	"     ('changed collation', nullif(collversion, actual) || ' to ' || actual)) v(kind, value)" \
	" WHERE collprovider <> 'd' AND value IS NOT NULL" \
	"     AND EXISTS (SELECT FROM pg_depend WHERE refclassid = c.tableoid AND refobjid = c.oid)"

/* The column "failover" exists since PostgreSQL 17. */
#define SLOT_FACTS \
	"SELECT 'logical slot', slot_name::text, '' FROM pg_replication_slots" \
	" WHERE NOT temporary AND database = current_database()" \
	"     AND plugin <> 'raft_pg' AND slot_name NOT IN (SELECT name FROM raft.failover_slots)" \
	" UNION ALL SELECT 'unsynchronized slot', slot_name, '' FROM pg_replication_slots s" \
	" WHERE database = current_database() AND to_jsonb(s) @> '{\"failover\": true}'"

#define SUBSCRIPTION_FACTS \
	"SELECT 'stalled subscription', subname, CASE relid WHEN 0 THEN 'A transaction of its publisher'" \
	"     ELSE format('The first copy of table %s', relid::regclass) END" \
	" FROM pg_subscription s, LATERAL (" \
	"     SELECT 0::oid UNION ALL SELECT srrelid FROM pg_subscription_rel WHERE srsubid = s.oid) r(relid)" \
	" WHERE raft.is_too_large(s.oid, relid)"

/* Queries for facts, each with the table of ours without whose rows it finds nothing. */
static const struct
{
	const RaftTable *table;
	const char *query;
}			table_facts[] = {

	/* An ordinary commit that spans groups also has a row in this table, but only for a moment. */
	{
		&raft_cross_group_table,
		"SELECT 'change in doubt', request_id::text,"
		"     format('It changes %s, and only database \"%s\" knows whether it has committed.', objects, database)"
		" FROM raft.cross_group_changes"
		" WHERE is_abandoned OR prepared NOT BETWEEN now() - interval '2 s' AND now() + interval '2 s'"
	},
	{
		&raft_in_doubt_table,
		"SELECT 'prepared transaction', gid,"
		"     format('It has been undecided for %s seconds.', round(extract(epoch FROM now() - prepared)))"
		" FROM raft.in_doubt WHERE part = 0 AND prepared < now() - interval '1 min'"
	},
	{
		&raft_indexes_table,
		"SELECT 'unbuilt index', index::text, coalesce('Its build has failed: ' || error, 'It is being built.')"
		" FROM raft.indexes JOIN pg_index ON indexrelid = index WHERE NOT indisvalid AND raft.is_valid(index)"
	},
	{
		&raft_maintenance_table,
		"SELECT CASE WHEN max(error) IS NULL THEN 'pending reindex' ELSE 'bad index' END,"
		"     object::regclass::text, coalesce(max(error), 'It is being rebuilt.')"
		" FROM raft.maintenance WHERE task = 'reindex' AND raft.is_valid(object) GROUP BY object"
	},
	{
		&raft_failover_slots_table,
		"SELECT CASE WHEN is_lost THEN 'lost slot' ELSE 'unserved slot' END, slot_name, reason"
		" FROM raft.unserved_slots()"
	}
};

/*
 * Returns true if the table has a row, or if it is locked so that we cannot look.  This is for
 * monitoring, which must neither wait for a user's lock nor keep one.
 */
static bool
may_have_rows(Oid table)
{
	Relation	relation;
	bool		found = false;

	if (!ConditionalLockRelationOid(table, AccessShareLock))
		return true;
	relation = try_relation_open(table, NoLock);
	if (relation != NULL && relation->rd_rel->relkind == RELKIND_RELATION)
	{
		Snapshot	snapshot = RegisterSnapshot(GetLatestSnapshot());
		TupleTableSlot *slot = table_slot_create(relation, NULL);
		TableScanDesc scan = raft_beginscan(relation, snapshot);

		found = table_scan_getnextslot(scan, ForwardScanDirection, slot);
		ExecDropSingleTupleTableSlot(slot);
		table_endscan(scan);
		UnregisterSnapshot(snapshot);
	}
	if (relation != NULL)
		relation_close(relation, NoLock);
	UnlockRelationOid(table, AccessShareLock);
	return found;
}

bool
raft_table_has_facts(const RaftTable *table)
{
	for (int i = 0; i < (int) lengthof(table_facts); i++)
	{
		if (table_facts[i].table == table)
			return true;
	}
	return false;
}

/*
 * On the leader, adds a fact for each unlogged table that has rows.  Returns true if there is any unlogged table.
 */
static bool
add_unlogged_tables(RaftAnswer *facts, const char *database, bool leads)
{
	bool		has_any = false;
	ScanKeyData key;

	ScanKeyInit(&key, Anum_pg_class_relpersistence, BTEqualStrategyNumber, F_CHAREQ,
				CharGetDatum(RELPERSISTENCE_UNLOGGED));
	foreach_tuple(tuple, raft_catalog_scan(RelationRelationId, InvalidOid, &key, 1, NULL))
	{
		Form_pg_class table = RAFT_FORM(pg_class, tuple);

		has_any |= table->relkind == RELKIND_RELATION;
		if (table->relkind == RELKIND_RELATION && leads && may_have_rows(table->oid))
			RAFT_ANSWER_ADD(facts, database, "unlogged rows",
							DatumGetCString(DirectFunctionCall1(regclassout, ObjectIdGetDatum(table->oid))), "");
	}
	return has_any;
}

/*
 * Adds a fact for each extension, and one for each library that a function needs and this server does not have.
 * Returns the names of all extensions and libraries, each after its prefix.
 */
static List *
add_extensions(RaftAnswer *facts, const char *database)
{
	List	   *names = NIL;
	List	   *libraries = NIL;
	ScanKeyData key;

	foreach_tuple(tuple, raft_catalog_all(ExtensionRelationId, NULL))
	{
		const char *name = NameStr(RAFT_FORM(pg_extension, tuple)->extname);

		RAFT_ANSWER_ADD(facts, database, "extension", name, "");
		names = lappend(names, psprintf("%c%s", EXTENSION_PREFIX, name));
	}

	ScanKeyInit(&key, Anum_pg_proc_oid, BTGreaterEqualStrategyNumber, F_OIDGE, ObjectIdGetDatum(FirstNormalObjectId));
	foreach_tuple(tuple, raft_catalog_scan(ProcedureRelationId, ProcedureOidIndexId, &key, 1, NULL))
	{
		Form_pg_proc function = RAFT_FORM(pg_proc, tuple);
		bool		isnull;
		Datum		probin = SysCacheGetAttr(PROCOID, tuple, Anum_pg_proc_probin, &isnull);
		String	   *library = isnull ? NULL : makeString(TextDatumGetCString(probin));
		Oid			extension;

		if (library == NULL || list_member(libraries, library))
			continue;
		libraries = lappend(libraries, library);
		names = lappend(names, psprintf("%c%s", LIBRARY_PREFIX, strVal(library)));
		if (raft_has_library(strVal(library)))
			continue;
		extension = getExtensionOfObject(ProcedureRelationId, function->oid);
		RAFT_ANSWER_ADD(facts, database, "extension files",
						OidIsValid(extension) ? get_extension_name(extension) : NameStr(function->proname),
						strVal(library));
	}
	return names;
}

/* Returns a locale's name in a form that ignores the spelling of its encoding, as in en_US.UTF-8 and en_US.utf8. */
static char *
normalize_locale(Datum name)
{
	StringInfo	result = makeStringInfo();

	for (const char *c = TextDatumGetCString(name); *c != '\0'; c++)
	{
		if (*c != '-')
			appendStringInfoChar(result, (char) pg_ascii_tolower((unsigned char) *c));
	}
	return result->data;
}

/* Returns the version that the library has for a database's default collation, or NULL if it has none. */
static char *
actual_collation_version(Oid database)
{
	return raft_call_for_text(pg_database_collation_actual_version, ObjectIdGetDatum(database));
}

/* Adds the facts about the locale of the database with this row of pg_database. */
static void
add_locale(RaftAnswer *facts, HeapTuple row)
{
	const char *database = NameStr(RAFT_FORM(pg_database, row)->datname);
	char	   *collate = normalize_locale(raft_catalog_value(DatabaseRelationId, row, Anum_pg_database_datcollate));
	char	   *ctype = normalize_locale(raft_catalog_value(DatabaseRelationId, row, Anum_pg_database_datctype));
	Datum		recorded = raft_catalog_value(DatabaseRelationId, row, Anum_pg_database_datcollversion);
	char	   *actual = actual_collation_version(RAFT_FORM(pg_database, row)->oid);

	RAFT_ANSWER_ADD(facts, database, "setting", "locale", psprintf("%s/%s", collate, ctype));
	if (actual != NULL)
		RAFT_ANSWER_ADD(facts, database, "collation", "default", actual);
	if (actual != NULL && recorded != (Datum) 0 && strcmp(TextDatumGetCString(recorded), actual) != 0)
		RAFT_ANSWER_ADD(facts, database, "changed collation", "default",
						psprintf("%s to %s", TextDatumGetCString(recorded), actual));
}

/* Returns true if an object depends on a collation.  The default one is pinned, and so does not count. */
static bool
uses_collations(void)
{
	ScanKeyData key;

	ScanKeyInit(&key, Anum_pg_depend_refclassid, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(CollationRelationId));
	return raft_catalog_scan_first(DependRelationId, DependReferenceIndexId, &key, 1, NULL, 1) != NIL;
}

/* Returns true if a database has a replication slot. */
static bool
has_slots(Oid database)
{
	int			n_slots;
	int			n_active;

	return ReplicationSlotsCountDBSlots(database, &n_slots, &n_active);
}

void
raft_add_database_facts(RaftAnswer *facts, void *unused)
{
	HeapTuple	row = raft_catalog_cached(DATABASEOID, MyDatabaseId, "database");
	const char *database = NameStr(RAFT_FORM(pg_database, row)->datname);
	RaftGroup  *group = raft_group_find(MyDatabaseId);
	uint64		begun = group != NULL ? raft_inspection_begin(group) : 0;
	List	   *queries = NIL;
	List	   *names;
	bool		has_unlogged;

	for (int i = 0; i < (int) lengthof(table_facts); i++)
	{
		if (may_have_rows(raft_table_lock(table_facts[i].table, AccessShareLock)))
			queries = lappend(queries, unconstify(char *, table_facts[i].query));
	}

	/*
	 * Read the catalogs after raft.in_doubt.  COMMIT PREPARED does not invalidate our result (see
	 * inspections.c), so we must see either the prepared transaction's row or its effects.
	 */
	InvalidateCatalogSnapshot();
	add_locale(facts, row);
	names = add_extensions(facts, database);
	has_unlogged = add_unlogged_tables(facts, database, group != NULL && raft_group_role(group) == RAFT_LEADER);
	if (uses_collations())
		queries = lappend(queries, COLLATION_FACTS);

	/*
	 * Remember the result only in a call worker.  A session's own transaction may have changed the
	 * database, and may yet roll back.
	 */
	if (group != NULL && raft_is_worker() && queries == NIL && !has_unlogged)
		raft_inspection_store(group, begun, names);

	if (has_slots(MyDatabaseId))
		queries = lappend(queries, SLOT_FACTS);
	if (raft_catalog_subscriptions(MyDatabaseId, NULL) != NIL)
		queries = lappend(queries, SUBSCRIPTION_FACTS);
	foreach_ptr(const char, query, queries)
		raft_add_facts(facts, database, query);
}

bool
raft_add_remembered_facts(RaftAnswer *facts, Oid database)
{
	HeapTuple	row = SearchSysCacheCopy1(DATABASEOID, ObjectIdGetDatum(database));
	RaftGroup  *group = raft_group_find(database);
	List	   *names = row != NULL && group != NULL ? raft_inspection_fetch(group) : NIL;

	if (names == NIL || has_slots(database) || raft_catalog_subscriptions(database, NULL) != NIL)
		return false;
	foreach_ptr(const char, name, names)
	{
		/*
		 * Only a call worker can tell which extension needs a library, or convert a name's
		 * encoding.
		 */
		if (!pg_is_ascii(name) || (name[0] == LIBRARY_PREFIX && !raft_has_library(name + 1)))
			return false;
	}
	add_locale(facts, row);
	foreach_ptr(const char, name, names)
	{
		if (name[0] == EXTENSION_PREFIX)
			RAFT_ANSWER_ADD(facts, NameStr(RAFT_FORM(pg_database, row)->datname), "extension", name + 1, "");
	}
	return true;
}
