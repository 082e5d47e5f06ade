/*-------------------------------------------------------------------------
 *
 * role_keys.c
 *	  The keys by which nodes refer to roles.
 *
 * A role's OID differs between servers.  Its name can differ, too, since the log of one group renames
 * it while the logs of all others refer to it.  So they use a key, a string that a rename does not
 * change.  Usually that is the role's name, and nothing is stored.  A renamed role keeps its key in a
 * security label, which all databases can read.  A new role whose name is in use as a key gets a
 * random one.
 *
 * A label commits with the rename, and is not removed by a later one.  So readers need no lock if
 * they read pg_authid first: whoever sees the new name also sees the label.
 *
 *-------------------------------------------------------------------------
 */
#include "server/tables/role_keys.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/toast_compression.h"
#include "access/toast_internals.h"
#include "access/xact.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_shseclabel.h"
#include "commands/seclabel.h"
#include "common/hashfn.h"
#include "util/catalog_rows.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/*
 * A table can have a regrole in each row, so we cache what the catalog snapshot has shown, in one
 * direct-mapped array for each direction.  An entry is valid while "generation" is unchanged.  A
 * rename whose invalidation has not arrived yet does no harm, since it changes neither field.
 *
 * Each of many tables can name thousands of roles in its ACL.  Entries that are never used take no memory.
 */
#define CACHE_SIZE	16384

typedef struct CachedKey
{
	uint64		generation;		/* as it was before the lookup */
	Oid			role;
	NameData	key;
} CachedKey;

static uint64 generation = 0;	/* 0 = the callback is not registered yet */

static void
invalidate_cache(Datum arg, RaftSysCacheId cache, uint32 hash)
{
	generation++;
}

/* Returns a number that changes whenever a role or its key may have changed. */
static uint64
current_generation(void)
{
	if (generation == 0)
		CacheRegisterSyscacheCallback(AUTHOID, invalidate_cache, (Datum) 0);
	return generation = Max(generation, 1);
}

/* Returns our row of pg_shseclabel that has this value in a column, or NULL if there is none. */
static HeapTuple
find_label(AttrNumber column, RegProcedure equals, Datum value, Snapshot snapshot)
{
	ScanKeyData keys[2];
	List	   *rows;

	ScanKeyInit(&keys[0], column, BTEqualStrategyNumber, equals, value);
	ScanKeyInit(&keys[1], Anum_pg_shseclabel_provider, BTEqualStrategyNumber, F_TEXTEQ,
				CStringGetTextDatum(RAFT_ROLE_PROVIDER));
	rows = raft_catalog_scan(SharedSecLabelRelationId, InvalidOid, keys, lengthof(keys), snapshot);
	return rows == NIL ? NULL : linitial(rows);
}

/* Does the work of raft_role_key(), without the cache. */
static const char *
read_key(Oid role, Snapshot snapshot)
{
	HeapTuple	row = raft_catalog_object(AuthIdRelationId, role, snapshot);
	HeapTuple	label = find_label(Anum_pg_shseclabel_objoid, F_OIDEQ, ObjectIdGetDatum(role), snapshot);

	if (row == NULL || label == NULL)
		return row == NULL ? "" : NameStr(RAFT_FORM(pg_authid, row)->rolname);
	return TextDatumGetCString(raft_catalog_value(SharedSecLabelRelationId, label,
												  Anum_pg_shseclabel_label));
}

/* Does the work of raft_role_by_key(), without the cache. */
static Oid
read_role(const char *key, Snapshot snapshot)
{
	ScanKeyData name;
	List	   *rows;
	HeapTuple	label;
	Oid			role;

	ScanKeyInit(&name, Anum_pg_authid_rolname, BTEqualStrategyNumber, F_NAMEEQ, CStringGetDatum(key));
	rows = raft_catalog_scan(AuthIdRelationId, AuthIdRolnameIndexId, &name, 1, snapshot);
	role = rows == NIL ? InvalidOid : RAFT_FORM(pg_authid, (HeapTuple) linitial(rows))->oid;
	if (strcmp(read_key(role, snapshot), key) != 0)
		role = InvalidOid;
	label = find_label(Anum_pg_shseclabel_label, F_TEXTEQ, CStringGetTextDatum(key), snapshot);
	return label == NULL ? role : RAFT_FORM(pg_shseclabel, label)->objoid;
}

