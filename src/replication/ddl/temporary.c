/*-------------------------------------------------------------------------
 *
 * temporary.c
 *	  Does a statement concern temporary objects, which are not replicated?
 *
 * We look at the names in the statement before it is executed.  If one that seems to concern only
 * temporary objects changes a permanent one, statement.c refuses it.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/temporary.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/catalog.h"
#include "catalog/namespace.h"
#include "catalog/pg_attrdef.h"
#include "catalog/pg_class.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_policy.h"
#include "catalog/pg_rewrite.h"
#include "catalog/pg_statistic_ext.h"
#include "catalog/pg_trigger.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "replication/ddl/session_bound.h"
#include "replication/indexes/invalid.h"
#include "server/catalog/table.h"
#include "storage/lmgr.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

/* --- objects --- */

/* Reads the catalog as the current command has left it.  InvalidOid = the object has none. */
static Oid
schema_of(Oid class_id, Oid object_id)
{
	Relation	catalog;
	HeapTuple	tuple;
	Datum		schema;
	bool		isnull;

	if (class_id == NamespaceRelationId)
		return get_namespace_name(object_id) != NULL ? object_id : InvalidOid;
	if (class_id == AttrDefaultRelationId)	/* PostgreSQL reports it by its column */
		return get_rel_namespace(object_id);
	if (class_id != PolicyRelationId && class_id != TriggerRelationId &&
		class_id != RewriteRelationId &&
		(!is_objectclass_supported(class_id) ||
		 get_object_attnum_namespace(class_id) == InvalidAttrNumber))
		return InvalidOid;
	tuple = raft_altered_tuple(class_id, object_id);
	if (!HeapTupleIsValid(tuple))
		return InvalidOid;
	if (class_id == PolicyRelationId)
		return get_rel_namespace(((Form_pg_policy) GETSTRUCT(tuple))->polrelid);
	if (class_id == RewriteRelationId)
		return get_rel_namespace(((Form_pg_rewrite) GETSTRUCT(tuple))->ev_class);
	if (class_id == TriggerRelationId)
		return get_rel_namespace(((Form_pg_trigger) GETSTRUCT(tuple))->tgrelid);
	if (class_id == StatisticExtRelationId &&	/* temporary if either it or its table is */
		!isAnyTempNamespace(((Form_pg_statistic_ext) GETSTRUCT(tuple))->stxnamespace))
		return get_rel_namespace(((Form_pg_statistic_ext) GETSTRUCT(tuple))->stxrelid);
	catalog = table_open(class_id, AccessShareLock);
	schema = heap_getattr(tuple, get_object_attnum_namespace(class_id), RelationGetDescr(catalog),
						  &isnull);
	table_close(catalog, AccessShareLock);
	return DatumGetObjectId(schema);
}

bool
raft_is_in_temporary_schema(const ObjectAddress *object)
{
	return isAnyTempNamespace(schema_of(object->classId, object->objectId));
}

bool
raft_is_temporary_object(const ObjectAddress *object)
{
	return raft_is_in_temporary_schema(object) || raft_is_session_bound(object);
}

/* What a failed REINDEX CONCURRENTLY has left on this node. */
static bool
is_leftover(Oid relation)
{
	return raft_index_is_invalid(relation) && raft_is_name_of_copy(get_rel_name(relation));
}

/* TOAST relations have other names on each node. */
static bool
is_local_schema(Oid schema)
{
	return isAnyTempNamespace(schema) || IsToastNamespace(schema);
}

bool
raft_is_local_relation(Oid relation)
{
	ObjectAddress object = {RelationRelationId, relation, 0};

	return is_local_schema(get_rel_namespace(relation)) || is_leftover(relation) ||
		raft_is_session_bound(&object);
}

bool
raft_is_permanent_object(const ObjectAddress *object)
{
	Oid			schema = schema_of(object->classId, object->objectId);

	return OidIsValid(schema) && !is_local_schema(schema) &&
		(object->classId != RelationRelationId || !is_leftover(object->objectId));
}

