/*-------------------------------------------------------------------------
 *
 * unchecked.c
 *	  While a statement is replayed, PostgreSQL finds nothing to validate.
 *
 * The leader has validated the rows, and a second opinion could only stop this node.  PostgreSQL
 * has no switch for that, and a dozen places that scan a table.  But all of them ask the caches of
 * this process, so we change what these say, and neither the catalogs nor any file:
 *
 *	  a table		has an access method whose scans return no row
 *	  a new column	has a constant as its default, while the catalog gets the real one
 *	  a domain		has an empty list of constraints, so the parser accepts any constant of it
 *
 * PostgreSQL rebuilds an entry whenever its object changes, and then calls us to change it again.
 * At the end we invalidate the entries, and an abort does the same.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/unchecked.h"

#include "access/htup_details.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/pg_class.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "replication/ddl/computed.h"
#include "storage/proc.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "utils/fmgroids.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/plancache.h"
#include "utils/rel.h"
#include "utils/syscache.h"
#include "utils/typcache.h"

typedef struct Default
{
	const char *column;
	const Const *value;
} Default;

typedef struct HiddenTable
{
	Oid			oid;			/* key */
	int			n_columns;		/* before the statement */
	List	   *defaults;		/* Default */
	bool		is_moving;		/* PostgreSQL copies its rows, so it must find them */
} HiddenTable;

typedef struct HiddenDomain
{
	TypeCacheEntry *entry;		/* these are never freed */
	DomainConstraintCache *constraints;
} HiddenDomain;

static struct
{
	MemoryContext context;		/* NULL = no statement is being replayed */
	HTAB	   *by_oid;			/* HiddenTable */
	List	   *tables;			/* the same: a callback can interrupt a scan of them */
	List	   *domains;		/* HiddenDomain */
	Oid			indexed;		/* the table for which an index is being built */
}			hidden;

static TableAmRoutine hiding_method;

/* --- rows --- */

static HiddenTable *
find_table(Oid oid)
{
	return hidden.by_oid == NULL ? NULL : hash_search(hidden.by_oid, &oid, HASH_FIND, NULL);
}

/* The functions of an index may read any table. */
static bool
has_hidden_rows(Oid oid)
{
	const HiddenTable *table = find_table(oid);

	return table != NULL && !table->is_moving && !OidIsValid(hidden.indexed);
}

static bool
next_row(TableScanDesc scan, ScanDirection direction, TupleTableSlot *slot)
{
	if (!has_hidden_rows(RelationGetRelid(scan->rs_rd)))
		return GetHeapamTableAmRoutine()->scan_getnextslot(scan, direction, slot);
	ExecClearTuple(slot);
	return false;
}

/* The heap's function insists on the heap's access method. */
static double
scan_for_index(Relation table, Relation index, struct IndexInfo *info, bool allow_sync,
			   bool any_visible, bool progress, BlockNumber start, BlockNumber n_blocks,
			   IndexBuildCallback callback, void *state, TableScanDesc scan)
{
	const TableAmRoutine *heap = GetHeapamTableAmRoutine();
	volatile double n_rows = 0;

	hidden.indexed = RelationGetRelid(table);
	table->rd_tableam = heap;
	PG_TRY();
	{
		n_rows = heap->index_build_range_scan(table, index, info, allow_sync, any_visible, progress,
											  start, n_blocks, callback, state, scan);
	}
	PG_FINALLY();
	{
		table->rd_tableam = &hiding_method;
		hidden.indexed = InvalidOid;
	}
	PG_END_TRY();
	return n_rows;
}

/* PostgreSQL makes a new heap for a table just before it copies the rows there. */
void
raft_unchecked_object_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id)
{
	HiddenTable *table;

	if (hidden.tables == NIL || access != OAT_POST_CREATE || class_id != RelationRelationId ||
		sub_id != 0)
		return;
	table = find_table(raft_rewritten_table(object_id));
	if (table != NULL)
		table->is_moving = true;
}

bool
raft_unchecked_hides_rows(void)
{
	return hidden.context != NULL && !OidIsValid(hidden.indexed);
}

bool
raft_unchecked_hides_from(const QueryDesc *query)
{
	ListCell   *cell;

	foreach(cell, hidden.tables != NIL ? query->plannedstmt->relationOids : NIL)
	{
		if (has_hidden_rows(lfirst_oid(cell)))
			return true;
	}
	return false;
}

/* --- defaults --- */

static char *
default_of(const HiddenTable *table, Form_pg_attribute column)
{
	Const	   *value = makeConst(column->atttypid, column->atttypmod, column->attcollation,
								  column->attlen, (Datum) 0, true, column->attbyval);
	ListCell   *cell;

	foreach(cell, table->defaults)
	{
		const Default *given = lfirst(cell);

		if (strcmp(given->column, NameStr(column->attname)) == 0 &&
			given->value->consttype == column->atttypid)
		{
			value->constvalue = given->value->constvalue;
			value->constisnull = given->value->constisnull;
		}
	}
	return MemoryContextStrdup(CacheMemoryContext, nodeToString(value));
}

