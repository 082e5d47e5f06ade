# Prometheus scrapes the servers, with the files of doc/examples.  Only the time until an alert fires is
# changed.  prometheus.yml has the cases for promtool, which makes up its own metrics.
# Debian has no Grafana, so we send the dashboard's queries to Prometheus ourselves.

packages='prometheus jq curl'
settings='raft_pg.max_apply_delay = -1'
dashboard=$top/doc/examples/grafana.json

# Prints the value of each series of the expression, in one line.
values_of()
{
    promtool query instant "http://$network.9:$((port + 1))" "$1" |
        sed -n 's/.* => \([^ ]*\) @.*/\1/p' | xargs
}

is_true()
{
    [ -n "$(values_of "$1")" ]
}

# from_dashboard filter: prints what jq selects, with values for the variables as from Grafana.
from_dashboard()
{
    jq -r "$1" "$dashboard" | sed 's/$job/raft/g; s/$database/(app)/g; s/$__rate_interval/10s/g'
}

# panel title [node]: prints its query, or one for only the series of this node.
panel()
{
    local query

    query=$(from_dashboard ".panels[] | select(.title == \"$1\") | .targets[].expr")
    echo "(($query)${2:+ and on (node) raft_pg_term{node=\"$2\"\}})"
}

# shows title comparison [node]: waits until the panel has such a value.
shows()
{
    wait_for "value $2 in the panel \"$1\"" is_true "$(panel "$1" "${3:-}") $2"
    echo "$1" >>tested_panels
}

# choices variable: prints the values that Grafana would offer for it.
choices()
{
    [[ $(from_dashboard ".templating.list[] | select(.name == \"$1\") | .query") =~ \
        ^label_values\((.*),\ (.*)\)$ ]]
    promtool query labels --match "${BASH_REMATCH[1]}" "http://$network.9:$((port + 1))" \
        "${BASH_REMATCH[2]}" | xargs
}

dashboard_shows_health()
{
    shows Leader '== 1' "$leader"
    shows 'Running nodes' '== 3'
    shows 'Could take over' '== 2'
    wait_for 'end of all lag' is_true "sum($(panel 'Replay lag')) + sum($(panel 'Entries to apply')) == 0"
    wait_for 'end of all findings' is_true "absent($(panel Findings))"
}

dashboard_shows_lag()
{
    local log_use

    log_use=$(values_of "$(panel 'Log in use' "$leader")")
    shows Commits '== 0' "$leader"
    hold_follower 20
    shows Commits '> 0' "$leader"
    shows 'Log in use' "> $log_use" "$leader"
    shows 'Replay lag' '> 2' "$held"
    shows 'Entries to apply' '>= 20' "$held"
    release_follower
}

dashboard_shows_failover()
{
    shows Leader '== 1' "$leader"
    expect leaders 1 "$(values_of "count($(panel Leader))")"
    shows Term "> $first_term" "$leader"
    shows Elections '>= 1' "$leader"
    shows 'Could take over' '== 0'
    shows 'Running nodes' '== 2'
    expect 'tested panels' "$(from_dashboard '.panels[].title' | sort)" "$(sort -u tested_panels)"
}

# fires alert [label="value"]: waits until it does.
fires()
{
    wait_for "alert $*" is_true "ALERTS{alertstate=\"firing\", alertname=\"$1\", ${2:-}}"
}

all_alerts_end()
{
    wait_for 'end of all alerts' is_true 'absent(ALERTS)'
}

set_up()
{
    promtool check rules "$top/doc/examples/alerts.yml"
    promtool test rules "$here/prometheus.yml"
    sed 's/for: .*/for: 3s/' "$top/doc/examples/alerts.yml" | write alerts.yml
    write server.yml <<END
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [alerts.yml]
scrape_configs: [{job_name: raft, static_configs: [{targets: [${hosts//,/:$http_port, }:$http_port]}]}]
END
    in_background server prometheus --config.file server.yml --storage.tsdb.path series \
        --web.listen-address "$network.9:$((port + 1))"
}

# Two frozen servers leave no majority.  One is the leader, whose last samples must not count.
survives_freezes()
{
    local frozen=("$leader" "$(all_but "$leader" | head -n 1)")

    signal_server STOP "${frozen[0]}"
    wait_for 'another leader' is_true "$(panel Leader) unless on (node) raft_pg_term{node=\"$leader\"}"
    fires RaftNobodyCanTakeOver
    signal_server STOP "${frozen[1]}"
    fires RaftNoLeader 'database="app"'
    signal_server CONT "${frozen[0]}"
    signal_server CONT "${frozen[1]}"
    all_alerts_end
    wait_for leader have_leader "${nodes[@]}"
}

before_failover()
{
    wait_for 'both databases on each node' is_true 'count(raft_pg_takeover_seconds) == 6'
    wait_for 'two successors' is_true 'raft_pg_successors == 2'
    all_alerts_end

    expect jobs raft "$(choices job)"
    expect databases 'app postgres' "$(choices database)"
    dashboard_shows_health
    shows Elections '== 0'
    first_term=$(values_of "$(panel Term)")
    dashboard_shows_lag

    admin_sql "$leader" 'CREATE UNLOGGED TABLE cache AS SELECT 1'
    admin_sql "$leader" "SELECT raft_alter_system('max_connections', '120')" postgres
    fires RaftCheck 'database="app", problem="unlogged rows"'
    fires RaftCheck 'database="", problem="pending restart"'
    shows Findings 'and on (database, problem) ALERTS{problem="unlogged rows"}'
    curl -sf "$(url_of "$leader")/metrics" | promtool check metrics
    admin_sql "$leader" 'DROP TABLE cache'
    admin_sql "$leader" "SELECT raft_alter_system('max_connections', NULL)" postgres
    all_alerts_end

    switch_over
    dashboard_shows_health
    survives_freezes
}

after_failover()
{
    dashboard_shows_failover
    fires RaftMemberCannotTakeOver "node=\"$leader\""
    fires RaftCheck 'problem="unreachable"'
}

after_restart()
{
    all_alerts_end
}
