/*-------------------------------------------------------------------------
 *
 * table.c
 *	  The extension's own tables: their columns, and how to read and write them.
 *
 * This file also has the library's version, and the SQL versions whose tables it knows.
 *
 *-------------------------------------------------------------------------
 */
#include "server/tables/table.h"

#include "access/genam.h"
#include "access/heapam.h"
#include "access/heaptoast.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/indexing.h"
#include "catalog/namespace.h"
#include "catalog/pg_am.h"
#include "catalog/pg_class.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_type.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "server/tables/format_0.h"
#include "server/tables/write_permission.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "storage/lock.h"
#include "storage/sinval.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

const char *const raft_library_version = "1.1";

const char *const raft_sql_versions[] = {"1.0", "1.1"};
const int	raft_newest_sql_version = lengthof(raft_sql_versions) - 1;

/* Expands a list of RaftColumn initializers to the fields n_columns and columns of a RaftTable. */
#define COLUMNS(...) \
	.n_columns = lengthof(((RaftColumn[]) {__VA_ARGS__})), .columns = (const RaftColumn[]) {__VA_ARGS__}

const RaftTable raft_node_table = {"node", RAFT_DELETE_NOBODY, COLUMNS(
	{"node", TEXTOID, RAFT_NOT_NULL},
	{"node_id", INT4OID, RAFT_NOT_NULL},
	{"group_id", UUIDOID, RAFT_NOT_NULL},
	{"bootstrap", BYTEAOID, RAFT_NOT_NULL},
	{"members", JSONBOID, RAFT_NOT_NULL},
	{"created_at", TIMESTAMPTZOID, RAFT_NOT_NULL},
	{"log_id", INT8OID, RAFT_NULLABLE},
	{"removed_at", TIMESTAMPTZOID, RAFT_NULLABLE},
	{"former_group", UUIDOID, RAFT_NULLABLE},
	{"witness", BOOLOID, RAFT_NOT_NULL},
	{"kept_index", INT8OID, RAFT_NULLABLE},
	{"overwrite", BOOLOID, RAFT_NOT_NULL},
	{"adoption", TEXTOID, RAFT_NOT_NULL}
)};

const RaftTable raft_applied_table = {"applied", RAFT_DELETE_NOBODY, COLUMNS(
	{"applied_index", INT8OID, RAFT_NOT_NULL},
	{"failures", INT8OID, RAFT_NOT_NULL},
	{"apply_function", TEXTOID, RAFT_NULLABLE},
	{"term", INT8OID, RAFT_NOT_NULL},
	{"clock", INT8OID, RAFT_NOT_NULL},
	{"ahead", INT8OID, RAFT_NOT_NULL},
	{"next_xid", INT8OID, RAFT_NOT_NULL},
	{"xid_epochs", INT8OID, RAFT_NOT_NULL},
	{"oldest_chunk", INT8OID, RAFT_NOT_NULL},
	{"xid_horizon", INT8OID, RAFT_ADDED},
	{"xids_complete", INT8OID, RAFT_ADDED},
	{"recent_xids", BYTEAOID, RAFT_ADDED},
	{"roles_index", INT8OID, RAFT_ADDED},
	{"xmin_valid_from", INT8OID, RAFT_ADDED}
)};

const RaftTable raft_committed_xids_table = {"committed_xids", RAFT_DELETE_NOBODY, COLUMNS(
	{"slot", INT4OID, RAFT_NOT_NULL},
	{"first", INT8OID, RAFT_NOT_NULL},
	{"bits", BYTEAOID, RAFT_NOT_NULL}
),.since = 1};

const RaftTable raft_configuration_table = {"configuration", RAFT_DELETE_NOBODY, COLUMNS(
	{"index", INT8OID, RAFT_NOT_NULL},
	{"payload", BYTEAOID, RAFT_NOT_NULL}
)};

const RaftTable raft_databases_table = {"databases", RAFT_DELETE_NOBODY, COLUMNS(
	{"id", INT8OID, RAFT_NOT_NULL},
	{"name", TEXTOID, RAFT_NOT_NULL},
	{"state", TEXTOID, RAFT_NOT_NULL},
	{"quorum", INT4OID, RAFT_NOT_NULL},
	{"written_by", UUIDOID, RAFT_NOT_NULL}
)};

