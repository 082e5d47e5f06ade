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

#define RAFT_EXTENSION_OID \
	"(SELECT oid FROM pg_extension WHERE extname = '" RAFT_EXTENSION "')"

/* The schemas whose relations each node has for itself. */
#define RAFT_LOCAL_SCHEMAS \
	"(SELECT oid FROM pg_namespace WHERE nspname ~ '^(pg_temp_|pg_toast|" RAFT_SCHEMA "$)')"

#define RAFT_OBJECTS_OF(catalog, prefix) \
	" UNION ALL SELECT tableoid, oid, " prefix "namespace FROM " catalog

/*
 * Class and OID of what users or other extensions have created in the schemas of PostgreSQL and
 * raft_pg.  Parts go with their whole.  A collation counts only if it is in use, because it may be
 * one of the hundreds that pg_import_system_collations() finds on this one server.
 */
#define RAFT_ADDED_TO_SYSTEM_SCHEMAS \
	"SELECT class, id FROM (SELECT tableoid, oid, pronamespace FROM pg_proc" \
	RAFT_OBJECTS_OF("pg_type", "typ") \
	RAFT_OBJECTS_OF("pg_class WHERE relkind NOT IN ('i', 'I')", "rel") \
	RAFT_OBJECTS_OF("pg_collation c WHERE EXISTS (SELECT FROM pg_depend" \
					" WHERE (refclassid, refobjid) = (c.tableoid, c.oid)" \
					"  OR (classid, objid, deptype) = (c.tableoid, c.oid, 'e'))", "coll") \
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
	"  AND schema IN ('pg_catalog'::regnamespace, '" RAFT_SCHEMA "'::regnamespace)" \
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
