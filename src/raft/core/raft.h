/*-------------------------------------------------------------------------
 *
 * raft.h
 *	  The Raft algorithm as a state machine in plain C: one event in, a list of
 *	  actions out.
 *
 * The core does no I/O, reads no clock, allocates nothing after raft_core_init(), and
 * always returns to its caller.  Events tell it the time, a seed makes its random numbers,
 * and it returns actions for everything that must be done outside.  The PostgreSQL
 * server and the simulator (test/sim) link the same objects.
 *
 * The core knows term runs (index, term), configurations and the progress of each peer.
 * The host keeps the payloads; messages refer to them by ranges of indexes.
 *
 * Rules for the host
 *	- Execute the actions of a step in order, before the next step.  Pointers in an
 *	  action are valid until the next call of raft_step().
 *	- Each RAFT_ACTION_WRITE has an op number, which grows by one and is never reused.
 *	  Report it with RAFT_EVENT_WRITE_DURABLE, which covers all earlier ops, too.
 *	- The core holds back everything that depends on a write until the write is durable.
 *	  "after" in RAFT_ACTION_SEND is the op on which the message depends: the write of
 *	  term and vote or, for an acknowledgement, of the acknowledged entries, whichever
 *	  is later.  Assert that it is durable (op 0: no dependency).
 *	- The clock starts above 0 and never goes back.  Each core may have its own.  Read
 *	  it after you have taken the message or request of the event, not before.
 *	- Messages may be lost, delayed, duplicated or reordered.  Check who sent them and
 *	  that they are intact, and have room for RAFT_MAX_MESSAGE_ENTRIES decoded entries.
 *	- When this node becomes the leader, report RAFT_EVENT_PEER_UNREACHABLE again for each
 *	  connection that is still broken.
 *	- Only one thread at a time may use a core.  Cores share nothing.
 *
 * Reads
 *	- To read what has been committed by now, pass RAFT_EVENT_READ with a new context: a
 *	  number higher than all before it, also those of earlier starts.  RAFT_ACTION_READ
 *	  then returns an index for all reads up to this context.  Once the state machine
 *	  has applied that entry, they can be answered from it.
 *	- Ask again, always with a new context, if the read is refused, if RAFT_ACTION_ROLE
 *	  reports another leader or term, or if there is no answer for a while.
 *	- With leases (settings.lease) the clocks of all members must run equally fast, apart
 *	  from a tenth, and must not stop while the machine sleeps.
 *
 * Forwarded proposals
 *	- A follower passes proposals to its leader with RAFT_EVENT_FORWARD.  Success needs no
 *	  answer: the entry itself arrives, and has its origin.
 *	- The messages can be lost.  So pass the same entries again if they do not arrive, in
 *	  the same term.  The leader places each serial number only once in a term.
 *	- When the term is over, wait until an entry of a newer term is applied.  If yours has
 *	  not been applied by then, it never will be, and can be proposed again.
 *
 * Members that cannot apply
 *	- Report the applier's progress with RAFT_EVENT_APPLIED, and also when it gets stuck or
 *	  continues, or the host becomes unable or able to serve clients.  The core then sees to it
 *	  that a healthier member leads (health.c).
 *	- Propose no more than raft_core_quorum_room() if a client waits for the outcome.
 *
 * How to start
 *	- Every member's log starts with the same entry, of kind RAFT_ENTRY_CONFIG, at index
 *	  1 in term 1, committed and applied.  Its term is the first RaftBoot.term, so no
 *	  core boots in term 0.
 *	- Each start uses a new RaftInit.boot, made durable before the first message is sent.
 *	  Round numbers start with it; otherwise answers to an earlier start would count.
 *	- Call raft_core_init(), then pass RAFT_EVENT_BOOT with the durable state.  That step
 *	  reports the role, the commit index and the configuration, like any other step.
 *
 * Never
 *	- report a write as durable that the disk may still lose, or boot from less than
 *	  was reported as durable: a node that has lost its log is a different member
 *	- retry a failed write: report RAFT_EVENT_WRITE_FAILED, and restart
 *	- report RAFT_EVENT_PEER_UNREACHABLE for a lost message: it means that the
 *	  connection broke.  Each such report about a leader makes its follower start a
 *	  campaign soon, so that a healthy group would keep changing leaders
 *	- give two nodes the same identity, or change a core by anything but events
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CORE_RAFT_H
#define RAFT_CORE_RAFT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

static inline uint64_t
raft_min(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static inline uint64_t
raft_max(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

typedef uint64_t RaftIndex;		/* position of an entry in the log, from 1 */
typedef uint64_t RaftTerm;		/* election term, from 1; 0 = before any */
typedef uint64_t RaftOp;		/* number of a write, from 1; 0 = none */
typedef uint64_t RaftTime;		/* microseconds of a clock that never goes back */
typedef uint32_t RaftNodeId;	/* identity of a node, from 1; 0 = none */

