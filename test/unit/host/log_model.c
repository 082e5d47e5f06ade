/*-------------------------------------------------------------------------
 *
 * log_model.c
 *	  A model of a log in memory, and random changes that depend on a seed.
 *
 *-------------------------------------------------------------------------
 */
#include "log_model.h"

const ModelEntry *
log_model_entry(const LogModel *model, RaftIndex index)
{
	return &model->entries[index % MODEL_ENTRIES];
}

/* Returns InvalidBlockNumber for a page that has none. */
BlockNumber
log_model_block(const LogModel *model, uint64 page_no)
{
	uint64		page = model->map.first_page;

	for (uint32 i = 0; i < model->map.n_extents; i++)
	{
		for (uint32 k = 0; k < model->map.extents[i].n_blocks; k++)
		{
			if (page++ == page_no)
				return model->map.extents[i].start + k;
		}
	}
	return InvalidBlockNumber;
}

/* Returns the page after the last one of the log. */
static uint64
begun_pages(const LogModel *model)
{
	return (model->tail + RAFT_PAGE_PAYLOAD - 1) / RAFT_PAGE_PAYLOAD;
}

/* Returns true if the block contains a page of the log. */
bool
log_model_holds_page(const LogModel *model, BlockNumber block)
{
	for (uint64 page = raft_page_of(model->first_pos); page < begun_pages(model); page++)
	{
		if (log_model_block(model, page) == block)
			return true;
	}
	return false;
}

/* Returns the number of free bytes: counts pages until one has no block. */
uint64
log_model_free(const LogModel *model)
{
	uint64		next = begun_pages(model);

	while (log_model_block(model, next) != InvalidBlockNumber)
		next++;
	return next * RAFT_PAGE_PAYLOAD - model->tail;
}

const char *
log_model_adopt(LogModel *model, const RaftPageMap *map)
{
	bool		used[RAFT_RING_BLOCK + MAX_PAGES] = {0};
	BlockNumber block;

	for (uint64 page = raft_page_of(model->first_pos); page < begun_pages(model); page++)
	{
		if (model->map.n_extents > 0 && raft_page_block(map, page) != log_model_block(model, page))
			return "a page in use has got another block";
	}
	model->map = *map;
	for (uint64 page = raft_page_of(model->first_pos);
		 (block = log_model_block(model, page)) != InvalidBlockNumber; page++)
	{
		if (block < RAFT_RING_BLOCK || (page >= begun_pages(model) && block >= model->limit))
			return "a new page has a block that it must not use";
		if (used[block])
			return "two pages have one block";
		used[block] = true;
	}
	for (block = RAFT_RING_BLOCK; block < model->limit && map->n_extents < RAFT_MAX_EXTENTS; block++)
	{
		if (!used[block])
			return "a free block is left unused";
	}
	return NULL;
}

RaftIndex
log_model_config_below(const LogModel *model, RaftIndex index)
{
	while (index >= model->first && log_model_entry(model, index)->kind != RAFT_ENTRY_CONFIG)
		index--;
	return index >= model->first ? index : model->base_config;
}

static uint64
clock_of(const ModelEntry *entry)
{
	return entry->serial == 0 ? 0 : 1000000 + entry->serial;
}

/* Returns the clock of the newest entry, even if it was dropped. */
uint64
log_model_clock(const LogModel *model)
{
	return model->first > model->last ? model->base_clock :
		clock_of(log_model_entry(model, model->last));
}

/* --- entries --- */

static uint32
build_config(uint8 *out, uint64 serial)
{
	static const char conninfo[RAFT_MAX_CONNINFO];
	RaftMemberInfo members[RAFT_MAX_MEMBERS] = {0};

	/* 2 at first: a new log changes a single member's */
	uint32		n = 1 + (serial + 1) % RAFT_MAX_MEMBERS;
	char		names[RAFT_MAX_MEMBERS][16];

	for (uint32 i = 0; i < n; i++)
	{
		snprintf(names[i], sizeof(names[i]), "n%u", (uint32) (serial * 100 + i) % 1000000);
		members[i].id = i + 1;
		members[i].log_id = serial + 1;
		members[i].flags = RAFT_MEMBER_VOTER;
		members[i].name = names[i];
		members[i].name_size = strlen(names[i]);
		members[i].conninfo = conninfo;
		members[i].conninfo_size = (serial * 37 + i * 11) % (RAFT_MAX_CONNINFO + 1);
	}
	return (uint32) raft_config_encode(out, RAFT_MAX_CONFIG_BYTES, members, n, 0);
}

/* Returns 256 bytes that begin with "first", each of which is 7 more than the one before. */
static const uint8 *
steps_from(uint8 first)
{
	static uint8 steps[256][256];

	if (steps[first][0] == steps[first][1])
	{
		for (int i = 0; i < 256; i++)
			steps[first][i] = (uint8) (first + i * 7);
	}
	return steps[first];
}

