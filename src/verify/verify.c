/*-------------------------------------------------------------------------
 *
 * verify.c
 *	  raft_verify(): checks whether what is replicated is the same on all members.
 *
 * Checksums can be compared only if all nodes compute them for the same index.  So sessions on all
 * members wait for one entry, after which each applier pauses until its session has taken an MVCC
 * snapshot (replication/apply/pause.h).  That takes a moment; the database is read afterwards,
 * while the applier continues (contents.c).
 *
 *	  raft_verify(), on any node					a session on another member
 *		connect ----------------------------------> raft.expect_checksums(): requests the pause
 *		send the next query ----------------------> raft.checksums(): waits
 *		propose an entry of kind "verify"
 *		raft.own_checksums()						at the entry: MVCC snapshot, checksums
 *		collect the answers <-----------------------
 *
 * The entry changes no data.  A member that was not asked, or that reaches the entry after its
 * session has given up, does not pause.  If the catalogs differ, raft_verify() runs a second round
 * to find the objects that differ (catalog_checksums.c).  Indexes are checked in a round of their
 * own (index_checks.c), in which the entry only makes sure that each member has caught up.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/pg_authid.h"
#include "command/propose/commands.h"
#include "commands/dbcommands.h"
#include "membership/members.h"
#include "membership/remote.h"
#include "provisioning/provisioning.h"
#include "replication/apply/pause.h"
#include "replication/snapshot/deferred_unlink.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/log/log.h"
#include "server/net/ask_databases.h"
#include "server/net/proof.h"
#include "server/proposal/propose.h"
#include "server/tables/table.h"
#include "storage/latch.h"
#include "util/catalog_rows.h"
#include "util/secrets.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/tuplestore.h"
#include "verify/verify.h"

/* --- one node: the session that waits --- */

/*
 * Prepares this node for another member's raft_verify(): checks that the connection has reached
 * the intended node, and asks the applier to pause at the log entry of kind "verify" that contains
 * this number.
 */
void
raft_expect_checksums(const uint8 *group_id, const char *node, uint64 number)
{
	RaftGroup  *group = raft_group_require();

	raft_group_check_id(group, group_id);
	if (strcmp(node, group->node_name) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the connection string leads to node \"%s\"", group->node_name)));

	/*
	 * Have this backend notice if the asking member closes the connection, so that it does not go
	 * on waiting or computing in vain.
	 */
	if (WaitEventSetCanReportClosed())
		SetConfigOption("client_connection_check_interval", "1s", PGC_USERSET, PGC_S_SESSION);

	/*
	 * Defer the unlinking of the files of dropped tables until we have read them.  This request
	 * may wait for commits in progress, so it must come before the request for the applier's
	 * pause, during which those commits would wait for us.
	 */
	raft_deferred_unlink_request();
	raft_pause_request(group, number);
}

/* --- all nodes --- */

/* The other members that take part in raft_verify(), with our connections to them. */
typedef struct Others
{
	int			n;				/* number of members */
	RaftNodeId	id[RAFT_MAX_MEMBERS];	/* each member's node id */
	RaftAnswer	answers[RAFT_MAX_MEMBERS];	/* each member's connection, query and answer */
} Others;

/*
 * Connects to all other members except witnesses, calls raft.expect_checksums() there, and keeps
 * the connections open in *others.  A member for which that fails has the error in its answer.
 */
static void
expect_checksums(RaftGroup *group, uint64 number, Others *others)
{
	RaftGroupMember *members;
	int			n_members = raft_group_get_members(group, &members);

	for (int i = 0; i < n_members; i++)
	{
		RaftAnswer *answer = &others->answers[others->n];

		if (members[i].id == group->node_id || (members[i].flags & RAFT_MEMBER_WITNESS) != 0)
			continue;
		others->id[others->n++] = members[i].id;
		answer->name = members[i].name;
		answer->conninfo = members[i].conninfo;
		answer->keep = true;
		answer->query =
			psprintf("SELECT " RAFT_SCHEMA ".expect_checksums(%s, %s, %lld)",
					 quote_literal_cstr(raft_group_id_text(group->group_id)),
					 quote_literal_cstr(members[i].name), (long long) number);
	}
	raft_ask_members(others->answers, others->n, group->node_name, raft_connect_timeout_ms);
}

/*
 * Proposes the log entry at which all appliers pause for raft_verify(), with "number" as its
 * payload, and returns its term.  We wait only until the entry has an index in the log.  Waiting
 * until it is applied is pointless, because the applier pauses there for this session.
 */
