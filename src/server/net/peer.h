/*-------------------------------------------------------------------------
 *
 * peer.h
 *	  Outgoing streams: the node worker's libpq connections to its peers, each
 *	  a state machine that never blocks.
 *
 * waiting (back-off with jitter) -> resolving (only for a host name) -> connecting
 * -> calling raft.stream() -> streaming -> waiting ..  If a peer's socket is full,
 * messages to it are dropped; the worker never waits for it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PEER_H
#define RAFT_PEER_H

#include "raft_pg.h"

#include "access/xact.h"
#include "raft/wire/greeting.h"
#include "server/group/link_stats.h"
#include "storage/latch.h"

/* Prefix of the application_name of each session that a member opens to another one. */
#define RAFT_APPLICATION_NAME	"raft_pg: "

/*
 * The sender of a stream sends a keepalive RAFT_KEEPALIVE_INTERVAL after the last answer from the
 * receiver, and closes the stream if no answer comes within RAFT_SILENCE_TIMEOUT_MS.  The receiver
 * closes it after hearing nothing for the sum of both.
 */
#define RAFT_KEEPALIVE_INTERVAL		(1000 * 1000)	/* microseconds */
#define RAFT_SILENCE_TIMEOUT_MS		(5 * Max(raft_connect_timeout_ms, 1000))

/*
 * After this many microseconds without a sign of life, a stream no longer shows that the other end
 * is there, although it stays open for the time being.
 */
#define RAFT_SILENT_AFTER			(3 * RAFT_KEEPALIVE_INTERVAL)

/*
 * SQLSTATE with which a stream is refused because another server is running as its sender.  Class
 * 57 makes the sender retry soon, as it must if it has merely restarted.
 */
#define RAFT_ERRCODE_CLONE			MAKE_SQLSTATE('5', '7', 'R', '0', '1')

/*
 * SQLSTATE with which a stream is refused because its sender was set back to an earlier state, or
 * its group was replaced.  The sender then stops (outdated.c).
 */
#define RAFT_ERRCODE_SET_BACK		MAKE_SQLSTATE('5', '5', 'R', '0', '6')

struct Port;

/*
 * raft_login_claims_member() returns true if a session's application_name begins with
 * RAFT_APPLICATION_NAME.  raft_login_is_member() also requires its role to pass
 * raft_may_be_member_role().
 */
extern bool raft_login_claims_member(const struct Port *port);
extern bool raft_login_is_member(const struct Port *port);

/* For _PG_init(): gives the server the connections that the members of all groups may need. */
extern void raft_login_add_connections(void);

/*
 * Called when a new session has been authenticated.  If it is another member's, forces its
 * settings and exempts it from connection limits.  If it is a client's, raises FATAL 53300 when
 * clients have used up max_connections.  Does nothing for a WAL sender.
 */
extern void raft_login_authenticated(const struct Port *port);

/*
 * Returns true if it is normal that a member does not have the database with this name for a moment: with
 * raft_pg.databases = '*', each server creates and drops its copy at its own pace.
 */
extern bool raft_database_may_be_missing(const char *name);

/*
 * Keeps an error out of the server log if it only means that another member has called too
 * early: it is refused with 57P03, the extension is not there yet, or this node's first Raft snapshot
 * ends its session.  That member tries again, and logs that it waits.  Likewise if its session ends
 * because this node was stopped on purpose, as for DROP DATABASE, or if that has already happened.
 */
extern void raft_login_filter_log(ErrorData *edata);

/*
 * Transaction callback that ends the login of another member with FATAL 57P03, if the member has asked for a
 * different row of raft.databases than that of the current database.
 */
extern void raft_login_check_database(XactEvent event);

/*
 * Called when LookupExplicitNamespace() has found a schema.  Raises an ERROR if another member's
 * query names any but pg_catalog in a database without our extension.
 */
extern void raft_login_check_schema(Oid schema);

typedef struct RaftPeers RaftPeers;

