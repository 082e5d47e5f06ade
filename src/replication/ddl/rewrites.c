/*-------------------------------------------------------------------------
 *
 * rewrites.c
 *	  Refuses a table rewrite by ALTER TABLE before it begins, if the log could not hold the rows.
 *
 * The rows of a rewritten table are sent at COMMIT, which would fail only after the table has been
 * locked for the whole rewrite.  So when PostgreSQL creates the transient table, we estimate their
 * size from a sample.  The size of the files would not do, since they also hold dead rows and
 * dropped columns, and none of the new values.  If the estimate is too low, COMMIT still
 * refuses the transaction.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/rewrites.h"

#include <math.h>

#include "access/detoast.h"
#include "access/htup_details.h"
#include "access/relation.h"
#include "access/tableam.h"
#include "catalog/namespace.h"
#include "miscadmin.h"
#include "replication/ddl/new_values.h"
#include "replication/writeset/bytes.h"
#include "replication/writeset/replicated_tables.h"
#include "server/tables/node.h"
#include "server/tables/table.h"
#include "storage/bufmgr.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* The number of pages that are read from each table. */
#define SAMPLE_PAGES	1000

/* We take no sample if the files would have to grow more than this many times to be too large. */
#define MAX_GROWTH		64

/* The factor by which an estimate may be wrong. */
#define SAMPLE_ERROR	1.1

/* A table whose columns the statement has changed. */
typedef struct AlteredTable
{
	Oid			oid;
	TupleDesc	stored;			/* its columns before that, as its file still has them */
} AlteredTable;

/* The state of one ALTER TABLE. */
typedef struct Statement
{
	const AlterTableStmt *node;
	MemoryContext context;		/* holds the next two */
	RaftNewValues *new_values;	/* NULL if no column of the named table has changed */
	HTAB	   *tables;			/* AlteredTable; NULL if there is none */
	bool		is_checked;		/* the first rewrite has begun */
} Statement;

/* The innermost running utility statement, if that is ALTER TABLE; otherwise NULL. */
static Statement *statement = NULL;

void
raft_rewrites_utility(const RaftUtility *call)
{
	bool		is_alter_table = IsA(call->planned->utilityStmt, AlterTableStmt);
	Statement	own = {0};
	Statement  *outer = statement;

	if (!is_alter_table && outer == NULL)
	{
		raft_utility_next(call);
		return;
	}
	own.node = (const AlterTableStmt *) call->planned->utilityStmt;
	own.context = raft_context_create("raft_pg rewrites");
	statement = is_alter_table ? &own : NULL;
	PG_TRY();
	{
		raft_utility_next(call);
	}
	PG_FINALLY();
	{
		statement = outer;
	}
	PG_END_TRY();
	MemoryContextDelete(own.context);
}

/*
 * Adds a table to statement->tables with the columns that the relcache shows, unless it is there.
 */
static void
note_table(Oid oid)
{
	MemoryContext context;
	Relation	table;
	AlteredTable *altered;

	if (statement->tables == NULL)
		statement->tables = raft_hash_create("raft_pg altered tables", 16, sizeof(Oid),
											 sizeof(AlteredTable), statement->context);
	if (hash_search(statement->tables, &oid, HASH_FIND, NULL) != NULL)
		return;
	table = relation_open(oid, NoLock);
	context = MemoryContextSwitchTo(statement->context);
	altered = hash_search(statement->tables, &oid, HASH_ENTER, NULL);
	altered->stored = CreateTupleDescCopy(RelationGetDescr(table));
	if (oid == RangeVarGetRelid(statement->node->relation, NoLock, true))
		statement->new_values = raft_new_values_begin(statement->node, table);
	MemoryContextSwitchTo(context);
	relation_close(table, NoLock);
}

/*
 * Returns about how many bytes a stored row will take in a write set, once it has the columns in
 * "next".  A value of variable length counts with its old size, or as empty if that was fixed.
 */
static uint64
row_size(HeapTuple row, TupleDesc stored, TupleDesc next)
{
	uint64		size = 1;

	for (int i = 0; i < next->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(next, i);
		bool		is_null = !column->atthasdef && !column->attidentity;
		Datum		value = i < stored->natts ? heap_getattr(row, i + 1, stored, &is_null) : 0;

		if (!raft_column_is_sent(column))
			continue;
		size++;
		if (!is_null && column->attlen > 0)
			size += column->attlen;
		else if (!is_null && i < stored->natts && TupleDescAttr(stored, i)->attlen == -1)
			size += toast_datum_size(value);
	}
	return size;
}

/* Returns the bytes in the files of a table and of its TOAST table. */
static double
file_size(Relation table)
{
	double		pages = RelationGetNumberOfBlocks(table);

	if (OidIsValid(table->rd_rel->reltoastrelid))
	{
		Relation	toast = relation_open(table->rd_rel->reltoastrelid, AccessShareLock);

		pages += RelationGetNumberOfBlocks(toast);
		relation_close(toast, NoLock);
	}
	return pages * BLCKSZ;
}

