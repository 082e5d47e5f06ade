/*-------------------------------------------------------------------------
 *
 * verify.h
 *	  Compares the contents of the members, for raft_verify().
 *
 * The functions that take a ReturnSetInfo add rows to its tuplestore, which the caller has prepared
 * with InitMaterializedSRF().
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_VERIFY_H
#define RAFT_VERIFY_H

#include "commands/sequence.h"
#include "funcapi.h"
#include "server/group/group.h"
#include "server/net/ask.h"

/* --- verify.c --- */

/*
 * Returns the rows of raft_verify(), as text: those of the current database and, if that is the main one, of
 * all other replicated databases.  One that cannot be compared gets a row with the error.  The timeout applies
 * to each database, and 0 means to wait forever.
 */
extern RaftAnswer *raft_verify(long timeout_ms, bool checks_indexes);

/*
 * Has all members that store data compute their checksums at the same log index, and adds the
 * answers to the result, as rows of raft.ask_checksums().  A member that fails gives one row with
 * its error.  With buckets = 0 the checksums cover everything that is replicated; otherwise they
 * cover each catalog object whose OID modulo RAFT_CATALOG_BUCKETS is in that bit mask.  A timeout
 * of 0 means to wait forever.
 */
extern void raft_ask_checksums(ReturnSetInfo *result, long timeout_ms, int64 buckets);

/*
 * Asks the local applier to pause after the log entry of kind "verify" that contains this number,
 * so that this session can compute checksums at that index.  Another member's raft_verify() is
 * about to propose the entry.  Raises an ERROR unless this database is the given node of the given
 * group.
 */
extern void raft_expect_checksums(const uint8 *group_id, const char *node, uint64 number);

/* --- contents.c --- */

/*
 * The result columns of raft.own_checksums().  SUM_TABLE and SUM_ROWS are set only for a table,
 * SUM_VERSION and SUM_BUCKET only for catalogs, SUM_REACHED and SUM_COMMITTED only for a
 * sequence, and SUM_INTACT and SUM_PROBLEM only for an index.  With a problem that may quote rows,
 * SUM_ROWS is set too, to 1.
 */
enum
{
	SUM_INDEX, SUM_OBJECT, SUM_TABLE, SUM_ROWS, SUM_CHECKSUM, SUM_VERSION, SUM_BUCKET,
	SUM_REACHED, SUM_COMMITTED, SUM_INTACT, SUM_PROBLEM, SUM_COLUMNS
};

/* As the argument "buckets", this asks for checks of the node's indexes instead of checksums. */
#define RAFT_CHECK_INDEXES		(-1)

/*
 * Waits until the applier pauses at the log entry of raft_verify(), as this session has requested,
 * and adds checksums of this node's data at that log index to the result.  "term" is that entry's
 * term, or 0 if unknown.  timeout_ms limits the wait, and each later wait for a lock.  With buckets
 * = 0, the checksums cover everything that is replicated.  Otherwise "buckets" is a bit mask, and
 * the result has a checksum for each catalog object whose OID modulo RAFT_CATALOG_BUCKETS is in
 * the mask (see catalog_checksums.c).
 */
extern void raft_own_checksums(ReturnSetInfo *result, RaftTerm term, int timeout_ms, uint64 buckets);

/* --- sequence_positions.c --- */

/* The last position that the Raft log has recorded for each sequence; private to sequence_positions.c. */
typedef struct RaftSequencePositions RaftSequencePositions;

/*
 * Returns the last position of each sequence that the recent transactions in this node's log have
 * recorded, up to the committed entry at "index".
 */
extern RaftSequencePositions *raft_sequence_positions_read(RaftGroup *group, RaftIndex index);

/* Returns the last committed position of a sequence, or NULL if the log does not tell for certain. */
extern const FormData_pg_sequence_data *raft_sequence_positions_find(const RaftSequencePositions *positions,
																	 Oid sequence);

/* --- table_checksum.c --- */

/* The checksum of one table's rows. */
typedef struct RaftChecksum
{
	uint64		rows;			/* number of rows */
	uint64		value;			/* sum of the rows' hashes, modulo 2^64 */
} RaftChecksum;

/*
 * Returns the checksum of a table or materialized view.  Call this after raft_historic_begin(),
 * which makes the transaction read tables and catalogs as of one MVCC snapshot.
 */
extern RaftChecksum raft_checksum(Oid table);

/* --- index_checks.c --- */

#define RAFT_AMCHECK	"$libdir/amcheck"

/*
 * Checks that a B-tree is in order and has every row of its table.  Sets *error to NULL if so, and
 * otherwise to the fault, or to what has prevented the check.  Returns false if the index has been dropped
 * or become invalid during the check, so that the result means nothing.
 */
extern bool raft_index_check(Oid index, ErrorData **error);

/* To be called before a function is looked up or inlined; matters only within raft_index_check(). */
extern void raft_index_check_before_call(void);

/* --- catalog_checksums.c --- */

/*
 * Catalog objects are divided into this many buckets, by their OID modulo this number.  It is a
 * prime because similar objects get OIDs at regular distances, and it is below 64 so that a set of
 * buckets fits into a bigint.
 */
#define RAFT_CATALOG_BUCKETS	61

/* The checksum of all catalog rows that belong to one database object. */
typedef struct RaftObjectChecksum
{
	char	   *name;			/* the object's type and identity, such as "table public.item" */
	uint64		value;			/* sum of the catalog rows' hashes */
} RaftObjectChecksum;

/*
 * Returns a palloc'd array of RAFT_CATALOG_BUCKETS checksums.  Element i covers the replicated
 * catalog rows of all objects whose OID modulo RAFT_CATALOG_BUCKETS is i.
 */
extern uint64 *raft_checksums_of_buckets(void);

/*
 * Returns an unordered list with a RaftObjectChecksum for each database object whose bucket, that
 * is its OID modulo RAFT_CATALOG_BUCKETS, is in the bit mask "buckets".
 */
extern List *raft_checksums_of_objects(uint64 buckets);

#endif							/* RAFT_VERIFY_H */
