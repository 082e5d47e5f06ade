/*-------------------------------------------------------------------------
 *
 * rows.h
 *	  The bytes of a catalog row, and how rows are compared.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_REPLICATION_CATALOG_ROWS_H
#define RAFT_REPLICATION_CATALOG_ROWS_H

#include "lib/stringinfo.h"
#include "replication/catalog/catalogs.h"

/*
 * A row of another node, with this server's OIDs of roles and tablespaces.  Its local columns are
 * zero or null, except for these, from which store.c makes this node's values:
 *
 *	relfilenode		the OID of the relation whose file it gets, usually its own; 0 = an empty file
 *	relhasindex		the sender's value, and likewise for rules, triggers and subclasses
 *	indisvalid		whether the index is valid for the group
 *	attmissingval	the sender's value, with atthasmissing
 *	collversion		the sender's value
 */
typedef struct RaftRow
{
	const RaftCatalog *catalog;
	HeapTuple	tuple;
	StringInfoData constants;	/* for raft_constants_receive(); usually empty */
} RaftRow;

/* Reads what pq_sendint32() has appended.  Raises ERROR XX001 at the end of the data. */
extern uint32 raft_receive_uint32(StringInfo in);

/* Appends the header of a segment with rows: which catalogs this server has. */
extern void raft_rows_send_header(StringInfo out);

/* Reads that header.  Raises ERROR 55000 if the sender has another major version. */
extern void raft_rows_receive_header(StringInfo in);

/*
 * Appends a row of this node, which needs an active snapshot if it is toasted.  In a row of
 * pg_class or pg_index, the caller must have set relfilenode or indisvalid as RaftRow says.
 */
extern void raft_row_send(StringInfo out, const RaftCatalog *catalog, HeapTuple row);

/*
 * Reads such a row into the current memory context.  The roles that it names must exist.  Raises
 * ERROR XX001 if the bytes are corrupted, and 42704 if this server lacks a tablespace.
 */
extern RaftRow *raft_row_receive(StringInfo in);

/* Appends only the key and the checksum of a row, by which other nodes find their copy. */
extern void raft_row_send_key(StringInfo out, const RaftCatalog *catalog, HeapTuple row);

/* Reads that.  Returns a row whose other columns are zero or null, and stores the checksum. */
extern RaftRow *raft_row_receive_key(StringInfo in, uint64 *checksum);

/*
 * Returns a hash of the shared columns, which is the same on all nodes.  With "with_names", the
 * names in the mapped columns count, too.  The constants that raft_tree_mask() removes never do.
 */
extern uint64 raft_row_checksum(const RaftCatalog *catalog, HeapTuple row, bool with_names);

/* Are two rows, both with this server's OIDs, equal in all columns but the local ones? */
extern bool raft_rows_are_equal(const RaftCatalog *catalog, HeapTuple one, HeapTuple other);

/*
 * Is this index valid for the group, according to its row of pg_index?  "unbuilt" is the result of
 * raft_index_rows_unbuilt() for the snapshot that shows this row.
 */
extern bool raft_row_index_is_valid(HeapTuple row, const List *unbuilt);

#endif							/* RAFT_REPLICATION_CATALOG_ROWS_H */
