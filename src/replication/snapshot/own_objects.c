/*-------------------------------------------------------------------------
 *
 * own_objects.c
 *	  Drops, renames and redefines PostgreSQL's own objects as on the source.
 *
 * pg_dump takes what initdb has made for granted.  So both nodes list that, and we pair the lists.
 * An object is changed in place, since raft_pg and PostgreSQL itself may rely on its OID.  It does
 * not matter on which node it was changed before.  corrections.c and grants.c do the rest.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/own_objects.h"

#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/system_objects.h"
#include "utils/builtins.h"

/* --- the list of one node --- */

#define STORED(catalog, prefix, schema, definition) \
	" UNION ALL SELECT tableoid, oid, '" prefix "name', " prefix "name, " schema ", " definition \
	" FROM " catalog
#define NAMED(catalog, prefix)	STORED(catalog, prefix, prefix "namespace", "NULL")
#define COLUMNS_OF(view) \
	"ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = " view " ORDER BY attnum)::text"

#define CATALOGS \
	"SELECT tableoid, oid, 'lanname', lanname, 'pg_catalog'::regnamespace::oid, NULL" \
	" FROM pg_language" \
	STORED("pg_proc", "pro", "pronamespace", "CASE WHEN prokind <> 'a' THEN concat(prolang," \
		   " prosrc, probin, prosqlbody, proargdefaults, proargnames, prosupport::oid) END") \
	STORED("pg_class c WHERE relkind IN ('r', 'v')", "rel", "relnamespace", \
		   "(SELECT concat(ev_action, reloptions, " COLUMNS_OF("c.oid") ") FROM pg_rewrite" \
		   " WHERE ev_class = c.oid AND ev_type = '1')") \
	STORED("pg_collation c WHERE" RAFT_IS_USABLE_COLLATION, "coll", "collnamespace", \
		   "(to_jsonb(c) - '{oid,collname,collowner,collversion}'::text[])::text") \
	NAMED("pg_type", "typ") NAMED("pg_conversion", "con") NAMED("pg_opclass", "opc") \
	NAMED("pg_opfamily", "opf") NAMED("pg_ts_config", "cfg") NAMED("pg_ts_dict", "dict") \
	NAMED("pg_ts_parser", "prs") NAMED("pg_ts_template", "tmpl")

/* The hash spares us printing each definition.  What is not "at_home" counts as a user's. */
#define OBJECTS \
	"SELECT class, id, " RAFT_NAME_OF_OWN("class", "id") " AS key, field, name," \
	" hashtextextended(stored COLLATE \"C\", 0) AS hash," \
	" CASE WHEN field = 'relname' THEN " COLUMNS_OF("id") " END AS columns," \
	" schema IN (SELECT oid FROM pg_namespace WHERE" RAFT_IS_FIXED_SCHEMA("oid") ") AS at_home," \
	" id IN (SELECT coalesce(ev_class, objid) FROM pg_depend" \
	"   LEFT JOIN pg_rewrite r ON (r.tableoid, r.oid) = (classid, objid) WHERE deptype = 'n'" \
	"   AND objid < " RAFT_FIRST_USER_OID " AND refobjid >= " RAFT_FIRST_USER_OID ")" \
	"  AS uses_others FROM (" CATALOGS ") o(class, id, field, name, schema, stored)" \
	" WHERE id < " RAFT_FIRST_USER_OID

#define DEFINITION \
	"CASE WHEN class = 'pg_proc'::regclass THEN pg_get_functiondef(id)" \
	" ELSE (SELECT concat('CREATE OR REPLACE VIEW ', (pg_identify_object(class, id, 0)).identity," \
	"  ' WITH (' || array_to_string(reloptions, ', ') || ')', ' AS ', pg_get_viewdef(id))" \
	"  FROM pg_class WHERE oid = id) END"

/* --- both lists --- */

/*
 * initdb hands out OIDs in a fixed order, but finds other collations on each server.  So the OIDs
 * of two nodes differ by one of few "shifts", and that tells which object has been renamed.
 */
