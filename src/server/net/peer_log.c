/*-------------------------------------------------------------------------
 *
 * peer_log.c
 *	  Detects members that have lost their log or a part of it.
 *
 * A node that returns with less than it had has forgotten its votes and acknowledgements.  Together
 * with a member that never received the same commands, it could form a majority, elect a leader and
 * replace these commands with others.  So each node stores the following about every other node, in
 * raft.peers:
 *
 *	- The random number that identifies its log.  If the node connects with another
 *	  number, it has lost its log.  Once the group is formed, the configuration
 *	  contains this number, so that nodes that have never met the node know it as
 *	  well.  Before that, we accept another log instead of the one we have met.
 *	- The random number of its last start that we have seen.  If the node does not
 *	  have it in its history, it is a clone that was made before that start.
 *	- How far its log was durable and committed, and its term.  If the node has less,
 *	  it was reset to an earlier state since its last start.
 *
 * A node that is refused for one of the last two reasons stops.  Otherwise a majority of such nodes
 * would elect a leader without the member that has the newest state.  If that has already
 * happened while we were away, we stop instead: see yield_to_majority().
 *
 * If that majority has used a term again, Raft takes different entries for the same.  So we also
 * compare one committed entry of each node that connects with our own: see check_commits().
 *
 * A disk image of a running node can pass all these checks, since it looks like that node after a
 * power cut.  If we accepted its start, we would refuse the original from then on.  So we accept no
 * new start while the previous one still sends.  After a real power cut, the old stream may still
 * be open, but is silent.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "datatype/timestamp.h"
#include "miscadmin.h"
#include "server/group/status.h"
#include "server/net/peer.h"
#include "server/net/peer_log.h"
#include "server/tables/peers.h"
#include "util/catch_errors.h"
#include "util/forced_settings.h"
#include "util/injection_point.h"
#include "util/log_throttle.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

bool		(*raft_get_entry_hook) (RaftGroup *group, RaftIndex index, RaftEntry *entry) = NULL;

/* --- checks --- */

/* Makes our own node stop, since it has commits that the caller lacks, and raises an error. */
pg_noreturn static void
yield_to(const RaftCaller *caller)
{
	RaftGroup  *group = raft_group_require();

	raft_group_set_restored_peer(group, caller->intro.id);
	raft_group_wake_node(group);
	ereport(ERROR,
			(errcode(ERRCODE_CANNOT_CONNECT_NOW),
			 errmsg("this Raft node stops, because it has commits that node \"%s\" does not have",
					caller->name)));
}

/*
 * Called for a connecting node that was set back.  If it is too late to keep it out, makes our own
 * node stop, and raises an error after which the caller continues.
 *
 * A majority has then elected a leader with its help, and takes writes.  Stopping the caller would
 * not bring back our commits, but could leave no majority.  Nor can we wait for the core to find
 * the contradiction, since that leader may have used a term again in which we have other entries.
 */
static void
yield_to_majority(const RaftCaller *caller)
{
	RaftGroup  *group = raft_group_require();
	bool		had_quorum = caller->intro.committed.term > raft_group_term(group);
	RaftGroupStatus status;

	/* If we have a majority ourselves, the caller is a copy that only remembers having had one. */
	raft_group_get_status(group, &status);
	if ((caller->intro.has_quorum || had_quorum) && !status.has_lasting_quorum)
		yield_to(caller);
}

/*
 * Raises an error if we have another entry than the caller has committed at the same index and in
 * the same term.  The one of us that has no majority stops; if neither has one, that with the older
 * entry, which the group has lost.  raft_stop_refused_node() knows this function by its name.
 */
static void
check_commits(const RaftCaller *caller)
{
	const RaftEntryStamp *theirs = &caller->intro.committed;
	RaftGroup  *group = raft_group_require();
	RaftGroupStatus status;
	RaftEntry	ours;

	if (theirs->wall_clock == 0 ||
		!raft_get_entry_hook(group, theirs->index, &ours) ||
		ours.term != theirs->term || ours.wall_clock == theirs->wall_clock)
		return;
	raft_group_get_status(group, &status);
	if (!status.has_lasting_quorum &&
		(caller->intro.has_quorum || ours.wall_clock < theirs->wall_clock))
		yield_to(caller);
	ereport(ERROR,
			(errcode(caller->intro.has_quorum ? ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE :
					 RAFT_ERRCODE_SET_BACK),
			 errmsg("Raft node \"%s\" has committed another entry %llu than this node has",
					caller->name, (unsigned long long) theirs->index),
			 errdetail("The group has used term %llu twice, because a member's files were put back.",
					   (unsigned long long) theirs->term),
			 errhint("Replace the node that has no majority by an empty server.")));
}

