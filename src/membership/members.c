/*-------------------------------------------------------------------------
 *
 * members.c
 *	  The members of a group, above all the argument "members" of raft_start(): a JSON object
 *	  {"name": "connection string", ..}.
 *
 * Every initial member is given the same object, and must derive the same node ids, first configuration and group
 * id from it without asking the others.  The node ids depend only on the names, which are sorted by bytes rather
 * than by a collation.  The group id depends on the names and the initial locations of the members.  So groups
 * that happen to use the same names do not accept each other's messages, while the user or sslmode may differ
 * between nodes.  The group id is derived only once and then stored, so members can be given other addresses
 * later.
 *
 * The type is json, not jsonb, because jsonb would silently drop a duplicate name.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "commands/dbcommands.h"
#include "executor/spi.h"
#include "membership/members.h"
#include "miscadmin.h"
#include "server/net/peer.h"
#include "server/tables/applied.h"
#include "utils/builtins.h"
#include "utils/json.h"
#include "utils/lsyscache.h"

void
raft_check_node_name(const char *name)
{
	Size		length = strlen(name);

	if (length == 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("name of a node must not be empty")));
	if (length > RAFT_MAX_NODE_NAME)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("name of node \"%s\" is too long", name),
				 errdetail("It has %zu bytes; at most %d are allowed.",
						   length, RAFT_MAX_NODE_NAME)));
	for (const char *c = name; *c != '\0'; c++)
	{
		if ((unsigned char) *c < ' ' || *c == '\177')
			ereport(ERROR,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("name of a node must not contain control characters")));
	}
}

/*
 * Leaves a row with the key, the value's JSON type and the value in SPI_tuptable for each field of
 * a json object, including duplicate keys.  Raises an ERROR if the value is not an object.  The
 * caller must be connected to SPI.
 */
static void
read_object(Datum json)
{
	Oid			types[] = {JSONOID};
	char	   *type;

	type = TextDatumGetCString(DirectFunctionCall1(json_typeof, json));
	if (strcmp(type, "object") != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("members must be a JSON object"),
				 errdetail("The value is of type %s.", type),
				 errhint("Give the name and the connection string of each node: {\"a\": \"hostaddr=... dbname=...\", ...}.")));

	if (SPI_execute_with_args("SELECT key, pg_catalog.json_typeof(value),"
							  " value OPERATOR(pg_catalog.#>>) '{}'"
							  " FROM pg_catalog.json_each($1)",
							  1, types, &json, NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read the members");
}

/* qsort() comparator that orders RaftGivenMember by name, byte by byte. */
static int
compare_names(const void *a, const void *b)
{
	return strcmp(((const RaftGivenMember *) a)->name, ((const RaftGivenMember *) b)->name);
}

/*
 * Raises an ERROR unless one field of the members object has a valid node name and connection
 * string.  "type" is the JSON type of the value, and conninfo is NULL for a JSON null.
 */
static void
check_member(const char *name, const char *type, const char *conninfo)
{
	raft_check_node_name(name);
	if (strcmp(type, "string") != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("connection string of node \"%s\" must be a JSON string, not %s", name,
						type)));
	if (conninfo[0] == '\0')
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("connection string of node \"%s\" must not be empty", name)));
	raft_check_conninfo(name, conninfo);
}

/*
 * Raises an ERROR if two members have the same name or location.  The caller has sorted them by
 * name.
 */
static void
check_unique(const RaftGivenMembers *members)
{
	for (int i = 1; i < members->n; i++)
	{
		const RaftGivenMember *member = &members->item[i];

		if (strcmp(member->name, members->item[i - 1].name) == 0)
			ereport(ERROR,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("node \"%s\" is named twice in the members", member->name)));
		for (int j = 0; j < i; j++)
		{
			if (strcmp(member->place, members->item[j].place) == 0)
				ereport(ERROR,
						(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
						 errmsg("connection strings of nodes \"%s\" and \"%s\" lead to the same database",
								members->item[j].name, member->name)));
		}
	}
}

