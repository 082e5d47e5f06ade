/*-------------------------------------------------------------------------
 *
 * core_host.c
 *	  The functions that the Raft core (src/raft) requires of its host: a clock, a checksum, and a
 *	  way to stop in an impossible state.
 *
 * This file also has the small tools that raft_pg.h declares: deadlines, wait events, hash tables,
 * memory contexts, and copying text.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <limits.h>
#include <time.h>

#include "catalog/pg_type.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "port/pg_bswap.h"
#include "port/pg_crc32c.h"
#include "storage/latch.h"
#include "util/after_commit.h"
#include "util/assert.h"
#include "utils/array.h"
#include "utils/fmgrprotos.h"
#include "utils/memutils.h"

RaftTime
raft_now(void)
{
	struct timespec ts;

	/*
	 * Prefer CLOCK_BOOTTIME.  CLOCK_MONOTONIC stops while the machine is suspended, so a leader
	 * would afterwards believe that its lease for reads is still valid.
	 */
#ifdef CLOCK_BOOTTIME
	clock_gettime(CLOCK_BOOTTIME, &ts);
#else
	clock_gettime(CLOCK_MONOTONIC, &ts);
#endif
	return (RaftTime) ts.tv_sec * 1000000 + (RaftTime) ts.tv_nsec / 1000;
}

uint64
raft_wall_clock(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_REALTIME, &ts);
	return (uint64) ts.tv_sec * 1000000 + (uint64) ts.tv_nsec / 1000;
}

RaftTime
raft_deadline_in(long timeout_ms)
{
	return timeout_ms > 0 ? raft_now() + (RaftTime) timeout_ms * 1000 : 0;
}

long
raft_remaining_ms(RaftTime deadline)
{
	RaftTime	now;

	if (deadline == 0)
		return -1;
	now = raft_now();
	if (deadline <= now)
		return 0;
	/* round up, so that a process that sleeps this long finds the deadline passed */
	return (long) Min((deadline - now + 999) / 1000, (RaftTime) INT_MAX);
}

/*
 * Returns the wait event with this name, and registers it on first use.
 *
 * WaitEventExtensionNew() takes a lock and searches a shared hash table, which is too slow for each
 * commit.  So we cache its results by the address of the name.
 *
 * Since our waits pass through here, this is where we assert that none follows a commit record.
 * The ERROR of raft_assert() would be the very PANIC that such a wait only risks.
 */
uint32
raft_wait_event(const char *name)
{
	static const char *names[64];
	static uint32 events[lengthof(names)];
	size_t		i = 0;

	if (unlikely(raft_is_after_commit))
		elog(LOG, "raft_pg assertion \"!raft_is_after_commit\" failed for wait event %s", name);
	while (i < lengthof(names) - 1 && names[i] != NULL && names[i] != name)
		i++;
	if (names[i] != name)
	{
		events[i] = raft_wait_event_new(name);
		names[i] = name;
	}
	return events[i];
}

void
raft_wait_latch(long timeout_ms, uint32 wait_event)
{
	int			events = WL_LATCH_SET | WL_EXIT_ON_PM_DEATH | (timeout_ms < 0 ? 0 : WL_TIMEOUT);

	(void) WaitLatch(MyLatch, events, timeout_ms, wait_event);
	ResetLatch(MyLatch);
}

/*
 * Reports a failed assertion of the Raft core, as an ERROR with SQLSTATE XX001.
 *
 * A core in an impossible state must not continue, and a restart would only lead back to that
 * state. So the node worker exits, and its group stays FAILED until an administrator steps in.
 * Unlike a PANIC, this leaves the server and its other databases unharmed, whatever a peer may have
 * sent. Nothing that was acknowledged is lost, because it was durable before.
 */
void
raft_host_panic(void *host, const char *file, int line, const char *what)
{
	(void) host;				/* not needed: a process runs only one core */
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("Raft consistency check failed"),
			 errdetail_internal("Assertion \"%s\" failed at %s:%d.", what, file, line),
			 errhint("A member may have been set back to an earlier state. "
					 "Check the other members in \"pg_stat_raft_cluster\", the last leader first, and restore the newest state of each; keep this data directory. "
					 "Otherwise this is a bug.")));
	abort();					/* not reached */
}

