/*-------------------------------------------------------------------------
 *
 * parts.c
 *	  The parts of a definition, and their hashes.
 *
 * A hash that differs for no reason would stop all followers.  So it covers no OID or column number,
 * no name that PostgreSQL may have chosen, and no state: whether an index or a constraint is valid,
 * where something is stored.  Of an expression it covers the constants, and the names of the users'
 * functions, operators and relations.  Settings and the search path decide just these.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/parts.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/pg_attrdef.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_enum.h"
#include "catalog/pg_index.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_policy.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_rewrite.h"
#include "catalog/pg_sequence.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "nodes/nodeFuncs.h"
#include "replication/ddl/functions.h"
#include "replication/ddl/temporary.h"
#include "util/catalog_rows.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* A column of a catalog, and an index that begins with it. */
typedef struct Key
{
	Oid			index;
	AttrNumber	column;
} Key;

typedef struct Catalog
{
	RaftPartKind kind;
	const char *noun;
	Oid			oid;
	Key			own;
	Key			owner;
	AttrNumber	values[8];		/* columns that are hashed as they are; 0 ends the list */
	AttrNumber	trees[3];		/* likewise, those with expressions */
} Catalog;

static const Catalog catalogs[] = {
	{RAFT_PART_RELATION, "a relation", RelationRelationId,
		{ClassOidIndexId, Anum_pg_class_oid}, {ClassOidIndexId, Anum_pg_class_oid},
		{Anum_pg_class_relkind, Anum_pg_class_relpersistence, Anum_pg_class_relispartition},
	{Anum_pg_class_relpartbound}},
	{RAFT_PART_SEQUENCE, "a sequence", SequenceRelationId,
		{SequenceRelidIndexId, Anum_pg_sequence_seqrelid},
		{SequenceRelidIndexId, Anum_pg_sequence_seqrelid},
		{Anum_pg_sequence_seqtypid, Anum_pg_sequence_seqstart, Anum_pg_sequence_seqincrement,
		Anum_pg_sequence_seqmin, Anum_pg_sequence_seqmax, Anum_pg_sequence_seqcycle},
	{0}},
	{RAFT_PART_COLUMN, "a column", AttributeRelationId,
		{AttributeRelidNumIndexId, Anum_pg_attribute_attrelid},
		{AttributeRelidNumIndexId, Anum_pg_attribute_attrelid},
		{Anum_pg_attribute_attname, Anum_pg_attribute_atttypmod, Anum_pg_attribute_attnotnull,
		Anum_pg_attribute_attidentity, Anum_pg_attribute_attgenerated},
	{0}},
	{RAFT_PART_DEFAULT, "a default", AttrDefaultRelationId,
		{AttrDefaultIndexId, Anum_pg_attrdef_adrelid},
		{AttrDefaultIndexId, Anum_pg_attrdef_adrelid},
		{0},
	{Anum_pg_attrdef_adbin}},
	{RAFT_PART_CONSTRAINT, "a constraint", ConstraintRelationId,
		{ConstraintOidIndexId, Anum_pg_constraint_oid},
		{ConstraintRelidTypidNameIndexId, Anum_pg_constraint_conrelid},
		{Anum_pg_constraint_contype, Anum_pg_constraint_condeferrable,
			Anum_pg_constraint_condeferred, Anum_pg_constraint_confupdtype,
		Anum_pg_constraint_confdeltype},
	{Anum_pg_constraint_conbin}},
	{RAFT_PART_INDEX, "an index", IndexRelationId,
		{IndexRelidIndexId, Anum_pg_index_indexrelid},
		{IndexIndrelidIndexId, Anum_pg_index_indrelid},
		{Anum_pg_index_indisunique, Anum_pg_index_indnatts, Anum_pg_index_indnkeyatts},
	{Anum_pg_index_indexprs, Anum_pg_index_indpred}},
	{RAFT_PART_RULE, "a query or rule", RewriteRelationId,
		{RewriteOidIndexId, Anum_pg_rewrite_oid},
		{RewriteRelRulenameIndexId, Anum_pg_rewrite_ev_class},
		{Anum_pg_rewrite_rulename, Anum_pg_rewrite_ev_type, Anum_pg_rewrite_is_instead},
	{Anum_pg_rewrite_ev_qual, Anum_pg_rewrite_ev_action}},
	{RAFT_PART_TRIGGER, "a trigger", TriggerRelationId,
		{TriggerOidIndexId, Anum_pg_trigger_oid},
		{TriggerRelidNameIndexId, Anum_pg_trigger_tgrelid},
		{Anum_pg_trigger_tgname, Anum_pg_trigger_tgtype, Anum_pg_trigger_tgargs},
	{Anum_pg_trigger_tgqual}},
	{RAFT_PART_POLICY, "a policy", PolicyRelationId,
		{PolicyOidIndexId, Anum_pg_policy_oid},
		{PolicyPolrelidPolnameIndexId, Anum_pg_policy_polrelid},
		{Anum_pg_policy_polname, Anum_pg_policy_polcmd, Anum_pg_policy_polpermissive},
	{Anum_pg_policy_polqual, Anum_pg_policy_polwithcheck}},
	{RAFT_PART_TYPE, "a type", TypeRelationId,
		{TypeOidIndexId, Anum_pg_type_oid}, {TypeOidIndexId, Anum_pg_type_oid},
		{Anum_pg_type_typtype, Anum_pg_type_typnotnull, Anum_pg_type_typtypmod},
	{0}},
	{RAFT_PART_DOMAIN_CONSTRAINT, "a constraint", ConstraintRelationId,
		{ConstraintOidIndexId, Anum_pg_constraint_oid},
		{ConstraintTypidIndexId, Anum_pg_constraint_contypid},
		{Anum_pg_constraint_contype},
	{Anum_pg_constraint_conbin}},
	{RAFT_PART_FUNCTION, "a function", ProcedureRelationId,
		{ProcedureOidIndexId, Anum_pg_proc_oid}, {ProcedureOidIndexId, Anum_pg_proc_oid},
		{Anum_pg_proc_prokind, Anum_pg_proc_prosecdef, Anum_pg_proc_proisstrict,
		Anum_pg_proc_provolatile, Anum_pg_proc_proretset, Anum_pg_proc_prosrc},
	{Anum_pg_proc_proargdefaults, Anum_pg_proc_prosqlbody}}
};

static const Catalog *
catalog_of(RaftPartKind kind)
{
	for (int i = 0; i < (int) lengthof(catalogs); i++)
	{
		if (catalogs[i].kind == kind)
			return &catalogs[i];
	}
	return NULL;
}

const char *
raft_part_noun(RaftPartKind kind)
{
	return catalog_of(kind) == NULL ? NULL : catalog_of(kind)->noun;
}

static Datum
get_column(const Catalog *catalog, HeapTuple row, AttrNumber column, bool *isnull)
{
	Relation	table = table_open(catalog->oid, AccessShareLock);
	Datum		value = heap_getattr(row, column, RelationGetDescr(table), isnull);

	table_close(table, AccessShareLock);
	return value;
}

/* --- rows --- */

static bool
belongs_to_type(RaftPartKind kind)
{
	return kind == RAFT_PART_TYPE || kind == RAFT_PART_DOMAIN_CONSTRAINT;
}

/* Which of these exist depends on the minor version, too. */
static bool
is_derived(RaftPartKind kind, HeapTuple row)
{
	void	   *form = GETSTRUCT(row);

	switch (kind)
	{
		case RAFT_PART_COLUMN:
			return ((Form_pg_attribute) form)->attnum < 0 ||
				((Form_pg_attribute) form)->attisdropped;
		case RAFT_PART_CONSTRAINT:
			return OidIsValid(((Form_pg_constraint) form)->conparentid);
		case RAFT_PART_TRIGGER:
			return ((Form_pg_trigger) form)->tgisinternal ||
				OidIsValid(((Form_pg_trigger) form)->tgparentid);
		case RAFT_PART_TYPE:
			return ((Form_pg_type) form)->typtype != TYPTYPE_DOMAIN &&
				((Form_pg_type) form)->typtype != TYPTYPE_ENUM;
		default:
			return false;
	}
}

List *
raft_parts_by_oid(RaftPartKind kind, Oid oid, AttrNumber number)
{
	const Catalog *catalog = catalog_of(kind);
	ScanKeyData keys[2];
	List	   *rows;
	ListCell   *cell;

	ScanKeyInit(&keys[0], catalog->own.column, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(oid));
	ScanKeyInit(&keys[1],
				kind == RAFT_PART_COLUMN ? Anum_pg_attribute_attnum : Anum_pg_attrdef_adnum,
				BTEqualStrategyNumber, F_INT2EQ, Int16GetDatum(number));
	rows = raft_catalog_scan(catalog->oid, catalog->own.index, keys, number == 0 ? 1 : 2, NULL);
	foreach(cell, rows)
	{
		if (is_derived(kind, lfirst(cell)))
			rows = foreach_delete_current(rows, cell);
	}
	return rows;
}

