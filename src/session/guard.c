/*-------------------------------------------------------------------------
 *
 * session/guard.c
 *	  Protects the extension's objects against changes.
 *
 * The workers look up the tables by name and rely on their columns.  A renamed
 * table, an added column or a trigger would make the workers fail, or let others
 * act with their privileges.  So any alteration of a member of the extension by SQL
 * is refused, after it has been made and before it is committed.  The exceptions are
 * GRANT, REVOKE, COMMENT, a change of owner, the extension's own scripts, and
 * pg_upgrade.
 *
 * Other sessions may not write or lock the extension's tables either, because the
 * workers would have to wait for them.
 *
 * While a command is being applied, the same hooks make sure that it writes only tables
 * that belong to the group (replication/apply/scope.h).  Other sessions may write these only on the leader
 * (session/read_only.h).
 *
 * The triggers that note changes of replicated tables are protected as well: without them, this node alone
 * would have the changes.
 *
 * VACUUM FULL and REPACK would replace raft.log with a copy, so they skip it and
 * process the other tables of the database.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/heapam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/indexing.h"
#include "catalog/namespace.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_class.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_largeobject.h"
#include "catalog/pg_policy.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_rewrite.h"
#include "catalog/pg_trigger.h"
#include "commands/defrem.h"
#include "commands/extension.h"
#include "commands/vacuum.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "replication/apply/apply.h"
#include "replication/apply/scope.h"
#include "replication/commit/local.h"
#include "replication/ddl/ddl.h"
#include "replication/writeset/replicated.h"
#include "replication/writeset/sequences.h"
#include "replication/writeset/writeset.h"
#include "rewrite/rewriteHandler.h"
#include "server/catalog/table.h"
#include "server/group/group.h"
#include "server/group/workers.h"
#include "server/log/log.h"
#include "session/guard.h"
#include "session/read_only.h"
#include "tcop/utility.h"
#include "util/privileges.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

static ExecutorCheckPerms_hook_type prev_check_perms_hook = NULL;
static ProcessUtility_hook_type prev_process_utility_hook = NULL;

/* Is the extension itself being dropped? */
static bool drops_extension = false;

static bool query_locks_member(Node *node, void *views);

/* --- alterations --- */

static bool
is_member(Oid class_id, Oid object_id)
{
	Oid			extension = get_extension_oid(RAFT_EXTENSION, true);

	return OidIsValid(extension) && getExtensionOfObject(class_id, object_id) == extension;
}

/* Has the current command changed the object's owner? */
static bool
owner_changed(Oid class_id, Oid object_id)
{
	AttrNumber	owner = get_object_attnum_owner(class_id);
	int			cache = get_object_catcache_oid(class_id);
	HeapTuple	before;
	HeapTuple	after;
	Datum		old_owner;
	Datum		new_owner;
	bool		changed = false;
	bool		isnull;

	if (owner == InvalidAttrNumber || cache < 0)
		return false;

	before = SearchSysCache1(cache, ObjectIdGetDatum(object_id));
	after = raft_altered_tuple(class_id, object_id);
	if (HeapTupleIsValid(before) && HeapTupleIsValid(after))
	{
		Relation	catalog = table_open(class_id, AccessShareLock);

		old_owner = heap_getattr(before, owner, RelationGetDescr(catalog), &isnull);
		new_owner = heap_getattr(after, owner, RelationGetDescr(catalog), &isnull);
		changed = DatumGetObjectId(old_owner) != DatumGetObjectId(new_owner);
		table_close(catalog, AccessShareLock);
	}
	if (HeapTupleIsValid(before))
		ReleaseSysCache(before);
	return changed;
}

/*
 * Has ALTER EXTENSION added or dropped members?  Unlike ALTER EXTENSION ... UPDATE, ADD and
 * DROP do not modify the extension's row in pg_extension.
 */
static bool
members_changed(Oid extension)
{
	HeapTuple	tuple = raft_altered_tuple(ExtensionRelationId, extension);

	return HeapTupleIsValid(tuple) &&
		!TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetXmin(tuple->t_data));
}

static void
refuse_alteration(Oid class_id, Oid object_id)
{
	ObjectAddress address;

	ObjectAddressSet(address, class_id, object_id);
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("cannot alter %s", getObjectDescription(&address, false)),
			 errdetail("It belongs to extension %s, whose workers rely on it.", RAFT_EXTENSION),
			 errhint("GRANT, REVOKE, COMMENT and a change of the owner are possible.")));
}

