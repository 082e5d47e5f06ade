# Alerts for raft_pg, on the metrics of sql_exporter.yml.  Scrape them every 15 s or more often.
# https://example.org/raft_pg is a placeholder: replace it by the address of your copy of the manual.

groups:
  - name: raft_pg
    rules:
      # The exporter keeps repeating the last values of a server that is down.
      - record: raft:reporting
        expr: changes(sql_raft_node{col="time"}[45s]) > 0

      # also if the group has reported in the last day, and no longer does
      - alert: RaftNoLeader
        expr: |
          max by (database, group_id) (last_over_time(sql_raft_node{col="is_writable"}[1d]))
            unless on (group_id)
              (sql_raft_node{col="is_writable"} == 1 and on (group_id, node) raft:reporting)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.database }}: No node takes writes'
          description: See raft_cluster on any node that is up.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftnoleader

      - alert: RaftNobodyCanTakeOver
        expr: sql_raft_successors{col="ready"} == 0 and on (group_id, node) raft:reporting
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.database }}: No member could take over from {{ $labels.node }}'
          description: See raft_check() there.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftnobodycantakeover

      - alert: RaftMemberCannotTakeOver
        expr: |
          sql_raft_successors{col="voters"} > ignoring (col) sql_raft_successors{col="ready"}
            and on (group_id, node) raft:reporting
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.database }}: A voter could not take over from {{ $labels.node }}'
          description: See raft_check() there.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftmembercannottakeover

      - alert: RaftSlowTakeover
        expr: sql_raft_takeover{col="seconds"} > 10 and on (group_id, node) raft:reporting
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.database }}: Node {{ $labels.node }} would need long to take over'
          description: It is behind with the log or with its indexes. See raft_check().
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftslowtakeover

      - alert: RaftLogNearlyFull
        expr: |
          sql_raft_log_bytes{col="used"} / ignoring (col) sql_raft_log_bytes{col="capacity"} > 0.9
            and on (group_id, node) raft:reporting
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.database }}: The log of node {{ $labels.node }} is nearly full'
          description: See log_held_by in pg_stat_raft there.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftlognearlyfull

      - alert: RaftRepair
        expr: increase(sql_raft_events{col="repairs"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.database }}: Node {{ $labels.node }} was stuck, and has taken a snapshot'
          description: See pg_stat_raft_history there, and find the cause.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftrepair

      # Allow more time if a consumer runs only now and then.  RaftCheck reports a lost slot.
      - alert: RaftConsumerStalled
        expr: |
          max by (database, group_id, slot) (sql_raft_slot{col="behind"} > 0
            and ignoring (col) changes(sql_raft_slot{col="confirmed"}[1m]) == 0
            and on (group_id, node) raft:reporting)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.database }}: The consumer of slot {{ $labels.slot }} confirms nothing'
          description: Every node keeps WAL for it. Start the consumer, or drop the slot.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftconsumerstalled

      # Leave out what you accept, as in {problem!="unlogged rows"}.
      - alert: RaftCheck
        expr: |
          max by (job, datname, problem) (sql_raft_check > 0 and on (instance) raft:reporting)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ or $labels.datname "A server" }}: {{ $labels.problem }}'
          description: See raft_check() in the main database.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftcheck
