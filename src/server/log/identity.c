/*-------------------------------------------------------------------------
 *
 * identity.c
 *	  Checks that the log belongs to this node and is not a copy, and records each start of the
 *	  node.
 *
 * A clone of a node's directory (a base backup, a machine image, a tar archive) does not have the votes and
 * acknowledgements that the node has given since it was made.  It is detected in three ways:
 *
 *	- A clone is another file, with another number and birth time.  Block 0 contains those of the
 *	  file to which it was written.  So the node detects this by itself, even if no other node
 *	  is running.
 *	- A base backup is restored with its backup_label, which recovery renames to
 *	  backup_label.old.  Block 0 contains a hash of the label that existed when the identity
 *	  was set.  So a restore is detected even if it has overwritten the existing files.
 *	- A clone does not contain the random numbers of later starts.  Each peer stores the last
 *	  one that it has seen, and looks for it in the history that the node sends
 *	  (server/net/peer_log.c).  This detects an earlier state of the same file, for example on a
 *	  machine whose disk was set back.
 *
 * That history, the list of the random numbers that the node has drawn at its starts, has a
 * limited length.  When it is full, the oldest number is dropped that is not the last one seen by
 * any peer.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/stat.h>

#include "access/relation.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "common/hashfn.h"
#include "common/string.h"
#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "server/log/writer.h"

#define CONFIRM_HINT \
	"If this is the newest and only state of the node (moved to another disk, upgraded by pg_upgrade), call raft_confirm_identity(), then raft_start().  If it is a backup that must continue without its group, call raft_recover().  If \"raft_pg.databases\" is \"*\", do that in database \"postgres\" only."

uint64
raft_log_random(void)
{
	uint64		number;

	if (!pg_strong_random(&number, sizeof(number)))
		ereport(ERROR,
				(errcode(ERRCODE_INTERNAL_ERROR),
				 errmsg("could not generate a random number")));
	return number == 0 ? 1 : number;	/* callers use 0 for "none" */
}

/* --- the file --- */

/*
 * Gets the inode number of the file, and its creation time in nanoseconds since 1970.  On a file
 * system that does not store creation times, *birth is 0.  There, a copy of the log that happens
 * to get the inode number of the deleted original is not detected as a copy.
 */
static void
look_at_file(RaftRelFile file, uint64 *number, int64 *birth)
{
	char	   *path = raft_rel_path(file);

#ifdef STATX_BTIME
	struct statx st;

	if (statx(AT_FDCWD, path, 0, STATX_INO | STATX_BTIME, &st) != 0)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not stat file \"%s\": %m", path)));
	*number = st.stx_ino;
	*birth = (st.stx_mask & STATX_BTIME) == 0 ? 0 :
		(int64) st.stx_btime.tv_sec * 1000000000 + st.stx_btime.tv_nsec;
#else
	struct stat st;

	if (stat(path, &st) != 0)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not stat file \"%s\": %m", path)));
	*number = st.st_ino;
#if defined(__APPLE__) || defined(__FreeBSD__) || defined(__NetBSD__)
	*birth = (int64) st.st_birthtimespec.tv_sec * 1000000000 + st.st_birthtimespec.tv_nsec;
#else
	*birth = 0;
#endif
#endif
	pfree(path);
}

static const char *
describe_file(uint64 number, int64 birth)
{
	if (birth == 0)
		return psprintf("inode %llu", (unsigned long long) number);
	return psprintf("inode %llu, made at %s", (unsigned long long) number,
					timestamptz_to_str(time_t_to_timestamptz((pg_time_t) (birth / 1000000000))));
}

/* --- the base backup --- */

/*
 * Initializes "label" with the contents of backup_label.old, which describes the base backup from
 * which this data directory was restored.  Leaves "label" empty if there is no such file.
 */