/* The relation that a new trigger, rule, policy or constraint belongs to; else InvalidOid. */
static Oid
relation_of_new(Oid class_id, Oid object_id)
{
	HeapTuple	tuple;

	if (class_id != TriggerRelationId && class_id != RewriteRelationId &&
		class_id != PolicyRelationId && class_id != ConstraintRelationId)
		return InvalidOid;

	tuple = raft_altered_tuple(class_id, object_id);
	if (!HeapTupleIsValid(tuple))
		return InvalidOid;
	switch (class_id)
	{
		case TriggerRelationId:
			return ((Form_pg_trigger) GETSTRUCT(tuple))->tgrelid;
		case RewriteRelationId:
			return ((Form_pg_rewrite) GETSTRUCT(tuple))->ev_class;
		case PolicyRelationId:
			return ((Form_pg_policy) GETSTRUCT(tuple))->polrelid;
		default:
			return ((Form_pg_constraint) GETSTRUCT(tuple))->conrelid;
	}
}

static void
check_created(Oid class_id, Oid object_id, int sub_id, const ObjectAccessPostCreate *create)
{
	Oid			relation;

	/*
	 * A new column, trigger, rule, policy or constraint.  The internal triggers of a foreign
	 * key that references the table are allowed.
	 */
	if (class_id == RelationRelationId && sub_id != 0)
		relation = object_id;
	else if (create == NULL || !create->is_internal)
		relation = relation_of_new(class_id, object_id);
	else
		return;

	if (OidIsValid(relation) && is_member(RelationRelationId, relation))
		refuse_alteration(RelationRelationId, relation);
}

static void
check_altered(Oid class_id, Oid object_id, const ObjectAccessPostAlter *alter)
{
	/* internal changes, such as those by VACUUM FULL, do not alter the definition */
	if (alter != NULL && alter->is_internal)
		return;

	if (class_id == ExtensionRelationId)
	{
		if (object_id == get_extension_oid(RAFT_EXTENSION, true) && members_changed(object_id))
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("cannot add objects to extension %s or take them from it", RAFT_EXTENSION)));
	}
	else if (class_id == TriggerRelationId || class_id == RewriteRelationId)
	{
		Oid			relation = relation_of_new(class_id, object_id);

		if (OidIsValid(relation) && is_member(RelationRelationId, relation))
			refuse_alteration(RelationRelationId, relation);
	}
	else if (is_member(class_id, object_id) && !owner_changed(class_id, object_id))
		refuse_alteration(class_id, object_id);
}

/* The current command drops a trigger, or has created, replaced or altered it. */
static void
check_trigger(Oid trigger, ObjectAccessType access)
{
	HeapTuple	tuple = raft_altered_tuple(TriggerRelationId, trigger);

	if (HeapTupleIsValid(tuple) && !(access == OAT_DROP && (drops_extension || raft_ddl_may_drop_triggers())))
		raft_replicated_check_trigger((Form_pg_trigger) GETSTRUCT(tuple), access);
}

/* A session, or a command that is being applied, is about to write this table. */
static void
check_write(Oid relation)
{
	if (raft_is_inert())
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot write table \"%s\" from a function that raft_pg evaluates", get_rel_name(relation)),
				 errdetail("Only this node would have the change.")));
	if (raft_is_applier)
		raft_scope_check_write(relation);
	else
	{
		raft_read_only_check_write(relation);
		raft_sequences_note_write(relation);
		raft_local_note_write(relation);
	}
}

/* PostgreSQL also creates, alters and drops objects as a part of something else. */
static bool
is_internal(ObjectAccessType access, const void *arg)
{
	if (arg == NULL)
		return false;
	switch (access)
	{
		case OAT_POST_CREATE:
			return ((const ObjectAccessPostCreate *) arg)->is_internal;
		case OAT_POST_ALTER:
			return ((const ObjectAccessPostAlter *) arg)->is_internal;
		case OAT_DROP:
			return (((const ObjectAccessDrop *) arg)->dropflags & PERFORM_DELETION_INTERNAL) != 0;
		default:
			return false;
	}
}

/* A session is about to call this function.  The snapshot worker sets sequences, too, but to what the others have. */
static void
note_call(Oid function)
{
	raft_local_note_call(function);
	if (function == F_NEXTVAL)
		raft_sequences_renew_cache();
	else if (!raft_is_worker &&
			 (function == F_SETVAL_REGCLASS_INT8 || function == F_SETVAL_REGCLASS_INT8_BOOL))
		raft_sequences_note_setval();
}

