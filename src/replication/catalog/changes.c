/*-------------------------------------------------------------------------
 *
 * changes.c
 *	  Finds the net effect of the current transaction on the replicated catalogs.
 *
 * It does not matter which statement, function or extension has written a row.  PostgreSQL's
 * statistics counters say which catalogs the transaction has written, and the xmin and xmax of
 * their tuples say which rows (writeset/row_versions.h).  So savepoints need no code here, and an
 * object that was created and dropped again leaves no trace.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/table.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/dependency.h"
#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_index.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_sequence.h"
#include "catalog/pg_shdepend.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "replication/catalog/changes.h"
#include "replication/catalog/files.h"
#include "replication/catalog/privileges.h"
#include "replication/catalog/rows.h"
#include "replication/catalog/temporary_objects.h"
#include "replication/indexes/creators.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/writeset/uncaptured_writes.h"
#include "server/tables/index_rows.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "utils/snapmgr.h"

/* A view of the catalogs, either without the changes of this transaction or with them. */
typedef struct State
{
	Snapshot	snapshot;		/* the MVCC snapshot with which the catalogs are read */
	RaftTemporary *temporary;	/* caches which objects are temporary according to "snapshot" */
} State;

/* Working state of raft_changes_find(). */
typedef struct Search
{
	RaftChanges *changes;		/* the result of raft_changes_find(), filled in catalog by catalog */
	bool		will_prepare;	/* true if the transaction is about to be prepared */
	State		before;			/* the catalogs without this transaction's changes */
	State		after;			/* the catalogs with this transaction's changes */
	const RaftCatalog *catalog; /* the catalog that is being searched */
	List	   *rows;			/* the changed rows (RaftChange) found so far in the catalog that
								 * is being searched */
	HTAB	   *checked;		/* the objects (ObjectAddress) already checked for having turned
								 * from temporary to permanent or back (check_stays_temporary()) */
} Search;

/*
 * Hash table entry of cancel_pairs(): the deleted versions of catalog rows that have one checksum.
 */
typedef struct Bucket
{
	uint64		checksum;		/* hash key: result of raft_row_checksum() */
	List	   *rows;			/* the deleted row versions (RaftChange) with this checksum */
} Bucket;

/* --- temporary objects --- */

/* Refuses a permanent object that depends on the temporary object "needed". */
static void
refuse_dependency(Search *search, const ObjectAddress *object, const ObjectAddress *needed)
{
	ereport(raft_changes_refuse(search->changes),
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("%s cannot depend on %s", getObjectDescription(object, false),
					getObjectDescription(needed, false)),
			 errdetail("A replicated object cannot have a part that ends with a session."),
			 errhint("Use only permanent objects, or only temporary ones.")));
}

/*
 * Refuses a new row of pg_depend that links a permanent and a temporary object in a way that
 * cannot be replicated.
 *
 * In general, an object that depends on a temporary object is considered temporary itself, and simply stays
 * on this node.  But that does not work for a part of a permanent table or type, such as a column, a
 * default or a trigger, because that part would exist on this node only.  Nor does it work for an internal
 * part of any object: at the end of the session, findDependentObjects() would drop the whole object
 * together with the part.
 */
static void
check_dependency(Search *search, Form_pg_depend row)
{
	ObjectAddress object = {row->classid, row->objid, row->objsubid};
	ObjectAddress needed = {row->refclassid, row->refobjid, row->refobjsubid};
	bool		is_temporary = raft_object_is_temporary(search->after.temporary, row->classid,
														row->objid);

	if (is_temporary == raft_object_is_temporary(search->after.temporary, row->refclassid,
												 row->refobjid))
		return;
	if (!is_temporary)
		refuse_dependency(search, &object, &needed);
	else if (row->deptype == DEPENDENCY_INTERNAL ||
			 (row->deptype == DEPENDENCY_AUTO &&
			  (row->refclassid == RelationRelationId || row->refclassid == TypeRelationId)))
		ereport(raft_changes_refuse(search->changes),
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("%s cannot depend on a temporary object",
						getObjectDescription(&object, false)),
				 errdetail("It is a part of %s, which is replicated.",
						   getObjectDescription(&needed, false)),
				 errhint("Use only permanent objects, or only temporary ones.")));
}

