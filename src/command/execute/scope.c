/*-------------------------------------------------------------------------
 *
 * scope.c
 *	  Decides which tables a command may write: those named by raft_add_command_table().
 *
 * We call a table "named" if it is listed in raft.tables.  A table is changed either by commands or
 * by replicated transactions, because a transaction's write set would be based on rows that a
 * command earlier in the log has yet to change.  So a command's write to any other table is an
 * error of the command, on every node.  So is DDL, for which each node would choose other OIDs.
 *
 * The hooks in hooks.c call us for everything that a command does, including triggers and the
 * actions of foreign keys.  We consider a partition named if one of its ancestors is, whereas a table that merely
 * inherits from a named table must be named itself.  A row lock, such as a foreign key takes on the referenced
 * row, does not count as a write, because whether a foreign key's check takes that lock depends on the version of
 * PostgreSQL.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/catalog.h"
#include "catalog/namespace.h"
#include "catalog/partition.h"
#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "command/execute/scope.h"
#include "nodes/parsenodes.h"
#include "replication/writeset/replicated_tables.h"
#include "server/proposal/outcome.h"
#include "server/tables/protection.h"
#include "server/tables/registered_tables.h"
#include "server/tables/table.h"
#include "storage/lmgr.h"
#include "tcop/utility.h"
#include "util/relcache_callbacks.h"
#include "utils/builtins.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"
#include "utils/varlena.h"

/*
 * An entry of the cache known_tables, which says whether commands or ordinary sessions may write a
 * table; that depends on whether raft.tables lists it.  A write to a table can also change the
 * tables that inherit from it, so the reason for a refusal may be one of those.
 */
typedef struct KnownTable
{
	Oid			relation;		/* hash key: the table that is to be written */
	Oid			unnamed;		/* this table or a child, if raft.tables does not list it or it is
								 * not permanent: commands may then not write; else InvalidOid */
	Oid			named;			/* this table or a child, if raft.tables lists it: sessions may
								 * then not write; else InvalidOid */
} KnownTable;

/*
 * This process's cache of whether commands or sessions may write a table: KnownTable entries by
 * table OID.  NULL while it is empty.
 */
static HTAB *known_tables = NULL;

/*
 * Counts how often the cache was invalidated.  find_table() uses it to notice an invalidation that
 * arrives while it reads the catalogs.
 */
static uint64 generation = 0;

static void check_relation(Oid relation);

/* --- the cache --- */

/*
 * Empties the cache of who may write which table.  This is also the syscache invalidation callback.
 */
static void
forget_all(Datum arg, int cache, uint32 hash)
{
	generation++;
	if (known_tables != NULL)
		hash_destroy(known_tables);
	known_tables = NULL;
}

void
raft_scope_forget(void)
{
	forget_all((Datum) 0, 0, 0);
}

/* Relcache callback: empties the cache of who may write which table. */
static void
forget_relations(Datum arg, Oid relation)
{
	forget_all(arg, 0, 0);
}

/*
 * Creates the hash table known_tables, and on the first call registers its invalidation callbacks.
 */
static void
create_cache(void)
{
	static bool registered = false;

	if (!registered)
	{
		/*
		 * raft.tables lists tables by name, so empty the cache when a table or schema may have
		 * been renamed, or a table may have moved or become a partition.
		 */
		CacheRegisterSyscacheCallback(RELOID, forget_all, (Datum) 0);
		CacheRegisterSyscacheCallback(NAMESPACEOID, forget_all, (Datum) 0);
		/* Empty the cache when a table may have gained or lost an inheritance child. */
		raft_register_relcache_callback(forget_relations);
		registered = true;
	}
	known_tables = raft_hash_create("raft_pg tables", 32, sizeof(Oid), sizeof(KnownTable),
									TopMemoryContext);
}

/* --- what a command may write --- */

/* Returns true if this table itself, not just a parent of it, is listed in raft.tables. */
static bool
is_named(Oid relation)
{
	char	   *schema = get_namespace_name(get_rel_namespace(relation));
	char	   *name = get_rel_name(relation);

	return schema != NULL && name != NULL && raft_table_is_registered(schema, name);
}

/* Returns true if the table is listed in raft.tables, or is a partition of such a table. */
static bool
is_in_scope(Oid relation)
{
	if (is_named(relation))
		return true;
	if (!get_rel_relispartition(relation))
		return false;
	foreach_oid(ancestor, get_partition_ancestors(relation))
	{
		if (is_named(ancestor))
			return true;
	}
	return false;
}

/*
 * Returns a table that a write to "relation" can change although commands may not write it, or
 * InvalidOid if there is none.  We must look at the tables that inherit from the relation, too:
 * UPDATE and DELETE change their rows without a permission check, so our hook never sees them.
 */
