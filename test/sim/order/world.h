/*-------------------------------------------------------------------------
 *
 * world.h
 *	  Servers whose sessions commit by quorum: a model of what surrounds src/replication/order.
 *
 * Every test in the simulator has one thread, and draws what happens next.  Here the unit is a step
 * of a process: what PostgreSQL does at once, as others see it.  A server can crash between any two
 * steps.
 *
 *	  database.c	rows with locks and versions, transactions, one WAL for tables and log
 *	  group.c		Raft in few steps: the real core is tested elsewhere
 *	  session.c		a session that changes rows and commits
 *	  applier.c		executes entries of other servers, and orphans
 *	  twophase.c	a session that prepares a transaction, or decides one
 *	  local_prepared.c		the applier rolls local prepared transactions back, and makes new ones
 *	  oracle.c		what the log says, and whether the servers agree with it
 *	  random.c		draws what happens next
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_ORDER_WORLD_H
#define RAFT_TEST_SIM_ORDER_WORLD_H

#include "../host_mutants.h"
#include "../sim.h"
#include "../../../src/replication/order/twophase_order.h"

#define MAX_SERVERS		5
#define MAX_SESSIONS	4

typedef struct World World;
typedef struct Server Server;

/* --- what transactions do --- */

/*
 * Three rows hold the number of the transaction that changed them last.  Of two persons, 1 = on
 * duty, at least one must be on duty.  A child needs its parent.  The last three rows stand for
 * raft.in_doubt: each has the number of the transaction that is stored under its gid, or 0.
 */
typedef enum Key
{
	COUNTER_A,
	COUNTER_B,
	COUNTER_C,
	DUTY_A,
	DUTY_B,
	PARENT,
	CHILD,
	GID_A,
	GID_B,
	GID_C,
	KEYS
} Key;

typedef struct Rows
{
	uint64_t	value[KEYS];
} Rows;

typedef struct Change
{
	Key			key;
	uint64_t	from;			/* on which the transaction has built */
	uint64_t	to;
} Change;

typedef enum Told
{
	TOLD_NOTHING,				/* the client waits, or has lost its connection */
	TOLD_COMMITTED,
	TOLD_FAILED,				/* it has certainly no effect */
	TOLD_UNKNOWN
} Told;

typedef struct Transaction
{
	uint64_t	number;			/* in this run */
	RaftNodeId	origin;			/* its server, and its session there */
	uint32_t	session;
	uint32_t	n;
	Change		changes[3];
	uint64_t	id;				/* from the sequence, stored in a row; 0 = none */
	bool		is_plain;		/* may be part of a commit group */
	Told		told;
	RaftIndex	committed;		/* 0 = not */
	RaftPendingKind kind;

	/* PREPARE TRANSACTION */
	uint32_t	n_stored;
	Change		stored[2];		/* what its commit will change */
	uint32_t	locks;			/* one bit for each key */
	const struct Transaction *decision; /* in the committed log; NULL = none */

	/* COMMIT PREPARED and ROLLBACK PREPARED */
	struct Transaction *decides;
	bool		commits;
} Transaction;

typedef struct Entry
{
	RaftTerm	term;
	Transaction *transaction;	/* NULL = a leader's first entry */
	bool		is_grouped;		/* its commit group continues */
	uint64_t	xid;			/* of its session, in the log of that server; 0 = none */
} Entry;

/* Which entries the tables contain, as in RaftCommitOrder. */
typedef struct Applied
{
	RaftIndex	index;
	uint64_t	ahead;
} Applied;

static inline bool
applied_contains(Applied applied, RaftIndex index)
{
	return index <= applied.index || (index - applied.index <= RAFT_COMMIT_GROUP_MAX &&
									  (applied.ahead >> (index - applied.index - 1) & 1) != 0);
}

static inline void
applied_add(Applied *applied, RaftIndex index)
{
	applied->ahead |= UINT64_C(1) << (index - applied->index - 1);
	for (; (applied->ahead & 1) != 0; applied->ahead >>= 1)
		applied->index++;
}

/* --- database.c --- */

typedef struct Row
{
	uint64_t	value;			/* committed */
	uint64_t	changed;		/* when, by the server's clock */
	uint64_t	serializable;	/* when a SERIALIZABLE transaction of this server changed it */
	uint64_t	locked_by;		/* transaction; 0 = none */
	uint64_t	next;			/* what the transaction has written */
	bool		written;
	/* it has passed the check for SERIALIZABLE, and others fail instead */
	bool		checked;
} Row;

typedef enum TransactionState
{
	UNUSED,
	RUNNING,
	PREPARED,
	RECORDED,					/* its commit is in the WAL, but others do not see it */
	COMMITTED,
	ABORTED
} TransactionState;

typedef enum WalType
{
	WAL_CHANGE,					/* of a row */
	WAL_SEQUENCE,
	WAL_NOOP,					/* only there for its transaction's number */
	WAL_COMMIT,
	WAL_PREPARE,
	WAL_ABORT,					/* of a prepared transaction */
	WAL_ENTRY,					/* of the log */
	WAL_TRUNCATE,
	WAL_SNAPSHOT				/* of another server's tables */
} WalType;

