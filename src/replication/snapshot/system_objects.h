/*-------------------------------------------------------------------------
 *
 * system_objects.h
 *	  Parts of queries that tell the objects of users from those of PostgreSQL and raft_pg.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_SYSTEM_OBJECTS_H
#define RAFT_SNAPSHOT_SYSTEM_OBJECTS_H

#include "raft_pg.h"

#include "access/transam.h"

/* Lower OIDs are from initdb. */
#define RAFT_FIRST_USER_OID		CppAsString2(FirstNormalObjectId)

/* Lower OIDs are the same on all servers of one major version. */
#define RAFT_FIRST_VARYING_OID	CppAsString2(FirstUnpinnedObjectId)
#define RAFT_NAME_OF_OWN(class, id) \
	"CASE WHEN " id " < " RAFT_FIRST_VARYING_OID " THEN " id "::text" \
	" ELSE (pg_identify_object(" class ", " id ", 0)).identity END"

#define RAFT_EXTENSION_OID \
	"(SELECT oid FROM pg_extension WHERE extname = '" RAFT_EXTENSION "')"

/* The schemas whose relations each node has for itself. */
#define RAFT_LOCAL_SCHEMAS \
	"(SELECT oid FROM pg_namespace WHERE nspname ~ '^(pg_temp_|pg_toast|" RAFT_SCHEMA "$)')"

#define RAFT_IS_COPIED(oid, schema) \
	" " oid " >= " RAFT_FIRST_USER_OID " AND " schema " NOT IN " RAFT_LOCAL_SCHEMAS

/* These follow "FROM catalog x", and select what is copied.  "c" is the row's relation. */
#define RAFT_IN_SCHEMA(schema)	" WHERE" RAFT_IS_COPIED("x.oid", schema)
#define RAFT_OF_RELATION(oid) \
	" JOIN pg_class c ON c.oid = " oid " WHERE" RAFT_IS_COPIED("c.oid", "c.relnamespace")

/* Likewise, but also PostgreSQL's own. */
#define RAFT_OF_ANY_RELATION(oid) \
	" JOIN pg_class c ON c.oid = " oid " WHERE c.relnamespace NOT IN " RAFT_LOCAL_SCHEMAS

/* Conditions on pg_namespace: no snapshot has the schema; initdb has made it for itself. */
#define RAFT_IS_TRANSIENT_SCHEMA	" nspname ~ '^(pg_temp_|pg_toast)'"
#define RAFT_IS_FIXED_SCHEMA(oid) \
	" (nspname IN ('pg_catalog', 'information_schema') AND " oid " < " RAFT_FIRST_USER_OID ")"

/* One for another encoding can be neither used nor created. */
#define RAFT_IS_USABLE_COLLATION \
	" collencoding IN (-1, pg_char_to_encoding(getdatabaseencoding()))"

#define RAFT_OBJECTS_OF(catalog, prefix) \
	" UNION ALL SELECT tableoid, oid, " prefix "namespace FROM " catalog

/*
 * Class and OID of what users or other extensions have created in the schemas that pg_dump leaves
 * out.  Parts go with their whole.
 */
#define RAFT_ADDED_TO_SYSTEM_SCHEMAS \
	"SELECT class, id FROM (SELECT tableoid, oid, pronamespace FROM pg_proc" \
	RAFT_OBJECTS_OF("pg_type", "typ") \
	RAFT_OBJECTS_OF("pg_class WHERE relkind NOT IN ('i', 'I')", "rel") \
	RAFT_OBJECTS_OF("pg_collation WHERE" RAFT_IS_USABLE_COLLATION, "coll") \
	RAFT_OBJECTS_OF("pg_conversion", "con") \
	RAFT_OBJECTS_OF("pg_operator", "opr") \
	RAFT_OBJECTS_OF("pg_opclass", "opc") \
	RAFT_OBJECTS_OF("pg_opfamily", "opf") \
	RAFT_OBJECTS_OF("pg_statistic_ext", "stx") \
	RAFT_OBJECTS_OF("pg_ts_config", "cfg") \
	RAFT_OBJECTS_OF("pg_ts_dict", "dict") \
	RAFT_OBJECTS_OF("pg_ts_parser", "prs") \
	RAFT_OBJECTS_OF("pg_ts_template", "tmpl") ") added(class, id, schema)" \
	" WHERE id >= " RAFT_FIRST_USER_OID \
	"  AND schema IN (SELECT oid FROM pg_namespace WHERE NOT" RAFT_IS_TRANSIENT_SCHEMA \
	"   AND nspname ~ '^(pg_|information_schema$|" RAFT_SCHEMA "$)')" \
	"  AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = class AND objid = id" \
	"   AND objsubid = 0" \
	"   AND (deptype = 'i' OR deptype = 'e' AND refobjid = " RAFT_EXTENSION_OID "))"

/* Likewise, the operators and functions in PostgreSQL's families, unless they belong to a class. */
#define RAFT_ADDED_TO_SYSTEM_FAMILIES \
	"SELECT class, id FROM (SELECT tableoid, oid, amopfamily FROM pg_amop" \
	"  UNION ALL SELECT tableoid, oid, amprocfamily FROM pg_amproc) member(class, id, family)" \
	" WHERE id >= " RAFT_FIRST_USER_OID " AND family < " RAFT_FIRST_USER_OID \
	"  AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = class AND objid = id" \
	"   AND refclassid = 'pg_opclass'::regclass)"

#endif							/* RAFT_SNAPSHOT_SYSTEM_OBJECTS_H */
