/*-------------------------------------------------------------------------
 *
 * names.c
 *	  Names of roles and of kinds of entries, for traces, logs and status views.
 *
 *-------------------------------------------------------------------------
 */
#include "raft/wire/names.h"

const char *
raft_role_name(RaftRole role)
{
	switch (role)
	{
		case RAFT_FOLLOWER:
			return "follower";
		case RAFT_PRECANDIDATE:
			return "pre-candidate";
		case RAFT_CANDIDATE:
			return "candidate";
		case RAFT_LEADER:
			return "leader";
	}
	return "?";
}

const char *
raft_entry_kind_name(uint8_t kind)
{
	static const char *const names[RAFT_ENTRY_KIND_MAX + 1] = {
		[RAFT_ENTRY_NOOP] = "no-op",
		[RAFT_ENTRY_CONFIG] = "configuration",
		[RAFT_ENTRY_COMMAND] = "command",
		[RAFT_ENTRY_SET_APPLY] = "set-apply",
		[RAFT_ENTRY_SKIP] = "skip",
		[RAFT_ENTRY_ADD_TABLE] = "add-table",
		[RAFT_ENTRY_REMOVE_TABLE] = "remove-table",
		[RAFT_ENTRY_VERIFY] = "verify",
		[RAFT_ENTRY_REQUEST] = "request",
		[RAFT_ENTRY_TRANSACTION] = "transaction",
		[RAFT_ENTRY_ABORT] = "abort",
		[RAFT_ENTRY_CHUNK] = "chunk",
		[RAFT_ENTRY_GROUPED] = "grouped-transaction",
		[RAFT_ENTRY_RELEASE] = "release",
		[RAFT_ENTRY_PREPARE] = "prepare",
		[RAFT_ENTRY_FINISH] = "finish",
		[RAFT_ENTRY_FAILOVER_SLOT] = "failover-slot",
		[RAFT_ENTRY_PADDING] = "padding",
		[RAFT_ENTRY_MESSAGE] = "message",
		[RAFT_ENTRY_XID] = "xid",
		[RAFT_ENTRY_AWAIT_ROLES] = "await_roles"
	};

	return kind <= RAFT_ENTRY_KIND_MAX ? names[kind] : NULL;
}
