/*-------------------------------------------------------------------------
 *
 * portable_tree.h
 *	  The text of a stored expression or query, with names in place of OIDs.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_PORTABLE_TREE_H
#define RAFT_SNAPSHOT_PORTABLE_TREE_H

#include "raft_pg.h"

/*
 * Makes a value of pg_node_tree portable, or the reverse.  The node that does the latter must have
 * the same major version, and the same objects.
 */
extern char *raft_tree_translate(const char *text);

#endif							/* RAFT_SNAPSHOT_PORTABLE_TREE_H */