const char *
raft_role_key(Oid role, Snapshot snapshot)
{
	static CachedKey cache[CACHE_SIZE];
	CachedKey  *entry = &cache[role % CACHE_SIZE];
	CachedKey	wanted = {.generation = current_generation(),.role = role};

	if (snapshot != NULL)
		return read_key(role, snapshot);
	if (entry->generation != wanted.generation || entry->role != role || NameStr(entry->key)[0] == '\0')
	{
		namestrcpy(&wanted.key, read_key(role, NULL));
		*entry = wanted;
	}
	return pstrdup(NameStr(entry->key));
}

Oid
raft_role_by_key(const char *key, Snapshot snapshot)
{
	static CachedKey cache[CACHE_SIZE];
	CachedKey  *entry = &cache[string_hash(key, NAMEDATALEN) % CACHE_SIZE];
	CachedKey	wanted = {.generation = current_generation()};

	if (snapshot != NULL)
		return read_role(key, snapshot);
	if (entry->generation != wanted.generation || namestrcmp(&entry->key, key) != 0 ||
		!OidIsValid(entry->role))
	{
		namestrcpy(&wanted.key, key);
		wanted.role = read_role(key, NULL);
		*entry = wanted;
	}
	return entry->role;
}

Oid
raft_role_require(const char *key)
{
	Oid			role = raft_role_by_key(key, NULL);

	if (!OidIsValid(role) && key[0] != '\0')
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("role \"%s\" does not exist", key)));
	return role;
}

void
raft_role_set_key(Oid role, const char *key)
{
	Oid			other = key == NULL ? InvalidOid : raft_role_by_key(key, NULL);

	if (other == role)
		return;
	if (OidIsValid(other))
		raft_role_set_key(other, NULL);
	if (key == NULL)
		key = OidOutputFunctionCall(F_UUID_OUT, OidFunctionCall0(F_GEN_RANDOM_UUID));
	SetSecurityLabel(&(ObjectAddress) {AuthIdRelationId, role, 0}, RAFT_ROLE_PROVIDER, key);
	CacheInvalidateCatalog(AuthIdRelationId);
	CommandCounterIncrement();
}

void
raft_role_keys_remove(void)
{
	foreach_tuple(row, raft_catalog_all(AuthIdRelationId, NULL))
		SetSecurityLabel(&(ObjectAddress) {AuthIdRelationId, RAFT_FORM(pg_authid, row)->oid, 0},
						 RAFT_ROLE_PROVIDER, NULL);
	CacheInvalidateCatalog(AuthIdRelationId);
}

/*
 * Raises an ERROR if a catalog row's ACL might not fit into a page on a server whose roles have other OIDs.  A
 * large ACL fits only because it is compressed, and consecutive OIDs compress best.  So we try with OIDs that are
 * scattered over a range of a million.  Other nodes can always use pglz.
 */
void
raft_acl_check_size(Oid catalog, HeapTuple row, AttrNumber column)
{
	Relation	relation = table_open(catalog, AccessShareLock);
	Datum		value = raft_catalog_value(catalog, row, column);
	Acl		   *acl = value == (Datum) 0 || OidIsValid(relation->rd_rel->reltoastrelid) ? NULL :
		DatumGetAclPCopy(value);
	Size		rest = acl == NULL ? 0 : row->t_len - VARSIZE_ANY(DatumGetPointer(value));

	table_close(relation, AccessShareLock);
	if (acl == NULL || rest + VARSIZE(acl) <= MaxHeapTupleSize)
		return;
	for (int i = 0; i < ACL_NUM(acl); i++)
		ACL_DAT(acl)[i].ai_grantee ^= murmurhash32(ACL_DAT(acl)[i].ai_grantee) & 0xFFFFF;
	value = toast_compress_datum(PointerGetDatum(acl), TOAST_PGLZ_COMPRESSION);
	if (value == (Datum) 0 || rest + VARSIZE(DatumGetPointer(value)) > MaxHeapTupleSize)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("cannot replicate an access control list with %d items", ACL_NUM(acl)),
				 errdetail("Roles have other OIDs on other servers, so the list might not fit into a row of %s there.",
						   get_rel_name(catalog)),
				 errhint("Grant the privilege to one role, and make the others its members.")));
}
