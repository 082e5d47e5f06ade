/*-------------------------------------------------------------------------
 *
 * large_objects.h
 *	  Stores large objects as another node has them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_LARGE_OBJECTS_H
#define RAFT_CATALOG_LARGE_OBJECTS_H

#include "raft_pg.h"

/* privileges: the text of an array of aclitem; NULL = the default.  Ends the command. */
extern void raft_large_object_create(Oid object, const char *owner, const char *privileges);

/* Deletes only the object's metadata and shared dependencies, if it exists.  Ends the command. */
extern void raft_large_object_remove(Oid object);

/* Raises ERROR 0A000 unless another node's pages have the size of ours. */
extern void raft_large_objects_check_page_size(uint32 size);

/* The page must not exist for the first function, and need not for the second. */
extern void raft_large_object_insert_page(Oid object, int32 page, const char *bytes, uint32 size);
extern void raft_large_object_delete_page(Oid object, int32 page);

#endif							/* RAFT_CATALOG_LARGE_OBJECTS_H */
