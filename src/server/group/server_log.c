/*-------------------------------------------------------------------------
 *
 * server_log.c
 *	  Names the database in a group's messages, and logs only once what happens to all groups.
 *
 * When a server starts, fails or takes over, the node of every database notices the same events.  We
 * let the main group report them for the whole server.  It logs each event at once, and notes in shared
 * memory when it has last reported on the event's subject, such as the stream to a certain peer.
 *
 * Any other group holds its message back for a moment, because it may have noticed the event first.  If
 * the main group has reported on that subject at about the same time, the message is discarded.
 * Otherwise the event concerns only this database, and is logged.  A message about trouble is never
 * discarded while the trouble lasts, so it appears if the database does not recover with the others.
 *
 * If log_min_messages is debug1 or lower, every group logs everything at once.
 *
 *-------------------------------------------------------------------------
 */
#include "server/group/server_log.h"

#include "common/hashfn.h"
#include "miscadmin.h"
#include "server/group/shared.h"
#include "utils/timestamp.h"

/* For how many microseconds a group waits for the main group to report the same event. */
#define HOLD_TIME			(3 * USECS_PER_SEC)

/*
 * For how many microseconds a report of the main group also stands for later events of the others.  This
 * grows with the number of groups, because they start and connect only a few at a time.
 */
#define COVER_TIME			(5 * USECS_PER_SEC)
#define COVER_TIME_PER_GROUP	(USECS_PER_SEC / 4)

/* An event that is held back, or a trouble that the main group has reported and that still lasts. */
typedef struct Event
{
	uint32		subject;		/* the event's subject, as an index into RaftShared.reported_at */
	bool		is_lasting;		/* true for trouble that has not ended */
	RaftTime	time;
	ErrorData  *message;		/* NULL if it has been logged */
} Event;

static RaftGroup *my_group = NULL;
static List *events = NIL;		/* list of Event, the oldest first, in TopMemoryContext */

/* If is_marked is true, "marked" describes the message that is being built. */
static bool is_marked = false;
static Event marked;

void
raft_server_log_attach(RaftGroup *group)
{
	my_group = group;
}

/*
 * Returns true if our group reports events for the whole server.  We prefer the database of the roles,
 * since raft_main_group() may return any group while the server is still starting them.
 */
static bool
reports_for_server(void)
{
	Oid			database = raft_shared->roles_database;

	return OidIsValid(database) ? database == my_group->database : raft_main_group(my_group) == my_group;
}

/* --- marking events --- */

static uint32
subject_index(const char *subject)
{
	return string_hash(subject, strlen(subject) + 1) % lengthof(raft_shared->reported_at);
}

void
raft_server_log_end_trouble(const char *subject)
{
	uint32		index = subject_index(subject);

	foreach_ptr(Event, event, events)
		event->is_lasting &= event->subject != index;
}

int
raft_errevent(const char *subject)
{
	raft_server_log_end_trouble(subject);
	marked = (Event) {.subject = subject_index(subject),.time = raft_now()};
	is_marked = true;
	return 0;
}

int
raft_errtrouble(const char *subject)
{
	(void) raft_errevent(subject);
	marked.is_lasting = true;
	return 0;
}

/* --- writing messages --- */

/* Appends the name of our database to a message, unless the message contains it already. */
static void
name_database(ErrorData *edata)
{
	char	   *message = edata->message;
	char		name[NAMEDATALEN + sizeof("database \"\"")];

	snprintf(name, sizeof(name), "database \"%.*s\"", NAMEDATALEN - 1, my_group->database_name);
	if (my_group->database_name[0] == '\0' || message == NULL || strstr(message, name) != NULL)
		return;
	edata->message = psprintf("%s (%s)", message, name);
	pfree(message);				/* ErrorContext is reset only after an ERROR */
}

/* Adds the marked event to "events". If "holds" is true, also holds its message back from the server log. */
static void
remember_event(ErrorData *edata, bool holds)
{
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);
	Event	   *event = palloc(sizeof(Event));

	*event = marked;
	event->message = holds ? CopyErrorData() : NULL;
	events = lappend(events, event);
	edata->output_to_server = !holds;
	MemoryContextSwitchTo(context);
}

/*
 * Returns true if this message says that an incoming stream has lost its connection or was terminated.
 * The sender reports that too, as trouble with its outgoing stream.
 */
static bool
is_end_of_stream(const ErrorData *edata)
{
	return MyBackendType == B_BACKEND &&
		(edata->sqlerrcode == ERRCODE_CONNECTION_FAILURE || edata->sqlerrcode == ERRCODE_ADMIN_SHUTDOWN);
}

void
raft_server_log_filter(ErrorData *edata)
{
	bool		is_event = is_marked && edata->elevel < ERROR;
	bool		is_main;
	bool		is_quiet;

	is_marked = false;
	if (my_group == NULL || !edata->output_to_server)
		return;
	is_main = reports_for_server();
	is_quiet = !is_main && !message_level_is_interesting(DEBUG1);
	if (is_event && (is_main || is_quiet))
		remember_event(edata, is_quiet);
	if (is_end_of_stream(edata))
	{
		edata->output_to_server = !is_quiet;
		edata->hide_stmt = true;
	}
	else if (!(is_event && is_main && raft_replicates_server()))
		name_database(edata);
}

/* Logs a held message if its time has come.  Returns true if the event is to be forgotten. */
static bool
release_event(Event *event, RaftTime now)
{
	pg_atomic_uint64 *reported_at = &raft_shared->reported_at[event->subject];
	RaftTime	reported = pg_atomic_read_u64(reported_at);
	RaftTime	covered_until = reported == 0 ? 0 :
		reported + COVER_TIME + COVER_TIME_PER_GROUP * raft_groups_summary().n_running;

	if (event->message == NULL)
	{
		pg_atomic_write_u64(reported_at, now);
		return !event->is_lasting;
	}
	if (now < event->time + HOLD_TIME || (event->is_lasting && now < covered_until))
		return false;
	if (event->is_lasting || event->time >= covered_until)
		ThrowErrorData(event->message);
	FreeErrorData(event->message);
	return true;
}

void
raft_server_log_release(void)
{
	ListCell   *cell;

	foreach(cell, events)
	{
		Event	   *event = lfirst(cell);

		if (!release_event(event, raft_now()))
			continue;
		events = foreach_delete_current(events, cell);
		pfree(event);
	}
}