/* Arguments of raft_peers_create(): how this node introduces itself, and callbacks. */
typedef struct RaftPeersInit
{
	uint8		group[RAFT_GROUP_ID_BYTES];
	RaftNodeId	self;
	const char *self_name;
	uint64		boot;

	/*
	 * ID of this node's log.  This field and the next ones are sent to each peer in a
	 * RaftIntroduction: see raft/wire/greeting.h.
	 */
	uint64		log_id;
	uint64		incarnation;
	uint64	   *former_starts;	/* the random IDs of this node's earlier starts, oldest first */
	uint32		n_former_starts;
	RaftIndex	upgraded_at;
	const char *environment;

	/*
	 * Callbacks, which only raft_peers_wait() calls: "opened" when a stream to the peer has been
	 * opened, and "failed" when an open stream has ended or the first attempt has failed.
	 */
	void		(*opened) (void *arg, RaftNodeId peer);
	void		(*failed) (void *arg, RaftNodeId peer);

	/* Called when a peer has refused our stream because this node was removed from the group. */
	void		(*removed) (void *arg);
	void	   *arg;
} RaftPeersInit;

/* Tells the node worker that a node has opened a stream to us, and how to connect to that node. */
typedef struct RaftArrival
{
	RaftNodeId	id;
	uint64		log_id;
	char		name[RAFT_MAX_NODE_NAME + 1];

	/*
	 * The sender's connection string; "" if it has sent none, or has not proved that it is a
	 * member.
	 */
	char		conninfo[RAFT_MAX_CONNINFO + 1];
} RaftArrival;

/*
 * Creates the state of all outgoing streams, in the current memory context.  The connections are
 * closed when the process exits.
 */
extern RaftPeers *raft_peers_create(const RaftPeersInit *init);

/*
 * Tells the outgoing streams about a new configuration.  Schedules a connection to each new member
 * other than this node, and a reconnection to each member whose connection string has changed.
 * The stream to a node that is no longer a member is closed once there has been no message for it
 * for a while.
 */
extern void raft_peers_configure(RaftPeers *peers, const RaftMemberInfo *members, uint32 n_members);

/* Gives the link to a member a connection string to try if the one of the configuration fails. */
extern void raft_peers_set_listed(RaftPeers *peers, RaftNodeId id, const char *conninfo);

/*
 * Stores this node's last log index and current term, which it reports to a peer whenever it opens
 * a stream.
 */
extern void raft_peers_set_last_entry(RaftPeers *peers, RaftIndex last, RaftTerm term);

/* Stores what this node reports as RaftIntroduction.has_quorum whenever it opens a stream. */
extern void raft_peers_set_has_quorum(RaftPeers *peers, bool has_quorum);

/* Returns what this node reports as RaftIntroduction.committed, which the caller may change. */
extern RaftEntryStamp *raft_peers_committed(RaftPeers *peers);

/* Returns true if each member has accepted a stream of this process, or has failed to. */
extern bool raft_peers_were_tried(RaftPeers *peers);

/*
 * Schedules an immediate attempt to connect to each member whose link is waiting after a failure.
 */
extern void raft_peers_reconnect_now(RaftPeers *peers);

/*
 * Call this when a node has opened a stream to us.  If we have no stream to that node, schedules
 * an immediate attempt to connect, since the node is evidently alive.  This includes a node that
 * is not in our configuration, provided that we know its connection string: it may be the leader
 * in a newer configuration, and needs our replies.
 */
extern void raft_peers_greet(RaftPeers *peers, const RaftArrival *arrival);

/*
 * Queues one message, with the records of its entries, in the protocol version of the peer's
 * stream.  Returns false if the message was dropped, because the stream is not open or too much
 * is queued.  The limit is higher for messages without records (votes, heartbeats, replies).
 */
extern bool raft_peer_send(RaftPeers *peers, const RaftMessage *message,
						   const void *records, Size records_size);

/* Writes the frames queued for all peers, as far as the sockets accept them; never blocks. */
extern void raft_peers_flush(RaftPeers *peers);

/* Returns true if this node's outgoing stream to the peer is open. */
extern bool raft_peer_is_reached(RaftPeers *peers, RaftNodeId id);

/*
 * Returns true if our stream to the peer has broken or was refused, and we have not opened another
 * since.  Unlike !raft_peer_is_reached(), this is false while our first attempt is under way.
 */
extern bool raft_peer_is_down(RaftPeers *peers, RaftNodeId id);

/* Makes the next raft_peers_wait() call the callback "failed" again for each peer that is down. */
extern void raft_peers_report_down(RaftPeers *peers);

