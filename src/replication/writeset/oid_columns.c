/*-------------------------------------------------------------------------
 *
 * oid_columns.c
 *	  Finds the values of type oid in a table's rows, which may be OIDs of roles.
 *
 * See roles/role_oids.c for why that matters.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/oid_columns.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "miscadmin.h"
#include "replication/writeset/values.h"
#include "server/tables/table.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

void
raft_column_visit_oids(Relation table, AttrNumber column, RaftOidVisitor visit, void *arg)
{
	Form_pg_attribute form = TupleDescAttr(RelationGetDescr(table), column - 1);
	const RaftCodec *codec = form->attisdropped ? NULL : raft_codec_make(form->atttypid);
	Snapshot	snapshot;
	SysScanDesc scan;
	MemoryContext context;
	HeapTuple	row;

	if (codec == NULL || !raft_codec_has_oids(codec))
		return;
	snapshot = RegisterSnapshot(GetLatestSnapshot());
	scan = systable_beginscan(table, InvalidOid, false, snapshot, 0, NULL);
	context = raft_context_create("raft_pg row");
	while (HeapTupleIsValid(row = systable_getnext(scan)))
	{
		MemoryContext outer = MemoryContextSwitchTo(context);
		bool		is_null;
		Datum		value = heap_getattr(row, column, RelationGetDescr(table), &is_null);

		if (!is_null)
			visit(raft_value_oids(codec, value), arg);
		MemoryContextSwitchTo(outer);
		MemoryContextReset(context);
		CHECK_FOR_INTERRUPTS();
	}
	MemoryContextDelete(context);
	systable_endscan(scan);
	UnregisterSnapshot(snapshot);
}
