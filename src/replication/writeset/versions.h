/*-------------------------------------------------------------------------
 *
 * versions.h
 *	  Finds the row versions that the current transaction has written without a capture trigger.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_VERSIONS_H
#define RAFT_WRITESET_VERSIONS_H

#include "raft_pg.h"

#include "access/htup.h"
#include "utils/relcache.h"

/*
 * The process may be about to write.  A search need not read what others have put into the WAL
 * since its last record.  Only the cost of a search depends on these calls.
 */
extern void raft_versions_skip_others(void);

/*
 * Adds to the write set (touched.h) the versions in a heap that this command or a later one has
 * written or deleted.  PostgreSQL has counted them for relation "counted".  Locks the table.
 */
extern void raft_versions_find(Relation table, Oid counted, CommandId since);

/*
 * Calls the function for each version in a system catalog that the transaction leaves behind
 * (is_new), and for each older one that it has deleted or replaced.  The row lasts for that call.
 */
typedef void (*RaftVersionVisitor) (HeapTuple row, bool is_new, void *arg);

extern void raft_versions_visit(Relation catalog, RaftVersionVisitor visit, void *arg);

/* The transaction has ended. */
extern void raft_versions_forget(void);

#endif							/* RAFT_WRITESET_VERSIONS_H */