static RaftTerm
propose_pause(RaftGroup *group, uint64 number)
{
	char	   *data = psprintf(UINT64_FORMAT, number);
	RaftProposalResult result;

	raft_propose(group, RAFT_ENTRY_VERIFY, data, strlen(data),
				 RAFT_WAIT_PLACED | RAFT_WAIT_FORWARDED, raft_wait_timeout_ms, &result);
	raft_proposal_check(group, &result);
	return result.term;
}

/*
 * Returns a member's rank, for the column "place" of raft.ask_checksums(): 0 for the leader, and
 * otherwise its node id.  If the members disagree and there is a tie, raft_verify() takes the data
 * of the member with the lowest rank to be correct.
 */
static int
rank_of(RaftNodeId node, RaftNodeId leader)
{
	return node == leader ? 0 : (int) node;
}

/*
 * Takes out of a row of raft.own_checksums() what says something about the values in a table.  We
 * hash a table's checksum with its name and with a key that is new in each call.  So it can be
 * compared between the nodes, but not with that of a table that holds a guess.
 */
static void
hide_values(char **row, uint64 key)
{
	if (row[SUM_PROBLEM] != NULL && row[SUM_ROWS] != NULL)
		row[SUM_PROBLEM] = RAFT_HIDDEN_ERROR;
	if (row[SUM_TABLE] != NULL)
	{
		char	   *salted = psprintf("%s %s", row[SUM_TABLE], row[SUM_CHECKSUM]);
		char	   *digits = pnstrdup(raft_membership_proof(salted, key), 15);

		row[SUM_CHECKSUM] = psprintf(UINT64_FORMAT, (uint64) strtou64(digits, NULL, 16));
	}
}

/*
 * Adds a member's checksums to the result, each row preceded by the member's rank and name.
 * If the member has failed, adds one row with the error instead.  "key" is for hide_values().
 */
static void
put_answer(ReturnSetInfo *result, int rank, const RaftAnswer *answer, uint64 key)
{
	AttInMetadata *in = TupleDescGetAttInMetadata(result->setDesc);
	char	   *row[3 + SUM_COLUMNS] = {
	psprintf("%d", rank), (char *) answer->name, answer->error};

	if (answer->error != NULL)
		tuplestore_puttuple(result->setResult, BuildTupleFromCStrings(in, row));
	for (int i = 0; answer->error == NULL && i < answer->n_rows; i++)
	{
		for (int column = 0; column < SUM_COLUMNS; column++)
			row[column + 3] = (char *) raft_answer_value(answer, i, column);
		if (!raft_shows_secrets())
			hide_values(&row[3], key);
		tuplestore_puttuple(result->setResult, BuildTupleFromCStrings(in, row));
	}
}

/*
 * Sends the query for checksums to the other members without waiting, proposes the log entry at
 * which all appliers pause (identified by "number"), computes this node's checksums, and then adds
 * all members' answers to the result.  Checks of indexes may take any time.
 */
static void
collect_checksums(ReturnSetInfo *result, RaftGroup *group, RaftNodeId leader, uint64 number, Others *others,
				  long timeout_ms, int64 buckets)
{
	char	   *arguments = psprintf("%ld, %lld", timeout_ms, (long long) buckets);
	RaftTime	deadline = buckets == RAFT_CHECK_INDEXES ? 0 : raft_deadline_in(timeout_ms);
	RaftAnswer	own = {.name = group->node_name};
	uint64		key = raft_log_random();

	for (int i = 0; i < others->n; i++)
	{
		RaftAnswer *answer = &others->answers[i];

		answer->keep = false;
		answer->query = psprintf("SELECT * FROM " RAFT_SCHEMA ".checksums(%s)", arguments);
		if (answer->error == NULL)
			raft_ask_ahead(answer);
	}
	raft_deferred_unlink_request();
	raft_pause_request(group, number);
	own.query = psprintf("SELECT * FROM " RAFT_SCHEMA ".own_checksums(%llu, %s)",
						 (unsigned long long) propose_pause(group, number), arguments);
	raft_ask_self(&own);
	put_answer(result, rank_of(group->node_id, leader), &own, key);

	raft_ask_members(others->answers, others->n, group->node_name,
					 deadline == 0 ? INT_MAX : (int) Max(raft_remaining_ms(deadline), 1));
	for (int i = 0; i < others->n; i++)
		put_answer(result, rank_of(others->id[i], leader), &others->answers[i], key);
}