void
raft_guard_object_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id,
						 const void *arg)
{
	/* at once: a later part of the same statement can call a function that writes rows */
	if (access == OAT_POST_ALTER && class_id == TriggerRelationId && raft_ddl_may_alter_triggers())
		raft_replicated_keep(raft_altered_tuple(TriggerRelationId, object_id));
	if (creating_extension || IsBinaryUpgrade || !IsTransactionState() ||
		!OidIsValid(MyDatabaseId))
		return;

	/* CASCADE or DROP OWNED has reached the extension: refuse while its tables still exist */
	if (access == OAT_DROP && sub_id == 0 && is_member(class_id, object_id))
		raft_startstop_check_drop();
	if (access == OAT_TRUNCATE)
	{
		check_write(object_id);
		if (!raft_is_applier)
			raft_writeset_note_truncate(object_id);
	}
	if (!raft_is_applier && access == OAT_FUNCTION_EXECUTE)
		note_call(object_id);
	if (raft_is_applier && access == OAT_POST_CREATE && class_id == LargeObjectRelationId)
		raft_scope_check_large_object();

	if (class_id == TriggerRelationId && (access == OAT_DROP || access == OAT_POST_ALTER || access == OAT_POST_CREATE))
		check_trigger(object_id, access);
	if (!drops_extension)
		raft_ddl_note_object(access, class_id, object_id, sub_id, is_internal(access, arg));
	if (access == OAT_POST_CREATE)
		check_created(class_id, object_id, sub_id, arg);
	else if (access == OAT_POST_ALTER)
		check_altered(class_id, object_id, arg);
	else if (access == OAT_DROP && class_id == RelationRelationId && sub_id != 0 &&
			 is_member(class_id, object_id))
		refuse_alteration(class_id, object_id);
}

/* --- rows and locks --- */

static bool
is_change(const RaftPermissions *wanted, const RaftTable *table)
{
	AclMode		changes = wanted->requiredPerms & (ACL_INSERT | ACL_UPDATE | ACL_DELETE);

	if (table->deleter == RAFT_DELETE_ANYBODY ||
		(table->deleter == RAFT_DELETE_SUPERUSER && superuser()))
		changes &= ~ACL_DELETE;
	return changes != 0;
}

/* Locking rows requires the UPDATE privilege, too, but on no column. */
static bool
changes_rows(const RaftPermissions *wanted)
{
	return (wanted->requiredPerms & (ACL_INSERT | ACL_DELETE)) != 0 ||
		!bms_is_empty(wanted->updatedCols);
}

/* This refuses row locks as well: FOR UPDATE and FOR SHARE require the UPDATE privilege. */
static bool
check_perms(RAFT_CHECK_PERMS_PARAMS)
{
	ListCell   *cell;

	if (prev_check_perms_hook && !prev_check_perms_hook(RAFT_CHECK_PERMS_ARGS))
		return false;
	if (creating_extension || IsBinaryUpgrade)
		return true;

	raft_note_query();
	foreach(cell, permissions)
	{
		const RaftPermissions *wanted = (const RaftPermissions *) lfirst(cell);
		const RaftTable *table;

		if (!OidIsValid(wanted->relid) ||
			(wanted->requiredPerms & (ACL_INSERT | ACL_UPDATE | ACL_DELETE)) == 0)
			continue;
		table = raft_table_find(wanted->relid);
		if (table != NULL && is_change(wanted, table))
		{
			if (!complain)
				return false;
			raft_table_refuse_change(table->name);
		}
		if (changes_rows(wanted))
			check_write(wanted->relid);
	}
	return true;
}

/* LOCK TABLE on a view also locks the relations in its query, recursively. */
static bool
locks_member(Oid relation, List **views)
{
	Relation	view;
	bool		found;

	if (is_member(RelationRelationId, relation))
		return true;
	if (get_rel_relkind(relation) != RELKIND_VIEW || list_member_oid(*views, relation))
		return false;
	*views = lappend_oid(*views, relation);
	view = table_open(relation, AccessShareLock);
	found = query_locks_member((Node *) get_view_query(view), views);
	table_close(view, AccessShareLock);
	return found;
}

static bool
query_locks_member(Node *node, void *views)
{
	ListCell   *cell;

	if (node == NULL)
		return false;
	if (!IsA(node, Query))
		return expression_tree_walker(node, query_locks_member, views);
	foreach(cell, ((Query *) node)->rtable)
	{
		RangeTblEntry *entry = lfirst_node(RangeTblEntry, cell);

		if (entry->rtekind == RTE_RELATION && locks_member(entry->relid, views))
			return true;
	}
	return query_tree_walker((Query *) node, query_locks_member, views, QTW_IGNORE_JOINALIASES);
}

