-- The views that ask all members for their state, and the history of this node.

CREATE FUNCTION raft.library_version() RETURNS text
    AS 'MODULE_PATHNAME', 'raft_sql_library_version' LANGUAGE c STABLE;
COMMENT ON FUNCTION raft.library_version() IS 'version of the library that this server has loaded';

-- A function that other members call runs as its owner, since the role of their connections has no
-- other privilege.  So it must check that role by itself.
CREATE FUNCTION raft.may_ask() RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_may_ask' LANGUAGE c STABLE;
COMMENT ON FUNCTION raft.may_ask()
    IS 'true if the role of the session may ask what members ask, otherwise an error';

-- Each unbuilt index is weighed by its table's rows, since pg_relation_size() could wait for a lock.
-- The running build gives the time per row; until there is one, we assume that of a B-tree.  Of a
-- build, the scan counts for 60 %, loading the sorted entries for 20 %, and the validation for 20 %.
-- An index that the applier has locked exclusively counts, too: its table is being rewritten.
-- If no build is making progress, we expect the maintenance worker to be held up for as long again
-- as it has been running, between a second and a minute.
CREATE FUNCTION raft.build_time() RETURNS interval
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN count(error) = 0 THEN coalesce(sum(n * (1 - coalesce(done, 0))), 0) *
               coalesce(max(extract(epoch FROM clock_timestamp() - query_start) / (n * done)), 2e-6) +
               CASE WHEN bool_or(is_unbuilt) AND
                         count(pid) FILTER (WHERE wait_event_type IS DISTINCT FROM 'Lock') = 0
                    THEN (SELECT least(greatest(extract(epoch FROM clock_timestamp() -
                                                        min(backend_start)), 1), 60)
                              FROM pg_stat_activity JOIN raft.processes() w USING (pid)
                              WHERE w.backend_type = 'raft_pg maintenance'
                                  AND w.datname = current_database())
                    ELSE 0 END
           END * interval '1 s'
        FROM pg_index JOIN pg_class c ON c.oid = indrelid LEFT JOIN raft.indexes ON index = indexrelid
            LEFT JOIN (pg_stat_progress_create_index p JOIN pg_stat_activity USING (pid)
                       JOIN pg_database d ON d.oid = raft.database_of(pid))
                ON index_relid = indexrelid AND d.datname = current_database(),
            greatest(reltuples, pg_stat_get_live_tuples(indrelid), 1) n,
            float8(CASE WHEN indisready AND is_unbuilt THEN 0.9
                WHEN tuples_total > 0 AND phase ~ 'loading'
                THEN 0.6 + 0.2 * least(tuples_done, tuples_total) / tuples_total
                ELSE 0.6 * (blocks_done + 1) / (blocks_total + 1) END) done
        WHERE is_unbuilt AND NOT indisvalid OR indexrelid IN (
            SELECT relation FROM pg_locks JOIN @extschema@.pg_stat_raft_processes USING (pid)
                WHERE mode = 'AccessExclusiveLock' AND backend_type = 'raft_pg applier'
                    AND datname = current_database()) $$;
COMMENT ON FUNCTION raft.build_time() IS 'estimated time for the unbuilt indexes; null if one fails';

-- The flag stays set if a new line is taken out of the files again before the restart.
CREATE FUNCTION raft.pending_restarts() RETURNS SETOF text
    LANGUAGE sql SET search_path = pg_catalog, pg_temp ROWS 1 AS $$
    SELECT name FROM pg_settings
        WHERE pending_restart AND (source = 'configuration file' OR source <> 'command line'
            AND lower(name) IN (SELECT lower(f.name) FROM pg_file_settings f)) $$;
COMMENT ON FUNCTION raft.pending_restarts() IS 'settings that change at the next start of this server';

