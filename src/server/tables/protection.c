/*-------------------------------------------------------------------------
 *
 * protection.c
 *	  Protects the extension's objects against changes.
 *
 * The workers look up the tables by name and rely on their columns.  A renamed table, an added
 * column or a trigger would make the workers fail, or let others act with their privileges.  So any
 * alteration of a member of the extension by SQL is refused, after it has been made and before it
 * is committed.  The exceptions are GRANT, REVOKE, COMMENT, a change of owner, the extension's own
 * scripts, and pg_upgrade.
 *
 * Other sessions may not lock the extension's tables either, because the workers would have to wait
 * for them.  For writes, see write_permission.c.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_class.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_policy.h"
#include "catalog/pg_rewrite.h"
#include "catalog/pg_trigger.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "rewrite/rewriteHandler.h"
#include "server/tables/protection.h"
#include "server/tables/table.h"
#include "util/catalog_rows.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

/* True while DROP EXTENSION raft_pg is executing. */
static bool drops_extension = false;

static bool query_locks_member(Node *node, void *views);

/* --- alterations --- */

bool
raft_is_extension_member(Oid class_id, Oid object_id)
{
	Oid			extension = get_extension_oid(RAFT_EXTENSION, true);

	return OidIsValid(extension) && getExtensionOfObject(class_id, object_id) == extension;
}

/*
 * Returns true if the current command has changed the object's owner.  The syscache still has the
 * old row, because the command counter has not been incremented yet.
 */
static bool
owner_changed(Oid class_id, Oid object_id)
{
	AttrNumber	owner = get_object_attnum_owner(class_id);
	int			cache = get_object_catcache_oid(class_id);
	HeapTuple	before;
	HeapTuple	after;

	if (owner == InvalidAttrNumber || cache < 0)
		return false;

	before = SearchSysCacheCopy1(cache, ObjectIdGetDatum(object_id));
	after = raft_altered_tuple(class_id, object_id);
	return HeapTupleIsValid(before) && HeapTupleIsValid(after) &&
		DatumGetObjectId(raft_catalog_value(class_id, before, owner)) !=
		DatumGetObjectId(raft_catalog_value(class_id, after, owner));
}

/*
 * For the post-alter hook of an extension: returns true if the ALTER EXTENSION was an ADD or DROP
 * of a member object.  We conclude that if the current transaction has not written the extension's
 * row in pg_extension, which the other forms, such as UPDATE, modify.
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

/*
 * Raises an ERROR if the relation, which is being altered, belongs to raft_pg.  Ignores InvalidOid.
 */
static void
check_relation(Oid relation)
{
	if (OidIsValid(relation) && raft_is_extension_member(RelationRelationId, relation))
		refuse_alteration(RelationRelationId, relation);
}

/* Returns the relation of a trigger, rule, policy or constraint; InvalidOid for other objects. */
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
	/*
	 * Refuse a new column, trigger, rule, policy or constraint on one of our tables.  The internal
	 * triggers of a foreign key that references the table are allowed.
	 */
	if (class_id == RelationRelationId && sub_id != 0)
		check_relation(object_id);
	else if (create == NULL || !create->is_internal)
		check_relation(relation_of_new(class_id, object_id));
}

/*
 * Raises an ERROR if the altered object belongs to raft_pg or is a trigger or rule on one of its
 * tables, or if objects were added to or dropped from the extension.  Internal changes and changes
 * of owner are permitted.
 */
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
					 errmsg("cannot add objects to extension %s or take them from it",
							RAFT_EXTENSION)));
	}
	else if (class_id == TriggerRelationId || class_id == RewriteRelationId)
		check_relation(relation_of_new(class_id, object_id));
	else if (raft_is_extension_member(class_id, object_id) && !owner_changed(class_id, object_id))
		refuse_alteration(class_id, object_id);
}

