/*-------------------------------------------------------------------------
 *
 * configuration.h
 *	  The table raft.configuration: the newest configuration that this node has applied.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CONFIGURATION_H
#define RAFT_CONFIGURATION_H

#include "raft_pg.h"

/* The payload of a configuration entry (raft/wire/config.h), and where that entry is. */
typedef struct RaftConfiguration
{
	RaftIndex	index;
	const uint8 *data;
	uint32		size;
} RaftConfiguration;

/* Call both in a transaction.  Reading allocates the data; false if there is no row yet. */
extern bool raft_configuration_read(RaftConfiguration *configuration);
extern void raft_configuration_store(const RaftConfiguration *configuration);

#endif							/* RAFT_CONFIGURATION_H */
