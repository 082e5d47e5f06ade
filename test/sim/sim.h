/*-------------------------------------------------------------------------
 *
 * sim.h
 *	  The simulator: several cores on a simulated network, in virtual time.
 *
 * A run is one test with one seed.  All random numbers come from that seed, and everything
 * that happens is an event in one queue ordered by (time, number), so the same seed gives
 * the same run, byte for byte.  A test reads like its specification: it calls helpers that
 * run the queue until a virtual time and return.  The invariants are checked after each
 * event.
 *
 *	  rng.c			random numbers from a seed, one stream per purpose
 *	  sched.c		virtual time: the event queue
 *	  memory.c		memory that lives as long as a run
 *	  simlog.c		a log of encoded records: in memory and on disk
 *	  identity.c	clones of disks, and whose messages a node accepts
 *	  disk.c		writes: started, durable, lost in a crash
 *	  image.c		the bytes on a disk, and recovery from them
 *	  network.c		links between nodes, and the frames on them
 *	  node.c		the host of one core: executes its actions, applies entries
 *	  snapshots.c	snapshots of state machines, for nodes whose log cannot be continued
 *	  machine.c		the state machine to which commands are applied
 *	  clients.c		clients that issue operations and record their history
 *	  linearize.c	checks whether that history is possible
 *	  invariants.c	what must hold after every event
 *	  history.c		what happened in the run: terms, entries, commits, commands
 *	  mutant_runs.c	puts old bugs back and finds them
 *	  members.c		the members, and changes of them
 *	  cluster.c		helpers for writing tests
 *	  plan.c		what a random test will do, drawn in advance
 *	  trace.c		the timeline, and its hash
 *	  scripts.c		races as text files
 *	  svg.c			a run as a space-time diagram
 *	  order/			another model, in larger steps: sessions that commit by quorum
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_SIM_H
#define RAFT_TEST_SIM_SIM_H

#include <setjmp.h>
#include <stdarg.h>

#include "../../src/raft/core/raft.h"
#include "../../src/raft/wire/config.h"
#include "../../src/raft/wire/frame.h"
#include "../../src/raft/wire/names.h"
#include "messages.h"

/* Size of the frame of an append without entries: it has nine words, or ten in the trial protocol. */
#ifdef RAFT_PROTOCOL_TRIAL
#define HEARTBEAT_BYTES (RAFT_MIN_FRAME_HEADER + 10 * sizeof(uint64_t))
#else
#define HEARTBEAT_BYTES (RAFT_MIN_FRAME_HEADER + 9 * sizeof(uint64_t))
#endif

#define SIM_MAX_NODES	12		/* servers, of which at most seven are members at the same time */
#define US				((RaftTime) 1)
#define MS				((RaftTime) 1000)
#define T				(1000 * MS) /* an election takes at most this long; the unit of the ladder */
#define SIM_TEST_LIMIT	(120 * T)	/* virtual time that a test may take */
#define SIM_EVENT_LIMIT	3000000 /* events that a test may take */

#define lengthof(array) (sizeof(array) / sizeof((array)[0]))
#define ULL(x)			((unsigned long long) (x))	/* for printf */

typedef struct Sim Sim;
typedef struct Node Node;
typedef struct Plan Plan;

/* ---------------------------------------------------------------- rng.c */

typedef struct Rng
{
	uint64_t	state;
} Rng;

extern void rng_seed(Rng *rng, uint64_t seed, const char *stream);
extern uint64_t rng_next(Rng *rng);
extern uint64_t rng_below(Rng *rng, uint64_t bound);	/* in [0, bound); 0 if bound is 0 */
extern uint64_t rng_between(Rng *rng, uint64_t low, uint64_t high); /* in [low, high] */
extern bool rng_percent(Rng *rng, uint32_t percent);

/* ------------------------------------------------------------- memory.c */

/* Returns zeroed memory.  run_memory_reset() frees all of it at once. */
extern void *run_alloc(size_t size);
extern void *run_copy(const void *data, size_t size);

/* Returns the array with room for element n, zeroed beyond what it had. */
extern void *run_grow(void *array, size_t *capacity, size_t n, size_t element);
extern void run_memory_reset(void);

/* ------------------------------------------------------------- simlog.c */

typedef struct LogEntry
{
	RaftTerm	term;
	RaftOrigin	origin;
	uint8_t		kind;
	uint32_t	length;			/* of the record */
	const uint8_t *record;		/* as on disk and on the wire */
	uint64_t	digest;			/* of the record */
	uint64_t	chain;			/* of this record and all before it */
	uint64_t	commands;		/* number of RAFT_ENTRY_COMMAND entries, including this one */
	uint64_t	position;		/* position of the record on the disk */
	RaftOp		op;				/* the write that contained it */
	uint64_t	boot;			/* the start of the node that wrote it; not on the disk */
} LogEntry;

typedef struct Snapshot Snapshot;

