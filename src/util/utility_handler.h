/*-------------------------------------------------------------------------
 *
 * utility_handler.h
 *	  The chain of handlers through which hooks.c passes each utility statement.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_UTILITY_HANDLER_H
#define RAFT_UTILITY_HANDLER_H

#include "commands/defrem.h"
#include "tcop/utility.h"

typedef struct RaftUtility RaftUtility;

/*
 * A utility handler.  It wraps the later handlers: it must call raft_utility_next() to have the
 * statement executed, unless it wants to skip the statement.
 */
typedef void (*RaftUtilityHandler) (const RaftUtility *call);

struct RaftUtility
{
	/* the arguments of ProcessUtility() */
	PlannedStmt *planned;
	const char *text;
	bool		read_only_tree;
	ProcessUtilityContext context;
	ParamListInfo params;
	QueryEnvironment *environment;
	DestReceiver *receiver;
	QueryCompletion *completion;

	const RaftUtilityHandler *handlers; /* array of the handlers still to run; the last one
										 * executes the statement */
};

/*
 * Passes the statement to the next utility handler, and returns when that handler has executed or
 * skipped it.
 */
static inline void
raft_utility_next(const RaftUtility *call)
{
	RaftUtility inner = *call;

	inner.handlers++;
	call->handlers[0] (&inner);
}

/* Returns true if a statement's options (DefElem) turn this Boolean one on.  The last one counts. */
static inline bool
raft_option_is_on(const List *options, const char *name)
{
	bool		is_on = false;

	foreach_node(DefElem, option, options)
	{
		if (strcmp(option->defname, name) == 0)
			is_on = defGetBoolean(option);
	}
	return is_on;
}

#endif							/* RAFT_UTILITY_HANDLER_H */