static void
read_backup_label(StringInfo label)
{
	FILE	   *file = AllocateFile(BACKUP_LABEL_OLD, PG_BINARY_R);
	char		bytes[1024];
	size_t		n;

	initStringInfo(label);
	if (file == NULL && errno == ENOENT)
		return;
	if (file == NULL)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not open file \"%s\": %m", BACKUP_LABEL_OLD)));
	while ((n = fread(bytes, 1, sizeof(bytes), file)) > 0)
		appendBinaryStringInfo(label, bytes, (int) n);
	if (ferror(file))
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not read file \"%s\": %m", BACKUP_LABEL_OLD)));
	FreeFile(file);
}

static uint64
hash_backup_label(const StringInfo label)
{
	uint64		hash;

	if (label->len == 0)
		return 0;
	hash = hash_bytes_extended((const unsigned char *) label->data, label->len, 0);
	return hash == 0 ? 1 : hash;	/* 0 is reserved for "no backup label" */
}

/* Returns the text after "START TIME: " in a backup label, or NULL if it has no such line. */
static char *
backup_start_time(const StringInfo label)
{
	const char *name = "START TIME: ";
	const char *line = strstr(label->data, name);

	if (line == NULL)
		return NULL;
	line += strlen(name);
	return pnstrdup(line, strcspn(line, "\r\n"));
}

/* --- point-in-time recovery --- */

/*
 * Returns true if a point-in-time recovery has stopped at a recovery target since the node last
 * ran.  Returns false if the system identifier has changed since then.
 *
 * The history file of the current timeline has a line for each earlier timeline that says why it
 * ended, in words that are never translated.  If that file, or its line for the log's timeline, is
 * missing, we return true, so that no entry is applied that the user may have meant to exclude.
 */
static bool
is_at_target(const RaftLogMeta *meta)
{
	TimeLineID	timeline = GetWALInsertionTimeLine();
	char		path[MAXPGPATH];
	FILE	   *file;
	char	   *line;
	bool		is_listed = false;
	bool		has_target = false;

	if (meta->system_identifier != GetSystemIdentifier() || meta->timeline == timeline)
		return false;
	TLHistoryFilePath(path, timeline);
	file = AllocateFile(path, "r");
	if (file == NULL && errno == ENOENT)
		return true;
	while (file != NULL && (line = pg_get_line(file, NULL)) != NULL)
	{
		unsigned long ended = strtoul(line, NULL, 10);

		is_listed |= ended == meta->timeline;
		has_target |= ended >= meta->timeline && !strstr(line, "\tno recovery target specified");
		pfree(line);
	}
	if (file == NULL || ferror(file))
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not read file \"%s\": %m", path)));
	FreeFile(file);
	return has_target || !is_listed;
}

/* --- checks for a copied log: each returns an error detail, or NULL if all is well --- */

static char *
find_other_server(const RaftLogMeta *meta, const RaftLogIdentity *identity)
{
	if (meta->system_identifier != identity->system_identifier)
		return psprintf("The log was last written by the server with system identifier %llu; this server's is %llu.",
						(unsigned long long) meta->system_identifier,
						(unsigned long long) identity->system_identifier);
	if (meta->timeline != identity->timeline)
		return psprintf("The log was last written on timeline %u; this server, promoted or recovered from an archive, is on timeline %u.",
						meta->timeline, identity->timeline);
	if (meta->database != identity->database)
		return psprintf("The log was last written in the database with OID %u; this one's is %u.",
						meta->database, identity->database);
	return NULL;
}

static char *
find_other_file(const RaftLogMeta *meta, RaftRelFile file)
{
	uint64		number;
	int64		birth;

	look_at_file(file, &number, &birth);
	if (meta->file_number == number && meta->file_birth == birth)
		return NULL;
	return psprintf("The node has written its log to another file (%s) than \"%s\" (%s): its directory was copied or restored from a backup.",
					describe_file(meta->file_number, meta->file_birth),
					raft_rel_path(file), describe_file(number, birth));
}

/*
 * Returns a sentence for an error detail if the data directory was restored from a base backup,
 * that is, if backup_label.old does not have the hash that the log's block 0 stores.  Otherwise
 * returns NULL, also if the file is missing: it may have been removed by hand, which proves
 * nothing.
 */
