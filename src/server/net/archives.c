/*-------------------------------------------------------------------------
 *
 * archives.c
 *	  Keeps two servers from archiving their WAL by the same command.
 *
 * A primary and its standbys share an archive, because they have the same WAL.  Our members have
 * different WAL under the same file names, so a shared archive can restore none of them.
 *
 * We check only where a refusal takes nothing away from a running group: before a server becomes a
 * member, and before SQL changes a setting.  Streams and the archiver are never checked, so an
 * edited file is left to raft_check().  Commands can contain passwords, so we send only a hash.
 *
 *-------------------------------------------------------------------------
 */
#include "server/net/archives.h"

#include "access/xlog.h"
#include "common/hashfn.h"
#include "server/net/ask.h"
#include "utils/fmgrprotos.h"
#include "utils/timestamp.h"

/* The characters that do not count in a command. */
#define WHITE_SPACE		" \t\n"

/*
 * Returns a row on a server that has the command with the key $1.  The arguments of the format are
 * our start time, since an address may lead to this very server, and whether to disregard
 * archive_mode.
 *
 * The server may be about to take the command, be using it, or have it in files that it has not
 * reloaded.  It passes from the first of these states to the others, so we test them in this order.
 * Version 1.0 knows only the second.  Unlike "setting", reset_val also has the command while
 * archive_mode is off.
 */
#define HAS_COMMAND \
	"SELECT WHERE pg_postmaster_start_time() <> '%s'" \
	" AND (%s OR current_setting('archive_mode') <> 'off')" \
	" AND ($1::int8 IN (SELECT classid::int8 << 32 | objid::int8 FROM pg_locks" \
	"           WHERE locktype = 'advisory')" \
	"   OR $1 IN (SELECT hashtextextended(translate(reset_val, '" WHITE_SPACE "', ''), 0)" \
	"           FROM pg_settings WHERE name = 'archive_command')" \
	"   OR $1::text IN (SELECT value FROM raft.facts() WHERE kind = 'archive key'))"

int64
raft_archive_key(const char *command)
{
	StringInfo text = makeStringInfo();

	if (command == NULL || (strstr(command, "%p") == NULL && strstr(command, "%f") == NULL))
		return 0;
	for (; *command != '\0'; command++)
	{
		if (strchr(WHITE_SPACE, *command) == NULL)
			appendStringInfoChar(text, *command);
	}

	/* This is the result of hashtextextended(). */
	return (int64) hash_bytes_extended((const unsigned char *) text->data, text->len, 0);
}

void
raft_check_own_archive(const char *command, const char *self, const RaftGroupMember *members, int n,
					   RaftGroup *group)
{
	/* The key that this process has last refused, and the member that had it. */
	static int64 refused_key;
	static char refused_for[RAFT_MAX_NODE_NAME + 1];
	int64		key = raft_archive_key(command);
	RaftAnswer	answers[RAFT_MAX_MEMBERS];
	int			n_asked = 0;

	if (key == 0)
		return;

	/* If two servers take a command at the same time, at least one sees the other's lock. */
	(void) DirectFunctionCall1(pg_advisory_xact_lock_shared_int8, Int64GetDatum(key));
	for (const RaftGroupMember *member = members; member < members + n; member++)
	{
		if (strcmp(member->name, self) == 0 || member->conninfo[0] == '\0')
			continue;
		answers[n_asked++] = (RaftAnswer) {
			.name = member->name,.conninfo = member->conninfo,.group = group,
				.check = group != NULL ? RAFT_REFUSE_OTHER_GROUP : RAFT_ACCEPT_ANY_SERVER,
				.secret = psprintf(INT64_FORMAT, key),
				.query = psprintf(HAS_COMMAND, timestamptz_to_str(PgStartTime),
								  group != NULL || XLogArchivingActive() ? "true" : "false")};
	}
	raft_ask_members(answers, n_asked, self, raft_connect_timeout_ms);
	for (const RaftAnswer *answer = answers; answer < answers + n_asked; answer++)
	{
		/* A starter tries again and again, and must not get in while that member restarts. */
		bool		is_silent = answer->error != NULL &&
			(answer->sqlstate == NULL || answer->is_not_ready);

		if (is_silent ? key != refused_key || strcmp(answer->name, refused_for) != 0 :
			answer->n_rows == 0)
			continue;
		refused_key = key;
		strlcpy(refused_for, answer->name, sizeof(refused_for));
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("node \"%s\" has the same \"archive_command\"", answer->name),
				 errdetail("Members have different WAL under the same file names, "
						   "so each needs an archive of its own."),
				 errhint("Put the node's name into the command's path or stanza, and reload.  "
						 "If the command leads to a directory that is local to each host, "
						 "end it with the comment \"# node %s\".", self)));
	}
}