void
log_model_data(StringInfo out, const ModelEntry *entry)
{
	uint8		config[RAFT_MAX_CONFIG_BYTES];

	if (entry->kind == RAFT_ENTRY_CONFIG)
	{
		(void) build_config(config, entry->serial);
		appendBinaryStringInfo(out, (char *) config, entry->size);
		return;
	}
	enlargeStringInfo(out, entry->size);
	for (uint32 i = 0; i < entry->size; i += 256)
		memcpy(out->data + out->len + i, steps_from((uint8) (entry->serial * 31 + (i >> 8))),
			   Min(256, entry->size - i));
	out->len += entry->size;
	out->data[out->len] = '\0';
}

void
log_model_record(StringInfo out, RaftIndex index, const ModelEntry *entry)
{
	RaftEntry	decoded = {.term = entry->term,.kind = entry->kind,.size = entry->size};
	int			start = out->len;

	/* a new log creates its first entry itself */
	if (entry->serial != 0)
	{
		decoded.clock = clock_of(entry);
		decoded.origin.node = 1;
		decoded.origin.serial = entry->serial;
		decoded.origin.slot = entry->serial % 7;
	}
	enlargeStringInfo(out, RAFT_RECORD_HEADER + entry->size);
	out->len += RAFT_RECORD_HEADER;
	log_model_data(out, entry);
	decoded.data = (uint8 *) out->data + start + RAFT_RECORD_HEADER;
	raft_record_header((uint8 *) out->data + start, index, &decoded);
}

void
log_model_init(LogModel *model, uint64 seed)
{
	uint8		config[RAFT_MAX_CONFIG_BYTES];
	ModelEntry *entry = &model->entries[1];

	memset(model, 0, sizeof(*model));
	pg_prng_seed(&model->random, seed);
	model->limit = RAFT_RING_BLOCK + 6 + draw(model, 20);
	model->next_serial = 1;
	if (seed % 4 == 0)
		return;					/* it joins a group, and begins after what the others have */
	model->term = 1;
	model->first = model->last = 1;
	entry->term = 1;
	entry->kind = RAFT_ENTRY_CONFIG;
	entry->size = build_config(config, 0);
	model->tail = RAFT_RECORD_HEADER + entry->size;
}

/* --- changes --- */

/* Draws the size of the data of a record that begins at pos and may use room bytes altogether. */
static uint32
draw_size(LogModel *model, uint64 pos, uint64 room)
{
	uint64		to_boundary = RAFT_PAGE_PAYLOAD - (pos + RAFT_RECORD_HEADER) % RAFT_PAGE_PAYLOAD;
	uint64		most = room - RAFT_RECORD_HEADER;
	uint64		size;

	switch (draw(model, 32))
	{
		case 0:
			size = most;		/* all the room */
			break;
		case 1:
			size = draw(model, 4 * RAFT_PAGE_PAYLOAD);
			break;
		case 2:
			size = to_boundary; /* the next record starts on a new page */
			break;
		case 3:
			size = to_boundary + draw(model, 9) - Min(to_boundary, 4);	/* or nearly so */
			break;
		case 4:
		case 5:
		case 6:
		case 7:
			size = draw(model, 3000);
			break;
		default:
			size = draw(model, 200);
			break;
	}
	return (uint32) Min(size, most);
}

static void
draw_entries(LogModel *model, LogChange *change, RaftTerm low, uint64 pos, uint64 room)
{
	uint8		config[RAFT_MAX_CONFIG_BYTES];
	uint32		n = draw(model, 8) == 0 ? draw(model, MAX_CHANGE + 1) : draw(model, 8);
	RaftWrite  *write = &change->write;

	while (write->n_entries < n && room >= RAFT_RECORD_HEADER)
	{
		ModelEntry *entry = &change->entries[write->n_entries];

		entry->serial = model->next_serial++;
		entry->kind = RAFT_ENTRY_COMMAND;
		entry->size = draw_size(model, pos, room);
		if (draw(model, 25) == 0)
		{
			uint32		size = build_config(config, entry->serial);

			if (RAFT_RECORD_HEADER + size <= room)
			{
				entry->kind = RAFT_ENTRY_CONFIG;
				entry->size = size;
			}
		}
		/* mostly the current term, otherwise one that the new leader already had in its log */
		entry->term = draw(model, 4) == 0 ? low + draw(model, (uint32) (write->term - low + 1)) :
			write->term;
		low = entry->term;
		entry->pos = pos;
		pos += RAFT_RECORD_HEADER + entry->size;
		room -= RAFT_RECORD_HEADER + entry->size;
		write->n_entries++;
	}
}

