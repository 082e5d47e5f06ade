/*-------------------------------------------------------------------------
 *
 * pg_private_versions.h
 *	  The versions of columns and of composite values, which only recent minor releases have.
 *
 * A minor upgrade of PostgreSQL does not rebuild extensions, so the headers do not tell whether the
 * running server has versions.  We therefore declare its functions as weak symbols, which are null
 * pointers in a server that lacks them.  test/t/237_sql_column_versions.pl checks what we rely on.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_UTIL_PG_PRIVATE_VERSIONS_H
#define RAFT_UTIL_PG_PRIVATE_VERSIONS_H

#include "raft_pg.h"

#include "access/xlogdefs.h"
#include "utils/relcache.h"

/* ATTRIBUTE_VERSION_ATTOPTION: the element of attoptions that has a column's version. */
#define RAFT_VERSION_OPTION		"pg_attver"

extern XLogRecPtr GetNextAttributeVersion(void) __attribute__((weak));
extern void SetAttributeVersions(Relation rel, AttrNumber fromAttnum,
								 XLogRecPtr version) __attribute__((weak));
extern XLogRecPtr attoptions_get_version(Datum attoptions, bool isnull) __attribute__((weak));
extern Datum attoptions_set_version(Datum attoptions, bool isnull,
									XLogRecPtr version) __attribute__((weak));

/* May the functions above be called? */
static inline bool
raft_server_has_column_versions(void)
{
	return attoptions_set_version != NULL;
}

#endif							/* RAFT_UTIL_PG_PRIVATE_VERSIONS_H */
