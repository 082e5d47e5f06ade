/*-------------------------------------------------------------------------
 *
 * internal.h
 *	  The state of a core, and the functions that its files share.
 *
 * step.c		  events in, actions out		convert.c	  the only place where a role changes
 * receive.c	  dispatch by type and term		election.c	  pre-vote and vote
 * append.c		  follower: AppendEntries		replication.c leader: sends and commits
 * progress.c	  leader: state of each peer	removal.c	  leader: removed members
 * transfer.c	  transfer of leadership		health.c	  members that cannot apply
 * writes.c		  waiting for the disk			membership.c  configurations and quorums
 * trail.c		  the term of each index		snapshot.c	  logs that cannot be continued
 * witness.c	  members without data		read.c		  reads without entries in the log
 * lease.c		  reads without messages	forward.c	  proposals of followers
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CORE_INTERNAL_H
#define RAFT_CORE_INTERNAL_H

#include "raft.h"

/* The simulator draws lower limits for each run, so that they are often reached. */
#ifndef RAFT_LIMIT_PENDING
#define RAFT_LIMIT_PENDING	RAFT_MAX_PENDING
#define RAFT_LIMIT_HELD		RAFT_MAX_HELD
#define RAFT_LIMIT_RUNS		RAFT_MAX_RUNS
#endif

#define RAFT_NEVER	UINT64_MAX

