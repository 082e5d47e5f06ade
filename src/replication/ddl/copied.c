/*-------------------------------------------------------------------------
 *
 * copied.c
 *	  What a permanent object copies from a temporary one, by LIKE or %TYPE.
 *
 * The copy outlives its origin, so it is replicated.  But other nodes lack the origin.  In the text
 * that they get, the type takes the place of %TYPE, and columns and constraints that of LIKE.
 * Further statements add the rest: indexes, statistics, storage, comments, options of sequences.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/copied.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "catalog/dependency.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/pg_attrdef.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_sequence.h"
#include "catalog/pg_statistic_ext.h"
#include "commands/comment.h"
#include "miscadmin.h"
#include "parser/parser.h"
#include "replication/ddl/computed.h"
#include "replication/ddl/ddl.h"
#include "replication/ddl/dependencies.h"
#include "replication/ddl/names.h"
#include "replication/ddl/rewrite.h"
#include "replication/ddl/temporary.h"
#include "replication/ddl/text.h"
#include "replication/ddl/trees.h"
#include "replication/snapshot/covers.h"
#include "replication/writeset/steps.h"
#include "rewrite/rewriteHandler.h"
#include "util/catalog_rows.h"
#include "util/privileges.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/ruleutils.h"
#include "utils/syscache.h"

/* Constants must be read back as they are.  Returns the level for AtEOXact_GUC(). */
static int
print_exactly(void)
{
	int			level = NewGUCNestLevel();

	raft_set_temporarily("extra_float_digits", "3");
	raft_set_temporarily("datestyle", "ISO");
	return level;
}

/* Copying looks up no name, but replay does.  For the types of columns, see substitute.c. */
static const char *
replayable(const char *text)
{
	List	   *names = NIL;
	ListCell   *cell;

	(void) raft_names_in_text(text, &names);
	foreach(cell, names)
	{
		const char *name = ((RaftName *) lfirst(cell))->qualifier;
		Oid			schema = name == NULL ? InvalidOid : get_namespace_oid(name, true);

		if (OidIsValid(schema) &&
			raft_schema_aclcheck(schema, GetUserId(), ACL_USAGE) != ACLCHECK_OK)
			ereport(ERROR,
					(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
					 errmsg("permission denied for schema %s", name),
					 errdetail("Other nodes must look up there what is copied from a temporary table.")));
	}
	return text;
}

/* Form_pg_constraint */
static List *
constraints_of(Oid table)
{
	List	   *rows = raft_catalog_rows(ConstraintRelationId, ConstraintRelidTypidNameIndexId,
										 Anum_pg_constraint_conrelid, table, NULL);
	ListCell   *cell;

	foreach(cell, rows)
		lfirst(cell) = GETSTRUCT((HeapTuple) lfirst(cell));
	return rows;
}

/* --- the text --- */

/* A statement's own text, which begins at "offset" in the query string. */
typedef struct Source
{
	Node	   *statement;
	const char *text;
	int			offset;
	List	   *tokens;
} Source;

static bool
is_token(const Source *source, int n, const char *word)
{
	return n >= 0 && strcmp(((RaftToken *) list_nth(source->tokens, n))->word, word) == 0;
}

static int
location_of(const Source *source, int n)
{
	return source->offset + ((RaftToken *) list_nth(source->tokens, n))->location;
}

/* --- %TYPE --- */

static bool
is_in_signature(const CreateFunctionStmt *statement, int location)
{
	bool		found = statement->returnType != NULL && statement->returnType->location == location;
	ListCell   *cell;

	foreach(cell, statement->parameters)
		found |= lfirst_node(FunctionParameter, cell)->argType->location == location;
	return found;
}

