/*-------------------------------------------------------------------------
 *
 * startstop.h
 *	  Starts and stops groups when a transaction commits.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INSTANCE_STARTSTOP_H
#define RAFT_INSTANCE_STARTSTOP_H

#include "raft_pg.h"
#include "access/xact.h"

/* What happens to a group when the current transaction ends. */
typedef enum RaftGroupChange
{
	RAFT_GROUP_CHANGE_START,
	RAFT_GROUP_CHANGE_STOP,
	RAFT_GROUP_CHANGE_DROP,
	RAFT_GROUP_CHANGE_LABEL		/* only a database's security label has changed; the launcher must
								 * read it again */
} RaftGroupChange;

/*
 * Arranges for a start, a stop or a change of the label in any database, when the current transaction
 * commits.  For a drop, see raft_group_stop_for_drop().
 */
extern void raft_startstop_at_commit(RaftGroupChange kind, Oid database);

/* Returns true if the database has a slot in the array of groups, whatever its state. */
extern bool raft_group_has_slot(Oid database);

/*
 * Arranges for the launcher to start this database's group when the current transaction commits.
 * Raises an ERROR at once if raft_pg.max_groups other groups are running.
 */
extern void raft_group_start_at_commit(void);

/*
 * Arranges for this database's group to be stopped when the current transaction commits.  The
 * commit does not wait for the workers to exit.
 */
extern void raft_group_stop_at_commit(void);

/*
 * Stops the workers of a database immediately and waits until they have exited.  If the current
 * transaction aborts, a group that was running is restarted.  Used for drops, and by
 * raft_recover().
 */
extern void raft_group_stop_for_drop(Oid database);

/*
 * Raises ERROR 55000 if the current database has a node whose group may have other members, in
 * which case the extension must not be dropped.
 */
extern void raft_startstop_check_drop(void);

/* --- for the hooks and the launcher --- */

/* Transaction callbacks: they carry out, or undo, the starts and stops of a transaction. */
extern void raft_startstop_xact_event(XactEvent event);
extern void raft_startstop_subxact_event(SubXactEvent event, SubTransactionId subid,
										 SubTransactionId parent_subid, void *arg);

/*
 * The object access hook calls these when raft.log, or any other object, is being dropped.  They
 * stop the workers of a group that loses its log, extension or database, or refuse the drop.
 */
extern void raft_startstop_log_dropped(void);
extern void raft_startstop_object_dropped(Oid class_id, Oid object_id);

/* Makes the launcher read the databases' labels again when the current transaction commits. */
extern void raft_startstop_note_label(void);

#endif							/* RAFT_INSTANCE_STARTSTOP_H */
