/*-------------------------------------------------------------------------
 *
 * upgrade.c
 *	  Tracks the members whose OIDs pg_upgrade has changed, and refuses DDL until all members have
 *	  the same OIDs and major version again.
 *
 * pg_upgrade keeps the OIDs of relations, types and enum labels, which is all that a write set
 * needs.  But schemas, functions, constraints and the like get new OIDs, so the upgraded node
 * could not use the group's catalog rows, even within one major version.  Therefore:
 *
 *	1. The upgraded node records that it has other OIDs, and refuses entries with catalog rows.
 *	   This rule alone prevents the nodes from diverging silently.
 *	2. It tells its peers when it connects to them, and they store that in raft.peers.  A leader
 *	   that knows of such a member, or is one itself, refuses DDL.
 *	3. Once all members have the leader's major version, the leader performs an "alignment": it
 *	   commits an entry with all of its catalog rows, which replace those of the other members.  See
 *	   apply/alignment.c.
 *
 * The record of step 1 is a security label on schema "raft".  Being a catalog row, the label is
 * copied by whatever copies the OIDs that it describes: a snapshot, an alignment or a base backup.
 * It has one of these values:
 *
 *	upgraded N		this node has the OIDs of a pg_upgrade that ran after it had applied entry N
 *	aligned N		this node has the group's OIDs, by an alignment whose entry follows entry N
 *	(no label)		no member was ever upgraded
 *
 * So the leader needs no acknowledgement to know that a member is aligned.  A member that was
 * upgraded at entry N or earlier applies that alignment before it applies any later DDL.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/catalog/upgrade.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_namespace.h"
#include "commands/seclabel.h"
#include "executor/spi.h"
#include "replication/order/applied_index.h"
#include "replication/order/twophase_hooks.h"
#include "replication/writeset/replicated_tables.h"
#include "server/group/status.h"
#include "server/tables/applied.h"
#include "server/tables/peers.h"
#include "storage/lmgr.h"

/*
 * The two prefixes of the security label on schema "raft", each followed by a log index.  UPGRADED
 * means that pg_upgrade has changed this node's OIDs; ALIGNED, that the node has got the group's
 * OIDs since.
 */
#define UPGRADED	"upgraded "
#define ALIGNED		"aligned "

/*
 * The ID of this process's last transaction that raft_alignment_begin() has marked as the one that
 * sends the leader's OIDs to all members after pg_upgrade; invalid if there was none.
 */
static FullTransactionId aligning = {0};

/* --- the security label that records upgrades and alignments --- */

/* Returns the address of schema "raft", which carries the security label. */
static ObjectAddress
labeled_object(void)
{
	return (ObjectAddress) {NamespaceRelationId, get_namespace_oid(RAFT_SCHEMA, false), 0};
}

/*
 * Returns the log index in the security label of schema "raft" if the label begins with "word"
 * (UPGRADED or ALIGNED), and 0 otherwise.
 */
static RaftIndex
read_label(const char *word)
{
	ObjectAddress schema = labeled_object();
	char	   *label = GetSecurityLabel(&schema, RAFT_EXTENSION);

	if (label == NULL || strncmp(label, word, strlen(word)) != 0)
		return 0;
	return strtou64(label + strlen(word), NULL, 10);
}

/* Sets the security label of schema "raft" to "word" (UPGRADED or ALIGNED) and a log index. */
static void
write_label(const char *word, RaftIndex index)
{
	ObjectAddress schema = labeled_object();

	SetSecurityLabel(&schema, RAFT_EXTENSION, psprintf("%s" UINT64_FORMAT, word, index));
	CommandCounterIncrement();
}

/* --- the upgraded node --- */

RaftIndex
raft_upgraded_at(void)
{
	return read_label(UPGRADED);
}

RaftIndex
raft_aligned_at(void)
{
	return read_label(ALIGNED);
}

