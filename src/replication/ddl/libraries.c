/*-------------------------------------------------------------------------
 *
 * libraries.c
 *	  Do the other members' servers have the files and libraries that extensions need?
 *
 * A member that lacks them could not build an index of the extension, and would fail its clients
 * after a failover.  We ask each one a single query, which returns the numbers of the needs that
 * its server does not meet.  No control file says whether a library must be preloaded, so we assume
 * that it must if this server does so.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/libraries.h"

#include <unistd.h>

#include "catalog/pg_depend.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_proc.h"
#include "miscadmin.h"
#include "nodes/value.h"
#include "server/group/group.h"
#include "server/net/ask.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/syscache.h"
#include "utils/varlena.h"

typedef struct RaftExtension
{
	Oid			oid;
	char	   *name;
	char	   *version;
} RaftExtension;

typedef enum NeedKind
{
	NEED_VERSION,
	NEED_LIBRARY,
	NEED_PRELOAD
} NeedKind;

typedef struct Need
{
	NeedKind	kind;
	const RaftExtension *extension;
	const char *library;
} Need;

/* --- this server --- */

/* Returns the extensions (RaftExtension) whose rows of pg_extension are new. */
static List *
new_extensions(const RaftChanges *changes)
{
	List	   *extensions = NIL;

	foreach_ptr(const RaftChange, change, changes->rows)
	{
		Form_pg_extension form = RAFT_FORM(pg_extension, change->row);
		RaftExtension *extension;
		bool		isnull;

		if (!change->is_new || change->catalog->oid != ExtensionRelationId)
			continue;
		extension = palloc(sizeof(RaftExtension));
		extension->oid = form->oid;
		extension->name = NameStr(form->extname);
		extension->version = TextDatumGetCString(raft_row_value(change->catalog, change->row,
																Anum_pg_extension_extversion,
																&isnull));
		extensions = lappend(extensions, extension);
	}
	return extensions;
}

/* Without its directory and suffix. */
static char *
library_name(const char *path)
{
	const char *slash = last_dir_separator(path);
	char	   *name = pstrdup(slash != NULL ? slash + 1 : path);
	int			length = (int) strlen(name) - (int) strlen(DLSUFFIX);

	if (length > 0 && strcmp(name + length, DLSUFFIX) == 0)
		name[length] = '\0';
	return name;
}

bool
raft_has_library(const char *name)
{
	return access(psprintf("%s/%s%s", pkglib_path, library_name(name), DLSUFFIX), R_OK) == 0;
}

bool
raft_preloads_library(const char *name)
{
	List	   *libraries;

	if (!SplitDirectoriesString(pstrdup(shared_preload_libraries_string), ',', &libraries))
		return false;
	foreach_ptr(char, library, libraries)
	{
		if (strcmp(library_name(library), name) == 0)
			return true;
	}
	return false;
}

static List *
add_library_of(List *libraries, Oid function)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	Datum		path;
	bool		isnull;

	if (!HeapTupleIsValid(tuple))
		return libraries;
	path = SysCacheGetAttr(PROCOID, tuple, Anum_pg_proc_probin, &isnull);
	if (!isnull)
		libraries = list_append_unique(libraries,
									   makeString(library_name(TextDatumGetCString(path))));
	ReleaseSysCache(tuple);
	return libraries;
}

/* Those of its functions, and the one with its own name, which may have only hooks (String). */
static List *
libraries_of(const RaftExtension *extension)
{
	List	   *libraries = raft_preloads_library(extension->name) ?
		list_make1(makeString(extension->name)) : NIL;

	foreach_ptr(FormData_pg_depend, member,
				raft_catalog_dependents(ExtensionRelationId, extension->oid))
	{
		if (member->classid == ProcedureRelationId)
			libraries = add_library_of(libraries, member->objid);
	}
	return libraries;
}

/* --- needs --- */

static List *
add_need(List *needs, NeedKind kind, const RaftExtension *extension, const char *library)
{
	Need	   *need = palloc(sizeof(Need));

	*need = (Need) {kind, extension, library};
	return lappend(needs, need);
}