const RaftTable raft_defined_table = {"defined", RAFT_DELETE_NOBODY, COLUMNS(
	{"index", INT8OID, RAFT_NOT_NULL}
)};

const RaftTable raft_indexes_table = {"indexes", RAFT_DELETE_NOBODY, COLUMNS(
	{"index", REGCLASSOID, RAFT_NOT_NULL},
	{"search_path", TEXTOID, RAFT_NOT_NULL},
	{"memory", INT4OID, RAFT_NOT_NULL},
	{"settings", TEXTOID, RAFT_NULLABLE},
	{"is_unbuilt", BOOLOID, RAFT_NOT_NULL},
	{"error", TEXTOID, RAFT_NULLABLE}
)};

const RaftTable raft_maintenance_table = {"maintenance", RAFT_DELETE_NOBODY, COLUMNS(
	{"object", OIDOID, RAFT_NOT_NULL},
	{"task", TEXTOID, RAFT_NOT_NULL},
	{"error", TEXTOID, RAFT_NULLABLE}
)};

const RaftTable raft_installed_table = {"installed", RAFT_DELETE_NOBODY, COLUMNS(
	{"index", INT8OID, RAFT_NOT_NULL},
	{"term", INT8OID, RAFT_NOT_NULL},
	{"clock", INT8OID, RAFT_NOT_NULL},
	{"configuration_index", INT8OID, RAFT_NOT_NULL},
	{"configuration", BYTEAOID, RAFT_NOT_NULL},
	{"source_term", INT8OID, RAFT_NOT_NULL},
	{"source", TEXTOID, RAFT_NOT_NULL},
	{"installed_at", TIMESTAMPTZOID, RAFT_NOT_NULL}
)};

const RaftTable raft_failures_table = {"failures", RAFT_DELETE_ANYBODY, COLUMNS(
	{"index", INT8OID, RAFT_NOT_NULL},
	{"number", INT8OID, RAFT_NOT_NULL},
	{"term", INT8OID, RAFT_NOT_NULL},
	{"sqlstate", TEXTOID, RAFT_NOT_NULL},
	{"message", TEXTOID, RAFT_NOT_NULL},
	{"failed_at", TIMESTAMPTZOID, RAFT_NOT_NULL}
)};

const RaftTable raft_leaders_table = {"leaders", RAFT_DELETE_NOBODY, COLUMNS(
	{"term", INT8OID, RAFT_NOT_NULL},
	{"node", TEXTOID, RAFT_NULLABLE},
	{"elected_at", TIMESTAMPTZOID, RAFT_NOT_NULL},
	{"reason", TEXTOID, RAFT_NULLABLE}
)};

const RaftTable raft_registered_table = {"tables", RAFT_DELETE_NOBODY, COLUMNS(
	{"schema_name", TEXTOID, RAFT_NOT_NULL},
	{"table_name", TEXTOID, RAFT_NOT_NULL},
	{"added_at", INT8OID, RAFT_NOT_NULL}
)};

const RaftTable raft_roles_table = {"roles", RAFT_DELETE_NOBODY, COLUMNS(
	{"name", NAMEOID, RAFT_NOT_NULL}
)};

const RaftTable raft_cross_group_table = {"cross_group_changes", RAFT_DELETE_NOBODY, COLUMNS(
	{"request_id", UUIDOID, RAFT_NOT_NULL},
	{"coordinator", UUIDOID, RAFT_NOT_NULL},
	{"database", NAMEOID, RAFT_NOT_NULL},
	{"database_id", INT8OID, RAFT_NOT_NULL},
	{"prepared", TIMESTAMPTZOID, RAFT_NOT_NULL},
	{"is_abandoned", BOOLOID, RAFT_NOT_NULL},
	{"objects", TEXTOID, RAFT_NOT_NULL},
	{"records", BYTEAOID, RAFT_NOT_NULL}
)};