/* Returns a mask with raft_node_bit() of each member to which our stream is not open, or silent. */
extern uint64 raft_peers_unreached(RaftPeers *peers);

/*
 * Returns true if everything queued for this peer has been written to its socket, or if there is
 * no open stream to it.
 */
extern bool raft_peer_is_flushed(RaftPeers *peers, RaftNodeId id);

/*
 * Sleeps until the latch is set, a socket is ready, or a connection's deadline or the
 * timeout (milliseconds, -1 = none) has passed, then advances the connections.  Returns
 * true if the latch was set.  Resets the latch, so the caller must check afterwards for
 * whatever it may have been set for.
 */
extern bool raft_peers_wait(RaftPeers *peers, long timeout_ms, uint32 wait_event_info);

/* Returns the name of the peer with this ID, or NULL if "peers" does not know that node. */
extern const char *raft_peers_name(RaftPeers *peers, RaftNodeId id);

/*
 * Returns the connection string of the open stream to this peer, or else that of the current or next
 * attempt.  Returns NULL if "peers" does not know that node.
 */
extern const char *raft_peers_conninfo(RaftPeers *peers, RaftNodeId id);

/*
 * Copies the statistics of the outgoing streams to the other members into "stats", at most "max"
 * of them, and returns their number.
 */
extern int	raft_peers_stats(RaftPeers *peers, RaftLinkStats *stats, int max);

/*
 * Checks the connection string of a node.  Raises ERROR 22023 if libpq cannot parse it, or it
 * is too long, has several hosts, or sets what raft_pg sets itself (application_name,
 * replication, options, client_encoding).  Raises ERROR 42501 with a hint (passfile, service,
 * certificate) if it sets a password or an option that could contain or expose a key.
 */
extern void raft_check_conninfo(const char *node, const char *conninfo);

/*
 * Returns a connection string in canonical form (keyword=value, sorted by keyword), palloc'd.  It
 * must have passed raft_check_conninfo().  If location_only is true, keeps only host, hostaddr,
 * port, dbname and service.
 */
extern char *raft_conninfo_normalize(const char *conninfo, bool location_only);

/*
 * Returns a palloc'd connection string in canonical form, with the host, hostaddr, port, dbname
 * and service of "location", and all other options of "access".  Both must have passed
 * raft_check_conninfo().
 */
extern char *raft_conninfo_combine(const char *location, const char *access);

/*
 * Splits an item [name=]host[:port] of raft_pg.members.  Sets *name, which defaults to the host, and
 * returns the address as a URI that is not checked yet.  Returns NULL if the item has another form.
 */
extern char *raft_split_listed_member(const char *item, char **name);

/*
 * Returns a member's connection string with the host and port that raft_pg.members has for its name.
 * Returns the very pointer "conninfo" if these are the same, or if the settings do not list that member
 * or its database.  A wrong setting raises no error, so that the node worker can call this.
 */
extern const char *raft_conninfo_as_listed(const char *name, const char *conninfo);

/*
 * Returns a palloc'd connection string with the host, port and dbname at which this database can
 * be reached from its own machine.  Needs a transaction.
 */
extern char *raft_conninfo_own_location(void);

/* Returns a member's connection string, changed to lead to its server's copy of this database. */
extern char *raft_conninfo_for_database(const char *conninfo, const char *name);

/*
 * Returns the keywords of the options that a connection string does not have, or has with other values than
 * "wanted", as a list with commas.  Returns NULL if there are none, or if either string is invalid.  We ignore the
 * options that give the location, such as host and port.
 */
extern char *raft_conninfo_missing_options(const char *conninfo, const char *wanted);

/* Returns "host", or "host:port" unless the port is 5432.  Returns NULL if no host is named. */
extern char *raft_conninfo_host(const char *conninfo);

/* Returns the password that libpq finds for this connection string, palloc'd; NULL if none. */
extern char *raft_conninfo_password(const char *conninfo);

/*
 * Returns true if libpq on this server would log in as the role with this name.  Sets *is_explicit
 * to whether the string itself names a role, rather than a service file or the environment.
 */
extern bool raft_conninfo_has_user(const char *conninfo, const char *name, bool *is_explicit);

extern const char *raft_link_name(RaftPeerLink link);

#endif							/* RAFT_PEER_H */
