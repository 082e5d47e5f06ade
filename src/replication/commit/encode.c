/*-------------------------------------------------------------------------
 *
 * encode.c
 *	  Puts together the entry of a transaction from the segments of all modules.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/commit/commit.h"

#include "access/commit_ts.h"
#include "replication/apply/alignment.h"
#include "replication/builtins/xids.h"
#include "replication/catalog/entry.h"
#include "replication/catalog/portability.h"
#include "replication/catalog/subscription_hooks.h"
#include "replication/catalog/upgrade.h"
#include "replication/commit/chunks.h"
#include "replication/commit/repeated_maintenance.h"
#include "replication/commit/request.h"
#include "replication/commit/sequence_use.h"
#include "replication/ddl/ddl_statements.h"
#include "replication/ddl/libraries.h"
#include "replication/ddl/role_statements.h"
#include "replication/ddl/tablespaces.h"
#include "replication/order/commit_locks.h"
#include "replication/order/pressure.h"
#include "replication/origin.h"
#include "replication/roles/other_logs.h"
#include "replication/roles/records.h"
#include "replication/roles/role_oids.h"
#include "replication/writeset/divergence.h"
#include "replication/writeset/events.h"
#include "replication/writeset/large_objects.h"
#include "replication/writeset/padding.h"
#include "replication/writeset/writeset.h"

/* Appends the roles whose OIDs the encoded rows have in columns of type oid. */
static void
encode_role_oids(StringInfo out)
{
	List	   *records = raft_role_oids_describe();
	StringInfo	data = records == NIL ? NULL : raft_records_encode(records);

	if (data != NULL)
		raft_segment_append(out, RAFT_SEGMENT_PLACEHOLDER_ROLES, data->data, data->len);
}

RaftGroup *
raft_commit_encode(RaftStream *stream, const RaftChanges *catalogs)
{
	RaftGroup  *group = NULL;
	bool		is_locked = false;

	if (raft_catalog_changes() != NULL)
	{
		raft_libraries_require(raft_catalog_changes());
		raft_tablespaces_require(raft_catalog_changes());
		raft_portability_check_changes(raft_catalog_changes());
	}
	if (raft_alignment_is_running())
		raft_alignment_encode(stream);
	raft_catalog_encode_locks(stream, catalogs);
	raft_large_objects_encode_removed(stream);
	raft_roles_encode(&stream->data);
	raft_catalog_encode_rows(stream, catalogs);
	raft_writeset_encode(stream);
	raft_large_objects_encode(stream);
	encode_role_oids(&stream->data);
	if (raft_keeps_events())
	{
		raft_divergence_check_written(raft_catalog_changes() != NULL);
		raft_padding_encode(&stream->data, raft_chunks_size() == 0);
	}
	if (raft_chunks_size() > 0 || raft_sequence_use_exists() || raft_catalog_needs_entry())
	{
		group = raft_group_require_data("COMMIT");
		raft_catalog_encode_invalidations(stream);

		/*
		 * Wait for back pressure before we lock any sequence.  Otherwise a setval() would hold up
		 * other commits during the wait.
		 */
		raft_pressure_await(group);
		is_locked = raft_sequence_use_encode(group, &stream->data, raft_catalog_changes() != NULL);
	}
	raft_repeated_encode(&stream->data);
	if (raft_chunks_size() == 0 && !raft_xids_are_requested() && !raft_xact_request_exists())
		return NULL;
	if (group == NULL)
		group = raft_group_require_data("COMMIT");
	if (!is_locked)
		raft_commit_locks_acquire(RAFT_COMMIT_LOCK_PLAIN, 0);
	if (raft_chunks_size() > 0 || raft_xids_are_requested())
		raft_xids_encode(group, &stream->data);
	if ((raft_keeps_events() || track_commit_timestamp) && raft_origin_is_set() && raft_chunks_size() > 0)
		raft_subscription_hooks->encode_origin(&stream->data);
	return group;
}

void
raft_commit_encode_roles_index(RaftGroup *group, StringInfo out)
{
	StringInfo	data = raft_other_logs_name_change(group);

	if (data != NULL)
		raft_segment_append(out, RAFT_SEGMENT_PLACEHOLDER_ROLES, data->data, data->len);
}

bool
raft_commit_has_changes(void)
{
	return raft_writeset_exist() || raft_catalog_needs_entry() || raft_changes_definitions() ||
		raft_padding_has_dropped_rows();
}
