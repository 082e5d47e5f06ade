/*-------------------------------------------------------------------------
 *
 * corrections.c
 *	  Makes the catalogs equal to the source's where no statement of pg_dump does.
 *
 * Some of a catalog depends on its history: the names that PostgreSQL has chosen, or the index that
 * a foreign key has found.  Later DDL in the log relies on that.  Other things have no statement,
 * or one that would check rows or call a library.  So we read such values from the source, each
 * with the name of its object, and store them in the catalogs of this node.
 *
 * Users' objects are new in this transaction, so no other session has them in a cache.  Of
 * PostgreSQL's own we change only rows whose caches notice that.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/corrections.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/system_objects.h"
#include "utils/builtins.h"
#include "utils/guc.h"

typedef struct Correction
{
	const char *read;			/* a query on the source */
	const char *write;			/* statements here; $1 has the query's rows as a JSON array */
} Correction;

/* --- columns of rows that both nodes have --- */

/*
 * Row "x" of the catalog is selected by "rest", and has the same "key" on both nodes.  Where its
 * "values", an array of text, differ here, the assignments get those of the source as "v".
 */
#define KEYED(catalog, rest, key, values) \
	"SELECT x.ctid AS place, ROW(" key ")::text AS key, " values " AS v FROM " catalog " x " rest
#define ASSIGN(catalog, rest, key, values, assignments) \
	"UPDATE " catalog " u SET " assignments " FROM (SELECT place, s.v" \
	" FROM (" KEYED(catalog, rest, key, values) ") o" \
	"  JOIN json_to_recordset($1) s(key text, v text[]) USING (key)" \
	" WHERE o.v IS DISTINCT FROM s.v) d WHERE u.ctid = place;"
#define COLUMNS(catalog, rest, key, values, assignments) \
	KEYED(catalog, rest, key, values), ASSIGN(catalog, rest, key, values, assignments)

/* Rows may have to swap the values of a unique column, so each gets an unused one first. */
#define UNIQUE_COLUMN(catalog, rest, key, column, type, unused) \
	COLUMNS(catalog, rest, key, "ARRAY[x." column "::text]", column " = " unused) \
	ASSIGN(catalog, rest, key, "ARRAY[x." column "::text]", column " = v[1]::" type)
#define NAME(catalog, rest, key, column) \
	UNIQUE_COLUMN(catalog, rest, key, column, "name", "'" RAFT_EXTENSION " ' || place::text")

#define OF_INDEX(oid)		RAFT_OF_RELATION(oid) " AND c.relkind IN ('i', 'I')"

/* The constraints that a foreign key has for the partitions on both of its sides. */
#define DERIVED_FOREIGN_KEYS \
	" JOIN (WITH RECURSIVE tree(id, root) AS (SELECT oid, ROW(conrelid::regclass, conname)::text" \
	"   FROM pg_constraint WHERE contype = 'f' AND conparentid = 0" \
	"  UNION ALL SELECT oid, root FROM tree JOIN pg_constraint ON conparentid = id)" \
	" TABLE tree) t ON id = x.oid" RAFT_OF_RELATION("conrelid") " AND conparentid <> 0"

/* A foreign key has its index in two more places. */
#define FOLLOW_CONSTRAINTS \
	"UPDATE pg_trigger SET tgconstrindid = conindid FROM pg_constraint k" \
	" WHERE k.oid = tgconstraint AND contype = 'f' AND tgconstrindid <> conindid;" \
	"UPDATE pg_depend SET refobjid = conindid FROM pg_constraint k, pg_index" \
	" WHERE (classid, objid) = (k.tableoid, k.oid) AND contype = 'f' AND refobjid <> conindid" \
	"  AND (refclassid, refobjid) = ('pg_class'::regclass, indexrelid)"

/* --- rows that describe an object, and that only the source has yet --- */

/* Schema public and PL/pgSQL are from initdb, and stay when all else is dropped. */
#define MAY_STAY(class) \
	" " class " IN ('pg_namespace'::regclass, 'pg_extension'::regclass, 'pg_language'::regclass)"

