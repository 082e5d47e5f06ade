/*-------------------------------------------------------------------------
 *
 * released_test.c
 *	  The bytes of protocol version 2, as 1.0rc4 has sent them.  Never change them.
 *
 * A round trip would not notice a change that the encoder and the decoder share.  Within a message,
 * all numbers differ, so that exchanged fields are noticed, too.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "raft/wire/greeting.h"
#include "../../sim/sim.h"

#define VERSION		2
#define TEXT(text)	{(const uint8_t *) text, sizeof(text) - 1}
#define MESSAGE(kind)	.type = RAFT_MSG_##kind, .from = 1, .to = 2, .boot = 3, .term = 40, .round = 5

static const uint8_t group[RAFT_GROUP_ID_BYTES + 1] = "a released group";

static const RaftEntry entry = {.term = 40,.clock = 21,.wall_clock = 22,.origin = {1, 23, 24},
.kind = RAFT_ENTRY_COMMAND,.size = 4,.data = (const uint8_t *) "data"};

static const struct
{
	RaftMessage message;
	const char *hex;
}			frames[] = {
	{{MESSAGE(PREVOTE),.ask = {.last = 11,.last_term = 12,.transfer = false}},
	"580000007279655a02000103010000000200000000000000612072656c65617365642067726f757003000000"
	"00000000280000000000000005000000000000000b000000000000000c000000000000000000000000000000"},
	{{MESSAGE(PREVOTE_REPLY),.answer.granted = false},
	"48000000ec7909e802000201010000000200000000000000612072656c65617365642067726f757003000000"
	"00000000280000000000000005000000000000000000000000000000"},
	{{MESSAGE(VOTE),.ask = {.last = 11,.last_term = 12,.transfer = true}},
	"580000008a1eeaa102000303010000000200000000000000612072656c65617365642067726f757003000000"
	"00000000280000000000000005000000000000000b000000000000000c000000000000000100000000000000"},
	{{MESSAGE(VOTE_REPLY),.answer.granted = true},
	"480000000bd41a8a02000401010000000200000000000000612072656c65617365642067726f757003000000"
	"00000000280000000000000005000000000000000100000000000000"},
	{{MESSAGE(APPEND),.n_entries = 1,.append = {.previous = 18,.previous_term = 12,.commit = 17,
	.floor = 14,.first = 13,.lease = 15,.awaited = 16,.source = 6,.defer = true}},
	"d0000000aa1ff76902000509010000000200000001000000612072656c65617365642067726f757003000000"
	"000000002800000000000000050000000000000012000000000000000c000000000000001100000000000000"
	"0e000000000000000d000000000000000f000000000000001000000000000000060000000000000001000000"
	"0000000048000000cb1fa95d1300000000000000280000000000000015000000000000001800000000000000"
	"0100000017000000030000001600000000000000000000000000000064617461"},
	{{MESSAGE(ACCEPTED),.accepted = {.match = 17,.received = 18,.room = 11,.priority = 12,
	.applied = 13,.unreached = 14,.cost = 15,.health = RAFT_STUCK}},
	"800000009f74936b02000608010000000200000000000000612072656c65617365642067726f757003000000"
	"0000000028000000000000000500000000000000110000000000000012000000000000000b00000000000000"
	"0c000000000000000d0000000000000005000000000000000e000000000000000f00000000000000"},
	{{MESSAGE(REJECTED),.rejected = {.previous = 18,.hint = 17,.hint_term = 12,.room = 11}},
	"60000000d52ceabb02000704010000000200000000000000612072656c65617365642067726f757003000000"
	"0000000028000000000000000500000000000000120000000000000011000000000000000c00000000000000"
	"0b00000000000000"},
	{{MESSAGE(NEWER_TERM)},
	"4000000009186e4c02000800010000000200000000000000612072656c65617365642067726f757003000000"
	"0000000028000000000000000500000000000000"},
	{{MESSAGE(TRANSFER),.transfer.resigned = true},
	"480000007bf7b8b602000901010000000200000000000000612072656c65617365642067726f757003000000"
	"00000000280000000000000005000000000000000100000000000000"},
	{{MESSAGE(TRANSFER),.n_entries = 1,.transfer.resigned = true},
	"90000000806ed4ce02000901010000000200000001000000612072656c65617365642067726f757003000000"
	"0000000028000000000000000500000000000000010000000000000048000000fc62e5a10100000000000000"
	"2800000000000000150000000000000018000000000000000100000017000000030000001600000000000000"
	"000000000000000064617461"},
	{{MESSAGE(READ)},
	"4000000010d3692302000a00010000000200000000000000612072656c65617365642067726f757003000000"
	"0000000028000000000000000500000000000000"},
	{{MESSAGE(READ_INDEX),.read_index.index = 11},
	"48000000275f186b02000b01010000000200000000000000612072656c65617365642067726f757003000000"
	"00000000280000000000000005000000000000000b00000000000000"},
	{{MESSAGE(FORWARD),.n_entries = 1},
	"8800000001660a8102000c00010000000200000001000000612072656c65617365642067726f757003000000"
	"000000002800000000000000050000000000000048000000fc62e5a101000000000000002800000000000000"
	"1500000000000000180000000000000001000000170000000300000016000000000000000000000000000000"
	"64617461"},
	{{MESSAGE(FORWARD_REFUSED),.forward_refused.reason = 1},
	"48000000e159fbd402000d01010000000200000000000000612072656c65617365642067726f757003000000"
	"00000000280000000000000005000000000000000100000000000000"},
};

static const char introduction_hex[] =
"4800000001000000020000000000000003000000000000000400000000000000050000000000000006000000"
"0000000007000000000000000f0000000000000008000000000000000b000000656e7669726f6e6d656e7408"
"000000686f73743d646231080000003132333435363738";

static const char configuration_hex[] =
"030004000700000001000000030108000b0000000000000061686f73743d64623102000000090108000c0000"
"000000000077686f73743d64623204000000140308000d000000000000006e6577686f73743d646233050000"
"00210300000e000000000000006f6c64";

/* Checks that we write the stored bytes.  The caller then has these to decode. */
static void
check_bytes(Sim *sim, const char *what, const uint8_t *bytes, size_t size, const char *stored)
{
	char	   *hex = run_alloc(2 * size + 1);

	hex[0] = '\0';
	for (size_t i = 0; i < size; i++)
		sprintf(hex + 2 * i, "%02x", bytes[i]);
	sim_check(sim, strcmp(hex, stored) == 0, "the %s is no longer written as it was released", what);
}

