/*-------------------------------------------------------------------------
 *
 * log.h
 *	  The log of a group: a byte ring in shared memory for the newest part, over a ring of
 *	  WAL-logged pages of the table raft.log.
 *
 * Both rings address a byte by its position, which only grows.  Records (raft/wire/record.h) follow
 * each other without gaps, and may span pages.  Block 0 of the table contains the identity, the
 * hard state (term, vote), the positions and the format version; the ring is in the later blocks.
 *
 * Only the node worker writes.  Any process reads.  A write changes the ring in shared memory and,
 * through GenericXLog, the buffers of the pages.  It is durable once WAL is flushed up to
 * raft_log_end().
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_LOG_H
#define RAFT_LOG_H

#include "raft_pg.h"
#include "datatype/timestamp.h"
#include "access/xlogdefs.h"
#include "lib/stringinfo.h"
#include "utils/relcache.h"

/* The shared part of the log, in the group's part of shared memory. */
typedef struct RaftLogShared RaftLogShared;

/* Name of the log's LWLock tranche, which must be requested together with RaftLogShared. */
#define RAFT_LOG_TRANCHE	"raft_pg_log"

extern Size raft_log_shmem_size(void);
extern void raft_log_shmem_init(void *memory);

/*
 * Says to which group, node, server and database a log belongs.  raft_log_open() stores these in
 * block 0 of a new log, and compares them with block 0 of an existing one.  The last four fields
 * only direct raft_log_open().
 */
typedef struct RaftLogIdentity
{
	uint8		group[RAFT_GROUP_ID_BYTES];
	RaftNodeId	node;
	uint64		system_identifier;
	uint32		timeline;
	uint32		database;		/* OID; CREATE DATABASE ... TEMPLATE also copies the log */

	/*
	 * Accept the log even if it is a copy, provided that the random ID of its last start (its
	 * incarnation) has this value.  Comes from raft_confirm_identity(); 0 = accept no copy.
	 */
	uint64		vouched_for;

	/* group that the node has left by raft_recover(); zeros = none */
	uint8		former_group[RAFT_GROUP_ID_BYTES];

	/*
	 * When the log moves from former_group to "group", the entries after this index are removed; 0
	 * = keep all.
	 */
	RaftIndex	kept_index;
	uint64		new_log_id;		/* ID to give a new log; 0 = choose a random one */
} RaftLogIdentity;

/*
 * Each time that a node starts, it draws a random ID for that start, called its incarnation.  The
 * log stores at most this many of these IDs.  A peer looks among them for the last ID that it has
 * seen, to detect a node that was restored from an older copy: see server/net/peer_log.h.
 */
#define RAFT_LOG_MAX_STARTS		960

/*
 * raft_log_is_relation() returns true if the relation is raft.log.  raft_log_find_relation()
 * returns the OID of raft.log in this database, or InvalidOid if there is none.
 */
extern bool raft_log_is_relation(Oid relation);
extern Oid	raft_log_find_relation(void);

/*
 * ProcessUtility hook, called by hooks.c: takes raft.log out of the tables that a VACUUM FULL, or
 * a REPACK of all tables, would rewrite.  Then passes the statement on, unless no table is left.
 * Other statements are passed on unchanged.
 */
struct RaftUtility;
extern void raft_log_vacuum_utility(const struct RaftUtility *call);

/*
 * Returns true if the statement is VACUUM with the option FULL turned on.  If the option is given
 * more than once, the last value counts, as in ExecVacuum().
 */
extern bool raft_is_vacuum_full(Node *statement);

/*
 * Describes the last entry that a Raft snapshot includes, and the group's configuration at that
 * entry.  A log needs this in order to begin with the next entry.
 */
typedef struct RaftLogBase
{
	RaftIndex	index;
	RaftTerm	term;
	uint64		clock;			/* RaftEntry.clock of the entry at "index" */

	/* The current term of the node from which the snapshot was taken; at least "term". */
	RaftTerm	known_in;

	/* Index of the configuration entry that is active at "index"; at most "index". */
	RaftIndex	config_index;
	const uint8 *config;		/* payload of the entry at config_index */
	uint32		config_size;
} RaftLogBase;

/*
 * The state that raft_log_open() has read from the log, with which the node starts.  The arrays
 * are allocated in the memory context of the caller of raft_log_open().
 */