/* Large objects bring their own. */
#define IS_DESCRIBED(class, id) \
	" (" id " >= " RAFT_FIRST_USER_OID " OR" MAY_STAY(class) ")" \
	" AND CASE WHEN " class " <> 'pg_largeobject'::regclass" \
	"  THEN (pg_identify_object(" class ", " id ", 0)).identity !~ '\\mpg_temp(_\\d+)?\"?\\.' END" \
	" AND (" class ", " id ") NOT IN (SELECT 'pg_extension'::regclass, " RAFT_EXTENSION_OID \
	"  UNION ALL SELECT classid, objid FROM pg_depend" \
	"   WHERE deptype = 'e' AND refobjid = " RAFT_EXTENSION_OID ")"
#define DESCRIPTIONS(class, id, columns, from) \
	"SELECT " class " AS class, (pg_identify_object(" class ", " id ", 0)).identity, " columns \
	" FROM " from " WHERE" IS_DESCRIBED(class, id)

/* Joins them with our objects, "class" and "id".  Any other object depends on something. */
#define ALL_OF(catalog)	" UNION SELECT tableoid, oid FROM " catalog
#define DESCRIBED(columns) \
	" FROM json_to_recordset($1) s(class oid, identity text, " columns ")" \
	" JOIN (SELECT class, id, (pg_identify_object(class, id, 0)).identity" \
	"  FROM (SELECT classid, objid FROM pg_depend" ALL_OF("pg_am") ALL_OF("pg_cast") \
	ALL_OF("pg_extension") ALL_OF("pg_foreign_data_wrapper") ALL_OF("pg_language") \
	ALL_OF("pg_namespace") ALL_OF("pg_publication") ALL_OF("pg_transform") \
	"   UNION " RAFT_ADDED_TO_SYSTEM_SCHEMAS ") a(class, id)" \
	"  WHERE class = ANY (ARRAY(SELECT DISTINCT * FROM json_to_recordset($1) c(class oid)))" \
	"  OFFSET 0) o USING (class, identity)"

/* An object of this node alone, such as an index of raft_pg, keeps what it has. */
#define HAS_NONE_IN(catalog) \
	" NOT EXISTS (SELECT FROM " catalog " WHERE classoid = class AND objoid = id)"

/* A column has the same number on both nodes. */
#define ANNOTATIONS(catalog, columns, definitions) \
	DESCRIPTIONS("classoid", "objoid", "objsubid, " columns, catalog), \
	"DELETE FROM " catalog \
	" WHERE" MAY_STAY("classoid") " AND" IS_DESCRIBED("classoid", "objoid") ";" \
	"INSERT INTO " catalog " SELECT id, class, objsubid, " columns \
	DESCRIBED("objsubid integer, " definitions) " WHERE" HAS_NONE_IN(catalog)

/* The members of each extension, and the extensions that require it. */
#define MEMBERS \
	DESCRIPTIONS("classid", "objid", "extname, deptype", \
				 "pg_depend JOIN pg_extension e ON (refclassid, refobjid) = (e.tableoid, e.oid)") \
	" AND refclassid = 'pg_extension'::regclass AND deptype IN ('e', 'n')", \
	"INSERT INTO pg_depend SELECT class, id, 0, e.tableoid, e.oid, 0, deptype" \
	DESCRIBED("extname name, deptype \"char\"") " JOIN pg_extension e USING (extname)" \
	" EXCEPT SELECT * FROM pg_depend WHERE refclassid = 'pg_extension'::regclass"

/* A function depends on the transforms of its types that existed when it was created. */
#define TRANSFORM	"(pg_identify_object(t.tableoid, t.oid, 0)).identity"
#define USES_OF_TRANSFORMS \
	DESCRIPTIONS("classid", "objid", TRANSFORM " AS transform", \
				 "pg_depend JOIN pg_transform t ON t.oid = refobjid") \
	" AND refclassid = 'pg_transform'::regclass", \
	"DELETE FROM pg_depend WHERE refclassid = 'pg_transform'::regclass;" \
	"INSERT INTO pg_depend SELECT class, id, 0, t.tableoid, t.oid, 0, 'n'" \
	DESCRIBED("transform text") " JOIN pg_transform t ON transform = " TRANSFORM

/* What is parsed from a dump can use more than the source's tree, such as a type for a NULL. */
#define USES_IN_TREES \
	"SELECT ctid AS place, ROW(classid, (pg_identify_object(classid, objid, 0)).identity," \
	"  refclassid, (pg_identify_object(refclassid, refobjid, 0)).identity)::text AS use" \
	" FROM pg_depend WHERE deptype = 'n'" \
	"  AND refclassid = ANY ('{pg_operator,pg_proc,pg_type}'::regclass[])" \
	"  AND classid = ANY ('{pg_attrdef,pg_constraint,pg_policy,pg_proc,pg_publication_rel," \
	"pg_rewrite,pg_statistic_ext,pg_trigger,pg_type}'::regclass[])" \
	"  AND" IS_DESCRIBED("classid", "objid")
