/*-------------------------------------------------------------------------
 *
 * recover.c
 *	  raft_recover() and raft_confirm_identity(), by which a node continues with restored or moved
 *	  data.
 *
 * With raft_recover(), a restored backup, or a survivor of a lost majority, continues as the only
 * member of a new group.  The end of its log may contain entries that it has not applied.  Clients
 * may have been told that those are committed, so we keep them.  The exception is point-in-time
 * recovery to a target.  An entry precedes its transaction's commit record in the WAL, so the Raft
 * log then has the very transaction that the user wanted to exclude, and we keep only what is
 * applied.
 *
 * The node need not be running.  We only store the decision; the node worker carries it out when
 * it opens the log (server/log/identity.c).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "commands/dbcommands.h"
#include "commands/extension.h"
#include "membership/all_databases.h"
#include "membership/node_status.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "replication/catalog/upgrade.h"
#include "replication/order/applied_index.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/instance/startstop.h"
#include "server/log/log.h"
#include "server/net/outdated.h"
#include "server/net/peer.h"
#include "server/tables/applied.h"
#include "session/preconditions.h"
#include "util/assert.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

/*
 * The query that asks a member for its group id, and the last term and durable index of its log.
 * The placeholder is the key of an advisory lock that we hold, so the last column is false only if
 * the connection has led back to this very database.
 */
#define LOG_OF_OTHER \
	"SELECT group_id, last_term, durable_index," \
	" pg_catalog.pg_try_advisory_lock_shared(" INT64_FORMAT ") FROM " RAFT_SCHEMA ".report()"

/* What raft_recover() knows about this node, read from its tables and its log on disk. */
typedef struct Survivor
{
	RaftNodeRow row;			/* this node's row of raft.node */
	RaftLogSummary log;			/* identity and last entry of this node's log */
	RaftIndex	applied;		/* index of the last entry applied */
	RaftIndex	last;			/* last index of this node's log, or "applied" if that is higher */
	RaftConfiguration config;	/* the newest list of members in this node's log or tables */
	char	   *conninfo;		/* this node's connection string in the new group; if "", the first
								 * node that joins supplies one */
	const char *lost;			/* the members that are not running, for messages */
	bool		is_alone;		/* true if the node is already alone in its group, and needs no new
								 * one */
} Survivor;

/*
 * Copies the payload of a configuration entry to the RaftConfiguration in "arg".  As a callback of
 * raft_log_visit(), it leaves the last configuration there.
 */
static void
keep_config(void *arg, RaftIndex index, const RaftEntry *entry)
{
	RaftConfiguration *config = arg;

	config->data = memcpy(palloc(entry->size), entry->data, entry->size);
	config->size = entry->size;
}

/*
 * Fills in the fields of *self that change while the node runs: the applied index, the end of the
 * log, and the newest configuration.
 */
static void
read_log_state(Survivor *self)
{
	RaftApplied applied;
	RaftLogReader *reader;

	(void) raft_applied_index_read(&applied, NULL);
	raft_log_summarize(&self->log);
	self->applied = Max(applied.index, 1);	/* entry 1 has no effects, so we can treat it as
											 * applied */
	self->last = Max(self->log.last, self->applied);	/* a Raft snapshot may be ahead of the log */
	if (!raft_configuration_read(&self->config))
	{
		self->config.data = (const uint8 *) VARDATA(self->row.bootstrap);
		self->config.size = VARSIZE(self->row.bootstrap) - VARHDRSZ;
	}
	reader = raft_log_reader_create(NULL, self->log.file);
	for (RaftIndex seen = self->applied; seen != 0 && seen < self->last;)
		seen = raft_log_visit(reader, seen + 1, self->last, RAFT_ENTRY_CONFIG, keep_config,
							  &self->config);
	raft_log_reader_free(reader);
}

/* --- the other members --- */

/*
 * Returns true if more than half of the members that have this RAFT_MEMBER_* flag are running, or
 * if no member has the flag.  runs[i] says whether members[i] is running.
 */