static List *
list_needs(const List *extensions)
{
	List	   *needs = NIL;

	foreach_ptr(const RaftExtension, extension, extensions)
	{
		needs = add_need(needs, NEED_VERSION, extension, NULL);
		foreach_ptr(String, file, libraries_of(extension))
		{
			const char *name = strVal(file);

			if (raft_has_library(name))
				needs = add_need(needs, NEED_LIBRARY, extension, name);
			if (raft_preloads_library(name))
				needs = add_need(needs, NEED_PRELOAD, extension, name);
		}
	}
	return needs;
}

/* Returns a condition in SQL that is true where the need is met. */
static char *
condition(const Need *need)
{
	const RaftExtension *extension = need->extension;
	char	   *name = quote_literal_cstr(extension->name);

	switch (need->kind)
	{
		case NEED_VERSION:
			return psprintf("(%s, %s) IN (SELECT name, version FROM versions)", name,
							quote_literal_cstr(extension->version));
		case NEED_LIBRARY:
		case NEED_PRELOAD:
			return psprintf("%s.has_library(%s, %s)", RAFT_SCHEMA,
							quote_literal_cstr(need->library),
							need->kind == NEED_PRELOAD ? "true" : "false");
	}
	pg_unreachable();
}

static char *
make_query(const List *needs)
{
	StringInfoData query;
	ListCell   *cell;

	initStringInfo(&query);
	appendStringInfoString(&query,
						   "WITH versions AS MATERIALIZED (TABLE pg_available_extension_versions) ");
	foreach(cell, needs)
		appendStringInfo(&query, "%sSELECT %d WHERE NOT (%s)",
						 cell == list_head(needs) ? "" : " UNION ALL ",
						 foreach_current_index(cell), condition(lfirst(cell)));
	appendStringInfoString(&query, " ORDER BY 1");
	return query.data;
}

static char *
describe(const Need *need, const char *member)
{
	const RaftExtension *extension = need->extension;

	switch (need->kind)
	{
		case NEED_VERSION:
			return psprintf("Node \"%s\" lacks the files of version \"%s\".", member,
							extension->version);
		case NEED_LIBRARY:
			return psprintf("Node \"%s\" lacks library \"%s\".", member, need->library);
		case NEED_PRELOAD:
			return psprintf("Node \"%s\" does not preload library \"%s\", as this node does.",
							member, need->library);
	}
	pg_unreachable();
}

static void
refuse(const Need *need, const char *member)
{
	const RaftExtension *extension = need->extension;

	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("extension \"%s\" is not available on all nodes", extension->name),
			 errdetail_internal("%s", describe(need, member)),
			 need->kind == NEED_PRELOAD ?
			 errhint("Add \"%s\" to \"shared_preload_libraries\" on node \"%s\", and restart it.",
					 need->library, member) :
			 errhint("Install version \"%s\" of extension \"%s\" on the server of node \"%s\".",
					 extension->version, extension->name, member)));
}

/* --- the other members --- */

static void
check_answer(const List *needs, const RaftAnswer *answer)
{
	int			number;

	if (answer->error != NULL || answer->n_rows == 0)
		return;
	number = atoi(raft_answer_text(answer, 0));
	if (number >= 0 && number < list_length(needs))
		refuse(list_nth(needs, number), answer->name);
}

void
raft_libraries_require(const RaftChanges *changes)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);
	List	   *needs = list_needs(new_extensions(changes));
	const char *query = make_query(needs);
	RaftGroupMember *members = NULL;
	RaftAnswer	answers[RAFT_MAX_MEMBERS];
	int			n_members = group != NULL ? raft_group_get_members(group, &members) : 0;
	int			n = 0;

	for (int i = 0; i < n_members && needs != NIL; i++)
	{
		if (members[i].id != group->node_id && (members[i].flags & RAFT_MEMBER_WITNESS) == 0)
			answers[n++] = (RaftAnswer) {
				.name = members[i].name,.conninfo = members[i].conninfo,.query = query};
	}
	if (n > 0)
		raft_ask_members(answers, n, group->node_name, raft_connect_timeout_ms);
	for (int i = 0; i < n; i++)
		check_answer(needs, &answers[i]);
}
