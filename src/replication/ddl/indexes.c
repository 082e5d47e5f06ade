/*-------------------------------------------------------------------------
 *
 * indexes.c
 *	  The step that says in which state an index is, and its replay.
 *
 * On other nodes an invalid index is only a definition, without entries.  It has the leader's name,
 * and later DDL finds it, but it rejects no row.  They build it when it has become valid on the
 * leader, which has then checked all rows before that entry.
 *
 * REINDEX can also make an index valid that only the leader has, so each step has the definition.
 *
 * A segment contains the state, the names of the schema, the table and the index, and what
 * raft_ddl_encode() appends.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/indexes.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/pg_index.h"
#include "replication/ddl/ddl.h"
#include "replication/ddl/replay.h"
#include "replication/indexes/build.h"
#include "replication/indexes/invalid.h"
#include "replication/indexes/unbuilt.h"
#include "replication/writeset/steps.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "util/privileges.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/ruleutils.h"
#include "utils/syscache.h"

RaftIndexState
raft_index_state(Oid index)
{
	HeapTuple	tuple = SearchSysCache1(INDEXRELID, ObjectIdGetDatum(index));
	Form_pg_index form;
	RaftIndexState state;

	if (!HeapTupleIsValid(tuple))
		return RAFT_INDEX_ABSENT;
	form = (Form_pg_index) GETSTRUCT(tuple);
	state = form->indisvalid || raft_is_unbuilt(index) ? RAFT_INDEX_VALID :
		form->indislive ? RAFT_INDEX_INVALID : RAFT_INDEX_DEAD;
	ReleaseSysCache(tuple);
	return state;
}

bool
raft_index_has_changed(Oid index)
{
	HeapTuple	tuple = SearchSysCache1(INDEXRELID, ObjectIdGetDatum(index));
	bool		has_changed;

	if (!HeapTupleIsValid(tuple))
		return false;
	has_changed = TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetXmin(tuple->t_data));
	ReleaseSysCache(tuple);
	return has_changed;
}

/* --- the leader --- */

static void
set(const char *name, const char *value)
{
	(void) set_config_option(name, value, PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, 0,
							 false);
}

/* Parsing can call a domain's check, and a superuser's VACUUM must not lend its privileges. */
static void
encode_definition(StringInfo out, Relation table, Oid index)
{
	RaftSelf	self;
	char	   *text;

	raft_become_user(table->rd_rel->relowner, RAFT_INERT, &self);
	set("datestyle", "ISO");	/* with other settings, the text of a constant can lose something */
	set("intervalstyle", "postgres");
	set("extra_float_digits", "1");
	text = pg_get_indexdef_string(index);
	raft_ddl_encode(out, text, strlen(text));
	raft_become_self(&self);	/* also restores the settings */
}

/* We prefer the user's text: a deparsed expression does not always parse to the same one. */
void
raft_index_add_step(Oid index, const char *text)
{
	Relation	table = table_open(IndexGetRelation(index, false), AccessShareLock);
	char		state[] = {(char) raft_index_state(index), '\0'};
	StringInfoData data;

	initStringInfo(&data);
	raft_ddl_put_string(&data, state);
	raft_ddl_put_string(&data, get_namespace_name(RelationGetNamespace(table)));
	raft_ddl_put_string(&data, RelationGetRelationName(table));
	raft_ddl_put_string(&data, get_rel_name(index));
	if (text != NULL)
		raft_ddl_encode(&data, text, strlen(text));
	else
		encode_definition(&data, table, index);
	table_close(table, NoLock);
	raft_step_add(RAFT_SEGMENT_INDEX, data.data, data.len);
}

/* --- replay --- */

typedef struct Step
{
	RaftIndexState state;
	const char *schema;
	const char *table;
	const char *index;
} Step;

/*
 * A new file locks the table's readers out, since the planner opens even an invalid index.  But it
 * gets one only if its own is not empty, as on a former leader.
 */
static void
build(Relation table, Oid oid)
{
	Relation	index = index_open(oid, RowExclusiveLock);

	if (RelationGetNumberOfBlocks(index) > 0)
		LockRelation(index, AccessExclusiveLock);
	index_close(index, NoLock);
	raft_index_provide(table, oid);
}

static void
advance(Oid oid, Oid index, RaftIndexState state)
{
	Relation	table = table_open(oid, NoLock);
	RaftSelf	self;

	raft_become_user(table->rd_rel->relowner, RAFT_INERT, &self);
	if (state == RAFT_INDEX_VALID)
		build(table, index);
	else if (raft_index_state(index) != RAFT_INDEX_DEAD)
	{
		LockRelation(table, AccessExclusiveLock);	/* a query may be using the index */
		raft_invalid_set(index);
		if (state == RAFT_INDEX_DEAD)
			index_set_state_flags(index, INDEX_DROP_SET_DEAD);
		CommandCounterIncrement();
	}
	raft_become_self(&self);
	table_close(table, NoLock);
}

static void
replay_step(Oid role, const char *text, const void *arg)
{
	const Step *step = arg;
	Oid			table = raft_ddl_lock_relation(step->schema, step->table, ShareLock);
	Oid			index = get_relname_relid(step->index, get_rel_namespace(table));
	RaftSelf	self;

	if (IndexGetRelation(index, true) != table)
	{
		raft_become_user(role, RAFT_INERT, &self);
		index = raft_invalid_define(table, step->index, text);
		raft_become_self(&self);
	}
	if (raft_index_state(index) != step->state)
		advance(table, index, step->state);
}

void
raft_index_replay(const char *data, Size size)
{
	const char *end = data + size;
	Step		step;

	step.state = (RaftIndexState) raft_ddl_take_string(&data, end)[0];
	step.schema = raft_ddl_take_string(&data, end);
	step.table = raft_ddl_take_string(&data, end);
	step.index = raft_ddl_take_string(&data, end);
	raft_ddl_replay_with(data, end - data, replay_step, &step);
}