const RaftTable raft_origins_table = {"origins", RAFT_DELETE_NOBODY, COLUMNS(
	{"name", TEXTOID, RAFT_NOT_NULL},
	{"is_subscription", BOOLOID, RAFT_NOT_NULL},
	{"relid", OIDOID, RAFT_NOT_NULL},
	{"remote_lsn", PG_LSNOID, RAFT_NOT_NULL},
	{"is_dropped", BOOLOID, RAFT_NOT_NULL},
	{"system_id", INT8OID, RAFT_NOT_NULL},
	{"group_id", UUIDOID, RAFT_NOT_NULL}
)};

const RaftTable raft_peers_table = {"peers", RAFT_DELETE_SUPERUSER, COLUMNS(
	{"node_id", INT4OID, RAFT_NOT_NULL},
	{"log_id", INT8OID, RAFT_NOT_NULL},
	{"first_seen", TIMESTAMPTZOID, RAFT_NOT_NULL},
	{"incarnation", INT8OID, RAFT_NOT_NULL},
	{"boot_count", INT8OID, RAFT_NOT_NULL},
	{"start_seen", TIMESTAMPTZOID, RAFT_NOT_NULL},
	{"acknowledged", INT8OID, RAFT_NOT_NULL},
	{"term", INT8OID, RAFT_NOT_NULL},
	{"major_version", INT4OID, RAFT_NOT_NULL},
	{"upgraded_at", INT8OID, RAFT_NOT_NULL},
	{"architecture", INT8OID, RAFT_ADDED}
)};

const RaftTable raft_requests_table = {"requests", RAFT_DELETE_NOBODY, COLUMNS(
	{"request_id", UUIDOID, RAFT_NOT_NULL},
	{"index", INT8OID, RAFT_NOT_NULL},
	{"sqlstate", TEXTOID, RAFT_NULLABLE},
	{"message", TEXTOID, RAFT_NULLABLE},
	{"kept_until", INT8OID, RAFT_NOT_NULL}
)};

const RaftTable raft_deferred_unlinks_table = {"deferred_unlinks", RAFT_DELETE_NOBODY, COLUMNS(
	{"tablespace", OIDOID, RAFT_NOT_NULL},
	{"file", OIDOID, RAFT_NOT_NULL}
)};

const RaftTable raft_confirmations_table = {"confirmations", RAFT_DELETE_NOBODY, COLUMNS(
	{"incarnation", INT8OID, RAFT_NOT_NULL},
	{"confirmed_at", TIMESTAMPTZOID, RAFT_NOT_NULL},
	{"confirmed_by", NAMEOID, RAFT_NOT_NULL}
)};

const RaftTable raft_settings_table = {"settings", RAFT_DELETE_NOBODY, COLUMNS(
	{"name", TEXTOID, RAFT_NOT_NULL},
	{"value", TEXTOID, RAFT_NULLABLE},
	{"id", TEXTOID, RAFT_NOT_NULL}
)};

const RaftTable raft_in_doubt_table = {"in_doubt", RAFT_DELETE_NOBODY, COLUMNS(
	{"gid", TEXTOID, RAFT_NOT_NULL},
	{"part", INT4OID, RAFT_NOT_NULL},
	{"prepared", TIMESTAMPTZOID, RAFT_NOT_NULL},
	{"owner", TEXTOID, RAFT_NOT_NULL},
	{"flags", INT4OID, RAFT_NOT_NULL},
	{"padding", INT4OID, RAFT_NOT_NULL},
	{"locks", BYTEAOID, RAFT_NOT_NULL},
	{"changes", BYTEAOID, RAFT_NOT_NULL},
	{"xid", BYTEAOID, RAFT_ADDED}
)};

const RaftTable raft_failover_slots_table = {"failover_slots", RAFT_DELETE_NOBODY, COLUMNS(
	{"name", NAMEOID, RAFT_NOT_NULL},
	{"plugin", NAMEOID, RAFT_NOT_NULL},
	{"group_id", UUIDOID, RAFT_NOT_NULL},
	{"created", INT8OID, RAFT_NOT_NULL},
	{"confirmed", PG_LSNOID, RAFT_NOT_NULL},
	{"reached", INT8OID, RAFT_NOT_NULL},
	{"is_temporary", BOOLOID, RAFT_NOT_NULL},
	{"is_lost", BOOLOID, RAFT_NOT_NULL}
)};

