/*-------------------------------------------------------------------------
 *
 * store.h
 *	  Updates the shared catalogs from received descriptions of roles and the database (records.h).
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_STORE_H
#define RAFT_ROLES_STORE_H

#include "raft_pg.h"

#include "access/htup.h"
#include "replication/roles/records.h"

/*
 * A role that cannot have the sender's OID gets one from here on, far from those that the leader
 * gives to further roles.  The first one is for the members' role, which each server creates.
 */
#define RAFT_SPARE_ROLE_OIDS	((Oid) 0x40000000)

/*
 * Stores the attributes, password, expiry and connection limit that "record" describes in the
 * role's row of pg_authid.  If "role" is InvalidOid, creates a role with the record's name.
 */
extern void raft_store_role(Oid role, const RaftRecord *record);

/*
 * Gives each role the memberships, privileges on parameters, settings, comment and security labels
 * in its record.  If that is a difference, the role keeps the memberships, privileges and settings
 * that it does not name.  The record named RAFT_NO_ROLE has PUBLIC's privileges on parameters and
 * the settings of ALTER ROLE ALL.  The bootstrap superuser's privileges on parameters are not
 * changed.  Memberships in roles that do not exist here are ignored.
 */
extern void raft_store_role_parts(const List *records);

/*
 * Gives a database and a role, either of which can be InvalidOid, these "setting=value" strings in
 * pg_db_role_setting.  "row" is their present row, or NULL.  As in PostgreSQL, a row without
 * settings is deleted.
 */
extern void raft_store_settings_row(Oid database, Oid role, HeapTuple row, const List *settings);

/* Renames a role, which keeps its key.  The new name must be free. */
extern void raft_store_role_name(Oid role, const char *name);

/*
 * Takes away all attributes of a role, including LOGIN, and its password, memberships, members,
 * settings, privileges on parameters, comment and labels.  The role keeps the objects that it
 * owns.
 */
extern void raft_store_disable_role(Oid role);

/*
 * Drops a role for which raft_store_disable_role() has been called, and returns true.  Returns
 * false, and keeps the role, if checkSharedDependencies() finds objects that depend on it.
 */
extern bool raft_store_drop_role(Oid role);

/*
 * Gives the current database the owner, connection limit, privileges, settings, comment and
 * security labels in a record of kind RAFT_RECORD_DATABASE, which may be a difference.  The owner
 * must exist here; privileges and settings of other roles that do not exist are ignored.
 */
extern void raft_store_database(const RaftRecord *record);

/*
 * Gives a tablespace the owner and privileges in a record of kind RAFT_RECORD_TABLESPACE.  Does
 * nothing if this server has no tablespace of that name.  The owner must exist here.
 */
extern void raft_store_tablespace(const RaftRecord *record);

#endif							/* RAFT_ROLES_STORE_H */
