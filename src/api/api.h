/*-------------------------------------------------------------------------
 *
 * api.h
 *	  Declarations shared by the SQL-callable functions; README.md says which is where.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_API_H
#define RAFT_API_H

#include "raft_pg.h"
#include "server/proposal/outcome.h"
#include "server/group/group.h"
#include "server/net/ask.h"
#include "session/deposed.h"
#include "session/read_only.h"
#include "server/catalog/node.h"
#include "util/result.h"
#include "util/storage.h"

/* --- members.c --- */

/* A member as given to raft_start(). */
typedef struct RaftGivenMember
{
	char	   *name;
	char	   *conninfo;		/* normalized; "" for a group of one */
	char	   *place;			/* the parameters that give its address */
} RaftGivenMember;

/* Members in the order of their ids: member i has id i + 1. */
typedef struct RaftGivenMembers
{
	int			n;
	RaftGivenMember item[RAFT_MAX_MEMBERS];
} RaftGivenMembers;

/* Raises ERROR 22023 if a node cannot have this name. */
extern void raft_check_node_name(const char *name);

/* Parses and checks the members object; raises an ERROR if it is invalid. */
extern void raft_members_parse(Datum json, RaftGivenMembers *members);

/* The same, but a member's connection string may be null: conninfo and place are NULL then. */
extern void raft_members_parse_some(Datum json, RaftGivenMembers *members);

/* Id of the member with this name; 0 if there is none. */
extern RaftNodeId raft_members_find(const RaftGivenMembers *members, const char *name);

/* Derives the group id, which depends only on the members and the cluster name. */
extern void raft_members_group_id(const RaftGivenMembers *members, const char *cluster_name,
								  uint8 group_id[RAFT_GROUP_ID_BYTES]);

/* Payload of the first configuration entry: all members are voters. */
extern bytea *raft_members_bootstrap(const RaftGivenMembers *members);

extern Datum raft_members_jsonb(const RaftGivenMembers *members);

/* --- start.c, starter.c, leave.c --- */

/* Returns raft_pg.members as a members object, of type json. */
extern Datum raft_listed_members(void);

/* Returns why the starter of this session's database waits, palloc'd; NULL if none does. */
extern char *raft_starter_reason(void);

/* Describes this member (NULL = raft_pg.node) of raft_pg.members, and them all; or raises an ERROR. */
extern void raft_describe_listed(const char *name, RaftNodeRow *row, RaftGivenMembers *members);

/* Stops this database's node without telling its group, and drops the extension. */
extern void raft_drop_extension(void);

/* --- join.c --- */

/*
 * Makes this database a member of the group to which join_to leads: the row is
 * filled in, and to be inserted.  conninfo: how the others reach it; NULL = as it seems to be.
 * original: the row that came with a clone; NULL = this database has no node.
 */
extern void raft_join(const char *node, const char *role, const char *join_to, const char *conninfo,
					  const RaftNodeRow *original, RaftNodeRow *row);

/* Takes an advisory lock by which a connection can tell that it leads here; returns its number. */
extern int64 raft_take_random_lock(void);

/* Raises an ERROR if another server could not be asked, or has answered with one. */
extern void raft_check_answer(const RaftAnswer *answer, const char *what);

/* --- clone.c --- */

/* Is this row, with the log, a copy of another server's? */
extern bool raft_clone_is_here(const RaftNodeRow *stored);

/* Raises ERROR 55000 unless the clone's tables are exactly as the log has left them. */
extern void raft_clone_check(const RaftNodeRow *stored, bool is_witness);

/* Once the group has admitted it: makes its tables the first snapshot, and deletes the row. */
extern void raft_clone_keep_state(const RaftNodeRow *stored);

/* --- wait.c --- */

/* Raises ERROR 22004, which names the argument as "what", if the first argument is null. */
extern void raft_check_first_arg(FunctionCallInfo fcinfo, const char *what);