/*
 * Raises an error if the connecting node has been restored from an older copy.  A node draws a
 * random ID (incarnation) each time that it starts, and *known has the last one that we saw.  The
 * node must either still run with that ID, or list it among those of its earlier starts.
 */
static void
check_start(const RaftCaller *caller, const RaftPeerRow *known)
{
	/*
	 * Accept the start that we know, with an unchanged boot count, or a start with a higher boot
	 * count whose history includes the known one.
	 */
	if (caller->intro.incarnation == known->incarnation ? caller->intro.boot == known->boot :
		caller->intro.boot > known->boot &&
		raft_introduction_remembers(&caller->intro, known->incarnation))
		return;
	yield_to_majority(caller);
	ereport(ERROR,
			(errcode(RAFT_ERRCODE_SET_BACK),
			 errmsg("Raft node \"%s\" is in an older state than before", caller->name),
			 errdetail("Its start number %llu does not descend from its start number %llu, which this node met at %s.",
					   (unsigned long long) caller->intro.boot, (unsigned long long) known->boot,
					   timestamptz_to_str(known->start_seen)),
			 errhint("It was restored from a backup or a disk image, or two servers use its identity. Bring the server with its newest state back. If this is the newest, and start %llu was that of an older state, let a superuser run DELETE FROM %s.peers WHERE node_id = %u here, and raft_start() there.",
					 (unsigned long long) known->boot, RAFT_SCHEMA, caller->intro.id)));
}

/*
 * Raises an error if the connecting node's last log index or term is lower than what it has
 * confirmed to us before, according to *known, its row in raft.peers.
 */
static void
check_progress(const RaftCaller *caller, const RaftPeerRow *known)
{
	if (caller->intro.last >= known->acknowledged && caller->intro.term >= known->term)
		return;
	yield_to_majority(caller);
	ereport(ERROR,
			(errcode(RAFT_ERRCODE_SET_BACK),
			 errmsg("Raft node \"%s\" has lost a part of its log", caller->name),
			 errdetail("Its log ends at index %llu in term %llu; it has acknowledged index %llu, and was in term %llu, before.",
					   (unsigned long long) caller->intro.last,
					   (unsigned long long) caller->intro.term,
					   (unsigned long long) known->acknowledged, (unsigned long long) known->term),
			 errhint("Its machine was set back to an earlier state, or its disk loses what was synced. Bring the server with its newest state back.")));
}

void
raft_check_named_log(const RaftCaller *caller, const RaftPeerNaming *naming)
{
	if (naming->log_id == 0 || naming->log_id == caller->intro.log_id)
		return;
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("Raft node \"%s\" has a different log than before", caller->name),
			 errdetail("The members of the group have agreed on the log that this node votes with. A node that has lost its log has forgotten its votes and what it acknowledged, so its stream is refused."),
			 errhint("Bring the server with the former log back.")));
}

/*
 * Returns true if *known, the connecting node's row in raft.peers, is to be ignored.  That is so
 * if the row is about another log than the node has now, and either the configuration has a log ID
 * for the node, which takes precedence, or the group is still being formed.
 */
static bool
is_void(const RaftCaller *caller, const RaftPeerNaming *naming, const RaftPeerRow *known)
{
	return known->log_id != caller->intro.log_id && (naming->log_id != 0 || naming->forming);
}

/*
 * Reads the connecting node's row of raft.peers into *known, and raises an ERROR if the node has
 * another log or an older state than that row or the configuration says.  Returns true if the row
 * was found and matches; false if there is none, or it is obsolete (is_void()).
 */
static bool
check_known(const RaftCaller *caller, const RaftPeerNaming *naming, RaftPeerRow *known)
{
	bool		met = raft_peer_row_read(caller->intro.id, known);

	raft_check_named_log(caller, naming);
	if (!met || is_void(caller, naming, known))
		return false;
	if (known->log_id != caller->intro.log_id)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("Raft node \"%s\" has a different log than before", caller->name),
				 errdetail("It was first met at %s. A node that has lost its log has forgotten its votes and what it acknowledged, so its stream is refused.",
						   timestamptz_to_str(known->first_seen)),
				 errhint("Bring the server with the former log back.")));
	check_start(caller, known);
	check_progress(caller, known);
	return true;
}

void
raft_check_peer_log(const RaftCaller *caller, const RaftPeerNaming *naming, RaftTime heard_at)
{
	RaftPeerRow known;

	check_commits(caller);
	if (check_known(caller, naming, &known) && known.incarnation != caller->intro.incarnation &&
		heard_at != 0 && raft_now() < heard_at + RAFT_SILENT_AFTER)
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_CLONE),
				 errmsg("Raft node \"%s\" is already running", caller->name),
				 errdetail("The stream of its previous start is still in use."),
				 errhint("If a disk image of the node was booted, stop that server.")));
}

