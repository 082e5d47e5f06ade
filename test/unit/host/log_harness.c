/*-------------------------------------------------------------------------
 *
 * log_harness.c
 *	  Changes a log and its model in the same way, and compares them.
 *
 * The log is stored in an empty table of any kind, because src/server/log only needs its file.
 *
 *-------------------------------------------------------------------------
 */
#include "log_model.h"

#include "access/relation.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "utils/memutils.h"
#include "utils/rel.h"

/* --- opening --- */

/* Simulates a restart of the server, with new shared memory. */
static void
renew_shared(LogTest *test)
{
	int			saved_kb = raft_ring_size_kb;

	raft_ring_size_kb = test->ring_kb;
	test->shared = palloc(raft_log_shmem_size());
	raft_log_shmem_init(test->shared);
	raft_ring_size_kb = saved_kb;
	test->has_view = false;
}

/* The sizes of the rings depend on the seed. */
LogTest *
log_test_create(Oid table, uint64 seed)
{
	LogTest    *test = palloc0(sizeof(LogTest));
	Relation	relation = relation_open(table, AccessShareLock);

	test->file = raft_rel_file(relation);
	relation_close(relation, NoLock);
	log_model_init(&test->model, seed);
	pg_prng_seed(&test->random, ~seed);
	test->ring_kb = 4 << (2 * draw(test, 3));

	test->identity.node = 1;
	test->identity.system_identifier = GetSystemIdentifier();
	test->identity.timeline = GetWALInsertionTimeLine();
	test->identity.database = MyDatabaseId;
	test->context = AllocSetContextCreate(CurrentMemoryContext, "raft log test",
										  ALLOCSET_DEFAULT_SIZES);
	initStringInfo(&test->records);
	initStringInfo(&test->copy);
	renew_shared(test);
	return test;
}

/* Remembers the installed snapshot, as raft.installed does. */
static void
install(LogTest *test)
{
	StringInfoData config;

	initStringInfo(&config);
	log_model_data(&config, &test->change.base_config);
	memcpy(test->installed_config, config.data, config.len);
	pfree(config.data);
	test->installed = test->change.base;
	test->installed.config = test->installed_config;
}

/*
 * Simulates a server that crashes after it has installed a snapshot of the state machine, and
 * before its log begins after that snapshot.
 */
void
log_test_install_unfinished(LogTest *test)
{
	log_model_draw_base(&test->model, &test->change);

	/* Sometimes the snapshot is at an entry of the log.  A node that joins has no entry yet. */
	if (test->model.first <= test->model.commit && draw(test, 3) == 0 && test->model.last != 0)
		log_model_know_base(&test->model, &test->change);
	else
		log_model_apply(&test->model, &test->change);
	install(test);
}

static void
adopt_map(LogTest *test)
{
	const char *wrong = log_model_adopt(&test->model, &test->writer->meta.map);

	expect(test, wrong == NULL, wrong);
}

/* A start would use the whole file, which is 1 MB. */
static void
force_limit(LogTest *test)
{
	RaftLogWriter *writer = test->writer;

	writer->limit = test->model.limit;
	raft_log_plan(&writer->meta, writer->limit);
	raft_meta_seal(&writer->meta);
	XLogFlush(raft_pages_write(writer->pages, &writer->meta, writer->meta.tail, 0, 0, NULL, 0));
	raft_ring_set_map(test->shared, &writer->meta.map);
	adopt_map(test);
}

