/*-------------------------------------------------------------------------
 *
 * dependencies.h
 *	  A replicated object must not depend on a temporary one, which other nodes lack.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_DEPENDENCIES_H
#define RAFT_DDL_DEPENDENCIES_H

#include "raft_pg.h"

#include "catalog/objectaddress.h"

/* Raises ERROR 0A000 if this object, which a statement has created or altered, does. */
extern void raft_ddl_check_dependencies(const ObjectAddress *object);

/* The relations whose rows contain the type, some perhaps twice. */
extern List *raft_ddl_users(Oid type);

/*
 * The transaction has altered this type, if any.  Locks out writers of replicated tables that
 * contain it: a row encoded for the old type must not follow the DDL in the log.
 */
extern void raft_ddl_lock_users(Oid type);

/* Likewise for the tables, sequences and types of a schema, which write sets name with it. */
extern void raft_ddl_lock_members(Oid schema);

#endif							/* RAFT_DDL_DEPENDENCIES_H */