static char *
find_other_backup(const RaftLogMeta *meta)
{
	StringInfoData label;
	uint64		hash;
	char	   *time;

	read_backup_label(&label);
	hash = hash_backup_label(&label);
	if (hash == 0 || hash == meta->backup_label)
		return NULL;
	time = backup_start_time(&label);
	return psprintf("The data directory was restored from a base backup%s%s.",
					time ? " that was started at " : "", time ? time : "");
}

/*
 * Raises an error if the log was last written by another server or to another file, or if it has
 * been restored from a base backup.
 */
static void
refuse_clone(const RaftLogMeta *meta, RaftRelFile file, const RaftLogIdentity *identity)
{
	char	   *detail = find_other_server(meta, identity);

	if (detail != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this clone of the Raft log was written by another server"),
				 errdetail_internal("%s", detail),
				 errhint("%s", CONFIRM_HINT)));
	if ((detail = find_other_file(meta, file)) != NULL ||
		(detail = find_other_backup(meta)) != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this clone of the Raft log cannot act as its node"),
				 errdetail("%s A clone may be missing votes and entries that the node has acknowledged since.", detail),
				 errhint("%s", CONFIRM_HINT)));
}

void
raft_log_set_identity(RaftLogMeta *meta, RaftRelFile file, const RaftLogIdentity *identity)
{
	StringInfoData label;

	meta->system_identifier = identity->system_identifier;
	meta->timeline = identity->timeline;
	meta->database = identity->database;
	look_at_file(file, &meta->file_number, &meta->file_birth);
	read_backup_label(&label);
	meta->backup_label = hash_backup_label(&label);
	if (meta->file_birth == 0)
		ereport(LOG,
				(errmsg("file system does not report when a file was created"),
				 errdetail("Clones of this directory are recognized by inode numbers alone.")));
}

/*
 * Raises an error if the log belongs to another node, or is a copy (on another server, in another
 * file, or restored from a backup) that no superuser has accepted with raft_confirm_identity().
 * For an accepted copy, stores the present server and file in *meta.
 *
 * An acceptance names the incarnation (the random ID of the node's last start) that the superuser
 * has seen.  Every start draws a new incarnation, so an acceptance works only once.
 */
void
raft_log_check_identity(RaftLogMeta *meta, RaftRelFile file, const RaftLogIdentity *identity)
{
	if ((memcmp(meta->group, identity->group, RAFT_GROUP_ID_BYTES) != 0 &&
		 memcmp(meta->group, identity->former_group, RAFT_GROUP_ID_BYTES) != 0) ||
		(identity->node != 0 && meta->node != identity->node))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("Raft log in this database belongs to another node"),
				 errdetail("It belongs to node %u, but table \"%s.node\" names node %u or another group.",
						   meta->node, RAFT_SCHEMA, identity->node),
				 errhint("raft_leave() frees this database for another group.")));

	if (identity->vouched_for != 0 && identity->vouched_for == meta->incarnation)
	{
		raft_log_set_identity(meta, file, identity);
		ereport(LOG,
				(errmsg("accepting this clone of the Raft log because a superuser has confirmed it")));
		return;
	}
	refuse_clone(meta, file, identity);
}

/* --- the history of the node's starts --- */

/*
 * Returns true if "incarnation", the random ID of one start of this node, is the newest that some
 * peer is known to have seen.  The history must keep such an ID, since the peer will look for it.
 */
static bool
is_last_met(const RaftLogHistory *history, uint64 incarnation)
{
	for (int i = 0; i < RAFT_MAX_MEMBERS; i++)
	{
		if (history->met[i].peer != 0 && history->met[i].incarnation == incarnation)
			return true;
	}
	return false;
}

/*
 * Appends "incarnation", the random ID of a start of this node, to the history.  If the history is
 * full, first drops the oldest ID that is not the last one seen by any peer.
 */