void
log_test_open(LogTest *test)
{
	MemoryContext caller = CurrentMemoryContext;
	int			saved_mb = raft_max_log_size_mb;
	StringInfoData bootstrap;

	initStringInfo(&bootstrap);
	log_model_data(&bootstrap, log_model_entry(&test->model, 1));
	MemoryContextReset(test->context);
	test->writer = NULL;
	if (draw(test, 3) == 0)
	{
		pfree(test->shared);
		renew_shared(test);
	}

	MemoryContextSwitchTo(test->context);
	raft_max_log_size_mb = test->searches ? 0 : 1;
	PG_TRY();
	{
		test->writer = raft_log_open(test->shared, test->file, &test->identity,
									 (uint8 *) bootstrap.data, bootstrap.len,
									 test->installed.index == 0 ? NULL : &test->installed,
									 &test->recovery);
	}
	PG_FINALLY();
	{
		raft_max_log_size_mb = saved_mb;
	}
	PG_END_TRY();
	test->warm = raft_log_reader_create(test->shared, test->file);
	test->cold = raft_log_reader_create(NULL, test->file);
	MemoryContextSwitchTo(caller);
	pfree(bootstrap.data);
	force_limit(test);
}

/* Creates the log, with a ring of pages so small that it wraps around all the time. */
void
log_test_begin(LogTest *test)
{
	if (test->model.last == 0)
		log_test_install_unfinished(test);
	log_test_open(test);
	test->boot_count = test->recovery.boot_count;
	log_test_open(test);
	log_test_check_recovery(test);
}

/* --- changing --- */

void
log_test_change(LogTest *test)
{
	LogChange  *change = &test->change;

	log_model_draw(&test->model, change);
	if (change->compact != 0)
		raft_log_compact(test->writer, change->compact);
	else if (change->base.index != 0)
	{
		install(test);
		raft_log_restart_after(test->writer, change->write.term, change->write.vote,
							   &test->installed);
	}
	else
	{
		resetStringInfo(&test->records);
		for (uint32 i = 0; i < change->write.n_entries; i++)
			log_model_record(&test->records, change->write.first + i, &change->entries[i]);
		raft_log_write(test->writer, &change->write, test->records.data, test->records.len,
					   change->commit);
	}
	log_model_apply(&test->model, change);
	if (change->compact != 0 || change->base.index != 0)
		adopt_map(test);
}

/* Changes the limit.  A higher one is always accepted; a lower one only if it leaves room. */
void
log_test_resize(LogTest *test)
{
	LogModel   *model = &test->model;
	BlockNumber limit = RAFT_RING_BLOCK + 6 + draw(test, draw(test, 2) ? 20 : MAX_PAGES - 5);
	bool		is_lower = limit < model->limit;
	uint64		free = log_model_free(model);

	if (!raft_log_set_limit(test->writer, limit))
	{
		expect(test, limit <= model->limit, "a log that is to grow stays as it is");
		expect(test, !is_lower || model->first <= model->last, "an empty log does not shrink");
		return;
	}
	model->limit = limit;
	if (model->first > model->last)
	{
		expect(test, raft_page_map_blocks(&test->writer->meta.map) <= limit,
			   "an empty log keeps blocks that it does not need");
		model->first_pos = model->tail = test->writer->meta.tail;	/* perhaps on the next page */
	}
	adopt_map(test);
	expect(test, !is_lower || log_model_free(model) >= Min(free, limit / 8 * RAFT_PAGE_PAYLOAD),
		   "a log has little room after a change of size");
}

/* --- comparing --- */

static void
check_runs(LogTest *test)
{
	const LogModel *model = &test->model;
	const RaftBoot *boot = &test->recovery.boot;
	uint32		n = 0;

	for (RaftIndex i = model->first; i <= model->last; i++)
	{
		RaftTerm	term = log_model_entry(model, i)->term;

		if (i > model->first && term == log_model_entry(model, i - 1)->term)
			continue;
		if (n == boot->n_runs || boot->runs[n].first != i || boot->runs[n].term != term)
		{
			expect(test, false, "recovery finds another run of terms");
			return;
		}
		n++;
	}
	expect(test, n == boot->n_runs, "recovery finds a run of terms too many");
}