static void
draw_write(LogModel *model, LogChange *change)
{
	RaftWrite  *write = &change->write;
	RaftIndex	low = Max(model->commit + 1, model->first);
	uint64		pos = model->tail;
	uint64		room = log_model_free(model);

	write->term = model->term + (draw(model, 4) == 0 ? 1 + draw(model, 3) : 0);
	write->vote = write->term > model->term || (model->vote == 0 && draw(model, 10) == 0) ? draw(model, 4) : model->vote;
	write->lease_length = draw(model, 10) == 0 ? draw(model, 1000) : model->lease_length;
	write->first = model->last + 1;
	if (draw(model, 4) == 0 && low <= model->last)
	{
		write->truncate_from = write->first = model->last -
			draw(model, (uint32) Min(model->last - low + 1, 60));
		pos = log_model_entry(model, write->first)->pos;
		room += model->tail - pos;
	}
	else if (draw(model, 30) == 0)
		write->truncate_from = model->last + 1; /* there is nothing to truncate */

	if (draw(model, 6) > 0)
		draw_entries(model, change,
					 write->first > model->first ? log_model_entry(model, write->first - 1)->term :
					 Max(model->base_term, 1), pos, room);
	if (draw(model, 3) == 0)
		change->commit = model->commit + draw(model, 20);
}

/* Draws a new base at an index where the log has another entry, or none. */
void
log_model_draw_base(LogModel *model, LogChange *change)
{
	RaftLogBase *base = &change->base;
	ModelEntry *config = &change->base_config;
	uint8		data[RAFT_MAX_CONFIG_BYTES];

	memset(change, 0, offsetof(LogChange, entries));
	base->index = model->commit + 1 + draw(model, draw(model, 2) == 0 ? 3 : 2000);
	base->term = model->term + 1 + draw(model, 3);
	if (base->index > model->last && draw(model, 2) == 0 && model->term > 0)
		base->term = model->term;
	base->clock = 5000000 + model->next_serial;
	base->config_index = base->index - draw(model, (uint32) Min(base->index, 50));
	config->term = base->term;
	config->kind = RAFT_ENTRY_CONFIG;
	config->serial = model->next_serial++;
	config->size = base->config_size = build_config(data, config->serial);

	base->known_in = base->term + draw(model, 3);
	change->write.term = Max(model->term, base->known_in);
	change->write.vote = change->write.term > model->term ? 0 : model->vote;
}

/* The log has the entry already. */
void
log_model_know_base(LogModel *model, LogChange *change)
{
	change->base.index = model->first + draw(model, (uint32) (model->commit - model->first + 1));
	change->base.term = log_model_entry(model, change->base.index)->term;
	change->base.config_index = 1;
	model->term = change->write.term;
	model->vote = change->write.vote;
}

void
log_model_draw(LogModel *model, LogChange *change)
{
	bool		full =
		log_model_free(model) < (uint64) (model->limit - RAFT_RING_BLOCK) * RAFT_PAGE_PAYLOAD / 4;

	memset(change, 0, offsetof(LogChange, entries));
	if (model->first <= model->last && draw(model, full ? 3 : 40) == 0)
		change->compact = draw(model, 8) == 0 ? model->last :
			model->first + draw(model, (uint32) (model->last - model->first + 1));
	else if (draw(model, 150) == 0)
		log_model_draw_base(model, change);
	else
		draw_write(model, change);
}

static void
compact(LogModel *model, RaftIndex index)
{
	RaftIndex	config = log_model_config_below(model, index);
	const ModelEntry *entry = log_model_entry(model, index);

	if (config >= model->first)
	{
		model->base_config = config;
		model->base_config_entry = *log_model_entry(model, config);
	}
	model->base_term = entry->term;
	model->base_clock = clock_of(entry);
	model->first_pos = entry->pos + RAFT_RECORD_HEADER + entry->size;
	model->first = index + 1;
	model->commit = Max(model->commit, index);
}

static void
begin_behind(LogModel *model, const LogChange *change)
{
	const RaftLogBase *base = &change->base;

	model->term = change->write.term;
	model->vote = change->write.vote;
	model->first = base->index + 1;
	model->last = model->commit = base->index;
	model->base_term = base->term;
	model->base_clock = base->clock;
	model->base_config = base->config_index;
	model->base_config_entry = change->base_config;
	model->first_pos = model->tail =
		(model->tail + RAFT_PAGE_PAYLOAD - 1) / RAFT_PAGE_PAYLOAD * RAFT_PAGE_PAYLOAD;
}

void
log_model_apply(LogModel *model, const LogChange *change)
{
	const RaftWrite *write = &change->write;

	if (change->compact != 0)
	{
		compact(model, change->compact);
		return;
	}
	if (change->base.index != 0)
	{
		begin_behind(model, change);
		return;
	}
	model->term = write->term;
	model->vote = write->vote;
	model->lease_length = write->lease_length;
	if (write->truncate_from != 0 && write->truncate_from <= model->last)
	{
		model->tail = log_model_entry(model, write->truncate_from)->pos;
		model->last = write->truncate_from - 1;
	}
	for (uint32 i = 0; i < write->n_entries; i++)
	{
		const ModelEntry *entry = &change->entries[i];

		model->entries[++model->last % MODEL_ENTRIES] = *entry;
		model->tail = entry->pos + RAFT_RECORD_HEADER + entry->size;
	}
	model->commit = Max(model->commit, Min(change->commit, model->last));
}