typedef struct SimLog
{
	RaftIndex	first;			/* entries before this one have been dropped */
	RaftIndex	last;
	LogEntry	base;			/* entry first - 1; zero if first = 1 */
	LogEntry	config;			/* latest configuration at or before the base */
	RaftIndex	config_index;	/* 0 = none */
	LogEntry   *entries;		/* entry i is at i - 1 */
	size_t		capacity;
} SimLog;

extern const LogEntry *simlog_at(const SimLog *log, RaftIndex index);
extern const LogEntry *simlog_config(const SimLog *log, RaftIndex index);
extern RaftTerm simlog_term(const SimLog *log, RaftIndex index);	/* 0 = no such entry */
extern bool simlog_has(const SimLog *log, RaftIndex index);
extern void simlog_append(SimLog *log, const LogEntry *entry);
extern void simlog_truncate(SimLog *log, RaftIndex from);
extern void simlog_compact(SimLog *log, RaftIndex upto);
extern void simlog_begin(SimLog *log, const Snapshot *snapshot);
extern const LogEntry *simlog_config_below(const SimLog *log, RaftIndex upto, RaftIndex *index);
extern LogEntry simlog_make_entry(const SimLog *log, RaftIndex index, const RaftEntry *entry);
extern uint64_t sim_hash(uint64_t hash, const void *data, size_t size);

/* ------------------------------------------------------------ machine.c */

#define MACHINE_REGISTERS	3
#define MACHINE_LISTS		2
#define MACHINE_KEYS		(MACHINE_REGISTERS + MACHINE_LISTS)
#define MACHINE_CLIENTS		7	/* numbers start from 1 */

typedef struct ListCell ListCell;

/* The result of a command, and whether it was applied for the first time. */
typedef struct MachineAnswer
{
	uint32_t	client;			/* 0 = not a client's operation */
	uint64_t	serial;
	bool		effective;		/* false = a repetition, which changed nothing */
	uint64_t	value;
	const ListCell *list;
} MachineAnswer;

/* The state machine.  It must be the same on all nodes after the same entries. */
typedef struct Machine
{
	uint64_t	digest;			/* of all entries applied and their results */
	uint64_t	commands;		/* commands applied */
	uint64_t	registers[MACHINE_REGISTERS];
	const ListCell *lists[MACHINE_LISTS];
	MachineAnswer last[MACHINE_CLIENTS];	/* latest operation of each client */
} Machine;

extern MachineAnswer machine_apply(Machine *machine, const LogEntry *entry);

/* A snapshot of a state machine, with what a log needs in order to continue after it. */
struct Snapshot
{
	RaftIndex	index;			/* 0 = no snapshot */
	RaftTerm	known_in;		/* term of its source at that time */
	LogEntry	base;			/* the entry at index */
	LogEntry	config;			/* the configuration that is active there */
	RaftIndex	config_index;
	Machine		machine;
};

/* -------------------------------------------------------------- image.c */

/* The first block of a disk, written atomically.  It describes the records after it. */
typedef struct DiskMeta
{
	RaftTerm	term;
	uint64_t	vote;
	RaftTime	lease_length;
	RaftIndex	first;			/* of the records on the disk */
	RaftIndex	last;
	RaftTerm	base_term;		/* of entry first - 1 */
	RaftIndex	commit;			/* commit index, as known when the block was written */
	uint64_t	first_position; /* the records start here */
	uint64_t	tail;			/* and end here */
	uint64_t	crc;
} DiskMeta;

typedef struct DiskImage
{
	DiskMeta	meta;			/* as the node knows it */
	DiskMeta	block;			/* as it is on the disk */
	uint8_t    *bytes;
	size_t		size;			/* bytes ever written; the tail may be before this */
	size_t		capacity;
} DiskImage;

/* A write that was started: the contents of RaftWrite, with the records. */
typedef struct DiskOp
{
	RaftOp		op;
	RaftTerm	term;
	RaftNodeId	vote;
	RaftTime	lease_length;
	RaftIndex	truncate_from;
	RaftIndex	first;
	uint32_t	n_entries;
	LogEntry   *entries;
	RaftIndex	commit;			/* commit index, as known when the write was started */
	RaftIndex	compact;		/* drop entries up to this one; 0 = none */
	const Snapshot *base;		/* drop all entries and continue after this snapshot; NULL = no */
} DiskOp;

extern void image_format(DiskImage *image);
extern void image_copy(DiskImage *image, const DiskImage *from);
extern void image_write(DiskImage *image, const SimLog *log, const DiskOp *op);
extern void image_tear(Rng *rng, DiskImage *image, const DiskOp *op);
extern void image_compact(DiskImage *image, const SimLog *log);
extern void image_begin(DiskImage *image, const SimLog *log, RaftTerm term, RaftNodeId vote);
extern void image_flip(Rng *rng, DiskImage *image);
extern const char *image_read(const DiskImage *image, SimLog *log, RaftBoot *boot);

/* --------------------------------------------------------------- disk.c */

