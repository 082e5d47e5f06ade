/*-------------------------------------------------------------------------
 *
 * dependencies.h
 *	  A replicated object may depend only on what every node has.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_DEPENDENCIES_H
#define RAFT_DDL_DEPENDENCIES_H

#include "raft_pg.h"

#include "catalog/objectaddress.h"

/* Does the object belong to PostgreSQL or an extension? */
extern bool raft_is_on_each_node(const ObjectAddress *object);

/* Raises ERROR 0A000 if the object has a new dependency on one that other nodes may lack. */
extern void raft_ddl_check_dependencies(const ObjectAddress *object, const List *before);

/*
 * The transaction has altered this type, if any.  Locks out writers of replicated tables that
 * contain it: a row encoded for the old type must not follow the DDL in the log.
 */
extern void raft_ddl_lock_users(Oid type);

#endif							/* RAFT_DDL_DEPENDENCIES_H */
