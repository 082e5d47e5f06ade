# The metric pg_replication_lag_seconds, for the option --extend.query-path of a
# prometheus-postgres-exporter that does not have it, such as 0.11.  The query suits any standby.

pg_replication:
  master: true
  query: |
    SELECT CASE WHEN pg_is_in_recovery() AND pg_last_wal_replay_lsn() < pg_last_wal_receive_lsn()
               THEN extract(epoch FROM now() - pg_last_xact_replay_timestamp())
               ELSE 0 END AS lag_seconds
  metrics:
    - lag_seconds:
        usage: GAUGE
        description: Age of the last applied commit, or 0 if all that was received is applied