void
raft_protection_object_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id,
							  const void *arg)
{
	if (access == OAT_POST_CREATE)
		check_created(class_id, object_id, sub_id, arg);
	else if (access == OAT_POST_ALTER)
		check_altered(class_id, object_id, arg);
	else if (access == OAT_DROP && class_id == RelationRelationId && sub_id != 0 &&
			 raft_is_extension_member(class_id, object_id))
		refuse_alteration(class_id, object_id);
}

/* --- locks --- */

/*
 * Returns true if LOCK TABLE on this relation would lock a relation of raft_pg.  For a view, it
 * also locks the relations in the view's query, recursively.  *views lists the views already
 * visited.
 */
static bool
locks_member(Oid relation, List **views)
{
	Relation	view;
	bool		found;

	if (raft_is_extension_member(RelationRelationId, relation))
		return true;
	if (get_rel_relkind(relation) != RELKIND_VIEW || list_member_oid(*views, relation))
		return false;
	*views = lappend_oid(*views, relation);
	view = table_open(relation, AccessShareLock);
	found = query_locks_member((Node *) get_view_query(view), views);
	table_close(view, AccessShareLock);
	return found;
}

/* Tree walker for locks_member(): checks the relations in a query and in its subqueries. */
static bool
query_locks_member(Node *node, void *views)
{
	if (node == NULL)
		return false;
	if (!IsA(node, Query))
		return expression_tree_walker(node, query_locks_member, views);
	foreach_node(RangeTblEntry, entry, ((Query *) node)->rtable)
	{
		if (entry->rtekind == RTE_RELATION && locks_member(entry->relid, views))
			return true;
	}
	return query_tree_walker((Query *) node, query_locks_member, views, QTW_IGNORE_JOINALIASES);
}

/*
 * Refuses LOCK TABLE on a relation of raft_pg.  ACCESS SHARE mode is allowed, because every reader
 * takes it, and pg_dump does so with LOCK TABLE.
 */
static void
check_lock(const LockStmt *statement)
{
	List	   *views = NIL;

	if (statement->mode == AccessShareLock || !OidIsValid(get_extension_oid(RAFT_EXTENSION, true)))
		return;
	foreach_node(RangeVar, table, statement->relations)
	{
		Oid			relation = RangeVarGetRelid(table, NoLock, true);

		if (OidIsValid(relation) && locks_member(relation, &views))
			ereport(ERROR,
					(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
					 errmsg("cannot lock relation \"%s\"", table->relname),
					 errdetail("The workers of extension %s would wait for the lock.",
							   RAFT_EXTENSION),
					 errhint("ACCESS SHARE MODE is possible.")));
	}
}

/* --- statements --- */

/*
 * Returns the table that a statement alters or renames, or NULL if it alters none or only changes
 * the owner.  We need this because the object access hook is not called for every form of ALTER
 * TABLE.
 */
static RangeVar *
altered_table(Node *statement)
{
	if (IsA(statement, RenameStmt))
		return ((RenameStmt *) statement)->relation;
	if (IsA(statement, AlterTableStmt))
	{
		foreach_node(AlterTableCmd, command, ((AlterTableStmt *) statement)->cmds)
		{
			if (command->subtype != AT_ChangeOwner)
				return ((AlterTableStmt *) statement)->relation;
		}
	}
	return NULL;
}

bool
raft_is_drop_of_extension(Node *statement)
{
	if (!IsA(statement, DropStmt) || ((DropStmt *) statement)->removeType != OBJECT_EXTENSION)
		return false;
	foreach_ptr(String, name, ((DropStmt *) statement)->objects)
	{
		if (strcmp(strVal(name), RAFT_EXTENSION) == 0)
			return true;
	}
	return false;
}

/*
 * Raises an ERROR for LOCK TABLE on a relation of raft_pg in any mode but ACCESS SHARE, and for a
 * statement that renames such a relation or alters more than its owner.
 */
static void
check_statement(Node *statement)
{
	RangeVar   *table = altered_table(statement);

	if (IsA(statement, LockStmt))
		check_lock((LockStmt *) statement);
	if (table != NULL)
		check_relation(RangeVarGetRelid(table, NoLock, true));
}