typedef struct WalRecord
{
	WalType		type;
	uint64_t	transaction;	/* CHANGE, NOOP, COMMIT, PREPARE, ABORT */
	Key			key;			/* CHANGE */
	uint32_t	locks;			/* PREPARE: one bit for each key */
	uint64_t	value;			/* CHANGE, SEQUENCE, SNAPSHOT: the sequence */
	RaftIndex	index;			/* ENTRY, a session's COMMIT; TRUNCATE: the first that goes */
	Entry		entry;			/* ENTRY */
	Applied		applied;		/* COMMIT: how far the tables are then, 0 = unchanged; SNAPSHOT */
	Applied		stored;			/* likewise, what raft.applied says then */
	const Rows *rows;			/* SNAPSHOT */
} WalRecord;

typedef struct Database
{
	Row			rows[KEYS];
	uint64_t	clock;
	uint64_t	sequence;
	uint64_t	next;			/* number of the next transaction */
	uint8_t    *states;			/* TransactionState by number */
	size_t		capacity;
	Applied		applied;		/* what the tables contain; only for checks */
	Applied		stored;			/* according to the table raft.applied */

	WalRecord  *wal;
	size_t		written;
	size_t		flushed;
	size_t		wal_capacity;
	RaftIndex	durable_applied;
	RaftIndex	durable_stored;
} Database;

extern void database_write(Database *database, WalRecord record);
extern void database_flush(Database *database, size_t upto);
extern uint64_t database_begin(Database *database);
extern TransactionState database_state(const Database *database, uint64_t transaction);
extern void database_record(Database *database, uint64_t transaction, Applied applied);
extern void database_record_entry(Database *database, uint64_t transaction, RaftIndex index,
								  Applied applied);
extern void database_lock(Database *database, uint64_t transaction, uint32_t locks);
extern void database_prepare(Database *database, uint64_t transaction);
extern void database_roll_back_prepared(Database *database, uint64_t transaction);
extern void database_store(Database *database, uint64_t transaction, Applied applied,
						   Applied stored);
extern void database_show(Database *database, uint64_t transaction, bool serializable);
extern void database_abort(Database *database, uint64_t transaction);
extern void database_change(Database *database, uint64_t transaction, Key key, uint64_t value);
extern uint64_t database_next_id(Database *database);
extern void database_raise_sequence(Database *database, uint64_t id);
extern void database_replay(Server *server, size_t records);

/* --- session.c --- */

typedef enum SessionStep
{
	SESSION_IDLE,
	SESSION_LOCKS,
	SESSION_LOOKS_UP,			/* its gid */
	SESSION_CHECKS,				/* SERIALIZABLE: would this commit be an anomaly? */
	SESSION_SCANS,				/* has it built on what an orphan will change? */
	SESSION_GIVES,
	SESSION_PROPOSES,
	SESSION_WAITS,
	SESSION_PREPARES,
	SESSION_RECORDS,
	SESSION_FLUSHES,			/* the commit record of a local prepared transaction */
	SESSION_SHOWS,
	SESSION_FINISHES,
	SESSION_ABORTS,
	SESSION_WITHDRAWS
} SessionStep;

typedef struct Session
{
	uint32_t	number;
	SessionStep step;
	bool		repeatable;		/* keeps its snapshot */
	bool		serializable;
	bool		slow;
	uint64_t	snapshot;		/* by the server's clock */
	uint64_t	snapshot_next;	/* number of the next transaction then */
	uint64_t	since;			/* raisings of the write fence, as in RaftCommitter */
	Rows		seen;
	uint64_t	xid;			/* 0 = has not written yet */
	uint32_t	n_locks;
	uint32_t	locked;
	Key			locks[2];
	bool		pending_group;
	Applied		result;			/* of its commit, from its turn on */
	bool		interrupted;
	bool		has_outlasted;	/* a snapshot */
	Transaction *transaction;	/* NULL = it has changed nothing yet */
	RaftPendingKind kind;
	Key			gid;			/* for all kinds but RAFT_PENDING_COMMIT */
	bool		has_gid_lock;
	uint64_t	local_prepared; /* that it is to commit; 0 = none */
	size_t		recorded;		/* the end of that commit record */
} Session;

extern void session_step(World *world, Server *server, Session *session);
extern void session_begin(World *world, Server *server, Session *session);
extern Transaction *session_new_transaction(World *world, const Server *server, Session *session);
extern void session_abort(World *world, Session *session, Told told);
extern bool session_fails(World *world, Session *session);

/* --- twophase.c --- */

extern void twophase_plan(World *world, const Server *server, Session *session);
extern void twophase_begin_decision(Session *session, Key gid);
extern void twophase_look_up(World *world, Server *server, Session *session);
extern void twophase_applied(World *world, Server *server, Session *session);
extern void twophase_prepare(World *world, Server *server, Session *session);
extern void twophase_record(World *world, Server *server, Session *session);

/* --- local_prepared.c --- */

