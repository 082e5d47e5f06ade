/*-------------------------------------------------------------------------
 *
 * values.c
 *	  How the values of a column travel between nodes.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/values.h"

#include "access/detoast.h"
#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "libpq/pqformat.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "util/privileges.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/float.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"

/* --- which format --- */

/*
 * Types whose binary format means the same on every node.  Other formats contain OIDs, or text that
 * would be converted to the client's encoding, or are defined by an extension.
 */
static bool
is_portable(Oid type)
{
	Oid			element;

	switch (type)
	{
		case BOOLOID:
		case BYTEAOID:
		case CHAROID:
		case INT8OID:
		case INT2OID:
		case INT4OID:
		case OIDOID:
		case TIDOID:
		case XIDOID:
		case XID8OID:
		case CIDOID:
		case FLOAT4OID:
		case FLOAT8OID:
		case NUMERICOID:
		case CASHOID:
		case DATEOID:
		case TIMEOID:
		case TIMETZOID:
		case TIMESTAMPOID:
		case TIMESTAMPTZOID:
		case INTERVALOID:
		case UUIDOID:
		case INETOID:
		case CIDROID:
		case MACADDROID:
		case MACADDR8OID:
		case BITOID:
		case VARBITOID:
		case POINTOID:
		case LSEGOID:
		case PATHOID:
		case BOXOID:
		case POLYGONOID:
		case LINEOID:
		case CIRCLEOID:
		case PG_LSNOID:
		case INT4RANGEOID:
		case INT8RANGEOID:
		case NUMRANGEOID:
		case DATERANGEOID:
		case TSRANGEOID:
		case TSTZRANGEOID:
		case INT4MULTIRANGEOID:
		case INT8MULTIRANGEOID:
		case NUMMULTIRANGEOID:
		case DATEMULTIRANGEOID:
		case TSMULTIRANGEOID:
		case TSTZMULTIRANGEOID:
			return true;
		case TEXTOID:			/* the most frequent others, to save a lookup */
		case VARCHAROID:
		case JSONBOID:
			return false;
		default:
			element = get_element_type(type);
			return OidIsValid(element) && is_portable(element);
	}
}

/* --- sending --- */

/* PostgreSQL computes these values itself, and its input functions refuse them. */
static void
check_input(Oid type)
{
	switch (type)
	{
		case PG_NODE_TREEOID:
		case PG_NDISTINCTOID:
		case PG_DEPENDENCIESOID:
		case PG_MCV_LISTOID:
		case PG_BRIN_BLOOM_SUMMARYOID:
		case PG_BRIN_MINMAX_MULTI_SUMMARYOID:
		case GTSVECTOROID:
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("cannot replicate a value of type %s", format_type_be(type)),
					 errdetail("The type does not accept input."),
					 errhint("Convert it to text.")));
	}
}

void
raft_sender_init(RaftSender *sender, Form_pg_attribute column)
{
	Oid			type = column->atttypid;
	Oid			function;
	bool		is_varlena;

	sender->type = type;
	sender->transport = is_portable(type) ? RAFT_AS_BINARY : RAFT_AS_TEXT;
	sender->is_integer = sender->transport == RAFT_AS_BINARY && column->attbyval;
	sender->is_stored = type == TEXTOID || type == VARCHAROID || type == BPCHAROID ||
		type == BYTEAOID;
	sender->is_by_value = column->attbyval;
	sender->length = column->attlen;
	if (sender->is_integer || sender->is_stored)
		return;
	if (sender->transport == RAFT_AS_BINARY)
		getTypeBinaryOutputInfo(type, &function, &is_varlena);
	else
		getTypeOutputInfo(type, &function, &is_varlena);
	fmgr_info(function, &sender->function);
}

/* All these types send their integer in network byte order. */
static void
send_integer(Datum value, int length, StringInfo out)
{
	pq_sendint32(out, length);
	switch (length)
	{
		case 1:
			pq_sendint8(out, DatumGetUInt8(value));
			break;
		case 2:
			pq_sendint16(out, DatumGetUInt16(value));
			break;
		case 4:
			pq_sendint32(out, DatumGetUInt32(value));
			break;
		default:
			pq_sendint64(out, (uint64) DatumGetInt64(value));
			break;
	}
}

/* The bytes that stand for a value which is no integer. */
static const char *
external_form(RaftSender *sender, Datum value, int *size)
{
	struct varlena *stored;

	if (sender->transport == RAFT_AS_TEXT && !sender->is_stored)
	{
		const char *text = OutputFunctionCall(&sender->function, value);

		*size = (int) strlen(text);
		return text;
	}
	stored = sender->is_stored ? PG_DETOAST_DATUM_PACKED(value) :
		(struct varlena *) SendFunctionCall(&sender->function, value);
	*size = (int) VARSIZE_ANY_EXHDR(stored);
	return VARDATA_ANY(stored);
}

