/*-------------------------------------------------------------------------
 *
 * search_index.h
 *	  Estimates how well a table's indexes find a row by its key, the columns that identify it.
 *
 * A "key" is a set of attribute numbers.  The caller must have locked the table.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_SEARCH_INDEX_H
#define RAFT_WRITESET_SEARCH_INDEX_H

#include "raft_pg.h"

#include "access/htup.h"
#include "access/skey.h"
#include "nodes/bitmapset.h"
#include "utils/relcache.h"

/* Fetching this many rows through an index costs about as much as scanning one heap page. */
#define RAFT_CANDIDATES_PER_PAGE	32

/* For back pressure, a search that reads fewer pages than this is just part of the cost of a row. */
#define RAFT_SCAN_PAGES		32

/*
 * Estimates into how many parts an index divides its table for a search by this key; the more, the
 * better.  Returns 0 if it cannot be searched, and DBL_MAX for a primary key.  Sets *n_keys to the
 * number of its leading columns to search.  Does not check that the index is valid.
 */
extern double raft_index_rank(Relation table, Relation index, const Bitmapset *key, int *n_keys);

/* Prepares a scan key for equality in one of these columns, counted from 0, but without a value. */
extern void raft_index_init_scan_key(Relation index, int column, ScanKey scan_key);

/* Returns the table's valid index with the highest rank, or InvalidOid if none can be searched. */
extern Oid	raft_best_index(Relation table, const Bitmapset *key);

/*
 * Estimates how many pages another node reads to find this stored row, with that index or without
 * any.  "pages" is the size of the table, and the highest result.
 */
extern BlockNumber raft_search_cost(Relation table, Oid index, const Bitmapset *key, HeapTuple row,
									BlockNumber pages);

/*
 * Builds an unbuilt index of the table in the current transaction, if searches by this key would
 * read many pages without it.  Returns true if it has tried; then reopen the indexes.
 */
extern bool raft_provide_search_index(Relation table, const Bitmapset *key);

#endif							/* RAFT_WRITESET_SEARCH_INDEX_H */
