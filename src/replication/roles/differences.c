/*-------------------------------------------------------------------------
 *
 * differences.c
 *	  Describes how a transaction has changed the memberships, privileges and settings of roles and
 *	  databases, and repeats such changes in an ACL or an array of settings.
 *
 * A difference gives the new state of each item that it names, and never a position.  So it also
 * fits a server that has further items of its own, and it changes nothing on a server that has it
 * already, as the leader has when it applies a transaction that spans groups (cross_group.c).
 *
 * The items of an ACL or of an array of settings are ordered, and share a catalog row.  We can simply
 * compare the old row with the new one, since our update prevents other transactions from changing it.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/differences.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "catalog/pg_parameter_acl.h"
#include "replication/roles/describe.h"
#include "server/tables/role_keys.h"
#include "util/catalog_rows.h"
#include "utils/array.h"
#include "utils/builtins.h"

/* --- ordered lists of items --- */

/*
 * How two items compare.  The key of an ACL item is its grantee and grantor, that of a setting its
 * name.
 */
typedef enum Match
{
	OTHER_KEY, OTHER_VALUE, EQUAL
} Match;

typedef Match (*Matcher) (const void *a, const void *b);

/* The Matcher for AclItem. */
static Match
match_privileges(const void *left, const void *right)
{
	const AclItem *a = left;
	const AclItem *b = right;

	if (a->ai_grantee != b->ai_grantee || a->ai_grantor != b->ai_grantor)
		return OTHER_KEY;
	return a->ai_privs == b->ai_privs ? EQUAL : OTHER_VALUE;
}

/*
 * The Matcher for "setting=value" strings.  Like GUCArrayAdd(), it does not fold the case of names.
 */
static Match
match_settings(const void *a, const void *b)
{
	if (strncmp(a, b, strcspn(a, "=") + 1) != 0)
		return OTHER_KEY;
	return strcmp(a, b) == 0 ? EQUAL : OTHER_VALUE;
}

/*
 * Removes the item with the key of "item" from a list, or else replaces it, or appends "item" if
 * there is none.
 */
static List *
edit_item(List *items, void *item, bool removes, Matcher match)
{
	ListCell   *cell;

	foreach(cell, items)
	{
		if (match(lfirst(cell), item) == OTHER_KEY)
			continue;
		lfirst(cell) = item;
		return removes ? list_delete_cell(items, cell) : items;
	}
	return removes ? items : lappend(items, item);
}

/*
 * Returns the items that edit_item() must remove from the list "old", followed by those that it
 * must then store, in order to arrive at "new".  Sets *n_removed to the number of the former.
 *
 * That works for any two lists, and the result is short if items were only removed, replaced and
 * appended, as by aclupdate() and GUCArrayAdd().  We remove each item before we append it, so that
 * repeating all steps keeps the order.
 */
static List *
compare_items(const List *old, const List *new, Matcher match, int *n_removed)
{
	List	   *removed = NIL;
	List	   *replaced = NIL;
	List	   *appended;
	int			n_kept = 0;

	foreach_ptr(void, item, old)
	{
		Match		result = n_kept < list_length(new) ? match(item, list_nth(new, n_kept)) : OTHER_KEY;

		if (result == OTHER_KEY)
			removed = lappend(removed, item);
		else if (result == OTHER_VALUE)
			replaced = lappend(replaced, list_nth(new, n_kept));
		n_kept += result != OTHER_KEY;
	}
	appended = list_copy_tail(new, n_kept);
	*n_removed = list_length(removed) + list_length(appended);
	return list_concat(list_concat(list_concat(removed, appended), replaced), appended);
}

/* Returns pointers to the items (AclItem) of an ACL, which may be NULL. */
static List *
items_of(const Acl *acl)
{
	List	   *items = NIL;

	for (int i = 0; acl != NULL && i < ACL_NUM(acl); i++)
		items = lappend(items, &ACL_DAT(acl)[i]);
	return items;
}

/* Calls compare_items() for the two versions of a row of pg_parameter_acl. */
static List *
compare_parameter(const RaftSharedRow *row, int *n_removed)
{
	return compare_items(items_of(raft_parameter_acl(row->old)), items_of(raft_parameter_acl(row->new)),
						 match_privileges, n_removed);
}

List *
raft_changed_parameter_items(const RaftSharedRow *row)
{
	int			n_removed;

	return compare_parameter(row, &n_removed);
}

/* --- on the leader --- */

