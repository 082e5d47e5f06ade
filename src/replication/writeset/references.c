/*-------------------------------------------------------------------------
 *
 * references.c
 *	  Values that are the OID of a role or a database: regrole, regdatabase and aclitem.
 *
 * Roles and databases belong to a server, so each node has its own OIDs for them, and such a value
 * travels by name.  But nothing keeps it from being the OID of a role that is dropped, or only on
 * the sender's server, or of none at all.  Here it must then stand for nothing.  So it keeps the
 * sender's number, unless one of our roles has that.
 *
 * When a role is dropped, the values that named it keep each node's own number.  That is why all
 * references to nothing compare as equal.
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
#include "server/catalog/roles.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/* Numbers with this bit are far from those that a server gives to its objects. */
#define FAR_AWAY		0x80000000

/* The head of a reference.  The sender's OID follows, and then what is said here. */
typedef enum Form
{
	FORM_NUMBER,				/* nothing: the OID is the same on every server, as role 10 is */
	FORM_NAMED,					/* the name */
	FORM_THIS_DATABASE,			/* nothing: each node has its own name for it */
	FORM_NOTHING				/* nothing: no object has that OID */
} Form;

/* --- regrole and regdatabase --- */

/* Returns the name of the role or the database with this OID, or NULL if there is none. */
static const char *
name_of(Oid type, Oid oid)
{
	return type == REGROLEOID ? GetUserNameFromId(oid, true) : get_database_name(oid);
}

/* Do all nodes have a role or a database of this name? */
static bool
belongs_to_group(Oid type, const char *name)
{
	return type == REGROLEOID &&
		(IsReservedName(name) || raft_role_is_listed(name, GetActiveSnapshot()) ||
		 !raft_listed_roles_exist(GetActiveSnapshot()));
}

void
raft_put_reference(const RaftWriter *writer, Oid type, Oid oid)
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
	if (form == FORM_NAMED)
		raft_put_counted(writer->out, (uint32) strlen(name), name, strlen(name));
}

Oid
raft_get_reference(RaftReader *in, Oid type, uint32 head)
{
	Oid			number = raft_get_number(in);

	if (head == FORM_NUMBER)
		return number;
	if (head == FORM_THIS_DATABASE)
		return MyDatabaseId;
	if (head == FORM_NAMED)
	{
		NameData	name;
		Oid			oid;

		raft_get_name(in, raft_get_number(in), &name);
		oid = type == REGROLEOID ? get_role_oid(NameStr(name), true) :
			get_database_oid(NameStr(name), true);
		if (OidIsValid(oid))
			return oid;
	}
	else if (head != FORM_NOTHING)
		raft_report_corrupted("an unknown form of reference");
	for (Oid next = number; name_of(type, number) != NULL; next++)
		number = next | FAR_AWAY;
	return number;
}

/* --- aclitem, whose size has changed in 16 --- */

void
raft_put_aclitem(const RaftWriter *writer, Datum value)
{
	AclItem		item;

	memcpy(&item, DatumGetPointer(value), sizeof(item));
	raft_put_head(writer->out, 0);
	raft_put_reference(writer, REGROLEOID, item.ai_grantee);
	raft_put_reference(writer, REGROLEOID, item.ai_grantor);
	raft_put_number(writer->out, (uint32) ACLITEM_GET_PRIVS(item));
	raft_put_number(writer->out, (uint32) ACLITEM_GET_GOPTIONS(item));
}

Datum
raft_get_aclitem(RaftReader *in)
{
	AclItem    *item = palloc0(sizeof(AclItem));
	uint32		privileges;

	item->ai_grantee = raft_get_reference(in, REGROLEOID, raft_get_head(in));
	item->ai_grantor = raft_get_reference(in, REGROLEOID, raft_get_head(in));
	privileges = raft_get_number(in);
	ACLITEM_SET_PRIVS_GOPTIONS(*item, privileges, raft_get_number(in));
	return PointerGetDatum(item);
}

/* --- partition keys --- */

/*
 * A list of references works, because each node has its own OIDs in the bounds, too.  Their order
 * and their hashes differ between nodes, and so may whatever an expression makes of them.
 */
void
raft_check_partition_key(Oid table)
{
	HeapTuple	row = SearchSysCache1(PARTRELID, ObjectIdGetDatum(table));
	Form_pg_partitioned_table key;
	bool		differs = false;
	bool		is_null;
	Datum		expressions;

	if (!HeapTupleIsValid(row))
		return;
	key = (Form_pg_partitioned_table) GETSTRUCT(row);
	for (int i = 0; key->partstrat != PARTITION_STRATEGY_LIST && i < key->partnatts; i++)
		differs |= key->partattrs.values[i] != InvalidAttrNumber &&
			raft_type_has_references(get_atttype(table, key->partattrs.values[i]));
	expressions = SysCacheGetAttr(PARTRELID, row, Anum_pg_partitioned_table_partexprs, &is_null);
	foreach_ptr(Node, column,
				is_null ? NIL : pull_var_clause(stringToNode(TextDatumGetCString(expressions)), 0))
		differs |= raft_type_has_references(exprType(column));
	ReleaseSysCache(row);
	if (differs)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot replicate table \"%s\" because of its partition key",
						get_rel_name(table)),
				 errdetail("The key depends on the OIDs of roles or databases, which differ between nodes."),
				 errhint("Partition it by a list of the column's values, or store names as text.")));
}