static void
released_frames(Sim *sim)
{
	for (size_t i = 0; i < sizeof(frames) / sizeof(frames[0]); i++)
	{
		const RaftMessage *sent = &frames[i].message;
		const char *name = raft_message_name(sent->type);
		uint32_t	records = sent->n_entries * (RAFT_RECORD_HEADER + entry.size);
		uint8_t		bytes[512];
		uint32_t	size = raft_frame_header(bytes, VERSION, group, sent, records);
		uint8_t		from_group[RAFT_GROUP_ID_BYTES];
		RaftMessage received;
		RaftEntry	decoded;

		raft_record_header(bytes + size, sent->type == RAFT_MSG_APPEND ? 19 : 1, &entry);
		memcpy(bytes + size + RAFT_RECORD_HEADER, entry.data, entry.size);
		check_bytes(sim, name, bytes, size + records, frames[i].hex);
		sim_check(sim, raft_frame_decode(bytes, size + records, from_group, &received, &decoded, 1) ==
				  RAFT_DECODE_OK, "a released %s is refused", name);
		received.entries = NULL;
		sim_check(sim, memcmp(&received, sent, sizeof(received)) == 0,
				  "a released %s is read as something else", name);
	}
}

/* Fields may be added to an introduction within a protocol version, so this only reads the bytes. */
static void
released_greeting(Sim *sim)
{
	RaftIntroduction sent = {.id = 1,.log_id = 2,.recipient_log = 3,.boot = 4,.incarnation = 5,
		.last = 6,.term = 7,.major_version = 15,.upgraded_at = 8,.environment = TEXT("environment"),
	.place = TEXT("host=db1"),.former = TEXT("12345678")};
	RaftIntroduction received;
	size_t		size = strlen(introduction_hex) / 2;
	uint8_t		stored[512];
	uint8_t		expected[512];
	uint8_t		again[512];

	for (size_t i = 0; i < size; i++)
		sscanf(introduction_hex + 2 * i, "%2hhx", &stored[i]);
	sim_check(sim, raft_introduction_decode(stored, size, &received) == RAFT_DECODE_OK,
			  "a released introduction is refused");
	size = raft_introduction_encode(expected, sizeof(expected), &sent);
	sim_check(sim, raft_introduction_encode(again, sizeof(again), &received) == size &&
			  memcmp(again, expected, size) == 0, "a released introduction is read as something else");
	sim_check(sim, raft_hello_decode((const uint8_t *) "\2\0", 2) == VERSION, "a released hello is refused");
}

static void
released_configuration(Sim *sim)
{
	const RaftMemberInfo members[] = {
		{1, 11, RAFT_MEMBER_VOTER | RAFT_MEMBER_OUTGOING, 1, 8, "a", "host=db1"},
		{2, 12, RAFT_MEMBER_VOTER | RAFT_MEMBER_WITNESS, 1, 8, "w", "host=db2"},
		{4, 13, RAFT_MEMBER_LEARNER | RAFT_MEMBER_JOINING, 3, 8, "new", "host=db3"},
	{5, 14, RAFT_MEMBER_VOTER | RAFT_MEMBER_LEAVING, 3, 0, "old", ""}};
	uint8_t		bytes[512];
	size_t		size = raft_config_encode(bytes, sizeof(bytes), members, 4, 7);
	RaftConfig	config;

	check_bytes(sim, "configuration", bytes, size, configuration_hex);
	sim_check(sim, raft_config_decode(bytes, size, &config, NULL) == RAFT_DECODE_OK &&
			  config.n_members == 4 && config.highest_id == 7, "a released configuration is refused");
}

const SimTest released_tests[] = {
	{"released_frames", "unit", 0, 1, released_frames},
	{"released_greeting", "unit", 0, 1, released_greeting},
	{"released_configuration", "unit", 0, 1, released_configuration},
	{0}
};
