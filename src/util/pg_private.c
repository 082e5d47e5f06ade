/*-------------------------------------------------------------------------
 *
 * pg_private.c
 *	  Uses of state that PostgreSQL does not offer to extensions.
 *
 * Each function names the code of PostgreSQL that it relies on.  Read that code again for every new
 * major version.
 *
 *-------------------------------------------------------------------------
 */
#include "util/pg_private.h"

#include "miscadmin.h"
#include "tcop/tcopprot.h"
#if PG_VERSION_NUM >= 160000
#include "utils/guc_hooks.h"
#endif

/* The operating system may have no limit. */
#define MOST_TIMES	8

/*
 * Relies on assign_max_stack_depth(), which sets the limit that check_stack_depth() uses.  The
 * setting stays as it is, so this works without a transaction, and while one aborts.
 */
void
raft_stack_extend(bool is_extended)
{
	int64		safe_kb = ((int64) get_stack_depth_rlimit() - STACK_DEPTH_SLOP) / 1024;
	int64		most_kb = Min((int64) max_stack_depth * MOST_TIMES, PG_INT32_MAX / 1024);

	assign_max_stack_depth((int) Max(max_stack_depth, is_extended ? Min(safe_kb, most_kb) : 0),
						   NULL);
}
