/*-------------------------------------------------------------------------
 *
 * role_oids.c
 *	  Makes sure that a role's OID in a column of type oid names that role on every node.
 *
 * A role normally has the same OID on all servers, but not on one that had it before joining.  We
 * translate regrole, but must not change a mere number.  So we refuse a value that is the OID of
 * such a role.  The leader asks the other members before it commits.  A member that did not answer
 * checks the entry, or the rows of a Raft snapshot (snapshot/role_oids.c), and stops.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/role_oids.h"

#include "catalog/pg_largeobject.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "replication/roles/member_roles.h"
#include "replication/roles/other_logs.h"
#include "replication/roles/records.h"
#include "server/group/shared.h"
#include "server/group/status.h"
#include "server/instance/node_label.h"
#include "server/net/ask.h"
#include "server/tables/table.h"
#include "util/catalog_rows.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#define ASKED_ROLES		1024

/* This module's part of a group's shared memory. */
struct RaftRoleOids
{
	/*
	 * The roles about which the leader has asked, in a direct-mapped array.  Without it, each new
	 * session would wait for a member that is silent.  The upper 32 bits are count_streams() at
	 * that time, so that we ask again when such a member is back.
	 */
	pg_atomic_uint64 asked[ASKED_ROLES];
};

/* A role whose OID is in rows that the current transaction writes. */
typedef struct WrittenRole
{
	Oid			role;
	Oid			table;			/* for a partition, its topmost parent */
	bool		is_stored;
	bool		is_removed;		/* a committed row that has it is deleted */
} WrittenRole;

/* A column that the current transaction has added or altered. */
typedef struct ChangedColumn
{
	Oid			table;
	AttrNumber	column;
	bool		is_added;
} ChangedColumn;

/* Lists of these, in TopTransactionContext. */
static List *written_roles = NIL;
static List *changed_columns = NIL;

/* Initializes a group's RaftRoleOids in shared memory. */
static void
shmem_init(void *memory)
{
	RaftRoleOids *oids = memory;

	for (int i = 0; i < ASKED_ROLES; i++)
		pg_atomic_init_u64(&oids->asked[i], InvalidOid);
}

/* Empties it for another database. */
static void
reset_role_oids(RaftGroup *group)
{
	shmem_init(group->role_oids);
}

const RaftGroupPart raft_role_oids_part = {
	.pointer = offsetof(RaftGroup, role_oids),.size = sizeof(RaftRoleOids),.init = shmem_init,
	.reset = reset_role_oids
};

bool
raft_oid_names_other_object(Oid oid)
{
	static const RaftSysCacheId caches[] = {RELOID, TYPEOID, PROCOID, NAMESPACEOID, DATABASEOID};

	for (int i = 0; i < (int) lengthof(caches); i++)
	{
		if (SearchSysCacheExists1(caches[i], ObjectIdGetDatum(oid)))
			return true;
	}
	return LargeObjectExists(oid);
}

/*
 * Returns true for the members' role.  Each server must have it before it joins, and refusing it
 * would break all tools that keep a history of pg_stat_activity.
 */
static bool
is_exempt(Oid role)
{
	const char *name = raft_own_member_role();

	return name != NULL && get_role_oid(name, true) == role;
}

/* --- dropped roles --- */

/* Returns the word of RaftShared.dropped_keys for a key, and its mask in *bit. */
static pg_atomic_uint32 *
dropped_word(const char *key, uint32 *bit)
{
	uint32		hash = string_hash(key, NAMEDATALEN);

	*bit = 1U << hash % 32;
	return &raft_shared->dropped_keys[hash / 32 % lengthof(raft_shared->dropped_keys)];
}

void
raft_role_key_note_drop(const char *key)
{
	uint32		bit;
	pg_atomic_uint32 *word = dropped_word(key, &bit);

	(void) pg_atomic_fetch_or_u32(word, bit);
}

bool
raft_role_key_was_dropped(const char *key)
{
	uint32		bit;
	pg_atomic_uint32 *word = dropped_word(key, &bit);

	return (pg_atomic_read_u32(word) & bit) != 0;
}

/* --- the leader --- */

/* Is called at the end of the transaction. */
static void
forget_lists(void)
{
	written_roles = changed_columns = NIL;
}

/* Appends a copy of an item to one of our lists, and returns that copy. */
static void *
remember(List **list, const void *item, Size size)
{
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

	raft_forget_at_xact_end(forget_lists);
	*list = lappend(*list, memcpy(palloc(size), item, size));
	MemoryContextSwitchTo(context);
	return llast(*list);
}

/* Returns the WrittenRole for a value of type oid in a table, or NULL if that names no role. */
static WrittenRole *
written_role(Oid oid, Oid table)
{
	if (!raft_role_oid_may_differ(oid))
		return NULL;
	foreach_ptr(WrittenRole, written, written_roles)
	{
		if (written->role == oid && written->table == table)
			return written;
	}

	/* The syscache would keep an entry for each of millions of other values. */
	if (raft_catalog_object(AuthIdRelationId, oid, NULL) == NULL ||
		raft_oid_names_other_object(oid))
		return NULL;
	return remember(&written_roles, &(WrittenRole) {.role = oid,.table = table},
					sizeof(WrittenRole));
}

