/*-------------------------------------------------------------------------
 *
 * table.h
 *	  The extension's own tables, as this version of the library knows them.
 *
 * We read and write them directly rather than by SQL, because a trigger or rule that a user has
 * added to them must not run with a superuser's privileges.  protection.c prevents users from altering
 * or locking them.  Rows must be written by the functions here, because write_permission.c fails a
 * transaction that has written any others.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TABLE_H
#define RAFT_TABLE_H

#include "raft_pg.h"

#include "access/htup.h"
#include "access/skey.h"
#include "nodes/pg_list.h"
#include "storage/lockdefs.h"
#include "utils/relcache.h"
#include "utils/snapshot.h"

/* The version of this library, as pg_stat_raft_cluster shows it. */
extern const char *const raft_library_version;

/*
 * The SQL versions (pg_extension.extversion) with which this library works, oldest first, and the
 * position of the last one.
 */
extern const char *const raft_sql_versions[];
extern const int raft_newest_sql_version;

/*
 * Returns the position in raft_sql_versions of the version that the current database has.  Raises
 * ERROR 55000 if it is not listed.
 */
extern int	raft_sql_version(void);

typedef enum RaftColumnKind
{
	RAFT_NOT_NULL,
	RAFT_NULLABLE,
	RAFT_ADDED					/* nullable, and added by ALTER EXTENSION UPDATE; until then it
								 * reads as null, and values for it are ignored */
} RaftColumnKind;

typedef struct RaftColumn
{
	const char *name;
	Oid			type;
	RaftColumnKind kind;
} RaftColumn;

/* Who may DELETE rows from one of our tables by SQL.  No user may make any other change. */
typedef enum RaftDeleter
{
	RAFT_DELETE_NOBODY,
	RAFT_DELETE_SUPERUSER,
	RAFT_DELETE_ANYBODY			/* any role that has the privilege */
} RaftDeleter;

/* The definition that this library expects one of its tables to have. */
typedef struct RaftTable
{
	const char *name;			/* the table's name in schema raft */
	RaftDeleter deleter;
	int			n_columns;
	const RaftColumn *columns;
	int			since;			/* position in raft_sql_versions of the version that creates it;
								 * only a database with that version or a later one may open it */
} RaftTable;

extern const RaftTable raft_node_table;
extern const RaftTable raft_applied_table;
extern const RaftTable raft_committed_xids_table;
extern const RaftTable raft_configuration_table;
extern const RaftTable raft_databases_table;
extern const RaftTable raft_defined_table;
extern const RaftTable raft_cross_group_table;
extern const RaftTable raft_failures_table;
extern const RaftTable raft_failover_slots_table;
extern const RaftTable raft_in_doubt_table;
extern const RaftTable raft_indexes_table;
extern const RaftTable raft_installed_table;
extern const RaftTable raft_leaders_table;
extern const RaftTable raft_maintenance_table;
extern const RaftTable raft_deferred_unlinks_table;
extern const RaftTable raft_registered_table;
extern const RaftTable raft_origins_table;
extern const RaftTable raft_peers_table;
extern const RaftTable raft_requests_table;
extern const RaftTable raft_confirmations_table;
extern const RaftTable raft_roles_table;
extern const RaftTable raft_settings_table;
extern const RaftTable raft_skips_table;

/* Maximum number of columns of these tables. */
#define RAFT_TABLE_MAX_COLUMNS	15

/*
 * True while it is this session's turn in the commit order.  All later commits would share its wait for a lock, so
 * it may then open only raft.in_doubt (see check_prior_lock()), and those of our tables on which it has a
 * RowExclusiveLock, which also keeps REINDEX out.
 */
extern bool raft_tables_need_prior_lock;

/* Looks up one of our tables by name, locks it, and returns its OID. */
extern Oid	raft_table_lock(const RaftTable *table, LOCKMODE mode);

/*
 * Opens and locks one of our tables.  Raises ERROR 55000 if its columns are not those that the
 * library knows.  For reading (AccessShareLock), it may have more columns, from a later version of
 * the extension.  For any stronger lock mode, such columns and unsupported indexes
 * raise the error too.
 */
