/*-------------------------------------------------------------------------
 *
 * fallback_workers.c
 *	  Keeps a member that was started without the library from running subscriptions.
 *
 * Its workers would read from the group's slots on the publishers, and confirm what they skip, such
 * as an update of a row that this member does not have yet.  The group would never get that change.
 *
 * Such a worker loads no library, and no setting of fallback_settings.c can stop it.  So a member
 * that has subscriptions ends postgresql.auto.conf with a line that allows no workers.  A server
 * that has preloaded the library ignores that line, which it knows by its upper case.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/fallback_workers.h"

#include "catalog/pg_subscription.h"
#include "common/string.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "replication/logicallauncher.h"
#include "replication/roles/fallback_settings.h"
#include "server/instance/node_label.h"
#include "storage/fd.h"
#include "storage/lwlock.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "util/setting_files.h"

#define SETTING_NAME	"max_logical_replication_workers"

/* The line as write_auto_conf_file() writes it again, since ALTER SYSTEM drops the comment. */
static const char own_line[] = RAFT_NO_WORKERS_NAME " = '0'";

/* The setting's built-in default. */
static int	built_in;

/* True if the commit is to look at the line. */
static bool has_changed = false;

/* The setting's check hook: replaces a 0 from the files by what they say without our line. */
static bool
check_workers(int *value, void **extra, GucSource source)
{
	const char *configured;

	if (source != PGC_S_FILE || *value != 0)
		return true;
	configured = raft_setting_in_files(SETTING_NAME);
	*value = built_in;
	return configured == NULL ||
		(parse_int(configured, value, 0, NULL) && *value >= 0 && *value <= (int) MAX_BACKENDS);
}

void
raft_fallback_workers_ignore(void)
{
	built_in = raft_add_check_hook(SETTING_NAME, check_workers);
	if (max_logical_replication_workers != 0)
		return;

	/* PostmasterMain() has read the files, and has not registered the launcher. */
	SetConfigOption(SETTING_NAME, "0", PGC_POSTMASTER, PGC_S_FILE);
	ApplyLauncherRegister();
}

/* Returns true if a node of this server has a subscription. */
static bool
has_subscriptions(void)
{
	foreach_tuple(tuple, raft_catalog_all(SubscriptionRelationId, NULL))
	{
		if (raft_database_is_member(RAFT_FORM(pg_subscription, tuple)->subdbid))
			return true;
	}
	return false;
}

/*
 * Rewrites postgresql.auto.conf if our line is not its last one, or is not wanted.  Returns false,
 * with errno set, if that fails.  ALTER SYSTEM cannot do it, since it would drop the users' value.
 */
static bool
write_line(bool is_wanted)
{
	const char *temporary = PG_AUTOCONF_FILENAME ".tmp";
	FILE	   *file = AllocateFile(PG_AUTOCONF_FILENAME, "r");
	StringInfo	line = makeStringInfo();
	StringInfo	others = makeStringInfo();
	bool		is_there = false;
	bool		is_last = false;
	bool		has_failed = file == NULL && errno != ENOENT;

	while (file != NULL && pg_get_line_buf(file, line))
	{
		is_last = strncmp(line->data, own_line, strlen(own_line)) == 0;
		is_there |= is_last;
		if (!is_last)
			appendStringInfo(others, "%s%s", line->data,
							 pg_str_endswith(line->data, "\n") ? "" : "\n");
	}
	if (file != NULL)
	{
		has_failed = ferror(file);
		(void) FreeFile(file);
	}
	if (has_failed || (is_wanted ? is_last : !is_there))
		return !has_failed;

	if (is_wanted)
		appendStringInfo(others, "%s  # only if raft_pg is not preloaded\n", own_line);
	if ((file = AllocateFile(temporary, "w")) == NULL)
		return false;
	has_failed = fputs(others->data, file) < 0;
	return FreeFile(file) == 0 && !has_failed &&
		durable_rename(temporary, PG_AUTOCONF_FILENAME, LOG) == 0;
}

void
raft_fallback_workers_changed(void)
{
	has_changed = true;
}

void
raft_fallback_workers_xact_event(XactEvent event)
{
	bool		is_member;

	if (!has_changed || (event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE))
		return;
	has_changed = false;
	CommandCounterIncrement();
	is_member = raft_fallback_settings_exist();

	/* A member's line stays, since another transaction may be committing a subscription. */
	if (is_member && !has_subscriptions())
		return;

	/* An error would stop the applier, and thereby the followers of a group. */
	LWLockAcquire(AutoFileLock, LW_EXCLUSIVE);
	if (!write_line(is_member))
		ereport(WARNING,
				(errcode_for_file_access(),
				 errmsg("could not rewrite file \"%s\": %m", PG_AUTOCONF_FILENAME),
				 errdetail("A member that has subscriptions needs the line \"%s\" there, and no other server does.",
						   own_line),
				 errhint("Add or remove it yourself.")));
	LWLockRelease(AutoFileLock);
}
