/*-------------------------------------------------------------------------
 *
 * pg_private_versions.h
 *	  The versions of columns and of composite values, which only recent minor releases have.
 *
 * A minor upgrade of PostgreSQL does not rebuild extensions, so the headers do not tell whether the
 * running server has versions.  We therefore declare its functions as weak symbols, which are null
 * pointers in a server that lacks them.  test/t/235_sql_column_versions.pl checks what we rely on.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_UTIL_PG_PRIVATE_VERSIONS_H
#define RAFT_UTIL_PG_PRIVATE_VERSIONS_H

#include "raft_pg.h"

#include "access/htup_details.h"
#include "access/xlogdefs.h"
#include "utils/relcache.h"

/* ATTRIBUTE_VERSION_ATTOPTION: the element of attoptions that has a column's version. */
#define RAFT_VERSION_OPTION		"pg_attver"

/* HEAP_IS_DATUM and VersionedDatumOffsetNumber: how a value's header says that it has a version. */
#define RAFT_IS_DATUM			(HEAP_XMAX_COMMITTED | HEAP_XMAX_INVALID)
#define RAFT_VERSIONED_OFFSET	0xfffc

extern XLogRecPtr TupleDescGetAttrVersion(TupleDesc tupdesc,
										  AttrNumber attnum) __attribute__((weak));
extern XLogRecPtr GetNextAttributeVersion(void) __attribute__((weak));
extern void SetAttributeVersions(Relation rel, AttrNumber fromAttnum,
								 XLogRecPtr version) __attribute__((weak));
extern XLogRecPtr attoptions_get_version(Datum attoptions, bool isnull) __attribute__((weak));
extern Datum attoptions_set_version(Datum attoptions, bool isnull,
									XLogRecPtr version) __attribute__((weak));

/* May the functions above be called? */
static inline bool
raft_server_has_column_versions(void)
{
	return attoptions_set_version != NULL;
}

/*
 * Would heap_datum_check() refuse this composite value, because its type has changed?  The value
 * must have the version of its last field.  One that was stored before there were versions has
 * version 0.
 */
static inline bool
raft_composite_is_outdated(HeapTupleHeader value, TupleDesc type)
{
	int			n_fields = HeapTupleHeaderGetNatts(value);
	XLogRecPtr	version = InvalidXLogRecPtr;

	if (!raft_server_has_column_versions() || n_fields == 0 ||
		HeapTupleHeaderGetTypeId(value) != type->tdtypeid)
		return false;
	if ((value->t_infomask & RAFT_IS_DATUM) == RAFT_IS_DATUM)
	{
		if (ItemPointerGetOffsetNumberNoCheck(&value->t_ctid) != RAFT_VERSIONED_OFFSET)
			return false;
		version = (uint64) ItemPointerGetBlockNumberNoCheck(&value->t_ctid) << 32 |
			(uint32) value->t_choice.t_datum.datum_typmod;
	}
	return n_fields > type->natts ||
		version != TupleDescGetAttrVersion(type, (AttrNumber) n_fields);
}

/*
 * Makes a value from heap_form_tuple() unreadable, if the server has versions.  As in
 * HeapTupleHeaderSetVersion(); we give it version 1, which is no WAL position.
 */
static inline void
raft_composite_set_outdated(HeapTupleHeader value)
{
	if (!raft_server_has_column_versions())
		return;
	value->t_choice.t_datum.datum_typmod = 1;
	ItemPointerSet(&value->t_ctid, 0, RAFT_VERSIONED_OFFSET);
}

#endif							/* RAFT_UTIL_PG_PRIVATE_VERSIONS_H */
