/*-------------------------------------------------------------------------
 *
 * files.c
 *	  Decides, at commit on the leader, which file each changed relation gets on other nodes.
 *
 * A relation's "file" is the storage that pg_class.relfilenode names.  Each node has its own
 * files, so we cannot send relfilenode.  Instead we compare it in the old and the new rows of
 * pg_class, and distinguish three cases:
 *
 *	1. The relation now has the file that another relation had, as after pg_repack.  On other nodes
 *	   it also gets the file of that relation, unless the transaction has written rows to both.
 *	2. Its new file is a copy of its old rows, as after VACUUM FULL or SET TABLESPACE.  On other
 *	   nodes it keeps its file, unless the transaction has also written rows to it, added a column,
 *	   or added or removed its TOAST table; then case 3 applies.
 *	3. It has any other new file.  On other nodes it gets an empty file, and all its rows are sent.
 *
 * An index or a TOAST table with a new file keeps its old file on other nodes, unless its table
 * gets an empty file.  If the index of a user's table was rebuilt, other nodes rebuild theirs in the
 * background (maintenance/tasks.c).  But if it uses a function or text search object that users can
 * redefine, they give up its old file at once (must_rebuild()).
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "catalog/catalog.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/partition.h"
#include "catalog/pg_type.h"
#include "libpq/pqformat.h"
#include "nodes/nodeFuncs.h"
#include "postmaster/bgworker.h"
#include "replication/catalog/files.h"
#include "replication/catalog/upgrade.h"
#include "replication/indexes/build.h"
#include "replication/indexes/creators.h"
#include "replication/indexes/rebuild.h"
#include "replication/indexes/search_path.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/writeset/replicated_tables.h"
#include "replication/writeset/capture.h"
#include "replication/writeset/uncaptured_writes.h"
#include "replication/writeset/writeset.h"
#include "server/tables/protection.h"
#include "server/tables/registered_tables.h"
#include "server/tables/table.h"
#include "storage/lmgr.h"
#include "util/table_storage.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

/*
 * Records that the rows of a relation were copied unchanged from one file to another.  This
 * remains a true statement about the two files after ROLLBACK TO SAVEPOINT, so these records need
 * not be undone.
 */
typedef struct Copy
{
	Oid			table;
	Oid			from;			/* the old relfilenode */
	Oid			to;				/* the new relfilenode */
} Copy;

/* A hash table entry that maps a relation's OID, or its old file, to its RaftFileChange. */
typedef struct Entry
{
	Oid			key[2];			/* hash key: the relation's OID and 0 in by_oid; its old
								 * reltablespace and relfilenode in by_old_file */
	RaftFileChange *change;
} Entry;

/* The non-temporary relations whose rows of pg_class the transaction has changed. */
typedef struct Relations
{
	HTAB	   *by_oid;			/* finds a relation's Entry by its OID */
	HTAB	   *by_old_file;	/* finds a relation's Entry by the file that it had before the
								 * transaction */
	List	   *all;			/* the RaftFileChange of each relation whose pg_class row has
								 * changed */
	Oid			raft_schema;	/* OID of schema "raft", which has raft_pg's own tables */
	RaftChanges *changes;		/* for raft_changes_refuse() */
} Relations;

/*
 * True while the innermost utility statement is VACUUM, ANALYZE, CLUSTER, REPACK or REINDEX.  If
 * such a statement gives a table a new file, the rows in it are unchanged.
 */
static bool is_maintenance = false;

/*
 * The current transaction's records (Copy) of relations whose rows were copied unchanged to a new
 * file, as by CLUSTER; newest first, in TopTransactionContext.
 */
static List *copies = NIL;

/* The relation's row of pg_class before and after the transaction, given its RaftFileChange. */
#define OLD_FORM(change)	RAFT_FORM(pg_class, (change)->old->row)
#define NEW_FORM(change)	RAFT_FORM(pg_class, (change)->new->row)

/* --- while statements run --- */

bool
raft_files_set_maintenance(bool is_running)
{
	bool		was_running = is_maintenance;

	is_maintenance = is_running;
	return was_running;
}

/* Clears the list "copies" when the transaction ends. */
static void
forget_copies(void)
{
	copies = NIL;
}

