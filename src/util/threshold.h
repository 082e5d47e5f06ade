/*-------------------------------------------------------------------------
 *
 * threshold.h
 *	  Marks the limits at which the code takes another path, such as the size of a batch.
 *
 * Ordinary tests seldom reach such a limit.  So in a build with injection points, the differential
 * fuzzer can lower each of them, and counts how often it is crossed.  It knows a threshold by the
 * text of the macro's argument, which test/differential/thresholds must list.  In any other build
 * these macros are plain expressions:
 *
 *		raft_reaches(n, LIMIT)			n >= LIMIT; counted if true
 *		raft_exceeds(n, LIMIT)			n > LIMIT; likewise
 *		raft_threshold(LIMIT)			LIMIT, for any other use of the value
 *		raft_crosses(LIMIT, condition)	the condition; counted if true
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_THRESHOLD_H
#define RAFT_THRESHOLD_H

#ifdef RAFT_INJECTION_POINTS
#include "../../test/unit/host/threshold.h"
#else
#define RAFT_LOWERED(name, limit)		(limit)
#define RAFT_COUNTED(name, condition)	(condition)
#endif

#define raft_reaches(n, limit)			RAFT_COUNTED(#limit, (n) >= RAFT_LOWERED(#limit, limit))
#define raft_exceeds(n, limit)			RAFT_COUNTED(#limit, (n) > RAFT_LOWERED(#limit, limit))
#define raft_threshold(limit)			RAFT_LOWERED(#limit, limit)
#define raft_crosses(limit, condition)	RAFT_COUNTED(#limit, condition)

#endif							/* RAFT_THRESHOLD_H */