/* Checks a few of the newest ones, starting with the last. */
static void
check_configs(LogTest *test)
{
	const LogModel *model = &test->model;
	const RaftBoot *boot = &test->recovery.boot;
	RaftIndex	index = log_model_config_below(model, model->last);
	uint32		left = boot->n_configs;

	for (int i = 0; i < RAFT_MAX_CONFIGS && index != 0; i++)
	{
		const ModelEntry *entry = index == model->base_config ? &model->base_config_entry :
			log_model_entry(model, index);

		resetStringInfo(&test->copy);
		log_model_data(&test->copy, entry);
		if (left == 0 || boot->configs[left - 1].index != index ||
			test->recovery.config_size[left - 1] != entry->size ||
			memcmp(test->recovery.config_data[left - 1], test->copy.data, entry->size) != 0)
		{
			expect(test, false, "recovery finds another configuration");
			return;
		}
		left--;
		index = index < model->first ? 0 : log_model_config_below(model, index - 1);
	}
	expect(test, left == 0, "recovery finds a configuration too many");
}

void
log_test_check_recovery(LogTest *test)
{
	const LogModel *model = &test->model;
	const RaftBoot *boot = &test->recovery.boot;

	expect(test, boot->term == model->term && boot->vote == model->vote,
		   "another term or vote is recovered");
	expect(test, boot->lease_length == model->lease_length, "another lease length is recovered");
	expect(test, boot->first == model->first && boot->last == model->last,
		   "other entries are recovered");
	expect(test, boot->base_term == model->base_term,
		   "the term below the first entry is another one");
	expect(test, boot->commit == model->commit, "another commit index is recovered");
	expect(test, test->recovery.clock == log_model_clock(model), "another clock is recovered");
	expect(test, test->boot_count == 0 || test->recovery.boot_count == test->boot_count + 1,
		   "the starts are counted wrongly");
	expect(test, test->recovery.n_former_starts ==
		   Min(test->recovery.boot_count - 1, RAFT_LOG_MAX_STARTS), "a start was forgotten");
	test->boot_count = test->recovery.boot_count;
	if (test->wrong)
		return;
	check_runs(test);
	check_configs(test);
}

void
log_test_check_positions(LogTest *test)
{
	const LogModel *model = &test->model;
	RaftLogReader *readers[] = {test->warm, test->cold};

	for (int i = 0; i < 2; i++)
	{
		RaftIndex	first;
		RaftIndex	last;
		BlockNumber n_pages;

		raft_log_reader_range(readers[i], &first, &last, &n_pages);
		expect(test, first == model->first && last == model->last,
			   "a reader sees another first or last entry");
		expect(test, n_pages == raft_page_of(model->tail) - raft_page_of(model->first_pos) + 1,
			   "a reader sees other pages in use");
	}
	expect(test, raft_log_free(test->writer) == log_model_free(model),
		   "the free room is another one");
	expect(test, test->writer->meta.term == model->term && test->writer->meta.vote == model->vote,
		   "another term or vote is written");
}

/* Returns true if these are the records that start with first. */
static bool
same_records(LogTest *test, RaftIndex first, RaftIndex last, const StringInfo got)
{
	resetStringInfo(&test->records);
	for (RaftIndex i = first; i <= last; i++)
		log_model_record(&test->records, i, log_model_entry(&test->model, i));
	return got->len == test->records.len && memcmp(got->data, test->records.data, got->len) == 0;
}

/* Returns the last entry that a reader should get. */
static RaftIndex
end_of_batch(const LogModel *model, RaftIndex first, RaftIndex last, uint64 max_bytes)
{
	RaftIndex	end = first;
	uint64		start = log_model_entry(model, first)->pos;

	if (first < model->first || first > Min(last, model->last))
		return 0;
	last = Min(last, model->last);
	for (RaftIndex i = first + 1; i <= last; i++)
	{
		const ModelEntry *entry = log_model_entry(model, i);

		if (entry->pos + RAFT_RECORD_HEADER + entry->size - start > max_bytes)
			break;
		end = i;
	}
	return end;
}

