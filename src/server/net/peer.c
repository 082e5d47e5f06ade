/*-------------------------------------------------------------------------
 *
 * peer.c
 *	  All outgoing streams of the node worker, and the function in which it waits.
 *
 * In src/server/net, the node worker sleeps only in raft_peers_wait().  It has one WaitEventSet
 * (latch, postmaster death, sockets), which is rebuilt only when a socket has changed.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/net/link.h"
#include "server/net/peer.h"

#include "miscadmin.h"
#include "raft/wire/bytes.h"
#include "storage/ipc.h"
#include "util/architecture.h"
#include "util/injection_point.h"

/*
 * While the latch is set, WaitEventSetWait() reports no socket events.  So if it has reported only
 * the latch for this many microseconds, raft_peers_wait() polls the sockets separately.
 */
#define SOCKET_PATIENCE		(5 * 1000)

/*
 * A message with entries is dropped if the data queued for its peer would exceed this many frames
 * of the maximum size.  Messages without entries may use twice as much.
 */
#define BACKLOG_FRAMES		4

/*
 * Maximum number of outgoing streams: enough for the members of the newest configuration, and as
 * many nodes outside it, to which the core may also have to send.
 */
#define MAX_LINKS	(2 * RAFT_MAX_MEMBERS)

struct RaftPeers
{
	RaftSelf	self;
	char		self_name[RAFT_MAX_NODE_NAME + 1];
	char		self_conninfo[RAFT_MAX_CONNINFO + 1];

	/*
	 * The first n_links are in use.  Elements are never removed, but may be reused for another
	 * node.
	 */
	RaftLink	links[MAX_LINKS];
	int			n_links;
	WaitEventSet *set;

	/* true if the WaitEventSet must be rebuilt before the next wait */
	bool		rebuild;
	RaftTime	sockets_seen;	/* when the sockets were last checked for events */
};

/* Number of events in the WaitEventSet that are not sockets: the latch and postmaster death. */
#define OWN_EVENTS	2

/* --- the members --- */

static void
close_all(int code, Datum arg)
{
	RaftPeers  *peers = (RaftPeers *) DatumGetPointer(arg);

	for (int i = 0; i < peers->n_links; i++)
	{
		if (peers->links[i].conn != NULL)
			PQfinish(peers->links[i].conn);
		peers->links[i].conn = NULL;
	}
}

/* Encodes the random IDs of this node's n earlier starts for RaftIntroduction.former, palloc'd. */
static RaftBytes
encode_starts(const uint64 *starts, uint32 n)
{
	uint8	   *bytes = palloc(n * sizeof(uint64) + 1);

	for (uint32 i = 0; i < n; i++)
		put_u64(bytes + i * sizeof(uint64), starts[i]);
	return (RaftBytes) {.data = bytes,.size = n * sizeof(uint64)};
}

static RaftBytes
text_bytes(const char *text)
{
	return (RaftBytes) {.data = (const uint8 *) text,.size = (uint32) strlen(text)};
}

RaftPeers *
raft_peers_create(const RaftPeersInit *init)
{
	RaftPeers  *peers = palloc0(sizeof(RaftPeers));
	RaftIntroduction *introduction = &peers->self.introduction;

	peers->self.init = *init;
	strlcpy(peers->self_name, init->self_name, sizeof(peers->self_name));
	peers->self.init.self_name = peers->self_name;
	introduction->id = init->self;
	introduction->log_id = init->log_id;
	introduction->boot = init->boot;
	introduction->incarnation = init->incarnation;
	introduction->architecture = raft_architecture_id(NULL);
	introduction->major_version = PG_MAJORVERSION_NUM + (raft_injected("next_major") ? 1 : 0);
	introduction->upgraded_at = init->upgraded_at;
	introduction->environment = text_bytes(pstrdup(init->environment));
	introduction->former = encode_starts(init->former_starts, init->n_former_starts);
	peers->rebuild = true;
	before_shmem_exit(close_all, PointerGetDatum(peers));
	return peers;
}

static RaftLink *
find_link(RaftPeers *peers, RaftNodeId id)
{
	for (int i = 0; i < peers->n_links; i++)
	{
		if (peers->links[i].id == id)
			return &peers->links[i];
	}
	return NULL;
}

/*
 * Returns an element of peers->links for a new peer.  If all are in use, closes and returns the
 * link that has been idle longest among those to nodes outside our configuration.
 */
