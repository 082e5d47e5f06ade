/*-------------------------------------------------------------------------
 *
 * search_path.c
 *	  Which users' code an index runs, and the search path with which a worker runs it.
 *
 * A function in an index may call other functions by unqualified names, so on a follower it needs
 * the search path that it had on the leader.  But on the leader it ran as the role that wrote the
 * row, whereas here it runs as the table's owner.  A writer must not be able to use its search path
 * to have its own functions run as the owner.
 *
 * So a schema keeps its place in the writer's path only if it is "trusted": all roles that can
 * create objects in it have the owner's privileges anyway.  Untrusted schemas are moved to the end,
 * and are kept only if they are in the path with which an index of the table was created, contain a
 * function that such an index calls, or are "public".
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/search_path.h"

#include "access/htup_details.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_index.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_opclass.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_range.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "replication/indexes/function_settings.h"
#include "util/catalog_rows.h"
#include "util/threshold.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"
#include "utils/varlena.h"

/*
 * add_guesses() extends the search path for an index build by the schemas in which only roles with
 * the privileges of the table's owner can create objects, but only until the path has this many
 * schemas.  A database may have thousands of schemas, for example one for each tenant.
 */
#define MAX_GUESSED_SCHEMAS		100

/* --- paths as lists of OIDs --- */

/* Formats a list of schema OIDs as a value for search_path, omitting dropped and temporary ones. */
static char *
text_of(const List *schemas)
{
	StringInfoData path;

	initStringInfo(&path);
	foreach_oid(schema, schemas)
	{
		const char *name = get_namespace_name(schema);

		if (name != NULL && !isAnyTempNamespace(schema))
			appendStringInfo(&path, "%s%s", path.len > 0 ? ", " : "", quote_identifier(name));
	}
	return path.data;
}

char *
raft_search_path(void)
{
	return text_of(fetch_search_path(false));
}

/*
 * Appends a schema to a list of OIDs, unless it is there already.  pg_catalog is never added,
 * because PostgreSQL searches it first if the path does not mention it.
 */
static List *
add_schema(List *schemas, Oid schema)
{
	return OidIsValid(schema) && schema != PG_CATALOG_NAMESPACE ?
		list_append_unique_oid(schemas, schema) : schemas;
}

/*
 * Appends the OIDs of the schemas named in a search_path value to a list.  Skips pg_catalog,
 * schemas that do not exist, and those that the list has already.
 */
static List *
add_path(List *schemas, const char *path)
{
	List	   *names;

	if (!SplitIdentifierString(pstrdup(path), ',', &names))
		return schemas;
	foreach_ptr(char, name, names)
		schemas = add_schema(schemas, get_namespace_oid(name, true));
	return schemas;
}

/* --- what an index uses; PostgreSQL records no dependency on built-in objects --- */

/*
 * Returns true if the type is a range or multirange type, or a domain over one, whose subtype_diff
 * function is not built in.  GiST calls that function, but pg_depend does not link the index to it.
 */
static bool
has_users_difference(Oid type)
{
	Oid			range;

	if (type < FirstNormalObjectId)
		return false;
	type = getBaseType(type);
	range = type_is_multirange(type) ? get_multirange_range(type) : type;
	return GetSysCacheOid1(RANGETYPE, Anum_pg_range_rngsubdiff,
						   ObjectIdGetDatum(range)) >= FirstNormalObjectId;
}

bool
raft_index_has_users_range(Oid oid)
{
	HeapTuple	tuple = SearchSysCache1(INDEXRELID, ObjectIdGetDatum(oid));
	Form_pg_index index;
	bool		found = false;

	if (!HeapTupleIsValid(tuple))
		return false;
	index = (Form_pg_index) GETSTRUCT(tuple);
	for (int i = 0; i < index->indnkeyatts; i++)
		found |= has_users_difference(get_atttype(oid, i + 1)) ||
			has_users_difference(get_atttype(index->indrelid, index->indkey.values[i]));
	ReleaseSysCache(tuple);
	return found;
}

bool
raft_index_runs_users_code(Oid index)
{
	foreach_ptr(FormData_pg_depend, dependency,
				raft_catalog_dependencies(RelationRelationId, index, NULL))
	{
		Oid			catalog = dependency->refclassid;

		if (catalog == ProcedureRelationId || catalog == OperatorRelationId ||
			catalog == OperatorClassRelationId || catalog == TypeRelationId)
			return true;
	}
	return raft_index_has_users_range(index);
}

bool
raft_index_calls_functions(Oid index, List **functions)
{
	List	   *found = NIL;
	bool		has_others = raft_index_has_users_range(index);

	foreach_ptr(FormData_pg_depend, used,
				raft_catalog_dependencies(RelationRelationId, index, NULL))
	{
		if (used->refclassid == ProcedureRelationId)
			found = lappend_oid(found, used->refobjid);
		else if (used->refclassid == OperatorRelationId)
			found = lappend_oid(found, get_opcode(used->refobjid));
		else if (used->refclassid == TypeRelationId)
			has_others |= get_typtype(used->refobjid) == TYPTYPE_DOMAIN;
		else if (used->refclassid == OperatorClassRelationId)
			has_others |= !OidIsValid(getExtensionOfObject(used->refclassid, used->refobjid));
	}
	if (functions != NULL)
		*functions = found;
	return found != NIL || has_others;
}