const RaftTable raft_skips_table = {"skips", RAFT_DELETE_NOBODY, COLUMNS(
	{"index", INT8OID, RAFT_NOT_NULL},
	{"decided_at", INT8OID, RAFT_NOT_NULL},
	{"executed", BOOLOID, RAFT_NOT_NULL},
	{"noted_at", TIMESTAMPTZOID, RAFT_NOT_NULL}
)};

static const RaftTable *const all_tables[] = {
	&raft_node_table, &raft_applied_table, &raft_failures_table, &raft_registered_table,
	&raft_configuration_table, &raft_defined_table, &raft_installed_table, &raft_cross_group_table,
	&raft_deferred_unlinks_table, &raft_peers_table, &raft_requests_table,
	&raft_confirmations_table, &raft_origins_table, &raft_failover_slots_table,
	&raft_roles_table, &raft_skips_table, &raft_indexes_table, &raft_maintenance_table,
	&raft_settings_table, &raft_databases_table, &raft_in_doubt_table, &raft_leaders_table,
	&raft_committed_xids_table,
};

/* The result of own_schema(), or InvalidOid if it must be looked up. */
static Oid	cached_schema = InvalidOid;

/* Likewise the results of table_oid(), in the order of all_tables. */
static Oid	cached_tables[lengthof(all_tables)];

/*
 * A direct-mapped cache of the relations that raft_table_find() has found outside our schema.  Each
 * write to a user's table calls that function several times.
 */
static Oid	cached_others[61];

/* Clears the cached OIDs.  This is the syscache invalidation callback for pg_namespace and pg_class. */
static void
forget_oids(Datum arg, RaftSysCacheId cache, uint32 hash)
{
	if (cache == NAMESPACEOID)
		cached_schema = InvalidOid;
	memset(cached_tables, 0, sizeof(cached_tables));
	memset(cached_others, 0, sizeof(cached_others));
}

/*
 * Returns the OID of the extension's schema, or InvalidOid if there is none.  It is cached because each
 * statement that writes needs it, and a lookup by name is slow.
 */
static Oid
own_schema(void)
{
	static bool is_registered = false;

	if (!is_registered)
	{
		CacheRegisterSyscacheCallback(NAMESPACEOID, forget_oids, (Datum) 0);
		CacheRegisterSyscacheCallback(RELOID, forget_oids, (Datum) 0);
	}
	is_registered = true;
	if (!OidIsValid(cached_schema))
		cached_schema = get_namespace_oid(RAFT_SCHEMA, true);
	return cached_schema;
}

/* Returns the OID of one of our tables, or InvalidOid if there is none.  Each commit needs some. */
static Oid
table_oid(const RaftTable *table)
{
	Oid		   *cached = cached_tables;

	while (all_tables[cached - cached_tables] != table)
		cached++;
	if (!OidIsValid(*cached))
		*cached = get_relname_relid(table->name, own_schema());
	if (!OidIsValid(*cached) && table == &raft_failover_slots_table)
		*cached = get_relname_relid(RAFT_FORMAT_0_SLOTS, own_schema());
	return *cached;
}

bool
raft_has_version_1_1(void)
{
	return OidIsValid(table_oid(&raft_committed_xids_table));
}

const RaftTable *
raft_table_find(Oid relation)
{
	Oid		   *other = &cached_others[relation % lengthof(cached_others)];
	Oid			schema;
	const char *name;

	if (*other == relation || !OidIsValid(schema = get_rel_namespace(relation)))
		return NULL;
	if (schema != own_schema())
	{
		*other = relation;
		return NULL;
	}
	name = get_rel_name(relation);
	for (int i = 0; name != NULL && i < (int) lengthof(all_tables); i++)
	{
		if (strcmp(all_tables[i]->name, name) == 0)
			return all_tables[i];
	}
	return relation == table_oid(&raft_failover_slots_table) ? &raft_failover_slots_table : NULL;
}

bool
raft_table_is_replicated(Oid relation)
{
	const RaftTable *table = raft_table_find(relation);

	return table == &raft_settings_table || table == &raft_databases_table ||
		table == &raft_origins_table;
}

