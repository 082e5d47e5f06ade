/*-------------------------------------------------------------------------
 *
 * clients.h
 *	  Clients of the replicated state machine, and their entries in the log.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_CLIENTS_H
#define RAFT_TEST_SIM_CLIENTS_H

#include "sim.h"
#include "linearize.h"

#define CLIENT_COMMAND_MAGIC	UINT64_C(0x636f6d6d616e6421)

extern Operation clients_call(Sim *sim, RaftNodeId home, OpKind kind, uint32_t key,
							  uint64_t argument);
extern MachineAnswer machine_peek(const Machine *machine, const ClientCommand *command);

#endif							/* RAFT_TEST_SIM_CLIENTS_H */
