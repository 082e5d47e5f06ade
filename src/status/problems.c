/*-------------------------------------------------------------------------
 *
 * problems.c
 *	  The problems that raft_check() can find, with their remedies.
 *
 * An administrator must be able to follow a remedy blindly.  So a remedy must be harmless in every situation
 * that can give its finding, including the steps of the manual's procedures.  If two causes need different
 * remedies, they are two problems.  For each problem, a test causes it and follows the remedy, which
 * test/lint/plants checks.  It is also listed in doc/reference/functions.md, which test/lint/docs checks.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "status/findings.h"

/* The order is that of the result, which puts causes before their consequences. */
static const RaftProblem problems[] = {
	{
		"replaced group", "error", "tasks/backup-restore.md#when-a-majority-is-lost",
		"Stop this server, and start no other member of its group. Move its data directory away, and start an empty server in its place. The old directory has what clients have written here since."
	},
	{
		"former member", "error", "tasks/backup-restore.md#when-a-majority-is-lost",
		"Stop that server now. Move its data directory away, and start an empty server in its place. The old directory has what clients have written there since."
	},
	{
		"other group", "error", "tasks/operations.md#change-an-address",
		"Start no further server. If the member has moved, correct raft_pg.members. Otherwise call raft_check() on the server at its address. If that finds no error, remove the member with raft_remove_node(). If there is no leader for that, and that server does not have this group's data, first start the other members."
	},
	{
		"removed", "error", "tasks/operations.md#join-again",
		"Keep clients away from that server. To make it a member again, stop it, move its data directory away, and start an empty server in its place."
	},
	{
		"in recovery", "error", "tasks/backup-restore.md#restore",
		"Wait until the recovery has reached its target, and promote the server. Then continue with the restore or the join for which you have made it."
	},
	{
		"failed", "error", "tasks/troubleshooting.md#symptoms",
		"Follow the hint in the detail if it fits. If it does not, and the others have a leader, stop that server, move its data directory away, and start an empty server in its place."
	},
	{
		"not checked", "error", "reference/functions.md#raft_check",
		"Remove the cause that the detail names, and call raft_check() again."
	},
	{
		"not started", "error", "reference/groups-in-sql.md",
		"If its group exists, set raft_pg.databases, raft_pg.node and raft_pg.members as on the members, and reload. Only to begin a new group, call raft_start()."
	},
	{
		"missing preload", "error", "tasks/troubleshooting.md#a-server-was-started-without-raft_pg",
		"Put raft_pg back into that setting before the server restarts. If it already runs without raft_pg, restart it then, and follow the page."
	},
	{
		"no leader", "error", "tasks/troubleshooting.md#there-is-no-leader",
		"Unless the group was recovered without them, bring back a majority of the voters, with their data; the other findings say who is missing. Only if they are lost for good, follow the page."
	},
	{
		"election", "error", "tasks/troubleshooting.md#there-is-no-leader",
		"Wait for the election. If it does not end, follow the other findings."
	},
	{
		"unreachable", "error", "tasks/operations.md#replace-a-server",
		"If its data is lost, or the group was recovered without it, start an empty server in its place. If it has moved, correct raft_pg.members. Otherwise start its server, or repair the connection."
	},
	{
		"no member", "error", "tasks/operations.md#join-again",
		"If it has ever been a member, stop that server now, and never start it with its old data. Start an empty server at that address, or take it out of raft_pg.members."
	},
	{
		"failed snapshot", "error", "concepts/snapshots.md#requirements",
		"Remove the cause that the detail names. The node tries again by itself."
	},
	{
		"change in doubt", "error", "concepts/roles.md#changes-that-span-groups",
		"Bring back a majority for that database. Only if it is gone for good, call raft.finish_cross_group_change()."
	},
	{
		"missing privileges", "error", "concepts/roles.md#the-role-of-the-members",
		"Give that role REPLICATION, BYPASSRLS and pg_read_all_data."
	},
	{
		"waiting", "error", "tasks/troubleshooting.md#a-server-waits-for-its-group",
		"Wait: the server joins by itself. If this lasts, remove the obstacle that raft_check() on that server names, and reload it."
	},
	{
		"copying", "error", "concepts/snapshots.md#snapshots",
		"Wait, and stop no server meanwhile. raft_cluster shows the progress."
	},
	{
		"not running", "error", "reference/functions.md#raft_start",
		"Call raft_start() in that database on that server."
	},
	{
		"cut off", "error", "tasks/troubleshooting.md#symptoms",
		"Wait for a few seconds. If this lasts, let that server and the leader connect to each other; pg_stat_raft_replication on both has the errors."
	},
	{
		"missing link", "error", "tasks/troubleshooting.md#symptoms",
		"Wait for a few seconds. If this lasts, remove the cause that the detail names, and reload that server."
	},
	{
		"unavailable", "error", "tasks/troubleshooting.md#symptoms",
		"Remove the cause that the detail names. The node recovers by itself."
	},
	{
		"stuck", "error", "tasks/troubleshooting.md#repair-a-node",
		"Remove the cause that the detail names, such as a full disk. If there is none to remove, call raft_repair() in that database on that server."
	},
	{
		"incomplete database", "error", "concepts/databases.md#creating-a-database",
		"If the detail names an obstacle, remove it. Otherwise wait: the servers complete the database by themselves once all of them run."
	},
	{
		"lag", "error", "concepts/leadership.md#unhealthy-members",
		"Wait while the lag shrinks. If the detail names a lock, end the transaction that holds it. Otherwise look at that server's disk and network."
	},
	{
		"unserved slot", "error", "tasks/logical-decoding.md#when-a-server-cannot-serve-a-slot",
		"Let the slot's consumer catch up, and remove any cause that the detail names."
	},
	{
		"too few voters", "warning", "tasks/operations.md#add-a-server",
		"Add empty servers until three vote. One of them can be a witness."
	},
	{
		"member options", "warning", "tasks/operations.md#turn-on-tls",
		"On the leader, in the main database: SELECT raft_alter_node(node, current_setting('raft_pg.member_options')) FROM raft.members"
	},
	{
		"prepared transaction", "warning", "concepts/prepared-transactions.md#operations",
		"Let its transaction manager recover. Only if it has none, use COMMIT PREPARED or ROLLBACK PREPARED on the leader."
	},
	{
		"unbuilt index", "warning", "concepts/indexes.md#while-an-index-is-unbuilt",
		"Wait for it. If its build has failed, remove the cause that the detail names."
	},
	{
		"bad index", "warning", "tasks/troubleshooting.md#delete-a-duplicate",
		"Remove the cause that the detail names, and REINDEX on the leader. If only this node has the duplicate, call raft_repair() there."
	},
	{
		"pending reindex", "warning", "concepts/maintenance.md#while-a-follower-rebuilds-an-index",
		"Wait for it. Long transactions on its table delay it."
	},
	{
		"extension files", "warning", "concepts/ddl.md#extensions",
		"Install the package that has the file on that server."
	},
	{
		"setting", "warning", "tasks/operations.md#change-a-setting-on-all-servers",
		"Give all servers the same value. During an upgrade, continue with the next server."
	},
	{
		"unapplied setting", "warning", "tasks/operations.md#change-a-setting-on-all-servers",
		"Wait for a moment. If this lasts, remove the cause and reload that server, or set another value."
	},
	{
		"pending restart", "warning", "tasks/operations.md#restart-the-servers",
		"Restart that server, but only while raft_check() has no error about another server, and no missing preload."
	},
	{
		"missing locale", "warning", "tasks/upgrade.md#upgrade-the-c-library-or-icu",
		"Install the same locales on that server, and restart it, but only while raft_check() has no error about another server, and no missing preload."
	},
	{
		"collation", "warning", "tasks/upgrade.md#upgrade-the-c-library-or-icu",
		"Install the same version of the collation library on all servers, one at a time."
	},
	{
		"changed collation", "warning", "tasks/upgrade.md#upgrade-the-c-library-or-icu",
		"Once all servers have the new version, REINDEX on the leader, and then refresh the collation's version."
	},
	{
		"tablespace", "warning", "concepts/limits.md#local-by-nature",
		"Create the tablespace on that server. If a database uses it, then call raft_repair() there."
	},
	{
		"template", "warning", "concepts/databases.md#exceptions",
		"Make the same changes in template1 on all servers, with raft_pg.local_writes on."
	},
	{
		"no room", "warning", "reference/settings.md#raft_pgmax_groups",
		"Increase that setting on that server, and restart it, but only while raft_check() has no error about another server, and no missing preload."
	},
	{
		"refused login", "warning", "concepts/databases.md",
		"Admit the members to all databases, in pg_hba.conf and in the password files, and grant them CONNECT on template1."
	},
	{
		"failing archiver", "warning", "tasks/backup-restore.md#back-up",
		"Remove the cause that the log of that server names. Its WAL piles up meanwhile."
	},
	{
		"replication slot", "warning", "concepts/limits.md#local-by-nature",
		"If it has no consumer, drop it. Otherwise give the consumer a slot of this name on each server, or set it up again after a failover."
	},
	{
		"lost slot", "warning", "tasks/logical-decoding.md#when-the-group-changes",
		"Drop it, and let its consumer copy all rows again."
	},
	{
		"lagging slot", "warning", "tasks/troubleshooting.md#a-slot-was-forgotten",
		"Let its consumer catch up before the disk is full. Drop it only if the consumer is gone for good."
	},
	{
		"stalled subscription", "warning", "tasks/subscribe.md#what-is-too-large-for-the-log",
		"Make raft_pg.max_log_size more than twice its size, on all servers. After any other remedy, such as more disk, use ALTER SUBSCRIPTION ... ENABLE."
	},
	{
		"logical slot", "warning", "tasks/logical-decoding.md#slots-of-other-roles",
		"Connect its consumer to one server, and drop the slot on the others."
	},
	{
		"unsynchronized slot", "warning", "tasks/logical-decoding.md#slots-of-other-roles",
		"Connect its consumer to this server only, with failover = false."
	},
	{
		"shared archive", "warning", "tasks/backup-restore.md#back-up",
		"Give each server an archive of its own, with its name in the setting."
	},
	{
		"unlogged rows", "warning", "concepts/limits.md#local-by-nature",
		"Use ALTER TABLE ... SET LOGGED if the rows must survive a failover."
	},
	{
		"local role", "warning", "concepts/roles.md#roles-of-one-server",
		"Execute ALTER ROLE with only its name on the leader, which gives it to all servers."
	},
	{
		"authentication", "warning", "concepts/limits.md",
		"Give all servers the same rules, in the same order."
	},
	{
		"local database", "warning", "concepts/databases.md#exceptions",
		"If it must survive a failover, create the extension raft_pg in it, and call raft_start() there while its server leads."
	}
};

List *
raft_add_finding(List *findings, const char *problem, const char *database, const char *node,
				 const char *object, const char *detail)
{
	RaftFinding *finding = palloc(sizeof(RaftFinding));

	for (const RaftProblem *known = problems; known < problems + lengthof(problems); known++)
	{
		if (strcmp(known->name, problem) != 0)
			continue;
		*finding = (RaftFinding) {known, database, node, object, detail};
		return lappend(findings, finding);
	}
	elog(ERROR, "unrecognized problem \"%s\"", problem);
}