List *
raft_table_oids(void)
{
	Oid			schema = get_namespace_oid(RAFT_SCHEMA, false);
	List	   *oids = NIL;

	for (int i = 0; i < (int) lengthof(all_tables); i++)
	{
		Oid			oid = get_relname_relid(all_tables[i]->name, schema);

		if (OidIsValid(oid))
			oids = lappend_oid(oids, oid);
	}
	return oids;
}

/* --- versions, columns and indexes --- */

int
raft_sql_version(void)
{
	HeapTuple	row = raft_catalog_object(ExtensionRelationId,
										  get_extension_oid(RAFT_EXTENSION, false), NULL);
	char	   *name = row == NULL ? "" :
		TextDatumGetCString(raft_catalog_value(ExtensionRelationId, row,
											   Anum_pg_extension_extversion));

	for (int i = 0; i <= raft_newest_sql_version; i++)
	{
		if (strcmp(name, raft_sql_versions[i]) == 0)
			return i;
	}
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("raft_pg library %s does not support version \"%s\" of the extension",
					raft_library_version, name),
			 errhint("Install a newer library on this server, and restart it.")));
}

/* Returns a sentence that says how a column differs from the expected one; NULL if it does not. */
static char *
column_mismatch(const RaftColumn *known, Form_pg_attribute column)
{
	if (column->attisdropped)
		return psprintf("Column \"%s\" has been dropped.", known->name);
	if (strcmp(NameStr(column->attname), known->name) != 0)
		return psprintf("Column \"%s\" stands where \"%s\" is expected.",
						NameStr(column->attname), known->name);
	if (column->atttypid != known->type)
		return psprintf("Column \"%s\" is of type %s instead of %s.", known->name,
						format_type_be(column->atttypid), format_type_be(known->type));
	if (!column->attnotnull && known->kind == RAFT_NOT_NULL)
		return psprintf("Column \"%s\" may be null.", known->name);
	return NULL;
}

/*
 * Returns a sentence that says how a table differs from the expected one; NULL if it does not.
 * Unless "exactly" is set, the table may have additional columns at its end.  It need never have those that ALTER
 * EXTENSION UPDATE adds, because a new library has to work before that update.
 */
static char *
table_mismatch(const RaftTable *table, Relation relation, bool exactly)
{
	TupleDesc	descriptor = RelationGetDescr(relation);
	char	   *mismatch = NULL;

	Assert(table->n_columns <= RAFT_TABLE_MAX_COLUMNS);
	if (relation->rd_rel->relkind != RELKIND_RELATION ||
		relation->rd_rel->relam != HEAP_TABLE_AM_OID)
		return pstrdup("It is not an ordinary table.");
	if (relation->rd_rel->relpersistence != RELPERSISTENCE_PERMANENT)
		return pstrdup("It would not survive a crash.");
	if ((descriptor->natts < table->n_columns &&
		 table->columns[descriptor->natts].kind != RAFT_ADDED) ||
		(exactly && descriptor->natts > table->n_columns))
		return psprintf("It has %d columns instead of %d.", descriptor->natts, table->n_columns);
	for (int i = 0; i < Min(table->n_columns, descriptor->natts) && mismatch == NULL; i++)
		mismatch = column_mismatch(&table->columns[i], TupleDescAttr(descriptor, i));
	return mismatch;
}

/*
 * Returns a sentence that names an unsupported index of the table; NULL if it has none.
 *
 * We write with the functions for catalogs, which do not support indexes with expressions,
 * predicates or exclusion constraints.  We read the definitions from pg_index instead of opening
 * the indexes, because REINDEX may have locked one.
 */
static char *
index_mismatch(Relation relation)
{
	List	   *indexes = RelationGetIndexList(relation);
	char	   *mismatch = NULL;

	foreach_oid(oid, indexes)
	{
		HeapTuple	index = SearchSysCache1(INDEXRELID, ObjectIdGetDatum(oid));

		if (!HeapTupleIsValid(index))
			continue;			/* the index has just been dropped */
		if (!heap_attisnull(index, Anum_pg_index_indexprs, NULL) ||
			!heap_attisnull(index, Anum_pg_index_indpred, NULL) ||
			((Form_pg_index) GETSTRUCT(index))->indisexclusion)
			mismatch =
				psprintf("It has the unexpected index \"%s\".", get_rel_name(oid));
		ReleaseSysCache(index);
	}
	list_free(indexes);
	return mismatch;
}

