/*-------------------------------------------------------------------------
 *
 * server_log.h
 *	  Names the database in a group's messages, and logs only once what happens to all groups.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_GROUP_SERVER_LOG_H
#define RAFT_GROUP_SERVER_LOG_H

#include "server/group/group.h"

/* The subjects of events, besides the name of a peer, which stands for the stream to that peer. */
#define RAFT_SUBJECT_ROLE			"(role)"
#define RAFT_SUBJECT_SUCCESSORS		"(successors)"
#define RAFT_SUBJECT_AVAILABILITY	"(availability)"

/* Makes this process's further messages name the database of this group; NULL = of none. */
extern void raft_server_log_attach(RaftGroup *group);

/*
 * Use these like errdetail(), in an ereport() of the node worker at level LOG or WARNING.  They mark
 * a message that every group would log if the cause were a server, and not a database.
 *
 * raft_errevent() is for something that has happened.  raft_errtrouble() is for a condition that
 * lasts until the next message on this subject, or until raft_server_log_end_trouble().
 */
extern int	raft_errevent(const char *subject);
extern int	raft_errtrouble(const char *subject);
extern void raft_server_log_end_trouble(const char *subject);

/* Logs or discards the messages that were held back.  The node worker calls this in each iteration. */
extern void raft_server_log_release(void);

/* For emit_log_hook: adds the name of the database to a message, or holds the message back. */
extern void raft_server_log_filter(ErrorData *edata);

#endif							/* RAFT_GROUP_SERVER_LOG_H */
