# Alerts for the /metrics of raft_pg.  Scrape the servers of a group in one job, every 15 s or more often.
# https://example.org/raft_pg is a placeholder: replace it by the address of your copy of the manual.

groups:
  - name: raft_pg
    rules:
      # The second part notices that no server of a group answers any more, for a day.
      - alert: RaftNoLeader
        expr: |
          max by (job, database) (raft_pg_writable) == 0
            or (max by (job) (last_over_time(raft_pg_primary[1d])) unless on (job) raft_pg_writable)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ or $labels.database $labels.job }}: No node takes writes'
          description: See raft_cluster on any node that is up.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftnoleader

      - alert: RaftNobodyCanTakeOver
        expr: raft_pg_successors == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.database }}: No member could take over from {{ $labels.node }}'
          description: See raft_check() there.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftnobodycantakeover

      - alert: RaftMemberCannotTakeOver
        expr: raft_pg_successors < raft_pg_other_voters
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.database }}: A voter could not take over from {{ $labels.node }}'
          description: See raft_check() there.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftmembercannottakeover

      - alert: RaftSlowTakeover
        expr: raft_pg_takeover_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.database }}: Node {{ $labels.node }} would need long to take over'
          description: It is behind with the log or with its indexes. See raft_check().
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftslowtakeover

      - alert: RaftLogNearlyFull
        expr: raft_pg_log_used_bytes / raft_pg_log_capacity_bytes > 0.9
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.database }}: The log of node {{ $labels.node }} is nearly full'
          description: See log_held_by in pg_stat_raft there.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftlognearlyfull

      - alert: RaftRepair
        expr: increase(raft_pg_repairs_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.database }}: Node {{ $labels.node }} was stuck, and has taken a snapshot'
          description: See pg_stat_raft_history there, and find the cause.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftrepair

      # Allow more time if a consumer runs only now and then.  RaftCheck reports a lost slot.
      - alert: RaftConsumerStalled
        expr: |
          max by (job, database, slot) (raft_pg_slot_lag_entries > 0 and changes(raft_pg_slot_confirmed_index[1m]) == 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.database }}: The consumer of slot {{ $labels.slot }} confirms nothing'
          description: Every node keeps WAL for it. Start the consumer, or drop the slot.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftconsumerstalled

      # Leave out what you accept, as in {problem!="unlogged rows"}.
      - alert: RaftCheck
        expr: max by (job, database, problem) (raft_pg_check_findings)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ or $labels.database "A server" }}: {{ $labels.problem }}'
          description: See raft_check() in the main database.
          runbook_url: https://example.org/raft_pg/doc/tasks/troubleshooting.md#raftcheck