/* --- names --- */

/* Which kinds of objects does a statement name? */
typedef struct Named
{
	bool		permanent;
	bool		temporary;
} Named;

static void
add(Named *named, bool is_temporary)
{
	named->permanent |= !is_temporary;
	named->temporary |= is_temporary;
}

static void
add_schema(Named *named, const char *name)
{
	add(named, isAnyTempNamespace(LookupNamespaceNoError(name)));
}

static void
add_relation(Named *named, RangeVar *name)
{
	Oid			relation = RangeVarGetRelid(name, NoLock, true);

	if (OidIsValid(relation))
		add(named, raft_is_local_relation(relation));
}

/* The name of something that belongs to a relation stands after that of the relation. */
static void
add_relation_member(Named *named, List *name)
{
	if (list_length(name) > 1)
		add_relation(named, makeRangeVarFromNameList(list_truncate(list_copy(name),
																   list_length(name) - 1)));
}

static void
add_other_object(Named *named, ObjectType type, Node *name)
{
	Relation	relation = NULL;
	ObjectAddress object = get_object_address(type, name, &relation, AccessShareLock, true);

	if (relation != NULL)
		table_close(relation, AccessShareLock);
	if (!OidIsValid(object.objectId))
		return;
	add(named, raft_is_temporary_object(&object));
	if (relation == NULL && object.classId != RelationRelationId)
		UnlockDatabaseObject(object.classId, object.objectId, 0, AccessShareLock);
}

static void add_objects(Named *named, ObjectType type, List *names);

static void
add_object(Named *named, ObjectType type, Node *name)
{
	switch (type)
	{
		case OBJECT_TABLE:
		case OBJECT_INDEX:
		case OBJECT_SEQUENCE:
		case OBJECT_VIEW:
		case OBJECT_MATVIEW:
		case OBJECT_FOREIGN_TABLE:
			add_relation(named, IsA(name, RangeVar) ? (RangeVar *) name :
						 makeRangeVarFromNameList((List *) name));
			break;
		case OBJECT_COLUMN:
		case OBJECT_TABCONSTRAINT:
		case OBJECT_TRIGGER:
		case OBJECT_RULE:
		case OBJECT_POLICY:
			add_relation_member(named, (List *) name);
			break;
		case OBJECT_SCHEMA:
			add_schema(named, strVal(name));
			break;
		case OBJECT_TYPE:
		case OBJECT_DOMAIN:
			add_other_object(named, type, IsA(name, List) ?
							 (Node *) makeTypeNameFromNameList((List *) name) : name);
			break;
		case OBJECT_CAST:
			add_objects(named, OBJECT_TYPE, (List *) name);
			named->permanent &= !named->temporary;
			break;
		case OBJECT_AGGREGATE:
		case OBJECT_COLLATION:
		case OBJECT_CONVERSION:
		case OBJECT_DOMCONSTRAINT:
		case OBJECT_FUNCTION:
		case OBJECT_OPCLASS:
		case OBJECT_OPERATOR:
		case OBJECT_OPFAMILY:
		case OBJECT_PROCEDURE:
		case OBJECT_ROUTINE:
		case OBJECT_STATISTIC_EXT:
		case OBJECT_TSCONFIGURATION:
		case OBJECT_TSDICTIONARY:
		case OBJECT_TSPARSER:
		case OBJECT_TSTEMPLATE:
			add_other_object(named, type, name);
			break;
		default:				/* in no schema */
			break;
	}
}

static void
add_objects(Named *named, ObjectType type, List *names)
{
	ListCell   *cell;

	foreach(cell, names)
		add_object(named, type, lfirst(cell));
}

/* --- what is created --- */

