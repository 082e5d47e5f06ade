# Cases for "promtool test rules".  Four values last a minute.  Each alert is quiet at first, and
# then fires alone.

rule_files: [../../doc/examples/alerts.yml]
evaluation_interval: 15s

tests:
  - name: a failover is no alert, but a lost majority is
    interval: 15s
    input_series:
      - {series: 'sql_raft_node{group_id="g", node="a", col="time"}', values: 0+15x40}
      - {series: 'sql_raft_node{group_id="g", node="b", col="time"}', values: 0+15x40}
      - {series: 'sql_raft_node{group_id="g", node="a", col="is_writable"}', values: 1x3 0x36}
      - {series: 'sql_raft_node{group_id="g", node="b", col="is_writable"}', values: 0x4 1x6 0x28}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="RaftNoLeader"}', value: 1}]

  - name: the exporter repeats the values of a dead leader
    interval: 15s
    input_series:
      - {series: 'sql_raft_node{group_id="g", node="a", col="time"}', values: 0+15x8 120x31}
      - {series: 'sql_raft_node{group_id="g", node="a", col="is_writable"}', values: 1x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="RaftNoLeader"}', value: 1}]

  - name: no exporter answers any more
    interval: 15s
    input_series:
      - {series: 'sql_raft_node{group_id="g", node="a", col="time"}', values: 0+15x8 stale}
      - {series: 'sql_raft_node{group_id="g", node="a", col="is_writable"}', values: 1x8 stale}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="RaftNoLeader"}', value: 1}]

  - name: only a leader lacks successors
    interval: 15s
    input_series:
      - {series: 'sql_raft_node{group_id="g", node="a", col="time"}', values: 0+15x40}
      - {series: 'sql_raft_node{group_id="g", node="b", col="time"}', values: 0+15x40}
      - {series: 'sql_raft_successors{group_id="g", node="a", col="ready"}', values: 1x11 0x28}
      - {series: 'sql_raft_successors{group_id="g", node="b", col="ready"}', values: -1x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="RaftNobodyCanTakeOver"}', value: 1}]

  - name: one of two followers is away
    interval: 15s
    input_series:
      - {series: 'sql_raft_node{group_id="g", node="a", col="time"}', values: 0+15x40}
      - {series: 'sql_raft_successors{group_id="g", node="a", col="voters"}', values: 2x40}
      - {series: 'sql_raft_successors{group_id="g", node="a", col="ready"}', values: 2x3 1x36}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples: [{labels: '{alertname="RaftMemberCannotTakeOver"}', value: 1}]

  - name: a follower falls behind
    interval: 15s
    input_series:
      - {series: 'sql_raft_node{group_id="g", node="b", col="time"}', values: 0+15x40}
      - {series: 'sql_raft_takeover{group_id="g", node="b", col="seconds"}', values: 9x11 11x28}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="RaftSlowTakeover"}', value: 1}]

  - name: a log fills
    interval: 15s
    input_series:
      - {series: 'sql_raft_node{group_id="g", node="b", col="time"}', values: 0+15x40}
      - {series: 'sql_raft_log_bytes{group_id="g", node="b", col="used"}', values: 89x11 95x28}
      - {series: 'sql_raft_log_bytes{group_id="g", node="b", col="capacity"}', values: 100x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="RaftLogNearlyFull"}', value: 1}]

  - name: a node repairs itself
    interval: 15s
    input_series:
      - {series: 'sql_raft_events{group_id="g", node="b", col="repairs"}', values: 0x11 1x28}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="RaftRepair"}', value: 1}]

  - name: a dead consumer is an alert, but an idle or a busy one is not
    interval: 15s
    input_series:
      - {series: 'sql_raft_node{group_id="g", node="a", col="time"}', values: 0+15x80}
      - {series: 'sql_raft_slot{group_id="g", node="a", slot="dead", col="confirmed"}', values: 7x80}
      - {series: 'sql_raft_slot{group_id="g", node="a", slot="dead", col="behind"}', values: 0+1x80}
      - {series: 'sql_raft_slot{group_id="g", node="a", slot="idle", col="confirmed"}', values: 7x80}
      - {series: 'sql_raft_slot{group_id="g", node="a", slot="idle", col="behind"}', values: 0x80}
      - {series: 'sql_raft_slot{group_id="g", node="a", slot="busy", col="confirmed"}', values: 7+1x80}
      - {series: 'sql_raft_slot{group_id="g", node="a", slot="busy", col="behind"}', values: 9x80}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m, exp_samples: []}
      - expr: count by (alertname, slot) (ALERTS{alertstate="firing"})
        eval_time: 17m
        exp_samples: [{labels: '{alertname="RaftConsumerStalled", slot="dead"}', value: 1}]

  - name: a database that the exporter does not list has a problem
    interval: 15s
    input_series:
      - {series: 'sql_raft_node{instance="a", database="postgres", col="time"}', values: 0+15x40}
      - {series: 'sql_raft_check{instance="a"}', values: 0x40}
      - {series: 'sql_raft_check{instance="a", datname="new", problem="lag"}', values: _x4 1x36}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: count by (alertname, datname) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples: [{labels: '{alertname="RaftCheck", datname="new"}', value: 1}]