/* A start of a node, linked to the starts before it. */
typedef struct NodeStart
{
	uint64_t	log_id;
	uint64_t	incarnation;	/* random number drawn by this start */
	const struct NodeStart *former;
	uint32_t	admitted;		/* nodes that accept its messages, one bit each */
	bool		over;
} NodeStart;

/* What a node has durably. */
typedef struct NodePosition
{
	RaftIndex	last;
	/* the part of it that the node knew to be committed, and must never lose */
	RaftIndex	committed;
	RaftTerm	term;
} NodePosition;

/* What a node knows durably about another one. */
typedef struct PeerMet
{
	uint64_t	log_id;
	uint64_t	incarnation;	/* 0 = never met */
	NodePosition position;
} PeerMet;

typedef struct LostLog
{
	SimLog		log;
	struct LostLog *next;
} LostLog;

typedef struct Disk
{
	/* identity of this disk, and what it knows of other nodes (identity.c) */
	uint64_t	file;			/* number of this file; a clone gets another one */
	uint64_t	written_to;		/* number of the file according to its first block */
	uint64_t	log_id;
	const NodeStart *last_start;
	PeerMet		met[SIM_MAX_NODES + 1];

	/* durable state, as the simulator knows it */
	RaftTerm	term;
	RaftNodeId	vote;
	SimLog		log;
	RaftIndex	applied;
	Machine		machine;		/* state at "applied" */
	Snapshot	installed;		/* latest snapshot installed */
	/* durable state, as it is on the disk */
	DiskImage	image;

	/* writes that are not durable yet, in order */
	DiskOp	   *pending;
	size_t		n_pending;
	size_t		capacity;
	bool		syncing;
	RaftOp		sync_upto;		/* the current flush covers the ops up to this one */
	RaftTime	sync_end;

	/* faults */
	RaftTime	latency;		/* maximum duration of a flush */
	RaftTime	stuck_until;	/* no flush ends before this time */
	RaftTime	full_until;		/* every flush fails before this time */
	bool		flipped;		/* a bit of the image was flipped */
	bool		wiped;			/* the disk is empty */
} Disk;

extern void disk_format(Sim *sim, Disk *disk);
extern void disk_copy_applied(Sim *sim, Disk *disk, const Node *source);
extern void disk_perform(Sim *sim, Node *node, const DiskOp *op);
extern void disk_start_write(Sim *sim, Node *node, const DiskOp *op);
extern void disk_compact(Sim *sim, Node *node, RaftIndex upto);
extern void disk_sync_done(Sim *sim, Node *node);
extern void disk_fail(Sim *sim, Node *node);
extern void disk_settle(Sim *sim, Node *node);
extern void disk_keep(Sim *sim, Node *node, size_t n);
extern void disk_crash(Sim *sim, Node *node);
extern const char *disk_recover(Sim *sim, Node *node, RaftBoot *boot);

/* ----------------------------------------------------------- identity.c */

extern void identity_format(Sim *sim, Disk *disk);
extern const char *identity_check_disk(const Disk *disk);
extern NodePosition identity_position(const Node *node);
extern void identity_begin(Sim *sim, Node *node);
extern bool identity_admits(Node *node, RaftNodeId peer, NodeStart *start,
							const NodePosition *position);
extern void identity_greet(Sim *sim, Node *node);
extern bool identity_may_be_new(Sim *sim, const Node *node);
extern void identity_lose(Node *node);
extern bool identity_has_or_had(const Node *node, RaftIndex index, const LogEntry *entry);
extern void identity_keep_image(Sim *sim, Node *node);
extern void identity_restore_image(Sim *sim, Node *node, bool copied);
extern void identity_swap_image(Sim *sim, Node *node);

/* -------------------------------------------------------------- sched.c */

typedef enum SimEventType
{
	SIM_TICK,
	SIM_MESSAGE,
	SIM_UNREACHABLE,
	SIM_DISK_SYNC,				/* a flush ended */
	SIM_DISK_DURABLE,			/* an instant write is reported as durable */
	SIM_APPLY,
	SIM_APPLY_DURABLE,
	SIM_SNAPSHOT,				/* a snapshot of a state machine arrives, or breaks off */
	SIM_INSTALLED,				/* the core is told of an installed snapshot */
	SIM_REQUEST,				/* a node repeats what a client wants */
	SIM_CLIENT,					/* a client's next step */
	SIM_JOIN,					/* a new member tries to start */
	SIM_FLAP					/* a permanently faulty server fails or returns */
} SimEventType;

