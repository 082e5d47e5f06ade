/*-------------------------------------------------------------------------
 *
 * callbacks.h
 *	  The other side of raft_pg_api.h.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CALLBACKS_H
#define RAFT_CALLBACKS_H

#include "raft_pg.h"
#include "session/raft_pg_api.h"

/* Offers the functions to other libraries; called in the postmaster. */
extern void raft_api_init(void);

/* The state of the current database's node; returns false if it does not run. */
extern bool raft_api_get_state(Oid database, RaftPgState *state, Size size);

/* Calls what other libraries have registered. */
extern void raft_call_callbacks(const RaftPgState *state);

#endif							/* RAFT_CALLBACKS_H */
