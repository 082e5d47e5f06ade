/*-------------------------------------------------------------------------
 *
 * constants.h
 *	  The arguments and results of calls as bytes, also of types that no column can have.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_CONSTANTS_H
#define RAFT_DDL_CONSTANTS_H

#include "raft_pg.h"

#include "lib/stringinfo.h"

/*
 * The first function appends bytes that are equal on all nodes, and are only compared.  The second
 * appends those that the third reads.  They return false for a type such as "internal".
 */
extern bool raft_constant_describe(StringInfo out, Oid type, Datum value, bool is_null);
extern bool raft_constant_put(StringInfo out, Oid type, Datum value, bool is_null);
extern Datum raft_constant_get(StringInfo in, Oid type, bool *is_null);

#endif							/* RAFT_DDL_CONSTANTS_H */