void
raft_upgrade_confirm(bool is_upgraded)
{
	RaftApplied applied;

	raft_in_doubt_hooks->release_local_prepared();	/* needed because we are about to lock all
													 * tables */

	/*
	 * pg_upgrade loses the capture triggers, because pg_dump leaves out internal triggers.  Create
	 * them again.  They get OIDs that other nodes do not have, so we treat a node as upgraded if
	 * any trigger was missing.
	 */
	foreach_oid(table, raft_tables_to_replicate())
		is_upgraded |= raft_replicated_begin(table);
	if (!is_upgraded)
		return;
	if (raft_replicates_database())
	{
		raft_force_local_writes(true);
		(void) raft_applied_index_read(&applied, NULL);
		write_label(UPGRADED, Max(applied.index, 1));
	}
	SPI_connect();
	if (SPI_execute("SELECT raft.hide_own_tables()", false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not hide the tables of raft_pg from logical decoding");
	SPI_finish();
}

void
raft_upgrade_check_apply(void)
{
	if (raft_upgraded_at() != 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot apply DDL that the group has committed during pg_upgrade of this node"),
				 errdetail("Its catalog rows refer to OIDs that pg_upgrade has changed here."),
				 errhint("This node needs a snapshot from a member that has PostgreSQL %s.  If there is none, upgrade the next one.",
						 PG_MAJORVERSION)));
}

/* --- the leader --- */

/*
 * What this node knows about the OIDs and versions of all members except witnesses, itself
 * included.
 */
typedef struct Members
{
	bool		are_aligned;	/* true if all members have the same OIDs, or will have before they
								 * apply this node's next entry */
	const char *other_name;		/* name of a member that has another major version; NULL if there
								 * is none */
	int			other_version;	/* the major version of the member other_name */
} Members;

/*
 * Returns whether the members of the active configuration have this node's OIDs and major version.
 *
 * The information comes from raft.peers.  So for a member that is down, we use its state at its last start,
 * and we assume that a member that we have never met is like this node.
 */
static Members
survey_members(RaftGroup *group)
{
	Members		found = {.are_aligned = raft_upgraded_at() == 0};
	RaftIndex	aligned_at = raft_aligned_at();
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);

	for (int i = 0; i < n; i++)
	{
		RaftPeerRow peer;

		if ((members[i].flags & RAFT_MEMBER_WITNESS) != 0 ||
			!raft_peer_row_read(members[i].id, &peer))
			continue;
		found.are_aligned &= peer.upgraded_at <= aligned_at;
		if (peer.major_version != 0 && peer.major_version != PG_MAJORVERSION_NUM)
		{
			found.other_name = members[i].name;
			found.other_version = peer.major_version;
		}
	}
	return found;
}

/*
 * Takes the lock that prevents DDL (mode ShareLock) from committing at the same time as an "alignment"
 * (mode ExclusiveLock), the transaction that sends all of the leader's catalog rows after pg_upgrade.
 * Without the lock, an alignment would undo DDL that precedes it in the log but is not visible to its MVCC
 * snapshot.
 *
 * The lock is on subobject 1 of schema "raft".  PostgreSQL itself never locks a subobject of a
 * schema.
 */
static void
lock_catalogs(LOCKMODE mode)
{
	LockDatabaseObject(NamespaceRelationId, labeled_object().objectId, 1, mode);
}

bool
raft_upgrade_allows_ddl(void)
{
	RaftGroup  *group = raft_my_group();
	Members		members;

	if (group == NULL || raft_group_role(group) != RAFT_LEADER)
		return true;			/* the commit will fail anyway, since we do not lead */
	lock_catalogs(ShareLock);
	members = survey_members(group);
	return members.are_aligned && members.other_name == NULL;
}

void
raft_upgrade_refuse_ddl(void)
{
	Members		members = survey_members(raft_group_require());

	if (members.other_name != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot commit DDL while the members of the Raft group have different major versions"),
				 errdetail("Node \"%s\" has PostgreSQL %d, and this one %d.",
						   members.other_name, members.other_version, PG_MAJORVERSION_NUM),
				 errhint("Upgrade the remaining members, or remove them from the group.")));
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("cannot commit DDL before the members of the Raft group have the same OIDs again"),
			 errdetail("pg_upgrade has changed those of a member.  The leader is about to align them."),
			 errhint("Retry the transaction in a moment, or when no prepared transaction has DDL.")));
}

bool
raft_alignment_is_due(RaftGroup *group)
{
	Members		members;

	if (raft_group_role(group) != RAFT_LEADER)
		return false;
	members = survey_members(group);
	return !members.are_aligned && members.other_name == NULL && !raft_in_doubt_hooks->has_ddl();
}

bool
raft_alignment_begin(RaftGroup *group)
{
	if (!raft_alignment_is_due(group))
		return false;
	lock_catalogs(ExclusiveLock);
	if (raft_in_doubt_hooks->has_ddl())
		return false;
	aligning = GetCurrentFullTransactionId();
	return true;
}

bool
raft_alignment_is_running(void)
{
	return FullTransactionIdIsValid(aligning) &&
		FullTransactionIdEquals(aligning, GetTopFullTransactionIdIfAny());
}

void
raft_alignment_record(RaftIndex index)
{
	write_label(ALIGNED, index);
}