#define NEEDLESS_DEPENDENCIES \
	USES_IN_TREES, \
	"DELETE FROM pg_depend WHERE ctid = ANY (ARRAY(SELECT place FROM (" USES_IN_TREES ") o" \
	" WHERE NOT EXISTS (SELECT FROM json_to_recordset($1) s(use text) WHERE s.use = o.use)))"

/* Since 17 these keep a role from being dropped.  Before, they can name one that is gone. */
#if PG_VERSION_NUM >= 170000
#define INITIAL_PRIVILEGES_NEED_ROLES \
	"INSERT INTO pg_shdepend SELECT d.oid, classoid, objoid, objsubid, 'pg_authid'::regclass," \
	"  role, 'i'::\"char\" FROM pg_database d, pg_init_privs, aclexplode(initprivs)," \
	"  unnest(ARRAY[grantor, grantee]) role WHERE datname = current_database()" \
	"  AND privtype = 'e' AND role >= " CppAsString2(FirstUnpinnedObjectId) \
	" EXCEPT SELECT * FROM pg_shdepend"
#else
#define INITIAL_PRIVILEGES_NEED_ROLES ""
#endif

/* Schema public may have been renamed or created anew, there or here. */
#define OF_MOVABLE_SCHEMA \
	" classoid = 'pg_namespace'::regclass AND objoid <> " CppAsString2(PG_CATALOG_NAMESPACE)

/* What initdb and extensions have granted: a dump of this node shows only the difference. */
#define INITIAL_PRIVILEGES \
	DESCRIPTIONS("classoid", "objoid", "objsubid, privtype, item, n," \
				 " ARRAY(SELECT pg_get_userbyid(role) FROM aclexplode(ARRAY[item])," \
				 "  unnest(ARRAY[grantor, grantee]) role WHERE role <> 0) AS roles", \
				 "pg_init_privs, unnest(initprivs) WITH ORDINALITY i(item, n)") \
	" AND (privtype = 'e' OR" OF_MOVABLE_SCHEMA ")", \
	"DELETE FROM pg_init_privs WHERE privtype = 'i' AND" OF_MOVABLE_SCHEMA ";" \
	"INSERT INTO pg_init_privs SELECT id, class, objsubid, privtype," \
	" array_agg(item::aclitem ORDER BY n)" \
	DESCRIBED("objsubid integer, privtype \"char\", item text, n integer, roles name[]") \
	" WHERE roles <@ ARRAY(SELECT rolname FROM pg_authid) AND" HAS_NONE_IN("pg_init_privs") \
	" GROUP BY id, class, objsubid, privtype;" INITIAL_PRIVILEGES_NEED_ROLES

/* --- objects for which there is no statement --- */

/* An operator that was named as a commutator or negator, and has remained.  See also grants.c. */
#define SHELL_OPERATORS \
	"SELECT oprname, oprnamespace::regnamespace, oprkind, oprleft::regtype, oprright::regtype" \
	" FROM pg_operator WHERE oprcode = 0 AND" RAFT_IS_COPIED("oid", "oprnamespace"), \
	"WITH shells AS (INSERT INTO pg_operator" \
	"  SELECT pg_nextoid('pg_operator', 'oid', 'pg_operator_oid_index'), oprname, oprnamespace," \
	"   " CppAsString2(BOOTSTRAP_SUPERUSERID) ", oprkind, false, false, oprleft, oprright," \
	"   0, 0, 0, 0, 0, 0 FROM (SELECT * FROM json_to_recordset($1) s(oprname name," \
	"    oprnamespace regnamespace, oprkind \"char\", oprleft regtype, oprright regtype)" \
	"   EXCEPT SELECT oprname, oprnamespace, oprkind, oprleft, oprright FROM pg_operator) m" \
	"  RETURNING tableoid, *)" \
	" INSERT INTO pg_depend SELECT DISTINCT tableoid, oid, 0, class, id, 0, 'n'::\"char\"" \
	"  FROM shells, LATERAL (VALUES ('pg_namespace'::regclass, oprnamespace)," \
	"   ('pg_type', oprleft), ('pg_type', oprright)) used(class, id)" \
	"  WHERE id >= " CppAsString2(FirstUnpinnedObjectId) \
	"   OR id = " CppAsString2(PG_PUBLIC_NAMESPACE)

