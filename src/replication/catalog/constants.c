/*-------------------------------------------------------------------------
 *
 * constants.c
 *	  Handles the parts of replicated catalog columns that must differ between nodes: some
 *	  constants in stored expressions and fast defaults, and a WAL position in attoptions.
 *
 * A stored expression (pg_node_tree) contains its constants as raw bytes, and so does a fast
 * default (pg_attribute.attmissingval).  These bytes are valid on every node, unless they contain
 * the OID of a role or a database, or a composite value.  Such constants are sent a second time,
 * after the row, in the format that write sets use for values, from which each node builds its own
 * bytes.  The second copies need no identifiers, since the receiver finds the same constants in
 * the same order.
 *
 * Composite values differ because recent minor releases (15.20, for example) give each column a
 * version: the WAL position at which the column got its type.  The versions within a relation
 * never decrease from one column to the next.  A composite value contains the version of its last
 * field, and heap_datum_check() refuses the value once that column has another version.  WAL
 * positions mean nothing on another server, so each node assigns its own versions, and never sees
 * those of other nodes.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/catalog/constants.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "access/reloptions.h"
#include "access/transam.h"
#include "access/xact.h"
#include "catalog/pg_attribute.h"
#include "catalog/pg_class.h"
#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "replication/roles/role_oids.h"
#include "replication/writeset/decode.h"
#include "replication/writeset/role_columns.h"
#include "util/pg_private.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"

/*
 * The text with which _outConst() begins a Const node, and the label of the node's last field.
 * outToken() escapes the spaces in names and strings, so these texts cannot occur anywhere else in
 * a pg_node_tree.
 */
#define CONST_START		"{CONST :consttype "
#define CONST_VALUE		" :constvalue "

/* Where a Const node begins and ends in the text of a pg_node_tree. */
typedef struct Constant
{
	Oid			type;			/* the constant's data type (consttype) */
	const char *start;			/* points to the node's opening brace */
	const char *value;			/* points to the value's bytes, as outDatum() has printed them */
	const char *end;			/* points to the node's closing brace */
} Constant;

/* --- finding constants --- */

/*
 * Returns true if a value of this type might contain the OID of a role or a database, or a
 * composite value.  Judges by the type's OID alone, without reading a catalog, so it returns true
 * for every type that is not built in.
 */
static bool
type_may_vary(Oid type)
{
#if PG_VERSION_NUM >= 190000
	if (type == REGDATABASEOID || type == REGDATABASEARRAYOID)
		return true;
#endif
	return type >= FirstGenbkiObjectId || type == REGROLEOID || type == REGROLEARRAYOID ||
		type == ACLITEMOID || type == ACLITEMARRAYOID;
}

/*
 * Finds the first Const node in the text of a pg_node_tree that is not null and whose bytes may
 * differ between nodes, judging by its type (type_may_vary()).  Stores its type and its position
 * within the text in *constant and returns true, or returns false if there is no such node.
 */
static bool
find_constant(const char *rest, Constant *constant)
{
	while ((rest = strstr(rest, CONST_START)) != NULL)
	{
		constant->start = rest;
		rest += strlen(CONST_START);

		constant->type = atooid(rest);
		if (!type_may_vary(constant->type))
			continue;
		constant->value = strstr(rest, CONST_VALUE);
		constant->end = strchr(rest, '}');
		if (constant->value == NULL || constant->end == NULL || constant->end < constant->value)
			raft_report_corrupted("a stored expression with an incomplete constant");
		constant->value += strlen(CONST_VALUE);
		if (*constant->value != '<')
			return true;
	}
	return false;
}

/* Parses the text of one constant with stringToNode(), and returns the Const node. */
static Const *
parse_constant(const Constant *constant)
{
	return castNode(Const, stringToNode(pnstrdup(constant->start,
												 constant->end + 1 - constant->start)));
}

/*
 * Returns the codec of a type whose stored bytes can differ between nodes, so that each node must
 * build its values itself.  Returns NULL for any other type.
 */