static bool
majority_runs(const RaftGroupMember *members, const bool *runs, int n, uint8 flag)
{
	int			voters = 0;
	int			running = 0;

	for (int i = 0; i < n; i++)
	{
		voters += (members[i].flags & flag) != 0;
		running += (members[i].flags & flag) != 0 && runs[i];
	}
	return running > voters / 2 || voters == 0;
}

/*
 * Raises an ERROR if the running member that gave this answer has a more up-to-date log than this
 * node, by Raft's rule: a later last term, or the same term and a longer log.
 */
static void
check_not_behind(const Survivor *self, const RaftAnswer *answer, bool is_witness)
{
	const RaftLogSummary *log = &self->log;
	RaftTerm	term = strtou64(raft_answer_text(answer, 1), NULL, 10);
	RaftIndex	last = strtou64(raft_answer_text(answer, 2), NULL, 10);

	if (term < log->last_term || (term == log->last_term && last <= self->last))
		return;
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("node \"%s\" has a newer log than this node", answer->name),
			 errdetail("Its log ends at index %llu in term %llu, that of this node at index %llu in term %llu.",
					   (unsigned long long) last, (unsigned long long) term,
					   (unsigned long long) log->last, (unsigned long long) log->last_term),
			 is_witness ?
			 errhint("It is a witness and cannot continue alone.  If no member with these entries can be started again, stop it by raft_stop(), or stop its server.") :
			 raft_is_worker() ?
			 errhint("Call raft_recover() there in this database, dump it, and stop that server.  Then repeat this call, and restore the dump.") :
			 errhint("Call raft_recover() there.")));
}

/*
 * Raises the ERROR by which raft_recover() refuses to act while a majority is still running, with
 * a hint that fits the situation.  "lost" lists the members that are not running.
 *
 * A majority that includes a witness may be unable to elect a leader, if the witness has the last
 * entries and only lost members had the data for them.  The hint then says to stop the witness.
 */
static void
report_majority(const Survivor *self, const RaftGroupMember *members, const bool *runs, int n,
				const char *lost)
{
	const char *witness = NULL;
	RaftGroup  *group = raft_group_find(MyDatabaseId);
	RaftLeadership leadership = raft_my_leadership();

	for (int i = 0; i < n && !leadership.has_quorum; i++)
	{
		if (runs[i] && (members[i].flags & RAFT_MEMBER_WITNESS) != 0)
			witness = members[i].name;
	}
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("a majority of the members is running"),
			 lost[0] != '\0' ? errdetail("These do not take part: %s.", lost) : 0,
			 self->log.is_clone ?
			 errhint("To replace the group by this backup, stop its members first.  To use only the data, call raft_leave() here.") :
			 group == NULL ? errhint("Start this node with raft_start().") :
			 witness == NULL ? errhint("Remove members with raft_remove_node().") :
			 errhint("If they elect no leader, only the lost members had all data.  Then stop the witness \"%s\" with raft_stop(), or stop its server, and call this function again.",
					 witness)));
}

/*
 * Asks all n members for their group ids and the ends of their logs (LOG_OF_OTHER), and stores the
 * results in answers[].  This node's own address is included: if this database is a restored
 * backup, the original may answer there.  A member that does not answer may have moved, so it is also
 * asked at its address in raft_pg.members.  Does nothing for a group of one that has no address.
 */
static void
ask_members(const Survivor *self, const RaftGroupMember *members, int n, RaftAnswer *answers)
{
	char	   *query = psprintf(LOG_OF_OTHER, raft_take_random_lock());

	for (int i = 0; i < n; i++)
	{
		answers[i].name = members[i].name;
		answers[i].conninfo = members[i].conninfo;
		answers[i].query = query;
		answers[i].check = RAFT_REFUSE_OTHER_GROUP;
	}
	if (members[0].conninfo[0] != '\0') /* a group of one may have no address */
		raft_ask_members(answers, n, self->row.node, raft_connect_timeout_ms);
	for (int i = 0; i < n; i++)
	{
		RaftAnswer	listed = {.name = members[i].name,.query = query,.check = RAFT_REFUSE_OTHER_GROUP};

		listed.conninfo = raft_conninfo_as_listed(members[i].name, members[i].conninfo);
		if (answers[i].error == NULL || listed.conninfo == members[i].conninfo)
			continue;
		raft_ask_members(&listed, 1, self->row.node, raft_connect_timeout_ms);
		answers[i] = listed;
	}
}

