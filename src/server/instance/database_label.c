/*-------------------------------------------------------------------------
 *
 * database_label.c
 *	  With raft_pg.databases = '*', ties each database of this server to its row in raft.databases.
 *
 * The tie is a security label such as "ready 4711", with the row's id.  A name would not do, since
 * it can be used again, and neither would the group's id, which raft_recover() changes.  Unlike the
 * table, pg_shseclabel can be read in any database and during a login.  The label is created and
 * dropped atomically with its database, and pg_upgrade keeps it.  It is separate from the node's
 * label (node_label.c), because it exists before the node does.
 *
 *-------------------------------------------------------------------------
 */
#include "server/instance/database_label.h"

#include "catalog/pg_database.h"
#include "commands/seclabel.h"
#include "server/group/shared.h"
#include "server/group/status.h"
#include "server/group/workers.h"
#include "storage/lock.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "utils/snapmgr.h"

const char *const raft_database_states[] = {
	"", "local", "conflicting", "creating", "ready", "dropping", "dropped"
};

RaftDatabaseState
raft_database_state(const char *text)
{
	int			state = RAFT_DATABASE_DROPPED;

	while (strncmp(text, raft_database_states[state], strlen(raft_database_states[state])) != 0)
		state--;
	return (RaftDatabaseState) state;
}

RaftDatabaseLabel
raft_database_label(Oid database)
{
	char	   *text;

	InvalidateCatalogSnapshot();
	text = GetSecurityLabel(&(ObjectAddress) {DatabaseRelationId, database, 0},
							RAFT_DATABASE_PROVIDER);

	if (text == NULL)
		return (RaftDatabaseLabel) {0};
	return (RaftDatabaseLabel) {raft_database_state(text),
	strtoi64(text + strcspn(text, " "), NULL, 10)};
}

void
raft_database_set_label(Oid database, RaftDatabaseState state, int64 id)
{
	int64		old_id = raft_database_label(database).id;

	/* Only a replicated database is tied to a row, and always to the same one. */
	raft_assert((id != 0) == (state == RAFT_DATABASE_READY || raft_database_is_pending(state)));
	raft_assert(state == RAFT_DATABASE_NONE || old_id == 0 || old_id == id);
	SetSecurityLabel(&(ObjectAddress) {DatabaseRelationId, database, 0}, RAFT_DATABASE_PROVIDER,
					 state == RAFT_DATABASE_NONE ? NULL :
					 psprintf("%s " INT64_FORMAT, raft_database_states[state], id));
	CommandCounterIncrement();
}

bool
raft_sleep_for_reconciler(RaftTime deadline)
{
	long		timeout = raft_remaining_ms(deadline);

	if (timeout != 0)
		(void) ConditionVariableTimedSleep(&raft_shared->reconciled_cv, timeout, raft_wait_event("RaftDatabase"));
	return timeout != 0;
}

RaftDatabaseState
raft_database_await(Oid database, RaftDatabaseState state, RaftTime deadline)
{
	raft_await_reconciler(raft_database_label(database).state != state, deadline);
	return raft_database_label(database).state;
}

bool
raft_database_differs(const char *name)
{
	const RaftDatabaseDifferences *differences = &raft_shared->differences;
	Oid			database;
	bool		found;

	InvalidateCatalogSnapshot();
	database = raft_find_database(name);
	LWLockAcquire(raft_shared->lock, LW_SHARED);
	found = differences->n > (int) lengthof(differences->of);
	for (int i = 0; i < differences->n && !found; i++)
		found = differences->of[i].oid == database && strcmp(NameStr(differences->of[i].name), name) == 0;
	LWLockRelease(raft_shared->lock);
	InvalidateCatalogSnapshot();	/* the caller must see what the reconciler worker has done by
									 * now */
	return found;
}

bool
raft_database_is_reconciled(RaftGroup *main_group, const char *name)
{
	RaftTerm	term;

	LWLockAcquire(raft_shared->lock, LW_SHARED);
	term = strcmp(name, RAFT_MAIN_DATABASE) == 0 && raft_shared->differences.n > 0 ?
		raft_shared->reconciled_term : raft_shared->differences.term;
	LWLockRelease(raft_shared->lock);
	return term == raft_group_term(main_group) && raft_database_name_is_current(name);
}

void
raft_database_note_row_change(void)
{
	(void) pg_atomic_fetch_add_u32(&raft_shared->row_changes, 1);
}

bool
raft_database_name_is_current(const char *name)
{
	bool		has_read;

	LWLockAcquire(raft_shared->lock, LW_SHARED);
	has_read = raft_shared->differences.is_known &&
		raft_shared->differences.row_changes == pg_atomic_read_u32(&raft_shared->row_changes);
	LWLockRelease(raft_shared->lock);
	return has_read && !raft_database_differs(name);
}

/*
 * Returns true if the reconciler worker has read the current rows of raft.databases, and has found no database
 * that still has its name from before a rename.
 */
static bool
has_repeated_renames(void)
{
	const RaftDatabaseDifferences *differences = &raft_shared->differences;
	bool		result;

	LWLockAcquire(raft_shared->lock, LW_SHARED);
	result = differences->row_changes == pg_atomic_read_u32(&raft_shared->row_changes) &&
		!differences->has_old_name;
	LWLockRelease(raft_shared->lock);
	return result;
}

bool
raft_await_renames(RaftTime deadline)
{
	RaftGroup  *group = raft_server_group();

	if (group == NULL || raft_group_is_adopting(group) || has_repeated_renames())
		return true;
	raft_reconciler_wake();
	raft_await_reconciler(has_repeated_renames(), deadline);
	return has_repeated_renames();
}

Oid
raft_database_with_id(int64 id)
{
	foreach_tuple(tuple, raft_catalog_all(DatabaseRelationId, NULL))
	{
		if (id != 0 && raft_database_label(RAFT_FORM(pg_database, tuple)->oid).id == id)
			return RAFT_FORM(pg_database, tuple)->oid;
	}
	return InvalidOid;
}

RaftGroup *
raft_server_group(void)
{
	if (!raft_replicates_server())
		return NULL;
	return raft_group_find(raft_find_database(RAFT_MAIN_DATABASE));
}

/*
 * Returns true if a session is executing CREATE DATABASE or DROP DATABASE for this database.  Such a statement
 * holds an object lock on the database, with the requested RaftDatabaseState as the sub-id.
 */
bool
raft_database_is_requested(Oid database, RaftDatabaseState state)
{
	LOCKTAG		tag;

	SET_LOCKTAG_OBJECT(tag, InvalidOid, DatabaseRelationId, database, state);
	if (LockAcquire(&tag, ShareLock, false, true) == LOCKACQUIRE_NOT_AVAIL)
		return true;
	(void) LockRelease(&tag, ShareLock, false);
	return false;
}
