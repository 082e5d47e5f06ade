/*-------------------------------------------------------------------------
 *
 * greeting.h
 *	  The messages on a stream before its first frame.
 *
 *		caller								recipient
 *		introduction ------------------->	does it belong to the group?
 *					 <------------------- hello: protocol version of the frames
 *
 * A later version may add fields to both.  A reader ignores what it does not know.  Numbers
 * that an older writer does not send are 0, and texts are empty.
 *
 * Introduction:
 *		 0	uint32	size of the numbers, including this one
 *		 4	uint32	sender
 *		 8	uint64	log, recipient's log, boot, incarnation, last index, term,
 *					major version, index of the upgrade, 1 if it has a quorum,
 *					index, term and wall clock of a committed entry, architecture
 *		 ..	texts, each after its size (uint32): environment, place, former starts
 * Hello:
 *		 0	uint16	protocol version
 *
 * Between frames, the caller may send a keepalive.  It is a message of one byte, and so shorter
 * than any frame.  The same goes for a message of one uint64, by which the caller says up to which
 * index its log is both durable and committed.
 *
 * The recipient answers with the keepalive's byte, and from version 1.1 on a uint32: its server's
 * next xid, or 0.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WIRE_GREETING_H
#define RAFT_WIRE_GREETING_H

#include "raft/core/raft.h"
#include "raft/wire/record.h"

#define RAFT_MAX_INTRODUCTION	(16 * 1024)
#define RAFT_HELLO_BYTES		2
#define RAFT_PROGRESS_BYTES		8
#define RAFT_ANSWER_BYTES		5
#define RAFT_KEEPALIVE			'k'

/* Not NUL-terminated. */
typedef struct RaftBytes
{
	const uint8_t *data;
	uint32_t	size;
} RaftBytes;

/* What tells a log entry from any other, even if a member's term has been used twice. */
typedef struct RaftEntryStamp
{
	RaftIndex	index;			/* 0 = no entry */
	RaftTerm	term;
	uint64_t	wall_clock;
} RaftEntryStamp;

/* What a node sends about itself when it opens a stream. */
typedef struct RaftIntroduction
{
	RaftNodeId	id;
	uint64_t	log_id;			/* random number that identifies the sender's log */
	uint64_t	recipient_log;	/* same for the recipient's log, which only members know; 0 =
								 * unknown */
	uint64_t	boot;
	uint64_t	incarnation;	/* random number that identifies this start of the sender */
	RaftIndex	last;			/* last index of its log */
	RaftTerm	term;			/* its current term */
	uint64_t	major_version;	/* major version of its PostgreSQL, such as 15 */
	RaftIndex	upgraded_at;	/* see raft_upgraded_at() in replication/catalog/upgrade.h */
	bool		has_quorum;		/* a leader's majority includes it, or did until a moment ago */
	RaftEntryStamp committed;	/* its last committed entry when it last had no quorum */
	uint64_t	architecture;	/* of its processor, see util/architecture.h */
	RaftBytes	environment;	/* properties of its database, see server/net/environment.h */
	RaftBytes	place;			/* connection string of the node; empty = unknown */
	RaftBytes	former;			/* random IDs of the sender's earlier starts, as an array of uint64 */
} RaftIntroduction;

/* Encodes an introduction into "out". Returns the number of bytes written, or 0 if "out" is too small. */
extern size_t raft_introduction_encode(uint8_t *out, size_t out_size,
									   const RaftIntroduction *introduction);

/* Decodes an introduction. The texts in the result point into "bytes". */
extern RaftDecodeResult raft_introduction_decode(const uint8_t *bytes, size_t size,
												 RaftIntroduction *introduction);

/* Returns true if the introduction lists this incarnation among the sender's earlier starts. */
extern bool raft_introduction_remembers(const RaftIntroduction *introduction, uint64_t incarnation);

extern void raft_hello_encode(uint8_t out[RAFT_HELLO_BYTES], uint16_t version);

/* Returns the protocol version in a hello message, or 0 if these bytes are not one. */
extern uint16_t raft_hello_decode(const uint8_t *bytes, size_t size);

#endif							/* RAFT_WIRE_GREETING_H */