/* In an expression, the same tokens are the remainder of a division by column "type". */
static bool
can_be_type(Node *statement, int location)
{
	switch (nodeTag(statement))
	{
		case T_CreateFunctionStmt:
			return is_in_signature((CreateFunctionStmt *) statement, location);
		case T_AlterExtensionContentsStmt:
		case T_AlterFunctionStmt:
		case T_AlterObjectDependsStmt:
		case T_AlterObjectSchemaStmt:
		case T_AlterOpFamilyStmt:
		case T_AlterOperatorStmt:
		case T_AlterOwnerStmt:
		case T_CommentStmt:
		case T_CreateCastStmt:
		case T_CreateOpClassStmt:
		case T_CreateRangeStmt:
		case T_CreateTransformStmt:
		case T_DefineStmt:
		case T_DropStmt:
		case T_GrantStmt:
		case T_RenameStmt:
		case T_SecLabelStmt:
			return true;
		default:
			return false;
	}
}

/* The first token of the qualified name that ends with this one. */
static int
start_of_name(const Source *source, int n)
{
	for (;; n -= 2)
	{
		if (is_token(source, n, "?") && is_token(source, n - 1, "uescape"))
			n -= 2;
		if (!is_token(source, n - 1, "."))
			return n;
	}
}

/* The parser knows all ways to write a name. */
static List *
parse_name(const char *text, int length)
{
	RawStmt    *parsed = linitial(raw_parser(psprintf("DROP FUNCTION f(%.*s)", length, text),
											 RAW_PARSE_DEFAULT));
	ObjectWithArgs *function = linitial(castNode(DropStmt, parsed->stmt)->objects);

	return linitial_node(TypeName, function->objargs)->names;
}

/* The token is the percent sign.  PostgreSQL refuses the statement if there is no such column. */
static List *
replace_type(List *replacements, const Source *source, int n)
{
	int			begin = location_of(source, start_of_name(source, n - 1));
	int			end = location_of(source, n + 1) + (int) strlen("type");
	List	   *name;
	Oid			table;
	AttrNumber	column;

	if (!can_be_type(source->statement, begin))
		return replacements;
	name = parse_name(source->text + begin - source->offset, end - begin);
	table = RangeVarGetRelid(makeRangeVarFromNameList(list_delete_last(list_copy(name))), NoLock,
							 true);
	column = get_attnum(table, strVal(llast(name)));
	if (column == InvalidAttrNumber || !raft_is_local_relation(table))
		return replacements;
	return raft_ddl_replace(replacements, begin, end,
							replayable(format_type_be_qualified(get_atttype(table, column))));
}

/* --- LIKE: the text --- */

/* All of them if one names a temporary relation, so that copied indexes keep their order. */
static List *
spelled_clauses(Node *statement)
{
	List	   *clauses = NIL;
	bool		is_needed = false;
	ListCell   *cell;

	foreach(cell, IsA(statement, CreateStmt) || IsA(statement, CreateForeignTableStmt) ?
			((CreateStmt *) statement)->tableElts : NIL)
	{
		TableLikeClause *clause = lfirst(cell);
		Oid			origin;

		if (!IsA(clause, TableLikeClause))
			continue;
		origin = RangeVarGetRelid(clause->relation, NoLock, true);
		if (!OidIsValid(origin))
			return NIL;			/* PostgreSQL refuses the statement */
		is_needed |= raft_is_local_relation(origin);
		clauses = lappend(clauses, clause);
	}
	return is_needed ? clauses : NIL;
}

static void
add_default(StringInfo out, Relation table, Form_pg_attribute column)
{
	char	   *expression =
		deparse_expression(build_column_default(table, column->attnum),
						   deparse_context_for(RelationGetRelationName(table), table->rd_id), false,
						   false);

	if (column->attgenerated == '\0')
		appendStringInfo(out, " DEFAULT (%s)", replayable(expression));
	else if (column->attgenerated != ATTRIBUTE_GENERATED_STORED)
		appendStringInfo(out, " GENERATED ALWAYS AS (%s) VIRTUAL", replayable(expression));
	else						/* LIKE calls none of its functions; trees.c takes the cover off */
		appendStringInfo(out, " GENERATED ALWAYS AS (" RAFT_COVER("(%s)") ") STORED",
						 replayable(expression));
}