typedef struct SimEvent
{
	RaftTime	at;
	uint64_t	number;			/* events at the same time run in order of posting */
	SimEventType type;
	RaftNodeId	node;			/* the node that handles it */
	RaftNodeId	peer;			/* MESSAGE, SNAPSHOT: the sender; UNREACHABLE: the peer */
	bool		late;			/* TICK: was delayed together with other events */
	uint64_t	boot;			/* start of the node that posted it; APPLY, APPLY_DURABLE,
								 * SNAPSHOT: life; MESSAGE: connection */
	uint64_t	value;			/* DISK_DURABLE: op; APPLY: its number; APPLY_DURABLE: index;
								 * MESSAGE: size; SNAPSHOT: the sender's life; CLIENT: number of
								 * the wake-up */
	NodeStart  *start;			/* MESSAGE: the sender's start */
	NodePosition position;		/* MESSAGE: what the sender had then */
	union
	{
		const uint8_t *frame;	/* MESSAGE */
		const Machine *machine; /* APPLY_DURABLE */
		const Snapshot *snapshot;	/* SNAPSHOT, INSTALLED */
	};
} SimEvent;

typedef struct Sched
{
	SimEvent   *heap;
	size_t		n;
	size_t		capacity;
	uint64_t	posted;
	uint64_t	handled;
} Sched;

extern void sched_reset(Sched *sched);
extern void sched_post(Sched *sched, SimEvent event);
extern bool sched_next(Sched *sched, RaftTime until, SimEvent *event);
extern bool sched_take(Sched *sched, bool (*matches) (const SimEvent *event, const void *arg),
					   const void *arg, SimEvent *event);

/* ------------------------------------------------------------ network.c */

#define NETWORK_KEPT	32		/* number of frames kept for replays */

typedef struct SentFrame
{
	RaftNodeId	to;
	uint32_t	size;
	const uint8_t *frame;
	NodeStart  *start;
	NodePosition position;
} SentFrame;

typedef struct Network
{
	bool		enabled[SIM_MAX_NODES + 1][SIM_MAX_NODES + 1];
	bool		refused[SIM_MAX_NODES + 1][SIM_MAX_NODES + 1];	/* while a link is not enabled, its
																 * sender knows; only in scripts */
	bool		silent;			/* no sender learns that a link is not enabled */
	bool		unreliable;
	bool		unordered;		/* nothing is lost, but messages may overtake each other */
	bool		long_reordering;
	bool		long_delays;
	uint32_t	duplicate_percent;	/* 0 in the ladder */
	uint32_t	corrupt_percent;	/* flips a bit; 0 in the ladder */
	uint32_t	replay_percent; /* delivers a copy seconds later; 0 in the ladder */
	RaftTime	distance;		/* delays every message by this; 0 in the ladder */
	bool		damaged;		/* a frame was damaged: the decoder may refuse one from now on */

	/* for an unreliable network */
	uint32_t	loss_percent;
	RaftTime	request_delay;	/* maximum */
	RaftTime	reply_delay;	/* maximum, except with long reordering */

	RaftTime	last_arrival[SIM_MAX_NODES + 1][SIM_MAX_NODES + 1];
	bool		unreachable_posted[SIM_MAX_NODES + 1][SIM_MAX_NODES + 1];
	uint64_t	requests[SIM_MAX_NODES + 1];	/* number of requests that this server handled */
	uint64_t	rejections[SIM_MAX_NODES + 1];	/* number of appends that this server refused */
	uint64_t	bytes;			/* total sent by all nodes */
	uint64_t	messages;		/* total sent by all nodes */
	uint64_t	connection[SIM_MAX_NODES + 1][SIM_MAX_NODES + 1];	/* grows with each reset of the
																	 * connection */
	SentFrame	sent[SIM_MAX_NODES + 1][NETWORK_KEPT];	/* the latest frames of each node */
	uint64_t	n_sent[SIM_MAX_NODES + 1];
} Network;

extern const uint8_t sim_group[RAFT_GROUP_ID_BYTES];

extern void network_init(Sim *sim);
extern void network_send(Sim *sim, Node *from, const RaftMessage *message);
extern void network_reset(Sim *sim, RaftNodeId from, RaftNodeId to);
extern void network_replay(Sim *sim, RaftNodeId from, uint32_t n);
extern void network_deliver(Sim *sim, const SimEvent *event);
extern void network_unreachable(Sim *sim, const SimEvent *event);

/* --------------------------------------------------------------- node.c */

typedef struct ProposeResult
{
	bool		placed;
	RaftIndex	first;
	RaftTerm	term;
	RaftNodeId	leader;			/* refused: the leader, 0 = unknown */
	bool		full;			/* refused: the log is full */
	/* the process died meanwhile: the entries may have been placed or not */
	bool		died;
	bool		forwarded;		/* the entries were passed to the leader */
} ProposeResult;

/* The data of an entry that is an operation of a client. */
typedef struct ClientCommand
{
	uint64_t	magic;
	uint32_t	client;
	uint32_t	kind;			/* an OpKind */
	uint64_t	key;
	uint64_t	serial;			/* grows with each operation of the client */
	uint64_t	argument;
	uint64_t	expected;
} ClientCommand;