/*
 * Appends the schemas of the non-built-in functions that the index calls directly to the list of
 * OIDs "schemas", without duplicates or pg_catalog, and returns the list.
 */
static List *
add_schemas_of_functions(List *schemas, Oid index)
{
	List	   *functions;

	(void) raft_index_calls_functions(index, &functions);
	foreach_oid(function, functions)
		schemas = add_schema(schemas, get_func_namespace(function));
	return schemas;
}

/* --- choosing the path --- */

/* Returns true if "role" has all the privileges of "owner".  Returns false for ACL_ID_PUBLIC. */
static bool
can_act_as(Oid role, Oid owner)
{
	return role != ACL_ID_PUBLIC && has_privs_of_role(role, owner);
}

/*
 * Returns true if every role that can create objects in the schema has the privileges of "owner"
 * anyway, and so gains nothing if the owner runs a function from that schema.
 */
static bool
is_trusted(Oid schema, Oid owner)
{
	HeapTuple	tuple = SearchSysCacheCopy1(NAMESPACEOID, ObjectIdGetDatum(schema));
	bool		isnull;
	Datum		datum;
	const Acl  *acl;

	if (!HeapTupleIsValid(tuple) ||
		!can_act_as(RAFT_FORM(pg_namespace, tuple)->nspowner, owner))
		return false;
	datum = SysCacheGetAttr(NAMESPACEOID, tuple, Anum_pg_namespace_nspacl, &isnull);
	acl = isnull ? NULL : DatumGetAclP(datum);
	for (int i = 0; acl != NULL && i < ACL_NUM(acl); i++)
	{
		if ((ACLITEM_GET_PRIVS(ACL_DAT(acl)[i]) & ACL_CREATE) != 0 &&
			!can_act_as(ACL_DAT(acl)[i].ai_grantee, owner))
			return false;
	}
	return true;
}

/*
 * Returns the OIDs of the schemas in which the table's owner is assumed to accept functions for its
 * indexes, whoever can create objects there: those in the search paths with which the table's
 * indexes were created, those of the functions that they call directly, and "public".
 */
static List *
relied_on(Relation table)
{
	List	   *schemas = NIL;

	foreach_oid(index, RelationGetIndexList(table))
	{
		RaftIndexRow row;

		if (raft_index_row_read(index, &row))
			schemas = add_path(schemas, row.search_path);
		schemas = add_schemas_of_functions(schemas, index);
	}
	return add_path(schemas, "public");
}

char *
raft_path_filter_writers(Relation table, const char *path)
{
	List	   *schemas = NIL;
	List	   *others = NIL;

	foreach_oid(schema, add_path(NIL, path))
	{
		if (is_trusted(schema, table->rd_rel->relowner))
			schemas = lappend_oid(schemas, schema);
		else
			others = lappend_oid(others, schema);
	}
	if (others != NIL)
		others = list_difference_oid(others, list_difference_oid(others, relied_on(table)));
	return text_of(list_concat(schemas, others));
}

/*
 * Extends "schemas", the search path for building an index, by schemas in which the index's
 * functions may look for objects, and returns the list.  Adds the table's schema if only roles with
 * the privileges of the table's owner can create objects in it (is_trusted()), then the functions'
 * own schemas and "public".  While the path is shorter than MAX_GUESSED_SCHEMAS, also adds other
 * schemas that pass is_trusted(), except built-in ones and raft_pg's.
 *
 * The path of the session that created the index may not suffice.  If the table was empty at that
 * time, the functions have only ever run with the paths of later writers, which we do not know.
 */
static List *
add_guesses(List *schemas, Relation table, Oid index)
{
	Oid			owner = table->rd_rel->relowner;

	if (is_trusted(RelationGetNamespace(table), owner))
		schemas = add_schema(schemas, RelationGetNamespace(table));
	schemas = add_path(add_schemas_of_functions(schemas, index), "public");
	foreach_tuple(tuple, raft_catalog_all(NamespaceRelationId, NULL))
	{
		Form_pg_namespace schema = (Form_pg_namespace) GETSTRUCT(tuple);

		if (!raft_reaches(list_length(schemas), MAX_GUESSED_SCHEMAS) &&
			schema->oid >= FirstNormalObjectId &&
			strcmp(NameStr(schema->nspname), RAFT_SCHEMA) != 0 && is_trusted(schema->oid, owner))
			schemas = add_schema(schemas, schema->oid);
	}
	return schemas;
}

void
raft_path_use_creators(Relation table, const RaftIndexRow *row)
{
	if (row->memory > maintenance_work_mem)
		raft_set_temporarily("maintenance_work_mem", psprintf("%d", row->memory));
	if (raft_index_runs_users_code(row->index))
		raft_set_temporarily("search_path",
							 text_of(add_guesses(add_path(NIL, row->search_path), table,
												 row->index)));
	raft_index_settings_use(row->settings ? row->settings : raft_index_settings_default(), NULL, NULL);
}

void
raft_path_use_first(Relation table)
{
	foreach_oid(index, RelationGetIndexList(table))
	{
		RaftIndexRow row = {.index = index,.search_path = ""};

		if (!raft_index_runs_users_code(row.index))
			continue;
		(void) raft_index_row_read(row.index, &row);
		raft_path_use_creators(table, &row);
		break;
	}
}
