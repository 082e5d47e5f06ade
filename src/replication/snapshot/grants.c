/*-------------------------------------------------------------------------
 *
 * grants.c
 *	  Gives objects the source's owners, privileges and default privileges.
 *
 * pg_dump assumes that each object is new, and begins with the built-in privileges.  Here some
 * objects stay, and this node's default privileges apply to the others.  So both nodes list what
 * they have, and we store the source's ACL wherever ours differs.  GRANT and REVOKE could not
 * reproduce the grantor.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/transam.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/indexing.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/grants.h"
#include "replication/snapshot/remote.h"
#include "storage/lmgr.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* Each is a JSON array. */
struct RaftGrants
{
	char	   *objects;		/* of the source */
	char	   *defaults;		/* likewise */
	char	   *existing;		/* the objects that this node had before */
};

#define REPLICATED_SCHEMAS \
	"SELECT n.oid FROM pg_namespace n JOIN " RAFT_SCHEMA ".tables t" \
	" ON t.schema_name = n.nspname AND t.table_name = ''"

/*
 * What has privileges, or an owner and can outlast a snapshot, except what belongs to extensions.
 * "whole" is the relation or type of which it is a part.
 */
#define OBJECTS \
	"SELECT o.*, (pg_identify_object(class, id, sub)).identity," \
	" (SELECT max(refobjid) FROM pg_depend WHERE classid = class AND objid = id" \
	"   AND deptype IN ('a', 'i')) AS whole" \
	" FROM (SELECT tableoid, oid, 0, 'TABLE', relnamespace, relowner, relacl" \
	"   FROM pg_class WHERE relkind NOT IN ('c', 'i', 'I', 't')" \
	"  UNION ALL SELECT c.tableoid, c.oid, attnum, 'COLUMN', relnamespace, relowner, attacl" \
	"   FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND NOT attisdropped" \
	"   WHERE relkind NOT IN ('c', 'i', 'I', 't')" \
	"  UNION ALL SELECT tableoid, oid, 0, 'ROUTINE', pronamespace, proowner, proacl FROM pg_proc" \
	"  UNION ALL SELECT tableoid, oid, 0, 'TYPE', typnamespace, typowner, typacl" \
	"   FROM pg_type WHERE typarray <> 0" \
	"  UNION ALL SELECT tableoid, oid, 0, 'STATISTICS', stxnamespace, stxowner, NULL" \
	"   FROM pg_statistic_ext" \
	"  UNION ALL SELECT tableoid, oid, 0, 'SCHEMA', oid, nspowner, nspacl FROM pg_namespace" \
	" ) o(class, id, sub, kind, schema, owner, acl)" \
	" WHERE (id >= " CppAsString2(FirstNormalObjectId) " OR kind = 'SCHEMA')" \
	"  AND schema IN (SELECT oid FROM pg_namespace WHERE nspname !~ '^pg_')" \
	"  AND NOT EXISTS (SELECT FROM pg_depend d WHERE classid = class AND objid = id" \
	"   AND (deptype = 'e' OR (deptype = 'i' AND EXISTS (SELECT FROM pg_depend e" \
	"    WHERE e.classid = d.refclassid AND e.objid = d.refobjid AND e.deptype = 'e'))))"

/* Those without a schema apply in every schema. */
#define DEFAULTS \
	"pg_default_acl d WHERE EXISTS (" REPLICATED_SCHEMAS " WHERE defaclnamespace IN (0, n.oid))"

/* Joins our objects (o) with those of the source (s) that they must equal. */
#define PAIRS \
	"(" OBJECTS ") o JOIN json_to_recordset($1::json)" \
	"  s(kind text, identity text, owner text, acl text, replicated boolean)" \
	" USING (kind, identity) WHERE (s.replicated OR (class, id) NOT IN" \
	"  (SELECT * FROM json_to_recordset($2::json) e(class oid, id oid)))"

