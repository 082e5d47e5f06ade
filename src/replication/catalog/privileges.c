/*-------------------------------------------------------------------------
 *
 * privileges.c
 *	  Sends and applies only the difference in an object's privileges.
 *
 * An object can have thousands of grantees, each with an item in its ACL and a row in pg_shdepend.
 * Each role that we send costs every node a lookup, so we mention only those that have changed.
 * The data of our two records are (sizes in bytes):
 *
 *	kept items	acl_checksum() of the old ACL (4), and the steps that build the new one.  Each takes
 *				a number of items (4) from the row that was sent, and then, from a position in the old
 *				ACL (4), a number of kept items (4).  That number is 0 in the last step.
 *	dependent	the object's address (12); the number of deleted rows, or 0 for all (4); and for each,
 *				its deptype (1) and the key of its role, with a zero byte.
 *
 * New rows of pg_shdepend are sent like those of any other catalog.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/table.h"
#include "catalog/dependency.h"
#include "catalog/indexing.h"
#include "catalog/pg_shdepend.h"
#include "common/hashfn.h"
#include "libpq/pqformat.h"
#include "replication/catalog/privileges.h"
#include "replication/writeset/decode.h"
#include "server/tables/format_0.h"
#include "server/tables/role_keys.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/syscache.h"

/* A hash table entry for an item of the old ACL. */
typedef struct OldItem
{
	AclItem		item;			/* hash key */
	int			position;
} OldItem;

/* A hash table entry for equal rows of pg_shdepend.  A policy can name a role twice. */
typedef struct Deletion
{
	uint64		key;			/* hash key: see deletion_key() */
	int			n;				/* how many of these rows are still to be deleted */
} Deletion;

/* --- ACLs --- */

/* Returns the number of the catalog's column of type aclitem[], or 0.  No catalog has two. */
static int
acl_column(const RaftCatalog *catalog)
{
	int			column = catalog->descriptor->natts;

	while (column > 0 && TupleDescAttr(catalog->descriptor, column - 1)->atttypid != ACLITEMARRAYOID)
		column--;
	return column;
}

/* Returns a row's ACL.  Returns NULL if it has none, or an array that GRANT would not have made. */
static Acl *
acl_of(const RaftCatalog *catalog, HeapTuple row)
{
	int			column = acl_column(catalog);
	bool		isnull = true;
	Datum		value = column == 0 ? (Datum) 0 : raft_row_value(catalog, row, column, &isnull);
	Acl		   *acl = isnull ? NULL : DatumGetAclP(value);

	return acl != NULL && ARR_NDIM(acl) == 1 && ARR_LBOUND(acl)[0] == 1 && !ARR_HASNULL(acl) ? acl : NULL;
}

/* Returns the ACL of the stored row that has the key of "row", as acl_of() does. */
static Acl *
stored_acl(const RaftCatalog *catalog, HeapTuple row, Snapshot snapshot)
{
	List	   *rows = raft_catalog_find(catalog, row, snapshot);

	return rows == NIL ? NULL : acl_of(catalog, linitial(rows));
}

/* Returns a hash of an ACL that is the same on all nodes, since it leaves out the roles. */
static uint32
acl_checksum(const Acl *acl)
{
	uint32		checksum = 0;

	for (int i = 0; i < ACL_NUM(acl); i++)
		checksum = murmurhash32(checksum + 1 + ACLITEM_GET_PRIVS(ACL_DAT(acl)[i]) +
								(ACLITEM_GET_GOPTIONS(ACL_DAT(acl)[i]) << 16));
	return checksum;
}

/* Returns a copy of a row whose ACL consists of these n items. */
static HeapTuple
with_acl(const RaftCatalog *catalog, HeapTuple row, const AclItem *items, int n)
{
	Acl		   *acl = repalloc(make_empty_acl(), ACL_N_SIZE(n));

	SET_VARSIZE(acl, ACL_N_SIZE(n));
	ACL_NUM(acl) = n;
	memcpy(ACL_DAT(acl), items, n * sizeof(AclItem));
	return raft_row_replace(catalog, row, acl_column(catalog), PointerGetDatum(acl));
}

/* Appends one step of a RAFT_CATALOG_KEPT_ITEMS record. */
static void
send_step(StringInfo out, int n_added, int first_kept, int n_kept)
{
	pq_sendint32(out, n_added);
	pq_sendint32(out, first_kept);
	pq_sendint32(out, n_kept);
}

