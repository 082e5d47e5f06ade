/*-------------------------------------------------------------------------
 *
 * steps.c
 *	  Sends the DDL of a transaction in steps, between its streamed rows.
 *
 * Streamed rows (commit/streaming.c) are encoded under the definitions that their table has at that
 * time.  So they are preceded by a "step": the net effect on the catalogs since the previous step,
 * which the cmin and cmax of the catalogs' tuples reveal.  COMMIT judges the changes of the whole
 * transaction as usual (capture.c), but sends only those since the last step.
 *
 * Nothing is refused here.  Whatever is unusual ends streaming, and COMMIT then sends everything.
 * We must get by without catching errors, which would take a subtransaction (util/privileges.h).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/catalog/steps.h"

#include "catalog/catalog.h"
#include "catalog/pg_index.h"
#include "miscadmin.h"
#include "replication/catalog/files.h"
#include "replication/catalog/upgrade.h"
#include "replication/roles/roles.h"
#include "replication/writeset/capture.h"
#include "server/tables/applied.h"
#include "storage/lock.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

/*
 * Each search reads all catalog tuples that the transaction has written.  That gets expensive if the
 * transaction alternates between DDL and rows.  So raft_steps_send() skips some calls before each search,
 * and skips one more after each SEARCHES_PER_DELAY searches.
 */
#define SEARCHES_PER_DELAY	16

/* A step is a single segment, and so must fit into a StringInfo. */
#define MAX_STEP_BYTES		(256 * 1024 * 1024)

/* What the current transaction has sent in steps. */
static struct
{
	CommandId	since;			/* the first command that no step covers; 0 = there was no step */
	int64		n_versions;		/* creations and deletions of tuples that the steps cover */
	RaftIndex	defined;		/* what raft.defined held before the first step */
	int64		n_counted;		/* count_versions() at the last search */
	int			n_searches;
	int			n_declined;		/* calls of raft_steps_send() since the last search */
}			sent;

/* Returns how many catalog tuples the transaction has created or deleted, according to pgstat. */
static int64
count_versions(void)
{
	int64		n = 0;

	foreach_oid(catalog, raft_changes_catalogs())
		n += raft_write_counts(catalog).versions;
	return n;
}

/*
 * Returns true if other nodes can store these changes between portions of rows.
 *
 * Each relation must keep its file, or be new with a new file, because the contents of any other
 * file are sent only at the commit.  But as long as there are no catalog rows, TRUNCATE and the
 * restart of a sequence are just parts of the write set.  No index may become invalid, since other
 * nodes build the indexes of all steps at the end.
 */
static bool
is_streamable(const RaftChanges *changes)
{
	bool		has_ddl = sent.since != 0 || changes->rows != NIL;

	foreach_ptr(RaftFileChange, change, changes->relations)
	{
		bool		has_other_file = change->old == NULL ? OidIsValid(change->file_source) :
			change->file != RAFT_FORM(pg_class, change->old->row)->relfilenode;

		if (change->new != NULL && has_other_file &&
			(has_ddl || (get_rel_relkind(change->oid) != RELKIND_SEQUENCE &&
						 raft_files_need_contents(list_make1(change), false))))
			return false;
	}
	foreach_ptr(const RaftChange, change, changes->rows)
	{
		if (change->catalog->oid == IndexRelationId && change->is_new &&
			!RAFT_FORM(pg_index, change->row)->indisvalid)
			return false;
	}

	/*
	 * An UPDATE of a catalog that was running during the previous step goes on writing with its
	 * old command ID.  We would miss those tuples.
	 */
	return changes->counts.all - changes->counts.recent == sent.n_versions &&
		(!has_ddl || raft_upgrade_allows_ddl());
}

/*
 * Returns the changes since the previous step.  If they cannot be streamed, ends streaming and
 * returns NULL.
 */
static const RaftChanges *
find_step(void)
{
	RaftChanges *changes;

	PushActiveSnapshot(GetTransactionSnapshot());
	changes = raft_changes_find(sent.since, false, false);
	raft_catalog_check_oid_aliases(changes);
	PopActiveSnapshot();
	if (!changes->is_refused && is_streamable(changes))
		return changes;
	raft_capture_end_streaming();
	return NULL;
}

/*
 * Returns the OIDs of the replicated relations on which we hold a lock that excludes other DDL.
 * COMMIT takes them from xactGetCommittedInvalidationMessages(), which does not work in a
 * subtransaction.
 */