static Oid
find_unnamed(Oid relation)
{
	switch (get_rel_relkind(relation))
	{
		case RELKIND_RELATION:
		case RELKIND_PARTITIONED_TABLE:
		case RELKIND_FOREIGN_TABLE:
			break;
		default:
			return InvalidOid;	/* for a view, the hook also sees its base tables */
	}
	if (!is_in_scope(relation))
		return relation;
	foreach_oid(member, find_all_inheritors(relation, NoLock, NULL))
	{
		/*
		 * DDL after raft_add_command_table() can bring in a table that check_relation() would
		 * refuse.
		 */
		if (!is_in_scope(member) || get_rel_relkind(member) == RELKIND_FOREIGN_TABLE ||
			get_rel_persistence(member) != RELPERSISTENCE_PERMANENT)
			return member;
	}
	return InvalidOid;
}

/*
 * Returns a table that only commands may write (see raft.tables), and that a write to "relation"
 * can change; that is the relation itself or a table that inherits from it.  Returns InvalidOid if
 * there is none.
 */
static Oid
find_named(Oid relation)
{
	if (is_in_scope(relation))
		return relation;
	if (get_rel_relkind(relation) != RELKIND_RELATION || !has_subclass(relation))
		return InvalidOid;
	foreach_oid(member, find_all_inheritors(relation, NoLock, NULL))
	{
		if (is_named(member))
			return member;
	}
	return InvalidOid;
}

/*
 * Returns the cached entry that says who may write a table, or NULL if there is none.  The pointer
 * is valid only until the next catalog access, which may process an invalidation.
 */
static const KnownTable *
find_cached(Oid relation)
{
	return known_tables == NULL ? NULL : hash_search(known_tables, &relation, HASH_FIND, NULL);
}

/*
 * Returns a copy of the cache entry that says who may write a table, computing it if necessary.
 * The result is not cached if an invalidation has arrived while we computed it, because it may be outdated
 * already.
 */
static KnownTable
find_table(Oid relation)
{
	const KnownTable *known = find_cached(relation);
	uint64		before = generation;
	KnownTable	found = {.relation = relation};

	if (known != NULL)
		return *known;
	found.unnamed = find_unnamed(relation);
	found.named = find_named(relation);
	if (generation == before)
	{
		if (known_tables == NULL)
			create_cache();
		*(KnownTable *) hash_search(known_tables, &relation, HASH_ENTER, NULL) = found;
	}
	return found;
}

/*
 * Returns true if the table, or one of its partitions or children, has an index.  Takes
 * RowExclusiveLock on the partitions and children.
 */
static bool
has_indexes(Oid relation)
{
	bool		found = false;

	foreach_oid(member, find_all_inheritors(relation, RowExclusiveLock, NULL))
	{
		Relation	table = table_open(member, NoLock);

		found |= RelationGetIndexList(table) != NIL;
		table_close(table, NoLock);
	}
	return found;
}

/*
 * Raises an ERROR if a session is about to write a table that raft_add_command_table() has reserved
 * for commands.  The session's write set would be based on rows that a command earlier in the log
 * has yet to change.
 *
 * There is one exception: a session that restores a dump may insert (only_inserts) into a table
 * without indexes.  A dump loads a table before it creates the indexes, and until then an inserted
 * row cannot conflict with any other.
 */
void
raft_scope_check_session(Oid relation, bool only_inserts)
{
	const KnownTable *known = find_cached(relation);
	Oid			named;

	if (known != NULL && !OidIsValid(known->named))
		return;
	if (!raft_is_replicating_session() || !raft_is_replicated(relation))
		return;
	named = find_table(relation).named;
	if (OidIsValid(named) && !(only_inserts && raft_is_restoring() && !has_indexes(relation)))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("only commands can write table \"%s\"", get_rel_name(named)),
				 errdetail("A table is changed either by commands or by replicated transactions."),
				 errhint("Use raft_propose(), or take the table from the commands with raft_remove_command_table().")));
}

/* Raises an ERROR unless commands may write this table and all tables that inherit from it. */
void
raft_scope_check_write(Oid relation)
{
	Oid			unnamed = find_table(relation).unnamed;

	if (OidIsValid(unnamed) && is_in_scope(unnamed))
		check_relation(unnamed);
	if (OidIsValid(unnamed))
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_NOT_REGISTERED),
				 errmsg("a command cannot write table \"%s.%s\", which raft_add_command_table() has not named",
						get_namespace_name(get_rel_namespace(unnamed)), get_rel_name(unnamed)),
				 errdetail("A table is changed either by commands or by replicated transactions."),
				 errhint(RAFT_HINT_NOT_REGISTERED)));
}

