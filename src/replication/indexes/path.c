/*-------------------------------------------------------------------------
 *
 * path.c
 *	  The settings with which a worker runs the functions of an index.
 *
 * A function may call others by unqualified names, so it needs the search path that it had on the
 * leader.  But there it ran as the writer, and here it runs as the table's owner.  A writer must
 * not slip its own functions in that way.  So a schema keeps its place in the path only if all who
 * can create objects in it could act as the owner anyway.  Of the others we take, last, only those
 * on which the owner has relied: the creator's path, the functions' own schemas, and "public".
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/path.h"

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
#include "replication/indexes/settings.h"
#include "util/catalog_rows.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"
#include "utils/varlena.h"

/* A database may have a schema for each of thousands of tenants. */
#define MAX_GUESSED_SCHEMAS		100

/* --- paths as lists of OIDs --- */

/* Returns the value of search_path for these schemas, without those that are gone or temporary. */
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

/* Appends a schema, once.  pg_catalog is left out, so that it comes first. */
static List *
add_schema(List *schemas, Oid schema)
{
	return OidIsValid(schema) && schema != PG_CATALOG_NAMESPACE ?
		list_append_unique_oid(schemas, schema) : schemas;
}

/* Appends the schemas of a search path that exist. */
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

/* GiST calls the subtype_diff function of a range type, on which no index depends. */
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

/* Appends the schemas of the functions that the index calls. */
static List *
add_schemas_of_functions(List *schemas, Oid index)
{
	List	   *functions;

	(void) raft_index_calls_functions(index, &functions);
	foreach_oid(function, functions)
		schemas = add_schema(schemas, get_func_namespace(function));
	return schemas;
}

/* --- trust --- */

/* Has this grantee all the privileges of the owner? */
static bool
can_act_as(Oid role, Oid owner)
{
	return role != ACL_ID_PUBLIC && has_privs_of_role(role, owner);
}

/* Could all roles that can create objects in this schema act as the owner anyway? */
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

/* Returns the schemas on which the table's owner has relied for any of its indexes. */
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

void
raft_path_use_writers(Relation table, const char *path)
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
	raft_set_temporarily("search_path", text_of(list_concat(schemas, others)));
}

/* An index that was created while its table was empty may never have needed its creator's path. */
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

		if (list_length(schemas) < MAX_GUESSED_SCHEMAS && schema->oid >= FirstNormalObjectId &&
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
	raft_index_settings_use(row->settings ? row->settings : raft_index_settings_default(), NULL);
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