bool		raft_tables_need_prior_lock = false;

/*
 * While raft_tables_need_prior_lock is set, checks that we have already locked the table that we are about to
 * open.  This only writes to the server log, since the lock will probably be granted at once, and an error would
 * end the session in its commit.
 *
 * raft.in_doubt is exempt.  An earlier lock would queue behind a REINDEX that waits for a local prepared
 * transaction's decision, whereas the launcher cancels that REINDEX when the applier writes the table before us.
 */
static void
check_prior_lock(const RaftTable *table, Oid oid)
{
	LOCKTAG		tag;

	SET_LOCKTAG_RELATION(tag, MyDatabaseId, oid);
	if (raft_tables_need_prior_lock && table != &raft_in_doubt_table &&
		!raft_lock_is_held(&tag, RowExclusiveLock))
		elog(LOG, "raft_pg assertion \"raft.%s is locked before the commit\" failed", table->name);
}

/*
 * Looks up one of our tables by name, locks it, and returns its OID.  Installing a Raft snapshot may give the
 * table another OID while we wait for the lock, so we look again if invalidation messages have arrived, as
 * RangeVarGetRelid() does.
 */
Oid
raft_table_lock(const RaftTable *table, LOCKMODE mode)
{
	for (;;)
	{
		uint64		seen = SharedInvalidMessageCounter;
		Oid			oid = table_oid(table);

		check_prior_lock(table, oid);
		if (OidIsValid(oid))
			LockRelationOid(oid, mode);
		else
			AcceptInvalidationMessages();
		if (seen != SharedInvalidMessageCounter && oid != table_oid(table))
		{
			if (OidIsValid(oid))
				UnlockRelationOid(oid, mode);
		}
		else if (OidIsValid(oid))
			return oid;
		else
			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_TABLE),
					 errmsg("table \"%s.%s\" does not exist", RAFT_SCHEMA, table->name),
					 errhint("The extension's objects are damaged, or of a version that library %s does not know.",
							 raft_library_version)));
	}
}

/*
 * Opens one of the extension's tables, and raises an ERROR if its columns are not as expected.
 * With "exactly", additional columns and unsupported indexes are errors too.
 */
static Relation
open_table(const RaftTable *table, LOCKMODE mode, bool exactly)
{
	Relation	relation = table_open(raft_table_lock(table, mode), NoLock);
	char	   *mismatch = table_mismatch(table, relation, exactly);

	if (mismatch == NULL && exactly)
		mismatch = index_mismatch(relation);
	if (mismatch != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"%s.%s\" does not match this version of raft_pg",
						RAFT_SCHEMA, table->name),
				 errdetail_internal("%s", mismatch),
				 errhint("The library must support the extension's version: see ALTER EXTENSION raft_pg UPDATE. The library is replaced by a restart of the server.")));
	return relation;
}

Relation
raft_table_open(const RaftTable *table, LOCKMODE mode)
{
	return open_table(table, mode, mode != AccessShareLock);
}

/*
 * Checks the definitions of all our tables.  Takes only AccessShareLock: with a stronger lock, any
 * session that has locked one of the tables could block the node's start.
 */
void
raft_tables_check(void)
{
	int			version = raft_sql_version();

	for (int i = 0; i < (int) lengthof(all_tables); i++)
	{
		if (all_tables[i]->since <= version &&
			!(all_tables[i] == &raft_leaders_table && raft_is_format_0()))
			table_close(open_table(all_tables[i], AccessShareLock, true), AccessShareLock);
	}
}

/* --- tuples --- */

/*
 * Returns true if the block is within the relation's main fork.
 *
 * Asking for the size of a file is a system call, so we first try two hints.  PostgreSQL remembers
 * the last known size, and the block that it has last inserted into, and forgets both when the file
 * is truncated.
 */