/* Raises an ERROR if a command executes DDL.  GetCommandLogLevel() decides what counts as DDL. */
void
raft_scope_check_statement(Node *statement)
{
	if (GetCommandLogLevel(statement) == LOGSTMT_DDL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("a command cannot execute %s", CreateCommandName(statement)),
				 errdetail("Each node would give other OIDs to what it defines."),
				 errhint("Execute it in a session on the leader.")));
}

void
raft_scope_check_large_object(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("a command cannot write a large object"),
			 errdetail("Only replicated transactions can do that."),
			 errhint("Use a column of type bytea.")));
}

/* --- which tables raft_add_command_table() accepts --- */

/* Raises an ERROR unless the relation is a permanent table, either plain or partitioned. */
static void
check_relation(Oid relation)
{
	char		kind = get_rel_relkind(relation);
	char		persistence = get_rel_persistence(relation);
	char	   *name = get_rel_name(relation);

	if (kind != RELKIND_RELATION && kind != RELKIND_PARTITIONED_TABLE)
		ereport(ERROR,
				(errcode(ERRCODE_WRONG_OBJECT_TYPE),
				 errmsg("\"%s\" is not a table", name)));
	if (persistence != RELPERSISTENCE_PERMANENT)
		ereport(ERROR,
				(errcode(ERRCODE_WRONG_OBJECT_TYPE),
				 errmsg("\"%s\" is not a permanent table", name),
				 errdetail("It would be empty after a crash of one server, and not on the others."),
				 persistence == RELPERSISTENCE_UNLOGGED ?
				 errhint("Use ALTER TABLE .. SET LOGGED.") : 0));
}

/*
 * Raises an ERROR unless raft_add_command_table() can accept this table: it and its partitions must
 * be permanent tables, and it must be neither a system table nor itself a partition.
 */
void
raft_scope_check_table(Oid relation)
{
	check_relation(relation);
	if (IsCatalogRelationOid(relation) ||
		get_rel_namespace(relation) == get_namespace_oid(RAFT_SCHEMA, true))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("\"%s\" is a system table", get_rel_name(relation))));
	if (get_rel_relispartition(relation))
		ereport(ERROR,
				(errcode(ERRCODE_WRONG_OBJECT_TYPE),
				 errmsg("\"%s\" is a partition", get_rel_name(relation)),
				 errhint("Name the partitioned table, to which all of its partitions belong.")));
	if (get_rel_relkind(relation) != RELKIND_PARTITIONED_TABLE)
		return;
	foreach_oid(member, find_all_inheritors(relation, NoLock, NULL))
		check_relation(member);
}

/* --- the log entries of raft_add_command_table() and raft_remove_command_table() --- */

/*
 * Parses the payload of an entry that adds or removes a table, a qualified SQL name, into the
 * names of the schema and the table.
 */
static void
get_names(RaftIndex index, const RaftEntry *entry, char **schema, char **table)
{
	List	   *names = textToQualifiedNameList(cstring_to_text_with_len((const char *) entry->data,
																		 entry->size));

	if (list_length(names) != 2)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("entry %llu does not name a table", (unsigned long long) index)));
	*schema = strVal(linitial(names));
	*table = strVal(lsecond(names));
}

/*
 * Empties the cache known_tables after raft.tables has changed: in this process at once, and in
 * all others at commit.  Any relcache invalidation does that (see forget_relations()), so we send
 * one for raft.tables.
 */
static void
invalidate_caches(void)
{
	CacheInvalidateRelcacheByRelid(get_relname_relid(raft_registered_table.name,
													 get_namespace_oid(RAFT_SCHEMA, false)));
	raft_scope_forget();
}

/*
 * Applies an entry of raft_add_command_table(), after which commands may write the table.
 *
 * DDL earlier in the log may have dropped or altered the table since raft_add_command_table() has
 * checked it.  The ERROR that we then raise is the same on every node, and becomes the result of
 * the entry.
 */
void
raft_scope_add(RaftIndex index, const RaftEntry *entry)
{
	char	   *schema;
	char	   *table;
	Oid			relation;

	get_names(index, entry, &schema, &table);
	relation = get_relname_relid(table, get_namespace_oid(schema, true));
	if (!OidIsValid(relation))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("table \"%s.%s\" does not exist", schema, table)));
	raft_scope_check_table(relation);

	/*
	 * Wait for the transactions that have written the table, and keep out new writers until we
	 * commit; raft_scope_check_session() refuses them afterwards.
	 */
	LockRelationOid(relation, ShareLock);
	(void) find_all_inheritors(relation, ShareLock, NULL);
	raft_table_register(schema, table, index);
	invalidate_caches();
}

/*
 * Applies an entry of raft_remove_command_table(), after which commands may no longer write the
 * table.
 */
void
raft_scope_remove(RaftIndex index, const RaftEntry *entry)
{
	char	   *schema;
	char	   *table;

	get_names(index, entry, &schema, &table);
	raft_table_unregister(schema, table);
	invalidate_caches();
}