/* The schema need not exist: an event trigger may create it.  NULL = the first of the path. */
static void
add_new_in_schema(Named *named, const char *schema)
{
	List	   *path = schema == NULL ? fetch_search_path(false) : NIL;

	if (schema == NULL)
		add(named, path != NIL && isAnyTempNamespace(linitial_oid(path)));
	else if (strcmp(schema, "pg_temp") == 0)
		add(named, true);
	else
		add_schema(named, schema);
}

static void
add_new_relation(Named *named, const RangeVar *name)
{
	if (name->relpersistence == RELPERSISTENCE_TEMP)
		add(named, true);
	else
		add_new_in_schema(named, name->schemaname);
}

/* The names in a query. */
typedef struct Sources
{
	List	   *relations;		/* RangeVar */
	List	   *queries;		/* String: those of WITH */
} Sources;

static bool
find_sources(Node *node, void *context)
{
	Sources    *sources = context;

	if (node == NULL)
		return false;
	if (IsA(node, RangeVar))
		sources->relations = lappend(sources->relations, node);
	else if (IsA(node, CommonTableExpr))
		sources->queries = lappend(sources->queries,
								   makeString(((CommonTableExpr *) node)->ctename));
	return raw_expression_tree_walker(node, find_sources, context);
}

/* A view of a temporary table is temporary, too.  If we miss that, session_bound.c finds out. */
static bool
uses_temporary(Node *query)
{
	Sources		sources = {NIL, NIL};
	ListCell   *cell;

	(void) find_sources(query, &sources);
	foreach(cell, sources.relations)
	{
		RangeVar   *name = lfirst(cell);
		Oid			relation = RangeVarGetRelid(name, NoLock, true);

		if (OidIsValid(relation) && get_rel_persistence(relation) == RELPERSISTENCE_TEMP &&
			!list_member(sources.queries, makeString(name->relname)))
			return true;
	}
	return false;
}

static void
add_new_object(Named *named, List *names)
{
	char	   *schema;
	char	   *name;

	DeconstructQualifiedName(names, &schema, &name);
	add_new_in_schema(named, schema);
}

/* PostgreSQL refuses anything but a table. */
static void
add_new_statistics(Named *named, const CreateStatsStmt *statement)
{
	if (statement->defnames != NIL)
		add_new_object(named, statement->defnames);
	if (IsA(linitial(statement->relations), RangeVar))
		add_relation(named, linitial(statement->relations));
	named->permanent &= !named->temporary;
}

static void
add_granted(Named *named, const GrantStmt *statement)
{
	if (statement->targtype == ACL_TARGET_ALL_IN_SCHEMA)
		add_objects(named, OBJECT_SCHEMA, statement->objects);
	else if (statement->targtype == ACL_TARGET_OBJECT)
		add_objects(named, statement->objtype, statement->objects);
}

/* --- statements --- */

