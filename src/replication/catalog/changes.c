/*-------------------------------------------------------------------------
 *
 * changes.c
 *	  The net effect of the current transaction on the replicated catalogs.
 *
 * It does not matter which statement, function or extension has written a row: PostgreSQL's counts
 * say which catalogs were written, and the headers of their tuples by whom (writeset/versions.h).
 * So savepoints need no code here, and an object that was created and dropped leaves no trace.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/table.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_index.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_shdepend.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "replication/catalog/changes.h"
#include "replication/catalog/files.h"
#include "replication/catalog/rows.h"
#include "replication/catalog/temporary.h"
#include "replication/indexes/creators.h"
#include "replication/indexes/unbuilt.h"
#include "replication/writeset/versions.h"
#include "server/catalog/indexes.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "utils/snapmgr.h"

/* The catalogs before the transaction, or after it. */
typedef struct State
{
	Snapshot	snapshot;
	RaftTemporary *temporary;
} State;

typedef struct Search
{
	RaftChanges *changes;
	State		before;
	State		after;
	const RaftCatalog *catalog; /* that is being searched */
	List	   *rows;			/* RaftChange: found there so far */
	HTAB	   *checked;		/* ObjectAddress: see check_stays_temporary() */
	HTAB	   *dependents;		/* ObjectAddress: those in changes->dependents */
} Search;

/* The old rows with one checksum. */
typedef struct Bucket
{
	uint64		checksum;		/* key */
	List	   *rows;			/* RaftChange */
} Bucket;

/* --- temporary objects --- */

/* Raises the error for a permanent object that would not survive the end of this session. */
static void
refuse_dependency(const ObjectAddress *object, const ObjectAddress *needed)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("%s cannot depend on %s", getObjectDescription(object, false),
					getObjectDescription(needed, false)),
			 errdetail("A replicated object cannot have a part that ends with a session."),
			 errhint("Use only permanent objects, or only temporary ones.")));
}

/*
 * Checks a new row of pg_depend.  An object that needs a temporary one is temporary itself, and
 * simply stays on this node.  But that does not work for a part of a permanent table or type, such
 * as a column, a default or a trigger, nor for an internal part of any object:
 * findDependentObjects() would drop the whole with it.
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
		refuse_dependency(&object, &needed);
	if (row->deptype == DEPENDENCY_INTERNAL ||
		(row->deptype == DEPENDENCY_AUTO &&
		 (row->refclassid == RelationRelationId || row->refclassid == TypeRelationId)))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("%s cannot depend on a temporary object",
						getObjectDescription(&object, false)),
				 errdetail("It is a part of %s, which is replicated.",
						   getObjectDescription(&needed, false)),
				 errhint("Use only permanent objects, or only temporary ones.")));
}

/*
 * Refuses a permanent operator whose commutator or negator is temporary.  pg_depend does not record
 * that link, and RemoveOperatorById() clears it at the end of the session, on this node only.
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
			refuse_dependency(&object, &links[i]);
	}
}

/*
 * Checks a new row of pg_class whose relation ends with a session.  Write sets and snapshots tell a
 * temporary table or sequence by its relpersistence, so they would send what no other node can
 * store.
 */
static void
check_temporary_relation(Form_pg_class row)
{
	if ((row->relkind == RELKIND_RELATION || row->relkind == RELKIND_SEQUENCE) &&
		row->relpersistence != RELPERSISTENCE_TEMP)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("permanent relation \"%s\" cannot depend on a temporary object",
						NameStr(row->relname)),
				 errhint("Use only permanent objects, or only temporary ones.")));
}

/*
 * Checks an object that is temporary before the transaction or after it.  In the other state, it
 * must be temporary as well, or not exist.  Otherwise we would have to create or drop it on other
 * nodes, with all that depends on it, but we find only the rows that the transaction has written.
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
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("%s cannot begin or cease to depend on temporary objects",
					getObjectDescription(object, false)),
			 errdetail("It exists on all nodes only if it does not end with a session."),
			 errhint("Drop it, and create it anew.")));
}

/* --- one catalog --- */

/*
 * Keeps a copy of a version of a row, unless that is local.  A callback of raft_versions_visit().
 */
static void
visit(HeapTuple row, bool is_new, void *arg)
{
	Search	   *search = arg;
	const RaftCatalog *catalog = search->catalog;
	ObjectAddress owner = raft_catalog_owner(catalog, row);
	bool		is_local =
		raft_row_is_local(is_new ? search->after.temporary : search->before.temporary, catalog, row);
	RaftChange *change;

	if (catalog->oid == DependRelationId && is_new)
		check_dependency(search, RAFT_FORM(pg_depend, row));
	if (catalog->oid == OperatorRelationId && is_new && !is_local)
		check_operator(search, RAFT_FORM(pg_operator, row));
	if (catalog->oid == RelationRelationId && is_new && is_local)
		check_temporary_relation(RAFT_FORM(pg_class, row));

	/* the shared dependencies of other databases are local, too */
	if (is_local && catalog->oid != SharedDependRelationId)
		check_stays_temporary(search, &owner, is_new ? &search->before : &search->after);
	if (is_local)
		return;
	change = palloc(sizeof(RaftChange));
	*change = (RaftChange) {catalog, heap_copytuple(row), is_new, false};
	search->rows = lappend(search->rows, change);
}

