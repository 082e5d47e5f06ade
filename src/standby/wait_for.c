/*-------------------------------------------------------------------------
 *
 * wait_for.c
 *	  Executes WAIT FOR LSN, which PostgreSQL 19 has added, for the group's log.
 *
 * A position stands for an entry, for which we wait.  A client that sees no positions has one of
 * the leader's own LSNs, which says nothing here.  But the leader has shown it before this
 * statement began, so a follower then waits for everything that the group has committed so far.
 *
 *-------------------------------------------------------------------------
 */
#include "standby/standby.h"

#if PG_VERSION_NUM >= 190000

#include "access/xlog.h"
#include "commands/defrem.h"
#include "commands/wait.h"
#include "executor/executor.h"
#include "nodes/makefuncs.h"
#include "server/instance/node_label.h"
#include "server/proposal/read.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/pg_lsn.h"

static const char *const standby_modes[] = {"standby_replay", "standby_write", "standby_flush"};

/* Returns the value of an option of the statement, or "otherwise" if it is not given. */
static const char *
option_value(const WaitStmt * statement, const char *name, const char *otherwise)
{
	foreach_node(DefElem, option, statement->options)
	{
		if (strcmp(option->defname, name) == 0)
			return defGetString(option);
	}
	return otherwise;
}

/* Returns true if this mode waits for a standby's position, and not for a primary's. */
static bool
is_standby_mode(const char *mode)
{
	for (size_t i = 0; i < lengthof(standby_modes); i++)
	{
		if (pg_strcasecmp(mode, standby_modes[i]) == 0)
			return true;
	}
	return false;
}

/*
 * Lets PostgreSQL check the options and the transaction, by a wait that ends at once.  That also
 * releases the snapshots, which could otherwise hold up the applier.
 */
static void
check_statement(const RaftUtility *call)
{
	WaitStmt   *trial = copyObject(castNode(WaitStmt, call->planned->utilityStmt));
	ParseState *state = make_parsestate(NULL);
	bool		has_mode = false;

	foreach_node(DefElem, option, trial->options)
	{
		has_mode |= strcmp(option->defname, "mode") == 0;
		if (strcmp(option->defname, "mode") == 0 && is_standby_mode(defGetString(option)))
			option->arg = (Node *) makeString("primary_flush");
	}
	if (!has_mode)
		trial->options = lappend(trial->options,
								 makeDefElem("mode", (Node *) makeString("primary_flush"), -1));
	trial->lsn_literal = "0/100";	/* before any server's first WAL record */
	state->p_sourcetext = call->text;
	ExecWaitStmt(state, trial, call->context == PROCESS_UTILITY_TOPLEVEL, None_Receiver);
}

/* Waits until this node shows what an LSN stands for.  Returns false after the deadline. */
static bool
await_lsn(RaftGroup *group, XLogRecPtr lsn, RaftTime deadline)
{
	if (!raft_is_server_lsn(lsn))
		return raft_await_applied(group, raft_index_at(lsn), deadline);
	return raft_read_barrier_of(group->database, deadline);
}

void
raft_wait_for_utility(const RaftUtility *call)
{
	WaitStmt   *statement = (WaitStmt *) call->planned->utilityStmt;
	XLogRecPtr	lsn;
	bool		is_standby;
	bool		wants_standby;
	int			timeout = 0;
	bool		is_reached;
	TupOutputState *output;

	if (!IsA(statement, WaitStmt) || RecoveryInProgress() ||
		!raft_replicates_database())
	{
		raft_utility_next(call);
		return;
	}
	lsn = DatumGetLSN(DirectFunctionCall1(pg_lsn_in, CStringGetDatum(statement->lsn_literal)));
	is_standby = raft_sees_standby();
	wants_standby = is_standby_mode(option_value(statement, "mode", "standby_replay"));
	if (!is_standby && (wants_standby || raft_is_server_lsn(lsn)))
	{
		raft_utility_next(call);
		return;
	}
	check_statement(call);
	if (is_standby && !wants_standby)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("recovery is in progress"),
				 errdetail("This node is not the leader of its Raft group."),
				 errhint("Use the mode standby_flush, or connect to the leader.")));

	(void) parse_int(option_value(statement, "timeout", "0"), &timeout, GUC_UNIT_MS, NULL);
	is_reached = await_lsn(raft_group_require(), lsn, timeout > 0 ? raft_deadline_in(timeout) : 0);
	if (!is_reached && !raft_option_is_on(statement->options, "no_throw"))
		ereport(ERROR,
				(errcode(ERRCODE_QUERY_CANCELED),
				 errmsg("timed out while waiting for target LSN %X/%08X", LSN_FORMAT_ARGS(lsn)),
				 errhint("See pg_stat_raft for how far this node has come.")));

	output = begin_tup_output_tupdesc(call->receiver, WaitStmtResultDesc(statement), &TTSOpsVirtual);
	do_text_output_oneline(output, is_reached ? "success" : "timeout");
	end_tup_output(output);
}

#else

void
raft_wait_for_utility(const RaftUtility *call)
{
	raft_utility_next(call);
}

#endif