/* What the transaction has changed in one role or database. */
typedef struct Difference
{
	ObjectAddress object;		/* hash key */
	bool		is_full;		/* the object must be sent in full */
	List	   *parts;			/* otherwise, a RaftRecord for each changed item */
} Difference;

/* Returns the hash table entry for a role or database, and creates it if necessary. */
static Difference *
difference_of(HTAB *differences, Oid catalog, Oid object)
{
	bool		found;
	Difference *difference = hash_search(differences, &(ObjectAddress) {catalog, object, 0},
										 HASH_ENTER, &found);

	if (!found)
		*difference = (Difference) {.object = difference->object};
	return difference;
}

/* Appends a part to a difference, unless it refers to a role whose key is unknown (NULL). */
static void
add_part(Difference *difference, RaftRecord *part, bool is_removed)
{
	raft_record_set(part, RAFT_OPTION_REMOVED, is_removed);
	if (part->name != NULL && part->grantor != NULL)
		difference->parts = lappend(difference->parts, part);
}

/*
 * Returns the key of a role, even if the transaction has dropped it, or NULL if there was no such
 * role.
 */
static const char *
key_of(Oid role)
{
	const char *key = raft_role_key(role, NULL);

	if (key[0] == '\0' && OidIsValid(role))
		key = raft_role_key_before(role, FirstCommandId);
	return key[0] == '\0' && OidIsValid(role) ? NULL : key;
}

/*
 * Returns true if the role with this row of pg_authid must be sent in full.
 *
 * That is so if it is new, or has another name or other attributes.  These decide whether
 * apply_role() leaves a server's own role alone, so a node may have ignored the earlier records.
 * And in PostgreSQL 15, INHERIT stands for an option of each membership.  It is also so after an
 * update that has changed nothing, so that a bare ALTER ROLE repairs the role on all nodes.
 */
static bool
needs_full_role(const RaftSharedRow *row)
{
	if (row->old == NULL || row->new == NULL ||
		memcmp(GETSTRUCT(row->old), GETSTRUCT(row->new), offsetof(FormData_pg_authid, rolconnlimit)) != 0)
		return true;
	return row->old->t_len == row->new->t_len &&
		memcmp(GETSTRUCT(row->old), GETSTRUCT(row->new), row->new->t_len - row->new->t_data->t_hoff) == 0;
}

/*
 * Adds to the difference of a member that it loses its memberships in a role, and gets those that
 * it has now.  We send the grants of all grantors together, since PostgreSQL 15 merges them into
 * one row.  Each node deletes the memberships in a dropped role itself.
 */
static void
add_membership(HTAB *differences, Oid role, Oid member)
{
	Difference *difference = difference_of(differences, AuthIdRelationId, member);
	const char *key = raft_role_key(role, NULL);

	if (key[0] == '\0')
		return;
	add_part(difference, raft_record_make(RAFT_RECORD_MEMBERSHIP, key, ""), true);
	difference->parts = list_concat(difference->parts, raft_describe_memberships(member, role, NULL));
}

/*
 * Adds the changes in a row of pg_db_role_setting to the difference of its database, or else of its
 * role.
 */
static void
add_settings(HTAB *differences, const RaftSharedRow *row)
{
	Oid			database = row->key[0];
	Oid			role = row->key[1];
	const char *name = OidIsValid(database) ? key_of(role) : RAFT_NO_ROLE;
	Difference *difference = OidIsValid(database) ? difference_of(differences, DatabaseRelationId, database) :
		difference_of(differences, AuthIdRelationId, role);
	int			n_removed;

	foreach_ptr(char, setting, compare_items(raft_row_settings(row->old), raft_row_settings(row->new),
											 match_settings, &n_removed))
		add_part(difference, raft_record_make(RAFT_RECORD_SETTING, name, setting), n_removed-- > 0);
}

/* Adds the changes in a row of pg_parameter_acl to the differences of the grantees. */
static void
add_parameter(HTAB *differences, const RaftSharedRow *row)
{
	const char *name = TextDatumGetCString(raft_catalog_value(ParameterAclRelationId,
															  row->new ? row->new : row->old,
															  Anum_pg_parameter_acl_parname));
	int			n_removed;

	foreach_ptr(const AclItem, item, compare_parameter(row, &n_removed))
	{
		const char *grantor = item->ai_grantor == BOOTSTRAP_SUPERUSERID ? RAFT_NO_ROLE :
			key_of(item->ai_grantor);

		add_part(difference_of(differences, AuthIdRelationId, item->ai_grantee),
				 raft_describe_privilege(name, grantor, item), n_removed-- > 0);
	}
}