/* --- changes to PostgreSQL's own objects --- */

#define IS_FROM_INITDB(oid)		" " oid " < " RAFT_FIRST_USER_OID

/* A configuration that the source's version lacks stays as it is. */
#define MAPPINGS \
	"(SELECT c.oid, maptokentype, mapseqno, d.oid FROM json_to_recordset($1)" \
	"  s(mapcfg text, maptokentype integer, mapseqno integer, mapdict text)" \
	" JOIN pg_ts_config c ON c.oid::regconfig::text = mapcfg" \
	" JOIN pg_ts_dict d ON d.oid::regdictionary::text = mapdict)"
#define TEXT_SEARCH_MAPPINGS \
	"SELECT oid::regconfig AS mapcfg, maptokentype, mapseqno, mapdict::regdictionary" \
	" FROM pg_ts_config LEFT JOIN pg_ts_config_map ON mapcfg = oid WHERE" IS_FROM_INITDB("oid"), \
	"DELETE FROM pg_ts_config_map m WHERE ROW(m.*) NOT IN " MAPPINGS \
	" AND mapcfg::regconfig::text IN (SELECT * FROM json_to_recordset($1) s(mapcfg text));" \
	"INSERT INTO pg_ts_config_map " MAPPINGS " EXCEPT TABLE pg_ts_config_map;" \
	"DELETE FROM pg_depend WHERE classid = 'pg_ts_config'::regclass" \
	" AND refclassid = 'pg_ts_dict'::regclass" \
	" AND (objid, refobjid) NOT IN (SELECT mapcfg, mapdict FROM pg_ts_config_map);" \
	"INSERT INTO pg_depend SELECT 'pg_ts_config'::regclass::oid, mapcfg, 0," \
	"  'pg_ts_dict'::regclass::oid, mapdict, 0, 'n'::\"char\" FROM pg_ts_config_map" \
	"  WHERE mapdict >= " RAFT_FIRST_VARYING_OID \
	" EXCEPT SELECT * FROM pg_depend WHERE classid = 'pg_ts_config'::regclass"

/* initdb describes the collations that it finds on its server. */
#define IS_OWN_COMMENT \
	IS_FROM_INITDB("objoid") " AND NOT" MAY_STAY("classoid") \
	" AND classoid <> 'pg_largeobject'::regclass" \
	" AND (classoid <> 'pg_collation'::regclass OR objoid < " RAFT_FIRST_VARYING_OID ")"
#define OWN_COMMENT \
	"classoid, " RAFT_NAME_OF_OWN("classoid", "objoid") ", objsubid, description"
#define OWN_COMMENTS_THERE \
	"SELECT * FROM json_to_recordset($1) s(class oid, name text, sub integer, comment text)"
#define OWN_COMMENTS \
	"SELECT * FROM (SELECT " OWN_COMMENT " FROM pg_description WHERE" IS_OWN_COMMENT ")" \
	" d(class, name, sub, comment)", \
	"DELETE FROM pg_description WHERE" IS_OWN_COMMENT \
	" AND (" OWN_COMMENT ") NOT IN (" OWN_COMMENTS_THERE ");" \
	"INSERT INTO pg_description SELECT coalesce(id, name::oid), class, sub, comment" \
	" FROM (" OWN_COMMENTS_THERE \
	"  EXCEPT SELECT " OWN_COMMENT " FROM pg_description WHERE" IS_OWN_COMMENT ") m" \
	" LEFT JOIN (SELECT class, id, " RAFT_NAME_OF_OWN("class", "id") " AS name" \
	"  FROM (SELECT classid, objid FROM pg_depend" \
	"   UNION SELECT refclassid, refobjid FROM pg_depend) a(class, id)" \
	"  WHERE" IS_FROM_INITDB("id") ") o USING (class, name)" \
	" WHERE id IS NOT NULL OR name ~ '^\\d+$'"