typedef struct RaftLogRecovery
{
	/*
	 * Initial state for the Raft core.  boot.commit is the last commit index that was stored, and
	 * may be lower than the true one.
	 */
	RaftBoot	boot;

	/* RaftEntry.clock of the newest entry, even if that entry was dropped from the log */
	uint64		clock;
	RaftIndex	skip_index;		/* no entry after this index has kind RAFT_ENTRY_SKIP */
	uint64		log_id;			/* random ID of the log, fixed at its creation */
	bool		has_left_group; /* this start has carried out a raft_recover() */

	/* how often the node has started, including now; durable when raft_log_open() returns */
	uint64		boot_count;

	/*
	 * Random ID that was drawn to identify this start of the node; durable when raft_log_open()
	 * returns.
	 */
	uint64		incarnation;

	/* the random IDs ("incarnation") of the node's earlier starts, oldest first */
	uint64	   *former_starts;
	uint32		n_former_starts;

	/*
	 * The encoded entry for each element of boot.configs; unlike those, it has the members' names.
	 */
	uint8	   *config_data[RAFT_MAX_CONFIGS];
	uint32		config_size[RAFT_MAX_CONFIGS];
} RaftLogRecovery;

/* --- the writer: node worker only --- */

typedef struct RaftLogWriter RaftLogWriter;

/*
 * Opens the log for writing, and fills *recovery with the state that the node starts with.  If the
 * table is empty, first creates a log with the configuration "bootstrap" as entry 1 of term 1.  If
 * the table is a copy of another member's, and this node has joined with identity->new_log_id and
 * a "base", replaces that log by a new one.  Records this start of the node in the log, and
 * flushes the WAL.
 *
 * Raises ERROR 55000 if the log belongs to another node or is a copy that was not accepted
 * (identity.c), and XX001 if it is found damaged.  recovery->boot.applied is only a lower bound,
 * which the caller must correct.
 *
 * "base" describes the last Raft snapshot that was installed here; NULL = none.  A new log begins
 * after the snapshot, without "bootstrap".  An existing log that should contain the snapshot's
 * last entry, but does not, is emptied and also begins there.  The node's term is raised to
 * base->known_in if it is lower.
 */
extern RaftLogWriter *raft_log_open(RaftLogShared *shared, RaftRelFile file,
									const RaftLogIdentity *identity,
									const uint8 *bootstrap, uint32 bootstrap_size,
									const RaftLogBase *base, RaftLogRecovery *recovery);

/*
 * Writes term and vote, a truncation, and entries, atomically.  There is one exception: after a
 * truncation, if the records need more than three pages, a crash may leave only term, vote and
 * truncation, as if the entries had come in a second message (README.md).
 *
 * records: the encoded records of write->n_entries entries.  commit is stored as a hint for the
 * next start, and never flushed on its own.
 *
 * Ends the process (FATAL) if the caller breaks a rule: the term must not decrease, entries must
 * follow the last one, committed entries must not be truncated, and the records must fit into
 * raft_log_free() bytes.
 */
extern void raft_log_write(RaftLogWriter *writer, const RaftWrite *write,
						   const char *records, Size size, RaftIndex commit);

/*
 * Records in the log's history block that "peer" has accepted a stream from this node since the
 * node last started.  The peer now knows the random ID of this start, so the history need not keep
 * the ID of an earlier start for that peer.  Does not wait until the change is durable.
 */
extern void raft_log_note_met(RaftLogWriter *writer, RaftNodeId peer);

/* Returns the LSN up to which WAL must be flushed to make everything written so far durable. */
extern XLogRecPtr raft_log_end(RaftLogWriter *writer);

/*
 * Drops the entries up to and including "index" from the beginning of the log.  The remaining
 * entries keep their byte positions.  Does nothing if that entry is already dropped; ends the
 * process (FATAL) if it is beyond the end of the log.
 */
extern void raft_log_compact(RaftLogWriter *writer, RaftIndex index);

/*
 * Writes term and vote, drops all entries, and makes base->index + 1 the log's next index, all
 * atomically.  Raises an error if base->index is not above the log's stored commit index, and ends
 * the process (FATAL) if "term" is lower than the log's term or base->term.
 */
extern void raft_log_restart_after(RaftLogWriter *writer, RaftTerm term, RaftNodeId vote,
								   const RaftLogBase *base);

