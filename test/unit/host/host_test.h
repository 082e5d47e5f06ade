/*-------------------------------------------------------------------------
 *
 * host_test.h
 *	  Functions that the tests of several modules share: an unused group, and a
 *	  process that plays others.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_HOST_TEST_H
#define RAFT_TEST_HOST_TEST_H

#include "raft_pg.h"

#include "server/group/group.h"
#include "utils/builtins.h"

/*
 * Takes a slot for a group of this server, as if this database had one.  The test plays its
 * workers.  Raises an ERROR if there is no free slot.
 */
extern RaftGroup *host_test_take_group(void);
extern void host_test_return_group(RaftGroup *group);

/* Returns from a test function: NULL if the test has passed. */
#define HOST_TEST_RETURN(wrong) \
	do { \
		if ((wrong) == NULL) \
			PG_RETURN_NULL(); \
		PG_RETURN_TEXT_P(cstring_to_text(wrong)); \
	} while (0)

#endif							/* RAFT_TEST_HOST_TEST_H */
