/*-------------------------------------------------------------------------
 *
 * grants.c
 *	  Gives objects the source's owners, privileges and default privileges.
 *
 * pg_dump assumes that each object is new, and begins with the built-in privileges.  Here some
 * objects stay, and this node's default privileges apply to the others.  Nor does it know the
 * owners of extensions and of their members.  So both nodes list what they have, and we store the
 * source's ACL wherever ours differs.  GRANT and REVOKE could not reproduce the grantor.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_event_trigger.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_foreign_data_wrapper.h"
#include "catalog/pg_publication.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/grants.h"
#include "replication/snapshot/many_locks.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/system_objects.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* Each is a JSON array. */
struct RaftGrants
{
	char	   *objects;		/* of the source */
	char	   *defaults;		/* likewise; NULL: ours stay */
	char	   *existing;		/* the objects of this node that stay as they are */
};

/* Columns: class, id, sub, kind, name, schema, owner, acl. */
#define ALL_OF(catalog, kind, name, schema, owner, acl) \
	" UNION ALL SELECT tableoid, oid, 0, '" kind "', " name ", " schema ", " owner ", " acl \
	" FROM " catalog
#define OWNED(catalog, kind, prefix) \
	ALL_OF(catalog, kind, prefix "name", prefix "namespace", prefix "owner", "NULL")
#define GRANTED(catalog, kind, prefix, schema) \
	ALL_OF(catalog, kind, prefix "name", schema, prefix "owner", prefix "acl")
#define HAS_PRIVILEGES		" WHERE relkind NOT IN ('c', 'i', 'I', 't')"

#define CATALOGS \
	"SELECT c.tableoid, c.oid, attnum, 'COLUMN', attname, relnamespace, relowner, attacl" \
	" FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND NOT attisdropped" HAS_PRIVILEGES \
	GRANTED("pg_class" HAS_PRIVILEGES, "TABLE", "rel", "relnamespace") \
	GRANTED("pg_proc", "ROUTINE", "pro", "pronamespace") \
	GRANTED("pg_type WHERE typarray <> 0", "TYPE", "typ", "typnamespace") \
	GRANTED("pg_namespace", "SCHEMA", "nsp", "oid") \
	GRANTED("pg_language", "LANGUAGE", "lan", "0") \
	GRANTED("pg_foreign_data_wrapper", "FOREIGN DATA WRAPPER", "fdw", "0") \
	GRANTED("pg_foreign_server", "SERVER", "srv", "0") \
	OWNED("pg_collation", "COLLATION", "coll") \
	OWNED("pg_conversion", "CONVERSION", "con") \
	OWNED("pg_operator", "OPERATOR", "opr") \
	OWNED("pg_opclass", "OPERATOR CLASS", "opc") \
	OWNED("pg_opfamily", "OPERATOR FAMILY", "opf") \
	OWNED("pg_statistic_ext", "STATISTICS", "stx") \
	OWNED("pg_ts_config", "TEXT SEARCH CONFIGURATION", "cfg") \
	OWNED("pg_ts_dict", "TEXT SEARCH DICTIONARY", "dict") \
	ALL_OF("pg_event_trigger", "EVENT TRIGGER", "evtname", "0", "evtowner", "NULL") \
	ALL_OF("pg_publication", "PUBLICATION", "pubname", "0", "pubowner", "NULL") \
	ALL_OF("pg_extension WHERE extname <> '" RAFT_EXTENSION "'", "EXTENSION", "extname", "0", \
		   "extowner", "NULL")

/* Its name may differ between the servers. */
#define FIRST_ROLE			CppAsString2(BOOTSTRAP_SUPERUSERID)

/*
 * The objects that have an owner or privileges.  "whole" is the object of which one is a part.
 *
 * Those of PostgreSQL and raft_pg are "fixed": each server has created its own, and keeps their
 * owner, unless one of PostgreSQL's "is_given" to another role.  They are many, and nearly all are
 * as they were created, so only the others count, and those for which the condition "wanted" holds.
 *
 * OFFSET keeps the planner from identifying each object before it has filtered them.
 */
