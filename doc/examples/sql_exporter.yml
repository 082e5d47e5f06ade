# Metrics of one raft_pg server, for prometheus-sql-exporter.  The role needs pg_monitor.  Put its
# password into ~/.pgpass of the exporter's account.  A query "x" gives the metric "sql_x", and each
# of its values has the label "col".  The exporter adds the label "database".

jobs:
  - name: raft
    interval: 5s
    connections:    # one for each replicated database
      - postgres://monitor@localhost:5432/postgres?connect_timeout=10&sslmode=require
      - postgres://monitor@localhost:5432/app?connect_timeout=10&sslmode=require
    queries:
      - name: raft_node
        help: Role of this node; a leader is writable a moment after its election
        labels: [group_id, node]
        values: [is_leader, is_writable, is_running, has_quorum, term, time]
        query: |
          SELECT group_id::text, node, (role = 'leader')::int AS is_leader,
                 (NOT current_setting('transaction_read_only')::bool)::int AS is_writable,
                 (state = 'running')::int AS is_running,
                 coalesce(has_quorum, false)::int AS has_quorum, term,
                 extract(epoch FROM now())::float8 AS time
              FROM pg_stat_raft

      - name: raft_replay_lag
        help: Committed entries that this node has not applied, and the age of the oldest
        labels: [group_id, node]
        values: [entries, seconds]
        query: |
          SELECT group_id::text, node, coalesce(replay_lag_entries, 0) AS entries,
                 coalesce(extract(epoch FROM replay_lag), 0)::float8 AS seconds
              FROM pg_stat_raft

      # This node's takeover_time of raft_cluster, without asking the other members.
      - name: raft_takeover
        help: About how long this node would need to take over; infinite if it cannot, 0 on a witness
        labels: [group_id, node]
        values: [seconds]
        query: |
          SELECT group_id::text, node,
                 CASE WHEN replay_lag_entries IS NULL THEN 0
                     ELSE coalesce(extract(epoch FROM takeover_time)::float8, 'Infinity') END AS seconds
              FROM raft.report() WHERE group_id IS NOT NULL

      - name: raft_log_bytes
        help: Size of this node's log
        labels: [group_id, node]
        values: [used, capacity]
        query: |
          SELECT group_id::text, node, log_bytes AS used, log_capacity AS capacity FROM pg_stat_raft

      - name: raft_events
        help: Counters since the start of this node
        labels: [group_id, node]
        values: [elections, commits, repairs]
        query: |
          SELECT group_id::text, node, elections, session_commits AS commits, repairs
              FROM pg_stat_raft

      # Only the leader knows these.  The exporter keeps old values if a query returns no row, so
      # the other nodes return -1.
      - name: raft_successors
        help: On the leader, the other voters and how many of them could take over; elsewhere -1
        labels: [group_id, node]
        values: [voters, ready]
        query: |
          SELECT n.group_id::text, n.node,
                 CASE n.role WHEN 'leader' THEN p.voters ELSE -1 END AS voters,
                 CASE n.role WHEN 'leader' THEN p.ready ELSE -1 END AS ready
              FROM pg_stat_raft n,
                   (SELECT count(*) AS voters, count(*) FILTER (WHERE can_take_over) AS ready
                        FROM pg_stat_raft_replication WHERE kind = 'voter') p

      # Whether a slot is active says little: a consumer may poll in SQL, or be connected and stuck.
      # The last row keeps the result from being empty.
      - name: raft_slot
        help: On the leader, the entry that a slot's consumer has confirmed, and how many follow it
        labels: [group_id, node, slot]
        values: [confirmed, behind]
        query: |
          SELECT n.group_id::text, n.node, f.name::text AS slot, f.reached AS confirmed,
                 n.applied_index - f.reached AS behind
              FROM pg_stat_raft n JOIN raft.feeds f USING (group_id)
              WHERE n.role = 'leader' AND NOT f.is_lost AND NOT f.is_temporary
          UNION ALL SELECT group_id::text, node, '', 0, 0 FROM pg_stat_raft

  # This asks all members of all groups, so it runs less often.  The last row keeps the result from
  # being empty.
  - name: raft_check
    interval: 1m
    connections:    # only the main database
      - postgres://monitor@localhost:5432/postgres?connect_timeout=10&sslmode=require
    queries:
      - name: raft_check
        help: Findings of raft_check(); datname is empty for those about a whole server
        labels: [datname, problem]
        values: [findings]
        query: |
          SELECT coalesce(database, '') AS datname, problem, count(*) AS findings
              FROM raft_check() GROUP BY 1, 2
          UNION ALL SELECT '', '', 0