/*
 * Makes indisvalid say, in our copies of the rows of pg_index, what holds for the group.  Other
 * nodes will build an index that has become valid, so they need this session's settings.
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
			raft_unbuilt_end(index->indexrelid);	/* REINDEX has built it */
		index->indisvalid = raft_row_index_is_valid(change->row, change->is_new ? after : before);
		if (change->is_new && index->indisvalid)
			is_valid = lappend_oid(is_valid, index->indexrelid);
		else if (!change->is_new && !index->indisvalid)
			was_invalid = lappend_oid(was_invalid, index->indexrelid);
	}
	foreach_oid(index, was_invalid)
	{
		if (list_member_oid(is_valid, index))
			raft_creator_note(index);
	}
}

/* Returns true if other nodes need to do nothing to get from the old row to the new one. */
static bool
is_same(const RaftChange *old, const RaftChange *new)
{
	if (!raft_rows_are_equal(old->catalog, old->row, new->row))
		return false;
	if (new->catalog->oid == IndexRelationId)
		return RAFT_FORM(pg_index, old->row)->indisvalid ==
			RAFT_FORM(pg_index, new->row)->indisvalid;
	return true;
}

/* Finds or enters the bucket for the checksum of a row. */
static Bucket *
bucket_of(HTAB *buckets, const RaftChange *change)
{
	uint64		checksum = raft_row_checksum(change->catalog, change->row, false);
	bool		found;
	Bucket	   *bucket = hash_search(buckets, &checksum, HASH_ENTER, &found);

	if (!found)
		bucket->rows = NIL;
	return bucket;
}

/* Marks the pairs of an old and a new row that are the same, as after VACUUM FULL. */
static void
cancel_pairs(List *rows)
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
		return;
	foreach_ptr(RaftChange, new, rows)
	{
		List	   *candidates = new->is_new ? bucket_of(buckets, new)->rows : NIL;

		foreach_ptr(RaftChange, old, candidates)
		{
			if (!old->is_canceled && !new->is_canceled && is_same(old, new))
				old->is_canceled = new->is_canceled = true;
		}
	}
	hash_destroy(buckets);
}

/* Returns the changes (RaftChange) of one catalog, with the canceled ones. */
static List *
search_catalog(Search *search, const RaftCatalog *catalog)
{
	Relation	relation = table_open(catalog->oid, AccessShareLock);

	search->catalog = catalog;
	search->rows = NIL;
	raft_versions_visit(relation, visit, search);
	table_close(relation, AccessShareLock);
	if (catalog->oid == IndexRelationId && search->rows != NIL)
		use_validity_for_group(search);
	cancel_pairs(search->rows);
	return search->rows;
}

/*
 * Adds the rows that are not canceled to the result.  Of pg_shdepend we keep only the object or the
 * column: other nodes get all its rows anew, and so need not find one by the name of a dropped
 * role.  No other transaction can change these rows meanwhile, since it would write the same ACL or
 * owner.
 */
static void
keep_rows(Search *search, List *rows)
{
	RaftChanges *changes = search->changes;

	foreach_ptr(RaftChange, change, rows)
	{
		ObjectAddress *dependent;

		if (change->is_canceled)
			continue;
		if (change->catalog->oid != SharedDependRelationId)
		{
			changes->rows = lappend(changes->rows, change);
			continue;
		}
		dependent = palloc(sizeof(ObjectAddress));
		*dependent = raft_catalog_owner(change->catalog, change->row);
		dependent->objectSubId = RAFT_FORM(pg_shdepend, change->row)->objsubid;
		if (raft_hash_add(search->dependents, dependent))
			changes->dependents = lappend(changes->dependents, dependent);
	}
}

/* --- all catalogs --- */

/* Takes a snapshot that sees our commands before this one.  It stays active until we end. */
static State
begin_state(CommandId command)
{
	Snapshot	snapshot = raft_push_snapshot_at(GetLatestSnapshot(), command);

	return (State) {snapshot, raft_temporary_begin(snapshot)};
}

/* Returns an empty hash table of ObjectAddress. */
static HTAB *
create_objects(void)
{
	return raft_hash_create("raft_pg objects", 16, sizeof(ObjectAddress), sizeof(ObjectAddress),
							CurrentMemoryContext);
}

/* pg_class comes first, since the capture triggers of new tables are rows of other catalogs. */
RaftChanges *
raft_changes_find(List *written)
{
	Search		search = {.changes = palloc0(sizeof(RaftChanges)),.checked = create_objects(),
	.dependents = create_objects()};
	List	   *classes = NIL;

	CommandCounterIncrement();
	search.before = begin_state(FirstCommandId);
	search.after = begin_state(GetCurrentCommandId(false));
	if (list_member_oid(written, RelationRelationId))
		classes = search_catalog(&search, raft_catalog_get(RelationRelationId));
	search.changes->relations = raft_files_decide(classes);
	if (raft_files_update_triggers(search.changes->relations))
		written = list_append_unique_oid(list_append_unique_oid(written, TriggerRelationId),
										 DependRelationId);
	foreach_oid(catalog, written)
	{
		if (catalog != RelationRelationId)
			keep_rows(&search, search_catalog(&search, raft_catalog_get(catalog)));
	}
	search.changes->rows = list_concat(raft_files_rows_to_send(search.changes, classes),
									   search.changes->rows);
	PopActiveSnapshot();
	PopActiveSnapshot();
	return search.changes;
}
