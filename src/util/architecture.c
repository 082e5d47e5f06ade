/*-------------------------------------------------------------------------
 *
 * architecture.c
 *	  Tells processor architectures apart, since one group can have several.
 *
 * Rows can travel between x86 and ARM, but files cannot: the type char is signed on only one of
 * them, which changes the contents of some indexes.  PostgreSQL starts on such files all the same.
 * So a server that runs nodes has an empty file whose name says where it ran, and backups copy that.
 *
 *-------------------------------------------------------------------------
 */
#include "util/architecture.h"

#include <fcntl.h>
#include <unistd.h>

#include "common/hashfn.h"
#include "storage/fd.h"
#include "util/injection_point.h"

#define FILE_PREFIX		"raft_pg_architecture."

/* Returns the first part of the platform in a result of version(), such as "aarch64". */
static const char *
name_in(const char *version)
{
	const char *platform = strstr(version, " on ");

	platform = platform == NULL ? "" : platform + strlen(" on ");
	return pnstrdup(platform, strcspn(platform, "-, "));
}

static const char *
own_name(void)
{
	return raft_injected("other_architecture") ? "other" : name_in(PG_VERSION_STR);
}

uint32
raft_architecture_id(const char *version)
{
	const char *name = version != NULL ? name_in(version) : own_name();

	return hash_bytes((const uint8 *) name, (int) strlen(name)) | 1;
}

void
raft_architecture_check_files(void)
{
	const char *own = psprintf(FILE_PREFIX "%s", own_name());
	DIR		   *directory = AllocateDir(".");
	int			file;

	for (const struct dirent *entry; (entry = ReadDir(directory, ".")) != NULL;)
	{
		if (strncmp(entry->d_name, FILE_PREFIX, strlen(FILE_PREFIX)) == 0 &&
			strcmp(entry->d_name, own) != 0)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("the files of this server were written on another architecture"),
					 errdetail("They come from %s, and this is %s, where their indexes can miss rows.",
							   entry->d_name + strlen(FILE_PREFIX), own_name()),
					 errhint("Let an empty server join instead.  If this is the only copy, restore it on the old architecture, or dump it.")));
	}
	FreeDir(directory);
	if ((file = OpenTransientFile(own, O_WRONLY | O_CREAT)) < 0 || CloseTransientFile(file) != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not create file \"%s\": %m", own)));
}

void
raft_architecture_forget(void)
{
	(void) unlink(psprintf(FILE_PREFIX "%s", own_name()));
}