/*
 * Returns true if this is a worker of pg_squeeze, which does what REPACK (CONCURRENTLY) does.  That
 * does not hold for our own tables, whose changes it cannot decode: check_own_table() refuses those.
 */
static bool
is_squeezed(Oid relation)
{
	return MyBgworkerEntry != NULL && strcmp(MyBgworkerEntry->bgw_library_name, "pg_squeeze") == 0 &&
		raft_table_find(relation) == NULL;
}

/*
 * If the relation has just got a new file that contains its old rows unchanged, records the old
 * and new relfilenode in the list "copies".
 *
 * swap_relation_files() and ATExecSetTableSpace() invoke the object access hook before the caches
 * show the new file, so the syscache still gives us the old file.  swap_relation_files() takes the
 * new file from a transient table; that file has the old rows only if the statement is CLUSTER,
 * REPACK or VACUUM FULL (is_maintenance).  ATExecSetTableSpace() copies the blocks into a file
 * that no relation has had, so outside those statements we accept only a file that belongs to no
 * relation yet.
 */
void
raft_files_note_altered(Oid relation)
{
	HeapTuple	old_row = SearchSysCacheCopy1(RELOID, ObjectIdGetDatum(relation));
	HeapTuple	new_row = old_row == NULL ? NULL : raft_altered_tuple(RelationRelationId, relation);
	Form_pg_class new;
	RaftRelFile file;
	MemoryContext context;
	Copy	   *copy;

	if (new_row == NULL)
		return;
	new = RAFT_FORM(pg_class, new_row);
	file = (RaftRelFile) {new->reltablespace, 0, new->relfilenode};
	if (new->relfilenode == RAFT_FORM(pg_class, old_row)->relfilenode ||
		(!is_maintenance && !is_squeezed(relation) && OidIsValid(raft_rel_file_relation(file))))
		return;
	context = MemoryContextSwitchTo(TopTransactionContext);
	copy = palloc(sizeof(Copy));
	*copy = (Copy) {relation, RAFT_FORM(pg_class, old_row)->relfilenode, new->relfilenode};
	copies = lcons(copy, copies);
	raft_forget_at_xact_end(forget_copies);
	MemoryContextSwitchTo(context);
}

/* --- deciding which file each relation gets --- */

/*
 * Returns the RaftFileChange that a hash table of struct Relations has under the key (first,
 * second), or NULL.  The key is (relation's OID, 0) in by_oid, and (old reltablespace, old
 * relfilenode) in by_old_file.
 */
static RaftFileChange *
find_relation(HTAB *entries, Oid first, Oid second)
{
	const Entry *entry = hash_search(entries, (Oid[]) {first, second}, HASH_FIND, NULL);

	return entry != NULL ? entry->change : NULL;
}

/*
 * Attaches an old or new version of a pg_class row to the RaftFileChange of its relation, which is
 * created if necessary, and enters the relation in the hash tables.
 */
static void
enter_relation(Relations *relations, RaftChange *version)
{
	Form_pg_class form = RAFT_FORM(pg_class, version->row);
	RaftFileChange *change = find_relation(relations->by_oid, form->oid, 0);

	if (change == NULL)
	{
		change = palloc0(sizeof(RaftFileChange));
		change->oid = form->oid;
		((Entry *) hash_search(relations->by_oid, (Oid[]) {form->oid, 0}, HASH_ENTER,
							   NULL))->change = change;
		relations->all = lappend(relations->all, change);
	}
	if (version->is_new)
	{
		change->new = version;
		change->file = form->relfilenode;
		return;
	}
	change->old = version;
	if (OidIsValid(form->relfilenode))
		((Entry *) hash_search(relations->by_old_file,
							   (Oid[]) {form->reltablespace, form->relfilenode}, HASH_ENTER,
							   NULL))->change = change;
}

/*
 * Returns true if the relation could keep its old file on other nodes: it existed before the
 * transaction with the same relkind and persistence, and no other relation has taken over that
 * file.
 */
static bool
may_keep_file(const RaftFileChange *change)
{
	return change->old != NULL && !change->is_taken &&
		OLD_FORM(change)->relkind == NEW_FORM(change)->relkind &&
		OLD_FORM(change)->relpersistence == NEW_FORM(change)->relpersistence;
}

