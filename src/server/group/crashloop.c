/*-------------------------------------------------------------------------
 *
 * crashloop.c
 *	  Remembers starts of groups that may have crashed the server.
 *
 * Shared memory does not survive a crash.  Without a record on disk, the launcher would immediately
 * restart the group that caused the crash, over and over, and the server, with all its other
 * databases, would spend its time in recovery.  So when the launcher starts a node worker, it
 * writes a note to a file, and removes the note when the worker has exited without a crash or has
 * run for a while.  Notes that the launcher finds at its own start stand for crashes.
 *
 * But most crashes are not the group's fault, as when the kernel kills a client's backend when memory runs out.
 * The postmaster then sends SIGQUIT to all other processes.  So each process of a group creates a flag file, which
 * it removes when it exits or gets that signal.  Only a process that has crashed leaves its flag file behind, and
 * a note without a flag file is dropped.
 *
 * The files are in a directory that base backups skip.  If they are lost, only the number of
 * crashes is forgotten.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/postmaster.h"
#include "server/group/shared.h"
#include "server/group/workers.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "utils/timestamp.h"

#define NOTES_FILE		PG_STAT_TMP_DIR "/raft_pg_starts"
#define NOTES_FILE_NEW	NOTES_FILE ".new"

/*
 * Name of the file that each process of a group keeps in PG_STAT_TMP_DIR, and leaves behind only if
 * it crashes.  Formatted with the database's OID and the pid.
 */
#define FLAG_FILE_NAME		"raft_pg_process.%u.%d"

/*
 * A group is restarted at once after up to this many consecutive crashes of the server that it may
 * have caused.  Further crashes delay its start.
 */
#define FREE_CRASHES		2
#define FIRST_DELAY_S		5
#define LONGEST_DELAY_S		3600

/*
 * Records that a database's group was started, and that its node worker has neither exited without
 * a crash nor run for long since.  If the server crashes while the record exists, the start may be the cause.
 */
typedef struct StartNote
{
	Oid			database;
	int			starts;			/* number of consecutive starts that may have caused a crash */
} StartNote;

static StartNote *notes = NULL;
static int	n_notes = 0;

/* --- flag files, in the processes of a group --- */

static char own_flag_file[MAXPGPATH];

/*
 * Exit callback: removes the flag file, whose presence after a restart would mean that this
 * process has crashed.  It runs at every orderly exit, including FATAL errors.
 */
static void
remove_flag_file(int code, Datum arg)
{
	(void) unlink(own_flag_file);
}

/*
 * Handles SIGQUIT like SignalHandlerForCrashExit(), after removing this process's flag file, so
 * that this process is not taken for the one that crashed.
 */
static void
handle_sigquit(SIGNAL_ARGS)
{
	(void) unlink(own_flag_file);
	_exit(2);
}

/*
 * Creates a flag file for this process, which is removed at exit or on SIGQUIT, and so remains
 * only if this process crashes.  If the file cannot be created, as on a full disk, a crash of this
 * process is not counted.
 */
void
raft_crashloop_enter(Oid database)
{
	int			file;

	if (own_flag_file[0] != '\0')
		return;
	snprintf(own_flag_file, sizeof(own_flag_file), PG_STAT_TMP_DIR "/" FLAG_FILE_NAME, database, MyProcPid);
	on_proc_exit(remove_flag_file, (Datum) 0);
	pqsignal(SIGQUIT, handle_sigquit);
	if ((file = BasicOpenFile(own_flag_file, O_WRONLY | O_CREAT)) >= 0)
		close(file);
}

/* --- notes, in the launcher --- */

/*
 * Removes the flag files that crashed processes of groups have left behind, and returns the OIDs
 * of those processes' databases.
 */
static List *
collect_flag_files(void)
{
	DIR		   *directory = AllocateDir(PG_STAT_TMP_DIR);
	struct dirent *entry;
	List	   *databases = NIL;
	Oid			database;
	int			pid;

	while ((entry = ReadDirExtended(directory, PG_STAT_TMP_DIR, LOG)) != NULL)
	{
		if (sscanf(entry->d_name, FLAG_FILE_NAME, &database, &pid) != 2)
			continue;
		databases = lappend_oid(databases, database);
		(void) unlink(psprintf(PG_STAT_TMP_DIR "/%s", entry->d_name));
	}
	FreeDir(directory);
	return databases;
}