static void
add_created(Named *named, Node *statement)
{
	switch (nodeTag(statement))
	{
		case T_CreateStmt:
		case T_CreateForeignTableStmt:
			add_new_relation(named, ((CreateStmt *) statement)->relation);
			break;
		case T_CreateTableAsStmt:
			add_new_relation(named, ((CreateTableAsStmt *) statement)->into->rel);
			break;
		case T_CreateSeqStmt:
			add_new_relation(named, ((CreateSeqStmt *) statement)->sequence);
			break;
		case T_ViewStmt:
			if (uses_temporary(((ViewStmt *) statement)->query))
				add(named, true);
			else
				add_new_relation(named, ((ViewStmt *) statement)->view);
			break;
		case T_CompositeTypeStmt:
			add_new_relation(named, ((CompositeTypeStmt *) statement)->typevar);
			break;
		case T_CreateEnumStmt:
			add_new_object(named, ((CreateEnumStmt *) statement)->typeName);
			break;
		case T_CreateRangeStmt:
			add_new_object(named, ((CreateRangeStmt *) statement)->typeName);
			break;
		case T_CreateDomainStmt:
			add_new_object(named, ((CreateDomainStmt *) statement)->domainname);
			break;
		case T_CreateFunctionStmt:
			add_new_object(named, ((CreateFunctionStmt *) statement)->funcname);
			break;
		case T_DefineStmt:
			add_new_object(named, ((DefineStmt *) statement)->defnames);
			break;
		case T_CreateOpClassStmt:
			add_new_object(named, ((CreateOpClassStmt *) statement)->opclassname);
			break;
		case T_CreateOpFamilyStmt:
			add_new_object(named, ((CreateOpFamilyStmt *) statement)->opfamilyname);
			break;
		case T_CreateConversionStmt:
			add_new_object(named, ((CreateConversionStmt *) statement)->conversion_name);
			break;
		case T_CreateCastStmt:
			add_object(named, OBJECT_TYPE, (Node *) ((CreateCastStmt *) statement)->sourcetype);
			add_object(named, OBJECT_TYPE, (Node *) ((CreateCastStmt *) statement)->targettype);
			named->permanent &= !named->temporary;	/* it is dropped with either type */
			break;
		case T_CreateTransformStmt:
			add_object(named, OBJECT_TYPE, (Node *) ((CreateTransformStmt *) statement)->type_name);
			break;
		case T_CreateStatsStmt:
			add_new_statistics(named, (CreateStatsStmt *) statement);
			break;
		case T_IndexStmt:
			add_relation(named, ((IndexStmt *) statement)->relation);
			break;
		case T_CreateTrigStmt:
			add_relation(named, ((CreateTrigStmt *) statement)->relation);
			break;
		case T_RuleStmt:
			add_relation(named, ((RuleStmt *) statement)->relation);
			break;
		case T_CreatePolicyStmt:
			add_relation(named, ((CreatePolicyStmt *) statement)->table);
			break;
		default:
			break;
	}
}

static void
add_default_privileges(Named *named, const AlterDefaultPrivilegesStmt *statement)
{
	ListCell   *cell;

	foreach(cell, statement->options)
	{
		const DefElem *option = lfirst_node(DefElem, cell);

		if (strcmp(option->defname, "schemas") == 0)
			add_objects(named, OBJECT_SCHEMA, (List *) option->arg);
	}
}

static void
add_altered(Named *named, Node *statement)
{
	switch (nodeTag(statement))
	{
		case T_AlterTableStmt:
			add_relation(named, ((AlterTableStmt *) statement)->relation);
			break;
		case T_AlterSeqStmt:
			add_relation(named, ((AlterSeqStmt *) statement)->sequence);
			break;
		case T_AlterPolicyStmt:
			add_relation(named, ((AlterPolicyStmt *) statement)->table);
			break;
		case T_AlterEnumStmt:
			add_object(named, OBJECT_TYPE, (Node *) ((AlterEnumStmt *) statement)->typeName);
			break;
		case T_AlterTypeStmt:
			add_object(named, OBJECT_TYPE, (Node *) ((AlterTypeStmt *) statement)->typeName);
			break;
		case T_AlterDomainStmt:
			add_object(named, OBJECT_DOMAIN, (Node *) ((AlterDomainStmt *) statement)->typeName);
			break;
		case T_AlterFunctionStmt:
			add_object(named, ((AlterFunctionStmt *) statement)->objtype,
					   (Node *) ((AlterFunctionStmt *) statement)->func);
			break;
		case T_AlterOperatorStmt:
			add_object(named, OBJECT_OPERATOR,
					   (Node *) ((AlterOperatorStmt *) statement)->opername);
			break;
		case T_AlterStatsStmt:
			add_object(named, OBJECT_STATISTIC_EXT,
					   (Node *) ((AlterStatsStmt *) statement)->defnames);
			break;
		case T_AlterTSDictionaryStmt:
			add_object(named, OBJECT_TSDICTIONARY,
					   (Node *) ((AlterTSDictionaryStmt *) statement)->dictname);
			break;
		case T_AlterTSConfigurationStmt:
			add_object(named, OBJECT_TSCONFIGURATION,
					   (Node *) ((AlterTSConfigurationStmt *) statement)->cfgname);
			break;
		case T_AlterOpFamilyStmt:
			add_object(named, OBJECT_OPFAMILY,
					   (Node *) lcons(makeString(((AlterOpFamilyStmt *) statement)->amname),
									  list_copy(((AlterOpFamilyStmt *) statement)->opfamilyname)));
			break;
		case T_AlterDefaultPrivilegesStmt:
			add_default_privileges(named, (AlterDefaultPrivilegesStmt *) statement);
			break;
		case T_RaftClusterStmt:
			add_relation(named, raft_clustered_table(statement));
			break;
		case T_RefreshMatViewStmt:
			add_relation(named, ((RefreshMatViewStmt *) statement)->relation);
			break;
		default:
			break;
	}
}

