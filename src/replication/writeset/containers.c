/*-------------------------------------------------------------------------
 *
 * containers.c
 *	  Encodes and decodes values that contain others: arrays, composite values, ranges,
 *	  multiranges.
 *
 * These values are not sent as stored, but part by part, since an element, field or bound can be a
 * role's OID, and a composite value can carry an identifier of its type's definition that is valid
 * only on one server (catalog/constants.c).
 *
 * An "image" is the stored form of a value, which the receiver builds in a StringInfo.  We lay out
 * ranges and multiranges ourselves: make_range() and make_multirange() would compare and
 * canonicalize the bounds again, with functions of the type's owner.  These layouts are on-disk
 * formats, so no version of PostgreSQL changes them.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/codec.h"

#include "access/htup_details.h"
#include "miscadmin.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/array.h"
#include "utils/datum.h"
#include "utils/multirangetypes.h"
#include "utils/rangetypes.h"

/*
 * The bits of a range's flags byte that are sent to other nodes.  A received range with any other
 * bit is reported as corrupted.
 */
#define RANGE_FLAGS		(RANGE_EMPTY | RANGE_LB_INC | RANGE_UB_INC | RANGE_LB_INF | RANGE_UB_INF)

/*
 * A stored multirange has an item for each range but the first.  For every fourth range the item
 * is the range's offset, marked by IS_OFFSET, and for the others it is the length of the preceding
 * range.  This must match MULTIRANGE_ITEM_OFFSET_STRIDE and MULTIRANGE_ITEM_OFF_BIT in
 * multirangetypes.c.
 */
#define OFFSET_STRIDE	4
#define IS_OFFSET		0x80000000

/* --- building a value --- */

static void
append_zeroes(StringInfo image, Size size)
{
	enlargeStringInfo(image, (int) size);
	memset(image->data + image->len, 0, size);
	image->len += (int) size;
}

/*
 * Initializes a buffer that begins with "header" zero bytes.  It starts much smaller than one from
 * initStringInfo(), because an array can have millions of parts that each need a buffer.
 */
static void
begin_image(StringInfo image, Size header)
{
	*image = (StringInfoData) {.maxlen = 64};
	image->data = palloc(image->maxlen);
	append_zeroes(image, header);
}

/*
 * Sets the varlena header of the value that has been built in "image", and returns the value as a
 * Datum.
 */
static Datum
end_image(StringInfo image)
{
	SET_VARSIZE(image->data, image->len);
	return PointerGetDatum(image->data);
}

/* Pads the value being built in "image" with zeroes, to the alignment of the codec's type. */
static void
align_image(StringInfo image, const RaftCodec *codec)
{
	Size		padding = att_align_nominal(image->len, codec->alignment) - image->len;

	if (padding > 0)
		append_zeroes(image, padding);
}

/*
 * Appends an element or a bound to the array or range being built in "image", after padding for
 * its alignment.  The value comes from raft_get_part(), so it is not toasted.
 */
static void
append_aligned(StringInfo image, const RaftCodec *codec, Datum value)
{
	align_image(image, codec);
	if (codec->is_by_value)
	{
		enlargeStringInfo(image, codec->length);
		store_att_byval(image->data + image->len, value, codec->length);
		image->len += codec->length;
	}
	else
		appendBinaryStringInfo(image, DatumGetPointer(value),
							   (int) datumGetSize(value, false, codec->length));
}

/* --- arrays --- */

void
raft_put_array(const RaftWriter *writer, const RaftCodec *codec, Datum value)
{
	const RaftCodec *part = codec->part;
	ArrayType  *array = DatumGetArrayTypeP(value);
	int			n = ArrayGetNItems(ARR_NDIM(array), ARR_DIMS(array));
	const uint8 *present = ARR_NULLBITMAP(array);
	const char *next = ARR_DATA_PTR(array);

	check_stack_depth();
	raft_put_head(writer->out, 2 * ARR_NDIM(array) + array_contains_nulls(array));
	for (int i = 0; i < ARR_NDIM(array); i++)
	{
		raft_put_number(writer->out, (uint32) ARR_DIMS(array)[i]);
		raft_put_number(writer->out, (uint32) ARR_LBOUND(array)[i]);
	}
	for (int i = 0; i < n; i++)
	{
		if (present != NULL && (present[i / 8] & 1 << i % 8) == 0)
		{
			raft_put_number(writer->out, RAFT_MARK_NULL);
			continue;
		}
		raft_put_part(writer, part, fetch_att(next, part->is_by_value, part->length));
		next = att_addlength_pointer(next, part->length, next);
		next = (const char *) att_align_nominal(next, part->alignment);
	}
}

