/*-------------------------------------------------------------------------
 *
 * internal.h
 *	  Declarations shared by the files of this folder.  README.md explains local prepared transactions and
 *	  fallback table locks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TWOPHASE_INTERNAL_H
#define RAFT_TWOPHASE_INTERNAL_H

#include "twophase/twophase.h"

#include "access/twophase.h"
#include "miscadmin.h"
#include "replication/apply/kinds.h"

/* This folder's part of a group's shared memory. */
struct RaftTwoPhase
{
	pg_atomic_uint32 has_local_prepared;	/* false if this node certainly has no local prepared
											 * transaction */
	pg_atomic_uint32 must_release;	/* must the applier roll them all back before its next batch? */
	pg_atomic_uint64 fallback_locked_at;	/* raft_now() when fallback table locks were last
											 * taken; 0 = never */

	/*
	 * A SERIALIZABLE transaction's MVCC snapshot must have a higher xmax than this full xid.
	 * Otherwise it may not see the commit of a SERIALIZABLE prepared transaction that had fallback
	 * table locks.
	 */
	pg_atomic_uint64 serializable_after;
};

/* For each backend of the server, the xid for which it needs room among max_prepared_transactions, or 0. */
extern pg_atomic_uint32 *raft_reserved_xids;

/* --- in_doubt.c --- */

/* The bits of raft.in_doubt.flags. */
#define RAFT_IN_DOUBT_DDL			0x01	/* it has changed definitions or roles */
#define RAFT_IN_DOUBT_FILES			0x02	/* it may have given relations new files */
#define RAFT_IN_DOUBT_SERIALIZABLE	0x04
#define RAFT_IN_DOUBT_FOR_UPDATE	0x08	/* it has executed SELECT FOR UPDATE */
#define RAFT_IN_DOUBT_UPSERT		0x10	/* ON CONFLICT may have locked a row without updating
											 * it */
#define RAFT_IN_DOUBT_MOVES			0x20	/* it may have moved a row to another partition */

/* One row of raft.in_doubt.  Its bytea values may be TOAST pointers. */
typedef struct RaftInDoubt
{
	const char *gid;
	int			part;
	TimestampTz prepared;
	const char *owner;			/* the key of a role */
	int			flags;
	int			padding;		/* number of padding entries that its commit needs: see
								 * raft_padding_length() */
	Datum		locks;
	Datum		changes;
	Datum		xid;			/* the data of its RAFT_SEGMENT_XID; 0 = none */

	/* These come from the tuple's header. */
	TransactionId local_prepared;	/* the running transaction that has deleted the row, if any */
	bool		is_original;	/* is that the client's own transaction, rather than one that the
								 * applier has made? */
} RaftInDoubt;

/* Inserts a row, and makes it visible to the next command. */
extern void raft_in_doubt_insert(const RaftInDoubt *row);

/*
 * raft_in_doubt_find() returns part 0 of the transaction with this gid, or NULL.  raft_in_doubt_list()
 * returns part 0 of each transaction.  Whatever the isolation level, both see all that has committed.
 */
extern RaftInDoubt *raft_in_doubt_find(const char *gid);
extern List *raft_in_doubt_list(void);

/*
 * Deletes a row and returns it, or returns NULL.  Its values can be read until the transaction
 * ends.  TOAST needs an active snapshot.
 */
extern RaftInDoubt *raft_in_doubt_take(const char *gid, int part);

/* Implements RaftInDoubtHooks.add_ids. */
extern void raft_in_doubt_add_ids(Snapshot snapshot, StringInfo ids);

/* Appends the RAFT_SEGMENT_XID of a stored transaction, if it has one. */
extern void raft_in_doubt_encode_xid(StringInfo out, const RaftInDoubt *row);

/* Returns true if another part follows this one. */
extern bool raft_in_doubt_continues(const RaftInDoubt *row);

/* Deletes all rows of a transaction.  Returns false if it has none. */
extern bool raft_in_doubt_delete(const char *gid);

/* --- entries.c --- */

/* What a decision, that is, a COMMIT PREPARED or ROLLBACK PREPARED, does. */
typedef enum RaftResolution
{
	RAFT_ROLLS_BACK,
	RAFT_COMMITS,
	RAFT_COMMITS_DDL
} RaftResolution;

/* These append a RAFT_SEGMENT_PREPARE for the current user, and a RAFT_SEGMENT_DECISION. */
extern void raft_twophase_encode_prepare(StringInfo out, const char *gid, int flags);
extern void raft_twophase_encode_decision(StringInfo out, const char *gid,
										  RaftResolution resolution);

/* Returns the gid that an entry commits or rolls back, or NULL for any other entry. */
extern const char *raft_twophase_decided_gid(const RaftEntry *entry);

/*
 * Applies the stored changes of a transaction, and deletes its rows.  Returns false if it has none.
 */
extern bool raft_twophase_apply_stored(RaftBatchRun *run, const char *gid);

/* Implements RaftTwoPhaseHooks.apply.  Raises ERROR 55R02 for a decision without a transaction. */
extern void raft_twophase_apply(RaftBatchRun *run, RaftSegments *rest, const RaftSegment *first);

/* Implements RaftTwoPhaseHooks.complete_entry. */
extern void raft_twophase_complete_entry(RaftGroup *group, RaftIndex index);