static void
add_start(RaftLogHistory *history, uint64 incarnation)
{
	uint32		drop = 0;

	if (history->n_starts == RAFT_LOG_MAX_STARTS)
	{
		while (is_last_met(history, history->starts[drop]))
			drop++;				/* ends, since "starts" has more elements than "met" */
		history->n_starts--;
		memmove(&history->starts[drop], &history->starts[drop + 1],
				(history->n_starts - drop) * sizeof(uint64));
	}
	history->starts[history->n_starts++] = incarnation;
}

/*
 * Reads the list of the node's starts from the log's history block.  Returns false if the list is
 * damaged, or if its last element is not meta->incarnation, the ID of the last start.
 */
static bool
read_history(RaftRelFile file, const RaftLogMeta *meta, RaftLogHistory *history)
{
	return raft_pages_read_history(file, history) && history->n_starts > 0 &&
		history->starts[history->n_starts - 1] == meta->incarnation;
}

/*
 * Records a new start of the node: increments the boot count, draws a random ID for this start
 * (its incarnation), and appends the ID to the log's history block.  Also reports these values,
 * and the IDs of earlier starts, in *recovery.  The caller must flush the WAL before the node
 * sends any message.
 */
void
raft_log_begin_incarnation(RaftLogWriter *writer, RaftLogRecovery *recovery)
{
	RaftLogMeta *meta = &writer->meta;
	RaftLogHistory *history = &writer->history;

	memset(history, 0, sizeof(RaftLogHistory));
	if (meta->boot_count > 0 && !read_history(writer->pages->file, meta, history))
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("block %d of the Raft log is damaged", (int) RAFT_HISTORY_BLOCK)));

	recovery->n_former_starts = history->n_starts;
	recovery->former_starts = palloc(Max(history->n_starts, 1) * sizeof(uint64));
	memcpy(recovery->former_starts, history->starts, history->n_starts * sizeof(uint64));

	meta->incarnation = raft_log_random();
	meta->boot_count++;
	add_start(history, meta->incarnation);
	recovery->incarnation = meta->incarnation;
	recovery->boot_count = meta->boot_count;

	raft_meta_seal(meta);
	writer->lsn = raft_pages_write_history(writer->pages, meta, history);
}

/*
 * Returns the index in history->met at which to record this peer: the element that already names
 * the peer, else a free element, else the element with the oldest start of this node.
 */
static int
slot_of_peer(const RaftLogHistory *history, RaftNodeId peer)
{
	for (int i = 0; i < RAFT_MAX_MEMBERS; i++)
	{
		if (history->met[i].peer == peer)
			return i;
	}
	for (int i = 0; i < RAFT_MAX_MEMBERS; i++)
	{
		if (history->met[i].peer == 0)
			return i;
	}
	for (uint32 start = 0; start < history->n_starts; start++)
	{
		for (int i = 0; i < RAFT_MAX_MEMBERS; i++)
		{
			if (history->met[i].incarnation == history->starts[start])
				return i;
		}
	}
	return 0;
}

void
raft_log_note_met(RaftLogWriter *writer, RaftNodeId peer)
{
	RaftLogHistory *history = &writer->history;
	ResourceOwner saved;
	int			slot = slot_of_peer(history, peer);

	if (history->met[slot].peer == peer &&
		history->met[slot].incarnation == writer->meta.incarnation)
		return;
	history->met[slot].peer = peer;
	history->met[slot].incarnation = writer->meta.incarnation;

	saved = raft_pages_begin();
	writer->lsn = raft_pages_write_history(writer->pages, &writer->meta, history);
	raft_pages_end(saved);
	XLogSetAsyncXactLSN(writer->lsn);
}

uint64
raft_log_last_incarnation(RaftRelFile file)
{
	ResourceOwner saved = raft_pages_begin();
	RaftLogMeta meta;
	RaftMetaResult result = raft_pages_read_meta(file, &meta);

	raft_pages_end(saved);
	return result == RAFT_META_OK ? meta.incarnation : 0;
}

