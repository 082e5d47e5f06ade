/*-------------------------------------------------------------------------
 *
 * decode.c
 *	  Parses a write set, whose format is described in bytes.h.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/decode.h"

#include "access/htup_details.h"
#include "mb/pg_wchar.h"
#include "port/pg_bswap.h"
#include "replication/writeset/role_columns.h"
#include "replication/writeset/writeset.h"
#include "util/assert.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

void
raft_report_corrupted(const char *what)
{
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("write set is corrupted"),
			 errdetail_internal("Found %s.", what)));
	pg_unreachable();
}

/* --- bytes --- */

/* Consumes "size" bytes and returns a pointer to them.  Raises ERROR XX001 if fewer are left. */
static const char *
take_bytes(RaftDecoder *decoder, Size size)
{
	const char *bytes = decoder->next;

	if (size > (Size) (decoder->end - decoder->next))
		raft_report_corrupted("an unexpected end of data");
	decoder->next += size;
	return bytes;
}

static uint8
take_byte(RaftDecoder *decoder)
{
	return (uint8) *take_bytes(decoder, 1);
}

static int
take_int16(RaftDecoder *decoder)
{
	uint16		value;

	memcpy(&value, take_bytes(decoder, sizeof(value)), sizeof(value));
	return pg_ntoh16(value);
}

static int32
take_int32(RaftDecoder *decoder)
{
	uint32		value;

	memcpy(&value, take_bytes(decoder, sizeof(value)), sizeof(value));
	return (int32) pg_ntoh32(value);
}

/* Consumes a string and its terminating zero byte, and returns a pointer into the input. */
static const char *
take_string(RaftDecoder *decoder)
{
	const char *end = memchr(decoder->next, '\0', decoder->end - decoder->next);

	if (end == NULL)
		raft_report_corrupted("an unterminated name");
	return take_bytes(decoder, end + 1 - decoder->next);
}

/* --- tables --- */

void
raft_decode_begin(RaftDecoder *decoder, const char *data, Size size)
{
	memset(decoder, 0, sizeof(RaftDecoder));
	decoder->next = data;
	decoder->end = data + size;
	decoder->has_events = take_byte(decoder) == RAFT_WRITESET_EVENTS;
	if (!decoder->has_events && *data != RAFT_WRITESET_NET)
		raft_report_corrupted("an unknown format");
	if (strcmp(take_string(decoder), GetDatabaseEncodingName()) != 0)
		raft_report_corrupted("another encoding than that of this database");
}

bool
raft_decode_table(RaftDecoder *decoder, RaftDecodedTable *table)
{
	uint8		operation;

	raft_assert(decoder->next <= decoder->end);
	if (decoder->next == decoder->end)
		return false;
	operation = take_byte(decoder);
	table->settings = operation == RAFT_TABLE_SETTINGS ? take_string(decoder) : NULL;
	if (table->settings != NULL)
		operation = take_byte(decoder);
	table->is_frozen = operation == RAFT_TABLE_REWRITTEN;
	table->is_emptied = operation == RAFT_TABLE_EMPTIED || table->is_frozen;
	if (operation != RAFT_TABLE && !table->is_emptied)
		raft_report_corrupted("neither a table nor a row");
	table->oid = (Oid) take_int32(decoder);
	return true;
}

/*
 * Raises ERROR 55R02, which says that the table's columns differ from those that the sender has.
 */
static void
report_mismatch(Relation table, const char *detail)
{
	ereport(ERROR,
			(errcode(RAFT_ERRCODE_DIFFERS),
			 errmsg("table \"%s.%s\" is not defined as on the other nodes",
					get_namespace_name(RelationGetNamespace(table)),
					RelationGetRelationName(table)),
			 errdetail_internal("%s", detail),
			 errhint("Repair this node with raft_repair().")));
}

/* Returns the table's column with this name, or NULL.  Dropped and virtual columns are ignored. */
static Form_pg_attribute
find_column(Relation table, const char *name)
{
	TupleDesc	descriptor = RelationGetDescr(table);

	for (int i = 0; i < descriptor->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(descriptor, i);

		if (raft_column_is_sent(column) && strcmp(NameStr(column->attname), name) == 0)
			return column;
	}
	return NULL;
}

/*
 * Reads the description of one column, and matches it with the local column of that name.  Raises
 * ERROR 55R02 if there is none, or if its type differs from the sender's.
 */
static void
decode_column(RaftDecoder *decoder, Relation table, RaftDecodedColumn *decoded_column)
{
	const char *name = take_string(decoder);
	Oid			type = (Oid) take_int32(decoder);
	bool		is_key = take_byte(decoder) != 0;
	Form_pg_attribute column = find_column(table, name);

	if (column == NULL)
		report_mismatch(table, psprintf("Column \"%s\" does not exist on this node.", name));
	decoded_column->codec = raft_codec_make(column->atttypid);
	raft_role_columns_note(column->attrelid, decoded_column->codec);
	if (raft_codec_type(decoded_column->codec) != type)
		report_mismatch(table, psprintf("Column \"%s\" has type %s on this node.", name,
										format_type_be(column->atttypid)));
	decoded_column->index = column->attnum - 1;
	decoded_column->is_key = is_key;
}