/*
 * Refuses a permanent operator that has a temporary commutator or negator.  pg_depend does
 * not record that link, and RemoveOperatorById() would clear it at the end of the session, on this
 * node only.
 */
static void
check_operator(Search *search, Form_pg_operator row)
{
	ObjectAddress object = {OperatorRelationId, row->oid, 0};
	ObjectAddress links[] = {
		{OperatorRelationId, row->oprcom, 0}, {OperatorRelationId, row->oprnegate, 0}
	};

	for (int i = 0; i < (int) lengthof(links); i++)
	{
		if (raft_object_is_temporary(search->after.temporary, links[i].classId, links[i].objectId))
			refuse_dependency(search, &object, &links[i]);
	}
}

/*
 * Checks the new pg_class row of a relation that will be dropped at the end of a session, because
 * it depends on a temporary object.  Refuses it if it is a table or sequence whose
 * relpersistence is not temporary.
 *
 * Write sets and Raft snapshots recognize a temporary relation by relpersistence alone, so they
 * would send the contents of a relation that no other node has.
 */
static void
check_temporary_relation(Search *search, Form_pg_class row)
{
	if ((row->relkind == RELKIND_RELATION || row->relkind == RELKIND_SEQUENCE) &&
		row->relpersistence != RELPERSISTENCE_TEMP)
		ereport(raft_changes_refuse(search->changes),
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("permanent relation \"%s\" cannot depend on a temporary object",
						NameStr(row->relname)),
				 errhint("Use only permanent objects, or only temporary ones.")));
}

/*
 * Refuses the changes if they have turned a temporary object into a permanent one, or the
 * reverse.  The caller has found the object to be temporary in the catalogs either before or after
 * the transaction, and "other" is the other of these two views.  The check passes if the object is
 * temporary in "other" as well, or does not exist there.  Each object is checked only once, and
 * only if its catalog is replicated.
 *
 * To follow such a change, other nodes would have to create or drop the object with all that
 * depends on it.  We cannot tell them to, since we find only the rows that the transaction has
 * written.
 */
static void
check_stays_temporary(Search *search, const ObjectAddress *object, const State *other)
{
	const RaftCatalog *catalog = raft_catalog_get(object->classId);

	if (catalog == NULL || !raft_hash_add(search->checked, object) ||
		raft_catalog_rows(catalog->oid, catalog->index, catalog->owner_column, object->objectId,
						  other->snapshot) == NIL ||
		raft_object_is_temporary(other->temporary, object->classId, object->objectId))
		return;
	ereport(raft_changes_refuse(search->changes),
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("%s cannot begin or cease to depend on temporary objects",
					getObjectDescription(object, false)),
			 errdetail("It exists on all nodes only if it does not end with a session."),
			 errhint("Drop it, and create it again.")));
}

/* --- one catalog --- */

/*
 * Handles one version of a catalog row that the transaction has inserted (is_new) or deleted; this
 * is the callback for raft_versions_visit().  Refuses a row that mixes temporary and
 * permanent objects in a way that cannot be replicated.  Appends a copy of the row to
 * search->rows, unless the row is not replicated (raft_row_is_local()).
 */
static void
visit_version(HeapTuple row, bool is_new, void *arg)
{
	Search	   *search = arg;
	const RaftCatalog *catalog = search->catalog;
	ObjectAddress owner = raft_catalog_row_object(catalog, row);
	bool		is_local =
		raft_row_is_local(is_new ? search->after.temporary : search->before.temporary, catalog, row);
	RaftChange *change;

	if (catalog->oid == DependRelationId && is_new)
		check_dependency(search, RAFT_FORM(pg_depend, row));
	if (catalog->oid == OperatorRelationId && is_new && !is_local)
		check_operator(search, RAFT_FORM(pg_operator, row));
	if (catalog->oid == RelationRelationId && is_new && is_local)
		check_temporary_relation(search, RAFT_FORM(pg_class, row));

	/*
	 * If the row is not replicated, as for a temporary object, check that the transaction has not
	 * converted the object from or to a permanent one.  Skip that for shared catalogs, whose rows
	 * can be local for other reasons, for example because they belong to another database.
	 */
	if (is_local && !IsSharedRelation(catalog->oid))
		check_stays_temporary(search, &owner, is_new ? &search->before : &search->after);
	if (is_local)
		return;
	change = palloc(sizeof(RaftChange));
	*change = (RaftChange) {.catalog = catalog,.row = heap_copytuple(row),.is_new = is_new};
	raft_privileges_look_back(change, search->before.snapshot);
	search->rows = lappend(search->rows, change);
}

