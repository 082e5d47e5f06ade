/*-------------------------------------------------------------------------
 *
 * libraries.c
 *	  Checks that the servers of the other members have the files and libraries that a new or
 *	  updated extension needs.
 *
 * A member that does not have them could not build an index that uses the extension, and would fail its
 * clients after a failover.  We list the requirements (struct Need), and send each member a single query
 * that returns the numbers of those that its server does not meet.  No control file says whether a library
 * must be in shared_preload_libraries, so we assume that it must if this server preloads it.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/libraries.h"

#include <sys/stat.h>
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

/* An extension that the transaction has created or updated, from its new row of pg_extension. */
typedef struct RaftExtension
{
	Oid			oid;
	char	   *name;
	char	   *version;
} RaftExtension;

/* The kinds of things that an extension can require of a member's server. */
typedef enum NeedKind
{
	NEED_VERSION,				/* the member's pg_available_extension_versions must list the
								 * extension's new version */
	NEED_LIBRARY,				/* a shared library must be installed on the member's server */
	NEED_PRELOAD				/* the member's shared_preload_libraries must list a library */
} NeedKind;

/* One requirement of an extension that the servers of the other members must meet. */
typedef struct Need
{
	NeedKind	kind;
	const RaftExtension *extension;
	const char *library;		/* name of the library; NULL for NEED_VERSION */
} Need;

/* --- this server --- */

/*
 * Returns the extensions (RaftExtension) whose rows of pg_extension the transaction has inserted
 * or updated.
 */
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

/* Returns the name of the shared library at a path, without the directory and without DLSUFFIX. */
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

/* Returns true if load_external_function() looks for this library in dynamic_library_path. */
static bool
is_searched_for(const char *name)
{
#if PG_VERSION_NUM >= 180000
	if (strncmp(name, "$libdir/", strlen("$libdir/")) == 0)
		name += strlen("$libdir/");
#endif
	return first_dir_separator(name) == NULL;
}

/* Returns true if we can read this path, and it is no directory. */
static bool
is_readable_file(const char *path)
{
	struct stat status;

	return access(path, R_OK) == 0 && stat(path, &status) == 0 && !S_ISDIR(status.st_mode);
}

char *
raft_library_file(const char *name)
{
	char	   *path = is_searched_for(name) ? psprintf("%s:", Dynamic_library_path) :
		psprintf("%.*s:", (int) (last_dir_separator(name) - name), name);

	for (char *end; (end = strchr(path, ':')) != NULL; path = end + 1)
	{
		char	   *file;

		*end = '\0';
		if (strncmp(path, "$libdir", strlen("$libdir")) == 0)
			path = psprintf("%s%s", pkglib_path, path + strlen("$libdir"));
		file = psprintf("%s/%s%s", path, library_name(name), DLSUFFIX);

		/* The name may have another suffix, such as that of a version. */
		if (!is_readable_file(file))
			file = psprintf("%s/%s", path, library_name(name));
		if (is_readable_file(file))
			return file;
	}
	return NULL;
}

bool
raft_lists_library(const char *list, const char *name)
{
	List	   *libraries;

	if (!SplitDirectoriesString(pstrdup(list), ',', &libraries))
		return false;
	foreach_ptr(char, library, libraries)
	{
		if (strcmp(library_name(library), name) == 0)
			return true;
	}
	return false;
}

bool
raft_preloads_library(const char *name)
{
	return raft_lists_library(shared_preload_libraries_string, name);
}

/*
 * Returns the shared libraries (String) that an extension uses.  These are the libraries of its
 * functions, as pg_proc.probin names them, and the library with the extension's own name if this
 * server preloads it, since that library may provide only hooks.
 */
