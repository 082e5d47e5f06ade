/*-------------------------------------------------------------------------
 *
 * containers.c
 *	  Values that consist of others: arrays, composite values, ranges and multiranges.
 *
 * Each has the OID of a type in its header, so they travel part by part.  We lay out ranges and
 * multiranges ourselves: PostgreSQL's constructors would compare and canonicalize the bounds again,
 * with functions of the type's owner.  These layouts are on disk, so no version changes them.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/codec.h"

#include "access/htup_details.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/datum.h"
#include "utils/memutils.h"
#include "utils/multirangetypes.h"
#include "utils/rangetypes.h"

#define RANGE_FLAGS		(RANGE_EMPTY | RANGE_LB_INC | RANGE_UB_INC | RANGE_LB_INF | RANGE_UB_INF)

/* A multirange has the offset of every fourth range, and for the others the preceding length. */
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

/* Takes less memory than initStringInfo(): an array can have millions of parts. */
static void
begin_image(StringInfo image, Size header)
{
	*image = (StringInfoData) {.maxlen = 64};
	image->data = palloc(image->maxlen);
	append_zeroes(image, header);
}

static Datum
end_image(StringInfo image)
{
	SET_VARSIZE(image->data, image->len);
	return PointerGetDatum(image->data);
}

static void
align(StringInfo image, const RaftCodec *codec)
{
	Size		padding = att_align_nominal(image->len, codec->alignment) - image->len;

	if (padding > 0)
		append_zeroes(image, padding);
}

/* The value is one that we have read, so it is not toasted. */
static void
append_aligned(StringInfo image, const RaftCodec *codec, Datum value)
{
	align(image, codec);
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

/* Returns the number of elements.  An empty int2vector has one dimension, of length 0. */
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
		array = (ArrayType *) image.data;	/* it may have moved */
		if (has_nulls)
			ARR_NULLBITMAP(array)[i / 8] |= 1 << i % 8;
	}
	align(&image, codec->part);
	return end_image(&image);
}

/* --- composite values --- */

/* The value may still contain dropped fields, and lack those that were added later. */
void
raft_put_composite(const RaftWriter *writer, const RaftCodec *codec, Datum value)
{
	int			n = codec->descriptor->natts;
	HeapTupleData tuple = {.t_data = DatumGetHeapTupleHeader(value)};
	Datum	   *values = palloc(n * (sizeof(Datum) + sizeof(bool)));
	bool	   *nulls = (bool *) (values + n);

	check_stack_depth();
	tuple.t_len = HeapTupleHeaderGetDatumLength(tuple.t_data);
	heap_deform_tuple(&tuple, codec->descriptor, values, nulls);
	raft_put_head(writer->out, codec->n_fields);
	for (int i = 0; i < n; i++)
	{
		if (codec->fields[i] == NULL)
			continue;
		if (nulls[i])
			raft_put_number(writer->out, RAFT_MARK_NULL);
		else
			raft_put_part(writer, codec->fields[i], values[i]);
	}
	pfree(values);
}

Datum
raft_get_composite(RaftReader *in, const RaftCodec *codec, uint32 head)
{
	int			n = codec->descriptor->natts;
	Datum	   *values = palloc0(n * (sizeof(Datum) + sizeof(bool)));
	bool	   *nulls = memset(values + n, true, n * sizeof(bool));
	HeapTuple	tuple;

	check_stack_depth();
	if (head != codec->n_fields)
		raft_report_corrupted("a composite value with another number of fields");
	for (int i = 0; i < n; i++)
	{
		if (codec->fields[i] != NULL)
			values[i] = raft_get_part(in, codec->fields[i], &nulls[i]);
	}
	tuple = heap_form_tuple(codec->descriptor, values, nulls);
	pfree(values);
	return PointerGetDatum(tuple->t_data);
}

/* --- ranges: the header, the bounds as in a tuple, the flags --- */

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

/* --- multiranges: the header, where each range but the first is, all flags, all bounds --- */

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
	align(&image, bound);
	first = previous = image.len;
	for (uint32 i = 0; i < head; i++)
	{
		uint32	   *places = (uint32 *) (image.data + sizeof(MultirangeType));
		uint32		flags = raft_get_head(in);

		if ((flags & RANGE_EMPTY) != 0)
			raft_report_corrupted("an empty range in a multirange");
		if (i > 0)
			places[i - 1] = i % OFFSET_STRIDE == 0 ? (uint32) (image.len - first) | IS_OFFSET :
				(uint32) (image.len - previous);
		previous = image.len;
		image.data[flags_at + i] = (char) flags;
		get_bounds(in, bound, flags, &image);
		align(&image, bound);
	}
	return end_image(&image);
}