typedef enum RequestState
{
	REQUEST_NONE,
	REQUEST_PLACED,				/* a command that this node has proposed */
	REQUEST_FORWARDED,			/* a command that it has passed to the leader, and repeats */
	REQUEST_RETRIES,			/* a command that was not placed, and will be proposed again */
	REQUEST_ASKS,				/* a read that waits for its index */
	REQUEST_READS				/* a read that waits until this index is applied */
} RequestState;

/* What a node does for one client (requests.c). */
typedef struct Request
{
	RequestState state;
	uint32_t	client;
	uint64_t	attempt;
	uint64_t	timer;			/* number of its latest timer */
	RaftEntry	entry;
	RaftTerm	term;			/* in which it was proposed or forwarded */
	uint64_t	round;			/* of the latest message that has passed it on */
	ClientCommand command;		/* of a read */
	uint64_t	context;
	RaftIndex	index;
} Request;

struct Node
{
	RaftNodeId	id;
	bool		up;
	bool		spare;			/* not a member yet, and not started */
	bool		witness;		/* has a log and no state machine */
	bool		connected;		/* according to the test */
	bool		stopped;		/* a write failed, and the core has stopped */
	bool		out;			/* its disk cannot be trusted: it must not start again */
	RaftTime	paused_until;	/* the process is stopped until then, and its events wait */
	RaftTime	starved_until;	/* no tick is delivered before this time */
	uint64_t	crash_in;		/* the process dies before this action, counted from now; 0 = not */
	/* the same, counted from when it gets the role ambush_as; 0 = not */
	uint64_t	ambush;
	RaftRole	ambush_as;
	uint64_t	boot;			/* boot count */
	/* start of the server; the applier survives a restart of the node's worker */
	uint64_t	life;
	void	   *memory;
	RaftCore   *core;
	SimLog		log;
	uint64_t	log_capacity;	/* size of its log in bytes of records; 0 = unlimited */
	Disk		disk;
	Disk	   *image;			/* an older state of the disk; NULL = none */
	uint64_t	image_of;		/* the file that the image is or was copied from */
	NodeStart  *start;			/* the current start, or the last one */
	bool		older;			/* it returned with less than it had, and must not be accepted */
	uint32_t	losses;			/* number of times that it returned with another disk */
	struct LostLog *lost;		/* logs that it had before, and may have acknowledged */

	RaftStatus	status;			/* after the last step */
	RaftStatus	before;			/* before the last step, for the invariants */
	RaftOp		written;		/* last op that the core has started */
	RaftOp		synced;			/* last op that was reported to the core as durable */
	RaftIndex	ready;			/* entries up to here may be applied */
	RaftIndex	visible;		/* applied, according to the applier */
	RaftIndex	told_visible;	/* applied, as reported to the core */
	RaftIndex	told_durable;
	Machine		machine;		/* state at "visible" */
	RaftIndex	applying;		/* last entry of the current apply, 0 = none */
	RaftIndex	apply_first;	/* its first entry */
	uint64_t	apply_number;	/* number of the current apply */
	RaftTime	apply_slow;		/* maximum extra duration of an apply */
	RaftTime	applier_down_until;
	RaftIndex	stuck_at;		/* the applier cannot apply this entry; 0 = none */
	bool		told_stuck;
	RaftTime	unavailable_until;	/* its host could not serve clients until then */
	bool		told_unavailable;
	RaftHealth	indexes;		/* reported whenever the applier has made progress */
	bool		copying;		/* a snapshot of another node's state machine is under way */
	const Snapshot *installed;	/* reported to the core in this step */
	RaftTime	tick_at;		/* time of the earliest tick posted, 0 = none */
	RaftTime	deadline;		/* by its own clock */
	RaftTime	stepped;		/* time of the last step, by its own clock */
	ProposeResult result;
	Request		requests[MACHINE_CLIENTS];	/* by client */
	uint64_t	timers;			/* number of timers of requests so far */
	uint64_t	context;		/* of its latest read */
	bool		configuring;	/* its host is proposing a configuration */
	RaftConfig	configured;		/* the configuration that was active then */

	/* the entries that were sent last, because several peers often get the same ones */
	RaftIndex	range_first;	/* 0 = none */
	RaftIndex	range_last;
	const uint8_t *range;
	uint32_t	range_size;

	/* its clock showed clock_local at clock_true, and has run at clock_rate since then */
	RaftTime	clock_true;
	RaftTime	clock_local;
	uint32_t	clock_rate;		/* in thousandths */
};

extern void node_start(Sim *sim, Node *node);
extern void node_restart_worker(Sim *sim, Node *node);
extern void node_crash(Sim *sim, Node *node);
extern void node_settings(Sim *sim, Node *node);
extern RaftTime node_clock(const Sim *sim, const Node *node);
extern void node_set_clock(Sim *sim, Node *node, RaftTime step, uint32_t rate);
extern void node_compact(Sim *sim, Node *node, RaftIndex upto);
extern void node_stop_apply(Node *node);
extern void node_stick_applier(Node *node);
extern void node_unstick_applier(Sim *sim, Node *node);
extern void node_kill_applier(Sim *sim, Node *node, RaftTime until);
extern uint64_t node_room(const Node *node, const RaftMessage *message);
extern uint64_t node_log_bytes(const Node *node);
extern void node_step(Sim *sim, Node *node, const RaftEvent *event);
extern void node_handle(Sim *sim, const SimEvent *event);
extern ProposeResult node_propose(Sim *sim, Node *node, const RaftEntry *entries, uint32_t n);

