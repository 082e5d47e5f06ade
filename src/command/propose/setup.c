/*-------------------------------------------------------------------------
 *
 * setup.c
 *	  Checks the arguments of raft_set_apply(), raft_add_command_table() and
 *	  raft_remove_command_table().
 *
 * Each of these functions proposes a log entry with the name of a function or table, so that every
 * node makes the change at the same index of the log.  We check the object before that, because
 * only here is the user known.  The applier checks it again, since DDL may precede the entry.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <ctype.h>

#include "access/htup_details.h"
#include "catalog/namespace.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "command/execute/function.h"
#include "command/execute/scope.h"
#include "command/propose/commands.h"
#include "miscadmin.h"
#include "parser/parse_func.h"
#include "server/tables/registered_tables.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"
#include "utils/varlena.h"

/* --- raft_set_apply() --- */

/* Checks a function for raft_set_apply(), and returns the name by which every node can find it. */
char *
raft_apply_function_name(Oid oid)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(oid));
	Form_pg_proc function;
	char	   *name;

	if (!HeapTupleIsValid(tuple))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_FUNCTION),
				 errmsg("function with OID %u does not exist", oid)));
	function = (Form_pg_proc) GETSTRUCT(tuple);

	/*
	 * Only the owner may choose the function, because it will run with the owner's privileges on
	 * any command that anybody proposes.
	 */
	if (!raft_function_ownercheck(oid, GetUserId()))
		aclcheck_error(ACLCHECK_NOT_OWNER, OBJECT_FUNCTION, NameStr(function->proname));
	raft_check_apply_function(function);

	name = psprintf("%s" RAFT_APPLY_SIGNATURE,
					quote_qualified_identifier(get_namespace_name(function->pronamespace),
											   NameStr(function->proname)));
	ReleaseSysCache(tuple);
	return name;
}

/*
 * Returns the OID of a function that is given as text, with or without argument types.  Without
 * them, we first look for the function with the required types.  If that does not exist,
 * regprocin() may find another function with that name, and raft_check_apply_function() will later
 * say why it cannot be used.
 */
Oid
raft_lookup_apply_function(char *text)
{
	Oid			types[] = {INT8OID, BYTEAOID};
	int			length = strlen(text);
	Oid			oid;

	while (length > 0 && isspace((unsigned char) text[length - 1]))
		length--;
	if (length > 0 && text[length - 1] == ')')
		return DatumGetObjectId(DirectFunctionCall1(regprocedurein, CStringGetDatum(text)));

	oid = LookupFuncName(textToQualifiedNameList(cstring_to_text_with_len(text, length)),
						 lengthof(types), types, true);
	if (OidIsValid(oid))
		return oid;
	return DatumGetObjectId(DirectFunctionCall1(regprocin, CStringGetDatum(text)));
}

/* --- raft_add_command_table() and raft_remove_command_table() --- */

/* Returns the name of a table.  Raises an ERROR unless it exists and the current user owns it. */
static char *
check_owner(Oid table)
{
	char	   *name = get_rel_name(table);

	if (name == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("relation with OID %u does not exist", table)));
	if (!raft_table_ownercheck(table, GetUserId()))
		aclcheck_error(ACLCHECK_NOT_OWNER, OBJECT_TABLE, name);
	return name;
}

/*
 * Checks a table for raft_add_command_table(), and returns the name by which every node can find
 * it.
 */
char *
raft_added_table_name(Oid oid)
{
	char	   *name = check_owner(oid);

	raft_scope_check_table(oid);
	return quote_qualified_identifier(get_namespace_name(get_rel_namespace(oid)), name);
}

/*
 * Checks a table for raft_remove_command_table(), and returns its qualified name.  A table that has
 * been dropped can still be removed from raft.tables, if the caller gives its schema.
 */
char *
raft_removed_table_name(text *given)
{
	RangeVar   *named = makeRangeVarFromNameList(textToQualifiedNameList(given));
	Oid			oid = RangeVarGetRelid(named, NoLock, true);
	char	   *schema =
		OidIsValid(oid) ? get_namespace_name(get_rel_namespace(oid)) : named->schemaname;

	if (schema == NULL || !raft_table_is_registered(schema, named->relname))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("table \"%s\" does not belong to the Raft group", text_to_cstring(given)),
				 errhint("The group's tables are listed in %s.tables.", RAFT_SCHEMA)));
	if (OidIsValid(oid))
		(void) check_owner(oid);
	return quote_qualified_identifier(schema, named->relname);
}