void
raft_role_oids_note(const List *oids, Oid table, bool is_removed)
{
	foreach_oid(oid, oids)
	{
		WrittenRole *written = written_role(oid, table);

		if (written == NULL)
			continue;
		written->is_stored |= !is_removed;
		written->is_removed |= is_removed;
	}
}

void
raft_role_oids_note_column(Oid table, AttrNumber column, bool is_added)
{
	(void) remember(&changed_columns, &(ChangedColumn) {table, column, is_added},
					sizeof(ChangedColumn));
}

bool
raft_column_is_changed(Oid table, AttrNumber column, bool must_be_added)
{
	foreach_ptr(const ChangedColumn, changed, changed_columns)
	{
		if (changed->table == table && changed->column == column &&
			(changed->is_added || !must_be_added))
			return true;
	}
	return false;
}

/* Returns the roles whose OIDs the transaction brings into a table. */
static List *
stored_roles(void)
{
	List	   *roles = NIL;

	/* A value that only moves to another row is nothing new, and version 1.0 has allowed any. */
	foreach_ptr(const WrittenRole, written, written_roles)
	{
		if (written->is_stored && !written->is_removed && !is_exempt(written->role))
			roles = list_append_unique_oid(roles, written->role);
	}
	return roles;
}

/* Raises an ERROR if a running member has other OIDs for these roles, or other roles with them. */
static void
ask_members(RaftGroup *group, const List *roles)
{
	StringInfo	values = makeStringInfo();
	const RaftAnswer *answer;

	foreach_oid(role, roles)
		appendStringInfo(values, "%s(%u::oid, %s)", values->len > 0 ? ", " : "", role,
						 quote_literal_cstr(raft_role_key(role, NULL)));
	answer = raft_ask_others(group,
							 psprintf("WITH here AS (%s), leader (oid, key) AS (VALUES %s)"
									  " SELECT l.oid FROM leader l JOIN here h USING (oid)"
									  " WHERE l.key <> h.key UNION ALL"
									  " SELECT l.oid FROM leader l JOIN here h USING (key)"
									  " WHERE l.oid <> h.oid", RAFT_ROLE_OIDS_SQL, values->data));
	if (answer != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot store the OID of role \"%s\" in a column of type oid",
						GetUserNameFromId(atooid(raft_answer_text(answer, 0)), false)),
				 errdetail("OID %s does not name that role on node \"%s\".",
						   raft_answer_text(answer, 0), answer->name),
				 errhint("Use type regrole, or replace that node's server by an empty one, which takes the leader's OIDs.")));
}

/* Returns how many streams the group's node worker has opened. */
static uint64
count_streams(RaftGroup *group)
{
	RaftGroupLinks links;
	uint64		n = 0;

	raft_group_get_links(group, &links);
	for (int i = 0; i < links.n; i++)
		n += links.of[i].connects;
	return n;
}

List *
raft_role_oids_describe(void)
{
	RaftGroup  *group;
	uint64		stamp;
	List	   *unknown = NIL;
	List	   *records = NIL;

	if (written_roles == NIL || !raft_has_version_1_1())
		return NIL;
	group = raft_group_require_data("COMMIT");
	stamp = count_streams(group) << 32;
	foreach_oid(role, stored_roles())
	{
		if (pg_atomic_read_u64(&group->role_oids->asked[role % ASKED_ROLES]) != (stamp | role))
			unknown = lappend_oid(unknown, role);
		records = lappend(records, raft_record_make(RAFT_RECORD_ROLE_OID, raft_role_key(role, NULL),
													psprintf("%u", role)));
	}
	if (unknown != NIL)
		ask_members(group, unknown);
	foreach_oid(role, unknown)
		pg_atomic_write_u64(&group->role_oids->asked[role % ASKED_ROLES], stamp | role);
	return records == NIL ? NIL : raft_other_logs_describe(records, MyDatabaseId);
}

/* --- other nodes --- */

bool
raft_role_oid_differs(const char *key, Oid oid)
{
	Oid			role = raft_role_by_key(key, NULL);

	return OidIsValid(role) ? role != oid && !is_exempt(role) : raft_role_key(oid, NULL)[0] != '\0';
}

void
raft_role_oid_report(const char *key, Oid oid)
{
	Oid			role = raft_role_by_key(key, NULL);
	const char *name = OidIsValid(role) ? GetUserNameFromId(role, false) : key;

	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("a column of type oid has a role's OID that differs on this server"),
			 errdetail("OID %u names role \"%s\" in the Raft group, but not here.", oid, name),
			 oid == BOOTSTRAP_SUPERUSERID ?
			 errhint("Replace this server by one that was made with initdb --username=%s.", name) :
			 errhint("Drop role \"%s\" on this server if it has yet to join, or else replace the server by an empty one.",
					 GetUserNameFromId(OidIsValid(role) ? role : oid, false))));
}

void
raft_role_oids_check(const List *records)
{
	foreach_ptr(const RaftRecord, record, records)
	{
		Oid			oid = atooid(record->value);

		/*
		 * The group that governs the roles may be ahead of ours, and have replaced the role by
		 * another one with the same key.  Then no member has the old one any more.
		 */
		if (raft_role_oid_differs(record->name, oid) &&
			raft_ask_others(raft_group_require(),
							psprintf("SELECT oid FROM (%s) r WHERE oid = %u AND key = %s",
									 RAFT_ROLE_OIDS_SQL, oid,
									 quote_literal_cstr(record->name))) != NULL)
			raft_role_oid_report(record->name, oid);
	}
}
