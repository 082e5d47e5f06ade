/*-------------------------------------------------------------------------
 *
 * environment.c
 *	  Properties of the database that must be the same on all members.
 *
 * A command must have the same effect on every node.  The applier sets everything that a session
 * can set (util/forced_settings.c).  Properties that were fixed when the database was created
 * are sent at the start of each stream, and we refuse a node whose database differs from ours.
 *
 * The major version of PostgreSQL may differ, because members are upgraded one at a time.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/htup_details.h"
#include "catalog/pg_database.h"
#include "lib/stringinfo.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "port/pg_bswap.h"
#include "server/net/environment.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/syscache.h"

/* Columns of pg_database that must be equal on all members, and their names in messages. */
static const struct
{
	const char *name;
	AttrNumber	column;
}			locale_columns[] = {
	{"collate", Anum_pg_database_datcollate},
	{"ctype", Anum_pg_database_datctype},
	{"locale", RAFT_DATABASE_LOCALE_COLUMN},
};

/* Appends a locale name in lower case and without hyphens, so that "C.UTF-8" equals "C.utf8". */
static void
append_locale_name(StringInfo out, const char *name)
{
	for (; *name != '\0'; name++)
	{
		if (*name != '-')
			appendStringInfoChar(out, (char) pg_tolower((unsigned char) *name));
	}
}

char *
raft_environment(void)
{
	HeapTuple	tuple = raft_catalog_cached(DATABASEOID, MyDatabaseId, "database");
	bool		is_missing_rules;
	Datum		rules = raft_database_icu_rules(tuple, &is_missing_rules);
	StringInfoData out;

	initStringInfo(&out);
	appendStringInfo(&out, "encoding %s, locale provider \"%c\"", GetDatabaseEncodingName(),
					 ((Form_pg_database) GETSTRUCT(tuple))->datlocprovider);
	for (int i = 0; i < (int) lengthof(locale_columns); i++)
	{
		bool		isnull;
		Datum		value = SysCacheGetAttr(DATABASEOID, tuple, locale_columns[i].column, &isnull);

		if (isnull)
			continue;
		appendStringInfo(&out, ", %s \"", locale_columns[i].name);
		append_locale_name(&out, TextDatumGetCString(value));
		appendStringInfoChar(&out, '"');
	}

	/* The rules can be long, and are in the encoding of the session that created the database. */
	if (!is_missing_rules)
		appendStringInfo(&out, ", ICU rules with checksum %08x",
						 DatumGetUInt32(DirectFunctionCall1(hashvarlena, rules)));

	/*
	 * Values are sent in their stored format, so byte order and alignment must be equal on all
	 * members, as they must be for pg_upgrade.
	 */
	if (pg_hton16(1) == 1)
		appendStringInfoString(&out, ", big-endian");
	if (ALIGNOF_DOUBLE != 8)
		appendStringInfo(&out, ", alignment %d", ALIGNOF_DOUBLE);

	/*
	 * Compressed values are sent as they are, and any client may set default_toast_compression to
	 * lz4.  So the members must agree on LZ4 support.
	 */
#ifndef USE_LZ4
	appendStringInfoString(&out, ", no LZ4 support");
#endif
	return out.data;
}

void
raft_environment_check(const char *name, const char *environment)
{
	const char *ours = raft_environment();

	if (strcmp(ours, environment) == 0)
		return;
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("database of Raft node \"%s\" is not compatible with this one", name),
			 errdetail("It has %s; this one has %s. The same command could have different effects on them.",
					   environment, ours),
			 errhint("Create the databases of all members with the same encoding and locale, on servers that were built alike.")));
}