/* Runs a query here, with the three arrays as parameters.  The caller is connected to SPI. */
static SPITupleTable *
query(const RaftGrants *grants, const char *text)
{
	Oid			types[] = {TEXTOID, TEXTOID, TEXTOID};
	Datum		values[] = {CStringGetTextDatum(grants->objects),
							CStringGetTextDatum(grants->existing),
	CStringGetTextDatum(grants->defaults)};

	if (SPI_execute_with_args(text, lengthof(types), types, values, NULL, false,
							  0) != SPI_OK_SELECT)
		elog(ERROR, "could not compare privileges");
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

static char *
read_array(const char *text)
{
	PGresult   *row =
		raft_remote_query(psprintf("SELECT coalesce(json_agg(q), '[]') FROM (%s) q", text));
	char	   *array = raft_remote_value(row, 0, 0);

	PQclear(row);
	return array;
}

RaftGrants *
raft_grants_read(void)
{
	RaftGrants *grants = palloc(sizeof(RaftGrants));
	MemoryContext context = CurrentMemoryContext;
	SPITupleTable *rows;

	grants->objects = read_array(psprintf(
		"SELECT kind, identity, owner::regrole, %s AS acl, schema IN (" REPLICATED_SCHEMAS ") OR"
		"  EXISTS (SELECT FROM pg_trigger WHERE tgrelid IN (id, whole)"
		"   AND tgfoid = '" RAFT_SCHEMA ".capture()'::regprocedure) AS replicated"
		" FROM (" OBJECTS ") o", portable("acl")));
	grants->defaults = read_array(psprintf(
		"SELECT defaclrole::regrole AS owner, nullif(defaclnamespace, 0)::regnamespace AS schema,"
		"  CASE defaclobjtype WHEN 'r' THEN 'TABLES' WHEN 'S' THEN 'SEQUENCES'"
		"   WHEN 'f' THEN 'FUNCTIONS' WHEN 'T' THEN 'TYPES' WHEN 'n' THEN 'SCHEMAS'"
		"   WHEN 'L' THEN 'LARGE OBJECTS' END AS kind, %s AS acl FROM " DEFAULTS,
		portable("defaclacl")));
	grants->existing = "[]";
	SPI_connect();
	rows = query(grants, "SELECT json_agg(q)"
				 " FROM (SELECT class, id FROM (" OBJECTS ") o WHERE sub = 0) q");
	grants->existing = MemoryContextStrdup(context, SPI_getvalue(rows->vals[0], rows->tupdesc, 1));
	SPI_finish();
	return grants;
}

/* --- applying --- */

/* Replaces an ACL in the catalog; 0 stands for null, the built-in privileges. */
static void
store_acl(ObjectAddress object, Oid owner, Datum old, Datum new)
{
	bool		is_column = object.objectSubId != 0;
	int			column = is_column ? Anum_pg_attribute_attacl :
		get_object_attnum_acl(object.classId);
	Relation	catalog = table_open(is_column ? AttributeRelationId : object.classId,
									 RowExclusiveLock);
	bool		null = new == (Datum) 0;
	Acl		   *acl = null ? NULL : DatumGetAclP(new);
	Oid		   *old_roles;
	Oid		   *new_roles;
	int			n_old = aclmembers(old == (Datum) 0 ? NULL : DatumGetAclP(old), &old_roles);
	int			n_new;
	HeapTuple	tuple;

	if (!null && ARR_NDIM(acl) == 0)	/* unlike other empty arrays, an ACL has a dimension */
		acl = make_empty_acl();
	new = PointerGetDatum(acl);
	n_new = aclmembers(acl, &new_roles);
	if (object.classId == RelationRelationId)	/* VACUUM updates its row in place */
		LockRelationOid(object.objectId, ShareUpdateExclusiveLock);
	tuple = is_column ? SearchSysCacheCopyAttNum(object.objectId, (int16) object.objectSubId) :
		get_catalog_object_by_oid(catalog, get_object_attnum_oid(object.classId), object.objectId);
	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "could not find object %u of catalog %u", object.objectId, object.classId);
	tuple = heap_modify_tuple_by_cols(tuple, RelationGetDescr(catalog), 1, &column, &new, &null);
	CatalogTupleUpdate(catalog, &tuple->t_self, tuple);
	updateAclDependencies(object.classId, object.objectId, object.objectSubId, owner,
						  n_old, old_roles, n_new, new_roles);
	table_close(catalog, RowExclusiveLock);
	CommandCounterIncrement();
}

#define OTHER_OWNERS \
	"SELECT format('ALTER %s %s OWNER TO %s', kind, identity, s.owner) FROM " PAIRS \
	" AND sub = 0 AND o.owner::regrole::text <> s.owner"

void
raft_grants_apply(const RaftGrants *grants)
{
	SPITupleTable *rows;

	SPI_connect();
	/* most parts follow their whole; constructors of ranges belong to each server's first role */
	execute_result(grants, OTHER_OWNERS " AND whole IS NULL");
	execute_result(grants, OTHER_OWNERS " AND kind <> 'ROUTINE'");
	rows = query(grants, "SELECT class, id, sub, o.owner, o.acl, s.acl::aclitem[] FROM " PAIRS
				 " AND o.acl::text IS DISTINCT FROM s.acl");
	for (uint64 i = 0; i < rows->numvals; i++)
		store_acl(address(rows, i), DatumGetObjectId(field(rows, i, 4)), field(rows, i, 5),
				  field(rows, i, 6));
	SPI_finish();
}

void
raft_grants_apply_defaults(const RaftGrants *grants)
{
	SPITupleTable *rows;

	SPI_connect();
	rows = query(grants, "SELECT tableoid, oid, 0 FROM " DEFAULTS);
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