extern Relation raft_table_open(const RaftTable *table, LOCKMODE mode);

/*
 * Raises an ERROR if a table of this database's SQL version is missing, or (55000) if its columns or
 * indexes or that version are not as this library expects.  Takes only AccessShareLock on the tables.
 */
extern void raft_tables_check(void);

/* Returns the OIDs of those of our tables that this database has, without locking them. */
extern List *raft_table_oids(void);

/* Returns true from SQL version 1.1 on.  Unlike raft_sql_version(), this is cheap enough for each row. */
extern bool raft_has_version_1_1(void);

/* Returns the definition of the table with this OID, or NULL if it is not one of our tables. */
extern const RaftTable *raft_table_find(Oid relation);

/*
 * Returns true for one of our tables whose rows travel in the write set of the session that writes
 * them.  It has no capture triggers: writeset/uncaptured_writes.c finds the rows at the commit.
 * raft.snapshot_contents() must list the table, too.
 */
extern bool raft_table_is_replicated(Oid relation);

/* Like heap_deform_tuple(), but extracts exactly the columns that this library knows. */
extern void raft_table_deform(const RaftTable *table, Relation relation, HeapTuple tuple,
							  Datum *values, bool *nulls);

/*
 * raft_table_search() returns a copy of the first row that has this value in a bigint
 * column, numbered from 0, or NULL.  raft_table_contains() only says whether there is one.  Both
 * scan the table, and see what other transactions have just committed.
 */
extern HeapTuple raft_table_search(const RaftTable *table, Relation relation, int column,
								   int64 value);
extern bool raft_table_contains(const RaftTable *table, int column, int64 value);

/*
 * Returns GetLatestSnapshot().  While a session reads the database as of a historic snapshot, that
 * function must not be called, and we return the transaction's snapshot instead.
 */
extern Snapshot raft_latest_snapshot(void);

/* For a table with at most one row: returns a palloc'd copy of it as the snapshot sees it, or NULL. */
extern HeapTuple raft_only_row(Relation relation, Snapshot snapshot);

/*
 * Returns a copy of the row with the highest primary key among those that match the scan keys, or NULL.
 * The snapshot must be a registered or active MVCC snapshot.  Use this for rows that are updated often:
 * it reads only those of their old versions that are on later pages.
 */
extern HeapTuple raft_table_last_row(Relation relation, ScanKey keys, int n_keys, Snapshot snapshot);

/* Returns true if the table, which must have a primary key, has a committed row now. */
extern bool raft_table_has_rows(const RaftTable *table);

/*
 * Returns a copy of the row version at a remembered TID, or NULL if the snapshot sees none there.  The
 * TID may be invalid or outdated, so the result can be any row of the table.
 */
extern HeapTuple raft_table_fetch(Relation relation, ItemPointerData tid, Snapshot snapshot);

/* Returns a copy of the row with this primary key, as SnapshotSelf sees it, or NULL. */
extern HeapTuple raft_table_lookup(Relation relation, ScanKey keys, int n_keys);

/*
 * For a table with at most one row and no null values.  raft_table_read_row() reads that row into
 * "values" by the transaction's snapshot, and returns false if there is none.
 * raft_table_replace_row() updates the row, or inserts it if the table is empty.
 */
extern bool raft_table_read_row(const RaftTable *table, Datum *values);
extern void raft_table_replace_row(const RaftTable *table, Datum *values);

/* Inserts a row and its index entries, without firing triggers. */
extern void raft_table_insert(Relation relation, Datum *values, bool *nulls);

/* Replaces the row at TID "old", and returns the TID of the new version. */
extern ItemPointerData raft_table_update(Relation relation, ItemPointerData old,
										 Datum *values, bool *nulls);

/* Deletes the row at this TID. */
extern void raft_table_delete(Relation relation, ItemPointer tid);

/* Returns true if the block is within the file of a relation, which the caller must have locked. */
extern bool raft_has_block(Relation relation, BlockNumber block);

/* Returns a copy of an object's catalog row as the current command has left it, or NULL. */
extern HeapTuple raft_altered_tuple(Oid class_id, Oid object_id);

#endif							/* RAFT_TABLE_H */
