/*-------------------------------------------------------------------------
 *
 * rows.h
 *	  Encodes, decodes and compares the rows of replicated catalogs.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_REPLICATION_CATALOG_ROWS_H
#define RAFT_REPLICATION_CATALOG_ROWS_H

#include "lib/stringinfo.h"
#include "replication/catalog/catalogs.h"

/*
 * A catalog row that was received from another node.  Roles and tablespaces have been translated
 * to this server's OIDs.
 *
 * The local columns, in which each node has its own value, are zero or null, except that
 * pg_shdepend.dbid is this database.  Further exceptions are these, from which store.c derives
 * this node's values:
 *
 *	relfilenode		OID of the relation whose file this relation gets, usually its own OID;
 *					InvalidOid for a new, empty file
 *	relhasindex		the sender's value; likewise relhasrules, relhastriggers and relhassubclass
 *	indisvalid		whether the index is valid for the group, even if the sender has not built it
 *	attmissingval	the sender's value; likewise atthasmissing
 *	collversion		the sender's value
 */
typedef struct RaftRow
{
	const RaftCatalog *catalog;
	HeapTuple	tuple;
	StringInfoData constants;	/* encoded values of those constants in the row's expressions or
								 * fast default whose bytes differ between nodes, for
								 * raft_constants_receive(); usually empty */
} RaftRow;

/*
 * As pg_class.reltablespace of a row that is sent or received: each node keeps the tablespace in
 * which it has the relation.  No tablespace has this OID.
 */
#define RAFT_SAME_TABLESPACE	((Oid) 1)

/*
 * Reads a 32-bit number in network byte order, as pq_sendint32() appends it, from "in".  Raises
 * ERROR XX001 if the data end before it.
 */
extern uint32 raft_receive_uint32(StringInfo in);

/*
 * Appends the header that precedes catalog rows: this server's major version and its
 * CATALOG_VERSION_NO, which determines the layout of the catalogs.
 */
extern void raft_rows_send_header(StringInfo out);

/*
 * Reads what raft_rows_send_header() has appended.  Raises ERROR 55000 if the sender has another
 * catalog version, as it does with another major version.
 */
extern void raft_rows_receive_header(StringInfo in);

/*
 * Appends the encoded form of one of this node's catalog rows.  Needs an active snapshot if the
 * row has toasted values.  In a row of pg_class or pg_index, the caller must first overwrite a
 * column: relfilenode with the OID of the relation whose file the receiver is to use (InvalidOid
 * for an empty file), and indisvalid with the index's validity for the group.
 */
extern void raft_row_send(StringInfo out, const RaftCatalog *catalog, HeapTuple row);

/*
 * Decodes a row that raft_row_send() has appended, into the current memory context.  The roles that the row
 * names must exist.  A tablespace that this server does not have becomes InvalidOid.  Raises ERROR
 * XX001 if the bytes are corrupted.
 */
extern RaftRow *raft_row_receive(StringInfo in);

/*
 * Appends only the key columns and the checksum of a catalog row.  Other nodes need no more to
 * find and delete their copy of the row.
 */
extern void raft_row_send_key(StringInfo out, const RaftCatalog *catalog, HeapTuple row);

/*
 * Decodes what raft_row_send_key() has appended.  Returns a row in which all but the key columns
 * are zero or null, and stores the sender's checksum in *checksum.
 */
extern RaftRow *raft_row_receive_key(StringInfo in, uint64 *checksum);

/*
 * Returns a hash of a catalog row that is the same on all nodes.  It covers the columns that have
 * the same value on all nodes (RAFT_COLUMN_SHARED), and with "with_names" also the names of the
 * roles and tablespaces in the row.  It never covers local columns, nor those constants in stored
 * expressions whose bytes may differ between nodes (raft_tree_mask()).
 */
extern uint64 raft_row_checksum(const RaftCatalog *catalog, HeapTuple row, bool with_names);

/*
 * Returns true if two rows of a catalog are equal in all columns but the local ones.
 * Node-specific parts of other columns, such as the WAL position that recent minor releases keep
 * in attoptions, are ignored, too.  Both rows must have this server's OIDs for roles and
 * tablespaces.
 */
extern bool raft_rows_are_equal(const RaftCatalog *catalog, HeapTuple one, HeapTuple other);

/*
 * Returns true if the index with this row of pg_index is valid for the group: it is either valid
 * here, or invalid only because this node has not built it yet.  "unbuilt" is the result of
 * raft_index_rows_unbuilt() for the MVCC snapshot that shows the row.
 */
extern bool raft_row_index_is_valid(HeapTuple row, const List *unbuilt);

#endif							/* RAFT_REPLICATION_CATALOG_ROWS_H */