/*
 * raft_log_free() returns the bytes that can be appended now, and raft_log_used() the bytes that
 * the entries occupy.  raft_log_capacity() returns the bytes that the log can grow to, which
 * raft_pg.max_log_size or a full disk limits.
 */
extern uint64 raft_log_free(RaftLogWriter *writer);
extern uint64 raft_log_used(RaftLogWriter *writer);
extern uint64 raft_log_capacity(RaftLogWriter *writer);

/* Returns the total size in bytes of the log's entries after "index".  May have to read pages. */
extern uint64 raft_log_bytes_after(RaftLogWriter *writer, RaftIndex index);

/*
 * Returns true if the log wants more blocks than it may use now, and the last attempt to extend
 * its file has not failed.  More room can then be expected soon.
 */
extern bool raft_log_is_growing(RaftLogWriter *writer);

/*
 * Returns true if the log's page map still includes blocks beyond the length that the table should
 * have for its contents.  The file cannot be truncated to that length yet.
 */
extern bool raft_log_is_shrinking(RaftLogWriter *writer);

typedef enum RaftLogNeed
{
	RAFT_LOG_NEEDS_NOTHING,
	RAFT_LOG_NEEDS_EXTENSION,	/* wake the flusher to call raft_log_extend() */
	RAFT_LOG_NEEDS_TRUNCATION	/* have the maintenance worker call raft_log_truncate() */
} RaftLogNeed;

/*
 * Publishes how long the table should be for its present contents, and starts to use blocks that
 * were added.  Never waits.  Call this after entries were written or dropped, and when
 * raft_log_extend() has run.  Returns the work for which the caller must wake another process.
 */
extern RaftLogNeed raft_log_adjust_size(RaftLogWriter *writer);

/* --- the size of the file: other processes, while the node runs --- */

/* Returns true if the log's file is shorter than the node worker wants it to be. */
extern bool raft_log_needs_extension(RaftLogShared *shared);

/*
 * Extends the log's file by up to 4 MB towards the length that the node worker wants.  Needs no
 * transaction.  Returns false if the caller should try again later: either another process holds
 * the file's lock exclusively, as for a truncation, or the extension has failed, as on a full
 * disk.  The first failure in a row is logged as a warning.
 */
extern bool raft_log_extend(RaftLogShared *shared);

/*
 * Truncates the log's file to the length that the node worker wants, if the file is longer.  Call
 * this in a transaction.
 */
extern void raft_log_truncate(RaftLogShared *shared);

/* --- readers: any process --- */

/*
 * Returns the random ID that the node drew when it last started (its incarnation).  Returns 0 if
 * the log was never opened, or if its block 0 is damaged or has another format.
 */
extern uint64 raft_log_last_incarnation(RaftRelFile file);

/*
 * Returns false if it is certain that no entry of "term" or a later term carries a transaction ID
 * (raft_record_xid()); true if there may be such an entry.
 */
extern bool raft_log_may_have_xids(RaftRelFile file, RaftTerm term);

/* The result of raft_log_summarize(): facts read from the log, whether its node runs or not. */
typedef struct RaftLogSummary
{
	RaftRelFile file;
	uint8		group[RAFT_GROUP_ID_BYTES];
	uint64		log_id;

	/* random ID that the node drew, to identify that start, when it last started */
	uint64		incarnation;
	RaftIndex	last;
	RaftTerm	last_term;
	RaftTerm	term;			/* the node's current term */
	uint32		timeline;		/* timeline on which the log was last written */

	/*
	 * True if the server is on a later timeline than the one on which the log was last written,
	 * while system identifier and database are the same.
	 */
	bool		is_promoted;

	/*
	 * True if the server's system identifier differs from the one in the log, as after pg_upgrade.
	 */
	bool		is_upgraded;

	/*
	 * True if the log is a copy: it was last written on another server or timeline, in another
	 * database or to another file, or it was restored from a base backup.
	 */
	bool		is_clone;

	/*
	 * True if a point-in-time recovery has stopped at a recovery target since the log was last
	 * written, or if the timeline history cannot rule that out.
	 */
	bool		is_at_target;
} RaftLogSummary;

/* Returns true if a node has created its log in this database.  Call this in a transaction. */
extern bool raft_log_exists(void);

/* Describes the log of this database.  Raises ERROR 55000 if it has none. */
extern void raft_log_summarize(RaftLogSummary *summary);