static RaftLink *
take_link(RaftPeers *peers)
{
	RaftLink   *guest = NULL;

	if (peers->n_links < MAX_LINKS)
		return &peers->links[peers->n_links++];
	for (int i = 0; i < MAX_LINKS; i++)
	{
		RaftLink   *link = &peers->links[i];

		if (link->guest && (guest == NULL || link->wanted < guest->wanted))
			guest = link;
	}

	/* MAX_LINKS exceeds the number of members, so some link is to a non-member */
	Assert(guest != NULL);
	raft_link_end(guest);
	return guest;
}

static RaftLink *
add_link(RaftPeers *peers, RaftNodeId id)
{
	MemoryContext old = MemoryContextSwitchTo(GetMemoryChunkContext(peers));
	RaftLink   *link = take_link(peers);

	raft_link_init(link, &peers->self, id);
	peers->rebuild = true;
	MemoryContextSwitchTo(old);
	return link;
}

static const RaftMemberInfo *
find_member(const RaftMemberInfo *members, uint32 n_members, RaftNodeId id)
{
	for (uint32 i = 0; i < n_members; i++)
	{
		if (members[i].id == id)
			return &members[i];
	}
	return NULL;
}

/* Returns true if the configuration has exactly this connection string for the member. */
static bool
has_conninfo(const RaftMemberInfo *member, const char *conninfo)
{
	return strlen(conninfo) == member->conninfo_size &&
		memcmp(conninfo, member->conninfo, member->conninfo_size) == 0;
}

static void
configure_member(RaftPeers *peers, const RaftMemberInfo *member, RaftTime now)
{
	RaftLink   *link = find_link(peers, member->id);
	char		conninfo[RAFT_MAX_CONNINFO + 1];

	if (link == NULL)
		link = add_link(peers, member->id);
	link->guest = false;
	if (member->log_id != 0)
		link->log_id = member->log_id;
	memcpy(link->name, member->name, member->name_size);
	link->name[member->name_size] = '\0';
	memcpy(conninfo, member->conninfo, member->conninfo_size);
	conninfo[member->conninfo_size] = '\0';
	raft_link_set_conninfo(link, RAFT_CONNINFO_CONFIGURED, conninfo, now);
	if (raft_link_deadline(link) == 0)
		/* Plan an attempt to connect: an idle link to a former non-member has none. */
		raft_link_reconnect_now(link, now);
}

void
raft_peers_configure(RaftPeers *peers, const RaftMemberInfo *members, uint32 n_members)
{
	const RaftMemberInfo *self = find_member(members, n_members, peers->self.init.self);
	RaftTime	now = raft_now();

	Assert(n_members <= RAFT_MAX_MEMBERS);
	if (self != NULL)
	{
		memcpy(peers->self_conninfo, self->conninfo, self->conninfo_size);
		peers->self_conninfo[self->conninfo_size] = '\0';
		peers->self.introduction.place = text_bytes(peers->self_conninfo);
	}

	for (int i = 0; i < peers->n_links; i++)
	{
		RaftLink   *link = &peers->links[i];

		if (find_member(members, n_members, link->id) != NULL)
			continue;
		link->wanted = link->guest ? link->wanted : now;
		link->guest = true;

		/* A former member need not hear of its removal if another one has its address. */
		link->is_replaced = false;
		for (uint32 m = 0; m < n_members; m++)
			link->is_replaced |= has_conninfo(&members[m],
											  link->conninfos[RAFT_CONNINFO_CONFIGURED]);
		if (link->is_replaced)
			link->wanted = 0;
	}
	for (uint32 m = 0; m < n_members; m++)
	{
		/* The member whose place this node has taken had our address. */
		if (self == NULL || !has_conninfo(&members[m], peers->self_conninfo))
			configure_member(peers, &members[m], now);
	}
}

void
raft_peers_set_listed(RaftPeers *peers, RaftNodeId id, const char *conninfo)
{
	RaftLink   *link = find_link(peers, id);

	if (link != NULL && !link->guest)
		raft_link_set_conninfo(link, RAFT_CONNINFO_LISTED, conninfo, raft_now());
}

void
raft_peers_set_last_entry(RaftPeers *peers, RaftIndex last, RaftTerm term)
{
	peers->self.introduction.last = last;
	peers->self.introduction.term = term;
}

void
raft_peers_set_has_quorum(RaftPeers *peers, bool has_quorum)
{
	peers->self.introduction.has_quorum = has_quorum;
}

RaftEntryStamp *
raft_peers_committed(RaftPeers *peers)
{
	return &peers->self.introduction.committed;
}

bool
raft_peers_were_tried(RaftPeers *peers)
{
	for (int i = 0; i < peers->n_links; i++)
	{
		if (!peers->links[i].guest && !peers->links[i].was_tried)
			return false;
	}
	return true;
}

