/*-------------------------------------------------------------------------
 *
 * classify.c
 *	  Which objects are replicated, and which of them a statement concerns.
 *
 * We look at the names in the statement before it is executed.  If a statement that is not listed
 * here touches a replicated object, statement.c refuses it.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/ddl.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/catalog.h"
#include "catalog/dependency.h"
#include "catalog/heap.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_class.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_index.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_policy.h"
#include "catalog/pg_shdepend.h"
#include "catalog/pg_type.h"
#include "commands/sequence.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "nodes/value.h"
#include "parser/parse_type.h"
#include "replication/ddl/dependencies.h"
#include "replication/writeset/replicated.h"
#include "server/catalog/named.h"
#include "server/catalog/table.h"
#include "storage/lmgr.h"
#include "utils/acl.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/* --- objects --- */

bool
raft_is_replicated_schema(Oid schema)
{
	const char *name;

	if (!OidIsValid(schema) || IsCatalogNamespace(schema))
		return false;
	name = get_namespace_name(schema);
	return name != NULL && raft_named_contains(name, RAFT_NAMED_SCHEMA);
}

/* A sequence belongs to the table that owns it. */
static Oid
owner_of_sequence(Oid sequence)
{
	Oid			table;
	int32		column;

	if (sequenceIsOwned(sequence, DEPENDENCY_AUTO, &table, &column) ||
		sequenceIsOwned(sequence, DEPENDENCY_INTERNAL, &table, &column))
		return table;
	return InvalidOid;
}

/* An invalid index, left by a failed REINDEX CONCURRENTLY, is local; a partitioned one is not. */
static bool
is_invalid_index(Oid index)
{
	HeapTuple	tuple = SearchSysCache1(INDEXRELID, ObjectIdGetDatum(index));
	bool		is_invalid = HeapTupleIsValid(tuple) &&
		!((Form_pg_index) GETSTRUCT(tuple))->indisvalid;

	if (HeapTupleIsValid(tuple))
		ReleaseSysCache(tuple);
	return is_invalid;
}

static bool
is_replicated_relation(Oid relation)
{
	char		kind = get_rel_relkind(relation);	/* zero if it has been dropped */

	if (kind == '\0' || get_rel_persistence(relation) == RELPERSISTENCE_TEMP)
		return false;
	switch (kind)
	{
		case RELKIND_INDEX:
			if (is_invalid_index(relation))
				return false;
			relation = IndexGetRelation(relation, true);
			break;
		case RELKIND_PARTITIONED_INDEX:
			relation = IndexGetRelation(relation, true);
			break;
		case RELKIND_SEQUENCE:
			if (OidIsValid(owner_of_sequence(relation)))
				relation = owner_of_sequence(relation);
			break;
	}
	return raft_is_replicated_schema(get_rel_namespace(relation)) || raft_is_replicated(relation);
}

/* A constraint belongs to its table; those of domains are in the domain's schema. */
static bool
is_replicated_constraint(Oid constraint)
{
	HeapTuple	tuple = SearchSysCache1(CONSTROID, ObjectIdGetDatum(constraint));
	Form_pg_constraint form;
	bool		is_replicated;

	if (!HeapTupleIsValid(tuple))
		return false;
	form = (Form_pg_constraint) GETSTRUCT(tuple);
	is_replicated = OidIsValid(form->conrelid) ? is_replicated_relation(form->conrelid) :
		raft_is_replicated_schema(form->connamespace);
	ReleaseSysCache(tuple);
	return is_replicated;
}

static bool
is_replicated_policy(Oid policy)
{
	HeapTuple	tuple = raft_altered_tuple(PolicyRelationId, policy);

	return HeapTupleIsValid(tuple) &&
		is_replicated_relation(((Form_pg_policy) GETSTRUCT(tuple))->polrelid);
}

bool
raft_is_replicated_object(const ObjectAddress *object)
{
	if (object->classId == ConstraintRelationId)
		return is_replicated_constraint(object->objectId);
	if (object->classId == PolicyRelationId)
		return is_replicated_policy(object->objectId);
	if (object->classId == RelationRelationId)
		return is_replicated_relation(object->objectId);
	if (object->classId == NamespaceRelationId)
		return raft_is_replicated_schema(object->objectId);
	if (object->classId == TypeRelationId && OidIsValid(get_typ_typrelid(object->objectId)))
		return is_replicated_relation(get_typ_typrelid(object->objectId));
	return is_objectclass_supported(object->classId) &&
		raft_is_replicated_schema(get_object_namespace(object));
}

/* --- names --- */

/* Does a statement name replicated objects, and others? */
typedef struct Named
{
	bool		replicated;
	bool		other;
} Named;

static void
add(Named *named, bool is_replicated)
{
	named->replicated |= is_replicated;
	named->other |= !is_replicated;
}

static void
add_schema(Named *named, const char *name)
{
	add(named, raft_is_replicated_schema(get_namespace_oid(name, true)));
}