static StartNote *
find_note(Oid database)
{
	for (int i = 0; i < n_notes; i++)
	{
		if (notes[i].database == database)
			return &notes[i];
	}
	return NULL;
}

static void
log_file_error(const char *what)
{
	ereport(LOG,
			(errcode_for_file_access(),
			 errmsg("could not %s file \"%s\": %m", what, NOTES_FILE)));
}

/*
 * Returns true if the records of group starts that were written under the postmaster with this
 * start time can still indicate crashes.
 *
 * After a crash the same postmaster restarts the server. If there is a new postmaster, the old one
 * was shut down or killed, which is no group's fault. But with restart_after_crash off, a crash
 * leads to a new postmaster too.
 */
static bool
same_postmaster(TimestampTz start_time)
{
	return start_time == PgStartTime || !restart_after_crash;
}

void
raft_crashloop_load(void)
{
	List	   *crashed = collect_flag_files();
	FILE	   *file;
	TimestampTz start_time;
	StartNote	note;

	notes = MemoryContextAllocZero(TopMemoryContext, raft_max_groups * sizeof(StartNote));
	file = AllocateFile(NOTES_FILE, "r");
	if (file == NULL)
	{
		if (errno != ENOENT)
			log_file_error("open");
		return;
	}
	if (fscanf(file, INT64_FORMAT, &start_time) == 1 && same_postmaster(start_time))
	{
		while (n_notes < raft_max_groups &&
			   fscanf(file, "%u %d", &note.database, &note.starts) == 2)
		{
			if (list_member_oid(crashed, note.database))
				notes[n_notes++] = note;
		}
	}
	FreeFile(file);
}

/*
 * Replaces the file that records the recent starts of groups with the contents of "notes"; a
 * failure is only logged.  There is no fsync, because the file need not survive a crash of the
 * operating system.
 */
static void
write_notes(void)
{
	FILE	   *file = AllocateFile(NOTES_FILE_NEW, "w");

	if (file == NULL)
	{
		log_file_error("create");
		return;
	}
	fprintf(file, INT64_FORMAT "\n", PgStartTime);
	for (int i = 0; i < n_notes; i++)
		fprintf(file, "%u %d\n", notes[i].database, notes[i].starts);
	if (FreeFile(file) != 0 || rename(NOTES_FILE_NEW, NOTES_FILE) != 0)
		log_file_error("write");
}

int
raft_crashloop_crashes(Oid database)
{
	StartNote  *note = find_note(database);

	return note != NULL ? note->starts : 0;
}

int
raft_crashloop_delay_s(Oid database)
{
	int			beyond = raft_crashloop_crashes(database) - FREE_CRASHES;

	if (beyond <= 0)
		return 0;
	return beyond > 10 ? LONGEST_DELAY_S : Min(FIRST_DELAY_S << (beyond - 1), LONGEST_DELAY_S);
}

void
raft_crashloop_note(Oid database)
{
	StartNote  *note = find_note(database);

	/*
	 * Add an element for this database.  If the array is full, as it can be with leftovers of
	 * dropped databases, overwrite the first element.  That element may belong to a database that
	 * still exists, which then loses its count of crashes.
	 */
	if (note == NULL)
	{
		note = &notes[n_notes < raft_max_groups ? n_notes++ : 0];
		note->database = database;
		note->starts = 0;
	}
	note->starts++;
	write_notes();
}

void
raft_crashloop_forget(Oid database)
{
	StartNote  *note = find_note(database);

	if (note == NULL)
		return;
	*note = notes[--n_notes];
	write_notes();
}

void
raft_crashloop_forget_all(void)
{
	if (unlink(NOTES_FILE) != 0 && errno != ENOENT)
		log_file_error("remove");
}