#define PAIRS \
	"WITH o AS (" OBJECTS "), s AS (SELECT * FROM json_to_recordset($1) s(class oid, id oid," \
	"  key text, name name, hash bigint, columns text, at_home boolean, uses_others boolean))," \
	" named AS (SELECT class, o.id AS here, s.id AS there, coalesce(o.hash, s.hash) AS hash," \
	"  class = 'pg_collation'::regclass AS is_collation FROM o FULL JOIN s USING (class, key))," \
	" shifts AS (SELECT DISTINCT here::int - there::int FROM named" \
	"  WHERE here IS NOT NULL AND there IS NOT NULL AND NOT is_collation)," \
	" lacking AS MATERIALIZED (SELECT * FROM named WHERE here IS NULL)," \
	" pairs AS (SELECT class, here AS id, is_collation, coalesce(there, (SELECT min(l.there)" \
	"   FROM lacking l WHERE l.class = n.class AND n.here::int - l.there::int IN (TABLE shifts)" \
	"    AND (NOT n.is_collation OR l.hash = n.hash))) AS there" \
	"  FROM named n WHERE here IS NOT NULL)"

/* Otherwise the source may never have had a collation that it lacks. */
#define HAD_SAME_COLLATIONS \
	"0 = ALL (TABLE shifts) AND NOT EXISTS (SELECT there FROM lacking WHERE is_collation" \
	" EXCEPT SELECT there FROM pairs)"

/* Parts go with their whole, and PL/pgSQL with its extension: see missing.c. */
#define IS_DROPPED \
	"there IS NULL AND p.id >= " RAFT_FIRST_VARYING_OID \
	" AND (NOT is_collation OR " HAD_SAME_COLLATIONS ")" \
	" AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid) = (p.class, p.id)" \
	"  AND (deptype = 'i' OR deptype = 'e' AND refobjid < " RAFT_FIRST_USER_OID "))"

/* Users' objects get other OIDs, so what uses them is always defined anew. */
#define MAY_DIFFER \
	"NOT is_collation AND o.hash IS NOT NULL" \
	" AND (o.hash <> s.hash OR o.uses_others OR s.uses_others)"

/* The columns of the query below. */
enum
{
	CLASS = 1, ID, THERE, DROP, RENAME, NAME, DIFFERS, OURS, IS_LATE
};

/* A view is locked until the commit, so it comes early only if others may need its columns. */
#define DIFFERENCES \
	PAIRS " SELECT class, id, there, CASE WHEN is_dropped THEN (SELECT" \
	"   format('DROP %s IF EXISTS %s CASCADE', type, identity)" \
	"   FROM pg_identify_object(class, id, 0)) END," \
	"  format('UPDATE %s SET %s', class::regclass, field), new_name, may_differ," \
	"  CASE WHEN may_differ AND NOT is_tied THEN " DEFINITION " END, is_late" \
	" FROM (SELECT p.*, field, " IS_DROPPED " AS is_dropped, nullif(s.name, o.name) AS new_name," \
	"   there IS NOT NULL AND " MAY_DIFFER " AS may_differ," \
	"   o.uses_others OR s.uses_others AS is_tied," \
	"   s.uses_others OR o.columns = s.columns AS is_late" \
	"  FROM pairs p JOIN o USING (class, id) LEFT JOIN s ON (s.class, s.id) = (p.class, there)" \
	"  WHERE o.at_home AND s.at_home IS NOT false) d" \
	" WHERE is_dropped OR new_name IS NOT NULL OR may_differ ORDER BY id"

/* --- statements --- */

/* Keeps a drop from cascading to the object.  Its new definition records these again. */
#define RELEASE \
	"DELETE FROM pg_depend WHERE deptype = 'n' AND refclassid <> 'pg_namespace'::regclass" \
	" AND (classid, objid) IN (SELECT %s, %s UNION ALL" \
	"  SELECT tableoid, oid FROM pg_rewrite WHERE ev_class = %s AND ev_type = '1')"

/* Likewise; corrections.c gives a configuration the source's dictionaries. */
#define RELEASE_DICTIONARY \
	"DELETE FROM pg_depend WHERE classid = 'pg_ts_config'::regclass AND refobjid = %s"

