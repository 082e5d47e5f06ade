/*-------------------------------------------------------------------------
 *
 * references.c
 *	  Values that are the OID of an object: regclass and the like, and the roles in an aclitem.
 *
 * They travel by the object's name.  But nothing keeps such a value from being the OID of an object
 * that is temporary, dropped, or only on the sender's server, or of none at all.  Here it must then
 * stand for nothing.  So it keeps the sender's number, unless that is taken by an object of ours.
 *
 * We read the catalogs' caches, and check no privilege: the value was valid where it was written.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/codec.h"

#include "access/htup_details.h"
#include "access/transam.h"
#include "catalog/catalog.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_database.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_ts_config.h"
#include "catalog/pg_ts_dict.h"
#include "catalog/pg_type.h"
#include "commands/dbcommands.h"
#include "common/pg_prng.h"
#include "miscadmin.h"
#include "server/catalog/large_objects.h"
#include "server/catalog/roles.h"
#include "util/catalog_rows.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/* Numbers with this bit are far from those that a server gives to its objects. */
#define FAR_AWAY		0x80000000

/* The head of a reference.  The sender's OID follows, and then what is said here. */
typedef enum Form
{
	FORM_BUILT_IN,				/* nothing: the OID is the same in every version; or it is 0 */
	FORM_NAMED,					/* schema and name, and the types of its arguments */
	FORM_ARRAY,					/* the type of its elements: names of array types are arbitrary */
	FORM_THIS_DATABASE,			/* nothing: each node has its own name for it */
	FORM_GONE,					/* nothing: no other node has the object, if there is one */
	FORM_INVENTED				/* nothing: the sender has not even used that number yet */
} Form;

typedef struct Catalog
{
	Oid			type;
	int			by_oid;			/* its cache */
	AttrNumber	name;
	AttrNumber	schema;			/* InvalidAttrNumber: its objects have none */
} Catalog;

static const Catalog catalogs[] = {
	{REGCLASSOID, RELOID, Anum_pg_class_relname, Anum_pg_class_relnamespace},
	{REGTYPEOID, TYPEOID, Anum_pg_type_typname, Anum_pg_type_typnamespace},
	{REGPROCOID, PROCOID, Anum_pg_proc_proname, Anum_pg_proc_pronamespace},
	{REGPROCEDUREOID, PROCOID, Anum_pg_proc_proname, Anum_pg_proc_pronamespace},
	{REGOPEROID, OPEROID, Anum_pg_operator_oprname, Anum_pg_operator_oprnamespace},
	{REGOPERATOROID, OPEROID, Anum_pg_operator_oprname, Anum_pg_operator_oprnamespace},
	{REGCOLLATIONOID, COLLOID, Anum_pg_collation_collname, Anum_pg_collation_collnamespace},
	{REGCONFIGOID, TSCONFIGOID, Anum_pg_ts_config_cfgname, Anum_pg_ts_config_cfgnamespace},
	{REGDICTIONARYOID, TSDICTOID, Anum_pg_ts_dict_dictname, Anum_pg_ts_dict_dictnamespace},
	{REGNAMESPACEOID, NAMESPACEOID, Anum_pg_namespace_nspname, InvalidAttrNumber},
	{REGROLEOID, AUTHOID, Anum_pg_authid_rolname, InvalidAttrNumber},
	{RAFT_REGDATABASEOID, DATABASEOID, Anum_pg_database_datname, InvalidAttrNumber},
};

static const Catalog *
catalog_of(Oid type)
{
	for (int i = 0; i < (int) lengthof(catalogs); i++)
	{
		if (catalogs[i].type == type)
			return &catalogs[i];
	}
	return NULL;
}

bool
raft_is_reference_type(Oid type)
{
	return catalog_of(type) != NULL;
}

/* --- objects of this node --- */

static Datum
column_of(const Catalog *catalog, HeapTuple object, AttrNumber column)
{
	bool		is_null;

	return SysCacheGetAttr(catalog->by_oid, object, column, &is_null);
}

/* The names of temporary schemas and of TOAST tables mean something else on another node. */
static bool
is_local_schema(Oid schema)
{
	return schema != PG_CATALOG_NAMESPACE &&
		(schema == PG_TOAST_NAMESPACE || isAnyTempNamespace(schema));
}

/* Returns the object's row in the cache; NULL if there is none that other nodes can have. */
static HeapTuple
find_shared(const Catalog *catalog, Oid oid)
{
	HeapTuple	object = SearchSysCache1(catalog->by_oid, ObjectIdGetDatum(oid));
	bool		is_local;

	if (!HeapTupleIsValid(object))
		return NULL;
	if (catalog->schema != InvalidAttrNumber)
		is_local = is_local_schema(DatumGetObjectId(column_of(catalog, object, catalog->schema)));
	else
		is_local = catalog->by_oid == NAMESPACEOID && is_local_schema(oid);
	if (!is_local)
		return object;
	ReleaseSysCache(object);
	return NULL;
}

