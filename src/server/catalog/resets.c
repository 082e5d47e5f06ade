/*-------------------------------------------------------------------------
 *
 * resets.c
 *	  The table raft.resets: what raft_reset_identity() has allowed.
 *
 * A row contains the random number of the last start before the reset.  The next start makes use of
 * the row and draws another number.  So each row works only once, and not for a clone that has
 * started since.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/table.h"
#include "miscadmin.h"
#include "server/catalog/resets.h"
#include "server/catalog/table.h"
#include "utils/builtins.h"
#include "utils/timestamp.h"

/* Columns of raft.resets (raft_resets_table). */
enum
{
	RESET_INCARNATION,
	RESET_AT,
	RESET_BY,
	RESET_COLUMNS
};

void
raft_resets_add(uint64 incarnation)
{
	Relation	relation = raft_table_open(&raft_resets_table, RowExclusiveLock);
	NameData	user;
	Datum		values[RESET_COLUMNS];
	bool		nulls[RESET_COLUMNS] = {false};

	namestrcpy(&user, GetUserNameFromId(GetUserId(), false));
	values[RESET_INCARNATION] = Int64GetDatum((int64) incarnation);
	values[RESET_AT] = TimestampTzGetDatum(GetCurrentTimestamp());
	values[RESET_BY] = NameGetDatum(&user);

	raft_table_insert(relation, values, nulls);
	table_close(relation, NoLock);
}

bool
raft_resets_contain(uint64 incarnation)
{
	return raft_table_contains(&raft_resets_table, RESET_INCARNATION, (int64) incarnation);
}
