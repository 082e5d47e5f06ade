/*-------------------------------------------------------------------------
 *
 * released_test.c
 *	  Reads a log that a released version has written (test/released).
 *
 * The first argument of both functions is the number of the log's file, which lies in the directory
 * of the current database and belongs to no relation.
 *
 *-------------------------------------------------------------------------
 */
#include "host_test.h"

#include "access/table.h"
#include "server/log/reader.h"
#include "utils/rel.h"

RAFT_SQL_FUNCTION(raft_test_describe_log);
RAFT_SQL_FUNCTION(raft_test_continue_log);

/* Returns the file with this number, or for InvalidOid that of raft.log. */
static RaftRelFile
file_of(Oid number)
{
	Relation	log = table_open(raft_log_find_relation(), AccessShareLock);
	RaftRelFile file = raft_rel_file(log);

	table_close(log, AccessShareLock);
	if (OidIsValid(number))
		raft_rel_file_number(file) = number;
	return file;
}

/* raft_test_describe_log(oid): returns the fields of the log's first pages, and a line for each entry. */
Datum
raft_test_describe_log(PG_FUNCTION_ARGS)
{
	RaftRelFile file = file_of(PG_GETARG_OID(0));
	StringInfo	out = makeStringInfo();
	RaftLogHistory history;
	RaftLogMeta meta;

	if (raft_pages_read_meta(file, &meta) != RAFT_META_OK || !raft_pages_read_history(file, &history))
		elog(ERROR, "the stored log is refused");
#define SHOW(field)	appendStringInfo(out, #field "=" UINT64_FORMAT " ", (uint64) (field))
	SHOW(meta.timeline), SHOW(meta.system_identifier), SHOW(meta.node), SHOW(meta.database);
	SHOW(meta.boot_count), SHOW(meta.log_id), SHOW(meta.incarnation), SHOW(meta.file_number);
	SHOW(meta.file_birth), SHOW(meta.backup_label), SHOW(meta.config_index), SHOW(meta.skip_index);
	SHOW(meta.xid_term), SHOW(meta.first_index), SHOW(meta.base_term), SHOW(meta.base_clock);
	SHOW(meta.term), SHOW(meta.lease_length), SHOW(meta.vote), SHOW(meta.commit), SHOW(meta.last_index);
	SHOW(meta.group[0]), SHOW(history.n_starts), SHOW(history.starts[0]), SHOW(history.starts[1]);
	for (RaftIndex index = meta.first_index; index <= meta.last_index; index++)
	{
		RaftEntry	entry;

		if (!raft_log_get_entry(NULL, file, index, &entry))
			elog(ERROR, "the stored log has no entry " UINT64_FORMAT, index);
		appendStringInfo(out, "\n" UINT64_FORMAT " " UINT64_FORMAT " %s %u %08x", index, entry.term,
						 raft_log_kind_name(entry.kind), entry.size,
						 raft_host_crc32c(0, entry.data, entry.size));
	}
	PG_RETURN_TEXT_P(cstring_to_text(out->data));
}

/*
 * raft_test_continue_log(oid): appends the stored entries that follow its last one to the log of this
 * database's node, which must be stopped.  They lose their xids, as if a leader had sent them.
 */
Datum
raft_test_continue_log(PG_FUNCTION_ARGS)
{
	RaftLogReader *stored = raft_log_reader_create(NULL, file_of(PG_GETARG_OID(0)));
	RaftLogPages *pages = raft_pages_open(file_of(InvalidOid));
	StringInfo	record = makeStringInfo();
	RaftLogMeta meta;
	RaftEntry	entry;

	if (raft_pages_read_meta(pages->file, &meta) != RAFT_META_OK)
		elog(ERROR, "this node has no log");
	while (raft_log_read_entry(stored, meta.last_index + 1, record, &entry))
	{
		raft_record_set_xid((uint8 *) record->data, 0);
		meta.last_index++;
		meta.tail += record->len;
		raft_meta_seal(&meta);
		(void) raft_pages_write(pages, &meta, meta.tail - record->len, meta.last_index, 1, record->data,
								record->len);
	}
	PG_RETURN_INT64(meta.last_index);
}