/*
 * Reads and checks the lengths and lower bounds of an array's dimensions, and returns the number
 * of elements.  A length may be 0: an empty int2vector has one such dimension.
 */
static int
get_dimensions(RaftReader *in, uint32 n_dimensions, int *lengths, int *lower_bounds)
{
	int			n;

	if (n_dimensions > MAXDIM)
		raft_report_corrupted("an array with too many dimensions");
	for (uint32 i = 0; i < n_dimensions; i++)
	{
		lengths[i] = (int) raft_get_number(in);
		lower_bounds[i] = (int) raft_get_number(in);
	}
	n = ArrayGetNItems((int) n_dimensions, lengths);
	ArrayCheckBounds((int) n_dimensions, lengths, lower_bounds);
	raft_need_bytes(in, n);
	return n;
}

Datum
raft_get_array(RaftReader *in, const RaftCodec *codec, uint32 head)
{
	uint32		n_dimensions = head / 2;
	bool		has_nulls = head % 2 != 0;
	int			lengths[MAXDIM];
	int			lower_bounds[MAXDIM];
	int			n = get_dimensions(in, n_dimensions, lengths, lower_bounds);
	StringInfoData image;
	ArrayType  *array;

	check_stack_depth();
	begin_image(&image, has_nulls ? ARR_OVERHEAD_WITHNULLS(n_dimensions, n) :
				ARR_OVERHEAD_NONULLS(n_dimensions));
	array = (ArrayType *) image.data;
	array->ndim = (int) n_dimensions;
	array->dataoffset = has_nulls ? image.len : 0;
	array->elemtype = codec->element;
	memcpy(ARR_DIMS(array), lengths, n_dimensions * sizeof(int));
	memcpy(ARR_LBOUND(array), lower_bounds, n_dimensions * sizeof(int));
	for (int i = 0; i < n; i++)
	{
		bool		is_null = false;
		Datum		element = raft_get_part(in, codec->part, has_nulls ? &is_null : NULL);

		if (is_null)
			continue;
		append_aligned(&image, codec->part, element);
		array = (ArrayType *) image.data;	/* appending may have moved the buffer */
		if (has_nulls)
			ARR_NULLBITMAP(array)[i / 8] |= 1 << i % 8;
	}
	align_image(&image, codec->part);
	return end_image(&image);
}

/* --- composite values --- */

/*
 * Returns true if the header of an array, a composite value or a range contains the type OID that
 * the codec expects.  The varlena may have a short header.
 */
static bool
has_header_of(const RaftCodec *codec, const struct varlena *value)
{
	Size		offset = codec->kind == RAFT_KIND_ARRAY ? offsetof(ArrayType, elemtype) :
		codec->kind == RAFT_KIND_COMPOSITE ? offsetof(DatumTupleFields, datum_typeid) :
		offsetof(RangeType, rangetypid);
	Oid			type;

	if (VARSIZE_ANY_EXHDR(value) < offset - VARHDRSZ + sizeof(Oid))
		return false;
	memcpy(&type, VARDATA_ANY(value) + offset - VARHDRSZ, sizeof(Oid));
	return type == (codec->kind == RAFT_KIND_ARRAY ? codec->element : codec->type);
}

/*
 * Returns true if a composite constant can be read with the field types that the codec has, that
 * is, if its fields then fill the tuple exactly, none is toasted, and each array, range or
 * composite value among them has the expected type OID in its header.
 *
 * Some releases of PostgreSQL let ALTER TYPE change a field's type although a view has a constant
 * of the composite type, and heap_deform_tuple() would then read out of bounds.  So we walk
 * through the tuple in the same way, with bounds checks.  record_in() has made the value, so a
 * field that looks toasted must have another type.
 */
static bool
fits_type(const RaftCodec *codec, HeapTupleHeader tuple)
{
	const char *data = (const char *) tuple + tuple->t_hoff;
	Size		size = HeapTupleHeaderGetDatumLength(tuple) - tuple->t_hoff;
	Size		offset = 0;

	if (HeapTupleHeaderGetNatts(tuple) > codec->descriptor->natts)
		return false;
	for (int i = 0; i < HeapTupleHeaderGetNatts(tuple); i++)
	{
		int16		length = TupleDescAttr(codec->descriptor, i)->attlen;
		const struct varlena *field;

		if ((tuple->t_infomask & HEAP_HASNULL) != 0 && att_isnull(i, tuple->t_bits))
			continue;
		if (offset >= size)
			return false;
		offset = att_align_pointer(offset, TupleDescAttr(codec->descriptor, i)->attalign, length,
								   data + offset);
		field = (const struct varlena *) (data + offset);
		if (length == -1 && (offset >= size || VARATT_IS_EXTERNAL(field) ||
							 (VARATT_IS_4B(field) && (offset + VARHDRSZ > size ||
													  VARATT_IS_COMPRESSED(field) ||
													  VARSIZE(field) < VARHDRSZ))))
			return false;
		offset = att_addlength_pointer(offset, length, (const char *) field);
		if (offset > size || (length == -1 && codec->fields[i] != NULL &&
							  codec->fields[i]->kind != RAFT_KIND_PLAIN &&
							  !has_header_of(codec->fields[i], field)))
			return false;
	}
	return offset == size;
}