/* Indexes may need these.  Text search comes first: see N_OF_ANY_VERSION. */
static const Correction of_own_objects[] = {
	{TEXT_SEARCH_MAPPINGS},
	{COLUMNS("pg_ts_dict", " WHERE" IS_FROM_INITDB("x.oid"), "x.oid::regdictionary",
			 "ARRAY[dictinitoption]", "dictinitoption = v[1]")},
	{COLUMNS("pg_proc", " WHERE" IS_FROM_INITDB("x.oid"), RAFT_NAME_OF_OWN("x.tableoid", "x.oid"),
			 "ARRAY[procost::text, prorows::text, prosecdef::text, proleakproof::text,"
			 " proisstrict::text, provolatile::text, proparallel::text, proconfig::text]",
			 "procost = v[1]::real, prorows = v[2]::real, prosecdef = v[3]::boolean,"
			 " proleakproof = v[4]::boolean, proisstrict = v[5]::boolean,"
			 " provolatile = v[6]::\"char\", proparallel = v[7]::\"char\","
			 " proconfig = v[8]::text[]")},
	{OWN_COMMENTS}
};

/* In the others we could not tell a user's change from one between two major versions. */
#define N_OF_ANY_VERSION	2

/* --- all others --- */

/* Names come first, because they are in the keys of the others. */
static const Correction corrections[] = {
	{NAME("pg_constraint", DERIVED_FOREIGN_KEYS, "root, conrelid::regclass, confrelid::regclass",
		  "conname")},

	/* pg_dump omits the usual name of NOT NULL, which a copy of the table may have taken by then */
	{NAME("pg_constraint", RAFT_IN_SCHEMA("connamespace") " AND contype = 'n'",
		  "conrelid::regclass, contypid::regtype, conkey", "conname")},
	{NAME("pg_type", " JOIN pg_type e ON e.typarray = x.oid"
		  " WHERE" RAFT_IS_COPIED("x.oid", "x.typnamespace"), "e.oid::regtype", "typname")},

	/* an index keeps the old names of renamed columns, and passes them on to new partitions */
	{NAME("pg_attribute", OF_INDEX("attrelid"), "attrelid::regclass, attnum", "attname")},
	{UNIQUE_COLUMN("pg_enum", " JOIN pg_type t ON t.oid = enumtypid"
				   " WHERE" RAFT_IS_COPIED("t.oid", "typnamespace"), "enumtypid::regtype, enumlabel",
				   "enumsortorder", "real", "-4000000 - enumsortorder")},

	{COLUMNS("pg_constraint", RAFT_IN_SCHEMA("connamespace"),
			 "conrelid::regclass, contypid::regtype, conname",
			 "ARRAY[convalidated::text, conislocal::text, coninhcount::text, connoinherit::text,"
			 " nullif(conindid, 0)::regclass::text]",
			 "convalidated = v[1]::boolean, conislocal = v[2]::boolean,"
			 " coninhcount = v[3]::integer, connoinherit = v[4]::boolean,"
			 " conindid = coalesce(v[5]::regclass, 0)") FOLLOW_CONSTRAINTS},

	/* the name of an internal trigger contains its OID */
	{COLUMNS("pg_trigger", " LEFT JOIN pg_constraint k ON k.oid = tgconstraint"
			 RAFT_OF_RELATION("tgrelid") " AND (NOT tgisinternal OR tgconstraint <> 0)",
			 "tgrelid::regclass, CASE WHEN NOT tgisinternal THEN tgname END, conrelid::regclass,"
			 " CASE WHEN tgisinternal THEN conname END, tgfoid::regproc",
			 "ARRAY[tgenabled::text]", "tgenabled = v[1]::\"char\"")},
	{COLUMNS("pg_index", RAFT_OF_RELATION("indexrelid") " AND relkind = 'I'", "indexrelid::regclass",
			 "ARRAY[indisvalid::text]", "indisvalid = v[1]::boolean")},
	{COLUMNS("pg_class", RAFT_IN_SCHEMA("relnamespace") " AND relkind IN ('r', 'p')",
			 "x.oid::regclass", "ARRAY[relreplident::text]", "relreplident = v[1]::\"char\"")},
	{COLUMNS("pg_attribute", RAFT_OF_RELATION("attrelid") " AND attnum > 0 AND NOT attisdropped"
			 " AND attlen = -1", "attrelid::regclass, attnum",
			 "ARRAY[attndims::text, attstorage::text, attcompression::text]",
			 "attndims = v[1]::integer, attstorage = v[2]::\"char\","
			 " attcompression = v[3]::\"char\"")},
	{COLUMNS("pg_extension", " WHERE extname <> '" RAFT_EXTENSION "'", "extname",
			 "ARRAY[extconfig::regclass[]::text, extcondition::text]",
			 "extconfig = v[1]::regclass[], extcondition = v[2]::text[]")},

	{COLUMNS("pg_collation", RAFT_IN_SCHEMA("collnamespace") " AND" RAFT_IS_USABLE_COLLATION,
			 "collnamespace::regnamespace, collname", "ARRAY[collencoding::text]",
			 "collencoding = v[1]::integer")},

	/* this text was made with the search path of its day */
	{COLUMNS("pg_type", RAFT_IN_SCHEMA("typnamespace") " AND typtype = 'd'", "x.oid::regtype",
			 "ARRAY[typdefault]", "typdefault = v[1]")},

	/* see functions.c */
	{COLUMNS("pg_proc", RAFT_IN_SCHEMA("pronamespace"), "x.oid::regprocedure",
			 "ARRAY[provolatile::text]", "provolatile = v[1]::\"char\"")},

	/* pg_dump sorts options */
	{COLUMNS("pg_foreign_data_wrapper", "", "fdwname", "fdwoptions", "fdwoptions = v")},
	{COLUMNS("pg_foreign_server", "", "srvname", "srvoptions", "srvoptions = v")},
	{COLUMNS("pg_foreign_table", RAFT_OF_RELATION("ftrelid"), "ftrelid::regclass", "ftoptions",
			 "ftoptions = v")},
	{COLUMNS("pg_attribute", RAFT_OF_RELATION("attrelid") " AND attfdwoptions IS NOT NULL",
			 "attrelid::regclass, attnum", "attfdwoptions", "attfdwoptions = v")},

	{SHELL_OPERATORS},
	{USES_OF_TRANSFORMS},
	{MEMBERS},
	{INITIAL_PRIVILEGES},
	{ANNOTATIONS("pg_description", "description", "description text")},
	{ANNOTATIONS("pg_seclabel", "provider, label", "provider text, label text")}
};