RaftDecodedColumns *
raft_decode_columns(RaftDecoder *decoder, Relation table)
{
	TupleDesc	descriptor = RelationGetDescr(table);
	Bitmapset  *seen = NULL;
	RaftDecodedColumns *columns = palloc(sizeof(RaftDecodedColumns));
	const char *begin = decoder->next;

	columns->natts = descriptor->natts;
	columns->n = take_int16(decoder);
	if (columns->n > MaxHeapAttributeNumber)
		raft_report_corrupted("too many columns");
	columns->of = palloc0((columns->n + 1) * sizeof(RaftDecodedColumn));
	for (int i = 0; i < columns->n; i++)
	{
		decode_column(decoder, table, &columns->of[i]);
		if (bms_is_member(columns->of[i].index, seen))
			raft_report_corrupted("the same column twice");
		seen = bms_add_member(seen, columns->of[i].index);
	}
	for (int i = 0; i < descriptor->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(descriptor, i);

		if (raft_column_is_sent(column) && !bms_is_member(i, seen))
			report_mismatch(table, psprintf("Column \"%s\" exists only on this node.",
											NameStr(column->attname)));
	}
	columns->size = decoder->next - begin;
	columns->bytes = memcpy(palloc(columns->size), begin, columns->size);
	decoder->columns = columns;
	return columns;
}

bool
raft_decode_same_columns(RaftDecoder *decoder, const RaftDecodedColumns *columns)
{
	if (columns->size > (Size) (decoder->end - decoder->next) ||
		memcmp(columns->bytes, decoder->next, columns->size) != 0)
		return false;
	decoder->next += columns->size;
	decoder->columns = columns;
	return true;
}

/* --- rows --- */

/*
 * Reads the value of one column, and stores it in that column's elements of the three arrays.  The
 * key columns of a RAFT_ROW_UPDATED row have values, but are also marked as unchanged.
 */
static void
decode_value(RaftDecoder *decoder, RaftDecodedColumn *column, RaftRowOperation operation,
			 Datum *values, bool *nulls, bool *unchanged)
{
	RaftMark	mark =
		raft_value_receive(column->codec, &decoder->next, decoder->end, &values[column->index]);

	if (mark == RAFT_MARK_UNCHANGED && operation == RAFT_ROW_REPLACED &&
		raft_codec_allows_digest(column->codec))
		decoder->has_digest = true;
	else if (mark == RAFT_MARK_UNCHANGED && !raft_may_omit(operation, column->is_key))
		raft_report_corrupted("no value where one must be");
	nulls[column->index] = mark != RAFT_MARK_VALUE;
	unchanged[column->index] =
		mark == RAFT_MARK_UNCHANGED || (operation == RAFT_ROW_UPDATED && column->is_key);
}

bool
raft_decode_has_row(const RaftDecoder *decoder)
{
	return decoder->next != decoder->end && *decoder->next != RAFT_TABLE &&
		*decoder->next != RAFT_TABLE_EMPTIED && *decoder->next != RAFT_TABLE_CONTINUED &&
		*decoder->next != RAFT_TABLE_SETTINGS && *decoder->next != RAFT_TABLE_REWRITTEN;
}

bool
raft_decode_row(RaftDecoder *decoder, RaftRowOperation *operation, Datum *values, bool *nulls,
				bool *unchanged)
{
	const RaftDecodedColumns *columns = decoder->columns;

	if (!raft_decode_has_row(decoder))
		return false;
	*operation = take_byte(decoder);
	if (*operation != RAFT_ROW_DELETED && *operation != RAFT_ROW_UPDATED &&
		*operation != RAFT_ROW_INSERTED && *operation != RAFT_ROW_SUCCESSOR &&
		*operation != RAFT_ROW_COPIED && *operation != RAFT_ROW_REPLACED)
		raft_report_corrupted("neither a row nor a table");
	decoder->has_digest = false;
	memset(values, 0, columns->natts * sizeof(Datum));
	memset(nulls, true, columns->natts * sizeof(bool));
	memset(unchanged, false, columns->natts * sizeof(bool));
	for (int i = 0; i < columns->n; i++)
	{
		if (raft_has_value(*operation, columns->of[i].is_key))
			decode_value(decoder, &columns->of[i], *operation, values, nulls, unchanged);
	}
	if (raft_has_checksum(*operation))
		decoder->checksum = (uint32) take_int32(decoder);
	if (decoder->has_digest)
	{
		RaftKeyDigest *digest = &decoder->digest;

		digest->hash = (uint32) take_int32(decoder);
		digest->rough_hash = (uint32) take_int32(decoder);
		memcpy(digest->sha256, take_bytes(decoder, sizeof(digest->sha256)), sizeof(digest->sha256));
	}
	return true;
}

bool
raft_decode_is_next(const RaftDecoder *decoder, RaftRowOperation operation)
{
	return decoder->next < decoder->end && *decoder->next == (char) operation;
}

bool
raft_decode_continuation(RaftDecoder *decoder)
{
	if (decoder->end - decoder->next != 1 || *decoder->next != RAFT_TABLE_CONTINUED)
		return false;
	decoder->next++;
	return true;
}
