/*-------------------------------------------------------------------------
 *
 * changes.h
 *	  Finds the net effect of the current transaction on the replicated catalogs.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_CHANGES_H
#define RAFT_CATALOG_CHANGES_H

#include "replication/catalog/catalogs.h"
#include "replication/writeset/row_versions.h"
#include "utils/array.h"

/*
 * A version of a catalog row that the transaction has deleted or inserted.  An update yields two
 * RaftChanges, one for the old version and one for the new.
 */
typedef struct RaftChange
{
	const RaftCatalog *catalog;
	HeapTuple	row;			/* a copy of the row, in which relfilenode and indisvalid may be
								 * overwritten with the values to send (see RaftRow) */
	bool		is_new;			/* true if this row version was inserted, false if deleted */
	bool		is_canceled;	/* true if this row version is not sent, because it is half of an
								 * update that has changed only local columns */
	bool		stays_in_default;	/* for a new row of pg_class: the relation was in the default
									 * tablespace, and still is */

	/* What privileges.c needs from the catalogs as they were before the change; otherwise NULL. */
	const ArrayType *old_acl;	/* for a new row with an ACL: that of its old version */
	const char *role_key;		/* for a deleted row of pg_shdepend: the key of its role, if the
								 * transaction has dropped that, too */
} RaftChange;

/* All that a transaction has changed in the replicated catalogs. */
typedef struct RaftChanges
{
	List	   *rows;			/* the catalog row versions to send (RaftChange), grouped by
								 * catalog, with pg_class first */
	List	   *relations;		/* a RaftFileChange (files.h) for each non-temporary relation whose
								 * row of pg_class was inserted, updated or deleted */
	RaftVersionCounts counts;	/* all tuples that were found, even if they are not sent */
	bool		is_final;		/* true if found at COMMIT, false if found earlier, to send a part
								 * of a running transaction ahead (steps.c) */
	bool		is_refused;		/* true if a step cannot be replicated; the rest is incomplete */
} RaftChanges;

/*
 * Notes that the changes cannot be replicated, and returns the level for the ereport() that says
 * why.  That is ERROR only for the final changes: until then, the transaction may undo the cause.
 */
static inline int
raft_changes_refuse(RaftChanges *changes)
{
	changes->is_refused = true;
	return changes->is_final ? ERROR : DEBUG1;
}

/* Returns the OIDs of the replicated catalogs that the current transaction has written. */
extern List *raft_changes_catalogs(void);

/*
 * Returns the net changes of the current transaction in the replicated catalogs, from the command
 * "since" on, allocated in the current memory context.  With "is_final", also creates the
 * triggers that capture the writes to new tables, and drops those of tables that are no longer
 * replicated.  With "will_prepare", the changes include updates that have no effect.
 *
 * Call this with an active snapshot.  If the changes cannot be replicated, for example because a
 * column of a permanent table depends on a temporary object, raises ERROR 0A000 if "is_final", and
 * otherwise sets is_refused in the result.
 */
extern RaftChanges *raft_changes_find(CommandId since, bool is_final, bool will_prepare);

#endif							/* RAFT_CATALOG_CHANGES_H */
