/*-------------------------------------------------------------------------
 *
 * membership.h
 *	  Starting, joining, changing, leaving and recovering a group, on behalf of a session.
 *
 * In the main database, leaving, recovering, confirming and the joining of a clone cover the whole
 * server: see all_databases.c.
 *
 * A deadline is a time by raft_now(), and 0 means none.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_MEMBERSHIP_H
#define RAFT_MEMBERSHIP_H

#include "membership/members.h"
#include "utils/uuid.h"

/* --- start.c --- */

/* The arguments of raft_start().  A string is NULL if the argument was not given. */
typedef struct RaftStartOptions
{
	char	   *node;			/* name of this database's node */
	bool		has_members;	/* true if "members" was given */
	Datum		members;		/* json object with the initial members of a new group */
	char	   *cluster_name;	/* an extra input for the hash that becomes a new group's id */

	/* This has no counterpart in SQL, and is for a database that starts from settings. */
	bool		begins_alone;	/* begin a group of one, without asking the listed members */
} RaftStartOptions;

/*
 * Bootstraps a group, or restarts the node that this database already has, and returns the node's row of
 * raft.node.  The workers start when the transaction commits.
 */
extern RaftNodeRow raft_start_node(const RaftStartOptions *wanted);

/* The arguments of raft_join(). */
typedef struct RaftJoinOptions
{
	char	   *node;			/* name of the new member */
	char	   *join_to;		/* connection string of any member of the group */
	char	   *conninfo;		/* how the members reach this database; NULL = the leader decides */
	char	   *kind;			/* "voter", "learner" or "witness" */
	bool		overwrite;		/* the database's contents may be replaced */
} RaftJoinOptions;

/*
 * Makes this database a new member of an existing group, and returns its row of raft.node.  The
 * workers start when the transaction commits.  If the database has a node that is not a clone, only
 * starts that, so that the call can be repeated.
 */
extern RaftNodeRow raft_join_group(const RaftJoinOptions *wanted);

/*
 * Arranges for this database's node to stop when the transaction commits.  Returns false if there
 * is no node.
 */
extern bool raft_stop_node(void);

/* --- listed.c --- */

/* Returns the setting raft_pg.members as a json object, in the form that raft_start() takes. */
extern Datum raft_listed_members(void);

/*
 * Parses raft_pg.members into *members, and sets the name, node id and group id in *row that the
 * member "name" would have in a new group of these members.  NULL stands for raft_pg.node.  Raises
 * an ERROR if the setting is invalid or does not list that member.  In a database that follows the
 * main group, the only member is this server, as that group knows it.
 */
extern void raft_describe_listed(const char *name, RaftNodeRow *row, RaftGivenMembers *members);

/* Returns this server's connection string according to the settings, or raises an ERROR. */
extern char *raft_listed_conninfo(void);

/*
 * Returns the connection string for the current database at a valid address of raft_split_listed_member(),
 * with the options of raft_pg.member_options.
 */
extern char *raft_listed_conninfo_for(const char *uri);

/* Returns true if raft_pg.databases is '*', and the current database is not the main one. */
extern bool raft_follows_main_database(void);

/*
 * Returns why this database, which has no node, must not bootstrap or join a group by itself, as a phrase to
 * follow "the database has".  Returns NULL if it may.  If another process has just started a node, we take the
 * new security label for that of a node that has left.  So a caller that would act on that must hold
 * raft_node_row_lock(), or look for a node again afterwards.
 */
extern char *raft_find_data(void);

/* Records that this database has just left its group, so that the starter worker does not give it a new node. */
extern void raft_note_left(void);

/* Creates an empty database on this server.  With "tablespace" NULL, it gets that of template0. */
extern void raft_create_database(const char *name, const char *tablespace);

/* Creates the extension in the current database, for the starter worker. */
extern void raft_create_extension(void);

/*
 * Raises an ERROR if this server has no room for its groups and n more.  Takes a lock, so that concurrent
 * statements count each other's databases.
 */
