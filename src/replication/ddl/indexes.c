/*-------------------------------------------------------------------------
 *
 * indexes.c
 *	  The step that says in which state an index is, and its replay.
 *
 * On other nodes an invalid index is only a definition, without entries.  It has the leader's name,
 * and later DDL finds it, but it rejects no row.  They build it when it has become valid on the
 * leader, which has then checked all rows before that entry.
 *
 * REINDEX can also make an index valid that only the leader has, so a statement's first step has
 * the definition.  Later ones need no role, and so no lock that could deadlock with the table's.
 *
 * A segment contains the state, the names of the schema, the table and the index, and with the
 * definition what raft_ddl_encode() appends.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/indexes.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/index.h"
#include "catalog/pg_index.h"
#include "replication/ddl/computed.h"
#include "replication/ddl/ddl.h"
#include "replication/ddl/replay.h"
#include "replication/indexes/build.h"
#include "replication/indexes/invalid.h"
#include "replication/indexes/path.h"
#include "replication/indexes/unbuilt.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/writeset.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "util/privileges.h"
#include "utils/acl.h"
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

/* Parsing can call a domain's check, and a superuser's VACUUM must not lend its privileges. */
static void
encode_definition(StringInfo out, Relation table, Oid index)
{
	RaftSelf	self;
	char	   *text;

	raft_become_user(table->rd_rel->relowner, RAFT_INERT, &self);
	/* with other settings, the text of a constant can lose something */
	raft_set_temporarily("datestyle", "ISO");
	raft_set_temporarily("intervalstyle", "postgres");
	raft_set_temporarily("extra_float_digits", "1");
	text = pg_get_indexdef_string(index);
	raft_ddl_encode(out, text, strlen(text));
	raft_become_self(&self);	/* also restores the settings */
}

static StringInfoData
encode_names(RaftIndexState state, Oid table, const char *index)
{
	StringInfoData data;

	initStringInfo(&data);
	raft_ddl_put_string(&data, (char[]) {(char) state, '\0'});
	raft_ddl_put_string(&data, get_namespace_name(get_rel_namespace(table)));
	raft_ddl_put_string(&data, get_rel_name(table));
	raft_ddl_put_string(&data, index);
	return data;
}

/* We prefer the user's text: a deparsed expression does not always parse to the same one. */
void
raft_index_add_step(Oid index, const char *text)
{
	Relation	table = table_open(IndexGetRelation(index, false), AccessShareLock);
	StringInfoData data =
		encode_names(raft_index_state(index), RelationGetRelid(table), get_rel_name(index));

	/* this session builds it, even if another one has created it, and failed with other settings */
	raft_path_note_creator(index);
	if (text != NULL)
		raft_ddl_encode(&data, text, strlen(text));
	else
		encode_definition(&data, table, index);
	table_close(table, NoLock);
	raft_step_add(RAFT_SEGMENT_INDEX, data.data, data.len);
}

void
raft_index_add_state(Oid table, const char *index, RaftIndexState state)
{
	StringInfoData data = encode_names(state, table, index);

	raft_step_add_independent(RAFT_SEGMENT_INDEX, data.data, data.len);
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

/* PostgreSQL's own function would refuse an index that is unbuilt on this node. */
static void
mark_clustered(Oid table, Oid marked)
{
	ListCell   *cell;

	foreach(cell, raft_catalog_rows(IndexRelationId, IndexIndrelidIndexId, Anum_pg_index_indrelid,
									table, NULL))
	{
		Form_pg_index index = (Form_pg_index) GETSTRUCT((HeapTuple) lfirst(cell));

		if (index->indisclustered == (index->indexrelid == marked))
			continue;
		index->indisclustered = !index->indisclustered;
		raft_index_tuple_update(lfirst(cell));
	}
}

/* Returns InvalidOid if the table has no index of that name. */
static Oid
find_index(const Step *step, Oid table)
{
	Oid			index = get_relname_relid(step->index, get_rel_namespace(table));

	return IndexGetRelation(index, true) == table ? index : InvalidOid;
}

static void
replay_state(const Step *step)
{
	Oid			table = raft_ddl_lock_relation(step->schema, step->table,
											   step->state == RAFT_INDEX_ABSENT ?
											   AccessExclusiveLock : ShareLock);
	ObjectAddress index = {RelationRelationId, find_index(step, table), 0};

	if (raft_index_state(index.objectId) == step->state)
		return;
	if (!OidIsValid(index.objectId))
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_DIFFERS),
				 errmsg("index \"%s.%s\" does not exist on this node", step->schema, step->index),
				 errhint("Repair this node with raft_repair().")));
	if (step->state == RAFT_INDEX_ABSENT)
		performDeletion(&index, DROP_RESTRICT, 0);
	else if (step->state == RAFT_INDEX_CLUSTERED)
		mark_clustered(table, index.objectId);
	else
		advance(table, index.objectId, step->state);
	CommandCounterIncrement();
}

static void
replay_definition(const char *role, const char *text, const void *arg)
{
	const Step *step = arg;
	Oid			table = raft_ddl_lock_relation(step->schema, step->table, ShareLock);
	RaftSelf	self;

	if (OidIsValid(find_index(step, table)))
		raft_path_note_creator(find_index(step, table));
	else
	{
		raft_become_user(get_role_oid(role, false), RAFT_INERT, &self);
		(void) raft_invalid_define(table, step->index, text);
		raft_become_self(&self);
	}
	replay_state(step);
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
	if (data == end)
		replay_state(&step);
	else
		raft_ddl_replay_with(data, end - data, replay_definition, &step);
	raft_computed_forget();
}
