/*-------------------------------------------------------------------------
 *
 * citus.c
 *	  Defines the two settings of Citus's own recovery, with their defaults.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "fmgr.h"
#include "utils/guc.h"

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);

static int	recover_ms = 60000;
static int	delete_ms = 15000;

void
_PG_init(void)
{
	DefineCustomIntVariable("citus.recover_2pc_interval", "", NULL, &recover_ms, recover_ms,
							-1, PG_INT32_MAX, PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
	DefineCustomIntVariable("citus.defer_shard_delete_interval", "", NULL, &delete_ms, delete_ms,
							-1, PG_INT32_MAX, PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
}