/*
 * Raises an ERROR if a member that has answered from another group has replaced ours, and has a
 * leader.  That leader would stop only when it connects to us, which it may never do.
 */
static void
check_not_replaced(const Survivor *self, const RaftAnswer *member)
{
	RaftGivenMembers asked = {.n = 1,.item = {{.name = pstrdup(member->name),
	.conninfo = pstrdup(member->conninfo)}}};
	RaftAnswer	status = {0};

	raft_ask_node_status(self->row.node, &asked, &status);
	if (raft_has_answered(&status, NODE_STATUS_STATE, "working") &&
		raft_has_replaced(&status, raft_group_id_text(self->log.group)))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("node \"%s\" is running in a group that has replaced this one", member->name),
				 errdetail("raft_recover() has begun that group, and both would have a leader."),
				 errhint("To replace that group too, stop its members first.")));
}

/*
 * Asks the other members, and raises an ERROR if a majority is running, or if a running member has
 * a newer log; after point-in-time recovery, a newer log is allowed.  Sets self->conninfo if one of
 * the members' addresses belongs to this database.  Returns a list of the members that are not
 * running, with the reasons, for use in a message.
 */
static char *
check_others(Survivor *self)
{
	RaftGroupMember *members;
	int			n = raft_group_decode_members(self->config.data, self->config.size, &members);
	RaftAnswer	answers[RAFT_MAX_MEMBERS] = {{0}};
	bool		runs[RAFT_MAX_MEMBERS] = {false};
	char	   *own_id = raft_group_id_text(self->log.group);
	StringInfoData lost;

	ask_members(self, members, n, answers);
	initStringInfo(&lost);
	for (int i = 0; i < n; i++)
	{
		const char *id = answers[i].error != NULL ? NULL : raft_answer_value(&answers[i], 0, 0);
		const char *got_lock =
			answers[i].error != NULL ? NULL : raft_answer_value(&answers[i], 0, 3);
		bool		is_here = got_lock != NULL && got_lock[0] == 'f';
		bool		is_self = members[i].id == self->row.node_id;
		bool		is_original = is_self && !self->log.is_clone;

		if (is_here || is_original)
			self->conninfo = is_here ? pstrdup(answers[i].conninfo) : members[i].conninfo;
		else if (answers[i].is_of_other_group || (id != NULL && strcmp(id, own_id) != 0))
			check_not_replaced(self, &answers[i]);
		runs[i] = is_original || (!is_here && id != NULL && answers[i].is_member && strcmp(id, own_id) == 0);
		if (!runs[i] && !is_self)
			appendStringInfo(&lost, "%s\"%s\" (%s)", lost.len > 0 ? ", " : "", members[i].name,
							 answers[i].error != NULL ? answers[i].error :
							 id == NULL ? "its node is not running" :
							 "its node belongs to another group");
	}
	if (majority_runs(members, runs, n, RAFT_MEMBER_VOTER) &&
		majority_runs(members, runs, n, RAFT_MEMBER_OUTGOING))
		report_majority(self, members, runs, n, lost.data);
	for (int i = 0; i < n && !self->log.is_at_target; i++)
	{
		if (runs[i] && (members[i].id != self->row.node_id || self->log.is_clone))
			check_not_behind(self, &answers[i], (members[i].flags & RAFT_MEMBER_WITNESS) != 0);
	}
	return lost.data;
}

/* --- the new group --- */

/* Returns the index of the last entry that raft_recover() keeps. */
static RaftIndex
kept_index(const Survivor *self)
{
	return self->log.is_at_target ? self->applied : self->last;
}