/*
 * Adds the changes of the ACL in a row of pg_database to the database's difference.  A database
 * with a new owner is sent in full: aclnewowner() changes nearly all items, and must also change
 * one that only a follower has (let_members_connect()).
 */
static void
add_database(HTAB *differences, const RaftSharedRow *row)
{
	Difference *difference = difference_of(differences, DatabaseRelationId, row->key[0]);
	int			n_removed;

	difference->is_full = row->old == NULL || row->new == NULL ||
		RAFT_FORM(pg_database, row->old)->datdba != RAFT_FORM(pg_database, row->new)->datdba;
	if (difference->is_full)
		return;
	foreach_ptr(const AclItem, item,
				compare_items(items_of(raft_owned_acl(DatabaseRelationId, row->old)),
							  items_of(raft_owned_acl(DatabaseRelationId, row->new)),
							  match_privileges, &n_removed))
		add_part(difference, raft_describe_privilege(key_of(item->ai_grantee), key_of(item->ai_grantor), item),
				 n_removed-- > 0);
}

HTAB *
raft_differences_find(const RaftSharedRows *rows)
{
	HTAB	   *differences = raft_hash_create("raft_pg differences", 16, sizeof(ObjectAddress),
											   sizeof(Difference), CurrentMemoryContext);

	foreach_ptr(const RaftSharedRow, row, rows->of[RAFT_SHARED_ROLES])
		difference_of(differences, AuthIdRelationId, row->key[0])->is_full = needs_full_role(row);
	foreach_ptr(const RaftSharedRow, row, rows->of[RAFT_SHARED_MEMBERSHIPS])
		add_membership(differences, row->key[0], row->key[1]);
	foreach_ptr(const RaftSharedRow, row, rows->of[RAFT_SHARED_SETTINGS])
		add_settings(differences, row);
	foreach_ptr(const RaftSharedRow, row, rows->of[RAFT_SHARED_PARAMETERS])
		add_parameter(differences, row);
	foreach_ptr(const RaftSharedRow, row, rows->of[RAFT_SHARED_DATABASES])
		add_database(differences, row);
	return differences;
}

RaftRecord *
raft_difference_describe(HTAB *differences, Oid catalog, Oid object)
{
	Difference *difference = differences == NULL ? NULL : difference_of(differences, catalog, object);
	bool		is_role = catalog == AuthIdRelationId;
	RaftRecord *record;

	if (difference == NULL || difference->is_full)
		return is_role ? raft_describe_role(object, NULL) : raft_describe_database(object, NULL);
	record = is_role ? raft_describe_role_briefly(object, NULL) : raft_describe_database_briefly(object, NULL);
	raft_record_add(record, RAFT_RECORD_DIFFERENCE, "", "");
	record->parts = list_concat(record->parts, difference->parts);
	return record;
}

/* --- on other nodes --- */

Acl *
raft_acl_edit(const Acl *acl, const List *parts)
{
	List	   *items = items_of(acl);
	Acl		   *result = make_empty_acl();

	foreach_ptr(const RaftRecord, part, parts)
	{
		AclItem    *item = palloc0(sizeof(AclItem));
		bool		removes = raft_record_has(part, RAFT_OPTION_REMOVED);
		char	   *rest;
		AclMode		privileges = (AclMode) strtoul(part->value, &rest, 10);

		ACLITEM_SET_PRIVS_GOPTIONS(*item, privileges, (AclMode) strtoul(rest, NULL, 10));
		item->ai_grantee = raft_role_by_key(part->name, NULL);
		item->ai_grantor = raft_grantor_of(part);
		if (part->name[0] == '\0' || OidIsValid(item->ai_grantee))
			items = acl == NULL ? lappend(items, item) : edit_item(items, item, removes, match_privileges);
	}
	result = repalloc(result, ACL_N_SIZE(list_length(items)));
	SET_VARSIZE(result, ACL_N_SIZE(list_length(items)));
	foreach_ptr(const AclItem, item, items)
		ACL_DAT(result)[ACL_NUM(result)++] = *item;
	return result;
}

List *
raft_settings_edit(List *settings, const RaftRecord *part)
{
	return edit_item(settings, unconstify(char *, part->value), raft_record_has(part, RAFT_OPTION_REMOVED),
					 match_settings);
}