/* Since 18, NOT NULL is among the constraints. */
static void
add_column(StringInfo out, Relation table, Form_pg_attribute column, uint32 options)
{
	appendStringInfo(out, ", %s", raft_ddl_column_text(NameStr(column->attname), column,
														options & CREATE_TABLE_LIKE_COMPRESSION));
	if (column->attnotnull && PG_VERSION_NUM < 180000)
		appendStringInfoString(out, " NOT NULL");
	if (column->attidentity != '\0' && (options & CREATE_TABLE_LIKE_IDENTITY))
		appendStringInfo(out, " GENERATED %s AS IDENTITY",
						 column->attidentity == ATTRIBUTE_IDENTITY_ALWAYS ? "ALWAYS" : "BY DEFAULT");
	if (column->atthasdef && (options & (column->attgenerated != '\0' ? CREATE_TABLE_LIKE_GENERATED :
										 CREATE_TABLE_LIKE_DEFAULTS)))
		add_default(out, table, column);
}

static const char *
definition_of(Oid constraint)
{
	return replayable(TextDatumGetCString(OidFunctionCall1(F_PG_GET_CONSTRAINTDEF_OID,
														   ObjectIdGetDatum(constraint))));
}

static void
add_constraints(StringInfo out, Oid table, uint32 options)
{
	ListCell   *cell;

	foreach(cell, constraints_of(table))
	{
		Form_pg_constraint constraint = lfirst(cell);

		if (constraint->contype == 'n' ||
			(constraint->contype == CONSTRAINT_CHECK && (options & CREATE_TABLE_LIKE_CONSTRAINTS)))
			appendStringInfo(out, ", CONSTRAINT %s %s",
							 quote_identifier(NameStr(constraint->conname)),
							 definition_of(constraint->oid));
	}
}

/* A foreign table takes nothing that concerns stored rows. */
static uint32
options_of(Node *statement, const TableLikeClause *clause)
{
	return IsA(statement, CreateStmt) ? clause->options : clause->options &
		~(CREATE_TABLE_LIKE_COMPRESSION | CREATE_TABLE_LIKE_IDENTITY | CREATE_TABLE_LIKE_INDEXES);
}

/* Each begins with a comma. */
static char *
elements_of(const TableLikeClause *clause, uint32 options)
{
	Relation	table = relation_openrv(clause->relation, AccessShareLock);
	StringInfoData text;

	initStringInfo(&text);
	for (int i = 0; i < RelationGetNumberOfAttributes(table); i++)
	{
		if (!TupleDescAttr(RelationGetDescr(table), i)->attisdropped)
			add_column(&text, table, TupleDescAttr(RelationGetDescr(table), i), options);
	}
	add_constraints(&text, RelationGetRelid(table), options);
	relation_close(table, NoLock);
	return text.data;
}

/* Only the name has a location.  Nothing in its place would leave two commas in a row. */
static List *
replace_clause(List *replacements, const Source *source, const TableLikeClause *clause)
{
	const char *elements = elements_of(clause, options_of(source->statement, clause));
	int			name = 0;
	int			end;

	if (elements[0] == '\0' && list_length(((CreateStmt *) source->statement)->tableElts) > 1)
		raft_ddl_refuse(source->statement,
						"It copies a temporary table, and a LIKE clause has no columns.",
						"Leave out that clause.");
	while (location_of(source, name) < clause->relation->location)
		name++;
	for (end = name; !is_token(source, end, ",") && !is_token(source, end, ")"); end++)
		;
	return raft_ddl_replace(replacements, location_of(source, name - 1), location_of(source, end),
							elements + (elements[0] == ','));
}

List *
raft_copied_replace(List *replacements, Node *statement, const char *text, int offset)
{
	Source		source = {statement, text, offset, NIL};
	List	   *clauses = spelled_clauses(statement);
	int			level;
	ListCell   *cell;

	if (clauses == NIL && strchr(text, '%') == NULL)
		return replacements;
	level = print_exactly();
	raft_set_temporarily("client_min_messages", "error");	/* the client has had the notices */
	raft_set_temporarily("backslash_quote", "on");
	source.tokens = raft_tokens_of(text);
	for (int n = 1; n < list_length(source.tokens); n++)
	{
		if (is_token(&source, n, "%") && is_token(&source, n + 1, "type"))
			replacements = replace_type(replacements, &source, n);
	}
	foreach(cell, clauses)
		replacements = replace_clause(replacements, &source, lfirst(cell));
	AtEOXact_GUC(false, level);
	return replacements;
}

