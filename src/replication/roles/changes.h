/*-------------------------------------------------------------------------
 *
 * changes.h
 *	  Tells from the catalog rows that a statement has written which roles and databases it has changed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_CHANGES_H
#define RAFT_ROLES_CHANGES_H

#include "raft_pg.h"

#include "access/htup.h"
#include "nodes/pg_list.h"
#include "utils/hsearch.h"

/* The catalogs of roles and databases.  The comments name the columns in RaftSharedRow.key. */
typedef enum RaftSharedCatalog
{
	RAFT_SHARED_ROLES,			/* pg_authid: oid */
	RAFT_SHARED_MEMBERSHIPS,	/* pg_auth_members: roleid, member */
	RAFT_SHARED_SETTINGS,		/* pg_db_role_setting: setdatabase, setrole */
	RAFT_SHARED_PARAMETERS,		/* pg_parameter_acl: oid */
	RAFT_SHARED_COMMENTS,		/* pg_shdescription: objoid, classoid */
	RAFT_SHARED_LABELS,			/* pg_shseclabel: objoid, classoid */
	RAFT_SHARED_TABLESPACES,	/* pg_tablespace: oid */
	RAFT_SHARED_DATABASES		/* pg_database: oid */
} RaftSharedCatalog;

#define RAFT_SHARED_CATALOGS	(RAFT_SHARED_DATABASES + 1)

/*
 * A changed row of such a catalog.  Several memberships or labels can have one key, and are then treated as
 * one row.
 */
typedef struct RaftSharedRow
{
	Oid			key[2];
	HeapTuple	old;			/* NULL if the row was inserted */
	HeapTuple	new;			/* NULL if it was deleted */
} RaftSharedRow;

/* The rows that the transaction has changed from one command on (ddl/shared_rows.c). */
typedef struct RaftSharedRows
{
	CommandId	since;
	List	   *of[RAFT_SHARED_CATALOGS];	/* for each catalog, a list of RaftSharedRow */
} RaftSharedRows;

/* The roles and databases that one or more statements have changed. */
typedef struct RaftRoleChanges
{
	List	   *records;		/* a RaftRecord for each role that was dropped or renamed */
	List	   *roles;			/* OIDs of new or changed roles, possibly repeated; InvalidOid
								 * stands for PUBLIC's privileges on parameters and the settings of
								 * ALTER ROLE ALL */
	List	   *passwords;		/* OIDs of the roles whose password has changed */
	List	   *databases;		/* OIDs of the databases whose replicated properties have changed */
	List	   *tablespaces;	/* OIDs of the changed tablespaces; if there are any, "roles" has
								 * InvalidOid */
	HTAB	   *differences;	/* at the commit, the result of raft_differences_find(); if NULL,
								 * roles and databases are sent in full */
} RaftRoleChanges;

/*
 * Returns the roles and databases that these rows belong to, allocated in the current memory
 * context.
 */
extern RaftRoleChanges raft_role_changes_find(const RaftSharedRows *rows);

#endif							/* RAFT_ROLES_CHANGES_H */