/*
 * Returns true if the relation's current file is the file that it had before the transaction, or
 * was made from it by a chain of unchanged copies.
 */
static bool
is_copy(const RaftFileChange *change)
{
	Oid			file = change->file;

	foreach_ptr(const Copy, copy, copies)
	{
		if (copy->table == change->oid && copy->to == file)
			file = copy->from;
	}
	return file == OLD_FORM(change)->relfilenode;
}

/*
 * If a table has another TOAST table now, as after REPACK (CONCURRENTLY), lets that take over the
 * file of the old one on other nodes, and returns true.  They then correct the TOAST pointers in the
 * table (relations.c), which library 1.0 would not do.
 */
static bool
pass_toast_file(Relations *relations, const RaftFileChange *table)
{
	RaftFileChange *old = find_relation(relations->by_oid, OLD_FORM(table)->reltoastrelid, 0);
	RaftFileChange *new = find_relation(relations->by_oid, NEW_FORM(table)->reltoastrelid, 0);

	if (old == NULL || old->new != NULL || old->is_taken || new == NULL || new->old != NULL ||
		NEW_FORM(table)->relkind != RELKIND_RELATION || !raft_has_version_1_1())
		return false;
	new->file_source = old->oid;
	old->is_taken = true;
	return true;
}

/*
 * Decides whether a table or materialized view that has a new file here keeps its old file on
 * other nodes.  If so, sets change->file_source to the table's OID.
 *
 * A table of initdb or of raft_pg keeps its file.  A user's table does so if the new file is an
 * unchanged copy of the old one, as after VACUUM FULL, with three exceptions in which all rows
 * must be sent again (change->is_resent): the transaction has also written rows to the table,
 * whose captured TIDs may refer to the old file; a column was added, whose fast default the
 * rewrite has removed; or pass_toast_file() fails for its new TOAST table.  No table keeps a file
 * for which may_keep_file() is false.
 */
static void
decide_table(Relations *relations, RaftFileChange *change)
{
	if (!may_keep_file(change))
		return;
	if (change->oid < FirstNormalObjectId ||
		NEW_FORM(change)->relnamespace == relations->raft_schema)
		change->file_source = change->oid;	/* a table of initdb or of raft_pg, whose rows are not
											 * replicated */
	else if (is_copy(change))
	{
		change->is_resent = raft_relation_is_written(change->oid) ||
			OLD_FORM(change)->relnatts != NEW_FORM(change)->relnatts ||
			(OLD_FORM(change)->reltoastrelid != NEW_FORM(change)->reltoastrelid &&
			 !pass_toast_file(relations, change));
		change->file_source = change->is_resent ? InvalidOid : change->oid;
	}
}

/*
 * Returns true if an expression passes a text search configuration or dictionary to a function.
 * We walk the expression because pg_depend shows no dependency if that argument comes from a
 * column.
 */
static bool
uses_text_search(Node *node, void *context)
{
	if (node == NULL)
		return false;
	foreach_ptr(Node, argument, IsA(node, FuncExpr) ? ((FuncExpr *) node)->args : NIL)
	{
		if (exprType(argument) == REGCONFIGOID || exprType(argument) == REGDICTIONARYOID)
			return true;
	}
	return expression_tree_walker(node, uses_text_search, context);
}

/*
 * Returns true if an index uses a function or a text search object that users can alter, so that
 * REINDEX may produce other entries than the index had.
 */
static bool
is_redefinable(Oid index)
{
	HeapTuple	row = raft_index_tuple_copy(index);

	return uses_text_search(raft_index_stored_tree(row, Anum_pg_index_indexprs), NULL) ||
		uses_text_search(raft_index_stored_tree(row, Anum_pg_index_indpred), NULL) ||
		raft_index_calls_functions(index, NULL);
}

/*
 * Returns true if other nodes repeat this transaction's rebuilds of indexes.  On a follower, in a
 * worker and with local writes, a rebuild stays on this node.
 */
static bool
rebuilds_for_group(void)
{
	RaftGroup  *group = raft_my_group();

	return group != NULL && raft_group_role(group) == RAFT_LEADER && !raft_is_worker() &&
		!raft_writes_are_local();
}

