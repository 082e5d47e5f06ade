/*-------------------------------------------------------------------------
 *
 * kinds.h
 *	  Kinds of log entries beyond those that the core acts on.
 *
 * These are only numbers, which must be the same on all nodes.  Neither the core nor
 * any decoder interprets them.  Log and wire accept entries of any kind, so that a node
 * can store and forward entries that only a newer version can execute.  For what the
 * applier does with each kind, see src/replication/apply/kinds.c.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WIRE_KINDS_H
#define RAFT_WIRE_KINDS_H

#include "raft/core/raft.h"

/*
 * The kinds of log entries that the host defines.  Never reuse a number; 1 and 2 are the core's.  A record has one
 * byte for the kind.
 */
typedef enum RaftHostEntryKind
{
	RAFT_ENTRY_COMMAND = RAFT_ENTRY_HOST,	/* an application command */
	RAFT_ENTRY_SET_APPLY = 4,	/* sets the apply function, which executes commands */
	RAFT_ENTRY_SKIP = 5,		/* a committed command must not be executed */
	RAFT_ENTRY_ADD_TABLE = 6,	/* commands may write to a table */
	RAFT_ENTRY_REMOVE_TABLE = 7,	/* reverts that */
	RAFT_ENTRY_VERIFY = 8,		/* sessions compute checksums of the state at this index */
	RAFT_ENTRY_REQUEST = 9,		/* a command that is executed once, however often it is proposed */
	RAFT_ENTRY_TRANSACTION = 10,	/* the write set of a transaction */
	RAFT_ENTRY_ABORT = 11,		/* aborts a request id, unless that has a result already */
	RAFT_ENTRY_CHUNK = 12,		/* a chunk of a write set; its transaction follows */
	RAFT_ENTRY_GROUPED = 13,	/* a transaction that an applier commits with the next entry */
	RAFT_ENTRY_RELEASE = 14,	/* releases older chunks, which the logs need not keep any longer */
	RAFT_ENTRY_PREPARE = 15,	/* changes of roles or databases by a transaction of another group */
	RAFT_ENTRY_FINISH = 16,		/* commits or discards these changes */
	RAFT_ENTRY_FAILOVER_SLOT = 17,	/* creates, advances or drops a logical failover slot */
	RAFT_ENTRY_PADDING = 18,	/* has no effect, but gives logical decoding more LSNs for the next
								 * transaction's changes */
	RAFT_ENTRY_MESSAGE = 19,	/* a message for logical decoding that is not transactional */
	RAFT_ENTRY_XID = 20,		/* reserves transaction ids, or says which have ended */
	RAFT_ENTRY_AWAIT_ROLES = 21 /* later commands wait for a change of roles in another log */
} RaftHostEntryKind;
#define RAFT_ENTRY_KIND_MAX		RAFT_ENTRY_AWAIT_ROLES	/* highest known to this version */

/* Returns true for a command of raft_propose(), which goes to the apply function. */
static inline bool
raft_is_command_kind(uint8_t kind)
{
	return kind == RAFT_ENTRY_COMMAND || kind == RAFT_ENTRY_REQUEST;
}

static inline bool
raft_is_transaction(uint8_t kind)
{
	return kind == RAFT_ENTRY_TRANSACTION || kind == RAFT_ENTRY_GROUPED;
}

#endif							/* RAFT_WIRE_KINDS_H */
