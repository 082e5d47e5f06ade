/*-------------------------------------------------------------------------
 *
 * locks.c
 *	  Describes the heavyweight locks of a transaction, so that a later leader can take them.
 *
 * A RAFT_SEGMENT_LOCKS is a series of records, each of which begins with a RecordKind.  A lock
 * continues with whether it belongs to the database (1 byte), its mode (1), and fields 2 to 4 of
 * its LOCKTAG (4, 4, 2).  A table continues with its OID (4) and the number of updates (8).
 *
 *-------------------------------------------------------------------------
 */
#include "twophase/internal.h"

#include "catalog/catalog.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_sequence.h"
#include "libpq/pqformat.h"
#include "replication/order/commit_locks.h"
#include "replication/writeset/large_objects.h"
#include "server/tables/role_keys.h"
#include "server/tables/table.h"
#include "util/pg_private.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

/* We do not send a LockTagType, whose values differ between versions of PostgreSQL. */
typedef enum RecordKind
{
	RECORD_NONE = 0,
	RECORD_RELATION = 'r',
	RECORD_OBJECT = 'o',
	RECORD_ADVISORY = 'a',
	RECORD_ROLE = 'u',			/* followed by the role's key, since its OID is local */
	RECORD_TABLE = 't'			/* not a lock, but a RaftWrittenTable */
} RecordKind;

/* --- lists of locks --- */

List *
raft_held_locks_add(List *locks, const LOCKTAG *tag, LOCKMODE mode)
{
	RaftHeldLock *lock = palloc(sizeof(RaftHeldLock));

	*lock = (RaftHeldLock) {*tag, mode};
	return lappend(locks, lock);
}

static List *
add_modes(List *locks, const LOCKTAG *tag, LOCKMASK modes)
{
	for (; modes != 0; modes &= modes - 1)
		locks = raft_held_locks_add(locks, tag, pg_rightmost_one_pos32(modes));
	return locks;
}

List *
raft_held_locks(void)
{
	return raft_visit_own_locks(add_modes, NULL, false);
}

void
raft_held_locks_acquire(const List *locks, bool for_session)
{
	foreach_ptr(const RaftHeldLock, lock, locks)
		(void) LockAcquire(&lock->tag, lock->mode, for_session, false);
}

/*
 * Returns true for a commit lock, for that of lock_for_others() in writeset/sequences.c, and for the
 * markers of commit/recent_locks.c.
 */
static bool
orders_commits(const LOCKTAG *tag)
{
	return tag->locktag_type == LOCKTAG_RELATION ? tag->locktag_field2 <= RAFT_SEQUENCES_LOCK :
		tag->locktag_type == LOCKTAG_OBJECT && tag->locktag_field2 == SequenceRelationId;
}

void
raft_held_locks_release_ordering(const List *locks)
{
	foreach_ptr(const RaftHeldLock, lock, locks)
	{
		if (orders_commits(&lock->tag) && raft_lock_is_held(&lock->tag, lock->mode))
			(void) LockRelease(&lock->tag, lock->mode, false);
	}
}

/*
 * PostgreSQL's DDL unlocks most catalogs as soon as it has written them, but the applier does not.  VACUUM
 * FULL would queue for these locks, and every session that could decide the transaction would queue behind
 * the VACUUM FULL.
 */
void
raft_held_locks_release_catalogs(void)
{
	foreach_ptr(const RaftHeldLock, lock, raft_held_locks())
	{
		while (lock->tag.locktag_type == LOCKTAG_RELATION &&
			   IsCatalogRelationOid(lock->tag.locktag_field2) &&
			   raft_lock_is_held(&lock->tag, lock->mode) &&
			   LockRelease(&lock->tag, lock->mode, false))
			continue;
	}
}

/* --- encoding --- */

/*
 * Returns true if this advisory lock belongs to the transaction, and false if it belongs to the session.
 * If both hold it, in whichever modes, raises the error that AtPrepare_Locks() would raise too late.
 */
static bool
belongs_to_transaction(const LOCKTAG *tag)
{
	bool		of_session;
	bool		of_transaction;

	raft_lock_owners(tag, &of_session, &of_transaction);
	if (of_session && of_transaction)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot PREPARE while holding both session-level and transaction-level locks on the same object")));
	return of_transaction;
}

/* Raises an ERROR for a lock on a catalog, or on a table of ours, that would stop the applier. */
static void
check_relation_lock(Oid relation, LOCKMODE mode)
{
	/* A group's first change of roles locks raft.node against writers, but not readers. */
	if (mode >= ShareLock && mode < AccessExclusiveLock &&
		raft_table_find(relation) == &raft_node_table)
		return;
	if (mode >= ShareLock && (IsCatalogRelationOid(relation) || raft_table_find(relation) != NULL))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot PREPARE a transaction that has locked system table \"%s\"",
						get_rel_name(relation))));
}

