/*-------------------------------------------------------------------------
 *
 * greeting.c
 *	  The messages on a stream before its first frame.  Layout: greeting.h.
 *
 *-------------------------------------------------------------------------
 */
#include "raft/wire/bytes.h"
#include "raft/wire/greeting.h"

#include <string.h>

#define NUMBERS		112

/* --- introduction --- */

static size_t
put_text(uint8_t *out, const RaftBytes *text)
{
	put_u32(out, text->size);
	if (text->size > 0)
		memcpy(out + 4, text->data, text->size);
	return 4 + (size_t) text->size;
}

size_t
raft_introduction_encode(uint8_t *out, size_t out_size, const RaftIntroduction *introduction)
{
	size_t		at = NUMBERS;

	if (out_size < NUMBERS + 3 * 4 + (size_t) introduction->environment.size +
		introduction->place.size + introduction->former.size)
		return 0;
	put_u32(out, NUMBERS);
	put_u32(out + 4, introduction->id);
	put_u64(out + 8, introduction->log_id);
	put_u64(out + 16, introduction->recipient_log);
	put_u64(out + 24, introduction->boot);
	put_u64(out + 32, introduction->incarnation);
	put_u64(out + 40, introduction->last);
	put_u64(out + 48, introduction->term);
	put_u64(out + 56, introduction->major_version);
	put_u64(out + 64, introduction->upgraded_at);
	put_u64(out + 72, introduction->has_quorum);
	put_u64(out + 80, introduction->committed.index);
	put_u64(out + 88, introduction->committed.term);
	put_u64(out + 96, introduction->committed.wall_clock);
	put_u64(out + 104, introduction->architecture);
	at += put_text(out + at, &introduction->environment);
	at += put_text(out + at, &introduction->place);
	at += put_text(out + at, &introduction->former);
	return at;
}

/* Gets the next text from bytes[*at .. size].  Returns false if it does not end there. */
static bool
get_text(const uint8_t *bytes, size_t size, size_t *at, RaftBytes *field)
{
	if (*at == size)
		return true;			/* an older writer does not send it: it is empty */
	if (size - *at < 4 || get_u32(bytes + *at) > size - *at - 4)
		return false;
	field->size = get_u32(bytes + *at);
	field->data = bytes + *at + 4;
	*at += 4 + (size_t) field->size;

	return true;
}

RaftDecodeResult
raft_introduction_decode(const uint8_t *bytes, size_t size, RaftIntroduction *introduction)
{
	uint8_t		numbers[NUMBERS] = {0};
	size_t		at;

	memset(introduction, 0, sizeof(*introduction));
	if (size < 4 || get_u32(bytes) < 4 || get_u32(bytes) > size)
		return RAFT_DECODE_SHORT;
	at = get_u32(bytes);
	memcpy(numbers, bytes, at < NUMBERS ? at : NUMBERS);

	introduction->id = get_u32(numbers + 4);
	introduction->log_id = get_u64(numbers + 8);
	introduction->recipient_log = get_u64(numbers + 16);
	introduction->boot = get_u64(numbers + 24);
	introduction->incarnation = get_u64(numbers + 32);
	introduction->last = get_u64(numbers + 40);
	introduction->term = get_u64(numbers + 48);
	introduction->major_version = get_u64(numbers + 56);
	introduction->upgraded_at = get_u64(numbers + 64);
	introduction->has_quorum = get_u64(numbers + 72) != 0;
	introduction->committed.index = get_u64(numbers + 80);
	introduction->committed.term = get_u64(numbers + 88);
	introduction->committed.wall_clock = get_u64(numbers + 96);
	introduction->architecture = get_u64(numbers + 104);
	if (!get_text(bytes, size, &at, &introduction->environment) ||
		!get_text(bytes, size, &at, &introduction->place) ||
		!get_text(bytes, size, &at, &introduction->former))
		return RAFT_DECODE_SHORT;
	if (introduction->id == 0 || introduction->log_id == 0 || introduction->boot == 0 ||
		introduction->incarnation == 0 || introduction->former.size % 8 != 0)
		return RAFT_DECODE_MALFORMED;
	return RAFT_DECODE_OK;
}

bool
raft_introduction_remembers(const RaftIntroduction *introduction, uint64_t incarnation)
{
	for (uint32_t at = 0; at < introduction->former.size; at += 8)
		if (get_u64(introduction->former.data + at) == incarnation)
			return true;
	return false;
}

/* --- hello --- */

void
raft_hello_encode(uint8_t out[RAFT_HELLO_BYTES], uint16_t version)
{
	put_u16(out, version);
}

uint16_t
raft_hello_decode(const uint8_t *bytes, size_t size)
{
	return size < RAFT_HELLO_BYTES ? 0 : get_u16(bytes);
}
