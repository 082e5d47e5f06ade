/*-------------------------------------------------------------------------
 *
 * custom_settings.c
 *	  The settings with a dot in their names that an extension's scripts may read.
 *
 * Other nodes execute the scripts, too, and a script fails if it misses such a setting.  But a
 * session may keep a secret in one, which must not get into the log without need.  PostgreSQL does
 * not report who reads a setting, so we send those that an executed statement mentions.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/custom_settings.h"

#include "miscadmin.h"
#include "replication/ddl/replay.h"
#include "utils/guc_tables.h"

typedef struct Setting
{
	const char *name;
	const char *value;
} Setting;

static List *
add_setting(List *settings, const char *name, const char *value)
{
	Setting    *setting = palloc(sizeof(Setting));

	*setting = (Setting) {pstrdup(name), pstrdup(value)};
	return lappend(settings, setting);
}

static bool
is_custom(const char *name)
{
	return strchr(name, GUC_QUALIFIER_SEPARATOR) != NULL &&
		pg_strncasecmp(name, RAFT_EXTENSION ".", strlen(RAFT_EXTENSION ".")) != 0;
}

RaftCustomSettings
raft_custom_settings_read(void)
{
	RaftCustomSettings settings = {NIL};
	int			n;
	struct config_generic **all = raft_guc_variables(&n);

	initStringInfo(&settings.mentioned);
	for (int i = 0; i < n; i++)
	{
		const char *name = all[i]->name;
		const char *value = is_custom(name) && all[i]->context >= PGC_SUSET ?
			GetConfigOption(name, true, false) : NULL;

		if (value != NULL)
			settings.unmentioned = add_setting(settings.unmentioned, name, value);
	}
	return settings;
}

static bool
occurs(const char *name, const char *text, int length)
{
	int			size = (int) strlen(name);

	for (int i = 0; i + size <= length; i++)
	{
		if (pg_strncasecmp(text + i, name, size) == 0)
			return true;
	}
	return false;
}

void
raft_custom_settings_note(RaftCustomSettings *settings, const char *text, int length)
{
	ListCell   *cell;

	foreach(cell, settings->unmentioned)
	{
		const Setting *setting = lfirst(cell);

		if (!occurs(setting->name, text, length))
			continue;
		raft_ddl_put_string(&settings->mentioned, setting->name);
		raft_ddl_put_string(&settings->mentioned, setting->value);
		settings->unmentioned = foreach_delete_current(settings->unmentioned, cell);
	}
}

List *
raft_custom_settings_take(const char **next, const char *end)
{
	List	   *settings = NIL;
	const char *name;

	while (*(name = raft_ddl_take_string(next, end)) != '\0')
		settings = add_setting(settings, name, raft_ddl_take_string(next, end));
	return settings;
}

/* A library that is loaded only here may refuse one. */
void
raft_custom_settings_set(const List *settings)
{
	ListCell   *cell;

	foreach(cell, settings)
	{
		const Setting *setting = lfirst(cell);

		if (is_custom(setting->name))
			(void) set_config_option(setting->name, setting->value,
									 superuser() ? PGC_SUSET : PGC_USERSET, PGC_S_SESSION,
									 GUC_ACTION_SAVE, true, LOG, false);
	}
}
