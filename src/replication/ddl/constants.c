/*-------------------------------------------------------------------------
 *
 * constants.c
 *	  The arguments and results of calls as bytes, also of types that no column can have.
 *
 * Only the session that has made a record knows its fields.  So each field travels with its name,
 * type, modifier and collation.  All else is as in a write set (writeset/values.h).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/constants.h"

#include "access/htup_details.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/ddl/replay.h"
#include "replication/writeset/values.h"
#include "utils/array.h"
#include "utils/lsyscache.h"
#include "utils/typcache.h"

typedef bool (*Put) (StringInfo out, Oid type, Datum value, bool is_null);

/* --- writing --- */

static bool
put_record(StringInfo out, HeapTupleHeader record, Put put)
{
	TupleDesc	fields = lookup_rowtype_tupdesc_copy(HeapTupleHeaderGetTypeId(record),
													 HeapTupleHeaderGetTypMod(record));
	HeapTupleData tuple = {.t_len = HeapTupleHeaderGetDatumLength(record),.t_data = record};

	for (int i = 0; i < fields->natts; i++)
	{
		Form_pg_attribute field = TupleDescAttr(fields, i);
		bool		is_null;
		Datum		value = heap_getattr(&tuple, i + 1, fields, &is_null);

		if (field->attisdropped)
			continue;
		pq_sendbyte(out, true); /* a field follows */
		raft_ddl_put_string(out, NameStr(field->attname));
		pq_sendint32(out, field->atttypmod);
		if (!put(out, REGTYPEOID, ObjectIdGetDatum(field->atttypid), false) ||
			!put(out, REGCOLLATIONOID, ObjectIdGetDatum(field->attcollation), false) ||
			!put(out, field->atttypid, value, is_null))
			return false;
	}
	pq_sendbyte(out, false);
	return true;
}

static bool
put_records(StringInfo out, ArrayType *array, Put put)
{
	ArrayIterator all = array_create_iterator(array, 0, NULL);
	Datum		record;
	bool		is_null;

	pq_sendbyte(out, ARR_NDIM(array));
	for (int i = 0; i < ARR_NDIM(array); i++)
	{
		pq_sendint32(out, ARR_DIMS(array)[i]);
		pq_sendint32(out, ARR_LBOUND(array)[i]);
	}
	while (array_iterate(all, &record, &is_null))
	{
		if (!put(out, RECORDOID, record, is_null))
			return false;
	}
	return true;
}

static bool
put_pseudo(StringInfo out, Oid type, Datum value, Put put)
{
	check_stack_depth();
	switch (type)
	{
		case RECORDOID:
			return put_record(out, DatumGetHeapTupleHeader(value), put);
		case RECORDARRAYOID:
			return put_records(out, DatumGetArrayTypeP(value), put);
		case CSTRINGOID:
		case UNKNOWNOID:
			raft_ddl_put_string(out, DatumGetCString(value));
			return true;
		default:
			return type == VOIDOID;
	}
}

bool
raft_constant_describe(StringInfo out, Oid type, Datum value, bool is_null)
{
	pq_sendbyte(out, is_null);
	if (!is_null && get_typtype(type) == TYPTYPE_PSEUDO)
		return put_pseudo(out, type, value, raft_constant_describe);
	if (!is_null)
		raft_value_describe(raft_codec_make(type), value, RAFT_SAME_OBJECT, out);
	return true;
}

bool
raft_constant_put(StringInfo out, Oid type, Datum value, bool is_null)
{
	pq_sendbyte(out, is_null);
	if (!is_null && get_typtype(type) == TYPTYPE_PSEUDO)
		return put_pseudo(out, type, value, raft_constant_put);
	if (!is_null)
		raft_value_put(out, type, value);
	return true;
}

/* --- reading --- */

static Oid
get_oid(StringInfo in, Oid type)
{
	bool		is_null;

	return DatumGetObjectId(raft_constant_get(in, type, &is_null));
}

static Datum
get_record(StringInfo in)
{
	Datum	   *values = palloc(MaxTupleAttributeNumber * sizeof(Datum));
	bool	   *nulls = palloc(MaxTupleAttributeNumber * sizeof(bool));
	List	   *names = NIL;
	List	   *modifiers = NIL;
	List	   *types = NIL;
	List	   *collations = NIL;
	TupleDesc	fields;

	for (int i = 0; pq_getmsgbyte(in) != 0 && i < MaxTupleAttributeNumber; i++)
	{
		names = lappend(names, makeString(pstrdup(pq_getmsgrawstring(in))));
		modifiers = lappend_int(modifiers, (int) pq_getmsgint(in, 4));
		types = lappend_oid(types, get_oid(in, REGTYPEOID));
		collations = lappend_oid(collations, get_oid(in, REGCOLLATIONOID));
		values[i] = raft_constant_get(in, llast_oid(types), &nulls[i]);
	}
	fields = BlessTupleDesc(BuildDescFromLists(names, types, modifiers, collations));
	return HeapTupleGetDatum(heap_form_tuple(fields, values, nulls));
}

static Datum
get_records(StringInfo in)
{
	int			n_dimensions = pq_getmsgbyte(in);
	int		   *lengths = palloc(n_dimensions * sizeof(int));
	int		   *lower_bounds = palloc(n_dimensions * sizeof(int));
	Datum	   *records;
	bool	   *nulls;
	int			n;

	for (int i = 0; i < n_dimensions; i++)
	{
		lengths[i] = (int) pq_getmsgint(in, 4);
		lower_bounds[i] = (int) pq_getmsgint(in, 4);
	}
	n = ArrayGetNItems(n_dimensions, lengths);
	records = palloc(n * sizeof(Datum));
	nulls = palloc(n * sizeof(bool));
	for (int i = 0; i < n; i++)
		records[i] = raft_constant_get(in, RECORDOID, &nulls[i]);
	return PointerGetDatum(construct_md_array(records, nulls, n_dimensions, lengths, lower_bounds,
											  RECORDOID, -1, false, TYPALIGN_DOUBLE));
}

Datum
raft_constant_get(StringInfo in, Oid type, bool *is_null)
{
	check_stack_depth();
	*is_null = pq_getmsgbyte(in) != 0;
	if (*is_null || type == VOIDOID)
		return (Datum) 0;
	switch (type)
	{
		case RECORDOID:
			return get_record(in);
		case RECORDARRAYOID:
			return get_records(in);
		case CSTRINGOID:
		case UNKNOWNOID:
			return CStringGetDatum(pstrdup(pq_getmsgrawstring(in)));
		default:
			return raft_value_get(in, type);
	}
}
