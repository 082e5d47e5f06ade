/*-------------------------------------------------------------------------
 *
 * defined.c
 *	  The table raft.defined: the last entry that contained DDL.
 *
 * A snapshot replaces rows.  If its source knows of a later entry, then this node lacks DDL, too.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/catalog/defined.h"
#include "server/catalog/table.h"

/* Columns of raft.defined (raft_defined_table). */
enum
{
	DEFINED_INDEX,
	DEFINED_COLUMNS
};

RaftIndex
raft_defined_read(void)
{
	Datum		values[DEFINED_COLUMNS];

	return raft_table_read_row(&raft_defined_table, values) ?
		(RaftIndex) DatumGetInt64(values[DEFINED_INDEX]) : 0;
}

void
raft_defined_store(RaftIndex index)
{
	Datum		values[DEFINED_COLUMNS];

	values[DEFINED_INDEX] = Int64GetDatum((int64) index);
	raft_table_replace_row(&raft_defined_table, values);
}
