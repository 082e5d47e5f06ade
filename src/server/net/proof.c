/*-------------------------------------------------------------------------
 *
 * proof.c
 *	  The proof that both ends of a connection belong to the same Raft group.
 *
 * A group's id does not prove that.  It is derived from the initial members' names and addresses, so a group that
 * is set up later at the same addresses has the same id.  But each log has a random id, which only the members of
 * its group learn.  Two servers belong together if they know a log in common.  Any log will do, since either
 * server may have missed the replacement of a member.
 *
 * The client sends a hash for each log that it knows, as an option in its startup packet.  The server
 * answers with another hash for one of these logs, in a ParameterStatus message.  So the check costs no
 * round trip, and precedes every query.  The group's id is hashed too, because raft_recover() begins a
 * new group with an old log.
 *
 * With raft_pg.databases = '*', a log of the main group is accepted in every database.  It identifies the server,
 * and raft_login_check_database() identifies the database.
 *
 * Streams have a proof of their own, which also covers the state of the logs: see admission.c.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

/* Avoid needing GSSAPI's headers: struct Port has the same layout without ENABLE_GSS. */
#undef ENABLE_GSS

#include "access/xact.h"
#include "commands/extension.h"
#include "libpq/libpq-be.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "server/group/status.h"
#include "server/instance/database_label.h"
#include "server/net/proof.h"
#include "server/tables/applied.h"
#include "server/tables/node.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/resowner.h"

/* The name of the client's option, and of the server's ParameterStatus. */
#define PROOF_NAME		"raft.proof"

/* We send this many hexadecimal digits of each hash, which is as many as a log id has. */
#define PROOF_DIGITS	16

typedef struct KnownLog
{
	const char *group_id;
	uint64		log_id;
	bool		is_recorded;	/* true if a configuration lists this log, so that its group has
								 * been formed */
} KnownLog;

char *
raft_membership_proof(const char *purpose, uint64 log_id)
{
	Datum		number = CStringGetTextDatum(psprintf("%s " UINT64_FORMAT, purpose, log_id));
	ResourceOwner caller_owner = CurrentResourceOwner;
	ResourceOwner owner = ResourceOwnerCreate(caller_owner, "raft_pg proof");
	Datum		hash;

	/* pg_cryptohash_create() needs a resource owner, and there is none outside a transaction. */
	CurrentResourceOwner = owner;
	hash = DirectFunctionCall1(sha256_bytea, number);
	CurrentResourceOwner = caller_owner;
	ResourceOwnerDelete(owner);
	return TextDatumGetCString(DirectFunctionCall2(binary_encode, hash, CStringGetTextDatum("hex")));
}

/* Returns the hash by which "side", the client or the server, proves that it knows this log. */
static char *
hash_log(const char *side, const KnownLog *log)
{
	return pnstrdup(raft_membership_proof(psprintf("%s %s", side, log->group_id), log->log_id),
					PROOF_DIGITS);
}

/* --- the logs that this server knows --- */

/* Appends a KnownLog to the list, unless log_id is 0, which means that the id is not known yet. */
static List *
add_log(List *logs, const uint8 *group_id, uint64 log_id, bool is_recorded)
{
	KnownLog   *log = palloc(sizeof(KnownLog));

	*log = (KnownLog) {raft_group_id_text(group_id), log_id, is_recorded};
	return log_id != 0 ? lappend(logs, log) : logs;
}

/* Appends the logs of the n members of a configuration to the list. */
static List *
add_members(List *logs, const uint8 *group_id, const RaftGroupMember *members, int n)
{
	for (int i = 0; i < n; i++)
		logs = add_log(logs, group_id, members[i].log_id, true);
	return logs;
}

/* Returns the logs that a node has published in shared memory.  "group" may be NULL. */
static List *
published_logs(RaftGroup *group)
{
	RaftGroupMember *members;
	int			n;

	if (group == NULL)
		return NIL;
	n = raft_group_get_members(group, &members);
	return add_members(add_log(NIL, group->group_id, group->log_id, false), group->group_id, members, n);
}

/*
 * Returns the logs in the current database's tables: those of the configuration with which its node has
 * begun, and of the last one that it has applied.  Returns NIL if we cannot read tables now.
 */