/* --- for sessions --- */

bool
raft_log_exists(void)
{
	Relation	log = relation_open(raft_log_find_relation(), AccessShareLock);
	RaftLogMeta meta;
	RaftMetaResult result = raft_pages_read_meta(raft_rel_file(log), &meta);

	relation_close(log, AccessShareLock);
	return result != RAFT_META_EMPTY;
}

void
raft_log_summarize(RaftLogSummary *summary)
{
	Relation	log = relation_open(raft_log_find_relation(), AccessShareLock);
	RaftRelFile file = raft_rel_file(log);
	RaftLogMeta meta;
	RaftMetaResult result = raft_pages_read_meta(file, &meta);
	RaftEntry	last;
	RaftLogIdentity here = {
		.system_identifier = GetSystemIdentifier(),
		.timeline = GetWALInsertionTimeLine(),
		.database = MyDatabaseId
	};

	relation_close(log, NoLock);
	raft_log_check_meta(result, &meta);
	if (result == RAFT_META_EMPTY || meta.incarnation == 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this database has no Raft log")));
	summary->file = file;
	memcpy(summary->group, meta.group, RAFT_GROUP_ID_BYTES);
	summary->log_id = meta.log_id;
	summary->incarnation = meta.incarnation;
	summary->last = meta.last_index;
	summary->last_term =
		raft_log_get_entry(NULL, file, meta.last_index, &last) ? last.term : meta.base_term;
	summary->term = meta.term;
	summary->timeline = meta.timeline;
	summary->is_promoted = meta.system_identifier == here.system_identifier &&
		meta.database == here.database && meta.timeline < here.timeline;
	summary->is_upgraded = meta.system_identifier != here.system_identifier;
	summary->is_clone = find_other_server(&meta, &here) != NULL ||
		find_other_file(&meta, file) != NULL || find_other_backup(&meta) != NULL;
	summary->is_at_target = is_at_target(&meta);
}

/* --- leaving the group by raft_recover() --- */

/*
 * Makes this node the only member of a new group, for raft_recover().
 *
 * The other members are not asked, which breaks Raft's rule that a majority decides.  So the node
 * must get another group ID: it then accepts nothing from the former members, nor do they accept
 * anything from it.
 *
 * The new group ID, a higher term, the removal of the entries after identity->kept_index (if that
 * is not 0) and the new configuration are written atomically, since a configuration of one member
 * fits into one WAL record.  If the node crashes during the write, its next start finds either all of these
 * changes or none, and in the latter case calls this function again.
 */
void
raft_log_leave_group(RaftLogWriter *writer, const RaftLogIdentity *identity,
					 const uint8 *config, uint32 config_size, uint64 clock)
{
	RaftLogMeta *meta = &writer->meta;
	RaftEntry	entry = {
		.term = meta->term + 1,.clock = clock,.wall_clock = raft_wall_clock(),
		.kind = RAFT_ENTRY_CONFIG
	};
	RaftWrite	write = {.term = meta->term + 1,.first = meta->last_index + 1,.n_entries = 1};
	uint8		header[RAFT_RECORD_HEADER];

	if (identity->kept_index != 0)
	{
		/* Remove the entries after kept_index, even if the former group has committed them. */
		write.first = write.truncate_from = identity->kept_index + 1;
		meta->commit = Min(meta->commit, identity->kept_index);
	}
	entry.data = config;
	entry.size = config_size;
	raft_record_header(header, write.first, &entry);
	resetStringInfo(&writer->scratch);
	appendBinaryStringInfo(&writer->scratch, (char *) header, sizeof(header));
	appendBinaryStringInfo(&writer->scratch, (const char *) config, (int) entry.size);
	memcpy(meta->group, identity->group, RAFT_GROUP_ID_BYTES);
	raft_log_write(writer, &write, writer->scratch.data, writer->scratch.len, meta->commit);
	ereport(LOG,
			(errmsg("Raft node is the only member of a new group from entry %llu on",
					(unsigned long long) write.first)));
}
