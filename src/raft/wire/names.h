/*-------------------------------------------------------------------------
 *
 * names.h
 *	  Names of roles and of kinds of entries, for traces, logs and status views, in lower case.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WIRE_NAMES_H
#define RAFT_WIRE_NAMES_H

#include "raft/wire/kinds.h"

extern const char *raft_role_name(RaftRole role);
extern const char *raft_entry_kind_name(uint8_t kind);	/* NULL if unknown */

#endif							/* RAFT_WIRE_NAMES_H */
