/*-------------------------------------------------------------------------
 *
 * oid_aliases.c
 *	  Encodes and decodes values that hold the OID of a role or a database: the OID alias types
 *	  regrole and regdatabase, and aclitem.
 *
 * Roles and databases belong to a server, so each node can have its own OIDs for them, and such a value
 * is sent by name; for a role, that is its key (role_keys.c).  But the value can also be the OID of
 * a role that was dropped, that exists only on the sender's server, or that never existed.  Unless
 * the receiver has a role with that key, the value must name no role there.  So it keeps the
 * sender's OID, unless a role on the receiver happens to have that OID.
 *
 * When a role is dropped, the values that named it keep each node's own OID.  That is why all OIDs
 * of objects that do not exist compare as equal.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/codec.h"

#include "access/htup_details.h"
#include "access/transam.h"
#include "catalog/catalog.h"
#include "catalog/pg_database.h"
#include "catalog/pg_partitioned_table.h"
#include "catalog/pg_type.h"
#include "commands/dbcommands.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "server/tables/group_roles.h"
#include "server/tables/role_keys.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/*
 * A received regrole or regdatabase that names no object here normally keeps the sender's OID.  If
 * an unrelated object on this server has that OID, we set this bit, which moves the OID far from
 * those that a server usually assigns.
 */
#define HIGH_OID_BIT		0x80000000

/*
 * The first number of an encoded regrole or regdatabase, which says how the receiver finds its own
 * OID for the object.  An OID always follows; in a value for another node, it is the sender's.
 */
typedef enum Form
{
	/*
	 * Use the OID as it is.  It is InvalidOid or that of a built-in role, and so the same on every
	 * server; or else the encoding is only compared on this node.
	 */
	FORM_NUMBER,

	FORM_NAMED,					/* look up the name that follows the OID */

	/* Use MyDatabaseId: the replicated database may have another name on each node. */
	FORM_THIS_DATABASE,

	FORM_NOTHING				/* use an OID that names no object, as on the sender */
} Form;

/* --- regrole and regdatabase --- */

/* Returns the name of the role or the database with this OID, or NULL if there is none. */
static const char *
name_of(Oid type, Oid oid)
{
	return type == REGROLEOID ? GetUserNameFromId(oid, true) : get_database_name(oid);
}

/*
 * Returns true if all nodes are expected to have a role (if "type" is REGROLEOID) or a database of
 * this name.  That is never so for a database.  It is so for a predefined role, for a role that is
 * listed in raft.roles, and for any role while that table is empty.
 */
static bool
belongs_to_group(Oid type, const char *name)
{
	return type == REGROLEOID &&
		(IsReservedName(name) || raft_role_is_listed(name, GetActiveSnapshot()) ||
		 !raft_listed_roles_exist(GetActiveSnapshot()));
}

void
raft_put_oid_alias(const RaftWriter *writer, Oid type, Oid oid)
{
	const char *name = NULL;
	Form		form;

	if (type != REGROLEOID && oid == MyDatabaseId)
		form = FORM_THIS_DATABASE;
	else if (oid == InvalidOid || (type == REGROLEOID && oid < FirstGenbkiObjectId))
		form = FORM_NUMBER;
	else if ((name = name_of(type, oid)) == NULL ||
			 (writer->purpose == RAFT_FOR_DESCRIBING && !belongs_to_group(type, name)))
		form = FORM_NOTHING;
	else
		form = writer->purpose == RAFT_FOR_COMPARING ? FORM_NUMBER : FORM_NAMED;
	raft_put_head(writer->out, form);
	raft_put_number(writer->out,
					form == FORM_NUMBER || writer->purpose == RAFT_FOR_SENDING ? oid : InvalidOid);
	if (form == FORM_NAMED && type == REGROLEOID && writer->purpose == RAFT_FOR_SENDING)
		name = raft_role_key(oid, NULL);
	if (form == FORM_NAMED)
		raft_put_counted(writer->out, (uint32) strlen(name), name, strlen(name));
}

