/*-------------------------------------------------------------------------
 *
 * facts.c
 *	  Collects and compares what raft_check() needs to know besides the state of the nodes.
 *
 * Each server describes itself by "facts", which are rows (database, kind, name, value) of raft.facts().
 * Those about the whole server come from server_facts.sql, and those about one database from
 * database_facts.c.  compare_facts.sql turns the facts of all members into findings.  The Makefile converts
 * the two queries into string literals.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <locale.h>

#include "catalog/pg_authid.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_type.h"
#include "commands/dbcommands.h"
#include "common/string.h"
#include "funcapi.h"
#include "membership/members.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "replication/ddl/local_statements.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/net/archives.h"
#include "server/net/ask_databases.h"
#include "server/net/peer.h"
#include "status/findings.h"
#include "storage/fd.h"
#include "util/secrets.h"
#include "util/setting_files.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/tuplestore.h"

static const char server_facts_query[] =
#include "src/status/server_facts.sql.inc"
		   ;

static const char compare_facts_query[] =
#include "src/status/compare_facts.sql.inc"
		   ;

/*
 * How long we wait for a member's facts, and how long that member waits for those of its databases.  We ask
 * only members that have just sent their reports, so a delay means that the server is busy or has large
 * catalogs, and must not be reported as "unreachable".
 */
#define FACTS_TIMEOUT_MS	(5 * raft_connect_timeout_ms)
#define DATABASE_TIMEOUT_MS	(4 * raft_connect_timeout_ms)

/*
 * The query for the facts about template1, which does not have our functions.  It describes each object that a
 * user has created, without OIDs.  An extension stands for its members, and an object for its internal parts.
 * Schemas and default privileges need not have a row in pg_depend.
 */
#define TEMPLATE_FACTS \
	"SELECT NULL, 'template', concat_ws(' ', type, identity), concat(" \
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

/* --- this server's facts --- */

void
raft_add_facts(RaftAnswer *facts, const char *database, const char *query)
{
	RaftAnswer	rows = {.query = query};

	raft_ask_self(&rows);
	for (int i = 0; i < rows.n_rows; i++)
	{
		const char **row = raft_answer_row(&rows, i);

		RAFT_ANSWER_ADD(facts, database, row[0], row[1], row[2]);
	}
}

/*
 * Returns true if a database has a node whose facts we can read.  Its catalogs are locked or incomplete while it
 * installs a Raft snapshot, and the state of the node is a finding anyway if it does not run.
 */
static bool
has_facts(Oid database)
{
	RaftGroup  *group = raft_group_find(database);

	return group != NULL && !group->is_witness && !raft_group_snapshot_wanted(group) &&
		raft_group_get_state(group, NULL, NULL) == RAFT_GROUP_RUNNING;
}

/* Adds a fact for each database that is being adopted, or waits for that. */
static void
add_adoptions(RaftAnswer *facts)
{
	foreach_oid(database, raft_server_databases())
	{
		RaftGroup  *group = raft_group_find(database);
		bool		is_alone;

		if (raft_database_awaits_adoption(database) ||
			raft_database_is_preparing(database, &is_alone) ||
			(group != NULL && raft_group_is_adopting(group)))
			RAFT_ANSWER_ADD(facts, NULL, "adoption", get_database_name(database), NULL);
	}
}

RaftAnswer *
raft_own_facts(bool whole_server)
{
	RaftAnswer *facts = palloc0(sizeof(RaftAnswer));
	List	   *others = NIL;
	RaftAnswer *answers;
	const char *command = raft_setting_in_file(PG_AUTOCONF_FILENAME, "archive_command");

	/* For raft_check_own_archive() on other servers: the command that the next reload brings. */
	command = command != NULL ? command : raft_setting_in_file(ConfigFileName, "archive_command");
	RAFT_ANSWER_ADD(facts, NULL, "archive key", NULL,
					psprintf(INT64_FORMAT, raft_archive_key(command)));
	raft_add_facts(facts, NULL, server_facts_query);
	add_adoptions(facts);
	raft_add_database_facts(facts, NULL);
	foreach_oid(database, whole_server ? raft_server_databases() : NIL)
	{
		if (database != MyDatabaseId && has_facts(database) && raft_may_see_database(database, ROLE_PG_MONITOR) &&
			!raft_database_is_pending(raft_database_label(database).state) && !raft_add_remembered_facts(facts, database))
			others = lappend_oid(others, database);
	}
	answers = raft_ask_databases(others, raft_add_database_facts, "", RAFT_STATUS_WORKERS,
								 raft_deadline_in(DATABASE_TIMEOUT_MS));
	for (const RaftAnswer *answer = answers; answer < answers + list_length(others); answer++)
	{
		if (answer->error != NULL)
			RAFT_ANSWER_ADD(facts, answer->name, "not checked", NULL, answer->error);
		else
			raft_answer_append(facts, answer);
	}
	return facts;
}