List *
raft_parts_by_owner(RaftPartKind kind, const char *schema, const char *name)
{
	const Catalog *catalog = catalog_of(kind);
	Oid			in = get_namespace_oid(schema, true);
	Oid			owner;

	if (kind == RAFT_PART_FUNCTION)
		return raft_functions_named(schema, name);
	owner = !belongs_to_type(kind) ? get_relname_relid(name, in) :
		GetSysCacheOid2(TYPENAMENSP, Anum_pg_type_oid, CStringGetDatum(name), ObjectIdGetDatum(in));
	return !OidIsValid(owner) ? NIL :
		raft_catalog_rows(catalog->oid, catalog->owner.index, catalog->owner.column, owner, NULL);
}

/* --- names --- */

/* Returns the object's schema, or InvalidOid if it does not exist. */
static Oid
look_up(Oid class_id, Oid oid, char **name)
{
	int			cache = get_object_catcache_oid(class_id);
	HeapTuple	tuple = SearchSysCacheCopy1(cache, ObjectIdGetDatum(oid));
	bool		isnull;

	if (!HeapTupleIsValid(tuple))
		return InvalidOid;
	*name = NameStr(*DatumGetName(SysCacheGetAttr(cache, tuple, get_object_attnum_name(class_id),
												  &isnull)));
	return DatumGetObjectId(SysCacheGetAttr(cache, tuple, get_object_attnum_namespace(class_id),
											&isnull));
}

bool
raft_part_owner(RaftPartKind kind, HeapTuple row, char **schema, char **name)
{
	const Catalog *catalog = catalog_of(kind);
	bool		isnull;
	ObjectAddress owner;

	ObjectAddressSet(owner,
					 kind == RAFT_PART_FUNCTION ? ProcedureRelationId :
					 belongs_to_type(kind) ? TypeRelationId : RelationRelationId,
					 DatumGetObjectId(get_column(catalog, row, catalog->owner.column, &isnull)));
	*schema = get_namespace_name(look_up(owner.classId, owner.objectId, name));
	return *schema != NULL && strcmp(*schema, RAFT_SCHEMA) != 0 && raft_is_permanent_object(&owner);
}

/* --- hashes --- */

static uint32
hash_string(const char *string)
{
	return string == NULL ? 0 : hash_bytes((const unsigned char *) string, (int) strlen(string));
}

static uint32
hash_name(Oid class_id, Oid oid)
{
	char	   *name = NULL;
	char	   *schema = get_namespace_name(look_up(class_id, oid, &name));

	return hash_combine(hash_string(schema), hash_string(name));
}

static uint32
hash_value(Datum value, bool is_by_value, int length)
{
	int64		stored;
	struct varlena *plain;

	if (is_by_value)
	{
		store_att_byval(&stored, value, length);
		return hash_bytes((const unsigned char *) &stored, length);
	}
	if (length > 0)
		return hash_bytes((const unsigned char *) DatumGetPointer(value), length);
	plain = PG_DETOAST_DATUM_PACKED(value);
	return hash_bytes((const unsigned char *) VARDATA_ANY(plain), VARSIZE_ANY_EXHDR(plain));
}

/* Values of these types contain neither OIDs nor padding. */
static uint32
hash_constant(const Const *constant)
{
	static const Oid types[] = {TEXTOID, VARCHAROID, BPCHAROID, BYTEAOID, DATEOID, TIMEOID,
	TIMETZOID, TIMESTAMPOID, TIMESTAMPTZOID, INTERVALOID, NUMERICOID, MONEYOID};

	for (int i = 0; i < (int) lengthof(types) && !constant->constisnull; i++)
	{
		if (constant->consttype == types[i])
			return hash_value(constant->constvalue, constant->constbyval, constant->constlen);
	}
	return 0;
}

static uint32
hash_reference(Oid class_id, Oid oid)
{
	return oid < FirstNormalObjectId ? 0 : hash_name(class_id, oid);
}

/* A sum, since * stands for the columns in each node's own order. */
static bool
add_node(Node *node, void *sum)
{
	const PartitionBoundSpec *bound = (const PartitionBoundSpec *) node;

	if (node == NULL)
		return false;
	switch (nodeTag(node))
	{
		case T_Const:
			*(uint32 *) sum += hash_constant((Const *) node);
			break;
		case T_FuncExpr:
			if (((FuncExpr *) node)->funcformat == COERCE_EXPLICIT_CALL)
				*(uint32 *) sum += hash_reference(ProcedureRelationId, ((FuncExpr *) node)->funcid);
			break;
		case T_OpExpr:
			*(uint32 *) sum += hash_reference(OperatorRelationId, ((OpExpr *) node)->opno);
			break;
		case T_RangeTblEntry:
			*(uint32 *) sum += hash_reference(RelationRelationId, ((RangeTblEntry *) node)->relid);
			return false;
		case T_Query:
			return query_tree_walker((Query *) node, add_node, sum, QTW_EXAMINE_RTES_BEFORE);
		case T_PartitionBoundSpec:
			return add_node((Node *) bound->listdatums, sum) ||
				add_node((Node *) bound->lowerdatums, sum) ||
				add_node((Node *) bound->upperdatums, sum);
		case T_PartitionRangeDatum:
			return add_node(((PartitionRangeDatum *) node)->value, sum);
		default:
			break;
	}
	return expression_tree_walker(node, add_node, sum);
}

