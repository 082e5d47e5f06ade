/*-------------------------------------------------------------------------
 *
 * inspections.c
 *	  Remembers that a database has nothing for raft_check() to look at, so that the next check need not
 *	  start a process there.
 *
 * Most databases have no unlogged table, no collation and no row in the tables that database_facts.c reads.
 * All that can be wrong with them is that a file of an extension is missing, and any process can check that if
 * it knows the names.  So we keep these names in shared memory.  They stay valid until a transaction writes one
 * of the catalogs or tables from which the call worker has drawn its conclusion.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_proc.h"
#include "miscadmin.h"
#include "server/group/shared.h"
#include "status/findings.h"
#include "util/pg_private.h"

/* A part of each group's shared memory. */
struct RaftInspection
{
	pg_atomic_uint64 changes;	/* counts the commits that may have changed the result, from 1 */

	/* The remaining fields are protected by RaftShared's lock. */
	uint64		seen;			/* "changes" before the inspection began; 0 = there is none */
	int			size;			/* bytes used in "names" */
	char		names[1024];	/* strings, each with its terminating zero */
};

/* True between the checks before a commit and the commit itself, if that is to count as a change. */
static bool is_changing = false;

static void
shmem_init(void *memory)
{
	memset(memory, 0, sizeof(RaftInspection));
	pg_atomic_init_u64(&((RaftInspection *) memory)->changes, 1);
}

/* Forgets the last inspection, since nobody counts the commits of a database whose node is stopped. */
static void
reset_inspection(RaftGroup *group)
{
	pg_atomic_fetch_add_u64(&group->inspection->changes, 1);
}

const RaftGroupPart raft_inspection_part = {
	.pointer = offsetof(RaftGroup, inspection),.size = sizeof(RaftInspection),.init = shmem_init,
	.reset = reset_inspection
};

/*
 * Transaction callback that counts the commits which may change a database's facts.  We count a change only once
 * it is visible.  A call worker reads the count first, so any change that it has missed is counted
 * afterwards.
 */
void
raft_inspection_xact_event(XactEvent event)
{
	RaftGroup  *group;

	if (event == XACT_EVENT_PRE_COMMIT && TransactionIdIsValid(GetTopTransactionIdIfAny()) && OidIsValid(MyDatabaseId))
	{
		foreach_oid(relation, raft_written_relations())
			is_changing |= relation == RelationRelationId || relation == DependRelationId ||
			relation == ProcedureRelationId || relation == ExtensionRelationId ||
			raft_table_has_facts(raft_table_find(relation));
	}
	else if (event != XACT_EVENT_PRE_COMMIT && is_changing)
	{
		is_changing = false;
		if ((group = raft_group_find_unlocked(MyDatabaseId)) != NULL)
			reset_inspection(group);
	}
}

uint64
raft_inspection_begin(RaftGroup *group)
{
	return pg_atomic_fetch_add_u64(&group->inspection->changes, 0); /* a read with a memory barrier */
}

void
raft_inspection_store(RaftGroup *group, uint64 begun, const List *names)
{
	RaftInspection *inspection = group->inspection;
	StringInfo	all = makeStringInfo();

	foreach_ptr(const char, name, names)
		appendBinaryStringInfo(all, name, (int) strlen(name) + 1);
	if (all->len > (int) sizeof(inspection->names))
		return;
	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	inspection->seen = begun;
	inspection->size = all->len;
	memcpy(inspection->names, all->data, all->len);
	LWLockRelease(raft_shared->lock);
}

List *
raft_inspection_fetch(RaftGroup *group)
{
	RaftInspection *inspection = group->inspection;
	char	   *copy = palloc(sizeof(inspection->names));
	List	   *names = NIL;
	int			size;

	LWLockAcquire(raft_shared->lock, LW_SHARED);
	size = inspection->seen == pg_atomic_read_u64(&inspection->changes) ? inspection->size : 0;
	memcpy(copy, inspection->names, size);
	LWLockRelease(raft_shared->lock);
	for (char *name = copy; name < copy + size; name += strlen(name) + 1)
		names = lappend(names, name);
	return names;
}
