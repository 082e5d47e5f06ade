-- The functions and views that show the state of this node.

CREATE FUNCTION @extschema@.raft_state(OUT node text, OUT role text, OUT term bigint,
                                       OUT leader text, OUT commit_index bigint,
                                       OUT applied_index bigint, OUT last_index bigint,
                                       OUT has_quorum boolean, OUT state text, OUT reason text,
                                       OUT change text)
    AS 'MODULE_PATHNAME', 'raft_sql_state' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_state() IS 'role, term, leader and log indexes of this node';

CREATE FUNCTION @extschema@.raft_is_leader() RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_is_leader' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_is_leader()
    IS 'true while this node leads its group and has heard from a majority within the election '
       'timeout';

CREATE FUNCTION @extschema@.raft_leader() RETURNS text
    AS 'MODULE_PATHNAME', 'raft_sql_leader' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_leader()
    IS 'name of the leader; null if none was heard from within the election timeout';

CREATE FUNCTION raft.member_list(OUT node text, OUT node_id integer, OUT kind text,
                                 OUT conninfo text, OUT is_self boolean, OUT is_leader boolean,
                                 OUT change text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_members' LANGUAGE c ROWS 5;
COMMENT ON FUNCTION raft.member_list() IS 'rows of raft.members';

CREATE VIEW raft.members AS
    SELECT node, node_id, kind, conninfo, is_self, is_leader, change FROM raft.member_list();
COMMENT ON VIEW raft.members
    IS 'members of the active configuration, or of the first one while the group is stopped';
COMMENT ON COLUMN raft.members.node IS 'name of the member';
COMMENT ON COLUMN raft.members.node_id IS 'number of the member in the group';
COMMENT ON COLUMN raft.members.kind IS 'voter, learner or witness';
COMMENT ON COLUMN raft.members.conninfo IS 'how other nodes connect to it';
COMMENT ON COLUMN raft.members.is_self IS 'true for this node';
COMMENT ON COLUMN raft.members.is_leader IS 'true for the leader, as far as this node knows';
COMMENT ON COLUMN raft.members.change
    IS 'joins, leaves or becomes a learner, until that is complete; otherwise null';

CREATE FUNCTION raft.stat(OUT node text, OUT node_id integer, OUT group_id uuid, OUT state text,
                          OUT role text, OUT role_since timestamptz, OUT term bigint, OUT vote text,
                          OUT leader text, OUT leader_contact timestamptz, OUT has_quorum boolean,
                          OUT first_index bigint, OUT last_index bigint, OUT last_term bigint,
                          OUT durable_index bigint, OUT commit_index bigint,
                          OUT applied_index bigint, OUT durable_applied_index bigint,
                          OUT replay_lag_entries bigint, OUT replay_lag interval,
                          OUT replay_remaining interval,
                          OUT floor_index bigint, OUT log_bytes bigint, OUT log_capacity bigint,
                          OUT log_held_by text, OUT log_held_from bigint,
                          OUT log_held_since timestamptz, OUT boot_count bigint,
                          OUT elections bigint, OUT leaderships bigint,
                          OUT messages_received bigint, OUT messages_refused bigint,
                          OUT bytes_received bigint, OUT proposals bigint,
                          OUT proposals_refused bigint, OUT flushes bigint,
                          OUT entries_appended bigint, OUT iterations bigint,
                          OUT session_commits bigint, OUT session_commit_bytes bigint,
                          OUT session_commit_waits bigint, OUT session_orphans bigint,
                          OUT apply_transactions bigint, OUT commands bigint, OUT failures bigint,
                          OUT apply_retries bigint, OUT repairs bigint, OUT apply_error text,
                          OUT apply_error_time timestamptz, OUT apply_error_index bigint,
                          OUT apply_blocked_on text, OUT apply_blocked_by integer[],
                          OUT apply_blocked_since timestamptz, OUT started_at timestamptz,
                          OUT stats_reset timestamptz)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_stat' LANGUAGE c ROWS 1;
COMMENT ON FUNCTION raft.stat() IS 'the row of pg_stat_raft';

CREATE VIEW @extschema@.pg_stat_raft AS SELECT * FROM raft.stat();
COMMENT ON VIEW @extschema@.pg_stat_raft
    IS 'state and statistics of the Raft group of this database; no row while it is stopped';
COMMENT ON COLUMN @extschema@.pg_stat_raft.node IS 'name of this node';
COMMENT ON COLUMN @extschema@.pg_stat_raft.node_id IS 'number of this node in the group';
COMMENT ON COLUMN @extschema@.pg_stat_raft.group_id
    IS 'identity of the group, the same on every node';
COMMENT ON COLUMN @extschema@.pg_stat_raft.state
    IS 'starting, running, stopping or failed; lagging or stuck if the applier does not keep up '
       'or cannot continue; unavailable if the server could not serve clients; stale if the node '
       'worker has stalled, so that the figures are old';
COMMENT ON COLUMN @extschema@.pg_stat_raft.role IS 'follower, pre-candidate, candidate or leader';
COMMENT ON COLUMN @extschema@.pg_stat_raft.role_since IS 'when this node took its role';
COMMENT ON COLUMN @extschema@.pg_stat_raft.term IS 'current term';
COMMENT ON COLUMN @extschema@.pg_stat_raft.vote IS 'node voted for in the current term';
COMMENT ON COLUMN @extschema@.pg_stat_raft.leader
    IS 'leader of the current term; null if none was heard from within the election timeout';
COMMENT ON COLUMN @extschema@.pg_stat_raft.leader_contact
    IS 'when the last message of the leader arrived';
COMMENT ON COLUMN @extschema@.pg_stat_raft.has_quorum
    IS 'on the leader, whether a majority was heard from within the election timeout; elsewhere, '
       'whether the leader was, and accepts this node''s stream';
COMMENT ON COLUMN @extschema@.pg_stat_raft.first_index IS 'oldest entry still in the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft.last_index IS 'newest entry in the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft.last_term IS 'term of that entry';
COMMENT ON COLUMN @extschema@.pg_stat_raft.durable_index
    IS 'newest entry that survives a crash here';
COMMENT ON COLUMN @extschema@.pg_stat_raft.commit_index IS 'newest entry known to be committed';
COMMENT ON COLUMN @extschema@.pg_stat_raft.applied_index
    IS 'newest entry whose effects can be read here';
COMMENT ON COLUMN @extschema@.pg_stat_raft.durable_applied_index
    IS 'newest entry whose effects survive a crash here';
COMMENT ON COLUMN @extschema@.pg_stat_raft.replay_lag_entries
    IS 'number of entries that are known to be committed, but not applied here; null on a witness';
COMMENT ON COLUMN @extschema@.pg_stat_raft.replay_lag IS 'age of the oldest of these';
COMMENT ON COLUMN @extschema@.pg_stat_raft.replay_remaining IS 'estimated time to apply them';
COMMENT ON COLUMN @extschema@.pg_stat_raft.floor_index
    IS 'last entry that every member has in its log, except those that are away and need a snapshot';
COMMENT ON COLUMN @extschema@.pg_stat_raft.log_bytes IS 'bytes used by the entries in the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft.log_capacity
    IS 'bytes that the log can grow to: raft_pg.max_log_size, or its present size if the disk is full';
COMMENT ON COLUMN @extschema@.pg_stat_raft.log_held_by
    IS 'member that keeps the oldest entries from being dropped, as far as this node knows; null '
       'unless the log has more than 32 MB, or half of raft_pg.max_log_size';
COMMENT ON COLUMN @extschema@.pg_stat_raft.log_held_from
    IS 'first entry that this member does not have or, if it is this node, has not applied durably; null '
       'if it has confirmed nothing to this leader';
COMMENT ON COLUMN @extschema@.pg_stat_raft.log_held_since
    IS 'time since which it has confirmed nothing';
COMMENT ON COLUMN @extschema@.pg_stat_raft.boot_count IS 'number of times this node has started';
COMMENT ON COLUMN @extschema@.pg_stat_raft.elections IS 'elections started by this node';
COMMENT ON COLUMN @extschema@.pg_stat_raft.leaderships IS 'elections won by this node';
COMMENT ON COLUMN @extschema@.pg_stat_raft.messages_received IS 'messages from other nodes';
COMMENT ON COLUMN @extschema@.pg_stat_raft.messages_refused
    IS 'messages that could not be decoded or were not meant for this node';
COMMENT ON COLUMN @extschema@.pg_stat_raft.bytes_received IS 'bytes of messages from other nodes';
COMMENT ON COLUMN @extschema@.pg_stat_raft.proposals
    IS 'commands proposed by sessions of this database';
COMMENT ON COLUMN @extschema@.pg_stat_raft.proposals_refused
    IS 'proposed commands that were not appended to the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft.flushes IS 'flushes of the log to disk';
COMMENT ON COLUMN @extschema@.pg_stat_raft.entries_appended IS 'entries appended to the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft.iterations
    IS 'iterations of the node worker''s main loop';
COMMENT ON COLUMN @extschema@.pg_stat_raft.session_commits
    IS 'replicated transactions that sessions of this node have committed';
COMMENT ON COLUMN @extschema@.pg_stat_raft.session_commit_bytes
    IS 'size of their write sets, as stored in the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft.session_commit_waits
    IS 'those that had a majority, but had to wait until an earlier commit group was visible here';
COMMENT ON COLUMN @extschema@.pg_stat_raft.session_orphans
    IS 'replicated transactions that their sessions have given up during COMMIT, and that the '
       'applier has executed in their place';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_transactions IS 'transactions of the applier';
COMMENT ON COLUMN @extschema@.pg_stat_raft.commands IS 'commands applied';
COMMENT ON COLUMN @extschema@.pg_stat_raft.failures IS 'applied commands whose result is an error';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_retries
    IS 'transactions of the applier that failed with a transient error and were retried';
COMMENT ON COLUMN @extschema@.pg_stat_raft.repairs
    IS 'snapshots that this node has begun by itself because its applier was stuck; each one '
       'points to a fault';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_error
    IS 'error that keeps the applier from continuing; null if there is none';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_error_time IS 'when that error last occurred';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_error_index
    IS 'entry that the applier cannot apply; null if the error does not depend on an entry';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_blocked_on
    IS 'object whose lock the applier is waiting for; null if it is not waiting';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_blocked_by
    IS 'process IDs that block the applier; 0 for a prepared transaction';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_blocked_since IS 'when that wait began';
COMMENT ON COLUMN @extschema@.pg_stat_raft.started_at
    IS 'when the node worker started, with its counters at zero';
COMMENT ON COLUMN @extschema@.pg_stat_raft.stats_reset
    IS 'time of the last raft_stat_reset(); null if there was none since raft_start()';

CREATE FUNCTION raft.stat_replication(OUT node text, OUT node_id integer, OUT kind text,
                                      OUT link text, OUT progress text, OUT match_index bigint,
                                      OUT next_index bigint, OUT inflight integer,
                                      OUT flush_lag_entries bigint, OUT flush_lag interval,
                                      OUT applied_index bigint, OUT replay_lag_entries bigint,
                                      OUT replay_lag interval, OUT state text,
                                      OUT can_take_over boolean, OUT last_contact timestamptz,
                                      OUT problem text, OUT priority integer,
                                      OUT sent_messages bigint, OUT sent_bytes bigint,
                                      OUT dropped_messages bigint, OUT connects bigint,
                                      OUT last_connect timestamptz, OUT last_error text,
                                      OUT last_error_time timestamptz,
                                      OUT refused_since timestamptz, OUT next_attempt timestamptz,
                                      OUT protocol integer, OUT incoming boolean,
                                      OUT incoming_error text, OUT incoming_error_time timestamptz)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_stat_replication' LANGUAGE c ROWS 4;
COMMENT ON FUNCTION raft.stat_replication() IS 'rows of pg_stat_raft_replication';

CREATE VIEW @extschema@.pg_stat_raft_replication AS SELECT * FROM raft.stat_replication();
COMMENT ON VIEW @extschema@.pg_stat_raft_replication
    IS 'this node''s connections to its peers and, on the leader, their progress; no row while it '
       'is stopped';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.node IS 'name of the peer';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.node_id IS 'number of the peer in the group';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.kind IS 'voter, learner or witness';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.link
    IS 'outgoing stream: waiting, resolving, connecting, calling, streaming or silent';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.progress
    IS 'on the leader, probe until the logs agree, then replicate; snapshot while the node needs '
       'entries that are no longer in the log; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.match_index
    IS 'on the leader, newest entry known to be durable on the peer; null until the peer has '
       'confirmed one to this leader, and elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.next_index
    IS 'on the leader, next entry to send; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.inflight
    IS 'on the leader, appends sent but not yet answered; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.flush_lag_entries
    IS 'on the leader, number of log entries that the peer has not confirmed; null until the peer '
       'has confirmed one to this leader, and elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.flush_lag
    IS 'on the leader, age of the oldest of these entries; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.applied_index
    IS 'on the leader, newest entry that the peer had applied at its last answer; null for a '
       'witness, and where match_index is';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.replay_lag_entries
    IS 'on the leader, number of committed entries after that one';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.replay_lag
    IS 'on the leader, age of the oldest of these entries; null if it is no longer in the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.state
    IS 'on the leader, running, lagging, unavailable or stuck, as in the last answer of the peer';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.can_take_over
    IS 'on the leader, true if the peer may lead, answers, has the log, applies it in time, has its '
       'indexes, could serve clients, and would have a majority without the leader; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.last_contact
    IS 'on the leader, time of the peer''s last answer in this term; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.problem
    IS 'on the leader, why the peer does not count towards a quorum in this term; null if it '
       'counts, and elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.priority
    IS 'on the leader, raft_pg.priority of the peer; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.sent_messages
    IS 'messages handed to the connection';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.sent_bytes IS 'bytes of these messages';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.dropped_messages
    IS 'messages dropped because there was no stream or the socket was full';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.connects IS 'streams established';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.last_connect
    IS 'when the last stream was established';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.last_error
    IS 'why there is no outgoing stream; null if there is one';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.last_error_time
    IS 'when that error occurred';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.refused_since
    IS 'time since which the peer''s server, although reachable, has refused this node''s stream, '
       'for the reason in last_error';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.next_attempt
    IS 'when this node next tries to connect to the peer; null while it is connecting or a stream '
       'is open';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.protocol
    IS 'protocol version of the outgoing stream: the highest that both servers speak';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.incoming
    IS 'true if a stream from the peer is open';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.incoming_error
    IS 'why this node refuses the peer''s stream; null once it has accepted one';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.incoming_error_time IS 'when it last did so';

CREATE FUNCTION raft.sessions(OUT pid integer, OUT waiting_for text, OUT index bigint,
                              OUT term bigint, OUT since timestamptz)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_sessions' LANGUAGE c ROWS 10;
COMMENT ON FUNCTION raft.sessions() IS 'rows of pg_stat_raft_sessions';

CREATE VIEW @extschema@.pg_stat_raft_sessions AS SELECT * FROM raft.sessions();
COMMENT ON VIEW @extschema@.pg_stat_raft_sessions
    IS 'sessions of this database that are waiting in Raft functions, or to write replicated '
       'tables';
COMMENT ON COLUMN @extschema@.pg_stat_raft_sessions.pid IS 'process ID, as in pg_stat_activity';
COMMENT ON COLUMN @extschema@.pg_stat_raft_sessions.waiting_for
    IS 'leader: until a leader is known; queue: for room in the proposal queue; append: until '
       'its entry is in the log; members: until a configuration change is complete; '
       'read: until it is known which entry a read needs; quorum: until the '
       'entry is committed and on this node''s disk; applier: until it is applied here; commit '
       'order: at COMMIT, until all earlier entries are visible here; write fence: before a '
       'transaction begins to write, until this node, as leader, has applied what was committed '
       'before; index: until a unique or exclusion index of its table is built on this node; '
       'replay lag: at COMMIT, for its turn while followers cannot keep up';
COMMENT ON COLUMN @extschema@.pg_stat_raft_sessions.index
    IS 'index of the command in the log, of the transaction, or of the entry that raft_wait() '
       'waits for';
COMMENT ON COLUMN @extschema@.pg_stat_raft_sessions.term
    IS 'term in which the command got its index';
COMMENT ON COLUMN @extschema@.pg_stat_raft_sessions.since
    IS 'when the wait began; for a command, the whole wait from the queue to the applier';

CREATE FUNCTION raft.database_of(pid integer) RETURNS oid
    AS 'MODULE_PATHNAME', 'raft_sql_database_of' LANGUAGE c STABLE STRICT;
COMMENT ON FUNCTION raft.database_of(integer) IS 'database to which a process is connected, or 0';

CREATE FUNCTION raft.processes(OUT pid integer, OUT datname name, OUT backend_type text,
                               OUT application_name text)
    RETURNS SETOF record
    LANGUAGE sql SET search_path = pg_catalog, pg_temp ROWS 10
    AS $$
    SELECT pid, d.datname, backend_type, application_name
        FROM pg_stat_activity a LEFT JOIN pg_database d ON d.oid = raft.database_of(pid)
        WHERE a.datid IS NULL AND (backend_type ^@ 'raft_pg ' OR application_name ^@ 'raft_pg: ')
    $$;
COMMENT ON FUNCTION raft.processes() IS 'rows of pg_stat_raft_processes';

CREATE VIEW @extschema@.pg_stat_raft_processes AS SELECT * FROM raft.processes();
COMMENT ON VIEW @extschema@.pg_stat_raft_processes
    IS 'workers of raft_pg and connections of members, in all databases of this server';
COMMENT ON COLUMN @extschema@.pg_stat_raft_processes.pid IS 'process ID, as in pg_stat_activity';
COMMENT ON COLUMN @extschema@.pg_stat_raft_processes.datname
    IS 'database of the process, which pg_stat_activity does not show';
COMMENT ON COLUMN @extschema@.pg_stat_raft_processes.backend_type IS 'as in pg_stat_activity';
COMMENT ON COLUMN @extschema@.pg_stat_raft_processes.application_name IS 'as in pg_stat_activity';

CREATE FUNCTION raft.snapshots(OUT pid integer, OUT database text, OUT direction text,
                               OUT node text, OUT phase text, OUT index bigint,
                               OUT tables_done integer, OUT tables_total integer,
                               OUT bytes_done bigint, OUT bytes_total bigint,
                               OUT started_at timestamptz, OUT elapsed interval,
                               OUT remaining interval, OUT failed_attempts bigint,
                               OUT last_error text, OUT last_error_time timestamptz)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_snapshots' LANGUAGE c ROWS 1;
COMMENT ON FUNCTION raft.snapshots() IS 'rows of pg_stat_progress_raft_snapshot';

CREATE VIEW @extschema@.pg_stat_progress_raft_snapshot AS SELECT * FROM raft.snapshots();
COMMENT ON VIEW @extschema@.pg_stat_progress_raft_snapshot
    IS 'snapshots that this node receives or sends; also the last attempt to receive one, if it '
       'has failed; in the main database, those of all databases';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.pid
    IS 'process ID, as in pg_stat_activity; null if the attempt is over';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.database IS 'name of the database';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.direction IS 'receiving or sending';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.node IS 'name of the other node';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.phase
    IS 'connecting, waiting for the source, defining tables, copying rows, building indexes or '
       'installing; known to the receiving node only, like the figures that follow';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.index
    IS 'index of the snapshot in the log: it contains the effects of all entries up to there';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.tables_done
    IS 'tables whose rows are copied';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.tables_total
    IS 'tables to copy, each partition counted';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.bytes_done
    IS 'part of bytes_total that is copied or built';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.bytes_total
    IS 'size of the tables and indexes on the disk of the source';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.started_at IS 'when the attempt began';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.elapsed IS 'time since then';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.remaining
    IS 'estimated from the speed so far; null before rows are copied';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.failed_attempts
    IS 'attempts in a row that have failed';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.last_error
    IS 'why the last one has failed; null if it succeeded';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.last_error_time IS 'when it failed';
