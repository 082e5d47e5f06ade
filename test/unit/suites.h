/*-------------------------------------------------------------------------
 *
 * suites.h
 *	  The tables of the unit tests, for the runner (test/sim/main.c).
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_UNIT_SUITES_H
#define RAFT_TEST_UNIT_SUITES_H

#include "../sim/sim.h"

extern const SimTest codec_tests[];
extern const SimTest greeting_tests[];
extern const SimTest released_tests[];
extern const SimTest core_tests[];
extern const SimTest membership_tests[];
extern const SimTest confchange_tests[];
extern const SimTest snapshot_tests[];
extern const SimTest transfer_tests[];
extern const SimTest witness_tests[];
extern const SimTest health_tests[];
extern const SimTest remote_apply_tests[];
extern const SimTest batching_tests[];
extern const SimTest read_tests[];
extern const SimTest forward_tests[];
extern const SimTest lesson_core_tests[];
extern const SimTest order_rules[];
extern const SimTest throttle_tests[];

#define UNIT_SUITES \
	codec_tests, greeting_tests, released_tests, core_tests, membership_tests, \
	confchange_tests, snapshot_tests, transfer_tests, witness_tests, health_tests, \
	remote_apply_tests, batching_tests, read_tests, forward_tests, lesson_core_tests, order_rules, throttle_tests

#endif							/* RAFT_TEST_UNIT_SUITES_H */
