-- The views that ask all members for their state, and the history of this node.

CREATE FUNCTION raft.library_version() RETURNS text
    AS 'MODULE_PATHNAME', 'raft_sql_library_version' LANGUAGE c STABLE;
COMMENT ON FUNCTION raft.library_version() IS 'version of the library that this server has loaded';

-- What a node reports about itself, to its own sessions and to other members that read
-- raft_cluster.  raft.report() runs as its owner, since the role of the other member's
-- connection has no other privilege; it checks that role by itself.
CREATE FUNCTION raft.may_ask() RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_may_ask' LANGUAGE c STABLE;
COMMENT ON FUNCTION raft.may_ask()
    IS 'true if the role of the session may call raft.report(), otherwise an error';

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

CREATE FUNCTION raft.own_report(OUT node text, OUT version text, OUT role text, OUT term bigint,
                                OUT leader text, OUT has_quorum boolean, OUT durable_index bigint,
                                OUT commit_index bigint, OUT applied_index bigint, OUT state text,
                                OUT reason text, OUT match_index bigint,
                                OUT flush_lag_entries bigint, OUT flush_lag interval,
                                OUT replay_lag_entries bigint, OUT replay_lag interval,
                                OUT group_id uuid, OUT last_term bigint,
                                OUT apply_error_index bigint, OUT takeover_time interval,
                                OUT pending_restart boolean)
    RETURNS SETOF record
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp ROWS 5
    BEGIN ATOMIC
    SELECT s.node, raft.library_version()
               || ' (PostgreSQL ' || pg_catalog.current_setting('server_version') || ')',
           s.role, s.term, s.leader, s.has_quorum, greatest(w.durable_index, s.applied_index),
           s.commit_index, s.applied_index, s.state, s.reason, NULL, NULL, NULL,
           w.replay_lag_entries, w.replay_lag, w.group_id, w.last_term, w.apply_error_index,
           CASE WHEN s.has_quorum THEN (w.replay_remaining + raft.build_time())::interval(3) END,
           EXISTS (SELECT FROM raft.pending_restarts())
        FROM @extschema@.raft_state() s LEFT JOIN raft.stat() w ON true
    UNION ALL
    SELECT p.node, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL,
           CASE WHEN p.state = 'unavailable' AND p.last_contact > pg_catalog.clock_timestamp() -
                    pg_catalog.current_setting('raft_pg.election_timeout')::interval THEN p.state END,
           NULL, p.match_index, p.flush_lag_entries, p.flush_lag, p.replay_lag_entries,
           p.replay_lag, NULL, NULL, NULL, NULL, NULL
        FROM raft.stat_replication() p WHERE p.progress IS NOT NULL;
    END;
COMMENT ON FUNCTION raft.own_report()
    IS 'state of this node and, on the leader, what it knows about each peer; for raft_cluster on '
       'this node';

CREATE FUNCTION raft.report(OUT node text, OUT version text, OUT role text, OUT term bigint,
                            OUT leader text, OUT has_quorum boolean, OUT durable_index bigint,
                            OUT commit_index bigint, OUT applied_index bigint, OUT state text,
                            OUT reason text, OUT match_index bigint, OUT flush_lag_entries bigint,
                            OUT flush_lag interval, OUT replay_lag_entries bigint,
                            OUT replay_lag interval, OUT group_id uuid, OUT last_term bigint,
                            OUT apply_error_index bigint, OUT takeover_time interval,
                            OUT pending_restart boolean)
    RETURNS SETOF record
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp ROWS 5
    AS 'SELECT r.* FROM raft.own_report() r WHERE raft.may_ask()';
COMMENT ON FUNCTION raft.report()
    IS 'the same, called by raft_cluster on another node; checks the role of the session rather '
       'than the current role, so in a SECURITY DEFINER function use raft_cluster or '
       'raft.own_report()';

CREATE FUNCTION raft.cluster(OUT node text, OUT node_id integer, OUT kind text, OUT role text,
                             OUT reachable boolean, OUT version text, OUT term bigint,
                             OUT leader text, OUT has_quorum boolean, OUT match_index bigint,
                             OUT commit_index bigint, OUT applied_index bigint,
                             OUT flush_lag_entries bigint, OUT flush_lag interval,
                             OUT replay_lag_entries bigint, OUT replay_lag interval, OUT state text,
                             OUT reason text, OUT takeover_time interval, OUT host text,
                             OUT pending_restart boolean)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_cluster' LANGUAGE c ROWS 5;
COMMENT ON FUNCTION raft.cluster() IS 'rows of pg_stat_raft_cluster';

CREATE VIEW @extschema@.pg_stat_raft_cluster AS SELECT * FROM raft.cluster();
COMMENT ON VIEW @extschema@.pg_stat_raft_cluster
    IS 'all members, asked at the same time over a connection to each; takes at most '
       'raft_pg.connect_timeout';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.node IS 'name of the member';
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
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.state
    IS 'running, lagging, unavailable, stuck, stale, starting, stopping, stopped, failed or not '
       'started, as reported by the member; unreachable; unknown if its server answers but the '
       'query fails';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.reason
    IS 'why the member does not work properly, or could not be asked';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.takeover_time IS 'as in raft_cluster';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.host IS 'as in raft_cluster';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.pending_restart IS 'as in raft_cluster';

CREATE VIEW @extschema@.raft_cluster AS
    SELECT node, kind, role, state, term, replay_lag, takeover_time, host, pending_restart
        FROM raft.cluster();
COMMENT ON VIEW @extschema@.raft_cluster
    IS 'the main columns of pg_stat_raft_cluster, which fit a terminal';
COMMENT ON COLUMN @extschema@.raft_cluster.node IS 'name of the member';
COMMENT ON COLUMN @extschema@.raft_cluster.kind IS 'voter, learner or witness';
COMMENT ON COLUMN @extschema@.raft_cluster.role IS 'follower, pre-candidate, candidate or leader';
COMMENT ON COLUMN @extschema@.raft_cluster.state
    IS 'running if all is well; otherwise pg_stat_raft_cluster has the reason';
COMMENT ON COLUMN @extschema@.raft_cluster.term IS 'current term of the member';
COMMENT ON COLUMN @extschema@.raft_cluster.replay_lag
    IS 'age of the oldest committed entry that the member has not applied';
COMMENT ON COLUMN @extschema@.raft_cluster.takeover_time
    IS 'about how long the member needs to apply its log and build its indexes; null if it cannot';
COMMENT ON COLUMN @extschema@.raft_cluster.host
    IS 'host at which the members reach it, with the port unless that is 5432';
COMMENT ON COLUMN @extschema@.raft_cluster.pending_restart
    IS 'true if a changed setting waits for a restart of its server';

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
