/*-------------------------------------------------------------------------
 *
 * eventlog.h
 *	  Format of a recording: all events of one core since its start, and a digest
 *	  of all its actions.
 *
 * The core depends only on its events, so a recording can be replayed: another core
 * that gets the same events must return the same actions.  The host writes the
 * recording (src/worker/recorder.c), and the simulator replays it (test/sim/replay.c).
 * These files only encode, without any I/O; test/sim/decode.c decodes.
 *
 * A recording consists of a file header and one record for each step.  All integers are
 * little-endian.
 *
 * File header, RAFT_EVENTLOG_HEADER bytes:
 *		 0	char[8] "RAFTPGEV"
 *		 8	uint32	CRC-32C of bytes 12 .. RAFT_EVENTLOG_HEADER
 *		12	uint16	version of the format
 *		14	uint16	zero
 *		16	uint8[16] group id
 *		32	uint32	node
 *		36	uint32	zero
 *		40	uint64	boot, seed
 *		56	uint64	wall clock at the start, microseconds since 1970
 *		64	settings
 *	   136	uint32	RAFT_MAX_MEMBERS, _CONFIGS, _HELD, _PENDING, _RUNS, _INFLIGHT,
 *				RAFT_FORWARD_WINDOW, RAFT_PROTOCOL_MAX
 *
 * Settings, RAFT_EVENTLOG_SETTINGS bytes:
 *		 0	uint64	heartbeat_interval, election_timeout, commit_notice
 *		24	uint32	max_batch_bytes, max_inflight, max_inflight_bytes
 *		36	uint64	disk_timeout
 *		44	uint32	priority
 *		48	uint64	lease, batch_delay, max_replay_lag
 *
 * Record, RAFT_EVENTLOG_RECORD bytes and what follows them:
 *		 0	uint32	length of the whole record
 *		 4	uint32	CRC-32C of the length
 *		 8	uint32	CRC-32C of bytes 12 .. length
 *		12	uint8	type of the event
 *		13	uint8	1 = complete; 0 = the step did not return
 *		14	uint16	number of answers
 *		16	uint64	now
 *		24	data of the event
 *			answers
 *			uint64	digest, if it is complete
 *
 * Data of an event:
 *		BOOT	uint64 term, first, last, base_term, commit, applied, lease; uint32 vote,
 *				number of runs, number of configurations; per run uint64 first, term; per
 *				configuration uint64 index, uint32 members, identified, highest id, per member
 *				uint32 id, flags, uint64 log id
 *		RECEIVE	uint64 room; the frame
 *		PROPOSE	uint32 entries; per entry uint64 clock, serial, uint32 node, slot,
 *				size, kind; data
 *		WRITE_DURABLE, WRITE_FAILED, COMPACTED	uint64
 *		APPLIED	uint64 visible, durable; uint8 stuck, unavailable
 *		INSTALLED	uint64 index, term, known_in; the configuration as in BOOT
 *		PEER_UNREACHABLE	uint32
 *		SETTINGS	settings
 *		TRANSFER	uint32 peer
 *		READ	uint64 context
 *		FORWARD	uint64 term; the entries as in PROPOSE
 *
 * An answer is what the host returned when the core asked for the end of a batch
 * (RaftBatchEnd): uint64 first, uint32 entries requested, granted, their bytes.
 *
 * If the process is killed, the recording may end within a record, which gives RAFT_DECODE_SHORT.
 * No other damage gives this result, because the length has a CRC of its own.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WIRE_EVENTLOG_H
#define RAFT_WIRE_EVENTLOG_H

#include "raft/wire/frame.h"

#define RAFT_EVENTLOG_VERSION	9
#define RAFT_EVENTLOG_HEADER	168
#define RAFT_EVENTLOG_SETTINGS	72
#define RAFT_EVENTLOG_RECORD	24
#define RAFT_EVENTLOG_ANSWER	20
#define RAFT_EVENTLOG_DIGEST	8
#define RAFT_EVENTLOG_BOOT		68
#define RAFT_EVENTLOG_RUN		16
#define RAFT_EVENTLOG_CONFIG	20
#define RAFT_EVENTLOG_MEMBER	16
#define RAFT_EVENTLOG_PROPOSED	32
#define RAFT_EVENTLOG_SNAPSHOT	24
#define RAFT_EVENTLOG_MAGIC		"RAFTPGEV"
#define RAFT_EVENTLOG_BOUNDS_AT	(64 + RAFT_EVENTLOG_SETTINGS)
#define RAFT_EVENTLOG_N_BOUNDS	8

/* A core with other bounds may decide differently, and messages of another version differ. */
extern const uint32_t raft_eventlog_bounds[RAFT_EVENTLOG_N_BOUNDS];

/* The parameters with which a core was started. */
typedef struct RaftEventLogHeader
{
	uint8_t		group[RAFT_GROUP_ID_BYTES];
	RaftNodeId	self;
	uint64_t	boot;
	uint64_t	seed;
	uint64_t	clock;			/* wall clock at the start, only for information */
	RaftSettings settings;
} RaftEventLogHeader;

/* The core's request for the end of a batch, and the host's answer. */
typedef struct RaftBatchAnswer
{
	RaftIndex	first;
	RaftIndex	last;			/* requested */
	RaftIndex	end;			/* granted; first <= end <= last */
	uint32_t	bytes;
} RaftBatchAnswer;

extern void raft_eventlog_header(uint8_t out[RAFT_EVENTLOG_HEADER],
								 const RaftEventLogHeader *header);

/*
 * Returns the size of a record's header and the data of the event.  frame_size is
 * the size of the frame that contained the message of a RAFT_EVENT_RECEIVE.
 */
extern size_t raft_eventlog_event_size(const RaftEvent *event, size_t frame_size);

/* Writes the header and the data.  Call this before the step, which may not return. */
extern void raft_eventlog_event(uint8_t *out, const RaftEvent *event,
								const uint8_t *frame, size_t frame_size);

extern void raft_eventlog_answer(uint8_t out[RAFT_EVENTLOG_ANSWER], const RaftBatchAnswer *answer);

/*
 * Finishes the record, which has size bytes so far, and returns its length.  The
 * digest adds RAFT_EVENTLOG_DIGEST bytes; it is NULL if the step did not return.
 */
extern size_t raft_eventlog_finish(uint8_t *record, size_t size, uint32_t n_answers,
								   const uint64_t *digest);

/*
 * Returns the digest of a step: of every field of every action.  It continues the
 * digest of the previous step (0 for the first one), so that a missing step changes
 * all later digests, even if it had no actions.
 */
extern uint64_t raft_eventlog_digest(uint64_t before, const RaftEvent *event,
									 const RaftActions *actions);

#endif							/* RAFT_WIRE_EVENTLOG_H */