Oid
raft_get_oid_alias(RaftReader *in, Oid type, uint32 head)
{
	Oid			number = raft_get_number(in);

	if (head == FORM_NUMBER)
		return number;
	if (head == FORM_THIS_DATABASE)
		return MyDatabaseId;
	if (head == FORM_NAMED)
	{
		uint32		size = raft_get_number(in);
		NameData	name = {0};
		Oid			oid;

		if (size >= NAMEDATALEN)
			raft_report_corrupted("a name that is too long");
		memcpy(NameStr(name), raft_get_bytes(in, size), size);
		oid = type == REGROLEOID ? raft_role_by_key(NameStr(name), NULL) :
			get_database_oid(NameStr(name), true);
		if (OidIsValid(oid))
			return oid;
	}
	else if (head != FORM_NOTHING)
		raft_report_corrupted("an unknown form of reference");
	for (Oid next = number; name_of(type, number) != NULL; next++)
		number = next | HIGH_OID_BIT;
	return number;
}

/* --- aclitem, which is sent field by field because its size changed in PostgreSQL 16 --- */

void
raft_put_aclitem(const RaftWriter *writer, Datum value)
{
	AclItem		item;

	memcpy(&item, DatumGetPointer(value), sizeof(item));
	raft_put_head(writer->out, 0);
	raft_put_oid_alias(writer, REGROLEOID, item.ai_grantee);
	raft_put_oid_alias(writer, REGROLEOID, item.ai_grantor);
	raft_put_number(writer->out, (uint32) ACLITEM_GET_PRIVS(item));
	raft_put_number(writer->out, (uint32) ACLITEM_GET_GOPTIONS(item));
}

Datum
raft_get_aclitem(RaftReader *in)
{
	AclItem    *item = palloc0(sizeof(AclItem));
	uint32		privileges;

	item->ai_grantee = raft_get_oid_alias(in, REGROLEOID, raft_get_head(in));
	item->ai_grantor = raft_get_oid_alias(in, REGROLEOID, raft_get_head(in));
	privileges = raft_get_number(in);
	ACLITEM_SET_PRIVS_GOPTIONS(*item, privileges, raft_get_number(in));
	return PointerGetDatum(item);
}

/* --- partition keys --- */

/*
 * Raises an error if a table is partitioned by range or hash on a column that can contain OIDs of
 * roles or databases, or by any expression that uses such a column.
 *
 * List partitioning on such a column works, because each node has its own OIDs in the partition
 * bounds too.  But the order and the hashes of the OIDs differ between nodes, and so may the
 * result of any expression on them.
 */
bool
raft_partition_key_has_oid_aliases(Oid table)
{
	HeapTuple	row = SearchSysCache1(PARTRELID, ObjectIdGetDatum(table));
	Form_pg_partitioned_table key;
	bool		differs = false;
	bool		is_null;
	Datum		expressions;

	if (!HeapTupleIsValid(row))
		return false;
	key = (Form_pg_partitioned_table) GETSTRUCT(row);
	for (int i = 0; key->partstrat != PARTITION_STRATEGY_LIST && i < key->partnatts; i++)
		differs |= key->partattrs.values[i] != InvalidAttrNumber &&
			raft_type_has_oid_aliases(get_atttype(table, key->partattrs.values[i]));
	expressions = SysCacheGetAttr(PARTRELID, row, Anum_pg_partitioned_table_partexprs, &is_null);
	foreach_ptr(Node, column,
				is_null ? NIL : pull_var_clause(stringToNode(TextDatumGetCString(expressions)), 0))
		differs |= raft_type_has_oid_aliases(exprType(column));
	ReleaseSysCache(row);
	return differs;
}

void
raft_check_partition_key(Oid table)
{
	if (raft_partition_key_has_oid_aliases(table))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot replicate table \"%s\" because of its partition key",
						get_rel_name(table)),
				 errdetail("The key depends on the OIDs of roles or databases, which differ between nodes."),
				 errhint("Partition it by a list of the column's values, or store names as text.")));
}