/* Closes the connections to other members that are still open. */
static void
hang_up(Others *others)
{
	for (int i = 0; i < others->n; i++)
	{
		if (others->answers[i].connection != NULL)
			raft_hang_up(others->answers[i].connection);
	}
}

/*
 * Has all members that store data compute their checksums at one log index, and adds their answers
 * to the result.  We connect to the other members first, so that their appliers will pause at the
 * entry that we then propose.
 */
void
raft_ask_checksums(ReturnSetInfo *result, long timeout_ms, int64 buckets)
{
	Others	   *others = palloc0(sizeof(Others));
	RaftGroup  *group = raft_require_proposer("raft_verify()");

	/* Once a leader is known, the node worker has also published the members. */
	RaftNodeId	leader = raft_require_known_leader(group, raft_deadline_in(raft_wait_timeout_ms));

	/*
	 * This random number identifies the log entry at which the appliers are to pause.  It must fit
	 * into a bigint, and must not be 0.
	 */
	uint64		number = raft_log_random() >> 1 | 1;

	PG_TRY();
	{
		expect_checksums(group, number, others);
		collect_checksums(result, group, leader, number, others, timeout_ms, buckets);
	}
	PG_FINALLY();
	{
		raft_pause_end();
		raft_deferred_unlink_release();
		hang_up(others);
	}
	PG_END_TRY();
}

/* --- all databases --- */

/* A RaftDatabaseTask that compares the current database.  "arguments" are those of raft.verify_database(). */
static void
verify_database(RaftAnswer *rows, void *arguments)
{
	rows->query = psprintf("SELECT current_database(), * FROM " RAFT_SCHEMA ".verify_database(%s)",
						   (char *) arguments);
	raft_ask_self(rows);
}

/* Adds an error for each database of the group that is not among "compared", a list of OIDs. */
static void
add_missing_databases(RaftAnswer *rows, const List *compared)
{
	Relation	table = raft_table_open(&raft_databases_table, AccessShareLock);

	foreach_tuple(tuple, raft_catalog_all(RelationGetRelid(table), GetActiveSnapshot()))
	{
		Datum		values[RAFT_TABLE_MAX_COLUMNS];
		bool		nulls[RAFT_TABLE_MAX_COLUMNS];

		heap_deform_tuple(tuple, RelationGetDescr(table), values, nulls);
		if (raft_database_state(TextDatumGetCString(values[RAFT_DATABASES_STATE])) == RAFT_DATABASE_READY &&
			!list_member_oid(compared, raft_database_with_id(DatumGetInt64(values[RAFT_DATABASES_ID]))))
			RAFT_ANSWER_ADD(rows, TextDatumGetCString(values[RAFT_DATABASES_NAME]), NULL, NULL, NULL, NULL, NULL,
							NULL, NULL, "this server does not have the database yet; compare it on another one");
	}
	table_close(table, AccessShareLock);
}

/*
 * Compares the members' databases for raft_verify().  We compare one database at a time, since each
 * comparison reads all its tables on all servers.
 */
RaftAnswer *
raft_verify(long timeout_ms, bool checks_indexes)
{
	char	   *arguments = psprintf("'%ld ms', %s", timeout_ms, checks_indexes ? "true" : "false");
	RaftAnswer *rows = palloc0(sizeof(RaftAnswer));
	RaftAnswer	own = {0};
	List	   *compared = NIL;

	verify_database(&own, arguments);
	raft_answer_append(rows, &own);
	foreach_oid(database, raft_other_node_databases())
	{
		RaftAnswer *other = &(RaftAnswer) {.name = get_database_name(database)};

		if (!raft_database_is_replicated(database))
			continue;
		compared = lappend_oid(compared, database);
		if (raft_may_see_database(database, ROLE_PG_STAT_SCAN_TABLES))
			other = raft_ask_databases(list_make1_oid(database), verify_database, arguments, 1, 0);
		else
			other->error = "the caller needs pg_stat_scan_tables, and CONNECT on this database";
		if (other->error != NULL)
			RAFT_ANSWER_ADD(rows, other->name, NULL, NULL, NULL, NULL, NULL, NULL, NULL, other->error);
		else
			raft_answer_append(rows, other);
	}
	add_missing_databases(rows, compared);
	return rows;
}