/* Adds a row with a locale's name, and whether this process can load it, as it must for a collation. */
static void
add_locale(RaftAnswer *locales, const char *name)
{
	locale_t	locale = newlocale(LC_COLLATE_MASK | LC_CTYPE_MASK, name, (locale_t) 0);

	if (locale != (locale_t) 0)
		freelocale(locale);
	RAFT_ANSWER_ADD(locales, pstrdup(name), locale != (locale_t) 0 ? "t" : "f");
}

/*
 * Lists this server's locales, and says whether each can be loaded.  The C library has no function that lists its
 * locales, so we call the program "locale", as pg_import_system_collations() does.  That program can be missing,
 * and does not look into LOCPATH.  If it cannot be started, raft_check() must still answer.
 */
RaftAnswer *
raft_list_locales(const List *names)
{
	RaftAnswer *locales = palloc0(sizeof(RaftAnswer));
	FILE	   *program = OpenPipeStream("locale -a 2>/dev/null", "r");
	char		line[NAMEDATALEN * 2];

	while (program != NULL && fgets(line, sizeof(line), program) != NULL)
	{
		if (pg_strip_crlf(line) > 0 && pg_is_ascii(line))
			add_locale(locales, line);
	}
	if (program != NULL)
		(void) ClosePipeStream(program);
	foreach_ptr(const char, name, names)
		add_locale(locales, name);
	return locales;
}

/* --- the facts of all members --- */

/* The relation "facts" that compare_facts.sql reads, and what we need to fill it. */
typedef struct AllFacts
{
	const RaftCluster *cluster;
	const List *databases;		/* the RaftClusterDatabases whose facts are wanted */
	AttInMetadata *input;
	EphemeralNamedRelationData relation;
	bool		has_open_template[RAFT_MAX_MEMBERS];
} AllFacts;

/* Creates the empty relation. */
static void
create_relation(AllFacts *all)
{
	static const struct
	{
		const char *name;
		Oid			type;
	}			columns[] = {
		{"database", TEXTOID}, {"kind", TEXTOID}, {"name", TEXTOID}, {"value", TEXTOID},
		{"node", TEXTOID}, {"node_id", INT4OID}, {"is_witness", BOOLOID}, {"leads", BOOLOID}
	};
	List	   *names = NIL;
	List	   *types = NIL;
	List	   *modifiers = NIL;
	List	   *collations = NIL;
	TupleDesc	descriptor;

	for (int i = 0; i < (int) lengthof(columns); i++)
	{
		names = lappend(names, makeString(pstrdup(columns[i].name)));
		types = lappend_oid(types, columns[i].type);
		modifiers = lappend_int(modifiers, -1);
		collations = lappend_oid(collations, columns[i].type == TEXTOID ? C_COLLATION_OID : InvalidOid);
	}
	descriptor = BuildDescFromLists(names, types, modifiers, collations);
	all->input = TupleDescGetAttInMetadata(descriptor);
	all->relation.md = (EphemeralNamedRelationMetadataData) {"facts", InvalidOid, descriptor, ENR_NAMED_TUPLESTORE, 0};
	all->relation.reldata = tuplestore_begin_heap(false, false, work_mem);
}

/*
 * Returns the database that a server means by this name in a fact, or NULL if its facts are not wanted.  If only
 * one database is covered, the servers need not have the same name for it.
 */
static const RaftClusterDatabase *
database_of_fact(const AllFacts *all, int server, const char *name)
{
	foreach_ptr(const RaftClusterDatabase, database, all->databases)
	{
		const char *its_name = database->nodes[server].column[REPORT_DATABASE];

		if (its_name != NULL && strcmp(its_name, name) == 0)
			return raft_may_see_database(database->oid, ROLE_PG_MONITOR) ? database : NULL;
	}
	return NULL;
}