static void
add_relation(Named *named, RangeVar *name)
{
	Oid			relation = RangeVarGetRelid(name, NoLock, true);

	if (OidIsValid(relation))
		add(named, is_replicated_relation(relation));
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
	if (!raft_is_on_each_node(&object))
		add(named, raft_is_replicated_object(&object));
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
		default:				/* in no schema, or since 19 a property graph */
			if (raft_is_property_graph(type))
				add_object(named, OBJECT_VIEW, name);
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

static void
add_new_relation(Named *named, RangeVar *name)
{
	if (name->relpersistence != RELPERSISTENCE_TEMP &&
		(name->schemaname == NULL || strcmp(name->schemaname, "pg_temp") != 0))
		add(named, raft_is_replicated_schema(RangeVarGetCreationNamespace(name)));
}

/* A view of a temporary table is temporary, too. */
static bool
uses_temporary(Node *node, void *context)
{
	Oid			relation;

	if (node == NULL)
		return false;
	if (!IsA(node, RangeVar))
		return raw_expression_tree_walker(node, uses_temporary, context);
	relation = RangeVarGetRelid((RangeVar *) node, NoLock, true);
	return OidIsValid(relation) && get_rel_persistence(relation) == RELPERSISTENCE_TEMP;
}

static void
add_new_object(Named *named, List *names)
{
	char	   *name;

	add(named, raft_is_replicated_schema(QualifiedNameGetCreationNamespace(names, &name)));
}

/* A partition of a replicated table is replicated, wherever it is. */
static void
add_new_table(Named *named, const CreateStmt *statement)
{
	ListCell   *cell;

	if (statement->partbound != NULL)
		add_relation(named, linitial_node(RangeVar, statement->inhRelations));
	if (!named->replicated)
		add_new_relation(named, statement->relation);
	foreach(cell, named->replicated ? statement->tableElts : NIL)
	{
		if (IsA(lfirst(cell), TableLikeClause))
			add_relation(named, ((TableLikeClause *) lfirst(cell))->relation);
	}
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
			add_new_table(named, (CreateStmt *) statement);
			break;
		case T_CreateForeignTableStmt:
			add_new_table(named, &((CreateForeignTableStmt *) statement)->base);
			break;
		case T_CreateTableAsStmt:
			add_new_relation(named, ((CreateTableAsStmt *) statement)->into->rel);
			break;
		case T_CreateSeqStmt:
			add_new_relation(named, ((CreateSeqStmt *) statement)->sequence);
			break;
		case T_ViewStmt:
			if (!uses_temporary(((ViewStmt *) statement)->query, NULL))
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
			break;
		case T_CreateTransformStmt:
			add_object(named, OBJECT_TYPE, (Node *) ((CreateTransformStmt *) statement)->type_name);
			break;
		case T_CreateStatsStmt:
			/* PostgreSQL refuses anything else */
			if (IsA(linitial(((CreateStatsStmt *) statement)->relations), RangeVar))
				add_relation(named, linitial(((CreateStatsStmt *) statement)->relations));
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

/* Some forms name a second table. */
static void
add_altered_table(Named *named, const AlterTableStmt *statement)
{
	ListCell   *cell;

	add_relation(named, statement->relation);
	foreach(cell, named->replicated ? statement->cmds : NIL)
	{
		const AlterTableCmd *command = lfirst_node(AlterTableCmd, cell);

		if (command->subtype == AT_AttachPartition)
			add_relation(named, ((PartitionCmd *) command->def)->name);
		if (command->subtype == AT_AddInherit)
			add_relation(named, (RangeVar *) command->def);
	}
}

static void
add_altered(Named *named, Node *statement)
{
	switch (nodeTag(statement))
	{
		case T_AlterTableStmt:
			add_altered_table(named, (AlterTableStmt *) statement);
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
		case T_RefreshMatViewStmt:
			add_relation(named, ((RefreshMatViewStmt *) statement)->relation);
			break;
		default:
			break;
	}
}

static void
add_property_graph(Named *named, Node *statement)
{
	bool		is_new = false;
	RangeVar   *name = raft_property_graph(statement, &is_new);

	if (name == NULL)
		return;
	if (is_new)
		add_new_relation(named, name);
	else
		add_relation(named, name);
}

/* Such a statement may also concern what only some nodes have. */
static void
add_owned(Named *named, List *roles)
{
	Relation	catalog = table_open(SharedDependRelationId, AccessShareLock);
	ListCell   *cell;

	foreach(cell, roles)
	{
		ScanKeyData keys[2];
		SysScanDesc scan;
		HeapTuple	tuple;

		ScanKeyInit(&keys[0], Anum_pg_shdepend_refclassid, BTEqualStrategyNumber, F_OIDEQ,
					ObjectIdGetDatum(AuthIdRelationId));
		ScanKeyInit(&keys[1], Anum_pg_shdepend_refobjid, BTEqualStrategyNumber, F_OIDEQ,
					ObjectIdGetDatum(get_rolespec_oid(lfirst(cell), true)));
		scan = systable_beginscan(catalog, SharedDependReferenceIndexId, true, NULL, 2, keys);
		while (HeapTupleIsValid(tuple = systable_getnext(scan)))
		{
			Form_pg_shdepend depend = (Form_pg_shdepend) GETSTRUCT(tuple);
			ObjectAddress object = {depend->classid, depend->objid, 0};

			if (depend->dbid == MyDatabaseId && raft_is_replicated_object(&object))
				named->replicated = true;
		}
		systable_endscan(scan);
	}
	table_close(catalog, AccessShareLock);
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
			add_schema(named, ((AlterObjectSchemaStmt *) statement)->newschema);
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
		case T_DropOwnedStmt:
			add_owned(named, ((DropOwnedStmt *) statement)->roles);
			break;
		case T_ReassignOwnedStmt:
			add_owned(named, ((ReassignOwnedStmt *) statement)->roles);
			break;
		case T_GrantStmt:
			add_granted(named, (GrantStmt *) statement);
			break;
		default:
			add_created(named, statement);
			add_altered(named, statement);
			add_property_graph(named, statement);
			break;
	}
}

RaftConcern
raft_ddl_concern(Node *statement)
{
	Named		named = {false, false};

	add_any(&named, statement);
	if (!named.replicated)
		return RAFT_CONCERNS_OTHERS;
	return named.other ? RAFT_CONCERNS_BOTH : RAFT_CONCERNS_REPLICATED;
}