void
raft_peers_reconnect_now(RaftPeers *peers)
{
	for (int i = 0; i < peers->n_links; i++)
	{
		if (!peers->links[i].guest)
			raft_link_reconnect_now(&peers->links[i], raft_now());
	}
}

void
raft_peers_greet(RaftPeers *peers, const RaftArrival *arrival)
{
	RaftLink   *link = find_link(peers, arrival->id);
	RaftTime	now = raft_now();

	if (link == NULL && arrival->conninfo[0] == '\0')
		return;					/* we do not know how to reach it */
	if (link == NULL)
	{
		link = add_link(peers, arrival->id);
		link->guest = true;
	}
	link->log_id = arrival->log_id;
	if (arrival->conninfo[0] != '\0')
	{
		strlcpy(link->name, arrival->name, sizeof(link->name));
		raft_link_set_conninfo(link, RAFT_CONNINFO_REPORTED, arrival->conninfo, now);
	}
	link->wanted = now;
	raft_link_reconnect_now(link, now);
}

/* --- sending --- */

bool
raft_peer_send(RaftPeers *peers, const RaftMessage *message, const void *records, Size records_size)
{
	RaftLink   *link = find_link(peers, message->to);
	uint8		header[RAFT_MAX_FRAME_HEADER];
	Size		header_size;
	Size		bound = BACKLOG_FRAMES * raft_max_frame_bytes();

	if (link == NULL)
		return false;
	if (link->guest && !link->is_replaced)
		raft_link_want(link, raft_now());

	/*
	 * Messages without entries (votes, heartbeats, replies) may fill the queue twice as far, so
	 * that a peer that is slow to receive entries does not believe that its leader has failed.
	 */
	if (records_size == 0)
		bound *= 2;

	if (link->stats.link != RAFT_LINK_STREAMING ||
		raft_link_backlog(link) + sizeof(header) + records_size > bound)
	{
		link->stats.dropped_messages++;
		return false;
	}

	header_size = raft_frame_header(header, link->stats.protocol, peers->self.init.group, message,
									(uint32) records_size);
	raft_link_queue(link, header, header_size, records, records_size);
	link->stats.sent_messages++;
	link->stats.sent_bytes += header_size + records_size;
	return true;
}

void
raft_peers_flush(RaftPeers *peers)
{
	for (int i = 0; i < peers->n_links; i++)
	{
		RaftLink   *link = &peers->links[i];

		if (link->stats.link == RAFT_LINK_STREAMING && raft_link_backlog(link) > 0)
			raft_link_pump(link, raft_now());
	}
}

bool
raft_peer_is_reached(RaftPeers *peers, RaftNodeId id)
{
	RaftLink   *link = find_link(peers, id);

	return link != NULL && link->stats.link == RAFT_LINK_STREAMING;
}

bool
raft_peer_is_down(RaftPeers *peers, RaftNodeId id)
{
	const RaftLink *link = find_link(peers, id);

	return link != NULL && link->is_down;
}

void
raft_peers_report_down(RaftPeers *peers)
{
	for (int i = 0; i < peers->n_links; i++)
		peers->links[i].broke |= peers->links[i].is_down;
}

uint64
raft_peers_unreached(RaftPeers *peers)
{
	uint64		mask = 0;

	for (const RaftLink *link = peers->links; link < peers->links + peers->n_links; link++)
	{
		if (!link->guest && (link->stats.link != RAFT_LINK_STREAMING || link->stats.is_silent))
			mask |= raft_node_bit(link->id);
	}
	return mask;
}

bool
raft_peer_is_flushed(RaftPeers *peers, RaftNodeId id)
{
	return !raft_peer_is_reached(peers, id) || raft_link_backlog(find_link(peers, id)) == 0;
}

/* --- the wait --- */

/* Replaces peers->set by a new WaitEventSet with the latch and the current socket of each link. */
static void
rebuild_set(RaftPeers *peers)
{
	if (peers->set != NULL)
		FreeWaitEventSet(peers->set);
	peers->set = NULL;
	peers->set = raft_create_wait_event_set(OWN_EVENTS + MAX_LINKS);
	AddWaitEventToSet(peers->set, WL_LATCH_SET, PGINVALID_SOCKET, MyLatch, NULL);
	AddWaitEventToSet(peers->set, WL_EXIT_ON_PM_DEATH, PGINVALID_SOCKET, NULL, NULL);

	for (int i = 0; i < peers->n_links; i++)
	{
		RaftLink   *link = &peers->links[i];

		link->socket_changed = false;
		if (link->wants == 0)
			continue;
		link->position = AddWaitEventToSet(peers->set, link->wants,
										   raft_link_socket(link), NULL, link);
	}
	peers->rebuild = false;
}