/* Adds one fact of a server to the relation.  "fact" is a row of raft.facts(). */
static void
store_fact(AllFacts *all, int server, const char **fact)
{
	const RaftGroupMember *member = &all->cluster->servers[server].member;
	const RaftClusterDatabase *database = fact[FACT_DATABASE] == NULL ? all->cluster->current :
		database_of_fact(all, server, fact[FACT_DATABASE]);
	HeapTuple	tuple;

	if (database == NULL || fact[FACT_KIND] == NULL)
		return;
	all->has_open_template[server] |= strcmp(fact[FACT_KIND], "open template") == 0;
	tuple = BuildTupleFromCStrings(all->input, (char **) (const char *[]) {
		fact[FACT_DATABASE] == NULL ? "" : database->name, fact[FACT_KIND], fact[FACT_NAME], fact[FACT_VALUE],
			member->name, psprintf("%u", member->id), (member->flags & RAFT_MEMBER_WITNESS) != 0 ? "t" : "f",
			database->leader == server ? "t" : "f"
	});
	tuplestore_puttuple(all->relation.reldata, tuple);
	all->relation.md.enrtuples++;
	if (all->cluster->current->nodes[server].column[REPORT_CAUSES] == NULL &&
		raft_is_adoption_of_1_0(fact[FACT_KIND], fact[FACT_VALUE]))
		store_fact(all, server, (const char *[]) {NULL, "adoption", fact[FACT_NAME], NULL});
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
 * Sends a query for facts to each server for which is_asked[] is true, and stores the answers.  The query is
 * executed in the given database, or in the server's copy of the current one if that is NULL.  If it fails, we
 * store a fact of the kind "failure".
 */
static void
ask_for_facts(AllFacts *all, const bool *is_asked, const char *database, const char *query, const char *failure)
{
	const RaftCluster *cluster = all->cluster;
	RaftAnswer	answers[RAFT_MAX_MEMBERS];

	for (int i = 0; i < cluster->n_servers; i++)
	{
		const RaftGroupMember *member = &cluster->servers[i].member;
		const char *name = database != NULL ? database : cluster->current->nodes[i].column[REPORT_DATABASE];

		/* raft_ask_members() skips an answer that has an error already. */
		answers[i] = (RaftAnswer) {member->name,.query = query,.check = RAFT_REFUSE_OTHER_GROUP,.error = "not asked"};
		if (is_asked[i])
		{
			answers[i].conninfo = conninfo_of(member, name);
			answers[i].error = NULL;
		}
	}
	raft_cluster_ask(answers, cluster->n_servers, cluster->servers[cluster->self].member.name, FACTS_TIMEOUT_MS);
	for (int i = 0; i < cluster->n_servers; i++)
	{
		if (is_asked[i] && answers[i].error != NULL)
			store_fact(all, i, (const char *[]) {NULL, failure, database, answers[i].error});
		for (int row = 0; row < answers[i].n_rows && answers[i].n_columns >= FACT_COLUMNS; row++)
			store_fact(all, i, raft_answer_row(&answers[i], row));
	}
}

/*
 * Returns true if a server's copy of the current database can be asked for facts.  A copy that is still being
 * filled would be missing roles and settings of the group, which we must not report.  The same goes for a server
 * that waits to join.  Without a leader, we might even advise the others to take over its settings.
 */
static bool
can_be_asked(const RaftCluster *cluster, int server)
{
	const RaftClusterNode *node = &cluster->current->nodes[server];

	return node->column[REPORT_STATE] != NULL && node->state != STATE_COPYING &&
		cluster->main->nodes[server].state != STATE_WAITING;
}

List *
raft_check_facts(const RaftCluster *cluster, const List *databases)
{
	AllFacts	all = {.cluster = cluster,.databases = databases};
	bool		whole_server = list_length(databases) > 1;
	bool		is_asked[RAFT_MAX_MEMBERS];
	RaftAnswer	rows = {.query = compare_facts_query};
	List	   *findings = NIL;

	create_relation(&all);
	if (!raft_shows_secrets())
		store_fact(&all, cluster->self, (const char *[]) {NULL, "hidden", NULL, RAFT_HIDDEN_ERROR});
	foreach_ptr(const RaftClusterDatabase, database, cluster->databases)
	{
		for (int i = 0; i < cluster->n_servers; i++)
		{
			if (database->nodes[i].state == STATE_COPYING)
				store_fact(&all, i, (const char *[]) {NULL, "copying", database->name, NULL});
		}
	}

	/*
	 * A call worker asks its own server too, because the settings that a worker forces hide the
	 * server's.
	 */
	for (int i = 0; i < cluster->n_servers; i++)
		is_asked[i] = (i != cluster->self || raft_is_worker()) && can_be_asked(cluster, i);
	ask_for_facts(&all, is_asked, NULL,
				  psprintf("SELECT * FROM " RAFT_SCHEMA ".facts(%s)", whole_server ? "true" : "false"),
				  "not checked");
	if (!is_asked[cluster->self] && can_be_asked(cluster, cluster->self))
	{
		RaftAnswer *own = raft_own_facts(whole_server);

		for (int row = 0; row < own->n_rows; row++)
			store_fact(&all, cluster->self, raft_answer_row(own, row));
	}

	/*
	 * Ask for the facts about template1.  That takes a login like the one to a new database, which
	 * we want to test, so we connect even to this server.
	 */
	memcpy(is_asked, all.has_open_template, sizeof(is_asked));
	if (raft_is_main_database())
		ask_for_facts(&all, is_asked, "template1", TEMPLATE_FACTS, "refused login");

	raft_ask_self_about(&rows, &all.relation);
	tuplestore_end(all.relation.reldata);
	for (int i = 0; i < rows.n_rows; i++)
	{
		const char **row = raft_answer_row(&rows, i);

		findings = raft_add_finding(findings, row[2], row[0], row[1], row[3], row[4]);
	}
	return findings;
}
