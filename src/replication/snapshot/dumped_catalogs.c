/*-------------------------------------------------------------------------
 *
 * dumped_catalogs.c
 *	  On the source: what the pg_dump of a snapshot worker finds in the catalogs.
 *
 * No options make pg_dump select just the objects of a replicated database.  With --binary-upgrade
 * it writes the members of raft_pg too, and every large object, of which there can be millions.  It
 * never writes what was added to extension plpgsql, or by hand to pg_catalog.  But it decides all
 * of that by a few catalogs, so in its session queries take their place.  They also hide the
 * dependencies that form loops, and options of columns that mean something only on this server.
 *
 * An object that depends on a temporary one is on this node alone.  No query of a snapshot, or of
 * raft_verify(), finds its row.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/dumped_catalogs.h"

#include "access/table.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_am.h"
#include "catalog/pg_attribute.h"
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
#include "replication/snapshot/loops.h"
#include "replication/snapshot/system_objects.h"
#include "server/catalog/node.h"
#include "server/net/peer.h"
#include "tcop/tcopprot.h"
#include "tcop/utility.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#define OID_EQUAL	607		/* pg_operator.dat has no symbol for it */

/*
 * Without its extension, an object is dumped if its schema is.  Members are dumped from any schema,
 * so what we want from those of the system passes for a member.  corrections.c has the true ones.
 */
#define DEPENDENCIES \
	"SELECT * FROM pg_depend WHERE deptype <> 'e'" \
	" UNION ALL SELECT class, id, 0, 'pg_extension'::regclass::oid, " RAFT_EXTENSION_OID ", 0," \
	"  'e'::\"char\" FROM (" RAFT_ADDED_TO_SYSTEM_SCHEMAS ") a"

/* How the query begins by which it sorts the objects, in each version. */
#define SORTS			"SELECT classid, objid, refclassid, refobjid, deptype FROM pg_depend"

/* Without what is needed only by the parts that loops.c adds later. */
#define WITHOUT_LOOPS \
	"SELECT d.* FROM (" DEPENDENCIES ") d" \
	" LEFT JOIN pg_type t ON (t.tableoid, t.oid, typtype) = (classid, objid, 'd')" \
	" LEFT JOIN (pg_proc p JOIN (" RAFT_LOOPING_FUNCTIONS ") l ON p.oid = origin)" \
	"  ON (p.tableoid, p.oid) = (classid, objid)" \
	" LEFT JOIN (pg_rewrite r JOIN (" RAFT_LOOPING_VIEWS ") v ON ev_class = origin)" \
	"  ON (r.tableoid, r.oid) = (classid, objid) AND refobjid <> ev_class" \
	" WHERE t.oid IS NULL AND p.oid IS NULL AND r.oid IS NULL" \
	"  OR refobjid = ANY (proallargtypes ||" \
	"  proargtypes::oid[] || ARRAY[prorettype, prolang, prosupport::oid, typbasetype, typcollation])"

/*
 * To parse a comparison of rows, or a query that sorts, takes operator classes on which it does not
 * depend.  So these come first, after only what they need themselves.
 */
#define CLASSES_FIRST \
	"(" RAFT_WITH_NEEDS("SELECT 0, refclassid, refobjid FROM pg_depend" \
	"  WHERE classid = ANY ('{pg_amop,pg_amproc,pg_opclass}'::regclass[]) AND deptype <> 'e'") \
	" SELECT class, id, 0, c.tableoid, c.oid, 0, 'n'::\"char\" FROM pg_opclass c," \
	"  (SELECT classid, objid FROM pg_depend WHERE refclassid = 'pg_operator'::regclass" \
	"    AND classid <> 'pg_amop'::regclass AND objid >= " RAFT_FIRST_USER_OID \
	"   EXCEPT SELECT class, id FROM needs) o(class, id)" \
	" WHERE c.oid >= " RAFT_FIRST_USER_OID " AND opcmethod = " CppAsString2(BTREE_AM_OID) ")"

/* Some minor versions keep a position in the WAL among the options of a column. */
#define OPTIONS		"nullif(ARRAY(SELECT o FROM unnest(attoptions) o WHERE o !~ '^pg_'), '{}')"

static char *
attributes_with_plain_options(void)
{
	Relation	catalog = table_open(AttributeRelationId, AccessShareLock);
	StringInfo	query = makeStringInfo();

	for (int i = 0; i < RelationGetNumberOfAttributes(catalog); i++)
		appendStringInfo(query, "%s %s", i == 0 ? "SELECT" : ",",
						 i + 1 == Anum_pg_attribute_attoptions ? OPTIONS :
						 NameStr(TupleDescAttr(RelationGetDescr(catalog), i)->attname));
	table_close(catalog, AccessShareLock);
	return psprintf("%s FROM pg_attribute", query->data);
}

/* Returns NULL if this query of pg_dump may see the relation as it is. */
static const char *
substitute_for(Oid relation, const char *query)
{
	if (relation == AttributeRelationId && strstr(query, "attoptions") != NULL)
		return attributes_with_plain_options();
	if (!raft_replicates_database())
		return NULL;
	switch (relation)
	{
		case DependRelationId:
			return strncmp(query, SORTS, strlen(SORTS)) == 0 ?
				WITHOUT_LOOPS " UNION ALL " CLASSES_FIRST : DEPENDENCIES;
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
substitute(RangeTblEntry *entry, const char *query)
{
	const char *text = entry->rtekind == RTE_RELATION ? substitute_for(entry->relid, query) : NULL;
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
walk(Node *node, void *dumps_text)
{
	ListCell   *cell;

	if (node == NULL)
		return false;
	if (!IsA(node, Query))
		return expression_tree_walker(node, walk, dumps_text);
	(void) query_tree_walker((Query *) node, walk, dumps_text, 0);
	foreach(cell, ((Query *) node)->rtable)
	{
		hide_rows(lfirst(cell), foreach_current_index(cell) + 1);
		if (dumps_text != NULL)
			substitute(lfirst(cell), dumps_text);
	}
	return false;
}

/* Any session can take the name, but only a member's role gets the effect. */
static bool
is_dump_for_snapshot(void)
{
	return strcmp(application_name, RAFT_APPLICATION_NAME "pg_dump") == 0 &&
		GetUserId() == GetSessionUserId() && has_rolreplication(GetUserId());
}

void
raft_dumped_catalogs_substitute(Query *query, const char *text)
{
	char	   *dumps_text = is_dump_for_snapshot() ? unconstify(char *, text) : NULL;

	if (dumps_text != NULL || raft_historic_hidden() != NIL)
		(void) walk((Node *) (query->commandType == CMD_UTILITY ?
							  UtilityContainsQuery(query->utilityStmt) : query), dumps_text);
}
