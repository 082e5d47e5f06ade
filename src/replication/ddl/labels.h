/*-------------------------------------------------------------------------
 *
 * labels.h
 *	  The labels of an enum get the same OIDs on every node.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_LABELS_H
#define RAFT_DDL_LABELS_H

#include "raft_pg.h"

#include "catalog/objectaccess.h"

/* For the hook for access to objects: renumbers the labels that PostgreSQL has just made. */
extern void raft_labels_object_access(ObjectAccessType access, Oid class_id, Oid object_id);

#endif							/* RAFT_DDL_LABELS_H */