extern void raft_check_group_limit(int n);

/*
 * For the raft_start() that adopts the main database: has all other databases adopted,
 * too, when the transaction commits.  Does nothing in another database, or without '*'.
 */
extern void raft_adopt_other_databases(void);

/*
 * Creates the members' role, as this node's connection string names it, with the password that this
 * server would send.  If the role exists with another password, corrects that, unless another
 * database's group replicates the roles.  Returns true if it has changed something.  The change is not replicated,
 * so do not call this once the database is in a group with others.
 */
extern bool raft_prepare_role(const char *conninfo);

/*
 * If the current database is empty, and its encoding or locale differs from that of the given member, changes them
 * to the member's.  Returns true if they differed; the process must then commit and exit.
 */
extern bool raft_take_locale(const char *member, const char *conninfo);

/* --- join.c --- */

/*
 * Raises an ERROR if this server, which is about to become "node" of a group, would share its WAL
 * archive with another member of this encoded configuration.
 */
extern void raft_check_archive_to_enter(const char *node, const bytea *configuration);

/*
 * Asks the group to admit this database, and fills in *row from the answer; the caller then inserts
 * the row into raft.node.  "original" is the row of raft.node that a clone (a promoted base backup
 * of a member) has inherited, and NULL if this database has no node.
 */
extern void raft_request_admission(const RaftJoinOptions *wanted, const RaftNodeRow *original,
								   RaftNodeRow *row);

/* What a server that wants to join tells the leader: the arguments of raft.admit(). */
typedef struct RaftJoinRequest
{
	char	   *node;			/* name of the new member */
	uint8		kind;			/* its RAFT_MEMBER_* flags, from raft_member_kind() */
	char	   *conninfo;		/* connection string of the new member; NULL = derive it from
								 * "place" */
	char	   *place;			/* the joining database's location, as its own server sees it */
	char	   *environment;	/* the joining server's result of raft_environment(), which the
								 * leader checks against its own */
	int64		number;			/* key of an advisory lock that the joining session holds; the
								 * leader connects back and looks for this lock, to be sure that it
								 * has reached the joining database */
	char	   *join_to;		/* connection string by which the caller has reached this node */
	pg_uuid_t  *clone_of;		/* if the joining database is a physical copy of a member, the id
								 * of that member's group; else NULL */
	bool		is_known;		/* true for raft.admit_known(), which admits only a name that the
								 * group or raft_pg.members already has */
} RaftJoinRequest;

/*
 * Adds the joining server to the group if this node leads, and returns NULL.  *row then has the new
 * member's node_id, group_id, log_id, bootstrap and is_witness.  If another node leads, changes
 * nothing and returns that node, which the joining server must ask instead.
 */
extern const RaftGroupMember *raft_admit_member(RaftJoinRequest *joining, RaftNodeRow *row);

/* --- clone.c --- */

/*
 * Returns true if this database is a clone: its row of raft.node, "stored", and its Raft log are a
 * copy of another server's, as after a base backup.  Returns false if there is no log, or if
 * stored->log_id is set, which means that a node that has joined is about to create its own log.
 */
extern bool raft_clone_is_here(const RaftNodeRow *stored);

/*
 * Raises ERROR 55000 unless this database, a promoted base backup of a member (a clone), can join
 * the group with the data that it has.  That requires that no user data were written since the
 * promotion, and that the original had finished starting its group.  "stored" is the inherited row
 * of raft.node.  A witness is always refused, whether the original was one or the clone wants to
 * become one (is_witness).
 */
extern void raft_clone_check(const RaftNodeRow *stored, bool is_witness);

/*
 * Lets a promoted base backup of a member (a clone) keep its data as a new member: stops its
 * workers, records its tables as an installed Raft snapshot, and deletes the inherited row of
 * raft.node, "stored".  Call this after the group has admitted the clone.
 */
extern void raft_clone_keep_state(const RaftNodeRow *stored);

/* --- nodes.c: the functions that change the members run on the leader, and wait --- */

