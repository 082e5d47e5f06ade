/*-------------------------------------------------------------------------
 *
 * admission.h
 *	  Decides which nodes may send messages to this node.  Private to src/server/net.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ADMISSION_H
#define RAFT_ADMISSION_H

#include "server/group/group.h"
#include "server/net/peer_log.h"

/*
 * The result of checking whether the node that has opened an incoming stream (the caller) may send
 * to this node.  It is valid for the configuration with number config_version.
 */
typedef struct RaftAdmission
{
	/*
	 * True if the caller has sent the ID of this node's log, which only a member of some
	 * configuration can know.
	 */
	bool		proven;

	/*
	 * True once the caller's identity has been accepted.  A later refusal of its stream is then
	 * recorded under its node ID.
	 */
	bool		known;

	/*
	 * True if a configuration has listed the caller with the ID of its log.  The stream then stays
	 * admitted after later configuration changes, even without "proven".
	 */
	bool		was_named;

	/*
	 * The connection string at which the caller says it can be reached; "" if it sent none, or if
	 * "proven" is false.
	 */
	const char *conninfo;
	bool		is_at_home;		/* true if our configuration has "conninfo" for the caller */
	RaftPeerNaming naming;
	uint64		config_version;

	/*
	 * true if we have refused the caller only because its configuration does not have our log's ID
	 * yet
	 */
	bool		is_early;
} RaftAdmission;

/*
 * Raises an ERROR unless group_id and "recipient", which an incoming stream names as its
 * destination, are this group's ID and this node's name.
 */
extern void raft_check_recipient(RaftGroup *group, const uint8 group_id[RAFT_GROUP_ID_BYTES],
								 const char *recipient);

/*
 * Checks whether the node that has opened an incoming stream may send to this node, and fills
 * *admission.  Raises an ERROR if that node has not shown that it is a member, has been removed,
 * has another log than the configuration says, or has an incompatible database.  Sleeps for up to
 * a second before it refuses a node that has sent a wrong ID for our log, to make guessing slow.
 */
extern void raft_admit(RaftGroup *group, const RaftCaller *caller, RaftAdmission *admission);

/*
 * If the configuration has changed since *admission was filled, checks again that the sender of an
 * open stream is a member and has the log that the configuration lists.  Raises an ERROR if not.
 */
extern void raft_admit_again(RaftGroup *group, const RaftCaller *caller, RaftAdmission *admission);

#endif							/* RAFT_ADMISSION_H */
