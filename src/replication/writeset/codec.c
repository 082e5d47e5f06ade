/*-------------------------------------------------------------------------
 *
 * codec.c
 *	  Finds out how the values of a type are stored, and where OIDs are in them.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/codec.h"

#include "access/htup_details.h"
#include "access/transam.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "util/pg_private.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

static const RaftCodec *make(Oid type, bool is_portable, List **made);

/* Decides how the values of a type that is no domain travel. */
static RaftKind
kind_of(Form_pg_type form, bool is_portable)
{
	switch (form->typtype)
	{
		case TYPTYPE_ENUM:
			return is_portable ? RAFT_KIND_ENUM : RAFT_KIND_PLAIN;
		case TYPTYPE_COMPOSITE:
			return RAFT_KIND_COMPOSITE;
		case TYPTYPE_RANGE:
			return RAFT_KIND_RANGE;
		case TYPTYPE_MULTIRANGE:
			return RAFT_KIND_MULTIRANGE;
		case TYPTYPE_PSEUDO:
			return RAFT_KIND_PSEUDO;
	}
	if (IsTrueArrayType(form))
		return RAFT_KIND_ARRAY;
	if (form->oid == ACLITEMOID)
		return RAFT_KIND_ACLITEM;
	if (form->oid == REGROLEOID || form->oid == RAFT_REGDATABASEOID)
		return RAFT_KIND_REFERENCE;
	if (is_portable && form->oid < FirstGenbkiObjectId &&
		strncmp(NameStr(form->typname), "reg", 3) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("a group for commands only cannot copy values of type %s",
						format_type_be(form->oid)),
				 errdetail("They are OIDs, and each node of such a group has its own."),
				 errhint("Store the name as text.")));
	return RAFT_KIND_PLAIN;
}

/*
 * Returns the shape of a type without that of its parts.  In a replicated database that is its OID,
 * which does not change with its name.  Built-in types have the same OID on every server.
 */
static uint32
own_shape(const RaftCodec *codec, const char *name)
{
	if (!codec->is_portable || codec->type < FirstGenbkiObjectId)
		return codec->type;
	if (codec->kind == RAFT_KIND_PLAIN)
		return hash_bytes((const unsigned char *) name, (int) strlen(name));
	return murmurhash32(codec->kind);
}

/* Returns the codec of a part of the type, and lets the whole inherit its properties. */
static const RaftCodec *
add_part(RaftCodec *codec, Oid type, List **made)
{
	const RaftCodec *part = make(type, codec->is_portable, made);

	codec->has_references |= part->has_references;
	if (codec->is_portable)
		codec->shape = hash_combine(codec->shape, part->shape);
	return part;
}

/* Adds the descriptor of a composite type, and the codecs of its fields. */
static void
add_fields(RaftCodec *codec, List **made)
{
	codec->descriptor = raft_composite_copy_descriptor(codec->type);
	codec->fields = palloc0(codec->descriptor->natts * sizeof(RaftCodec *));
	for (int i = 0; i < codec->descriptor->natts; i++)
	{
		Form_pg_attribute field = TupleDescAttr(codec->descriptor, i);

		if (!field->attisdropped)
			codec->fields[i] = add_part(codec, field->atttypid, made);
	}
}

static void
add_parts(RaftCodec *codec, List **made)
{
	if (codec->kind == RAFT_KIND_ARRAY)
		codec->part = add_part(codec, codec->element, made);
	else if (codec->kind == RAFT_KIND_COMPOSITE)
		add_fields(codec, made);
	else if (codec->kind == RAFT_KIND_RANGE)
	{
		codec->range = lookup_type_cache(codec->type, TYPECACHE_RANGE_INFO);
		codec->part = add_part(codec, codec->range->rngelemtype->type_id, made);
	}
	else if (codec->kind == RAFT_KIND_MULTIRANGE)
	{
		codec->part = add_part(codec, get_multirange_range(codec->type), made);
		codec->range = codec->part->range;
	}
}

/* Makes each codec once: a tree of them could grow exponentially with the depth of the types. */
static const RaftCodec *
make(Oid type, bool is_portable, List **made)
{
	HeapTuple	tuple;
	Form_pg_type form;
	RaftCodec  *codec;

	check_stack_depth();
	type = getBaseType(type);
	foreach_ptr(RaftCodec, known, *made)
	{
		if (known->type == type)
			return known;
	}
	tuple = SearchSysCache1(TYPEOID, ObjectIdGetDatum(type));
	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for type %u", type);
	form = (Form_pg_type) GETSTRUCT(tuple);
	codec = palloc0(sizeof(RaftCodec));
	codec->kind = kind_of(form, is_portable);
	codec->type = type;
	codec->length = form->typlen;
	codec->is_by_value = form->typbyval;
	codec->is_packable = form->typlen == -1 && form->typstorage != TYPSTORAGE_PLAIN;
	codec->alignment = form->typalign;
	codec->has_references = codec->kind == RAFT_KIND_REFERENCE || codec->kind == RAFT_KIND_ACLITEM;
	codec->is_portable = is_portable;
	codec->shape = own_shape(codec, NameStr(form->typname));
	codec->element = form->typelem;
	ReleaseSysCache(tuple);
	add_parts(codec, made);
	*made = lappend(*made, codec);
	return codec;
}

const RaftCodec *
raft_codec_make(Oid type)
{
	List	   *made = NIL;

	return make(type, false, &made);
}

const RaftCodec *
raft_codec_make_portable(Oid type)
{
	List	   *made = NIL;

	return make(type, true, &made);
}

uint32
raft_codec_shape(const RaftCodec *codec)
{
	return codec->shape;
}

bool
raft_codec_has_references(const RaftCodec *codec)
{
	return codec->has_references;
}

bool
raft_codec_image_varies(const RaftCodec *codec)
{
	while (codec->part != NULL)
		codec = codec->part;
	return codec->has_references || codec->kind == RAFT_KIND_COMPOSITE;
}

bool
raft_type_has_references(Oid type)
{
	MemoryContext context = raft_context_enter("raft_pg codec");
	bool		has_references = raft_codec_make(type)->has_references;

	raft_context_leave(context);
	return has_references;
}
