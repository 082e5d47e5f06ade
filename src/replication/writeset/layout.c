/*-------------------------------------------------------------------------
 *
 * layout.c
 *	  Caches what encode_rows.c needs to know about each table.
 *
 * A table's "layout" (RaftLayout) has its key, and the names and codecs of its columns.  Looking
 * these up takes longer than encoding a few rows.  An invalidation of a cached table, or of any
 * function, type or column, discards the whole cache.  The memory is freed only at the next
 * lookup, since an invalidation can arrive while a layout is in use.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/layout.h"

#include "libpq/pqformat.h"
#include "replication/writeset/bytes.h"
#include "replication/writeset/identity.h"
#include "replication/writeset/key_digest.h"
#include "replication/writeset/role_columns.h"
#include "replication/writeset/search_index.h"
#include "util/assert.h"
#include "util/relcache_callbacks.h"
#include "utils/inval.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* Holds the cache "layouts" and all that its entries point to; NULL until the first lookup. */
static MemoryContext layouts_context = NULL;

/*
 * Hash table of RaftLayout by table OID.  NULL if the cache is not built, or has been invalidated.
 */
static HTAB *layouts = NULL;

/* The entry that raft_layout_of() returned last, or NULL.  Out of date if "layouts" is NULL. */
static RaftLayout *recent = NULL;

/* The relations that indexes of cached tables may read, whose query or policies can change. */
static List *read_relations = NIL;

/* --- lookup --- */

const RaftCodec **
raft_layout_columns(Relation table, const Bitmapset *key, StringInfo out)
{
	TupleDesc	descriptor = RelationGetDescr(table);
	const RaftCodec **codecs = palloc0(descriptor->natts * sizeof(RaftCodec *));
	int			n = 0;

	for (int i = 0; i < descriptor->natts; i++)
		n += raft_column_is_sent(TupleDescAttr(descriptor, i));
	pq_sendint16(out, n);
	for (int i = 0; i < descriptor->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(descriptor, i);

		if (!raft_column_is_sent(column))
			continue;
		codecs[i] = raft_codec_make(column->atttypid);
		raft_role_columns_note(RelationGetRelid(table), codecs[i]);
		raft_send_string(out, NameStr(column->attname));
		pq_sendint32(out, raft_codec_type(codecs[i]));
		pq_sendint8(out, bms_is_member(column->attnum, key));
	}
	return codecs;
}

/* Fills in a cache entry from the table's definition and its indexes. */
static void
look_up(RaftLayout *layout, Relation table)
{
	MemoryContext context = MemoryContextSwitchTo(layouts_context);

	*layout = (RaftLayout) {.table = RelationGetRelid(table)};
	layout->key = raft_identity_columns(table, &layout->has_unique_key);
	if (!layout->has_unique_key)
		layout->search_index = raft_best_index(table, layout->key);
	layout->constrained = raft_identity_unique_columns(table, &layout->has_successors);
	layout->unique = bms_union(layout->key, layout->constrained);
	foreach_oid(index, RelationGetIndexList(table))
		layout->needs_settings |= raft_index_needs_add(&layout->needs, index);
	read_relations = list_concat_unique_oid(read_relations, layout->needs.relations);
	raft_assert(bms_is_subset(layout->key, layout->unique));
	initStringInfo(&layout->header);
	pq_sendint32(&layout->header, RelationGetRelid(table));
	layout->codecs = raft_layout_columns(table, layout->key, &layout->header);
	for (int i = 0; i < RelationGetNumberOfAttributes(table); i++)
	{
		if (layout->codecs[i] == NULL)
			continue;
		layout->has_oids |= raft_codec_has_oids(layout->codecs[i]);
		layout->has_oid_aliases |= raft_codec_has_oid_aliases(layout->codecs[i]);
		layout->image_varies |= raft_codec_image_varies(layout->codecs[i]);
		if (!layout->has_unique_key && raft_codec_allows_digest(layout->codecs[i]))
			layout->digestible = bms_add_member(layout->digestible, i + 1);
	}
	if (OidIsValid(layout->search_index))
		layout->digestible = bms_del_members(layout->digestible,
											 raft_identity_index_columns(layout->search_index));
	layout->is_complete = true;
	MemoryContextSwitchTo(context);
}

/* --- the cache --- */

/*
 * Relcache invalidation callback.  Invalidates the whole cache if it may depend on the table, or
 * if all relations are invalidated (InvalidOid).  Creating or dropping an index also invalidates
 * its table.
 */
static void
table_changed(Datum arg, Oid table)
{
	if (layouts != NULL &&
		(!OidIsValid(table) || list_member_oid(read_relations, table) ||
		 hash_search(layouts, &table, HASH_FIND, NULL) != NULL))
		layouts = NULL;
}

/*
 * Syscache invalidation callback for functions, types, casts and columns.  Invalidates the whole cache,
 * because PostgreSQL sends no relcache invalidation for the tables that use the changed object.
 */
static void
other_changed(Datum arg, int cache, uint32 hash)
{
	layouts = NULL;
}

/*
 * Frees the cache and creates an empty one.  The first call registers the invalidation callbacks.
 */
static void
reset_cache(void)
{
	if (layouts_context == NULL)
	{
		layouts_context = AllocSetContextCreate(CacheMemoryContext, "raft_pg layouts",
												ALLOCSET_DEFAULT_SIZES);
		raft_register_relcache_callback(table_changed);
		CacheRegisterSyscacheCallback(PROCOID, other_changed, (Datum) 0);
		CacheRegisterSyscacheCallback(TYPEOID, other_changed, (Datum) 0);
		CacheRegisterSyscacheCallback(CASTSOURCETARGET, other_changed, (Datum) 0);
		CacheRegisterSyscacheCallback(ATTNUM, other_changed, (Datum) 0);
	}
	recent = NULL;
	read_relations = NIL;
	MemoryContextReset(layouts_context);
	layouts = raft_hash_create("raft_pg layouts", 16, sizeof(Oid), sizeof(RaftLayout),
							   layouts_context);
}

const RaftLayout *
raft_layout_of(Relation table)
{
	RaftLayout *layout;
	bool		found;

	if (layouts == NULL)
		reset_cache();
	if (recent != NULL && recent->table == RelationGetRelid(table))
		return recent;
	layout = hash_search(layouts, &RelationGetRelid(table), HASH_ENTER, &found);
	if (!found || !layout->is_complete)
		look_up(layout, table);
	return recent = layout;
}