static List *
locked_relations(void)
{
	const LockData *locks = GetLockStatusData();
	List	   *relations = NIL;

	for (const LockInstanceData *lock = locks->locks; lock < locks->locks + locks->nelements; lock++)
	{
		Oid			oid = lock->locktag.locktag_field2;

		if (lock->pid == MyProcPid && lock->locktag.locktag_type == LOCKTAG_RELATION &&
			lock->holdMask >= LOCKBIT_ON(ShareUpdateExclusiveLock) && !IsCatalogRelationOid(oid) &&
			(get_rel_relkind(oid) == '\0' || get_rel_persistence(oid) != RELPERSISTENCE_TEMP))
			relations = lappend_oid(relations, oid);
	}
	return relations;
}

/*
 * The drain callback of a step's RaftStream.  We keep all data in the buffer, unless the step grows too
 * large for a segment.
 */
static void
keep_step_data(RaftStream *stream)
{
	if (!raft_exceeds(stream->data.len, MAX_STEP_BYTES))
		return;
	raft_capture_end_streaming();
	resetStringInfo(&stream->data);
}

/* Appends a step with these changes to "out", unless they turn out to be too large. */
static void
append_step(StringInfo out, const RaftChanges *changes)
{
	RaftStream	stream = {.drain = keep_step_data};

	if (sent.since == 0)
		sent.defined = raft_defined_latest();
	initStringInfo(&stream.data);
	PushActiveSnapshot(GetTransactionSnapshot());
	raft_catalog_encode_step(&stream, changes, locked_relations());
	PopActiveSnapshot();
	if (!raft_capture_can_stream())
		return;
	raft_segment_append(out, RAFT_SEGMENT_STEP, stream.data.data, stream.data.len);
	sent.since = GetCurrentCommandId(false);
	sent.n_versions = changes->counts.all;
}

bool
raft_steps_are_due(void)
{
	return count_versions() != sent.n_counted;
}

/*
 * Appends the catalog changes that have not been sent yet, as a step of streamed DDL.  A step refers to
 * roles by their keys.  DROP ROLE should not wait for the whole transaction, so we lock the names only for
 * a moment, and raft_steps_are_outdated() detects a later change.  We do not wait for that lock: the
 * client's statement must not fail with a lock timeout for the sake of streaming.
 */
bool
raft_steps_send(StringInfo out)
{
	MemoryContext context;
	const RaftChanges *changes;

	if (raft_crosses(SEARCHES_PER_DELAY,
					 sent.n_declined++ < sent.n_searches / raft_threshold(SEARCHES_PER_DELAY)) ||
		!raft_role_names_try_lock())
		return false;
	context = raft_context_enter("raft_pg step");
	changes = find_step();
	if (changes != NULL && changes->rows != NIL)
		append_step(out, changes);
	raft_context_leave(context);
	raft_role_names_unlock();
	sent.n_searches++;
	sent.n_declined = 0;
	sent.n_counted = count_versions();
	return raft_capture_can_stream();
}

/*
 * Returns true if another transaction has committed DDL since our first step.
 *
 * A node may apply a step at any point of the log up to our final entry.  But PostgreSQL's locks
 * do not protect all that a step refers to: a role in a constant can be dropped, and in older minor
 * releases a type.
 */
bool
raft_steps_are_outdated(void)
{
	return sent.since != 0 && raft_defined_latest() != sent.defined;
}

/*
 * Returns the changes since the last step.  They may just undo the steps, as ENABLE TRIGGER does
 * after DISABLE TRIGGER.  Other nodes store catalog rows all the same, so we too must commit as
 * after DDL: alone in our commit group, and with a new value in raft.defined.
 */
const RaftChanges *
raft_steps_rest(bool changes_roles)
{
	bool		is_upgrade_refresh = raft_catalog_is_changed() && raft_catalog_changes() == NULL;
	const RaftChanges *rest = NULL;

	if (sent.since == 0 && !raft_catalog_is_changed())
		return NULL;
	if (!changes_roles && !is_upgrade_refresh)
	{
		raft_role_names_lock();
		if (!raft_steps_are_outdated())
			rest = find_step();
	}
	if (rest != NULL)
		raft_catalog_assume_changed();
	else
		raft_capture_end_streaming();
	return rest;
}

void
raft_steps_forget(void)
{
	memset(&sent, 0, sizeof(sent));
}