static const RaftCodec *
codec_if_varying(Oid type)
{
	const RaftCodec *codec = type_may_vary(type) ? raft_codec_make(type) : NULL;

	return codec != NULL && raft_codec_image_varies(codec) ? codec : NULL;
}

/*
 * Returns the text of the pg_node_tree in a column, numbered from 1, of a catalog row.  Returns
 * NULL if the column is null or has another type.
 */
static char *
tree_in_column(const RaftCatalog *catalog, HeapTuple row, int column)
{
	bool		isnull;
	Datum		tree;

	if (TupleDescAttr(catalog->descriptor, column - 1)->atttypid != PG_NODE_TREEOID)
		return NULL;
	tree = heap_getattr(row, column, catalog->descriptor, &isnull);
	return isnull ? NULL : TextDatumGetCString(tree);
}

/*
 * Returns the fast default in a row of pg_attribute: attmissingval, an array of one element.
 * Returns NULL if that is null, if the column is dropped, or if the row is of another catalog.
 */
static ArrayType *
fast_default_of(const RaftCatalog *catalog, HeapTuple row)
{
	bool		isnull;
	Datum		array;

	if (catalog->oid != AttributeRelationId || RAFT_FORM(pg_attribute, row)->attisdropped)
		return NULL;
	array = heap_getattr(row, Anum_pg_attribute_attmissingval, catalog->descriptor, &isnull);
	return isnull ? NULL : DatumGetArrayTypeP(array);
}

Datum
raft_tree_mask(Datum tree)
{
	char	   *string = TextDatumGetCString(tree);
	const char *rest = string;
	StringInfoData masked;
	Constant	constant;

	if (find_constant(string, &constant))
	{
		initStringInfo(&masked);
		do
		{
			appendBinaryStringInfo(&masked, rest, (int) (constant.value - rest));
			rest = constant.end;
		} while (find_constant(rest, &constant));
		appendStringInfoString(&masked, rest);
		tree = CStringGetTextDatum(masked.data);
		pfree(masked.data);
	}
	pfree(string);
	return tree;
}

/* --- sending and receiving constants --- */

/*
 * Appends to "out" the values of constants in the pg_node_tree columns of a catalog row.  If
 * "is_sent" is true, appends the constants whose stored bytes differ between nodes, in the format
 * for sending.  Otherwise appends every non-null constant whose type passes type_may_vary(), in a
 * format for comparing nodes.
 */
static void
put_trees(StringInfo out, const RaftCatalog *catalog, HeapTuple row, bool is_sent)
{
	for (int column = 1; column <= catalog->descriptor->natts; column++)
	{
		const char *rest = tree_in_column(catalog, row, column);
		Constant	constant;

		for (; rest != NULL && find_constant(rest, &constant); rest = constant.end)
		{
			const RaftCodec *codec = raft_codec_make(constant.type);

			if (!is_sent || raft_codec_image_varies(codec))
				raft_constant_put(codec, parse_constant(&constant)->constvalue, is_sent, out);
		}
	}
}

void
raft_constants_send(StringInfo out, const RaftCatalog *catalog, HeapTuple row)
{
	ArrayType  *missing = fast_default_of(catalog, row);

	if (missing != NULL)
	{
		Form_pg_attribute column = RAFT_FORM(pg_attribute, row);
		Datum		value = fetch_att(ARR_DATA_PTR(missing), column->attbyval, column->attlen);
		const RaftCodec *codec = codec_if_varying(ARR_ELEMTYPE(missing));
		List	   *oids = raft_value_oids(raft_codec_make(ARR_ELEMTYPE(missing)), value);

		if (oids != NIL && raft_column_is_changed(column->attrelid, column->attnum, true))
			raft_role_oids_note(oids, column->attrelid, false);
		if (codec != NULL)
		{
			raft_role_columns_note(column->attrelid, codec);
			raft_value_send(codec, value, out);
		}
	}
	put_trees(out, catalog, row, true);
}