/* --- LIKE: further statements --- */

int
raft_copied_count_indexes(Node *statement)
{
	List	   *clauses = spelled_clauses(statement);
	int			n = 0;
	ListCell   *cell;

	foreach(cell, clauses)
	{
		const TableLikeClause *clause = lfirst(cell);
		Relation	table = relation_openrv(clause->relation, AccessShareLock);

		if (options_of(statement, clause) & CREATE_TABLE_LIKE_INDEXES)
			n += list_length(RelationGetIndexList(table));
		relation_close(table, NoLock);
	}
	return clauses == NIL ? -1 : n;
}

static char *
identity_of(Oid class_id, Oid object_id, int column)
{
	ObjectAddress object = {class_id, object_id, column};

	return getObjectIdentity(&object, false);
}

static List *
add_comment(List *statements, const char *type, Oid class_id, Oid object_id, int column)
{
	char	   *comment = GetComment(object_id, class_id, column);

	return comment == NULL ? statements :
		lappend(statements, psprintf("COMMENT ON %s %s IS %s", type,
									 identity_of(class_id, object_id, column),
									 quote_literal_cstr(comment)));
}

static const char *
storage_name(char storage)
{
	return storage == TYPSTORAGE_PLAIN ? "PLAIN" : storage == TYPSTORAGE_MAIN ? "MAIN" :
		storage == TYPSTORAGE_EXTERNAL ? "EXTERNAL" : "EXTENDED";
}

static List *
complete_columns(List *statements, Relation table)
{
	for (int i = 0; i < RelationGetNumberOfAttributes(table); i++)
	{
		Form_pg_attribute column = TupleDescAttr(RelationGetDescr(table), i);

		if (column->attisdropped)
			continue;
		if (column->attstorage != get_typstorage(column->atttypid))
			statements = lappend(statements,
								 psprintf("ALTER TABLE %s ALTER %s SET STORAGE %s",
										  identity_of(RelationRelationId, table->rd_id, 0),
										  quote_identifier(NameStr(column->attname)),
										  storage_name(column->attstorage)));
		statements = add_comment(statements, "COLUMN", RelationRelationId, table->rd_id, i + 1);
	}
	return statements;
}

/* That of a copied identity need not have the type of its column. */
static List *
complete_sequences(List *statements, const List *created)
{
	ListCell   *cell;

	foreach(cell, created)
	{
		HeapTuple	row = SearchSysCacheCopy1(SEQRELID, ObjectIdGetDatum(lfirst_oid(cell)));
		Form_pg_sequence sequence = row == NULL ? NULL : (Form_pg_sequence) GETSTRUCT(row);

		if (sequence == NULL)
			continue;
		statements =
			lappend(statements,
					psprintf("ALTER SEQUENCE %s AS %s START %lld RESTART INCREMENT %lld"
							 " MINVALUE %lld MAXVALUE %lld CACHE %lld %sCYCLE",
							 identity_of(RelationRelationId, sequence->seqrelid, 0),
							 format_type_be(sequence->seqtypid), (long long) sequence->seqstart,
							 (long long) sequence->seqincrement, (long long) sequence->seqmin,
							 (long long) sequence->seqmax, (long long) sequence->seqcache,
							 sequence->seqcycle ? "" : "NO "));
	}
	return statements;
}

/* PostgreSQL copies indexes after it has made the statement's own. */
static List *
copied_indexes(Oid table, const List *created, int n)
{
	List	   *indexes = NIL;
	ListCell   *cell;

	foreach(cell, created)
	{
		if (IndexGetRelation(lfirst_oid(cell), true) == table)
			indexes = lappend_oid(indexes, lfirst_oid(cell));
	}
	return list_copy_tail(indexes, list_length(indexes) - n);
}