/*
 * Adds an error detail that says which log entries raft_recover() keeps on this node, and which
 * members do not answer.  "others" has the RaftCall of each other database.
 */
static int
errdetail_plan(const Survivor *self, List *others)
{
	const char *more = "";

	if (self->lost[0] != '\0')
		more = psprintf("  These members do not answer: %s.", self->lost);
	foreach_ptr(const RaftCall, other, others)
	{
		if (other->kept != 0)
			more = psprintf("%s\nDatabase \"%s\" keeps its entries up to index %llu.", more,
							get_database_name(other->database), (unsigned long long) other->kept);
	}
	if (self->log.is_at_target)
		return errdetail("The server was recovered to a target, so the node keeps exactly what is visible, up to index %llu, and discards the rest of its log.%s",
						 (unsigned long long) self->applied, more);
	return errdetail("The node keeps its whole log and applies it, up to index %llu.  What the group has committed after that is lost.%s",
					 (unsigned long long) self->last, more);
}

/*
 * Advances the index in raft.installed to the applied index, if the last Raft snapshot was taken
 * between the chunks of a large transaction.  After such a snapshot the log starts before the
 * transaction's first chunk, and may still end before the applied index.  Normally the leader sends
 * the entries in between, but after raft_recover() no other node can.  With the new index, a log
 * that is too short starts again after the applied entries.
 */
static void
close_gap(void)
{
	RaftApplied applied;
	RaftInstalled installed;

	raft_applied_read(&applied);
	if (!raft_installed_read(&installed) || installed.index + 1 != applied.oldest_chunk)
		return;
	(void) raft_configuration_read(&installed.configuration);
	installed.index = applied.index;
	installed.term = applied.term;
	installed.clock = applied.clock;
	raft_installed_store(&installed);
}

/*
 * Updates raft.node with a new group id, a configuration in which this node is the only member,
 * and the last entry to keep.  If this database is a physical copy of the node, such as a restored
 * backup, also allows it to run as that node, as raft_confirm_identity() does.
 */
static void
store_new_group(Survivor *self)
{
	RaftNodeRow *row = &self->row;
	RaftGivenMembers members = {.n = 1,.item = {{.name = row->node,.conninfo = self->conninfo}}};
	RaftMemberInfo member = {
		.id = row->node_id,.log_id = self->log.log_id,.flags = RAFT_MEMBER_VOTER,
		.name = row->node,.name_size = (uint8) strlen(row->node),
		.conninfo = self->conninfo,.conninfo_size = (uint16) strlen(self->conninfo)
	};
	uint8	   *data = palloc(RAFT_MAX_CONFIG_BYTES);
	uint8		group_id[RAFT_GROUP_ID_BYTES];
	RaftConfig	former;
	size_t		size = 0;

	/*
	 * Carry over the highest node id.  New members must not get the ids of former members, whose
	 * log ids raft.peers remembers.
	 */
	if (raft_config_decode(self->config.data, self->config.size, &former, NULL) == RAFT_DECODE_OK)
		size = raft_config_encode(data, RAFT_MAX_CONFIG_BYTES, &member, 1,
								  Max(former.highest_id, member.id));
	if (size == 0)
		elog(ERROR, "could not encode the members");
	row->bootstrap = (bytea *) cstring_to_text_with_len((const char *) data, (int) size);
	row->kept_index = self->log.is_at_target ? self->applied : 0;
	memcpy(row->former_group, self->log.group, RAFT_GROUP_ID_BYTES);

	/*
	 * The new group needs a node with data, and its log must not end before the last entry that is
	 * applied.
	 */
	raft_assert(!row->is_witness && (row->kept_index == 0 || row->kept_index >= self->applied));
	raft_make_successor_id(self->log.group, group_id);
	raft_node_row_leave_group(row, group_id, raft_members_jsonb(&members));
	if (self->log.is_clone)
		raft_confirmations_add(self->log.incarnation);
}

