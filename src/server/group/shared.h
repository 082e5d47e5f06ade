/*-------------------------------------------------------------------------
 *
 * shared.h
 *	  Private declarations of this folder: the array of groups, and internal functions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_GROUP_SHARED_H
#define RAFT_GROUP_SHARED_H

#include "access/xact.h"
#include "server/group/group.h"

typedef struct RaftShared
{
	LWLock	   *lock;			/* protects the fields database .. baseline of each group */
	slock_t		launcher_mutex;
	Latch	   *launcher_latch; /* NULL while there is no launcher */
	bool		has_scanned;	/* the labeled databases have got their slots */

	/* what the labels say, for the node workers, which read no catalog; written by the launcher */
	bool		labels_changed; /* set by any process: the next two are out of date */
	Oid			roles_database; /* raft_roles_database() */
	bool		has_stopped_node;	/* a node of a group of several is stopped */

	bool		starter_is_done;	/* the launcher reads it after the starter's exit */
	Oid			starter_database;	/* this and the reason are protected by the lock */
	char		starter_reason[1024];
	int			n_groups;
	RaftGroup	groups[FLEXIBLE_ARRAY_MEMBER];
} RaftShared;

extern RaftShared *raft_shared;

/* --- group.c --- */

/* The slot of this database in any state but FREE, or NULL; caller must hold raft_shared->lock. */
extern RaftGroup *raft_group_slot(Oid database);

/* Starts the database's group in a free slot, or restarts it in its own; false if none is free. */
extern bool raft_group_take(Oid database);

/*
 * Clears everything that the slot's previous group, or a log dropped since, has left in it.
 * Caller must hold raft_shared->lock exclusively.
 */
extern void raft_group_reset_slot(RaftGroup *group, Oid database);

/* Asks a group's workers to exit; caller must hold raft_shared->lock exclusively. */
extern void raft_group_stop(RaftGroup *group);

/* Sends SIGTERM to the running workers; returns false if there are none. */
extern bool raft_group_terminate_workers(RaftGroup *group);

/* Stores the reason why the group does not run; both arguments may be NULL. */
extern void raft_group_set_error(RaftGroup *group, const char *error, const char *hint);

/* --- startstop.c --- */

extern void raft_startstop_note_statement(const Node *statement);
extern void raft_startstop_xact_event(XactEvent event);
extern void raft_startstop_subxact_event(SubXactEvent event, SubTransactionId subid,
										 SubTransactionId parent_subid, void *arg);

/* Called by the object access hook when raft.log, or any other object, is being dropped. */
extern void raft_startstop_log_dropped(void);
extern void raft_startstop_object_dropped(Oid class_id, Oid object_id);

/* Takes a slot for each database labeled in pg_shseclabel; call it in a transaction. */
extern void raft_autostart_scan(void);

/* --- priority.c --- */

/* Launcher: publishes in RaftShared what the labels say; call it in a transaction. */
extern void raft_labels_publish(void);

/* --- listed.c --- */

/* For the launcher: starts the next starter if one is due.  Returns when to call again; 0 = never. */
extern RaftTime raft_starter_manage(void);

/* --- crashloop.c: used by the launcher only --- */

/* Call this when the launcher starts. */
extern void raft_crashloop_load(void);

/* Number of consecutive starts of this database's group that ended in a crash of the server. */
extern int	raft_crashloop_crashes(Oid database);

/* The resulting delay before the next start, in seconds. */
extern int	raft_crashloop_delay_s(Oid database);

/* Call these on starting the node worker, and when that start has not caused a crash. */
extern void raft_crashloop_note(Oid database);
extern void raft_crashloop_forget(Oid database);

/* Call this when the launcher exits without a crash. */
extern void raft_crashloop_forget_all(void);

#endif							/* RAFT_GROUP_SHARED_H */