/*
 * Limits of a core.  The compiler's command line can lower each of them: test/explore
 * copies and hashes whole cores millions of times.
 */
#ifndef RAFT_MAX_MEMBERS
#define RAFT_MAX_MEMBERS	15	/* limit on the voters of both configurations, plus the learners */
#endif
#ifndef RAFT_MAX_HELD
#define RAFT_MAX_HELD		16	/* limit on the messages that wait for a write to become durable */
#endif
#ifndef RAFT_MAX_PENDING
#define RAFT_MAX_PENDING	64	/* limit on the writes that are not durable yet */
#endif
#ifndef RAFT_MAX_RUNS
#define RAFT_MAX_RUNS		16384	/* limit on the number of terms that have entries in the log */
#endif
#ifndef RAFT_MAX_INFLIGHT
#define RAFT_MAX_INFLIGHT	64	/* upper bound of settings.max_inflight */
#endif
#ifndef RAFT_FORWARD_WINDOW
#define RAFT_FORWARD_WINDOW	4096	/* how many serial numbers of each member we remember, to
									 * recognize resent proposals; a multiple of 64 */
#endif
#define RAFT_MAX_CONFIGS	2	/* we keep the newest configuration, and the one that a truncation
								 * would bring back */
#define RAFT_MAX_MESSAGE_ENTRIES	8192	/* limit on the entries in one message */
/* Size of an entry in the log and on the wire, without its data. */
#define RAFT_ENTRY_OVERHEAD	68
/* Means "no limit": a host may report more room than this, a message never contains more. */
#define RAFT_ROOM_ENOUGH	(UINT64_MAX / 2)

#define RAFT_MAX_BURST		4	/* limit on the appends to one peer in one step */
#define RAFT_MAX_ACTIONS	(16 + RAFT_MAX_HELD + RAFT_MAX_MEMBERS * (RAFT_MAX_BURST + 3))

typedef enum RaftRole
{
	RAFT_FOLLOWER,
	RAFT_PRECANDIDATE,
	RAFT_CANDIDATE,
	RAFT_LEADER
} RaftRole;

/* How fit a member is to lead; the lower, the better.  The numbers are used on the wire. */
typedef enum RaftHealth
{
	RAFT_HEALTHY = 0,
	RAFT_INDEX_FAILED = 1,		/* its host has failed to build an index of a table */
	RAFT_INDEXING = 2,			/* its host is still building such an index, or is not ready to
								 * lead for another passing reason */
	RAFT_LAGGING = 3,			/* entries wait longer than settings.max_replay_lag */
	RAFT_UNAVAILABLE = 4,		/* its host could not serve clients, whatever it has applied */
	RAFT_STUCK = 5				/* the next entry fails again and again */
} RaftHealth;

/* Kinds of log entries.  The core interprets the first two; all higher numbers are the host's. */
typedef enum RaftEntryKind
{
	RAFT_ENTRY_NOOP = 1,		/* first entry of each leader (§8) */
	RAFT_ENTRY_CONFIG = 2,		/* a configuration, active as soon as it is appended (§6) */
	RAFT_ENTRY_HOST = 3			/* first kind that belongs to the host */
} RaftEntryKind;

/* Origin of a proposal, so that its node can wake the proposer. */
typedef struct RaftOrigin
{
	RaftNodeId	node;			/* 0 = the core itself */
	uint32_t	slot;			/* the proposer's proposal slot on that node */
	uint64_t	serial;			/* unique within the node, never reused */
} RaftOrigin;

/* A log entry.  In a proposal the term is 0, and the core assigns it. */
typedef struct RaftEntry
{
	RaftTerm	term;
	uint64_t	clock;			/* microseconds that the group has run, by monotonic clocks */
	uint64_t	wall_clock;		/* the leader's wall clock, in microseconds since 1970; only for
								 * display */
	RaftOrigin	origin;
	uint8_t		kind;			/* RaftEntryKind, or one of the host's kinds */
	uint32_t	size;			/* bytes of data */
	const uint8_t *data;
} RaftEntry;