/*
 * Returns true if the node is the only member of its group, or will be once its worker has carried
 * out an earlier raft_recover().  We must not make that decision a second time: as soon as the worker has accepted
 * a clone, the log no longer shows that its recovery had a target.
 */
static bool
continues_alone(const Survivor *self)
{
	RaftGroupMember *members;

	if (memcmp(self->row.group_id, self->log.group, RAFT_GROUP_ID_BYTES) != 0)
		return !self->log.is_clone || raft_confirmations_contain(self->log.incarnation);
	return !self->log.is_clone &&
		raft_group_decode_members(self->config.data, self->config.size, &members) == 1 &&
		members[0].id == self->row.node_id;
}

/*
 * Fills in *self, and raises an ERROR if a majority or a member with a newer log is running.  A node
 * that is alone is its own majority, which is no error in a call that covers the server.
 */
static void
examine_survivor(Survivor *self, bool covers_server)
{
	*self = (Survivor) {.conninfo = ""};
	raft_node_row_lock();
	if (!raft_node_row_read(&self->row) || self->row.is_witness)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this database has no Raft node with data"),
				 self->row.is_witness ? errdetail("Node \"%s\" is a witness.", self->row.node) :
				 errhint("After restoring a dump, start a new group with raft_start().")));
	raft_node_check_removed(&self->row);
	read_log_state(self);
	self->is_alone = covers_server && continues_alone(self);
	self->lost = self->is_alone ? "" : check_others(self);
}

/*
 * Stops the node, stores the new group of one, and starts the node at commit.  The log's state is
 * read a second time, because the node may have advanced until it was stopped.
 */
static void
recover_survivor(Survivor *self)
{
	if (self->is_alone)
		ereport(NOTICE,
				(errmsg("node \"%s\" is already the only member of its group", self->row.node)));
	else
	{
		raft_group_stop_for_drop(MyDatabaseId);
		read_log_state(self);
		close_gap();
		store_new_group(self);
		raft_upgrade_confirm(self->log.is_upgraded);
		ereport(WARNING,
				(errmsg("node \"%s\" becomes the only member of a new group", self->row.node),
				 errdetail_plan(self, NIL),
				 raft_is_worker() ? 0 :
				 errhint("Former members stop when they reach this node; "
						 "a majority that cannot reach it continues with its own data.  "
						 "Empty each of them; then it can join this group.")));
	}
	raft_autostart_set(true);
	raft_group_start_at_commit();
}

/* Returns true if this database has a node with a log. A database that is being created may have neither. */
static bool
has_log(void)
{
	RaftNodeRow row;

	return OidIsValid(get_extension_oid(RAFT_EXTENSION, true)) && raft_node_row_read(&row) &&
		raft_log_exists();
}

/* Like has_log(), but returns false for the log that a new database has from its template. */
static bool
has_own_log(void)
{
	return has_log() && (raft_database_has_label(MyDatabaseId) ||
						 raft_database_label(MyDatabaseId).state != RAFT_DATABASE_CREATING);
}

/*
 * Does the current database's part of raft_recover().  We also recover a database that was about to be dropped;
 * the reconciler worker then cancels that drop.  We do not warn about a database that is alone and has no log,
 * since it is about to begin its group.
 */
void
raft_recover_database(RaftCall *call)
{
	Survivor	self;

	if (has_own_log() && !raft_database_is_empty(MyDatabaseId))
	{
		examine_survivor(&self, true);
		if (call->acts)
			recover_survivor(&self);
		call->kept = kept_index(&self);
	}
	else if (!call->acts && !raft_database_is_alone(MyDatabaseId))
		ereport(WARNING,
				(errmsg("this server has not received its data, and cannot recover them"),
				 errhint("Dump it on a server that has them.  Here, drop it WITH (FORCE) after the recovery.")));
}

/*
 * Does the work of raft_recover().  If the call covers the whole server, the main database commits last, because
 * servers that have been emptied join as soon as its group has a leader.
 */
