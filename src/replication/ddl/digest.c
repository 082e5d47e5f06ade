/*-------------------------------------------------------------------------
 *
 * digest.c
 *	  A digest of the definitions that a statement has made travels with it.
 *
 * Replay can succeed and yet define something else, if a node has other objects or reads the text
 * in another way.  That shall show at this entry, and not when rows no longer fit.
 *
 * The leader hashes each part that the statement has created or altered (parts.c).  Another node
 * must have a part with that hash, among those of the same owner.  So it does not matter what
 * PostgreSQL has called an index, or what else the node has.
 *
 * A segment contains zero-terminated strings: the leader's build, then for each run of parts their
 * kind, the schema and name of their owner, their hashes, and an empty string.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/digest.h"

#include "access/xact.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_attrdef.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_policy.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_rewrite.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "port/pg_bswap.h"
#include "replication/ddl/parts.h"
#include "replication/ddl/replay.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/writeset.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"

/* Follows the kind, if the hashes cover expressions. */
#define WITH_EXPRESSIONS	'e'

typedef enum Coverage
{
	COVERS_NOTHING,				/* it makes no definition that parts.c knows */
	COVERS_NO_EXPRESSIONS,
	COVERS_EXPRESSIONS
} Coverage;

typedef struct Digest
{
	StringInfoData data;
	StringInfoData heading;		/* of the last run; empty = none */
	bool		with_expressions;
} Digest;

/* Other major versions define other things for the same statement. */
static char *
build(void)
{
	return psprintf("%d %d", PG_MAJORVERSION_NUM, (int) pg_hton16(1));
}

/* --- statements --- */

static bool
copies_from_table(const CreateStmt *statement)
{
	ListCell   *cell;

	foreach(cell, statement->tableElts)
	{
		if (IsA(lfirst(cell), TableLikeClause))
			return true;
	}
	return statement->inhRelations != NIL;
}

static bool
only_adds(const AlterTableStmt *statement)
{
	ListCell   *cell;

	foreach(cell, statement->cmds)
	{
		AlterTableType type = lfirst_node(AlterTableCmd, cell)->subtype;

		if (type != AT_AddColumn && type != AT_AddConstraint && type != AT_ColumnDefault)
			return false;
	}
	return true;
}

/*
 * Expressions count only if they all come from the statement's text.  An older one may have been
 * printed and parsed again on some node, for a snapshot or an upgrade, which can change it.
 */
static Coverage
coverage_of(Node *statement)
{
	switch (nodeTag(statement))
	{
		case T_CreateStmt:
		case T_CreateForeignTableStmt:
			return copies_from_table((CreateStmt *) statement) ? COVERS_NO_EXPRESSIONS :
				COVERS_EXPRESSIONS;
		case T_AlterTableStmt:
			return only_adds((AlterTableStmt *) statement) ? COVERS_EXPRESSIONS :
				COVERS_NO_EXPRESSIONS;
		case T_CreateDomainStmt:
		case T_CreateFunctionStmt:
		case T_CreatePolicyStmt:
		case T_CreateTableAsStmt:
		case T_CreateTrigStmt:
		case T_IndexStmt:
		case T_RuleStmt:
		case T_ViewStmt:
			return COVERS_EXPRESSIONS;
		case T_AlterDomainStmt:
		case T_AlterEnumStmt:
		case T_AlterSeqStmt:
		case T_CompositeTypeStmt:
		case T_CreateEnumStmt:
		case T_CreateSchemaStmt:
		case T_CreateSeqStmt:
			return COVERS_NO_EXPRESSIONS;
		default:
			return COVERS_NOTHING;
	}
}

/* --- the leader --- */

static void
begin_run(Digest *digest, const char *kind, const char *schema, const char *name)
{
	StringInfoData heading;

	initStringInfo(&heading);
	raft_ddl_put_string(&heading, kind);
	raft_ddl_put_string(&heading, schema);
	raft_ddl_put_string(&heading, name);
	if (heading.len == digest->heading.len &&
		memcmp(heading.data, digest->heading.data, heading.len) == 0)
		digest->data.len--;		/* continue the last one */
	else
		appendBinaryStringInfo(&digest->data, heading.data, heading.len);
	digest->heading = heading;
}

/* The bound of a new partition is always in the text. */
static void
add_parts(Digest *digest, RaftPartKind kind, Oid oid, AttrNumber number)
{
	bool		with_expressions = digest->with_expressions || kind == RAFT_PART_RELATION;
	char		letters[] = {(char) kind, with_expressions ? WITH_EXPRESSIONS : '\0', '\0'};
	List	   *rows = raft_parts_by_oid(kind, oid, number);
	char	   *schema;
	char	   *name;
	ListCell   *cell;

	if (rows == NIL || !raft_part_owner(kind, linitial(rows), &schema, &name))
		return;
	begin_run(digest, letters, schema, name);
	foreach(cell, rows)
		raft_ddl_put_string(&digest->data,
							psprintf("%x", raft_part_hash(kind, lfirst(cell), with_expressions)));
	raft_ddl_put_string(&digest->data, "");
}

