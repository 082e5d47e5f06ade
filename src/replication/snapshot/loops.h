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
 * A query for the functions whose body or defaults lead back to them: "function", and "is_late" if
 * they also lead to an index or a constraint.
 */
#define RAFT_LOOPING_FUNCTIONS \
	RAFT_WITH_NEEDS("SELECT objid, refclassid, refobjid" \
	"  FROM pg_proc p JOIN pg_depend ON (classid, objid) = (p.tableoid, p.oid)" \
	"  WHERE (prosqlbody IS NOT NULL OR proargdefaults IS NOT NULL) AND deptype = 'n'" \
	"   AND" RAFT_IS_COPIED("p.oid", "pronamespace")) \
	" SELECT origin AS function, bool_or(class = 'pg_constraint'::regclass" \
	"   OR class = 'pg_class'::regclass AND id IN (SELECT indexrelid FROM pg_index" \
	"    JOIN pg_class t ON t.oid = indrelid AND relkind <> 't')) AS is_late" \
	" FROM needs GROUP BY origin HAVING bool_or((class, id) = ('pg_proc'::regclass, origin))"

/* Likewise the materialized views whose query leads back to them, as by a column of their type. */
#define RAFT_LOOPING_VIEWS \
	RAFT_WITH_NEEDS("SELECT ev_class, refclassid, refobjid FROM pg_rewrite r" \
	"  JOIN pg_class v ON v.oid = ev_class AND relkind = 'm'" \
	"  JOIN pg_depend ON (classid, objid) = (r.tableoid, r.oid) AND refobjid <> ev_class") \
	" SELECT origin FROM needs WHERE (class, id) = ('pg_class'::regclass, origin)"

/* Asks the source, before all objects of a replicated database are created anew. */
extern void raft_loops_read(void);

/* Takes the body and the defaults from such a function, unless the statement replaces it. */
extern void raft_loops_empty_function(CreateFunctionStmt *statement);

/* For such a view, a statement that creates it with only its columns; otherwise NULL. */
extern char *raft_loops_empty_view(const RangeVar *name);

/* Executes a CREATE OR REPLACE VIEW if it gives such a view its query; false if not. */
extern bool raft_loops_define_view(const ViewStmt *statement, const char *text);

/* Executes a SET DEFAULT of pg_dump if it stands for a generated column; false if not. */
extern bool raft_loops_generate_column(const RangeVar *table, const AlterTableCmd *command);

#endif							/* RAFT_SNAPSHOT_LOOPS_H */