bool
raft_has_block(Relation relation, BlockNumber block)
{
	BlockNumber known = RelationGetSmgr(relation)->smgr_cached_nblocks[MAIN_FORKNUM];
	BlockNumber target = RelationGetTargetBlock(relation);

	return (known != InvalidBlockNumber && block < known) ||
		(target != InvalidBlockNumber && block <= target) ||
		block < RelationGetNumberOfBlocks(relation);
}

HeapTuple
raft_table_fetch(Relation relation, ItemPointerData tid, Snapshot snapshot)
{
	HeapTupleData tuple = {.t_self = tid};
	Buffer		buffer;
	HeapTuple	copy;

	if (!ItemPointerIsValid(&tid) || !raft_has_block(relation, ItemPointerGetBlockNumber(&tid)) ||
		!heap_fetch(relation, snapshot, &tuple, &buffer, false))
		return NULL;
	copy = heap_copytuple(&tuple);

	/*
	 * Prune the page, or it would fill up with dead row versions: unlike a scan, heap_fetch() does
	 * not prune.
	 */
	raft_prune_page(relation, buffer);
	ReleaseBuffer(buffer);
	return copy;
}

void
raft_table_deform(const RaftTable *table, Relation relation, HeapTuple tuple,
				  Datum *values, bool *nulls)
{
	for (int i = 0; i < table->n_columns; i++)
	{
		nulls[i] = i >= RelationGetDescr(relation)->natts;
		values[i] = nulls[i] ? (Datum) 0 :
			heap_getattr(tuple, i + 1, RelationGetDescr(relation), &nulls[i]);
	}
}

Snapshot
raft_latest_snapshot(void)
{
	return HistoricSnapshotActive() ? GetTransactionSnapshot() : GetLatestSnapshot();
}

HeapTuple
raft_table_search(const RaftTable *table, Relation relation, int column, int64 value)
{
	Snapshot	snapshot = RegisterSnapshot(raft_latest_snapshot());
	TableScanDesc scan = raft_beginscan(relation, snapshot);
	HeapTuple	tuple;
	bool		found = false;

	Assert(table->columns[column].type == INT8OID);
	while (!found && (tuple = heap_getnext(scan, ForwardScanDirection)) != NULL)
	{
		bool		null;
		Datum		datum = heap_getattr(tuple, column + 1, RelationGetDescr(relation), &null);

		found = !null && DatumGetInt64(datum) == value;
	}
	tuple = found ? heap_copytuple(tuple) : NULL;
	table_endscan(scan);
	UnregisterSnapshot(snapshot);
	return tuple;
}

bool
raft_table_contains(const RaftTable *table, int column, int64 value)
{
	Relation	relation = raft_table_open(table, AccessShareLock);
	HeapTuple	tuple = raft_table_search(table, relation, column, value);

	table_close(relation, AccessShareLock);
	if (tuple == NULL)
		return false;
	heap_freetuple(tuple);
	return true;
}

/* Returns a copy of the first row that a scan finds, or NULL, and ends the scan. */
static HeapTuple
finish_scan(TableScanDesc scan)
{
	HeapTuple	tuple = heap_copytuple(heap_getnext(scan, ForwardScanDirection));

	table_endscan(scan);
	return tuple;
}

/*
 * Returns a copy of the only row of a table, or NULL.  While an old MVCC snapshot prevents the removal of the
 * row's dead versions, the table grows, and the live version is in the last page.  So we look there first.
 */
HeapTuple
raft_only_row(Relation relation, Snapshot snapshot)
{
	TableScanDesc scan = table_beginscan_strat(relation, snapshot, 0, NULL, true, false);
	BlockNumber n_blocks = ((HeapScanDesc) scan)->rs_nblocks;
	HeapTuple	tuple;

	if (n_blocks <= 1)
		return finish_scan(scan);
	heap_setscanlimits(scan, n_blocks - 1, 1);
	tuple = finish_scan(scan);
	return tuple != NULL ? tuple : finish_scan(raft_beginscan(relation, snapshot));
}

/*
 * Returns a copy of the matching row with the highest primary key, or NULL.  A B-tree orders equal keys by their
 * TIDs.  So a backward scan meets the newest version of a row first, however many older ones an old MVCC snapshot
 * is keeping.
 */