/* Other servers may or may not have a role or database of this name. */
static bool
belongs_to_server(const Catalog *catalog, HeapTuple object)
{
	const char *name = NameStr(*DatumGetName(column_of(catalog, object, catalog->name)));

	if (catalog->by_oid == AUTHOID)
		return !IsReservedName(name) && !raft_role_is_listed(name, GetActiveSnapshot()) &&
			raft_listed_roles_exist(GetActiveSnapshot());
	return catalog->by_oid == DATABASEOID;
}

/* --- writing --- */

static Form
form_of(const RaftWriter *writer, const Catalog *catalog, Oid oid, HeapTuple object)
{
	if (object == NULL)
		return writer->travels && oid >= raft_next_oid() ? FORM_INVENTED : FORM_GONE;
	if (catalog->by_oid == DATABASEOID && oid == MyDatabaseId)
		return FORM_THIS_DATABASE;
	if (!writer->travels && belongs_to_server(catalog, object))
		return FORM_GONE;
	if (catalog->by_oid == TYPEOID && get_array_type(get_element_type(oid)) == oid)
		return FORM_ARRAY;
	return FORM_NAMED;
}

static void
put_name(StringInfo out, const char *name)
{
	raft_put_counted(out, (uint32) strlen(name), name, strlen(name));
}

static void
put_types(const RaftWriter *writer, const Oid *types, int n)
{
	raft_put_number(writer->out, n);
	for (int i = 0; i < n; i++)
		raft_put_reference(writer, REGTYPEOID, types[i]);
}

static void
put_named(const RaftWriter *writer, const Catalog *catalog, HeapTuple object)
{
	if (catalog->schema != InvalidAttrNumber)
	{
		char	   *schema =
			get_namespace_name(DatumGetObjectId(column_of(catalog, object, catalog->schema)));

		put_name(writer->out, schema != NULL ? schema : "");	/* it was just dropped */
	}
	put_name(writer->out, NameStr(*DatumGetName(column_of(catalog, object, catalog->name))));
	if (catalog->by_oid == PROCOID)
	{
		Form_pg_proc function = (Form_pg_proc) GETSTRUCT(object);

		put_types(writer, function->proargtypes.values, function->pronargs);
	}
	else if (catalog->by_oid == OPEROID)
	{
		Form_pg_operator operator = (Form_pg_operator) GETSTRUCT(object);

		put_types(writer, (Oid[]) {operator->oprleft, operator->oprright}, 2);
	}
}

/* Schema public can be dropped and renamed, and a snapshot then gives it another OID. */
bool
raft_has_fixed_oid(Oid type, Oid oid)
{
	return oid < FirstGenbkiObjectId && (type != REGNAMESPACEOID || oid != PG_PUBLIC_NAMESPACE);
}

void
raft_put_reference(const RaftWriter *writer, Oid type, Oid oid)
{
	const Catalog *catalog = catalog_of(type);
	HeapTuple	object;
	Form		form;

	if (!writer->travels && writer->likeness == RAFT_ANY_OBJECT)
		oid = InvalidOid;
	if (raft_has_fixed_oid(type, oid) || (!writer->travels && writer->likeness == RAFT_SAME_NUMBER))
	{
		raft_put_head(writer->out, FORM_BUILT_IN);
		raft_put_number(writer->out, oid);
		return;
	}
	object = find_shared(catalog, oid);
	form = form_of(writer, catalog, oid, object);
	raft_put_head(writer->out, form);
	raft_put_number(writer->out, writer->travels ? oid : InvalidOid);
	if (form == FORM_NAMED)
		put_named(writer, catalog, object);
	else if (form == FORM_ARRAY)
		raft_put_reference(writer, REGTYPEOID, get_element_type(oid));
	if (object != NULL)
		ReleaseSysCache(object);
}

/* --- reading --- */

static Oid	get_object(RaftReader *in, const Catalog *catalog, uint32 form, Oid number);

/* Returns InvalidOid for an unknown one. */
static Oid
get_type(RaftReader *in)
{
	uint32		form = raft_get_head(in);

	check_stack_depth();
	return get_object(in, catalog_of(REGTYPEOID), form, raft_get_number(in));
}

static oidvector *
get_types(RaftReader *in)
{
	uint32		n = raft_get_number(in);
	Oid			types[FUNC_MAX_ARGS];

	if (n > FUNC_MAX_ARGS)
		raft_report_corrupted("a function with too many arguments");
	for (uint32 i = 0; i < n; i++)
		types[i] = get_type(in);
	return buildoidvector(types, (int) n);
}

