/*-------------------------------------------------------------------------
 *
 * portability.c
 *	  Keeps what depends on the processor architecture out of a group that has several.
 *
 * A follower stores a row in the leader's partition, but looks for it by its own hash, and
 * hashchar() depends on whether the type char is signed.  And each node runs the apply function
 * itself, whose floating-point results can differ in their last digits.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/catalog/portability.h"

#include "catalog/pg_class.h"
#include "catalog/pg_partitioned_table.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "server/group/group.h"
#include "server/group/status.h"
#include "server/net/ask.h"
#include "server/tables/applied.h"
#include "server/tables/peers.h"
#include "util/architecture.h"
#include "util/catalog_rows.h"
#include "util/settings.h"
#include "utils/builtins.h"
#include "utils/catcache.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"
#include "utils/typcache.h"
#include "utils/varlena.h"

/* --- what is not portable --- */

/* Returns true if hashing a value of this type can call hashchar(). */
static bool
contains_char(Oid type)
{
	TupleDesc	fields;
	bool		is_found = false;

	check_stack_depth();
	type = getBaseType(type);
	if (type_is_array(type))
		return contains_char(get_element_type(type));
	if (type_is_multirange(type))
		return contains_char(get_multirange_range(type));
	if (type_is_range(type))
		return contains_char(get_range_subtype(type));
	if (get_typtype(type) != TYPTYPE_COMPOSITE)
		return type == CHAROID;
	fields = lookup_rowtype_tupdesc_copy(type, -1);
	for (int i = 0; i < fields->natts && !is_found; i++)
		is_found = !TupleDescAttr(fields, i)->attisdropped &&
			contains_char(TupleDescAttr(fields, i)->atttypid);
	return is_found;
}

/* Returns true if this row of pg_partitioned_table is that of a table that is hashed by "char". */
static bool
hashes_char(HeapTuple row)
{
	Form_pg_partitioned_table form = RAFT_FORM(pg_partitioned_table, row);
	Datum		expressions = raft_catalog_value(PartitionedRelationId, row,
												 Anum_pg_partitioned_table_partexprs);
	bool		is_found = false;

	if (form->partstrat != PARTITION_STRATEGY_HASH ||
		get_rel_persistence(form->partrelid) == RELPERSISTENCE_TEMP)
		return false;
	for (int i = 0; i < form->partnatts; i++)
		is_found |= form->partattrs.values[i] != InvalidAttrNumber &&
			contains_char(get_atttype(form->partrelid, form->partattrs.values[i]));
	foreach_ptr(Node, key,
				expressions == (Datum) 0 ? NIL : stringToNode(TextDatumGetCString(expressions)))
		is_found |= contains_char(exprType(key));
	return is_found;
}

/* Returns the qualified name in an apply function's signature. */
static char *
function_name_of(const char *signature)
{
	return pnstrdup(signature, strrchr(signature, '(') - signature);
}

/* Returns true if this row of pg_proc is that apply function, and is not declared as portable. */
static bool
is_unportable(HeapTuple row, const char *signature)
{
	static const char prefix[] = "raft_pg.portable=";
	Form_pg_proc form = RAFT_FORM(pg_proc, row);
	Datum		settings = raft_catalog_value(ProcedureRelationId, row, Anum_pg_proc_proconfig);
	Datum	   *items = NULL;
	int			n = 0;
	bool		is_portable = false;

	if (form->pronargs != 2 || form->proargtypes.values[0] != INT8OID ||
		form->proargtypes.values[1] != BYTEAOID ||
		strcmp(quote_qualified_identifier(get_namespace_name(form->pronamespace),
										  NameStr(form->proname)), function_name_of(signature)) != 0)
		return false;
	if (settings != (Datum) 0)
		deconstruct_array(DatumGetArrayTypeP(settings), TEXTOID, -1, false, TYPALIGN_INT, &items,
						  NULL, &n);
	for (int i = 0; i < n; i++)
	{
		const char *item = TextDatumGetCString(items[i]);

		if (strncmp(item, prefix, strlen(prefix)) == 0)
			(void) parse_bool(item + strlen(prefix), &is_portable);
	}
	return !is_portable;
}