static void
check_batch(LogTest *test, RaftLogReader *reader, RaftIndex first, RaftIndex last, uint32 max_bytes)
{
	RaftIndex	wanted = end_of_batch(&test->model, first, last, max_bytes);
	RaftIndex	end;
	uint32		bytes;

	resetStringInfo(&test->copy);
	end = raft_log_read(reader, first, last, max_bytes, &test->copy);
	expect(test, end == wanted, "a reader gets more or fewer entries than it asked for");
	if (end == 0 || test->wrong)
	{
		expect(test, test->copy.len == 0, "bytes without entries are read");
		return;
	}
	expect(test, same_records(test, first, end, &test->copy),
		   "a reader gets bytes that nobody has written there");
	expect(test, raft_log_batch_end(reader, first, last, max_bytes, &bytes) == wanted &&
		   bytes == (uint32) test->copy.len, "a batch is measured wrongly");
}

/* Reads a random range, which may be partly outside the log. */
void
log_test_check_read(LogTest *test, RaftLogReader *reader)
{
	const LogModel *model = &test->model;
	uint32		n = (uint32) (model->last - model->first + 1);
	RaftIndex	first = model->first + draw(test, n + 3);
	uint32		max_bytes = draw(test, 4) == 0 ? draw(test, 300) : draw(test, 100000);

	first -= Min(first - 1, 1);
	if (draw(test, 2) == 0 && model->last > 10)
		first = model->last - draw(test, 10);	/* the tail, which is read most often */
	check_batch(test, reader, first, first + draw(test, n + 3), max_bytes);
}

void
log_test_check_all(LogTest *test, RaftLogReader *reader)
{
	RaftIndex	next = test->model.first;

	while (next <= test->model.last && test->wrong == NULL)
	{
		RaftIndex	end;

		resetStringInfo(&test->copy);
		end = raft_log_read(reader, next, test->model.last, 64 * 1024, &test->copy);
		expect(test, end >= next && same_records(test, next, end, &test->copy),
			   "not all entries are what was written");
		next = end + 1;
		CHECK_FOR_INTERRUPTS();
	}
}

/*
 * The writer overtakes a reader that has read the positions.  What the reader then copies from
 * the ring, and what it finds out about positions, must be unchanged or detected as invalid.
 */
void
log_test_check_view(LogTest *test)
{
	RaftIndex	first;
	RaftIndex	end;
	uint64		pos;
	Size		bytes;

	if (!test->has_view)
	{
		test->has_view = raft_ring_view(test->shared, test->file, &test->view) &&
			test->view.first_index <= test->view.last_index;
		return;
	}
	first = test->view.last_index -
		draw(test, (uint32) (test->view.last_index - test->view.first_index + 1));
	resetStringInfo(&test->copy);
	end = raft_ring_read(test->shared, first, test->view.last_index, draw(test, 10000), &bytes,
						 &test->copy);
	if (end != 0 && raft_ring_unchanged(test->shared, &test->view))
		expect(test, same_records(test, first, end, &test->copy),
			   "a reader believes what was overwritten in the ring");
	if (raft_ring_position(test->shared, first, &pos) &&
		raft_ring_unchanged(test->shared, &test->view))
		expect(test, pos == log_model_entry(&test->model, first)->pos,
			   "a reader believes a position that was overwritten");
	test->has_view = draw(test, 4) > 0;
}

/*
 * Checks the last entry to drop in order to free this many bytes: dropping one less is not enough.
 */
void
log_test_check_freeing(LogTest *test)
{
	const LogModel *model = &test->model;
	uint64		bytes = draw(test, model->limit * RAFT_PAGE_PAYLOAD);
	RaftIndex	index = raft_log_index_to_free(draw(test, 2) ? test->warm : test->cold, bytes);
	uint64		page_no = raft_page_of(model->first_pos) +
		(bytes + RAFT_PAGE_PAYLOAD - 1) / RAFT_PAGE_PAYLOAD;

	expect(test, index >= model->first - 1 && index <= model->last,
		   "dropping entries that are not there is advised");
	if (test->wrong)
		return;
	if (index < model->last)
		expect(test, raft_page_of(log_model_entry(model, index + 1)->pos) >= page_no,
			   "too few entries are dropped to free bytes");
	if (index >= model->first)
		expect(test, raft_page_of(log_model_entry(model, index)->pos) < page_no,
			   "too many entries are dropped to free bytes");
}