/* ACCESS SHARE is allowed: every reader takes it, and pg_dump does so with LOCK TABLE. */
static void
check_lock(const LockStmt *statement)
{
	List	   *views = NIL;
	ListCell   *cell;

	if (statement->mode == AccessShareLock || !OidIsValid(get_extension_oid(RAFT_EXTENSION, true)))
		return;
	foreach(cell, statement->relations)
	{
		RangeVar   *table = lfirst_node(RangeVar, cell);
		Oid			relation = RangeVarGetRelid(table, NoLock, true);

		if (OidIsValid(relation) && locks_member(relation, &views))
			ereport(ERROR,
					(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
					 errmsg("cannot lock relation \"%s\"", table->relname),
					 errdetail("The workers of extension %s would wait for the lock.", RAFT_EXTENSION),
					 errhint("ACCESS SHARE MODE is possible.")));
	}
}

/* --- statements --- */

/*
 * The object access hook is not called for every form of ALTER TABLE.  Returns the table that
 * the statement alters, or NULL if it alters none or only changes the owner.
 */
static RangeVar *
altered_table(Node *statement)
{
	if (IsA(statement, RenameStmt))
		return ((RenameStmt *) statement)->relation;
	if (IsA(statement, AlterTableStmt))
	{
		ListCell   *cell;

		foreach(cell, ((AlterTableStmt *) statement)->cmds)
		{
			if (lfirst_node(AlterTableCmd, cell)->subtype != AT_ChangeOwner)
				return ((AlterTableStmt *) statement)->relation;
		}
	}
	return NULL;
}

static void
check_statement(Node *statement, ProcessUtilityContext context)
{
	RangeVar   *table = altered_table(statement);
	Oid			relation;

	if (creating_extension || IsBinaryUpgrade)
		return;
	if (raft_is_applier && context != PROCESS_UTILITY_SUBCOMMAND && !raft_is_inert())
		raft_scope_check_statement(statement);
	raft_local_note_statement(statement);
	if (IsA(statement, LockStmt))
		check_lock((LockStmt *) statement);
	if (table == NULL)
		return;
	relation = RangeVarGetRelid(table, NoLock, true);
	if (OidIsValid(relation) && is_member(RelationRelationId, relation))
		refuse_alteration(RelationRelationId, relation);
}

/* --- VACUUM FULL and REPACK --- */

static bool
is_vacuum_full(const VacuumStmt *statement)
{
	ListCell   *cell;
	bool		full = false;

	if (!statement->is_vacuumcmd)
		return false;
	foreach(cell, statement->options)
	{
		DefElem    *option = lfirst_node(DefElem, cell);

		if (strcmp(option->defname, "full") == 0)
			full = defGetBoolean(option);
	}
	return full;
}

/*
 * All tables of the database except the log.  As in VACUUM, those that the current user may
 * not vacuum are skipped with a WARNING.
 */
static List *
all_tables_without(Oid log)
{
	Relation	catalog = table_open(RelationRelationId, AccessShareLock);
	TableScanDesc scan = table_beginscan_catalog(catalog, 0, NULL);
	List	   *tables = NIL;
	HeapTuple	tuple;

	while (HeapTupleIsValid(tuple = heap_getnext(scan, ForwardScanDirection)))
	{
		Form_pg_class form = (Form_pg_class) GETSTRUCT(tuple);

		if (form->oid != log &&
			(form->relkind == RELKIND_RELATION || form->relkind == RELKIND_MATVIEW) &&
			(form->relpersistence != RELPERSISTENCE_TEMP ||
			 isTempOrTempToastNamespace(form->relnamespace)) &&
			raft_may_vacuum(form->oid, form))
			tables = lappend(tables, makeVacuumRelation(NULL, form->oid, NIL));
	}
	table_endscan(scan);
	table_close(catalog, AccessShareLock);
	return tables;
}

static List *
named_tables_without(List *named, Oid log)
{
	List	   *tables = NIL;
	ListCell   *cell;

	foreach(cell, named)
	{
		VacuumRelation *table = lfirst_node(VacuumRelation, cell);

		if (table->relation != NULL &&
			RangeVarGetRelid(table->relation, NoLock, true) == log)
			ereport(WARNING,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("skipping \"%s\" --- cannot rewrite the log of a Raft group",
							table->relation->relname)));
		else
			tables = lappend(tables, table);
	}
	return tables;
}