/* Parses and checks the members object, and stores the members sorted by name. */
void
raft_members_parse(Datum json, RaftGivenMembers *members)
{
	MemoryContext context = CurrentMemoryContext;
	TupleDesc	descriptor;

	SPI_connect();
	read_object(json);
	descriptor = SPI_tuptable->tupdesc;

	if (SPI_processed == 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("members must name at least one node")));
	if (SPI_processed > RAFT_MAX_MEMBERS)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("too many members: %llu", (unsigned long long) SPI_processed),
				 errdetail("A group has at most %d.", RAFT_MAX_MEMBERS)));

	if (SPI_processed > (uint64) raft_max_members)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("too many members for this server: %llu",
						(unsigned long long) SPI_processed),
				 errhint("Increase \"raft_pg.max_members\" (currently %d) and restart the server.",
						 raft_max_members)));

	members->n = (int) SPI_processed;
	for (int i = 0; i < members->n; i++)
	{
		HeapTuple	tuple = SPI_tuptable->vals[i];
		char	   *name = SPI_getvalue(tuple, descriptor, 1);
		char	   *type = SPI_getvalue(tuple, descriptor, 2);
		char	   *conninfo = SPI_getvalue(tuple, descriptor, 3);

		check_member(name, type, conninfo);
		members->item[i].name = MemoryContextStrdup(context, name);
		members->item[i].conninfo =
			MemoryContextStrdup(context, raft_conninfo_normalize(conninfo, false));
		members->item[i].place =
			MemoryContextStrdup(context, raft_conninfo_normalize(conninfo, true));
	}
	SPI_finish();

	qsort(members->item, members->n, sizeof(RaftGivenMember), compare_names);
	check_unique(members);
}

RaftNodeId
raft_members_find(const RaftGivenMembers *members, const char *name)
{
	for (int i = 0; i < members->n; i++)
	{
		if (strcmp(members->item[i].name, name) == 0)
			return (RaftNodeId) (i + 1);
	}
	return 0;
}

/*
 * Appends a string to the text from which the group id is hashed.  The string is prefixed with its
 * length, so that different lists of strings never give the same text.
 */
static void
append_part(StringInfo text, const char *part)
{
	appendStringInfo(text, "%zu:%s\n", strlen(part), part);
}

/*
 * Computes a new group's id: the first bytes of a SHA-256 hash of the cluster name and the
 * members' names and locations.
 */
void
raft_members_group_id(const RaftGivenMembers *members, const char *cluster_name,
					  uint8 group_id[RAFT_GROUP_ID_BYTES])
{
	StringInfoData text;
	Datum		digest;

	initStringInfo(&text);
	append_part(&text, "raft_pg 1");
	append_part(&text, cluster_name);
	for (int i = 0; i < members->n; i++)
	{
		append_part(&text, members->item[i].name);
		append_part(&text, members->item[i].place);
	}
	digest = DirectFunctionCall1(sha256_bytea,
								 PointerGetDatum(cstring_to_text_with_len(text.data, text.len)));
	memcpy(group_id, VARDATA_ANY(DatumGetByteaPP(digest)), RAFT_GROUP_ID_BYTES);
}

bytea *
raft_members_bootstrap(const RaftGivenMembers *members)
{
	RaftMemberInfo info[RAFT_MAX_MEMBERS] = {{0}};
	bytea	   *bootstrap = palloc(VARHDRSZ + RAFT_MAX_CONFIG_BYTES);
	size_t		size;

	for (int i = 0; i < members->n; i++)
	{
		const RaftGivenMember *member = &members->item[i];

		info[i].id = (RaftNodeId) (i + 1);
		info[i].flags = RAFT_MEMBER_VOTER;
		info[i].log_id = 0;		/* unknown yet; the first leader records each member's log id
								 * (worker/formation.c) */
		info[i].name = member->name;
		info[i].name_size = (uint8) strlen(member->name);
		info[i].conninfo = member->conninfo;
		info[i].conninfo_size = (uint16) strlen(member->conninfo);
	}
	size = raft_config_encode((uint8 *) VARDATA(bootstrap), RAFT_MAX_CONFIG_BYTES,
							  info, (uint32) members->n, 0);
	if (size == 0)
		elog(ERROR, "could not encode the members");
	SET_VARSIZE(bootstrap, VARHDRSZ + size);
	return bootstrap;
}

Datum
raft_members_jsonb(const RaftGivenMembers *members)
{
	StringInfoData text;

	initStringInfo(&text);
	appendStringInfoChar(&text, '{');
	for (int i = 0; i < members->n; i++)
	{
		if (i > 0)
			appendStringInfoString(&text, ", ");
		escape_json(&text, members->item[i].name);
		appendStringInfoString(&text, ": ");
		escape_json(&text, members->item[i].conninfo);
	}
	appendStringInfoChar(&text, '}');
	return DirectFunctionCall1(jsonb_in, CStringGetDatum(text.data));
}

