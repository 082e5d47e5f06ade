/*-------------------------------------------------------------------------
 *
 * codec.c
 *	  Builds codecs: descriptions of how a type's values are stored, and where they contain OIDs.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/codec.h"

#include "access/htup_details.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "util/pg_private.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

static const RaftCodec *make_codec(Oid type, List **made);

/* Returns the kind of encoding for the values of a type, which must not be a domain. */
static RaftCodecKind
kind_of(Form_pg_type form)
{
	switch (form->typtype)
	{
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
		return RAFT_KIND_OID_ALIAS;
	return RAFT_KIND_PLAIN;
}

/*
 * Returns the codec for a part of a type: an array's element, a field, a range's bound or a
 * multirange's range.  "codec" is that of the containing type.  We set codec->has_oid_aliases if
 * the part can contain OIDs of roles or databases.
 */
static const RaftCodec *
add_part(RaftCodec *codec, Oid type, List **made)
{
	const RaftCodec *part = make_codec(type, made);

	codec->has_oid_aliases |= part->has_oid_aliases;
	codec->has_oids |= part->has_oids;
	return part;
}

/* Fills in the tuple descriptor of a composite type's codec, and the codecs of its fields. */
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

/* Makes the codecs for the parts of an array, composite, range or multirange type. */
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

/*
 * Returns the codec of a type, building it and those of its parts recursively.  *made lists the
 * codecs built so far, which are reused: otherwise their number could grow exponentially with the
 * nesting depth of the types.
 */
static const RaftCodec *
make_codec(Oid type, List **made)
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
	codec->kind = kind_of(form);
	codec->type = type;
	codec->length = form->typlen;
	codec->is_by_value = form->typbyval;
	codec->is_packable = form->typlen == -1 && form->typstorage != TYPSTORAGE_PLAIN;
	codec->alignment = form->typalign;
	codec->has_oid_aliases = codec->kind == RAFT_KIND_OID_ALIAS || codec->kind == RAFT_KIND_ACLITEM;
	codec->has_oids = type == OIDOID;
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

	return make_codec(type, &made);
}

Oid
raft_codec_type(const RaftCodec *codec)
{
	return codec->type;
}

bool
raft_codec_has_oid_aliases(const RaftCodec *codec)
{
	return codec->has_oid_aliases;
}

bool
raft_codec_has_oids(const RaftCodec *codec)
{
	return codec->has_oids;
}

bool
raft_codec_image_varies(const RaftCodec *codec)
{
	while (codec->part != NULL)
		codec = codec->part;
	return codec->has_oid_aliases || codec->kind == RAFT_KIND_COMPOSITE;
}

bool
raft_type_has_oid_aliases(Oid type)
{
	MemoryContext context = raft_context_enter("raft_pg codec");
	bool		has_oid_aliases = raft_codec_make(type)->has_oid_aliases;

	raft_context_leave(context);
	return has_oid_aliases;
}