/* A run of entries of the same term, from first up to the next run. */
typedef struct RaftRun
{
	RaftIndex	first;
	RaftTerm	term;
} RaftRun;

/* Flags of a member.  At least one of the first three is set. */
#define RAFT_MEMBER_VOTER		0x01	/* votes in the current (incoming) configuration */
#define RAFT_MEMBER_OUTGOING	0x02	/* votes in the outgoing one: joint consensus (§6) */
#define RAFT_MEMBER_LEARNER		0x04	/* has no vote; together with VOTER: will become a learner */
#define RAFT_MEMBER_WITNESS		0x08	/* stores only the log, and leads only until another member
										 * can */
/* Planned configuration changes, which only the host interprets. */
#define RAFT_MEMBER_JOINING		0x10	/* a learner that becomes a voter once it has caught up */
#define RAFT_MEMBER_LEAVING		0x20	/* loses its vote once the JOINING members have theirs */

#define RAFT_MEMBER_VOTES		(RAFT_MEMBER_VOTER | RAFT_MEMBER_OUTGOING)

/* Returns true if a member with these flags votes and has data. */
static inline bool
raft_member_may_lead(uint8_t flags)
{
	return (flags & (RAFT_MEMBER_VOTER | RAFT_MEMBER_WITNESS)) == RAFT_MEMBER_VOTER;
}

/*
 * Returns a node's bit in a mask of the members that somebody cannot reach.  If two members share a
 * bit, both seem unreachable when one is, which errs on the safe side.
 */
static inline uint64_t
raft_node_bit(RaftNodeId id)
{
	return UINT64_C(1) << (id % 63);
}

typedef struct RaftMember
{
	RaftNodeId	id;
	uint8_t		flags;
	uint64_t	log_id;			/* ID of the log with which the member votes; 0 = not known yet */
} RaftMember;

/*
 * A configuration, and the position of its entry.
 *
 * An identified configuration contains the ID of each voter's log.  Any other configuration is used only while the
 * group is being formed, and every decision then needs all voters: a voter that no member has met yet could have
 * been replaced by one that has lost its votes and entries.
 *
 * Each id is assigned once, to one log.  A node that returns gets a new id, because it
 * may have forgotten its votes and entries under the old one.
 */
typedef struct RaftConfig
{
	RaftIndex	index;
	RaftTerm	term;			/* set by the core; 0 = the entry was dropped */
	RaftNodeId	highest_id;		/* highest id ever assigned in this group; never decreases */
	bool		identified;		/* true if the IDs of all voters' logs are known */
	uint32_t	n_members;		/* <= RAFT_MAX_MEMBERS, ids ascending, unique */
	RaftMember	members[RAFT_MAX_MEMBERS];
} RaftConfig;

/* The types of messages. The numbers are used on the wire, and must never get another meaning. */
typedef enum RaftMessageType
{
	RAFT_MSG_PREVOTE = 1,		/* would the recipient vote for us in the next term? */
	RAFT_MSG_PREVOTE_REPLY = 2,
	RAFT_MSG_VOTE = 3,			/* RequestVote (§5.2) */
	RAFT_MSG_VOTE_REPLY = 4,
	RAFT_MSG_APPEND = 5,		/* AppendEntries (§5.3); without entries, a heartbeat */
	RAFT_MSG_ACCEPTED = 6,		/* answer to APPEND: the logs agree at the previous entry */
	RAFT_MSG_REJECTED = 7,		/* answer to APPEND: they do not */
	RAFT_MSG_NEWER_TERM = 8,	/* answer to a request of an older term */
	RAFT_MSG_TRANSFER = 9,		/* from the leader: you have all entries, start an election now */
	RAFT_MSG_READ = 10,			/* asks the leader for a read index; "round" is the read's context
								 * number */
	RAFT_MSG_READ_INDEX = 11,	/* answer to READ */
	RAFT_MSG_FORWARD = 12,		/* proposals for the leader of this very term */
	RAFT_MSG_FORWARD_REFUSED = 13	/* answer to FORWARD, if the leader has not appended the
									 * entries */
} RaftMessageType;
#define RAFT_MSG_TYPE_MAX 13