/*
 * Returns true if other nodes must not go on using an index that this transaction has rebuilt.
 *
 * That is the case if the index uses a function or text search object that users can alter,
 * because REINDEX is how users bring an index in line with a function that they have replaced.
 * While an upgrade rules out DDL, such an index is treated like any other.
 */
static bool
must_rebuild(Oid index)
{
	return rebuilds_for_group() && is_redefinable(index) && raft_upgrade_allows_ddl();
}

/*
 * Returns true if a table that gets an empty file on other nodes is sent as a whole, rather than as
 * a TRUNCATE and the rows that were captured after it.
 */
static bool
is_sent_whole(const RaftFileChange *table)
{
	RaftFile	file = {table->oid, table->file};

	return raft_is_replicated(table->oid) &&
		(raft_capture_is_replaced(file) || !raft_capture_is_truncated(file));
}

/*
 * Decides whether an index or a TOAST table that has a new file here keeps its old file on other
 * nodes, and if so sets change->file_source to the relation's own OID.  The relation gets an empty file
 * instead if the old file is not usable (may_keep_file()), if its table gets an empty file, or if
 * it is an index that other nodes must rebuild (must_rebuild()).
 *
 * "table" is the OID of the table to which the relation belongs, whose file must have been decided
 * already.
 */
static void
decide_index_or_toast(Relations *relations, RaftFileChange *change, Oid table)
{
	const RaftFileChange *whole = find_relation(relations->by_oid, table, 0);

	if (!may_keep_file(change))
		return;
	if (whole != NULL && !OidIsValid(whole->file_source))
	{
		/*
		 * Mark the index as rebuilt, so that other nodes build it last and can store its table's
		 * rows first (table_order.c).
		 */
		change->is_rebuilt = NEW_FORM(change)->relkind == RELKIND_INDEX && is_sent_whole(whole) &&
			must_rebuild(change->oid);
		return;
	}
	if (NEW_FORM(change)->relkind == RELKIND_INDEX && !is_copy(change) && rebuilds_for_group())
	{
		change->is_rebuilt = must_rebuild(change->oid);
		change->is_reindexed = !change->is_rebuilt && raft_index_can_rebuild(change->oid);
	}
	if (change->is_rebuilt)
		raft_creator_record(change->oid);
	else
		change->file_source = change->oid;
}

/*
 * If the relation's current file existed before the transaction, as its own file or as that of another
 * relation, sets change->file_source to the OID of the relation that had the file then.  Other nodes will
 * pass on their file in the same way.  The exception is a file that has changed hands while the transaction
 * wrote rows to both relations; then change->file_source stays invalid, and all rows are sent.
 *
 * If the relation's TOAST table has a RaftFileChange, also stores the relation's OID in its field
 * "table".
 */
static void
take_old_file(Relations *relations, RaftFileChange *change)
{
	Form_pg_class form = NEW_FORM(change);
	RaftFileChange *file_source = find_relation(relations->by_old_file, form->reltablespace, change->file);
	RaftFileChange *toast = find_relation(relations->by_oid, form->reltoastrelid, 0);

	if (toast != NULL)
		toast->table = change->oid;
	if (change->old != NULL && !OidIsValid(change->file))
		change->file_source = change->oid;	/* relfilenode is 0: a mapped catalog, or no storage */
	if (file_source == NULL)
		return;

	/*
	 * If the file has passed from one relation to another, and the transaction has written rows to
	 * both, we could not tell which row versions in the file were written under which of the two.
	 * Then leave change->file_source invalid, so that other nodes get an empty file and all rows.
	 */
	if (file_source != change && raft_relation_is_written(change->oid) &&
		raft_relation_is_written(file_source->oid))
		return;
	change->file_source = file_source->oid;
	file_source->is_taken = file_source != change;
}

/*
 * If this index replaces another one in REINDEX CONCURRENTLY, arranges for other nodes to exchange
 * the files of the two indexes.
 *
 * REINDEX CONCURRENTLY builds a new index, and then gives it the name of the old index
 * (index_concurrently_swap()).  Other nodes have not built the new index.  It takes over the old
 * index's file there, which serves until they have rebuilt it, unless must_rebuild() rules that
 * out.  The names alone do not prove that the indexes were swapped, since a function that an index
 * calls can rename other indexes.  So we also require that the new index is valid now, and that
 * the old one belongs to the same table and is invalid for the group.
 */