static uint32
hash_columns(Oid relation, const int16 *numbers, int n)
{
	uint32		sum = 0;

	for (int i = 0; i < n; i++)
		sum += hash_string(get_attname(relation, numbers[i], true));
	return sum;
}

static uint32
hash_constraint(HeapTuple row)
{
	Form_pg_constraint form = (Form_pg_constraint) GETSTRUCT(row);
	bool		isnull;
	Datum		datum = SysCacheGetAttr(CONSTROID, row, Anum_pg_constraint_conkey, &isnull);
	ArrayType  *key = isnull ? NULL : DatumGetArrayTypeP(datum);

	return key == NULL ? 0 : hash_columns(form->conrelid, (int16 *) ARR_DATA_PTR(key),
										  ArrayGetNItems(ARR_NDIM(key), ARR_DIMS(key)));
}

static uint32
hash_type(Form_pg_type type)
{
	uint32		sum = hash_string(raft_portable_type(type->typbasetype));
	ListCell   *cell;

	foreach(cell, raft_catalog_rows(EnumRelationId, EnumTypIdLabelIndexId, Anum_pg_enum_enumtypid,
									type->oid, NULL))
	{
		HeapTuple	label = lfirst(cell);

		sum += hash_string(NameStr(((Form_pg_enum) GETSTRUCT(label))->enumlabel));
	}
	return sum;
}

/* What a row has by OID or by number. */
static uint32
hash_references(RaftPartKind kind, HeapTuple row)
{
	void	   *form = GETSTRUCT(row);

	switch (kind)
	{
		case RAFT_PART_COLUMN:
			return hash_string(raft_portable_type(((Form_pg_attribute) form)->atttypid)) +
				hash_name(CollationRelationId, ((Form_pg_attribute) form)->attcollation);
		case RAFT_PART_DEFAULT:
			return hash_columns(((Form_pg_attrdef) form)->adrelid, &((Form_pg_attrdef) form)->adnum,
								1);
		case RAFT_PART_CONSTRAINT:
			return hash_constraint(row);
		case RAFT_PART_INDEX:
			return hash_columns(((Form_pg_index) form)->indrelid,
								((Form_pg_index) form)->indkey.values,
								((Form_pg_index) form)->indnatts);
		case RAFT_PART_TYPE:
			return hash_type(form);
		case RAFT_PART_FUNCTION:
			return hash_combine(hash_string(raft_portable_arguments(row)),
								hash_string(raft_portable_type(((Form_pg_proc) form)->prorettype)));
		default:
			return 0;
	}
}

/* Like those in an expression, these keep their names only if the statement's text has them. */
static uint32
hash_named(RaftPartKind kind, HeapTuple row)
{
	if (kind == RAFT_PART_CONSTRAINT)
		return hash_reference(RelationRelationId, ((Form_pg_constraint) GETSTRUCT(row))->confrelid);
	if (kind == RAFT_PART_TRIGGER)
		return hash_reference(ProcedureRelationId, ((Form_pg_trigger) GETSTRUCT(row))->tgfoid);
	return 0;
}

uint32
raft_part_hash(RaftPartKind kind, HeapTuple row, bool with_expressions)
{
	const Catalog *catalog = catalog_of(kind);
	Relation	table = table_open(catalog->oid, AccessShareLock);
	TupleDesc	descriptor = RelationGetDescr(table);
	uint32		hash = hash_references(kind, row);
	bool		isnull;

	if (with_expressions)
		hash += hash_named(kind, row);
	for (const AttrNumber *number = catalog->values; *number != 0; number++)
	{
		Form_pg_attribute column = TupleDescAttr(descriptor, *number - 1);
		Datum		value = heap_getattr(row, *number, descriptor, &isnull);

		hash = hash_combine(hash, isnull ? 0 :
							column->atttypid == NAMEOID ? hash_string(DatumGetCString(value)) :
							hash_value(value, column->attbyval, column->attlen));
	}
	for (const AttrNumber *number = catalog->trees; with_expressions && *number != 0; number++)
	{
		Datum		tree = heap_getattr(row, *number, descriptor, &isnull);

		if (!isnull)
			(void) add_node(stringToNode(TextDatumGetCString(tree)), &hash);
	}
	table_close(table, AccessShareLock);
	return hash;
}