/*
 * A message between nodes: a common header, and a body for each type.
 *
 * ACCEPTED reports what is durable ("match"), and what was received and agrees with the
 * leader's log, durable or not ("received").  REJECTED contains the follower's best guess
 * where the logs still agree, from which the leader continues (§5.3, fast back-up).  Both
 * say how many bytes of entries the follower can take after "received" or the hint, so
 * that the leader does not send entries for which there is no room.
 */
typedef struct RaftMessage
{
	RaftMessageType type;
	RaftNodeId	from;
	RaftNodeId	to;
	uint32_t	n_entries;		/* number of entries in an APPEND (from previous + 1 on) or a
								 * FORWARD */
	uint64_t	boot;			/* sender's boot count */
	RaftTerm	term;			/* sender's current term */
	uint64_t	round;			/* in a request, a number unique to the sender; in a reply, that of
								 * the request */
	union
	{
		/* must be the largest body: an initializer that names no body then clears all bytes */
		struct
		{
			RaftIndex	previous;	/* index of the entry before those in the message */
			RaftTerm	previous_term;	/* term of that entry */
			RaftIndex	commit;
			RaftIndex	floor;	/* every member has the log durably up to this index */
			RaftIndex	first;	/* first index in the leader's log, <= previous + 1 */
			RaftTime	lease;	/* do not vote for others for this long from now on; 0 = no lease */
			RaftIndex	awaited;	/* report at once when you apply entries up to this one */
			RaftNodeId	source; /* a member that has applied the entry at which you are stuck, and
								 * could give you a Raft snapshot; 0 = none */
			bool		defer;	/* if the leader fails, let a healthier member campaign first */
		}			append;
		struct
		{
			RaftIndex	last;	/* last index of the candidate's log */
			RaftTerm	last_term;	/* term of that entry */
			bool		transfer;	/* true if the leader has asked for this election, so that
									 * voters may vote although they hear that leader */
		}			ask;		/* PREVOTE, VOTE */
		struct
		{
			bool		granted;
		}			answer;		/* PREVOTE_REPLY, VOTE_REPLY */
		struct
		{
			RaftIndex	match;
			RaftIndex	received;
			uint64_t	room;	/* free bytes in the sender's log; RAFT_ROOM_ENOUGH = no limit, or
								 * not known */
			uint64_t	priority;	/* as in RaftSettings */
			RaftIndex	applied;	/* last entry whose effects can be read on the sender */
			uint64_t	unreached;	/* mask of the members that the sender cannot reach */
			uint64_t	cost;	/* passed from host to host, for back pressure; 0 = none */
			RaftHealth	health;
		}			accepted;
		struct
		{
			RaftIndex	previous;	/* "previous" of the rejected append */
			RaftIndex	hint;
			RaftTerm	hint_term;
			uint64_t	room;	/* as in accepted */
		}			rejected;
		struct
		{
			bool		resigned;	/* true if the sender has stepped down, so that you may be
									 * missing entries */
		}			transfer;
		struct
		{
			RaftIndex	index;	/* the read index; 0 = refused, ask again */
		}			read_index;
		struct
		{
			uint32_t	reason; /* a RaftRefusal */
		}			forward_refused;
	};
	const RaftEntry *entries;	/* In a received message, its entries.  In a FORWARD to be sent,
								 * those of the event, whose term and records the host adds.  NULL
								 * in an APPEND to be sent: the host takes them from its log. */
} RaftMessage;

/* The settings of a core. Intervals are in microseconds, sizes in bytes. */
typedef struct RaftSettings
{
	RaftTime	heartbeat_interval; /* leader: sends something to each peer at least this often */
	RaftTime	election_timeout;	/* a follower waits this long, plus a random delay */
	RaftTime	commit_notice;	/* leader: tells an idle peer of a commit after this time */
	uint32_t	max_batch_bytes;	/* limit for a message's encoded entries, unless it has only
									 * one */
	uint32_t	max_inflight;	/* unanswered appends per peer, 1..RAFT_MAX_INFLIGHT */
	uint32_t	max_inflight_bytes;
	RaftTime	disk_timeout;	/* a leader whose write takes longer than this steps down, if a
								 * peer has been faster; 0 = never */
	uint32_t	priority;		/* a leader transfers the leadership to a member with a higher
								 * priority */
	uint32_t	urgent_priority;	/* leader: a member with at least this priority takes over
									 * after only a short wait; 0 = none does */
	RaftTime	lease;			/* leader: followers vote for no other node for this long, so that
								 * reads cost no messages; 0 = no leases; <= election_timeout */
	RaftTime	batch_delay;	/* leader: collects entries this long for peers that commits do not
								 * need (batching.c) */
	RaftTime	max_replay_lag; /* a node lags if it takes longer to apply an entry; 0 = never */
	bool		drains;			/* true if the host chooses when to begin a planned transfer; see
								 * RaftStatus.planned */
} RaftSettings;