#define OBJECTS(wanted) \
	"SELECT o.*, nspname, f.*, initprivs, (pg_identify_object(class, id, sub)).identity," \
	" (SELECT max(refobjid) FROM pg_depend WHERE classid = class AND objid = id" \
	"   AND deptype IN ('a', 'i')) AS whole" \
	" FROM (" CATALOGS ") o(class, id, sub, kind, name, schema, owner, acl)" \
	"  LEFT JOIN pg_namespace n ON n.oid = schema" \
	"  LEFT JOIN pg_init_privs ON classoid = class AND objoid = id AND objsubid = sub," \
	"  LATERAL (SELECT coalesce(nspname IN ('pg_catalog', '" RAFT_SCHEMA "')" \
	"    OR" RAFT_IS_FIXED_SCHEMA("id") ", id < " RAFT_FIRST_USER_OID ")" \
	"   AND (class, id) NOT IN (" RAFT_ADDED_TO_SYSTEM_SCHEMAS ")," \
	"   id < " RAFT_FIRST_USER_OID " AND owner <> " FIRST_ROLE ") f(is_fixed, is_given)" \
	" WHERE schema NOT IN (SELECT oid FROM pg_namespace WHERE" RAFT_IS_TRANSIENT_SCHEMA ")" \
	"  AND (NOT is_fixed OR is_given OR acl IS DISTINCT FROM initprivs OR " wanted ") OFFSET 0"

/* Pairs our objects (o) with those of the source (s) that they must equal. */
#define SOURCE \
	"json_to_recordset($1::json)" \
	" s(kind text, name name, identity text, owner text, is_given boolean, acl text)"
#define NAMED_BY_SOURCE		"name IN (SELECT s.name FROM " SOURCE ")"
#define PAIRS \
	"(" OBJECTS(NAMED_BY_SOURCE) ") o LEFT JOIN " SOURCE " USING (kind, identity)" \
	" WHERE (class, id) NOT IN (SELECT * FROM json_to_recordset($2::json) e(class oid, id oid))"

/* Runs a query here, with the three arrays as parameters.  The caller is connected to SPI. */
static SPITupleTable *
query(const RaftGrants *grants, const char *text)
{
	Oid			types[] = {TEXTOID, TEXTOID, TEXTOID};
	Datum		values[] = {CStringGetTextDatum(grants->objects),
							CStringGetTextDatum(grants->existing),
	CStringGetTextDatum(grants->defaults ? grants->defaults : "[]")};
	int			level = NewGUCNestLevel();

	/* the planner expects a few rows in an array, and there may be many thousands */
	raft_set_temporarily("enable_nestloop", "off");
	if (SPI_execute_with_args(text, lengthof(types), types, values, NULL, false,
							  0) != SPI_OK_SELECT)
		elog(ERROR, "could not compare privileges");
	AtEOXact_GUC(true, level);
	return SPI_tuptable;
}

/* Executes the statements that a query returns. */
static void
execute_result(const RaftGrants *grants, const char *text)
{
	SPITupleTable *rows = query(grants, text);

	for (uint64 i = 0; i < rows->numvals; i++)
		raft_definitions_execute(list_make1(SPI_getvalue(rows->vals[i], rows->tupdesc, 1)));
}

/* Returns 0 for null.  Columns count from 1. */
static Datum
field(const SPITupleTable *rows, uint64 row, int column)
{
	bool		null;
	Datum		value = SPI_getbinval(rows->vals[row], rows->tupdesc, column, &null);

	return null ? (Datum) 0 : value;
}

/* The object in the first three columns. */
static ObjectAddress
address(const SPITupleTable *rows, uint64 row)
{
	return (ObjectAddress) {DatumGetObjectId(field(rows, row, 1)),
		DatumGetObjectId(field(rows, row, 2)), DatumGetInt32(field(rows, row, 3))};
}

/* --- reading --- */

/* An expression for the source's ACL as we can read it: MAINTAIN is part of ALL since 17. */
static char *
portable(const char *acl)
{
	bool		source_has_maintain = raft_remote_version() >= 170000;

	if (source_has_maintain == (PG_VERSION_NUM >= 170000))
		return psprintf("%s::text", acl);
	return psprintf("regexp_replace(%s::text, %s, 'g')", acl,
					source_has_maintain ? "'(=[a-zA-Z*]*)m[*]?/', E'\\\\1/'" :
					"'=arwdDxt/', '=arwdDxtm/'");
}

#define DEFAULTS \
	"SELECT defaclrole::regrole AS owner, nullif(defaclnamespace, 0)::regnamespace AS schema," \
	"  CASE defaclobjtype WHEN 'r' THEN 'TABLES' WHEN 'S' THEN 'SEQUENCES'" \
	"   WHEN 'f' THEN 'FUNCTIONS' WHEN 'T' THEN 'TYPES' WHEN 'n' THEN 'SCHEMAS'" \
	"   WHEN 'L' THEN 'LARGE OBJECTS' END AS kind, %s AS acl FROM pg_default_acl"

