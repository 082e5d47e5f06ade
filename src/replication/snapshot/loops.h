/*-------------------------------------------------------------------------
 *
 * loops.h
 *	  Creates objects that depend on each other, for which pg_dump finds no order.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_LOOPS_H
#define RAFT_SNAPSHOT_LOOPS_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"
#include "replication/snapshot/system_objects.h"

/* All that these first steps lead to: "origin, class, id".  An object needs what its parts need. */
#define RAFT_WITH_NEEDS(first_steps) \
	"WITH RECURSIVE needs(origin, class, id) AS (" first_steps \
	" UNION SELECT origin, next.* FROM needs, LATERAL (SELECT refclassid, refobjid" \
	"   FROM pg_depend WHERE (classid, objid) = (class, id) AND deptype NOT IN ('e', 'x')" \
	"  UNION ALL SELECT classid, objid FROM pg_depend" \
	"   WHERE (refclassid, refobjid) = (class, id) AND deptype = 'i' OFFSET 0) next" \
	"  WHERE id >= " RAFT_FIRST_USER_OID ")"

/*
 * A query for the origins that lead back to themselves: "origin", and "is_late" if they also lead
 * to an index or a constraint.  To pg_dump these follow all tables.  So they close a loop, too, if
 * a table (origin 0) needs the origin, as for its partition key or for the type of a column.
 */
#define RAFT_LOOPING(catalog, first_steps) \
	RAFT_WITH_NEEDS(first_steps " UNION SELECT 0, refclassid, refobjid FROM pg_class t" \
	"  JOIN pg_depend ON (classid, objid) = (t.tableoid, t.oid) WHERE relkind IN ('r', 'p', 'f')" \
	"   AND refclassid <> t.tableoid AND deptype = 'n'") \
	" SELECT origin, is_late FROM (SELECT origin," \
	"   bool_or((class, id) = ('" catalog "'::regclass, origin)) AS leads_back," \
	"   bool_or(class = 'pg_constraint'::regclass" \
	"    OR class = 'pg_class'::regclass AND id IN (SELECT indexrelid FROM pg_index" \
	"     JOIN pg_class t ON t.oid = indrelid AND relkind <> 't')) AS is_late" \
	"  FROM needs GROUP BY origin) o WHERE leads_back OR is_late" \
	"  AND origin IN (SELECT id FROM needs WHERE origin = 0 AND class = '" catalog "'::regclass)"

/* By their bodies or defaults. */
#define RAFT_LOOPING_FUNCTIONS \
	RAFT_LOOPING("pg_proc", "SELECT objid, refclassid, refobjid" \
	"  FROM pg_proc p JOIN pg_depend ON (classid, objid) = (p.tableoid, p.oid)" \
	"  WHERE (prosqlbody IS NOT NULL OR proargdefaults IS NOT NULL) AND deptype = 'n'" \
	"   AND" RAFT_IS_COPIED("p.oid", "pronamespace"))

/* Materialized views, by their queries. */
#define RAFT_LOOPING_VIEWS \
	RAFT_LOOPING("pg_class", "SELECT ev_class, refclassid, refobjid FROM pg_rewrite r" \
	"  JOIN pg_class v ON v.oid = ev_class AND relkind = 'm'" \
	"  JOIN pg_depend ON (classid, objid) = (r.tableoid, r.oid) AND refobjid <> ev_class")

/* Asks the source, before all objects of a replicated database are created anew. */
extern void raft_loops_read(void);

/* That of the function which a statement of pg_dump creates, as pg_identify_object() has it. */
extern char *raft_function_identity(const CreateFunctionStmt *statement);

/* Takes body and defaults from such a function, unless the statement replaces it; false if not. */
extern bool raft_loops_empty_function(CreateFunctionStmt *statement, const char *identity);

/* For such a view, a statement that creates it with only its columns; otherwise NULL. */
extern char *raft_loops_empty_view(const RangeVar *name);

/* Executes a CREATE OR REPLACE VIEW if it gives such a view its query; false if not. */
extern bool raft_loops_define_view(const ViewStmt *statement, const char *text);

/* Executes a SET DEFAULT of pg_dump if it stands for a generated column; false if not. */
extern bool raft_loops_generate_column(const RangeVar *table, const AlterTableCmd *command);

#endif							/* RAFT_SNAPSHOT_LOOPS_H */