/*
 * Changes indisvalid, in our copies of the changed rows of pg_index, from this node's value to the
 * value for the group.  The two differ for an unbuilt index, which is valid for the group but not
 * yet built on this node.
 *
 * Also calls raft_creator_record() for each existing index that has become valid, to record the settings
 * with which other nodes will build it.  An unbuilt index that this transaction has rebuilt is no longer
 * unbuilt.
 */
static void
use_validity_for_group(Search *search)
{
	List	   *before = raft_index_rows_unbuilt(search->before.snapshot);
	List	   *after = raft_index_rows_unbuilt(search->after.snapshot);
	List	   *was_invalid = NIL;
	List	   *is_valid = NIL;

	foreach_ptr(RaftChange, change, search->rows)
	{
		Form_pg_index index = RAFT_FORM(pg_index, change->row);

		if (change->is_new && index->indisvalid && list_member_oid(after, index->indexrelid))
			raft_unbuilt_end(index->indexrelid);	/* REINDEX has built the index on this node */
		index->indisvalid = raft_row_index_is_valid(change->row, change->is_new ? after : before);
		if (change->is_new && index->indisvalid)
			is_valid = lappend_oid(is_valid, index->indexrelid);
		else if (!change->is_new && !index->indisvalid)
			was_invalid = lappend_oid(was_invalid, index->indexrelid);
	}
	foreach_oid(index, was_invalid)
	{
		if (list_member_oid(is_valid, index))
			raft_creator_record(index);
	}
}

/*
 * Returns true if an old and a new version of a row differ only in columns that each node
 * maintains itself, so that neither version has to be sent.  In pg_index, indisvalid must be equal
 * as well: although it is a local column, use_validity_for_group() has set it to the value for the
 * whole group.
 */
static bool
is_same(const RaftChange *old, const RaftChange *new)
{
	return raft_rows_are_equal(old->catalog, old->row, new->row) &&
		(new->catalog->oid != IndexRelationId ||
		 RAFT_FORM(pg_index, old->row)->indisvalid == RAFT_FORM(pg_index, new->row)->indisvalid);
}

/*
 * Returns true if an update for which is_same() holds may stem from TRUNCATE, REINDEX or the restart
 * of a sequence.  These lock the relation, and are not to count as DDL.
 */
static bool
is_storage_change(const RaftChange *old, const RaftChange *new)
{
	if (new->catalog->oid == RelationRelationId)
		return RAFT_FORM(pg_class, old->row)->relfilenode != RAFT_FORM(pg_class, new->row)->relfilenode;
	return new->catalog->oid == SequenceRelationId || new->catalog->oid == IndexRelationId;
}

/* Returns the hash table entry for the checksum of a row, creating an empty one if necessary. */
static Bucket *
bucket_of(HTAB *buckets, const RaftChange *change)
{
	uint64		checksum = raft_row_checksum(change->catalog, change->row, false);
	bool		found;
	Bucket	   *bucket;

	/*
	 * For pg_shdepend, also hash the role.  The checksum leaves out roles, so all grantees of an
	 * object would otherwise share a bucket.
	 */
	if (change->catalog->oid == SharedDependRelationId)
		checksum += RAFT_FORM(pg_shdepend, change->row)->refobjid;
	bucket = hash_search(buckets, &checksum, HASH_ENTER, &found);
	if (!found)
		bucket->rows = NIL;
	return bucket;
}

/*
 * Sets is_canceled in each pair of an old and a new row version (RaftChange) that differ only in
 * local columns, so that neither is sent.  VACUUM FULL, for example, changes only relfilenode and
 * statistics in pg_class.
 *
 * A prepared transaction sends such a pair nevertheless, so that a new leader locks the row.
 */