/* ----------------------------------------------------------- requests.c */

extern void requests_submit(Sim *sim, Node *node, uint32_t client, uint64_t attempt,
							const RaftEntry *entry);
extern void requests_refused(Sim *sim, Node *node, uint64_t round, RaftRefusal reason);
extern void requests_sent(Node *node, const RaftMessage *message);
extern void requests_read(Sim *sim, Node *node, uint32_t client, uint64_t attempt,
						  const ClientCommand *command);
extern void requests_read_index(Sim *sim, Node *node, uint64_t context, RaftIndex index);
extern void requests_wake(Sim *sim, Node *node, const SimEvent *event);
extern void requests_applied(Sim *sim, Node *node, RaftIndex index, const LogEntry *entry,
							 const MachineAnswer *answer);
extern void requests_installed(Sim *sim, Node *node);

/* ---------------------------------------------------------- snapshots.c */

extern void snapshots_need(Sim *sim, Node *node, RaftNodeId leader, RaftIndex at_least);
extern void snapshots_arrive(Sim *sim, Node *node, const SimEvent *event);
extern void snapshots_report(Sim *sim, Node *node, const Snapshot *snapshot);
extern void snapshots_recover(Sim *sim, Node *node, RaftBoot *boot);
extern bool snapshots_is_ahead(const Disk *disk, RaftIndex index);

/* ------------------------------------------------------------ history.c */

/* A committed entry.  It never changes again. */
typedef struct Committed
{
	LogEntry	entry;
	RaftTerm	by_term;		/* term of the leader that committed it first */
	bool		applied;		/* applied by some node; then the digest of the state machine */
	uint64_t	machine;
} Committed;

/* What a client knows about a command that it has offered. */
typedef struct Offer
{
	RaftNodeId	node;
	bool		placed;			/* false = refused: it must never be applied */
	bool		unknown;		/* the node died meanwhile: placed or not */
	RaftIndex	index;
	RaftTerm	term;
	RaftIndex	committed_at;	/* 0 = not yet */
	RaftTime	committed_time;
} Offer;

typedef struct History
{
	RaftNodeId *leader_of;		/* by term */
	size_t		n_terms;
	RaftNodeId *cast[SIM_MAX_NODES + 1];	/* vote by term, as observed */
	size_t		n_cast[SIM_MAX_NODES + 1];
	Committed  *committed;		/* by index - 1 */
	size_t		committed_capacity;
	RaftIndex	commit;			/* highest commit index of any node */
	RaftIndex  *command_index;	/* by command number - 1 */
	size_t		command_capacity;
	uint64_t	commands;
	Offer	   *offers;			/* by serial - 1 */
	size_t		offers_capacity;
	uint64_t	n_offers;
	uint64_t	installed;		/* snapshots */
	/* last entry dropped by any node: applied there, or all members had it */
	RaftIndex	dropped;
	RaftTerm	newest_seen[SIM_MAX_NODES + 1]; /* highest durable term */
	RaftConfig	config;			/* the newest committed one */
} History;

extern void history_leader(Sim *sim, Node *node, RaftTerm term);
extern void history_vote(Sim *sim, Node *node, RaftTerm term, RaftNodeId vote);
extern void history_append(Sim *sim, Node *node, RaftIndex index, const LogEntry *entry);
extern void history_commit(Sim *sim, Node *node, RaftIndex index, const LogEntry *entry);
extern void history_applied(Sim *sim, Node *node, RaftIndex index, uint64_t machine);
extern const Committed *history_committed(Sim *sim, RaftIndex index);
extern Offer *history_offer(Sim *sim, uint64_t serial);
extern uint64_t history_new_offer(Sim *sim, RaftNodeId node);
extern void history_reset(Sim *sim);

/* --------------------------------------------------------- invariants.c */

extern void invariants_write(Sim *sim, Node *node, const RaftWrite *write);
extern void invariants_proposal_config(Sim *sim, Node *node, RaftIndex index,
									   const RaftEntry *entry);
extern bool invariants_is_promise(const RaftMessage *message, RaftNodeId *vote);
extern void invariants_send(Sim *sim, Node *node, const RaftMessage *message, RaftOp after);
extern void invariants_commit(Sim *sim, Node *node, RaftIndex commit, RaftIndex ready);
extern void invariants_apply(Sim *sim, Node *node, RaftIndex index);
extern void invariants_install(Sim *sim, Node *node, const Snapshot *snapshot);
extern void invariants_drop(Sim *sim, const Node *node, RaftIndex upto);
extern void invariants_durable(Sim *sim, Node *node);
extern void invariants_recovered(Sim *sim, Node *node, const RaftBoot *boot);
extern void invariants_leader(Sim *sim, Node *node);
extern void invariants_after_step(Sim *sim, Node *node);
extern const char *invariant_name(int number);

