/*-------------------------------------------------------------------------
 *
 * dump.c
 *	  Runs pg_dump on the source.
 *
 * pg_dump knows best how to write each object as SQL, in the right order.  It runs as a child of
 * the snapshot worker, with the MVCC snapshot of our session on the source.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/stringinfo.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "replication/snapshot/dump.h"
#include "replication/snapshot/remote.h"
#include "server/net/peer.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "util/assert.h"

#define PIECE_BYTES		8192

/* Read only the beginning of its error messages. */
#define ERROR_BYTES		1024

/* Does this hold for its session?  "is_recent": it has begun or ended a query within %d ms. */
#define SESSION_IS(condition) \
	"SELECT pg_stat_clear_snapshot(); SELECT EXISTS (SELECT FROM pg_stat_activity," \
	" LATERAL (SELECT state_change > clock_timestamp() - interval '%d ms') r(is_recent)" \
	" WHERE datname = current_database() AND usename = session_user" \
	" AND application_name = '" RAFT_APPLICATION_NAME "pg_dump' AND (" condition "))"
#define WAITS_FOR_LOCK	SESSION_IS("wait_event_type = 'Lock' AND is_recent IS NOT true")
#define IS_AT_WORK \
	SESSION_IS("is_recent OR state = 'active' AND coalesce(wait_event_type, 'IO') = 'IO'")

extern char **environ;

static pid_t child = 0;			/* 0 = none */

/* --- the child --- */

/* Ends the child after an error, or if the snapshot worker ends.  It cancels its query first. */
static void
end_child(int code, Datum output)
{
	close(DatumGetInt32(output));
	kill(child, SIGTERM);
	while (waitpid(-1, NULL, WNOHANG) > 0)	/* earlier ones; this one may hang on the network */
		;
	child = 0;
}

static char *
program_path(void)
{
	char	   *path = pstrdup(my_exec_path);

	get_parent_directory(path);
	path = psprintf("%s/pg_dump", path);
	if (access(path, X_OK) != 0)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not execute \"%s\": %m", path),
				 errdetail("It is needed to create tables that are missing on this node."),
				 errhint("Install the client programs of PostgreSQL in the same directory as the server.")));
	return path;
}

static char **
program_arguments(const char *conninfo, List *options)
{
	char	  **arguments = palloc0(sizeof(char *) * (10 + list_length(options)));
	PGresult   *snapshot = raft_remote_query("SELECT pg_export_snapshot()");
	int			n = 0;
	ListCell   *cell;

	arguments[n++] = program_path();
	arguments[n++] = psprintf("--dbname=%s", raft_conninfo_for_program(conninfo, "pg_dump"));
	arguments[n++] = psprintf("--snapshot=%s", raft_remote_value(snapshot, 0, 0));
	arguments[n++] = psprintf("--encoding=%s", GetDatabaseEncodingName());
	arguments[n++] = "--no-password";
	arguments[n++] = "--schema-only";
	arguments[n++] = "--no-subscriptions";
	arguments[n++] = "--no-privileges"; /* see grants.c */
	arguments[n++] = "-B";		/* without large objects; the long option has been renamed */
	foreach(cell, options)
		arguments[n++] = lfirst(cell);
	PQclear(snapshot);
	return arguments;
}

static void
start_child(char **arguments, int output, int errors)
{
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attributes;
	sigset_t	none;
	int			result;

	sigemptyset(&none);
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setsigmask(&attributes, &none);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
	posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
	posix_spawn_file_actions_adddup2(&files, errors, STDERR_FILENO);
	result = posix_spawn(&child, arguments[0], &files, &attributes, arguments, environ);
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attributes);
	if (result != 0)
	{
		child = 0;
		errno = result;
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not execute \"%s\": %m", arguments[0])));
	}
}

/* pg_dump writes nothing until it has read all definitions, which can take long. */
static void
check_progress(void)
{
	if (raft_remote_is_true(psprintf(WAITS_FOR_LOCK, raft_snapshot_timeout_ms / 10)))
		ereport(ERROR,
				(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
				 errmsg("pg_dump could not obtain a lock on the source")));
	if (!raft_remote_is_true(psprintf(IS_AT_WORK, raft_snapshot_timeout_ms)))
		ereport(ERROR,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("pg_dump has written nothing for %d ms", raft_snapshot_timeout_ms),
				 errdetail("It reads the definitions of the tables from the source."),
				 errhint("Check what its session on the source is waiting for, or increase \"raft_pg.snapshot_timeout\".")));
}

