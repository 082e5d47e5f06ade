/*-------------------------------------------------------------------------
 *
 * scope.h
 *	  Decides which tables a command may write: those named by raft_add_command_table(), which lists
 *	  them in raft.tables.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMAND_SCOPE_H
#define RAFT_COMMAND_SCOPE_H

#include "raft_pg.h"

#include "nodes/nodes.h"

/*
 * Empties this process's cache of who may write which table.  Call this when raft.tables may have
 * changed without an invalidation message.
 */
extern void raft_scope_forget(void);

/*
 * Raises ERROR 55000 if a client's session is about to write a table that raft_add_command_table()
 * has reserved for commands.  only_inserts is true if the statement only adds rows, which is
 * allowed while a dump is restored, as long as the table has no index.
 */
extern void raft_scope_check_session(Oid relation, bool only_inserts);

/*
 * The hooks call these when a command, in the applier, writes a table, executes a utility
 * statement, or writes a large object.  Each raises an ERROR if commands may not do that; for
 * large objects, always.
 */
extern void raft_scope_check_write(Oid relation);
extern void raft_scope_check_statement(Node *statement);
extern void raft_scope_check_large_object(void);

/*
 * Raises an ERROR unless the table is suitable for raft_add_command_table(): commands must be able
 * to write it alike on every node.
 */
extern void raft_scope_check_table(Oid relation);

/*
 * The applier calls these to execute the log entries of raft_add_command_table() and
 * raft_remove_command_table().  They add the table that the entry names to raft.tables, or remove
 * it.
 */
extern void raft_scope_add(RaftIndex index, const RaftEntry *entry);
extern void raft_scope_remove(RaftIndex index, const RaftEntry *entry);

#endif							/* RAFT_COMMAND_SCOPE_H */