/* --- locks.c --- */

/* A heavyweight lock. */
typedef struct RaftHeldLock
{
	LOCKTAG		tag;
	LOCKMODE	mode;
} RaftHeldLock;

/* A table that a prepared transaction has written, and how often it has updated a row there. */
typedef struct RaftWrittenTable
{
	Oid			oid;
	int64		n_updates;
} RaftWrittenTable;

/* Appends a new RaftHeldLock to a list. */
extern List *raft_held_locks_add(List *locks, const LOCKTAG *tag, LOCKMODE mode);

/* Returns all locks of this process. */
extern List *raft_held_locks(void);

/* Acquires these locks, for the transaction or for the session. */
extern void raft_held_locks_acquire(const List *locks, bool for_session);

/*
 * Appends a RAFT_SEGMENT_LOCKS with those of "locks" that a later local prepared transaction needs, and
 * with the tables that the transaction has written.  Raises ERROR 0A000 if a lock forbids PREPARE.
 */
extern void raft_held_locks_encode(StringInfo out, const List *locks);

/* Returns the locks of a stored transaction, and sets *tables to its RaftWrittenTables. */
extern List *raft_held_locks_decode(const RaftInDoubt *transaction, List **tables);

/*
 * Releases those of "locks" whose only purpose is to order commits.  A local prepared transaction must not
 * inherit them.
 */
extern void raft_held_locks_release_ordering(const List *locks);

/* Releases the transaction's locks on system catalogs. */
extern void raft_held_locks_release_catalogs(void);

/* --- fallback_locks.c --- */

/* Returns the flags that say how the current transaction has locked rows. */
extern int	raft_fallback_locks_flags(void);

/*
 * Returns the fallback table locks, as RaftHeldLocks, for a transaction with these flags, locks and tables.  The
 * caller must hold those locks.  "is_applied" says that the current transaction has made its
 * changes.
 */
extern List *raft_fallback_locks_choose(int flags, const List *locks, const List *tables, bool is_applied);

/*
 * Returns the fallback table locks that stand for the keys which the current transaction has
 * inserted and deleted again.  Others wait for these keys here, but a net effect leaves them out.
 */
extern List *raft_fallback_locks_for_keys(void);

/* Like raft_fallback_locks_before_query(), for a utility statement. */
extern void raft_fallback_locks_before_statement(Node *statement);

/*
 * Raises ERROR 40001 if the transaction, which is about to end, has done something that a fallback table
 * lock should have blocked.
 */
extern void raft_fallback_locks_before_commit(void);

/* Call these around the commit of a SERIALIZABLE transaction that has fallback table locks. */
extern void raft_fallback_locks_before_serializable(void);
extern void raft_fallback_locks_after_serializable(RaftGroup *group);

/* Returns true if another process or a local prepared transaction has fallback table locks in this database. */
extern bool raft_fallback_locks_exist(Oid database);

/* --- local_prepared.c --- */

/*
 * Waits for the sessions that are making or committing a local prepared transaction, and blocks others from
 * doing so.
 */
extern void raft_local_prepared_lock(void);

/* Rolls back the local prepared transaction of a stored transaction, unless its session has yet to prepare it. */
extern void raft_local_prepared_release(const RaftInDoubt *row);

/*
 * If this process keeps locks in place of local prepared transactions, raises the write fence and releases
 * them.
 */
extern void raft_kept_locks_release(void);

/* --- lifecycle.c --- */

/*
 * Makes pg_upgrade fail if a stored transaction has catalog rows, whose OIDs would be wrong after the
 * upgrade.
 */
extern void raft_twophase_check_upgrade(const Node *statement);

/* --- listing.c --- */

/*
 * One of PostgreSQL's own prepared transactions on this server.  It may be the local prepared transaction
 * of one that the group has stored, or belong to this server alone.
 */
typedef struct RaftPreparedXact
{
	TransactionId xid;
	const char *gid;
	TimestampTz prepared;
	Oid			owner;
	Oid			database;
} RaftPreparedXact;

/*
 * raft_prepared_xacts() returns all prepared transactions of this server, in all databases.
 * raft_prepared_xact_find() returns the one with this gid, or NULL.
 */
extern List *raft_prepared_xacts(void);
extern const RaftPreparedXact *raft_prepared_xact_find(const char *gid);

/* Returns true if the database is replicated, and past the first stage of its adoption. */
extern bool raft_twophase_is_replicated(void);

/* --- prepare.c --- */

/* Returns the tag of the lock that serializes this server's operations on a gid. */
extern LOCKTAG raft_gid_lock_tag(const char *gid);

/*
 * Returns the tag that a session locks in RowExclusiveLock mode while PostgreSQL prepares a local prepared
 * transaction.
 */
extern LOCKTAG raft_preparing_lock_tag(void);

/*
 * Makes the group store the current transaction, which PostgreSQL then prepares as its local prepared
 * transaction.  After an ERROR, nothing is stored.  Does nothing for a transaction that is not replicated.
 * "gid" is NULL if C code prepares the transaction.
 */
extern void raft_twophase_prepare(const char *gid);

/* Cleans up after raft_twophase_prepare(), once the transaction is prepared or has aborted. */
extern void raft_twophase_prepare_end(const char *gid, bool is_prepared);

#endif							/* RAFT_TWOPHASE_INTERNAL_H */