/* CREATE OR REPLACE can add columns, defaults and the names of parameters, but not change them. */
#define EMPTY_VIEW \
	"WITH view AS (UPDATE pg_class SET relnatts = 0 WHERE oid = %s RETURNING oid)," \
	" grants AS (DELETE FROM pg_shdepend WHERE classid = 'pg_class'::regclass AND objsubid > 0" \
	"  AND (dbid, objid) = (%u, (TABLE view)))" \
	" DELETE FROM pg_attribute WHERE attrelid = (TABLE view)"
#define EMPTY_FUNCTION \
	"UPDATE pg_proc SET pronargdefaults = 0, proargdefaults = NULL, proargnames = %s WHERE oid = %s"
#define THEIRS \
	"SELECT " DEFINITION ", quote_nullable((SELECT proargnames FROM pg_proc WHERE oid = id))," \
	" coalesce((SELECT oid FROM pg_rewrite WHERE ev_class = id AND ev_type = '1'), id)" \
	" FROM (SELECT %s::oid, %s::oid) o(class, id)"

static char *
field(uint64 row, int column)
{
	return SPI_getvalue(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, column);
}

static bool
is_true(uint64 row, int column)
{
	return field(row, column) != NULL && field(row, column)[0] == 't';
}

/* An index may call a function, so that comes before the rows in any case. */
static void
redefine(RaftDefinitions *definitions, List **early, StringInfo redefined, uint64 row)
{
	char	   *id = field(row, ID);
	bool		is_function = atooid(field(row, CLASS)) == ProcedureRelationId;
	PGresult   *theirs = raft_remote_query(psprintf(THEIRS, field(row, CLASS), field(row, THERE)));
	char	   *definition = raft_remote_value(theirs, 0, 0);
	List	  **list = !is_true(row, IS_LATE) ? early :
		is_function ? &definitions->before : &definitions->after;

	if (field(row, OURS) == NULL || strcmp(field(row, OURS), definition) != 0)
	{
		definitions->releases = lappend(definitions->releases,
										psprintf(RELEASE, field(row, CLASS), id, id));
		*list = lappend(*list, is_function ?
						psprintf(EMPTY_FUNCTION, PQgetvalue(theirs, 0, 1), id) :
						psprintf(EMPTY_VIEW, id, MyDatabaseId));
		*list = lappend(*list, definition);
		appendStringInfo(redefined, "%s, ", PQgetvalue(theirs, 0, 2));
	}
	PQclear(theirs);
}

/* Objects may have to swap their names, so each gets an unused one first. */
static List *
add_renaming(List *statements, uint64 row)
{
	char	   *update = field(row, RENAME);
	char	   *id = field(row, ID);

	return lappend(lcons(psprintf("%s = '" RAFT_EXTENSION " %s' WHERE oid = %s", update, id, id),
						 statements),
				   psprintf("%s = %s WHERE oid = %s", update, quote_literal_cstr(field(row, NAME)),
							id));
}

const char *
raft_own_objects_read(RaftDefinitions *definitions)
{
	MemoryContext context = CurrentMemoryContext;
	Oid			type = JSONOID;
	Datum		theirs;
	List	   *drops = NIL;
	List	   *renamings = NIL;
	List	   *early = NIL;
	StringInfo	redefined = makeStringInfo();

	if (!raft_remote_is_alike())	/* we could not tell a user's change from a new version's */
		return "NULL";
	theirs = CStringGetTextDatum(raft_remote_json(OBJECTS));
	SPI_connect();
	if (SPI_execute_with_args(DIFFERENCES, 1, &type, &theirs, NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not compare the objects of PostgreSQL");
	MemoryContextSwitchTo(context);
	for (uint64 row = 0; row < SPI_processed; row++)
	{
		if (field(row, DROP) != NULL)
			drops = lappend(lcons(psprintf(RELEASE_DICTIONARY, field(row, ID)), drops),
							field(row, DROP));
		if (field(row, NAME) != NULL)
			renamings = add_renaming(renamings, row);
		if (is_true(row, DIFFERS))
			redefine(definitions, &early, redefined, row);
	}
	SPI_finish();
	definitions->schemas = list_concat(list_concat(drops, renamings), definitions->schemas);
	definitions->before = list_concat(early, definitions->before);
	return psprintf("%sNULL", redefined->data);
}