static void
cancel_pairs(List *rows, bool will_prepare)
{
	HTAB	   *buckets = raft_hash_create("raft_pg old rows", 16, sizeof(uint64), sizeof(Bucket),
										   CurrentMemoryContext);

	foreach_ptr(RaftChange, old, rows)
	{
		Bucket	   *bucket = old->is_new ? NULL : bucket_of(buckets, old);

		if (bucket != NULL)
			bucket->rows = lappend(bucket->rows, old);
	}
	if (hash_get_num_entries(buckets) == 0)
	{
		hash_destroy(buckets);
		return;
	}
	foreach_ptr(RaftChange, new, rows)
	{
		List	   *candidates = new->is_new ? bucket_of(buckets, new)->rows : NIL;

		foreach_ptr(RaftChange, old, candidates)
		{
			if (!old->is_canceled && !new->is_canceled && is_same(old, new) &&
				(!will_prepare || is_storage_change(old, new)))
				old->is_canceled = new->is_canceled = true;
		}
	}
	hash_destroy(buckets);
}

/*
 * Returns the row versions (RaftChange) that the transaction has inserted into or deleted from one
 * catalog, except those that are not replicated, such as the rows of temporary objects.  An update
 * of only local columns is included, but both its row versions have is_canceled set.
 */
static List *
search_catalog(Search *search, const RaftCatalog *catalog)
{
	Relation	relation = table_open(catalog->oid, AccessShareLock);

	search->catalog = catalog;
	search->rows = NIL;
	raft_versions_visit(relation, search->before.snapshot->curcid, &search->changes->counts,
						visit_version, search);
	table_close(relation, AccessShareLock);
	if (catalog->oid == IndexRelationId && search->rows != NIL)
		use_validity_for_group(search);
	cancel_pairs(search->rows, search->will_prepare);
	return search->rows;
}

/*
 * Adds the changed rows (RaftChange) of one catalog to search->changes, except for updates that
 * have changed only local columns (is_canceled).
 */
static void
keep_rows(Search *search, List *rows)
{
	foreach_ptr(RaftChange, change, rows)
	{
		if (!change->is_canceled)
			search->changes->rows = lappend(search->changes->rows, change);
	}
}

/* --- all catalogs --- */

/*
 * Returns a view of the catalogs that includes this transaction's changes from before the given
 * command.  Pushes its MVCC snapshot as the active snapshot, which the caller must pop.
 */
static State
begin_state(CommandId command)
{
	Snapshot	snapshot = raft_push_snapshot_at(GetLatestSnapshot(), command);

	return (State) {snapshot, raft_temporary_begin(snapshot)};
}

List *
raft_changes_catalogs(void)
{
	List	   *written = NIL;

	foreach_oid(catalog, raft_uncaptured_catalogs())
	{
		if (raft_catalog_get(catalog) != NULL)
			written = list_append_unique_oid(written, catalog);
	}
	return written;
}

/*
 * Finds the transaction's changes in the catalogs.  pg_class is searched first: it shows
 * which tables are new, and creating their capture triggers writes further rows to pg_trigger and
 * pg_depend, which we must find as well.
 */
RaftChanges *
raft_changes_find(CommandId since, bool is_final, bool will_prepare)
{
	Search		search = {.changes = palloc0(sizeof(RaftChanges)),.will_prepare = will_prepare};
	List	   *written = raft_changes_catalogs();
	List	   *classes = NIL;

	search.checked = raft_hash_create("raft_pg objects", 16, sizeof(ObjectAddress), sizeof(ObjectAddress),
									  CurrentMemoryContext);
	search.changes->is_final = is_final;
	CommandCounterIncrement();
	search.before = begin_state(since);
	search.after = begin_state(GetCurrentCommandId(false));
	if (list_member_oid(written, RelationRelationId))
		classes = search_catalog(&search, raft_catalog_get(RelationRelationId));
	if (!search.changes->is_refused)
		raft_files_decide(search.changes, classes);
	if (is_final && raft_files_update_triggers(search.changes->relations))
		written = list_append_unique_oid(list_append_unique_oid(written, TriggerRelationId),
										 DependRelationId);
	foreach_oid(catalog, written)
	{
		if (catalog != RelationRelationId && !search.changes->is_refused)
			keep_rows(&search, search_catalog(&search, raft_catalog_get(catalog)));
	}
	search.changes->rows = list_concat(raft_files_rows_to_send(search.changes, classes),
									   search.changes->rows);
	PopActiveSnapshot();
	PopActiveSnapshot();
	return search.changes;
}