typedef struct LocalPreparedXacts
{
	bool		must_release;	/* all of them, before the applier goes on */
	bool		is_restoring;
	bool		is_missing[KEYS];	/* by gid: is it still to be restored? */
	uint64_t	kept[KEYS];		/* by gid: the xid of its kept locks; 0 = none */
} LocalPreparedXacts;

extern Transaction *stored_transaction(const World *world, const Server *server, Key gid);
extern uint64_t local_prepared_of(const Server *server, Key gid);
extern bool is_kept(const Server *server, uint64_t xid);
extern void local_prepared_release_kept(Server *server);
extern bool local_prepared_release_all(World *world, Server *server);
extern bool local_prepared_before_entry(World *world, Server *server, RaftIndex index);
extern void local_prepared_after_commit(const World *world, Server *server);
extern bool local_prepared_restore(World *world, Server *server);

/* --- group.c --- */

struct Server
{
	RaftNodeId	id;
	bool		up;
	Database	database;
	RaftCommitOrder *order;
	Session		sessions[MAX_SESSIONS];
	LocalPreparedXacts local_prepared_xacts;
	Applied		recovered;		/* what the applier has found at the start, or in a snapshot */
	uint64_t	executing;		/* transaction of the applier, not visible yet; 0 = none */
	RaftIndex	executed;		/* its last entry */
	RaftIndex	applying;		/* visible, but the applier has not said so yet; 0 = none */
	RaftIndex	installed;		/* a snapshot that the applier has not noticed yet; 0 = none */

	/* commands on the way to the node worker */
	uint32_t	n_queued;
	Session    *queue[MAX_SESSIONS];
	Transaction *queued[MAX_SESSIONS];

	/* those that it has taken, but not placed yet */
	uint32_t	n_taken;
	uint32_t	taken_from[MAX_SESSIONS];	/* numbers of sessions */
	Transaction *taken[MAX_SESSIONS];

	RaftTerm	term;			/* durable at once */
	bool		leads;
	RaftIndex	first;			/* entries before this one have been dropped */
	RaftIndex	last;
	RaftIndex	commit;
	Entry	   *log;			/* entry i is at i */
	size_t	   *position;		/* of its record in the WAL */
	size_t		log_capacity;
};

extern const Entry *server_entry(World *world, const Server *server, RaftIndex index);
extern Applied server_find_applied(World *world, const Server *server);
extern void server_append(Server *server, RaftIndex index, Entry entry);
extern void server_publish(World *world, Server *server);
extern void server_take(World *world, Server *server);
extern void server_remove_queued(Server *server, uint32_t i);
extern void server_crash(World *world, Server *server, size_t kept);
extern void server_start(World *world, Server *server);
extern void server_restart_worker(World *world, Server *server);
extern void server_drop_entries(Server *server);
extern bool server_campaign(World *world, Server *server, uint32_t reachable);
extern bool server_needs_copy(const Server *server, const Server *leader);
extern void server_send(World *world, Server *leader, Server *peer, uint32_t max);
extern void server_count(World *world, Server *leader);
extern void server_install(Server *server, const Rows *rows, uint64_t sequence, Applied applied,
						   Entry entry);
extern bool server_copy(World *world, Server *server, const Server *source);

/* --- applier.c --- */

extern void applier_step(World *world, Server *server);
extern void applier_store(Server *server);
extern bool applier_must_wait(World *world, Server *server, Key key, RaftIndex index);
extern void applier_change(World *world, Server *server, uint64_t xid, Change change,
						   RaftIndex index);

/* --- oracle.c --- */

typedef struct Oracle
{
	RaftIndex	last;			/* committed entries */
	Entry	   *entries;
	Rows	   *rows;			/* after each of them */
	uint8_t    *ids;			/* taken by committed rows */
	size_t		capacity;
	Applied    *shown;			/* by any server, at any time, within a commit group */
	size_t		n_shown;
	size_t		shown_capacity;
} Oracle;

struct World
{
	Sim		   *sim;
	Rng		   *rng;
	uint32_t	n;
	uint32_t	n_sessions;
	Server		servers[MAX_SERVERS + 1];
	Oracle		oracle;
	uint64_t	transactions;
	Transaction **all;			/* by number - 1 */
	size_t		all_capacity;
	uint32_t	fail_percent;	/* of commits, with too little memory */
	uint32_t	interrupt_permille; /* of steps of a waiting session */
	uint32_t	twophase_percent;	/* of transactions */
	uint32_t	no_room_percent;	/* of attempts to make a local prepared transaction */
	uint32_t	cancel_permille;	/* of steps of the applier */
	bool		calm;			/* no more faults */
};

extern void oracle_committed(World *world, const Server *server, RaftIndex index);
extern void oracle_check_rows(World *world, const Server *server, Applied applied);
extern void oracle_check_locks(World *world, const Server *server);
extern void oracle_check_absent(World *world, const Server *server, Key gid);
extern void oracle_told(World *world, Transaction *transaction, Told told);
extern void oracle_finish(World *world);

/* --- random.c --- */

extern void world_init(World *world, Sim *sim, uint32_t servers, uint32_t sessions);

#endif							/* RAFT_TEST_SIM_ORDER_WORLD_H */
