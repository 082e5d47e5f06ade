# Cases for "promtool test rules".  Four values last a minute.  Each alert is quiet at first, and
# then fires alone.

rule_files: [../../doc/examples/alerts.yml]
evaluation_interval: 15s

tests:
  - name: a failover is no alert, but a lost majority is
    interval: 15s
    input_series:
      - {series: 'raft_pg_writable{database="app", node="a"}', values: 1x3 0x36}
      - {series: 'raft_pg_writable{database="app", node="b"}', values: 0x4 1x6 0x28}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="RaftNoLeader"}', value: 1}]

  - name: a dropped database is no alert, but the silence of all servers is
    interval: 15s
    input_series:
      - {series: 'raft_pg_primary{node="a"}', values: 1x16 stale}
      - {series: 'raft_pg_writable{database="postgres", node="a"}', values: 1x16 stale}
      - {series: 'raft_pg_writable{database="app", node="a"}', values: 1x4 stale}
    promql_expr_test:
      - {expr: 'ALERTS', eval_time: 3m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{alertname="RaftNoLeader"}', value: 1}]

  - name: the leader has no successor
    interval: 15s
    input_series:
      - {series: 'raft_pg_successors{database="app", node="a"}', values: 1x11 0x28}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="RaftNobodyCanTakeOver"}', value: 1}]

  - name: one of two followers is away
    interval: 15s
    input_series:
      - {series: 'raft_pg_other_voters{database="app", node="a"}', values: 2x40}
      - {series: 'raft_pg_successors{database="app", node="a"}', values: 2x3 1x36}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples: [{labels: '{alertname="RaftMemberCannotTakeOver"}', value: 1}]

  - name: a follower falls behind
    interval: 15s
    input_series:
      - {series: 'raft_pg_takeover_seconds{database="app", node="b"}', values: 9x11 11x28}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="RaftSlowTakeover"}', value: 1}]

  - name: a log fills
    interval: 15s
    input_series:
      - {series: 'raft_pg_log_used_bytes{database="app", node="b"}', values: 89x11 95x28}
      - {series: 'raft_pg_log_capacity_bytes{database="app", node="b"}', values: 100x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="RaftLogNearlyFull"}', value: 1}]

  - name: a node repairs itself
    interval: 15s
    input_series:
      - {series: 'raft_pg_repairs_total{database="app", node="b"}', values: 0x11 1x28}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="RaftRepair"}', value: 1}]

  - name: a dead consumer is an alert, but an idle or a busy one is not
    interval: 15s
    input_series:
      - {series: 'raft_pg_slot_confirmed_index{database="app", node="a", slot="dead"}', values: 7x80}
      - {series: 'raft_pg_slot_lag_entries{database="app", node="a", slot="dead"}', values: 0+1x80}
      - {series: 'raft_pg_slot_confirmed_index{database="app", node="a", slot="idle"}', values: 7x80}
      - {series: 'raft_pg_slot_lag_entries{database="app", node="a", slot="idle"}', values: 0x80}
      - {series: 'raft_pg_slot_confirmed_index{database="app", node="a", slot="busy"}', values: 7+1x80}
      - {series: 'raft_pg_slot_lag_entries{database="app", node="a", slot="busy"}', values: 9x80}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m, exp_samples: []}
      - expr: count by (alertname, slot) (ALERTS{alertstate="firing"})
        eval_time: 17m
        exp_samples: [{labels: '{alertname="RaftConsumerStalled", slot="dead"}', value: 1}]

  - name: a database has a problem
    interval: 15s
    input_series:
      - {series: 'raft_pg_check_findings{database="new", node="a", problem="lag"}', values: _x4 1x36}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: count by (alertname, database) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples: [{labels: '{alertname="RaftCheck", database="new"}', value: 1}]