void
raft_value_send(RaftSender *sender, Datum value, StringInfo out)
{
	bool		is_text = sender->transport == RAFT_AS_TEXT;
	const char *bytes;
	int			size;

	if (sender->is_integer)
	{
		send_integer(value, sender->length, out);
		return;
	}
	check_input(sender->type);
	bytes = external_form(sender, value, &size);
	/* C functions and old PostgreSQL versions may have stored bytes that other nodes refuse */
	if (is_text)
		(void) pg_verify_mbstr(GetDatabaseEncoding(), bytes, size, false);
	pq_sendint32(out, size + is_text);
	appendBinaryStringInfo(out, bytes, size);
	if (is_text)
		pq_sendint8(out, 0);
}

/* --- comparing --- */

/* The binary form tells too much, for example whether an array has ever contained a null. */
void
raft_comparer_init(RaftSender *sender, Form_pg_attribute column)
{
	Oid			function;
	bool		is_varlena;

	raft_sender_init(sender, column);
	if (sender->is_integer || sender->is_stored || sender->transport == RAFT_AS_TEXT)
		return;
	sender->transport = RAFT_AS_TEXT;
	getTypeOutputInfo(sender->type, &function, &is_varlena);
	fmgr_info(function, &sender->function);
}

/* The rest of the Datum depends on who has made it. */
static uint64
bits_of(const RaftSender *sender, Datum value)
{
	return sender->length == 8 ? (uint64) DatumGetInt64(value) :
		DatumGetUInt32(value) & (PG_UINT32_MAX >> (32 - 8 * sender->length));
}

/*
 * Needs no operators, so it works for json or point, and tells 1.0 from 1.00.  Stored bytes are not
 * enough: an input function may store a value in another way than the leader did.
 */
bool
raft_value_is_same(RaftSender *sender, Datum one, Datum other)
{
	const char *bytes[2];
	int			sizes[2];

	if (sender->is_by_value ? bits_of(sender, one) == bits_of(sender, other) :
		datum_image_eq(one, other, false, sender->length))
		return true;
	if (sender->is_integer || sender->is_stored)
		return false;
	bytes[0] = external_form(sender, one, &sizes[0]);
	bytes[1] = external_form(sender, other, &sizes[1]);
	return sizes[0] == sizes[1] && memcmp(bytes[0], bytes[1], sizes[0]) == 0;
}

uint32
raft_value_hash(RaftSender *sender, Datum value, bool is_rough)
{
	const char *bytes;
	int			size;

	if (sender->is_integer)
	{
		uint64		bits = bits_of(sender, value);

		return hash_bytes((const unsigned char *) &bits, sizeof(bits));
	}
	if (is_rough)
		return sender->is_stored ? murmurhash32((uint32) toast_raw_datum_size(value)) : 1;
	bytes = external_form(sender, value, &size);
	return hash_bytes((const unsigned char *) bytes, size);
}

/* --- receiving --- */

void
raft_receiver_init(RaftReceiver *receiver, Form_pg_attribute column, RaftTransport transport,
				   int encoding)
{
	Oid			function;
	Oid			type;

	receiver->transport = transport;
	receiver->encoding = encoding;
	receiver->modifier = column->atttypmod;
	/* a row may be older than a constraint of its domain */
	type = getBaseTypeAndTypmod(column->atttypid, &receiver->modifier);
	if (transport == RAFT_AS_BINARY)
		getTypeBinaryInputInfo(type, &function, &receiver->parameter);
	else
		getTypeInputInfo(type, &function, &receiver->parameter);
	fmgr_info(function, &receiver->function);
	raft_confine_input(&receiver->function, type);
}

/* The types' input functions validate the bytes, and raise their own errors. */
Datum
raft_value_receive(RaftReceiver *receiver, char *bytes, int size)
{
	StringInfoData in = {.data = bytes,.len = size,.maxlen = size};
	Datum		value;

	if (receiver->transport == RAFT_AS_TEXT)
	{
		if (size == 0 || bytes[size - 1] != '\0')
			ereport(ERROR,
					(errcode(ERRCODE_DATA_CORRUPTED),
					 errmsg("unterminated value in write set")));
		return InputFunctionCall(&receiver->function,
								 pg_any_to_server(bytes, size - 1, receiver->encoding),
								 receiver->parameter, receiver->modifier);
	}
	value = ReceiveFunctionCall(&receiver->function, &in, receiver->parameter, receiver->modifier);
	if (in.cursor != size)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("incorrect binary data format in write set")));
	return value;
}

/* --- settings --- */

static void
set(const char *name, const char *value)
{
	(void) set_config_option(name, value, PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, 0,
							 false);
}

/* Most sessions have these settings anyway. */
int
raft_values_begin(void)
{
	int			level = NewGUCNestLevel();

	if (DateStyle != USE_ISO_DATES)
		set("datestyle", "ISO");
	if (IntervalStyle != INTSTYLE_POSTGRES)
		set("intervalstyle", "postgres");
	if (extra_float_digits < 1)
		set("extra_float_digits", "1");
	if (quote_all_identifiers)
		set("quote_all_identifiers", "off");	/* names of types are compared */
	return level;
}

void
raft_values_qualify(void)
{
	if (strcmp(namespace_search_path, "pg_catalog") != 0)
		set("search_path", "pg_catalog");
}