/* Returns true if an apply function with this signature exists, and is_unportable(). */
static bool
has_unportable_function(const char *name)
{
	List	   *parts = textToQualifiedNameList(cstring_to_text(function_name_of(name)));
	CatCList   *rows = SearchSysCacheList1(PROCNAMEARGSNSP, CStringGetDatum(strVal(llast(parts))));
	bool		is_found = false;

	for (int i = 0; i < rows->n_members; i++)
		is_found |= is_unportable(&rows->members[i]->tuple, name);
	ReleaseSysCacheList(rows);
	return is_found;
}

/* --- the members --- */

/*
 * Returns true if another member that has data is of another architecture.  We ask those whose
 * streams have not said: they may run library 1.0, or still be copying the data.
 */
static bool
is_mixed(void)
{
	RaftGroup  *group = raft_group_require();
	RaftAnswer	answers[RAFT_MAX_MEMBERS];
	RaftGroupMember *members;
	int			n_members = raft_group_get_members(group, &members);
	int			n = 0;

	for (const RaftGroupMember *member = members; member < members + n_members; member++)
	{
		RaftPeerRow peer;

		if (member->id == group->node_id || (member->flags & RAFT_MEMBER_WITNESS) != 0)
			continue;
		if (!raft_peer_row_read(member->id, &peer) || peer.architecture == 0)
			answers[n++] = (RaftAnswer) {member->name, member->conninfo, RAFT_ARCHITECTURE_QUERY,
			.check = RAFT_REFUSE_OTHER_GROUP};
		else if (peer.architecture != raft_architecture_id(NULL))
			return true;
	}
	raft_ask_members(answers, n, group->node_name, raft_connect_timeout_ms);
	for (const RaftAnswer *answer = answers; answer < answers + n; answer++)
	{
		if (answer->error == NULL &&
			raft_architecture_id(raft_answer_text(answer, 0)) != raft_architecture_id(NULL))
			return true;
	}
	return false;
}

/* --- the checks --- */

static void
refuse_table(HeapTuple row)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("table \"%s\" cannot be in a Raft group whose servers have different architectures",
					get_rel_name(RAFT_FORM(pg_partitioned_table, row)->partrelid)),
			 errdetail("It is partitioned by a hash of type \"char\", which differs between them."),
			 errhint("Partition it by a list, or by a key of another type.")));
}

static void
refuse_function(const char *name)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("apply function %s cannot be in a Raft group whose servers have different architectures",
					name),
			 errdetail("Floating-point results can differ between them in their last digits."),
			 errhint("If it depends on none, its owner can say so with ALTER FUNCTION %s SET raft_pg.portable = on.",
					 name)));
}

void
raft_portability_check_changes(const RaftChanges *changes)
{
	RaftApplied applied = {0};
	bool		is_read = false;

	foreach_ptr(const RaftChange, change, changes->rows)
	{
		if (change->is_new && change->catalog->oid == PartitionedRelationId &&
			hashes_char(change->row) && is_mixed())
			refuse_table(change->row);
		if (!change->is_new || change->catalog->oid != ProcedureRelationId)
			continue;
		if (!is_read)
			raft_applied_read_as_of(&applied, SnapshotSelf);
		is_read = true;
		if (applied.function != NULL && is_unportable(change->row, applied.function) && is_mixed())
			refuse_function(applied.function);
	}
}

void
raft_portability_check_function(const char *name)
{
	if (name[0] != '\0' && has_unportable_function(name) && is_mixed())
		refuse_function(name);
}

void
raft_portability_check_copy(const char *function)
{
	foreach_tuple(row, raft_catalog_all(PartitionedRelationId, NULL))
	{
		if (hashes_char(row))
			refuse_table(row);
	}
	if (function != NULL && has_unportable_function(function))
		refuse_function(function);
}
