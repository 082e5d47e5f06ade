/*-------------------------------------------------------------------------
 *
 * draw.h
 *	  Random choices and expectations of a test against a model.
 *
 * "test" is a struct of the test that contains
 *	pg_prng_state random
 *	char	   *wrong			what has failed first; NULL = nothing
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_HOST_DRAW_H
#define RAFT_TEST_HOST_DRAW_H

#include "raft_pg.h"

#include "common/pg_prng.h"

/* A number in [0, n). */
#define draw(test, n) \
	((uint32) pg_prng_uint64_range(&(test)->random, 0, (n) - 1))

/* Stores what is wrong, unless the condition holds or something has failed before. */
#define expect(test, holds, what) \
	do { \
		if (!(holds) && (test)->wrong == NULL) \
			(test)->wrong = pstrdup(what); \
	} while (0)

#endif							/* RAFT_TEST_HOST_DRAW_H */