/*
 * Updates the WaitEventSet with the events that each link waits for.  The set is rebuilt only if a
 * socket has changed, because that costs as much as sending a message.
 */
static void
update_set(RaftPeers *peers)
{
	for (int i = 0; i < peers->n_links; i++)
		peers->rebuild = peers->rebuild || peers->links[i].socket_changed;

	if (peers->rebuild)
	{
		rebuild_set(peers);
		return;
	}
	for (int i = 0; i < peers->n_links; i++)
	{
		RaftLink   *link = &peers->links[i];

		if (link->wants != 0)
			ModifyWaitEvent(peers->set, link->position, link->wants, NULL);
	}
}

/*
 * Waits up to timeout_ms (-1 = no limit) for the latch or a socket, and calls raft_link_advance()
 * for each link whose socket is ready.  Returns true if the latch was set, and resets it.
 */
static bool
wait_once(RaftPeers *peers, long timeout_ms, uint32 wait_event_info)
{
	WaitEvent	events[OWN_EVENTS + MAX_LINKS];
	bool		latch = false;
	RaftTime	now;
	int			n;

	update_set(peers);
	n = WaitEventSetWait(peers->set, timeout_ms, events, lengthof(events), wait_event_info);
	now = raft_now();

	for (int i = 0; i < n; i++)
	{
		if (events[i].events & WL_LATCH_SET)
		{
			ResetLatch(MyLatch);
			latch = true;
		}
		else
			raft_link_advance(events[i].user_data, now);
	}
	if (!latch || n > 1)
		peers->sockets_seen = now;
	return latch;
}

/*
 * Calls raft_link_timeout() for each link whose deadline has passed, to connect, to send a
 * keepalive, or to give up.
 */
static void
check_deadlines(RaftPeers *peers)
{
	RaftTime	now = raft_now();

	for (int i = 0; i < peers->n_links; i++)
	{
		RaftLink   *link = &peers->links[i];

		if (raft_link_deadline(link) != 0 && now >= raft_link_deadline(link))
			raft_link_timeout(link, now);
	}
}

static void
report_changes(RaftPeers *peers)
{
	for (int i = 0; i < peers->n_links; i++)
	{
		RaftLink   *link = &peers->links[i];

		if (link->opened)
			peers->self.init.opened(peers->self.init.arg, link->id);
		if (link->broke)
			peers->self.init.failed(peers->self.init.arg, link->id);
		if (link->removed)
			peers->self.init.removed(peers->self.init.arg);
		link->opened = link->broke = link->removed = false;
	}
}

/*
 * Returns the next time at which a connection needs attention without an event (deadline, end of a
 * back-off), 0 if there is none.  raft_peers_wait() never sleeps beyond it.
 */
static RaftTime
next_deadline(RaftPeers *peers)
{
	RaftTime	deadline = 0;

	for (int i = 0; i < peers->n_links; i++)
	{
		RaftTime	its = raft_link_deadline(&peers->links[i]);

		if (its != 0 && (deadline == 0 || its < deadline))
			deadline = its;
	}
	return deadline;
}

bool
raft_peers_wait(RaftPeers *peers, long timeout_ms, uint32 wait_event_info)
{
	RaftTime	now = raft_now();
	RaftTime	deadline = next_deadline(peers);
	bool		latch;

	if (deadline != 0)
	{
		long		remaining = deadline <= now ? 0 : (long) ((deadline - now + 999) / 1000);

		if (timeout_ms < 0 || remaining < timeout_ms)
			timeout_ms = remaining;
	}

	latch = wait_once(peers, timeout_ms, wait_event_info);
	if (latch && raft_now() - peers->sockets_seen >= SOCKET_PATIENCE)
	{
		(void) wait_once(peers, 0, wait_event_info);
		peers->sockets_seen = raft_now();
	}

	check_deadlines(peers);
	report_changes(peers);
	return latch;
}

/* --- status --- */

const char *
raft_peers_name(RaftPeers *peers, RaftNodeId id)
{
	const RaftLink *link = find_link(peers, id);

	return link != NULL ? link->name : NULL;
}

const char *
raft_peers_conninfo(RaftPeers *peers, RaftNodeId id)
{
	const RaftLink *link = find_link(peers, id);

	return link != NULL ? raft_link_conninfo_in_use(link) : NULL;
}

int
raft_peers_stats(RaftPeers *peers, RaftLinkStats *stats, int max)
{
	int			n = 0;

	for (int i = 0; i < peers->n_links && n < max; i++)
	{
		if (!peers->links[i].guest)
			stats[n++] = peers->links[i].stats;
	}
	return n;
}
