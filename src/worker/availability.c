/*-------------------------------------------------------------------------
 *
 * availability.c
 *	  Judges whether this server could serve clients: accept their connections, and write.
 *
 * Every member with data checks that periodically, with the probes of probe.c. A node that cannot serve clients is
 * "unavailable", and the core lets a healthy member lead instead (raft/core/health.c).  Two delays avoid useless
 * transfers of the leadership:
 *
 *	- A follower is unavailable at once, but a leader only when the trouble has lasted.  By then
 *	  the followers have reported it if they have the same trouble.
 *	- A follower remains unavailable for a while after its trouble is over.
 *
 * A server that would refuse logins, because it cannot know the current roles, is unavailable too.  Neither delay
 * applies to that: leaders and followers alike become unavailable after an election timeout, and are available
 * again as soon as the problem is over.
 *
 * The postmaster, the data directory and the WAL directory are tested once for the whole server:
 * whichever node worker first finds such a test due runs it, and all take the result.  No process has
 * that duty, so the tests go on if any of them exits or hangs.  The directories of a database can fail
 * by themselves, and are left to its own node worker.
 *
 * Time is counted in checks, not read from a clock.  So if the whole server is paused, or gets no
 * processor, that time does not count against a probe that was running.  While nothing is amiss, an idle
 * group does not wake up for a check, but leaves it to its next heartbeat.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/multixact.h"
#include "access/xlog_internal.h"
#include "catalog/pg_tablespace_d.h"
#include "common/relpath.h"
#include "miscadmin.h"
#include "server/group/health.h"
#include "server/group/server_log.h"
#include "server/group/shared.h"
#include "server/group/status.h"
#include "server/instance/database_label.h"
#include "server/instance/priority.h"
#include "server/net/shutdown.h"
#include "util/pg_private.h"
#include "worker/node.h"
#include "worker/probe.h"

#define CHECK_MS			250
#define CHECKS(seconds)		((seconds) * 1000 / CHECK_MS)

#define PROBE_INTERVAL		CHECKS(2)

/*
 * The interval of the probes that all node workers of the server share.  It is one check shorter than
 * PROBE_INTERVAL, since a result takes that long to reach the other node workers.
 */
#define SHARED_INTERVAL_US	((PROBE_INTERVAL - 1) * CHECK_MS * 1000)

/*
 * We consider a probe of the postmaster or of a disk to have failed if it has run for this long.  For a disk,
 * raft_pg.disk_timeout applies if it is longer, and 0 there disables the timeout.
 */
#define PROBE_TIMEOUT		CHECKS(5)

/*
 * A leader reports itself unable to serve clients after this many consecutive failed checks.  This
 * must exceed PROBE_INTERVAL, so that a single failed probe is not enough.
 */
#define LEADER_DELAY		CHECKS(4)

/*
 * How long a follower stays unavailable after its problem is over.  The time doubles whenever this
 * node fails as the leader, up to LONGEST_RECOVERY.
 */
#define FIRST_RECOVERY		CHECKS(10)

/*
 * Upper limit of the time for which a node stays unavailable after its problem is over.  After
 * twice this time without a problem, that time is reset to FIRST_RECOVERY.
 */
#define LONGEST_RECOVERY	CHECKS(320)

/*
 * Age of the oldest multixact at which PostgreSQL stops assigning MultiXactIds.  We repeat the
 * computation of SetMultiXactIdLimit(), whose result is private to multixact.c.
 */
#define MULTIXACT_STOP_AGE	((MaxMultiXactId >> 1) - 3000000)

/*
 * Appends a probe (a periodic test of the postmaster or of a directory) to state->probes, and
 * returns it.  The probe is due at once, and is allocated in the current memory context.
 */
static RaftProbe *
add_probe(RaftAvailability *state, RaftProbeKind kind, const char *path)
{
	RaftProbe  *probe = palloc0(sizeof(RaftProbe));

	probe->kind = kind;
	probe->path = path == NULL ? NULL : pstrdup(path);
	probe->is_needed = kind != RAFT_PROBE_TABLESPACE;
	probe->started = state->checks - PROBE_INTERVAL;
	state->probes = lappend(state->probes, probe);
	return probe;
}

/*
 * Creates the probes of the postmaster, the data directory, the WAL directory and the database's
 * directory, and a probe that lists pg_tblspc.  take_listing() later adds a probe for each
 * tablespace in that list.
 */