void
raft_constants_describe(StringInfo out, const RaftCatalog *catalog, HeapTuple row)
{
	put_trees(out, catalog, row, false);
}

/*
 * Reads the next of the values that raft_constants_send() has appended, and returns it as a datum
 * that is valid on this node.
 */
static Datum
receive_value(StringInfo in, const RaftCodec *codec)
{
	const char *next = in->data + in->cursor;
	Datum		value = (Datum) 0;

	if (raft_value_receive(codec, &next, in->data + in->len, &value) != RAFT_MARK_VALUE)
		raft_report_corrupted("a constant without a value");
	in->cursor = (int) (next - in->data);
	return value;
}

/*
 * Returns a copy of the pg_node_tree text "rest", as a text datum, in which the value of each
 * constant whose bytes differ between nodes is replaced by the next value read from "in".  No
 * other byte of the text changes.
 */
static Datum
receive_tree(StringInfo in, const char *rest)
{
	StringInfoData tree;
	Constant	constant;

	initStringInfo(&tree);
	for (; find_constant(rest, &constant); rest = constant.end)
	{
		const RaftCodec *codec = codec_if_varying(constant.type);
		Const	   *node;

		if (codec == NULL)
		{
			appendBinaryStringInfo(&tree, rest, (int) (constant.end - rest));
			continue;
		}
		node = parse_constant(&constant);
		appendBinaryStringInfo(&tree, rest, (int) (constant.value - rest));
		outDatum(&tree, receive_value(in, codec), node->constlen, node->constbyval);
	}
	appendStringInfoString(&tree, rest);
	return CStringGetTextDatum(tree.data);
}

/*
 * Reads a fast default from "in", and returns the row of pg_attribute with that value in
 * attmissingval.  If the row has no fast default, the value is skipped and the row returned
 * unchanged: this node may have rewritten the table, so that all its tuples already contain the
 * column.
 */
static HeapTuple
receive_fast_default(StringInfo in, const RaftCatalog *catalog, HeapTuple row)
{
	Form_pg_attribute column = RAFT_FORM(pg_attribute, row);
	const RaftCodec *codec = raft_codec_make(column->atttypid);
	Datum		value = receive_value(in, codec);
	ArrayType  *array = construct_array(&value, 1, column->atttypid, column->attlen,
										column->attbyval, column->attalign);

	raft_role_columns_note(column->attrelid, codec);
	if (fast_default_of(catalog, row) == NULL)
		return row;
	return raft_row_replace(catalog, row, Anum_pg_attribute_attmissingval, PointerGetDatum(array));
}

HeapTuple
raft_constants_receive(StringInfo in, const RaftCatalog *catalog, HeapTuple row)
{
	row = heap_copytuple(row);
	if (catalog->oid == AttributeRelationId && in->cursor < in->len)
		row = receive_fast_default(in, catalog, row);
	for (int column = 1; column <= catalog->descriptor->natts; column++)
	{
		const char *tree = tree_in_column(catalog, row, column);

		if (tree != NULL)
			row = raft_row_replace(catalog, row, column, receive_tree(in, tree));
	}
	if (in->cursor != in->len)
		raft_report_corrupted("more constants than its catalog row");
	return row;
}

/* --- the versions of columns --- */

Datum
raft_attoptions_strip(Datum options, bool *isnull)
{
	/*
	 * Remove the option in which recent minor releases keep a WAL position for the column (its
	 * "version") even if this server does not know that option: its catalogs can still contain the
	 * option after a downgrade to an older minor release.
	 */
	options = transformRelOptions(options, list_make1(makeDefElem(RAFT_VERSION_OPTION, NULL, -1)),
								  NULL, NULL, false, true);
	*isnull = options == (Datum) 0;
	return options;
}

/*
 * Returns true if PostgreSQL keeps column versions (WAL positions in attoptions, by which it
 * detects outdated composite values) for this relation.  This repeats the rule of
 * HasVersionedAttributes(), which we cannot call, because the caches do not show the relation's
 * new row of pg_class yet.
 */