static List *
complete_indexes(List *statements, const List *indexes)
{
	ListCell   *cell;

	foreach(cell, indexes)
	{
		Oid			constraint = get_index_constraint(lfirst_oid(cell));

		statements = lappend(statements,
							 OidIsValid(constraint) ? pg_get_constraintdef_command(constraint) :
							 pg_get_indexdef_string(lfirst_oid(cell)));
		statements = add_comment(statements, "INDEX", RelationRelationId, lfirst_oid(cell), 0);
	}
	return statements;
}

/* A foreign key in the text would lack its index. */
static List *
complete_constraints(List *statements, Node *statement, Oid table, const List *indexes)
{
	ListCell   *cell;

	foreach(cell, constraints_of(table))
	{
		Form_pg_constraint constraint = lfirst(cell);

		if (constraint->contype == CONSTRAINT_FOREIGN &&
			list_member_oid(indexes, constraint->conindid))
			raft_ddl_refuse(statement, "It copies a temporary table, and refers to a copied index.",
							"Add the foreign key by ALTER TABLE.");
		statements = add_comment(statements, "CONSTRAINT", ConstraintRelationId, constraint->oid, 0);
	}
	return statements;
}

static List *
complete_statistics(List *statements, Relation table)
{
	ListCell   *cell;

	foreach(cell, RelationGetStatExtList(table))
		statements = add_comment(lappend(statements,
										 pg_get_statisticsobjdef_string(lfirst_oid(cell))),
								 "STATISTICS", StatisticExtRelationId, lfirst_oid(cell), 0);
	return statements;
}

/* Its sequences precede it. */
static Relation
open_new_table(const List *created)
{
	ListCell   *cell;

	foreach(cell, created)
	{
		if (get_rel_relkind(lfirst_oid(cell)) != RELKIND_SEQUENCE)
			return try_relation_open(lfirst_oid(cell), AccessShareLock);
	}
	return NULL;
}

static List *
completions(Node *statement, Relation table, const List *created, int n_indexes)
{
	List	   *indexes = copied_indexes(RelationGetRelid(table), created, n_indexes);
	List	   *statements = complete_sequences(complete_columns(NIL, table), created);

	statements = complete_indexes(statements, indexes);
	statements = complete_constraints(statements, statement, RelationGetRelid(table), indexes);
	return complete_statistics(statements, table);
}

/* PostgreSQL reports copied defaults and checks as internal, so nobody else looks at them. */
static void
check_dependencies(Relation table)
{
	ListCell   *cell;

	for (int i = 0; i < RelationGetNumberOfAttributes(table); i++)
	{
		ObjectAddress default_of_column = {AttrDefaultRelationId, RelationGetRelid(table), i + 1};

		if (TupleDescAttr(RelationGetDescr(table), i)->atthasdef)
			raft_ddl_check_dependencies(&default_of_column);
	}
	foreach(cell, constraints_of(RelationGetRelid(table)))
		raft_ddl_check_dependencies(&(ObjectAddress) {ConstraintRelationId,
									((Form_pg_constraint) lfirst(cell))->oid, 0});
}

/* An event trigger with SECURITY DEFINER may be about to begin. */
void
raft_copied_send(Node *statement, const List *created, int n_indexes, List *calls)
{
	Relation	table = open_new_table(created);
	RaftComputing computing = {.calls = calls};
	RaftSelf	self;
	int			level;
	ListCell   *cell;

	if (table == NULL)
		return;
	check_dependencies(table);
	raft_become_user(table->rd_rel->relowner, RAFT_ROLE_FIXED, &self);
	level = print_exactly();
	initStringInfo(&computing.segment);
	foreach(cell, completions(statement, table, created, n_indexes))
	{
		StringInfoData data;

		initStringInfo(&data);
		raft_ddl_encode(&data, replayable(lfirst(cell)), (int) strlen(lfirst(cell)));
		raft_step_add(RAFT_SEGMENT_STATEMENT, data.data, data.len);
		raft_computed_send(&computing, raft_steps_count() - 1);
	}
	raft_set_temporarily("quote_all_identifiers", "off");
	raft_table_trees_send(table);
	AtEOXact_GUC(false, level);
	raft_become_self(&self);
	relation_close(table, NoLock);
}
