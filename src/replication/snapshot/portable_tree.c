/*-------------------------------------------------------------------------
 *
 * portable_tree.c
 *	  The text of a stored expression or query, with names in place of OIDs.
 *
 * PostgreSQL stores a tree as text, with the name of each field before its value, and never changes
 * that format within a major version.  So we need not know the nodes, only the fields that have
 * OIDs.  These and the values of constants are replaced by "#" and their bytes as in a write set,
 * in hexadecimal.  A string that looks like the name of a field does no harm: no number follows it.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/portable_tree.h"

#include "access/transam.h"
#include "catalog/namespace.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_opclass.h"
#include "catalog/pg_opfamily.h"
#include "catalog/pg_type.h"
#include "commands/defrem.h"
#include "libpq/pqformat.h"
#include "replication/writeset/values.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#define MARK	'#'

/* The fields that have an OID of one kind of object, or a list of them, in any version. */
typedef struct Fields
{
	Oid			type;			/* of a reference to such an object; if there is none: */
	Oid			catalog;
	const char *names;			/* each between spaces */
} Fields;

static const Fields all_fields[] = {
	{REGTYPEOID, InvalidOid,
		" aggargtypes aggtranstype aggtype array_typeid casetype coalescetype colTypes coltypes"
		" consttype ctecoltypes cycle_mark_type element_typeid exprBaseType funccoltypes"
		" funcresulttype minmaxtype msftype opresulttype paramtype rangeType refcontainertype"
	" refelemtype refrestype resulttype row_typeid type typeId typid vartype wintype "},
	{REGCOLLATIONOID, InvalidOid,
		" aggcollid array_collid casecollid coalescecollid colCollations collOid collation"
		" colcollations constcollid ctecolcollations cycle_mark_collation funccolcollations"
		" funccollid inRangeColl infercollid inputcollid inputcollids minmaxcollid msfcollid"
	" opcollid paramcollid refcollid resultcollid varcollid wincollid "},
	{REGPROCEDUREOID, InvalidOid,
		" aggfnoid endInRangeFunc funcid hashfuncid negfuncid opfuncid startInRangeFunc tsmhandler"
	" winfnoid withoutPortionProc "},
	{REGOPERATOROID, InvalidOid, " cycle_mark_neop eqop opno opnos sortop "},
	{REGCLASSOID, InvalidOid, " relid resorigtbl seqid "},
	{InvalidOid, ConstraintRelationId, " constraint constraintDeps "},
	{InvalidOid, OperatorClassRelationId, " inferopclass "},
	{InvalidOid, OperatorFamilyRelationId, " opfamilies "}
};

typedef struct Translation
{
	const char *next;
	StringInfoData out;
	const char *constant;		/* where the latest one begins */
} Translation;

/* --- tokens --- */

/* The length of the word at this place; 0 for a space or a bracket. */
static int
word_length(const char *text)
{
	int			length = 0;

	while (strchr(" (){}", text[length]) == NULL)
		length += text[length] == '\\' && text[length + 1] != '\0' ? 2 : 1;
	return length;
}

static void
copy(Translation *translation, int length)
{
	appendBinaryStringInfo(&translation->out, translation->next, length);
	translation->next += length;
}

static bool
copy_if(Translation *translation, const char *text)
{
	bool		is_next = strncmp(translation->next, text, strlen(text)) == 0;

	if (is_next)
		copy(translation, (int) strlen(text));
	return is_next;
}

static void
put_bytes(Translation *translation, const StringInfoData *bytes)
{
	StringInfo	out = &translation->out;

	appendStringInfoChar(out, MARK);
	enlargeStringInfo(out, 2 * bytes->len);
	out->len += (int) hex_encode(bytes->data, bytes->len, out->data + out->len);
	out->data[out->len] = '\0';
}

static StringInfo
get_bytes(Translation *translation)
{
	int			length = word_length(translation->next);
	StringInfo	bytes = makeStringInfo();

	enlargeStringInfo(bytes, length / 2);
	bytes->len = (int) hex_decode(translation->next + 1, length - 1, bytes->data);
	bytes->data[bytes->len] = '\0';
	translation->next += length;
	return bytes;
}

/* --- OIDs --- */

/* Returns NULL if the field has no OID. */
static const Fields *
find_fields(const char *name, int length)
{
	char		word[NAMEDATALEN];

	snprintf(word, sizeof(word), " %.*s ", length, name);
	for (int i = 0; i < (int) lengthof(all_fields); i++)
	{
		if (strstr(all_fields[i].names, word) != NULL)
			return &all_fields[i];
	}
	return NULL;
}