/*
 * Returns the kind of record for a lock, or RECORD_NONE if it is not sent.  Of the objects that
 * databases share, only roles can be identified on another server.
 */
static RecordKind
kind_of(const RaftHeldLock *lock)
{
	const LOCKTAG *tag = &lock->tag;

	if (orders_commits(tag))
		return RECORD_NONE;
	switch (tag->locktag_type)
	{
		case LOCKTAG_RELATION:
			check_relation_lock(tag->locktag_field2, lock->mode);
			return RECORD_RELATION;
		case LOCKTAG_ADVISORY:
			return belongs_to_transaction(tag) ? RECORD_ADVISORY : RECORD_NONE;
		case LOCKTAG_OBJECT:
			if (tag->locktag_field2 == AuthIdRelationId)
				return OidIsValid(tag->locktag_field3) ? RECORD_ROLE : RECORD_OBJECT;
			return OidIsValid(tag->locktag_field1) ? RECORD_OBJECT : RECORD_NONE;
		default:
			return RECORD_NONE;
	}
}

void
raft_held_locks_encode(StringInfo out, const List *locks)
{
	int			begin = raft_segment_begin(out, RAFT_SEGMENT_LOCKS);

	foreach_ptr(const RaftHeldLock, lock, locks)
	{
		RecordKind	kind = kind_of(lock);

		if (kind == RECORD_NONE)
			continue;
		pq_sendint8(out, kind);
		pq_sendint8(out, OidIsValid(lock->tag.locktag_field1));
		pq_sendint8(out, lock->mode);
		pq_sendint32(out, lock->tag.locktag_field2);
		pq_sendint32(out, lock->tag.locktag_field3);
		pq_sendint16(out, lock->tag.locktag_field4);
		if (kind != RECORD_ROLE)
			continue;
		appendStringInfoString(out, raft_role_key(lock->tag.locktag_field3, NULL));
		pq_sendint8(out, '\0');
	}
	foreach_oid(table, raft_written_relations())
	{
		if (IsCatalogRelationOid(table) && !raft_holds_large_objects(table))
			continue;
		pq_sendint8(out, RECORD_TABLE);
		pq_sendint32(out, table);
		pq_sendint64(out, raft_count_updates(raft_write_counts(table)));
	}
	raft_segment_end(out, begin);
}

/* --- decoding --- */

/* Reads the rest of a lock's record, and appends the lock, unless its role does not exist yet. */
static List *
decode_lock(List *locks, RecordKind kind, StringInfo in)
{
	Oid			database = pq_getmsgbyte(in) != 0 ? MyDatabaseId : InvalidOid;
	LOCKMODE	mode = pq_getmsgbyte(in);
	uint32		field2 = pq_getmsgint(in, sizeof(uint32));
	uint32		field3 = pq_getmsgint(in, sizeof(uint32));
	uint16		field4 = pq_getmsgint(in, sizeof(uint16));
	LOCKTAG		tag;

	if (kind == RECORD_ROLE && !OidIsValid(field3 = raft_role_by_key(pq_getmsgrawstring(in), NULL)))
		return locks;
	if (kind == RECORD_RELATION)
		SET_LOCKTAG_RELATION(tag, database, field2);
	else if (kind == RECORD_ADVISORY)
		SET_LOCKTAG_ADVISORY(tag, database, field2, field3, field4);
	else
		SET_LOCKTAG_OBJECT(tag, database, field2, field3, field4);
	return raft_held_locks_add(locks, &tag, mode);
}

List *
raft_held_locks_decode(const RaftInDoubt *transaction, List **tables)
{
	bytea	   *bytes = DatumGetByteaPP(transaction->locks);
	StringInfo	in = makeStringInfo();
	List	   *locks = NIL;

	appendBinaryStringInfo(in, VARDATA_ANY(bytes), VARSIZE_ANY_EXHDR(bytes));
	*tables = NIL;
	while (in->cursor < in->len)
	{
		RecordKind	kind = pq_getmsgbyte(in);
		RaftWrittenTable *table;

		if (kind != RECORD_TABLE)
		{
			locks = decode_lock(locks, kind, in);
			continue;
		}
		table = palloc(sizeof(RaftWrittenTable));
		table->oid = pq_getmsgint(in, sizeof(Oid));
		table->n_updates = pq_getmsgint64(in);
		*tables = lappend(*tables, table);
	}
	return locks;
}
