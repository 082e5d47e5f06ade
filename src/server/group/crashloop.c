/*-------------------------------------------------------------------------
 *
 * crashloop.c
 *	  Remembers starts of groups that may have crashed the server.
 *
 * Shared memory does not survive a crash.  Without these notes the launcher would immediately
 * restart the group that caused it, over and over, and the server, with all its other databases,
 * would spend its time in recovery.  So before the launcher starts a node worker, it writes a note
 * to a file, and removes it when the worker has exited without a crash or has run for a while.
 * Notes that the launcher finds at its own start stand for crashes.
 *
 * The file is in a directory that base backups skip.  If it is lost, only the number of crashes is
 * forgotten.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <unistd.h>

#include "pgstat.h"
#include "postmaster/postmaster.h"
#include "server/group/shared.h"
#include "storage/fd.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#define NOTES_FILE		PG_STAT_TMP_DIR "/raft_pg_starts"
#define NOTES_FILE_NEW	NOTES_FILE ".new"

/* Number of crashes that are not blamed on the group; the next one causes a delay. */
#define FREE_CRASHES		2
#define FIRST_DELAY_S		5
#define LONGEST_DELAY_S		3600

typedef struct StartNote
{
	Oid			database;
	int			starts;			/* consecutive ones that may have caused a crash */
} StartNote;

static StartNote *notes = NULL;
static int	n_notes = 0;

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
 * After a crash the same postmaster restarts the server.  If there is a new postmaster, the
 * old one was shut down or killed, which is no group's fault; but without restart_after_crash,
 * a crash leads to a new postmaster too.
 */
static bool
same_postmaster(TimestampTz start_time)
{
	return start_time == PgStartTime || !restart_after_crash;
}

void
raft_crashloop_load(void)
{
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
			notes[n_notes++] = note;
	}
	FreeFile(file);
}

/* The file is not flushed, because it only has to survive a crash of the server. */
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

	/* if the array is full, some notes are of dropped databases: replace one */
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