/*
 * REPACK of all tables is equivalent to VACUUM FULL, which accepts a list of tables.  Returns
 * NULL if there are options that PostgreSQL refuses for more than one table.
 */
static VacuumStmt *
repack_as_vacuum(List *options)
{
	VacuumStmt *vacuum = makeNode(VacuumStmt);
	ListCell   *cell;

	vacuum->is_vacuumcmd = true;
	vacuum->options = list_make1(makeDefElem("full", NULL, -1));
	foreach(cell, options)
	{
		DefElem    *option = lfirst_node(DefElem, cell);

		if (strcmp(option->defname, "verbose") == 0)
			vacuum->options = lappend(vacuum->options, option);
		else if ((strcmp(option->defname, "analyze") != 0 &&
				  strcmp(option->defname, "analyse") != 0 &&
				  strcmp(option->defname, "concurrently") != 0) ||
				 defGetBoolean(option))
			return NULL;
	}
	return vacuum;
}

/*
 * If the statement rewrites all tables of the database, or a list of tables, returns it as
 * a VACUUM FULL; otherwise NULL.
 */
static VacuumStmt *
rewrite_of_tables(Node *statement)
{
	List	   *repack_options;

	if (raft_is_repack_of_all(statement, &repack_options))
		return repack_as_vacuum(repack_options);
	if (IsA(statement, VacuumStmt) && is_vacuum_full((VacuumStmt *) statement))
		return (VacuumStmt *) statement;
	return NULL;
}

/* Returns the statement without the log, or NULL if no table is left. */
static PlannedStmt *
spare_the_log(PlannedStmt *planned, VacuumStmt *rewrite, Oid log, bool is_top_level)
{
	if (!IsA(planned->utilityStmt, VacuumStmt))
		PreventInTransactionBlock(is_top_level, "REPACK");

	rewrite = copyObject(rewrite);
	rewrite->rels = rewrite->rels == NIL ? all_tables_without(log) :
		named_tables_without(rewrite->rels, log);
	planned = copyObject(planned);
	planned->utilityStmt = (Node *) rewrite;
	return rewrite->rels == NIL ? NULL : planned;
}

static bool
is_drop_of_extension(Node *statement)
{
	ListCell   *cell;

	if (!IsA(statement, DropStmt) || ((DropStmt *) statement)->removeType != OBJECT_EXTENSION)
		return false;
	foreach(cell, ((DropStmt *) statement)->objects)
	{
		if (strcmp(strVal(lfirst(cell)), RAFT_EXTENSION) == 0)
			return true;
	}
	return false;
}

static void
execute(PlannedStmt *planned, const char *query_string, bool read_only_tree, ProcessUtilityContext context, ParamListInfo params,
		QueryEnvironment *environment, DestReceiver *dest, QueryCompletion *completion)
{
	bool		before = drops_extension;

	PG_TRY();
	{
		drops_extension |= is_drop_of_extension(planned->utilityStmt);
		if (prev_process_utility_hook)
			prev_process_utility_hook(planned, query_string, read_only_tree, context, params,
									  environment, dest, completion);
		else
			standard_ProcessUtility(planned, query_string, read_only_tree, context, params,
									environment, dest, completion);
	}
	PG_FINALLY();
	{
		drops_extension = before;
	}
	PG_END_TRY();
}

static void
process_utility(PlannedStmt *planned, const char *query_string, bool read_only_tree,
				ProcessUtilityContext context, ParamListInfo params, QueryEnvironment *environment,
				DestReceiver *dest, QueryCompletion *completion)
{
	VacuumStmt *rewrite = rewrite_of_tables(planned->utilityStmt);

	check_statement(planned->utilityStmt, context);
	/* every drop of the log checks this, but only after it has locked all replicated tables */
	if (is_drop_of_extension(planned->utilityStmt))
		raft_startstop_check_drop();
	if (rewrite != NULL && IsTransactionState() &&
		OidIsValid(get_extension_oid(RAFT_EXTENSION, true)))
	{
		Oid			log = raft_log_find_relation();

		if (OidIsValid(log))
			planned = spare_the_log(planned, rewrite, log, context == PROCESS_UTILITY_TOPLEVEL);
		if (planned == NULL)
			return;
	}

	execute(planned, query_string, read_only_tree, context, params, environment, dest, completion);
}

void
raft_guard_init(void)
{
	prev_check_perms_hook = ExecutorCheckPerms_hook;
	ExecutorCheckPerms_hook = check_perms;
	prev_process_utility_hook = ProcessUtility_hook;
	ProcessUtility_hook = process_utility;
}