/*
 * Supplied by the host: returns the last index of a batch that starts at first, ends at
 * last or earlier, and contains at least one entry but not more than max_bytes of encoded
 * entries otherwise.  Stores the size of the batch in *bytes.
 */
typedef RaftIndex (*RaftBatchEnd) (void *arg, RaftIndex first, RaftIndex last,
								   uint32_t max_bytes, uint32_t *bytes);

typedef struct RaftInit
{
	RaftNodeId	self;
	uint64_t	boot;			/* number of this start, from 1, durable; see "How to start" */
	uint64_t	seed;			/* seed for the random part of election timeouts */
	RaftSettings settings;
	RaftBatchEnd batch_end;
	void	   *batch_end_arg;
	void	   *host;			/* passed to raft_host_panic() to identify the core */
} RaftInit;

typedef enum RaftEventType
{
	RAFT_EVENT_BOOT,			/* first event, once: the durable state */
	RAFT_EVENT_TICK,			/* the deadline has been reached; an early tick is harmless */
	RAFT_EVENT_RECEIVE,			/* a message arrived */
	RAFT_EVENT_PROPOSE,			/* entries to append, all or none */
	RAFT_EVENT_WRITE_DURABLE,	/* every op up to this one is durable */
	RAFT_EVENT_WRITE_FAILED,	/* the state of the disk is unknown: the core stops */
	RAFT_EVENT_APPLIED,			/* reports the applier's progress; never on a witness */
	RAFT_EVENT_COMPACTED,		/* entries up to this index were dropped; all are durably applied */
	RAFT_EVENT_INSTALLED,		/* a Raft snapshot of another node was installed durably */
	RAFT_EVENT_PEER_UNREACHABLE,	/* the connection to a peer broke or was refused; not for lost
									 * messages */
	RAFT_EVENT_SETTINGS,		/* the settings have changed */
	RAFT_EVENT_RESIGN,			/* this node is about to stop: a leader transfers the leadership at
								 * once */
	RAFT_EVENT_TRANSFER,		/* transfer leadership to a peer; 0 = to the best one */
	RAFT_EVENT_READ,			/* clients want to read what has been committed by now */
	RAFT_EVENT_FORWARD			/* proposals for the leader that this node follows, all or none */
} RaftEventType;
typedef struct RaftBoot
{
	RaftTerm	term;			/* from 1 */
	RaftNodeId	vote;
	RaftIndex	first;			/* first index in the log; last + 1 when empty */
	RaftIndex	last;
	RaftTerm	base_term;		/* term of entry first - 1; 0 when first = 1 */
	RaftIndex	commit;			/* known to be committed, >= first - 1 */
	RaftIndex	applied;		/* durably applied, <= commit */
	const RaftRun *runs;		/* the terms of first..last, as ascending runs */
	uint32_t	n_runs;
	const RaftConfig *configs;	/* the newest configurations, ascending; the first may precede the
								 * log */
	uint32_t	n_configs;		/* 1..RAFT_MAX_CONFIGS */
	RaftTime	lease_length;	/* as in the last write */
} RaftBoot;

/* A copy of another node's state machine. */
typedef struct RaftSnapshot
{
	RaftIndex	index;			/* last entry that it contains */
	RaftTerm	term;			/* term of that entry */
	RaftTerm	known_in;		/* current term of its source, when it was taken or later */
	const RaftConfig *config;	/* the configuration that is active at "index" */
} RaftSnapshot;

