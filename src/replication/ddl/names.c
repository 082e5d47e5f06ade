/*-------------------------------------------------------------------------
 *
 * names.c
 *	  The names in a statement: all that it might look up, and those that it defines.
 *
 * conflicts.c locks them.  Too many names only make a transaction wait without need, whereas a
 * missing one lets replay find another object.  So we take every word that could be a name.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/names.h"

#include "access/htup_details.h"
#include "catalog/namespace.h"
#include "catalog/pg_attrdef.h"
#include "catalog/pg_class.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_default_acl.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_foreign_table.h"
#include "catalog/pg_index.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_policy.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_publication_namespace.h"
#include "catalog/pg_publication_rel.h"
#include "catalog/pg_rewrite.h"
#include "catalog/pg_statistic_ext.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "common/keywords.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "parser/scanner.h"
#include "util/catalog_rows.h"
#include "utils/catcache.h"
#include "utils/guc.h"
#include "utils/syscache.h"
#include "utils/varlena.h"

/* scanner.h promises these numbers; the grammar's header is not installed. */
typedef enum Token
{
	TOKEN_IDENTIFIER = 258,
	TOKEN_UNICODE_IDENTIFIER = 259,
	TOKEN_STRING = 261,
	TOKEN_UNICODE_STRING = 262,
	TOKEN_LAST_OPERATOR = 274	/* keywords follow */
} Token;

/* A longer string is a function's body or a comment, in which replay looks nothing up. */
#define MAX_STRING_WITH_NAMES	(4 * NAMEDATALEN)

static void
add_name(List **names, const char *qualifier, const char *name)
{
	RaftName   *added = palloc(sizeof(RaftName));

	*added = (RaftName) {qualifier, name};
	*names = lappend(*names, added);
}

/* --- the text --- */

static void
add_dotted(List **names, char *string)
{
	const char *qualifier = NULL;
	List	   *parts;
	ListCell   *cell;

	if (!SplitIdentifierString(string, '.', &parts))
		return;
	foreach(cell, parts)
	{
		add_name(names, qualifier, lfirst(cell));
		qualifier = lfirst(cell);
	}
}

/* As in nextval('app.counter'), 'f(app.kind)'::regprocedure or '{a,b}'::regclass[]. */
static void
add_string(List **names, const char *string)
{
	if (strlen(string) > MAX_STRING_WITH_NAMES)
		return;
	add_dotted(names, pstrdup(string));
	if (strpbrk(string, "(),[]{}") == NULL)
		return;
	while (*string != '\0')
	{
		size_t		length = strcspn(string, "(),[]{}");

		add_dotted(names, pnstrdup(string, length));
		string += length + (string[length] != '\0');
	}
}

/* The name that a token can be; NULL = none. */
static const char *
word_of(int token, const core_YYSTYPE *value)
{
	if (token == TOKEN_IDENTIFIER)
		return value->str;
	return token > TOKEN_LAST_OPERATOR ? value->keyword : NULL;
}

static bool
is_reserved(int token, const char *word)
{
	return token != TOKEN_IDENTIFIER &&
		ScanKeywordCategories[ScanKeywordLookup(word, &ScanKeywords)] == RESERVED_KEYWORD;
}

static bool
scan(core_yyscan_t scanner, List **names)
{
	const char *previous = NULL;
	const char *qualifier = NULL;
	core_YYSTYPE value;
	YYLTYPE		location;
	int			token;

	while ((token = core_yylex(&value, &location, scanner)) != 0)
	{
		const char *word = word_of(token, &value);

		if (token == TOKEN_UNICODE_IDENTIFIER || token == TOKEN_UNICODE_STRING)
			return false;		/* only the parser resolves their escapes */
		if (token == TOKEN_STRING)
			add_string(names, value.str);
		else if (word != NULL && (qualifier != NULL || !is_reserved(token, word)))
			add_name(names, qualifier, word);
		qualifier = token == '.' ? previous : NULL;
		previous = word;
	}
	return true;
}

/*
 * The client has had the scanner's notices already.  And the scanner can fail, if the statement was
 * parsed with other settings; it holds nothing but memory.
 */
bool
raft_names_in_text(const char *text, List **names)
{
	MemoryContext context = CurrentMemoryContext;
	int			level = client_min_messages;
	core_yy_extra_type extra;
	core_yyscan_t scanner = scanner_init(text, &extra, &ScanKeywords, ScanKeywordTokens);
	volatile bool is_known = false;

	PG_TRY();
	{
		client_min_messages = ERROR;
		is_known = scan(scanner, names);
	}
	PG_CATCH();
	{
		int			category = ERRCODE_TO_CATEGORY(geterrcode());

		client_min_messages = level;
		if (category != ERRCODE_SYNTAX_ERROR_OR_ACCESS_RULE_VIOLATION &&
			category != ERRCODE_DATA_EXCEPTION && category != ERRCODE_FEATURE_NOT_SUPPORTED)
			PG_RE_THROW();
		MemoryContextSwitchTo(context);
		FlushErrorState();
	}
	PG_END_TRY();
	client_min_messages = level;
	scanner_finish(scanner);
	return is_known;
}