HeapTuple
raft_acl_omit_kept(const RaftChange *change, StringInfo kept)
{
	const Acl  *old = change->old_acl;
	const Acl  *new = acl_of(change->catalog, change->row);
	AclItem    *added = palloc(ACL_NUM(new) * sizeof(AclItem));
	int			n_added = 0;
	int			n_covered = 0;	/* how many of those the steps have taken so far */
	HTAB	   *items = raft_hash_create("raft_pg ACL", ACL_NUM(old) + 1, sizeof(AclItem),
										 sizeof(OldItem), CurrentMemoryContext);

	for (int i = 0; i < ACL_NUM(old); i++)
		((OldItem *) hash_search(items, &ACL_DAT(old)[i], HASH_ENTER, NULL))->position = i;
	pq_sendint32(kept, acl_checksum(old));
	for (int i = 0, n; i < ACL_NUM(new); i += n)
	{
		const OldItem *first = hash_search(items, &ACL_DAT(new)[i], HASH_FIND, NULL);

		n = 1;
		if (first == NULL)
		{
			added[n_added++] = ACL_DAT(new)[i];
			continue;
		}
		while (i + n < ACL_NUM(new) && first->position + n < ACL_NUM(old) &&
			   memcmp(&ACL_DAT(new)[i + n], &ACL_DAT(old)[first->position + n], sizeof(AclItem)) == 0)
			n++;
		send_step(kept, n_added - n_covered, first->position, n);
		n_covered = n_added;
	}
	send_step(kept, n_added - n_covered, 0, 0);
	return with_acl(change->catalog, change->row, added, n_added);
}

/* Appends n items of an ACL to "items", beginning with the one at position "first". */
static void
append_items(StringInfo items, const Acl *acl, uint32 first, uint32 n)
{
	if (acl == NULL || (uint64) first + n > (uint64) ACL_NUM(acl))
		raft_report_corrupted("privileges that do not exist");
	appendBinaryStringInfo(items, (const char *) (ACL_DAT(acl) + first), n * sizeof(AclItem));
}

void
raft_acl_restore_kept(RaftRow *row, StringInfo in)
{
	MemoryContext outer = CurrentMemoryContext;
	MemoryContext context = raft_context_enter("raft_pg ACL");
	const Acl  *old = stored_acl(row->catalog, row->tuple, NULL);
	const Acl  *added = acl_of(row->catalog, row->tuple);
	StringInfo	items = makeStringInfo();
	uint32		n_taken = 0;
	uint32		n_kept;
	HeapTuple	whole;

	if (old == NULL || acl_checksum(old) != raft_receive_uint32(in))
		raft_catalog_report_difference(row->catalog->name,
									   psprintf("A row whose key begins with %u is missing, or has other privileges.",
												*(Oid *) GETSTRUCT(row->tuple)));
	do
	{
		uint32		n_added = raft_receive_uint32(in);
		uint32		first = raft_receive_uint32(in);

		n_kept = raft_receive_uint32(in);
		append_items(items, added, n_taken, n_added);
		append_items(items, old, first, n_kept);
		n_taken += n_added;
	} while (n_kept > 0);
	whole = with_acl(row->catalog, row->tuple, (const AclItem *) items->data, items->len / sizeof(AclItem));
	MemoryContextSwitchTo(outer);
	row->tuple = heap_copytuple(whole);
	raft_context_leave(context);
}

/* --- pg_shdepend --- */

/*
 * Returns true if rows of pg_shdepend with this deptype are told apart by their roles.  An object
 * has only one owner and one tablespace, so we need not name these.
 */
static bool
is_found_by_role(char type)
{
	return type != SHARED_DEPENDENCY_OWNER && type != SHARED_DEPENDENCY_TABLESPACE;
}

/* Returns what identifies a row among an object's rows of pg_shdepend. */
static uint64
deletion_key(char type, Oid role)
{
	return (uint64) type << 32 | (is_found_by_role(type) ? role : InvalidOid);
}

void
raft_privileges_look_back(RaftChange *change, Snapshot before)
{
	Form_pg_shdepend row = RAFT_FORM(pg_shdepend, change->row);
	const Acl  *acl = change->is_new ? acl_of(change->catalog, change->row) : NULL;

	if (acl != NULL)
	{
		change->old_acl = stored_acl(change->catalog, change->row, before);
		if (change->old_acl == NULL || ACL_NUM(acl) > ACL_NUM(change->old_acl))
			raft_acl_check_size(change->catalog->oid, change->row, acl_column(change->catalog));
	}
	else if (!change->is_new && change->catalog->oid == SharedDependRelationId &&
			 is_found_by_role(row->deptype) &&
			 !SearchSysCacheExists1(AUTHOID, ObjectIdGetDatum(row->refobjid)))
		change->role_key = raft_role_key(row->refobjid, before);
}

/* Returns the object or column that depends on a role according to a changed row of pg_shdepend. */
static ObjectAddress
dependent_of(const RaftChange *change)
{
	Form_pg_shdepend row = RAFT_FORM(pg_shdepend, change->row);

	return (ObjectAddress) {row->classid, row->objid, row->objsubid};
}

