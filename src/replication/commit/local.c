/*-------------------------------------------------------------------------
 *
 * local.c
 *	  Has the current transaction changed anything that only this node stores?
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "catalog/pg_class.h"
#include "catalog/pg_largeobject.h"
#include "replication/commit/local.h"
#include "replication/writeset/replicated.h"
#include "tcop/utility.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

static bool exists = false;
static bool has_tried_writing = false;
static bool has_notified = false;

void
raft_local_note_write(Oid relation)
{
	char		kind;

	has_tried_writing = true;
	if (exists || (raft_is_replicated(relation) && !raft_local_writes))
		return;
	kind = get_rel_relkind(relation);
	exists = (kind == RELKIND_RELATION || kind == RELKIND_PARTITIONED_TABLE) &&
		get_rel_persistence(relation) == RELPERSISTENCE_PERMANENT;
}

void
raft_local_note_statement(Node *statement)
{
	exists = exists || GetCommandLogLevel(statement) == LOGSTMT_DDL;
	has_notified |= IsA(statement, NotifyStmt);
}

void
raft_local_note_call(Oid function)
{
	has_notified |= function == F_PG_NOTIFY;
}

bool
raft_local_has_tried_writing(void)
{
	return has_tried_writing;
}

bool
raft_local_has_notified(void)
{
	return has_notified;
}

/* PostgreSQL keeps their table open until the end of a transaction that has used any. */
static bool
uses_large_objects(void)
{
	Relation	table = RelationIdGetRelation(LargeObjectRelationId);
	bool		is_open = table->rd_refcnt > 1;

	RelationClose(table);
	return is_open;
}

bool
raft_local_exists(void)
{
	return exists || uses_large_objects();
}

void
raft_local_forget(void)
{
	exists = has_tried_writing = has_notified = false;
}
