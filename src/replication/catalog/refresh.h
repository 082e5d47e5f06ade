/*-------------------------------------------------------------------------
 *
 * refresh.h
 *	  REFRESH MATERIALIZED VIEW while no catalog rows can be sent.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_REFRESH_H
#define RAFT_CATALOG_REFRESH_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "replication/catalog/changes.h"

/*
 * If the transaction has changed only what REFRESH does, returns that as the data of a segment of
 * type RAFT_SEGMENT_REFRESH.  Otherwise returns NULL.
 */
extern StringInfo raft_refresh_encode(const RaftChanges *changes);

/* Applies such data, before the write set.  Raises ERROR 55R02 if a view is different here. */
extern void raft_refresh_apply(const char *data, Size size);

#endif							/* RAFT_CATALOG_REFRESH_H */