void
raft_protection_utility(const RaftUtility *call)
{
	bool		before = drops_extension;

	if (!creating_extension && !IsBinaryUpgrade)
		check_statement(call->planned->utilityStmt);
	PG_TRY();
	{
		drops_extension |= raft_is_drop_of_extension(call->planned->utilityStmt);
		raft_utility_next(call);
	}
	PG_FINALLY();
	{
		drops_extension = before;
	}
	PG_END_TRY();
}

bool
raft_extension_is_being_dropped(void)
{
	return drops_extension;
}

/* --- restoring a dump --- */

/*
 * A dump made with --clean drops the extension and creates it again, but it does not contain the
 * node. Executing that DROP EXTENSION would destroy the node, and refusing it would end a restore
 * that stops at errors.  So we skip it; the CREATE EXTENSION that follows says IF NOT EXISTS.
 *
 * Anybody else who drops the extension must not be told falsely that it has worked.  We recognize a
 * dump by the settings with which pg_dump begins every script.
 */

/*
 * Returns true if check_function_bodies is off and search_path is empty, as a script of pg_dump
 * sets them.  Such a script also sets row_security, but we cannot test that, because its value
 * depends on an option of pg_restore.
 */
bool
raft_is_restoring(void)
{
	return !check_function_bodies && namespace_search_path[0] == '\0';
}

/* Returns true for DROP EXTENSION as a dump has it: of raft_pg alone, and without CASCADE. */
static bool
is_drop(Node *statement)
{
	return raft_is_drop_of_extension(statement) &&
		list_length(((DropStmt *) statement)->objects) == 1 &&
		((DropStmt *) statement)->behavior == DROP_RESTRICT;
}

/*
 * Returns true for COMMENT ON EXTENSION raft_pg by a role that is no superuser.  The owner of the
 * database may restore its dump, but does not own the extension, so the statement would fail.
 */
static bool
is_forbidden_comment(Node *statement)
{
	const CommentStmt *comment = (const CommentStmt *) statement;

	return IsA(statement, CommentStmt) && comment->objtype == OBJECT_EXTENSION &&
		strcmp(strVal(comment->object), RAFT_EXTENSION) == 0 && !superuser();
}

/*
 * Returns true for CREATE EXTENSION IF NOT EXISTS raft_pg by a role that is no superuser.
 *
 * That statement would fail when the owner of a database restores a copy or a database for tests,
 * which does not need the extension.  We do not require the settings of a dump here, because Rails
 * loads its schema.rb without them.
 */
static bool
is_forbidden_creation(Node *statement)
{
	const CreateExtensionStmt *create = (const CreateExtensionStmt *) statement;

	return IsA(statement, CreateExtensionStmt) && create->if_not_exists &&
		strcmp(create->extname, RAFT_EXTENSION) == 0 && !superuser();
}

/* Returns true for SECURITY LABEL FOR raft_pg on a database.  A restored database has no node. */
static bool
is_node_label(Node *statement)
{
	const SecLabelStmt *label = (const SecLabelStmt *) statement;

	return IsA(statement, SecLabelStmt) && label->objtype == OBJECT_DATABASE &&
		label->provider != NULL && strcmp(label->provider, RAFT_EXTENSION) == 0;
}

void
raft_restore_utility(const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;

	if (call->context == PROCESS_UTILITY_TOPLEVEL && is_forbidden_creation(statement))
		ereport(NOTICE, (errmsg("only a superuser can create extension %s, skipping", RAFT_EXTENSION)));
	else if (raft_is_restoring() && call->context == PROCESS_UTILITY_TOPLEVEL && !IsBinaryUpgrade &&
			 (is_forbidden_comment(statement) || is_node_label(statement) ||
			  (is_drop(statement) && OidIsValid(get_extension_oid(RAFT_EXTENSION, true)))))
		ereport(NOTICE, (errmsg("a dump does not replace extension %s, skipping", RAFT_EXTENSION)));
	else
		raft_utility_next(call);
}
