/*-------------------------------------------------------------------------
 *
 * commands.h
 *	  Proposing commands and related entries from a client's session, and waiting for them.
 *
 * A timeout is in milliseconds, and 0 means to wait forever.  The argument "function" is the name
 * of the calling SQL function, for error messages.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMAND_COMMANDS_H
#define RAFT_COMMAND_COMMANDS_H

#include "server/proposal/outcome.h"
#include "utils/uuid.h"

/* A log entry that a session is about to propose. */
typedef struct RaftNewEntry
{
	uint8		kind;			/* RAFT_ENTRY_COMMAND or another kind of raft/wire/kinds.h */
	const char *data;			/* the entry's payload */
	Size		size;			/* length of the payload, in bytes */
} RaftNewEntry;

/* --- commands.c --- */

/*
 * Raises ERROR 54000 if a command of this many bytes exceeds raft_pg.max_command_size, or the
 * lower limit that the sizes of the log and its buffers impose.
 */
extern void raft_check_command_size(Size size);

/*
 * Returns the current database's group.  "function" names the calling SQL function in messages.
 * Raises an ERROR if this session may not propose entries (see raft_check_may_propose()), if Raft
 * is not running in the database, or if the node is a witness.
 */
extern RaftGroup *raft_require_proposer(const char *function);

/*
 * Builds the log entry for a detoasted command.  With a request id, the group executes the command
 * only once, however often it is proposed under that id within raft_pg.request_retention.
 * request_id is NULL if there is none.
 */
extern RaftNewEntry raft_command_entry(struct varlena *command, const pg_uuid_t *request_id);

/*
 * Proposes an entry, waits until this node has applied it, and returns its log index.  A follower
 * forwards the entry to the leader.  Every other outcome raises an ERROR, and so does a command
 * that has failed in the apply function.  "function" names the calling SQL function in messages;
 * timeout_ms = 0 waits forever.
 */
extern RaftIndex raft_propose_applied(const char *function, RaftNewEntry entry, long timeout_ms);

/*
 * Proposes an entry, and returns as soon as it is in this node's log; the outcome is then
 * RAFT_OUTCOME_PLACED.  If this node does not lead, nothing is proposed, and the outcome is
 * RAFT_OUTCOME_NOT_LEADER or RAFT_OUTCOME_NO_LEADER.  Other failures raise an ERROR.
 */
extern RaftProposalResult raft_propose_async(RaftNewEntry entry);

/*
 * Returns true if the command or transaction with this request id has committed, and false if it
 * has not and never will.  If no result is stored yet, this proposes an entry that aborts the
 * request unless the request's own entry comes first in the log.  Raises ERROR 08007 if the wait
 * ends without an answer.
 */
extern bool raft_resolve_request(const pg_uuid_t *request_id, long timeout_ms);

/* Reads an entry from this node's log, with palloc'd data.  Raises ERROR 55000 if it is gone. */
extern RaftEntry raft_read_entry(RaftGroup *group, RaftIndex index);

/* --- setup.c --- */

/*
 * Returns the qualified name, with argument types, by which every node can find an apply function.
 * Raises an ERROR unless it is a plain, permanent function with the arguments (bigint, bytea), and
 * the current user has the privileges of its owner.
 */
extern char *raft_apply_function_name(Oid oid);

/* Returns the OID of a function whose name is given with or without its argument types. */
extern Oid	raft_lookup_apply_function(char *text);

/*
 * Returns the qualified name by which every node can find a table, for raft_add_command_table().
 * Raises an ERROR unless commands can write the table and the current user owns it.  Ownership is
 * required because the table becomes part of Raft snapshots, which the members' role can read.
 */
extern char *raft_added_table_name(Oid oid);

/*
 * Returns the qualified name of a table for raft_remove_command_table().  Raises an ERROR unless
 * the table is listed in raft.tables and the current user owns it.  A table that has been dropped
 * has no owner, and must be given with its schema.
 */
extern char *raft_removed_table_name(text *given);

/* --- skip.c --- */

/*
 * Has the group decide not to execute the command or transaction at this index, at which the local
 * applier keeps failing; raises an ERROR if it does not.  Returns the index of the entry that
 * records the decision.  Without "force", it is an ERROR if the entry is a transaction, or if a
 * member does not say whether it has executed the entry.
 */
extern RaftIndex raft_skip(RaftIndex index, bool force, long timeout_ms);

/*
 * Records that an administrator has undone the effects of the command at this index, which this
 * node had executed before the group skipped it.  The applier, which has stopped, can then
 * continue.
 */
extern void raft_skip_undone(RaftIndex index);

/* --- wait.c --- */

/*
 * Waits until this node has applied the entry at this index; returns false after the timeout.  If
 * "term" is not NULL, raises ERROR 40001 unless the entry has that term.
 */
extern bool raft_wait_applied(RaftIndex index, const RaftTerm *term, long timeout_ms);

/*
 * Waits until this node has applied everything that the group had committed at the time of the
 * call, and returns that commit index.  Raises ERROR 57P03 after the timeout.
 */
extern RaftIndex raft_barrier(long timeout_ms);

#endif							/* RAFT_COMMAND_COMMANDS_H */