static void
exchange_with_predecessor(Relations *relations, RaftFileChange *change)
{
	if (change->old == NULL || NEW_FORM(change)->relkind != RELKIND_INDEX ||
		namestrcmp(&OLD_FORM(change)->relname, NameStr(NEW_FORM(change)->relname)) == 0 ||
		!get_index_isvalid(change->oid) || must_rebuild(change->oid))
		return;
	foreach_ptr(RaftFileChange, other, relations->all)
	{
		if (other->old != NULL && other->new != NULL && other->file_source == other->oid &&
			namestrcmp(&OLD_FORM(other)->relname, NameStr(NEW_FORM(change)->relname)) == 0 &&
			IndexGetRelation(other->oid, true) == IndexGetRelation(change->oid, false) &&
			!get_index_isvalid(other->oid) && !raft_is_unbuilt(other->oid))
		{
			change->file_source = other->oid;
			other->file_source = change->oid;
			change->is_reindexed = raft_index_can_rebuild(change->oid);
		}
	}
}

/*
 * Refuses a relation that the transaction has created in schema "raft", or has moved
 * there, unless it is an index or a member of the extension.  The contents of relations
 * in that schema are never replicated.
 */
static void
check_schema(const Relations *relations, const RaftFileChange *change)
{
	Form_pg_class form = NEW_FORM(change);

	if (form->relnamespace == relations->raft_schema && form->relkind != RELKIND_INDEX &&
		(change->old == NULL || OLD_FORM(change)->relnamespace != form->relnamespace) &&
		!raft_is_extension_member(RelationRelationId, change->oid))
		ereport(raft_changes_refuse(relations->changes),
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot put relation \"%s\" into schema \"%s\"", NameStr(form->relname),
						RAFT_SCHEMA),
				 errdetail("Relations in the schema of raft_pg are not replicated."),
				 errhint("Use another schema.")));
}

/*
 * Checks a change to one of raft_pg's own tables, such as a script of ALTER EXTENSION UPDATE
 * makes.
 *
 * Raises an ERROR if the table has a new file that is not an unchanged copy of the old one, as
 * after a rewrite by ALTER TABLE: each node has different rows in it, so the rows of other nodes
 * would keep their old format.  Also raises an ERROR if the table's columns are no longer those
 * that the library expects, which would stop all nodes at once.  Such changes are never sent in
 * steps.
 */
static void
check_own_table(const Relations *relations, const RaftFileChange *change)
{
	if (change->old == NULL || OLD_FORM(change)->relnamespace != relations->raft_schema ||
		OLD_FORM(change)->relkind != RELKIND_RELATION)
		return;
	if (!relations->changes->is_final)
		relations->changes->is_refused = true;
	else if (!is_copy(change))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot rewrite table \"%s.%s\"", RAFT_SCHEMA,
						NameStr(OLD_FORM(change)->relname)),
				 errdetail("Each node has its own rows in that table.")));
	else
		raft_tables_check();
}

/*
 * The passes that raft_files_decide() makes over all changed relations, in this order.  Each pass
 * needs the results of the earlier ones: the decision for an index, for example, depends on that
 * for its table.
 */
typedef enum Pass
{
	PASS_OLD_FILES, PASS_TABLES, PASS_TOAST, PASS_INDEXES, PASS_EXCHANGE, PASS_RESULT
} Pass;

/*
 * Performs one pass of raft_files_decide() for a relation that exists after the transaction.  The
 * passes decide whose old file the relation gets on other nodes (change->file_source).  The last pass
 * refuses forbidden changes in schema "raft", and stores the decision in relfilenode of the
 * pg_class row that is sent.
 */
