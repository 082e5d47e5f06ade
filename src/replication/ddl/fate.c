/*-------------------------------------------------------------------------
 *
 * fate.c
 *	  What becomes of each kind of statement in a replicated database.
 *
 * A statement is replicated, local by nature, or refused.  There is no default: a command tag that
 * is not listed here is refused, and a test fails until doc/concepts/limits.md agrees.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/fate.h"

#include "catalog/catalog.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "server/catalog/guard.h"
#include "tcop/utility.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/tuplestore.h"

RAFT_SQL_FUNCTION(raft_sql_statement_fates);

/* Command tags.  A type of object stands for its CREATE, ALTER and DROP. */

static const char *const replayed[] = {
	"ACCESS METHOD", "AGGREGATE", "CAST", "COLLATION", "CONSTRAINT", "CONVERSION",
	"DEFAULT PRIVILEGES", "DOMAIN", "EVENT TRIGGER", "EXTENSION", "FOREIGN DATA WRAPPER",
	"FOREIGN TABLE", "FUNCTION", "INDEX", "LANGUAGE", "LARGE OBJECT", "MATERIALIZED VIEW",
	"OPERATOR", "OPERATOR CLASS", "OPERATOR FAMILY", "OWNED", "POLICY", "PROCEDURE", "PUBLICATION",
	"ROUTINE", "RULE", "SCHEMA", "SEQUENCE", "SERVER", "STATISTICS", "TABLE", "TABLE AS",
	"TEXT SEARCH CONFIGURATION", "TEXT SEARCH DICTIONARY", "TEXT SEARCH PARSER",
	"TEXT SEARCH TEMPLATE", "TRANSFORM", "TRIGGER", "TYPE", "USER MAPPING", "VIEW",
	"COMMENT", "GRANT", "REASSIGN OWNED", "REFRESH MATERIALIZED VIEW", "REVOKE", "SECURITY LABEL",
	"SELECT INTO", NULL
};

static const char *const captured[] = {
	"ROLE", "ALTER DATABASE", "GRANT ROLE", "REVOKE ROLE",
	"ANALYZE", "CALL", "COMMIT", "COPY", "COPY FROM", "DECLARE CURSOR", "DELETE", "DO", "EXECUTE",
	"EXPLAIN", "FETCH", "IMPORT FOREIGN SCHEMA", "INSERT", "LOGIN", "MERGE", "MOVE", "SELECT",
	"SELECT FOR KEY SHARE", "SELECT FOR NO KEY UPDATE", "SELECT FOR SHARE", "SELECT FOR UPDATE",
	"TRUNCATE TABLE", "UPDATE", NULL
};

static const char *const local[] = {
	"CREATE DATABASE", "DROP DATABASE", "SUBSCRIPTION", "SYSTEM", "TABLESPACE",
	"CHECKPOINT", "CLUSTER", "REINDEX", "REPACK", "VACUUM",
	"BEGIN", "CLOSE", "CLOSE CURSOR", "CLOSE CURSOR ALL", "COMMIT PREPARED", "DEALLOCATE",
	"DEALLOCATE ALL", "DISCARD", "DISCARD ALL", "DISCARD PLANS", "DISCARD SEQUENCES",
	"DISCARD TEMP", "LISTEN", "LOAD", "LOCK TABLE", "NOTIFY", "PREPARE", "RELEASE", "RESET",
	"ROLLBACK", "ROLLBACK PREPARED", "SAVEPOINT", "SET", "SET CONSTRAINTS", "SHOW",
	"START TRANSACTION", "UNLISTEN", "WAIT", NULL
};

/* PostgreSQL does not report what a property graph depends on. */
static const char *const refused[] = {"PROPERTY GRAPH", "PREPARE TRANSACTION", NULL};

static bool
contains(const char *const *list, const char *tag)
{
	static const char *const verbs[] = {"CREATE ", "ALTER ", "DROP "};
	const char *object = tag;

	for (int i = 0; i < (int) lengthof(verbs); i++)
	{
		if (strncmp(tag, verbs[i], strlen(verbs[i])) == 0)
			object = tag + strlen(verbs[i]);
	}
	for (; *list != NULL; list++)
	{
		if (strcmp(*list, tag) == 0 || strcmp(*list, object) == 0)
			return true;
	}
	return false;
}

static RaftStatementFate
fate_of_tag(CommandTag tag)
{
	static RaftStatementFate known[PG_UINT8_MAX + 1];
	const char *name = GetCommandTagName(tag);

	if (known[tag] != RAFT_STATEMENT_UNKNOWN)
		return known[tag];
	if (contains(replayed, name))
		known[tag] = RAFT_STATEMENT_REPLAYED;
	else if (contains(captured, name))
		known[tag] = RAFT_STATEMENT_CAPTURED;
	else if (contains(local, name))
		known[tag] = RAFT_STATEMENT_LOCAL;
	else if (contains(refused, name))
		known[tag] = RAFT_STATEMENT_REFUSED;
	return known[tag];
}