HeapTuple
raft_table_last_row(Relation relation, ScanKey keys, int n_keys, Snapshot snapshot)
{
	Oid			key = raft_primary_key(relation);
	Relation	index;
	SysScanDesc scan;
	HeapTuple	tuple;

	if (!OidIsValid(key) && raft_is_format_0())
		return raft_format_0_last_slot(relation, keys, n_keys, snapshot);
	index = index_open(key, AccessShareLock);
	scan = systable_beginscan_ordered(relation, index, snapshot, n_keys, keys);
	tuple = heap_copytuple(systable_getnext_ordered(scan, BackwardScanDirection));

	/*
	 * With SnapshotSelf, we could miss both versions of a row whose update commits during the
	 * scan.
	 */
	Assert(IsMVCCSnapshot(snapshot));
	systable_endscan_ordered(scan);
	index_close(index, AccessShareLock);
	return tuple;
}

HeapTuple
raft_table_lookup(Relation relation, ScanKey keys, int n_keys)
{
	SysScanDesc scan = systable_beginscan(relation, raft_primary_key(relation), true, SnapshotSelf,
										  n_keys, keys);
	HeapTuple	tuple = heap_copytuple(systable_getnext(scan));

	systable_endscan(scan);
	return tuple;
}

bool
raft_table_has_rows(const RaftTable *table)
{
	Relation	relation = raft_table_open(table, AccessShareLock);
	Snapshot	snapshot = RegisterSnapshot(GetCatalogSnapshot(RelationGetRelid(relation)));
	bool		found = raft_table_last_row(relation, NULL, 0, snapshot) != NULL;

	UnregisterSnapshot(snapshot);
	table_close(relation, AccessShareLock);
	return found;
}

bool
raft_table_read_row(const RaftTable *table, Datum *values)
{
	Relation	relation = raft_table_open(table, AccessShareLock);
	Snapshot	snapshot = RegisterSnapshot(GetTransactionSnapshot());
	HeapTuple	tuple = raft_only_row(relation, snapshot);

	if (tuple != NULL)
	{
		bool		nulls[RAFT_TABLE_MAX_COLUMNS];

		/* detoast the values now, so that they remain valid without the snapshot */
		raft_table_deform(table, relation, toast_flatten_tuple(tuple, RelationGetDescr(relation)),
						  values, nulls);
	}
	UnregisterSnapshot(snapshot);
	table_close(relation, AccessShareLock);
	return tuple != NULL;
}

void
raft_table_replace_row(const RaftTable *table, Datum *values)
{
	Relation	relation = raft_table_open(table, RowExclusiveLock);
	HeapTuple	old = raft_only_row(relation, SnapshotSelf);	/* SnapshotSelf avoids
																 * serialization conflicts */
	bool		nulls[RAFT_TABLE_MAX_COLUMNS] = {false};

	if (old != NULL)
		raft_table_update(relation, old->t_self, values, nulls);
	else
		raft_table_insert(relation, values, nulls);
	CommandCounterIncrement();
	table_close(relation, NoLock);
}

/* Inserts a row.  CatalogTupleInsert() works for any heap, and also maintains its indexes. */
void
raft_table_insert(Relation relation, Datum *values, bool *nulls)
{
	HeapTuple	tuple = heap_form_tuple(RelationGetDescr(relation), values, nulls);

	CatalogTupleInsert(relation, tuple);
	raft_permit_row_write(RelationGetRelid(relation));
	heap_freetuple(tuple);
}

ItemPointerData
raft_table_update(Relation relation, ItemPointerData old, Datum *values, bool *nulls)
{
	HeapTuple	tuple = heap_form_tuple(RelationGetDescr(relation), values, nulls);
	ItemPointerData tid;

	CatalogTupleUpdate(relation, &old, tuple);
	raft_permit_row_write(RelationGetRelid(relation));
	tid = tuple->t_self;
	heap_freetuple(tuple);
	return tid;
}

void
raft_table_delete(Relation relation, ItemPointer tid)
{
	CatalogTupleDelete(relation, tid);
	raft_permit_row_write(RelationGetRelid(relation));
}

HeapTuple
raft_altered_tuple(Oid class_id, Oid object_id)
{
	return raft_catalog_object(class_id, object_id, SnapshotSelf);
}