static void
decide_file(Relations *relations, RaftFileChange *change, Pass pass)
{
	char		kind = NEW_FORM(change)->relkind;
	bool		is_open = !OidIsValid(change->file_source);

	if (pass == PASS_OLD_FILES)
		take_old_file(relations, change);
	else if (pass == PASS_TABLES && is_open &&
			 (kind == RELKIND_RELATION || kind == RELKIND_MATVIEW))
		decide_table(relations, change);
	else if (pass == PASS_TOAST && is_open && kind == RELKIND_TOASTVALUE)
		decide_index_or_toast(relations, change, change->table);
	else if (pass == PASS_INDEXES && is_open && kind == RELKIND_INDEX)
		decide_index_or_toast(relations, change, IndexGetRelation(change->oid, false));
	else if (pass == PASS_EXCHANGE && is_maintenance)
		exchange_with_predecessor(relations, change);
	else if (pass == PASS_RESULT)
	{
		check_schema(relations, change);
		check_own_table(relations, change);
		NEW_FORM(change)->relfilenode = change->file_source;
	}
}

void
raft_files_decide(RaftChanges *changes, List *classes)
{
	Relations	relations = {
		.by_oid = raft_hash_create("raft_pg relations", 16, 2 * sizeof(Oid), sizeof(Entry),
								   CurrentMemoryContext),
		.by_old_file = raft_hash_create("raft_pg files", 16, 2 * sizeof(Oid), sizeof(Entry),
										CurrentMemoryContext),
		.raft_schema = get_namespace_oid(RAFT_SCHEMA, false),
		.changes = changes
	};

	foreach_ptr(RaftChange, row, classes)
		enter_relation(&relations, row);
	for (Pass pass = PASS_OLD_FILES; pass <= PASS_RESULT; pass++)
	{
		foreach_ptr(RaftFileChange, change, relations.all)
		{
			if (change->new != NULL)
				decide_file(&relations, change, pass);
		}
	}
	changes->relations = relations.all;
}

/* --- consequences of that decision --- */

/* Returns true if the relation has this relkind, and gets a new, empty file on other nodes. */
static bool
is_emptied(const RaftFileChange *change, char kind)
{
	return change->new != NULL && !OidIsValid(change->file_source) && NEW_FORM(change)->relkind == kind;
}

/*
 * Creates or drops the capture triggers of tables that get an empty file on other nodes, according
 * to whether each table is replicated now.  Creating the triggers can wait until the commit: a
 * table that is new, or was unlogged, is sent as a whole, so its earlier writes did not have to be
 * captured.
 */
bool
raft_files_update_triggers(List *relations)
{
	bool		has_changed = false;

	foreach_ptr(RaftFileChange, change, relations)
	{
		if (!is_emptied(change, RELKIND_RELATION) ||
			raft_is_replicated(change->oid) == raft_is_captured(change->oid))
			continue;
		if (raft_replicated_begin(change->oid))
			NEW_FORM(change)->relhastriggers = true;
		else
			raft_replicated_end(change->oid);
		has_changed = true;
	}
	return has_changed;
}

/*
 * Returns the changed rows of pg_class that must be sent.
 *
 * If the only change is that some relations have new files, as after TRUNCATE, we send no catalog
 * rows, unless a relation takes over another one's file or other nodes must rebuild an index.  The
 * write set then carries any new contents, in a form that every major version can read.  But if
 * any catalog row is sent, we also send the rows of all relations that do not keep their file,
 * even if these differ only in local columns: the new row tells other nodes which file the
 * relation gets.
 */
List *
raft_files_rows_to_send(const RaftChanges *changes, List *classes)
{
	bool		has_rows = changes->rows != NIL;
	List	   *needed = NIL;

	foreach_ptr(const RaftFileChange, change, changes->relations)
		has_rows |= change->new == NULL || !change->new->is_canceled || change->is_rebuilt ||
		(OidIsValid(change->file_source) && change->file_source != change->oid);
	foreach_ptr(const RaftFileChange, change, has_rows ? changes->relations : NIL)
	{
		if (change->old != NULL && change->new != NULL && change->file_source != change->oid)
			change->old->is_canceled = change->new->is_canceled = false;
		if (change->old != NULL && change->new != NULL)
			change->new->stays_in_default = !OidIsValid(NEW_FORM(change)->reltablespace) &&
				!OidIsValid(RAFT_FORM(pg_class, change->old->row)->reltablespace);
	}
	foreach_ptr(RaftChange, row, classes)
	{
		if (!row->is_canceled)
			needed = lappend(needed, row);
	}
	return needed;
}

