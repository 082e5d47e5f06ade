/*-------------------------------------------------------------------------
 *
 * utility.h
 *	  A utility statement on its way through the steps that hooks.c lists.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_UTILITY_H
#define RAFT_UTILITY_H

#include "tcop/utility.h"

typedef struct RaftUtility RaftUtility;

/* A step wraps the later ones: it calls raft_utility_next(), unless it skips the statement. */
typedef void (*RaftUtilityStep) (const RaftUtility *call);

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

	const RaftUtilityStep *steps;	/* those that remain; the last one executes the statement */
};

static inline void
raft_utility_next(const RaftUtility *call)
{
	RaftUtility inner = *call;

	inner.steps++;
	call->steps[0] (&inner);
}

#endif							/* RAFT_UTILITY_H */