static void
add_first_probes(RaftAvailability *state)
{
	RaftProbe  *postmaster = add_probe(state, RAFT_PROBE_POSTMASTER, NULL);
	RaftSharedProbe *shared = raft_shared->probes;

	raft_probe_find_postmaster(postmaster);
	postmaster->shared = &shared[RAFT_TEST_POSTMASTER];
	add_probe(state, RAFT_PROBE_DIRECTORY, ".")->shared = &shared[RAFT_TEST_DATA_DIRECTORY];
	add_probe(state, RAFT_PROBE_DIRECTORY, XLOGDIR)->shared = &shared[RAFT_TEST_WAL_DIRECTORY];
	if (MyDatabaseTableSpace == DEFAULTTABLESPACE_OID)
		add_probe(state, RAFT_PROBE_DIRECTORY, DatabasePath);
	add_probe(state, RAFT_PROBE_LISTING, "pg_tblspc");
}

/*
 * Makes sure that the database's directory in this tablespace has a probe, and clears the probe's
 * is_dropped mark.
 */
static void
keep_tablespace(RaftAvailability *state, Oid tablespace)
{
	char	   *path = GetDatabasePath(MyDatabaseId, tablespace);
	RaftProbe  *probe = NULL;

	for (int i = 0; i < list_length(state->probes) && probe == NULL; i++)
	{
		RaftProbe  *known = list_nth(state->probes, i);

		if (known->is_dropped && strcmp(known->path, path) == 0)
			probe = known;
	}
	if (probe == NULL)
		probe = add_probe(state, RAFT_PROBE_TABLESPACE, path);
	probe->is_dropped = false;
	pfree(path);
}

/*
 * Processes a finished listing of pg_tblspc: adds probes for new tablespaces, and marks those of
 * missing tablespaces as dropped.  Frees the listing's entries.
 */
static void
take_listing(RaftAvailability *state, RaftProbe *listing)
{
	for (int i = 0; i < list_length(state->probes); i++)
	{
		RaftProbe  *probe = list_nth(state->probes, i);

		probe->is_dropped = probe->kind == RAFT_PROBE_TABLESPACE;
	}
	for (int i = 0; i < listing->n_entries; i++)
	{
		if (OidIsValid(atooid(listing->entries[i]->d_name)))
			keep_tablespace(state, atooid(listing->entries[i]->d_name));
		free(listing->entries[i]);
	}
	free(listing->entries);
	listing->n_entries = 0;
}

/*
 * Starts a thread for a probe that is not running, if it is due.  Returns 0 or an errno.  Two node
 * workers may start a probe that they share at the same moment, which does no harm.
 */
static int
start_if_due(RaftAvailability *state, RaftProbe *probe)
{
	RaftSharedProbe *shared = probe->shared;
	int			error;

	if (state->checks - probe->started < PROBE_INTERVAL ||
		(shared != NULL && raft_now() < pg_atomic_read_u64(&shared->started) + SHARED_INTERVAL_US))
		return 0;
	if ((error = raft_probe_start(probe)) != 0)
		return error;
	probe->started = state->checks;
	if (shared != NULL)
	{
		probe->own_run = raft_now();
		pg_atomic_write_u64(&shared->started, probe->own_run);
	}
	return 0;
}

/*
 * All node workers of a server share this probe.  Stores the result of our finished run in shared memory, unless
 * another node worker has stored that of a later run.
 */
static void
publish_result(RaftProbe *probe)
{
	if (probe->own_run <= pg_atomic_read_u64(&probe->shared->finished))
		return;
	probe->shared->error = probe->error;
	pg_write_barrier();
	pg_atomic_write_u64(&probe->shared->finished, probe->own_run);
}

/*
 * Follows a probe that all node workers of the server share: notes when any of them starts a run, and copies the
 * result into probe->error when the run ends.  We also accept the result of a later run, because the process that
 * started the first one may have exited.  We leave probe->error alone until the result of our own thread is
 * published.
 */
static void
follow_runs(RaftAvailability *state, RaftProbe *probe)
{
	RaftTime	started = pg_atomic_read_u64(&probe->shared->started);
	RaftTime	finished = pg_atomic_read_u64(&probe->shared->finished);

	if (probe->awaited_since == 0 && started != probe->seen_run)
	{
		probe->seen_run = started;
		probe->awaited_since = state->checks;
	}
	if (probe->awaited_since == 0 || finished < probe->seen_run)
		return;
	probe->awaited_since = 0;
	pg_read_barrier();
	if (finished >= probe->own_run)
		probe->error = probe->shared->error;
}

/*
 * Starts a thread for each probe that is due, and adds or removes probes as tablespaces appear or
 * disappear.  Returns 0, or an errno if a thread could not be started.
 */