/*
 * Raises an ERROR if commands (raft_propose()) write this table or one of its partitioning
 * ancestors.  We are about to send all rows of the table, to replace those of other nodes.  But a
 * command that this node has not executed yet can precede our entry in the log, and other nodes
 * would lose its writes.
 */
static void
check_no_commands_write(Oid table)
{
	List	   *tables = get_rel_relispartition(table) ? get_partition_ancestors(table) : NIL;

	foreach_oid(member, lappend_oid(tables, table))
	{
		if (raft_table_is_registered(get_namespace_name(get_rel_namespace(member)),
									 get_rel_name(member)))
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("cannot rewrite table \"%s\", which commands write", get_rel_name(table)),
					 errhint("Take the table from the commands meanwhile, with raft_remove_command_table().")));
	}
}

/*
 * Arranges for the entry to contain the contents of a relation that gets an empty file on other
 * nodes: all rows of a table, or the position of a sequence.
 */
static void
send_contents(const RaftFileChange *change)
{
	if (NEW_FORM(change)->relkind == RELKIND_SEQUENCE)
	{
		/*
		 * This lock makes raft_sequences_locked() find the sequence, so that the commit sends its
		 * position.
		 */
		LockRelationOid(change->oid, RowExclusiveLock);
		return;
	}
	raft_check_access_method(change->oid, NEW_FORM(change)->relam);
	if (change->old != NULL)
		check_no_commands_write(change->oid);

	/*
	 * Make the write set contain all rows, unless the table is new and has no pages.  For a
	 * materialized view, and for a table that is sent again after VACUUM FULL or CLUSTER
	 * (is_resent), other nodes store the rows as frozen, so that a reader with an older MVCC
	 * snapshot does not find the table empty.
	 */
	if (change->old != NULL || raft_storage_has_pages(change->oid))
	{
		bool		is_frozen = change->is_resent || NEW_FORM(change)->relkind == RELKIND_MATVIEW;

		raft_writeset_replace(change->oid, is_frozen,
							  !is_frozen && change->old != NULL &&
							  OLD_FORM(change)->relpersistence == RELPERSISTENCE_PERMANENT);
	}
}

bool
raft_files_need_contents(List *relations, bool sends)
{
	bool		found = false;

	foreach_ptr(const RaftFileChange, change, relations)
	{
		if (sends && change->new != NULL && OidIsValid(change->file_source) &&
			change->file_source != change->oid && RELKIND_HAS_TABLE_AM(NEW_FORM(change)->relkind))
			raft_uncaptured_follow_file(change->file_source, change->oid);
		if (is_emptied(change, RELKIND_SEQUENCE) ?
			NEW_FORM(change)->relpersistence != RELPERSISTENCE_PERMANENT :
			!(is_emptied(change, RELKIND_RELATION) || is_emptied(change, RELKIND_MATVIEW)) ||
			!raft_is_replicated(change->oid) ||
			raft_capture_is_truncated((RaftFile) {change->oid, change->file}))
			continue;
		found = true;
		if (sends)
			send_contents(change);
	}
	return found;
}

/*
 * Lists the tables that the transaction has dropped or truncated, for its RAFT_SEGMENT_OLD_TABLES.  We do
 * not list a rewritten table: other nodes must keep its old rows until they have stored the new ones.
 */
StringInfo
raft_files_old_tables(List *relations)
{
	StringInfo	out = makeStringInfo();

	foreach_ptr(const RaftFileChange, change, relations)
	{
		if (change->old == NULL || !RELKIND_HAS_TABLE_AM(OLD_FORM(change)->relkind) ||
			IsToastNamespace(OLD_FORM(change)->relnamespace) ||
			OLD_FORM(change)->relpersistence != RELPERSISTENCE_PERMANENT)
			continue;
		if (change->is_taken || change->new == NULL ||
			(is_emptied(change, RELKIND_RELATION) && raft_is_replicated(change->oid) && !is_sent_whole(change)))
		{
			pq_sendint32(out, change->oid);
			pq_sendbyte(out, !change->is_taken);
		}
	}
	return out;
}
