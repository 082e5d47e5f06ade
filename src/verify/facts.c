/*-------------------------------------------------------------------------
 *
 * facts.c
 *	  The parts of raft_check() that cannot be written in SQL.
 *
 * raft_check() compares "facts" of the members: rows (kind, name, value) that raft.facts() returns
 * about each server.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <locale.h>

#include "access/relation.h"
#include "access/tableam.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "commands/dbcommands.h"
#include "common/string.h"
#include "membership/members.h"
#include "miscadmin.h"
#include "server/net/ask.h"
#include "server/net/peer.h"
#include "storage/fd.h"
#include "storage/lmgr.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"
#include "utils/tuplestore.h"
#include "verify/verify.h"

/* The queries that ask a member about its server, and another database about its group. */
#define FACTS			"SELECT kind, name, value FROM " RAFT_SCHEMA ".facts()"
#define FINDINGS		"SELECT node, problem, object, detail FROM " RAFT_SCHEMA ".findings()"

/*
 * How long we wait for facts.  We ask only members that have just answered raft.cluster(), so a delay
 * means that the server is busy or has large catalogs, and must not be reported as "unreachable".
 */
#define FACTS_TIMEOUT_MS	(5 * raft_connect_timeout_ms)

/*
 * The query for the facts about template1, which lacks our functions.  It describes each object that a
 * user has created, without OIDs.  An extension stands for its members, and an object for its internal
 * parts.  Schemas and default privileges need not have a row in pg_depend.
 */
#define TEMPLATE_FACTS \
	"SELECT 'template', concat_ws(' ', type, identity), concat(" \
	"   (SELECT extversion FROM pg_extension WHERE (tableoid, oid) = (classid, objid))," \
	"   (SELECT nspacl FROM pg_namespace WHERE (tableoid, oid) = (classid, objid))," \
	"   (SELECT defaclacl FROM pg_default_acl WHERE (tableoid, oid) = (classid, objid))," \
	"   (SELECT (md5(prosrc), proacl) FROM pg_proc WHERE (tableoid, oid) = (classid, objid))," \
	"   (SELECT (relacl, ARRAY(SELECT (attname, format_type(atttypid, atttypmod)) FROM pg_attribute" \
	"           WHERE attrelid = objid AND attnum > 0 AND NOT attisdropped ORDER BY attnum))" \
	"       FROM pg_class WHERE (tableoid, oid) = (classid, objid)))" \
	" FROM (SELECT classid, objid FROM pg_depend WHERE objid >= 16384" \
	"       UNION SELECT tableoid, oid FROM pg_namespace WHERE nspname !~ '^pg_'" \
	"       UNION SELECT tableoid, oid FROM pg_extension" \
	"       UNION SELECT tableoid, oid FROM pg_default_acl" \
	"       EXCEPT SELECT classid, objid FROM pg_depend WHERE deptype IN ('e', 'i') AND objsubid = 0) o," \
	"   pg_identify_object(classid, objid, 0) WHERE identity !~ '\\mpg_(toast|temp)'"

/*
 * Adds the rows of an answer to the result, each preceded by answer->name.  If the query has
 * failed, adds the row "failure" instead.
 */
static void
put_answer(ReturnSetInfo *result, const RaftAnswer *answer, const char **failure)
{
	AttInMetadata *in = TupleDescGetAttInMetadata(result->setDesc);
	const char **row = palloc(result->setDesc->natts * sizeof(char *));

	if (answer->error != NULL)
		tuplestore_puttuple(result->setResult, BuildTupleFromCStrings(in, (char **) failure));
	for (int i = 0; answer->error == NULL && i < answer->n_rows; i++)
	{
		for (int column = 0; column < result->setDesc->natts; column++)
			row[column] = column == 0 ? answer->name : raft_answer_value(answer, i, column - 1);
		tuplestore_puttuple(result->setResult, BuildTupleFromCStrings(in, (char **) row));
	}
}

/*
 * Returns a connection string for the given database of a member's server.  A node that is alone may
 * have no address, and with an empty string libpq's defaults would choose the server and the database.
 */
static char *
conninfo_of(const RaftGroupMember *member, const char *database)
{
	const char *conninfo = member->conninfo;

	if (conninfo[0] == '\0')
		conninfo = raft_conninfo_combine(raft_conninfo_own_location(),
										 raft_node_name[0] != '\0' ? raft_member_options : "");
	return raft_conninfo_for_database(conninfo, database);
}

/*
 * Sends a query for facts to the named members, and adds the answers to the result.  It is executed in
 * the given database of their servers, or in that of their nodes if that is NULL.  A failure becomes a
 * fact of the kind "failure".
 */
static void
ask_for_facts(ReturnSetInfo *result, const Datum *names, int n_names, const char *database,
			  const char *query, const char *failure)
{
	RaftAnswer	answers[RAFT_MAX_MEMBERS] = {{0}};
	RaftNodeRow node;
	RaftGroupMember *members;
	int			n_members;
	int			n = 0;

	if (!raft_node_row_read(&node))
		return;
	n_members = raft_members_now(&node, &members);
	for (int i = 0; i < n_members; i++)
	{
		int			k = 0;

		while (k < n_names && strcmp(TextDatumGetCString(names[k]), members[i].name) != 0)
			k++;
		if (k == n_names)
			continue;
		if (database != NULL)
			members[i].conninfo = conninfo_of(&members[i], database);
		answers[n++] = (RaftAnswer) {members[i].name, members[i].conninfo,.query = query,
		.check = RAFT_REFUSE_OTHER_GROUP};
	}
	raft_ask_members(answers, n, node.node, FACTS_TIMEOUT_MS);
	for (int i = 0; i < n; i++)
		put_answer(result, &answers[i],
				   (const char *[]) {answers[i].name, failure, database, answers[i].error});
}