/* An assertion that is always checked. "owner" is a RaftCore or a RaftTrail, whose "host" identifies the node. */
#define raft_assert(owner, condition) \
	do { \
		if (!(condition)) \
			raft_host_panic((owner)->host, __FILE__, __LINE__, #condition); \
	} while (0)

/* The "trail" of a log: the terms of the entries first .. last, and of the entry before them (see trail.c). */
typedef struct RaftTrail
{
	void	   *host;			/* same as RaftCore.host */
	RaftIndex	first;			/* first log index; >= 1 */
	RaftIndex	last;			/* last log index; >= first - 1 */
	RaftTerm	base_term;		/* term of entry first - 1 */
	uint32_t	n_runs;			/* runs cover first .. last, terms ascend strictly */
	RaftRun		runs[RAFT_MAX_RUNS];
} RaftTrail;

/* Unanswered appends to a peer, oldest first, in a ring. */
typedef struct RaftInflight
{
	uint32_t	start;
	uint32_t	count;			/* number of appends; <= settings.max_inflight */
	uint64_t	bytes;			/* their total size */
	struct
	{
		RaftIndex	last;		/* last index of the append */
		uint32_t	bytes;
	}			item[RAFT_MAX_INFLIGHT];
} RaftInflight;

/* The leader's progress in telling a removed member of its removal. */
typedef struct RaftRemoval
{
	RaftIndex	config;			/* log index of the configuration that removed the member */
	RaftTime	until;			/* when the leader gives up telling it */
	uint64_t	round;			/* round number of the first append that said that the removal is
								 * committed; 0 = none yet */
} RaftRemoval;

/*
 * The reads of one node that wait for a read index.  The host numbers its reads with "contexts"; we store only the
 * newest, which stands for all earlier ones.  0 = none.
 */
typedef struct RaftReads
{
	uint64_t	asked;			/* newest read that waits for the current round of heartbeats */
	uint64_t	waiting;		/* newest read that waits for the next round */
} RaftReads;

/*
 * The serial numbers of the proposals that one node has forwarded in this term.  "placed" and "refused" are
 * circular bitmaps of the newest RAFT_FORWARD_WINDOW numbers.
 */
typedef struct RaftWindow
{
	uint64_t	newest;			/* highest serial number so far */
	uint64_t	placed[RAFT_FORWARD_WINDOW / 64];
	uint64_t	refused[RAFT_FORWARD_WINDOW / 64];	/* those that we have refused for good */
} RaftWindow;

/* The leader's view of one peer. */
typedef struct RaftProgress
{
	RaftNodeId	id;
	uint8_t		flags;			/* RAFT_MEMBER_* in the active configuration; 0 = removed */
	RaftProgressState state;
	RaftIndex	match;			/* the peer's log is durable, and equal to ours, up to here; never
								 * goes back */
	RaftIndex	next;			/* next entry to send; 0 <= match < next <= last + 1 */
	bool		probing;		/* in state PROBE: true while we wait for the answer to an append */
	bool		more;			/* true if a later tick must send more entries, because the peer is
								 * batched, or the step has hit its limit */
	bool		batched;		/* true if the last commit did not need this peer (see batching.c) */
	RaftTime	sent_all;		/* when we last sent it our newest entry */
	RaftTime	clients_until;	/* the peer has clients of its own, and is not batched before this
								 * time */
	uint64_t	session;		/* we ignore answers to rounds before this one, which may have come
								 * from the member's former log */
	uint64_t	min_round;		/* we ignore rejections of rounds before this one, as stale */
	RaftIndex	confirmed;		/* "match" when min_round was set; no answer to a newer round may
								 * reject that entry */
	bool		lost;			/* true if it has rejected that entry anyway, and so has lost
								 * entries */
	uint64_t	room;			/* bytes of entries that its log can take after those it has
								 * received */
	RaftIndex	told_commit;	/* newest commit index sent to it */
	RaftTime	sent;			/* time of the last message to it */
	RaftTime	contact;		/* time of its last message in this term; 0 = never */
	bool		broken;			/* true if our connection to it has broken, and it has not answered
								 * on a new one */
	RaftIndex	goal;			/* we measure catching up in rounds; this one ends when "match"
								 * reaches this log index */
	RaftTime	goal_set;		/* when that round started; "goal" was our last log index then */
	bool		kept_up;		/* true if the previous round took less than an election timeout */
	uint64_t	priority;		/* the peer's priority, from its last answer */
	RaftIndex	applied;		/* its applied index, likewise */
	RaftHealth	health;			/* its health, likewise */
	uint64_t	unreached;		/* mask of the members that it cannot reach, likewise */
	RaftTime	fit_since;		/* since when the peer has been preferable to us as the leader, and
								 * able to lead; 0 = it is not */
	uint32_t	failures;		/* number of transfers to this peer that have failed */
	uint64_t	answered;		/* round of the newest append that it has answered */
	uint64_t	asked_round;	/* round of the append that asked it for a lease; 0 = none is
								 * unanswered */
	RaftTime	asked_until;	/* end of that lease, by our clock */
	RaftTime	granted_until;	/* the peer will vote for no other node before this time */
	RaftReads	reads;
	RaftWindow	forwarded;		/* proposals that it has forwarded; kept for the whole term,
								 * whatever happens to its log */
	RaftRemoval removal;		/* used if the member was removed */
	RaftInflight inflight;
} RaftProgress;

/* A write that is not durable yet. Once it is, the log is durable up to "last". */
typedef struct RaftPending
{
	RaftOp		op;
	RaftIndex	first;			/* it has appended first ..  last; first > last if it has appended
								 * nothing, or that was truncated since */
	RaftIndex	last;
	RaftTime	started;		/* start of disk_timeout for the writes in this array element */
} RaftPending;

/* A message that we hold back until the write with number "op" is durable. */
typedef struct RaftHeld
{
	RaftOp		op;
	RaftMessage message;
} RaftHeld;

/* The voters that have granted us their vote or pre-vote, each listed once. */
typedef struct RaftGrants
{
	uint64_t	round;			/* round number of the requests whose answers we count; 0 = none */
	uint32_t	n;
	RaftNodeId	from[RAFT_MAX_MEMBERS];
} RaftGrants;

/* A round of measuring the replay lag.  All 0 while there is nothing to apply. */
typedef struct RaftReplay
{
	RaftIndex	goal;			/* the round ends when this entry is applied; > visible */
	RaftTime	due;			/* the node is lagging if that has not happened by this time */
	RaftTime	advanced;		/* when the round began, or an entry was last applied */
	bool		was_late;		/* true if the previous round took too long */
} RaftReplay;

/*
 * The size of the entries that the leader has appended, in two sums; see health_forget_committed().  Together they
 * are at least the size of the uncommitted entries.
 */
typedef struct RaftUncommitted
{
	uint64_t	older;			/* bytes of the entries up to older_end */
	RaftIndex	older_end;
	uint64_t	newer;			/* bytes of the entries after it */
} RaftUncommitted;

struct RaftCore
{
	/* set by raft_core_init() */
	RaftNodeId	self;
	uint64_t	boot;
	RaftSettings settings;
	RaftBatchEnd batch_end;
	void	   *batch_end_arg;
	void	   *host;			/* for raft_host_panic() */
	uint64_t	random;			/* state of the random number generator */

	bool		booted;
	bool		stopped;		/* a write failed, or the leader contradicts what is committed; the
								 * core does nothing any more */
	RaftTime	now;			/* time of the current event */
	const RaftEvent *event;		/* the current event */
	RaftIndex	step_first;		/* leader: first entry appended in this step; 0 = none */

	/* hard state: must be durable before any message that depends on it is sent */
	RaftTerm	term;			/* never goes back */
	RaftNodeId	vote;			/* whom we have voted for in this term; once set, it remains until
								 * the next term */
	bool		hard_dirty;		/* term or vote changed, and no write contains the change yet */
	RaftOp		term_op;		/* number of the write that contains term and vote */
	RaftTime	lease_length;	/* longest lease that we have granted and that may not be over yet;
								 * part of the hard state */
	RaftTime	granted_until;	/* we give no vote before this time, unless a leader asks for that */

	RaftRole	role;
	RaftNodeId	leader;			/* leader of this term; 0 = unknown */

	/* log */
	RaftTrail	trail;
	RaftIndex	durable;		/* last durable log index; <= trail.last */
	RaftIndex	commit;			/* commit index; never goes back */
	RaftIndex	told_commit;	/* values in the last RAFT_ACTION_COMMIT */
	RaftIndex	told_ready;
	RaftIndex	visible;		/* last applied log index; <= min(commit, durable) */
	RaftIndex	applied;		/* last log index that is durably applied; <= visible */
	RaftIndex	floor;			/* every member is known to have the entries up to here durably; <=
								 * commit */
	RaftIndex	awaited;		/* a client waits until a majority has applied this entry (see
								 * remote_apply.c); <= commit */
	bool		stuck;			/* the host cannot apply entry visible + 1 */
	bool		unavailable;	/* the host could not serve clients */
	bool		starting;		/* true if the host prepares to lead; from RAFT_EVENT_APPLIED */
	RaftHealth	indexes;		/* state of the host's index builds, likewise */
	uint64_t	unreached;		/* mask of the members that the host could not reach when the last
								 * append arrived */
	RaftReplay	replay;

	/* configurations, ascending by index; the last one is active (§6) */
	uint32_t	n_configs;
	RaftConfig	configs[RAFT_MAX_CONFIGS];
	RaftIndex	told_config;	/* values in the last RAFT_ACTION_CONFIG */
	RaftTerm	told_config_term;

	/* writes */
	RaftOp		written;		/* number of the last write started */
	RaftOp		synced;			/* number of the last durable write; <= written */
	RaftOp		durable_op;		/* the write that made entry "durable" durable; 0 = it was at boot */
	uint32_t	n_pending;		/* length of "pending", which has only writes that are not durable
								 * yet, ordered by their numbers */
	RaftPending pending[RAFT_MAX_PENDING];
	uint32_t	n_held;
	RaftHeld	held[RAFT_MAX_HELD];

	/* the first and the last write whose entries we will acknowledge once they are durable */
	RaftOp		ack_first;		/* 0 = none */
	RaftOp		ack_last;
	uint64_t	ack_round;		/* round of the newest of these appends */

	/* follower */
	RaftTime	leader_contact; /* time of the leader's last message; 0 = never */
	bool		leader_broken;	/* true if our connection to the leader has broken since then */
	RaftTime	election_deadline;
	RaftTime	defer_until;	/* until this time we let a healthier member campaign first; 0 =
								 * none */
	RaftIndex	verified;		/* entries up to here agree with the log of this term's leader */
	uint64_t	accepted_round; /* round of that leader's last accepted append; 0 = none */
	uint64_t	room;			/* bytes that the log can still take */
	bool		blocked;		/* true if we could not store the last append, for another reason
								 * than its size in bytes */

	/* candidates */
	uint64_t	round;			/* number of the last request; unique, also across restarts */
	RaftGrants	prevotes;		/* pre-votes granted since we became a pre-candidate */
	RaftGrants	votes;			/* votes granted in this term */
	RaftOp		vote_op;		/* the write that contains our own vote */
	bool		vote_sent;		/* vote requests have been sent */
	bool		campaign_refused;	/* a voter has refused */
	uint32_t	early_retries;	/* number of early retries since a leader was heard */

	bool		transferred;	/* the leader has asked us to campaign */
	bool		needed;			/* on a witness: true if the last candidate that asked for our vote
								 * is missing entries of our log */
	RaftTime	asked;			/* on a witness: when that candidate asked; initially, the time of
								 * our start */
	uint64_t	context;		/* context number of our host's newest read; never used twice */

	/* leader */
	RaftNodeId	successor;		/* the peer to which we are transferring the leadership; 0 = none */
	RaftNodeId	planned;		/* the peer that should lead once the host has drained its clients;
								 * 0 = none */
	RaftTime	successor_until;	/* when we give up that transfer */
	bool		successor_told; /* true if the successor has all entries, and we have told it to
								 * start an election */
	RaftTime	leader_since;
	RaftIndex	first_of_term;	/* log index of our first entry, which follows everything that
								 * earlier leaders committed */
	RaftUncommitted uncommitted;
	bool		lease_ended;	/* true if we have asked another node to campaign in this term, and
								 * so must not use a lease */
	RaftReads	reads;			/* the reads of our own host */
	uint64_t	read_round;		/* answers to appends after this round confirm the reads that were
								 * asked; 0 = no round is running */
	RaftIndex	read_index;		/* the read index for these reads */
	RaftTime	notice_deadline;	/* when to tell idle peers of a commit; RAFT_NEVER = nothing to
									 * tell */
	uint32_t	n_progress;		/* length of "progress": the other members of the active
								 * configuration, and removed ones */
	RaftProgress progress[RAFT_MAX_MEMBERS];

	RaftActions actions;
};

/* --- step.c --- */
extern RaftAction *raft_add_action(RaftCore *core, RaftActionType type);
extern uint64_t raft_random(RaftCore *core, uint64_t below);

/* --- trail.c --- */
extern void trail_init(RaftTrail *trail, void *host, RaftIndex first, RaftTerm base_term);
extern RaftTerm trail_term_at(const RaftTrail *trail, RaftIndex index);
extern RaftTerm trail_last_term(const RaftTrail *trail);
extern bool trail_can_begin_term(const RaftTrail *trail);
extern void trail_append(RaftTrail *trail, RaftTerm term, uint32_t count);
extern void trail_truncate(RaftTrail *trail, RaftIndex from);
extern void trail_compact(RaftTrail *trail, RaftIndex upto);
extern RaftIndex trail_last_not_above(const RaftTrail *trail, RaftIndex index, RaftTerm term);

/* --- membership.c --- */
typedef uint64_t (*RaftMemberValue) (const RaftCore *core, RaftNodeId id);

extern const RaftConfig *membership_active(const RaftCore *core);
extern const RaftMember *membership_find(const RaftConfig *config, RaftNodeId id);
extern bool membership_is_voter(const RaftCore *core, RaftNodeId id);
extern bool membership_may_campaign(const RaftCore *core);
extern bool membership_is_removed(const RaftCore *core);
extern uint64_t membership_quorum(const RaftCore *core, RaftMemberValue value);
extern bool membership_is_quorum(const RaftCore *core, uint32_t voters, uint32_t outgoing);
extern bool membership_may_change(const RaftCore *core);
extern bool membership_may_follow(const RaftCore *core, const RaftConfig *config);
extern void membership_add(RaftCore *core, const RaftConfig *config);
extern void membership_truncate(RaftCore *core, RaftIndex from);

/* --- writes.c --- */
extern RaftOp writes_start(RaftCore *core, RaftIndex truncate_from,
						   RaftWriteSource source, uint32_t skip, uint32_t n_entries);
extern void writes_persist_hard_state(RaftCore *core);
extern void writes_begin_again(RaftCore *core);
extern void writes_truncated(RaftCore *core, RaftIndex from);
extern void writes_durable(RaftCore *core, RaftOp op);
extern RaftTime writes_stuck_at(const RaftCore *core);
extern RaftOp writes_op_of(const RaftCore *core, RaftIndex upto);
extern void writes_send(RaftCore *core, RaftMessage *message, RaftOp depends);

/* --- receive.c --- */
extern void receive_message(RaftCore *core, const RaftMessage *message);

/* --- convert.c --- */
extern void convert_tell(RaftCore *core, RaftRole from);
extern void convert_to(RaftCore *core, RaftRole role, RaftTerm term, RaftNodeId leader);

/* --- election.c --- */
extern void election_reset_timer(RaftCore *core);
extern void election_shorten_timer(RaftCore *core);
extern void election_defer(RaftCore *core, bool defer);
extern RaftTime election_broken_timeout(const RaftCore *core);
extern bool election_leader_is_alive(const RaftCore *core);
extern void election_tick(RaftCore *core);
extern void election_campaign(RaftCore *core, const RaftMessage *invitation);
extern void election_wrote(RaftCore *core);
extern void election_leader_unreachable(RaftCore *core);
extern void election_receive_prevote(RaftCore *core, const RaftMessage *message);
extern void election_receive_prevote_reply(RaftCore *core, const RaftMessage *message);
extern void election_receive_vote(RaftCore *core, const RaftMessage *message);
extern void election_receive_vote_reply(RaftCore *core, const RaftMessage *message);

/* --- append.c --- */
extern void append_receive(RaftCore *core, const RaftMessage *message);
extern void append_wrote(RaftCore *core);
extern void append_applied(RaftCore *core);

/* --- progress.c --- */
extern RaftProgress *progress_find(RaftCore *core, RaftNodeId id);
extern const RaftProgress *progress_of(const RaftCore *core, RaftNodeId id);
extern void progress_configure(RaftCore *core);
extern void progress_probe(RaftCore *core, RaftProgress *progress, RaftIndex next);
extern void progress_replicate(const RaftCore *core, RaftProgress *progress);
extern bool progress_window_open(const RaftCore *core, const RaftProgress *progress);
extern void progress_sent(const RaftCore *core, RaftProgress *progress, RaftIndex last,
						  uint32_t bytes);
extern void progress_freed(const RaftCore *core, RaftProgress *progress, RaftIndex upto);
extern void progress_acknowledge(const RaftCore *core, RaftProgress *progress, RaftIndex match);
extern bool progress_is_heard(const RaftCore *core, const RaftProgress *progress);
extern bool progress_keeps_up(const RaftCore *core, const RaftProgress *progress);
extern RaftTime progress_quorum_contact(const RaftCore *core);
extern RaftTime progress_quorum_until(const RaftCore *core);
extern bool progress_quorum_can_store(const RaftCore *core);

/* --- snapshot.c --- */
extern void snapshot_look_for_need(RaftCore *core, const RaftMessage *append);
extern void snapshot_look_for_lagging(RaftCore *core, RaftProgress *progress);
extern void snapshot_compacted(RaftCore *core, RaftIndex upto);
extern void snapshot_installed(RaftCore *core, const RaftSnapshot *snapshot);

/* --- removal.c --- */
extern void removal_begin(const RaftCore *core, RaftProgress *progress);
extern void removal_sent(const RaftCore *core, RaftProgress *progress);
extern void removal_answered(RaftCore *core, RaftProgress *progress, uint64_t round);
extern void removal_end_late_ones(RaftCore *core);
extern bool removal_is_over(const RaftCore *core);

/* --- remote_apply.c --- */
extern void remote_apply_await(RaftCore *core, RaftIndex index);
extern RaftIndex remote_apply_index(const RaftCore *core);

/* --- batching.c --- */
extern void batching_choose(RaftCore *core);
extern void batching_reset(RaftCore *core);
extern void batching_note_client(const RaftCore *core, RaftProgress *progress);
extern RaftTime batching_until(const RaftCore *core, const RaftProgress *progress);

/* --- transfer.c --- */
extern bool transfer_may_succeed(const RaftCore *core, const RaftProgress *progress);
extern void transfer_choose(RaftCore *core, RaftNodeId to);
extern void transfer_begin(RaftCore *core, RaftNodeId to);
extern void transfer_resign(RaftCore *core);
extern bool transfer_tell(RaftCore *core, RaftProgress *progress);
extern void transfer_carry_on(RaftCore *core);
extern void transfer_receive(RaftCore *core, const RaftMessage *message);

/* --- health.c --- */
extern void health_measure(RaftCore *core);
extern RaftHealth health_of_self(const RaftCore *core);
extern bool health_has_halted(const RaftCore *core);
extern RaftTime health_deadline(const RaftCore *core);
extern bool health_is_better(const RaftCore *core, const RaftProgress *progress);
extern bool health_has_better_peer(const RaftCore *core, const RaftProgress *progress);
extern RaftHealth health_required(const RaftCore *core);
extern bool health_is_ready(const RaftCore *core, const RaftProgress *progress);
extern uint32_t health_survivors(const RaftCore *core);
extern RaftNodeId health_find_source(const RaftCore *core, RaftIndex applied);
extern void health_offer_source(RaftCore *core, RaftNodeId source);
extern void health_count_appended(RaftCore *core, uint64_t bytes);
extern void health_forget_committed(RaftCore *core);

/* --- witness.c --- */
extern bool witness_is_self(const RaftCore *core);
extern void witness_was_asked(RaftCore *core, bool granted);
extern bool witness_may_campaign(const RaftCore *core);
extern void witness_release(RaftCore *core, RaftIndex dropped);
extern void witness_transfer_leadership(RaftCore *core);

/* --- lease.c --- */
extern void lease_boot(RaftCore *core, RaftTime lease_length);
extern void lease_grant(RaftCore *core, RaftTime duration);
extern bool lease_is_granted(const RaftCore *core);
extern void lease_forget(RaftCore *core);
extern void lease_ask(const RaftCore *core, RaftProgress *progress, RaftMessage *append);
extern void lease_answered(RaftProgress *progress, uint64_t round);
extern RaftTime lease_until(const RaftCore *core);
extern void lease_end(RaftCore *core);

/* --- read.c --- */
extern void read_begin(RaftCore *core, uint64_t context);
extern void read_receive(RaftCore *core, const RaftMessage *message);
extern void read_receive_index(RaftCore *core, const RaftMessage *message);
extern void read_carry_on(RaftCore *core);
extern bool read_waits_for(const RaftCore *core, const RaftProgress *progress);

/* --- forward.c --- */
extern void forward_send(RaftCore *core);
extern void forward_receive(RaftCore *core, const RaftMessage *message);
extern void forward_receive_refused(RaftCore *core, const RaftMessage *message);

/* --- replication.c --- */
extern void replication_begin(RaftCore *core);
extern void replication_place(RaftCore *core, uint32_t n_entries);
extern void replication_send_entries(RaftCore *core);
extern void replication_send_heartbeats(RaftCore *core);
extern void replication_propose(RaftCore *core);
extern void replication_refuse(RaftCore *core, RaftRefusal reason);
extern void replication_receive_accepted(RaftCore *core, const RaftMessage *message);
extern void replication_receive_rejected(RaftCore *core, const RaftMessage *message);
extern void replication_wrote(RaftCore *core);
extern void replication_tick(RaftCore *core);
extern void replication_peer_unreachable(RaftCore *core, RaftNodeId peer);
extern RaftTime replication_deadline(const RaftCore *core);

#endif							/* RAFT_CORE_INTERNAL_H */
