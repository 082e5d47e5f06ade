/*-------------------------------------------------------------------------
 *
 * large_object_rows.h
 *	  Writes large objects exactly as another node has them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TABLES_LARGE_OBJECT_ROWS_H
#define RAFT_TABLES_LARGE_OBJECT_ROWS_H

#include "raft_pg.h"

#include "access/htup.h"
#include "lib/stringinfo.h"

/*
 * Appends the owner and the ACL in a row of pg_largeobject_metadata: the owner, the number of ACL
 * items or -1 for the default (4 bytes), and each item's grantee, grantor, privileges (1) and grant
 * options (1).  A role is sent as its key, with a zero byte.
 */
extern void raft_large_object_send_roles(StringInfo out, HeapTuple row);

/*
 * Creates a large object without pages, and increments the command counter.  Reads from "roles" what
 * raft_large_object_send_roles() has written.
 */
extern void raft_large_object_create(Oid object, StringInfo roles);

/*
 * Deletes the metadata and the shared dependencies of a large object, if it exists, but not its
 * pages.  With "is_replaced", raft_large_object_create() must follow, and the dependencies are left to
 * that.  Increments the command counter.
 */
extern void raft_large_object_remove(Oid object, bool is_replaced);

/* Raises ERROR 0A000 unless "size", the LOBLKSIZE of another node, equals that of this server. */
extern void raft_large_objects_check_page_size(uint32 size);

/* These insert a row of pg_largeobject, which must not exist yet, and delete one if it exists. */
extern void raft_large_object_insert_page(Oid object, int32 page, const char *bytes, uint32 size);
extern void raft_large_object_delete_page(Oid object, int32 page);

#endif							/* RAFT_TABLES_LARGE_OBJECT_ROWS_H */