CREATE FUNCTION raft.report(whole_server boolean DEFAULT false, OUT node text, OUT database text,
                            OUT peer text, OUT database_id bigint, OUT is_ready boolean,
                            OUT version text, OUT pending_restart boolean, OUT group_id uuid,
                            OUT node_id integer, OUT kind text, OUT role text, OUT term bigint,
                            OUT leader text, OUT has_quorum boolean, OUT last_term bigint,
                            OUT durable_index bigint, OUT commit_index bigint,
                            OUT applied_index bigint, OUT apply_error_index bigint, OUT state text,
                            OUT reason text, OUT match_index bigint, OUT flush_lag_entries bigint,
                            OUT flush_lag interval, OUT replay_lag_entries bigint,
                            OUT replay_lag interval, OUT takeover_time interval,
                            OUT percent_copied numeric, OUT time_left interval, OUT log_bytes bigint,
                            OUT link_error text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_report' LANGUAGE c STRICT ROWS 5
    SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off;
COMMENT ON FUNCTION raft.report(boolean)
    IS 'state of this node, or of all nodes of its server, each followed by what it knows about its '
       'peers; called by other members';

CREATE FUNCTION raft.cluster_nodes(OUT node text, OUT database text, OUT node_id integer,
                                   OUT kind text, OUT role text, OUT reachable boolean,
                                   OUT version text, OUT term bigint, OUT leader text,
                                   OUT has_quorum boolean, OUT match_index bigint,
                                   OUT commit_index bigint, OUT applied_index bigint,
                                   OUT flush_lag_entries bigint, OUT flush_lag interval,
                                   OUT replay_lag_entries bigint, OUT replay_lag interval,
                                   OUT state text, OUT reason text, OUT takeover_time interval,
                                   OUT percent_copied numeric, OUT time_left interval,
                                   OUT host text, OUT pending_restart boolean)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_cluster_nodes' LANGUAGE c ROWS 10
    SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off;
COMMENT ON FUNCTION raft.cluster_nodes() IS 'rows of pg_stat_raft_cluster';

CREATE VIEW @extschema@.pg_stat_raft_cluster AS SELECT * FROM raft.cluster_nodes();
COMMENT ON VIEW @extschema@.pg_stat_raft_cluster
    IS 'one row for each server and database, from all servers at the same time';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.node IS 'name of the member';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.database IS 'name of the database';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.node_id IS 'number of the member in the group';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.kind IS 'voter, learner or witness';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.role
    IS 'follower, pre-candidate, candidate or leader, as reported by the member';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.reachable
    IS 'true if this server could open a session there';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.version
    IS 'versions of the raft_pg library and of PostgreSQL that run there';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.term IS 'current term of the member';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.leader IS 'leader that the member follows';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.has_quorum
    IS 'on the leader, whether it hears from a majority; elsewhere, whether it hears from the '
       'leader';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.match_index
    IS 'newest entry that the leader knows to be durable there; null if there is no leader or it '
       'does not know';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.commit_index
    IS 'newest entry that the member knows to be committed';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.applied_index
    IS 'newest entry whose effects can be read there; 0 on a witness';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.flush_lag_entries
    IS 'number of entries in the leader''s log that the member has not confirmed';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.flush_lag IS 'age of the oldest of these';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.replay_lag_entries
    IS 'number of committed entries that the member has not applied; null on a witness';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.replay_lag IS 'age of the oldest of these';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.state IS 'as in raft_cluster';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.reason
    IS 'why the member does not work properly, or could not be asked';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.takeover_time IS 'as in raft_cluster';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.percent_copied IS 'as in raft_cluster';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.time_left IS 'as in raft_cluster';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.host IS 'as in raft_cluster';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.pending_restart IS 'as in raft_cluster';

CREATE FUNCTION raft.cluster(OUT node text, OUT kind text, OUT role text, OUT state text,
                             OUT database text, OUT replay_lag interval, OUT takeover_time interval,
                             OUT percent_copied numeric, OUT time_left interval, OUT host text,
                             OUT pending_restart boolean, OUT reason text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_cluster' LANGUAGE c ROWS 5
    SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off;
COMMENT ON FUNCTION raft.cluster() IS 'rows of raft_cluster';

CREATE VIEW @extschema@.raft_cluster AS SELECT * FROM raft.cluster();
COMMENT ON VIEW @extschema@.raft_cluster
    IS 'one row for each server, with the worst state and the largest lag of all its databases';
COMMENT ON COLUMN @extschema@.raft_cluster.node IS 'name of the server';
COMMENT ON COLUMN @extschema@.raft_cluster.kind
    IS 'voter, learner or witness; null before it is a member';
COMMENT ON COLUMN @extschema@.raft_cluster.role
    IS 'follower, pre-candidate, candidate or leader, in the main group';
COMMENT ON COLUMN @extschema@.raft_cluster.state IS 'running if all is well';
COMMENT ON COLUMN @extschema@.raft_cluster.database
    IS 'database with that state and, of several, with the largest lag; null if none stands out';
COMMENT ON COLUMN @extschema@.raft_cluster.replay_lag
    IS 'age of the oldest committed entry that the server has not applied';
COMMENT ON COLUMN @extschema@.raft_cluster.takeover_time
    IS 'about how long the server needs to apply its logs and build its indexes; null if it cannot';
COMMENT ON COLUMN @extschema@.raft_cluster.percent_copied
    IS 'while it is copying, how much of the data it has';
COMMENT ON COLUMN @extschema@.raft_cluster.time_left
    IS 'while it is copying, about how long that will go on; null until rows arrive';
COMMENT ON COLUMN @extschema@.raft_cluster.host
    IS 'host at which the members reach it, with the port unless that is 5432';
COMMENT ON COLUMN @extschema@.raft_cluster.pending_restart
    IS 'true if a changed setting waits for a restart of its server';
COMMENT ON COLUMN @extschema@.raft_cluster.reason IS 'why the state is not running, or what else is wrong';

CREATE FUNCTION raft.history(OUT event_time timestamptz, OUT term bigint, OUT event text,
                             OUT node text, OUT reason text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_history' LANGUAGE c ROWS 100;
COMMENT ON FUNCTION raft.history() IS 'rows of pg_stat_raft_history';

CREATE VIEW @extschema@.pg_stat_raft_history AS SELECT * FROM raft.history();
COMMENT ON VIEW @extschema@.pg_stat_raft_history
    IS 'the last 100 elections, transfers and snapshots that this node has seen since its start';
COMMENT ON COLUMN @extschema@.pg_stat_raft_history.event_time IS 'when it happened';
COMMENT ON COLUMN @extschema@.pg_stat_raft_history.term IS 'term of this node afterwards';
COMMENT ON COLUMN @extschema@.pg_stat_raft_history.event
    IS 'election, new leader, step down, transfer, transfer failed, snapshot, snapshot installed '
       'or snapshot failed';
COMMENT ON COLUMN @extschema@.pg_stat_raft_history.node
    IS 'the candidate, leader, successor or source; null if a snapshot may come from any member';
COMMENT ON COLUMN @extschema@.pg_stat_raft_history.reason
    IS 'why; null for a snapshot that was installed, and if another node has become leader';

CREATE FUNCTION @extschema@.raft_stat_reset() RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_stat_reset' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_stat_reset()
    IS 'sets the counters of pg_stat_raft and pg_stat_raft_replication to zero';
