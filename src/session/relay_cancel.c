/*-------------------------------------------------------------------------
 *
 * relay_cancel.c
 *	  Delivers a cancel request to the follower's backend that relays the session.
 *
 * A relayed client gets the process id of the leader's backend, because that is the one which
 * pg_cancel_backend(), pg_stat_activity and notifications use.  But it sends its cancel requests to
 * the follower, where PostgreSQL finds no process with that id and key, and logs that.  We then
 * look for the relay that has given this id and key to its client, and signal it as PostgreSQL would.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "session/relay.h"
#include "storage/ipc.h"
#include "storage/shmem.h"
#include "util/assert.h"
#include "util/pg_private.h"

/*
 * The contents of the BackendKeyData message that a relay has sent.  There is no lock, because the
 * process that reads a cancel request may be ended by _exit() at any time.
 */
typedef struct RelayKey
{
	pid_t		relay;
	int			size;			/* bytes used in "data"; 0 = this backend is no relay */
	char		data[4 + 32];	/* the process id on the leader, and the relay's secret key */
} RelayKey;

static RelayKey *keys = NULL;	/* array of MaxBackends entries in shared memory */

void
raft_relay_shmem_request(void)
{
	RequestAddinShmemSpace(MaxBackends * sizeof(RelayKey));
}

void
raft_relay_shmem_startup(void)
{
	bool		found;

	keys = ShmemInitStruct("raft_pg_relays", MaxBackends * sizeof(RelayKey), &found);
	if (!found)
		memset(keys, 0, MaxBackends * sizeof(RelayKey));
}

/* on_shmem_exit() callback that frees this relay's entry. */
static void
forget_key(int code, Datum arg)
{
	keys[raft_my_backend_slot()].size = 0;
}

void
raft_relay_register_key(const StringInfoData *message)
{
	RelayKey   *key = &keys[raft_my_backend_slot()];

	raft_assert(message->len <= (int) sizeof(key->data));
	on_shmem_exit(forget_key, (Datum) 0);
	memcpy(key->data, message->data, message->len);
	key->relay = MyProcPid;
	pg_write_barrier();
	key->size = message->len;
}

void
raft_relay_deliver_cancel(ErrorData *edata)
{
	int			size;
	const char *request = raft_unmatched_cancel_request(edata, &size);

	for (int i = 0; request != NULL && i < MaxBackends; i++)
	{
		int			difference = 0;

		if (keys[i].size != size || size == 0)
			continue;
		pg_read_barrier();
		for (int k = 0; k < size; k++)	/* unlike memcmp(), this takes constant time */
			difference |= keys[i].data[k] ^ request[k];
		if (difference == 0 && kill(keys[i].relay, SIGINT) == 0)
			edata->output_to_server = false;
	}
}