/* Returns the visible rows of a page. */
static List *
read_page(Relation table, BlockNumber page, Snapshot snapshot)
{
	List	   *rows = NIL;

	for (int item = FirstOffsetNumber; item <= MaxHeapTuplesPerPage; item++)
	{
		ItemPointerData tid;
		HeapTuple	row;

		ItemPointerSet(&tid, page, item);
		if ((row = raft_table_fetch(table, tid, snapshot)) != NULL)
			rows = lappend(rows, row);
	}
	return rows;
}

/* Estimates the bytes of a table's rows in a write set, from evenly spaced pages. */
static double
sample_table(Relation table, TupleDesc stored)
{
	uint64		pages = RelationGetNumberOfBlocks(table);
	uint64		n = Min(pages, SAMPLE_PAGES);
	Snapshot	snapshot = RegisterSnapshot(GetLatestSnapshot());
	double		size = 0;
	double		before = 0;
	double		growth = 0;

	for (uint64 i = 0; i < n; i++)
	{
		List	   *rows = read_page(table, i * pages / n, snapshot);
		int			n_rows = list_length(rows);

		CHECK_FOR_INTERRUPTS();
		foreach_ptr(HeapTupleData, row, rows)
			size += row_size(row, stored, RelationGetDescr(table));

		/* Expressions can be costly, so one row stands for its page. */
		if (n_rows > 0 && statement->new_values != NULL)
		{
			HeapTuple	row = list_nth(rows, i % n_rows);

			before += (double) n_rows * row_size(row, stored, RelationGetDescr(table));
			growth += (double) n_rows * raft_new_values_growth(statement->new_values, row, stored);
		}
		list_free_deep(rows);
	}
	UnregisterSnapshot(snapshot);

	/* The sample may have met one of a few huge values. */
	size = n == 0 ? 0 : Min(size * pages / n, file_size(table));
	return before == 0 ? size : size * (before + growth) / before;
}

/*
 * Returns the size of the statement's tables whose rows will be sent: that of their files, or with
 * "samples" an estimate for their rows.  The table "first" counts even if it is still unlogged.
 */
static double
total_size(Oid first, bool samples)
{
	HASH_SEQ_STATUS scan;
	const AlteredTable *altered;
	double		total = 0;

	hash_seq_init(&scan, statement->tables);
	while ((altered = hash_seq_search(&scan)) != NULL)
	{
		Relation	table = try_relation_open(altered->oid, AccessShareLock);

		if (table == NULL)
			continue;
		if (table->rd_tableam == GetHeapamTableAmRoutine() &&
			(altered->oid == first || raft_is_replicated(altered->oid)))
			total += samples ? sample_table(table, altered->stored) : file_size(table);
		relation_close(table, NoLock);
	}
	return total;
}

/* Raises ERROR 54000 if the rewrites that begin with this table would clearly not fit. */
static void
check_size(Oid table)
{
	double		megabyte = 1024 * 1024;
	double		limit = raft_max_log_size_mb * megabyte / 2;
	double		size;

	note_table(table);
	if (total_size(table, false) * MAX_GROWTH <= limit)
		return;
	if (statement->new_values != NULL)
		raft_new_values_prepare(statement->new_values);
	if ((size = total_size(table, true)) <= limit * SAMPLE_ERROR)
		return;
	ereport(ERROR,
			(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
			 errmsg("rewrite of table \"%s\" is too large for the Raft log", get_rel_name(table)),
			 errdetail("The statement would send about %.0f MB of rows, and a transaction must fit into half of the log.",
					   ceil(size / megabyte)),
			 errhint("Set \"raft_pg.max_log_size\" to at least %.0fMB on all servers, and check that their disks have that room.",
					 ceil(2 * SAMPLE_ERROR * SAMPLE_ERROR * size / megabyte))));
}

void
raft_rewrites_object_access(ObjectAccessType access, Oid relation, int column)
{
	Relation	created;
	FormData_pg_class form;

	if (statement == NULL || statement->is_checked || !raft_replicates_database())
		return;

	/* PostgreSQL calls the hook before a change of a column becomes visible. */
	if (column > 0)
		note_table(relation);
	if (column != 0 || access != OAT_POST_CREATE)
		return;
	created = RelationIdGetRelation(relation);	/* not in the syscache yet */
	form = *created->rd_rel;
	RelationClose(created);
	if (!OidIsValid(form.relrewrite) || form.relpersistence != RELPERSISTENCE_PERMANENT)
		return;

	/* All partitions are altered before the first is rewritten, so one check covers them. */
	statement->is_checked = true;
	check_size(form.relrewrite);
}