typedef struct RaftLogReader RaftLogReader;

/*
 * Fills *base with the entry at "index" and a palloc'd copy of the configuration that is active
 * there, so that another node's log can begin after that entry.  Index 0 means the last entry that
 * was dropped, or entry 1 if none was.  The last dropped entry can always be asked for; any other
 * index must be in the log, and so must its successor.  Returns false otherwise, or if block 0 or
 * the configuration cannot be read.
 */
extern bool raft_log_read_base(RaftLogShared *shared, RaftRelFile file, RaftIndex index,
							   RaftLogBase *base);

/*
 * Creates a reader.  If "shared" is NULL or belongs to another log, the reader takes the log's
 * bounds from block 0 instead of shared memory.
 */
extern RaftLogReader *raft_log_reader_create(RaftLogShared *shared, RaftRelFile file);
extern void raft_log_reader_free(RaftLogReader *reader);

/*
 * Appends to "out" the encoded records from index "first" up to at most "last".  Stops before
 * max_bytes would be exceeded, but always copies at least one record.  Returns the last index
 * copied, or 0 if "first" is not in the log (dropped, truncated, or not there yet).  The records
 * are complete and consistent even if the node worker writes at the same time.  Raises ERROR XX001 if it finds the
 * first record damaged.
 */
extern RaftIndex raft_log_read(RaftLogReader *reader, RaftIndex first, RaftIndex last,
							   Size max_bytes, StringInfo out);

/*
 * Reads the record at "index" into the buffer "record", which it resets first, and decodes it into
 * *entry.  entry->data points into that buffer.  Returns false if the entry is not in the log, and
 * raises ERROR XX001 if it is damaged.
 */
extern bool raft_log_read_entry(RaftLogReader *reader, RaftIndex index, StringInfo record,
								RaftEntry *entry);

/*
 * Reads the entries from "first" up to "last", but only about 1 MB of them, and calls "visit" for
 * each that has this kind.  RAFT_ENTRY_TRANSACTION stands for all kinds that raft_is_transaction()
 * accepts.  Returns the last index read, after which the caller can continue, or 0 if "first" is
 * not in the log.
 */
extern RaftIndex raft_log_visit(RaftLogReader *reader, RaftIndex first, RaftIndex last, uint8 kind,
								void (*visit) (void *arg, RaftIndex index, const RaftEntry *entry),
								void *arg);

/* Returns the name of a kind, for raft.log and for messages. */
extern const char *raft_log_kind_name(uint8 kind);

/*
 * Reads the entry at "index" into *entry, for callers that have no RaftLogReader.  entry->data is
 * palloc'd.  Returns false if the entry is not in the log; raises ERROR XX001 if it is damaged.
 */
extern bool raft_log_get_entry(RaftLogShared *shared, RaftRelFile file, RaftIndex index,
							   RaftEntry *entry);

/* Returns the size of the entries from "index" on, or 0 if the log does not have that entry. */
extern uint64 raft_log_bytes_from(RaftLogShared *shared, RaftRelFile file, RaftIndex index);

/*
 * Estimates the size of the entries from "first" to "last" from shared memory alone, without a lock.  The
 * result is exact for recent entries.  Old ones, and those that the log does not have yet, are taken to be
 * of average size.
 */
extern double raft_log_estimate_bytes(RaftLogShared *shared, RaftRelFile file, RaftIndex first, RaftIndex last);

/*
 * Chooses a batch of entries for a message: it begins at "first", ends at "last" or earlier, and
 * has at most max_bytes, but at least one entry.  Returns the batch's last index, and its size in
 * *bytes; 0 if "first" is not in the log.  This is the core's RaftBatchEnd callback; arg is a
 * RaftLogReader.
 */
extern RaftIndex raft_log_batch_end(void *arg, RaftIndex first, RaftIndex last,
									uint32_t max_bytes, uint32_t *bytes);

/*
 * Returns the index up to which entries must be dropped from the beginning of the log to free at
 * least this many bytes.  Returns the log's last index if the log is not that large.
 */
extern RaftIndex raft_log_index_to_free(RaftLogReader *reader, uint64 bytes);

/*
 * Returns a number from pg_strong_random() that is never 0, for use as an ID such as that of a log.
 * Raises an ERROR if that function fails.
 */
extern uint64 raft_log_random(void);

#endif							/* RAFT_LOG_H */
