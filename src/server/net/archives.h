/*-------------------------------------------------------------------------
 *
 * archives.h
 *	  Keeps two servers from archiving their WAL by the same command.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ARCHIVES_H
#define RAFT_ARCHIVES_H

#include "server/group/status.h"

/*
 * Returns a hash of an archive_command, which ignores white space.  Returns 0 for NULL, and for a
 * command that names no WAL file, such as "true", since that stores nothing.
 */
extern int64 raft_archive_key(const char *command);

/*
 * Raises ERROR 55000 if the server of one of the n members, other than "self", has this
 * archive_command.  Members that cannot be asked do not count.  Needs a transaction.
 *
 * "group" is this server's node of their group, if SQL is changing a setting.  It is NULL if this
 * server is about to form or join the group; then one of the two must also have archive_mode on.
 */
extern void raft_check_own_archive(const char *command, const char *self,
								   const RaftGroupMember *members, int n, RaftGroup *group);

#endif							/* RAFT_ARCHIVES_H */
