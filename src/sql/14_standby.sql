-- The functions that the planner calls in place of pg_is_in_recovery() and the like, so that a
-- follower looks like a standby.

CREATE FUNCTION raft.is_in_recovery() RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_is_in_recovery' LANGUAGE c PARALLEL SAFE;
COMMENT ON FUNCTION raft.is_in_recovery() IS 'replaces pg_is_in_recovery()';

CREATE FUNCTION raft.is_wal_replay_paused() RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_is_wal_replay_paused' LANGUAGE c PARALLEL SAFE;
COMMENT ON FUNCTION raft.is_wal_replay_paused() IS 'replaces pg_is_wal_replay_paused()';

CREATE FUNCTION raft.get_wal_replay_pause_state() RETURNS text
    AS 'MODULE_PATHNAME', 'raft_sql_get_wal_replay_pause_state' LANGUAGE c PARALLEL SAFE;
COMMENT ON FUNCTION raft.get_wal_replay_pause_state() IS 'replaces pg_get_wal_replay_pause_state()';

CREATE FUNCTION raft.last_xact_replay_timestamp() RETURNS timestamptz
    AS 'MODULE_PATHNAME', 'raft_sql_last_xact_replay_timestamp' LANGUAGE c PARALLEL SAFE;
COMMENT ON FUNCTION raft.last_xact_replay_timestamp() IS 'replaces pg_last_xact_replay_timestamp()';

CREATE FUNCTION raft.current_wal_lsn() RETURNS pg_lsn
    AS 'MODULE_PATHNAME', 'raft_sql_current_wal_lsn' LANGUAGE c PARALLEL SAFE;
COMMENT ON FUNCTION raft.current_wal_lsn() IS 'replaces pg_current_wal_lsn()';

CREATE FUNCTION raft.current_wal_insert_lsn() RETURNS pg_lsn
    AS 'MODULE_PATHNAME', 'raft_sql_current_wal_lsn' LANGUAGE c PARALLEL SAFE;
COMMENT ON FUNCTION raft.current_wal_insert_lsn() IS 'replaces pg_current_wal_insert_lsn()';

CREATE FUNCTION raft.current_wal_flush_lsn() RETURNS pg_lsn
    AS 'MODULE_PATHNAME', 'raft_sql_current_wal_lsn' LANGUAGE c PARALLEL SAFE;
COMMENT ON FUNCTION raft.current_wal_flush_lsn() IS 'replaces pg_current_wal_flush_lsn()';

CREATE FUNCTION raft.last_wal_receive_lsn() RETURNS pg_lsn
    AS 'MODULE_PATHNAME', 'raft_sql_last_wal_receive_lsn' LANGUAGE c PARALLEL SAFE;
COMMENT ON FUNCTION raft.last_wal_receive_lsn() IS 'replaces pg_last_wal_receive_lsn()';

CREATE FUNCTION raft.last_wal_replay_lsn() RETURNS pg_lsn
    AS 'MODULE_PATHNAME', 'raft_sql_last_wal_replay_lsn' LANGUAGE c PARALLEL SAFE;
COMMENT ON FUNCTION raft.last_wal_replay_lsn() IS 'replaces pg_last_wal_replay_lsn()';

CREATE FUNCTION raft.stat_get_wal_senders(
    OUT pid integer, OUT state text, OUT sent_lsn pg_lsn, OUT write_lsn pg_lsn,
    OUT flush_lsn pg_lsn, OUT replay_lsn pg_lsn, OUT write_lag interval, OUT flush_lag interval,
    OUT replay_lag interval, OUT sync_priority integer, OUT sync_state text,
    OUT reply_time timestamptz) RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_stat_get_wal_senders'
    LANGUAGE c STABLE PARALLEL RESTRICTED ROWS 10;
COMMENT ON FUNCTION raft.stat_get_wal_senders()
    IS 'replaces pg_stat_get_wal_senders(), so that pg_stat_replication can show the followers';

CREATE FUNCTION raft.standby_name(application_name text) RETURNS text
    AS 'MODULE_PATHNAME', 'raft_sql_standby_name' LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE;
COMMENT ON FUNCTION raft.standby_name(text)
    IS 'the name under which pg_stat_replication shows a connection: for a follower, its node name';

CREATE FUNCTION raft.replace_builtins() RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_replace_builtins' LANGUAGE c;
SELECT raft.replace_builtins();
DROP FUNCTION raft.replace_builtins();
