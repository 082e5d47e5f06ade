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

/*
 * A query for the functions whose body or defaults lead back to them: "function", and "is_late" if
 * they also lead to an index or a constraint.  An object needs what its parts need.
 */
#define RAFT_LOOPING_FUNCTIONS \
	"WITH RECURSIVE needs(function, class, id) AS (SELECT objid, refclassid, refobjid" \
	"  FROM pg_proc p JOIN pg_depend ON (classid, objid) = (p.tableoid, p.oid)" \
	"  WHERE (prosqlbody IS NOT NULL OR proargdefaults IS NOT NULL) AND deptype = 'n'" \
	"   AND" RAFT_IS_COPIED("p.oid", "pronamespace") \
	" UNION SELECT function, next.* FROM needs, LATERAL (SELECT refclassid, refobjid" \
	"   FROM pg_depend WHERE (classid, objid) = (class, id) AND deptype NOT IN ('e', 'x')" \
	"  UNION ALL SELECT classid, objid FROM pg_depend" \
	"   WHERE (refclassid, refobjid) = (class, id) AND deptype = 'i' OFFSET 0) next" \
	"  WHERE id >= " RAFT_FIRST_USER_OID ")" \
	" SELECT function, bool_or(class = 'pg_constraint'::regclass" \
	"   OR class = 'pg_class'::regclass AND id IN (SELECT indexrelid FROM pg_index" \
	"    JOIN pg_class t ON t.oid = indrelid AND relkind <> 't')) AS is_late" \
	" FROM needs GROUP BY function HAVING bool_or((class, id) = ('pg_proc'::regclass, function))"

/* Asks the source, before all objects of a replicated database are created anew. */
extern void raft_loops_read(void);

/* Takes the body and the defaults from such a function, unless the statement replaces it. */
extern void raft_loops_empty_function(CreateFunctionStmt *statement);

/* Executes a SET DEFAULT of pg_dump if it stands for a generated column; false if not. */
extern bool raft_loops_generate_column(const RangeVar *table, const AlterTableCmd *command);

#endif							/* RAFT_SNAPSHOT_LOOPS_H */