/* COMMENT, GRANT and the like have one tag for all types of objects. */
static RaftStatementFate
fate_of_object(ObjectType type)
{
	switch (type)
	{
		case OBJECT_DATABASE:
		case OBJECT_PARAMETER_ACL:
		case OBJECT_ROLE:
			return RAFT_STATEMENT_CAPTURED;
		case OBJECT_SUBSCRIPTION:
		case OBJECT_TABLESPACE:
			return RAFT_STATEMENT_LOCAL;
		default:
			return RAFT_STATEMENT_REPLAYED;
	}
}

/* Each node has its own raft_pg, and updates it by itself. */
static bool
concerns_own_extension(Node *statement)
{
	if (IsA(statement, CreateExtensionStmt))
		return strcmp(((CreateExtensionStmt *) statement)->extname, RAFT_EXTENSION) == 0;
	if (IsA(statement, AlterExtensionStmt))
		return strcmp(((AlterExtensionStmt *) statement)->extname, RAFT_EXTENSION) == 0;
	return raft_is_drop_of_extension(statement);
}

/*
 * CLUSTER rewrites the table on one node, but USING can also change which index is marked.  A role
 * that has only MAINTAIN could not replay that, so concurrent.c sends only the mark.
 */
static bool
marks_index(Node *statement)
{
	RangeVar   *name = raft_clustered_table(statement);
	Oid			table = name == NULL ? InvalidOid : RangeVarGetRelid(name, NoLock, true);
	const char *index_name = ((RaftClusterStmt *) statement)->indexname;
	Oid			index = index_name == NULL ? InvalidOid :
		get_relname_relid(index_name, get_rel_namespace(table));

	return get_rel_relkind(index) == RELKIND_INDEX && !IsCatalogRelationOid(table) &&
		!get_index_isclustered(index) && raft_table_ownercheck(table, GetUserId());
}

RaftStatementFate
raft_statement_fate(Node *statement)
{
	switch (nodeTag(statement))
	{
		case T_CommentStmt:
			return fate_of_object(((CommentStmt *) statement)->objtype);
		case T_GrantStmt:
			return fate_of_object(((GrantStmt *) statement)->objtype);
		case T_SecLabelStmt:
			return fate_of_object(((SecLabelStmt *) statement)->objtype);
		case T_RefreshMatViewStmt:
			return ((RefreshMatViewStmt *) statement)->concurrent ? RAFT_STATEMENT_CAPTURED :
				RAFT_STATEMENT_REPLAYED;
		case T_RaftClusterStmt:
			return marks_index(statement) ? RAFT_STATEMENT_REPLAYED : RAFT_STATEMENT_LOCAL;
		case T_TransactionStmt:	/* commit.c refuses PREPARE if there is anything to replicate */
			return RAFT_STATEMENT_LOCAL;
		default:
			return concerns_own_extension(statement) ? RAFT_STATEMENT_LOCAL :
				fate_of_tag(CreateCommandTag(statement));
	}
}

static const CommandTag all_tags[] = {
#define PG_CMDTAG(tag, ...) tag,
#include "tcop/cmdtaglist.h"
#undef PG_CMDTAG
};

StaticAssertDecl(lengthof(all_tags) <= PG_UINT8_MAX, "fate_of_tag() needs a larger array");

/* raft.statement_fates(OUT tag text, OUT fate text) */
Datum
raft_sql_statement_fates(PG_FUNCTION_ARGS)
{
	static const char *const names[] = {
		[RAFT_STATEMENT_UNKNOWN] = "",
		[RAFT_STATEMENT_REPLAYED] = "replicated",
		[RAFT_STATEMENT_CAPTURED] = "replicated",
		[RAFT_STATEMENT_LOCAL] = "local",
		[RAFT_STATEMENT_REFUSED] = "refused",
	};
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;

	InitMaterializedSRF(fcinfo, 0);
	for (int i = 0; i < (int) lengthof(all_tags); i++)
	{
		RaftStatementFate fate = fate_of_tag(all_tags[i]);
		Datum		values[] = {CStringGetTextDatum(GetCommandTagName(all_tags[i])),
		CStringGetTextDatum(names[fate])};
		bool		nulls[] = {false, fate == RAFT_STATEMENT_UNKNOWN};

		if (all_tags[i] != CMDTAG_UNKNOWN)
			tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
	}
	return (Datum) 0;
}
