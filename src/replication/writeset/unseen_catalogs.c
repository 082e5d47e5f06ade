/*-------------------------------------------------------------------------
 *
 * unseen_catalogs.c
 *	  Which writes to catalogs a transaction may commit.
 *
 * No row of a catalog is sent.  So a statement that other nodes replay must have written it, or the
 * catalog must be local by nature, or raft_pg must know of another reason.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/unseen_catalogs.h"

#include "access/sysattr.h"
#include "access/transam.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_description.h"
#include "catalog/pg_init_privs.h"
#include "catalog/pg_largeobject_metadata.h"
#include "catalog/pg_replication_origin.h"
#include "catalog/pg_seclabel.h"
#include "catalog/pg_shdepend.h"
#include "catalog/pg_shseclabel.h"
#include "catalog/pg_statistic.h"
#include "catalog/pg_statistic_ext_data.h"
#include "catalog/pg_subscription.h"
#include "catalog/pg_subscription_rel.h"
#include "replication/writeset/touched.h"
#include "replication/writeset/unseen.h"
#include "server/catalog/node.h"
#include "utils/lsyscache.h"

/* A reason for writing catalogs.  It lasts until the next comparison that is not rolled back. */
typedef struct Reason
{
	bool		is_given;
	TransactionId used_by;
} Reason;

/* Of the current transaction. */
static struct
{
	Reason		any_catalog;
	Reason		large_object;	/* was created or removed */
	Oid			refused;		/* a catalog that SQL has changed, */
	TransactionId refused_in;	/* in a (sub)transaction that therefore must not commit */
}			own;

/* The session's schema for temporary objects at the last comparison or commit. */
static Oid	temporary_schema = InvalidOid;

/* --- reasons --- */

void
raft_unseen_accept_catalogs(void)
{
	own.any_catalog = (Reason) {true, InvalidTransactionId};
}

void
raft_unseen_catalogs_accept_large_object(void)
{
	own.large_object = (Reason) {true, InvalidTransactionId};
}

static bool
holds(const Reason *reason)
{
	return reason->is_given && !raft_touched_by(reason->used_by);
}

static void
use_up(Reason *reason)
{
	if (holds(reason))
		reason->used_by = GetCurrentTransactionId();
}

/* --- the comparison --- */

/* raft_pg's label in pg_shseclabel says that this server has a node. */
static bool
is_local_catalog(Oid catalog)
{
	return catalog == StatisticRelationId || catalog == StatisticExtDataRelationId ||
		catalog == ReplicationOriginRelationId || catalog == SubscriptionRelationId ||
		catalog == SubscriptionRelRelationId || catalog == SharedSecLabelRelationId;
}

static bool
describes_large_objects(Oid catalog)
{
	return catalog == LargeObjectMetadataRelationId || catalog == SharedDependRelationId ||
		catalog == DependRelationId || catalog == DescriptionRelationId ||
		catalog == SecLabelRelationId || catalog == InitPrivsRelationId;
}

/* Even current_schema() can create the schema for temporary objects, and empty it. */
static bool
has_new_temporary_schema(void)
{
	Oid			before = temporary_schema;
	Oid			toast;

	GetTempNamespaceState(&temporary_schema, &toast);
	return temporary_schema != before;
}

static void
refuse_catalog(Oid catalog)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("cannot replicate a direct change of system catalog \"%s\"",
					get_rel_name(catalog)),
			 errdetail("Other nodes replay only statements such as CREATE and ALTER."),
			 errhint("Use such a statement, or make the change on each node with \"raft_pg.local_writes\" on.")));
}

bool
raft_unseen_catalogs_check(Oid catalog, bool is_in_statement)
{
	if (holds(&own.large_object) && describes_large_objects(catalog))
		return false;
	if (!is_in_statement && !holds(&own.any_catalog) && !is_local_catalog(catalog) &&
		!raft_touched_by(own.refused_in))
		refuse_catalog(catalog);
	return true;
}

void
raft_unseen_catalogs_before_comparison(void)
{
	if (has_new_temporary_schema())
		raft_unseen_accept_catalogs();
}

void
raft_unseen_catalogs_after_comparison(void)
{
	use_up(&own.any_catalog);
	use_up(&own.large_object);
}

/* --- SQL that writes a catalog --- */

bool
raft_unseen_is_estimate(const RaftPermissions *wanted)
{
	int			column = -1;

	if (wanted->relid != RelationRelationId ||
		(wanted->requiredPerms & (ACL_INSERT | ACL_DELETE)) != 0)
		return false;
	while ((column = bms_next_member(wanted->updatedCols, column)) >= 0)
	{
		AttrNumber	number = column + FirstLowInvalidHeapAttributeNumber;

		if (number != Anum_pg_class_relpages && number != Anum_pg_class_reltuples &&
			number != Anum_pg_class_relallvisible)
			return false;
	}
	return true;
}

/* A transaction block may yet roll the change back, and then differs in nothing from one server. */
void
raft_unseen_check_write(Oid relation)
{
	if (relation >= FirstNormalObjectId || raft_is_worker || raft_local_writes ||
		get_rel_relkind(relation) != RELKIND_RELATION || is_local_catalog(relation) ||
		!raft_replicates_database() || raft_touched_by(own.refused_in))
		return;
	if (!IsTransactionBlock() || XactReadOnly)
		refuse_catalog(relation);
	own.refused = relation;
	own.refused_in = GetCurrentTransactionId();
}

void
raft_unseen_catalogs_xact_event(XactEvent event)
{
	if (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE)
	{
		if (raft_touched_by(own.refused_in))
			refuse_catalog(own.refused);
	}
	else if (event != XACT_EVENT_PARALLEL_PRE_COMMIT)
		memset(&own, 0, sizeof(own));
	if (event == XACT_EVENT_COMMIT)
		(void) has_new_temporary_schema();
}