/*
 * Appends a non-null field of a composite value.  The field's size and the OID of its type come
 * first, so that a receiver on which the field is dropped, or has another type, can skip it.
 */
static void
put_field(const RaftWriter *writer, const RaftCodec *codec, Datum value)
{
	StringInfoData field;

	begin_image(&field, 0);
	raft_put_number(&field, codec->type);
	raft_put_part(&(RaftWriter) {&field, writer->purpose, writer->is_constant, writer->oids},
				  codec, value);
	raft_put_counted(writer->out, RAFT_MARK_VALUE + field.len, field.data, field.len);
	pfree(field.data);
}

/*
 * Appends a composite value.  The stored value may still contain dropped fields, and be missing fields that
 * were added later.  Both are sent as nulls.
 *
 * If a field has changed its type since the value was made, the value is "outdated" and must not
 * be read.  We then send no fields, only a mark (a head of 0) that makes the receiver's copy
 * unreadable too.
 */
void
raft_put_composite(const RaftWriter *writer, const RaftCodec *codec, Datum value)
{
	int			n = codec->descriptor->natts;
	HeapTupleData tuple = {.t_data = DatumGetHeapTupleHeader(value)};
	Datum	   *values;
	bool	   *nulls;

	check_stack_depth();
	if (raft_composite_is_outdated(tuple.t_data, codec->descriptor) ||
		(writer->is_constant && !fits_type(codec, tuple.t_data)))
	{
		raft_put_head(writer->out, 0);
		return;
	}
	values = palloc(n * (sizeof(Datum) + sizeof(bool)));
	nulls = (bool *) (values + n);
	tuple.t_len = HeapTupleHeaderGetDatumLength(tuple.t_data);
	heap_deform_tuple(&tuple, codec->descriptor, values, nulls);
	raft_put_head(writer->out, 1 + n);
	for (int i = 0; i < n; i++)
	{
		if (codec->fields[i] != NULL && !nulls[i])
			put_field(writer, codec->fields[i], values[i]);
		else
			raft_put_number(writer->out, RAFT_MARK_NULL);
	}
	pfree(values);
}

/*
 * Reads one field of a composite value.  Sets *value and clears *is_null, unless the field is null
 * or is dropped on this node (codec is NULL).  Returns false, and sets nothing, if the field has a
 * value of another type than it has on this node.
 */
static bool
get_field(RaftReader *in, const RaftCodec *codec, Datum *value, bool *is_null)
{
	uint32		number = raft_get_number(in);
	RaftReader	field;

	if (number == RAFT_MARK_NULL)
		return true;
	field.next = raft_get_bytes(in, number - RAFT_MARK_VALUE);
	field.end = in->next;
	if (codec == NULL)
		return true;
	if (raft_get_number(&field) != codec->type)
		return false;
	*value = raft_get_part(&field, codec, NULL);
	*is_null = false;
	return true;
}

/*
 * Reads a composite value, and builds it for the type's current definition.
 *
 * The sending transaction holds no lock on the types of its values, so an ALTER TYPE can enter the
 * log between the encoding of a value and that transaction's commit.  We then produce what the
 * sender's copy turns into: new fields are null, dropped ones vanish, and a non-null field with
 * another type makes the value unreadable.  So does a "head" of 0, which says that the sender's
 * copy was unreadable already.
 */
Datum
raft_get_composite(RaftReader *in, const RaftCodec *codec, uint32 head)
{
	int			n = codec->descriptor->natts;
	Datum	   *values = palloc0(n * (sizeof(Datum) + sizeof(bool)));
	bool	   *nulls = memset(values + n, true, n * sizeof(bool));
	bool		is_current = head > 0;
	HeapTuple	tuple;

	check_stack_depth();
	if (head > 1 + (uint32) n)
		raft_report_corrupted("a composite value with too many fields");
	for (uint32 i = 0; 1 + i < head; i++)
		is_current &= get_field(in, codec->fields[i], &values[i], &nulls[i]);
	tuple = heap_form_tuple(codec->descriptor, values, nulls);
	if (!is_current)
		raft_composite_set_outdated(tuple->t_data);
	pfree(values);
	return PointerGetDatum(tuple->t_data);
}