typedef struct RaftEvent
{
	RaftEventType type;
	RaftTime	now;
	union
	{
		const RaftBoot *boot;
		struct
		{
			const RaftMessage *message;
			uint64_t	room;	/* bytes that received entries may take in the log, not counting
								 * what a truncation frees */
			uint64_t	unreached;	/* with an APPEND: raft_node_bit() of each member that our
									 * messages would not reach now */
			bool		sender_is_down; /* our connection to the sender has broken or was refused,
										 * and no new one is open yet */
		}			receive;
		struct
		{
			const RaftEntry *entries;
			uint32_t	n_entries;
		}			propose;
		RaftOp		op;			/* WRITE_DURABLE, WRITE_FAILED */
		struct
		{
			RaftIndex	visible;	/* last entry whose effects can be read */
			RaftIndex	durable;	/* last entry whose effects survive a crash */
			bool		stuck;	/* the entry after "visible" fails again and again */
			bool		unavailable;	/* the host could not serve clients */
			bool		starting;	/* the host has applied the log, and prepares to lead */
			RaftHealth	indexes;	/* state of the host's index builds: RAFT_HEALTHY,
									 * RAFT_INDEX_FAILED or RAFT_INDEXING */
			RaftIndex	awaited;	/* a client waits until a majority has applied this entry */
		}			applied;
		RaftIndex	compacted;
		const RaftSnapshot *installed;
		RaftNodeId	peer;
		const RaftSettings *settings;
		uint64_t	context;	/* for READ: a number that identifies the read, higher than all
								 * before; the first one is above RaftInit.boot << 32 */
		struct
		{
			const RaftEntry *entries;	/* as in a proposal; every one has an origin */
			uint32_t	n_entries;
			RaftTerm	term;	/* the term in which the entries were first forwarded; must be the
								 * current one */
		}			forward;
	}			u;
} RaftEvent;

typedef enum RaftActionType
{
	RAFT_ACTION_WRITE,
	RAFT_ACTION_SEND,
	RAFT_ACTION_COMMIT,
	RAFT_ACTION_PLACED,
	RAFT_ACTION_REFUSED,
	RAFT_ACTION_ROLE,
	RAFT_ACTION_PEER_LOST,
	RAFT_ACTION_CONTRADICTED,	/* the leader has replaced an entry that is committed here, so
								 * other members have lost entries; the core has stopped */
	RAFT_ACTION_SNAPSHOT_NEEDED,	/* our log cannot be continued or applied; repeated for as long
									 * as that lasts */
	RAFT_ACTION_TRANSFER,
	RAFT_ACTION_READ,
	RAFT_ACTION_FORWARD_REFUSED,
	RAFT_ACTION_CONFIG			/* always the last action of a step */
} RaftActionType;

typedef enum RaftWriteSource
{
	RAFT_WRITE_NOTHING,			/* only term and vote */
	RAFT_WRITE_EVENT,			/* entries of the event, after the first "skip" */
	RAFT_WRITE_NOOP				/* one no-op entry of this term, which the host makes */
} RaftWriteSource;

/* An atomic write: first term and vote, then the truncation, then the new entries. */
typedef struct RaftWrite
{
	RaftOp		op;
	RaftTerm	term;
	RaftNodeId	vote;
	RaftIndex	base;			/* if not 0, drop all entries and continue after this log index,
								 * the last one in the event's Raft snapshot */
	RaftIndex	truncate_from;	/* drop the entries from this one on; 0 = none */
	RaftWriteSource source;
	uint32_t	skip;			/* RAFT_WRITE_EVENT: number of entries of the event to skip */
	RaftIndex	first;			/* index of the first entry appended */
	uint32_t	n_entries;		/* number of entries appended; those of a proposal get "term" */
	RaftTime	lease_length;	/* longest time for which this node may have granted a lease; part
								 * of the hard state, like term and vote */
} RaftWrite;

typedef enum RaftRefusal
{
	RAFT_REFUSED_NOT_LEADER,
	RAFT_REFUSED_CONFIG_EARLY,	/* nothing is committed in this term yet, or the previous
								 * configuration is not: try again */
	RAFT_REFUSED_CONFIG_INVALID,	/* malformed, or may not follow the active one */
	RAFT_REFUSED_STOPPED,		/* a write failed */
	RAFT_REFUSED_TRANSFER,		/* leadership is being transferred, or the leader is a witness: try
								 * again, here or on the new leader */
	RAFT_REFUSED_SUCCESSOR,		/* TRANSFER: the peer cannot become leader, or no peer can */
	RAFT_REFUSED_SIZE,			/* FORWARD: the entries exceed max_batch_bytes: pass fewer */
	RAFT_REFUSED_FULL,			/* FORWARD: the leader's log is full; these serial numbers will not
								 * be appended in this term */
	RAFT_REFUSED_STRANGER,		/* FORWARD: the leader does not know this node as a member */
	RAFT_REFUSED_LATE			/* FORWARD: a serial number is too old to tell whether it was
								 * appended */
} RaftRefusal;
#define RAFT_REFUSAL_MAX RAFT_REFUSED_LATE