static void
add_relation(Digest *digest, Oid relation, AttrNumber column, const List *created)
{
	char		kind = get_rel_relkind(relation);
	bool		is_new = column == 0 && list_member_oid(created, relation);

	if (kind == RELKIND_SEQUENCE)
		add_parts(digest, RAFT_PART_SEQUENCE, relation, 0);
	else if (kind == RELKIND_INDEX || kind == RELKIND_PARTITIONED_INDEX)
		add_parts(digest, RAFT_PART_INDEX, is_new ? relation : InvalidOid, 0);
	else if (is_new || column != 0)
	{
		if (is_new)
			add_parts(digest, RAFT_PART_RELATION, relation, 0);
		add_parts(digest, RAFT_PART_COLUMN, relation, column);
	}
}

/* PostgreSQL reports a default by its column. */
static void
add_object(Digest *digest, const ObjectAddress *object, const List *created)
{
	Oid			oid = object->objectId;

	switch (object->classId)
	{
		case RelationRelationId:
			add_relation(digest, oid, (AttrNumber) object->objectSubId, created);
			break;
		case AttrDefaultRelationId:
			add_parts(digest, RAFT_PART_DEFAULT, oid, (AttrNumber) object->objectSubId);
			break;
		case ConstraintRelationId:
			add_parts(digest, RAFT_PART_CONSTRAINT, oid, 0);
			add_parts(digest, RAFT_PART_DOMAIN_CONSTRAINT, oid, 0);
			break;
		case RewriteRelationId:
			add_parts(digest, RAFT_PART_RULE, oid, 0);
			break;
		case TriggerRelationId:
			add_parts(digest, RAFT_PART_TRIGGER, oid, 0);
			break;
		case PolicyRelationId:
			add_parts(digest, RAFT_PART_POLICY, oid, 0);
			break;
		case TypeRelationId:
			add_parts(digest, RAFT_PART_TYPE, oid, 0);
			break;
		case ProcedureRelationId:
			add_parts(digest, RAFT_PART_FUNCTION, oid, 0);
			break;
		default:
			break;
	}
}

void
raft_digest_send(Node *statement, const List *objects, const List *created)
{
	Coverage	coverage = coverage_of(statement);
	Digest		digest = {.with_expressions = coverage == COVERS_EXPRESSIONS};
	MemoryContext context;
	MemoryContext old_context;
	ListCell   *cell;

	if (coverage == COVERS_NOTHING)
		return;
	context = AllocSetContextCreate(CurrentMemoryContext, "raft_pg digest", ALLOCSET_DEFAULT_SIZES);
	old_context = MemoryContextSwitchTo(context);
	CommandCounterIncrement();
	initStringInfo(&digest.data);
	raft_ddl_put_string(&digest.data, build());
	foreach(cell, objects)
	{
		CHECK_FOR_INTERRUPTS();
		add_object(&digest, lfirst(cell), created);
	}
	if (digest.heading.len > 0)
		raft_step_add(RAFT_SEGMENT_DIGEST, digest.data.data, digest.data.len);
	MemoryContextSwitchTo(old_context);
	MemoryContextDelete(context);
}

/* --- other nodes --- */

static const char *
take_name(const char **next, const char *end)
{
	const char *name = raft_ddl_take_string(next, end);

	return strlen(name) < NAMEDATALEN ? name : "";
}

static void
check_run(const char **next, const char *end)
{
	const char *letters = raft_ddl_take_string(next, end);
	RaftPartKind kind = (RaftPartKind) letters[0];
	const char *schema = take_name(next, end);
	const char *name = take_name(next, end);
	const char *hash;
	List	   *own = NIL;
	ListCell   *cell;

	if (raft_part_noun(kind) == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("DDL statement in the Raft log is corrupted")));
	foreach(cell, raft_parts_by_owner(kind, schema, name))
		own = lappend_oid(own, raft_part_hash(kind, lfirst(cell), letters[1] == WITH_EXPRESSIONS));
	while (*(hash = raft_ddl_take_string(next, end)) != '\0')
	{
		if (!list_member_oid(own, (Oid) strtoul(hash, NULL, 16)))
			ereport(ERROR,
					(errcode(RAFT_ERRCODE_DIFFERS),
					 errmsg("\"%s.%s\" is not defined as on the other nodes", schema, name),
					 errdetail("On the leader, the statement has made %s that differs from what it makes here.",
							   raft_part_noun(kind)),
					 errhint("Repair this node with raft_repair().")));
	}
}

void
raft_digest_check(const char *data, Size size)
{
	const char *end = data + size;
	MemoryContext context;
	MemoryContext old_context;

	if (strcmp(raft_ddl_take_string(&data, end), build()) != 0)
		return;
	context = AllocSetContextCreate(CurrentMemoryContext, "raft_pg digest", ALLOCSET_DEFAULT_SIZES);
	old_context = MemoryContextSwitchTo(context);
	CommandCounterIncrement();
	while (data < end)
	{
		CHECK_FOR_INTERRUPTS();
		check_run(&data, end);
		MemoryContextReset(context);
	}
	MemoryContextSwitchTo(old_context);
	MemoryContextDelete(context);
}
