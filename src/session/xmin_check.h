/*-------------------------------------------------------------------------
 *
 * xmin_check.h
 *	  Refuses to read xmin on a node where a loader that goes by it would miss rows.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SESSION_XMIN_CHECK_H
#define RAFT_SESSION_XMIN_CHECK_H

#include "raft_pg.h"

/*
 * Raises ERROR 55000 if a query uses the xmin of this table, and this node has rows whose xmin is
 * lower than their transaction's id, unless raft_pg.xmin_from is beyond those ids.
 */
extern void raft_check_xmin_read(const RaftPermissions *wanted);

#endif							/* RAFT_SESSION_XMIN_CHECK_H */