RaftGrants *
raft_grants_read(bool of_all)
{
	RaftGrants *grants = palloc0(sizeof(RaftGrants));
	MemoryContext context = CurrentMemoryContext;
	SPITupleTable *rows;

	grants->objects = raft_remote_json(psprintf(
		"SELECT kind, name, identity, owner::regrole, is_given, %s AS acl"
		" FROM (" OBJECTS("false") ") o WHERE NOT is_fixed OR %s",
		portable("acl"), of_all ? "true" : "false"));
	grants->existing = "[]";
	if (of_all)
	{
		grants->defaults = raft_remote_json(psprintf(DEFAULTS, portable("defaclacl")));
		return grants;
	}
	SPI_connect();
	rows = query(grants, "SELECT json_agg(q) FROM (SELECT DISTINCT class, id FROM ("
				 OBJECTS("false") ") o) q");
	grants->existing = MemoryContextStrdup(context, SPI_getvalue(rows->vals[0], rows->tupdesc, 1));
	SPI_finish();
	return grants;
}

/* --- applying --- */

/* Changes a column of an object's row in its catalog; 0 stands for null. */
static void
store(ObjectAddress object, int column, Datum value)
{
	bool		is_column = object.objectSubId != 0;
	Relation	catalog = table_open(is_column ? AttributeRelationId : object.classId,
									 RowExclusiveLock);
	HeapTuple	tuple;

	if (object.classId == RelationRelationId)	/* VACUUM updates its row in place */
		LockRelationOid(object.objectId, ShareUpdateExclusiveLock);
	tuple = is_column ? SearchSysCacheCopyAttNum(object.objectId, (int16) object.objectSubId) :
		get_catalog_object_by_oid(catalog, get_object_attnum_oid(object.classId), object.objectId);
	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "could not find object %u of catalog %u", object.objectId, object.classId);
	raft_catalog_set(catalog, tuple, column, value);
	table_close(catalog, RowExclusiveLock);
	CommandCounterIncrement();
	raft_locks_shed();
}

static Oid
owner_of(ObjectAddress object)
{
	Relation	catalog = table_open(object.classId, AccessShareLock);
	HeapTuple	tuple = get_catalog_object_by_oid(catalog, get_object_attnum_oid(object.classId),
												  object.objectId);
	int			column = get_object_attnum_owner(object.classId);
	bool		null;
	Datum		owner = heap_getattr(tuple, column, RelationGetDescr(catalog), &null);

	table_close(catalog, AccessShareLock);
	return DatumGetObjectId(owner);
}

/* Returns NULL for null, which stands for the built-in privileges. */
static Acl *
acl_in(const SPITupleTable *rows, uint64 row, int column)
{
	Datum		value = field(rows, row, column);

	if (value == (Datum) 0)
		return NULL;
	/* unlike other empty arrays, an ACL has a dimension */
	return ARR_NDIM(DatumGetAclP(value)) == 0 ? make_empty_acl() : DatumGetAclP(value);
}

static void
store_acl(ObjectAddress object, Oid owner, const Acl *old, const Acl *new)
{
	Oid		   *old_roles;
	Oid		   *new_roles;
	int			n_old = aclmembers(old, &old_roles);
	int			n_new = aclmembers(new, &new_roles);

	updateAclDependencies(object.classId, object.objectId, object.objectSubId, owner,
						  n_old, old_roles, n_new, new_roles);
	store(object, object.objectSubId != 0 ? Anum_pg_attribute_attacl :
		  get_object_attnum_acl(object.classId), PointerGetDatum(new));
}

/* Constructors of ranges belong to each server's first role.  Wholes come before their parts. */
#define OTHER_OWNERS \
	"SELECT class, id, sub, new, format('ALTER %s %s OWNER TO %s', kind, identity, new)" \
	" FROM (SELECT o.*, CASE WHEN NOT is_fixed OR s.is_given THEN s.owner::regrole" \
	"   WHEN o.is_given THEN " FIRST_ROLE "::regrole END AS new FROM " PAIRS " AND sub = 0) p" \
	" WHERE owner <> new AND (whole IS NULL OR kind <> 'ROUTINE')" \
	" ORDER BY whole IS NOT NULL, is_fixed AND kind = 'TYPE', id"

/* Extensions have no such statement.  For the others, the owner would have to be a superuser. */
static bool
can_alter_owner(Oid catalog)
{
	return catalog != ExtensionRelationId && catalog != EventTriggerRelationId &&
		catalog != ForeignDataWrapperRelationId && catalog != PublicationRelationId;
}