/* ------------------------------------------------------------ the run */

/* Properties of the simulated world, drawn from the seed. */
typedef struct SimSettings
{
	RaftSettings core;
	RaftTime	disk_latency;	/* 0 = writes are atomic and instant */
	bool		crash_keeps_some;	/* false = a crash loses everything that is not durable */
	RaftTime	apply_delay;
	RaftTime	apply_durable_delay;
	RaftTime	tick_lateness;
	uint32_t	early_tick_percent;
	bool		compact;
	/* always as far as allowed; false = up to a random entry before that */
	bool		compact_to_tip;
	RaftIndex	compact_interval;	/* only before multiples of this index; 0 = anywhere */
	bool		keep_for_all;	/* keeps entries that some member does not have */
	RaftTime	snapshot_time;	/* maximum duration of a snapshot of a state machine */
	uint32_t	snapshot_break_percent;
	uint32_t	snapshot_twice_percent; /* makes a second snapshot at the same time */
	uint32_t	max_pending;	/* limits of the core */
	uint32_t	max_held;
	uint32_t	max_runs;
	uint32_t	voters;			/* set of servers, one bit each; 0 = all of them */
	uint32_t	outgoing;		/* the same; 0 = none; servers in neither set are learners */
	bool		forming;		/* no log is known yet, so every decision needs all voters */
	uint32_t	witnesses;		/* a set of servers that have no data */
	uint32_t	spares;			/* the last servers are not members yet */
	bool		change_rests;	/* no leader continues a change of the members */
	/* in the last phase only this server is linked with all others; 0 = all are */
	RaftNodeId	bridge;
	bool		one_way;		/* links between the others work in one direction only */

	/* clients: none in the ladder */
	uint32_t	clients;		/* <= MACHINE_CLIENTS - 2, because the last one audits */
	RaftTime	client_pause;	/* maximum pause between two operations */
	RaftTime	client_timeout; /* minimum time to wait for an answer */
	uint32_t	client_keys;	/* 1..MACHINE_KEYS */
	uint32_t	client_bytes;	/* maximum size of a command beyond what it needs */
	uint32_t	client_gives_up_percent;	/* gives up after a timeout; otherwise it tries again */
	/* reads by read index or lease; the others go through the log */
	uint32_t	client_index_percent;
} SimSettings;

typedef struct SimFailure
{
	int			invariant;		/* 0 = a check of the test itself */
	char		what[400];
	RaftTime	at;
} SimFailure;

struct Sim
{
	const char *test;
	uint64_t	seed;
	uint32_t	n;				/* number of servers, with ids 1..n; 0 = the test creates its own */
	RaftTime	now;
	RaftTime	limit;
	SimSettings settings;
	Sched		sched;
	Network		network;
	Node		nodes[SIM_MAX_NODES + 1];
	History		history;

	Rng			rng_test;		/* for choices of the test */
	Rng			rng_network;
	Rng			rng_disk;
	Rng			rng_host;
	Rng			rng_clients;
	Rng			rng_identity;
	uint64_t	files;			/* number of disks and clones made so far */

	bool		tracing;		/* lines are formatted */
	bool		trace_print;	/* lines are printed */
	void		(*trace_to) (Sim *sim,
							 const char *line); /* lines are also passed to this function, without
												 * the time */
	bool		drawing;		/* lines are also passed to svg.c */
	uint64_t	trace_hash;
	uint64_t	trace_lines;

	jmp_buf		failed;
	SimFailure	failure;
	uint32_t	next_start;		/* one(): the server that gets the next command */
	bool		settled;		/* permanently faulty servers no longer fail and return */
	Plan	   *plan;			/* of this run; NULL = none */
	struct Clients *clients;	/* NULL = none */
};

extern void *panicked_host;		/* host of the core that stopped last */
extern Sim *current_sim;		/* for raft_host_panic() */

/* Ends the run, which has passed. */
#define SIM_ENDED 2
extern void sim_end(Sim *sim, const char *why) __attribute__((noreturn));

extern void sim_fail(Sim *sim, int invariant, const char *format,...)
			__attribute__((format(printf, 3, 4), noreturn));

#define sim_check(sim, condition, ...) \
	do { \
		if (!(condition)) \
			sim_fail((sim), 0, __VA_ARGS__); \
	} while (0)

/* ------------------------------------------------------------ clients.c */

extern void clients_start(Sim *sim);
extern void clients_wake(Sim *sim, const SimEvent *event);
extern void clients_applied(Sim *sim, RaftIndex index, const MachineAnswer *answer);
extern bool clients_is_waiting(Sim *sim, const Node *node, uint32_t id, uint64_t attempt);
extern bool clients_are_paused(const Sim *sim);
extern void clients_answer(Sim *sim, const Node *node, uint32_t id, uint64_t attempt,
						   const MachineAnswer *answer);