bool
raft_recover_node(bool accept_loss, RaftIndex *kept, RaftIndex *last)
{
	Survivor	self;
	List	   *others = NIL;
	bool		covers_server;

	raft_check_may_change_node("raft_recover()");
	raft_check_superuser("raft_recover()");
	covers_server = raft_call_covers_server("raft_recover()");
	examine_survivor(&self, covers_server);
	if (covers_server)
		others = raft_call_in_other_databases(&(RaftCall) {.kind = RAFT_CALL_RECOVER});
	if (!accept_loss)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("committed data may be lost if this node continues alone"),
				 errdetail_plan(&self, others),
				 errhint("Check on their own servers that no majority of the members is running, since it would continue with newer data.  Then call this function with accept_loss => true.")));
	if (covers_server)
		(void) raft_call_in_other_databases(&(RaftCall) {.kind = RAFT_CALL_RECOVER,.acts = true});
	recover_survivor(&self);
	*kept = kept_index(&self);
	*last = self.last;
	return self.log.is_at_target;
}

/* --- raft_confirm_identity(): a superuser lets a copy of a node run as that node --- */

/*
 * Raises an ERROR if the node's workers are starting, running or stopping.  raft_confirm_identity()
 * is only for a node that was refused at its start as a copy of another server.
 */
static void
check_not_running(void)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);
	RaftGroupState state = group ? raft_group_get_state(group, NULL, NULL) : RAFT_GROUP_FREE;

	if (state != RAFT_GROUP_FREE && state != RAFT_GROUP_FAILED)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot confirm the identity of a running node"),
				 errdetail("The group of this database is in state \"%s\".",
						   raft_group_state_name(state)),
				 errhint("This function is for a clone that raft_start() has refused.")));
}

/*
 * Records in raft.confirmations that the node worker may accept this log, although it was written on
 * another server or before pg_upgrade.  Unless "acts" is true, only checks that it may.
 */
static void
confirm_log(const RaftLogSummary *log, bool acts)
{
	if (log->is_at_target)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("a node that was recovered to a target cannot continue in its group"),
				 errdetail("Its log may contain transactions that committed after the target."),
				 errhint("Use raft_recover().")));
	if (!acts)
		return;
	raft_confirmations_add(log->incarnation);
	raft_upgrade_confirm(log->is_upgraded);
}

/*
 * Does the current database's part of raft_confirm_identity().  A node that was stopped in order to drop its
 * database must never run again, since the database's name may have been reused.
 */
void
raft_confirm_database(RaftCall *call)
{
	RaftLogSummary log;

	if (!has_own_log() || raft_database_awaits_drop(MyDatabaseId))
		return;
	raft_node_row_lock();
	raft_log_summarize(&log);
	if (log.is_clone)
		confirm_log(&log, call->acts);
	call->must_start = log.is_clone || !raft_database_label_is_current(MyDatabaseId);
}

/*
 * Confirms the identity of all nodes on this server that are physical copies, and starts them together at commit.
 */
static void
confirm_all_databases(void)
{
	RaftCall	call = {.kind = RAFT_CALL_CONFIRM,.database = MyDatabaseId};
	List	   *others;

	raft_confirm_database(&call);
	(void) raft_call_in_other_databases(&(RaftCall) {.kind = RAFT_CALL_CONFIRM});
	others = raft_call_in_other_databases(&(RaftCall) {.kind = RAFT_CALL_CONFIRM,.acts = true});
	call.acts = true;
	raft_confirm_database(&call);
	foreach_ptr(const RaftCall, result, lcons(&call, others))
	{
		if (result->must_start)
			raft_group_restart_at_commit(result->database);
	}
}

void
raft_confirm_identity(void)
{
	RaftLogSummary log;

	raft_check_may_change_node("raft_confirm_identity()");
	if (!superuser())
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("must be superuser to confirm the identity of a Raft node")));
	if (raft_call_covers_server("raft_confirm_identity()") && has_log())
	{
		confirm_all_databases();
		return;
	}
	raft_node_row_lock();
	check_not_running();
	raft_log_summarize(&log);
	confirm_log(&log, true);
}