static List *
libraries_of(const RaftExtension *extension)
{
	List	   *libraries = raft_preloads_library(extension->name) ?
		list_make1(makeString(extension->name)) : NIL;

	foreach_ptr(FormData_pg_depend, member,
				raft_catalog_dependents(ExtensionRelationId, extension->oid))
	{
		HeapTuple	row = member->classid != ProcedureRelationId ? NULL :
			SearchSysCacheCopy1(PROCOID, ObjectIdGetDatum(member->objid));
		Datum		path = row == NULL ? (Datum) 0 :
			raft_catalog_value(ProcedureRelationId, row, Anum_pg_proc_probin);

		if (path != (Datum) 0)
			libraries = list_append_unique(libraries, makeString(TextDatumGetCString(path)));
	}
	return libraries;
}

/* --- the requirements of extensions --- */

/* Appends a new Need with these fields to the list, and returns the list. */
static List *
add_need(List *needs, NeedKind kind, const RaftExtension *extension, const char *library)
{
	Need	   *need = palloc(sizeof(Need));

	*need = (Need) {kind, extension, library};
	return lappend(needs, need);
}

/*
 * Returns the requirements (Need) of these extensions.  Each extension needs the files of its
 * version.  In addition, other members must have each library of the extension that this server
 * has, and must preload each one that this server preloads.
 */
static List *
list_needs(const List *extensions)
{
	List	   *needs = NIL;

	foreach_ptr(const RaftExtension, extension, extensions)
	{
		needs = add_need(needs, NEED_VERSION, extension, NULL);
		foreach_ptr(String, file, libraries_of(extension))
		{
			const char *name = library_name(strVal(file));

			if (raft_has_library(strVal(file)))
				needs = add_need(needs, NEED_LIBRARY, extension, strVal(file));
			if (raft_preloads_library(name))
				needs = add_need(needs, NEED_PRELOAD, extension, name);
		}
	}
	return needs;
}

/* Returns an SQL condition that is true on a server that meets the requirement. */
static char *
need_condition(const Need *need)
{
	if (need->kind == NEED_VERSION)
		return psprintf("(%s, %s) IN (SELECT name, version FROM versions)",
						quote_literal_cstr(need->extension->name),
						quote_literal_cstr(need->extension->version));
	return psprintf("%s.has_library(%s, %s)", RAFT_SCHEMA, quote_literal_cstr(need->library),
					need->kind == NEED_PRELOAD ? "true" : "false");
}

/*
 * Returns a query whose rows are the list positions, from 0 and in ascending order, of the
 * requirements (Need) that the server executing it does not meet.
 */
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
						 foreach_current_index(cell), need_condition(lfirst(cell)));
	appendStringInfoString(&query, " ORDER BY 1");
	return query.data;
}

/* Raises the error for a requirement of an extension that the named member does not meet. */
static void
refuse_extension(const Need *need, const char *member)
{
	const RaftExtension *extension = need->extension;

	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("extension \"%s\" is not available on all nodes", extension->name),
			 need->kind == NEED_VERSION ?
			 errdetail("Node \"%s\" does not have the files of version \"%s\".", member, extension->version) :
			 need->kind == NEED_LIBRARY ?
			 errdetail("Node \"%s\" does not have library \"%s\".", member, library_name(need->library)) :
			 errdetail("Node \"%s\" does not preload library \"%s\", as this node does.",
					   member, need->library),
			 need->kind == NEED_PRELOAD ?
			 errhint("Add \"%s\" to \"shared_preload_libraries\" on node \"%s\", and restart it.",
					 need->library, member) :
			 errhint("Install version \"%s\" of extension \"%s\" on the server of node \"%s\".",
					 extension->version, extension->name, member)));
}

/* --- the other members --- */

void
raft_libraries_require(const RaftChanges *changes)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);
	List	   *needs = list_needs(new_extensions(changes));
	const RaftAnswer *unmet =
		group != NULL && needs != NIL ? raft_ask_others(group, make_query(needs)) : NULL;
	int			number = unmet != NULL ? atoi(raft_answer_text(unmet, 0)) : -1;

	if (number >= 0 && number < list_length(needs))
		refuse_extension(list_nth(needs, number), unmet->name);
}
