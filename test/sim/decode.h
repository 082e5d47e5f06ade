/*-------------------------------------------------------------------------
 *
 * decode.h
 *	  Decodes a recording (src/raft/wire/eventlog.h).  The decoders accept arbitrary bytes, and
 *	  never read outside them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_DECODE_H
#define RAFT_TEST_SIM_DECODE_H

#include "raft/wire/eventlog.h"

#define RAFT_EVENT_TYPE_MAX RAFT_EVENT_FORWARD

/* A decoded record. */
typedef struct RaftEventRecord
{
	RaftEvent	event;			/* points to the members below, which point into the bytes */
	bool		complete;		/* the step returned */
	uint64_t	digest;
	uint32_t	n_answers;
	RaftBatchAnswer answers[RAFT_MAX_ACTIONS];

	uint8_t		group[RAFT_GROUP_ID_BYTES]; /* RECEIVE: of the frame */
	RaftMessage message;
	RaftBoot	boot;
	RaftSnapshot installed;
	RaftSettings settings;
	RaftRun		runs[RAFT_MAX_RUNS];
	RaftConfig	configs[RAFT_MAX_CONFIGS];
	RaftEntry	entries[RAFT_MAX_MESSAGE_ENTRIES];
} RaftEventRecord;

/* RAFT_DECODE_VERSION: the format's or protocol's version, or the core's bounds, are not ours. */
extern RaftDecodeResult raft_eventlog_header_decode(const uint8_t *bytes, size_t available,
													RaftEventLogHeader *header);

/* Decodes the record at bytes; *length is set on OK. */
extern RaftDecodeResult raft_eventlog_decode(const uint8_t *bytes, size_t available,
											 RaftEventRecord *record, uint32_t *length);

extern const char *raft_event_name(RaftEventType type);

#endif							/* RAFT_TEST_SIM_DECODE_H */
