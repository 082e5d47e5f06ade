/*-------------------------------------------------------------------------
 *
 * proposals.c
 *	  Passes commands through the group's queue, each linked to its backend's proposal slot.
 *
 * The slot (slots.h) receives the command's outcome.  The backend marks it as waiting before the
 * node worker can see the command.  If the backend has freed the slot since, or is waiting for
 * another command there, the command has been withdrawn, and the node worker skips it.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "server/proposal/proposals.h"
#include "storage/lwlock.h"
#include "util/injection_point.h"
#include "util/queue.h"

/* A proposed command, as it is stored in the group's queue in shared memory. */
typedef struct Command
{
	uint64		serial;
	uint32		slot;
	uint16		kind;
	uint16		mode;			/* RaftWaitMode */
	uint32		padding;		/* see raft_proposals_put_waiting() */
	uint8		data[FLEXIBLE_ARRAY_MEMBER];
} Command;

#define COMMAND_HEADER		offsetof(Command, data)

/*
 * Once writing has advanced this many bytes into the proposal queue, the queue starts again at
 * offset 0 when it is found empty, so that the same few memory pages are reused.
 */
#define REWIND_BYTES		(64 * 1024)

/*
 * Size in bytes of the proposal queue, which must hold two commands of the maximum size.  A reload
 * can raise raft_pg.max_command_size, so we use the largest possible frame instead of that
 * setting.
 */
#define QUEUE_BYTES			Max(1024 * 1024, 2 * raft_max_frame_bytes())

Size
raft_proposals_shmem_size(void)
{
	return raft_queue_memory(QUEUE_BYTES);
}

void
raft_proposals_shmem_init(void *memory)
{
	raft_queue_init(memory, QUEUE_BYTES);
}

/* --- backends --- */

/* Does the work of raft_proposals_put_to() and its variants: queues a command with this header. */
static RaftPut
put_command(RaftGroup *group, Oid database, const Command *header, const char *data, Size size)
{
	RaftPut		result = RAFT_PUT_QUEUED;
	Command    *command;
	Size		needed;

	LWLockAcquire(group->proposal_lock, LW_EXCLUSIVE);

	/*
	 * Check the database too: since the caller found "group", that shared memory may have been
	 * reassigned to another database.  It is not reassigned while the queue is open.
	 */
	if (!raft_queue_is_open(group->queue) || group->database != database)
		result = RAFT_PUT_CLOSED;
	else if ((command = raft_queue_reserve(group->queue, COMMAND_HEADER + size, &needed)) == NULL)
		result = RAFT_PUT_NO_ROOM;
	else
	{
		memcpy(command, header, COMMAND_HEADER);
		if (command->serial == 0)
			command->serial = raft_slot_enter(group->slots, command->mode);
		command->slot = (uint32) raft_my_backend_slot();
		memcpy(command->data, data, size);
		raft_queue_publish(group->queue);
	}
	LWLockRelease(group->proposal_lock);
	return result;
}

RaftPut
raft_proposals_put_to(RaftGroup *group, Oid database, uint8 kind, const char *data, Size size,
					  RaftWaitMode mode, uint64 serial)
{
	return put_command(group, database, &(Command) {.serial = serial,.kind = kind,.mode = mode}, data, size);
}

bool
raft_proposals_await_room(RaftGroup *group, Size size, RaftTime deadline)
{
	/* Wake the node worker, since the backends that filled the queue may not have done so. */
	raft_group_wake_node(group);
	return raft_queue_await_room(group->queue, COMMAND_HEADER + size, deadline);
}

bool
raft_proposals_put_waiting(RaftGroup *group, uint8 kind, const char *data, Size size,
						   RaftWaitMode mode, uint32 padding)
{
	Command		header = {.kind = kind,.mode = mode,.padding = padding};
	RaftPut		result;

	while ((result = put_command(group, MyDatabaseId, &header, data, size)) == RAFT_PUT_NO_ROOM)
		(void) raft_proposals_await_room(group, size, 0);
	return result == RAFT_PUT_QUEUED;
}

/* --- node worker --- */

void
raft_proposals_open(RaftGroup *group)
{
	LWLockAcquire(group->proposal_lock, LW_EXCLUSIVE);
	raft_slots_start(group->slots, group->boot_count);
	raft_queue_open(group->queue);
	LWLockRelease(group->proposal_lock);
}

void
raft_proposals_abandon(RaftGroup *group)
{
	/*
	 * Close the queue first, so that no command is added after raft_slots_abandon() has ended the
	 * waits.
	 */
	LWLockAcquire(group->proposal_lock, LW_EXCLUSIVE);
	raft_queue_close(group->queue);
	LWLockRelease(group->proposal_lock);
	raft_injection_point("abandoning");

	raft_slots_abandon(group->slots, raft_group_term(group), raft_group_ready(group));
	raft_queue_wake_writers(group->queue);
}

bool
raft_proposals_queued(RaftGroup *group)
{
	return raft_queue_has_next(group->queue);
}

uint8
raft_proposals_peek(RaftGroup *group, Size *size)
{
	Size		item_size;
	const Command *command = raft_queue_next(group->queue, &item_size);

	*size = command == NULL ? 0 : item_size - COMMAND_HEADER;
	return command == NULL ? 0 : (uint8) command->kind;
}

uint32
raft_proposals_peek_padding(RaftGroup *group)
{
	const Command *command = raft_queue_next(group->queue, &(Size) {0});

	return command == NULL ? 0 : command->padding;
}

int
raft_proposals_take(RaftGroup *group, RaftTaken *taken, int max, Size max_bytes)
{
	const Command *command;
	Size		item_size;
	Size		bytes = 0;
	bool		is_first = true;
	int			n = 0;

	raft_injection_point("take");

	while (n < max && (command = raft_queue_next(group->queue, &item_size)) != NULL)
	{
		Size		size = item_size - COMMAND_HEADER;

		if (n > 0 && (bytes + size > max_bytes || command->kind == RAFT_ENTRY_CONFIG ||
					  taken[0].kind == RAFT_ENTRY_CONFIG || taken[0].padding > 0))
			break;
		if (!is_first && command->padding > 0)
			break;
		is_first = false;

		taken[n].forwarded = 0;
		if (command->serial == RAFT_SERIAL_OF_NOBODY ||
			raft_slot_take(group->slots, command->slot, command->serial, &taken[n].forwarded))
		{
			taken[n].origin.node = group->node_id;
			taken[n].origin.slot = command->slot;
			taken[n].origin.serial = command->serial;
			taken[n].kind = (uint8) command->kind;
			taken[n].may_forward = (command->mode & RAFT_WAIT_FORWARDED) != 0;
			taken[n].padding = command->padding;
			taken[n].size = (uint32) size;
			taken[n].data = command->data;
			bytes += size;
			n++;
		}
		raft_queue_pass(group->queue);
	}
	return n;
}

void
raft_proposals_done(RaftGroup *group)
{
	if (raft_queue_free_passed(group->queue))
		raft_queue_wake_writers(group->queue);

	/*
	 * If the queue is empty, restart at its beginning, so that the same few memory pages are
	 * reused.  Each session pays a page fault for every page that it writes to for the first time.
	 */
	if (raft_queue_offset(group->queue) >= REWIND_BYTES &&
		LWLockConditionalAcquire(group->proposal_lock, LW_EXCLUSIVE))
	{
		raft_queue_rewind(group->queue);
		LWLockRelease(group->proposal_lock);
	}
}
