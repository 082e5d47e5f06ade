/*-------------------------------------------------------------------------
 *
 * dumped_catalogs.c
 *	  On the source: what the pg_dump of a snapshot worker finds in the catalogs.
 *
 * No options make pg_dump select just the objects of a replicated database.  With --binary-upgrade
 * it writes the members of raft_pg too, and every large object, of which there can be millions.  It
 * never writes what was added to extension plpgsql, or by hand to pg_catalog.  But it decides all
 * of that by a few catalogs, so in its session queries take their place.
 *
 * An object that depends on a temporary one is on this node alone.  No query of a snapshot, or of
 * raft_verify(), finds its row.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/dumped_catalogs.h"

#include "catalog/objectaddress.h"
#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_largeobject_metadata.h"
#include "catalog/pg_shdepend.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "parser/analyze.h"
#include "replication/snapshot/historic.h"
#include "replication/snapshot/system_objects.h"
#include "server/catalog/node.h"
#include "server/net/peer.h"
#include "tcop/tcopprot.h"
#include "tcop/utility.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"

#define OID_EQUAL	607		/* pg_operator.dat has no symbol for it */

/*
 * Without its extension, an object is dumped if its schema is.  Members are dumped from any schema,
 * so what we want from those of the system passes for a member.  corrections.c has the true ones.
 */
#define DEPENDENCIES \
	"SELECT * FROM pg_depend WHERE deptype <> 'e'" \
	" UNION ALL SELECT class, id, 0, 'pg_extension'::regclass::oid, " RAFT_EXTENSION_OID ", 0," \
	"  'e'::\"char\" FROM (" RAFT_ADDED_TO_SYSTEM_SCHEMAS ") a"

/* Returns NULL if pg_dump may see the relation as it is. */
static const char *
substitute_for(Oid relation)
{
	switch (relation)
	{
		case DependRelationId:
			return DEPENDENCIES;
		case LargeObjectMetadataRelationId:
			return "SELECT * FROM pg_largeobject_metadata WHERE false";
		case SharedDependRelationId:	/* read only for large objects */
			return "SELECT * FROM pg_shdepend WHERE false";
		default:
			return NULL;
	}
}

/* Leaves the entry as the rewriter does for a view.  pg_dump forbids real views. */
static void
substitute(RangeTblEntry *entry)
{
	const char *text = entry->rtekind == RTE_RELATION ? substitute_for(entry->relid) : NULL;
	ParseState *parse;

	if (text == NULL)
		return;
	parse = make_parsestate(NULL);
	parse->p_sourcetext = text;
	entry->subquery = transformTopLevelStmt(parse, linitial_node(RawStmt, pg_parse_query(text)));
	entry->rtekind = RTE_SUBQUERY;
	entry->relkind = RELKIND_VIEW;
	entry->inh = false;
	free_parsestate(parse);
}

/* Adds conditions as the rewriter does for row security.  The OID is always the first column. */
static void
hide_rows(RangeTblEntry *entry, int number)
{
	ListCell   *cell;

	foreach(cell, entry->rtekind == RTE_RELATION ? raft_historic_hidden() : NIL)
	{
		const ObjectAddress *object = lfirst(cell);
		OpExpr	   *differs;

		if (object->classId != entry->relid)
			continue;
		differs = (OpExpr *)
			make_opclause(get_negator(OID_EQUAL), BOOLOID, false,
						  (Expr *) makeVar(number, 1, OIDOID, -1, InvalidOid, 0),
						  (Expr *) makeConst(OIDOID, -1, InvalidOid, sizeof(Oid),
											 ObjectIdGetDatum(object->objectId), false, true),
						  InvalidOid, InvalidOid);
		set_opfuncid(differs);
		entry->securityQuals = lappend(entry->securityQuals, differs);
	}
}

/* An entry comes after its contents, so that a substitute reads the real catalog. */
static bool
walk(Node *node, void *is_dump)
{
	ListCell   *cell;

	if (node == NULL)
		return false;
	if (!IsA(node, Query))
		return expression_tree_walker(node, walk, is_dump);
	(void) query_tree_walker((Query *) node, walk, is_dump, 0);
	foreach(cell, ((Query *) node)->rtable)
	{
		hide_rows(lfirst(cell), foreach_current_index(cell) + 1);
		if (*(bool *) is_dump)
			substitute(lfirst(cell));
	}
	return false;
}

/* Any session can take the name, but only a member's role gets the effect. */
static bool
is_dump_for_snapshot(void)
{
	return strcmp(application_name, RAFT_APPLICATION_NAME "pg_dump") == 0 &&
		GetUserId() == GetSessionUserId() && has_rolreplication(GetUserId()) &&
		raft_replicates_database();
}

void
raft_dumped_catalogs_substitute(Query *query)
{
	bool		is_dump = is_dump_for_snapshot();

	if (is_dump || raft_historic_hidden() != NIL)
		(void) walk((Node *) (query->commandType == CMD_UTILITY ?
							  UtilityContainsQuery(query->utilityStmt) : query), &is_dump);
}