/* Comparator for list_sort(): brings together the changed rows of pg_shdepend for each object. */
static int
compare_dependents(const ListCell *a, const ListCell *b)
{
	ObjectAddress left = dependent_of(lfirst(a));
	ObjectAddress right = dependent_of(lfirst(b));

	return memcmp(&left, &right, sizeof(ObjectAddress));
}

List *
raft_shdepend_deletions(const RaftChanges *changes)
{
	List	   *rows = NIL;
	List	   *objects = NIL;

	foreach_ptr(RaftChange, change, changes->rows)
	{
		if (!change->is_new && change->catalog->oid == SharedDependRelationId)
			rows = lappend(rows, change);
	}
	list_sort(rows, compare_dependents);
	for (int i = 0; i < list_length(rows); i++)
	{
		if (i == 0 || compare_dependents(list_nth_cell(rows, i - 1), list_nth_cell(rows, i)) != 0)
			objects = lappend(objects, NIL);
		llast(objects) = lappend(llast(objects), list_nth(rows, i));
	}
	return objects;
}

void
raft_shdepend_send_deletions(StringInfo out, const List *deletions)
{
	MemoryContext context = raft_context_enter("raft_pg shared dependencies");
	ObjectAddress object = dependent_of(linitial(deletions));

	if (raft_catalog_shared_dependencies(&object) == NIL)
		deletions = NIL;		/* none is left, as after DROP */
	pq_sendint32(out, object.classId);
	pq_sendint32(out, object.objectId);
	pq_sendint32(out, object.objectSubId);
	pq_sendint32(out, list_length(deletions));
	foreach_ptr(const RaftChange, change, deletions)
	{
		Form_pg_shdepend row = RAFT_FORM(pg_shdepend, change->row);

		pq_sendint8(out, row->deptype);
		raft_send_string(out, !is_found_by_role(row->deptype) ? "" :
						 change->role_key != NULL ? change->role_key : raft_role_key(row->refobjid, NULL));
	}
	raft_context_leave(context);
}

/* Reads the types and roles of n deleted rows, and returns a hash table of Deletion. */
static HTAB *
receive_deletions(StringInfo in, uint32 n)
{
	HTAB	   *deletions = raft_hash_create("raft_pg deletions", 16, sizeof(uint64), sizeof(Deletion),
											 CurrentMemoryContext);

	for (uint32 i = 0; i < n; i++)
	{
		char		type = (char) pq_getmsgbyte(in);
		const char *role = pq_getmsgrawstring(in);
		uint64		key = deletion_key(type, role[0] == '\0' ? InvalidOid : raft_role_by_key(role, NULL));
		bool		found;
		Deletion   *deletion = hash_search(deletions, &key, HASH_ENTER, &found);

		deletion->n = found ? deletion->n + 1 : 1;
	}
	return deletions;
}

/* Like shdepDropDependency(), we scan all rows of the object: no index has both it and the role. */
void
raft_shdepend_apply_deletions(StringInfo in)
{
	MemoryContext context = raft_context_enter("raft_pg shared dependencies");
	Relation	catalog = table_open(SharedDependRelationId, RowExclusiveLock);
	ObjectAddress object;
	uint32		n_wanted;
	uint32		n_deleted = 0;
	HTAB	   *deletions;
	uint64		tablespace_key = deletion_key(SHARED_DEPENDENCY_TABLESPACE, InvalidOid);
	Deletion   *on_tablespace;

	object.classId = raft_receive_uint32(in);
	object.objectId = raft_receive_uint32(in);
	object.objectSubId = (int32) raft_receive_uint32(in);
	n_wanted = raft_is_format_0() ? 0 : raft_receive_uint32(in);
	deletions = receive_deletions(in, n_wanted);
	foreach_tuple(tuple, raft_catalog_shared_dependencies(&object))
	{
		uint64		key = deletion_key(RAFT_FORM(pg_shdepend, tuple)->deptype,
									   RAFT_FORM(pg_shdepend, tuple)->refobjid);
		Deletion   *deletion = hash_search(deletions, &key, HASH_FIND, NULL);

		if (n_wanted > 0 && (deletion == NULL || deletion->n-- <= 0))
			continue;
		CatalogTupleDelete(catalog, &tuple->t_self);
		n_deleted++;
	}

	/* A node that uses its default tablespace instead of the leader's has no row for that. */
	on_tablespace = hash_search(deletions, &tablespace_key, HASH_FIND, NULL);
	if (n_deleted + (on_tablespace != NULL ? Max(on_tablespace->n, 0) : 0) < n_wanted)
		raft_catalog_report_difference("pg_shdepend",
									   psprintf("A row for the object with OID %u is missing.", object.objectId));
	table_close(catalog, NoLock);
	raft_context_leave(context);
}
