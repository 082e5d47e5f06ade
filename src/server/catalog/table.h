/*-------------------------------------------------------------------------
 *
 * table.h
 *	  The extension's own tables, as this version of the library knows them.
 *
 * We read and write them directly rather than by SQL, because a trigger or rule that a user
 * has added to them must not run with a superuser's privileges.  The guard prevents users from
 * changing or locking them.  So does a trigger (raft.refuse_change), which also sees TRUNCATE,
 * and works even if the library is not preloaded.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TABLE_H
#define RAFT_TABLE_H

#include "raft_pg.h"

#include "access/htup.h"
#include "access/skey.h"
#include "storage/lockdefs.h"
#include "utils/relcache.h"
#include "utils/snapshot.h"

typedef struct RaftColumn
{
	const char *name;
	Oid			type;
	bool		nullable;
} RaftColumn;

/* Who may DELETE rows.  No user may make any other change. */
typedef enum RaftDeleter
{
	RAFT_DELETE_NOBODY,
	RAFT_DELETE_SUPERUSER,
	RAFT_DELETE_ANYBODY			/* any role that has the privilege */
} RaftDeleter;

typedef struct RaftTable
{
	const char *name;			/* in schema raft */
	RaftDeleter deleter;		/* same as in the triggers of the extension's script */
	int			n_columns;
	const RaftColumn *columns;
} RaftTable;

extern const RaftTable raft_node_table;
extern const RaftTable raft_applied_table;
extern const RaftTable raft_configuration_table;
extern const RaftTable raft_defined_table;
extern const RaftTable raft_failures_table;
extern const RaftTable raft_indexes_table;
extern const RaftTable raft_installed_table;
extern const RaftTable raft_kept_files_table;
extern const RaftTable raft_named_table;
extern const RaftTable raft_peers_table;
extern const RaftTable raft_requests_table;
extern const RaftTable raft_resets_table;
extern const RaftTable raft_roles_table;
extern const RaftTable raft_skips_table;

/* Maximum number of columns of these tables. */
#define RAFT_TABLE_MAX_COLUMNS	14

/*
 * Raises ERROR 55000 if the table's columns are not those that the library knows.  For
 * reading (AccessShareLock), there may be more columns, of a later version of the extension.
 */
extern Relation raft_table_open(const RaftTable *table, LOCKMODE mode);

/*
 * Raises ERROR 55000 unless all tables are exactly as the library knows them.  Waits only for
 * locks that keep out readers.
 */
extern void raft_tables_check(void);

/* Returns the table with this OID, NULL if it is not one of them. */
extern const RaftTable *raft_table_find(Oid relation);

/* Raises ERROR 42501 for a change that raft_pg has not made itself. */
pg_noreturn extern void raft_table_refuse_change(const char *name);

/* Gets the known columns of a tuple. */
extern void raft_table_deform(const RaftTable *table, Relation relation, HeapTuple tuple,
							  Datum *values, bool *nulls);

/*
 * Returns a copy of the first row with this value in a column of integers, NULL if there is
 * none.  Sees what others have just committed.
 */
extern HeapTuple raft_table_search(const RaftTable *table, Relation relation, int column,
								   int64 value);
extern bool raft_table_contains(const RaftTable *table, int column, int64 value);

/* GetLatestSnapshot(), which must not be called while a session reads the database as it was. */
extern Snapshot raft_latest_snapshot(void);

/* The first row that the snapshot sees; the caller frees the copy.  NULL if there is none. */
extern HeapTuple raft_first_row(Relation relation, Snapshot snapshot);

/* Likewise the row with this primary key, by SnapshotSelf. */
extern HeapTuple raft_table_lookup(Relation relation, ScanKey keys, int n_keys);

/* Copies the only row, which has no nulls, by the transaction's snapshot; false if none. */
extern bool raft_table_read_row(const RaftTable *table, Datum *values);
extern void raft_table_replace_row(const RaftTable *table, Datum *values);

extern void raft_table_insert(Relation relation, Datum *values, bool *nulls);

/* Replaces the old tuple, and returns the TID of the new one. */
extern ItemPointerData raft_table_update(Relation relation, ItemPointerData old,
										 Datum *values, bool *nulls);

/* Is this block within the file of a relation, ours or not, that the caller has locked? */
extern bool raft_has_block(Relation relation, BlockNumber block);

/* A copy of an object's catalog row as the current command has left it; NULL if there is none. */
extern HeapTuple raft_altered_tuple(Oid class_id, Oid object_id);

#endif							/* RAFT_TABLE_H */