/* PostgreSQL frees all parts of a descriptor one by one. */
static AttrDefault *
slot_for_default(TupleDesc descriptor, AttrNumber number)
{
	TupleConstr *all;
	AttrDefault *longer;

	if (descriptor->constr == NULL)
		descriptor->constr = MemoryContextAllocZero(CacheMemoryContext, sizeof(TupleConstr));
	all = descriptor->constr;
	for (int i = 0; i < all->num_defval; i++)
	{
		if (all->defval[i].adnum == number)
			return &all->defval[i];
	}
	longer = MemoryContextAlloc(CacheMemoryContext, (all->num_defval + 1) * sizeof(AttrDefault));
	longer[all->num_defval] = (AttrDefault) {number, MemoryContextStrdup(CacheMemoryContext, "")};
	if (all->num_defval > 0)
	{
		memcpy(longer, all->defval, all->num_defval * sizeof(AttrDefault));
		pfree(all->defval);
	}
	all->defval = longer;
	return &longer[all->num_defval++];
}

/*
 * Also a column whose domain has the default gets one.  Others must not: PostgreSQL refuses a
 * default if the table's row type is in use.
 */
static void
replace_defaults(const HiddenTable *table, TupleDesc descriptor)
{
	for (int i = table->n_columns; i < descriptor->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(descriptor, i);
		AttrDefault *slot;
		char	   *old;

		if (raft_is_virtual(column) ||
			(!column->atthasdef && get_typdefault(column->atttypid) == NULL))
			continue;
		slot = slot_for_default(descriptor, column->attnum);
		old = slot->adbin;
		slot->adbin = default_of(table, column);
		pfree(old);
		column->atthasdef = true;
	}
}

/* --- tables --- */

/* Loads the entry if PostgreSQL has discarded it, since nothing tells us when it is next loaded. */
static void
change_entry(const HiddenTable *table)
{
	Relation	relation = RelationIdGetRelation(table->oid);

	if (!RelationIsValid(relation))
		return;
	if (relation->rd_tableam == GetHeapamTableAmRoutine() && table->oid != hidden.indexed)
		relation->rd_tableam = &hiding_method;
	replace_defaults(table, RelationGetDescr(relation));
	RelationClose(relation);
}

static void
table_changed(Datum arg, Oid oid)
{
	ListCell   *cell;

	if (hidden.tables == NIL || !IsTransactionState())
		return;
	if (find_table(oid) != NULL)
		change_entry(find_table(oid));
	foreach(cell, OidIsValid(oid) ? NIL : hidden.tables)
		change_entry(lfirst(cell));
}