/* Statements about any type of object.  A relation's members have its name in a separate field. */
static void
add_any(Named *named, Node *statement)
{
	switch (nodeTag(statement))
	{
		case T_DropStmt:
			add_objects(named, ((DropStmt *) statement)->removeType,
						((DropStmt *) statement)->objects);
			break;
		case T_RenameStmt:
			if (((RenameStmt *) statement)->relation != NULL)
				add_relation(named, ((RenameStmt *) statement)->relation);
			else if (((RenameStmt *) statement)->renameType == OBJECT_SCHEMA)
				add_schema(named, ((RenameStmt *) statement)->subname);
			else if (((RenameStmt *) statement)->renameType == OBJECT_DOMCONSTRAINT)
				add_object(named, OBJECT_DOMAIN, ((RenameStmt *) statement)->object);
			else
				add_object(named, ((RenameStmt *) statement)->renameType,
						   ((RenameStmt *) statement)->object);
			break;
		case T_AlterObjectSchemaStmt:
			if (((AlterObjectSchemaStmt *) statement)->relation != NULL)
				add_relation(named, ((AlterObjectSchemaStmt *) statement)->relation);
			else
				add_object(named, ((AlterObjectSchemaStmt *) statement)->objectType,
						   ((AlterObjectSchemaStmt *) statement)->object);
			break;
		case T_AlterObjectDependsStmt:
			if (((AlterObjectDependsStmt *) statement)->relation != NULL)
				add_relation(named, ((AlterObjectDependsStmt *) statement)->relation);
			else
				add_object(named, ((AlterObjectDependsStmt *) statement)->objectType,
						   ((AlterObjectDependsStmt *) statement)->object);
			break;
		case T_AlterOwnerStmt:
			add_object(named, ((AlterOwnerStmt *) statement)->objectType,
					   ((AlterOwnerStmt *) statement)->object);
			break;
		case T_CommentStmt:
			add_object(named, ((CommentStmt *) statement)->objtype,
					   ((CommentStmt *) statement)->object);
			break;
		case T_SecLabelStmt:
			add_object(named, ((SecLabelStmt *) statement)->objtype,
					   ((SecLabelStmt *) statement)->object);
			break;
		case T_AlterExtensionContentsStmt:
			add(named, false);
			add_object(named, ((AlterExtensionContentsStmt *) statement)->objtype,
					   ((AlterExtensionContentsStmt *) statement)->object);
			break;
		case T_GrantStmt:
			add_granted(named, (GrantStmt *) statement);
			break;
		default:
			add_created(named, statement);
			add_altered(named, statement);
			break;
	}
}

RaftConcern
raft_ddl_concern(Node *statement)
{
	Named		named = {false, false};

	add_any(&named, statement);
	if (!named.temporary)
		return RAFT_CONCERNS_PERMANENT;
	return named.permanent ? RAFT_CONCERNS_BOTH : RAFT_CONCERNS_TEMPORARY;
}
