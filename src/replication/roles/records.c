/*-------------------------------------------------------------------------
 *
 * records.c
 *	  Builds, encodes and decodes the records in which roles and the properties of the database are
 *	  sent to other nodes.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/records.h"

RaftRecord *
raft_record_make(RaftRecordKind kind, const char *name, const char *value)
{
	RaftRecord *record = palloc(sizeof(RaftRecord));

	*record = (RaftRecord) {kind, name, "", "", value, NIL};
	return record;
}

RaftRecord *
raft_record_add(RaftRecord *whole, RaftRecordKind kind, const char *name, const char *value)
{
	whole->parts = lappend(whole->parts, raft_record_make(kind, name, value));
	return llast(whole->parts);
}

void
raft_record_set(RaftRecord *record, RaftRecordOption option, bool is_set)
{
	if (is_set)
		record->options = psprintf("%s%c", record->options, option);
}

bool
raft_record_has(const RaftRecord *record, RaftRecordOption option)
{
	return strchr(record->options, option) != NULL;
}

bool
raft_record_is_difference(const RaftRecord *record)
{
	return raft_record_parts(record, RAFT_RECORD_DIFFERENCE) != NIL;
}

List *
raft_record_parts(const RaftRecord *whole, RaftRecordKind kind)
{
	List	   *parts = NIL;

	foreach_ptr(RaftRecord, part, whole->parts)
	{
		if (part->kind == kind)
			parts = lappend(parts, part);
	}
	return parts;
}

const char *
raft_record_value(const RaftRecord *whole, RaftRecordKind kind, const char *default_value)
{
	List	   *parts = raft_record_parts(whole, kind);

	return parts == NIL ? default_value : ((const RaftRecord *) linitial(parts))->value;
}

bool
raft_record_differs(const RaftRecord *a, const RaftRecord *b, RaftRecordKind kind)
{
	StringInfo	of_a = raft_records_encode(raft_record_parts(a, kind));
	StringInfo	of_b = raft_records_encode(raft_record_parts(b, kind));

	return of_a->len != of_b->len || memcmp(of_a->data, of_b->data, of_a->len) != 0;
}

/* Comparator for list_sort(): orders records by name, and then by grantor. */
static int
compare_records(const ListCell *left, const ListCell *right)
{
	const RaftRecord *a = lfirst(left);
	const RaftRecord *b = lfirst(right);
	int			order = strcmp(a->name, b->name);

	return order != 0 ? order : strcmp(a->grantor, b->grantor);
}

void
raft_records_sort(List *records)
{
	list_sort(records, compare_records);
}

/* --- encoding and decoding --- */

/*
 * Appends each record in the list to "out", as its kind (1 byte) and its four zero-terminated
 * strings, followed by the records in its list "parts".
 */
static void
append_records(StringInfo out, const List *records)
{
	foreach_ptr(const RaftRecord, record, records)
	{
		const char *strings[] = {record->name, record->grantor, record->options, record->value};

		appendStringInfoChar(out, (char) record->kind);
		for (int i = 0; i < (int) lengthof(strings); i++)
			appendBinaryStringInfo(out, strings[i], (int) strlen(strings[i]) + 1);
		append_records(out, record->parts);
	}
}

StringInfo
raft_records_encode(const List *records)
{
	StringInfo	out = makeStringInfo();

	append_records(out, records);
	return out;
}

/* Raises the error for encoded records that cannot be decoded. */
pg_noreturn static void
report_corrupted(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("description of roles from another node is corrupted")));
}

/*
 * Returns the zero-terminated string at *next, and advances *next past it.  Raises an ERROR if the
 * string does not end before "end".
 */
static const char *
take_string(const char **next, const char *end)
{
	const char *string = *next;
	const char *last = memchr(string, '\0', end - string);

	if (last == NULL)
		report_corrupted();
	*next = last + 1;
	return string;
}

/*
 * Returns true if a record of this kind describes a property, such as a password, of the role or
 * database in a preceding record.  Returns false for the top-level kinds.  Raises an ERROR for an
 * unknown kind.
 */
static bool
is_part(RaftRecordKind kind)
{
	switch (kind)
	{
		case RAFT_RECORD_ROLE:
		case RAFT_RECORD_PLACEHOLDER_ROLE:
		case RAFT_RECORD_RENAME:
		case RAFT_RECORD_DROP:
		case RAFT_RECORD_DATABASE:
		case RAFT_RECORD_TABLESPACE:
		case RAFT_RECORD_LOG_INDEX:
		case RAFT_RECORD_ROLE_OID:
			return false;
		case RAFT_RECORD_DIFFERENCE:
		case RAFT_RECORD_PASSWORD:
		case RAFT_RECORD_VALID_UNTIL:
		case RAFT_RECORD_LIMIT:
		case RAFT_RECORD_MEMBERSHIP:
		case RAFT_RECORD_PRIVILEGE:
		case RAFT_RECORD_SETTING:
		case RAFT_RECORD_COMMENT:
		case RAFT_RECORD_LABEL:
			return true;
	}
	report_corrupted();
}

List *
raft_records_decode(const char *data, Size size)
{
	const char *end = data + size;
	List	   *records = NIL;

	while (data < end)
	{
		RaftRecord *record = raft_record_make((RaftRecordKind) *data++, "", "");
		RaftRecord *whole = records == NIL ? NULL : llast(records);

		record->name = take_string(&data, end);
		record->grantor = take_string(&data, end);
		record->options = take_string(&data, end);
		record->value = take_string(&data, end);
		if (!is_part(record->kind))
			records = lappend(records, record);
		else if (whole != NULL)
			whole->parts = lappend(whole->parts, record);
		else
			report_corrupted();
	}
	return records;
}