List *
raft_tokens_of(const char *text)
{
	core_yy_extra_type extra;
	core_yyscan_t scanner = scanner_init(text, &extra, &ScanKeywords, ScanKeywordTokens);
	List	   *tokens = NIL;
	RaftToken  *token;

	do
	{
		core_YYSTYPE value;
		int			number;

		token = palloc(sizeof(RaftToken));
		number = core_yylex(&value, &token->location, scanner);
		token->word = number > TOKEN_LAST_OPERATOR ? value.keyword :
			number <= PG_INT8_MAX ? psprintf("%c", number) : "?";
		tokens = lappend(tokens, token);
	} while (token->word[0] != '\0');
	scanner_finish(scanner);
	return tokens;
}

/* --- the targets --- */

static bool
add_relation(List **names, const RangeVar *relation)
{
	add_name(names, relation->schemaname, relation->relname);
	return true;
}

/* Ignores the last "skipped" parts, such as the trigger in app.item.audit. */
static bool
add_qualified(List **names, const List *parts, int skipped)
{
	int			n = list_length(parts) - skipped;

	if (n > 0)
		add_name(names, n > 1 ? strVal(list_nth(parts, n - 2)) : NULL,
				 strVal(list_nth(parts, n - 1)));
	return true;
}

static bool
add_object(List **names, ObjectType type, Node *object)
{
	switch (type)
	{
		case OBJECT_FOREIGN_TABLE:
		case OBJECT_INDEX:
		case OBJECT_MATVIEW:
		case OBJECT_SEQUENCE:
		case OBJECT_STATISTIC_EXT:
		case OBJECT_TABLE:
		case OBJECT_VIEW:
			return IsA(object, RangeVar) ? add_relation(names, (RangeVar *) object) :
				add_qualified(names, (List *) object, 0);
		case OBJECT_COLUMN:
		case OBJECT_POLICY:
		case OBJECT_RULE:
		case OBJECT_TABCONSTRAINT:
		case OBJECT_TRIGGER:
			return add_qualified(names, (List *) object, 1);
		case OBJECT_AGGREGATE:
		case OBJECT_FUNCTION:
		case OBJECT_PROCEDURE:
		case OBJECT_ROUTINE:
			return add_qualified(names, castNode(ObjectWithArgs, object)->objname, 0);
		case OBJECT_DOMAIN:
		case OBJECT_TYPE:
			return add_qualified(names, IsA(object, TypeName) ? ((TypeName *) object)->names :
								 (List *) object, 0);
		case OBJECT_SCHEMA:
			add_name(names, strVal(object), NULL);
			return true;
		default:
			return false;
	}
}

static bool
add_objects(List **names, ObjectType type, const List *objects)
{
	ListCell   *cell;

	foreach(cell, objects)
	{
		if (!add_object(names, type, lfirst(cell)))
			return false;
	}
	return true;
}

/* A type is also used by statements that name only a table or a function. */
static bool
add_renamed(List **names, const RenameStmt *statement)
{
	switch (statement->renameType)
	{
		case OBJECT_ATTRIBUTE:
		case OBJECT_DOMAIN:
		case OBJECT_SCHEMA:
		case OBJECT_TYPE:
			return false;
		default:
			return statement->relation != NULL ? add_relation(names, statement->relation) :
				add_object(names, statement->renameType, statement->object);
	}
}

static bool
add_schema(List **names, const CreateSchemaStmt *statement)
{
	if (statement->schemaname != NULL)
		add_name(names, statement->schemaname, NULL);
	return true;				/* otherwise it has the name of a role, and is locked later */
}

static bool
add_statistics(List **names, const CreateStatsStmt *statement)
{
	Node	   *table = linitial(statement->relations);

	return IsA(table, RangeVar) && add_relation(names, (RangeVar *) table);
}

static bool
add_grant(List **names, const GrantStmt *statement)
{
	return add_objects(names,
					   statement->targtype == ACL_TARGET_OBJECT ? statement->objtype : OBJECT_SCHEMA,
					   statement->objects);
}

/* The relation that a statement is about, if it is about one; otherwise NULL. */
static const RangeVar *
relation_of(Node *node)
{
	switch (nodeTag(node))
	{
		case T_CreateStmt:
		case T_CreateForeignTableStmt:
			return ((CreateStmt *) node)->relation;
		case T_CreateTableAsStmt:
			return ((CreateTableAsStmt *) node)->into->rel;
		case T_AlterTableStmt:
			return ((AlterTableStmt *) node)->objtype == OBJECT_TYPE ? NULL :
				((AlterTableStmt *) node)->relation;
		case T_ViewStmt:
			return ((ViewStmt *) node)->view;
		case T_RefreshMatViewStmt:
			return ((RefreshMatViewStmt *) node)->relation;
		case T_IndexStmt:
			return ((IndexStmt *) node)->relation;
		case T_RaftClusterStmt:
			return raft_clustered_table(node);
		case T_CreateSeqStmt:
			return ((CreateSeqStmt *) node)->sequence;
		case T_AlterSeqStmt:
			return ((AlterSeqStmt *) node)->sequence;
		case T_CreateTrigStmt:
			return ((CreateTrigStmt *) node)->relation;
		case T_RuleStmt:
			return ((RuleStmt *) node)->relation;
		case T_CreatePolicyStmt:
			return ((CreatePolicyStmt *) node)->table;
		case T_AlterPolicyStmt:
			return ((AlterPolicyStmt *) node)->table;
		case T_CompositeTypeStmt:
			return ((CompositeTypeStmt *) node)->typevar;
		default:
			return NULL;
	}
}