/* These go with the source's trees: see trees.c.  The columns of a view must fit its query. */
static const Correction for_trees[] = {
	{NEEDLESS_DEPENDENCIES},
	{COLUMNS("pg_attribute", RAFT_OF_ANY_RELATION("attrelid") " AND relkind IN ('v', 'm')",
			 "attrelid::regclass, attnum",
			 "ARRAY[atttypid::regtype::text, atttypmod::text, attcollation::regcollation::text,"
			 " attlen::text, attbyval::text, attalign::text, attstorage::text]",
			 "atttypid = v[1]::regtype, atttypmod = v[2]::integer,"
			 " attcollation = v[3]::regcollation, attlen = v[4]::smallint,"
			 " attbyval = v[5]::boolean, attalign = v[6]::\"char\", attstorage = v[7]::\"char\"")}
};

/* Each of the source's values has the correction for which it was read before it. */
static List *
read_values(const Correction *table, int n)
{
	List	   *values = NIL;

	for (int i = 0; i < n; i++)
	{
		values = lappend(values, unconstify(Correction *, &table[i]));
		values = lappend(values, raft_remote_json(table[i].read));
	}
	return values;
}

List *
raft_corrections_read(void)
{
	return list_concat(read_values(corrections, lengthof(corrections)),
					   raft_remote_is_alike() ? read_values(for_trees, lengthof(for_trees)) : NIL);
}

List *
raft_corrections_read_own(void)
{
	return read_values(of_own_objects,
					   raft_remote_is_alike() ? (int) lengthof(of_own_objects) : N_OF_ANY_VERSION);
}

static void
write_values(const Correction *correction, const char *json)
{
	Oid			type = JSONOID;
	Datum		argument;

	SPI_connect();
	argument = CStringGetTextDatum(json);
	if (SPI_execute_with_args(correction->write, 1, &type, &argument, NULL, false, 0) < 0)
		elog(ERROR, "could not correct the catalogs: %s", SPI_result_code_string(SPI_result));
	SPI_finish();
}

void
raft_corrections_apply(const List *values)
{
	int			level = NewGUCNestLevel();

	/* the planner expects a few rows in an array or a new catalog, and there may be many */
	raft_set_temporarily("enable_nestloop", "off");
	for (int i = 0; i < list_length(values); i += 2)
		write_values(list_nth(values, i), list_nth(values, i + 1));
	AtEOXact_GUC(true, level);
}