static List *
stored_logs(void)
{
	RaftNodeRow row;
	RaftConfiguration applied;
	RaftGroupMember *members;
	List	   *logs;
	int			n;

	if (!IsTransactionState() || !OidIsValid(MyDatabaseId) ||
		!OidIsValid(get_extension_oid(RAFT_EXTENSION, true)) || !raft_node_row_read(&row))
		return NIL;
	n = raft_group_decode_members((const uint8 *) VARDATA(row.bootstrap),
								  VARSIZE(row.bootstrap) - VARHDRSZ, &members);
	logs = add_members(NIL, row.group_id, members, n);
	n = raft_configuration_read(&applied) ? raft_group_decode_members(applied.data, applied.size, &members) : 0;
	return add_members(logs, row.group_id, members, n);
}

/* Returns true if one of these logs belongs to a group that has been formed. */
static bool
any_is_recorded(const List *logs)
{
	foreach_ptr(const KnownLog, log, logs)
	{
		if (log->is_recorded)
			return true;
	}
	return false;
}

List *
raft_known_logs(RaftGroup *group)
{
	bool		is_current = group == NULL;
	RaftGroup  *main_group = IsTransactionState() ? raft_server_group() : NULL;
	List	   *logs;

	if (is_current && OidIsValid(MyDatabaseId))
		group = raft_group_find(MyDatabaseId);
	logs = published_logs(group);
	if (is_current && !any_is_recorded(logs))
		logs = list_concat(logs, stored_logs());
	return main_group != group ? list_concat(logs, published_logs(main_group)) : logs;
}

/* --- the server that connects --- */

char *
raft_proof_option(const List *logs)
{
	StringInfo	option = makeStringInfo();

	foreach_ptr(const KnownLog, log, logs)
		appendStringInfo(option, "%s%s", option->len == 0 ? " -c " PROOF_NAME "=" : ",", hash_log("client", log));
	return option->data;
}

bool
raft_server_has_proved(const PGconn *conn, const List *logs)
{
	const char *answer = PQparameterStatus(conn, PROOF_NAME);

	foreach_ptr(const KnownLog, log, logs)
	{
		if (answer != NULL && strcmp(answer, hash_log("server", log)) == 0)
			return true;
	}
	return false;
}

/* --- the server that is logged in to --- */

/* If "offer" has the client's hash for one of these logs, sends ours for that log and returns true. */
static bool
answer_offer(const char *offer, const List *logs)
{
	StringInfoData message;

	foreach_ptr(const KnownLog, log, logs)
	{
		if (strstr(offer, hash_log("client", log)) == NULL)
			continue;
		pq_beginmessage(&message, 'S');
		pq_sendstring(&message, PROOF_NAME);
		pq_sendstring(&message, hash_log("server", log));
		pq_endmessage(&message);
		return true;
	}
	return false;
}

/*
 * Checks the client's proof that it belongs to our group, and sends ours.  We read the option from the Port,
 * because a relayed session is admitted before process_startup_options().  We read the tables only if shared
 * memory has no match, as when our node is stopped.
 */
bool
raft_accept_proof(Oid database)
{
	const char *options = MyProcPort != NULL ? MyProcPort->cmdline_options : NULL;
	const char *offer = options != NULL ? strstr(options, PROOF_NAME "=") : NULL;
	List	   *logs;
	List	   *stored;

	if (offer == NULL)
		return false;

	/*
	 * A member's session may call the functions of a table's owner, which must not learn the
	 * proof.
	 */
	if (GetConfigOption(PROOF_NAME, true, false) != NULL)
		SetConfigOption(PROOF_NAME, "", PGC_USERSET, PGC_S_OVERRIDE);

	logs = list_concat(published_logs(OidIsValid(database) ? raft_group_find(database) : NULL),
					   published_logs(raft_server_group()));
	if (answer_offer(offer, logs) || answer_offer(offer, stored = stored_logs()))
		return true;
	if (any_is_recorded(logs) || stored != NIL)
		ereport(FATAL,
				(errcode(RAFT_ERRCODE_OTHER_GROUP),
				 errmsg("this server belongs to another Raft group than the node that has connected"),
				 errdetail("They know no Raft log in common."),
				 errhint("If the members of that node's group have moved, correct \"raft_pg.members\" there.")));
	return false;
}
