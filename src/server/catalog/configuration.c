/*-------------------------------------------------------------------------
 *
 * configuration.c
 *	  The table raft.configuration: the newest configuration that this node has applied.
 *
 * The log has it, too, but compaction may drop the entry.  A snapshot needs the configuration that
 * is active at its index, which is this one, whatever the log contains.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/catalog/configuration.h"
#include "server/catalog/table.h"
#include "utils/builtins.h"

/* Columns of raft.configuration (raft_configuration_table). */
enum
{
	CONFIGURATION_INDEX,
	CONFIGURATION_PAYLOAD,
	CONFIGURATION_COLUMNS
};

bool
raft_configuration_read(RaftConfiguration *configuration)
{
	Datum		values[CONFIGURATION_COLUMNS];
	bytea	   *payload;

	if (!raft_table_read_row(&raft_configuration_table, values))
		return false;
	payload = DatumGetByteaPP(values[CONFIGURATION_PAYLOAD]);
	configuration->index = (RaftIndex) DatumGetInt64(values[CONFIGURATION_INDEX]);
	configuration->data = (const uint8 *) VARDATA_ANY(payload);
	configuration->size = VARSIZE_ANY_EXHDR(payload);
	return true;
}

void
raft_configuration_store(const RaftConfiguration *configuration)
{
	Datum		values[CONFIGURATION_COLUMNS];

	values[CONFIGURATION_INDEX] = Int64GetDatum((int64) configuration->index);
	values[CONFIGURATION_PAYLOAD] =
		PointerGetDatum(cstring_to_text_with_len((const char *) configuration->data,
												 configuration->size));
	raft_table_replace_row(&raft_configuration_table, values);
}
