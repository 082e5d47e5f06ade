/*-------------------------------------------------------------------------
 *
 * catalogs_test.c
 *	  Shows how replication/catalog/catalogs.c has classified a catalog's columns.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "fmgr.h"
#include "replication/catalog/catalogs.h"
#include "utils/array.h"
#include "utils/builtins.h"

PGDLLEXPORT Datum raft_test_column_classes(PG_FUNCTION_ARGS);

PG_FUNCTION_INFO_V1(raft_test_column_classes);

/* Returns a word for each column of a catalog, or null if that is not replicated. */
Datum
raft_test_column_classes(PG_FUNCTION_ARGS)
{
	static const char *const words[] = {
		[RAFT_COLUMN_SHARED] = "shared",
		[RAFT_COLUMN_MAPPED] = "mapped",
		[RAFT_COLUMN_LOCAL] = "local"
	};
	const RaftCatalog *catalog = raft_catalog_get(PG_GETARG_OID(0));
	Datum		classes[MaxHeapAttributeNumber];

	if (catalog == NULL)
		PG_RETURN_NULL();
	for (int i = 0; i < catalog->descriptor->natts; i++)
		classes[i] = CStringGetTextDatum(words[catalog->classes[i]]);
	PG_RETURN_ARRAYTYPE_P(construct_array(classes, catalog->descriptor->natts, TEXTOID, -1, false,
										  TYPALIGN_INT));
}
