/*-------------------------------------------------------------------------
 *
 * installed.c
 *	  The table raft.installed: the last snapshot that was installed here.
 *
 * Its row is written in the transaction that installs the snapshot.  If the log ends before that
 * index, it must restart after it.  If the server crashes in between, the row tells the next start
 * of the node what is left to do.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/catalog/installed.h"
#include "server/catalog/table.h"
#include "utils/builtins.h"
#include "utils/timestamp.h"

/* Columns of raft.installed (raft_installed_table). */
enum
{
	INSTALLED_INDEX,
	INSTALLED_TERM,
	INSTALLED_CLOCK,
	INSTALLED_CONFIG_INDEX,
	INSTALLED_CONFIG,
	INSTALLED_SOURCE_TERM,
	INSTALLED_SOURCE,
	INSTALLED_AT,
	INSTALLED_COLUMNS
};

bool
raft_installed_read(RaftInstalled *installed)
{
	Datum		values[INSTALLED_COLUMNS];
	bytea	   *config;

	if (!raft_table_read_row(&raft_installed_table, values))
		return false;
	config = DatumGetByteaPP(values[INSTALLED_CONFIG]);
	installed->index = (RaftIndex) DatumGetInt64(values[INSTALLED_INDEX]);
	installed->term = (RaftTerm) DatumGetInt64(values[INSTALLED_TERM]);
	installed->clock = (uint64) DatumGetInt64(values[INSTALLED_CLOCK]);
	installed->configuration.index = (RaftIndex) DatumGetInt64(values[INSTALLED_CONFIG_INDEX]);
	installed->configuration.data = (const uint8 *) VARDATA_ANY(config);
	installed->configuration.size = VARSIZE_ANY_EXHDR(config);
	installed->source_term = (RaftTerm) DatumGetInt64(values[INSTALLED_SOURCE_TERM]);
	installed->source = TextDatumGetCString(values[INSTALLED_SOURCE]);
	return true;
}

void
raft_installed_store(const RaftInstalled *installed)
{
	const RaftConfiguration *configuration = &installed->configuration;
	Datum		values[INSTALLED_COLUMNS];

	values[INSTALLED_INDEX] = Int64GetDatum((int64) installed->index);
	values[INSTALLED_TERM] = Int64GetDatum((int64) installed->term);
	values[INSTALLED_CLOCK] = Int64GetDatum((int64) installed->clock);
	values[INSTALLED_CONFIG_INDEX] = Int64GetDatum((int64) configuration->index);
	values[INSTALLED_CONFIG] =
		PointerGetDatum(cstring_to_text_with_len((const char *) configuration->data,
												 configuration->size));
	values[INSTALLED_SOURCE_TERM] = Int64GetDatum((int64) installed->source_term);
	values[INSTALLED_SOURCE] = CStringGetTextDatum(installed->source);
	values[INSTALLED_AT] = TimestampTzGetDatum(GetCurrentTimestamp());
	raft_table_replace_row(&raft_installed_table, values);
}
