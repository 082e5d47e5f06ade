/*-------------------------------------------------------------------------
 *
 * setting_files.c
 *	  Reads settings from the configuration files, which may differ from those in force.
 *
 *-------------------------------------------------------------------------
 */
#include "util/setting_files.h"

#include "common/string.h"
#include "utils/guc.h"

/* Returns true if an item of a configuration file is the line that raft_pg has written. */
static bool
is_own_line(const ConfigVariable *item)
{
	return strcmp(item->name, RAFT_NO_WORKERS_NAME) == 0 && strcmp(item->value, "0") == 0 &&
		pg_str_endswith(item->filename, PG_AUTOCONF_FILENAME);
}

const char *
raft_setting_in_file(const char *file, const char *name)
{
	ConfigVariable *item = NULL;
	ConfigVariable *last = NULL;
	const char *value = NULL;

	(void) ParseConfigFile(file, false, NULL, 0, 0, DEBUG1, &item, &last);
	for (; item != NULL; item = item->next)
	{
		if (item->name != NULL && pg_strcasecmp(item->name, name) == 0 && !is_own_line(item))
			value = item->value;
	}
	return value;
}

const char *
raft_setting_in_files(const char *name)
{
	const char *value = raft_setting_in_file(PG_AUTOCONF_FILENAME, name);

	return value != NULL ? value : raft_setting_in_file(ConfigFileName, name);
}