static int
run_probes(RaftAvailability *state)
{
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);
	ListCell   *cell;
	int			error = 0;

	if (state->probes == NIL)
		add_first_probes(state);
	foreach(cell, state->probes)
	{
		RaftProbe  *probe = lfirst(cell);

		if (probe->running)
			continue;
		if (probe->is_dropped)
		{
			state->probes = foreach_delete_current(state->probes, cell);
			pfree(probe->path);
			pfree(probe);
			continue;
		}
		if (probe->n_entries > 0)
			take_listing(state, probe);
		if (probe->shared != NULL)
			publish_result(probe);
		if (error == 0)
			error = start_if_due(state, probe);
	}
	foreach_ptr(RaftProbe, probe, state->probes)
	{
		if (probe->shared != NULL)
			follow_runs(state, probe);
	}
	MemoryContextSwitchTo(context);
	return error;
}

/*
 * Returns a description of the problem that a probe has found, or NULL.  While a probe is running,
 * we use the result of its previous run, unless the probe has timed out.
 */
static const char *
probe_trouble(RaftAvailability *state, const RaftProbe *probe)
{
	int64		waited = probe->running ? state->checks - probe->started : 0;
	int			error = probe->error;

	if (probe->awaited_since != 0)
		waited = Max(waited, state->checks - probe->awaited_since);
	if (!probe->is_needed || probe->is_dropped)
		return NULL;
	state->is_calm &= waited == 0;
	if (probe->kind == RAFT_PROBE_POSTMASTER)
		return waited >= PROBE_TIMEOUT ? "the postmaster does not answer" :
			error == EAGAIN ? "the postmaster cannot fork new processes" :
			error != 0 ? "logins fail" :
			raft_shared->is_missing_library ? "sessions cannot load a library" : NULL;
	if (raft_disk_timeout_ms > 0 && waited >= Max(PROBE_TIMEOUT, raft_disk_timeout_ms / CHECK_MS))
		return psprintf("the disk of directory \"%s\" does not answer", probe->path);
	return error == 0 ? NULL :
		psprintf("could not write to directory \"%s\": %s", probe->path, strerror(error));
}

/*
 * Returns a reason if GetNewTransactionId() or GetNewMultiXactId() would fail to prevent
 * wraparound; otherwise NULL.
 *
 * XidGenLock and MultiXactGenLock can be held during I/O, so the node worker must not wait for
 * them.  The 32-bit transaction IDs can be read atomically without the lock.
 * ReadMultiXactIdRange() takes MultiXactGenLock in shared mode, which cannot block if we have
 * already got that lock conditionally.
 */
static const char *
wraparound_trouble(RaftAvailability *state)
{
	MultiXactId oldest;
	MultiXactId next;

	if (LWLockConditionalAcquire(MultiXactGenLock, LW_SHARED))
	{
		ReadMultiXactIdRange(&oldest, &next);
		LWLockRelease(MultiXactGenLock);
		state->multixact_age = next - oldest;
	}
	if (raft_xids_are_exhausted())
		return "the server assigns no transaction IDs, to avoid wraparound";
	return state->multixact_age < MULTIXACT_STOP_AGE ? NULL :
		"the server assigns no MultiXactIds, to avoid wraparound";
}

/*
 * Returns a reason if this node leads the main group, but logins have long been waiting for its reconciler worker
 * to read raft.databases in this term (raft_await_databases()); otherwise NULL.
 */
static const char *
reconciler_trouble(RaftNode *node, RaftAvailability *state)
{
	RaftGroup  *group = node->group;
	RaftLeadership leadership;
	bool		is_late;

	raft_group_get_leadership(group, &leadership);
	is_late = raft_replicates_server() && strcmp(group->database_name, RAFT_MAIN_DATABASE) == 0 &&
		leadership.is_current && !raft_group_starting(group) && !raft_group_is_adopting(group) &&
		raft_shared->differences.term != raft_group_term(group);
	state->unreconciled = is_late ? state->unreconciled + 1 : 0;
	return state->unreconciled >= PROBE_TIMEOUT ? "the reconciler does not answer" : NULL;
}

/* Runs the probes, and returns the first reason why clients could not be served now, or NULL. */
static const char *
find_trouble(RaftNode *node, RaftAvailability *state)
{
	int			error = run_probes(state);
	const char *trouble = reconciler_trouble(node, state);

	if (trouble == NULL)
		trouble = state->has_slow_log ? RAFT_SLOW_LOG : wraparound_trouble(state);

	/* Keep the leadership from coming back.  A leader is left to finish its planned transfer. */
	if (node->role != RAFT_LEADER && raft_shutdown_awaits_clients(node->group))
		trouble = "the server is shutting down";

	/*
	 * A leader that has stepped down because of its slow log fails this one check, and so stays
	 * unavailable for the recovery time.  Otherwise the leadership would at once return to this
	 * server, which may still lead the main group.
	 */
	state->has_slow_log = false;
	node->status.is_disk_full = false;
	for (int i = 0; i < list_length(state->probes) && trouble == NULL; i++)
	{
		RaftProbe  *probe = list_nth(state->probes, i);

		trouble = probe_trouble(state, probe);
		node->status.is_disk_full = trouble != NULL && probe->error == ENOSPC;
	}
	if (trouble == NULL && error != 0)
		return psprintf("could not start a thread: %s", strerror(error));
	return trouble;
}

