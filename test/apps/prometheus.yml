# Cases for "promtool test rules".  Each value lasts a minute.  Each alert is quiet at first, and
# then fires alone.

rule_files: [../../doc/examples/alerts.yml]
evaluation_interval: 10s

tests:
  - name: a failover is no alert, but a lost majority is
    interval: 1m
    input_series:
      - {series: 'sql_raft_node{group_id="g", node="a", col="is_writable"}', values: 1 0x9}
      - {series: 'sql_raft_node{group_id="g", node="b", col="is_writable"}', values: 0 1 1 0x9}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="RaftNoLeader"}', value: 1}]

  - name: no node reports any more
    interval: 1m
    input_series:
      - {series: 'sql_raft_node{group_id="g", node="a", col="is_writable"}', values: 1 1 1 stale}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="RaftNoLeader"}', value: 1}]

  - name: only a leader lacks successors
    interval: 1m
    input_series:
      - {series: 'sql_raft_successors{group_id="g", node="a", col="ready"}', values: 1 1 1 0x9}
      - {series: 'sql_raft_successors{group_id="g", node="b", col="ready"}', values: -1x9}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="RaftNobodyCanTakeOver"}', value: 1}]

  - name: one of two followers is away
    interval: 1m
    input_series:
      - {series: 'sql_raft_successors{group_id="g", node="a", col="voters"}', values: 2x9}
      - {series: 'sql_raft_successors{group_id="g", node="a", col="ready"}', values: 2 1x9}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples: [{labels: '{alertname="RaftMemberCannotTakeOver"}', value: 1}]

  - name: a follower falls behind
    interval: 1m
    input_series:
      - {series: 'sql_raft_replay_lag{group_id="g", node="b", col="seconds"}', values: 0 9 9 11x9}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="RaftReplayLag"}', value: 1}]

  - name: a log fills
    interval: 1m
    input_series:
      - {series: 'sql_raft_log_bytes{group_id="g", node="b", col="used"}', values: 50 89 89 95x9}
      - {series: 'sql_raft_log_bytes{group_id="g", node="b", col="capacity"}', values: 100x9}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="RaftLogNearlyFull"}', value: 1}]

  - name: a node repairs itself
    interval: 1m
    input_series:
      - {series: 'sql_raft_events{group_id="g", node="b", col="repairs"}', values: 0 0 0 1x9}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="RaftRepair"}', value: 1}]