void
raft_ask_facts(ReturnSetInfo *result, const Datum *names, int n_names)
{
	ask_for_facts(result, names, n_names, NULL, FACTS, "error");
}

void
raft_ask_templates(ReturnSetInfo *result, const Datum *names, int n_names)
{
	ask_for_facts(result, names, n_names, "template1", TEMPLATE_FACTS, "refused login");
}

/*
 * Prepares the query for the findings of another database of this server.  We connect as the other
 * members of its group would.  The answer has an error already if we must not or cannot ask.
 *
 * Findings show names and keys, so the caller must be able to get them in that database, too.  We
 * ask only where a node runs: without the extension, the database's owner could have created a
 * raft.findings() of its own.
 */
static RaftAnswer
prepare_question(const char *name)
{
	Oid			database = get_database_oid(name, true);
	RaftGroup  *group = OidIsValid(database) ? raft_group_find(database) : NULL;
	RaftGroupMember *members = NULL;
	int			n = group != NULL ? raft_group_get_members(group, &members) : 0;
	const RaftGroupMember *self = n > 0 ? raft_group_find_member(members, n, group->node_id) : NULL;

	if (self == NULL)
		return (RaftAnswer) {.name = name,.error = "No member of its group runs on this server."};
	if (InSecurityRestrictedOperation() || !has_privs_of_role(GetOuterUserId(), ROLE_PG_MONITOR) ||
		raft_database_aclcheck(database, GetOuterUserId(), ACL_CONNECT) != ACLCHECK_OK)
		return (RaftAnswer) {.name = name,.error = "The caller needs pg_monitor, and CONNECT there."};
	return (RaftAnswer) {.name = name,.conninfo = conninfo_of(self, name),.query = FINDINGS,.group = group};
}

/*
 * The timeout covers our own connection, and the time in which raft.findings() asks the members for
 * their states and their facts.  raft_ask_members() takes up to RAFT_MAX_MEMBERS queries at once.
 */
void
raft_ask_findings(ReturnSetInfo *result, const Datum *names, int n_names)
{
	for (int first = 0; first < n_names; first += RAFT_MAX_MEMBERS)
	{
		RaftAnswer	answers[RAFT_MAX_MEMBERS];
		int			n = Min(n_names - first, RAFT_MAX_MEMBERS);

		for (int i = 0; i < n; i++)
			answers[i] = prepare_question(TextDatumGetCString(names[first + i]));
		raft_ask_members(answers, n, "raft_check", 2 * raft_connect_timeout_ms + FACTS_TIMEOUT_MS);
		for (int i = 0; i < n; i++)
			put_answer(result, &answers[i],
					   (const char *[]) {answers[i].name, NULL, "not checked", NULL, answers[i].error});
	}
}

/* Adds a row with a locale's name, and whether this process can load it, as it must for a collation. */
static void
put_locale(ReturnSetInfo *result, const char *name)
{
	locale_t	locale = newlocale(LC_COLLATE_MASK | LC_CTYPE_MASK, name, (locale_t) 0);

	tuplestore_putvalues(result->setResult, result->setDesc,
						 (Datum[]) {CStringGetTextDatum(name), BoolGetDatum(locale != (locale_t) 0)},
						 (bool[]) {false, false});
	if (locale != (locale_t) 0)
		freelocale(locale);
}

/*
 * The C library has no function that lists its locales, so we call the program "locale", as
 * pg_import_system_collations() does.  That can be missing, and does not look into LOCPATH.  If it
 * cannot be started, raft_check() must still answer.
 */
void
raft_list_locales(ReturnSetInfo *result, const Datum *names, int n_names)
{
	FILE	   *program = OpenPipeStream("locale -a 2>/dev/null", "r");
	char		line[NAMEDATALEN * 2];

	while (program != NULL && fgets(line, sizeof(line), program) != NULL)
	{
		if (pg_strip_crlf(line) > 0 && pg_is_ascii(line))
			put_locale(result, line);
	}
	if (program != NULL)
		(void) ClosePipeStream(program);
	for (int i = 0; i < n_names; i++)
		put_locale(result, TextDatumGetCString(names[i]));
}

bool
raft_may_have_rows(Oid table)
{
	Relation	relation;
	bool		found = false;

	if (!ConditionalLockRelationOid(table, AccessShareLock))
		return true;
	relation = try_relation_open(table, NoLock);
	if (relation != NULL && relation->rd_rel->relkind == RELKIND_RELATION)
	{
		Snapshot	snapshot = RegisterSnapshot(GetLatestSnapshot());
		TupleTableSlot *slot = table_slot_create(relation, NULL);
		TableScanDesc scan = raft_beginscan(relation, snapshot);

		found = table_scan_getnextslot(scan, ForwardScanDirection, slot);
		ExecDropSingleTupleTableSlot(slot);
		table_endscan(scan);
		UnregisterSnapshot(snapshot);
	}
	if (relation != NULL)
		relation_close(relation, NoLock);
	UnlockRelationOid(table, AccessShareLock);
	return found;
}