extern void clients_pause(Sim *sim, bool paused);
extern void clients_finish(Sim *sim, bool audit);

/* ----------------------------------------------------------- liveness.c */

extern void liveness_end_if_full_of_terms(Sim *sim);

/* -------------------------------------------------------------- trace.c */

extern void trace_line(Sim *sim, const char *format,...) __attribute__((format(printf, 2, 3)));
#define TRACE_BODY		100
extern void trace_body(char *out, size_t size, const RaftMessage *message);
extern void trace_message(Sim *sim, const char *verb, const RaftMessage *message);
extern void trace_write(Sim *sim, const Node *node, const RaftWrite *write);

#define sim_trace(sim, ...) \
	do { \
		if ((sim)->tracing) \
			trace_line((sim), __VA_ARGS__); \
	} while (0)

/* ------------------------------------------------------------ members.c */

extern RaftEntry members_bootstrap(Sim *sim, RaftTerm term);
extern uint8_t members_flags(Sim *sim, RaftNodeId id);
extern bool members_are_quorum(const RaftConfig *config, uint32_t mask);
extern bool members_can_go_on(const RaftConfig *config, uint32_t mask);
extern void members_carry_on(Sim *sim, Node *node);
extern void members_committed(Sim *sim, RaftIndex index, const LogEntry *entry);
extern void members_join(Sim *sim, const SimEvent *event);

/* ------------------------------------------------------------ cluster.c */

typedef struct Command
{
	const void *data;
	uint32_t	size;
} Command;

typedef struct Started
{
	bool		leader;			/* false = refused */
	uint64_t	command;		/* its number among all commands */
	RaftIndex	index;
	RaftTerm	term;
	uint64_t	serial;
} Started;

extern void cluster_prepare(Sim *sim, uint32_t n);
extern void cluster_boot(Sim *sim);
extern void cluster_init(Sim *sim, uint32_t n);
extern bool cluster_is_quorum(Sim *sim, uint32_t mask);
extern bool cluster_can_go_on(Sim *sim, uint32_t mask);
extern void cluster_sleep(Sim *sim, RaftTime duration);
extern bool cluster_until(Sim *sim, RaftTime duration, RaftTime step,
						  bool (*condition) (Sim *sim, void *arg), void *arg);
extern RaftNodeId cluster_nth(Sim *sim, RaftNodeId node, uint32_t distance);

extern Command cluster_number(uint64_t number);
extern Command cluster_random_command(Sim *sim, uint32_t size);

extern RaftNodeId cluster_one_leader(Sim *sim);
extern void cluster_no_leader(Sim *sim);
extern RaftTerm cluster_same_term(Sim *sim);
extern uint32_t cluster_committed(Sim *sim, uint64_t command, Command *value);
extern uint64_t cluster_one(Sim *sim, Command command, uint32_t n, bool retry);
extern bool cluster_wait(Sim *sim, uint64_t command, uint32_t n, RaftTerm term, Command *value);
extern Started cluster_start(Sim *sim, RaftNodeId node, Command command);
extern uint64_t cluster_start_anywhere(Sim *sim, Command command);
extern RaftTerm cluster_term(Sim *sim, RaftNodeId node);
extern uint64_t cluster_requests(Sim *sim);

extern void cluster_connect(Sim *sim, RaftNodeId node);
extern void cluster_disconnect(Sim *sim, RaftNodeId node);
extern void cluster_crash(Sim *sim, RaftNodeId node);
extern void cluster_restart(Sim *sim, RaftNodeId node);

/* --------------------------------------------------------------- tests */

typedef struct SimTest
{
	const char *name;
	const char *group;			/* A, B, C, D, E, simulate, order, lesson, script, self, unit */
	uint32_t	servers;		/* 0 = the test creates its own */
	uint32_t	max_seeds;		/* 0 = as many as requested */
	void		(*run) (Sim *sim);
} SimTest;

extern const SimTest ladder_a_tests[];	/* each list ends with a NULL name */
extern const SimTest ladder_b_tests[];
extern const SimTest ladder_c_tests[];
extern const SimTest ladder_d_tests[];
extern const SimTest ladder_e_tests[];
extern const SimTest simulate_tests[];
extern const SimTest formation_tests[];
extern const SimTest lesson_tests[];
extern const SimTest lesson_fault_tests[];
extern const SimTest unordered_tests[];
extern const SimTest plan_tests[];
extern const SimTest linearize_tests[];
extern const SimTest image_tests[];
extern const SimTest lesson_health_tests[];
extern const SimTest lesson_transfer_tests[];
extern const SimTest lesson_witness_tests[];
extern const SimTest order_tests[];

#endif							/* RAFT_TEST_SIM_SIM_H */
