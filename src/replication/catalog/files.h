/*-------------------------------------------------------------------------
 *
 * files.h
 *	  What other nodes must do about the files that the current transaction has changed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_FILES_H
#define RAFT_CATALOG_FILES_H

#include "replication/catalog/changes.h"

/* A relation whose row of pg_class the transaction has changed, if only in local columns. */
typedef struct RaftFileChange
{
	Oid			oid;
	RaftChange *old;			/* NULL = it was created */
	RaftChange *new;			/* NULL = it was dropped */
	Oid			file;			/* this node's relfilenode now */
	Oid			holder;			/* whose file it gets on other nodes: see RaftRow */
	Oid			table;			/* of a TOAST table, if that has changed, too */
	bool		is_taken;		/* another relation has its old file */
	bool		is_resent;		/* it has the same rows as before, but other nodes need them again */
	bool		is_rebuilt;		/* an index that other nodes must build again, too */
} RaftFileChange;

/* --- while statements run --- */

/*
 * Says whether the innermost statement is VACUUM, CLUSTER or REINDEX, which change no rows when
 * they replace a file.  Returns what was said before.
 */
extern bool raft_files_set_maintenance(bool is_running);

/* Call this at OAT_POST_ALTER of a relation: notes if its rows have been copied to another file. */
extern void raft_files_note_altered(Oid relation);

/* --- at the commit --- */

/*
 * Takes the changes (RaftChange) of pg_class, and returns a RaftFileChange for each relation.  Sets
 * relfilenode in the new rows.  Raises ERROR 0A000 for a user's relation in the schema of raft_pg.
 */
extern List *raft_files_decide(List *classes);

/* Adds or drops capture triggers where a table has a new file.  Returns true if it has done so. */
extern bool raft_files_update_triggers(List *relations);

/* Returns those of the changes of pg_class that other nodes need, given all other changes. */
extern List *raft_files_rows_to_send(const RaftChanges *changes, List *classes);

/*
 * Returns true if other nodes need all rows of a table, or the position of a sequence, because of
 * its new file.  With "notes", adds these to the write set, and raises ERROR 0A000 if that cannot
 * be.
 */
extern bool raft_files_need_contents(List *relations, bool notes);

#endif							/* RAFT_CATALOG_FILES_H */