/*
 * Returns true if the server has been without the current roles, and so has refused logins, for longer than an
 * election in the group that replicates the roles would explain.
 */
static bool
refuses_logins(const RaftAvailability *state)
{
	return state->without_roles > 1 + raft_election_timeout_ms / CHECK_MS;
}

/*
 * Updates the counters of consecutive failed and passed checks, and the time for which the node stays unavailable
 * after its problem is over.
 */
static void
count_check(RaftAvailability *state, bool has_trouble, bool is_leader)
{
	state->without_roles = raft_shared->roles_database != MyDatabaseId && raft_server_is_missing_roles() ?
		state->without_roles + 1 : 0;
	state->failed = has_trouble ? state->failed + 1 : 0;
	state->passed = has_trouble ? 0 : state->passed + 1;
	if (state->recovery == 0 || state->passed >= 2 * LONGEST_RECOVERY)
		state->recovery = state->next_recovery = FIRST_RECOVERY;

	/*
	 * Double the recovery time with each failure as the leader.  The clients may be the cause of
	 * the problem, which would then return as soon as this node leads again.
	 */
	if (is_leader && state->failed == LEADER_DELAY)
	{
		state->recovery = state->next_recovery;
		state->next_recovery = Min(2 * state->recovery, LONGEST_RECOVERY);
	}
}

/*
 * Sets node->status.unavailable (NULL = available), and logs when that begins or ends.  If the whole server is
 * replicated, we do not log that the main group has lost its leader.  That group logs the cause itself, and every
 * other database would repeat it.
 */
static void
publish_reason(RaftNode *node, const char *reason)
{
	RaftAvailability *state = &node->availability;
	bool		begins = reason != NULL && !state->has_warned &&
		!(raft_replicates_server() && node->status.blames_roles);

	if (begins)
		ereport(WARNING,
				(errmsg("Raft node \"%s\" cannot serve clients: %s", node->name, reason),
				 errdetail("It leaves the leadership to a member that can, if there is one."),
				 raft_errtrouble(RAFT_SUBJECT_AVAILABILITY)));
	if (reason == NULL && state->has_warned)
		ereport(LOG,
				(errmsg("Raft node \"%s\" can serve clients again", node->name),
				 raft_errevent(RAFT_SUBJECT_AVAILABILITY)));
	state->has_warned = begins || (state->has_warned && reason != NULL);
	raft_copy_text(node->status.unavailable, sizeof(node->status.unavailable), reason);
}

/*
 * Checks once whether this server could serve clients, and publishes the result.  A reason other than
 * the missing roles stays published for the time of the recovery.
 */
static void
check_availability(RaftNode *node, RaftAvailability *state)
{
	const char *published = node->status.unavailable;
	const char *trouble;

	state->is_calm = published[0] == '\0' && raft_main_group(node->group) != node->group;
	trouble = find_trouble(node, state);
	count_check(state, trouble != NULL, node->role == RAFT_LEADER);
	if (trouble != NULL || published[0] == '\0' || node->status.blames_roles ||
		state->passed >= state->recovery)
	{
		node->status.blames_roles = trouble == NULL && refuses_logins(state);
		publish_reason(node, !node->status.blames_roles ? trouble :
					   "the server is cut off from the Raft group that replicates the roles");
	}
	node->status.is_recovering = trouble == NULL && !refuses_logins(state);
	state->is_calm &= trouble == NULL && state->without_roles == 0;
}

RaftTime
raft_node_availability_deadline(RaftNode *node)
{
	RaftAvailability *state = &node->availability;

	return state->check_at +
		(state->is_calm ? raft_idle_heartbeat_interval() - (RaftTime) raft_heartbeat_interval_ms * 1000 : 0);
}

bool
raft_node_is_unavailable(RaftNode *node)
{
	RaftAvailability *state = &node->availability;

	if (node->now >= state->check_at)
	{
		state->check_at = node->now + CHECK_MS * 1000;
		state->checks++;
		check_availability(node, state);
	}
	if (node->role == RAFT_LEADER)
		return state->failed >= LEADER_DELAY || refuses_logins(state);
	return node->status.unavailable[0] != '\0';
}