void
raft_accept_peer_log(const RaftCaller *caller, const RaftPeerNaming *naming)
{
	TimestampTz now = GetCurrentTimestamp();
	RaftPeerRow peer;
	bool		known;

	(void) raft_peers_lock(false);
	known = check_known(caller, naming, &peer);
	if (known && peer.incarnation == caller->intro.incarnation)
		return;

	if (!known)
	{
		peer.log_id = caller->intro.log_id;
		peer.first_seen = now;
		peer.acknowledged = 0;
		peer.term = 0;
	}
	peer.incarnation = caller->intro.incarnation;
	peer.boot = caller->intro.boot;
	peer.start_seen = now;
	peer.major_version = (int) caller->intro.major_version;
	peer.upgraded_at = caller->intro.upgraded_at;
	peer.architecture = caller->intro.architecture;

	/* The backend of the node's previous stream may just have noted its progress: check that, too. */
	if (!raft_peer_row_store(&peer, false))
		raft_accept_peer_log(caller, naming);

	/*
	 * Let the commit wait only for this server's disk: members must be able to connect while a
	 * synchronous standby is down.
	 */
	raft_set_local("synchronous_commit", "local");
}

/* --- progress --- */

/*
 * Raises the acknowledged log index and the term in a peer's row of raft.peers to those of "arg", a
 * RaftHighWater, if the row exists.  Does nothing if another transaction has locked the table or row.
 */
static void
update_peer_row(void *arg)
{
	RaftHighWater *marks = arg;
	RaftPeerRow peer;

	if (!raft_peers_lock(true))
		return;
	raft_injection_point("peers_locked");

	/* there is no row if a superuser has deleted it */
	if (raft_peer_row_read(marks->sender, &peer))
	{
		peer.acknowledged = Max(marks->acknowledged, peer.acknowledged);
		peer.term = Max(marks->term, peer.term);
		if (!raft_peer_row_store(&peer, true))
			return;
	}
	marks->noted_acknowledged = marks->acknowledged;
	marks->noted_term = marks->term;
}

/*
 * Calls update_peer_row() in a transaction of its own, which does not wait for the disk.
 *
 * An error must not end the stream.  A server whose disk is full, or that assigns no xids, needs its
 * streams to transfer the leadership.
 */
static void
note_peer_progress(RaftHighWater *marks)
{
	static RaftLogThrottle throttle;
	MemoryContext context = CurrentMemoryContext;
	bool		exits = ExitOnAnyError;
	ErrorData  *error;

	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	raft_set_local("synchronous_commit", "off");

	raft_allow_subtransactions();
	ExitOnAnyError = false;
	error = raft_call_in_subtransaction(update_peer_row, marks);
	ExitOnAnyError = exits;
	if (error != NULL && raft_log_throttle_due(&throttle, error->message))
		ereport(LOG_SERVER_ONLY, (errmsg("could not note the progress of a Raft node: %s", error->message)));

	PopActiveSnapshot();
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
}

/* --- the term and log index that a stream's sender has confirmed, and must never lose --- */

/* Microseconds that raft_high_water_store_when_due() leaves between two updates of raft.peers. */
#define NOTE_INTERVAL		(3 * USECS_PER_SEC)

/*
 * Updates *marks, the term and the log index that a stream's sender must never lose, from one of
 * its messages.  A message is sent only after its term is durable on the sender.  An
 * acknowledgement says how much of this leader's log is durable there; the sender must never lose
 * the committed part of that.
 *
 * We read our commit index before our term.  So the index belongs to that term or to an earlier
 * one, whose committed entries this leader has.
 */
void
raft_high_water_take(RaftHighWater *marks, RaftGroup *group, const RaftMessage *message)
{
	RaftIndex	committed = raft_group_ready(group);

	marks->term = Max(marks->term, message->term);
	if (message->type != RAFT_MSG_ACCEPTED)
		return;
	pg_read_barrier();
	if (raft_group_term(group) == message->term)
		marks->acknowledged = Max(marks->acknowledged, Min(message->accepted.match, committed));
}

static bool
has_news(const RaftHighWater *marks)
{
	return marks->acknowledged > marks->noted_acknowledged || marks->term > marks->noted_term;
}

void
raft_high_water_store(RaftHighWater *marks)
{
	if (!has_news(marks))
		return;
	marks->noted_at = raft_now();
	note_peer_progress(marks);
}

long
raft_high_water_store_when_due(RaftHighWater *marks)
{
	RaftTime	since;

	if (!has_news(marks))
		return -1;
	since = raft_now() - marks->noted_at;
	if (since < NOTE_INTERVAL)
		return (long) ((NOTE_INTERVAL - since + 999) / 1000);
	raft_high_water_store(marks);
	return has_news(marks) ? (long) (NOTE_INTERVAL / 1000) : -1;
}