typedef struct RaftAction
{
	RaftActionType type;
	union
	{
		RaftWrite	write;
		struct
		{
			RaftMessage message;
			RaftOp		after;	/* the op on which the message depends; it is durable */
		}			send;
		struct
		{
			RaftIndex	commit; /* commit index */
			RaftIndex	ready;	/* min(commit, durable): entries up to here may be applied */
		}			commit;
		struct
		{
			RaftIndex	first;	/* index of the event's first entry */
			RaftTerm	term;	/* term of the event's entries */
			uint32_t	n_entries;
		}			placed;
		struct
		{
			RaftRefusal reason;
			RaftNodeId	leader; /* 0 = unknown */
		}			refused;
		struct
		{
			RaftRole	from;
			RaftRole	to;
			RaftTerm	term;
			RaftNodeId	leader; /* 0 = unknown; the action is also reported if only this has
								 * changed, and after BOOT */
		}			role;
		struct
		{
			RaftNodeId	peer;	/* the peer that has lost entries which it had confirmed as durable */
			RaftIndex	confirmed;	/* it had confirmed the entries up to here */
			RaftIndex	agrees; /* its log agrees with ours up to here at most */
		}			lost;
		struct
		{
			RaftNodeId	leader;
			RaftIndex	index;	/* the entry for which that leader has another one */
		}			contradicted;
		struct
		{
			RaftNodeId	from;	/* a possible source of the Raft snapshot; any other node with a
								 * recent state machine will do */
			RaftIndex	at_least;	/* the snapshot must contain this entry */
			bool		stuck;	/* true if our log has that entry, but the applier is stuck there */
		}			needed;
		struct
		{
			RaftNodeId	to;		/* the successor; 0 = given up, this node remains leader */
		}			transfer;
		struct
		{
			uint64_t	context;	/* the answer is for all reads up to this context number */
			RaftIndex	index;	/* they may run once this entry is applied; 0 = refused */
		}			read;
		struct
		{
			uint64_t	round;	/* round number of the RAFT_MSG_FORWARD that was sent */
			RaftRefusal reason; /* with RAFT_REFUSED_FULL, none of its entries was or will be
								 * appended; otherwise a duplicate may have been */
		}			forward_refused;
		struct
		{
			RaftIndex	index;	/* log index of the new active configuration; see
								 * raft_core_status() */
			RaftTerm	term;	/* 0 = the entry was dropped */
		}			config;
	}			u;
} RaftAction;

typedef struct RaftActions
{
	uint32_t	n;
	RaftTime	deadline;		/* send RAFT_EVENT_TICK at this time */
	RaftAction	item[RAFT_MAX_ACTIONS];
} RaftActions;

typedef enum RaftProgressState
{
	RAFT_PROBE,					/* we send one append at a time, until the logs agree */
	RAFT_REPLICATE,				/* we send a window of appends without waiting for answers */
	RAFT_SNAPSHOT				/* we have dropped entries that the peer needs */
} RaftProgressState;

/* The leader's view of one peer. */
typedef struct RaftPeerStatus
{
	RaftNodeId	id;
	uint8_t		flags;			/* RAFT_MEMBER_*; 0 = removed, but not notified yet */
	RaftProgressState state;
	RaftIndex	match;			/* 0 <= match < next */
	RaftIndex	next;
	uint32_t	inflight;		/* unanswered appends */
	bool		lost;			/* it has lost durable entries and no longer counts */
	bool		keeps_up;		/* it is behind by less than an election timeout, and could vote */
	bool		is_silent;		/* we have led for an election timeout without hearing from it */
	RaftTime	contact;		/* time of its last message in this term; 0 = never */
	uint64_t	priority;		/* the peer's RaftSettings.priority */
	RaftIndex	applied;		/* its applied index, from its last answer */
	RaftHealth	health;			/* its health, likewise */
	bool		is_ready;		/* a switchover to it is possible: see health_is_ready() */
	bool		can_take_over;	/* it is ready, could serve clients at once, and has a quorum
								 * without the leader */
} RaftPeerStatus;