static bool
relation_is_versioned(Oid relation)
{
	HeapTuple	row = raft_catalog_object(RelationRelationId, relation, SnapshotSelf);

	if (row == NULL)
		raft_report_corrupted("a column of a relation that does not exist");
	return OidIsValid(RAFT_FORM(pg_class, row)->reltype) && relation >= FirstUnpinnedObjectId;
}

/*
 * Returns true if a column has changed so that composite values built for its old definition would
 * be misread.  The column then needs a new version, the WAL position in attoptions by which
 * PostgreSQL rejects such values.
 *
 * ALTER TABLE also assigns a new version if the column is altered to the same type, but we cannot
 * see that in the catalog rows.  We then keep the version: a version that changes only on this
 * node would make valid values unreadable, whereas one that changes only on the leader does no
 * harm.  DROP COLUMN clears atttypid but keeps the version, so we do not treat that as a change of
 * type.
 */
static bool
is_retyped(Form_pg_attribute new, Form_pg_attribute old)
{
	return (new->atttypid != old->atttypid && !new->attisdropped) || new->attlen != old->attlen ||
		new->attalign != old->attalign;
}

HeapTuple
raft_attribute_set_version(RaftAttributeVersions *versions, HeapTuple row, HeapTuple old)
{
	Form_pg_attribute column = RAFT_FORM(pg_attribute, row);
	const RaftCatalog *catalog = raft_catalog_get(AttributeRelationId);
	XLogRecPtr	version;
	Datum		options;
	bool		isnull;

	if (!raft_server_has_column_versions() || column->attnum <= 0)
		return row;
	if (versions->relation != column->attrelid)
		versions->is_versioned = relation_is_versioned(column->attrelid);
	versions->relation = column->attrelid;
	if (!versions->is_versioned)
		return row;

	/*
	 * Give all new columns the same column version: the WAL position in attoptions by which
	 * PostgreSQL detects outdated composite values.  PostgreSQL requires that these versions do
	 * not decrease from one column of a relation to the next, and with a single version the order
	 * in which the rows arrive does not matter.
	 */
	if (versions->version == InvalidXLogRecPtr)
		versions->version = raft_next_column_version();
	version = versions->version;

	if (old != NULL)
	{
		options = raft_row_value(catalog, old, Anum_pg_attribute_attoptions, &isnull);
		version = raft_attoptions_get_version(options, isnull);
	}
	options = raft_row_value(catalog, row, Anum_pg_attribute_attoptions, &isnull);
	row = raft_row_replace(catalog, row, Anum_pg_attribute_attoptions,
						   raft_attoptions_set_version(options, isnull, version));

	/*
	 * If the column's type has changed, remember the column, so that
	 * raft_attribute_versions_finish() gives it a new version (the WAL position in attoptions that
	 * invalidates older composite values).  We cannot do that here: all later columns of the
	 * relation must get that version too, and their rows may not have been sent.
	 */
	if (old != NULL && is_retyped(column, RAFT_FORM(pg_attribute, old)))
	{
		MemoryContext old_context = MemoryContextSwitchTo(CurTransactionContext);
		ObjectAddress *address = palloc(sizeof(ObjectAddress));

		ObjectAddressSubSet(*address, RelationRelationId, column->attrelid, column->attnum);
		versions->retyped = lappend(versions->retyped, address);
		MemoryContextSwitchTo(old_context);
	}
	return row;
}

void
raft_attribute_versions_finish(RaftAttributeVersions *versions)
{
	foreach_ptr(const ObjectAddress, column, versions->retyped)
	{
		Relation	relation = relation_open(column->objectId, AccessShareLock);

		raft_renew_column_versions(relation, (AttrNumber) column->objectSubId);
		relation_close(relation, AccessShareLock);
		CommandCounterIncrement();
	}
	list_free_deep(versions->retyped);
	versions->retyped = NIL;
}