void
raft_unchecked_hide(Oid relation)
{
	HeapTuple	tuple = SearchSysCacheCopy1(RELOID, ObjectIdGetDatum(relation));
	Form_pg_class form = HeapTupleIsValid(tuple) ? (Form_pg_class) GETSTRUCT(tuple) : NULL;
	MemoryContext context;
	HiddenTable *table;

	if (form == NULL || (form->relkind != RELKIND_RELATION && form->relkind != RELKIND_MATVIEW) ||
		find_table(relation) != NULL)
		return;
	context = MemoryContextSwitchTo(hidden.context);
	if (hidden.by_oid == NULL)
	{
		HASHCTL		control = {.keysize = sizeof(Oid),.entrysize = sizeof(HiddenTable)};

		control.hcxt = hidden.context;
		hidden.by_oid = hash_create("raft_pg hidden tables", 8, &control,
									HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	}
	table = hash_search(hidden.by_oid, &relation, HASH_ENTER, NULL);
	*table = (HiddenTable) {.oid = relation,.n_columns = form->relnatts};
	hidden.tables = lappend(hidden.tables, table);
	MemoryContextSwitchTo(context);
	CacheInvalidateRelcacheByTuple(tuple);
}

void
raft_unchecked_set_default(Oid oid, const char *column, const Const *value)
{
	HiddenTable *table = find_table(oid);
	MemoryContext context = MemoryContextSwitchTo(hidden.context);
	Default    *given = palloc(sizeof(Default));

	*given = (Default) {column, value};
	if (table != NULL)
		table->defaults = lappend(table->defaults, given);
	MemoryContextSwitchTo(context);
}

/* --- domains --- */

/* Not NULL: PostgreSQL must make the same choices as for a domain with constraints. */
static RaftDomainConstraints no_constraints = {.n_references = 1};

/* Domains over other ones.  Only a scan finds them, so we keep the list for one transaction. */
static struct
{
	LocalTransactionId transaction;
	List	   *oids;
}			nested;

void
raft_unchecked_note_domain(void)
{
	nested.transaction = InvalidLocalTransactionId;
}

static Oid
base_type(Oid type)
{
	return GetSysCacheOid1(TYPEOID, Anum_pg_type_typbasetype, ObjectIdGetDatum(type));
}

static List *
nested_domains(void)
{
	ScanKeyData key;
	ListCell   *cell;

	if (nested.transaction == raft_my_lxid())
		return nested.oids;
	nested.oids = NIL;
	ScanKeyInit(&key, Anum_pg_type_typbasetype, BTGreaterEqualStrategyNumber, F_OIDGE,
				ObjectIdGetDatum(FirstNormalObjectId));
	foreach(cell, raft_catalog_scan(TypeRelationId, InvalidOid, &key, 1, NULL))
	{
		Form_pg_type type = (Form_pg_type) GETSTRUCT((HeapTuple) lfirst(cell));
		MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

		nested.oids = lappend_oid(nested.oids, type->oid);
		MemoryContextSwitchTo(context);
	}
	nested.transaction = raft_my_lxid();
	return nested.oids;
}

static bool
is_hidden_domain(Oid type)
{
	return lookup_type_cache(type, 0)->domainData == (DomainConstraintCache *) &no_constraints;
}

static void
hide_domain(Oid type)
{
	HiddenDomain *domain;

	if (is_hidden_domain(type))
		return;
	domain = palloc(sizeof(HiddenDomain));
	domain->entry = lookup_type_cache(type, 0);
	domain->constraints = domain->entry->domainData;
	hidden.domains = lappend(hidden.domains, domain);
	domain->entry->domainData = (DomainConstraintCache *) &no_constraints;
	domain->entry->flags |= RAFT_DOMAIN_IS_LOADED;
}

/* A domain also has the constraints of those below it. */
static void
hide_domains(void)
{
	ScanKeyData key;
	ListCell   *cell;

	ScanKeyInit(&key, Anum_pg_constraint_contypid, BTGreaterEqualStrategyNumber, F_OIDGE,
				ObjectIdGetDatum(FirstNormalObjectId));
	foreach(cell, raft_catalog_scan(ConstraintRelationId, ConstraintTypidIndexId, &key, 1, NULL))
		hide_domain(((Form_pg_constraint) GETSTRUCT((HeapTuple) lfirst(cell)))->contypid);
	foreach(cell, hidden.domains != NIL ? nested_domains() : NIL)
	{
		Oid			base = base_type(lfirst_oid(cell));

		while (OidIsValid(base) && !is_hidden_domain(base))
			base = base_type(base);
		if (OidIsValid(base))
			hide_domain(lfirst_oid(cell));
	}
}

/* PostgreSQL has just marked the constraints as outdated. */
static void
domains_changed(Datum arg, RaftCacheId cache, uint32 hash)
{
	ListCell   *cell;

	foreach(cell, hidden.domains)
		((HiddenDomain *) lfirst(cell))->entry->flags |= RAFT_DOMAIN_IS_LOADED;
}

/* A function that has run meanwhile may keep a plan without the checks. */
static void
restore_domains(void)
{
	ListCell   *cell;

	foreach(cell, hidden.domains)
	{
		HiddenDomain *domain = lfirst(cell);

		domain->entry->domainData = domain->constraints;
		domain->entry->flags &= ~RAFT_DOMAIN_IS_LOADED;
	}
	if (hidden.domains != NIL)
		ResetPlanCache();
}

/* --- a statement --- */

/* Our callbacks must follow those of the cache of types, which its first use registers. */
static void
initialize(void)
{
	(void) lookup_type_cache(BOOLOID, 0);
	CacheRegisterSyscacheCallback(TYPEOID, domains_changed, (Datum) 0);
	CacheRegisterSyscacheCallback(CONSTROID, domains_changed, (Datum) 0);
	CacheRegisterRelcacheCallback(table_changed, (Datum) 0);
	hiding_method = *GetHeapamTableAmRoutine();
	hiding_method.scan_getnextslot = next_row;
	hiding_method.index_build_range_scan = scan_for_index;
}

void
raft_unchecked_begin(void)
{
	MemoryContext context;

	raft_assert(hidden.context == NULL);
	if (hiding_method.scan_getnextslot == NULL)
		initialize();
	hidden.context = AllocSetContextCreate(CurTransactionContext, "raft_pg hidden objects",
										   ALLOCSET_DEFAULT_SIZES);
	context = MemoryContextSwitchTo(hidden.context);
	hide_domains();
	MemoryContextSwitchTo(context);
}

void
raft_unchecked_stop(void)
{
	restore_domains();
	memset(&hidden, 0, sizeof(hidden));
}

void
raft_unchecked_end(void)
{
	MemoryContext context = hidden.context;
	List	   *tables = hidden.tables;
	ListCell   *cell;

	raft_unchecked_stop();
	foreach(cell, tables)
	{
		Oid			table = ((HiddenTable *) lfirst(cell))->oid;

		if (SearchSysCacheExists1(RELOID, ObjectIdGetDatum(table)))
			CacheInvalidateRelcacheByRelid(table);
	}
	CommandCounterIncrement();
	MemoryContextDelete(context);
}
