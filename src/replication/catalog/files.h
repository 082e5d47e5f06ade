/*-------------------------------------------------------------------------
 *
 * files.h
 *	  Decides, at commit on the leader, which file each changed relation gets on other nodes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_FILES_H
#define RAFT_CATALOG_FILES_H

#include "replication/catalog/changes.h"

/*
 * Describes a relation whose row of pg_class the committing transaction has changed, even if only
 * in local columns such as relfilenode.  Says which file (storage) the relation gets on other
 * nodes: its old file, that of another relation, or a new, empty one.
 */
typedef struct RaftFileChange
{
	Oid			oid;
	RaftChange *old;			/* the relation's old row of pg_class; NULL if the transaction has
								 * created the relation */
	RaftChange *new;			/* the relation's new row of pg_class; NULL if the transaction has
								 * dropped the relation */
	Oid			file;			/* the relation's current relfilenode on this node; 0 if it was
								 * dropped */
	Oid			file_source;	/* OID of the relation whose old file this relation gets on other
								 * nodes: its own OID if it keeps its file, InvalidOid if it gets a
								 * new, empty file */
	Oid			table;			/* for a TOAST table, the table to which it belongs, if that
								 * table's row of pg_class has changed, too */
	bool		is_taken;		/* true if another relation gets this relation's old file on other
								 * nodes */
	bool		is_resent;		/* true if all rows of the table are sent although its new file is
								 * a copy of the old one, for example because the transaction has
								 * both written and CLUSTERed it */
	bool		is_rebuilt;		/* true for a rebuilt index that other nodes must rebuild before
								 * they use it again */
	bool		is_reindexed;	/* true for a rebuilt index that other nodes rebuild in the
								 * background, and use until then */
} RaftFileChange;

/* --- while statements run --- */

/*
 * Tells files.c whether the innermost running statement is VACUUM, ANALYZE, CLUSTER, REPACK or
 * REINDEX.  These statements do not change the rows of a relation when they give it a new file.
 * Returns the previous setting, which the caller must restore after the statement.
 */
extern bool raft_files_set_maintenance(bool is_running);

/*
 * Checks whether the relation's rows have just been copied unchanged to a new file, as by VACUUM
 * FULL or SET TABLESPACE, and if so records that for raft_files_decide().  Other nodes can then
 * keep their file.  Call this from the object access hook, at OAT_POST_ALTER of a relation.
 */
extern void raft_files_note_altered(Oid relation);

/* --- at the commit --- */

/*
 * Decides which file each changed relation gets on other nodes: its old file, that of another
 * relation, or a new, empty one.  Takes the changed rows (RaftChange) of pg_class, and sets
 * changes->relations.  Overwrites relfilenode in each new row with the value to send: the OID of the
 * relation whose old file is to be used, or InvalidOid for an empty file.
 *
 * Refuses the changes (raft_changes_refuse()) if a user's relation has been put into schema "raft",
 * or if one of raft_pg's own tables has been rewritten other than by an unchanged copy, such as
 * VACUUM FULL makes.
 */
extern void raft_files_decide(RaftChanges *changes, List *classes);

/*
 * Creates the capture triggers (which add written rows to the write set) of tables that have
 * become replicated, such as new tables, and drops those of tables that no longer are.
 * "relations" is the result of raft_files_decide().  Returns true if any trigger was created or
 * dropped.
 */
extern bool raft_files_update_triggers(List *relations);

/*
 * Returns those of the changed pg_class rows in "classes" (RaftChange) that must be sent.
 * "changes" must already contain the result of raft_files_decide(), and the changes of all other
 * catalogs.
 */
extern List *raft_files_rows_to_send(const RaftChanges *changes, List *classes);

/*
 * Returns true if other nodes need all rows of a replicated table or materialized view, or the
 * position of a logged sequence, because the relation gets an empty file there.  A table whose
 * file comes from a TRUNCATE that the write set has recorded does not count.  "relations" is the
 * result of raft_files_decide().
 *
 * If "sends" is false, this is only a test.  If it is true, the function also arranges for the
 * commit to send these contents, and raises ERROR 0A000 if they cannot be replicated; and where a
 * table has taken over another table's file, it attributes the rows written to that file to the
 * new owner.
 */
extern bool raft_files_need_contents(List *relations, bool sends);

/*
 * Returns the data of the transaction's RAFT_SEGMENT_OLD_TABLES, which may be empty.  Call this after
 * raft_files_need_contents(), with the same "relations".
 */
extern StringInfo raft_files_old_tables(List *relations);

#endif							/* RAFT_CATALOG_FILES_H */