typedef struct RaftStatus
{
	RaftNodeId	self;
	RaftRole	role;
	RaftTerm	term;
	RaftNodeId	vote;
	RaftNodeId	leader;			/* 0 = unknown */
	RaftIndex	first;			/* first index in the log */
	RaftIndex	last;
	RaftIndex	durable;		/* last index that is durable here */
	RaftIndex	verified;		/* follower: confirmed by this term's leader up to here */
	RaftIndex	commit;
	RaftIndex	applied;		/* durably applied; witness: entries up to here can be dropped */
	RaftIndex	floor;			/* no member needs the entries up to here any more */
	RaftIndex	awaited;		/* a client of a leader waits until this entry is applied */
	RaftIndex	remote_applied; /* leader: last entry that a majority has applied; see
								 * remote_apply_index() */
	bool		removed;		/* true if this node's removal from the group is committed */
	bool		witness;		/* this node has no data */
	RaftHealth	health;
	RaftNodeId	planned;		/* leader: the peer to which the core wants to transfer the
								 * leadership, once the host sends RAFT_EVENT_TRANSFER; 0 = none */
	bool		may_configure;	/* leader: a configuration can be proposed now */
	uint32_t	n_runs;			/* term runs from first to last, <= RAFT_MAX_RUNS */
	bool		runs_full;		/* no room for another term: until entries are dropped, this node
								 * does not campaign, and takes no entries of another term */
	RaftOp		written;		/* number of the last write started */
	RaftOp		synced;			/* number of the last write reported as durable */
	bool		has_quorum;		/* leader: heard a quorum recently; follower: has a leader */
	bool		quorum_needs_snapshot;	/* leader: that quorum includes a peer that cannot store
										 * entries until it has installed a Raft snapshot */
	RaftTime	leader_contact; /* time of the leader's last message */
	RaftTime	quorum_contact; /* leader: when a quorum was last heard; otherwise 0 */
	RaftTime	quorum_until;	/* leader: has_quorum ends then, unless more answers arrive; that
								 * is early if connections have broken */
	RaftTime	lease_until;	/* leader: no other node can lead before this time; 0 = no lease */
	const RaftConfig *config;	/* active configuration; NULL before boot */
	uint32_t	n_peers;		/* leader only */
	RaftPeerStatus peers[RAFT_MAX_MEMBERS];
} RaftStatus;

typedef struct RaftCore RaftCore;

/* Returns the size of the memory for raft_core_init(), which must be aligned for uint64_t. */
extern size_t raft_core_size(void);

/* Initializes a core in the given memory.  Pass RAFT_EVENT_BOOT next. */
extern RaftCore *raft_core_init(void *memory, const RaftInit *init);

/* Processes an event.  The result is valid until the next call. */
extern const RaftActions *raft_step(RaftCore *core, const RaftEvent *event);

/* Fills *status with the part of the core's state that the host may see. */
extern void raft_core_status(const RaftCore *core, RaftStatus *status);

/* Returns the term of the entry at index, also for the last dropped one; 0 if unknown. */
extern RaftTerm raft_core_term_at(const RaftCore *core, RaftIndex index);

/*
 * Returns how many more bytes of entries the logs of a quorum can take; RAFT_ROOM_ENOUGH if that
 * is unknown.  An entry beyond that can be neither committed nor taken back until a member has
 * applied more.  "can_drop" is true if the hosts can drop all entries that they have applied.
 */
extern uint64_t raft_core_quorum_room(const RaftCore *core, bool can_drop);

/*
 * Returns entry i, from 0, of a write, as it must be stored in the log.  The host calls this while it executes the
 * actions of the step that returned the write.  The host must set the clock of a no-op, and of an entry that
 * another node has forwarded to it.
 */
extern RaftEntry raft_written_entry(const RaftCore *core, const RaftEvent *event,
									const RaftWrite *write, uint32_t i);

/*
 * Supplied by the host: called when an assertion of a core fails, with the "host" of its
 * RaftInit.  Must not return.  Assertions remain active in production, because a
 * consensus core in an impossible state has to stop.
 */
extern void raft_host_panic(void *host, const char *file, int line, const char *what)
			__attribute__((noreturn));

/*
 * Supplied by the host: decodes a configuration entry, except for index and term.
 * Returns false if the payload is not a configuration.
 */
extern bool raft_host_decode_config(const uint8_t *data, size_t size, RaftConfig *config);

#endif							/* RAFT_CORE_RAFT_H */