static Oid
get_operator(RaftReader *in, Datum name, Datum schema)
{
	oidvector  *types = get_types(in);

	if (types->dim1 != 2)
		raft_report_corrupted("an operator without two arguments");
	return GetSysCacheOid4(OPERNAMENSP, Anum_pg_operator_oid, name,
						   ObjectIdGetDatum(types->values[0]), ObjectIdGetDatum(types->values[1]),
						   schema);
}

/* Reads what else tells the object from others of its name. */
static Oid
look_up(RaftReader *in, const Catalog *catalog, Datum name, Datum schema)
{
	switch (catalog->by_oid)
	{
		case RELOID:
			return GetSysCacheOid2(RELNAMENSP, Anum_pg_class_oid, name, schema);
		case TYPEOID:
			return GetSysCacheOid2(TYPENAMENSP, Anum_pg_type_oid, name, schema);
		case PROCOID:
			return GetSysCacheOid3(PROCNAMEARGSNSP, Anum_pg_proc_oid, name,
								   PointerGetDatum(get_types(in)), schema);
		case OPEROID:
			return get_operator(in, name, schema);
		case COLLOID:
			return raft_find_collation(name, schema);
		case TSCONFIGOID:
			return GetSysCacheOid2(TSCONFIGNAMENSP, Anum_pg_ts_config_oid, name, schema);
		case TSDICTOID:
			return GetSysCacheOid2(TSDICTNAMENSP, Anum_pg_ts_dict_oid, name, schema);
		case NAMESPACEOID:
			return GetSysCacheOid1(NAMESPACENAME, Anum_pg_namespace_oid, name);
		case AUTHOID:
			return GetSysCacheOid1(AUTHNAME, Anum_pg_authid_oid, name);
		default:
			return get_database_oid(NameStr(*DatumGetName(name)), true);
	}
}

static Oid
get_named(RaftReader *in, const Catalog *catalog)
{
	Oid			schema = InvalidOid;
	NameData	name;

	if (catalog->schema != InvalidAttrNumber)
	{
		raft_get_name(in, raft_get_number(in), &name);
		schema = GetSysCacheOid1(NAMESPACENAME, Anum_pg_namespace_oid, NameGetDatum(&name));
	}
	raft_get_name(in, raft_get_number(in), &name);
	return look_up(in, catalog, NameGetDatum(&name), ObjectIdGetDatum(schema));
}

/* Returns InvalidOid if this node has no such object. */
static Oid
get_object(RaftReader *in, const Catalog *catalog, uint32 form, Oid number)
{
	switch (form)
	{
		case FORM_BUILT_IN:
			return number;
		case FORM_NAMED:
			return get_named(in, catalog);
		case FORM_ARRAY:
			return get_array_type(get_type(in));
		case FORM_THIS_DATABASE:
			return MyDatabaseId;
		case FORM_GONE:
		case FORM_INVENTED:
			return InvalidOid;
	}
	raft_report_corrupted("an unknown form of reference");
}

/* The number, or else a far one that no object has. */
static Oid
unused_number(const Catalog *catalog, Oid number)
{
	for (Oid other = number;; number = other++ | FAR_AWAY)
	{
		HeapTuple	object = find_shared(catalog, number);

		if (object == NULL)
			return number;
		ReleaseSysCache(object);
	}
}

Oid
raft_get_reference(RaftReader *in, Oid type, uint32 head)
{
	const Catalog *catalog = catalog_of(type);
	Oid			number = raft_get_number(in);
	Oid			object = get_object(in, catalog, head, number);

	if (head == FORM_BUILT_IN || (OidIsValid(object) && !in->renumbers_all))
		return object;
	if (in->renumbers)
		number = pg_prng_uint32(&pg_global_prng_state) | FAR_AWAY;
	else if (head != FORM_INVENTED)
		raft_advance_next_oid(number + 1);	/* so that no later object gets it */
	return unused_number(catalog, number);
}

/* --- aclitem, whose size has changed in 16 --- */

void
raft_put_aclitem(const RaftWriter *writer, Datum value)
{
	AclItem		item;

	memcpy(&item, DatumGetPointer(value), sizeof(item));
	raft_put_head(writer->out, 0);
	raft_put_reference(writer, REGROLEOID, item.ai_grantee);
	raft_put_reference(writer, REGROLEOID, item.ai_grantor);
	raft_put_number(writer->out, (uint32) ACLITEM_GET_PRIVS(item));
	raft_put_number(writer->out, (uint32) ACLITEM_GET_GOPTIONS(item));
}

Datum
raft_get_aclitem(RaftReader *in)
{
	AclItem    *item = palloc0(sizeof(AclItem));
	uint32		privileges;

	item->ai_grantee = raft_get_reference(in, REGROLEOID, raft_get_head(in));
	item->ai_grantor = raft_get_reference(in, REGROLEOID, raft_get_head(in));
	privileges = raft_get_number(in);
	ACLITEM_SET_PRIVS_GOPTIONS(*item, privileges, raft_get_number(in));
	return PointerGetDatum(item);
}
