/*-------------------------------------------------------------------------
 *
 * dependencies.h
 *	  What is common may depend only on what every node has.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_DEPENDENCIES_H
#define RAFT_DDL_DEPENDENCIES_H

#include "raft_pg.h"

#include "catalog/objectaddress.h"

/* Does the object belong to PostgreSQL or an extension? */
extern bool raft_is_on_each_node(const ObjectAddress *object);

/* Raises ERROR 0A000 if the object depends on one that other nodes may lack, and has not done so before. */
extern void raft_ddl_check_dependencies(const ObjectAddress *object, const List *before);

/*
 * The transaction has altered this type, if any.  Waits for those who write to replicated tables that contain it, and keeps
 * others out: a row that is encoded for the old type must not come into the log behind the new one.
 */
extern void raft_ddl_lock_users(Oid type);

#endif							/* RAFT_DDL_DEPENDENCIES_H */