bool
raft_names_of_targets(Node *node, List **names)
{
	switch (nodeTag(node))
	{
		case T_CreateFunctionStmt:
			return add_qualified(names, ((CreateFunctionStmt *) node)->funcname, 0);
		case T_AlterFunctionStmt:
			return add_qualified(names, ((AlterFunctionStmt *) node)->func->objname, 0);
		case T_DefineStmt:
			return ((DefineStmt *) node)->kind == OBJECT_AGGREGATE &&
				add_qualified(names, ((DefineStmt *) node)->defnames, 0);
		case T_CreateDomainStmt:
			return add_qualified(names, ((CreateDomainStmt *) node)->domainname, 0);
		case T_CreateEnumStmt:
			return add_qualified(names, ((CreateEnumStmt *) node)->typeName, 0);
		case T_AlterEnumStmt:
			return ((AlterEnumStmt *) node)->oldVal == NULL &&
				add_qualified(names, ((AlterEnumStmt *) node)->typeName, 0);
		case T_CreateSchemaStmt:
			return add_schema(names, (CreateSchemaStmt *) node);
		case T_CreateStatsStmt:
			return add_statistics(names, (CreateStatsStmt *) node);
		case T_RenameStmt:
			return add_renamed(names, (RenameStmt *) node);
		case T_AlterOwnerStmt:
			return add_object(names, ((AlterOwnerStmt *) node)->objectType,
							  ((AlterOwnerStmt *) node)->object);
		case T_CommentStmt:
			return add_object(names, ((CommentStmt *) node)->objtype,
							  ((CommentStmt *) node)->object);
		case T_GrantStmt:
			return add_grant(names, (GrantStmt *) node);
		case T_DropStmt:
			return add_objects(names, ((DropStmt *) node)->removeType,
							   ((DropStmt *) node)->objects);
		default:
			return relation_of(node) != NULL && add_relation(names, relation_of(node));
	}
}

/* --- what they cover --- */

bool
raft_names_cover_class(Oid class_id)
{
	switch (class_id)
	{
		case AttrDefaultRelationId:
		case ConstraintRelationId:
		case DefaultAclRelationId:
		case ForeignTableRelationId:
		case IndexRelationId:
		case InheritsRelationId:
		case NamespaceRelationId:
		case PolicyRelationId:
		case ProcedureRelationId:
		case PublicationNamespaceRelationId:
		case PublicationRelRelationId:
		case RelationRelationId:
		case RewriteRelationId:
		case StatisticExtRelationId:
		case TriggerRelationId:
		case TypeRelationId:
			return true;
		default:
			return false;
	}
}

/* Casts and operators depend on types and functions.  We skip tables, which can be many. */
static bool
cover_dependents(Oid class_id, Oid object, List **seen)
{
	ListCell   *cell;

	if (!OidIsValid(object) || list_member_oid(*seen, object))
		return true;
	*seen = lappend_oid(*seen, object);
	check_stack_depth();
	foreach(cell, raft_catalog_dependents(class_id, object))
	{
		Form_pg_depend user = lfirst(cell);

		if (!raft_names_cover_class(user->classid) ||
			((user->classid == TypeRelationId || user->classid == ProcedureRelationId) &&
			 !cover_dependents(user->classid, user->objid, seen)))
			return false;
	}
	return true;
}

/* PostgreSQL's own lookups would raise errors and notices before the statement does. */
static bool
cover_homonyms(Oid schema, const char *name, List **seen)
{
	CatCList   *functions = SearchSysCacheList1(PROCNAMEARGSNSP, CStringGetDatum(name));
	Oid			type = GetSysCacheOid2(TYPENAMENSP, Anum_pg_type_oid, CStringGetDatum(name),
									   ObjectIdGetDatum(schema));
	bool		cover = cover_dependents(TypeRelationId, type, seen);

	for (int i = 0; cover && i < functions->n_members; i++)
	{
		Form_pg_proc function = (Form_pg_proc) GETSTRUCT(&functions->members[i]->tuple);

		cover = function->pronamespace != schema ||
			cover_dependents(ProcedureRelationId, function->oid, seen);
	}
	ReleaseSysCacheList(functions);
	return cover;
}

bool
raft_names_cover_drop(const RaftName *target, const List *schemas)
{
	List	   *seen = NIL;
	ListCell   *cell;

	if (target->name == NULL)
		return cover_dependents(NamespaceRelationId, get_namespace_oid(target->qualifier, true),
								&seen);
	foreach(cell, schemas)
	{
		if (!cover_homonyms(get_namespace_oid(lfirst(cell), true), target->name, &seen))
			return false;
	}
	return true;
}