/* Converts an interval to milliseconds; 0 = forever.  NULL means raft_pg.propose_timeout. */
extern long raft_timeout_arg(FunctionCallInfo fcinfo, int argument);

/* --- propose.c --- */

extern void raft_check_superuser(const char *function);

/* ERROR 25001 where a rollback would seem to undo the command, 25006 where writes are refused. */
extern void raft_check_may_propose(const char *function);

/* Reads an entry from this node's log, with palloc'd data.  Raises ERROR 55000 if it is gone. */
extern RaftEntry raft_read_entry(RaftGroup *group, RaftIndex index);

/* Checks that proposing is allowed, and proposes the entry with the timeout in argument 1. */
extern Datum raft_propose_call(FunctionCallInfo fcinfo, const char *function, uint8 kind,
							   const char *data, Size size);

/* --- on_leader.c --- */

/*
 * If another node leads, forwards this call to it, stores its result and returns true, or raises
 * ERROR 25006 if raft_pg.forward_proposals is off.  Returns false if this node leads.  The leader
 * executes "query" instead of the same call, unless that is NULL.
 */
extern bool raft_call_on_leader(FunctionCallInfo fcinfo, const char *query, RaftTime deadline,
								Datum *result);

/* Shows that the caller knows the number of a member's log, which no server log must contain. */
extern char *raft_membership_proof(const char *purpose, uint64 log_id);

/* Returns the member with this proof.  ERROR 42501 if none, or if the role may not open a stream. */
extern char *raft_require_membership(RaftGroup *group, const char *purpose, const char *proof);

/* --- transfer.c --- */

/* If a configuration change has taken this leader's vote, waits until it has handed over. */
extern void raft_await_step_down(RaftGroup *group, RaftTime deadline);

/* --- cluster.c --- */

/* ERROR unless the role of the session may ask for the state of this node, as members do. */
extern void raft_check_may_ask(void);

/* --- contents.c --- */

#define RAFT_CONTENTS_COLUMNS	9	/* of raft.own_checksums() */

/* --- positions.c --- */

typedef struct RaftPositions RaftPositions;

/* Collects the positions of sequences from this node's log, up to a committed entry. */
extern RaftPositions *raft_positions_read(RaftGroup *group, RaftIndex index);

/* The last committed position of a sequence; NULL if the log does not tell. */
extern const FormData_pg_sequence_data *raft_positions_find(const RaftPositions *positions,
															Oid sequence);

/* --- checksum.c --- */

typedef struct RaftChecksum
{
	uint64		rows;
	uint64		value;
} RaftChecksum;

/* Reads a table that the caller has locked, with its partitions, by the active snapshot. */
extern RaftChecksum raft_checksum(Oid oid);

/* --- catalog_checksums.c --- */

/* A prime, since the OIDs of similar objects have equal distances; a set of buckets fits bigint. */
#define RAFT_CATALOG_BUCKETS	61

typedef struct RaftObjectChecksum
{
	char	   *name;			/* such as "table public.item" */
	uint64		value;
} RaftObjectChecksum;

/* Returns an array with the checksum of the catalog rows in each bucket. */
extern uint64 *raft_checksums_of_buckets(void);

/* Returns the objects (RaftObjectChecksum) in the buckets whose bits are set, in any order. */
extern List *raft_checksums_of_objects(uint64 buckets);

/* --- state.c --- */

extern Datum raft_group_id_datum(const uint8 group_id[RAFT_GROUP_ID_BYTES]);
extern const char *raft_member_role_name(uint8 flags);

/* Flags for the name of a role; raises ERROR 22023 if there is no such role. */
extern uint8 raft_member_role(const char *name);

/* Members of the active configuration, or of the first one if the active one is not known. */
extern int	raft_members_now(const RaftNodeRow *row, RaftGroupMember **members);

/* The group's state in the views; "stale" while its node worker is overdue. */
extern const char *raft_state_name(RaftGroupState state, const RaftLeadership *leadership,
								   RaftHealth health);

#endif							/* RAFT_API_H */
