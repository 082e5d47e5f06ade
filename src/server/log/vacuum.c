/*-------------------------------------------------------------------------
 *
 * vacuum.c
 *	  VACUUM FULL and REPACK would replace raft.log, so they skip it and process the other tables.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/htup_details.h"
#include "access/twophase.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "commands/defrem.h"
#include "commands/extension.h"
#include "commands/vacuum.h"
#include "nodes/makefuncs.h"
#include "server/log/log.h"
#include "server/tables/protection.h"
#include "util/catalog_rows.h"
#include "util/utility_handler.h"
#include "utils/lsyscache.h"

bool
raft_is_vacuum_full(Node *statement)
{
	return IsA(statement, VacuumStmt) && ((VacuumStmt *) statement)->is_vacuumcmd &&
		raft_option_is_on(((VacuumStmt *) statement)->options, "full");
}

/*
 * Returns true for raft.in_doubt, if the server allows prepared transactions.  Each of them has a
 * lock on that table, so a rewrite would wait for their decisions, which would queue behind it.
 */
static bool
stores_prepared(Oid table, Oid log)
{
	return max_prepared_xacts > 0 && table == get_relname_relid("in_doubt", get_rel_namespace(log));
}

/*
 * Returns a list of VacuumRelation for all tables and materialized views of the database, except
 * the log, raft.in_doubt and other sessions' temporary tables.  As in VACUUM, those that the
 * current user may not vacuum are skipped with a WARNING.
 */
static List *
all_tables_without(Oid log)
{
	List	   *tables = NIL;

	foreach_tuple(tuple, raft_catalog_all(RelationRelationId, NULL))
	{
		Form_pg_class form = (Form_pg_class) GETSTRUCT(tuple);

		if (form->oid != log && !stores_prepared(form->oid, log) &&
			(form->relkind == RELKIND_RELATION || form->relkind == RELKIND_MATVIEW) &&
			(form->relpersistence != RELPERSISTENCE_TEMP ||
			 isTempOrTempToastNamespace(form->relnamespace)) &&
			raft_may_vacuum(form->oid, form))
			tables = lappend(tables, makeVacuumRelation(NULL, form->oid, NIL));
	}
	return tables;
}

/*
 * Returns the list "named" of VacuumRelation without the table "log" and raft.in_doubt, with a
 * WARNING for each that was in it.
 */
static List *
named_tables_without(List *named, Oid log)
{
	List	   *tables = NIL;

	foreach_node(VacuumRelation, table, named)
	{
		Oid			oid = table->relation ?
			RangeVarGetRelid(table->relation, NoLock, true) : table->oid;

		if (oid == log || stores_prepared(oid, log))
			ereport(WARNING,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("skipping \"%s\" --- cannot rewrite the %s of a Raft group",
							get_rel_name(oid), oid == log ? "log" : "prepared transactions")));
		else
			tables = lappend(tables, table);
	}
	return tables;
}

/*
 * Returns a VACUUM FULL statement that is equivalent to a REPACK of all tables with these options.
 * We need that because only VACUUM accepts a list of tables.  Returns NULL if an option is
 * unknown, or is one that PostgreSQL refuses for a REPACK of all tables.
 */
static VacuumStmt *
repack_as_vacuum(List *options)
{
	VacuumStmt *vacuum = makeNode(VacuumStmt);

	vacuum->is_vacuumcmd = true;
	vacuum->options = list_make1(makeDefElem("full", NULL, -1));
	foreach_node(DefElem, option, options)
	{
		if (strcmp(option->defname, "verbose") == 0)
			vacuum->options = lappend(vacuum->options, option);
		else if ((strcmp(option->defname, "analyze") != 0 &&
				  strcmp(option->defname, "analyse") != 0 &&
				  strcmp(option->defname, "concurrently") != 0) ||
				 defGetBoolean(option))
			return NULL;
	}
	return vacuum;
}

/*
 * Returns the statement itself if it is VACUUM FULL, and the equivalent VACUUM FULL if it is a
 * REPACK of all tables with acceptable options.  Otherwise returns NULL.
 */
static VacuumStmt *
rewrite_of_tables(Node *statement)
{
	List	   *repack_options;

	if (raft_is_repack_of_all(statement, &repack_options))
		return repack_as_vacuum(repack_options);
	if (raft_is_vacuum_full(statement))
		return (VacuumStmt *) statement;
	return NULL;
}

/*
 * Returns a copy of "planned" that executes "rewrite" on an explicit list of tables without the
 * log, or NULL if no table is left.
 */
static PlannedStmt *
skip_the_log(PlannedStmt *planned, VacuumStmt *rewrite, Oid log, bool is_top_level)
{
	if (!IsA(planned->utilityStmt, VacuumStmt))
		PreventInTransactionBlock(is_top_level, "REPACK");

	rewrite = copyObject(rewrite);
	rewrite->rels = rewrite->rels == NIL ? all_tables_without(log) :
		named_tables_without(rewrite->rels, log);
	planned = copyObject(planned);
	planned->utilityStmt = (Node *) rewrite;
	return rewrite->rels == NIL ? NULL : planned;
}

/*
 * Warns and returns true if the statement is a REPACK (CONCURRENTLY) of one of our tables.  It would
 * lose the rows that are written meanwhile, because raft.hide_own_tables() keeps them from logical
 * decoding.
 */
static bool
skips_repack(Node *statement)
{
	List	   *options = NIL;
	RangeVar   *name = raft_repacked_table(statement, &options);

	if (name == NULL || !raft_option_is_on(options, "concurrently") ||
		!raft_is_extension_member(RelationRelationId, RangeVarGetRelid(name, NoLock, true)))
		return false;
	ereport(WARNING,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("skipping \"%s\" --- cannot repack a table of raft_pg concurrently", name->relname),
			 errhint("Leave out CONCURRENTLY.")));
	return true;
}

void
raft_log_vacuum_utility(const RaftUtility *call)
{
	VacuumStmt *rewrite = rewrite_of_tables(call->planned->utilityStmt);
	RaftUtility changed = *call;

	if (rewrite != NULL && IsTransactionState() &&
		OidIsValid(get_extension_oid(RAFT_EXTENSION, true)))
	{
		Oid			log = raft_log_find_relation();

		if (OidIsValid(log))
			changed.planned = skip_the_log(call->planned, rewrite, log,
										   call->context == PROCESS_UTILITY_TOPLEVEL);
	}
	if (changed.planned != NULL && !skips_repack(call->planned->utilityStmt))
		raft_utility_next(&changed);
}