/*
 * Returns the CRC-32C of some earlier bytes, whose finished CRC is "crc", followed by "data".
 * Undoing the final inversion of FIN_CRC32C() restores the running state.
 */
uint32_t
raft_host_crc32c(uint32_t crc, const void *data, size_t size)
{
	pg_crc32c	state = crc ^ 0xFFFFFFFF;

#if defined(USE_SLICING_BY_8_CRC32C) && defined(WORDS_BIGENDIAN)
	state = pg_bswap32(state);
#endif
	COMP_CRC32C(state, data, size);
	FIN_CRC32C(state);
	return state;
}

bool		raft_preloaded = false;
RaftExecution raft_execution = {RAFT_PROCESS_SESSION, RAFT_WRITES_REPLICATED};

/* Other members know this error by the function's name (status/cluster.c), so keep that. */
void
raft_require_preload(void)
{
	if (!raft_preloaded)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("raft_pg must be loaded via \"shared_preload_libraries\""),
				 errhint("Add raft_pg to \"shared_preload_libraries\" in postgresql.conf and restart the server.")));
}

HTAB *
raft_hash_create(const char *name, int n_entries, Size key_size, Size entry_size,
				 MemoryContext context)
{
	HASHCTL		control = {.keysize = key_size,.entrysize = entry_size,.hcxt = context};

	return hash_create(name, n_entries, &control, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
}

bool
raft_hash_add(HTAB *set, const void *key)
{
	bool		found;

	(void) hash_search(set, key, HASH_ENTER, &found);
	return !found;
}

void
raft_context_leave(MemoryContext context)
{
	MemoryContextSwitchTo(MemoryContextGetParent(context));
	MemoryContextDelete(context);
}

/* The functions that raft_forget_at_xact_end() was given in this transaction. */
static void (*forgetting[12]) (void);
static int	n_forgetting = 0;

/* Calls these functions; a reset callback of TopTransactionContext. */
static void
forget_transaction(void *arg)
{
	while (n_forgetting > 0)
		forgetting[--n_forgetting] ();
}

void
raft_forget_at_xact_end(void (*forget) (void))
{
	static MemoryContextCallback callback = {.func = forget_transaction};

	for (int i = 0; i < n_forgetting; i++)
	{
		if (forgetting[i] == forget)
			return;
	}
	raft_assert(n_forgetting < (int) lengthof(forgetting));
	if (n_forgetting == 0)
		MemoryContextRegisterResetCallback(TopTransactionContext, &callback);
	forgetting[n_forgetting++] = forget;
}

void
raft_copy_text(char *to, Size size, const char *from)
{
	if (from == NULL)
		from = "";
	strlcpy(to, from, pg_mbcliplen(from, strlen(from), size - 1) + 1);
}

void
raft_append_conninfo_option(StringInfo text, const char *keyword, const char *value)
{
	if (text->len > 0)
		appendStringInfoChar(text, ' ');
	appendStringInfo(text, "%s=", keyword);

	/* Omit the quotes if the value needs none, since the string is shown to users. */
	if (value[0] != '\0' && value[strcspn(value, " \t\n\r\v\f'\\=")] == '\0')
	{
		appendStringInfoString(text, value);
		return;
	}
	appendStringInfoChar(text, '\'');
	for (const char *c = value; *c != '\0'; c++)
	{
		if (*c == '\'' || *c == '\\')
			appendStringInfoChar(text, '\\');
		appendStringInfoChar(text, *c);
	}
	appendStringInfoChar(text, '\'');
}

List *
raft_blocking_pids(int pid)
{
	Datum		array = DirectFunctionCall1(pg_blocking_pids, Int32GetDatum(pid));
	List	   *pids = NIL;
	Datum	   *items;
	int			n;

	deconstruct_array(DatumGetArrayTypeP(array), INT4OID, sizeof(int32), true, TYPALIGN_INT, &items,
					  NULL, &n);
	for (int i = 0; i < n; i++)
		pids = lappend_int(pids, DatumGetInt32(items[i]));
	return pids;
}