static void
set_owners(const RaftGrants *grants)
{
	SPITupleTable *rows = query(grants, OTHER_OWNERS);

	for (uint64 i = 0; i < rows->numvals; i++)
	{
		ObjectAddress object = address(rows, i);
		Oid			owner = DatumGetObjectId(field(rows, i, 4));

		if (owner_of(object) == owner)	/* it has followed its whole */
			continue;
		if (can_alter_owner(object.classId))
		{
			raft_definitions_execute(list_make1(SPI_getvalue(rows->vals[i], rows->tupdesc, 5)));
			continue;
		}
		changeDependencyOnOwner(object.classId, object.objectId, owner);
		store(object, get_object_attnum_owner(object.classId), ObjectIdGetDatum(owner));
	}
}

/*
 * A fixed object that the source does not list has its initial privileges there.  Those of
 * information_schema are not recorded.
 */
#define OTHER_ACLS \
	"SELECT class, id, sub, o.owner, coalesce(s.owner::regrole, o.owner), o.acl," \
	"  CASE WHEN s.owner IS NULL THEN initprivs ELSE s.acl::aclitem[] END FROM " PAIRS \
	" AND CASE WHEN s.owner IS NULL THEN is_fixed AND o.acl IS DISTINCT FROM initprivs" \
	"   AND nspname IS DISTINCT FROM 'information_schema'" \
	"  ELSE o.acl::text IS DISTINCT FROM s.acl END"

static void
set_acls(const RaftGrants *grants)
{
	SPITupleTable *rows = query(grants, OTHER_ACLS);

	for (uint64 i = 0; i < rows->numvals; i++)
	{
		Oid			owner = DatumGetObjectId(field(rows, i, 4));
		Oid			owner_there = DatumGetObjectId(field(rows, i, 5));
		Acl		   *acl = acl_in(rows, i, 7);

		if (acl != NULL && owner_there != owner)
			acl = aclnewowner(acl, owner_there, owner);
		store_acl(address(rows, i), owner, acl_in(rows, i, 6), acl);
	}
}

void
raft_grants_apply(const RaftGrants *grants)
{
	SPI_connect();
	set_owners(grants);
	set_acls(grants);
	SPI_finish();
}

void
raft_grants_apply_defaults(const RaftGrants *grants)
{
	SPITupleTable *rows;

	if (grants->defaults == NULL)
		return;
	SPI_connect();
	rows = query(grants, "SELECT tableoid, oid, 0 FROM pg_default_acl");
	for (uint64 i = 0; i < rows->numvals; i++)
	{
		ObjectAddress object = address(rows, i);

		performDeletion(&object, DROP_RESTRICT, 0);
	}
	execute_result(grants,
		"SELECT concat('ALTER DEFAULT PRIVILEGES FOR ROLE ', owner, ' IN SCHEMA ' || schema,"
		"  action) FROM json_to_recordset($3::json)"
		"  s(owner text, schema text, kind text, acl text),"
		" LATERAL (SELECT 1, format(' REVOKE ALL ON %s FROM PUBLIC, %s', kind, owner)"
		"  UNION ALL SELECT 2, format(' GRANT %s ON %s TO %s %s', privilege_type, kind,"
		"    coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'),"
		"    CASE WHEN is_grantable THEN 'WITH GRANT OPTION' END)"
		"   FROM aclexplode(nullif(acl, '{}')::aclitem[])) a(step, action) ORDER BY step");
	SPI_finish();
}

/* In a group for commands only, scripts create the members of extensions. */
#define MISSING \
	"SELECT count(*), min(lower(kind) || ' ' || identity) FROM " SOURCE \
	" LEFT JOIN (" OBJECTS(NAMED_BY_SOURCE) ") o USING (kind, identity) WHERE id IS NULL"

void
raft_grants_report_missing(const RaftGrants *grants)
{
	SPITupleTable *rows;

	if (grants->defaults == NULL)
		return;
	SPI_connect();
	rows = query(grants, MISSING);
	if (SPI_getvalue(rows->vals[0], rows->tupdesc, 2) != NULL)
		ereport(WARNING,
				(errmsg("the snapshot lacks %s",
						SPI_getvalue(rows->vals[0], rows->tupdesc, 2)),
				 errdetail("Neither pg_dump nor the script of an extension has created it here.  Objects that are missing: %s.",
						   SPI_getvalue(rows->vals[0], rows->tupdesc, 1)),
				 errhint("Create them on this node.")));
	SPI_finish();
}