/* Returns a node's connection string in normalized form.  Raises an ERROR if it is not acceptable. */
extern char *raft_checked_conninfo(const char *node, const char *conninfo);

/*
 * On the leader, changes a member's connection string (NULL = keep it) and RAFT_MEMBER_* flags (0
 * = keep them), and waits until the change is complete.
 */
extern void raft_alter_node(RaftGroup *group, const char *name, const char *conninfo, uint8 kind,
							RaftTime deadline);

/*
 * On the leader, gives each member the address that raft_pg.members has for it, if it answers there and
 * no longer at the address in the configuration.  Does nothing on other nodes.
 */
extern void raft_store_listed_addresses(void);

/* On the leader, removes the member with this name, and waits until the change is complete. */
extern void raft_remove_node(RaftGroup *group, const char *name, RaftTime deadline);

/* --- transfer.c --- */

/* The outcome of raft_transfer_leadership(). */
typedef struct RaftTransferResult
{
	const char *forwarded;		/* if another node led: its result row, as text; else NULL */
	const char *leader;			/* if this node led: the name of the new leader */
	RaftTerm	term;			/* the new leader's term */
} RaftTransferResult;

/*
 * Transfers the leadership to the member with this name, or to the best successor if the name is NULL, or raises
 * an ERROR.  Other groups that the leader's server leads are transferred to the same server, if possible.  A
 * timeout of 0 means none, and -1 waits as long as a successor is catching up.  "proof" and "requester" are NULL
 * for a user's call.  If another member has forwarded the call, they are a raft_membership_proof() and the name of
 * the role that has made it there.
 */
extern RaftTransferResult raft_transfer_leadership(const char *name, long timeout_ms,
												   const char *proof, const char *requester);

/*
 * If this node leads, and another member may lead, transfers the leadership as
 * raft_transfer_leadership() does.  Raises an ERROR if no member takes over.  "function" names the
 * caller for raft_history.
 */
extern void raft_give_up_leadership(RaftGroup *group, const char *function);

/*
 * If the active configuration no longer lets this node lead, waits until the node has stepped down
 * or the deadline has passed.  Otherwise returns at once.
 */
extern void raft_await_step_down(RaftGroup *group, RaftTime deadline);

/* --- leave.c --- */

/*
 * Does the work of raft_leave(): asks the group to remove this node, and then drops the extension.
 * If the node is not running or cannot reach a majority, it only drops the extension, with a
 * WARNING that the other members were not told.  "cascade" also drops what depends on the extension.
 */
extern void raft_leave_group(bool cascade);

/* Stops this database's node without telling its group, and drops the extension. */
extern void raft_drop_extension(bool cascade);

/* --- recover.c --- */

/*
 * Makes this node the only member of a new group, when the transaction commits.  Without
 * accept_loss, only raises an ERROR that describes what would happen.  *last receives the index at
 * which the old log ends, and *kept that of the last entry that the new group keeps.  Returns true
 * if the server has undergone point-in-time recovery, in which case only the entries that are
 * already applied are kept.
 */
extern bool raft_recover_node(bool accept_loss, RaftIndex *kept, RaftIndex *last);

/*
 * Does the work of raft_confirm_identity(): records that this database may continue as the node in
 * its row of raft.node, although its Raft log was written on another server or before pg_upgrade.
 * Raises an ERROR if the caller is no superuser, if the node is running, or after point-in-time
 * recovery.
 */
extern void raft_confirm_identity(void);

/* --- upkeep.c --- */

/*
 * Replaces this node's data by a Raft snapshot from the member named "source" (NULL = any), and waits for that.
 * Returns the log index of the snapshot.
 */
extern RaftIndex raft_repair_node(const char *source);

/*
 * Asks the node worker to drop the log entries that no member needs, and waits until it has done
 * so.  Returns the index of the first entry that is left.
 */
extern RaftIndex raft_compact_log(void);

#endif							/* RAFT_MEMBERSHIP_H */