/* --- kinds, and the members that the group has now --- */

const char *
raft_member_kind_name(uint8 flags)
{
	if ((flags & RAFT_MEMBER_WITNESS) != 0)
		return "witness";
	return (flags & RAFT_MEMBER_VOTES) != 0 ? "voter" : "learner";
}

uint8
raft_member_goal(uint8 flags)
{
	bool		votes = (flags & (RAFT_MEMBER_VOTER | RAFT_MEMBER_JOINING)) != 0;

	return (flags & RAFT_MEMBER_WITNESS) | (votes ? RAFT_MEMBER_VOTER : RAFT_MEMBER_LEARNER);
}

uint8
raft_member_kind(const char *name)
{
	if (strcmp(name, "voter") == 0)
		return RAFT_MEMBER_VOTER;
	if (strcmp(name, "learner") == 0)
		return RAFT_MEMBER_LEARNER;
	if (strcmp(name, "witness") == 0)
		return RAFT_MEMBER_VOTER | RAFT_MEMBER_WITNESS;
	ereport(ERROR,
			(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
			 errmsg("invalid node kind \"%s\"", name),
			 errhint("Valid kinds are \"voter\", \"learner\" and \"witness\".")));
}

int
raft_members_now(const RaftNodeRow *row, RaftGroupMember **members)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);
	int			n = group == NULL ? 0 : raft_group_get_members(group, members);

	return n > 0 ? n : raft_group_decode_members((const uint8 *) VARDATA(row->bootstrap),
												 VARSIZE(row->bootstrap) - VARHDRSZ, members);
}

/* Node ids only grow, and raft_recover() leaves the highest one as it is. */
int
raft_last_known_members(const RaftNodeRow *row, RaftGroupMember **members)
{
	static const uint8 no_group[RAFT_GROUP_ID_BYTES];
	RaftGroup  *group = raft_group_find(MyDatabaseId);
	bool		is_recovered = memcmp(row->former_group, no_group, sizeof(no_group)) != 0;
	RaftConfiguration applied;
	RaftConfig	first;
	RaftConfig	last;

	if ((group == NULL || raft_group_get_members(group, members) == 0) && raft_configuration_read(&applied) &&
		raft_config_decode(applied.data, applied.size, &last, NULL) == RAFT_DECODE_OK &&
		raft_config_decode((const uint8 *) VARDATA(row->bootstrap), VARSIZE(row->bootstrap) - VARHDRSZ, &first,
						   NULL) == RAFT_DECODE_OK &&
		last.highest_id >= first.highest_id + is_recovered)
		return raft_group_decode_members(applied.data, applied.size, members);
	return raft_members_now(row, members);
}

const RaftGroupMember *
raft_member_by_id(RaftGroup *group, RaftNodeId id)
{
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);

	return raft_group_find_member(members, n, id);
}

RaftLeadership
raft_my_leadership(void)
{
	RaftGroup  *group = raft_my_group();
	RaftLeadership leadership = {0};

	if (group != NULL)
		raft_group_get_leadership(group, &leadership);
	return leadership;
}

/* Returns the members' names, quoted and separated by commas, for an error message. */
static char *
member_names(const RaftGivenMembers *members)
{
	StringInfoData names;

	initStringInfo(&names);
	for (int i = 0; i < members->n; i++)
		appendStringInfo(&names, "%s\"%s\"", i == 0 ? "" : ", ", members->item[i].name);
	return names.data;
}

void
raft_describe_member(const char *name, Datum json, const char *cluster_name,
					 RaftNodeRow *row, RaftGivenMembers *members)
{
	if (name == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("node must be given together with members"),
				 errhint("Name the member that this database is.")));
	raft_check_node_name(name);
	raft_members_parse(json, members);

	row->node = pstrdup(name);
	row->node_id = raft_members_find(members, name);
	if (row->node_id == 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("node \"%s\" is not in the members", name),
				 errdetail("The members are %s.", member_names(members))));
	raft_members_group_id(members, cluster_name, row->group_id);
}

RaftGroupMember *
raft_main_member(RaftGroup *main_group, const char *name, Oid database)
{
	RaftGroupMember *member = raft_member_by_name(main_group, name);

	if (member == NULL)
		return NULL;
	member->flags = raft_member_goal(member->flags);
	member->conninfo = raft_conninfo_for_database(member->conninfo, get_database_name(database));
	return member;
}