/* Waits for something to read; returns false if there is nothing yet. */
static bool
wait_for_output(int output, RaftTime deadline)
{
	uint32		wait_event = raft_wait_event("RaftSnapshotDefinitions");
	int			events = WL_LATCH_SET | WL_EXIT_ON_PM_DEATH | WL_SOCKET_READABLE |
		(deadline != 0 ? WL_TIMEOUT : 0);
	int			occurred = WaitLatchOrSocket(MyLatch, events, output, raft_remaining_ms(deadline),
											 wait_event);
	bool		is_silent = (occurred & WL_SOCKET_READABLE) == 0;

	raft_assert(INTERRUPTS_CAN_BE_PROCESSED());
	if (occurred & WL_LATCH_SET)
		ResetLatch(MyLatch);
	CHECK_FOR_INTERRUPTS();
	return !is_silent;
}

/* Reads until the child closes its end. */
static void
read_output(int output, StringInfo text)
{
	RaftTime	deadline = raft_deadline_in(raft_snapshot_timeout_ms);
	ssize_t		size = 1;

	while (size != 0)
	{
		if (raft_remaining_ms(deadline) == 0)
		{
			check_progress();
			deadline = raft_deadline_in(raft_snapshot_timeout_ms);
		}
		if (!wait_for_output(output, deadline))
			continue;
		enlargeStringInfo(text, PIECE_BYTES);
		size = read(output, text->data + text->len, PIECE_BYTES);
		if (size < 0 && errno != EINTR)
			ereport(ERROR,
					(errcode_for_file_access(),
					 errmsg("could not read from a pipe: %m")));
		text->len += Max(size, 0);
		text->data[text->len] = '\0';
		deadline = raft_deadline_in(raft_snapshot_timeout_ms);
	}
}

/* Waits until the child exits.  It has closed its output, so this does not take long. */
static void
check_exit(const char *path, int errors)
{
	char		text[ERROR_BYTES + 1];
	ssize_t		size = pread(errors, text, ERROR_BYTES, 0);
	int			status = 0;

	while (waitpid(child, &status, 0) < 0 && errno == EINTR)
		;
	child = 0;
	if (status == 0)
		return;
	text[Max(size, 0)] = '\0';
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("could not read the definitions of the tables"),
			 errdetail_internal("%s", text[0] != '\0' ? pchomp(text) : wait_result_to_str(status)),
			 errcontext("\"%s\"", path)));
}

static char *
run(char **arguments)
{
	File		errors = OpenTemporaryFile(false);
	StringInfoData text;
	int			ends[2];

	if (pipe2(ends, O_CLOEXEC) != 0)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not create a pipe: %m")));
	initStringInfo(&text);
	start_child(arguments, ends[1], FileGetRawDesc(errors));
	close(ends[1]);
	PG_ENSURE_ERROR_CLEANUP(end_child, Int32GetDatum(ends[0]));
	{
		read_output(ends[0], &text);
	}
	PG_END_ENSURE_ERROR_CLEANUP(end_child, Int32GetDatum(ends[0]));
	close(ends[0]);
	check_exit(arguments[0], FileGetRawDesc(errors));
	FileClose(errors);
	return text.data;
}

/* --- the script --- */

/* Returns the first line that is neither empty nor a comment. */
static char *
first_command(char *script)
{
	while (*script == '\n' || strncmp(script, "--", 2) == 0)
	{
		char	   *end = strchr(script, '\n');

		if (end == NULL)
			break;
		script = end + 1;
	}
	return script;
}

/*
 * Recent minor versions bracket a script with the psql commands \restrict and \unrestrict, with the
 * same key.  A similar line in between can be part of a string, which must stay intact.
 */
static void
blank_out_meta_commands(char *script)
{
	char	   *begin = first_command(script);
	char	   *end = strchr(begin, '\n');
	char	   *line;

	if (end == NULL || strncmp(begin, "\\restrict ", 10) != 0)
		return;
	line = psprintf("\n\\un%.*s\n", (int) (end - begin - 1), begin + 1);
	memset(begin, ' ', end - begin);
	begin = strstr(end, line);
	if (begin != NULL)
		memset(begin + 1, ' ', strlen(line) - 2);
}

char *
raft_dump(const char *conninfo, List *options)
{
	char	   *script = run(program_arguments(conninfo, options));

	blank_out_meta_commands(script);
	return script;
}
