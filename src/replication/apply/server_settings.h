/*-------------------------------------------------------------------------
 *
 * server_settings.h
 *	  The settings that raft_alter_system() gives to all servers.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SERVER_SETTINGS_H
#define RAFT_SERVER_SETTINGS_H

#include "server/group/group.h"
#include "server/net/ask.h"

/*
 * Checks a setting's new value (NULL = reset), and stores it in raft.settings.  It reaches the
 * servers if the current transaction commits.
 */
extern void raft_server_setting_store(const char *name, const char *value);

/*
 * Writes those rows of raft.settings to postgresql.auto.conf that this server has not written yet,
 * and makes the server reload it.  The applier calls this between its transactions.
 */
extern void raft_server_settings_apply(RaftGroup *group);

/*
 * Like raft_server_settings_apply(), but for a witness, which has no applier.  The rows are the leader's
 * result of raft.witness_settings().
 */
extern void raft_server_settings_take(const RaftAnswer *answer);

#endif							/* RAFT_SERVER_SETTINGS_H */