/* Each of these objects has three names. */
static void
put_names(StringInfo bytes, Oid catalog, Oid oid)
{
	ObjectAddress object = {catalog, oid, 0};
	List	   *names;
	List	   *arguments;
	ListCell   *cell;

	(void) getObjectIdentityParts(&object, &names, &arguments, false);
	foreach(cell, names)
		appendBinaryStringInfo(bytes, lfirst(cell), (int) strlen(lfirst(cell)) + 1);
}

static Oid
get_names(StringInfo bytes, Oid catalog)
{
	char	   *first = pstrdup(pq_getmsgrawstring(bytes));
	char	   *second = pstrdup(pq_getmsgrawstring(bytes));
	char	   *third = pstrdup(pq_getmsgrawstring(bytes));
	List	   *name = list_make2(makeString(second), makeString(third));

	if (catalog == OperatorClassRelationId)
		return get_opclass_oid(get_index_am_oid(first, false), name, false);
	if (catalog == OperatorFamilyRelationId)
		return get_opfamily_oid(get_index_am_oid(first, false), name, false);
	return get_relation_constraint_oid(get_relname_relid(second, get_namespace_oid(first, false)),
									   third, false);
}

static void
export_oid(Translation *translation, const Fields *fields, Oid oid)
{
	StringInfo	bytes = makeStringInfo();

	if (OidIsValid(fields->type))
		raft_value_put(bytes, fields->type, ObjectIdGetDatum(oid));
	else
		put_names(bytes, fields->catalog, oid);
	put_bytes(translation, bytes);
	translation->next += word_length(translation->next);
}

static void
import_oid(Translation *translation, const Fields *fields)
{
	StringInfo	bytes = get_bytes(translation);

	appendStringInfo(&translation->out, "%u",
					 OidIsValid(fields->type) ?
					 DatumGetObjectId(raft_value_get(bytes, fields->type)) :
					 get_names(bytes, fields->catalog));
}

/* Translates an OID or a list of them, if one is next. */
static void
translate_oids(Translation *translation, const Fields *fields)
{
	bool		is_list = copy_if(translation, "(o ");

	do
	{
		if (*translation->next == MARK)
			import_oid(translation, fields);
		else if (!isdigit((unsigned char) *translation->next))
			return;
		else if (atooid(translation->next) >= FirstGenbkiObjectId)
			export_oid(translation, fields, atooid(translation->next));
		else
			copy(translation, word_length(translation->next));
	} while (is_list && copy_if(translation, " "));
}

/* --- constants --- */

/* Those of pseudo-types contain no OID, and cannot travel in a write set. */
static void
export_value(Translation *translation)
{
	const char *end = strchr(translation->next, '}');
	Const	   *constant = stringToNode(pnstrdup(translation->constant,
												 end + 1 - translation->constant));
	StringInfo	bytes = makeStringInfo();

	if (get_typtype(constant->consttype) == TYPTYPE_PSEUDO ||
		get_typtype(get_element_type(constant->consttype)) == TYPTYPE_PSEUDO)
		return;
	raft_value_put(bytes, REGTYPEOID, ObjectIdGetDatum(constant->consttype));
	raft_value_put(bytes, constant->consttype, constant->constvalue);
	put_bytes(translation, bytes);
	translation->next = end;
}

static void
import_value(Translation *translation)
{
	StringInfo	bytes = get_bytes(translation);
	Oid			type = DatumGetObjectId(raft_value_get(bytes, REGTYPEOID));
	Datum		value = raft_value_get(bytes, type);

	outDatum(&translation->out, value, get_typlen(type), get_typbyval(type));
}

/* --- trees --- */

/* What is portable becomes local, and what is local becomes portable. */
static void
translate_field(Translation *translation)
{
	int			length = word_length(translation->next);
	const Fields *fields = find_fields(translation->next + 1, length - 1);

	if (copy_if(translation, ":constvalue "))
	{
		if (*translation->next == MARK)
			import_value(translation);
		else if (isdigit((unsigned char) *translation->next))
			export_value(translation);
		return;
	}
	copy(translation, length);
	if (fields != NULL && copy_if(translation, " "))
		translate_oids(translation, fields);
}

char *
raft_tree_translate(const char *text)
{
	Translation translation = {.next = text};

	initStringInfo(&translation.out);
	while (*translation.next != '\0')
	{
		const char *token = translation.next;

		if (*token == ':')
			translate_field(&translation);
		else if (copy_if(&translation, "{CONST "))
			translation.constant = token;
		else
			copy(&translation, Max(word_length(token), 1));
	}
	return translation.out.data;
}
