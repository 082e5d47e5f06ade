/*-------------------------------------------------------------------------
 *
 * standby.h
 *	  Makes a follower look and behave like a standby.  Indexes of the group's log are shown in
 *	  the form of LSNs, which we call "positions".
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_STANDBY_H
#define RAFT_STANDBY_H

#include "raft_pg.h"

#include "access/xlogdefs.h"
#include "nodes/execnodes.h"
#include "server/group/group.h"
#include "util/utility_handler.h"

/* The number of bytes by which each log entry advances the position. */
#define RAFT_ENTRY_BYTES	(64 * 1024)

/*
 * Returns the position at which the entry with this index ends.  Positions begin at 2^50, a
 * petabyte, so that a server's own LSN is not mistaken for one.
 */
static inline XLogRecPtr
raft_position_of(RaftIndex index)
{
	return (UINT64CONST(1) << 50) + (index + 1) * RAFT_ENTRY_BYTES;
}

/*
 * Returns true if this is an LSN of a server.  All others are positions, or are computed from one, like
 * the LSNs of ordinary slots in pg_replication_slots, which can be below the first position.
 */
static inline bool
raft_is_server_lsn(XLogRecPtr lsn)
{
	return lsn < raft_position_of(0) / 2;
}

/* In logical decoding, an entry's commit record seems to begin this many bytes before its end. */
#define RAFT_COMMIT_BYTES	8

/* Returns the last entry whose commit begins before this position, or 0 for a server's own LSN. */
static inline RaftIndex
raft_index_at(XLogRecPtr position)
{
	return position < raft_position_of(0) ? 0 :
		(position - raft_position_of(0) + RAFT_COMMIT_BYTES - 1) / RAFT_ENTRY_BYTES;
}

/* Returns the position of the last entry that this node knows to be committed. */
extern XLogRecPtr raft_current_position(void);

/* Describes the part of a group's shared memory that the next two functions use. */
extern const RaftGroupPart raft_shown_positions_part;

/* Returns raft_current_position(), for a client that may wait for a slot or standby to reach it. */
extern XLogRecPtr raft_show_position(void);

/*
 * Returns the LSN of a physical or logical slot or WAL sender, to be compared with such positions.
 */
extern XLogRecPtr raft_shift_lsn(XLogRecPtr lsn, bool is_logical);

/*
 * Returns true if raft_pg.replication_roles covers the session's role, and this database has a
 * node.
 */
extern bool raft_is_replication_role(void);

/*
 * Returns true if the session may create failover slots in this database, and sees positions once
 * there are any.  From SQL version 1.1 on, that holds for all sessions but those that need the
 * server's WAL.
 */
extern bool raft_may_see_positions(void);

/*
 * Returns true if the session sees positions of the group's log in place of this server's LSNs, in
 * this database.  These three functions need a transaction.
 */
extern bool raft_sees_positions(void);

/* Returns true if this node is to look like a standby to the session. */
extern bool raft_sees_standby(void);

/* Returns true if the session belongs to a tool for physical backups, and must see the server. */
extern bool raft_is_backup_tool(void);

/*
 * These raise the errors of a hot standby on a node that does not lead: for the tables of a query
 * or of COPY, and for a utility statement.  raft_read_only_before_query() or
 * raft_read_only_utility() must have seen the statement.
 */
extern void raft_standby_check_tables(const List *range_table);
extern void raft_standby_check_statement(const Node *statement);

/* A utility handler that executes WAIT FOR LSN by the log of the group. */
extern void raft_wait_for_utility(const RaftUtility *call);

#endif							/* RAFT_STANDBY_H */