/* --- ranges, stored as a header, the bounds aligned as in a tuple, and a flags byte --- */

void
raft_put_range(const RaftWriter *writer, const RaftCodec *codec, Datum value)
{
	RangeType  *range = DatumGetRangeTypeP(value);
	uint8		flags = (uint8) range_get_flags(range) & RANGE_FLAGS;
	RangeBound	lower;
	RangeBound	upper;
	bool		is_empty;

	check_stack_depth();
	range_deserialize(codec->range, range, &lower, &upper, &is_empty);
	raft_put_head(writer->out, flags);
	if (RANGE_HAS_LBOUND(flags))
		raft_put_part(writer, codec->part, lower.val);
	if (RANGE_HAS_UBOUND(flags))
		raft_put_part(writer, codec->part, upper.val);
}

/*
 * Appends a bound to the range being built in "image".  Like range_serialize(), it gives a varlena
 * a short header, without alignment, where that is possible.
 */
static void
append_bound(StringInfo image, const RaftCodec *codec, Datum value)
{
	char	   *bytes = DatumGetPointer(value);

	if (codec->is_packable && VARATT_CAN_MAKE_SHORT(bytes))
	{
		append_zeroes(image, VARHDRSZ_SHORT);
		SET_VARSIZE_SHORT(image->data + image->len - VARHDRSZ_SHORT,
						  VARATT_CONVERTED_SHORT_SIZE(bytes));
		appendBinaryStringInfo(image, VARDATA(bytes), (int) VARSIZE(bytes) - VARHDRSZ);
	}
	else
		append_aligned(image, codec, value);
}

/*
 * Reads the bounds that a range with these flags has, and appends them to the range or multirange
 * being built in "image".  "bound" is the codec of the range's subtype.
 */
static void
get_bounds(RaftReader *in, const RaftCodec *bound, uint32 flags, StringInfo image)
{
	check_stack_depth();
	if ((flags & ~RANGE_FLAGS) != 0)
		raft_report_corrupted("a range with unknown flags");
	if (RANGE_HAS_LBOUND(flags))
		append_bound(image, bound, raft_get_part(in, bound, NULL));
	if (RANGE_HAS_UBOUND(flags))
		append_bound(image, bound, raft_get_part(in, bound, NULL));
}

Datum
raft_get_range(RaftReader *in, const RaftCodec *codec, uint32 head)
{
	StringInfoData image;

	begin_image(&image, sizeof(RangeType));
	((RangeType *) image.data)->rangetypid = codec->type;
	get_bounds(in, codec->part, head, &image);
	appendStringInfoChar(&image, (char) head);
	return end_image(&image);
}

/* --- multiranges, stored as a header, items (see OFFSET_STRIDE), all flags, and all bounds --- */

void
raft_put_multirange(const RaftWriter *writer, const RaftCodec *codec, Datum value)
{
	MultirangeType *multirange = DatumGetMultirangeTypeP(value);

	raft_put_head(writer->out, multirange->rangeCount);
	for (uint32 i = 0; i < multirange->rangeCount; i++)
		raft_put_range(writer, codec->part,
					   PointerGetDatum(multirange_get_range(codec->range, multirange, (int) i)));
}

Datum
raft_get_multirange(RaftReader *in, const RaftCodec *codec, uint32 head)
{
	const RaftCodec *bound = codec->part->part;
	Size		flags_at = sizeof(MultirangeType) + (Size) (Max(head, 1) - 1) * sizeof(uint32);
	int			first;
	int			previous;
	StringInfoData image;

	raft_need_bytes(in, head);
	if (head > MaxAllocSize / (sizeof(uint32) + 1))
		raft_report_corrupted("a value of impossible size");
	begin_image(&image, flags_at + head);
	((MultirangeType *) image.data)->multirangetypid = codec->type;
	((MultirangeType *) image.data)->rangeCount = head;
	align_image(&image, bound);
	first = previous = image.len;
	for (uint32 i = 0; i < head; i++)
	{
		uint32	   *places = (uint32 *) (image.data + sizeof(MultirangeType));
		uint32		flags = raft_get_head(in);

		if ((flags & RANGE_EMPTY) != 0)
			raft_report_corrupted("an empty range in a multirange");
		if (i > 0)
			places[i - 1] = raft_crosses(OFFSET_STRIDE, i % OFFSET_STRIDE == 0) ?
				(uint32) (image.len - first) | IS_OFFSET : (uint32) (image.len - previous);
		previous = image.len;
		image.data[flags_at + i] = (char) flags;
		get_bounds(in, bound, flags, &image);
		align_image(&image, bound);
	}
	return end_image(&image);
}
